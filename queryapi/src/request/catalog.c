/* catalog.c: see catalog.h. */
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "base/codec.h"
#include "chassis/version.h"
#include "queryapi/ended_ids.h"
#include "server.h"

struct qry_catalog_entry {
    char *database;
    struct qry_definitions *definitions;
    ch_time doubt_at; /* see qry_catalog_may_have_changed */
    UT_hash_handle hh;
};

static const uint8_t index_rows[] = { 'M', 'X' };

struct txn_key qry_version_key(void)
{
    return (struct txn_key){ .key = QRY_VERSION_ROW };
}

uint64_t qry_version_of(const struct txn_value *value)
{
    return value->found ? value->timestamp : 0;
}

static struct txn_key index_key(uint64_t id, struct base_arena *arena)
{
    if (id == QRY_FOREIGN_KEYS_INDEX)
        return (struct txn_key){ .key = QRY_FOREIGN_KEYS_ROW };
    uint8_t *key = base_arena_alloc(arena, 10);
    memcpy(key, index_rows, 2);
    base_put_be64(key + 2, id);
    return (struct txn_key){ .key = base_bytes(key, 10) };
}

void qry_definitions_drop(struct qry_definitions *definitions)
{
    if (!definitions || --definitions->refs > 0)
        return;
    base_arena_free(&definitions->arena);
    free(definitions);
}

static void forget(struct qry_catalog *catalog, struct qry_catalog_entry *entry)
{
    HASH_DEL(catalog->all, entry);
    catalog->bytes -= entry->definitions->arena.bytes;
    qry_definitions_drop(entry->definitions);
    free(entry->database);
    free(entry);
}

void qry_catalog_free(struct qry_catalog *catalog)
{
    struct qry_catalog_entry *entry, *next;
    HASH_ITER(hh, catalog->all, entry, next)
    {
        forget(catalog, entry);
    }
}

size_t qry_catalog_unfinished(const struct qry_catalog *catalog, struct base_arena *arena,
                              const char **databases, size_t max)
{
    size_t count = 0;
    for (struct qry_catalog_entry *entry = catalog->all; entry && count < max;
         entry = entry->hh.next) {
        bool any = false;
        for (size_t i = 0; i < entry->definitions->count; i++)
            any = any || qry_index_is_unfinished(&entry->definitions->indexes[i]);
        if (any)
            databases[count++] = base_arena_strdup(arena, entry->database);
    }
    return count;
}

static struct base_status take_backfill(struct qry_definitions *definitions,
                                        const struct txn_row *row, uint64_t id,
                                        enum qry_extra extra, const struct qry_index **out)
{
    ProtobufCMessage *message;
    BASE_TRY(ch_proto_decode(&strata__queryapi__v1__index__descriptor,
                             base_bytes_dup(&definitions->arena, row->value), &definitions->arena,
                             &message));
    const qry_index_proto *in = (const qry_index_proto *)message;
    struct qry_index *state = BASE_NEW(&definitions->arena, struct qry_index);
    *state = (struct qry_index){ .id = id,
                                 .state = in->ready         ? QRY_INDEX_READY
                                          : in->failure.len ? QRY_INDEX_FAILED
                                                            : QRY_INDEX_BUILDING,
                                 .since = row->timestamp,
                                 .failure = ch_bytes_of(in->failure) };
    *out = state;
    definitions->complete |= in->ready ? extra : 0;
    return BASE_STATUS_OK;
}

static void take_inner_keys(struct qry_definitions *definitions, struct base_bytes version)
{
    struct qry_index keys = { .id = QRY_INNER_KEYS_INDEX, .state = QRY_INDEX_READY };
    struct base_bytes mark;
    if (base_bytes_eq(version, QRY_VERSION_KEYS_READY)) {
        definitions->complete |= QRY_INNER_KEYS;
    } else if (base_take_bytes(&version, QRY_VERSION_KEYS_BEGUN.len, &mark) &&
               base_bytes_eq(mark, QRY_VERSION_KEYS_BEGUN) &&
               base_take_be64(&version, &keys.since)) {
        keys.state = version.len ? QRY_INDEX_FAILED : QRY_INDEX_BUILDING;
        keys.failure = base_bytes_dup(&definitions->arena, version);
    } else {
        return;
    }
    definitions->inner_keys = base_arena_memdup(&definitions->arena, &keys, sizeof(keys));
}

