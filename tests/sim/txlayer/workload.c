/* workload.c: see workload.h. A list is a row whose value is 8 bytes an element. In the second
 * database a list moves: each write deletes its row and puts it at another of PLACES under the
 * list's name, so that scans, by which alone it is found there, pass over many deleted rows. */
#include "workload.h"

#include <stdio.h>
#include <stdlib.h>

#include "excused.h"
#include "nemesis.h"
#include "txlayer/generations.h"

enum { OPS_MAX = 4, PLACES = 20, BURST_READS = 12 };

static const char *const databases[WORK_DATABASES] = { "lists/one", "lists/two" };

struct list {
    int64_t elements[WORK_LIST_MAX];
    size_t count;
    struct base_bytes row; /* where it is, when it moves */
    uint64_t version;      /* of its row, when a get has read it; 0: there is none */
    bool touched;          /* appended to by this transaction */
};

/* One transaction, from the client's side. */
struct work_open {
    struct work_open *next;
    struct base_arena arena;
    size_t database, client;
    int process;
    ch_time invoked;
    struct txn_commit commit;
    struct txn_key read_keys[WORK_KEYS * OPS_MAX];
    uint64_t versions[WORK_KEYS]; /* of the read keys, like the next */
    struct txn_value current[WORK_KEYS];
    struct txn_guess guess;
    struct txn_range ranges[OPS_MAX];
    struct txn_write writes[2 * WORK_KEYS];
    /* for the history, in order */
    struct {
        bool append;
        size_t key;
        int64_t element;
        int64_t *elements;
        size_t count;
    } mops[WORK_KEYS * OPS_MAX * 2];
    size_t mop_count;
};

static const char *key_name(size_t k)
{
    static const char *const names[WORK_KEYS + 1] = { "k0", "k1", "k2", "k3", "k4", "k5", "k6" };
    return names[k];
}

/* The last list is a common row. */
static struct base_bytes group_of(size_t k)
{
    return k + 1 < WORK_KEYS ? base_bytes_str(key_name(k)) : BASE_BYTES_EMPTY;
}

static struct base_bytes group_of_range(size_t from, size_t to)
{
    return from + 1 == to ? group_of(from) : BASE_BYTES_EMPTY;
}

static bool moves(const struct work_open *txn)
{
    return txn->database == 1;
}

static ch_time op_deadline(struct workload *work)
{
    return ch_in(work->env, 3 * CH_S + (ch_time)ch_random_below(work->env, 5 * CH_S));
}

/* Where groups move, some clients give up in the middle of a commit, as if they had died. */
static ch_time commit_deadline(struct workload *work)
{
    return work->shards && !ch_random_below(work->env, 40)
               ? ch_in(work->env, (ch_time)ch_random_below(work->env, 3 * CH_MS))
               : op_deadline(work);
}

static void decode_list(struct base_bytes value, struct list *list)
{
    list->count = value.len / 8;
    BASE_ASSERT(list->count <= WORK_LIST_MAX);
    memcpy(list->elements, value.data, list->count * 8);
}

static void note_read(struct work_open *txn, size_t key, const struct list *list)
{
    txn->mops[txn->mop_count].append = false;
    txn->mops[txn->mop_count].key = key;
    txn->mops[txn->mop_count].count = list->count;
    txn->mops[txn->mop_count].elements =
        base_arena_memdup(&txn->arena, list->elements, list->count * sizeof(int64_t));
    txn->mop_count++;
}

static void to_history(struct workload *work, struct work_open *txn, enum check_type type,
                       uint64_t timestamp)
{
    struct check_history *history = work->histories[txn->database];
    size_t index = check_begin(history, txn->process, txn->invoked);
    for (size_t i = 0; i < txn->mop_count; i++)
        if (txn->mops[i].append)
            check_append(history, index, key_name(txn->mops[i].key), txn->mops[i].element);
        else
            check_read(history, index, key_name(txn->mops[i].key), txn->mops[i].elements,
                       txn->mops[i].count);
    check_end(history, index, type, ch_now(work->env), timestamp);
}

