/* METADATA is slower than any deadline, on the simulated world: its writes wait in its log for
 * long, and happen after whoever sent them has given up. */
#include <stdio.h>
#include <stdlib.h>

#include "blk_double.h"
#include "cell.h"
#include "expect.h"

enum { WRITERS = 2, ROWS_MAX = 20000, SLOW_S = 12 };

struct writer { /* writes rows of its own through one server, and reads them back */
    struct task *task;
    size_t server;
    int rows;
    bool acknowledged[ROWS_MAX];
};

struct task {
    struct cell *cell;
    struct ch_env *env;
    char old[16], next[16], metadata[16]; /* names of servers */
    bool stop;
    struct writer writers[WRITERS];
};

static void name_of(const Strata__Tablet__V1__TabletMeta *tablet, char *name, size_t size)
{
    struct base_bytes server = ch_bytes_of(tablet->server);
    const uint8_t *at = memchr(server.data, '@', server.len);
    cr_assert_not_null(at, "nobody serves tablet %llx", (unsigned long long)tablet->id);
    snprintf(name, size, "%.*s", (int)(at - server.data), (const char *)server.data);
}

/* Who serves the table's last tablet, and (with an empty name) METADATA. */
static CH_WAITS void find_server(struct task *task, const char *table, char *name, size_t size)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__ListTabletsRequest list = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;
    Strata__Tablet__V1__ListTabletsReply *reply;
    list.table = ch_data_str(table);
    OK(cell_call(task->cell, 0, MASTER(LIST_TABLETS), &list, cell_in(task->cell, 20 * CH_S), &arena,
                 (void **)&reply));
    name_of(reply->tablets[reply->n_tablets - 1], name, size);
    base_arena_free(&arena);
}

static void writer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct writer *writer = arg;
    struct task *task = writer->task;
    struct tab_client *client = cell_client_of(task->cell, writer->server);
    for (; !task->stop && writer->rows < ROWS_MAX; writer->rows++) {
        char key[32];
        struct base_arena arena = { 0 };
        struct tab_row *row = NULL;
        snprintf(key, sizeof(key), "t%zu-%05d", writer->server, writer->rows);
        struct base_status status =
            cell_set(client, key, "q", 1000, BASE_BYTES_LIT("value"), cell_in(task->cell, CH_S));
        writer->acknowledged[writer->rows] = !base_failed(status);
        base_status_free(&status);
        /* The others' rows, which another server may have taken. */
        const struct writer *other = &task->writers[writer == &task->writers[0]];
        int last = other->rows - 1;
        bool there = last >= 0 && other->acknowledged[last];
        snprintf(key, sizeof(key), "t%zu-%05d", other->server, last);
        if (there) {
            status = cell_read_row(client, key, cell_in(task->cell, CH_S), &arena, &row);
            cr_assert(base_failed(status) || row, "%s was acknowledged; server %zu does not see it",
                      key, writer->server);
            base_status_free(&status);
        }
        base_arena_free(&arena);
        ch_sleep_until(task->env, cell_in(task->cell, 20 * CH_MS));
    }
    tab_client_free(client);
}

static CH_WAITS struct base_status move_to(struct task *task, const char *server, ch_time timeout)
{
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__MoveTabletRequest move = STRATA__TABLET__V1__MOVE_TABLET_REQUEST__INIT;
    void *reply;
    move.table = ch_data_str(CELL_TABLE);
    move.row = ch_data_str("t");
    move.server = ch_data_str(server);
    struct base_status status = cell_call(task->cell, 0, MASTER(MOVE_TABLET), &move,
                                          cell_in(task->cell, timeout), &arena, &reply);
    base_arena_free(&arena);
    return status;
}

/* A table's tablets, flushed, are on one server, METADATA on another. The third has least to do:
 * it will get the tablet that nobody serves. */
