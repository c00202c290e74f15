/* expiry.c: deletes entities some time after the timestamp that they have in a property, where the
 * settings give their kind a time to live.
 *
 * 1. Only a timestamp counts. An entity without one, or with an array, never expires.
 * 2. An entity is deleted by an ordinary commit, on the condition that it still is as it was read.
 *    So one whose timestamp has just been moved stays.
 * 3. A round first goes through the property's built-in index, up to now. Entities that exclude the
 *    property from indexes are found by a walk over all entities of the kind. It begins anew every
 *    WALK_ROUNDS rounds, and each round takes it a bit further. The round's state says how far:
 *    when the walk began (8 bytes), and the row to go on from (empty: it is complete).
 * 4. The pass through the indexes may take several rounds too. The round's place says where it goes
 *    on: the time up to which it reads (8 bytes), a row of the kind (ordered), and the index row.
 * 5. A damaged entity or kind is skipped, and the round ends with its error. */
#include "chassis/clock.h"
#include "chassis/metrics.h"
#include "entity/mask.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "request/stall.h"
#include "upkeep.h"

typedef Strata__Queryapi__V1__Settings__TimeToLive time_to_live;

enum { PAGE = 100, READ_BYTES = 4 << 20, WALK_ROUNDS = 12 };

struct expiry {
    struct qry_round *round;
    const struct qry_definitions *definitions;
    bool stale;                 /* the definitions have changed: the next round reads them */
    struct base_status skipped; /* the first error that did not end the round */
    /* The kind at hand: */
    const time_to_live *policy; /* NULL: there is no other */
    struct base_buf name_space;
    struct base_buf at, end; /* its rows, from here on */
};

/* ---- the kinds that expire ---- */

/* Of the kinds with a time to live: this one, or the next in order. NULL: there is none. */
static const time_to_live *policy_from(const struct expiry *x, struct base_bytes kind)
{
    const qry_settings *settings = x->definitions->settings;
    const time_to_live *found = NULL;
    for (size_t i = 0; i < settings->n_times_to_live; i++) {
        const time_to_live *policy = settings->times_to_live[i];
        if (base_bytes_cmp(ch_bytes_of(policy->kind), kind) >= 0 &&
            (!found || base_bytes_cmp(ch_bytes_of(policy->kind), ch_bytes_of(found->kind)) < 0))
            found = policy;
    }
    return found;
}

