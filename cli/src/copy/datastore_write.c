/* datastore_write.c: commits entities to the target, and tells --check whether that would work. See
 * datastore.h. */
#include <inttypes.h>

#include "datastore.h"
#include "queryapi/check.h"

#define PB(Type) Google__Datastore__V1__##Type
#define NAME(name) GOOGLE__DATASTORE__V1__##name
#define METHOD(name) &google__datastore__v1__datastore__service.methods[NAME(DATASTORE__##name)]

enum { TRIES_BEFORE_SPLIT = 3 };

static struct base_status item_blame(struct base_status status, const struct copy_set *set,
                                     const struct copy_item *item, struct base_arena *arena)
{
    if (!base_failed(status))
        return status;
    return base_status_wrap(status, "%s", copy_datastore.key_text(arena, set, item->key));
}

/* A commit's limit of 10 MiB counts the index entries that it adds and removes, which only the
 * server knows. So a commit that it refuses, or cannot finish, is halved. That also finds the one
 * entity that is at fault. */
static CH_WAITS struct base_status commits_send(struct copy *copy, const struct copy_set *set,
                                                const struct copy_item *items,
                                                PB(CommitRequest) commit, struct base_arena *arena)
{
    struct copy_tries tries = { 0 };

    for (size_t left = commit.n_mutations, most = left; left > 0;) {
        size_t count = commit.n_mutations = copy_pace_batch(&copy->writes, MIN(left, most));
        void *reply;

        BASE_TRY(copy_wait(copy->cli->env, &copy->writes, count));
        struct base_status status =
            copy_call_once(&copy->target, METHOD(COMMIT), &commit, arena, &reply);

        if (!base_failed(status)) {
            commit.mutations += count;
            items += count;
            left -= count;
            tries = (struct copy_tries){ 0 };
        } else if (status.code == BASE_INVALID_ARGUMENT && count > 1) {
            base_status_free(&status);
            most = (count + 1) / 2;
        } else if (!copy_retry(&copy->target, &status, &tries)) {
            return count == 1 ? item_blame(status, set, items, arena) : status;
        } else if (tries.all >= TRIES_BEFORE_SPLIT) {
            most = (count + 1) / 2;
        }
    }
    return BASE_STATUS_OK;
}

/* The ids are reserved first, so that the target never allocates one of them. */
struct base_status copy_datastore_write(struct copy *copy, const struct copy_set *set,
                                        const struct copy_item *items, size_t count,
                                        struct base_arena *arena)
{
    PB(CommitRequest) commit = NAME(COMMIT_REQUEST__INIT);
    PB(ReserveIdsRequest) reserve = NAME(RESERVE_IDS_REQUEST__INIT);
    void *reply;

    commit.project_id = reserve.project_id = ch_data_str(copy->project);
    commit.database_id = reserve.database_id = ch_data_str(copy->database);
    commit.mode = NAME(COMMIT_REQUEST__MODE__NON_TRANSACTIONAL);
    for (size_t i = 0; i < count; i++) {
        qry_mutation *mutation =
            COPY_APPEND(arena, &commit, mutations, DS_NEW(arena, Mutation, mutation));
        qry_entity *entity = items[i].value;

        mutation->operation_case = entity ? MUTATION(UPSERT) : MUTATION(DELETE);
        if (!entity) {
            mutation->delete_ = copy_key_of(copy, set, items[i].key, arena);
            continue;
        }
        const qry_path_element *own = entity->key->path[entity->key->n_path - 1];

        mutation->upsert = entity;
        entity->key = copy_key_of(copy, set, items[i].key, arena);
        if (!items[i].replaces && own->id_type_case == ELEMENT(ID) && own->id > 0)
            COPY_APPEND(arena, &reserve, keys, entity->key);
    }
    if (reserve.n_keys)
        BASE_TRY(copy_call(&copy->target, METHOD(RESERVE_IDS), &reserve, arena, &reply));
    return commits_send(copy, set, items, commit, arena);
}

/* A source may hold what no client can write today, such as an entity under a reserved kind. */
struct base_status copy_datastore_item_check(struct copy *copy, const struct copy_set *set,
                                             const struct copy_item *item, struct base_arena *arena)
{
    struct qry_scope scope = { base_bytes_str(copy->project), base_bytes_str(copy->database) };
    qry_entity *entity = item->value;

    entity->key = copy_key_of(copy, set, item->key, arena);
    return item_blame(qry_check_entity(&scope, entity, arena), set, item, arena);
}

/* An empty commit needs no permission to write. So this transaction updates, upserts and deletes an
 * entity that does not exist. The update fails it, and it would leave nothing behind anyway. */
struct base_status copy_datastore_writes_check(struct copy *copy)
{
    static const int operations[] = { MUTATION(UPDATE), MUTATION(UPSERT), MUTATION(DELETE) };
    PB(CommitRequest) commit = NAME(COMMIT_REQUEST__INIT);
    PB(ReserveIdsRequest) reserve = NAME(RESERVE_IDS_REQUEST__INIT);
    struct base_arena *arena = &copy->pass;
    qry_entity *entity = DS_NEW(arena, Entity, entity);
    qry_key *key = entity->key = DS_NEW(arena, Key, key);
    qry_path_element *element =
        COPY_APPEND(arena, key, path, DS_NEW(arena, Key__PathElement, key__path_element));

    key->partition_id = copy_partition_of(copy, BASE_BYTES_EMPTY, arena);
    element->kind = ch_data_str("StrataCopyCheck");
    element->id_type_case = ELEMENT(NAME);
    element->name = ch_data_str(base_arena_printf(arena, "%016" PRIx64, ch_random(copy->cli->env)));
    commit.project_id = reserve.project_id = key->partition_id->project_id;
    commit.database_id = reserve.database_id = key->partition_id->database_id;
    commit.mode = NAME(COMMIT_REQUEST__MODE__TRANSACTIONAL);
    commit.transaction_selector_case =
        NAME(COMMIT_REQUEST__TRANSACTION_SELECTOR_SINGLE_USE_TRANSACTION);
    commit.single_use_transaction = DS_NEW(arena, TransactionOptions, transaction_options);
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        qry_mutation *mutation =
            COPY_APPEND(arena, &commit, mutations, DS_NEW(arena, Mutation, mutation));

        mutation->operation_case = operations[i];
        if (operations[i] == MUTATION(DELETE))
            mutation->delete_ = key;
        else
            mutation->upsert = entity; /* `update` is the same member */
    }
    BASE_TRY(copy_permission_check(copy, METHOD(COMMIT), &commit));
    return copy_permission_check(copy, METHOD(RESERVE_IDS), &reserve);
}
