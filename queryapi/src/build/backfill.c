/* backfill.c: see backfill.h. */
#include "backfill.h"

#include "base/backoff.h"
#include "build.h"
#include "chassis/event.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "checker/partial.h"
#include "entity/rows.h"
#include "index/long_form.h"

enum { BACKFILLS = 3, WAIT_MS_MIN = 5, WAIT_MS_MAX = 500 };

static const struct backfill {
    enum qry_extra extra;
    uint64_t id;
    const char *values; /* for people */
} backfills[BACKFILLS] = {
    { .extra = QRY_USERS, .id = QRY_USERS_INDEX, .values = "users" },
    { .extra = QRY_INNER_KEYS, .id = QRY_INNER_KEYS_INDEX, .values = "keys in entity values" },
    { .extra = QRY_FOREIGN_KEYS,
      .id = QRY_FOREIGN_KEYS_INDEX,
      .values = "keys of other databases" },
};

static const struct backfill *backfill_of(uint64_t id)
{
    for (const struct backfill *b = backfills; b < backfills + BACKFILLS; b++)
        if (b->id == id)
            return b;
    return NULL;
}

static const struct qry_index *state_of(const struct qry_definitions *definitions,
                                        const struct backfill *b)
{
    if (b->extra == QRY_FOREIGN_KEYS)
        return definitions->foreign_keys;
    return b->extra == QRY_USERS ? definitions->users : definitions->inner_keys;
}

unsigned qry_extras_of_level(const struct qry_server *server)
{
    bool has_long_form = ch_cell_level(server->env) >= QRY_FOREIGN_KEYS_LEVEL;
    return QRY_USERS | QRY_INNER_KEYS | (has_long_form ? QRY_FOREIGN_KEYS : 0);
}

/* The level alone does not change the form of foreign keys, because readers must know that form
 * from what is stored. */
unsigned qry_extras_indexed(const struct qry_definitions *definitions)
{
    return QRY_USERS | QRY_INNER_KEYS | (definitions->foreign_keys ? QRY_FOREIGN_KEYS : 0);
}

/* ---- beginning ---- */

/* ABORTED: the definitions have changed meanwhile. */
static CH_WAITS struct base_status store_building(struct qry_request *request,
                                                  const struct backfill *b)
{
    struct qry_index building = { .id = b->id, .state = QRY_INDEX_BUILDING };
    struct qry_definitions *definitions;
    BASE_TRY(qry_catalog_reload(request, &definitions));
    struct base_status status = BASE_STATUS_OK;
    const struct qry_index *state = state_of(definitions, b);
    if (!state || state->state == QRY_INDEX_FAILED)
        status = qry_definitions_store(request, definitions, &building, 1);
    qry_definitions_drop(definitions);
    return status;
}

static CH_WAITS struct base_status begin(struct qry_request *request, const struct backfill *b)
{
    struct base_status status;
    int tries = 0;
    BASE_TRY(qry_builds_add(request));
    do
        status = store_building(request, b);
    while (qry_try_again(request->server->env, &status, &tries));
    BASE_TRY(status);
    BASE_TRY(qry_builds_add(request));
    return qry_builds_begin(request->server, request->database);
}

struct base_status qry_backfills_offer(struct qry_request *request,
                                       const struct qry_definitions *definitions, unsigned extras)
{
    extras &= qry_extras_of_level(request->server);
    for (const struct backfill *b = backfills; b < backfills + BACKFILLS; b++)
        if ((extras & b->extra) && !state_of(definitions, b))
            BASE_TRY(begin(request, b));
    return BASE_STATUS_OK;
}

/* ---- new databases ---- */

/* The rows that a new database lacks (entity/rows.h). Index rows count even without an entity,
 * because 1.3.0 leaves stale ones. The mark counts because a restore by 1.2.0 lets clients write
 * before it brings its entities. */
enum { NEW_RANGES = 3 };
static void put_new_ranges(struct txn_range out[NEW_RANGES], struct base_arena *arena)
{
    out[0] = (struct txn_range){ .start = BASE_BYTES_LIT("C"), .end = BASE_BYTES_LIT("L") };
    out[1] = (struct txn_range){ .start = BASE_BYTES_LIT("P"), .end = BASE_BYTES_LIT("Q") };
    out[2] =
        (struct txn_range){ .start = QRY_MARK_ROW, .end = qry_prefix_end(arena, QRY_MARK_ROW) };
}

