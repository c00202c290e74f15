/* shares.c: see shares.h. */
#include "shares.h"

#include <sys/param.h>

static const float READS_MIN = 100;
/* Followers take every commit, and the leader must tell them of each batch. An update has about 700
 * bytes, so it takes five reads to make up for one. */
static const float LOG_BYTES_PER_READ = 128;
static const float ROOM = 0.1f;        /* by which a follower must be less full, to begin */
static const float ALONE_LOAD = 0.45f; /* of all readers together, which one can bear */
/* The loads are up to a second old, so greater steps would overshoot. */
static const float GAIN = 0.15f;
/* Clients learn the shares from the leader's answers, so it keeps some reads. */
static const float SHARED_MAX = 0.95f;
static const float FLOW_READS_MAX = 1e9f; /* no client is so fast, so its report is wrong */
enum { QUIET_STEPS = 5, MISSES_MAX = 3, REST_STEPS = 30, FLOW_STEPS = 3 };

bool txn__shares_are_worthwhile(float reads, float log_bytes)
{
    return reads >= READS_MIN && reads * LOG_BYTES_PER_READ >= log_bytes;
}

static float shared(const struct txn__shares *shares)
{
    float sum = 0;
    for (size_t i = 0; i < shares->count; i++)
        sum += shares->followers[i].share;
    return sum;
}

static struct txn__reader_load all_readers(const struct txn__shares *shares,
                                           struct txn__reader_load sum)
{
    for (size_t i = 0; i < shares->count; i++) {
        const struct txn__follower *follower = &shares->followers[i];
        if (follower->able && follower->seen.reads > 0) {
            sum.load += follower->seen.load;
            sum.reads += follower->seen.reads;
        }
    }
    return sum;
}

/* A follower loses its caches when it stops, so a short silence does not stop it. */
static bool is_usable(struct txn__follower *follower)
{
    follower->misses = follower->silent ? follower->misses + 1 : 0;
    if (follower->wanted && follower->misses >= MISSES_MAX)
        follower->rest = REST_STEPS;
    else if (follower->rest)
        follower->rest--;
    return follower->able && !follower->rest && (follower->wanted || !follower->silent);
}

bool txn__shares_step(struct txn__shares *shares, struct txn__reader_load own, float log_bytes)
{
    struct txn__reader_load all = all_readers(shares, own);
    bool needed = all.load >= ALONE_LOAD && txn__shares_are_worthwhile(all.reads, log_bytes);
    bool busy = own.load >= TXN__SHARING_LOAD || shared(shares) > 0, any = false;
    shares->quiet = needed ? 0 : shares->quiet + 1;
    for (size_t i = 0; i < shares->count; i++) {
        struct txn__follower *follower = &shares->followers[i];
        float room = own.load - follower->seen.load;
        /* A follower begins without a share, because the long reads may be relief enough. A
         * share that no client uses does not grow. */
        if (follower->wanted && busy && needed &&
            (follower->seen.reads > 0 || follower->share == 0))
            follower->share = MAX(0, follower->share + GAIN * room / all.load);
        bool in_use = follower->wanted && (follower->seen.reads > 0 || room > 0);
        follower->wanted = is_usable(follower) && shares->quiet < QUIET_STEPS &&
                           (in_use || (busy && needed && room >= ROOM));
        if (!follower->wanted)
            follower->share = 0;
        any |= follower->wanted;
    }
    float sum = shared(shares);
    for (size_t i = 0; sum > SHARED_MAX && i < shares->count; i++)
        shares->followers[i].share *= SHARED_MAX / sum;
    for (struct txn__flow *flow = shares->flows; flow < shares->flows + TXN__FLOWS_MAX; flow++)
        if (++flow->age >= FLOW_STEPS)
            *flow = (struct txn__flow){ 0 };
    return any;
}

/* A flow keeps its place, so that it keeps its member. */
struct txn__flow_part txn__shares_part(struct txn__shares *shares, uint64_t flow, float reads)
{
    struct txn__flow *end = shares->flows + TXN__FLOWS_MAX, *own = NULL;
    float before = 0, all = 0;
    for (struct txn__flow *at = shares->flows; at < end; at++)
        if (at->reads > 0 ? at->id == flow : !own)
            own = at;
    if (!own || !(reads > 0 && reads < FLOW_READS_MAX))
        return (struct txn__flow_part){ .from = 0, .to = 1 };
    *own = (struct txn__flow){ .id = flow, .reads = reads };
    for (const struct txn__flow *at = shares->flows; at < end; at++) {
        before += at < own ? at->reads : 0;
        all += at->reads;
    }
    return (struct txn__flow_part){ .from = before / all, .to = (before + reads) / all };
}
