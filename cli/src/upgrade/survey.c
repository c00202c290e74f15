/* survey.c: asks the processes of a cell themselves (see survey.h). The clustermaster's list is not
 * enough, because it shows a task as healthy until the agent has reported the next process. */
#include "survey.h"

#include <inttypes.h>

#include "common/group.h"
#include "zones/zones.h"

enum { ASK_MS = 1000, CHANGE_MS = 60000, CATCH_UP_MS = 50, CATCH_UP_TRIES = 10, SIDE_BY_SIDE = 64 };

/* ---- asking ---- */

struct base_status cli_unit_call(struct cli *cli, const struct cli_unit *unit,
                                 const struct ch_method *method, const void *request)
{
    void *reply;

    return base_status_wrap(
        cli_call(cli, cli_str(cli, unit->machine->agent), method, request, CHANGE_MS, &reply), "%s",
        unit->name);
}

struct question {
    struct cli *cli;
    const char *address; /* NULL: nobody is asked */
    bool agent;
    void *says, *has; /* the replies of GetVersion, and of an agent's ListVersions; or NULL */
};

static void question_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct question *question = arg;
    CLI_NAMES_PB(GetVersionRequest) get = STRATA__CHASSIS__V1__GET_VERSION_REQUEST__INIT;
    CLI_PB(ListVersionsRequest) list = STRATA__CLUSTERMGR__V1__LIST_VERSIONS_REQUEST__INIT;
    const struct ch_method *method =
        &strata__chassis__v1__process__service.methods[STRATA__CHASSIS__V1__PROCESS__GET_VERSION];
    struct base_status status =
        cli_call(question->cli, question->address, method, &get, ASK_MS, &question->says);

    if (!base_failed(status) && question->agent)
        status = cli_call(question->cli, question->address, CLI_VERSIONS(LIST_VERSIONS), &list,
                          ASK_MS, &question->has);
    if (base_status_drop(status) != BASE_OK)
        question->says = question->has = NULL;
}

static CH_WAITS void questions_ask(struct question *all, size_t count)
{
    for (size_t from = 0; from < count; from += SIDE_BY_SIDE) {
        struct ch_gather gather;

        ch_gather_init(&gather, "versions");
        for (size_t i = from; i < count && i < from + SIDE_BY_SIDE; i++)
            if (all[i].address)
                ch_gather_add(&gather, question_ask, &all[i]);
        ch_gather_wait(&gather);
    }
}

static CH_WAITS struct question *tasks_ask(struct cli *cli, const CLI_PB(ListTasksReply) * tasks)
{
    struct question *all = BASE_NEW_ARRAY(&cli->arena, struct question, tasks->n_tasks);

    for (size_t i = 0; i < tasks->n_tasks; i++)
        if (tasks->tasks[i]->state == CLI_TASK(RUNNING) && tasks->tasks[i]->healthy)
            all[i] = (struct question){ cli, cli_str(cli, tasks->tasks[i]->endpoint) };
    questions_ask(all, tasks->n_tasks);
    return all;
}

const char **cli_task_versions(struct cli *cli, const CLI_PB(ListTasksReply) * tasks)
{
    const struct question *all = tasks_ask(cli, tasks);
    const char **versions = BASE_NEW_ARRAY(&cli->arena, const char *, tasks->n_tasks);

    for (size_t i = 0; i < tasks->n_tasks; i++) {
        const CLI_NAMES_PB(GetVersionReply) *says = all[i].says;

        versions[i] = says ? cli_str(cli, says->version) : "-";
    }
    return versions;
}

/* ---- units ---- */

static const char *process_ill(struct cli *cli, const CLI_NAMES_PB(GetVersionReply) * says)
{
    if (!says || !says->serving)
        return says ? "is not ready" : "does not answer";
    if (says->stuck.len == 0)
        return NULL;
    return base_arena_printf(&cli->arena, "makes no progress (%s)", cli_str(cli, says->stuck));
}

static void version_compare(struct cli_unit *unit, const CLI_NAMES_PB(GetVersionReply) * says)
{
    if (says && !base_bytes_eq_str(ch_bytes_of(says->version), unit->version))
        unit->version = "?";
}

