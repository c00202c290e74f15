/* txn_double_reads.c: the double's gets and scans, with the answers that it draws
 * (txn_double.h). */
#include "client/ended.h"
#include "client/mapping.h"
#include "txn_double_int.h"

struct base_status txn_read_timestamp(struct txn_client *client, const char *database,
                                      ch_time deadline, uint64_t *timestamp)
{
    struct base_status status = dawdle(client);
    *timestamp = read_at(client->store, 0);
    return status;
}

struct base_status txn__stored_get(struct txn_client *client, const char *database,
                                   uint64_t timestamp, const struct txn_key *keys, size_t count,
                                   size_t bytes_max, ch_time deadline, struct base_arena *arena,
                                   struct txn_value *values, uint64_t *at)
{
    struct double_store *store = client->store;
    struct base_status status = dawdle(client);
    if (base_failed(status))
        return status;
    *at = read_at(store, timestamp);
    store->gets++;
    store->got += count;
    store->entity_gets += count > 0 && base_bytes_starts_with(keys[0].key, BASE_BYTES_LIT("E"));
    struct draws draws = draws_of(store, database, count);
    for (size_t i = 0; i < count; i++)
        draws_mix(&draws, keys[i].key);
    /* txn_get passes SIZE_MAX, and must get all. */
    bool leaves_some = bytes_max < SIZE_MAX && draw_one_in(&draws, 4);
    size_t bytes = 0, first = count ? draw_below(&draws, count) : 0;
    for (size_t n = 0; n < count; n++) { /* backwards: in no order, says the interface */
        size_t i = count - 1 - (first + n) % count;
        const struct version *version = version_at(find(store, database, keys[i].key), *at);
        check_group(find(client->store, database, keys[i].key), keys[i].group);
        values[i] = (struct txn_value){ .unread = n > 0 && leaves_some && draw_one_in(&draws, 2) };
        if (!version || values[i].unread)
            continue;
        values[i].unread = bytes > 0 && bytes + version->len > bytes_max;
        if (values[i].unread)
            continue;
        bytes += version->len;
        values[i] = value_of(arena, version);
        if (!version->found && version->timestamp + TXN_RETENTION_S * 1000000ULL < now(store) &&
            draw_one_in(&draws, 2))
            values[i].timestamp = 0; /* the tombstone has been collected */
    }
    draw_late_reply(&draws, client->env);
    return dawdle(client);
}

struct base_status txn_get(struct txn_client *client, const char *database, uint64_t timestamp,
                           const struct txn_key *keys, size_t count, ch_time deadline,
                           struct base_arena *arena, struct txn_value *values, uint64_t *at)
{
    return txn_get_some(client, database, timestamp, keys, count, SIZE_MAX, deadline, arena, values,
                        at);
}

enum { PAGE_BYTES = 1 << 20 };

static struct base_bytes next_after(struct base_arena *arena, const struct txn_scan *scan,
                                    struct base_bytes last)
{
    uint8_t *next = base_arena_calloc(arena, last.len + 1, 1);
    memcpy(next, last.data, last.len);
    return base_bytes(next, last.len + !scan->descending);
}

static struct txn_value value_at(struct double_store *store, const char *database,
                                 struct base_bytes key, uint64_t timestamp,
                                 struct base_arena *arena)
{
    const struct version *version = version_at(find(store, database, key), timestamp);
    return version ? value_of(arena, version) : (struct txn_value){ 0 };
}

static void read_along(struct double_store *store, const char *database,
                       const struct txn_scan *scan, struct draws *draws, struct base_arena *arena,
                       struct txn_page *page)
{
    size_t bytes = 0;
    page->common = (struct txn_value){ .unread = true };
    if (store->only_scans)
        return;
    if (scan->common.len && !draw_one_in(draws, 4))
        page->common = value_at(store, database, scan->common, page->read_at, arena);
    if (scan->with_ended && (!scan->common.len || !page->common.unread)) {
        struct txn_value ended = value_at(store, database, TXN__ENDED_KEY, page->read_at, arena);
        page->ended_at = ended.found ? ended.timestamp : 0;
    }
    page->mapped_count = scan->mapping ? page->count : 0;
    if (draw_one_in(draws, 4))
        page->mapped_count = draw_below(draws, page->mapped_count + 1);
    bool leaves_some = draw_one_in(draws, 4);
    page->mapped = BASE_NEW_ARRAY(arena, struct txn_value, page->mapped_count);
    for (size_t i = 0; i < page->mapped_count; i++) {
        struct base_bytes key = txn__mapped_key(scan->mapping, page->rows[i].key, arena);
        bool unread = !key.len || i >= scan->mapping->rows_max ||
                      bytes > scan->mapping->bytes_max || (leaves_some && draw_one_in(draws, 2));
        page->mapped[i] = unread ? (struct txn_value){ .unread = true }
                                 : value_at(store, database, key, page->read_at, arena);
        bytes += page->mapped[i].value.len;
    }
    store->mapped += page->mapped_count;
}