/* A commit waits for this search, so it gives up among very many deleted rows. */
static CH_WAITS struct base_status find_contents(struct qry_database d, uint64_t timestamp,
                                                 enum qry_contents *contents)
{
    enum { PAGES_MAX = 16 };
    struct txn_range ranges[NEW_RANGES];
    size_t pages = 0;
    put_new_ranges(ranges, d.arena);
    *contents = QRY_CONTENTS_OCCUPIED;
    for (size_t i = 0; i < NEW_RANGES; i++) {
        struct txn_scan scan = {
            .start = ranges[i].start, .end = ranges[i].end, .keys_only = true, .limit = 1
        };
        for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
            BASE_TRY(txn_scan(d.txn, d.name, timestamp, &scan, d.deadline, d.arena, &page));
            if (page.count > 0 || (page.more && ++pages == PAGES_MAX))
                return BASE_STATUS_OK;
        }
    }
    *contents = QRY_CONTENTS_NONE;
    return BASE_STATUS_OK;
}

/* The first commit changes the definitions, which would abort all open transactions that cannot
 * advance. None can in a sharded database, where the txlayer refuses even a refresh of no reads. */
static CH_WAITS bool transactions_can_advance(struct qry_database d, uint64_t timestamp)
{
    const struct txn_locker nobody = { 0 };
    const struct txn_lock nothing = { .locker = &nobody };
    return base_status_drop(
               txn_refresh(d.txn, d.name, &nothing, timestamp, timestamp, d.deadline)) == BASE_OK;
}

/* A damaged row must not keep clients from writing others, so a failure only means no. */
bool qry_is_new(struct qry_request *request, struct qry_definitions *definitions,
                uint64_t timestamp)
{
    enum qry_contents contents;
    if (!qry_may_be_new(request->server, definitions) ||
        base_status_drop(find_contents(qry_database_of(request), timestamp, &contents)) != BASE_OK)
        return false;
    definitions->contents = contents;
    if (contents != QRY_CONTENTS_NONE ||
        !transactions_can_advance(qry_database_of(request), timestamp))
        return false;
    ch_sim_probe(request->server->env, "queryapi new database needs no backfill");
    return true;
}

static struct txn_write ready_row(struct base_bytes key, uint64_t id, struct base_arena *arena)
{
    const struct qry_index ready = { .id = id, .state = QRY_INDEX_READY };
    return (struct txn_write){
        .key.key = key, .value = ch_proto_bytes(arena, &qry_index_to_proto(&ready, arena)->base)
    };
}

void qry_backfills_spare(struct txn_commit *commit, unsigned extras, struct base_arena *arena)
{
    BASE_ASSERT((extras & QRY_USERS) && (extras & QRY_INNER_KEYS));
    struct txn_range *ranges =
        BASE_NEW_ARRAY(arena, struct txn_range, commit->read_range_count + NEW_RANGES);
    struct txn_write *writes =
        BASE_NEW_ARRAY(arena, struct txn_write, commit->write_count + BACKFILLS);
    for (size_t i = 0; i < commit->read_range_count; i++)
        ranges[i] = commit->read_ranges[i];
    put_new_ranges(ranges + commit->read_range_count, arena);
    commit->read_ranges = ranges;
    commit->read_range_count += NEW_RANGES;
    memcpy(writes, commit->writes, commit->write_count * sizeof(*writes));
    writes[commit->write_count++] =
        (struct txn_write){ .key = qry_version_key(), .value = QRY_VERSION_KEYS_READY };
    writes[commit->write_count++] = ready_row(QRY_USERS_ROW, QRY_USERS_INDEX, arena);
    if (extras & QRY_FOREIGN_KEYS)
        writes[commit->write_count++] =
            ready_row(QRY_FOREIGN_KEYS_ROW, QRY_FOREIGN_KEYS_INDEX, arena);
    commit->writes = writes;
}

/* ---- queries ---- */

