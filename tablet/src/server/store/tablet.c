/* tablet.c: a tablet's views and its record: see tablet.h. */
#include "tablet.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/service.h"
#include "chassis/sim.h"

bool tab_store_holds_lock(const struct tab_store *store)
{
    return store->lock && ch_lock_held(store->lock);
}

bool tab_store_alive(const struct tab_store *store, ch_time deadline)
{
    return store->lock && ch_lock_wait_held(store->lock, deadline) == CH_OK;
}

struct base_status tab_store_check(const struct tab_store *store)
{
    /* A server that has never had its lock has no tablets, and only forwards others' answers. */
    return !store->lock || tab_store_alive(store, ch_context_deadline(CH_NEVER))
               ? BASE_STATUS_OK
               : base_status_make(BASE_UNAVAILABLE, "this server may have lost its lock");
}

void tab_store_probe_doubt(const struct tab_store *store, const char *probe)
{
    if (store->lock && ch_lock_state(store->lock) == CH_LOCK_IN_DOUBT)
        ch_sim_probe(store->env, probe);
}

void tab__file_path(struct tab_store *store, char *out, size_t size)
{
    snprintf(out, size, "/tablet/sst/%s/%08llu", store->server,
             (unsigned long long)++store->next_file);
}

/* ---- ranges ---- */

struct tab_ranges *tab__ranges_new(const struct tab_range_delete *list, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += list[i].start.len + list[i].end.len;
    struct tab_ranges *ranges = base_calloc(1, sizeof(*ranges) + count * sizeof(*list) + bytes);
    ranges->refs = 1;
    ranges->count = count;
    uint8_t *at = (uint8_t *)&ranges->list[count];
    for (size_t i = 0; i < count; i++) {
        ranges->list[i] = list[i];
        struct base_bytes *ends[2] = { &ranges->list[i].start, &ranges->list[i].end };
        for (int end = 0; end < 2; end++) {
            if (ends[end]->len)
                memcpy(at, ends[end]->data, ends[end]->len);
            ends[end]->data = at;
            at += ends[end]->len;
        }
    }
    return ranges;
}

void tab__ranges_unref(struct tab_ranges *ranges)
{
    if (ranges && --ranges->refs == 0)
        free(ranges);
}

void tab__forget_empty_ranges(struct tab_tablet *tablet)
{
    tab__ranges_unref(tablet->empty);
    tablet->empty = NULL;
    tablet->empty_from_us = 0;
}

/* ---- views ---- */

void tab__view_unref(struct tab_view *view)
{
    if (!view || --view->refs > 0)
        return;
    for (size_t i = 0; i < view->memtable_count; i++)
        tab_memtable_unref(view->memtables[i]);
    for (size_t i = 0; i < view->file_count; i++)
        tab_sstable_unref(view->files[i]);
    tab__ranges_unref(view->ranges);
    free(view);
}

struct tab_view *tab__view_copy(const struct tab_view *view)
{
    struct tab_view *copy = base_malloc(sizeof(*copy));
    *copy = *view;
    copy->refs = 1;
    copy->generation++;
    for (size_t i = 0; i < copy->memtable_count; i++)
        tab_memtable_ref(copy->memtables[i]);
    for (size_t i = 0; i < copy->file_count; i++)
        tab_sstable_ref(copy->files[i]);
    copy->ranges->refs++;
    return copy;
}

static void count_memory(struct tab_tablet *tablet)
{
    tab_room_set_memory(&tablet->share,
                        tablet->state == TAB_GONE ? 0 : tab_tablet_memory_bytes(tablet));
}

void tab__view_find_sublevels(struct tab_view *view, const struct tab_store *store)
{
    /* A full memtable of small rows with long common prefixes makes a file of a tenth its size. */
    enum { SMALL_FILES_A_MEMTABLE = 32 };
    const Strata__Tablet__V1__SstableMeta *files[TAB_FILES_MAX];
    for (size_t i = 0; i < view->file_count; i++)
        files[i] = view->files[i]->meta;
    tab_sublevels_find(files, view->file_count, store->memtable_bytes / SMALL_FILES_A_MEMTABLE,
                       &view->sublevels);
}

void tab__view_install(struct tab_tablet *tablet, struct tab_view *view)
{
    struct tab_view *old = tablet->view;
    tab__view_find_sublevels(view, tablet->store);
    tablet->view = view;
    tab__view_unref(old);
    count_memory(tablet);
}

