/* ties.c: see ties.h. A key is a group, which is the prefix and the sort values, and then a path.
 * The path is plain, or ended and complemented (rows.h). A bound between two groups is the same in
 * both forms. Only a bound inside a group must be translated. */
#include "ties.h"

#include "chassis/sim.h"
#include "entity/rows.h"
#include "query/cursor.h"

/* No entity has these paths: a kind is not empty, and is UTF-8. With them the end of a group has
 * the form of a row, so a batch can end there with a cursor. */
#define LEAST_PATH BASE_BYTES_LIT("\x00\x01\x02\x00\x01")
#define GREATEST_PATH BASE_BYTES_LIT("\xff\xff\xff\xff\x00\x01\x02\x00\x01")
#define PATH_END BASE_BYTES_LIT("\x00\x00")

/* ---- keys ---- */

static struct base_bytes rest_of(struct base_bytes key, size_t from)
{
    return base_bytes(key.data + from, key.len - from);
}

/* The group inside which a row or a bound lies. Empty: it lies between two. */
static struct base_bytes group_of(const struct qry_ties *ties, struct base_bytes key)
{
    const struct qry_plan *plan = ties->plan;
    if (!base_bytes_starts_with(key, ties->prefix))
        return BASE_BYTES_EMPTY;
    struct base_bytes rest = rest_of(key, ties->prefix.len);
    for (size_t i = 0; i < plan->query->order_count; i++)
        if (!plan->components[i].fixed &&
            !qry_skip_value(&rest, plan->components[i].stored_descending))
            return BASE_BYTES_EMPTY;
    return base_bytes(key.data, rest.len > 0 ? key.len - rest.len : 0);
}

static bool is_inside(struct base_bytes key, struct base_bytes group)
{
    return group.len > 0 && key.len > group.len && base_bytes_starts_with(key, group);
}

static struct base_bytes key_of(struct base_bytes group, struct base_bytes path, bool flipped,
                                struct base_arena *arena)
{
    struct base_buf key = { 0 };
    base_buf_put_bytes(&key, group);
    qry_rank_put_path(&key, path, flipped);
    return base_buf_keep(arena, &key);
}

/* A bound behind the group's last row, in the direction of reading. */
static struct base_bytes end_of(const struct qry_ties *ties, struct base_bytes group,
                                struct base_arena *arena)
{
    return key_of(group, ties->plan->query->key_descending ? LEAST_PATH : GREATEST_PATH,
                  ties->plan->path_flipped, arena);
}

/* Gives a stored row the plan's form. */
static struct base_status translate_row(const struct qry_ties *ties, struct txn_row *row,
                                        struct base_bytes group, struct base_arena *arena)
{
    bool flipped = ties->plan->path_flipped;
    if (group.len == 0 || row->key.len <= group.len + PATH_END.len)
        return QRY_DAMAGED;
    size_t path_end = row->key.len - (flipped ? 0 : PATH_END.len);
    uint8_t *key = base_arena_alloc(arena, path_end + PATH_END.len);
    memcpy(key, group.data, group.len);
    for (size_t i = group.len; i < path_end; i++)
        key[i] = (uint8_t)~row->key.data[i];
    memset(key + path_end, 0xff, PATH_END.len);
    row->key = base_bytes(key, path_end + (flipped ? PATH_END.len : 0));
    return BASE_STATUS_OK;
}

/* The whole elements with which the bytes begin. */
static struct base_bytes leading_path(struct base_bytes bytes)
{
    size_t len = 0;
    for (size_t element = 1; element > 0; len += element)
        element = qry_path_root_len(rest_of(bytes, len));
    return base_bytes(bytes.data, len);
}

/* The bound in the other form that divides the group's rows in the same way. `flipped` is the form
 * of `bound`, which may have any bytes behind the group. A bound right beside a row stays so. */
static struct base_bytes translate_bound(struct base_bytes bound, struct base_bytes group,
                                         bool flipped, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    base_buf_put_bytes(&out, group);
    qry_put_flipped(&out, rest_of(bound, group.len));
    struct base_bytes complement = base_buf_keep(arena, &out);
    struct base_bytes plain = rest_of(flipped ? complement : bound, group.len);
    struct base_bytes path = leading_path(plain), behind = rest_of(plain, path.len);
    bool ended = base_bytes_starts_with(behind, PATH_END);
    bool at_row = flipped ? ended && behind.len == PATH_END.len : behind.len == 0;
    bool behind_row = ended || (!flipped && behind.len == 1 && behind.data[0] == 0);
    if (!at_row && !behind_row)
        return qry_prefix_end(arena, complement);
    base_buf_put_bytes(&out, key_of(group, path, !flipped, arena));
    if (at_row)
        base_buf_put_u8(&out, 0);
    return base_buf_keep(arena, &out);
}

/* ---- pages ---- */

static void reverse_rows(struct txn_row *rows, size_t count)
{
    for (size_t i = 0; i < count / 2; i++) {
        struct txn_row row = rows[i];
        rows[i] = rows[count - 1 - i];
        rows[count - 1 - i] = row;
    }
}

/* Reads whole groups. *cut is the group in which the stored page ended, or empty. Its rows are left
 * out. */
