/* lead.c: one member of the clustermasters' group leads, and only it answers.
 *
 * Invariants
 * 1. A read barrier comes before each answer from the state. It proves that the member led when the
 * call came and has applied all that was committed before. For keep-alives and reports the group's
 * lease is proof enough: both only say that somebody lives, and rely on clocks as it does.
 * 2. A watch, or a call that waits for a lock, ends with the leadership it began under. The client
 * goes on at the next leader, where a watch starts with everything.
 * 3. The leader's own fibers (leases.c, scheduler.c) begin anew with each leadership.
 *
 * The group's first leader creates the cell, after it has given it a feature level (level.h). */
#include <inttypes.h>
#include <stdio.h>

#include "chassis/event.h"
#include "chassis/log.h"
#include "level.h"
#include "roster.h"

enum { RETRY_MS = 200 };

void clu__led(void *self, uint64_t term)
{
    struct clu_master *master = self;
    struct base_status refusal = term > 0 ? clu__level_may_lead(master) : BASE_STATUS_OK;

    if (base_failed(refusal)) {
        ch_service_fail(master->env, refusal);
        return;
    }
    if (term > 0)
        ch_event(master->env, CH_LOG_INFO, "this member now leads the cluster, term %" PRIu64,
                 term);
    else if (master->term > 0)
        ch_info(master->env, "this member no longer leads the cluster");
    master->term = term;
    master->metrics.leads->value = term > 0;
    if (term == 0) /* only the leader keeps these up to date */
        master->metrics.machines_up->value = master->metrics.machines_down->value =
            master->metrics.tasks_pending->value = 0;
    clu__watches_wake_all(master);
    ch_cond_broadcast(&master->changed);
}

static bool may_answer(const struct clu_master *master)
{
    return *master->state->cell_id && !clu__level_is_due(master);
}

struct base_status clu__barrier(struct clu_master *master, struct ch_call *call)
{
    ch_time deadline = clu__propose_deadline(master, call);
    struct base_status status = con_log_read_barrier(master->log, deadline);

    while (!base_failed(status) && !may_answer(master) && master->term > 0) {
        if (ch_cond_wait(&master->changed, deadline) == CH_CANCELLED)
            status = ch_outcome_status(CH_CANCELLED, "the cluster is being created");
        else if (ch_now(master->env) >= deadline)
            status = ch_outcome_status(CH_TIMEOUT, "the cluster is being created");
    }
    if (!base_failed(status) && master->term == 0)
        status = con_log_not_leader(master->log);
    return status;
}

struct base_status clu__confirm(struct clu_master *master, struct ch_call *call)
{
    if (master->term > 0 && may_answer(master) && con_log_has_lease(master->log))
        return BASE_STATUS_OK;
    return clu__barrier(master, call);
}

ProtobufCBinaryData *clu__masters(struct clu_master *master, struct base_arena *arena,
                                  size_t *count)
{
    ProtobufCBinaryData *out = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, CON_MEMBERS_MAX);
    struct con_log_view view = { .count = 0 };

    *count = 0;
    if (master->node)
        con_log_look(master->log, &view);
    for (size_t i = 0; i < view.count; i++)
        if (view.members[i].member.voter)
            out[(*count)++] = clu_data(arena, view.members[i].member.address);
    char *seats = master->etcd
                      ? base_arena_strdup(arena, ch_roster_masters(&clu__roster(master)->all,
                                                                   master->cell, arena))
                      : NULL;

    while (seats && *seats && *count < CON_MEMBERS_MAX)
        out[(*count)++] = ch_data_str(strsep(&seats, ","));
    return out;
}

/* Gives the new cell an id of its own, so that agents of another cell do not obey it. */
static CH_WAITS BASE_MUST_CHECK struct base_status cell_create(struct clu_master *master)
{
    CLU_PB(CellCreate) create = STRATA__CLUSTERMGR__V1__CELL_CREATE__INIT;
    char id[33];

    snprintf(id, sizeof(id), "%016" PRIx64 "%016" PRIx64, ch_random(master->env),
             ch_random(master->env));
    create.cell = ch_data_str(master->cell);
    create.cell_id = ch_data_str(id);
    return base_status_wrap(clu__propose(master, NULL, &create, NULL), "create the cluster");
}

void clu__log_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;

    con_log_guard(master->log, master->env);
}

void clu__lead_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;

    while (!ch_cancelled()) {
        struct base_status status = BASE_STATUS_OK;

        if (master->term > 0 && *master->state->cell_id &&
            strcmp(master->state->cell, master->cell) != 0) {
            ch_service_fail(master->env,
                            base_status_make(BASE_FAILED_PRECONDITION,
                                             "the data is of cluster \"%s\", not of --cell \"%s\"",
                                             master->state->cell, master->cell));
            return;
        }
        if (master->term > 0 && clu__level_is_due(master))
            status = clu__level_raise(master);
        else if (master->term > 0 && !*master->state->cell_id)
            status = cell_create(master);
        else if (ch_cond_wait(&master->changed, CH_NEVER) != CH_OK)
            return;
        if (!base_failed(status))
            continue;
        if (master->term > 0)
            ch_warn(master->env, "%s", base_status_text(&status));
        base_status_free(&status);
        if (ch_sleep_until(master->env, ch_in(master->env, RETRY_MS * CH_MS)) != CH_TIMEOUT)
            return;
    }
}

void clu__retire(void *self)
{
    struct clu_master *master = self;

    /* Hands over while the others still hear this member, so that nobody misses a leader. A failure
     * does no harm: this member is alone, or all stop at once. */
    if (master->node && master->term > 0)
        base_status_drop(
            con_log_transfer(master->log, 0, ch_in(master->env, CLU_RETIRE_MS * CH_MS)));
}
