/* tablet_merge.c: a server makes one tablet of two neighbours that it serves (ADR 0026).
 * 1. It compacts away the rows that their files have kept since a split. These are stale, and the
 *    merged tablet would show them.
 * 2. It keeps writers out of both, and flushes them. Readers go on.
 * 3. It adds the left record, and the version of its row, to the right record.
 * 4. It deletes the left row. This is the commit point.
 * 5. It writes the merged record into the right row. The files keep their names.
 * After step 3 the server goes on as long as it lives. If it dies, the master takes steps 4 and 5
 * when it assigns the right tablet. If it has assigned the left one first, the two stay apart. */
#include "chassis/fault.h"
#include "chassis/log.h"
#include "server/internal.h"

struct merge {
    struct tab_server *server;
    struct tab_tablet *left, *right;
    uint64_t id;
    ch_time deadline;
    struct base_arena *arena;
};

static struct base_status check_free(const struct tab_tablet *tablet)
{
    return tablet && tablet->state == TAB_SERVING && !tablet->splitting
               ? BASE_STATUS_OK
               : base_status_make(BASE_OUT_OF_RANGE, "a tablet is being moved, split or merged");
}

/* Whether its files have only its own rows, and it leaves the other tablet room for as many. */
static bool is_fit(const struct tab_tablet *tablet)
{
    const struct tab_view *view = tablet->view;
    for (size_t i = 0; i < view->file_count; i++)
        if (tab__has_foreign_rows(view->files[i]->meta, base_buf_bytes(&tablet->start),
                                  base_buf_bytes(&tablet->end)))
            return false;
    return view->file_count < TAB_FILES_MAX / 3 && view->ranges->count < TAB_RANGES_MAX / 3 &&
           tab_tablet_shape(tablet).files < TAB_DEPTH_MAX / 3;
}

static CH_WAITS struct base_status make_fit(struct tab_tablet *tablet, ch_time deadline)
{
    BASE_TRY(check_free(tablet));
    BASE_TRY(tab_tablet_flush(tablet, true, deadline));
    while (!is_fit(tablet)) {
        BASE_TRY(check_free(tablet));
        tablet->want_major |= !tablet->compacting;
        tablet->with_history = tablet->want_major;
        tablet->major_awaited = true;
        ch_cond_broadcast(&tablet->store->work);
        BASE_TRY(ch_outcome_status(ch_cond_wait(&tablet->changed, deadline),
                                   "waiting for the compaction that comes before a merge"));
    }
    return BASE_STATUS_OK;
}

static void release(struct tab_tablet *tablet)
{
    tablet->splitting = false;
    tab_tablet_resume(tablet);
}

static CH_WAITS struct base_status claim(struct tab_tablet *tablet, ch_time deadline)
{
    BASE_TRY(check_free(tablet));
    return tab__claim(tablet, deadline);
}

/* No writer waits before both have done the slow part. After a failure both serve on. */
static CH_WAITS struct base_status hold(struct tab_tablet *left, struct tab_tablet *right,
                                        ch_time deadline)
{
    BASE_TRY(claim(left, deadline));
    struct base_status status = claim(right, deadline);
    if (!base_failed(status))
        status = tab__drain(right, deadline);
    if (base_failed(status)) {
        left->splitting = false;
        return status;
    }
    status = tab__drain(left, deadline);
    if (base_failed(status))
        release(right);
    return status;
}

/* The merged tablet shares the open files: their indexes and cached blocks stay, and none is
 * deleted under a reader of the old tablets. */
static void serve(struct merge *merge, const Strata__Tablet__V1__TabletMeta *meta)
{
    const struct tab_view *left = merge->left->view, *right = merge->right->view;
    struct tab_tablet *merged =
        tab_tablet_open(&merge->server->store, meta, merge->right->version, merge->right->schema);
    for (size_t i = 0; i < merged->view->file_count; i++) {
        tab_sstable_unref(merged->view->files[i]);
        merged->view->files[i] = tab_sstable_ref(
            i < left->file_count ? left->files[i] : right->files[i - left->file_count]);
    }
    merged->state = TAB_SERVING;
    tab_server_add(merge->server, merged);
    ch_count(ch_counter(merge->server->env, "strata_tablet_merges_total", "", "Tablet merges"), 1);
    ch_info(merge->server->env, "merged tablets %llx and %llx into %llx",
            (unsigned long long)merge->left->id, (unsigned long long)merge->right->id,
            (unsigned long long)merge->id);
}

