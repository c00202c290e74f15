/* expiry.c: deletes entities some time after the timestamp that they have in a property, where the
 * settings give their kind a time to live.
 *
 * 1. Only a timestamp counts. An entity without one, or with an array, never expires.
 * 2. An entity is deleted by an ordinary commit, on the condition that it still is as it was read.
 *    So one whose timestamp has just been moved stays.
 * 3. A round first goes through the property's built-in index, up to now. Entities that exclude the
 *    property from indexes are found by a walk over all entities of the kind (struct walk).
 *    Both are skip scans, so a page may cover many namespaces and kinds.
 * 4. The pass through the indexes may take several rounds too. The round's place says where it goes
 *    on: the time up to which it reads (8 bytes), a row of the kind (ordered), and the index row.
 * 5. A damaged entity or kind is skipped, and the round ends with its error. An entity that
 *    clients keep locked or keep writing is left to the next pass.
 * 6. Each pass begins at the start of the index, because a client may write a past timestamp. The
 *    txlayer skips the tombstones of earlier passes, as it does for any queue.
 * 7. An entity is *late* once it has waited for longer than the time between two passes. The later
 *    a page's entities are, the larger is the next page and the shorter the rest. So the pace
 *    settles at the rate at which entities expire.
 * 8. The txlayer queues bulk commits, so enough loaders would outrun any pace. At the greatest
 *    haste the deletions go in commits that are small enough to pass that queue. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/clock.h"
#include "expired.h"
#include "request/skip_scan.h"
#include "request/stall.h"

enum {
    PAGE = 100, /* rows; each step of the round's haste doubles them */
    HASTE_MAX = 8,
    HASTE_OLD_MAX = 5,     /* for entities that had expired before their policy was set */
    DELETION_BYTES = 4096, /* of memory, about, and COPIES of the entity */
    COPIES = 4,
    SPARSE = 10,      /* a page is no backlog if it deletes less than one entity in so many */
    TURN_S = 15,      /* then other databases have their turn */
    BEHIND_S = 600,   /* `strata status` reports entities that are so late */
    WALK_ROUNDS = 12, /* between two walks, at least */
    WALK_ROUNDS_MAX = 288,
};

/* ---- the pace ---- */

/* Sets the haste after a page of `rows`, and notes whether the kind is behind. */
static void pace(struct qry_expiry *x, size_t rows, uint64_t read_at)
{
    struct qry_round *round = x->round;
    if (x->deleted * SPARSE < rows) {
        round->haste = 0;
        return;
    }
    int64_t look_us = MIN(round->every, QRY_LOOK_S * CH_S) / CH_US;
    int64_t usual_us = x->period_us + look_us, step_us = look_us / 4 + 1;
    /* The pass's own age counts, or writers of past timestamps could keep it in one kind. */
    int64_t age_us = ch_expiry_us(round->request.server->env) - x->began_us;
    int64_t late_us = MAX(x->waited_us, age_us) - usual_us;
    /* A policy is at least as old as the definitions. A backlog from before it cannot grow, and may
     * be small however late it is. So the haste for it rises by a step a page. */
    int64_t policy_age_us = (int64_t)(read_at - x->definitions->version);
    int most = x->waited_us > policy_age_us ? MIN(round->haste + 1, HASTE_OLD_MAX) : HASTE_MAX;
    round->haste = late_us <= 0 ? 0 : (int)MIN(late_us / step_us + 1, most);

    int64_t behind_us = MIN(x->waited_us, policy_age_us);
    if (behind_us - usual_us < BEHIND_S * CH_S / CH_US || behind_us * CH_US < round->behind)
        return;
    round->behind = behind_us * CH_US;
    base_buf_clear(&round->backlog);
    base_buf_printf(
        &round->backlog,
        "expired entities of kind %.*s in %s have waited %" PRId64 " min for their deletion",
        BASE_FMT(ch_bytes_of(x->latest->kind)),
        qry_database_resource(&round->page, round->request.database), behind_us / 1000000 / 60);
}

/* ---- the two ways to find them ---- */

static void put_time(struct base_buf *out, int64_t us)
{
    qry_value value = GOOGLE__DATASTORE__V1__VALUE__INIT;
    value.value_type_case = VALUE(INTEGER_VALUE); /* ordered as timestamps are */
    value.integer_value = us;
    qry_put_value(out, &value);
}

