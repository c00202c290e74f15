/* build.c: see build.h. Why a build misses no entity: every commit after the one that stored the
 * definition makes the index's entries itself (the version row is in its read set, commit.c). An
 * older entity that was changed since has its entries from that commit. The walk below finds the
 * others, and has them in the read set of its own commits. It goes over the kind's rows page by
 * page, each at a fresh snapshot. An entity created behind it has its entries already.
 *
 * Two pages are in flight, and the progress passes only what both have finished. A page is usually
 * one batch, which is one commit. After a conflict, or when its entities or entries are large, the
 * rest of the page is read again in smaller batches. */
#include "build.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/fault.h"
#include "chassis/sim.h"
#include "index/entries.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "ledger/ledger.h"
#include "request/kind_walk.h"
#include "backfill.h"

enum {
    PAGES_IN_FLIGHT = 2,
    PAGE_FIRST = 200, /* entities, whose size is not known yet */
    BATCH_TRIES = 50,
    BATCH_ENTRIES = 8000,
    BATCH_BYTES = QRY_KIND_PAGE_BYTES / 8 * 7, /* of its entities, or of its entries */
};

/* A walk over all namespaces. b->definitions stay the same during it. */
struct walk {
    struct build *b;
    struct qry_kind_walk source; /* its limit is that of a batch too */
    size_t finished;             /* pages */
    struct ch_cond turn;
    bool stopped;        /* a page has failed */
    bool stale;          /* the definitions have changed */
    const char *failure; /* why the indexes cannot be built */
    /* The backfill of foreign keys passes over an entity that exceeds a limit, and fails at its end
     * with this text. Otherwise all later entities would keep keys that pass for own ones. */
    const char *skipped;
};

static struct qry_run run_of(struct build *b)
{
    return (struct qry_run){ .cluster = { .env = b->request.server->env,
                                          .txn = b->request.server->txn },
                             .deadline = &b->request.deadline };
}

static void renew_deadline(struct build *b)
{
    b->request.deadline = ch_in(b->request.server->env, QRY_BUILD_PAGE_S * CH_S);
}

/* ---- one batch ---- */

struct batch {
    struct qry_request request;       /* its own, which counts its memory */
    struct base_arena arena, scratch; /* the second is of one entity */
    struct txn_key *keys;             /* with room for that of the version */
    struct txn_value *values, version;
    size_t count;
    uint64_t read_at;
    struct txn_write *writes;
    size_t write_count, entity_bytes, entry_bytes;
    int64_t grown;      /* bytes that the writes add to the database */
    size_t page_bytes;  /* of memory, if the values are the page's */
    bool blamed;        /* a single entity caused the failure */
    const qry_key *key; /* of the last entity */
};

/* Takes the entities that came with the page if `first`, or reads some from `from` on. */
static CH_WAITS struct base_status read_batch(const struct walk *walk, const struct qry_page *of,
                                              size_t from, bool first, struct batch *batch)
{
    const struct qry_kind_page *page = of->items;
    bool came = first && !page->scanned.common.unread;
    size_t count = batch->count =
        came ? page->scanned.count : MIN(walk->source.limit, page->scanned.count - from);
    batch->keys = BASE_NEW_ARRAY(&batch->arena, struct txn_key, count + 1);
    memcpy(batch->keys, page->keys + from, count * sizeof(*batch->keys));
    if (came) {
        batch->values = page->values;
        batch->version = page->scanned.common;
        batch->read_at = page->scanned.read_at;
        batch->page_bytes = of->arena.bytes;
        return BASE_STATUS_OK;
    }
    batch->keys[count] = qry_version_key();
    batch->values = BASE_NEW_ARRAY(&batch->arena, struct txn_value, count + 1);
    BASE_TRY(qry_get_all(&batch->request, 0, batch->keys, count + 1, &batch->arena, batch->values,
                         &batch->read_at));
    batch->version = batch->values[count];
    return BASE_STATUS_OK;
}

/* Takes the failure of the batch's last entity, and returns its text for people. */
static const char *blame(struct walk *walk, const struct batch *batch, struct base_status *status)
{
    struct base_bytes name_space = batch->key ? qry_name_space_of(batch->key) : BASE_BYTES_EMPTY;
    if (name_space.len)
        *status = base_status_wrap(*status, "in the namespace %.*s", BASE_FMT(name_space));
    return base_arena_strdup(&walk->b->arena, base_status_text(status));
}

