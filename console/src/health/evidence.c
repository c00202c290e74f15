/* evidence.c: asks a cell for the evidence (evidence.h). All questions go out side by side, so
 * processes that hang cost one CONSOLE_PROCESS_PATIENCE together. */
#include <math.h>

#include "console/bigtable.h"
#include "console/figures.h"
#include "console/operations.h"
#include "heat.h"
#include "shards.h"
#include "strata/consensus/v1/consensus.strata.h"
#include "strata/txlayer/v1/placement.strata.h"
#include "txlayer/plan.h"

typedef Strata__Consensus__V1__GetGroupReply group_reply;

enum {
    MASTER_GROUPS = 2,
    SHARDS_MAX = TXN_PLAN_SHARDS_MAX,
    SHARDS_AT_ONCE = 16,
    OPERATIONS_MAX = 100
};

static const struct figure {
    const char *metric, *subject, *detail; /* the last two are labels, or NULL */
    bool trend;
} figures[FIGURES] = {
    [DISK_USED] = { "strata_machine_disk_used_bytes", "machine", "disk", true },
    [DISK_LIMIT] = { "strata_machine_disk_limit_bytes", "machine", "disk" },
    [MEMORY_USED] = { "strata_machine_memory_used_bytes", "machine", NULL, true },
    [MEMORY_LIMIT] = { "strata_machine_memory_limit_bytes", "machine" },
    [RESIDENT] = { "process_resident_memory_bytes", "machine", "process" },
    [RESIDENT_LIMIT] = { "strata_process_memory_limit_bytes", "machine", "process" },
    [MACHINE_CPU] = { "strata_process_cpu_ns_total", "machine" },
    [MACHINE_MILLIS] = { "strata_machine_cpu_limit_millis", "machine" },
    [LOOP_CPU] = { "strata_chassis_loop_busy_ns_total", "process" },
    [LOOP_STARVED] = { "strata_chassis_loop_starved_ns_total", "process" },
    [SYNCS] = { "strata_chassis_disk_sync_ns", "machine", "process" },
    [PROJECT_CPU] = { "strata_usage_cpu_ns_total", "project" },
    [REFUSALS] = { "strata_quota_refused_total", "project", "quota" },
    [COMMITS] = { "strata_txlayer_commits_total" },
    [CONFLICTS] = { "strata_txlayer_aborts_total" },
    [APPLIED_ROWS] = { "strata_txlayer_applied_rows_total", "process" },
    [VIEWS] = { "strata_tablet_views" },
};

struct inquiry {
    struct console_cell *cell;
    struct base_arena *arena;
    struct console__evidence seen;
    size_t next_figure;
    size_t restores; /* names that unfinished restores and clones have left */
};

/* ---- groups ---- */

/* The machine on which a member answers, or NULL. A member of another zone is taken to answer, on
 * the machine "". A member's target is an address, or /CELL/JOB/INDEX. */
static const char *machine_of(const struct inquiry *q, const struct console_census *alive,
                              ProtobufCBinaryData member)
{
    const char *target = base_bytes_cstr(q->arena, ch_bytes_of(member));
    const char *own = base_arena_printf(q->arena, "/%s/", q->cell->name);

    if (*target == '/' && strncmp(target, own, strlen(own)) != 0)
        return "";
    for (size_t i = 0; i < alive->count; i++)
        if (*target == '/' ? same(target + strlen(own), alive->processes[i].name)
                           : same(target, alive->processes[i].address))
            return alive->processes[i].machine;
    return NULL;
}

/* Whether a successor learns at the voter's target. The voter's own disk is gone then. */
static bool is_succeeded(const group_reply *group, ProtobufCBinaryData target)
{
    for (size_t i = 0; i < group->n_members; i++) {
        const Strata__Consensus__V1__Member *other = group->members[i]->member;

        if (other && !other->voter &&
            base_bytes_eq(ch_bytes_of(other->target), ch_bytes_of(target)))
            return true;
    }
    return false;
}

