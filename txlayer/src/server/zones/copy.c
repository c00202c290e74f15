/* copy.c: how a zone gets what was committed before it came, or while it was away for too long:
 * README.md, zones. Its delegate reads all databases of the shard from another zone, page by page.
 * It reads the whole of a spread one, because rows do not say whose they are. Each page is a strong
 * read of its own. Everything newer comes through the log. A row is written with the timestamp of
 * its commit, so it does not matter which of the two writes it first.
 *
 * A zone that was away still has rows whose deletes it has missed. A new zone may have such rows
 * from another owner of a spread database. So the delegate also reads each page's range in its own
 * table, and deletes what the page lacks (Z5, and Z8 of SPREAD.md).
 *
 * The zone's data table keeps how far the copy has come, so that another delegate can go on. */
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/log.h"
#include "chassis/trouble.h"
#include "server/lanes.h"
#include "server/server.h"

enum {
    PAGE_MS = 10000,
    /* A page may be written for so long after it was asked for. */
    PAGE_FRESH_MS = PAGE_MS + TXN__TABLE_CALL_MS,
    LOOK_MS = 1000,    /* between two looks at whether the zone is complete */
    DATABASES_MAX = 64 /* of one answer */
};

struct copy {
    struct txn__lead *lead;
    struct base_buf database, start; /* where to go on; start empty: behind this database */
    bool inside;                     /* within the database */
    bool over;                       /* all is copied; the leader is to know */
    uint64_t missed;                 /* the zone's, when this copy began */
    ch_time fresh_until;             /* of the present page */
};

/* The shard's first database behind *name. Empty: there is none. `owned`: it need not be the
 * database's first shard. A spread database may have all its rows in other shards' memory. */
static CH_WAITS struct base_status next_own(struct txn__shard *shard, bool owned, ch_time deadline,
                                            struct base_arena *arena, struct base_bytes *name)
{
    struct base_bytes after = *name;
    if (shard->index >= shard->server->first_shards) /* the search would pass over every database */
        *name = BASE_BYTES_EMPTY;
    else
        do
            BASE_TRY(txn__data_next_database(shard->tables, *name, deadline, arena, name));
        while (name->len && !txn__shard_is_first(shard, *name));
    for (const struct txn__mapped *at = shard->agreed.mapped; at; at = at->hh.next) {
        struct base_bytes spread = ch_bytes_of(at->database->name);
        if ((owned ? txn__map_has(at->database->map, shard->index)
                   : txn__shard_is_first(shard, spread)) &&
            base_bytes_cmp(after, spread) < 0 && (!name->len || base_bytes_cmp(spread, *name) < 0))
            *name = base_bytes_dup(arena, spread);
    }
    return BASE_STATUS_OK;
}

/* ---- the mark ---- */

/* Each copy has a mark of its own, because the pages of an earlier one are out of date. */
static const char *mark_name(const struct copy *copy, struct base_arena *arena)
{
    return base_arena_printf(arena, "copy of shard %u after %llu", copy->lead->shard->index,
                             (unsigned long long)copy->missed);
}

