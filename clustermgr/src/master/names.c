/* names.c: the service strata.chassis.v1.Names. Writes are checked here, then proposed. Reads
 * look at the state after a read barrier. Calls that wait for a lock sleep on the master's
 * `changed`, and read the state again after each wake. */
#include <inttypes.h>

#include "chassis/tick.h"
#include "degraded.h"
#include "level.h"
#include "master.h"
#include "redact.h"

/* ---- checks ---- */

static bool path_ok(struct base_bytes path, bool prefix)
{
    if (prefix && (path.len == 0 || base_bytes_eq_str(path, "/")))
        return true;
    if (path.len < 2 || path.len > CLU_PATH_MAX || path.data[0] != '/' ||
        path.data[path.len - 1] == '/')
        return false;
    for (size_t i = 0; i < path.len; i++) {
        if (path.data[i] <= ' ' || path.data[i] >= 0x7f)
            return false;
        if (i > 0 && path.data[i] == '/' && path.data[i - 1] == '/')
            return false;
    }
    return true;
}

static struct base_status path_check(struct base_arena *arena, struct base_bytes path)
{
    if (path_ok(path, false))
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "path \"%s\": must begin with /, have no empty part, and be at most %d "
                            "printable ASCII characters",
                            base_bytes_show(arena, path, 64), CLU_PATH_MAX);
}

static struct base_status prefix_check(struct base_arena *arena, struct base_bytes prefix)
{
    return path_ok(prefix, true) ? BASE_STATUS_OK
                                 : base_status_wrap(path_check(arena, prefix), "prefix");
}

/* Whether the path is at or below /CELL/FOLDER. */
static bool is_in(const struct clu_master *master, const char *path, const char *folder,
                  struct base_arena *arena)
{
    return clu__path_below(path, base_arena_printf(arena, "/%s/%s", master->cell, folder));
}

/* A machine that could write these would give itself an administrator's rights. */
static struct base_status write_check(const struct clu_master *master, struct ch_call *call,
                                      ProtobufCBinaryData path)
{
    static const char *const kept[] = { "joins",
                                        "keys",
                                        "rotation",
                                        "settings",
                                        "trust",
                                        CLU_DEGRADED_FOLDER,
                                        CLU_UNCONFIRMED_FOLDER };
    struct base_arena *arena = ch_call_arena(call);

    BASE_TRY(path_check(arena, ch_bytes_of(path)));
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
        if (is_in(master, clu_str(arena, path), kept[i], arena) && !ch_call_is_admin(call))
            return base_status_make(BASE_PERMISSION_DENIED,
                                    "/%s/%s is for administrators to change", master->cell,
                                    kept[i]);
    return BASE_STATUS_OK;
}

/* Another zone may look up txservers, and copy the roster and the clients' keys. */
static struct base_status read_check(const struct clu_master *master, struct ch_call *call,
                                     ProtobufCBinaryData prefix)
{
    static const char *const shared[] = { "txserver", "keys", "trust" };
    struct base_arena *arena = ch_call_arena(call);
    struct ch_identity caller = ch_call_identity(call);

    BASE_TRY(prefix_check(arena, ch_bytes_of(prefix)));
    if (caller.kind == CH_NOBODY || strcmp(caller.cell, master->cell) == 0)
        return BASE_STATUS_OK;
    for (size_t i = 0; i < sizeof(shared) / sizeof(shared[0]); i++)
        if (is_in(master, clu_str(arena, prefix), shared[i], arena))
            return BASE_STATUS_OK;
    return base_status_make(BASE_PERMISSION_DENIED,
                            "cluster %s does not show these names to other zones", master->cell);
}

static struct base_status value_check(struct base_bytes value)
{
    if (value.len <= CLU_VALUE_MAX)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT, "value: %zu bytes, at most %d", value.len,
                            CLU_VALUE_MAX);
}

static struct base_status version_check(int64_t version)
{
    if (version >= -1)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "expected_version: %" PRId64 ", must be -1 (any) or more", version);
}

/* ---- reading ---- */

static CLU_NAMES_PB(Node) * node_message(const struct clu_node *node, struct base_arena *arena)
{
    CLU_NAMES_PB(Node) *out = CLU_NAMES_NEW(arena, Node, node);

    clu__node_record(node, arena, out);
    return out;
}

/* All nodes at or below `prefix`, in order of paths. */
static CLU_NAMES_PB(Node) * *nodes_below(struct clu_master *master, const char *prefix,
                                         struct base_arena *arena, size_t *count)
{
    *count = 0;
    CLU_NODES_FOREACH(node, master->state, prefix)
    *count += clu__path_below(node->path, prefix);
    CLU_NAMES_PB(Node) **nodes = BASE_NEW_ARRAY(arena, CLU_NAMES_PB(Node) *, *count + 1);

