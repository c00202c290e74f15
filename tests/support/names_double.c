/* names_double.c: see names_double.h. */
#include "names_double.h"

#include <stdio.h>
#include <stdlib.h>

#include <bsd/sys/queue.h>

#include "chassis/version.h"
#include "strata/chassis/v1/names.pb-c.h"
#include "strata/chassis/v1/names.strata.h"

#define PB(name) Strata__Chassis__V1__##name
#define NEW(arena, Type, prefix) \
    CH_MESSAGE(arena, Strata__Chassis__V1__##Type, strata__chassis__v1__##prefix)

struct session {
    TAILQ_ENTRY(session) link;
    uint64_t id;
    ch_time until, lease;
};

struct node {
    TAILQ_ENTRY(node) link;
    char *path;
    struct base_buf value;
    uint64_t version, ephemeral, epoch, holder;
    bool unhealthy;
};

struct member {
    struct names_double *names;
    struct ch_env *env;
    struct ch_server *server;
    struct ch_gate gate;
    char host[64], address[64];
    bool stopping;
};

struct names_double {
    struct member members[NAMES_DOUBLE_MEMBERS];
    int member_count, leader;
    bool hint;
    struct ch_cond changed;
    TAILQ_HEAD(, session) sessions;
    TAILQ_HEAD(nodes, node) nodes; /* by path */
    uint64_t version, last_session, acquires;
    ch_time lease_end;
};

struct names_double *names_double_new(void)
{
    struct names_double *names = calloc(1, sizeof(*names));
    TAILQ_INIT(&names->sessions);
    TAILQ_INIT(&names->nodes);
    for (int i = 0; i < NAMES_DOUBLE_MEMBERS; i++)
        names->members[i].names = names;
    return names;
}

static void node_free(struct names_double *names, struct node *node)
{
    TAILQ_REMOVE(&names->nodes, node, link);
    base_buf_free(&node->value);
    free(node->path);
    free(node);
}

void names_double_free(struct names_double *names)
{
    names_double_end_sessions(names);
    while (!TAILQ_EMPTY(&names->nodes))
        node_free(names, TAILQ_FIRST(&names->nodes));
    free(names);
}

static struct node *node_at(struct names_double *names, struct base_bytes path, bool make)
{
    struct node *node;
    TAILQ_FOREACH(node, &names->nodes, link)
    {
        int order = base_bytes_cmp(path, base_bytes_str(node->path));
        if (order == 0)
            return node;
        if (order < 0)
            break;
    }
    if (!make)
        return NULL;
    struct node *fresh = calloc(1, sizeof(*fresh));
    fresh->path = base_bytes_strdup(path);
    if (node)
        TAILQ_INSERT_BEFORE(node, fresh, link);
    else
        TAILQ_INSERT_TAIL(&names->nodes, fresh, link);
    return fresh;
}

static void touch(struct names_double *names, struct node *node)
{
    names->version++;
    if (node)
        node->version = names->version;
    ch_cond_broadcast(&names->changed);
}

static struct session *session_of(struct names_double *names, uint64_t id)
{
    struct session *session;
    TAILQ_FOREACH(session, &names->sessions, link)
    if (session->id == id)
        return session;
    return NULL;
}

static void session_end(struct names_double *names, struct session *session)
{
    struct node *node, *next;
    for (node = TAILQ_FIRST(&names->nodes); node; node = next) {
        next = TAILQ_NEXT(node, link);
        if (node->holder == session->id) {
            node->holder = 0;
            touch(names, node);
        }
        if (node->ephemeral == session->id) {
            node_free(names, node);
            touch(names, NULL);
        }
    }
    TAILQ_REMOVE(&names->sessions, session, link);
    free(session);
}

static void reap(void *arg)
{
    CH_FIBER_ENTRY();
    struct member *member = arg;
    struct names_double *names = member->names;
    for (ch_time due;
         ch_sleep_until(member->env, due = ch_in(member->env, 50 * CH_MS)) != CH_CANCELLED;) {
        /* Like a clustermaster, a member that was paused gives every session a new lease. */
        bool was_paused = ch_now(member->env) > due + CH_S;
        struct session *session, *next;
        for (session = TAILQ_FIRST(&names->sessions); session; session = next) {
            next = TAILQ_NEXT(session, link);
            if (was_paused)
                session->until = ch_in(member->env, session->lease);
            if (session->until < ch_now(member->env)) {
                names->lease_end = session->until;
                session_end(names, session);
            }
        }
    }
}

/* ---- the service ---- */

static struct base_status leads(const struct member *member)
{
    const struct names_double *names = member->names;
    if (member - names->members == names->leader)
        return BASE_STATUS_OK;
    return base_status_led_by(base_status_make(BASE_FAILED_PRECONDITION, "not the leader"),
                              names->hint ? names->members[names->leader].address : "");
}

/* The last comes first, because clients must not rely on an order. */
static void put_nodes(struct names_double *names, struct base_bytes prefix,
                      struct base_arena *arena, PB(Node) * **out, size_t *count)
{
    struct node *node;
    *count = 0;
    TAILQ_FOREACH(node, &names->nodes, link)
    ++*count;
    *out = BASE_NEW_ARRAY(arena, PB(Node) *, *count);
    *count = 0;
    TAILQ_FOREACH_REVERSE(node, &names->nodes, nodes, link)
    {
        struct base_bytes path = base_bytes_str(node->path);
        if (!base_bytes_starts_with(path, prefix) ||
            (path.len > prefix.len && path.data[prefix.len] != '/'))
            continue;
        PB(Node) *entry = NEW(arena, Node, node);
        entry->path = ch_data_str(base_arena_strdup(arena, node->path));
        entry->value = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&node->value)));
        entry->version = node->version;
        entry->session = node->ephemeral;
        entry->lock_epoch = node->epoch;
        entry->lock_session = node->holder;
        entry->unhealthy = node->unhealthy;
        (*out)[(*count)++] = entry;
    }
}

