/* clients.c: the calls whose latency counts. They begin on a schedule, and are timed from there, so
 * a master that stalls delays many. Most ask for a file's layout. One in ten makes a file, adds a
 * block and deletes it. One in a hundred asks for space, and one in a thousand for the status. */
#include "world.h"

struct visit {
    struct ch_client *master;
    size_t number;
    ch_time since;
    struct base_arena arena;
};

static CH_WAITS void *call(struct visit *v, const struct ch_method *method, const void *request)
{
    struct ch_call_options options = { .wait_for_ready = true };
    void *reply;
    struct base_status status =
        ch_client_call(v->master, method, request, &options, &v->arena, &reply);
    if (!ch_cancelled())
        bench_must(status);
    ch_observe(w.calls, (uint64_t)(ch_sim_now(w.sim) - v->since));
    v->since = ch_sim_now(w.sim);
    return base_status_drop(status) == BASE_OK ? reply : NULL;
}

static CH_WAITS void make_file(struct visit *v)
{
    BLK_PB(OpenAppendRequest) *open = BLK_NEW(&v->arena, OpenAppendRequest, open_append_request);
    BLK_PB(ExtendRequest) *extend = BLK_NEW(&v->arena, ExtendRequest, extend_request);
    BLK_PB(DeleteRequest) *del = BLK_NEW(&v->arena, DeleteRequest, delete_request);
    open->path = del->path =
        ch_data_str(base_arena_printf(&v->arena, "/new/%lld", (long long)v->since));
    open->create = true;
    const BLK_PB(OpenAppendReply) *opened = call(v, BLK_MASTER(OPEN_APPEND), open);
    if (!opened)
        return;
    extend->file = opened->file;
    extend->epoch = opened->epoch;
    extend->want_block = true;
    call(v, BLK_MASTER(EXTEND), extend);
    call(v, BLK_MASTER(DELETE), del);
}

static void visit_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct visit *v = arg;
    if (v->number % 10 == 0) {
        make_file(v);
    } else if (v->number % 100 == 1) {
        call(v, BLK_MASTER(GET_SPACE), BLK_NEW(&v->arena, GetSpaceRequest, get_space_request));
    } else if (v->number % 1000 == 2) {
        call(v, BLK_MASTER(GET_STATUS), BLK_NEW(&v->arena, GetStatusRequest, get_status_request));
    } else {
        BLK_PB(GetLayoutRequest) *request =
            BLK_NEW(&v->arena, GetLayoutRequest, get_layout_request);
        size_t file = blk__mix(v->number) % (w.blocks / BLOCKS_A_FILE);
        request->path = ch_data_str(base_arena_printf(&v->arena, FILE_PATH, file % TABLES, file));
        const BLK_PB(GetLayoutReply) *layout = call(v, BLK_MASTER(GET_LAYOUT), request);
        BASE_ASSERT(!layout || layout->n_blocks == BLOCKS_A_FILE);
        for (size_t i = 0; layout && i < BLOCKS_A_FILE; i++)
            BASE_ASSERT(layout->blocks[i]->id == 1 + file * BLOCKS_A_FILE + i);
    }
    base_arena_free(&v->arena);
    free(v);
}

/* One visit for each machine every two seconds. */
int clients_main(struct ch_env *env, void *unused)
{
    CH_FIBER_ENTRY();
    struct ch_client *master = ch_client_new(env, MASTER, &(struct ch_client_options){ 0 });
    struct ch_gate gate;
    ch_time due = ch_now(env);
    ch_gate_init(&gate, env, "clients");
    for (size_t number = 0; ch_sleep_until(env, due) == CH_TIMEOUT; number++) {
        struct visit *v = malloc(sizeof *v);
        *v = (struct visit){ master, number, due };
        bench_must(ch_gate_spawn(&gate, "visit", visit_main, v));
        due += 2 * CH_S / (ch_time)w.machine_count;
    }
    ch_gate_stop(&gate);
    ch_client_free(master);
    return 0;
}
