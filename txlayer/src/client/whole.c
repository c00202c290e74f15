/* whole.c: what a reader of everything needs besides scans: the names of all databases, their
 * retention, and a hold on old versions. The hold is a lock below "/ZONE/locks/txlayer/held/",
 * whose value is a timestamp; txservers look for such locks before they prune (holds.c). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"
#include "client_int.h"

enum { PAUSE_MS = 100, PAGE_MS = 10000 };

/* ---- databases ---- */

/* Asks a shard's leader for a page of names. Another server names the leader. */
static CH_WAITS struct base_status ask_leader(struct txn_client *client,
                                              Strata__Txlayer__V1__ListDatabasesRequest *request,
                                              ch_time deadline, struct base_arena *arena,
                                              Strata__Txlayer__V1__ListDatabasesReply **reply)
{
    const struct ch_method *method = TXN__METHOD(LIST_DATABASES);
    struct base_bytes leader = BASE_BYTES_EMPTY;
    for (;;) {
        ch_time until = ch_in(client->env, PAGE_MS * CH_MS);
        struct ch_call_options options = { .deadline = until < deadline ? until : deadline };
        struct base_status status = ch_client_call(txn__server_at(client->leaders, leader), method,
                                                   request, &options, arena, (void **)reply);
        const Strata__Txlayer__V1__Outcome *outcome =
            base_failed(status) ? NULL : (*reply)->outcome;
        leader = outcome ? ch_bytes_of(outcome->leader) : BASE_BYTES_EMPTY;
        if (outcome)
            status = base_status_wrap(txn__outcome_status(outcome), "shard %u", request->shard);
        if (status.code != BASE_UNAVAILABLE && status.code != BASE_DEADLINE_EXCEEDED)
            return status;
        if (!leader.len &&
            ch_sleep_until(client->env, ch_in(client->env, PAUSE_MS * CH_MS)) == CH_CANCELLED)
            return status;
        if (ch_now(client->env) >= deadline)
            return status;
        base_status_free(&status);
    }
}

static void add_names(struct base_arena *arena, const char ***names, size_t *count,
                      const Strata__Txlayer__V1__ListDatabasesReply *page)
{
    for (size_t i = 0; i < page->n_databases; i++) {
        BASE_GROW(arena, *names, *count);
        (*names)[(*count)++] = base_bytes_cstr(arena, ch_bytes_of(page->databases[i]));
    }
}

struct base_status txn_databases(struct txn_client *client, ch_time deadline,
                                 struct base_arena *arena, const char ***names, size_t *count)
{
    Strata__Txlayer__V1__ListDatabasesRequest request =
        STRATA__TXLAYER__V1__LIST_DATABASES_REQUEST__INIT;
    Strata__Txlayer__V1__ListDatabasesReply *page;
    struct base_status status = BASE_STATUS_OK;
    *names = NULL;
    *count = 0;
    while (!base_failed(status)) {
        status = ask_leader(client, &request, deadline, arena, &page);
        if (base_failed(status))
            break;
        if (page->n_databases) {
            add_names(arena, names, count, page);
            request.after = page->databases[page->n_databases - 1];
        } else {
            request.shard++;
            request.after = (ProtobufCBinaryData){ 0 };
        }
    }
    if (status.code != BASE_OUT_OF_RANGE) /* there are no more shards */
        return base_status_inner(base_status_wrap(status, "list the databases"));
    base_status_free(&status);
    return BASE_STATUS_OK;
}

/* ---- retention ---- */

