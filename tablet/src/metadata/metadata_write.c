/* metadata_write.c: the only place that changes METADATA's rows: see metadata.h. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "chassis/startup.h"
#include "chassis/trouble.h"
#include "metadata_int.h"
#include "strata/tablet/v1/tablet.strata.h"

#define TROUBLE "METADATA"

/* One conditional write, repeated unchanged until its outcome is known: see metadata.h. */
struct writing {
    struct tab_metadata *metadata;
    /* Sends one more copy. Sets `unknown` if that copy may take effect, now or later. */
    struct base_status (*once)(struct writing *writing, ch_time deadline) CH_WAITS_SLOT;
    Strata__Tablet__V1__MetaWriteRequest request; /* of a row */
    struct base_bytes root;                       /* of the root tablet's record */
    uint64_t root_version;                        /* the expected one, then the new one */
    ch_time deadline;
    struct base_status status;
    bool unknown;
    struct ch_done done;
};

/* A tabletserver that may still serve has to learn the outcome. */
static bool must_know(const struct tab_metadata *metadata)
{
    return metadata->lock && ch_lock_state(metadata->lock) != CH_LOCK_LOST &&
           ch_now(metadata->env) < metadata->ends;
}

/* Waits while a tabletserver's lock is in doubt. Only a write that surely has not happened may end
 * at its deadline. */
static CH_WAITS bool may_send(const struct writing *writing)
{
    const struct tab_metadata *metadata = writing->metadata;
    ch_time until = writing->unknown ? metadata->ends : MIN(writing->deadline, metadata->ends);
    if (!metadata->lock)
        return true;
    if (writing->unknown && ch_lock_state(metadata->lock) == CH_LOCK_IN_DOUBT)
        ch_sim_probe(metadata->env, "tablet METADATA outcome unknown in doubt");
    return ch_lock_wait_held(metadata->lock, until) == CH_OK;
}

static void write_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct writing *writing = arg;
    struct tab_metadata *metadata = writing->metadata;
    for (ch_time timeout = TAB__METADATA_TIMEOUT_S * CH_S;;) {
        if (!may_send(writing)) {
            writing->status =
                base_status_make(BASE_UNAVAILABLE, "this server may have lost its lock");
            break;
        }
        ch_time until = ch_in(metadata->env, timeout), now;
        ch_time end = writing->unknown && must_know(metadata) ? metadata->ends : writing->deadline;
        struct base_status status = writing->once(writing, until < end ? until : end);
        if (!base_failed(status) || status.code == BASE_FAILED_PRECONDITION) {
            writing->unknown = false;
            writing->status = status;
            ch_trouble_over(metadata->env, TROUBLE);
            break;
        }
        now = ch_now(metadata->env);
        bool more = writing->unknown ? must_know(metadata) || now < writing->deadline
                                     : tab__metadata_again(status.code) && now < writing->deadline;
        if (!more || ch_cancelled()) {
            writing->status = status;
            break;
        }
        if (writing->unknown)
            ch_trouble_because(metadata->env, TROUBLE, status.reason,
                               "the outcome of a write is unknown, and the write is repeated: %s",
                               base_status_text(&status));
        base_status_free(&status);
        ch_count(metadata->unanswered, writing->unknown);
        timeout = tab__metadata_patience(timeout);
        ch_sleep_until(
            metadata->env,
            ch_in(metadata->env, ch_startup_pause(metadata->env, TAB__METADATA_RETRY_MS * CH_MS)));
    }
    ch_done_set(&writing->done);
}

/* A tabletserver's write has a fiber of its own, so that it goes on when the caller is
 * cancelled. */
static CH_WAITS struct base_status write_until_known(struct writing *writing)
{
    struct tab_metadata *metadata = writing->metadata;
    writing->done = (struct ch_done){ 0 };
    if (metadata->lock) {
        struct base_status status =
            ch_gate_spawn(&metadata->writes, "METADATA write", write_fiber, writing);
        if (base_failed(status))
            return status;
        ch_done_wait_always(&writing->done);
    } else {
        write_fiber(writing);
    }
    struct base_status status = writing->status;
    if (writing->unknown)
        status.code = BASE_DEADLINE_EXCEEDED;
    else if (status.code == BASE_DEADLINE_EXCEEDED)
        status.code = BASE_UNAVAILABLE;
    return base_status_wrap(status, "METADATA%s",
                            writing->unknown ? " (the outcome is unknown)" : "");
}

void tab_metadata_hold(struct tab_metadata *metadata, struct ch_lock *lock)
{
    metadata->lock = lock;
}

/* A write that began earlier has a later deadline, and may hold up the unloading of its tablet. */
static void end_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_metadata *metadata = arg;
    ch_sleep_until(metadata->env, metadata->ends);
    ch_gate_cancel(&metadata->writes);
}

