/* ledger.c: see ledger.h. A collection takes the reports, enters them, and only then has their
 * processes forget them. Whichever step fails, the next collection finds the same reports. */
#include "ledger.h"

#include <stdlib.h>

#include "book.h"
#include "chassis/tick.h"
#include "meters.h"
#include "request/stall.h"

#define METHOD(NAME) STRATA__CHASSIS__V1__METER__##NAME

enum {
    TICK_S = 3,     /* sizes that a quota limits are collected so often, */
    WATCH_S = 30,   /* for so long after their project's last write */
    COLLECT_S = 60, /* all reports */
    RETRY_S = 9,
    DISCOVER_S = 600,
    FRONTS_S = 5, /* the front servers are listed anew */
    NAMES_S = 5,
};

struct qry_ledger {
    struct qry_server *server;
    struct ch_leader *master;
    struct ch_mutex collecting;
    struct ch_cond collected;
    struct qry_sizes sizes;
    ch_time watch_until;
};

/* ---- collecting ---- */

struct collection {
    struct qry_ledger *ledger;
    struct base_arena arena;
    struct qry_meters meters;
    struct ch_name_entry *left; /* by processes that have stopped */
    size_t left_count, silent;
    bool repeated; /* some process has newer usage than it has told */
};

static CH_WAITS struct base_status left_take(struct collection *c, void **reply)
{
    struct qry_server *server = c->ledger->server;
    QRY_METER(TakeReply) *taken = *reply = QRY_METER_NEW(&c->arena, TakeReply, take_reply);
    BASE_TRY(ch_name_list(server->naming,
                          base_arena_printf(&c->arena, CH_REPORTS_NAME, server->cell),
                          ch_in(server->env, NAMES_S * CH_S), &c->arena, &c->left, &c->left_count));
    taken->reports = BASE_NEW_ARRAY(&c->arena, QRY_METER(Report) *, c->left_count);
    for (size_t i = 0; i < c->left_count; i++)
        BASE_TRY(base_status_wrap(
            ch_proto_decode(&strata__chassis__v1__report__descriptor, c->left[i].value, &c->arena,
                            (ProtobufCMessage **)&taken->reports[taken->n_reports++]),
            "%s", c->left[i].path));
    return BASE_STATUS_OK;
}

static CH_WAITS void forget(struct collection *c, void **messages)
{
    struct qry_server *server = c->ledger->server;
    for (size_t i = 0; i < c->meters.count; i++) {
        const QRY_METER(TakeReply) *taken = messages[i];
        QRY_METER(ForgetRequest) *request = NULL;
        if (taken && taken->n_reports > 0) {
            request = QRY_METER_NEW(&c->arena, ForgetRequest, forget_request);
            request->run = taken->reports[0]->run;
            request->number = taken->reports[taken->n_reports - 1]->number;
            c->repeated |= taken->repeated;
        }
        messages[i] = request;
    }
    qry_meters_ask(&c->meters, METHOD(FORGET), messages, &c->arena);
    ch_time deadline = ch_in(server->env, NAMES_S * CH_S);
    for (size_t i = 0; i < c->left_count; i++)
        base_status_drop(ch_name_delete(server->naming, c->left[i].path, CH_NAME_ANY, deadline));
}

static CH_WAITS struct base_status collect_once(struct collection *c)
{
    size_t count = c->meters.count;
    void **messages = BASE_NEW_ARRAY(&c->arena, void *, count + 1);
    for (size_t i = 0; i < count; i++)
        messages[i] = QRY_METER_NEW(&c->arena, TakeRequest, take_request);
    c->silent = qry_meters_ask(&c->meters, METHOD(TAKE), messages, &c->arena);
    BASE_TRY(left_take(c, &messages[count]));
    BASE_TRY(qry_ledger_enter(c->ledger->server, (QRY_METER(TakeReply) **)messages, count + 1,
                              &c->ledger->sizes));
    forget(c, messages);
    return BASE_STATUS_OK;
}

