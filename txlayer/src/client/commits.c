/* commits.c: commits of txlayer.h. In a spread database a commit is cut into a share for
 * each shard that it needs (SPREAD.md, S1 and M2). attempts.c sends the shares. Start at
 * txn__commit_run, which is the loop of retries. */
#include "base/codec.h"
#include "chassis/sim.h"
#include "chassis/usage.h"
#include "client_int.h"
#include "memory/entry.h"

enum {
    ROW_FRAME = 12, /* framing of a written row, at most; KEY_FRAME: of a key that was read */
    KEY_FRAME = 3,
    ROWS_A_LOOK = 256, /* rows between two looks at the clock */
    PACK_AHEAD_MAX = 1 << 20,
};

/* About the bytes of a commit on the wire. */
static size_t commit_bytes(const struct txn_commit *commit)
{
    size_t bytes = 0;
    for (size_t i = 0; i < commit->write_count; i++)
        bytes += commit->writes[i].key.group.len + commit->writes[i].key.key.len +
                 commit->writes[i].value.len + ROW_FRAME;
    for (size_t i = 0; i < commit->read_key_count; i++)
        bytes += commit->read_keys[i].key.len + KEY_FRAME;
    for (size_t i = 0; i < commit->read_range_count; i++)
        bytes += commit->read_ranges[i].start.len + commit->read_ranges[i].end.len + ROW_FRAME;
    return bytes;
}

Strata__Txlayer__V1__Range *txn__range_of(const struct txn_range *range, struct base_arena *arena)
{
    Strata__Txlayer__V1__Range *out = TXN__MESSAGE(arena, Range, range);
    out->start = ch_data_of(range->start);
    out->end = ch_data_of(range->end);
    return out;
}

/* ---- who takes part ---- */

enum { EVERY_PLACE = UINT16_MAX };

/* The owner of each part of a commit, by its place in the map. */
struct cut {
    const struct txn_commit *commit;
    uint16_t *writes, *keys, *ranges;
    bool *needed; /* by place */
    bool all;
    bool late; /* groups have moved since it read: each shard checks all reads */
};

static uint16_t need(struct cut *cut, const txn__map *map, struct base_bytes group,
                     bool all_without)
{
    if (!group.len) {
        cut->all = cut->all || all_without;
        return EVERY_PLACE;
    }
    size_t place = txn__place_of(map, group);
    cut->needed[place] = true;
    return (uint16_t)place;
}

static struct cut cut_by(const txn__map *map, const struct txn_commit *commit,
                         struct base_arena *arena)
{
    struct cut cut = { .commit = commit, .all = !map || commit->id_was_used };
    if (!map)
        return cut;
    cut.needed = BASE_NEW_ARRAY(arena, bool, map->n_owners);
    cut.writes = BASE_NEW_ARRAY(arena, uint16_t, commit->write_count);
    cut.keys = BASE_NEW_ARRAY(arena, uint16_t, commit->read_key_count);
    cut.ranges = BASE_NEW_ARRAY(arena, uint16_t, commit->read_range_count);
    for (size_t i = 0; i < commit->write_count; i++)
        cut.writes[i] = need(&cut, map, commit->writes[i].key.group, true);
    for (size_t i = 0; i < commit->read_key_count; i++)
        cut.keys[i] = need(&cut, map, commit->read_keys[i].group, false);
    for (size_t i = 0; i < commit->read_range_count; i++)
        cut.ranges[i] = need(&cut, map, commit->read_ranges[i].group, true);
    for (size_t i = 0; i < map->n_owners; i++) {
        uint64_t since = map->owners[i]->since;
        cut.late =
            cut.late || (cut.needed[i] && since > commit->read_timestamp && since > map->settled);
    }
    cut.all = cut.all || cut.late;
    return cut;
}

static bool goes_to(const uint16_t *places, size_t i, size_t place)
{
    return !places || places[i] == place || places[i] == EVERY_PLACE;
}

/* A former owner gets no common rows, because nobody waits for it to apply them (M4). */
static bool writes_to(const struct cut *cut, size_t i, const struct txn__share *share)
{
    return !share->former && goes_to(cut->writes, i, share->place);
}

