/* transfers.c: see transfers.h. */
#include "transfers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/rights.h"
#include "entity/rows.h"
#include "resume.h"
#include "settings.h"
#include "worker.h"

#define ADMIN(Type) Google__Datastore__Admin__V1__##Type
#define STATE(name) GOOGLE__DATASTORE__ADMIN__V1__COMMON_METADATA__STATE__##name
#define TYPE(name) GOOGLE__DATASTORE__ADMIN__V1__OPERATION_TYPE__##name
#define RESULT(name) GOOGLE__LONGRUNNING__OPERATION__RESULT_##name

enum { US_A_SECOND = 1000000, PAGE_ROWS = 100, LIST_BYTES = 2 << 20 };

/* ---- the message ---- */

static void fail(struct base_arena *arena, qry_operation *operation, int code, const char *text)
{
    operation->done = true;
    operation->result_case = RESULT(ERROR);
    operation->error = CH_MESSAGE(arena, Google__Rpc__Status, google__rpc__status);
    operation->error->code = code;
    if (!base_is_utf8(base_bytes_str(text))) /* a file's name: the row must stay readable */
        text = base_bytes_show(arena, base_bytes_str(text), 2000);
    operation->error->message = ch_data_str(text);
}

static void set_metadata(struct base_arena *arena, qry_operation *operation,
                         const qry_transfer_metadata *metadata)
{
    operation->metadata = ch_any_of(arena, &metadata->base);
    if (metadata->common->operation_type == TYPE(IMPORT_ENTITIES))
        operation->metadata->type_url =
            ch_data_str("type.googleapis.com/google.datastore.admin.v1.ImportEntitiesMetadata");
}

static void label_add(struct base_arena *arena, ADMIN(CommonMetadata) * common,
                      ProtobufCBinaryData key, ProtobufCBinaryData value)
{
    typedef ADMIN(CommonMetadata__LabelsEntry) label;
    label **labels = BASE_NEW_ARRAY(arena, label *, common->n_labels + 1);
    for (size_t i = 0; i < common->n_labels; i++)
        labels[i] = common->labels[i];
    common->labels = labels;
    label *added = labels[common->n_labels++] =
        CH_MESSAGE(arena, label, google__datastore__admin__v1__common_metadata__labels_entry);
    added->key = ch_data_of(base_bytes_dup(arena, ch_bytes_of(key)));
    added->value = ch_data_of(base_bytes_dup(arena, ch_bytes_of(value)));
}

static void succeed(struct qry_transfer *t, struct base_arena *arena, qry_operation *operation)
{
    static const Google__Protobuf__Empty nothing = GOOGLE__PROTOBUF__EMPTY__INIT;
    ADMIN(ExportEntitiesResponse)
    response = GOOGLE__DATASTORE__ADMIN__V1__EXPORT_ENTITIES_RESPONSE__INIT;
    operation->done = true;
    operation->result_case = RESULT(RESPONSE);
    response.output_url = t->checkpoint.output_url;
    operation->response =
        ch_any_of(arena, t->kind == &qry_exports ? &response.base : &nothing.base);
}

/* An adopter may count again from the start of a file, but the reported progress never falls. */
qry_operation *qry_operation_of(struct qry_transfer *t, const struct base_status *outcome,
                                struct base_arena *arena)
{
    qry_operation *out = CH_MESSAGE(arena, qry_operation, google__longrunning__operation);
    qry_transfer_metadata metadata = *t->metadata;
    ADMIN(CommonMetadata) common = *metadata.common;
    ADMIN(Progress) *entities = metadata.progress_entities, *bytes = metadata.progress_bytes;
    out->name = ch_data_str(base_arena_printf(arena, "%s/operations/%s", t->parent, t->run.id));
    entities->work_completed = MAX(entities->work_completed, (int64_t)t->run.done);
    bytes->work_completed = MAX(bytes->work_completed, (int64_t)t->run.bytes);
    bytes->work_estimated = (int64_t)t->run.total_bytes;
    if (outcome) {
        metadata.common = &common;
        common.end_time = qry_time_of(arena, (uint64_t)ch_wall_us(t->run.cluster.env));
        common.state = outcome->code == BASE_CANCELLED ? STATE(CANCELLED)
                       : base_failed(*outcome)         ? STATE(FAILED)
                                                       : STATE(SUCCESSFUL);
        if (base_failed(*outcome))
            fail(arena, out, (int)outcome->code, base_status_text(outcome));
        else
            succeed(t, arena, out);
    }
    set_metadata(arena, out, &metadata);
    return out;
}

