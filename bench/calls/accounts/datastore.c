/* datastore.c: the accounts as entities with one indexed property. */
#include "accounts.h"
#include "entities.h"

#define BALANCE "balance"

static const struct ch_method *method_of(enum account_verb verb)
{
    if (verb == ACCOUNT_BEGIN)
        return DS_METHOD(BEGIN_TRANSACTION);
    if (verb == ACCOUNT_ROLLBACK)
        return DS_METHOD(ROLLBACK);
    return verb == ACCOUNT_READ || verb == ACCOUNT_GET ? DS_METHOD(LOOKUP) : DS_METHOD(COMMIT);
}

/* ---- requests ---- */

static ProtobufCBinaryData transaction_of(struct account_step *step)
{
    return (ProtobufCBinaryData){ step->transaction_bytes, step->transaction };
}

/* Each workload has a kind of its own, because servers remember which keys were contended. */
static DS(Key) *
    key_of(struct base_arena *arena, const struct workload_options *options, int64_t id)
{
    const char *kind = base_arena_printf(arena, "%s-%ld", options->operation, options->accounts);
    return ds_key(arena, options->project, kind, NULL, id);
}

static void *begin_of(struct base_arena *arena, const struct workload_options *options,
                      struct account_step *step)
{
    DS(TransactionOptions) *mode = DS_NEW(arena, TransactionOptions, transaction_options);
    mode->mode_case = DS_IS(TRANSACTION_OPTIONS__MODE_READ_WRITE);
    mode->read_write =
        DS_NEW(arena, TransactionOptions__ReadWrite, transaction_options__read_write);
    mode->read_write->previous_transaction = transaction_of(step);
    DS(BeginTransactionRequest) *request =
        DS_NEW(arena, BeginTransactionRequest, begin_transaction_request);
    request->project_id = ch_data_str(options->project);
    request->transaction_options = mode;
    return request;
}

static void *rollback_of(struct base_arena *arena, const struct workload_options *options,
                         struct account_step *step)
{
    DS(RollbackRequest) *request = DS_NEW(arena, RollbackRequest, rollback_request);
    request->project_id = ch_data_str(options->project);
    request->transaction = transaction_of(step);
    return request;
}

static void *lookup_of(struct base_arena *arena, const struct workload_options *options,
                       struct account_step *step)
{
    DS(Key) **keys = BASE_NEW_ARRAY(arena, DS(Key) *, step->count);
    for (size_t i = 0; i < step->count; i++)
        keys[i] = key_of(arena, options, step->accounts[i].id);
    DS(LookupRequest) *request = ds_lookup(arena, options->project, keys, step->count, false);
    if (step->verb == ACCOUNT_READ) {
        request->read_options = DS_NEW(arena, ReadOptions, read_options);
        request->read_options->consistency_type_case =
            DS_IS(READ_OPTIONS__CONSISTENCY_TYPE_TRANSACTION);
        request->read_options->transaction = transaction_of(step);
    }
    return request;
}

/* The empty mask keeps the stored properties. */
static void increment_add(struct base_arena *arena, DS(Mutation) * upsert)
{
    DS(PropertyTransform) *transform = DS_NEW(arena, PropertyTransform, property_transform);
    transform->property = ch_data_str(BALANCE);
    transform->transform_type_case = DS_IS(PROPERTY_TRANSFORM__TRANSFORM_TYPE_INCREMENT);
    transform->increment = ds_integer(arena, 1);
    upsert->property_mask = DS_NEW(arena, PropertyMask, property_mask);
    upsert->property_transforms = BASE_NEW(arena, DS(PropertyTransform) *);
    upsert->property_transforms[upsert->n_property_transforms++] = transform;
}

static void *commit_of(struct base_arena *arena, const struct workload_options *options,
                       struct account_step *step)
{
    const DS(LookupResponse) begun = { .transaction = transaction_of(step) };
    DS(CommitRequest) *request = ds_commit(arena, options->project, step->count,
                                           step->verb == ACCOUNT_COMMIT ? &begun : NULL);
    for (size_t i = 0; i < step->count; i++) {
        DS(Mutation) *upsert = ds_upsert(arena, key_of(arena, options, step->accounts[i].id), 1);
        if (step->verb == ACCOUNT_INCREMENT)
            increment_add(arena, upsert);
        else
            ds_property(arena, upsert, BALANCE, ds_integer(arena, step->accounts[i].balance));
        request->mutations[request->n_mutations++] = upsert;
    }
    return request;
}

static void encode(const struct workload_options *options, struct account_step *step,
                   struct call *call, struct base_arena *scratch)
{
    const struct ch_method *method = method_of(step->verb);
    void *request = method == DS_METHOD(COMMIT)     ? commit_of(scratch, options, step)
                    : method == DS_METHOD(LOOKUP)   ? lookup_of(scratch, options, step)
                    : method == DS_METHOD(ROLLBACK) ? rollback_of(scratch, options, step)
                                                    : begin_of(scratch, options, step);
    call_set_message(call, method->path, ch_proto_bytes(scratch, request));
}

/* ---- replies ---- */

static bool balances_read(const DS(LookupResponse) * reply, struct account_step *step)
{
    for (size_t i = 0; i < reply->n_found; i++) {
        const DS(Entity) *entity = reply->found[i]->entity;
        if (!entity || !entity->key || entity->key->n_path != 1 || entity->n_properties != 1 ||
            !entity->properties[0]->value ||
            !account_found(step, entity->key->path[0]->id,
                           entity->properties[0]->value->integer_value))
            return false;
    }
    return reply->n_found == step->count;
}

static bool transaction_read(const DS(BeginTransactionResponse) * reply, struct account_step *step)
{
    if (reply->transaction.len == 0 || reply->transaction.len > sizeof(step->transaction))
        return false;
    step->transaction_bytes = reply->transaction.len;
    memcpy(step->transaction, reply->transaction.data, reply->transaction.len);
    return true;
}

static bool decode(const struct call *call, struct account_step *step, struct base_arena *scratch)
{
    const struct ch_method *method = method_of(step->verb);
    struct base_bytes rest = base_buf_bytes(&call->reply), message;
    ProtobufCMessage *reply;
    if (!call_take_message(&rest, &message) || rest.len > 0)
        return false;
    bench_must(ch_proto_decode(method->reply, message, scratch, &reply));
    if (method == DS_METHOD(LOOKUP))
        return balances_read((void *)reply, step);
    if (method == DS_METHOD(COMMIT))
        return ((DS(CommitResponse) *)reply)->n_mutation_results == step->count;
    return step->verb == ACCOUNT_ROLLBACK || transaction_read((void *)reply, step);
}

const struct account_dialect ACCOUNTS_DATASTORE = { ACCOUNT_COMMIT, encode, decode };
