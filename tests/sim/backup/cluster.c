/* cluster.c: the queryservers, beside the txserver of world.h. */
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "request/server.h"
#include "simulation.h"

struct host hosts[HOSTS + 1];
const char *const inner_names[] = { "p/d0", "p/d1", "p/d2" };
const char *const resources[] = { "projects/p/databases/d0", "projects/p/databases/d1",
                                  "projects/p/databases/d2", [ALL] = NULL };

enum { AWAY_S = 25 }; /* long enough for another server to adopt its operations */

static struct ch_server *table_admin;
static struct ch_gate supervisor;

/* `method` is the one that was called. */
static struct base_status list_nothing(void *method, struct ch_call *call, const void *request,
                                       void **reply)
{
    return ch_proto_decode(((const struct ch_method *)method)->reply, BASE_BYTES_EMPTY,
                           ch_call_arena(call), (ProtobufCMessage **)reply);
}

static CH_WAITS void table_admin_start(void)
{
    const struct ch_method *tables =
        google__bigtable__admin__v2__bigtable_table_admin__service.methods;
    const struct ch_method *instances =
        google__bigtable__admin__v2__bigtable_instance_admin__service.methods;
    const struct ch_method *lists[] = {
        &tables[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__LIST_TABLES],
        &instances[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__LIST_INSTANCES],
        &instances[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__LIST_LOGICAL_VIEWS],
    };
    const struct ch_server_options options = { .address = "10.255.255.1:7200" };
    OK(ch_server_new(env(), &options, &table_admin));
    for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++)
        ch_server_handle(table_admin, lists[i], list_nothing, (void *)lists[i]);
    OK(ch_server_start(table_admin));
    names_double_publish(world->zones[0].names, "/local/tabletserver/0", options.address, true);
}

static int server_main(struct ch_env *node, void *arg)
{
    CH_FIBER_ENTRY();
    const struct host *host = arg;
    char *argv[] = { "queryserver",
                     TEXT("--listen=%s", host->address),
                     TEXT("--names=%s", world->zones[0].address),
                     TEXT("--task=queryserver/%td", host - hosts),
                     "--admin=",
                     "--log-level=error",
                     "--export-dir=/exports",
                     "--collect-every=10s",
                     "--statistics-every=0s" };
    return ch_service_main(
        node, &(struct ch_service_args){ &qry_service, sizeof(argv) / sizeof(*argv), argv });
}

/* ---- restarts ---- */

void server_harm(struct host *host, enum fault fault)
{
    struct job *job = host->job;
    host->away_until = ch_in(env(), fault == PAUSE || chance(20) ? AWAY_S * CH_S : CH_S);
    if (job && job->kind >= WRITE)
        job->harmed = job->faulted = true;
    ch_sim_pause(host->server, fault == PAUSE);
    if (fault == KILL)
        ch_sim_kill(host->server);
}

static void supervise(void *arg)
{
    CH_FIBER_ENTRY();
    while (ch_sleep_until(env(), ch_in(env(), 200 * CH_MS)) == CH_TIMEOUT)
        for (struct host *host = hosts; host < hosts + HOSTS; host++) {
            if (!host->away_until || ch_now(env()) < host->away_until)
                continue;
            ch_sim_pause(host->server, false);
            if (!ch_sim_running(host->server))
                ch_sim_start(host->server, server_main, host);
            else
                host->away_until = 0;
        }
}

void server_await(const struct host *host)
{
    while (host->away_until)
        rest(50 * CH_MS);
}

void cluster_restart(void)
{
    bool below_them = chance(30);
    tap_settle();
    committing = true;
    say("%s", below_them ? "the txserver restarts" : "the queryservers restart");
    for (int i = 0; i < HOSTS; i++)
        if (!below_them)
            server_harm(&hosts[i], KILL);
        else if (hosts[i].job && hosts[i].job->accepted)
            probe("the txserver restarts during an operation");
    if (below_them) {
        ch_sim_crash(world->servers[0].node);
        world_start(world, 0);
        /* A new leader's timestamps are ahead of the clock, by which the model judges ages. */
        for (int d = 0; d < DATABASES; d++)
            for (uint64_t at = plan_snapshot(d).at; at > (uint64_t)ch_wall_us(env());)
                rest(100 * CH_MS);
    }
    committing = false;
}

static CH_WAITS size_t rows_count(const char *database, struct txn_scan scan)
{
    size_t count = 0;
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        OK(txn_scan(client, database, 0, &scan, soon(), &arena, &page));
        count += page.count;
    }
    return count;
}

void leftovers_check(void)
{
    struct txn_lasting *holds;
    size_t count = 1;
    for (int second = 0; count; second++) {
        DEMAND(second < 3 * AWAY_S, "a hold outlives its operation");
        rest(second ? CH_S : 0);
        OK(txn_lasting_list(client, soon(), &arena, &holds, &count));
    }
    DEMAND(!rows_count("operations", (struct txn_scan){ BASE_BYTES_LIT("A"), BASE_BYTES_LIT("B") }),
           "an operation that has ended is listed as under way");
    for (int d = 0; d < DATABASES; d++)
        DEMAND(!rows_count(inner_names[d],
                           (struct txn_scan){ BASE_BYTES_LIT("\0w"), BASE_BYTES_LIT("\0x") }),
               "a fence outlives its operation");
}

/* ---- calls ---- */

struct base_status server_call(struct host *host, const char *method, const char *json, void *reply)
{
    struct ch_call_options options = { .no_retry = true, .deadline = ch_in(env(), 1000 * CH_S) };
    ProtobufCMessage *request;
    char *text = TEXT("%s", json);
    size_t i = 0;
    while (!strstr(qry_method_of(&qry_methods[i])->path, method))
        DEMAND(++i < qry_method_count, "there is no method %s", method);
    const struct ch_method *found = qry_method_of(&qry_methods[i]);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';
    struct base_status status =
        ch_proto_from_json(found->request, base_bytes_str(text), &arena, &request);
    DEMAND(!base_failed(status), "%s: %s", text, status.text);
    struct ch_client *caller =
        host->client ? host->client : ch_client_new(env(), host->address, NULL);
    status = ch_client_call(caller, found, request, &options, &arena, reply);
    if (!host->client)
        ch_client_free(caller);
    return status;
}

void cluster_start(void)
{
    table_admin_start();
    for (int i = 0; i <= HOSTS; i++) {
        const char *address = TEXT("10.0.1.%d", i + 1);
        hosts[i] = (struct host){ ch_sim_node(world->sim, TEXT("command %d", i), address),
                                  ch_sim_node(world->sim, TEXT("query %d", i), address),
                                  .address = TEXT("%s:8086", address) };
        ch_sim_start(hosts[i].server, server_main, &hosts[i]);
    }
    rest(5 * CH_S);
    hosts[HOSTS].client = ch_client_new(env(), hosts[HOSTS].address, NULL);
    ch_gate_init(&supervisor, env(), "supervisor");
    OK(ch_gate_spawn(&supervisor, "supervisor", supervise, NULL));
}

void cluster_stop(void)
{
    ch_gate_stop(&supervisor);
    tap_settle();
    for (int i = 0; i <= HOSTS; i++)
        ch_sim_kill(hosts[i].server);
    ch_client_free(hosts[HOSTS].client);
    ch_server_stop(table_admin, soon());
}
