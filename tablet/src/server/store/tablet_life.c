/* tablet_life.c: loading, unloading and splitting a tablet: see tablet.h.
 *
 * Load:
 * 1. Note the files that METADATA names. None is read before a request needs it.
 * 2. Replay the redo files, which hold records of a dead server's log, into a memtable.
 * 3. Serve. The memtable is flushed soon, or before this step if memory is short. That also removes
 *    the redo files from METADATA.
 * If a step fails, METADATA still names the redo files, and the next load starts again. Sequence
 * numbers make that harmless.
 *
 * Split:
 * 1. Flush while serving. Then keep writers out, and flush the little rest.
 * 2. Give every file a second name, one for each half.
 * 3. Write METADATA's row for the right half. It also holds the left half's record. This is the
 *    commit point.
 * 4. Write the left half's own row, and remove its record from the right half's.
 * Writers wait for the second flush and three writes to METADATA. */

#include "chassis/fault.h"
#include "chassis/log.h"
#include "chassis/sim.h"
#include "log/log_format.h"
#include "tablet.h"

enum { STEP_TIMEOUT_S = 30, CATCH_UP_FLUSHES = 3, LITTLE_BYTES = 512 << 10 };

static ch_time step(const struct tab_store *store)
{
    return ch_in(store->env, STEP_TIMEOUT_S * CH_S);
}

/* ---- open ---- */

struct tab_tablet *tab_tablet_open(struct tab_store *store,
                                   const Strata__Tablet__V1__TabletMeta *meta,
                                   const uint8_t *version, struct tab_schema *schema)
{
    struct tab_tablet *tablet = base_calloc(1, sizeof(*tablet));
    struct tab_view *view = base_calloc(1, sizeof(*view));
    BASE_ASSERT(meta->n_files <= TAB_FILES_MAX && meta->n_ranges <= TAB_RANGES_MAX);
    *tablet = (struct tab_tablet){ .store = store,
                                   .refs = 1,
                                   .id = meta->id,
                                   .table = meta->table,
                                   .view = view,
                                   .schema = tab_schema_ref(schema),
                                   .changes_us = meta->changes_us,
                                   .rows_changed_us = meta->changes_us,
                                   .flushed_seq = meta->flushed_seq,
                                   .applied_seq = meta->flushed_seq,
                                   .next_seq = meta->flushed_seq + 1 };
    memcpy(tablet->version, version, sizeof(tablet->version));
    base_buf_put_bytes(&tablet->start, ch_bytes_of(meta->start));
    base_buf_put_bytes(&tablet->end, ch_bytes_of(meta->end));
    tab_room_share_init(&tablet->share,
                        &store->rooms[tab_level_of(meta->table, ch_bytes_of(meta->start))],
                        TAB_MEMTABLES_MAX * store->memtable_bytes);
    view->refs = 1;
    view->generation = 1;
    view->memtables[0] = tab_memtable_new();
    view->memtable_count = 1;
    struct tab_range_delete ranges[TAB_RANGES_MAX];
    for (size_t i = 0; i < meta->n_ranges; i++)
        ranges[i] =
            (struct tab_range_delete){ ch_bytes_of(meta->ranges[i]->start),
                                       ch_bytes_of(meta->ranges[i]->end), meta->ranges[i]->seq };
    view->ranges = tab__ranges_new(ranges, meta->n_ranges);
    tablet->redo = base_calloc(meta->n_redo + 1, sizeof(*tablet->redo));
    for (size_t i = 0; i < meta->n_redo; i++)
        tablet->redo[tablet->redo_count++] = base_bytes_strdup(ch_bytes_of(meta->redo[i]));
    for (size_t i = 0; i < meta->n_files; i++)
        view->files[view->file_count++] = tab_sstable_new(&store->shelf, meta->files[i]);
    tab__view_find_sublevels(view, store);
    tab__drop_old_ranges(view, tablet->flushed_seq); /* those of a split's other half */
    return tablet;
}

/* ---- load ---- */

/* Replayed records are in a redo file, so they need no segment of this server's log. */
#define NO_SEGMENT UINT64_MAX

