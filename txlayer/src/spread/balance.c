/* balance.c: see balance.h. */
#include "balance.h"

#include <stdlib.h>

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

static txn__map *relieve(struct base_arena *arena, const txn__map *map, const txn__survey *from,
                         const txn__survey *to, const char **why)
{
    size_t count = from->n_groups, hot = 0;
    if (count < GROUPS_MIN || map->n_ranges + 2 > TXN__RANGES_MAX)
        return NULL;
    /* The difference between the two txservers, in commits of the sample. */
    size_t gap = (from->all_commits - to->all_commits) * count / from->commits;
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
                                   from->shard, to->shard);
    }
    size_t moving = (gap < count ? gap : count) / 2;
    if (moving < count / WORTH_SHARE || !divides_lately(from, ch_bytes_of(sorted[count - moving])))
        return NULL;
    *why = "a busy shard gives groups away";
    return txn__map_move(arena, map, ch_bytes_of(sorted[count - moving]), BASE_BYTES_EMPTY,
                         from->shard, to->shard);
}

/* Groups go to an earlier owner, so in the end to the first shard, where commits are cheapest. */
static txn__map *merge(struct base_arena *arena, const txn__map *map, txn__survey *const *surveys,
                       uint64_t busy)
{
    for (size_t from = map->n_owners - 1; from > 0; from--)
        for (size_t to = 0; to < from; to++)
            if ((surveys[from]->commits + surveys[to]->commits) * MERGE_SHARE < busy &&
                can_take(surveys[to], surveys[from]) &&
                txn__map_has_groups(map, surveys[from]->shard) &&
                (to == 0 || txn__map_has_groups(map, surveys[to]->shard)))
                return txn__map_move(arena, map, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY,
                                     surveys[from]->shard, surveys[to]->shard);
    return NULL;
}

txn__map *txn__balance(struct base_arena *arena, const txn__map *map, txn__survey *const *surveys,
                       size_t count, uint64_t busy, const char **why)
{
    txn__map *next = NULL;
    uint64_t most = busy;
    for (size_t i = 0; i < map->n_owners; i++) {
        const char *reason;
        if (!surveys[i]->measured)
            return NULL;
        txn__map *relieved =
            surveys[i]->commits <= most
                ? NULL
                : relieve(arena, map, surveys[i], idlest(surveys, count, surveys[i]), &reason);
        if (!relieved)
            continue;
        next = relieved;
        most = surveys[i]->commits;
        *why = reason;
    }
    if (next)
        return next;
    *why = "two quiet shards merge";
    return merge(arena, map, surveys, busy);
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

void txn__sample_free(struct txn__sample *sample)
{
    for (size_t i = 0; sample->groups && i < TXN__SAMPLE_MAX; i++)
        base_buf_free(&sample->groups[i]);
    free(sample->groups);
    *sample = (struct txn__sample){ 0 };
}
