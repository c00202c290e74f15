/* Upkeep looks only at blocks that an event concerns, so it must miss no event. Here it keeps model
 * disks, on which servers die, return and lose replicas. It must never remove a replica that is
 * needed, and must end with each block on three disks and nothing else on any disk. */
#include "test.h"
#include "upkeep/upkeep.h"

enum { SERVERS = 12, RACKS = 4, BLOCKS = 200, LENGTH = 1000, TICKS_DEAD = 3 };
#define EACH_SERVER(s) for (uint64_t s = 1; s <= SERVERS; s++)
#define EACH_BLOCK(b) for (uint64_t b = 1; b <= BLOCKS; b++)

static struct world {
    struct blk__state state;
    struct blk__reports reports;
    struct blk__upkeep upkeep;
    struct disk {
        struct {
            uint64_t generation;
            bool there, bad, changed;
        } replicas[BLOCKS + 1];
        bool down, report_all, refuses;
        enum blk__machine_mode mode;
    } disks[SERVERS + 1];
    const struct blk__job *jobs[BLOCKS];
    size_t job_count;
    ch_time now;
    uint64_t random, copies;
    uint32_t jobs_max;
    bool harmed; /* the master may not know yet what is lost */
} w;

static uint64_t below(uint64_t n)
{
    return blk__mix(++w.random) % n;
}

static size_t whole(uint64_t block)
{
    size_t count = 0;
    EACH_SERVER(s)
    {
        count += w.disks[s].replicas[block].there && !w.disks[s].replicas[block].bad;
    }
    return count;
}

static void put(uint64_t server, uint64_t block, bool there, uint64_t generation)
{
    w.disks[server].replicas[block] =
        (typeof(w.disks[0].replicas[0])){ generation, there, .changed = true };
}

static void look(void)
{
    EACH_SERVER(s)
    {
        blk__upkeep_server(&w.upkeep, blk__state_server(&w.state, s), w.disks[s].mode, w.now);
    }
    blk__upkeep_tick(&w.upkeep, w.now);
}

static void lead(void)
{
    struct blk__upkeep_options options = { w.jobs_max, LENGTH / 2, LENGTH, CH_S };
    blk__upkeep_end(&w.upkeep);
    blk__reports_free(&w.reports);
    w.job_count = 0;
    w.reports.since = w.now;
    blk__upkeep_begin(&w.upkeep, &w.state, &w.reports, &options, below(UINT64_MAX));
    look();
}

static void beat(uint64_t server)
{
    struct base_arena arena = { 0 };
    struct disk *disk = &w.disks[server];
    BLK_PB(ReplicaReport) * reports[BLOCKS];
    uint64_t gone[BLOCKS];
    BLK_PB(HeartbeatRequest)
    in = { .server = server,
           .bytes_free = 1 << 30,
           .full = disk->report_all,
           .part = disk->report_all,
           .replicas = reports,
           .gone = gone };
    BLK_PB(HeartbeatReply) out = { 0 };
    EACH_BLOCK(b)
    {
        BLK_PB(ReplicaReport)
        report = { .block = b,
                   .length = LENGTH,
                   .generation = disk->replicas[b].generation,
                   .sealed = true,
                   .bad = disk->replicas[b].bad };
        if (disk->replicas[b].there && (in.full || disk->replicas[b].changed))
            reports[in.n_replicas++] = base_arena_memdup(&arena, &report, sizeof report);
        else if (!in.full && disk->replicas[b].changed)
            gone[in.n_gone++] = b;
        disk->replicas[b].changed = false;
    }
    blk__upkeep_heartbeat(&w.upkeep, &in, disk->mode, w.now, &arena, &out);
    disk->report_all = out.want_full;
    for (size_t i = 0; i < out.n_remove && below(20) > 0; i++) { /* it ignores some orders */
        uint64_t block = out.remove[i]->block;
        if (disk->replicas[block].generation == out.remove[i]->generation)
            put(server, block, false, 0);
        BASE_ASSERT(whole(block) >= (w.harmed ? 2 : 3) || w.state.blocks.count == 0);
    }
    base_arena_free(&arena);
}

static void finish(const struct blk__job *job)
{
    struct blk__block *block = blk__state_block(&w.state, job->block);
    const struct disk *to = &w.disks[job->server];
    bool ok =
        job->kind == BLK_JOB_UNLIST || !(to->down || to->refuses || w.disks[job->sources[0]].down);
    if (ok && job->kind != BLK_JOB_UNLIST) {
        put(job->server, job->block, true, ++w.copies);
        if (below(2)) /* the report overtakes the command */
            beat(job->server);
    }
    int at = blk__replica_of(block, job->server);
    if (ok && at >= 0)
        blk__state_unlist(&w.state, block, (size_t)at);
    if (ok && job->kind != BLK_JOB_UNLIST)
        blk__state_list(&w.state, block, job->server, w.copies);
    if (ok)
        blk__state_changed(&w.state, block);
    blk__upkeep_done(&w.upkeep, job->block, ok, w.now);
}

