/* chassis/sim.h: a simulated world: many nodes in one thread, on one virtual clock, from one seed.
 * Each node is a struct ch_env.
 *
 * Time advances only when no fiber is ready, and then to the next timer or delivery. Fibers run in
 * seeded order. When a world spins at one instant for long, each step moves the clock on a little,
 * so that polling loops reach their deadlines.
 *
 * The network carries RPC messages between "host:port" addresses in order, with seeded delay. It
 * can be cut (one way too), slowed and reset. A cut or a paused peer holds messages back; after
 * about two seconds the connection breaks, as with gRPC's keepalive. A node is a process, so
 * several may share a host; ports belong to the host.
 *
 * Disks keep synced and unsynced data apart. A crash leaves any part of the unsynced writes (each
 * 512-byte sector as it was at some moment) and any subset of the unsynced changes of names. Only
 * ch_dir_sync of its directory stores a new, renamed or removed name. After a failed sync a later
 * one proves nothing, because the lost bytes count as clean.
 *
 * In a crashed node every wait ends with CANCELLED, and every file and network call fails with
 * UNAVAILABLE and has no effect. So its fibers unwind and free their memory, unseen by the world.
 * The node can then start again on the same disk. A fiber that does not unwind aborts the test with
 * a dump. STRATA_SEED=n replays a failing seed. */
#ifndef CHASSIS_SIM_H
#define CHASSIS_SIM_H

#include "chassis/env.h"

struct ch_sim;
struct ch_sim_node;

struct ch_sim *ch_sim_new(uint64_t seed);
void ch_sim_free(struct ch_sim *sim); /* stops every node first */
/* STRATA_SEED from the environment, else `fallback`; prints it once. */
uint64_t ch_sim_seed(uint64_t fallback);

/* Makes a node with its own disk. `address` is its machine's host ("10.0.0.1"). `name` is
 * borrowed. */
struct ch_sim_node *ch_sim_node(struct ch_sim *sim, const char *name, const char *address);
/* Starts main_fn on the node, as ch_env_run does: one incarnation. The node must not be running. */
struct ch_env *ch_sim_start(struct ch_sim_node *node, ch_main_fn *main_fn, void *arg);
bool ch_sim_running(struct ch_sim_node *node);
void ch_sim_stop(
    struct ch_sim_node *node); /* cancels main, as SIGTERM; runs the world until it is gone */
/* Only tells the node to stop, so that several can stop together. Works from a fiber too. */
void ch_sim_stop_begin(struct ch_sim_node *node);
void ch_sim_crash(
    struct ch_sim_node *node); /* as kill -9 with power loss; runs its fibers out at once */
void ch_sim_kill(
    struct ch_sim_node *node); /* as kill -9 does: unsynced data stays; the rest is like a crash */
int ch_sim_exit_value(struct ch_sim_node *node); /* of the last incarnation whose main returned */
struct ch_sim_node *ch_sim_node_of(struct ch_env *env); /* NULL for a real env */
/* Moves the node's wall clock (ch_wall_us) for good. The monotonic clock is the same for the whole
 * world. */
void ch_sim_clock_jump(struct ch_sim_node *node, int64_t delta_us);
void ch_sim_pause(struct ch_sim_node *node, bool paused); /* as SIGSTOP / SIGCONT */
/* For benchmarks: the world's clock goes on by the CPU time of this node's fibers, which `meter`
 * adds up. Such a world is not deterministic. `meter` is lent; NULL ends that. */
struct ch_sim_meter {
    ch_time cpu, longest; /* longest: between two waits */
};
void ch_sim_meter(struct ch_sim_node *node, struct ch_sim_meter *meter);

/* Runs the world until `until(arg)` is true (checked after each step; NULL: never), the virtual
 * time `deadline` is reached, or nothing is left to happen. Returns whether `until` came true. Not
 * from a fiber. */
bool ch_sim_run(struct ch_sim *sim, bool (*until)(void *arg), void *arg, ch_time deadline);
/* Runs fn(arg) on a fiber of the world's own node ("tester"), and the world until it returns. At
 * the deadline it dumps the fibers and aborts. */
