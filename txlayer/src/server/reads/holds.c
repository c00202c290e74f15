/* holds.c: finds out which old versions must stay for longer than the retention, because somebody
 * reads them all (txn_hold_new).
 *
 * A hold's timestamp is TXN__HOLD_BEGIN_S old at most when it appears, and no answer is used for
 * longer than FRESH_S. The collector stays a minute behind. So it has seen the hold before it could
 * do harm. When the masters cannot be asked, nothing is pruned. */
#include <stdlib.h>

#include "server/lead.h"
#include "message.h"

enum { FRESH_S = 1, ASK_MS = 2000 };

struct base_status txn__holds_oldest(struct txn__shard *shard, uint64_t *oldest)
{
    struct txn__holds *holds = shard->holds;
    struct base_arena arena = { 0 };
    struct ch_name_entry *entries;
    size_t count;
    *oldest = holds->oldest;
    if (holds->asked && ch_now(shard->env) - holds->asked < FRESH_S * CH_S)
        return BASE_STATUS_OK;
    ch_time asked = ch_now(shard->env);
    struct base_status status =
        ch_name_list(holds->naming, base_arena_printf(&arena, TXN__HOLDS, shard->zone),
                     ch_in(shard->env, ASK_MS * CH_MS), &arena, &entries, &count);
    if (!base_failed(status)) {
        *oldest = UINT64_MAX;
        for (size_t i = 0; i < count; i++) {
            uint64_t held = strtoull(base_bytes_cstr(&arena, entries[i].value), NULL, 10);
            if ((entries[i].locked || strstr(entries[i].path, "/held" TXN__LASTING)) &&
                held < *oldest)
                *oldest = held;
        }
        holds->oldest = *oldest;
        holds->asked = asked;
    }
    base_arena_free(&arena);
    return base_status_wrap(status, "find out which old versions are held");
}
