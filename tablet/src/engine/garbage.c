/* garbage.c: see garbage.h. It relies on this property of every garbage rule: if it drops a cell,
 * it also drops one that is older or has more newer versions. */
#include "garbage.h"

#include <sys/param.h>

#include "base/search.h"
#include "metadata/materialized.h"
#include "metadata/times.h"
#include "sstable/quantiles.h"
#include "sstable/sstable.h"
#include "token.h"

enum { DELETION_BYTES = 32 }; /* about as much as a small cell */

typedef Strata__Tablet__V1__SstableMeta file_meta;
typedef Strata__Tablet__V1__FamilyContents family_contents;

static double ratio(uint64_t part, uint64_t whole)
{
    return whole ? (double)part / (double)whole : 0;
}

static uint64_t plain_bytes(const file_meta *file)
{
    uint64_t bytes = file->deletions * DELETION_BYTES;
    for (size_t i = 0; i < file->n_contents; i++)
        bytes += file->contents[i]->bytes;
    return bytes;
}

static const family_contents *contents_of(const file_meta *file, uint32_t id)
{
    size_t at = BASE_SEARCH(i, file->n_contents, file->contents[i]->id < id);
    return at < file->n_contents && file->contents[at]->id == id ? file->contents[at] : NULL;
}

/* A change stays an hour longer than it can be read, because clocks differ. */
int64_t tab_changes_kept_from_us(const struct tab_schema *schema, int64_t now_us)
{
    int64_t from_us = schema->stream ? tab_stream_horizon_us(schema->stream, now_us) : INT64_MAX;
    if (schema->inner_stream)
        from_us = MIN(from_us, now_us - TAB_INNER_STREAM_HOURS * TAB_HOUR_US);
    return from_us - TAB_HOUR_US;
}

/* Tokens and changes expire as if they had a maximum age. False: the family was dropped, or the
 * change stream is off. */
static bool rule_of(const struct tab_schema *schema, uint32_t id, int64_t now_us, struct tab_gc *gc)
{
    const struct tab_family *family = tab_schema_family_by_id(schema, id);
    *gc = family ? family->gc : (struct tab_gc){ TAB_GC_AGE };
    if (id == TAB_TOKENS)
        gc->age_us = TAB_TOKEN_KEPT_S * 1000000LL;
    else if (id == TAB_CHANGES && tab_schema_records_changes(schema))
        gc->age_us = now_us - tab_changes_kept_from_us(schema, now_us);
    else
        return family != NULL;
    return true;
}

/* ---- garbage rules ---- */

struct bounds {
    const uint64_t *steps;
    size_t count;
};

/* The least part of some cells that the rule drops. If a part t of them is old enough, and all but
 * a part v have enough newer versions, then both hold for at least t - v. */
static double collected(const struct tab_gc *gc, struct bounds times, struct bounds versions,
                        int64_t now_us, bool *some)
{
    double most = 0;
    for (size_t v = 0, t = 0; v < versions.count; v++) {
        uint64_t index = (uint64_t)tab_quantile(versions.steps, v);
        while (t < times.count && tab_gc_drops(gc, index, tab_quantile(times.steps, t), now_us))
            t++;
        if (t == 0)
            continue;
        *some |= v == 0 || t == times.count; /* only the outer bounds are exact */
        most = MAX(most, ratio(t - 1, times.count - 1) - ratio(v, versions.count - 1));
    }
    return most;
}

static double collected_bytes(const family_contents *family, const struct tab_gc *gc,
                              int64_t now_us, bool gaps, bool *some)
{
    const struct bounds first = { &(uint64_t){ 0 }, 1 };
    const struct bounds versions = { family->newer_versions, family->n_newer_versions };
    const struct bounds newest = { family->newest_us, family->n_newest_us };
    const struct bounds superseded = { family->superseded_us, family->n_superseded_us };
    return (double)(family->bytes - family->superseded_bytes) *
               collected(gc, newest, first, now_us, some) +
           (double)family->superseded_bytes *
               collected(gc, superseded, gaps ? first : versions, now_us, some);
}

