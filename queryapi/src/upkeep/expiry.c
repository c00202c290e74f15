/* expiry.c: deletes entities some time after the timestamp that they have in a property, where the
 * settings give their kind a time to live.
 *
 * 1. Only a timestamp counts. An entity without one, or with an array, never expires.
 * 2. An entity is deleted by an ordinary commit, on the condition that it still is as it was read.
 *    So one whose timestamp has just been moved stays.
 * 3. A round first goes through the property's built-in index, up to now. Entities that exclude the
 *    property from indexes are found by a walk over all entities of the kind (struct walk).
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
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/version.h"
#include "entity/rows.h"
#include "expired.h"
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

/* ---- the kinds that expire ---- */

/* Moves to the first kind at or after x->at that has entities and a time to live. `known`:
 * x->at was an entity's row, which spares a scan over those that were deleted since. */
static CH_WAITS struct base_status find_kind(struct qry_expiry *x, bool known)
{
    struct base_buf kind = { 0 };
    struct base_status status = BASE_STATUS_OK;
    x->policy = NULL;
    for (; !base_failed(status) && !x->policy; known = false) {
        struct base_bytes key = base_bytes_dup(&x->round->page, base_buf_bytes(&x->at)), rest;
        if (!known)
            status =
                qry_first_row(&x->round->request, 0, QRY_ROWS_KIND, base_buf_bytes(&x->at), &key);
        if (base_failed(status) || key.len == 0)
            break;
        rest = base_bytes(key.data + 1, key.len - 1);
        base_buf_clear(&x->name_space);
        base_buf_clear(&kind);
        if (!base_take_ordered(&rest, &x->name_space) || !base_take_ordered(&rest, &kind)) {
            status = base_status_make(BASE_DATA_LOSS, "a kind's row is damaged");
            break;
        }
        const qry_time_to_live *next =
            qry_policy_from(x->definitions->settings, base_buf_bytes(&kind));
        base_buf_clear(&x->at);
        base_buf_clear(&x->end);
        if (!next) { /* go on in the next namespace */
            qry_put_space(&x->end, QRY_ROWS_KIND, base_buf_bytes(&x->name_space));
            BASE_ASSERT(base_prefix_end(base_buf_bytes(&x->end), &x->at));
        } else if (base_bytes_eq(ch_bytes_of(next->kind), base_buf_bytes(&kind))) {
            x->policy = next;
            base_buf_put_bytes(&x->at, key);
            BASE_ASSERT(base_prefix_end(base_bytes(key.data, key.len - rest.len), &x->end));
        } else {
            qry_put_kind_prefix(&x->at, base_buf_bytes(&x->name_space), ch_bytes_of(next->kind));
        }
    }
    base_buf_free(&kind);
    return status;
}

static void leave_kind(struct qry_expiry *x)
{
    base_buf_set(&x->at, base_buf_bytes(&x->end));
}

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
        BASE_FMT(ch_bytes_of(x->policy->kind)),
        qry_database_resource(&round->page, round->request.database), behind_us / 1000000 / 60);
}

/* ---- the two ways to find them ---- */

/* Reads as many rows as the haste and the memory allow, which may take several of the txlayer's
 * pages. Tombstones thus cause no rests. */
static CH_WAITS struct base_status scan_page(struct qry_expiry *x, struct base_bytes start,
                                             struct base_bytes end, struct txn_page *page)
{
    struct qry_round *round = x->round;
    struct qry_request *request = &round->request;
    size_t memory = request->server->commit_bytes_max;
    size_t fit = memory / (DELETION_BYTES + COPIES * x->entity_bytes);
    size_t most = MIN((size_t)PAGE << round->haste, MAX(fit, PAGE)), count = 0;
    struct txn_row *rows = BASE_NEW_ARRAY(request->arena, struct txn_row, most);
    struct txn_scan scan = { start, end, .keys_only = true, .bulk = true };
    do {
        scan.limit = most - count;
        BASE_TRY(txn_scan(request->server->txn, request->database, 0, &scan, request->deadline,
                          request->arena, page));
        for (size_t i = 0; i < page->count; i++)
            rows[count++] = page->rows[i];
        txn_scan_advance(&scan, page);
    } while (page->more && count < most && request->arena->bytes < memory / 8 &&
             ch_now(request->server->env) < round->until);
    page->rows = rows;
    page->count = count;
    return BASE_STATUS_OK;
}

