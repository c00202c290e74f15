/* A recovery takes all of a log that a member would take, and refuses what a member would refuse.
 * Behind a gap it takes what cannot have another meaning, and names the rest. */
#include "ok.h"
#include "recovery/salvage.h"

enum { ENTRIES_MAX = 16, PARTNER = 1, VALUE_BYTES = 100 };

static struct bed {
    struct base_arena arena;
    struct con_entry entries[ENTRIES_MAX], stranded[ENTRIES_MAX];
    struct con_survey survey;
    struct base_buf body, steps; /* of the next entry */
    uint64_t index, term, written;
    struct txn__salvage salvage;
} bed;

static bool compresses;

#define TEST_BOTH_FORMATS(name) \
    static void name(void);     \
    Test(salvage, name)         \
    {                           \
        name();                 \
        compresses = true;      \
        name();                 \
    }                           \
    static void name(void)

static void bed_begin(void)
{
    bed = (struct bed){
        .survey = { .source = "log", .entries = bed.entries, .stranded = bed.stranded }, .term = 1
    };
}

static void bed_end(void)
{
    txn__salvage_free(&bed.salvage);
    base_buf_free(&bed.body);
    base_buf_free(&bed.steps);
    base_arena_free(&bed.arena);
}

/* ---- writing a log ---- */

static ProtobufCBinaryData id_of(uint64_t timestamp)
{
    return ch_data_str(base_arena_printf(&bed.arena, "%016u", (unsigned)timestamp));
}

static struct base_bytes commit_of(uint64_t timestamp)
{
    static const uint8_t zeros[VALUE_BYTES];
    struct txn__logged_write write = { .key = BASE_BYTES_LIT("key"),
                                       .value = { zeros, VALUE_BYTES } };
    struct txn__logged txn = { ch_bytes_of(id_of(timestamp)), BASE_BYTES_LIT("db"), timestamp,
                               &write, 1 };
    struct base_buf out = { 0 };
    txn__logged_encode(&txn, &out);
    struct base_bytes bytes = base_bytes_dup(&bed.arena, base_buf_bytes(&out));
    base_buf_free(&out);
    return bytes;
}

static void log_raw(enum con_entry_kind kind, struct base_bytes data)
{
    struct con_entry *entry = bed.survey.damage ? &bed.stranded[bed.survey.stranded_count++]
                                                : &bed.entries[bed.survey.entry_count++];
    *entry = (struct con_entry){ ++bed.index, bed.term, kind, base_bytes_dup(&bed.arena, data) };
}

static void log_piece(struct base_bytes piece, bool more, bool steps)
{
    struct txn__zones zones = { 1, { { .written = bed.written } } };
    struct base_buf out = { 0 };
    txn__entry_encode(&(struct txn__entry){ .more = more,
                                            .steps = steps,
                                            .compressed = compresses,
                                            .term = bed.term,
                                            .closed = 100000000,
                                            .zones = &zones,
                                            .body = piece },
                      &out);
    cr_assert_eq(txn__entry_saved_bytes(base_buf_bytes(&out)) > 0,
                 compresses && piece.len > VALUE_BYTES);
    log_raw(CON_ENTRY_COMMAND, base_buf_bytes(&out));
    base_buf_free(&out);
}

static void log_commit(uint64_t timestamp)
{
    log_piece(commit_of(timestamp), false, false);
}

static void log_steps(void)
{
    txn__body_add_steps(&bed.body, base_buf_bytes(&bed.steps));
    log_piece(base_buf_bytes(&bed.body), false, true);
    base_buf_clear(&bed.body);
    base_buf_clear(&bed.steps);
}

static void log_gap(void)
{
    bed.index++;
    bed.survey.damage = "damage";
}

static void prepare(uint64_t timestamp)
{
    static uint32_t shards[] = { 0, PARTNER };
    txn__step step = STRATA__TXLAYER__V1__STEP__INIT;
    step.step_case = TXN__STEP(PREPARED);
    step.prepared = TXN__MESSAGE(&bed.arena, Prepared, prepared);
    step.prepared->timestamp = timestamp;
    txn__commit_op *op = step.prepared->op = TXN__MESSAGE(&bed.arena, CommitOp, commit_op);
    op->transaction = ch_data_of(commit_of(timestamp));
    op->attempt = TXN__MESSAGE(&bed.arena, Attempt, attempt);
    op->attempt->id = id_of(timestamp);
    op->attempt->shards = shards;
    op->attempt->n_shards = 2;
    txn__step_put(&step, &bed.steps);
}

static txn__decided *decided_of(uint64_t timestamp)
{
    txn__decided *decided = TXN__MESSAGE(&bed.arena, Decided, decided);
    decided->attempt = id_of(timestamp);
    decided->timestamp = timestamp;
    return decided;
}

static void decide(uint64_t timestamp)
{
    txn__step step = STRATA__TXLAYER__V1__STEP__INIT;
    step.step_case = TXN__STEP(DECIDED);
    step.decided = decided_of(timestamp);
    txn__step_put(&step, &bed.steps);
    base_buf_put_bytes(&bed.body, commit_of(timestamp));
}

/* ---- recovering it ---- */

