/* fill.c: see queryapi/fill.h. Each transition reads the state, asks the rules, and commits with
 * that state as its read set. After a conflict it begins again. */
#include "queryapi/fill.h"

#include <sys/param.h>

#include "base/search.h"
#include "build/backfill.h"
#include "build/build.h"
#include "chassis/sim.h"
#include "chassis/version.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "fill_int.h"
#include "queryapi/checker.h"
#include "run/records.h"
#include "upkeep/upkeep.h"

#define RETENTION_ROW BASE_BYTES_LIT("\0retention") /* txn_retention_set */

enum { RELEASE_S = 5, LIST_S = 60, PROBES_AT_ONCE = TXN_GET_MAX / TXN_VALUE_MAX };
/* A shard's leader takes the next bulk commit while fewer than 16,000 rows are unapplied. With
 * smaller commits than that, the log and the data table therefore work at the same time. */
enum { COMMIT_ROWS = 12000 };
enum { ROWS_A_LOOK = 256 }; /* Reading the clock costs more than taking a row as it is. */

/* One commit of a fill. */
struct step {
    struct qry_fill *fill;
    const struct txn_write *rows;
    size_t count;
    struct qry_database database;
    struct qry_state state;
    bool repaired;
    bool *has_written; /* A step that writes a page's rows sets it. */
};

/* Takes the status of a run that is fenced, and returns the cancellation if there is one. */
static CH_WAITS struct base_status fence_explain(struct qry_run *run, struct base_status status)
{
    struct base_status wanted = qry_run_wanted(run);
    bool cancelled = wanted.code == BASE_CANCELLED;
    base_status_free(cancelled ? &status : &wanted);
    return cancelled ? wanted : status;
}

static CH_WAITS struct base_status step_run(struct step s,
                                            struct base_status (*try)(struct step *s))
{
    struct base_arena arena = { 0 };
    struct base_status status;
    int tries = 0;
    s.database = qry_run_database(s.fill->run, s.fill->database, &arena);
    do {
        base_arena_reset(&arena);
        status = try(&s);
    } while (qry_try_again(s.database.env, &status, &tries));
    base_arena_free(&arena);
    return status.code == BASE_NOT_FOUND ? fence_explain(s.fill->run, status) : status;
}

static bool is_staged(const struct qry_fill *fill)
{
    return fill->action == QRY_DO_CREATE || fill->action == QRY_DO_REPLACE;
}

static CH_WAITS struct base_status owner_check(struct step *s)
{
    return qry_state_read_own(s->database, s->fill->mark, &s->state);
}

/* Lists the database for all background work. What turns out to be none is forgotten. */
static CH_WAITS struct base_status work_list(struct step *s)
{
    s->database.deadline = MIN(s->database.deadline, ch_in(s->database.env, LIST_S * CH_S));
    BASE_TRY(qry_builds_note(s->database));
    return qry_upkeep_filled(s->database);
}

/* ---- beginning ---- */

static CH_WAITS struct base_status try_begin(struct step *s)
{
    struct qry_fill *fill = s->fill;
    struct qry_database d = s->database;
    BASE_TRY(qry_database_ask(d, fill->action, 0, &s->state));
    if (is_staged(fill)) {
        BASE_TRY(qry_upkeep_replaces(d));
        return txn_stage_for(d.txn, d.name, fill->run->id, d.deadline, &fill->generation);
    }
    if (fill->action == QRY_DO_ABANDON)
        fill->mark = qry_mark_abandoned(&fill->run->arena, s->state.mark, fill->run->id);
    else if (*s->state.mark && !qry_mark_is_of(d.arena, s->state.mark, fill->work))
        return base_status_make(BASE_ALREADY_EXISTS, "Another restore or clone is writing %s.",
                                qry_database_resource(d.arena, d.name));
    /* The states of the backfills say nothing about the rows that the fill brings. */
    const struct txn_write writes[] = {
        { .key.key = QRY_MARK_ROW, .value = base_bytes_str(fill->mark) },
        { .key.key = QRY_VERSION_ROW, .value = QRY_VERSION_FILLING },
        { .key.key = QRY_USERS_ROW, .is_delete = true },
        { .key.key = QRY_FOREIGN_KEYS_ROW, .is_delete = true },
    };
    fill->was_unowned = s->state.phase == QRY_UNOWNED;
    s->state.commit.stays_deleted = true;
    s->state.commit.frees = fill->action == QRY_DO_ABANDON;
    struct txn_ended ended = { 0 };
    if (s->state.phase == QRY_ABSENT)
        BASE_TRY(txn_ended_get(d.txn, d.name, s->state.read_at, d.deadline, d.arena, &ended));
    if (!ended.count)
        return qry_database_write(d, s->state.commit, writes, 4);
    /* The source may use index ids that have ended in this generation. */
    BASE_TRY(qry_upkeep_replaces(d));
    s->state.commit.writes = writes;
    s->state.commit.write_count = 2;
    return txn_replace(d.txn, d.name, &(struct txn_replacement){ 0 }, &s->state.commit, d.deadline);
}

