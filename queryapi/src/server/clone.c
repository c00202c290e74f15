/* clone.c: CloneDatabase. It copies the rows of a snapshot into a staged generation of the new
 * database, which then appears whole, with its indexes and settings. A clone that fails leaves
 * nothing. Its stored metadata have the source's name as their URL, and the snapshot's timestamp as
 * their only label. */
#include <inttypes.h>
#include <stdlib.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "chassis/rights.h"
#include "entity/rows.h"
#include "ledger/ledger.h"
#include "lifecycle.h"
#include "settings.h"
#include "queryapi/restored.h"
#include "upkeep/upkeep.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type

struct qry_clone {
    const char *source; /* the txlayer's name */
    uint64_t staged;
    ADMIN(Database) wanted; /* the settings that the request has named */
    struct txn_write *definitions;
    size_t definition_count;
};

struct base_status qry_clone_translate(struct qry_request *request, const qry_transfer_metadata *in,
                                       qry_operation *operation)
{
    struct base_arena *arena = request->arena;
    ADMIN(CloneDatabaseMetadata) out = GOOGLE__FIRESTORE__ADMIN__V1__CLONE_DATABASE_METADATA__INIT;
    ADMIN(PitrSnapshot) snapshot = GOOGLE__FIRESTORE__ADMIN__V1__PITR_SNAPSHOT__INIT;
    ADMIN(Progress) progress = GOOGLE__FIRESTORE__ADMIN__V1__PROGRESS__INIT;
    struct ch_subject made = ch_resource_subject(ch_bytes_of(operation->name));
    struct qry_request about = *request;
    ADMIN(Database) * database;
    bool succeeded = operation->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_RESPONSE;
    BASE_TRY(qry_request_open(&about, ch_data_of(made.project), ch_data_of(made.database)));
    snapshot.database = in->output_url_prefix;
    snapshot.snapshot_time = qry_time_of(
        arena,
        strtoull(base_bytes_cstr(arena, ch_bytes_of(in->common->labels[0]->value)), NULL, 10));
    progress.estimated_work = 100;
    progress.completed_work = succeeded ? 100 : 0;
    out.start_time = in->common->start_time;
    out.end_time = in->common->end_time;
    out.operation_state = (ADMIN(OperationState))in->common->state; /* numbered alike */
    out.database = ch_data_str(qry_database_name(&about));
    out.pitr_snapshot = &snapshot;
    out.progress_percentage = &progress;
    operation->metadata = ch_any_of(arena, &out.base);
    if (!succeeded)
        return BASE_STATUS_OK;
    BASE_TRY(qry_database_describe(&about, &database));
    operation->response = ch_any_of(arena, &database->base);
    return BASE_STATUS_OK;
}

/* ---- the work ---- */

/* The definitions are kept for the last commit, so that no index is older than the database. */
static CH_WAITS struct base_status stage_page(struct qry_transfer *t, const struct txn_page *page)
{
    struct qry_clone *clone = t->clone;
    struct txn_write *writes = BASE_NEW_ARRAY(&t->page, struct txn_write, page->count);
    size_t count = 0;
    for (const struct txn_row *row = page->rows; row < page->rows + page->count; row++) {
        if (row->key.data[0] == QRY_ROWS_META) {
            BASE_GROW(&t->arena, clone->definitions, clone->definition_count);
            clone->definitions[clone->definition_count++] =
                (struct txn_write){ .key.key = base_bytes_dup(&t->arena, row->key),
                                    .value = base_bytes_dup(&t->arena, row->value) };
            continue;
        }
        writes[count] = (struct txn_write){ .key.key = row->key, .value = row->value };
        BASE_TRY(qry_restored_row(&t->request.scope, row->key, &writes[count++].value, &t->page));
        ch_yield_if_long();
    }
    BASE_TRY(ch_quota_write(0, count > 0));
    return txn_stage_write(t->request.server->txn, t->request.database, clone->staged, writes,
                           count, t->request.deadline);
}

static CH_WAITS struct base_status copy(struct qry_transfer *t, struct base_buf *from)
{
    for (struct txn_page page = { .more = true }; page.more;) {
        BASE_TRY(qry_transfer_step(t));
        base_arena_reset(&t->page);
        BASE_TRY(txn_scan(t->request.server->txn, t->clone->source, t->read_at,
                          &(struct txn_scan){ .start = base_buf_bytes(from) }, t->request.deadline,
                          &t->page, &page));
        if (page.count > 0)
            BASE_TRY(stage_page(t, &page));
        base_buf_set(from, page.next);
    }
    return BASE_STATUS_OK;
}

/* What a client has written to the new database meanwhile must not be lost. */
static CH_WAITS struct base_status try_publish(struct qry_transfer *t)
{
    struct qry_request *request = &t->request;
    const struct txn_range all = { .start = BASE_BYTES_LIT("A") };
    struct txn_commit commit = { .read_ranges = &all,
                                 .read_range_count = 1,
                                 .writes = t->clone->definitions,
                                 .write_count = t->clone->definition_count };
    BASE_TRY(txn_read_timestamp(request->server->txn, request->database, request->deadline,
                                &commit.read_timestamp));
    BASE_TRY(qry_database_is_free(request, commit.read_timestamp));
    return txn_replace(request->server->txn, request->database,
                       &(struct txn_replacement){ .staged = t->clone->staged }, &commit,
                       request->deadline);
}

