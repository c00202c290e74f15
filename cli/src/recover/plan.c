/* plan.c: see plan.h. */
#include "plan.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/schedule.h"
#include "chassis/chosen.h"
#include "chassis/levels.h"
#include "chassis/version.h"
#include "clustermgr/credentials.h"
#include "consensus/entry.h"
#include "dialogue.h"
#include "common/level.h"
#include "hosts.h"
#include "grpc/health/v1/health.strata.h"
#include "txlayer/recovery.h"

#define REFUSE(...) base_status_make(BASE_FAILED_PRECONDITION, __VA_ARGS__)
#define RESTORE "restore a backup into a new cluster"

enum { RESTART_MS = 10000, POLL_MS = 200 };
enum { ASK_MS = 2000, NOTE_MAX = 1 << 20, FILES_SHOWN = 10 };

bool cli_recovery_is_missing(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

/* ---- the note ---- */

struct base_status cli_recovery_resume(struct cli *cli, struct cli_recovery *plan)
{
    struct base_buf text = { 0 };
    struct base_status status =
        ch_file_read_all(cli->env, cli_path(cli, CLI_RECOVERY_STOPPED), NOTE_MAX, &text);
    bool stopped = status.code != BASE_NOT_FOUND;

    if (!stopped) {
        base_status_free(&status);
        status = ch_file_read_all(cli->env, cli_path(cli, CLI_RECOVERY_STARTED), NOTE_MAX, &text);
    }
    char *note = base_bytes_cstr(&cli->arena, base_buf_bytes(&text));

    base_buf_free(&text);
    *plan = (struct cli_recovery){ .lost = "" };
    if (base_failed(status))
        return base_status_unless(status, BASE_NOT_FOUND);
    plan->stage = stopped ? CLI_RECOVERY_REPLACING : CLI_RECOVERY_STARTING;
    plan->safe_before_us = strtoll(note, &note, 10);
    note += strspn(note, " ");
    plan->lost = strsep(&note, "\n");
    return BASE_STATUS_OK;
}

struct base_status cli_recovery_note(struct cli *cli, const struct cli_recovery *plan)
{
    return ch_file_write_all(cli->env, cli_path(cli, CLI_RECOVERY_STOPPED),
                             base_bytes_str(base_arena_printf(&cli->arena, "%" PRId64 " %s\n",
                                                              plan->safe_before_us, plan->lost)));
}

/* ---- machines ---- */

bool cli_recovery_loses(const struct cli_recovery *plan, const char *machine)
{
    for (const char *at = plan->lost; *at; at += *at == ',') {
        size_t len = strcspn(at, ",");

        if (base_bytes_eq_str(base_bytes(at, len), machine))
            return true;
        at += len;
    }
    return false;
}

bool cli_machine_is_here(struct cli *cli, const char *machine)
{
    return !cli_is_fleet(cli) || strcmp(machine, cli->cell.self) == 0;
}

bool cli_port_answers(struct cli *cli, const char *host, int port)
{
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    void *reply;
    enum base_code code = base_status_drop(
        cli_call(cli, base_arena_printf(&cli->arena, "%s:%d", host, port),
                 &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK],
                 &request, ASK_MS, &reply));

    return code != BASE_UNAVAILABLE && code != BASE_DEADLINE_EXCEEDED;
}

bool cli_machine_answers(struct cli *cli, const struct clu_cluster_machine *machine)
{
    struct clu_dir dir = cli_dir(cli);

    if (cli_machine_is_here(cli, machine->name))
        return clu_processes_count(&dir, machine->name, "") > 0;
    return cli_port_answers(cli, machine->address, cli->cell.master_port + 1) ||
           (machine->seat && cli_port_answers(cli, machine->address, cli->cell.master_port));
}

/* An interrupted recovery may just have restarted the machine's agent. */
static CH_WAITS bool survivor_answers(struct cli *cli, const struct cli_recovery *plan,
                                      const struct clu_cluster_machine *machine)
{
    ch_time deadline = ch_in(cli->env, plan->stage == CLI_RECOVERY_NEW ? 0 : RESTART_MS * CH_MS);

    while (!cli_port_answers(cli, machine->address, cli->cell.master_port + 1))
        if (!cli_poll(cli, POLL_MS, deadline))
            return false;
    return true;
}

