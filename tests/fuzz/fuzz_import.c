/* `strata import` of a file from anywhere: a table, JSON lines, or an export's folder. Nothing
 * crashes, a file of lines that is refused has stored nothing, and no value keeps meaning 18. The
 * functions below stand in for the connection to the cluster. */
#include "common/origin.h"
#include "data/csv.h"
#include "data/transfer.h"
#include "queryapi/check.h"
#include "queryapi/index.h"
#include "fuzz_sim.h"
#include "transfer/export_folder.h"
#include "transfer/import_files.h"

#define FOLDER "/export"
#define MUST(call) BASE_ASSERT(!base_failed(call))

static struct cli_transfer given;
static size_t stored;

extern const struct cli_command cli_import_commands[];
const struct cli_flag cli_db_flags[] = { { 0 } };

const char *cli_text(const struct cli_args *args, const char *name, const char *fallback)
{
    if (strcmp(name, "--key") == 0)
        return given.format != CLI_FOLDER && !fuzz_below(8) ? "name" : NULL;
    if (strcmp(name, "--from") == 0 && given.format == CLI_JSONL && !fuzz_below(4))
        return fuzz_below(2) ? "mongodb" : "dynamodb";
    if (strcmp(name, "--schema") == 0 && given.format == CLI_CSV && !fuzz_below(8))
        return fuzz_below(2) ? "name,size:timestamp" : "__key__,name,size:float,tags:json";
    bool often = given.format == CLI_CSV ? fuzz_below(4) : given.format && !fuzz_below(3);
    return often && strcmp(name, "--kind") == 0 ? "City" : NULL;
}

bool cli_has(const struct cli_args *args, const char *name)
{
    if (strcmp(name, "--no-header") == 0)
        return given.format == CLI_CSV && !fuzz_below(8);
    if (strcmp(name, "--omit") == 0 || strcmp(name, "--rename") == 0)
        return given.format != CLI_FOLDER && !fuzz_below(16);
    return given.format != CLI_FOLDER && strcmp(name, "--types") == 0 && !fuzz_below(3);
}

const char *cli_list(const struct cli_args *args, const char *name, struct base_arena *arena)
{
    if (strcmp(name, "--omit") == 0)
        return fuzz_below(2) ? "size" : "size.a";
    return base_arena_printf(arena, "size%s:%s", fuzz_below(4) ? "" : ".a",
                             cli_as_names[1 + fuzz_below(CLI_AS_COUNT - 1)]);
}

int64_t cli_number(const struct cli_args *args, const char *name, int64_t fallback)
{
    return fallback;
}

int cli_usage(const struct cli_args *args, const char *fmt, ...)
{
    abort();
}

const char *cli_shell_word(struct base_arena *arena, const char *text)
{
    return text;
}

struct qry_cluster cli_cluster_open(struct cli *cli)
{
    return (struct qry_cluster){ cli->env };
}

void cli_transfer_begin(struct cli_transfer *t, const char *kind, const struct cli_args *again)
{
}

int cli_transfer_open(struct cli_transfer *t, struct cli *cli, const struct cli_args *args)
{
    *t = given;
    t->db = (struct cli_db){ cli, "p", "", "", .all_namespaces = true, .json = true };
    return 0;
}

int cli_transfer_close(struct cli_transfer *t, struct base_status status, const char *done)
{
    return (int)base_status_drop(qry_run_end(&t->run, status));
}

bool cli_db_retries(struct cli_db *db, struct qry_run *run, struct base_status *status,
                    bool repeatable)
{
    return false;
}

/* The database has no composite indexes. */
struct base_status cli_db_call_into(void *self, const struct ch_method *method, const void *request,
                                    struct base_arena *arena, void *reply)
{
    return ch_proto_decode(&strata__queryapi__v1__list_reply__descriptor, BASE_BYTES_EMPTY, arena,
                           reply);
}

