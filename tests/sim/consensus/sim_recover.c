/* A group can be made anew from one member's store (consensus/recover.h). It has all that can be
 * read there, a power cut leaves the old store or the new one, and old members stay out. */
#include <inttypes.h>
#include <stdio.h>

#include "chassis/rpc_client.h"
#include "consensus/recover.h"
#include "group_world.h"
#include "ok.h"
#include "seeds.h"
#include "strata/consensus/v1/consensus.strata.h"

#define DIR "data/log"
#define SEGMENT(n) DIR "/segment-0000000000000000000" #n

enum { ENTRY_BYTES = 3000, ENTRIES = 40, SNAPSHOT_AT = 10 };

static struct bed {
    struct ch_sim *sim;
    struct ch_sim_node *node;
    struct con_survey survey;
    const char *self;
    bool adds_command, shared, done;
    uint64_t snapshot_at, loaded, member;
    enum base_code code;
} bed;

/* ---- one store ---- */

static struct base_bytes data_of(uint64_t index)
{
    static uint8_t data[2 * ENTRIES][ENTRY_BYTES];

    return base_bytes(memset(data[index], (int)index, ENTRY_BYTES), ENTRY_BYTES);
}

static struct base_status on_snapshot(void *self, uint64_t index, uint64_t term,
                                      const struct con_config *config, struct base_bytes state)
{
    cr_assert(base_bytes_eq(state, data_of(index)));
    bed.loaded = index;
    return BASE_STATUS_OK;
}

static struct base_status on_vote(void *self, uint64_t term, uint64_t vote)
{
    return BASE_STATUS_OK;
}

static struct base_status on_entry(void *self, const struct con_entry *entry)
{
    cr_assert_eq(entry->index, ++bed.loaded);
    cr_assert(con_generation(entry->term) || base_bytes_eq(entry->data, data_of(entry->index)));
    return BASE_STATUS_OK;
}

static const struct con_store_visitor visitor = { on_snapshot, on_vote, on_entry };

/* Writes each entry in a batch of its own. */
static CH_WAITS void store_fill(const struct con_store *store, uint64_t count)
{
    struct con_config config = { .count = 2, .members = { { .id = 1 }, { .id = 2 } } };

    OK(store->load(store->self, &visitor));
    for (uint64_t index = 1; index <= count; index++) {
        struct con_entry entry = { index, 1, .data = data_of(index) };

        OK(store->write(store->self,
                        &(struct con_store_write){ .entries = &entry, .entry_count = 1 }));
    }
    if (bed.snapshot_at)
        OK(store->snapshot_save(store->self, bed.snapshot_at, 1, &config, data_of(bed.snapshot_at),
                                0));
}

static void neighbour_fiber(void *store)
{
    CH_FIBER_ENTRY();
    store_fill(store, ENTRIES + 5); /* a store that writes alone bypasses the journal */
}

static void store_fiber(void *store)
{
    CH_FIBER_ENTRY();
    store_fill(store, ENTRIES);
}

/* With a neighbour, the newest batches are only in the journal. It runs until the power is cut. */
static int fill_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct con_journal *journal;
    struct con_store store, neighbour;
    struct ch_gate gate;

    OK(con_journal_open(env, "data", 0, &journal));
    if (bed.shared) {
        OK(con_store_shared_open(journal, DIR, &store));
        OK(con_store_shared_open(journal, "data/other", &neighbour));
    } else {
        OK(con_store_local_open(env, DIR, &store));
        OK(con_store_local_open(env, "data/other", &neighbour));
    }
    ch_gate_init(&gate, env, "stores");
    OK(ch_gate_spawn(&gate, "neighbour", neighbour_fiber, &neighbour));
    OK(ch_gate_spawn(&gate, "store", store_fiber, &store));
    ch_gate_close(&gate);
    ch_gate_join_always(&gate);
    bed.member = store.member;
    bed.done = true;
    (void)ch_sleep_until(env, CH_NEVER);
    store.close(store.self);
    neighbour.close(neighbour.self);
    con_journal_close(journal);
    return 0;
}

