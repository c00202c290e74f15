/* bigtable.h: the tables of a Bigtable instance, and their schemas. */
#ifndef CLI_COPY_BIGTABLE_H
#define CLI_COPY_BIGTABLE_H

#include "copy.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "tablet/writer.h"

typedef Google__Bigtable__Admin__V2__ColumnFamily copy_family;

/* The `schema` of a set. */
struct copy_table {
    Google__Bigtable__Admin__V2__Table *source, *target; /* NULL: the target lacks it */
    ProtobufCBinaryData name;                            /* with its project and instance */
};

/* ---- bigtable_schema.c ---- */
struct base_status copy_bigtable_survey(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_bigtable_source_check(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_bigtable_schema(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* Whether a family that both sides have has different GC rules. */
bool copy_bigtable_rules_differ(struct copy *copy, const struct copy_table *table);

/* "projects/P/instances/I", in the pass's arena. */
const char *copy_bigtable_instance(struct copy *copy);
/* Asks the target whether it has the app profile. */
struct base_status copy_bigtable_profile_check(struct copy *copy) CH_WAITS BASE_MUST_CHECK;

/* ---- bigtable_views.c ---- */
/* Offers copy_schema_step views of both kinds. The target must have the tables that they read. */
struct base_status copy_bigtable_views(struct copy *copy) CH_WAITS BASE_MUST_CHECK;

/* ---- bigtable_changes.c ---- */
struct base_status copy_bigtable_changes(struct copy *copy, struct copy_keys *keys,
                                         bool *found) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_bigtable_changes_check(struct copy *copy,
                                               const struct copy_set *set) CH_WAITS BASE_MUST_CHECK;
/* Renews the set's stream_token. It zeroes since_us unless the stream is that of the last pass. */
struct base_status copy_bigtable_stream_identify(struct copy *copy,
                                                 struct copy_set *set) CH_WAITS BASE_MUST_CHECK;

/* ---- bigtable_guard.c: these are functions of struct copy_api ---- */
struct base_status copy_bigtable_identify(struct copy *copy,
                                          struct copy_set *set) CH_WAITS BASE_MUST_CHECK;
void copy_bigtable_families_count(struct copy_census *census, const struct copy_set *set,
                                  const struct copy_item *from, const struct copy_item *to,
                                  struct base_arena *scratch);
bool copy_bigtable_lacks_family(const void *from, const void *to);

/* ---- bigtable.c ---- */
/* The source's sample of row keys, in order, and the table's size. */
struct base_status copy_bigtable_samples(struct copy *copy, const struct copy_set *set,
                                         struct base_arena *arena, struct base_bytes **keys,
                                         size_t *count, uint64_t *bytes) CH_WAITS BASE_MUST_CHECK;

#endif
