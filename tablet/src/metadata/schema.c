/* schema.c: see schema.h. */
#include "schema.h"

#include <stdlib.h>

#include "metadata_key.h"
#include "times.h"

#include "base/search.h"
#include "tablet/tablet.h"

bool tab_gc_drops(const struct tab_gc *gc, uint64_t index, int64_t timestamp_us, int64_t now_us)
{
    switch (gc->kind) {
    case TAB_GC_KEEP:
        return false;
    case TAB_GC_VERSIONS:
        return index >= (uint64_t)gc->versions;
    case TAB_GC_AGE:
        return timestamp_us < now_us - gc->age_us;
    case TAB_GC_ANY:
        for (size_t i = 0; i < gc->rule_count; i++)
            if (tab_gc_drops(&gc->rules[i], index, timestamp_us, now_us))
                return true;
        return false;
    case TAB_GC_ALL:
        for (size_t i = 0; i < gc->rule_count; i++)
            if (!tab_gc_drops(&gc->rules[i], index, timestamp_us, now_us))
                return false;
        return gc->rule_count > 0;
    }
    return false;
}

int64_t tab_gc_lifetime_us(const struct tab_gc *gc, uint64_t index)
{
    if (gc->kind == TAB_GC_AGE)
        return gc->age_us;
    if (gc->kind == TAB_GC_VERSIONS && index >= (uint64_t)gc->versions)
        return INT64_MIN;
    int64_t lifetime = INT64_MAX;
    for (size_t i = 0; i < gc->rule_count; i++) {
        int64_t one = tab_gc_lifetime_us(&gc->rules[i], index);
        /* A union drops a cell when its first rule says so, an intersection when its last one
         * does. */
        if (i == 0 || (gc->kind == TAB_GC_ANY ? one < lifetime : one > lifetime))
            lifetime = one;
    }
    return lifetime;
}

static void compile_gc(struct base_arena *arena, const Google__Bigtable__Admin__V2__GcRule *rule,
                       struct tab_gc *gc);

static void compile_list(struct base_arena *arena, Google__Bigtable__Admin__V2__GcRule **rules,
                         size_t count, struct tab_gc *gc)
{
    gc->rules = BASE_NEW_ARRAY(arena, struct tab_gc, count);
    gc->rule_count = count;
    for (size_t i = 0; i < count; i++)
        compile_gc(arena, rules[i], &gc->rules[i]);
}

static void compile_gc(struct base_arena *arena, const Google__Bigtable__Admin__V2__GcRule *rule,
                       struct tab_gc *gc)
{
    *gc = (struct tab_gc){ .kind = TAB_GC_KEEP };
    if (!rule)
        return;
    switch (rule->rule_case) {
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_MAX_NUM_VERSIONS:
        gc->kind = TAB_GC_VERSIONS;
        gc->versions = rule->max_num_versions > 0 ? rule->max_num_versions : 1;
        break;
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_MAX_AGE:
        gc->kind = TAB_GC_AGE;
        gc->age_us = rule->max_age->seconds * 1000000 + rule->max_age->nanos / 1000;
        break;
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_UNION:
        gc->kind = TAB_GC_ANY;
        compile_list(arena, rule->union_->rules, rule->union_->n_rules, gc);
        break;
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_INTERSECTION:
        gc->kind = TAB_GC_ALL;
        compile_list(arena, rule->intersection->rules, rule->intersection->n_rules, gc);
        break;
    default:
        break;
    }
}

static bool is_big_endian(const Google__Bigtable__Admin__V2__Type *type)
{
    if (!type || type->kind_case != GOOGLE__BIGTABLE__ADMIN__V2__TYPE__KIND_INT64_TYPE)
        return false;
    return !type->int64_type->encoding ||
           type->int64_type->encoding->encoding_case !=
               GOOGLE__BIGTABLE__ADMIN__V2__TYPE__INT64__ENCODING__ENCODING_ORDERED_CODE_BYTES;
}

enum tab_aggregate tab_aggregate_of(const Google__Bigtable__Admin__V2__Type *type)
{
    if (!type || type->kind_case != GOOGLE__BIGTABLE__ADMIN__V2__TYPE__KIND_AGGREGATE_TYPE)
        return TAB_AGGREGATE_NONE;
    const Google__Bigtable__Admin__V2__Type *input = type->aggregate_type->input_type;
    bool sketch = type->aggregate_type->aggregator_case ==
                  GOOGLE__BIGTABLE__ADMIN__V2__TYPE__AGGREGATE__AGGREGATOR_HLLPP_UNIQUE_COUNT;
    bool bytes = !input || !input->kind_case ||
                 input->kind_case == GOOGLE__BIGTABLE__ADMIN__V2__TYPE__KIND_BYTES_TYPE ||
                 input->kind_case == GOOGLE__BIGTABLE__ADMIN__V2__TYPE__KIND_STRING_TYPE;
    if (!is_big_endian(input))
        return sketch && bytes ? TAB_AGGREGATE_HLL_BYTES : TAB_AGGREGATE_NONE;
    switch (type->aggregate_type->aggregator_case) {
    case GOOGLE__BIGTABLE__ADMIN__V2__TYPE__AGGREGATE__AGGREGATOR_SUM:
        return TAB_AGGREGATE_SUM;
    case GOOGLE__BIGTABLE__ADMIN__V2__TYPE__AGGREGATE__AGGREGATOR_MIN:
        return TAB_AGGREGATE_MIN;
    case GOOGLE__BIGTABLE__ADMIN__V2__TYPE__AGGREGATE__AGGREGATOR_MAX:
        return TAB_AGGREGATE_MAX;
    default:
        return sketch ? TAB_AGGREGATE_HLL_INTEGERS : TAB_AGGREGATE_NONE;
    }
}

