/* sample.c: strata sample FILE.tsv stores the cities of a file as entities, unless they are there,
 * and shows some queries with their times. The file has a header line,
 * then lines of id, name, country, admin, population, latitude, longitude, feature, with tabs
 * between. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/codec.h"
#include "database.h"

enum { FILE_MAX = 256 << 20, BATCH = 500, WRITERS = 4, PROPERTIES = 6 };
enum { ID, NAME, COUNTRY, ADMIN, POPULATION, LATITUDE, LONGITUDE, FEATURE, COLUMNS };

struct sample {
    struct cli_db db;
    struct base_bytes *lines;
    size_t count, next;         /* of lines; the next one for a writer */
    struct base_status failure; /* the first */
};

/* ---- entities ---- */

static qry_value *add(struct base_arena *arena, qry_entity *entity, const char *name,
                      const char *text)
{
    qry_value *value = cli_value_of_text(arena, base_bytes_str(text));
    cli_entity_add(arena, entity, base_bytes_str(name), value);
    return value;
}

static struct base_status city_fill(struct base_arena *arena, const char *const *columns,
                                    const char *name_space, qry_entity *city)
{
    add(arena, city, "name", columns[NAME]);
    add(arena, city, "country", columns[COUNTRY]);
    add(arena, city, "admin", columns[ADMIN]);
    qry_value *people = add(arena, city, "population", ""),
              *place = add(arena, city, "location", "");
    people->value_type_case = VALUE(INTEGER_VALUE);
    people->integer_value = strtoll(columns[POPULATION], NULL, 10);
    place->value_type_case = VALUE(GEO_POINT_VALUE);
    place->geo_point_value = CH_MESSAGE(arena, Google__Type__LatLng, google__type__lat_lng);
    place->geo_point_value->latitude = strtod(columns[LATITUDE], NULL);
    place->geo_point_value->longitude = strtod(columns[LONGITUDE], NULL);
    add(arena, city, "feature", columns[FEATURE]);
    return qry_key_from_text(
        arena, base_arena_printf(arena, "Country/'%s'/City/%s", columns[COUNTRY], columns[ID]),
        name_space, &city->key);
}

/* False when the line has too few columns. */
static bool split(struct base_arena *arena, struct base_bytes line, const char **columns)
{
    char *text = base_bytes_cstr(arena, line);
    size_t count = 0;
    for (char *rest = text; rest && count < COLUMNS;)
        columns[count++] = strsep(&rest, "\t\r");
    return count == COLUMNS;
}

/* ---- storing ---- */

static CH_WAITS struct base_status store_batch(struct sample *s, size_t from, size_t count,
                                               struct base_arena *arena)
{
    qry_mutation **mutations = BASE_NEW_ARRAY(arena, qry_mutation *, count);
    for (size_t i = 0; i < count; i++) {
        const char *columns[COLUMNS];
        bool whole = split(arena, s->lines[from + i], columns);

        BASE_ASSERT(whole); /* lines_check has seen it */
        mutations[i] = cli_upsert(arena, cli_entity_new(arena, PROPERTIES));
        BASE_TRY(city_fill(arena, columns, s->db.name_space, mutations[i]->upsert));
    }
    return cli_db_commit(&s->db, mutations, count);
}

