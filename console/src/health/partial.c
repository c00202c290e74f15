/* partial.c: the rules about partial failures (ADR 0044). They come first, because such a failure
 * shows as many symptoms on other machines. */
#include <inttypes.h>

#include "verdict.h"

static void machine_judge(struct verdict *v, const Strata__Clustermgr__V1__Machine *machine)
{
    const char *name = STR(v, machine->name), *fault = STR(v, machine->fault);
    const char *page = TEXT(v, "machines/%s", name);
    CONSOLE_PB(Severity)
    severity = machine->disk_fault && !machine->disk_failed ? WARNING : CRITICAL;

    if (!*fault || (machine->returns_in_ms && !machine->up))
        return;
    if (machine->returns_in_ms)
        SAY(v, "machine_degraded", machine->disk_fault ? NOTE : WARNING, name,
            TEXT(v, "machine %s stays degraded for another %" PRIu32 " s", name,
                 howmany(machine->returns_in_ms, 1000)),
            TEXT(v, "no probe shows this fault any more: %s", fault), "strata events", page);
    else if (machine->degraded)
        SAY(v, "machine_degraded", severity, name,
            TEXT(v, "machine %s is degraded: %s", name, fault),
            machine->disk_fault
                ? "other machines lead in its place until the disk recovers"
                : "other machines do its work until the network or firewall is repaired",
            "strata machine list", page);
    else
        SAY(v, "machine_degraded", severity, name,
            TEXT(v, "machine %s has a fault: %s", name, fault),
            "it keeps its work, because too few other machines are sound", "strata machine list",
            page);
}

bool console__is_cut_link(const PROCESS_PB(Trouble) * trouble)
{
    return is(trouble->what, "a link is cut");
}

/* Between zones, only the members of Raft groups notice a cut link. */
static void link_judge(struct verdict *v, const struct console_process *process,
                       const PROCESS_PB(Trouble) * trouble)
{
    SAY(v, "link_cut", WARNING, process->name,
        TEXT(v, "a link is cut: %s on %s %s", process->name, process->machine,
             STR(v, trouble->why)),
        "a third machine reaches both, so check the network and firewalls between them",
        TEXT(v, "strata logs %s", process->name), console__page_of(v, process->name),
        .under = console__outage(v));
}

void console__judge_partial(struct verdict *v)
{
    const struct console__evidence *seen = v->seen;

    for (int ended = 0; ended < 2; ended++) /* a fault that lasts explains more */
        for (size_t i = 0; i < seen->census.machines->n_machines; i++)
            if ((seen->census.machines->machines[i]->returns_in_ms > 0) == ended)
                machine_judge(v, seen->census.machines->machines[i]);
    for (size_t i = 0; i < seen->census.count; i++)
        for (size_t k = 0; seen->troubles[i] && k < seen->troubles[i]->n_troubles; k++)
            if (console__is_cut_link(seen->troubles[i]->troubles[k]))
                link_judge(v, &seen->census.processes[i], seen->troubles[i]->troubles[k]);
}