struct base_status qry_fill_begin(struct qry_fill *fill)
{
    if (!is_staged(fill) && fill->action != QRY_DO_ABANDON)
        fill->mark = qry_mark_of(&fill->run->arena, fill->work, fill->run->id);
    struct base_status status = step_run((struct step){ fill }, try_begin);
    /* An earlier run may have died right after its last commit. */
    if (status.code == BASE_ALREADY_EXISTS && fill->action == QRY_DO_RESUME)
        base_status_drop(step_run((struct step){ fill }, work_list));
    BASE_TRY(status);
    fill->open = true;
    return qry_run_wanted(fill->run);
}

/* ---- pages ---- */

/* Copies the step's rows that the database lacks into `missing`. An entity that is there and
 * differs is a client's, whose write the servers of 1.2.0 have let in. */
static CH_WAITS struct base_status missing_find(struct step *s, struct txn_write *missing,
                                                size_t *count)
{
    struct qry_database d = s->database;
    struct base_bytes last = s->rows[s->count - 1].key.key;
    struct txn_range *range = BASE_NEW(d.arena, struct txn_range);
    bool *there = BASE_NEW_ARRAY(d.arena, bool, s->count);
    *range = (struct txn_range){ s->rows[0].key.key,
                                 base_bytes(base_bytes_cstr(d.arena, last), last.len + 1) };
    s->state.commit.read_ranges = range;
    s->state.commit.read_range_count = 1;
    struct txn_scan scan = { range->start, range->end };
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        BASE_TRY(txn_scan(d.txn, d.name, s->state.read_at, &scan, d.deadline, d.arena, &page));
        for (const struct txn_row *row = page.rows; row < page.rows + page.count; row++) {
            size_t at = BASE_SEARCH(i, s->count, base_bytes_cmp(s->rows[i].key.key, row->key) < 0);
            bool wanted = at < s->count && base_bytes_eq(s->rows[at].key.key, row->key);
            if (wanted)
                there[at] = true;
            if (row->key.data[0] != QRY_ROWS_META &&
                !(wanted && base_bytes_eq(s->rows[at].value, row->value)))
                s->fill->met_clients = true;
        }
    }
    *count = 0;
    for (size_t i = 0; i < s->count; i++)
        if (!there[i])
            missing[(*count)++] = s->rows[i];
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status try_write(struct step *s)
{
    struct qry_fill *fill = s->fill;
    struct qry_database d = s->database;
    const struct txn_write *rows = s->rows;
    size_t count = s->count;
    if (!is_staged(fill))
        BASE_TRY(owner_check(s));
    if (fill->action == QRY_DO_RESUME) {
        struct txn_write *missing = BASE_NEW_ARRAY(d.arena, struct txn_write, count);
        BASE_TRY(missing_find(s, missing, &count));
        rows = missing;
    }
    if (!count)
        return BASE_STATUS_OK;
    s->state.commit.claims_range = true; /* The database refuses clients' writes. */
    BASE_TRY(is_staged(fill)
                 ? txn_stage_write(d.txn, d.name, fill->generation, rows, count, d.deadline)
                 : qry_database_write(d, s->state.commit, rows, count));
    *s->has_written = true;
    return BASE_STATUS_OK;
}

