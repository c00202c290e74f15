/* masters.c: strata masters shows and changes the two groups of masters (see group.h).
 *
 * Clustermasters are machines of the cell's file, blockmasters are tasks of a job. A new one joins
 * its group by itself, first as a learner; this command starts it and waits until it votes. A
 * removed member never comes back under its old name, so its folder is put aside.
 *
 * In a fleet the leading clustermaster chooses the machines, and this command only says how
 * many. */
#include <inttypes.h>
#include <string.h>

#include "cluster.h"
#include "common/group.h"
#include "etcd.h"

enum { JOIN_MS = 30000, PLACED_MS = 3000, POLL_MS = 50, SAFE = 3 };

static const char clusters[] = "clustermaster", blocks[] = "blockmaster";

/* ---- looking ---- */

static CH_WAITS void clustermasters_view(struct cli *cli, struct cli_group *view)
{
    *view = (struct cli_group){ .name = clusters, .count = cli->cell.master_count };
    for (size_t i = 0; i < view->count; i++) {
        const char *machine = cli->cell.masters[i], *address = cli_master_address(cli, machine);

        view->members[i] =
            (struct cli_member){ .target = address, .address = address, .machine = machine };
    }
    cli_group_ask(cli, view);
}

static CH_WAITS struct base_status blockmasters_view(struct cli *cli, struct cli_group *view)
{
    *view = (struct cli_group){ .name = blocks };
    BASE_TRY(cli_group_add_job(cli, blocks, &cli->arena, view));
    cli_group_ask(cli, view);
    return BASE_STATUS_OK;
}

/* Without --json it prints the rows too, in lines without heads. */
static CH_WAITS struct cli_table etcd_masters_show(struct cli *cli)
{
    static const struct cli_table_column columns[] = {
        { NULL, "member" }, { NULL, "machine" }, { NULL, "role" }, { 0 }
    };
    struct cli_table table = cli_table_of(&cli->arena, columns);
    CLI_PB(ListMachinesReply) *machines = NULL;
    bool led = base_status_drop(cli_machines_list(cli, CLI_CALL_MS, &machines)) == BASE_OK;

    if (!cli->json)
        printf("the cluster's state is in %s; the clustermasters:\n", cli->cell.state);
    for (size_t i = 0; i < cli->cell.master_count; i++) {
        const char *address = cli_master_address(cli, cli->cell.masters[i]);
        const char *role = led && strcmp(address, ch_leader_address(cli->master)) == 0 ? "leader"
                           : cli_serving(cli, address)                                 ? "standby"
                                                                                       : "silent";

        cli_table_row(&table, (const char *[]){ address, cli->cell.masters[i], role });
        if (!cli->json)
            printf("%s  %s  %s\n", address, cli->cell.masters[i], role);
    }
    if (!led && cli_is_fleet(cli))
        fprintf(
            cli_remarks(cli),
            "none leads; on one of these machines, strata masters etcd tests the way to etcd\n");
    return table;
}

static CH_WAITS int show(struct cli *cli, const struct cli_args *args)
{
    struct cli_group view;
    struct cli_table first;

    if (*cli->cell.state) {
        first = etcd_masters_show(cli);
    } else {
        clustermasters_view(cli, &view);
        first = cli_group_table(cli, "CLUSTERMASTER", &view);
        if (!cli->json)
            cli_table_print(&first, stdout);
    }
    if (!cli->json)
        printf("\n");
    struct base_status status = blockmasters_view(cli, &view);
    struct cli_table second = cli_group_table(cli, "BLOCKMASTER", &view);

    if (cli->json)
        cli_json_show(json_pack("{so so so}", "etcd",
                                cli_json_text(*cli->cell.state ? cli->cell.state : NULL),
                                "clustermasters", cli_table_json(&first), "blockmasters",
                                base_failed(status) ? json_null() : cli_table_json(&second)));
    else if (view.count > 0)
        cli_table_print(&second, stdout);
    return cli_exit(cli, status);
}

