/* test_access.c: who may call what, by the certificates of the two ends (rpc/access.c). Each caller
 * has a folder of certificates, as a host has; server and callers share this process. */
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "chassis/certificate.h"
#include "chassis/usage.h"
#include "chassis/visit.h"
#include "grpc/health/v1/health.strata.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

enum { DAY = 86400, ALLOWED = BASE_OK };

static char root[] = "/tmp/test-access-XXXXXX";

static void file_write(const char *who, const char *name, const struct base_buf *data)
{
    char path[200];
    snprintf(path, sizeof(path), "%s/%s/%s", root, who, name);
    FILE *file = fopen(path, "we");
    cr_assert(file);
    fwrite(data->data, 1, data->len, file);
    fclose(file);
}

static struct base_buf authorities; /* of both cells: they are zones of one system */

/* Makes the folder of `who`. `identity` NULL: it has only the authorities. */
static void folder_make(const char *who, const struct ch_credential *authority,
                        const struct ch_identity *identity, int64_t from)
{
    struct base_buf key = { 0 }, request = { 0 }, certificate = { 0 };
    char path[200];
    snprintf(path, sizeof(path), "%s/%s", root, who);
    cr_assert(mkdir(path, 0700) == 0);
    file_write(who, "cell.pem", &authorities);
    if (!identity)
        return;
    ch_request_make(&key, &request);
    OK(ch_authority_sign(authority, base_buf_bytes(&request), identity, "", from, DAY,
                         &certificate));
    file_write(who, "own.pem", &certificate);
    file_write(who, "own.key", &key);
    base_buf_free(&key);
    base_buf_free(&request);
    base_buf_free(&certificate);
}

static void be(const char *who)
{
    char path[200];
    snprintf(path, sizeof(path), "%s/%s", root, who);
    setenv("STRATA_CREDENTIALS", path, 1);
}

static void folders_make(void)
{
    struct ch_credential prod, other;
    int64_t now = time(NULL);
    cr_assert(mkdtemp(root));
    OK(ch_authority_make("prod", now, &prod));
    OK(ch_authority_make("other", now, &other));
    base_buf_put_bytes(&authorities, base_buf_bytes(&prod.certificate));
    base_buf_put_bytes(&authorities, base_buf_bytes(&other.certificate));
    folder_make("server", &prod, &(struct ch_identity){ CH_MACHINE, "prod", "m1" }, now);
    folder_make("machine", &prod, &(struct ch_identity){ CH_MACHINE, "prod", "m2" }, now);
    folder_make("admin", &prod, &(struct ch_identity){ CH_ADMIN, "prod", "anna" }, now);
    folder_make("zone", &other, &(struct ch_identity){ CH_MACHINE, "other", "m1" }, now);
    folder_make("forger", &other, &(struct ch_identity){ CH_ADMIN, "prod", "anna" }, now);
    folder_make("expired", &prod, &(struct ch_identity){ CH_ADMIN, "prod", "anna" }, now - 2 * DAY);
    folder_make("stranger", NULL, NULL, now);
    ch_credential_free(&prod);
    ch_credential_free(&other);
}

/* Methods of several interfaces, all with Echo's messages. */
static struct ch_method methods[] = {
    { .path = "/strata.blockstore.v1.BlockServer/Read" },
    { .path = "/strata.clustermgr.v1.Cell/SubmitJob" },
    { .path = "/strata.txlayer.v1.TxLayer/Commit" },
    { .path = "/strata.clustermgr.v1.Roster/Join" },
    { .path = "/strata.chassis.v1.Names/List" },
    { .path = "/strata.chassis.v1.Names/Set" },
};
enum { METHODS = sizeof(methods) / sizeof(methods[0]) };

static struct base_status serve(void *self, struct ch_call *call, const void *request, void **reply)
{
    *reply = CH_MESSAGE(ch_call_arena(call), EchoReply, strata__test__v1__echo_reply);
    return BASE_STATUS_OK;
}