static uint64_t held_present(struct double_store *store)
{
    uint64_t present = now(store);
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        if (store->holds[i].at && store->holds[i].at < present)
            present = store->holds[i].at;
    return present;
}

/* A walk over the rows of a scan's range, deleted ones too, in the scan's order. */
struct walk {
    struct double_row from, to;
    bool descending;
    struct double_row *row; /* NULL: the walk has left the range */
    size_t skip;            /* the bytes of a full key that name the database */
    struct base_bytes key;  /* of the row */
};

static void walk_to(struct walk *walk, struct double_row *row)
{
    bool within = row && compare_rows(row, &walk->from) >= 0 && compare_rows(row, &walk->to) < 0;
    walk->row = within ? row : NULL;
    if (within)
        walk->key = base_bytes(row->key.data + walk->skip, row->key.len - walk->skip);
}

static void walk_on(struct walk *walk)
{
    walk_to(walk, walk->descending ? RB_PREV(row_tree, NULL, walk->row)
                                   : RB_NEXT(row_tree, NULL, walk->row));
}

static struct walk walk_begin(struct double_store *store, const char *database,
                              const struct txn_scan *scan, struct base_arena *arena)
{
    struct base_buf start = { 0 }, end = { 0 };
    struct walk walk = { .descending = scan->descending, .skip = strlen(database) + 1 };
    full_key(&start, database, scan->start);
    full_key(&end, database, scan->end);
    if (scan->end.len == 0)
        end.data[end.len - 1] = 1;
    walk.from.key = base_buf_keep(arena, &start);
    walk.to.key = base_buf_keep(arena, &end);
    struct double_row *row =
        RB_NFIND(row_tree, tree_of(store), scan->descending ? &walk.to : &walk.from);
    if (scan->descending)
        row = row ? RB_PREV(row_tree, tree_of(store), row) : RB_MAX(row_tree, tree_of(store));
    walk_to(&walk, row);
    return walk;
}

static bool has_changed(const struct double_row *row, uint64_t since, uint64_t timestamp)
{
    const struct version *version = version_at(row, timestamp);
    return version && version->timestamp > since;
}

/* Takes as many rows as the limits allow. */
static struct base_status fill_page(struct double_store *store, const char *database,
                                    const struct txn_scan *scan, struct draws *draws,
                                    struct base_arena *arena, struct txn_page *page)
{
    static const struct version key_alone = { .found = true };
    struct base_bytes last = BASE_BYTES_EMPTY, prefix = BASE_BYTES_EMPTY;
    size_t bytes = 0, looked = 0;
    for (struct walk walk = walk_begin(store, database, scan, arena); walk.row; walk_on(&walk)) {
        const struct version *version = version_at(walk.row, page->read_at);
        struct base_bytes key = walk.key;
        if (scan->group.len)
            check_group(walk.row, scan->group);
        if (prefix.len && base_bytes_starts_with(key, prefix) && !draw_one_in(draws, 64))
            continue;
        if (scan->changed_since) {
            bool is_listed = has_changed(walk.row, scan->changed_since, page->read_at);
            version = is_listed || draw_one_in(draws, 64) ? &key_alone : nullptr;
        }
        if (store->looks_max && looked++ == store->looks_max) {
            page->more = true;
            page->next = next_after(arena, scan, last);
            break;
        }
        last = key;
        if (!version || !version->found)
            continue;
        if ((scan->limit && page->count == scan->limit) || bytes > PAGE_BYTES) {
            page->more = true;
            page->next = scan->bulk && !scan->descending
                             ? base_bytes_dup(arena, key)
                             : next_after(arena, scan, page->rows[page->count - 1].key);
            break;
        }
        if (store->damaged && memmem(key.data, key.len, store->damaged, strlen(store->damaged)))
            return base_status_make(BASE_DATA_LOSS, "a block is damaged");
        struct base_bytes value =
            scan->keys_only ? BASE_BYTES_EMPTY : base_bytes(version->data, version->len);
        BASE_GROW(arena, page->rows, page->count);
        page->rows[page->count++] =
            (struct txn_row){ base_bytes_dup(arena, key), base_bytes_dup(arena, value),
                              version->timestamp };
        prefix = base_prefix_of(scan->distinct, key);
        bytes += scan->count_only ? 0 : key.len + value.len;
    }
    return BASE_STATUS_OK;
}

