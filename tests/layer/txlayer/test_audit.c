/* A txserver records every operation in which a person may have written to a database, and nothing
 * else. The simulation has no certificates, so a person is a caller that says it is a command. */
#include <stdio.h>

#include "audit/audit_int.h"
#include "groups.h"

static char lines[4096];

static struct base_status append(void *self, const Strata__Chassis__V1__AppendAuditRequest *batch,
                                 ch_time deadline)
{
    for (size_t i = 0; i < batch->n_records; i++) {
        const ch__audit_record *record = batch->records[i];
        snprintf(lines + strlen(lines), sizeof(lines) - strlen(lines), "%.*s %.*s %.*s;",
                 BASE_FMT(ch_bytes_of(record->outcome)), BASE_FMT(ch_bytes_of(record->resource)),
                 BASE_FMT(ch_bytes_of(record->details)));
    }
    return BASE_STATUS_OK;
}

static void audit_start(struct ch_env *env, const struct world_server *server)
{
    OK(ch__audit_start(env, append, NULL, server->name));
}

static void set_up(void)
{
    world_on_start = audit_start;
}

TestSuite(audit, .init = set_up);

/* Checks the records since the last check. */
static CH_WAITS void recorded(const char *expected)
{
    rest(CH_S);
    cr_assert_str_eq(lines, expected, "\"%s\" is not \"%s\"", lines, expected);
    *lines = '\0';
}

static CH_WAITS struct base_status write_to(const char *database, ch_time deadline)
{
    uint64_t id[2] = { ch_random(env()), 1 }, at;
    struct txn_commit one = { .writes =
                                  &(struct txn_write){ key_of("k"), .value = BASE_BYTES_LIT("v") },
                              .write_count = 1,
                              .idempotency_id = base_bytes(id, sizeof(id)) };
    return txn_commit(client, database, &one, deadline, &at);
}

static void operations(void *arg)
{
    CH_FIBER_ENTRY();
    static const char *const databases[] = { "p/", "p/d", "usage", "operations" };
    uint64_t before = set("a=0"), at;
    txn_client_label(client, "of-a-queryserver");
    set("a=1");
    recorded("");
    ch_audit_via(env(), "command");
    OK(commit(0, "a", before, "", &at));
    cr_assert_eq(base_status_drop(commit(0, "a", before, "a=2", &at)), BASE_ABORTED);
    recorded("");
    txn_client_label(client, "one");
    for (size_t i = 0; i < 8; i++)
        OK(write_to(databases[i % 4], soon()));
    recorded("OK projects/p/databases/(default) operation=one;"
             "OK projects/p/databases/d operation=one;OK usage operation=one;OK operations ;");
    txn_client_label(client, "\xff\n");
    OK(write_to("operations", soon()));
    OK(write_to("usage", soon()));
    txn_client_label(client, NULL);
    OK(write_to("usage", soon()));
    recorded("OK usage operation=\\xff\\x0a;OK usage ;");
}

Test(audit, writes_are_recorded_once_for_each_database_and_operation)
{
    run_zones(operations, 1, 2, 6, NULL);
}

static void sharded(void *arg)
{
    CH_FIBER_ENTRY();
    spread_abc();
    ch_audit_via(env(), "command");
    txn_client_label(client, "one");
    set("b=1 c=1");
    set("a=1");
    txn_client_label(client, "two");
    set("c=2");
    txn_client_label(client, "move");
    move("c", "d", 1);
    recorded("OK db prepared operation=one;OK db operation=two;OK db prepared operation=move;");
}

Test(audit, two_phase_commits_and_moves_are_recorded)
{
    run(sharded, 1, NULL);
}

static void uncertain(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    OK(put_id(777, NULL, 0, "a", "1", &at)); /* as if its leader had died before recording it */
    restart();
    rest(30 * CH_S);
    ch_audit_via(env(), "command");
    OK(put_id(777, NULL, 0, "a", "1", &at));
    cr_assert(was_repeated);
    recorded("OK db ;");

    size_t leader = world_leader(world, shard_number(0));
    txn_client_label(client, "hasty");
    for (size_t i = 0; i < world->server_count; i++)
        if (i != leader)
            ch_sim_kill(world->servers[i].node);
    cr_assert_neq(base_status_drop(write_to("db", ch_in(env(), 100 * CH_MS))), BASE_OK);
    recorded("UNKNOWN db operation=hasty;");
}

Test(audit, a_repeated_commit_and_one_whose_caller_has_left_are_recorded)
{
    run(uncertain, 3, NULL);
}