static void write_batches(void *arg)
{
    CH_FIBER_ENTRY();
    struct sample *s = arg;
    struct base_arena arena = { 0 };
    while (s->next < s->count && !base_failed(s->failure)) {
        size_t from = s->next, count = s->count - from < BATCH ? s->count - from : BATCH;
        s->next += count;
        struct base_status status = store_batch(s, from, count, &arena);
        if (base_failed(status) && !base_failed(s->failure))
            s->failure = status;
        else
            base_status_free(&status);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
}

static CH_WAITS struct base_status store(struct sample *s)
{
    ch_time begin = ch_now(s->db.cli->env);
    ch_gather_many("sample", WRITERS, write_batches, s);
    double seconds = (double)(ch_now(s->db.cli->env) - begin) / 1e9;
    if (!base_failed(s->failure))
        fprintf(cli_remarks(s->db.cli), "stored %s in %.1f s (%.0f a second)\n",
                cli_counted(&s->db.page, s->count, "cities"), seconds, (double)s->count / seconds);
    return s->failure;
}

/* ---- the queries ---- */

static const struct {
    const char *what, *gql;
} shown[] = {
    { "largest cities of India",
      "SELECT name, population FROM City WHERE country = 'IN' ORDER BY population DESC LIMIT 5" },
    { "the same, of three countries",
      "SELECT name, population FROM City WHERE country IN ARRAY('BR', 'JP', 'EG') ORDER BY "
      "population DESC LIMIT 5" },
    { "large ones, but no capitals",
      "SELECT name FROM City WHERE population > 5000000 AND feature != 'PPLC' LIMIT 5" },
    { "huge ones, or any in Iceland",
      "SELECT name FROM City WHERE population > 12000000 OR country = 'IS' LIMIT 5" },
    { "names of kinds", "SELECT __key__ FROM __kind__" },
    { "kinds of places", "SELECT DISTINCT feature FROM City" },
    { "people in French cities", "SELECT COUNT(*) AS cities, SUM(population) AS people, "
                                 "AVG(population) AS mean FROM City WHERE country = 'FR'" },
    { "keys below Country FR",
      "SELECT __key__ FROM City WHERE __key__ HAS ANCESTOR KEY(Country, 'FR') LIMIT 3" },
};

static void entity_put(struct base_arena *arena, const qry_entity *entity, const char **line)
{
    *line = base_arena_printf(arena, "%s%s%s", *line, **line ? ", " : "",
                              entity->n_properties ? "" : qry_key_to_text(arena, entity->key));
    for (size_t k = 0; k < entity->n_properties; k++)
        *line = base_arena_printf(arena, "%s%s%s", *line, k ? " " : "",
                                  cli_value_show(arena, entity->properties[k]->value, NULL, true));
}

/* The first answers to a query, in one line. */
static CH_WAITS struct base_status ask(struct cli_db *db, const char *gql, const char **line)
{
    struct base_arena *arena = &db->cli->arena;
    DS_PB(RunQueryRequest) request = cli_db_gql(db, gql);
    const qry_batch *batch;
    qry_entity *numbers;
    bool more;

    *line = "";
    if (!cli_gql_aggregates(gql)) {
        BASE_TRY(cli_db_next(db, &request, &batch, &more));
        for (size_t i = 0; i < batch->n_entity_results; i++)
            entity_put(arena, batch->entity_results[i]->entity, line);
        return BASE_STATUS_OK;
    }
    BASE_TRY(cli_db_aggregate(db, gql, &numbers));
    for (size_t i = 0; i < numbers->n_properties; i++)
        *line = base_arena_printf(arena, "%s%s%s %s", *line, i ? ", " : "",
                                  cli_str(db->cli, numbers->properties[i]->key),
                                  cli_value_show(arena, numbers->properties[i]->value, NULL, true));
    return BASE_STATUS_OK;
}

/* A local cluster begins to build the index that the query needs. A secured one refuses the query,
 * and a sample should not leave indexes in it. */
static CH_WAITS struct base_status first_ask(struct cli_db *db, const char *gql, const char **line)
{
    struct base_status status = ask(db, gql, line);

    if (status.code != BASE_FAILED_PRECONDITION || db->ad_hoc)
        return status;
    base_status_free(&status);
    db->ad_hoc = true;
    BASE_TRY(ask(db, gql, line));
    fputs("note: this cluster builds no index for a query, so those that lack one are sorted in "
          "memory, as by strata gql --without-index\n",
          stderr);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status show(struct sample *s)
{
    static const struct cli_table_column columns[] = { { "QUERY", "description" },
                                                       { NULL, "gql" },
                                                       { "ANSWER", "answer" },
                                                       { "TIME" },
                                                       { NULL, "milliseconds", CLI_JSON_AS_NUMBER },
                                                       { 0 } };
    struct base_arena *arena = &s->db.cli->arena;
    struct cli_table table = cli_table_of(arena, columns);
    for (size_t i = 0; i < sizeof(shown) / sizeof(shown[0]); i++) {
        const char *answer;
        BASE_TRY(first_ask(&s->db, shown[i].gql, &answer));
        ch_time begin = ch_now(s->db.cli->env);
        BASE_TRY(ask(&s->db, shown[i].gql, &answer));
        double ms = (double)(ch_now(s->db.cli->env) - begin) / 1e6;
        const char *cells[] = { shown[i].what, shown[i].gql, answer,
                                base_arena_printf(arena, "%.1f ms", ms),
                                base_arena_printf(arena, "%.3f", ms) };
        cli_table_row(&table, cells);
    }
    cli_table_show(&table, s->db.json, "queries");
    return BASE_STATUS_OK;
}

/* ---- the whole ---- */

static void cut_lines(struct sample *s, struct base_bytes text)
{
    size_t lines = 0;
    for (size_t i = 0; i < text.len; i++)
        lines += text.data[i] == '\n';
    s->lines = BASE_NEW_ARRAY(&s->db.cli->arena, struct base_bytes, lines + 1);
    bool header = true;
    while (text.len > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.len);
        size_t len = end ? (size_t)(end - text.data) : text.len, used = end ? len + 1 : len;
        if (!header && len > 0)
            s->lines[s->count++] = base_bytes(text.data, len);
        header = false;
        text = base_bytes(text.data + used, text.len - used);
    }
}

/* A bad line must not leave the cities before it stored. */
static struct base_status lines_check(struct sample *s)
{
    for (size_t i = 0; i < s->count; i++) {
        const char *columns[COLUMNS];

        if (!base_is_utf8(s->lines[i]))
            return BAD("line %zu is not in UTF-8; save the file as UTF-8", i + 2);
        if (!split(&s->db.page, s->lines[i], columns))
            return BAD("line %zu does not have the %d columns of samples/cities.tsv; "
                       "strata import takes other tables",
                       i + 2, COLUMNS);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status run(struct sample *s, struct base_bytes text)
{
    qry_entity *numbers;
    cut_lines(s, text);
    BASE_TRY(lines_check(s));
    BASE_TRY(cli_db_aggregate(&s->db, "SELECT COUNT(*) FROM City", &numbers));
    int64_t there = numbers->n_properties ? numbers->properties[0]->value->integer_value : 0;
    if (there >= (int64_t)s->count)
        fprintf(cli_remarks(s->db.cli), "%" PRId64 " %s there already\n", there,
                there == 1 ? "city is" : "cities are");
    else
        BASE_TRY(store(s));
    return show(s);
}

static CH_WAITS int sample_run(struct cli *cli, const struct cli_args *args)
{
    struct sample s = { 0 };
    struct base_buf text = { 0 };
    int failed = cli_db_open(&s.db, cli, args);
    if (failed)
        return failed;
    struct base_status status = ch_file_read_all(cli->env, args->words[0], FILE_MAX, &text);
    if (!base_failed(status))
        status = run(&s, base_buf_bytes(&text));
    base_buf_free(&text);
    return cli_db_close(&s.db, status);
}

const struct cli_command cli_sample_commands[] = {
    { "sample", "FILE", "Store the sample cities, and time some queries",
      "sample samples/cities.tsv", sample_run, CLI_DB_TRAITS, CLI_FLAGS(CLI_FLAG_JSON),
      cli_db_flags },
    { 0 },
};
