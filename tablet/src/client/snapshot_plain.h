/* snapshot_plain.h: the functions of tablet/snapshot.h by ReadRows alone. */
#ifndef TAB_SNAPSHOT_PLAIN_H
#define TAB_SNAPSHOT_PLAIN_H

#include "tablet/snapshot.h"

struct base_status tab_plain_rows(struct tab_client *client, const struct tab_snapshot_read *read,
                                  ch_time deadline, tab_row_fn *fn,
                                  void *self) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_plain_count(struct tab_client *client, const struct tab_snapshot_read *read,
                                   struct base_bytes value_min, ch_time deadline,
                                   struct base_arena *arena,
                                   struct tab_count *count) CH_WAITS BASE_MUST_CHECK;

#endif
