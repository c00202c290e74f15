/* Which files are merged is decided by their sizes and their overlap, and keeps both the number of
 * files and the rewriting small. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/proto.h"
#include "engine/compaction.h"
#include "engine/sublevels.h"
#include "test.h"

static struct tab_pick pick(const uint64_t *megabytes, size_t count, bool major, size_t *picked)
{
    struct tab_pick_file files[64];
    for (size_t i = 0; i < count; i++)
        files[i] = (struct tab_pick_file){ megabytes[i] << 20, 1000, 0 };
    return tab_compaction_pick(files, count, major ? TAB_PICK_MAJOR : TAB_PICK_USUAL, picked);
}

/* Nothing is rewritten without need; four alike are merged; a large one is left alone by small
 * ones; all only when wanted. */
Test(compaction, picks)
{
    static const struct {
        uint64_t sizes[16];
        size_t count, merged;
        bool want_major, major;
    } cases[] = {
        { { 0 }, 0, 0, false, false },
        { { 10, 10, 10 }, 3, 0, false, false },
        { { 10, 10, 10, 10 }, 4, 4, false, true },
        { { 1000, 10, 11, 12, 9 }, 5, 4, false, false },
        { { 1, 4, 16, 64, 256, 1024 }, 6, 0, false, false },
        { { 100, 1, 1, 1, 1, 1, 100, 100, 100 }, 9, 5, false, false },
        { { 1000, 10 }, 2, 2, true, true },
        { { 1, 3, 9, 27, 81, 243, 729, 2187, 6561, 19683, 59049, 177147, 531441, 1594323 },
          14,
          3,
          false,
          false },
    };
    for (size_t c = 0; c < sizeof(cases) / sizeof(cases[0]); c++) {
        size_t picked[64];
        struct tab_pick got = pick(cases[c].sizes, cases[c].count, cases[c].want_major, picked);
        cr_assert_eq(got.count, cases[c].merged, "case %zu: %zu files, not %zu", c, got.count,
                     cases[c].merged);
        cr_assert_eq(got.major, cases[c].major, "case %zu", c);
        for (size_t i = 1; i < got.count; i++)
            cr_assert(picked[i - 1] < picked[i], "case %zu: not ascending", c);
    }
}

/* A tablet full of deletions is cleaned though its sizes ask for nothing. */
Test(compaction, deletions_ask_for_a_major_one)
{
    struct tab_pick_file files[2] = { { 1 << 20, 100, 40 }, { 100 << 20, 10, 0 } };
    size_t picked[2];
    struct tab_pick got = tab_compaction_pick(files, 2, TAB_PICK_USUAL, picked);
    cr_assert_eq(got.count, 2);
    cr_assert(got.major);
}

/* How often each byte is rewritten. */
static double rewrites(int flushes, enum tab_pick_mode mode)
{
    struct tab_pick_file files[64];
    size_t count = 0, most = 0;
    uint64_t rewritten = 0;
    for (int flush = 0; flush < flushes; flush++) {
        files[count++] = (struct tab_pick_file){ 8 << 20, 1000, 0 };
        for (;;) {
            size_t picked[64];
            struct tab_pick got = tab_compaction_pick(files, count, mode, picked);
            if (got.count == 0)
                break;
            uint64_t sum = 0;
            for (size_t i = got.count; i-- > 0;) {
                sum += files[picked[i]].bytes;
                files[picked[i]] = files[--count];
            }
            files[count++] = (struct tab_pick_file){ sum, 1000, 0 };
            rewritten += sum;
        }
        most = count > most ? count : most;
    }
    cr_assert(most <= 16, "%zu files at once", most);
    return (double)rewritten / flushes / (8 << 20);
}

/* A thousand flushes of one size leave few files, and write each byte about log(n) times. */
Test(compaction, stays_small_over_many_flushes)
{
    cr_assert_lt(rewrites(1000, TAB_PICK_USUAL), 10);
    cr_assert_lt(rewrites(1000, TAB_PICK_LAZY), 10);
}

Test(compaction, lazy_picks_halve_the_rewriting_between_two_splits)
{
    cr_assert_leq(2 * rewrites(60, TAB_PICK_LAZY), rewrites(60, TAB_PICK_USUAL) + 0.25);
    cr_assert_leq(rewrites(60, TAB_PICK_LAZY), 1);
}

Test(compaction, files_of_different_groups_stay_apart)
{
    struct tab_pick_file files[7];
    size_t picked[7];
    for (uint32_t i = 0; i < 7; i++)
        files[i] = (struct tab_pick_file){ 8 << 20, 1000, .group = i % 2 };
    cr_assert_eq(tab_compaction_pick(files, 6, TAB_PICK_USUAL, picked).count, 0);
    struct tab_pick pick = tab_compaction_pick(files, 7, TAB_PICK_USUAL, picked);
    cr_assert(pick.count == 4 && !pick.major && picked[1] == 2 && picked[3] == 6);
    struct tab_shape shape = tab_compaction_shape(files, 2);
    cr_assert(shape.depth == 1 && shape.base_bytes == shape.bytes);
}

