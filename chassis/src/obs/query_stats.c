/* query_stats.c: see chassis/query_stats.h.
 *
 * 1. A call costs a few hashes and additions. Texts are escaped and copied only for a new shape.
 * 2. A full table evicts a batch of shapes at once, as pg_stat_statements does, so a flood of new
 *    shapes pays for one sort in each batch.
 * 3. The uses of composite indexes have a table of their own. So an evicted shape never makes an
 *    index look unused. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "base/escape.h"
#include "chassis/sample.h"
#include "chassis/trace.h"
#include "env/env_int.h"
#include "query_stats_int.h"

enum { NAME_BYTES_MAX = 200, HASH_TEXT_BYTES = sizeof("... 0123456789abcdef") - 1 };
enum { EVICTED_SHARE = 8, PROJECT_SLOTS = 4096 };
/* In the choice of what to evict, each call counts as if it had taken this much longer. */
static const double CALL_WORTH_NS = 1e6, HALF_LIFE_US = 3600e6;

static void text_free(struct base_bytes text)
{
    free((void *)text.data);
}

static void shape_remove(struct ch__query_stats *stats, struct ch__shape *shape)
{
    BASE_ASSERT(stats->shapes);
    HASH_DELETE(hh, stats->shapes, shape);
    for (size_t i = 0; i < CH_SHAPE_INDEXES_MAX; i++)
        text_free(shape->indexes[i].name);
    text_free(shape->project);
    text_free(shape->database);
    text_free(shape->text);
    text_free(shape->missing);
    free(shape);
}

static void use_remove_first(struct ch__query_stats *stats)
{
    struct ch__index_use *use = stats->uses;
    HASH_DELETE(hh, stats->uses, use);
    free(use);
}

static void stats_free(void *ext)
{
    struct ch__query_stats *stats = ext;
    while (stats->shapes)
        shape_remove(stats, stats->shapes);
    while (stats->uses)
        use_remove_first(stats);
    free(stats);
}

struct ch__query_stats *ch__query_stats(struct ch_env *env)
{
    struct ch__query_stats *stats = env->ext[CH_EXT_QUERY_STATS];
    if (stats)
        return stats;
    stats = ch__env_ext(env, CH_EXT_QUERY_STATS, sizeof(*stats), stats_free);
    stats->since = stats->uses_since = ch_now(env);
    return stats;
}

/* ---- texts ---- */

static uint64_t hash_add(uint64_t hash, struct base_bytes text)
{
    return base_hash(text.data, text.len, hash);
}

static struct base_bytes database_name(struct base_bytes database)
{
    return database.len ? database : BASE_BYTES_LIT(CH_DEFAULT_DATABASE);
}

static struct base_bytes text_copy(struct base_bytes text)
{
    return base_bytes(base_bytes_strdup(text), text.len);
}

/* An escaped copy of at most `max` bytes. A text that is cut ends with its hash. */
static struct base_bytes text_keep(struct base_bytes text, size_t max)
{
    struct base_buf shown = { 0 };
    base_escape(base_bytes(text.data, MIN(text.len, max + 1)), false, &shown);
    if (shown.len > max) {
        shown.len = max - HASH_TEXT_BYTES;
        while ((shown.data[shown.len] & 0xc0) == 0x80) /* inside a character */
            shown.len--;
        base_buf_printf(&shown, "... %016" PRIx64, hash_add(0, text));
    }
    struct base_bytes kept = text_copy(base_buf_bytes(&shown));
    base_buf_free(&shown);
    return kept;
}

/* ---- eviction ---- */

struct candidate {
    double worth;
    struct ch__shape *shape;
};

static int least_worth_first(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->worth != y->worth)
        return x->worth < y->worth ? -1 : 1;
    return (x->shape->id > y->shape->id) - (x->shape->id < y->shape->id);
}

/* A shape's worth is its time and calls, halved for each hour since its last call. The worth is
 * divided by the number of its project's shapes, so a project's flood evicts mostly its own. */
static void shapes_evict(struct ch__query_stats *stats, int64_t now_us)
{
    struct candidate *all = base_calloc(CH_SHAPES_MAX, sizeof(*all));
    uint16_t *of_project = base_calloc(PROJECT_SLOTS, sizeof(*of_project));
    size_t count = 0;
    for (struct ch__shape *shape = stats->shapes; shape; shape = shape->hh.next)
        of_project[hash_add(0, shape->project) % PROJECT_SLOTS]++;
    for (struct ch__shape *shape = stats->shapes; shape; shape = shape->hh.next) {
        double worth = (double)shape->totals.ns + (double)shape->totals.calls * CALL_WORTH_NS;
        worth *= exp2(-(double)MAX(now_us - shape->last_us, 0) / HALF_LIFE_US);
        worth /= of_project[hash_add(0, shape->project) % PROJECT_SLOTS];
        all[count++] = (struct candidate){ worth, shape };
    }
    qsort(all, count, sizeof(*all), least_worth_first);
    for (size_t i = 0; i < count / EVICTED_SHARE; i++) {
        stats->evicted_shapes++;
        stats->evicted.calls += all[i].shape->totals.calls;
        stats->evicted.ns += all[i].shape->totals.ns;
        stats->evicted.errors += all[i].shape->totals.errors;
        shape_remove(stats, all[i].shape);
    }
    free(of_project);
    free(all);
}

static int oldest_first(const struct ch__index_use *a, const struct ch__index_use *b)
{
    return (a->last > b->last) - (a->last < b->last);
}

/* What is forgotten was last used at `uses_since` or before, so the table stays true. */
static void uses_evict(struct ch__query_stats *stats)
{
    HASH_SORT(stats->uses, oldest_first);
    for (size_t i = 0; i < CH_INDEX_USES_MAX / EVICTED_SHARE && stats->uses; i++) {
        stats->uses_since = stats->uses->last + 1;
        use_remove_first(stats);
    }
}

