/* test_reservation.c: what the calls of a server hold together, when they reserve it first
 * (chassis/reservation.h). The handlers take no memory. They only count what they would hold. */
#include <sys/param.h>

#include "chassis/usage.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

enum {
    LIMIT = 256 << 20,
    GRANT = 8 << 20,
    GRANTS = LIMIT / 8 / GRANT, /* that fit into the budget */
    LARGE = 4 << 20,
    SMALL = 10 << 10,
    CALLS = 600,
};

#define RESERVATION_TEST(name) \
    RPC_VARIANT(reservation, name, echo_run_sim) static void body_##name(struct echo *t)

static size_t held, held_most;

static CH_WAITS struct base_status reserve(size_t bytes, bool writes)
{
    ch_reservation_begin(
        (struct ch_reservation_terms){ .grant_bytes = GRANT, .reads = 1, .writes = writes });
    if (ch_reservation_take(bytes))
        return BASE_STATUS_OK;
    BASE_TRY(ch_reservation_wait(CH_NEVER));
    ch_reservation_add(bytes);
    return BASE_STATUS_OK;
}

/* Holds `reply_bytes` for `wait_ms`. A request with a text counts as a write. */
static CH_WAITS struct base_status hold(void *self, struct ch_call *call, const void *message,
                                        void **reply)
{
    struct echo *t = self;
    const EchoRequest *request = message;
    BASE_TRY(reserve(request->reply_bytes, request->text.len > 0));
    held += request->reply_bytes;
    held_most = MAX(held_most, held);
    (void)ch_sleep_until(t->env, ch_in(t->env, request->wait_ms * CH_MS));
    held -= request->reply_bytes;
    *reply = CH_MESSAGE(ch_call_arena(call), EchoReply, strata__test__v1__echo_reply);
    return BASE_STATUS_OK;
}

/* Sends messages until the call is cut. */
static CH_WAITS struct base_status flood(void *self, struct ch_call *call)
{
    enum { MESSAGES = 1000, MESSAGE_BYTES = 256 << 10 };
    struct echo *t = self;
    EchoReply reply = STRATA__TEST__V1__ECHO_REPLY__INIT;
    reply.payload = ch_data_of(
        base_bytes(base_arena_calloc(ch_call_arena(call), 1, MESSAGE_BYTES), MESSAGE_BYTES));
    struct base_status status = reserve(LARGE, false);
    t->calls++;
    for (int i = 0; i < MESSAGES && !base_failed(status); i++)
        status = ch_call_send(call, &reply);
    t->cancelled++;
    return status;
}

static CH_WAITS void serve(struct echo *t)
{
    const struct ch_server_options options = { .address = "127.0.0.1:0", .memory_limit = LIMIT };
    OK(ch_server_new(t->env, &options, &t->server));
    t->server->pressure.limit = 0; /* the memory of the test's own process does not count */
    ch_server_handle(t->server, ECHO_METHOD(SAY), hold, t);
    ch_server_handle_stream(t->server, ECHO_METHOD(CHAT), flood, t);
    OK(ch_server_start(t->server));
    echo_connect(t);
}

struct caller {
    struct echo *t;
    const char *project;
    uint32_t bytes, wait_ms;
    bool writes;
    ch_time timeout;
    /* The outcome: */
    enum base_code code;
    uint32_t retry_ms;
    ch_time took;
};

static void call(void *arg)
{
    CH_FIBER_ENTRY();
    struct caller *caller = arg;
    struct echo *t = caller->t;
    ch_time begun = ch_now(t->env);
    struct ch_call_options options = { .deadline = begun + (caller->timeout ?: 60 * CH_S),
                                       .no_retry = true };
    EchoRequest *request = echo_request(t, caller->writes ? "write" : "");
    struct base_status status;
    request->reply_bytes = caller->bytes;
    request->wait_ms = caller->wait_ms;
    ch_work_for(base_bytes_str(caller->project ?: "p"), BASE_BYTES_EMPTY);
    echo_call(t, ECHO_METHOD(SAY), request, &options, &status);
    caller->retry_ms = status.retry_ms;
    caller->code = base_status_drop(status);
    caller->took = ch_now(t->env) - begun;
}

static struct caller *burst(struct ch_gather *gather, struct caller like)
{
    struct caller *callers = BASE_NEW_ARRAY(&like.t->arena, struct caller, CALLS);
    ch_gather_init(gather, "callers");
    for (size_t i = 0; i < CALLS; i++) {
        callers[i] = like;
        ch_gather_add(gather, call, &callers[i]);
    }
    return callers;
}

