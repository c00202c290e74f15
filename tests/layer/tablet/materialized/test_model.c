/* After random changes and faults, each materialized view must show what its query returns from the
 * table. And once the table is empty, nothing may be left in the view's state.
 *
 * sim_materialized_model is the same test on real, simulated blockstore daemons (ON_BLOCKSTORE).
 * Its seed draws the thresholds, so that a view's work takes several batches. */
#include <inttypes.h>

#include "cell_store.h"
#include "seeds.h"
#include "views.h"

#ifndef ON_BLOCKSTORE
#define ON_BLOCKSTORE 0
#endif

enum {
    SEEDS = ON_BLOCKSTORE ? 60 : 120,
    SEEDS_FOR_PROBES = ON_BLOCKSTORE ? SEEDS * 35 / 100 : SEEDS, /* CI runs that share */
    ROUNDS = 4,
    WRITES = 25,
    KEYS = ON_BLOCKSTORE ? 100 : 24,
    ROWS_A_WRITE = KEYS / 4,
    VIEWS_AT_ONCE = 3
};

#define ONE_OF(...)    \
    ((const char *[]){ \
        __VA_ARGS__ }[roll(sizeof((const char *[]){ __VA_ARGS__ }) / sizeof(char *))])
#define NUMBER(cell) "SAFE_CAST(CAST(" cell " AS STRING) AS INT64)"
#define X NUMBER("f['x']")
#define Y NUMBER("g['y']")
#define HISTORY " FROM UNPACK((SELECT _key, f, g FROM t(with_history => TRUE))) "
#define SERIES " FROM UNPACK((SELECT _key, s['v'] AS v FROM t(with_history => TRUE))) "
#define K "k IS NOT NULL"

static const struct view {
    const char *query; /* $T stands for a time among those of the cells */
    const char *kept;  /* which of its results a view with Google's rules for NULL has; NULL: all */
    const char *read;  /* of the view or of the query in parentheses */
    const char *instead, *failing; /* if the query can fail: one that does not, and a count */
    const char *failing_kept;      /* that count under Google's rules, if it differs */
    const char *narrow;            /* a further read, which takes only some of the view's keys */
} views[] = {
    { "SELECT f['x'] AS x, _key, g, n FROM t ORDER BY x, _key", "x IS NOT NULL",
      .narrow = "SELECT * FROM %s WHERE x IN ('', '2') AND _key > '0007' OR x IS NULL ORDER BY x "
                "DESC, _key DESC LIMIT 9" },
    { "SELECT " Y " AS y, " X
      " / 4 AS x, _key AS id FROM t WHERE f['y'] > '1' AND _key >= '0004' ORDER BY y, x, id",
      "y IS NOT NULL AND x IS NOT NULL",
      .narrow = "SELECT * FROM %s WHERE y < 1 OR y = 3 AND x >= 0.5 ORDER BY y, x, id" },
    { "SELECT _key, g['x'] IS NULL AS lacks FROM t ORDER BY _key" },
    { "SELECT e.value AS v, _key, e.key AS q FROM t, UNNEST(MAP_ENTRIES(f)) AS e ORDER BY v, _key, "
      "q" },
    { "SELECT f['x'] AS x, _key, _timestamp, g" HISTORY "ORDER BY x, _key, _timestamp",
      "x IS NOT NULL", "SELECT * FROM %s ORDER BY 1, 2, 3" },
    { "SELECT '*' AS _key, COUNT(*) AS c FROM t GROUP BY _key" },
    { "SELECT f['y'] AS k, COUNT(g['x']) AS c, SUM(" X ") AS s, AVG(" Y
      ") AS a, SUM(n['x']) AS m, BIT_XOR(" X ") AS b FROM t GROUP BY k HAVING COUNT(*) != 2",
      K " AND (c > 0 OR COALESCE(s, a, m, b) IS NOT NULL)" },
    { "SELECT " X " > 1 AS k, MIN(g['x']) AS low, MAX(" X ") AS high, LOGICAL_AND(" Y
      " > 0) AS every, ANY_VALUE(" X " > 1) AS same FROM t GROUP BY k",
      K },
    { "SELECT SUBSTR(_key, 3, 1) AS k, BIT_AND(" X ") AS a, BIT_OR(" Y ") AS o" HISTORY
      "GROUP BY k",
      "COALESCE(a, o) IS NOT NULL" },
    { "SELECT SUBSTR(_key, 3, 1) AS k, HLL_COUNT.INIT(f['x']) AS h" HISTORY "GROUP BY k",
      "h IS NOT NULL", "SELECT k, HLL_COUNT.EXTRACT(h) FROM %s" },
    { "SELECT f['y'] AS k, TIMESTAMP_TRUNC(_timestamp, HOUR) AS _timestamp, COUNT(*) AS c, SUM(" X
      " / 4) AS s, MAX(g['x']) AS m" HISTORY "GROUP BY 1, 2",
      K, "SELECT * FROM %s ORDER BY 1, 2",
      .narrow = "SELECT * FROM %s WHERE k >= '1' ORDER BY k DESC, _timestamp DESC LIMIT 4" },
    { "SELECT DIV(6, " X ") AS k, COUNT(*) AS c FROM t GROUP BY k", K, NULL,
      "SELECT DIV(6, " X ") AS k, COUNT(*) FROM t WHERE " X " IS DISTINCT FROM 0 GROUP BY k",
      "SELECT COUNTIF(" X " = 0) FROM t" },
    { "SELECT f['x'] AS k, DIV(6, COUNT(*) - 2) AS d FROM t GROUP BY k", K, NULL,
      "SELECT f['x'] AS k, DIV(6, COUNT(*) - 2) FROM t GROUP BY k HAVING COUNT(*) != 2",
      "SELECT COUNTIF(c = 2) FROM (SELECT COUNT(*) AS c FROM t GROUP BY f['x'])",
      "SELECT COUNTIF(c = 2 AND " K
      ") FROM (SELECT f['x'] AS k, COUNT(*) AS c FROM t GROUP BY k)" },
    { "SELECT _key AS id, TIMESTAMP_TRUNC(_timestamp, MINUTE) AS minute, SUM(" NUMBER(
          "v") ") AS total" SERIES "GROUP BY 1, 2",
      "total IS NOT NULL" },
    { "SELECT TIMESTAMP_TRUNC(_timestamp, MINUTE) AS minute, MAX(" NUMBER(
          "v") ") AS high" SERIES "WHERE _timestamp < $T GROUP BY 1",
      "high IS NOT NULL" },
    { "SELECT " NUMBER("v") " AS k, _timestamp AS t, _key" SERIES "ORDER BY 1, 2, 3", K },
    { "SELECT _key, f['x'] AS x FROM t(as_of => $T) ORDER BY _key" },
    { "SELECT g['y'][SAFE_OFFSET(0)].value AS k, COUNT(*) AS c FROM t(with_history => TRUE, after "
      "=> $T) GROUP BY k",
      K },
    { "SELECT '*' AS _key, COUNT(*) AS c FROM t(with_history => TRUE, after => TIMESTAMP_SUB($T, "
      "INTERVAL 1 HOUR), "
      "before => $T) GROUP BY _key" },
};

