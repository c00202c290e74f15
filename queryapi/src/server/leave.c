/* leave.c: see leave.h. */
#include "leave.h"

#include <inttypes.h>

#include "chassis/leave.h"
#include "chassis/log.h"

enum {
    NAMES_MS = 4000,   /* outlasts an election */
    PUBLISH_MS = 1000, /* from the loss of a task's name until its process has published its own */
    POLL_MS = 20,
};

static const char *leaving_name(const struct qry_server *server, uint64_t instance,
                                struct base_arena *arena)
{
    return base_arena_printf(arena, "/%s/leaving/%s/%016" PRIx64, server->cell, server->job,
                             instance);
}

static CH_WAITS void transactions_wait(struct qry_server *server)
{
    struct ch_env *env = server->env;
    ch_info(env, "waits for its open transactions to end");
    while (qry_transactions_any_open(&server->transactions)) {
        if (ch_now(env) >= ch_server_finish_by(server->rpc) ||
            ch_sleep_until(env, ch_in(env, POLL_MS * CH_MS)) != CH_TIMEOUT) {
            ch_info(env, "aborts the transactions that are still open");
            return;
        }
    }
}

void qry_leave(void *self)
{
    struct qry_server *server = self;
    struct ch_env *env = server->env;
    if (!server->naming || ch_now(env) >= ch_server_finish_by(server->rpc))
        return;
    server->leaving = true;
    ch_server_dismiss_clients(server->rpc);
    if (!qry_transactions_any_open(&server->transactions))
        return;
    struct base_arena arena = { 0 };
    const char *name = leaving_name(server, server->transactions.instance, &arena);
    uint64_t version;
    /* The name is not ephemeral, because a drain may also move the leading clustermaster, and a
     * slow election ends sessions. */
    struct base_status status =
        ch_name_set(server->naming, name, base_bytes_str(ch_server_address(server->rpc)),
                    CH_NAME_ANY, false, ch_in(env, NAMES_MS * CH_MS), &version);
    if (base_status_drop(status) == BASE_OK && qry_staying_peer(server, &arena))
        transactions_wait(server);
    base_status_drop(ch_name_delete(server->naming, name, CH_NAME_ANY, ch_in(env, CH_S)));
    base_arena_free(&arena);
}

const char *qry_staying_peer(struct qry_server *server, struct base_arena *arena)
{
    struct ch_name_entry *tasks;
    size_t count;
    const char *job = base_arena_printf(arena, "/%s/%s", server->cell, server->job);
    if (base_status_drop(ch_name_list(server->naming, job, ch_in(server->env, NAMES_MS * CH_MS),
                                      arena, &tasks, &count)) != BASE_OK)
        return NULL;
    for (size_t i = 0, first = (uint32_t)ch_random(server->env); i < count; i++) {
        const struct ch_name_entry *task = &tasks[(first + i) % count];
        if (task->healthy && task->value.len > 0 &&
            !base_bytes_eq_str(task->value, ch_server_address(server->rpc)))
            return base_bytes_cstr(arena, task->value);
    }
    return NULL;
}

/* NOT_FOUND: the name is missing or empty. */
static CH_WAITS enum base_code address_get(struct qry_server *server, const char *name,
                                           struct base_arena *arena, const char **address)
{
    struct ch_name_entry entry;
    enum base_code code = base_status_drop(
        ch_name_get(server->naming, name, ch_in(server->env, NAMES_MS * CH_MS), arena, &entry));
    *address = code == BASE_OK && entry.value.len > 0 ? base_bytes_cstr(arena, entry.value) : NULL;
    return code == BASE_OK && !*address ? BASE_NOT_FOUND : code;
}

const char *qry_leaving_peer(struct qry_server *server, struct qry_process owner, bool patient,
                             struct base_arena *arena)
{
    struct ch_env *env = server->env;
    const char *name = leaving_name(server, owner.instance, arena), *address;
    if (address_get(server, name, arena, &address) != BASE_NOT_FOUND || !patient)
        return address;
    /* A task that has crashed keeps its name, so its transactions abort without a wait. */
    const char *task = base_arena_printf(arena, "/%s/%s/%u", server->cell, server->job, owner.task);
    bool successor = owner.task == server->transactions.task;
    if (!successor && address_get(server, task, arena, &address) != BASE_NOT_FOUND)
        return NULL;
    ch_time until = (successor ? server->started : ch_now(env)) + PUBLISH_MS * CH_MS;
    for (ch_time pause = POLL_MS * CH_MS; ch_now(env) < until; pause += POLL_MS * CH_MS)
        if (ch_sleep_until(env, ch_in(env, pause)) != CH_TIMEOUT ||
            address_get(server, name, arena, &address) != BASE_NOT_FOUND)
            break;
    return address;
}