static CH_WAITS enum base_code try(struct echo *t, const char *address,
                                   const struct ch_method *method)
{
    struct ch_call_options options = { .deadline = ch_in(t->env, 5 * CH_S), .no_retry = true };
    struct base_status status;
    t->client = ch_client_new(t->env, address, NULL);
    echo_call(t, method, echo_request(t, "?"), &options, &status);
    ch_client_free(t->client);
    t->client = NULL;
    return base_status_drop(status);
}

static CH_WAITS void each_caller(struct echo *t)
{
    static const struct {
        const char *who;
        int codes[METHODS];
    } callers[] = {
        { "machine", { ALLOWED, BASE_PERMISSION_DENIED, ALLOWED, ALLOWED, ALLOWED, ALLOWED } },
        { "admin", { ALLOWED, ALLOWED, ALLOWED, ALLOWED, ALLOWED, ALLOWED } },
        { "zone",
          { BASE_PERMISSION_DENIED, BASE_PERMISSION_DENIED, ALLOWED, ALLOWED, ALLOWED,
            BASE_PERMISSION_DENIED } },
        { "stranger",
          { BASE_UNAUTHENTICATED, BASE_UNAUTHENTICATED, BASE_UNAUTHENTICATED, ALLOWED,
            BASE_UNAUTHENTICATED, BASE_UNAUTHENTICATED } },
        /* Their connections are refused. */
        { "forger",
          { BASE_UNAVAILABLE, BASE_UNAVAILABLE, BASE_UNAVAILABLE, BASE_UNAVAILABLE,
            BASE_UNAVAILABLE, BASE_UNAVAILABLE } },
        { "expired",
          { BASE_UNAVAILABLE, BASE_UNAVAILABLE, BASE_UNAVAILABLE, BASE_UNAVAILABLE,
            BASE_UNAVAILABLE, BASE_UNAVAILABLE } },
    };
    struct ch_server_options options = { .address = "127.0.0.1:0" };
    struct ch_server *server;
    be("server");
    OK(ch_server_new(t->env, &options, &server));
    for (size_t m = 0; m < METHODS; m++) {
        const char *path = methods[m].path;
        methods[m] = *ECHO_METHOD(SAY);
        methods[m].path = path;
        ch_server_handle(server, &methods[m], serve, NULL);
    }
    OK(ch_server_start(server));
    for (size_t i = 0; i < sizeof(callers) / sizeof(callers[0]); i++) {
        be(callers[i].who);
        for (size_t m = 0; m < METHODS; m++) {
            int code = try(t, ch_server_address(server), &methods[m]);
            cr_expect_eq(code, callers[i].codes[m], "%s calls %s: %d", callers[i].who,
                         methods[m].path, code);
        }
    }
    unsetenv("STRATA_CREDENTIALS"); /* without TLS */
    cr_expect_eq(try(t, ch_server_address(server), &methods[0]), BASE_UNAVAILABLE);
    ch_server_stop(server, ch_in(t->env, CH_S));
}

static void folders_remove(void)
{
    char command[100];
    base_buf_free(&authorities);
    snprintf(command, sizeof(command), "rm -r %s", root);
    cr_expect_eq(system(command), 0);
}

Test(access, depends_on_the_certificate, .timeout = 120)
{
    folders_make();
    echo_run_real(each_caller);
    folders_remove();
}

/* ---- calls to a machine that has left ---- */

/* Gives "machine" a roster with one line, and waits until its server has read that. */
static CH_WAITS void roster_set(struct echo *t, const struct ch_server *own, const char *cell,
                                int key, const char *host)
{
    struct base_buf text = { 0 };
    base_buf_printf(&text, "spiffe://%s/machine/m1 %064d %s\n", cell, key, host);
    const char *path = base_arena_printf(&t->arena, "%s/machine/roster", root);
    struct ch_roster roster = ch_roster_parse(base_buf_bytes(&text), &t->arena);
    OK(ch_file_write_all(t->env, path, base_buf_bytes(&text)));
    base_buf_free(&text);
    ECHO_AWAIT(t, ch_roster_find(&own->roster.roster, &roster.holders[0].identity));
}