/* Without `all`, it asks only the processes that know sizes. *silent: how many did not answer. */
static CH_WAITS struct base_status collect(struct qry_ledger *ledger, bool all, size_t *silent)
{
    struct collection c = { ledger };
    BASE_TRY(
        ch_outcome_status(ch_mutex_lock(&ledger->collecting, CH_NEVER), "wait for a collection"));
    struct base_status status = qry_meters_open(&c.meters, ledger->master, all);
    if (!base_failed(status))
        status = collect_once(&c);
    if (!base_failed(status) && c.repeated)
        status = collect_once(&c);
    ch_mutex_unlock(&ledger->collecting);
    *silent = c.silent;
    qry_meters_close(&c.meters);
    base_arena_free(&c.arena);
    return status;
}

/* Takes the status. */
static bool went_well(struct ch_env *env, struct qry_stall *stall, struct base_status status)
{
    qry_stall_note(env, stall, &status);
    return base_status_drop(status) == BASE_OK;
}

static void collect_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_ledger *ledger = arg;
    struct ch_env *env = ledger->server->env;
    struct qry_stall stall = { "recording usage" };
    ch_time due = 0;
    while (ch_sleep_until(env, ch_in(env, TICK_S * CH_S)) == CH_TIMEOUT) {
        ch_time now = ch_now(env);
        size_t silent;
        if (now < due && now >= ledger->watch_until)
            continue;
        bool well = went_well(env, &stall, collect(ledger, now >= due, &silent));
        if (now < due)
            continue;
        due = now + (well ? COLLECT_S : RETRY_S) * CH_S;
        if (well)
            ch_cond_signal(&ledger->collected);
    }
}

static void recount_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_ledger *ledger = arg;
    struct ch_env *env = ledger->server->env;
    struct qry_stall counting = { "counting stored bytes" }, tidying = { "usage ledger cleanup" };
    ch_time due = 0;
    while (ch_cond_wait(&ledger->collected, CH_NEVER) == CH_OK) {
        went_well(env, &counting, qry_ledger_recount(ledger->server));
        if (ch_now(env) < due)
            continue;
        struct base_status status = qry_ledger_discover(ledger->server);
        if (!base_failed(status))
            status = qry_ledger_prune(ledger->server);
        if (went_well(env, &tidying, status))
            due = ch_in(env, DISCOVER_S * CH_S);
    }
}

/* ---- quotas ---- */

static void sizes_tell(const struct qry_ledger *ledger, QRY_METER(Demands) * all)
{
    for (size_t i = 0; i < all->n_demands; i++) {
        QRY_METER(Demand) *demand = all->demands[i];
        demand->used[CH_STORAGE] = qry_sizes_get(&ledger->sizes, ch_bytes_of(demand->project));
        demand->n_used = ledger->sizes.known ? CH_QUOTAS : CH_STORAGE;
    }
}

static int by_project(const void *a, const void *b)
{
    return base_bytes_cmp(ch_bytes_of((*(QRY_METER(Demand) *const *)a)->project),
                          ch_bytes_of((*(QRY_METER(Demand) *const *)b)->project));
}

static void demands_add(struct qry_ledger *ledger, QRY_METER(Demands) * all,
                        const QRY_METER(Demands) * one)
{
    for (size_t i = 0; one && i < one->n_demands; i++) {
        const QRY_METER(Demand) *demand = one->demands[i];
        QRY_METER(Demand) **sum =
            bsearch(&demand, all->demands, all->n_demands, sizeof(void *), by_project);
        if (!sum || demand->n_wanted < CH_STORAGE || demand->n_used < CH_STORAGE)
            continue;
        for (size_t rate = 0; rate < CH_STORAGE; rate++) {
            (*sum)->wanted[rate] += demand->wanted[rate];
            (*sum)->used[rate] += demand->used[rate];
        }
        if (demand->limits_bytes && demand->wanted[CH_WRITE_RATE] > 0)
            ledger->watch_until = ch_in(ledger->server->env, WATCH_S * CH_S);
    }
}

