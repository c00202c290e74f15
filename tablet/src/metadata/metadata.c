/* metadata.c: see metadata.h.
 *
 * Invariants:
 * 1. What is remembered may be wrong. A server that does not serve a row answers OUT_OF_RANGE and
 *    does nothing. Then the location is forgotten and looked up again.
 * 2. Only METADATA decides which server serves a tablet. */
#include "metadata_int.h"

#include <stdio.h>
#include <stdlib.h>

#include "chassis/sim.h"
#include "chassis/startup.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { SCAN_PAGE = 500 };

struct tab_metadata *tab_metadata_new(struct ch_env *env, struct ch_naming *naming,
                                      const char *cell)
{
    struct tab_metadata *metadata = base_calloc(1, sizeof(*metadata));
    metadata->env = env;
    metadata->naming = naming;
    metadata->peers =
        ch_client_cache_new(env, &(struct ch_client_options){ .no_retry = true, .carried = true });
    metadata->ends = CH_NEVER;
    ch_gate_init(&metadata->writes, env, "METADATA writes");
    metadata->unanswered =
        ch_counter(env, "strata_tablet_metadata_unanswered_total", "", "METADATA writes retried");
    metadata->bytes_read =
        ch_counter(env, "strata_tablet_metadata_read_bytes_total", "", "Bytes read from METADATA");
    snprintf(metadata->root_path, sizeof(metadata->root_path), "/%s/tablet/root", cell);
    snprintf(metadata->locks_path, sizeof(metadata->locks_path), "/%s/locks/tabletserver", cell);
    metadata->servers = ch_name_watch(naming, metadata->locks_path);
    return metadata;
}

void tab_metadata_free(struct tab_metadata *metadata)
{
    if (!metadata)
        return;
    ch_client_cache_free(metadata->peers);
    ch_name_watch_free(metadata->servers);
    tab_places_free(&metadata->known);
    free(metadata);
}

struct ch_client *tab_metadata_peer(struct tab_metadata *metadata, const char *address)
{
    return ch_client_cache_get(metadata->peers, base_bytes_str(address));
}

/* ---- remembered locations ---- */

static void remember(struct tab_metadata *metadata, const Strata__Tablet__V1__TabletMeta *meta)
{
    struct tab_place *place =
        tab_places_put(&metadata->known, meta->table, ch_bytes_of(meta->start),
                       ch_bytes_of(meta->end), ch_random(metadata->env));
    place->tablet = meta->id;
    snprintf(place->address, sizeof(place->address), "%.*s", BASE_FMT(ch_bytes_of(meta->address)));
    snprintf(place->server, sizeof(place->server), "%.*s", BASE_FMT(ch_bytes_of(meta->server)));
}

void tab_metadata_forget(struct tab_metadata *metadata, uint64_t table, struct base_bytes row)
{
    struct tab_place *known = tab_places_find(&metadata->known, table, row);
    if (known) {
        ch_sim_probe(metadata->env, "tablet location forgotten");
        tab_places_drop(&metadata->known, known);
    }
    if (table == TAB_TABLE_METADATA && base_bytes_cmp(row, TAB_META_ROOT_END) < 0)
        metadata->root_known = false;
}

struct base_bytes tab_server_name(struct base_bytes server, uint64_t *epoch)
{
    const uint8_t *at = server.len ? memrchr(server.data, '@', server.len) : NULL;
    *epoch = 0;
    if (!at)
        return BASE_BYTES_EMPTY;
    for (const uint8_t *digit = at + 1; digit < server.data + server.len; digit++)
        *epoch = *epoch * 10 + (uint64_t)(*digit - '0');
    return base_bytes(server.data, (size_t)(at - server.data));
}

static int has_path(const void *path, const void *entry)
{
    return strcmp(path, ((const struct ch_name_entry *)entry)->path);
}