static struct base_status on_redo(void *self, const struct tab_record *record)
{
    struct tab_tablet *tablet = self;
    if (record->tablet == tablet->id && record->seq > tablet->flushed_seq)
        tab__replay(tablet, record->seq, record->kind, record->body, NO_SEGMENT);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status replay(struct tab_tablet *tablet, ch_time deadline)
{
    struct tab_store *store = tablet->store;
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < tablet->redo_count && !base_failed(status); i++) {
        status = tab_redo_read(store->env, store->blk, base_bytes_str(tablet->redo[i]), deadline,
                               on_redo, tablet);
    }
    if (base_failed(status) || tablet->redo_count == 0)
        return status;
    ch_info(store->env, "tablet %llx: replayed %llu entries from %zu redo files",
            (unsigned long long)tablet->id,
            (unsigned long long)tab_memtable_entries(tablet->view->memtables[0]),
            tablet->redo_count);
    /* Nothing was replayed: a note makes the flush run that gives up the redo files. */
    if (tab_memtable_empty(tablet->view->memtables[0]))
        tab_memtable_note(tablet->view->memtables[0], tablet->flushed_seq, NO_SEGMENT);
    tablet->last_seq.before_rules = tablet->written_seq;
    tab_tablet_freeze(tablet);
    tab_room_set_memory(&tablet->share, tab_tablet_memory_bytes(tablet));
    return tab_room_is_short(tablet->share.room) ? tab_tablet_flush(tablet, true, deadline)
                                                 : BASE_STATUS_OK;
}

struct base_status tab_tablet_load(struct tab_store *store,
                                   const Strata__Tablet__V1__TabletMeta *meta,
                                   const uint8_t *version, uint64_t root_version,
                                   struct tab_schema *schema, ch_time deadline,
                                   struct tab_tablet **result)
{
    if (meta->n_files > TAB_FILES_MAX || meta->n_ranges > TAB_RANGES_MAX)
        return base_status_make(
            BASE_DATA_LOSS,
            "METADATA names too many files (%zu) or deleted ranges (%zu) for tablet %llx",
            meta->n_files, meta->n_ranges, (unsigned long long)meta->id);
    struct tab_tablet *tablet = tab_tablet_open(store, meta, version, schema);
    tablet->is_root = tablet->table == TAB_TABLE_METADATA && tablet->start.len == 0;
    tablet->root_version = root_version;
    struct base_status status =
        meta->borrowed ? tab__adopt_files(tablet, deadline) : replay(tablet, deadline);
    if (status.code == BASE_NOT_FOUND) /* a file that its record names */
        status.code = BASE_DATA_LOSS;
    if (base_failed(status)) {
        tab_tablet_end(tablet, false);
        tab_tablet_unref(tablet);
        return base_status_wrap(status, "load tablet %llx", (unsigned long long)meta->id);
    }
    tablet->state = TAB_SERVING;
    *result = tablet;
    return BASE_STATUS_OK;
}

/* ---- unload ---- */

struct base_status tab__claim(struct tab_tablet *tablet, ch_time deadline)
{
    if (tablet->splitting || tablet->state != TAB_SERVING)
        return base_status_make(BASE_UNAVAILABLE, "tablet %llx is being split or unloaded",
                                (unsigned long long)tablet->id);
    tablet->splitting = true;
    ch_cond_broadcast(&tablet->changed); /* a compaction gives up */
    struct base_status status = tab_tablet_flush(tablet, true, deadline);
    while (!base_failed(status) && tablet->compacting)
        if (ch_cond_wait(&tablet->changed, deadline) != CH_OK)
            status = base_status_make(BASE_UNAVAILABLE, "tablet %llx is being compacted",
                                      (unsigned long long)tablet->id);
    /* Writers will wait for the flush of what they have written meanwhile, so it must be little. */
    for (int i = 0; i < CATCH_UP_FLUSHES && !base_failed(status) &&
                    tab_tablet_memory_bytes(tablet) > LITTLE_BYTES;
         i++)
        status = tab_tablet_flush(tablet, true, deadline);
    tablet->splitting = !base_failed(status);
    return status;
}

