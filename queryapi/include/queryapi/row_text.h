/* row_text.h: names a row of a database for people. Pure.
 *
 *     Country/AU/City/5          an entity (key_text.h)
 *     europe:City/5              the same in a namespace
 *     index of City              a built-in index
 *     index of City.population
 *     composite index 3          by the ID that `strata index list` shows
 *
 * The text is escaped as by base_bytes_show, and never holds a property's value. */
#ifndef QUERYAPI_ROW_TEXT_H
#define QUERYAPI_ROW_TEXT_H

#include "base/bytes.h"

struct qry_row_text {
    const char *text; /* in the arena, or static */
    bool entity;      /* else many rows share this text */
};
/* `row` is a row key, the start of a range, or any other bytes. `cut`: its end is missing. */
struct qry_row_text qry_row_to_text(struct base_arena *arena, struct base_bytes row, bool cut);

#endif
