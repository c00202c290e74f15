/* growth.c: fills tables, counts what requests cost, and compares the two sizes: see growth.h. */
#include "growth.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "../model/ask.h"
#include "../placing/story.h"
#include "client/packed.h"

enum {
    ROUNDS = 250,
    FIRST_ROUND = 100000,
    BATCHES = 12,
    FILES = 3,    /* one more would be merged at once */
    IDLE_S = 135, /* a flush of an idle tablet, and the merge after it */
    COSTLY_READS_MAX = 200,
    MERGE_S = 10,
    FLAT_FACTOR = 2,
};

enum { ENTRIES, BLOCKS, FETCHED, WRITTEN, MEASURES };
/* Blocks get more room, because in a small file several seeks end in the same one. */
static const struct {
    const char *name;
    uint64_t linear_factor, slack;
} measures[MEASURES] = {
    { "entries", 12, 40 },
    { "blocks", 30, 12 },
    { "bytes fetched", 30, 64 << 10 },
    { "bytes written", 15, 2 << 10 },
};

struct cost {
    uint64_t of[MEASURES];
};

static struct run {
    const struct shape *shape;
    int rounds, round;
    bool in_files;
    ch_time filled;
    struct cost filling, upkeep, fresh[REQUESTS_MAX], settled[REQUESTS_MAX];
} * run;

/* ---- requests ---- */

static void put_variable(struct base_buf *out, char name, long offset)
{
    static const char names[] = "iamzn";
    const int values[] = { FIRST_ROUND + run->round, FIRST_ROUND, FIRST_ROUND + run->rounds / 2,
                           FIRST_ROUND + run->rounds - 1, run->rounds };
    if (name == 'x' || name == 'y') {
        for (long left = offset * (name == 'y' ? run->rounds : 1); left > 0; left--)
            base_buf_put_u8(out, (uint8_t)('a' + ch_random_below(env, 26)));
    } else if (name == 't' || name == 'u') { /* the simulation's clock starts with this day */
        int ms = (int)((name == 't' ? run->filled : ch_now(env)) / CH_MS);
        base_buf_printf(out, "2026-01-01T%02d:%02d:%02d.%03dZ", ms / 3600000, ms / 60000 % 60,
                        ms / 1000 % 60, ms % 1000);
    } else {
        base_buf_printf(out, "%ld", values[strchr(names, name) - names] + offset);
    }
}

static const char *expand(const char *text)
{
    struct base_buf out = { 0 };
    for (const char *at = text; *at; at++) {
        if (at[0] == '$' && at[1] == '(') {
            put_variable(&out, at[2], strtol(at + 3, NULL, 10));
            at = strchr(at, ')');
        } else if (*at == '"') {
            base_buf_put_str(&out, "\\\"");
        } else {
            base_buf_put_u8(&out, (uint8_t)*at);
        }
    }
    return ask_text(&out, &arena);
}

/* ---- answers ---- */

struct values {
    const char **at;
    size_t count;
};

static void add_value(struct values *values, ProtobufCBinaryData value)
{
    BASE_GROW(&arena, values->at, values->count);
    values->at[values->count++] =
        value.len == 8 ? base_arena_printf(&arena, "%lld", (long long)base_get_be64(value.data))
        : value.len    ? base_bytes_cstr(&arena, base_bytes(value.data, MIN(value.len, 6)))
                       : "-";
}

static void add_results(struct values *values,
                        const Google__Bigtable__V2__ExecuteQueryResponse *reply)
{
    Google__Bigtable__V2__ProtoRows *rows;
    if (reply->response_case != GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__RESPONSE_RESULTS ||
        !reply->results->proto_rows_batch)
        return;
    OK(ch_proto_decode(&google__bigtable__v2__proto_rows__descriptor,
                       ch_bytes_of(reply->results->proto_rows_batch->batch_data), &arena,
                       (void *)&rows));
    for (size_t i = 0; i < rows->n_values; i++)
        add_value(values, rows->values[i]->bytes_value); /* the queries select only BYTES */
}

static void add_page(struct values *values, const Strata__Tablet__V1__ReadPagesReply *reply)
{
    struct tab_unpacker page = { ch_bytes_of(reply->pages[0]->rows) };
    cr_assert(reply->pages[0]->served);
    while (tab_packed_take(&page))
        for (size_t i = 0; i < page.row.cell_count; i++)
            add_value(values, ch_data_of(page.row.cells[i].value));
    free(page.row.cells);
}

