/* A process's accounts lose nothing, and made-up names cannot make them grow without end. */
#include <stdio.h>

#include "test.h"
#include "usage/usage_int.h"

static double total(const CH__METER(TakeReply) * taken, const char *project,
                    enum ch_measure measure)
{
    double sum = 0;
    for (size_t i = 0; i < taken->n_reports; i++)
        for (size_t k = 0; k < taken->reports[i]->n_accounts; k++) {
            const CH__METER(Account) *account = taken->reports[i]->accounts[k];
            if (!project || base_bytes_eq_str(ch_bytes_of(account->project), project))
                sum += account->amounts[measure];
        }
    return sum;
}

static void flood(const char *prefix, int count)
{
    for (int i = 0; i < count; i++) {
        char name[32];
        snprintf(name, sizeof(name), "%s%d", prefix, i);
        ch_work_for_tenant(base_bytes_str(name));
        ch_usage_add(CH_READS, 1);
    }
}

static int floods(struct ch_env *env, void *arg)
{
    struct ch__usage *usage = ch__usage_of(env);
    struct base_arena arena = { 0 };
    flood("shop/", 5000);
    cr_assert_leq(HASH_COUNT(usage->accounts), CH_DATABASES_MAX + 2);
    flood("p", CH_ACCOUNTS_MAX);
    cr_assert_leq(HASH_COUNT(usage->accounts), CH_ACCOUNTS_MAX + 2);
    ch_work_for_tenant(BASE_BYTES_LIT("shop/7"));
    ch__usage_settle(usage, 0);
    const CH__METER(TakeReply) *taken = ch__usage_take(usage, &arena);
    cr_assert_eq(total(taken, "shop", CH_READS), 5000);
    cr_assert_eq(total(taken, "p5000", CH_READS), 1);
    cr_assert_eq(total(taken, NULL, CH_READS), 5000 + CH_ACCOUNTS_MAX);
    cr_assert_eq(HASH_COUNT(usage->accounts), 3, "the system's, this fiber's, and its project's");
    cr_assert_str_eq(ch_tenant(), "shop/7");
    base_arena_free(&arena);
    return 0;
}

Test(usage, floods_of_names_are_bounded_and_billed)
{
    cr_assert_eq(ch_env_run(floods, NULL), 0);
}

static int reports(struct ch_env *env, void *arg)
{
    struct ch__usage *usage = ch__usage_of(env);
    struct base_arena arena = { 0 };
    ch_work_for_tenant(BASE_BYTES_LIT("shop"));
    ch_account_current()->payer.busy_ns = 2;
    env->loop->system.busy_ns = 1;
    ch__usage_settle(usage, 1000);
    cr_assert_not(ch__usage_take(usage, &arena)->repeated);
    ch_usage_add(CH_WRITES, 1);
    ch__usage_settle(usage, 1000);
    ch__usage_forget(usage, usage->run + 1, 1); /* meant for an earlier process at this address */
    const CH__METER(TakeReply) *taken = ch__usage_take(usage, &arena);
    cr_assert(taken->repeated && total(taken, NULL, CH_WRITES) == 0);
    cr_assert(total(taken, "shop", CH_CPU_NS) == 666 && total(taken, "", CH_CPU_NS) == 334);
    for (int twice = 0; twice < 2; twice++) {
        ch__usage_forget(usage, usage->run, 1);
        taken = ch__usage_take(usage, &arena);
        cr_assert(total(taken, "shop", CH_WRITES) == 1 && total(taken, NULL, CH_CPU_NS) == 0);
    }
    base_arena_free(&arena);
    return 0;
}

Test(usage, a_report_stays_the_same_until_it_is_forgotten)
{
    cr_assert_eq(ch_env_run(reports, NULL), 0);
}
