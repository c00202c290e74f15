/* upkeep.c: see upkeep.h. */
#include "upkeep.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "chassis/trouble.h"
#include "entity/rows.h"
#include "request/stall.h"

enum {
    LOOK_ROWS = 100, /* a page */
    SLICE_S = 5,     /* after which a new setting counts */
    PAGE_S = 60,     /* a page's deadline */
    LOCKS = 64,      /* names of locks, which databases share: names are never forgotten */
    LOCK_S = 1,      /* who does not get the lock by then leaves the round to its holder */
    RESTS = 4,       /* as long as the page took */
    REST_MAX_S = 10,
    SKEW_S = 60, /* between the clocks of two servers */
};

static const char home[] = "upkeep", group[] = "U";

enum { EXPIRY, STATISTICS, COLLECTION, WORKS };

/* A kind of work. */
static const struct work {
    const char *name, *shown; /* in locks and logs; in `strata status` */
    uint8_t listed, states;   /* first bytes of its rows; states + 1 is that of places */
    size_t every;             /* its setting in struct qry_config: a ch_time; 0: never */
    bool for_changes;         /* only databases that have changed need it again */
    struct base_status (*run)(struct qry_round *round) CH_WAITS_SLOT;
} works[WORKS] = {
    [EXPIRY] = { "expiry", "deleting expired entities", 'T', 't',
                 offsetof(struct qry_config, ttl_every), false, qry_expire },
    [STATISTICS] = { "statistics", "counting statistics", 'D', 'd',
                     offsetof(struct qry_config, statistics_every), true, qry_count_statistics },
    [COLLECTION] = { "collection", "freeing the space of deleted databases", 'G', 'g',
                     offsetof(struct qry_config, collect_every), false, qry_collect },
};

static ch_time every_of(const struct qry_server *server, const struct work *work)
{
    return *(const ch_time *)((const uint8_t *)server->config + work->every);
}

static struct txn_key key_of(struct base_arena *arena, uint8_t letter, struct base_bytes database)
{
    uint8_t *key = base_arena_alloc(arena, database.len + 1);
    key[0] = letter;
    memcpy(key + 1, database.data, database.len);
    return (struct txn_key){ base_bytes_str(group), base_bytes(key, database.len + 1) };
}

static CH_WAITS struct base_status list(struct qry_database d, const struct work *work)
{
    struct txn_write write = { key_of(d.arena, work->listed, base_bytes_str(d.name)),
                               .value = BASE_BYTES_LIT("1") };
    d.name = home;
    return base_status_wrap(qry_database_write(d, (struct txn_commit){ .frees = true }, &write, 1),
                            "list the database for %s", work->name);
}

struct base_status qry_upkeep_expires(struct qry_request *request)
{
    return list(qry_database_of(request), &works[EXPIRY]);
}

struct base_status qry_upkeep_replaces(struct qry_database database)
{
    return list(database, &works[COLLECTION]);
}

struct base_status qry_upkeep_filled(struct qry_database database)
{
    BASE_TRY(list(database, &works[EXPIRY]));
    return list(database, &works[STATISTICS]);
}

/* ---- databases that are written to ---- */

enum { CHANGED_MAX = 4096 }; /* remembered at once; others are with their next commit */

struct qry_changed {
    char *database;
    UT_hash_handle hh;
};

static void remember(struct qry_changed **all, const char *database)
{
    struct qry_changed *changed;
    HASH_FIND_STR(*all, database, changed);
    if (changed || HASH_COUNT(*all) >= CHANGED_MAX)
        return;
    changed = base_calloc(1, sizeof(*changed));
    changed->database = base_strdup(database);
    HASH_ADD_KEYPTR(hh, *all, changed->database, strlen(changed->database), changed);
}

void qry_upkeep_changed(struct qry_request *request, bool expires_unindexed)
{
    if (!request->scope.own)
        remember(&request->server->changed, request->database);
    if (expires_unindexed)
        remember(&request->server->expiring, request->database);
}

static void forget(struct qry_changed **all)
{
    struct qry_changed *changed, *next;
    HASH_ITER(hh, *all, changed, next)
    {
        HASH_DEL(*all, changed);
        free(changed->database);
        free(changed);
    }
}

void qry_upkeep_free(struct qry_server *server)
{
    forget(&server->changed);
    forget(&server->expiring);
}

/* Lists the databases that were written to. Those written to from now on are remembered anew,
 * because the rows below may be older than that. */
