/* generations.c: reads, commits and locks of txlayer.h, in a database's current generation
 * (README.md, E1 to E3). The client guesses the generation from its cache. The same request reads
 * the generation's row, and only a wrong guess costs a second one. */
#include <stdlib.h>
#include <uthash.h>

#include "base/codec.h"
#include "chassis/fiber.h"
#include "chassis/sim.h"
#include "mapping.h"
#include "stored.h"

enum { CACHED_MAX = 4096, ROW_BYTES = 9, KEYS_PER_YIELD = 1024 };

#define NOTES_END BASE_BYTES_LIT("\1")
#define ROWS_START BASE_BYTES_LIT("\2")

/* ---- the cache ---- */

struct txn__cached_generation {
    UT_hash_handle hh;
    struct txn__known known;
    char database[];
};

void txn__generations_free(struct txn__generations *generations)
{
    struct txn__cached_generation *cached = generations->cache, *next;
    HASH_CLEAR(hh, generations->cache);
    for (; cached; cached = next) {
        next = cached->hh.next;
        free(cached);
    }
}

static struct txn__known guess(struct txn_client *client, const char *database)
{
    struct txn__cached_generation *cached;
    HASH_FIND_STR(txn__generations_of(client)->cache, database, cached);
    return cached ? cached->known : (struct txn__known){ 0 };
}

static bool holds_at(const struct txn__known *known, uint64_t timestamp)
{
    return timestamp && known->since <= timestamp && timestamp <= known->until;
}

static void remember(struct txn_client *client, const char *database,
                     const struct txn__known *known)
{
    struct txn__generations *all = txn__generations_of(client);
    struct txn__cached_generation *cached;
    HASH_FIND_STR(all->cache, database, cached);
    if (!cached) {
        if (HASH_COUNT(all->cache) == CACHED_MAX)
            txn__generations_free(all);
        cached = base_calloc(1, sizeof(*cached) + strlen(database) + 1);
        memcpy(cached->database, database, strlen(database) + 1);
        HASH_ADD_STR(all->cache, database, cached);
    }
    if (cached->known.until < known->until)
        cached->known = *known;
}

struct base_status txn__generation_learn(struct txn_client *client, const char *database,
                                         const struct txn_value *row, uint64_t read_at,
                                         struct txn__known *known)
{
    if (row->found && row->value.len != ROW_BYTES)
        return base_status_make(BASE_DATA_LOSS, "the generation of database %s does not decode",
                                database);
    *known = (struct txn__known){ .until = read_at };
    if (row->found) {
        known->generation.id = base_get_be64(row->value.data);
        known->generation.deleted = row->value.data[8] != 0;
        known->since = row->timestamp;
    }
    remember(client, database, known);
    return BASE_STATUS_OK;
}

struct txn_write txn__generation_write(struct base_arena *arena, struct txn_generation generation)
{
    uint8_t *value = base_arena_alloc(arena, ROW_BYTES);
    base_put_be64(value, generation.id);
    value[8] = generation.deleted;
    return (struct txn_write){ .key.key = TXN__GENERATION_KEY,
                               .value = base_bytes(value, ROW_BYTES) };
}

static CH_WAITS struct base_status fetch(struct txn_client *client, const char *database,
                                         uint64_t timestamp, ch_time deadline,
                                         struct txn__known *known)
{
    struct base_arena arena = { 0 };
    const struct txn_key key = { .key = TXN__GENERATION_KEY };
    struct txn_value row;
    struct base_status status = txn__stored_get(client, database, timestamp, &key, 1, TXN_VALUE_MAX,
                                                deadline, &arena, &row, &timestamp);
    if (!base_failed(status))
        status = txn__generation_learn(client, database, &row, timestamp, known);
    base_arena_free(&arena);
    return status;
}

struct base_status txn_generation_get(struct txn_client *client, const char *database,
                                      uint64_t timestamp, ch_time deadline,
                                      struct txn_generation *generation)
{
    struct txn__known known = guess(client, database);
    if (!holds_at(&known, timestamp))
        BASE_TRY(fetch(client, database, timestamp, deadline, &known));
    *generation = known.generation;
    return BASE_STATUS_OK;
}

/* A write clears the mark, but the row's old versions still have it. */
struct base_status txn_deleted_after(struct txn_client *client, const char *database,
                                     uint64_t timestamp, ch_time deadline, bool *deleted)
{
    struct txn__known known;
    BASE_TRY(fetch(client, database, 0, deadline, &known));
    while (known.since > timestamp && !known.generation.deleted)
        BASE_TRY(fetch(client, database, known.since - 1, deadline, &known));
    *deleted = known.since > timestamp;
    return BASE_STATUS_OK;
}

