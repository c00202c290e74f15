/* cell_endpoints.c: clients that stay at one machine's Datastore or Bigtable endpoint, and ask for
 * its readiness as a load balancer does. They write new keys, and read each one back. */
#include <stdarg.h>

#include "cell.h"
#include "google/datastore/v1/datastore.strata.h"
#include "grpc/health/v1/health.strata.h"
#include "tablet/tablet.h"

#define DS_METHOD(name) \
    (&google__datastore__v1__datastore__service.methods[GOOGLE__DATASTORE__V1__DATASTORE__##name])
#define INSTANCE "projects/p/instances/i"

enum { APIS = 2, PLACES = 8, REQUEST_S = 2, CHECK_S = 30, POLL_MS = 500, KEYS_MAX = 4096 };

static const char *const jobs[APIS] = { "queryserver", "tabletserver" };

static struct endpoint {
    size_t api, machine;
    char address[64];
    struct ch_client *client;
    struct tab_client *bigtable;
    bool ready;
    bool acknowledged[KEYS_MAX];
    size_t keys;
} endpoints[APIS][CELL_MACHINES];
static struct ch_gate gate;
static struct cell_outage outage;

static BASE_PRINTF(2, 3) void outage_note(ch_time at, const char *fmt, ...)
{
    va_list args;

    if (at < outage.last)
        return;
    outage.last = at;
    va_start(args, fmt);
    vsnprintf(outage.what, sizeof(outage.what), fmt, args);
    va_end(args);
    if (getenv("STRATA_CELL_TALK"))
        fprintf(stderr, "%.3f outage: %s\n", (double)at / 1e9, outage.what);
}

struct cell_outage cell_endpoints_outage(void)
{
    return outage;
}

/* ---- requests. Keys go round the projects and tables, to reach all servers. ---- */

static CH_WAITS struct base_status entity_ask(struct endpoint *at, const char *place,
                                              const char *name, bool write, ch_time deadline,
                                              struct base_arena *arena)
{
    Google__Datastore__V1__CommitRequest commit = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__INIT;
    Google__Datastore__V1__LookupRequest lookup = GOOGLE__DATASTORE__V1__LOOKUP_REQUEST__INIT;
    struct ch_call_options options = { .deadline = deadline, .no_retry = true };
    ds_entity *entity = ds_entity_new(arena, "Probe", name);
    ds_mutation *mutation = ds_upsert(arena, entity);
    void *reply;

    entity->key->partition_id = NULL;
    commit.project_id = lookup.project_id = ch_data_str(place);
    commit.mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__NON_TRANSACTIONAL;
    commit.mutations = &mutation;
    lookup.keys = &entity->key;
    commit.n_mutations = lookup.n_keys = 1;
    if (write)
        return ch_client_call(at->client, DS_METHOD(COMMIT), &commit, &options, arena, &reply);
    BASE_TRY(ch_client_call(at->client, DS_METHOD(LOOKUP), &lookup, &options, arena, &reply));
    MUST(((Google__Datastore__V1__LookupResponse *)reply)->n_found == 1, "entity %s is lost", name);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status row_ask(struct endpoint *at, const char *place, const char *name,
                                           bool write, ch_time deadline, struct base_arena *arena)
{
    Google__Bigtable__V2__MutateRowRequest mutate = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT,
                                   *list = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;
    Google__Bigtable__V2__ReadRowsRequest read = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__RowSet keys = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
    struct tab_row *rows;
    size_t count;

    mutate.table_name = read.table_name =
        ch_data_str(base_arena_printf(arena, INSTANCE "/tables/%s", place));
    mutate.row_key = ch_data_str(name);
    mutate.mutations = &list;
    mutation.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation.set_cell = &set;
    set.family_name = ch_data_str("f");
    read.rows = &keys;
    mutate.n_mutations = 1;
    /* The second row is missing, so the client waits for the end of the call. */
    keys.row_keys = (ProtobufCBinaryData[]){ mutate.row_key, ch_data_str("missing") };
    keys.n_row_keys = 2;
    if (write)
        return tab_mutate_row(at->bigtable, &mutate, deadline);
    BASE_TRY(tab_read_all(at->bigtable, &read, deadline, arena, &rows, &count));
    MUST(count == 1, "row %s is lost", name);
    return BASE_STATUS_OK;
}

static CH_WAITS bool ask(struct endpoint *at, size_t key, bool write, int64_t seconds)
{
    struct base_arena arena = { 0 };
    ch_time began = ch_now(cell_env());
    bool ready = at->ready;
    struct base_status status =
        (at->api ? row_ask : entity_ask)(at, base_arena_printf(&arena, "place%zu", key % PLACES),
                                         base_arena_printf(&arena, "%zu-%zu", key, at->machine),
                                         write, began + seconds * CH_S, &arena);

    if (base_failed(status) && ready && !ch_cancelled())
        outage_note(began, "the %s on m%zu is ready, but fails: %s", jobs[at->api], at->machine + 1,
                    base_status_text(&status));
    base_arena_free(&arena);
    return base_status_drop(status) == BASE_OK;
}

/* ---- connections ---- */

static CH_WAITS void disconnect(struct endpoint *at)
{
    if (!at->client)
        return;
    ch_client_free(at->client);
    tab_client_free(at->bigtable);
}

/* Simulated tasks have no client port, and their own port may change when they restart. */
static CH_WAITS void follow(struct endpoint *at)
{
    for (size_t i = 0; i < cell.program_count; i++) {
        const struct cell_program *program = cell.programs[i];
        struct base_buf text = { 0 };
        char address[sizeof(at->address)];

        if (program->machine != at->machine || !strstr(program->name, jobs[at->api]) ||
            !ch_sim_running(program->node) ||
            !ch_sim_disk_peek(program->node, program->port_file, &text))
            continue;
        snprintf(address, sizeof(address), "%.*s", BASE_FMT(base_buf_bytes(&text)));
        address[strcspn(address, "\n")] = '\0';
        base_buf_free(&text);
        if (strcmp(address, at->address) == 0)
            return;
        disconnect(at);
        memcpy(at->address, address, sizeof(address));
        at->client = ch_client_new(cell_env(), address, NULL);
        at->bigtable = tab_client_new(
            cell_env(), &(struct tab_client_options){ NULL, at->address, .outside = true });
        return;
    }
}

static void requests_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct endpoint *at = arg;

    while (!ch_cancelled()) {
        size_t key = at->keys++;

        MUST(key < KEYS_MAX, "too many keys");
        follow(at);
        at->acknowledged[key] = ask(at, key, true, REQUEST_S);
        if (at->acknowledged[key])
            ask(at, key, false, REQUEST_S);
        cell_rest(100 * CH_MS, 400 * CH_MS);
    }
}

static CH_WAITS bool is_ready(const struct endpoint *at)
{
    const struct ch_method *methods = grpc__health__v1__health__service.methods;
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(cell_env(), REQUEST_S * CH_S),
                                       .no_retry = true };
    struct ch_client *client = ch_client_new(cell_env(), at->address, NULL);
    Grpc__Health__V1__HealthCheckResponse *reply;
    struct base_arena arena = { 0 };

    request.service = ch_data_str("readiness");
    bool ready =
        base_status_drop(ch_client_call(client, &methods[GRPC__HEALTH__V1__HEALTH__CHECK], &request,
                                        &options, &arena, (void **)&reply)) == BASE_OK &&
        reply->status == GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;

    base_arena_free(&arena);
    ch_client_free(client);
    return ready;
}

size_t cell_endpoints_ready(size_t api)
{
    size_t count = 0;

    for (size_t i = 0; i < CELL_MACHINES; i++)
        count += endpoints[api][i].ready;
    return count;
}

static void checks_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct endpoint *at = arg;

    while (!ch_cancelled()) {
        at->ready = is_ready(at);
        if (cell_endpoints_ready(at->api) < 2)
            outage_note(ch_now(cell_env()), "fewer than two %ss are ready", jobs[at->api]);
        cell_rest(POLL_MS * CH_MS, POLL_MS * CH_MS);
    }
}

