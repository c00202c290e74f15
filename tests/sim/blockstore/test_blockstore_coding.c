/* Cold files take half the space by themselves, and are as safe as before. Every read here goes
 * through a reader that was opened while its file still had replicas. */

#include "chassis/version.h"
#include "file_bed.h"
#include "names_double.h"
#include "seeds.h"

enum { LENGTH = 300001, BLOCKS = 2 }; /* of a file */

static struct names_double *names;
static uint64_t seed;

#define MUST(condition) cr_assert(condition, "STRATA_SEED=%d: %s", (int)seed, #condition)
#define EVENTUALLY(condition)                                                      \
    for (int tries = 0; !(condition); tries++) {                                   \
        cr_assert(tries < 120, "STRATA_SEED=%d: never %s", (int)seed, #condition); \
        bed_pass(CH_S / 4);                                                        \
    }

static struct blk_cluster_node *server(size_t i)
{
    return &bed.cluster.servers[i];
}

static void set_mode(size_t i, const char *mode)
{
    names_double_publish(
        names, base_arena_printf(&bed.arena, "/local/machines/%s", server(i)->host), mode, true);
}

/* No block is coded before this restarts the masters. */
static void allow_coding(void)
{
    for (size_t i = 0; i < bed.cluster.master_count; i++) {
        struct blk_cluster_node *master = &bed.cluster.masters[i];
        ch_sim_kill(master->node);
        blk_cluster_node_set(master, "cold-after", "2s");
        blk_cluster_node_start(master);
    }
}

/* Flags may be changed until time passes. */
static void prepare(uint64_t with_seed, size_t masters, size_t servers)
{
    bed_begin(seed = with_seed, masters, servers);
    names = names_double_new();
    names_double_level(names, "local", ch_program_level());
    names_double_node(names, bed.sim, "10.0.9.1:7000");
    for (size_t i = 0; i < masters; i++) {
        blk_cluster_node_set(&bed.cluster.masters[i], "names", "10.0.9.1:7000");
        blk_cluster_node_set(&bed.cluster.masters[i], "cold-after", "0s");
        blk_cluster_node_set(&bed.cluster.masters[i], "coded-bytes-min", "2");
        blk_cluster_node_set(&bed.cluster.masters[i], "snapshot-bytes", "1KiB");
    }
}

static void fill(size_t files)
{
    bed_connect();
    for (size_t i = 0; i < files; i++)
        bed_write(LENGTH + i);
}

static void end(void)
{
    bed_end();
    names_double_free(names);
}

static bool all_readable(void)
{
    for (size_t i = 0; i < bed.file_count; i++)
        if (bed_read(&bed.files[i], 0, bed.files[i].length) == CH_NEVER)
            return false;
    return true;
}

/* Nothing is missing, and the data takes so many percent of its size. */
static bool is_settled(uint64_t percent)
{
    const BLK_PB(GetStatusReply) *status = bed_status();
    return status->replicas_held == status->replicas_wanted &&
           status->bytes_stored * 100 / status->bytes == percent;
}

static void begin_coded(size_t servers, size_t files)
{
    prepare(ch_sim_seed(1), 1, servers);
    fill(files);
    allow_coding();
    EVENTUALLY(is_settled(servers < 9 ? 166 : 150));
}

static const char *path_of(uint64_t block)
{
    return base_arena_printf(&bed.arena, "/data/blocks/%016llx.blk", (unsigned long long)block);
}

/* Of the block files that really are on the running servers' disks. */
static size_t bytes_on_disks(void)
{
    struct base_buf all = { 0 };
    for (uint64_t block = 1; block < 600; block++) {
        const char *path = path_of(block);
        for (size_t i = 0; i < bed.cluster.server_count; i++)
            if (ch_sim_running(server(i)->node))
                ch_sim_disk_peek(server(i)->node, path, &all);
    }
    size_t bytes = all.len;
    base_buf_free(&all);
    return bytes;
}

static const BLK_PB(Block) * first_block(void)
{
    return bed_layout(&bed.files[0])->blocks[0];
}

/* The server of a part of the first block. */
static size_t holder(size_t part)
{
    struct base_bytes address = ch_bytes_of(first_block()->parts[part]->replicas[0]->address);
    size_t i = 0;
    while (!base_bytes_eq_str(address, server(i)->listen))
        i++;
    return i;
}

static uint64_t listed_on(size_t i)
{
    const BLK_PB(GetStatusReply) *status = bed_status();
    for (size_t k = 0; k < status->n_servers; k++)
        if (base_bytes_eq_str(ch_bytes_of(status->servers[k]->address), server(i)->listen))
            return status->servers[k]->replicas;
    return 0;
}

Test(coding, waits_for_the_setting_and_for_age_and_spares_short_blocks, .fini = end)
{
    prepare(1, 1, 5);
    fill(1);
    bed_write(1);
    bed_write(2); /* its third part is only filling */
    bed_pass(4 * CH_S);
    MUST(is_settled(300));
    allow_coding();
    EVENTUALLY(is_settled(166) && bed_status()->blocks_coded == BLOCKS + 1);
    bed_write(LENGTH);
    bed_pass(CH_S);
    MUST(bed_status()->blocks_coded == BLOCKS + 1);
    EVENTUALLY(is_settled(166));
    MUST(all_readable() && bed_status()->failures_survived == 2);
}

Test(coding, nine_parts_take_half_the_space_and_survive_three_losses, .fini = end)
{
    begin_coded(9, 2);
    EVENTUALLY(bytes_on_disks() * 100 / (2 * LENGTH) == 150);
    MUST(bed_status()->failures_survived == 3);
    ch_sim_crash(server(0)->node);
    EVENTUALLY(bed_status()->failures_survived == 2);
    MUST(bed_status()->bytes_at_risk == bed_status()->bytes);
    ch_sim_crash(server(1)->node);
    ch_sim_crash(server(2)->node);
    MUST(all_readable());
    ch_sim_crash(server(3)->node);
    MUST(!all_readable());
    EVENTUALLY(bed_status()->blocks_by_replicas[0] == 2 * BLOCKS);
    blk_cluster_node_start(server(3));
    /* One more loss would be the end, so the blocks go back to replicas. Six machines are enough
     * for the smaller code. */
    EVENTUALLY(is_settled(166) && bed_status()->failures_survived == 2);
    MUST(all_readable());
}

/* `strata machine forget` relies on this. */
Test(coding, the_status_says_when_its_counts_lag_behind_a_death, .fini = end)
{
    begin_coded(5, 1);
    ch_sim_crash(server(0)->node);
    for (uint32_t dead = 0; !dead; bed_pass(10 * CH_MS)) {
        const BLK_PB(GetStatusReply) *status = bed_status();
        for (size_t i = 0; i < status->n_servers; i++)
            dead += !status->servers[i]->live;
        MUST(status->counting || status->failures_survived == 2 - dead);
    }
}

Test(coding, a_late_part_is_computed_until_repair_has_replaced_it, .fini = end)
{
    const char *rebuilds = "strata_blockstore_read_rebuilds_total";
    begin_coded(6, 1);
    bed_pass(CH_S);
    for (int i = 0; i < 64; i++)
        bed_read(&bed.files[0], 5, 100);
    MUST(bed_counter(rebuilds) == 0);
    size_t frozen = holder(0);
    ch_sim_pause(server(frozen)->node, true);
    MUST(bed_read(&bed.files[0], 5, 100) < 20 * CH_MS && bed_counter(rebuilds) == 1);
    bed_pass(11 * CH_S);
    MUST(is_settled(166) && holder(0) != frozen);
    for (int i = 0; i < 10; i++)
        bed_read(&bed.files[0], 5, 100);
    MUST(bed_counter(rebuilds) == 2);
    ch_sim_pause(server(frozen)->node, false);
}

Test(coding, scrubbing_mends_parts_that_nobody_reads, .fini = end)
{
    begin_coded(5, 1);
    uint64_t copies = bed_status()->copies_done;
    for (size_t part = 3; part < 5; part++)
        ch_sim_disk_flip(server(holder(part))->node, path_of(first_block()->parts[part]->id), 9, 1);
    EVENTUALLY(bed_status()->copies_done == copies + 2 && is_settled(166));
    EVENTUALLY(bytes_on_disks() < 2 * LENGTH);
    ch_sim_crash(server(holder(0))->node);
    ch_sim_crash(server(holder(1))->node);
    MUST(all_readable());
}

Test(coding, a_drain_moves_parts_or_goes_back_to_replicas, .fini = end)
{
    begin_coded(6, 3);
    for (size_t i = 0; i < 2; i++) {
        set_mode(i, "draining");
        EVENTUALLY(listed_on(i) == 0 || bed_status()->failures_survived < 2);
        MUST(listed_on(i) == 0 && is_settled(i == 0 ? 166 : 300) && all_readable());
    }
}

Test(coding, waits_for_a_fifth_machine_but_not_for_ever, .fini = end)
{
    begin_coded(5, 1);
    uint64_t copies = bed_status()->copies_done;
    ch_sim_crash(server(0)->node);
    bed_pass(170 * CH_S);
    MUST(bed_status()->copies_done == copies && bed_status()->failures_survived == 1);
    EVENTUALLY(is_settled(300));
    blk_cluster_node_start(server(0));
    EVENTUALLY(is_settled(166));
    MUST(all_readable());
}

Test(coding, parts_move_to_a_new_machine, .fini = end)
{
    prepare(1, 1, 6);
    bed_pass(CH_S);
    ch_sim_crash(server(5)->node);
    fill(0);
    bed_write(6 << 20);
    allow_coding();
    EVENTUALLY(is_settled(166));
    blk_cluster_node_start(server(5));
    EVENTUALLY(listed_on(5) >= 4 && is_settled(166));
    MUST(all_readable());
}

/* A letter for each server. */
static void begin_with(const char *flag, const char *letters)
{
    prepare(1, 1, strlen(letters));
    for (size_t i = 0; letters[i]; i++)
        blk_cluster_node_set(server(i), flag, (char[]){ letters[i], 0 });
    bed_pass(CH_S);
    allow_coding();
    fill(3);
    bed_pass(8 * CH_S);
}

Test(coding, needs_five_machines_and_not_five_disks, .fini = end)
{
    begin_with("machine", "aabbcd");
    MUST(is_settled(300));
}

Test(coding, survives_a_rack_and_spreads_again_when_it_returns, .fini = end)
{
    begin_with("rack", "aaaaabbcc"); /* 6+3 would have five parts in one rack */
    MUST(is_settled(166));
    for (size_t i = 7; i < 9; i++)
        ch_sim_crash(server(i)->node);
    EVENTUALLY(listed_on(7) + listed_on(8) == 0);
    for (size_t i = 7; i < 9; i++)
        blk_cluster_node_start(server(i));
    bed_pass(5 * CH_S);
    for (size_t i = 0; i < 5; i++)
        ch_sim_crash(server(i)->node);
    MUST(all_readable());
}

static void link_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk_stat stat;
    MUST(!base_failed(blk_link(bed.client, "/f0", "/link", CH_NEVER)));
    MUST(!base_failed(blk_stat(bed.client, "/link", CH_NEVER, &bed.arena, &stat)));
    MUST(stat.replicas_wanted == 4 && stat.replicas_least == 4);
}

