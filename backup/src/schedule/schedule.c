/* schedule.c: see backup/schedule.h. */
#include "backup/schedule.h"

#include "base/backoff.h"
#include "base/calendar.h"

enum { RETRY_S = 60, RETRY_MAX_S = 128 * 60, SKEW_S = 60 };

struct base_status bak_plan_decode(struct base_bytes schedule, struct base_bytes record,
                                   struct base_arena *arena, struct bak_plan *plan)
{
    *plan = (struct bak_plan){ 0 };
    if (!schedule.len)
        return BASE_STATUS_OK;
    if (base_status_drop(ch_proto_decode(&strata__backup__v1__schedule__descriptor, schedule, arena,
                                         (ProtobufCMessage **)&plan->schedule)) != BASE_OK ||
        plan->schedule->every_s <= 0 || plan->schedule->keep_s <= 0)
        return base_status_make(
            BASE_DATA_LOSS, "the schedule of backups is damaged: turn it off, and set it again");
    if (base_status_drop(ch_proto_decode(&strata__backup__v1__record__descriptor, record, arena,
                                         (ProtobufCMessage **)&plan->record)) != BASE_OK ||
        plan->record->id != plan->schedule->id) {
        plan->record = CH_MESSAGE(arena, bak_record, strata__backup__v1__record);
        plan->record->id = plan->schedule->id;
    }
    return BASE_STATUS_OK;
}

int64_t bak_due(const struct bak_plan *plan, int64_t now_s)
{
    const bak_record *record = plan->record;
    int64_t every_s = plan->schedule->every_s, tried_s = record->tried_s;
    /* A try that lies far ahead was timed by a wrong clock. */
    if (!tried_s || tried_s > now_s + every_s || plan->schedule->extra > record->extra)
        return now_s;
    int64_t regular_s = tried_s - (tried_s - plan->schedule->offset_s) % every_s + every_s;
    if (!record->failures)
        return regular_s;
    int64_t retry_s = tried_s + base_backoff(RETRY_S, RETRY_MAX_S, record->failures - 1);
    return retry_s < regular_s ? retry_s : regular_s;
}

size_t bak_expired(const bak_schedule *schedule, const int64_t *begun_s, size_t count)
{
    size_t least = (size_t)(schedule->keep_s / schedule->every_s) + 1, expired = 0;
    while (count - expired > least && begun_s[count - 1] - begun_s[expired] > schedule->keep_s)
        expired++;
    return expired;
}

bool bak_is_overdue(const struct bak_plan *plan, int64_t now_s)
{
    int64_t since_s = plan->record->good_s ? plan->record->good_s : plan->schedule->set_s;
    if (since_s > now_s + plan->schedule->every_s + SKEW_S) /* it was timed by a wrong clock */
        return true;
    return now_s - since_s > plan->schedule->every_s + (plan->schedule->every_s + 1) / 2;
}

size_t bak_warnings(const struct bak_plan *plan, int64_t now_s, struct base_arena *arena,
                    struct bak_warning warnings[BAK_WARNINGS_MAX])
{
    if (!plan->schedule)
        return 0;
    const bak_record *record = plan->record;
    const char *why = record->running    ? "a backup is still running"
                      : record->failures ? "every attempt fails"
                                         : "no backup has started; see strata why " BAK_SCHEDULER
                                           "/0";
    int64_t good_s = record->good_s ? record->good_s : plan->schedule->set_s;
    const char *since = base_time_text(arena, "%FT%TZ", good_s);
    size_t count = 0;
    if (bak_is_overdue(plan, now_s))
        warnings[count++] = (struct bak_warning){
            base_arena_printf(arena, "backups: no good backup since %s", since), why
        };
    if (record->failures)
        warnings[count++] = (struct bak_warning){
            base_arena_printf(arena, "backups: the last attempt failed (%u in a row)",
                              record->failures),
            base_bytes_cstr(arena, ch_bytes_of(record->failure))
        };
    return count;
}
