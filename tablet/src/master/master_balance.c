/* master_balance.c: takes the steps that placing/plan.h asks for, in rounds and beside the passes.
 * A round has one step, and one more for every 16 servers. No server takes part in two of them.
 * ListHotTablets shows the figures that they rest on. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/log.h"
#include "chassis/scaling.h"
#include "master/admin/master_resource.h"
#include "metadata/hidden_keys.h"
#include "placing/plan.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { MEASURE_INTERVALS = 5, REST_INTERVALS = 30, HOT_PAGE = 1000 };
enum { SERVERS_A_STEP = 16, STEPS_MAX = 32 };
enum { EVENTS_AT_ONCE = 8, EVENT_EVERY_S = 600, NAMES_MS = 500 };
static const float HOT = 0.01f;

struct task { /* a plan that outlives the atlas */
    struct tab_master *master;
    struct base_arena arena;
    enum tab_step step;
    const char *why;
    bool by_load;
    bool scaling;      /* as in the rules */
    const char *event; /* of a move that relieves a server */
    struct base_bytes table_name;
    struct tab_location tablet, other; /* other: the next tablet, or only the server to move to */
};

struct round {
    struct tab_master *master;
    struct task tasks[STEPS_MAX];
    size_t count;
    bool scaling;
};

static struct tab_location location_of(const struct tab_host *host, const struct tab_seen *seen,
                                       struct base_arena *arena)
{
    struct tab_location location = { seen->report.table, seen->report.id,
                                     .end = base_bytes_dup(arena, ch_bytes_of(seen->report.end)) };
    memcpy(location.server, host->server, sizeof(location.server));
    memcpy(location.address, host->address, sizeof(location.address));
    return location;
}

static CH_WAITS struct base_status take_step(struct task *task)
{
    struct tab_master *master = task->master;
    ch_time deadline = ch_in(master->env, TAB_ADMIN_TIMEOUT_S * CH_S);
    Strata__Tablet__V1__SplitRequest split = STRATA__TABLET__V1__SPLIT_REQUEST__INIT;
    void *reply;
    if (task->step == TAB_MOVE)
        return tab_master_move(master, &task->tablet, task->table_name, task->other.server,
                               deadline, &task->arena);
    if (task->step == TAB_MERGE)
        return tab_master_merge(master, &task->tablet, &task->other, task->table_name, deadline,
                                &task->arena);
    split.id = task->tablet.tablet;
    split.by_load = true;
    return tab_master_call(master, task->tablet.address, STRATA__TABLET__V1__TABLETSERVER__SPLIT,
                           &split, deadline, &task->arena, &reply);
}

static struct ch_counter *counter_of(struct ch_env *env, enum tab_step step)
{
    if (step == TAB_MOVE)
        return ch_counter(env, "strata_tabletmaster_moves_total", "",
                          "Tablets moved to balance the servers");
    if (step == TAB_SPLIT)
        return ch_counter(env, "strata_tabletmaster_splits_total", "",
                          "Tablets split because of their load");
    return ch_counter(env, "strata_tabletmaster_merges_total", "", "Merges of cold tablets");
}

/* A process keeps few events, and moves must not displace those of faults. */
static void announce(struct tab_master *master, const char *event, struct base_arena *arena)
{
    ch_time now = ch_now(master->env),
            until = MAX(master->events_until, now) + EVENT_EVERY_S * CH_S;
    if (until - now > EVENTS_AT_ONCE * (EVENT_EVERY_S * CH_S)) {
        master->untold_moves++;
        return;
    }
    if (master->untold_moves)
        event = base_arena_printf(arena, "%s The log has %u more such moves since the last event.",
                                  event, master->untold_moves);
    ch_scaling_event(master->env, "%s", event);
    master->events_until = until;
    master->untold_moves = 0;
}

static CH_WAITS struct base_status do_task(void *tasks, size_t index)
{
    static const char *const steps[] = {
        [TAB_MOVE] = "move", [TAB_SPLIT] = "split", [TAB_MERGE] = "merge"
    };
    struct task *task = (struct task *)tasks + index;
    struct tab_master *master = task->master;
    ch_time interval = master->config->balance_interval;
    struct base_status status = take_step(task);
    ch_info(master->env, "%s of tablet %llx of %.*s (%s): %s", steps[task->step],
            (unsigned long long)task->tablet.tablet, BASE_FMT(task->table_name), task->why,
            base_failed(status) ? base_status_text(&status) : "done");
    bool done = base_status_drop(status) == BASE_OK;
    ch_count(counter_of(master->env, task->step), done);
    if (done && task->event)
        announce(master, task->event, &task->arena);
    /* After a failure too, so that the other tablets get their turn. A starving server may have to
     * split the half that it keeps again. */
    if (!(done && task->scaling && task->step == TAB_SPLIT))
        tab_atlas_rest(&master->atlas, task->tablet.tablet,
                       ch_in(master->env, REST_INTERVALS * interval));
    if (task->by_load)
        master->measured = ch_in(master->env, MEASURE_INTERVALS * interval);
    return BASE_STATUS_OK;
}