static const char *const probes[] = {
    "crash",
    "MutateRows",
    "DropRowRange",
    "ModifyColumnFamilies",
    "SplitTablet",
    "MergeTablets",
    "MoveTablet",
    "failed rows",
    "wide row",
    "results with NULL left out",
    "view skips an unchanged tablet", /* its server has said when it last changed */
    "view row due",
    "view filled again",
    "view batch repeated",
    "view batch fenced off",
    "view group computed from its members",
#if ON_BLOCKSTORE
    "sql key fields pushed down", /* a view's keys sort as their fields do */
    "sql read in the order of fields",
    "view batch cut short",
    "view row changed in several batches",
    "view row read again for its next batch",
    "view changes cut short", /* the rest follows from the time of the last change */
    "view part unchanged",    /* equal fingerprints stand for equal rows of the view */
    "view group updated by its difference", /* its totals can subtract a row's old part */
    "view group put off by a full batch",
    "view fill prepared already", /* the tablet has recorded all changes since then */
#else
    "view catches up", /* after full disks */
#endif
};
enum { PROBES = sizeof(probes) / sizeof(probes[0]) };

static struct {
    struct view views[VIEWS_AT_ONCE];
    bool omits_nulls[VIEWS_AT_ONCE], has_old_views;
    int64_t now_us; /* half an hour before the clocks, so that no cell expires by a clock's skew */
    bool uncovers, writing, reached[PROBES];
    struct blk_double_faults disks;
} world;

static int roll(size_t below)
{
    return (int)ch_random_below(env, below);
}

/* Its outcome does not matter, because the table itself is the model. */
static CH_WAITS void attempt(const char *method, const char *json)
{
    if (try_call(method, json).code == BASE_OK)
        ch_sim_probe(env, method);
}

