/* story.c: see story.h. */
#include "story.h"

#include "chassis/version.h"
#include "chassis/rpc_client.h"

struct cell *cell;
struct ch_env *env;
struct tab_client *client;
struct base_arena arena;
uint64_t written[ROWS];

static void tell(void *story)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = cell_naming(cell);
    client = cell_client(cell, naming);
    OK(cell_make_table(client, env, 1));
    (*(void (**)(void))story)();
    tab_client_free(client);
    ch_naming_free(naming);
}

void story_run(void (*story)(void), uint64_t seed, const char *const *server_flags,
               const char *const *master_flags)
{
    story_run_on(SERVERS, story, seed, server_flags, master_flags);
}

static void run_cell(void (*story)(void))
{
    env = ch_sim_tester_env(cell->sim);
    memset(written, 0, sizeof(written));
    ch_sim_do(cell->sim, tell, &story, cell_in(cell, 3 * 3600 * CH_S));
    cell_free(cell);
    base_arena_free(&arena);
}

void story_run_on(size_t servers, void (*story)(void), uint64_t seed,
                  const char *const *server_flags, const char *const *master_flags)
{
    cell = cell_new(seed, servers, 1, server_flags);
    while (master_flags && *master_flags)
        cell->masters[0].argv[cell->masters[0].argc++] = (char *)*master_flags++;
    run_cell(story);
}

void story_run_at_floor(void (*story)(void), uint64_t seed)
{
    cell = cell_new(seed, SERVERS, 1, nullptr);
    cell_set_level(cell, CH_LEVEL_FLOOR);
    run_cell(story);
}

void pass_time(ch_time ns)
{
    ch_sleep_until(env, ch_in(env, ns));
}

const char *key_of(int row)
{
    return base_arena_printf(&arena, "%04d", row);
}

void write_row(struct tab_client *through, int row)
{
    uint64_t value[64];
    for (size_t i = 0; i < 64; i++)
        value[i] = ch_random(env) | 1;
    written[row] = value[0];
    OK(cell_set(through, key_of(row), "q", 1000, base_bytes(value, sizeof(value)),
                ch_in(env, 60 * CH_S)));
}

void write_rows(int from, int to)
{
    while (from < to)
        write_row(client, from++);
}

void write_batch(int from, int to, int stride)
{
    Google__Bigtable__V2__MutateRowsRequest *request =
        request_of(DATA(MUTATE_ROWS), "{'tableName':'" CELL_TABLE "'}");
    for (int row = from; row < to; row += stride) {
        Google__Bigtable__V2__MutateRowsRequest *one =
            request_of(DATA(MUTATE_ROWS), "{'entries':[{'mutations':[{'setCell':{'familyName':'f','"
                                          "columnQualifier':'cQ==','timestampMicros':1000}}]}]}");
        uint64_t *value = BASE_NEW_ARRAY(&arena, uint64_t, 64);
        for (size_t i = 0; i < 64; i++)
            value[i] = ch_random(env) | 1;
        written[row] = value[0];
        one->entries[0]->row_key = ch_data_str(key_of(row));
        one->entries[0]->mutations[0]->set_cell->value =
            ch_data_of(base_bytes(value, 64 * sizeof(*value)));
        BASE_GROW(&arena, request->entries, request->n_entries);
        request->entries[request->n_entries++] = one->entries[0];
    }
    OK(tab_mutate_rows(client, request, ch_in(env, 60 * CH_S)));
}

void check_rows(void)
{
    struct tab_row *rows;
    size_t count, at = 0;
    OK(cell_read_all(client, false, ch_in(env, 60 * CH_S), &arena, &rows, &count));
    for (int row = 0; row < ROWS; row++) {
        if (!written[row])
            continue;
        cr_assert(at < count && base_bytes_eq_str(rows[at].key, key_of(row)), "row %d is not next",
                  row);
        cr_assert(memcmp(rows[at++].cells[0].value.data, &written[row], 8) == 0, "row %d is stale",
                  row);
    }
    cr_assert_eq(at, count, "deleted rows are back");
}

size_t row_count(ch_time patience)
{
    struct tab_row *rows;
    size_t count;
    OK(cell_read_all(client, false, ch_in(env, patience), &arena, &rows, &count));
    return count;
}

