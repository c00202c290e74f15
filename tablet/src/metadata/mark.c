/* mark.c: see tablet/mark.h. */
#include "tablet/mark.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/codec.h"
#include "base/search.h"
#include "metadata.h"

#define INTO " into table "

typedef Strata__Tablet__V1__TableMeta table_meta;

struct parsed {
    struct base_bytes work;
    uint64_t table; /* 0: it names none */
    const char *rest;
};

static struct parsed parse(const char *text)
{
    static const char *const ends[] = { INTO, " from ", " in operation " };
    const char *end = strchr(text, 0);
    for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
        const char *found = strstr(text, ends[i]);
        if (found && found < end)
            end = found;
    }
    struct parsed parsed = { base_bytes(text, (size_t)(end - text)) };
    char *after = NULL;
    if (strncmp(end, INTO, strlen(INTO)) == 0)
        parsed.table = strtoull(end + strlen(INTO), &after, 10);
    parsed.rest = after ? after : end;
    return parsed;
}

const char *tab_mark_for(struct base_arena *arena, const char *text, uint64_t table)
{
    struct parsed parsed = parse(text);
    return base_arena_printf(arena, "%.*s" INTO "%" PRIu64 "%s", BASE_FMT(parsed.work), table,
                             parsed.rest);
}

static const char *path_of(struct tab_marking m, struct base_bytes table)
{
    return base_arena_printf(m.arena, TAB_MARKS "/%08" PRIx32, m.cell,
                             base_crc32c(0, table.data, table.len));
}

static struct tab_mark mark_find(struct tab_marking m, const table_meta *table,
                                 const struct ch_name_entry *nodes, size_t count)
{
    const char *path = path_of(m, ch_bytes_of(table->name));
    size_t at = BASE_SEARCH(i, count, strcmp(nodes[i].path, path) < 0);
    if (at == count || strcmp(nodes[at].path, path) != 0)
        return (struct tab_mark){ table->id, "" };
    const char *text = base_bytes_cstr(m.arena, nodes[at].value);
    uint64_t named = parse(text).table;
    bool counts = table->id && (named ? table->id <= named : !table->restore);
    return (struct tab_mark){ table->id, counts ? tab_mark_for(m.arena, text, table->id) : "",
                              nodes[at].version };
}

struct base_status tab_marks_of(struct tab_marking m, table_meta *const *tables, size_t count,
                                struct tab_mark *marks)
{
    const char *prefix = count == 1 ? path_of(m, ch_bytes_of(tables[0]->name))
                                    : base_arena_printf(m.arena, TAB_MARKS, m.cell);
    struct ch_name_entry *nodes;
    size_t node_count;
    BASE_TRY(ch_name_list(m.naming, prefix, m.deadline, m.arena, &nodes, &node_count));
    for (size_t i = 0; i < count; i++)
        marks[i] = mark_find(m, tables[i], nodes, node_count);
    return BASE_STATUS_OK;
}

struct base_status tab_mark_read(struct tab_marking m, struct base_bytes table,
                                 struct tab_mark *mark)
{
    struct tab_metadata *metadata = tab_metadata_new(m.env, m.naming, m.cell);
    table_meta none = { .name = ch_data_of(table) }, *record;
    struct base_status status =
        tab_meta_get_table(metadata, table, m.deadline, m.arena, &record, NULL);
    tab_metadata_free(metadata);
    if (base_failed(status))
        record = &none;
    BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    return tab_marks_of(m, &record, 1, mark);
}

struct base_status tab_mark_write(struct tab_marking m, struct base_bytes table, const char *text,
                                  uint64_t version)
{
    const char *path = path_of(m, table);
    struct base_status status = text ? ch_name_set(m.naming, path, base_bytes_str(text),
                                                   (int64_t)version, false, m.deadline, NULL)
                                     : ch_name_delete(m.naming, path, (int64_t)version, m.deadline);
    if (status.code == BASE_FAILED_PRECONDITION || status.code == BASE_NOT_FOUND)
        status.code = BASE_UNAVAILABLE;
    return status;
}
