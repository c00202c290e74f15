/* master_space.c: whether the blockservers' disks have room. Only the leader knows all of them.
 *
 * Each disk keeps a reserve (--space-reserve-bytes of its server). When fewer disks than a block
 * needs are above theirs, ordinary data is to be refused, so that what frees space still finds
 * room: deletes, compactions, logs. The one who accepts data asks here, and refuses it with this
 * text. There is no other switch: once disks are above their reserve again, data is taken.
 *
 * If deleted files take the missing room, nobody has to act, so writers are told to wait. */

#include <sys/param.h>

#include "chassis/trouble.h"
#include "master_int.h"

enum { WARN_PERCENT = 80, URGENT_PERCENT = 90, ROOM_US_A_SERVER = 100, LIST_BYTES = 300 };
static const char WARN[] = "disks over 80 % full", URGENT[] = "disks over 90 % full",
                  FAILED[] = "disks that failed", WRITING[] = "writing new data";
static const char TRASH_TEXT[] = "no space: deleted files still fill the disks; that space returns "
                                 "by itself, so try again, or write more slowly";

static const struct blk__heard *heard_live(const struct blk__master *master,
                                           const struct blk__server *s)
{
    bool live = blk__reports_health(&master->reports, s->id, ch_now(master->env)) == BLK_LIVE;
    return live ? blk__reports_find(&master->reports, s->id) : NULL;
}

static uint32_t percent_full(const struct blk__heard *heard)
{
    uint64_t total = heard->bytes_total;
    return total > heard->bytes_free ? (uint32_t)(100 - heard->bytes_free * 100 / total) : 0;
}

/* How much a disk must have free to count as having room. */
struct room {
    uint64_t percent; /* of its reserve */
    bool with_trash;  /* Deleted files count as free space. */
};
static const struct room ABOVE_RESERVE = { .percent = 100 };

/* A new leader has not heard of all. It does not refuse writes for what it does not know. */
static bool has_room(const struct blk__master *master, const struct blk__server *s,
                     struct room room)
{
    const struct blk__heard *heard = heard_live(master, s);
    if (!heard)
        return blk__reports_health(&master->reports, s->id, ch_now(master->env)) == BLK_UNHEARD;
    uint64_t trash = room.with_trash ? MAX(heard->trash.most, heard->trash.before) : 0;
    return heard->bytes_free + trash >= heard->bytes_reserve * room.percent / 100;
}

/* A machine takes one replica of a block, so only one of its disks counts. */
static bool is_first_with_room(const struct blk__master *master, const struct blk__server *server,
                               struct room room)
{
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        if (strcmp(s->machine, server->machine) == 0 && has_room(master, s, room))
            return s == server;
    return false;
}

/* It counts no more machines than a block has replicas. */
static uint32_t machines_with(const struct blk__master *master, struct room room)
{
    uint32_t count = 0;
    for (const struct blk__server *s = master->state.servers; s && count < master->state.replicas;
         s = s->hh.next)
        count += has_room(master, s, room) && is_first_with_room(master, s, room);
    return count;
}

/* Whether writers should wait until deleted files are freed. If possible, they begin to wait before
 * a disk is down to its reserve. Such a disk gets no new blocks, which is a lag, and a lag keeps
 * the trash for longer. They do so only for much trash, or a little of it could stall them for
 * ever. */
static bool is_trash_in_the_way(const struct blk__master *master)
{
    if (con_log_is_full(master->log))
        return false;
    if (machines_with(master, ABOVE_RESERVE) < master->state.quorum)
        return machines_with(master, (struct room){ .percent = 100, .with_trash = true }) >=
               master->state.quorum;
    return master->early_from &&
           machines_with(master, (struct room){ .percent = 150 }) <
               machines_with(master, (struct room){ .percent = 200, .with_trash = true });
}

/* Appends to a list for people. A long one ends with "...". */
static const char *and_also(struct base_arena *arena, const char *list, const char *item)
{
    size_t len = strlen(list);
    if (len > LIST_BYTES && list[len - 1] == '.')
        return list;
    return base_arena_printf(arena, "%s%s%s", list, len ? ", " : "",
                             len > LIST_BYTES ? "..." : item);
}

