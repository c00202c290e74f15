/* fence.c: keeps the old group of a recovered shard away from the data table (README.md, Y5).
 *
 * Old members that return together could elect a leader before they meet the new group. So the node
 * /CELL/groups/recovered/shard-N holds a term of the new group, in decimal digits, and every
 * txserver reads those nodes before it opens a log. The same watch shows a recovery of the
 * whole cluster (replay.h). */
#include <inttypes.h>
#include <stdlib.h>

#include "consensus/recover.h"
#include "server.h"

enum { NAMES_MS = 2000, NAME_MAX_BYTES = 128 };

/* Old members may also have run all the time, cut off from the others. */
static void run_fence(void *arg)
{
    CH_FIBER_ENTRY();
    struct txn__server *server = arg;
    uint64_t generation = 0;
    while (ch_name_watch_wait(server->recovered, &generation, CH_NEVER) == CH_OK) {
        txn__replay_learn(server);
        for (uint32_t i = 0; i < server->shard_count; i++)
            if (server->shards[i]->log)
                con_log_replaced(server->shards[i]->log, txn__recovered_term(server->shards[i]));
    }
}

struct base_status txn__fence_open(struct txn__server *server, const char *cell)
{
    uint64_t generation = 0;
    server->recovered_name = base_arena_printf(&server->arena, TXN_RECOVERED_NAME, cell);
    server->recovered = ch_name_watch(server->holds.naming, server->recovered_name);
    BASE_TRY(ch_outcome_status(ch_name_watch_wait(server->recovered, &generation, CH_NEVER),
                               "read which shards were recovered"));
    txn__replay_learn(server);
    return ch_gate_spawn(&server->gate, "txn fence", run_fence, server);
}

static void name_of(const struct txn__shard *shard, char name[NAME_MAX_BYTES])
{
    snprintf(name, NAME_MAX_BYTES, "%s/shard-%u", shard->server->recovered_name, shard->index);
}

uint64_t txn__recovered_term(const struct txn__shard *shard)
{
    char name[NAME_MAX_BYTES], digits[24] = "";
    size_t count;
    const struct ch_name_entry *names = ch_name_watch_entries(shard->server->recovered, &count);
    if (count)
        name_of(shard, name);
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i].path, name) == 0)
            snprintf(digits, sizeof(digits), "%.*s", BASE_FMT(names[i].value));
    return strtoull(digits, NULL, 10);
}

bool txn__is_replaced(struct txn__shard *shard)
{
    struct con_log_view view;
    con_log_replaced(shard->log, txn__recovered_term(shard));
    con_log_look(shard->log, &view);
    return view.replaced;
}

void txn__fence_tend(struct txn__shard *shard)
{
    char name[NAME_MAX_BYTES], digits[24];
    if (!shard->log || txn__is_replaced(shard))
        return;
    struct con_log_view view;
    con_log_look(shard->log, &view);
    if (con_generation(view.term) <= con_generation(txn__recovered_term(shard)))
        return;
    name_of(shard, name);
    snprintf(digits, sizeof(digits), "%" PRIu64, view.term);
    base_status_drop(/* the next look tries again */
                     ch_name_set(shard->server->holds.naming, name, base_bytes_str(digits),
                                 CH_NAME_ANY, false, ch_in(shard->env, NAMES_MS * CH_MS), NULL));
}
