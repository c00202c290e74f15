/* bench_blocks [BLOCKS MACHINES]: the real blockmaster, with its log and its RPC server, in a
 * simulated cell of any size. It writes a snapshot, loses a machine and then a rack, gets a new
 * machine, and starts again. The simulated clock goes on by the CPU time that the master uses, so
 * calls wait for it as they would on a core of its own. docs/internals/scale.md has the method.
 *
 * With --test the cell is small, and CPU time does not count, so each run is the same. */
#include "chassis/version.h"
#include "world.h"

enum { SNAPSHOT_BYTES = 8 << 20, BALANCE_BYTES_PER_S = 32 << 20, SURVEYS_A_COPY_MAX = 12 };

struct world w;
static struct blk__master *master;
static struct ch_sim_node *master_node, *clients_node;
static struct ch_sim_meter meter;

static int master_main(struct ch_env *env, void *unused)
{
    CH_FIBER_ENTRY();
    struct ch_server *server;
    struct blk__master_options options = { .dir = "/log",
                                           .block_bytes = BLOCK_BYTES,
                                           .dead_after = 10 * CH_S,
                                           .trash_keep = CH_S,
                                           .cold_after = &(ch_time){ 0 }, /* no coding */
                                           .repair_every = CH_S,
                                           .copies_max = 2000,
                                           .balance_bytes_per_s = BALANCE_BYTES_PER_S,
                                           .snapshot_bytes_min = SNAPSHOT_BYTES };
    ch_log_set(env, "blockmaster", CH_LOG_ERROR);
    char level[12];
    snprintf(level, sizeof level, "%u", ch_program_level());
    ch_cell_level_learn(env, base_bytes_str(level));
    bench_must(ch_server_new(env, &(struct ch_server_options){ .address = MASTER }, &server));
    bench_must(blk__master_open(env, &options, server, &master));
    bench_must(ch_server_start(server));
    w.master_serves = true;
    (void)!ch_sleep_until(env, CH_NEVER);
    w.master_serves = false;
    ch_server_stop(server, ch_now(env));
    blk__master_close(master);
    return 0;
}

/* Puts the files straight into the state. The first snapshot makes them durable. */
static void populate(void)
{
    struct blk__state *state = &master->state;
    struct blk__file *file = NULL;
    for (size_t i = 0; i < w.machine_count; i++) {
        const struct machine *m = &w.machines[i];
        blk__state_set_server(state, i + 1, base_bytes_str(m->address), base_bytes_str(m->name),
                              base_bytes_str(m->rack), BASE_BYTES_EMPTY);
    }
    blk__master_look(master);
    for (size_t i = 0; i < w.machine_count; i++) /* as after their first heartbeats */
        master->upkeep.placement.all[i]->usable = true;
    blk__placement_count(&master->upkeep.placement);
    for (size_t i = 0; i < w.blocks; i++) {
        if (i % BLOCKS_A_FILE == 0) {
            char path[80];
            snprintf(path, sizeof path, FILE_PATH, i / BLOCKS_A_FILE % TABLES, i / BLOCKS_A_FILE);
            file = blk__state_add_file(state, state->next_file++);
            file->replicas = state->replicas;
            file->quorum = state->quorum;
            file->sealed = true;
            blk__state_add_name(state, file, base_bytes_str(path));
        }
        struct blk__block *block = blk__state_add_block(state, file, state->next_block++);
        struct blk__wish wish = { .wanted = file->replicas, .random = ch_sim_random(w.sim) };
        uint64_t servers[BLK_REPLICAS_WANTED];
        block->epoch = file->epoch = 1;
        blk__state_seal(state, block, BLOCK_BYTES);
        for (size_t k = blk__placement_choose(&master->upkeep.placement, &wish, servers);
             k-- > 0;) {
            blk__state_list(state, block, servers[k], 0);
            machine_write(&w.machines[servers[k] - 1], (uint32_t)block->id);
            struct blk__site *site = blk__upkeep_site(&master->upkeep, servers[k]);
            site->candidate.bytes_total = w.disk_bytes; /* as its heartbeats would say */
            site->candidate.bytes_free = w.disk_bytes - site->server->bytes;
        }
    }
}