const char *blk__master_full(struct blk__master *master, struct base_arena *arena)
{
    if (con_log_is_full(master->log))
        return "no space: the disks of the blockmasters' logs are full; delete other files there";
    const char *names = "";
    uint32_t percent = 100;
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next) {
        const struct blk__heard *heard = heard_live(master, s);
        if (!heard || !blk__heard_is_full(heard))
            continue;
        names = and_also(arena, names, s->machine);
        percent = percent_full(heard) < percent ? percent_full(heard) : percent;
    }
    if (!*names || machines_with(master, ABOVE_RESERVE) >= master->state.quorum)
        return NULL;
    blk__master_count_trash(master);
    if (is_trash_in_the_way(master))
        return TRASH_TEXT;
    return base_arena_printf(
        arena, "no space: the disks of %s are %u %% full; delete data or add machines", names,
        percent);
}

/* What the disks can take of one more file: as much as the last one that a block needs. */
static uint64_t bytes_free(const struct blk__master *master, struct base_arena *arena)
{
    uint64_t *free_bytes = BASE_NEW_ARRAY(arena, uint64_t, HASH_COUNT(master->state.servers));
    size_t count = 0;
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        if (heard_live(master, s))
            free_bytes[count++] = heard_live(master, s)->bytes_free;
    return count >= master->state.quorum ? blk__reached_by(free_bytes, count, master->state.quorum)
                                         : 0;
}

struct base_status blk__serve_space(void *self, struct ch_call *call, const void *message,
                                    void **reply)
{
    struct blk__master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    BASE_TRY(blk__master_barrier(master, blk__master_deadline(master, call)));
    BLK_PB(GetSpaceReply) *out = BLK_NEW(arena, GetSpaceReply, get_space_reply);
    *reply = out;
    out->frees_early = master->early_from != 0;
    /* Every machine asks, and an answer looks at every server. So a large cell reuses it. */
    if (ch_now(master->env) < master->room_until) {
        out->bytes_free = master->room_bytes;
        return BASE_STATUS_OK;
    }
    const char *full = blk__master_full(master, arena);
    if (full) {
        blk__master_tell_disks(master); /* people are told no later than clients */
        out->full = ch_data_str(full);
    }
    if (is_trash_in_the_way(master)) {
        out->wait = ch_data_str(TRASH_TEXT);
    } else if (!full) {
        master->room_until =
            ch_in(master->env, HASH_COUNT(master->state.servers) * CH_US * ROOM_US_A_SERVER);
    }
    out->bytes_free = master->room_bytes = bytes_free(master, arena);
    return BASE_STATUS_OK;
}

/* ---- telling people ---- */

static void tell(struct blk__master *master, const char *what, const char *why)
{
    if (*why)
        ch_trouble_ahead(master->env, what, "%s", why);
    else
        ch_trouble_over(master->env, what);
}

/* The machine of a failed disk has another one in use, and the failed one's server has ended. */
static bool is_replaced(const struct blk__master *master, const struct blk__server *failed)
{
    if (!blk__reports_silent(&master->reports, failed->id, ch_now(master->env)))
        return false;
    for (const struct blk__server *s = master->state.servers; s; s = s->hh.next)
        if (strcmp(s->machine, failed->machine) == 0 && heard_live(master, s))
            return true;
    return false;
}

void blk__master_tell_disks(struct blk__master *master)
{
    struct base_arena arena = { 0 };
    const char *warn = "", *urgent = "", *failed = "";
    for (const struct blk__server *s = master->term ? master->state.servers : NULL; s;
         s = s->hh.next) {
        const struct blk__heard *heard = blk__reports_find(&master->reports, s->id);
        uint32_t percent = heard_live(master, s) ? percent_full(heard) : 0;
        const char **list = percent >= URGENT_PERCENT ? &urgent : &warn;
        if (percent >= WARN_PERCENT)
            *list = and_also(&arena, *list,
                             base_arena_printf(&arena, "%s (%u %%)", s->machine, percent));
        if (heard && heard->disk_failed && !is_replaced(master, s))
            failed = and_also(&arena, failed, s->machine);
    }
    tell(master, WARN, warn);
    tell(master, URGENT, urgent);
    tell(master, FAILED, failed);
    const char *full = master->term ? blk__master_full(master, &arena) : NULL;
    if (full && !is_trash_in_the_way(master))
        ch_trouble_because(master->env, WRITING, BASE_REASON_NO_SPACE, "%s", full);
    else
        ch_trouble_over(master->env, WRITING);
    base_arena_free(&arena);
}