/* A job takes one tick. */
static void run(int ticks)
{
    for (const struct blk__job *job; ticks > 0; ticks--) {
        uint32_t in[SERVERS + 1] = { 0 }, out[SERVERS + 1] = { 0 };
        w.now += CH_S;
        BASE_ASSERT(w.upkeep.jobs.count <= w.jobs_max);
        while (w.job_count > 0) {
            job = w.jobs[--w.job_count];
            BASE_ASSERT(job->kind == BLK_JOB_UNLIST || (++in[job->server] <= BLK_COPIES_IN &&
                                                        ++out[job->sources[0]] <= BLK_COPIES_OUT));
            finish(job);
        }
        EACH_SERVER(s)
        {
            if (!w.disks[s].down)
                beat(s);
        }
        look();
        while (blk__upkeep_has_work(&w.upkeep))
            if ((job = blk__upkeep_step(&w.upkeep, w.now)))
                w.jobs[w.job_count++] = job;
    }
}

/* Block b lies on the servers b, b + stride and b + 2 * stride, of the first `used`. */
static void begin(uint64_t used, uint64_t stride, uint32_t jobs_max)
{
    w = (struct world){ .reports.dead_after = TICKS_DEAD * CH_S, .jobs_max = jobs_max };
    blk__state_init(&w.state);
    EACH_SERVER(s)
    {
        char machine = (char)('a' + s), rack = (char)('A' + s % RACKS);
        blk__state_set_server(&w.state, s, BASE_BYTES_EMPTY, base_bytes(&machine, 1),
                              base_bytes(&rack, 1), BASE_BYTES_EMPTY);
    }
    struct blk__file *file = blk__state_add_file(&w.state, 1);
    file->replicas = 3;
    blk__state_add_name(&w.state, file, base_bytes_str("/f"));
    EACH_BLOCK(b)
    {
        struct blk__block *block = blk__state_add_block(&w.state, file, w.state.next_block++);
        blk__state_seal(&w.state, block, LENGTH);
        for (uint64_t i = 0; i < 3; i++) {
            blk__state_list(&w.state, block, 1 + (b + i * stride) % used, 0);
            put(block->replicas[i].server, b, true, 0);
        }
    }
    lead();
    cr_assert_eq(blk__upkeep_totals(&w.upkeep).bytes_at_risk, BLOCKS * LENGTH, "nothing is known");
    run(2);
}

static void end(void)
{
    blk__upkeep_end(&w.upkeep);
    blk__reports_free(&w.reports);
    blk__state_free(&w.state);
}

static void must_settle(int racks_least)
{
    EACH_SERVER(s)
    {
        w.disks[s].down = w.disks[s].refuses = false;
        w.disks[s].mode = BLK_MACHINE_OPEN;
    }
    run(400);
    EACH_BLOCK(b)
    {
        unsigned racks = 0, count = 0;
        EACH_SERVER(s)
        {
            racks |= (unsigned)w.disks[s].replicas[b].there << s % RACKS;
            count += w.disks[s].replicas[b].there;
        }
        BASE_ASSERT(count == 3 && whole(b) == 3 && __builtin_popcount(racks) >= racks_least);
    }
    struct blk__totals totals = blk__upkeep_totals(&w.upkeep);
    cr_assert(totals.replicas_held == 3 * BLOCKS && totals.by_replicas[3] == BLOCKS &&
              totals.bytes_at_risk == 0);
    cr_assert_eq(w.upkeep.jobs.count, 0);
}

static size_t blocks_of(uint64_t server)
{
    return blk__state_server(&w.state, server)->block_count;
}

Test(upkeep, the_work_follows_the_change, .fini = end)
{
    begin(SERVERS, 1, 100);
    w.upkeep.surveys = 0;
    run(50);
    cr_assert_eq(w.upkeep.surveys, 0);
    w.disks[2].replicas[1].bad = w.disks[2].replicas[1].changed = true;
    must_settle(3);
    cr_assert(w.copies == 1 && w.upkeep.surveys < 12);
}

Test(upkeep, the_most_endangered_first, .fini = end)
{
    begin(SERVERS, 1, 1);
    w.disks[1].down = w.disks[2].down = true;
    run(TICKS_DEAD);
    uint64_t last_copies = w.upkeep.totals.by_replicas[1];
    cr_assert(last_copies > 20 && w.upkeep.totals.by_replicas[2] > 20);
    run((int)last_copies + 1);
    cr_assert_eq(w.upkeep.totals.by_replicas[1], 0);
}

Test(upkeep, many_copies_at_once_and_past_a_server_that_refuses, .fini = end)
{
    begin(SERVERS, 1, 100);
    w.disks[1].down = w.disks[5].refuses = true;
    run(TICKS_DEAD);
    cr_assert(w.upkeep.running[BLK_JOB_COPY] >= 10);
    run(20);
    cr_assert_eq(blocks_of(1), 0);
    must_settle(3);
}