static void delete_main(void *path)
{
    CH_FIBER_ENTRY();
    base_status_drop(blk_delete(bed.client, path, ch_in(ch_fiber_env(), CH_S)));
}

Test(coding, parts_go_with_the_last_name, .fini = end)
{
    begin_coded(9, 1);
    bed_do(link_main, NULL);
    bed_do(delete_main, "/f0");
    bed_pass(3 * CH_S);
    MUST(all_readable());
    bed_do(delete_main, "/link");
    EVENTUALLY(bytes_on_disks() == 0);
    const BLK_PB(GetStatusReply) *status = bed_status();
    MUST(status->blocks_coded + status->replicas_wanted + status->bytes_stored == 0);
}

/* ---- faults ---- */

static uint64_t below(uint64_t n)
{
    return ch_sim_random(bed.sim) % n;
}

static void crash(struct blk_cluster_node *node)
{
    if (ch_sim_running(node->node))
        ch_sim_crash(node->node);
}

static void revive(struct blk_cluster_node *nodes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        ch_sim_pause(nodes[i].node, false);
        if (!ch_sim_running(nodes[i].node))
            blk_cluster_node_start(&nodes[i]);
    }
}

static void heal(void)
{
    ch_sim_net_heal(bed.sim);
    revive(bed.cluster.masters, bed.cluster.master_count);
    revive(bed.cluster.servers, bed.cluster.server_count);
}