    *count = 0;
    CLU_NODES_FOREACH(node, master->state, prefix)
    if (clu__path_below(node->path, prefix))
        nodes[(*count)++] = node_message(node, arena);
    return nodes;
}

static void nodes_redact(const struct ch_call *call, CLU_NAMES_PB(Node) * *nodes, size_t count,
                         struct base_arena *arena)
{
    if (count == 0 || ch_call_identity(call).kind != CH_VIEWER)
        return;
    for (size_t i = 0; i < count; i++)
        nodes[i]->value = ch_data_of(
            clu__name_redact(clu_str(arena, nodes[i]->path), ch_bytes_of(nodes[i]->value), arena));
}

static CH_WAITS struct base_status list(void *self, struct ch_call *call, const void *message,
                                        void **out)
{
    struct clu_master *master = self;
    const CLU_NAMES_PB(ListRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_NAMES_PB(ListReply) *reply = CLU_NAMES_NEW(arena, ListReply, list_reply);

    BASE_TRY(read_check(master, call, request->prefix));
    BASE_TRY(clu__barrier(master, call));
    reply->nodes = nodes_below(master, clu_str(arena, request->prefix), arena, &reply->n_nodes);
    nodes_redact(call, reply->nodes, reply->n_nodes, arena);
    reply->version = master->state->version;
    *out = reply;
    return BASE_STATUS_OK;
}

/* What changed at or below the prefix after version `last`, each path once, in order of version. */
static void changes_collect(const struct clu_state *state, const char *prefix, uint64_t last,
                            struct base_arena *arena, CLU_NAMES_PB(WatchEvent) * event)
{
    size_t skip = state->change_count;

    while (skip > 0 &&
           state->changes[(state->change_head + skip - 1) % CLU_CHANGES_MAX].version > last)
        skip--;
    event->nodes = BASE_NEW_ARRAY(arena, CLU_NAMES_PB(Node) *, state->change_count - skip + 1);
    event->deleted = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, state->change_count - skip + 1);
    for (size_t i = skip; i < state->change_count; i++) {
        const struct clu_change *change =
            &state->changes[(state->change_head + i) % CLU_CHANGES_MAX];
        const struct clu_node *node;

        if (!clu__path_below(change->path, prefix))
            continue;
        node = clu__node_find(state, change->path);
        if (!node)
            event->deleted[event->n_deleted++] = clu_data(arena, change->path);
        else if (node->version == change->version) /* else a later change of it follows */
            event->nodes[event->n_nodes++] = node_message(node, arena);
    }
}

