/* A clustermaster keeps more watches than it can have fibers, and wakes only those that a change
 * concerns. Each watch ends when its client leaves, and when the clustermaster stops or dies. */
#include "chassis/sim.h"
#include "master/master.h"
#include "ok.h"

static struct ch_sim_node *node;
static struct ch_env *master;
static struct ch_client *client;
static struct ch_client_stream *streams[CH_FIBERS_MAX + 100];
static size_t count;
static void (*end)(struct ch_sim_node *node);
static struct base_arena arena;

static CH_WAITS void set(const char *path)
{
    CLU_NAMES_PB(SetRequest) *request = CLU_NAMES_NEW(&arena, SetRequest, set_request);
    struct ch_call_options options = { .wait_for_ready = true };
    void *reply;

    request->path = ch_data_str(path);
    OK(ch_client_call(client, CLU_NAMES_METHOD(SET), request, &options, &arena, &reply));
}

static CH_WAITS void expect(size_t stream, const char *path)
{
    CLU_NAMES_PB(WatchEvent) *event = NULL;

    do
        OK(ch_stream_recv(streams[stream], &arena, (void **)&event));
    while (event->n_nodes == 0);
    BASE_ASSERT(!event->full && event->n_nodes == 1 && clu_str_same(path, event->nodes[0]->path));
}

static void story(void *arg)
{
    CH_FIBER_ENTRY();
    CLU_NAMES_PB(WatchRequest) *request = CLU_NAMES_NEW(&arena, WatchRequest, watch_request);
    struct ch_env *env = ch_fiber_env();
    void *event;

    client = ch_client_new(env, "10.0.0.1:7000", NULL);
    set("/ready");
    for (size_t i = 0; i < count; i++) {
        request->prefix = ch_data_str(i ? "/many" : "/one");
        OK(ch_client_open(client, CLU_NAMES_METHOD(WATCH), NULL, &streams[i]));
        OK(ch_stream_send(streams[i], request));
        OK(ch_stream_close_send(streams[i]));
        OK(ch_stream_recv(streams[i], &arena, &event));
    }
    set("/manyfold");
    set("/one/a/b");
    expect(0, "/one/a/b");
    cr_assert_eq(ch_counter(master, "strata_clustermaster_wakes_total", "", "")->value, 1);
    set("/many");
    for (size_t i = 1; i < count; i++)
        expect(i, "/many");
    ch_stream_free(streams[--count]);
    ch_sleep_until(env, ch_in(env, 100 * CH_MS));
    cr_assert_eq(ch_gauge(master, "strata_clustermaster_watches", "", "")->value, (int64_t)count);
    end(node);
    while (count-- > 0) {
        while (base_status_drop(ch_stream_recv(streams[count], &arena, &event)) == BASE_OK)
            BASE_ASSERT(event);
        ch_stream_free(streams[count]);
    }
    ch_client_free(client);
}

static void run(size_t watches, void (*how)(struct ch_sim_node *node))
{
    char *argv[] = { "clustermaster", "--listen=10.0.0.1:7000", "--data-dir=data", "--admin=" };
    struct ch_service_args args = { &clu_master_def, 4, argv };
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));

    count = watches;
    end = how;
    node = ch_sim_node(sim, "master", "10.0.0.1");
    master = ch_sim_start(node, ch_service_main, &args);
    ch_sim_do(sim, story, NULL, ch_sim_now(sim) + 15 * CH_S);
    ch_sim_free(sim);
    base_arena_free(&arena);
}

Test(sim_watches, more_than_fibers)
{
    run(CH_FIBERS_MAX + 100, ch_sim_stop_begin);
}

Test(sim_watches, end_with_a_crash)
{
    run(100, ch_sim_crash);
}
