/* ask.c: see ask.h. */
#include "ask.h"

#include <stdio.h>
#include <stdlib.h>

#include "chassis/rpc_client.h"
#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "strata/tablet/v1/views.strata.h"

enum { PATIENCE_S = 60 };

char *ask_text(struct base_buf *text, struct base_arena *arena)
{
    char *copy = base_bytes_cstr(arena, base_buf_bytes(text));
    base_buf_free(text);
    return copy;
}

const char *ask_escape(const char *text, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    for (; *text; text++)
        base_buf_printf(&out, strchr("'\"<\\", *text) ? "\\u%04x" : "%c", *text);
    return ask_text(&out, arena);
}

static void put_bytes(struct base_buf *json, struct base_bytes bytes)
{
    Google__Protobuf__BytesValue value = GOOGLE__PROTOBUF__BYTES_VALUE__INIT;
    value.value = ch_data_of(bytes);
    base_status_drop(ch_proto_to_json(&value.base, false, json));
}

const char *ask_bytes(struct base_bytes bytes, struct base_arena *arena)
{
    struct base_buf json = { 0 };
    put_bytes(&json, bytes);
    return ask_text(&json, arena);
}

static const struct ch_method *method_named(const char *name)
{
    static const struct ch_service *const services[] = {
        &google__bigtable__v2__bigtable__service,
        &strata__tablet__v1__tabletmaster__service,
        &google__bigtable__admin__v2__bigtable_table_admin__service,
        &google__bigtable__admin__v2__bigtable_instance_admin__service,
        &strata__tablet__v1__tabletserver__service,
        &strata__tablet__v1__views__service,
        NULL
    };
    for (size_t s = 0;; s++) {
        BASE_ASSERT(services[s] != NULL);
        for (size_t m = 0; m < services[s]->method_count; m++)
            if (strcmp(services[s]->methods[m].name, name) == 0)
                return &services[s]->methods[m];
    }
}

void *ask_parse(const char *method, const char *text, struct base_arena *arena)
{
    struct base_buf json = { 0 };
    ProtobufCMessage *request;
    for (const char *at = text, *end = text + strlen(text); at < end; at++) {
        if (*at == '<') { /* ASan would make each call of strchr read all the remaining text. */
            const char *close = memchr(at, '>', (size_t)(end - at));
            BASE_ASSERT(close);
            size_t len = (size_t)(close - at) - 1;
            put_bytes(&json, base_bytes(at + 1, len));
            at += len + 1;
        } else if (*at != ',' || !strchr("]}", at[1])) { /* a list may end with a comma */
            base_buf_put_u8(&json, *at == '\'' ? '"' : (uint8_t)*at);
        }
    }
    struct base_status status = ch_proto_from_json(
        method_named(method)->request, base_bytes_str(ask_text(&json, arena)), arena, &request);
    if (base_failed(status))
        fprintf(stderr, "%s: %s\n", text, base_status_text(&status));
    BASE_ASSERT(!base_failed(status));
    return request;
}

static CH_WAITS struct base_status follow(struct ch_client_stream *stream, const void *request,
                                          struct base_arena *arena, struct answer *answer)
{
    BASE_TRY(ch_stream_send(stream, request));
    BASE_TRY(ch_stream_close_send(stream));
    for (;; answer->count++) {
        BASE_GROW(arena, answer->replies, answer->count);
        answer->replies[answer->count] = NULL;
        BASE_TRY(ch_stream_recv(stream, arena, &answer->replies[answer->count]));
        if (!answer->replies[answer->count])
            return BASE_STATUS_OK;
    }
}

