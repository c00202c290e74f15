/* data_batch.c: MutateRows: many rows in one call. Each row is atomic by itself and has its own
 * status.
 *
 * All entries are checked first. An invalid one refuses the whole request, as in the public
 * service. Then come rounds. Entries whose rows are here are queued for the log tablet by tablet,
 * several in one write where that is possible. The others are sent to their servers, one call for
 * each, side by side. An entry whose tablet has moved stays for the next round. */
#include "base/search.h"
#include "chassis/sim.h"
#include "client/batch.h"
#include "data.h"

enum {
    REPLY_ENTRIES = 5000,
    PEERS_A_ROUND = 64,
    ADVICE_PERIOD_S = 10,
    SEVERAL_KEY_BYTES = 16 << 10, /* an entry with more copies of its key is written by itself */
    ROUTES_A_YIELD = 256
};

struct entry {
    const Google__Bigtable__V2__MutateRowsRequest__Entry *proto;
    bool decided;
    struct base_status status;
    struct tab_wait *wait; /* queued here */
    struct entry *next;    /* of its tablet, in this round */
};

struct tablet_batch {
    struct tab_tablet *tablet; /* a reference */
    struct entry *first, *last;
};

struct peer_batch {
    struct batch *batch;
    char address[TAB_ADDRESS_BYTES];
    size_t *indexes, count;
};

struct batch {
    struct tab_server *server;
    struct ch_call *call;
    const Google__Bigtable__V2__MutateRowsRequest *request;
    struct tab_schema *schema;
    struct entry *entries;
    size_t count;
    struct tablet_batch *tablets; /* of this round, by id */
    size_t tablet_count;
    ch_time deadline;
    bool hop;
    double advice; /* for the client's rate: the least of all tablets written to */
};

static void decide(struct entry *entry, struct base_status status)
{
    BASE_ASSERT(!entry->decided);
    entry->decided = true;
    entry->status = status;
}

static void advise(struct batch *batch, double factor)
{
    if (factor < batch->advice)
        batch->advice = factor;
}

/* ---- checking ---- */

static struct base_status check_all(struct batch *batch)
{
    size_t mutations = 0;
    if (batch->count == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "No entries provided");
    for (size_t i = 0; i < batch->count; i++) {
        const Google__Bigtable__V2__MutateRowsRequest__Entry *entry = batch->request->entries[i];
        struct base_status status =
            tab_row_write_check(ch_bytes_of(entry->row_key), entry->n_mutations, "mutations");
        if (base_failed(status))
            return base_status_wrap(status, "entry %zu", i);
        mutations += entry->n_mutations;
        batch->entries[i].proto = entry;
    }
    if (mutations > TAB_MUTATIONS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "%zu mutations; the limit is %d", mutations,
                                TAB_MUTATIONS_MAX);
    return BASE_STATUS_OK;
}

static bool adds(const struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++)
        if (tab_mutations_add(batch->request->entries[i]->mutations,
                              batch->request->entries[i]->n_mutations))
            return true;
    return false;
}

/* An unknown family, a cell outside of the view, or a mutation that does not fit its family's type
 * fails every entry. Any other error refuses the request. */
static CH_WAITS struct base_status check_against_schema(struct batch *batch)
{
    const tab_subset *subset;
    struct base_status status = BASE_STATUS_OK;
    BASE_TRY(tab_subset_find(batch->schema, batch->request->authorized_view_name, &subset));
    for (size_t i = 0; i < batch->count && !base_failed(status); i++) {
        status = tab_blind_encode(batch->schema, batch->request->authorized_view_name,
                                  batch->entries[i].proto, 0, NULL);
        if (base_failed(status) && status.code != BASE_NOT_FOUND &&
            status.code != BASE_PERMISSION_DENIED)
            return base_status_wrap(status, "entry %zu", i);
    }
    for (size_t i = 0; i < batch->count && !base_failed(status); i++) {
        const tab_blind_write *write = batch->entries[i].proto;
        status = tab_mutations_fit(batch->schema, ch_bytes_of(write->row_key), write->mutations,
                                   write->n_mutations);
        if (tab_mutations_aggregate(write->mutations, write->n_mutations))
            ch_yield_if_long(); /* a large sketch takes long, here and again when it is written */
    }
    for (size_t i = 0; i < batch->count && base_failed(status); i++)
        decide(&batch->entries[i], base_status_copy(&status));
    base_status_free(&status);
    return BASE_STATUS_OK;
}

/* ---- here ---- */

