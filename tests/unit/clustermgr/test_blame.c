/* Which machines are degraded (blame.h). A machine is a letter: "." is sound, "x" down, "w" was
 * down, "s" has a slow disk, and "N" and "D" are degraded for their network or disk. A link "01"
 * is faulty from machine 0 to machine 1, and "01?" has only begun to fail. */
#include <stdlib.h>
#include <string.h>

#include "master/blame.h"
#include "test.h"

enum { MACHINES_MAX = 10, LINKS_MAX = MACHINES_MAX * MACHINES_MAX };

static struct clu_suspect machines[MACHINES_MAX];

static struct clu_suspect machine_of(char letter)
{
    return (struct clu_suspect){ .up = letter != 'x',
                                 .was_down = letter == 'w',
                                 .slow_disk = letter == 's',
                                 .held = letter == 'N'   ? CLU_FAULT_NETWORK
                                         : letter == 'D' ? CLU_FAULT_DISK
                                                         : CLU_FAULT_NONE };
}

static void expect(const char *before, const char *failing, const char *after)
{
    struct clu_link links[LINKS_MAX] = { 0 };
    char result[MACHINES_MAX + 1] = "";
    size_t count = strlen(before), link_count = 0;

    for (size_t i = 0; i < count; i++)
        machines[i] = machine_of(before[i]);
    // NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): strspn stays within the string.
    for (const char *at = failing; *at; at += 2 + strspn(at + 2, "? "))
        links[link_count++] =
            (struct clu_link){ (size_t)(at[0] - '0'), (size_t)(at[1] - '0'), at[2] != '?' };
    clu_blame(machines, count, links, link_count);
    for (size_t i = 0; i < count; i++)
        result[i] = ".DN"[machines[i].degraded];
    cr_assert(strcmp(result, after) == 0, "%s with %s: %s, not %s", before, failing, result, after);
}

Test(blame, falls_on_the_machine_that_explains_most)
{
    expect("...", "10 20", "N..");
    expect("...", "01 02", "N..");
    expect("...", "10", "N..");
    expect(".w.", "10", "N..");
    expect("...", "01 02?", "N..");
    expect("...", "10? 20?", "...");
    expect(".....", "10 20 34 24", "N...N");
}

Test(blame, one_end_of_a_link_steps_aside_and_stays_aside)
{
    expect("...", "01 10", ".N.");
    expect("w..", "01 10", "N..");
    expect("N..", "01 10", "N..");
    expect("N..", "01 10 21?", "N..");
    expect("N..", "01 10 21", ".N.");
    expect("N..", "", "N..");
    cr_assert(!machines[0].confirmed);
}

Test(blame, takes_out_no_majority)
{
    expect("s", "", ".");
    expect("..", "10", "..");
    cr_assert(machines[0].blamed == CLU_FAULT_NETWORK);
    expect("N.x", "10", "...");
    expect("...", "01 12 20", "...");
    expect("ss.", "", "...");
    expect("s..", "", "D..");
    expect("s..", "02 12", "..N");
    expect("D..", "02 12", "..N");
    expect("...xx", "10 20", "N....");
}

Test(blame, keeps_its_invariants_in_random_clusters)
{
    unsigned seed = 1;

    for (int round = 0; round < 20000; round++) {
        size_t count = 1 + (size_t)rand_r(&seed) % MACHINES_MAX, link_count = 0, degraded = 0,
               others = 0;
        struct clu_link links[LINKS_MAX];

        for (size_t i = 0; i < count; i++)
            machines[i] = machine_of("....xwsND"[rand_r(&seed) % 9]);
        for (size_t i = 0; i < count * count; i++)
            if (i / count != i % count && rand_r(&seed) % 12 == 0)
                links[link_count++] = (struct clu_link){ i / count, i % count, true };
        clu_blame(machines, count, links, link_count);
        for (size_t i = 0; i < count; i++) {
            degraded += machines[i].degraded != CLU_FAULT_NONE;
            others += machines[i].up && !machines[i].degraded;
        }
        cr_assert(degraded == 0 || degraded < others, "round %d", round);
        for (size_t i = 0; i < link_count; i++)
            cr_assert(machines[links[i].from].blamed == CLU_FAULT_NETWORK ||
                      machines[links[i].to].blamed == CLU_FAULT_NETWORK);
    }
}