struct answer ask(struct cell *cell, size_t server, const char *name, const char *json,
                  struct base_arena *arena)
{
    const struct ch_method *method = method_named(name);
    const void *request = ask_parse(name, json, arena);
    struct answer answer = { .replies = BASE_NEW(arena, void *) };
    struct ch_client *client =
        ch_client_new(ch_sim_tester_env(cell->sim), cell->servers[server].address, NULL);
    struct ch_call_options options = { .deadline = cell_in(cell, PATIENCE_S * CH_S),
                                       .no_retry = true,
                                       .forwards = true };
    struct ch_client_stream *stream = NULL;
    struct base_status status = method->server_streaming
                                    ? ch_client_open(client, method, &options, &stream)
                                    : ch_client_call(client, method, request, &options, arena,
                                                     &answer.replies[answer.count++]);
    if (stream && !base_failed(status)) {
        status = follow(stream, request, arena, &answer);
        ch_stream_free(stream);
    }
    ch_client_free(client);
    answer.error = base_arena_strdup(arena, base_status_text(&status));
    answer.code = base_status_drop(status);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "%.4f server %zu %s %.1000s\n  -> %.1000s\n",
                (double)ch_sim_now(cell->sim) / CH_S, server, name, json, ask_show(answer, arena));
    return answer;
}

void ask_put_cell(struct base_buf *out, struct base_bytes row, const struct tab_cell *cell,
                  struct base_bytes label)
{
    base_buf_printf(out, "%.*s %.*s:%.*s@%lld=", BASE_FMT(row), BASE_FMT(cell->family),
                    BASE_FMT(cell->qualifier), (long long)cell->timestamp_us);
    if (cell->value.len == 8)
        base_buf_printf(out, "%lld", (long long)base_get_be64(cell->value.data));
    for (size_t i = 0; cell->value.len != 8 && i < cell->value.len; i++) {
        uint8_t byte = cell->value.data[i];
        char hex[] = { '%', "0123456789abcdef"[byte / 16], "0123456789abcdef"[byte % 16] };
        base_buf_put_bytes(out,
                           byte >= '0' && byte <= 'z' ? base_bytes(&byte, 1) : base_bytes(hex, 3));
    }
    if (label.len)
        base_buf_printf(out, "#%.*s", BASE_FMT(label));
    base_buf_put_u8(out, ';');
}

/* A client gets each row in one message, so none is taken back. */
static void put_rows(struct base_buf *out, const Google__Bigtable__V2__ReadRowsResponse *message)
{
    struct base_bytes row = BASE_BYTES_EMPTY;
    struct base_bytes label = BASE_BYTES_EMPTY;
    struct base_buf value = { 0 };
    struct tab_cell cell = { 0 };
    for (size_t i = 0; i < message->n_chunks; i++) {
        const Google__Bigtable__V2__ReadRowsResponse__CellChunk *chunk = message->chunks[i];
        if (chunk->row_key.len)
            row = ch_bytes_of(chunk->row_key);
        if (chunk->family_name)
            cell.family = ch_bytes_of(chunk->family_name->value);
        if (chunk->qualifier)
            cell.qualifier = ch_bytes_of(chunk->qualifier->value);
        if (value.len == 0) {
            cell.timestamp_us = chunk->timestamp_micros;
            label = chunk->n_labels ? ch_bytes_of(chunk->labels[0]) : BASE_BYTES_EMPTY;
        }
        base_buf_put_bytes(&value, ch_bytes_of(chunk->value));
        if (chunk->value_size) /* the value goes on in the next chunk */
            continue;
        cell.value = base_buf_bytes(&value);
        ask_put_cell(out, row, &cell, label);
        base_buf_clear(&value);
    }
    base_buf_free(&value);
    if (message->request_stats)
        base_status_drop(ch_proto_to_json(&message->request_stats->base, false, out));
}

const char *ask_show(struct answer answer, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    if (answer.code)
        return answer.error;
    for (size_t i = 0; i < answer.count; i++) {
        const ProtobufCMessage *reply = answer.replies[i];
        const Google__Bigtable__V2__SampleRowKeysResponse *sample = answer.replies[i];
        if (reply->descriptor == &google__bigtable__v2__read_rows_response__descriptor)
            put_rows(&out, answer.replies[i]);
        else if (reply->descriptor == &google__bigtable__v2__sample_row_keys_response__descriptor)
            base_buf_printf(&out, "%.*s;", BASE_FMT(ch_bytes_of(sample->row_key)));
        else
            base_status_drop(ch_proto_to_json(reply, false, &out));
    }
    char *text = ask_text(&out, arena);
    for (char *at = text; (at = strchr(at, '"'));)
        *at = '\'';
    return text;
}