static struct base_status list(void *self, struct ch_call *call, const void *message, void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    const PB(ListRequest) *request = message;
    PB(ListReply) *answer = NEW(ch_call_arena(call), ListReply, list_reply);
    put_nodes(names, ch_bytes_of(request->prefix), ch_call_arena(call), &answer->nodes,
              &answer->n_nodes);
    answer->version = names->version;
    *reply = answer;
    return BASE_STATUS_OK;
}

/* Every event has all nodes. But only the first says so: the others also name those that are gone
 * since the event before. */
static PB(WatchEvent) * next_event(struct names_double *names, struct base_bytes prefix,
                                   const PB(WatchEvent) * before, struct base_arena *arena)
{
    PB(WatchEvent) *event = NEW(arena, WatchEvent, watch_event);
    event->full = !before;
    event->version = names->version;
    put_nodes(names, prefix, arena, &event->nodes, &event->n_nodes);
    event->deleted = before ? BASE_NEW_ARRAY(arena, ProtobufCBinaryData, before->n_nodes) : NULL;
    for (size_t i = 0; before && i < before->n_nodes; i++)
        if (!node_at(names, ch_bytes_of(before->nodes[i]->path), false))
            event->deleted[event->n_deleted++] = before->nodes[i]->path;
    return event;
}

static CH_WAITS struct base_status watch(void *self, struct ch_call *call)
{
    struct member *member = self;
    struct names_double *names = member->names;
    struct base_arena arenas[2] = { 0 }; /* of this event, and of the one before */
    PB(WatchEvent) *event = NULL;
    void *message;
    struct base_status status = ch_call_recv(call, NULL, &message);
    if (!base_failed(status))
        status = leads(member);
    for (int turn = 0; !base_failed(status) && !member->stopping; turn = !turn) {
        const PB(WatchRequest) *request = message;
        base_arena_reset(&arenas[turn]);
        event = next_event(names, ch_bytes_of(request->prefix), event, &arenas[turn]);
        status = ch_call_send(call, event);
        ch_time heartbeat = ch_in(member->env, 3 * CH_S);
        while (!base_failed(status) && !member->stopping && event->version == names->version) {
            enum ch_outcome outcome = ch_cond_wait(&names->changed, heartbeat);
            if (outcome == CH_TIMEOUT)
                break;
            status = outcome == CH_OK ? leads(member) : ch_outcome_status(outcome, "watch");
        }
    }
    base_arena_free(&arenas[0]);
    base_arena_free(&arenas[1]);
    return status;
}

static struct base_status set(void *self, struct ch_call *call, const void *message, void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    const PB(SetRequest) *request = message;
    if (request->session && !session_of(names, request->session))
        return base_status_make(BASE_NOT_FOUND, "the session has ended");
    struct node *node = node_at(names, ch_bytes_of(request->path), false);
    if (request->expected_version >= 0 &&
        (uint64_t)request->expected_version != (node ? node->version : 0))
        return base_status_make(BASE_FAILED_PRECONDITION, "version is another");
    node = node_at(names, ch_bytes_of(request->path), true);
    base_buf_clear(&node->value);
    base_buf_put_bytes(&node->value, ch_bytes_of(request->value));
    node->ephemeral = request->session;
    touch(names, node);
    PB(SetReply) *answer = NEW(ch_call_arena(call), SetReply, set_reply);
    answer->version = node->version;
    *reply = answer;
    return BASE_STATUS_OK;
}

