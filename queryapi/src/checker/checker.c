/* checker.c: see checker.h. Entities are hashed into buckets. A bucket's checksum is the sum of the
 * hashes of its index rows, less that of the rows which its entities demand.
 *
 * 1. One scan makes the checksums. If all are 0, nothing more is read.
 * 2. A scan of the entities in the other buckets looks up each row that they demand. It takes these
 *    rows out of the checksums, so only stray rows are left in them.
 * 3. A scan of the index rows in the buckets that are still not 0 looks up each row's entity.
 *
 * A checksum only selects what is looked up. Every finding comes from a comparison of rows. */
#include "queryapi/checker.h"

#include <stdlib.h>

#include "base/search.h"
#include "chassis/fiber.h"
#include "entity/rows.h"
#include "owner.h"
#include "partial.h"
#include "request/server.h"
#include "txlayer/ended.h"

enum {
    BUCKETS = 1 << 16,
    BATCH_ROWS = 500,
    BATCH_BYTES = 4 << 20,
    REPAIR_BYTES = 32 << 20, /* of memory; with more, a batch is divided */
    READ_BYTES = 4 << 20,
    REPAIR_TRIES = 50, /* of one row whose entity is written all the time */
};

/* What an entity demands of an index row. */
enum demand { DEMAND_NOTHING, DEMAND_ABSENT, DEMAND_PRESENT };

struct suspect {
    struct txn_key owner;
    struct qry_entry entry; /* the index row, with the value that it should have */
    enum demand demand;
    enum qry_flaw flaw;
    bool repaired;
};
struct batch {
    struct base_arena arena;
    struct suspect rows[BATCH_ROWS];
    size_t count, bytes;
};

struct checker;
typedef struct base_status row_fn(struct checker *c, const struct txn_row *row);
struct checker {
    const struct qry_check *check;
    struct qry_check_totals *totals;
    struct qry_definitions *definitions; /* of the snapshot */
    uint64_t seed, sums[BUCKETS];
    bool selected[BUCKETS];
    struct batch batch;
    struct base_arena scratch; /* of one row of a scan */
    row_fn *take;              /* of that scan */
};

static struct qry_database database_of(const struct checker *c, struct base_arena *arena)
{
    return qry_run_database(c->check->run, c->check->database, arena);
}

static size_t bucket_of(const struct checker *c, struct base_bytes entity_row)
{
    return entity_row.len ? base_hash(entity_row.data, entity_row.len, c->seed) % BUCKETS : 0;
}

static uint64_t hash_of(const struct checker *c, struct base_bytes key, struct base_bytes value)
{
    uint64_t hash = base_hash(key.data, key.len, c->seed);
    return value.len ? base_hash(value.data, value.len, hash) : hash;
}

static void report(struct checker *c, enum qry_flaw flaw, struct base_bytes row, bool repaired)
{
    struct base_arena arena = { 0 };
    c->totals->found[flaw]++;
    c->totals->repaired += repaired;
    c->totals->left += !repaired;
    if (c->check->found)
        c->check->found(c->check->self,
                        &(struct qry_finding){
                            flaw, row, qry_row_describe(&arena, c->definitions, row), repaired });
    base_arena_free(&arena);
}

/* ---- reading ---- */

static CH_WAITS struct base_status take_page(void *self, struct qry_page *page)
{
    struct checker *c = self;
    const struct txn_row *rows = page->items;
    for (size_t i = 0; i < page->count; i++) {
        base_arena_reset(&c->scratch);
        BASE_TRY(c->take(c, &rows[i]));
        ch_yield_if_long();
    }
    return BASE_STATUS_OK;
}

/* Calls `fn` for each row of the snapshot in the spaces from `first` through `last` (rows.h). */
static CH_WAITS struct base_status scan_rows(struct checker *c, uint8_t first, uint8_t last,
                                             row_fn *fn)
{
    uint8_t end = (uint8_t)(last + 1);
    struct txn_scan scan = { .start = base_bytes(&first, 1),
                             .end = base_bytes(&end, 1),
                             .bulk = true };
    c->take = fn;
    return qry_run_rows(c->check->run, c->check->database, c->totals->timestamp, scan,
                        (struct qry_stage){ take_page, c }, 1);
}