static size_t disks_lost; /* since repair was last done */

/* Two losses are what every form survives. It is not enough that only two servers have them: repair
 * may move a third server's part to the successor of one. */
static void lose_disk(struct blk_cluster_node *node)
{
    if (disks_lost++ == 2) {
        heal();
        bed_pass(4 * CH_S);
        EVENTUALLY(bed_status()->failures_survived >= 2);
        disks_lost = 1;
    }
    crash(node);
    ch_sim_disk_lose(node->node);
}

static void fault(void)
{
    struct blk_cluster_node *m = &bed.cluster.masters[below(bed.cluster.master_count)],
                            *s = server(below(bed.cluster.server_count)), *any = below(2) ? m : s;
    struct bed_file *file = &bed.files[below(bed.file_count)];
    size_t offset = below(file->length), kind = below(12);
    if (kind < 3) {
        crash(any);
    } else if (kind == 3) {
        ch_sim_pause(any->node, ch_sim_running(any->node));
    } else if (kind == 4) {
        ch_sim_net_cut(bed.sim, m->host, s->host, true);
    } else if (kind == 5) {
        lose_disk(server(below(2)));
    } else if (kind == 6) {
        bed_read(file, offset, 1 + below(file->length - offset)); /* it may fail, but not lie */
    } else if (kind == 7) {
        set_mode(2, "draining");
    } else {
        heal();
    }
}