static struct base_status delete_node(void *self, struct ch_call *call, const void *message,
                                      void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    const PB(DeleteRequest) *request = message;
    struct node *node = node_at(names, ch_bytes_of(request->path), false);
    if (!node)
        return base_status_make(BASE_NOT_FOUND, "no such node");
    if (request->expected_version >= 0 && (uint64_t)request->expected_version != node->version)
        return base_status_make(BASE_FAILED_PRECONDITION, "version is another");
    node_free(names, node);
    touch(names, NULL);
    *reply = NEW(ch_call_arena(call), DeleteReply, delete_reply);
    return BASE_STATUS_OK;
}

static struct base_status open_session(void *self, struct ch_call *call, const void *message,
                                       void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    const PB(OpenSessionRequest) *request = message;
    struct session *session = calloc(1, sizeof(*session));
    session->id = ++names->last_session;
    session->lease = request->lease_ms * CH_MS;
    session->until = ch_in(ch_fiber_env(), session->lease);
    TAILQ_INSERT_TAIL(&names->sessions, session, link);
    PB(OpenSessionReply) *answer = NEW(ch_call_arena(call), OpenSessionReply, open_session_reply);
    answer->session = session->id;
    answer->lease_ms = request->lease_ms;
    *reply = answer;
    return BASE_STATUS_OK;
}

static struct base_status keep_alive(void *self, struct ch_call *call, const void *message,
                                     void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    struct session *session = session_of(names, ((const PB(KeepAliveRequest) *)message)->session);
    if (!session)
        return base_status_make(BASE_NOT_FOUND, "the session has ended");
    session->until = ch_in(ch_fiber_env(), session->lease);
    PB(KeepAliveReply) *answer = NEW(ch_call_arena(call), KeepAliveReply, keep_alive_reply);
    answer->lease_ms = (uint32_t)(session->lease / CH_MS);
    *reply = answer;
    return BASE_STATUS_OK;
}

static struct base_status close_session(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    struct session *session =
        session_of(names, ((const PB(CloseSessionRequest) *)message)->session);
    if (session)
        session_end(names, session);
    *reply = NEW(ch_call_arena(call), CloseSessionReply, close_session_reply);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status acquire(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    struct member *member = self;
    struct names_double *names = member->names;
    const PB(AcquireRequest) *request = message;
    names->acquires++;
    for (;;) {
        BASE_TRY(leads(member));
        if (!session_of(names, request->session))
            return base_status_make(BASE_NOT_FOUND, "the session has ended");
        struct node *node = node_at(names, ch_bytes_of(request->path), true);
        if (!node->holder) {
            node->holder = request->session;
            node->epoch++;
            base_buf_clear(&node->value);
            base_buf_put_bytes(&node->value, ch_bytes_of(request->value));
            touch(names, node);
        }
        if (node->holder == request->session) {
            PB(AcquireReply) *answer = NEW(ch_call_arena(call), AcquireReply, acquire_reply);
            answer->epoch = node->epoch;
            *reply = answer;
            return BASE_STATUS_OK;
        }
        enum ch_outcome outcome =
            ch_cond_wait(&names->changed, ch_call_deadline(call) - 10 * CH_MS);
        if (outcome != CH_OK)
            return ch_outcome_status(outcome, "the lock is held");
        if (member->stopping)
            return base_status_make(BASE_UNAVAILABLE, "stopping");
    }
}

static struct base_status release(void *self, struct ch_call *call, const void *message,
                                  void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    const PB(ReleaseRequest) *request = message;
    struct node *node = node_at(names, ch_bytes_of(request->path), false);
    if (node && node->holder == request->session && node->epoch == request->epoch) {
        node->holder = 0;
        touch(names, node);
    }
    *reply = NEW(ch_call_arena(call), ReleaseReply, release_reply);
    return BASE_STATUS_OK;
}

static struct base_status break_lock(void *self, struct ch_call *call, const void *message,
                                     void **reply)
{
    struct names_double *names = ((struct member *)self)->names;
    BASE_TRY(leads(self));
    const PB(BreakRequest) *request = message;
    struct node *node = node_at(names, ch_bytes_of(request->path), true);
    if (node->holder)
        return base_status_make(BASE_FAILED_PRECONDITION, "the lock is held");
    node->epoch++;
    touch(names, node);
    PB(BreakReply) *answer = NEW(ch_call_arena(call), BreakReply, break_reply);
    answer->epoch = node->epoch;
    *reply = answer;
    return BASE_STATUS_OK;
}

/* ---- members ---- */

static CH_WAITS struct base_status member_start(struct member *member, struct ch_env *env,
                                                const char *address)
{
    static const struct {
        int method;
        ch_unary_fn *fn;
    } unary[] = {
        { STRATA__CHASSIS__V1__NAMES__LIST, list },
        { STRATA__CHASSIS__V1__NAMES__SET, set },
        { STRATA__CHASSIS__V1__NAMES__DELETE, delete_node },
        { STRATA__CHASSIS__V1__NAMES__OPEN_SESSION, open_session },
        { STRATA__CHASSIS__V1__NAMES__KEEP_ALIVE, keep_alive },
        { STRATA__CHASSIS__V1__NAMES__CLOSE_SESSION, close_session },
        { STRATA__CHASSIS__V1__NAMES__ACQUIRE, acquire },
        { STRATA__CHASSIS__V1__NAMES__RELEASE, release },
        { STRATA__CHASSIS__V1__NAMES__BREAK, break_lock },
    };
    const struct ch_method *methods = strata__chassis__v1__names__service.methods;
    member->env = env;
    member->stopping = false;
    ch_gate_init(&member->gate, env, "names double");
    BASE_TRY(
        ch_server_new(env, &(struct ch_server_options){ .address = address }, &member->server));
    ch_server_add_service(member->server, &strata__chassis__v1__names__service);
    for (size_t i = 0; i < sizeof(unary) / sizeof(unary[0]); i++)
        ch_server_handle(member->server, &methods[unary[i].method], unary[i].fn, member);
    ch_server_handle_stream(member->server, &methods[STRATA__CHASSIS__V1__NAMES__WATCH], watch,
                            member);
    BASE_TRY(ch_server_start(member->server));
    ch_server_set_serving(member->server, true);
    return ch_gate_spawn(&member->gate, "reaper", reap, member);
}

static CH_WAITS void member_stop(struct member *member)
{
    member->stopping = true;
    ch_cond_broadcast(&member->names->changed);
    ch_server_stop(member->server, ch_in(member->env, CH_S));
    ch_gate_stop(&member->gate);
}

static int member_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct member *member = arg;
    BASE_ASSERT(!base_failed(member_start(member, env, member->address)));
    (void)ch_sleep_until(env, CH_NEVER);
    member_stop(member);
    return 0;
}