/* Repeats a call until it has taken effect. */
static CH_WAITS void ensure(const char *method, const char *json, enum base_code done)
{
    for (int tries = 0;; tries++, revive()) {
        struct answer answer = try_call(method, json);
        if (answer.code == BASE_OK || answer.code == done)
            return;
        cr_assert(tries < 100, "%s %s: %s", method, json, answer.error);
        pass_time(500 * CH_MS);
    }
}

/* ---- changes ---- */

static const char *some_mutation(void)
{
    const char *column = ONE_OF("f:x", "f:x", "f:y", "g:x", "g:y");
    int64_t time_us = world.now_us - roll(3) * TAB_HOUR_US + roll(2) * 1000;
    switch (roll(16)) {
    case 0:
        return "{'deleteFromRow':{}},";
    case 1:
        return TEXT("{'deleteFromFamily':{'familyName':'%c'}},", column[0]);
    case 2:
    case 3:
        return TEXT("{'deleteFromColumn':{'familyName':'%c','columnQualifier':<%s>,'timeRange':{'%"
                    "sTimestampMicros':'%" PRId64 "'}}},",
                    column[0], column + 2, world.uncovers ? "start" : "end", time_us);
    case 4:
        return TEXT("{'addToCell':{'familyName':'n','columnQualifier':{'rawValue':<x>},'timestamp':"
                    "{'rawTimestampMicros':0},'input':{'intValue':%d}}},",
                    roll(9) - 4);
    default:
        return set_cell(column, time_us, ONE_OF("", "0", "1", "2", "3", "6", "-5"));
    }
}

/* A time series, or more cells than a view may read of a row, in a family that no view names. */
static const char *many_cells(void)
{
    const char *cells = "";
    bool wide = roll(3) == 0;
    if (wide)
        ch_sim_probe(env, "wide row");
    for (int i = 0, count = wide ? 200 : roll(30); i <= count; i++)
        cells = TEXT("%s%s", cells,
                     set_cell(wide ? TEXT("w:%d", i) : "s:v",
                              world.now_us - roll(3) * TAB_HOUR_US - roll(10) * 60 * TAB_SECOND_US,
                              ONE_OF("", "1", "2", "-5")));
    return cells;
}

static const char *some_rule(void)
{
    return ONE_OF("{}", "{'maxNumVersions':1}", "{'maxNumVersions':2}", "{'maxAge':'7200s'}",
                  "{'union':{'rules':[{'maxNumVersions':2},{'maxAge':'10800s'}]}}",
                  "{'intersection':{'rules':[{'maxNumVersions':1},{'maxAge':'7200s'}]}}");
}

static CH_WAITS void replace_view(int i)
{
    ensure("DeleteMaterializedView", TEXT("{'name':'" VIEWS "v%d'}", i), BASE_NOT_FOUND);
    struct view *view = &world.views[i];
    *view = views[roll(sizeof(views) / sizeof(views[0]))];
    int64_t time_us = world.now_us + (roll(4) - 2) * TAB_HOUR_US;
    for (const char *at; (at = strstr(view->query, "$T"));)
        view->query = TEXT("%.*sTIMESTAMP_MICROS(%" PRId64 ")%s", (int)(at - view->query),
                           view->query, time_us, at + 2);
    world.omits_nulls[i] = !world.has_old_views || roll(2);
    ensure("CreateMaterializedView",
           (world.omits_nulls[i] ? view_request : old_view_request)(TEXT("v%d", i), view->query),
           BASE_ALREADY_EXISTS);
}

static CH_WAITS void change_table(void)
{
    const char *family = ONE_OF("f", "g");
    int what = roll(12), hours = roll(3) ? 1 : 8;
    if (what < 2) {
        attempt("DropRowRange", TEXT("{'name':'" CELL_TABLE "','rowKeyPrefix':<%.*s>}", 2 + roll(3),
                                     key_of(roll(KEYS))));
    } else if (what < 6) {
        world.now_us += hours * TAB_HOUR_US;
        jump_clocks(hours * TAB_HOUR_US);
    } else if (what == 6) {
        attempt("ModifyColumnFamilies",
                family_request(family, TEXT("'update':{'gcRule':%s}", some_rule())));
    } else if (what == 7) {
        ensure("ModifyColumnFamilies", family_request(family, "'drop':true"), BASE_NOT_FOUND);
        pass_time(roll(1000) * CH_MS);
        ensure("ModifyColumnFamilies",
               family_request(family, TEXT("'create':{'gcRule':%s}", some_rule())),
               BASE_ALREADY_EXISTS);
    } else if (what == 8) {
        keep_changes(roll(2));
    } else if (what > 9) { /* This family may stay dropped. */
        attempt("ModifyColumnFamilies",
                family_request(ONE_OF("w", "a"), ONE_OF("'drop':true", "'create':{}")));
    } else {
        replace_view(roll(VIEWS_AT_ONCE));
    }
}