static CH_WAITS void prepare(struct task *task, struct tab_client *client)
{
    OK(cell_make_table(client, task->env, 1));
    OK(cell_set(client, "u", "q", 1000, BASE_BYTES_LIT("v"), cell_in(task->cell, 20 * CH_S)));
    find_server(task, "", task->metadata, sizeof(task->metadata));
    int metadata = task->metadata[0] - '0';
    snprintf(task->old, sizeof(task->old), "%d", (metadata + 1) % 3);
    snprintf(task->next, sizeof(task->next), "%d", (metadata + 2) % 3);
    OK(move_to(task, task->old, 20 * CH_S));
    OK(cell_split(task->cell, "d", 20 * CH_S));
    OK(cell_split(task->cell, "m", 20 * CH_S));
    ch_sleep_until(task->env, cell_in(task->cell, 5 * CH_S)); /* the halves are compacted */
}

static CH_WAITS void check_rows(struct task *task, struct tab_client *client)
{
    int acknowledged = 0;
    for (size_t w = 0; w < WRITERS; w++) {
        for (int i = 0; i < task->writers[w].rows; i++) {
            struct base_arena arena = { 0 };
            struct tab_row *row;
            char key[32];
            if (!task->writers[w].acknowledged[i])
                continue;
            acknowledged++;
            snprintf(key, sizeof(key), "t%zu-%05d", task->writers[w].server, i);
            OK(cell_read_row(client, key, cell_in(task->cell, 20 * CH_S), &arena, &row));
            cr_assert_not_null(row, "%s was acknowledged and is lost", key);
            base_arena_free(&arena);
        }
    }
    cr_assert(acknowledged > 100, "only %d rows were acknowledged", acknowledged);
}

static void move_while_slow(void *arg)
{
    CH_FIBER_ENTRY();
    struct task *task = arg;
    struct cell *cell = task->cell;
    task->env = ch_sim_tester_env(cell->sim);
    struct ch_naming *naming = cell_naming(cell);
    struct tab_client *client = cell_client(cell, naming);
    prepare(task, client);
    char log[64];
    snprintf(log, sizeof(log), "/tablet/log/%s@", task->metadata);
    struct blk_double_faults faults = { .delay_min = 100 * CH_US, .delay_max = 400 * CH_US };
    blk_double_faults(&(struct blk_double_faults){ .delay_min = 100 * CH_US,
                                                   .delay_max = 400 * CH_US,
                                                   .slow = log,
                                                   .slow_by = SLOW_S * CH_S });
    struct base_status status = move_to(task, task->next, 3 * CH_S);
    cr_assert(base_failed(status), "METADATA is not slow");
    base_status_free(&status);
    struct ch_gate gate;
    ch_gate_init(&gate, task->env, "writers");
    const char *through[WRITERS] = { task->old, task->next };
    for (size_t i = 0; i < WRITERS; i++) {
        task->writers[i].task = task;
        task->writers[i].server = (size_t)(through[i][0] - '0');
        OK(ch_gate_spawn(&gate, "writer", writer_fiber, &task->writers[i]));
    }
    ch_sleep_until(task->env, cell_in(cell, 10 * SLOW_S * CH_S));
    blk_double_faults(&faults);
    ch_sleep_until(task->env, cell_in(cell, 30 * CH_S));
    task->stop = true;
    ch_gate_join_always(&gate);
    check_rows(task, client);
    tab_client_free(client);
    ch_naming_free(naming);
}

/* A tablet is to move; the write that says so is lost to its sender and happens later. The old
 * server must not answer for the tablet while it cannot know: what it acknowledged would be lost,
 * and its readers would miss what the new server acknowledged. */
Test(tablet_metadata, a_move_whose_outcome_is_unknown)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct cell *cell = cell_new(seed, 3, 1, NULL);
        cell->masters[0].argv[cell->masters[0].argc++] = "--balance=false";
        struct task *task = calloc(1, sizeof(*task));
        task->cell = cell;
        ch_sim_do(cell->sim, move_while_slow, task, cell_in(cell, 600 * CH_S));
        cell_free(cell);
        free(task);
    }
}
