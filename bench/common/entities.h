/* entities.h: makes messages of google.datastore.v1 in an arena. */
#ifndef BENCH_ENTITIES_H
#define BENCH_ENTITIES_H

#include <stdarg.h>

#include "chassis/rpc_client.h"
#include "common.h"
#include "google/datastore/v1/datastore.pb-c.h"
#include "google/datastore/v1/datastore.strata.h"

#define DS(Type) Google__Datastore__V1__##Type
#define DS_NEW(arena, Type, prefix) CH_MESSAGE(arena, DS(Type), google__datastore__v1__##prefix)
#define DS_IS(CASE) GOOGLE__DATASTORE__V1__##CASE
#define DS_METHOD(NAME) \
    (&google__datastore__v1__datastore__service.methods[DS_IS(DATASTORE__##NAME)])

/* With a name, or without one and with an id. */
static inline DS(Key) * ds_key(struct base_arena *arena, const char *project, const char *kind,
                               const char *name, int64_t id)
{
    DS(Key) *key = DS_NEW(arena, Key, key);
    DS(Key__PathElement) *element = DS_NEW(arena, Key__PathElement, key__path_element);
    key->partition_id = DS_NEW(arena, PartitionId, partition_id);
    key->partition_id->project_id = ch_data_str(project);
    key->path = BASE_NEW(arena, DS(Key__PathElement) *);
    key->path[key->n_path++] = element;
    element->kind = ch_data_str(kind);
    element->id_type_case =
        name ? DS_IS(KEY__PATH_ELEMENT__ID_TYPE_NAME) : DS_IS(KEY__PATH_ELEMENT__ID_TYPE_ID);
    if (name)
        element->name = ch_data_str(name);
    else
        element->id = id;
    return key;
}

static inline DS(Value) * ds_integer(struct base_arena *arena, int64_t number)
{
    DS(Value) *value = DS_NEW(arena, Value, value);
    value->value_type_case = DS_IS(VALUE__VALUE_TYPE_INTEGER_VALUE);
    value->integer_value = number;
    return value;
}

/* Its entity has room for so many properties, which ds_property adds. */
static inline DS(Mutation) * ds_upsert(struct base_arena *arena, DS(Key) * key, size_t properties)
{
    DS(Mutation) *mutation = DS_NEW(arena, Mutation, mutation);
    mutation->operation_case = DS_IS(MUTATION__OPERATION_UPSERT);
    mutation->upsert = DS_NEW(arena, Entity, entity);
    mutation->upsert->key = key;
    mutation->upsert->properties = BASE_NEW_ARRAY(arena, DS(Entity__PropertiesEntry) *, properties);
    return mutation;
}

static inline void ds_property(struct base_arena *arena, DS(Mutation) * upsert, const char *name,
                               DS(Value) * value)
{
    DS(Entity__PropertiesEntry) *entry =
        DS_NEW(arena, Entity__PropertiesEntry, entity__properties_entry);
    entry->key = ch_data_str(name);
    entry->value = value;
    upsert->upsert->properties[upsert->upsert->n_properties++] = entry;
}

/* It has room for so many mutations. It ends the transaction that `begun` has begun, if any. */
static inline DS(CommitRequest) * ds_commit(struct base_arena *arena, const char *project,
                                            size_t mutations, const DS(LookupResponse) * begun)
{
    DS(CommitRequest) *request = DS_NEW(arena, CommitRequest, commit_request);
    request->project_id = ch_data_str(project);
    request->mode = DS_IS(COMMIT_REQUEST__MODE__NON_TRANSACTIONAL);
    request->mutations = BASE_NEW_ARRAY(arena, DS(Mutation) *, mutations);
    if (begun) {
        request->mode = DS_IS(COMMIT_REQUEST__MODE__TRANSACTIONAL);
        request->transaction_selector_case =
            DS_IS(COMMIT_REQUEST__TRANSACTION_SELECTOR_TRANSACTION);
        request->transaction = begun->transaction;
    }
    return request;
}

/* It borrows `keys`. With `begins` it begins a transaction. */
static inline DS(LookupRequest) * ds_lookup(struct base_arena *arena, const char *project,
                                            DS(Key) * *keys, size_t count, bool begins)
{
    DS(LookupRequest) *request = DS_NEW(arena, LookupRequest, lookup_request);
    request->project_id = ch_data_str(project);
    request->keys = keys;
    request->n_keys = count;
    if (begins) {
        request->read_options = DS_NEW(arena, ReadOptions, read_options);
        request->read_options->consistency_type_case =
            DS_IS(READ_OPTIONS__CONSISTENCY_TYPE_NEW_TRANSACTION);
        request->read_options->new_transaction =
            DS_NEW(arena, TransactionOptions, transaction_options);
    }
    return request;
}

/* Makes a method's request from JSON that has single quotes for double ones. This is slow, so make
 * the request before the clock runs. */
static inline BASE_PRINTF(3, 4) void *ds_request(struct base_arena *arena,
                                                 const struct ch_method *method, const char *format,
                                                 ...)
{
    ProtobufCMessage *request = NULL;
    char *text;
    va_list args;
    va_start(args, format);
    BASE_ASSERT(vasprintf(&text, format, args) >= 0);
    va_end(args);
    for (char *quote = text; (quote = strchr(quote, '\''));)
        *quote = '"';
    bench_must(ch_proto_from_json(method->request, base_bytes_dup(arena, base_bytes_str(text)),
                                  arena, &request));
    free(text);
    return request;
}

#endif
