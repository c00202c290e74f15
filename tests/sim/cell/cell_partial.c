/* cell_partial.c: partial failures of one machine, or of its link to the next one. */
#include "cell.h"

enum { LOSS_PERCENT = 30, SLOWER = 100 };

const char *const cell_partial_names[PARTIAL_KINDS] = {
    "incoming connections dropped",
    "incoming connections refused",
    "new connections dropped",
    "link cut",
    "heavy loss",
    "disk hangs",
    "slow disk",
};

static void link_set(enum partial_kind kind, const char *victim, const char *peer, bool on)
{
    static const enum ch_sim_firewall firewalls[] = { CH_SIM_DROP, CH_SIM_REFUSE, CH_SIM_DROP_NEW };

    if (kind == PARTIAL_LINK) {
        ch_sim_net_cut(cell.sim, peer, victim, on);
        ch_sim_net_cut(cell.sim, victim, peer, on);
    } else if (kind == PARTIAL_LOSS) {
        ch_sim_net_loss(cell.sim, peer, victim, on ? LOSS_PERCENT : 0);
        ch_sim_net_loss(cell.sim, victim, peer, on ? LOSS_PERCENT : 0);
    } else {
        ch_sim_net_firewall(cell.sim, peer, victim, on ? firewalls[kind] : CH_SIM_ACCEPT);
    }
}

static void disk_set(enum partial_kind kind, struct ch_sim_node *node, bool on)
{
    if (kind == PARTIAL_DISK_HANGS)
        ch_sim_disk_hang(node, on);
    else if (on) /* than a disk that syncs in about a millisecond */
        ch_sim_disk_delay(node, 700 * CH_US * SLOWER, 1300 * CH_US * SLOWER);
    else
        ch_sim_disk_delay(node, 100 * CH_US, 300 * CH_US);
}

void cell_partial(enum partial_kind kind, size_t machine, bool one_link, bool on)
{
    size_t peers = one_link || kind == PARTIAL_LINK ? 1 : CELL_MACHINES - 1;

    for (size_t i = 1; kind < PARTIAL_DISK_HANGS && i <= peers; i++)
        link_set(kind, cell.machines[machine].host,
                 cell.machines[(machine + i) % CELL_MACHINES].host, on);
    for (size_t i = 0; kind >= PARTIAL_DISK_HANGS && i < cell.program_count; i++)
        if (cell.programs[i]->machine == machine)
            disk_set(kind, cell.programs[i]->node, on);
}