static size_t voters(const struct cli_group *view)
{
    size_t count = 0;

    for (size_t i = 0; i < view->count; i++) {
        const CON_PB(GetGroupReply__MemberState) *state =
            cli_group_state(view, view->members[i].target);

        count += state && state->member->voter;
    }
    return view->told && view->told->joint && count == view->count ? count - 1 : count;
}

const char *cli_clustermasters_missing(struct cli *cli)
{
    struct cli_group view;

    if (*cli->cell.state || cli->cell.master_count <= 1)
        return NULL;
    clustermasters_view(cli, &view);
    if (voters(&view) >= view.count)
        return NULL;
    return base_arena_printf(&cli->arena, "clustermasters: %zu of %zu have joined", voters(&view),
                             view.count);
}

const char *cli_masters_missing(struct cli *cli)
{
    const char *text = cli_clustermasters_missing(cli);
    struct cli_group view;

    if (text)
        return text;
    if (base_status_drop(blockmasters_view(cli, &view)) != BASE_OK)
        return "the clustermaster";
    if (view.count > 1 && voters(&view) < view.count)
        return base_arena_printf(&cli->arena, "blockmasters: %zu of %zu have joined", voters(&view),
                                 view.count);
    return NULL;
}

/* ---- changing ---- */

/* In a fleet this command cannot put a removed blockmaster's folder aside. */
static struct base_status removed_check(const struct cli_member *member)
{
    const char *index = strrchr(member->target, '/');

    if (!member->reply || !member->reply->removed)
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "%s has started with the log of the member that was removed. On machine "
        "%s, delete DIR/machines/%s/agent/tasks/%s%s. Then: strata kill %s%s",
        member->target, member->machine, member->machine, blocks, index, blocks, index);
}

/* Waits until the group says that `target` votes. */
static CH_WAITS struct base_status voter_wait(struct cli *cli, const char *group,
                                              const char *target)
{
    ch_time deadline = ch_in(cli->env, JOIN_MS * CH_MS);

    do {
        struct cli_group view;
        const CON_PB(GetGroupReply__MemberState) * state;

        if (strcmp(group, clusters) == 0)
            clustermasters_view(cli, &view);
        else
            base_status_drop(blockmasters_view(cli, &view));
        state = cli_group_state(&view, target);
        if (state && state->member->voter && !view.told->joint)
            return BASE_STATUS_OK;
        if (view.count > 0 && strcmp(group, blocks) == 0)
            BASE_TRY(removed_check(&view.members[view.count - 1]));
    } while (cli_poll(cli, POLL_MS, deadline));
    return base_status_make(
        BASE_DEADLINE_EXCEEDED,
        "%s has started but does not vote yet; strata masters shows when it does", target);
}

static CH_WAITS struct base_status clustermaster_add(struct cli *cli, const char *name)
{
    const struct clu_cluster_machine *machine = cli_machine_find(cli, name);

    if (!machine)
        return base_status_make(
            BASE_NOT_FOUND, "the cluster has no machine %s; strata machine list shows them", name);
    if (!cli_has_master(cli, name)) {
        if (cli->cell.master_count == CLI_MASTERS_MAX)
            return base_status_make(BASE_FAILED_PRECONDITION, "a group has at most %d members",
                                    CLI_MASTERS_MAX);
        if (!cli_port_free(machine->address, cli->cell.master_port))
            return base_status_make(BASE_UNAVAILABLE, "port %d on %s is taken",
                                    cli->cell.master_port, machine->address);
        cli->cell.masters[cli->cell.master_count++] = machine->name;
        BASE_TRY(cli_cell_save(cli));
    }
    BASE_TRY(cli_machine_renew(cli, machine));
    return *cli->cell.state ? BASE_STATUS_OK
                            : voter_wait(cli, clusters, cli_master_address(cli, name));
}