static CH_WAITS struct base_status run(struct qry_transfer *t)
{
    struct qry_request *request = &t->request;
    struct qry_server *server = request->server;
    struct base_buf from = { 0 };
    int tries = 0;
    base_buf_put_u8(&from, 'A'); /* behind the txlayer's notes */
    struct base_status status = copy(t, &from);
    base_buf_free(&from);
    BASE_TRY(status);
    do
        status = try_publish(t);
    while (qry_try_again(&status, &tries));
    BASE_TRY(status);
    t->generation.id = t->clone->staged;
    BASE_TRY(qry_restored_note(server->env, server->txn, request->database, request->deadline));
    BASE_TRY(qry_database_configure(request, &t->clone->wanted, NULL));
    return qry_ledger_outdate(server, request->database);
}

/* ---- the method ---- */

static CH_WAITS struct base_status source_check(struct qry_request *source,
                                                const ADMIN(PitrSnapshot) * snapshot,
                                                uint64_t *read_at)
{
    struct txn_generation then;
    if (!snapshot || !snapshot->snapshot_time || !qry_names_database(snapshot->database))
        return BAD("A clone needs a pitr_snapshot with a database and a snapshot_time.");
    struct ch_subject named = ch_resource_subject(ch_bytes_of(snapshot->database));
    BASE_TRY(qry_request_open(source, ch_data_of(named.project), ch_data_of(named.database)));
    BASE_TRY(qry_snapshot_check(source, snapshot->snapshot_time, read_at));
    BASE_TRY(txn_generation_get(source->server->txn, source->database, *read_at, source->deadline,
                                &then));
    struct base_status status = qry_database_is_free(source, *read_at);
    if (base_failed(status))
        return base_status_unless(status, BASE_ALREADY_EXISTS);
    return base_status_make(BASE_NOT_FOUND, "The database %s was %s at that time.",
                            qry_database_name(source), then.deleted ? "deleted" : "empty");
}

static void wanted_set(struct base_arena *arena, const ADMIN(CloneDatabaseRequest) * request,
                       ADMIN(Database) * out)
{
    const ADMIN(CloneDatabaseRequest) *in = (void *)ch_proto_copy(&request->base, arena);
    const ADMIN(Database__EncryptionConfig) *encryption = in->encryption_config;
    google__firestore__admin__v1__database__init(out);
    out->tags = BASE_NEW_ARRAY(arena, ADMIN(Database__TagsEntry) *, in->n_tags);
    for (; out->n_tags < in->n_tags; out->n_tags++) {
        ADMIN(Database__TagsEntry) *tag = out->tags[out->n_tags] = CH_MESSAGE(
            arena, ADMIN(Database__TagsEntry), google__firestore__admin__v1__database__tags_entry);
        tag->key = in->tags[out->n_tags]->key;
        tag->value = in->tags[out->n_tags]->value;
    }
    if (!encryption ||
        encryption->encryption_type_case !=
            GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__ENCRYPTION_CONFIG__ENCRYPTION_TYPE_CUSTOMER_MANAGED_ENCRYPTION)
        return;
    out->cmek_config = CH_MESSAGE(arena, ADMIN(Database__CmekConfig),
                                  google__firestore__admin__v1__database__cmek_config);
    out->cmek_config->kms_key_name = encryption->customer_managed_encryption->kms_key_name;
}

struct base_status qry_database_clone(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(CloneDatabaseRequest) *in = message;
    struct qry_request source = *request;
    struct qry_transfer *t;
    uint64_t read_at = 0, staged;
    if (in->database_id.len == 0)
        return BAD("The request has no database_id. That of the default database is (default).");
    BASE_TRY(source_check(&source, in->pitr_snapshot, &read_at));
    BASE_TRY(qry_database_is_free(request, 0));
    BASE_TRY(qry_upkeep_replaces(request));
    BASE_TRY(txn_stage(request->server->txn, request->database,
                       ch_in(request->server->env, QRY_DEADLINE_S * CH_S), &staged));
    BASE_TRY(qry_transfer_new_inside(request, QRY_CLONE, NULL, &t));
    t->clone = BASE_NEW_ARRAY(&t->arena, struct qry_clone, 1);
    t->clone->source = base_arena_strdup(&t->arena, source.database);
    t->clone->staged = staged;
    wanted_set(&t->arena, in, &t->clone->wanted);
    t->read_at = read_at;
    t->run = run;
    t->metadata->output_url_prefix =
        ch_data_str(base_arena_strdup(&t->arena, qry_database_name(&source)));
    qry_transfer_label(t, ch_data_str("snapshot_us"),
                       ch_data_str(base_arena_printf(request->arena, "%" PRIu64, read_at)));
    struct base_status status = qry_transfer_begin(request, t, (qry_operation **)reply);
    if (!base_failed(status))
        return qry_transfer_translate(request, *reply);
    qry_transfer_free(t);
    return status;
}
