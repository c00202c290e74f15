/* replace.c: begins generations, and deletes the rows of those that have ended: see generations.h,
 * and README.md, E4 and E5. */
#include "base/codec.h"
#include "chassis/env.h"
#include "ended.h"
#include "stored.h"

#define STAGED_KEY BASE_BYTES_LIT("\0generation staged")
#define WRITTEN_KEY BASE_BYTES_LIT("\0generation written")

enum { COLLECT_ROWS = 1000, US_A_SECOND = 1000000 };

/* The rows about a database's generations, at one timestamp. */
struct state {
    struct txn_client *client;
    const char *database;
    ch_time deadline;
    struct base_arena arena;
    uint64_t read_at, current;
    uint64_t staged, written_at; /* 0: none is staged */
    struct base_bytes owner;     /* of that one: the value of WRITTEN_KEY */
    struct txn_ended ended;      /* of stored keys */
    bool stages; /* It writes rows of a staged generation, which no transaction can read. */
};

static struct base_bytes prefix_of(struct state *s, uint64_t generation)
{
    return base_bytes(txn__stored_key(&s->arena, generation, BASE_BYTES_LIT("\2")).data,
                      TXN__PREFIX_BYTES);
}

static CH_WAITS struct base_status state_read(struct state *s, uint64_t timestamp)
{
    const struct txn_key keys[] = { { .key = TXN__GENERATION_KEY },
                                    { .key = STAGED_KEY },
                                    { .key = WRITTEN_KEY },
                                    { .key = TXN__ENDED_KEY } };
    struct txn_value rows[4];
    struct txn__known known;
    BASE_TRY(txn_get(s->client, s->database, timestamp, keys, 4, s->deadline, &s->arena, rows,
                     &s->read_at));
    BASE_TRY(txn__generation_learn(s->client, s->database, &rows[0], s->read_at, &known));
    s->current = known.generation.id;
    s->staged = rows[1].found && rows[1].value.len == 8 ? base_get_be64(rows[1].value.data) : 0;
    s->written_at = rows[2].found ? rows[2].timestamp : 0;
    s->owner = rows[2].found ? rows[2].value : BASE_BYTES_EMPTY;
    s->ended = (struct txn_ended){ .read_at = s->read_at, .generation = s->current };
    BASE_TRY(
        txn__ended_decode(rows[3].found ? rows[3].value : BASE_BYTES_EMPTY, &s->arena, &s->ended));
    if (s->staged && txn_ended_find(&s->ended, prefix_of(s, s->staged)))
        s->staged = 0; /* E7 */
    return BASE_STATUS_OK;
}

static struct base_status state_end(struct state *s, struct base_status status)
{
    base_arena_free(&s->arena);
    return status;
}

static struct base_status staged_check(const struct state *s, uint64_t staged)
{
    if (s->staged == staged)
        return BASE_STATUS_OK;
    return base_status_make(BASE_NOT_FOUND,
                            "The database was deleted or replaced meanwhile, or nothing was "
                            "written to its replacement for %d minutes.",
                            TXN_STAGED_IDLE_S / 60);
}

static struct base_bytes new_id(struct state *s)
{
    struct ch_env *env = txn__generations_of(s->client)->env;
    const uint64_t id[2] = { ch_random(env), ch_random(env) };
    return base_bytes_dup(&s->arena, base_bytes(id, sizeof(id)));
}

/* Commits stored keys, if the row `read` has not changed. */
static CH_WAITS struct base_status write_stored(struct state *s, struct base_bytes read,
                                                const struct txn_write *writes, size_t count)
{
    const struct txn_key keys[] = { { .key = TXN__GENERATION_KEY },
                                    { .key = STAGED_KEY },
                                    { .key = read } };
    const struct txn_commit commit = { .read_timestamp = s->read_at,
                                       .read_keys = keys,
                                       .read_key_count = read.len ? 3 : 2,
                                       .writes = writes,
                                       .write_count = count,
                                       .idempotency_id = new_id(s),
                                       .claims_range = s->stages };
    uint64_t at;
    return txn__stored_commit(s->client, s->database, &commit, s->deadline, &at);
}

/* Whether to try again. Each try begins with a read, which fails after the deadline. */
static bool conflicted(struct state *s, struct base_status *status)
{
    if (status->code != BASE_ABORTED)
        return false;
    base_status_free(status);
    base_arena_reset(&s->arena);
    return true;
}

/* ---- staging ---- */

static CH_WAITS struct base_status stage(struct state *s, const char *owner)
{
    uint8_t id[8];
    const struct txn_write writes[] = { { .key.key = STAGED_KEY, .value = base_bytes(id, 8) },
                                        { .key.key = WRITTEN_KEY,
                                          .value = base_bytes_str(owner) } };
    BASE_TRY(state_read(s, 0));
    base_put_be64(id, s->read_at);
    return write_stored(s, BASE_BYTES_EMPTY, writes, 2);
}

