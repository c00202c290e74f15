/* The whole layer answers as a naive model does (model.h), while processes crash and tablets are
 * split, merged, moved and compacted.
 *
 * A seed has rounds. In each, clients work side by side on rows of their own. Then the schema, the
 * view or the clock changes, the table is scanned and queried, and garbage may be uncovered. A
 * write without an answer must have happened wholly or not at all. One with a token is repeated,
 * and must count once.
 *
 * sim_tablet_model is the same test on real, simulated blockstore daemons (ON_BLOCKSTORE). Its
 * table is larger, and its seed draws the thresholds, so that it takes the paths of shortcuts.c.
 *
 * STRATA_SEEDS, STRATA_SEEDS_FROM or STRATA_SEED choose the seeds. STRATA_VERBOSE=1 shows each
 * call. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "blk_double.h"
#include "excused.h"
#include "seeds.h"
#include "swarm.h"
#include "test.h"
#include "world.h"

enum {
    SEEDS = ON_BLOCKSTORE ? 120 : 160,
    CI_PERCENT = 35,
    ROUNDS = 5,
    STEPS = 8,
    SCANS = ON_BLOCKSTORE ? 12 : 3,
    QUERIES = ON_BLOCKSTORE ? 12 : 1,
    ENTRIES_MAX = 20, /* of a MutateRows */
    SKEW_US = 101000,
    PATIENCE_S = 120
};

struct world world;
static struct model *const model = &world.model;
static unsigned long long seed;
static const char *repeatable[ROWS]; /* a write with a token, which has been applied */
static const char *const *lie;       /* the cell gets lie[1] where a request has lie[0] */

void must(bool good, const char *request, const char *wanted, const char *got)
{
    if (good)
        return;
    size_t same = 0;
    while (wanted && wanted[same] && wanted[same] == got[same])
        same++;
    same -= MIN(same, 300); /* a long answer is shown from shortly before the difference */
    if (!lie)
        fprintf(stderr, "seed %llu: %.2000s\n  model: %.2000s\n  cell:  %.2000s\n", seed, request,
                wanted ? wanted + same : "nothing", got + same);
    _exit(1);
}

int64_t now_us(void)
{
    return ch_wall_us(world.env) + world.jumped_us;
}

/* ---- calls ---- */

static bool is_unknown(enum base_code code)
{
    return code == BASE_UNAVAILABLE || code == BASE_DEADLINE_EXCEEDED || code == BASE_CANCELLED;
}

static CH_WAITS struct answer call_in(struct base_arena *arena, const char *method,
                                      const char *json)
{
    const char *at = lie ? strstr(json, lie[0]) : NULL;
    if (at)
        json = TEXT("%.*s%s%s", (int)(at - json), json, lie[1], at + strlen(lie[0]));
    size_t server = trouble_survivor();
    return ask(world.cell, server, method, json, arena);
}

struct answer insist_in(struct base_arena *arena, const char *method, const char *json)
{
    for (ch_time until = ch_in(world.env, PATIENCE_S * CH_S);; rest(CH_S)) {
        struct answer answer = call_in(arena, method, json);
        if (!is_unknown(answer.code))
            return answer;
        must(ch_now(world.env) < until, json, "an answer", answer.error);
    }
}

static CH_WAITS struct answer call(const char *method, const char *json)
{
    return call_in(&model->arena, method, json);
}

static CH_WAITS struct answer insist(const char *method, const char *json)
{
    return insist_in(&model->arena, method, json);
}

static void tempt_fate(void)
{
    if (ON_BLOCKSTORE && roll(60) == 0)
        trouble_store();
    if (roll(100) == 0)
        trouble_crash();
    if (roll(12) == 0)
        trouble_reshape();
}

/* ---- writes ---- */

struct write {
    int row;
    const char *method, *json;
    const void *request;
    int64_t begun_us;
    enum base_code code; /* by the model */
    bool matched;
};

