/* An impatient combiner (chassis/combine.h) on the simulated clock. A message takes as long as its
 * slowest operation, and each result is its operation's copy. */
#include <sys/param.h>

#include "chassis/combine.h"
#include "chassis/sim.h"
#include "google/protobuf/duration.pb-c.h"
#include "test.h"

enum { OPS_MAX = 4, CALLERS = 23 };

static struct ch_combiner combiner;
static enum base_code refusal; /* of shared messages */
static size_t messages, shared, sent;
static bool in_one_turn, crowded;
static ch_time usual = CH_MS; /* that a message takes at least */
static struct caller {
    ch_time delay, took;
    int64_t seconds;
} callers[CALLERS];

static CH_WAITS struct base_status send_ops(void *self, struct ch_combined_message *message)
{
    ch_time takes = usual;
    cr_assert_leq(message->count, OPS_MAX);
    messages++;
    sent += message->count;
    shared += message->count > 1;
    message->results = BASE_NEW_ARRAY(message->arena, ProtobufCMessage *, message->count);
    message->result_count = message->count;
    for (size_t i = 0; i < message->count; i++) {
        message->results[i] = ch_proto_copy(message->ops[i], message->arena);
        takes = MAX(takes, ((Google__Protobuf__Duration *)message->ops[i])->seconds * CH_S);
    }
    ch_sleep_until(combiner.env, ch_in(combiner.env, takes));
    message->crowded = crowded;
    return refusal && message->count > 1 ? base_status_make(refusal, "refused") : BASE_STATUS_OK;
}

static void run_caller(void *arg)
{
    CH_FIBER_ENTRY();
    struct caller *caller = arg;
    struct base_arena arena = { 0 };
    Google__Protobuf__Duration op = GOOGLE__PROTOBUF__DURATION__INIT;
    op.seconds = caller->seconds;
    op.nanos = (int32_t)(caller - callers);
    if (!in_one_turn)
        ch_sleep_until(combiner.env, ch_in(combiner.env, caller->delay + op.nanos * CH_US));
    ch_time begun = ch_now(combiner.env);
    struct ch_combined call = { .op = &op.base, .deadline = begun + 60 * CH_S, .arena = &arena };
    cr_assert_eq(base_status_drop(ch_combine(&combiner, &call)), BASE_OK);
    cr_assert(ch_proto_equal(call.result, &op.base));
    caller->took = ch_now(combiner.env) - begun;
    base_arena_free(&arena);
}

static void run_callers(void *env)
{
    CH_FIBER_ENTRY();
    static const struct ch_combiner_kind kind = { "a message", OPS_MAX, .impatient = true,
                                                  .send = send_ops };
    struct ch_gate gate;
    ch_gate_init(&gate, env, "messages");
    ch_combiner_init(&combiner, &kind, NULL, env, &gate);
    ch_gather_each("callers", run_caller, callers, CALLERS, sizeof(*callers));
    ch_gate_stop(&gate);
    cr_assert(!combiner.under_way && !combiner.waiting);
}

static void run(void)
{
    struct ch_sim *sim = ch_sim_new(1);
    ch_sim_do(sim, run_callers, ch_sim_tester_env(sim), ch_sim_now(sim) + 100 * CH_S);
    ch_sim_free(sim);
}

Test(combine, full_messages_go_at_once)
{
    run();
    cr_assert_eq(messages, 3 + (CALLERS - 3) / OPS_MAX);
    cr_assert_lt(callers[CALLERS - 1].took, 2 * CH_MS);
}

Test(combine, operations_of_one_turn_share_messages)
{
    in_one_turn = true;
    run();
    cr_assert_leq(messages, howmany(CALLERS, OPS_MAX) + 1);
    for (size_t i = 0; i < CALLERS; i++)
        cr_assert_lt(callers[i].took, 3 * CH_MS);
}

Test(combine, slow_operations_hold_up_others_only_briefly)
{
    /* Three fill the window, and the fourth shares a message. The last caller comes later. */
    for (size_t i = 0; i < 4; i++)
        callers[i].seconds = 10;
    callers[CALLERS - 1].delay = CH_S;
    run();
    for (size_t i = 4; i < CALLERS; i++)
        cr_assert_lt(callers[i].took, 210 * CH_MS);
    cr_assert_lt(callers[CALLERS - 1].took, 2 * CH_MS);
}

/* The first caller hears whether the server is crowded, and the others come right after that. */
static void run_at_slow_server(ch_time answers_take)
{
    usual = answers_take;
    for (size_t i = 1; i < CALLERS; i++)
        callers[i].delay = usual + CH_MS;
    run();
}

Test(combine, a_slow_server_gets_operations_again)
{
    run_at_slow_server(300 * CH_MS);
    cr_assert_gt(sent, CALLERS);
}

Test(combine, a_crowded_server_gets_each_operation_once)
{
    crowded = true;
    run_at_slow_server(300 * CH_MS);
    cr_assert_eq(sent, CALLERS);
}

Test(combine, the_silence_of_a_crowded_server_ends_the_patience)
{
    crowded = true;
    for (size_t i = 1; i <= 4; i++)
        callers[i].seconds = 10;
    run_at_slow_server(CH_MS);
    for (size_t i = 5; i < CALLERS; i++)
        cr_assert_lt(callers[i].took, (CH_CROWDED_SILENCE_MS + 10) * CH_MS);
}

Test(combine, a_reply_that_is_too_large_comes_in_parts)
{
    refusal = BASE_RESOURCE_EXHAUSTED;
    run();
    cr_assert(shared && messages == CALLERS + shared);
}
