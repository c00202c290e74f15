/* vectors.c: see vectors.h. */
#include "vectors.h"

#include <math.h>
#include <sys/param.h>

#define TEXT(...) base_arena_printf(arena, __VA_ARGS__)

enum { COLORS = 3, SIZES = 5 };

int vectors_pick(struct vectors *v, int n)
{
    v->random = base_hash(&v->random, sizeof(v->random), 1);
    return (int)(v->random % (uint64_t)n);
}

static double draw_number(struct vectors *v)
{
    return (vectors_pick(v, 2000001) - 1000000) / 1e6;
}

static struct vector draw_vector(struct vectors *v)
{
    static const double scales[] = { 1e-320, 1e-200, 1e-60, 1e-30, 1e30, 1e60, 1e160, 1e308 };
    static const double odd[] = { NAN, INFINITY, -INFINITY, 1e300, 1e40, 1e-300, -0.0 };
    struct vector vector = { .count = v->dimension };
    int sort = vectors_pick(v, 16), place = vectors_pick(v, v->dimension);
    double nearness = pow(10, -1 - vectors_pick(v, 16)), scale = scales[vectors_pick(v, 8)];
    const struct vector *other = &v->entities[vectors_pick(v, VECTORS)].vector;
    if (sort == 0 && other->count == v->dimension) /* a tie */
        return *other;
    for (int i = 0; i < v->dimension && sort != 1; i++) {
        double number = draw_number(v);
        vector.numbers[i] = sort <= 3    ? (int)(number * 3)
                            : sort == 4  ? number * scale
                            : sort <= 9  ? v->center.numbers[i] + number * nearness
                            : sort == 10 ? v->center.numbers[i] * (place + 1)
                                         : number;
    }
    if (sort == 11)
        vector.numbers[place] = odd[vectors_pick(v, 7)];
    return vector;
}

void vectors_init(struct vectors *v, uint64_t seed)
{
    memset(v, 0, sizeof(*v));
    v->random = seed;
    v->center.count = v->dimension = 1 + vectors_pick(v, VECTOR_NUMBERS_MAX);
    for (int i = 0; i < v->dimension; i++)
        v->center.numbers[i] = draw_number(v);
}

const char *vectors_indexes(const struct vectors *v, struct base_arena *arena)
{
    const char *vector = TEXT("{name: o.v, vectorConfig: {dimension: %d}}", v->dimension);
    return TEXT("indexes: [{kind: V, properties: [%s]}, {kind: V, properties: [{name: color}, %s]},"
                "{kind: V, properties: [{name: sizes}, %s]}]",
                vector, vector, vector);
}

/* ---- as JSON ---- */

/* Whole numbers go as integers, which a vector may have too. */
static const char *array_of(const struct vector *vector, bool excluded, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    for (int i = 0; i < vector->count; i++) {
        double number = vector->numbers[i];
        base_buf_put_str(&out, i ? ",{" : "{");
        if (isnan(number) || isinf(number))
            base_buf_printf(&out, "'doubleValue':'%s'",
                            isnan(number) ? "NaN"
                            : number > 0  ? "Infinity"
                                          : "-Infinity");
        else if (fabs(number) == 2)
            base_buf_printf(&out, "'integerValue':'%d'", (int)number);
        else
            base_buf_printf(&out, "'doubleValue':%.17e", number);
        base_buf_put_str(&out, excluded ? ",'excludeFromIndexes':true}" : "}");
    }
    return TEXT("'arrayValue':{'values':[%s]}", base_buf_keep_str(arena, &out));
}

/* 0: the entity has none. */
static int parent_of(int place)
{
    return place % 3 == 0 ? 1 + place % 2 : 0;
}

static const char *key_of(int place, struct base_arena *arena)
{
    const char *parent = parent_of(place) ? TEXT("{'kind':'P','id':'%d'},", parent_of(place)) : "";
    return TEXT("{'partitionId':{'namespaceId':'markers'},'path':[%s{'kind':'V','id':'%d'}]}",
                parent, place + 1);
}

