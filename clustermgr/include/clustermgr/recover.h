/* clustermgr/recover.h: makes a working clustermaster of one whose group has lost its majority, or
 * whose only log is damaged. No clustermaster may run in the directory meanwhile. It needs only an
 * env, so the simulator can run it. Link clustermgr_master.
 *
 * The result is a group of one with a new identity (consensus/recover.h). Its counter has jumped
 * past every version, lock epoch and session id that the old group can have issued. All sessions
 * have ended, and the lost machines are forgotten with their pins. Only the clustermaster's own
 * machine keeps its seat. The cluster has this program's feature level, because older programs
 * would not refuse the old members. Its txservers replay their logs before they serve
 * (txlayer/recovery.h). */
#ifndef CLUSTERMGR_RECOVER_H
#define CLUSTERMGR_RECOVER_H

#include "chassis/env.h"

struct clu_recover_options {
    const char *dir;  /* the clustermaster's --data-dir */
    const char *self; /* its --listen */
    const char *cell;
    /* The machines that are left, the clustermaster's own first. All others are forgotten. With
     * none, as in a cluster without agents, machines and jobs stay as they are. */
    const char *const *survivors;
    size_t survivor_count;
    /* What the clustermaster's own machine remembers, which may be more than the log does: its
     * agent's --data-dir, and the text of its roster. Each may be NULL. */
    const char *agent_dir, *roster;
    /* The log to recover from, if it is another member's: that member's --data-dir, or a copy of
     * it. It is only read. NULL: the log in `dir`. */
    const char *source;
    /* A job whose tasks are one Raft group, and the task that has the group's recovered log on the
     * clustermaster's machine. That task is pinned there. The others lose their pins, and so begin
     * with empty directories. NULL: all pins on the survivors stay. */
    const char *group_job;
    uint32_t group_task;
    /* For each survivor, its agent's directory tasks/txserver, or a copy of the files INDEX.data
     * there. A txserver that was placed after the log's end stays, because it may have replaced one
     * that the log knows. The array and its elements may be NULL. */
    const char *const *txserver_dirs;
};

/* The state that survives, in memory. */
struct clu_remains {
    char *damage;           /* NULL: the log is sound */
    bool has_gap;           /* the damage may have cost entries */
    uint32_t level;         /* the cluster's feature level */
    int64_t last_change_us; /* of the last command that survives; 0: not known */
    uint64_t version_seen;  /* the counter has been at least this high */
    struct clu_state *state;
};
/* Changes nothing. Free the remains in any case. */
struct base_status clu_remains_read(struct ch_env *env, const struct clu_recover_options *options,
                                    struct clu_remains *remains) CH_WAITS BASE_MUST_CHECK;
void clu_remains_free(struct clu_remains *remains);
/* The value of a name; empty if there is none. Borrowed from the remains, as is the next result. */
struct base_bytes clu_remains_name(const struct clu_remains *remains, const char *path);
/* The machine that has the data of a pinned task, or NULL. */
const char *clu_remains_pin(const struct clu_remains *remains, const char *job, uint32_t index);
/* The machine that follows `after` by name, or with NULL the first one. NULL: there is no more. */
const char *clu_remains_next_machine(const struct clu_remains *remains, const char *after);

/* The feature level in a clustermaster's log, which is only read. 0: the directory has no log of a
 * cluster that can be read. */
uint32_t clu_logged_level(struct ch_env *env, const char *dir, const char *cell) CH_WAITS;

/* A kill leaves the old log or the new one, and a second call does no harm. */
struct base_status clu_master_recover(
    struct ch_env *env, const struct clu_recover_options *options) CH_WAITS BASE_MUST_CHECK;

#endif
