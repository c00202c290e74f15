/* recover.c: see clustermgr/recover.h. It replays what survives into a state in memory, changes
 * that state directly, and makes it the snapshot of the new group. */
#include "clustermgr/recover.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "chassis/chosen.h"
#include "chassis/naming.h"
#include "chassis/recovered.h"
#include "chassis/version.h"
#include "consensus/recover.h"
#include "state.h"

/* More changes than a cluster makes in its life. 8,192 jumps still fit a double. */
#define VERSION_JUMP (UINT64_C(1) << 40)

enum { AGENT_STATE_MAX = 64 << 20, NUMBER_BYTES_MAX = 64 };

static const char *cell_path(const struct clu_state *state, const char *rest,
                             struct base_arena *arena)
{
    return base_arena_printf(arena, "/%s/%s", state->cell, rest);
}

static void name_put(struct clu_state *state, const char *path, const char *value)
{
    struct clu_node *node = clu__node_find(state, path);

    node = node ? node : clu__node_make(state, path);
    base_buf_set(&node->value, base_bytes_str(value));
    node->version = clu__change(state);
}

static void names_remove(struct clu_state *state, const char *begin)
{
    struct clu_node *node;

    while ((node = clu__node_from(state, begin)) && strncmp(node->path, begin, strlen(begin)) == 0)
        clu__node_remove(state, node);
}

/* A command that fails changes nothing, as in the log. */
static void apply(struct clu_state *state, const CLU_PB(Command) * command,
                  struct base_arena *arena)
{
    struct clu__result result = { .arena = arena };

    BASE_ASSERT(clu__apply(state, command, &result)); /* entries_replay has checked its kind */
}

/* ---- what survives ---- */

/* Behind a gap in the log, versions in the state are lower than they really were. So a conditional
 * write has succeeded if it expects at least the version that the node has here. Returns the node's
 * least version afterwards, or 0 if the condition stands as it is. */
static uint64_t condition_relax(const struct clu_state *state, const char *path, int64_t *expected)
{
    const struct clu_node *node = clu__node_find(state, path);
    uint64_t version = (uint64_t)*expected;

    if (*expected <= 0 || (node && node->version > version))
        return 0;
    *expected = CH_NAME_ANY;
    return version + 1;
}

/* Of the commands behind a gap, only those of lasting names, jobs and audit records still have a
 * meaning. The others refer to sessions and incarnations by numbers that have shifted. */
static void stranded_apply(struct clu_state *state, CLU_PB(Command) * command,
                           struct base_arena *arena)
{
    const char *path = "";
    uint64_t version = 0;

    switch (command->what_case) {
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_SET:
        if (command->set->session)
            return;
        path = clu_str(arena, command->set->path);
        version = condition_relax(state, path, &command->set->expected_version);
        break;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_DELETE:
        condition_relax(state, clu_str(arena, command->delete_->path),
                        &command->delete_->expected_version);
        break;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_SUBMIT_JOB:
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_UPDATE_JOB:
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_KILL_JOB:
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_CELL_CREATE:
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_APPEND_AUDIT:
        break;
    default:
        return;
    }
    apply(state, command, arena);
    if (version && clu__node_find(state, path))
        clu__node_find(state, path)->version = version;
}

static struct base_status entries_replay(struct clu_remains *remains,
                                         const struct con_entry *entries, size_t count,
                                         bool stranded)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;

    for (size_t i = 0; i < count && !base_failed(status); i++) {
        CLU_PB(Command) *command = NULL;

        if (entries[i].kind != CON_ENTRY_COMMAND)
            continue;
        base_arena_reset(&arena);
        status = ch_proto_decode(CLU_DESCRIPTOR(command), entries[i].data, &arena,
                                 (ProtobufCMessage **)&command);
        if (!base_failed(status))
            status = ch_level_readable(ch_message_level(&command->base));
        if (!base_failed(status) && !command->what_case)
            status = base_status_make(BASE_DATA_LOSS, "the log has a command of an unknown kind");
        if (base_failed(status))
            break;
        remains->last_change_us = command->wall_us;
        if (command->what_case == STRATA__CLUSTERMGR__V1__COMMAND__WHAT_PLAN)
            for (size_t k = 0; k < command->plan->n_decisions; k++)
                remains->version_seen =
                    MAX(remains->version_seen, command->plan->decisions[k]->incarnation);
        if (stranded)
            stranded_apply(remains->state, command, &arena);
        else
            apply(remains->state, command, &arena);
    }
    base_arena_free(&arena);
    return status;
}

