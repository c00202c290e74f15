/* admin.c: a service's admin pages, by HTTP at --admin and by RPC (strata.chassis.v1.Pages).
 *
 * /healthz   200 or 503, and what makes no progress
 * /metrics   Prometheus text
 * /tracez    the slowest traces that this process keeps
 * /configz   value, source, whether live; POST ?key=value sets a live one
 * /faultz    the points set; POST ?name=action sets one (with --faults or STRATA_FAULTS)
 * /peersz    calls by peer
 * /fibersz   fibers, and what they wait on
 *
 * Only POSTs change anything. Nothing waits, so a page shows one moment. */
#include <inttypes.h>
#include <stdlib.h>

#include "chassis/trouble.h"
#include "sim/fault_int.h"
#include "http/http_int.h"
#include "obs/metrics_int.h"
#include "rpc/rpc_server_int.h"
#include "service_int.h"
#include "traces.h"
#include "strata/chassis/v1/pages.strata.h"

static const char text_plain[] = "text/plain; charset=utf-8";

static void page_index(struct ch__service *service, const struct ch_http_request *request,
                       struct ch_http_reply *reply)
{
    base_buf_printf(&reply->body,
                    "%s %s  %s  up %" PRId64
                    " s\nrpc %s\n\n/healthz /metrics /tracez /configz /peersz /fibersz /faultz\n",
                    service->def->name, ch_version(), service->common.task,
                    (int64_t)((ch_now(service->env) - service->begun) / CH_S),
                    ch_server_address(service->server));
}

static void page_health(struct ch__service *service, const struct ch_http_request *request,
                        struct ch_http_reply *reply)
{
    bool serving = service->server && service->server->serving;
    reply->code = serving ? 200 : 503;
    base_buf_put_str(&reply->body, serving ? "ok\n" : "not serving\n");
    ch_trouble_text(service->env, &reply->body);
}

static void page_metrics(struct ch__service *service, const struct ch_http_request *request,
                         struct ch_http_reply *reply)
{
    reply->content_type = "text/plain; version=0.0.4; charset=utf-8";
    ch_metrics_text(service->env, &reply->body);
}

static void page_traces(struct ch__service *service, const struct ch_http_request *request,
                        struct ch_http_reply *reply)
{
    ch__traces_text(service->env, request->arena, &reply->body);
}

/* POST ?key=value: one live key. */
static void config_set(struct ch__service *service, const struct ch_http_request *request,
                       struct ch_http_reply *reply)
{
    char *name = ch__http_unescape(request->arena, request->query, strlen(request->query), true),
         *value = name ? strchr(name, '=') : NULL;
    struct base_status status =
        base_status_make(BASE_INVALID_ARGUMENT, "POST /configz?key=value, one at a time");
    if (value && !strchr(request->query, '&')) {
        *value++ = '\0';
        base_status_free(&status);
        status = ch__config_change(&service->live, name, value);
    }
    if (!base_failed(status))
        return;
    reply->code = status.code == BASE_NOT_FOUND ? 404 : 400;
    base_buf_printf(&reply->body, "%s\n", base_status_text(&status));
    base_status_free(&status);
}

static void page_config(struct ch__service *service, const struct ch_http_request *request,
                        struct ch_http_reply *reply)
{
    if (strcmp(request->method, "POST") == 0)
        config_set(service, request, reply);
    if (reply->code == 200)
        ch__config_show(service->tables, CH__TABLES, service->configs, &service->live.origin,
                        &reply->body);
}

/* Every metric that has a peer label, grouped by peer: the calls, how they ended, their latency. */
struct peer_line {
    char peer[128];
    const struct ch__metric *metric;
};

static int by_peer(const void *a, const void *b)
{
    const struct peer_line *x = a, *y = b;
    int order = strcmp(x->peer, y->peer);
    return order ? order : (x->metric > y->metric) - (x->metric < y->metric);
}

static void put_peer_line(const struct ch__metric *metric, struct base_buf *out)
{
    base_buf_printf(out, "  %s{%s} ", metric->name, metric->labels);
    if (metric->histogram)
        base_buf_printf(out, "count %" PRIu64 " p50 %" PRIu64 " p99 %" PRIu64 " p999 %" PRIu64 "\n",
                        ch_histogram_count(metric->histogram),
                        ch_histogram_quantile(metric->histogram, 0.5),
                        ch_histogram_quantile(metric->histogram, 0.99),
                        ch_histogram_quantile(metric->histogram, 0.999));
    else if (metric->counter)
        base_buf_printf(out, "%" PRIu64 "\n", metric->counter->value);
    else
        base_buf_printf(out, "%" PRId64 "\n", metric->gauge->value);
}