static struct base_bytes version_value(const struct qry_index *inner_keys, struct base_arena *arena)
{
    enum { FAILURE_MAX = 600 }; /* bytes, because every commit reads the row */
    struct base_buf value = { 0 };
    if (!inner_keys || inner_keys->state == QRY_INDEX_READY)
        return inner_keys ? QRY_VERSION_KEYS_READY : QRY_VERSION_PLAIN;
    base_buf_put_bytes(&value, QRY_VERSION_KEYS_BEGUN);
    base_buf_put_be64(&value, inner_keys->since);
    base_buf_put(&value, inner_keys->failure.data, MIN(inner_keys->failure.len, FAILURE_MAX));
    return base_buf_keep(arena, &value);
}

static struct base_status take_row(struct qry_definitions *definitions, const struct txn_row *row)
{
    ProtobufCMessage *message;
    if (base_bytes_eq(row->key, QRY_VERSION_ROW)) {
        definitions->version = row->timestamp;
        definitions->filling = base_bytes_eq(row->value, QRY_VERSION_FILLING);
        take_inner_keys(definitions, row->value);
        return BASE_STATUS_OK;
    }
    if (base_bytes_eq(row->key, QRY_SETTINGS_ROW)) {
        BASE_TRY(ch_proto_decode(&strata__queryapi__v1__settings__descriptor,
                                 base_bytes_dup(&definitions->arena, row->value),
                                 &definitions->arena, &message));
        definitions->settings = (const qry_settings *)message;
        return BASE_STATUS_OK;
    }
    if (base_bytes_eq(row->key, QRY_USERS_ROW))
        return take_backfill(definitions, row, QRY_USERS_INDEX, QRY_USERS, &definitions->users);
    if (base_bytes_eq(row->key, QRY_FOREIGN_KEYS_ROW))
        return take_backfill(definitions, row, QRY_FOREIGN_KEYS_INDEX, QRY_FOREIGN_KEYS,
                             &definitions->foreign_keys);
    if (definitions->count == QRY_INDEXES_MAX)
        return base_status_make(BASE_DATA_LOSS, "more than %d indexes are stored", QRY_INDEXES_MAX);
    BASE_GROW(&definitions->arena, definitions->indexes, definitions->count);
    struct qry_index *index = &definitions->indexes[definitions->count++];
    BASE_TRY(ch_proto_decode(&strata__queryapi__v1__index__descriptor,
                             base_bytes_dup(&definitions->arena, row->value), &definitions->arena,
                             &message));
    BASE_TRY(qry_index_of_proto((qry_index_proto *)message, &definitions->arena, index));
    index->since = row->timestamp;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status load(struct txn_client *txn, const char *database,
                                        ch_time deadline, struct base_arena *pages,
                                        struct qry_definitions *definitions)
{
    struct txn_scan scan = { .start = QRY_FOREIGN_KEYS_ROW, .end = QRY_DEFINITIONS_END };
    struct txn_page page = { .more = true };
    struct qry_database d = { .txn = txn, .name = database, .deadline = deadline, .arena = pages };
    scan.common = txn_ended_key().key;
    definitions->settings =
        CH_MESSAGE(&definitions->arena, qry_settings, strata__queryapi__v1__settings);
    while (page.more) {
        BASE_TRY(txn_scan(txn, database, definitions->read_at, &scan, deadline, pages, &page));
        BASE_TRY(qry_ended_ids_fail(d, &page));
        for (size_t i = 0; i < page.count; i++)
            BASE_TRY(take_row(definitions, &page.rows[i]));
        definitions->read_at = page.read_at;
        txn_scan_advance(&scan, &page);
    }
    return BASE_STATUS_OK;
}

/* Keeps the newer of what is cached and what was loaded. */
static struct qry_definitions *keep(struct qry_catalog *catalog, const char *database,
                                    struct qry_definitions *loaded)
{
    struct qry_catalog_entry *entry;
    HASH_FIND_STR(catalog->all, database, entry);
    if (entry && entry->definitions->read_at > loaded->read_at) {
        qry_definitions_drop(loaded);
        return entry->definitions;
    }
    if (entry)
        forget(catalog, entry);
    catalog->bytes += loaded->arena.bytes;
    while (catalog->all &&
           (HASH_COUNT(catalog->all) >= QRY_CATALOG_MAX || catalog->bytes > QRY_CATALOG_BYTES_MAX))
        forget(catalog, catalog->all); /* the one that was loaded first */
    entry = base_calloc(1, sizeof(*entry));
    entry->database = base_strdup(database);
    entry->definitions = loaded;
    HASH_ADD_KEYPTR(hh, catalog->all, entry->database, strlen(entry->database), entry);
    return loaded;
}

struct base_status qry_definitions_read(struct txn_client *txn, const char *database,
                                        uint64_t timestamp, ch_time deadline,
                                        struct qry_definitions **definitions)
{
    struct qry_definitions *loaded = base_calloc(1, sizeof(*loaded));
    loaded->refs = 1;
    loaded->read_at = timestamp;
    struct base_arena pages = { 0 }; /* not the request's: one that waits loads again and again */
    struct base_status status = load(txn, database, deadline, &pages, loaded);
    base_arena_free(&pages);
    if (base_failed(status)) {
        qry_definitions_drop(loaded);
        return base_status_wrap(status, "index definitions of %s", database);
    }
    *definitions = loaded;
    return status;
}

struct base_status qry_definitions_of_rows(const struct txn_write *rows, size_t count,
                                           struct qry_definitions **definitions)
{
    struct qry_definitions *made = base_calloc(1, sizeof(*made));
    struct base_status status = BASE_STATUS_OK;
    made->refs = 1;
    made->settings = CH_MESSAGE(&made->arena, qry_settings, strata__queryapi__v1__settings);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        const struct txn_row row = { .key = rows[i].key.key, .value = rows[i].value };
        if (base_bytes_cmp(row.key, QRY_FOREIGN_KEYS_ROW) >= 0 &&
            base_bytes_cmp(row.key, QRY_DEFINITIONS_END) < 0)
            status = take_row(made, &row);
    }
    if (base_failed(status))
        qry_definitions_drop(made);
    else
        *definitions = made;
    return status;
}