void tab_tablet_freeze(struct tab_tablet *tablet)
{
    struct tab_view *view = tablet->view;
    if (tab_memtable_empty(view->memtables[0]) || view->memtable_count == TAB_MEMTABLES_MAX)
        return;
    struct tab_view *next = tab__view_copy(view);
    memmove(&next->memtables[1], &next->memtables[0],
            next->memtable_count * sizeof(next->memtables[0]));
    next->memtables[0] = tab_memtable_new();
    next->memtable_count++;
    tab__view_install(tablet, next);
    ch_cond_broadcast(&tablet->store->work);
}

/* ---- the tablet ---- */

struct tab_tablet *tab_tablet_ref(struct tab_tablet *tablet)
{
    tablet->refs++;
    return tablet;
}

void tab_tablet_unref(struct tab_tablet *tablet)
{
    if (!tablet || --tablet->refs > 0)
        return;
    tab_room_set_memory(&tablet->share, 0);
    tab__view_unref(tablet->view);
    tab__ranges_unref(tablet->empty);
    tab_schema_unref(tablet->schema);
    base_buf_free(&tablet->start);
    base_buf_free(&tablet->end);
    tab_load_free(&tablet->load);
    for (size_t i = 0; i < tablet->redo_count; i++)
        free(tablet->redo[i]);
    free(tablet->redo);
    free(tablet);
}

static bool is_same_rule(const struct tab_gc *a, const struct tab_gc *b)
{
    bool same = a->kind == b->kind && a->versions == b->versions && a->age_us == b->age_us &&
                a->rule_count == b->rule_count;
    for (size_t i = 0; same && i < a->rule_count; i++)
        same = is_same_rule(&a->rules[i], &b->rules[i]);
    return same;
}

static bool has_new_rule(const struct tab_schema *old, const struct tab_schema *schema)
{
    for (size_t i = 0; i < old->family_count; i++) {
        const struct tab_family *family = tab_schema_family(schema, old->families[i].name);
        if (family && !is_same_rule(&family->gc, &old->families[i].gc))
            return true;
    }
    return false;
}

void tab_tablet_set_schema(struct tab_tablet *tablet, struct tab_schema *schema)
{
    struct tab_schema *old = tablet->schema;
    if (old && has_new_rule(old, schema)) {
        tablet->rule_changes++;
        /* No rewrite applies the new rule before these writes are flushed (collect.h). */
        tablet->last_seq.before_rules = tablet->written_seq;
        tablet->want_flush |= tablet->written_seq > tablet->flushed_seq;
        /* No record shows the surplus versions that lie in several files. */
        tablet->want_major |= tablet->store->space.full != NULL;
    }
    if (schema != old) /* A looser garbage rule brings cells back. */
        tab__forget_empty_ranges(tablet);
    tablet->schema = tab_schema_ref(schema);
    tab_schema_unref(old);
}

void tab_tablet_end(struct tab_tablet *tablet, bool remove_files)
{
    tablet->state = TAB_GONE;
    for (size_t i = 0; remove_files && i < tablet->view->file_count; i++)
        tablet->view->files[i]->garbage = true;
    count_memory(tablet);
    tab_room_share_end(&tablet->share);
    ch_cond_broadcast(&tablet->changed);
}

bool tab__has_foreign_rows(const Strata__Tablet__V1__SstableMeta *file, struct base_bytes start,
                           struct base_bytes end)
{
    return base_bytes_cmp(ch_bytes_of(file->first_row), start) < 0 ||
           (end.len && base_bytes_cmp(ch_bytes_of(file->last_row), end) >= 0);
}

uint64_t tab__own_bytes(const struct tab_tablet *tablet, const struct tab_sstable *file)
{
    const Strata__Tablet__V1__SstableMeta *meta = file->meta;
    if (!meta->foreign_bytes &&
        tab__has_foreign_rows(meta, base_buf_bytes(&tablet->start), base_buf_bytes(&tablet->end)))
        return meta->length / 2; /* version 0.2.0 made the split */
    return meta->length - meta->foreign_bytes;
}

uint64_t tab_tablet_file_bytes(const struct tab_tablet *tablet)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < tablet->view->file_count; i++)
        bytes += tab__own_bytes(tablet, tablet->view->files[i]);
    return bytes;
}

uint64_t tab_tablet_memory_bytes(const struct tab_tablet *tablet)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < tablet->view->memtable_count; i++)
        bytes += tab_memtable_bytes(tablet->view->memtables[i]);
    return bytes;
}