static CH_WAITS void expect_nothing_reserved(struct echo *t)
{
    const struct ch__read_memory *memory = &t->server->read_memory;
    ECHO_AWAIT(t, memory->reads == 0);
    cr_assert_eq(memory->granted->value, 0);
    cr_assert_eq(memory->grants[0].free.units, memory->grants_max);
    cr_assert_eq(memory->stalled.used, 0);
}

/* Reads that would hold 2,400 MiB all succeed, a few at a time. A small read passes them all. A
 * write, and another project's large read, wait for only one turn. */
RESERVATION_TEST(large_reads_wait_for_each_other)
{
    struct ch_gather gather;
    serve(t);
    struct caller *callers =
        burst(&gather, (struct caller){ .t = t, .bytes = LARGE, .wait_ms = 100 });
    ECHO_AWAIT(t, t->server->read_memory.grants[0].waiting > CALLS / 2);
    struct caller small = { .t = t, .bytes = SMALL };
    struct caller other = { .t = t, .project = "other", .bytes = LARGE };
    struct caller write = { .t = t, .bytes = LARGE, .writes = true };
    call(&write);
    cr_assert(write.code == BASE_OK && write.took < 250 * CH_MS);
    call(&small);
    call(&other);
    cr_assert(small.code == BASE_OK && small.took < 20 * CH_MS);
    cr_assert(other.code == BASE_OK && other.took < 250 * CH_MS);
    ch_gather_wait(&gather);
    for (size_t i = 0; i < CALLS; i++)
        cr_assert_eq(callers[i].code, BASE_OK);
    cr_assert(held_most >= GRANTS * LARGE && held_most <= GRANTS * LARGE + SMALL, "%zu", held_most);
    expect_nothing_reserved(t);
}

/* Of whatever size the reads are, those that do not wait hold at most a thirty-second together. */
RESERVATION_TEST(allowances_shrink_as_calls_come)
{
    serve(t);
    for (uint32_t bytes = 32 << 10; bytes < LARGE; bytes *= 3) {
        struct ch_gather gather;
        held_most = 0;
        burst(&gather, (struct caller){ .t = t, .bytes = bytes, .wait_ms = 100 });
        ch_gather_wait(&gather);
        cr_assert_leq(held_most, LIMIT / 32 + GRANTS * bytes, "%u bytes", bytes);
    }
    expect_nothing_reserved(t);
}

RESERVATION_TEST(small_reads_never_wait)
{
    struct ch_gather gather;
    serve(t);
    burst(&gather, (struct caller){ .t = t, .bytes = SMALL, .wait_ms = 100 });
    ch_gather_wait(&gather);
    cr_assert_eq(held_most, CALLS * SMALL);
    cr_assert_eq(t->server->read_memory.waits->value, 0);
}

/* A read that cannot have its memory is told so before its deadline, with a retry delay. */
RESERVATION_TEST(a_read_is_refused_in_time)
{
    struct ch_gather gather;
    size_t served = 0;
    serve(t);
    struct caller *callers = burst(
        &gather, (struct caller){ .t = t, .bytes = LARGE, .wait_ms = 1500, .timeout = 2 * CH_S });
    ch_gather_wait(&gather);
    for (size_t i = 0; i < CALLS; i++) {
        served += callers[i].code == BASE_OK;
        cr_assert(callers[i].code == BASE_OK ||
                  (callers[i].code == BASE_RESOURCE_EXHAUSTED && callers[i].retry_ms > 0));
    }
    cr_assert_eq(served, GRANTS);
    expect_nothing_reserved(t);
}

/* Callers that do not read keep their calls while nobody needs the memory, and after that as far as
 * the budget for stalled calls has room. The others lose their calls, so a newcomer is served. */
RESERVATION_TEST(callers_that_do_not_read_make_way)
{
    enum { STALLED = LIMIT / 16 / LARGE };
    struct ch_client_stream *streams[STALLED + GRANTS];
    serve(t);
    for (size_t i = 0; i < STALLED + GRANTS; i++) {
        OK(ch_client_open(t->client, ECHO_METHOD(CHAT), nullptr, &streams[i]));
        OK(ch_stream_send(streams[i], echo_request(t, "")));
        ECHO_AWAIT(t, t->calls > i);
    }
    (void)ch_sleep_until(t->env, ch_in(t->env, 60 * CH_S));
    cr_assert_eq(t->cancelled, 0);
    cr_assert_eq(t->server->read_memory.granted->value, GRANTS * GRANT);
    struct caller newcomer = { .t = t, .bytes = LARGE };
    call(&newcomer);
    cr_assert(newcomer.code == BASE_OK && newcomer.took < CH_S);
    cr_assert_eq(t->cancelled, GRANTS);
    for (size_t i = 0; i < STALLED + GRANTS; i++)
        ch_stream_free(streams[i]);
    expect_nothing_reserved(t);
}
