/* A memtable shows each key once and in order, whatever the order of the puts. Its finger search
 * depends on that order. */
#include "base/codec.h"
#include "engine/memtable.h"
#include "sstable/key.h"
#include "test.h"

enum { KEYS = 20000, RUNS = 400 };

static void check(struct tab_memtable *memtable, const bool *model)
{
    struct tab_iter *scan = tab_memtable_iter(memtable), *seek = tab_memtable_iter(memtable);
    uint64_t wrong = 0;
    tab_iter_seek(scan, BASE_BYTES_EMPTY);
    for (uint64_t number = 0; number < KEYS; number++) {
        uint8_t key[8];
        base_put_be64(key, number);
        tab_iter_seek(seek, base_bytes(key, sizeof(key)));
        wrong += seek->valid != scan->valid || (seek->valid && seek->key.data != scan->key.data);
        bool found = scan->valid && base_get_be64(scan->key.data) == number;
        wrong += found != model[number] ||
                 (found && !base_bytes_eq(scan->value, base_bytes(key, number % 9)));
        if (found)
            tab_iter_next(scan);
    }
    cr_assert(wrong == 0 && !scan->valid);
    tab_iter_free(scan);
    tab_iter_free(seek);
}

Test(memtable, runs_of_any_stride_agree_with_a_model)
{
    static const uint64_t strides[] = { 0, 1, 2, 17, 400, 7001, KEYS - 1 };
    static bool model[KEYS];
    struct tab_memtable *memtable = tab_memtable_new();
    for (uint64_t run = 1; run <= RUNS; run++) {
        for (uint64_t i = 0; i < run % 100; i++) {
            uint64_t number = (base_hash(&run, sizeof(run), 0) + i * strides[run % 7]) % KEYS;
            uint8_t key[8];
            base_put_be64(key, number);
            tab_memtable_put(memtable, base_bytes(key, sizeof(key)), base_bytes(key, number % 9));
            model[number] = true;
        }
        if (run % 50 == 0)
            check(memtable, model);
    }
    tab_memtable_unref(memtable);
}

Test(memtable, a_mark_has_the_oldest_cell_of_its_prefix)
{
    const struct base_bytes rows[] = { BASE_BYTES_LIT("a\0"), BASE_BYTES_LIT("ab\0"),
                                       BASE_BYTES_LIT("a") /* has no prefix */ };
    const struct {
        size_t row;
        int64_t time_us, oldest_us[2];
    } steps[] = { { 0, 50, { 50, 0 } },  { 0, 60, { 50, 0 } },  { 0, 49, { 49, 0 } },
                  { 2, 10, { 49, 0 } },  { 1, 70, { 49, 70 } }, { 0, 80, { 49, 70 } },
                  { 1, 60, { 49, 60 } }, { 1, 0, { 49, 1 } } };
    struct tab_memtable *memtable = tab_memtable_new();
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        struct base_buf key = { 0 };
        tab_key_put_cell(&key, rows[steps[i].row], BASE_BYTES_LIT("f"), 1, BASE_BYTES_EMPTY,
                         steps[i].time_us, i);
        tab_memtable_mark(memtable, base_buf_bytes(&key));
        base_buf_free(&key);
        for (size_t row = 0; row < 2; row++)
            cr_assert_eq(tab_mark_find(tab_memtable_marks(memtable), rows[row])->unmerged_us,
                         steps[i].oldest_us[row], "step %zu", i);
    }
    tab_memtable_unref(memtable);
}

/* A merge of many sources shows each entry once and in order, however many of them hold it. */
Test(memtable, many_are_merged)
{
    enum { SOURCES = 13, KEYS = 2000 };
    struct tab_iter *sources[SOURCES];
    uint8_t key[8];
    for (uint64_t source = 0; source < SOURCES; source++) {
        struct tab_memtable *part = tab_memtable_new();
        for (uint64_t i = 0; i < KEYS; i++) {
            base_put_be64(key, i);
            if (base_hash(key, 8, SOURCES) % SOURCES == source ||
                base_hash(key, 8, source) % 30 == 0)
                tab_memtable_put(part, base_bytes(key, 8), BASE_BYTES_EMPTY);
        }
        sources[source] = tab_memtable_iter(part);
        tab_memtable_unref(part);
    }
    struct tab_merge *merge = tab_merge_new(sources, SOURCES);
    uint64_t count = 0;
    for (tab_merge_seek(merge, BASE_BYTES_EMPTY); tab_merge_at(merge); tab_merge_next(merge))
        cr_assert_eq(base_get_be64(tab_merge_at(merge)->key.data), count++);
    cr_assert_eq(count, KEYS);
    tab_merge_free(merge);
}

/* A backward skip finds the same entry as single steps do, even after puts that the cursor's last
 * search has not seen. A key is a place and a sequence number. */
Test(memtable, a_backward_skip_passes_only_older_entries)
{
    enum { PLACES = 3000, SKIPS_A_PUT = 3 };
    static uint64_t seq_at[PLACES];
    struct tab_memtable *memtable = tab_memtable_new();
    struct tab_iter *iter = tab_memtable_iter(memtable);
    uint8_t key[16], floor[8];
    for (uint64_t seq = 1, dice = 0; seq <= PLACES; seq++) {
        uint64_t put = seq < PLACES / 2 ? 2 * seq : base_hash(&seq, sizeof(seq), 1) % PLACES;
        base_put_be64(key, put);
        tab_key_set_seq(key, sizeof(key), seq);
        if (!seq_at[put]) {
            tab_memtable_put(memtable, base_bytes(key, sizeof(key)), BASE_BYTES_EMPTY);
            seq_at[put] = seq;
        }
        for (int i = 0; i < SKIPS_A_PUT; i++) {
            dice = base_hash(&dice, sizeof(dice), 2);
            int place = (int)(dice % PLACES), lowest = (int)(dice / PLACES % PLACES) - PLACES / 2;
            uint64_t least_seq = seq + 1 - (dice >> 40) % seq / (dice >> 60 ? 100 : 1);
            base_put_be64(key, (uint64_t)place + 1);
            base_put_be64(floor, (uint64_t)lowest);
            tab_iter_seek_before(iter, base_bytes(key, 8));
            if (iter->valid)
                iter->ops->skip_older_backwards(iter, least_seq,
                                                base_bytes(floor, lowest > 0 ? 8 : 0));
            while (place >= 0 && (!seq_at[place] || (place >= lowest && seq_at[place] < least_seq)))
                place--;
            cr_assert_eq(iter->valid ? (int)base_get_be64(iter->key.data) : -1, place);
        }
    }
    tab_iter_free(iter);
    tab_memtable_unref(memtable);
}