/* Counts the sets of machines that share a block. No block may have two replicas in a rack. */
static size_t copysets(void)
{
    struct blk__ids sets = { 0 };
    for (uint64_t id = 1; id <= w.blocks; id++) {
        const struct blk__block *block = blk__state_block(&master->state, id);
        uint64_t set = 0;
        for (size_t i = 0; i < 3 && block->replica_count == 3; i++) {
            set += blk__mix(block->replicas[i].server) >> 32;
            BASE_ASSERT(strcmp(w.machines[block->replicas[i].server - 1].rack,
                               w.machines[block->replicas[(i + 1) % 3].server - 1].rack) != 0);
        }
        blk__ids_add(&sets, set);
    }
    size_t count = sets.count;
    blk__ids_clear(&sets, NULL);
    return count;
}

/* ---- phases ---- */

/* Runs until `done`, which must come within `seconds`; without it, for so long. Prints a row. */
static void phase(const char *name, bool (*done)(void *), ch_time seconds)
{
    ch_time begin = ch_sim_now(w.sim);
    meter = (struct ch_sim_meter){ 0 };
    w.copied = 0;
    ch_histogram_free(w.calls);
    w.calls = ch_histogram_new();
    bool in_time = ch_sim_run(w.sim, done, NULL, begin + seconds * CH_S) || !done;
    printf("| %s | %.1f | %llu | %.2f | %.1f | %.1f | %.1f |\n", name,
           (double)(ch_sim_now(w.sim) - begin) / 1e9, (unsigned long long)w.copied,
           (double)meter.cpu / 1e9, (double)meter.longest / 1e6, bench_ms(w.calls, 0.5),
           bench_ms(w.calls, 0.99));
    fflush(stdout);
    BASE_ASSERT(in_time);
}

static bool serves(void *unused)
{
    return w.master_serves;
}

/* The disks say so, and the master knows it. */
static bool is_safe(void *unused)
{
    return w.blocks_with[0] + w.blocks_with[1] + w.blocks_with[2] == 0 &&
           master->upkeep.totals.replicas_held == BLK_REPLICAS_WANTED * w.blocks &&
           master->upkeep.jobs.count == master->upkeep.running[BLK_JOB_MOVE] &&
           !blk__upkeep_has_work(&master->upkeep);
}

static bool none_has_one_copy(void *unused)
{
    return w.blocks_with[1] == 0;
}

static bool is_saved(void *unused)
{
    static const struct ch_counter *snapshots;
    if (!snapshots)
        snapshots = ch_counter(master->env, "strata_consensus_snapshots_total",
                               "group=\"blockmaster\"", "");
    return snapshots->value > 0;
}

static uint64_t share(void)
{
    return BLK_REPLICAS_WANTED * w.blocks / (w.machine_count - w.rack_size - 2);
}

static bool is_filled(void *unused)
{
    return w.machines[w.machine_count].replicas >= share() * 89 / 100;
}

/* Lengthens the log by commands that fail, until a snapshot begins. */
static void provoke_snapshot(void *unused)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    BLK_PB(DeleteFile) *delete = BLK_NEW(&arena, DeleteFile, delete_file);
    delete->path = ch_data_str(base_arena_printf(&arena, "/%0*d", SNAPSHOT_BYTES / 256, 0));
    for (int i = 0; i < 256; i++)
        base_status_drop(
            blk__master_propose(master, BLK_COMMAND(DELETE, delete_, delete), CH_NEVER, NULL));
    base_arena_free(&arena);
}

/* Even if only ten servers took the copies, they would be done by then. */
static ch_time repair_seconds(size_t machines)
{
    return 20 + (ch_time)(machines * share() * BLOCK_BYTES / COPY_BYTES_PER_S / 10);
}

static void lose(const char *name, size_t first, size_t count)
{
    uint64_t surveys = master->surveys->value;
    for (size_t i = first; i < first + count; i++)
        machine_kill(&w.machines[i]);
    BASE_ASSERT(w.blocks_with[0] + w.blocks_with[1] == 0);
    phase(name, is_safe, repair_seconds(count));
    BASE_ASSERT(master->surveys->value - surveys < SURVEYS_A_COPY_MAX * w.copied);
}

static void lose_two_of_a_block(void)
{
    const struct blk__block *block = blk__state_block(&master->state, 1);
    char name[100];
    for (size_t i = 0; i < 2; i++)
        machine_kill(&w.machines[block->replicas[i].server - 1]);
    snprintf(name, sizeof name, "two machines die: %llu blocks have one copy",
             (unsigned long long)w.blocks_with[1]);
    phase(name, none_has_one_copy, repair_seconds(1));
    BASE_ASSERT(w.blocks_with[2] > share() / 10);
    phase("their other blocks", is_safe, repair_seconds(2));
}