static int survey_main(struct ch_env *env, void *dir)
{
    CH_FIBER_ENTRY();
    con_survey_free(&bed.survey);
    bed.code = base_status_drop(con_survey(env, dir ? dir : DIR, &bed.survey));
    bed.done = true;
    return 0;
}

static int recover_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct base_bytes command = base_bytes_str("the owner's");
    struct con_recovery how = { bed.self, &command, bed.adds_command };

    con_survey_free(&bed.survey);
    bed.code = base_status_drop(con_survey(env, DIR, &bed.survey));
    if (bed.code == BASE_OK)
        bed.code = base_status_drop(con_recover(env, DIR, &bed.survey, &how, NULL));
    bed.done = true;
    return 0;
}

static int wipe_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    OK(con_recover_wipe(env, DIR));
    bed.done = true;
    return 0;
}

/* Opens the store as a member does, and sets it aside if it is damaged. */
static int load_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct con_journal *journal = NULL;
    struct con_store store;

    bed.loaded = 0;
    bed.code = base_status_drop(con_journal_open(env, "data", 0, &journal));
    if (bed.code == BASE_OK)
        bed.code = base_status_drop(con_store_shared_open(journal, DIR, &store));
    if (bed.code == BASE_OK) {
        bed.code = base_status_drop(store.load(store.self, &visitor));
        bed.member = store.member;
        store.close(store.self);
    }
    if (bed.code == BASE_DATA_LOSS)
        OK(con_store_local_set_aside(env, DIR));
    con_journal_close(journal);
    bed.done = true;
    return 0;
}

static bool is_over(void *steps)
{
    return bed.done || --*(int64_t *)steps == 0;
}

/* Runs to the end, or for so many steps, and then ends the process. Returns whether it was done. */
static bool run_for(ch_main_fn *main_fn, const char *arg, int64_t steps, bool power_cut)
{
    bed.done = false;
    ch_sim_start(bed.node, main_fn, (void *)arg);
    cr_assert(ch_sim_run(bed.sim, is_over, &steps, ch_sim_now(bed.sim) + 100 * CH_S));
    bool done = bed.done;

    if (ch_sim_running(bed.node))
        (power_cut ? ch_sim_crash : ch_sim_kill)(bed.node);
    return done;
}

static void run(ch_main_fn *main_fn)
{
    run_for(main_fn, NULL, 0, true);
}

static void bed_begin(uint64_t seed, uint64_t snapshot_at, bool shared)
{
    bed = (struct bed){
        .sim = ch_sim_new(seed), .snapshot_at = snapshot_at, .shared = shared, .adds_command = true
    };
    bed.node = ch_sim_node(bed.sim, "node", "10.0.0.1");
    run(fill_main);
}

static void bed_end(void)
{
    con_survey_free(&bed.survey);
    ch_sim_free(bed.sim);
}

/* The survey finds so much, changes nothing, and a recovery makes a sound store of it. */
static void survives(uint64_t last, bool damaged)
{
    uint64_t used = ch_sim_disk_used(bed.node);

    run(survey_main);
    cr_assert_eq(bed.survey.last, last, "%" PRIu64 " survive, not %" PRIu64, bed.survey.last, last);
    cr_assert_eq(bed.survey.damage != NULL, damaged);
    cr_assert_eq(ch_sim_disk_used(bed.node), used);
    run(recover_main);
    cr_assert_eq(bed.code, BASE_OK);
    run(load_main);
    cr_assert(bed.code == BASE_OK && bed.loaded == last + 2);
    bed_end();
}

Test(sim_recover, a_power_cut_or_kill_at_every_step_leaves_the_old_store_or_the_new)
{
    int old = 0, new = 0;
    int64_t step = 1;

    for (bool through = false; !through; step++) {
        for (int variant = 0; variant < 4; variant++) {
            bed_begin(ch_sim_seed(seeds_first(1) + (uint64_t)(step * 4 + variant)), SNAPSHOT_AT,
                      variant & 1);
            uint64_t member = bed.member;

            through = run_for(recover_main, NULL, step, variant & 2);
            run_for(load_main, NULL, 1 + step * 7 % 60, true); /* the next start is cut too */
            run(load_main);
            cr_assert_eq(bed.code, BASE_OK, "step %" PRId64, step);
            cr_assert_eq(bed.loaded, bed.member == member ? ENTRIES : ENTRIES + 2);
            cr_assert(!through || bed.member != member);
            *(bed.member == member ? &old : &new) += 1;
            if (bed.member != member && !bed.shared) { /* the old files are kept */
                run_for(survey_main, DIR "/replaced-1", 0, true);
                cr_assert(bed.survey.member == member && bed.survey.last == ENTRIES);
            }
            survives(bed.loaded, false);
        }
    }
    printf("%" PRId64 " steps: %d old stores, %d new ones\n", step - 1, old, new);
    cr_assert(old > 20 && new > 20);
}

