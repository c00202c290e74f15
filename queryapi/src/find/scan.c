/* scan.c: see scan.h. A stream is one scan of the plan, with a page of its rows. With one stream,
 * every row that is its entity's first is a result. With several, the walk moves to the farthest
 * suffix that a stream stands at, until all stand at the same one. What lies between is not read
 * when it is more than a page. Where one stream is sparse, the others are read by key (by_key.c).
 *
 * The edge `at` is how far the walk has come: every result on this side of it was returned. A page
 * without rows, among what was deleted, moves it too. So a walk can pause at the end of any page,
 * and its place is a cursor. */
#include "scan.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/sim.h"
#include "entity/rows.h"
#include "stream.h"

enum {
    PAGE_MAX = 4000,
    PLAIN_PAGE_FACTOR = 4,
    COUNT_PAGE_FIRST = 1000,
    JOIN_PAGE_MAX = 1000,
    CHECKED_BULK_MIN = 500,
    CHECKED_GROWTH = 4,
    GUIDE_GROWTH = 8,     /* of a page whose rows have named the keys of another stream */
    JOIN_ROWS_MAX = 4000, /* that all streams of a join hold, unless these are very many */
    LOOK_ROWS = 64,       /* of a page that is fetched for walk->look_pages */
    STEPS_A_LOOK = 64     /* at the clock */
};

#define HIDDEN_KINDS BASE_BYTES_LIT("__Stat_") /* begin so */

/* ---- opening ---- */

static bool is_ended(const struct qry_walk *walk)
{
    return walk->at.kind == QRY_EDGE_END;
}

/* Whether the walk may pass over many rows between two results. */
static bool jumps(const struct qry_plan *plan)
{
    return plan->scan_count > 1 || plan->checked || plan->query->distinct;
}

/* Ends the walk at an edge, by narrowing the plan's range. */
static void set_end(struct qry_walk *walk, const struct qry_edge *edge)
{
    struct qry_plan *plan = walk->plan;
    struct base_buf suffix = { 0 };
    if (edge->kind == QRY_EDGE_BEGIN) /* before the first: nothing */
        walk->at.kind = QRY_EDGE_END;
    if (edge->kind != QRY_EDGE_AT)
        return;
    base_buf_put_bytes(&suffix, base_buf_bytes(&edge->suffix));
    if (plan->reverse != edge->after)
        base_buf_put_u8(&suffix, 0);
    struct base_bytes end = base_buf_keep(walk->request->arena, &suffix);
    if (plan->reverse && base_bytes_cmp(end, plan->lower) > 0)
        plan->lower = end;
    if (!plan->reverse && (plan->unbounded || base_bytes_cmp(end, plan->upper) < 0)) {
        plan->upper = end;
        plan->unbounded = false;
    }
}

void qry_walk_open(struct qry_walk *walk, struct qry_request *request, struct qry_read *read,
                   struct qry_plan *plan, const struct qry_cursor *start,
                   const struct qry_cursor *end, size_t page)
{
    struct qry_edge edge = { 0 };
    *walk = (struct qry_walk){ request, read, plan, .is_long = page == 0,
                               .page = page ? page : qry_page_rows(request->server, PAGE_MAX) };
    qry_edge_of(plan, start, &walk->at);
    if (end) {
        qry_edge_of(plan, end, &edge);
        set_end(walk, &edge);
        base_buf_free(&edge.suffix);
    }
    walk->streams = base_calloc(plan->scan_count, sizeof(*walk->streams));
    for (size_t i = 0; i < plan->scan_count; i++) {
        walk->streams[i].prefix = plan->scans[i].prefix;
        if (plan->scans[i].reverses_ties)
            walk->streams[i].ties = (struct qry_ties){ request, read, plan, plan->scans[i].prefix };
        walk->streams[i].page =
            jumps(plan) && walk->page > QRY_PAGE_MIN ? QRY_PAGE_MIN : walk->page;
    }
}