struct qry_scope qry__fill_scope(const struct qry_fill *fill)
{
    const char *slash = strchr(fill->database, '/');
    return (struct qry_scope){ .project =
                                   base_bytes(fill->database, (size_t)(slash - fill->database)),
                               .database = base_bytes_str(slash + 1) };
}

/* An entity names its own project and database, and its index rows do not. */
static struct base_status entity_move(const struct qry_fill *fill, struct base_bytes *value,
                                      struct base_arena *arena)
{
    const struct qry_scope scope = qry__fill_scope(fill);
    struct qry_stored stored;
    qry_entity *entity;
    BASE_TRY(qry_stored_decode(&(struct txn_value){ true, *value }, &stored));
    BASE_TRY(qry_stored_entity(&stored, arena, &entity));
    qry_entity_move(entity, &scope);
    *value = qry_stored_encode(stored.created, entity, arena);
    return BASE_STATUS_OK;
}

static void last_add(struct qry_fill *fill, const struct txn_row *row)
{
    struct base_arena *arena = &fill->run->arena;
    BASE_GROW(arena, fill->last, fill->last_count);
    fill->last[fill->last_count++] =
        (struct txn_write){ .key.key = base_bytes_dup(arena, row->key),
                            .value = base_bytes_dup(arena, row->value) };
}

static CH_WAITS bool has_level(const struct qry_fill *fill, uint32_t level,
                               struct base_arena *arena)
{
    return fill->is_clone || ch_cell_level(fill->run->cluster.env) >= level ||
           qry_cluster_has_level(fill->run->cluster, level, arena);
}

static void leave_out(struct qry_fill *fill, const struct qry_index *index)
{
    struct base_buf name = { 0 };
    BASE_GROW(&fill->run->arena, fill->left_out, fill->left_out_count);
    fill->left_out[fill->left_out_count++] = index->id;
    qry_index_put_name(&name, index);
    if (qry_index_is_kept(index))
        qry_run_note(fill->run,
                     "warning: %s lacks the index %.*s, because the cluster's upgrade is not "
                     "finished. Create it again afterwards",
                     fill->database, BASE_FMT(base_buf_bytes(&name)));
    base_buf_free(&name);
}

/* A server of 1.5.0 could not load a vector index, or would take it for an ordinary one. */
static CH_WAITS bool leaves_out_vector_index(struct qry_fill *fill, const struct txn_row *row,
                                             struct base_arena *arena)
{
    const struct txn_write write = { .key.key = row->key, .value = row->value };
    struct qry_definitions *one = nullptr;
    if (row->key.data[0] != QRY_ROWS_META || !qry_defines_index(&write) ||
        base_status_drop(qry_definitions_of_rows(&write, 1, &one)) != BASE_OK)
        return false;
    bool leaves = one->count == 1 && one->indexes->vector.dimension > 0 &&
                  !has_level(fill, QRY_VECTOR_INDEX_LEVEL, arena);
    if (leaves)
        leave_out(fill, one->indexes);
    qry_definitions_drop(one);
    return leaves;
}

static void probe_add(struct qry_fill *fill, struct base_bytes key)
{
    struct base_arena *arena = &fill->run->arena;
    BASE_GROW(arena, fill->probes, fill->probe_count);
    fill->probes[fill->probe_count++] =
        (struct txn_key){ .key = is_staged(fill) ? txn_staged_key(arena, fill->generation, key)
                                                 : base_bytes_dup(arena, key) };
}

/* Notes the first and the last row that a commit stores. */
static void probes_add(struct qry_fill *fill, const struct txn_write *rows, size_t count)
{
    size_t first = 0;
    while (first < count && rows[first].is_delete)
        first++;
    while (first < count && rows[count - 1].is_delete)
        count--;
    if (first == count)
        return;
    probe_add(fill, rows[first].key.key);
    probe_add(fill, rows[count - 1].key.key);
}

