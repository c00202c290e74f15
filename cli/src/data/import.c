/* import.c: strata import: stores the entities of files on this computer. Those with the same keys
 * are replaced. */
#include <string.h>

#include "csv.h"
#include "transfer.h"
#include "transfer/entity_proto.h"
#include "transfer/import_files.h"

enum { BATCH = 300, BATCH_BYTES = 1 << 20, READ_BYTES = 1 << 20, LINE_MAX_BYTES = 16 << 20 };

typedef Google__Datastore__V1__Mutation mutation;
typedef Google__Datastore__V1__Entity__PropertiesEntry property;

struct importing {
    struct cli_transfer t;
    const char *kind; /* of a table's entities */
    struct base_arena batch;
    mutation *mutations[BATCH];
    size_t count, bytes;
    uint64_t seen; /* entities in the files */
};

/* ---- storing ---- */

static CH_WAITS struct base_status store(struct importing *im)
{
    Google__Datastore__V1__CommitRequest request = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__INIT;
    Google__Datastore__V1__TransactionOptions once =
        GOOGLE__DATASTORE__V1__TRANSACTION_OPTIONS__INIT;
    Google__Datastore__V1__CommitResponse *reply;
    struct base_status status = BASE_STATUS_OK;

    request.project_id = ch_data_str(im->t.project);
    request.database_id = ch_data_str(im->t.database);
    request.mode = GOOGLE__DATASTORE__V1__COMMIT_REQUEST__MODE__TRANSACTIONAL;
    request.transaction_selector_case =
        GOOGLE__DATASTORE__V1__COMMIT_REQUEST__TRANSACTION_SELECTOR_SINGLE_USE_TRANSACTION;
    request.single_use_transaction = &once;
    request.mutations = im->mutations;
    request.n_mutations = im->count;
    base_arena_reset(&im->t.page);
    if (im->count > 0)
        status = cli_transfer_call(&im->t, CLI_DATASTORE(COMMIT), &request, &reply);
    if (base_failed(status))
        return base_status_wrap(status, "some of the entities %llu to %llu of %s",
                                (unsigned long long)(im->seen - im->count + 1),
                                (unsigned long long)im->seen, im->t.path);
    im->t.entities += im->count;
    im->count = im->bytes = 0;
    base_arena_reset(&im->batch);
    cli_transfer_tell(&im->t);
    return status;
}

/* Adds an entity to the batch, whose arena it lies in. `bytes`: about its size. */
static CH_WAITS struct base_status add(struct importing *im, cli_entity *entity, size_t bytes)
{
    struct qry_scope scope = { base_bytes_str(im->t.project), base_bytes_str(im->t.database) };
    mutation *upsert = CH_MESSAGE(&im->batch, mutation, google__datastore__v1__mutation);

    im->seen++;
    im->bytes += bytes;
    if (!entity->key)
        return base_status_make(BASE_INVALID_ARGUMENT, "entity %llu of %s has no key",
                                (unsigned long long)im->seen, im->t.path);
    if (cli_transfer_wants(&im->t, entity->key)) {
        qry_entity_move(entity, &scope);
        upsert->operation_case = GOOGLE__DATASTORE__V1__MUTATION__OPERATION_UPSERT;
        upsert->upsert = entity;
        im->mutations[im->count++] = upsert;
    }
    return im->count < BATCH && im->bytes < BATCH_BYTES ? BASE_STATUS_OK : store(im);
}

/* ---- an export's files ---- */

static CH_WAITS struct base_status import_records(struct importing *im, const char *path)
{
    struct qry_import file;
    cli_entity *entity = NULL;
    struct base_status status;

    BASE_TRY(qry_import_open(&file, im->t.cli->env, path));
    do {
        uint64_t before = file.log.offset;

        status = qry_import_next(&file, &im->batch, &entity);
        if (!base_failed(status) && entity)
            status = add(im, entity, (size_t)(file.log.offset - before));
    } while (!base_failed(status) && entity);
    qry_import_close(&file);
    return status;
}

static CH_WAITS struct base_status import_folder(struct importing *im)
{
    const char **files;
    size_t count;
    uint64_t bytes;
    struct base_status status =
        qry_import_find(im->t.cli->env, im->t.path, &im->t.cli->arena, &files, &count, &bytes);

    for (size_t i = 0; i < count && !base_failed(status); i++)
        status = import_records(im, files[i]);
    return status;
}

/* ---- lines ---- */

struct lines {
    struct ch_file *file;
    uint64_t read;
    struct base_buf buf;
    size_t at;        /* what comes before is done */
    bool quotes, end; /* a line end in quotes is text */
};

/* The length of the first line; SIZE_MAX: its end is not there yet. */
static size_t line_len(const struct lines *lines)
{
    bool inside = false;

    for (size_t i = lines->at; i < lines->buf.len; i++) {
        if (lines->quotes && lines->buf.data[i] == '"')
            inside = !inside;
        else if (lines->buf.data[i] == '\n' && !inside)
            return i - lines->at;
    }
    return SIZE_MAX;
}

/* Reads more, and gives up the room of what is done. */
static CH_WAITS struct base_status read_more(struct lines *lines)
{
    size_t left = lines->buf.len - lines->at, got = 0;

    if (left > LINE_MAX_BYTES)
        return base_status_make(BASE_INVALID_ARGUMENT, "a line is longer than %d bytes",
                                LINE_MAX_BYTES);
    if (left > 0)
        memmove(lines->buf.data, lines->buf.data + lines->at, left);
    lines->buf.len = left;
    lines->at = 0;
    uint8_t *room = base_buf_extend(&lines->buf, READ_BYTES);
    struct base_status status = ch_file_read(lines->file, lines->read, room, READ_BYTES, &got);

    lines->buf.len = left + got;
    lines->read += got;
    lines->end = got == 0;
    return status;
}

