/* Traces: the process at which a request came in has all its spans, and keeps every slow and failed
 * one. No request, and no flood of them, makes that memory grow. */
#include "rpc_echo.h"
#include "service/traces.h"

typedef Strata__Chassis__V1__Span span_t;

#define SAMPLED "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

static struct ch_trace_settings settings;
static ch_time begun, sample_due;

static void setup(struct echo *t)
{
    settings = (struct ch_trace_settings){ true, 0, 100 * CH_S };
    ch__trace_setup(t->env, "/cell/echo/0", &settings);
}

/* The running fiber acts as a handler. */
static void begin(struct echo *t, const char *traceparent)
{
    struct ch_context *context = ch_context_new();
    ch__trace_begin(t->env, context, base_bytes_str(traceparent), false, &sample_due);
    ch_context_set(context);
    begun = ch_now(t->env);
}

static bool end(struct echo *t, enum base_code code)
{
    struct ch__served served = { "/a.v1.Front/Ask", begun, code, .front = true };
    bool kept = ch__trace_end(t->env, &served, NULL);
    ch_context_set(NULL);
    return kept;
}

static Strata__Chassis__V1__FindTracesReply *kept(struct echo *t)
{
    Strata__Chassis__V1__FindTracesRequest all = STRATA__CHASSIS__V1__FIND_TRACES_REQUEST__INIT;
    return ch__traces_find(t->env, &all, &t->arena);
}

static bool is_named(const span_t *span, const char *name)
{
    return base_bytes_eq_str(ch_bytes_of(span->name), name);
}

/* The root's call of a method, with the server's span inside it. */
static const span_t *served(const span_t *root, const char *name)
{
    for (size_t i = 0; i < root->n_children; i++) {
        const span_t *call = root->children[i];
        if (!is_named(call, name))
            continue;
        cr_assert_eq(call->n_children, 1, "the server told nothing of %s", name);
        const span_t *work = call->children[0];
        cr_assert(is_named(work, name) && work->id && work->start_ns >= call->start_ns &&
                  work->start_ns + work->duration_ns <= call->start_ns + call->duration_ns);
        return work;
    }
    cr_assert_fail("%s has no span", name);
    return NULL;
}

RPC_TEST(calls_and_streams_bring_their_spans_back)
{
    struct ch_client_stream *stream;
    struct base_status status;
    void *message;
    setup(t);
    echo_connect(t);
    begin(t, SAMPLED);
    cr_assert(echo_call(t, ECHO_METHOD(SAY), echo_request(t, "hello"), NULL, &status));
    cr_assert_not(base_failed(ch_client_open(t->client, ECHO_METHOD(WATCH), NULL, &stream)));
    cr_assert_not(base_failed(ch_stream_send(stream, echo_request(t, "x"))));
    base_status_drop(ch_stream_close_send(stream));
    while (!base_failed(ch_stream_recv(stream, &t->arena, &message)) && message)
        continue;
    ch_stream_free(stream);
    cr_assert(end(t, BASE_OK));
    cr_assert_eq(kept(t)->n_traces, 1, "a server that told its caller keeps nothing");
    const Strata__Chassis__V1__Trace *trace = kept(t)->traces[0];
    cr_assert(trace->id.data[0] == 0x0a && trace->parent == 0xb7ad6b7169203331);
    cr_assert(is_named(trace->root, "Front/Ask"));
    cr_assert_eq(served(trace->root, "Echo/Say")->bytes_in, 7);
    served(trace->root, "Echo/Watch");
}

RPC_TEST(a_slow_request_is_whole_though_nobody_sampled_it)
{
    EchoRequest *request = echo_request(t, "x");
    struct base_status status;
    setup(t);
    echo_connect(t);
    request->wait_ms = 30;
    for (int slow = 0; slow < 2; slow++, settings.slow = 20 * CH_MS) {
        begin(t, "");
        cr_assert(echo_call(t, ECHO_METHOD(SAY), request, NULL, &status));
        cr_assert_eq(end(t, BASE_OK), slow);
    }
    cr_assert_geq(served(kept(t)->traces[0]->root, "Echo/Say")->duration_ns, 30 * CH_MS);
}

