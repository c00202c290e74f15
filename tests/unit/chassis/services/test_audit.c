/* A process's audit records hold names but no values, floods are counted instead of stored, and an
 * outage of the clustermasters neither stops a change nor loses a record unseen. */
#include <stdio.h>

#include "audit/audit_int.h"
#include "chassis/metrics.h"
#include "chassis/sim.h"
#include "chassis/trouble.h"
#include "chassis/version.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/datastore/v1/datastore.strata.h"
#include "ok.h"
#include "strata/chassis/v1/names.strata.h"
#include "strata/chassis/v1/pages.strata.h"
#include "strata/clustermgr/v1/cell.strata.h"

/* It stands in for the clustermasters. */
static struct {
    struct ch_env *env;
    struct base_arena arena;
    enum base_code answer;
    ch__audit_record **records;
    size_t count;
} store;

static CH_WAITS struct base_status append(void *self,
                                          const Strata__Chassis__V1__AppendAuditRequest *batch,
                                          ch_time deadline)
{
    ch_sleep_until(store.env,
                   store.answer == BASE_DEADLINE_EXCEEDED ? deadline : ch_in(store.env, CH_MS));
    if (store.answer != BASE_OK)
        return base_status_make(store.answer, "no leader");
    for (size_t i = 0; i < batch->n_records; i++) {
        store.records = base_arena_grow(&store.arena, store.records, store.count, sizeof(void *));
        store.records[store.count++] =
            (ch__audit_record *)ch_proto_copy(&batch->records[i]->base, &store.arena);
    }
    return BASE_STATUS_OK;
}

struct story {
    void (*run)(struct ch_env *env) CH_WAITS_SLOT;
};

static int story_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    const struct story *story = arg;

    store.env = env;
    OK(ch__audit_start(env, append, NULL, "server/0"));
    story->run(env);
    ch_audit_stop(env);
    return 0;
}

static void simulate(struct story story)
{
    struct ch_sim *sim = ch_sim_new(1);
    struct ch_sim_node *node = ch_sim_node(sim, "server", "10.0.0.1");

    memset(&store, 0, sizeof(store));
    ch_sim_start(node, story_main, &story);
    ch_sim_run(sim, NULL, NULL, CH_NEVER);
    cr_assert(!ch_sim_running(node));
    ch_sim_free(sim);
    base_arena_free(&store.arena);
}

static const char *text(ProtobufCBinaryData data)
{
    return base_bytes_cstr(&store.arena, ch_bytes_of(data));
}

static uint64_t counted(const char *outcome)
{
    return ch_counter(store.env, "strata_audit_records_total",
                      base_arena_printf(&store.arena, "outcome=\"%s\"", outcome), "")
        ->value;
}

static const char *troubles(void)
{
    struct base_buf all = { 0 };

    ch_trouble_text(store.env, &all);
    return base_buf_keep_str(&store.arena, &all);
}

/* ---- what a record says ---- */

static const struct ch_method *method_of(const struct ch_service *service, const char *name)
{
    const struct ch_method *method = service->methods;

    while (strcmp(method->name, name) != 0)
        method++;
    return method;
}

/* "RESOURCE | DETAILS", or "none". */
static CH_WAITS const char *said(const struct ch_service *service, const char *name,
                                 const char *json)
{
    struct ch_audit_call call = { .method = method_of(service, name) };
    ProtobufCMessage *request;
    size_t before = store.count;

    OK(ch_proto_from_json(call.method->request, base_bytes_str(json), &store.arena, &request));
    call.request = request;
    ch_audit_record(store.env, &call, BASE_OK);
    if (store.count == before)
        return "none";
    cr_assert_leq(ch_proto_size(&store.records[before]->base), CH_AUDIT_RECORD_MAX / 2);
    return base_arena_printf(&store.arena, "%s | %s", text(store.records[before]->resource),
                             text(store.records[before]->details));
}

