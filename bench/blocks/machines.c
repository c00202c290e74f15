/* machines.c: blockservers without bytes. They send heartbeats and obey orders as real ones do, and
 * a copy takes the time that its bytes would. An order that leaves a block short ends the run. */
#include "base/codec.h"
#include "world.h"

enum { HEARTBEAT_MS = 500, SOON_MS = 25, PATIENCE_MS = 1000, UNNOTICED_S = 4 };

struct replica {
    bool there;
    uint64_t generation;
};

static size_t written_count(const struct machine *m)
{
    return m->written.len / sizeof(uint32_t);
}

static uint32_t written_at(const struct machine *m, size_t i)
{
    return base_get_le32(m->written.data + i * sizeof(uint32_t));
}

static void count(struct machine *m, uint64_t block, int more)
{
    w.blocks_with[w.copies[block]]--;
    w.copies[block] = (uint8_t)(w.copies[block] + more);
    w.blocks_with[w.copies[block]]++;
    m->replicas += (uint64_t)more;
}

static int ascending(const void *a, const void *b)
{
    return (base_get_le32(a) > base_get_le32(b)) - (base_get_le32(a) < base_get_le32(b));
}

static struct replica replica_of(const struct machine *m, uint64_t block)
{
    const struct replica *later = blk__ids_get(&m->later, block);
    uint32_t id = (uint32_t)block;
    if (later)
        return *later;
    return (struct replica){ m->written.len && bsearch(&id, m->written.data, written_count(m),
                                                       sizeof id, ascending) };
}

static void replica_set(struct machine *m, uint64_t block, struct replica replica)
{
    count(m, block, replica.there - replica_of(m, block).there);
    struct replica *later = realloc(blk__ids_get(&m->later, block), sizeof *later);
    *later = replica;
    blk__ids_put(&m->later, block, later);
    blk__ids_add(&m->changed, block);
    ch_cond_signal(&m->news);
}

void machine_init(struct machine *m)
{
    size_t i = (size_t)(m - w.machines);
    snprintf(m->name, sizeof m->name, "10.0.%zu.%zu", i / 250, i % 250 + 1);
    snprintf(m->address, sizeof m->address, "%s:7001", m->name);
    snprintf(m->rack, sizeof m->rack, "r%zu", i % w.machine_count / w.rack_size);
    m->node = ch_sim_node(w.sim, m->name, m->name);
    m->news = (struct ch_cond){ 0 };
}

void machine_write(struct machine *m, uint32_t block)
{
    base_buf_put_le32(&m->written, block);
    count(m, block, 1);
}

void machine_kill(struct machine *m)
{
    const struct replica *later;
    ch_sim_kill(m->node);
    w.unnoticed_until = ch_sim_now(w.sim) + UNNOTICED_S * CH_S;
    for (size_t i = 0; i < written_count(m); i++)
        if (!blk__ids_get(&m->later, written_at(m, i)))
            count(m, written_at(m, i), -1);
    for (uint64_t id = 0; (later = blk__ids_from(&m->later, &id)); id++)
        count(m, id, -later->there);
}

void machine_free(struct machine *m)
{
    base_buf_free(&m->written);
    blk__ids_clear(&m->later, free);
    blk__ids_clear(&m->changed, NULL);
}

static CH_WAITS struct base_status serve_copy(void *self, struct ch_call *call, const void *message,
                                              void **reply)
{
    struct machine *m = self;
    const BLK_PB(CopyRequest) *request = message;
    size_t high, low;
    const char *address = base_bytes_cstr(ch_call_arena(call), ch_bytes_of(request->sources[0]));
    BASE_ASSERT(sscanf(address, "10.0.%zu.%zu", &high, &low) == 2);
    const struct machine *source = &w.machines[high * 250 + low - 1];
    m->copy_free_at = MAX(m->copy_free_at, ch_sim_now(w.sim)) +
                      (ch_time)request->length * CH_S / COPY_BYTES_PER_S;
    if (ch_sleep_until(ch_fiber_env(), m->copy_free_at) != CH_TIMEOUT ||
        !ch_sim_running(source->node))
        return base_status_make(BASE_UNAVAILABLE, "the copy broke off");
    BASE_ASSERT(replica_of(source, request->block).there);
    replica_set(m, request->block, (struct replica){ true, request->generation });
    w.copied++;
    *reply = BLK_NEW(ch_call_arena(call), CopyReply, copy_reply);
    return BASE_STATUS_OK;
}

/* ---- heartbeats ---- */

