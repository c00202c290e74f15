/* part.c: see part.h. */
#include "part.h"

#include <stdlib.h>

#include "chassis/background.h"
#include "work.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "rows.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/writer.h"
#include "queryapi/ended_ids.h"

#define ADMIN_METHOD(NAME)                                       \
    (&google__bigtable__admin__v2__bigtable_table_admin__service \
          .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME])

typedef Google__Bigtable__Admin__V2__Table bt_table;

enum {
    PAGE_S = 60,
    STREAM_S = 300, /* of one request that reads a table */
};

void bak_cell_open(struct bak_cell *cell, struct ch_env *env, struct ch_naming *naming,
                   const char *name)
{
    *cell = (struct bak_cell){ .naming = naming };
    cell->name = base_arena_strdup(&cell->targets, name);
    const char *txserver = base_arena_printf(&cell->targets, "/%s/txserver", name),
               *tabletserver = base_arena_printf(&cell->targets, "/%s/tabletserver", name);
    struct ch_client_options options = { .resolver = ch_naming_resolver(naming) };
    cell->txn =
        txn_client_new(env, &(struct txn_client_options){ naming, txserver, .generations = true });
    cell->tablet = tab_client_new(env, &(struct tab_client_options){ naming, tabletserver });
    cell->admin = ch_client_new(env, tabletserver, &options);
}

void bak_cell_close(struct bak_cell *cell)
{
    txn_client_free(cell->txn);
    tab_client_free(cell->tablet);
    ch_client_free(cell->admin);
    base_arena_free(&cell->targets);
}

/* ---- databases ---- */

static CH_WAITS struct base_status read_database(struct ch_env *env, const struct bak_cell *cell,
                                                 const char *database, uint64_t timestamp,
                                                 struct txn_scan scan, bak__row_fn *fn, void *self)
{
    struct base_arena pages[2] = { { 0 }, { 0 } }; /* a scan borrows from the page before */
    struct txn_page page = { .more = true };
    struct base_status status = BASE_STATUS_OK;
    bool wanted = true;
    scan.common = txn_ended_key().key;
    for (size_t turn = 0; page.more && wanted && !base_failed(status); turn ^= 1) {
        ch_time began = ch_now(env);
        base_arena_reset(&pages[turn]);
        struct qry_database d = { .env = env,
                                  .txn = cell->txn,
                                  .name = database,
                                  .deadline = ch_in(env, PAGE_S * CH_S),
                                  .arena = &pages[turn] };
        status = txn_scan_live(d.txn, d.name, timestamp, &scan, d.deadline, d.arena, &page);
        if (!base_failed(status))
            status = qry_ended_ids_fail(d, &page);
        ch_background_rest(began, BAK__WORKERS);
        for (size_t i = 0; !base_failed(status) && wanted && i < page.count; i++)
            wanted = fn(self, page.rows[i].key, page.rows[i].value);
        if (!base_failed(status))
            txn_scan_advance(&scan, &page);
    }
    base_arena_free(&pages[0]);
    base_arena_free(&pages[1]);
    return status;
}

/* ---- tables ---- */

static void cells_put(struct base_buf *out, const struct tab_row *row)
{
    for (size_t i = 0; i < row->cell_count; i++) {
        base_buf_put_lenbytes(out, row->cells[i].family);
        base_buf_put_lenbytes(out, row->cells[i].qualifier);
        base_buf_put_varint(out, (uint64_t)row->cells[i].timestamp_us);
        base_buf_put_lenbytes(out, row->cells[i].value);
    }
}

static bool cell_take(struct base_bytes *in, struct tab_cell *cell)
{
    uint64_t timestamp;
    if (!base_take_lenbytes(in, &cell->family) || !base_take_lenbytes(in, &cell->qualifier) ||
        !base_take_varint(in, &timestamp) || !base_take_lenbytes(in, &cell->value))
        return false;
    cell->timestamp_us = (int64_t)timestamp;
    return true;
}

struct table_read {
    bak__row_fn *fn;
    void *self;
    struct base_buf value;
    size_t left;          /* rows of the page */
    struct base_buf next; /* where the next page begins; empty: there is none */
    struct base_status status;
};

