/* ended.c: see ended.h and txlayer/ended.h. Two ended ranges are disjoint, or one contains the
 * other. The row keeps only the outer one. */
#include "ended.h"

#include "base/codec.h"
#include "chassis/env.h"
#include "stored.h"

#define ROWS_START BASE_BYTES_LIT("\2")

static bool is_before_end(struct base_bytes key, struct base_bytes end)
{
    return !end.len || base_bytes_cmp(key, end) < 0;
}

static bool has(struct txn_range range, struct base_bytes key)
{
    return base_bytes_cmp(range.start, key) <= 0 && is_before_end(key, range.end);
}

const struct txn_range *txn_ended_find(const struct txn_ended *ended, struct base_bytes key)
{
    for (size_t i = 0; i < ended->count; i++)
        if (has(ended->ranges[i], key))
            return &ended->ranges[i];
    return NULL;
}

/* ---- reading ---- */

struct txn_key txn_ended_key(void)
{
    return (struct txn_key){ .key = TXN__ENDED_KEY };
}

struct base_status txn__ended_decode(struct base_bytes value, struct base_arena *arena,
                                     struct txn_ended *ended)
{
    struct base_bytes current = txn__stored_key(arena, ended->generation, ROWS_START);
    while (value.len) {
        struct txn_range range = { 0 };
        if (!base_take_lenbytes(&value, &range.start) || !base_take_lenbytes(&value, &range.end) ||
            base_bytes_cmp(range.start, BASE_BYTES_LIT("\1")) < 0)
            return base_status_make(BASE_DATA_LOSS, "the database's ended ranges do not decode");
        /* A recovery may lose the commit that ended a generation, and keep this row (E7). */
        if (has(range, current))
            continue;
        BASE_GROW(arena, ended->ranges, ended->count);
        ended->ranges[ended->count++] = range;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status stored_get(struct txn_client *client, const char *database,
                                              uint64_t timestamp, ch_time deadline,
                                              struct base_arena *arena, struct txn_ended *ended)
{
    const struct txn_key key = { .key = TXN__ENDED_KEY };
    struct txn_generation generation = { 0 };
    struct txn_value row;
    *ended = (struct txn_ended){ 0 };
    BASE_TRY(txn_get(client, database, timestamp, &key, 1, deadline, arena, &row, &ended->read_at));
    BASE_TRY(txn_generation_get(client, database, ended->read_at, deadline, &generation));
    ended->generation = generation.id;
    return txn__ended_decode(row.found ? row.value : BASE_BYTES_EMPTY, arena, ended);
}

struct base_status txn_ended_get(struct txn_client *client, const char *database,
                                 uint64_t timestamp, ch_time deadline, struct base_arena *arena,
                                 struct txn_ended *ended)
{
    BASE_TRY(stored_get(client, database, timestamp, deadline, arena, ended));
    struct txn_range own = { txn__stored_key(arena, ended->generation, ROWS_START),
                             txn__stored_key(arena, ended->generation, BASE_BYTES_LIT("\xff")) };
    size_t kept = 0, skip = ended->generation ? TXN__PREFIX_BYTES : 0;
    for (size_t i = 0; i < ended->count; i++) {
        struct base_bytes start = ended->ranges[i].start, end = ended->ranges[i].end, prefix;
        if (has(own, start) && base_take_bytes(&start, skip, &prefix) &&
            base_take_bytes(&end, skip, &prefix))
            ended->ranges[kept++] = (struct txn_range){ start, end };
    }
    ended->count = kept;
    return BASE_STATUS_OK;
}

bool txn__ended_narrow(const struct txn_ended *ended, struct txn_scan *scan)
{
    for (size_t i = 0; i < ended->count; i++) {
        struct txn_range range = ended->ranges[i];
        if (has(range, scan->start) && !range.end.len)
            return false;
        if (has(range, scan->start))
            scan->start = range.end;
        else if (has((struct txn_range){ scan->start, scan->end }, range.start))
            scan->end = range.start;
    }
    return is_before_end(scan->start, scan->end);
}

struct base_status txn_scan_live(struct txn_client *client, const char *database,
                                 uint64_t timestamp, const struct txn_scan *scan, ch_time deadline,
                                 struct base_arena *arena, struct txn_page *page)
{
    struct txn_ended ended;
    struct txn_scan part = *scan;
    if (scan->descending)
        return txn_scan(client, database, timestamp, scan, deadline, arena, page);
    BASE_TRY(txn_ended_get(client, database, timestamp, deadline, arena, &ended));
    if (!txn__ended_narrow(&ended, &part)) {
        *page = (struct txn_page){ .read_at = ended.read_at, .common.unread = true };
        return BASE_STATUS_OK;
    }
    BASE_TRY(txn_scan(client, database, ended.read_at, &part, deadline, arena, page));
    if (!page->more && !base_bytes_eq(part.end, scan->end)) {
        page->more = true;
        page->next = part.end;
    }
    return BASE_STATUS_OK;
}

/* ---- writing ---- */

static void put_range(struct base_buf *out, struct txn_range range, size_t *count)
{
    base_buf_put_lenbytes(out, range.start);
    base_buf_put_lenbytes(out, range.end);
    ++*count;
}

/* Returns the number of ranges. */
static size_t encode_with(const struct txn_ended *ended, struct txn_range range,
                          struct base_buf *out)
{
    const struct txn_range *around = txn_ended_find(ended, range.start);
    size_t i = 0, count = 0;
    if (around && range.end.len && !is_before_end(around->end, range.end))
        range = *around;
    for (; i < ended->count && base_bytes_cmp(ended->ranges[i].start, range.start) < 0; i++)
        put_range(out, ended->ranges[i], &count);
    put_range(out, range, &count);
    for (; i < ended->count; i++)
        if (!has(range, ended->ranges[i].start))
            put_range(out, ended->ranges[i], &count);
    return count;
}

struct base_status txn__ended_add(struct txn_client *client, const char *database,
                                  const struct txn_ended *ended, struct txn_range range,
                                  struct txn_key read, ch_time deadline, bool *done)
{
    struct ch_env *env = txn__generations_of(client)->env;
    struct base_buf value = { 0 };
    size_t count = encode_with(ended, range, &value);
    uint64_t id[2] = { ch_random(env), ch_random(env) }, at;
    const struct txn_key reads[] = { read, { .key = TXN__ENDED_KEY } };
    const struct txn_write write = { .key.key = TXN__ENDED_KEY, .value = base_buf_bytes(&value) };
    const struct txn_commit commit = { .read_timestamp = ended->read_at,
                                       .read_keys = reads,
                                       .read_key_count = 2,
                                       .writes = &write,
                                       .write_count = 1,
                                       .idempotency_id = base_bytes(id, sizeof(id)),
                                       .frees = true,
                                       .stays_deleted = true };
    struct base_status status = BASE_STATUS_OK;
    *done = false;
    if (count <= TXN_ENDED_MAX) {
        status = txn_commit(client, database, &commit, deadline, &at);
        *done = !base_failed(status);
    }
    base_buf_free(&value);
    return status;
}

struct base_status txn_prefix_end(struct txn_client *client, const char *database,
                                  struct base_bytes prefix, struct txn_key read, uint64_t read_at,
                                  ch_time deadline, bool *done)
{
    struct base_arena arena = { 0 };
    struct base_buf end = { 0 };
    struct txn_ended ended;
    bool bounded = base_prefix_end(prefix, &end);
    BASE_ASSERT(bounded && prefix.len >= 2 && prefix.data[0] > 1 && prefix.data[0] < 0xff);
    *done = false;
    struct base_status status = stored_get(client, database, read_at, deadline, &arena, &ended);
    struct txn_range range = { txn__stored_key(&arena, ended.generation, prefix),
                               txn__stored_key(&arena, ended.generation, base_buf_bytes(&end)) };
    if (!base_failed(status))
        status = txn__ended_add(client, database, &ended, range, read, deadline, done);
    base_buf_free(&end);
    base_arena_free(&arena);
    return status;
}
