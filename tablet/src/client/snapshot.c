/* snapshot.c: see tablet/snapshot.h. A page is asked of its rows' owner, once. If the owner is not
 * known or does not serve the page, for whatever reason, ReadRows reads the rest. So forwarding,
 * retries, large rows and the texts of errors are all left to that call. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "base/codec.h"
#include "chassis/combine.h"
#include "chassis/sim.h"
#include "client_int.h"
#include "packed.h"
#include "rowset.h"
#include "snapshot_plain.h"
#include "strata/tablet/v1/tablet.strata.h"

typedef Strata__Tablet__V1__PageRead page_read;
typedef Strata__Tablet__V1__Page page_t;

enum {
    MESSAGE_BYTES_MAX = 32 << 10, /* of the keys of reads that share a call */
    PAGE_KEY_BYTES_MAX = 1 << 20,
    USUAL_PAGE_BYTES = 1 << 20,
};

/* ---- one page ---- */

struct tab_page_server {
    UT_hash_handle hh;
    char address[TAB_ADDRESS_BYTES];
    struct tab_client *client;
    struct ch_combiner combiner;
};

static CH_WAITS struct base_status send_reads(void *self, struct ch_combined_message *message)
{
    const struct tab_page_server *server = self;
    const struct ch_method *methods = strata__tablet__v1__tabletserver__service.methods;
    Strata__Tablet__V1__ReadPagesRequest request = STRATA__TABLET__V1__READ_PAGES_REQUEST__INIT;
    Strata__Tablet__V1__ReadPagesReply *reply = NULL;
    request.reads = (page_read **)message->ops;
    request.n_reads = message->count;
    message->options.near = server->address;
    BASE_TRY(ch_client_call(server->client->rpc,
                            &methods[STRATA__TABLET__V1__TABLETSERVER__READ_PAGES], &request,
                            &message->options, message->arena, (void **)&reply));
    message->results = (ProtobufCMessage **)reply->pages;
    message->result_count = reply->n_pages;
    return BASE_STATUS_OK;
}

static struct tab_page_server *server_at(struct tab_client *client, const char *address)
{
    static const struct ch_combiner_kind kind = { .waits_for =
                                                      "a shared message to the tabletserver",
                                                  .ops_max = TAB_PAGE_READS_MAX,
                                                  .bytes_max = MESSAGE_BYTES_MAX,
                                                  .impatient = true,
                                                  .send = send_reads };
    struct tab_page_server *server = NULL;
    HASH_FIND_STR(client->page_servers, address, server);
    if (server)
        return server;
    server = base_calloc(1, sizeof(*server));
    snprintf(server->address, sizeof(server->address), "%s", address);
    server->client = client;
    ch_combiner_init(&server->combiner, &kind, server, client->env, &client->gate);
    HASH_ADD_STR(client->page_servers, address, server);
    return server;
}

void tab_page_servers_free(struct tab_client *client)
{
    ch_gate_stop(&client->gate);
    struct tab_page_server *server = client->page_servers;
    HASH_CLEAR(hh, client->page_servers);
    while (server) {
        struct tab_page_server *next = server->hh.next;
        free(server);
        server = next;
    }
}

static page_read page_read_of(const struct tab_snapshot_read *read)
{
    page_read op = STRATA__TABLET__V1__PAGE_READ__INIT;
    size_t most = read->bulk ? TAB_PAGE_BYTES_MAX : USUAL_PAGE_BYTES;
    op.table_name = ch_data_of(read->table);
    op.before_us = read->before_us;
    op.bytes_max = read->bytes ? MIN(read->bytes, most) : most;
    op.bulk = read->bulk;
    op.small_bytes = read->small_bytes;
    op.tombstones_from_us = read->tombstones_from_us;
    if (!read->key_count) {
        op.start = ch_data_of(read->start);
        op.end = ch_data_of(read->end);
        op.reversed = read->reversed;
        op.rows_max = read->rows_max;
    }
    return op;
}

/* If the caller has memory for any page, a large one is asked for again, and then waits for the
 * server's memory. It goes alone, so that no small read waits with it. */
static CH_WAITS enum base_code ask(struct tab_page_server *server, page_read *op,
                                   struct ch_combined *call)
{
    bool any_size = !op->small_bytes;
    if (any_size)
        op->small_bytes = UINT32_MAX;
    enum base_code code = base_status_drop(ch_combine(&server->combiner, call));
    const page_t *page = code == BASE_OK ? call->result : nullptr;
    if (!any_size || !page || !page->too_large)
        return code;
    op->small_bytes = 0;
    op->large = call->apart = true;
    return base_status_drop(ch_combine(&server->combiner, call));
}

