/* degraded.c: what follows from the names of degraded machines: see degraded.h. */
#include "degraded.h"

#include <stdio.h>
#include <sys/param.h>

#include "chassis/degraded.h"

const char *clu__degraded_path(const struct clu_master *master, const char *machine,
                               char path[CLU_PATH_MAX])
{
    snprintf(path, CLU_PATH_MAX, "/%s/" CLU_DEGRADED_FOLDER "/%s", master->cell, machine);
    return path;
}

static const struct clu_node *node_of(const struct clu_master *master,
                                      const struct clu_machine *machine)
{
    char path[CLU_PATH_MAX];

    return clu__node_find(master->state, clu__degraded_path(master, machine->name, path));
}

static enum clu_fault fault_of(const struct clu_node *node)
{
    if (!node)
        return CLU_FAULT_NONE;
    return base_bytes_starts_with(base_buf_bytes(&node->value), BASE_BYTES_LIT("network "))
               ? CLU_FAULT_NETWORK
               : CLU_FAULT_DISK;
}

/* A restored snapshot makes the machines anew, so a count alone would not tell. */
static bool is_current(const struct clu_master *master)
{
    char prefix[CLU_PATH_MAX];
    size_t len = strlen(clu__degraded_path(master, "", prefix)), count = 0;

    CLU_NODES_FOREACH(node, master->state, prefix)
    {
        const struct clu_machine *machine = clu__machine_find(master->state, node->path + len);

        if (machine && machine->degraded != fault_of(node))
            return false;
        count += machine != NULL;
    }
    return count == master->degraded.count;
}

void clu__degraded_follow(struct clu_master *master)
{
    struct base_bytes own_host = clu_host_of(base_bytes_str(master->listen));
    struct clu_machine *machine;
    struct clu_job *job;
    bool own = false;

    if (is_current(master))
        return;
    master->degraded.count = 0;
    master->degraded.changes++;
    base_buf_clear(&master->degraded.hosts);
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    {
        machine->degraded = fault_of(node_of(master, machine));
        master->degraded.count += machine->degraded != CLU_FAULT_NONE;
        own |= machine->degraded && base_bytes_eq_str(own_host, machine->address);
        if (machine->degraded == CLU_FAULT_NETWORK)
            base_buf_printf(&master->degraded.hosts, "%s ", machine->address);
    }
    RB_FOREACH(job, clu_jobs, &master->state->jobs)
    clu__job_unsettle(master->state, job);
    ch_degraded_set(master->env, (struct ch_condition){ own },
                    base_buf_bytes(&master->degraded.hosts));
}

/* ---- locks ---- */

/* A task's session is owned by "JOB/INDEX#MACHINE-NUMBER". The task may have moved since. */
static const struct clu_machine *machine_of(const struct clu_state *state,
                                            const struct clu_session *session)
{
    const char *dash = strrchr(session->run, '-');
    char name[CLU_PATH_MAX];

    snprintf(name, sizeof(name), "%.*s", dash ? (int)(dash - session->run) : 0, session->run);
    return clu__machine_find(state, name);
}

static bool has_replacement(const struct clu_state *state, const struct clu_session *session)
{
    char name[CLU_PATH_MAX];

    snprintf(name, sizeof(name), "%.*s", (int)strcspn(session->owner, "/"), session->owner);
    const struct clu_job *job = clu__job_find(state, name);

    for (uint32_t i = 0; job && i < job->spec->tasks; i++) {
        const struct clu_machine *machine = job->tasks[i]->machine;

        if (machine && machine->up && machine->degraded != CLU_FAULT_NETWORK)
            return true;
    }
    return false;
}

struct base_status clu__degraded_check(struct clu_master *master, const struct clu_session *session,
                                       enum base_code code)
{
    const struct clu_machine *machine =
        master->degraded.count ? machine_of(master->state, session) : NULL;

    if (!machine || machine->degraded != CLU_FAULT_NETWORK ||
        !has_replacement(master->state, session))
        return BASE_STATUS_OK;
    return base_status_because(
        base_status_make(code, "machine %s is degraded, so its tasks may hold no locks",
                         machine->name),
        BASE_REASON_DEGRADED);
}

/* ---- for people ---- */

void clu__degraded_describe(struct clu_master *master, const struct clu_machine *machine,
                            CLU_PB(Machine) * out, struct base_arena *arena)
{
    const struct clu_node *node = machine->degraded ? node_of(master, machine) : NULL;

    out->degraded = node != NULL;
    out->disk_fault =
        (machine->probed.blamed ? machine->probed.blamed : machine->degraded) == CLU_FAULT_DISK;
    if (machine->probed.cause) {
        out->fault = clu_data(arena, machine->probed.cause);
        out->disk_failed = out->disk_fault && clu__faults_disk_failed(&machine->probed);
    } else if (node) {
        const char *cause = strchr(base_bytes_cstr(arena, base_buf_bytes(&node->value)), ' ');

        out->fault = ch_data_str(cause ? cause + 1 : "");
        out->returns_in_ms =
            (uint32_t)MAX(1, (machine->probed.held_until - ch_now(master->env)) / CH_MS);
    }
}
