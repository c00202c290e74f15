/* compare.c: the merge join of the source and the target. See copy.h. */
#include <stdlib.h>

#include "copy.h"

enum { PAGE_BYTES = 1 << 20, FIRST_PAGE_ITEMS = 50 };

struct cursor {
    struct copy_side *side;
    struct copy_query rest;
    struct base_buf after;
    struct copy_page page;
    size_t at;
    bool ended; /* no page follows */
};

struct join {
    struct copy *copy;
    struct copy_range *range; /* NULL for a list of keys */
    struct cursor source, target;
    /* Differences go here, if it is not NULL, and both sides are read again before they count. */
    struct copy_keys *suspects;
    struct copy_item writes[COPY_PAGE_ITEMS]; /* they point into the pages */
    size_t write_count, write_bytes;
    size_t losses;             /* of the writes; see copy_is_loss */
    struct base_bytes handled; /* the last key since the last flush */
    uint64_t read, progress;   /* since the last flush */
    struct copy_digest digest; /* of what the target has at these keys after the flush */
    struct base_arena scratch;
};

/* ---- reading ---- */

void copy_page_add(struct copy_page *page, struct copy_item item)
{
    page->last = item.key;
    page->bytes += item.bytes;
    if (!item.value)
        return;
    BASE_GROW(&page->arena, page->items, page->count);
    page->items[page->count++] = item;
}

/* The join deletes what it does not find in its place, so it must not trust a server's order. */
static struct base_status order_check(const struct cursor *cursor)
{
    struct base_bytes before = cursor->rest.after;