void qry_walk_close(struct qry_walk *walk)
{
    for (size_t i = 0; i < walk->plan->scan_count; i++) {
        struct qry_prefetch *ahead = &walk->streams[i].ahead;
        if (ahead->walk) {
            ch_gate_stop(&ahead->fiber.gate);
            base_status_free(&ahead->status);
        }
        base_arena_free(&ahead->arena);
        base_arena_free(&walk->streams[i].arena);
        base_buf_free(&walk->streams[i].next);
    }
    free(walk->streams);
    base_buf_free(&walk->at.suffix);
    base_buf_free(&walk->scratch.suffix);
}

/* ---- streams ---- */

/* Of all rows in the stream's range, if it has an ancestor: in its prefix, or in bounds on
 * paths. */
static struct base_bytes group_of(const struct qry_walk *walk, struct qry_stream *stream)
{
    const struct qry_plan *plan = walk->plan;
    const struct qry_index *index = plan->scans[stream - walk->streams].index;
    if (!plan->within_ancestor && !(index && index->ancestor))
        return BASE_BYTES_EMPTY;
    return qry_row_of_path(&stream->arena, plan->query->name_space, plan->conjunction->ancestor)
        .group;
}

/* Statistics are entities that only queries of their kind find. Whoever deletes all that a query
 * without a kind finds would be refused these. */
static bool is_hidden(const struct qry_walk *walk, struct base_bytes suffix)
{
    return walk->plan->query->kind.len == 0 && base_bytes_starts_with(suffix, HIDDEN_KINDS);
}

/* Whether a check has rejected so many rows that the scan has become a long walk. */
static bool is_past_its_page(const struct qry_walk *walk, const struct qry_stream *stream)
{
    struct ch_env *env = walk->request->server->env;
    if (!walk->plan->checked || walk->plan->scan_count > 1 || stream->page <= walk->page ||
        stream->page < ch_sim_threshold(env, "queryapi rows of a bulk check", 2, CHECKED_BULK_MIN))
        return false;
    ch_sim_probe(env, "queryapi checked scan read a bulk page");
    return true;
}

/* The rest of the stream's range, from the target on. */
static struct txn_scan range_left(const struct qry_walk *walk, struct qry_stream *stream)
{
    const struct qry_plan *plan = walk->plan;
    struct base_arena *arena = &stream->arena;
    struct base_bytes target = base_buf_bytes(&walk->at.suffix);
    struct txn_scan scan = { .descending = plan->reverse,
                             .keys_only = plan->query->order_count == 0 && !plan->by_vector,
                             .bulk = walk->read->bulk ||
                                     (walk->is_long && stream->fetched >= walk->page) ||
                                     is_past_its_page(walk, stream),
                             .limit = stream->page,
                             .group = group_of(walk, stream),
                             .distinct = stream->distinct.rule };
    scan.no_timestamps = true;
    if (scan.bulk && walk->takes_plain && !walk->maker.self && !stream->ties.plan)
        scan.limit *= PLAIN_PAGE_FACTOR;
    scan.start = qry_key_join(arena, stream->prefix, plan->lower, false);
    scan.end = plan->unbounded ? qry_prefix_end(arena, stream->prefix)
                               : qry_key_join(arena, stream->prefix, plan->upper, false);
    if (walk->at.kind == QRY_EDGE_AT) {
        if (is_hidden(walk, target)) /* such a query always ascends */
            target = qry_prefix_end(arena, HIDDEN_KINDS);
        struct base_bytes edge =
            qry_key_join(arena, stream->prefix, target, plan->reverse != walk->at.after);
        if (!plan->reverse && base_bytes_cmp(edge, scan.start) > 0)
            scan.start = edge;
        if (plan->reverse && base_bytes_cmp(edge, scan.end) < 0)
            scan.end = edge;
    }
    return scan;
}

/* A check may reject most rows, so that the results need many more than their number. Larger pages
 * would give a transaction more conflicts, and take a page maker's work. */
static bool grows_past_results(const struct qry_walk *walk)
{
    const struct qry_plan *plan = walk->plan;
    return plan->checked && plan->scan_count == 1 && !plan->query->distinct && !walk->maker.self &&
           !walk->fetched_max && !qry_read_is_recorded(walk->read);
}