struct base_status qry_catalog_reload(struct qry_request *request,
                                      struct qry_definitions **definitions)
{
    struct qry_definitions *loaded;
    BASE_TRY(qry_definitions_read(request->server->txn, request->database, 0, request->deadline,
                                  &loaded));
    *definitions = keep(&request->server->catalog, request->database, loaded);
    (*definitions)->refs++;
    return BASE_STATUS_OK;
}

struct base_status qry_catalog_get(struct qry_request *request,
                                   struct qry_definitions **definitions)
{
    struct qry_catalog_entry *entry;
    HASH_FIND_STR(request->server->catalog.all, request->database, entry);
    if (!entry)
        return qry_catalog_reload(request, definitions);
    *definitions = entry->definitions;
    (*definitions)->refs++;
    return BASE_STATUS_OK;
}

/* ---- changes ---- */

bool qry_may_be_new(const struct qry_server *server, const struct qry_definitions *definitions)
{
    uint32_t level = ch_cell_level(server->env);
    unsigned all =
        QRY_USERS | QRY_INNER_KEYS | (level >= QRY_FOREIGN_KEYS_LEVEL ? QRY_FOREIGN_KEYS : 0);
    return (all & ~definitions->complete) && !definitions->filling &&
           definitions->contents != QRY_CONTENTS_OCCUPIED;
}

static bool is_building(const struct qry_index *backfill)
{
    return backfill && backfill->state == QRY_INDEX_BUILDING;
}

bool qry_catalog_may_have_changed(const struct qry_request *request, uint64_t timestamp)
{
    enum { DOUBT_MS = 50 };
    struct qry_catalog_entry *entry;
    ch_time now = ch_now(request->server->env);
    HASH_FIND_STR(request->server->catalog.all, request->database, entry);
    bool may = !entry || entry->definitions->version > timestamp ||
               qry_may_be_new(request->server, entry->definitions) ||
               is_building(entry->definitions->inner_keys) ||
               is_building(entry->definitions->foreign_keys);
    for (size_t i = 0; !may && i < entry->definitions->count; i++)
        may = entry->definitions->indexes[i].state == QRY_INDEX_BUILDING;
    if (may || now < entry->doubt_at)
        return may;
    entry->doubt_at = now + DOUBT_MS * CH_MS;
    return true;
}

static bool has_stayed(const struct qry_definitions *old, const struct qry_definitions *new)
{
    bool kept =
        !old->filling && !new->filling &&ch_proto_equal(&old->settings->base, &new->settings->base);
    if (old->complete & ~new->complete)
        return false;
    for (size_t i = 0; kept && i < old->count; i++) {
        const struct qry_index *index = &old->indexes[i];
        kept = index->state != QRY_INDEX_READY;
        for (size_t k = 0; !kept && k < new->count; k++) /* `since` changes with the state */
            kept = new->indexes[k].id == index->id &&new->indexes[k].since == index->since;
    }
    return kept;
}

bool qry_definitions_have_stayed(struct qry_request *request, uint64_t from, uint64_t to)
{
    struct txn_client *txn = request->server->txn;
    struct qry_definitions *old = NULL, *new = NULL;
    struct base_status status =
        qry_definitions_read(txn, request->database, from, request->deadline, &old);
    if (!base_failed(status))
        status = qry_definitions_read(txn, request->database, to, request->deadline, &new);
    bool stayed = base_status_drop(status) == BASE_OK && has_stayed(old, new);
    qry_definitions_drop(old);
    qry_definitions_drop(new);
    return stayed;
}

