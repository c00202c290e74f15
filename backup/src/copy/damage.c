/* damage.c: see damage.h. */
#include "damage.h"

#include "base/hex.h"
#include "tablet/checker.h"
#include "tablet/damage.h"
#include "txlayer/generations.h"
#include "txlayer/layout.h"

#define DATA_TABLE TAB_OWN_INSTANCE "/tables/" TXN_DATA_TABLE_ID
#define ANY_DATABASE BASE_BYTES_LIT("Datastore")
#define UNREADABLE "it cannot be read"

enum { CALL_S = 60, KEY_SHOWN = 100 };

/* Percent-encoded, because a reader of the manifest would escape each backslash again. */
static const char *key_text(struct base_arena *arena, struct base_bytes key, const char *if_empty)
{
    struct base_buf text = { 0 };
    if (!key.len)
        return if_empty;
    base_percent_put(&text, base_bytes(key.data, key.len < KEY_SHOWN ? key.len : KEY_SHOWN),
                     " !\"#$&()*+,-./:;<=>?@[]^_`{|}~");
    return base_arena_printf(arena, "'%s'%s", base_buf_keep_str(arena, &text),
                             key.len > KEY_SHOWN ? "..." : "");
}

static void note(struct bak__contents *contents, struct base_bytes name, struct txn_range range,
                 const char *cause)
{
    struct base_arena *arena = contents->arena;
    bak__note_left_out(
        contents, base_bytes_str(base_arena_printf(arena, BAK__ROWS_OF "%.*s", BASE_FMT(name))),
        base_arena_printf(arena, "the range from %s to %s is damaged: %s",
                          key_text(arena, range.start, "the start"),
                          key_text(arena, range.end, "the end"), cause));
}

/* ---- recorded ranges ---- */

static bool touches(const struct tab_damage *damage, const bak_part *part)
{
    if (part->table || strcmp(damage->table, DATA_TABLE) != 0)
        return base_bytes_eq_str(ch_bytes_of(part->name), damage->table);
    struct base_arena arena = { 0 };
    struct txn_range rows =
        txn_rows_of_database(&arena, bak_database(&arena, ch_bytes_of(part->name)));
    bool overlap = base_bytes_cmp(damage->start, rows.end) < 0 &&
                   (!damage->end.len || base_bytes_cmp(rows.start, damage->end) < 0);
    base_arena_free(&arena);
    return overlap;
}

struct base_status bak__note_recorded(struct ch_env *env, const struct bak_cell *cell, bool whole,
                                      struct bak__contents *contents)
{
    struct tab_damage *list;
    size_t count;
    BASE_TRY(base_status_wrap(tab_damage_list(cell->naming, cell->name, ch_in(env, CALL_S * CH_S),
                                              contents->arena, &list, &count),
                              "list the damaged ranges"));
    for (size_t i = 0; i < count; i++) {
        struct txn_range range = { list[i].start, list[i].end };
        const char *cause =
            base_arena_printf(contents->arena, "%s; see strata check", list[i].cause);
        bool noted = false;
        for (size_t k = 0; k < contents->count; k++) {
            if (!touches(&list[i], contents->parts[k]))
                continue;
            note(contents, ch_bytes_of(contents->parts[k]->name), range, cause);
            noted = true;
        }
        if (whole && !noted)
            note(contents,
                 strcmp(list[i].table, DATA_TABLE) == 0 ? ANY_DATABASE
                                                        : base_bytes_str(list[i].table),
                 range, cause);
        ch_yield_if_long();
    }
    return BASE_STATUS_OK;
}

/* ---- corrupt blocks ---- */

struct search {
    struct base_arena *arena;
    struct bak__gaps gaps;
    const char **databases;
    size_t database_count;
};

static void add_gap(void *self, struct base_bytes table, struct base_bytes start,
                    struct base_bytes end, const char *reason)
{
    struct search *s = self;
    BASE_GROW(s->arena, s->gaps.all, s->gaps.count);
    s->gaps.all[s->gaps.count++] =
        (struct txn_range){ base_bytes_dup(s->arena, start), base_bytes_dup(s->arena, end) };
}

static void add_database(void *self, struct base_bytes table, struct base_bytes row)
{
    struct search *s = self;
    const char *database = txn_database_of_row(row);
    if (!database)
        return;
    for (size_t i = s->database_count; i-- > 0;)
        if (strcmp(s->databases[i], database) == 0)
            return;
    BASE_GROW(s->arena, s->databases, s->database_count);
    s->databases[s->database_count++] = base_arena_strdup(s->arena, database);
}

static CH_WAITS struct base_status search(struct ch_env *env, const struct bak_cell *cell,
                                          const char *table, struct txn_range rows,
                                          struct search *s)
{
    struct tab_check check = { .env = env,
                               .naming = cell->naming,
                               .cell = cell->name,
                               .prefix = table,
                               .exact = true,
                               .start = rows.start,
                               .end = rows.end,
                               .row = strcmp(table, DATA_TABLE) == 0 ? add_database : NULL,
                               .unreadable = add_gap,
                               .self = s };
    uint64_t tables = 0;
    BASE_TRY(tab_check_tables(&check, &tables));
    return tables ? BASE_STATUS_OK
                  : base_status_make(BASE_NOT_FOUND, "there is no table %s", table);
}

struct base_status bak__gaps_find(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, struct base_arena *arena,
                                  struct bak__gaps *gaps)
{
    struct search s = { arena };
    if (part->table) {
        BASE_TRY(search(env, cell, base_bytes_cstr(arena, ch_bytes_of(part->name)),
                        (struct txn_range){ 0 }, &s));
        *gaps = s.gaps;
        return BASE_STATUS_OK;
    }
    const char *database = bak_database(arena, ch_bytes_of(part->name));
    struct txn_generation generation;
    BASE_TRY(txn_generation_get(cell->txn, database, part->timestamp, ch_in(env, CALL_S * CH_S),
                                &generation));
    BASE_TRY(search(env, cell, DATA_TABLE, txn_rows_of_database(arena, database), &s));
    *gaps = (struct bak__gaps){ s.gaps.all };
    for (size_t i = 0; i < s.gaps.count; i++)
        if (txn_keys_of_rows(database, generation.id, &s.gaps.all[i]))
            gaps->all[gaps->count++] = s.gaps.all[i];
    return BASE_STATUS_OK;
}

void bak__note_gap(struct bak__contents *contents, const bak_part *part, struct txn_range gap)
{
    note(contents, ch_bytes_of(part->name), gap, UNREADABLE);
}

struct base_status bak__databases_find(struct ch_env *env, const struct bak_cell *cell,
                                       struct bak__contents *contents, const char ***names,
                                       size_t *count)
{
    struct search s = { contents->arena };
    BASE_TRY(search(env, cell, DATA_TABLE, (struct txn_range){ 0 }, &s));
    for (size_t i = 0; i < s.gaps.count; i++) {
        const char *first = txn_database_of_row(s.gaps.all[i].start),
                   *last = txn_database_of_row(s.gaps.all[i].end);
        if (!first || !last || strcmp(first, last) != 0)
            note(contents, ANY_DATABASE, s.gaps.all[i], UNREADABLE);
    }
    *names = s.databases;
    *count = s.database_count;
    return BASE_STATUS_OK;
}
