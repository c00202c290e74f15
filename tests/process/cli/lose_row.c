/* lose_row.c: deletes one row of a database, as a failure might, or records it as a recovery would.
 * lose_row MASTERS DATABASE LETTER: the first row from that letter on (queryapi's rows.h). With
 * "damaged" behind it, the row stays, and the range from there to the database's end is
 * recorded. The variable CELL names a cluster other than "local". */
#include <stdlib.h>

#include "base/codec.h"
#include "tablet/damage.h"
#include "tablet/tablet.h"
#include "txlayer/txlayer.h"

static int lose(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    char **argv = arg;
    struct base_arena arena = { 0 };
    const char *cell = getenv("CELL") ? getenv("CELL") : "local";
    const char *target = base_arena_printf(&arena, "/%s/txserver", cell);
    struct ch_naming *naming = ch_naming_new(env, argv[1]);
    struct txn_client *txn =
        txn_client_new(env, &(struct txn_client_options){ naming, target, true });
    struct txn_page page;
    uint64_t id[2] = { ch_random(env), ch_random(env) }, at;
    enum base_code code =
        base_status_drop(txn_scan(txn, argv[2], 0, &(struct txn_scan){ base_bytes_str(argv[3]) },
                                  ch_in(env, 60 * CH_S), &arena, &page));

    txn_client_label(txn, "lose-row");
    BASE_ASSERT(code == BASE_OK && page.count > 0);
    struct txn_commit commit = { .writes = &(struct txn_write){ { .key = page.rows[0].key }, true },
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };

    struct base_buf start = { 0 };

    base_buf_put(&start, argv[2], strlen(argv[2]) + 1);
    base_buf_put_bytes(&start, page.rows[0].key);
    struct tab_damage damage = { NULL, TAB_OWN_INSTANCE "/tables/txdata",
                                 base_buf_keep(&arena, &start),
                                 base_bytes_str(base_arena_printf(&arena, "%s\1", argv[2])),
                                 "a test says so" };

    code =
        base_status_drop(argv[4] ? tab_damage_record(naming, cell, &damage, ch_in(env, 60 * CH_S))
                                 : txn_commit(txn, argv[2], &commit, ch_in(env, 60 * CH_S), &at));
    txn_client_free(txn);
    ch_naming_free(naming);
    base_arena_free(&arena);
    return code != BASE_OK;
}

int main(int argc, char **argv)
{
    return argc >= 4 ? ch_env_run(lose, argv) : 2;
}