/* A process that knows no members is none itself. If that holds for all, there are no voters. */
static CH_WAITS struct console__group group_ask(struct inquiry *q,
                                                const struct console_census *alive,
                                                const char *name)
{
    const struct ch_method *methods = strata__consensus__v1__consensus__service.methods;
    Strata__Consensus__V1__GetGroupRequest request = STRATA__CONSENSUS__V1__GET_GROUP_REQUEST__INIT;
    struct console__group group = { name };
    struct console_census members = { .processes = BASE_NEW_ARRAY(q->arena, struct console_process,
                                                                  alive->count + 1) };
    const group_reply *newest = NULL;

    request.group = ch_data_str(name);
    group_reply **told = (void *)console_ask_all(
        q->cell, alive, NULL, &methods[STRATA__CONSENSUS__V1__CONSENSUS__GET_GROUP], &request,
        q->arena);
    for (size_t i = 0; i < alive->count; i++) {
        if (!told[i] || told[i]->n_members == 0)
            continue;
        members.processes[members.count++] = alive->processes[i];
        group.led = group.led || told[i]->leader.len > 0;
        newest = !newest || told[i]->commit > newest->commit ? told[i] : newest;
    }
    group.machines = BASE_NEW_ARRAY(q->arena, const char *, newest ? newest->n_members : 0);
    for (size_t i = 0; newest && i < newest->n_members; i++)
        if (newest->members[i]->member && newest->members[i]->member->voter) {
            ProtobufCBinaryData target = newest->members[i]->member->target;
            const char *machine =
                is_succeeded(newest, target) ? NULL : machine_of(q, &members, target);

            group.voters++;
            group.alive += machine != NULL;
            if (machine && *machine)
                group.machines[group.machine_count++] = machine;
        }
    return group;
}

/* The job's processes that have just answered. Any other would cost a timeout for each group. */
static struct console_census alive_of(struct inquiry *q, const char *job)
{
    const struct console_census *all = &q->seen.census;
    struct console_census alive = { .processes = BASE_NEW_ARRAY(q->arena, struct console_process,
                                                                all->count) };

    for (size_t i = 0; i < all->count; i++)
        if (q->seen.troubles[i] && same(all->processes[i].job, job))
            alive.processes[alive.count++] = all->processes[i];
    return alive;
}

struct shards {
    struct inquiry *q;
    struct console_census servers;
    Strata__Txlayer__V1__ListShardsReply **lists; /* of each server; NULL: it may keep any shard */
    struct console__group *groups;
    uint32_t next, count;
    ch_time end;
};

static bool may_keep(const Strata__Txlayer__V1__ListShardsReply *list, uint32_t shard)
{
    for (size_t i = 0; list && i < list->n_kept; i++)
        if (list->kept[i]->shard == shard)
            return true;
    return !list;
}

static void shards_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct shards *shards = arg;
    struct inquiry *q = shards->q;
    struct console_census members = { .processes = BASE_NEW_ARRAY(q->arena, struct console_process,
                                                                  shards->servers.count) };

    while (shards->next < shards->count && ch_now(q->cell->env) < shards->end) {
        uint32_t shard = shards->next++;

        members.count = 0;
        for (size_t i = 0; i < shards->servers.count; i++)
            if (may_keep(shards->lists[i], shard))
                members.processes[members.count++] = shards->servers.processes[i];
        shards->groups[shard] =
            group_ask(q, &members, base_arena_printf(q->arena, "shard-%u", shard));
    }
}

static CH_WAITS void shards_ask(struct inquiry *q)
{
    const struct ch_method *methods = strata__txlayer__v1__placement__service.methods;
    Strata__Txlayer__V1__ListShardsRequest request = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    struct shards shards = { q, alive_of(q, "txserver"),
                             .groups = q->seen.groups + q->seen.group_count };
    bool absent = false;

    shards.lists = (void *)console_ask_all(q->cell, &shards.servers, NULL,
                                           &methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS],
                                           &request, q->arena);
    q->seen.shards = console__shards_sum(q->cell->name, &shards.servers, shards.lists, q->arena);
    shards.count = (uint32_t)q->seen.shards->n_shards;
    const char **zones = BASE_NEW_ARRAY(q->arena, const char *, shards.servers.count);
    for (size_t i = 0; i < shards.servers.count; i++)
        zones[i] = q->cell->name;
    q->seen.zones = console_zones_sum(shards.lists, zones, shards.servers.count, q->arena);
    shards.end = ch_in(q->cell->env, CONSOLE_PROCESS_PATIENCE);
    ch_gather_many("ask shards", SHARDS_AT_ONCE, shards_run, &shards);
    for (size_t i = 0; i < shards.servers.count; i++)
        absent |= shards.lists[i] && shards.lists[i]->servers > shards.servers.count;
    /* If all txservers of the plan answer, a shard without members is only being founded. */
    for (size_t i = 0; i < shards.next; i++)
        if (shards.groups[i].voters || absent)
            q->seen.groups[q->seen.group_count++] = shards.groups[i];
}

