/* once.c: see audit_int.h. A repetition does not prolong an entry, so no caller stays out of the
 * log by going on. No entry is evicted early, so the limits also bound the records of an hour. */
#include <string.h>

#include "audit_int.h"
#include "base/codec.h"

static uint64_t hash_add(uint64_t hash, const char *text)
{
    return base_hash(text ? text : "", text ? strlen(text) : 0, hash);
}

enum ch__audit_novelty ch__audit_once_see(struct ch__audit_once *once,
                                          const struct ch_audit_call *call, enum base_code outcome,
                                          ch_time now)
{
    uint64_t caller = hash_add(once->seed, call->who);
    uint64_t key = hash_add(hash_add(caller + outcome, call->resource), call->operation);
    size_t ended = 0, of_caller = 0;

    if (call->once == CH_AUDIT_ONCE_PER_CONNECTION)
        key = hash_add(key, call->peer);
    while (ended < once->count && once->seen[ended].ends <= now)
        ended++;
    once->count -= ended;
    if (ended)
        memmove(once->seen, once->seen + ended, once->count * sizeof(*once->seen));
    for (size_t i = 0; i < once->count; i++) {
        if (once->seen[i].key == key)
            return CH__AUDIT_AGAIN;
        of_caller += once->seen[i].caller == caller;
    }
    if (once->count == CH__AUDIT_ONCE_MAX || of_caller == CH__AUDIT_ONCE_CALLER_MAX)
        return CH__AUDIT_TOO_MANY;
    once->seen = base_realloc(once->seen, (once->count + 1) * sizeof(*once->seen));
    once->seen[once->count++] =
        (struct ch__audit_seen){ key, caller, now + CH__AUDIT_ONCE_S * CH_S };
    return CH__AUDIT_FIRST;
}