static size_t page_max(const struct qry_walk *walk)
{
    size_t scans = walk->plan->scan_count;
    if (grows_past_results(walk))
        return MAX(walk->page, qry_page_rows(walk->request->server, PAGE_MAX) /
                                   walk->plan->query->conjunction_count);
    if (scans == 1)
        return walk->page;
    return ch_sim_threshold(walk->request->server->env, "queryapi rows of a join's page", 2,
                            MAX(QRY_PAGE_MIN, MIN(JOIN_ROWS_MAX / scans, JOIN_PAGE_MAX)));
}

static void take_page(struct qry_walk *walk, struct qry_stream *stream, const struct txn_page *page)
{
    stream->started = true;
    stream->at = stream->stood = stream->stood_at = 0;
    stream->rows = page->rows;
    stream->count = page->count;
    stream->fetched += page->count;
    walk->fetched += page->count;
    stream->more = page->more;
    base_buf_set(&stream->next, page->next);
    stream->by_key.page = stream->by_key.has_guided = false;
    stream->distinct.page_has_holes = false;
}

static CH_WAITS struct base_status read_page(struct qry_walk *walk, struct qry_stream *stream,
                                             const struct txn_scan *scan, struct base_arena *arena,
                                             struct txn_page *page)
{
    if (scan->bulk && walk->plan->scan_count > 1)
        ch_sim_probe(walk->request->server->env, "queryapi join read a bulk page");
    if (walk->maker.self)
        return walk->maker.make(walk->maker.self, scan, arena, page);
    if (stream->ties.plan)
        return qry_ties_scan(&stream->ties, scan, arena, page);
    return qry_read_scan(walk->request, walk->read, scan, arena, page);
}

/* `version`: NULL, or gets the row with the definitions' version, if it came along. */
static CH_WAITS struct base_status fetch(struct qry_walk *walk, struct qry_stream *stream,
                                         struct txn_value *version)
{
    struct txn_page page = { .common.unread = true };
    bool by_key = false;
    base_arena_reset(&stream->arena);
    BASE_TRY(qry_stream_read_keys(walk, stream, &page, &by_key));
    if (by_key) {
        BASE_ASSERT(!version); /* That comes with the first page, which is scanned. */
        take_page(walk, stream, &page);
        stream->by_key.page = true;
        stream->cut_short = false;
        return BASE_STATUS_OK;
    }
    stream->by_key.since_scan = stream->by_key.in_vain = 0;
    struct txn_scan scan = range_left(walk, stream);
    scan.mapping = stream->started ? NULL : walk->mapping;
    scan.common = version ? qry_version_key().key : BASE_BYTES_EMPTY;
    scan.with_ended = version != NULL;
    struct base_arena *arena = scan.mapping ? walk->request->arena : &stream->arena;
    if (base_bytes_cmp(scan.start, scan.end) < 0)
        BASE_TRY(read_page(walk, stream, &scan, arena, &page));
    take_page(walk, stream, &page);
    stream->distinct.page_has_holes = scan.distinct.skip > 0;
    stream->cut_short = !stream->ties.plan ? page.count < scan.limit
                                           : stream->ties.left_rows_out && !jumps(walk->plan);
    if (version) {
        *version = page.common;
        walk->read->ended_at = page.ended_at;
    }
    return BASE_STATUS_OK;
}

static void prefetch_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct qry_stream *stream = arg;
    struct qry_prefetch *ahead = &stream->ahead;
    ahead->status = read_page(ahead->walk, stream, &ahead->scan, &ahead->arena, &ahead->page);
}

/* A stream with small pages jumps, so it may not need the next one. A read with locks may advance
 * its snapshot, so it makes one call at a time. */
