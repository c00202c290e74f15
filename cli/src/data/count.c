/* count.c: see count.h. */
#include "count.h"

#include <sys/param.h>

#include "common/walk.h"

enum { DELAY_MS = 500, NAMESPACES_MAX = 100 /* that are counted one by one */ };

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

static CH_WAITS struct base_status kind_estimate(struct cli_db *db, const struct cli_source *source,
                                                 const struct base_bytes *kind, int64_t *sum)
{
    const char *statistic = kind ? "__Stat_Kind__" : "__Stat_Total__";
    DS_PB(RunQueryRequest)
    request = cli_query_new(source, BASE_BYTES_EMPTY, base_bytes_str(statistic), NULL, false, 1,
                            source->arena);
    const qry_batch *batch;
    bool more;

    if (kind)
        cli_query_filter(request.query, "kind_name", FILTER_OP(EQUAL), VALUE(STRING_VALUE),
                         source->arena)
            ->string_value = ch_data_of(*kind);
    BASE_TRY(cli_db_next(db, &request, &batch, &more));
    const qry_value *count =
        batch->n_entity_results
            ? cli_entity_get(batch->entity_results[0]->entity, BASE_BYTES_LIT("count"))
            : NULL;

    *sum += count ? count->integer_value : 0;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status all_count(struct cli_count *count)
{
    struct cli_db *db = &count->db;
    struct cli_source source = { cli_db_call_into, db, db->project, db->database, &db->cli->arena };
    struct qry_names spaces = { 0 };
    int64_t sum = 0;

    if (count->name_space)
        qry_names_add(source.arena, &spaces, base_bytes_str(count->name_space));
    else
        BASE_TRY(
            cli_source_names(&source, BASE_BYTES_EMPTY, "__namespace__", NAMESPACES_MAX, &spaces));
    for (size_t k = 0; k < MAX(count->kinds.count, 1); k++) {
        const struct base_bytes *kind = count->kinds.count ? &count->kinds.names[k] : NULL;

        if (spaces.count > NAMESPACES_MAX) {
            BASE_TRY(kind_estimate(db, &source, kind, &sum));
            continue;
        }
        for (size_t i = 0; i < spaces.count; i++) {
            db->name_space = base_bytes_cstr(source.arena, spaces.names[i]);
            BASE_TRY(kind_count(db, kind, &sum));
        }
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