    for (size_t i = 0; i < cursor->page.count; before = cursor->page.items[i++].key)
        if (base_bytes_cmp(before, cursor->page.items[i].key) >= 0)
            return base_status_make(BASE_INTERNAL, "%s returns keys out of order",
                                    cursor->side->address);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status page_next(struct copy *copy, struct cursor *cursor)
{
    struct copy_query *rest = &cursor->rest, query = *rest;
    struct copy_page *page = &cursor->page;
    bool limited = cursor->side->is_source;

    base_arena_reset(&page->arena);
    *page = (struct copy_page){ .arena = page->arena };
    cursor->at = 0;
    if (limited)
        query.limit = copy_pace_batch(&copy->reads, query.limit);
    if (query.key_count)
        query.limit = query.key_count = MIN(query.key_count, query.limit);
    if (limited)
        BASE_TRY(copy_wait(copy->cli->env, &copy->reads, query.limit));
    BASE_TRY(copy->api->read(copy, cursor->side, &query, page));
    BASE_TRY(order_check(cursor));
    if (limited && page->count < query.limit)
        copy_pace_return(&copy->reads, query.limit - page->count);
    if (page->count)
        rest->limit = MIN(PAGE_BYTES / (page->bytes / page->count + 1) + 1, COPY_PAGE_ITEMS);
    base_buf_set(&cursor->after,
                 query.key_count && !page->more ? query.keys[query.key_count - 1] : page->last);
    rest->after = base_buf_bytes(&cursor->after);
    for (; rest->key_count && base_bytes_cmp(*rest->keys, rest->after) <= 0; rest->keys++)
        rest->key_count--;
    cursor->ended = query.key_count ? rest->key_count == 0
                                    : !page->more || base_bytes_eq(rest->after, rest->last);
    cursor->ended |= copy->quick;
    return BASE_STATUS_OK;
}

/* ---- the join ---- */

bool copy_is_loss(const struct copy *copy, const struct copy_item *from, const struct copy_item *to)
{
    return to &&
           (!from || (copy->api->lacks_family && copy->api->lacks_family(from->value, to->value)));
}

static CH_WAITS struct base_status flush(struct join *join)
{
    struct copy *copy = join->copy;
    struct copy_set *set = join->source.rest.set;

    if (join->suspects)
        BASE_TRY(copy_keys_end(copy, join->suspects, BASE_STATUS_OK));
    if (copy_dry_run_is_over(copy, set))
        return BASE_STATUS_OK;
    if (join->write_count) {
        BASE_TRY(copy_guard_write(copy, set, join->losses));
        BASE_TRY(copy->api->write(copy, set, join->writes, join->write_count, &join->scratch));
    }
    join->losses = 0;
    for (size_t i = 0; i < join->write_count; i++)
        ++*(join->writes[i].value ? &copy->written : &copy->deleted);
    if (join->range && join->handled.len) {
        copy->read += join->read;
        copy->progress += join->progress;
        base_buf_set(&join->range->after, join->handled);
        copy_digest_merge(&set->next_digest, &join->digest);
        copy_digest_reset(&join->digest, join->digest.base_s);
    }
    join->write_count = join->write_bytes = join->handled.len = join->read = join->progress = 0;
    base_arena_reset(&join->scratch);
    return BASE_STATUS_OK;
}

/* One of the items may be NULL. */
static CH_WAITS struct base_status pair_handle(struct join *join, const struct copy_item *from,
                                               const struct copy_item *to)
{
    struct copy *copy = join->copy;
    struct base_bytes key = from ? from->key : to->key;
    struct copy_item write = from ? *from : (struct copy_item){ key, NULL, key.len };
    struct copy_set *set = join->source.rest.set;

    if (from && to && (join->source.rest.keys_only || copy->api->equal(from->value, to->value)))
        return BASE_STATUS_OK;
    if (join->suspects)
        return copy_keys_add(copy, join->suspects, key);
    if (copy->dry_run) {
        set->finding = COPY_DIFFERS;
        return BASE_STATUS_OK;
    }
    if (copy->mode == COPY_CHECK)
        return copy_obstacle(copy, copy->api->item_check(copy, set, &write, &join->scratch));
    if (copy->mode == COPY_VERIFY) {
        copy_difference(copy,
                        !from ? "only in the target"
                        : !to ? "only in the source"
                              : "differs",
                        copy->api->key_text(&join->scratch, set, key));
        return BASE_STATUS_OK;
    }
    if (join->write_count == COPY_PAGE_ITEMS || join->write_bytes > 2 * (size_t)PAGE_BYTES)
        BASE_TRY(flush(join));
    write.replaces = to != NULL;
    join->writes[join->write_count++] = write;
    join->write_bytes += write.bytes;
    join->losses += copy_is_loss(copy, from, to);
    return BASE_STATUS_OK;
}

/* Keeps next_digest in step with what the target has under one key. One item may be NULL. */
static void pair_digest(struct join *join, const struct copy_item *from, const struct copy_item *to)
{
    const struct copy *copy = join->copy;
    struct copy_set *set = join->source.rest.set;
    bool writes = copy->mode == COPY_WRITE && !copy->dry_run;
    const struct copy_item *left = writes ? from : to;

    if (join->range && !join->range->keys_only && left)
        copy->api->item_digest(set, left, false, &join->digest);
    if (join->range || !writes)
        return;
    if (to)
        copy->api->item_digest(set, to, true, &set->next_digest);
    if (from)
        copy->api->item_digest(set, from, false, &set->next_digest);
}

/* *item is NULL at the end. */
static CH_WAITS struct base_status peek(struct join *join, struct cursor *cursor,
                                        const struct copy_item **item)
{
    while (cursor->at == cursor->page.count && !cursor->ended) {
        BASE_TRY(flush(join));
        BASE_TRY(page_next(join->copy, cursor));
    }
    *item = cursor->at < cursor->page.count ? &cursor->page.items[cursor->at] : NULL;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status merge(struct join *join)
{
    while (!copy_dry_run_is_over(join->copy, join->source.rest.set)) {
        const struct copy_item *from, *to;

        BASE_TRY(peek(join, &join->source, &from));
        BASE_TRY(peek(join, &join->target, &to));
        if (!from && !to)
            return flush(join);
        int order = !to ? -1 : !from ? 1 : base_bytes_cmp(from->key, to->key);

        BASE_TRY(pair_handle(join, order <= 0 ? from : NULL, order >= 0 ? to : NULL));
        pair_digest(join, order <= 0 ? from : NULL, order >= 0 ? to : NULL);
        join->handled = order <= 0 ? from->key : to->key;
        join->target.at += order >= 0;
        if (order > 0)
            continue;
        join->source.at++;
        join->read++;
        join->progress += join->copy->api->progress_in_bytes ? from->bytes : 1;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status join_run(struct copy *copy, struct copy_query query,
                                            struct copy_range *range, struct copy_keys *suspects)
{
    bool alone = query.set->target_lacks || copy->mode == COPY_CHECK;
    struct join join = { .copy = copy,
                         .range = range,
                         .source = { &copy->source, query },
                         .target = { &copy->target, query, .ended = alone },
                         .suspects = suspects,
                         .digest = { .base_s = query.set->next_digest.base_s } };
    struct cursor *both[] = { &join.source, &join.target };

    for (int i = 0; i < 2; i++) { /* The range's own bound moves. */
        base_buf_set(&both[i]->after, query.after);
        both[i]->rest.after = base_buf_bytes(&both[i]->after);
    }
    struct base_status status = merge(&join);

    for (int i = 0; i < 2; i++) {
        base_buf_free(&both[i]->after);
        base_arena_free(&both[i]->page.arena);
    }
    base_arena_free(&join.scratch);
    copy_digest_reset(&join.digest, 0);
    return status;
}

/* --verify and a dry run read a difference twice, because an item may expire between the two sides'
 * reads. */
struct base_status copy_range_compare(struct copy *copy, struct copy_range *range)
{
    struct copy_query query = { range->set, base_buf_bytes(&range->after),
                                base_buf_bytes(&range->last), .keys_only = range->keys_only,
                                .limit = FIRST_PAGE_ITEMS };
    struct copy_keys suspects = { range->set };
    bool twice = range->keys_only || copy->mode == COPY_VERIFY || copy->dry_run;

    if (!query.last.len || !base_bytes_eq(query.after, query.last))
        BASE_TRY(
            copy_keys_end(copy, &suspects, join_run(copy, query, range, twice ? &suspects : NULL)));
    range->done = !copy_dry_run_is_over(copy, range->set);
    return BASE_STATUS_OK;
}

/* ---- reading for the guards ---- */

/* *item is NULL at the end. */
static CH_WAITS struct base_status cursor_peek(struct copy *copy, struct cursor *cursor,
                                               const struct copy_item **item)
{
    while (cursor->at == cursor->page.count && !cursor->ended)
        BASE_TRY(page_next(copy, cursor));
    *item = cursor->at < cursor->page.count ? &cursor->page.items[cursor->at] : NULL;
    return BASE_STATUS_OK;
}

/* The source is read only as far as the target has keys. */
static CH_WAITS struct base_status cursors_count(struct copy *copy, struct copy_census *census,
                                                 struct cursor *source, struct cursor *target,
                                                 size_t most, struct base_arena *scratch)
{
    for (; most > 0; most--) {
        const struct copy_item *from, *to;

        BASE_TRY(cursor_peek(copy, target, &to));
        if (!to)
            break;
        BASE_TRY(cursor_peek(copy, source, &from));
        int order = from ? base_bytes_cmp(from->key, to->key) : 1;

        if (order >= 0)
            copy_census_take(copy, census, target->rest.set, order ? NULL : from, to, scratch);
        base_arena_reset(scratch);
        source->at += order <= 0;
        target->at += order >= 0;
    }
    return BASE_STATUS_OK;
}

struct base_status copy_keys_count(struct copy *copy, struct copy_census *census,
                                   struct copy_range range, size_t most)
{
    struct copy_query query = { .set = range.set,
                                .after = base_buf_bytes(&range.after),
                                .last = base_buf_bytes(&range.last),
                                .keys_only = true,
                                .limit = MIN(most, COPY_PAGE_ITEMS) };
    bool empty =
        range.set->target_lacks || (query.last.len && base_bytes_eq(query.after, query.last));
    struct cursor source = { .side = &copy->source, .rest = query };
    struct cursor target = { .side = &copy->target, .rest = query, .ended = empty };
    struct base_arena scratch = { 0 };

    /* An item that the source has expired sooner than the target is no loss. */
    if (range.set->expires) {
        target.rest.keys_only = false;
        target.rest.limit = FIRST_PAGE_ITEMS;
    }
    struct base_status status = cursors_count(copy, census, &source, &target, most, &scratch);

    base_buf_free(&source.after);
    base_buf_free(&target.after);
    base_arena_free(&source.page.arena);
    base_arena_free(&target.page.arena);
    base_arena_free(&scratch);
    return status;
}

struct base_status copy_range_digest(struct copy *copy, const struct copy_range *range)
{
    struct copy_set *set = range->set;
    struct base_buf start = copy_range_start(range);
    bool is_target = !set->digesting->is_source;
    struct cursor cursor = { .side = set->digesting,
                             .rest = { .set = set,
                                       .after = base_buf_bytes(&start),
                                       .last = base_buf_bytes(&range->last),
                                       .limit = FIRST_PAGE_ITEMS },
                             .ended = is_target && set->target_lacks };
    const struct copy_item *item;
    struct base_status status;

    for (;; cursor.at++) {
        status = cursor_peek(copy, &cursor, &item);
        if (base_failed(status) || !item)
            break;
        copy->api->item_digest(set, item, false, &set->found);
        if (is_target && !set->read_whole)
            copy->api->item_digest(set, item, false, &set->next_digest);
    }
    base_buf_free(&cursor.after);
    base_arena_free(&cursor.page.arena);
    return status;
}

/* ---- lists of keys ---- */

size_t copy_keys_sort(struct base_bytes *keys, size_t count)
{
    size_t kept = 0;

    if (count)
        qsort(keys, count, sizeof(*keys), base_bytes_order);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !base_bytes_eq(keys[kept - 1], keys[i]))
            keys[kept++] = keys[i];
    return kept;
}

struct base_status copy_keys_end(struct copy *copy, struct copy_keys *keys,
                                 struct base_status status)
{
    struct copy_query query = { keys->set, .keys = keys->keys,
                                .key_count = copy_keys_sort(keys->keys, keys->count),
                                .limit = FIRST_PAGE_ITEMS };

    if (!base_failed(status) && query.key_count)
        status = join_run(copy, query, NULL, NULL);
    base_arena_free(&keys->arena);
    keys->count = 0;
    return status;
}

struct base_status copy_keys_add(struct copy *copy, struct copy_keys *keys, struct base_bytes key)
{
    keys->keys[keys->count++] = base_bytes_dup(&keys->arena, key);
    return keys->count < COPY_PAGE_ITEMS ? BASE_STATUS_OK
                                         : copy_keys_end(copy, keys, BASE_STATUS_OK);
}
