/* An emulator understands its initial files before it has a cluster. A bad one is refused in one
 * line that names the file and the line. */
#include <ftw.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "data/index_xml.h"
#include "emulator/load.h"
#include "emulator/load_tables.h"
#include "test.h"

#define TABLE "instances:\n  main:\n    tables:\n      t:\n"
#define SCHEMA TABLE "        families: {cf: , n: intsum}\n"

static struct cli cli; /* each test is a process of its own */
static char dir[] = "/tmp/strata-load-XXXXXX";

static void has(const char *found, const char *wanted)
{
    cr_assert(strstr(found, wanted) && !strchr(found, '\n'), "\"%s\" lacks \"%s\"", found, wanted);
}

static const char *text_of(struct base_status status)
{
    const char *text =
        base_arena_strdup(&cli.arena, base_failed(status) ? base_status_text(&status) : "good");

    base_status_free(&status);
    return text;
}

static const char *json_of(const void *message)
{
    struct base_buf json = { 0 };

    has(text_of(ch_proto_to_json(message, false, &json)), "good");
    for (size_t i = 0; i < json.len; i++)
        json.data[i] = json.data[i] == '"' ? '\'' : json.data[i];
    return base_buf_keep_str(&cli.arena, &json);
}

static const char *family(const char *text)
{
    ADMIN_PB(ColumnFamily) * parsed;
    struct base_status status = cli_family_parse(text, &cli.arena, &parsed);

    return base_failed(status) ? text_of(status) : json_of(parsed);
}

/* The last table, or the error. */
static const char *schema(const char *yaml)
{
    cli_table_schema **tables;
    size_t count;
    struct base_status status =
        cli_schemas_parse(base_bytes_str(yaml), "p", &cli.arena, &tables, &count);

    return base_failed(status) || count == 0 ? text_of(status) : json_of(tables[count - 1]);
}

Test(family, is_written_as_for_cbt)
{
    cr_assert_str_eq(family(""), "{}");
    cr_assert_str_eq(family("never"), "{}");
    cr_assert_str_eq(family("maxage=1500ms"), "{'gcRule':{'maxAge':'1.500s'}}");
    has(family("maxage=1d||maxversions=2"),
        "{'union':{'rules':[{'maxAge':'86400s'},{'maxNumVersions':2}]}}");
    has(family("maxversions=9 or (maxage=1h and maxversions=1)"),
        "{'maxNumVersions':9},{'intersection':{'rules':[{'maxAge':'3600s'},{'maxNumVersions':1}]");
    has(family("intsum"), "'sum':{}");
    has(family("never:inthll"), "'hllppUniqueCount':{}");
    has(family("maxversions=1:intmax"), "{'gcRule':{'maxNumVersions':1},'valueType'");
}

static const char *rule_of(const char *json)
{
    ADMIN_PB(GcRule) * rule;

    has(text_of(ch_proto_from_json(&google__bigtable__admin__v2__gc_rule__descriptor,
                                   base_bytes_str(json), &cli.arena, (ProtobufCMessage **)&rule)),
        "good");
    return cli_rule_text(rule, &cli.arena);
}

/* cbt takes each text on the left, and gives it the meaning on the right. */
Test(family, a_printed_rule_is_read_back)
{
    static const char *const cases[][2] = {
        { "never", "never" },
        { "maxage = 120m", "maxage=2h" },
        { "maxage=1500ms", "maxage=1500ms" },
        { "maxversions=010\t||\tmaxage=36500d", "maxversions=10 or maxage=36500d" },
        { "(((((((maxage=1h)))))))", "maxage=1h" },
        { "maxage=1d or maxage=2d and maxversions=1",
          "(maxage=1d or maxage=2d) and maxversions=1" },
        { "maxage=1d&&maxage=2d&&maxage=3d or maxversions=1 and maxversions=7",
          "((maxage=1d and maxage=2d and maxage=3d) or maxversions=1) and maxversions=7" },
        { "maxage=9d or (maxage=1d and maxversions=1)",
          "maxage=9d or (maxage=1d and maxversions=1)" },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ADMIN_PB(ColumnFamily) * parsed;

        has(text_of(cli_family_parse(cases[i][0], &cli.arena, &parsed)), "good");
        cr_assert_str_eq(cli_rule_text(parsed->gc_rule, &cli.arena), cases[i][1]);
        cr_assert_str_eq(family(cases[i][1]), family(cases[i][0]));
    }
}

