/* bulk_delete.c: see bulk_delete.h. */
#include "bulk_delete.h"

#include "common/missing.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"
#include "google/firestore/admin/v1/operation.pb-c.h"
#include "google/longrunning/operations.strata.h"

#define ADMIN(Type) Google__Firestore__Admin__V1__##Type
#define METHOD(NAME)                                        \
    &google__firestore__admin__v1__firestore_admin__service \
         .methods[GOOGLE__FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN__##NAME]
#define OPERATIONS(NAME) \
    &google__longrunning__operations__service.methods[GOOGLE__LONGRUNNING__OPERATIONS__##NAME]

enum { POLL_MS = 100 };

static struct base_status names_split(struct cli_db *db, const char *flag, const char *text,
                                      ProtobufCBinaryData **names, size_t *count)
{
    for (char *rest = text ? base_arena_strdup(&db->cli->arena, text) : NULL; rest;) {
        char *name = strsep(&rest, ",");

        name += *count > 0 ? strspn(name, " ") : 0;
        if (!*name) /* such as from a shell variable that is not set */
            return BAD("%s has an empty name", flag);
        BASE_GROW(&db->cli->arena, *names, *count);
        (*names)[(*count)++] = ch_data_str(name);
    }
    return BASE_STATUS_OK;
}

struct deletion {
    struct cli_db *db;
    const ADMIN(BulkDeleteDocumentsRequest) * request;
    Google__Longrunning__Operation *operation; /* It lives until the next call. */
    const char *name;                          /* This is the operation's whole name. */
    struct base_status status; /* This is the result of a step that ran on its own fiber. */
};

static CH_WAITS struct base_status deletion_follow(struct deletion *d)
{
    Google__Longrunning__GetOperationRequest request =
        GOOGLE__LONGRUNNING__GET_OPERATION_REQUEST__INIT;
    Google__Longrunning__Operation *operation = d->operation;
    struct cli_db *db = d->db;
    struct cli_progress bar = { db->cli->env, "deleting", "entities" };
    int64_t deleted = 0;

    request.name = ch_data_str(d->name);
    for (;;) {
        ADMIN(BulkDeleteDocumentsMetadata) * metadata;

        BASE_TRY(ch_proto_decode(
            &google__firestore__admin__v1__bulk_delete_documents_metadata__descriptor,
            operation->metadata ? ch_bytes_of(operation->metadata->value) : BASE_BYTES_EMPTY,
            &db->page, (ProtobufCMessage **)&metadata));
        deleted = metadata->progress_documents ? metadata->progress_documents->completed_work : 0;
        if (operation->done)
            break;
        cli_progress_update(&bar, (double)deleted, 0, NULL);
        if (ch_sleep_until(db->cli->env, ch_in(db->cli->env, POLL_MS * CH_MS)) == CH_CANCELLED)
            return base_status_make(BASE_CANCELLED, "interrupted");
        struct qry_run polling = { { db->cli->env } };
        struct base_status status;

        do
            status = cli_db_call(db, OPERATIONS(GET_OPERATION), &request, &operation);
        while (cli_db_retries(db, &polling, &status, true));
        BASE_TRY(
            base_status_wrap(status, "the deletion may be unfinished (see strata operations)"));
    }
    bool failed = operation->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR;
    /* A queryserver that has died could not record its last steps. */
    bool unsure = failed && operation->error->code == BASE_UNAVAILABLE;

    cli_progress_clear();
    if (db->json)
        cli_json_show(json_pack("{sI}", "entities", (json_int_t)deleted));
    else
        printf("deleted %s%s\n", cli_counted(&db->page, (uint64_t)deleted, "entities"),
               unsure ? ", and perhaps more" : "");
    if (!failed)
        return BASE_STATUS_OK;
    return base_status_make(BASE_ABORTED, "others remain: %s",
                            cli_str(db->cli, operation->error->message));
}

static void deletion_begin(void *arg)
{
    CH_FIBER_ENTRY();
    struct deletion *d = arg;

    d->status = cli_db_call(d->db, METHOD(BULK_DELETE_DOCUMENTS), d->request, &d->operation);
}

static void deletion_cancel(void *arg)
{
    CH_FIBER_ENTRY();
    Google__Longrunning__CancelOperationRequest request =
        GOOGLE__LONGRUNNING__CANCEL_OPERATION_REQUEST__INIT;
    Google__Longrunning__Operation unknown = GOOGLE__LONGRUNNING__OPERATION__INIT;
    struct deletion *d = arg;
    void *reply;

    request.name = ch_data_str(d->name);
    d->operation = &unknown;
    d->status = base_status_wrap(cli_db_call(d->db, OPERATIONS(CANCEL_OPERATION), &request, &reply),
                                 "the deletion may go on");
    if (!base_failed(d->status))
        d->status = deletion_follow(d);
    d->operation = nullptr;
}

/* Ctrl-C cancels only the main fiber, so a step on another one runs to its end. A second Ctrl-C
 * ends the process. */
static CH_WAITS struct base_status step_run(struct deletion *d, ch_fiber_fn *step)
{
    struct ch_gate gate;

    ch_gate_init(&gate, d->db->cli->env, "bulk deletion");
    BASE_TRY(ch_gate_spawn(&gate, "bulk deletion", step, d));
    ch_gate_join_always(&gate);
    return d->status;
}

/* A user who presses Ctrl-C may have named the wrong kind, so the deletion must not go on. The call
 * that begins it is never interrupted, because only its reply names the operation to cancel. */
static CH_WAITS struct base_status deletion_run(struct deletion *d)
{
    BASE_TRY(step_run(d, deletion_begin));
    d->name = cli_str(d->db->cli, d->operation->name);
    struct base_status status = deletion_follow(d);

    if (!base_failed(status) || !ch_cancelled())
        return status;
    base_status_free(&status);
    fprintf(stderr,
            "strata: cancelling the deletion. If this fails, run strata operations cancel %s\n",
            basename(d->name));
    return step_run(d, deletion_cancel);
}

struct base_status cli_bulk_delete(struct cli_db *db, const struct cli_args *args)
{
    ADMIN(BulkDeleteDocumentsRequest)
    request = GOOGLE__FIRESTORE__ADMIN__V1__BULK_DELETE_DOCUMENTS_REQUEST__INIT;
    const char *kinds = cli_text(args, "--kinds", NULL),
               *spaces = cli_text(args, "--namespaces", NULL);
    ProtobufCBinaryData one = ch_data_str(db->name_space);

    if (spaces && !db->all_namespaces)
        return BAD("--namespace and --namespaces exclude each other");
    request.name =
        ch_data_str(base_arena_printf(&db->cli->arena, "projects/%s/databases/%s", db->project,
                                      *db->database ? db->database : CLI_DEFAULT_DATABASE));
    BASE_TRY(names_split(db, "--kinds", kinds, &request.collection_ids, &request.n_collection_ids));
    BASE_TRY(
        names_split(db, "--namespaces", spaces, &request.namespace_ids, &request.n_namespace_ids));
    for (size_t i = 0; i < request.n_namespace_ids; i++)
        if (base_bytes_eq_str(ch_bytes_of(request.namespace_ids[i]), "(default)"))
            request.namespace_ids[i].len = 0;
    if (!db->all_namespaces) {
        request.namespace_ids = &one;
        request.n_namespace_ids = 1;
        spaces = *db->name_space ? db->name_space : "(default)";
    }
    cli_missing_note(db->cli, db->project, db->database);
    if (!cli_agreed(cli_has(args, "--yes"), "%s loses the entities of %s%s in %s%s",
                    cli_str(db->cli, request.name), kinds ? "the kinds " : "all kinds",
                    kinds ? kinds : "", spaces ? "the namespaces " : "all namespaces",
                    spaces ? spaces : ""))
        return base_status_make(BASE_CANCELLED, "nothing has changed");
    if (ch_cancelled())
        return base_status_make(BASE_CANCELLED, "interrupted; nothing has changed");
    return deletion_run(&(struct deletion){ .db = db, .request = &request });
}