bool tab_metadata_is_dead(struct tab_metadata *metadata, struct base_bytes server)
{
    char path[sizeof(metadata->locks_path) + TAB_SERVER_BYTES];
    size_t count;
    uint64_t epoch;
    struct base_bytes name = tab_server_name(server, &epoch);
    const struct ch_name_entry *lock = ch_name_watch_entries(metadata->servers, &count);
    if (count == 0 || name.len == 0)
        return false;
    snprintf(path, sizeof(path), "%s/%.*s", metadata->locks_path, BASE_FMT(name));
    lock = bsearch(path, lock, count, sizeof(*lock), has_path);
    return lock && (lock->epoch > epoch || (lock->epoch == epoch && !lock->locked));
}

static bool is_dead(struct tab_metadata *metadata, const char *server)
{
    return tab_metadata_is_dead(metadata, base_bytes_str(server));
}

/* ---- the root ---- */

struct base_status tab_metadata_root(struct tab_metadata *metadata, ch_time deadline,
                                     struct base_arena *arena,
                                     Strata__Tablet__V1__TabletMeta **root, uint64_t *version)
{
    struct ch_name_entry entry;
    struct base_status status =
        ch_name_get(metadata->naming, metadata->root_path, deadline, arena, &entry);
    if (base_failed(status))
        return base_status_wrap(status, "root tablet");
    *version = entry.version;
    return tab_meta_decode(entry.value, arena, root);
}

static CH_WAITS struct base_status locate_root(struct tab_metadata *metadata, ch_time deadline,
                                               struct base_arena *arena,
                                               struct tab_location *location)
{
    if (!metadata->root_known || is_dead(metadata, metadata->root_server)) {
        Strata__Tablet__V1__TabletMeta *root;
        uint64_t version;
        struct base_status status = tab_metadata_root(metadata, deadline, arena, &root, &version);
        if (base_failed(status)) {
            if (status.code == BASE_NOT_FOUND)
                status.code = BASE_UNAVAILABLE; /* not made yet */
            return status;
        }
        if (root->address.len == 0)
            return base_status_make(BASE_UNAVAILABLE, "no tabletserver serves the root tablet");
        snprintf(metadata->root_address, sizeof(metadata->root_address), "%.*s",
                 BASE_FMT(ch_bytes_of(root->address)));
        snprintf(metadata->root_server, sizeof(metadata->root_server), "%.*s",
                 BASE_FMT(ch_bytes_of(root->server)));
        metadata->root_tablet = root->id;
        metadata->root_known = true;
        if (is_dead(metadata, metadata->root_server))
            return base_status_make(BASE_UNAVAILABLE, "%s, which served the root tablet, is dead",
                                    metadata->root_server);
    }
    *location =
        (struct tab_location){ .table = TAB_TABLE_METADATA, .tablet = metadata->root_tablet };
    memcpy(location->address, metadata->root_address, sizeof(location->address));
    memcpy(location->server, metadata->root_server, sizeof(location->server));
    location->end = TAB_META_ROOT_END;
    return BASE_STATUS_OK;
}

/* ---- looking up ---- */

/* The tablet that holds the row: the record's own, or the left half of a split that has no row
 * yet. */
static const Strata__Tablet__V1__TabletMeta *holder(const Strata__Tablet__V1__TabletMeta *meta,
                                                    uint64_t table, struct base_bytes row)
{
    for (; meta; meta = meta->left)
        if (meta->table == table &&
            tab_range_holds(ch_bytes_of(meta->start), ch_bytes_of(meta->end), row))
            return meta;
    return NULL;
}