static CH_WAITS void pack_writes(const struct cut *cut, struct txn__share *share)
{
    const struct txn_commit *commit = cut->commit;
    struct txn__logged txn = { .id = commit->idempotency_id,
                               .database = ch_bytes_of(share->op.database) };
    for (size_t i = 0; i < commit->write_count; i++)
        txn.write_count += writes_to(cut, i, share);
    txn__logged_begin(&txn, &share->packed);
    for (size_t i = 0; i < commit->write_count; i++) {
        const struct txn_write *write = &commit->writes[i];
        struct txn__logged_write logged = { .is_delete = write->is_delete,
                                            .group = write->key.group,
                                            .key = write->key.key,
                                            .value = write->value };
        if (writes_to(cut, i, share))
            txn__logged_write(&logged, &share->packed);
        if (i % ROWS_A_LOOK == ROWS_A_LOOK - 1)
            ch_yield_if_long();
    }
}

static CH_WAITS void pack(const struct cut *cut, struct txn__share *share, struct base_arena *arena)
{
    const struct txn_commit *commit = cut->commit;
    txn__commit_op *op = &share->op;
    pack_writes(cut, share);
    size_t writes = share->packed.len;
    for (size_t i = 0; i < commit->read_key_count; i++) {
        if (cut->late || goes_to(cut->keys, i, share->place))
            base_buf_put_lenbytes(&share->packed, commit->read_keys[i].key);
        if (i % ROWS_A_LOOK == ROWS_A_LOOK - 1)
            ch_yield_if_long();
    }
    op->transaction = ch_data_of(base_bytes(share->packed.data, writes));
    op->keys_read = ch_data_of(base_bytes(share->packed.data + writes, share->packed.len - writes));
    op->frees = commit->frees;
    op->claims_range = commit->claims_range;
    if (share->of->at.guesses) {
        op->guessed_at = commit->read_timestamp;
        op->guesses = (uint64_t *)commit->guess->timestamps;
        op->n_guesses = commit->read_key_count;
    } else {
        op->read_timestamp = commit->read_timestamp;
    }
    op->read_ranges = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Range *, commit->read_range_count);
    for (size_t i = 0; i < commit->read_range_count; i++)
        if (cut->late || goes_to(cut->ranges, i, share->place))
            op->read_ranges[op->n_read_ranges++] = txn__range_of(&commit->read_ranges[i], arena);
    if (commit->locker && (!op->to || commit->locker->writers_only))
        op->locker = ch_data_of(base_bytes(commit->locker->id, sizeof(commit->locker->id)));
}

/* ---- commits ---- */

static CH_WAITS enum txn__tried cut_and_send(struct txn__committing *c)
{
    const struct txn_commit *commit = c->commit;
    const char *database = c->whole.goal.database;
    const txn__map *map = commit->write_count ? txn__maps_find(c->whole.client, database) : NULL;
    size_t owners = map ? map->n_owners : 1;
    txn__shares_free(c);
    struct cut cut = cut_by(map, commit, &c->arena);
    size_t needed = 0;
    for (size_t place = 0; place < owners; place++)
        needed += cut.all || cut.needed[place];
    if (c->at.guesses && needed > 1)
        return TXN__TRY_GUESS_DECLINED;
    c->shares = BASE_NEW_ARRAY(&c->arena, struct txn__share, needed);
    for (size_t place = 0; place < owners; place++) {
        if (!cut.all && !cut.needed[place])
            continue;
        struct txn__share *share = txn__share_add(c, txn__target_at(&c->arena, map, place));
        share->place = place;
        share->former =
            place && !cut.needed[place] && !txn__map_has_groups(map, share->op.to->shard);
    }
    for (size_t i = 0; i < c->count; i++) { /* the map may go while this waits */
        size_t bytes = c->whole.bytes / c->count;
        base_buf_reserve(&c->shares[i].packed, bytes < PACK_AHEAD_MAX ? bytes : PACK_AHEAD_MAX);
        pack(&cut, &c->shares[i], &c->arena);
    }
    return txn__shares_send(c);
}

/* Reads the guessed rows. The state at the read timestamp never changes, so after a wrong guess no
 * try of the commit has happened, or will. */