static void sessions_end(struct clu_state *state)
{
    while (RB_ROOT(&state->sessions))
        clu__session_end(state, RB_ROOT(&state->sessions));
}

/* The log may lack the choice that added this txserver. The task stays outside the plan until the
 * txservers give it the place of a lost one. */
static void choice_extend(struct clu_state *state, uint32_t index, int64_t now_us,
                          struct base_arena *arena)
{
    const char *path = base_arena_printf(arena, CH_CHOSEN_NAME, state->cell);
    const struct clu_node *node = clu__node_find(state, path);
    struct clu_job *job = clu__job_find(state, CH_CHOSEN_JOB);
    const char *old = node ? base_bytes_cstr(arena, base_buf_bytes(&node->value)) : "";
    size_t len = strcspn(old, " ");
    char tasks[CH_CHOSEN_MAX + 1] = "";

    if (!job || index < MAX(job->spec->tasks, CH_CHOSEN_MIN) || index >= CH_CHOSEN_MAX)
        return;
    memset(tasks, CH_TASK_CHOSEN, index + 1);
    memcpy(tasks, old, MIN(len, index));
    name_put(state, path, base_arena_printf(arena, "%s%s", tasks, old + len));
    clu__job_resize(state, job, index + 1, now_us);
}

/* A task that the log does not pin here would begin with an empty directory. */
static void assignment_recall(struct clu_state *state, const CLU_PB(Assignment) * assignment,
                              const char *machine, bool damaged, struct base_arena *arena)
{
    CLU_PB(SubmitJobRequest) submit = STRATA__CLUSTERMGR__V1__SUBMIT_JOB_REQUEST__INIT;
    CLU_PB(Command) command = STRATA__CLUSTERMGR__V1__COMMAND__INIT;
    const char *name = clu_str(arena, assignment->spec->name);

    submit.spec = assignment->spec;
    command.what_case = STRATA__CLUSTERMGR__V1__COMMAND__WHAT_SUBMIT_JOB;
    command.submit_job = &submit;
    if (damaged && !clu__job_find(state, name))
        apply(state, &command, arena);

    struct clu_pin *pin = clu__pin_find(state, name, assignment->index);

    if (!assignment->spec->pinned || (pin && !damaged && pin->data >= assignment->data))
        return;
    if (pin)
        clu__pin_drop(state, pin);
    pin = clu__pin_set(state, name, assignment->index, machine, assignment->data);
    clu__str_set(&pin->disk, ch_bytes_of(assignment->disk));
}

/* `logged`: the state's version at the end of the sound part of the log. */
static CH_WAITS struct base_status agent_recall(struct ch_env *env,
                                                const struct clu_recover_options *options,
                                                struct clu_remains *remains, uint64_t logged,
                                                struct base_arena *arena)
{
    struct base_buf bytes = { 0 };
    CLU_PB(AgentState) *agent = NULL;
    struct base_status status =
        ch_file_read_all(env, base_arena_printf(arena, "%s/agent-state", options->agent_dir),
                         AGENT_STATE_MAX, &bytes);
    struct base_bytes kept = base_buf_keep(arena, &bytes);

    BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    BASE_TRY(
        ch_proto_decode(CLU_DESCRIPTOR(agent_state), kept, arena, (ProtobufCMessage **)&agent));
    if (!*remains->state->cell_id)
        clu__str_set(&remains->state->cell_id, ch_bytes_of(agent->cell_id));
    for (size_t i = 0; i < agent->n_tasks; i++) {
        const CLU_PB(Assignment) *assignment = agent->tasks[i]->assignment;

        if (!assignment || !assignment->spec)
            continue;
        remains->version_seen = MAX(remains->version_seen, assignment->incarnation);
        /* The log has this placement, and so knows better whether it has ended. A txserver that was
         * replaced while its machine was away must not bring back its old logs. */
        if (!remains->has_gap && assignment->incarnation <= logged)
            continue;
        assignment_recall(remains->state, assignment, options->survivors[0], remains->has_gap,
                          arena);
        if (clu_str_same(CH_CHOSEN_JOB, assignment->spec->name))
            choice_extend(remains->state, assignment->index, ch_wall_us(env), arena);
    }
    return BASE_STATUS_OK;
}

