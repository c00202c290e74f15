/* row_text.c: see row_text.h. rows.h has the formats. */
#include "queryapi/row_text.h"

#include <inttypes.h>

#include "queryapi/key_text.h"
#include "rows.h"

#define ELLIPSIS "\xe2\x80\xa6"

/* A name without its end mark was cut, and takes the rest of `in`. */
static const char *take_name(struct base_arena *arena, struct base_bytes *in)
{
    struct base_bytes all = *in;
    struct base_buf plain = { 0 };
    bool whole = base_take_ordered(in, &plain);
    const char *name = base_bytes_show(arena, whole ? base_buf_bytes(&plain) : all, SIZE_MAX);

    base_buf_free(&plain);
    if (whole)
        return name;
    *in = BASE_BYTES_EMPTY;
    return base_arena_printf(arena, "%s" ELLIPSIS, name);
}

/* The longest start of `path` that is a path, or becomes one when its last name is ended. */
static struct base_bytes readable_start(struct base_arena *arena, struct base_bytes path)
{
    uint8_t *copy = memcpy(base_arena_alloc(arena, path.len + 2), path.data, path.len);

    for (size_t len = path.len; len > 0; len--) {
        copy[len] = 0;
        copy[len + 1] = 1;
        if (qry_is_path(base_bytes(copy, len)))
            return base_bytes(copy, len);
        /* A cut ID would take the end mark for its last bytes, and so would take any others. */
        bool ended = qry_is_path(base_bytes(copy, len + 2));
        copy[len + 1] = 2;
        if (ended && !qry_is_path(base_bytes(copy, len + 2))) {
            copy[len + 1] = 1;
            return base_bytes(copy, len + 2);
        }
    }
    return BASE_BYTES_EMPTY;
}

static const char *path_text(struct base_arena *arena, struct base_bytes path, bool cut)
{
    struct base_bytes start = readable_start(arena, path);
    qry_key *key;

    if (!qry_take_path(start, NULL, arena, &key))
        return base_arena_printf(arena, "%s/" ELLIPSIS, take_name(arena, &path));
    const char *text =
        base_bytes_show(arena, base_bytes_str(qry_key_to_text(arena, key)), SIZE_MAX);
    return cut || !base_bytes_eq(start, path) ? base_arena_printf(arena, "%s" ELLIPSIS, text)
                                              : text;
}

struct qry_row_text qry_row_to_text(struct base_arena *arena, struct base_bytes row, bool cut)
{
    const struct qry_row_text unknown = { "other rows" };
    uint64_t index = 0;
    uint8_t space;

    if (!base_take_u8(&row, &space) ||
        (space == QRY_ROWS_COMPOSITE && !base_take_be64(&row, &index)))
        return unknown;
    const char *name_space = take_name(arena, &row), *text;
    switch (space) {
    case 0: /* the txlayer's notes about the database */
    case QRY_ROWS_META:
        return (struct qry_row_text){ "database metadata" };
    case QRY_ROWS_ENTITY:
        if (row.len)
            return (struct qry_row_text){ base_arena_printf(arena, "%s%s%s", name_space,
                                                            *name_space ? ":" : "",
                                                            path_text(arena, row, cut)),
                                          true };
        text = "all entities";
        break;
    case QRY_ROWS_KIND:
    case QRY_ROWS_PROPERTY:
        text = base_arena_printf(arena, "index of %s", take_name(arena, &row));
        if (space == QRY_ROWS_PROPERTY)
            text = base_arena_printf(arena, "%s.%s", text, take_name(arena, &row));
        break;
    case QRY_ROWS_COMPOSITE:
        text = base_arena_printf(arena, "composite index %" PRIu64, index);
        break;
    default:
        return unknown;
    }
    if (*name_space)
        text = base_arena_printf(arena, "%s in namespace %s", text, name_space);
    return (struct qry_row_text){ text };
}