static void page_peers(struct ch__service *service, const struct ch_http_request *request,
                       struct ch_http_reply *reply)
{
    size_t count, lines = 0;
    struct ch__metric *all = ch__metrics_all(service->env, &count);
    struct peer_line *peers = base_calloc(count + 1, sizeof(*peers));
    for (size_t i = 0; i < count; i++)
        if (ch_label_value(all[i].labels, "peer", peers[lines].peer, sizeof(peers[lines].peer)))
            peers[lines++].metric = &all[i];
    qsort(peers, lines, sizeof(*peers), by_peer);
    for (size_t i = 0; i < lines; i++) {
        if (i == 0 || strcmp(peers[i].peer, peers[i - 1].peer) != 0)
            base_buf_printf(&reply->body, "%s\n", peers[i].peer);
        put_peer_line(peers[i].metric, &reply->body);
    }
    free(peers);
    free(all);
}

static void page_fibers(struct ch__service *service, const struct ch_http_request *request,
                        struct ch_http_reply *reply)
{
    ch_loop_fibers_text(service->env->loop, &reply->body);
}

static void page_faults(struct ch__service *service, const struct ch_http_request *request,
                        struct ch_http_reply *reply)
{
    if (strcmp(request->method, "POST") == 0) {
        if (!service->common.faults && !getenv("STRATA_FAULTS")) {
            reply->code = 403;
            base_buf_put_str(&reply->body, "fault points may be set only with --faults\n");
            return;
        }
        char *list =
            ch__http_unescape(request->arena, request->query, strlen(request->query), true);
        for (char *at = list; at && *at; at++)
            if (*at == '&')
                *at = ',';
        struct base_status status =
            list && *list ? ch__fault_set_all(service->env, list)
                          : base_status_make(BASE_INVALID_ARGUMENT, "POST /faultz?name=action");
        if (base_failed(status)) {
            reply->code = 400;
            base_buf_printf(&reply->body, "%s\n", base_status_text(&status));
            base_status_free(&status);
            return;
        }
        ch_warn(service->env, "fault points set through the admin port: %s", list);
    }
    ch__fault_show(service->env, &reply->body);
}

static const struct page {
    const char *path;
    void (*write)(struct ch__service *service, const struct ch_http_request *request,
                  struct ch_http_reply *reply);
} pages[] = {
    { "/", page_index },         { "/healthz", page_health }, { "/metrics", page_metrics },
    { "/tracez", page_traces },  { "/configz", page_config }, { "/peersz", page_peers },
    { "/fibersz", page_fibers }, { "/faultz", page_faults },
};

static void admin_handle(void *self, const struct ch_http_request *request,
                         struct ch_http_reply *reply)
{
    const struct page *page = NULL;
    for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++)
        if (strcmp(pages[i].path, request->path) == 0)
            page = &pages[i];
    bool reads = strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0;
    reply->content_type = text_plain;
    if (!page) {
        reply->code = 404;
        base_buf_put_str(&reply->body, "there is no such page; / lists them\n");
    } else if (!reads && page->write != page_faults && page->write != page_config) {
        reply->code = 405;
        base_buf_put_str(&reply->body, "this page is read-only\n");
    } else {
        reply->code = 200;
        page->write(self, request, reply);
    }
}

struct ch_http_handler ch__admin_handler(struct ch__service *service)
{
    return (struct ch_http_handler){ .handle = admin_handle,
                                     .self = service,
                                     .body_bytes_max = 64 * 1024 };
}

/* ---- by RPC ---- */

static struct base_status page_call(void *self, struct ch_call *call, const void *message,
                                    void **answer)
{
    const Strata__Chassis__V1__PageRequest *asked = message;
    struct base_arena *arena = ch_call_arena(call);
    const struct ch_http_request request = {
        .method = strcmp(call->endpoint->method->name, "Post") == 0 ? "POST" : "GET",
        .path = base_bytes_cstr(arena, ch_bytes_of(asked->path)),
        .query = base_bytes_cstr(arena, ch_bytes_of(asked->query)),
        .arena = arena,
    };
    struct ch_http_reply reply = { 0 };
    Strata__Chassis__V1__PageReply *page =
        CH_MESSAGE(arena, Strata__Chassis__V1__PageReply, strata__chassis__v1__page_reply);
    admin_handle(self, &request, &reply);
    page->code = (uint32_t)reply.code;
    page->content_type = ch_data_str(reply.content_type);
    page->body = ch_data_of(base_buf_keep(arena, &reply.body));
    *answer = page;
    return BASE_STATUS_OK;
}

void ch__admin_register(struct ch__service *service)
{
    const struct ch_service *rpc = &strata__chassis__v1__pages__service;
    ch_server_add_service(service->server, rpc);
    for (size_t i = 0; i < rpc->method_count; i++)
        ch__server_handle_internal(service->server, &rpc->methods[i], page_call, NULL, service);
    ch__vitals_register(service);
}