/* A stored operation as it stands at `read_at`. */
static struct base_status read_operation(struct base_arena *arena, struct base_bytes bytes,
                                         uint64_t written, uint64_t read_at, qry_operation **out)
{
    struct qry_api_row row;
    BASE_TRY(qry_api_row_read(arena, bytes, written, read_at, &row));
    qry_operation *operation = *out = row.operation;
    qry_transfer_metadata *metadata = row.metadata;
    if (!metadata->common)
        return base_status_make(BASE_DATA_LOSS, "an operation lacks its metadata");
    if (row.waits_for.len && !qry_names_database(operation->name)) { /* others have no labels */
        label_add(arena, metadata->common, ch_data_str("strata-waits-for"), row.waits_for);
        set_metadata(arena, operation, metadata);
    }
    if (!row.dead)
        return BASE_STATUS_OK;
    metadata->common->state = STATE(FAILED);
    metadata->common->end_time = qry_time_of(arena, written);
    bool is_import = metadata->common->operation_type == TYPE(IMPORT_ENTITIES);
    set_metadata(arena, operation, metadata);
    fail(arena, operation, BASE_UNAVAILABLE,
         is_import ? "The queryserver that did this has stopped. Begin the operation again."
                   : "The queryserver that did this has stopped. Begin the export again, in "
                     "another folder.");
    return BASE_STATUS_OK;
}

/* ---- beginning ---- */

static struct base_status transfer_new(struct qry_request *request,
                                       const struct qry_transfer_kind *kind,
                                       const qry_entity_filter *filter, size_t labels,
                                       struct qry_transfer **out)
{
    size_t kinds = filter && filter->n_kinds ? filter->n_kinds : 1,
           spaces = filter && filter->n_namespace_ids ? filter->n_namespace_ids : 1;
    if (kinds > QRY_TRANSFER_FILTER_MAX || spaces > QRY_TRANSFER_FILTER_MAX / kinds)
        return BAD("The entity filter has more than %d pairs of a namespace and a "
                   "kind.",
                   QRY_TRANSFER_FILTER_MAX);
    if (labels > QRY_TRANSFER_LABELS_MAX)
        return BAD("There are more than %d labels.", QRY_TRANSFER_LABELS_MAX);
    struct qry_transfer *t = *out = base_calloc(1, sizeof(*t));
    struct base_arena *arena = &t->arena;
    t->kind = kind;
    t->state = BASE_NEW_ARRAY(arena, uint8_t, kind->state_bytes);
    strata__queryapi__v1__export_checkpoint__init(&t->checkpoint);
    t->run = (struct qry_run){ { request->server->env, request->server->txn },
                               .deadline = &t->request.deadline };
    t->parent = kind->has_files
                    ? base_arena_printf(arena, "projects/%.*s", BASE_FMT(request->scope.project))
                    : qry_database_resource(arena, request->database);
    t->run.id =
        base_arena_printf(arena, "%s-%016" PRIx64, kind->name, ch_random(request->server->env));
    t->request = (struct qry_request){ .server = request->server,
                                       .arena = arena,
                                       .database = base_arena_strdup(arena, request->database) };
    t->request.deadline =
        MIN(request->deadline, ch_in(request->server->env, QRY_DEADLINE_S * CH_S));
    t->run.project = t->request.scope.project = base_bytes_dup(arena, request->scope.project);
    t->request.scope.database = base_bytes_dup(arena, request->scope.database);
    t->request.frees = kind == &qry_bulk_deletes;
    t->source = t->request.database;
    qry_transfer_metadata *metadata = t->metadata = CH_MESSAGE(
        arena, qry_transfer_metadata, google__datastore__admin__v1__export_entities_metadata);
    metadata->common =
        CH_MESSAGE(arena, ADMIN(CommonMetadata), google__datastore__admin__v1__common_metadata);
    metadata->common->start_time = qry_time_of(arena, (uint64_t)ch_wall_us(request->server->env));
    metadata->common->state = STATE(PROCESSING);
    /* Clones and bulk deletes are stored as imports, which have no response. */
    metadata->common->operation_type =
        kind == &qry_exports ? TYPE(EXPORT_ENTITIES) : TYPE(IMPORT_ENTITIES);
    metadata->progress_entities =
        CH_MESSAGE(arena, ADMIN(Progress), google__datastore__admin__v1__progress);
    metadata->progress_bytes =
        CH_MESSAGE(arena, ADMIN(Progress), google__datastore__admin__v1__progress);
    if (filter)
        metadata->entity_filter = (qry_entity_filter *)ch_proto_copy(&filter->base, arena);
    return BASE_STATUS_OK;
}

