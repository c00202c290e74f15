/* rest_probe: shows what the daemons' own route tables make of HTTP requests. A running cluster
 * cannot show that, because its handlers refuse or ignore many fields. So here a stand-in takes the
 * place of every handler. It reports the request that it gets, and answers as it is told.
 *
 * Each line of standard input has these parts, with tabs between them:
 *     "bigtable" or "datastore", the verb, the path, the query, the body, the answer in JSON
 * Each line of standard output is an object with the HTTP `code` and `body`. If the request has
 * reached the stand-in, the object also has the `method` and the `request`. */
#include <stdio.h>
#include <stdlib.h>

#include "chassis/rest.h"
#include "chassis/sim.h"

extern const struct ch_rest_api qry_rest_api, tab_rest_api;

static void must(struct base_status status)
{
    if (!base_failed(status))
        return;
    fprintf(stderr, "rest_probe: %s\n", base_status_text(&status));
    abort();
}

static struct base_status stand_in(void *answer, const struct ch_method *method, void *request,
                                   struct base_arena *arena, void **reply)
{
    struct base_buf json = { 0 };
    must(ch_proto_to_json(request, false, &json));
    printf("\"method\":\"%s\",\"request\":%.*s,", method->path, BASE_FMT(base_buf_bytes(&json)));
    base_buf_free(&json);
    return ch_proto_from_json(method->reply, base_bytes_str(answer), arena,
                              (ProtobufCMessage **)reply);
}

static char *take_part(char **line)
{
    char *part = strsep(line, "\t\n");
    BASE_ASSERT(part);
    return part;
}

static CH_WAITS void serve_line(struct ch_server *server, char *line)
{
    struct base_arena arena = { 0 };
    struct ch_http_request request = { .content_type = "application/json",
                                       .authorization = "",
                                       .arena = &arena };
    struct ch_http_reply reply = { 0 };
    struct ch_rest_api api = strcmp(take_part(&line), "bigtable") ? qry_rest_api : tab_rest_api;
    api.run = stand_in;
    request.method = take_part(&line);
    request.path = take_part(&line);
    request.query = take_part(&line);
    request.body = base_bytes_str(take_part(&line));

    printf("{");
    ch_rest_serve(server, &api, take_part(&line), &request, &reply);
    BASE_ASSERT(reply.body.len > 0);
    reply.body.len -= reply.body.data[reply.body.len - 1] == '\n'; /* an error ends with one */
    printf("\"code\":%d,\"body\":%.*s}\n", reply.code, BASE_FMT(base_buf_bytes(&reply.body)));
    base_buf_free(&reply.body);
    base_arena_free(&arena);
}

static void serve(void *sim)
{
    CH_FIBER_ENTRY();
    struct ch_env *env = ch_sim_tester_env(sim);
    struct ch_server *server;
    char *line = NULL;
    size_t size = 0;
    must(ch_server_new(env, &(struct ch_server_options){ .address = "0.0.0.0:0" }, &server));
    must(ch_server_start(server));
    ch_server_set_serving(server, true);
    while (getline(&line, &size, stdin) > 0)
        serve_line(server, line);
    free(line);
    ch_server_stop(server, ch_now(env));
}

int main(void)
{
    struct ch_sim *sim = ch_sim_new(1);
    ch_sim_do(sim, serve, sim, CH_NEVER);
    ch_sim_free(sim);
    return 0;
}
