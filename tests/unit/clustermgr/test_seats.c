/* The clustermasters of a fleet follow its machines, and no step costs the group its majority.
 *
 * A machine is a letter. Without a seat: o open, c cordoned or silent. With one: V votes, S votes
 * and is silent, L does not vote yet, D votes and is drained. The letters b and B are o and V on a
 * machine that has a blockmaster. */
#include <string.h>

#include "roster/seats.h"
#include "test.h"

enum { MOST = 6 };
static const char letters[] = "ocVSLD";

static struct clu_seat_step next(const char *cell, const char *racks, size_t wanted)
{
    struct clu_candidate machines[MOST];
    char rack[MOST][2] = { "" };

    for (size_t i = 0; cell[i]; i++) {
        rack[i][0] = racks ? racks[i] : '\0';
        machines[i] = (struct clu_candidate){ .rack = rack[i],
                                              .open = strchr("obVBL", cell[i]),
                                              .draining = cell[i] == 'D',
                                              .seated = strchr("VBSLD", cell[i]),
                                              .votes = strchr("VBSD", cell[i]),
                                              .heard = strchr("VBD", cell[i]),
                                              .has_blockmaster = strchr("bB", cell[i]) };
    }
    return clu_seats_next(machines, strlen(cell), wanted);
}

Test(seats, cases)
{
    static const struct {
        const char *cell;
        size_t wanted;
        struct clu_seat_step step;
        const char *racks;
    } cases[] = {
        { "Vo", 3, { CLU_SETTLED } }, /* two would survive no more than one */
        { "Voc", 3, { CLU_SETTLED } },
        { "Voo", 3, { CLU_SEAT, 1 } },
        { "VLL", 3, { CLU_STUCK, 2 } },
        { "VVSo", 3, { CLU_SETTLED } }, /* it may be rebooting */
        { "VV", 3, { CLU_SETTLED } },   /* the third was forgotten */
        { "VVco", 3, { CLU_SEAT, 3 } },
        { "VVoo", 3, { CLU_SEAT, 3 }, "abac" },
        { "DVVo", 3, { CLU_SEAT, 3 } },
        { "DVVL", 3, { CLU_STUCK, 3 } },
        { "DVVV", 3, { CLU_UNSEAT, 0 } },
        { "DVVS", 3, { CLU_STUCK, 0 } },
        { "VVVo", 5, { CLU_SETTLED } },
        { "VVVoo", 5, { CLU_SEAT, 3 } },
        { "VSVVV", 3, { CLU_UNSEAT, 1 } },
        { "BBob", 3, { CLU_SEAT, 3 } },
        { "BBbo", 3, { CLU_SEAT, 3 }, "abac" }, /* a rack of its own counts for more */
        { "BVBVB", 3, { CLU_UNSEAT, 3 } },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct clu_seat_step step = next(cases[i].cell, cases[i].racks, cases[i].wanted);

        cr_expect(step.kind == cases[i].step.kind && step.machine == cases[i].step.machine,
                  "%s, %zu wanted: step %d for %zu", cases[i].cell, cases[i].wanted, step.kind,
                  step.machine);
    }
}

static size_t count_of(const char *cell, const char *kinds)
{
    size_t count = 0;

    for (; *cell; cell++)
        count += strchr(kinds, *cell) != NULL;
    return count;
}

static void play(char *cell, size_t wanted)
{
    for (int steps = 0; steps < 3 * MOST; steps++) {
        struct clu_seat_step step = next(cell, NULL, wanted);
        size_t voters = count_of(cell, "VSD");
        char *machine = &cell[step.machine];

        cr_assert_lt(step.machine, MOST);
        if (step.kind == CLU_SETTLED)
            cr_assert(!strchr(cell, 'D') && count_of(cell, "VSL") <= wanted, "%s is not settled",
                      cell);
        if (step.kind == CLU_SETTLED || (step.kind == CLU_STUCK && *machine != 'L'))
            return;
        cr_assert((step.kind == CLU_SEAT) == (*machine == 'o'), "%s: %zu", cell, step.machine);
        if (step.kind == CLU_UNSEAT) {
            *machine = strchr("VL", *machine) ? 'o' : 'c';
            cr_assert(2 * count_of(cell, "VD") > voters, "%s cannot remove the member", cell);
        } else {
            *machine = *machine == 'o' ? 'L' : 'V';
        }
    }
    cr_assert(false, "%s never comes to rest", cell);
}

Test(seats, each_small_cell_comes_to_rest_and_keeps_its_majority)
{
    const size_t kinds = strlen(letters);
    size_t cells = 1;

    for (size_t i = 0; i < MOST; i++)
        cells *= kinds;
    for (size_t number = 0; number < 2 * cells; number++) {
        char cell[MOST + 1] = "";

        for (size_t i = 0, rest = number; i < MOST; i++, rest /= kinds)
            cell[i] = letters[rest % kinds];
        play(cell, number < cells ? 3 : 5);
    }
}
