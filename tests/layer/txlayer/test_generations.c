/* test_generations.c: txlayer/generations.h, on one shard, on several, and in several zones. */
#include <stdio.h>

#include "groups.h"
#include "txlayer/generations.h"

static const char *const fixed[] = { "--spread-commits=0", NULL };

/* `client` is the first, unless a test says otherwise. Each of the two has a cache of its own. */
static struct txn_client *plain, *first, *second;
static ch_fiber_fn *story;

static void with_clients(void *arg)
{
    CH_FIBER_ENTRY();
    size_t last = world->zone_count - 1;
    struct ch_naming *namings[] = { world_naming(world, 0), world_naming(world, last) };
    char targets[2][48];
    snprintf(targets[0], sizeof(targets[0]), "/%s/txserver", world->zones[0].name);
    snprintf(targets[1], sizeof(targets[1]), "/%s/txserver", world->zones[last].name);
    plain = client;
    first = txn_client_new(env(), &(struct txn_client_options){ namings[0], targets[0], true });
    second = txn_client_new(env(), &(struct txn_client_options){ namings[1], targets[1], true });
    client = first;
    story(NULL);
    client = plain;
    txn_client_free(first);
    txn_client_free(second);
    ch_naming_free(namings[0]);
    ch_naming_free(namings[1]);
}

static void tell(ch_fiber_fn *fn, size_t zones)
{
    story = fn;
    run_zones(with_clients, ch_sim_seed(1), zones, 3, fixed);
}

static CH_WAITS struct base_status replace(uint64_t staged, bool deleted)
{
    return txn_replace(second, "db", &(struct txn_replacement){ staged, deleted },
                       &(struct txn_commit){ 0 }, soon());
}

static CH_WAITS struct txn_generation generation(void)
{
    struct txn_generation now;
    OK(txn_generation_get(first, "db", 0, soon(), &now));
    return now;
}

static CH_WAITS struct base_status stage_row(uint64_t staged, const char *key)
{
    struct txn_write write = { .key.key = base_bytes_str(key), .value = BASE_BYTES_LIT("new") };
    return txn_stage_write(second, "db", staged, &write, 1, soon());
}

/* The first bytes of all keys that a client sees, in its order; a note is a dot. */
static CH_WAITS const char *initials(struct txn_client *of, bool descending)
{
    static char text[4000];
    struct base_arena arena = { 0 };
    struct txn_scan scan = { .descending = descending };
    size_t len = 0;
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        OK(txn_scan(of, "db", page.read_at, &scan, soon(), &arena, &page));
        for (size_t i = 0; i < page.count; i++)
            text[len++] = (char)(page.rows[i].key.data[0] > 1 ? page.rows[i].key.data[0]
                                                              : ".+"[page.rows[i].key.data[0]]);
    }
    text[len] = 0;
    base_arena_free(&arena);
    return text;
}

#define INITIALS(of, descending, expected)            \
    do {                                              \
        const char *seen = initials(of, descending);  \
        cr_assert_str_eq(seen, expected, "%s", seen); \
    } while (0)

static CH_WAITS bool collect(void)
{
    struct base_buf from = { 0 };
    bool staging;
    do
        OK(txn_generations_collect(second, "db", &from, soon(), &staging));
    while (from.len);
    base_buf_free(&from);
    return staging;
}

/* The first client never replaces, so each of its calls begins with a wrong guess. */
static void replacing(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t at;
    spread_abc();
    uint64_t before = set("*v=1 a=1 b=1 c=1");
    OK(commit(7, "a", before, "c2=1", &at));
    OK(replace(0, false));
    FAILS(BASE_ABORTED, commit(0, "a", before, "b=2", &at));
    SHOWS("a b *v", 0, "a= b= *v=");
    FAILS(BASE_ABORTED, commit(0, "a..c", before, "b=2", &at));
    OK(commit(7, "a", before, "c2=1", &at));
    cr_assert(was_repeated, "a commit from before keeps its outcome");

    uint64_t between = set("a=2 b1=2 b2=2 b3=2 c=2");
    OK(replace(0, false));
    SHOWS("..", 0, "");
    OK(replace(0, false));
    OK(commit(0, "", 0, "b=3", &at));
    SHOWS("..", before, "*v=1 a=1 b=1 c=1");
    SHOWS("b1..b9", between, "b1=2 b2=2 b3=2");
    SHOWS("a b", before, "a=1 b=1");
    SHOWS("..", 0, "b=3");

    uint64_t read = present();
    set("b5=3");
    FAILS(BASE_ABORTED, commit(0, "b..", read, "a=3", &at));
    OK(commit(0, "c..", read, "a=3", &at));
    cr_assert(!collect());
    INITIALS(plain, false, ".+++");
    restart();
    SHOWS("..", before, "*v=1 a=1 b=1 c=1");
    SHOWS("..", 0, "a=3 b=3 b5=3");
}

