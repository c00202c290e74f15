/* whole.c: what a reader of everything needs besides scans: the names of all databases, their
 * retention, and a hold on old versions. The hold is a lock below "/ZONE/locks/txlayer/held/",
 * whose value is a timestamp; txservers look for such locks before they prune (holds.c). A lasting
 * hold is a plain name below "lasting/" there, whose value is a timestamp, a space and a note. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/codec.h"
#include "client_int.h"
#include "txlayer/listing.h"

enum { PAUSE_MS = 100, PAGE_MS = 10000, HOLD_SHARD_S = 10, HOLD_READ_S = 5 };

/* ---- databases ---- */

static bool is_unavailable(const struct base_status *status)
{
    return status->code == BASE_UNAVAILABLE || status->code == BASE_DEADLINE_EXCEEDED;
}

/* Asks a shard's leader for a page of names. Another server names the leader. */
static CH_WAITS struct base_status ask_leader(struct txn_client *client,
                                              Strata__Txlayer__V1__ListDatabasesRequest *request,
                                              ch_time deadline, struct base_arena *arena,
                                              Strata__Txlayer__V1__ListDatabasesReply **reply)
{
    const struct ch_method *method = TXN__METHOD(LIST_DATABASES);
    struct base_bytes leader = BASE_BYTES_EMPTY;
    for (;;) {
        ch_time until = ch_in(client->env, PAGE_MS * CH_MS);
        struct ch_call_options options = { .deadline = until < deadline ? until : deadline };
        struct base_status status = ch_client_call(txn__server_at(client->leaders, leader), method,
                                                   request, &options, arena, (void **)reply);
        const Strata__Txlayer__V1__Outcome *outcome =
            base_failed(status) ? NULL : (*reply)->outcome;
        leader = outcome ? ch_bytes_of(outcome->leader) : BASE_BYTES_EMPTY;
        if (outcome)
            status = base_status_wrap(txn__outcome_status(outcome), "shard %u", request->shard);
        if (!is_unavailable(&status))
            return status;
        if (!leader.len &&
            ch_sleep_until(client->env, ch_in(client->env, PAUSE_MS * CH_MS)) == CH_CANCELLED)
            return status;
        if (ch_now(client->env) >= deadline)
            return status;
        base_status_free(&status);
    }
}

/* Appends the databases that began on a shard and have the prefix, but no more than `most`.
 * OUT_OF_RANGE: none begins on this shard or a later one. `mark` is NULL, or that of an earlier
 * list. It is then replaced. */
static CH_WAITS struct base_status list_shard(struct txn_client *client, uint32_t shard,
                                              const char *prefix, size_t most,
                                              Strata__Txlayer__V1__ListMark *mark, ch_time deadline,
                                              struct base_arena *arena, struct txn_listing *listing)
{
    Strata__Txlayer__V1__ListDatabasesRequest request =
        STRATA__TXLAYER__V1__LIST_DATABASES_REQUEST__INIT;
    Strata__Txlayer__V1__ListDatabasesReply *page;
    request.shard = shard;
    request.since = mark;
    int len = (int)strlen(prefix);
    if (len) /* no name of ASCII lies between this one and the prefix */
        request.after = ch_data_str(
            base_arena_printf(arena, "%.*s%c\x7f", len - 1, prefix, prefix[len - 1] - 1));
    do {
        BASE_TRY(ask_leader(client, &request, deadline, arena, &page));
        if (request.since && page->mark)
            *request.since = *page->mark;
        request.since = NULL; /* the mark must be older than every page */
        for (size_t i = 0; i < page->n_databases && most; i++, most--) {
            request.after = page->databases[i];
            if (base_bytes_cmp(ch_bytes_of(request.after), base_bytes_str(prefix)) < 0)
                continue;
            if (!base_bytes_starts_with(ch_bytes_of(request.after), base_bytes_str(prefix)))
                return BASE_STATUS_OK;
            BASE_GROW(arena, listing->names, listing->count);
            listing->names[listing->count++] = base_bytes_cstr(arena, ch_bytes_of(request.after));
        }
    } while (page->n_databases && most && !page->only_changed);
    return BASE_STATUS_OK;
}

static struct base_status listing_end(struct base_status status)
{
    return base_status_inner(
        base_status_wrap(base_status_unless(status, BASE_OUT_OF_RANGE), "list the databases"));
}

struct base_status txn_databases_named(struct txn_client *client, const char *prefix,
                                       size_t most_each, ch_time deadline, struct base_arena *arena,
                                       struct txn_listing *listing)
{
    struct base_status status = BASE_STATUS_OK;
    *listing = (struct txn_listing){ 0 };
    for (uint32_t shard = 0; !base_failed(status); shard++)
        status = list_shard(client, shard, prefix, most_each, NULL, deadline, arena, listing);
    return listing_end(status);
}

struct base_status txn_databases(struct txn_client *client, ch_time deadline,
                                 struct base_arena *arena, const char ***names, size_t *count)
{
    struct txn_listing listing;
    struct base_status status =
        txn_databases_named(client, "", SIZE_MAX, deadline, arena, &listing);
    *names = listing.names;
    *count = listing.count;
    return status;
}

