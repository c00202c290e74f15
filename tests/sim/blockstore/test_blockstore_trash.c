/* When disks fill up, deleted files are freed early, but only after a notice, and never those that
 * a recovery from a lagging machine needs. Writers hear whether the missing room returns. */
#include "chassis/version.h"
#include "file_bed.h"
#include "ok.h"

enum { RESERVE = 4 << 20, FILE_BYTES = 400000, KEEP_S = 60 };

static struct blk_space space;

static ch_time soon(void)
{
    return ch_in(ch_fiber_env(), 10 * CH_S);
}

static void restart_with(struct blk_cluster_node *node, const char *key, const char *value)
{
    ch_sim_crash(node->node);
    blk_cluster_node_set(node, key, value);
    blk_cluster_node_start(node);
}

static void begin(size_t masters, uint32_t level)
{
    bed_begin(ch_sim_seed(1), masters, 3);
    bed_pass(4 * CH_S);
    for (size_t i = 0; i < masters; i++) {
        bed.cluster.masters[i].level = level;
        restart_with(&bed.cluster.masters[i], "trash-keep", "60s");
    }
    for (size_t i = 0; i < bed.cluster.server_count; i++) {
        blk_cluster_node_set(&bed.cluster.servers[i], "space-reserve-percent", "50");
        restart_with(&bed.cluster.servers[i], "space-reserve-bytes", "4MiB");
    }
    bed_connect();
}

/* Other files take all but so many bytes of each disk. */
static void leave_free(uint64_t bytes)
{
    for (size_t i = 0; i < bed.cluster.server_count; i++) {
        struct ch_sim_node *node = bed.cluster.servers[i].node;

        ch_sim_disk_limit(node, ch_sim_disk_used(node) + bytes);
    }
}

static void delete_main(void *file)
{
    CH_FIBER_ENTRY();
    OK(blk_delete(bed.client, ((struct bed_file *)file)->path, soon()));
}

static void space_main(void *unused)
{
    CH_FIBER_ENTRY();
    OK(blk_space(bed.client, soon(), &bed.arena, &space));
}

/* Returns after how many seconds the trash has no more than so many files. */
static int seconds_until_trash_has(uint64_t files)
{
    int seconds = 0;

    for (; bed_status()->trash_files > files; seconds++) {
        cr_assert_lt(seconds, 2 * KEEP_S);
        bed_pass(CH_S);
    }
    return seconds;
}

#define ASSERT_ABOUT(seconds, wanted) \
    cr_assert((seconds) >= (wanted) && (seconds) <= (wanted) + 2, "after %d s", seconds)

Test(trash, goes_early_only_from_disks_that_are_about_to_be_full)
{
    static const struct {
        uint32_t level;
        uint64_t bytes_free;
        bool has_notice;
        int kept_s;
    } cases[] = {
        { .level = 8, .bytes_free = 5 * RESERVE, .has_notice = false, .kept_s = KEEP_S },
        { .level = 8, .bytes_free = 3 * RESERVE, .has_notice = true, .kept_s = KEEP_S },
        { .level = 8, .bytes_free = RESERVE * 3 / 2, .has_notice = true, .kept_s = 10 },
        { .level = 7, .bytes_free = RESERVE * 3 / 2, .has_notice = false, .kept_s = KEEP_S },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        begin(1, cases[i].level);
        struct bed_file *file = bed_write(FILE_BYTES);

        leave_free(cases[i].bytes_free);
        bed_pass(20 * CH_S);
        bed_do(space_main, nullptr);
        cr_assert(space.frees_early == cases[i].has_notice && !space.full, "case %zu", i);
        bed_do(delete_main, file);
        int kept_s = seconds_until_trash_has(0);

        ASSERT_ABOUT(kept_s, cases[i].kept_s);
        /* A tabletserver takes this code for a file that a merge has replaced, and reads again. */
        bed_pass(2 * CH_S);
        cr_assert_eq(bed_read(file, 0, 1000), CH_NEVER);
        cr_assert_eq(bed.read_code, BASE_NOT_FOUND);
        bed_end();
    }
}

