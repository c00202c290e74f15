/* google.bigtable.admin.v2 on the simulated world, as clients and tools call it. */

#include "cell.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "expect.h"

struct task {
    struct cell *cell;
    struct base_arena arena;
};

static CH_WAITS struct base_status call(struct task *task, const struct ch_method *method,
                                        const void *request, void *reply)
{
    return cell_call(task->cell, 0, method, request, cell_in(task->cell, 60 * CH_S), &task->arena,
                     reply);
}

static void run(uint64_t seed, ch_fiber_fn *fn)
{
    struct task task = { .cell = cell_new(seed, 2, 1, NULL) };
    /* The servers ask for the time before they listen. */
    ch_sim_run(task.cell->sim, NULL, NULL, cell_in(task.cell, 20 * CH_MS));
    ch_sim_do(task.cell->sim, fn, &task, cell_in(task.cell, 300 * CH_S));
    cell_free(task.cell);
    base_arena_free(&task.arena);
}

static CH_WAITS struct base_status create_table(struct task *task, const char *id)
{
    void *reply;
    Google__Bigtable__Admin__V2__CreateTableRequest create =
        GOOGLE__BIGTABLE__ADMIN__V2__CREATE_TABLE_REQUEST__INIT;
    create.parent = ch_data_str(CELL_INSTANCE);
    create.table_id = ch_data_str(id);
    return call(task, ADMIN(CREATE_TABLE), &create, &reply);
}

static CH_WAITS struct base_status delete_table(struct task *task, const char *id)
{
    void *reply;
    Google__Bigtable__Admin__V2__DeleteTableRequest delete =
        GOOGLE__BIGTABLE__ADMIN__V2__DELETE_TABLE_REQUEST__INIT;
    delete.name = ch_data_str(base_arena_printf(&task->arena, CELL_INSTANCE "/tables/%s", id));
    return call(task, ADMIN(DELETE_TABLE), &delete, &reply);
}

static void create_and_delete(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    for (int i = 0; i < 40; i++) {
        OK(create_table(task, "t"));
        OK(delete_table(task, "t"));
    }
}

/* The master's passes complete what was half made, and begin when a table is deleted: one of them
 * may meet the next table while it is being made. Both may finish it, and neither fails. */
Test(tablet_admin, tables_made_and_deleted_in_a_row)
{
    for (uint64_t seed = 1; seed <= 5; seed++)
        run(seed, create_and_delete);
}

/* ---- requests and replies as JSON ---- */

#define INSTANCE(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_INSTANCE_ADMIN__##NAME
#define TABLE(NAME) 1000 + GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME
#define I "projects/p/instances/instance"

/* In the texts ' stands for ". */
struct step {
    int method;
    const char *request;
    enum base_code code;
    const char *says; /* in the reply's JSON, or the error's text; "!x": x is not in it */
};

static char *quoted(struct base_arena *arena, const char *text)
{
    char *copy = base_arena_strdup(arena, text);
    for (char *at = copy; (at = strchr(at, '\''));)
        *at = '"';
    return copy;
}

static CH_WAITS void take_steps(struct task *task, const struct step *steps, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct step *step = &steps[i];
        const struct ch_method *method =
            step->method < 1000 ? &google__bigtable__admin__v2__bigtable_instance_admin__service
                                       .methods[step->method]
                                : &google__bigtable__admin__v2__bigtable_table_admin__service
                                       .methods[step->method - 1000];
        ProtobufCMessage *request, *reply;
        struct base_buf text = { 0 };
        OK(ch_proto_from_json(method->request, base_bytes_str(quoted(&task->arena, step->request)),
                              &task->arena, &request));
        struct base_status status = call(task, method, request, &reply);
        cr_assert_eq(status.code, step->code, "%s %s: %s", method->name, step->request,
                     base_failed(status) ? base_status_text(&status) : "OK");
        if (base_failed(status))
            base_buf_printf(&text, "%s", base_status_text(&status));
        else
            OK(ch_proto_to_json(reply, false, &text));
        base_buf_put_u8(&text, 0);
        const char *said = quoted(&task->arena, (const char *)text.data);
        bool absent = step->says && step->says[0] == '!';
        cr_assert(!step->says ||
                      (strstr(said, quoted(&task->arena, step->says + absent)) != NULL) == !absent,
                  "%s %s: %s, expected %s", method->name, step->request, said, step->says);
        base_buf_free(&text);
        base_status_free(&status);
    }
}