struct tab_garbage tab_file_garbage(const file_meta *file, const struct tab_schema *schema,
                                    int64_t now_us, bool gaps)
{
    struct tab_garbage garbage = { 0 };
    uint64_t all = plain_bytes(file);
    for (size_t i = 0; i < file->n_contents; i++) {
        const family_contents *family = file->contents[i];
        struct tab_gc gc;
        if (!rule_of(schema, family->id, now_us, &gc)) {
            garbage.dropped += ratio(family->bytes, all);
        } else if (family->bytes) {
            double bytes = collected_bytes(family, &gc, now_us, gaps, &garbage.some);
            garbage.collected += bytes / (double)all;
            if (family->id != TAB_TOKENS)
                garbage.family_max = MAX(garbage.family_max, bytes / (double)family->bytes);
        }
    }
    return garbage;
}

static bool may_have(const file_meta *file, uint32_t id)
{
    for (size_t i = 0; i < file->n_families; i++)
        if (file->families[i] == id)
            return true;
    return file->n_families == 0;
}

double tab_file_guess_expired(const file_meta *file, const struct tab_schema *schema,
                              int64_t now_us)
{
    int64_t least_us = INT64_MAX;
    for (size_t i = 0; i < schema->family_count; i++) {
        int64_t lifetime_us = tab_gc_lifetime_us(&schema->families[i].gc, UINT64_MAX);
        if (lifetime_us < 0)
            lifetime_us = tab_gc_lifetime_us(&schema->families[i].gc, 0);
        if (may_have(file, schema->families[i].id))
            least_us = MIN(least_us, lifetime_us);
    }
    if (least_us == INT64_MAX || now_us <= file->written_us)
        return 0;
    return MIN(1, ratio((uint64_t)(now_us - file->written_us), (uint64_t)least_us));
}

static int64_t end_of(int64_t timestamp_us, int64_t lifetime_us)
{
    return timestamp_us > INT64_MAX - lifetime_us ? INT64_MAX : timestamp_us + lifetime_us;
}

/* Leaves out the oldest eighth, if that is known, because a few cells may have arrived late. */
static int64_t early_us(const uint64_t *steps, size_t count)
{
    return count ? tab_quantile(steps, count / 8) : INT64_MAX;
}

struct tab_expiry tab_file_expiry(const file_meta *file, const struct tab_schema *schema,
                                  int64_t now_us)
{
    const struct tab_expiry never = { 0, INT64_MAX };
    struct tab_expiry expiry = { INT64_MAX, 0 };
    if (file->deletions || !file->n_contents)
        return never;
    for (size_t i = 0; i < file->n_contents; i++) {
        const family_contents *family = file->contents[i];
        struct tab_gc gc;
        if (!rule_of(schema, family->id, now_us, &gc) || !family->n_newest_us)
            return never;
        int64_t lifetime_us = tab_gc_lifetime_us(&gc, 0);
        if (lifetime_us == INT64_MAX || lifetime_us < 0)
            return never;
        int64_t last_us = tab_quantile(family->newest_us, family->n_newest_us - 1);
        int64_t first_us = MIN(early_us(family->newest_us, family->n_newest_us),
                               early_us(family->superseded_us, family->n_superseded_us));
        expiry.all_us = MAX(expiry.all_us, end_of(last_us, lifetime_us));
        if (family->id != TAB_TOKENS)
            expiry.from_us = MIN(expiry.from_us, end_of(first_us, lifetime_us));
        expiry.counts_versions |= tab_gc_lifetime_us(&gc, UINT64_MAX) != lifetime_us;
    }
    expiry.from_us = MAX(0, MIN(expiry.from_us, expiry.all_us));
    return expiry;
}

static bool seems_stale(const file_meta *file, uint32_t id, const struct tab_schema *schema,
                        int64_t now_us)
{
    if (id == TAB_TOKENS)
        return !tab_token_is_kept(file->written_us, now_us);
    if (id == TAB_CHANGES && schema->stream)
        return now_us - file->first_us >
               TAB_US_OF(schema->stream->config->retention_period) * 5 / 4;
    return id != TAB_ROW_DELETIONS && !tab_schema_family_by_id(schema, id);
}

bool tab_file_is_stale(const file_meta *file, const struct tab_schema *schema, int64_t now_us)
{
    for (size_t i = 0; !file->n_contents && i < file->n_families; i++)
        if (seems_stale(file, file->families[i], schema, now_us))
            return true;
    return false;
}

/* ---- garbage that another file pins ---- */

/* Both ends are included. Without cells, `first_us` is the greater one. */
struct times {
    int64_t first_us, last_us;
};

