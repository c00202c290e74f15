/* request.c: the context of one request, its memory, its rows, and its writes. See server.h. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/fault.h"
#include "chassis/memory.h"
#include "chassis/reservation.h"
#include "chassis/sim.h"
#include "chassis/trace.h"
#include "entity/rows.h"
#include "queryapi/run.h"
#include "run/fence.h"
#include "server.h"

struct base_status qry_request_open(struct qry_request *request, ProtobufCBinaryData project,
                                    ProtobufCBinaryData database)
{
    request->scope = (struct qry_scope){ ch_bytes_of(project), ch_bytes_of(database) };
    BASE_TRY(qry_check_scope(&request->scope));
    request->database =
        base_arena_printf(request->arena, "%.*s/%.*s", BASE_FMT(request->scope.project),
                          BASE_FMT(request->scope.database));
    return BASE_STATUS_OK;
}

struct base_status qry_memory_count(struct qry_request *request, size_t bytes)
{
    enum { RETRY_MS = 500 };
    struct qry_server *server = request->server;
    size_t others = server->memory - request->memory;
    size_t max = ch_memory_share(server->env, QRY_MEMORY_PARTS, QRY_MEMORY_MAX);
    /* The largest request works on the smallest server, while the others hold little. */
    if (bytes > request->memory && bytes > QRY_COMMIT_SMALL &&
        others + MIN(bytes, max - max / 5) > max)
        return base_status_retry_in(
            base_status_make(BASE_RESOURCE_EXHAUSTED,
                             "Other large requests hold the memory of this server: try again."),
            RETRY_MS);
    server->memory = others + bytes;
    request->memory = bytes;
    return BASE_STATUS_OK;
}

void qry_memory_release(struct qry_request *request)
{
    request->server->memory -= request->memory;
    request->memory = 0;
}

void qry_reservation_begin(bool writes)
{
    ch_reservation_begin((struct ch_reservation_terms){
        .grant_bytes = QRY_GRANT_BYTES, .reads = 1, .writes = writes });
}

/* A read that has turned out large. */
struct large_read {
    struct qry_request *request;
    uint64_t timestamp;
    const struct txn_key *keys;
    struct txn_value *values;
    size_t count;
    qry_trim_fn *trim;
    void *self;
    struct base_arena *arena;
    /* No value before this index is unread. */
    size_t first;
    /* The next portion asks for at most so many keys. */
    size_t keys_max;
    /* The bytes of the values so far. */
    size_t kept;
};

