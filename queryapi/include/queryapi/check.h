/* check.h: checks a client's request completely, before anything is read or written, and completes
 * it (fills in partition ids, cuts timestamps to microseconds). Pure; messages are changed in
 * place. Every refusal is INVALID_ARGUMENT and names the culprit. */
#ifndef QUERYAPI_CHECK_H
#define QUERYAPI_CHECK_H

#include "queryapi/ds.h"

/* The project and database of a request; borrowed. */
struct qry_scope {
    struct base_bytes project, database;
    bool own; /* the request is this layer's own: it may name the service's kinds */
};
struct base_status qry_check_scope(const struct qry_scope *scope) BASE_MUST_CHECK;
/* Checks a partition id (NULL: all empty) against the scope. *out is a filled in copy. */
struct base_status qry_check_partition(const struct qry_scope *scope, const qry_partition *in,
                                       struct base_arena *arena,
                                       qry_partition **out) BASE_MUST_CHECK;

enum qry_completeness {
    QRY_COMPLETE,
    QRY_INCOMPLETE_OK,
    QRY_INCOMPLETE_ONLY,
    QRY_COMPLETE_ANY /* and may have reserved parts, such as the kind __kind__ */
};
struct base_status qry_check_key(const struct qry_scope *scope, qry_key *key,
                                 enum qry_completeness completeness,
                                 struct base_arena *arena) BASE_MUST_CHECK;
bool qry_key_is_incomplete(const qry_key *key);
/* Whether a key value may have this namespace and path. Stored index rows depend on the answer. */
bool qry_key_is_valid_value(const qry_key *key);
/* Statistics are entities that the service writes. They are neither counted, exported nor
 * imported. */
bool qry_is_statistic(const qry_key *key);
/* Checks an entity to be written. Its key may be incomplete. */
struct base_status qry_check_entity(const struct qry_scope *scope, qry_entity *entity,
                                    struct base_arena *arena) BASE_MUST_CHECK;
/* Checks a single value of property `name`: a transform's operand, a filter's value. */
struct base_status qry_check_value(const struct qry_scope *scope, struct base_bytes name,
                                   qry_value *value, struct base_arena *arena) BASE_MUST_CHECK;

/* The meaning of a projection's values. The checks above refuse it, because storing such a result
 * would drop the entity's other properties. */
enum { QRY_PROJECTED = 18 };
/* Takes that meaning off all values. Earlier releases stored it, so old entities and exports may
 * have it. */
void qry_entity_unproject(qry_entity *entity);

/* Moves an entity to another project and database, in place: its key, and every key inside it that
 * names the place the entity comes from. Keys of other places stay. */
void qry_entity_move(qry_entity *entity, const struct qry_scope *scope);

/* A vector in Google's form is an array of this meaning that is itself excluded from indexes. Any
 * other array is indexed element by element, whatever its meaning. */
enum { QRY_VECTOR = 31 };
static inline bool qry_is_vector(const qry_value *value)
{
    return value->value_type_case == VALUE(ARRAY_VALUE) && value->meaning == QRY_VECTOR &&
           value->exclude_from_indexes;
}

/* "[Country: \"AU\", City: 5]" */
const char *qry_key_show(struct base_arena *arena, const qry_key *key);

int64_t qry_time_us(const qry_time *time);
qry_time *qry_time_of(struct base_arena *arena, uint64_t us);

#endif