struct qry_project qry_transfer_project(struct qry_transfer *t)
{
    return (struct qry_project){ .cluster = t->run.cluster,
                                 .name = t->request.scope.project,
                                 .deadline = t->request.deadline,
                                 .arena = &t->arena };
}

/* Only an administrator chooses the folder, and its bucket's address. */
struct base_status qry_transfer_place(struct qry_transfer *t)
{
    struct qry_server *server = t->request.server;
    struct ch_name_entry name = { 0 };
    ProtobufCMessage *message;
    t->volume.env = server->env;
    t->buckets = server->config->export_dir;
    if (server->naming)
        BASE_TRY(base_status_inner(base_status_unless(
            ch_name_get(server->naming, base_arena_printf(&t->arena, QRY_BUCKET_NAME, server->cell),
                        t->request.deadline, &t->arena, &name),
            BASE_NOT_FOUND)));
    if (name.value.len) {
        BASE_TRY(ch_proto_decode(&strata__queryapi__v1__export_bucket__descriptor, name.value,
                                 &t->arena, &message));
        const Strata__Queryapi__V1__ExportBucket *bucket = (void *)message;
        struct ch_s3_access access = { ch_bytes_of(bucket->endpoint), ch_bytes_of(bucket->region),
                                       ch_bytes_of(bucket->key_id), ch_bytes_of(bucket->secret),
                                       .options = bucket->options };
        t->buckets = base_bytes_cstr(&t->arena, ch_bytes_of(bucket->url));
        BASE_TRY(ch_s3_open(server->env, t->buckets, access, &t->volume.bucket));
        /* An export takes no space here, and may precede a delete. */
        t->request.frees = t->kind == &qry_exports;
    }
    if (!t->buckets[0])
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "Exports and imports are switched off: start queryserver with "
                                "--export-dir, the folder that gs:// shall mean.");
    if (!server->client_keys)
        return BASE_STATUS_OK;
    const char *own; /* or one project could import another's export */
    BASE_TRY(qry_project_directory(qry_transfer_project(t), &own));
    t->buckets = base_arena_printf(&t->arena, "%s/%s", t->buckets, own);
    return BASE_STATUS_OK;
}

struct base_status qry_transfer_new(struct qry_request *request,
                                    const struct qry_transfer_kind *kind,
                                    const qry_entity_filter *filter, size_t labels,
                                    struct qry_transfer **out)
{
    BASE_TRY(transfer_new(request, kind, filter, labels, out));
    struct base_status status = kind->has_files ? qry_transfer_place(*out) : BASE_STATUS_OK;
    if (base_failed(status))
        qry_transfer_free(*out);
    return status;
}

void qry_transfer_make_local(struct qry_transfer *t)
{
    ch_objects_close(t->volume);
    t->volume.bucket = NULL;
    t->is_local = true;
}

static const struct qry_transfer_kind *kind_of(const char *id)
{
    static const struct qry_transfer_kind *const kinds[] = { &qry_exports, &qry_imports,
                                                             &qry_clones, &qry_bulk_deletes, NULL };
    size_t i = 0;
    while (kinds[i] && !base_bytes_eq_str(base_bytes(id, strcspn(id, "-")), kinds[i]->name))
        i++;
    return kinds[i];
}