/* *ready_at: a timestamp at which it is ready. */
static CH_WAITS struct base_status wait_for(struct qry_request *request, const struct backfill *b,
                                            uint64_t *ready_at)
{
    struct ch_env *env = request->server->env;
    for (unsigned retries = 0;; retries++) {
        struct qry_definitions *definitions;
        struct base_status status = BASE_STATUS_OK;
        BASE_TRY(qry_catalog_reload(request, &definitions));
        const struct qry_index *state = state_of(definitions, b);
        bool building = state && state->state == QRY_INDEX_BUILDING;
        if (!state)
            status = base_status_make(BASE_ABORTED, "the database has been deleted or replaced");
        else if (state->state == QRY_INDEX_FAILED)
            status = base_status_make(BASE_FAILED_PRECONDITION,
                                      "the stored %s cannot be indexed: %.*s. Change that "
                                      "entity, and query again.",
                                      b->values, BASE_FMT(state->failure));
        *ready_at = definitions->read_at;
        qry_definitions_drop(definitions);
        if (!building)
            return status;
        BASE_TRY(qry_builds_expect(request));
        ch_time wake = ch_in(env, base_backoff(WAIT_MS_MIN, WAIT_MS_MAX, retries) * CH_MS);
        enum ch_outcome outcome =
            ch_sleep_until(env, wake < request->deadline ? wake : request->deadline);
        if (outcome == CH_CANCELLED || wake >= request->deadline)
            return ch_outcome_status(outcome,
                                     base_arena_printf(request->arena,
                                                       "wait for the indexing of %s, which goes on",
                                                       b->values));
    }
}

/* The backfill is not ready in the read's snapshot, whose definitions these are. The database may
 * have all rows nevertheless, if 1.4.0 began it. That is verified for a read that cannot move, and
 * for an empty database, which a backfill would create. */
static CH_WAITS struct base_status catch_up(struct qry_request *request, struct qry_read *read,
                                            struct qry_definitions *definitions,
                                            const struct backfill *b)
{
    bool writes = read->in_transaction && !read->hold.read_only;
    enum qry_snapshot_rows rows = QRY_SNAPSHOT_UNKNOWN;
    uint64_t ready_at;
    const struct qry_index *state = state_of(definitions, b);
    if (!state && b->extra == QRY_FOREIGN_KEYS)
        BASE_TRY(ch_level_needed(request->server->env, QRY_FOREIGN_KEYS_LEVEL,
                                 "a filter on a key of another database"));
    struct qry_definitions as_if_ready = *definitions; /* which demand the rows that it needs */
    as_if_ready.complete |= b->extra;
    if (!writes && (!state || read->in_transaction || read->at_given_time))
        BASE_TRY(qry_check_small(qry_database_of(request), &as_if_ready, read->timestamp, &rows));
    if (rows == QRY_SNAPSHOT_EMPTY || (rows == QRY_SNAPSHOT_COMPLETE && read->at_given_time))
        return BASE_STATUS_OK;
    if (read->at_given_time)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "The %s were not indexed yet at this read_time. Query without one.",
                                b->values);
    if (!state ||
        state->state != QRY_INDEX_BUILDING) /* to begin again would erase the checkpoint */
        BASE_TRY(begin(request, b));
    BASE_TRY(wait_for(request, b, &ready_at));
    if (!read->in_transaction)
        read->timestamp = ready_at;
    if (!read->in_transaction || rows == QRY_SNAPSHOT_COMPLETE)
        return BASE_STATUS_OK;
    if (writes)
        read->newer = ready_at;
    return base_status_make(BASE_ABORTED,
                            "The %s were indexed for a query of this transaction; begin it again, "
                            "and not at an earlier read_time.",
                            b->values);
}

struct base_status qry_definitions_of_read(struct qry_request *request, struct qry_read *read,
                                           struct qry_definitions **out)
{
    struct qry_definitions *definitions;
    uint64_t version;
    BASE_TRY(qry_read_version(request, read, &version));
    BASE_TRY(qry_catalog_get(request, &definitions));
    if (definitions->version != version && definitions->read_at < read->timestamp) {
        qry_definitions_drop(definitions);
        BASE_TRY(qry_catalog_reload(request, &definitions));
    }
    if (definitions->version != version) {
        qry_definitions_drop(definitions);
        BASE_TRY(qry_definitions_read(request->server->txn, request->database, read->timestamp,
                                      request->deadline, &definitions));
    }
    *out = definitions;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status need(struct qry_request *request, struct qry_read *read,
                                        const struct backfill *b)
{
    struct qry_definitions *definitions;
    BASE_TRY(qry_definitions_of_read(request, read, &definitions));
    struct base_status status =
        definitions->complete & b->extra ? BASE_STATUS_OK : catch_up(request, read, definitions, b);
    qry_definitions_drop(definitions);
    return status;
}

static CH_WAITS struct base_status refuse_overflow(struct qry_request *request,
                                                   struct qry_read *read,
                                                   struct base_bytes name_space,
                                                   struct base_bytes kind)
{
    struct base_arena *arena = request->arena;
    struct base_buf buffer = { 0 };
    qry_key *key;
    qry_put_property_prefix(&buffer, name_space, kind, QRY_OVERFLOW_PROPERTY);
    qry_put_value(&buffer, qry_value_new(arena, VALUE(NULL_VALUE)));
    struct base_bytes prefix = base_buf_keep(arena, &buffer);
    struct txn_scan scan = { prefix, qry_prefix_end(arena, prefix), .keys_only = true, .limit = 1 };
    struct txn_page page = { .more = true };
    for (; page.more && page.count == 0; txn_scan_advance(&scan, &page))
        BASE_TRY(qry_read_scan(request, read, &scan, arena, &page));
    if (page.count == 0)
        return BASE_STATUS_OK;
    struct base_bytes row = page.rows[0].key;
    if (!qry_take_path(base_bytes(row.data + prefix.len, row.len - prefix.len), NULL, arena, &key))
        return base_status_make(BASE_DATA_LOSS, "an index row has no path");
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "The keys in the entity values of %s are too many or too long to be "
                            "indexed. Exclude those values from indexes, and query again.",
                            qry_key_show(arena, key));
}