static struct write plan(int row, const char *method, const char *target, const char *fields)
{
    struct write write = { row, method, TEXT("{%s,%s}", target, fields), .begun_us = now_us() };
    struct model_row unused = model->rows[row];
    world.written_until[row] = CH_NEVER;
    write.request = ask_parse(method, write.json, &model->arena);
    write.code = model_write(model, write.request, write.begun_us, &unused, &write.matched);
    return write;
}

/* Only the row can tell whether a write without an answer has happened, and which time the server
 * gave to a cell. */
static CH_WAITS void find_out(struct write *write, bool unknown)
{
    const char *key = model_keys[write->row], *wanted = NULL;
    struct model_row *row = &model->rows[write->row];
    if (unknown) { /* this waits for the row's lock, which a write keeps while it is in the log */
        rest(CH_S);
        insist("CheckAndMutateRow",
               TEXT("{" BY_TABLE ",'rowKey':<%s>,'predicateFilter':{'blockAllFilter':true},'"
                    "trueMutations':[{'deleteFromRow':{}}]}",
                    key));
    }
    const char *got = ask_show(
        insist("ReadRows", TEXT("{" BY_TABLE ",'rows':{'rowKeys':[<%s>]}}", key)), &model->arena);
    if (unknown && strcmp(got, model_show(model, key, row)) == 0) {
        struct model_row after = *row; /* It may have been applied to hidden cells alone. */
        model_write(model, write->request, write->begun_us, &after, &(bool){ false });
        for (const struct model_hidden *at = after.hidden; at; at = at->next)
            model_hide(model, row, at->cell);
        reached("write without an answer, not applied");
        return;
    }
    for (const char *at = TEXT("@%lld%s", (long long)write->begun_us - SKEW_US, got); at;
         at = strchr(at + 1, '@')) {
        int64_t time_us = atoll(at + 1);
        if (time_us < write->begun_us - SKEW_US || time_us > now_us() + SKEW_US)
            continue;
        struct model_row after = *row;
        model_write(model, write->request, time_us, &after, &write->matched);
        wanted = model_show(model, key, &after);
        if (strcmp(wanted, got) == 0) {
            *row = after;
            reached(unknown ? "write without an answer, applied" : "write at the server's time");
            return;
        }
    }
    must(false, write->json, wanted, got);
}

static CH_WAITS void settle(struct write *write, enum base_code code, const char *error)
{
    must(code == write->code || is_unknown(code), write->json, TEXT("code %d", write->code),
         TEXT("code %d %s", code, error));
    excused_add("writes", is_unknown(code), 1);
    if (write->code)
        reached(write->code == BASE_PERMISSION_DENIED ? "write outside of a view"
                                                      : "write refused");
    else if (code || strstr(write->json, "'-1'") || strstr(write->json, "'rules'"))
        find_out(write, code);
    else
        model_write(model, write->request, now_us(), &model->rows[write->row], &write->matched);
    world.written_until[write->row] = ch_now(world.env);
    if (!code)
        reached(strstr(write->json, BY_VIEW) ? "write by a view" : write->method);
}

static const char *some_entry(int row)
{
    return TEXT("'rowKey':<%s>,'mutations':[%s]", model_keys[row], dice_mutations(1));
}

static void send_twin(void *json)
{
    CH_FIBER_ENTRY();
    insist("MutateRow", json);
}

static CH_WAITS void mutate_row(int row)
{
    const char *fields = some_entry(row);
    bool token = strstr(fields, "ToCell") && roll(2);
    if (token)
        fields = TEXT("%s,'idempotency':{'token':<%016llx>}", fields,
                      (unsigned long long)ch_random(world.env));
    struct write write = plan(row, "MutateRow", dice_target(), fields);
    struct ch_gather twin;
    ch_gather_init(&twin, "twin");
    if (token && roll(4) == 0)
        ch_gather_add(&twin, send_twin, (void *)write.json);
    struct answer answer = call(write.method, write.json);
    if (token && is_unknown(answer.code)) {
        reached("token repeated for lack of an answer");
        answer = insist(write.method, write.json);
    }
    ch_gather_wait(&twin);
    settle(&write, answer.code, answer.error);
    if (token && !write.code && (!repeatable[row] || roll(2)))
        repeatable[row] = write.json;
}