static CH_WAITS struct base_status list_changed(struct qry_server *server, const struct work *work,
                                                struct qry_changed **remembered)
{
    struct base_arena arena = { 0 };
    struct qry_changed *all = *remembered, *changed, *next;
    struct txn_write *writes = BASE_NEW_ARRAY(&arena, struct txn_write, HASH_COUNT(all) + 1);
    struct txn_commit commit = { .writes = writes, .frees = work == &works[EXPIRY] };
    struct base_status status = BASE_STATUS_OK;
    *remembered = NULL;
    HASH_ITER(hh, all, changed, next)
    {
        writes[commit.write_count++] =
            (struct txn_write){ .key =
                                    key_of(&arena, work->listed, base_bytes_str(changed->database)),
                                .value = BASE_BYTES_LIT("1") };
    }
    if (commit.write_count > 0)
        status = qry_write(server, home, commit, ch_in(server->env, PAGE_S * CH_S));
    if (base_failed(status)) {
        HASH_ITER(hh, all, changed, next)
        {
            remember(remembered, changed->database);
        }
    }
    forget(&all);
    base_arena_free(&arena);
    return status;
}

/* ---- in a round ---- */

bool qry_round_rest(struct qry_round *round)
{
    struct ch_env *env = round->request.server->env;
    ch_time now = ch_now(env), rest = (now - round->since) * (RESTS >> round->haste);
    rest = rest < REST_MAX_S * CH_S ? rest : REST_MAX_S * CH_S;
    base_arena_reset(&round->page);
    enum ch_outcome outcome = ch_sleep_until(env, MIN(now + rest, round->until));
    round->since = ch_now(env);
    round->request.deadline = round->since + PAGE_S * CH_S;
    return outcome == CH_TIMEOUT && round->since < round->until;
}

static bool is_ahead(struct ch_env *env, uint64_t us)
{
    return us > (uint64_t)(ch_wall_us(env) + SKEW_S * CH_S / CH_US);
}

bool qry_has_passed(struct ch_env *env, uint64_t since_us, ch_time period)
{
    return is_ahead(env, since_us) ||
           (uint64_t)ch_wall_us(env) >= since_us + (uint64_t)(period / CH_US);
}

struct base_status qry_deletion(struct base_bytes row, struct base_arena *arena,
                                qry_mutation **mutation)
{
    qry_partition *partition = DS_NEW(arena, PartitionId, partition_id);
    struct base_bytes path = base_bytes(row.data + 1, row.len - 1);
    struct base_buf name_space = { 0 };
    bool good = base_take_ordered(&path, &name_space);
    partition->namespace_id = ch_data_of(base_buf_keep(arena, &name_space));
    *mutation = DS_NEW(arena, Mutation, mutation);
    (*mutation)->operation_case = MUTATION(DELETE);
    return good && qry_take_path(path, partition, arena, &(*mutation)->delete_)
               ? BASE_STATUS_OK
               : base_status_make(BASE_DATA_LOSS, "a row has no path");
}

/* ---- one round ---- */

/* The rows of one database, and when they were read. */
enum { LISTED, STATE, PLACE, ROWS };
struct rows {
    struct txn_key keys[ROWS];
    struct txn_value values[ROWS];
    uint64_t read_at;
};

static CH_WAITS struct base_status read_rows(struct qry_round *round, const struct work *work,
                                             struct base_arena *arena, struct rows *rows)
{
    struct qry_request *request = &round->request;
    struct base_bytes database = base_bytes_str(request->database);
    rows->keys[LISTED] = key_of(arena, work->listed, database);
    rows->keys[STATE] = key_of(arena, work->states, database);
    rows->keys[PLACE] = key_of(arena, work->states + 1, database);
    return txn_get(request->server->txn, home, 0, rows->keys, ROWS, request->deadline, arena,
                   rows->values, &rows->read_at);
}

/* `listed`: when the database was listed last. */
static bool is_due(const struct qry_server *server, const struct work *work, uint64_t listed,
                   const struct txn_value *state)
{
    struct base_bytes value = state->value;
    ch_time every = every_of(server, work);
    uint64_t began;
    if (every <= 0)
        return false;
    if (!state->found || !base_take_be64(&value, &began))
        return true;
    return qry_has_passed(server->env, began, every) &&
           (!work->for_changes || listed > began || is_ahead(server->env, began));
}

/* Stores the round's state. If the work is over, its rows go, unless the database was listed again
 * since. */
