/* probe_disk.c: probes a disk on which a task has waited long, until a sync there is fast again. A
 * task's syncs may be slow only because they are large. One disk is probed at a time, because a
 * probe that hangs holds one of the agent's few helper threads. */
#include <sys/param.h>

#include "agent.h"

enum { SLOW_MS = 50, PAUSE_MS = 500 };

void clu__probe_disk_hear(struct clu_agent_task *task, ch_time took)
{
    struct clu_probed_disk *disk = &task->agent->probes.disk;
    struct base_bytes path = ch_bytes_of(task->assignment->disk);

    if (disk->path)
        return;
    disk->sync_took = took;
    if (took < SLOW_MS * CH_MS)
        return;
    disk->path = base_bytes_strdup(path.len ? path : base_bytes_str(task->agent->dir));
    disk->slow_since = ch_now(task->agent->env);
    ch_cond_signal(&disk->suspected);
}

void clu__probe_disk_report(struct clu_agent *agent, CLU_PB(Probes) * out, struct base_arena *arena)
{
    const struct clu_probed_disk *disk = &agent->probes.disk;
    ch_time now = ch_now(agent->env), unfinished = disk->sync_began ? now - disk->sync_began : 0;

    out->sync_us = (uint64_t)(MAX(disk->sync_took, unfinished) / CH_US);
    if (!disk->path)
        return;
    out->slow_disk = clu_data(arena, disk->path);
    out->slow_for_ms = (uint64_t)((now - disk->slow_since) / CH_MS);
}

/* Only the time counts. Tasks report a full or broken disk themselves. */
static CH_WAITS void sync_time(struct ch_env *env, struct clu_probed_disk *disk, const char *path)
{
    const struct base_bytes text = BASE_BYTES_LIT("The agent times a sync of this file.\n");
    struct ch_file *file;

    disk->sync_began = ch_now(env);
    if (base_status_drop(ch_file_open(env, path, CH_FILE_WRITE | CH_FILE_CREATE, &file)) ==
        BASE_OK) {
        base_status_drop(ch_file_write(file, 0, &text, 1, true));
        ch_file_close(file);
    }
    disk->sync_took = ch_now(env) - disk->sync_began;
    disk->sync_began = 0;
}

void clu__probe_disk_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;
    struct clu_probed_disk *disk = &agent->probes.disk;

    while (!ch_cancelled()) {
        if (!disk->path) {
            (void)!ch_cond_wait(&disk->suspected, CH_NEVER);
            continue;
        }
        char *path = base_printf("%s/strata-probe", disk->path);

        do
            sync_time(agent->env, disk, path);
        while (disk->sync_took >= SLOW_MS * CH_MS && clu__probes_enabled(agent) &&
               ch_sleep_until(agent->env, ch_in(agent->env, PAUSE_MS * CH_MS)) == CH_TIMEOUT);
        base_status_drop(ch_file_remove(agent->env, path));
        free(path);
        free(disk->path);
        disk->path = NULL;
    }
}