static struct work_open *txn_new(struct workload *work, int process)
{
    struct work_open *txn = calloc(1, sizeof(*txn));
    txn->process = process;
    txn->database = ch_random_below(work->env, WORK_DATABASES);
    txn->client = (size_t)process % 2;
    txn->invoked = ch_now(work->env);
    return txn;
}

static void txn_free(struct work_open *txn)
{
    base_arena_free(&txn->arena);
    free(txn);
}

static CH_WAITS struct base_status count_rows(struct workload *work, struct work_open *txn,
                                              struct txn_scan range, uint64_t *timestamp,
                                              size_t *count)
{
    struct txn_page page = { .more = true };
    range.descending = false;
    for (range.count_only = true; page.more; txn_scan_advance(&range, &page)) {
        BASE_TRY(txn_scan(work->clients[txn->client], databases[txn->database], *timestamp, &range,
                          op_deadline(work), &txn->arena, &page));
        *timestamp = page.read_at;
        *count += page.count;
    }
    return BASE_STATUS_OK;
}

/* Reads all keys of [from, to) at once, or one key. The lists of this transaction are in
 * `lists`. */
static CH_WAITS struct base_status read_some(struct workload *work, struct work_open *txn,
                                             size_t from, size_t to, bool scan, uint64_t timestamp,
                                             struct list *lists, uint64_t *read_at)
{
    struct txn_client *client = work->clients[txn->client];
    const char *database = databases[txn->database];
    struct base_status status;
    for (size_t k = from; k < to; k++)
        lists[k].count = lists[k].row.len = 0;
    if (scan || moves(txn)) {
        struct txn_scan range = { .start = base_bytes_str(key_name(from)),
                                  .end = base_bytes_str(key_name(to)),
                                  .group = group_of_range(from, to),
                                  .descending = ch_random_below(work->env, 2),
                                  .limit = 1 + ch_random_below(work->env, WORK_KEYS) };
        struct txn_page page = { .more = true };
        bool counts = ch_random_below(work->env, 3) == 0;
        size_t unseen = 0;
        range.bulk = range.limit % 3 == 1;
        if (counts) /* first, while the table may still lack commits */
            BASE_TRY(count_rows(work, txn, range, &timestamp, &unseen));
        while (page.more) {
            status = txn_scan(client, database, timestamp, &range, op_deadline(work), &txn->arena,
                              &page);
            if (base_failed(status))
                return status;
            timestamp = *read_at = page.read_at;
            for (size_t i = 0; i < page.count; i++) {
                struct list *list = &lists[page.rows[i].key.data[1] - '0'];
                BASE_ASSERT(!list->row.len); /* one place at a time */
                decode_list(page.rows[i].value, list);
                list->row = page.rows[i].key;
            }
            unseen -= page.count;
            txn_scan_advance(&range, &page);
        }
        BASE_ASSERT(!counts || !unseen);
        return BASE_STATUS_OK;
    }
    struct txn_key keys[WORK_KEYS];
    struct txn_value values[WORK_KEYS];
    for (size_t k = from; k < to; k++)
        keys[k - from] = (struct txn_key){ group_of(k), base_bytes_str(key_name(k)) };
    status = txn_get(client, database, timestamp, keys, to - from, op_deadline(work), &txn->arena,
                     values, read_at);
    for (size_t k = from; k < to && !base_failed(status); k++)
        if (values[k - from].found) {
            decode_list(values[k - from].value, &lists[k]);
            lists[k].version = values[k - from].timestamp;
        }
    return status;
}