static struct base_status add_entries(struct walk *walk, struct batch *batch, size_t i)
{
    struct base_arena *arena = &batch->scratch;
    struct qry_stored stored;
    struct qry_entries entries;
    qry_entity *entity;
    struct base_status status = qry_stored_decode(&batch->values[i], &stored);
    if (base_failed(status) || !stored.found)
        return status;
    batch->entity_bytes += batch->values[i].value.len;
    base_arena_reset(arena);
    (void)base_arena_alloc(arena, 1); /* after a large first chunk, the next would be large too */
    batch->key = NULL;
    status = qry_stored_entity(&stored, arena, &entity);
    if (!base_failed(status)) {
        batch->key = entity->key;
        const struct qry_sharing *built = &walk->b->progress.indexes;
        status = qry_entries_to_build(walk->b->definitions, built->ids, built->count, entity, arena,
                                      &entries);
    }
    if (status.code == BASE_INVALID_ARGUMENT &&
        walk->b->progress.indexes.ids[0] == QRY_FOREIGN_KEYS_INDEX) {
        if (!walk->skipped)
            walk->skipped = blame(walk, batch, &status);
        base_status_free(&status);
        return BASE_STATUS_OK;
    }
    batch->blamed = base_failed(status);
    if (base_failed(status))
        return status;
    for (size_t k = 0; k < entries.count; k++) {
        const struct qry_entry *entry = &entries.items[k];
        BASE_GROW(&batch->arena, batch->writes, batch->write_count);
        batch->writes[batch->write_count++] = (struct txn_write){
            .key = { batch->keys[i].group, base_bytes_dup(&batch->arena, entry->key) },
            .value =
                entry->outdated ? BASE_BYTES_EMPTY : base_bytes_dup(&batch->arena, entry->value),
            .is_delete = entry->outdated
        };
        int64_t bytes = (int64_t)(entry->key.len + entry->value.len);
        batch->entry_bytes += (size_t)bytes;
        batch->grown += entry->outdated ? -bytes : bytes;
    }
    return qry_memory_count(&batch->request, batch->page_bytes + batch->arena.bytes + arena->bytes);
}

static int compare_writes(const void *a, const void *b)
{
    const struct txn_write *left = a, *right = b;
    return base_bytes_cmp(left->key.key, right->key.key);
}

/* It may lessen batch->count. */
static CH_WAITS struct base_status write_batch(struct walk *walk, struct batch *batch)
{
    struct qry_request *request = &batch->request;
    if (qry_version_of(&batch->version) != walk->b->definitions->version) {
        walk->stale = true;
        return base_status_make(BASE_ABORTED, "the definitions have changed");
    }
    for (size_t i = 0; i < batch->count; i++) {
        BASE_TRY(add_entries(walk, batch, i));
        if (batch->write_count >= BATCH_ENTRIES || batch->entry_bytes >= BATCH_BYTES)
            batch->count = i + 1;
        ch_yield_if_long();
    }
    if (batch->write_count == 0)
        return BASE_STATUS_OK;
    qsort(batch->writes, batch->write_count, sizeof(*batch->writes), compare_writes);
    batch->keys[batch->count] = qry_version_key();
    struct txn_commit commit = { .read_timestamp = batch->read_at,
                                 .read_keys = batch->keys,
                                 .read_key_count = batch->count + 1,
                                 .writes = batch->writes,
                                 .write_count = batch->write_count };
    struct base_status status =
        qry_write(request->server, request->database, commit, request->deadline);
    if (!base_failed(status)) {
        ch_usage_add(CH_INDEX_ENTRIES, (int64_t)batch->write_count);
        ch_usage_add(CH_BYTES_GROWN, batch->grown);
    }
    batch->blamed = status.code == BASE_INVALID_ARGUMENT && batch->count == 1;
    return batch->blamed
               ? base_status_wrap(status, "entity %s", qry_key_show(&batch->arena, batch->key))
               : status;
}

/* After a success the limit grows by half, as far as entities like these fit a batch. */
static void grow_limit(struct walk *walk, const struct batch *batch)
{
    size_t bytes = MAX(batch->entity_bytes, batch->entry_bytes);
    size_t fitting = MIN(batch->count * BATCH_BYTES / (bytes + 1),
                         batch->count * BATCH_ENTRIES / (batch->write_count + 1));
    size_t limit = MIN(walk->source.limit * 3 / 2 + 1, MAX(fitting, 1));
    walk->source.limit = qry_page_rows(batch->request.server, MIN(limit, QRY_KIND_PAGE_ROWS));
}

