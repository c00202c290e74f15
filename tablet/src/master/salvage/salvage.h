/* salvage.h: makes every tablet loadable after a recovery of the cluster (blockstore/recover.h).
 *
 * The name service, the blockmaster and the replicas have each lost their own newest part. So a
 * tablet's record may be older or newer than its files and logs. The master compares them level by
 * level, each before it assigns that level's tablets, and answers no client meanwhile.
 *
 * Invariants:
 * 1. Nothing here runs unless the blockstore has the file BLK_RECOVERED_PATH. It is deleted last,
 *    so a new master begins again.
 * 2. A range is recorded as damaged (tablet/damage.h) before the evidence for that is changed.
 * 3. A write that is missing outside these ranges was in the unsealed end of a log, or followed a
 *    write to METADATA that was.
 * 4. Each file keeps its name below BLK_KEPT_PATH, unless a tablet has it as a whole SSTable. */
#ifndef TAB_SALVAGE_H
#define TAB_SALVAGE_H

#include "master/master.h"

/* Waits until the blockstore says whether there was a recovery, and then sets master->salvage.
 * False: the fiber was cancelled. */
bool tab_salvage_look(struct tab_master *master) CH_WAITS;
void tab_salvage_free(struct tab_master *master);

/* The steps, in order. Each does nothing when it is done, or if there was no recovery. */
struct base_status tab_salvage_logs(struct tab_master *master) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_salvage_root(struct tab_master *master) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_salvage_metadata(struct tab_master *master) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_salvage_tables(struct tab_master *master) CH_WAITS BASE_MUST_CHECK;

/* Deletes the files that a recovery has kept, if its result is accepted. */
void tab_salvage_release(struct tab_master *master) CH_WAITS;

#endif