/* Reads the keys, a few MiB at a time. It calls `fn` once for each, in any order. */
typedef void value_fn(void *self, size_t index, const struct txn_value *value);
static CH_WAITS struct base_status read_each(struct checker *c, uint64_t timestamp,
                                             const struct txn_key *keys, size_t count, value_fn *fn,
                                             void *self)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    size_t *unread = base_calloc(count + 1, sizeof(*unread));
    for (size_t i = 0; i < count; i++)
        unread[i] = i;
    while (count > 0 && !base_failed(status)) {
        base_arena_reset(&arena);
        struct txn_key *asked = BASE_NEW_ARRAY(&arena, struct txn_key, count);
        struct txn_value *values = BASE_NEW_ARRAY(&arena, struct txn_value, count);
        size_t left = 0;
        for (size_t i = 0; i < count; i++)
            asked[i] = keys[unread[i]];
        struct qry_database d = database_of(c, &arena);
        status = txn_get_some(d.txn, d.name, timestamp, asked, count, READ_BYTES, d.deadline,
                              &arena, values, &timestamp);
        for (size_t i = 0; i < count && !base_failed(status); i++) {
            if (values[i].unread)
                unread[left++] = unread[i];
            else
                fn(self, unread[i], &values[i]);
            ch_yield_if_long();
        }
        count = left;
    }
    free(unread);
    base_arena_free(&arena);
    return status;
}

/* ---- what entities demand of some index rows ---- */

struct judging {
    const struct qry_definitions *definitions;
    struct base_arena *arena;
    struct suspect *rows; /* sorted by owner */
    size_t count;
    struct txn_key *owners; /* each once, with room for two more keys */
    size_t owner_count;
    uint64_t snapshot; /* only in a repair: the check's timestamp */
    struct txn_write *writes;
    size_t write_count;
};

static int by_owner(const void *a, const void *b)
{
    const struct suspect *left = a, *right = b;
    int order = base_bytes_cmp(left->owner.key, right->owner.key);
    return order ? order : base_bytes_cmp(left->entry.key, right->entry.key);
}

static void add_write(struct judging *j, struct txn_write write)
{
    BASE_GROW(j->arena, j->writes, j->write_count);
    j->writes[j->write_count++] = write;
}

static bool is_too_large(const struct judging *j)
{
    return j->count > 1 && j->arena->bytes > REPAIR_BYTES;
}

/* A build finds entities by their kind's rows. So it may have passed an entity that lacks this row,
 * and the repair of that row also writes what the build would have. */
static void add_rows_of_builds(struct judging *j, struct txn_key owner,
                               const struct qry_entries *all)
{
    for (const struct qry_entry *entry = all->items; entry < all->items + all->count; entry++)
        if (!entry->unsure && qry_row_is_built_after(j->definitions, entry->key, j->snapshot) &&
            !bsearch((&(struct suspect){ owner, *entry }), j->rows, j->count, sizeof(*j->rows),
                     by_owner))
            add_write(j, (struct txn_write){ { owner.group, base_bytes_dup(j->arena, entry->key) },
                                             .value = base_bytes_dup(j->arena, entry->value) });
}

static void judge_owner(void *self, size_t index, const struct txn_value *value)
{
    struct judging *j = self;
    struct base_arena arena = { 0 };
    struct base_bytes owner = j->owners[index].key;
    struct qry_entries all = { 0 };
    bool decodes =
        !value->found || qry_entries_demanded(j->definitions, owner, value->value, &arena, &all);
    size_t first = BASE_SEARCH(i, j->count, base_bytes_cmp(j->rows[i].owner.key, owner) < 0);
    for (struct suspect *row = j->rows + first;
         row < j->rows + j->count && base_bytes_eq(row->owner.key, owner); row++) {
        size_t at = BASE_SEARCH(i, all.count, base_bytes_cmp(all.items[i].key, row->entry.key) < 0);
        bool has = at < all.count && base_bytes_eq(all.items[at].key, row->entry.key);
        if (!decodes || (has && all.items[at].unsure)) {
            row->demand = DEMAND_NOTHING;
        } else if (has) {
            row->demand = DEMAND_PRESENT;
            row->entry.value = base_bytes_dup(j->arena, all.items[at].value);
            if (j->snapshot && row->entry.key.data[0] == QRY_ROWS_KIND && !is_too_large(j))
                add_rows_of_builds(j, row->owner, &all);
        }
    }
    base_arena_free(&arena);
}