static CH_WAITS void prefetch(struct qry_walk *walk, struct qry_stream *stream)
{
    struct qry_prefetch *ahead = &stream->ahead;
    if (!walk->is_long || walk->maker.self || walk->read->locks || !stream->more ||
        stream->count == 0 || stream->page < page_max(walk) || qry_stream_is_dense(walk, stream) ||
        stream->distinct.rule.skip > 0)
        return;
    struct base_bytes next = base_bytes_dup(&stream->arena, base_buf_bytes(&stream->next));
    ahead->scan = range_left(walk, stream);
    txn_scan_advance(&ahead->scan, &(struct txn_page){ .next = next });
    if (base_bytes_cmp(ahead->scan.start, ahead->scan.end) >= 0)
        return;
    ahead->walk = walk;
    base_arena_reset(&ahead->arena);
    ch_gather_init(&ahead->fiber, "next page");
    ch_gather_add(&ahead->fiber, prefetch_main, stream);
    ch_yield(); /* so that the request leaves before the work on this page */
}

static CH_WAITS struct base_status take_prefetched(struct qry_walk *walk, struct qry_stream *stream)
{
    struct qry_prefetch *ahead = &stream->ahead;
    ch_gather_wait(&ahead->fiber);
    ahead->walk = NULL;
    BASE_TRY(ahead->status);
    struct base_arena used = stream->arena;
    stream->arena = ahead->arena;
    ahead->arena = used;
    take_page(walk, stream, &ahead->page);
    ch_sim_probe(walk->request->server->env, walk->plan->scan_count > 1
                                                 ? "queryapi page of a join prefetched"
                                                 : "queryapi page prefetched");
    return BASE_STATUS_OK;
}

struct base_status qry_walk_read_version(struct qry_walk *walk, uint64_t *version)
{
    struct txn_value row = { .unread = true };
    if (!is_ended(walk))
        BASE_TRY(fetch(walk, &walk->streams[0], &row));
    if (row.unread)
        return qry_read_version(walk->request, walk->read, version);
    *version = qry_version_of(&row);
    return BASE_STATUS_OK;
}

/* Pages are large where the walk stands at most rows, and small where it jumps over many: in a
 * join, over the rest of a group of equal values, over what fails a check. */
static void choose_page(const struct qry_walk *walk, struct qry_stream *stream)
{
    size_t most = page_max(walk);
    if (stream->count == 0 || stream->by_key.page || qry_distinct_choose(walk, stream))
        return;
    size_t used = stream->by_key.has_guided ? stream->count : stream->stood;
    stream->by_key.scanned += stream->count;
    stream->by_key.used += used;
    if (stream->by_key.has_guided && !qry_read_is_recorded(walk->read))
        stream->page = MIN(stream->page * GUIDE_GROWTH, most);
    else if (used * QRY_FEW >= stream->count)
        stream->page = MIN(stream->page * (grows_past_results(walk) ? CHECKED_GROWTH : 2), most);
    else if (stream->page > QRY_PAGE_MIN)
        stream->page = stream->page / 4 > QRY_PAGE_MIN ? stream->page / 4 : QRY_PAGE_MIN;
}

static void move_to(struct qry_walk *walk, struct base_bytes suffix, bool after)
{
    base_buf_set(&walk->at.suffix, suffix);
    walk->at.kind = QRY_EDGE_AT;
    walk->at.after = after;
}

/* The stream's page is used up: moves the walk to its `next`, if that is further. */
static void take_progress(struct qry_walk *walk, struct qry_stream *stream)
{
    struct base_bytes next = base_buf_bytes(&stream->next);
    if (!stream->started || !stream->more)
        return;
    stream->more = base_bytes_starts_with(next, stream->prefix);
    struct base_bytes suffix =
        base_bytes(next.data + stream->prefix.len, next.len - stream->prefix.len);
    bool anywhere = walk->at.kind == QRY_EDGE_AT;
    int order =
        stream->more && anywhere ? base_bytes_cmp(suffix, base_buf_bytes(&walk->at.suffix)) : 0;
    if (stream->more && (!anywhere || (walk->plan->reverse ? order <= 0 : order > 0)))
        move_to(walk, suffix, walk->plan->reverse);
}

static bool is_time_up(struct qry_walk *walk, const struct qry_stream *stream)
{
    struct base_arena arena = { 0 };
    struct qry_cursor place;
    bool up = walk->until && stream->started && ch_now(walk->request->server->env) >= walk->until &&
              qry_walk_place(walk, &arena, &place);
    base_arena_free(&arena);
    return up;
}

