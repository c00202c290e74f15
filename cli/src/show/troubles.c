/* troubles.c: for `strata status`, asks each process of the cell what makes no progress
 * (chassis/trouble.h). All are asked side by side. A process that does not answer within ASK_MS is
 * left out, because the table of tasks shows that already. */
#include <inttypes.h>
#include <string.h>

#include "cli.h"
#include "strata/chassis/v1/process.strata.h"

enum { ASK_MS = 1000, SIDE_BY_SIDE = 64 };

struct process {
    struct cli *cli;
    const char *name, *address;
    Strata__Chassis__V1__ListTroublesReply *reply; /* NULL: it did not answer */
};

static void ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct process *process = arg;
    const struct ch_method *method =
        &strata__chassis__v1__process__service.methods[STRATA__CHASSIS__V1__PROCESS__LIST_TROUBLES];
    Strata__Chassis__V1__ListTroublesRequest request =
        STRATA__CHASSIS__V1__LIST_TROUBLES_REQUEST__INIT;

    if (base_status_drop(cli_call(process->cli, process->address, method, &request, ASK_MS,
                                  &process->reply)) != BASE_OK)
        process->reply = NULL;
}

static void print(const struct process *process)
{
    const Strata__Chassis__V1__ListTroublesReply *reply = process->reply;

    for (size_t i = 0; reply && i < reply->n_troubles; i++) {
        const Strata__Chassis__V1__Trouble *trouble = reply->troubles[i];

        if (trouble->ahead) {
            printf("%s: %.*s: %.*s\n", process->name, BASE_FMT(ch_bytes_of(trouble->what)),
                   BASE_FMT(ch_bytes_of(trouble->why)));
            continue;
        }
        printf("%s: %.*s has made no progress for %" PRIu64 " s: %.*s\n", process->name,
               BASE_FMT(ch_bytes_of(trouble->what)), trouble->for_ms / 1000,
               BASE_FMT(ch_bytes_of(trouble->why)));
    }
}

void cli_troubles_print(struct cli *cli, const CLI_PB(ListMachinesReply) * machines,
                        const CLI_PB(ListTasksReply) * tasks)
{
    size_t count = 0, most = tasks->n_tasks + machines->n_machines + cli->cell.master_count;
    struct process *all = BASE_NEW_ARRAY(&cli->arena, struct process, most);

    for (size_t i = 0; i < cli->cell.master_count; i++)
        all[count++] =
            (struct process){ .name = base_arena_printf(&cli->arena, "clustermaster of %s",
                                                        cli->cell.masters[i]),
                              .address = cli_master_address(cli, cli->cell.masters[i]) };
    for (size_t i = 0; i < machines->n_machines; i++)
        if (machines->machines[i]->up && machines->machines[i]->agent.len)
            all[count++] =
                (struct process){ .name =
                                      base_arena_printf(&cli->arena, "clusteragent of %s",
                                                        cli_str(cli, machines->machines[i]->name)),
                                  .address = cli_str(cli, machines->machines[i]->agent) };
    for (size_t i = 0; i < tasks->n_tasks; i++)
        if (tasks->tasks[i]->endpoint.len)
            all[count++] =
                (struct process){ .name = base_arena_printf(&cli->arena, "%s/%" PRIu32,
                                                            cli_str(cli, tasks->tasks[i]->job),
                                                            tasks->tasks[i]->index),
                                  .address = cli_str(cli, tasks->tasks[i]->endpoint) };
    for (size_t from = 0; from < count; from += SIDE_BY_SIDE) {
        size_t to = from + SIDE_BY_SIDE < count ? from + SIDE_BY_SIDE : count;
        struct ch_gather gather;

        ch_gather_init(&gather, "troubles");
        for (size_t i = from; i < to; i++) {
            all[i].cli = cli;
            ch_gather_add(&gather, ask, &all[i]);
        }
        ch_gather_wait(&gather);
        for (size_t i = from; i < to; i++)
            print(&all[i]);
    }
}
