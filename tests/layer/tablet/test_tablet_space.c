/* The disks are nearly full (space.c): what adds data is refused at once, and what frees space is
 * not. */
#include "blk_double.h"
#include "cell.h"
#include "expect.h"

static struct cell *cell;
static struct tab_client *client;

static void set_full(const char *text)
{
    blk_double_faults(&(struct blk_double_faults){ .full = text });
}

static void expect_refusal(struct base_status status, const char *what)
{
    cr_assert(status.code == BASE_RESOURCE_EXHAUSTED &&
                  strstr(base_status_text(&status), "no space: m1 and m2 are full"),
              "%s: %d %s", what, status.code, base_status_text(&status));
    cr_assert_eq(status.retry_ms, 0, "clients would repeat it");
    base_status_free(&status);
}

/* MutateRows of one entry: sets a cell, or deletes the row. */
static CH_WAITS struct base_status mutate(const char *row, bool delete, const char *profile)
{
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT,
                                   *mutations = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;
    Google__Bigtable__V2__Mutation__DeleteFromRow gone =
        GOOGLE__BIGTABLE__V2__MUTATION__DELETE_FROM_ROW__INIT;
    Google__Bigtable__V2__MutateRowsRequest__Entry
        entry = GOOGLE__BIGTABLE__V2__MUTATE_ROWS_REQUEST__ENTRY__INIT,
        *entries = &entry;
    Google__Bigtable__V2__MutateRowsRequest request =
        GOOGLE__BIGTABLE__V2__MUTATE_ROWS_REQUEST__INIT;
    set.family_name = ch_data_str("f");
    set.timestamp_micros = 1000;
    mutation.mutation_case = delete ? GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_ROW
                                    : GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    if (delete)
        mutation.delete_from_row = &gone;
    else
        mutation.set_cell = &set;
    entry.row_key = ch_data_str(row);
    entry.mutations = &mutations;
    entry.n_mutations = 1;
    request.table_name = ch_data_str(CELL_TABLE);
    request.app_profile_id = ch_data_str(profile);
    request.entries = &entries;
    request.n_entries = 1;
    return tab_mutate_rows(client, &request, cell_in(cell, 60 * CH_S));
}

static void fill_up(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_naming *naming = cell_naming(cell);
    struct base_arena arena = { 0 };
    struct tab_row *rows;
    struct base_bytes value = base_bytes_str("v");
    size_t count;
    int64_t number;
    bool was_empty;
    ch_time deadline = cell_in(cell, 60 * CH_S);
    client = cell_client(cell, naming);
    OK(cell_make_table(client, ch_sim_tester_env(cell->sim), 1));
    OK(cell_set(client, "a", "q", 1000, value, deadline));
    set_full("no space: m1 and m2 are full");
    (void)!ch_sleep_until(ch_sim_tester_env(cell->sim), cell_in(cell, 2 * CH_S));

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
    (void)!ch_sleep_until(ch_sim_tester_env(cell->sim), cell_in(cell, 2 * CH_S));
    OK(cell_set(client, "e", "q", 1000, value, deadline)); /* the first write after that */
    OK(cell_read_all(client, false, deadline, &arena, &rows, &count));
    cr_assert_eq(count, 2, "c and e");
    base_arena_free(&arena);
    tab_client_free(client);
    ch_naming_free(naming);
}

Test(tablet_space, what_adds_is_refused_and_deletes_are_not)
{
    cell = cell_new(3, 2, 1, NULL);
    ch_sim_do(cell->sim, fill_up, NULL, cell_in(cell, 600 * CH_S));
    cell_free(cell);
}
