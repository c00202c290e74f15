/* state_names.c: the commands of names, sessions and locks. names.proto says what they do (Chubby,
 * sections 2.3 to 2.8).
 *
 * names.c checked paths and sizes before it proposed the command; what depends on the state is
 * checked here. Taking a lock changes its node: the version grows, and watchers see it. A node
 * keeps its lock's last epoch while it exists. Epochs are versions, so a lock taken after its node
 * was deleted has a greater epoch too. */
#include "state.h"

#include <inttypes.h>
#include <stdlib.h>

static void set(struct clu_state *state, const CLU_NAMES_PB(SetRequest) * request,
                struct clu__result *result)
{
    const char *path = clu_str(result->arena, request->path);
    struct clu_node *node = clu__node_find(state, path);
    int64_t version = node ? (int64_t)node->version : 0;

    if (request->session != 0 && !clu__session_find(state, request->session)) {
        clu__fail(result, BASE_NOT_FOUND, "session %" PRIu64 " has ended", request->session);
    } else if (request->expected_version >= 0 && request->expected_version != version) {
        clu__fail(result, BASE_FAILED_PRECONDITION, "%s is at version %" PRId64 ", not %" PRId64,
                  path, version, request->expected_version);
    } else if (node && node->task) {
        clu__fail(result, BASE_PERMISSION_DENIED,
                  "%s is a task's endpoint: only the clustermaster writes it", path);
    } else if (!node && state->node_count >= CLU_NODES_MAX) {
        clu__fail(result, BASE_RESOURCE_EXHAUSTED, "the name space is full (%d nodes)",
                  CLU_NODES_MAX);
    } else {
        if (!node)
            node = clu__node_make(state, path);
        clu__node_hold(state, node, request->session, node->lock_session);
        base_buf_set(&node->value, ch_bytes_of(request->value));
        result->number = node->version = clu__change(state);
        clu__path_changed(state, path);
    }
}

static void delete_node(struct clu_state *state, const CLU_NAMES_PB(DeleteRequest) * request,
                        struct clu__result *result)
{
    const char *path = clu_str(result->arena, request->path);
    struct clu_node *node = clu__node_find(state, path);

    if (!node) {
        clu__fail(result, BASE_NOT_FOUND, "%s does not exist", path);
    } else if (request->expected_version >= 0 &&
               (uint64_t)request->expected_version != node->version) {
        clu__fail(result, BASE_FAILED_PRECONDITION, "%s is at version %" PRIu64 ", not %" PRId64,
                  path, node->version, request->expected_version);
    } else if (node->task) {
        clu__fail(result, BASE_PERMISSION_DENIED,
                  "%s is a task's endpoint: only the clustermaster writes it", path);
    } else if (node->lock_session != 0) {
        clu__fail(result, BASE_FAILED_PRECONDITION, "%s is locked by session %" PRIu64, path,
                  node->lock_session);
    } else {
        clu__node_remove(state, node);
        result->number = clu__change(state);
        clu__path_changed(state, path);
    }
}

static void open_session(struct clu_state *state, const CLU_NAMES_PB(OpenSessionRequest) * request,
                         struct clu__result *result)
{
    if (state->session_count >= CLU_SESSIONS_MAX) {
        clu__fail(result, BASE_RESOURCE_EXHAUSTED, "there are %d sessions already",
                  CLU_SESSIONS_MAX);
        return;
    }
    result->number = clu__change(state);
    clu__session_make(state, result->number, request->lease_ms, ch_bytes_of(request->owner));
}

void clu__session_end(struct clu_state *state, struct clu_session *session)
{
    struct clu_node *node;

    clu__change(state);
    while ((node = LIST_FIRST(&session->nodes)) || (node = LIST_FIRST(&session->locks))) {
        bool ephemeral = node->session == session->id, locked = node->lock_session == session->id;

        clu__node_hold(state, node, ephemeral ? 0 : node->session, locked ? 0 : node->lock_session);
        clu__path_changed(state, node->path);
        node->version = state->version;
        /* When another session holds its lock, it stays as an ordinary node. */
        if (ephemeral && node->lock_session == 0)
            clu__node_remove(state, node);
    }
    RB_REMOVE(clu_runs, &state->runs, session);
    RB_REMOVE(clu_sessions, &state->sessions, session);
    state->session_count--;
    free(session->owner);
    free(session);
}