uint64_t tab_tablet_segment(const struct tab_tablet *tablet)
{
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < tablet->view->memtable_count; i++) {
        uint64_t segment = tab_memtable_segment(tablet->view->memtables[i]);
        if (segment < least)
            least = segment;
    }
    return least;
}

bool tab_tablet_may_flush(const struct tab_tablet *tablet)
{
    return tablet->state == TAB_SERVING && !tablet->flushing &&
           (tablet->view->memtable_count > 1 || !tab_memtable_empty(tablet->view->memtables[0]));
}

bool tab_tablet_wants_flush(const struct tab_tablet *tablet)
{
    return tab_tablet_may_flush(tablet) && (tablet->view->memtable_count > 1 || tablet->want_flush);
}

/* ---- the record ---- */

void tab__describe(const struct tab_tablet *tablet, const struct tab_view *view,
                   uint64_t flushed_seq, struct base_arena *arena,
                   Strata__Tablet__V1__TabletMeta *meta)
{
    strata__tablet__v1__tablet_meta__init(meta);
    meta->id = tablet->id;
    meta->table = tablet->table;
    meta->start = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->start)));
    meta->end = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&tablet->end)));
    meta->server = ch_data_str(base_arena_strdup(arena, tablet->store->server));
    meta->address = ch_data_str(base_arena_strdup(arena, tablet->store->address));
    meta->flushed_seq = flushed_seq;
    meta->changes_us = tablet->changes_us;
    meta->files = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__SstableMeta *, view->file_count);
    meta->n_files = view->file_count;
    for (size_t i = 0; i < view->file_count; i++)
        meta->files[i] =
            (Strata__Tablet__V1__SstableMeta *)ch_proto_copy(&view->files[i]->meta->base, arena);
    meta->ranges = BASE_NEW_ARRAY(arena, Strata__Tablet__V1__RangeDeletion *, view->ranges->count);
    for (size_t i = 0; i < view->ranges->count; i++) {
        const struct tab_range_delete *range = &view->ranges->list[i];
        if (range->seq > flushed_seq)
            continue; /* still in the log */
        Strata__Tablet__V1__RangeDeletion *put = CH_MESSAGE(
            arena, Strata__Tablet__V1__RangeDeletion, strata__tablet__v1__range_deletion);
        put->start = ch_data_of(base_bytes_dup(arena, range->start));
        put->end = ch_data_of(base_bytes_dup(arena, range->end));
        put->seq = range->seq;
        meta->ranges[meta->n_ranges++] = put;
    }
    meta->redo = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, tablet->redo_count);
    meta->n_redo = tablet->redo_count;
    for (size_t i = 0; i < tablet->redo_count; i++)
        meta->redo[i] = ch_data_str(base_arena_strdup(arena, tablet->redo[i]));
}

/* The record is not as this server left it. While a server lives, only it changes the records that
 * name it. So the tablet was unloaded, or its table deleted. But then no acknowledged write is only
 * in memory and in the log, and no writer is inside. If there is one, another process changed the
 * record by mistake: this server ends, and leaves its log to be recovered.
 *
 * If the lock is in doubt, the master has probably taken the tablet from a server that it knows to
 * be dead. This server ends then too: if its session lived on, it would trim the log without the
 * tablet's writes in mind. */
static void taken(struct tab_tablet *tablet)
{
    struct tab_store *store = tablet->store;
    bool in_log = tablet->applied_seq > tablet->flushed_seq || tablet->inside > 0;
    if (tablet->state == TAB_SERVING && in_log && ch_lock_state(store->lock) != CH_LOCK_LOST) {
        bool is_sure = tab_store_holds_lock(store);
        store->log_needed = true;
        ch_service_fail(
            store->env,
            base_status_make(
                is_sure ? BASE_DATA_LOSS : BASE_UNAVAILABLE,
                "another process changed the record of tablet %llx, which this server %s",
                (unsigned long long)tablet->id,
                is_sure ? "serves" : "served until its lease lapsed"));
    }
    tab_tablet_end(tablet, false);
}

struct base_status tab__save(struct tab_tablet *tablet, const Strata__Tablet__V1__TabletMeta *meta,
                             ch_time deadline)
{
    struct tab_metadata *metadata = tablet->store->metadata;
    struct base_status status =
        tablet->is_root ? tab_metadata_root_write(metadata, meta, deadline, &tablet->root_version)
                        : tab_meta_put_tablet(metadata, meta, tablet->version, false, deadline);
    if (status.code == BASE_FAILED_PRECONDITION)
        taken(tablet);
    return status;
}
