/* index.h: composite index definitions: from and to messages, from index.yaml, and as the stanza
 * that a query without its index is told. Pure. */
#ifndef QUERYAPI_INDEX_H
#define QUERYAPI_INDEX_H

#include "base/arena.h"
#include "base/bytes.h"
#include "strata/queryapi/v1/indexes.pb-c.h"

typedef Strata__Queryapi__V1__Index qry_index_proto;

struct qry_index_property {
    struct base_bytes name;
    bool descending;
};
enum { QRY_DIMENSIONS_MAX = 2048, QRY_VECTOR_INDEX_LEVEL = 8 };
/* The vectors that a find_nearest compares. The name is a property path (entity/mask.h). */
struct qry_vector_property {
    struct base_bytes name;
    size_t dimension; /* 0: there is no such property */
};
static inline bool qry_vector_property_same(struct qry_vector_property a,
                                            struct qry_vector_property b)
{
    return a.dimension == b.dimension && base_bytes_eq(a.name, b.name);
}

enum qry_index_state {
    QRY_INDEX_BUILDING, /* maintained by writes */
    QRY_INDEX_READY,    /* and complete */
    QRY_INDEX_FAILED,   /* neither */
    QRY_INDEX_DELETING,
    QRY_INDEX_GONE, /* never stored */
};
struct qry_index {
    uint64_t id; /* 0: not stored yet */
    struct base_bytes kind;
    bool ancestor;
    struct qry_index_property *properties; /* without __key__ */
    size_t property_count;
    bool key_descending; /* as the last property, unless __key__ is given */
    enum qry_index_state state;
    uint64_t since; /* in this state; if ready, it is complete in snapshots from then on */
    struct base_bytes failure;
    /* With a dimension, this is a vector index (index/vector_code.h). It needs no properties, its
     * key ascends, and it serves only find_nearest. */
    struct qry_vector_property vector;
};
/* The id of the backfill of users' rows (build/backfill.h). It has a state, and no kind. */
#define QRY_USERS_INDEX UINT64_MAX
/* Whether writes maintain its entries. */
static inline bool qry_index_is_kept(const struct qry_index *index)
{
    return index->state == QRY_INDEX_BUILDING || index->state == QRY_INDEX_READY;
}
/* Whether it has all entities of the kind in a snapshot at `timestamp` (0: now). */
static inline bool qry_index_is_complete(const struct qry_index *index, struct base_bytes kind,
                                         uint64_t timestamp)
{
    return index->state == QRY_INDEX_READY && base_bytes_eq(index->kind, kind) &&
           (timestamp == 0 || index->since <= timestamp);
}
/* Whether ordinary queries may use it then. */
static inline bool qry_index_serves(const struct qry_index *index, struct base_bytes kind,
                                    uint64_t timestamp)
{
    return index->vector.dimension == 0 && qry_index_is_complete(index, kind, timestamp);
}
static inline bool qry_index_is_unfinished(const struct qry_index *index)
{
    return index->state == QRY_INDEX_BUILDING || index->state == QRY_INDEX_FAILED;
}

/* Whether two indexes have the same entries: all but id and state is equal. */
bool qry_index_same(const struct qry_index *a, const struct qry_index *b);
/* Returns a copy that borrows nothing. */
struct qry_index qry_index_copy(const struct qry_index *index, struct base_arena *arena);
/* Borrows from the message. INVALID_ARGUMENT names what is wrong. */
struct base_status qry_index_of_proto(const qry_index_proto *in, struct base_arena *arena,
                                      struct qry_index *out) BASE_MUST_CHECK;
qry_index_proto *qry_index_to_proto(const struct qry_index *in, struct base_arena *arena);
/* "- kind: City\n  properties:\n  - name: country\n …", without an end of line after the last. */
void qry_index_put_stanza(struct base_buf *out, const struct qry_index *index);
/* A whole index.yaml, in the plainest YAML. */
void qry_indexes_put_yaml(struct base_buf *out, const struct qry_index *indexes, size_t count);
/* "Order (ANCESTOR, customer, created DESC)". An index without properties is "Order (__key__)",
 * and a vector index "Order (customer, embedding VECTOR(768))".
 * Servers report the use of an index under this name (chassis/query_stats.h), so a change of its
 * form makes the indexes look unused to a `strata` command of another version. */
void qry_index_put_name(struct base_buf *out, const struct qry_index *index);
/* A kind or property as in GQL: in backquotes, unless it is a plain identifier. */
void qry_put_identifier(struct base_buf *out, struct base_bytes name);
/* The indexes of an index.yaml (index_list.h), also those of one property. INVALID_ARGUMENT names
 * the line. */
struct base_status qry_index_parse_yaml(struct base_bytes yaml, struct base_arena *arena,
                                        struct qry_index **indexes, size_t *count) BASE_MUST_CHECK;

#endif
