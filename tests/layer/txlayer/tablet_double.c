/* tablet_double.c: see tablet_double.h: the client's calls, and the weather on their way. What is
 * kept is in tablet_double_store.c. */
#include "tablet_double.h"

#include <stdlib.h>
#include <sys/param.h>

#include "../draws.h"
#include "chassis/proto.h"
#include "chassis/sim.h"
#include "../../../tablet/src/client/put_plain.h"
#include "../../../tablet/src/client/rowset.h"
#include "../../../tablet/src/client/snapshot_plain.h"
#include "tablet/drop.h"
#include "tablet/split.h"
#include "base/run.h"
#include "tablet_double_store.h"
#include "tablet_double_versions.h"

enum { PAGE_ROWS = 200, CUTS_MAX = 16 };

struct tablet_double {
    const char *zone;
    struct tablet_double *next;
    struct ch_env *world;
    struct ch_gate gate;
    struct tablet_double_faults faults;
    struct draws draws;
    struct tablet_double_counts counts;
    struct store_tables tables;
    struct versions versions;
    const void *cuts[CUTS_MAX];
};

struct tab_client {
    struct ch_env *env;
    struct tablet_double *tablet;
};

static struct tablet_double *all;

struct tablet_double *tablet_double_new(struct ch_env *world, const char *zone)
{
    struct tablet_double *tablet = calloc(1, sizeof(*tablet));
    tablet->world = world;
    tablet->draws.state = ch_random(world);
    ch_gate_init(&tablet->gate, world, "tablet double");
    TAILQ_INIT(&tablet->tables);
    tablet->zone = zone;
    tablet->next = all;
    all = tablet;
    return tablet;
}

void tablet_double_free(struct tablet_double *tablet)
{
    ch_gate_stop(&tablet->gate);
    store_free(&tablet->tables);
    base_arena_free(&tablet->versions.arena);
    struct tablet_double **at = &all;
    while (*at != tablet)
        at = &(*at)->next;
    *at = tablet->next;
    free(tablet);
}

void tablet_double_faults(struct tablet_double *tablet, const struct tablet_double_faults *faults)
{
    tablet->faults = *faults;
}

void tablet_double_plain_answers(struct tablet_double *tablet, bool plain)
{
    tablet->draws.off = plain;
}

void tablet_double_cut(struct tablet_double *tablet, const void *node, bool cut)
{
    for (size_t i = 0; i < CUTS_MAX; i++)
        if (tablet->cuts[i] == node)
            tablet->cuts[i] = NULL;
    for (size_t i = 0; cut && i < CUTS_MAX; i++)
        if (!tablet->cuts[i]) {
            tablet->cuts[i] = node;
            return;
        }
}

struct tablet_double_counts tablet_double_counts(const struct tablet_double *tablet)
{
    return tablet->counts;
}

struct versions *tablet_double_versions(struct tablet_double *tablet)
{
    return &tablet->versions;
}

/* ---- weather ---- */

static uint64_t dice(struct tab_client *client, uint64_t sides)
{
    return ch_random_below(client->env, sides);
}

static bool chance(struct tab_client *client, uint32_t in_1000)
{
    return in_1000 && dice(client, 1000) < in_1000;
}

static bool is_cut(struct tab_client *client)
{
    const void *node = ch_sim_node_of(client->env);
    for (size_t i = 0; node && i < CUTS_MAX; i++)
        if (client->tablet->cuts[i] == node)
            return true;
    return false;
}

/* One way of a call. */
static CH_WAITS struct base_status travel(struct tab_client *client, ch_time deadline)
{
    const struct tablet_double_faults *faults = &client->tablet->faults;
    ch_time spread = faults->delay_max - faults->delay_min,
            arrive = ch_now(client->env) + faults->delay_min;
    if (ch_cancelled())
        return base_status_make(BASE_CANCELLED, "tablet double: cancelled");
    if (spread > 0)
        arrive += (ch_time)dice(client, (uint64_t)spread);
    arrive += draw_lateness(&client->tablet->draws);
    if (is_cut(client))
        arrive = CH_NEVER;
    if (arrive <= ch_now(client->env))
        return BASE_STATUS_OK;
    enum ch_outcome outcome = ch_sleep_until(client->env, arrive < deadline ? arrive : deadline);
    if (outcome == CH_CANCELLED)
        return base_status_make(BASE_CANCELLED, "tablet double: cancelled");
    if (arrive >= deadline)
        return base_status_make(BASE_DEADLINE_EXCEEDED, "tablet double: deadline");
    return BASE_STATUS_OK;
}