static void add_reply(struct values *values, const char *method, const void *reply)
{
#define IS(name) (strcmp(method, #name) == 0)
#define AS(name) ((const Google__Bigtable__V2__##name##Response *)reply)
    for (size_t i = 0; IS(MutateRows) && i < AS(MutateRows)->n_entries; i++)
        if (AS(MutateRows)->entries[i]->status->code != BASE_OK)
            cr_assert_fail("%.*s",
                           BASE_FMT(ch_bytes_of(AS(MutateRows)->entries[i]->status->message)));
    for (size_t i = 0; IS(ReadRows) && i < AS(ReadRows)->n_chunks; i++)
        add_value(values, AS(ReadRows)->chunks[i]->value);
    if (IS(CheckAndMutateRow))
        add_value(values, ch_data_str(AS(CheckAndMutateRow)->predicate_matched ? "yes" : "no"));
    else if (IS(ReadModifyWriteRow))
        add_value(values, AS(ReadModifyWriteRow)->row->families[0]->columns[0]->cells[0]->value);
    else if (IS(SampleRowKeys))
        add_value(values, AS(SampleRowKeys)->row_key);
    else if (IS(ReadChangeStream) &&
             AS(ReadChangeStream)->stream_record_case ==
                 GOOGLE__BIGTABLE__V2__READ_CHANGE_STREAM_RESPONSE__STREAM_RECORD_DATA_CHANGE)
        add_value(values, AS(ReadChangeStream)->data_change->row_key);
    else if (IS(ExecuteQuery))
        add_results(values, reply);
    else if (IS(ReadPages))
        add_page(values, reply);
}

static const char *summary(struct values values)
{
    struct base_buf out = { 0 };
    if (values.count > 4)
        base_buf_printf(&out, "%s .. %s (%zu)", values.at[0], values.at[values.count - 1],
                        values.count);
    else
        for (size_t i = 0; i < values.count; i++)
            base_buf_printf(&out, "%s%s", i ? " " : "", values.at[i]);
    return ask_text(&out, &arena);
}

static CH_WAITS void send(const struct request *request)
{
    struct answer answer = ask(cell, 0, request->method, expand(request->json), &arena);
    struct values values = { 0 };
    if (answer.code != BASE_OK)
        cr_assert_fail("%.500s: %s", request->json, answer.error);
    for (size_t i = 0; i < answer.count; i++)
        add_reply(&values, request->method, answer.replies[i]);
    if (request->answer && strcmp(summary(values), expand(request->answer)) != 0)
        cr_assert_fail("%s gives \"%s\", not \"%s\"", request->json, summary(values),
                       expand(request->answer));
    base_arena_reset(&arena);
}

static CH_WAITS void send_all(const struct request *requests, size_t most)
{
    for (size_t i = 0; i < most && requests[i].method; i++)
        send(&requests[i]);
}

/* ---- one table of one size ---- */

static struct cost cost_since(struct cost start)
{
    struct cost cost = {
        { counted("strata_tablet_entries_read_total"), counted("strata_tablet_blocks_read_total"),
          counted("strata_tablet_file_bytes_read_total"), blk_double_counts().appended_bytes }
    };
    for (int i = 0; i < MEASURES; i++)
        cost.of[i] -= start.of[i];
    return cost;
}

static struct cost cost_so_far(void)
{
    return cost_since((struct cost){ 0 });
}

static CH_WAITS void flush_if_in_files(void)
{
    if (run->in_files)
        ask_server(
            0, SERVER(CHECKPOINT),
            base_arena_printf(&arena, "{'table':'%llu'}",
                              (unsigned long long)tablets_of(CELL_TABLE)->tablets[0]->table));
}

static CH_WAITS void fill(const struct shape *shape)
{
    send_all(shape->before, STEPS_MAX);
    for (int batch = 1; batch <= BATCHES; batch++) {
        struct base_buf rows = { 0 };
        for (; run->round < run->rounds * batch / BATCHES; run->round++)
            if (shape->round)
                base_buf_put_str(&rows, expand(shape->round));
            else
                send(&shape->call);
        if (rows.len)
            send(&(struct request){
                "MutateRows",
                base_arena_printf(&arena, ON_TABLE("'entries':[%s]"), ask_text(&rows, &arena)) });
        if (batch % (BATCHES / FILES) == 0)
            flush_if_in_files();
    }
    pass_time(100 * CH_MS); /* more than the clocks differ */
    run->filled = ch_now(env);
    pass_time(100 * CH_MS);
    send_all(shape->after, STEPS_MAX);
}

