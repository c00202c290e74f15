/* A fiber that never waits stops its whole process, and the loop cannot say so itself: the guard
 * does, while it lasts, with the fiber's name and its calls. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "chassis/sim.h"
#include "fiber/guard.h"
#include "obs/log_int.h"
#include "test.h"

struct held {
    int log[2]; /* a pipe */
    char text[8192];
    size_t len;
};

static bool log_has(struct held *held, const char *text)
{
    ssize_t n = read(held->log[0], held->text + held->len, sizeof(held->text) - 1 - held->len);
    held->len += n > 0 ? (size_t)n : 0;
    return strstr(held->text, text) != NULL;
}

/* Has the loop until the log tells so. */
static void hold(void *arg)
{
    CH_FIBER_ENTRY();
    while (!log_has(arg, "has held the loop"))
        ;
}

static int holding_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_gate gate;
    struct held *held = arg;
    ch__log_to(env, held->log[1]);
    ch_gate_init(&gate, env, "holders");
    cr_assert_eq(base_status_drop(ch_gate_spawn(&gate, "greedy", hold, held)), BASE_OK);
    ch_gate_join_always(&gate);
    return 0;
}

Test(guard, a_fiber_that_holds_the_loop_is_named_while_it_does, .timeout = 60)
{
    struct held held = { .len = 0 };
    cr_assert_eq(pipe(held.log), 0);
    fcntl(held.log[0], F_SETFL, O_NONBLOCK);
    ch_env_run(holding_main, &held);
    cr_assert_not_null(strstr(held.text, "fiber greedy has held the loop for"), "%s", held.text);
    cr_assert_not_null(strstr(held.text, "addr2line"), "%s", held.text);
}

/* A blocked signal stands in for a system call that no signal interrupts. */
static int late_answer_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    sigset_t urgent;
    sigemptyset(&urgent);
    sigaddset(&urgent, SIGURG);
    pthread_sigmask(SIG_BLOCK, &urgent, NULL);
    holding_main(env, arg);
    pthread_sigmask(SIG_UNBLOCK, &urgent, NULL);
    while (!log_has(arg, "released the loop"))
        ;
    return 0;
}

Test(guard, a_late_answer_does_not_change_the_report, .timeout = 60)
{
    struct held held = { .len = 0 };
    cr_assert_eq(pipe(held.log), 0);
    fcntl(held.log[0], F_SETFL, O_NONBLOCK);
    ch_env_run(late_answer_main, &held);
    cr_assert_not_null(strstr(held.text, "(inside a system call) released"), "%s", held.text);
}

static void say(void *self, const char *text)
{
    fprintf(stderr, "%s\n", text);
}

static void spin(void *arg)
{
    CH_FIBER_ENTRY();
    for (volatile bool spins = true; spins;)
        ;
}

/* A loop without a wait would hang a simulation until somebody looks: it is a failed seed. */
Test(guard, a_simulated_fiber_that_never_waits_ends_the_test, .signal = SIGABRT, .timeout = 60)
{
    struct ch_sim *sim = ch_sim_new(1);
    struct ch_loop *loop = ch_loop_current();
    const struct ch__guard_options soon = { .first = 100 * CH_MS, .most = 200 * CH_MS, .say = say };
    (void)ch__guard_start(loop, &soon);
    ch_sim_do(sim, spin, NULL, CH_NEVER);
}