/* A mark has two numbers for each shard. */
struct base_status txn_databases_changed(struct txn_client *client, struct base_bytes *mark,
                                         ch_time deadline, struct base_arena *arena,
                                         struct txn_listing *listing)
{
    struct base_bytes earlier = *mark;
    struct base_buf next = { 0 };
    struct base_status status = BASE_STATUS_OK;
    *listing = (struct txn_listing){ 0 };
    for (uint32_t shard = 0; !base_failed(status); shard++) {
        Strata__Txlayer__V1__ListMark since = STRATA__TXLAYER__V1__LIST_MARK__INIT;
        if (!base_take_be64(&earlier, &since.lead) || !base_take_be64(&earlier, &since.commit))
            since.lead = 0;
        status = list_shard(client, shard, "", SIZE_MAX, &since, deadline, arena, listing);
        base_buf_put_be64(&next, since.lead);
        base_buf_put_be64(&next, since.commit);
    }
    *mark = base_buf_keep(arena, &next);
    return listing_end(status);
}

static bool is_skipped(const struct txn_listing *listing, uint32_t shard)
{
    for (size_t i = 0; i < listing->skipped_count; i++)
        if (listing->skipped[i].shard == shard)
            return true;
    return false;
}

/* Only an answer ends the list of shards. So after a timeout this asks about a shard that cannot
 * exist, which any txserver that runs refuses at once. */
static CH_WAITS struct base_status list_available(struct txn_client *client, size_t most_each,
                                                  ch_time timeout, ch_time deadline,
                                                  struct base_arena *arena,
                                                  struct txn_listing *listing)
{
    listing->names = NULL;
    listing->count = 0;
    for (uint32_t shard = 0;; shard++) {
        if (is_skipped(listing, shard))
            continue;
        size_t before = listing->count;
        struct base_status status =
            list_shard(client, shard, "", most_each, NULL,
                       MIN(ch_in(client->env, timeout), deadline), arena, listing);
        if (!base_failed(status))
            continue;
        bool corrupt = status.code == BASE_DATA_LOSS;
        if (!(corrupt || is_unavailable(&status)) ||
            base_status_drop(list_shard(client, UINT32_MAX, "", 0, NULL,
                                        MIN(ch_in(client->env, timeout), deadline), arena,
                                        listing)) != BASE_OUT_OF_RANGE)
            return listing_end(status);
        listing->count = before;
        BASE_GROW(arena, listing->skipped, listing->skipped_count);
        listing->skipped[listing->skipped_count++] =
            (struct txn_skipped){ shard, base_arena_strdup(arena, base_status_text(&status)),
                                  corrupt };
        base_status_free(&status);
    }
}

struct base_status txn_databases_available(struct txn_client *client, ch_time timeout,
                                           struct base_arena *arena, struct txn_listing *listing)
{
    return list_available(client, SIZE_MAX, timeout, CH_NEVER, arena, listing);
}

/* ---- retention ---- */

struct base_status txn_retention_set(struct txn_client *client, const char *database,
                                     uint32_t retention_s, ch_time deadline)
{
    struct base_arena arena = { 0 };
    uint64_t id[2] = { ch_random(client->env), ch_random(client->env) }, at;
    uint8_t value[4];
    struct txn_write write = { .key = { .key = TXN__RETENTION_KEY },
                               .is_delete = !retention_s,
                               .value = base_bytes(value, retention_s ? sizeof(value) : 0) };
    struct txn_commit commit = { .read_keys = &write.key,
                                 .read_key_count = 1,
                                 .writes = &write,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, sizeof(id)) };
    struct txn_value old;
    base_put_le32(value, retention_s);
    struct base_status status =
        txn_get(client, database, 0, &write.key, 1, deadline, &arena, &old, &commit.read_timestamp);
    if (!base_failed(status) && !base_bytes_eq(old.value, write.value))
        status = txn_commit(client, database, &commit, deadline, &at);
    base_arena_free(&arena);
    return status;
}

/* ---- holds ---- */

struct txn_hold {
    struct ch_naming *naming;
    struct ch_env *env;
    struct ch_lock *lock;
    char path[TXN__HOLD_PATH_MAX];
};

/* The present of the shard whose clock is ahead of all others. A hold on an earlier time would
 * promise versions that this shard may have pruned. A shard that is unavailable is not asked, since
 * it must not keep anybody from reading the others. *deadline is lowered to the moment by which the
 * hold must appear. */