/* One wrong byte would be corrected. */
static void flip_two(const char *file, uint64_t offset)
{
    ch_sim_disk_flip(bed.node, file, offset, 4);
    ch_sim_disk_flip(bed.node, file, offset + 1, 4);
}

/* An entry's batch has 7 sectors, and the first segment has 18 of them after its head. */
static void flip_entry(uint64_t index)
{
    flip_two(SEGMENT(1), 512 + (index - 1) * 7 * 512 + 600);
}

Test(sim_recover, a_damaged_segment_keeps_the_entries_before_the_damage)
{
    for (int set_aside = 0; set_aside < 2; set_aside++) {
        bed_begin(1, SNAPSHOT_AT, false);
        flip_entry(15);
        for (int i = 0; i < 2 * set_aside; i++)
            run(load_main);
        run(survey_main);
        cr_assert_eq(bed.survey.stranded_count, ENTRIES - 15);
        cr_assert(!bed.survey.corrected && strstr(bed.survey.damage, "a gap follows entry 14"));
        cr_assert_str_eq(bed.survey.source, set_aside ? DIR "/damaged-1" : DIR);
        survives(14, true);
    }
}

Test(sim_recover, only_a_recovery_corrects_one_wrong_byte)
{
    static const uint64_t bytes[] = { 0, 5, 9, 20, 300, 511 };

    for (size_t i = 0; i < sizeof(bytes) / sizeof(bytes[0]); i++) {
        bed_begin(1, 0, false);
        ch_sim_disk_flip(bed.node, SEGMENT(1), UINT64_C(8) * 512 + bytes[i], 0xa7);
        run(load_main);
        cr_assert_eq(bed.code, BASE_DATA_LOSS);
        run(survey_main);
        cr_assert(bed.survey.corrected);
        survives(ENTRIES, true);
    }
}

Test(sim_recover, a_recovery_corrects_one_wrong_byte_of_a_snapshot)
{
    static const uint64_t bytes[] = { 9, 24, 4095, 4096, 4099, 4104, 5000 };

    for (size_t i = 0; i < sizeof(bytes) / sizeof(bytes[0]); i++) {
        bed_begin(1, SNAPSHOT_AT, false);
        ch_sim_disk_flip(bed.node, DIR "/snapshot-00000000000000000010", bytes[i], 0xa7);
        run(survey_main);
        cr_assert(bed.survey.corrected && bed.survey.snapshot_index == SNAPSHOT_AT);
        survives(ENTRIES, true);
    }
}

Test(sim_recover, damage_that_the_snapshot_covers_costs_nothing)
{
    for (uint64_t index = 1; index <= SNAPSHOT_AT; index += SNAPSHOT_AT - 1) {
        bed_begin(1, SNAPSHOT_AT, false);
        flip_entry(index);
        survives(ENTRIES, true);
    }
}

Test(sim_recover, a_damaged_id_or_segment_head_costs_nothing)
{
    const char *files[] = { DIR "/ID", SEGMENT(1), SEGMENT(2) };

    for (size_t i = 0; i < 3; i++) {
        bed_begin(1, SNAPSHOT_AT, false);
        flip_two(files[i], 10);
        survives(ENTRIES, true);
    }
}

Test(sim_recover, a_damaged_snapshot_costs_nothing_while_the_log_has_all_entries)
{
    for (int whole = 0; whole < 2; whole++) {
        bed_begin(1, SNAPSHOT_AT, false);
        flip_two(DIR "/snapshot-00000000000000000010", 5000);
        if (!whole)
            flip_entry(1);
        survives(whole ? ENTRIES : 0, true);
    }
}

