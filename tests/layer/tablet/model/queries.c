/* queries.c: random SQL over the model's table: see world.h.
 *
 * The right answer comes from the query's stages alone, in the test's process. They get every cell
 * of the model, and their plan is naive: nothing is folded, pushed down or left unsorted. So that
 * answer shares no pushdown, filter, seek or file with the cluster's. The stages have their own
 * tests in tests/unit/sql. */
#include "sql/sql.h"
#include "world.h"

#define INSTANCE "'instanceName':'" CELL_INSTANCE "'"
#define COMPARISON ONE_OF("=", "!=", "<", "<=", ">", ">=")

static struct model *const model = &world.model;

/* ---- random queries ---- */

static bool has_numbers(int family)
{
    int kind = model->families[family].kind;
    return kind == SUM || kind == MINIMUM || kind == MAXIMUM;
}

static const char *some_column(int family)
{
    return TEXT("%c['%s']", 'a' + family, some_qualifier());
}

static const char *some_moment(void)
{
    return TEXT("TIMESTAMP_MICROS(%lld)", some_time() + (roll(2) ? 0 : roll(3) - 1));
}

static const char *some_key(void)
{
    const char *key = model_keys[roll(ROWS)];
    return TEXT("b'%.*s'", roll(4) ? (int)strlen(key) : roll(strlen(key)), key);
}

static const char *on_fields(void)
{
    const char *k = ONE_OF("a", "a1", "a2", "b", "b1", "b11", "c", "d"),
               *n = TEXT("%d", 1 + roll(38));
    return ONE_OF(TEXT("k = '%s'", k), TEXT("k %s '%s'", COMPARISON, k),
                  TEXT("k = '%s' AND n %s '%s'", k, COMPARISON, n),
                  TEXT("k IN ('%s', 'b1') AND n IN ('%s', '2', '31')", k, n),
                  TEXT("(k > '%s' OR k = '%s' AND n > '%s')", k, k, n));
}

/* @key is a parameter of a prepared query, and stands for a literal in any other. */
static const char *on_keys(int depth)
{
    switch (roll(depth ? 9 : 6)) {
    case 0:
        return TEXT("_key %s %s", COMPARISON, roll(2) ? "@key" : some_key());
    case 1:
        return TEXT("_key BETWEEN %s AND %s", some_key(), some_key());
    case 2:
        return TEXT("_key IN (%s, %s, %s, @key)", some_key(), some_key(), some_key());
    case 3:
        return roll(2) ? TEXT("STARTS_WITH(_key, %s)", some_key())
                       : TEXT("_key LIKE b'%s'", ONE_OF("a%", "b1%", "c%1", "_1%"));
    case 4:
    case 5:
        return model->has_fields ? on_fields() : TEXT("%s %s _key", some_key(), COMPARISON);
    default:
        return TEXT("(%s %s %s)", on_keys(depth - 1), ONE_OF("OR", "OR", "AND", "AND NOT"),
                    on_keys(depth - 1));
    }
}

/* Most tests take their value from a cell, perhaps an old version, so that they meet its edge. */
static const char *on_cells(void)
{
    const struct model_row *row = &model->rows[roll(ROWS)];
    int family = some_family(true);
    const char *column = some_column(family);
    const char *value = TEXT(has_numbers(family) ? "%d" : "b'%03d'", roll(1000));
    const struct tab_cell *cell = row->count ? &row->cells[roll(row->count)].is : NULL;
    if (cell && cell->value.len == 3 && model->families[cell->family.data[0] - 'a'].kind == PLAIN) {
        column = TEXT("%.*s['%.*s']", BASE_FMT(cell->family), BASE_FMT(cell->qualifier));
        value = TEXT("b'%.*s'", BASE_FMT(cell->value));
    }
    return roll(5) ? TEXT("%s %s %s", column, COMPARISON, value)
                   : TEXT("%s IS %s", column, ONE_OF("NULL", "NOT NULL"));
}

static const char *on_qualifiers(void)
{
    const char *many = "";
    if (roll(3))
        return TEXT("e.key %s '%s'", COMPARISON, some_qualifier());
    for (int i = 0; i < 40; i++)
        many = TEXT("%s, '%c%d'", many, 'o' + i % 4, i);
    return TEXT("e.key IN ('%s', '%s'%s)", some_qualifier(), some_qualifier(), many);
}

static const char *some_history(void)
{
    return TEXT("t(with_history => TRUE%s%s%s)",
                roll(3) ? "" : TEXT(", %s => %s", ONE_OF("after", "after_or_equal"), some_moment()),
                roll(3) ? ""
                        : TEXT(", %s => %s", ONE_OF("before", "before_or_equal"), some_moment()),
                roll(3) ? "" : TEXT(", latest_n => %d", 1 + roll(3)));
}