static CH_WAITS void caller_leaves(struct echo *t)
{
    EchoRequest *request = echo_request(t, "x");
    struct ch_call_options options = { .deadline = ch_in(t->env, CH_S) };
    struct base_status status;
    setup(t);
    echo_connect(t);
    request->wait_ms = 5000;
    begin(t, "");
    cr_assert_null(echo_call(t, ECHO_METHOD(SAY), request, &options, &status));
    cr_assert(end(t, base_status_drop(status)));
    echo_stop_server(t, 10 * CH_S);
    Strata__Chassis__V1__FindTracesReply *both = kept(t);
    cr_assert_eq(both->n_traces, 2);
    cr_assert(base_bytes_eq(ch_bytes_of(both->traces[0]->id), ch_bytes_of(both->traces[1]->id)));
    size_t part = both->traces[1]->parent != 0;
    cr_assert_eq(both->traces[part]->parent, both->traces[!part]->root->children[0]->id);
}

Test(trace, a_server_whose_caller_has_left_keeps_its_part)
{
    echo_run_sim(caller_leaves);
}

static CH_WAITS void flood(struct echo *t)
{
    setup(t);
    begin(t, "");
    for (int i = 0; i < 10000; i++)
        CH_TRACE_WAIT(i == 7000 ? "the long one" : "a short one",
                      ch_sleep_until(t->env, ch_in(t->env, i == 7000 ? 100 * CH_S : CH_MS)));
    cr_assert_leq(ch_spans()->len, CH_SPANS_BYTES_MAX);
    cr_assert(end(t, BASE_OK));
    cr_assert_geq(kept(t)->complete_ns, 100 * CH_S);
    for (int i = 0; i < 3 * CH__KEPT_MAX; i++) {
        begin(t, "");
        cr_assert(end(t, BASE_ABORTED));
    }
    const struct ch__kept_ring *failed = &ch__trace_kept(t->env)->rings[CH__KEPT_FAILED];
    cr_assert_eq(failed->next - failed->first, CH__KEPT_MAX);
    cr_assert_lt(kept(t)->complete_ns, CH_S); /* The dropped failures are that recent. */
    const span_t *root = kept(t)->traces[0]->root;
    size_t found = 0;
    for (size_t i = 0; i < root->n_children; i++)
        found += is_named(root->children[i], "the long one");
    cr_assert_eq(found, 1);
}

Test(trace, the_longest_wait_outlasts_a_flood_of_spans_and_of_failures)
{
    echo_run_sim(flood);
}

static CH_WAITS void sampling(struct echo *t)
{
    int count = 0;
    setup(t);
    settings.sample = 100;
    for (int i = 0; i < 100000; i++) {
        begin(t, "");
        count += end(t, BASE_OK);
        cr_assert_gt(count, 0, "a method's first request is a sample");
    }
    cr_assert(count > 800 && count < 1200, "%d", count);
    settings.on = false;
    begin(t, SAMPLED);
    cr_assert(!ch_spans() && !end(t, BASE_INTERNAL));
}

Test(trace, samples_follow_the_settings)
{
    echo_run_sim(sampling);
}

static CH_WAITS void parents(struct echo *t)
{
    static const char *const bad[] = {
        "",
        "00",
        "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-0",
        "ff-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        "00-00000000000000000000000000000000-b7ad6b7169203331-01",
        "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01",
        "00-0AF7651916CD43DD8448EB211C80319C-b7ad6b7169203331-01",
        "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01-more",
        "00_0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
    };
    char out[56];
    setup(t);
    cr_assert_not(ch__trace_parent(out));
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        begin(t, bad[i]);
        cr_assert(ch__trace_parent(out) && strncmp(out, SAMPLED, 20) != 0 && !end(t, BASE_OK),
                  "\"%s\" was taken", bad[i]);
    }
    begin(t, "01-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01-later");
    cr_assert(ch__trace_parent(out) && strncmp(out, SAMPLED, 36) == 0);
    cr_assert(strcmp(out, SAMPLED) != 0 && strcmp(out + 52, "-01") == 0,
              "it has a span of its own");
    end(t, BASE_OK);
}

Test(trace, traceparent_is_taken_and_handed_on_as_w3c_says)
{
    echo_run_sim(parents);
}
