/* times.c: how times of the wall clock relate to a database's commit timestamps.
 *
 * Timestamps never fall. After a wrong clock has led a shard, they stay where it left them and grow
 * by a microsecond a commit, until the clock catches up. The state at the timestamp "one second
 * ago" then lacks every write since the jump. */
#include <inttypes.h>
#include <sys/param.h>

#include "backup/backup.h"
#include "base/calendar.h"

enum {
    US_A_SECOND = 1000000,
    CALL_S = 60,
    ELECTION_US = 4 * US_A_SECOND,            /* an election puts timestamps less far ahead */
    SKEW_US = ELECTION_US + 60 * US_A_SECOND, /* and so do clocks that count as right */
};

const char *bak_time_text(struct base_arena *arena, uint64_t us)
{
    const char *text = base_time_text(arena, "%FT%T", (int64_t)(us / US_A_SECOND));
    if (us % US_A_SECOND)
        return base_arena_printf(arena, "%s.%06" PRIu64 "Z", text, us % US_A_SECOND);
    return base_arena_printf(arena, "%sZ", text);
}

struct base_status bak_time_check(struct ch_env *env, const struct bak_cell *cell,
                                  const char *database, uint64_t at, bool force, uint64_t *ahead_us)
{
    struct base_arena arena = { 0 };
    uint64_t present;
    struct base_status status =
        txn_read_timestamp(cell->txn, bak_database(&arena, base_bytes_str(database)),
                           ch_in(env, CALL_S * CH_S), &present);
    uint64_t now = (uint64_t)ch_wall_us(env), age = now > at ? now - at : 0;
    *ahead_us = present > now && at < present ? present - now : 0;
    if (!base_failed(status) && at > MAX(now, present))
        status = base_status_make(BASE_INVALID_ARGUMENT, "%s is in the future",
                                  bak_time_text(&arena, at));
    else if (*ahead_us > MIN(MAX(age, ELECTION_US), SKEW_US) && !force)
        status = base_status_make(
            BASE_FAILED_PRECONDITION,
            "the commit timestamps of %s are %" PRIu64 " s ahead of the clock, at %s, because a "
            "clock was wrong. Its state as of %s lacks all that was written since they jumped. "
            "Add --yes if you want that state. A backup without --at has all writes",
            database, *ahead_us / US_A_SECOND, bak_time_text(&arena, present),
            bak_time_text(&arena, at));
    base_arena_free(&arena);
    return status;
}