static CH_WAITS void machines_add(struct cli_survey *survey, const CLI_PB(ListMachinesReply) * list)
{
    struct cli *cli = &survey->cli;
    struct question *all = BASE_NEW_ARRAY(&cli->arena, struct question, list->n_machines);

    for (size_t i = 0; i < list->n_machines; i++)
        if (list->machines[i]->up)
            all[i] = (struct question){ cli, cli_str(cli, list->machines[i]->agent), true };
    questions_ask(all, list->n_machines);
    for (size_t i = 0; i < list->n_machines; i++) {
        struct cli_unit *unit = &survey->units[survey->count++];

        unit->machine = list->machines[i];
        unit->name =
            base_arena_printf(&cli->arena, "machine %s", cli_str(cli, unit->machine->name));
        unit->agent = all[i].has;
        unit->says = all[i].says;
        unit->version = unit->agent ? cli_str(cli, unit->agent->init) : "?";
        unit->ill = unit->machine->up ? process_ill(cli, unit->says) : "is down";
        /* Its votes may not arrive, so a restart elsewhere could cost a group its majority. */
        if (unit->machine->degraded && !unit->machine->disk_fault && !unit->machine->returns_in_ms)
            survey->ill = base_arena_printf(&cli->arena, "%s is degraded", unit->name);
        version_compare(unit, unit->says);
    }
    survey->machine_count = survey->count;
}

static void master_add(struct cli_group *group, const char *address)
{
    if (group->count < CLI_MEMBERS_MAX)
        group->members[group->count++] = (struct cli_member){ address, address, "" };
}

/* As their leader knows them. With the cell's state in etcd they are no group. */
static CH_WAITS void masters_find(struct cli *cli, struct cli_group *group)
{
    char *known = base_arena_strdup(&cli->arena, cli_master_addresses(cli));

    *group = (struct cli_group){ .name = "clustermaster" };
    master_add(group, base_arena_strdup(&cli->arena, ch_leader_address(cli->master)));
    cli_group_ask(cli, group);
    group->count = 0;
    for (size_t i = 0; group->told && i < group->told->n_members; i++)
        master_add(group, cli_str(cli, group->told->members[i]->member->target));
    while (!group->told && known)
        master_add(group, strsep(&known, ","));
}

static CH_WAITS void masters_add(struct cli_survey *survey)
{
    struct cli *cli = &survey->cli;
    struct question *all = BASE_NEW_ARRAY(&cli->arena, struct question, survey->machine_count);
    struct cli_group group;

    masters_find(cli, &group);
    for (size_t i = 0; i < survey->machine_count; i++) {
        const char *host =
            base_arena_printf(&cli->arena, "%s:", cli_str(cli, survey->units[i].machine->address));

        for (size_t k = 0; k < group.count && survey->units[i].agent; k++)
            if (strncmp(group.members[k].address, host, strlen(host)) == 0)
                all[i] = (struct question){ cli, group.members[k].address };
    }
    questions_ask(all, survey->machine_count);
    for (size_t i = 0; i < survey->machine_count; i++) {
        struct cli_unit *unit = &survey->units[i];
        const char *ill = all[i].address ? process_ill(cli, all[i].says) : NULL;

        unit->master = all[i].says;
        version_compare(unit, unit->master);
        if (ill)
            unit->ill = base_arena_printf(&cli->arena, "has a clustermaster that %s", ill);
    }
}

static void task_add(struct cli_survey *survey, const CLI_PB(Task) * task, const void *says)
{
    struct cli *cli = &survey->cli;
    const struct cli_unit *home = cli_survey_find(
        survey, base_arena_printf(&cli->arena, "machine %s", cli_str(cli, task->machine)));

    if (!home || !home->agent || task->state == CLI_TASK(ENDED))
        return;
    struct cli_unit unit = { base_arena_printf(&cli->arena, "%s/%" PRIu32, cli_str(cli, task->job),
                                               task->index),
                             home->machine, home->agent, .says = says };
    for (size_t i = 0; i < unit.agent->n_tasks; i++)
        if (unit.agent->tasks[i]->index == task->index &&
            base_bytes_eq(ch_bytes_of(unit.agent->tasks[i]->job), ch_bytes_of(task->job)))
            unit.task = unit.agent->tasks[i];
    if (task->state == CLI_TASK(ASSIGNED))
        survey->ill = base_arena_printf(&cli->arena, "%s has not started yet", unit.name);
    if (!unit.task)
        return;
    unit.version = cli_str(cli, unit.task->version);
    unit.ill =
        task->healthy && task->pid == unit.task->pid ? process_ill(cli, says) : "is not ready";
    version_compare(&unit, says);
    survey->units[survey->count++] = unit;
}

struct base_status cli_survey_take(struct cli *caller, struct cli_survey *survey)
{
    CLI_PB(ListMachinesReply) * machines;
    struct cli *cli = &survey->cli;