/* The layer above did not hurry when it deleted this file, so the file's age is not enough. */
Test(trash, goes_early_only_after_the_notice_of_the_present_leader)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        begin(1, ch_program_level());
        bed_do(delete_main, bed_write(FILE_BYTES));
        bed_pass(15 * CH_S);
        leave_free(RESERVE * 3 / 2);
        if (restarts) {
            bed_pass(8 * CH_S);
            restart_with(&bed.cluster.masters[0], "trash-keep", "60s");
        }
        int kept_s = seconds_until_trash_has(0);

        ASSERT_ABOUT(kept_s, BLK_TRASH_KEEP_MIN_S);
        bed_end();
    }
}

/* The old file is deleted at the moment when the lag begins, so before the lag can be noticed. */
Test(trash, keeps_the_files_from_before_a_lag)
{
    for (int master_lags = 0; master_lags < 2; master_lags++) {
        begin(3, ch_program_level());
        struct bed_file *old = bed_write(1000);

        leave_free(RESERVE * 3 / 2);
        bed_pass(20 * CH_S);
        bed_do(delete_main, old);
        ch_sim_crash((master_lags ? &bed.cluster.masters[0] : &bed.cluster.servers[0])->node);
        ch_time deleted = ch_sim_now(bed.sim);

        bed_pass(5 * CH_S);
        bed_do(delete_main, bed_write(1000));
        cr_assert_lt(seconds_until_trash_has(1), 20, "the newer file goes early");
        seconds_until_trash_has(0);
        cr_assert_geq(ch_sim_now(bed.sim) - deleted, (KEEP_S - 1) * CH_S);
        bed_end();
    }
}

/* From the last deletion until the room is back, no answer tells anybody to delete data. The files
 * are purged one after the other, and the space of each shows as free only some time later. */
Test(trash, room_returns_if_deleted_files_take_enough_of_it)
{
    enum { FILES = 16, BYTES = 200000 };
    int answers = 0;

    begin(1, ch_program_level());
    for (int i = 0; i < FILES; i++)
        bed_write(BYTES);
    bed_pass(5 * CH_S);
    leave_free(RESERVE - FILES * BYTES + BYTES / 2);
    for (int i = 0; i < FILES; i++) {
        bed_pass(500 * CH_MS);
        bed_do(space_main, nullptr);
        cr_assert(space.full && strstr(space.full, "delete data") && !space.wait, "file %d", i);
        bed_do(delete_main, &bed.files[i]);
    }
    bed_pass(300 * CH_MS);
    for (bed_do(space_main, nullptr); space.full; bed_do(space_main, nullptr)) {
        cr_assert(space.wait && strstr(space.full, "deleted files"), "%s", space.full);
        cr_assert_lt(++answers, 1000);
        bed_pass(20 * CH_MS);
    }
    cr_assert_gt(answers, 400);
    bed_end();
}

/* Otherwise new blocks would lack the replica on that disk. A little trash holds nobody up. */
Test(trash, writers_wait_before_it_takes_one_disk_down_to_its_reserve)
{
    begin(1, ch_program_level());
    struct bed_file *small = bed_write(FILE_BYTES), *large = bed_write(RESERVE);
    struct ch_sim_node *node = bed.cluster.servers[0].node;

    bed_pass(5 * CH_S);
    ch_sim_disk_limit(node, ch_sim_disk_used(node) + RESERVE * 3 / 2 - FILE_BYTES / 2);
    bed_do(delete_main, small);
    bed_pass(2 * CH_S);
    bed_do(space_main, nullptr);
    cr_assert(!space.full && !space.wait);
    bed_do(delete_main, large);
    bed_pass(2 * CH_S);
    bed_do(space_main, nullptr);
    cr_assert(!space.full && space.wait);
    bed_pass(BLK_TRASH_KEEP_MIN_S * CH_S);
    bed_do(space_main, nullptr);
    cr_assert(!space.full && !space.wait);
    bed_end();
}