/* Without news the event is a heartbeat. */
static CH_WAITS struct base_status names_tell(struct clu_watch *watch, void **reply)
{
    struct clu_master *master = watch->master;
    CLU_NAMES_PB(WatchEvent) event = STRATA__CHASSIS__V1__WATCH_EVENT__INIT;
    struct base_arena arena = { 0 };

    event.version = master->state->version;
    event.full = !watch->begun || (watch->news && watch->news <= master->state->changes_since);
    if (event.full)
        event.nodes = nodes_below(master, watch->name, &arena, &event.n_nodes);
    else if (watch->news)
        changes_collect(master->state, watch->name, watch->news - 1, &arena, &event);
    nodes_redact(watch->call, event.nodes, event.n_nodes, &arena);
    event.masters = clu__masters(master, &arena, &event.n_masters);
    watch->news = 0;
    watch->until = ch_in(master->env, CLU_WATCH_HEARTBEAT_MS * CH_MS);
    if (clu__slack(master) == 1) /* a large cluster has too many watches for one moment */
        watch->until = ch_tick_after(master->env, watch->until - CH_S, CH_S);
    struct base_status status = ch_call_send(watch->call, &event);

    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status watch(void *self, struct ch_call *call)
{
    CLU_NAMES_PB(WatchRequest) *request = NULL;

    BASE_TRY(ch_call_recv(call, NULL, (void **)&request));
    if (!request)
        return base_status_make(BASE_INVALID_ARGUMENT, "Watch takes one request");
    BASE_TRY(read_check(self, call, request->prefix));
    BASE_TRY(clu__barrier(self, call));
    BASE_TRY(clu__level_caller_check(self, call));
    const char *prefix =
        request->prefix.len > 1 ? clu_str(ch_call_arena(call), request->prefix) : "";

    return clu__watch(self, call, (struct clu_watch){ CLU_TOPIC_PATH, prefix, names_tell }, NULL);
}

/* ---- writing ---- */

static CH_WAITS struct base_status set(void *self, struct ch_call *call, const void *message,
                                       void **out)
{
    const CLU_NAMES_PB(SetRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_NAMES_PB(SetReply) *reply = *out = CLU_NAMES_NEW(arena, SetReply, set_reply);

    BASE_TRY(write_check(self, call, request->path));
    BASE_TRY(value_check(ch_bytes_of(request->value)));
    BASE_TRY(version_check(request->expected_version));
    return clu__propose(self, call, request, &reply->version);
}

static CH_WAITS struct base_status delete_node(void *self, struct ch_call *call,
                                               const void *message, void **out)
{
    const CLU_NAMES_PB(DeleteRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_NAMES_PB(DeleteReply) *reply = *out = CLU_NAMES_NEW(arena, DeleteReply, delete_reply);

    BASE_TRY(write_check(self, call, request->path));
    BASE_TRY(version_check(request->expected_version));
    return clu__propose(self, call, request, &reply->version);
}

/* ---- for the leader itself ---- */

const char *clu__setting(const struct clu_master *master, const char *name, const char *fallback,
                         struct base_arena *arena)
{
    const struct clu_node *node = clu__node_find(
        master->state, base_arena_printf(arena, "/%s/settings/%s", master->cell, name));

    return node ? base_bytes_cstr(arena, base_buf_bytes(&node->value)) : fallback;
}

struct base_status clu__name_set(struct clu_master *master, const char *path,
                                 struct base_bytes value, int64_t expected)
{
    CLU_NAMES_PB(SetRequest) request = STRATA__CHASSIS__V1__SET_REQUEST__INIT;
    struct base_arena arena = { 0 };

    BASE_TRY(value_check(value));
    request.path = ch_data_str(path);
    request.value = ch_data_of(value);
    request.expected_version = expected;
    struct base_status status = path_check(&arena, base_bytes_str(path));

    if (!base_failed(status))
        status = clu__propose(master, NULL, &request, NULL);
    base_arena_free(&arena);
    return status;
}

struct base_status clu__name_delete(struct clu_master *master, const char *path)
{
    CLU_NAMES_PB(DeleteRequest) request = STRATA__CHASSIS__V1__DELETE_REQUEST__INIT;

    request.path = ch_data_str(path);
    request.expected_version = CH_NAME_ANY;
    return clu__propose(master, NULL, &request, NULL);
}

/* ---- sessions ---- */

static CH_WAITS struct base_status open_session(void *self, struct ch_call *call,
                                                const void *message, void **out)
{
    struct clu_master *master = self;
    const CLU_NAMES_PB(OpenSessionRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_NAMES_PB(OpenSessionRequest) *wanted =
        CLU_NAMES_NEW(arena, OpenSessionRequest, open_session_request);
    CLU_NAMES_PB(OpenSessionReply) *reply =
        CLU_NAMES_NEW(arena, OpenSessionReply, open_session_reply);

    BASE_TRY(clu__confirm(master, call));
    BASE_TRY(clu__level_caller_check(master, call));
    if (request->owner.len > CLU_PATH_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "owner: %zu bytes, at most %d",
                                request->owner.len, CLU_PATH_MAX);
    wanted->owner = request->owner;
    wanted->lease_ms = request->lease_ms ? request->lease_ms : CLU_LEASE_MS_DEFAULT;
    if (wanted->lease_ms < CLU_LEASE_MS_MIN)
        wanted->lease_ms = CLU_LEASE_MS_MIN;
    if (wanted->lease_ms > CLU_LEASE_MS_MAX)
        wanted->lease_ms = CLU_LEASE_MS_MAX;
    BASE_TRY(clu__propose(master, call, wanted, &reply->session));
    if (!clu__lease_extend(master, reply->session))
        return base_status_make(BASE_UNAVAILABLE, "session %" PRIu64 " ended at once",
                                reply->session);
    reply->lease_ms = wanted->lease_ms;
    *out = reply;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status keep_alive(void *self, struct ch_call *call, const void *message,
                                              void **out)
{
    struct clu_master *master = self;
    const CLU_NAMES_PB(KeepAliveRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_NAMES_PB(KeepAliveReply) *reply = CLU_NAMES_NEW(arena, KeepAliveReply, keep_alive_reply);

    BASE_TRY(clu__confirm(master, call));
    const struct clu_session *session = clu__session_find(master->state, request->session);

    if (session && !LIST_EMPTY(&session->locks))
        BASE_TRY(clu__degraded_check(master, session, BASE_NOT_FOUND));
    if (!session || !clu__lease_extend(master, request->session))
        return base_status_make(BASE_NOT_FOUND, "session %" PRIu64 " has ended", request->session);
    reply->lease_ms = session->lease_ms;
    *out = reply;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status close_session(void *self, struct ch_call *call,
                                                 const void *message, void **out)
{
    *out = CLU_NAMES_NEW(ch_call_arena(call), CloseSessionReply, close_session_reply);
    return clu__propose(self, call, message, NULL);
}

/* ---- locks ---- */

static CH_WAITS struct base_status acquire(void *self, struct ch_call *call, const void *message,
                                           void **out)
{
    struct clu_master *master = self;
    const CLU_NAMES_PB(AcquireRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    const char *path = clu_str(arena, request->path);
    CLU_NAMES_PB(AcquireReply) *reply = CLU_NAMES_NEW(arena, AcquireReply, acquire_reply);
    struct base_status status = BASE_STATUS_OK;

    BASE_TRY(write_check(self, call, request->path));
    BASE_TRY(value_check(ch_bytes_of(request->value)));
    BASE_TRY(clu__barrier(master, call));
    uint64_t term = master->term;

    ch_call_wake_at_stop(call, &master->changed);
    while (!base_failed(status)) {
        const struct clu_session *session = clu__session_find(master->state, request->session);
        const struct clu_node *node = clu__node_find(master->state, path);
        uint64_t holder = node ? node->lock_session : 0;

        if (!session || session->ending)
            return base_status_make(BASE_NOT_FOUND, "session %" PRIu64 " has ended",
                                    request->session);
        if (holder != request->session)
            BASE_TRY(clu__degraded_check(master, session, BASE_FAILED_PRECONDITION));
        if (holder == 0 || holder == request->session) {
            status = clu__propose(master, call, request, &reply->epoch);
            if (status.code != BASE_ABORTED)
                break;
            base_status_free(&status); /* another session was faster */
            continue;
        }
        if (clu__stopping(master))
            status = base_status_make(BASE_UNAVAILABLE, "the clustermaster is stopping");
        else if (ch_cond_wait(&master->changed, ch_call_deadline(call)) == CH_CANCELLED)
            status = base_status_make(
                BASE_CANCELLED, "waiting for lock %s, held by session %" PRIu64, path, holder);
        else if (ch_now(master->env) >= ch_call_deadline(call))
            status = base_status_make(BASE_DEADLINE_EXCEEDED, "lock %s is held by session %" PRIu64,
                                      path, holder);
        else if (master->term != term) /* this state may be out of date now */
            status = con_log_not_leader(master->log);
    }
    *out = reply;
    return status;
}

static CH_WAITS struct base_status release(void *self, struct ch_call *call, const void *message,
                                           void **out)
{
    const CLU_NAMES_PB(ReleaseRequest) *request = message;

    *out = CLU_NAMES_NEW(ch_call_arena(call), ReleaseReply, release_reply);
    BASE_TRY(write_check(self, call, request->path));
    return clu__propose(self, call, request, NULL);
}

static CH_WAITS struct base_status break_lock(void *self, struct ch_call *call, const void *message,
                                              void **out)
{
    const CLU_NAMES_PB(BreakRequest) *request = message;
    struct base_arena *arena = ch_call_arena(call);
    CLU_NAMES_PB(BreakReply) *reply = *out = CLU_NAMES_NEW(arena, BreakReply, break_reply);

    BASE_TRY(write_check(self, call, request->path));
    return clu__propose(self, call, request, &reply->epoch);
}

void clu__names_serve(struct clu_master *master, struct ch_server *server)
{
    ch_server_add_service(server, &strata__chassis__v1__names__service);
    ch_server_handle(server, CLU_NAMES_METHOD(LIST), list, master);
    ch_server_handle(server, CLU_NAMES_METHOD(SET), set, master);
    ch_server_handle(server, CLU_NAMES_METHOD(DELETE), delete_node, master);
    ch_server_handle(server, CLU_NAMES_METHOD(OPEN_SESSION), open_session, master);
    ch_server_handle(server, CLU_NAMES_METHOD(KEEP_ALIVE), keep_alive, master);
    ch_server_handle(server, CLU_NAMES_METHOD(CLOSE_SESSION), close_session, master);
    ch_server_handle(server, CLU_NAMES_METHOD(ACQUIRE), acquire, master);
    ch_server_handle(server, CLU_NAMES_METHOD(RELEASE), release, master);
    ch_server_handle(server, CLU_NAMES_METHOD(BREAK), break_lock, master);
    ch_server_handle_stream(server, CLU_NAMES_METHOD(WATCH), watch, master);
}