/* The rows differ, and `entry_of` makes the entry of each. One that is refused fails them all. */
static CH_WAITS void mutate_rows(const char *target, const int *rows, size_t count,
                                 const char *(*entry_of)(int row))
{
    struct write writes[ENTRIES_MAX];
    enum base_code refused = BASE_OK;
    struct base_buf entries = { 0 };
    for (size_t i = 0; i < count; i++) {
        const char *entry = entry_of(rows[i]);
        writes[i] = plan(rows[i], "MutateRow", target, entry);
        refused = refused ?: writes[i].code;
        base_buf_printf(&entries, "{%s},", entry);
    }
    struct answer answer =
        call("MutateRows", TEXT("{%s,'entries':[%s]}", target, ask_text(&entries, &model->arena)));
    for (size_t i = 0, message = 0, at = 0; i < count; i++) {
        enum base_code code = answer.code;
        if (!code) {
            const Google__Bigtable__V2__MutateRowsResponse *reply = answer.replies[message];
            must(reply && reply->entries[at]->index == (int64_t)i, "MutateRows",
                 "each entry's status, in order", "another");
            code = (enum base_code)reply->entries[at++]->status->code;
            message += at == reply->n_entries;
            at %= reply->n_entries;
        }
        writes[i].method = "MutateRows";
        writes[i].code = refused;
        settle(&writes[i], code, answer.error);
    }
}

/* Writes a client's hot rows, most of its empty ones, and some others. */
static CH_WAITS void load(int first_row)
{
    int rows[ENTRIES_MAX];
    size_t count = 0;
    for (int row = first_row; row < ROWS; row += CLIENTS) {
        size_t cells = model->rows[row].count;
        if (cells < CELLS_MAX / 2 && (is_hot(row) || roll(8) < (cells ? 1 : 6)))
            rows[count++] = row;
        if (count == ENTRIES_MAX || (count && row + CLIENTS >= ROWS)) {
            tempt_fate();
            mutate_rows(BY_TABLE, rows, count, dice_large_entry);
            count = 0;
        }
    }
}

/* Writes the plain cells of a row again as they are. No answer may change, but memtables fill, so
 * files come and go under a read with a limit or a query, which cannot leave the row out. */
static void rewrite_row(void *arg)
{
    CH_FIBER_ENTRY();
    int row = dice_row(roll(CLIENTS));
    const char *entry = dice_same_entry(row);
    if (!entry)
        return;
    struct write write = plan(row, "MutateRow", BY_TABLE, entry);
    world.written_until[row] = 0;
    struct answer answer = call(write.method, write.json);
    must(!answer.code || is_unknown(answer.code), write.json, "OK", answer.error);
    if (answer.code)
        find_out(&write, true);
}

static CH_WAITS void check_and_mutate(int row)
{
    const char *target = model->view.exists && roll(3) == 0 ? BY_VIEW : BY_TABLE;
    struct write write;
    do /* a view refuses most writes before it looks at the predicate */
        write = plan(
            row, "CheckAndMutateRow", target,
            TEXT("'rowKey':<%s>,'predicateFilter':%s,'trueMutations':[%s],'falseMutations':[%s]",
                 model_keys[row], dice_filter(), dice_mutations(1), dice_mutations(0)));
    while (write.code == BASE_PERMISSION_DENIED && roll(8));
    struct answer answer = call(write.method, write.json);
    const Google__Bigtable__V2__CheckAndMutateRowResponse *reply = answer.replies[0];
    settle(&write, answer.code, answer.error);
    must(answer.code || (bool)reply->predicate_matched == write.matched, write.json,
         write.matched ? "matched" : "not matched", "the opposite");
}

static CH_WAITS void read_modify_write(int row)
{
    struct write write = plan(row, "ReadModifyWriteRow", dice_target(),
                              TEXT("'rowKey':<%s>,'rules':[%s%s]", model_keys[row], dice_rule(),
                                   roll(2) ? dice_rule() : ""));
    struct answer answer = call(write.method, write.json);
    settle(&write, answer.code, answer.error);
}