static CH_WAITS struct base_status latest_present(struct txn_client *client, ch_time *deadline,
                                                  uint64_t *latest)
{
    struct base_arena arena = { 0 };
    struct txn_listing listing = { 0 }; /* one database of each shard */
    struct base_status status =
        list_available(client, 1, HOLD_SHARD_S * CH_S, *deadline, &arena, &listing);
    *deadline = MIN(ch_in(client->env, TXN__HOLD_BEGIN_S * CH_S), *deadline);
    *latest = 0;
    for (size_t i = 0; i < listing.count && !base_failed(status); i++) {
        uint64_t now;
        ch_time until = MIN(ch_in(client->env, HOLD_READ_S * CH_S), *deadline);
        status = txn_read_timestamp(client, listing.names[i], until, &now);
        if (is_unavailable(&status) && until < *deadline) /* it may wait for another shard */
            base_status_free(&status);
        *latest = now > *latest ? now : *latest;
    }
    base_arena_free(&arena);
    if (!*latest) /* no shard has a row */
        *latest = (uint64_t)ch_wall_us(client->env);
    return base_status_wrap(status, "hold old versions");
}

struct base_status txn_hold_new(struct txn_client *client, ch_time deadline, struct txn_hold **out)
{
    uint64_t timestamp;
    const char *zone;
    struct ch_naming *naming = txn__naming_of(client->leaders, &zone);
    if (!naming || !*zone)
        return base_status_make(BASE_UNIMPLEMENTED, "a hold needs the name service");
    BASE_TRY(latest_present(client, &deadline, &timestamp));
    struct txn_hold *hold = base_calloc(1, sizeof(*hold));
    char value[24];
    hold->env = client->env;
    hold->naming = naming;
    snprintf(hold->path, sizeof(hold->path), TXN__HOLDS "/%016" PRIx64, zone,
             ch_random(client->env));
    snprintf(value, sizeof(value), "%" PRIu64, timestamp);
    /* As a node of the session, it is gone when a backup dies. As a lock, it tells when it is lost.
     */
    struct base_status status = ch_name_set(hold->naming, hold->path, base_bytes_str(value),
                                            CH_NAME_ANY, true, deadline, NULL);
    if (!base_failed(status))
        status =
            ch_lock_acquire(hold->naming, hold->path, base_bytes_str(value), deadline, &hold->lock);
    if (base_failed(status)) {
        free(hold);
        return base_status_wrap(status, "hold old versions");
    }
    *out = hold;
    return status;
}

bool txn_hold_confirm(struct txn_hold *hold, ch_time deadline)
{
    return ch_lock_wait_held(hold->lock, deadline) == CH_OK;
}

void txn_hold_free(struct txn_hold *hold)
{
    if (!hold)
        return;
    ch_lock_free(hold->lock);
    base_status_drop(ch_name_delete(hold->naming, hold->path, CH_NAME_ANY, ch_in(hold->env, CH_S)));
    free(hold);
}

/* ---- lasting holds ---- */

static struct base_status lasting_find(struct txn_client *client, const char *id,
                                       char path[TXN__HOLD_PATH_MAX], struct ch_naming **naming)
{
    const char *zone;
    *naming = txn__naming_of(client->leaders, &zone);
    snprintf(path, TXN__HOLD_PATH_MAX, TXN__HOLDS TXN__LASTING "%s", zone, id);
    return *naming && *zone ? BASE_STATUS_OK
                            : base_status_make(BASE_UNIMPLEMENTED, "a hold needs the name service");
}

struct base_status txn_lasting_begin(struct txn_client *client, struct txn_lasting hold,
                                     ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct ch_naming *naming;
    char path[TXN__HOLD_PATH_MAX];
    uint64_t timestamp;
    BASE_TRY(lasting_find(client, hold.id, path, &naming));
    BASE_TRY(latest_present(client, &deadline, &timestamp));
    const char *value = base_arena_printf(&arena, "%" PRIu64 " %s", timestamp, hold.note);
    struct base_status status =
        ch_name_set(naming, path, base_bytes_str(value), CH_NAME_ANY, false, deadline, NULL);
    base_arena_free(&arena);
    return base_status_wrap(status, "hold old versions");
}

struct base_status txn_lasting_list(struct txn_client *client, ch_time deadline,
                                    struct base_arena *arena, struct txn_lasting **holds,
                                    size_t *count)
{
    struct ch_naming *naming;
    struct ch_name_entry *names;
    size_t found;
    char folder[TXN__HOLD_PATH_MAX];
    *count = 0;
    BASE_TRY(lasting_find(client, "", folder, &naming));
    size_t len = strlen(folder);
    BASE_TRY(ch_name_list(naming, base_bytes_cstr(arena, base_bytes(folder, len - 1)), deadline,
                          arena, &names, &found));
    *holds = BASE_NEW_ARRAY(arena, struct txn_lasting, found + 1);
    for (size_t i = 0; i < found; i++) {
        const char *space = strchr(base_bytes_cstr(arena, names[i].value), ' ');
        if (space && strlen(names[i].path) > len)
            (*holds)[(*count)++] = (struct txn_lasting){ names[i].path + len, space + 1 };
    }
    return BASE_STATUS_OK;
}

struct base_status txn_lasting_end(struct txn_client *client, const char *id, ch_time deadline)
{
    struct ch_naming *naming;
    char path[TXN__HOLD_PATH_MAX];
    BASE_TRY(lasting_find(client, id, path, &naming));
    return base_status_unless(ch_name_delete(naming, path, CH_NAME_ANY, deadline), BASE_NOT_FOUND);
}