/* ---- a call ---- */

uint64_t ch_query_index_key(struct base_bytes project, struct base_bytes database,
                            const struct ch_query_index *index)
{
    return hash_add(hash_add(hash_add(index->id, project), database_name(database)), index->name);
}

static void use_note(struct ch__query_stats *stats, uint64_t key, ch_time now)
{
    struct ch__index_use *use;
    HASH_FIND_BYHASHVALUE(hh, stats->uses, &key, sizeof(key), (unsigned)key, use);
    if (!use) {
        if (HASH_COUNT(stats->uses) == CH_INDEX_USES_MAX)
            uses_evict(stats);
        use = base_calloc(1, sizeof(*use));
        use->key = key;
        HASH_ADD_BYHASHVALUE(hh, stats->uses, key, sizeof(key), (unsigned)key, use);
    }
    use->last = now;
}

static struct ch__shape *shape_of(struct ch__query_stats *stats, const struct ch_query_call *call,
                                  int64_t now_us)
{
    struct base_bytes database = database_name(call->database);
    uint64_t id = hash_add(hash_add(hash_add(call->api, call->project), database), call->shape);
    struct ch__shape *shape;
    HASH_FIND_BYHASHVALUE(hh, stats->shapes, &id, sizeof(id), (unsigned)id, shape);
    if (shape)
        return shape;
    if (HASH_COUNT(stats->shapes) == CH_SHAPES_MAX)
        shapes_evict(stats, now_us);
    shape = base_calloc(1, sizeof(*shape));
    shape->id = id;
    shape->api = call->api;
    shape->project = text_keep(call->project, NAME_BYTES_MAX);
    shape->database = text_keep(database, NAME_BYTES_MAX);
    shape->text = text_keep(call->shape, CH_SHAPE_MAX);
    shape->first_us = now_us;
    HASH_ADD_BYHASHVALUE(hh, stats->shapes, id, sizeof(id), (unsigned)id, shape);
    return shape;
}

static void time_count(struct ch__shape *shape, uint64_t ns, int64_t now_us)
{
    uint32_t number = (uint32_t)(now_us / (CH_QUERY_STEP_S * INT64_C(1000000)));
    struct ch__shape_step *step = &shape->steps[number % CH_QUERY_STEPS];
    unsigned bucket = MAX(ch_bucket_of(ns), CH__SHAPE_BUCKET_FIRST) - CH__SHAPE_BUCKET_FIRST;
    if (step->number != number)
        *step = (struct ch__shape_step){ number };
    step->calls++;
    step->ns += ns;
    shape->totals.calls++;
    shape->totals.ns += ns;
    shape->longest_ns = MAX(shape->longest_ns, ns);
    shape->buckets[MIN(bucket, CH__SHAPE_BUCKETS - 1)]++;
    shape->last_us = now_us;
}

/* Replaces the index that has gone unused longest, but never one of the same call. */
static void index_name(struct ch__shape *shape, struct base_bytes name)
{
    uint64_t hash = hash_add(0, name), call = shape->totals.calls;
    struct ch__shape_index *oldest = shape->indexes;
    for (struct ch__shape_index *at = oldest; at < shape->indexes + CH_SHAPE_INDEXES_MAX; at++) {
        if (at->call && at->hash == hash) {
            at->call = call;
            return;
        }
        if (at->call < oldest->call)
            oldest = at;
    }
    if (oldest->call == call)
        return;
    text_free(oldest->name);
    *oldest = (struct ch__shape_index){ hash, call, text_keep(name, NAME_BYTES_MAX) };
}

/* A call that has read indexes and lacked none ends the suggestion, because another index than the
 * suggested one may serve the query. But a merge's cost depends on its values, so a cheap one does
 * not end the suggestion of a wasteful one. A cut or escaped entry would describe the wrong index,
 * so an entry is kept whole or not at all. */
static void missing_note(struct ch__shape *shape, const struct ch_query_call *call)
{
    struct base_bytes missing = call->missing;
    if (!missing.len &&
        (call->code != BASE_OK || !call->index_count || (call->merges && shape->merges)))
        return;
    shape->merges = call->merges;
    shape->missing_us = shape->last_us;
    if (base_bytes_eq(missing, shape->missing))
        return;
    text_free(shape->missing);
    bool whole = missing.len && missing.len <= CH_MISSING_MAX && base_is_utf8(missing);
    shape->missing = whole ? text_copy(missing) : BASE_BYTES_EMPTY;
}

void ch_query_record(struct ch_env *env, const struct ch_query_call *call)
{
    struct ch__query_stats *stats = ch__query_stats(env);
    int64_t now_us = ch_wall_us(env);
    struct ch__shape *shape = shape_of(stats, call, now_us);

    time_count(shape, (uint64_t)MAX(call->took, 0), now_us);
    shape->rows_read += call->rows_read;
    shape->rows_returned += call->rows_returned;
    shape->in_memory_calls += call->in_memory;
    if (call->code != BASE_OK) {
        shape->totals.errors++;
        shape->last_error = call->code;
    }
    missing_note(shape, call);
    for (size_t i = 0; i < call->index_count; i++) {
        const struct ch_query_index *index = &call->indexes[i];
        index_name(shape, index->name);
        if (index->id)
            use_note(stats, ch_query_index_key(call->project, call->database, index), ch_now(env));
    }
    if (ch_spans()) {
        struct ch_trace *trace = &ch_context_current()->trace;
        base_buf_set(&trace->shape, shape->text);
        trace->shape_id = shape->id;
    }
}
