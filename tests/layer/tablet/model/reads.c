/* reads.c: compares ReadRows with the model: see world.h. */
#include "base/search.h"
#include "excused.h"
#include "world.h"

static void leave_out(Google__Bigtable__V2__ReadRowsResponse *message, const bool *rows)
{
    size_t kept = 0;
    bool left_out = false;
    for (size_t i = 0; i < message->n_chunks; i++) {
        struct base_bytes key = ch_bytes_of(message->chunks[i]->row_key);
        if (key.len) {
            size_t row =
                BASE_SEARCH(r, ROWS - 1, base_bytes_cmp(base_bytes_str(model_keys[r]), key) < 0);
            left_out = rows[row] && base_bytes_eq_str(key, model_keys[row]);
        }
        if (!left_out)
            message->chunks[kept++] = message->chunks[i];
    }
    message->n_chunks = kept;
}

void check_read(const char *json)
{
    struct base_arena arena = { 0 };
    bool written[ROWS];
    size_t unsure = 0;
    ch_time began = ch_now(world.env);
    struct answer answer = insist_in(&arena, "ReadRows", json);
    for (int row = 0; row < ROWS; row++) {
        written[row] = world.written_until[row] > began;
        unsure += written[row];
    }
    if (unsure)
        excused_add("rows of reads beside writes", unsure, ROWS);
    for (size_t i = 0; i < answer.count; i++)
        leave_out(answer.replies[i], written);
    const char *got = ask_show(answer, &arena);
    const char *wanted =
        model_read(&world.model, ask_parse("ReadRows", json, &arena), written, &arena);
    must(strcmp(wanted, got) == 0, json, wanted, got);
    if (*got)
        reached(strstr(json, BY_VIEW) ? "read by a view" : "read");
    base_arena_free(&arena);
}

void check_scan(int limit)
{
    check_read(TEXT("{%s,'rows':%s,'filter':%s,'reversed':%s,'rowsLimit':%d}", dice_target(),
                    dice_row_set(), dice_filter(), ONE_OF("true", "false"), limit));
}