/* Sets each row's owner and demand as of the definitions' timestamp, and sorts the rows. */
static CH_WAITS struct base_status judge(struct checker *c, struct judging *j)
{
    for (struct suspect *row = j->rows; row < j->rows + j->count; row++) {
        row->owner = qry_owner_of(j->definitions, row->entry.key, j->arena);
        row->demand =
            qry_row_is_abandoned(j->definitions, row->entry.key) ? DEMAND_NOTHING : DEMAND_ABSENT;
    }
    qsort(j->rows, j->count, sizeof(*j->rows), by_owner);
    j->owners = BASE_NEW_ARRAY(j->arena, struct txn_key, j->count + 2);
    for (size_t i = 0; i < j->count; i++)
        if (j->rows[i].owner.key.len &&
            (i == 0 || !base_bytes_eq(j->rows[i].owner.key, j->rows[i - 1].owner.key)))
            j->owners[j->owner_count++] = j->rows[i].owner;
    return read_each(c, j->definitions->read_at, j->owners, j->owner_count, judge_owner, j);
}

/* ---- repairing ---- */

static CH_WAITS struct base_status write_demands(struct checker *c, struct judging *j)
{
    if (is_too_large(j))
        return base_status_make(BASE_ABORTED, "these rows need several commits");
    for (const struct suspect *row = j->rows; row < j->rows + j->count; row++) {
        struct txn_key key = { row->owner.group, row->entry.key };
        if (row->demand == DEMAND_PRESENT)
            add_write(j, (struct txn_write){ key, .value = row->entry.value });
        else if (row->demand == DEMAND_ABSENT)
            add_write(j, (struct txn_write){ key, .is_delete = true });
    }
    j->owners[j->owner_count] = qry_version_key();
    j->owners[j->owner_count + 1] = (struct txn_key){ .key = QRY_MARK_ROW };
    struct txn_commit commit = { .read_timestamp = j->definitions->read_at,
                                 .read_keys = j->owners,
                                 .read_key_count = j->owner_count + 2 };
    return j->write_count
               ? qry_database_write(database_of(c, j->arena), commit, j->writes, j->write_count)
               : BASE_STATUS_OK;
}

static CH_WAITS struct base_status try_repair(struct checker *c, struct suspect *rows, size_t count)
{
    struct qry_definitions *definitions = NULL;
    struct base_arena arena = { 0 };
    struct qry_database d = database_of(c, &arena);
    struct qry_state state;
    /* A database that was deleted meanwhile demands no rows. */
    struct base_status status =
        c->check->mark
            ? qry_state_read_own(d, c->check->mark, &state)
            : base_status_unless(qry_database_ask(d, QRY_DO_MAINTAIN, 0, &state), BASE_NOT_FOUND);
    if (!base_failed(status))
        status = qry_definitions_read(d.txn, d.name, state.read_at, d.deadline, &definitions);
    struct judging j = { definitions, &arena, rows, count, .snapshot = c->totals->timestamp };
    if (!base_failed(status))
        status = judge(c, &j);
    if (!base_failed(status))
        status = write_demands(c, &j);
    for (size_t i = 0; i < count; i++)
        rows[i].repaired = !base_failed(status);
    qry_definitions_drop(definitions);
    base_arena_free(&arena);
    return status;
}

/* After a conflict each half is tried alone, so that one busy entity does not stop the others. */
static CH_WAITS struct base_status repair(struct checker *c, struct suspect *rows, size_t count)
{
    for (int tries = 0; tries < REPAIR_TRIES; tries++) {
        struct base_status status = try_repair(c, rows, count);
        if (status.code != BASE_ABORTED)
            return status;
        base_status_free(&status);
        if (count > 1) {
            BASE_TRY(repair(c, rows, count / 2));
            return repair(c, rows + count / 2, count - count / 2);
        }
    }
    return BASE_STATUS_OK;
}