struct base_status txn_stage_for(struct txn_client *client, const char *database, const char *owner,
                                 ch_time deadline, uint64_t *staged)
{
    struct state s = { client, database, deadline };
    struct base_status status;
    do
        status = stage(&s, owner);
    while (conflicted(&s, &status));
    *staged = s.read_at;
    return state_end(&s, status);
}

static CH_WAITS struct base_status stage_write(struct state *s, uint64_t staged,
                                               const struct txn_commit *commit)
{
    BASE_TRY(state_read(s, 0));
    BASE_TRY(staged_check(s, staged));
    struct txn_write *writes = txn__commit_map(&s->arena, commit, 0, staged, 1).writes;
    writes[commit->write_count] = (struct txn_write){ .key.key = WRITTEN_KEY, .value = s->owner };
    return write_stored(s, BASE_BYTES_EMPTY, writes, commit->write_count + 1);
}

struct base_status txn_stage_write(struct txn_client *client, const char *database, uint64_t staged,
                                   const struct txn_write *writes, size_t count, ch_time deadline)
{
    struct state s = { client, database, deadline, .stages = true };
    struct base_status status;
    for (size_t i = 0; i < count; i++)
        BASE_ASSERT(writes[i].key.key.len && writes[i].key.key.data[0]);
    do
        status =
            stage_write(&s, staged, &(struct txn_commit){ .writes = writes, .write_count = count });
    while (conflicted(&s, &status));
    return state_end(&s, status);
}

struct base_bytes txn_staged_key(struct base_arena *arena, uint64_t staged, struct base_bytes key)
{
    return txn__stored_key(arena, staged, key);
}

static CH_WAITS struct base_status staged_end(struct state *s, struct base_bytes read)
{
    const struct txn_write deletes[] = { { .key.key = STAGED_KEY, .is_delete = true },
                                         { .key.key = WRITTEN_KEY, .is_delete = true } };
    return write_stored(s, read, deletes, 2);
}

struct base_status txn_unstage(struct txn_client *client, const char *database, const char *owner,
                               ch_time deadline)
{
    struct state s = { client, database, deadline };
    struct base_status status;
    do {
        status = state_read(&s, 0);
        if (!base_failed(status) && s.staged && base_bytes_eq_str(s.owner, owner))
            status = staged_end(&s, BASE_BYTES_EMPTY);
    } while (conflicted(&s, &status));
    return state_end(&s, status);
}

/* ---- replacing ---- */

static bool is_written(const struct txn_commit *commit, struct base_bytes key)
{
    for (size_t i = 0; i < commit->write_count; i++)
        if (base_bytes_eq(commit->writes[i].key.key, key))
            return true;
    return false;
}