static CH_WAITS void groups_ask(struct inquiry *q)
{
    static const char *const masters[MASTER_GROUPS] = { "clustermaster", "blockmaster" };

    q->seen.groups = BASE_NEW_ARRAY(q->arena, struct console__group, MASTER_GROUPS + SHARDS_MAX);
    for (size_t i = 0; i < MASTER_GROUPS; i++) {
        struct console_census alive = alive_of(q, masters[i]);
        struct console__group group = group_ask(q, &alive, masters[i]);

        if (group.voters)
            q->seen.groups[q->seen.group_count++] = group;
    }
    shards_ask(q);
}

/* ---- figures ---- */

static struct console__reading reading_of(const CONSOLE_PB(Series) * series,
                                          const CONSOLE_PB(GetFiguresReply) * reply,
                                          struct base_arena *arena)
{
    struct console__reading reading = { "", "", .history = series->values,
                                        .points = series->n_values };

    if (series->n_labels > 0)
        reading.subject = base_bytes_cstr(arena, ch_bytes_of(series->labels[0]->value));
    if (series->n_labels > 1)
        reading.detail = base_bytes_cstr(arena, ch_bytes_of(series->labels[1]->value));
    for (size_t i = 0; i < series->n_values; i++)
        reading.value = isnan(series->values[i]) ? reading.value : series->values[i];
    reading.median = series->n_p50 ? series->p50[series->n_p50 - 1] : 0;
    reading.step_s = reply->n_times > 1 ? reply->times[1] - reply->times[0] : 0;
    return reading;
}

static void figure_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;
    struct console__readings *readings = &q->seen.figures[q->next_figure];
    const struct figure *figure = &figures[q->next_figure++];
    CONSOLE_PB(GetFiguresRequest) *request =
        CONSOLE_NEW(q->arena, GetFiguresRequest, get_figures_request);
    CONSOLE_PB(GetFiguresReply) * reply;

    request->metric = ch_data_str(figure->metric);
    request->by = BASE_NEW_ARRAY(q->arena, ProtobufCBinaryData, 2);
    if (figure->subject)
        request->by[request->n_by++] = ch_data_str(figure->subject);
    if (figure->detail)
        request->by[request->n_by++] = ch_data_str(figure->detail);
    request->seconds = figure->trend ? TREND_S : LATELY_S;
    request->points = figure->trend ? TREND_POINTS : 1;
    if (base_status_drop(console_get_figures(q->cell, request, q->arena, &reply)) != BASE_OK)
        return;
    readings->at = BASE_NEW_ARRAY(q->arena, struct console__reading, reply->n_series);
    for (size_t i = 0; i < reply->n_series; i++)
        readings->at[readings->count++] = reading_of(reply->series[i], reply, q->arena);
}

/* ---- the other questions, each on a fiber ---- */

static CH_WAITS void *all_ask(struct inquiry *q, const char *job, const struct ch_method *method)
{
    ProtobufCMessage *empty = base_arena_alloc(q->arena, method->request->sizeof_message);

    method->request->message_init(empty);
    return console_ask_all(q->cell, &q->seen.census, job, method, empty, q->arena);
}

static void troubles_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;

    q->seen.troubles = all_ask(q, NULL, PROCESS_METHOD(LIST_TROUBLES));
    groups_ask(q);
    q->seen.silences =
        console__silences_find(q->cell, &q->seen.census, (void **)q->seen.troubles, q->arena);
}

static void versions_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;

    q->seen.versions = all_ask(q, NULL, PROCESS_METHOD(GET_VERSION));
}

static void builds_ask(void *arg)
{
    CH_FIBER_ENTRY();
    const struct ch_method *methods = strata__queryapi__v1__indexes__service.methods;
    struct inquiry *q = arg;

    q->seen.builds =
        all_ask(q, "queryserver", &methods[STRATA__QUERYAPI__V1__INDEXES__LIST_BUILDS]);
}

const console_blocks *console_blocks_ask(struct console_cell *cell,
                                         const struct console_census *census,
                                         struct base_arena *arena)
{
    const struct ch_method *methods = strata__blockstore__v1__block_master__service.methods;
    Strata__Blockstore__V1__GetStatusRequest request =
        STRATA__BLOCKSTORE__V1__GET_STATUS_REQUEST__INIT;
    void **told = console_ask_all(cell, census, "blockmaster",
                                  &methods[STRATA__BLOCKSTORE__V1__BLOCK_MASTER__GET_STATUS],
                                  &request, arena);

    for (size_t i = 0; i < census->count; i++)
        if (told[i]) /* the others refuse */
            return told[i];
    return NULL;
}

static void blocks_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;

    q->seen.blocks = console_blocks_ask(q->cell, &q->seen.census, q->arena);
}