struct base_status qry__fill_write(struct qry_fill *fill, const struct txn_write *writes,
                                   size_t count)
{
    size_t most = ch_sim_threshold(fill->run->cluster.env, "queryapi rows of a fill's commit", 8,
                                   COMMIT_ROWS);
    size_t each = howmany(count, howmany(count, most));
    bool has_written = false;
    for (size_t at = 0; at < count; at += each) {
        struct step step = { fill, writes + at, MIN(each, count - at),
                             .has_written = &has_written };
        probes_add(fill, step.rows, step.count);
        BASE_TRY(step_run(step, try_write));
    }
    fill->run->new_pages += has_written;
    return BASE_STATUS_OK;
}

struct base_status qry_fill_page_check(const struct qry_page *page)
{
    const struct txn_row *first = page->items;
    return page->count && base_bytes_eq(first->key, QRY_MARK_ROW)
               ? base_status_make(BASE_DATA_LOSS,
                                  "it was backed up during a restore. Use another backup")
               : BASE_STATUS_OK;
}

struct base_status qry_fill_page(void *self, struct qry_page *page)
{
    struct qry_fill *fill = self;
    const struct txn_row *rows = page->items;
    struct txn_write *writes = BASE_NEW_ARRAY(&page->arena, struct txn_write, page->count);
    size_t count = 0;
    qry__fill_note_keys(fill, page);
    for (size_t i = 0; i < page->count; i++) {
        struct txn_row row = rows[i];
        if (base_bytes_cmp(row.key, QRY_FIRST_ROW) < 0) {
            if (base_bytes_eq(row.key, RETENTION_ROW) && !is_staged(fill))
                last_add(fill, &row);
            continue;
        }
        /* An unfinished backfill of inner keys begins anew in the destination. */
        if (base_bytes_eq(row.key, QRY_VERSION_ROW) &&
            !base_bytes_eq(row.value, QRY_VERSION_KEYS_READY))
            row.value = QRY_VERSION_PLAIN;
        if (base_bytes_eq(row.key, QRY_FOREIGN_KEYS_ROW) &&
            !has_level(fill, QRY_FOREIGN_KEYS_LEVEL, &page->arena))
            continue; /* a server of 1.5.0 knows only the short form of foreign keys */
        if (leaves_out_vector_index(fill, &row, &page->arena))
            continue;
        if (fill->moves && row.key.data[0] == QRY_ROWS_ENTITY)
            BASE_TRY(entity_move(fill, &row.value, &page->arena));
        if (row.key.data[0] == QRY_ROWS_META)
            last_add(fill, &row);
        else
            writes[count++] = (struct txn_write){ .key.key = row.key, .value = row.value };
        if (fill->moves || i % ROWS_A_LOOK == 0)
            ch_yield_if_long();
    }
    if (!count)
        return BASE_STATUS_OK;
    /* Rows that reach a tablet in key order leave files that need no merge. */
    BASE_TRY(qry_page_await_turn(page));
    if (fill->run->project.len)
        BASE_TRY(ch_quota_write(0, true));
    return qry__fill_write(fill, writes, count);
}

/* ---- ending ---- */

static CH_WAITS struct base_status try_probe(struct step *s)
{
    struct qry_fill *fill = s->fill;
    struct qry_database d = s->database;
    struct txn_value values[PROBES_AT_ONCE];
    size_t count = MIN(fill->probe_count, PROBES_AT_ONCE), found = 0;
    BASE_TRY(txn_get(d.txn, d.name, 0, fill->probes + fill->probe_count - count, count, d.deadline,
                     d.arena, values, NULL));
    for (size_t i = 0; i < count; i++)
        found += values[i].found;
    if (found == count) {
        fill->probe_count -= count;
        return BASE_STATUS_OK;
    }
    /* A run that is fenced misses its rows too. */
    BASE_TRY(is_staged(fill) ? txn_stage_write(d.txn, d.name, fill->generation, NULL, 0, d.deadline)
                             : owner_check(s));
    return base_status_make(
        BASE_DATA_LOSS, "Rows that were written are gone, as after a recovery. Run this again%s.",
        is_staged(fill) ? "" : " with --resume");
}

