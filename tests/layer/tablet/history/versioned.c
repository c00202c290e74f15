/* versioned.c: see versioned.h. */
#include "versioned.h"

#include <sys/param.h>

#include "engine/marks.h"
#include "tablet/snapshot.h"

struct version {
    struct version *next;
    int64_t time;
    enum kind kind;
};

int64_t horizons[PREFIXES];
struct tab_collected collected;
static struct version *model[PREFIXES][PREFIX_ROWS];
static int rows_used;
static struct base_bytes value;
static void (*body)(void);

static ch_time soon(void)
{
    return ch_in(env, 90 * CH_S);
}

static CH_WAITS void begin(void)
{
    set_value_bytes(3);
    OK(tab_ensure_table(client, TAB_OWN_INSTANCE, "v", &(struct tab_family_def){ "d", 0 }, 1,
                        soon()));
    body();
}

void versioned_run(void (*story)(void), uint64_t seed)
{
    memset(model, 0, sizeof(model));
    memset(horizons, 0, sizeof(horizons));
    collected = (struct tab_collected){ 0 };
    rows_used = 1;
    body = story;
    story_run_on(1, begin, seed, FLAGS(seed % 2 ? "--compactor-bytes=1" : "--memtable-bytes=8KiB"),
                 FLAGS("--balance=false"));
}

struct base_bytes row_of(int prefix, int row)
{
    char *key = TEXT("%02d-%04d", prefix, row);
    key[2] = 0;
    return base_bytes(key, 7);
}

static const struct version *version_before(int prefix, int row, int64_t time)
{
    const struct version *best = NULL;
    for (const struct version *at = model[prefix][row]; at; at = at->next)
        if (at->time < time && (!best || at->time > best->time))
            best = at;
    return best;
}

/* ---- changes ---- */

static Google__Bigtable__V2__MutateRowsRequest *request_with(const char *mutation)
{
    return request_of(
        DATA(MUTATE_ROWS),
        TEXT("{'tableName':'" VERSIONED "','entries':[{'mutations':[{%s}]}]}", mutation));
}

void set_value_bytes(size_t bytes)
{
    uint8_t *data = base_arena_alloc(&arena, bytes);
    for (size_t i = 0; i < bytes; i++)
        data[i] = (uint8_t)(ch_random(env) | 1);
    value = base_bytes(data, bytes);
}

void put(int prefix, int from, int to, int64_t time, enum kind kind)
{
    typedef Google__Bigtable__V2__MutateRowsRequest__Entry entry;
    Google__Bigtable__V2__MutateRowsRequest *forms[2];
    entry **entries = BASE_NEW_ARRAY(&arena, entry *, to - from);
    for (int i = VALUE; i <= TOMBSTONE; i++)
        forms[i] =
            request_with(TEXT("'setCell':{'familyName':'d','timestampMicros':%lld,'value':'AA=='}",
                              (long long)time * 1000));
    forms[VALUE]->entries[0]->mutations[0]->set_cell->value = ch_data_of(value);
    for (int row = from; row < to; row++) {
        const struct version *known = version_before(prefix, row, time + 1);
        struct version added = { model[prefix][row], time, kind };
        if (!known || known->time != time)
            known = model[prefix][row] = base_arena_memdup(&arena, &added, sizeof(added));
        entries[row - from] =
            base_arena_memdup(&arena, forms[known->kind]->entries[0], sizeof(entry));
        entries[row - from]->row_key = ch_data_of(row_of(prefix, row));
    }
    rows_used = MAX(rows_used, to);
    forms[0]->entries = entries;
    forms[0]->n_entries = (size_t)(to - from);
    OK(tab_mutate_rows(client, forms[0], soon()));
}

void erase(int prefix, int row)
{
    Google__Bigtable__V2__MutateRowsRequest *request =
        request_with("'deleteFromColumn':{'familyName':'d'}");
    request->entries[0]->row_key = ch_data_of(row_of(prefix, row));
    OK(tab_mutate_rows(client, request, soon()));
    model[prefix][row] = NULL;
}

void tell(int prefix, int64_t floor, int64_t horizon)
{
    const struct tab_horizon told = { .table = BASE_BYTES_LIT(VERSIONED),
                                      .prefix = tab_row_prefix(row_of(prefix, 0)),
                                      .floor_us = floor * 1000,
                                      .horizon_us = horizon * 1000,
                                      .overdue_us = horizon * 1000,
                                      .lasting = prefix == LASTING };
    horizons[prefix] = horizon;
    OK(tab_set_horizon(client, &told, 90 * CH_S, &collected));
}

void flush(void)
{
    const Strata__Tablet__V1__ListTabletsReply *all = tablets_of(VERSIONED);
    for (size_t i = 0; i < all->n_tablets; i++) {
        Strata__Tablet__V1__CheckpointRequest request =
            STRATA__TABLET__V1__CHECKPOINT_REQUEST__INIT;
        void *reply = NULL;
        request.table = all->tablets[i]->table;
        request.row = all->tablets[i]->start;
        OK(cell_call(cell, 0, SERVER(CHECKPOINT), &request, soon(), &arena, &reply));
    }
}

void settle(void)
{
    flush();
    pass_time(85 * CH_S);
}

void restart(void)
{
    ch_sim_kill(cell->servers[0].node);
    cell_start(&cell->servers[0]);
    pass_time(30 * CH_S);
}

struct base_status split(int prefix, int row)
{
    Strata__Tablet__V1__SplitTabletRequest request = STRATA__TABLET__V1__SPLIT_TABLET_REQUEST__INIT;
    request.table = ch_data_str(VERSIONED);
    request.row = ch_data_of(row_of(prefix, row));
    return ask_master(MASTER(SPLIT_TABLET), &request, NULL);
}