/* Judges a failed batch. OK: its entities are to be tried again. */
static struct base_status judge(struct walk *walk, const struct batch *batch,
                                struct base_status status, int tries)
{
    bool too_much = status.code == BASE_RESOURCE_EXHAUSTED || /* to read, to write, at once */
                    status.code == BASE_INVALID_ARGUMENT;
    if (batch->blamed)
        walk->failure = blame(walk, batch, &status);
    if (walk->failure || walk->stale)
        return status;
    if (too_much && (batch->count > 1 || batch->page_bytes > 0)) {
        walk->source.limit = MAX(batch->count / 4, 1);
    } else if (status.code == BASE_ABORTED && tries < BATCH_TRIES) { /* an entity was written */
        walk->source.limit = MAX(batch->count / 2, 1);
        ch_sim_probe(batch->request.server->env, "queryapi build halved a batch");
    } else {
        return status;
    }
    base_status_free(&status);
    return status;
}

/* ---- one page ---- */

/* The position stays before a skipped entity, so that a walk which resumes meets it again. */
static CH_WAITS void advance(struct walk *walk, struct base_bytes next, size_t entities)
{
    struct build *b = walk->b;
    if (!walk->skipped)
        base_buf_set(&b->progress.next, next);
    qry_build_advance(b, entities);
    qry_builds_checkpoint(b);
}

/* *passed: the entities that the progress counts already. */
static CH_WAITS struct base_status write_batches(struct walk *walk, const struct qry_page *of,
                                                 size_t *passed)
{
    const struct qry_kind_page *page = of->items;
    struct base_status status = ch_fault(walk->b->request.server->env, "queryapi.build");
    int tries = 0;
    for (size_t done = 0; done < page->scanned.count && !base_failed(status) && !walk->stopped;) {
        if (done > *passed && walk->finished == page->number) {
            advance(walk, page->scanned.rows[done].key, done - *passed);
            *passed = done;
        }
        renew_deadline(walk->b);
        struct batch batch = { walk->b->request };
        status = read_batch(walk, of, done, done == 0 && tries == 0, &batch);
        if (!base_failed(status))
            status = write_batch(walk, &batch);
        if (base_failed(status)) {
            status = judge(walk, &batch, status, ++tries);
        } else {
            grow_limit(walk, &batch);
            done += batch.count;
            tries = 0;
        }
        qry_memory_release(&batch.request);
        base_arena_free(&batch.arena);
        base_arena_free(&batch.scratch);
    }
    return status;
}

/* A page's outcome counts only after that of the page before. */
static CH_WAITS struct base_status build_page(void *self, struct qry_page *of)
{
    struct walk *walk = self;
    const struct qry_kind_page *page = of->items;
    size_t passed = 0;
    ch_yield(); /* so that the other worker asks for the next page first */
    struct base_status status = write_batches(walk, of, &passed);
    while (walk->finished < page->number) {
        ch_sim_probe(walk->b->request.server->env, "queryapi build page overtook");
        ch_cond_wait_always(&walk->turn);
    }
    walk->stopped = walk->stopped || base_failed(status);
    if (!walk->stopped)
        advance(walk, page->scanned.next, page->scanned.count - passed);
    walk->finished++;
    ch_cond_broadcast(&walk->turn);
    renew_deadline(walk->b);
    return status;
}

/* ---- the walk ---- */

struct base_status qry_build_walk(struct build *b, struct base_bytes kind, bool *done,
                                  const char **failure)
{
    struct qry_run run = run_of(b);
    struct walk walk = { b,
                         { .kinds = &kind,
                           .kind_count = kind.len > 0,
                           .from = base_buf_bytes(&b->progress.next),
                           .limit = qry_page_rows(b->request.server, PAGE_FIRST) } };
    struct qry_stage sink = { build_page, &walk };
    renew_deadline(b);
    struct base_status status =
        qry_run_end(&run, qry_kind_walk(&walk.source, &run, b->database, sink, PAGES_IN_FLIGHT));
    *done = !base_failed(status) && !walk.skipped;
    *failure = base_failed(status) ? walk.failure : walk.skipped;
    if (walk.stale || walk.failure)
        base_status_free(&status);
    return status;
}

struct base_status qry_build_reload(struct build *b)
{
    qry_definitions_drop(b->definitions);
    b->definitions = NULL;
    return qry_catalog_reload(&b->request, &b->definitions);
}