#define STEPS(steps) take_steps(arg, steps, sizeof(steps) / sizeof(steps[0]))

static const struct step make_instance[] = {
    { INSTANCE(CREATE_INSTANCE),
      "{'parent':'projects/"
      "p','instanceId':'instance','instance':{'displayName':'Mine'},"
      "'clusters':{'cluster-a':{'location':'projects/p/locations/z','serveNodes':3}}}",
      BASE_OK, "'done':true" },
};

static void instances(void *arg)
{
    CH_FIBER_ENTRY();
    static const struct step steps[] = {
        { INSTANCE(CREATE_INSTANCE),
          "{'parent':'projects/p','instanceId':'Short','clusters':{'cluster-a':{}}}",
          BASE_INVALID_ARGUMENT, "instance_id" },
        { INSTANCE(CREATE_INSTANCE), "{'parent':'projects/p','instanceId':'instance'}",
          BASE_INVALID_ARGUMENT, "needs a cluster" },
        { INSTANCE(CREATE_INSTANCE),
          "{'parent':'projects/p','instanceId':'instance','clusters':{'cluster-a':"
          "{'location':'projects/p/locations/z'}}}",
          BASE_ALREADY_EXISTS, "already exists" },
        { INSTANCE(GET_INSTANCE), "{'name':'" I "'}", BASE_OK, "'displayName':'Mine'" },
        { INSTANCE(PARTIAL_UPDATE_INSTANCE),
          "{'instance':{'name':'" I "','displayName':'New','labels':{'a':'b'}},"
          "'updateMask':'labels'}",
          BASE_OK, "'done':true" },
        { INSTANCE(LIST_INSTANCES), "{'parent':'projects/p'}", BASE_OK,
          "'displayName':'Mine','state':'READY','type':'PRODUCTION','labels':{'a':"
          "'b'}" },
        { INSTANCE(PARTIAL_UPDATE_INSTANCE), "{'instance':{'name':'" I "'}}", BASE_INVALID_ARGUMENT,
          "update_mask" },
        { INSTANCE(PARTIAL_UPDATE_INSTANCE), "{'instance':{'name':'" I "'},'updateMask':'state'}",
          BASE_INVALID_ARGUMENT, "'state' cannot be changed" },
        { INSTANCE(UPDATE_INSTANCE), "{'name':'" I "','displayName':'Other','type':'DEVELOPMENT'}",
          BASE_FAILED_PRECONDITION, "PRODUCTION" },
        { INSTANCE(UPDATE_INSTANCE), "{'name':'" I "','displayName':'Other'}", BASE_OK,
          "'displayName':'Other','state':'READY','type':'PRODUCTION'" },
        /* A protected table keeps everything; without it all goes. */
        { TABLE(CREATE_TABLE), "{'parent':'" I "','tableId':'a'}", BASE_OK, NULL },
        { TABLE(CREATE_TABLE),
          "{'parent':'" I "','tableId':'b','table':{'deletionProtection':true}}", BASE_OK, NULL },
        { INSTANCE(DELETE_INSTANCE), "{'name':'" I "'}", BASE_FAILED_PRECONDITION,
          "tables/b is protected" },
        { TABLE(GET_TABLE), "{'name':'" I "/tables/a'}", BASE_OK, NULL },
        { TABLE(UPDATE_TABLE), "{'table':{'name':'" I "/tables/b'},'updateMask':'name'}",
          BASE_INVALID_ARGUMENT, "'name' cannot be changed" },
        { TABLE(UPDATE_TABLE),
          "{'table':{'name':'" I "/tables/b'},'updateMask':'deletionProtection'}", BASE_OK,
          "'done':true" },
        { INSTANCE(DELETE_INSTANCE), "{'name':'" I "'}", BASE_OK, NULL },
        { TABLE(GET_TABLE), "{'name':'" I "/tables/a'}", BASE_NOT_FOUND, NULL },
        { INSTANCE(GET_CLUSTER), "{'name':'" I "/clusters/cluster-a'}", BASE_NOT_FOUND, NULL },
        { INSTANCE(DELETE_INSTANCE), "{'name':'" I "'}", BASE_NOT_FOUND, "Instance not found" },
    };
    STEPS(make_instance);
    STEPS(steps);
    STEPS(make_instance);
}