const char *vectors_change(struct vectors *v, int place, struct base_arena *arena)
{
    struct vector_entity *entity = &v->entities[place];
    bool keeps_vector = entity->exists && vectors_pick(v, 4) == 0;
    entity->exists = vectors_pick(v, 8) > 0;
    if (!entity->exists)
        return TEXT("{'delete':%s}", key_of(place, arena));
    if (!keeps_vector)
        entity->vector = draw_vector(v);
    if (vectors_pick(v, 20) == 0)
        entity->vector.count = vectors_pick(v, v->dimension);
    entity->color = vectors_pick(v, COLORS);
    entity->sizes[0] = vectors_pick(v, SIZES);
    entity->sizes[1] = vectors_pick(v, SIZES);
    entity->revision = ++v->revisions;
    bool is_plain = entity->vector.count == 0 || vectors_pick(v, 4) == 0;
    return TEXT("{'upsert':{'key':%s,'properties':{'color':{'integerValue':'%d'},"
                "'sizes':{'arrayValue':{'values':[{'integerValue':'%d'},{'integerValue':'%d'}]}},"
                "'revision':{'integerValue':'%d','excludeFromIndexes':true},"
                "'o':{'entityValue':{'properties':{'v':{%s%s}}}}}}}",
                key_of(place, arena), entity->color, entity->sizes[0], entity->sizes[1],
                entity->revision, is_plain ? "" : "'meaning':31,'excludeFromIndexes':true,",
                array_of(&entity->vector, is_plain, arena));
}

static const char *filter_of(const struct vector_search *search, struct base_arena *arena)
{
    static const char form[] = "'filter':{'propertyFilter':{'property':{'name':'%s'},'op':'%s',"
                               "'value':%s}},";
    const char *value = TEXT("{'integerValue':'%d'}", search->value);
    switch (search->filter) {
    case OF_COLOR:
        return TEXT(form, "color", "EQUAL", value);
    case OF_TWO_COLORS:
        return TEXT(form, "color", "IN",
                    TEXT("{'arrayValue':{'values':[%s,{'integerValue':'0'}]}}", value));
    case OF_SIZE:
        return TEXT(form, "sizes", "EQUAL", value);
    case OF_LARGER:
        return TEXT(form, "sizes", "GREATER_THAN", value);
    case OF_PARENT:
        return TEXT(form, "__key__", "HAS_ANCESTOR",
                    TEXT("{'keyValue':{'partitionId':{'namespaceId':'markers'},"
                         "'path':[{'kind':'P','id':'%d'}]}}",
                         1 + search->value % 2));
    default:
        return "";
    }
}

const char *vectors_query(const struct vector_search *search, struct base_arena *arena)
{
    static const char *const measures[] = { "EUCLIDEAN", "COSINE", "DOT_PRODUCT" };
    return TEXT("'partitionId':{'namespaceId':'markers'},'query':{'kind':[{'name':'V'}],%s"
                "'findNearest':{'vectorProperty':{'name':'o.v'},'distanceMeasure':'%s','limit':%d,"
                "%s'distanceResultProperty':'distance','queryVector':{%s}}}",
                filter_of(search, arena), measures[search->measure], search->limit,
                search->has_threshold ? TEXT("'distanceThreshold':%.17e,", search->threshold) : "",
                array_of(&search->wanted, false, arena));
}

/* ---- answers ---- */

static double distance_of(const struct vector_search *search, const struct vector *vector)
{
    double dot = 0, squares = 0, own = 0, wanted = 0;
    if (vector->count != search->wanted.count)
        return NAN;
    for (int i = 0; i < vector->count; i++) {
        double x = vector->numbers[i], y = search->wanted.numbers[i];
        squares += (x - y) * (x - y);
        dot += x * y;
        own += x * x;
        wanted += y * y;
    }
    if (search->measure == BY_EUCLIDEAN)
        return sqrt(squares);
    return search->measure == BY_COSINE ? 1 - dot / sqrt(own * wanted) : dot;
}