static void client(void *first_row)
{
    CH_FIBER_ENTRY();
    if (ON_BLOCKSTORE)
        load(*(int *)first_row);
    for (int step = 0; step < STEPS; step++) {
        int row = dice_row(*(int *)first_row), what = roll(12);
        tempt_fate();
        if (roll(STEPS) == 0)
            check_scan(0);
        if (what == 0) {
            check_read(TEXT("{%s,'rows':{'rowKeys':[<%s>]},'filter':%s}", dice_target(),
                            model_keys[row], dice_filter()));
        } else if (what == 1) {
            read_modify_write(row);
        } else if (what == 2 && repeatable[row]) {
            if (call("MutateRow", repeatable[row]).code == BASE_OK)
                reached("token repeated later");
        } else if (what < 5) {
            check_and_mutate(row);
        } else if (what < 7) {
            mutate_rows(dice_target(), (int[]){ row, (row + CLIENTS) % ROWS }, 2, some_entry);
        } else {
            mutate_row(row);
        }
    }
}

/* ---- between the rounds ---- */

/* The servers must learn of a change also if its first attempt came through without an answer. */
void administer(const char *method, const char *json, enum base_code if_done)
{
    struct answer answer = call(method, json);
    bool again = is_unknown(answer.code);
    if (again) {
        rest(CH_S);
        answer = insist(method, json);
    }
    must(!answer.code || (again && answer.code == if_done), json, "OK", answer.error);
    if (answer.code) {
        reached("schema change without an answer");
        rest(20 * CH_S);
    }
    reached(method);
}

/* The first family stays, for ReadModifyWriteRow. */
static CH_WAITS void change_family(void)
{
    int index = 1 + roll(FAMILIES - 1);
    struct model_family *family = &model->families[index];
    const char *change = "'drop':true";
    if (family->kind == ABSENT) {
        *family = dice_family();
        change = TEXT("'create':%s", dice_family_text(family));
        reached("family created");
    } else if (family->versions > 1 && roll(2)) {
        family->versions--;
        change = TEXT("'update':%s", dice_family_text(family));
        reached("garbage rule changed");
    } else {
        family->kind = ABSENT;
        reached("family dropped");
    }
    administer(
        "ModifyColumnFamilies",
        TEXT("{'name':'" CELL_TABLE "','modifications':[{'id':'%c',%s}]}", 'a' + index, change),
        family->kind ? BASE_ALREADY_EXISTS : BASE_NOT_FOUND);
}

static CH_WAITS void change_view(void)
{
    bool existed = model->view.exists;
    model->view = dice_view();
    const char *view = dice_view_text(&model->view);
    if (!existed) {
        administer(
            "CreateAuthorizedView",
            TEXT("{'parent':'" CELL_TABLE "','authorizedViewId':'v','authorizedView':%s}", view),
            BASE_ALREADY_EXISTS);
    } else if (roll(3)) {
        administer("UpdateAuthorizedView", TEXT("{'authorizedView':%s}", view), BASE_OK);
    } else {
        model->view.exists = false;
        administer("DeleteAuthorizedView", "{'name':'" VIEW "'}", BASE_NOT_FOUND);
        struct answer answer = insist("ReadRows", "{" BY_VIEW "}");
        must(answer.code == BASE_NOT_FOUND, "a deleted view", "NOT_FOUND", answer.error);
    }
}

static CH_WAITS void drop_rows(void)
{
    const char *prefix = roll(8) ? model_keys[roll(ROWS)] : "";
    if (ON_BLOCKSTORE && *prefix)
        prefix = TEXT("%.*s", 1 + roll(strlen(prefix)), prefix);
    administer("DropRowRange",
               TEXT("{'name':'" CELL_TABLE "',%s}", *prefix ? TEXT("'rowKeyPrefix':<%s>", prefix)
                                                            : "'deleteAllDataFromTable':true"),
               BASE_OK);
    for (int row = 0; row < ROWS; row++)
        if (strncmp(model_keys[row], prefix, strlen(prefix)) == 0)
            model->rows[row] = (struct model_row){ 0 };
}