struct base_status qry_transfer_load(struct qry_request *request, const char *id,
                                     struct qry_transfer **out)
{
    struct txn_key key = qry_record_key(request->arena, QRY_API_ROW, request->scope.project, id);
    struct txn_value stored;
    struct qry_api_row row = { 0 };
    uint64_t read_at;
    *out = NULL;
    BASE_TRY(txn_get(request->server->txn, QRY_OPERATIONS, 0, &key, 1, request->deadline,
                     request->arena, &stored, &read_at));
    if (stored.found)
        BASE_TRY(qry_api_row_read(request->arena, stored.value, stored.timestamp, read_at, &row));
    if (!row.checkpoint || row.dead)
        return BASE_STATUS_OK;
    const struct qry_transfer_kind *kind = kind_of(id);
    if (!kind)
        return base_status_make(BASE_UNIMPLEMENTED, "a newer version has begun %s", id);
    BASE_TRY(
        qry_request_open(request, ch_data_of(request->scope.project), row.checkpoint->database_id));
    BASE_TRY(transfer_new(request, kind, NULL, 0, out));
    struct qry_transfer *t = *out;
    t->run.id = base_arena_strdup(&t->arena, id);
    if (qry_names_database(row.operation->name))
        t->parent = qry_database_name(&t->request);
    t->metadata = (qry_transfer_metadata *)ch_proto_copy(&row.metadata->base, &t->arena);
    t->checkpoint = *(qry_checkpoint *)ch_proto_copy(&row.checkpoint->base, &t->arena);
    t->resumable = true;
    t->loaded_at = stored.timestamp;
    t->silent_s = (read_at - stored.timestamp) / US_A_SECOND;
    t->run.done = (uint64_t)t->metadata->progress_entities->work_completed;
    t->run.bytes = (uint64_t)t->metadata->progress_bytes->work_completed;
    t->run.total_bytes = (uint64_t)t->metadata->progress_bytes->work_estimated;
    if (t->checkpoint.waits_for.len)
        t->run.obstacle = base_bytes_cstr(&t->arena, ch_bytes_of(t->checkpoint.waits_for));
    return BASE_STATUS_OK;
}

void qry_transfer_label(struct qry_transfer *t, ProtobufCBinaryData key, ProtobufCBinaryData value)
{
    label_add(&t->arena, t->metadata->common, key, value);
}

void qry_transfer_free(struct qry_transfer *t)
{
    if (t->kind->close)
        t->kind->close(t);
    qry_resumable_unlock(t->request.server, t->run.id, t->lock);
    base_status_drop(qry_run_end(&t->run, BASE_STATUS_OK));
    ch_objects_close(t->volume);
    base_arena_free(&t->page);
    base_arena_free(&t->arena);
    free(t);
}

/* A scan of the project's operations with ids greater than `after`. */
static struct txn_scan scan_of(struct qry_request *request, const char *after)
{
    struct base_bytes all =
        qry_record_key(request->arena, QRY_API_ROW, request->scope.project, "").key;
    struct txn_scan scan = { .start = all,
                             .end = qry_prefix_end(request->arena, all),
                             .limit = PAGE_ROWS };
    if (*after) { /* an id has no NUL, so the next key is this one with its NUL */
        scan.start = qry_record_key(request->arena, QRY_API_ROW, request->scope.project, after).key;
        scan.start = base_bytes(base_bytes_cstr(request->arena, scan.start), scan.start.len + 1);
    }
    return scan;
}

static CH_WAITS struct base_status read_page(struct qry_request *request, struct txn_scan *scan,
                                             struct txn_page *page)
{
    struct base_status status = txn_scan(request->server->txn, QRY_OPERATIONS, 0, scan,
                                         request->deadline, request->arena, page);
    if (!base_failed(status))
        txn_scan_advance(scan, page);
    return status;
}

/* Forgets the operations of a page that ended long ago, and counts those under way. */
static CH_WAITS struct base_status sweep_page(struct qry_request *request,
                                              const struct txn_page *page, size_t *running)
{
    struct qry_database operations = qry_database_of(request);
    operations.name = QRY_OPERATIONS;
    for (size_t i = 0; i < page->count; i++) {
        const struct txn_row *row = &page->rows[i];
        qry_operation *operation;
        BASE_TRY(
            read_operation(request->arena, row->value, row->timestamp, page->read_at, &operation));
        *running += !operation->done;
    }
    return qry_records_expire(operations, page);
}

/* RESOURCE_EXHAUSTED: too many operations are under way. It holds one page of them at a time, in
 * t->page. */
static CH_WAITS struct base_status make_room(struct qry_request *request, struct qry_transfer *t)
{
    struct txn_scan scan = scan_of(request, "");
    struct txn_page page = { .more = true };
    struct qry_request paging = *request;
    size_t running = 0;
    paging.arena = &t->page;
    while (page.more) {
        BASE_TRY(read_page(&paging, &scan, &page));
        BASE_TRY(sweep_page(&paging, &page, &running));
        if (page.more)
            scan.start = base_bytes_dup(request->arena, scan.start);
        base_arena_reset(&t->page);
    }
    if (running < QRY_TRANSFERS_MAX)
        return BASE_STATUS_OK;
    return base_status_make(BASE_RESOURCE_EXHAUSTED,
                            "%d exports and imports of the project are under way; wait for one.",
                            QRY_TRANSFERS_MAX);
}