struct late {
    struct tablet_double *tablet;
    struct base_arena arena;
    ProtobufCMessage *request;
    void (*run)(struct tablet_double *tablet, const void *request, uint64_t seed);
    ch_time when;
};

static void come_late(void *arg)
{
    CH_FIBER_ENTRY();
    struct late *late = arg;
    if (ch_sleep_until(late->tablet->world, late->when) == CH_TIMEOUT)
        late->run(late->tablet, late->request, 0);
    base_arena_free(&late->arena);
    free(late);
}

/* A call with an effect. What its caller learns and what happened may differ. */
static CH_WAITS struct base_status effect(struct tab_client *client, const void *request,
                                          ch_time deadline,
                                          void (*run)(struct tablet_double *tablet,
                                                      const void *request, uint64_t seed))
{
    struct tablet_double *tablet = client->tablet;
    struct base_status status = travel(client, deadline);
    bool lost = base_failed(status) || chance(client, tablet->faults.lose_before);
    if (lost && chance(client, tablet->faults.late ? 500 : 0)) {
        struct late *late = calloc(1, sizeof(*late));
        late->tablet = tablet;
        late->request = ch_proto_copy(request, &late->arena);
        late->run = run;
        late->when =
            ch_now(tablet->world) + (ch_time)dice(client, (uint64_t)tablet->faults.late_max + 1);
        tablet->counts.lates++;
        BASE_ASSERT(!base_failed(ch_gate_spawn(&tablet->gate, "late", come_late, late)));
    }
    if (base_failed(status))
        return status;
    if (lost)
        return base_status_make(BASE_UNAVAILABLE, "tablet double: lost on its way");
    bool cut_short = chance(client, tablet->faults.lose_after);
    run(tablet, request, cut_short ? dice(client, UINT32_MAX) | 1 : 0);
    status = travel(client, deadline);
    if (!base_failed(status) && cut_short)
        return base_status_make(BASE_UNAVAILABLE, "tablet double: the reply is lost");
    return status;
}

/* ---- tablet.h ---- */

struct tab_client *tab_client_new(struct ch_env *env, const struct tab_client_options *options)
{
    struct tab_client *client = calloc(1, sizeof(*client));
    /* The target is "/<zone>/tabletserver". */
    size_t len = strcspn(options->target + 1, "/");
    struct tablet_double *tablet = all;
    while (tablet && tablet->next &&
           (strlen(tablet->zone) != len || memcmp(tablet->zone, options->target + 1, len) != 0))
        tablet = tablet->next;
    *client = (struct tab_client){ env, tablet };
    BASE_ASSERT(tablet);
    return client;
}

void tab_client_free(struct tab_client *client)
{
    free(client);
}

/* With a seed, some of the entries only. */
static void run_mutate_rows(struct tablet_double *tablet, const void *message, uint64_t seed)
{
    const Google__Bigtable__V2__MutateRowsRequest *request = message;
    struct store_table *table =
        store_table(&tablet->tables, ch_bytes_of(request->table_name), false);
    for (size_t i = 0; i < request->n_entries; i++) {
        seed = seed * 6364136223846793005ULL + (seed ? 1442695040888963407ULL : 0);
        if (!(seed >> 63))
            store_mutate(table, ch_bytes_of(request->entries[i]->row_key),
                         request->entries[i]->mutations, request->entries[i]->n_mutations);
    }
}

/* Whether the request sets a cell whose value contains the text. */
static bool adds(const Google__Bigtable__V2__MutateRowsRequest *request, const char *text)
{
    for (size_t i = 0; i < request->n_entries; i++)
        for (size_t m = 0; m < request->entries[i]->n_mutations; m++) {
            const Google__Bigtable__V2__Mutation *mutation = request->entries[i]->mutations[m];
            if (mutation->mutation_case != GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL)
                continue;
            ProtobufCBinaryData value = mutation->set_cell->value;
            if (!*text || (value.len && memmem(value.data, value.len, text, strlen(text))))
                return true;
        }
    return false;
}