static CH_WAITS void pass_an_hour(void)
{
    rest(CH_S); /* a repeated write that is still on its way would find its token expired */
    world.jumped_us += HOUR_US;
    for (size_t i = 0; i < world.cell->server_count; i++)
        ch_sim_clock_jump(world.cell->servers[i].node, HOUR_US);
    memset(repeatable, 0, sizeof(repeatable));
    rest(CH_S); /* servers look for untidy tablets */
}

static CH_WAITS void change_something(void)
{
    int what = roll(ON_BLOCKSTORE ? 10 : 8); /* a large file seldom expires as a whole */
    if (roll(8) == 0)
        trouble_crash();
    if (roll(3) == 0)
        trouble_reshape();
    if (seed % 5 >= 3 + ON_BLOCKSTORE && roll(3) == 0)
        trouble_old_files();
    if (what < 3)
        change_family();
    else if (what < 5)
        drop_rows();
    else if (what < 7)
        change_view();
    else
        pass_an_hour();
    for (int row = 0; row < ROWS; row++)
        if (model_collect(model, &model->rows[row], now_us()) && what >= 7)
            reached("cells expired");
}

/* A query is short, so without a start of their own few splits and moves would fall into one. */
static CH_WAITS void query_beside_a_reshape()
{
    if (ON_BLOCKSTORE && roll(6) == 0) {
        trouble_reshape();
        rest(roll(5 * CH_MS));
    }
    check_query();
}

static CH_WAITS void check_table(void)
{
    check_read("{" BY_TABLE "}");
    for (int i = 0; i < SCANS + QUERIES; i++) {
        struct ch_gather writer;
        ch_gather_init(&writer, "writer");
        tempt_fate();
        if (ON_BLOCKSTORE && roll(2))
            ch_gather_add(&writer, rewrite_row, NULL);
        if (roll(SCANS + QUERIES) < SCANS)
            check_scan(roll(2) * roll(roll(2) ? 5 : 1 + ROWS / 2));
        else
            query_beside_a_reshape();
        ch_gather_wait(&writer);
    }
}

/* ---- a seed ---- */

static CH_WAITS void make_table(void)
{
    const char *families = "";
    model->micros = roll(3) == 0;
    model->has_fields = ON_BLOCKSTORE && roll(2);
    for (int i = 0; i < FAMILIES; i++) {
        model->families[i] = dice_family();
        model->families[0].kind = PLAIN;
        families = TEXT("%s'%c':%s,", families, 'a' + i, dice_family_text(&model->families[i]));
    }
    administer("CreateTable",
               TEXT("{'parent':'" CELL_INSTANCE
                    "','tableId':'t','table':{'granularity':'%s',%s%s'columnFamilies':{%s}}}",
                    model->micros ? "MICROS" : "MILLIS", model->has_fields ? KEY_FIELDS : "",
                    roll(6) ? "" : "'changeStreamConfig':{'retentionPeriod':'86400s'},", families),
               BASE_ALREADY_EXISTS);
    change_view();
}

