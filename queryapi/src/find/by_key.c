/* by_key.c: reads a stream of a join by key where another stream is sparse.
 *
 * All streams of a join end in the same suffix. So the rows of a sparse stream, the *guide*, name
 * the only keys of a dense stream that can be results. One get reads them, where scans would need a
 * round trip for each. Invariants:
 * 1. A stream's page has every row before its `next` that can be a result. So any page, also one
 *    that was read by key, rules out the suffixes that it lacks.
 * 2. A transaction has recorded, for each suffix that was ruled out, a range or a key that lacked
 *    it. So it conflicts with every write that adds a result.
 * 3. A transaction reads by key only where scans would seek each of those keys: no more keys than
 *    it still wants results, and never beyond a row at which a scan could have jumped ahead. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "stream.h"

enum {
    DENSE_ROWS = 6, /* scanned rows that cost as much as one key */
    KEYS_MAX = 1000,
    BYTES_MAX = 256 << 10, /* of the keys of a get, and of its values */
};

/* ---- when ---- */

static bool passes_over(const struct qry_stream *stream, size_t rows_for_each)
{
    const struct qry_by_key *seen = &stream->by_key;
    return seen->scanned > 0 && seen->scanned >= seen->used * rows_for_each;
}

/* A key takes the place of a range in a read set only where each seek needs a page. Elsewhere the
 * keys could exceed the limits of a transaction that its ranges stay within. */
bool qry_stream_is_dense(const struct qry_walk *walk, const struct qry_stream *stream)
{
    size_t rows = qry_read_is_recorded(walk->read) ? QRY_FEW : DENSE_ROWS;
    struct ch_env *env = walk->request->server->env;
    return walk->plan->scan_count > 1 &&
           passes_over(stream, ch_sim_threshold(env, "queryapi rows of a dense stream", 1, rows));
}

/* Only a scan can jump over a stretch without rows, and tell whether the stream is still dense. */
static bool is_scan_due(const struct qry_stream *stream)
{
    return stream->by_key.in_vain >= QRY_FEW || stream->by_key.since_scan >= KEYS_MAX;
}

/* Returns a sparse stream with rows ahead, and sets *at to the first of them. NULL: none has. */
static struct qry_stream *find_guide(const struct qry_walk *walk, const struct qry_stream *dense,
                                     size_t *at)
{
    for (size_t i = 0; i < walk->plan->scan_count; i++) {
        struct qry_stream *other = &walk->streams[i];
        if (other == dense || other->by_key.page || passes_over(other, DENSE_ROWS))
            continue;
        for (*at = other->at; *at < other->count; ++*at)
            if (!qry_walk_has_passed(walk, qry_stream_suffix_at(other, *at)))
                return other;
    }
    return nullptr;
}

/* Outside a transaction, this is about as many keys as the missing results will take. */
static size_t keys_wanted(const struct qry_walk *walk, const struct qry_stream *stream)
{
    const struct qry_query *query = walk->plan->query;
    size_t left = qry_walk_results_left(walk), results = walk->rows / walk->plan->scan_count;
    if (walk->look_pages)
        return QRY_FEW;
    if (qry_read_is_recorded(walk->read))
        return query->distinct ? 0 : MIN(left / query->conjunction_count, KEYS_MAX);
    return MIN(MAX(left * (stream->by_key.keys + 1) / (results + 1), QRY_FEW), KEYS_MAX);
}

/* ---- which keys ---- */

/* The suffix at which the rest of a stream begins. Empty: there is no rest. */
static struct base_bytes rest_of(const struct qry_stream *stream)
{
    struct base_bytes next = base_buf_bytes(&stream->next);
    if (!stream->more || !base_bytes_starts_with(next, stream->prefix))
        return BASE_BYTES_EMPTY;
    return base_bytes(next.data + stream->prefix.len, next.len - stream->prefix.len);
}

/* Whether the stream's page reaches to a suffix that lies ahead. */
static bool reaches(const struct qry_walk *walk, const struct qry_stream *stream,
                    struct base_bytes suffix)
{
    struct base_bytes rest = rest_of(stream);
    return stream->started &&
           (rest.len == 0 || (base_bytes_cmp(suffix, rest) >= 0) == walk->plan->reverse);
}

/* Moves *at over the rows before the suffix. */
static bool has_row(const struct qry_walk *walk, const struct qry_stream *stream, size_t *at,
                    struct base_bytes suffix)
{
    for (; *at < stream->count; ++*at) {
        int order = base_bytes_cmp(qry_stream_suffix_at(stream, *at), suffix);
        if (order == 0 || (order > 0) != walk->plan->reverse)
            return order == 0;
    }
    return false;
}

struct choice {
    const struct qry_walk *walk;
    struct qry_stream *stream;
    /* The further streams whose pages reach to the guide's first row, and a row of each. */
    struct filter {
        const struct qry_stream *stream;
        size_t at;
    } * filters;
    size_t filter_count;
    struct txn_key *keys;
    size_t count, most, bytes;
};

static bool is_selective(const struct qry_stream *stream)
{
    return stream->by_key.page || !passes_over(stream, DENSE_ROWS);
}

static void find_filters(struct choice *c, const struct qry_stream *guide, struct base_bytes first)
{
    for (size_t i = 0; i < c->walk->plan->scan_count; i++) {
        const struct qry_stream *other = &c->walk->streams[i];
        if (other == c->stream || other == guide)
            continue;
        if (reaches(c->walk, other, first)) {
            BASE_GROW(&c->stream->arena, c->filters, c->filter_count);
            c->filters[c->filter_count++] = (struct filter){ .stream = other, .at = other->at };
        } else if (!passes_over(other, DENSE_ROWS)) {
            c->most = MIN(c->most, QRY_FEW); /* Its next page will rule out most of the others. */
        }
    }
}