static void add_here(struct batch *batch, struct tab_tablet *tablet, struct entry *entry,
                     struct base_arena *arena)
{
    size_t at = BASE_SEARCH(i, batch->tablet_count, batch->tablets[i].tablet->id < tablet->id);
    entry->next = NULL;
    if (at < batch->tablet_count && batch->tablets[at].tablet == tablet) {
        batch->tablets[at].last->next = entry;
        batch->tablets[at].last = entry;
        return;
    }
    BASE_GROW(arena, batch->tablets, batch->tablet_count);
    memmove(&batch->tablets[at + 1], &batch->tablets[at],
            (batch->tablet_count++ - at) * sizeof(*batch->tablets));
    batch->tablets[at] = (struct tablet_batch){ tab_tablet_ref(tablet), entry, entry };
}

/* An aggregate may have a token, which needs the row's lock. */
static bool may_share(const struct entry *entry)
{
    return entry && entry->proto->n_mutations * entry->proto->row_key.len <= SEVERAL_KEY_BYTES &&
           !tab_mutations_aggregate(entry->proto->mutations, entry->proto->n_mutations);
}

/* Encodes entries into the write until it is full. Returns the first one that is left. */
static struct entry *encode_several(struct batch *batch, struct tab_tablet *tablet,
                                    struct entry *entry, struct tab_write *write)
{
    struct tab_store *store = tablet->store;
    struct tab_edit *edit = &write->edit;
    int64_t now_us = ch_wall_us(store->env);
    for (; may_share(entry) && !tab_write_is_full(write); entry = entry->next) {
        size_t len = edit->bytes.len;
        uint32_t count = edit->count;
        tab_heat_count(store->env, tablet->schema, ch_bytes_of(entry->proto->row_key), true);
        struct base_status status = tab_blind_encode(
            tablet->schema, batch->request->authorized_view_name, entry->proto, now_us, edit);
        if (base_failed(status)) { /* the schema has changed since the check */
            edit->bytes.len = len;
            edit->count = count;
            decide(entry, status);
        } else {
            write->rows++;
        }
    }
    return entry;
}

/* Queues one write, which begins with `entry`. Returns the first entry that is left. */
static CH_WAITS struct entry *write_some(struct batch *batch, struct tab_tablet *tablet,
                                         struct entry *entry)
{
    struct tab_write *several =
        may_share(entry) && may_share(entry->next) ? tab_write_begin_several(tablet) : NULL;
    struct entry *rest = several ? encode_several(batch, tablet, entry, several) : entry->next;
    struct tab_wait *wait = tab_wait_new();
    if (several)
        ch_count(ch_counter(batch->server->env, "strata_tablet_rows_batched_total", "",
                            "Rows of MutateRows that shared a log record"),
                 several->rows);
    struct base_status status =
        several ? tab_write_queue(several, BASE_STATUS_OK, wait, batch->deadline)
                : tab_blind_queue(tablet, batch->request->authorized_view_name, entry->proto, wait,
                                  batch->deadline);
    bool next_round = status.code == BASE_OUT_OF_RANGE && !batch->hop;
    advise(batch, tab_room_advice(&tablet->share));
    for (; entry != rest && !next_round; entry = entry->next) {
        if (entry->decided)
            continue;
        if (base_failed(status)) {
            decide(entry, base_status_copy(&status));
        } else {
            entry->wait = wait;
            wait->refs++;
        }
    }
    base_status_free(&status);
    tab_wait_unref(wait);
    return rest;
}

static CH_WAITS void write_here(struct batch *batch)
{
    for (size_t i = 0, writes = 0; i < batch->tablet_count; i++) {
        for (struct entry *entry = batch->tablets[i].first; entry && !ch_cancelled();) {
            if (++writes % TAB_WRITES_A_YIELD == 0 || !may_share(entry))
                ch_yield_if_long();
            entry = write_some(batch, batch->tablets[i].tablet, entry);
        }
        tab_tablet_unref(batch->tablets[i].tablet);
    }
    batch->tablets = NULL;
    batch->tablet_count = 0;
}

static CH_WAITS void wait_here(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        struct entry *entry = &batch->entries[i];
        if (!entry->wait)
            continue;
        decide(entry, tab_wait_all(entry->wait, batch->deadline));
        tab_wait_unref(entry->wait);
        entry->wait = NULL;
        ch_count(batch->server->store.rows_written, !base_failed(entry->status));
    }
}

/* ---- elsewhere ---- */

static struct base_status status_of(const Google__Rpc__Status *result)
{
    if (result->code == BASE_OK)
        return BASE_STATUS_OK;
    return base_status_inner(base_status_make((enum base_code)result->code, "%.*s",
                                              BASE_FMT(ch_bytes_of(result->message))));
}