/* Reads some of the unread values into `scratch`, and copies what is to be kept of them. */
static CH_WAITS struct base_status read_portion(struct large_read *read, struct base_arena *scratch)
{
    enum { PORTION_BYTES = 3 << 20, KEYS_MIN = 64 };
    struct qry_request *request = read->request;
    struct txn_key *keys = BASE_NEW_ARRAY(scratch, struct txn_key, read->keys_max);
    struct txn_value *values = BASE_NEW_ARRAY(scratch, struct txn_value, read->keys_max);
    size_t *places = BASE_NEW_ARRAY(scratch, size_t, read->keys_max);
    size_t asked = 0, got = 0;
    for (size_t i = read->first; i < read->count && asked < read->keys_max; i++) {
        if (!read->values[i].unread)
            continue;
        keys[asked] = read->keys[i];
        places[asked++] = i;
    }
    BASE_TRY(txn_get_some(request->server->txn, request->database, read->timestamp, keys, asked,
                          PORTION_BYTES, request->deadline, scratch, values, nullptr));
    for (size_t i = 0; i < asked; i++) {
        if (values[i].unread)
            continue;
        struct base_bytes kept =
            read->trim ? read->trim(read->self, places[i], &values[i]) : values[i].value;
        read->values[places[i]] = values[i];
        read->values[places[i]].value = base_bytes_dup(read->arena, kept);
        read->kept += kept.len;
        got++;
        ch_yield_if_long();
    }
    BASE_ASSERT(got > 0);
    /* Keys that stay unread cost the txlayer work too. */
    read->keys_max = MAX(2 * got, KEYS_MIN);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_rest(struct large_read *read)
{
    struct base_arena scratch = { 0 };
    struct base_status status = BASE_STATUS_OK;
    while (read->first < read->count && !base_failed(status)) {
        if (!read->values[read->first].unread) {
            read->first++;
            continue;
        }
        status = read_portion(read, &scratch);
        base_arena_reset(&scratch);
        if (!base_failed(status) && read->kept > QRY_GET_BYTES_MAX)
            status = BAD("The commit needs more than %d MiB of the entities that it changes: send "
                         "fewer mutations at once.",
                         QRY_GET_BYTES_MAX >> 20);
        if (!base_failed(status))
            status = qry_memory_count(read->request, read->arena->bytes);
    }
    base_arena_free(&scratch);
    return status;
}

struct base_status qry_get_trimmed(struct qry_request *request, uint64_t timestamp,
                                   const struct txn_key *keys, size_t count, qry_trim_fn *trim,
                                   void *self, struct base_arena *arena, struct txn_value *values,
                                   uint64_t *read_at)
{
    struct qry_server *server = request->server;
    size_t small =
        ch_sim_threshold(server->env, "queryapi bytes of a small get", 64, QRY_COMMIT_SMALL);
    BASE_TRY(txn_get_some(server->txn, request->database, timestamp, keys, count, small,
                          request->deadline, arena, values, read_at));
    BASE_TRY(qry_memory_count(request, arena->bytes));
    struct large_read read = { .request = request,
                               .timestamp = *read_at,
                               .keys = keys,
                               .values = values,
                               .count = count,
                               .trim = trim,
                               .self = self,
                               .arena = arena };
    for (size_t i = 0; i < count; i++) {
        read.keys_max += values[i].unread;
        read.kept += values[i].value.len;
    }
    if (read.keys_max == 0)
        return BASE_STATUS_OK;
    /* Calls that have their grant wait for the turn, so the turn's holder must have its own. */
    BASE_TRY(ch_reservation_wait(request->deadline));
    BASE_TRY(
        ch_outcome_status(CH_TRACE_WAIT("other large reads",
                                        ch_sem_acquire(&server->large_reads, 1, request->deadline)),
                          "wait for other large reads"));
    struct base_status status = read_rest(&read);
    ch_sem_release(&server->large_reads, 1);
    return status;
}

struct base_status qry_get_all(struct qry_request *request, uint64_t timestamp,
                               const struct txn_key *keys, size_t count, struct base_arena *arena,
                               struct txn_value *values, uint64_t *read_at)
{
    return qry_get_trimmed(request, timestamp, keys, count, nullptr, nullptr, arena, values,
                           read_at);
}

struct txn_key qry_row_of(struct base_arena *arena, const qry_key *key)
{
    struct base_buf out = { 0 };
    qry_put_entity_row(&out, key);
    struct txn_key row = { .key = base_bytes_dup(arena, base_buf_bytes(&out)) };
    base_buf_clear(&out);
    qry_put_group(&out, key);
    row.group = base_buf_keep(arena, &out);
    return row;
}

struct txn_key qry_row_of_path(struct base_arena *arena, struct base_bytes name_space,
                               struct base_bytes path)
{
    struct base_buf out = { 0 };
    qry_put_space(&out, QRY_ROWS_ENTITY, name_space);
    base_buf_put_bytes(&out, path);
    return qry_row_with_group(base_buf_keep(arena, &out), path);
}

struct txn_key qry_row_with_group(struct base_bytes row, struct base_bytes path)
{
    size_t root = qry_path_root_len(path);
    BASE_ASSERT(root > 0);
    return (struct txn_key){ base_bytes(row.data + 1, row.len - 1 - path.len + root), row };
}

size_t qry_page_rows(const struct qry_server *server, size_t rows)
{
    enum { FEW = 3 };
    return ch_fault_hit(server->env, "queryapi.small_pages")
               ? MIN(rows, FEW)
               : ch_sim_threshold(server->env, "queryapi rows of a page", 2, rows);
}

struct base_status qry_recoveries_read(struct qry_request *request, uint64_t *recoveries)
{
    struct qry_server *server = request->server;
    struct base_arena *arena = request->arena;
    struct ch_name_entry *nodes = NULL;
    size_t count = 0;
    if (server->naming)
        BASE_TRY(base_status_inner(
            ch_name_list(server->naming, base_arena_printf(arena, TXN_RECOVERED_NAME, server->cell),
                         request->deadline, arena, &nodes, &count)));
    *recoveries = 0;
    for (size_t i = 0; i < count; i++)
        *recoveries += strtoull(base_bytes_cstr(arena, nodes[i].value), NULL, 10);
    return BASE_STATUS_OK;
}

struct base_bytes qry_commit_id(struct ch_env *env, struct base_arena *arena)
{
    uint8_t *id = base_arena_alloc(arena, 16);
    base_put_le64(id, ch_random(env));
    base_put_le64(id + 8, ch_random(env));
    return base_bytes(id, 16);
}

struct base_status qry_write(struct qry_server *server, const char *database,
                             struct txn_commit commit, ch_time deadline)
{
    return qry_database_write((struct qry_database){ server->env, server->txn, database, deadline },
                              commit, commit.writes, commit.write_count);
}

/* Each commit has an arena of its own, so that those that fail do not add up. It works on a copy of
 * the mutations there, because it completes them in place. */
static CH_WAITS struct base_status mutate_at_once(struct qry_request request,
                                                  qry_mutation **mutations, size_t count,
                                                  size_t *done)
{
    struct base_arena arena = { 0 };
    qry_commit_request *commit = DS_NEW(&arena, CommitRequest, commit_request);
    void *reply = NULL;
    request.arena = &arena;
    commit->transaction_selector_case =
        GOOGLE__DATASTORE__V1__COMMIT_REQUEST__TRANSACTION_SELECTOR_SINGLE_USE_TRANSACTION;
    commit->single_use_transaction = DS_NEW(&arena, TransactionOptions, transaction_options);
    commit->mutations = mutations;
    commit->n_mutations = count;
    if (request.run)
        request.deadline = qry_run_database(request.run, request.database, &arena).deadline;
    struct base_status status =
        request.fence ? qry_fence_create(request.fence, qry_database_of(&request)) : BASE_STATUS_OK;
    if (!base_failed(status))
        status = request.server->commit(&request, ch_proto_copy(&commit->base, &arena), &reply);
    size_t before = *done;
    for (size_t i = 0; i < count && !base_failed(status); i++)
        *done += !((qry_commit_reply *)reply)->mutation_results[i]->conflict_detected;
    if (request.fence)
        request.fence->position.done += *done - before;
    base_arena_free(&arena);
    return status;
}

struct base_status qry_mutate(const struct qry_request *request, qry_mutation **mutations,
                              size_t count, size_t *done)
{
    struct base_status status;
    bool splits;
    if (count == 0)
        return BASE_STATUS_OK;
    do {
        status = mutate_at_once(*request, mutations, count, done);
        splits = count > 1 &&
                 (status.code == BASE_INVALID_ARGUMENT || status.code == BASE_RESOURCE_EXHAUSTED);
    } while (!splits && request->run && qry_run_retries(request->run, &status, false));
    if (!splits)
        return status;
    base_status_free(&status);
    BASE_TRY(qry_mutate(request, mutations, count / 2, done));
    return qry_mutate(request, mutations + count / 2, count - count / 2, done);
}
