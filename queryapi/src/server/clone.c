/* clone.c: CloneDatabase. It copies the rows of a snapshot into a staged generation of the new
 * database, which then appears whole, with its indexes and settings. A clone that fails leaves
 * nothing. Its stored metadata have the source's name as their URL, and the snapshot's timestamp as
 * their only label. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"

#include "build/build.h"
#include "chassis/rights.h"
#include "fill/clone.h"
#include "ledger/ledger.h"
#include "lifecycle.h"
#include "resume.h"
#include "settings.h"
#include "upkeep/upkeep.h"
#include "worker.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define ENCRYPTION(name) \
    GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__ENCRYPTION_CONFIG__ENCRYPTION_TYPE_##name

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

/* The settings come in the last commit, so no repeat can undo a client's change of them. */
static CH_WAITS struct base_status settings_find(struct qry_transfer *t)
{
    struct qry_clone *clone = t->state;
    ADMIN(Database) * wanted;
    struct txn_value row;
    if (!t->checkpoint.settings.len)
        return BASE_STATUS_OK;
    BASE_TRY(ch_proto_decode(&google__firestore__admin__v1__database__descriptor,
                             ch_bytes_of(t->checkpoint.settings), &t->arena,
                             (ProtobufCMessage **)&wanted));
    BASE_TRY(txn_get(t->run.cluster.txn, t->source, t->checkpoint.read_at,
                     &(struct txn_key){ .key = QRY_SETTINGS_ROW }, 1, t->request.deadline,
                     &t->arena, &row, NULL));
    clone->settings = row.found ? row.value : BASE_BYTES_EMPTY;
    return qry_settings_merge(&clone->settings, wanted, &t->arena);
}

static struct base_status clone_open(struct qry_transfer *t)
{
    struct qry_clone *clone = t->state;
    struct qry_request source = t->request;
    struct ch_subject named = ch_resource_subject(ch_bytes_of(t->metadata->output_url_prefix));
    BASE_TRY(qry_request_open(&source, ch_data_of(named.project), ch_data_of(named.database)));
    t->source = source.database;
    *clone = (struct qry_clone){ { &t->run, t->request.database, QRY_DO_CREATE,
                                   .generation = t->checkpoint.staged },
                                 t->source,
                                 .position = &t->checkpoint.next_row };
    return BASE_STATUS_OK;
}

/* The staged generation expires while the cluster is down for long. Then the clone starts over. */
static CH_WAITS struct base_status staging_renew(struct qry_transfer *t, uint64_t generation)
{
    struct qry_clone *clone = t->state;
    struct qry_database d = qry_database_of(&t->request);
    if (generation != t->checkpoint.generation)
        return base_status_make(BASE_NOT_FOUND, QRY_REPLACED);
    struct base_status status =
        txn_stage_write(d.txn, d.name, t->checkpoint.staged, NULL, 0, d.deadline);
    int64_t age_us = ch_wall_us(d.env) - qry_time_us(t->metadata->common->start_time);
    if (status.code != BASE_NOT_FOUND || age_us < TXN_STAGED_IDLE_S * INT64_C(1000000))
        return status;
    base_status_free(&status);
    BASE_TRY(qry_transfer_save(t));
    BASE_TRY(qry_fill_begin(&clone->fill));
    t->checkpoint.staged = clone->fill.generation;
    t->checkpoint.next_row.len = t->run.done = t->run.bytes = 0;
    t->metadata->progress_entities->work_completed = t->metadata->progress_bytes->work_completed =
        0;
    return qry_transfer_save(t);
}

static CH_WAITS struct base_status run(struct qry_transfer *t)
{
    struct qry_clone *clone = t->state;
    struct qry_state state;
    if (t->loaded_at) {
        BASE_TRY(qry_state_read(qry_database_of(&t->request), 0, &state));
        if (state.generation == t->checkpoint.staged)
            return BASE_STATUS_OK;
        BASE_TRY(staging_renew(t, state.generation));
        BASE_TRY(settings_find(t));
    }
    clone->at = t->checkpoint.read_at;
    return qry_clone_continue(clone);
}

/* A clone whose database has appeared has succeeded, whatever came after that commit. */
static CH_WAITS struct base_status release(struct qry_transfer *t, struct base_status *outcome)
{
    struct qry_database d = qry_database_of(&t->request);
    struct qry_state state;
    BASE_TRY(txn_unstage(d.txn, d.name, t->run.id, d.deadline));
    BASE_TRY(qry_state_read(d, 0, &state));
    if (state.generation != t->checkpoint.staged)
        return BASE_STATUS_OK;
    base_status_free(outcome);
    BASE_TRY(qry_builds_note(d));
    BASE_TRY(qry_upkeep_filled(d));
    return qry_ledger_outdate(t->request.server, d.name);
}

static void clone_close(struct qry_transfer *t)
{
    base_buf_free(&((struct qry_clone *)t->state)->reached);
}

const struct qry_transfer_kind qry_clones = {
    QRY_CLONE, sizeof(struct qry_clone), .has_snapshot = true, clone_open, run, release, clone_close
};

/* ---- the method ---- */