/* An instance is settings that are kept, and tables that go with it. */
Test(tablet_admin, instances)
{
    run(1, instances);
}

#define CLUSTER I "/clusters/cluster-a"
#define SCALING(MIN, MAX, CPU)                                                \
    "'clusterConfig':{'clusterAutoscalingConfig':{'autoscalingLimits':{"      \
    "'minServeNodes':" MIN ",'maxServeNodes':" MAX "},'autoscalingTargets':{" \
    "'cpuUtilizationPercent':" CPU "}}}"

static void clusters(void *arg)
{
    CH_FIBER_ENTRY();
    static const struct step steps[] = {
        { INSTANCE(CREATE_CLUSTER),
          "{'parent':'" I
          "','clusterId':'cluster-b','cluster':{'location':'l'," SCALING("2", "5", "60") "}}",
          BASE_OK, "'done':true" },
        { INSTANCE(GET_CLUSTER), "{'name':'" I "/clusters/cluster-b'}", BASE_OK, "'serveNodes':2" },
        { INSTANCE(CREATE_CLUSTER),
          "{'parent':'" I
          "','clusterId':'cluster-c','cluster':{'location':'l'," SCALING("2", "5", "90") "}}",
          BASE_INVALID_ARGUMENT, "cpu_utilization_percent" },
        { INSTANCE(CREATE_CLUSTER),
          "{'parent':'" I "','clusterId':'cluster-c','cluster':{'location':'l',"
          "'serveNodes':1," SCALING("2", "5", "50") "}}",
          BASE_INVALID_ARGUMENT, "either" },
        { INSTANCE(CREATE_CLUSTER),
          "{'parent':'" I "x','clusterId':'cluster-c','cluster':{'location':'l'}}", BASE_NOT_FOUND,
          "Instance not found" },
        { INSTANCE(UPDATE_CLUSTER), "{'name':'" CLUSTER "','serveNodes':4}", BASE_OK, NULL },
        { INSTANCE(GET_CLUSTER), "{'name':'" CLUSTER "'}", BASE_OK, "'serveNodes':4" },
        { INSTANCE(PARTIAL_UPDATE_CLUSTER),
          "{'cluster':{'name':'" CLUSTER
          "'," SCALING("3", "9", "40") "},"
                                       "'updateMask':'clusterConfig.clusterAutoscalingConfig'}",
          BASE_OK, NULL },
        { INSTANCE(GET_CLUSTER), "{'name':'" CLUSTER "'}", BASE_OK, "'serveNodes':3" },
        /* Its size is told, not asked for, until autoscaling ends. */
        { INSTANCE(PARTIAL_UPDATE_CLUSTER),
          "{'cluster':{'name':'" CLUSTER "','serveNodes':7},'updateMask':'serveNodes'}", BASE_OK,
          NULL },
        { INSTANCE(GET_CLUSTER), "{'name':'" CLUSTER "'}", BASE_OK, "'serveNodes':3" },
        { INSTANCE(PARTIAL_UPDATE_CLUSTER),
          "{'cluster':{'name':'" CLUSTER "','serveNodes':7},"
          "'updateMask':'serveNodes,clusterConfig.clusterAutoscalingConfig'}",
          BASE_OK, NULL },
        { INSTANCE(LIST_CLUSTERS), "{'parent':'projects/p/instances/-'}", BASE_OK,
          "'serveNodes':7" },
        { TABLE(CREATE_TABLE), "{'parent':'" I "','tableId':'t'}", BASE_OK, NULL },
        { TABLE(GET_TABLE), "{'name':'" I "/tables/t','view':'REPLICATION_VIEW'}", BASE_OK,
          "'clusterStates':{'cluster-a':{'replicationState':'READY'},'cluster-b':{" },
        { INSTANCE(DELETE_CLUSTER), "{'name':'" CLUSTER "'}", BASE_OK, NULL },
        { INSTANCE(DELETE_CLUSTER), "{'name':'" I "/clusters/cluster-b'}", BASE_FAILED_PRECONDITION,
          "last cluster" },
    };
    STEPS(make_instance);
    STEPS(steps);
}

