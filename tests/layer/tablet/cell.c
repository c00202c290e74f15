/* cell.c: see cell.h. */
#include "cell.h"

#include <stdio.h>
#include <stdlib.h>

#include "cell_store.h"
#include "chassis/fault.h"
#include "chassis/service.h"
#include "chassis/version.h"
#include "compactor/compactor.h"
#include "master/master.h"
#include "metadata/metadata.h"
#include "server/server.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "row_calls.h"

#define NAMES_ADDRESS "10.0.0.2:7000"

bool cell_draws_thresholds;

static int node_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct cell_node *node = arg;
    struct ch_service_args args = { .def = node->def, .argc = node->argc, .argv = node->argv };
    return ch_service_main(env, &args);
}

void cell_start(struct cell_node *node)
{
    if (ch_sim_running(node->node))
        return;
    struct ch_env *env = node->env = ch_sim_start(node->node, node_main, node);
    /* A dead server's log is sorted in as many rounds as a large one. */
    struct base_status status = ch_fault_set(env, "tablet_sort_round", "fail@0.02");
    BASE_ASSERT(!base_failed(status));
    /* A small table seldom gives a query's read a reason to pause. */
    if (cell_draws_thresholds)
        status = ch_fault_set(env, "tablet_direct_read_pause", "fail@0.05");
    BASE_ASSERT(!base_failed(status));
}

static void node_init(struct cell *cell, struct cell_node *node, const struct ch_service_def *def,
                      const char *kind, int subnet, size_t i, const char *const *extra)
{
    node->cell = cell;
    node->def = def;
    snprintf(node->name, sizeof(node->name), "%s%zu", kind, i);
    snprintf(node->host, sizeof(node->host), "10.0.%d.%zu", subnet, 10 + i);
    snprintf(node->address, sizeof(node->address), "%s:7000", node->host);
    snprintf(node->task, sizeof(node->task), "%s/%zu", kind, i);
    node->node = ch_sim_node(cell->sim, node->name, node->host);
    const char *flags[] = { kind,
                            "--listen",
                            node->address,
                            "--names",
                            NAMES_ADDRESS,
                            "--task",
                            node->task,
                            "--cell",
                            "local",
                            "--log-level",
                            getenv("STRATA_TEST_LOG") ? getenv("STRATA_TEST_LOG") : "error" };
    for (size_t f = 0; f < sizeof(flags) / sizeof(flags[0]); f++)
        node->argv[node->argc++] = (char *)flags[f];
    for (size_t e = 0; extra && extra[e]; e++)
        node->argv[node->argc++] = (char *)extra[e];
    char path[64];
    snprintf(path, sizeof(path), "/local/%s/%zu", kind, i);
    names_double_publish(cell->names, path, node->address, true);
    cell_start(node);
}

/* The greatest sizes are far below the defaults too, or a small table would never have a file. */
static void draw_flags(struct cell *cell, const char **flags)
{
    static const struct {
        const char *name;
        size_t least, most;
    } sizes[] = {
        { "memtable-bytes", 2 << 10, 64 << 10 },     { "log-segment-bytes", 8 << 10, 1 << 20 },
        { "block-cache-bytes", 8 << 10, 16 << 20 },  { "in-memory-bytes", 2 << 10, 1 << 20 },
        { "index-cache-bytes", 2 << 10, 1 << 20 },   { "compactor-bytes", 1 << 10, 1 << 20 },
        { "tablet-split-bytes", 16 << 10, 1 << 30 },
    };
    ch_sim_draw_thresholds(cell->sim);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++)
        flags[i] = base_arena_printf(&cell->flags, "--%s=%zu", sizes[i].name,
                                     ch_sim_threshold(ch_sim_tester_env(cell->sim), sizes[i].name,
                                                      sizes[i].least, sizes[i].most));
}

void cell_set_level(struct cell *cell, uint32_t level)
{
    BASE_ASSERT(level >= CH_LEVEL_FLOOR && level <= ch_program_level());
    cell->level = level;
    names_double_level(cell->names, "local", level);
}

struct cell *cell_new(uint64_t seed, size_t servers, size_t masters, const char *const *extra)
{
    struct cell *cell = calloc(1, sizeof(*cell));
    cell->sim = ch_sim_new(seed);
    size_t given = 0;
    for (; extra && extra[given] && given < 7; given++)
        cell->extra[given] = extra[given];
    if (cell_draws_thresholds)
        draw_flags(cell, cell->extra + given);
    cell->names = names_double_new();
    cell_set_level(cell, ch_program_level());
    cell->names_node = names_double_node(cell->names, cell->sim, NAMES_ADDRESS);
    cell_store_new(cell);
    cell->server_count = servers;
    cell->master_count = masters;
    for (size_t i = 0; i < masters; i++)
        node_init(cell, &cell->masters[i], &tab_tabletmaster_def, "tabletmaster", 2, i, NULL);
    for (size_t i = 0; i < servers; i++)
        node_init(cell, &cell->servers[i], &tab_tabletserver_def, "tabletserver", 1, i,
                  cell->extra);
    node_init(cell, &cell->compactor, &tab_compactor_def, "compactor", 4, 0, NULL);
    return cell;
}

