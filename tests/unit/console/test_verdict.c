/* The verdict names each cause once, and nothing that is none. Each test begins with a well cell of
 * three machines with a txserver each, changes the evidence, and says what must come of it. */
#include <math.h>

#include "health/evidence.h"
#include "health/shards.h"
#include "test.h"

#define TASK(STATE) STRATA__CLUSTERMGR__V1__TASK_STATE__TASK_##STATE
#define PARSE(type, ...) \
    parse(&strata__##type##__descriptor, base_arena_printf(&arena, __VA_ARGS__))
#define NEW_ARRAY(count) base_arena_calloc(&arena, (count), sizeof(void *))

static struct base_arena arena;
static struct console__evidence seen;
static struct console__group shard;
static console_blocks *blocks;
static CONSOLE_PB(Status) * status;

static void *parse(const ProtobufCMessageDescriptor *type, char *json)
{
    ProtobufCMessage *message;

    for (char *at = json; (at = strchr(at, '\''));)
        *at = '"';
    struct base_status read = ch_proto_from_json(type, base_bytes_str(json), &arena, &message);
    cr_assert(!base_failed(read), "%s", base_status_text(&read));
    return message;
}

static void well_cell(size_t count)
{
    struct console_census *census = &seen.census;

    shard = (struct console__group){ "shard-0", 3, 3, true };
    blocks = PARSE(blockstore__v1__get_status_reply, "{'replicasWanted':6,'failuresSurvived':2}");
    seen = (struct console__evidence){ "c",
                                       .troubles = NEW_ARRAY(count),
                                       .versions = NEW_ARRAY(count),
                                       .builds = NEW_ARRAY(count),
                                       .blocks = blocks,
                                       .groups = &shard,
                                       .group_count = 1 };
    census->machines = PARSE(clustermgr__v1__list_machines_reply, "{}");
    census->tasks = PARSE(clustermgr__v1__list_tasks_reply, "{}");
    census->count = census->machines->n_machines = census->tasks->n_tasks = blocks->n_servers =
        count;
    census->machines->machines = NEW_ARRAY(count);
    census->tasks->tasks = NEW_ARRAY(count);
    census->processes = BASE_NEW_ARRAY(&arena, struct console_process, count);
    blocks->servers = NEW_ARRAY(count);
    for (size_t i = 0; i < count; i++) {
        const char *name = base_arena_printf(&arena, "m%zu", i);

        census->machines->machines[i] =
            PARSE(clustermgr__v1__machine, "{'name':'%s','up':true}", name);
        census->tasks->tasks[i] = PARSE(
            clustermgr__v1__task,
            "{'job':'txserver','index':%zu,'machine':'%s','state':3,'healthy':true}", i, name);
        census->processes[i] =
            (struct console_process){ base_arena_printf(&arena, "txserver/%zu", i), "txserver",
                                      name, base_arena_printf(&arena, "10.0.0.%zu:1", i) };
        blocks->servers[i] =
            PARSE(blockstore__v1__server_status, "{'machine':'%s','live':true}", name);
        seen.troubles[i] = PARSE(chassis__v1__list_troubles_reply, "{}");
    }
}

static void last_machine_dies(int state)
{
    size_t last = --seen.census.count;

    seen.census.machines->machines[last]->up = blocks->servers[last]->live = false;
    seen.census.tasks->tasks[last]->state = state;
}

static void trouble(size_t process, const char *what, const char *why, int seconds)
{
    seen.troubles[process] =
        PARSE(chassis__v1__list_troubles_reply,
              "{'troubles':[{'what':'%s','why':'%s','forMs':%d}]}", what, why, seconds * 1000);
}

static struct console__reading *figure(enum console__figure which, const char *subject,
                                       double value)
{
    struct console__readings *all = &seen.figures[which];

    if (!all->at)
        all->at = BASE_NEW_ARRAY(&arena, struct console__reading, 8);
    all->at[all->count] = (struct console__reading){ subject, "", value };
    return &all->at[all->count++];
}

/* "ill, LIMIT: MESSAGE MESSAGE+CONSEQUENCES" */
static const char *verdict(void)
{
    status = console__judge(&seen, &arena);
    const char *text = base_arena_printf(&arena, "%s, %.*s:", status->healthy ? "healthy" : "ill",
                                         BASE_FMT(status->limited_by->name));
    for (size_t i = 0; i < status->n_messages; i++) {
        const CONSOLE_PB(Finding) *message = status->messages[i];

        cr_assert(message->cause.len && message->command.len && message->page.len);
        text = base_arena_printf(&arena, "%s %.*s", text, BASE_FMT(message->name));
        if (message->n_consequences)
            text = base_arena_printf(&arena, "%s+%zu", text, message->n_consequences);
    }
    return text;
}
#define EXPECT(wanted) cr_assert(same(verdict(), wanted), "%s", verdict())
#define LIMIT(field) base_bytes_cstr(&arena, ch_bytes_of(status->limited_by->field))
#define SAYS(field, part) cr_assert(verdict() && strstr(LIMIT(field), part), "%s", LIMIT(field))
#define WELL "healthy, workload:"

Test(verdict, a_dead_machine_is_one_message)
{
    well_cell(3);
    EXPECT(WELL);
    cr_assert(status->durability->disks_may_fail == 1 &&
              status->durability->machines_may_fail == 1);
    seen.troubles[2] = NULL;
    EXPECT("healthy, machine_silent: machine_silent+1");
    last_machine_dies(TASK(LOST));
    shard = (struct console__group){ "shard-0", 3, 2, false };
    blocks->bytes_at_risk = 1;
    trouble(0, "log of shard 0", "commits wait", 3);
    EXPECT("ill, machine_down: machine_down+4");
    cr_assert(is(status->summary, "Cluster c is not healthy: machine m2 is down."));
    cr_assert(!status->durability->disks_may_fail && !status->durability->machines_may_fail);
}

/* Its machine may have been forgotten, so that nothing else is amiss. */
Test(verdict, nothing_may_fail_while_a_blockserver_is_silent)
{
    well_cell(3);
    blocks->servers[2]->silent = true;
    EXPECT(WELL);
    cr_assert(status->durability->disks_may_fail, "it has no replicas");
    blocks->servers[2]->replicas = 1;
    EXPECT(WELL);
    cr_assert(!status->durability->disks_may_fail && !status->durability->machines_may_fail);

    well_cell(3);
    seen.census.processes[2].job = "blockserver";
    EXPECT(WELL);
    cr_assert(status->durability->disks_may_fail && status->durability->machines_may_fail);
    seen.troubles[2] = NULL;
    verdict();
    cr_assert(!status->durability->disks_may_fail && !status->durability->machines_may_fail);
}

static const char *next_failures(void)
{
    const char *text = "";

    verdict();
    for (size_t i = 0; i < status->n_next_failures; i++)
        text = base_arena_printf(&arena, "%s%.*s", text, BASE_FMT(status->next_failures[i]->text));
    return text;
}

Test(verdict, says_what_the_next_failure_would_stop)
{
    const char *machines[] = { "m0", "m1", "m2", "m3" };
    struct console__group groups[] = { { "clustermaster", 3, 3, true, machines, 3 },
                                       { "shard-0", 3, 3, true, machines, 3 },
                                       { "shard-1", 3, 3, true, machines + 1, 3 },
                                       { "shard-2", 3, 3, true, machines + 1, 3 } };
    well_cell(5);
    seen.groups = groups;
    seen.group_count = 4;
    cr_assert_str_empty(next_failures());
    groups[2] = (struct console__group){ "shard-1", 3, 2, true, machines + 1, 2 };
    cr_assert_str_eq(next_failures(),
                     "If m1 or m2 fails, Datastore stops for the databases on shard-1.");
    groups[3] = (struct console__group){ "shard-2", 3, 2, true, machines + 2, 2 };
    groups[0] = (struct console__group){ "clustermaster", 3, 2, true, machines, 2 };
    cr_assert_str_eq(next_failures(),
                     "If m0 fails, cluster c stops, because the clustermasters lose their majority."
                     "If m1 fails, cluster c stops, because the clustermasters lose their majority."
                     "If m2 fails, Datastore stops for the databases on shard-1 and shard-2."
                     "If m3 fails, Datastore stops for the databases on shard-2.");
}

Test(verdict, names_the_command_that_replaces_a_lost_master)
{
    well_cell(3);
    last_machine_dies(TASK(LOST));
    cr_assert(verdict() && !strstr(LIMIT(advice), "machine replace"));
    seen.census.machines->machines[2]->address = ch_data_str("10.0.0.3");
    SAYS(advice, "start m2 again, with `systemctl start strata` on its host");
    seen.census.machines->machines[2]->address = ch_data_str("127.0.0.3");
    SAYS(advice, "start m2 again with `strata machine start m2`");
    seen.census.tasks->tasks[2]->job = ch_data_str("blockmaster");
    SAYS(advice, "run `strata machine replace m2`; only a command replaces its blockmaster");
}

Test(verdict, a_partial_failure_comes_before_its_symptoms)
{
    well_cell(3);
    shard.led = false;
    trouble(0, "log of shard 0", "commits wait", 20);
    trouble(1, "a link is cut", "has no contact with /b/txserver/0", 20);
    EXPECT("ill, link_cut: link_cut+2");
    cr_assert(is(status->summary, "Cluster c is not healthy: a link is cut: txserver/1 on m1 has "
                                  "no contact with /b/txserver/0."));
    seen.troubles[2] = NULL;
    seen.census.machines->machines[2] =
        PARSE(clustermgr__v1__machine, "{'name':'m2','up':true,'degraded':true,'fault':'why'}");
    EXPECT("ill, machine_degraded: machine_degraded+4");
    cr_assert(is(status->summary, "Cluster c is not healthy: machine m2 is degraded: why."));
    cr_assert(!status->durability->machines_may_fail);

    well_cell(3);
    seen.census.machines->machines[2] =
        PARSE(clustermgr__v1__machine,
              "{'name':'m2','up':true,'degraded':true,'fault':'why','returnsInMs':1}");
    EXPECT("healthy, machine_degraded: machine_degraded");
    last_machine_dies(TASK(LOST));
    EXPECT("ill, machine_down: machine_down+1");
}

Test(verdict, a_zone_copies_until_the_newest_member_of_each_shard_says_that_it_is_complete)
{
    static const char list[] =
        "{'shards':2,'kept':[{'index':5,'zones':[{'name':'a','complete':true},"
        "{'name':'c','complete':true}]},{'shard':1,'index':%d,'copiedRows':%d,'copiedBytes':%d,"
        "'zones':[{'name':'a','complete':true},{'name':'c','complete':%s}]}]}";
    const char *const zones[] = { "a", "c", "c", "c" };
    Strata__Txlayer__V1__ListShardsReply *lists[] = {
        PARSE(txlayer__v1__list_shards_reply, list, 7, 0, 0, "true"), NULL, /* it does not answer */
        PARSE(txlayer__v1__list_shards_reply, list, 9, 40, 3 << 19, "false"),
        PARSE(txlayer__v1__list_shards_reply,
              "{'shards':2,'kept':[{},{'shard':1}]}"), /* no zones */
    };

    well_cell(3);
    seen.zones = console_zones_sum(lists, zones, 4, &arena);
    EXPECT(WELL " zone_copying");
    cr_assert(is(status->messages[0]->text, "zone c is still copying (1 of 2 shards complete, 40 "
                                            "rows (1.5 MiB) of the others copied)"));
    lists[0]->kept[1]->index = 10;
    seen.zones = console_zones_sum(lists, zones, 4, &arena);
    EXPECT(WELL);
}

Test(verdict, two_machines_need_a_third)
{
    well_cell(2);
    EXPECT(WELL " two_machines");
}

Test(verdict, a_killed_job_is_missed)
{
    const char *jobs[] = { "blockmaster",  "blockserver", "tabletmaster",
                           "tabletserver", "txserver",    "queryserver" };

    well_cell(6);
    for (size_t i = 0; i < 6; i++)
        seen.census.tasks->tasks[i]->job = ch_data_str(jobs[i]);
    EXPECT(WELL);
    seen.census.tasks->n_tasks--;
    EXPECT("ill, job_missing: job_missing");
    cr_assert(is(status->summary, "Cluster c is not healthy: the job queryserver has no tasks."));
}

Test(verdict, maintenance_is_no_illness_unless_it_stops_a_group)
{
    well_cell(3);
    last_machine_dies(TASK(AWAY));
    seen.census.machines->machines[2]->mode =
        STRATA__CLUSTERMGR__V1__MACHINE_MODE__MACHINE_MAINTENANCE;
    EXPECT(WELL " machine_down+1");
    shard = (struct console__group){ "shard-0", 2, 1, false };
    EXPECT("ill, machine_down: machine_down+2");
}

Test(verdict, hundreds_of_dead_machines_make_a_short_list)
{
    well_cell(500);
    while (seen.census.count > 100)
        last_machine_dies(TASK(LOST));
    verdict();
    cr_assert(!status->healthy && status->n_messages <= 10);
}

Test(verdict, without_a_clustermaster_that_is_all)
{
    seen = (struct console__evidence){ "c", .unreachable = "refused" };
    EXPECT("ill, no_clustermaster: no_clustermaster");
}

Test(verdict, a_trouble_is_critical_when_clients_have_waited_for_long)
{
    well_cell(3);
    trouble(0, "shard-0, votes", "one zone has half", 900);
    trouble(1, "commit log", "no answer", 2);
    EXPECT(WELL " no_progress no_progress");
    trouble(1, "commit log", "no answer", 20);
    EXPECT("ill, no_progress: no_progress no_progress");
    cr_assert(is(status->limited_by->subject, "txserver/1"));
}

Test(verdict, a_damaged_file_and_an_unfinished_replay_are_critical_at_once)
{
    well_cell(3);
    trouble(0, "replay of shard-0", "shard 2 has not", 0);
    trouble(1, "replay of shard-1", "shard 2 has not", 0);
    EXPECT("ill, replay_due: replay_due+1");
    trouble(2, "tablets with a damaged file", "the commit log is damaged", 0);
    EXPECT("ill, file_damaged: replay_due+1 file_damaged");
}

Test(verdict, a_machine_with_only_one_kind_of_master_is_named)
{
    well_cell(3);
    struct console__group groups[] = { shard, { "clustermaster", 1, 1, true } };
    ProtobufCBinaryData clustermaster = ch_data_str("10.0.0.1:7000");
    struct console_census *census = &seen.census;

    seen.groups = groups;
    seen.group_count = 2;
    census->machines->masters = &clustermaster;
    census->machines->n_masters = 1;
    census->machines->machines[0]->address = ch_data_str("10.0.0.10");
    census->machines->machines[1]->address = ch_data_str("10.0.0.1");
    census->machines->machines[2]->address = ch_data_str("10.0.0.2");
    census->tasks->tasks[1]->job = ch_data_str("blockmaster");
    EXPECT(WELL);
    census->tasks->tasks[1]->machine = ch_data_str("m2");
    EXPECT(WELL " masters_apart masters_apart");
    cr_assert(is(status->messages[0]->subject, "m1") && is(status->messages[1]->subject, "m2"));
    seen.group_count = 1; /* A cluster whose state is in etcd cannot be recovered at all. */
    EXPECT(WELL);
}

Test(verdict, a_last_replica_that_may_have_lagged_has_its_own_message)
{
    well_cell(3);
    trouble(0, "a last replica may have lagged", "the file /log ends at byte 5", 1);
    EXPECT(WELL " replica_lagged");
}

Test(verdict, a_full_disk_is_the_cause_of_what_lacks_space)
{
    well_cell(3);
    trouble(0, "disks over 90 % full", "m1", 1);
    EXPECT(WELL " disk_low");
    trouble(1, "commit log", "No space left", 20);
    trouble(2, "writing new data", "no space: the disks of m1", 1);
    seen.troubles[1]->troubles[0]->reason = ch_data_str("NO_SPACE");
    seen.troubles[2]->troubles[0]->reason = ch_data_str("NO_SPACE");
    EXPECT("ill, disk_full: disk_full+3");
}

Test(verdict, the_reason_of_a_trouble_counts_and_not_its_text)
{
    well_cell(3);
    trouble(1, "commit log", "other words", 20);
    trouble(2, "writing new data", "other words", 1);
    seen.troubles[2]->troubles[0]->reason = ch_data_str("NO_SPACE");
    seen.troubles[1]->troubles[0]->reason = ch_data_str("NO_SPACE");
    EXPECT("ill, disk_full: disk_full+2");
}

Test(verdict, growth_is_a_trend_and_a_jump_is_none)
{
    double history[TREND_POINTS];

    well_cell(3);
    figure(MEMORY_LIMIT, "m0", 100);
    struct console__reading *memory = figure(MEMORY_USED, "m0", 80);
    figure(DISK_LIMIT, "m1", 10000);
    *figure(DISK_USED, "m1", 0) =
        (struct console__reading){ "m1", "", 4000, 0, history, TREND_POINTS, 60 };
    for (int i = 0; i < TREND_POINTS; i++)
        history[i] = i < 30 ? 1000 : 4000;
    EXPECT(WELL);
    cr_assert(is(status->forecasts[0]->what, "memory"));
    for (int i = 0; i < TREND_POINTS; i++)
        history[i] = i < 20 || i == 40 ? NAN : 4000 - 30 * (TREND_POINTS - 1 - i);
    EXPECT(WELL " disk_filling");
    cr_assert(status->forecasts[0]->full_in_seconds == 12000);
    cr_assert(
        is(status->messages[0]->text, "the disk of m1 is 40 % full, and will be full in 3 hours"));
    memory->value = 95;
    EXPECT("healthy, memory_low: disk_filling memory_low");
}

Test(verdict, one_slow_write_makes_no_slow_disk)
{
    well_cell(3);
    figure(SYNCS, "m0", 500)->median = 8e6;
    figure(SYNCS, "m1", 0.1)->median = 900e6;
    EXPECT(WELL);
    figure(SYNCS, "m2", 5)->median = 200e6;
    figure(SYNCS, "m2", 3)->median = 200e6;
    EXPECT("healthy, disk_slow: disk_slow");
}

Test(verdict, a_hot_key_is_the_cause_of_conflicts)
{
    well_cell(3);
    seen.heat = PARSE(console__v1__get_heat_reply,
                      "{'hottest':[{'reads':900,'share':0.05},{'reads':30,'share':1}]}");
    figure(COMMITS, "", 1000);
    struct console__reading *conflicts = figure(CONFLICTS, "", 20);
    EXPECT(WELL);
    conflicts->value = 500;
    EXPECT("healthy, conflicts: conflicts");
    seen.heat->hottest[1]->writes = 30;
    EXPECT("healthy, hot_key: hot_key+1");
}

Test(verdict, a_busy_cell_is_healthy_and_names_who_uses_it)
{
    well_cell(3);
    figure(PROJECT_CPU, "", 2e9);
    figure(PROJECT_CPU, "greedy", 0.6e9);
    figure(PROJECT_CPU, "modest", 0.1e9);
    figure(MACHINE_MILLIS, "m0", 2000);
    struct console__reading *loop = figure(LOOP_CPU, "txserver/0", 0.3e9),
                            *machine = figure(MACHINE_CPU, "m0", 1e9);
    EXPECT(WELL);
    figure(REFUSALS, "capped", 3);
    EXPECT("healthy, quota: quota");
    loop->value = 0.6e9;
    EXPECT("healthy, project_dominates: project_dominates quota");
    loop->value = 0.97e9;
    machine->value = 1.9e9;
    EXPECT(
        "healthy, process_saturated: project_dominates process_saturated machine_saturated quota");
    SAYS(cause, "most of the load is from project greedy");
    loop->value = machine->value = 0.2e9;
    figure(LOOP_STARVED, "txserver/0", 0.75e9);
    EXPECT("healthy, process_saturated: project_dominates process_saturated quota");
    SAYS(cause, "its thread runs 20 % of the time, and waits for a core 75 %");
}

Test(verdict, of_many_starved_threads_the_limit_is_the_one_that_runs_longest)
{
    well_cell(8);
    for (size_t i = 0; i < 8; i++) {
        figure(LOOP_CPU, seen.census.processes[i].name, i == 5 ? 0.15e9 : 0.02e9);
        figure(LOOP_STARVED, seen.census.processes[i].name, i == 5 ? 0.6e9 : 0.8e9);
    }
    EXPECT("healthy, process_saturated: process_saturated");
    cr_assert(status->limited_by->severity == NOTE);
    seen.figures[LOOP_STARVED].at[0].value = 0.95e9;
    SAYS(text, "txserver/5 is busy 75 % of the time on machine m5");
    cr_assert(status->limited_by->severity == WARNING);
    SAYS(cause, "7 other threads");
    SAYS(advice, "give m5 more CPU, or add machines");
    for (size_t i = 0; i < 8; i++)
        seen.census.processes[i].address = base_arena_printf(&arena, "127.0.0.%zu:1", i);
    SAYS(advice, "more machines on this host would share the same cores");
}

/* txserver/0 leads shard-1, and each member serves `reads`. */
static void shard_load(int commits, int reads)
{
    Strata__Txlayer__V1__ListShardsReply **lists = NEW_ARRAY(seen.census.count);

    for (size_t i = 0; i < seen.census.count; i++)
        lists[i] = PARSE(txlayer__v1__list_shards_reply,
                         "{'shards':2,'kept':[{},{'shard':1,'leader':'/c/txserver/0',"
                         "'commits':%d,'reads':%d}]}",
                         i ? 0 : commits, reads);
    seen.shards = console__shards_sum("c", &seen.census, lists, &arena);
}

Test(verdict, the_advice_for_a_txserver_follows_its_work)
{
    well_cell(3);
    figure(LOOP_CPU, "txserver/0", 0.95e9);
    shard_load(0, 0);
    cr_assert(verdict() && same(LIMIT(cause), "its thread runs 95 % of the time"));
    shard_load(40, 7000);
    SAYS(cause, "reads, above all of shard-1 (7000 reads a second)");
    SAYS(advice, "its 3 members bound the rate");
    figure(APPLIED_ROWS, "txserver/0", 150000);
    SAYS(cause, "writes, above all of shard-1 (40 commits a second)");
    shard_load(4000, 100);
    seen.heat =
        PARSE(console__v1__get_heat_reply, "{'hottest':[{'key':'K/1','writes':20,'share':1}]}");
    SAYS(advice, "add machines, so that more txservers share the entity groups");
    seen.heat->hottest[0]->writes = 3000;
    SAYS(advice, "K/1 over more keys; a hot key gains nothing");

    well_cell(1);
    figure(LOOP_CPU, "txserver/0", 0.95e9);
    shard_load(0, 7000);
    SAYS(advice, "add machines on other hosts");
    seen.census.processes[0].job = "queryserver";
    seen.census.processes[0].address = "127.0.0.2:1";
    SAYS(advice, "only one queryserver of a local cluster");
}

Test(verdict, the_advice_names_what_keeps_the_cluster_from_scaling)
{
    well_cell(3);
    figure(LOOP_CPU, "txserver/0", 0.95e9);
    seen.scaling = "";
    SAYS(advice, "strata scaling on");
    seen.scaling = "off";
    SAYS(advice, "strata scaling on");
    seen.scaling = "paused, because an upgrade is not finished";
    SAYS(advice, "but scaling is paused, because an upgrade");
    seen.scaling = "active";
    seen.txservers_fixed = true;
    SAYS(advice, "strata shards servers auto");
    seen.census.processes[0].job = "queryserver";
    cr_assert(verdict() &&
              same(LIMIT(advice), "add machines, so that more queryservers share the load"));
}

Test(verdict, shards_are_summed_from_the_members_that_answer)
{
    const char *list = "{'shards':3,'kept':[{'leader':'/c/txserver/%d','reads':5},"
                       "{'shard':1,'leader':'/c2/txserver/0'},{'shard':4000}]}";
    Strata__Txlayer__V1__ListShardsReply *lists[] = {
        PARSE(txlayer__v1__list_shards_reply, list, 1), NULL,
        PARSE(txlayer__v1__list_shards_reply, list, 2)
    };

    well_cell(3);
    const CONSOLE_PB(Scaling) *sum = console__shards_sum("c", &seen.census, lists, &arena);
    cr_assert(sum->n_shards == 3 && sum->n_silent == 1 && is(sum->silent[0], "txserver/1"));
    cr_assert(is(sum->shards[0]->leader, "txserver/2") && sum->shards[0]->reads == 10);
    cr_assert(is(sum->shards[1]->leader, "c2/txserver/0") && sum->shards[2]->n_members == 0);
    cr_assert(sum->txservers[0]->leads == 0 && sum->txservers[1]->leads == 1);
}

Test(verdict, a_build_is_stuck_when_no_server_advances_it)
{
    well_cell(3);
    for (int i = 0; i < 3; i++)
        seen.builds[i] =
            PARSE(queryapi__v1__list_builds_reply,
                  "{'builds':[{'index':{'id':1},'here':%s,'stalledMs':%d,'obstacle':'%d'}]}",
                  i ? "true" : "false", i * 20000, i);
    EXPECT(WELL " index_stuck");
    cr_assert(is(status->messages[0]->cause, "1"));
    seen.builds[2]->builds[0]->stalled_ms = 5;
    EXPECT(WELL " index_building");
}

Test(verdict, an_operation_that_waits_for_minutes_is_a_warning)
{
    qry_record *record =
        PARSE(queryapi__v1__record, "{'id':'import-1','waitsFor':'its bucket','activeUs':%d}", 1);
    well_cell(3);
    seen.operations = &record;
    seen.operation_count = 1;
    seen.now_s = 170;
    EXPECT(WELL);
    seen.now_s = 190;
    EXPECT(WELL " operation_waiting");
    cr_assert(is(status->messages[0]->cause, "it is waiting for its bucket"));
}

Test(verdict, a_view_that_is_behind_or_stuck_warns_and_none_makes_the_cluster_ill)
{
    static const struct {
        const char *view, *verdict;
        bool warns;
    } cases[] = {
        { "'lagSeconds':59", WELL },
        { "'lagSeconds':9,'problem':'a tablet moves'", WELL },
        { "'lagSeconds':1,'filling':true,'failedRows':2", WELL " view_filling view_rows_failed" },
        { "'lagSeconds':86400", WELL " view_behind", true },
        { "'lagSeconds':10,'filling':true,'problem':'no space'", WELL " view_stuck", true },
        { "'problem':'no answer'", WELL " view_stuck", true },
    };

    well_cell(3);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        seen.views = PARSE(console__v1__list_views_reply, "{'views':[{%s}]}", cases[i].view);
        EXPECT(cases[i].verdict);
        cr_assert(is(status->summary, "Cluster c is healthy.") != cases[i].warns);
        cr_assert(status->n_views == 1);
    }
    seen.troubles[2] = NULL;
    EXPECT("healthy, machine_silent: machine_silent+2");
}

Test(verdict, only_a_cluster_with_views_misses_their_states)
{
    well_cell(3);
    seen.views_unread = "no answer";
    struct console__reading *views = figure(VIEWS, "", 0);
    EXPECT(WELL);
    views->value = 1;
    EXPECT(WELL " views_unread");
}