static CH_WAITS struct base_status clustermaster_remove(struct cli *cli, const char *name)
{
    const struct clu_cluster_machine *machine = cli_machine_find(cli, name);
    struct cli_group view;
    size_t at = 0;

    if (!machine || !cli_has_master(cli, name))
        return base_status_make(BASE_NOT_FOUND, "machine %s has no clustermaster", name);
    if (cli->cell.master_count == 1)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "this is the last clustermaster; add another first");
    if (!*cli->cell.state) {
        clustermasters_view(cli, &view);
        BASE_TRY(cli_group_remove(cli, &view, cli_master_address(cli, name)));
    }
    while (strcmp(cli->cell.masters[at], name) != 0)
        at++;
    memmove(&cli->cell.masters[at], &cli->cell.masters[at + 1],
            (--cli->cell.master_count - at) * sizeof(cli->cell.masters[0]));
    BASE_TRY(cli_cell_save(cli));
    if (cli_init_alive(cli, name))
        BASE_TRY(cli_machine_renew(cli, machine));
    return cli_put_aside(cli,
                         base_arena_printf(&cli->arena, "%s/master", cli_machine_dir(cli, name)));
}

/* Lists the blockmasters. One whose machine was just forgotten is placed within a moment. */
static CH_WAITS struct base_status blockmasters_placed(struct cli *cli, struct cli_group *view)
{
    ch_time deadline = ch_in(cli->env, PLACED_MS * CH_MS);
    bool placed;

    do {
        *view = (struct cli_group){ .name = blocks };
        BASE_TRY(base_status_unless(cli_group_add_job(cli, blocks, &cli->arena, view),
                                    BASE_NOT_FOUND)); /* a witness has none */
        placed = true;
        for (size_t i = 0; i < view->count; i++)
            placed = placed && *view->members[i].machine;
    } while (!placed && cli_poll(cli, POLL_MS, deadline));
    return BASE_STATUS_OK;
}

/* The machine that should get the clustermaster of one that leaves. A machine with a blockmaster is
 * best, because a recovery needs both logs. Next comes one in a zone that would have no
 * clustermaster. NULL: none has room. */
static const char *heir(struct cli *cli, const CLI_PB(ListMachinesReply) * machines,
                        const struct cli_group *blockmasters, const char *leaving)
{
    const char *best = NULL;
    int best_rank = -1;

    for (size_t i = 0; i < machines->n_machines; i++) {
        const CLI_PB(Machine) *machine = machines->machines[i];
        const char *name = cli_str(cli, machine->name);
        bool alone = true, has_blockmaster = false;

        if (!machine->up || machine->mode != CLI_MACHINE(OPEN) || !cli_machine_find(cli, name) ||
            cli_has_master(cli, name))
            continue;
        for (size_t k = 0; k < cli->cell.master_count; k++)
            alone = alone && (strcmp(cli->cell.masters[k], leaving) == 0 ||
                              strcmp(cli_machine_find(cli, cli->cell.masters[k])->zone,
                                     cli_str(cli, machine->zone)) != 0);
        for (size_t k = 0; k < blockmasters->count; k++)
            has_blockmaster |= strcmp(blockmasters->members[k].machine, name) == 0;
        int rank = 2 * has_blockmaster + alone;

        if (rank > best_rank) {
            best = name;
            best_rank = rank;
        }
    }
    return best;
}

static CH_WAITS struct base_status unseated_wait(struct cli *cli, const char *name)
{
    ch_time deadline = ch_in(cli->env, 2 * JOIN_MS * CH_MS);

    while (cli_has_master(cli, name)) {
        if (!cli_poll(cli, 4 * POLL_MS, deadline))
            return base_status_make(BASE_DEADLINE_EXCEEDED,
                                    "machine %s still has a clustermaster; strata status says why",
                                    name);
        base_status_drop(cli_cell_refresh(cli));
    }
    return BASE_STATUS_OK;
}

