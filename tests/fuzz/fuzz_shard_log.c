/* A damaged entry or snapshot of a shard's log is refused as data loss, or decodes into parts of
 * itself. The reader that only skips transactions agrees with the one that decodes them. */
#include "fuzz.h"
#include "memory/entry.h"

static struct base_arena arena;
static struct base_buf first_piece; /* the entry before the damaged one; may be empty */

static bool is_accepted(struct base_status status)
{
    BASE_ASSERT(status.code == BASE_OK || status.code == BASE_DATA_LOSS);
    return base_status_drop(status) == BASE_OK;
}

static bool try_commits(struct base_bytes body)
{
    struct txn__logged *commits;
    struct base_bytes rest = body, id;
    size_t count = 0, skipped = 0;
    uint64_t timestamp;
    bool accepted = is_accepted(txn__body_decode(body, &arena, &commits, &count));
    fuzz_check_arena(&arena, body.len);
    for (; rest.len; skipped++) {
        if (!txn__body_skip(&rest, &timestamp, &id)) {
            BASE_ASSERT(!accepted);
            return false;
        }
        if (!accepted)
            continue;
        const struct txn__logged *commit = &commits[skipped];
        BASE_ASSERT(commit->timestamp == timestamp && base_bytes_eq(commit->id, id));
        for (size_t i = 0; i < commit->write_count; i++) {
            fuzz_check_within(commit->writes[i].key, body);
            fuzz_check_within(commit->writes[i].value, body);
        }
    }
    BASE_ASSERT(accepted && skipped == count);
    return true;
}

static bool try_entry(struct base_bytes bytes)
{
    struct txn__pieces pieces = { 0 };
    struct txn__taken taken;
    if (first_piece.len)
        BASE_ASSERT(is_accepted(txn__entry_take(&pieces, 1, base_buf_bytes(&first_piece), &taken)));
    bool accepted = is_accepted(txn__entry_take(&pieces, 2, bytes, &taken)) &&
                    fuzz_exact(base_buf_bytes(&taken.commits), try_commits);
    base_buf_free(&taken.commits);
    base_buf_free(&taken.steps);
    txn__pieces_drop(&pieces);
    return accepted;
}

static void entry_put(const struct txn__zones *zones, struct base_buf *out)
{
    struct base_bytes text = BASE_BYTES_LIT("text");
    struct txn__logged_write writes[] = { { false, text, text, text }, { true, text, text } };
    struct txn__entry entry = { .term = 1, .zones = zones, .steps = fuzz_below(2) };
    struct base_buf body = { 0 };
    for (size_t n = fuzz_below(4); n > 0; n--)
        txn__logged_encode(&(struct txn__logged){ text, text, n, writes, fuzz_below(3) }, &body);
    if (entry.steps)
        txn__body_add_steps(&body, text);
    entry.body = base_buf_keep(&arena, &body);
    entry.compressed = fuzz_below(2);
    if (fuzz_below(4) == 0) {
        struct txn__entry first = entry;
        first.more = true;
        first.body.len = fuzz_below(entry.body.len);
        txn__entry_encode(&first, &first_piece);
        entry.body = base_bytes(entry.body.data + first.body.len, entry.body.len - first.body.len);
    }
    txn__entry_encode(&entry, out);
}

static bool try_snapshot(struct base_bytes bytes)
{
    struct txn__image image;
    struct txn__zones zones;
    if (!is_accepted(txn__image_decode(bytes, &image, &zones)))
        return false;
    fuzz_check_within(image.agreed, bytes);
    fuzz_check_within(image.ids, bytes);
    BASE_ASSERT(image.ids.len % TXN__ID_RECORD == 0 && zones.count <= TXN__ZONES_MAX);
    for (size_t i = 0; i < zones.count; i++)
        BASE_ASSERT(memchr(zones.at[i].name, 0, TXN__ZONE_NAME_MAX) &&
                    memchr(zones.at[i].server, 0, TXN__TARGET_MAX));
    return true;
}

static void snapshot_put(const struct txn__zones *zones, struct base_buf *out)
{
    txn__image_encode(&(struct txn__image){ 1, 2, 3, zones, base_bytes("ab", fuzz_below(3)) }, out);
    base_buf_put(out, (uint8_t[TXN__ID_RECORD]){ 1 }, TXN__ID_RECORD);
}

static bool one_round(void)
{
    struct txn__zones zones = { fuzz_below(TXN__ZONES_MAX + 1) };
    struct base_buf bytes = { 0 };
    for (size_t i = 0; i < zones.count; i++)
        zones.at[i] = (struct txn__zone){ "zone", "127.0.0.1:1", 300, true, 1, fuzz_below(2) };
    bool is_entry = fuzz_below(4);
    bool (*try)(struct base_bytes) = is_entry ? try_entry : try_snapshot;
    (is_entry ? entry_put : snapshot_put)(&zones, &bytes);
    BASE_ASSERT(try(base_buf_bytes(&bytes)));
    bool accepted = fuzz_try_damaged(&bytes, try);
    base_buf_free(&first_piece);
    base_arena_free(&arena);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