/* Takes one of walk->look_pages for the stream. The txlayer ends a page early among many deleted
 * rows, and a page that is made in memory reads entities. Neither is worth a hint. */
static bool take_look_page(struct qry_walk *walk, struct qry_stream *stream)
{
    struct ch_env *env = walk->request->server->env;
    if (*walk->look_pages == 0 || stream->cut_short || walk->maker.self ||
        (walk->until && ch_now(env) >= walk->until))
        return false;
    ch_sim_probe(env, "queryapi page fetched to look ahead");
    --*walk->look_pages;
    stream->page = LOOK_ROWS;
    return true;
}

static bool must_pause(struct qry_walk *walk, struct qry_stream *stream)
{
    if (walk->look_pages)
        return !take_look_page(walk, stream);
    return (walk->fetched_max && walk->fetched >= walk->fetched_max) || is_time_up(walk, stream);
}

static bool is_passed_over(const struct qry_walk *walk, const struct qry_stream *stream)
{
    struct base_bytes suffix = qry_stream_suffix(stream);
    return qry_walk_has_passed(walk, suffix) || is_hidden(walk, suffix);
}

/* Moves the stream to its first row beyond the walk's edge. *found false: there is none, or the
 * walk has paused. */
static CH_WAITS struct base_status seek(struct qry_walk *walk, struct qry_stream *stream,
                                        bool *found)
{
    for (;;) {
        for (; stream->at < stream->count && is_passed_over(walk, stream); stream->at++)
            if (stream->distinct.page_has_holes)
                qry_distinct_leave_row(walk, stream);
        *found = stream->at < stream->count;
        if (*found) {
            stream->stood += stream->stood_at != stream->at + 1;
            stream->stood_at = stream->at + 1;
            return BASE_STATUS_OK;
        }
        choose_page(walk, stream);
        take_progress(walk, stream);
        if (stream->started && !stream->more)
            return BASE_STATUS_OK;
        walk->paused = must_pause(walk, stream);
        if (walk->paused)
            return BASE_STATUS_OK;
        BASE_TRY(stream->ahead.walk ? take_prefetched(walk, stream) : fetch(walk, stream, NULL));
        prefetch(walk, stream);
    }
}

/* Moves all streams to one suffix. *found false: one is at its end, or the walk has paused.
 *
 * A stream is compared with the stream before it, and not with the walk's edge. A seek may move the
 * edge to a page's `next`, where no other stream has stood, and `next` may be a live row's key. */
static CH_WAITS struct base_status agree(struct qry_walk *walk, bool *found)
{
    size_t agreeing = 0, count = walk->plan->scan_count;
    struct base_bytes match = BASE_BYTES_EMPTY;
    for (size_t i = 0; agreeing < count; i = (i + 1) % count) {
        struct qry_stream *stream = &walk->streams[i];
        struct base_status status = seek(walk, stream, found);
        if (base_failed(status) || !*found)
            return status;
        struct base_bytes suffix = qry_stream_suffix(stream);
        bool there = agreeing > 0 && base_bytes_eq(suffix, match);
        agreeing = there ? agreeing + 1 : 1;
        match = suffix;
        if (!there)
            move_to(walk, suffix, false);
    }
    for (size_t i = 0; count > 1 && i < count; i++)
        BASE_ASSERT(base_bytes_eq(qry_stream_suffix(&walk->streams[i]), match));
    return BASE_STATUS_OK;
}

/* Whether the rows at which the streams stand are their entity's first. */
static enum qry_first judge_first(const struct qry_walk *walk)
{
    enum qry_first first = QRY_FIRST;
    for (size_t i = 0; i < walk->plan->scan_count; i++) {
        const struct qry_stream *stream = &walk->streams[i];
        enum qry_first one = qry_row_is_first(walk->plan, stream->rows[stream->at].value);
        if (one == QRY_NOT_FIRST)
            return one;
        first = one == QRY_MAYBE_FIRST ? one : first;
    }
    return first;
}