/* Reads a snapshot, and adds that to the history. `at` 0: the snapshot of now. */
static CH_WAITS struct base_status read_snapshot(struct workload *work, size_t database,
                                                 int process, size_t from, size_t to, uint64_t at)
{
    struct work_open *txn = txn_new(work, process);
    struct list *lists = calloc(WORK_KEYS, sizeof(*lists));
    uint64_t read_at = 0;
    txn->database = database;
    if (at) /* it need not see what was acknowledged before it began */
        txn->invoked = 0;
    struct base_status status =
        read_some(work, txn, from, to, ch_random_below(work->env, 2), at, lists, &read_at);
    if (!base_failed(status)) {
        for (size_t k = from; k < to; k++)
            note_read(txn, k, &lists[k]);
        to_history(work, txn, CHECK_OK, at ? at : read_at);
        *(at ? &work->past_reads : &work->reads) += 1;
    }
    free(lists);
    txn_free(txn);
    return status;
}

static CH_WAITS void run_read_only(struct workload *work, int process)
{
    size_t from = ch_random_below(work->env, WORK_KEYS),
           to = from + 1 + ch_random_below(work->env, WORK_KEYS - from);
    base_status_drop(
        read_snapshot(work, ch_random_below(work->env, WORK_DATABASES), process, from, to, 0));
}

struct burst {
    struct workload *work;
    size_t database;
};

static void run_burst_read(void *arg)
{
    CH_FIBER_ENTRY();
    struct burst *burst = arg;
    struct workload *work = burst->work;
    size_t from = ch_random_below(work->env, WORK_KEYS - 1);
    base_status_drop(read_snapshot(work, burst->database, work->next_process++, from, from + 2, 0));
}

/* So many reads at once that some share their messages. */
static CH_WAITS void run_burst(struct workload *work)
{
    struct burst burst = { work, ch_random_below(work->env, WORK_DATABASES) };
    ch_gather_each("burst", run_burst_read, &burst, BURST_READS, 0);
}

/* Somewhere in the last seconds, or in the next. */
static CH_WAITS void run_past_read(struct workload *work, int process)
{
    size_t d = ch_random_below(work->env, WORK_DATABASES);
    uint64_t at;
    if (base_status_drop(txn_read_timestamp(work->clients[process % 2], databases[d],
                                            op_deadline(work), &at)) != BASE_OK)
        return;
    at -= ch_random_below(work->env, 20000000);
    at += ch_random_below(work->env, 1000000);
    if (base_status_drop(read_snapshot(work, d, process, 0, WORK_KEYS, at)) == BASE_OK)
        work->past[d][ch_random_below(work->env, WORK_PAST_MAX)] = at;
}

static void append(struct workload *work, struct work_open *txn, size_t k, struct list *list)
{
    int64_t element = ++work->next_element;
    if (list->count == WORK_LIST_MAX)
        return;
    list->elements[list->count++] = element;
    list->touched = true;
    txn->mops[txn->mop_count].append = true;
    txn->mops[txn->mop_count].key = k;
    txn->mops[txn->mop_count++].element = element;
}

static CH_WAITS struct base_status run_ops(struct workload *work, struct work_open *txn,
                                           struct list *lists)
{
    bool known[WORK_KEYS] = { 0 };
    size_t ops = 1 + ch_random_below(work->env, OPS_MAX);
    for (size_t i = 0; i < ops; i++) {
        size_t from = ch_random_below(work->env, WORK_KEYS), to = from + 1;
        bool scan = ch_random_below(work->env, 4) == 0 || moves(txn);
        if (scan)
            to += ch_random_below(work->env, WORK_KEYS - from);
        bool fresh = true;
        for (size_t k = from; k < to; k++)
            fresh = fresh && !known[k];
        if (!fresh)
            continue;
        uint64_t read_at;
        struct base_status status =
            read_some(work, txn, from, to, scan, txn->commit.read_timestamp, lists, &read_at);
        if (base_failed(status))
            return status;
        txn->commit.read_timestamp = read_at;
        for (size_t k = from; k < to; k++) {
            known[k] = true;
            note_read(txn, k, &lists[k]);
            if (scan)
                continue;
            txn->versions[txn->commit.read_key_count] = lists[k].version;
            txn->read_keys[txn->commit.read_key_count++] =
                (struct txn_key){ group_of(k), base_bytes_str(key_name(k)) };
        }
        if (scan)
            txn->ranges[txn->commit.read_range_count++] =
                (struct txn_range){ base_bytes_str(key_name(from)), base_bytes_str(key_name(to)),
                                    group_of_range(from, to) };
        if (ch_random_below(work->env, 3))
            append(work, txn, from, &lists[from]);
        if (ch_random_below(work->env, 3) == 0)
            append(work, txn, from, &lists[from]);
        if (ch_random_below(work->env, 8) == 0)
            (void)!ch_sleep_until(
                work->env,
                ch_in(work->env, (ch_time)ch_random_below(work->env, (uint64_t)work->think * 7)));
    }
    return BASE_STATUS_OK;
}

