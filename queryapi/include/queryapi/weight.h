/* weight.h: what an entity and its index entries take in a commit, for a client that wants to know
 * beforehand whether the service will store it. Pure. */
#ifndef QUERYAPI_WEIGHT_H
#define QUERYAPI_WEIGHT_H

#include "queryapi/ds.h"
#include "queryapi/index.h"
#include "txlayer/txlayer.h"

/* An entity's rows do not grow beyond this, so that one commit can delete them. There each row also
 * has its group, which is shorter than its key. Indexes that are built later add 2 MiB, and
 * inner keys 10 MiB with their groups (index/extras.h). */
enum { QRY_ROWS_BYTES_MAX = TXN_COMMIT_MAX / 8 * 3 };

/* `entity` has passed qry_check_entity, and its key may be incomplete. *bytes are those of its rows
 * in a commit. INVALID_ARGUMENT: its index entries exceed a limit. */
struct base_status qry_entity_weigh(const qry_entity *entity, const struct qry_index *indexes,
                                    size_t index_count, struct base_arena *arena,
                                    size_t *bytes) BASE_MUST_CHECK;
/* The refusal of an entity that exceeds QRY_ROWS_BYTES_MAX. */
struct base_status qry_too_heavy(const qry_key *key, struct base_arena *arena) BASE_MUST_CHECK;

#endif
