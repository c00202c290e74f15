/* vectors.h: random vectors that strain a bound, and searches among entities of the kind V with the
 * answers that they must have. The model computes each distance, and knows no codes. */
#ifndef TESTS_QUERYAPI_VECTORS_H
#define TESTS_QUERYAPI_VECTORS_H

#include "model_checks.h"

enum { VECTORS = 150, VECTOR_NUMBERS_MAX = 24, VECTOR_INDEXES = 3 };

struct vector {
    double numbers[VECTOR_NUMBERS_MAX];
    int count; /* 0: the entity has no vector. */
};
/* The entity V/(place + 1), or for every third the child of one of two parents. */
struct vector_entity {
    bool exists;
    struct vector vector;
    int color, sizes[2]; /* The sizes are an array. */
    int revision;
};
struct vectors {
    uint64_t random;
    int dimension, revisions;
    struct vector center; /* Many vectors point in nearly its direction. */
    struct vector_entity entities[VECTORS];
};
struct vector_search {
    struct vector wanted;
    enum { BY_EUCLIDEAN, BY_COSINE, BY_DOT_PRODUCT } measure;
    enum { OF_ALL, OF_COLOR, OF_TWO_COLORS, OF_SIZE, OF_LARGER, OF_PARENT, VECTOR_FILTERS } filter;
    int value, limit;
    bool has_threshold;
    double threshold;
};

void vectors_init(struct vectors *v, uint64_t seed);
int vectors_pick(struct vectors *v, int n);
/* The indexes that serve all searches, as an index.yaml. */
const char *vectors_indexes(const struct vectors *v, struct base_arena *arena);
/* Changes or deletes an entity, and returns the mutation as JSON. */
const char *vectors_change(struct vectors *v, int place, struct base_arena *arena);
struct vector_search vectors_draw_search(struct vectors *v);
/* The field `query` of a request, as JSON. */
const char *vectors_query(const struct vector_search *search, struct base_arena *arena);
/* Aborts unless the batch is the answer among these entities. */
void vectors_check(const struct vector_entity entities[VECTORS], const struct vector_search *search,
                   const qry_batch *batch, const char *json);

#endif