void tab_metadata_end_by(struct tab_metadata *metadata, ch_time ends)
{
    metadata->ends = ends;
    base_status_drop(ch_gate_spawn(&metadata->writes, "end of writes", end_fiber, metadata));
}

void tab_metadata_stop(struct tab_metadata *metadata)
{
    ch_gate_stop(&metadata->writes);
}

static CH_WAITS struct base_status write_row_once(struct writing *writing, ch_time deadline)
{
    const struct ch_method *method = &strata__tablet__v1__tabletserver__service
                                          .methods[STRATA__TABLET__V1__TABLETSERVER__META_WRITE];
    struct base_arena arena = { 0 };
    void *reply;
    struct base_status status =
        tab__metadata_call(writing->metadata, ch_bytes_of(writing->request.row->key), method,
                           &writing->request, deadline, &arena, &reply, &writing->unknown);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status write_row(struct tab_metadata *metadata,
                                             const struct tab_meta_row *row,
                                             const uint8_t *expected, const uint8_t *version,
                                             bool delete, ch_time deadline)
{
    Strata__Tablet__V1__MetaRow put = STRATA__TABLET__V1__META_ROW__INIT;
    struct writing writing = { .metadata = metadata,
                               .once = write_row_once,
                               .request = STRATA__TABLET__V1__META_WRITE_REQUEST__INIT,
                               .deadline = deadline };
    put.key = ch_data_of(row->key);
    put.value = ch_data_of(row->value);
    put.version = ch_data_of(base_bytes(version, TAB_META_VERSION_BYTES));
    writing.request.row = &put;
    writing.request.delete_ = delete;
    writing.request.rank = row->rank;
    writing.unknown = deadline == TAB_UNTIL_DECIDED;
    if (expected)
        writing.request.expected_version = ch_data_of(base_bytes(expected, TAB_META_VERSION_BYTES));
    return write_until_known(&writing);
}

struct base_status tab_metadata_write(struct tab_metadata *metadata, struct tab_meta_row *row,
                                      bool create, ch_time deadline)
{
    uint8_t version[TAB_META_VERSION_BYTES];
    base_put_le64(version, ch_random(metadata->env));
    base_put_le64(version + 8, ch_random(metadata->env));
    struct base_status status =
        write_row(metadata, row, create ? NULL : row->version, version, false, deadline);
    if (!base_failed(status))
        memcpy(row->version, version, sizeof(version));
    return status;
}

struct base_status tab_metadata_delete(struct tab_metadata *metadata,
                                       const struct tab_meta_row *row, ch_time deadline)
{
    uint8_t version[TAB_META_VERSION_BYTES] = { 0 };
    return write_row(metadata, row, row->version, version, true, deadline);
}

static CH_WAITS struct base_status write_root_once(struct writing *writing, ch_time deadline)
{
    struct tab_metadata *metadata = writing->metadata;
    uint64_t version;
    struct base_status status =
        ch_name_set(metadata->naming, metadata->root_path, writing->root,
                    (int64_t)writing->root_version, false, deadline, &version);
    if (status.code == BASE_FAILED_PRECONDITION || status.code == BASE_ALREADY_EXISTS) {
        /* No copy can take effect any more. The present value tells whether one did. */
        struct base_arena arena = { 0 };
        struct ch_name_entry entry;
        struct base_status read =
            ch_name_get(metadata->naming, metadata->root_path, deadline, &arena, &entry);
        if (!base_failed(read) && base_bytes_eq(entry.value, writing->root)) {
            base_status_free(&status);
            version = entry.version;
        } else if (base_failed(read)) {
            base_status_free(&status);
            status = base_status_copy(&read);
        } else {
            status.code = BASE_FAILED_PRECONDITION;
        }
        base_status_free(&read);
        base_arena_free(&arena);
    }
    if (!base_failed(status))
        writing->root_version = version;
    else if (status.code != BASE_FAILED_PRECONDITION)
        writing->unknown = true;
    return status;
}

struct base_status tab_metadata_root_write(struct tab_metadata *metadata,
                                           const Strata__Tablet__V1__TabletMeta *root,
                                           ch_time deadline, uint64_t *version)
{
    struct base_buf value = { 0 };
    ch_proto_encode(&root->base, &value);
    struct writing writing = { .metadata = metadata,
                               .once = write_root_once,
                               .root = base_buf_bytes(&value),
                               .root_version = *version,
                               .deadline = deadline };
    struct base_status status = write_until_known(&writing);
    if (!base_failed(status))
        *version = writing.root_version;
    base_buf_free(&value);
    return base_status_wrap(status, "root tablet");
}