/* INDEX.data has the state's version at which the task was pinned to the directory. So the greatest
 * number is that of the machine's last txserver, and tells whether the log has seen it. */
static CH_WAITS struct base_status txserver_recall(struct ch_env *env, const char *dir,
                                                   const char *machine, struct clu_remains *remains,
                                                   uint64_t logged, struct base_arena *arena)
{
    char **names = NULL, *end;
    size_t count = 0;
    uint64_t last = logged;
    uint32_t index = 0;

    BASE_TRY(base_status_unless(ch_dir_list(env, dir, arena, &names, &count), BASE_NOT_FOUND));
    for (size_t i = 0; i < count; i++) {
        unsigned long number = strtoul(names[i], &end, 10);
        struct base_buf text = { 0 };

        if (end == names[i] || strcmp(end, ".data") != 0 || number >= CH_CHOSEN_MAX)
            continue;
        struct base_status status = ch_file_read_all(
            env, base_arena_printf(arena, "%s/%s", dir, names[i]), NUMBER_BYTES_MAX, &text);
        uint64_t data = strtoull(base_bytes_cstr(arena, base_buf_keep(arena, &text)), NULL, 10);

        BASE_TRY(status);
        index = data > last ? (uint32_t)number : index;
        last = MAX(last, data);
    }
    struct clu_pin *pin = clu__pin_find(remains->state, CH_CHOSEN_JOB, index);

    if (last == logged || (pin && pin->data >= last))
        return BASE_STATUS_OK;
    if (pin)
        clu__pin_drop(remains->state, pin);
    clu__pin_set(remains->state, CH_CHOSEN_JOB, index, machine, last);
    choice_extend(remains->state, index, ch_wall_us(env), arena);
    remains->version_seen = MAX(remains->version_seen, last);
    return BASE_STATUS_OK;
}

/* The machine's own line names the seat whose directory is recovered. A damaged log may also lack
 * a revocation, so then the file replaces all lines. */
static void roster_recall(struct clu_state *state, const struct clu_recover_options *options,
                          bool damaged, struct base_arena *arena)
{
    struct ch_roster roster = ch_roster_parse(base_bytes_str(options->roster), arena);

    if (damaged)
        names_remove(state, cell_path(state, "trust/", arena));
    for (const struct ch_holder *at = roster.holders; at < roster.holders + roster.count; at++) {
        const struct ch_identity *who = &at->identity;
        bool own = who->kind == CH_MACHINE && strcmp(who->name, options->survivors[0]) == 0;

        if (strcmp(who->cell, state->cell) == 0 && (damaged || own))
            name_put(state, clu__holder_path(state, who->kind, who->name, arena),
                     ch_holder_text(at, arena));
    }
}

static const char *source_of(const struct clu_recover_options *options)
{
    return options->source ? options->source : options->dir;
}

static CH_WAITS struct base_status remains_read(struct ch_env *env,
                                                const struct clu_recover_options *options,
                                                struct con_survey *survey,
                                                struct clu_remains *remains)
{
    struct clu_state *state = clu__state_new();

    *remains = (struct clu_remains){ .state = state };
    BASE_TRY(con_survey(env, source_of(options), survey));
    remains->damage = survey->damage ? base_strdup(survey->damage) : NULL;
    remains->has_gap = survey->damage && !survey->corrected;
    if (survey->snapshot_index)
        BASE_TRY(clu__state_restore(state, survey->state));
    BASE_TRY(entries_replay(remains, survey->entries, survey->entry_count, false));
    uint64_t logged = state->version;

    sessions_end(state); /* their locks would hold up the deletions behind a gap */
    clu__str_set(&state->cell, base_bytes_str(options->cell));
    BASE_TRY(entries_replay(remains, survey->stranded, survey->stranded_count, true));
    if (options->roster)
        roster_recall(state, options, remains->has_gap, &survey->arena);
    if (options->agent_dir)
        BASE_TRY(agent_recall(env, options, remains, logged, &survey->arena));
    for (size_t i = 0; options->txserver_dirs && i < options->survivor_count; i++)
        if (options->txserver_dirs[i])
            BASE_TRY(txserver_recall(env, options->txserver_dirs[i], options->survivors[i], remains,
                                     logged, &survey->arena));
    return BASE_STATUS_OK;
}