/* A cluster has a number of nodes, or limits between which it changes. */
Test(tablet_admin, clusters)
{
    run(1, clusters);
}

#define PROFILE I "/appProfiles/web"
#define DEFAULT I "/appProfiles/default"

static void profiles(void *arg)
{
    CH_FIBER_ENTRY();
    static const struct step steps[] = {
        { INSTANCE(CREATE_APP_PROFILE),
          "{'parent':'" I "','appProfileId':'web','appProfile':{'description':'d'}}",
          BASE_INVALID_ARGUMENT, "routing" },
        { INSTANCE(CREATE_APP_PROFILE),
          "{'parent':'" I "','appProfileId':'web','appProfile':{'singleClusterRouting':"
          "{'clusterId':'cluster-x'}}}",
          BASE_NOT_FOUND, "Cluster not found" },
        { INSTANCE(CREATE_APP_PROFILE),
          "{'parent':'" I "','appProfileId':'web','appProfile':{'singleClusterRouting':"
          "{'clusterId':'cluster-a'}}}",
          BASE_OK, "'etag':" },
        { INSTANCE(CREATE_APP_PROFILE),
          "{'parent':'" I "','appProfileId':'any','appProfile':"
          "{'multiClusterRoutingUseAny':{}}}",
          BASE_OK, NULL },
        { INSTANCE(LIST_APP_PROFILES), "{'parent':'" I "','pageSize':1}", BASE_OK,
          "'nextPageToken':'" I "/appProfiles/any'" },
        { INSTANCE(LIST_APP_PROFILES),
          "{'parent':'" I "','pageSize':1,'pageToken':'" I "/appProfiles/any'}", BASE_OK,
          "{'appProfiles':[{'name':'" DEFAULT "'" },
        { INSTANCE(LIST_APP_PROFILES), "{'parent':'" I "','pageSize':1,'pageToken':'" DEFAULT "'}",
          BASE_OK, "{'appProfiles':[{'name':'" PROFILE "'" },
        { INSTANCE(UPDATE_APP_PROFILE),
          "{'appProfile':{'name':'" PROFILE "','description':'new','etag':'old'},"
          "'updateMask':'description'}",
          BASE_ABORTED, "etag" },
        { INSTANCE(UPDATE_APP_PROFILE),
          "{'appProfile':{'name':'" PROFILE "','description':'new'},"
          "'updateMask':'description'}",
          BASE_OK, "'done':true" },
        { INSTANCE(GET_APP_PROFILE), "{'name':'" PROFILE "'}", BASE_OK,
          "'description':'new','singleClusterRouting':{'clusterId':'cluster-a'}" },
        { INSTANCE(CREATE_CLUSTER),
          "{'parent':'" I "','clusterId':'cluster-b','cluster':{'location':'l'}}", BASE_OK, NULL },
        { INSTANCE(DELETE_CLUSTER), "{'name':'" CLUSTER "'}", BASE_FAILED_PRECONDITION,
          "appProfiles/web routes to" },
        { INSTANCE(DELETE_APP_PROFILE), "{'name':'" PROFILE "','ignoreWarnings':true}", BASE_OK,
          NULL },
        { INSTANCE(GET_APP_PROFILE), "{'name':'" PROFILE "'}", BASE_NOT_FOUND, NULL },
    };
    STEPS(make_instance);
    STEPS(steps);
}

/* Application profiles are kept; one that was changed by somebody else is not overwritten. */
Test(tablet_admin, application_profiles)
{
    run(1, profiles);
}

#define MEMBERS "'bindings':[{'role':'roles/bigtable.user','members':['user:a@b.c']}]"