/* ---- keys ---- */

static bool is_below(struct base_bytes key, struct base_bytes bound)
{
    return base_bytes_cmp(key, bound) < 0;
}

struct base_bytes txn__stored_key(struct base_arena *arena, uint64_t generation,
                                  struct base_bytes key)
{
    if (!generation || is_below(key, ROWS_START))
        return key;
    uint8_t *stored = base_arena_alloc(arena, TXN__PREFIX_BYTES + key.len);
    stored[0] = 1;
    base_put_be64(stored + 1, generation);
    memcpy(stored + TXN__PREFIX_BYTES, key.data, key.len);
    return base_bytes(stored, TXN__PREFIX_BYTES + key.len);
}

static struct base_bytes stored_end(struct base_arena *arena, uint64_t generation,
                                    struct base_bytes end)
{
    if (end.len || !generation)
        return txn__stored_key(arena, generation, end);
    return base_bytes(txn__stored_key(arena, generation + 1, ROWS_START).data, TXN__PREFIX_BYTES);
}

/* The array has room for `more` further keys. */
static CH_WAITS struct txn_key *stored_keys(struct base_arena *arena, uint64_t generation,
                                            const struct txn_key *keys, size_t count, size_t more)
{
    struct txn_key *stored = base_arena_alloc(arena, (count + more) * sizeof(*stored));
    for (size_t i = 0; i < count; i++) {
        stored[i] =
            (struct txn_key){ keys[i].group, txn__stored_key(arena, generation, keys[i].key) };
        if (i % KEYS_PER_YIELD == KEYS_PER_YIELD - 1)
            ch_yield_if_long();
    }
    return stored;
}

static const struct txn_range *stored_ranges(struct base_arena *arena, uint64_t generation,
                                             const struct txn_range *ranges, size_t count)
{
    if (!generation)
        return ranges;
    struct txn_range *stored = BASE_NEW_ARRAY(arena, struct txn_range, count);
    for (size_t i = 0; i < count; i++)
        stored[i] =
            (struct txn_range){ txn__stored_key(arena, generation, ranges[i].start),
                                stored_end(arena, generation, ranges[i].end), ranges[i].group };
    return stored;
}

/* ---- gets ---- */

/* Reads the keys in the generation *known, and corrects that. *right: the values count. */
static CH_WAITS struct base_status get_guessed(struct txn_client *client, const char *database,
                                               const struct txn_key *keys, size_t count,
                                               size_t bytes_max, ch_time deadline,
                                               struct base_arena *arena, struct txn_value *values,
                                               uint64_t *timestamp, struct txn__known *known,
                                               bool *right)
{
    uint64_t guessed = known->generation.id;
    struct txn_key *stored = stored_keys(arena, guessed, keys, count, 1);
    struct txn_value *read = BASE_NEW_ARRAY(arena, struct txn_value, count + 1);
    stored[count] = (struct txn_key){ .key = TXN__GENERATION_KEY };
    BASE_TRY(txn__stored_get(client, database, *timestamp, stored, count + 1, bytes_max, deadline,
                             arena, read, timestamp));
    BASE_TRY(read[count].unread
                 ? fetch(client, database, *timestamp, deadline, known)
                 : txn__generation_learn(client, database, &read[count], *timestamp, known));
    memcpy(values, read, count * sizeof(*values));
    *right = false;
    for (size_t i = 0; i < count && !*right && known->generation.id == guessed; i++)
        *right = !values[i].unread;
    return BASE_STATUS_OK;
}

struct base_status txn_get_some(struct txn_client *client, const char *database, uint64_t timestamp,
                                const struct txn_key *keys, size_t count, size_t bytes_max,
                                ch_time deadline, struct base_arena *arena,
                                struct txn_value *values, uint64_t *read_at)
{
    bool mapped = count && txn__generations_of(client)->used, right = false;
    struct txn__known known = mapped ? guess(client, database) : (struct txn__known){ 0 };
    if (mapped && !holds_at(&known, timestamp))
        BASE_TRY(get_guessed(client, database, keys, count, bytes_max, deadline, arena, values,
                             &timestamp, &known, &right));
    else if (known.generation.id)
        ch_sim_probe(txn__generations_of(client)->env, "txlayer cached generation used");
    if (!right && known.generation.id)
        keys = stored_keys(arena, known.generation.id, keys, count, 0);
    if (!right)
        BASE_TRY(txn__stored_get(client, database, timestamp, keys, count, bytes_max, deadline,
                                 arena, values, &timestamp));
    if (read_at)
        *read_at = timestamp;
    return BASE_STATUS_OK;
}