struct base_status tab__drain(struct tab_tablet *tablet, ch_time deadline)
{
    struct base_status status = tab_tablet_pause(tablet, deadline);
    if (base_failed(status)) {
        tablet->splitting = false;
        return status;
    }
    status = tab_tablet_flush(tablet, true, deadline);
    if (base_failed(status)) {
        tablet->splitting = false;
        tab_tablet_resume(tablet);
        return status;
    }
    /* The next server of these rows begins with the files alone. */
    BASE_ASSERT(tablet->flushed_seq == tablet->applied_seq);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status quiesce(struct tab_tablet *tablet, ch_time deadline)
{
    BASE_TRY(tab__claim(tablet, deadline));
    return tab__drain(tablet, deadline);
}

struct base_status tab_tablet_unload(struct tab_tablet *tablet, ch_time deadline)
{
    struct base_status status = quiesce(tablet, deadline);
    if (base_failed(status))
        return base_status_wrap(status, "unload tablet %llx", (unsigned long long)tablet->id);
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__TabletMeta meta;
    ch_mutex_lock_always(&tablet->commit);
    tab__describe(tablet, tablet->view, tablet->flushed_seq, &arena, &meta);
    meta.server = meta.address = ch_data_of(BASE_BYTES_EMPTY);
    if (tablet->state == TAB_SERVING)
        tablet->state = TAB_LEAVING;
    ch_cond_broadcast(&tablet->changed); /* waiting writers look elsewhere */
    status = tab__save(tablet, &meta, deadline);
    ch_mutex_unlock(&tablet->commit);
    base_arena_free(&arena);
    tablet->splitting = false;
    if (status.code == BASE_FAILED_PRECONDITION)
        base_status_free(&status); /* unloaded, and assigned to another server since */
    if (!base_failed(status))
        tab_tablet_end(tablet, false);
    else if (tablet->state == TAB_LEAVING && status.code != BASE_DEADLINE_EXCEEDED)
        tablet->state = TAB_SERVING;
    tab_tablet_resume(tablet);
    return base_status_wrap(status, "unload tablet %llx", (unsigned long long)tablet->id);
}

/* ---- split ---- */

/* Takes the row that the cursor is at, if the tablet can be split there. */
static bool take_row(const struct tab_tablet *tablet, const struct tab_iter *iter,
                     struct base_buf *row)
{
    struct base_buf scratch = { 0 };
    base_buf_clear(row);
    if (iter->valid)
        base_buf_put_bytes(row, tab_key_plain(tab_key_row(iter->key), true, &scratch));
    base_buf_free(&scratch);
    return base_bytes_cmp(base_buf_bytes(row), base_buf_bytes(&tablet->start)) > 0 &&
           tab_tablet_holds(tablet, base_buf_bytes(row));
}

/* By how many bytes the halves of a split at `row` would differ. */
static CH_WAITS uint64_t imbalance(const struct tab_tablet *tablet, const struct tab_view *view,
                                   struct base_bytes row)
{
    uint64_t left = 0, all = 0;
    for (size_t i = 0; i < view->file_count; i++) {
        const Strata__Tablet__V1__SstableMeta *meta = view->files[i]->meta;
        uint64_t own = tab__own_bytes(tablet, view->files[i]), bytes = 0;
        /* An index counts whole blocks, and that error would add up over many small files. */
        if (base_bytes_cmp(ch_bytes_of(meta->last_row), row) < 0)
            bytes = own;
        else
            base_status_drop(tab_sstable_measure(view->files[i], base_buf_bytes(&tablet->start),
                                                 row, &bytes, NULL));
        left += bytes;
        all += own;
    }
    return 2 * left > all ? 2 * left - all : all - 2 * left;
}

/* Ascending writes leave files side by side. The first row of one is then nearer to the tablet's
 * middle than the middle of the largest is, and a split there cuts no file. */
static CH_WAITS void try_first_rows(struct tab_tablet *tablet, struct base_buf *row)
{
    struct tab_view *view = tab__view_copy(tablet->view);
    uint64_t least = imbalance(tablet, view, base_buf_bytes(row));
    for (size_t i = 0; i < view->file_count; i++) {
        struct base_bytes first = ch_bytes_of(view->files[i]->meta->first_row);
        if (base_bytes_cmp(first, base_buf_bytes(&tablet->start)) <= 0 ||
            !tab_tablet_holds(tablet, first))
            continue;
        uint64_t bytes = imbalance(tablet, view, first);
        if (bytes < least / 4 * 3) { /* sizes are estimates, so it must be clearly better */
            least = bytes;
            base_buf_set(row, first);
        }
    }
    tab__view_unref(view);
}

/* If the rows ascend, no further ones will come for the earlier files. So those stay together, and
 * the other half has room for as many new files. */
static bool take_last_file(const struct tab_tablet *tablet, struct base_buf *row)
{
    const struct tab_view *view = tablet->view;
    size_t last = view->sublevels.last_joined;
    struct base_bytes first = ch_bytes_of(view->files[last]->meta->first_row);
    for (size_t i = 0; i < last; i++)
        if (view->sublevels.of_file[i] &&
            base_bytes_cmp(ch_bytes_of(view->files[i]->meta->first_row), first) >= 0)
            return false;
    if (base_bytes_cmp(first, base_buf_bytes(&tablet->start)) <= 0 ||
        !tab_tablet_holds(tablet, first))
        return false;
    ch_sim_probe(tablet->store->env, "tablet split before its last file");
    base_buf_set(row, first);
    return true;
}

bool tab_tablet_middle(struct tab_tablet *tablet, struct base_buf *row)
{
    struct base_bytes start = base_buf_bytes(&tablet->start);
    struct tab_sstable *largest = NULL;
    if (tab_tablet_is_wide(tablet) && take_last_file(tablet, row))
        return true;
    for (size_t i = 0; i < tablet->view->file_count; i++)
        if (tablet->view->files[i]->meta->group != TAB_CHANGES &&
            (!largest ||
             tab__own_bytes(tablet, tablet->view->files[i]) > tab__own_bytes(tablet, largest)))
            largest = tablet->view->files[i];
    if (!largest)
        return false;
    struct tab_iter *iter = tab_sstable_iter(largest, false);
    struct base_buf key = { 0 };
    uint64_t bytes;
    base_status_drop(
        tab_sstable_measure(largest, start, base_buf_bytes(&tablet->end), &bytes, &key));
    tab_iter_seek(iter, base_buf_bytes(&key));
    bool found = take_row(tablet, iter, row);
    if (!found) { /* the middle is in the tablet's first row: take the second */
        base_buf_clear(&key);
        tab_key_put_row(&key, start);
        base_buf_put_u8(&key, 0xff);
        tab_iter_seek(iter, base_buf_bytes(&key));
        found = take_row(tablet, iter, row);
    }
    tab_iter_free(iter);
    base_buf_free(&key);
    if (found)
        try_first_rows(tablet, row);
    return found;
}

struct halves {
    struct base_arena arena;
    Strata__Tablet__V1__TabletMeta left, right;
    struct ch_gather links;    /* side by side, because writers wait */
    struct base_status status; /* of the first link that failed */
};

struct link {
    struct halves *halves;
    struct tab_store *store;
    const char *from;
    char to[256];
};

static void link_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct link *link = arg;
    struct base_status status = blk_link(link->store->blk, link->from, link->to, step(link->store));
    if (base_failed(link->halves->status))
        base_status_free(&status);
    else
        link->halves->status = status;
}