static CH_WAITS void names(struct ch_env *env)
{
    const struct ch_service *cell = &strata__clustermgr__v1__cell__service,
                            *tree = &strata__chassis__v1__names__service,
                            *datastore = &google__datastore__v1__datastore__service,
                            *tables = &google__bigtable__admin__v2__bigtable_table_admin__service;

    cr_assert_str_eq(said(cell, "SubmitJob",
                          "{\"spec\": {\"name\": \"web\", \"tasks\": 2, \"args\": [\"SECRET\"], "
                          "\"environment\": [\"A=SECRET\"]}}"),
                     "web | tasks=2");
    cr_assert_str_eq(text(store.records[0]->action), "Cell.SubmitJob");
    cr_assert_str_eq(said(cell, "SetMachine", "{\"name\": \"m\\u001b[2J\\n\"}"),
                     "m\\x1b[2J\\x0a | mode=MACHINE_OPEN");
    cr_assert_str_eq(said(tree, "Set", "{\"path\": \"/c/settings/tls\", \"value\": \"U0VDUkVU\"}"),
                     "/c/settings/tls | ");
    cr_assert_str_eq(said(tree, "Set", "{\"path\": \"/c/settings/level\", \"value\": \"NA==\"}"),
                     "/c/settings/level | value=4");
    cr_assert_str_eq(said(tree, "Delete", "{\"path\": \"/c/locks/txlayer/held/1\"}"), "none");
    cr_assert_str_eq(said(&strata__chassis__v1__pages__service, "Post",
                          "{\"path\": \"/configz\", \"query\": \"trace%2Dcollector=SECRET\"}"),
                     "/configz | trace-collector");
    cr_assert_str_eq(said(tables, "DropRowRange", "{\"name\": \"t\", \"rowKeyPrefix\": \"U0VD\"}"),
                     "t | ");
    cr_assert_str_eq(
        said(tables, "ModifyColumnFamilies",
             "{\"name\": \"t\", \"modifications\": [{\"id\": \"f\", \"drop\": true}]}"),
        "t | id=f drop=true");
    cr_assert_str_eq(said(datastore, "Commit",
                          "{\"projectId\": \"shop\", \"mode\": 2, \"mutations\": [{\"update\": {"
                          "\"key\": {\"path\": [{\"kind\": \"Task\", \"id\": 7}]}, \"properties\": "
                          "{\"name\": {\"stringValue\": \"SECRET\"}}}}]}"),
                     "projects/shop | mode=NON_TRANSACTIONAL update kind=Task id=7");
    cr_assert_str_eq(said(datastore, "Commit", "{\"projectId\": \"shop\"}"), "none");
    for (int pad = 0; pad < 8; pad++) { /* a cut in the mark of an earlier cut would be no UTF-8 */
        const char *id = base_arena_printf(&store.arena, "{\"id\": \"%0*d\"}", 400, 0);

        said(tables, "ModifyColumnFamilies",
             base_arena_printf(&store.arena, "{\"modifications\": [{\"id\": \"%0*d\"}, %s, %s]}",
                               188 + pad, 0, id, id));
    }
}

Test(audit, a_record_has_names_and_no_values)
{
    simulate((struct story){ names });
}

/* "OUTCOME DETAILS" of a call whose status was OK. */
static const char *answered(struct ch_audit_call call, const char *request, const char *reply)
{
    ProtobufCMessage *in, *out;

    OK(ch_proto_from_json(call.method->request, base_bytes_str(request), &store.arena, &in));
    OK(ch_proto_from_json(call.method->reply, base_bytes_str(reply), &store.arena, &out));
    call.request = in;
    call.reply = out;
    const ch__audit_record *record = ch__audit_describe(&call, BASE_OK, &store.arena);

    return base_arena_printf(&store.arena, "%s %s", text(record->outcome), text(record->details));
}

