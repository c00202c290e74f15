/* One block of 3+2 parts on five model servers, in conditions that random faults do not reach. */
#include "test.h"
#include "upkeep/upkeep.h"

enum { SERVERS = 5, LENGTH = 3000, DISK = 1 << 30, TICKS_DEAD = 10, TICKS_LONG = 1000 };

static struct world {
    struct blk__state state;
    struct blk__reports reports;
    struct blk__upkeep upkeep;
    struct blk__block *block;
    bool down[SERVERS + 1], stuck[SERVERS + 1], report_all[SERVERS + 1];
    size_t reported[SERVERS + 1];
    uint64_t bytes_free;
    ch_time now;
} w;

/* A server has what the state lists. It reports only changes, as a report causes a survey. */
static void beat(const struct blk__server *server)
{
    struct base_arena arena = { 0 };
    uint64_t id = server->id;
    BLK_PB(HeartbeatRequest) *in = BLK_NEW(&arena, HeartbeatRequest, heartbeat_request);
    BLK_PB(HeartbeatReply) out = { 0 };
    in->server = id;
    in->bytes_total = DISK;
    in->bytes_free = w.bytes_free;
    in->disk_failed = w.stuck[id];
    in->full = w.report_all[id] || w.reported[id] != server->block_count;
    in->part = in->full;
    in->replicas = BASE_NEW_ARRAY(&arena, BLK_PB(ReplicaReport) *, server->block_count);
    for (size_t i = 0; in->full && i < server->block_count; i++) {
        in->replicas[in->n_replicas++] = BLK_NEW(&arena, ReplicaReport, replica_report);
        in->replicas[i]->block = server->blocks[i]->id;
        in->replicas[i]->length = server->blocks[i]->length;
        in->replicas[i]->sealed = true;
    }
    blk__upkeep_heartbeat(&w.upkeep, in, BLK_MACHINE_OPEN, w.now, &arena, &out);
    w.report_all[id] = out.want_full;
    w.reported[id] = server->block_count;
    base_arena_free(&arena);
}

static void carry_out(const struct blk__job *job)
{
    struct blk__block *subject = job->part ? blk__state_block(&w.state, job->part) : w.block;
    if (job->kind == BLK_JOB_SET_PARTS)
        blk__state_drop_stripe(&w.state, subject);
    else if (job->kind == BLK_JOB_UNLIST)
        blk__state_unlist(&w.state, subject, (size_t)blk__replica_of(subject, job->server));
    else
        blk__state_list(&w.state, subject, job->server, 0);
    blk__upkeep_done(&w.upkeep, job->block, true, w.now);
}

static void run(int ticks)
{
    for (const struct blk__job *job; ticks > 0; ticks--) {
        w.now += CH_S;
        for (const struct blk__server *s = w.state.servers; s; s = s->hh.next) {
            if (!w.down[s->id])
                beat(s);
            blk__upkeep_server(&w.upkeep, s, BLK_MACHINE_OPEN, w.now);
        }
        blk__upkeep_tick(&w.upkeep, w.now);
        while (blk__upkeep_has_work(&w.upkeep))
            if ((job = blk__upkeep_step(&w.upkeep, w.now)))
                carry_out(job);
    }
}

/* Each server has a part, and the last three still have a replica. `racks`: a letter for each. */
static void begin(const char *racks)
{
    w = (struct world){ .reports.dead_after = TICKS_DEAD * CH_S, .bytes_free = DISK / 2 };
    blk__state_init(&w.state);
    w.block = blk__state_add_block(&w.state, blk__state_add_file(&w.state, 1), 1);
    w.block->file->replicas = 3;
    blk__state_seal(&w.state, w.block, LENGTH);
    cr_assert(blk__state_add_stripe(&w.state, w.block, 3, SERVERS, 2));
    w.state.next_block = 2 + SERVERS;
    for (size_t i = 0; i < SERVERS; i++) {
        blk__state_set_server(&w.state, i + 1, BASE_BYTES_EMPTY, base_bytes(&"abcde"[i], 1),
                              base_bytes(&racks[i], 1), BASE_BYTES_EMPTY);
        blk__state_list(&w.state, &w.block->stripe->parts[i], i + 1, 0);
        if (i >= 2)
            blk__state_list(&w.state, w.block, i + 1, 0);
    }
    blk__upkeep_begin(&w.upkeep, &w.state, &w.reports,
                      &(struct blk__upkeep_options){ .jobs_max = 9, .tick = CH_S }, 1);
}

static void end(void)
{
    blk__upkeep_end(&w.upkeep);
    blk__reports_free(&w.reports);
    blk__state_free(&w.state);
}

TestSuite(stripe, .fini = end);

Test(stripe, a_hung_disk_is_not_awaited_for_ever_though_its_server_answers)
{
    begin("ABCDE");
    run(3);
    w.stuck[1] = true;
    run(TICKS_LONG / 2);
    cr_assert_eq(w.block->replica_count, 0);
    run(TICKS_LONG / 2);
    cr_assert_eq(w.block->replica_count, 3);
}

Test(stripe, goes_back_to_replicas_once_the_disks_have_space)
{
    begin("ABCDE");
    run(3);
    w.bytes_free = DISK / 10;
    w.down[1] = true;
    run(TICKS_LONG);
    cr_assert_eq(w.block->replica_count, 0);
    w.bytes_free = DISK / 2;
    run(5);
    cr_assert_eq(w.block->replica_count, 3);
}

Test(stripe, replicas_that_survive_a_rack_do_not_go_for_parts_that_would_not)
{
    begin("AAABB");
    run(5);
    cr_assert(w.block->replica_count == 3 && !w.block->stripe);
}

Test(stripe, replicas_stay_while_servers_of_parts_are_silent)
{
    begin("ABCDE");
    w.down[5] = true;
    run(2);
    w.down[1] = w.down[2] = w.down[3] = true;
    run(3);
    w.down[5] = false; /* it reports the last part */
    run(2);
    cr_assert_eq(w.block->replica_count, 3);
    w.down[1] = w.down[2] = w.down[3] = false;
    run(2);
    cr_assert_eq(w.block->replica_count, 0);
}