Test(family, an_empty_part_of_a_rule_removes_nothing)
{
    cr_assert_str_eq(rule_of("{\"intersection\":{}}"), "never");
    cr_assert_str_eq(rule_of("{\"intersection\":{\"rules\":[{\"maxNumVersions\":1},{}]}}"),
                     "never");
    cr_assert_str_eq(rule_of("{\"union\":{\"rules\":[{\"union\":{}},{\"maxNumVersions\":1}]}}"),
                     "maxversions=1");
}

Test(family, a_mistake_is_named)
{
    has(family("maxversions 1"), "above 0");
    has(family("maxage=1d or"), "a family is a GC rule");
    has(family("maxversions=0"), "above 0");
    has(family("maxversions=1.5"), "whole number");
    has(family("maxage=30"), "in ms, s, m, h or d");
    has(family("(maxage=1d"), "not closed");
    has(family("(((((((((((((((((((((maxage=1d)))))))))))))))))))))"), "nested deeper");
    has(family("maxage=1d maxversions=1"), "\"maxversions=1\" is not expected");
    has(family("never:sum"), "the types are");
    has(family("versions=1"), "a family is a GC rule");
}

Test(schema, has_tables_families_and_splits)
{
    cr_assert_str_eq(schema(""), "good");
    cr_assert_str_eq(schema(TABLE "        families: [a, b]\n        splits: [m]\n"),
                     "{'parent':'projects/p/instances/main','tableId':'t','table':{'columnFamilies'"
                     ":{'a':{},'b':{}}},'initialSplits':[{'key':'bQ=='}]}");
    has(schema(TABLE "  other:\n    tables: {t: }\n"), "instances/other','tableId':'t'");
}

Test(schema, a_mistake_has_its_line)
{
    has(schema("tables:\n  t:\n"), "line 1: unknown key \"tables\"; expected instances");
    has(schema(TABLE "        family:\n          cf:\n"), "line 5: unknown key \"family\"");
    has(schema(TABLE "        families:\n          cf: maxage=x\n"), "line 6: family cf: maxage");
    has(schema(TABLE "        families: [a, a]\n"), "line 5: the family a is given twice");
    has(schema(TABLE "        families: [a b]\n"), "line 5: the family ID \"a b\" must be");
    has(schema(TABLE "        splits: [[[[a]]]]\n"), "line 5: a split is a row key");
    has(schema(TABLE "      t:\n"), "line 5: the table t is given twice");
    has(schema(TABLE "      u: *t\n"), "line 5: aliases");
    has(schema(TABLE "\tu:\n"), "line 5: ");
    has(schema(TABLE "# \xff\n"), "line 5: ");
}

/* ---- directories ---- */

static void dir_enter(void)
{
    cr_assert(mkdtemp(dir) && chdir(dir) == 0 && mkdir("init", 0700) == 0);
}

static int entry_remove(const char *path, const struct stat *file, int type, struct FTW *walk)
{
    return remove(path);
}