static void heat_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;

    q->seen.heat = console__heat_ask(q->cell, &q->seen.census, LATELY_S, q->arena);
}

static void backups_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;
    struct base_status status = console_backup_plan(q->cell, q->arena, &q->seen.backups);

    if (base_failed(status))
        q->seen.backups_unread = base_arena_strdup(q->arena, base_status_text(&status));
    base_status_free(&status);
}

static void damage_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;
    struct base_status status = tab_damage_list(q->cell->naming, q->cell->name,
                                                ch_in(q->cell->env, CONSOLE_MASTER_PATIENCE),
                                                q->arena, &q->seen.damage, &q->seen.damage_count);

    if (base_failed(status))
        q->seen.damage_unread = base_arena_strdup(q->arena, base_status_text(&status));
    base_status_free(&status);
}

static void views_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;
    CONSOLE_PB(ListViewsRequest) request = STRATA__CONSOLE__V1__LIST_VIEWS_REQUEST__INIT;
    bool served = false;

    for (size_t i = 0; i < q->seen.census.count; i++)
        served |= same(q->seen.census.processes[i].job, "tabletserver");
    if (!served)
        return;
    struct base_status status = console_list_views(q->cell, &request, q->arena, &q->seen.views);

    if (base_failed(status))
        q->seen.views_unread = base_arena_strdup(q->arena, base_status_text(&status));
    base_status_free(&status);
}

static void restores_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;
    struct ch_name_entry *names;

    base_status_drop(ch_name_list(
        q->cell->naming, base_arena_printf(q->arena, "/%s/restores", q->cell->name),
        ch_in(q->cell->env, CONSOLE_PROCESS_PATIENCE), q->arena, &names, &q->restores));
}

static void scaling_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;

    q->seen.scaling = console__scaling_state(q->cell, q->arena);
}

static void plan_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct inquiry *q = arg;
    struct ch_name_entry entry;
    struct txn_plan plan;
    enum base_code code = base_status_drop(
        ch_name_get(q->cell->naming, base_arena_printf(q->arena, TXN_PLAN_NAME, q->cell->name),
                    ch_in(q->cell->env, CONSOLE_PROCESS_PATIENCE), q->arena, &entry));

    if (code == BASE_OK && txn_plan_parse(base_bytes_cstr(q->arena, entry.value), &plan))
        q->seen.txservers_fixed = plan.servers_wanted > 0;
}

static CH_WAITS void inquire(struct inquiry *q)
{
    static ch_fiber_fn *const questions[] = { troubles_ask, versions_ask, builds_ask, blocks_ask,
                                              heat_ask,     backups_ask,  damage_ask, restores_ask,
                                              scaling_ask,  plan_ask,     views_ask };
    struct ch_gather gather;

    ch_gather_init(&gather, "evidence");
    for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++)
        ch_gather_add(&gather, questions[i], q);
    for (size_t i = 0; i < FIGURES; i++)
        ch_gather_add(&gather, figure_ask, q);
    ch_gather_wait(&gather);
}

/* Reading the operations' records would wake an idle shard, and would wait for a broken one. */
static bool records_are_due(struct inquiry *q)
{
    bool wanted = q->restores > 0;

    for (size_t i = 0; q->seen.builds && i < q->seen.census.count; i++)
        wanted |= q->seen.builds[i] && q->seen.builds[i]->operations;
    for (size_t i = 0; wanted && i < q->seen.census.count; i++)
        if (!q->seen.troubles[i])
            return false;
    return wanted && console__judge(&q->seen, q->arena)->healthy;
}

struct base_status console_get_status(struct console_cell *cell,
                                      const CONSOLE_PB(GetStatusRequest) * request,
                                      struct base_arena *arena, CONSOLE_PB(Status) * *reply)
{
    struct inquiry q = {
        cell, arena, { base_arena_strdup(arena, cell->name), ch_wall_us(cell->env) / 1000000 }
    };
    struct base_status status = console_census_take(cell, arena, &q.seen.census);

    if (base_failed(status))
        q.seen.unreachable = base_arena_printf(arena, "%s%s", base_status_text(&status),
                                               console__silent_masters(cell, arena));
    else
        inquire(&q);
    base_status_free(&status);
    if (records_are_due(&q))
        base_status_drop(console_records_read(cell, NULL, OPERATIONS_MAX, CONSOLE_PROCESS_PATIENCE,
                                              arena, &q.seen.operations, &q.seen.operation_count));
    *reply = console__judge(&q.seen, arena);
    return BASE_STATUS_OK;
}