/* Appends could make larger cells before version 1.0.0. No restore could write them. */
static struct base_status check_cells(const struct tab_row *row)
{
    struct base_arena arena = { 0 };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < row->cell_count && !base_failed(status); i++)
        if (row->cells[i].value.len > TAB_WRITER_CELL_MAX)
            status = base_status_make(
                BASE_FAILED_PRECONDITION,
                "row %s has a cell of %zu bytes, and at most %d can be restored. Delete that cell",
                base_bytes_show(&arena, row->key, 200), row->cells[i].value.len,
                TAB_WRITER_CELL_MAX);
    base_arena_free(&arena);
    return status;
}

static bool on_row(void *self, const struct tab_row *row)
{
    struct table_read *read = self;
    read->status = check_cells(row);
    if (base_failed(read->status))
        return false;
    base_buf_clear(&read->value);
    cells_put(&read->value, row);
    bool wanted = read->fn(read->self, row->key, base_buf_bytes(&read->value));
    if (wanted && --read->left == 0) {
        base_buf_set(&read->next, row->key);
        base_buf_put_u8(&read->next, 0);
    }
    return wanted;
}

static CH_WAITS struct base_status read_page(struct ch_env *env, const struct bak_cell *cell,
                                             ProtobufCBinaryData table, struct txn_scan scan,
                                             struct table_read *read)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    Google__Bigtable__V2__RowSet rows = GOOGLE__BIGTABLE__V2__ROW_SET__INIT;
    Google__Bigtable__V2__RowRange range = GOOGLE__BIGTABLE__V2__ROW_RANGE__INIT, *ranges = &range;
    range.start_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED;
    range.start_key_closed = ch_data_of(scan.start);
    if (scan.end.len) {
        range.end_key_case = GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN;
        range.end_key_open = ch_data_of(scan.end);
    }
    rows.row_ranges = &ranges;
    rows.n_row_ranges = 1;
    request.table_name = table;
    request.rows = scan.start.len || scan.end.len ? &rows : NULL;
    request.rows_limit = (int64_t)scan.limit;
    request.reversed = scan.descending;
    read->left = scan.limit;
    base_buf_clear(&read->next);
    return tab_read_rows(cell->tablet, &request, ch_in(env, STREAM_S * CH_S), on_row, read);
}

/* A bulk scan goes in pages, because only the end of a stream tells the client load. */
static CH_WAITS struct base_status read_table(struct ch_env *env, const struct bak_cell *cell,
                                              ProtobufCBinaryData table, struct txn_scan scan,
                                              bak__row_fn *fn, void *self)
{
    enum { PAGE_ROWS = 4096 };
    struct table_read read = { .fn = fn, .self = self };
    struct base_buf start = { 0 };
    struct base_status status;
    do {
        ch_time began = ch_now(env);
        if (scan.bulk)
            scan.limit = ch_background_rows(PAGE_ROWS);
        status = read_page(env, cell, table, scan, &read);
        ch_background_rest(began, BAK__WORKERS);
        base_buf_set(&start, base_buf_bytes(&read.next));
        scan.start = base_buf_bytes(&start);
    } while (scan.bulk && start.len && !base_failed(status) &&
             (!scan.end.len || base_bytes_cmp(scan.start, scan.end) < 0));
    base_buf_free(&start);
    base_buf_free(&read.next);
    base_buf_free(&read.value);
    if (!base_failed(read.status))
        return status;
    base_status_free(&status);
    return read.status;
}

struct base_status bak__table_write(struct ch_env *env, const struct bak_cell *cell,
                                    const bak_part *part, const struct txn_row *rows, size_t count,
                                    struct base_arena *arena)
{
    struct tab_writer writer = { env, cell->tablet, part->name, part->table };
    for (size_t i = 0; i < count; i++) {
        struct base_bytes cells = rows[i].value;
        struct tab_cell one;
        if (i == count - 1) /* a request's rows are written in any order; see bak__table_has */
            BASE_TRY(tab_writer_flush(&writer));
        while (cells.len) {
            if (!cell_take(&cells, &one)) {
                tab_writer_drop(&writer);
                return base_status_make(BASE_DATA_LOSS, "row %s does not decode",
                                        base_bytes_show(arena, rows[i].key, 64));
            }
            /* A family that the schema lacks was added after the backup had begun. */
            if (tab_family_find(part->table, one.family))
                BASE_TRY(tab_writer_add(&writer, rows[i].key, &one));
        }
    }
    return tab_writer_flush(&writer);
}