/* ---- batches ---- */

/* Returns whether the batch is full. */
static bool batch_add(struct batch *batch, struct txn_key owner, struct qry_entry entry)
{
    owner.group = base_bytes_dup(&batch->arena, owner.group);
    owner.key = base_bytes_dup(&batch->arena, owner.key);
    entry.key = base_bytes_dup(&batch->arena, entry.key);
    entry.value = base_bytes_dup(&batch->arena, entry.value);
    batch->rows[batch->count++] = (struct suspect){ owner, entry, .flaw = QRY_FLAWS };
    batch->bytes += entry.key.len + entry.value.len;
    return batch->count == BATCH_ROWS || batch->bytes >= BATCH_BYTES;
}

/* Repairs and reports the rows that have a flaw, and empties the batch. */
static CH_WAITS struct base_status batch_finish(struct checker *c)
{
    struct batch *batch = &c->batch;
    struct base_status status = BASE_STATUS_OK;
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++)
        if (batch->rows[i].flaw != QRY_FLAWS)
            batch->rows[count++] = batch->rows[i];
    if (c->check->repair && count > 0)
        status = base_status_wrap(repair(c, batch->rows, count), "repair index rows");
    for (const struct suspect *row = batch->rows; row < batch->rows + count; row++)
        report(c, row->flaw, row->entry.key, row->repaired);
    base_arena_reset(&batch->arena);
    batch->count = batch->bytes = 0;
    return status;
}

/* ---- 1: the checksums ---- */

static bool is_index_row(const struct checker *c, struct base_bytes key)
{
    return key.data[0] == QRY_ROWS_KIND || key.data[0] == QRY_ROWS_PROPERTY ||
           (key.data[0] == QRY_ROWS_COMPOSITE && !qry_row_is_abandoned(c->definitions, key));
}

static struct base_status sum_row(struct checker *c, const struct txn_row *row)
{
    struct qry_entries all = { 0 };
    if (is_index_row(c, row->key)) {
        struct txn_key owner = qry_owner_of(c->definitions, row->key, &c->scratch);
        c->totals->index_rows++;
        c->sums[bucket_of(c, owner.key)] += hash_of(c, row->key, row->value);
    } else if (row->key.data[0] == QRY_ROWS_ENTITY) {
        uint64_t *sum = &c->sums[bucket_of(c, row->key)];
        c->totals->entities++;
        if (!qry_entries_demanded(c->definitions, row->key, row->value, &c->scratch, &all))
            report(c, QRY_FLAW_ENTITY, row->key, false);
        for (size_t i = 0; i < all.count; i++)
            *sum -= hash_of(c, all.items[i].key, all.items[i].value);
    }
    return BASE_STATUS_OK;
}

/* Returns whether any bucket is selected. */
static bool select_buckets(struct checker *c)
{
    bool any = false;
    for (size_t i = 0; i < BUCKETS; i++) {
        c->selected[i] = c->sums[i] != 0;
        any = any || c->selected[i];
    }
    return any;
}

/* ---- 2: missing and wrong rows ---- */

static void compare_row(void *self, size_t index, const struct txn_value *value)
{
    struct checker *c = self;
    struct suspect *row = &c->batch.rows[index];
    uint64_t *sum = &c->sums[bucket_of(c, row->owner.key)];
    *sum += hash_of(c, row->entry.key, row->entry.value);
    if (value->found)
        *sum -= hash_of(c, row->entry.key, value->value);
    if (!value->found && !qry_entry_is_pending(c->definitions, &row->entry))
        row->flaw = QRY_FLAW_MISSING;
    if (value->found && !row->entry.unsure && !base_bytes_eq(value->value, row->entry.value))
        row->flaw = QRY_FLAW_WRONG;
}

static CH_WAITS struct base_status look_up_rows(struct checker *c)
{
    struct batch *batch = &c->batch;
    struct txn_key *keys = BASE_NEW_ARRAY(&batch->arena, struct txn_key, batch->count);
    for (size_t i = 0; i < batch->count; i++)
        keys[i] = (struct txn_key){ batch->rows[i].owner.group, batch->rows[i].entry.key };
    BASE_TRY(read_each(c, c->totals->timestamp, keys, batch->count, compare_row, c));
    return batch_finish(c);
}