static CH_WAITS void write_some(void)
{
    const char *entries = "";
    for (int rows = 1 + roll(ROWS_A_WRITE); rows > 0; rows--)
        entries = TEXT("%s{'rowKey':<%s>,'mutations':[%s%s]},", entries, key_of(roll(KEYS)),
                       some_mutation(), roll(2) ? some_mutation() : "");
    if (roll(4) == 0)
        entries = TEXT("%s{'rowKey':<%s>,'mutations':[%s]},", entries, key_of(roll(KEYS) / 8 * 8),
                       many_cells());
    attempt("MutateRows", TEXT("{'tableName':'" CELL_TABLE "','entries':[%s]}", entries));
}

/* ---- faults ---- */

static CH_WAITS void trouble_disks(void)
{
#if ON_BLOCKSTORE
    cell_store_trouble(cell);
#else
    struct blk_double_faults full = world.disks;
    full.full = "no space";
    blk_double_faults(&full);
    pass_time(CH_S);
#endif
}

static void calm_disks(void)
{
#if ON_BLOCKSTORE
    cell_store_calm(cell);
#else
    blk_double_faults(&world.disks);
#endif
}

static void reshape(void *arg)
{
    CH_FIBER_ENTRY();
    for (; world.writing; pass_time(roll(500) * CH_MS)) {
        const char *id = TEXT("v%d", roll(VIEWS_AT_ONCE)), *table = CELL_TABLE,
                   *row = key_of(roll(KEYS));
        if (roll(3)) {
            table = roll(2) ? TEXT(VIEWS "%s", id) : state_table_of(id);
            row = ONE_OF("!", "0", "2", "c0012", "g", "m");
        }
        attempt(ONE_OF("SplitTablet", "MergeTablets", "MoveTablet"),
                TEXT("{'table':'%s','row':<%s>}", table, row));
    }
}

static void make_trouble(void *arg)
{
    CH_FIBER_ENTRY();
    for (; pass_time(roll(2000) * CH_MS), world.writing; revive()) {
        struct cell_node *node = roll(5) ? &cell->servers[roll(SERVERS)] : &cell->masters[0];
        int what = ch_sim_running(node->node) ? roll(10) : -1;
        if (what == 0 || what == 1) {
            ch_sim_probe(env, "crash");
            ch_sim_crash(node->node);
        } else if (what == 2) {
            ch_sim_pause(node->node, true);
        } else if (what == 3) {
            ch_sim_net_cut(cell->sim, node->host, cell->servers[roll(SERVERS)].host, true);
        } else if (what > 7) {
            trouble_disks();
        } else if (what > 3) { /* a delayed maintainer may have been replaced when it goes on */
            OK(ch_fault_set(node->env, node == cell->masters ? "view_complete" : "view_write",
                            ONE_OF("fail@0.3", "delay:1500")));
        }
        pass_time(roll(3000) * CH_MS);
        ch_sim_pause(node->node, false);
        ch_sim_net_heal(cell->sim);
        calm_disks();
        if (ch_sim_running(node->node))
            OK(ch_fault_set(node->env, node == cell->masters ? "view_complete" : "view_write",
                            "off"));
    }
}

/* ---- checks ---- */

/* A view that reports no lag must be right at once, unless an uncovered version has vanished. */
static CH_WAITS void check_view(const char *id, const struct view *view, bool omits_nulls)
{
    const char *all = TEXT("(%s)", view->instead ?: view->query);
    const char *kept =
        omits_nulls && view->kept ? TEXT("(SELECT * FROM %s WHERE %s)", all, view->kept) : all;
    const char *failing = omits_nulls && view->failing_kept ? view->failing_kept : view->failing;
    const char *read = view->read ?: "SELECT * FROM %s";
    for (int tries = world.uncovers ? 20 : 0;; tries--) {
        const char *failed = TEXT("%" PRIu64 " ", await_view(id)->failed_rows);
        const char *shown = TEXT("%s/ %s", result_of(TEXT(read, id)), failed);
        const char *right =
            TEXT("%s/ %s", result_of(TEXT(read, kept)), failing ? result_of(failing) : "0 ");
        if (view->narrow) {
            shown = TEXT("%s/ %s", shown, result_of(TEXT(view->narrow, id)));
            right = TEXT("%s/ %s", right, result_of(TEXT(view->narrow, kept)));
        }
        if (kept != all && strcmp(result_of(TEXT(read, all)), result_of(TEXT(read, kept))) != 0)
            ch_sim_probe(env, "results with NULL left out");
        if (*failed != '0')
            ch_sim_probe(env, "failed rows");
        if (strcmp(shown, right) == 0)
            return;
        cr_assert(tries > 0, "%s: %s\nshows %s\n  not %s", id, view->query, shown, right);
        world.now_us += TAB_HOUR_US;
        jump_clocks(TAB_HOUR_US);
    }
}