static void play(void *arg)
{
    CH_FIBER_ENTRY();
    static int first_rows[CLIENTS] = { 0, 1, 2 };
    world.begun_us = (now_us() + SKEW_US) / HOUR_US * HOUR_US;
    world.qualifiers = 1 + roll(ON_BLOCKSTORE ? QUALIFIERS : 4);
    world.times = 1 + roll(ON_BLOCKSTORE ? 9 : 5);
    world.large_bytes = ON_BLOCKSTORE ? 300 * roll(2) : roll(8) ? 0 : 6000;
    ch_gate_init(&world.troubles, world.env, "troubles");
    rest(CH_S);
    make_table();
#if !ON_BLOCKSTORE
    blk_double_faults(&(struct blk_double_faults){ 50 * CH_US, roll(3) ? 300 * CH_US : 3 * CH_MS,
                                                   roll(3) ? 0 : 10 });
#endif
    for (int round = 0; round < ROUNDS; round++) {
        struct ch_gather clients;
        ch_gather_init(&clients, "clients");
        for (int i = 0; i < CLIENTS; i++)
            ch_gather_add(&clients, client, &first_rows[i]);
        ch_gather_wait(&clients);
        change_something();
        check_table();
        if (roll(2))
            uncover();
    }
    trouble_end();
    check_read("{" BY_TABLE "}");
    for (size_t i = 0; i < world.cell->server_count; i++)
        if (ch_sim_running(world.cell->servers[i].node)) /* its counters become probes */
            ch_sim_crash(world.cell->servers[i].node);
    rest(CH_MS);
    swarm_keep_probes(world.cell->sim);
}

static void run(uint64_t number)
{
    const char *flags[] = { TEXT("--memtable-bytes=%d", 1024 + 512 * (int)(number % 3)),
                            number % 5 ? "--compactor-bytes=1" : "--compactor-bytes=1MiB",
                            number % 2 ? "--index-cache-bytes=1" : "--index-cache-bytes=1MiB",
                            "--log-segment-bytes=16KiB", NULL };
    seed = number;
    cell_draws_thresholds = ON_BLOCKSTORE;
    world.cell = cell_new(seed, 2 + (seed % 7 < 3), 1, ON_BLOCKSTORE ? NULL : flags);
    world.env = ch_sim_tester_env(world.cell->sim);
    alarm(PATIENCE_S); /* for a fiber that never waits */
    ch_sim_do(world.cell->sim, play, NULL, cell_in(world.cell, 600 * CH_S));
}

Test(tablet_model, seeds)
{
    static const char *const probes[] = { "crash of a server",
                                          "files with old records",
                                          "crash of the master",
                                          "crash of a busy compactor",
                                          "SplitTablet",
                                          "MergeTablets",
                                          "MoveTablet",
                                          "SetLocality",
                                          "flush",
                                          "compaction by a compactor",
                                          "compaction by a server",
                                          "append repeated",
                                          "MutateRow",
                                          "MutateRows",
                                          "CheckAndMutateRow",
                                          "ReadModifyWriteRow",
                                          "DropRowRange",
                                          "family created",
                                          "family dropped",
                                          "garbage rule changed",
                                          "cells expired",
                                          "cell reappeared",
                                          "aggregate reappeared",
                                          "file expired whole",
                                          "read by a view",
                                          "write by a view",
                                          "write outside of a view",
                                          "token repeated later",
                                          "token repeated for lack of an answer",
                                          "write without an answer, applied",
                                          "write without an answer, not applied" };
    uint64_t count = seeds_count(SEEDS);
    cr_assert_eq(swarm_run(seeds_first(1), count, run), 0);
    cr_assert(excused_judge());
    if (ON_BLOCKSTORE && count >= SEEDS * CI_PERCENT / 100)
        cr_expect_eq(shortcuts_missed(), 0);
    else if (count >= SEEDS)
        cr_expect_eq(swarm_missed(probes, sizeof(probes) / sizeof(probes[0])), 0);
}

#if !ON_BLOCKSTORE
/* A request that is changed on its way stands for a cell that gets it wrong. */
Test(tablet_model, lies_are_found)
{
    static const char *const lies[][2] = { { BY_VIEW, BY_TABLE },
                                           { "'sum'", "'max'" },
                                           { "'union'", "'intersection'" },
                                           { "'reversed':true", "'reversed':false" },
                                           { " DESC", " ASC" },
                                           { "'rowKeyPrefix':<", "'rowKeyPrefix':<x" } };
    for (size_t i = 0; i < sizeof(lies) / sizeof(lies[0]); i++) {
        lie = lies[i];
        for (uint64_t number = 1; swarm_run(number, 1, run) == 0; number++)
            cr_assert_lt(number, 30, "%s passes for %s", lie[1], lie[0]);
    }
}
#endif