/* Leaves a row that fails an inequality, for where the next one can be. A cursor cannot always name
 * that place, so a walk whose time is up takes only one step, and can pause at the end of its
 * page. */
static struct base_status check_row(struct qry_walk *walk, bool *satisfies)
{
    *satisfies = true;
    if (!walk->plan->checked)
        return BASE_STATUS_OK;
    if (!qry_row_check(walk->plan, base_buf_bytes(&walk->at.suffix), satisfies, &walk->scratch))
        return QRY_DAMAGED;
    if (!*satisfies && walk->until && ch_now(walk->request->server->env) >= walk->until) {
        walk->at.after = true;
    } else if (!*satisfies) {
        struct qry_edge edge = walk->at;
        walk->at = walk->scratch;
        walk->scratch = edge;
        ch_sim_probe(walk->request->server->env, "queryapi jumped from a row that fails");
    }
    return BASE_STATUS_OK;
}

struct base_status qry_walk_next(struct qry_walk *walk, struct base_bytes *suffix,
                                 enum qry_first *first, bool *found)
{
    walk->paused = false;
    for (;;) {
        bool satisfies;
        *found = false;
        if (is_ended(walk))
            return BASE_STATUS_OK;
        if (++walk->steps % STEPS_A_LOOK == 0)
            ch_yield_if_long();
        struct base_status status = agree(walk, found);
        if (!base_failed(status) && walk->paused)
            return status;
        if (!base_failed(status) && *found)
            status = check_row(walk, &satisfies);
        if (base_failed(status) || !*found) {
            walk->at.kind = QRY_EDGE_END;
            return status;
        }
        walk->rows += walk->plan->scan_count;
        if (!satisfies)
            continue;
        walk->at.after = true;
        *first = judge_first(walk);
        if (*first == QRY_NOT_FIRST)
            continue;
        *suffix = base_buf_bytes(&walk->at.suffix);
        return status;
    }
}

size_t qry_walk_take_plain(struct qry_walk *walk, size_t most, const struct txn_row **rows)
{
    const struct qry_plan *plan = walk->plan;
    struct qry_stream *stream = walk->streams;
    size_t count = 0;
    BASE_ASSERT(!stream->distinct.page_has_holes);
    walk->takes_plain = plan->scan_count == 1 && !plan->checked && plan->query->kind.len > 0;
    most = walk->takes_plain ? MIN(most, stream->count - stream->at - 1) : 0;
    *rows = &stream->rows[stream->at + 1];
    while (count < most && (*rows)[count].value.len == 0)
        count++;
    if (count == 0)
        return 0;
    ch_sim_probe(walk->request->server->env, "queryapi plain rows taken");
    stream->at += count;
    stream->stood += count;
    stream->stood_at += count;
    walk->rows += count;
    move_to(walk, qry_stream_suffix(stream), true);
    return count;
}

struct base_bytes qry_walk_row_value(const struct qry_walk *walk)
{
    return walk->streams[0].rows[walk->streams[0].at].value;
}

void qry_walk_skip(struct qry_walk *walk, const struct qry_cursor *place)
{
    if (!is_ended(walk))
        qry_edge_of(walk->plan, place, &walk->at);
}

/* A suffix as a result's position. */
static bool name_place(const struct qry_walk *walk, struct base_bytes suffix,
                       struct base_arena *arena, struct qry_cursor *place)
{
    const struct qry_query *q = walk->plan->query;
    struct base_buf rank = { 0 };
    struct base_bytes path;
    bool good = qry_rank_of(walk->plan, suffix, &rank) &&
                qry_rank_take(q, base_buf_bytes(&rank), arena, NULL, &path);
    if (good)
        place->rank = base_bytes_dup(arena, base_buf_bytes(&rank));
    base_buf_free(&rank);
    return good;
}