static CH_WAITS int count_set(struct cli *cli, const struct cli_args *args)
{
    const char *count = args->words[0];
    struct base_status status;

    if (strlen(count) != 1 || !strchr("357", *count))
        return cli_usage(args, "the count must be 3, 5 or 7");
    status = cli_name_set(
        cli, base_arena_printf(&cli->arena, "/%s/settings/clustermasters", cli->cell.cell),
        base_bytes_str(count));
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("the cluster will have %s clustermasters when it has as many machines\n", count);
    return CLI_OK;
}

struct base_status cli_master_replace(struct cli *cli, const char *name)
{
    CLI_PB(ListMachinesReply) *machines = NULL;
    struct cli_group blockmasters;
    const char *next;

    if (cli_is_fleet(cli))
        return unseated_wait(cli, name);
    if (!cli_has_master(cli, name))
        return BASE_STATUS_OK;
    BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &machines));
    BASE_TRY(blockmasters_placed(cli, &blockmasters));
    next = heir(cli, machines, &blockmasters, name);
    if (next) {
        BASE_TRY(clustermaster_add(cli, next));
        printf("  machine %s has a clustermaster now\n", next);
    }
    return clustermaster_remove(cli, name);
}

/* Adds `by` to the job's number of tasks; *tasks is the new number. */
static CH_WAITS struct base_status blockmasters_scale(struct cli *cli, int by, uint32_t *tasks)
{
    CLI_PB(JobSpec) * spec;

    BASE_TRY(cli_job_get(cli, blocks, &spec));
    if (by > 0 && spec->tasks >= cli->cell.machine_count)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "each machine has a blockmaster already, and the cluster has %s",
                                cli_counted(&cli->arena, cli->cell.machine_count, "machines"));
    *tasks = spec->tasks = (uint32_t)((int)spec->tasks + by);
    return cli_job_update(cli, spec);
}

static CH_WAITS struct base_status blockmaster_add(struct cli *cli)
{
    uint32_t tasks = 0;

    BASE_TRY(blockmasters_scale(cli, 1, &tasks));
    return voter_wait(
        cli, blocks,
        base_arena_printf(&cli->arena, "/%s/%s/%" PRIu32, cli->cell.cell, blocks, tasks - 1));
}

/* Removes the last task, because a job's tasks are numbered without gaps. */
static CH_WAITS struct base_status blockmaster_remove(struct cli *cli)
{
    struct cli_group view;
    uint32_t tasks = 0;

    BASE_TRY(blockmasters_view(cli, &view));
    if (view.count < 2)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "this is the last blockmaster; add another first");
    const struct cli_member *last = &view.members[view.count - 1];

    BASE_TRY(cli_group_remove(cli, &view, last->target));
    BASE_TRY(blockmasters_scale(cli, -1, &tasks));
    ch_time deadline = ch_in(cli->env, CLI_CALL_MS * CH_MS);

    while (*last->address && cli_serving(cli, last->address) && cli_poll(cli, POLL_MS, deadline))
        continue; /* until its agent has stopped it */
    if (!*last->machine)
        return BASE_STATUS_OK;
    return cli_put_aside(cli,
                         base_arena_printf(&cli->arena, "%s/agent/tasks/%s/%" PRIu32,
                                           cli_machine_dir(cli, last->machine), blocks, tasks));
}

/* `to`: a machine or member; NULL: the member that has most of the log. */
static CH_WAITS struct base_status lead_move(struct cli *cli, const char *group, const char *to)
{
    struct cli_group view;

    if (strcmp(group, clusters) == 0)
        clustermasters_view(cli, &view);
    else
        BASE_TRY(blockmasters_view(cli, &view));
    for (size_t i = 0; to && i < view.count; i++)
        if (strcmp(view.members[i].machine, to) == 0)
            to = view.members[i].target;
    return cli_group_move_lead(cli, &view, to);
}