static CH_WAITS struct base_status save_mark(struct copy *copy, bool over)
{
    struct base_arena arena = { 0 };
    struct base_buf value = { 0 };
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
    struct base_arena arena = { 0 };
    struct base_bytes value, inside, database;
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

/* Goes to the next database, or ends the copy. */
static CH_WAITS struct base_status next_database(struct copy *copy, struct base_arena *arena)
{
    Strata__Txlayer__V1__ListDatabasesRequest request =
        STRATA__TXLAYER__V1__LIST_DATABASES_REQUEST__INIT;
    struct txn__shard *shard = copy->lead->shard;
    struct ch_call_options options = { .deadline = ch_in(shard->env, PAGE_MS * CH_MS) };
    const char *leader = con_log_leader(shard->log);
    Strata__Txlayer__V1__ListDatabasesReply *reply;
    if (!*leader)
        return base_status_make(BASE_UNAVAILABLE, "the shard has no leader now");
    request.shard = shard->index;
    request.owned = true;
    request.after = ch_data_of(base_buf_bytes(&copy->database));
    BASE_TRY(ch_client_call(ch_client_cache_get(shard->peers, base_bytes_str(leader)),
                            TXN__METHOD(LIST_DATABASES), &request, &options, arena,
                            (void **)&reply));
    BASE_TRY(txn__outcome_status(reply->outcome));
    struct base_bytes name =
        base_buf_bytes(&copy->database); /* the leader may have no trace of it */
    BASE_TRY(next_own(shard, true, ch_in(copy->lead->env, PAGE_MS * CH_MS), arena, &name));
    if (reply->n_databases &&
        (!name.len || base_bytes_cmp(ch_bytes_of(reply->databases[0]), name) < 0))
        name = ch_bytes_of(reply->databases[0]);
    if (!name.len) {
        copy->over = true;
        ch_info(copy->lead->env, "%s: copied %llu rows into this zone", copy->lead->shard->name,
                (unsigned long long)shard->copied_rows);
        return save_mark(copy, true);
    }
    base_buf_set(&copy->database, name);
    base_buf_clear(&copy->start);
    copy->inside = true;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status put(struct copy *copy, const struct txn__cell_write *cells,
                                       size_t count)
{
    struct txn__lead *lead = copy->lead;
    for (size_t i = 0; i < count; i += TXN__MUTATIONS_MAX) {
        size_t left = count - i;
        ch_time deadline = MIN(ch_in(lead->env, TXN__TABLE_CALL_MS * CH_MS), copy->fresh_until);
        if (ch_now(lead->env) >= deadline)
            return base_status_make(BASE_DEADLINE_EXCEEDED,
                                    "a page of the copy has taken too long");
        BASE_TRY(txn__lead_confirm(lead, deadline)); /* A3 */
        BASE_TRY(txn__data_put(lead->shard->tables, &cells[i],
                               left < TXN__MUTATIONS_MAX ? left : TXN__MUTATIONS_MAX, false,
                               deadline));
    }
    return BASE_STATUS_OK;
}

/* Deletes the rows that this zone has in the page's range and the page lacks. Where the zone has
 * more there than one read brings, it cuts the page short. */
static CH_WAITS struct base_status delete_others(struct copy *copy, struct txn_page *page,
                                                 struct base_arena *arena)
{
    struct txn__lead *lead = copy->lead;
    struct base_bytes database = base_buf_bytes(&copy->database);
    struct txn__data_range range = {
        .from = txn__full_key_in(arena, database, base_buf_bytes(&copy->start)),
        .to = page->more ? txn__full_key_in(arena, database, page->next)
                         : txn__full_end_in(arena, database, BASE_BYTES_EMPTY),
        .bulk = true,
        .timestamp = page->read_at,
        .rows_max = TXN__PAGE_LOOKS,
        .found_max = TXN__PAGE_LOOKS,
        .bytes_max = 4 * TXN__PAGE_BYTES,
        .until = ch_in(lead->env, PAGE_MS / TXN__PAGE_TIME_DIVISOR * CH_MS),
    };
    struct txn__table_row *rows;
    struct base_bytes key = BASE_BYTES_EMPTY;
    size_t count, passed = 0, gone = 0;
    bool complete;
    BASE_TRY(txn__data_scan(lead->shard->tables, &range, ch_in(lead->env, PAGE_MS * CH_MS), arena,
                            &rows, &count, &complete));
    struct txn__cell_write *cells = BASE_NEW_ARRAY(arena, struct txn__cell_write, count);
    struct txn__logged_write *deletes = BASE_NEW_ARRAY(arena, struct txn__logged_write, count);
    for (size_t i = 0; i < count; i++) {
        key = base_bytes(rows[i].key.data + database.len + 1, rows[i].key.len - database.len - 1);
        while (passed < page->count && base_bytes_cmp(page->rows[passed].key, key) <= 0)
            passed++;
        if (!rows[i].seen.found || (passed && base_bytes_eq(page->rows[passed - 1].key, key)))
            continue;
        deletes[i] = (struct txn__logged_write){ .is_delete = true, .key = key };
        cells[gone++] = (struct txn__cell_write){ database, page->read_at, &deletes[i] };
    }
    if (!complete) {
        page->count = passed;
        page->more = true;
        page->next = txn__place(arena, key, false, true);
    }
    return put(copy, cells, gone);
}

static CH_WAITS struct base_status copy_page(struct copy *copy, struct base_arena *arena)
{
    struct txn_scan scan = { .start = base_buf_bytes(&copy->start), .bulk = true };
    struct txn_page page;
    copy->fresh_until = ch_in(copy->lead->env, PAGE_FRESH_MS * CH_MS);
    BASE_TRY(txn_scan(copy->lead->shard->client,
                      base_bytes_cstr(arena, base_buf_bytes(&copy->database)), 0, &scan,
                      ch_in(copy->lead->env, PAGE_MS * CH_MS), arena, &page));
    if (copy->missed ||
        txn__agreed_mapped(&copy->lead->shard->agreed, base_buf_bytes(&copy->database)))
        BASE_TRY(delete_others(copy, &page, arena));
    struct txn__cell_write *cells = BASE_NEW_ARRAY(arena, struct txn__cell_write, page.count);
    struct txn__logged_write *writes = BASE_NEW_ARRAY(arena, struct txn__logged_write, page.count);
    for (size_t i = 0; i < page.count; i++) {
        writes[i] =
            (struct txn__logged_write){ .key = page.rows[i].key, .value = page.rows[i].value };
        cells[i] = (struct txn__cell_write){ base_buf_bytes(&copy->database),
                                             page.rows[i].timestamp, &writes[i] };
    }
    BASE_TRY(put(copy, cells, page.count));
    copy->lead->shard->copied_rows += page.count;
    for (size_t i = 0; i < page.count; i++)
        copy->lead->shard->copied_bytes += page.rows[i].key.len + page.rows[i].value.len;
    copy->inside = page.more;
    base_buf_set(&copy->start, page.next);
    return save_mark(copy, false);
}

static CH_WAITS struct base_status step(struct copy *copy)
{
    struct txn__lead *lead = copy->lead;
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    if (copy->inside)
        status = copy_page(copy, &arena);
    else if (!copy->over)
        status = next_database(copy, &arena);
    if (!base_failed(status) && copy->over)
        status = txn__follow_copied(lead, copy->missed, ch_in(lead->env, TXN__CONFIRM_MS * CH_MS));
    base_arena_free(&arena);
    return status;
}

/* Whether an owner may still apply rows from before the map to this zone's table. */
static bool is_behind(const struct txn__shard *shard, const txn__map *map, const txn__survey *owner)
{
    for (size_t i = 0; i < owner->n_zones; i++)
        if (base_bytes_eq_str(ch_bytes_of(owner->zones[i]->name), shard->zone))
            return !owner->zones[i]->written || owner->map->version < map->version;
    return false;
}

/* Fails while another owner of one of the shard's databases is behind. */
static CH_WAITS struct base_status check_owners(struct txn__shard *shard, struct base_arena *arena,
                                                bool *shared)
{
    struct {
        const char *name;
        const txn__map *map;
    } *databases = NULL; /* copies, because the log goes on during the surveys */
    size_t count = 0;
    for (const struct txn__mapped *at = shard->agreed.mapped; at; at = at->hh.next) {
        if (at->database->map->n_owners == 1 || !txn__map_has(at->database->map, shard->index))
            continue;
        BASE_GROW(arena, databases, count);
        databases[count].name = base_bytes_cstr(arena, ch_bytes_of(at->database->name));
        databases[count++].map = txn__map_copy(arena, at->database->map);
    }
    *shared = count > 0;
    for (size_t d = 0; d < count; d++) {
        txn__survey **owners;
        size_t owner_count;
        BASE_TRY(txn__survey_all(shard->client, databases[d].name, databases[d].map, NULL, 0,
                                 ch_in(shard->env, PAGE_MS * CH_MS), arena, &owners, &owner_count));
        for (size_t i = 0; i < owner_count; i++)
            if (owners[i]->shard != shard->index && is_behind(shard, databases[d].map, owners[i]))
                return base_status_make(
                    BASE_UNAVAILABLE, "shard %u has yet to apply rows of database %s in this zone",
                    owners[i]->shard, databases[d].name);
    }
    return BASE_STATUS_OK;
}

/* A row whose delete the zone has missed would stay for ever if it came to the table behind its
 * page. So the copy waits for the other owners' rows and pages (Z8), for earlier delegates to lose
 * their right to write (A3), and for this one's own rows. */
static CH_WAITS struct base_status begin(struct copy *copy)
{
    struct ch_env *env = copy->lead->env;
    struct base_arena arena = { 0 };
    bool shared;
    struct base_status status = check_owners(copy->lead->shard, &arena, &shared);
    base_arena_free(&arena);
    BASE_TRY(status);
    if (copy->missed || shared) {
        int64_t wait_ms = MAX(shared ? PAGE_FRESH_MS : 0, TXN__FRESH_MS + TXN__TABLE_CALL_MS);
        (void)!ch_sleep_until(env, ch_in(env, wait_ms * CH_MS));
        BASE_TRY(txn__apply_await(copy->lead, UINT64_MAX, false, ch_in(env, PAGE_MS * CH_MS)));
    }
    return load_mark(copy);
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
        if (!zone || zone->complete || zone->missed != copy.missed) {
            loaded = copy.over = false;
            copy.missed = zone ? zone->missed : 0;
            lead->shard->copied_rows = lead->shard->copied_bytes = 0;
            ch_trouble_over(lead->env, lead->copying);
            continue;
        }
        ch_time begun = ch_now(lead->env);
        struct base_status status = loaded ? step(&copy) : begin(&copy);
        if (!copy.over) /* the copy takes half of the time at most */
            rest = loaded ? ch_now(lead->env) - begun : 0;
        loaded = loaded || !base_failed(status);
        if (!base_failed(status)) {
            pause_ms = TXN__RETRY_MS_MIN;
            ch_trouble_over(lead->env, lead->copying);
            continue;
        }
        ch_trouble_because(lead->env, lead->copying, status.reason, "%s",
                           base_status_text(&status));
        base_status_free(&status);
        txn__backoff(lead->env, &pause_ms);
    }
    ch_trouble_over(lead->env, lead->copying);
    lead->shard->copied_rows = lead->shard->copied_bytes = 0;
    base_buf_free(&copy.database);
    base_buf_free(&copy.start);
}

struct base_status txn__copy_start(struct txn__lead *lead)
{
    return ch_gate_spawn(&lead->gate, "txn copier", run_copier, lead);
}

/* ---- the leader's part ---- */

struct base_status txn__copy_list(struct txn__lead *lead, struct base_bytes after, bool owned,
                                  ch_time deadline, struct base_arena *arena,
                                  Strata__Txlayer__V1__ListDatabasesReply *reply)
{
    struct base_bytes name = after;
    reply->databases = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, DATABASES_MAX);
    /* Else a database that is only in memory would be in no list. */
    BASE_TRY(txn__apply_await(lead, UINT64_MAX, false, deadline));
    ch_time now = ch_now(lead->env), until = now + (deadline - now) / TXN__PAGE_TIME_DIVISOR;
    do {
        BASE_TRY(next_own(lead->shard, owned, deadline, arena, &name));
        if (!name.len)
            break;
        reply->databases[reply->n_databases++] = ch_data_of(name);
        /* A copy, which asks with `owned`, uses the first name only. */
    } while (!owned && reply->n_databases < DATABASES_MAX && ch_now(lead->env) < until);
    return BASE_STATUS_OK;
}