struct base_status txn_retention_set(struct txn_client *client, const char *database,
                                     uint32_t retention_s, ch_time deadline)
{
    struct base_arena arena = { 0 };
    uint64_t id[2] = { ch_random(client->env), ch_random(client->env) }, at;
    uint8_t value[4];
    struct txn_write write = { .key = { .key = TXN__RETENTION_KEY },
                               .is_delete = !retention_s,
                               .value = base_bytes(value, retention_s ? sizeof(value) : 0) };
    struct txn_commit commit = { .read_keys = &write.key,
                                 .read_key_count = 1,
                                 .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    struct txn_value old;
    base_put_le32(value, retention_s);
    struct base_status status =
        txn_get(client, database, 0, &write.key, 1, deadline, &arena, &old, &commit.read_timestamp);
    if (!base_failed(status) && !base_bytes_eq(old.value, write.value))
        status = txn_commit(client, database, &commit, deadline, &at);
    base_arena_free(&arena);
    return status;
}

/* ---- holds ---- */

struct txn_hold {
    struct ch_naming *naming;
    struct ch_env *env;
    struct ch_lock *lock;
    char path[TXN__HOLD_PATH_MAX];
};

/* The present of the shard whose clock is ahead of all others. A hold on an earlier time would
 * promise versions that this shard may have pruned. */
static CH_WAITS struct base_status latest_present(struct txn_client *client, ch_time deadline,
                                                  uint64_t *latest)
{
    Strata__Txlayer__V1__ListDatabasesRequest request =
        STRATA__TXLAYER__V1__LIST_DATABASES_REQUEST__INIT;
    struct base_status status = BASE_STATUS_OK;
    for (*latest = 0; !base_failed(status); request.shard++) {
        Strata__Txlayer__V1__ListDatabasesReply *page;
        struct base_arena arena = { 0 };
        uint64_t now = 0;
        status = ask_leader(client, &request, deadline, &arena, &page);
        if (!base_failed(status) && page->n_databases)
            status = txn_read_timestamp(
                client, base_bytes_cstr(&arena, ch_bytes_of(page->databases[0])), deadline, &now);
        *latest = now > *latest ? now : *latest;
        base_arena_free(&arena);
    }
    if (status.code == BASE_OUT_OF_RANGE) /* there are no more shards */
        base_status_free(&status);
    if (!*latest) /* no shard has a row */
        *latest = (uint64_t)ch_wall_us(client->env);
    return base_status_wrap(status, "hold old versions");
}

struct base_status txn_hold_new(struct txn_client *client, ch_time deadline, struct txn_hold **out)
{
    ch_time in_time = ch_in(client->env, TXN__HOLD_BEGIN_S * CH_S);
    uint64_t timestamp;
    deadline = in_time < deadline ? in_time : deadline;
    BASE_TRY(latest_present(client, deadline, &timestamp));
    const char *zone;
    struct txn_hold *hold = base_calloc(1, sizeof(*hold));
    char value[24];
    hold->env = client->env;
    hold->naming = txn__naming_of(client->leaders, &zone);
    BASE_ASSERT(hold->naming && *zone);
    snprintf(hold->path, sizeof(hold->path), TXN__HOLDS "/%016" PRIx64, zone,
             ch_random(client->env));
    snprintf(value, sizeof(value), "%" PRIu64, timestamp);
    /* As a node of the session, it is gone when a backup dies. As a lock, it tells when it is lost.
     */
    struct base_status status = ch_name_set(hold->naming, hold->path, base_bytes_str(value),
                                            CH_NAME_ANY, true, deadline, NULL);
    if (!base_failed(status))
        status =
            ch_lock_acquire(hold->naming, hold->path, base_bytes_str(value), deadline, &hold->lock);
    if (base_failed(status)) {
        free(hold);
        return base_status_wrap(status, "hold old versions");
    }
    *out = hold;
    return status;
}

bool txn_hold_lives(const struct txn_hold *hold)
{
    return ch_lock_held(hold->lock);
}

void txn_hold_free(struct txn_hold *hold)
{
    if (!hold)
        return;
    ch_lock_free(hold->lock);
    base_status_drop(ch_name_delete(hold->naming, hold->path, CH_NAME_ANY, ch_in(hold->env, CH_S)));
    free(hold);
}