/* The partner has prepared the attempt `pending`, unless that is 0. */
static void recovers(uint64_t pending, const char *commits)
{
    txn__partner *partner = TXN__MESSAGE(&bed.arena, Partner, partner);
    txn__decided *prepared = decided_of(pending);
    const char *found = "";
    partner->shard = PARTNER;
    partner->prepared = &prepared;
    partner->n_prepared = pending > 0;
    OK(txn__salvage_read(&bed.survey, &bed.salvage));
    txn__salvage_settle(&bed.salvage, 0, &partner, 1);
    for (size_t i = 0; i < bed.salvage.commit_count; i++)
        found = base_arena_printf(&bed.arena, "%s%s%u", found, i ? " " : "",
                                  (unsigned)bed.salvage.commits[i].txn.timestamp);
    cr_assert_str_eq(found, commits);
}

static void is_refused(void)
{
    cr_assert_eq(base_status_drop(txn__salvage_read(&bed.survey, &bed.salvage)), BASE_DATA_LOSS);
    bed_end();
}

TEST_BOTH_FORMATS(what_a_member_refuses_is_an_error)
{
    for (int gap = 0; gap < 2; gap++) {
        bed_begin();
        if (gap)
            log_gap();
        log_raw(CON_ENTRY_COMMAND, BASE_BYTES_LIT("an entry of a later version"));
        is_refused();

        bed_begin();
        if (gap)
            log_gap();
        txn__step_put(&(txn__step)STRATA__TXLAYER__V1__STEP__INIT, &bed.steps);
        log_steps();
        is_refused();
    }
    bed_begin();
    log_piece(BASE_BYTES_LIT("no commit"), false, false);
    is_refused();

    bed_begin();
    decide(10);
    log_steps();
    is_refused();

    bed_begin();
    bed.survey.snapshot_index = 1;
    bed.survey.state = BASE_BYTES_LIT("a snapshot of a later version");
    is_refused();
}

TEST_BOTH_FORMATS(a_corrected_log_is_whole)
{
    bed_begin();
    struct base_bytes cut = commit_of(20);
    log_piece(commit_of(10), true, false); /* its leader ends before the last piece */
    bed.term++;
    log_piece(base_bytes(cut.data, 9), true, false);
    log_piece(base_bytes(cut.data + 9, cut.len - 9), false, false);
    bed.survey.damage = "corrected";
    bed.survey.corrected = true;
    recovers(0, "20");
    cr_assert_str_eq(bed.salvage.damage, "corrected");
    bed_end();
}

TEST_BOTH_FORMATS(a_gap_that_the_table_covers_costs_nothing)
{
    bed_begin();
    log_commit(10);
    log_gap();
    log_commit(30);
    bed.written = 2;
    log_commit(40);
    recovers(0, "10 30 40");
    cr_assert_str_eq(bed.salvage.damage,
                     "damage; the commits in the gap had reached the data table");
    bed_end();
}

TEST_BOTH_FORMATS(a_value_that_looks_like_a_commit_is_not_taken_for_one)
{
    bed_begin();
    log_commit(10);
    log_gap(); /* the first piece of a batch, whose last value ends with these bytes */
    log_piece(commit_of(66), false, false);
    log_commit(40);
    recovers(0, "10 40");
    cr_assert_str_eq(bed.salvage.damage, "damage; commits of entries 2 to 3 may be lost");
    bed_end();

    bed_begin();
    log_commit(10);
    log_gap(); /* the same, but the lost piece had replaced entry 1 */
    bed.index--;
    bed.term++;
    log_piece(commit_of(66), false, false);
    recovers(0, "10");
    bed_end();
}

TEST_BOTH_FORMATS(steps_that_begin_in_the_gap_are_skipped)
{
    bed_begin();
    log_gap();
    uint8_t end[2 * VALUE_BYTES]; /* of long steps */
    log_piece(base_bytes(memset(end, 's', sizeof(end)), sizeof(end)), false, true);
    log_commit(30);
    recovers(0, "30");
    cr_assert_str_eq(bed.salvage.damage, "damage; commits of entries 1 to 2 may be lost");
    bed_end();
}

TEST_BOTH_FORMATS(a_new_term_begins_a_batch)
{
    bed_begin();
    log_gap();
    bed.term++;
    log_raw(CON_ENTRY_NO_OP, BASE_BYTES_EMPTY);
    log_commit(30);
    recovers(0, "30");
    bed_end();
}

TEST_BOTH_FORMATS(the_steps_right_behind_a_gap_count)
{
    bed_begin();
    prepare(10);
    log_steps();
    log_gap();
    decide(10);
    prepare(30);
    log_steps();
    recovers(30, "10 30");
    bed_end();
}

TEST_BOTH_FORMATS(a_decision_outlives_its_prepare_record)
{
    /* The partner will ask for it, and would otherwise abort its part. */
    bed_begin();
    log_gap();
    log_piece(BASE_BYTES_EMPTY, false, false);
    decide(10);
    prepare(20);
    decide(20);
    log_steps();
    recovers(10, "10 20");
    for (uint64_t attempt = 10; attempt <= 20; attempt += 10) {
        const struct txn__committed *kept =
            txn__agreed_committed(&bed.salvage.agreed, ch_bytes_of(id_of(attempt)));
        cr_assert(kept && kept->shard_count && kept->shards[kept->shard_count - 1] == PARTNER);
    }
    bed_end();
}

TEST_BOTH_FORMATS(an_undecided_attempt_in_a_gap_lowers_the_bound)
{
    bed_begin();
    log_gap();
    log_commit(20);
    bed.written = 2;
    log_commit(30);
    recovers(10, "30");
    cr_assert_eq(txn__salvage_safe_until(&bed.salvage), 9u);
    bed_end();
}
