/* findings.c: see findings.h. */
#include "findings.h"

#include <inttypes.h>
#include <jansson.h>

#include "tablet/damage.h"
#include "tablet/tablet.h"

enum { LINES_A_DATABASE = 20, KEY_SHOWN_MAX = 8 << 10, GENERATION_BYTES = 9 };

/* "p/" becomes "projects/p/databases/(default)". */
const char *cli_database_text(struct base_arena *arena, const char *database)
{
    const char *slash = strchr(database, '/');

    return slash ? base_arena_printf(arena, "projects/%.*s/databases/%s", (int)(slash - database),
                                     database, slash[1] ? slash + 1 : "(default)")
                 : base_arena_printf(arena, "the servers' own database %s", database);
}

static json_t *json_text(struct base_arena *arena, const char *text)
{
    return json_string(cli_one_line(arena, base_bytes_str(text)));
}

static const char *key_text(struct base_arena *arena, struct base_bytes key)
{
    return base_bytes_show(arena, key, KEY_SHOWN_MAX);
}

/* Prints `text`, or adds it to `details` and prints these. It frees `details`. */
static void print(struct cli_findings *all, const char *problem, json_t *details, const char *text)
{
    struct base_arena arena = { 0 };

    cli_progress_clear();
    if (all->options->json) {
        json_t *finding =
            json_pack("{s:s, s:o}", "problem", problem, "text", json_text(&arena, text));

        json_object_update(finding, details);
        fputs(all->printed ? ",\n  " : "{\"findings\": [\n  ", stdout);
        json_dumpf(finding, stdout, 0);
        json_decref(finding);
    } else {
        puts(cli_one_line(&arena, base_bytes_str(text)));
    }
    all->printed++;
    json_decref(details);
    base_arena_free(&arena);
}

/* ---- ranges of tables ---- */

/* Says what a bound in the data table stands for. A row key there is a database's name, a NUL, and
 * the database's key, before which 01 and a generation may stand (txlayer/src/tables/tables.h). */
static const char *bound_text(struct base_arena *arena, struct base_bytes row)
{
    const char *database = base_bytes_cstr(arena, row);
    size_t skip = strlen(database) + 1;

    if (row.len > skip + GENERATION_BYTES && row.data[skip] == 1)
        skip += GENERATION_BYTES;
    if (row.len < skip && row.data[row.len - 1] == 1)
        return base_arena_printf(
            arena, "the end of %s",
            cli_database_text(arena, base_bytes_cstr(arena, base_bytes(row.data, row.len - 1))));
    if (row.data[0] == 1) /* the txlayer's notes come before all databases */
        return "the first";
    if (row.len <= skip)
        return cli_database_text(arena, database);
    return base_arena_printf(
        arena, "%s in %s",
        qry_row_describe(arena, NULL, base_bytes(row.data + skip, row.len - skip)),
        cli_database_text(arena, database));
}

static bool overlaps(const struct cli_bad_range *range, const char *database,
                     struct base_arena *arena)
{
    struct base_bytes first = base_bytes(database, strlen(database) + 1),
                      behind = base_bytes_str(base_arena_printf(arena, "%s\1", database));

    return base_bytes_cmp(range->start, behind) < 0 &&
           (range->end.len == 0 || base_bytes_cmp(first, range->end) < 0);
}

void cli_found_range(struct cli_findings *all, const struct cli_bad_range *range,
                     const char *const *databases, size_t count)
{
    struct base_arena arena = { 0 };
    struct base_buf text = { 0 };
    const char *start = key_text(&arena, range->start), *end = key_text(&arena, range->end);
    json_t *details = json_pack("{s:s, s:s, s:s}", "table", key_text(&arena, range->table), "start",
                                start, "end", end);

    if (base_bytes_eq_str(range->table, CLI_DATA_TABLE)) {
        json_t *names = json_array();

        base_buf_printf(&text, "Datastore's rows from %s up to %s are %s: %s",
                        *start ? bound_text(&arena, range->start) : "the first",
                        *end ? bound_text(&arena, range->end) : "the last", range->problem,
                        range->reason);
        for (size_t i = 0; i < count; i++) {
            if (!strchr(databases[i], '/') || !overlaps(range, databases[i], &arena))
                continue;
            const char *name = cli_database_text(&arena, databases[i]);

            base_buf_printf(&text, "%s%s", json_array_size(names) ? ", " : ". This affects ", name);
            json_array_append_new(names, json_text(&arena, name));
        }
        json_object_set_new(details, "databases", names);
    } else if (base_bytes_eq_str(range->table, TAB_DAMAGE_METADATA)) {
        base_buf_printf(
            &text, "METADATA is damaged, so tables or changes of their schemas may be missing: %s",
            range->reason);
    } else {
        base_buf_printf(&text, "%.*s: the rows from %s up to %s are %s: %s", BASE_FMT(range->table),
                        *start ? base_arena_printf(&arena, "\"%s\"", start) : "the first",
                        *end ? base_arena_printf(&arena, "\"%s\"", end) : "the last",
                        range->problem, range->reason);
    }
    all->left++;
    print(all, range->problem, details, base_buf_keep_str(&arena, &text));
    base_arena_free(&arena);
}