struct base_status tab_mutate_rows(struct tab_client *client,
                                   const Google__Bigtable__V2__MutateRowsRequest *request,
                                   ch_time deadline)
{
    ch_time slow = client->tablet->faults.slow_rows;
    BASE_ASSERT(request->n_entries && request->n_entries <= 100000);
    if (slow)
        ch_sleep_until(client->env, ch_in(client->env, slow));
    if (client->tablet->faults.stuck && adds(request, client->tablet->faults.stuck))
        return base_status_make(BASE_UNAVAILABLE, "the row is stuck");
    if (client->tablet->faults.full && adds(request, "") &&
        !base_bytes_eq_str(ch_bytes_of(request->app_profile_id), TAB_PROFILE_RESERVE))
        return base_status_wrap(base_status_because(base_status_make(BASE_RESOURCE_EXHAUSTED, "%s",
                                                                     client->tablet->faults.full),
                                                    BASE_REASON_NO_SPACE),
                                "MutateRows to somebody");
    client->tablet->counts.mutate_rows++;
    client->tablet->counts.mutations += request->n_entries;
    return effect(client, request, deadline, run_mutate_rows);
}

struct base_status tab_put_cells(struct tab_client *client, const struct tab_put *put,
                                 ch_time deadline)
{
    struct draws *draws = &client->tablet->draws;
    struct tab_put first = *put, last = *put;
    /* The cells of two servers are written apart, and the later ones may be the first to arrive. */
    if (put->count > 1 && draw_one_in(draws, 4)) {
        first.count = 1 + draw_below(draws, put->count - 1);
        last.cells += first.count;
        last.count -= first.count;
        BASE_TRY(tab_plain_put(client, &last, deadline));
    }
    return tab_plain_put(client, &first, deadline);
}

static void run_drop(struct tablet_double *tablet, const void *message, uint64_t seed)
{
    const Google__Bigtable__Admin__V2__DropRowRangeRequest *request = message;
    struct store_table *table = store_table(&tablet->tables, ch_bytes_of(request->name), false);
    struct base_bytes prefix = ch_bytes_of(request->row_key_prefix);
    Google__Bigtable__V2__Mutation gone = GOOGLE__BIGTABLE__V2__MUTATION__INIT, *mutations = &gone;
    struct store_row *row;
    gone.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_DELETE_FROM_ROW;
    while ((row = store_seek(table, prefix, false)) &&
           base_bytes_starts_with(base_bytes(row->key, row->len), prefix))
        store_mutate(table, base_bytes(row->key, row->len), &mutations, 1);
}

struct base_status tab_drop_prefix(struct tab_client *client, struct base_bytes table,
                                   struct base_bytes prefix, ch_time deadline)
{
    Google__Bigtable__Admin__V2__DropRowRangeRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__INIT;
    request.name = ch_data_of(table);
    request.target_case =
        GOOGLE__BIGTABLE__ADMIN__V2__DROP_ROW_RANGE_REQUEST__TARGET_ROW_KEY_PREFIX;
    request.row_key_prefix = ch_data_of(prefix);
    client->tablet->counts.drops++;
    return effect(client, &request, deadline, run_drop);
}

/* The double is a service without tablets. */
struct base_status tab_split_at(struct tab_client *client, struct base_bytes table,
                                struct base_bytes row, ch_time deadline)
{
    return base_status_make(BASE_UNIMPLEMENTED, "no such method");
}

static bool range_holds(const Google__Bigtable__V2__RowRange *range, struct base_bytes key)
{
    if (range->start_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__START_KEY_START_KEY_CLOSED &&
        base_bytes_cmp(key, ch_bytes_of(range->start_key_closed)) < 0)
        return false;
    if (range->end_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_OPEN)
        return base_bytes_cmp(key, ch_bytes_of(range->end_key_open)) < 0;
    if (range->end_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_CLOSED)
        return base_bytes_cmp(key, ch_bytes_of(range->end_key_closed)) <= 0;
    return true;
}

struct reader {
    struct tab_client *client;
    const Google__Bigtable__V2__ReadRowsRequest *request;
    ch_time deadline;
    tab_row_fn *fn;
    void *self;
    uint64_t shown;
};