struct base_status qry_build_find(struct build *b, const struct qry_index *of,
                                  const struct qry_index **index)
{
    *index = NULL;
    BASE_TRY(qry_build_reload(b));
    *index = qry_backfill_find(b->definitions, of);
    for (size_t i = 0; i < b->definitions->count; i++)
        if (b->definitions->indexes[i].id == of->id &&
            b->definitions->indexes[i].since == of->since)
            *index = &b->definitions->indexes[i];
    return BASE_STATUS_OK;
}

/* ---- removing ---- */

/* ABORTED: the definitions have changed, so the rows may be another index's. */
static CH_WAITS struct base_status remove_rows(struct build *b, const struct qry_index *index,
                                               struct qry_page *page)
{
    const struct txn_row *rows = page->items;
    struct qry_request *request = &b->request;
    struct txn_write *writes = BASE_NEW_ARRAY(&page->arena, struct txn_write, page->count);
    struct txn_key version = qry_version_key();
    struct txn_value value;
    struct txn_commit commit = {
        .read_keys = &version, .read_key_count = 1, .writes = writes, .write_count = page->count
    };
    size_t bytes = 0;
    BASE_TRY(txn_get(request->server->txn, request->database, 0, &version, 1, request->deadline,
                     &page->arena, &value, &commit.read_timestamp));
    if (qry_version_of(&value) != b->definitions->version)
        return base_status_make(BASE_ABORTED, "the definitions have changed");
    for (size_t i = 0; i < page->count; i++) {
        struct base_bytes key = rows[i].key, name_space, path;
        if (!qry_entry_of_index(index, key, &page->arena, &name_space, &path))
            return QRY_DAMAGED;
        writes[i] =
            (struct txn_write){ { qry_row_of_path(&page->arena, name_space, path).group, key },
                                .is_delete = true };
        bytes += key.len;
    }
    BASE_TRY(qry_write(request->server, request->database, commit, request->deadline));
    ch_usage_add(CH_INDEX_ENTRIES, (int64_t)page->count);
    ch_usage_add(CH_BYTES_GROWN, -(int64_t)bytes);
    return BASE_STATUS_OK;
}

struct removal {
    struct build *b;
    const struct qry_index *index;
};

static CH_WAITS struct base_status remove_page(void *self, struct qry_page *page)
{
    const struct removal *r = self;
    if (page->count > 0)
        BASE_TRY(remove_rows(r->b, r->index, page));
    /* Each try begins with the empty pages that earlier tries have left. */
    if (page->count > 0 || r->b->progress.failures == 0)
        qry_build_advance(r->b, 0);
    renew_deadline(r->b);
    return BASE_STATUS_OK;
}

/* Ends the prefix of `scan` if it has more than a page. The scan then finds nothing. */
static CH_WAITS struct base_status end_if_large(struct build *b, struct txn_scan scan,
                                                struct base_arena *arena)
{
    struct qry_server *server = b->request.server;
    ch_time deadline = b->request.deadline;
    uint64_t read_at = b->definitions->read_at;
    struct txn_page page;
    bool ended = false;
    scan.bulk = false; /* or clients' requests would shorten the page */
    BASE_TRY(txn_scan_live(server->txn, b->database, read_at, &scan, deadline, arena, &page));
    if (page.more)
        BASE_TRY(txn_prefix_end(server->txn, b->database, scan.start, qry_version_key(), read_at,
                                deadline, &ended));
    /* Nobody has counted the entries' bytes. After a failure, the regular recount finds out. */
    if (ended)
        base_status_drop(qry_ledger_outdate(server, b->database));
    return BASE_STATUS_OK;
}

struct base_status qry_build_remove(struct build *b, const struct qry_index *index, bool *done)
{
    struct removal removal = { b, index };
    struct qry_run run = run_of(b);
    uint8_t prefix[9] = { QRY_ROWS_COMPOSITE };
    base_put_be64(prefix + 1, index->id);
    struct txn_scan scan = { .start = base_bytes(prefix, sizeof(prefix)),
                             .keys_only = true,
                             .bulk = true,
                             .limit = qry_page_rows(b->request.server, QRY_KIND_PAGE_ROWS) };
    scan.end = qry_prefix_end(&run.arena, scan.start);
    renew_deadline(b);
    struct base_status status = end_if_large(b, scan, &run.arena);
    if (!base_failed(status))
        status = qry_run_rows(&run, b->database, 0, scan,
                              (struct qry_stage){ remove_page, &removal }, PAGES_IN_FLIGHT);
    *done = !base_failed(status);
    return base_status_unless(qry_run_end(&run, status), BASE_ABORTED);
}