static void policies(void *arg)
{
    CH_FIBER_ENTRY();
    static const struct step steps[] = {
        { TABLE(CREATE_TABLE), "{'parent':'" I "','tableId':'t'}", BASE_OK, NULL },
        { INSTANCE(GET_IAM_POLICY), "{'resource':'" I "'}", BASE_OK, "!bindings" },
        { INSTANCE(SET_IAM_POLICY), "{'resource':'" I "','policy':{" MEMBERS "}}", BASE_OK,
          MEMBERS },
        { INSTANCE(GET_IAM_POLICY), "{'resource':'" I "'}", BASE_OK, MEMBERS },
        { INSTANCE(SET_IAM_POLICY), "{'resource':'" I "','policy':{'etag':'AAAA'}}", BASE_ABORTED,
          "etag" },
        { INSTANCE(SET_IAM_POLICY), "{'resource':'" I "','policy':{'bindings':[{}]}}",
          BASE_INVALID_ARGUMENT, "role" },
        { INSTANCE(TEST_IAM_PERMISSIONS),
          "{'resource':'" I "','permissions':['bigtable.tables.get']}", BASE_OK,
          "['bigtable.tables.get']" },
        { INSTANCE(TEST_IAM_PERMISSIONS), "{'resource':'" I "','permissions':['bigtable.*']}",
          BASE_INVALID_ARGUMENT, "bigtable.*" },
        { TABLE(SET_IAM_POLICY), "{'resource':'" I "/tables/t','policy':{" MEMBERS "}}", BASE_OK,
          MEMBERS },
        { TABLE(GET_IAM_POLICY), "{'resource':'" I "/tables/none'}", BASE_NOT_FOUND,
          "Table not found" },
        /* A new table of that name begins without one. */
        { TABLE(DELETE_TABLE), "{'name':'" I "/tables/t'}", BASE_OK, NULL },
        { TABLE(CREATE_TABLE), "{'parent':'" I "','tableId':'t'}", BASE_OK, NULL },
        { TABLE(GET_IAM_POLICY), "{'resource':'" I "/tables/t'}", BASE_OK, "!bindings" },
    };
    STEPS(make_instance);
    STEPS(steps);
}

/* Access policies are kept and given back, of instances and of tables. */
Test(tablet_admin, access_policies)
{
    run(1, policies);
}

#define MODIFY(change) \
    TABLE(MODIFY_COLUMN_FAMILIES), "{'name':'" I "/tables/t','modifications':[{" change "}]}"

static void protected_families(void *arg)
{
    CH_FIBER_ENTRY();
    static const struct step steps[] = {
        { TABLE(CREATE_TABLE),
          "{'parent':'" I "','tableId':'t','table':{'deletionProtection':true}}", BASE_OK, NULL },
        { MODIFY("'id':'f','create':{}"), BASE_OK, NULL },
        { MODIFY("'id':'f','drop':true"), BASE_FAILED_PRECONDITION, "deletion_protection" },
        { TABLE(UPDATE_TABLE),
          "{'table':{'name':'" I "/tables/t'},'updateMask':'deletionProtection'}", BASE_OK, NULL },
        { MODIFY("'id':'f','drop':true"), BASE_OK, "!columnFamilies" },
    };
    STEPS(steps);
}

/* To drop a table's families loses as much as to delete it. */
Test(tablet_admin, deletion_protection_covers_families)
{
    run(1, protected_families);
}

#define ONE_VERSION "'id':'f','update':{'gcRule':{'maxNumVersions':1}},'updateMask':"

static void family_masks(void *arg)
{
    CH_FIBER_ENTRY();
    static const struct step steps[] = {
        { TABLE(CREATE_TABLE), "{'parent':'" I "','tableId':'t'}", BASE_OK, NULL },
        { MODIFY("'id':'f','create':{}"), BASE_OK, NULL },
        { MODIFY(ONE_VERSION "'gcRule.maxNumVersions'"), BASE_INVALID_ARGUMENT, "update_mask" },
        { MODIFY(ONE_VERSION "'gcRule,rule'"), BASE_INVALID_ARGUMENT, "update_mask" },
        { MODIFY(ONE_VERSION "'gcRule'"), BASE_OK, "'maxNumVersions':1" },
    };
    STEPS(steps);
}

/* Else the caller believes that a rule is set, and nothing has changed. */
Test(tablet_admin, an_unknown_path_in_the_mask_of_a_family_is_refused)
{
    run(1, family_masks);
}
