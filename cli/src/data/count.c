/* count.c: see count.h. */
#include "count.h"

enum { DELAY_MS = 500 };

/* `kind` NULL: all. */
static CH_WAITS struct base_status kind_count(struct cli_db *db, const struct base_bytes *kind,
                                              int64_t *sum)
{
    struct base_buf gql = { 0 };
    qry_entity *numbers;

    base_buf_put_str(&gql, kind ? "SELECT COUNT(*) FROM `" : "SELECT COUNT(*)");
    for (size_t i = 0; kind && i < kind->len; i++)
        base_buf_printf(&gql, "%s%c", strchr("`\\", kind->data[i]) ? "\\" : "", kind->data[i]);
    base_buf_put_str(&gql, kind ? "`" : "");
    BASE_TRY(cli_db_aggregate(db, base_buf_keep_str(&db->cli->arena, &gql), &numbers));
    *sum += numbers->n_properties ? numbers->properties[0]->value->integer_value : 0;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status all_count(struct cli_count *count)
{
    const char **spaces = &count->name_space;
    size_t space_count = 1;
    int64_t sum = 0;

    if (!count->name_space)
        BASE_TRY(cli_db_namespaces(&count->db, NULL, &spaces, &space_count));
    for (size_t i = 0; i < space_count; i++) {
        count->db.name_space = spaces[i];
        for (size_t k = 0; k == 0 || k < count->kinds.count; k++)
            BASE_TRY(
                kind_count(&count->db, count->kinds.count ? &count->kinds.names[k] : NULL, &sum));
    }
    count->total = sum;
    return BASE_STATUS_OK;
}

static void count_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct cli_count *count = arg;
    struct ch_env *env = count->db.cli->env;

    if (ch_sleep_until(env, ch_in(env, DELAY_MS * CH_MS)) != CH_CANCELLED)
        base_status_drop(all_count(count));
    base_arena_free(&count->db.page);
}

void cli_count_start(struct cli_count *count, const struct cli_db *db)
{
    count->db = *db;
    count->db.page = (struct base_arena){ 0 };
    ch_gate_init(&count->gate, db->cli->env, "count");
    base_status_drop(ch_gate_spawn(&count->gate, "count", count_run, count));
}

void cli_count_stop(struct cli_count *count)
{
    if (count->db.cli)
        ch_gate_stop(&count->gate);
    count->db.cli = NULL;
}
