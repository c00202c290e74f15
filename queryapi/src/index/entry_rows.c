/* entry_rows.c: the part of entries.h that reads and compares index rows. */
#include "entries.h"

#include "entity/rows.h"

/* ---- reading rows ---- */

/* Skips the ancestor that leads an entry of an ancestor index, and its end. */
static bool skip_ancestor(struct base_bytes *in)
{
    size_t len = 0;
    for (size_t element = 1; element > 0; len += element)
        element = qry_path_root_len(base_bytes(in->data + len, in->len - len));
    if (in->len < len + 2)
        return false;
    *in = base_bytes(in->data + len + 2, in->len - len - 2);
    return true;
}

bool qry_entry_of_index(const struct qry_index *index, struct base_bytes key,
                        struct base_arena *arena, struct base_bytes *name_space,
                        struct base_bytes *path)
{
    enum { HEAD = 9, END = 2 }; /* letter and index id; end of a complemented path */
    struct base_buf scratch = { 0 };
    struct base_bytes rest = base_bytes(key.data + HEAD, key.len - HEAD);
    bool good = key.len > HEAD && base_take_ordered(&rest, &scratch);
    *name_space = base_bytes_dup(arena, base_buf_bytes(&scratch));
    good = good && (!index->ancestor || skip_ancestor(&rest));
    for (size_t i = 0; good && i < index->property_count; i++)
        good = qry_take_value(&rest, index->properties[i].descending, &scratch);
    base_buf_clear(&scratch);
    if (index->key_descending && good && rest.len > END)
        qry_put_flipped(&scratch, base_bytes(rest.data, rest.len - END));
    else
        base_buf_put_bytes(&scratch, rest);
    *path = base_buf_keep(arena, &scratch);
    return good && qry_is_path(*path);
}

/* ---- difference ---- */

void qry_entries_diff(const struct qry_entries *old, const struct qry_entries *new,
                      struct base_bytes group, struct txn_write *writes, size_t *count)
{
    size_t i = 0, j = 0;
    while (i < old->count || j < new->count) {
        int order = i == old->count   ? 1
                    : j == new->count ? -1
                                      : base_bytes_cmp(old->items[i].key, new->items[j].key);
        if (order < 0)
            writes[(*count)++] =
                (struct txn_write){ .key = { group, old->items[i].key }, .is_delete = true };
        else if (order > 0 || old->items[i].unsure ||
                 !base_bytes_eq(old->items[i].value, new->items[j].value))
            writes[(*count)++] = (struct txn_write){ .key = { group, new->items[j].key },
                                                     .value = new->items[j].value };
        i += order <= 0;
        j += order >= 0;
    }
}

static bool take_neighbours(struct base_bytes *in, struct qry_neighbours *out)
{
    struct base_bytes flags;
    if (!base_take_bytes(in, 1, &flags))
        return false;
    *out =
        (struct qry_neighbours){ .has_previous = flags.data[0] & 1, .has_next = flags.data[0] & 2 };
    return (!out->has_previous || base_take_lenbytes(in, &out->previous)) &&
           (!out->has_next || base_take_lenbytes(in, &out->next));
}

bool qry_row_neighbours(struct base_bytes row_value, size_t component, struct qry_neighbours *out)
{
    for (size_t i = 0; row_value.len > 0 && take_neighbours(&row_value, out); i++)
        if (i == component)
            return true;
    return false;
}
