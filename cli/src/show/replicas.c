/* replicas.c: how many replicas blockstore's blocks have, and how many they lack. */
#include <inttypes.h>

#include "cli.h"
#include "strata/blockstore/v1/blockstore.strata.h"

#define BLK_PB(Type) Strata__Blockstore__V1__##Type
#define BLK_STATUS                                  \
    (&strata__blockstore__v1__block_master__service \
          .methods[STRATA__BLOCKSTORE__V1__BLOCK_MASTER__GET_STATUS])

enum { ASK_MS = 1000 };

/* Asks each blockmaster. Only the leader answers; the others refuse. */
static CH_WAITS const BLK_PB(GetStatusReply) *
    status_get(struct cli *cli, const CLI_PB(ListTasksReply) * tasks)
{
    BLK_PB(GetStatusRequest) request = STRATA__BLOCKSTORE__V1__GET_STATUS_REQUEST__INIT;

    for (size_t i = 0; i < tasks->n_tasks; i++) {
        const CLI_PB(Task) *task = tasks->tasks[i];
        void *reply = NULL;

        if (!base_bytes_eq_str(ch_bytes_of(task->job), "blockmaster") || task->endpoint.len == 0)
            continue;
        if (base_status_drop(cli_call(cli, cli_str(cli, task->endpoint), BLK_STATUS, &request,
                                      ASK_MS, &reply)) == BASE_OK)
            return reply;
    }
    return NULL;
}

int64_t cli_blocks_left(struct cli *cli, const CLI_PB(ListTasksReply) * tasks,
                        const struct cli_machine *machine)
{
    const BLK_PB(GetStatusReply) *got = status_get(cli, tasks);
    int64_t left = -1;

    for (size_t i = 0; got && i < got->n_servers; i++) {
        const BLK_PB(ServerStatus) *server = got->servers[i];

        if (server->leaving && base_bytes_eq_str(ch_bytes_of(server->machine), machine->name))
            left = (left < 0 ? 0 : left) + (int64_t)server->blocks_left;
    }
    return left;
}

const char *cli_replicas_missing(struct cli *cli, const CLI_PB(ListTasksReply) * tasks)
{
    const BLK_PB(GetStatusReply) *got = status_get(cli, tasks);
    size_t live = 0, running = 0;

    if (!got)
        return "no blockmaster leads";
    for (size_t i = 0; i < got->n_servers; i++)
        live += got->servers[i]->live && got->servers[i]->heard_ms_ago >= 0;
    for (size_t i = 0; i < tasks->n_tasks; i++)
        running += tasks->tasks[i]->healthy &&
                   base_bytes_eq_str(ch_bytes_of(tasks->tasks[i]->job), "blockserver");
    if (live < running)
        return "the blockmaster has not heard all blockservers";
    return live > 1 && got->bytes_at_risk > 0 && got->failures_survived == 0
               ? "some blocks have only one copy"
               : NULL;
}

const char *cli_replicas_text(struct cli *cli, const CLI_PB(ListTasksReply) * tasks)
{
    const BLK_PB(GetStatusReply) *got = status_get(cli, tasks);

    if (!got)
        return NULL;
    const char *text = base_arena_printf(
        &cli->arena, "blocks: %" PRIu64 " of %" PRIu64 " copies of full blocks are there",
        got->replicas_held, got->replicas_wanted);
    if (got->bytes_at_risk > 0)
        text = base_arena_printf(&cli->arena, "%s; %" PRIu64 " KiB have had too few for %.1f s",
                                 text, got->bytes_at_risk >> 10, (double)got->at_risk_ms / 1000);
    else if (got->replicas_wanted > 0)
        text = base_arena_printf(&cli->arena, "%s; disks that may fail without loss: %" PRIu32,
                                 text, got->failures_survived);
    if (got->blocks_growing_short > 0)
        text = base_arena_printf(&cli->arena,
                                 "%s; %" PRIu64 " blocks still grow on fewer servers than wanted",
                                 text, got->blocks_growing_short);
    return text;
}
