/* tablet/damage.h: the key ranges that may have lost acknowledged writes in a recovery
 * (blockstore/recover.h). Such a range is served with what could be read. So rows may be missing or
 * old, and deleted ones may be back. Link tablet_client.
 *
 * The tabletmaster writes each record to the name service, below /CELL/tablet/damage, before it
 * serves the range. A record stays until an administrator clears it. The files of the recovery
 * (BLK_KEPT_PATH) stay until none is left. If it found no damage, /CELL/tablet/kept keeps them. */
#ifndef TABLET_DAMAGE_H
#define TABLET_DAMAGE_H

#include "chassis/naming.h"

/* As a table's name: tables, or changes of their schemas, may be missing altogether. */
#define TAB_DAMAGE_METADATA "METADATA"
#define TAB_KEPT_NAME "/%s/tablet/kept" /* %s is the cell */

struct tab_damage {
    const char *id;               /* 16 hexadecimal digits */
    const char *table;            /* "projects/P/instances/I/tables/T", or TAB_DAMAGE_METADATA */
    struct base_bytes start, end; /* rows in [start, end); an empty end is the table's */
    const char *cause;            /* for people */
    int64_t found_us;
};

/* Waits until a tabletmaster leads and has no recovery left to finish. The list is complete then,
 * and tablets are being loaded. */
struct base_status tab_damage_wait(struct ch_env *env, struct ch_naming *naming, const char *cell,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* All records, by table and start, in `arena`. Ranges may overlap. */
struct base_status tab_damage_list(struct ch_naming *naming, const char *cell, ch_time deadline,
                                   struct base_arena *arena, struct tab_damage **list,
                                   size_t *count) CH_WAITS BASE_MUST_CHECK;
/* A watch with one entry for each record. The caller frees it. */
struct ch_name_watch *tab_damage_watch(struct ch_naming *naming, const char *cell);
/* NOT_FOUND: there is no such record. */
struct base_status tab_damage_clear(struct ch_naming *naming, const char *cell, const char *id,
                                    ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Clears these records, and gives up the files of the recovery unless there are further ones. */
struct base_status tab_damage_accept(struct ch_naming *naming, const char *cell,
                                     const struct tab_damage *list, size_t count,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* For the tabletmaster. The id follows from table and range, so a repeat replaces the record. */
struct base_status tab_damage_record(struct ch_naming *naming, const char *cell,
                                     const struct tab_damage *damage,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
