/* The disks are nearly full (space.c): what adds data is refused at once, and what frees space is
 * not. */
#include "chassis/rpc_client.h"
#include "placing/story.h"

static void set_full(const char *text)
{
    blk_double_faults(&(struct blk_double_faults){ .full = text });
}

static void expect_refusal(struct base_status status, const char *what)
{
    cr_assert(status.code == BASE_RESOURCE_EXHAUSTED &&
                  strstr(base_status_text(&status), "no space: m1 and m2 are full"),
              "%s: %d %s", what, status.code, base_status_text(&status));
    cr_assert_eq(status.reason, BASE_REASON_NO_SPACE, "%s", what);
    cr_assert_eq(status.retry_ms, 0, "clients would repeat it");
    base_status_free(&status);
}

/* MutateRows of one entry: sets a cell, or deletes the row. */
static CH_WAITS struct base_status mutate(const char *row, bool delete, const char *profile)
{
    Google__Bigtable__V2__MutateRowsRequest *request = request_of(
        DATA(MUTATE_ROWS), delete ? "{'entries':[{'mutations':[{'deleteFromRow':{}}]}]}"
                                  : "{'entries':[{'mutations':[{'setCell':{'familyName':'f'}}]}]}");
    request->table_name = ch_data_str(CELL_TABLE);
    request->app_profile_id = ch_data_str(profile);
    request->entries[0]->row_key = ch_data_str(row);
    return tab_mutate_rows(client, request, cell_in(cell, 60 * CH_S));
}

static CH_WAITS void fill_up(void)
{
    struct base_bytes value = base_bytes_str("v");
    int64_t number;
    bool was_empty;
    ch_time deadline = cell_in(cell, 60 * CH_S);
    OK(cell_set(client, "a", "q", 1000, value, deadline));
    set_full("no space: m1 and m2 are full");
    pass_time(2 * CH_S);

    /* The very first one, too: a writer that got through would take the disks for free again. */
    ch_time begun = cell_in(cell, 0);
    expect_refusal(cell_set(client, "b", "q", 1000, value, deadline), "MutateRow");
    expect_refusal(mutate("b", false, ""), "MutateRows");
    expect_refusal(cell_increment(client, "b", "n", 1, deadline, &number), "ReadModifyWriteRow");
    expect_refusal(cell_set_if_empty(client, "b", value, deadline, &was_empty),
                   "CheckAndMutateRow");
    cr_assert(cell_in(cell, 0) - begun < CH_S, "four refusals took %.1f s",
              (double)(cell_in(cell, 0) - begun) / 1e9);
    OK(mutate("c", false, TAB_PROFILE_RESERVE));
    OK(mutate("a", true, ""));

    set_full(NULL);
    pass_time(2 * CH_S);
    OK(cell_set(client, "e", "q", 1000, value, deadline)); /* the first write after that */
    cr_assert_eq(row_count(30 * CH_S), 2, "c and e");
}

Test(tablet_space, what_adds_is_refused_and_deletes_are_not)
{
    story_run_on(2, fill_up, 3, NULL, NULL);
}

static void free_the_trash(void *unused)
{
    CH_FIBER_ENTRY();
    pass_time(5 * CH_S);
    set_full(NULL);
}

static CH_WAITS void wait_for_the_trash(void)
{
    Google__Bigtable__V2__MutateRowRequest *request = request_of(
        DATA(MUTATE_ROW), "{'tableName':'" CELL_TABLE
                          "','rowKey':'YQ==','mutations':[{'setCell':{'familyName':'f'}}]}");
    struct ch_client *server = ch_client_new(env, cell->servers[0].address, NULL);
    struct ch_gather gather;
    void *reply;

    blk_double_faults(
        &(struct blk_double_faults){ .full = "no space: yet", .wait = "no space: yet" });
    pass_time(2 * CH_S);
    ch_time begun = cell_in(cell, 0);
    struct ch_call_options options = { .deadline = begun + 4 * CH_S, .no_retry = true };
    struct base_status status =
        ch_client_call(server, DATA(MUTATE_ROW), request, &options, &arena, &reply);

    cr_assert(status.code == BASE_RESOURCE_EXHAUSTED && status.retry_ms > 0, "%s",
              base_status_text(&status));
    cr_assert_geq(cell_in(cell, 0) - begun, 2 * CH_S, "it has not waited");
    base_status_free(&status);
    OK(mutate("b", true, ""));
    cr_assert_eq(row_count(30 * CH_S), 0);

    ch_gather_init(&gather, "trash");
    ch_gather_add(&gather, free_the_trash, NULL);
    begun = cell_in(cell, 0);
    options.deadline = begun + 30 * CH_S;
    OK(ch_client_call(server, DATA(MUTATE_ROW), request, &options, &arena, &reply));
    cr_assert_eq((cell_in(cell, 0) - begun + CH_S) / (2 * CH_S), 3, "it ends after 5 to 7 s");
    ch_gather_wait(&gather);
    ch_client_free(server);
}

/* A write that cannot wait so long may be repeated. Deletes and reads go on meanwhile. */
Test(tablet_space, writes_wait_for_room_that_returns)
{
    story_run_on(2, wait_for_the_trash, 3, NULL, NULL);
}