/* One page of rows from `at` on, of an index of the property (or of the kind's entities, then
 * without a value in front of the path). Moves `at` if the page is done. *more: there is more. */
static CH_WAITS struct base_status expire_page(struct qry_expiry *x, struct base_buf *at,
                                               struct base_bytes end, size_t prefix_len,
                                               bool has_value, bool *more)
{
    struct qry_request *request = &x->round->request;
    struct txn_page page;
    struct base_buf value = { 0 };
    *more = true;
    struct base_status status = scan_page(x, base_buf_bytes(at), end, &page);
    if (base_failed(status))
        return status;
    struct base_bytes *paths = BASE_NEW_ARRAY(request->arena, struct base_bytes, page.count + 1);
    size_t count = page.count, read = 0;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        struct base_bytes key = page.rows[i].key;
        paths[i] = base_bytes(key.data + prefix_len, key.len - prefix_len);
        if (has_value && !qry_take_value(&paths[i], false, &value))
            status = QRY_DAMAGED;
    }
    base_buf_free(&value);
    x->urgent = x->round->haste == HASTE_MAX;
    if (!base_failed(status))
        status = qry_expire_paths(x, paths, count, &read);
    if (base_failed(status) || x->stale)
        return status;
    if (read > 0)
        pace(x, read, page.read_at);
    if (read < count)
        return status;
    *more = page.more;
    base_buf_clear(at);
    if (page.more)
        base_buf_put_bytes(at, page.next);
    return status;
}

static void put_time(struct base_buf *out, int64_t us)
{
    qry_value value = GOOGLE__DATASTORE__V1__VALUE__INIT;
    value.value_type_case = VALUE(INTEGER_VALUE); /* ordered as timestamps are */
    value.integer_value = us;
    qry_put_value(out, &value);
}

/* Those of the kind whose property is indexed, and that had expired at `until_us`. It goes on from
 * `at` if that is a row of this index, and leaves it empty when it is done. */
static CH_WAITS struct base_status expire_indexed(struct qry_expiry *x, int64_t until_us,
                                                  struct base_buf *at)
{
    static const int64_t first_us = -62135596800LL * 1000000; /* year 1 */
    struct base_buf end = { 0 };
    struct base_status status = BASE_STATUS_OK;
    qry_put_property_prefix(&end, base_buf_bytes(&x->name_space), ch_bytes_of(x->policy->kind),
                            ch_bytes_of(x->policy->property));
    size_t prefix_len = end.len;
    if (!base_bytes_starts_with(base_buf_bytes(at), base_buf_bytes(&end))) {
        base_buf_set(at, base_buf_bytes(&end));
        put_time(at, first_us);
    }
    put_time(&end, until_us - x->policy->offset_s * 1000000 + 1);
    bool more = base_bytes_cmp(base_buf_bytes(at), base_buf_bytes(&end)) < 0;
    for (bool goes = more; goes;) { /* one page even if finding the kind took the round's time */
        status = expire_page(x, at, base_buf_bytes(&end), prefix_len, true, &more);
        goes = more && !base_failed(status) && !x->stale && qry_round_rest(x->round);
    }
    if (!more || (base_failed(status) && !qry_is_transient(&status)))
        base_buf_clear(at);
    base_buf_free(&end);
    return qry_expiry_judge(x, status);
}

/* Takes the pass through the indexes further. Its time is fixed, so that a kind whose entities
 * expire faster than they are deleted does not keep the others waiting for ever. */
