/* copy.c: how a zone gets what was committed before it came, or while it was away for too long:
 * README.md, zones. Its delegate reads all databases of the shard from the leader, page by page.
 * Each page is a strong read of its own. Everything newer comes through the log. A row is written
 * with the timestamp of its commit, so it does not matter which of the two writes it first.
 *
 * How far the copy has come is kept in the zone's data table, so that another delegate can go on.
 * */
#include "base/codec.h"
#include "chassis/log.h"
#include "chassis/trouble.h"
#include "lead.h"
#include "memory/database.h"
#include "strata/txlayer/v1/txlayer.strata.h"

enum {
    PAGE_MS = 10000,
    LOOK_MS = 1000,    /* between two looks at whether the zone is complete */
    DATABASES_MAX = 64 /* of one answer */
};

#define METHOD(name) \
    (&strata__txlayer__v1__tx_layer__service.methods[STRATA__TXLAYER__V1__TX_LAYER__##name])

struct copy {
    struct txn__lead *lead;
    struct base_buf database, start; /* where to go on; start empty: behind this database */
    bool inside;                     /* within the database */
    bool over;                       /* all is copied; the leader is to know */
    uint64_t rows;
};

/* ---- the mark ---- */

static const char *mark_name(const struct copy *copy, struct base_arena *arena)
{
    return base_arena_printf(arena, "copy of shard %u", copy->lead->shard->index);
}

static CH_WAITS struct base_status save_mark(struct copy *copy, bool over)
{
    struct base_arena arena;
    struct base_buf value = { 0 };
    base_arena_init(&arena);
    if (!over) {
        base_buf_put_u8(&value, copy->inside);
        base_buf_put_lenbytes(&value, base_buf_bytes(&copy->database));
        base_buf_put_bytes(&value, base_buf_bytes(&copy->start));
    }
    struct base_status status =
        txn__mark_put(copy->lead->shard->tables, mark_name(copy, &arena), base_buf_bytes(&value),
                      ch_in(copy->lead->env, TXN__TABLE_CALL_MS * CH_MS));
    base_buf_free(&value);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status load_mark(struct copy *copy)
{
    struct base_arena arena;
    struct base_bytes value, inside, database;
    base_arena_init(&arena);
    struct base_status status =
        txn__mark_get(copy->lead->shard->tables, mark_name(copy, &arena),
                      ch_in(copy->lead->env, TXN__TABLE_CALL_MS * CH_MS), &arena, &value);
    base_buf_clear(&copy->database);
    base_buf_clear(&copy->start);
    copy->inside = false;
    if (!base_failed(status) && base_take_bytes(&value, 1, &inside) &&
        base_take_lenbytes(&value, &database)) {
        copy->inside = inside.data[0];
        base_buf_put_bytes(&copy->database, database);
        base_buf_put_bytes(&copy->start, value);
    }
    base_arena_free(&arena);
    return status;
}

/* ---- pages ---- */

static CH_WAITS struct base_status call_leader(struct copy *copy, const struct ch_method *method,
                                               const void *request, struct base_arena *arena,
                                               void **reply)
{
    struct txn__shard *shard = copy->lead->shard;
    struct ch_call_options options = { .deadline = ch_in(shard->env, PAGE_MS * CH_MS) };
    const char *leader = con_log_leader(shard->log);
    if (!*leader)
        return base_status_make(BASE_UNAVAILABLE, "the shard has no leader now");
    BASE_TRY(
        ch_client_call(txn__peer(shard->peers, leader), method, request, &options, arena, reply));
    const Strata__Txlayer__V1__Outcome *outcome =
        *(Strata__Txlayer__V1__Outcome **)((uint8_t *)*reply + method->reply->fields[0].offset);
    return outcome->code == BASE_OK
               ? BASE_STATUS_OK
               : base_status_make(outcome->not_leader ? BASE_UNAVAILABLE
                                                      : (enum base_code)outcome->code,
                                  "%.*s", BASE_FMT(ch_bytes_of(outcome->text)));
}

/* Goes to the next database, or ends the copy. */
static CH_WAITS struct base_status next_database(struct copy *copy, struct base_arena *arena)
{
    Strata__Txlayer__V1__ListDatabasesRequest request =
        STRATA__TXLAYER__V1__LIST_DATABASES_REQUEST__INIT;
    Strata__Txlayer__V1__ListDatabasesReply *reply;
    request.shard = copy->lead->shard->index;
    request.after = ch_data_of(base_buf_bytes(&copy->database));
    BASE_TRY(call_leader(copy, METHOD(LIST_DATABASES), &request, arena, (void **)&reply));
    if (!reply->n_databases) {
        copy->over = true;
        ch_info(copy->lead->env, "%s: copied %llu rows into this zone", copy->lead->shard->name,
                (unsigned long long)copy->rows);
        return save_mark(copy, true);
    }
    base_buf_clear(&copy->database);
    base_buf_put_bytes(&copy->database, ch_bytes_of(reply->databases[0]));
    base_buf_clear(&copy->start);
    copy->inside = true;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status copy_page(struct copy *copy, struct base_arena *arena)
{
    struct txn__lead *lead = copy->lead;
    Strata__Txlayer__V1__ScanRequest request = STRATA__TXLAYER__V1__SCAN_REQUEST__INIT;
    Strata__Txlayer__V1__ScanReply *reply;
    request.database = ch_data_of(base_buf_bytes(&copy->database));
    request.start = ch_data_of(base_buf_bytes(&copy->start));
    BASE_TRY(call_leader(copy, METHOD(SCAN), &request, arena, (void **)&reply));
    struct txn__cell_write *cells = BASE_NEW_ARRAY(arena, struct txn__cell_write, reply->n_rows);
    struct txn__logged_write *writes =
        BASE_NEW_ARRAY(arena, struct txn__logged_write, reply->n_rows);
    for (size_t i = 0; i < reply->n_rows; i++) {
        writes[i] = (struct txn__logged_write){ .key = ch_bytes_of(reply->rows[i]->key),
                                                .value = ch_bytes_of(reply->rows[i]->value) };
        cells[i] = (struct txn__cell_write){ base_buf_bytes(&copy->database),
                                             reply->rows[i]->timestamp, &writes[i] };
    }
    for (size_t i = 0; i < reply->n_rows; i += TXN__MUTATIONS_MAX) {
        size_t left = reply->n_rows - i;
        ch_time deadline = ch_in(lead->env, TXN__TABLE_CALL_MS * CH_MS);
        BASE_TRY(txn__lead_confirm(lead, deadline));
        BASE_TRY(txn__data_put(lead->shard->tables, &cells[i],
                               left < TXN__MUTATIONS_MAX ? left : TXN__MUTATIONS_MAX, false,
                               deadline));
    }
    copy->rows += reply->n_rows;
    copy->inside = reply->more;
    base_buf_clear(&copy->start);
    base_buf_put_bytes(&copy->start, ch_bytes_of(reply->next));
    return save_mark(copy, false);
}

static CH_WAITS struct base_status step(struct copy *copy)
{
    struct txn__lead *lead = copy->lead;
    struct base_arena arena;
    struct base_status status = BASE_STATUS_OK;
    base_arena_init(&arena);
    if (copy->inside)
        status = copy_page(copy, &arena);
    else if (!copy->over)
        status = next_database(copy, &arena);
    if (!base_failed(status) && copy->over)
        status = txn__follow_copied(lead, ch_in(lead->env, TXN__CONFIRM_MS * CH_MS));
    base_arena_free(&arena);
    return status;
}

static void run_copier(void *arg)
{
    CH_FIBER_ENTRY();
    struct copy copy = { .lead = arg };
    struct txn__lead *lead = copy.lead;
    int64_t pause_ms = TXN__RETRY_MS_MIN;
    ch_time rest = 0;
    bool loaded = false;
    while (!lead->closed && ch_sleep_until(lead->env, ch_in(lead->env, rest)) != CH_CANCELLED) {
        const struct txn__zone *zone = txn__shard_zone(lead->shard);
        rest = LOOK_MS * CH_MS;
        if (!zone || zone->complete) {
            loaded = copy.over = false;
            continue;
        }
        ch_time begun = ch_now(lead->env);
        struct base_status status = loaded ? step(&copy) : load_mark(&copy);
        loaded = loaded || !base_failed(status);
        rest =
            copy.over ? LOOK_MS * CH_MS : ch_now(lead->env) - begun; /* half of the time at most */
        if (!base_failed(status)) {
            pause_ms = TXN__RETRY_MS_MIN;
            ch_trouble_over(lead->env, lead->copying);
            continue;
        }
        ch_trouble(lead->env, lead->copying, "%s", base_status_text(&status));
        base_status_free(&status);
        txn__backoff(lead->env, &pause_ms);
    }
    ch_trouble_over(lead->env, lead->copying);
    base_buf_free(&copy.database);
    base_buf_free(&copy.start);
}

struct base_status txn__copy_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn copier", run_copier, lead);
}

/* ---- the leader's part ---- */

/* What is not in the table yet and was committed before the zone came would be in no list. So the
 * leader first writes what it has. */
static CH_WAITS struct base_status wait_written(struct txn__lead *lead, ch_time deadline)
{
    uint64_t index = lead->shard->whole;
    while (txn__shard_written(lead->shard) < index) {
        if (lead->closed)
            return txn__lead_gone(lead);
        if (ch_now(lead->env) >= deadline ||
            ch_sleep_until(lead->env, ch_in(lead->env, 10 * CH_MS)) == CH_CANCELLED)
            return base_status_make(BASE_UNAVAILABLE, "the leader's data table is behind");
    }
    return BASE_STATUS_OK;
}

struct base_status txn__copy_list(struct txn__lead *lead, struct base_bytes after, ch_time deadline,
                                  struct base_arena *arena,
                                  Strata__Txlayer__V1__ListDatabasesReply *reply)
{
    struct txn__shard *shard = lead->shard;
    struct base_bytes name = after;
    reply->databases = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, DATABASES_MAX);
    BASE_TRY(wait_written(lead, deadline));
    while (reply->n_databases < DATABASES_MAX) {
        BASE_TRY(txn__data_next_database(shard->tables, name, deadline, arena, &name));
        if (!name.len)
            break;
        if (txn__shard_of(name, (uint32_t)shard->config->shards) == shard->index)
            reply->databases[reply->n_databases++] = ch_data_of(name);
    }
    return BASE_STATUS_OK;
}