static int by_name(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct tab_family *)a)->name,
                          ((const struct tab_family *)b)->name);
}

static struct tab_schema *schema_alloc(size_t family_count)
{
    struct tab_schema *schema = base_calloc(1, sizeof(*schema));
    schema->refs = 1;
    schema->family_count = family_count;
    schema->families = BASE_NEW_ARRAY(&schema->arena, struct tab_family, family_count);
    return schema;
}

struct tab_schema *tab_schema_new(const Strata__Tablet__V1__TableMeta *meta)
{
    struct tab_schema *schema = schema_alloc(meta->n_families);
    schema->meta = (Strata__Tablet__V1__TableMeta *)ch_proto_copy(&meta->base, &schema->arena);
    schema->stream = schema->meta->stream;
    schema->inner_stream = meta->inner_stream;
    schema->table = meta->id;
    schema->version = meta->version;
    schema->name = base_bytes_cstr(&schema->arena, ch_bytes_of(meta->name));
    schema->versioned =
        base_bytes_starts_with(ch_bytes_of(meta->name), BASE_BYTES_LIT(TAB_OWN_INSTANCE "/"));
    for (size_t i = 0; i < meta->n_families; i++) {
        struct tab_family *family = &schema->families[i];
        family->name = base_bytes_dup(&schema->arena, ch_bytes_of(meta->families[i]->name));
        family->id = meta->families[i]->id;
        family->locality = (enum tab_locality)meta->families[i]->locality;
        schema->has_groups |= family->locality != TAB_SHARED;
        const Google__Bigtable__Admin__V2__ColumnFamily *def = meta->families[i]->family;
        compile_gc(&schema->arena, def ? def->gc_rule : NULL, &family->gc);
        if (def && meta->families[i]->aggregate)
            family->aggregate = tab_aggregate_of(def->value_type);
        schema->collects_aggregates |= family->aggregate && family->gc.kind != TAB_GC_KEEP;
        schema->counts_versions |= tab_gc_counts_versions(&family->gc);
    }
    if (schema->family_count)
        qsort(schema->families, schema->family_count, sizeof(*schema->families), by_name);
    return schema;
}

struct tab_schema *tab_schema_ref(struct tab_schema *schema)
{
    schema->refs++;
    return schema;
}

void tab_schema_unref(struct tab_schema *schema)
{
    if (!schema || --schema->refs > 0)
        return;
    base_arena_free(&schema->arena);
    free(schema);
}

const struct tab_family *tab_schema_family(const struct tab_schema *schema, struct base_bytes name)
{
    const struct tab_family *all = schema->families;
    size_t at = BASE_SEARCH(i, schema->family_count, base_bytes_cmp(all[i].name, name) < 0);
    return at < schema->family_count && base_bytes_eq(all[at].name, name) ? &all[at] : NULL;
}

const struct tab_family *tab_schema_family_by_id(const struct tab_schema *schema, uint32_t id)
{
    for (size_t i = 0; i < schema->family_count; i++)
        if (schema->families[i].id == id)
            return &schema->families[i];
    return NULL;
}

struct tab_schema *tab_schema_of_metadata(void)
{
    struct tab_schema *schema = schema_alloc(2);
    schema->table = TAB_TABLE_METADATA;
    schema->name = base_arena_strdup(&schema->arena, "METADATA");
    schema->families[0] = (struct tab_family){ .name = BASE_BYTES_LIT(TAB_META_FAMILY),
                                               .id = 1,
                                               .gc = { .kind = TAB_GC_VERSIONS, .versions = 1 } };
    schema->families[1] =
        (struct tab_family){ .name = BASE_BYTES_LIT("r"),
                             .id = 2,
                             .gc = { .kind = TAB_GC_AGE,
                                     .age_us = TAB_META_RANK_DAYS * INT64_C(86400000000) } };
    return schema;
}

int64_t tab_stream_horizon_us(const Strata__Tablet__V1__StreamMeta *stream, int64_t now_us)
{
    return MAX(stream->kept_from_us, now_us - TAB_US_OF(stream->config->retention_period));
}
