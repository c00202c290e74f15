/* test_spread.c: the pure parts of spread databases against naive models. */
#include "base/codec.h"
#include "memory/conflict.h"
#include "model.h"
#include "spread/balance.h"
#include "spread/footprint.h"
#include "test.h"

static const char letters[] = "abcdefghijklmnopqrstuvwxyz{";
static struct base_arena arena;

static struct base_bytes letter(size_t i)
{
    return base_bytes(&letters[i], 1);
}

Test(map, moves_give_what_an_array_gives)
{
    /* And only the shard that gains something gets a new timestamp. */
    struct dice dice = { 1 };
    uint32_t model[27] = { 0 };
    uint64_t since[4] = { 0 };
    txn__map *map = txn__map_first(&arena, 0, "z");
    for (uint64_t step = 1; step < 1000; step++) {
        size_t start = roll(&dice, 26), end = roll(&dice, 28);
        uint32_t from = roll(&dice, 2) ? TXN__ANY_SHARD : (uint32_t)roll(&dice, 4),
                 to = (uint32_t)roll(&dice, 4);
        txn__map *next = txn__map_move(&arena, map, letter(start),
                                       end < 27 ? letter(end) : BASE_BYTES_EMPTY, from, to);
        for (size_t i = start; i < end; i++)
            if (model[i] != to && (from == TXN__ANY_SHARD || model[i] == from)) {
                model[i] = to;
                since[to] = step;
            }
        cr_assert_eq(next != NULL, since[to] == step);
        if (next)
            txn__map_stamp(map = next, step);
        cr_assert(!base_failed(txn__map_check(map)));
        for (size_t i = 0; i < 27; i++)
            BASE_ASSERT(txn__map_shard(map, letter(i)) == model[i]);
        for (size_t i = 0; i < map->n_owners; i++)
            BASE_ASSERT(map->owners[i]->since == since[map->owners[i]->shard]);
    }
    map->ranges[1]->start.len = 0;
    cr_assert_eq(base_status_drop(txn__map_check(map)), BASE_INVALID_ARGUMENT);
}

/* Returns the letters that it reads and writes, as bits. */
static void random_print(struct dice *dice, size_t id, struct txn__footprint *print,
                         uint32_t *reads, uint32_t *writes)
{
    txn__commit_op *op = TXN__MESSAGE(&arena, CommitOp, commit_op);
    struct txn__logged txn = { .id = letter(id),
                               .writes = BASE_NEW_ARRAY(&arena, struct txn__logged_write, 3) };
    size_t key = roll(dice, 26), start = roll(dice, 22), end = start + roll(dice, 5);
    op->keys_read = ch_data_str(base_arena_printf(&arena, "\1%c", letters[key]));
    op->read_ranges = BASE_NEW(&arena, Strata__Txlayer__V1__Range *);
    op->read_ranges[op->n_read_ranges++] = TXN__MESSAGE(&arena, Range, range);
    op->read_ranges[0]->start = ch_data_of(letter(start));
    op->read_ranges[0]->end = ch_data_of(letter(end));
    *reads = 1u << key | ((1u << end) - (1u << start));
    *writes = 0;
    for (size_t count = roll(dice, 4); txn.write_count < count; *writes |= 1u << key)
        txn.writes[txn.write_count++].key = letter(key = roll(dice, 26));
    txn__footprint_init(print, op, &txn, &arena);
}

Test(footprint, two_clash_exactly_when_one_writes_what_the_other_touches)
{
    /* Two reads of one key must not, since every commit reads the version of the indexes. */
    struct dice dice = { 2 };
    for (int i = 0; i < 3000; i++) {
        struct txn__footprint a, b;
        uint32_t reads[2], writes[2];
        size_t id = roll(&dice, 20);
        random_print(&dice, 0, &a, &reads[0], &writes[0]);
        random_print(&dice, id, &b, &reads[1], &writes[1]);
        cr_assert_eq(txn__footprints_clash(&a, &b),
                     !id || (writes[0] & (reads[1] | writes[1])) || (writes[1] & reads[0]));
    }
}

Test(conflict, the_unchanged_part_of_a_range_has_no_later_write)
{
    /* Timestamps of different keys come in any order. With enough memory the part is the
     * longest. */
    struct dice dice = { 3 };
    for (int round = 0; round < 2000; round++) {
        bool exact = round % 2, down = roll(&dice, 2);
        struct txn__conflict *conflict = txn__conflict_new(exact ? 1 << 20 : 800, 0);
        uint64_t written[26] = { 0 }, after = roll(&dice, 150);
        for (int i = 0; i < 30; i++) {
            size_t key = roll(&dice, 26);
            txn__conflict_add(conflict, letter(key), written[key] += 1 + roll(&dice, 60));
        }
        size_t start = roll(&dice, 26), end = start + 1 + roll(&dice, 26 - start);
        struct base_bytes place = txn__conflict_unchanged(conflict, letter(start), letter(end),
                                                          down, after, NULL, &arena);
        bool clean = true;
        for (size_t i = start; i < end; i++) {
            size_t key = down ? end - 1 - (i - start) : i;
            bool passed = (base_bytes_cmp(letter(key), place) >= 0) == down;
            clean = clean && written[key] <= after;
            BASE_ASSERT(exact ? passed == clean : !passed || clean);
            BASE_ASSERT(txn__conflict_range(conflict, letter(start), letter(end)) >= written[key]);
        }
        txn__conflict_free(conflict);
    }
}

/* Shard 0 has 100,000 commits, and shard 1 has none. */
static txn__map *balanced(bool counting_up, uint32_t voters)
{
    struct txn__sample sample = { 0 };
    struct dice dice = { 4 };
    txn__survey *surveys[2];
    for (uint32_t i = 0; i < 2; i++) {
        surveys[i] = TXN__MESSAGE(&arena, SurveyReply, survey_reply);
        surveys[i]->shard = i;
        surveys[i]->leader = ch_data_of(letter(i));
        surveys[i]->voters = i ? voters : 3;
        surveys[i]->measured = true;
    }
    surveys[0]->commits = surveys[0]->all_commits = 100000;
    for (size_t i = 0; i < 100000; i++)
        txn__sample_add(&sample, letter(counting_up ? i / 4000 : roll(&dice, 26)));
    surveys[0]->groups = BASE_NEW_ARRAY(&arena, ProtobufCBinaryData, sample.count);
    for (size_t i = 0; i < sample.count; i++)
        surveys[0]->groups[surveys[0]->n_groups++] = ch_data_of(base_buf_bytes(&sample.groups[i]));
    txn__map *next = txn__balance(&arena, txn__map_first(&arena, 0, "z"), surveys, 2, 10000).next;
    txn__sample_free(&sample);
    return next;
}

Test(balance, a_cut_halves_the_load_unless_keys_count_up)
{
    /* Then all new commits would go to the new owner, and the next move would follow. */
    txn__map *map = balanced(false, 3);
    cr_assert(map && txn__map_shard(map, letter(9)) == 0 && txn__map_shard(map, letter(16)) == 1);
    cr_assert_null(balanced(true, 3));
}

Test(balance, a_shard_of_one_member_gets_nothing)
{
    /* It has just been added, and its commits would be on one disk. */
    cr_assert_null(balanced(false, 1));
}
