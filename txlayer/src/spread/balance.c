/* balance.c: see balance.h. */
#include "balance.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/scaling.h"
#include "memory/merge.h"

enum {
    GROUPS_MIN = 16, /* of a sample that says anything */
    WORTH_SHARE = 6, /* a move takes at least this part of a shard's commits, and leaves as much */
    MERGE_SHARE = 4,
    VOTERS_ENOUGH = 3,
};

typedef Strata__Txlayer__V1__SurveyReply__Zone zone_t;

static const zone_t *complete_zone(const txn__survey *survey, struct base_bytes name)
{
    for (size_t i = 0; i < survey->n_zones; i++)
        if (survey->zones[i]->complete && base_bytes_eq(ch_bytes_of(survey->zones[i]->name), name))
            return survey->zones[i];
    return NULL;
}

/* ---- by load ---- */

bool txn__balance_as_safe(const txn__survey *shard, const txn__survey *as)
{
    return shard->n_zones >= as->n_zones &&
           (shard->voters >= as->voters || shard->voters >= VOTERS_ENOUGH);
}

/* Groups must not leave a zone that has them. */
static bool can_take(const txn__survey *to, const txn__survey *from)
{
    for (size_t i = 0; i < from->n_zones; i++)
        if (from->zones[i]->complete && !complete_zone(to, ch_bytes_of(from->zones[i]->name)))
            return false;
    return to->measured && txn__balance_as_safe(to, from);
}

/* Of two shards of one txserver the earlier wins, so an owner does. */
static const txn__survey *idlest(txn__survey *const *surveys, size_t count, const txn__survey *from)
{
    const txn__survey *best = from;
    for (size_t i = 0; i < count; i++) {
        struct base_bytes leader = ch_bytes_of(surveys[i]->leader);
        if (surveys[i]->all_commits < best->all_commits && can_take(surveys[i], from) &&
            !base_bytes_eq(leader, ch_bytes_of(from->leader)) &&
            !base_bytes_eq(leader, ch_bytes_of(best->leader)))
            best = surveys[i];
    }
    return best;
}

static int order_groups(const void *a, const void *b)
{
    return base_bytes_cmp(ch_bytes_of(*(const ProtobufCBinaryData *)a),
                          ch_bytes_of(*(const ProtobufCBinaryData *)b));
}

/* Whether the last commits fall on both sides of a cut. Keys that count up never do, and no cut
 * helps them. */
static bool divides_lately(const txn__survey *survey, struct base_bytes cut)
{
    size_t last = survey->n_groups / WORTH_SHARE, below = 0;
    for (size_t i = survey->n_groups - last; i < survey->n_groups; i++)
        below += base_bytes_cmp(ch_bytes_of(survey->groups[i]), cut) < 0;
    return below > 0 && below < last;
}

/* `gap`: the difference between the two txservers, in entries of the sample. */
static txn__map *relieve(struct base_arena *arena, const txn__map *map, const txn__survey *from,
                         uint32_t to, size_t gap, const char **why)
{
    size_t count = from->n_groups, hot = 0;
    if (count < GROUPS_MIN || map->n_ranges + 2 > TXN__RANGES_MAX)
        return NULL;
    ProtobufCBinaryData *sorted = base_arena_memdup(arena, from->groups, count * sizeof(*sorted));
    qsort(sorted, count, sizeof(*sorted), order_groups);
    struct base_bytes middle = ch_bytes_of(sorted[count / 2]);
    for (size_t i = 0; i < count; i++)
        hot += base_bytes_eq(ch_bytes_of(sorted[i]), middle);
    if (hot >= count / 2) {
        *why = "a hot entity group gets a leader of its own";
        return hot + count / WORTH_SHARE > gap
                   ? NULL
                   : txn__map_move(arena, map, middle, txn__place(arena, middle, false, true),
                                   from->shard, to);
    }
    size_t moving = (gap < count ? gap : count) / 2;
    if (moving < count / WORTH_SHARE || !divides_lately(from, ch_bytes_of(sorted[count - moving])))
        return NULL;
    *why = "a busy shard gives groups away";
    return txn__map_move(arena, map, ch_bytes_of(sorted[count - moving]), BASE_BYTES_EMPTY,
                         from->shard, to);
}

static float commits_of(const txn__survey *survey)
{
    return (float)survey->commits;
}

