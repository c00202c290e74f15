/* shortcuts.h: the shortcuts that a reader takes for single rows and cells. A probe at each would
 * cost too much, so the reader sets a bit, and its cursor reports the bits when it is closed. */
#ifndef TAB_SHORTCUTS_H
#define TAB_SHORTCUTS_H

#include "chassis/env.h"

enum tab_shortcut {
    TAB_SOUGHT_PAST_ROW = 1 << 0,
    TAB_SOUGHT_PAST_RANGE = 1 << 1,
    TAB_SOUGHT_BEFORE_RANGE = 1 << 2,
    TAB_SOUGHT_BACKWARDS = 1 << 3,
    TAB_SOUGHT_PAST_DELETED = 1 << 4,
    TAB_SOUGHT_PAST_GARBAGE = 1 << 5,
    TAB_SOUGHT_PAST_VERSIONS = 1 << 6,
    TAB_SOUGHT_TIME = 1 << 7,
    TAB_FILTER_LEFT_ROW = 1 << 8,
    TAB_FILTER_SOUGHT_FAMILY = 1 << 9,
    TAB_FILTER_SOUGHT_COLUMN = 1 << 10,
    TAB_FILTER_SOUGHT_TIME = 1 << 11,
    TAB_FILTER_SOUGHT_MATCH = 1 << 12,
    TAB_FILTER_MADE_PASSES = 1 << 13,
    TAB_VALUE_LEFT_OUT = 1 << 14,
    TAB_MET_EMPTY_RANGE = 1 << 15,
    TAB_FILTER_HAD_LITERAL = 1 << 16,
    TAB_FILTER_HAD_COLUMN_LIST = 1 << 17,
};

/* Calls ch_sim_probe for each bit of `taken`. */
void tab_shortcuts_probe(struct ch_env *env, uint32_t taken);

#endif