static CH_WAITS bool give(struct reader *reader, const struct store_row *row, bool *go_on)
{
    struct base_arena arena = { 0 };
    struct tab_row shown;
    if (store_show(row, reader->request->filter, &arena, &shown)) {
        reader->shown++;
        reader->client->tablet->counts.rows_read++;
        *go_on = reader->fn(reader->self, &shown) &&
                 !(reader->request->rows_limit &&
                   reader->shown >= (uint64_t)reader->request->rows_limit);
    }
    base_arena_free(&arena);
    return *go_on;
}

static CH_WAITS struct base_status pass_row(struct reader *reader, struct base_bytes key)
{
    const struct tablet_double_faults *faults = &reader->client->tablet->faults;
    ch_time end = ch_in(reader->client->env, faults->large_row);
    if (!faults->large_row || !base_bytes_starts_with(key, faults->large))
        return BASE_STATUS_OK;
    if (ch_sleep_until(reader->client->env, end < reader->deadline ? end : reader->deadline) ==
        CH_CANCELLED)
        return base_status_make(BASE_CANCELLED, "tablet double: cancelled");
    return end < reader->deadline
               ? BASE_STATUS_OK
               : base_status_make(BASE_DEADLINE_EXCEEDED, "tablet double: deadline");
}

static CH_WAITS struct base_status read_range(struct reader *reader, struct store_table *table,
                                              const Google__Bigtable__V2__RowRange *range,
                                              bool *go_on)
{
    bool down = reader->request->reversed;
    struct base_buf at = { 0 };
    struct base_status status = BASE_STATUS_OK;
    struct store_row *row;
    if (!down)
        base_buf_put_bytes(&at, ch_bytes_of(range->start_key_closed));
    else if (range->end_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY__NOT_SET)
        base_buf_put(&at, "\xff\xff\xff\xff", 4);
    else
        base_buf_put_bytes(
            &at, ch_bytes_of(range->end_key_open)); /* the same place in the union for closed */
    if (down && range->end_key_case == GOOGLE__BIGTABLE__V2__ROW_RANGE__END_KEY_END_KEY_CLOSED)
        base_buf_put_u8(&at, 0);
    for (uint64_t n = 1; *go_on && (row = store_seek(table, base_buf_bytes(&at), down)); n++) {
        struct base_bytes key = base_bytes(row->key, row->len);
        if (!range_holds(range, key))
            break;
        base_buf_clear(&at);
        base_buf_put_bytes(&at, key);
        if (base_failed(status = pass_row(reader, key)))
            break;
        if (reader->client->tablet->faults.large_row) /* it may have gone meanwhile */
            row = store_row(table, base_buf_bytes(&at), false);
        if (!down)
            base_buf_put_u8(&at, 0);
        if (row && !give(reader, row, go_on))
            break;
        if (n % PAGE_ROWS == 0 && base_failed(status = travel(reader->client, reader->deadline)))
            break;
        if (chance(reader->client, reader->client->tablet->faults.cut_reads / 20)) {
            status = base_status_make(BASE_UNAVAILABLE, "tablet double: the stream is cut");
            break;
        }
    }
    base_buf_free(&at);
    return status;
}

struct base_status tab_read_rows(struct tab_client *client,
                                 const Google__Bigtable__V2__ReadRowsRequest *request,
                                 ch_time deadline, tab_row_fn *fn, void *self)
{
    struct reader reader = { client, request, deadline, fn, self, 0 };
    struct store_table *table =
        store_table(&client->tablet->tables, ch_bytes_of(request->table_name), false);
    bool go_on = true;
    client->tablet->counts.reads++;
    struct base_status status = travel(client, deadline);
    if (!base_failed(status) && chance(client, client->tablet->faults.cut_reads))
        status = base_status_make(BASE_UNAVAILABLE, "tablet double: read failed");
    if (!base_failed(status) && !table)
        status = base_status_make(BASE_NOT_FOUND, "tablet double: no such table");
    if (base_failed(status))
        return status;
    BASE_ASSERT(request->rows->n_row_keys || request->rows->n_row_ranges);
    for (size_t i = 0; i < request->rows->n_row_keys && go_on; i++) {
        struct store_row *row = store_row(table, ch_bytes_of(request->rows->row_keys[i]), false);
        if (row)
            give(&reader, row, &go_on);
    }
    for (size_t i = 0; i < request->rows->n_row_ranges && !base_failed(status); i++)
        status = read_range(&reader, table, request->rows->row_ranges[i], &go_on);
    if (!base_failed(status))
        status = travel(client, deadline);
    return status;
}