static CH_WAITS struct base_status machine_check(struct cli *cli, const struct cli_recovery *plan,
                                                 const struct clu_cluster_machine *machine)
{
    const char *name = machine->name;

    if (cli_recovery_loses(plan, name) && cli_is_fleet(cli) && cli_machine_is_here(cli, name))
        return REFUSE("%s is this host; run this command on a machine that survives", name);
    if (cli_recovery_loses(plan, name))
        return cli_machine_answers(cli, machine)
                   ? REFUSE("machine %s still answers, so it is not lost; strata recover says "
                            "what is wrong",
                            name)
                   : BASE_STATUS_OK;
    if (cli_machine_is_here(cli, name) ? cli_recovery_is_missing(cli_machine_dir(cli, name))
                                       : !survivor_answers(cli, plan, machine))
        return REFUSE("machine %s is missing too: bring it back, or add it to --lost", name);
    return BASE_STATUS_OK;
}

/* Lists the survivors. The first one is on this host, and has a clustermaster. */
static CH_WAITS struct base_status survivors_find(struct cli *cli, struct cli_recovery *plan)
{
    const char **names = BASE_NEW_ARRAY(&cli->arena, const char *, cli->cell.machine_count + 1);
    const char *elsewhere = NULL;
    size_t count = 1;

    for (size_t i = 0; i < cli->cell.machine_count; i++) {
        const char *name = cli->cell.machines[i].name;
        bool has_master = cli_has_master(cli, name), here = cli_machine_is_here(cli, name);

        BASE_TRY(machine_check(cli, plan, &cli->cell.machines[i]));
        if (cli_recovery_loses(plan, name))
            continue;
        names[has_master && here && !names[0] ? 0 : count++] = name;
        elsewhere = has_master && !here ? name : elsewhere;
    }
    if (!names[0] && !elsewhere)
        return REFUSE("no machine that is left has a clustermaster, and only its log says where "
                      "the tables are; " RESTORE);
    if (!names[0])
        return REFUSE("run this command on machine %s, which has a clustermaster", elsewhere);
    plan->master.survivors = plan->blocks.survivors = names;
    plan->master.survivor_count = plan->blocks.survivor_count = count;
    return BASE_STATUS_OK;
}

/* ---- the masters' logs ---- */

static const char *master_directory(struct cli *cli, const char *machine)
{
    return clu_master_directory(cli_machine_find(cli, machine)->seat, &cli->arena);
}

