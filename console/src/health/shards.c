/* shards.c: see shards.h. It costs one call for each txserver, however many shards there are. */
#include "shards.h"

#include "chassis/scaling.h"
#include "evidence.h"
#include "txlayer/plan.h"

typedef Strata__Txlayer__V1__ListShardsReply shard_list;

/* "txserver/1" in this zone, and "zone-b/txserver/1" in another. */
static const char *task_of(const char *cell, ProtobufCBinaryData target, struct base_arena *arena)
{
    const char *name = base_bytes_cstr(arena, ch_bytes_of(target));
    size_t len = strlen(cell);

    name += *name == '/';
    return strncmp(name, cell, len) == 0 && name[len] == '/' ? name + len + 1 : name;
}

static void txserver_add(CONSOLE_PB(Scaling) * out, const char *cell,
                         const struct console_process *process, const shard_list *list,
                         struct base_arena *arena)
{
    CONSOLE_PB(Txserver) *server = CONSOLE_NEW(arena, Txserver, txserver);

    server->process = ch_data_str(process->name);
    server->machine = ch_data_str(process->machine);
    server->busy = list->busy;
    server->starved = list->starved;
    for (size_t i = 0; i < list->n_kept; i++) {
        const Strata__Txlayer__V1__KeptShard *kept = list->kept[i];
        if (kept->shard >= out->n_shards)
            continue;
        CONSOLE_PB(Shard) *shard = out->shards[kept->shard];
        CONSOLE_PB(ShardMember) *member = CONSOLE_NEW(arena, ShardMember, shard_member);
        const char *leader = task_of(cell, kept->leader, arena);
        bool leads = same(leader, process->name);

        /* A follower may still name the previous leader. */
        if (leads || !shard->leader.len)
            shard->leader = ch_data_str(leader);
        member->process = server->process;
        member->reads = (double)kept->reads;
        BASE_GROW(arena, shard->members, shard->n_members);
        shard->members[shard->n_members++] = member;
        shard->reads += member->reads;
        shard->commits += (double)kept->commits;
        shard->wants_shard |= kept->wants_shard;
        server->keeps++;
        server->leads += leads;
        server->reads += member->reads;
        server->commits += (double)kept->commits;
    }
    out->txservers[out->n_txservers++] = server;
}

CONSOLE_PB(Scaling) * console__shards_sum(const char *cell, const struct console_census *census,
                                          shard_list *const *lists, struct base_arena *arena)
{
    CONSOLE_PB(Scaling) *out = CONSOLE_NEW(arena, Scaling, scaling);

    for (size_t i = 0; i < census->count; i++)
        if (lists[i] && lists[i]->shards <= TXN_PLAN_SHARDS_MAX)
            out->n_shards = MAX(out->n_shards, lists[i]->shards);
    out->shards = BASE_NEW_ARRAY(arena, CONSOLE_PB(Shard) *, out->n_shards);
    for (size_t i = 0; i < out->n_shards; i++) {
        out->shards[i] = CONSOLE_NEW(arena, Shard, shard);
        out->shards[i]->name = ch_data_str(base_arena_printf(arena, "shard-%zu", i));
    }
    out->txservers = BASE_NEW_ARRAY(arena, CONSOLE_PB(Txserver) *, census->count);
    out->silent = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, census->count);
    for (size_t i = 0; i < census->count; i++)
        if (lists[i])
            txserver_add(out, cell, &census->processes[i], lists[i], arena);
        else if (same(census->processes[i].job, "txserver"))
            out->silent[out->n_silent++] = ch_data_str(census->processes[i].name);
    return out;
}

const char *console__scaling_state(struct console_cell *cell, struct base_arena *arena)
{
    struct ch_name_entry entry;
    enum base_code code = base_status_drop(
        ch_name_get(cell->naming, base_arena_printf(arena, CH_SCALING_STATE_NAME, cell->name),
                    ch_in(cell->env, CONSOLE_PROCESS_PATIENCE), arena, &entry));

    if (code != BASE_OK)
        return code == BASE_NOT_FOUND ? "" : NULL;
    return base_bytes_cstr(arena, entry.value);
}

struct base_status console_get_scaling(struct console_cell *cell,
                                       const CONSOLE_PB(GetScalingRequest) * request,
                                       struct base_arena *arena, CONSOLE_PB(Scaling) * *reply)
{
    const struct ch_method *methods = strata__txlayer__v1__placement__service.methods;
    Strata__Txlayer__V1__ListShardsRequest ask = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    struct console_census census;

    BASE_TRY(console_census_take(cell, arena, &census));
    const char *state = console__scaling_state(cell, arena);
    if (!state)
        return base_status_make(BASE_UNAVAILABLE, "the name service does not answer");
    shard_list **lists =
        (void *)console_ask_all(cell, &census, "txserver",
                                &methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS], &ask, arena);
    *reply = console__shards_sum(cell->name, &census, lists, arena);
    (*reply)->state = ch_data_str(state);
    return BASE_STATUS_OK;
}
