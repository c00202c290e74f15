/* log.c: the functions of log.h. Each calls the function of the log's own kind (log_ops.h). */
#include "chassis/service.h"
#include "log_ops.h"

enum { LOOK_MS = 500 };

struct base_status con_log_open(struct ch_env *env, const struct con_log_options *options,
                                const struct con_machine *machine, struct con_log **log)
{
    bool etcd = options->state && strncmp(options->state, "etcd://", 7) == 0;

    *log = NULL;
    if (options->state && !etcd)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "open log: state \"%s\" is not etcd://host:port", options->state);
    BASE_TRY(base_status_wrap(etcd ? con__etcd_open(env, options, machine, log)
                                   : con__group_open(env, options, machine, log),
                              "open log"));
    (*log)->env = env;
    (*log)->machine = *machine;
    return BASE_STATUS_OK;
}

static struct base_status check_level(const struct con_log *log, struct base_bytes command)
{
    uint32_t level = con__level(&log->machine, command);

    if (level <= ch_cell_level(log->env))
        return BASE_STATUS_OK;
    if (!con_log_term(log)) /* the leader may know better */
        return con_log_not_leader(log);
    if (level == CH_LEVEL_UNKNOWN)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "the request has a field or value that version %s does not know",
                                ch_version());
    return base_status_make(
        BASE_UNIMPLEMENTED,
        "the request needs feature level %u, and the cluster has level %u: strata "
        "upgrade finish raises it",
        level, ch_cell_level(log->env));
}

static struct base_status check_size(struct base_bytes command)
{
    if (command.len <= CON_COMMAND_BYTES_MAX)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "a command of %zu bytes is over the log's limit of %d", command.len,
                            CON_COMMAND_BYTES_MAX);
}

struct base_status con_log_propose(struct con_log *log, struct base_bytes command, ch_time deadline,
                                   struct base_buf *reply)
{
    BASE_TRY(check_size(command));
    BASE_TRY(check_level(log, command));
    if (ch_cancelled())
        return base_status_make(BASE_CANCELLED,
                                "propose: cancelled before the log took the command");
    if (deadline <= ch_now(ch_fiber_env()))
        return base_status_make(BASE_DEADLINE_EXCEEDED,
                                "propose: the deadline passed before the log took the command");
    return log->ops->propose(log, command, deadline, reply);
}

struct base_status con_log_submit(struct con_log *log, struct base_bytes command, uint64_t *index)
{
    BASE_TRY(check_size(command));
    BASE_TRY(check_level(log, command));
    if (!log->ops->submit)
        return base_status_make(BASE_UNIMPLEMENTED,
                                "this log takes commands only by con_log_propose");
    return log->ops->submit(log, command, index);
}

struct base_status con_log_read_barrier(struct con_log *log, ch_time deadline)
{
    return log->ops->read_barrier(log, deadline);
}

uint64_t con_log_term(const struct con_log *log)
{
    return log->ops->term(log);
}

bool con_log_has_lease(const struct con_log *log)
{
    return log->ops->has_lease && log->ops->has_lease(log);
}

void con_log_trace(const struct con_log *log, uint64_t index, ch_time since)
{
    if (log->ops->trace)
        log->ops->trace(log, index, since);
}

bool con_log_is_full(const struct con_log *log)
{
    return log->ops->is_full && log->ops->is_full(log);
}

void con_log_spread(struct con_log *log)
{
    if (log->ops->spread)
        log->ops->spread(log);
}

const char *con_log_leader(const struct con_log *log)
{
    return log->ops->leader(log);
}

enum ch_outcome con_log_wait_lead(struct con_log *log, ch_time deadline, uint64_t *term)
{
    return log->ops->wait_lead(log, deadline, term);
}

const char *con_log_failure(const struct con_log *log)
{
    return log->ops->failure ? log->ops->failure(log) : NULL;
}

void con_log_close(struct con_log *log)
{
    log->ops->close(log);
}

/* ---- members ---- */

void con_log_look(struct con_log *log, struct con_log_view *view)
{
    log->ops->look(log, view);
}

void con_log_introduce(struct con_log *log, const char *leader)
{
    if (log->ops->introduce)
        log->ops->introduce(log, leader);
}

void con_log_found(struct con_log *log)
{
    if (log->ops->found)
        log->ops->found(log);
}

void con_log_replaced(struct con_log *log, uint64_t term)
{
    if (log->ops->replaced)
        log->ops->replaced(log, term);
}

struct base_status con_log_succeed(struct con_log *log, const struct con_member *member,
                                   uint64_t leaving, ch_time deadline)
{
    BASE_ASSERT(member->voter && member->id != leaving);
    return log->ops->add(log, member, leaving, deadline);
}

struct base_status con_log_remove(struct con_log *log, uint64_t member, ch_time deadline)
{
    return log->ops->remove(log, member, deadline);
}

struct base_status con_log_transfer(struct con_log *log, uint64_t member, ch_time deadline)
{
    return log->ops->transfer(log, member, deadline);
}

struct base_status con_log_not_leader(const struct con_log *log)
{
    return con__not_leader(con_log_leader(log));
}

void con_log_guard(struct con_log *log, struct ch_env *env)
{
    enum ch_outcome outcome = CH_OK;

    while (outcome == CH_OK) {
        uint64_t term;

        outcome = con_log_wait_lead(log, CH_NEVER, &term);
        if (outcome == CH_OK && ch_sleep_until(env, ch_in(env, LOOK_MS * CH_MS)) == CH_CANCELLED)
            return;
    }
    if (outcome == CH_CLOSED) {
        const char *why = con_log_failure(log);

        ch_service_fail(
            env, base_status_make(BASE_UNAVAILABLE, "the log failed: %s", why ? why : "closed"));
    }
}