/* Asks the owner of the page's first row. NULL: the page was not served. *too_large is set if the
 * read's `small_bytes` are the reason. */
static CH_WAITS const page_t *fetch(struct tab_client *client, page_read *op,
                                    struct base_bytes first, ch_time deadline,
                                    struct base_arena *arena, bool *too_large)
{
    char address[TAB_ADDRESS_BYTES];
    if (!tab_owners_find(client->owners, ch_bytes_of(op->table_name), first, address))
        return NULL;
    op->bytes_max = ch_sim_threshold(client->env, "tablet bytes of a page", 512, op->bytes_max);
    struct tab_page_server *server = server_at(client, address);
    struct ch_combined call = { .op = &op->base,
                                .bytes = op->keys.len + op->start.len + op->end.len,
                                .deadline = ch_context_deadline(deadline),
                                .apart = op->bulk || op->distinct_skip,
                                .arena = arena };
    enum base_code code = ask(server, op, &call);
    const page_t *page = code == BASE_OK ? call.result : NULL;
    if (page && page->too_large)
        *too_large = true;
    if (page && page->served && (op->run || tab_packed_is_well_formed(ch_bytes_of(page->rows))))
        return page;
    if (page ? page->elsewhere : code == BASE_UNAVAILABLE)
        tab_owners_forget(client->owners, ch_bytes_of(op->table_name), first);
    ch_sim_probe(client->env, "tablet page not served");
    return NULL;
}

/* ---- ranges ---- */

/* Shrinks `rest` as it hands out rows. False: pages did not serve all of it. */
static CH_WAITS bool range_by_pages(struct tab_client *client, struct tab_snapshot_read *rest,
                                    struct base_buf *edge, ch_time deadline, tab_row_fn *fn,
                                    void *self, bool *too_large)
{
    struct base_arena arena = { 0 };
    struct tab_unpacker from = { 0 };
    bool done = false;
    while (!done) {
        base_arena_reset(&arena);
        page_read op = page_read_of(rest);
        struct base_bytes first = rest->reversed ? tab_key_before(&arena, rest->end) : rest->start;
        const page_t *page = fetch(client, &op, first, deadline, &arena, too_large);
        if (!page)
            break;
        from.rows = ch_bytes_of(page->rows);
        while (!done && tab_packed_take(&from))
            done = !fn(self, &from.row) || (rest->rows_max && --rest->rows_max == 0);
        done = done || !page->next.len;
        if (!done) {
            base_buf_set(edge, ch_bytes_of(page->next));
            *(rest->reversed ? &rest->end : &rest->start) = base_buf_bytes(edge);
        }
    }
    free(from.row.cells);
    base_arena_free(&arena);
    return done;
}

struct base_status tab_snapshot_count(struct tab_client *client,
                                      const struct tab_snapshot_read *read,
                                      struct base_bytes value_min, ch_time deadline,
                                      struct base_arena *arena, struct tab_count *count)
{
    BASE_ASSERT(!read->key_count && !read->reversed);
    page_read op = page_read_of(read);
    op.count = true;
    op.value_min = ch_data_of(value_min);
    op.small_bytes = 0; /* a count has no rows */
    bool too_large = false;
    const page_t *page = fetch(client, &op, read->start, deadline, arena, &too_large);
    if (!page)
        return tab_plain_count(client, read, value_min, deadline, arena, count);
    *count = (struct tab_count){ page->cells, ch_bytes_of(page->next) };
    return BASE_STATUS_OK;
}

bool tab_snapshot_run(struct tab_client *client, const struct tab_snapshot_read *read,
                      const struct tab_run_read *wanted, ch_time deadline, struct base_arena *arena,
                      struct tab_run *run)
{
    BASE_ASSERT(!read->key_count && (!read->reversed || wanted->distinct.skip));
    page_read op = page_read_of(read);
    op.count = op.run = true;
    op.value_min = ch_data_of(wanted->value_min);
    op.key_skip = wanted->key_skip;
    op.value_skip = wanted->value_skip;
    op.no_timestamps = wanted->no_timestamps;
    op.skipped_max = wanted->skipped_max;
    op.distinct_skip = (uint32_t)wanted->distinct.skip;
    op.distinct_marker = ch_data_of(wanted->distinct.marker);
    bool too_large = false;
    struct base_bytes first = read->reversed ? tab_key_before(arena, read->end) : read->start;
    const page_t *page = fetch(client, &op, first, deadline, arena, &too_large);
    if (page)
        *run = (struct tab_run){ ch_bytes_of(page->rows), page->cells, page->skipped,
                                 ch_bytes_of(page->next) };
    return page != NULL;
}

