/* probe_disk.c: syncs a small file on each disk in use every few seconds, and at once on a disk on
 * which a task has waited long. A task's syncs may be slow only because they are large. The probes
 * stay with a disk while it is slow or fails. One disk is probed at a time, because a probe that
 * hangs holds one of the agent's few helper threads. */
#include <sys/param.h>

#include "agent.h"
#include "base/codec.h"
#include "chassis/tick.h"

/* A round is shorter than CLU_DISK_HANGS_MS. So when machines share a disk that stalls, all have
 * noticed that before one of them could be blamed. */
enum { SLOW_MS = 50, PAUSE_MS = 500, ROUND_MS = 4000 };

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
    /* On a shared host, a disk that is only slow is no reason to prefer another machine. */
    uint64_t least_ms = clu__probes_possible(agent) ? SLOW_MS : CLU_DISK_HANGS_MS;

    out->sync_us = (uint64_t)(MAX(disk->sync_took, unfinished) / CH_US);
    if (!disk->path || (out->sync_us / 1000 < least_ms && !base_failed(disk->error)))
        return;
    struct base_bytes path = base_bytes_str(disk->path);

    out->slow_disk =
        clu_data(arena, base_is_utf8(path) ? disk->path : base_bytes_show(arena, path, path.len));
    out->slow_for_ms = (uint64_t)((now - disk->slow_since) / CH_MS);
    if (base_failed(disk->error))
        out->disk_error = clu_data(arena, base_status_text(&disk->error));
}

/* A disk that is full or missing has not failed, and the tasks report that themselves. */
static CH_WAITS void sync_try(struct ch_env *env, struct clu_probed_disk *disk, const char *path)
{
    const struct base_bytes text = BASE_BYTES_LIT("The agent times a sync of this file.\n");
    struct ch_file *file;

    disk->sync_began = ch_now(env);
    struct base_status status = ch_file_open(env, path, CH_FILE_WRITE | CH_FILE_CREATE, &file);

    if (!base_failed(status)) {
        status = ch_file_write(file, 0, &text, 1, true);
        ch_file_close(file);
    }
    disk->sync_took = ch_now(env) - disk->sync_began;
    base_status_drop(ch_file_remove(env, path));
    disk->sync_began = 0;
    base_status_free(&disk->error);
    disk->error = base_status_unwrap(
        base_status_unless(base_status_unless(status, BASE_RESOURCE_EXHAUSTED), BASE_NOT_FOUND));
}

static bool is_used(const struct clu_agent *agent, const char *path)
{
    const struct clu_agent_task *task;

    TAILQ_FOREACH(task, &agent->tasks, entry)
    if (base_bytes_eq_str(ch_bytes_of(task->assignment->disk), path))
        return true;
    return strcmp(path, agent->dir) == 0;
}

/* Probes disk->path until it is well. */
static CH_WAITS void disk_follow(struct clu_agent *agent, struct clu_probed_disk *disk)
{
    char *path = base_printf("%s/strata-probe", disk->path);

    do
        sync_try(agent->env, disk, path);
    while ((disk->sync_took >= SLOW_MS * CH_MS || base_failed(disk->error)) &&
           clu__probes_enabled(agent) && is_used(agent, disk->path) &&
           ch_sleep_until(agent->env, ch_in(agent->env, PAUSE_MS * CH_MS)) == CH_TIMEOUT);
    base_status_free(&disk->error);
    free(path);
    free(disk->path);
    disk->path = NULL;
}

static CH_WAITS void disk_visit(struct clu_agent *agent, const char *path)
{
    struct clu_probed_disk *disk = &agent->probes.disk;

    if (disk->path || !clu__probes_enabled(agent) || !is_used(agent, path))
        return;
    disk->path = base_strdup(path);
    disk->slow_since = ch_now(agent->env);
    disk_follow(agent, disk);
}

void clu__probe_disk_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_agent *agent = arg;
    struct clu_probed_disk *disk = &agent->probes.disk;

    while (!ch_cancelled()) {
        if (disk->path) {
            disk_follow(agent, disk);
        } else if (ch_cond_wait(&disk->suspected, ch_next_tick(agent->env, ROUND_MS * CH_MS)) ==
                   CH_TIMEOUT) {
            disk_visit(agent, agent->dir);
            for (const char **path = agent->host.disks; *path; path++)
                disk_visit(agent, *path);
        }
    }
}