static CH_WAITS struct base_status end_round(struct qry_round *round, const struct rows *rows,
                                             uint64_t began)
{
    struct qry_server *server = round->request.server;
    struct base_buf state = { 0 };
    struct txn_write writes[ROWS];
    struct txn_commit commit = { .writes = writes, .frees = true }; /* most rounds delete */
    base_buf_put_be64(&state, began);
    base_buf_put_bytes(&state, base_buf_bytes(&round->state));
    struct base_bytes values[ROWS] = { 0 }; /* empty: the row goes */
    if (round->over) {
        commit.read_timestamp = rows->read_at;
        commit.read_keys = &rows->keys[LISTED];
        commit.read_key_count = 1;
    } else {
        values[STATE] = base_buf_bytes(&state);
        values[PLACE] = base_buf_bytes(&round->place);
    }
    for (size_t i = round->over ? LISTED : STATE; i < ROWS; i++)
        if (values[i].len > 0 || rows->values[i].found)
            writes[commit.write_count++] = (struct txn_write){ .key = rows->keys[i],
                                                               .value = values[i],
                                                               .is_delete = values[i].len == 0 };
    struct base_status status = qry_write(server, home, commit, ch_in(server->env, PAGE_S * CH_S));
    if (round->over && status.code == BASE_ABORTED)
        base_status_free(&status);
    base_buf_free(&state);
    return status;
}

/* A round ends when its database is deleted or replaced. Statistics would recreate it. */
static CH_WAITS struct base_status run_in_generation(struct qry_round *round,
                                                     const struct work *work)
{
    struct qry_request *request = &round->request;
    struct qry_state state;
    struct base_status status =
        qry_database_ask(qry_database_of(request), QRY_DO_MAINTAIN, 0, &state);
    if (state.phase == QRY_LIVE)
        BASE_TRY(status);
    else if (base_status_drop(status) != BASE_OK && work->for_changes)
        return BASE_STATUS_OK;
    round->generation = state.generation;
    request->generation = &round->generation;
    return base_status_unless(work->run(round), BASE_NOT_FOUND);
}

/* With the lock: the round may have been done meanwhile. What fails for a reason that stays, such
 * as a damaged row, waits for its next turn. */
static CH_WAITS struct base_status do_round(struct qry_round *round, const struct work *work,
                                            struct base_arena *arena)
{
    struct qry_server *server = round->request.server;
    struct rows rows;
    uint64_t began = 0;
    BASE_TRY(read_rows(round, work, arena, &rows));
    if (!rows.values[LISTED].found ||
        !is_due(server, work, rows.values[LISTED].timestamp, &rows.values[STATE]))
        return BASE_STATUS_OK;
    struct base_bytes state = rows.values[STATE].value;
    if (rows.values[STATE].found && base_take_be64(&state, &began))
        base_buf_put_bytes(&round->state, state);
    if (rows.values[PLACE].found)
        base_buf_put_bytes(&round->place, rows.values[PLACE].value);
    round->began =
        is_ahead(server->env, rows.read_at) ? (uint64_t)ch_wall_us(server->env) : rows.read_at;
    round->listed = rows.values[LISTED].timestamp;
    struct base_status status = run_in_generation(round, work);
    bool again = qry_is_transient(&status); /* as soon as somebody looks */
    if (ch_cancelled() || (again && round->state.len == 0 && round->place.len == 0))
        return status;
    struct base_status ended =
        end_round(round, &rows, again || round->unfinished ? began : round->began);
    round->unfinished &= !base_failed(ended);
    if (!base_failed(status))
        return ended;
    base_status_free(&ended);
    return status;
}

void qry_round_open(struct qry_round *round, struct qry_server *server, const char *database)
{
    const char *slash = strchr(database, '/');
    BASE_ASSERT(slash);
    *round = (struct qry_round){ .until = CH_NEVER, .since = ch_now(server->env) };
    round->request =
        (struct qry_request){ .server = server,
                              .arena = &round->page,
                              .deadline = ch_in(server->env, PAGE_S * CH_S),
                              .scope = { base_bytes(database, (size_t)(slash - database)),
                                         base_bytes_str(slash + 1) },
                              .database = database };
    ch_work_for(round->request.scope.project, round->request.scope.database);
}

void qry_round_close(struct qry_round *round)
{
    ch_account_enter(NULL);
    base_buf_free(&round->state);
    base_buf_free(&round->place);
    base_buf_free(&round->backlog);
    base_arena_free(&round->page);
}