/* ---- databases ---- */

/* `details` may be NULL. */
static void print_of_database(struct cli_findings *all, const char *database, const char *problem,
                              json_t *details, const char *text)
{
    struct base_arena arena = { 0 };
    const char *name = cli_database_text(&arena, database);

    details = details ? details : json_object();
    json_object_set_new(details, "database", json_text(&arena, name));
    print(all, problem, details, base_arena_printf(&arena, "%s: %s", name, text));
    base_arena_free(&arena);
}

void cli_found_row(void *self, const struct qry_finding *finding)
{
    static const struct {
        const char *problem, *words;
    } flaws[QRY_FLAWS] = {
        [QRY_FLAW_ENTITY] = { "undecodableEntity", "does not decode" },
        [QRY_FLAW_MISSING] = { "missingIndexRow", "is missing" },
        [QRY_FLAW_WRONG] = { "wrongIndexRow", "has a wrong value" },
        [QRY_FLAW_STRAY] = { "strayIndexRow", "matches no entity" },
    };
    struct cli_findings *all = self;
    struct base_arena arena = { 0 };

    all->repairable += finding->flaw != QRY_FLAW_ENTITY && !finding->repaired;
    if (++all->of_database <= LINES_A_DATABASE || all->options->json)
        print_of_database(all, all->database, flaws[finding->flaw].problem,
                          json_pack("{s:s, s:b}", "row", key_text(&arena, finding->row), "repaired",
                                    finding->repaired),
                          base_arena_printf(&arena, "%s %s%s", finding->text,
                                            flaws[finding->flaw].words,
                                            finding->repaired ? " (repaired)" : ""));
    base_arena_free(&arena);
}

void cli_found_totals(struct cli_findings *all, const struct qry_check_totals *totals)
{
    char text[100];

    if (all->of_database > LINES_A_DATABASE && !all->options->json) {
        snprintf(text, sizeof(text), "%" PRIu64 " more finding%s; --json lists all",
                 all->of_database - LINES_A_DATABASE,
                 all->of_database == LINES_A_DATABASE + 1 ? "" : "s");
        print_of_database(all, all->database, "", NULL, text);
    }
    if (totals->restoring)
        print_of_database(all, all->database, "restoring", NULL,
                          "skipped, because a restore or clone into it is not finished");
    all->of_database = 0;
    all->entities += totals->entities;
    all->index_rows += totals->index_rows;
    all->repaired += totals->repaired;
    all->left += totals->left;
}

void cli_found_unchecked(struct cli_findings *all, const char *database, const char *reason)
{
    struct base_arena arena = { 0 };
    const char *text = base_arena_printf(&arena, "not checked: %s", reason);

    all->left++;
    if (database)
        print_of_database(all, database, "unchecked", NULL, text);
    else
        print(all, "unchecked", json_object(), text);
    base_arena_free(&arena);
}

/* ---- the summary ---- */

static void print_count(uint64_t count, const char *one, const char *many, const char *after)
{
    printf("%" PRIu64 " %s%s", count, count == 1 ? one : many, after);
}

int cli_findings_end(struct cli_findings *all)
{
    cli_progress_clear();
    if (all->options->json) {
        printf("%s], \"tables\": %" PRIu64 ", \"tableRows\": %" PRIu64 ", \"databases\": %" PRIu64
               ", \"entities\": %" PRIu64 ", \"indexRows\": %" PRIu64 ", \"repaired\": %" PRIu64
               ", \"problems\": %" PRIu64 "}\n",
               all->printed ? "\n" : "{\"findings\": [", all->tables, all->table_rows,
               all->databases, all->entities, all->index_rows, all->repaired, all->left);
        return all->left ? CLI_FAILED : CLI_OK;
    }
    fputs("checked ", stdout);
    print_count(all->tables, "table", "tables", " with ");
    print_count(all->table_rows, "row", "rows", ", and ");
    print_count(all->databases, "database", "databases", " with ");
    print_count(all->entities, "entity", "entities", " and ");
    print_count(all->index_rows, "index row", "index rows", "\n");
    if (all->repaired)
        print_count(all->repaired, "index row was", "index rows were", " repaired\n");
    if (all->left)
        print_count(all->left, "problem remains", "problems remain", "\n");
    else if (!all->repaired)
        puts("nothing is wrong");
    if (all->repairable)
        puts("`strata check --repair` rebuilds the index rows");
    if (all->damaged)
        puts("In a damaged range, rows may be missing or old, and deleted ones may be back. "
             "Restore\n"
             "or verify them. Then run `strata check accept`.");
    return all->left ? CLI_FAILED : CLI_OK;
}
