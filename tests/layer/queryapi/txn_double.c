/* txn_double.c: see txn_double.h. Rows in a tree by database, NUL, key; each with its versions,
 * oldest first. A commit acts at one instant: it validates against the last version of every key
 * and of every row of a range, and appends. Strong reads see it after `sync_us`.
 * txn_double_reads.c has the gets and scans. */
#include "txn_double_int.h"

#include "memory/locks.h"
#include "txlayer/listing.h"

#include <stdio.h>
#include <stdlib.h>
#include <uthash.h>

struct double_commit {
    uint8_t id[16];
    uint64_t timestamp;
    UT_hash_handle hh;
};

RB_GENERATE(row_tree, double_row, link, compare_rows)

void double_init(struct double_store *store)
{
    *store = (struct double_store){ .last = 1000000, .locks = txn__locks_new(SIZE_MAX) };
}

void double_free(struct double_store *store)
{
    struct double_row *row, *next_row;
    struct double_commit *commit, *next;
    for (row = RB_MIN(row_tree, tree_of(store)); row; row = next_row) {
        next_row = RB_NEXT(row_tree, tree_of(store), row);
        RB_REMOVE(row_tree, tree_of(store), row);
        for (size_t i = 0; i < row->count; i++)
            free(row->versions[i].data);
        free(row->versions);
        free((void *)row->key.data);
        free(row);
    }
    txn__locks_free(store->locks);
    HASH_ITER(hh, store->commits, commit, next)
    {
        HASH_DEL(store->commits, commit);
        free(commit);
    }
}

const char *double_flag(struct double_store *store, char out[64])
{
    snprintf(out, 64, "--txlayer=double:%p", (void *)store);
    return out;
}

struct txn_client *txn_client_new(struct ch_env *env, const struct txn_client_options *options)
{
    struct txn_client *client = calloc(1, sizeof(*client));
    void *store;
    client->env = env;
    client->generations = (struct txn__generations){ .env = env, .used = options->generations };
    double_init(&client->own);
    client->own.plain_answers = true; /* a real process has no seed that would replay them */
    client->store = sscanf(options->target, "double:%p", &store) == 1 ? store : &client->own;
    return client;
}

/* The rows are in this process, so they are always reached. */
const char *txn_client_probe(void *client, ch_time deadline)
{
    return NULL;
}

/* Only the audit log of a real txserver uses the label. */
void txn_client_label(struct txn_client *client, const char *operation)
{
}

void txn_client_free(struct txn_client *client)
{
    double_free(&client->own);
    txn__generations_free(&client->generations);
    free(client);
}

struct txn__generations *txn__generations_of(struct txn_client *client)
{
    return &client->generations;
}

/* ---- rows ---- */

static struct double_row *make(struct double_store *store, const char *database,
                               struct base_bytes key)
{
    struct double_row *row = find(store, database, key);
    if (row)
        return row;
    struct base_buf full = { 0 };
    row = calloc(1, sizeof(*row));
    row->key = full_key(&full, database, key);
    RB_INSERT(row_tree, tree_of(store), row);
    return row;
}

static uint64_t changed_at(const struct double_row *row)
{
    return row && row->count ? row->versions[row->count - 1].timestamp : 0;
}

size_t double_count(struct double_store *store, const char *database, struct base_bytes prefix)
{
    struct base_buf full = { 0 };
    struct double_row from = { .key = full_key(&full, database, prefix) };
    size_t count = 0;
    for (struct double_row *row = RB_NFIND(row_tree, tree_of(store), &from);
         row && base_bytes_starts_with(row->key, from.key);
         row = RB_NEXT(row_tree, tree_of(store), row))
        count += row->count && row->versions[row->count - 1].found;
    base_buf_free(&full);
    return count;
}

/* ---- commit ---- */

