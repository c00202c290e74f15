/* Streams and backups stay right through crashes, pauses, moves, splits, merges and jumping clocks.
 *
 * Each write adds 1 to two counters of a row. So the row's changes must be 1, 2, 3 ... up to what
 * the table holds in the end, and each must be later than every watermark that was given for the
 * row. A restored row must have two equal counters, no less than was acknowledged before its
 * backup. */
#include <stdio.h>

#include "copies.h"
#include "excused.h"
#include "metadata/metadata_key.h"
#include "seeds.h"
#include "../row_calls.h"

enum { KEYS = 24, WRITERS = 3, WAITING_MAX = 4 * KEYS, SEEDS = 6 };

typedef Google__Bigtable__V2__StreamContinuationToken token_t;
typedef Google__Bigtable__V2__StreamPartition partition_t;

static struct {
    struct ch_gate readers;
    bool stop;
    const char *keys[KEYS];
    int64_t acknowledged[KEYS], streamed[KEYS], after_us[KEYS];
    struct waiting { /* for the other tokens of a merged partition */
        token_t *token;
        partition_t *partition;
        ch_time until;
    } waiting[WAITING_MAX];
} world;
static struct {
    int changes, resumes, splits, merges, backups;
} seen;

static int below(int limit)
{
    return (int)ch_random_below(env, (uint64_t)limit);
}

static int key_number(struct base_bytes key)
{
    return (key.data[2] - '0') * 10 + key.data[3] - '0';
}

/* A bit for each row. */
static uint32_t rows_of(const partition_t *partition)
{
    uint32_t rows = 0;
    for (int i = 0; i < KEYS; i++)
        if (tab_range_holds(ch_bytes_of(partition->row_range->start_key_closed),
                            ch_bytes_of(partition->row_range->end_key_open),
                            base_bytes_str(world.keys[i])))
            rows |= 1u << i;
    return rows;
}

/* ---- reading the stream ---- */

static void resume_from(stream_request *request, token_t **tokens, size_t count)
{
    request->start_from_case =
        GOOGLE__BIGTABLE__V2__READ_CHANGE_STREAM_REQUEST__START_FROM_CONTINUATION_TOKENS;
    request->continuation_tokens =
        CH_MESSAGE(&arena, Google__Bigtable__V2__StreamContinuationTokens,
                   google__bigtable__v2__stream_continuation_tokens);
    request->continuation_tokens->tokens =
        base_arena_memdup(&arena, tokens, count * sizeof(*tokens));
    request->continuation_tokens->n_tokens = count;
}

static void note_progress(stream_request *request, ProtobufCBinaryData text, int64_t watermark_us)
{
    token_t *token = CH_MESSAGE(&arena, token_t, google__bigtable__v2__stream_continuation_token);
    uint32_t rows = rows_of(request->partition);
    token->partition = request->partition;
    token->token = text;
    resume_from(request, &token, 1);
    for (int i = 0; i < KEYS; i++)
        if (rows >> i & 1)
            world.after_us[i] = MAX(world.after_us[i], watermark_us);
}

static void on_change(stream_request *request,
                      const Google__Bigtable__V2__ReadChangeStreamResponse__DataChange *change)
{
    int row = key_number(ch_bytes_of(change->row_key));
    cr_assert(change->done && change->n_chunks == 2 && rows_of(request->partition) >> row & 1);
    int64_t value = (int64_t)base_get_be64(change->chunks[0]->mutation->set_cell->value.data);
    cr_assert(value == world.streamed[row] + 1, "row %d: change %lld follows %lld", row,
              (long long)value, (long long)world.streamed[row]);
    cr_assert(TAB_US_OF(change->commit_timestamp) > world.after_us[row], "row %d: a late change",
              row);
    world.streamed[row] = value;
    world.after_us[row] = TAB_US_OF(change->commit_timestamp);
    note_progress(request, change->token, TAB_US_OF(change->estimated_low_watermark));
    seen.changes++;
}

static void on_close(const Google__Bigtable__V2__ReadChangeStreamResponse__CloseStream *close)
{
    cr_assert_eq(close->status->code, BASE_OUT_OF_RANGE);
    seen.splits += close->n_new_partitions > 1;
    for (size_t i = 0, at = 0; i < close->n_new_partitions; i++) {
        while (world.waiting[at].token)
            at++;
        world.waiting[at] = (struct waiting){ close->continuation_tokens[i],
                                              close->new_partitions[i], ch_in(env, 2 * CH_S) };
    }
}