/* Groups go to an earlier owner, so in the end to the first shard, where commits are cheapest. */
static struct txn__advice merge(struct base_arena *arena, const txn__map *map,
                                txn__survey *const *surveys, float (*load_of)(const txn__survey *),
                                float limit)
{
    for (size_t from = map->n_owners - 1; from > 0; from--)
        for (size_t to = 0; to < from; to++) {
            if (load_of(surveys[from]) + load_of(surveys[to]) >= limit ||
                !can_take(surveys[to], surveys[from]) ||
                !txn__map_has_groups(map, surveys[from]->shard) ||
                (to > 0 && !txn__map_has_groups(map, surveys[to]->shard)))
                continue;
            txn__map *next = txn__map_move(arena, map, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY,
                                           surveys[from]->shard, surveys[to]->shard);
            if (next->n_ranges == 1 && to == 0)
                next->saturated_at = 0;
            return (struct txn__advice){ next, "two quiet shards merge", surveys[from],
                                         surveys[to] };
        }
    return (struct txn__advice){ 0 };
}

struct txn__advice txn__balance(struct base_arena *arena, const txn__map *map,
                                txn__survey *const *surveys, size_t count, uint64_t busy)
{
    struct txn__advice best = { 0 };
    for (size_t i = 0; i < map->n_owners; i++) {
        const txn__survey *from = surveys[i];
        if (!from->measured)
            return (struct txn__advice){ 0 };
        if (from->commits <= (best.next ? best.from->commits : busy))
            continue;
        struct txn__advice one = { .from = from, .to = idlest(surveys, count, from) };
        size_t gap = (from->all_commits - one.to->all_commits) * from->n_groups / from->commits;
        one.next = relieve(arena, map, from, one.to->shard, gap, &one.why);
        if (one.next)
            best = one;
    }
    return best.next ? best : merge(arena, map, surveys, commits_of, (float)busy / MERGE_SHARE);
}

/* ---- by time ---- */

/* Shares of a thread's time, with its waits for a core. */
static const float SATURATED = 0.7f, WRITES_MIN = 0.35f, STARVED_LITTLE = 0.35f;
static const float ROOM = 0.75f; /* a helper's load, as a share of the saturated thread's */
static const float MOVABLE_MIN = 0.5f;
/* A thread that batches is busy long before it is full. Each further owner divides the same commits
 * into smaller messages and batches, so it helps only if so many wait or are in flight. */
static const float DEPTH_MIN = 200;
/* Each scan of a sharded database asks all owners. With less than the first share of a thread that
 * costs less than the writes gain, and with more than the second it costs more. */
static const float SCANS_LITTLE = 0.1f, SCANS_MUCH = 1.0f / 3;
/* Of the time of all owners' threads together. It is above SCANS_LITTLE, so that the same load on
 * one thread causes no new move. */
static const float SCANS_MERGED = 0.125f;
/* Of a core. So few writes merge in a database that no saturation has divided. */
static const float WRITING_QUIET = 0.07f;
enum { SATURATED_PERIODS = 6, RELIEVABLE_PERIODS = 3, LASTING_PERIODS = 30, QUIET_SHARE = 3 };

/* The time for some of the work, with its part of the waits for a core. */
static float stretched(float busy, float starved, float some)
{
    return busy > 0 ? some * (1 + starved / busy) : 0;
}

bool txn__balance_notable(float busy, float starved, float writing)
{
    return stretched(busy, starved, writing) >= WRITES_MIN / 2;
}

static float pressure_of(const txn__survey *survey)
{
    return stretched(survey->busy, survey->starved, survey->writing);
}

static float writing_of(const txn__survey *survey)
{
    return survey->writing;
}

static float full_of(const txn__survey *survey)
{
    return survey->busy + survey->starved;
}

/* The greatest share of an owner's thread that the database's scans take. */
static float scans_most(const txn__map *map, txn__survey *const *surveys)
{
    float most = 0;
    for (size_t i = 0; i < map->n_owners; i++)
        most = MAX(most, stretched(surveys[i]->busy, surveys[i]->starved, surveys[i]->scanning));
    return most;
}

bool txn__balance_gains(const txn__map *map, txn__survey *const *surveys, const txn__survey *from)
{
    return from->depth >= DEPTH_MIN && scans_most(map, surveys) < SCANS_LITTLE;
}

/* Whether scans lose more by the sharding than writes gain. A map that an administrator has made
 * stays. */
static bool scans_suffer(const txn__map *map, txn__survey *const *surveys)
{
    float scanning = 0, busy = 0;
    for (size_t i = 0; i < map->n_owners; i++) {
        scanning += surveys[i]->scanning;
        busy += surveys[i]->busy;
    }
    return map->saturated_at > 0 && scans_most(map, surveys) > SCANS_MUCH &&
           scanning >= SCANS_MERGED * busy;
}