Test(compaction, closed_files_are_merged_only_when_there_are_too_many)
{
    struct tab_pick_file files[TAB_PICK_FILES_MAX + 1];
    size_t picked[TAB_PICK_FILES_MAX + 1];
    for (size_t i = 0; i <= TAB_PICK_FILES_MAX; i++)
        files[i] = (struct tab_pick_file){ 8 << 20, 1000, .closed = i != 5 && i != 7 };
    cr_assert_eq(tab_compaction_pick(files, TAB_PICK_FILES_MAX, TAB_PICK_USUAL, picked).count, 0);
    struct tab_pick pick =
        tab_compaction_pick(files, TAB_PICK_FILES_MAX + 1, TAB_PICK_USUAL, picked);
    cr_assert(pick.count == 2 && picked[0] == 5 && picked[1] == 7);
}

/* ---- sublevels ---- */

static struct {
    struct base_arena arena;
    Strata__Tablet__V1__SstableMeta metas[TAB_FILES_MAX];
    struct tab_pick_file files[TAB_FILES_MAX];
    size_t count;
} tablet;

static Strata__Tablet__V1__SstableMeta *add_file(int first, int last, uint64_t bytes)
{
    Strata__Tablet__V1__SstableMeta *meta = &tablet.metas[tablet.count++];
    *meta = (Strata__Tablet__V1__SstableMeta){
        .length = bytes,
        .first_row = ch_data_str(base_arena_printf(&tablet.arena, "%06d", first)),
        .last_row = ch_data_str(base_arena_printf(&tablet.arena, "%06d", last))
    };
    return meta;
}

static struct tab_shape find_sublevels(void)
{
    const Strata__Tablet__V1__SstableMeta *metas[TAB_FILES_MAX];
    struct tab_sublevels sublevels;
    for (size_t i = 0; i < tablet.count; i++)
        metas[i] = &tablet.metas[i];
    tab_sublevels_find(metas, tablet.count, 1 << 20, &sublevels);
    for (size_t i = 0; i < tablet.count; i++)
        tablet.files[i] = (struct tab_pick_file){ metas[i]->length, 1000, .group = metas[i]->group,
                                                  .sublevel = sublevels.of_file[i] };
    return tab_compaction_shape(tablet.files, tablet.count);
}

static struct tab_pick pick_usual(size_t *picked)
{
    find_sublevels();
    return tab_compaction_pick(tablet.files, tablet.count, TAB_PICK_USUAL, picked);
}

/* Files side by side count as one large file, so small ones above them are merged without them. */
Test(compaction, files_that_do_not_overlap_are_not_merged)
{
    size_t picked[TAB_FILES_MAX];
    for (int i = 0; i < 20; i++)
        add_file(10 * i, 10 * i + 9, 4 << 20);
    struct tab_shape shape = find_sublevels();
    cr_assert(shape.depth == 1 && shape.files == 20 && shape.upper_bytes == 0);
    cr_assert_eq(pick_usual(picked).count, 0);

    for (int i = 0; i < TAB_PICK_RUN; i++)
        add_file(0, 199, 4 << 20);
    struct tab_pick pick = pick_usual(picked);
    cr_assert(pick.count == TAB_PICK_RUN && picked[0] == 20 && !pick.major);
    pick = tab_compaction_pick(tablet.files, tablet.count, TAB_PICK_MAJOR, picked);
    cr_assert(pick.count == tablet.count && pick.major);
    base_arena_free(&tablet.arena);
}

Test(compaction, files_that_share_a_row_or_are_small_stay_apart)
{
    add_file(0, 10, 4 << 20);
    add_file(10, 20, 4 << 20);
    cr_assert_eq(find_sublevels().depth, 2);
    add_file(30, 40, 1000);
    cr_assert_eq(find_sublevels().depth, 3);
    add_file(50, 60, 4 << 20)->foreign_bytes = (4 << 20) - 1000;
    cr_assert_eq(find_sublevels().depth, 4);
    add_file(70, 80, 4 << 20)->group = 1;
    find_sublevels();
    cr_assert_eq(tablet.files[4].sublevel, 0);
    base_arena_free(&tablet.arena);
}

/* A tablet that never splits must still stay below its limit of 64 files. */
Test(compaction, endless_ascending_files_stay_few)
{
    size_t picked[TAB_FILES_MAX];
    for (int flush = 0; flush < 2000; flush++) {
        add_file(10 * flush, 10 * flush + 9, 4 << 20);
        for (struct tab_pick pick; (pick = pick_usual(picked)).count;) {
            int first = INT32_MAX, last = 0;
            uint64_t bytes = 0;
            for (size_t i = pick.count; i-- > 0;) {
                Strata__Tablet__V1__SstableMeta *meta = &tablet.metas[picked[i]];
                first = MIN(first, (int)strtol((char *)meta->first_row.data, NULL, 10));
                last = MAX(last, (int)strtol((char *)meta->last_row.data, NULL, 10));
                bytes += meta->length;
                memmove(meta, meta + 1, (--tablet.count - picked[i]) * sizeof(*meta));
            }
            add_file(first, last, bytes);
        }
        cr_assert_leq(tablet.count, TAB_JOINED_MAX + TAB_PICK_FILES_MAX);
    }
    base_arena_free(&tablet.arena);
}