static void stop_node(struct cell_node *node)
{
    ch_sim_pause(node->node, false);
    if (ch_sim_running(node->node))
        ch_sim_stop(node->node);
}

void cell_free(struct cell *cell)
{
    for (size_t i = 0; i < cell->master_count; i++)
        stop_node(&cell->masters[i]);
    for (size_t i = 0; i < cell->server_count; i++)
        stop_node(&cell->servers[i]);
    stop_node(&cell->compactor);
    ch_sim_stop(cell->names_node);
    ch_sim_free(cell->sim);
    names_double_free(cell->names);
    cell_store_free(cell);
    base_arena_free(&cell->flags);
    free(cell);
}

struct ch_naming *cell_naming(struct cell *cell)
{
    return ch_naming_new(ch_sim_tester_env(cell->sim), NAMES_ADDRESS);
}

struct tab_client *cell_client(struct cell *cell, struct ch_naming *naming)
{
    struct tab_client_options options = { .naming = naming, .target = "/local/tabletserver" };
    return tab_client_new(ch_sim_tester_env(cell->sim), &options);
}

struct tab_client *cell_client_of(struct cell *cell, size_t server)
{
    struct tab_client_options options = { .target = cell->servers[server].address };
    return tab_client_new(ch_sim_tester_env(cell->sim), &options);
}

ch_time cell_in(struct cell *cell, ch_time ns)
{
    return ch_sim_now(cell->sim) + ns;
}

/* ---- requests ---- */

struct base_status cell_make_table(struct tab_client *client, struct ch_env *env, int max_versions)
{
    struct tab_family_def families[] = { { "f", max_versions }, { "g", max_versions } };
    return tab_ensure_table(client, CELL_INSTANCE, "t", families, 2, ch_in(env, 30 * CH_S));
}

struct base_status cell_set(struct tab_client *client, const char *row, const char *qualifier,
                            int64_t timestamp_us, struct base_bytes value, ch_time deadline)
{
    Google__Bigtable__V2__MutateRowRequest request = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT,
                                   *mutations = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;
    request.table_name = ch_data_str(CELL_TABLE);
    request.row_key = ch_data_str(row);
    request.n_mutations = 1;
    request.mutations = &mutations;
    mutation.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation.set_cell = &set;
    set.family_name = ch_data_str("f");
    set.column_qualifier = ch_data_str(qualifier);
    set.timestamp_micros = timestamp_us;
    set.value = ch_data_of(value);
    return tab_mutate_row(client, &request, deadline);
}

struct base_status cell_increment(struct tab_client *client, const char *row, const char *qualifier,
                                  int64_t amount, ch_time deadline, int64_t *result)
{
    struct base_arena arena = { 0 };
    Google__Bigtable__V2__ReadModifyWriteRowRequest request =
        GOOGLE__BIGTABLE__V2__READ_MODIFY_WRITE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__ReadModifyWriteRule
        rule = GOOGLE__BIGTABLE__V2__READ_MODIFY_WRITE_RULE__INIT,
        *rules = &rule;
    struct tab_row found;
    request.table_name = ch_data_str(CELL_TABLE);
    request.row_key = ch_data_str(row);
    request.n_rules = 1;
    request.rules = &rules;
    rule.family_name = ch_data_str("f");
    rule.column_qualifier = ch_data_str(qualifier);
    rule.rule_case = GOOGLE__BIGTABLE__V2__READ_MODIFY_WRITE_RULE__RULE_INCREMENT_AMOUNT;
    rule.increment_amount = amount;
    struct base_status status = read_modify_write_row(client, &request, deadline, &arena, &found);
    if (!base_failed(status) && result && found.cell_count == 1 && found.cells[0].value.len == 8)
        *result = (int64_t)base_get_be64(found.cells[0].value.data);
    base_arena_free(&arena);
    return status;
}

