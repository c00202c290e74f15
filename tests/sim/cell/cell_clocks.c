/* cell_clocks.c: wrong clocks, and the check that they delete nothing early: an entity with a time
 * to live, a cell under a max age, and a table's backup, each with 20 days left. */
#include <time.h>

#include "cell.h"
#include "chassis/proto.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "google/datastore/v1/datastore.strata.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"

#define TABLE "projects/p/instances/i/tables/aging"
#define BACKUPS "projects/p/instances/i/clusters/c"
#define METHOD(prefix, PREFIX, NAME) \
    (&google__##prefix##__service.methods[GOOGLE__##PREFIX##__##NAME])
#define TABLE_ADMIN(NAME)                                                                        \
    METHOD(bigtable__admin__v2__bigtable_table_admin, BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN, \
           NAME)
#define BIGTABLE(NAME) METHOD(bigtable__v2__bigtable, BIGTABLE__V2__BIGTABLE, NAME)
#define DATASTORE(NAME) METHOD(datastore__v1__datastore, DATASTORE__V1__DATASTORE, NAME)
#define SETTINGS(NAME) \
    METHOD(firestore__admin__v1__firestore_admin, FIRESTORE__ADMIN__V1__FIRESTORE_ADMIN, NAME)

enum { CALL_S = 5, INSIST_S = 60, HOUR_S = 3600, DAY_S = 86400, LIFE_S = 20 * DAY_S };

void cell_clock_step(size_t machine, int64_t by_us)
{
    cell.machines[machine].clock_us += by_us;
    for (size_t i = 0; i < cell.program_count; i++)
        if (cell.programs[i]->machine == machine)
            ch_sim_clock_jump(cell.programs[i]->node, by_us);
}

void cell_clock_fault(size_t machine)
{
    static const int64_t far_s[] = { 0, 2 * HOUR_S, -2 * HOUR_S, 40 * DAY_S, -40 * DAY_S };
    int64_t by_us = (int64_t)cell_below(UINT64_C(7200000000)) - INT64_C(3600000000);

    if (machine == cell.seed % CELL_MACHINES) /* only this clock is ever wrong by days */
        by_us = far_s[cell_below(sizeof(far_s) / sizeof(far_s[0]))] * 1000000 -
                cell.machines[machine].clock_us;
    else if (cell_below(2))
        by_us /= cell_below(2) ? 60 : 1000;
    cell_clock_step(machine, by_us);
}

/* Calls until the answer is OK, ALREADY_EXISTS or NOT_FOUND. `json` has single quotes. */
static CH_WAITS enum base_code insist(struct ch_client *server, const struct ch_method *method,
                                      struct base_arena *arena, void **reply, const char *json)
{
    ch_time deadline = ch_in(cell_env(), INSIST_S * CH_S);
    char *text = base_arena_strdup(arena, json);
    ProtobufCMessage *request;
    void *ignored;

    for (char *quote = strchr(text, '\''); quote; quote = strchr(quote, '\''))
        *quote = '"';
    struct base_status status =
        ch_proto_from_json(method->request, base_bytes_str(text), arena, &request);

    MUST(!base_failed(status), "%s", base_status_text(&status));
    for (;; cell_rest(100 * CH_MS, 200 * CH_MS)) {
        struct ch_call_options options = { .deadline = ch_in(cell_env(), CALL_S * CH_S) };

        status = ch_client_call(server, method, request, &options, arena, reply ? reply : &ignored);
        if (!base_failed(status) || status.code == BASE_ALREADY_EXISTS ||
            status.code == BASE_NOT_FOUND)
            return base_status_drop(status);
        MUST(ch_now(cell_env()) < deadline, "%s: %s", text, base_status_text(&status));
        base_status_free(&status);
    }
}
#define INSIST(server, method, reply, ...) \
    insist(server, method, &arena, (void **)(reply), base_arena_printf(&arena, __VA_ARGS__))

/* So many seconds from the true time, as RFC 3339. */
static const char *time_in(struct base_arena *arena, int64_t seconds)
{
    time_t at = (time_t)(ch_wall_us(cell_env()) / 1000000 + seconds);
    char text[32];
    struct tm parts;

    strftime(text, sizeof(text), "%FT%TZ", gmtime_r(&at, &parts));
    return base_arena_strdup(arena, text);
}

int64_t cell_cart_put(struct ds_api *api, const char *name, int64_t life_s)
{
    struct base_arena arena = { 0 };
    Google__Datastore__V1__CommitResponse *reply = NULL;

    INSIST(api->servers[0], DATASTORE(COMMIT), &reply,
           "{'projectId':'carts','mode':'NON_TRANSACTIONAL','mutations':[{'upsert':{'key':{'path':["
           "{'kind':'Cart','name':'%s'}]},'properties':{'until':{'timestampValue':'%s'}}}}]}",
           name, time_in(&arena, life_s));
    MUST(reply && reply->n_mutation_results == 1, "cart %s is not stored", name);
    int64_t stamped_s = reply->mutation_results[0]->update_time->seconds;

    base_arena_free(&arena);
    return stamped_s;
}

bool cell_cart_is_there(struct ds_api *api, const char *name)
{
    struct base_arena arena = { 0 };
    Google__Datastore__V1__LookupResponse *reply = NULL;

    INSIST(api->servers[0], DATASTORE(LOOKUP), &reply,
           "{'projectId':'carts','keys':[{'path':[{'kind':'Cart','name':'%s'}]}]}", name);
    bool there = reply && reply->n_found == 1;

    base_arena_free(&arena);
    return there;
}

void cell_aging_begin(struct ds_api *api)
{
    struct base_arena arena = { 0 };

    INSIST(api->servers[0], SETTINGS(UPDATE_FIELD), NULL,
           "{'field':{'name':'projects/carts/databases/(default)/collectionGroups/Cart/fields/"
           "until','ttlConfig':{}},'updateMask':'ttlConfig'}");
    cell_cart_put(api, "live", LIFE_S);
    INSIST(api->tablets, TABLE_ADMIN(CREATE_TABLE), NULL,
           "{'parent':'projects/p/instances/i','tableId':'aging','table':{'columnFamilies':{'f':{"
           "'gcRule':{'maxAge':'%ds'}}}}}",
           LIFE_S);
    INSIST(api->tablets, BIGTABLE(MUTATE_ROW), NULL,
           "{'tableName':'" TABLE "','rowKey':'cg==','mutations':[{'setCell':{'familyName':'f',"
           "'timestampMicros':'-1'}}]}");
    INSIST(api->tablets, TABLE_ADMIN(CREATE_BACKUP), NULL,
           "{'parent':'" BACKUPS "','backupId':'kept','backup':{'sourceTable':'" TABLE
           "','expireTime':'%s'}}",
           time_in(&arena, LIFE_S));
    base_arena_free(&arena);
}

void cell_aging_check(struct ds_api *api)
{
    struct base_arena arena = { 0 };
    Google__Bigtable__V2__CheckAndMutateRowResponse *row = NULL;

    MUST(cell_cart_is_there(api, "live"), "an entity has expired early");
    INSIST(api->tablets, BIGTABLE(CHECK_AND_MUTATE_ROW), &row,
           "{'tableName':'" TABLE "','rowKey':'cg==','falseMutations':[{'deleteFromRow':{}}]}");
    MUST(row && row->predicate_matched, "a cell has gone before its max age");
    MUST(INSIST(api->tablets, TABLE_ADMIN(GET_BACKUP), NULL,
                "{'name':'" BACKUPS "/backups/kept'}") == BASE_OK,
         "a backup has expired early");
    base_arena_free(&arena);
}