Test(audit, a_change_that_the_reply_refuses_is_not_recorded_as_made)
{
    struct ch_audit_call commit = { .method = method_of(&google__datastore__v1__datastore__service,
                                                        "Commit") };
    struct ch_audit_call post = { .method =
                                      method_of(&strata__chassis__v1__pages__service, "Post") };
    const char *two = "{\"mode\": 1, \"mutations\": [{\"delete\": {\"path\": [{\"id\": 1}]}}, "
                      "{\"update\": {\"key\": {\"path\": [{\"id\": 2}]}}}]}";
    const char *none = "{\"mutationResults\": [{}, {}]}";
    const char *second = "{\"mutationResults\": [{}, {\"conflictDetected\": true}]}";
    const char *both =
        "{\"mutationResults\": [{\"conflictDetected\": true}, {\"conflictDetected\": true}]}";

    cr_assert_str_eq(answered(commit, two, none), "OK mode=TRANSACTIONAL delete id=1 update id=2");
    cr_assert_str_eq(answered(commit, two, second),
                     "OK mode=TRANSACTIONAL conflicts=some delete id=1 skipped update id=2");
    cr_assert_str_eq(
        answered(commit, two, both),
        "ABORTED mode=TRANSACTIONAL conflicts=all skipped delete id=1 skipped update id=2");
    commit.bulk = true;
    cr_assert_str_eq(answered(commit, two, both), "ABORTED mode=TRANSACTIONAL conflicts=all");
    cr_assert_str_eq(answered(post, "{\"query\": \"a=1\"}", "{\"code\": 200}"), "OK a");
    cr_assert_str_eq(answered(post, "{\"query\": \"a=1\"}", "{\"code\": 400}"),
                     "INVALID_ARGUMENT a");
    base_arena_free(&store.arena);
}

Test(audit, a_new_method_is_recorded_and_a_data_call_is_not)
{
    const struct ch_service *datastore = &google__datastore__v1__datastore__service;

    cr_assert_eq(ch_audit_rule_of(&(struct ch_method){ "/strata.clustermgr.v1.Cell/ReportMore" }),
                 CH_AUDIT_PEOPLE);
    cr_assert_eq(ch_audit_rule_of(method_of(datastore, "Lookup")), CH_AUDIT_NEVER);
    cr_assert_eq(ch_audit_rule_of(method_of(datastore, "AllocateIds")), CH_AUDIT_NEVER);
}

/* ---- floods ---- */

static void refuse(int host, int port, const char *why)
{
    const char *peer =
        base_arena_printf(&store.arena, "10.1.%d.%d:%d", host / 256, host % 256, port);

    ch_audit_refusal(store.env, &(struct ch_audit_call){ .peer = peer, .action = "POST" },
                     BASE_UNAUTHENTICATED, why);
}

static uint64_t calls_recorded(void)
{
    uint64_t calls = 0;

    for (size_t i = 0; i < store.count; i++)
        calls += store.records[i]->suppressed ? store.records[i]->suppressed : 1;
    return calls;
}

static CH_WAITS void floods(struct ch_env *env)
{
    for (int port = 1; port <= 1000; port++)
        refuse(1, port, "expired");
    ch_sleep_until(env, ch_in(env, (CH__AUDIT_WINDOW_S + 1) * CH_S));
    cr_assert_eq(store.count, 2);
    cr_assert_str_eq(text(store.records[0]->from), "10.1.0.1:1");
    cr_assert_str_eq(text(store.records[1]->from), "10.1.0.1");
    cr_assert_eq(store.records[1]->suppressed, 999);

    store.count = 0;
    for (int i = 0; i < 1000; i++)
        refuse(1, 1, base_arena_printf(&store.arena, "reason %d", i));
    refuse(2, 1, "expired");
    ch_sleep_until(env, ch_in(env, CH_S));
    cr_assert_str_eq(text(store.records[store.count - 1]->from), "10.1.0.2:1",
                     "one address does not hide another");
    for (int host = 3; host < 5000; host++)
        refuse(host, 1, "expired");
    ch_sleep_until(env, ch_in(env, (CH__AUDIT_WINDOW_S + 1) * CH_S));
    cr_assert_leq(store.count, 2 * (CH__AUDIT_WINDOWS_MAX + 1));
    cr_assert_eq(calls_recorded(), 1000 + 1 + 4997);
}