void ch_sim_do(struct ch_sim *sim, ch_fiber_fn *fn, void *arg, ch_time deadline);
struct ch_env *ch_sim_tester_env(struct ch_sim *sim);
ch_time ch_sim_now(struct ch_sim *sim);
uint64_t ch_sim_random(struct ch_sim *sim);
/* A hash of all events so far. The same seed and program give the same hash. STRATA_SIM_TRACE=1
 * prints the events to stderr. */
uint64_t ch_sim_trace(const struct ch_sim *sim);

/* Counts that a rare path was reached; does nothing in a real env. ch_sim_free prints the counts
 * when STRATA_PROBES is set. An incarnation that ends adds its counters without labels
 * (metrics.h). */
void ch_sim_probe(struct ch_env *env, const char *name);
uint64_t ch_sim_probe_count(const struct ch_sim *sim, const char *name);
/* Calls `fn` for each probe that was reached: for a test that sums over many worlds. */
void ch_sim_probes_each(const struct ch_sim *sim, void (*fn)(const char *name, uint64_t count));

/* Returns a threshold of the product, such as the rows of a page. That is `usual`, except in a
 * world that draws its thresholds. There three seeds of four make it 1 to 16 times `least`, but no
 * more than `usual`, so that a few hundred rows take the paths of a million. The result depends
 * only on the seed and the arguments, so all nodes agree on it for the world's whole life. */
size_t ch_sim_threshold(struct ch_env *env, const char *name, size_t least, size_t usual);
/* Call it before the first node starts. */
void ch_sim_draw_thresholds(struct ch_sim *sim);

/* ---- network faults. Hosts are node addresses without a port. ---- */
void ch_sim_net_delay(struct ch_sim *sim, ch_time min,
                      ch_time max); /* of every message; default 50..500 us */
void ch_sim_net_cut(struct ch_sim *sim, const char *from, const char *to,
                    bool cut); /* one way; messages wait (TCP) */
void ch_sim_net_reset(struct ch_sim *sim, const char *a,
                      const char *b); /* open calls between them fail UNAVAILABLE */
/* Adds `extra` to the delay, one way; 0 ends it, and what is on its way arrives soon. `from` and
 * `to` are hosts or names of nodes. A node's name slows only that node, and also its calls within
 * the host. */
void ch_sim_net_slow(struct ch_sim *sim, const char *from, const char *to, ch_time extra);
void ch_sim_net_flaky(
    struct ch_sim *sim,
    uint32_t per_million); /* chance that a message breaks its connection instead */
/* Filters the connections that `from` opens to `to`. Those that `to` opens still work. */
enum ch_sim_firewall { CH_SIM_ACCEPT, CH_SIM_DROP, CH_SIM_REFUSE, CH_SIM_DROP_NEW };
void ch_sim_net_firewall(struct ch_sim *sim, const char *from, const char *to,
                         enum ch_sim_firewall firewall);
/* Loses so many packets, one way. TCP sends them again, with timeouts that double. */
void ch_sim_net_loss(struct ch_sim *sim, const char *from, const char *to, uint32_t percent);
void ch_sim_net_heal(struct ch_sim *sim); /* ends all of these faults */

/* ---- disk faults ---- */
void ch_sim_disk_delay(struct ch_sim_node *node, ch_time min,
                       ch_time max);                         /* of a sync; default 100..300 us */
void ch_sim_disk_hang(struct ch_sim_node *node, bool hangs); /* no sync ends meanwhile */
void ch_sim_disk_limit(struct ch_sim_node *node, uint64_t bytes); /* ENOSPC beyond; 0: none */
void ch_sim_disk_fail_sync(struct ch_sim_node *node,
                           bool fail); /* fdatasync gives EIO; what was unsynced may be lost */
void ch_sim_disk_flip(struct ch_sim_node *node, const char *path, uint64_t offset,
                      uint8_t mask);             /* of the stored bytes */
void ch_sim_disk_lose(struct ch_sim_node *node); /* everything; node must not run */
/* Appends what a reader of the file would get now. False: there is no such file. For tests and
 * checkers. */
bool ch_sim_disk_peek(struct ch_sim_node *node, const char *path, struct base_buf *out);
uint64_t ch_sim_disk_used(struct ch_sim_node *node);

#endif
