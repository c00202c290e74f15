/* clone.c: CloneDatabase. It copies the rows of a snapshot into a staged generation of the new
 * database, which then appears whole, with its indexes and settings. A clone that fails leaves
 * nothing. Its stored metadata have the source's name as their URL, and the snapshot's timestamp as
 * their only label. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "chassis/rights.h"
#include "ledger/ledger.h"
#include "lifecycle.h"
#include "settings.h"
#include "queryapi/fill.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type

struct qry_clone {
    struct qry_fill fill;
    ADMIN(Database) wanted; /* the settings that the request has named */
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
    int64_t done = in->progress_bytes->work_completed, total = in->progress_bytes->work_estimated;
    progress.completed_work = succeeded ? 100 : total ? MIN(99, 100 * done / total) : 0;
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

static CH_WAITS struct base_status run(struct qry_transfer *t)
{
    BASE_TRY(qry_fill_clone(&t->clone->fill, 1));
    t->generation = t->clone->fill.generation;
    BASE_TRY(qry_database_configure(&t->request, &t->clone->wanted, NULL));
    return qry_ledger_outdate(t->request.server, t->request.database);
}

/* ---- the method ---- */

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

static CH_WAITS struct base_status begin(struct qry_request *request, struct qry_transfer *t,
                                         const ADMIN(PitrSnapshot) * snapshot,
                                         qry_operation **operation)
{
    struct qry_request source = *request;
    if (!snapshot || !snapshot->snapshot_time || !qry_names_database(snapshot->database))
        return BAD("A clone needs a pitr_snapshot with a database and a snapshot_time.");
    struct ch_subject named = ch_resource_subject(ch_bytes_of(snapshot->database));
    BASE_TRY(qry_request_open(&source, ch_data_of(named.project), ch_data_of(named.database)));
    BASE_TRY(qry_snapshot_check(&source, snapshot->snapshot_time, &t->read_at));
    BASE_TRY(qry_run_snapshot(&t->run, source.database, QRY_DO_CLONE, &t->read_at));
    BASE_TRY(qry_fill_begin(&t->clone->fill));
    t->metadata->output_url_prefix = ch_data_str(qry_database_resource(&t->arena, source.database));
    qry_transfer_label(t, ch_data_str("snapshot_us"),
                       ch_data_str(base_arena_printf(request->arena, "%" PRIu64, t->read_at)));
    return qry_transfer_begin(request, t, operation);
}

struct base_status qry_database_clone(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(CloneDatabaseRequest) *in = message;
    struct qry_transfer *t;
    if (in->database_id.len == 0)
        return BAD("The request has no database_id. That of the default database is (default).");
    BASE_TRY(qry_transfer_new_inside(request, QRY_CLONE, NULL, &t));
    t->clone = BASE_NEW(&t->arena, struct qry_clone);
    t->clone->fill = (struct qry_fill){ &t->run, t->request.database, QRY_DO_CREATE };
    wanted_set(&t->arena, in, &t->clone->wanted);
    t->work = run;
    struct base_status status = begin(request, t, in->pitr_snapshot, (qry_operation **)reply);
    if (!base_failed(status))
        return qry_transfer_translate(request, *reply);
    qry_fill_release(&t->clone->fill);
    qry_transfer_free(t);
    return status;
}
