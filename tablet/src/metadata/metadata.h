/* metadata.h: the client of METADATA, for tabletservers and the master. It finds tablets (naming ->
 * root tablet -> METADATA -> tablet), remembers where they are, and reads and writes METADATA's
 * rows.
 *
 * A write is a compare-and-set on the row's version. When its answer is lost, the write may have
 * happened, or it may still wait in METADATA's log, where no read sees it. So the client sends the
 * same write again. The row's lock makes the copy wait for the first one, and a copy that finds its
 * own new version in the row has succeeded. After any answer no other copy can take effect, because
 * the expected version is gone for ever.
 *
 * A tabletserver has to know what became of a record that names it. So it repeats the write beyond
 * its deadline, until it has lost its lock (tab_metadata_hold). While that lock is in doubt, it
 * sends no copy. A master repeats nothing beyond the deadline: it must not wait for METADATA, which
 * may wait for the master. It changes things only by compare-and-set, and its next pass reads the
 * record again. */
#ifndef TAB_METADATA_H
#define TAB_METADATA_H

#include "chassis/naming.h"
#include "chassis/rpc_client.h"
#include "metadata_key.h"
#include "client/places.h"
#include "strata/tablet/v1/tablet.pb-c.h"

struct tab_metadata;
struct tab_metadata *tab_metadata_new(struct ch_env *env, struct ch_naming *naming,
                                      const char *cell);
void tab_metadata_free(struct tab_metadata *metadata) CH_WAITS;
/* From now on this is the client of a tabletserver, which writes under its lock (borrowed). */
void tab_metadata_hold(struct tab_metadata *metadata, struct ch_lock *lock);
/* The server stops at `ends`. Every write ends then, and an unknown outcome stays unknown. */
void tab_metadata_end_by(struct tab_metadata *metadata, ch_time ends);
void tab_metadata_stop(struct tab_metadata *metadata) CH_WAITS; /* ends a tabletserver's writes */

/* The client of one server. It lives as long as metadata. */
struct ch_client *tab_metadata_peer(struct tab_metadata *metadata, const char *address);
/* A ch_probe_fn (chassis/rpc_server.h) for a struct tab_metadata. It succeeds if the root tablet
 * and the tabletservers that hold locks answer. Of more than 8 servers it tries a sample. */
const char *tab_metadata_probe(void *metadata, ch_time deadline) CH_WAITS;

/* Metadata of a MoveTablet call that comes from a retiring server, and not from an operator. */
#define TAB_RETIRING_KEY "strata-retiring"
/* The header of an admin call that a client of a secured cluster has made. The master then refuses
 * a protection that Strata does not give. A local cluster accepts it, so that production's files
 * work there, and so does a restore, which must bring back whatever was stored. */
#define TAB_STRICT_KEY "strata-strict"

/* ---- where a row is ---- */
struct tab_location {
    uint64_t table, tablet;
    char address[TAB_ADDRESS_BYTES], server[TAB_SERVER_BYTES];
    struct base_bytes start, end; /* in the arena given */
};
/* NOT_FOUND: no tablet of this table holds the row. UNAVAILABLE: no server serves it now. */
struct base_status tab_metadata_locate(struct tab_metadata *metadata, uint64_t table,
                                       struct base_bytes row, ch_time deadline,
                                       struct base_arena *arena,
                                       struct tab_location *location) CH_WAITS BASE_MUST_CHECK;
/* The parts of an incarnation "name@epoch". Empty: it is none. */
struct base_bytes tab_server_name(struct base_bytes server, uint64_t *epoch);
/* Whether the incarnation "name@epoch" has certainly lost its lock. It may never answer again, so
 * do not wait for it. */
bool tab_metadata_is_dead(struct tab_metadata *metadata, struct base_bytes server);
/* Forgets where the row is, because the location was wrong. */
void tab_metadata_forget(struct tab_metadata *metadata, uint64_t table, struct base_bytes row);

/* ---- the root tablet's own record, in naming ---- */
struct base_status tab_metadata_root(struct tab_metadata *metadata, ch_time deadline,
                                     struct base_arena *arena,
                                     Strata__Tablet__V1__TabletMeta **root,
                                     uint64_t *version) CH_WAITS BASE_MUST_CHECK;
/* Like tab_metadata_write. *version is the expected version (0: no record yet), then the new one.
 * */
struct base_status tab_metadata_root_write(struct tab_metadata *metadata,
                                           const Strata__Tablet__V1__TabletMeta *root,
                                           ch_time deadline,
                                           uint64_t *version) CH_WAITS BASE_MUST_CHECK;

