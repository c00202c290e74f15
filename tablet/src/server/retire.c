/* retire.c: a tabletserver that is asked to stop unloads its tablets while it still answers.
 *
 * If its agent grants it time (chassis/leave.h) and a peer stays, it first has the master move its
 * tablets, a few at a time. So no request waits for more than its own tablet's move. It unloads the
 * rest together, and the master's passes assign them.
 *
 * To unload a tablet takes two flushes and a write to its record, which lies one level above: a
 * user tablet's in METADATA, METADATA's in the root tablet, the root's in naming. So:
 * 1. Users' tablets go first, then METADATA's, the root last. When a cell is shut down, its servers
 *    stop together. Then each one serves a level until none of them has a tablet below it.
 * 2. If a server stays, nobody has to wait: the master gives it the unloaded tablets, and writes to
 *    METADATA are repeated until it serves. Signals to a whole tier do not come at one instant. So
 *    a server counts as staying only after TOGETHER_MS.
 * 3. A retiring server takes no tablets: Load undoes the assignment and answers UNAVAILABLE, and
 *    Report says so.
 * 4. Every wait is bounded. Tablets that are not unloaded by then are left to the master with the
 *    log, as after a crash. No acknowledged write depends on this file. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/leave.h"
#include "chassis/log.h"
#include "server.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { RETIRE_S = 8, PEERS_S = 4, TOGETHER_MS = 150, POLL_MS = 20, REPORT_MS = 500 };
enum { TAKERS_MAX = 16, MOVES_AT_ONCE = 4, MOVE_S = 5 };

struct retire {
    struct tab_server *server;
    ch_time begun, deadline;
};

/* False: the node is gone, so do not wait for anything. */
static CH_WAITS bool rest(struct ch_env *env)
{
    return ch_sleep_until(env, ch_in(env, POLL_MS * CH_MS)) == CH_TIMEOUT;
}

static bool has_level(const struct tab_server *server, enum tab_level level)
{
    for (size_t i = 0; i < server->tablet_count; i++)
        if (tab_level_of(server->tablets[i]->table, base_buf_bytes(&server->tablets[i]->start)) ==
            level)
            return true;
    return false;
}

/* ---- the others ---- */

/* The locks of the other live servers. */
static CH_WAITS size_t peers_list(struct tab_server *server, struct base_arena *arena,
                                  struct ch_name_entry **peers)
{
    const char *prefix = base_arena_printf(arena, "/%s/locks/tabletserver", server->cell);
    size_t count, kept = 0;
    if (base_status_drop(ch_name_list(server->naming, prefix, ch_in(server->env, REPORT_MS * CH_MS),
                                      arena, peers, &count)) != BASE_OK)
        return 0;
    for (size_t i = 0; i < count; i++) {
        struct ch_name_entry lock = (*peers)[i];
        if (lock.locked && lock.value.len > 0 &&
            !base_bytes_eq_str(lock.value, server->store.address))
            (*peers)[kept++] = lock;
    }
    return kept;
}

/* NULL: the peer is dead, or as good as dead. */
static CH_WAITS const Strata__Tablet__V1__ReportReply *peer_report(struct tab_server *server,
                                                                   const struct ch_name_entry *peer,
                                                                   struct base_arena *arena)
{
    const char *address = base_bytes_cstr(arena, peer->value);
    Strata__Tablet__V1__ReportRequest request = STRATA__TABLET__V1__REPORT_REQUEST__INIT;
    Strata__Tablet__V1__ReportReply *reply;
    struct ch_call_options options = { .deadline = ch_in(server->env, REPORT_MS * CH_MS),
                                       .no_retry = true };
    struct base_status status =
        ch_client_call(tab_metadata_peer(server->store.metadata, address),
                       &strata__tablet__v1__tabletserver__service
                            .methods[STRATA__TABLET__V1__TABLETSERVER__REPORT],
                       &request, &options, arena, (void **)&reply);
    return base_status_drop(status) == BASE_OK ? reply : NULL;
}

enum need { NEEDED, NOT_NEEDED, SOMEBODY_STAYS };

/* Whether a peer needs this server to go on serving the level. */
static enum need peer_need(const Strata__Tablet__V1__ReportReply *reply, enum tab_level level)
{
    if (!reply)
        return NOT_NEEDED;
    if (!reply->retiring)
        return SOMEBODY_STAYS;
    for (size_t i = 0; i < reply->n_tablets; i++) {
        const Strata__Tablet__V1__TabletReport *one = reply->tablets[i];
        if (!one->serving || tab_level_of(one->table, ch_bytes_of(one->start)) > level)
            return NEEDED; /* a tablet being loaded may be of any level */
    }
    return NOT_NEEDED;
}