struct ch_sim_node *names_double_node(struct names_double *names, struct ch_sim *sim,
                                      const char *address)
{
    BASE_ASSERT(names->member_count < NAMES_DOUBLE_MEMBERS);
    struct member *member = &names->members[names->member_count++];
    snprintf(member->address, sizeof(member->address), "%s", address);
    snprintf(member->host, sizeof(member->host), "%.*s", (int)strcspn(address, ":"), address);
    struct ch_sim_node *node = ch_sim_node(sim, "names", member->host);
    ch_sim_start(node, member_main, member);
    return node;
}

struct base_status names_double_start(struct names_double *names, struct ch_env *env,
                                      const char *address)
{
    return member_start(&names->members[0], env, address);
}

const char *names_double_address(const struct names_double *names)
{
    return ch_server_address(names->members[0].server);
}

void names_double_stop(struct names_double *names)
{
    member_stop(&names->members[0]);
}

/* ---- what tests do and see ---- */

void names_double_lead(struct names_double *names, int member, bool hint)
{
    names->leader = member;
    names->hint = hint && member != NAMES_DOUBLE_NOBODY;
    ch_cond_broadcast(&names->changed);
}

void names_double_publish(struct names_double *names, const char *path, const char *value,
                          bool healthy)
{
    struct node *node = node_at(names, base_bytes_str(path), true);
    if (!value) {
        node_free(names, node);
        touch(names, NULL);
        return;
    }
    base_buf_clear(&node->value);
    base_buf_put_str(&node->value, value);
    node->unhealthy = !healthy;
    touch(names, node);
}

void names_double_level(struct names_double *names, const char *cell, uint32_t level)
{
    char path[128], digits[12];
    snprintf(path, sizeof(path), CH_LEVEL_NAME, cell);
    snprintf(digits, sizeof(digits), "%u", level);
    names_double_publish(names, path, digits, true);
}

void names_double_end_sessions(struct names_double *names)
{
    while (!TAILQ_EMPTY(&names->sessions))
        session_end(names, TAILQ_FIRST(&names->sessions));
}

struct names_double_seen names_double_seen(const struct names_double *names)
{
    return (struct names_double_seen){ names->version, names->acquires, names->lease_end };
}

uint64_t names_double_lock(struct names_double *names, const char *path, const char **value)
{
    struct node *node = node_at(names, base_bytes_str(path), false);
    *value = NULL;
    if (!node || !node->epoch)
        return 0;
    if (node->holder) {
        base_buf_reserve(&node->value, 1);
        node->value.data[node->value.len] = 0;
        *value = (const char *)node->value.data;
    }
    return node->epoch;
}