/* These two take the real client's way for a plain Bigtable service. */
struct base_status tab_snapshot_rows(struct tab_client *client,
                                     const struct tab_snapshot_read *read, ch_time deadline,
                                     tab_row_fn *fn, void *self)
{
    if (client->tablet->versions.on && !draw_one_in(&client->tablet->draws, 4))
        return versions_read(&client->tablet->versions, client, read, deadline, fn, self);
    return tab_plain_rows(client, read, deadline, fn, self);
}

/* Draws a bound at which a count or a run ends early, as at the end of a tablet. Empty: none. */
static struct base_bytes draw_cut(struct tablet_double *tablet,
                                  const struct tab_snapshot_read *read, struct base_arena *arena)
{
    struct store_table *table = store_table(&tablet->tables, read->table, false);
    struct base_bytes key = read->start;
    struct base_buf behind = { 0 };
    const struct store_row *row;
    if (!table || !draw_one_in(&tablet->draws, 2))
        return BASE_BYTES_EMPTY;
    base_buf_set(&behind, key);
    for (size_t rows = 1 + draw_rows(&tablet->draws);
         rows > 0 && (row = store_seek(table, base_buf_bytes(&behind), false)); rows--) {
        key = base_bytes(row->key, row->len);
        base_buf_set(&behind, key);
        base_buf_put_u8(&behind, 0);
    }
    base_buf_free(&behind);
    struct base_bytes cut = draw_bound(&tablet->draws, key, arena);
    bool within = base_bytes_cmp(read->start, cut) < 0 &&
                  (!read->end.len || base_bytes_cmp(cut, read->end) < 0);
    return within ? cut : BASE_BYTES_EMPTY;
}

struct base_status tab_snapshot_count(struct tab_client *client,
                                      const struct tab_snapshot_read *read,
                                      struct base_bytes value_min, ch_time deadline,
                                      struct base_arena *arena, struct tab_count *count)
{
    struct tab_snapshot_read part = *read;
    struct base_bytes cut = draw_cut(client->tablet, read, arena);
    part.end = cut.len ? cut : read->end;
    BASE_TRY(tab_plain_count(client, &part, value_min, deadline, arena, count));
    count->next = count->next.len ? count->next : cut;
    return BASE_STATUS_OK;
}

struct run_maker {
    const struct tab_snapshot_read *read;
    const struct tab_run_read *wanted;
    struct base_arena *arena;
    struct tab_run *run;
    struct draws *draws;
    struct base_buf rows;
    struct base_bytes last;
    size_t bytes;
};

static bool add_to_run(void *self, const struct tab_row *row)
{
    struct run_maker *maker = self;
    const struct tab_run_read *wanted = maker->wanted;
    const struct tab_cell *cell = row->cells;
    struct tab_run *run = maker->run;
    struct base_bytes key = base_bytes_dup(maker->arena, row->key);
    struct base_bytes prefix = base_prefix_of(wanted->distinct, maker->last);
    if (prefix.len && base_bytes_starts_with(key, prefix) && !draw_one_in(maker->draws, 16))
        return true;
    if (run->count == maker->read->rows_max || run->skipped == wanted->skipped_max ||
        maker->bytes >= maker->read->bytes || row->cell_count > 1 || cell->qualifier.len) {
        run->next = maker->read->reversed ? tab_key_after(maker->arena, key) : key;
        return false;
    }
    if (base_bytes_cmp(cell->value, wanted->value_min) < 0) {
        run->skipped++;
        return true;
    }
    size_t from = wanted->key_skip, cut = MIN(wanted->value_skip, cell->value.len);
    while (from < MIN(key.len, maker->last.len) && key.data[from] == maker->last.data[from])
        from++;
    if (draw_one_in(maker->draws, 8))
        from -= draw_below(maker->draws, from - wanted->key_skip + 1);
    const struct base_run_row out = { from - wanted->key_skip,
                                      { key.data + from, key.len - from },
                                      { cell->value.data + cut, cell->value.len - cut },
                                      wanted->no_timestamps ? 0 : cell->timestamp_us };
    base_run_put(&maker->rows, &out);
    maker->last = key;
    maker->bytes += key.len + out.value.len;
    run->count++;
    return true;
}