static CH_WAITS void measure(const struct request *requests, struct cost *costs)
{
    /* A flush or a merge that one request starts must not help the next ones. */
    slow_appends("/tablet/sst/", 5 * CH_S);
    for (size_t i = 0; i < REQUESTS_MAX && requests[i].method; i++) {
        send(&requests[i]); /* loads the indexes of files */
        struct cost start = cost_so_far();
        send(&requests[i]);
        costs[i] = cost_since(start);
    }
    slow_appends(NULL, 0);
}

/* Some dead entries are merged away only because reads keep meeting them. */
static CH_WAITS void settle(const struct request *requests)
{
    pass_time(IDLE_S * CH_S);
    for (size_t i = 0; i < REQUESTS_MAX; i++)
        for (int reads = 0; requests[i].growth == SETTLES && reads < COSTLY_READS_MAX; reads++) {
            struct cost start = cost_so_far();
            send(&requests[i]);
            if (cost_since(start).of[ENTRIES] <= measures[ENTRIES].slack)
                break;
        }
    pass_time(MERGE_S * CH_S);
}

static void story(void *arg)
{
    CH_FIBER_ENTRY();
    const struct shape *shape = run->shape;
    pass_time(5 * CH_S);
    send(&(struct request){ "CreateTable",
                            base_arena_printf(&arena,
                                              "{'parent':'" CELL_INSTANCE
                                              "','tableId':'t','table':{'columnFamilies':{%s},%s}}",
                                              shape->families, shape->table ?: "") });
    struct cost start = cost_so_far();
    fill(shape);
    run->filling = cost_since(start);
    run->filling.of[FETCHED] = 0; /* the small table has less than one block to fetch */
    pass_time(shape->pause_s * CH_S);
    measure(shape->requests, run->fresh);
    start = cost_so_far();
    settle(shape->requests);
    run->upkeep.of[WRITTEN] = cost_since(start).of[WRITTEN];
    measure(shape->requests, run->settled);
}

static void simulate(struct run *which)
{
    run = which;
    cell = cell_new(1, 1, 1, FLAGS("--block-cache-bytes=1")); /* every block is fetched */
    env = ch_sim_tester_env(cell->sim);
    ch_sim_do(cell->sim, story, NULL, cell_in(cell, 3600 * CH_S));
    cell_free(cell);
    base_arena_free(&arena);
    run = NULL;
}

/* ---- the two sizes ---- */

static bool is_bounded(const char *name, const char *state, const char *what, bool flat,
                       struct cost small, struct cost large)
{
    bool bounded = true;
    for (int i = 0; i < MEASURES; i++)
        bounded &= large.of[i] <= small.of[i] * (flat ? FLAT_FACTOR : measures[i].linear_factor) +
                                      measures[i].slack;
    if (bounded && !getenv("STRATA_GROWTH"))
        return true;
    struct base_buf counts = { 0 };
    for (int i = 0; i < MEASURES; i++)
        base_buf_printf(&counts, " %llu to %llu %s;", (unsigned long long)small.of[i],
                        (unsigned long long)large.of[i], measures[i].name);
    fprintf(stderr, "%s, %s: %s%s:%.*s %s\n", name, state, bounded ? "" : "NOT ",
            flat ? "flat" : "linear", BASE_FMT(base_buf_bytes(&counts)), what);
    base_buf_free(&counts);
    return bounded;
}

void growth_check(const char *name, const struct shape *shape)
{
    bool bounded = true;
    for (int in_files = 0; in_files < 2; in_files++) {
        const char *fresh = in_files ? "files" : "memtable",
                   *settled = in_files ? "files, settled" : "memtable, settled";
        struct run small = { shape, shape->rounds ?: ROUNDS, .in_files = in_files },
                   large = { shape, 10 * small.rounds, .in_files = in_files };
        simulate(&small);
        simulate(&large);
        bounded &= is_bounded(name, fresh, "filling", false, small.filling, large.filling);
        /* The small table may not be worth a merge, so the log counts too. */
        small.upkeep.of[WRITTEN] += small.filling.of[WRITTEN];
        large.upkeep.of[WRITTEN] += large.filling.of[WRITTEN];
        bounded &= is_bounded(name, settled, "all writes", false, small.upkeep, large.upkeep);
        for (size_t i = 0; i < REQUESTS_MAX && shape->requests[i].method; i++) {
            const struct request *request = &shape->requests[i];
            bounded &= is_bounded(name, fresh, request->json, request->growth == FLAT,
                                  small.fresh[i], large.fresh[i]);
            bounded &= is_bounded(name, settled, request->json, request->growth != LINEAR,
                                  small.settled[i], large.settled[i]);
        }
    }
    cr_assert(bounded, "a cost of %s grows too fast", name);
}