/* ---- both ---- */

static CH_WAITS struct base_status read_part(struct ch_env *env, const struct bak_cell *cell,
                                             const bak_part *part, uint64_t timestamp,
                                             struct txn_scan scan, bak__row_fn *fn, void *self)
{
    if (part->table)
        return read_table(env, cell, part->name, scan, fn, self);
    struct base_arena arena = { 0 };
    struct base_status status = read_database(
        env, cell, bak_database(&arena, ch_bytes_of(part->name)), timestamp, scan, fn, self);
    base_arena_free(&arena);
    return status;
}

struct base_status bak__part_read(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, uint64_t timestamp, struct txn_range range,
                                  bak__row_fn *fn, void *self)
{
    return read_part(env, cell, part, timestamp,
                     (struct txn_scan){ range.start, range.end, .bulk = true }, fn, self);
}

static bool keep_key(void *self, struct base_bytes key, struct base_bytes value)
{
    base_buf_set(self, key);
    return false;
}

struct base_status bak__part_last(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, uint64_t timestamp, struct base_buf *key)
{
    struct txn_scan scan = { .descending = true, .keys_only = true, .limit = 1 };
    base_buf_clear(key);
    return read_part(env, cell, part, timestamp, scan, keep_key, key);
}

/* The last row that was written: when it is there as a whole, so are those before it. */
struct wanted_row {
    const struct txn_row *row;
    bool found;
};

static bool compare(void *self, struct base_bytes key, struct base_bytes value)
{
    struct wanted_row *wanted = self;
    wanted->found =
        base_bytes_eq(key, wanted->row->key) && base_bytes_eq(value, wanted->row->value);
    return false;
}

struct base_status bak__table_has(struct ch_env *env, const struct bak_cell *cell,
                                  const bak_part *part, const struct txn_row *rows, size_t count,
                                  bool *has)
{
    struct wanted_row wanted = { .row = &rows[count - 1] };
    struct txn_scan scan = { .start = wanted.row->key, .limit = 1 };
    struct base_status status = read_part(env, cell, part, 0, scan, compare, &wanted);
    *has = wanted.found;
    return status;
}

/* ---- which tables there are ---- */

static CH_WAITS struct base_status call_admin(struct ch_env *env, const struct bak_cell *cell,
                                              const struct ch_method *method, const void *request,
                                              struct base_arena *arena, void *reply)
{
    struct ch_call_options options = { .deadline = ch_in(env, PAGE_S * CH_S),
                                       .wait_for_ready = true };
    return ch_client_call(cell->admin, method, request, &options, arena, reply);
}

struct base_status bak__tables_find(struct ch_env *env, const struct bak_cell *cell,
                                    struct base_arena *arena, bak_part ***parts, size_t *count)
{
    Google__Bigtable__Admin__V2__ListTablesRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__LIST_TABLES_REQUEST__INIT;
    Google__Bigtable__Admin__V2__ListTablesResponse *reply;
    request.parent = ch_data_str("projects/-/instances/-");
    request.view = GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__SCHEMA_VIEW;
    BASE_TRY(call_admin(env, cell, ADMIN_METHOD(LIST_TABLES), &request, arena, &reply));
    *parts = BASE_NEW_ARRAY(arena, bak_part *, reply->n_tables);
    *count = 0;
    for (size_t i = 0; i < reply->n_tables; i++) {
        bt_table *table = reply->tables[i];
        if (base_bytes_starts_with(ch_bytes_of(table->name), BASE_BYTES_LIT(TAB_OWN_INSTANCE "/")))
            continue;
        bak_part *part = CH_MESSAGE(arena, bak_part, strata__backup__v1__part);
        part->name = table->name;
        part->table = table;
        (*parts)[(*count)++] = part;
    }
    return BASE_STATUS_OK;
}