bool tab_snapshot_run(struct tab_client *client, const struct tab_snapshot_read *read,
                      const struct tab_run_read *wanted, ch_time deadline, struct base_arena *arena,
                      struct tab_run *run)
{
    struct run_maker maker = { read, wanted, arena, run, &client->tablet->draws };
    struct tab_snapshot_read all = *read;
    if (client->tablet->faults.no_runs || draw_one_in(maker.draws, 8))
        return false;
    struct base_bytes end =
        read->reversed ? BASE_BYTES_EMPTY : draw_cut(client->tablet, read, arena);
    all.end = end.len ? end : read->end;
    all.rows_max = wanted->distinct.skip ? 0 : read->rows_max + wanted->skipped_max;
    *run = (struct tab_run){ 0 };
    enum base_code code =
        base_status_drop(tab_snapshot_rows(client, &all, deadline, add_to_run, &maker));
    run->rows = base_buf_keep(arena, &maker.rows);
    bool served = code == BASE_OK && (run->count || run->skipped || !run->next.len);
    run->next = run->next.len ? run->next : end;
    return served;
}

struct base_status tab_set_horizon(struct tab_client *client, const struct tab_horizon *horizon,
                                   ch_time timeout, struct tab_collected *collected)
{
    struct tablet_double *tablet = client->tablet;
    ch_time deadline = ch_in(client->env, timeout);
    if (!tablet->versions.on)
        return base_status_make(BASE_UNIMPLEMENTED, "this is a plain Bigtable service");
    struct versions_told *told = versions_told(&tablet->versions, horizon->prefix);
    if (told->hangs) {
        ch_sleep_until(client->env, deadline);
        return base_status_make(BASE_DEADLINE_EXCEEDED, "tablet double: deadline");
    }
    BASE_TRY(travel(client, deadline));
    versions_collect(told, store_table(&tablet->tables, horizon->table, false), horizon, collected);
    return travel(client, deadline);
}

struct collector {
    struct base_arena *arena;
    struct tab_row *rows;
    size_t count, cap;
};

static bool collect(void *arg, const struct tab_row *row)
{
    struct collector *all = arg;
    if (all->count == all->cap) {
        struct tab_row *rows =
            BASE_NEW_ARRAY(all->arena, struct tab_row, all->cap = all->cap * 2 + 8);
        if (all->count)
            memcpy(rows, all->rows, all->count * sizeof(*rows));
        all->rows = rows;
    }
    struct tab_row *out = &all->rows[all->count++];
    out->key = base_bytes_dup(all->arena, row->key);
    out->cell_count = row->cell_count;
    out->cells = BASE_NEW_ARRAY(all->arena, struct tab_cell, row->cell_count);
    for (size_t i = 0; i < row->cell_count; i++)
        out->cells[i] = (struct tab_cell){ base_bytes_dup(all->arena, row->cells[i].family),
                                           base_bytes_dup(all->arena, row->cells[i].qualifier),
                                           base_bytes_dup(all->arena, row->cells[i].value),
                                           row->cells[i].timestamp_us };
    return true;
}

struct base_status tab_read_all(struct tab_client *client,
                                const Google__Bigtable__V2__ReadRowsRequest *request,
                                ch_time deadline, struct base_arena *arena, struct tab_row **rows,
                                size_t *count)
{
    struct collector all = { .arena = arena };
    struct base_status status = tab_read_rows(client, request, deadline, collect, &all);
    *rows = all.rows;
    *count = all.count;
    return status;
}

struct base_status tab_ensure_table(struct tab_client *client, const char *instance,
                                    const char *table, const struct tab_family_def *families,
                                    size_t family_count, ch_time deadline)
{
    struct base_status status = travel(client, deadline);
    if (!base_failed(status))
        store_table(&client->tablet->tables, base_bytes_str(table), true);
    return status;
}

size_t tablet_double_rows(const struct tablet_double *tablet, const char *table)
{
    const struct store_table *t =
        store_table((struct store_tables *)&tablet->tables, base_bytes_str(table), false);
    return t ? t->count : 0;
}

size_t tablet_double_cells(const struct tablet_double *tablet, const char *table,
                           struct base_bytes row)
{
    struct store_table *t =
        store_table((struct store_tables *)&tablet->tables, base_bytes_str(table), false);
    struct store_row *r = t ? store_row(t, row, false) : NULL;
    size_t count = 0;
    for (const struct store_cell *cell = r ? r->cells : NULL; cell; cell = cell->next)
        count++;
    return count;
}