static CH_WAITS struct base_status answer_each(void *self, struct ch_call *call)
{
    EchoReply reply = STRATA__TEST__V1__ECHO_REPLY__INIT;
    for (void *request;;) {
        BASE_TRY(ch_call_recv(call, NULL, &request));
        if (!request)
            return BASE_STATUS_OK;
        BASE_TRY(ch_call_send(call, &reply));
    }
}

static CH_WAITS enum base_code exchange(struct echo *t, struct ch_client_stream *stream)
{
    void *reply;
    struct base_status status = ch_stream_send(stream, echo_request(t, "secret"));
    return base_status_drop(base_failed(status) ? status
                                                : ch_stream_recv(stream, &t->arena, &reply));
}

static CH_WAITS void host_leaves(struct echo *t)
{
    struct ch_server_options options = { .address = "127.0.0.1:0" };
    struct ch_method chat = *ECHO_METHOD(CHAT), say = *ECHO_METHOD(SAY), refresh = say;
    struct ch_server *other, *own;
    struct ch_client_stream *stream;
    chat.path = "/strata.blockstore.v1.BlockServer/Append";
    say.path = "/strata.blockstore.v1.BlockServer/Read";
    refresh.path = "/strata.clustermgr.v1.Roster/Refresh";
    be("server"); /* it never hears of a change, as a machine that is locked out */
    OK(ch_server_new(t->env, &options, &other));
    ch_server_handle_stream(other, &chat, answer_each, NULL);
    ch_server_handle(other, &say, serve, NULL);
    ch_server_handle(other, &refresh, serve, NULL);
    OK(ch_server_start(other));
    be("machine");
    OK(ch_server_new(t->env, &options, &own));
    OK(ch_server_start(own));
    const char *address = ch_server_address(other);
    struct ch_client *client = ch_client_new(t->env, address, NULL);

    roster_set(t, own, "prod", 1, "127.0.0.10");
    OK(ch_client_open(client, &chat, NULL, &stream));
    cr_assert_eq((int)exchange(t, stream), ALLOWED, "a host may be newer than the roster");
    roster_set(t, own, "prod", 2, "127.0.0.1");
    cr_assert_eq((int)exchange(t, stream), ALLOWED, "another host has left");
    roster_set(t, own, "other", 3, "127.0.0.1");
    cr_assert_eq(exchange(t, stream), BASE_UNAVAILABLE, "a successor has the address");
    ch_stream_free(stream);
    OK(ch_client_open(client, &chat, NULL, &stream));
    cr_assert_eq((int)exchange(t, stream), ALLOWED, "the successor is called");

    roster_set(t, own, "other", 4, "127.0.0.2");
    cr_assert_eq(exchange(t, stream), BASE_UNAVAILABLE, "another zone's machine has left");
    ch_stream_free(stream);
    OK(ch_client_open(client, &chat, NULL, &stream));
    cr_assert_eq(exchange(t, stream), BASE_UNAVAILABLE, "a new call");
    ch_stream_free(stream);
    cr_assert_eq(try(t, address, &say), BASE_UNAVAILABLE, "a new client");
    cr_assert_eq((int)try(t, address, &refresh), ALLOWED, "the roster may be out of date");

    roster_set(t, own, "other", 5, "127.0.0.1");
    OK(ch_client_open(client, &chat, NULL, &stream));
    cr_assert_eq((int)exchange(t, stream), ALLOWED, "a successor has come later");
    ch_stream_free(stream);
    ch_client_free(client);
    ch_server_stop(own, ch_in(t->env, CH_S));
    ch_server_stop(other, ch_in(t->env, CH_S));
}

/* A machine that is locked out may still run. It must get no more data, and its answers must not
 * count. */
Test(access, no_call_goes_to_a_host_that_has_left_the_roster, .timeout = 120)
{
    folders_make();
    echo_run_real(host_leaves);
    folders_remove();
}

/* ---- the front door ---- */