/* ---- life ---- */

static CH_WAITS void tables_make(struct endpoint *at)
{
    for (size_t i = 0; i < PLACES; i++) {
        struct base_status status =
            tab_ensure_table(at->bigtable, INSTANCE, base_arena_printf(&cell.arena, "place%zu", i),
                             &(struct tab_family_def){ "f" }, 1, ch_in(cell_env(), CHECK_S * CH_S));

        MUST(!base_failed(status), "%s", base_status_text(&status));
    }
}

void cell_endpoints_start(void)
{
    memset(endpoints, 0, sizeof(endpoints));
    outage = (struct cell_outage){ 0 };
    ch_gate_init(&gate, cell_env(), "endpoints");
    for (size_t i = 0; i < (size_t)APIS * CELL_MACHINES; i++) {
        struct endpoint *at = &endpoints[i % APIS][i / APIS];

        at->api = i % APIS;
        at->machine = i / APIS;
        follow(at);
        MUST(at->client, "m%zu has no %s", at->machine + 1, jobs[at->api]);
        if (at->api)
            tables_make(at);
        MUST(base_status_drop(ch_gate_spawn(&gate, "requests", requests_fiber, at)) == BASE_OK &&
                 base_status_drop(ch_gate_spawn(&gate, "checks", checks_fiber, at)) == BASE_OK,
             "no fiber");
    }
}

void cell_endpoints_stop(void)
{
    ch_gate_stop(&gate);
    for (size_t i = 0; i < (size_t)APIS * CELL_MACHINES; i++) {
        struct endpoint *at = &endpoints[i % APIS][i / APIS];

        for (size_t key = 0; key < at->keys; key++)
            MUST(!at->acknowledged[key] || ask(at, key, false, CHECK_S),
                 "the %s on m%zu cannot read key %zu", jobs[at->api], at->machine + 1, key);
        disconnect(at);
    }
}