static CH_WAITS enum need peers_need(struct retire *retire, enum tab_level level)
{
    struct tab_server *server = retire->server;
    struct base_arena arena = { 0 };
    struct ch_name_entry *peers;
    size_t count = peers_list(server, &arena, &peers);
    enum need need = NOT_NEEDED;
    for (size_t i = 0; i < count && need != SOMEBODY_STAYS; i++) {
        enum need one = peer_need(peer_report(server, &peers[i], &arena), level);
        if (one != NOT_NEEDED)
            need = one;
    }
    base_arena_free(&arena);
    return need;
}

static CH_WAITS void wait_for_peers(struct retire *retire, enum tab_level level)
{
    struct ch_env *env = retire->server->env;
    ch_time together = retire->begun + TOGETHER_MS * CH_MS, latest = retire->begun + PEERS_S * CH_S;
    for (;;) {
        enum need need = peers_need(retire, level);
        bool wait = need == NEEDED || (need == SOMEBODY_STAYS && ch_now(env) < together);
        if (!wait || ch_now(env) >= latest || !tab_store_alive(&retire->server->store, latest) ||
            !rest(env))
            return;
    }
}

/* ---- moves ---- */

struct moves {
    struct tab_server *server;
    struct base_arena arena;
    struct taker {
        const char *name;
        size_t tablets;
    } takers[TAKERS_MAX];
    Strata__Tablet__V1__MoveTabletRequest *list;
    size_t taker_count, count, next;
    bool failed; /* perhaps a taker retires too, so the round ends */
};

/* The agent may take back the time that it has granted, so a wait for the lock checks it anew. */
static CH_WAITS bool may_move(struct tab_server *server)
{
    while (server->lock && ch_now(server->env) < ch_server_finish_by(server->rpc)) {
        enum ch_outcome outcome =
            ch_lock_wait_held(server->lock, ch_in(server->env, POLL_MS * CH_MS));
        if (outcome != CH_TIMEOUT)
            return outcome == CH_OK;
    }
    return false;
}

static CH_WAITS void takers_find(struct moves *moves)
{
    struct tab_server *server = moves->server;
    struct ch_name_entry *peers;
    size_t count = peers_list(server, &moves->arena, &peers),
           first = (uint32_t)ch_random(server->env);
    for (size_t i = 0; i < MIN(count, TAKERS_MAX) && may_move(server); i++) {
        const struct ch_name_entry *peer = &peers[(first + i) % count];
        const Strata__Tablet__V1__ReportReply *report = peer_report(server, peer, &moves->arena);
        if (report && !report->retiring)
            moves->takers[moves->taker_count++] =
                (struct taker){ strrchr(peer->path, '/') + 1, report->n_tablets };
    }
}

/* Each tablet of the level goes to the taker that has fewest. */
static void moves_plan(struct moves *moves, enum tab_level level)
{
    struct tab_server *server = moves->server;
    moves->list = BASE_NEW_ARRAY(&moves->arena, Strata__Tablet__V1__MoveTabletRequest,
                                 server->tablet_count + 1);
    for (size_t i = 0; i < server->tablet_count && moves->taker_count > 0; i++) {
        const struct tab_tablet *tablet = server->tablets[i];
        struct base_bytes start = base_buf_bytes(&tablet->start);
        if (tab_level_of(tablet->table, start) != level)
            continue;
        struct taker *to = moves->takers;
        for (size_t k = 1; k < moves->taker_count; k++)
            if (moves->takers[k].tablets < to->tablets)
                to = &moves->takers[k];
        to->tablets++;
        Strata__Tablet__V1__MoveTabletRequest *move = &moves->list[moves->count++];
        strata__tablet__v1__move_tablet_request__init(move);
        if (level == TAB_LEVEL_USERS)
            move->table = ch_data_str(base_arena_strdup(&moves->arena, tablet->schema->name));
        move->row = ch_data_of(base_bytes_dup(&moves->arena, start));
        move->server = ch_data_str(to->name);
    }
}

static void move_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    struct ch_metadata mark = { TAB_RETIRING_KEY, BASE_BYTES_LIT("1") };
    struct moves *moves = arg;
    struct tab_server *server = moves->server;
    char master[TAB_ADDRESS_BYTES];
    while (moves->next < moves->count && !moves->failed && may_move(server) &&
           tab_server_master(server, master, sizeof(master))) {
        ch_time deadline =
            MIN(ch_in(server->env, MOVE_S * CH_S), ch_server_finish_by(server->rpc) + CH_S);
        struct ch_call_options options = {
            .deadline = deadline, .no_retry = true, .metadata = &mark, .metadata_count = 1
        };
        void *reply;
        if (base_status_drop(ch_client_call(tab_metadata_peer(server->store.metadata, master),
                                            &methods[STRATA__TABLET__V1__TABLETMASTER__MOVE_TABLET],
                                            &moves->list[moves->next++], &options, &moves->arena,
                                            &reply)) != BASE_OK)
            moves->failed = true;
    }
}