struct vector_search vectors_draw_search(struct vectors *v)
{
    struct vector_search search = { .wanted = draw_vector(v),
                                    .measure = vectors_pick(v, 3),
                                    .filter = vectors_pick(v, 2) ? vectors_pick(v, VECTOR_FILTERS)
                                                                 : OF_ALL,
                                    .value = vectors_pick(v, COLORS),
                                    .limit = 1 + vectors_pick(v, 1 << vectors_pick(v, 7)) };
    /* A threshold is some entity's distance, because that one must still be found. */
    search.threshold = distance_of(&search, &v->entities[vectors_pick(v, VECTORS)].vector);
    search.has_threshold = isfinite(search.threshold) && vectors_pick(v, 4) == 0;
    return search;
}

struct match {
    double distance, cost;
    int order, place; /* The first is the entity's place in the query's order. */
};

/* -1: the filter does not find the entity. Keys with a parent come first. */
static int order_of(const struct vector_search *search, const struct vector_entity *entity,
                    int place)
{
    int by_key = (parent_of(place) ?: 3) * VECTORS + place, value = search->value;
    int small = MIN(entity->sizes[0], entity->sizes[1]);
    int large = MAX(entity->sizes[0], entity->sizes[1]);
    switch (search->filter) {
    case OF_COLOR:
        return entity->color == value ? by_key : -1;
    case OF_TWO_COLORS:
        return entity->color == value || entity->color == 0 ? by_key : -1;
    case OF_SIZE:
        return small == value || large == value ? by_key : -1;
    case OF_LARGER:
        return large > value ? (small > value ? small : large) * 4 * VECTORS + by_key : -1;
    case OF_PARENT:
        return parent_of(place) == 1 + value % 2 ? by_key : -1;
    default:
        return by_key;
    }
}

static int by_cost(const void *left, const void *right)
{
    const struct match *a = left, *b = right;
    if (a->cost != b->cost)
        return a->cost < b->cost ? -1 : 1;
    return a->order - b->order;
}

static const qry_value *property_of(const qry_entity *entity, const char *name)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq_str(ch_bytes_of(entity->properties[i]->key), name))
            return entity->properties[i]->value;
    return nullptr;
}

void vectors_check(const struct vector_entity entities[VECTORS], const struct vector_search *search,
                   const qry_batch *batch, const char *json)
{
    struct match matches[VECTORS];
    double sign = search->measure == BY_DOT_PRODUCT ? -1 : 1;
    size_t count = 0;
    for (int place = 0; place < VECTORS; place++) {
        double distance = distance_of(search, &entities[place].vector);
        int order = order_of(search, &entities[place], place);
        if (entities[place].exists && order >= 0 && !isnan(distance) &&
            !(search->has_threshold && sign * distance > sign * search->threshold))
            matches[count++] = (struct match){
                .distance = distance, .cost = sign * distance, .order = order, .place = place
            };
    }
    qsort(matches, count, sizeof(*matches), by_cost);
    count = MIN(count, (size_t)search->limit);
    EXPECT(batch->n_entity_results == count, "%zu results, not %zu: %s", batch->n_entity_results,
           count, json);
    for (size_t i = 0; i < count; i++) {
        const qry_entity *entity = batch->entity_results[i]->entity;
        int64_t id = entity->key->path[entity->key->n_path - 1]->id;
        double distance = property_of(entity, "distance")->double_value;
        EXPECT(id == matches[i].place + 1 && distance == matches[i].distance &&
                   property_of(entity, "revision")->integer_value ==
                       entities[matches[i].place].revision,
               "result %zu is %d at %a, not %d at %a: %s", i, (int)id, distance,
               matches[i].place + 1, matches[i].distance, json);
    }
}