static CH_WAITS void front_door(struct echo *t)
{
    static const struct {
        const char *path, *text;
        int inside, front;
    } calls[] = {
        { "/google.datastore.v1.Datastore/Commit", "a", ALLOWED, ALLOWED },
        { "/google.datastore.v1.Datastore/Commit", "projects/p/instances/own", ALLOWED,
          BASE_PERMISSION_DENIED },
        { "/google.datastore.v1.Datastore/Commit", "projects/p/instances/own/tables/t", ALLOWED,
          BASE_PERMISSION_DENIED },
        { "/google.datastore.v1.Datastore/Commit", "projects/p/instances/owner", ALLOWED, ALLOWED },
        { "/strata.tablet.v1.Tabletserver/MetaWrite", "a", ALLOWED, BASE_UNIMPLEMENTED },
        { "/strata.clustermgr.v1.Cell/SubmitJob", "a", ALLOWED, BASE_UNIMPLEMENTED },
    };
    enum { CALLS = sizeof(calls) / sizeof(calls[0]) };
    struct ch_method all[CALLS];
    struct ch_server_options options = { .address = "127.0.0.1:0", .front = "127.0.0.1:0" };
    struct ch_server *server;
    OK(ch_server_new(t->env, &options, &server));
    for (size_t i = 0; i < CALLS; i++) {
        all[i] = *ECHO_METHOD(SAY);
        all[i].path = calls[i].path;
        ch_server_handle(server, &all[i], serve, NULL);
    }
    ch_server_reserve(server, "projects/p/instances/own");
    OK(ch_server_start(server));
    for (size_t i = 0; i < CALLS; i++)
        for (int front = 0; front < 2; front++) {
            struct ch_call_options call = { .deadline = ch_in(t->env, 5 * CH_S), .no_retry = true };
            struct base_status status;
            t->client = ch_client_new(
                t->env, front ? ch_server_front(server) : ch_server_address(server), NULL);
            echo_call(t, &all[i], echo_request(t, calls[i].text), &call, &status);
            ch_client_free(t->client);
            t->client = NULL;
            int code = base_status_drop(status);
            cr_expect_eq(code, front ? calls[i].front : calls[i].inside,
                         "%s \"%s\" at the %s door: %d", calls[i].path, calls[i].text,
                         front ? "front" : "inner", code);
        }
    ch_server_stop(server, ch_in(t->env, CH_S));
}

static CH_WAITS struct base_status tell_context(void *self, struct ch_call *call,
                                                const void *request, void **reply)
{
    const struct ch_context *context = ch_context_current();
    return base_status_make(BASE_ABORTED, "<%s %d %zu>", ch_tenant_project(), context->criticality,
                            ch_call_metadata(call, "strata-passed").len);
}

static CH_WAITS void claims(struct echo *t)
{
    const struct ch_metadata claimed[] = { { "x-strata-tenant", BASE_BYTES_LIT("victim") },
                                           { "strata-passed", BASE_BYTES_LIT("1") } };
    struct ch_server_options options = { .address = "127.0.0.1:0", .front = "127.0.0.1:0" };
    struct ch_method method = *ECHO_METHOD(SAY);
    struct ch_server *server;
    method.path = "/google.datastore.v1.Datastore/Commit";
    OK(ch_server_new(t->env, &options, &server));
    ch_server_handle(server, &method, tell_context, NULL);
    OK(ch_server_start(server));
    for (int front = 0; front < 2; front++) {
        struct ch_call_options call = { .critical = true,
                                        .metadata = claimed,
                                        .metadata_count = 2 };
        struct base_status status;
        t->client = ch_client_new(
            t->env, front ? ch_server_front(server) : ch_server_address(server), NULL);
        echo_call(t, &method, echo_request(t, "a"), &call, &status);
        cr_expect(strstr(base_status_text(&status), front ? "< 1 0>" : "<victim 0 1>"), "%s",
                  base_status_text(&status));
        base_status_free(&status);
        ch_client_free(t->client);
        t->client = NULL;
    }
    ch_server_stop(server, ch_in(t->env, CH_S));
}