static void scanning_along(void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct txn_page page;
    const struct txn_mapping mapping = { .prefix = BASE_BYTES_LIT("c"), .skip = 1, .rows_max = 1 };
    const struct txn_scan scan = { .start = BASE_BYTES_LIT("b"),
                                   .end = BASE_BYTES_LIT("c"),
                                   .common = BASE_BYTES_LIT("*v"),
                                   .mapping = &mapping };
    for (int i = 0; i < 3; i++) {
        const char *value = base_arena_printf(&arena, "%d", i);
        set(base_arena_printf(&arena, "*v=%d b7=. c7=%d", i, i));
        OK(txn_scan(first, "db", 0, &scan, soon(), &arena, &page));
        cr_assert(page.mapped_count == 1 && base_bytes_eq_str(page.mapped[0].value, value));
        cr_assert(base_bytes_eq_str(page.common.value, value));
        OK(replace(0, false));
        OK(txn_scan(first, "db", 0, &scan, soon(), &arena, &page));
        cr_assert(!page.count && !page.common.found && !page.common.unread);
    }
    base_arena_free(&arena);
}

Test(generations, rows_that_come_with_a_scan_are_of_its_generation)
{
    tell(scanning_along, 1);
}

Test(generations, no_read_or_commit_mixes_two_generations)
{
    tell(replacing, 1);
}

Test(generations, nor_in_three_zones)
{
    tell(replacing, 3);
}

static void staging(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t given_up, staged, at;
    OK(txn_retention_set(first, "db", TXN_RETENTION_WEEK_S, soon()));
    set("a=old b=old");
    OK(txn_stage_for(second, "db", "", soon(), &given_up));
    OK(stage_row(given_up, "x"));
    OK(txn_stage_for(second, "db", "", soon(), &staged));
    FAILS(BASE_NOT_FOUND, stage_row(given_up, "y"));
    FAILS(BASE_NOT_FOUND, replace(given_up, false));
    uint64_t read = present();
    OK(stage_row(staged, "b"));
    OK(commit(0, "b", read, "c=old", &at));
    cr_assert(collect());
    INITIALS(first, false, ".abc");
    INITIALS(first, true, "cba.");
    OK(replace(staged, false));
    SHOWS("a..", 0, "b=new");
    INITIALS(first, true, "b.");

    OK(txn_stage_for(second, "db", "", soon(), &staged));
    OK(stage_row(staged, "z"));
    rest((TXN_STAGED_IDLE_S + 60) * CH_S);
    collect();
    FAILS(BASE_NOT_FOUND, replace(staged, false));
    cr_assert(!collect());
    INITIALS(plain, false, "..+");
    SHOWS("a..", at, "a=old b=old c=old");
}

Test(generations, staged_rows_appear_at_once_or_never)
{
    tell(staging, 1);
}

static void marking(void *arg)
{
    CH_FIBER_ENTRY();
    static char longest[TXN_KEY_MAX + 1];
    const uint64_t id[2] = { 1, 1 }, old = 0;
    struct txn_write note = { .key.key = BASE_BYTES_LIT("\0note") };
    struct txn_commit noting = { .writes = &note,
                                 .write_count = 1,
                                 .idempotency_id = base_bytes(id, sizeof(id)),
                                 .generation = &old,
                                 .stays_deleted = true };
    uint64_t at;
    OK(replace(0, true));
    FAILS(BASE_NOT_FOUND, txn_commit(first, "db", &noting, soon(), &at));
    noting.generation = NULL;
    OK(txn_commit(first, "db", &noting, soon(), &at));
    set("a=");
    cr_assert(generation().deleted);
    memset(longest, 'k', TXN_KEY_MAX);
    OK(put(longest, "1", &at));
    cr_assert(!generation().deleted);
    cr_assert_str_eq(get_at(longest, 0), "1");
    INITIALS(first, false, ".k");
    OK(replace(0, false));
    collect();
    INITIALS(plain, false, ".");
}

Test(generations, only_a_write_ends_the_mark_as_deleted)
{
    tell(marking, 1);
}

static void zone_away(void *arg)
{
    CH_FIBER_ENTRY();
    uint64_t staged;
    set("a=1");
    rest(20 * CH_S); /* all zones take part */
    ch_sim_crash(world->servers[1].node);
    rest(20 * CH_S);
    OK(replace(0, true));
    SHOWS("a", 0, "a=");
    OK(txn_stage_for(second, "db", "", soon(), &staged));
    OK(replace(staged, false));
}

Test(generations, a_replacement_needs_no_answer_from_a_zone_that_is_away)
{
    tell(zone_away, 3);
}