static CH_WAITS struct base_status expire_all_indexed(struct qry_expiry *x)
{
    struct qry_round *round = x->round;
    struct base_bytes place = base_buf_bytes(&round->place);
    uint64_t until_us, now = (uint64_t)ch_expiry_us(round->request.server->env);
    struct base_buf row = { 0 };
    struct base_status status = BASE_STATUS_OK;
    bool done;
    if (base_take_be64(&place, &until_us) && until_us <= now && base_take_ordered(&place, &x->at)) {
        base_buf_set(&row, place);
    } else {
        until_us = now;
        base_buf_set(&x->at, BASE_BYTES_LIT("K"));
    }
    x->began_us = (int64_t)until_us;
    x->period_us = round->every / CH_US;
    round->began -= MIN(now - until_us, round->began);
    do {
        status = find_kind(x, row.len > 0);
        done = !base_failed(status) && !x->policy;
        if (!x->policy) {
            base_buf_clear(&row); /* its policy is gone */
            break;
        }
        status = expire_indexed(x, (int64_t)until_us, &row);
        if (row.len == 0)
            leave_kind(x);
    } while (!base_failed(status) && !x->stale && qry_round_rest(round));
    /* After a pass that was late and took a whole period, the next one is late already. */
    int64_t took_us = ch_expiry_us(round->request.server->env) - x->began_us;
    round->unfinished = !done || (round->haste > 0 && took_us >= x->period_us);
    base_buf_clear(&round->place);
    if (!done && (!base_failed(status) || qry_is_transient(&status))) {
        base_buf_put_be64(&round->place, until_us);
        base_buf_put_ordered(&round->place, base_buf_bytes(&x->at));
        base_buf_put_bytes(&round->place, base_buf_bytes(&row));
    }
    base_buf_free(&row);
    return status;
}

/* The round's state: `began` (8 bytes); from feature level 6 WALK_MARK, `changes` and `next_us`
 * (8 bytes each); and `row`. */
struct walk {
    uint64_t began;
    uint64_t changes;      /* changes_of when it began */
    uint64_t next_us;      /* as in struct qry_expiry */
    struct base_bytes row; /* to go on from; empty: the walk is complete */
};
/* An earlier release takes this for a row before all kinds. */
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
    if (ch_cell_level(round->request.server->env) >= 6) { /* all servers list unindexed writes */
        base_buf_put_bytes(&round->state, WALK_MARK);
        base_buf_put_be64(&round->state, w->changes);
        base_buf_put_be64(&round->state, w->next_us);
    }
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
    base_buf_set(&x->at, w.row);
    do {
        bool more;
        status = find_kind(x, false);
        if (base_failed(status) || !x->policy)
            break;
        struct base_buf prefix = { 0 };
        qry_put_kind_prefix(&prefix, base_buf_bytes(&x->name_space), ch_bytes_of(x->policy->kind));
        status = expire_page(x, &x->at, base_buf_bytes(&x->end), prefix.len, false, &more);
        if (round->haste > 0)
            round->until = MAX(round->until, turn_end);
        bool leave = base_failed(status) || !more;
        status = qry_expiry_judge(x, status);
        base_buf_free(&prefix);
        if (!base_failed(status) && leave)
            leave_kind(x);
    } while (!base_failed(status) && !x->stale && qry_round_rest(round));
    w.next_us = base_failed(status) || base_failed(x->skipped) ? 0 : (uint64_t)x->next_us;
    w.row = x->policy || qry_is_transient(&status) ? base_buf_bytes(&x->at) : BASE_BYTES_EMPTY;
    round->unfinished |= w.row.len > 0;
    walk_store(round, &w);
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
    if (ch_cell_level(round->request.server->env) >= 4) /* else the place is not stored */
        round->until = ch_in(round->request.server->env, TURN_S * CH_S);
    round->over = definitions->settings->n_times_to_live == 0;
    struct base_status status = BASE_STATUS_OK;
    if (!round->over)
        status = expire_all_indexed(&x);
    if (!round->over && !base_failed(status) && !x.stale)
        status = walk(&x);
    base_buf_free(&x.name_space);
    base_buf_free(&x.at);
    base_buf_free(&x.end);
    qry_definitions_drop(definitions);
    if (!base_failed(status))
        return x.skipped;
    round->unfinished = false;
    base_status_free(&x.skipped);
    return status;
}