static CH_WAITS struct base_status look_up(struct tab_metadata *metadata, uint64_t table,
                                           struct base_bytes row, ch_time deadline,
                                           struct base_arena *arena)
{
    struct base_buf start = { 0 }, end = { 0 };
    tab_meta_seek_key(&start, table, row);
    tab_meta_table_end(&end, table);
    struct tab_meta_row *rows;
    size_t count = 0;
    struct base_status status = tab_metadata_scan(
        metadata, base_buf_bytes(&start), base_buf_bytes(&end), 1, deadline, arena, &rows, &count);
    Strata__Tablet__V1__TabletMeta *meta = NULL;
    if (!base_failed(status) && count > 0)
        status = tab_meta_decode(rows[0].value, arena, &meta);
    const Strata__Tablet__V1__TabletMeta *found =
        base_failed(status) ? NULL : holder(meta, table, row);
    /* Callers would take NOT_FOUND for "METADATA has no such row". */
    if (!base_failed(status) && !found && table == TAB_TABLE_METADATA)
        status = base_status_make(BASE_UNAVAILABLE, "the root tablet does not name its tablet yet");
    if (!base_failed(status) && !found)
        status = base_status_make(BASE_NOT_FOUND, "no tablet of table %llu holds the row",
                                  (unsigned long long)table);
    if (!base_failed(status) && found->address.len == 0)
        status = base_status_make(BASE_UNAVAILABLE, "no tabletserver serves tablet %llx",
                                  (unsigned long long)found->id);
    if (!base_failed(status))
        remember(metadata, found);
    base_buf_free(&start);
    base_buf_free(&end);
    return status;
}

struct base_status tab_metadata_locate(struct tab_metadata *metadata, uint64_t table,
                                       struct base_bytes row, ch_time deadline,
                                       struct base_arena *arena, struct tab_location *location)
{
    if (table == TAB_TABLE_METADATA) {
        struct base_status status = locate_root(metadata, deadline, arena, location);
        if (base_failed(status) || base_bytes_cmp(row, location->end) < 0)
            return status;
    }
    struct tab_place *known = tab_places_find(&metadata->known, table, row);
    if (!known || is_dead(metadata, known->server)) {
        BASE_TRY(look_up(metadata, table, row, deadline, arena));
        known = tab_places_find(&metadata->known, table, row);
        if (!known)
            return base_status_make(BASE_UNAVAILABLE, "the tablet moved while it was looked up");
        if (is_dead(metadata, known->server))
            return base_status_make(BASE_UNAVAILABLE, "%s, which served tablet %llx, is dead",
                                    known->server, (unsigned long long)known->tablet);
    } else {
        ch_sim_probe(metadata->env, "tablet location cached");
    }
    *location = (struct tab_location){ .table = table, .tablet = known->tablet };
    memcpy(location->address, known->address, sizeof(location->address));
    memcpy(location->server, known->server, sizeof(location->server));
    location->start = base_bytes_dup(arena, base_buf_bytes(&known->start));
    location->end = base_bytes_dup(arena, base_buf_bytes(&known->end));
    return BASE_STATUS_OK;
}

/* ---- rows ---- */

ch_time tab__metadata_patience(ch_time timeout)
{
    return timeout < TAB__METADATA_TIMEOUT_MAX_S * CH_S / 2 ? timeout * 2
                                                            : TAB__METADATA_TIMEOUT_MAX_S * CH_S;
}

bool tab__metadata_again(enum base_code code)
{
    return code == BASE_OUT_OF_RANGE || code == BASE_UNAVAILABLE || code == BASE_CANCELLED ||
           code == BASE_DEADLINE_EXCEEDED || code == BASE_RESOURCE_EXHAUSTED ||
           code == BASE_ABORTED || code == BASE_UNIMPLEMENTED;
}

struct base_status tab__metadata_call(struct tab_metadata *metadata, struct base_bytes key,
                                      const struct ch_method *method, const void *request,
                                      ch_time deadline, struct base_arena *arena, void **reply,
                                      bool *unknown)
{
    struct tab_location location;
    struct base_status status =
        tab_metadata_locate(metadata, TAB_TABLE_METADATA, key, deadline, arena, &location);
    if (!base_failed(status)) {
        struct ch_call_options options = { .deadline = deadline,
                                           .no_retry = true,
                                           .critical = true };
        status = ch_client_call(tab_metadata_peer(metadata, location.address), method, request,
                                &options, arena, reply);
        *unknown = *unknown || options.outcome_unknown;
    }
    if (base_failed(status))
        tab_metadata_forget(metadata, TAB_TABLE_METADATA, key);
    return status;
}

