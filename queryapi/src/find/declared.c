/* declared.c: see declared.h. */
#include "declared.h"

#include <stdlib.h>

#include "chassis/log.h"
#include "chassis/version.h"
#include "query/plan.h"
#include "queryapi/emulator.h"
#include "queryapi/index_list.h"

struct qry_declared {
    struct base_arena arena;
    struct qry_index *indexes; /* the declared ones, and then the needed ones; all count as ready */
    size_t count, declared_count;
    size_t saved_count;     /* of `count`, that are in the files */
    struct ch_mutex saving; /* or an older text could replace a newer one */
    const char *needed_path;
};

/* Copies the index. */
static struct base_status index_add(struct qry_declared *declared, const struct qry_index *index,
                                    struct base_arena *scratch)
{
    struct base_arena *arena = &declared->arena;
    struct qry_index copy;
    BASE_TRY(qry_index_of_proto(qry_index_to_proto(index, scratch), scratch, &copy));
    copy = qry_index_copy(&copy, arena);
    copy.state = QRY_INDEX_READY;
    BASE_GROW(arena, declared->indexes, declared->count);
    declared->indexes[declared->count++] = copy;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status file_read(struct ch_env *env, struct qry_declared *declared,
                                             const char *path)
{
    struct base_arena scratch = { 0 };
    struct base_buf yaml = { 0 };
    struct qry_index *indexes = NULL;
    size_t count = 0;
    struct base_status status = ch_file_read_all(env, path, QRY_INDEX_FILE_MAX, &yaml);
    if (!base_failed(status))
        status = qry_index_parse_yaml(base_buf_bytes(&yaml), &scratch, &indexes, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++)
        status = index_add(declared, &indexes[i], &scratch);
    base_buf_free(&yaml);
    base_arena_free(&scratch);
    return base_status_unless(status, BASE_NOT_FOUND);
}

struct base_status qry_declared_open(struct qry_server *server)
{
    const char *dir = server->config->emulator_dir;
    if (!*dir)
        return BASE_STATUS_OK;
    struct qry_declared *declared = server->declared = base_calloc(1, sizeof(*declared));
    declared->needed_path = base_arena_printf(&declared->arena, "%s/" QRY_NEEDED_INDEXES, dir);
    BASE_TRY(file_read(server->env, declared,
                       base_arena_printf(&declared->arena, "%s/" QRY_DECLARED_INDEXES, dir)));
    declared->declared_count = declared->count;
    BASE_TRY(file_read(server->env, declared, declared->needed_path)); /* of an earlier process */
    declared->saved_count = declared->count;
    return BASE_STATUS_OK;
}

void qry_declared_free(struct qry_declared *declared)
{
    if (!declared)
        return;
    base_arena_free(&declared->arena);
    free(declared);
}

/* Returns the database's indexes, and then the declared ones. NULL: none is declared. */
static struct qry_index *with_declared(struct qry_request *request,
                                       const struct qry_definitions *definitions, size_t *count)
{
    const struct qry_declared *declared = request->server->declared;
    if (!declared || declared->declared_count == 0)
        return nullptr;
    size_t own = definitions->count;
    *count = own + declared->declared_count;
    struct qry_index *all = BASE_NEW_ARRAY(request->arena, struct qry_index, *count);
    for (size_t i = 0; i < *count; i++)
        all[i] = i < own ? definitions->indexes[i] : declared->indexes[i - own];
    return all;
}

static bool note_declared(const struct qry_query *query, const struct qry_plan *plans,
                          struct qry_missing *missing)
{
    for (size_t i = 0; i < query->conjunction_count; i++)
        for (size_t k = 0; k < plans[i].scan_count; k++) {
            const struct qry_index *used = plans[i].scans[k].index;
            /* The plan has a copy of the index. Only the database's own indexes have an id. */
            if (used && used->id == 0)
                qry_missing_note(missing, used);
        }
    return missing->count > 0;
}

bool qry_declared_serve(struct qry_request *request, const struct qry_definitions *definitions,
                        uint64_t timestamp, struct qry_query *query, struct qry_missing *missing)
{
    size_t count = 0;
    struct qry_index *all = with_declared(request, definitions, &count), lacking;
    struct qry_plan *plans;
    return all &&
           base_status_drop(qry_plans_make(query, all, count, timestamp, request->arena, &plans,
                                           &lacking)) == BASE_OK &&
           note_declared(query, plans, missing);
}

bool qry_declared_serve_vector(struct qry_request *request,
                               const struct qry_definitions *definitions, uint64_t timestamp,
                               struct qry_query query, struct qry_missing *missing)
{
    size_t count = 0;
    struct qry_plan *plans;
    if (query.vector.dimension == 0 || ch_cell_level(request->server->env) < QRY_VECTOR_INDEX_LEVEL)
        return false;
    struct qry_index *all = with_declared(request, definitions, &count);
    return all && qry_plans_make_by_vector(&query, all, count, timestamp, request->arena, &plans) &&
           note_declared(&query, plans, missing);
}

/* ---- the indexes that queries need ---- */

/* People deploy the file at Google, where no index is read backwards. */
static bool is_served(const struct qry_declared *declared, struct qry_query conjunction,
                      struct base_arena *arena)
{
    struct qry_plan *plan;
    struct qry_index lacking;
    return base_status_drop(qry_plans_make(&conjunction, declared->indexes, declared->count, 0,
                                           arena, &plan, &lacking)) == BASE_OK &&
           plan->has_forward_cover;
}

static void conjunction_record(struct ch_env *env, struct qry_declared *declared,
                               struct qry_query conjunction, struct base_arena *arena)
{
    struct qry_plan *plan;
    struct qry_index lacking;
    if (is_served(declared, conjunction, arena) ||
        base_status_drop(qry_plans_make(&conjunction, NULL, 0, 0, arena, &plan, &lacking)) !=
            BASE_FAILED_PRECONDITION)
        return;
    for (size_t i = 0; i < declared->count; i++)
        if (qry_index_same(&declared->indexes[i], &lacking))
            return;
    if (declared->count < QRY_INDEXES_MAX) /* or the next start would refuse the files */
        base_status_drop(
            index_add(declared, &lacking, arena)); /* no database could have it either */
    else
        ch_warn(env, "the index that a query needs was not recorded: the files have %d already",
                QRY_INDEXES_MAX);
}

static CH_WAITS struct base_status needed_save(struct ch_env *env, struct qry_declared *declared)
{
    struct base_buf yaml = { 0 };
    size_t count = declared->count;
    if (declared->saved_count == count)
        return BASE_STATUS_OK;
    qry_indexes_put_yaml(&yaml, declared->indexes + declared->declared_count,
                         count - declared->declared_count);
    struct base_status status =
        ch_file_write_all(env, declared->needed_path, base_buf_bytes(&yaml));
    if (!base_failed(status))
        declared->saved_count = count;
    base_buf_free(&yaml);
    return status;
}

void qry_declared_extend(struct qry_request *request, const struct qry_query *query)
{
    struct qry_server *server = request->server;
    struct qry_declared *declared = server->declared;
    if (!declared || !server->config->create_indexes || request->ad_hoc)
        return;
    for (size_t i = 0; i < query->conjunction_count; i++) {
        struct qry_query one = *query;
        one.conjunctions += i;
        one.conjunction_count = 1;
        one.start_cursor = one.end_cursor = BASE_BYTES_EMPTY;
        conjunction_record(server->env, declared, one, request->arena);
    }
    ch_mutex_lock_always(&declared->saving);
    struct base_status status = needed_save(server->env, declared);
    ch_mutex_unlock(&declared->saving);
    if (base_failed(status))
        ch_warn(server->env, "the index that a query needs was not recorded: %s",
                base_status_text(&status));
    base_status_free(&status);
}
