/* bigtable_guard.c: tells the guard (guard.c) of tables and families that the source has lost. See
 * bigtable.h. */
#include "base/codec.h"
#include "bigtable.h"

/* ---- the families of rows ---- */

static bool has_family(const struct tab_row *row, struct base_bytes family)
{
    for (size_t i = 0; i < row->cell_count; i++)
        if (base_bytes_eq(row->cells[i].family, family))
            return true;
    return false;
}

/* The cells are sorted by their families. */
static bool begins_family(const struct tab_row *row, size_t cell)
{
    return !cell || !base_bytes_eq(row->cells[cell - 1].family, row->cells[cell].family);
}

bool copy_bigtable_lacks_family(const void *from, const void *to)
{
    const struct tab_row *row = to;

    for (size_t i = 0; i < row->cell_count; i++)
        if (begins_family(row, i) && !has_family(from, row->cells[i].family))
            return true;
    return false;
}

void copy_bigtable_families_count(struct copy_census *census, const struct copy_set *set,
                                  const struct copy_item *from, const struct copy_item *to,
                                  struct base_arena *scratch)
{
    const struct tab_row *row = to->value;

    for (size_t i = 0; i < row->cell_count; i++) {
        struct base_bytes family = row->cells[i].family;

        if (begins_family(row, i))
            copy_census_add(census,
                            base_arena_printf(scratch, "the family %s of %s",
                                              cli_one_line(scratch, family), set->label),
                            !from || !has_family(from->value, family));
    }
}

/* ---- the schema since the last pass ---- */

/* A copy deletes no table. But it must not say that it has caught up with a source that is gone. */
static CH_WAITS struct base_status vanished_check(struct copy *copy, struct copy_set *set)
{
    Google__Bigtable__Admin__V2__Table no_rules = GOOGLE__BIGTABLE__ADMIN__V2__TABLE__INIT;
    const char *name = base_arena_printf(&copy->pass, "%s/tables/%.*s",
                                         copy_bigtable_instance(copy), BASE_FMT(set->name));
    struct copy_table table = { .source = &no_rules, .name = ch_data_str(name) };
    struct copy_query query = { .set = set, .keys_only = true, .limit = COPY_FEW_ITEMS + 1 };
    struct copy_page page = { 0 };

    set->schema = &table;
    struct base_status status = copy->api->read(copy, &copy->target, &query, &page);

    set->schema = NULL;
    base_arena_free(&page.arena);
    if (base_failed(status) || !page.more)
        return base_status_unless(status, BASE_NOT_FOUND);
    return copy_guard_stop("the source no longer has this table");
}

/* Records the table's families, and returns whether it still has all that were recorded before. */
static bool families_renew(struct copy_set *set, const tab_table_schema *table)
{
    struct base_bytes known = base_buf_bytes(&set->families), name;
    bool all = true;

    while (base_take_lenbytes(&known, &name))
        all &= !name.len || tab_family_find(table, name);
    base_buf_clear(&set->families);
    base_buf_put_lenbytes(&set->families, BASE_BYTES_EMPTY);
    for (size_t i = 0; i < table->n_column_families; i++)
        base_buf_put_lenbytes(&set->families, ch_bytes_of(table->column_families[i]->key));
    return all;
}

struct base_status copy_bigtable_identify(struct copy *copy, struct copy_set *set)
{
    if (!set->listed) {
        if (set->families.len && copy_is_guarded(copy))
            BASE_TRY(vanished_check(copy, set));
        base_buf_clear(&set->families);
        if (copy->complete) /* The target keeps the table, and the source may get it back. */
            copy_digest_assign(&set->next_digest, &set->digest);
        return BASE_STATUS_OK;
    }
    const struct copy_table *table = set->schema;

    /* A change stream names neither the rows of a dropped family, nor those in which a new GC rule
     * hides cells or shows them again. */
    if (!families_renew(set, table->source) || copy_bigtable_rules_differ(copy, table))
        set->since_us = 0;
    return set->changes_kept ? copy_bigtable_stream_identify(copy, set) : BASE_STATUS_OK;
}