/* The notes that a replacement deletes. */
static CH_WAITS struct base_status notes_find(struct state *s, const struct txn_commit *commit,
                                              struct txn_write **deletes, size_t *count)
{
    struct txn_scan scan = { .end = BASE_BYTES_LIT("\1"), .keys_only = true };
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        BASE_TRY(txn__stored_scan(s->client, s->database, s->read_at, &scan, s->deadline, &s->arena,
                                  &page, NULL));
        for (size_t i = 0; i < page.count; i++) {
            struct base_bytes key = page.rows[i].key;
            if (base_bytes_eq(key, TXN__GENERATION_KEY) || base_bytes_eq(key, TXN__RETENTION_KEY) ||
                base_bytes_eq(key, TXN__ENDED_KEY) || is_written(commit, key))
                continue;
            BASE_GROW(&s->arena, *deletes, *count);
            (*deletes)[(*count)++] = (struct txn_write){ .key.key = key, .is_delete = true };
        }
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status replace(struct state *s,
                                           const struct txn_replacement *replacement,
                                           const struct txn_commit *commit)
{
    struct txn_write *deletes = NULL;
    size_t count = 0;
    uint64_t at;
    BASE_TRY(state_read(s, commit->read_timestamp));
    if (replacement->staged)
        BASE_TRY(staged_check(s, replacement->staged));
    BASE_TRY(notes_find(s, commit, &deletes, &count));
    struct txn_generation next = { replacement->staged ? replacement->staged : s->read_at,
                                   replacement->deleted };
    struct txn__mapped mapped = txn__commit_map(&s->arena, commit, s->current, next.id, count + 1);
    mapped.commit.read_timestamp = s->read_at;
    mapped.commit.idempotency_id = new_id(s);
    mapped.commit.frees = true; /* the rows of the generation that ends */
    mapped.reads[mapped.commit.read_key_count++] = (struct txn_key){ .key = STAGED_KEY };
    mapped.writes[mapped.commit.write_count++] = txn__generation_write(&s->arena, next);
    for (size_t i = 0; i < count; i++)
        mapped.writes[mapped.commit.write_count++] = deletes[i];
    return txn__stored_commit(s->client, s->database, &mapped.commit, s->deadline, &at);
}

struct base_status txn_replace(struct txn_client *client, const char *database,
                               const struct txn_replacement *replacement,
                               const struct txn_commit *commit, ch_time deadline)
{
    struct state s = { client, database, deadline };
    struct base_status status;
    do
        status = replace(&s, replacement, commit);
    while (!commit->read_timestamp && conflicted(&s, &status));
    return state_end(&s, status);
}

/* ---- collecting ---- */

/* The first range from `start` on in which no generation is current or staged. False: there is
 * none. Generation 0 has no prefix, and lies behind all others. */
static bool ended_range(struct state *s, struct base_bytes start, struct txn_scan *scan)
{
    const uint64_t live[] = { s->current, s->staged }; /* ascending */
    scan->start = start;
    for (size_t i = 0; i < 2; i++) {
        if (!live[i] || base_bytes_cmp(scan->start, prefix_of(s, live[i] + 1)) >= 0)
            continue;
        scan->end = prefix_of(s, live[i]);
        if (base_bytes_cmp(scan->start, scan->end) < 0)
            return true;
        scan->start = prefix_of(s, live[i] + 1);
    }
    scan->end = s->current ? BASE_BYTES_EMPTY : BASE_BYTES_LIT("\2");
    return !scan->end.len || base_bytes_cmp(scan->start, scan->end) < 0;
}

static CH_WAITS struct base_status idle_staged_end(struct state *s)
{
    if (!s->staged || s->read_at < s->written_at + (uint64_t)TXN_STAGED_IDLE_S * US_A_SECOND)
        return BASE_STATUS_OK;
    return base_status_unless(staged_end(s, WRITTEN_KEY), BASE_ABORTED);
}

static uint64_t generation_of(struct base_bytes key)
{
    return key.len > TXN__PREFIX_BYTES && key.data[0] == 1 ? base_get_be64(key.data + 1) : 0;
}

/* The keys of an ended generation. They reach back to the live one before it, so that the range
 * replaces those of earlier generations. They do not reach ahead, where new ones begin (E4). */
static struct txn_range range_up_to(struct state *s, uint64_t ended)
{
    if (!ended)
        return (struct txn_range){ BASE_BYTES_LIT("\2") };
    uint64_t live = s->current < ended ? s->current : 0;
    return (struct txn_range){ prefix_of(s, live + 1), prefix_of(s, ended + 1) };
}

/* Ends a generation's range if it has the whole page, and more rows follow. */
static CH_WAITS struct base_status end_if_large(struct state *s, const struct txn_page *page,
                                                bool *done)
{
    *done = false;
    if (!page->more || !page->count)
        return BASE_STATUS_OK;
    uint64_t generation = generation_of(page->rows[0].key);
    if (generation != generation_of(page->rows[page->count - 1].key) ||
        (s->staged && s->staged < generation)) /* as after a recovery */
        return BASE_STATUS_OK;
    return base_status_unless(
        txn__ended_add(s->client, s->database, &s->ended, range_up_to(s, generation),
                       (struct txn_key){ .key = STAGED_KEY }, s->deadline, done),
        BASE_ABORTED);
}

static CH_WAITS struct base_status collect(struct state *s, struct base_buf *from)
{
    struct txn_scan scan = { .keys_only = true, .limit = COLLECT_ROWS };
    struct txn_page page;
    uint64_t at;
    bool by_range;
    BASE_TRY(state_read(s, 0));
    BASE_TRY(idle_staged_end(s));
    if (!ended_range(s, from->len ? base_buf_bytes(from) : BASE_BYTES_LIT("\1"), &scan)) {
        base_buf_clear(from);
        return BASE_STATUS_OK;
    }
    if (!txn__ended_narrow(&s->ended, &scan)) {
        base_buf_set(from, scan.end);
        return BASE_STATUS_OK;
    }
    BASE_TRY(txn__stored_scan(s->client, s->database, s->read_at, &scan, s->deadline, &s->arena,
                              &page, NULL));
    BASE_TRY(end_if_large(s, &page, &by_range));
    struct txn_write *deletes = BASE_NEW_ARRAY(&s->arena, struct txn_write, page.count);
    const struct txn_commit commit = { .writes = deletes,
                                       .write_count = page.count,
                                       .idempotency_id = new_id(s) };
    for (size_t i = 0; i < page.count; i++)
        deletes[i] = (struct txn_write){ .key.key = page.rows[i].key, .is_delete = true };
    if (page.count && !by_range)
        BASE_TRY(txn__stored_commit(s->client, s->database, &commit, s->deadline, &at));
    base_buf_set(from, page.more ? page.next : scan.end);
    return BASE_STATUS_OK;
}

struct base_status txn_generations_collect(struct txn_client *client, const char *database,
                                           struct base_buf *from, ch_time deadline, bool *staging)
{
    struct state s = { client, database, deadline };
    struct base_status status = collect(&s, from);
    *staging = s.staged != 0;
    return state_end(&s, status);
}
