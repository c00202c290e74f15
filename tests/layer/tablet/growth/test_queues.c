/* A consumer that takes a few rows from a queue and deletes them pays only for those rows. Neither
 * the backlog nor the rows that it has finished may add to its reads or to the compactions. */
#include <stdio.h>
#include <stdlib.h>

#include "../model/ask.h"
#include "../placing/story.h"
#include "growth.h"

#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)

enum {
    BACKLOG = 4000,
    TAKEN = 3000,
    POLL_ROWS = 10,
    VALUE_BYTES = 104,
    QUEUES_MAX = 10,
    /* A poll reads its rows, and the deletions and cells of the poll before. */
    ENTRIES_A_POLL_MAX = 12 * POLL_ROWS,
    /* A short backlog is merged each time that deletions free a quarter of it. */
    REWRITTEN_MAX = 4 * TAKEN * VALUE_BYTES
};

struct workload {
    int queues;         /* Each has a key prefix of its own, and a part of the backlog. */
    bool reversed;      /* The consumer takes the newest rows. */
    int appended;       /* A producer appends so many rows before each poll. */
    bool has_stuck_row; /* The first row of each poll is never deleted. */
    int flushes;        /* The tablet is flushed so many times while the consumer works. */
    const char *filter, *deletion;
};

static struct workload workload;
static int backlog;

/* The model of each queue lists the numbers of its live rows, in order. */
static struct queue {
    int rows[10 * BACKLOG + TAKEN];
    int first, end, next_number;
} queues[QUEUES_MAX];

static CH_WAITS struct answer must(const char *method, const char *json)
{
    struct answer answer = ask(cell, 0, method, json, &arena);
    cr_assert_eq(answer.code, BASE_OK, "%s: %s", method, answer.error);
    return answer;
}

static CH_WAITS void mutate(struct base_buf *entries)
{
    must("MutateRows", TEXT(ON_TABLE("'entries':[%s]"), ask_text(entries, &arena)));
    base_arena_reset(&arena);
}

static CH_WAITS void flush(void)
{
    ask_server(
        0, SERVER(CHECKPOINT),
        TEXT("{'table':'%llu'}", (unsigned long long)tablets_of(CELL_TABLE)->tablets[0]->table));
}

static CH_WAITS void append(int number, int count)
{
    struct queue *queue = &queues[number];
    struct base_buf entries = {};
    for (int i = 0; i < count; i++) {
        char value[VALUE_BYTES + 1] = {};
        for (int at = 0; at < VALUE_BYTES; at++)
            value[at] = (char)('a' + ch_random_below(env, 26));
        queue->rows[queue->end++] = queue->next_number;
        base_buf_printf(&entries, ROW("%d/%06d", SET("f", "c", "1", "%s")), number,
                        queue->next_number++, value);
    }
    mutate(&entries);
}

static CH_WAITS void consume(int number)
{
    struct queue *queue = &queues[number];
    struct base_buf deletions = {};
    int stuck = workload.has_stuck_row, step = workload.reversed ? -1 : 1;
    int *head = &queue->rows[workload.reversed ? queue->end - 1 : queue->first];
    const Google__Bigtable__V2__ReadRowsResponse *reply =
        must("ReadRows",
             TEXT(ON_TABLE(RANGES(RANGE("%d/", "%d0")) "'rowsLimit':%d,%s%s"), number, number,
                  POLL_ROWS + stuck, workload.reversed ? REVERSED : "", workload.filter ?: ""))
            .replies[0];
    cr_assert_eq(reply->n_chunks, (size_t)(POLL_ROWS + stuck));
    for (int i = 0; i < POLL_ROWS + stuck; i++) {
        const char *key = TEXT("%d/%06d", number, head[i * step]);
        cr_assert(base_bytes_eq_str(ch_bytes_of(reply->chunks[i]->row_key), key), "%s", key);
        if (i >= stuck)
            base_buf_printf(&deletions, ROW("%s", "%s"), key, workload.deletion ?: DELETE_ROW);
    }
    if (stuck)
        head[POLL_ROWS * step] = head[0];
    if (workload.reversed)
        queue->end -= POLL_ROWS;
    else
        queue->first += POLL_ROWS;
    mutate(&deletions);
}

static CH_WAITS void story(void)
{
    enum { POLLS = TAKEN / POLL_ROWS, LOAD_ROWS = 200 };
    memset(queues, 0, sizeof(queues));
    for (int i = 0; i < backlog / LOAD_ROWS; i++)
        append(i % workload.queues, LOAD_ROWS);
    flush();
    pass_time(15 * CH_S); /* The merge after the load must not count. */
    uint64_t entries = counted("strata_tablet_entries_read_total");
    uint64_t rewritten = counted("strata_tablet_rewritten_bytes_total");
    for (int poll = 0; poll < POLLS; poll++) {
        if (workload.appended)
            append(poll % workload.queues, workload.appended);
        consume(poll % workload.queues);
        if (workload.flushes && (poll + 1) % (POLLS / workload.flushes) == 0)
            flush();
        pass_time(50 * CH_MS);
    }
    entries = (counted("strata_tablet_entries_read_total") - entries) / POLLS;
    rewritten = counted("strata_tablet_rewritten_bytes_total") - rewritten;
    const char *counts = TEXT("a backlog of %d: %llu entries for a poll, %llu bytes rewritten",
                              backlog, (unsigned long long)entries, (unsigned long long)rewritten);
    if (getenv("STRATA_GROWTH"))
        fprintf(stderr, "%s\n", counts);
    cr_expect(entries <= ENTRIES_A_POLL_MAX && rewritten <= REWRITTEN_MAX, "%s", counts);
}

#define QUEUE(name, ...)                                                \
    Test(tablet_growth, name)                                           \
    {                                                                   \
        workload = (struct workload){ __VA_ARGS__ };                    \
        for (backlog = BACKLOG; backlog <= 10 * BACKLOG; backlog *= 10) \
            story_run_on(1, story, 1, NULL, NULL);                      \
    }

QUEUE(consumer_of_the_head, .queues = 1)
QUEUE(consumer_of_the_end, .queues = 1, .reversed = true)
QUEUE(consumer_of_many_queues, .queues = QUEUES_MAX, .flushes = 2)
QUEUE(consumer_of_many_ends, .queues = QUEUES_MAX, .reversed = true, .appended = 3)
QUEUE(consumer_beside_a_producer, .queues = 1, .appended = POLL_ROWS, .flushes = 6)
QUEUE(consumer_of_the_end_beside_a_producer, .queues = 1, .reversed = true, .appended = 5,
      .flushes = 6)
QUEUE(consumer_behind_a_stuck_row, .queues = 2, .has_stuck_row = true)
QUEUE(consumer_of_the_end_behind_a_stuck_row, .queues = 2, .reversed = true, .has_stuck_row = true)
QUEUE(consumer_with_a_filter, .queues = 1,
      .filter = FILTER(CHAIN(COLUMN("f", "c") TIMES("1", "2") LATEST(1) STRIP)))
QUEUE(consumer_that_deletes_columns, .queues = 1, .deletion = DELETE_COLUMN("f", "c"))