static bool range_changed(struct double_store *store, const char *database,
                          const struct txn_range *range, uint64_t since)
{
    struct base_buf start = { 0 }, end = { 0 };
    struct double_row from = { .key = full_key(&start, database, range->start) };
    struct double_row to = { .key = full_key(&end, database, range->end) };
    bool changed = false;
    for (struct double_row *row = RB_NFIND(row_tree, tree_of(store), &from);
         row && compare_rows(row, &to) < 0 && !changed;
         row = RB_NEXT(row_tree, tree_of(store), row))
        changed = changed_at(row) > since;
    base_buf_free(&start);
    base_buf_free(&end);
    return changed;
}

static struct base_status validate(struct double_store *store, const char *database,
                                   const struct txn_commit *commit)
{
    for (size_t i = 0; i < commit->read_key_count; i++)
        if (changed_at(find(store, database, commit->read_keys[i].key)) > commit->read_timestamp)
            return base_status_inner(base_status_make(BASE_ABORTED, "read key %zu has changed", i));
    for (size_t i = 0; i < commit->read_range_count; i++)
        if (range_changed(store, database, &commit->read_ranges[i], commit->read_timestamp))
            return base_status_inner(
                base_status_make(BASE_ABORTED, "read range %zu has changed", i));
    return BASE_STATUS_OK;
}

static struct base_status check_guess(struct double_store *store, const char *database,
                                      const struct txn_commit *commit)
{
    struct txn_guess *guess = commit->guess;
    bool right = true;
    for (size_t i = 0; guess && i < commit->read_key_count; i++) {
        const struct version *version =
            version_at(find(store, database, commit->read_keys[i].key), UINT64_MAX);
        guess->values[i] = version ? value_of(guess->arena, version) : (struct txn_value){ 0 };
        right &= (version && version->found ? version->timestamp : 0) == guess->timestamps[i];
    }
    if (right)
        return validate(store, database, commit);
    guess->read_at = read_at(store, 0);
    return base_status_inner(base_status_make(BASE_ABORTED, "a guess is wrong"));
}

/* Clients' commits do not read the mark of a restore. */
static bool is_repair(const struct txn_commit *commit)
{
    for (size_t i = 0; i < commit->read_key_count; i++)
        if (base_bytes_eq(commit->read_keys[i].key, BASE_BYTES_LIT("\0restoring")))
            return true;
    return false;
}

static void check_limits(const struct txn_commit *commit)
{
    BASE_ASSERT(commit->idempotency_id.len == 16);
    BASE_ASSERT(commit->read_timestamp != 0 ||
                commit->read_key_count + commit->read_range_count == 0);
    for (size_t i = 0; i < commit->write_count; i++) {
        struct base_bytes key = commit->writes[i].key.key;
        BASE_ASSERT(key.len > 0 && TXN__KEY_LEN(key) <= TXN_KEY_MAX);
        /* A write without a group needs all shards. So only the definitions and the notes are
         * common, and only fills and collection write other rows so. A repair deletes so the
         * rows that name no entity. */
        BASE_ASSERT(commit->writes[i].key.group.len ||
                    key.data[key.len - TXN__KEY_LEN(key)] == 'M' || !key.data[0] ||
                    !commit->read_key_count || (commit->writes[i].is_delete && is_repair(commit)) ||
                    base_bytes_eq(commit->read_keys[0].key, BASE_BYTES_LIT("\0restoring")) ||
                    base_bytes_eq(commit->read_keys[0].key, TXN__GENERATION_KEY));
        BASE_ASSERT(commit->writes[i].value.len <= TXN_VALUE_MAX);
    }
}