static void dir_leave(void)
{
    nftw(dir, entry_remove, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(check, .init = dir_enter, .fini = dir_leave);

static void put(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");

    cr_assert(file && fputs(text, file) >= 0 && fclose(file) == 0);
}

static const char *outcome;

static CH_WAITS int check_run(struct ch_env *env, void *load)
{
    cli.env = env;
    outcome = text_of(cli_load_check(&cli, load));
    return 0;
}

static const char *check(struct cli_load load)
{
    load.project = "p";
    load.datastore = load.datastore || !load.bigtable;
    cr_assert_eq(ch_env_run(check_run, &load), 0);
    return outcome;
}

/* The outcome of --init with one more file. */
static const char *with(const char *name, const char *text)
{
    const char *path = base_arena_printf(&cli.arena, "init/%s", name);

    put(path, text);
    check((struct cli_load){ .init_dir = "init", .datastore = true, .bigtable = true });
    cr_assert_eq(remove(path), 0);
    return outcome;
}

Test(check, the_sample_and_a_config_map_pass)
{
    has(check((struct cli_load){ .init_dir = SAMPLE_DIR, .datastore = true, .bigtable = true }),
        "good");
    cr_assert_eq(symlink(SAMPLE_DIR, "init/..data"), 0);
    cr_assert_eq(symlink("..data/Task.csv", "init/Task.csv"), 0);
    has(with("README.md", "words"), "good");
}

Test(check, a_bad_file_is_named_with_its_line)
{
    has(with("Task.cvs", "a\n1\n"), "init/Task.cvs: --init takes");
    has(with("two\nlines", ""), "--init takes");
    has(with("Task.csv", "a,b\n1,2\n3\n"), "init/Task.csv, line 3: it has only 1");
    has(with("Task.csv", "__x__\n1\n"), "init/Task.csv, line 2: ");
    has(with("all.jsonl", "\n{\n"), "init/all.jsonl, line 2: ");
    has(with("index.yaml", "indexes:\n- knid: K\n"), "line 2: unknown key knid");
    has(with("index.yaml", "indexes:\n- kind: K\n  kind: L\n"), "line 3: kind is given twice");
    has(with("index.yaml", "indexes:\n- kind: K\n  properties:\n  - name: a\n    name: b\n"),
        "line 5: name is given twice");
    has(with("bigtable.yaml", "\nx:\n"), "init/bigtable.yaml: line 2: ");
    has(check((struct cli_load){ .init_dir = "none" }), "--init: ");
    has(check((struct cli_load){ .index_file = "none.yaml" }), "none.yaml");
    cr_assert_eq(mkfifo("init/pipe.csv", 0600), 0);
    has(check((struct cli_load){ .init_dir = "init" }), "init/pipe.csv is not a regular file");
}

Test(check, files_beside_an_export_are_read_too)
{
    put("init/e.overall_export_metadata", "");
    has(with("unknown", ""), "good");
    has(with("Task.csv", "a,b\n1\n"), "init/Task.csv, line 2: it has only 1");
    has(with("index.yaml", "indexes:\n- knid: K\n"), "line 2: unknown key knid");
    has(with("e.overall_export_metadata", "damaged"), "e.overall_export_metadata: at byte 0");
}

#define INDEXES(text) "<datastore-indexes>\n" text "</datastore-indexes>"
#define INDEX(text) INDEXES("<datastore-index kind='K'>" text "</datastore-index>")

Test(index_xml, is_read_as_gcloud_reads_it)
{
    struct base_bytes xml = BASE_BYTES_LIT(
        "<?xml version='1.0' encoding='windows-1252'?>\r\n"
        "<!DOCTYPE datastore-indexes SYSTEM 'none.dtd'>\r\n"
        "<datastore-indexes autoGenerate='true'><!-- Used 1 time -->\r\n"
        "<datastore-index kind='A&amp;B' ancestor='1' source='auto'>\r\n"
        "<property name='a' dir='desc'/><property name='b' direction='desc'/></datastore-index>\r\n"
        "<datastore-index kind='K'><property name='__key__'/></datastore-index>\r\n"
        "<datastore-index kind='K'><property name='a'/><property name='b' mode='geospatial'/>"
        "</datastore-index></datastore-indexes>");
    struct qry_index_list list = { &cli.arena };
    struct base_buf stanza = { 0 };

    cr_assert(cli_index_is_xml(xml) && cli_index_is_xml(BASE_BYTES_LIT("\xfe\xff\0\n\0<")));
    has(text_of(cli_index_read_xml(&list, xml)), "good");
    cr_assert(list.count == 1 && list.note_count == 3);
    for (size_t i = 0; i < list.note_count; i++)
        cr_assert_eq(list.notes[i].line, 5 + i);
    qry_index_put_stanza(&stanza, list.indexes);
    cr_assert_str_eq(base_buf_keep_str(&cli.arena, &stanza),
                     "- kind: \"A&B\"\n  ancestor: yes\n  properties:\n  - name: a\n  - name: b\n"
                     "    direction: desc");
}

Test(check, a_bad_xml_file_is_named_with_its_line)
{
    static const char *const cases[][2] = {
        { "<datastore-indexes/>", "good" },
        { "<web-app/>", "-auto.xml: line 1: the file must begin" },
        { "<datastore-indexes>\n", "line 2: XML error" },
        { INDEXES("<index/>"), "line 2: expected <datastore-index>" },
        { INDEXES("<datastore-index/>"), "line 2: an index needs a kind" },
        { INDEXES("<datastore-index kind='K' ancestor='yes'/>"), "line 2: ancestor" },
        { INDEX("<property/>"), "line 2: a property has no name" },
        { INDEX("<property name='a' direction='up'/>"), "line 2: direction" },
        { INDEX("<property name='a' mode='flat'/>"), "line 2: mode" },
        { "<!DOCTYPE d [<!ENTITY e 'a'>]>" INDEX("<property name='&e;'/>"),
          "line 1: declarations" },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        has(with("datastore-indexes-auto.xml", cases[i][0]), cases[i][1]);
}

/* Metadata that name one file: in field 2 of field 2. */
static const char *naming(const char *name)
{
    int len = (int)strlen(name);

    return base_arena_printf(&cli.arena, "\x12%c\x12%c%s", len + 2, len, name);
}

Test(check, an_export_from_windows_is_whole_when_its_own_directory_has_the_files)
{
    static const char *const cases[][2] = {
        { "k\\output-0", "good" },
        { ".\\k\\\\output-0", "good" },
        { "C:\\Users\\me\\saved\\k\\output-0", "good" },
        { "c:/saved/k/output-0", "good" },
        { "\\\\host\\share\\k\\output-0", "good" },
        { "k\\output-1", "is missing" },
        { "other\\k\\output-0", "is missing" },
        { "C:\\saved\\k\\output-1", "is missing" },
        { "..\\output-7", "good" }, /* it is not read */
    };
    struct cli_load load = { .import_data = "init" };

    cr_assert_eq(mkdir("init/k", 0700), 0);
    put("init/k/output-0", "");
    put("output-7", "not an export's records");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        put("init/k.export_metadata", naming(cases[i][0]));
        has(check(load), cases[i][1]);
    }
    put("init/k.export_metadata", naming(base_arena_printf(&cli.arena, "%s/output-7", dir)));
    has(check(load), "is missing");
    put("init/k.export_metadata", naming("flat/output-0"));
    put("init/flat\\flat.export_metadata", naming("output-0"));
    put("init/flat\\output-0", "not an export's records");
    has(check(load), "init/flat\\output-0: ");
}

Test(check, rows_must_fit_their_table)
{
    put("init/bigtable.yaml", SCHEMA);
    has(with("t.csv", ",cf,,n\n,a,b,c\nk,1,,-5\n"), "good");
    has(with("t.csv", ",cf\n,a\nk,Z\xfcrich\n"), "t.csv: line 3 is not in UTF-8; save the file");
    has(with("t.csv", "key,a\nk,1\n"), "init/t.csv, line 1: rows of a table follow");
    has(with("t.csv", ",cg\n,a\n"), "line 1: the table has no family \"cg\"");
    has(with("t.csv", ",n\n,a\nk,1.5\n"), "line 3: the family n takes 64-bit integers");
    has(with("t.csv", ",cf\n,a,a\nk,1,2\n"), "line 2: the family cf has the qualifier \"a\" twice");
    has(with("t.csv", ",cf\n,a\n,1\n"), "line 3: the first cell must be a row key");
    has(with("t.csv", ",cf\n,a\nk,1,2\n"), "line 3: cell 3 has a value, but no qualifier");
}

Test(check, files_of_an_api_that_is_not_served_are_not_read)
{
    put("init/all.jsonl", "{");
    has(check((struct cli_load){ .init_dir = "init", .import_data = "none", .bigtable = true }),
        "good");
}

Test(check, only_the_directory_of_exports_may_be_empty)
{
    has(check((struct cli_load){ .import_data = "saved" }), "--import-data: saved: No such file");
    has(check((struct cli_load){ .import_data = "saved", .export_on_exit = "./saved/" }), "good");
    has(check((struct cli_load){ .import_data = "saved" }), "there is no export in saved");
    put("file", "");
    has(check((struct cli_load){ .export_on_exit = "file" }), "--export-on-exit: ");
}

Test(check, the_newest_whole_export_is_read)
{
    struct cli_load load = { .import_data = "init", .export_on_exit = "init" };

    cr_assert_eq(mkdir("init/.unfinished-1", 0700), 0);
    put("init/.unfinished-1/output-0.unfinished", "");
    has(check(load), "good");
    cr_assert_eq(mkdir("init/datastore_export_9", 0700), 0);
    cr_assert_eq(mkdir("init/datastore_export_10", 0700), 0);
    put("init/datastore_export_10/output-0", "not an export's records");
    has(check(load), "init/datastore_export_10/output-0");
}
