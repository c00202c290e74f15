/* retire.c: a tabletserver that is asked to stop unloads its tablets while it still answers.
 *
 * To unload a tablet takes two flushes and a write to its record, which lies one level above: a
 * user tablet's in METADATA, METADATA's in the root tablet, the root's in naming. So:
 * 1. Users' tablets go first, then METADATA's, the root last. When a cell is shut down, its servers
 *    stop together. Then each one serves a level until none of them has a tablet below it.
 * 2. If a server stays, nobody has to wait: the master gives it the unloaded tablets, and writes to
 *    METADATA are repeated until it serves. Signals to a whole tier do not come at one instant. So
 *    a server counts as staying only after TOGETHER_MS.
 * 3. A retiring server takes no tablets: Load answers UNAVAILABLE, and Report says so.
 * 4. Every wait is bounded. Tablets that are not unloaded by then are left to the master with the
 *    log, as after a crash. No acknowledged write depends on this file. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/log.h"
#include "server.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { RETIRE_S = 8, PEERS_S = 4, TOGETHER_MS = 150, POLL_MS = 20, REPORT_MS = 500 };

struct retire {
    struct tab_server *server;
    ch_time begun, deadline;
};

/* False: the node is gone, so do not wait for anything. */
static CH_WAITS bool rest(struct ch_env *env)
{
    return ch_sleep_until(env, ch_in(env, POLL_MS * CH_MS)) == CH_TIMEOUT;
}

/* ---- the others ---- */

enum need { NEEDED, NOT_NEEDED, SOMEBODY_STAYS };

/* Whether a peer needs this server to go on serving the level. */
static CH_WAITS enum need peer_need(struct retire *retire, const char *address,
                                    enum tab_level level, struct base_arena *arena)
{
    struct tab_server *server = retire->server;
    Strata__Tablet__V1__ReportRequest request = STRATA__TABLET__V1__REPORT_REQUEST__INIT;
    Strata__Tablet__V1__ReportReply *reply;
    struct ch_call_options options = { .deadline = ch_in(server->env, REPORT_MS * CH_MS),
                                       .no_retry = true };
    struct base_status status =
        ch_client_call(tab_metadata_peer(server->store.metadata, address),
                       &strata__tablet__v1__tabletserver__service
                            .methods[STRATA__TABLET__V1__TABLETSERVER__REPORT],
                       &request, &options, arena, (void **)&reply);
    if (base_status_drop(status) != BASE_OK)
        return NOT_NEEDED; /* it is dead, or as good as dead */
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
    struct ch_name_entry *entries;
    size_t count = 0;
    char prefix[160];
    enum need need = NOT_NEEDED;
    snprintf(prefix, sizeof(prefix), "/%s/locks/tabletserver", server->cell);
    struct base_status status = ch_name_list(
        server->naming, prefix, ch_in(server->env, REPORT_MS * CH_MS), &arena, &entries, &count);
    if (base_status_drop(status) != BASE_OK)
        count = 0;
    for (size_t i = 0; i < count && need != SOMEBODY_STAYS; i++) {
        struct base_bytes address = entries[i].value;
        if (!entries[i].locked || address.len == 0 ||
            base_bytes_eq_str(address, server->store.address))
            continue;
        enum need one = peer_need(retire, base_bytes_cstr(&arena, address), level, &arena);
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
        if (!wait || ch_now(env) >= latest || !tab_store_alive(&retire->server->store) ||
            !rest(env))
            return;
    }
}

/* ---- our own ---- */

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

static bool has_level(const struct tab_server *server, enum tab_level level)
{
    for (size_t i = 0; i < server->tablet_count; i++)
        if (tab_level_of(server->tablets[i]->table, base_buf_bytes(&server->tablets[i]->start)) ==
            level)
            return true;
    return false;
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
    struct retire retire = { server, ch_now(server->env), ch_in(server->env, RETIRE_S * CH_S) };
    server->retiring = true;
    tab_server_wake_master(server);
    tab_metadata_end_by(server->store.metadata, retire.deadline);
    while (server->loading && ch_now(server->env) < retire.deadline && rest(server->env))
        ;
    for (int level = TAB_LEVEL_USERS; level >= TAB_LEVEL_ROOT; level--) {
        if (!has_level(server, level) || !tab_store_alive(&server->store))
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
