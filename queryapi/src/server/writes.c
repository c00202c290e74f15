/* writes.c: the rows that a try of a commit writes: the entities, and the difference between their
 * old and new index rows. */
#include "attempts.h"
#include "build/backfill.h"
#include "build/foreign_keys.h"
#include "index/long_form.h"
#include "queryapi/weight.h"
#include "run/fence.h"
#include "upkeep/upkeep.h"

static void reserve_writes(struct qry_committing *c, size_t more)
{
    if (c->write_count + more <= c->write_cap)
        return;
    c->write_cap = (c->write_count + more) * 2;
    struct txn_write *writes = base_arena_alloc(c->request->arena, c->write_cap * sizeof(*writes));
    if (c->write_count)
        memcpy(writes, c->writes, c->write_count * sizeof(*writes));
    c->writes = writes;
}

static int64_t bytes_of(struct base_bytes key, size_t value_len, const struct qry_entries *entries,
                        unsigned extras)
{
    size_t bytes = key.len + value_len;
    for (size_t i = 0; i < entries->count; i++)
        if (!(entries->items[i].unsure & ~extras) && !entries->items[i].outdated)
            bytes += entries->items[i].key.len + entries->items[i].value.len;
    return (int64_t)bytes;
}

/* An entity that was stored with too many inner keys for the ready indexes stays writable. It may
 * go without their rows, because the backfill cannot have passed it. */
static struct base_status new_entries(struct qry_committing *c, const struct qry_change *change,
                                      unsigned extras, struct qry_entries *out)
{
    const struct qry_definitions *all = c->definitions;
    struct base_arena *arena = c->request->arena;
    struct base_status status =
        qry_entries_of(change->entity, extras, all->indexes, all->count, arena, out);
    if (!base_failed(status) || !change->old_entity || (all->complete & QRY_INNER_KEYS) ||
        qry_inner_keys_fit(change->old_entity, extras, all->indexes, all->count, arena))
        return status;
    base_status_free(&status);
    return qry_entries_of(change->entity, extras & ~QRY_INNER_KEYS, all->indexes, all->count, arena,
                          out);
}

/* While foreign keys may have either form, a commit deletes the rows of both. If those are too
 * many, it looks up which form the entity has. No build changes the form of such an entity
 * (qry_entries_add_long_form), so the answer holds for as long as the entity's row does. */
static CH_WAITS struct base_status old_entries(struct qry_committing *c, const qry_entity *entity,
                                               struct qry_entries *out)
{
    const struct qry_definitions *all = c->definitions;
    struct base_arena *arena = c->request->arena;
    enum qry_foreign_form form = qry_foreign_form_of(all);
    qry_entries_of_stored(entity, form, all->indexes, all->count, arena, out);
    if (form != QRY_FOREIGN_MIXED || qry_entries_fit_a_commit(out, entity->key))
        return BASE_STATUS_OK;
    BASE_TRY(qry_foreign_form_look_up(c->request, c->read_at, entity, arena, &form));
    qry_entries_of_stored(entity, form, all->indexes, all->count, arena, out);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status add_writes(struct qry_committing *c, struct qry_change *change)
{
    struct base_arena *arena = c->request->arena;
    struct qry_entries old = { 0 }, new = { 0 };
    struct txn_write row = { .key = change->row, .is_delete = !change->entity };
    if (!change->written || (!change->entity && !change->old.found))
        return BASE_STATUS_OK;
    if (change->entity) {
        row.value = change->value = qry_stored_encode(change->created, change->entity, arena);
        struct txn_value as = { .found = true, .value = row.value };
        struct qry_stored stored;
        BASE_TRY(qry_stored_decode(&as, &stored));
        if (change->old.found && change->created && !change->trimmed &&
            base_bytes_eq(stored.entity, change->old.entity))
            return BASE_STATUS_OK; /* as it is already */
    }
    change->changed = true;
    if (c->happened_at)
        return BASE_STATUS_OK;
    unsigned extras = qry_extras_indexed(c->definitions) | c->spared;
    if (change->entity) {
        c->expires_unindexed |=
            qry_expires_unindexed(c->definitions->settings, change->key, change->entity, arena);
        BASE_TRY(new_entries(c, change, extras, &new));
    }
    if (change->old_entity)
        BASE_TRY(old_entries(c, change->old_entity, &old));
    size_t old_len = c->values[change - c->changes.items].value.len + change->trimmed;
    int64_t new_bytes = change->entity ? bytes_of(row.key.key, row.value.len, &new, extras) : 0;
    int64_t old_bytes = change->old.found ? bytes_of(row.key.key, old_len, &old, extras) : 0;
    int64_t limited = bytes_of(row.key.key, row.value.len, &new, QRY_USERS);
    if (limited > QRY_ROWS_BYTES_MAX &&
        limited > bytes_of(row.key.key, old_len, &old, extras & ~QRY_INNER_KEYS))
        return qry_too_heavy(change->key, arena);
    c->grown += new_bytes - old_bytes;
    reserve_writes(c, old.count + new.count + 1);
    size_t before = c->write_count + 1;
    c->writes[c->write_count++] = row;
    qry_entries_settle(&old, c->definitions->complete);
    qry_entries_diff(&old, &new, change->row.group, c->writes, &c->write_count);
    c->index_updates += c->write_count - before;
    return BASE_STATUS_OK;
}

static int write_order(const void *a, const void *b)
{
    const struct txn_write *x = a, *y = b;
    return base_bytes_cmp(x->key.key, y->key.key);
}

/* The layers below put each row into several search trees. Rows in key order share most of their
 * paths there, which then stay in the processor's cache. Other fibers run between two runs. */
static CH_WAITS void sort_writes(struct qry_committing *c)
{
    enum { RUN_MIN = 32, RUN_MAX = 16384 };
    for (size_t at = 0; at + RUN_MIN <= c->write_count; at += RUN_MAX) {
        size_t rest = c->write_count - at;
        qsort(c->writes + at, rest < RUN_MAX ? rest : RUN_MAX, sizeof(*c->writes), write_order);
        ch_yield_if_long();
    }
}

static struct base_status add_fence(struct qry_committing *c)
{
    size_t done = 0;
    for (size_t i = 0; i < c->in->n_mutations; i++)
        done += !c->changes.conflicts[i];
    reserve_writes(c, 1);
    return qry_fence_advance(c->request->fence, &c->values[c->key_count - 1], done,
                             c->request->arena, &c->writes[c->write_count++]);
}

struct base_status qry_writes_make(struct qry_committing *c)
{
    struct qry_request *request = c->request;
    if (!c->hold && !c->happened_at)
        c->request_us = (uint64_t)ch_wall_us(request->server->env);
    c->write_count = c->index_updates = 0;
    c->grown = 0;
    if (!c->happened_at)
        BASE_TRY(qry_write_check(request, c->definitions));
    BASE_TRY(qry_changes_apply(request, &c->changes, c->in->mutations, c->in->n_mutations,
                               c->request_us));
    for (size_t i = 0; i < c->changes.count; i++) {
        BASE_TRY(add_writes(c, &c->changes.items[i]));
        BASE_TRY(qry_commit_pause(request));
    }
    if (request->fence)
        BASE_TRY(add_fence(c));
    sort_writes(c);
    return BASE_STATUS_OK;
}
