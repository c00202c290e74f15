/* admin_forward.c: admin requests that reach a tabletserver. It passes them on unchanged to the
 * tabletmaster that leads, whose address is the value of its lock in naming. While there is no
 * leader, they wait for one until their deadline. */
#include <stdio.h>

#include "chassis/startup.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/longrunning/operations.strata.h"
#include "server/server.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { RETRY_MS = 50, WAKE_MS = 200 };

bool tab_server_master(struct tab_server *server, char *out, size_t size)
{
    size_t count;
    const struct ch_name_entry *entries = ch_name_watch_entries(server->master_watch, &count);
    for (size_t i = 0; i < count; i++) {
        if (!entries[i].locked || entries[i].value.len == 0 || entries[i].value.len >= size)
            continue;
        snprintf(out, size, "%.*s", BASE_FMT(entries[i].value));
        return true;
    }
    return false;
}

void tab_server_wake_master(struct tab_server *server)
{
    Strata__Tablet__V1__WakeRequest request = STRATA__TABLET__V1__WAKE_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(server->env, WAKE_MS * CH_MS),
                                       .no_retry = true };
    struct base_arena arena = { 0 };
    char address[TAB_ADDRESS_BYTES];
    void *reply;
    if (tab_server_master(server, address, sizeof(address)))
        base_status_drop(ch_client_call(tab_metadata_peer(server->store.metadata, address),
                                        &strata__tablet__v1__tabletmaster__service
                                             .methods[STRATA__TABLET__V1__TABLETMASTER__WAKE],
                                        &request, &options, &arena, &reply));
    base_arena_free(&arena);
}

struct base_status tab_forward(struct tab_server *server, const struct ch_method *method,
                               const void *request, bool from_front, ch_time deadline,
                               struct base_arena *arena, void **reply)
{
    static const struct ch_metadata strict = {
        .key = TAB_STRICT_KEY, .value = { .data = (const uint8_t *)"1", .len = 1 }
    };
    for (;;) {
        char address[TAB_ADDRESS_BYTES];
        struct base_status status = base_status_make(BASE_UNAVAILABLE, "no tabletmaster leads");
        struct ch_call_options options = { .deadline = deadline,
                                           .no_retry = true,
                                           .forwards = true,
                                           .metadata = &strict,
                                           .metadata_count = from_front && server->client_keys };
        if (tab_server_master(server, address, sizeof(address))) {
            base_status_free(&status);
            status = ch_client_call(tab_metadata_peer(server->store.metadata, address), method,
                                    request, &options, arena, reply);
        }
        bool unknown = options.outcome_unknown && !method->idempotent;
        if (status.code != BASE_UNAVAILABLE || unknown || ch_cancelled() || server->stopping ||
            ch_in(server->env, RETRY_MS * CH_MS) >= deadline)
            return status;
        base_status_free(&status);
        ch_sleep_until(server->env,
                       ch_in(server->env, ch_startup_pause(server->env, RETRY_MS * CH_MS)));
    }
}

static CH_WAITS struct base_status on_forwarded(void *self, struct ch_call *call,
                                                const void *request, void **reply)
{
    const struct tab_forwarded *forwarded = self;
    return tab_forward(forwarded->server, forwarded->method, request, ch_call_is_front(call),
                       tab_call_deadline(forwarded->server, call), ch_call_arena(call), reply);
}

void tab_register_forwarded(struct tab_server *server)
{
    static const struct ch_service *const services[] = {
        &google__bigtable__admin__v2__bigtable_table_admin__service,
        &google__bigtable__admin__v2__bigtable_instance_admin__service,
        &google__longrunning__operations__service,
        &strata__tablet__v1__tabletmaster__service,
    };
    size_t total = 0;
    for (size_t s = 0; s < sizeof(services) / sizeof(services[0]); s++)
        total += services[s]->method_count;
    server->forwarded = base_calloc(total, sizeof(*server->forwarded));
    for (size_t s = 0, at = 0; s < sizeof(services) / sizeof(services[0]); s++) {
        ch_server_add_service(server->rpc, services[s]);
        for (size_t m = 0; m < services[s]->method_count; m++) {
            struct tab_forwarded *forwarded = &server->forwarded[at++];
            *forwarded = (struct tab_forwarded){ server, &services[s]->methods[m] };
            ch_server_handle(server->rpc, forwarded->method, on_forwarded, forwarded);
        }
    }
}