static void round_free(struct round *round)
{
    round->master->balancing = false;
    for (size_t i = 0; i < round->count; i++)
        base_arena_free(&round->tasks[i].arena);
    free(round);
}

static void round_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct round *round = arg;
    struct tab_master *master = round->master;
    base_status_drop(tab_master_each("step", round->count, STEPS_MAX, do_task, round->tasks));
    ch_sleep_until(master->env, ch_in(master->env, master->config->balance_interval));
    round_free(round);
    tab_master_poke(master);
}

static struct tab_plan plan_next(struct tab_master *master, bool scaling)
{
    const struct tab_master_config *config = master->config;
    uint64_t *kept = base_calloc(master->tables.count + 1, sizeof(*kept));
    struct tab_plan_rules rules = { .now = ch_now(master->env),
                                    .measured = ch_now(master->env) >= master->measured,
                                    .cold_for = config->merge_after,
                                    .slack_bytes = config->balance_bytes,
                                    .kept = kept,
                                    .scaling = scaling };
    int64_t young_us = ch_wall_us(master->env) - config->keep_initial_splits / CH_US;
    for (size_t i = 0; i < master->tables.count; i++)
        if (master->tables.all[i]->presplit_us > young_us)
            kept[rules.kept_count++] = master->tables.all[i]->id;
    struct tab_plan plan = tab_plan_next(&master->atlas, &rules);
    free(kept);
    return plan;
}

static const char *describe_move(const struct tab_plan *plan, struct task *task)
{
    const struct tab_host *from = plan->tablet->host, *to = plan->to;
    return base_arena_printf(&task->arena,
                             "A tablet of %.*s moved from tabletserver/%.*s to tabletserver/%.*s, "
                             "because their threads ran or waited for a core "
                             "%.0f %% and %.0f %% of the time. The tablet took %.0f %% of a core.",
                             BASE_FMT(task->table_name), (int)strcspn(from->server, "@"),
                             from->server, (int)strcspn(to->server, "@"), to->server,
                             100 * (from->busy + from->starved), 100 * (to->busy + to->starved),
                             100 * plan->tablet->report.load);
}

/* False: there is nothing more to do. */
static bool add_task(struct round *round)
{
    struct tab_master *master = round->master;
    struct tab_plan plan = plan_next(master, round->scaling);
    if (plan.step == TAB_STAY)
        return false;
    struct task *task = &round->tasks[round->count++];
    *task = (struct task){ master, .step = plan.step, .why = plan.why, .by_load = plan.by_load };
    task->table_name =
        base_bytes_dup(&task->arena, tab_tables_name(&master->tables, plan.tablet->report.table));
    task->tablet = location_of(plan.tablet->host, plan.tablet, &task->arena);
    task->scaling = round->scaling;
    if (plan.step == TAB_MOVE && plan.relieves)
        task->event = describe_move(&plan, task);
    plan.tablet->host->engaged = true;
    if (plan.step != TAB_SPLIT) {
        struct tab_host *other = plan.next ? plan.next->host : plan.to;
        task->other = location_of(other, plan.next ? plan.next : plan.tablet, &task->arena);
        other->engaged = true;
    }
    return true;
}

void tab_master_balance(struct tab_master *master)
{
    if (!master->config->balance || master->balancing)
        return;
    struct round *round = base_calloc(1, sizeof(*round));
    round->master = master;
    master->balancing = true;
    round->scaling =
        tab_plan_starves(&master->atlas) &&
        ch_scaling_ask(master->naming, master->cell, ch_in(master->env, NAMES_MS * CH_MS));
    for (struct tab_host *host = master->atlas.hosts; host; host = host->next)
        host->engaged = false;
    while (round->count < STEPS_MAX && round->count <= master->atlas.host_count / SERVERS_A_STEP &&
           add_task(round))
        ch_yield_if_long();
    if (round->count == 0 ||
        base_status_drop(ch_gate_spawn(&master->gate, "balance", round_fiber, round)) != BASE_OK)
        round_free(round);
}

/* ---- ListHotTablets ---- */

typedef Google__Bigtable__Admin__V2__HotTablet hot_tablet;