/* *lock: NULL without naming. *busy: another server has it. */
static CH_WAITS struct base_status take_lock(struct qry_round *round, const struct work *work,
                                             struct ch_lock **lock, bool *busy)
{
    struct qry_server *server = round->request.server;
    const char *database = round->request.database;
    char path[160];
    *lock = NULL;
    *busy = false;
    if (!server->naming)
        return BASE_STATUS_OK;
    snprintf(path, sizeof(path), "/%s/locks/queryapi/%s/%u", server->cell, work->name,
             (unsigned)(base_hash(database, strlen(database), 0) % LOCKS));
    struct base_status status = ch_lock_acquire(server->naming, path, base_bytes_str(database),
                                                ch_in(server->env, LOCK_S * CH_S), lock);
    *busy = status.code == BASE_DEADLINE_EXCEEDED || status.reason == BASE_REASON_DEGRADED;
    if (*busy) {
        ch_info(server->env, "%s in database %s is left to the server that has its lock: %s",
                work->name, database, base_status_text(&status));
        base_status_free(&status);
    }
    return status;
}

/* One server's loop over one kind of work. */
struct looking {
    struct qry_server *server;
    const struct work *work;
    struct qry_stall stall;
    struct base_status failure; /* the latest */
    ch_time failure_until;      /* a round that is not repeated at once counts as failed so long */
    bool failed, busy;          /* in this look: something failed; a round was left to another */
    bool unfinished;            /* a round of this look */
    ch_time behind;             /* the most of this look's rounds */
    ch_time behind_until;       /* the report lasts while another server may be taking over */
    char falls_behind[80];      /* the name of that trouble */
};

/* Reports the database that is furthest behind. */
static void note_unfinished(struct looking *looking, const struct qry_round *round)
{
    struct ch_env *env = looking->server->env;
    looking->unfinished = true;
    if (round->behind <= looking->behind)
        return;
    looking->behind = round->behind;
    looking->behind_until = ch_in(env, QRY_LOOK_S * CH_S);
    ch_trouble_ahead(env, looking->falls_behind, "%.*s", BASE_FMT(base_buf_bytes(&round->backlog)));
}

/* Takes the status. */
static void note_failure(struct looking *looking, struct base_status status)
{
    base_status_free(&looking->failure);
    looking->failure = status;
    looking->failed = true;
    qry_stall_note(looking->server->env, &looking->stall, &status);
}

static CH_WAITS void try_round(struct looking *looking, struct base_arena *arena,
                               const char *database)
{
    struct qry_server *server = looking->server;
    const struct work *work = looking->work;
    struct qry_round round;
    struct ch_lock *lock;
    bool busy;
    qry_round_open(&round, server, database);
    round.every = every_of(server, work);
    if (!work->for_changes) /* else half a round is worth nothing */
        round.until =
            ch_in(server->env, round.every > QRY_LOOK_S * CH_S ? round.every : QRY_LOOK_S * CH_S);
    struct base_status status = take_lock(&round, work, &lock, &busy);
    if (!base_failed(status) && !busy)
        status = do_round(&round, work, arena);
    if (lock)
        ch_lock_free(lock);
    if (round.unfinished)
        note_unfinished(looking, &round);
    qry_round_close(&round);
    looking->busy |= busy;
    if (!base_failed(status))
        return;
    if (!ch_cancelled())
        ch_warn(server->env, "%s in database %s: %s", work->name, database,
                base_status_text(&status));
    if (!qry_is_transient(&status))
        looking->failure_until = ch_in(server->env, round.every + QRY_LOOK_S * CH_S);
    note_failure(looking, base_status_wrap(status, "database %s", database));
}

/* ---- looking for rounds that are due ---- */

/* Those of a page of listed databases. */
static CH_WAITS struct base_status look_at(struct looking *looking, struct base_arena *arena,
                                           const struct txn_page *page)
{
    struct qry_server *server = looking->server;
    const struct work *work = looking->work;
    struct txn_key *keys = BASE_NEW_ARRAY(arena, struct txn_key, page->count + 1);
    struct txn_value *states = BASE_NEW_ARRAY(arena, struct txn_value, page->count + 1);
    uint64_t at;
    for (size_t i = 0; i < page->count; i++)
        keys[i] = key_of(arena, work->states,
                         base_bytes(page->rows[i].key.data + 1, page->rows[i].key.len - 1));
    if (page->count > 0)
        BASE_TRY(txn_get(server->txn, home, 0, keys, page->count, ch_in(server->env, PAGE_S * CH_S),
                         arena, states, &at));
    for (size_t i = 0; i < page->count && !ch_cancelled(); i++)
        if (is_due(server, work, page->rows[i].timestamp, &states[i]))
            try_round(
                looking, arena,
                base_bytes_cstr(arena, base_bytes(keys[i].key.data + 1, keys[i].key.len - 1)));
    return BASE_STATUS_OK;
}