static void story(bool test)
{
    size_t sets = copysets();
    puts("| phase | s | copies | master's CPU, s | its longest step, ms | calls p50, ms | p99, ms "
         "|");
    puts("|---|---|---|---|---|---|---|");
    phase("a new leader hears all reports", is_safe, 600);
    phase("nothing happens", NULL, 10);
    BASE_ASSERT(!is_saved(NULL));
    bench_must(ch_gate_spawn(&master->gate, "provoke", provoke_snapshot, NULL));
    phase("a snapshot", is_saved, 100);
    uint64_t disk = ch_sim_disk_used(master_node);
    lose("a machine dies", 0, 1);
    lose("a rack dies", w.rack_size, w.rack_size);
    lose_two_of_a_block();

    struct machine *late = &w.machines[w.machine_count];
    ch_time joined = ch_sim_now(w.sim);
    ch_sim_start(late->node, machine_main, late);
    phase("a machine joins", test ? is_filled : NULL, test ? 3 * (ch_time)share() : 60);
    BASE_ASSERT((ch_time)late->replicas * BLOCK_BYTES <=
                ((ch_sim_now(w.sim) - joined) / CH_S + 4) * BALANCE_BYTES_PER_S);

    ch_sim_kill(clients_node);
    size_t memory = bench_heap_bytes();
    ch_sim_kill(master_node);
    memory -= bench_heap_bytes();
    ch_sim_start(master_node, master_main, NULL);
    phase("a start: snapshot and log", serves, 600);
    ch_sim_start(clients_node, clients_main, NULL);
    phase("then all reports", is_safe, 600);
    printf("The master has %.0f MB of memory, and %.0f MB on disk after the snapshot.\n",
           (double)memory / 1e6, (double)disk / 1e6);
    printf("Copysets: %zu at first, %zu in the end.\n", sets, copysets());
}

int main(int argc, char **argv)
{
    bool test = argc == 2 && strcmp(argv[1], "--test") == 0;
    w.blocks = argc == 3 ? strtoul(argv[1], NULL, 10) : test ? 3000 : 200000;
    w.machine_count = argc == 3 ? strtoul(argv[2], NULL, 10) : test ? 40 : 200;
    if ((argc != 1 && argc != 3 && !test) || w.machine_count < 40 || w.machine_count > 1000 ||
        w.blocks < 50 * w.machine_count || w.blocks > INT32_MAX) {
        fputs("usage: bench_blocks [--test | BLOCKS MACHINES]\n40 to 1000 machines, and at least "
              "50 blocks for each\n",
              stderr);
        return 2;
    }
    w.rack_size = MIN(20, w.machine_count / 10);
    w.disk_bytes = 2 * BLK_REPLICAS_WANTED * w.blocks / w.machine_count * BLOCK_BYTES;
    w.sim = ch_sim_new(ch_sim_seed(1));
    w.calls = ch_histogram_new();
    w.copies = calloc(w.blocks + 1, 1);
    w.blocks_with[0] = w.blocks;
    w.machines = calloc(w.machine_count + 1, sizeof *w.machines);
    master_node = ch_sim_node(w.sim, "blockmaster", MASTER_HOST);
    for (size_t i = 0; i <= w.machine_count; i++)
        machine_init(&w.machines[i]);
    clients_node = ch_sim_node(w.sim, "clients", "10.9.0.2");
    ch_sim_meter(master_node, test ? NULL : &meter);
    ch_sim_start(master_node, master_main, NULL);
    BASE_ASSERT(ch_sim_run(w.sim, serves, NULL, 10 * CH_S));
    populate();
    for (size_t i = 0; i < w.machine_count; i++)
        ch_sim_start(w.machines[i].node, machine_main, &w.machines[i]);
    ch_sim_start(clients_node, clients_main, NULL);
    printf("%zu blocks on %zu machines in racks of %zu\n", w.blocks, w.machine_count, w.rack_size);
    story(test);
    ch_sim_kill(clients_node);
    ch_sim_kill(master_node);
    ch_sim_free(w.sim);
    for (size_t i = 0; i <= w.machine_count; i++)
        machine_free(&w.machines[i]);
    ch_histogram_free(w.calls);
    free(w.machines);
    free(w.copies);
    return 0;
}