/* The next line that is not empty, without its end; valid until the next call. Empty: none. */
static CH_WAITS struct base_status next_line(struct lines *lines, struct base_bytes *line)
{
    struct base_status status = BASE_STATUS_OK;

    *line = BASE_BYTES_EMPTY;
    while (line->len == 0 && !base_failed(status)) {
        size_t len = line_len(lines);

        if (len == SIZE_MAX && !lines->end) {
            status = read_more(lines);
            continue;
        }
        if (len == SIZE_MAX)
            len = lines->buf.len - lines->at;
        *line = base_bytes(lines->buf.data + lines->at, len);
        lines->at += len + (lines->at + len < lines->buf.len);
        if (line->len > 0 && line->data[line->len - 1] == '\r')
            line->len--;
        if (lines->end && lines->at == lines->buf.len)
            break;
    }
    return status;
}

static CH_WAITS struct base_status import_json(struct importing *im, struct base_bytes line)
{
    ProtobufCMessage *message;

    BASE_TRY(base_status_wrap(
        ch_proto_from_json(&google__datastore__v1__entity__descriptor, line, &im->batch, &message),
        "entity %llu of %s", (unsigned long long)im->seen + 1, im->t.path));
    return add(im, (cli_entity *)message, line.len);
}

/* ---- tables ---- */

/* A cell of the column __key__ is a whole key, or an id or name of the kind that was given. */
static struct base_status key_of(struct importing *im, const struct cli_cell_text *cell,
                                 cli_key **key)
{
    const char *text = cell ? base_bytes_cstr(&im->batch, cell->text) : "",
               *name_space = im->t.name_space ? im->t.name_space : "";

    if (*text && strchr(text, '/'))
        return cli_key_parse(&im->batch, text, name_space, key);
    if (!im->kind)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "entity %llu of %s: of which kind? Say it with --kind",
                                (unsigned long long)im->seen + 1, im->t.path);
    BASE_TRY(cli_key_parse(&im->batch,
                           base_arena_printf(&im->batch, "%s/%s", im->kind, *text ? text : "1"),
                           name_space, key));
    if (!*text) /* the service gives an id */
        (*key)->path[0]->id_type_case = GOOGLE__DATASTORE__V1__KEY__PATH_ELEMENT__ID_TYPE__NOT_SET;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status import_row(struct importing *im, struct base_bytes head,
                                              struct base_bytes row)
{
    cli_entity *entity = CH_MESSAGE(&im->batch, cli_entity, google__datastore__v1__entity);
    struct cli_cell_text name, cell, key;
    size_t bytes = row.len;
    bool has_key = false;

    entity->properties = BASE_NEW_ARRAY(&im->batch, property *, head.len + 1);
    while (cli_csv_take(&head, &im->batch, &name) && cli_csv_take(&row, &im->batch, &cell)) {
        cli_value *value = cli_csv_value(&im->batch, &cell);

        if (base_bytes_eq_str(name.text, "__key__")) {
            has_key = true;
            key = cell;
        } else if (value) {
            property *added = entity->properties[entity->n_properties++] =
                CH_MESSAGE(&im->batch, property, google__datastore__v1__entity__properties_entry);

            added->key = ch_data_of(name.text);
            added->value = value;
        }
    }
    BASE_TRY(key_of(im, has_key ? &key : NULL, &entity->key));
    return add(im, entity, bytes);
}

static CH_WAITS struct base_status import_lines(struct importing *im, bool table)
{
    struct lines lines = { .quotes = table };
    struct base_bytes line, head = BASE_BYTES_EMPTY;
    struct base_status status;

    BASE_TRY(ch_file_open(im->t.cli->env, im->t.path, CH_FILE_READ, &lines.file));
    status = next_line(&lines, &line);
    if (!base_failed(status) && table) {
        if (base_bytes_starts_with(line, BASE_BYTES_LIT("\xef\xbb\xbf"))) /* of spreadsheets */
            line = base_bytes(line.data + 3, line.len - 3);
        head = base_bytes_dup(&im->t.cli->arena, line);
        status = next_line(&lines, &line);
    }
    while (!base_failed(status) && line.len > 0) {
        status = table ? import_row(im, head, line) : import_json(im, line);
        if (!base_failed(status))
            status = next_line(&lines, &line);
    }
    ch_file_close(lines.file);
    base_buf_free(&lines.buf);
    return status;
}

/* ---- the command ---- */

int cli_import(struct cli *cli, int argc, char **argv)
{
    struct importing im = { .kind = cli_take_flag(&argc, argv, "--kind") };
    enum cli_format format;
    struct base_status status;

    if (!cli_transfer_open(&im.t, cli, &argc, argv))
        return CLI_FAILED;
    if (!cli_args_end(argc, argv, 1, 1, NULL)) {
        ch_client_free(im.t.client);
        return CLI_USAGE;
    }
    im.t.path = argv[1];
    format = cli_format_of(argv[1]);
    status = format == CLI_FOLDER ? import_folder(&im) : import_lines(&im, format == CLI_CSV);
    if (!base_failed(status))
        status = store(&im);
    base_arena_free(&im.batch);
    return cli_transfer_close(&im.t, status, "imported");
}
