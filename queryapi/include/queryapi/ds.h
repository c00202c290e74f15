/* ds.h: short names for the messages of google.datastore.v1 that this layer uses, the public
 * service's limits, and the small helpers of all parts. */
#ifndef QUERYAPI_DS_H
#define QUERYAPI_DS_H

#include "chassis/proto.h"
#include "google/datastore/v1/datastore.pb-c.h"
#include "google/datastore/v1/datastore.strata.h"

typedef Google__Datastore__V1__PartitionId qry_partition;
typedef Google__Datastore__V1__Key qry_key;
typedef Google__Datastore__V1__Key__PathElement qry_path_element;
typedef Google__Datastore__V1__Value qry_value;
typedef Google__Datastore__V1__ArrayValue qry_array;
typedef Google__Datastore__V1__Entity qry_entity;
typedef Google__Datastore__V1__Entity__PropertiesEntry qry_property;
typedef Google__Datastore__V1__EntityResult qry_result;
typedef Google__Datastore__V1__PropertyMask qry_mask;
typedef Google__Datastore__V1__Mutation qry_mutation;
typedef Google__Datastore__V1__MutationResult qry_mutation_result;
typedef Google__Datastore__V1__PropertyTransform qry_transform;
typedef Google__Datastore__V1__ReadOptions qry_read_options;
typedef Google__Datastore__V1__TransactionOptions qry_transaction_options;
typedef Google__Datastore__V1__Filter qry_filter;
typedef Google__Datastore__V1__Query qry_query_proto;
typedef Google__Datastore__V1__QueryResultBatch qry_batch;
typedef Google__Protobuf__Timestamp qry_time;

/* A new message of google.datastore.v1: DS_NEW(arena, EntityResult, entity_result). */
#define DS_NEW(arena, Type, name) \
    CH_MESSAGE(arena, Google__Datastore__V1__##Type, google__datastore__v1__##name)
#define BAD(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define QRY_DAMAGED base_status_make(BASE_DATA_LOSS, "an index row is damaged")

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name
#define ELEMENT(id_or_name) GOOGLE__DATASTORE__V1__KEY__PATH_ELEMENT__ID_TYPE_##id_or_name
#define VALUE(type) GOOGLE__DATASTORE__V1__VALUE__VALUE_TYPE_##type
#define MUTATION(op) GOOGLE__DATASTORE__V1__MUTATION__OPERATION_##op
#define FILTER_OP(op) GOOGLE__DATASTORE__V1__PROPERTY_FILTER__OPERATOR__##op

enum {
    QRY_PATH_ELEMENTS_MAX = 100,
    QRY_NAME_MAX = 1500,               /* bytes of a kind, a name, a property name */
    QRY_INDEXED_MAX = 1500,            /* bytes of an indexed string or blob */
    QRY_UNINDEXED_MAX = 1048487,       /* bytes of any other */
    QRY_ENTITY_MAX = 1048572,          /* bytes of an entity */
    QRY_KEY_MAX = 6 << 10,             /* bytes of a key */
    QRY_NESTING_MAX = 20,              /* entities in entities */
    QRY_ENTRIES_MAX = 20000,           /* index entries an entity; may only grow: entries.c */
    QRY_COMPOSITE_BYTES_MAX = 2 << 20, /* of composite indexes' entries, an entity */
    QRY_LOOKUP_KEYS_MAX = 1000,
    QRY_ALLOCATE_KEYS_MAX = 10000,
    QRY_TRANSFORMS_MAX = 500, /* an entity */
    QRY_MASK_PATHS_MAX = 1000,
    QRY_INDEX_PROPERTIES_MAX = 100,
    QRY_INDEXES_MAX = 500, /* composite indexes a database */
};

static inline qry_value *qry_value_new(struct base_arena *arena, int type)
{
    qry_value *value = DS_NEW(arena, Value, value);
    value->value_type_case = type;
    return value;
}

/* These append to an entity or a key that began empty. The value and the element are to be filled
 * in. */
static inline qry_value *qry_property_add(struct base_arena *arena, qry_entity *entity,
                                          struct base_bytes name, int type)
{
    qry_property *property = DS_NEW(arena, Entity__PropertiesEntry, entity__properties_entry);
    property->key = ch_data_of(name);
    BASE_GROW(arena, entity->properties, entity->n_properties);
    entity->properties[entity->n_properties++] = property;
    return property->value = qry_value_new(arena, type);
}

static inline qry_path_element *qry_element_add(struct base_arena *arena, qry_key *key)
{
    BASE_GROW(arena, key->path, key->n_path);
    return key->path[key->n_path++] = DS_NEW(arena, Key__PathElement, key__path_element);
}

#endif
