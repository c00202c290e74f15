/* blame.c: see blame.h. The blamed machines are a greedy vertex cover of the faulty links. */
#include "blame.h"

#include <sys/param.h>

/* What decides between machines, most important first. The last machine wins a tie. */
static const uint64_t HAS_FAULTY_LINK = UINT64_C(1) << 60, EACH_LINK = UINT64_C(1) << 32,
                      IS_HELD = 1 << 30, EACH_INCOMING = 2, WAS_DOWN = 1;

struct graph {
    struct clu_suspect *machines;
    size_t count;
    const struct clu_link *links, *end;
};

static bool held_explain_all(const struct graph *g)
{
    for (const struct clu_link *link = g->links; link < g->end; link++)
        if (link->faulty && g->machines[link->from].held != CLU_FAULT_NETWORK &&
            g->machines[link->to].held != CLU_FAULT_NETWORK)
            return false;
    return true;
}

/* The machine that best explains the links without a blamed end. NULL: no faulty one is left. */
static struct clu_suspect *likeliest(const struct graph *g, bool only_held)
{
    struct clu_suspect *best = NULL;

    for (struct clu_suspect *m = g->machines; m < g->machines + g->count; m++)
        m->score = (m->held ? IS_HELD : 0) + (m->was_down ? WAS_DOWN : 0);
    for (const struct clu_link *link = g->links; link < g->end; link++) {
        struct clu_suspect *from = &g->machines[link->from], *to = &g->machines[link->to];
        uint64_t faulty = link->faulty ? HAS_FAULTY_LINK : 0;

        if (from->blamed || to->blamed)
            continue;
        from->score = (from->score + EACH_LINK) | faulty;
        to->score = (to->score + EACH_LINK + EACH_INCOMING) | faulty;
    }
    for (struct clu_suspect *m = g->machines; m < g->machines + g->count; m++)
        if (m->score >= (best ? best->score : HAS_FAULTY_LINK) &&
            (!only_held || m->held == CLU_FAULT_NETWORK))
            best = m;
    return best;
}

static void blame(const struct graph *g)
{
    bool only_held = held_explain_all(g);

    for (size_t i = 0; i <= CLU_DEGRADED_MAX; i++) {
        struct clu_suspect *next = likeliest(g, only_held);

        if (!next)
            break;
        next->blamed = CLU_FAULT_NETWORK;
    }
    for (struct clu_suspect *m = g->machines; m < g->machines + g->count; m++)
        if (!m->blamed && m->slow_disk)
            m->blamed = CLU_FAULT_DISK;
}

/* Counts the machines that are degraded, and those that are up without being so. One that loses
 * many packets is up and down by turns, and stays degraded meanwhile. */
struct tally {
    size_t degraded, sound;
};

static struct tally with(struct tally tally, const struct clu_suspect *machine)
{
    return (struct tally){ tally.degraded + 1, tally.sound - machine->up };
}

static bool is_safe(struct tally tally)
{
    return tally.degraded < tally.sound && tally.degraded <= CLU_DEGRADED_MAX;
}

/* Degrades all that are blamed for the fault, or none. */
static struct tally confirm(const struct graph *g, enum clu_fault fault, struct tally before)
{
    struct tally after = before;

    for (size_t i = 0; i < g->count; i++)
        if (g->machines[i].blamed == fault)
            after = with(after, &g->machines[i]);
    if (!is_safe(after))
        return before;
    for (struct clu_suspect *m = g->machines; m < g->machines + g->count; m++)
        if (m->blamed == fault) {
            m->degraded = MAX(fault, m->held);
            m->confirmed = m->degraded == fault;
        }
    return after;
}

void clu_blame(struct clu_suspect *machines, size_t count, const struct clu_link *links,
               size_t link_count)
{
    const struct graph g = { machines, count, links, links + link_count };
    struct tally tally = { 0 };

    for (size_t i = 0; i < count; i++) {
        machines[i].blamed = machines[i].degraded = CLU_FAULT_NONE;
        machines[i].confirmed = false;
        tally.sound += machines[i].up;
    }
    blame(&g);
    tally = confirm(&g, CLU_FAULT_NETWORK, tally);
    tally = confirm(&g, CLU_FAULT_DISK, tally);
    for (struct clu_suspect *m = machines; m < machines + count; m++)
        if (m->held && !m->degraded && is_safe(with(tally, m))) {
            m->degraded = m->held;
            tally = with(tally, m);
        }
}