static void peer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct peer_batch *peer = arg;
    struct batch *batch = peer->batch;
    struct base_arena arena = { 0 };
    struct ch_call_options options = tab_hop_options(batch->server, batch->deadline);
    struct tab_batch_reply reply;
    if (peer->count > 1)
        ch_sim_probe(batch->server->env, "tablet entries passed on together");
    struct base_status status =
        tab_batch_send(tab_metadata_peer(batch->server->store.metadata, peer->address), &options,
                       batch->request, peer->indexes, peer->count, &arena, &reply);
    advise(batch, reply.advice);
    for (size_t i = 0; i < peer->count; i++) {
        struct entry *entry = &batch->entries[peer->indexes[i]];
        if (reply.results[i] && reply.results[i]->code != BASE_OUT_OF_RANGE)
            decide(entry, status_of(reply.results[i]));
        else
            tab_metadata_forget(batch->server->store.metadata, batch->schema->table,
                                ch_bytes_of(entry->proto->row_key));
        /* If the server may have acted, the client has to decide whether to repeat. If it surely
         * did not, the entry stays for the next round. */
        if (!entry->decided && base_failed(status) && (options.outcome_unknown || reply.sent) &&
            status.code != BASE_OUT_OF_RANGE)
            decide(entry, base_status_copy(&status));
    }
    base_status_free(&status);
    base_arena_free(&arena);
}

static struct peer_batch *peer_of(struct batch *batch, struct peer_batch *peers, size_t *count,
                                  const char *address, struct base_arena *arena)
{
    for (size_t i = 0; i < *count; i++)
        if (strcmp(peers[i].address, address) == 0)
            return &peers[i];
    if (*count == PEERS_A_ROUND)
        return NULL;
    struct peer_batch *peer = &peers[(*count)++];
    *peer = (struct peer_batch){ .batch = batch,
                                 .indexes = BASE_NEW_ARRAY(arena, size_t, batch->count) };
    memcpy(peer->address, address, sizeof(peer->address));
    return peer;
}

/* ---- rounds ---- */

static CH_WAITS struct base_status one_round(struct batch *batch, struct base_arena *arena)
{
    struct peer_batch *peers = BASE_NEW_ARRAY(arena, struct peer_batch, PEERS_A_ROUND);
    size_t peer_count = 0;
    struct base_status first = BASE_STATUS_OK;
    for (size_t i = 0; i < batch->count && !ch_cancelled(); i++) {
        struct entry *entry = &batch->entries[i];
        if (entry->decided)
            continue;
        struct tab_tablet *tablet;
        struct tab_location location;
        struct base_status status =
            tab_route_find(batch->server, batch->schema, ch_bytes_of(entry->proto->row_key),
                           batch->hop, batch->deadline, arena, &tablet, &location);
        if (!base_failed(status) && tablet) {
            add_here(batch, tablet, entry, arena);
            tab_tablet_unref(tablet);
        } else if (!base_failed(status)) {
            struct peer_batch *peer = peer_of(batch, peers, &peer_count, location.address, arena);
            if (peer)
                peer->indexes[peer->count++] = i;
        } else if (batch->hop) {
            decide(entry, status);
        } else if (!base_failed(first)) {
            first = status;
        } else {
            base_status_free(&status);
        }
        if (i % ROUTES_A_YIELD == 0)
            ch_yield_if_long();
    }
    struct ch_gather gather;
    ch_gather_init(&gather, "MutateRows");
    for (size_t i = 0; i < peer_count; i++)
        ch_gather_add(&gather, peer_fiber, &peers[i]);
    write_here(batch);
    wait_here(batch);
    ch_gather_wait(&gather);
    return first;
}

static bool all_decided(const struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++)
        if (!batch->entries[i].decided)
            return false;
    return true;
}

/* NOT_FOUND: the table was deleted. */
static CH_WAITS struct base_status renew_schema(struct batch *batch)
{
    struct tab_schema *schema;
    BASE_TRY(tab_server_schema(batch->server, base_bytes_str(batch->schema->name), true,
                               batch->deadline, &schema));
    tab_schema_unref(batch->schema);
    batch->schema = schema;
    return BASE_STATUS_OK;
}

