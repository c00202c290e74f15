/* shortcuts.c: see shortcuts.h. */
#include "shortcuts.h"

#include "chassis/sim.h"

void tab_shortcuts_probe(struct ch_env *env, uint32_t taken)
{
    static const char *const by_bit[] = {
        "tablet seek past the rest of a row",
        "tablet seek past a dropped range",
        "tablet seek before a dropped range",
        "tablet seek backwards",
        "tablet seek past deleted cells",
        "tablet seek past garbage",
        "tablet seek past older versions",
        "tablet seek past newer versions",
        "tablet filter left a row",
        "tablet filter sought a family",
        "tablet filter sought a column",
        "tablet filter sought a time",
        "tablet filter sought a regex's range",
        "tablet filter made passes",
        "tablet large value left out",
        "tablet empty range met",
        "tablet filter compared a literal",
        "tablet filter searched a list of columns",
    };
    _Static_assert(1 << (sizeof(by_bit) / sizeof(by_bit[0]) - 1) == TAB_FILTER_HAD_COLUMN_LIST,
                   "each bit has a name");
    for (; taken; taken &= taken - 1)
        ch_sim_probe(env, by_bit[__builtin_ctz(taken)]);
}