Test(audit, refusals_are_rate_limited_and_all_counted)
{
    simulate((struct story){ floods });
}

/* Returns how many records it has caused. */
static CH_WAITS size_t write_as(const char *who, const char *peer, const char *resource,
                                int operation)
{
    const struct ch_audit_call call = { .who = who,
                                        .peer = peer,
                                        .resource = resource,
                                        .operation =
                                            base_arena_printf(&store.arena, "%d", operation),
                                        .once = CH_AUDIT_ONCE_PER_CONNECTION };
    size_t before = store.count;

    ch_audit_record(store.env, &call, BASE_OK);
    return store.count - before;
}

static CH_WAITS void reused_name(struct ch_env *env)
{
    for (int minute = 0; minute < 150; minute++) {
        cr_assert_eq(write_as("anna", "h:1", "db", 0), minute % 60 == 0, "minute %d", minute);
        ch_sleep_until(env, ch_in(env, 60 * CH_S));
    }
    cr_assert_eq(write_as("anna", "h:2", "db", 0), 1);
    cr_assert_eq(write_as("bob", "h:1", "db", 0), 1);
}

Test(audit, an_operation_is_recorded_again_each_hour_and_on_each_connection)
{
    simulate((struct story){ reused_name });
}

static CH_WAITS void many_names(struct ch_env *env)
{
    for (int i = 0; i < 5000; i++)
        write_as("anna", "h:1", "db", i);
    cr_assert_eq(store.count, CH__AUDIT_ONCE_CALLER_MAX + 1);
    cr_assert_eq(write_as("anna", "h:1", "usage", 0), 1);
    cr_assert_eq(write_as("bob", "h:1", "db", 7), 1);
    cr_assert_str_eq(text(store.records[store.count - 1]->details), "operation=7");
    for (int i = 0; i < 5000; i++)
        write_as(base_arena_printf(&store.arena, "admin%d", i), "h:1", "db", 0);
    ch_sleep_until(env, ch_in(env, (CH__AUDIT_WINDOW_S + 1) * CH_S));
    cr_assert_leq(store.count, CH__AUDIT_ONCE_MAX + 2 * (CH__AUDIT_HOST_WINDOWS + 1));
    cr_assert_eq(calls_recorded(), 10002);
}

Test(audit, a_flood_of_operations_is_counted_and_hides_no_other_caller)
{
    simulate((struct story){ many_names });
}

/* ---- outages ---- */

static CH_WAITS void change(const char *project)
{
    const struct ch_audit_call call = { .project = project, .client = project, .action = "change" };

    ch_audit_record(store.env, &call, BASE_OK);
}

static CH_WAITS void outage(struct ch_env *env)
{
    ch_time begun = ch_now(env);

    store.answer = BASE_DEADLINE_EXCEEDED;
    change(NULL);
    ch_sleep_until(env, ch_in(env, CH_MS));
    cr_assert(strstr(troubles(), "the audit log makes no progress"), "%s", troubles());
    for (int i = 0; i < CH_AUDIT_QUEUE_MAX + 5; i++)
        change("flood");
    change("quiet");
    change(NULL);
    cr_assert_leq(ch_now(env) - begun, (CH_AUDIT_WAIT_MS + 10) * CH_MS, "only the first waits");
    cr_assert_eq(counted("lost"), 5);

    store.answer = BASE_OK;
    ch_sleep_until(env, ch_in(env, 10 * CH_S));
    cr_assert_eq(store.count, CH_AUDIT_QUEUE_MAX + 3);
    cr_assert_eq(counted("stored"), store.count);
    cr_assert_str_eq(text(store.records[store.count - 2]->project), "quiet");
    cr_assert_str_eq(troubles(), "audit records are lost: 5 are only in this process's log\n");
    ch_sleep_until(env, ch_in(env, 3600 * CH_S));
    cr_assert_str_eq(troubles(), "");
}

Test(audit, an_outage_delays_one_change_and_is_reported)
{
    simulate((struct story){ outage });
}