static void write_all(struct double_store *store, const char *database,
                      const struct txn_commit *commit, uint64_t timestamp)
{
    for (size_t i = 0; i < commit->write_count; i++) {
        const struct txn_write *write = &commit->writes[i];
        struct double_row *row = make(store, database, write->key.key);
        BASE_ASSERT(changed_at(row) < timestamp); /* no key twice */
        if (write->key.group.len) {
            check_group(row, write->key.group);
            row->group = hash_of(write->key.group);
        }
        row->versions = realloc(row->versions, (row->count + 1) * sizeof(*row->versions));
        struct version *version = &row->versions[row->count++];
        *version = (struct version){ timestamp, !write->is_delete, malloc(write->value.len + 1),
                                     write->value.len };
        if (write->value.len)
            memcpy(version->data, write->value.data, write->value.len);
    }
}

static struct txn__lock_span *spans_of(const char *database, const struct txn_lock *lock,
                                       struct base_arena *arena)
{
    struct base_buf ends[2] = { 0 };
    size_t count = lock->key_count + lock->range_count;
    struct txn__lock_span *spans = BASE_NEW_ARRAY(arena, struct txn__lock_span, count + 1);
    for (size_t i = 0; i < count; i++) {
        bool key = i < lock->key_count;
        const struct txn_range *range = key ? NULL : &lock->ranges[i - lock->key_count];
        full_key(&ends[0], database, key ? lock->keys[i].key : range->start);
        full_key(&ends[1], database, key ? lock->keys[i].key : range->end);
        if (key)
            base_buf_put_u8(&ends[1], 0);
        else if (range->end.len == 0)
            ends[1].data[ends[1].len - 1] = 1;
        spans[i] = (struct txn__lock_span){ base_bytes_dup(arena, base_buf_bytes(&ends[0])),
                                            base_bytes_dup(arena, base_buf_bytes(&ends[1])) };
    }
    base_buf_free(&ends[0]);
    base_buf_free(&ends[1]);
    return spans;
}

static bool must_yield(struct double_store *store, const char *database,
                       const struct txn_commit *commit)
{
    struct base_arena arena = { 0 };
    struct txn_lock reads = { .keys = commit->read_keys,
                              .key_count = commit->yields ? commit->read_key_count : 0 };
    const struct txn__lock_span *spans = spans_of(database, &reads, &arena);
    bool locked = false;
    for (size_t i = 0; i < reads.key_count; i++)
        locked |= txn__locks_has_writer(store->locks, spans[i]);
    base_arena_free(&arena);
    return locked;
}

/* All commits wait equally long, so they are synced in the order of their timestamps. */
static CH_WAITS void wait_for_sync(struct txn_client *client, uint64_t timestamp)
{
    struct double_store *store = client->store;
    if (store->in_flight++ == 0)
        store->synced = timestamp - 1;
    (void)ch_sleep_until(client->env, ch_in(client->env, (ch_time)store->sync_us * CH_US));
    store->synced = timestamp;
    store->in_flight--;
}

struct base_status txn__stored_commit(struct txn_client *client, const char *database,
                                      const struct txn_commit *commit, ch_time deadline,
                                      uint64_t *timestamp)
{
    struct double_store *store = client->store;
    struct base_status status = dawdle(client);
    struct double_commit *known;
    if (base_failed(status))
        return status;
    check_limits(commit);
    if (commit->locker)
        txn__locks_drop(store->locks, commit->locker->id);
    if (store->writes_max && commit->write_count > store->writes_max)
        return base_status_make(BASE_INVALID_ARGUMENT, "a commit with too many rows");
    for (size_t i = 0; store->full && !commit->frees && i < commit->write_count; i++)
        if (!commit->writes[i].is_delete)
            return base_status_because(base_status_make(BASE_RESOURCE_EXHAUSTED, "no space"),
                                       BASE_REASON_NO_SPACE);
    HASH_FIND(hh, store->commits, commit->idempotency_id.data, 16, known);
    bool repeated = known != NULL;
    if (!known) {
        status = must_yield(store, database, commit) ? base_status_make(BASE_ABORTED, "it yields")
                                                     : check_guess(store, database, commit);
        if (base_failed(status)) {
            store->aborted++;
            return status;
        }
        store->last = now(store) + 1;
        write_all(store, database, commit, store->last);
        known = calloc(1, sizeof(*known));
        memcpy(known->id, commit->idempotency_id.data, 16);
        known->timestamp = store->last;
        HASH_ADD(hh, store->commits, id, 16, known);
        store->commits_done++;
        if (store->sync_us)
            wait_for_sync(client, known->timestamp);
    }
    *timestamp = known->timestamp;
    if (commit->repeated)
        *commit->repeated = repeated;
    if (store->lose_commits > 0) {
        store->lose_commits--;
        return base_status_inner(base_status_make(BASE_UNAVAILABLE, "the answer was lost"));
    }
    struct draws draws = draws_of(store, database, commit->write_count);
    if (commit->write_count)
        draws_mix(&draws, commit->writes[0].key.key);
    draw_late_reply(&draws, client->env);
    return dawdle(client);
}