static void close_session(struct clu_state *state,
                          const CLU_NAMES_PB(CloseSessionRequest) * request,
                          struct clu__result *result)
{
    struct clu_session *session = clu__session_find(state, request->session);

    if (session) /* else it ended before: the same outcome */
        clu__session_end(state, session);
}

static void acquire(struct clu_state *state, const CLU_NAMES_PB(AcquireRequest) * request,
                    struct clu__result *result)
{
    const char *path = clu_str(result->arena, request->path);
    struct clu_node *node = clu__node_find(state, path);

    if (!clu__session_find(state, request->session)) {
        clu__fail(result, BASE_NOT_FOUND, "session %" PRIu64 " has ended", request->session);
    } else if (node && node->lock_session == request->session) {
        result->number = node->lock_epoch;
    } else if (node && node->lock_session != 0) {
        /* names.c waits for the lock and tries again. */
        clu__fail(result, BASE_ABORTED, "%s is locked by session %" PRIu64, path,
                  node->lock_session);
    } else if (node && node->task) {
        clu__fail(result, BASE_PERMISSION_DENIED, "%s is a task's endpoint: it cannot be locked",
                  path);
    } else if (!node && state->node_count >= CLU_NODES_MAX) {
        clu__fail(result, BASE_RESOURCE_EXHAUSTED, "the name space is full (%d nodes)",
                  CLU_NODES_MAX);
    } else {
        if (!node)
            node = clu__node_make(state, path);
        clu__node_hold(state, node, node->session, request->session);
        node->lock_epoch = node->version = result->number = clu__change(state);
        base_buf_set(&node->value, ch_bytes_of(request->value));
        clu__path_changed(state, path);
    }
}

/* Epoch 0 stands for any. A lock that the session does not hold under that epoch is left alone,
 * which is no error. */
static void release(struct clu_state *state, const CLU_NAMES_PB(ReleaseRequest) * request,
                    struct clu__result *result)
{
    const char *path = clu_str(result->arena, request->path);
    struct clu_node *node = clu__node_find(state, path);

    if (!node || node->lock_session == 0 || node->lock_session != request->session ||
        (request->epoch != 0 && request->epoch != node->lock_epoch))
        return;
    clu__node_hold(state, node, node->session, 0);
    node->version = clu__change(state);
    clu__path_changed(state, path);
}

/* The node may be gone, erased by an earlier call whose answer was lost. It is not made again. The
 * epoch returned is still greater than any that the lock had, and less than any it will have. */
static void break_lock(struct clu_state *state, const CLU_NAMES_PB(BreakRequest) * request,
                       struct clu__result *result)
{
    const char *path = clu_str(result->arena, request->path);
    struct clu_node *node = clu__node_find(state, path);

    if (node && node->lock_session != 0) {
        clu__fail(result, BASE_FAILED_PRECONDITION,
                  "%s is held by session %" PRIu64 ", which is alive", path, node->lock_session);
        return;
    }
    if (node && node->task) {
        clu__fail(result, BASE_PERMISSION_DENIED, "%s is a task's endpoint, not a lock", path);
        return;
    }
    result->number = clu__change(state);
    if (!node)
        return;
    clu__node_keep(state, node);
    node->lock_epoch = node->version = result->number;
    clu__path_changed(state, path);
    if (request->erase)
        clu__node_remove(state, node);
}

bool clu__apply_names(struct clu_state *state, const CLU_PB(Command) * command,
                      struct clu__result *result)
{
    switch (command->what_case) {
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_SET:
        set(state, command->set, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_DELETE:
        delete_node(state, command->delete_, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_OPEN_SESSION:
        open_session(state, command->open_session, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_CLOSE_SESSION:
        close_session(state, command->close_session, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_ACQUIRE:
        acquire(state, command->acquire, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_RELEASE:
        release(state, command->release, result);
        return true;
    case STRATA__CLUSTERMGR__V1__COMMAND__WHAT_BREAK:
        break_lock(state, command->break_, result);
        return true;
    default:
        return false;
    }
}