/* Moves to the first kind at or after x->at that has entities and a time to live. */
static CH_WAITS struct base_status find_kind(struct expiry *x)
{
    struct base_buf kind = { 0 };
    struct base_status status = BASE_STATUS_OK;
    x->policy = NULL;
    while (!base_failed(status) && !x->policy) {
        struct base_bytes key, rest;
        status = qry_first_row(&x->round->request, 0, QRY_ROWS_KIND, base_buf_bytes(&x->at), &key);
        if (base_failed(status) || key.len == 0)
            break;
        rest = base_bytes(key.data + 1, key.len - 1);
        base_buf_clear(&x->name_space);
        base_buf_clear(&kind);
        if (!base_take_ordered(&rest, &x->name_space) || !base_take_ordered(&rest, &kind)) {
            status = base_status_make(BASE_DATA_LOSS, "a kind's row is damaged");
            break;
        }
        const time_to_live *next = policy_from(x, base_buf_bytes(&kind));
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

static void leave_kind(struct expiry *x)
{
    base_buf_set(&x->at, base_buf_bytes(&x->end));
}

/* A failure in one kind or entity does not keep the others from their turn, unless it is not about
 * that one. */
static struct base_status judge(struct expiry *x, struct base_status status)
{
    if (!base_failed(status) || ch_cancelled() || qry_is_transient(&status))
        return status;
    if (base_failed(x->skipped))
        base_status_free(&status);
    else
        x->skipped = base_status_wrap(status, "entities of kind %.*s do not expire",
                                      BASE_FMT(ch_bytes_of(x->policy->kind)));
    return BASE_STATUS_OK;
}

/* ---- entities ---- */

/* A property's value. In the names of indexed properties a dot leads into an entity value; here
 * too, unless there is a property with this very name. */
static const qry_value *value_of(const qry_entity *entity, struct base_bytes property,
                                 struct base_arena *arena)
{
    struct qry_path path;
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq(ch_bytes_of(entity->properties[i]->key), property))
            return entity->properties[i]->value;
    struct base_status status = qry_path_parse(property, arena, &path);
    const qry_value *value = base_failed(status) ? NULL : qry_path_get(&path, entity);
    base_status_free(&status);
    return value;
}

static struct base_status is_expired(const struct expiry *x, const struct qry_stored *stored,
                                     bool *expired)
{
    struct base_arena arena = { 0 };
    int64_t now = ch_expiry_us(x->round->request.server->env);
    qry_entity *entity;
    *expired = false;
    if (!stored->found)
        return BASE_STATUS_OK;
    struct base_status status = qry_stored_entity(stored, &arena, &entity);
    const qry_value *value =
        base_failed(status) ? NULL : value_of(entity, ch_bytes_of(x->policy->property), &arena);
    *expired = value && value->value_type_case == VALUE(TIMESTAMP_VALUE) &&
               qry_time_us(value->timestamp_value) + x->policy->offset_s * 1000000 <= now;
    base_arena_free(&arena);
    return status;
}

/* Reads some entities of the kind, and deletes those that have expired. Moves the paths that were
 * not read to the front; *count is their number. */
static CH_WAITS struct base_status expire_some(struct expiry *x, struct base_bytes *paths,
                                               size_t *count, struct base_arena *arena)
{
    struct qry_request *request = &x->round->request;
    struct txn_key *keys = BASE_NEW_ARRAY(arena, struct txn_key, *count + 1);
    struct txn_value *values = BASE_NEW_ARRAY(arena, struct txn_value, *count + 1);
    qry_mutation **mutations = BASE_NEW_ARRAY(arena, qry_mutation *, *count);
    size_t unread = 0, expired = 0, deleted = 0;
    uint64_t at;
    keys[*count] = qry_version_key();
    for (size_t i = 0; i < *count; i++)
        keys[i] = qry_row_of_path(arena, base_buf_bytes(&x->name_space), paths[i]);
    BASE_TRY(txn_get_some(request->server->txn, request->database, 0, keys, *count + 1, READ_BYTES,
                          request->deadline, arena, values, &at));
    x->stale = !values[*count].unread && qry_version_of(&values[*count]) != x->definitions->version;
    for (size_t i = 0; i < *count && !x->stale; i++) {
        struct qry_stored stored;
        qry_mutation *deletion;
        bool is = false;
        if (values[i].unread) {
            paths[unread++] = paths[i];
            continue;
        }
        BASE_TRY(qry_deletion(base_buf_bytes(&x->name_space), paths[i], arena, &deletion));
        struct base_status status = qry_stored_decode(&values[i], &stored);
        if (!base_failed(status))
            status = is_expired(x, &stored, &is);
        if (base_failed(status))
            BASE_TRY(judge(
                x, base_status_wrap(status, "entity %s", qry_key_show(arena, deletion->delete_))));
        deletion->conflict_detection_strategy_case =
            GOOGLE__DATASTORE__V1__MUTATION__CONFLICT_DETECTION_STRATEGY_BASE_VERSION;
        deletion->base_version = (int64_t)stored.version;
        if (is)
            mutations[expired++] = deletion;
        ch_yield_if_long();
    }
    *count = unread;
    struct base_status status = qry_mutate(request, mutations, expired, &deleted);
    ch_count(request->server->expired, deleted);
    return status;
}

/* ---- the two ways to find them ---- */

/* One page of rows from `at` on, of an index of the property (or of the kind's entities, then
 * without a value in front of the path). Moves `at` if the page is done. *more: there is more. */
static CH_WAITS struct base_status expire_page(struct expiry *x, struct base_buf *at,
                                               struct base_bytes end, size_t prefix_len,
                                               bool has_value, bool *more)
{
    struct qry_request *request = &x->round->request;
    struct txn_scan scan = {
        .start = base_buf_bytes(at), .end = end, .keys_only = true, .bulk = true, .limit = PAGE
    };
    struct txn_page page;
    struct base_buf value = { 0 };
    *more = true;
    struct base_status status = txn_scan(request->server->txn, request->database, 0, &scan,
                                         request->deadline, request->arena, &page);
    if (base_failed(status))
        return status;
    struct base_bytes *paths = BASE_NEW_ARRAY(request->arena, struct base_bytes, page.count + 1);
    size_t count = page.count;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        struct base_bytes key = page.rows[i].key;
        paths[i] = base_bytes(key.data + prefix_len, key.len - prefix_len);
        if (has_value && !qry_take_value(&paths[i], false, &value))
            status = QRY_DAMAGED;
    }
    base_buf_free(&value);
    while (!base_failed(status) && count > 0 && !x->stale) {
        struct base_arena arena = { 0 };
        request->deadline = ch_in(request->server->env, QRY_DEADLINE_S * CH_S);
        status = expire_some(x, paths, &count, &arena);
        base_arena_free(&arena);
    }
    if (base_failed(status) || x->stale)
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
static CH_WAITS struct base_status expire_indexed(struct expiry *x, int64_t until_us,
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
    while (more && !base_failed(status) && !x->stale && qry_round_rest(x->round))
        status = expire_page(x, at, base_buf_bytes(&end), prefix_len, true, &more);
    if (!more || (base_failed(status) && !qry_is_transient(&status)))
        base_buf_clear(at);
    base_buf_free(&end);
    return judge(x, status);
}

/* Takes the pass through the indexes further. Its time is fixed, so that a kind whose entities
 * expire faster than they are deleted does not keep the others waiting for ever. */
static CH_WAITS struct base_status expire_all_indexed(struct expiry *x)
{
    struct qry_round *round = x->round;
    struct base_bytes place = base_buf_bytes(&round->place);
    uint64_t until_us, now = (uint64_t)ch_expiry_us(round->request.server->env);
    struct base_buf row = { 0 };
    struct base_status status = BASE_STATUS_OK;
    bool done = false;
    if (base_take_be64(&place, &until_us) && until_us <= now && base_take_ordered(&place, &x->at)) {
        base_buf_set(&row, place);
    } else {
        until_us = now;
        base_buf_set(&x->at, BASE_BYTES_LIT("K"));
    }
    while (!base_failed(status) && !x->stale && !done && qry_round_rest(round)) {
        status = find_kind(x);
        done = !base_failed(status) && !x->policy;
        if (!x->policy)
            break;
        status = expire_indexed(x, (int64_t)until_us, &row);
        if (row.len == 0)
            leave_kind(x);
    }
    base_buf_clear(&round->place);
    if (!done && (!base_failed(status) || qry_is_transient(&status))) {
        base_buf_put_be64(&round->place, until_us);
        base_buf_put_ordered(&round->place, base_buf_bytes(&x->at));
        base_buf_put_bytes(&round->place, base_buf_bytes(&row));
    }
    base_buf_free(&row);
    return status;
}

/* Takes the walk over all entities further. */
static CH_WAITS struct base_status walk(struct expiry *x)
{
    struct qry_round *round = x->round;
    struct ch_env *env = round->request.server->env;
    struct base_bytes state = base_buf_bytes(&round->state);
    uint64_t began = 0;
    struct base_status status;
    if (!base_take_be64(&state, &began) || state.len == 0) {
        if (!qry_has_passed(env, began, round->every * WALK_ROUNDS))
            return BASE_STATUS_OK;
        began = (uint64_t)ch_wall_us(env);
        state = BASE_BYTES_LIT("K");
    }
    base_buf_set(&x->at, state);
    do {
        bool more;
        status = find_kind(x);
        if (base_failed(status) || !x->policy)
            break;
        struct base_buf prefix = { 0 };
        qry_put_kind_prefix(&prefix, base_buf_bytes(&x->name_space), ch_bytes_of(x->policy->kind));
        status = expire_page(x, &x->at, base_buf_bytes(&x->end), prefix.len, false, &more);
        bool leave = base_failed(status) || !more;
        status = judge(x, status);
        base_buf_free(&prefix);
        if (!base_failed(status) && leave)
            leave_kind(x);
    } while (!base_failed(status) && !x->stale && qry_round_rest(round));
    base_buf_clear(&round->state);
    base_buf_put_be64(&round->state, began);
    if (x->policy || qry_is_transient(&status))
        base_buf_put_bytes(&round->state, base_buf_bytes(&x->at));
    return status;
}

struct base_status qry_expire(struct qry_round *round)
{
    struct qry_definitions *definitions;
    struct expiry x = { .round = round };
    BASE_TRY(qry_catalog_reload(&round->request, &definitions));
    if (definitions->filling) { /* the fill's last commit may bring policies */
        qry_definitions_drop(definitions);
        return BASE_STATUS_OK;
    }
    x.definitions = definitions;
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
    base_status_free(&x.skipped);
    return status;
}