/* ---- keys ---- */

/* The keys that one server has, and its current page of them. */
struct source {
    struct tab_client *client;
    const struct tab_snapshot_read *read;
    struct tab_share keys; /* that are left */
    size_t sources;        /* of the read, which share its bytes */
    ch_time deadline;
    struct base_arena arena;
    size_t covered; /* of those keys, by the page */
    struct tab_unpacker from;
    bool has_row, failed, too_large;
};

static void fill_source(void *arg)
{
    CH_FIBER_ENTRY();
    struct source *source = arg;
    const struct base_bytes *keys = source->read->keys;
    struct base_buf packed = { 0 };
    page_read op = page_read_of(source->read);
    for (size_t i = 0; i < source->keys.count && packed.len < PAGE_KEY_BYTES_MAX; i++)
        base_buf_put_lenbytes(&packed, keys[source->keys.indexes[i]]);
    op.keys = ch_data_of(base_buf_bytes(&packed));
    op.bytes_max = op.bytes_max / source->sources + 1;
    base_arena_reset(&source->arena);
    const page_t *page = fetch(source->client, &op, keys[source->keys.indexes[0]], source->deadline,
                               &source->arena, &source->too_large);
    base_buf_free(&packed);
    source->failed = !page || !page->keys_read;
    if (source->failed)
        return;
    source->covered = page->keys_read;
    source->from.rows = ch_bytes_of(page->rows);
    source->has_row = tab_packed_take(&source->from);
}

/* Hands out the sources' rows in key order. Returns the first key that is still to be read. */
static CH_WAITS size_t merge_sources(const struct tab_snapshot_read *read, struct source *sources,
                                     const size_t *source_of, tab_row_fn *fn, void *self)
{
    for (size_t i = 0; i < read->key_count; i++) {
        struct source *source = &sources[source_of[i]];
        if (!source->covered && !source->failed)
            fill_source(source);
        if (source->failed)
            return i;
        if (source->has_row && base_bytes_eq(source->from.row.key, read->keys[i])) {
            if (!fn(self, &source->from.row))
                break;
            source->has_row = tab_packed_take(&source->from);
        }
        source->covered--;
        source->keys.indexes++;
        source->keys.count--;
    }
    return read->key_count;
}

/* As range_by_pages. */
static CH_WAITS bool keys_by_pages(struct tab_client *client, struct tab_snapshot_read *rest,
                                   ch_time deadline, tab_row_fn *fn, void *self, bool *too_large)
{
    struct base_arena arena = { 0 };
    struct tab_shares shares =
        tab_owners_split(client->owners, rest->table, rest->keys, rest->key_count, &arena);
    struct source *sources = BASE_NEW_ARRAY(&arena, struct source, shares.count);
    for (size_t i = 0; i < shares.count; i++)
        sources[i] = (struct source){ client, rest, shares.all[i], shares.count, deadline };
    ch_gather_each("tablet pages", fill_source, sources, shares.count, sizeof(*sources));
    size_t done = merge_sources(rest, sources, shares.of_row, fn, self);
    for (size_t i = 0; i < shares.count; i++) {
        *too_large = *too_large || sources[i].too_large;
        free(sources[i].from.row.cells);
        base_arena_free(&sources[i].arena);
    }
    base_arena_free(&arena);
    rest->keys += done;
    rest->key_count -= done;
    return !rest->key_count;
}

struct base_status tab_snapshot_rows(struct tab_client *client,
                                     const struct tab_snapshot_read *read, ch_time deadline,
                                     tab_row_fn *fn, void *self)
{
    struct tab_snapshot_read rest = *read;
    struct base_buf edge = { 0 };
    bool too_large = false;
    bool done = read->key_count
                    ? keys_by_pages(client, &rest, deadline, fn, self, &too_large)
                    : range_by_pages(client, &rest, &edge, deadline, fn, self, &too_large);
    struct base_status status = BASE_STATUS_OK;
    if (!done && too_large)
        status =
            base_status_make(BASE_RESOURCE_EXHAUSTED, "the rows are too large for a small read");
    else if (!done)
        status = tab_plain_rows(client, &rest, deadline, fn, self);
    base_buf_free(&edge);
    return status;
}