struct base_status cli_db_commit(struct cli_db *db, qry_mutation **mutations, size_t count)
{
    struct base_arena arena = { 0 };
    struct qry_scope scope = { base_bytes_str(db->project) };
    for (size_t i = 0; i < count; i++) { /* as the queryserver would take them */
        ProtobufCMessage *sent;
        struct base_status status =
            ch_proto_decode(&google__datastore__v1__entity__descriptor,
                            ch_proto_bytes(&arena, &mutations[i]->upsert->base), &arena, &sent);
        if (!base_failed(status))
            status = qry_check_entity(&scope, (qry_entity *)sent, &arena);
        BASE_ASSERT(!strstr(base_status_text(&status), "is from a projection"));
        base_status_free(&status);
        base_arena_reset(&arena);
    }
    base_arena_free(&arena);
    stored += count;
    return BASE_STATUS_OK;
}

static CH_WAITS bool import(int format, const char *path)
{
    struct cli cli = { .env = ch_fiber_env() };
    given = (struct cli_transfer){ .path = path, .format = format, .store = { cli.env } };
    stored = 0;
    enum base_code code =
        (enum base_code)cli_import_commands[0].run(&cli, &(struct cli_args){ .count = 1 });
    BASE_ASSERT(code == BASE_OK || format == CLI_FOLDER ||
                (code == BASE_INVALID_ARGUMENT && stored == 0));
    base_arena_free(&cli.arena);
    return code == BASE_OK;
}

/* Longer files only take time: they repeat their rows. */
static const char *file_of(struct base_bytes text)
{
    text.len = text.len < 30000 ? text.len : 30000;
    return fuzz_file(text);
}

static bool import_table(struct base_bytes text)
{
    CH_FIBER_ENTRY();
    return import(CLI_CSV, file_of(text));
}

static bool import_lines(struct base_bytes text)
{
    CH_FIBER_ENTRY();
    return import(CLI_JSONL, file_of(text));
}

static const char *const tables[] = {
    ("__key__,name,size,tags\nCity/5,Bern,1.5,\"[1, {\"\"a\"\": null}]\"\n"
     "Country/'a''b'/City/x,\"two\nlines\",-3,\n"),
    "\xef\xbb\xbfsep=;\r\nname; open; size\r\nZ\xc3\xbcrich; TRUE; 12.25\r\n\r\n; false; 7\r\n",
    "Title\n\nname;size\nZ\xfcrich;3 Apr 2026 6:30 pm +02:00\nx;25/04/2026\n",
    "__key__,size,__types__\nCity/1,'-Infinity,\"{\"\"size\"\": \"\"double unindexed\"\"}\"\n",
    "\"a\" \"b\"\n\"1\" \"x\\\"y\" NA\n\"2\" 2026-04-03 18:30:00 1.10\n",
    ",size\n0,1e5\n1,12345678901234567.25\n",
    "a\tb\r1\t\"\"\r",
    NULL
};
static const char *const table_pieces[] = { ",",  ";",     "\t",        "\"",    "\"\"",
                                            "\n", "\r",    " ",         "c#,",   "K/#/",
                                            "'",  "'\\0'", "1.500",     "1e999", "\"[",
                                            "[",  "\xff",  "#,#,#,#\n", NULL };