/* Deletes the mark of the state that was read, and writes the step's rows. The version changes in
 * any case, and a database without definitions has none. A repair adds no rows of inner keys. */
static CH_WAITS struct base_status unmark(struct step *s, bool has_definitions)
{
    struct qry_database d = s->database;
    struct txn_write *writes = BASE_NEW_ARRAY(d.arena, struct txn_write, s->count + 2);
    struct base_bytes version = has_definitions ? QRY_VERSION_PLAIN : BASE_BYTES_EMPTY;
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++) {
        struct txn_value own = { 0 };
        if (base_bytes_eq(s->rows[i].key.key, RETENTION_ROW))
            BASE_TRY(txn_get(d.txn, d.name, s->state.read_at, &s->rows[i].key, 1, d.deadline,
                             d.arena, &own, NULL));
        if (base_bytes_eq(s->rows[i].key.key, QRY_VERSION_ROW))
            version = s->repaired ? QRY_VERSION_PLAIN : s->rows[i].value;
        else if (!own.found)
            writes[count++] = s->rows[i];
    }
    writes[count++] = (struct txn_write){ .key.key = QRY_MARK_ROW, .is_delete = true };
    writes[count++] = (struct txn_write){ .key.key = QRY_VERSION_ROW,
                                          .is_delete = !version.len,
                                          .value = version };
    s->state.commit.frees = true;
    return qry_database_write(d, s->state.commit, writes, count);
}

/* Writes the step's index definitions, for the repair, which also needs the form of foreign keys.
 * The settings wait, or delete protection could forbid the ways out. */
static CH_WAITS struct base_status indexes_define(struct step *s)
{
    struct txn_write *writes = BASE_NEW_ARRAY(s->database.arena, struct txn_write, s->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++)
        if (qry_defines_index(&s->rows[i]) ||
            base_bytes_eq(s->rows[i].key.key, QRY_FOREIGN_KEYS_ROW))
            writes[count++] = s->rows[i];
    if (!count)
        return BASE_STATUS_OK;
    writes[count++] =
        (struct txn_write){ .key.key = QRY_VERSION_ROW, .value = QRY_VERSION_FILLING };
    s->state.commit.frees = true;
    return qry_database_write(s->database, s->state.commit, writes, count);
}

/* The fill stays open if its indexes must be repaired first. */
static CH_WAITS struct base_status try_finish(struct step *s)
{
    const struct txn_range definitions = { QRY_SETTINGS_ROW, QRY_DEFINITIONS_END };
    struct qry_fill *fill = s->fill;
    struct qry_database d = s->database;
    bool has_definitions;
    BASE_TRY(fill->mark ? owner_check(s) : qry_database_ask(d, fill->action, 0, &s->state));
    if (is_staged(fill)) {
        s->state.commit.writes = s->rows;
        s->state.commit.write_count = s->count;
        BASE_TRY(txn_replace(d.txn, d.name, &(struct txn_replacement){ .staged = fill->generation },
                             &s->state.commit, d.deadline));
    } else {
        BASE_TRY(qry_state_has_rows(d, &s->state, definitions, &has_definitions));
        if (has_definitions && (fill->action == QRY_DO_FILL || fill->was_unowned))
            fill->met_clients = true;
        /* A resumed run does not meet the rows between its pages, or those written behind it. */
        if (!s->repaired && (fill->met_clients || fill->action != QRY_DO_FILL))
            return indexes_define(s);
        BASE_TRY(unmark(s, has_definitions));
    }
    fill->open = false;
    return BASE_STATUS_OK;
}

static struct base_status parent_check(struct qry_run *repair)
{
    struct qry_run *parent = repair->self;
    parent->checked = repair->checked; /* or its record would say that it waits */
    return base_status_copy(&parent->failure);
}