/* Passes the call on to a server that is not there. */
static CH_WAITS struct base_status forward(void *self, struct ch_call *call, const void *request,
                                           void **reply)
{
    struct echo *t = self;
    struct ch_call_options options = { .forwards = true, .no_retry = true };
    struct ch_client *nobody = ch_client_new(t->env, "127.0.0.1:1", NULL);
    struct base_status status =
        ch_client_call(nobody, ECHO_METHOD(SAY), request, &options, ch_call_arena(call), reply);
    ch_client_free(nobody);
    return base_status_wrap(status, "tabletserver/7");
}

static CH_WAITS void inner_failures(struct echo *t)
{
    struct ch_server_options options = { .address = "127.0.0.1:0", .front = "127.0.0.1:0" };
    struct ch_method method = *ECHO_METHOD(SAY);
    struct ch_server *server;
    method.path = "/google.bigtable.v2.Bigtable/MutateRow";
    OK(ch_server_new(t->env, &options, &server));
    ch_server_handle(server, &method, forward, t);
    OK(ch_server_start(server));
    for (int front = 0; front < 2; front++) {
        struct ch_call_options call = { .no_retry = true };
        struct base_status status;
        t->client = ch_client_new(
            t->env, front ? ch_server_front(server) : ch_server_address(server), NULL);
        echo_call(t, &method, echo_request(t, "a"), &call, &status);
        cr_expect_eq(status.code, BASE_UNAVAILABLE);
        cr_expect_eq(!strstr(base_status_text(&status), "tabletserver/7"), front, "%s",
                     base_status_text(&status));
        base_status_free(&status);
        ch_client_free(t->client);
        t->client = NULL;
    }
    ch_server_stop(server, ch_in(t->env, CH_S));
}

/* A client can do nothing with the addresses and folders of the cell. */
Test(access, an_outage_names_no_inner_server_at_a_front_door)
{
    echo_run_real(inner_failures);
}

/* Otherwise a client could pass others in the queue, or work on their account. */
Test(access, clients_choose_neither_tenant_nor_priority)
{
    echo_run_real(claims);
}

Test(access, front_doors_serve_nothing_of_our_own)
{
    echo_run_real(front_door);
}

/* ---- the memory that a client can take ---- */

static struct base_status let_in(void *self, const char *authorization, struct ch_key *key)
{
    *key = (struct ch_key){ .project = "*", .role = CH_KEY_ADMIN };
    return BASE_STATUS_OK;
}

static CH_WAITS void guarded_serve(struct echo *t, const struct ch_method *method)
{
    const char *address = t->simulated ? "10.0.0.1:0" : "127.0.0.1:0";
    OK(ch_server_new(t->env, &(struct ch_server_options){ address, address }, &t->server));
    ch_server_guard(t->server, &(struct ch_guard){ let_in });
    if (method)
        ch_server_handle_stream(t->server, method, t->extra, t);
    OK(ch_server_start(t->server));
    t->client = ch_client_new(t->env, ch_server_front(t->server), NULL);
}

/* Each unknown field has two bytes on the wire, and over twenty times as many when decoded. */
static void bloat(ProtobufCMessage *message, size_t fields, struct base_arena *arena)
{
    message->n_unknown_fields = (unsigned)fields;
    message->unknown_fields = BASE_NEW_ARRAY(arena, ProtobufCMessageUnknownField, fields);
    for (size_t i = 0; i < fields; i++)
        message->unknown_fields[i] =
            (ProtobufCMessageUnknownField){ .tag = 15, .len = 1, .data = (uint8_t *)"" };
}

/* Anybody may ask for health and reflection, so such a call must cost little. */
RPC_TEST_FRONT(a_caller_without_a_key_may_send_little)
{
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    const struct ch_method *check =
        &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK];
    void *reply;
    guarded_serve(t, NULL);
    OK(ch_client_call(t->client, check, &request, NULL, &t->arena, &reply));
    bloat(&request.base, 10000, &t->arena);
    FAILS(BASE_INVALID_ARGUMENT,
          ch_client_call(t->client, check, &request, NULL, &t->arena, &reply));
}