/* Tells the front servers the last sums, and returns the sums of their answers. */
static CH_WAITS QRY_METER(Demands) * share(struct qry_ledger *ledger, struct qry_meters *fronts,
                                           QRY_METER(Demands) * last, struct base_arena *arena)
{
    QRY_METER(Demands) *all = ch_quota_used(ledger->server->env, arena);
    void **messages = BASE_NEW_ARRAY(arena, void *, fronts->count);
    qsort(all->demands, all->n_demands, sizeof(void *), by_project);
    for (size_t i = 0; i < all->n_demands; i++) {
        all->demands[i]->used = BASE_NEW_ARRAY(arena, double, CH_QUOTAS);
        all->demands[i]->wanted = BASE_NEW_ARRAY(arena, double, CH_STORAGE);
        all->demands[i]->n_wanted = CH_STORAGE;
    }
    last = last ? last : all;
    sizes_tell(ledger, last);
    for (size_t i = 0; i < fronts->count; i++)
        messages[i] = last;
    qry_meters_ask(fronts, METHOD(SHARE), messages, arena);
    for (size_t i = 0; i < fronts->count; i++)
        demands_add(ledger, all, messages[i]);
    return all;
}

/* While the clustermasters are away, the front servers that were known last are asked. */
static CH_WAITS void fronts_renew(struct qry_ledger *ledger, struct qry_meters *fronts)
{
    struct qry_meters fresh = { 0 };
    bool listed = base_status_drop(qry_meters_open(&fresh, ledger->master, false)) == BASE_OK;
    qry_meters_close(listed ? fronts : &fresh);
    if (listed)
        *fronts = fresh;
}

static void share_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_ledger *ledger = arg;
    struct ch_env *env = ledger->server->env;
    struct qry_meters fronts = { 0 };
    struct base_arena before = { 0 };
    QRY_METER(Demands) *last = NULL;
    for (size_t turn = 0; ch_sleep_until(env, ch_next_tick(env, CH_S)) == CH_TIMEOUT; turn++) {
        struct base_arena arena = { 0 };
        if (!ch_quota_any(env))
            qry_meters_close(&fronts);
        else if (fronts.count == 0 || turn % FRONTS_S == 0)
            fronts_renew(ledger, &fronts);
        last = fronts.count > 0 ? share(ledger, &fronts, last, &arena) : NULL;
        base_arena_free(&before);
        before = arena;
    }
    base_arena_free(&before);
    qry_meters_close(&fronts);
}

/* ---- the service ---- */

static CH_WAITS struct base_status on_read(void *self, struct ch_call *call, const void *message,
                                           void **out)
{
    struct qry_ledger *ledger = self;
    struct base_arena *arena = ch_call_arena(call);
    const Strata__Queryapi__V1__ReadLedgerRequest *request = message;
    Strata__Queryapi__V1__ReadLedgerReply *reply = *out = CH_MESSAGE(
        arena, Strata__Queryapi__V1__ReadLedgerReply, strata__queryapi__v1__read_ledger_reply);
    if (request->from.len == 0) {
        size_t silent = 0;
        struct base_status status = collect(ledger, true, &silent);
        if (base_failed(status))
            reply->incomplete = ch_data_str(base_arena_strdup(arena, base_status_text(&status)));
        else if (silent > 0)
            reply->incomplete = ch_data_str(
                base_arena_printf(arena, "%zu of the cluster's processes did not answer", silent));
        base_status_free(&status);
        reply->used = ch_quota_used(ledger->server->env, arena);
        sizes_tell(ledger, reply->used);
    }
    return qry_book_days(ledger->server, request, arena, reply);
}

struct base_status qry_ledger_start(struct qry_server *server,
                                    const struct ch_service_config *common)
{
    const struct ch_service *service = &strata__queryapi__v1__ledger__service;
    if (!server->naming || !ch_usage_is_reported(server->env))
        return BASE_STATUS_OK;
    struct qry_ledger *ledger = server->ledger = base_calloc(1, sizeof(*ledger));
    ledger->server = server;
    ledger->master = ch_naming_masters(server->naming);
    ch_server_add_service(server->rpc, service);
    ch_server_handle(server->rpc, &service->methods[STRATA__QUERYAPI__V1__LEDGER__READ], on_read,
                     ledger);
    if (strcmp(common->task, "queryserver/0") != 0)
        return BASE_STATUS_OK;
    BASE_TRY(ch_gate_spawn(&server->gate, "collect usage", collect_fiber, ledger));
    BASE_TRY(ch_gate_spawn(&server->gate, "count stored bytes", recount_fiber, ledger));
    return ch_gate_spawn(&server->gate, "share quotas", share_fiber, ledger);
}

void qry_ledger_free(struct qry_ledger *ledger)
{
    if (!ledger)
        return;
    qry_sizes_free(&ledger->sizes);
    free(ledger);
}