static void put_list(struct workload *work, struct work_open *txn, size_t k,
                     const struct list *list)
{
    struct base_bytes row = base_bytes_str(key_name(k));
    if (moves(txn))
        row = base_bytes_str(base_arena_printf(&txn->arena, "%s/%c", key_name(k),
                                               (int)('a' + ch_random_below(work->env, PLACES))));
    if (moves(txn) && list->row.len && !base_bytes_eq(list->row, row))
        txn->writes[txn->commit.write_count++] =
            (struct txn_write){ .key = { group_of(k), list->row }, .is_delete = true };
    txn->writes[txn->commit.write_count++] = (struct txn_write){
        .key = { group_of(k), row },
        .value = base_bytes(base_arena_memdup(&txn->arena, list->elements, list->count * 8),
                            list->count * 8),
    };
}

/* What the transaction has read becomes the guess of another client, whose last read is earlier or
 * later than that. */
static CH_WAITS void make_guess(struct workload *work, struct work_open *txn)
{
    struct txn_generation generation;
    (void)!ch_sleep_until(
        work->env, ch_in(work->env, (ch_time)ch_random_below(work->env, (uint64_t)work->think)));
    if (ch_random_below(work->env, 2))
        base_status_drop(txn_generation_get(work->guessers[txn->client], databases[txn->database],
                                            0, op_deadline(work), &generation));
    txn->guess = (struct txn_guess){ txn->versions, txn->current, .arena = &txn->arena };
    txn->commit.guess = &txn->guess;
    txn->commit.read_timestamp = 0;
}

/* The rows that come with the refusal of a guess are judged as a strong read. */
static CH_WAITS struct base_status send_commit(struct workload *work, struct work_open *txn,
                                               ch_time deadline, uint64_t *timestamp)
{
    ch_time sent = ch_now(work->env);
    struct txn_client **clients = txn->commit.guess ? work->guessers : work->clients;
    struct base_status status = txn_commit(clients[txn->client], databases[txn->database],
                                           &txn->commit, deadline, timestamp);
    if (!txn->guess.read_at)
        return status;
    struct work_open *read = txn_new(work, work->next_process++);
    struct list *list = BASE_NEW(&read->arena, struct list);
    read->database = txn->database;
    read->invoked = sent;
    for (size_t i = 0; i < txn->commit.read_key_count; i++) {
        list->count = 0;
        if (txn->current[i].found)
            decode_list(txn->current[i].value, list);
        note_read(read, (size_t)(txn->read_keys[i].key.data[1] - '0'), list);
    }
    to_history(work, read, CHECK_OK, txn->guess.read_at);
    txn_free(read);
    return status;
}