/* Reads some messages from any server. Returns whether the stream was closed. */
static CH_WAITS bool read_some(stream_request *request)
{
    struct ch_client *server = ch_client_new(env, cell->servers[below(SERVERS)].address, NULL);
    struct ch_client_stream *stream = NULL;
    stream_response *response;
    bool closed = false;
    struct base_status status = ch_client_open(server, DATA(READ_CHANGE_STREAM), NULL, &stream);
    if (!base_failed(status))
        status = ch_stream_send(stream, request);
    if (!base_failed(status))
        status = ch_stream_close_send(stream);
    for (int left = 1 + below(80); left && !closed && !base_failed(status); left--) {
        status = ch_stream_recv(stream, &arena, (void **)&response);
        if (base_failed(status))
            break;
        closed = response->stream_record_case == RECORD(CLOSE_STREAM);
        if (closed)
            on_close(response->close_stream);
        else if (response->stream_record_case == RECORD(DATA_CHANGE))
            on_change(request, response->data_change);
        else
            note_progress(request, response->heartbeat->continuation_token->token,
                          TAB_US_OF(response->heartbeat->estimated_low_watermark));
    }
    cr_assert(!base_failed(status) || status.code == BASE_UNAVAILABLE ||
                  status.code == BASE_DEADLINE_EXCEEDED || ch_cancelled(),
              "%s", base_status_text(&status));
    base_status_free(&status);
    if (stream)
        ch_stream_free(stream);
    ch_client_free(server);
    return closed;
}

static void reader_fiber(void *request)
{
    CH_FIBER_ENTRY();
    for (; !ch_cancelled() && !read_some(request); seen.resumes++)
        pass_time(below(800) * CH_MS);
}

static void start_reader(partition_t *partition, token_t **tokens, size_t count)
{
    stream_request *request =
        request_of(DATA(READ_CHANGE_STREAM),
                   "{'tableName':'" CELL_TABLE "','heartbeatDuration':'0.3s',"
                   "'startTime':'1970-01-01T00:00:00Z','partition':{'rowRange':{}}}");
    if (count) {
        request->partition = partition;
        resume_from(request, tokens, count);
    }
    seen.merges += count > 1;
    OK(ch_gate_spawn(&world.readers, "reader", reader_fiber, request));
}

/* Starts a partition that has all its tokens. A token that has waited too long goes on alone. */
static void try_start(struct waiting *one)
{
    token_t *tokens[WAITING_MAX];
    struct waiting *from[WAITING_MAX];
    uint32_t wanted = rows_of(one->partition), covered = 0;
    size_t count = 0;
    for (struct waiting *at = world.waiting; at < world.waiting + WAITING_MAX; at++) {
        if (!at->token || rows_of(at->partition) != wanted)
            continue;
        covered |= rows_of(at->token->partition);
        from[count] = at;
        tokens[count++] = at->token;
    }
    if (covered == wanted) {
        start_reader(one->partition, tokens, count);
        while (count)
            from[--count]->token = NULL;
    } else if (ch_now(env) > one->until) {
        start_reader(one->token->partition, &one->token, 1);
        one->token = NULL;
    }
}

static void partitions_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    for (start_reader(NULL, NULL, 0); !ch_cancelled(); pass_time(100 * CH_MS))
        for (size_t i = 0; i < WAITING_MAX; i++)
            if (world.waiting[i].token)
                try_start(&world.waiting[i]);
}

/* ---- writes, backups, trouble ---- */

static void writer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    Google__Bigtable__V2__ReadModifyWriteRowRequest *request =
        request_of(DATA(READ_MODIFY_WRITE_ROW),
                   "{'tableName':'" CELL_TABLE "','rules':[{'familyName':'f','incrementAmount':1},"
                   "{'familyName':'g','incrementAmount':1}]}");
    for (; !world.stop; pass_time(below(150) * CH_MS)) {
        int row = below(KEYS);
        struct tab_row found;
        request->row_key = ch_data_str(world.keys[row]);
        enum base_code code = base_status_drop(
            read_modify_write_row(client, request, ch_in(env, 2 * CH_S), &arena, &found));
        excused_add("writes", code != BASE_OK, 1);
        if (code == BASE_OK)
            world.acknowledged[row] =
                MAX(world.acknowledged[row], (int64_t)base_get_be64(found.cells[0].value.data));
    }
}