/* Reads a page of the rows that list databases for this work. *from is empty at the beginning, and
 * again after the last page. */
static CH_WAITS struct base_status list_page(struct qry_server *server, const struct work *work,
                                             struct base_buf *from, struct base_arena *arena,
                                             struct txn_page *page)
{
    uint8_t bounds[2] = { work->listed, work->listed + 1 };
    if (from->len == 0)
        base_buf_put(from, bounds, 1);
    struct txn_scan scan = { .start = base_buf_bytes(from),
                             .end = base_bytes(bounds + 1, 1),
                             .keys_only = true,
                             .limit = LOOK_ROWS };
    BASE_TRY(txn_scan(server->txn, home, 0, &scan, ch_in(server->env, PAGE_S * CH_S), arena, page));
    base_buf_clear(from);
    if (page->more)
        base_buf_put_bytes(from, page->next);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status look(struct looking *looking)
{
    struct base_buf from = { 0 };
    struct base_status status;
    do {
        struct base_arena arena = { 0 };
        struct txn_page page;
        status = list_page(looking->server, looking->work, &from, &arena, &page);
        if (!base_failed(status))
            status = look_at(looking, &arena, &page);
        base_arena_free(&arena);
    } while (!base_failed(status) && from.len > 0 && !ch_cancelled());
    base_buf_free(&from);
    return status;
}

/* Waits until it is time to look again. The setting may change meanwhile. False: the server
 * stops. */
static CH_WAITS bool wait_to_look(struct qry_server *server, const struct work *work)
{
    struct ch_env *env = server->env;
    for (ch_time since = ch_now(env);;) {
        ch_time every = every_of(server, work), most = QRY_LOOK_S * CH_S, now = ch_now(env);
        ch_time next = since + (every > 0 && every < most ? every : most);
        if (now >= next)
            return true;
        ch_time slice = now + SLICE_S * CH_S;
        if (ch_sleep_until(env, next < slice ? next : slice) != CH_TIMEOUT)
            return false;
    }
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct looking looking = *(struct looking *)arg;
    free(arg);
    struct ch_env *env = looking.server->env;
    snprintf(looking.falls_behind, sizeof(looking.falls_behind), "%s falls behind",
             looking.work->shown);
    while (looking.unfinished ? !ch_cancelled() : wait_to_look(looking.server, looking.work)) {
        struct base_status status = BASE_STATUS_OK;
        looking.failed = looking.busy = looking.unfinished = false;
        looking.behind = 0;
        if (looking.work->for_changes)
            status = list_changed(looking.server, looking.work, &looking.server->changed);
        else if (looking.work == &works[EXPIRY])
            status = list_changed(looking.server, looking.work, &looking.server->expiring);
        if (!base_failed(status) && every_of(looking.server, looking.work) > 0)
            status = look(&looking);
        if (base_failed(status) && !ch_cancelled())
            ch_info(env, "look for %s: %s", looking.work->name, base_status_text(&status));
        if (base_failed(status))
            note_failure(&looking, status);
        if (!looking.failed && ch_now(env) >= looking.failure_until)
            base_status_free(&looking.failure);
        if (!looking.behind && ch_now(env) >= looking.behind_until)
            ch_trouble_over(env, looking.falls_behind);
        /* Servers may fail by turns, so a round that was left to another proves nothing. */
        if (base_failed(looking.failure) || !looking.busy)
            qry_stall_note(env, &looking.stall, &looking.failure);
    }
    base_status_free(&looking.failure);
}

struct base_status qry_upkeep_start(struct qry_server *server)
{
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < WORKS && !base_failed(status); i++) {
        struct looking *looking = base_malloc(sizeof(*looking));
        *looking = (struct looking){ server, &works[i], { works[i].shown } };
        status = ch_gate_spawn(&server->gate, works[i].name, run, looking);
        if (base_failed(status))
            free(looking);
    }
    return status;
}