/* A time in the built-in index of a policy's property. */
static struct base_bytes index_bound(const qry_time_to_live *policy, int64_t us,
                                     struct base_arena *arena)
{
    struct base_buf out = { 0 };
    base_buf_put_ordered(&out, ch_bytes_of(policy->kind));
    base_buf_put_ordered(&out, ch_bytes_of(policy->property));
    put_time(&out, us);
    return base_buf_keep(arena, &out);
}

/* A scan of the kinds that have a policy, or of their index rows that had expired at `until_us`. */
static struct qry_skip_scan scan_of(struct qry_expiry *x, enum qry_row_space space,
                                    int64_t until_us)
{
    static const int64_t first_us = -62135596800LL * 1000000; /* year 1 */
    const qry_settings *settings = x->definitions->settings;
    struct qry_span *spans = BASE_NEW_ARRAY(&x->arena, struct qry_span, settings->n_times_to_live);
    for (size_t i = 0; i < settings->n_times_to_live; i++) {
        const qry_time_to_live *policy = settings->times_to_live[i];
        int64_t end_us = until_us - policy->offset_s * 1000000 + 1;
        spans[i] = space == QRY_ROWS_KIND
                       ? qry_span_of_kind(&x->arena, ch_bytes_of(policy->kind))
                       : (struct qry_span){ index_bound(policy, first_us, &x->arena),
                                            index_bound(policy, end_us, &x->arena) };
    }
    qsort(spans, settings->n_times_to_live, sizeof(*spans), base_bytes_order); /* by start */
    return (struct qry_skip_scan){ space, .spans = spans, .span_count = settings->n_times_to_live };
}

/* *read: of the page's rows. */
static CH_WAITS struct base_status expire_rows(struct qry_expiry *x, const struct txn_page *page,
                                               size_t *read)
{
    struct txn_key *keys = BASE_NEW_ARRAY(&x->round->page, struct txn_key, page->count);
    size_t count = 0;
    for (size_t i = 0; i < page->count; i++) {
        struct base_status status =
            qry_entity_of_row(page->rows[i].key, &x->round->page, &keys[count]);
        count += !base_failed(status);
        BASE_TRY(qry_expiry_judge(x, status));
    }
    x->urgent = x->round->haste == HASTE_MAX;
    BASE_TRY(qry_expire_keys(x, keys, count, read));
    if (*read > 0 && !x->stale)
        pace(x, *read, page->read_at);
    *read += page->count - count;
    return BASE_STATUS_OK;
}

/* Moves a scan past what has failed. If it read beyond its spans, it first tries without that.
 * Between two namespaces, the index of kinds tells where the next one begins. */
static CH_WAITS struct base_status pass_failure(struct qry_expiry *x, struct qry_skip_scan *scan,
                                                bool was_wide, bool *more)
{
    struct qry_request *request = &x->round->request;
    struct base_bytes end = qry_skip_scan_span_end(scan, request->arena);
    struct txn_page page = { .more = true };
    scan->yield = (struct qry_yield){ 0 };
    if (end.len && !was_wide)
        base_buf_set(&scan->at, end);
    if (end.len)
        return BASE_STATUS_OK;
    struct txn_scan kinds = { .end = BASE_BYTES_LIT("L"), .keys_only = true, .limit = 1 };
    uint8_t *start = base_arena_memdup(request->arena, scan->at.data, scan->at.len);
    start[0] = QRY_ROWS_KIND;
    kinds.start = base_bytes(start, scan->at.len);
    for (; page.more && page.count == 0; txn_scan_advance(&kinds, &page))
        BASE_TRY(txn_scan(request->server->txn, request->database, 0, &kinds, request->deadline,
                          request->arena, &page));
    struct base_bytes row = page.count ? page.rows[0].key : kinds.end;
    size_t name_space = qry_ordered_len(base_bytes(row.data + 1, row.len - 1));
    scan->at.len = 1;
    base_buf_put(&scan->at, row.data + 1, name_space);
    *more = name_space > 0;
    return BASE_STATUS_OK;
}

/* Takes as many rows as the haste and the memory allow. The scan stays before them unless they are
 * done. *more: it has not ended. */