/* Answers once when the call is let in, and again when it holds its request. */
static CH_WAITS struct base_status keep_request(void *self, struct ch_call *call)
{
    EchoReply reply = STRATA__TEST__V1__ECHO_REPLY__INIT;
    void *request;
    BASE_TRY(ch_call_send(call, &reply));
    BASE_TRY(ch_call_recv(call, NULL, &request));
    BASE_TRY(ch_call_send(call, &reply));
    return ch_call_recv(call, NULL, &request);
}

/* Admission cannot stop a client that opens its calls first, and sends their requests later. */
RPC_TEST_FRONT(requests_count_as_decoded_and_are_refused_far_beyond_the_limit)
{
    static struct ch_method method;
    struct ch_client_stream *first, *second;
    EchoRequest *request = echo_request(t, "x");
    void *reply;
    method = *ECHO_METHOD(CHAT);
    method.path = "/google.bigtable.v2.Bigtable/MutateRows";
    t->extra = keep_request;
    guarded_serve(t, &method);
    t->server->requests.max = 2 << 20; /* far more than the request has on the wire */
    bloat(&request->base, 100000, &t->arena);
    OK(ch_client_open(t->client, &method, NULL, &first));
    OK(ch_client_open(t->client, &method, NULL, &second));
    OK(ch_stream_recv(first, &t->arena, &reply));
    OK(ch_stream_recv(second, &t->arena, &reply));
    OK(ch_stream_send(first, request));
    OK(ch_stream_recv(first, &t->arena, &reply));
    OK(ch_stream_send(second, request));
    struct base_status status = ch_stream_recv(second, &t->arena, &reply);
    cr_assert(status.code == BASE_RESOURCE_EXHAUSTED && status.retry_ms > 0);
    base_status_free(&status);
    ch_stream_free(first);
    ch_stream_free(second);
}

/* ---- what a client leaves unread or unfinished ---- */

enum { LARGE = 12 << 20 }; /* more than flow control lets through to a client that does not read */