enum verdict { WANTED, RULED_OUT, FOR_LATER };

/* A suffix behind the page of a selective stream waits for that stream's next page. */
static enum verdict judge(struct choice *c, struct base_bytes suffix)
{
    enum verdict verdict = WANTED;
    for (struct filter *filter = c->filters; filter < c->filters + c->filter_count; filter++) {
        if (!reaches(c->walk, filter->stream, suffix))
            verdict = is_selective(filter->stream) ? FOR_LATER : verdict;
        else if (!has_row(c->walk, filter->stream, &filter->at, suffix))
            return RULED_OUT;
    }
    return verdict;
}

static struct base_status add_key(struct choice *c, struct base_bytes suffix, struct base_buf *rank)
{
    const struct qry_plan *plan = c->walk->plan;
    struct base_arena *arena = &c->stream->arena;
    struct base_bytes path;
    if (c->stream->prefix.len + suffix.len > TXN_KEY_MAX) /* No row has such a key. */
        return BASE_STATUS_OK;
    base_buf_clear(rank);
    if (!qry_rank_of(plan, suffix, rank) ||
        !qry_rank_take(plan->query, base_buf_bytes(rank), arena, nullptr, &path))
        return QRY_DAMAGED;
    BASE_GROW(arena, c->keys, c->count);
    c->keys[c->count] =
        (struct txn_key){ .group = qry_row_of_path(arena, plan->query->name_space, path).group,
                          .key = qry_key_join(arena, c->stream->prefix, suffix, false) };
    c->bytes += c->keys[c->count++].key.len;
    return BASE_STATUS_OK;
}

/* Moves *at over the guide's rows that the keys settle. */
static struct base_status choose_keys(struct choice *c, const struct qry_stream *guide, size_t *at)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_buf rank = { 0 };
    /* The scan for the last row tells where the guide's next page has to begin (invariant 3). */
    size_t end = guide->count - (guide->more && qry_read_is_recorded(c->walk->read));
    find_filters(c, guide, qry_stream_suffix_at(guide, *at));
    for (; *at < end && c->count < c->most && c->bytes < BYTES_MAX && !base_failed(status); ++*at) {
        struct base_bytes suffix = qry_stream_suffix_at(guide, *at);
        enum verdict verdict = judge(c, suffix);
        if (verdict == FOR_LATER)
            break;
        if (verdict == WANTED)
            status = add_key(c, suffix, &rank);
    }
    base_buf_free(&rank);
    return status;
}

/* ---- the page ---- */

/* Makes the page end where the guide's rows from `at` on begin. */
static void end_with_guide(const struct choice *c, const struct qry_stream *guide, size_t at,
                           struct txn_page *page)
{
    bool within = at < guide->count;
    struct base_bytes rest = within ? qry_stream_suffix_at(guide, at) : rest_of(guide);
    page->more = rest.len > 0;
    page->next =
        qry_key_join(&c->stream->arena, c->stream->prefix, rest, within && c->walk->plan->reverse);
}

/* Returns how many of the first keys were read. The page ends before the others. */
static size_t take_values(const struct choice *c, const struct txn_value *values,
                          struct txn_page *page)
{
    size_t read = 0;
    page->rows = BASE_NEW_ARRAY(&c->stream->arena, struct txn_row, c->count);
    for (; read < c->count && !values[read].unread; read++)
        if (values[read].found)
            page->rows[page->count++] =
                (struct txn_row){ .key = c->keys[read].key, .value = values[read].value };
    if (read < c->count) {
        page->more = true;
        page->next = qry_key_join(&c->stream->arena, c->keys[read].key, BASE_BYTES_EMPTY,
                                  c->walk->plan->reverse);
    }
    return read;
}

struct base_status qry_stream_read_keys(struct qry_walk *walk, struct qry_stream *stream,
                                        struct txn_page *page, bool *made)
{
    size_t first = 0;
    *made = false;
    /* The stored keys of a scan that reverses ties have their paths in the other form. */
    if (!qry_stream_is_dense(walk, stream) || is_scan_due(stream) || stream->ties.plan)
        return BASE_STATUS_OK;
    struct qry_stream *guide = find_guide(walk, stream, &first);
    if (!guide)
        return BASE_STATUS_OK;
    struct choice c = { .walk = walk, .stream = stream, .most = keys_wanted(walk, stream) };
    size_t at = first;
    BASE_TRY(choose_keys(&c, guide, &at));
    if (at == first)
        return BASE_STATUS_OK;

    struct qry_request request = *walk->request;
    request.arena = &stream->arena;
    struct txn_value *values = BASE_NEW_ARRAY(request.arena, struct txn_value, c.count);
    if (c.count > 0)
        BASE_TRY(qry_read_some(&request, walk->read, c.keys, c.count, BYTES_MAX, values));
    *page = (struct txn_page){ 0 };
    end_with_guide(&c, guide, at, page);
    size_t read = take_values(&c, values, page);
    *made = read > 0 || c.count == 0;
    if (!*made)
        return BASE_STATUS_OK;

    guide->by_key.has_guided = true;
    stream->by_key.keys += read;
    stream->by_key.since_scan += read;
    stream->by_key.in_vain = page->count > 0 ? 0 : stream->by_key.in_vain + read;
    walk->fetched += read - page->count; /* The caller counts the page's rows. */
    walk->read->rows_scanned += read;
    ch_sim_probe(request.server->env, qry_read_is_recorded(walk->read)
                                          ? "queryapi join read by key in a transaction"
                                          : "queryapi join read by key");
    return BASE_STATUS_OK;
}
