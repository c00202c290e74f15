/* transfers.h: exports, imports, clones and bulk deletes: long work with an operation.
 *
 * An operation has a row in "operations", a database of the queryservers' own, so that any of them
 * can tell how it stands. The server that does the work writes the row again every few seconds.
 *
 * If that server stops, another one adopts a resumable transfer (resume.h). Readers report any
 * other transfer as failed once its row was not written for QRY_TRANSFER_DEAD_S. worker.h has the
 * invariants. */
#ifndef QUERYAPI_TRANSFERS_H
#define QUERYAPI_TRANSFERS_H

#include "google/datastore/admin/v1/datastore_admin.strata.h"
#include "operations.h"
#include "queryapi/project.h"
#include "run/fence.h"
#include "transfer/export_folder.h"

enum {
    QRY_TRANSFER_STEP_S = 45, /* of work, after a write */
    QRY_TRANSFERS_MAX = 50,   /* under way in a project */
    QRY_TRANSFER_LABELS_MAX = 64,
    QRY_TRANSFER_FILTER_MAX = 100, /* pairs of a namespace and a kind */
};

typedef Google__Datastore__Admin__V1__EntityFilter qry_entity_filter;

struct qry_transfer;
struct qry_transfer_kind {
    const char *name; /* with which its ids begin */
    size_t state_bytes;
    bool has_files, has_snapshot;
    /* May be NULL. Makes the state of a loaded transfer what it was at the checkpoint. */
    struct base_status (*reopen)(struct qry_transfer *transfer) CH_WAITS_SLOT;
    struct base_status (*work)(struct qry_transfer *transfer) CH_WAITS_SLOT;
    /* Cleans up after the last attempt, whose `reopen` may have failed. It may be repeated, and it
     * may correct the outcome. */
    struct base_status (*release)(struct qry_transfer *transfer,
                                  struct base_status *outcome) CH_WAITS_SLOT;
    void (*close)(struct qry_transfer *transfer) CH_WAITS_SLOT; /* frees the state; may be NULL */
};
extern const struct qry_transfer_kind qry_exports, qry_imports, qry_clones, qry_bulk_deletes;

struct qry_transfer {
    const struct qry_transfer_kind *kind;
    void *state;                     /* the kind's own; it begins as zeros */
    struct qry_run run;              /* it has the id */
    struct qry_request request;      /* its own; the deadline is that of the current step */
    struct base_arena arena, page;   /* of the whole; of a step */
    const char *buckets;             /* the folder that gs:// means */
    struct ch_objects volume;        /* of that folder; the transfer owns its bucket */
    bool is_local;                   /* it has a path in place of a URL (local_paths.h) */
    const char *parent;              /* of the operation: a project or a database */
    const char *source;              /* the database of its snapshot */
    qry_transfer_metadata *metadata; /* it gets the run's progress */
    qry_checkpoint checkpoint;       /* if it is resumable, this may be stored at any wait */
    /* ---- resume.c ---- */
    bool resumable, held; /* the second: this zone has its lasting hold */
    struct ch_lock *lock;
    uint64_t loaded_at, silent_s; /* the timestamp and the age of a loaded row; 0: it is new */
    /* ---- worker.c ---- */
    struct ch_mutex writing;
    ch_time written_at;  /* 0: this attempt has not written the row */
    ch_time waits_until; /* without progress, the last attempt's obstacle stands for so long */
    struct qry_fence fence;
};

/* A new transfer for a request: its metadata and arena are there to be filled. FAILED_PRECONDITION:
 * this server has no folder for exports. INVALID_ARGUMENT: the filter has too many pairs. */
struct base_status qry_transfer_new(struct qry_request *request,
                                    const struct qry_transfer_kind *kind,
                                    const qry_entity_filter *filter, size_t labels,
                                    struct qry_transfer **transfer) CH_WAITS BASE_MUST_CHECK;
/* A resumable transfer of the request's project, as its row has it. NULL: it is not under way. */
struct base_status qry_transfer_load(struct qry_request *request, const char *id,
                                     struct qry_transfer **transfer) CH_WAITS BASE_MUST_CHECK;
/* Finds the folder that gs:// means, which a loaded transfer does not know yet. */
struct base_status qry_transfer_place(struct qry_transfer *transfer) CH_WAITS BASE_MUST_CHECK;
/* The operation as it is stored. Without an outcome it is under way. */
qry_operation *qry_operation_of(struct qry_transfer *transfer, const struct base_status *outcome,
                                struct base_arena *arena);
/* Makes it use this host's file system, even if gs:// means a bucket. */
void qry_transfer_make_local(struct qry_transfer *transfer);
void qry_transfer_free(struct qry_transfer *transfer) CH_WAITS;
void qry_transfer_label(struct qry_transfer *transfer, ProtobufCBinaryData key,
                        ProtobufCBinaryData value);
/* Records the operation and begins the work. The transfer is given after a success. */
struct base_status qry_transfer_begin(struct qry_request *request, struct qry_transfer *transfer,
                                      qry_operation **operation) CH_WAITS BASE_MUST_CHECK;
/* The same for the export to a URL, or the import from one. The transfer is given in any case. */
struct base_status qry_export_begin(struct qry_request *request, struct qry_transfer *transfer,
                                    struct base_bytes url,
                                    qry_operation **operation) CH_WAITS BASE_MUST_CHECK;
struct base_status qry_import_begin(struct qry_request *request, struct qry_transfer *transfer,
                                    struct base_bytes url,
                                    qry_operation **operation) CH_WAITS BASE_MUST_CHECK;
/* Puts an operation whose parent is a database in FirestoreAdmin's terms. */
struct base_status qry_transfer_translate(struct qry_request *request,
                                          qry_operation *operation) CH_WAITS BASE_MUST_CHECK;
/* INVALID_ARGUMENT: the request's database cannot be read at that time. */
struct base_status qry_snapshot_check(struct qry_request *request, const qry_time *time,
                                      uint64_t *read_at) CH_WAITS BASE_MUST_CHECK;

/* Its project, for the current step. */
struct qry_project qry_transfer_project(struct qry_transfer *transfer);
/* The filter of its metadata. */
struct qry_selection qry_transfer_selection(struct qry_transfer *transfer);

#endif
