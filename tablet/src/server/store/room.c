/* room.c: see room.h. */
#include "room.h"

#include "chassis/trace.h"

enum { RETRY_MS = 500, REFUSE_MS = 50 };

struct tab_room_waiter { /* on its fiber's stack */
    struct tab_room_waiter *next;
    uint64_t bytes;
    struct ch_done let_in;
};

void tab_room_init(struct tab_room *room, struct ch_env *env, uint64_t bytes_max,
                   uint64_t writing_max)
{
    *room = (struct tab_room){ .env = env, .bytes_max = bytes_max, .writing_max = writing_max };
}

void tab_room_share_init(struct tab_room_share *share, struct tab_room *room, uint64_t bytes_max)
{
    *share = (struct tab_room_share){ .room = room, .bytes_max = bytes_max };
    share->end = &share->first;
}

static bool fits(uint64_t memory, uint64_t writing, uint64_t bytes, uint64_t bytes_max)
{
    return memory + writing + bytes <= bytes_max || (writing == 0 && memory <= bytes_max / 2);
}

static bool room_fits(const struct tab_room *room, uint64_t bytes)
{
    return fits(room->memory, room->writing, bytes, room->bytes_max) &&
           (room->writing == 0 || room->writing + bytes <= room->writing_max);
}

static bool share_fits(const struct tab_room_share *share, uint64_t bytes)
{
    return fits(share->memory, share->writing, bytes, share->bytes_max);
}

static void begin_write(struct tab_room_share *share, uint64_t bytes)
{
    share->writing += bytes;
    share->room->writing += bytes;
}

/* ---- turns ---- */

static void join_ring(struct tab_room_share *share)
{
    struct tab_room *room = share->room;
    room->lines++;
    if (!room->turn) {
        room->turn = share->next = share->prev = share;
        return;
    }
    share->next = room->turn; /* at the end, which is before the first */
    share->prev = room->turn->prev;
    share->prev->next = share->next->prev = share;
}

static void leave_ring(struct tab_room_share *share)
{
    struct tab_room *room = share->room;
    room->lines--;
    share->prev->next = share->next;
    share->next->prev = share->prev;
    if (room->turn == share)
        room->turn = share->next == share ? NULL : share->next;
    share->next = share->prev = NULL;
}

static void remove_waiter(struct tab_room_share *share, struct tab_room_waiter *waiter)
{
    struct tab_room_waiter **at = &share->first;
    while (*at != waiter)
        at = &(*at)->next;
    *at = waiter->next;
    if (!waiter->next)
        share->end = at;
    share->room->waiting--;
    if (!share->first)
        leave_ring(share);
}

static void let_first_in(struct tab_room_share *share)
{
    struct tab_room_waiter *waiter = share->first;
    begin_write(share, waiter->bytes);
    remove_waiter(share, waiter);
    ch_done_set(&waiter->let_in);
}

/* Lets writers in by turns. If the room is too small for the first one, nobody passes it. If only
 * its tablet's share is full, the next tablet has the turn. */
static void let_in(struct tab_room *room)
{
    size_t full = 0; /* tablets in a row whose own share is full */
    while (room->turn && full < room->lines) {
        struct tab_room_share *share = room->turn;
        if (!share_fits(share, share->first->bytes)) {
            full++;
        } else if (!room_fits(room, share->first->bytes)) {
            return;
        } else {
            full = 0;
            let_first_in(share);
        }
        if (room->turn == share)
            room->turn = share->next;
    }
}

/* ---- interface ---- */

static struct base_status refusal(const struct tab_room *room, const char *why)
{
    return base_status_retry_in(
        base_status_make(
            BASE_RESOURCE_EXHAUSTED,
            "%s: %llu bytes in memory are not flushed to files yet, and %zu writers wait", why,
            (unsigned long long)(room->memory + room->writing), room->waiting),
        RETRY_MS);
}

struct base_status tab_room_take(struct tab_room_share *share, uint64_t bytes, ch_time deadline)
{
    struct tab_room *room = share->room;
    if (!share->first && !room->turn && share_fits(share, bytes) && room_fits(room, bytes)) {
        begin_write(share, bytes);
        return BASE_STATUS_OK;
    }
    if (room->waiting >= TAB_ROOM_WAITING_MAX)
        return refusal(room, "too many writers wait for room in memory");
    struct tab_room_waiter waiter = { .bytes = bytes };
    if (!share->first)
        join_ring(share);
    *share->end = &waiter;
    share->end = &waiter.next;
    room->waiting++;
    let_in(room);
    /* Leave a moment for the answer: a client whose own deadline has passed does not see it. */
    ch_time until = deadline - REFUSE_MS * CH_MS;
    enum ch_outcome outcome =
        CH_TRACE_WAIT("room in the memtables", ch_done_wait(&waiter.let_in, until));
    if (waiter.let_in.set)
        return BASE_STATUS_OK;
    remove_waiter(share, &waiter);
    let_in(room);
    if (outcome == CH_TIMEOUT)
        return refusal(room, "there was no room in memory before the deadline");
    return ch_outcome_status(outcome, "waiting for room in memory");
}

void tab_room_written(struct tab_room_share *share, uint64_t bytes)
{
    BASE_ASSERT(share->writing >= bytes);
    share->writing -= bytes;
    share->room->writing -= bytes;
    let_in(share->room);
}

void tab_room_set_memory(struct tab_room_share *share, uint64_t bytes)
{
    struct tab_room *room = share->room;
    bool less = bytes < share->memory;
    room->memory += bytes - share->memory;
    share->memory = bytes;
    if (less)
        let_in(room);
}

void tab_room_share_end(struct tab_room_share *share)
{
    while (share->first)
        let_first_in(share);
}

double tab_room_advice(const struct tab_room_share *share)
{
    const struct tab_room *room = share->room;
    uint64_t own = share->memory + share->writing, all = room->memory + room->writing;
    if (share->first || own > share->bytes_max / 4 * 3 || all > room->bytes_max / 4 * 3)
        return TAB_ADVICE_SLOWER;
    return own > share->bytes_max / 2 || tab_room_is_short(room) ? 1 : TAB_ADVICE_FASTER;
}