/* The outer bounds of quantiles are exact, and a column's greatest timestamp is its newest. */
static struct times times_of(const file_meta *file, uint32_t id)
{
    const struct times all = { .first_us = INT64_MIN, .last_us = INT64_MAX };
    const struct times none = { .first_us = INT64_MAX, .last_us = INT64_MIN };
    if (!file->n_contents)
        return file->group != TAB_CHANGES && may_have(file, id) ? all : none;
    const family_contents *family = contents_of(file, id);
    if (!family || !family->n_newest_us)
        return none;
    struct times times = { .first_us = tab_quantile(family->newest_us, 0),
                           .last_us = tab_quantile(family->newest_us, family->n_newest_us - 1) };
    if (family->n_superseded_us)
        times.first_us = MIN(times.first_us, tab_quantile(family->superseded_us, 0));
    return times;
}

/* Whether it pins some of the family's entries that have these times and numbers up to `seq`. */
static bool pins_times(const file_meta *file, const struct tab_family *family, struct times times,
                       uint64_t seq)
{
    if (!family->aggregate && file->seq_min >= seq)
        return false;
    struct times own = times_of(file, family->id);
    return MAX(own.first_us, times.first_us) <= MIN(own.last_us, times.last_us);
}

bool tab_file_pins_cell(const file_meta *file, const struct tab_family *family,
                        const struct tab_key *cell, struct base_bytes plain_row)
{
    const struct times time = { .first_us = cell->timestamp_us, .last_us = cell->timestamp_us };
    return pins_times(file, family, time, cell->seq) &&
           base_bytes_cmp(ch_bytes_of(file->first_row), plain_row) <= 0 &&
           base_bytes_cmp(plain_row, ch_bytes_of(file->last_row)) <= 0;
}

bool tab_file_pins(const file_meta *file, const file_meta *other, const struct tab_schema *schema)
{
    if (!tab_files_overlap(file, other))
        return false;
    for (size_t i = 0; i < schema->family_count; i++) {
        const struct tab_family *family = &schema->families[i];
        if (family->gc.kind != TAB_GC_KEEP &&
            pins_times(file, family, times_of(other, family->id), other->seq_max))
            return true;
    }
    return false;
}

/* ---- deletions ---- */

bool tab_files_overlap(const file_meta *a, const file_meta *b)
{
    return a != b && a->group != TAB_CHANGES && b->group != TAB_CHANGES &&
           base_bytes_cmp(ch_bytes_of(a->first_row), ch_bytes_of(b->last_row)) <= 0 &&
           base_bytes_cmp(ch_bytes_of(b->first_row), ch_bytes_of(a->last_row)) <= 0;
}

bool tab_file_may_hide(const file_meta *file, const file_meta *other)
{
    if (!file->deletions || file->seq_max <= other->seq_min || !tab_files_overlap(file, other))
        return false;
    for (size_t i = 0; i < file->n_contents; i++) {
        const family_contents *family = file->contents[i];
        if ((family->row_deletions || family->column_deletions || family->time_deletions) &&
            (family->id == TAB_ROW_DELETIONS || may_have(other, family->id)))
            return true;
    }
    return !file->n_contents;
}

bool tab_range_may_hide(const struct tab_range_delete *range, const file_meta *file)
{
    return file->clean_seq < range->seq && file->seq_min < range->seq &&
           file->group != TAB_CHANGES &&
           base_bytes_cmp(range->start, ch_bytes_of(file->last_row)) <= 0 &&
           (!range->end.len || base_bytes_cmp(ch_bytes_of(file->first_row), range->end) < 0);
}

uint64_t tab_file_row_deletions(const file_meta *file)
{
    const family_contents *rows = contents_of(file, TAB_ROW_DELETIONS);
    return rows ? rows->row_deletions : 0;
}

double tab_file_hides(const file_meta *file, const file_meta *other)
{
    uint64_t rows = tab_file_row_deletions(file), all = plain_bytes(other);
    double share = ratio(rows, other->rows ? other->rows : other->entries);
    if (!file->n_contents || !other->n_contents)
        return share + ratio(file->deletions - rows, other->entries);
    for (size_t i = 0; i < file->n_contents; i++) {
        const family_contents *by = file->contents[i], *of = contents_of(other, by->id);
        if (of)
            share += ratio(of->bytes, all) * MIN(1, ratio(by->row_deletions, of->rows) +
                                                        ratio(by->column_deletions, of->columns) +
                                                        ratio(by->time_deletions, of->cells));
    }
    return share;
}

double tab_file_deletions_share(const file_meta *file)
{
    return file->n_contents ? ratio(file->deletions * DELETION_BYTES, plain_bytes(file))
                            : ratio(file->deletions, file->entries);
}
