/* groups.c: see groups.h. */
#include "groups.h"

#include <stdio.h>

#include "memory/database.h"

enum { SHARDS = 4, WORDS_MAX = 8 };

uint32_t shard_number(uint32_t nth)
{
    return (txn__shard_of(BASE_BYTES_LIT("db"), SHARDS) + nth) % SHARDS;
}

void move(const char *start, const char *end, uint32_t nth)
{
    OK(txn_move(client, "db", base_bytes_str(start), base_bytes_str(end), shard_number(nth),
                soon()));
}

void spread_abc(void)
{
    rest(20 * CH_S); /* the servers share out the shards */
    move("b", "c", 1);
    move("c", "", 2);
}

static struct txn_key key_at(const char *text)
{
    return (struct txn_key){ base_bytes(text, *text != '*'),
                             base_bytes(text, strcspn(text, " =.")) };
}

static size_t keys_in(const char *text, struct txn_key *keys)
{
    size_t count = 0;
    for (; *text; text += strspn(text, " ")) {
        keys[count++] = key_at(text);
        text += strcspn(text, " ");
    }
    return count;
}

/* Between two keys of one group it is that group's. */
static bool range_in(const char *text, struct txn_range *range)
{
    const char *dots = strstr(text, "..");
    if (dots)
        *range = (struct txn_range){ key_at(text).key, base_bytes_str(dots + 2),
                                     base_bytes(text, text[0] == dots[2]) };
    return dots;
}

struct base_status commit(uint64_t id, const char *reads, uint64_t read_at, const char *writes,
                          uint64_t *at)
{
    uint64_t id_bytes[2] = { id, id ? 0 : ++next_id };
    struct txn_key read_keys[WORDS_MAX], keys[WORDS_MAX];
    struct txn_write all[WORDS_MAX];
    struct txn_range range;
    struct txn_commit commit = { .read_timestamp = read_at,
                                 .read_keys = read_keys,
                                 .read_ranges = &range,
                                 .read_range_count = range_in(reads, &range),
                                 .writes = all,
                                 .write_count = keys_in(writes, keys),
                                 .idempotency_id = base_bytes(id_bytes, sizeof(id_bytes)),
                                 .repeated = &was_repeated };
    commit.read_key_count = commit.read_range_count ? 0 : keys_in(reads, read_keys);
    for (size_t i = 0; i < commit.write_count; i++) {
        const char *value = (const char *)keys[i].key.data + keys[i].key.len + 1;
        all[i] = (struct txn_write){ keys[i], !strcspn(value, " "),
                                     base_bytes(value, strcspn(value, " ")) };
    }
    return txn_commit(client, "db", &commit, soon(), at);
}

uint64_t present(void)
{
    uint64_t now;
    OK(txn_read_timestamp(client, "db", soon(), &now));
    return now;
}

uint64_t set(const char *writes)
{
    uint64_t at;
    OK(commit(0, "", present(), writes, &at));
    return at;
}

const char *shown(const char *text, uint64_t timestamp)
{
    static char result[1000];
    struct base_arena arena = { 0 };
    struct base_buf out = { 0 };
    struct txn_key keys[WORDS_MAX];
    struct txn_value values[WORDS_MAX];
    struct txn_range range = { 0 };
    struct txn_page page = { .more = range_in(text, &range), .read_at = timestamp };
    size_t count = page.more ? 0 : keys_in(text, keys);
    if (count)
        OK(txn_get(client, "db", timestamp, keys, count, soon(), &arena, values, NULL));
    for (size_t i = 0; i < count; i++)
        base_buf_printf(&out, " %.*s=%.*s", BASE_FMT(keys[i].key), BASE_FMT(values[i].value));
    for (struct txn_scan scan = { range.start, range.end, .limit = 2, .group = range.group };
         page.more; txn_scan_advance(&scan, &page)) {
        OK(txn_scan(client, "db", page.read_at, &scan, soon(), &arena, &page));
        for (size_t i = 0; i < page.count; i++)
            base_buf_printf(&out, " %.*s=%.*s", BASE_FMT(page.rows[i].key),
                            BASE_FMT(page.rows[i].value));
    }
    snprintf(result, sizeof(result), "%.*s", BASE_FMT(base_buf_bytes(&out)));
    base_buf_free(&out);
    base_arena_free(&arena);
    return result + (result[0] == ' ');
}

uint64_t probes(const char *name)
{
    return ch_sim_probe_count(world->sim, name);
}