static struct base_status let_in_by_name(void *self, const char *authorization, struct ch_key *key)
{
    *key = (struct ch_key){ .role = CH_KEY_ADMIN };
    snprintf(key->project, sizeof(key->project), "%s", authorization);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status send_without_end(void *self, struct ch_call *call)
{
    struct echo *t = self;
    struct base_status status = BASE_STATUS_OK;
    EchoReply reply = STRATA__TEST__V1__ECHO_REPLY__INIT;
    reply.payload = ch_data_of(base_bytes(base_arena_calloc(ch_call_arena(call), 1, LARGE), LARGE));
    for (t->calls++; !base_failed(status); t->sent += !base_failed(status))
        status = ch_call_send(call, &reply);
    t->ended++;
    return status;
}

static CH_WAITS struct ch_client_stream *open_for(struct echo *t, const struct ch_method *method,
                                                  const char *project)
{
    struct ch_client_stream *stream;
    const struct ch_metadata token = { "authorization", base_bytes_str(project) };
    struct ch_call_options options = { .metadata = &token, .metadata_count = 1 };
    size_t calls = t->calls;
    OK(ch_client_open(t->client, method, &options, &stream));
    OK(ch_stream_send(stream, echo_request(t, "x")));
    ECHO_AWAIT(t, t->calls > calls);
    /* The simulator lets one message through, however large. */
    ECHO_AWAIT(t, !t->simulated || t->sent + t->ended >= t->calls);
    return stream;
}

/* A client that does not read must not fill the server, nor cost another project its replies. */
RPC_TEST_FRONT(unread_replies_have_a_limit_for_each_project)
{
    const char *address = t->simulated ? "10.0.0.1:0" : "127.0.0.1:0";
    static struct ch_method method;
    void *reply;
    OK(ch_server_new(t->env, &(struct ch_server_options){ address, address }, &t->server));
    method = *ECHO_METHOD(WATCH);
    method.path = "/google.bigtable.v2.Bigtable/ReadRows";
    ch_server_guard(t->server, &(struct ch_guard){ let_in_by_name });
    ch_server_handle_stream(t->server, &method, send_without_end, t);
    OK(ch_server_start(t->server));
    t->server->replies.max = LARGE; /* so one reply is more than a project's half */
    t->client = ch_client_new(t->env, ch_server_front(t->server), NULL);
    struct ch_client_stream *hung = open_for(t, &method, "rival"),
                            *more = open_for(t, &method, "rival");
    FAILS(BASE_UNAVAILABLE, ch_stream_recv(more, &t->arena, &reply));
    struct ch_client_stream *other = open_for(t, &method, "shop");
    OK(ch_stream_recv(other, &t->arena, &reply));
    if (t->simulated) { /* after half a minute the hung calls make way */
        (void)ch_sleep_until(t->env, ch_in(t->env, 31 * CH_S));
        cr_assert_eq(t->ended, 3);
    }
    ch_stream_free(hung);
    ch_stream_free(more);
    ch_stream_free(other);
}

static CH_WAITS struct base_status answer_large(void *self, struct ch_call *call,
                                                const void *request, void **reply)
{
    struct base_arena *arena = ch_call_arena(call);
    EchoReply *large = *reply = CH_MESSAGE(arena, EchoReply, strata__test__v1__echo_reply);
    large->payload = ch_data_of(base_bytes(base_arena_calloc(arena, 1, LARGE), LARGE));
    ch_call_add_trailer(call, "x-test", BASE_BYTES_LIT("outlives the arena"));
    return BASE_STATUS_OK;
}

/* Serves the method that it returns at a front door. */
static CH_WAITS const struct ch_method *large_serve(struct echo *t)
{
    static struct ch_method method;
    const struct ch_server_options options = { "127.0.0.1:0", "127.0.0.1:0" };
    method = *ECHO_METHOD(ACT);
    method.path = "/google.datastore.v1.Datastore/Lookup";
    OK(ch_server_new(t->env, &options, &t->server));
    ch_server_handle(t->server, &method, answer_large, t);
    OK(ch_server_start(t->server));
    t->client = ch_client_new(t->env, ch_server_front(t->server), NULL);
    return &method;
}

RPC_TEST_REAL(a_unary_reply_waits_without_its_arena_and_is_counted)
{
    struct ch_client_stream *stream;
    EchoReply *reply;
    struct ch_method method = *large_serve(t);
    method.server_streaming = true; /* so the client need not read at once */
    OK(ch_client_open(t->client, &method, NULL, &stream));
    OK(ch_stream_send(stream, echo_request(t, "x")));
    ECHO_AWAIT(t, t->server->replies.used > LARGE);
    cr_assert_lt(t->server->calls->arena.bytes + t->server->calls->out.cap, CH__KEPT_BUF_BYTES);
    OK(ch_stream_recv(stream, &t->arena, (void **)&reply));
    cr_assert_eq(reply->payload.len, LARGE);
    OK(ch_stream_recv(stream, &t->arena, (void **)&reply));
    cr_assert_eq(t->server->replies.used, 0);
    ch_stream_free(stream);
}

RPC_TEST(a_visit_counts_its_request_as_decoded)
{
    struct ch_http_request http = { .authorization = "", .arena = &t->arena };
    struct ch_visit visit;
    guarded_serve(t, NULL);
    OK(ch_visit_begin(t->server, &http, &visit));
    EchoRequest *request = echo_request(t, "x");
    bloat(&request->base, 10000, &t->arena);
    OK(ch_visit_allows(&visit, ECHO_METHOD(SAY), &request->base));
    cr_assert_gt(t->server->admission.bytes, 200000);
    cr_assert_eq(t->server->requests.used, t->server->admission.bytes);
    ch_visit_end(&visit);
    cr_assert_eq(t->server->admission.bytes + t->server->requests.used, 0);
}