struct base_status merge(int prefix, int row)
{
    Strata__Tablet__V1__MergeTabletsRequest request =
        STRATA__TABLET__V1__MERGE_TABLETS_REQUEST__INIT;
    request.table = ch_data_str(VERSIONED);
    request.row = ch_data_of(row_of(prefix, row));
    return ask_master(MASTER(MERGE_TABLETS), &request, NULL);
}

/* ---- reads ---- */

struct found {
    int first; /* prefix */
    struct version rows[2][PREFIX_ROWS];
};

static bool on_row(void *self, const struct tab_row *row)
{
    struct found *found = self;
    char key[8] = { 0 };
    memcpy(key, row->key.data, 7);
    found->rows[strtol(key, NULL, 10) - found->first][strtol(key + 3, NULL, 10)] =
        (struct version){ NULL, row->cells[0].timestamp_us / 1000,
                          row->cells[0].value.len == 1 ? TOMBSTONE : VALUE };
    return true;
}

/* Returns the live rows. */
static CH_WAITS uint64_t compare(const struct tab_snapshot_read *read, int first, int prefixes)
{
    static struct found found;
    uint64_t live = 0;
    int64_t time = read->before_us / 1000;
    found = (struct found){ first };
    OK(tab_snapshot_rows(client, read, soon(), on_row, &found));
    for (int prefix = first; prefix < first + prefixes && time >= horizons[prefix]; prefix++) {
        int64_t needed =
            MAX(horizons[prefix], read->key_count ? 0 : read->tombstones_from_us / 1000);
        for (int row = 0; row < rows_used; row++) {
            const struct version *want = version_before(prefix, row, time);
            const struct version *got = &found.rows[prefix - first][row];
            bool optional = !want || (want->kind == TOMBSTONE && want->time < needed);
            if (got->time ? !want || want->time != got->time || want->kind != got->kind : !optional)
                cr_assert_fail("row %d of prefix %d before %lld: version %lld instead of %lld", row,
                               prefix, (long long)time, (long long)got->time,
                               want ? (long long)want->time : 0);
            live += want && want->kind == VALUE;
        }
    }
    return live;
}

static struct tab_snapshot_read scan_of(int prefix, int64_t time)
{
    return (struct tab_snapshot_read){ .table = BASE_BYTES_LIT(VERSIONED),
                                       .before_us = time * 1000,
                                       .start = row_of(prefix, 0),
                                       .end = base_bytes_str(TEXT("%02d\1", prefix)),
                                       .tombstones_from_us = time * 1000 };
}

static CH_WAITS uint64_t count(struct tab_snapshot_read read)
{
    uint64_t cells = 0;
    read.tombstones_from_us = INT64_MAX;
    for (struct tab_count part; read.start.len; read.start = part.next) {
        OK(tab_snapshot_count(client, &read, BASE_BYTES_LIT("\1"), soon(), &arena, &part));
        cells += part.cells;
    }
    return cells;
}

void check(int prefix, int64_t time)
{
    struct tab_snapshot_read read = scan_of(prefix, time);
    cr_assert_geq(time, horizons[prefix]);
    cr_assert_eq(compare(&read, prefix, 1), count(read));
    read.reversed = true;
    compare(&read, prefix, 1);
    read.tombstones_from_us /= 2;
    read.tombstones_from_us -= read.tombstones_from_us % 1000;
    compare(&read, prefix, 1);
    read = scan_of(prefix, time);
    read.end = row_of(prefix + 1, PREFIX_ROWS);
    compare(&read, prefix, 2);
    struct base_bytes *keys = BASE_NEW_ARRAY(&arena, struct base_bytes, 2 * (size_t)rows_used);
    for (int i = 0; i < 2 * rows_used; i++)
        keys[read.key_count++] = row_of(prefix + i / rows_used, i % rows_used);
    read.keys = keys;
    compare(&read, prefix, 2);
}

uint64_t scan_cost(int prefix, int64_t time)
{
    struct tab_snapshot_read read = scan_of(prefix, time);
    uint64_t before = counted("strata_tablet_entries_read_total");
    compare(&read, prefix, 1);
    return counted("strata_tablet_entries_read_total") - before;
}

uint64_t lookup_cursors(int prefix, int from, int to, int stride)
{
    static struct found found;
    struct tab_snapshot_read read = scan_of(prefix, NOW);
    struct base_bytes *keys = BASE_NEW_ARRAY(&arena, struct base_bytes, PREFIX_ROWS);
    for (int row = from; row < to; row += stride)
        keys[read.key_count++] = row_of(prefix, row);
    read.keys = keys;
    found.first = prefix;
    uint64_t before = counted("strata_tablet_reads_total");
    OK(tab_snapshot_rows(client, &read, soon(), on_row, &found));
    return counted("strata_tablet_reads_total") - before;
}

struct files files(void)
{
    const Strata__Tablet__V1__ListTabletsReply *all = tablets_of(VERSIONED);
    struct files sum = { 0 };
    for (size_t t = 0; t < all->n_tablets; t++) {
        for (size_t i = 0; i < all->tablets[t]->n_files; i++) {
            const Strata__Tablet__V1__SstableMeta *file = all->tablets[t]->files[i];
            ++*(tab_is_history(file) ? &sum.history : &sum.current);
            *(tab_is_history(file) ? &sum.history_entries : &sum.current_entries) += file->entries;
            sum.written_us = MAX(sum.written_us, file->written_us);
            sum.marks_max = MAX(sum.marks_max, tab_file_marks(file)->n_named);
        }
    }
    return sum;
}
