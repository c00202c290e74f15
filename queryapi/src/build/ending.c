/* ending.c: tells operators how the build of an index has ended. A running build has no record,
 * because Indexes.ListBuilds shows it, and it is stopped by deleting its index. */
#include <inttypes.h>

#include "build.h"
#include "chassis/event.h"
#include "run/records.h"

enum { RECORD_S = 3 };

/* The record is only a report, so no build waits long for it, or fails without it. */
static CH_WAITS void record_store(struct build *b, const struct qry_index *index, const char *name,
                                  const char *failure, struct base_arena *arena)
{
    struct qry_server *server = b->request.server;
    struct qry_database operations = { .env = server->env,
                                       .txn = server->txn,
                                       .name = QRY_OPERATIONS,
                                       .deadline = ch_in(server->env, RECORD_S * CH_S),
                                       .arena = arena };
    ProtobufCBinaryData database = ch_data_str(qry_database_resource(arena, b->database));
    qry_record record = STRATA__QUERYAPI__V1__RECORD__INIT;

    record.kind = ch_data_str("index");
    record.state = failure ? QRY_RECORD(FAILED) : QRY_RECORD(SUCCEEDED);
    record.databases = &database;
    record.n_databases = 1;
    record.details = ch_data_str(name);
    record.runner = ch_data_str("queryserver");
    record.begun_us = (int64_t)index->since;
    record.unit = ch_data_str("entities");
    record.done = b->progress.entities;
    record.failure = ch_data_str(failure ? failure : "");
    base_status_drop(qry_record_store_ended(operations, &record));
}

void qry_build_tell_end(struct build *b, const struct qry_index *index, const char *failure)
{
    struct ch_env *env = b->request.server->env;
    struct base_arena arena = { 0 };
    struct base_buf text = { 0 };

    qry_index_put_name(&text, index);
    const char *name = base_bytes_cstr(&arena, base_buf_bytes(&text));

    base_buf_free(&text);
    if (failure)
        ch_event(env, CH_LOG_WARN, "index %" PRIu64 " of %s, %s, cannot be built: %s", index->id,
                 b->database, name, failure);
    else
        ch_event(env, CH_LOG_INFO,
                 "the build of index %" PRIu64 " of %s has ended, after %" PRIu64
                 " entities: %s is ready",
                 index->id, b->database, b->progress.entities, name);
    /* An empty kind takes no work, and the indexes of a new database would fill the list. */
    if (failure || b->progress.entities > 0)
        record_store(b, index, name, failure, &arena);
    base_arena_free(&arena);
}
