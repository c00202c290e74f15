/* master_lead.c: begins and ends this member's leadership of the blockmaster's group. Only the
 * leader answers.
 *
 * Invariants:
 * 1. A new leader forgets what servers reported (reports.h). No server is dead before the leader
 *    has led for dead_after. No replica is missing before its server has reported everything.
 * 2. Generations grow from leader to leader, because the term is their upper half. A server takes
 *    no replica of an older generation than what it has, so a deposed leader's late repair replaces
 *    nothing.
 * 3. Only the leadership that began to copy a replica adds it to its block's list. */
#include <inttypes.h>

#include "chassis/event.h"
#include "chassis/service.h"
#include "chassis/startup.h"
#include "consensus/tasks.h"
#include "master_int.h"

enum { RETRY_MS = 200, JOIN_LOOK_MS = 50 };

void blk__master_lead(void *self, uint64_t term)
{
    struct blk__master *master = self;
    master->term = term;
    master->leads->value = term > 0;
    master->at_risk_since = master->room_until = 0;
    master->lag.next_file = 0;
    master->early_from = master->trash_counted_at = 0;
    blk__master_failing_over(master);
    blk__upkeep_end(&master->upkeep);
    if (term > 0) {
        ch_event(master->env, CH_LOG_INFO,
                 "this member leads the blockstore from now, term %" PRIu64, term);
        blk__reports_free(&master->reports);
        master->reports.since = ch_now(master->env);
        master->generation = term << 32;
        struct blk__upkeep_options options = { .jobs_max = master->options.copies_max,
                                               .balance_bytes_per_s =
                                                   master->options.balance_bytes_per_s,
                                               .block_bytes = master->options.block_bytes,
                                               .coded_bytes_min = master->options.coded_bytes_min,
                                               .tick = master->options.repair_every };
        blk__upkeep_begin(&master->upkeep, &master->state, &master->reports, &options,
                          ch_random(master->env));
        blk__master_look(master);
    }
    blk__master_tick_soon(master);
}

struct base_status blk__master_barrier(struct blk__master *master, ch_time deadline)
{
    struct base_status status = con_log_read_barrier(master->log, deadline);
    if (!base_failed(status) && master->term == 0)
        status = con_log_not_leader(master->log);
    return status;
}

void blk__log_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__master *master = arg;
    con_log_guard(master->log, master->env);
}

static bool votes(const struct blk__master *master)
{
    struct con_log_view view;
    con_log_look(master->log, &view);
    for (size_t i = 0; i < view.count; i++)
        if (view.members[i].self)
            return view.members[i].member.voter && !view.joint;
    return false;
}

void blk__joined_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__master *master = arg;
    while (master->options.node && !votes(master))
        if (ch_sleep_until(
                master->env,
                ch_in(master->env, ch_startup_pause(master->env, JOIN_LOOK_MS * CH_MS))) !=
            CH_TIMEOUT)
            return;
    ch_server_set_serving(master->server, true);
}

void blk__founded_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__master *master = arg;
    while (!ch_cancelled()) {
        if (master->term == 0) {
            if (ch_cond_wait(&master->tick_soon, CH_NEVER) != CH_OK)
                return;
            continue;
        }
        struct base_status status = con_tasks_founded(master->env, master->options.founder_dir);
        if (!base_failed(status))
            return;
        ch_warn(master->env, "%s", base_status_text(&status));
        base_status_free(&status);
        if (ch_sleep_until(master->env, ch_in(master->env, RETRY_MS * CH_MS)) != CH_TIMEOUT)
            return;
    }
}