    cli_survey_free(survey);
    *survey = (struct cli_survey){ *caller, .ill = "no clustermaster answers" };
    cli->arena = (struct base_arena){ 0 };
    cli->observed = cli_observed(caller);
    cli->polls = true;
    struct base_status status = cli_tasks_list(cli, "", &survey->tasks);
    caller->master = cli->master; /* the first call makes it */
    BASE_TRY(status);
    BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &machines));
    survey->ill = NULL;
    survey->units =
        BASE_NEW_ARRAY(&cli->arena, struct cli_unit, machines->n_machines + survey->tasks->n_tasks);
    machines_add(survey, machines);
    masters_add(survey);
    const struct question *tasks = tasks_ask(cli, survey->tasks);
    for (size_t i = 0; i < survey->tasks->n_tasks; i++)
        task_add(survey, survey->tasks->tasks[i], tasks[i].says);
    for (size_t i = 0; i < survey->count && !survey->ill; i++)
        if (survey->units[i].ill)
            survey->ill = base_arena_printf(&cli->arena, "%s %s", survey->units[i].name,
                                            survey->units[i].ill);
    return BASE_STATUS_OK;
}

const struct cli_unit *cli_survey_find(const struct cli_survey *survey, const char *name)
{
    for (size_t i = 0; i < survey->count; i++)
        if (strcmp(survey->units[i].name, name) == 0)
            return &survey->units[i];
    return NULL;
}

bool cli_unit_runs(const struct cli_unit *unit, const char *version)
{
    return strcmp(unit->version, version) == 0 && (unit->task || !unit->agent->on_trial);
}

void cli_survey_free(struct cli_survey *survey)
{
    base_arena_free(&survey->cli.arena);
}

/* ---- replicas ---- */

/* A member that lacks entries up to `commit`, or NULL. */
static const char *member_behind(struct cli *cli, const struct cli_group *group, uint64_t commit)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct cli_member *member = &group->members[i];

        if (cli_group_state(group, member->target) &&
            (!member->reply || member->reply->leader.len == 0 || member->reply->applied < commit))
            return member->target;
    }
    for (size_t i = 0; i < group->told->n_members; i++) {
        const CON_PB(GetGroupReply__MemberState) *state = group->told->members[i];

        if (!state->leads &&
            (state->match < commit || state->heard_ms < 0 || state->heard_ms > 2 * ASK_MS))
            return cli_str(cli, state->member->target);
    }
    return NULL;
}

/* Under load the members are never level. So each must reach what the leader had at first. */
static CH_WAITS const char *group_ill(struct cli *cli, struct cli_group *group)
{
    uint64_t commit = group->told ? group->told->commit : 0;

    for (int tries = 0; cli_group_leader(group); tries++) {
        const char *behind = member_behind(cli, group, commit);

        if (!behind)
            return NULL;
        if (tries == CATCH_UP_TRIES ||
            ch_sleep_until(cli->env, ch_in(cli->env, tries * CATCH_UP_MS * CH_MS)) != CH_TIMEOUT)
            return base_arena_printf(&cli->arena, "%s has not caught up in Raft group %s", behind,
                                     group->name);
        cli_group_ask(cli, group);
    }
    return base_arena_printf(&cli->arena, "Raft group %s has no leader", group->name);
}

void cli_survey_replicas(struct cli_survey *survey)
{
    struct cli *cli = &survey->cli;
    struct cli_group masters, blocks = { .name = "blockmaster" }, *shards;

    if (!survey->ill && !*cli->cell.state) {
        masters_find(cli, &masters);
        cli_group_ask(cli, &masters);
        survey->ill = group_ill(cli, &masters);
    }
    if (!survey->ill &&
        base_status_drop(cli_group_add_job(cli, blocks.name, &cli->arena, &blocks)) != BASE_OK)
        survey->ill = "no clustermaster answers";
    if (!survey->ill && blocks.count > 0) {
        cli_group_ask(cli, &blocks);
        survey->ill = group_ill(cli, &blocks);
    }
    if (!survey->ill && blocks.count > 0)
        survey->ill = cli_replicas_missing(cli, survey->tasks);
    for (size_t i = 0, count = survey->ill ? 0 : cli_shards_ask(cli, &shards);
         i < count && !survey->ill; i++)
        survey->ill = group_ill(cli, &shards[i]);
}

const char *cli_survey_foreigner(struct cli_survey *survey)
{
    struct cli *cli = &survey->cli;
    const char *own = base_arena_printf(&cli->arena, "/%s/", cli->cell.cell);
    struct cli_group *shards;

    for (size_t i = 0, count = cli_shards_ask(cli, &shards); i < count; i++)
        for (size_t k = 0; k < shards[i].told->n_members; k++) {
            const char *target = cli_str(cli, shards[i].told->members[k]->member->target);

            if (strncmp(target, own, strlen(own)) != 0)
                return target;
        }
    return NULL;
}