static CH_WAITS struct base_status read_groups(struct qry_ties *ties, const struct txn_scan *scan,
                                               struct base_arena *arena, struct txn_page *page,
                                               struct base_bytes *cut)
{
    struct txn_scan stored = *scan;
    struct base_bytes first = group_of(ties, scan->start), last = group_of(ties, scan->end);
    struct base_bytes group = BASE_BYTES_EMPTY;
    struct txn_mapping mapping;
    size_t kept = 0, group_from = 0;
    stored.start = first.len > 0 ? first : scan->start;
    stored.end = last.len > 0 ? qry_prefix_end(arena, last) : scan->end;
    stored.limit += 2;   /* a cursor's own row, and one that shows that the last group is whole */
    if (scan->mapping) { /* the stored rows have another order, so any of them may be a result */
        mapping = *scan->mapping;
        mapping.rows_max += 2;
        stored.mapping = &mapping;
    }
    BASE_TRY(qry_read_scan(ties->request, ties->read, &stored, arena, page));
    *cut = page->more ? group_of(ties, page->next) : BASE_BYTES_EMPTY;
    for (size_t i = 0; i < page->count && !is_inside(page->rows[i].key, *cut); i++) {
        struct txn_row row = page->rows[i];
        struct base_bytes own = is_inside(row.key, group) ? group : group_of(ties, row.key);
        BASE_TRY(translate_row(ties, &row, own, arena));
        if (base_bytes_cmp(row.key, scan->start) < 0 || base_bytes_cmp(row.key, scan->end) >= 0)
            continue;
        if (own.data != group.data) {
            reverse_rows(page->rows + group_from, kept - group_from);
            group_from = kept;
            group = own;
        }
        page->rows[kept++] = row;
    }
    if (kept > 0)
        reverse_rows(page->rows + group_from, kept - group_from);
    if (kept > 0 && cut->len > 0)
        page->next = end_of(ties, group, arena);
    ties->left_rows_out = kept > 0 && cut->len > 0;
    page->count = kept;
    return BASE_STATUS_OK;
}

struct txn_scan qry_ties_stored(const struct qry_ties *ties, const struct txn_scan *scan,
                                struct base_bytes group, struct base_arena *arena)
{
    bool flipped = ties->plan->path_flipped;
    struct txn_scan stored = *scan;
    stored.descending = !scan->descending;
    stored.start =
        is_inside(scan->end, group) ? translate_bound(scan->end, group, flipped, arena) : group;
    stored.end = is_inside(scan->start, group) ? translate_bound(scan->start, group, flipped, arena)
                                               : qry_prefix_end(arena, group);
    return stored;
}

/* Whether a stored page would leave the scan where it is. Many stored bounds have one translation,
 * so an empty page may make progress only in the stored form. The caller would ask for it again. */
static bool is_stuck(const struct qry_ties *ties, const struct txn_scan *scan,
                     struct base_bytes group, const struct txn_page *page, struct base_arena *arena)
{
    if (page->count > 0 || !page->more || !is_inside(page->next, group))
        return false;
    struct base_bytes next = translate_bound(page->next, group, !ties->plan->path_flipped, arena);
    return scan->descending ? base_bytes_cmp(next, scan->end) >= 0
                            : base_bytes_cmp(next, scan->start) <= 0;
}

/* Reads the scan's part of one group, backwards. */
static CH_WAITS struct base_status read_in_group(struct qry_ties *ties, const struct txn_scan *scan,
                                                 struct base_bytes group, struct base_arena *arena,
                                                 struct txn_page *page)
{
    bool flipped = ties->plan->path_flipped;
    struct base_bytes behind = qry_prefix_end(arena, group);
    struct txn_scan stored = qry_ties_stored(ties, scan, group, arena);
    *page = (struct txn_page){ .common.unread = true };
    while (base_bytes_cmp(stored.start, stored.end) < 0) {
        BASE_TRY(qry_read_scan(ties->request, ties->read, &stored, arena, page));
        if (!is_stuck(ties, scan, group, page, arena))
            break;
        txn_scan_advance(&stored, page);
        page->more = false;
    }
    for (size_t i = 0; i < page->count; i++)
        BASE_TRY(translate_row(ties, &page->rows[i], group, arena));
    ch_sim_probe(ties->request->server->env, "queryapi ties read backwards");
    ties->in_large_group = page->more && is_inside(page->next, group);
    if (ties->in_large_group) {
        page->next = translate_bound(page->next, group, !flipped, arena);
        return BASE_STATUS_OK;
    }
    page->next = end_of(ties, group, arena);
    page->more = scan->descending ? base_bytes_cmp(scan->start, group) < 0
                                  : base_bytes_cmp(scan->end, behind) > 0;
    return BASE_STATUS_OK;
}

struct base_status qry_ties_scan(struct qry_ties *ties, const struct txn_scan *scan,
                                 struct base_arena *arena, struct txn_page *page)
{
    ties->left_rows_out = false;
    if (ties->plan->suffix_count == 0) /* all rows are ties */
        return read_in_group(ties, scan, ties->prefix, arena, page);
    struct txn_scan left = *scan;
    struct base_bytes *from = left.descending ? &left.end : &left.start;
    struct base_bytes group = group_of(ties, *from);
    int order = base_bytes_cmp(*from, end_of(ties, group, arena));
    if (group.len > 0 && (left.descending ? order <= 0 : order >= 0)) { /* the group is done */
        *from = left.descending ? group : qry_prefix_end(arena, group);
        group = BASE_BYTES_EMPTY;
    }
    *page = (struct txn_page){ .common.unread = true };
    if (base_bytes_cmp(left.start, left.end) >= 0)
        return BASE_STATUS_OK;
    if (group.len == 0 || !ties->in_large_group) {
        ties->in_large_group = false;
        BASE_TRY(read_groups(ties, &left, arena, page, &group));
        if (page->count > 0 || group.len == 0)
            return BASE_STATUS_OK;
    }
    return read_in_group(ties, &left, group, arena, page);
}