Test(upkeep, a_busy_source_causes_no_further_surveys, .fini = end)
{
    begin(3, 1, 100);
    w.upkeep.options.balance_bytes_per_s = 0;
    w.disks[1].down = w.disks[2].down = true;
    w.upkeep.surveys = 0;
    run(200);
    cr_assert_eq(w.upkeep.totals.replicas_held, 3 * BLOCKS);
    cr_assert(w.upkeep.surveys < 12 * w.copies, "%d for %d", (int)w.upkeep.surveys, (int)w.copies);
}

Test(upkeep, blocks_without_a_place_rest_until_there_is_one, .fini = end)
{
    begin(SERVERS, 1, 100);
    EACH_SERVER(s)
    {
        w.disks[s].mode = s == 1 ? BLK_MACHINE_LEAVING : BLK_MACHINE_CLOSED;
    }
    run(5);
    w.upkeep.surveys = 0;
    run(20);
    cr_assert(w.upkeep.surveys == 0 && w.copies == 0);
    w.disks[7].mode = BLK_MACHINE_OPEN;
    run(40);
    cr_assert_eq(blocks_of(1), 0);
}

Test(upkeep, empty_servers_fill_within_their_budget, .fini = end)
{
    begin(8, 1, 100);
    run(20);
    cr_assert(blocks_of(SERVERS) > 2 && blocks_of(SERVERS) <= 11, "%zu", blocks_of(SERVERS));
    must_settle(3);
    EACH_SERVER(s)
    {
        cr_assert(blocks_of(s) >= 44 && blocks_of(s) <= 56, "%zu", blocks_of(s));
    }
    cr_assert(w.copies <= 220, "%d moves, where 180 are needed", (int)w.copies);
}

Test(upkeep, blocks_within_one_rack_are_spread, .fini = end)
{
    begin(SERVERS, RACKS, 100);
    must_settle(2);
}

Test(upkeep, a_deleted_file_leaves_the_disks, .fini = end)
{
    begin(SERVERS, 1, 100);
    blk__state_drop_name(&w.state, blk__state_find_name(&w.state, base_bytes_str("/f")));
    blk__state_trash(&w.state, blk__state_file(&w.state, 1));
    blk__state_purge(&w.state, 0, 0);
    run(30);
    EACH_BLOCK(b)
    {
        cr_assert_eq(whole(b), 0);
    }
    cr_assert_eq(blk__upkeep_totals(&w.upkeep).replicas_wanted, 0);
}

Test(upkeep, the_only_whole_copy_stays_though_its_leader_did_not_list_it, .fini = end)
{
    begin(SERVERS, 1, 100);
    w.disks[3].replicas[1].bad = w.disks[4].replicas[1].bad = true;
    put(2, 1, true, ++w.copies); /* pieced together, in place of the third damaged replica */
    lead();
    must_settle(2);
}

static bool wants_full_after(uint32_t part, bool more)
{
    BLK_PB(HeartbeatRequest) in = { .server = 1, .full = true, .part = part, .more = more };
    struct blk__heard *heard = blk__reports_begin(&w.reports, w.now, &in);
    blk__heard_end(heard, &in);
    return heard->want_full;
}

Test(upkeep, the_tail_of_a_full_report_is_not_taken_for_all_of_it, .fini = end)
{
    begin(SERVERS, 1, 100);
    lead();
    cr_assert(wants_full_after(2, true) && wants_full_after(3, false));
    cr_assert(!wants_full_after(1, true) && wants_full_after(3, false));
    cr_assert_not(blk__reports_find(&w.reports, 1)->full);
    cr_assert(!wants_full_after(1, true) && !wants_full_after(2, true));
    cr_assert(!wants_full_after(2, true) && !wants_full_after(3, false));
    cr_assert(blk__reports_find(&w.reports, 1)->full);
}

/* Each block loses at most one replica for good. */
static void mishap(uint64_t block)
{
    struct disk *disk = &w.disks[1 + below(SERVERS)];
    uint64_t holder = blk__state_block(&w.state, block)->replicas[0].server, kind = below(20);
    if (kind < 9)
        disk->down = kind < 2;
    else if (kind < 12)
        disk->mode = below(2) ? BLK_MACHINE_OPEN : (enum blk__machine_mode)below(4);
    else if (kind < 14)
        disk->refuses = below(4) == 0;
    else if (kind == 14)
        lead();
    else if (kind == 15)
        w.disks[holder].report_all = true;
    if (w.harmed && kind >= 18)
        w.disks[holder].replicas[block].bad = w.disks[holder].replicas[block].changed = true;
    else if (w.harmed && kind >= 15)
        put(holder, block, false, 0);
}

Test(upkeep, no_event_is_missed)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        begin(8, 1, 30);
        w.random = seed << 32;
        w.harmed = seed % 2;
        EACH_BLOCK(b)
        {
            mishap(b);
            run((int)below(3));
        }
        must_settle(2);
        end();
    }
}