struct base_status clu_remains_read(struct ch_env *env, const struct clu_recover_options *options,
                                    struct clu_remains *remains)
{
    struct con_survey survey = { 0 };
    struct base_status status = remains_read(env, options, &survey, remains);

    remains->level = clu__state_level(remains->state); /* also if a later entry is unreadable */
    con_survey_free(&survey);
    return base_status_wrap(status, "read the clustermaster's log in %s", source_of(options));
}

void clu_remains_free(struct clu_remains *remains)
{
    if (remains->state)
        clu__state_free(remains->state);
    free(remains->damage);
    *remains = (struct clu_remains){ 0 };
}

struct base_bytes clu_remains_name(const struct clu_remains *remains, const char *path)
{
    const struct clu_node *node = clu__node_find(remains->state, path);

    return node ? base_buf_bytes(&node->value) : BASE_BYTES_EMPTY;
}

const char *clu_remains_pin(const struct clu_remains *remains, const char *job, uint32_t index)
{
    const struct clu_pin *pin = clu__pin_find(remains->state, job, index);

    return pin ? pin->machine : NULL;
}

const char *clu_remains_next_machine(const struct clu_remains *remains, const char *after)
{
    struct clu_machine *machine =
        after ? RB_NEXT(clu_machines, NULL, clu__machine_find(remains->state, after))
              : RB_MIN(clu_machines, &remains->state->machines);

    return machine ? machine->name : NULL;
}

uint32_t clu_logged_level(struct ch_env *env, const char *dir, const char *cell)
{
    struct clu_recover_options options = { .dir = dir, .cell = cell };
    struct clu_remains remains;
    bool is_read = base_status_drop(clu_remains_read(env, &options, &remains)) == BASE_OK;
    /* A gap may hide the rise of the level, and a newer level makes later entries unreadable. */
    bool is_sure = is_read ? !remains.has_gap : remains.level > ch_program_level();
    uint32_t level = is_sure && *remains.state->cell_id ? remains.level : 0;

    clu_remains_free(&remains);
    return level;
}

/* ---- the new state ---- */

static bool survives(const struct clu_recover_options *options, const char *machine)
{
    for (size_t i = 0; i < options->survivor_count; i++)
        if (strcmp(options->survivors[i], machine) == 0)
            return true;
    return false;
}

/* Each survivor is open, and down until its agent reports. */
static void machines_reset(struct clu_state *state, const struct clu_recover_options *options,
                           int64_t now_us, struct base_arena *arena)
{
    const char *lines = clu__holder_path(state, CH_MACHINE, "", arena);
    struct clu_machine *machine, *next;
    struct clu_pin *pin, *next_pin;
    struct clu_task *task;

    if (!clu__machine_find(state, options->survivors[0]))
        clu__machine_set(clu__machine_make(state, base_bytes_str(options->survivors[0])),
                         CLU_NEW(arena, Machine, machine));
    RB_FOREACH_SAFE(machine, clu_machines, &state->machines, next)
    {
        while ((task = RB_MIN(clu_tasks, &machine->tasks))) {
            clu__change(state);
            clu__task_take_off(state, task, now_us);
        }
        machine->up = false;
        machine->mode = CLU_MACHINE(OPEN);
        machine->until_us = 0;
        clu__machine_publish(state, machine);
        if (!survives(options, machine->name))
            clu__machine_remove(state, machine);
    }
    RB_FOREACH_SAFE(pin, clu_pins, &state->pins, next_pin)
    if (!survives(options, pin->machine))
        clu__pin_drop(state, pin);
    for (struct clu_node *node = clu__node_from(state, lines), *after;
         node && strncmp(node->path, lines, strlen(lines)) == 0; node = after) {
        after = clu__node_next(node);
        if (!survives(options, node->path + strlen(lines)))
            clu__node_remove(state, node);
    }
}

/* The other survivors' clustermasters belong to the old group. Their machines may get seats again,
 * and each new seat has an empty directory. */
static void other_seats_take(struct clu_state *state, const struct clu_recover_options *options,
                             struct base_arena *arena)
{
    for (size_t i = 1; i < options->survivor_count; i++) {
        const char *path = clu__holder_path(state, CH_MACHINE, options->survivors[i], arena);
        const struct clu_node *line = clu__node_find(state, path);
        struct ch_holder holder;

        if (!line || !ch_holder_parse(base_buf_bytes(&line->value), &holder) || !holder.seat)
            continue;
        holder.seat = 0;
        name_put(state, path, ch_holder_text(&holder, arena));
    }
}