static hot_tablet *hot_new(struct tab_admin *admin, struct base_bytes cluster,
                           struct base_bytes table, const Strata__Tablet__V1__TabletReport *report)
{
    struct base_arena *arena = admin->arena;
    hot_tablet *hot = CH_MESSAGE(arena, hot_tablet, google__bigtable__admin__v2__hot_tablet);
    hot->name = ch_data_str(base_arena_printf(arena, "%.*s/hotTablets/%llx", BASE_FMT(cluster),
                                              (unsigned long long)report->id));
    hot->table_name = ch_data_of(base_bytes_dup(arena, table));
    hot->start_key =
        ch_data_str(base_bytes_show(arena, ch_bytes_of(report->start), TAB_SPLIT_KEY_MAX));
    hot->end_key = ch_data_str(base_bytes_show(arena, ch_bytes_of(report->end), TAB_SPLIT_KEY_MAX));
    if (admin->for_viewer && tab_keys_have_values(table)) {
        hot->start_key = tab_key_hidden(hot->start_key);
        hot->end_key = tab_key_hidden(hot->end_key);
    }
    hot->start_time = tab_admin_now(admin);
    hot->start_time->seconds -= 2 * TAB_PASS_S; /* the last window lies in between */
    hot->end_time = tab_admin_now(admin);
    hot->node_cpu_usage_percent = 100 * report->load;
    return hot;
}

/* Goes by the hosts, because the atlas has no order while reports come in. */
static void find_hot(struct tab_admin *admin, struct base_bytes cluster, struct base_bytes prefix,
                     Google__Bigtable__Admin__V2__ListHotTabletsResponse *list)
{
    const struct tab_master *master = admin->master;
    size_t count = 0;
    for (const struct tab_host *host = master->atlas.hosts; host; host = host->next)
        count += host->count;
    list->hot_tablets = BASE_NEW_ARRAY(admin->arena, hot_tablet *, count);
    for (const struct tab_host *host = master->atlas.hosts; host; host = host->next) {
        for (size_t i = 0; i < host->count; i++) {
            const Strata__Tablet__V1__TabletReport *report = &host->tablets[i]->report;
            struct base_bytes table = tab_tables_name(&master->tables, report->table);
            if (report->serving && report->load >= HOT && base_bytes_starts_with(table, prefix))
                list->hot_tablets[list->n_hot_tablets++] = hot_new(admin, cluster, table, report);
        }
    }
}

static int hottest_first(const void *a, const void *b)
{
    float x = (*(hot_tablet *const *)a)->node_cpu_usage_percent,
          y = (*(hot_tablet *const *)b)->node_cpu_usage_percent;
    return x > y ? -1 : x < y;
}

/* The token is the number of tablets on the earlier pages. */
static struct base_status cut_page(
    const Google__Bigtable__Admin__V2__ListHotTabletsRequest *request,
    Google__Bigtable__Admin__V2__ListHotTabletsResponse *list, struct base_arena *arena)
{
    char *rest;
    size_t skip = strtoul(base_bytes_cstr(arena, ch_bytes_of(request->page_token)), &rest, 10);
    size_t size = request->page_size ? (size_t)request->page_size : HOT_PAGE;
    if (*rest || request->page_size < 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "Invalid page_token or page_size");
    skip = skip < list->n_hot_tablets ? skip : list->n_hot_tablets;
    list->hot_tablets += skip;
    list->n_hot_tablets -= skip;
    if (list->n_hot_tablets > size) {
        list->n_hot_tablets = size;
        list->next_page_token = ch_data_str(base_arena_printf(arena, "%zu", skip + size));
    }
    return BASE_STATUS_OK;
}

struct base_status tab_list_hot_tablets(struct tab_admin *admin, const void *message, void **reply)
{
    const Google__Bigtable__Admin__V2__ListHotTabletsRequest *request = message;
    struct base_bytes cluster = ch_bytes_of(request->parent);
    struct base_bytes instance = tab_name_head(cluster, TAB_INSTANCE_PARTS);
    if (!tab_name_has(cluster, TAB_INSTANCE_PARTS, "/clusters/") ||
        cluster.len > 2 * TAB_PARENT_MAX)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "Invalid parent: expected projects/<project>/instances/<instance>/clusters/<cluster>");
    BASE_TRY(tab_check_parent(instance));
    struct base_bytes prefix = base_bytes(cluster.data, instance.len + 1);
    Google__Bigtable__Admin__V2__ListHotTabletsResponse *list = *reply =
        CH_MESSAGE(admin->arena, Google__Bigtable__Admin__V2__ListHotTabletsResponse,
                   google__bigtable__admin__v2__list_hot_tablets_response);
    int64_t now_s = tab_admin_now(admin)->seconds;
    if (request->end_time && request->end_time->seconds < now_s - 2 * TAB_PASS_S)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "Only the present hot tablets are known. Leave out end_time");
    if (request->start_time && request->start_time->seconds > now_s)
        return BASE_STATUS_OK;
    find_hot(admin, cluster, prefix, list);
    qsort(list->hot_tablets, list->n_hot_tablets, sizeof(*list->hot_tablets), hottest_first);
    return cut_page(request, list, admin->arena);
}
