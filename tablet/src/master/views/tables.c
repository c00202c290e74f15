/* tables.c: creates and deletes what belongs to a view's record. See views.h. */
#include "chassis/fault.h"
#include "chassis/log.h"
#include "views.h"

enum { AGAIN_S = 5 };

typedef Strata__Tablet__V1__TableMeta table_meta;

/* ---- what is missing ---- */

struct records {
    table_meta *const *all, **hidden; /* hidden: the tables of views */
    size_t count, hidden_count;
    struct base_bytes *states; /* for each of `hidden`: the name of its state, if it is a view */
};

static struct records records_of(table_meta *const *all, size_t count, struct base_arena *arena)
{
    struct records records = { all, BASE_NEW_ARRAY(arena, table_meta *, count), count, 0,
                               BASE_NEW_ARRAY(arena, struct base_bytes, count) };
    for (size_t i = 0; i < count; i++) {
        if (all[i]->materialized)
            records.states[records.hidden_count] = tab_mview_state_name(all[i], arena);
        if (tab_table_role(ch_bytes_of(all[i]->name)) != TAB_PLAIN_TABLE)
            records.hidden[records.hidden_count++] = all[i];
    }
    return records;
}

/* Whether a table needs its inner stream toggled, a view lacks its state, or a state its view. */
static bool is_incomplete(const struct records *records, const table_meta *table,
                          struct base_arena *arena)
{
    struct base_bytes name =
        table->materialized ? tab_mview_state_name(table, arena) : ch_bytes_of(table->name);
    bool plain = tab_table_role(name) == TAB_PLAIN_TABLE, named = false;
    for (size_t i = 0; i < records->hidden_count && !named; i++) {
        const table_meta *other = records->hidden[i];
        if (plain)
            named = other->materialized &&
                    base_bytes_eq(ch_bytes_of(other->materialized->source), name);
        else
            named = base_bytes_eq(
                table->materialized ? ch_bytes_of(other->name) : records->states[i], name);
    }
    return plain ? named != (table->inner_stream != 0) : !named;
}

/* ---- completing it ---- */

table_meta tab_mview_table(struct base_bytes name)
{
    table_meta table = STRATA__TABLET__V1__TABLE_META__INIT;
    table.name = ch_data_of(name);
    table.version = 1;
    table.next_family = 1;
    table.creating = table.micros = true;
    return table;
}

static struct base_status set_inner_stream(void *self, table_meta *table, struct base_arena *arena,
                                           bool *keep)
{
    table->inner_stream = *(const uint64_t *)self;
    table->version++;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status toggle_stream(struct tab_admin *admin, table_meta *table)
{
    uint64_t stream = table->inner_stream ? 0 : ch_random(admin->master->env) >> 1 | 1;
    BASE_TRY(tab_master_change_table(admin->master, ch_bytes_of(table->name), set_inner_stream,
                                     &stream, admin->deadline, admin->arena, &table));
    return tab_master_tell_servers(admin->master, table, admin->deadline);
}

static CH_WAITS struct base_status create_state(struct tab_admin *admin, table_meta *view)
{
    table_meta state = tab_mview_table(tab_mview_state_name(view, admin->arena));
    if (view->creating)
        BASE_TRY(tab_master_make_tablets(admin->master, view, admin->deadline));
    BASE_TRY(tab_add_family(&state, BASE_BYTES_LIT(TAB_MVIEW_STATE_FAMILY), NULL, admin->arena));
    BASE_TRY(tab_set_cluster(admin, &state));
    BASE_TRY(tab_master_put_table(admin->master, &state, BASE_BYTES_EMPTY, admin->deadline));
    return tab_master_make_tablets(admin->master, &state, admin->deadline);
}

struct base_status tab_mviews_complete(struct tab_admin *admin, struct base_bytes instance)
{
    const char *prefix =
        instance.len ? base_arena_printf(admin->arena, "%.*s/", BASE_FMT(instance)) : "";
    table_meta **tables;
    size_t count;
    BASE_TRY(
        tab_master_tables(admin->master, prefix, admin->deadline, admin->arena, &tables, &count));
    struct records records = records_of(tables, count, admin->arena);
    while (count-- > 0) { /* by name, so a source records its changes before a maintainer starts */
        table_meta *table = tables[count];
        ch_yield_if_long();
        if (!is_incomplete(&records, table, admin->arena))
            continue;
        BASE_TRY(tab_master_check(admin->master)); /* so no other master has changed the records */
        BASE_TRY(ch_fault(admin->master->env, "view_complete"));
        enum tab_table_role role = tab_table_role(ch_bytes_of(table->name));
        BASE_TRY(role == TAB_PLAIN_TABLE  ? toggle_stream(admin, table)
                 : role == TAB_MVIEW_ROWS ? create_state(admin, table)
                                          : tab_delete_table(admin, table));
    }
    return BASE_STATUS_OK;
}

static void complete_all(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_master *master = arg;
    struct base_arena arena = { 0 };
    if (ch_mutex_lock(&master->schema, CH_NEVER) != CH_OK)
        return;
    struct tab_admin admin = { master, ch_in(master->env, TAB_ADMIN_TIMEOUT_S * CH_S), &arena };
    struct base_status status = tab_mviews_complete(&admin, BASE_BYTES_EMPTY);
    ch_mutex_unlock(&master->schema);
    if (base_failed(status)) {
        ch_warn(master->env, "cannot complete a materialized view: %s", base_status_text(&status));
        ch_sleep_until(master->env, ch_in(master->env, AGAIN_S * CH_S));
    }
    tab_master_tables_changed(master, false); /* so the next pass checks again */
    master->completing_views = false;
    base_status_free(&status);
    base_arena_free(&arena);
}

void tab_master_check_mviews(struct tab_master *master)
{
    struct base_arena arena = { 0 };
    struct records records = records_of(master->tables.all, master->tables.count, &arena);
    for (size_t i = 0; i < records.count && !master->completing_views; i++)
        master->completing_views = is_incomplete(&records, records.all[i], &arena) &&
                                   base_status_drop(ch_gate_spawn(&master->gate, "views",
                                                                  complete_all, master)) == BASE_OK;
    base_arena_free(&arena);
}

/* ---- after a recovery ---- */

static struct base_status make_empty(void *self, table_meta *table, struct base_arena *arena,
                                     bool *keep)
{
    table->deleted = !table->materialized;
    if (table->materialized) {
        table->id = *(const uint64_t *)self;
        table->creating = true;
        table->materialized->filled_us = 0;
    }
    return BASE_STATUS_OK;
}

/* A sweep removes the tablets of the old numbers, and their files. */
struct base_status tab_mviews_empty(struct tab_master *master)
{
    for (size_t i = 0; i < master->tables.count; i++) {
        struct base_bytes name = ch_bytes_of(master->tables.all[i]->name);
        ch_time deadline = ch_in(master->env, TAB_ADMIN_TIMEOUT_S * CH_S);
        struct base_arena arena = { 0 };
        table_meta *table;
        uint64_t number;
        if (tab_table_role(name) == TAB_PLAIN_TABLE)
            continue;
        BASE_TRY(tab_master_new_number(master, deadline, &number));
        struct base_status status =
            tab_master_change_record(master, name, make_empty, &number, deadline, &arena, &table);
        if (!base_failed(status))
            status = tab_master_tell_servers(master, table, deadline);
        base_arena_free(&arena);
        BASE_TRY(status);
    }
    return BASE_STATUS_OK;
}