/* A run that has copied rows keeps its progress and its snapshot, so its repair is another run. */
static CH_WAITS struct base_status indexes_repair(struct qry_fill *fill)
{
    struct qry_run *run = fill->run;
    struct qry_run own = { run->cluster, .rate = run->rate, .self = run, .keep = parent_check };
    struct qry_check check = { fill->action == QRY_DO_ABANDON ? run : &own, fill->database,
                               .repair = true, .mark = fill->mark };
    struct qry_check_totals totals;
    const char *name = qry_database_resource(&run->arena, fill->database);
    if (fill->met_clients)
        qry_run_note(run,
                     "warning: clients have written to %s while it was unfinished. Its indexes are "
                     "being repaired",
                     name);
    struct base_status status = qry_run_end(&own, qry_check_database(&check, &totals));
    if (!base_failed(status) && totals.left > totals.found[QRY_FLAW_ENTITY])
        status = base_status_make(BASE_ABORTED, "clients keep writing its entities");
    /* No repetition would repair these, and only a live database lets clients replace them. */
    if (!base_failed(status) && totals.left)
        qry_run_note(run, "warning: %s has damaged entities. strata check names them", name);
    if (status.code == BASE_NOT_FOUND)
        return fence_explain(run, status);
    return base_status_wrap(status,
                            "%s stays unfinished until you %srepeat this command%s, or run strata "
                            "database delete. The repair of its indexes has stopped",
                            name,
                            status.reason == BASE_REASON_NO_SPACE ? "free disk space and " : "",
                            fill->action == QRY_DO_FILL ? " with --resume" : "");
}

/* A staged fill would lose all its rows by a failure of the listing. */
static CH_WAITS struct base_status list_and_finish(struct qry_fill *fill, bool repaired)
{
    struct base_status listed = step_run((struct step){ fill }, work_list);
    if (is_staged(fill))
        base_status_free(&listed);
    BASE_TRY(listed);
    return step_run((struct step){ fill, fill->last, fill->last_count, .repaired = repaired },
                    try_finish);
}

struct base_status qry__fill_probe(struct qry_fill *fill)
{
    while (fill->probe_count) {
        BASE_TRY(step_run((struct step){ fill }, try_probe));
        if (fill->probe_count)
            BASE_TRY(qry_run_check(fill->run));
    }
    return BASE_STATUS_OK;
}

struct base_status qry_fill_finish(struct qry_fill *fill)
{
    BASE_TRY(qry__fill_probe(fill));
    BASE_TRY(list_and_finish(fill, false));
    if (fill->open) {
        BASE_TRY(indexes_repair(fill));
        BASE_TRY(list_and_finish(fill, true));
    }
    /* A server that has looked since the listing has dropped it, if the fill was staged. */
    struct base_status listed = step_run((struct step){ fill }, work_list);
    if (fill->action == QRY_DO_ABANDON) /* its last commit has brought no work */
        base_status_free(&listed);
    return base_status_wrap(listed,
                            "it is complete, but its expiry and index builds may not have started");
}

struct base_status qry_fill_abandon(struct qry_run *run, const char *database)
{
    struct qry_fill fill = { run, database, QRY_DO_ABANDON };
    /* A refusal leaves no record. */
    BASE_TRY(qry_database_ask(qry_run_database(run, database, &run->arena), fill.action, 0, NULL));
    qry_run_add(run, database);
    qry_run_begin(run);
    BASE_TRY(qry_fill_begin(&fill));
    return qry_fill_finish(&fill);
}

static CH_WAITS struct base_status try_release(struct step *s)
{
    struct qry_database *d = &s->database;
    bool has_rows;
    d->deadline = ch_in(d->env, RELEASE_S * CH_S);
    if (is_staged(s->fill))
        return txn_unstage(d->txn, d->name, s->fill->run->id, d->deadline);
    BASE_TRY(owner_check(s));
    BASE_TRY(qry_state_has_rows(*d, &s->state, (struct txn_range){ QRY_FIRST_ROW }, &has_rows));
    return has_rows ? BASE_STATUS_OK : unmark(s, false);
}

void qry_fill_release(struct qry_fill *fill)
{
    if (fill->open)
        base_status_drop(step_run((struct step){ fill }, try_release));
    fill->open = false;
}
