/* Queries as trees that no client library builds: very deep, very wide, full of what contradicts
 * itself. Each is refused, or has a plan. What was planned went over the wire before, so the
 * decoder's limits hold. */
#include "plans.h"

typedef Google__Datastore__V1__PropertyReference reference;
typedef Google__Datastore__V1__CompositeFilter composite;
typedef Google__Datastore__V1__PropertyFilter property_filter;

static struct base_arena arena;
static size_t budget; /* parts that may still be made */

/* Mostly small; now and then very large. */
static size_t size(void)
{
    size_t wanted = fuzz_below(60) ? fuzz_below(5) : (size_t)1 << fuzz_below(18);
    wanted = wanted < budget ? wanted : budget;
    budget -= wanted;
    return wanted;
}

static reference *name(size_t number)
{
    static const char *const names[] = { "a", "b", "c", "__key__", "", "a.b", "d" };
    reference *out = CH_MESSAGE(&arena, reference, google__datastore__v1__property_reference);
    const char *known = names[fuzz_below(sizeof(names) / sizeof(names[0]))];
    out->name = ch_data_str(number < 8 ? known : base_arena_printf(&arena, "%s%zu", known, number));
    return out;
}

static qry_key *random_key(void)
{
    qry_key *key = CH_MESSAGE(&arena, qry_key, google__datastore__v1__key);
    key->n_path = 1 + size();
    key->path = BASE_NEW_ARRAY(&arena, qry_path_element *, key->n_path);
    for (size_t i = 0; i < key->n_path; i++) {
        qry_path_element *element = key->path[i] =
            CH_MESSAGE(&arena, qry_path_element, google__datastore__v1__key__path_element);
        element->kind = ch_data_str("K");
        element->id_type_case = ELEMENT(ID);
        element->id = (int64_t)fuzz_below(4);
    }
    return key;
}

static qry_value *value(int depth)
{
    qry_value *out = CH_MESSAGE(&arena, qry_value, google__datastore__v1__value);
    switch (fuzz_below(depth > 90 ? 5 : 7)) {
    case 0:
        return out;
    case 1:
        out->value_type_case = VALUE(KEY_VALUE);
        out->key_value = random_key();
        return out;
    case 2:
        out->value_type_case = VALUE(STRING_VALUE);
        out->string_value.len = size() * 8;
        out->string_value.data = base_arena_calloc(&arena, out->string_value.len + 1, 1);
        return out;
    case 3:
    case 4:
        out->value_type_case = VALUE(INTEGER_VALUE);
        out->integer_value = (int64_t)fuzz_next() >> fuzz_below(64);
        return out;
    default:
        out->value_type_case = VALUE(ARRAY_VALUE);
        out->array_value = CH_MESSAGE(&arena, Google__Datastore__V1__ArrayValue,
                                      google__datastore__v1__array_value);
        out->array_value->n_values = size();
        out->array_value->values =
            BASE_NEW_ARRAY(&arena, qry_value *, out->array_value->n_values + 1);
        for (size_t i = 0; i < out->array_value->n_values; i++)
            out->array_value->values[i] = value(depth + 60);
        return out;
    }
}

/* With `deep`, one child goes on and on. */
static qry_filter *filter(int depth, bool deep)
{
    qry_filter *out = CH_MESSAGE(&arena, qry_filter, google__datastore__v1__filter);
    bool is_composite = deep ? depth < 45 : depth < 5 && fuzz_below(2);
    if (fuzz_below(100) == 0)
        return out;
    if (!is_composite) {
        property_filter *one =
            CH_MESSAGE(&arena, property_filter, google__datastore__v1__property_filter);
        out->filter_type_case = GOOGLE__DATASTORE__V1__FILTER__FILTER_TYPE_PROPERTY_FILTER;
        out->property_filter = one;
        one->op = (Google__Datastore__V1__PropertyFilter__Operator)(fuzz_below(14));
        one->property = name(0);
        one->value = value(0);
        return out;
    }
    composite *many = CH_MESSAGE(&arena, composite, google__datastore__v1__composite_filter);
    out->filter_type_case = GOOGLE__DATASTORE__V1__FILTER__FILTER_TYPE_COMPOSITE_FILTER;
    out->composite_filter = many;
    many->op = (Google__Datastore__V1__CompositeFilter__Operator)(1 + fuzz_below(2));
    many->n_filters = deep ? 1 + fuzz_below(2) : size();
    many->filters = BASE_NEW_ARRAY(&arena, qry_filter *, many->n_filters + 1);
    for (size_t i = 0; i < many->n_filters; i++)
        many->filters[i] = filter(depth + 1, deep && i == 0);
    return out;
}

static qry_query_proto *random_query(void)
{
    qry_query_proto *out = CH_MESSAGE(&arena, qry_query_proto, google__datastore__v1__query);
    budget = 300000;
    if (fuzz_below(8)) {
        out->kind = BASE_NEW_ARRAY(&arena, Google__Datastore__V1__KindExpression *, 1);
        out->kind[out->n_kind++] = CH_MESSAGE(&arena, Google__Datastore__V1__KindExpression,
                                              google__datastore__v1__kind_expression);
        out->kind[0]->name = ch_data_str("K");
    }
    if (fuzz_below(4))
        out->filter = filter(0, fuzz_below(20) == 0);
    size_t orders = fuzz_below(2) ? size() : 0, projected = fuzz_below(4) ? 0 : size(),
           distinct = fuzz_below(4) ? 0 : size();
    out->order = BASE_NEW_ARRAY(&arena, Google__Datastore__V1__PropertyOrder *, orders + 1);
    for (; out->n_order < orders; out->n_order++) {
        out->order[out->n_order] = CH_MESSAGE(&arena, Google__Datastore__V1__PropertyOrder,
                                              google__datastore__v1__property_order);
        out->order[out->n_order]->property = name(out->n_order);
        out->order[out->n_order]->direction =
            (Google__Datastore__V1__PropertyOrder__Direction)fuzz_below(3);
    }
    out->projection = BASE_NEW_ARRAY(&arena, Google__Datastore__V1__Projection *, projected + 1);
    for (; out->n_projection < projected; out->n_projection++) {
        out->projection[out->n_projection] = CH_MESSAGE(&arena, Google__Datastore__V1__Projection,
                                                        google__datastore__v1__projection);
        out->projection[out->n_projection]->property = name(out->n_projection);
    }
    out->distinct_on = BASE_NEW_ARRAY(&arena, reference *, distinct + 1);
    for (; out->n_distinct_on < distinct; out->n_distinct_on++)
        out->distinct_on[out->n_distinct_on] = name(out->n_distinct_on);
    return out;
}

static bool plan(struct base_bytes bytes)
{
    struct base_arena own = { 0 };
    ProtobufCMessage *query;
    bool accepted =
        !refused(ch_proto_decode(&google__datastore__v1__query__descriptor, bytes, &own, &query)) &&
        plan_query((qry_query_proto *)query, &own);
    fuzz_check_arena(&own, bytes.len);
    base_arena_free(&own);
    return accepted;
}

static bool one_round(void)
{
    struct base_buf bytes = { 0 };
    ch_proto_encode(&random_query()->base, &bytes);
    base_arena_free(&arena);
    if (fuzz_below(4) == 0)
        fuzz_damage(&bytes);
    bool accepted = fuzz_exact(base_buf_bytes(&bytes), plan);
    base_buf_free(&bytes);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
