/* datastore.h: the entities of a Datastore database, and its schema, which FirestoreAdmin has. */
#ifndef CLI_COPY_DATASTORE_H
#define CLI_COPY_DATASTORE_H

#include "copy.h"
#include "queryapi/ds.h"

/* The `schema` of every set is the list of the source's times to live. */
struct copy_ttl {
    struct base_bytes property;
    int64_t offset_s;
    struct base_bytes kind;
    const struct copy_ttl *next;
};

/* ---- datastore_schema.c ---- */
/* Names what does not carry over, and gives the listed sets their time to live. */
struct base_status copy_datastore_settings_survey(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_datastore_schema(struct copy *copy) CH_WAITS BASE_MUST_CHECK;

/* ---- datastore_write.c: these are functions of struct copy_api ---- */
struct base_status copy_datastore_write(struct copy *copy, const struct copy_set *set,
                                        const struct copy_item *items, size_t count,
                                        struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_datastore_writes_check(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_datastore_item_check(struct copy *copy, const struct copy_set *set,
                                             const struct copy_item *item,
                                             struct base_arena *arena) BASE_MUST_CHECK;

/* ---- datastore.c ---- */
qry_partition *copy_partition_of(const struct copy *copy, struct base_bytes space,
                                 struct base_arena *arena);
/* The entity's key for that of an item. */
qry_key *copy_key_of(const struct copy *copy, const struct copy_set *set, struct base_bytes key,
                     struct base_arena *arena);
void copy_entity_add(struct copy *copy, const struct copy_set *set, qry_entity *entity,
                     struct copy_page *page);
bool copy_is_reserved(struct base_bytes name);

/* ---- datastore_pool.c ---- */
static inline bool copy_is_pool(const struct copy_set *set)
{
    return base_bytes_eq_str(set->space, COPY_POOL);
}
bool copy_has_pools(const struct copy *copy);
/* Lists the pools, and sets `unpooled`. Both sides' namespaces are listed. */
struct base_status copy_pools_survey(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* As `split` and `read` of struct copy_api. The query is for a range. */
void copy_pool_split(const struct copy *copy, size_t ranges, struct base_arena *arena,
                     struct base_bytes **keys, size_t *count);
struct base_status copy_pool_read(struct copy *copy, struct copy_side *side,
                                  const struct copy_query *query,
                                  struct copy_page *page) CH_WAITS BASE_MUST_CHECK;

#endif