static CH_WAITS void run_read_write(struct workload *work, int *process)
{
    struct work_open *txn = txn_new(work, *process);
    struct list *lists = calloc(WORK_KEYS, sizeof(*lists));
    struct base_status status = run_ops(work, txn, lists);
    for (size_t k = 0; k < WORK_KEYS && !base_failed(status); k++)
        if (lists[k].touched)
            put_list(work, txn, k, &lists[k]);
    free(lists);
    if (base_failed(status) || !txn->commit.write_count) {
        base_status_free(&status);
        txn_free(txn);
        return;
    }
    uint64_t id[2] = { 0x1111, ++work->next_id }, timestamp = 0;
    txn->commit.read_keys = txn->read_keys;
    txn->commit.read_ranges = txn->ranges;
    txn->commit.writes = txn->writes;
    txn->commit.idempotency_id = base_bytes(base_arena_memdup(&txn->arena, id, 16), 16);
    if (work->shards && !txn->commit.read_range_count && ch_random_below(work->env, 3))
        make_guess(work, txn);
    status = send_commit(work, txn, commit_deadline(work), &timestamp);
    if (!base_failed(status) || status.code == BASE_ABORTED) {
        to_history(work, txn, base_failed(status) ? CHECK_FAIL : CHECK_OK, timestamp);
        *(base_failed(status) ? &work->failed : &work->ok) += 1;
        txn_free(txn);
    } else {
        txn->next = work->open;
        work->open = txn;
        if (getenv("STRATA_TEST_LOG"))
            fprintf(stderr, "commit %llu of %s, read at %llu, unknown: %s\n",
                    (unsigned long long)id[1], databases[txn->database],
                    (unsigned long long)txn->commit.read_timestamp, base_status_text(&status));
        BASE_ASSERT(status.code == BASE_UNAVAILABLE || status.code == BASE_DEADLINE_EXCEEDED);
        work->unknown++;
        *process = work->next_process++; /* the old one is for ever in this transaction */
    }
    base_status_free(&status);
}

static void run_client(void *arg)
{
    CH_FIBER_ENTRY();
    struct workload *work = arg;
    int process = work->next_process++;
    while (ch_now(work->env) < work->until && !ch_cancelled()) {
        uint64_t what = ch_random_below(work->env, 10);
        if (work->shards && !ch_random_below(work->env, 30))
            run_burst(work);
        else if (what < 3)
            run_read_only(work, process);
        else if (what < 4)
            run_past_read(work, process);
        else
            run_read_write(work, &process);
        (void)!ch_sleep_until(work->env, ch_in(work->env, (ch_time)ch_random_below(
                                                              work->env, (uint64_t)work->think)));
    }
}

void work_start(struct workload *work, struct world *world, size_t clients, ch_time length,
                ch_time think)
{
    *work =
        (struct workload){ .world = world, .env = ch_sim_tester_env(world->sim), .think = think };
    for (size_t i = 0; i < 2; i++)
        work->naming[i] = world_naming(world, i % world->zone_count);
    work->until = ch_in(work->env, length);
    for (size_t i = 0; i < 2; i++)
        work->clients[i] = world_client(world, work->naming[i], i % world->zone_count);
    for (size_t d = 0; d < WORK_DATABASES; d++)
        work->histories[d] = check_new();
    ch_gate_init(&work->gate, work->env, "workload");
    for (size_t i = 0; i < clients; i++)
        BASE_ASSERT(!base_failed(ch_gate_spawn(&work->gate, "workload", run_client, work)));
}

static void run_mover(void *arg)
{
    CH_FIBER_ENTRY();
    struct workload *work = arg;
    struct ch_env *env = work->env;
    uint64_t pause = (uint64_t)(work->think << ch_random_below(env, 6));
    while (ch_now(env) < work->until) {
        size_t from = ch_random_below(env, WORK_KEYS),
               to = from + 1 + ch_random_below(env, WORK_KEYS - from);
        struct txn_client *client = work->clients[ch_random_below(env, 2)];
        const char *database = databases[ch_random_below(env, WORK_DATABASES)];
        uint32_t shard = (uint32_t)ch_random_below(env, work->shards);
        work->moves +=
            base_status_drop(txn_move(client, database, base_bytes_str(from ? key_name(from) : ""),
                                      base_bytes_str(to < WORK_KEYS ? key_name(to) : ""), shard,
                                      commit_deadline(work))) == BASE_OK;
        (void)!ch_sleep_until(env, ch_in(env, (ch_time)ch_random_below(env, pause)));
    }
}

