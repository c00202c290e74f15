/* log_ops.h: the functions that each kind of log implements. There are two kinds: a group of
 * members (group.c) and an etcd cluster (log_etcd.c). A log is a struct that begins with struct
 * con_log. log.c makes the checks that both need, then calls these functions. log.h has their
 * contracts. */
#ifndef CON_LOG_OPS_H
#define CON_LOG_OPS_H

#include "chassis/version.h"
#include "consensus/log.h"

struct con_log_ops {
    /* log.c has checked the command's size, the caller's cancellation and the deadline. */
    struct base_status (*propose)(struct con_log *log, struct base_bytes command, ch_time deadline,
                                  struct base_buf *reply) CH_WAITS_SLOT;
    /* NULL: this kind of log cannot. */
    struct base_status (*submit)(struct con_log *log, struct base_bytes command, uint64_t *index);
    struct base_status (*read_barrier)(struct con_log *log, ch_time deadline) CH_WAITS_SLOT;
    bool (*has_lease)(const struct con_log *log);                            /* NULL: never */
    bool (*is_full)(const struct con_log *log);                              /* NULL: never */
    void (*trace)(const struct con_log *log, uint64_t index, ch_time since); /* may be NULL */
    uint64_t (*term)(const struct con_log *log);
    void (*spread)(struct con_log *log); /* NULL: the members need no telling */
    const char *(*leader)(const struct con_log *log);
    enum ch_outcome (*wait_lead)(struct con_log *log, ch_time deadline,
                                 uint64_t *term) CH_WAITS_SLOT;
    void (*close)(struct con_log *log) CH_WAITS_SLOT;
    void (*look)(struct con_log *log, struct con_log_view *view);
    const char *(*failure)(const struct con_log *log);          /* NULL: it never fails for good */
    void (*introduce)(struct con_log *log, const char *leader); /* may be NULL */
    void (*found)(struct con_log *log);                         /* may be NULL */
    void (*replaced)(struct con_log *log, uint64_t term);       /* may be NULL */
    struct base_status (*add)(struct con_log *log, const struct con_member *member,
                              uint64_t leaving, ch_time deadline) CH_WAITS_SLOT;
    struct base_status (*remove)(struct con_log *log, uint64_t member,
                                 ch_time deadline) CH_WAITS_SLOT;
    struct base_status (*transfer)(struct con_log *log, uint64_t member,
                                   ch_time deadline) CH_WAITS_SLOT;
};

struct con_log {
    const struct con_log_ops *ops;
    struct ch_env *env; /* these two are log.c's */
    struct con_machine machine;
};

static inline uint32_t con__level(const struct con_machine *machine, struct base_bytes command)
{
    return machine->level ? machine->level(machine->self, command) : 1;
}

/* con_log_open picks one of these two by options->state. */
struct base_status con__group_open(struct ch_env *env, const struct con_log_options *options,
                                   const struct con_machine *machine,
                                   struct con_log **log) CH_WAITS BASE_MUST_CHECK;
struct base_status con__etcd_open(struct ch_env *env, const struct con_log_options *options,
                                  const struct con_machine *machine,
                                  struct con_log **log) CH_WAITS BASE_MUST_CHECK;

/* FAILED_PRECONDITION "not the leader; it is at X", or "not the leader; none is known" when
 * `leader` is "". */
static inline struct base_status con__not_leader(const char *leader)
{
    return base_status_led_by(base_status_make(BASE_FAILED_PRECONDITION, "not the leader; %s%s",
                                               *leader ? "it is at " : "none is known", leader),
                              leader);
}

#endif