Test(sim_recover, the_journal_gives_the_newest_batches_even_when_it_is_damaged)
{
    /* Its first batches are in their segments by now. Its later ones are not. */
    for (int variant = 0; variant < 3; variant++) {
        bed_begin(1, 0, true);
        if (variant)
            flip_two("data/journal/segment-00000000000000000001", 600);
        for (int i = 0; i < 2 && variant == 2; i++) /* sets the journal and the store aside */
            run(load_main);
        survives(ENTRIES, variant);
    }
    bed_begin(1, 0, true);
    for (uint64_t at = 0; at < 20000; at += 512)
        flip_two("data/journal/segment-00000000000000000003", at);
    run(survey_main);
    cr_assert(bed.survey.last > 18 && bed.survey.last < ENTRIES, "%" PRIu64, bed.survey.last);
    survives(bed.survey.last, true);
}

Test(sim_recover, any_damage_leaves_a_beginning_of_the_log)
{
    static const char *const files[] = {
        DIR "/ID",         SEGMENT(1),
        SEGMENT(2),        DIR "/snapshot-00000000000000000010",
        "data/journal/ID", "data/journal/segment-00000000000000000002"
    };

    FOR_SEEDS (seed, 1, 100) {
        bed_begin(seed, SNAPSHOT_AT, seed % 2);
        for (uint64_t flips = 1 + seed % 4; flips > 0; flips--) {
            const char *file = files[ch_sim_random(bed.sim) % 6];
            struct base_buf bytes = { 0 };

            if (ch_sim_disk_peek(bed.node, file, &bytes))
                ch_sim_disk_flip(bed.node, file, ch_sim_random(bed.sim) % bytes.len, 0x5a);
            base_buf_free(&bytes);
        }
        run(survey_main);
        cr_assert(bed.survey.damage || bed.survey.last == ENTRIES);
        survives(bed.survey.last, bed.survey.damage); /* its load checks each entry */
    }
}

/* A follower's entries 4 and 5 are replaced by those of term 2, and then entry 6 follows. */
static int rewrite_main(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct con_config config = { .count = 2, .members = { { .id = 1 }, { .id = 2 } } };
    struct con_entry entries[] = { { 1, 1 }, { 2, 1 }, { 3, 1 }, { 4, 1 },
                                   { 5, 1 }, { 4, 2 }, { 5, 2 }, { 6, 2 } };
    struct con_store store;

    OK(con_store_local_open(env, DIR, &store));
    OK(store.load(store.self, &visitor));
    OK(store.write(store.self, &(struct con_store_write){ .entries = entries, .entry_count = 5 }));
    OK(store.write(store.self,
                   &(struct con_store_write){ .entries = entries + 5, .entry_count = 2 }));
    OK(store.write(store.self,
                   &(struct con_store_write){ .entries = entries + 7, .entry_count = 1 }));
    OK(store.snapshot_save(store.self, 1, 1, &config, data_of(1), 0));
    store.close(store.self);
    bed.done = true;
    return 0;
}

Test(sim_recover, entries_of_two_leaders_are_not_joined_over_damage)
{
    bed_begin(1, 0, false);
    ch_sim_disk_lose(bed.node);
    run(rewrite_main);
    run(survey_main);
    cr_assert(bed.survey.last == 6 && bed.survey.entries[2].term == 2);
    flip_two(SEGMENT(1), 2 * 512 + 20);
    run(survey_main);
    cr_assert(bed.survey.last == 5 && bed.survey.last_term == 1 && bed.survey.stranded_count == 1);
    bed_end();
}

Test(sim_recover, nothing_becomes_an_empty_group)
{
    bed_begin(1, 0, false);
    ch_sim_disk_lose(bed.node);
    survives(0, false);
}

/* ---- groups ---- */

static void on_member(struct member *member, ch_main_fn *main_fn)
{
    bed = (struct bed){ .sim = member->world->sim, .node = member->node, .self = member->target };
    run(main_fn);
    cr_assert_eq(bed.code, BASE_OK);
}