struct base_status qry_backfills_need(struct qry_request *request, struct qry_read *read,
                                      unsigned extras, struct base_bytes name_space,
                                      struct base_bytes kind)
{
    for (const struct backfill *b = backfills; b < backfills + BACKFILLS; b++)
        if (extras & b->extra)
            BASE_TRY(need(request, read, b));
    return extras & QRY_INNER_KEYS ? refuse_overflow(request, read, name_space, kind)
                                   : BASE_STATUS_OK;
}

/* ---- builds ---- */

bool qry_is_backfill(uint64_t id)
{
    return backfill_of(id) != NULL;
}

const struct qry_index *qry_backfill_next(const struct qry_definitions *definitions)
{
    for (const struct backfill *b = backfills; b < backfills + BACKFILLS; b++) {
        const struct qry_index *state = state_of(definitions, b);
        if (state && state->state == QRY_INDEX_BUILDING)
            return state;
    }
    return NULL;
}

const struct qry_index *qry_backfill_find(const struct qry_definitions *definitions,
                                          const struct qry_index *of)
{
    const struct backfill *b = backfill_of(of->id);
    const struct qry_index *state = b ? state_of(definitions, b) : NULL;
    return state && state->since == of->since ? state : NULL;
}

struct base_status qry_entries_to_build(const struct qry_definitions *definitions,
                                        const uint64_t *ids, size_t id_count,
                                        const qry_entity *entity, struct base_arena *arena,
                                        struct qry_entries *out)
{
    const struct backfill *b = backfill_of(ids[0]);
    const struct qry_index *indexes = definitions->indexes;
    unsigned extras = qry_extras_indexed(definitions);
    if (b)
        BASE_TRY(qry_entries_of_extra(entity, b->extra, extras, indexes, definitions->count, arena,
                                      out));
    else
        BASE_TRY(qry_entries_of_index(entity, extras, indexes, definitions->count, ids, id_count,
                                      arena, out));
    /* Every build writes the long form. It converts the entity's other rows too, because a join of
     * two indexes would miss an entity that had a different form in each. */
    if (qry_foreign_form_of(definitions) == QRY_FOREIGN_MIXED &&
        (out->count > 0 || ids[0] == QRY_FOREIGN_KEYS_INDEX))
        return qry_entries_add_long_form(entity, indexes, definitions->count, arena, out);
    return BASE_STATUS_OK;
}

/* The walk and the commits beside it have rewritten every row that is not stale. The walk has ended
 * at the letter behind the entities' rows, so that letter leads the position of this step. */
struct base_status qry_backfill_clean(struct build *b, const struct qry_index *backfill, bool *done)
{
    struct qry_run run = { { b->request.server->env, b->request.server->txn } };
    struct base_buf from = { 0 }, *next = &b->progress.next;
    if (backfill->id != QRY_INNER_KEYS_INDEX)
        return BASE_STATUS_OK;
    base_buf_put(&from, next->data + 1, next->len - 1);
    struct base_status status =
        qry_run_end(&run, qry_repair_inner_keys(&run, b->database, backfill->since, &from));
    if (!base_failed(status)) {
        *done = from.len == 0;
        next->len = 1;
        base_buf_put_bytes(next, base_buf_bytes(&from));
        qry_build_advance(b, 0);
    }
    base_buf_free(&from);
    return status;
}

void qry_backfill_tell(const struct qry_request *request, uint64_t id, const char *failure)
{
    ch_event(request->server->env, failure ? CH_LOG_WARN : CH_LOG_INFO, "the %s of %s %s%s",
             backfill_of(id)->values, request->database,
             failure ? "cannot be indexed: " : "are indexed", failure ? failure : "");
}