static CH_WAITS struct base_status change(struct cli *cli, const char *what, const char *group,
                                          const char *machine)
{
    bool cluster = strcmp(group, clusters) == 0;

    if (strcmp(what, "move-lead") == 0)
        return cluster && *cli->cell.state
                   ? base_status_make(BASE_FAILED_PRECONDITION,
                                      "the leader is chosen in %s and cannot be moved",
                                      cli->cell.state)
                   : lead_move(cli, group, machine);
    if (cluster && cli_is_fleet(cli))
        return base_status_make(
            BASE_FAILED_PRECONDITION,
            "this cluster chooses the machines itself: strata masters count says "
            "how many, and strata machine drain moves one away");
    if (strcmp(what, "add") == 0)
        return cluster ? clustermaster_add(cli, machine) : blockmaster_add(cli);
    return cluster ? clustermaster_remove(cli, machine) : blockmaster_remove(cli);
}

/* Whether `remove` needs no question. A fleet refuses it for clustermasters anyway. */
static CH_WAITS bool is_spare(struct cli *cli, const char *group)
{
    CLI_PB(JobSpec) * spec;

    if (strcmp(group, clusters) == 0)
        return cli->cell.master_count > SAFE || cli_is_fleet(cli);
    return base_status_drop(cli_job_get(cli, blocks, &spec)) == BASE_OK && spec->tasks > SAFE;
}

/* The verbs add, remove and move-lead. */
static CH_WAITS int masters_change(struct cli *cli, const struct cli_args *args)
{
    const char *what = strchr(args->command->name, ' ') + 1, *group = clusters, *machine = NULL;
    bool move = strcmp(what, "move-lead") == 0;
    char **word = args->words;
    struct ch_file *lock = NULL;
    struct base_status status;

    if (*word && (strcmp(*word, clusters) == 0 || strcmp(*word, blocks) == 0))
        group = strcmp(*word++, blocks) == 0 ? blocks : clusters;
    if (*word)
        machine = *word++;
    if (*word)
        return cli_usage(args, "unexpected argument \"%s\"", *word);
    if (!move && (group == clusters) != (machine != NULL))
        return cli_usage(args, "name either a machine or blockmaster");
    if (strcmp(what, "remove") == 0 &&
        !cli_agreed(cli_has(args, "--yes") || is_spare(cli, group),
                    "with fewer than %d %ss the cluster stops when one more is lost", SAFE, group))
        return CLI_FAILED;
    status = cli_lock(cli, &lock);
    if (!base_failed(status)) {
        status = change(cli, what, group, machine);
        ch_file_close(lock);
    }
    return base_failed(status) ? cli_fail(cli, status) : show(cli, args);
}

const struct cli_command cli_master_commands[] = {
    { "masters", NULL, "Show the clustermasters and blockmasters, and which of them lead",
      "masters", show, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_JSON) },
    { "masters add", "[clustermaster|blockmaster] [MACHINE]",
      "Add a clustermaster on a machine of a local cluster, or a blockmaster", "masters add m4",
      masters_change, CLI_CLUSTER },
    { "masters remove", "[clustermaster|blockmaster] [MACHINE]",
      "Remove the clustermaster of a machine, or the last blockmaster", "masters remove m4",
      masters_change, CLI_CLUSTER, CLI_FLAGS(CLI_FLAG_YES) },
    { "masters move-lead", "[clustermaster|blockmaster] [MACHINE]",
      "Transfer the leadership of a Raft group", "masters move-lead blockmaster m2", masters_change,
      CLI_CLUSTER,
      .details = "Without MACHINE, the member with the longest log becomes the leader." },
    { "masters count", "3|5|7", "Set the number of clustermasters of a cluster on several hosts",
      "masters count 5", count_set, CLI_SECURED },
    { "masters etcd", NULL, "Test or change how the clustermasters reach etcd",
      "masters etcd --etcd-cert client.pem --etcd-key client.key", cli_etcd_command,
      CLI_SECURED | CLI_THIS_HOST, CLI_FLAGS(CLI_ETCD_FLAGS),
      .details = "Run it on one machine with a clustermaster. A change is tested against etcd "
                 "first. Then all clustermasters get it, and restart." },
    { 0 },
};