struct base_status qry_write_check(const struct qry_request *request,
                                   const struct qry_definitions *definitions)
{
    return definitions->filling ? qry_database_ask(qry_database_of(request), QRY_DO_WRITE, 0, NULL)
                                : BASE_STATUS_OK;
}

/* Every commit loads the definitions. So a row that cannot be loaded would end all writing to its
 * database, and also the request that could remove the row. */
static struct base_status check_loadable(const struct txn_write *write)
{
    struct qry_definitions trial = { 0 };
    struct txn_row row = { write->key.key, write->value };
    struct base_status status = take_row(&trial, &row);
    base_arena_free(&trial.arena);
    return status;
}

bool qry_defines_index(const struct txn_write *row)
{
    return base_bytes_starts_with(row->key.key, base_bytes(index_rows, sizeof(index_rows))) &&
           base_status_drop(check_loadable(row)) == BASE_OK;
}

/* Makes the definitions' next version: `writes` has room for the version row after its `count`. */
static CH_WAITS struct base_status store(struct qry_request *request,
                                         const struct qry_definitions *definitions,
                                         const struct qry_index *inner_keys,
                                         struct txn_write *writes, size_t count, bool frees)
{
    struct txn_key version = qry_version_key();
    BASE_TRY(qry_write_check(request, definitions));
    for (size_t i = 0; i < count; i++)
        BASE_TRY(check_loadable(&writes[i]));
    writes[count] =
        (struct txn_write){ .key = version, .value = version_value(inner_keys, request->arena) };
    struct txn_commit commit = { .read_timestamp = definitions->read_at,
                                 .read_keys = &version,
                                 .read_key_count = 1,
                                 .writes = writes,
                                 .write_count = count + 1,
                                 .frees = frees,
                                 .generation = request->generation };
    return qry_write(request->server, request->database, commit, request->deadline);
}

struct base_status qry_definitions_store(struct qry_request *request,
                                         const struct qry_definitions *definitions,
                                         const struct qry_index *indexes, size_t count)
{
    struct base_arena *arena = request->arena;
    struct txn_write *writes = BASE_NEW_ARRAY(arena, struct txn_write, count + 1);
    if (count == 1 && indexes->id == QRY_INNER_KEYS_INDEX) {
        struct qry_index keys = *indexes;
        keys.since = definitions->read_at;
        return store(request, definitions, &keys, writes, 0, false);
    }
    for (size_t i = 0; i < count; i++)
        writes[i] = (struct txn_write){
            .key = index_key(indexes[i].id, arena),
            .value = ch_proto_bytes(arena, &qry_index_to_proto(&indexes[i], arena)->base),
            .is_delete = indexes[i].state == QRY_INDEX_GONE,
        };
    bool frees =
        count == 1 && (indexes->state == QRY_INDEX_DELETING || indexes->state == QRY_INDEX_GONE);
    return store(request, definitions, definitions->inner_keys, writes, count, frees);
}

struct base_status qry_settings_store(struct qry_request *request,
                                      const struct qry_definitions *definitions,
                                      const qry_settings *settings)
{
    struct txn_write writes[2] = { { .key = { .key = QRY_SETTINGS_ROW },
                                     .value = ch_proto_bytes(request->arena, &settings->base) } };
    return store(request, definitions, definitions->inner_keys, writes, 1, request->frees);
}

struct base_status qry_definitions_rewrite(struct qry_request *request, struct txn_commit *commit)
{
    struct txn_scan scan = { .start = QRY_FOREIGN_KEYS_ROW, .end = QRY_DEFINITIONS_END };
    struct txn_key *version = BASE_NEW_ARRAY(request->arena, struct txn_key, 1);
    struct txn_write *writes = NULL;
    struct txn_page page = { .more = true };
    size_t count = 0;
    *version = qry_version_key();
    for (; page.more; txn_scan_advance(&scan, &page)) {
        BASE_TRY(txn_scan(request->server->txn, request->database, page.read_at, &scan,
                          request->deadline, request->arena, &page));
        for (size_t i = 0; i < page.count; i++) {
            BASE_GROW(request->arena, writes, count);
            writes[count++] =
                (struct txn_write){ .key.key = page.rows[i].key, .value = page.rows[i].value };
            if (base_bytes_eq(page.rows[i].key, QRY_VERSION_ROW) &&
                !base_bytes_eq(page.rows[i].value, QRY_VERSION_KEYS_READY))
                writes[count - 1].value = QRY_VERSION_PLAIN;
        }
    }
    *commit = (struct txn_commit){ .read_timestamp = page.read_at,
                                   .read_keys = version,
                                   .read_key_count = 1,
                                   .writes = writes,
                                   .write_count = count };
    return BASE_STATUS_OK;
}
