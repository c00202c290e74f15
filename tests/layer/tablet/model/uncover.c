/* uncover.c: brings garbage back, by a looser rule or by the deletion of newer versions: see
 * world.h. A hidden cell may reappear or not, because a compaction may have dropped it. But it may
 * reappear only with a value that the model has for it, and no live cell may be missing. The
 * hidden cells are then deleted, so that the model again knows every answer. */
#include "base/search.h"
#include "tablet/client_chunks.h"
#include "world.h"

static struct model *const model = &world.model;

static bool is_of(const struct tab_cell *cell, int family)
{
    return cell->family.data[0] == 'a' + family;
}

/* `times` are the fields of a time range. */
static const char *deletion(const struct tab_cell *column, const char *times)
{
    return TEXT("{'deleteFromColumn':{'familyName':'%.*s','columnQualifier':<%.*s>,"
                "'timeRange':{%s}}},",
                BASE_FMT(column->family), BASE_FMT(column->qualifier), times);
}

static CH_WAITS void delete_cells(int row, const char *deletions)
{
    if (!*deletions)
        return;
    const char *json =
        TEXT("{" BY_TABLE ",'rowKey':<%s>,'mutations':[%s]}", model_keys[row], deletions);
    administer("MutateRow", json, BASE_OK);
    model_write(model, ask_parse("MutateRow", json, &model->arena), now_us(), &model->rows[row],
                NULL);
}

/* ---- uncovering ---- */

static CH_WAITS void loosen_rule(int index)
{
    struct model_family *family = &model->families[index];
    if (family->versions)
        family->versions += 1 + roll(3);
    if (family->age_us)
        family->age_us += (1 + roll(4)) * HOUR_US;
    administer("ModifyColumnFamilies",
               TEXT("{'name':'" CELL_TABLE "','modifications':[{'id':'%c','update':%s}]}",
                    'a' + index, dice_family_text(family)),
               BASE_OK);
}

static bool hides_cells(const struct model_row *row, const struct tab_cell *column)
{
    for (const struct model_hidden *at = row->hidden; at; at = at->next)
        if (model_same_column(&at->cell.is, column))
            return true;
    return false;
}

static CH_WAITS void delete_newer_versions(int index, int family)
{
    const struct model_row *row = &model->rows[index];
    const char *deletions = "";
    for (size_t i = 0; i < row->count; i++) {
        const struct tab_cell *cell = &row->cells[i].is;
        if (is_of(cell, family) && hides_cells(row, cell) && roll(3))
            deletions = TEXT("%s%s", deletions,
                             deletion(cell, TEXT("'startTimestampMicros':'%lld'",
                                                 (long long)cell->timestamp_us)));
    }
    delete_cells(index, deletions);
}

/* ---- checking ---- */

static bool is_same(const struct tab_cell *a, const struct tab_cell *b)
{
    return model_same_column(a, b) && a->timestamp_us == b->timestamp_us &&
           base_bytes_eq(a->value, b->value);
}

static bool is_live(const struct model_row *row, const struct tab_cell *cell)
{
    for (size_t i = 0; i < row->count; i++)
        if (is_same(&row->cells[i].is, cell))
            return true;
    return false;
}

/* The dice's own timestamps are at half past. Which time a server gave to a cell that was hidden
 * at once, no read has told. */
static bool has_servers_time(const struct tab_cell *cell)
{
    return cell->timestamp_us % HOUR_US / 1000 != HOUR_US / 2 / 1000;
}

static void check_reappeared(const struct model_row *row, struct base_bytes key,
                             const struct tab_cell *cell)
{
    struct base_buf allowed = { 0 }, got = { 0 };
    bool found = false;
    for (const struct model_hidden *at = row->hidden; at && !found; at = at->next) {
        if (!model_same_column(&at->cell.is, cell))
            continue;
        found = is_same(&at->cell.is, cell) ||
                (has_servers_time(cell) && has_servers_time(&at->cell.is));
        ask_put_cell(&allowed, key, &at->cell.is, BASE_BYTES_EMPTY);
    }
    ask_put_cell(&got, key, cell, BASE_BYTES_EMPTY);
    must(found, "a cell has reappeared, and is none of the hidden ones",
         ask_text(&allowed, &model->arena), ask_text(&got, &model->arena));
    bool plain = model->families[cell->family.data[0] - 'a'].kind == PLAIN;
    reached(plain ? "cell reappeared" : "aggregate reappeared");
}

/* Counts the live cells in *live. */
static bool check_row(void *live, const struct tab_row *got)
{
    size_t index =
        BASE_SEARCH(i, ROWS - 1, base_bytes_cmp(base_bytes_str(model_keys[i]), got->key) < 0);
    for (size_t i = 0; i < got->cell_count; i++) {
        if (is_live(&model->rows[index], &got->cells[i]))
            ++*(size_t *)live;
        else
            check_reappeared(&model->rows[index], got->key, &got->cells[i]);
    }
    return true;
}

static CH_WAITS void check_rows(void)
{
    struct base_arena arena = { 0 };
    struct answer answer = insist_in(&arena, "ReadRows", "{" BY_TABLE "}");
    struct tab_chunk_reader reader;
    size_t live = 0, wanted = 0;
    must(!answer.code, "a read of uncovered cells", "OK", answer.error);
    tab_chunk_reader_init(&reader, false);
    for (size_t i = 0; i < answer.count; i++)
        BASE_ASSERT(
            !base_failed(tab_chunk_reader_take(&reader, answer.replies[i], check_row, &live)));
    tab_chunk_reader_destroy(&reader);
    base_arena_free(&arena);
    for (int row = 0; row < ROWS; row++)
        wanted += model->rows[row].count;
    must(live == wanted, "the live cells beside uncovered ones", TEXT("%zu", wanted),
         TEXT("%zu", live));
}

/* ---- covering again ---- */

/* A column's hidden cells are older than its live ones. */
static CH_WAITS void delete_hidden(int index, int family)
{
    const struct model_row *row = &model->rows[index];
    const char *deletions = "";
    for (const struct model_hidden *at = row->hidden; at; at = at->next) {
        long long oldest_us = 0; /* which as the end of a range means no end */
        if (!is_of(&at->cell.is, family))
            continue;
        for (size_t i = 0; i < row->count; i++)
            if (model_same_column(&row->cells[i].is, &at->cell.is))
                oldest_us = row->cells[i].is.timestamp_us;
        const char *one = deletion(&at->cell.is, TEXT("'endTimestampMicros':'%lld'", oldest_us));
        if (!strstr(deletions, one))
            deletions = TEXT("%s%s", deletions, one);
    }
    delete_cells(index, deletions);
}

void uncover(void)
{
    int index = some_family(true);
    const struct model_family *family = &model->families[index];
    if (!family->versions && !family->age_us)
        return;
    if (family->versions && roll(2)) {
        for (int row = 0; row < ROWS; row++)
            delete_newer_versions(row, index);
    } else {
        loosen_rule(index);
    }
    check_rows();
    for (int row = 0; row < ROWS; row++)
        delete_hidden(row, index);
}