/* Nothing is missing, each block has one form, and the disks hold nothing else. */
static bool is_tidy(bool coded)
{
    for (size_t i = 0; i < bed.file_count; i++) {
        const BLK_PB(GetLayoutReply) *layout = bed_layout(&bed.files[i]);
        for (size_t k = 0; k < layout->n_blocks; k++)
            if (coded ? layout->blocks[k]->n_replicas : layout->blocks[k]->n_parts)
                return false;
    }
    const BLK_PB(GetStatusReply) *status = bed_status();
    return status->replicas_held == status->replicas_wanted &&
           bytes_on_disks() * 100 / status->bytes_stored == 100;
}

static void world(uint64_t with_seed)
{
    size_t servers = (size_t[]){ 5, 6, 7, 9, 10 }[with_seed % 5];
    prepare(with_seed, with_seed % 3 ? 3 : 1, servers);
    disks_lost = 0;
    fill(6);
    EVENTUALLY(is_settled(300));
    for (size_t i = 0; i < servers; i++) /* so that coding lasts as long as the faults */
        ch_sim_disk_delay(server(i)->node, CH_MS, 100 * CH_MS);
    allow_coding();
    for (int i = 0; i < 40; i++) {
        bed_pass((ch_time)below(below(8) ? 400 : 3000) * CH_MS);
        if (i == 8)
            bed_do(delete_main, bed_forget_last());
        fault();
    }
    heal();
    set_mode(2, "draining");
    for (size_t i = 0; i < servers; i++)
        ch_sim_disk_delay(server(i)->node, 100 * CH_US, 300 * CH_US);
    bed_pass(4 * CH_S);
    MUST(all_readable());
    EVENTUALLY(listed_on(2) == 0 && is_tidy(servers > 5));
    MUST(bed_status()->failures_survived >= 2);
    for (uint32_t i = bed_status()->failures_survived; i > 0; i--)
        crash(server(2 + i));
    MUST(all_readable());
    end();
}

Test(coding, no_fault_at_any_step_loses_a_byte)
{
    FOR_SEEDS (each, 1, 15)
        world(each);
}