/* Links the files that may hold rows of a half under names of its own. half->files begins with the
 * tablet's `count` files. At each moment half->n_files counts the renamed ones: after a failure
 * just these have to be deleted. */
static CH_WAITS struct base_status link_files(struct tab_tablet *tablet, struct halves *halves,
                                              Strata__Tablet__V1__TabletMeta *half, size_t count)
{
    struct base_bytes start = ch_bytes_of(half->start), end = ch_bytes_of(half->end);
    half->n_files = 0;
    for (size_t i = 0; i < count; i++) {
        Strata__Tablet__V1__SstableMeta *file = half->files[i];
        if (base_bytes_cmp(ch_bytes_of(file->last_row), start) < 0 ||
            (end.len && base_bytes_cmp(ch_bytes_of(file->first_row), end) >= 0))
            continue;
        uint64_t own = file->length;
        if (tab__has_foreign_rows(file, start, end))
            BASE_TRY(tab_sstable_measure(tablet->view->files[i], start, end, &own, NULL));
        file->foreign_bytes = file->length - own;
        struct link *link = BASE_NEW(&halves->arena, struct link);
        *link = (struct link){ halves, tablet->store,
                               base_bytes_cstr(&halves->arena, ch_bytes_of(file->path)) };
        tab__file_path(tablet->store, link->to, sizeof(link->to));
        ch_gather_add(&halves->links, link_fiber, link);
        file->path = ch_data_str(link->to);
        half->files[half->n_files++] = file;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status make_halves(struct tab_tablet *tablet, struct base_bytes row,
                                               uint64_t left_id, uint64_t right_id,
                                               struct halves *halves)
{
    struct base_arena *arena = &halves->arena;
    tab__describe(tablet, tablet->view, tablet->flushed_seq, arena, &halves->left);
    tab__describe(tablet, tablet->view, tablet->flushed_seq, arena, &halves->right);
    halves->left.id = left_id;
    halves->right.id = right_id;
    halves->left.end = halves->right.start = ch_data_of(base_bytes_dup(arena, row));
    size_t count = halves->right.n_files;
    halves->right.n_files = 0; /* none is linked yet */
    ch_gather_init(&halves->links, "links");
    struct base_status status = link_files(tablet, halves, &halves->left, halves->left.n_files);
    if (!base_failed(status))
        status = link_files(tablet, halves, &halves->right, count);
    ch_gather_wait(&halves->links);
    if (!base_failed(status))
        return halves->status;
    base_status_free(&halves->status);
    return status;
}

static CH_WAITS void unlink_files(struct tab_tablet *tablet,
                                  const Strata__Tablet__V1__TabletMeta *half)
{
    struct base_arena arena = { 0 };
    for (size_t i = 0; i < half->n_files; i++)
        base_status_drop(blk_delete(tablet->store->blk,
                                    base_bytes_cstr(&arena, ch_bytes_of(half->files[i]->path)),
                                    step(tablet->store)));
    base_arena_free(&arena);
}

/* After the commit point: writes the left half's own row, then the right half's without it. */
static CH_WAITS struct base_status part_halves(struct tab_tablet *tablet, struct halves *halves,
                                               uint8_t *left_version)
{
    struct tab_store *store = tablet->store;
    BASE_TRY(ch_fault(store->env, "tablet_split_decided"));
    tab_store_probe_doubt(store, "tablet split in doubt");
    BASE_TRY(tab_meta_put_tablet(store->metadata, &halves->left, left_version, true, step(store)));
    halves->right.left = NULL;
    return tab__save(tablet, &halves->right, step(store));
}

static struct tab_tablet *open_half(const struct tab_tablet *tablet,
                                    const Strata__Tablet__V1__TabletMeta *meta,
                                    const uint8_t *version)
{
    struct tab_tablet *half = tab_tablet_open(tablet->store, meta, version, tablet->schema);
    half->state = TAB_SERVING;
    half->next_seq = tablet->next_seq;
    half->applied_seq = tablet->applied_seq;
    half->growing_until = tablet->growing_until;
    half->ingest = tablet->ingest;
    half->ingest.rows_ingested /= 2;
    return half;
}

struct base_status tab_tablet_split(struct tab_tablet *tablet, struct base_bytes row,
                                    uint64_t left_id, uint64_t right_id, ch_time deadline,
                                    struct tab_tablet **left, struct tab_tablet **right)
{
    if (!tab_tablet_holds(tablet, row) || base_bytes_eq(row, base_buf_bytes(&tablet->start)) ||
        row.len == 0 || tablet->is_root)
        return base_status_make(BASE_FAILED_PRECONDITION, "tablet %llx cannot be split at this row",
                                (unsigned long long)tablet->id);
    if (tablet->splitting || tablet->state != TAB_SERVING)
        return base_status_make(BASE_OUT_OF_RANGE, "tablet %llx is being moved or split",
                                (unsigned long long)tablet->id);
    struct base_status status = quiesce(tablet, deadline);
    if (base_failed(status))
        return base_status_wrap(status, "split tablet %llx", (unsigned long long)tablet->id);
    struct halves halves = { 0 };
    uint8_t left_version[TAB_META_VERSION_BYTES] = { 0 };
    ch_mutex_lock_always(&tablet->commit);
    status = make_halves(tablet, row, left_id, right_id, &halves);
    bool unknown = false;
    if (!base_failed(status)) {
        halves.right.left = &halves.left;
        status = tab__save(tablet, &halves.right, step(tablet->store)); /* the commit point */
        unknown = status.code == BASE_DEADLINE_EXCEEDED;
    }
    bool decided = !base_failed(status);
    if (!decided && !unknown && tablet->state == TAB_SERVING) { /* METADATA names none of them */
        unlink_files(tablet, &halves.left);
        unlink_files(tablet, &halves.right);
    }
    if (decided)
        status = part_halves(tablet, &halves, left_version);
    if (!base_failed(status)) {
        *left = open_half(tablet, &halves.left, left_version);
        *right = open_half(tablet, &halves.right, tablet->version);
    }
    ch_mutex_unlock(&tablet->commit);
    tablet->splitting = false;
    /* If the halves are only half done, this server gives up the old tablet all the same. The
     * server that is asked to load a half finishes its record. */
    if (decided)
        tab_tablet_end(tablet, true);
    else if (unknown)
        tablet->state = TAB_LEAVING;
    tab_tablet_resume(tablet);
    base_arena_free(&halves.arena);
    return base_status_wrap(status, "split tablet %llx", (unsigned long long)tablet->id);
}
