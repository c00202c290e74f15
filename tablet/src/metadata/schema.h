/* schema.h: a table's families and their garbage rules, as a tabletserver holds them. A schema is
 * reference-counted and immutable: a change makes a new one. No function here waits. */
#ifndef TAB_SCHEMA_H
#define TAB_SCHEMA_H

#include "chassis/proto.h"
#include "strata/tablet/v1/tablet.pb-c.h"

struct tab_gc {
    enum {
        TAB_GC_KEEP,
        TAB_GC_VERSIONS,
        TAB_GC_AGE,
        TAB_GC_ANY,
        TAB_GC_ALL
    } kind; /* ANY: union, ALL: intersection */
    int32_t versions;
    int64_t age_us;
    struct tab_gc *rules;
    size_t rule_count;
};
/* Whether the rules drop a cell that is the index-th newest of its column (0: the newest). */
bool tab_gc_drops(const struct tab_gc *gc, uint64_t index, int64_t timestamp_us, int64_t now_us);
/* They drop such a cell when it is older than this. INT64_MAX: never. INT64_MIN: at any age. */
int64_t tab_gc_lifetime_us(const struct tab_gc *gc, uint64_t index);
static inline bool tab_gc_counts_versions(const struct tab_gc *gc)
{
    return tab_gc_lifetime_us(gc, 0) != tab_gc_lifetime_us(gc, UINT64_MAX);
}

enum tab_aggregate {
    TAB_AGGREGATE_NONE,
    TAB_AGGREGATE_SUM,
    TAB_AGGREGATE_MIN,
    TAB_AGGREGATE_MAX,
    TAB_AGGREGATE_HLL_INTEGERS,
    TAB_AGGREGATE_HLL_BYTES
};
/* NONE also for an aggregate that is not supported. */
enum tab_aggregate tab_aggregate_of(const Google__Bigtable__Admin__V2__Type *type);
static inline bool tab_aggregate_is_sketch(enum tab_aggregate kind)
{
    return kind == TAB_AGGREGATE_HLL_INTEGERS || kind == TAB_AGGREGATE_HLL_BYTES;
}

/* As Locality in tablet.proto. More groups hold the shared families, deletions of rows,
 * changes, and two kinds of history. */
enum tab_locality { TAB_SHARED, TAB_OWN_FILES, TAB_IN_MEMORY };
enum { TAB_OWN_GROUPS_MAX = 6, TAB_GROUPS_MAX = TAB_OWN_GROUPS_MAX + 5 };

struct tab_family {
    struct base_bytes name;
    uint32_t id;
    struct tab_gc gc;
    enum tab_aggregate aggregate;
    enum tab_locality locality;
};
struct tab_schema {
    uint32_t refs;
    uint64_t table, version;
    char *name;
    struct tab_family *families; /* sorted by name */
    size_t family_count;
    bool has_groups;                              /* some family has files of its own */
    bool collects_aggregates;                     /* some aggregate family has a garbage rule */
    bool counts_versions;                         /* some garbage rule does */
    bool versioned;                               /* see tablet/versions.h */
    const Strata__Tablet__V1__TableMeta *meta;    /* NULL for METADATA */
    const Strata__Tablet__V1__StreamMeta *stream; /* NULL: clients can read no changes */
    uint64_t inner_stream;                        /* 0: it has no materialized views */
    struct base_arena arena;
};
struct tab_schema *tab_schema_new(const Strata__Tablet__V1__TableMeta *meta);
struct tab_schema *tab_schema_ref(struct tab_schema *schema);
void tab_schema_unref(struct tab_schema *schema);
/* NULL: there is no such family. */
const struct tab_family *tab_schema_family(const struct tab_schema *schema, struct base_bytes name);
const struct tab_family *tab_schema_family_by_id(const struct tab_schema *schema, uint32_t id);
/* Rounds a time down to the table's granularity. */
static inline int64_t tab_schema_round(const struct tab_schema *schema, int64_t time_us)
{
    return schema->meta && schema->meta->micros ? time_us : time_us - time_us % 1000;
}
/* Whether the table takes no writes, because it is being deleted (master/backup/deletion.h). */
static inline bool tab_schema_is_closed(const struct tab_schema *schema)
{
    return schema->meta && schema->meta->closed;
}
static inline bool tab_schema_records_changes(const struct tab_schema *schema)
{
    return schema->stream || schema->inner_stream;
}
/* Changes from this time on can be read. */
int64_t tab_stream_horizon_us(const Strata__Tablet__V1__StreamMeta *stream, int64_t now_us);
/* The schema of METADATA itself: see metadata_key.h. */
struct tab_schema *tab_schema_of_metadata(void);

#endif