/* Steps 4 and 5. */
static CH_WAITS struct base_status finish(struct merge *merge, Strata__Tablet__V1__TabletMeta *meta)
{
    struct tab_store *store = &merge->server->store;
    base_status_drop(ch_fault(store->env, "tablet_merge_prepared"));
    tab_store_probe_doubt(store, "tablet merge in doubt");
    BASE_TRY(tab_meta_decide_merge(store->metadata, &meta, TAB_UNTIL_DECIDED, merge->arena));
    base_status_drop(ch_fault(store->env, "tablet_merge_decided"));
    BASE_TRY(tab__save(merge->right, meta, TAB_UNTIL_DECIDED));
    base_status_drop(ch_fault(store->env, "tablet_merge_written"));
    if (meta->id != merge->id || merge->left->state != TAB_SERVING ||
        merge->right->state != TAB_SERVING)
        return base_status_make(BASE_OUT_OF_RANGE, "a tablet was taken away during the merge");
    serve(merge, meta);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status commit(struct merge *merge)
{
    struct tab_tablet *left = merge->left, *right = merge->right;
    Strata__Tablet__V1__PendingMerge pending = STRATA__TABLET__V1__PENDING_MERGE__INIT;
    Strata__Tablet__V1__TabletMeta left_meta, meta;
    if (!is_fit(left) || !is_fit(right))
        return base_status_make(BASE_OUT_OF_RANGE, "a tablet has got too many files meanwhile");
    tab__describe(left, left->view, left->flushed_seq, merge->arena, &left_meta);
    tab__describe(right, right->view, right->flushed_seq, merge->arena, &meta);
    pending.id = merge->id;
    pending.left_version = ch_data_of(base_bytes(left->version, sizeof(left->version)));
    meta.left = &left_meta;
    meta.merge = &pending;
    struct base_status status = tab__save(right, &meta, merge->deadline);
    if (base_failed(status) && status.code != BASE_DEADLINE_EXCEEDED)
        return status; /* nothing was written */
    if (!base_failed(status))
        status = finish(merge, &meta);
    /* No fiber was left for a write. Only the master can finish now, after this server's end. */
    if (status.code == BASE_RESOURCE_EXHAUSTED) {
        left->store->log_needed = true;
        ch_service_fail(merge->server->env, base_status_copy(&status));
    }
    tab_tablet_end(left, false);
    tab_tablet_end(right, false);
    return status;
}

static CH_WAITS struct base_status run(struct merge *merge)
{
    struct tab_tablet *left = merge->left, *right = merge->right;
    struct tab_loading loading;
    BASE_TRY(check_free(left));
    BASE_TRY(check_free(right));
    if (left->is_root || left->table != right->table || left->end.len == 0 ||
        !base_bytes_eq(base_buf_bytes(&left->end), base_buf_bytes(&right->start)))
        return base_status_make(BASE_OUT_OF_RANGE, "the tablets are not neighbours");
    BASE_TRY(make_fit(left, merge->deadline));
    BASE_TRY(make_fit(right, merge->deadline));
    if (merge->server->retiring)
        return base_status_make(BASE_OUT_OF_RANGE, "the tablets' server is stopping");
    tab_loading_begin(merge->server, &loading, merge->id);
    struct base_status status = hold(left, right, merge->deadline);
    if (!base_failed(status)) {
        ch_mutex_lock_always(&right->commit);
        status = commit(merge);
        ch_mutex_unlock(&right->commit);
        release(right);
        release(left);
    }
    tab_loading_end(merge->server, &loading);
    return status;
}

static void let_go(struct tab_server *server, struct tab_tablet *tablet)
{
    if (tablet && tablet->state == TAB_GONE)
        tab_server_remove(server, tablet);
    tab_tablet_unref(tablet);
}

CH_WAITS struct base_status tab_on_merge(void *self, struct ch_call *call, const void *message,
                                         void **reply)
{
    struct tab_server *server = self;
    const Strata__Tablet__V1__MergeRequest *request = message;
    struct merge merge = { server,
                           tab_server_find_id(server, request->left),
                           tab_server_find_id(server, request->right),
                           ch_random(server->env) | 1,
                           tab_call_deadline(server, call),
                           ch_call_arena(call) };
    struct base_status status = run(&merge);
    let_go(server, merge.left);
    let_go(server, merge.right);
    *reply =
        CH_MESSAGE(merge.arena, Strata__Tablet__V1__MergeReply, strata__tablet__v1__merge_reply);
    return status;
}
