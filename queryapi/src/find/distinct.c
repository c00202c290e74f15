/* distinct.c: lets one scan pass over the equal values of a query with distinct_on.
 *
 * The txlayer can leave out the rows behind the first with each prefix (txn_scan.distinct). It does
 * not know where a value ends, so the rule for the prefix is a guess from the last row. Nor need a
 * value's first row be a result. So behind each row of such a page lies a *hole* of unknown rows,
 * and the stream leaves a row only if the walk has passed its hole. A wrong guess therefore costs a
 * round trip, but never a result. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "entity/rows.h"
#include "stream.h"

enum {
    SEEK_ROWS = 8, /* scanned rows that cost as much as a seek in a tabletserver */
    GROWTH = 8,
    CUTS_MIN = 2, /* A stream gives up after more cuts than these and one for every few results. */
};

/* A read-write transaction would have to record the holes too, and would conflict with them. */
static bool may_skip(const struct qry_walk *walk, const struct qry_stream *stream)
{
    return walk->plan->query->distinct && walk->plan->scan_count == 1 && !stream->ties.plan &&
           !walk->maker.self && !qry_read_is_recorded(walk->read) &&
           stream->distinct.cuts <= CUTS_MIN + walk->rows / QRY_FEW;
}

/* The rule that gives the page's last row the prefix up to the end of its distinct values. */
static struct base_prefix_rule guess_rule(const struct qry_plan *plan,
                                          const struct qry_stream *stream)
{
    struct base_prefix_rule rule = { 0 };
    struct base_bytes rest = qry_stream_suffix_at(stream, stream->count - 1);
    size_t key_len = stream->rows[stream->count - 1].key.len;
    for (size_t i = 0; i < plan->query->distinct_count; i++) {
        bool descending = plan->components[i].stored_descending;
        struct base_bytes value = rest;
        if (plan->components[i].fixed)
            continue;
        if (!qry_skip_value(&rest, descending))
            return (struct base_prefix_rule){ 0 };
        rule.marker = qry_string_end(value, descending);
        rule.skip = rule.marker.len > 0 ? key_len - value.len + 1 : key_len - rest.len;
    }
    return rule;
}

bool qry_distinct_choose(const struct qry_walk *walk, struct qry_stream *stream)
{
    struct qry_distinct *distinct = &stream->distinct;
    struct ch_env *env = walk->request->server->env;
    if (!may_skip(walk, stream) || (distinct->page_has_holes && distinct->rule.skip == 0)) {
        distinct->rule.skip = 0;
        return false;
    }
    if (distinct->page_has_holes) {
        if (stream->stood * 2 < stream->count) /* The txlayer has left nothing out. */
            return false;
        stream->page = MIN(stream->page * GROWTH, qry_walk_results_left(walk));
        return true;
    }
    size_t seek_rows = ch_sim_threshold(env, "queryapi rows of a distinct value", 1, SEEK_ROWS);
    if (stream->stood * seek_rows <= stream->count)
        distinct->rule = guess_rule(walk->plan, stream);
    if (distinct->rule.skip > 0)
        stream->page = MIN(QRY_PAGE_MIN, qry_walk_results_left(walk));
    return distinct->rule.skip > 0;
}

/* Whether the walk has passed all rows that begin with these bytes of a suffix. */
static bool has_passed_all(const struct qry_walk *walk, struct base_bytes begun)
{
    return qry_walk_has_passed(walk, begun) &&
           (walk->plan->reverse ||
            !base_bytes_starts_with(base_buf_bytes(&walk->at.suffix), begun));
}

void qry_distinct_leave_row(const struct qry_walk *walk, struct qry_stream *stream)
{
    struct ch_env *env = walk->request->server->env;
    struct base_bytes key = stream->rows[stream->at].key;
    struct base_bytes prefix = base_prefix_of(stream->distinct.rule, key);
    size_t own = stream->prefix.len;
    if (prefix.len == 0)
        return;
    BASE_ASSERT(prefix.len > own);
    if (has_passed_all(walk, base_bytes(prefix.data + own, prefix.len - own))) {
        ch_sim_probe(env, "queryapi hole of a distinct value passed");
        return;
    }
    ch_sim_probe(env, "queryapi page cut at a hole");
    stream->count = stream->at + 1;
    stream->more = true;
    base_buf_set(&stream->next,
                 qry_key_join(&stream->arena, key, BASE_BYTES_EMPTY, !walk->plan->reverse));
    stream->distinct.rule.skip = 0;
    stream->distinct.cuts++;
    stream->page = MIN(QRY_PAGE_MIN, walk->page);
}