void *request_of(const struct ch_method *method, const char *text)
{
    char *json = base_arena_strdup(&arena, text);
    ProtobufCMessage *request;
    for (char *at = json; (at = strchr(at, '\''));)
        *at = '"';
    OK(ch_proto_from_json(method->request, base_bytes_str(json), &arena, &request));
    return request;
}

void *ask_server(size_t server, const struct ch_method *method, const char *json)
{
    void *reply;
    OK(cell_call(cell, server, method, request_of(method, json), ch_in(env, 20 * CH_S), &arena,
                 &reply));
    return reply;
}

struct base_status ask_master(const struct ch_method *method, const void *request, void *reply)
{
    struct ch_client *master = ch_client_new(env, cell->masters[0].address, NULL);
    void *unused;
    struct base_status status =
        ch_client_call(master, method, request, NULL, &arena, reply ? reply : &unused);
    ch_client_free(master);
    return status;
}

struct base_status split_at(int row)
{
    Strata__Tablet__V1__SplitTabletRequest request = STRATA__TABLET__V1__SPLIT_TABLET_REQUEST__INIT;
    request.table = ch_data_str(CELL_TABLE);
    request.row = ch_data_str(key_of(row));
    return ask_master(MASTER(SPLIT_TABLET), &request, NULL);
}

struct base_status merge_at(int row)
{
    Strata__Tablet__V1__MergeTabletsRequest request =
        STRATA__TABLET__V1__MERGE_TABLETS_REQUEST__INIT;
    request.table = ch_data_str(CELL_TABLE);
    request.row = ch_data_str(key_of(row));
    return ask_master(MASTER(MERGE_TABLETS), &request, NULL);
}

struct base_status move_to(int row, int server)
{
    Strata__Tablet__V1__MoveTabletRequest request = STRATA__TABLET__V1__MOVE_TABLET_REQUEST__INIT;
    request.table = ch_data_str(CELL_TABLE);
    request.row = ch_data_str(key_of(row));
    request.server = ch_data_str(base_arena_printf(&arena, "%d", server));
    return ask_master(MASTER(MOVE_TABLET), &request, NULL);
}

Strata__Tablet__V1__ListTabletsReply *tablets_of(const char *table)
{
    Strata__Tablet__V1__ListTabletsRequest request = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;
    Strata__Tablet__V1__ListTabletsReply *list;
    request.table = ch_data_str(table);
    OK(ask_master(MASTER(LIST_TABLETS), &request, &list));
    for (size_t i = 1; i < list->n_tablets; i++)
        cr_assert(base_bytes_eq(ch_bytes_of(list->tablets[i - 1]->end),
                                ch_bytes_of(list->tablets[i]->start)));
    return list;
}

size_t tablet_count(void)
{
    return tablets_of(CELL_TABLE)->n_tablets;
}

int server_of(const Strata__Tablet__V1__TabletMeta *tablet)
{
    return tablet->server.len ? tablet->server.data[0] - '0' : -1;
}

uint64_t counted(const char *name)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < cell->server_count; i++)
        if (ch_sim_running(cell->servers[i].node))
            sum += ch_counter(cell->servers[i].env, name, "", "")->value;
    return sum;
}

void make_presplit(int tablets)
{
    typedef Google__Bigtable__Admin__V2__CreateTableRequest__Split split;
    Google__Bigtable__Admin__V2__CreateTableRequest *request =
        request_of(ADMIN(CREATE_TABLE), "{'parent':'" CELL_INSTANCE
                                        "','tableId':'t','table':{'columnFamilies':{'f':{}}}}");
    OK(ask_master(ADMIN(DELETE_TABLE), request_of(ADMIN(DELETE_TABLE), "{'name':'" CELL_TABLE "'}"),
                  NULL));
    request->initial_splits = BASE_NEW_ARRAY(&arena, split *, tablets);
    for (int i = 1; i < tablets; i++) {
        split *one =
            CH_MESSAGE(&arena, split, google__bigtable__admin__v2__create_table_request__split);
        one->key = ch_data_str(key_of(i * ROWS / tablets));
        request->initial_splits[request->n_initial_splits++] = one;
    }
    OK(ask_master(ADMIN(CREATE_TABLE), request, NULL));
}
