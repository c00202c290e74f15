/* test_caches.c: many shards take no more memory than four. */
#include <stdlib.h>

#include "calls.h"
#include "chassis/metrics.h"

static struct ch_env *server_env;

static void note_env(struct ch_env *started, const struct world_server *server)
{
    server_env = started;
}

/* The sum over all shards. */
static int64_t cached_bytes(void)
{
    static const char GAUGE[] = "\nstrata_txlayer_cache_bytes{";
    struct base_buf text = { 0 };
    int64_t bytes = 0;
    ch_metrics_text(server_env, &text);
    base_buf_put_u8(&text, 0);
    for (char *at = (char *)text.data; (at = strstr(at, GAUGE));) {
        at = strchr(at, '}') + 1;
        bytes += strtoll(at, NULL, 10);
    }
    base_buf_free(&text);
    return bytes;
}

enum { CACHE_BYTES = 256 << 10, VALUE_BYTES = 4 << 10 };

static CH_WAITS void fill_cache(const char *database)
{
    static const char value[VALUE_BYTES];
    for (int i = 0; i < 2 * CACHE_BYTES / VALUE_BYTES; i++) {
        uint64_t id[2] = { 1, ++next_id }, at;
        struct txn_write write = { .key = { .key = base_bytes(id, sizeof(id)) },
                                   .value = base_bytes(value, sizeof(value)) };
        struct txn_commit commit = { .writes = &write,
                                     .write_count = 1,
                                     .idempotency_id = write.key.key };
        OK(txn_commit(client, database, &commit, soon(), &at));
    }
}

static void budgets(void *arg)
{
    CH_FIBER_ENTRY();
    fill_cache("db");
    rest(10 * CH_S);
    cr_assert_gt(cached_bytes(), CACHE_BYTES * 9 / 10, "a lone database has a whole cache");
    for (int i = 0; i < 26; i++)
        fill_cache((char[]){ (char)('a' + i), 0 });
    rest(10 * CH_S);
    cr_assert(cached_bytes() > 3 * CACHE_BYTES && cached_bytes() <= 4 * CACHE_BYTES, "%d",
              (int)cached_bytes());
}

Test(caches, twelve_shards_divide_the_caches_of_four)
{
    world_on_start = note_env;
    run(budgets, 1, (const char *const[]){ "--shards=12", "--cache-bytes=256KiB", NULL });
}
