/* ask.h: calls to one tabletserver, written as JSON with ' for " and <text> for bytes. Nothing is
 * repeated. */
#ifndef TESTS_TABLET_ASK_H
#define TESTS_TABLET_ASK_H

#include "cell.h"

struct answer {
    enum base_code code;
    const char *error;
    void **replies;
    size_t count;
};

/* `method` is a name like "ReadRows", of any service of this layer. */
struct answer ask(struct cell *cell, size_t server, const char *method, const char *json,
                  struct base_arena *arena) CH_WAITS;
/* The request that `ask` would send. */
void *ask_parse(const char *method, const char *json, struct base_arena *arena);
/* Appends "row family:qualifier@timestamp=value#label;". A value of 8 bytes is shown as a
 * number. */
void ask_put_cell(struct base_buf *out, struct base_bytes row, const struct tab_cell *cell,
                  struct base_bytes label);
/* The cells of ReadRows in that form, the keys of SampleRowKeys, or else JSON with ' for ". */
const char *ask_show(struct answer answer, struct base_arena *arena);
/* A text such as a query, as it must stand between the quotes of a request. */
const char *ask_escape(const char *text, struct base_arena *arena);
/* Any bytes as a value of a request, with their quotes. */
const char *ask_bytes(struct base_bytes bytes, struct base_arena *arena);
/* Frees the buffer. */
char *ask_text(struct base_buf *text, struct base_arena *arena);

#endif