static CH_WAITS struct base_status take_entity(struct checker *c, const struct txn_row *row)
{
    struct qry_entries all;
    if (!c->selected[bucket_of(c, row->key)] ||
        !qry_entries_demanded(c->definitions, row->key, row->value, &c->scratch, &all))
        return BASE_STATUS_OK;
    struct txn_key owner = qry_owner_of(c->definitions, row->key, &c->scratch);
    for (size_t i = 0; i < all.count; i++)
        if (batch_add(&c->batch, owner, all.items[i]))
            BASE_TRY(look_up_rows(c));
    return BASE_STATUS_OK;
}

/* ---- 3: stray rows ---- */

static CH_WAITS struct base_status look_up_owners(struct checker *c)
{
    struct batch *batch = &c->batch;
    BASE_TRY(
        judge(c, &(struct judging){ c->definitions, &batch->arena, batch->rows, batch->count }));
    for (size_t i = 0; i < batch->count; i++)
        if (batch->rows[i].demand == DEMAND_ABSENT)
            batch->rows[i].flaw = QRY_FLAW_STRAY;
    return batch_finish(c);
}

static CH_WAITS struct base_status take_index_row(struct checker *c, const struct txn_row *row)
{
    if (!is_index_row(c, row->key))
        return BASE_STATUS_OK;
    struct txn_key owner = qry_owner_of(c->definitions, row->key, &c->scratch);
    bool full = c->selected[bucket_of(c, owner.key)] &&
                batch_add(&c->batch, owner, (struct qry_entry){ row->key, row->value });
    return full ? look_up_owners(c) : BASE_STATUS_OK;
}

/* ---- the whole ---- */

static CH_WAITS struct base_status run(struct checker *c)
{
    struct qry_database d = database_of(c, &c->scratch);
    enum qry_action action = c->check->mark ? QRY_DO_DESCRIBE : QRY_DO_MAINTAIN;
    struct base_status status =
        qry_run_snapshot(c->check->run, d.name, action, &c->totals->timestamp);
    c->totals->restoring = status.code == BASE_FAILED_PRECONDITION && !status.inner;
    c->totals->deleted = status.code == BASE_NOT_FOUND && !status.inner;
    if (c->totals->restoring || c->totals->deleted)
        return base_status_unless(status, status.code);
    BASE_TRY(status);
    BASE_TRY(
        qry_definitions_read(d.txn, d.name, c->totals->timestamp, d.deadline, &c->definitions));
    BASE_TRY(scan_rows(c, QRY_ROWS_COMPOSITE, QRY_ROWS_PROPERTY, sum_row));
    if (!select_buckets(c))
        return BASE_STATUS_OK;
    BASE_TRY(scan_rows(c, QRY_ROWS_ENTITY, QRY_ROWS_ENTITY, take_entity));
    BASE_TRY(look_up_rows(c));
    if (!select_buckets(c))
        return BASE_STATUS_OK;
    BASE_TRY(scan_rows(c, QRY_ROWS_COMPOSITE, QRY_ROWS_COMPOSITE, take_index_row));
    BASE_TRY(scan_rows(c, QRY_ROWS_KIND, QRY_ROWS_PROPERTY, take_index_row));
    return look_up_owners(c);
}

static struct checker *checker_new(const struct qry_check *check, struct qry_check_totals *totals,
                                   struct ch_env *env)
{
    struct checker *c = base_calloc(1, sizeof(*c));
    *totals = (struct qry_check_totals){ 0 };
    c->check = check;
    c->totals = totals;
    c->seed = ch_random(env);
    return c;
}

static void checker_free(struct checker *c)
{
    qry_definitions_drop(c->definitions);
    base_arena_free(&c->batch.arena);
    base_arena_free(&c->scratch);
    free(c);
}

struct base_status qry_check_database(const struct qry_check *check,
                                      struct qry_check_totals *totals)
{
    struct checker *c = checker_new(check, totals, check->run->cluster.env);
    struct base_status status = run(c);
    if (!base_failed(status) && c->definitions)
        status = qry_run_check(check->run);
    checker_free(c);
    return status;
}

