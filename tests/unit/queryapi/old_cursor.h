/* old_cursor.h: writes a cursor in format 2, which clients may keep from below feature level 4
 * (queryapi/src/query/cursor.h). */
#ifndef TESTS_OLD_CURSOR_H
#define TESTS_OLD_CURSOR_H

#include "base/codec.h"
#include "query/cursor.h"

/* The format has no place for trailing orders. */
static inline struct base_bytes old_cursor_encode(const struct qry_query *query,
                                                  const struct qry_cursor *cursor,
                                                  struct base_arena *arena)
{
    struct base_buf out = { 0 };
    BASE_ASSERT(query->trailing_count == 0);
    base_buf_put_bytes(&out, BASE_BYTES_LIT("C\2"));
    base_buf_put_le64(&out, query->shape);
    base_buf_put_u8(&out, (uint8_t)cursor->side);
    if (cursor->side != QRY_AT_BEGIN)
        base_buf_put_bytes(&out, cursor->rank);
    return base_buf_keep(arena, &out);
}

#endif