void work_move(struct workload *work, uint32_t shards)
{
    work->shards = shards;
    for (size_t i = 0; i < 2; i++) {
        char target[48];
        snprintf(target, sizeof(target), "/%s/txserver",
                 work->world->zones[i % work->world->zone_count].name);
        work->guessers[i] = txn_client_new(
            work->env, &(struct txn_client_options){ work->naming[i], target, true });
        BASE_ASSERT(!base_failed(ch_gate_spawn(&work->gate, "mover", run_mover, work)));
    }
}

void work_join(struct workload *work)
{
    ch_gate_close(&work->gate);
    ch_gate_join_always(&work->gate);
}

/* ---- the end ---- */

static CH_WAITS void resolve(struct workload *work, unsigned faults)
{
    struct work_open *txn;
    while ((txn = work->open)) {
        uint64_t timestamp;
        work->open = txn->next;
        enum check_type type = CHECK_INFO;
        /* Some stay unknown for ever, as a client's that died. */
        if (ch_random_below(work->env, 4)) {
            struct base_status status =
                send_commit(work, txn, ch_in(work->env, 60 * CH_S), &timestamp);
            /* A guess may have to be checked against old versions, as in read_all. */
            bool excused = txn->commit.guess && status.code == BASE_UNAVAILABLE &&
                           (faults & NEMESIS_CLOCK || work->world->zone_count > 1);
            if (!excused)
                type = !base_failed(status) ? CHECK_OK : CHECK_FAIL;
            BASE_ASSERT(!base_failed(status) || status.code == BASE_ABORTED ||
                        status.code == BASE_INVALID_ARGUMENT || excused);
            work->resolved += !base_failed(status);
            if (base_failed(status) && getenv("STRATA_TEST_LOG"))
                fprintf(stderr, "commit %llu, read at %llu: %s\n",
                        (unsigned long long)((uint64_t *)txn->commit.idempotency_id.data)[1],
                        (unsigned long long)txn->commit.read_timestamp, base_status_text(&status));
            base_status_free(&status);
        }
        to_history(work, txn, type, type == CHECK_OK ? timestamp : 0);
        txn_free(txn);
    }
}

/* The faults are over, so a read must succeed, though the leaders may be just starting. Only old
 * versions may be gone: after a clock has jumped, or after zones have copied the table. */
static CH_WAITS void read_all(struct workload *work, size_t database, uint64_t at, unsigned faults)
{
    int process = work->next_process++;
    for (int tries = 0;; tries++) {
        enum base_code code =
            base_status_drop(read_snapshot(work, database, process, 0, WORK_KEYS, at));
        bool excused = at && ((code == BASE_INVALID_ARGUMENT && faults & NEMESIS_CLOCK) ||
                              ((code == BASE_INVALID_ARGUMENT || code == BASE_UNAVAILABLE) &&
                               work->world->zone_count > 1));
        if (code == BASE_OK || excused) {
            excused_add("final reads", code != BASE_OK, 1);
            return;
        }
        BASE_ASSERT(tries < 10);
    }
}

void work_judge(struct workload *work, unsigned faults, struct base_buf *report)
{
    struct check_options options = { .final_reads = true, .timestamps = true };
    resolve(work, faults);
    excused_add("commits", work->unknown - work->resolved, work->ok + work->unknown);
    for (size_t d = 0; d < WORK_DATABASES; d++) {
        struct check_result result;
        read_all(work, d, 0, faults);
        for (size_t i = 0; i < WORK_PAST_MAX; i++)
            if (work->past[d][i])
                read_all(work, d, work->past[d][i], faults);
        check_run(work->histories[d], &options, &result);
        if (!result.valid)
            check_report(&result, report);
    }
}

void work_free(struct workload *work)
{
    for (size_t i = 0; i < 2; i++)
        txn_client_free(work->clients[i]);
    for (size_t i = 0; i < 2 && work->shards; i++)
        txn_client_free(work->guessers[i]);
    for (size_t i = 0; i < 2; i++)
        ch_naming_free(work->naming[i]);
    for (size_t d = 0; d < WORK_DATABASES; d++)
        check_free(work->histories[d]);
}
