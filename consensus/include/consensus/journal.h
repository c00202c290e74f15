/* consensus/journal.h: lets the local stores of one process share their syncs.
 *
 * Writes that wait at the same time become durable together, by one write and one sync of the
 * journal. Each store copies them to its own files later. A write that is alone goes to its store's
 * files at once.
 *
 * The stores keep all promises of store.h, with two additions:
 * 1. After a failed write of one store, all stores and the journal must be closed and opened again.
 * 2. When the journal is damaged or missing, so is each store that has written since it was opened,
 *    and was not closed. */
#ifndef CONSENSUS_JOURNAL_H
#define CONSENSUS_JOURNAL_H

#include "consensus/store.h"

struct con_journal;

/* Opens DIR/journal, and gives the stores in DIR what a crash has kept from them. A damaged journal
 * is set aside. The journal holds at most `bytes_max` of writes; 0: 16 MiB. */
struct base_status con_journal_open(struct ch_env *env, const char *dir, uint64_t bytes_max,
                                    struct con_journal **journal) CH_WAITS BASE_MUST_CHECK;
/* As con_store_local_open. `dir` is DIR/NAME. Stores may be opened, closed, set aside and removed
 * at any time. */
struct base_status con_store_shared_open(struct con_journal *journal, const char *dir,
                                         struct con_store *store) CH_WAITS BASE_MUST_CHECK;
/* Close its stores first. Does nothing for NULL. */
void con_journal_close(struct con_journal *journal) CH_WAITS;

#endif