struct base_status cell_set_if_empty(struct tab_client *client, const char *row,
                                     struct base_bytes value, ch_time deadline, bool *was_empty)
{
    Google__Bigtable__V2__CheckAndMutateRowRequest request =
        GOOGLE__BIGTABLE__V2__CHECK_AND_MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT,
                                   *mutations = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;
    bool matched = false;
    request.table_name = ch_data_str(CELL_TABLE);
    request.row_key = ch_data_str(row);
    request.n_false_mutations = 1;
    request.false_mutations = &mutations;
    mutation.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation.set_cell = &set;
    set.family_name = ch_data_str("f");
    set.column_qualifier = ch_data_str("log");
    set.value = ch_data_of(value);
    struct base_status status = check_and_mutate_row(client, &request, deadline, &matched);
    *was_empty = !matched;
    return status;
}

struct base_status cell_read_row(struct tab_client *client, const char *row, ch_time deadline,
                                 struct base_arena *arena, struct tab_row **found)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__RowSet set = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
    ProtobufCBinaryData key = ch_data_str(row);
    size_t count;
    request.table_name = ch_data_str(CELL_TABLE);
    request.rows = &set;
    set.n_row_keys = 1;
    set.row_keys = &key;
    struct base_status status = tab_read_all(client, &request, deadline, arena, found, &count);
    if (!base_failed(status) && count == 0)
        *found = NULL;
    return status;
}

struct base_status cell_read_all(struct tab_client *client, bool reversed, ch_time deadline,
                                 struct base_arena *arena, struct tab_row **rows, size_t *count)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    request.table_name = ch_data_str(CELL_TABLE);
    request.reversed = reversed;
    return tab_read_all(client, &request, deadline, arena, rows, count);
}

struct base_status cell_call(struct cell *cell, size_t server, const struct ch_method *method,
                             const void *request, ch_time deadline, struct base_arena *arena,
                             void **reply)
{
    struct ch_client_options client_options = { .no_retry = true };
    struct ch_client *client =
        ch_client_new(ch_sim_tester_env(cell->sim), cell->servers[server].address, &client_options);
    struct ch_call_options options = { .deadline = deadline, .no_retry = true };
    struct base_status status = ch_client_call(client, method, request, &options, arena, reply);
    ch_client_free(client);
    return status;
}

struct base_status cell_split(struct cell *cell, const char *row, ch_time patience)
{
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    Strata__Tablet__V1__SplitTabletRequest split = STRATA__TABLET__V1__SPLIT_TABLET_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    split.table = ch_data_str(CELL_TABLE);
    split.row = ch_data_str(row);
    struct base_status status =
        cell_call(cell, 0, &methods[STRATA__TABLET__V1__TABLETMASTER__SPLIT_TABLET], &split,
                  cell_in(cell, patience), &arena, &reply);
    base_arena_free(&arena);
    return status;
}

/* ---- old data ---- */

static void restart_server_at(struct cell *cell, struct base_bytes address)
{
    for (struct cell_node *at = cell->servers; at < cell->servers + cell->server_count; at++) {
        if (!base_bytes_eq_str(address, at->address) || !ch_sim_running(at->node))
            continue;
        ch_sim_kill(at->node);
        cell_start(at);
    }
}

size_t cell_make_files_old(struct cell *cell, const char *table)
{
    struct ch_naming *naming = cell_naming(cell);
    struct tab_metadata *metadata = tab_metadata_new(ch_sim_tester_env(cell->sim), naming, "local");
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__TableMeta *schema;
    Strata__Tablet__V1__TabletMeta **tablets;
    struct tab_meta_row *rows;
    size_t count = 0, changed = 0;
    ch_time deadline = cell_in(cell, 30 * CH_S);
    struct base_status status =
        tab_meta_get_table(metadata, base_bytes_str(table), deadline, &arena, &schema, nullptr);
    if (!base_failed(status))
        status =
            tab_meta_list_tablets(metadata, schema->id, deadline, &arena, &tablets, &rows, &count);
    if (base_status_drop(status) != BASE_OK)
        count = 0;
    for (size_t t = 0; t < count; t++) {
        for (size_t i = 0; i < tablets[t]->n_files; i++) {
            Strata__Tablet__V1__SstableMeta *file = tablets[t]->files[i];
            file->checksum = 0;
            file->n_contents = 0;
            file->deleted_us = 0;
            file->row_sketch = ch_data_str("");
            file->marks = nullptr;
            BASE_ASSERT(ch_message_level(&file->base) < 5);
        }
        if (!tablets[t]->n_files ||
            base_status_drop(tab_meta_put_tablet(metadata, tablets[t], rows[t].version, false,
                                                 deadline)) != BASE_OK)
            continue;
        changed += tablets[t]->n_files;
        restart_server_at(cell, ch_bytes_of(tablets[t]->address));
    }
    base_arena_free(&arena);
    tab_metadata_free(metadata);
    ch_naming_free(naming);
    return changed;
}