/* ---- locks ---- */

enum { LOCK_LOOK_MS = 5 };

static CH_WAITS struct base_status wait_for_locks(struct txn_client *client, const char *database,
                                                  const struct txn_lock *lock)
{
    struct base_arena arena = { 0 };
    struct txn__wish wish = { lock->locker->id, lock->locker->since, lock->write,
                              spans_of(database, lock, &arena),
                              lock->key_count + lock->range_count };
    enum txn__grant grant;
    do {
        grant = txn__locks_take(client->store->locks, &wish, ch_now(client->env) / CH_MS);
    } while (grant == TXN__LOCK_WAIT &&
             ch_sleep_until(client->env, ch_in(client->env, LOCK_LOOK_MS * CH_MS)) != CH_CANCELLED);
    txn__locks_give_up(client->store->locks, &wish);
    base_arena_free(&arena);
    if (grant == TXN__LOCK_WAIT)
        return ch_outcome_status(CH_CANCELLED, "lock");
    return grant == TXN__LOCKED ? BASE_STATUS_OK : base_status_make(BASE_ABORTED, "it is locked");
}

static struct base_status check_unchanged(struct txn_client *client, const char *database,
                                          const struct txn_lock *reads, uint64_t since)
{
    struct txn_commit seen = { .read_timestamp = since,
                               .read_keys = reads->keys,
                               .read_key_count = reads->key_count,
                               .read_ranges = reads->ranges,
                               .read_range_count = reads->range_count };
    return validate(client->store, database, &seen);
}

struct base_status txn__stored_lock(struct txn_client *client, const char *database,
                                    const struct txn_lock *lock, ch_time deadline,
                                    uint64_t *timestamp)
{
    BASE_ASSERT(lock->advances);
    BASE_TRY(dawdle(client));
    BASE_TRY(wait_for_locks(client, database, lock));
    if (!*timestamp ||
        base_status_drop(check_unchanged(client, database, lock, *timestamp)) != BASE_OK)
        *timestamp = read_at(client->store, 0);
    return BASE_STATUS_OK;
}

struct base_status txn__stored_refresh(struct txn_client *client, const char *database,
                                       const struct txn_lock *reads, uint64_t from, uint64_t to,
                                       ch_time deadline)
{
    BASE_TRY(check_unchanged(client, database, reads, from));
    return dawdle(client);
}

struct base_status txn_unlock(struct txn_client *client, const char *database,
                              const struct txn_locker *locker, ch_time deadline)
{
    txn__locks_drop(client->store->locks, locker->id);
    return dawdle(client);
}

/* The double never prunes. tests/clients/compatibility.js tries retentions on a real cell. */
struct base_status txn_history(struct txn_client *client, const char *database, ch_time deadline,
                               struct txn_history *history)
{
    *history = (struct txn_history){ .retention_s = 3600 };
    return BASE_STATUS_OK;
}