/* ---- scans ---- */

static struct base_bytes without_prefix(struct base_bytes key)
{
    return base_bytes(key.data + TXN__PREFIX_BYTES, key.len - TXN__PREFIX_BYTES);
}

static const struct txn_mapping *stored_mapping(struct base_arena *arena, uint64_t generation,
                                                const struct txn_mapping *mapping)
{
    if (!mapping || !generation)
        return mapping;
    struct txn_mapping *stored = BASE_NEW(arena, struct txn_mapping);
    *stored = *mapping;
    stored->prefix = txn__stored_key(arena, generation, mapping->prefix);
    stored->skip += TXN__PREFIX_BYTES;
    return stored;
}

/* A page of a range that begins at or behind ROWS_START. */
static CH_WAITS struct base_status scan_rows(struct txn_client *client, const char *database,
                                             uint64_t timestamp, const struct txn_scan *scan,
                                             ch_time deadline, struct base_arena *arena,
                                             struct txn_page *page)
{
    struct txn__known known = guess(client, database);
    struct txn_scan stored = *scan;
    uint64_t used;
    do {
        struct txn_value row;
        bool sure = holds_at(&known, timestamp);
        used = known.generation.id;
        stored.start = txn__stored_key(arena, used, scan->start);
        stored.end = stored_end(arena, used, scan->end);
        stored.common = txn__stored_key(arena, used, scan->common);
        stored.mapping = stored_mapping(arena, used, scan->mapping);
        stored.distinct.skip = scan->distinct.skip;
        if (used && scan->distinct.skip)
            stored.distinct.skip += TXN__PREFIX_BYTES;
        BASE_TRY(txn__stored_scan(client, database, timestamp, &stored, deadline, arena, page,
                                  sure ? NULL : &row));
        timestamp = page->read_at;
        if (!sure)
            BASE_TRY(txn__generation_learn(client, database, &row, timestamp, &known));
    } while (known.generation.id != used);
    page->has_changes = page->has_changes && holds_at(&known, scan->changed_since);
    for (size_t i = 0; used && page->rows && i < page->count; i++)
        page->rows[i].key = without_prefix(page->rows[i].key);
    /* A `next` outside the generation is the end of a range without an end, so no row is left. */
    if (used && page->more)
        page->more =
            base_bytes_starts_with(page->next, base_bytes(stored.start.data, TXN__PREFIX_BYTES));
    if (used && page->more)
        page->next = without_prefix(page->next);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status scan_notes(struct txn_client *client, const char *database,
                                              uint64_t timestamp, const struct txn_scan *scan,
                                              ch_time deadline, struct base_arena *arena,
                                              struct txn_page *page)
{
    size_t kept = 0;
    BASE_TRY(txn__stored_scan(client, database, timestamp, scan, deadline, arena, page, NULL));
    for (size_t i = 0; i < page->count; i++)
        if (!base_bytes_starts_with(page->rows[i].key, TXN__GENERATION_KEY))
            page->rows[kept++] = page->rows[i];
    page->count = kept;
    return BASE_STATUS_OK;
}

/* Other generations lie between the notes and the rows, so no page has both. */
static CH_WAITS struct base_status scan_generation(struct txn_client *client, const char *database,
                                                   uint64_t timestamp, const struct txn_scan *scan,
                                                   ch_time deadline, struct base_arena *arena,
                                                   struct txn_page *page)
{
    bool notes = is_below(scan->start, NOTES_END),
         rows = !scan->end.len || is_below(ROWS_START, scan->end);
    struct txn_scan part = *scan;
    BASE_ASSERT(!scan->changed_since || (!is_below(scan->start, ROWS_START) && !scan->descending));
    if (rows && (!notes || scan->descending)) {
        part.start = is_below(scan->start, ROWS_START) ? ROWS_START : scan->start;
        BASE_TRY(scan_rows(client, database, timestamp, &part, deadline, arena, page));
    } else {
        part.common = BASE_BYTES_EMPTY; /* their keys would need the generation */
        part.mapping = NULL;
        part.count_only = false; /* some notes are left out by their keys */
        part.start = notes ? scan->start : NOTES_END;
        part.end = notes && scan->end.len && is_below(scan->end, NOTES_END) ? scan->end : NOTES_END;
        BASE_TRY(scan_notes(client, database, timestamp, &part, deadline, arena, page));
    }
    if (notes && rows && !page->more) {
        page->more = true;
        page->next = scan->descending ? NOTES_END : ROWS_START;
    }
    return BASE_STATUS_OK;
}

struct base_status txn_scan(struct txn_client *client, const char *database, uint64_t timestamp,
                            const struct txn_scan *scan, ch_time deadline, struct base_arena *arena,
                            struct txn_page *page)
{
    BASE_TRY(
        txn__generations_of(client)->used
            ? scan_generation(client, database, timestamp, scan, deadline, arena, page)
            : txn__stored_scan(client, database, timestamp, scan, deadline, arena, page, NULL));
    page->rows = scan->count_only ? NULL : page->rows;
    page->mapped_count = scan->mapping && page->rows ? page->mapped_count : 0;
    page->mapped_keys = BASE_NEW_ARRAY(arena, struct base_bytes, page->mapped_count);
    for (size_t i = 0; i < page->mapped_count; i++)
        page->mapped_keys[i] = txn__mapped_key(scan->mapping, page->rows[i].key, arena);
    return BASE_STATUS_OK;
}

/* ---- commits and locks ---- */

struct txn__mapped txn__commit_map(struct base_arena *arena, const struct txn_commit *commit,
                                   uint64_t read_from, uint64_t written_to, size_t more)
{
    struct txn__mapped mapped = {
        *commit, stored_keys(arena, read_from, commit->read_keys, commit->read_key_count, more + 1),
        base_arena_alloc(arena, (commit->write_count + more) * sizeof(struct txn_write))
    };
    mapped.reads[mapped.commit.read_key_count++] = (struct txn_key){ .key = TXN__GENERATION_KEY };
    for (size_t i = 0; i < commit->write_count; i++) {
        mapped.writes[i] = commit->writes[i];
        mapped.writes[i].key.key = txn__stored_key(arena, written_to, commit->writes[i].key.key);
        if (i % KEYS_PER_YIELD == KEYS_PER_YIELD - 1)
            ch_yield_if_long();
    }
    mapped.commit.read_keys = mapped.reads;
    mapped.commit.writes = mapped.writes;
    mapped.commit.read_ranges =
        stored_ranges(arena, read_from, commit->read_ranges, commit->read_range_count);
    return mapped;
}

static bool undeletes(const struct txn_commit *commit)
{
    for (size_t i = 0; i < commit->write_count && !commit->stays_deleted; i++)
        if (!commit->writes[i].is_delete)
            return true;
    return false;
}

bool txn_may_guess(struct txn_client *client, const char *database)
{
    return guess(client, database).until != 0;
}

/* The generation's row is the last of the commit's read keys, and is guessed like the others. */
static CH_WAITS struct base_status commit_guessed(struct txn_client *client, const char *database,
                                                  struct txn_commit commit, struct txn__known known,
                                                  ch_time deadline, uint64_t *timestamp)
{
    uint64_t timestamps[TXN_GUESSES_MAX + 1], id = known.generation.id;
    struct txn_value values[TXN_GUESSES_MAX + 1];
    struct txn_guess *callers = commit.guess,
                     all = { timestamps, values, 0, callers->arena, callers->as_of };
    size_t count = commit.read_key_count - 1;
    BASE_ASSERT(count <= TXN_GUESSES_MAX && !commit.read_range_count && !commit.locker);
    memcpy(timestamps, callers->timestamps, count * sizeof(*timestamps));
    timestamps[count] = known.since;
    /* A retry keeps the timestamp, so that it reaches former owners, which may know its id (M2). In
     * a later generation it conflicts otherwise, and needs no check. */
    callers->as_of = callers->as_of ? callers->as_of : known.until;
    commit.read_timestamp = callers->as_of;
    commit.guess = known.since <= callers->as_of ? &all : NULL;
    struct base_status status = txn__stored_commit(client, database, &commit, deadline, timestamp);
    if (all.read_at &&
        base_status_drop(txn__generation_learn(client, database, &values[count], all.read_at,
                                               &known)) == BASE_OK &&
        known.generation.id == id) {
        memcpy(callers->values, values, count * sizeof(*values));
        callers->read_at = all.read_at;
    }
    return status;
}

/* A generation that began after the commit's reads is as good as theirs: it makes the commit
 * conflict, unless the txserver knows its id. */
static CH_WAITS struct base_status commit_once(struct txn_client *client, const char *database,
                                               const struct txn_commit *commit, bool blind,
                                               ch_time deadline, struct base_arena *arena,
                                               uint64_t *timestamp)
{
    struct txn__known known = guess(client, database);
    if (blind || known.until < commit->read_timestamp || (commit->guess && !known.until))
        BASE_TRY(fetch(client, database, 0, deadline, &known));
    if (!blind && known.until < commit->read_timestamp)
        BASE_TRY(fetch(client, database, commit->read_timestamp, deadline, &known));
    uint64_t id = known.generation.id;
    if (commit->generation && *commit->generation != id)
        return base_status_make(BASE_NOT_FOUND, "The database was deleted or replaced meanwhile.");
    struct txn__mapped mapped = txn__commit_map(arena, commit, id, id, 1);
    if (blind)
        mapped.commit.read_timestamp = known.until;
    if (known.generation.deleted && undeletes(commit))
        mapped.writes[mapped.commit.write_count++] =
            txn__generation_write(arena, (struct txn_generation){ .id = id });
    bool repeated = false;
    mapped.commit.repeated = &repeated;
    struct base_status status =
        commit->guess ? commit_guessed(client, database, mapped.commit, known, deadline, timestamp)
                      : txn__stored_commit(client, database, &mapped.commit, deadline, timestamp);
    if (commit->repeated)
        *commit->repeated = repeated;
    /* The row has held until this commit. Guesses as of an earlier time would conflict with it. */
    known.until = *timestamp;
    if (!base_failed(status) && !repeated && !known.generation.deleted)
        remember(client, database, &known);
    return status;
}

/* The caller of a commit without reads expects no conflict, so that one is repeated here. */
struct base_status txn_commit(struct txn_client *client, const char *database,
                              const struct txn_commit *commit, ch_time deadline,
                              uint64_t *timestamp)
{
    if (!txn__generations_of(client)->used || !commit->write_count)
        return txn__stored_commit(client, database, commit, deadline, timestamp);
    bool blind = !commit->read_key_count && !commit->read_range_count;
    *timestamp = 0;
    for (;;) {
        struct base_arena arena = { 0 };
        struct base_status status =
            commit_once(client, database, commit, blind, deadline, &arena, timestamp);
        base_arena_free(&arena);
        if (!blind || status.code != BASE_ABORTED)
            return status;
        base_status_free(&status);
    }
}

/* Locks decide nothing, so a wrong guess does no harm. */
struct base_status txn_lock(struct txn_client *client, const char *database,
                            const struct txn_lock *lock, ch_time deadline, uint64_t *timestamp)
{
    uint64_t id = guess(client, database).generation.id;
    if (!id || !txn__generations_of(client)->used)
        return txn__stored_lock(client, database, lock, deadline, timestamp);
    struct base_arena arena = { 0 };
    struct txn_lock stored = *lock;
    stored.keys = stored_keys(&arena, id, lock->keys, lock->key_count, 0);
    stored.ranges = stored_ranges(&arena, id, lock->ranges, lock->range_count);
    struct base_status status = txn__stored_lock(client, database, &stored, deadline, timestamp);
    base_arena_free(&arena);
    return status;
}

/* A refresh does decide, so it checks the generation's row as a commit would (E2). */
struct base_status txn_refresh(struct txn_client *client, const char *database,
                               const struct txn_lock *reads, uint64_t from, uint64_t to,
                               ch_time deadline)
{
    struct txn_generation generation = { 0 };
    if (reads->key_count + reads->range_count >= TXN_LOCK_KEYS_MAX)
        return base_status_make(BASE_ABORTED, "it has read too much to advance its snapshot");
    if (txn__generations_of(client)->used)
        BASE_TRY(txn_generation_get(client, database, from, deadline, &generation));
    struct base_arena arena = { 0 };
    struct txn_lock stored = *reads;
    struct txn_key *keys = stored_keys(&arena, generation.id, reads->keys, reads->key_count, 1);
    keys[stored.key_count++] = (struct txn_key){ .key = TXN__GENERATION_KEY };
    stored.keys = keys;
    stored.ranges = stored_ranges(&arena, generation.id, reads->ranges, reads->range_count);
    struct base_status status = txn__stored_refresh(client, database, &stored, from, to, deadline);
    base_arena_free(&arena);
    return status;
}