static CH_WAITS struct base_status expire_page(struct qry_expiry *x, struct qry_skip_scan *scan,
                                               bool *more)
{
    struct qry_request *request = &x->round->request;
    size_t fit = request->server->commit_bytes_max / (DELETION_BYTES + COPIES * x->entity_bytes);
    size_t most = MIN((size_t)PAGE << x->round->haste, MAX(fit, PAGE)), read = 0;
    struct txn_page page;
    *more = true;
    struct base_status status = qry_skip_scan_page(scan, qry_database_of(request), 0, most, &page);
    if (!base_failed(status))
        status = expire_rows(x, &page, &read);
    if (!base_failed(status) && !x->stale && read == page.count)
        *more = page.more;
    else if (page.count > 0)
        base_buf_set(&scan->at, page.rows[0].key);
    if (!base_failed(status))
        return status;
    BASE_TRY(qry_expiry_judge(x, status));
    return pass_failure(x, scan, page.count == 0 && scan->yield.seeks > 1, more);
}

/* Moves the scan to the round's place. False: there is none. */
static bool place_take(struct base_bytes place, uint64_t *until_us, struct base_buf *at)
{
    if (!base_take_be64(&place, until_us) || !base_take_ordered(&place, at) || at->len == 0)
        return false;
    at->data[0] = QRY_ROWS_PROPERTY;
    if (place.len > 0)
        base_buf_set(at, place);
    return true;
}

/* Between two namespaces there is no kind, and so no index row. */
static void place_put(struct base_buf *place, uint64_t until_us, struct base_buf *at)
{
    size_t head = 1 + qry_ordered_len(base_bytes(at->data + 1, at->len - 1));
    size_t kind = qry_ordered_len(base_bytes(at->data + head, at->len - head));
    base_buf_put_be64(place, until_us);
    at->data[0] = QRY_ROWS_KIND;
    base_buf_put_ordered(place, base_bytes(at->data, kind ? head + kind : at->len));
    at->data[0] = QRY_ROWS_PROPERTY;
    if (kind)
        base_buf_put_bytes(place, base_buf_bytes(at));
}

/* Takes the pass through the indexes further. Its time is fixed, so that a kind whose entities
 * expire faster than they are deleted does not keep the others waiting for ever. */
static CH_WAITS struct base_status expire_indexed(struct qry_expiry *x)
{
    struct qry_round *round = x->round;
    uint64_t until_us, now = (uint64_t)ch_expiry_us(round->request.server->env);
    struct base_buf at = { 0 };
    struct base_status status;
    bool more;
    if (!place_take(base_buf_bytes(&round->place), &until_us, &at) || until_us > now) {
        until_us = now;
        base_buf_clear(&at);
    }
    struct qry_skip_scan scan = scan_of(x, QRY_ROWS_PROPERTY, (int64_t)until_us);
    scan.at = at;
    x->began_us = (int64_t)until_us;
    x->period_us = round->every / CH_US;
    round->began -= MIN(now - until_us, round->began);
    do
        status = expire_page(x, &scan, &more);
    while (!base_failed(status) && !x->stale && qry_round_rest(round) && more);
    /* After a pass that was late and took a whole period, the next one is late already. */
    int64_t took_us = ch_expiry_us(round->request.server->env) - x->began_us;
    round->unfinished = more || (round->haste > 0 && took_us >= x->period_us);
    base_buf_clear(&round->place);
    if (more && (!base_failed(status) || qry_is_transient(&status)))
        place_put(&round->place, until_us, &scan.at);
    base_buf_free(&scan.at);
    return status;
}

/* The round's state: `began` (8 bytes); WALK_MARK, `changes` and `next_us` (8 bytes each), which a
 * state from below feature level 6 lacks; and `row`. */
struct walk {
    uint64_t began;
    uint64_t changes;      /* changes_of when it began */
    uint64_t next_us;      /* as in struct qry_expiry */
    struct base_bytes row; /* to go on from; empty: the walk is complete */
};
/* No `row` begins with this. */
#define WALK_MARK BASE_BYTES_LIT("J")