static CH_WAITS enum txn__tried check_guess(struct txn__committing *c)
{
    const struct txn_commit *commit = c->commit;
    struct txn__tries *whole = &c->whole;
    struct base_arena arena = { 0 };
    bool right = true;
    struct txn_value values[TXN_GUESSES_MAX + 1];
    size_t count = commit->read_key_count;
    BASE_ASSERT(count <= TXN_GUESSES_MAX + 1);
    struct base_status status = txn__stored_get(
        whole->client, whole->goal.database, commit->read_timestamp, commit->read_keys, count,
        TXN__GET_PAGE_BYTES, whole->deadline, &arena, values, NULL);
    for (size_t i = 0; i < count && right && !base_failed(status); i++) {
        if (values[i].unread)
            status = txn__stored_get(whole->client, whole->goal.database, commit->read_timestamp,
                                     &commit->read_keys[i], 1, TXN_VALUE_MAX, whole->deadline,
                                     &arena, &values[i], NULL);
        right = base_failed(status) ||
                (values[i].found ? values[i].timestamp : 0) == commit->guess->timestamps[i];
    }
    base_arena_free(&arena);
    ch_sim_probe(whole->client->env, "txlayer guess checked by the client");
    if (base_failed(status))
        status.code = c->at.unknown ? BASE_UNAVAILABLE : BASE_ABORTED;
    whole->status =
        right ? status : base_status_make(BASE_ABORTED, "a row is not as it was guessed");
    return base_failed(status) ? TXN__TRY_FAILED : right ? TXN__TRY_GUESS_RIGHT : TXN__TRY_CONFLICT;
}

void txn__commit_run(struct txn__committing *c)
{
    for (enum txn__next step; (step = c->at.step) != TXN__NEXT_ANSWER;) {
        base_status_free(&c->whole.status);
        if (step == TXN__NEXT_RESEND)
            txn__tries_pause(&c->whole);
        enum txn__tried outcome = step == TXN__NEXT_CHECK_GUESS         ? check_guess(c)
                                  : step == TXN__NEXT_SEND && c->commit ? cut_and_send(c)
                                                                        : txn__shares_send(c);
        c->at = txn__progress_next(c->at, outcome);
    }
}

struct base_status txn__stored_commit(struct txn_client *client, const char *database,
                                      const struct txn_commit *commit, ch_time deadline,
                                      uint64_t *timestamp)
{
    struct txn__committing c = {
        .commit = commit,
        .at = { .guesses = commit->guess != NULL,
                .yields = commit->yields,
                .unknown = commit->guess && commit->guess->as_of }, /* an earlier call sent it */
        .bulk = commit->write_count >= client->bulk.least,
    };
    *timestamp = 0;
    txn__tries_init(&c.whole, client, database, NULL, TXN__WAY_WRITE, deadline);
    c.whole.bytes = commit_bytes(commit);
    if (c.whole.bytes > TXN_COMMIT_MAX) {
        c.whole.status =
            base_status_make(BASE_INVALID_ARGUMENT, "the commit has %zu bytes: the limit is %d",
                             c.whole.bytes, TXN_COMMIT_MAX);
    } else if (c.bulk) {
        c.whole.status = txn__window_enter(client, database, commit->write_count, c.whole.deadline);
    }
    if (base_failed(c.whole.status))
        return txn__tries_result(&c.whole, "commit");
    txn__commit_run(&c);
    bool spread = c.count && c.shares[0].op.to;
    txn__shares_free(&c);
    if (c.bulk)
        txn__window_leave(client, database, commit->write_count);
    /* It was delayed until its deadline. Long work retries that, but ends when it is refused. */
    if (c.bulk && c.whole.status.code == BASE_RESOURCE_EXHAUSTED && c.whole.status.retry_ms)
        c.whole.status.code = BASE_DEADLINE_EXCEEDED;
    /* Without an answer the locks end by themselves. */
    if (spread && commit->locker && !commit->locker->writers_only)
        base_status_drop(
            txn_unlock(client, database, commit->locker, ch_in(client->env, TXN__TRY_MS * CH_MS)));
    *timestamp = c.timestamp;
    if (commit->repeated)
        *commit->repeated = c.repeated;
    if (!base_failed(c.whole.status))
        ch_usage_wrote(commit->write_count, c.whole.bytes);
    return txn__tries_result(&c.whole, "commit");
}
