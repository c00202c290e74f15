/* metadata_probe.c: whether this process reaches the servers that have tablets.
 *
 * It reads from the root tablet, and pings the tabletservers that hold their locks. The process
 * needs no lock of its own. Any other tablet without a server is lost for all processes alike, and
 * does not count against this one. */
#include "chassis/sync.h"
#include "grpc/health/v1/health.strata.h"
#include "metadata_int.h"

enum { PINGS_MAX = 8 };

struct ping {
    struct ch_client *peer;
    ch_time deadline;
    bool answered;
};

static void ping_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct ping *ping = arg;
    const struct ch_method *method =
        &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK];
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ping->deadline, .critical = true };
    struct base_arena arena = { 0 };
    void *reply;
    ping->answered = base_status_drop(ch_client_call(ping->peer, method, &request, &options, &arena,
                                                     &reply)) == BASE_OK;
    base_arena_free(&arena);
}

static CH_WAITS bool servers_answer(struct tab_metadata *metadata, ch_time deadline)
{
    struct ping pings[PINGS_MAX];
    size_t lock_count, count = 0;
    const struct ch_name_entry *locks = ch_name_watch_entries(metadata->servers, &lock_count);
    /* A process keeps its sample, so its result does not flap and its connections are few. */
    if (!metadata->first_pinged)
        metadata->first_pinged = (uint32_t)ch_random(metadata->env);
    for (size_t i = 0; i < lock_count && count < PINGS_MAX; i++) {
        const struct ch_name_entry *lock = &locks[(metadata->first_pinged + i) % lock_count];
        if (lock->locked)
            pings[count++] =
                (struct ping){ ch_client_cache_get(metadata->peers, lock->value), deadline };
    }
    ch_gather_each("ping", ping_run, pings, count, sizeof(pings[0]));
    for (size_t i = 0; i < count; i++)
        if (!pings[i].answered)
            return false;
    return true;
}

static CH_WAITS bool root_answers(struct tab_metadata *metadata, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_buf key = { 0 };
    struct tab_meta_row row;
    tab_meta_seek_key(&key, TAB_TABLE_METADATA, BASE_BYTES_EMPTY);
    enum base_code code =
        base_status_drop(tab_metadata_get(metadata, base_buf_bytes(&key), deadline, &arena, &row));
    base_buf_free(&key);
    base_arena_free(&arena);
    return code == BASE_OK || code == BASE_NOT_FOUND;
}

const char *tab_metadata_probe(void *metadata, ch_time deadline)
{
    if (!root_answers(metadata, deadline))
        return "the locations of tablets cannot be read";
    return servers_answer(metadata, deadline) ? NULL : "a tabletserver cannot be reached";
}