/* ---- for backfills: partial.h ---- */

struct base_status qry_check_small(struct qry_database d, struct qry_definitions *definitions,
                                   uint64_t timestamp, enum qry_snapshot_rows *rows)
{
    enum { PAGES = 8 };
    static const uint8_t first = QRY_ROWS_COMPOSITE, end = QRY_ROWS_PROPERTY + 1;
    static const struct qry_check silent;
    struct txn_scan scan = { base_bytes(&first, 1), base_bytes(&end, 1) };
    struct txn_page page = { .more = true };
    struct base_status status = BASE_STATUS_OK;
    struct qry_check_totals totals;
    struct checker *c = checker_new(&silent, &totals, d.env);
    c->take = sum_row;
    c->definitions = definitions;
    definitions->refs++;
    for (int i = 0; i < PAGES && page.more && !base_failed(status); i++) {
        status = txn_scan_live(d.txn, d.name, timestamp, &scan, d.deadline, &c->batch.arena, &page);
        if (!base_failed(status))
            status = take_page(c, &(struct qry_page){ .items = page.rows, .count = page.count });
        txn_scan_advance(&scan, &page);
    }
    *rows = page.more || select_buckets(c) ? QRY_SNAPSHOT_UNKNOWN
            : totals.entities              ? QRY_SNAPSHOT_COMPLETE
                                           : QRY_SNAPSHOT_EMPTY;
    checker_free(c);
    return status;
}

/* Repairs a page of a space, and moves `from` past it and past the rest of a property or an index
 * without inner keys. At the end of the space, `from` becomes empty. */
static CH_WAITS struct base_status repair_inner_page(struct checker *c, struct base_buf *from,
                                                     uint64_t until)
{
    uint8_t end = (uint8_t)(from->data[0] + 1);
    struct txn_scan scan = { base_buf_bytes(from), base_bytes(&end, 1), .keys_only = true,
                             .bulk = true, .limit = BATCH_ROWS };
    struct qry_database d = database_of(c, &c->scratch);
    struct base_bytes skipped = BASE_BYTES_EMPTY;
    struct txn_page page;
    base_arena_reset(d.arena);
    BASE_TRY(txn_scan_live(d.txn, d.name, 0, &scan, d.deadline, d.arena, &page));
    for (size_t i = 0; i < page.count; i++) {
        struct base_bytes key = page.rows[i].key;
        if (!skipped.len || !base_bytes_starts_with(key, skipped))
            skipped = qry_row_without_inner_keys(c->definitions, key, d.arena);
        if (!skipped.len && page.rows[i].timestamp <= until)
            c->batch.rows[c->batch.count++] =
                (struct suspect){ .entry.key = key, .flaw = QRY_FLAW_STRAY };
    }
    if (page.more && skipped.len && base_bytes_starts_with(page.next, skipped))
        page.next = qry_prefix_end(d.arena, skipped);
    base_buf_set(from, page.more && page.next.data[0] < end ? page.next : BASE_BYTES_EMPTY);
    BASE_TRY(batch_finish(c));
    return c->totals->left ? base_status_make(BASE_ABORTED, "clients keep writing an entity")
                           : BASE_STATUS_OK;
}

struct base_status qry_repair_inner_keys(struct qry_run *run, const char *database, uint64_t until,
                                         struct base_buf *from)
{
    enum { PAGES = 32 };
    const struct qry_check check = { run, database, .repair = true };
    struct qry_check_totals totals;
    struct checker *c = checker_new(&check, &totals, run->cluster.env);
    struct qry_database d = database_of(c, &c->scratch);
    struct base_status status = qry_definitions_read(d.txn, d.name, 0, d.deadline, &c->definitions);
    if (!from->len)
        base_buf_put_u8(from, QRY_ROWS_COMPOSITE);
    for (int i = 0; i < PAGES && from->len && !base_failed(status); i++) {
        bool composite = from->data[0] == QRY_ROWS_COMPOSITE;
        status = repair_inner_page(c, from, until);
        if (composite && !from->len)
            base_buf_put_u8(from, QRY_ROWS_PROPERTY);
    }
    checker_free(c);
    return status;
}
