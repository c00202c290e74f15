/* Large appends, as a commit log makes them, in a young cell of three machines whose servers are
 * slow, paused, full or gone for a while. However it got into trouble: soon after the servers are
 * well again every writer gets on, in the file it has or in the same file opened anew. A writer
 * that stands still for ever is a store that takes no write any more.
 *
 * STRATA_SEED=n replays a seed; STRATA_SEEDS=n STRATA_SEEDS_FROM=m runs many. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "blk_cluster.h"
#include "seeds.h"
#include "test.h"

enum { SERVERS = 3, WRITERS = 3, PIPELINED = 3, TROUBLE_S = 8, PATIENCE_S = 8, SEEDS = 6 };

struct writer {
    char path[32];
    struct blk_writer *writer;
    size_t bytes;
    bool failed;
    uint64_t appends, opens;
    ch_time last;
};

static struct {
    struct ch_sim *sim;
    struct blk_cluster cluster;
    struct writer writers[WRITERS];
    uint64_t seed;
    bool stop;
} w;

static uint64_t below(uint64_t n)
{
    return ch_sim_random(w.sim) % n;
}

static void appender(void *arg)
{
    CH_FIBER_ENTRY();
    struct writer *writer = arg;
    struct ch_env *env = ch_fiber_env();
    uint8_t *data = calloc(1, writer->bytes);
    struct base_bytes part = base_bytes(data, writer->bytes);
    while (!writer->failed && !w.stop) {
        struct base_status status = blk_append(writer->writer, &part, 1, ch_in(env, 5 * CH_S), 0);
        if (base_failed(status)) {
            writer->failed = true;
        } else {
            writer->appends++;
            writer->last = ch_now(env);
        }
        base_status_free(&status);
        if (ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, 1000) * CH_MS)) !=
            CH_TIMEOUT)
            break;
    }
    free(data);
}

static int writer_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct writer *writer = arg;
    struct blk_client *client = blk_cluster_client(&w.cluster);
    while (!w.stop && !ch_cancelled()) {
        struct base_status status =
            blk_open_append(client, writer->path, &(struct blk_append_options){ .create = true },
                            ch_in(env, 5 * CH_S), &writer->writer, 0);
        if (base_failed(status)) {
            base_status_free(&status);
            (void)ch_sleep_until(env, ch_in(env, 50 * CH_MS));
            continue;
        }
        writer->opens++;
        writer->failed = false;
        struct ch_gather gather;
        ch_gather_init(&gather, "appenders");
        for (size_t i = 0; i < PIPELINED; i++)
            ch_gather_add(&gather, appender, writer);
        ch_gather_wait(&gather);
        blk_writer_close(writer->writer);
    }
    blk_client_free(client);
    return 0;
}

/* One server, or all of them: they share a disk or a machine more often than they should. */
static void trouble(void)
{
    size_t first = below(SERVERS), count = below(3) ? 1 : SERVERS;
    uint64_t kind = below(5);
    for (size_t i = 0; i < count; i++) {
        struct blk_cluster_node *s = &w.cluster.servers[(first + i) % SERVERS];
        if (kind == 0)
            ch_sim_disk_delay(s->node, 10 * CH_MS, (ch_time)(20 + below(3000)) * CH_MS);
        else if (kind == 1)
            ch_sim_pause(s->node, true);
        else if (kind == 2)
            ch_sim_disk_limit(s->node, ch_sim_disk_used(s->node) + below(50 << 20));
        else if (kind == 3 && ch_sim_running(s->node))
            ch_sim_crash(s->node);
        else
            ch_sim_net_cut(w.sim, s->host, w.cluster.servers[below(SERVERS)].host, true);
    }
}

static void heal(void)
{
    ch_sim_net_heal(w.sim);
    for (size_t i = 0; i < SERVERS; i++) {
        struct blk_cluster_node *s = &w.cluster.servers[i];
        ch_sim_disk_delay(s->node, 1 * CH_MS, 10 * CH_MS);
        ch_sim_disk_limit(s->node, 0);
        ch_sim_pause(s->node, false);
        if (!ch_sim_running(s->node))
            blk_cluster_node_start(s);
    }
}

static void run_for(ch_time ns)
{
    ch_sim_run(w.sim, 0, 0, ch_sim_now(w.sim) + ns);
}

static void world(uint64_t seed)
{
    memset(&w, 0, sizeof w);
    w.seed = seed;
    w.sim = ch_sim_new(seed);
    blk_cluster_start(&w.cluster, w.sim, 1, SERVERS, "64MiB");
    for (size_t i = 0; i < SERVERS; i++) {
        ch_sim_crash(w.cluster.servers[i].node);
        blk_cluster_node_set(&w.cluster.servers[i], "direct-append-bytes", "256KiB");
        blk_cluster_node_set(&w.cluster.servers[i], "unwritten-bytes", below(2) ? "64MiB" : "4MiB");
        ch_sim_disk_delay(w.cluster.servers[i].node, 1 * CH_MS, 10 * CH_MS);
        blk_cluster_node_start(&w.cluster.servers[i]);
    }
    for (size_t i = 0; i < WRITERS; i++) {
        struct writer *writer = &w.writers[i];
        char host[32];
        snprintf(writer->path, sizeof writer->path, "/log/%zu", i);
        snprintf(host, sizeof host, "10.0.1.%zu", i + 1);
        writer->bytes = below(2) ? 2 << 20 : 1 + below(2 << 20);
        ch_sim_start(ch_sim_node(w.sim, writer->path, host), writer_main, writer);
    }
    run_for((ch_time)below(2000) * CH_MS);
    for (ch_time until = ch_sim_now(w.sim) + TROUBLE_S * CH_S; ch_sim_now(w.sim) < until;) {
        trouble();
        run_for((ch_time)(20 + below(4000)) * CH_MS);
        if (below(2))
            heal();
    }
    heal();
    ch_time peace = ch_sim_now(w.sim);
    run_for(PATIENCE_S * CH_S);
    for (size_t i = 0; i < WRITERS; i++) {
        const struct writer *writer = &w.writers[i];
        if (writer->last < ch_sim_now(w.sim) - 2 * CH_S) {
            fprintf(stderr,
                    "seed %llu: %s: appends of %zu bytes: %llu done in %llu opens, the last %.1f s "
                    "after the peace\n",
                    (unsigned long long)seed, writer->path, writer->bytes,
                    (unsigned long long)writer->appends, (unsigned long long)writer->opens,
                    (double)(writer->last - peace) / 1e9);
            abort();
        }
    }
    w.stop = true;
    ch_sim_free(w.sim);
    blk_cluster_free(&w.cluster);
}

Test(blockstore_loads, writers_get_on_when_the_servers_are_well)
{
    FOR_SEEDS (seed, 1, SEEDS)
        world(seed);
}