static CH_WAITS struct base_status master_find(struct cli *cli, struct clu_recover_options *master)
{
    const char *machine = master->survivors[0], *dir = cli_machine_dir(cli, machine);
    struct base_bytes roster;

    master->dir = base_arena_printf(&cli->arena, "%s/%s", dir, master_directory(cli, machine));
    master->self = cli_master_address(cli, machine);
    master->cell = cli->cell.cell;
    master->agent_dir = cli_agent_dir(cli, machine);
    if (!cli_is_fleet(cli))
        return BASE_STATUS_OK;
    BASE_TRY(clu_credentials_read(cli->env, cli_path(cli, "credentials"), "roster", &cli->arena,
                                  &roster));
    master->roster = base_bytes_cstr(&cli->arena, roster);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status master_log_choose(struct cli *cli, struct cli_recovery *plan)
{
    struct cli_master_logs *logs = &plan->master_logs;

    logs->count = 0;
    for (size_t i = 0; i < plan->master.survivor_count; i++) {
        const char *machine = plan->master.survivors[i];

        if (!cli_has_master(cli, machine))
            continue;
        BASE_ASSERT(logs->count < CON_MEMBERS_MAX);
        logs->all[logs->count++] =
            (struct cli_master_log){ .machine = machine,
                                     .directory = master_directory(cli, machine) };
    }
    BASE_TRY(cli_master_logs_compare(cli, logs));
    plan->master.source = logs->newest.path;
    return BASE_STATUS_OK;
}

/* Only the directories of pinned tasks count. Any other is from a member that has left the group,
 * perhaps before an earlier recovery, and then it does not know which block ids are in use. */
static CH_WAITS struct base_status block_log_choose(struct cli *cli,
                                                    const struct clu_remains *remains,
                                                    struct cli_recovery *plan)
{
    struct cli_master_logs *logs = &plan->block_logs;

    logs->count = 0;
    for (uint32_t i = 0; i < CON_MEMBERS_MAX; i++) {
        const char *machine = clu_remains_pin(remains, "blockmaster", i);

        if (machine && cli_machine_find(cli, machine) && !cli_recovery_loses(plan, machine))
            logs->all[logs->count++] = (struct cli_master_log){
                .machine = base_arena_strdup(&cli->arena, machine),
                .directory =
                    base_arena_printf(&cli->arena, "agent/tasks/blockmaster/%" PRIu32 "/log", i),
                .task = i
            };
    }
    if (logs->count == 0)
        return REFUSE("no machine that is left has a blockmaster, and only its log says what the "
                      "blocks are; " RESTORE);
    BASE_TRY(cli_master_logs_compare(cli, logs));
    uint32_t task = logs->newest.task;

    for (size_t i = 0; i < logs->count; i++) /* the machine keeps a task that it has */
        if (strcmp(logs->all[i].machine, plan->master.survivors[0]) == 0)
            task = logs->all[i].task;
    plan->master.group_job = "blockmaster";
    plan->master.group_task = task;
    plan->blocks.source = logs->newest.path;
    plan->blocks.dir = base_arena_printf(&cli->arena, "%s/tasks/blockmaster/%" PRIu32,
                                         plan->master.agent_dir, task);
    plan->blocks.self =
        base_arena_printf(&cli->arena, "/%s/blockmaster/%" PRIu32, cli->cell.cell, task);
    return BASE_STATUS_OK;
}

/* A machine that joined while this host was away would be forgotten, with its blocks. */
static struct base_status machines_known_check(struct cli *cli, const struct clu_remains *remains,
                                               const struct cli_recovery *plan)
{
    const char *newest = plan->master_logs.newest.machine;

    if (plan->stage != CLI_RECOVERY_NEW || cli_machine_is_here(cli, newest))
        return BASE_STATUS_OK;
    for (const char *name = NULL; (name = clu_remains_next_machine(remains, name));)
        if (!cli_machine_find(cli, name))
            return REFUSE("this host has not heard of machine %s; run this command on machine %s, "
                          "whose clustermaster has",
                          name, newest);
    return BASE_STATUS_OK;
}

static struct base_bytes name_of(struct cli *cli, const struct clu_remains *remains,
                                 const char *path)
{
    return base_bytes_dup(&cli->arena, clu_remains_name(remains, path));
}

/* A newer level also explains a log that cannot be read, so its refusal replaces that error. */
static CH_WAITS struct base_status remains_read(struct cli *cli,
                                                const struct clu_recover_options *master,
                                                struct clu_remains *remains)
{
    struct base_status status = clu_remains_read(cli->env, master, remains);
    struct base_status refusal = ch_level_known(
        "the cluster", remains->level,
        clu_remains_name(remains, base_arena_printf(&cli->arena, CH_VERSION_NAME, cli->cell.cell)));

    if (!base_failed(refusal))
        return status;
    base_status_free(&status);
    return refusal;
}

struct base_status cli_recovery_level_check(struct cli *cli)
{
    for (size_t i = 0; i < cli->cell.master_count; i++) {
        const char *machine = cli->cell.masters[i];
        struct clu_recover_options master = { .survivors = &machine, .survivor_count = 1 };
        struct clu_remains remains;

        if (!cli_machine_is_here(cli, machine))
            continue;
        BASE_TRY(master_find(cli, &master));
        struct base_status status = remains_read(cli, &master, &remains);

        clu_remains_free(&remains);
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status remains_judge(struct cli *cli, const struct clu_remains *remains,
                                                 struct cli_recovery *plan)
{
    struct base_arena *arena = &cli->arena;
    const char *cell = cli->cell.cell;
    struct bak_plan backups = { 0 };

    plan->master_damage = remains->damage ? base_arena_strdup(arena, remains->damage) : NULL;
    plan->master_last_us = remains->last_change_us;
    plan->level = remains->level;
    plan->lacks_root =
        name_of(cli, remains, base_arena_printf(arena, "/%s/tablet/root", cell)).len == 0;
    if (plan->lacks_root && !remains->has_gap && plan->stage == CLI_RECOVERY_NEW)
        return REFUSE("what is left of the clustermaster's log on %s does not say where the tables "
                      "are; " RESTORE,
                      plan->master_logs.newest.machine);
    if (base_status_drop(bak_plan_decode(
            name_of(cli, remains, base_arena_printf(arena, BAK_SCHEDULE_NAME, cell)),
            name_of(cli, remains, base_arena_printf(arena, BAK_RECORD_NAME, cell)), arena,
            &backups)) == BASE_OK)
        plan->backup = cli_recover_backup_text(cli, &backups);
    plan->txserver = -1;
    for (uint32_t i = 0; i < CH_CHOSEN_MAX; i++) {
        const char *machine = clu_remains_pin(remains, CH_CHOSEN_JOB, i);

        if (machine && strcmp(machine, plan->master.survivors[0]) == 0)
            plan->txserver = (int)i;
    }
    BASE_TRY(machines_known_check(cli, remains, plan));
    return block_log_choose(cli, remains, plan);
}

static struct base_status kind_check(struct cli *cli)
{
    bool zones = *cli->cell.zones;

    for (size_t i = 0; i < cli->cell.roster.count; i++)
        zones |= strcmp(cli->cell.roster.holders[i].identity.cell, cli->cell.cell) != 0;
    if (zones)
        return REFUSE("this is one of several zones. Remove it in another zone with strata zone "
                      "remove, which loses its Bigtable tables, and add a new one; if no other "
                      "zone has all rows, " RESTORE);
    if (*cli->cell.state)
        return REFUSE("the clustermasters' state is in etcd, which this command cannot change. If "
                      "most machines are lost, " RESTORE);
    if (cli->cell.emulator)
        return REFUSE("%s is an emulator's data: empty it, or " RESTORE, cli->dir);
    return BASE_STATUS_OK;
}

/* The first survivor's txserver is known from its agent's state. */
static CH_WAITS struct base_status txserver_dirs_find(struct cli *cli,
                                                      struct clu_recover_options *master)
{
    static const char below[] = "agent/tasks/txserver";
    const char **dirs = BASE_NEW_ARRAY(&cli->arena, const char *, master->survivor_count);

    for (size_t i = 1; i < master->survivor_count; i++) {
        const char *machine = master->survivors[i];

        if (cli_machine_is_here(cli, machine))
            dirs[i] = base_arena_printf(&cli->arena, "%s/%s", cli_machine_dir(cli, machine), below);
        else
            BASE_TRY(cli_hosts_copy_log(cli, machine, below, &dirs[i]));
    }
    master->txserver_dirs = dirs;
    return BASE_STATUS_OK;
}

struct base_status cli_recovery_logs_choose(struct cli *cli, struct cli_recovery *plan)
{
    struct clu_remains remains;

    BASE_TRY(master_log_choose(cli, plan));
    struct base_status status = remains_read(cli, &plan->master, &remains);

    if (!base_failed(status))
        status = remains_judge(cli, &remains, plan);
    bool has_gap = remains.has_gap;

    clu_remains_free(&remains);
    BASE_TRY(status);
    BASE_TRY(txserver_dirs_find(cli, &plan->master));
    plan->blocks.dry_run = true;
    BASE_TRY(blk_master_recover(cli->env, &plan->blocks, &cli->arena, &plan->report));
    plan->blocks.dry_run = false;
    if (plan->report.last == 0)
        return REFUSE("nothing is left of the blockmaster's log on %s; " RESTORE,
                      plan->block_logs.newest.machine);
    if (plan->stage == CLI_RECOVERY_NEW) /* later the logs no longer show it */
        plan->safe_before_us = has_gap ? 0 : plan->report.safe_before_us;
    return BASE_STATUS_OK;
}

static bool masters_have_majorities(const struct cli_recovery *plan)
{
    return plan->master_logs.has_majority && plan->block_logs.has_majority;
}

struct base_status cli_recovery_plan(struct cli *cli, struct cli_recovery *plan)
{
    BASE_TRY(kind_check(cli));
    BASE_TRY(survivors_find(cli, plan));
    if (cli_is_fleet(cli) && plan->master.survivor_count > 1) /* It cannot upgrade other hosts. */
        BASE_TRY(base_status_wrap(cli_older_machines_check(cli, ch_program_level()),
                                  "on each host that survives, first install this version, and run "
                                  "strata down, strata upgrade offline and strata up"));
    BASE_TRY(master_find(cli, &plan->master));
    BASE_TRY(cli_recovery_logs_choose(cli, plan));
    /* With one master of each kind, the cluster has no other way to go on without a machine. */
    if (plan->stage == CLI_RECOVERY_NEW && masters_have_majorities(plan) &&
        (plan->master_logs.count > 1 || plan->block_logs.count > 1))
        return REFUSE("most clustermasters and most blockmasters survive. Use strata machine "
                      "replace for a lost machine, and strata recover shard for a shard without a "
                      "leader");
    return BASE_STATUS_OK;
}

bool cli_recovery_replaces(const struct cli_recovery *plan)
{
    return plan->stage == CLI_RECOVERY_REPLACING ||
           (plan->stage == CLI_RECOVERY_NEW &&
            (*plan->lost || plan->master_damage || plan->report.damage ||
             !masters_have_majorities(plan) ||
             plan->master.survivor_count == 1 /* its blocks may be damaged */));
}

/* ---- in words ---- */

void cli_recovery_bound_print(struct cli *cli, const struct cli_recovery *plan)
{
    if (plan->safe_before_us > 0)
        printf("Writes that were acknowledged before %s survive, except in the key ranges that the "
               "check at the end names. For Datastore, the time of the database's shard holds if "
               "it is earlier. Later writes may be lost.\n",
               cli_time_text(cli, (uint64_t)plan->safe_before_us));
    else
        printf("Writes of any age may be lost, because the masters' logs do not show what they "
               "lack. The check at the end names the key ranges that it finds damaged.\n");
}

/* Only a running cluster can read METADATA, which says whose files these are. */
static void incomplete_print(struct cli *cli, const struct blk_recover_report *report)
{
    if (report->incomplete_count == 0)
        return;
    printf("Expect damaged key ranges, because these files are incomplete:\n");
    for (size_t i = 0; i < report->incomplete_count && i < FILES_SHOWN; i++) {
        const struct blk_incomplete_file *file = &report->incomplete[i];

        printf("  %s, created at %s, has lost %" PRIu64 " of %s\n", file->path,
               cli_time_text(cli, (uint64_t)file->created_us), file->blocks_lost,
               cli_counted(&cli->arena, file->blocks, "blocks"));
    }
    if (report->incomplete_count > FILES_SHOWN)
        printf("  and %s\n",
               cli_counted(&cli->arena, report->incomplete_count - FILES_SHOWN, "newer files"));
    printf("  Writes in the lost blocks of a commit log (/tablet/log) are lost. An SSTable "
           "(/tablet/sst) is replaced by the files that it was made from, if they survive.\n");
}

void cli_recovery_print(struct cli *cli, const struct cli_recovery *plan)
{
    const struct blk_recover_report *blocks = &plan->report;

    printf("Machines that survive:");
    for (size_t i = 0; i < plan->master.survivor_count; i++)
        printf(" %s", plan->master.survivors[i]);
    printf("\n");
    cli_master_logs_print(cli, &plan->master_logs, "clustermaster");
    if (plan->master_damage)
        printf("  It is damaged: %s\n  The entries before and behind the damage survive.\n",
               plan->master_damage);
    if (plan->lacks_root)
        printf("  It does not say where the tables are. All of them are lost unless the blockstore "
               "has a copy of that record, as it mostly does.\n");
    if (plan->master_last_us)
        printf("  Its last change is of %s.\n", cli_time_text(cli, (uint64_t)plan->master_last_us));
    printf("  Changes of jobs, settings, administrators and credentials that it lacks are lost. "
           "Repeat any revocation.\n");
    cli_master_logs_print(cli, &plan->block_logs, "blockmaster");
    if (blocks->damage)
        printf("  It is damaged: %s\n", blocks->damage);
    if (blocks->has_gap)
        printf("  Files that were written during the gap may be lost, so key ranges may be "
               "damaged.\n");
    if (blocks->skipped)
        printf("  %" PRIu64 " later %s not applied, because the gap may have changed "
               "%s meaning. Expect damaged key ranges, or missing tables.\n",
               blocks->skipped, blocks->skipped == 1 ? "entry is" : "entries are",
               blocks->skipped == 1 ? "its" : "their");
    printf("  It knows %s with %s, of which %" PRIu64 " %s only on lost machines.\n",
           cli_counted(&cli->arena, blocks->files, "files"),
           cli_counted(&cli->arena, blocks->blocks, "blocks"), blocks->blocks_lost,
           blocks->blocks_lost == 1 ? "is" : "are");
    incomplete_print(cli, blocks);
    cli_recovery_bound_print(cli, plan);
    printf("A write that was never acknowledged may take effect.\n");
    if (plan->level < ch_program_level())
        printf("The cluster goes from feature level %u to %u, and there is no way back to its "
               "earlier version.\n",
               plan->level, ch_program_level());
    if (*plan->lost)
        printf("Wipe the lost machines (%s) before they ever start again. They are refused here, "
               "but could form their old majority and serve clients.\n",
               plan->lost);
}

/* The names in a directory that begin with `prefix`, as paths. */
static CH_WAITS size_t paths_list(struct cli *cli, const char *dir, const char *prefix,
                                  char ***paths)
{
    size_t count = 0, kept = 0;

    if (base_status_drop(ch_dir_list(cli->env, dir, &cli->arena, paths, &count)) != BASE_OK)
        return 0;
    for (size_t i = 0; i < count; i++)
        if (strncmp((*paths)[i], prefix, strlen(prefix)) == 0)
            (*paths)[kept++] = base_arena_printf(&cli->arena, "%s/%s", dir, (*paths)[i]);
    return kept;
}

static CH_WAITS void shard_print(struct cli *cli, const char *dir)
{
    struct txn_log_survey log = { 0 };
    struct base_status status = txn_recovery_survey(cli->env, dir, &cli->arena, &log);

    if (base_failed(status)) {
        printf("  %s: %s\n", strrchr(dir, '/') + 1, base_status_text(&status));
        base_status_free(&status);
        return;
    }
    printf("  %s: %s%s\n", strrchr(dir, '/') + 1,
           log.safe_until ? "it keeps the commits before " : "its log gives no such time",
           log.safe_until ? cli_time_text(cli, log.safe_until) : "");
    if (log.damage)
        printf("    Its log is damaged: %s\n", log.damage);
}

static int by_number(const void *a, const void *b)
{
    return strverscmp(*(char *const *)a, *(char *const *)b);
}

/* Only the pinned task's directory counts. Any other is from a txserver that has been replaced. */
void cli_recovery_shards_print(struct cli *cli, const struct cli_recovery *plan)
{
    const char *machine = plan->master.survivors[0];
    const char *dir = base_arena_printf(&cli->arena, "%s/tasks/txserver/%d", plan->master.agent_dir,
                                        plan->txserver);
    char **shards;
    size_t count = plan->txserver < 0 ? 0 : paths_list(cli, dir, "shard-", &shards);

    printf("Each shard that gets no leader is founded again on the data table and a surviving log. "
           "It loses nothing up to the time of its log, here on %s:\n",
           machine);
    if (count)
        qsort(shards, count, sizeof(*shards), by_number);
    for (size_t i = 0; i < count; i++)
        shard_print(cli, shards[i]);
    if (cli->cell.machine_count > 3 || count == 0)
        printf("%s on this machine. The recovery prints its time, if another survivor has a log.\n",
               count ? "Any other shard has no log" : "No shard has a log");
}