/* Draws a bound at which the page ends early. Empty: it does not. */
static struct base_bytes draw_cut(struct double_store *store, const char *database,
                                  const struct txn_scan *scan, struct draws *draws,
                                  struct base_arena *arena)
{
    if (!draw_one_in(draws, 2))
        return BASE_BYTES_EMPTY;
    struct base_bytes near = scan->descending ? scan->end : scan->start;
    struct base_bytes far = scan->descending ? scan->start : scan->end;
    struct walk walk = walk_begin(store, database, scan, arena);
    /* Only tablets cut a range that never had a row, and only for a bulk scan or a count. A new
     * index skips its id after such a cut, so other cuts would make the ids in tests random. */
    if (!walk.row && !scan->bulk && !scan->count_only)
        return BASE_BYTES_EMPTY;
    struct base_bytes key = walk.row ? walk.key : near;
    for (size_t rows = draw_rows(draws); rows > 0 && walk.row; rows--) {
        walk_on(&walk);
        key = walk.key;
    }
    struct base_bytes cut =
        draw_one_in(draws, 8) ? base_bytes_dup(arena, far) : draw_bound(draws, key, arena);
    bool within = base_bytes_cmp(scan->start, cut) <= 0 &&
                  (!scan->end.len || base_bytes_cmp(cut, scan->end) <= 0);
    return within && !base_bytes_eq(cut, near) && TXN__KEY_LEN(cut) <= TXN_KEY_MAX + 1
               ? cut
               : BASE_BYTES_EMPTY;
}

/* A page that is cut is the whole page of a shorter range. That one rule makes short and empty
 * pages, a last page with `more`, and every kind of `next`. */
static struct base_status draw_page(struct double_store *store, const char *database,
                                    const struct txn_scan *scan, struct draws *draws,
                                    struct base_arena *arena, struct txn_page *page)
{
    struct txn_scan part = *scan;
    struct base_bytes cut = draw_cut(store, database, scan, draws, arena);
    if (cut.len)
        *(scan->descending ? &part.start : &part.end) = cut;
    BASE_TRY(fill_page(store, database, &part, draws, arena, page));
    if (cut.len && !page->more) {
        page->more = true;
        page->next = cut;
    }
    /* Like the txserver, the double mostly does not look behind a full page. */
    bool full = scan->limit && page->count == scan->limit && !draws->off;
    bool exact =
        (!scan->bulk && !scan->count_only && !scan->distinct.skip) || draw_one_in(draws, 2);
    if (full && exact && (page->more || !draw_one_in(draws, 4))) {
        page->more = true;
        page->next = next_after(arena, scan, page->rows[page->count - 1].key);
    }
    bool zeros = scan->no_timestamps && draw_one_in(draws, 2);
    for (size_t i = 0; zeros && i < page->count; i++)
        page->rows[i].timestamp = 0;
    return BASE_STATUS_OK;
}

struct base_status txn__stored_scan(struct txn_client *client, const char *database,
                                    uint64_t timestamp, const struct txn_scan *scan,
                                    ch_time deadline, struct base_arena *arena,
                                    struct txn_page *page, struct txn_value *generation)
{
    struct double_store *store = client->store;
    struct base_status status = dawdle(client);
    if (!base_failed(status) && store->kept_us && timestamp &&
        timestamp + store->kept_us < held_present(store))
        status = base_status_make(BASE_INVALID_ARGUMENT, "read timestamp is too old");
    if (base_failed(status))
        return status;
    if (store->lost && strcmp(store->lost, database) == 0)
        return base_status_make(BASE_UNAVAILABLE, "its shard has no leader");
    if (store->timeout_every && strchr(database, '/') &&
        ++store->client_scans % store->timeout_every == 0)
        return base_status_make(BASE_DEADLINE_EXCEEDED, "the scan timed out");
    BASE_ASSERT(!scan->end.len || base_bytes_cmp(scan->start, scan->end) <= 0);
    *page = (struct txn_page){ .read_at = read_at(store, timestamp) };
    if (generation)
        *generation = value_at(store, database, TXN__GENERATION_KEY, page->read_at, arena);
    store->scans++;
    store->limit_max = scan->limit > store->limit_max ? scan->limit : store->limit_max;
    struct draws draws = draws_of(store, database, scan->limit);
    draws_mix(&draws, scan->start);
    draws_mix(&draws, scan->end);
    BASE_TRY(draw_page(store, database, scan, &draws, arena, page));
    page->has_changes =
        scan->changed_since && scan->changed_since <= page->read_at && !draw_one_in(&draws, 8);
    if (scan->changed_since && !page->has_changes)
        page->count = page->more = 0;
    *(scan->count_only ? &store->counted : &store->scanned) += page->count;
    store->bulk_rows += scan->bulk ? page->count : 0;
    read_along(store, database, scan, &draws, arena, page);
    draw_late_reply(&draws, client->env);
    if (store->scan_us)
        (void)ch_sleep_until(client->env, ch_in(client->env, (ch_time)store->scan_us * CH_US));
    return dawdle(client);
}