static bool asks_for_encryption(const ADMIN(CloneDatabaseRequest) * in)
{
    const ADMIN(Database__EncryptionConfig) *encryption = in->encryption_config;
    return encryption && encryption->encryption_type_case &&
           encryption->encryption_type_case != ENCRYPTION(USE_SOURCE_ENCRYPTION);
}

static void wanted_set(const struct qry_request *request, const ADMIN(CloneDatabaseRequest) * in,
                       ADMIN(Database) * out)
{
    struct base_arena *arena = request->arena;
    const ADMIN(Database__EncryptionConfig) *encryption = in->encryption_config;
    google__firestore__admin__v1__database__init(out);
    out->tags = BASE_NEW_ARRAY(arena, ADMIN(Database__TagsEntry) *, in->n_tags);
    for (; out->n_tags < in->n_tags; out->n_tags++) {
        ADMIN(Database__TagsEntry) *tag = out->tags[out->n_tags] = CH_MESSAGE(
            arena, ADMIN(Database__TagsEntry), google__firestore__admin__v1__database__tags_entry);
        tag->key = in->tags[out->n_tags]->key;
        tag->value = in->tags[out->n_tags]->value;
    }
    /* An empty key removes the source's, which no new database of a secured cluster may show. */
    if (!asks_for_encryption(in) && !request->server->client_keys)
        return;
    out->cmek_config = CH_MESSAGE(arena, ADMIN(Database__CmekConfig),
                                  google__firestore__admin__v1__database__cmek_config);
    if (encryption && encryption->encryption_type_case == ENCRYPTION(CUSTOMER_MANAGED_ENCRYPTION))
        out->cmek_config->kms_key_name = encryption->customer_managed_encryption->kms_key_name;
}

/* The project's deletion may have a timestamp that is ahead of the source's shard. So the first
 * states of a new database are told from a deleted project's by the database's own history. */
static CH_WAITS struct base_status owner_check(struct qry_transfer *t,
                                               const struct qry_request *source, uint64_t at)
{
    struct qry_project project = qry_transfer_project(t);
    uint64_t project_deleted_at;
    bool deleted;
    project.name = source->scope.project;
    BASE_TRY(
        txn_deleted_after(source->server->txn, source->database, at, source->deadline, &deleted));
    if (!deleted)
        return BASE_STATUS_OK;
    BASE_TRY(qry_project_deleted_at(project, &project_deleted_at));
    if (at > project_deleted_at)
        return BASE_STATUS_OK;
    return base_status_make(BASE_NOT_FOUND,
                            "The project %.*s was deleted after the snapshot_time. Only an "
                            "administrator of the cluster can clone its earlier databases.",
                            BASE_FMT(project.name));
}

static CH_WAITS struct base_status begin(struct qry_request *request, struct qry_transfer *t,
                                         const ADMIN(PitrSnapshot) * snapshot,
                                         qry_operation **operation)
{
    struct qry_request source = *request;
    struct qry_clone *clone = t->state;
    uint64_t *at = &t->checkpoint.read_at;
    if (!snapshot || !snapshot->snapshot_time || !qry_names_database(snapshot->database))
        return BAD("A clone needs a pitr_snapshot with a database and a snapshot_time.");
    t->metadata->output_url_prefix = snapshot->database;
    BASE_TRY(clone_open(t));
    t->metadata->output_url_prefix = ch_data_str(qry_database_resource(&t->arena, t->source));
    source.database = t->source;
    source.scope.project = ch_resource_subject(ch_bytes_of(snapshot->database)).project;
    BASE_TRY(qry_resumable_begin(t));
    BASE_TRY(qry_snapshot_check(&source, snapshot->snapshot_time, at));
    BASE_TRY(owner_check(t, &source, *at));
    BASE_TRY(t->resumable ? qry_database_ask(qry_database_of(&source), QRY_DO_CLONE, *at, NULL)
                          : qry_run_snapshot(&t->run, t->source, QRY_DO_CLONE, at));
    BASE_TRY(settings_find(t));
    BASE_TRY(qry_fill_begin(&clone->fill));
    t->checkpoint.staged = clone->fill.generation;
    qry_transfer_label(t, ch_data_str("snapshot_us"),
                       ch_data_str(base_arena_printf(request->arena, "%" PRIu64, *at)));
    return qry_transfer_begin(request, t, operation);
}

struct base_status qry_database_clone(struct qry_request *request, void *message, void **reply)
{
    const ADMIN(CloneDatabaseRequest) *in = message;
    ADMIN(Database) wanted;
    struct qry_transfer *t;
    if (in->database_id.len == 0)
        return BAD("The request has no database_id. That of the default database is (default).");
    if (request->server->client_keys && asks_for_encryption(in))
        return qry_encryption_refused("encryption_config");
    BASE_TRY(qry_transfer_new(request, &qry_clones, NULL, 0, &t));
    wanted_set(request, in, &wanted);
    t->checkpoint.settings = ch_data_of(ch_proto_bytes(&t->arena, &wanted.base));
    struct base_status status = begin(request, t, in->pitr_snapshot, (qry_operation **)reply);
    if (!base_failed(status))
        return qry_transfer_translate(request, *reply);
    qry_fill_release(&((struct qry_clone *)t->state)->fill);
    qry_resumable_end(t);
    qry_transfer_free(t);
    return status;
}