static const char *const lines[] = {
    "{\"key\": {\"partitionId\": {\"projectId\": \"q\"}, \"path\": [{\"kind\": \"K\", \"id\": "
    "\"5\"}]}, "
    "\"properties\": {\"a\": {\"integerValue\": \"1\", \"meaning\": 18}, \"b\": {\"arrayValue\": "
    "{\"values\": [{\"keyValue\": {\"path\": [{\"kind\": \"K\", \"name\": \"x\"}]}}, "
    "{\"entityValue\": {\"properties\": {\"c\": {\"blobValue\": \"AP8B\", \"meaning\": "
    "18}}}}]}}}}\n",
    "{\"key\": {\"path\": [{\"kind\": \"K\"}]}}\r\n\n{\"key\": {\"path\": [{\"kind\": \"L\"}]}}",
    "[{\"key\": \"City/5\", \"name\": \"a\", \"size\": [1, 2.5]},\n{\"key\": \"City/6\", \"size\": "
    "\"1,250\"}]",
    ("{\"key\": \"K/5\", \"at\": [[1, 2.5]], \"size\": {\"key\": \"L/ (in project q, namespace "
     "n)\", "
     "\"a\": [2, \"AP8B\"], \"__types__\": {\"key\": \"entity key\", \"a\": {\"array\": "
     "\"json meaning 5\", \"elements\": [\"double\", \"blob unindexed meaning 18\"]}}}, "
     "\"__types__\": {\"at\": \"point\"}}"),
    "{\"name\": {\"0\": \"a\\\"}\", \"1\": null}, \"size\": {\"0\": [1.5, {}], \"1\": 1e-400}}",
    ("{\"name\": {\"$oid\": \"64b000000000000000000001\"}, \"size\": {\"a\": [{\"$date\": -5}, "
     "{\"$numberDecimal\": \"1.10\"}, NaN, {\"$binary\": \"AP8B\", \"$type\": \"4\"}, [2.5]]}}"),
    ("{\"Items\": [{\"name\": {\"N\": \"1\"}, \"size\": {\"M\": {\"a\": {\"NS\": [\".5\", "
     "\"7\"]}}}}, "
     "{\"name\": {\"B\": \"AP8B\"}}], \"NextToken\": \"x\"}\n{\"Items\": []}"),
    ("{\"T\": [{\"PutRequest\": {\"Item\": {\"name\": {\"S\": \"a\"}, \"size\": {\"M\": "
     "{\"__a__\": {\"N\": \"1\"}}}}}}]}\n{\"RequestItems\": {\"T\": []}}"),
    NULL
};
static const char *const line_pieces[] = { "{",
                                           "[",
                                           "null, ",
                                           "{}, ",
                                           "\"p#\": null, ",
                                           "\"p#\": {}, ",
                                           "\"entityValue\": {\"properties\": {\"e\": {",
                                           "\"\\u0000\"",
                                           "\n",
                                           "\xff",
                                           NULL };

static CH_WAITS void export_write(struct ch_env *env, struct base_arena *arena)
{
    struct qry_export export;
    ProtobufCMessage *entity;
    MUST(ch_proto_from_json(&google__datastore__v1__entity__descriptor, base_bytes_str(lines[0]),
                            arena, &entity));
    MUST(qry_export_open(&export, (struct ch_objects){ env }, FOLDER, "export"));
    MUST(qry_export_part(&export, NULL, NULL));
    MUST(qry_export_put(&export, (qry_entity *)entity));
    MUST(qry_export_finish(&export));
}

static CH_WAITS bool import_folder(void)
{
    struct ch_env *env = ch_fiber_env();
    struct base_arena arena = { 0 };
    struct base_buf bytes = { 0 };
    struct ch_s3_object *files;
    size_t count;
    export_write(env, &arena);
    BASE_ASSERT(import(CLI_FOLDER, FOLDER) && stored == 1);
    MUST(qry_files_below((struct ch_objects){ env }, FOLDER, &arena, &files, &count));
    const char *file = files[fuzz_below(count)].url;
    MUST(ch_file_read_all(env, file, 1 << 20, &bytes));
    fuzz_damage(&bytes);
    MUST(ch_file_write_all(env, file, base_buf_keep(&arena, &bytes)));
    bool accepted = import(CLI_FOLDER, fuzz_below(2) ? FOLDER : file);
    for (size_t i = 0; i < count; i++)
        MUST(ch_file_remove(env, files[i].url));
    base_arena_free(&arena);
    return accepted;
}

static bool one_round(void)
{
    CH_FIBER_ENTRY();
    size_t what = fuzz_below(6);
    return what == 0  ? import_folder()
           : what < 3 ? fuzz_try_text(lines, line_pieces, import_lines)
                      : fuzz_try_text(tables, table_pieces, import_table);
}

int main(int argc, char **argv)
{
    return fuzz_sim_main(argc, argv, one_round);
}