/* For reads: repeats the call until it is answered or the deadline passes. */
static CH_WAITS struct base_status call_holder(struct tab_metadata *metadata, struct base_bytes key,
                                               const struct ch_method *method, const void *request,
                                               ch_time deadline, struct base_arena *arena,
                                               void **reply)
{
    for (ch_time timeout = TAB__METADATA_TIMEOUT_S * CH_S;;
         timeout = tab__metadata_patience(timeout)) {
        ch_time until = ch_in(metadata->env, timeout);
        bool unknown = false;
        struct base_status status =
            tab__metadata_call(metadata, key, method, request, until < deadline ? until : deadline,
                               arena, reply, &unknown);
        if (!base_failed(status))
            return status;
        if (!tab__metadata_again(status.code) || ch_cancelled() ||
            ch_now(metadata->env) >= deadline)
            return base_status_wrap(status, "METADATA");
        base_status_free(&status);
        ch_sleep_until(
            metadata->env,
            ch_in(metadata->env, ch_startup_pause(metadata->env, TAB__METADATA_RETRY_MS * CH_MS)));
    }
}

static void take_row(const Strata__Tablet__V1__MetaRow *from, struct tab_meta_row *row)
{
    *row =
        (struct tab_meta_row){ .key = ch_bytes_of(from->key), .value = ch_bytes_of(from->value) };
    if (from->version.len == TAB_META_VERSION_BYTES)
        memcpy(row->version, from->version.data, TAB_META_VERSION_BYTES);
}

struct base_status tab_metadata_scan(struct tab_metadata *metadata, struct base_bytes start,
                                     struct base_bytes end, size_t limit, ch_time deadline,
                                     struct base_arena *arena, struct tab_meta_row **rows,
                                     size_t *count)
{
    *rows = NULL;
    *count = 0;
    for (;;) {
        Strata__Tablet__V1__MetaScanRequest request = STRATA__TABLET__V1__META_SCAN_REQUEST__INIT;
        request.start = ch_data_of(start);
        request.end = ch_data_of(end);
        request.limit =
            limit && limit - *count < SCAN_PAGE ? (uint32_t)(limit - *count) : SCAN_PAGE;
        Strata__Tablet__V1__MetaScanReply *reply;
        const struct ch_method *method = &strata__tablet__v1__tabletserver__service
                                              .methods[STRATA__TABLET__V1__TABLETSERVER__META_SCAN];
        BASE_TRY(call_holder(metadata, start, method, &request, deadline, arena, (void **)&reply));
        ch_count(metadata->bytes_read, protobuf_c_message_get_packed_size(&reply->base));
        for (size_t i = 0; i < reply->n_rows; i++) {
            BASE_GROW(arena, *rows, *count);
            take_row(reply->rows[i], &(*rows)[(*count)++]);
        }
        if (reply->covered.len == 0 || (limit && *count >= limit))
            return BASE_STATUS_OK;
        start = ch_bytes_of(reply->covered);
    }
}

struct base_status tab_metadata_get(struct tab_metadata *metadata, struct base_bytes key,
                                    ch_time deadline, struct base_arena *arena,
                                    struct tab_meta_row *row)
{
    struct base_buf end = { 0 };
    base_buf_put_bytes(&end, key);
    base_buf_put_u8(&end, 0);
    struct tab_meta_row *rows;
    size_t count;
    struct base_status status =
        tab_metadata_scan(metadata, key, base_buf_bytes(&end), 1, deadline, arena, &rows, &count);
    base_buf_free(&end);
    if (base_failed(status))
        return status;
    if (count == 0)
        return base_status_make(BASE_NOT_FOUND, "METADATA: no such row");
    *row = rows[0];
    return BASE_STATUS_OK;
}
