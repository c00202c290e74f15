/* outbox.c: see outbox.h. Each piece starts a fiber. The fiber that runs first takes the first
 * piece and calls blk_append at once, so appends go out in order. */
#include "outbox.h"

#include <stdlib.h>

#include "chassis/sim.h"
#include "chassis/usage.h"

struct piece {
    struct piece *next;
    struct base_buf bytes;
    ch_time deadline;
};

struct tab_outbox {
    struct ch_env *env;
    struct blk_writer *file;
    struct ch_gate gate;
    struct base_buf filling;
    struct piece *first, **end;
    size_t under_way;
    size_t piece_bytes; /* TAB_OUTBOX_PIECE_BYTES, or less in a simulation */
    struct ch_cond changed;
    struct base_status failed;
};

struct tab_outbox *tab_outbox_new(struct ch_env *env, struct blk_writer *file)
{
    struct tab_outbox *outbox = base_calloc(1, sizeof(*outbox));
    outbox->env = env;
    outbox->file = file;
    outbox->piece_bytes =
        ch_sim_threshold(env, "tablet file piece bytes", 512, TAB_OUTBOX_PIECE_BYTES);
    outbox->end = &outbox->first;
    ch_gate_init(&outbox->gate, env, "SSTable appends");
    return outbox;
}

struct base_buf *tab_outbox_piece(struct tab_outbox *outbox)
{
    if (!outbox->filling.data)
        base_buf_reserve(&outbox->filling, outbox->piece_bytes + outbox->piece_bytes / 4);
    return &outbox->filling;
}

static CH_WAITS struct base_status append(struct tab_outbox *outbox, struct base_bytes bytes,
                                          ch_time deadline)
{
    struct base_status status = BASE_STATUS_OK;
    while (bytes.len && !base_failed(status)) {
        struct base_bytes part = bytes;
        uint64_t offset;
        if (part.len > BLK_APPEND_MAX)
            part.len = BLK_APPEND_MAX;
        status = blk_append(outbox->file, &part, 1, deadline, &offset);
        bytes = base_bytes(bytes.data + part.len, bytes.len - part.len);
    }
    return status;
}

static void append_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct tab_outbox *outbox = arg;
    struct piece *piece = outbox->first;
    outbox->first = piece->next;
    if (!outbox->first)
        outbox->end = &outbox->first;
    struct base_status status = BASE_STATUS_OK;
    if (!base_failed(outbox->failed))
        status = append(outbox, base_buf_bytes(&piece->bytes), piece->deadline);
    if (base_failed(status) && !base_failed(outbox->failed))
        outbox->failed = status;
    else
        base_status_free(&status);
    base_buf_free(&piece->bytes);
    free(piece);
    outbox->under_way--;
    ch_cond_broadcast(&outbox->changed);
}

/* Waits until at most `pieces` are under way. */
static CH_WAITS struct base_status wait_for(struct tab_outbox *outbox, size_t pieces,
                                            ch_time deadline)
{
    while (outbox->under_way > pieces && !base_failed(outbox->failed)) {
        enum ch_outcome outcome = ch_cond_wait(&outbox->changed, deadline);
        if (outcome != CH_OK && outbox->under_way > pieces)
            return ch_outcome_status(outcome, "waiting for appends to a new file");
    }
    return base_status_copy(&outbox->failed);
}

struct base_status tab_outbox_send(struct tab_outbox *outbox, bool all, ch_time deadline)
{
    if (outbox->filling.len < (all ? 1 : outbox->piece_bytes))
        return BASE_STATUS_OK;
    /* A piece too large for one append goes alone, because nothing may come between its parts. */
    bool alone = outbox->filling.len > BLK_APPEND_MAX;
    BASE_TRY(wait_for(outbox, alone ? 0 : TAB_OUTBOX_PIECES - 2, deadline));
    struct piece *piece = base_calloc(1, sizeof(*piece));
    *piece = (struct piece){ .bytes = outbox->filling, .deadline = deadline };
    outbox->filling = (struct base_buf){ 0 };
    *outbox->end = piece;
    outbox->end = &piece->next;
    if (outbox->under_way++ > 0)
        ch_sim_probe(outbox->env, "tablet file appends overlapped");
    struct base_status status =
        ch_gate_spawn(&outbox->gate, "SSTable append", append_fiber, outbox);
    if (base_failed(status)) { /* no fiber is free: append it here, after the others */
        base_status_free(&status);
        status = wait_for(outbox, 1, deadline);
        if (!base_failed(status))
            append_fiber(outbox);
    }
    return base_failed(status) || !alone ? status : wait_for(outbox, 0, deadline);
}

struct base_status tab_outbox_finish(struct tab_outbox *outbox, ch_time deadline)
{
    struct base_status status = tab_outbox_send(outbox, true, deadline);
    return base_failed(status) ? status : wait_for(outbox, 0, deadline);
}

void tab_outbox_free(struct tab_outbox *outbox)
{
    ch_gate_close(&outbox->gate);
    ch_gate_join_always(&outbox->gate);
    for (struct piece *piece; (piece = outbox->first);) {
        outbox->first = piece->next;
        base_buf_free(&piece->bytes);
        free(piece);
    }
    base_buf_free(&outbox->filling);
    base_status_free(&outbox->failed);
    free(outbox);
}
