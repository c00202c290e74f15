/* master_schema.c: the tables' records in METADATA's schema rows (metadata_key.h). Reads and writes
 * them, tells every live tabletserver, and creates the tablets of a new table. A table's row is the
 * commit point of its creation and of its deletion. A pass completes what was begun
 * (master_pass.c). */

#include "master.h"
#include "master/admin/master_admin.h"
#include "master/admin/master_quota.h"
#include "master/backup/backup.h"
#include "metadata/materialized.h"
#include "metadata/schema.h"
#include "strata/tablet/v1/tablet.strata.h"

typedef Strata__Tablet__V1__TableMeta table_meta;

enum { TOLD_AT_ONCE = 64, MADE_AT_ONCE = 16 };
enum { RECORD_BYTES_MAX = 8 << 20 }; /* it must fit into a request */

/* ---- reading the tables ---- */

struct base_status tab_master_tables(struct tab_master *master, const char *prefix,
                                     ch_time deadline, struct base_arena *arena,
                                     table_meta ***tables, size_t *count)
{
    struct tab_meta_row *rows;
    BASE_TRY(tab_meta_list_named(master->metadata, 't', prefix, deadline, arena, &rows, count));
    *tables = BASE_NEW_ARRAY(arena, table_meta *, *count);
    for (size_t i = 0; i < *count; i++)
        BASE_TRY(ch_proto_decode(&strata__tablet__v1__table_meta__descriptor, rows[i].value, arena,
                                 (ProtobufCMessage **)&(*tables)[i]));
    return BASE_STATUS_OK;
}

/* ---- writing them ---- */

static CH_WAITS struct base_status write_table(struct tab_master *master, const table_meta *table,
                                               struct tab_meta_row *row, bool create,
                                               ch_time deadline)
{
    size_t bytes = protobuf_c_message_get_packed_size(&table->base);
    if (bytes > row->value.len && bytes > RECORD_BYTES_MAX)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "The table's families, views and splits would have %zu bytes; the limit is %d", bytes,
            RECORD_BYTES_MAX);
    if (bytes > row->value.len)
        BASE_TRY(tab_quota_record(master, 't', "Table", create, bytes - row->value.len, deadline));
    return tab_meta_put(master->metadata, row, &table->base, create, deadline);
}

struct base_status tab_master_new_number(struct tab_master *master, ch_time deadline,
                                         uint64_t *number)
{
    struct base_arena arena = { 0 };
    struct base_buf key = { 0 };
    struct tab_meta_row row = { 0 };
    uint8_t value[8];
    tab_meta_schema_key(&key, 'n', BASE_BYTES_EMPTY);
    struct base_status status =
        tab_metadata_get(master->metadata, base_buf_bytes(&key), deadline, &arena, &row);
    bool create = status.code == BASE_NOT_FOUND;
    if (create)
        base_status_free(&status);
    if (!base_failed(status)) {
        *number = create || row.value.len != 8 ? TAB_TABLE_FIRST : base_get_be64(row.value.data);
        base_put_be64(value, *number + 1);
        row.key = base_buf_bytes(&key);
        row.value = base_bytes(value, sizeof(value));
        status = tab_metadata_write(master->metadata, &row, create, deadline);
    }
    base_buf_free(&key);
    base_arena_free(&arena);
    return base_status_wrap(status, "table number");
}

static struct base_status name_is_taken(const table_meta *table)
{
    return base_status_make(BASE_ALREADY_EXISTS, "Table already exists: %.*s",
                            BASE_FMT(ch_bytes_of(table->name)));
}

struct base_status tab_master_check_id(struct tab_master *master, struct base_bytes name,
                                       ch_time deadline)
{
    static const struct {
        char letter;
        const char *part, *what;
    } kinds[] = { { 't', "/tables/", "table" },
                  { TAB_META_LOGICAL_VIEW, TAB_LOGICAL_VIEWS_PART, "logical view" },
                  { 't', TAB_MVIEWS_PART, "materialized view" } };
    struct base_bytes id = tab_name_id(name);
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        struct base_arena arena = { 0 };
        struct tab_meta_row row;
        if (tab_name_has(name, TAB_INSTANCE_PARTS, kinds[i].part))
            continue;
        const char *other = base_arena_printf(&arena, "%.*s%s%.*s",
                                              BASE_FMT(tab_name_head(name, TAB_INSTANCE_PARTS)),
                                              kinds[i].part, BASE_FMT(id));
        struct base_status status =
            tab_meta_get_named(master->metadata, kinds[i].letter, kinds[i].what,
                               base_bytes_str(other), deadline, &arena, &row);
        base_arena_free(&arena);
        if (!base_failed(status))
            return base_status_make(
                BASE_FAILED_PRECONDITION,
                "The instance has a %s named %.*s. Delete it, or choose another ID", kinds[i].what,
                BASE_FMT(id));
        BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    }
    return BASE_STATUS_OK;
}

