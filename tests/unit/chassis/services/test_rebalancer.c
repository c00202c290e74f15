/* Two real endpoints, of which one has all clients. It must ask for reconnects only while scaling
 * is active and its peer is ready, and a reconnect must fail no call. */
#include <unistd.h>

#include "../rpc/raw_frames.h"
#include "../rpc/rpc_echo.h"
#include "chassis/rest.h"
#include "http2/http2_int.h"
#include "names_double.h"
#include "rpc/rpc_server_int.h"
#include "service/rebalancer.h"

static const char SCALING[] = "/c/scaling/state", PATH[] = "/public.Echo/Act";
static size_t asked;

/* Counts the calls of ten connections, ends the window early, and waits for the decision. */
static CH_WAITS void window_pass(struct echo *t, struct ch__rebalancer *rebalancer, int calls)
{
    for (int i = 0; i < calls; i++)
        ch__client_should_reconnect(rebalancer->server, (char[]){ (char)('0' + i % 10), 0 });
    rebalancer->window_begun = ch_in(t->env, -CH__REBALANCE_WINDOW_S * CH_S);
    ch__client_should_reconnect(rebalancer->server, "0");
    ECHO_AWAIT(t, rebalancer->window_ended.waiters.first);
}

RPC_TEST_REAL(an_endpoint_acts_under_load_while_scaling_is_active_and_a_peer_is_ready)
{
    struct names_double *names = names_double_new();
    struct ch__rebalancer all[2], *own = &all[0];
    struct ch_gate gate;
    OK(names_double_start(names, t->env, "127.0.0.1:0"));
    struct ch_naming *naming = ch_naming_new(t->env, names_double_address(names));
    ch_gate_init(&gate, t->env, "test");
    for (size_t i = 0; i < 2; i++) {
        const struct ch_server_options options = { .address = "127.0.0.1:0",
                                                   .front = "127.0.0.1:0" };
        all[i] = (struct ch__rebalancer){ NULL, naming, "/c/job", SCALING };
        OK(ch_server_new(t->env, &options, &all[i].server));
        OK(ch__rebalancer_start(&all[i], &gate));
        OK(ch_server_start(all[i].server));
        names_double_publish(names, i ? "/c/job/1" : "/c/job/0", all[i].server->bound, true);
    }
    window_pass(t, own, 10);
    cr_assert_null(own->state);

    names_double_publish(names, SCALING, "off", true);
    for (int i = 0; i < 50; i++)
        window_pass(t, own, 3000);
    cr_assert_eq(own->comparisons->value, 0);

    names_double_publish(names, SCALING, CH_SCALING_ACTIVE, true);
    ECHO_AWAIT(t, (window_pass(t, own, 3000), own->comparisons->value >= 5));
    cr_assert_eq(own->reconnects->value, 0);

    ch_server_set_serving(all[1].server, true);
    ECHO_AWAIT(t, (window_pass(t, own, 3000), own->reconnects->value > 0));
    cr_assert_leq(own->reconnects->value, 7);

    ch_gate_stop(&gate);
    for (size_t i = 0; i < 2; i++)
        ch_server_stop(all[i].server, ch_now(t->env));
    ch_naming_free(naming);
    names_double_stop(names);
    names_double_free(names);
}

static bool always(void *count, const char *peer)
{
    ++*(size_t *)count;
    return true;
}

static void send_all(int fd, struct base_buf *out)
{
    cr_assert_eq(send(fd, out->data, out->len, 0), (ssize_t)out->len);
    base_buf_free(out);
}

static bool has_come(int fd, struct base_bytes mark)
{
    char in[4096];
    ssize_t got = recv(fd, in, sizeof(in), MSG_PEEK | MSG_DONTWAIT);
    return got > 0 && memmem(in, (size_t)got, mark.data, mark.len);
}

static CH_WAITS void rest_serve(void *t, const struct ch_http_request *request,
                                struct ch_http_reply *reply)
{
    ch_rest_serve(((struct echo *)t)->server, &(struct ch_rest_api){ 0 }, NULL, request, reply);
}

/* Returns a connection to a client port that asks everybody to reconnect, and counts in `asked`. */
static CH_WAITS int front_connect(struct echo *t)
{
    static struct ch_http_handler rest = { rest_serve };
    static struct ch_method method;
    rest.self = t;
    t->server_options.front = "127.0.0.1:0";
    t->server_options.http = &rest;
    t->server_options.address = "127.0.0.1:0";
    OK(ch_server_new(t->env, &t->server_options, &t->server));
    echo_register(t);
    method = *ECHO_METHOD(ACT);
    method.path = PATH; /* a client port hides Strata's own services */
    ch_server_handle(t->server, &method, ch__server_find(t->server, ECHO_METHOD(ACT)->path)->unary,
                     t);
    OK(ch_server_start(t->server));
    ch_server_set_serving(t->server, true);
    echo_connect(t);
    t->server->on_client_call = always;
    t->server->on_client_call_self = &asked;
    return connect_from("127.0.0.1", ch_server_front(t->server));
}

RPC_TEST_REAL(open_calls_and_those_that_cross_the_goaway_are_served)
{
    struct base_buf out = { 0 };
    int fd = front_connect(t);
    put_greeting(&out);
    put_begin(&out, 1, PATH);
    send_all(fd, &out);
    ECHO_AWAIT(t, has_come(fd, BASE_BYTES_LIT(CH__H2_DRAIN_PING)));
    put_begin(&out, 3, PATH);
    put_frame(&out, PING, ACK, 0, BASE_BYTES_LIT(CH__H2_DRAIN_PING));
    send_all(fd, &out);
    put_frame(&out, GOAWAY, 0, 0, BASE_BYTES_LIT("\0\0\0\3\0\0\0\0"));
    ECHO_AWAIT(t, has_come(fd, base_buf_bytes(&out)));
    base_buf_clear(&out);
    put_frame(&out, DATA, END_STREAM, 1, BASE_BYTES_LIT("\0\0\0\0\5\n\3one"));
    put_frame(&out, DATA, END_STREAM, 3, BASE_BYTES_LIT("\0\0\0\0\5\n\3two"));
    send_all(fd, &out);
    ECHO_AWAIT(t, has_come(fd, BASE_BYTES_LIT("one")) && has_come(fd, BASE_BYTES_LIT("two")));
    close(fd);
}

RPC_TEST_REAL(rest_clients_are_asked_too_but_neither_health_checks_nor_the_clusters_servers)
{
    struct base_buf out = { 0 };
    struct base_status status;
    int fd = front_connect(t);
    cr_assert(echo_call(t, ECHO_METHOD(ACT), echo_request(t, "inner"), NULL, &status));
    base_buf_put_str(&out, "GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    send_all(fd, &out);
    ECHO_AWAIT(t, has_come(fd, BASE_BYTES_LIT("Ok\n")));
    cr_assert(asked == 0 && t->server->readiness.passing_since > 0);
    base_buf_put_str(&out, "GET /v1/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    send_all(fd, &out);
    ECHO_AWAIT(t, has_come(fd, BASE_BYTES_LIT("Connection: close")));
    close(fd);
}