static CH_WAITS void play_round(void)
{
    struct ch_gather troubles;
    ch_gather_init(&troubles, "troubles");
    world.writing = true;
    ch_gather_add(&troubles, reshape, NULL);
    ch_gather_add(&troubles, make_trouble, NULL);
    for (int i = 0; i < WRITES; i++, pass_time(roll(200) * CH_MS)) {
        write_some();
        if (roll(WRITES / 2) == 0)
            change_table();
    }
    world.writing = false;
    ch_gather_wait(&troubles);
    /* A process may still find its lock lost, and servers hear late of a crashed master's rule. */
    for (int second = 0; second < 8; second++, revive())
        pass_time(CH_S);
    for (int i = 0; i < VIEWS_AT_ONCE; i++)
        check_view(TEXT("v%d", i), &world.views[i], world.omits_nulls[i]);
}

static CH_WAITS void play(void)
{
    world.now_us = (ch_wall_us(env) - TAB_HOUR_US / 2) / 1000 * 1000;
    world.uncovers = roll(4) == 0;
    for (size_t i = 0; i < SERVERS; i++)
        ch_sim_clock_jump(cell->servers[i].node, (roll(6000) - 3000) * 1000);
    ensure("ModifyColumnFamilies",
           family_request(
               "n",
               "'create':{'valueType':{'aggregateType':{'inputType':{'int64Type':{}},'sum':{}}}}"),
           BASE_OK);
    for (int i = 0; i < 2; i++)
        ensure("ModifyColumnFamilies",
               family_request(i ? "f" : "g", TEXT("'update':{'gcRule':%s}", some_rule())), BASE_OK);
    for (int i = 0; i < 3; i++)
        ensure("ModifyColumnFamilies",
               family_request(TEXT("%c", "wsa"[i]),
                              i == 1 ? "'create':{'gcRule':{'union':{'rules':[{'maxNumVersions':"
                                       "40},{'maxAge':'10800s'}]}}}"
                                     : "'create':{}"),
               BASE_OK);
    world.has_old_views = roll(3) == 0;
    world.disks =
        (struct blk_double_faults){ 50 * CH_US, roll(2) ? CH_MS : 30 * CH_MS, roll(3) ? 0 : 10 };
    calm_disks();
    for (int i = 0; i < VIEWS_AT_ONCE; i++) {
        write_some();
        replace_view(i);
    }
    for (int round = 1; round <= ROUNDS; round++)
        play_round();
    CALL("DropRowRange", "{'name':'" CELL_TABLE "','deleteAllDataFromTable':true}");
    for (int i = 0; i < VIEWS_AT_ONCE; i++) {
        shows(TEXT("v%d", i), "");
        expect("ReadRows",
               TEXT("{'tableName':'%s','rows':{'rowRanges':[{'startKeyOpen':<!>}]}}",
                    state_table_of(TEXT("v%d", i))),
               BASE_OK, "");
    }
    for (size_t i = 0; i < PROBES; i++)
        world.reached[i] |= ch_sim_probe_count(cell->sim, probes[i]) > 0;
}

Test(materialized_model, seeds)
{
    cell_draws_thresholds = ON_BLOCKSTORE;
    FOR_SEEDS (seed, 1, SEEDS)
        run_with_views(play, seed,
                       ON_BLOCKSTORE
                           ? NULL
                           : FLAGS(seed % 2 ? "--memtable-bytes=2KiB" : "--memtable-bytes=16KiB",
                                   "--log-segment-bytes=32KiB", "--compactor-bytes=2KiB"));
    for (size_t i = 0; seeds_count(SEEDS) >= SEEDS_FOR_PROBES && i < PROBES; i++)
        cr_expect(world.reached[i], "no seed had this: %s", probes[i]);
}