struct tab_marking bak__marking(struct ch_env *env, const struct bak_cell *cell,
                                struct base_arena *arena)
{
    return (struct tab_marking){ env, cell->naming, cell->name, ch_in(env, PAGE_S * CH_S), arena };
}

struct base_status bak__table_describe(struct ch_env *env, const struct bak_cell *cell,
                                       bak_part *part, struct base_arena *arena)
{
    Google__Bigtable__Admin__V2__GetTableRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__GET_TABLE_REQUEST__INIT;
    bt_table *schema;
    request.name = part->name;
    BASE_TRY(call_admin(env, cell, ADMIN_METHOD(GET_TABLE), &request, arena, &schema));
    part->table = schema;
    return BASE_STATUS_OK;
}

/* ---- for a restore ---- */

struct base_status bak__table_is_free(struct ch_env *env, const struct bak_cell *cell,
                                      const bak_part *part, bool *free)
{
    struct base_arena arena = { 0 };
    bak_part present = *part;
    struct base_status status = bak__table_describe(env, cell, &present, &arena);
    *free = status.code == BASE_NOT_FOUND;
    base_arena_free(&arena);
    return base_status_unless(status, BASE_NOT_FOUND);
}

struct base_status bak__table_add_policy(struct ch_env *env, const struct bak_cell *cell,
                                         const bak_part *part, struct base_arena *arena)
{
    Google__Bigtable__Admin__V2__UpdateTableRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__UPDATE_TABLE_REQUEST__INIT;
    Google__Protobuf__FieldMask mask = GOOGLE__PROTOBUF__FIELD_MASK__INIT;
    ProtobufCBinaryData path = ch_data_str("automated_backup_policy");
    bt_table wanted = GOOGLE__BIGTABLE__ADMIN__V2__TABLE__INIT;
    bak_part present = *part;
    void *reply;
    if (!part->table->automated_backup_config_case)
        return BASE_STATUS_OK;
    BASE_TRY(bak__table_describe(env, cell, &present, arena));
    if (present.table->automated_backup_config_case)
        return BASE_STATUS_OK;
    wanted.name = part->name;
    wanted.automated_backup_config_case = part->table->automated_backup_config_case;
    wanted.automated_backup_policy = part->table->automated_backup_policy;
    mask.paths = &path;
    mask.n_paths = 1;
    request.table = &wanted;
    request.update_mask = &mask;
    return call_admin(env, cell, ADMIN_METHOD(UPDATE_TABLE), &request, arena, &reply);
}

struct base_status bak__table_make(struct ch_env *env, const struct bak_cell *cell,
                                   const bak_part *part, const char *mark)
{
    const struct ch_method *create_unfinished =
        &strata__tablet__v1__tabletmaster__service
             .methods[STRATA__TABLET__V1__TABLETMASTER__CREATE_UNFINISHED_TABLE];
    Strata__Tablet__V1__CreateUnfinishedTableRequest marked =
        STRATA__TABLET__V1__CREATE_UNFINISHED_TABLE_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    const char *name = base_bytes_cstr(&arena, ch_bytes_of(part->name)),
               *id = strrchr(name, '/') + 1;
    bt_table schema = *(bt_table *)ch_proto_copy(&part->table->base, &arena);
    for (size_t i = 0; i < schema.n_column_families; i++)
        if (tab_has_aggregate_type(schema.column_families[i]->value) &&
            !tab_is_aggregate(schema.column_families[i]->value))
            schema.column_families[i]->value->value_type = NULL;
    schema.name = (ProtobufCBinaryData){ 0 };
    marked.parent = ch_data_of(base_bytes(name, (size_t)(id - name) - strlen("/tables/")));
    marked.table_id = ch_data_str(id);
    marked.table = &schema;
    marked.mark = ch_data_str(mark);
    struct base_status status = call_admin(env, cell, create_unfinished, &marked, &arena, &reply);
    if (status.code == BASE_ALREADY_EXISTS) /* its mark says whose it is */
        base_status_free(&status);
    base_arena_free(&arena);
    return status;
}