/* A DeleteTable may have ended before it told the servers. One that still knew the old table would
 * send it the new one's writes. So all forget the name: after the old record is gone, or they could
 * read it again, and before the new one is written, because this call may be cut off too. */
static CH_WAITS struct base_status free_name(struct tab_master *master, const table_meta *table,
                                             ch_time deadline)
{
    struct base_arena arena = { 0 };
    table_meta *present, earlier = STRATA__TABLET__V1__TABLE_META__INIT;
    struct base_status status = tab_meta_get_table(master->metadata, ch_bytes_of(table->name),
                                                   deadline, &arena, &present, NULL);
    base_arena_free(&arena);
    if (!base_failed(status))
        return name_is_taken(table);
    BASE_TRY(base_status_unless(status, BASE_NOT_FOUND));
    earlier.name = table->name;
    earlier.id = table->id - 1; /* a server forgets any number up to this one */
    earlier.deleted = true;
    return tab_master_tell_servers(master, &earlier, deadline);
}

/* A master that was deposed after the check cannot overwrite its successor's mark. */
static CH_WAITS struct base_status put_mark(struct tab_admin *admin, table_meta *table,
                                            struct base_bytes text)
{
    struct tab_mark old;
    BASE_TRY(tab_marks_of(tab_admin_marking(admin), &table, 1, &old));
    BASE_TRY(tab_master_check(admin->master));
    return tab_mark_write(
        tab_admin_marking(admin), ch_bytes_of(table->name),
        tab_mark_for(admin->arena, base_bytes_cstr(admin->arena, text), table->id), old.version);
}

struct base_status tab_master_put_table(struct tab_master *master, table_meta *table,
                                        struct base_bytes mark, ch_time deadline)
{
    struct base_buf key = { 0 };
    if (tab_table_role(ch_bytes_of(table->name)) != TAB_MVIEW_STATE)
        BASE_TRY(tab_master_check_id(master, ch_bytes_of(table->name), deadline));
    BASE_TRY(tab_master_new_number(master, deadline, &table->id));
    BASE_TRY(free_name(master, table, deadline));
    if (mark.len) {
        struct base_arena arena = { 0 };
        struct base_status marked =
            put_mark(&(struct tab_admin){ master, deadline, &arena }, table, mark);
        base_arena_free(&arena);
        BASE_TRY(marked);
    }
    tab_meta_schema_key(&key, 't', ch_bytes_of(table->name));
    struct tab_meta_row row = { .key = base_buf_bytes(&key) };
    struct base_status status = write_table(master, table, &row, true, deadline);
    tab_master_tables_changed(master, status.code == BASE_DEADLINE_EXCEEDED);
    base_buf_free(&key);
    if (status.code != BASE_FAILED_PRECONDITION)
        return status;
    base_status_free(&status);
    return name_is_taken(table);
}

struct base_status tab_master_change_table(struct tab_master *master, struct base_bytes name,
                                           tab_change_table_fn *change, void *self,
                                           ch_time deadline, struct base_arena *arena,
                                           table_meta **table)
{
    BASE_TRY(tab_check_plain_table(name));
    return tab_master_change_record(master, name, change, self, deadline, arena, table);
}

struct base_status tab_master_change_record(struct tab_master *master, struct base_bytes name,
                                            tab_change_table_fn *change, void *self,
                                            ch_time deadline, struct base_arena *arena,
                                            table_meta **table)
{
    for (;;) {
        struct tab_meta_row row;
        bool keep = false;
        BASE_TRY(tab_meta_get_table(master->metadata, name, deadline, arena, table, &row));
        BASE_TRY(change(self, *table, arena, &keep));
        if (keep)
            return BASE_STATUS_OK;
        struct base_status status = (*table)->deleted
                                        ? tab_metadata_delete(master->metadata, &row, deadline)
                                        : write_table(master, *table, &row, false, deadline);
        tab_master_tables_changed(master, status.code == BASE_DEADLINE_EXCEEDED);
        if (status.code == BASE_DEADLINE_EXCEEDED)
            master->doubt = 0;
        if (status.code != BASE_FAILED_PRECONDITION)
            return status;
        base_status_free(&status);
    }
}

struct telling {
    struct tab_master *master;
    table_meta *table;
    struct base_arena *arena;
    struct tab_live *live;
    bool missed; /* a server did not confirm */
};

static CH_WAITS struct base_status tell(void *self, size_t index)
{
    struct telling *telling = self;
    Strata__Tablet__V1__SetSchemaRequest request = STRATA__TABLET__V1__SET_SCHEMA_REQUEST__INIT;
    void *reply;
    request.table = telling->table;
    if (telling->live[index].alive &&
        base_status_drop(tab_master_call(telling->master, telling->live[index].address,
                                         STRATA__TABLET__V1__TABLETSERVER__SET_SCHEMA, &request,
                                         ch_in(telling->master->env, 2 * CH_S), telling->arena,
                                         &reply)) != BASE_OK)
        telling->missed = true;
    return BASE_STATUS_OK;
}

