/* recover_writes.c: see recover_writes.h. A key gets its next write only after the last one was
 * acknowledged. So its writes have one order, and a read tells how many of them have survived. */
#include "recover_writes.h"

#include "excused.h"
#include "tablet/tablet.h"

#define BT(name) Google__Bigtable__V2__##name
#define BT_NEW(arena, Type, prefix) CH_MESSAGE(arena, BT(Type), google__bigtable__v2__##prefix)

enum { KEYS_MAX = 4000, WRITERS = 4, VALUE_BYTES = 600 };
enum { CREATED = 1, OVERWRITTEN, DELETED }; /* after so many writes */
static const char *const TABLES[] = { QUIET_TABLE, "projects/p/instances/i/tables/a", BT_TABLE };
enum { TABLE_COUNT = 3, DATASTORE = TABLE_COUNT };

static struct {
    struct key {
        char name[16];
        size_t place; /* a table, or DATASTORE */
        size_t sent, acknowledged;
        int64_t done_us[DELETED];
    } keys[KEYS_MAX];
    size_t count, first_place;
    struct ch_gate writers;
} load;

/* Empty: the key is absent. */
static const char *value_after(const struct key *key, size_t writes, struct base_arena *arena)
{
    uint64_t number = (uint64_t)(key - load.keys) * DELETED + writes;

    return writes % DELETED ? cell_text(arena, number, VALUE_BYTES) : "";
}

/* ---- writing ---- */

static CH_WAITS bool put_row(struct ds_api *api, const struct key *key, const char *value,
                             struct base_arena *arena)
{
    BT(MutateRowRequest) *request = BT_NEW(arena, MutateRowRequest, mutate_row_request);
    BT(Mutation) *mutation = BT_NEW(arena, Mutation, mutation);

    if (*value) {
        mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
        mutation->set_cell = BT_NEW(arena, Mutation__SetCell, mutation__set_cell);
        mutation->set_cell->family_name = ch_data_str("f");
        mutation->set_cell->value = ch_data_str(value);
    } else {
        mutation->mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_ROW;
        mutation->delete_from_row =
            BT_NEW(arena, Mutation__DeleteFromRow, mutation__delete_from_row);
    }
    request->table_name = ch_data_str(TABLES[key->place]);
    request->row_key = ch_data_str(key->name);
    request->mutations = &mutation;
    request->n_mutations = 1;
    return base_status_drop(tab_mutate_row(api->bigtable, request, ch_in(api->env, 3 * CH_S))) ==
           BASE_OK;
}

static CH_WAITS bool put_entity(struct ds_api *api, const struct key *key, const char *value,
                                struct base_arena *arena)
{
    ds_entity *entity = ds_entity_new(arena, "Write", key->name);
    ds_mutation *mutation = *value ? ds_upsert(arena, entity) : ds_delete(arena, entity->key);

    ds_set_text(arena, entity, "value", value);
    return ds_commit(api, arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE;
}

static CH_WAITS bool put(struct ds_api *api, struct key *key)
{
    struct base_arena arena = { 0 };
    const char *value = value_after(key, ++key->sent, &arena);
    bool done = key->place == DATASTORE ? put_entity(api, key, value, &arena)
                                        : put_row(api, key, value, &arena);

    if (done)
        key->done_us[key->acknowledged++] = ch_wall_us(cell_env());
    base_arena_free(&arena);
    return done;
}

static struct key *key_new(size_t place)
{
    MUST(load.count < KEYS_MAX, "too many keys");
    struct key *key = &load.keys[load.count++];

    snprintf(key->name, sizeof(key->name), "r%04x-%u", (unsigned)cell_below(1 << 16),
             (unsigned)load.count);
    key->place = place;
    return key;
}

static void writer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api api;

    ds_open(&api, cell_env(), cell_below(CELL_QUERYSERVERS));
    while (!cell.stop) {
        struct key *key = &load.keys[cell_below(load.count)];

        if (cell_below(2) || key->sent > key->acknowledged || key->sent == DELETED ||
            key->place < load.first_place)
            key = key_new(load.first_place + cell_below(DATASTORE + 1 - load.first_place));
        put(&api, key);
        cell_rest(20 * CH_MS, 400 * CH_MS);
    }
    ds_close(&api);
}

void writes_everywhere(struct ds_api *api)
{
    ch_time deadline = recover_deadline();

    for (size_t i = 0; i < TABLE_COUNT; i++)
        OK(tab_ensure_table(api->bigtable, "projects/p/instances/i", strrchr(TABLES[i], '/') + 1,
                            &(struct tab_family_def){ "f" }, 1, deadline));
    for (size_t place = 0; place <= DATASTORE; place++)
        while (!put(api, key_new(place))) {
            MUST(ch_now(cell_env()) < deadline, "place %zu takes no write: %s", place, api->said);
            cell_rest(CH_S, CH_S);
        }
}

void writes_start(void)
{
    cell.stop = false;
    ch_gate_init(&load.writers, cell_env(), "writers");
    for (size_t i = 0; i < WRITERS; i++)
        OK(ch_gate_spawn(&load.writers, "writer", writer_fiber, NULL));
}