/* ---- METADATA's rows ---- */
struct tab_meta_row {
    struct base_bytes key, value;
    uint8_t version[TAB_META_VERSION_BYTES];
    /* For writes. A row that was deleted with a rank cannot be created with a lower one. So a late
     * copy of a split's write does not bring back a tablet that was merged since. A tablet's rank
     * is its flushed_seq, which each merge raises. */
    uint64_t rank;
};
struct base_status tab_metadata_get(struct tab_metadata *metadata, struct base_bytes key,
                                    ch_time deadline, struct base_arena *arena,
                                    struct tab_meta_row *row) CH_WAITS BASE_MUST_CHECK;
/* All rows in [start, end). An empty `end` is the end of METADATA; limit 0 means all. */
struct base_status tab_metadata_scan(struct tab_metadata *metadata, struct base_bytes start,
                                     struct base_bytes end, size_t limit, ch_time deadline,
                                     struct base_arena *arena, struct tab_meta_row **rows,
                                     size_t *count) CH_WAITS BASE_MUST_CHECK;
/* As the deadline of a tabletserver's write: it is repeated until it succeeds, meets another
 * version, or the server ends. */
enum { TAB_UNTIL_DECIDED = 1 };
/* row->version is the expected version, then the new one. With `create` there must be no row yet.
 * FAILED_PRECONDITION: another writer changed the row, and this write did not happen or is
 * overwritten. DEADLINE_EXCEEDED: the outcome is unknown, and the write may still happen. Any other
 * failure: it did not happen and will not. */
struct base_status tab_metadata_write(struct tab_metadata *metadata, struct tab_meta_row *row,
                                      bool create, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_metadata_delete(struct tab_metadata *metadata,
                                       const struct tab_meta_row *row,
                                       ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- the messages in those rows ---- */

/* tab_metadata_write, with a message as the row's value. */
struct base_status tab_meta_put(struct tab_metadata *metadata, struct tab_meta_row *row,
                                const ProtobufCMessage *message, bool create,
                                ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The schema row of a `kind` (metadata_key.h). NOT_FOUND: "`what` not found: `name`". */
struct base_status tab_meta_get_named(struct tab_metadata *metadata, char kind, const char *what,
                                      struct base_bytes name, ch_time deadline,
                                      struct base_arena *arena,
                                      struct tab_meta_row *row) CH_WAITS BASE_MUST_CHECK;
/* Those whose names begin with `prefix`. */
struct base_status tab_meta_list_named(struct tab_metadata *metadata, char kind, const char *prefix,
                                       ch_time deadline, struct base_arena *arena,
                                       struct tab_meta_row **rows,
                                       size_t *count) CH_WAITS BASE_MUST_CHECK;
/* `row` may be NULL. */
struct base_status tab_meta_get_table(struct tab_metadata *metadata, struct base_bytes name,
                                      ch_time deadline, struct base_arena *arena,
                                      Strata__Tablet__V1__TableMeta **table,
                                      struct tab_meta_row *row) CH_WAITS BASE_MUST_CHECK;

/* Decodes the value of a tablet's row. */
struct base_status tab_meta_decode(struct base_bytes value, struct base_arena *arena,
                                   Strata__Tablet__V1__TabletMeta **meta) BASE_MUST_CHECK;
/* The record of the tablet that ends at `end`, and the version of its row. */
struct base_status tab_meta_get_tablet(struct tab_metadata *metadata, uint64_t table,
                                       struct base_bytes end, ch_time deadline,
                                       struct base_arena *arena,
                                       Strata__Tablet__V1__TabletMeta **meta,
                                       uint8_t *version) CH_WAITS BASE_MUST_CHECK;
/* The records of all tablets of a table, in order. `rows` may be NULL. */
struct base_status tab_meta_list_tablets(struct tab_metadata *metadata, uint64_t table,
                                         ch_time deadline, struct base_arena *arena,
                                         Strata__Tablet__V1__TabletMeta ***tablets,
                                         struct tab_meta_row **rows,
                                         size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Writes a tablet's row, as tab_metadata_write does. */
struct base_status tab_meta_put_tablet(struct tab_metadata *metadata,
                                       const Strata__Tablet__V1__TabletMeta *meta, uint8_t *version,
                                       bool create, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Creates it, unless it exists: for a new table, or the left half of an unfinished split. `made`
 * may be NULL. */
struct base_status tab_meta_ensure_tablet(struct tab_metadata *metadata,
                                          const Strata__Tablet__V1__TabletMeta *meta,
                                          ch_time deadline, bool *made) CH_WAITS BASE_MUST_CHECK;
/* Tries the commit point of the pending merge of *meta: deletes the left tablet's row. Then *meta
 * is what the right one's row has to hold. That is the merged tablet, or the right one alone if the
 * left one's row has changed. */
struct base_status tab_meta_decide_merge(struct tab_metadata *metadata,
                                         Strata__Tablet__V1__TabletMeta **meta, ch_time deadline,
                                         struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;

#endif