/* A query with the key, its fields, a column x that can be sorted, and any column y. */
static const char *some_source(void)
{
    int family = some_family(true), other = some_family(true);
    const char *key = model->has_fields ? "_key, k, n" : "_key";
    const char *x = some_column(family),
               *y = roll(3) ? some_column(other) : TEXT("%c", 'a' + other);
    const char *newest = roll(3) ? "t" : TEXT("t(as_of => %s)", some_moment());
    switch (roll(6)) {
    case 0:
        return TEXT("SELECT %s, %s[SAFE_OFFSET(%d)].value AS x, %s AS y FROM %s", key, x, roll(3),
                    roll(2) ? y : TEXT("MAP_CONTAINS_KEY(%c, 'p')", 'a' + other), some_history());
    case 1:
        return TEXT(
            "SELECT %s, _timestamp AS x, y FROM UNPACK((SELECT %s, %s AS y FROM %s)) WHERE %s", key,
            key, y, some_history(),
            roll(4) ? TEXT("_timestamp %s %s", COMPARISON, some_moment()) : "TRUE");
    case 2:
        return TEXT(
            "SELECT %s, e.key AS x, e.value AS y FROM %s, UNNEST(MAP_ENTRIES(%c)) AS e WHERE %s",
            key, roll(3) ? newest : some_history(), 'a' + family, on_qualifiers());
    case 3:
        return TEXT("SELECT %s, %s AS x, %s AS y FROM %s", key, x,
                    roll(3) ? y : TEXT("WRITE_TIMESTAMP(%c, '%s')", 'a' + other, some_qualifier()),
                    newest);
    default:
        return TEXT("SELECT %s, %s AS x, %s AS y FROM %s WHERE %s%s", key, x, y, newest, on_cells(),
                    roll(2) ? "" : TEXT(" %s %s", ONE_OF("AND", "OR"), on_cells()));
    }
}

/* It reads the table $source. Rows that are equal in the order keep that of their keys. */
static const char *some_query(void)
{
    const char *where = roll(4) ? TEXT(" WHERE %s", on_keys(roll(3))) : "";
    const char *order = ONE_OF("", "", " ORDER BY _key", " ORDER BY _key DESC",
                               " ORDER BY _key DESC, x", " ORDER BY x DESC, _key");
    const char *limit =
        roll(2) ? "" : TEXT(" LIMIT %d OFFSET %d", roll(roll(2) ? 5 : ROWS), roll(2) * roll(4));
    if (model->has_fields && roll(4) == 0) {
        where = TEXT(" WHERE %s", on_fields());
        order =
            ONE_OF(" ORDER BY n", " ORDER BY n DESC", " ORDER BY k, n", " ORDER BY k DESC, n DESC");
    }
    switch (roll(8)) {
    case 0:
        return TEXT("SELECT COUNT(*), COUNT(x), MIN(x), MAX(_key), SUM(LENGTH(_key)) FROM "
                    "(SELECT * FROM $source%s%s%s)",
                    where, order, limit);
    case 1:
        return TEXT("SELECT x, COUNT(*), MIN(_key) FROM $source%s GROUP BY x%s", where, limit);
    default:
        return TEXT("SELECT * FROM $source%s%s%s", where, order, limit);
    }
}

static const char *replaced(const char *text, const char *word, const char *by)
{
    const char *at = strstr(text, word);
    return at ? TEXT("%.*s%s%s", (int)(at - text), text, by, replaced(at + strlen(word), word, by))
              : text;
}

static const char *request_of(const char *query, const char *more)
{
    return TEXT("{" INSTANCE ",'query':'%s',%s}", ask_escape(query, &model->arena), more);
}

/* ---- results. Batches are whole rows, so together they are the bytes of one ProtoRows. ---- */

static void take_batch(struct base_buf *rows, const Google__Bigtable__V2__PartialResultSet *results)
{
    if (results->partial_rows_case)
        base_buf_put_bytes(rows, ch_bytes_of(results->proto_rows_batch->batch_data));
}

static struct sql_table table_of_model(struct base_arena *arena)
{
    struct sql_family *families = BASE_NEW_ARRAY(arena, struct sql_family, FAMILIES);
    struct sql_table table = { .name = BASE_BYTES_LIT("t"), .families = families };
    for (int i = 0; i < FAMILIES; i++)
        if (model->families[i].kind != ABSENT)
            families[table.family_count++] =
                (struct sql_family){ base_bytes_str(TEXT("%c", 'a' + i)), has_numbers(i) };
    const Google__Bigtable__Admin__V2__CreateTableRequest *create =
        ask_parse("CreateTable", "{'table':{" KEY_FIELDS "}}", arena);
    table.key_schema = model->has_fields ? create->table->row_key_schema : NULL;
    return table;
}

static const struct tab_row *row_of_model(int index, struct base_arena *arena)
{
    const struct model_row *from = &model->rows[index];
    struct tab_row *row = BASE_NEW(arena, struct tab_row);
    struct tab_cell *cells = BASE_NEW_ARRAY(arena, struct tab_cell, from->count);
    for (size_t i = 0; i < from->count; i++)
        cells[i] = from->cells[i].is;
    *row = (struct tab_row){ .key = base_bytes_str(model_keys[index]),
                             .cells = cells,
                             .cell_count = from->count };
    return row;
}