struct base_status txn_retention_set(struct txn_client *client, const char *database,
                                     uint32_t retention_s, ch_time deadline)
{
    return base_status_make(BASE_UNIMPLEMENTED, "the double has no retention");
}

struct base_status txn_databases(struct txn_client *client, ch_time deadline,
                                 struct base_arena *arena, const char ***names, size_t *count)
{
    enum { NAMES_MAX = 1000 };
    struct double_row *row;
    *names = BASE_NEW_ARRAY(arena, const char *, NAMES_MAX);
    *count = 0;
    RB_FOREACH(row, row_tree, tree_of(client->store))
    {
        const char *name = (const char *)row->key.data;
        if (*count < NAMES_MAX && (*count == 0 || strcmp((*names)[*count - 1], name) != 0))
            (*names)[(*count)++] = base_arena_strdup(arena, name);
    }
    return BASE_STATUS_OK;
}

struct base_status txn_databases_named(struct txn_client *client, const char *prefix,
                                       size_t most_each, ch_time deadline, struct base_arena *arena,
                                       struct txn_listing *listing)
{
    size_t all;
    BASE_TRY(txn_databases(client, deadline, arena, &listing->names, &all));
    listing->count = 0;
    for (size_t i = 0; i < all && listing->count < most_each; i++)
        if (strncmp(listing->names[i], prefix, strlen(prefix)) == 0)
            listing->names[listing->count++] = listing->names[i];
    return BASE_STATUS_OK;
}

struct base_status txn_databases_changed(struct txn_client *client, struct base_bytes *mark,
                                         ch_time deadline, struct base_arena *arena,
                                         struct txn_listing *listing)
{
    return txn_databases(client, deadline, arena, &listing->names, &listing->count);
}

static struct double_hold *hold_begin(struct txn_client *client, struct txn_lasting hold)
{
    struct double_hold *slot = client->store->holds;
    while (slot->at)
        BASE_ASSERT(++slot < client->store->holds + DOUBLE_HOLDS);
    snprintf(slot->id, sizeof(slot->id), "%s", hold.id);
    snprintf(slot->note, sizeof(slot->note), "%s", hold.note);
    slot->at = now(client->store);
    return slot;
}

struct base_status txn_lasting_begin(struct txn_client *client, struct txn_lasting hold,
                                     ch_time deadline)
{
    hold_begin(client, hold);
    return BASE_STATUS_OK;
}

struct base_status txn_lasting_list(struct txn_client *client, ch_time deadline,
                                    struct base_arena *arena, struct txn_lasting **holds,
                                    size_t *count)
{
    const struct double_hold *slots = client->store->holds;
    *holds = BASE_NEW_ARRAY(arena, struct txn_lasting, DOUBLE_HOLDS);
    *count = 0;
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        if (slots[i].at && *slots[i].id)
            (*holds)[(*count)++] = (struct txn_lasting){ base_arena_strdup(arena, slots[i].id),
                                                         base_arena_strdup(arena, slots[i].note) };
    return BASE_STATUS_OK;
}

struct base_status txn_lasting_end(struct txn_client *client, const char *id, ch_time deadline)
{
    for (size_t i = 0; i < DOUBLE_HOLDS; i++)
        if (strcmp(client->store->holds[i].id, id) == 0)
            client->store->holds[i].at = 0;
    return BASE_STATUS_OK;
}

/* It is a lasting hold without an id. A test loses it by clearing its slot. */
struct base_status txn_hold_new(struct txn_client *client, ch_time deadline, struct txn_hold **hold)
{
    *hold = (struct txn_hold *)hold_begin(client, (struct txn_lasting){ "", "" });
    return BASE_STATUS_OK;
}

bool txn_hold_confirm(struct txn_hold *hold, ch_time deadline)
{
    return ((const struct double_hold *)hold)->at != 0;
}

void txn_hold_free(struct txn_hold *hold)
{
    if (hold)
        ((struct double_hold *)hold)->at = 0;
}