/* Whether `to` is another txserver, and has other cores if `from` lacks those. */
static bool is_apart(struct base_arena *arena, const txn__survey *to, const txn__survey *from)
{
    return to->address.len && !base_bytes_eq(ch_bytes_of(to->leader), ch_bytes_of(from->leader)) &&
           ((from->busy >= SATURATED && from->starved < from->busy / 8) ||
            !ch_share_cores(base_bytes_cstr(arena, ch_bytes_of(to->address)),
                            base_bytes_cstr(arena, ch_bytes_of(from->address))));
}

/* A thread with little work has a lower load even on a full machine. But there it waits longer for
 * each second that it runs. */
static bool has_room(const txn__survey *to, const txn__survey *from)
{
    return full_of(to) < ROOM * full_of(from) &&
           (to->starved < STARVED_LITTLE || to->starved * from->busy < from->starved * to->busy);
}

static bool is_first_of_leader(txn__survey *const *surveys, size_t index, const txn__survey *from)
{
    for (size_t i = 0; i < index; i++)
        if (base_bytes_eq(ch_bytes_of(surveys[i]->leader), ch_bytes_of(surveys[index]->leader)) &&
            can_take(surveys[i], from))
            return false;
    return true;
}

static struct txn__advice relieve_saturated(struct base_arena *arena, const txn__map *map,
                                            txn__survey *const *surveys, size_t count,
                                            unsigned servers, const txn__survey *from)
{
    struct txn__advice advice = { .from = from };
    unsigned leaders = 0, apart = 0;
    for (size_t i = 0; i < count; i++) {
        const txn__survey *to = surveys[i];
        if (!is_first_of_leader(surveys, i, from))
            continue;
        leaders++;
        if (!is_apart(arena, to, from))
            continue;
        apart++;
        if (can_take(to, from) && has_room(to, from) &&
            (!advice.to || full_of(to) < full_of(advice.to)))
            advice.to = to;
    }
    if (advice.to) {
        /* Waits for a core end abruptly below a quota, so the CPU times limit the move too. */
        float gap = MIN((full_of(from) - full_of(advice.to)) / pressure_of(from),
                        MAX(0, from->writing - advice.to->writing) / from->writing);
        advice.next = relieve(arena, map, from, advice.to->shard,
                              (size_t)(gap * (float)from->n_groups), &advice.why);
    }
    if (advice.next)
        advice.next->saturated_at = from->writing;
    else
        advice.wants_shard =
            apart && leaders < servers && count >= from->shard_count &&
            relieve(arena, map, from, from->shard_count, from->n_groups, &advice.why);
    return advice;
}

/* Loads are noisy, so a period that differs undoes only two others. */
static bool has_lasted(unsigned *periods, bool holds, unsigned enough)
{
    *periods = holds ? MIN(*periods + 1, enough) : *periods - MIN(*periods, 2);
    return *periods == enough;
}

struct txn__advice txn__balance_time(struct base_arena *arena, const txn__map *map,
                                     txn__survey *const *surveys, size_t count, unsigned servers,
                                     struct txn__trend *trend)
{
    struct txn__advice relief = { 0 };
    bool saturated = false, stuck = false;
    for (size_t i = 0; i < map->n_owners; i++) {
        const txn__survey *from = surveys[i];
        if (!from->measured || !from->address.len)
            return (struct txn__advice){ 0 };
        if (full_of(from) < SATURATED || pressure_of(from) < WRITES_MIN ||
            from->movable < MOVABLE_MIN || !txn__balance_gains(map, surveys, from))
            continue;
        struct txn__advice one = relieve_saturated(arena, map, surveys, count, servers, from);
        saturated = true;
        stuck |= one.wants_shard;
        if (one.next && (!relief.next || pressure_of(from) > pressure_of(relief.from)))
            relief = one;
    }
    /* A move ends the waits for a core that caused it. So only the CPU time shows a lower load. */
    struct txn__advice merged =
        merge(arena, map, surveys, writing_of,
              map->saturated_at > 0 ? map->saturated_at / QUIET_SHARE : WRITING_QUIET);
    saturated = has_lasted(&trend->saturated, saturated, SATURATED_PERIODS);
    if (relief.next) /* a shard that was just added gets its chance */
        trend->stuck = 0;
    stuck = has_lasted(&trend->stuck, stuck, LASTING_PERIODS);
    bool quiet = has_lasted(&trend->quiet, merged.next, LASTING_PERIODS);
    if (has_lasted(&trend->relievable, relief.next, RELIEVABLE_PERIODS) && saturated)
        return relief;
    if (has_lasted(&trend->scanned, scans_suffer(map, surveys), SATURATED_PERIODS)) {
        merged = merge(arena, map, surveys, writing_of, INFINITY);
        merged.why = "its queries lose more by the sharding than its writes gain";
        return merged;
    }
    return quiet ? merged : (struct txn__advice){ .wants_shard = stuck };
}

/* ---- work ---- */