struct base_status qry_transfer_begin(struct qry_request *request, struct qry_transfer *t,
                                      qry_operation **operation)
{
    struct qry_state state;
    bool writes = t->kind != &qry_exports;
    BASE_TRY(make_room(request, t));
    BASE_TRY(qry_database_ask(qry_database_of(request), writes ? QRY_DO_WRITE : QRY_DO_COPY,
                              writes ? 0 : t->checkpoint.read_at, &state));
    t->checkpoint.generation = writes ? state.generation : 0;
    t->request.deadline = request->deadline;
    *operation = qry_operation_of(t, NULL, request->arena);
    return qry_worker_begin(t);
}

/* ---- for operations.c ---- */

struct base_status qry_transfer_operation(struct qry_request *request, const char *id,
                                          qry_operation **out)
{
    struct txn_key key = qry_record_key(request->arena, QRY_API_ROW, request->scope.project, id);
    struct txn_value value;
    uint64_t read_at;
    *out = NULL;
    BASE_TRY(txn_get(request->server->txn, QRY_OPERATIONS, 0, &key, 1, request->deadline,
                     request->arena, &value, &read_at));
    if (!value.found)
        return BASE_STATUS_OK;
    BASE_TRY(read_operation(request->arena, value.value, value.timestamp, read_at, out));
    return qry_transfer_translate(request, *out);
}

/* Operations that name only a project are those of its default database. */
static bool is_of_database(const struct qry_request *request, const qry_operation *operation)
{
    return base_bytes_eq(ch_resource_subject(ch_bytes_of(operation->name)).database,
                         request->scope.database);
}

struct base_status qry_transfer_operations(struct qry_request *request,
                                           struct qry_operation_list *list)
{
    struct txn_scan scan = scan_of(request, list->after);
    struct txn_page page = { .more = true };
    size_t count = 0, bytes = 0;
    while (page.more) {
        BASE_TRY(read_page(request, &scan, &page));
        for (size_t i = 0; i < page.count; i++) {
            qry_operation *operation;
            BASE_TRY(read_operation(request->arena, page.rows[i].value, page.rows[i].timestamp,
                                    page.read_at, &operation));
            if (!is_of_database(request, operation))
                continue;
            BASE_TRY(qry_transfer_translate(request, operation));
            if (!ch_list_filter_matches(&list->filter, &operation->base))
                continue;
            if (count++ == list->most || bytes > LIST_BYTES) {
                const char *name =
                    base_bytes_cstr(request->arena, ch_bytes_of(list->all[list->count - 1]->name));
                list->next = strrchr(name, '/') + 1;
                return BASE_STATUS_OK;
            }
            qry_operation_add(request->arena, list, operation);
            bytes += page.rows[i].value.len;
        }
    }
    return BASE_STATUS_OK;
}

struct base_status qry_transfer_cancel(struct qry_request *request, const qry_operation *operation)
{
    ProtobufCBinaryData name = operation->name; /* which names its database too */
    qry_record record = STRATA__QUERYAPI__V1__RECORD__INIT;
    record.id = ch_data_str(strrchr(base_bytes_cstr(request->arena, ch_bytes_of(name)), '/') + 1);
    record.project = ch_data_of(request->scope.project);
    record.databases = &name;
    record.n_databases = 1;
    return qry_operations_cancel((struct qry_cluster){ request->server->env, request->server->txn },
                                 &record, request->deadline);
}

struct base_status qry_transfer_forget(struct qry_request *request, const char *id)
{
    struct base_bytes project = request->scope.project;
    struct txn_write writes[] = {
        { .key = qry_record_key(request->arena, QRY_API_ROW, project, id), .is_delete = true },
        { .key = qry_record_key(request->arena, QRY_CANCEL_ROW, project, id), .is_delete = true },
    };
    return qry_write(request->server, QRY_OPERATIONS,
                     (struct txn_commit){ .writes = writes, .write_count = 2 }, request->deadline);
}

/* ---- what is taken ---- */

struct qry_selection qry_transfer_selection(struct qry_transfer *t)
{
    const qry_entity_filter *filter = t->metadata->entity_filter;
    struct qry_selection selection = { 0 };
    for (size_t i = 0; filter && i < filter->n_namespace_ids; i++)
        qry_names_add(&t->arena, &selection.spaces, ch_bytes_of(filter->namespace_ids[i]));
    for (size_t i = 0; filter && i < filter->n_kinds; i++)
        qry_names_add(&t->arena, &selection.kinds, ch_bytes_of(filter->kinds[i]));
    return selection;
}