struct base_status tab_master_tell_servers(struct tab_master *master, table_meta *table,
                                           ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_status status;
    for (;;) {
        struct telling telling = { master, table, &arena };
        size_t count;
        status = tab_master_live(master, deadline, &arena, &telling.live, &count);
        if (!base_failed(status))
            status = tab_master_each("new schema", count, TOLD_AT_ONCE, tell, &telling);
        if (base_failed(status) || !telling.missed)
            break;
        if (ch_in(master->env, 100 * CH_MS) >= deadline ||
            ch_sleep_until(master->env, ch_in(master->env, 100 * CH_MS)) != CH_TIMEOUT) {
            status =
                base_status_make(BASE_UNAVAILABLE, "a tabletserver did not confirm the new schema");
            break;
        }
        base_arena_reset(&arena);
    }
    if (base_failed(status))
        master->doubt = 0;
    base_arena_free(&arena);
    return status;
}

/* ---- tablets of a new table ---- */

struct making {
    struct tab_master *master;
    const table_meta *table;
    const char *name;
    Strata__Tablet__V1__TabletMeta *const *tablets;
    struct tab_live *live; /* only those that are alive */
    size_t live_count, turn;
    ch_time deadline;
};

static CH_WAITS struct base_status make_tablet(void *self, size_t index)
{
    struct making *making = self;
    struct tab_master *master = making->master;
    const struct tab_live *to = &making->live[(making->turn + index) % making->live_count];
    Strata__Tablet__V1__TabletMeta meta = *making->tablets[index];
    bool made; /* else an earlier attempt made it */
    meta.id = ch_random(master->env) | 1;
    meta.table = making->table->id;
    meta.server = ch_data_str(to->server);
    meta.address = ch_data_str(to->address);
    BASE_TRY(tab_meta_ensure_tablet(master->metadata, &meta, making->deadline, &made));
    return made ? tab_master_load(master, &meta, making->name, to->address, making->deadline)
                : BASE_STATUS_OK;
}

/* The rows of all tablets are there, so the table is complete, whichever servers have them. */
static struct base_status complete(void *self, table_meta *table, struct base_arena *arena,
                                   bool *keep)
{
    const uint64_t *id = self;
    *keep = table->id != *id || !table->creating;
    table->creating = false;
    table->n_splits = 0;
    return BASE_STATUS_OK;
}

struct base_status tab_master_put_tablets(struct tab_master *master, const table_meta *table,
                                          Strata__Tablet__V1__TabletMeta *const *tablets,
                                          size_t count, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct making making = { master, table, base_bytes_cstr(&arena, ch_bytes_of(table->name)),
                             tablets, .deadline = deadline };
    size_t locks;
    struct base_status status = tab_master_live(master, deadline, &arena, &making.live, &locks);
    for (size_t i = 0; i < locks; i++)
        if (making.live[i].alive)
            making.live[making.live_count++] = making.live[i];
    if (!base_failed(status) && making.live_count == 0)
        status = base_status_make(BASE_UNAVAILABLE, "there is no tabletserver");
    if (!base_failed(status)) {
        making.turn = ch_random_below(master->env, making.live_count);
        status = tab_master_each("make tablets", count, MADE_AT_ONCE, make_tablet, &making);
    }
    base_arena_free(&arena);
    return status;
}

struct base_status tab_master_make_tablets(struct tab_master *master, const table_meta *table,
                                           ch_time deadline)
{
    struct base_arena arena = { 0 };
    size_t count = table->n_splits + 1;
    Strata__Tablet__V1__TabletMeta **tablets =
        BASE_NEW_ARRAY(&arena, Strata__Tablet__V1__TabletMeta *, count);
    for (size_t i = 0; i < count; i++) {
        tablets[i] =
            CH_MESSAGE(&arena, Strata__Tablet__V1__TabletMeta, strata__tablet__v1__tablet_meta);
        tablets[i]->start = i > 0 ? table->splits[i - 1] : ch_data_of(BASE_BYTES_EMPTY);
        tablets[i]->end = i < table->n_splits ? table->splits[i] : ch_data_of(BASE_BYTES_EMPTY);
    }
    struct base_status status = tab_master_put_tablets(master, table, tablets, count, deadline);
    table_meta *now;
    if (!base_failed(status))
        status = tab_master_change_record(master, ch_bytes_of(table->name), complete,
                                          (void *)&table->id, deadline, &arena, &now);
    if (table->backup_policy)
        tab_backup_worker_wake(master);
    base_arena_free(&arena);
    return status;
}