void writes_leave_one_table(void)
{
    load.first_place = 1;
}

void writes_stop(void)
{
    cell.stop = true;
    ch_gate_join_always(&load.writers);
}

/* ---- checking ---- */

static CH_WAITS struct base_bytes get(struct ds_api *api, const struct key *key,
                                      struct base_arena *arena)
{
    ch_time deadline = recover_deadline();

    if (key->place == DATASTORE) {
        ds_key *name = ds_key_new(arena, "Write", key->name);
        ds_entity *found;

        while (!ds_lookup(api, arena, BASE_BYTES_EMPTY, &name, 1, &found)) {
            MUST(ch_now(cell_env()) < deadline, "%s cannot be read: %s", key->name, api->said);
            cell_rest(CH_MS, 100 * CH_MS);
        }
        return found ? ds_text(found, "value") : BASE_BYTES_EMPTY;
    }
    BT(ReadRowsRequest) *request = BT_NEW(arena, ReadRowsRequest, read_rows_request);
    ProtobufCBinaryData name = ch_data_str(key->name);
    struct tab_row *rows;
    size_t count;

    request->table_name = ch_data_str(TABLES[key->place]);
    request->rows = BT_NEW(arena, RowSet, row_set);
    request->rows->row_keys = &name;
    request->rows->n_row_keys = 1;
    OK(tab_read_all(api->bigtable, request, deadline, arena, &rows, &count));
    MUST(count == 0 || rows[0].cell_count == 1, "%s has its cell twice", key->name);
    return count ? rows[0].cells[0].value : BASE_BYTES_EMPTY;
}

static CH_WAITS size_t writes_survived(struct ds_api *api, const struct key *key)
{
    struct base_arena arena = { 0 };
    struct base_bytes value = get(api, key, &arena);
    size_t writes = key->sent;

    for (; !base_bytes_eq_str(value, value_after(key, writes, &arena)); writes--)
        MUST(writes > 0, "%s in place %zu has a wrong value", key->name, key->place);
    base_arena_free(&arena);
    return writes;
}

static bool may_be_lost(const struct writes_loss *loss, const struct key *key, size_t write)
{
    /* Garbage collection after the fault's end removes a version that a lost commit had
     * replaced. */
    if (key->place == DATASTORE && loss->possible_until_us < INT64_MAX)
        write = key->acknowledged - 1;
    int64_t done_us = key->done_us[write];

    return done_us + (key->place == DATASTORE ? loss->apply_us : 0) >= loss->possible_from_us &&
           done_us <= loss->possible_until_us;
}

static bool was_warned_of(const struct writes_loss *loss, const struct key *key, int64_t done_us)
{
    struct base_bytes row = base_bytes_str(key->name);

    for (size_t i = 0; i < loss->damage_count; i++) {
        const struct tab_damage *d = &loss->damages[i];

        if (key->place == DATASTORE
                ? strncmp(d->table, TAB_OWN_INSTANCE, strlen(TAB_OWN_INSTANCE)) == 0
                : strcmp(d->table, TABLES[key->place]) == 0 && base_bytes_cmp(row, d->start) >= 0 &&
                      (d->end.len == 0 || base_bytes_cmp(row, d->end) < 0))
            return true;
    }
    return done_us >= loss->safe_before_us ||
           (key->place == DATASTORE && done_us > loss->shards_safe_until);
}

void writes_check(struct ds_api *api, const struct writes_loss *loss)
{
    size_t all[2] = { 0 }, lost[2] = { 0 }; /* of the old writes, and of the excused ones */
    const struct key *wrong = NULL, *unwarned = NULL;

    for (struct key *key = load.keys; key < load.keys + load.count; key++) {
        size_t survived = writes_survived(api, key);

        for (size_t i = 0; i < key->acknowledged; i++) {
            bool excused = loss && may_be_lost(loss, key, i);

            all[excused]++;
            lost[excused] += i >= survived;
            if (i >= survived && !excused)
                wrong = key;
            else if (i >= survived && !was_warned_of(loss, key, key->done_us[i]))
                unwarned = key;
        }
        key->sent = key->acknowledged = survived;
    }
    if (loss)
        excused_add("acknowledged writes", all[true], all[false] + all[true]);
    if (loss && getenv("STRATA_VERBOSE"))
        fprintf(stderr,
                "seed %" PRIu64 ": %s: lost %zu of %zu old and %zu of %zu later writes, %zu "
                "damaged ranges\n",
                cell.seed, loss->fault, lost[false], all[false], lost[true], all[true],
                loss->damage_count);
    MUST(!wrong, "%s: %zu of %zu old writes are lost, such as one of %s in place %zu",
         loss ? loss->fault : "after the recovery", lost[false], all[false], wrong->name,
         wrong->place);
    MUST(!unwarned, "%s: a write of %s in place %zu is lost without a warning", loss->fault,
         unwarned->name, unwarned->place);
}