static struct con_log_view view_of(const struct member *member)
{
    struct con_log_view view;

    con_log_look(member->log, &view);
    return view;
}

/* Member 0 falls behind. The others go on, through several elections, and then all stop. The world
 * forgets what member 0 lacks, and member 0 is recovered. */
static struct world *world_recovered(uint64_t seed)
{
    struct world *world = world_formed(seed, 3);
    struct member *survivor = &world->members[0];

    world_run(world, (ch_time)(seed % 4) * CH_S); /* with and without a snapshot */
    size_t had = survivor->list.count;

    member_crash(survivor);
    for (int i = 0; i < 3; i++) {
        world_goes_on(world, 5 * CH_S);
        member_crash(&world->members[1]);
        member_crash(&world->members[2]);
        if (i < 2) {
            member_start(&world->members[1]);
            member_start(&world->members[2]);
        }
    }
    on_member(survivor, recover_main);
    cr_assert_null(bed.survey.damage);
    con_survey_free(&bed.survey);
    world->forked = world->quiet = true;
    world->frontier = had;
    member_start(survivor);
    cr_assert(world_until(world, world_led, CH_S));
    for (uint64_t id = 1; id <= world->next_id; id++)
        world->fate[id] = world->place[id] <= had ? world->fate[id] : 0;
    world->quiet = false;
    world_goes_on(world, CH_S);
    return world;
}

static void wipe_and_end(struct world *world)
{
    for (int i = 1; i < 3; i++) {
        member_stop(&world->members[i]);
        on_member(&world->members[i], wipe_main);
    }
    world_end(world);
    world_free(world);
}

Test(sim_recover, an_old_member_with_a_longer_log_is_refused_until_it_is_wiped)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct world *world = world_recovered(seed);
        struct member *survivor = &world->members[0];
        uint64_t term = survivor->led;

        for (int i = 1; i < 3; i++) {
            member_start(&world->members[i]);
            world_run(world, 3 * CH_S);
            cr_assert(view_of(&world->members[i]).replaced);
        }
        world_goes_on(world, CH_S);
        cr_assert(survivor->led == term && view_of(survivor).count == 1);
        cr_assert(!world->members[1].led && !world->members[2].led);
        wipe_and_end(world);
    }
}

Test(sim_recover, two_old_members_that_form_their_majority_do_not_disturb_the_new_group)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct world *world = world_recovered(seed);
        struct member *survivor = &world->members[0], *old = &world->members[1];
        uint64_t term = survivor->led;

        world->quiet = true; /* no client of the old group gets an answer */
        world_run(world, CH_S);
        uint64_t frontier = world->frontier, last = view_of(survivor).last;

        world->frontier = 0;
        for (int i = 0; i < 2; i++) {
            ch_sim_net_cut(world->sim, old[i].host, survivor->host, true);
            member_start(&old[i]);
        }
        world_run(world, 5 * CH_S);
        cr_assert(old[0].led || old[1].led);
        ch_sim_net_heal(world->sim);
        world_run(world, 5 * CH_S);
        cr_assert(survivor->led == term && view_of(survivor).count == 1);
        cr_assert_eq(view_of(survivor).last, last);
        member_crash(&old[0]);
        member_crash(&old[1]);
        world->frontier = frontier;
        world->quiet = false;
        world_start(world);
        wipe_and_end(world);
    }
}

Test(sim_recover, a_recovered_group_can_be_recovered_again)
{
    struct world *world = world_recovered(2);
    struct member *second = &world->members[1];

    member_lose(second);
    member_lose(&world->members[2]);
    world_end(world);
    uint64_t term = view_of(second).term;

    for (int i = 0; i < 3; i++)
        member_crash(&world->members[i]);
    on_member(second, recover_main);
    con_survey_free(&bed.survey);
    member_start(second);
    member_start(&world->members[0]);
    world_run(world, 3 * CH_S);
    cr_assert(con_generation(second->led) > con_generation(term) && second->led << 32 > term << 32);
    cr_assert(view_of(&world->members[0]).replaced);
    member_stop(&world->members[0]);
    member_lose(&world->members[0]);
    member_lose(&world->members[2]);
    world_end(world);
    world_free(world);
}
