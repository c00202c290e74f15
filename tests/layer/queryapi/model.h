/* model.h: entities and queries, and what a query must return, worked out entity by entity without
 * indexes, encodings or plans. Everything is random, from one seed. */
#ifndef QUERYAPI_MODEL_H
#define QUERYAPI_MODEL_H

#include "base/bytes.h"
#include "queryapi/ds.h"

enum { MODEL_ENTITIES = 60, MODEL_ENTITIES_MAX = 360 };
enum { MODEL_PROPERTIES = 4, MODEL_VALUES = 3, MODEL_RESULTS = 4000 };
extern const char *model_names[MODEL_PROPERTIES]; /* in their order; the first is nested */
/* Names the first property o.__key__. Its keys are then those of entity values. */
void model_use_inner_keys(bool use);
/* Lets key values name other databases too. That needs feature level 8. */
void model_use_foreign_keys(bool use);

/* In the public order. Within a type values are ordered by their number. */
enum model_type { M_NONE, M_NULL, M_NUMBER, M_BOOLEAN, M_TEXT, M_DOUBLE, M_POINT, M_KEY };
struct model_value {
    enum model_type type;
    int number;
    bool other; /* another form of the same value: a timestamp, a blob, -0.0 */
};
/* The number of an M_KEY value is its place in this list. An empty project is the request's. */
struct model_key {
    const char *project, *database;
    int id;
};
extern const struct model_key model_keys[];
struct model_element {
    const char *kind;
    int id;
};
struct model_entity {
    const char *name_space;
    struct model_element path[3];
    int depth;
    struct model_value values[MODEL_PROPERTIES][MODEL_VALUES];
    int counts[MODEL_PROPERTIES]; /* -1: not an array */
    bool excluded[MODEL_PROPERTIES];
    int revision; /* An unindexed property has this number, so that a stale entity shows. */
    bool deleted; /* The entity keeps its key and values, which random queries may use. */
};
struct model_filter {
    int property; /* -1: the key */
    char op;      /* = < > l (<=) g (>=) ! i (IN) n (NOT IN) */
    struct model_value values[3];
    const struct model_entity *keys[3]; /* of a filter on the key */
    int count;
};
struct model_query {
    const char *name_space, *kind;
    const struct model_element *ancestor;
    int ancestor_depth;
    struct model_filter all[5]; /* all must hold … */
    int all_count;
    struct model_filter any[3][2]; /* … and one of these pairs, if there are any */
    int any_count, any_counts[3];
    int orders[MODEL_PROPERTIES];
    bool descending[MODEL_PROPERTIES];
    int order_count;
    bool by_key, key_descending; /* a last sort order, on __key__ */
    int projected[MODEL_PROPERTIES], projected_count;
    int distinct[MODEL_PROPERTIES], distinct_count;
    int added[2], added_count; /* properties whose values are summed */
};
struct model_result {
    const struct model_entity *entity;
    struct model_value at[MODEL_PROPERTIES]; /* of each property that orders or is output */
};
struct model {
    struct model_entity entities[MODEL_ENTITIES_MAX];
    int count;
    int revisions; /* This many have been given out. */
    uint64_t random;
};

int model_pick(struct model *m, int n); /* 0 to n - 1 */
void model_make_entity(struct model *m, struct model_entity *entity, int id);
/* Gives an entity other values under the same key, and revives it if it was deleted. */
void model_change_entity(struct model *m, struct model_entity *entity);
/* Takes most of an entity's properties from the first few entities, so that joins find many. */
void model_make_similar(struct model *m, struct model_entity *entity);
void model_make_query(struct model *m, struct model_query *query);
/* A query with several equalities, which some entity satisfies. */
void model_make_equalities(struct model *m, struct model_query *query);
/* A query with only two or three equalities, each of which some entity satisfies. */
void model_make_join(struct model *m, struct model_query *query);
/* All results in order. Returns how many. *sorted_by: how many properties decide the order; among
 * results that agree in these, any order is right. */
int model_answer(const struct model *m, const struct model_query *query, struct model_result *out,
                 int *sorted_by);
/* Compares two results by all that orders them. With `most`, only by the first properties. */
int model_compare(const struct model_result *a, const struct model_result *b,
                  const struct model_query *query, int most);
/* The reversed query, with a last sort order on __key__. False: the query orders its results by
 * more than its sort orders say. */
bool model_reverse(struct model_query *query);
/* Gives one of the query's filters other values. False: that changed what orders its results. */
bool model_move_filter(struct model *m, struct model_query *query);
/* The different values of a summed property that the query's filters allow an entity among its
 * results. Returns how many. */
int model_elements(const struct model_query *query, const struct model_entity *entity, int property,
                   struct model_value out[MODEL_VALUES]);
/* How many different indexed values an entity has for a property. */
int model_several(const struct model_entity *entity, int property);

/* As JSON, with '...' for "...". */
void model_put_entity(struct base_buf *out, const struct model_entity *entity);
void model_put_key(struct base_buf *out, const struct model_entity *entity);
/* A google.datastore.v1.Query, without its last "}". */
void model_put_query(struct base_buf *out, const struct model_query *query, bool keys_only);
/* Whether a value of a reply is this one, in a form that a projection may have. */
bool model_is_value(const qry_value *value, struct model_value expected);
/* The revision of an entity of a reply, or 0 if it has none. */
int model_revision(const qry_entity *entity);
double model_number(struct model_value value);

#endif
