/* cluster.c: the queryservers, beside the txserver of world.h. */
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "request/server.h"
#include "simulation.h"

struct host hosts[HOSTS + 1];
const char *const inner_names[] = { "p/d0", "p/d1", "p/d2" };
const char *const resources[] = { "projects/p/databases/d0", "projects/p/databases/d1",
                                  "projects/p/databases/d2", [ALL] = NULL };

static struct ch_server *table_admin;

static struct base_status list_no_tables(void *self, struct ch_call *call, const void *request,
                                         void **reply)
{
    *reply = CH_MESSAGE(ch_call_arena(call), Google__Bigtable__Admin__V2__ListTablesResponse,
                        google__bigtable__admin__v2__list_tables_response);
    return BASE_STATUS_OK;
}

static CH_WAITS void table_admin_start(void)
{
    const struct ch_service *service = &google__bigtable__admin__v2__bigtable_table_admin__service;
    const struct ch_server_options options = { .address = "10.255.255.1:7200" };
    OK(ch_server_new(env(), &options, &table_admin));
    ch_server_handle(
        table_admin,
        &service->methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__LIST_TABLES],
        list_no_tables, NULL);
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

void server_start(struct host *host)
{
    if (host->client)
        ch_client_free(host->client);
    ch_sim_start(host->server, server_main, host);
    rest(50 * CH_MS);
    host->client = ch_client_new(env(), host->address, NULL);
}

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
    return ch_client_call(host->client, found, request, &options, &arena, reply);
}

void cluster_start(void)
{
    table_admin_start();
    world_raise_level(world);
    for (int i = 0; i <= HOSTS; i++) {
        const char *address = TEXT("10.0.1.%d", i + 1);
        hosts[i] = (struct host){ ch_sim_node(world->sim, TEXT("command %d", i), address),
                                  ch_sim_node(world->sim, TEXT("query %d", i), address),
                                  .address = TEXT("%s:8086", address) };
        server_start(&hosts[i]);
    }
    rest(5 * CH_S);
}

void cluster_stop(void)
{
    tap_settle();
    for (int i = 0; i <= HOSTS; i++)
        ch_sim_kill(hosts[i].server);
    for (int i = 0; i <= HOSTS; i++)
        ch_client_free(hosts[i].client);
    ch_server_stop(table_admin, soon());
}