static void report(BLK_PB(HeartbeatRequest) * request, uint64_t block, struct replica replica,
                   struct base_arena *arena)
{
    if (!replica.there) {
        request->gone[request->n_gone++] = block;
        return;
    }
    BLK_PB(ReplicaReport) *out = BLK_NEW(arena, ReplicaReport, replica_report);
    out->block = block;
    out->length = BLOCK_BYTES;
    out->generation = replica.generation;
    out->sealed = true;
    request->replicas[request->n_replicas++] = out;
}

/* Reports up to `most` replicas: the written ones from *next on, then the changed ones. */
static BLK_PB(HeartbeatRequest) *
    build(struct machine *m, size_t *next, size_t most, struct base_arena *arena)
{
    BLK_PB(HeartbeatRequest) *request = BLK_NEW(arena, HeartbeatRequest, heartbeat_request);
    request->server = (uint64_t)(m - w.machines) + 1;
    request->address = ch_data_str(m->address);
    request->machine = ch_data_str(m->name);
    request->rack = ch_data_str(m->rack);
    request->bytes_total = w.disk_bytes;
    request->bytes_free = request->bytes_total - m->replicas * BLOCK_BYTES;
    size_t all = written_count(m) - *next + m->changed.count, left = MIN(all, most);
    request->more = all > most;
    request->replicas = BASE_NEW_ARRAY(arena, BLK_PB(ReplicaReport) *, left);
    request->gone = BASE_NEW_ARRAY(arena, uint64_t, left);
    for (; left > 0 && *next < written_count(m); left--, ++*next)
        if (!blk__ids_get(&m->later, written_at(m, *next)))
            report(request, written_at(m, *next), (struct replica){ true }, arena);
    for (uint64_t id = 0; left > 0 && blk__ids_from(&m->changed, &id); left--) {
        blk__ids_take(&m->changed, id);
        report(request, id, replica_of(m, id), arena);
    }
    return request;
}

static void obey(struct machine *m, const BLK_PB(HeartbeatReply) * reply)
{
    for (size_t i = 0; i < reply->n_remove; i++) {
        uint64_t block = reply->remove[i]->block;
        if (replica_of(m, block).generation == reply->remove[i]->generation)
            replica_set(m, block, (struct replica){ false });
        BASE_ASSERT(w.copies[block] >=
                    (ch_sim_now(w.sim) < w.unnoticed_until ? 1 : BLK_REPLICAS_WANTED));
    }
}

/* Returns whether the next report must be a full one. */
static CH_WAITS bool beat(struct ch_env *env, struct machine *m, struct ch_client *master,
                          bool full)
{
    size_t next = full ? 0 : written_count(m);
    bool slow = full, more = true, want_full = false;
    for (uint64_t id = 0; full && blk__ids_from(&m->later, &id); id++)
        blk__ids_add(&m->changed, id);
    for (uint32_t part = 1; more; part++) {
        struct base_arena arena = { 0 };
        struct ch_call_options options = { .deadline = ch_in(env, PATIENCE_MS * CH_MS) };
        BLK_PB(HeartbeatRequest) *request =
            build(m, &next, slow ? BLK_REPORT_SLOW : BLK_REPORT_MAX, &arena);
        void *answer = NULL;
        request->full = full;
        request->part = full ? part : 0;
        bool ok = base_status_drop(ch_client_call(master, BLK_MASTER(HEARTBEAT), request, &options,
                                                  &arena, &answer)) == BASE_OK;
        const BLK_PB(HeartbeatReply) *reply = answer;
        if (ok)
            obey(m, reply);
        want_full |= !ok || reply->want_full;
        more = ok && request->more;
        slow = ok && reply->slow_down;
        base_arena_free(&arena);
        if (slow)
            (void)!ch_sleep_until(env, ch_in(env, HEARTBEAT_MS * CH_MS));
    }
    return want_full;
}

int machine_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct machine *m = arg;
    struct ch_server *server;
    struct ch_client *master =
        ch_client_new(env, MASTER, &(struct ch_client_options){ .no_retry = true });
    bench_must(ch_server_new(env, &(struct ch_server_options){ .address = m->address }, &server));
    ch_server_handle(server, BLK_SERVER(COPY), serve_copy, m);
    bench_must(ch_server_start(server));
    ch_time next = ch_in(env, (ch_time)ch_random_below(env, HEARTBEAT_MS * CH_MS));
    for (bool full = true; ch_sleep_until(env, next) == CH_TIMEOUT;) {
        next = ch_in(env, HEARTBEAT_MS * CH_MS);
        full = beat(env, m, master, full);
        if (!full && (m->changed.count > 0 || ch_cond_wait(&m->news, next) == CH_OK))
            next = MIN(next, ch_in(env, SOON_MS * CH_MS));
    }
    ch_server_stop(server, ch_now(env));
    ch_client_free(master);
    return 0;
}