static struct walk walk_decode(struct base_bytes state)
{
    struct walk w = { 0 };
    bool ok = base_take_be64(&state, &w.began);
    if (ok && base_bytes_starts_with(state, WALK_MARK)) {
        state = base_bytes(state.data + 1, state.len - 1);
        ok = base_take_be64(&state, &w.changes) && base_take_be64(&state, &w.next_us);
    }
    w.row = ok ? state : BASE_BYTES_EMPTY;
    return w;
}

static void walk_store(struct qry_round *round, const struct walk *w)
{
    base_buf_clear(&round->state);
    base_buf_put_be64(&round->state, w->began);
    base_buf_put_bytes(&round->state, WALK_MARK);
    base_buf_put_be64(&round->state, w->changes);
    base_buf_put_be64(&round->state, w->next_us);
    base_buf_put_bytes(&round->state, w->row);
}

/* Grows with each change of the policies, and after each write of an unindexed expiry. */
static uint64_t changes_of(const struct qry_expiry *x)
{
    return x->round->listed + x->definitions->version;
}

/* A walk reads whole kinds, so it needs a reason. But a server may stop before it has listed a
 * write, so there is one every WALK_ROUNDS_MAX rounds in any case. */
static bool walk_is_due(const struct qry_expiry *x, const struct walk *last)
{
    struct ch_env *env = x->round->request.server->env;
    bool may_find = last->changes != changes_of(x) || (int64_t)last->next_us <= ch_expiry_us(env);
    ch_time every = MIN(x->round->every, INT64_MAX / WALK_ROUNDS_MAX);
    return qry_has_passed(env, last->began, every * (may_find ? WALK_ROUNDS : WALK_ROUNDS_MAX));
}

/* Takes the walk over all entities further. */
static CH_WAITS struct base_status walk(struct qry_expiry *x)
{
    struct qry_round *round = x->round;
    struct ch_env *env = round->request.server->env;
    struct walk w = walk_decode(base_buf_bytes(&round->state));
    struct base_status status;
    if (w.row.len == 0) {
        if (!walk_is_due(x, &w))
            return BASE_STATUS_OK;
        w = (struct walk){ (uint64_t)ch_wall_us(env), changes_of(x), INT64_MAX,
                           BASE_BYTES_LIT("K") };
    }
    x->began_us = (int64_t)w.began;
    x->period_us = round->every / CH_US * WALK_ROUNDS;
    x->next_us = (int64_t)w.next_us;
    round->haste = 0;
    /* However long the indexes took, the walk gets some time, and a whole turn for a backlog. */
    ch_time turn_end = ch_in(env, TURN_S * CH_S);
    round->until = MAX(round->until, ch_in(env, TURN_S * CH_S / 8));
    struct qry_skip_scan scan = scan_of(x, QRY_ROWS_KIND, 0);
    bool more;
    base_buf_set(&scan.at, w.row);
    do {
        status = expire_page(x, &scan, &more);
        if (round->haste > 0)
            round->until = MAX(round->until, turn_end);
    } while (more && !base_failed(status) && !x->stale && qry_round_rest(round));
    w.next_us = base_failed(status) || base_failed(x->skipped) ? 0 : (uint64_t)x->next_us;
    w.row = more && (!base_failed(status) || qry_is_transient(&status)) ? base_buf_bytes(&scan.at)
                                                                        : BASE_BYTES_EMPTY;
    round->unfinished |= w.row.len > 0;
    walk_store(round, &w);
    base_buf_free(&scan.at);
    return status;
}

struct base_status qry_expire(struct qry_round *round)
{
    struct qry_definitions *definitions;
    struct qry_expiry x = { .round = round };
    BASE_TRY(qry_catalog_reload(&round->request, &definitions));
    if (definitions->filling) { /* the fill's last commit may bring policies */
        qry_definitions_drop(definitions);
        return BASE_STATUS_OK;
    }
    x.definitions = definitions;
    round->until = ch_in(round->request.server->env, TURN_S * CH_S);
    round->over = definitions->settings->n_times_to_live == 0;
    struct base_status status = BASE_STATUS_OK;
    if (!round->over)
        status = expire_indexed(&x);
    if (!round->over && !base_failed(status) && !x.stale)
        status = walk(&x);
    base_arena_free(&x.arena);
    qry_definitions_drop(definitions);
    if (!base_failed(status))
        return x.skipped;
    round->unfinished = false;
    base_status_free(&x.skipped);
    return status;
}