bool qry_walk_place(const struct qry_walk *walk, struct base_arena *arena, struct qry_cursor *place)
{
    struct base_bytes at = base_buf_bytes(&walk->at.suffix);
    if (walk->at.kind != QRY_EDGE_AT)
        return false;
    place->side = walk->at.after ? QRY_AFTER : QRY_BEFORE;
    if (name_place(walk, at, arena, place))
        return true;
    /* The edge may be the least key after a row's. */
    if (at.len == 0 || at.data[--at.len] != 0)
        return false;
    place->side = walk->plan->reverse ? QRY_BEFORE : QRY_AFTER;
    return name_place(walk, at, arena, place);
}

bool qry_walk_at_end(const struct qry_walk *walk)
{
    bool end = is_ended(walk);
    for (size_t i = 0; !walk->paused && i < walk->plan->scan_count; i++) {
        const struct qry_stream *stream = &walk->streams[i];
        /* Where it stands is the last result, until the next call. But a page that came with the
         * definitions' version may have a row at which it has not stood yet. */
        end = end || (stream->started && !stream->more && stream->stood_at == stream->count &&
                      !stream->distinct.page_has_holes);
    }
    return end;
}

/* ---- counting ---- */

/* An array repeats its entity among the values of an order, unless these are projected. */
bool qry_walk_is_countable(const struct qry_walk *walk)
{
    const struct qry_plan *plan = walk->plan;
    for (size_t i = 0; i < plan->query->order_count; i++)
        if (!plan->components[i].fixed && !plan->query->orders[i].output)
            return false;
    return plan->scan_count == 1 && !plan->checked && !plan->sources &&
           (!plan->scans->reverses_ties || plan->suffix_count == 0);
}

/* The first rows are read as a query's are, so that a small count is served by the caches. */
static CH_WAITS struct base_status count_range(struct qry_walk *walk, struct txn_scan scan,
                                               size_t most)
{
    struct qry_server *server = walk->request->server;
    struct qry_stream *stream = walk->streams;
    struct base_arena *arena = &stream->ahead.arena;
    struct txn_page page = { .more = true };
    size_t first = qry_page_rows(server, COUNT_PAGE_FIRST);
    while (page.more && walk->rows < most && base_bytes_cmp(scan.start, scan.end) < 0) {
        walk->paused = walk->until && stream->started && ch_now(server->env) >= walk->until;
        if (walk->paused)
            break;
        size_t left = most - walk->rows;
        scan.bulk = walk->rows >= first;
        scan.limit = !scan.bulk ? MIN(left, first) : left < INT32_MAX ? left : 0;
        base_arena_reset(arena);
        BASE_TRY(qry_read_scan(walk->request, walk->read, &scan, arena, &page));
        if (scan.bulk)
            ch_sim_probe(server->env, "queryapi counted in bulk");
        walk->rows += MIN(page.count, left);
        stream->started = true;
        base_buf_set(&stream->next, page.next);
        scan.start = base_buf_bytes(&stream->next);
    }
    return BASE_STATUS_OK;
}

struct base_status qry_walk_count(struct qry_walk *walk, size_t most)
{
    struct qry_stream *stream = walk->streams;
    if (is_ended(walk))
        return BASE_STATUS_OK;
    walk->rows = MIN(stream->count, most); /* a page may have come with the definitions' version */
    take_progress(walk, stream);
    if (stream->started && !stream->more)
        return BASE_STATUS_OK;
    struct txn_scan scan = range_left(walk, stream);
    if (stream->ties.plan && base_bytes_cmp(scan.start, scan.end) < 0)
        scan = qry_ties_stored(&stream->ties, &scan, stream->prefix, &stream->arena);
    scan.count_only = scan.keys_only = true;
    scan.descending = false;
    if (walk->plan->query->kind.len == 0) {
        struct base_bytes hidden =
            qry_key_join(&stream->arena, stream->prefix, HIDDEN_KINDS, false);
        struct base_bytes behind = qry_prefix_end(&stream->arena, hidden);
        struct txn_scan before = scan;
        before.end = base_bytes_cmp(hidden, scan.end) < 0 ? hidden : scan.end;
        scan.start = base_bytes_cmp(behind, scan.start) > 0 ? behind : scan.start;
        BASE_TRY(count_range(walk, before, most));
    }
    return count_range(walk, scan, most);
}