enum { COMMIT_WORK = 24, BYTES_A_WORK = 1024, UPDATE_ROWS = 6 /* an entity and its index rows */ };

static uint64_t rows_of(const struct txn__logged *txn)
{
    return txn->write_count + txn->bytes / BYTES_A_WORK;
}

double txn__commits_worth(const struct txn__logged *txn)
{
    return (double)(COMMIT_WORK + rows_of(txn)) / (COMMIT_WORK + UPDATE_ROWS);
}

/* A commit of several groups may become a two-phase commit. Each participant then pays more than a
 * whole commit's fixed cost, and logs its rows twice. So only a large one gains from a move. */
struct txn__work txn__work_of(const struct txn__logged *txn)
{
    uint64_t rows = rows_of(txn), all = COMMIT_WORK + rows;
    for (size_t i = 1; i < txn->write_count; i++)
        if (!base_bytes_eq(txn->writes[i].group, txn->writes[0].group))
            return (struct txn__work){ all, MAX(rows * 2 / 3, COMMIT_WORK / 2) - COMMIT_WORK / 2 };
    return (struct txn__work){ all, all };
}

uint64_t txn__work_to_follow(size_t bytes)
{
    return COMMIT_WORK + 2 * bytes / BYTES_A_WORK;
}

/* ---- zones ---- */

txn__map *txn__balance_settle(struct base_arena *arena, const txn__map *map,
                              txn__survey *const *surveys)
{
    txn__map *next = txn__map_copy(arena, map);
    next->settled = txn__map_moved(map);
    next->n_zones = surveys[0]->n_zones;
    next->zones = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Map__Zone *, next->n_zones);
    for (size_t z = 0; z < next->n_zones; z++) {
        struct base_bytes name = ch_bytes_of(surveys[0]->zones[z]->name);
        uint64_t since = txn__map_zone_since(map, name);
        for (size_t i = 0; i < map->n_owners; i++) {
            const zone_t *zone = complete_zone(surveys[i], name);
            if (!zone || !zone->written || surveys[i]->n_zones != next->n_zones ||
                surveys[i]->map->version != map->version)
                return NULL;
            since = zone->since > since ? zone->since : since;
        }
        next->zones[z] = TXN__MESSAGE(arena, Map__Zone, map__zone);
        next->zones[z]->name = ch_data_of(base_bytes_dup(arena, name));
        next->zones[z]->since = since;
    }
    next->n_owners = 1;
    for (size_t i = 1; i < map->n_owners; i++)
        if (txn__map_has_groups(map, map->owners[i]->shard))
            next->owners[next->n_owners++] = next->owners[i];
    return next->settled > map->settled && next->n_zones ? next : NULL;
}

txn__map *txn__balance_zone(struct base_arena *arena, const txn__map *map,
                            txn__survey *const *surveys, const char *zone)
{
    if (base_bytes_eq_str(ch_bytes_of(map->zone), zone))
        return NULL;
    for (size_t i = 0; i < map->n_owners; i++)
        if (!complete_zone(surveys[i], base_bytes_str(zone)))
            return NULL;
    txn__map *next = txn__map_copy(arena, map);
    next->zone = ch_data_str(base_arena_strdup(arena, zone));
    return next;
}

/* ---- samples ---- */

void txn__sample_add(struct txn__sample *sample, struct base_bytes group)
{
    if (sample->seen++ % ((uint64_t)1 << sample->halvings))
        return;
    if (!sample->groups)
        sample->groups = base_calloc(TXN__SAMPLE_MAX, sizeof(*sample->groups));
    if (sample->count == TXN__SAMPLE_MAX) {
        sample->count /= 2;
        sample->halvings++;
        for (size_t i = 0; i < sample->count; i++) {
            struct base_buf dropped = sample->groups[i];
            sample->groups[i] = sample->groups[2 * i];
            sample->groups[2 * i] = dropped;
        }
    }
    base_buf_clear(&sample->groups[sample->count]);
    base_buf_put_bytes(&sample->groups[sample->count++], group);
}

void txn__sample_add_work(struct txn__sample *sample, const struct txn__logged *txn, uint64_t work)
{
    for (uint64_t i = 0; i < work / COMMIT_WORK; i++) {
        size_t row = base_hash(&sample->seen, sizeof(sample->seen), 0) % txn->write_count;
        txn__sample_add(sample, txn->writes[txn->writes[row].group.len ? row : 0].group);
    }
}

void txn__sample_free(struct txn__sample *sample)
{
    for (size_t i = 0; sample->groups && i < TXN__SAMPLE_MAX; i++)
        base_buf_free(&sample->groups[i]);
    free(sample->groups);
    *sample = (struct txn__sample){ 0 };
}