static struct base_bytes right_rows(const char *text, struct base_arena *arena)
{
    struct sql_query *query =
        sql_open_execute(ask_parse("ExecuteQuery", request_of(text, ""), arena));
    struct base_buf rows = { 0 };
    int next = 0;
    sql_compile(query, table_of_model(arena));
    sql_start(query, (struct sql_options){ .batch_bytes = SIZE_MAX, .naive = true });
    for (enum sql_state state; (state = sql_step(query)) != SQL_OVER;) {
        if (state == SQL_HUNGRY)
            sql_feed(query, next < ROWS ? row_of_model(next++, arena) : NULL);
        else if (state == SQL_RESULTS)
            take_batch(&rows, sql_results(query));
    }
    struct base_status status = sql_close(query);
    must(!base_failed(status), text, base_status_text(&status), "not asked");
    return base_buf_keep(arena, &rows);
}

static const char *shown(struct base_bytes rows, struct base_arena *arena)
{
    struct base_buf json = { 0 };
    ProtobufCMessage *message;
    if (base_status_drop(ch_proto_decode(&google__bigtable__v2__proto_rows__descriptor, rows, arena,
                                         &message)) == BASE_OK)
        base_status_drop(ch_proto_to_json(message, false, &json));
    return ask_text(&json, arena);
}

/* The call must give the rows that are `wanted`. So must a call that resumes it at any token. */
static CH_WAITS void check_call(const char *text, const char *fields, struct base_bytes wanted,
                                struct base_arena *arena)
{
    const char *token = "";
    for (int calls = 0; token && calls < 3; calls++) {
        struct answer answer =
            insist_in(arena, "ExecuteQuery", TEXT("{" INSTANCE ",%s,%s}", fields, token));
        const char *request = TEXT("%s; %s", text, token);
        struct base_buf rows = { 0 };
        size_t tokens = 0, before_token = 0;
        must(!answer.code, request, "OK", answer.error);
        token = NULL;
        for (size_t i = 0; i < answer.count; i++) {
            const Google__Bigtable__V2__ExecuteQueryResponse *reply = answer.replies[i];
            if (reply->response_case !=
                GOOGLE__BIGTABLE__V2__EXECUTE_QUERY_RESPONSE__RESPONSE_RESULTS)
                continue;
            take_batch(&rows, reply->results);
            if (reply->results->resume_token.len && i + 1 < answer.count && roll(++tokens) == 0) {
                token = TEXT("'resumeToken':%s",
                             ask_bytes(ch_bytes_of(reply->results->resume_token), arena));
                before_token = rows.len;
            }
        }
        struct base_bytes got = base_buf_keep(arena, &rows);
        if (!base_bytes_eq(got, wanted))
            must(false, request, shown(wanted, arena), shown(got, arena));
        if (token)
            wanted = base_bytes(wanted.data + before_token, wanted.len - before_token);
    }
}

/* ---- the ways to send a query ---- */

static CH_WAITS const char *make_view(const char *source, struct base_arena *arena)
{
    static int views;
    const char *id = TEXT("v%d", views++);
    struct answer answer = insist_in(arena, "CreateLogicalView",
                                     TEXT("{'parent':'" CELL_INSTANCE
                                          "','logicalViewId':'%s','logicalView':{'query':'%s'}}",
                                          id, ask_escape(source, arena)));
    must(!answer.code || answer.code == BASE_ALREADY_EXISTS, source, "a view", answer.error);
    reached("query through a logical view");
    return id;
}

static CH_WAITS const char *prepare(const char *text, const char *key, struct base_arena *arena)
{
    struct answer answer =
        insist_in(arena, "PrepareQuery", request_of(text, "'paramTypes':{'key':{'bytesType':{}}}"));
    const Google__Bigtable__V2__PrepareQueryResponse *reply = answer.replies[0];
    must(!answer.code, text, "OK", answer.error);
    reached("query prepared");
    return TEXT("'preparedQuery':%s,'params':{'key':{'bytesValue':<%s>}}",
                ask_bytes(ch_bytes_of(reply->prepared_query), arena), key);
}

void check_query(void)
{
    struct base_arena arena = { 0 };
    const char *key = model_keys[roll(ROWS)], *literal = TEXT("b'%s'", key);
    const char *source = some_source(), *query = some_query();
    const char *plain = replaced(replaced(query, "$source", TEXT("(%s)", source)), "@key", literal);
    struct base_bytes wanted = right_rows(plain, &arena);
    query =
        replaced(query, "$source", roll(6) == 0 ? make_view(source, &arena) : TEXT("(%s)", source));
    const char *fields =
        roll(2) ? prepare(query, key, &arena)
                : TEXT("'query':'%s'", ask_escape(replaced(query, "@key", literal), &arena));
    check_call(plain, fields, wanted, &arena);
    reached(wanted.len ? "query with results" : "query without results");
    base_arena_free(&arena);
}