/* A restored table has no rule that hides old versions. */
static CH_WAITS void read_counters(const char *table, int64_t *counters)
{
    void *request =
        request_of(DATA(READ_ROWS), TEXT("{'tableName':'" CELL_INSTANCE
                                         "/tables/%s','filter':{'cellsPerColumnLimitFilter':1}}",
                                         table));
    struct tab_row *rows;
    size_t count;
    OK(tab_read_all(client, request, ch_in(env, 200 * CH_S), &arena, &rows, &count));
    memset(counters, 0, KEYS * sizeof(*counters));
    for (size_t i = 0; i < count; i++) {
        cr_assert(rows[i].cell_count == 2 &&
                  base_bytes_eq(rows[i].cells[0].value, rows[i].cells[1].value));
        counters[key_number(rows[i].key)] = (int64_t)base_get_be64(rows[i].cells[0].value.data);
    }
}

static void backup_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    for (int number = 0; !world.stop; pass_time(below(6000) * CH_MS)) {
        const char *id = TEXT("b%d", number++);
        int64_t before[KEYS], restored[KEYS];
        memcpy(before, world.acknowledged, sizeof(before));
        begin_backup(id);
        await_backup(id);
        begin_restore(id, id);
        delete_backup(id);
        read_counters(id, restored);
        for (int i = 0; i < KEYS; i++)
            cr_assert_geq(restored[i], before[i], "the backup lacks a write to row %d", i);
        delete_table(id);
        seen.backups++;
    }
}

static void placing_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    for (; !world.stop; pass_time(below(1500) * CH_MS)) {
        int row = 1 + below(KEYS - 1), what = below(3);
        base_status_drop(what == 0   ? split_at(row)
                         : what == 1 ? merge_at(row)
                                     : move_to(row, below(SERVERS)));
    }
}

static CH_WAITS void one_trouble(void)
{
    struct ch_sim_node *server = cell->servers[below(SERVERS)].node;
    int what = below(8);
    ch_sim_clock_jump(server, (below(20) - 10) * TAB_SECOND_US);
    if (what < 3)
        ch_sim_crash(what ? server : cell->masters[0].node);
    if (what == 3) {
        ch_sim_pause(server, true);
        pass_time(below(6000) * CH_MS);
        ch_sim_pause(server, false);
    }
    pass_time(below(1000) * CH_MS);
    revive();
}

static CH_WAITS void chaos_story(void)
{
    struct ch_gate clients;
    int64_t final[KEYS];
    memset(&world, 0, sizeof(world));
    for (int i = 0; i < KEYS; i++)
        world.keys[i] = key_of(i);
    keep_changes(1);
    blk_double_faults(&(struct blk_double_faults){ CH_MS, 20 * CH_MS });
    ch_gate_init(&clients, env, "clients");
    ch_gate_init(&world.readers, env, "readers");
    OK(ch_gate_spawn(&world.readers, "partitions", partitions_fiber, NULL));
    OK(ch_gate_spawn(&clients, "backups", backup_fiber, NULL));
    OK(ch_gate_spawn(&clients, "placing", placing_fiber, NULL));
    for (int i = 0; i < WRITERS; i++)
        OK(ch_gate_spawn(&clients, "writer", writer_fiber, NULL));
    for (ch_time end = ch_in(env, 50 * CH_S); ch_now(env) < end; one_trouble())
        pass_time(below(5000) * CH_MS);
    world.stop = true;
    ch_gate_join_always(&clients);
    int seconds = 0;
    do {
        cr_assert(seconds++ < 120, "the stream lacks changes");
        pass_time(CH_S);
        revive();
        read_counters("t", final);
    } while (memcmp(final, world.streamed, sizeof(final)));
    for (int i = 0; i < KEYS; i++)
        cr_assert_geq(final[i], world.acknowledged[i]);
    ch_gate_stop(&world.readers);
    await_no_garbage();
}

Test(chaos, seeds)
{
    FOR_SEEDS (seed, 1, SEEDS) {
        story_run(
            chaos_story, seed,
            FLAGS("--memtable-bytes=16KiB", "--log-segment-bytes=32KiB", "--compactor-bytes=8KiB"),
            FLAGS("--sweep-interval=20s", KEEP_NONE));
    }
    fprintf(stderr, "%d changes, %d resumes, %d splits, %d merges, %d backups\n", seen.changes,
            seen.resumes, seen.splits, seen.merges, seen.backups);
    cr_assert(excused_judge());
    cr_assert(seen.changes && seen.resumes &&
              (seeds_count(SEEDS) < SEEDS || (seen.splits && seen.merges)));
}