/* Ends when no peer stays, or no tablet has left for MOVE_S. That outlasts the master's own
 * move. */
static CH_WAITS void move_level(struct tab_server *server, enum tab_level level)
{
    ch_time until = ch_in(server->env, MOVE_S * CH_S);
    while (has_level(server, level) && may_move(server) && ch_now(server->env) < until) {
        struct moves moves = { server };
        struct ch_gather gather;
        size_t before = server->tablet_count;
        takers_find(&moves);
        moves_plan(&moves, level);
        ch_gather_init(&gather, "moves");
        for (size_t i = 0; i < MOVES_AT_ONCE; i++)
            ch_gather_add(&gather, move_fiber, &moves);
        ch_gather_wait(&gather);
        base_arena_free(&moves.arena);
        if (server->tablet_count < before)
            until = ch_in(server->env, MOVE_S * CH_S);
        if (moves.count == 0 || !rest(server->env))
            return;
    }
}

/* ---- unloading ---- */

struct giving {
    struct tab_tablet *tablet;
    ch_time deadline;
    struct ch_done over;
};

static void give_up(void *arg)
{
    CH_FIBER_ENTRY();
    struct giving *giving = arg;
    struct ch_env *env = giving->tablet->store->env;
    for (;;) {
        struct base_status status = tab_tablet_unload(giving->tablet, giving->deadline);
        bool again = status.code == BASE_UNAVAILABLE && giving->tablet->state == TAB_SERVING &&
                     ch_now(env) < giving->deadline;
        if (base_failed(status) && !again)
            ch_info(env, "tablet left to the master: %s", base_status_text(&status));
        base_status_free(&status);
        if (!again || !rest(env)) /* again: a split or compaction was in the way */
            break;
    }
    giving->tablet->flush_after = CH_NEVER; /* the end would wait for a further flush too */
    ch_done_set(&giving->over);
}

static CH_WAITS void give_up_level(struct retire *retire, enum tab_level level)
{
    struct tab_server *server = retire->server;
    struct ch_gather gather;
    struct giving *list = base_calloc(server->tablet_count + 1, sizeof(*list));
    size_t count = 0;
    for (size_t i = 0; i < server->tablet_count; i++) {
        struct tab_tablet *tablet = server->tablets[i];
        if (tab_level_of(tablet->table, base_buf_bytes(&tablet->start)) == level)
            list[count++] = (struct giving){ tab_tablet_ref(tablet), retire->deadline };
    }
    ch_gather_init(&gather, "give up");
    for (size_t i = 0; i < count; i++)
        ch_gather_add(&gather, give_up, &list[i]);
    for (size_t i = 0; i < count && ch_done_wait(&list[i].over, retire->deadline) == CH_OK; i++)
        continue;
    ch_gate_cancel(&gather.gate); /* a failed flush would wait minutes to delete its files */
    ch_gather_wait(&gather);
    for (size_t i = 0; i < count; i++) {
        if (list[i].tablet->state == TAB_GONE)
            tab_server_remove(server, list[i].tablet);
        tab_tablet_unref(list[i].tablet);
    }
    free(list);
}

void tab_server_retire(void *self)
{
    struct tab_server *server = self;
    server->retiring = true;
    tab_changes_dismiss(server);
    tab_server_wake_master(server);
    /* METADATA goes first, so that the others have found it again when the root moves. */
    move_level(server, TAB_LEVEL_METADATA);
    move_level(server, TAB_LEVEL_USERS);
    struct retire retire = { server, ch_now(server->env), ch_in(server->env, RETIRE_S * CH_S) };
    tab_metadata_end_by(server->store.metadata, retire.deadline);
    while (server->loading && ch_now(server->env) < retire.deadline && rest(server->env))
        ;
    for (int level = TAB_LEVEL_USERS; level >= TAB_LEVEL_ROOT; level--) {
        if (!has_level(server, level) || !tab_store_alive(&server->store, retire.deadline))
            continue;
        if (level < TAB_LEVEL_USERS)
            wait_for_peers(&retire, level);
        give_up_level(&retire, level);
        if (level < TAB_LEVEL_USERS)
            tab_server_wake_master(server);
        if (has_level(server, level))
            break; /* the tablets left need the levels above */
    }
    ch_info(server->env, "%s has retired: %zu tablets left to the master, %lld ms",
            server->store.server, server->tablet_count,
            (long long)((ch_now(server->env) - retire.begun) / CH_MS));
}