static void group_pin(struct clu_state *state, const struct clu_recover_options *options)
{
    for (uint32_t i = 0; i < CON_MEMBERS_MAX; i++) {
        struct clu_pin *pin = clu__pin_find(state, options->group_job, i);

        if (pin && i != options->group_task)
            clu__pin_drop(state, pin);
    }
    /* An existing pin keeps its number, because a higher one would make the directory stale. */
    clu__pin_set(state, options->group_job, options->group_task, options->survivors[0], 0);
}

/* The pinned tasks return before the scheduler runs, or a task without data could take their place.
 * The scheduler places the others in the order of their indexes, so each endpoint gets its task. */
static void pinned_place(struct clu_state *state, int64_t now_us, struct base_arena *arena)
{
    struct clu_pin *pin;

    state->every_limit = 0; /* so that each pin of a job on every machine gets its task */
    clu__every_follow_machine(state, NULL, now_us);
    RB_FOREACH(pin, clu_pins, &state->pins)
    {
        struct clu_task *task = clu__task_find(state, pin->job, pin->index);
        struct clu_machine *machine = clu__machine_find(state, pin->machine);

        if (!task || !machine || !task->job->spec->pinned || task->job->spec->every)
            continue;
        clu__task_move(task, machine);
        task->incarnation = clu__change(state);
        task->generation = task->job->generation;
        task->state = CLU_TASK(ASSIGNED);
        /* Without this name a new task would found the job's groups again (consensus/tasks.h). */
        const char *founder = base_arena_printf(arena, "/%s/groups/%s", state->cell, pin->job);

        if (!clu__node_find(state, founder))
            name_put(state, founder, "recovered");
    }
}

static void state_renew(struct clu_state *state, const struct clu_recover_options *options,
                        uint64_t version_seen, int64_t now_us, struct base_arena *arena)
{
    const char *version = base_arena_printf(arena, CH_VERSION_NAME, state->cell);

    /* An earlier jump may have been lost with a damaged snapshot. */
    state->version = MAX(state->version, version_seen) + VERSION_JUMP;
    names_remove(state, cell_path(state, "joins/", arena)); /* a token may have been used */
    if (clu__state_level(state) < ch_program_level())
        name_put(state, base_arena_printf(arena, CH_LEVEL_NAME, state->cell),
                 base_arena_printf(arena, "%u", ch_program_level()));
    if (clu__node_find(state, version)) /* an upgrade ends here */
        name_put(state, version, ch_version());
    if (options->survivor_count == 0)
        return;
    if (options->group_job)
        group_pin(state, options);
    machines_reset(state, options, now_us, arena);
    other_seats_take(state, options, arena);
    pinned_place(state, now_us, arena);
}

/* The counter has just jumped, so no earlier recovery has had this id. The txservers count their
 * retention back from the time, and one that is too early is unsafe. So the log corrects a host
 * whose clock is behind. */
static void recovery_announce(const struct clu_remains *remains, int64_t now_us,
                              struct base_arena *arena)
{
    struct clu_state *state = remains->state;

    name_put(state, base_arena_printf(arena, CH_RECOVERED_NAME, state->cell),
             base_arena_printf(arena, "%" PRIu64 " %" PRId64, state->version,
                               MAX(now_us, remains->last_change_us)));
}

struct base_status clu_master_recover(struct ch_env *env, const struct clu_recover_options *options)
{
    struct con_survey survey = { 0 };
    struct clu_remains remains;
    struct base_buf snapshot = { 0 };
    struct base_status status = remains_read(env, options, &survey, &remains);

    if (!base_failed(status)) {
        state_renew(remains.state, options, remains.version_seen, ch_wall_us(env), &survey.arena);
        recovery_announce(&remains, ch_wall_us(env), &survey.arena);
        clu__state_save(remains.state, &snapshot);
        con_survey_replace(&survey, base_buf_bytes(&snapshot));
        status = con_recover(env, options->dir, &survey,
                             &(struct con_recovery){ .self = options->self }, NULL);
    }
    base_buf_free(&snapshot);
    clu_remains_free(&remains);
    con_survey_free(&survey);
    return base_status_wrap(status, "recover the clustermaster's log in %s", options->dir);
}