static CH_WAITS void run_rounds(struct batch *batch)
{
    for (int attempt = 0; !all_decided(batch); attempt++) {
        struct base_arena arena = { 0 };
        struct base_status status = one_round(batch, &arena);
        base_arena_free(&arena);
        if (all_decided(batch)) {
            base_status_free(&status);
            return;
        }
        if (status.code == BASE_NOT_FOUND) {
            base_status_free(&status);
            status = renew_schema(batch);
        }
        if (!base_failed(status))
            status = base_status_make(BASE_OUT_OF_RANGE, "the row's tablet is moving");
        if (!tab_route_again(batch->server, &status, false, attempt, batch->deadline)) {
            if (status.code == BASE_OUT_OF_RANGE)
                status.code = BASE_UNAVAILABLE;
            for (size_t i = 0; i < batch->count; i++)
                if (!batch->entries[i].decided)
                    decide(&batch->entries[i], base_status_copy(&status));
        }
        base_status_free(&status);
    }
}

static CH_WAITS struct base_status reply_all(struct batch *batch)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    Google__Bigtable__V2__RateLimitInfo rate = GOOGLE__BIGTABLE__V2__RATE_LIMIT_INFO__INIT;
    Google__Protobuf__Duration period = GOOGLE__PROTOBUF__DURATION__INIT;
    Google__Rpc__Status ok = GOOGLE__RPC__STATUS__INIT;
    size_t most = ch_sim_threshold(batch->server->env, "tablet entries a reply", 4, REPLY_ENTRIES);
    period.seconds = ADVICE_PERIOD_S;
    rate.period = &period;
    rate.factor = batch->advice;
    for (size_t at = 0; at < batch->count && !base_failed(status);) {
        size_t count = batch->count - at < most ? batch->count - at : most;
        Google__Bigtable__V2__MutateRowsResponse response =
            GOOGLE__BIGTABLE__V2__MUTATE_ROWS_RESPONSE__INIT;
        response.entries =
            BASE_NEW_ARRAY(&arena, Google__Bigtable__V2__MutateRowsResponse__Entry *, count);
        response.n_entries = count;
        response._rate_limit_info_case =
            GOOGLE__BIGTABLE__V2__MUTATE_ROWS_RESPONSE___RATE_LIMIT_INFO_RATE_LIMIT_INFO;
        response.rate_limit_info = &rate;
        for (size_t i = 0; i < count; i++, at++) {
            struct base_status *result = &batch->entries[at].status;
            response.entries[i] =
                CH_MESSAGE(&arena, Google__Bigtable__V2__MutateRowsResponse__Entry,
                           google__bigtable__v2__mutate_rows_response__entry);
            response.entries[i]->index = (int64_t)at;
            response.entries[i]->status = &ok;
            if (!base_failed(*result))
                continue;
            *result = ch_call_for_client(batch->call, *result);
            response.entries[i]->status =
                CH_MESSAGE(&arena, Google__Rpc__Status, google__rpc__status);
            response.entries[i]->status->code = result->code;
            response.entries[i]->status->message = ch_data_str(base_status_text(result));
        }
        status = ch_call_send_lazily(batch->call, &response);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
    return status;
}

CH_WAITS struct base_status tab_on_mutate_rows(void *self, struct ch_call *call)
{
    struct tab_server *server = self;
    Google__Bigtable__V2__MutateRowsRequest *request;
    BASE_TRY(ch_call_recv(call, NULL, (void **)&request));
    if (!request)
        return base_status_make(BASE_INVALID_ARGUMENT, "MutateRows: no request");
    struct batch batch = { .server = server,
                           .call = call,
                           .request = request,
                           .count = request->n_entries,
                           .advice = TAB_ADVICE_FASTER,
                           .deadline = tab_call_deadline(server, call),
                           .hop = tab_call_is_hop(call) };
    batch.entries = BASE_NEW_ARRAY(ch_call_arena(call), struct entry, batch.count);
    struct base_bytes table;
    BASE_TRY(tab_target_table(request->table_name, request->authorized_view_name, &table));
    BASE_TRY(check_all(&batch));
    BASE_TRY(tab_may_add(server, call, request->app_profile_id, batch.count, adds(&batch)));
    BASE_TRY(tab_table_name_check(table));
    BASE_TRY(tab_server_schema(server, table, false, batch.deadline, &batch.schema));
    struct base_status status = check_against_schema(&batch);
    if (!base_failed(status)) {
        run_rounds(&batch);
        for (size_t i = 0; i < batch.count; i++)
            if (!base_failed(batch.entries[i].status))
                tab_bill_row(call, request->entries[i]->mutations,
                             request->entries[i]->n_mutations);
        status = reply_all(&batch);
    }
    for (size_t i = 0; i < batch.count; i++)
        base_status_free(&batch.entries[i].status);
    tab_schema_unref(batch.schema);
    return status;
}
