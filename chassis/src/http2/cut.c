/* cut.c: a call that ends without its handler, perhaps in the middle of a message.
 *
 * gRPC allows a status only after whole messages. Go's client otherwise reports INTERNAL, and does
 * not resume a scan. A reset is no better: the only one that clients take for UNAVAILABLE says that
 * the call has not run. So the rest of the message is sent from a copy, and the status follows.
 *
 * Many calls are cut to free memory, so the copies have a limit. Beyond it, only the end of the
 * connection can tell the client UNAVAILABLE. That end waits until the client reads on, and then
 * for a while for the connection's other calls (connection.c). */
#include <stdlib.h>
#include <sys/param.h>

#include "http2_int.h"

void ch__h2_cut_begin(struct ch_tcall *call, enum base_code code, const char *text)
{
    struct ch_tlistener *listener = call->connection->listener;
    size_t len = MIN(call->unsent, call->sending.len);
    if (call->unsent == 0 || call->unsent == CH__H2_PREFIX_BYTES + call->sending.len) {
        call->unsent = 0;
        ch__h2_submit_status(call, "200", code, text, NULL, 0);
    } else if (len > listener->rest_room) {
        call->unsent = 0;
        call->cut = CH__H2_DROPPED;
    } else {
        listener->rest_room -= len;
        if (len > 0)
            call->rest =
                memcpy(base_malloc(len), call->sending.data + call->sending.len - len, len);
        call->sending = base_bytes(call->rest, len);
        call->cut = CH__H2_FINISHING;
        call->cut_code = code;
        call->cut_text = base_arena_strdup(&call->arena, text);
    }
}

void ch__h2_cut_strand(struct ch_tcall *call)
{
    call->cut = CH__H2_STRANDED;
    call->connection->stranded_count++;
    ch__h2_connection_go_away(call->connection);
}

void ch__h2_cut_end(struct ch_tcall *call)
{
    if (call->cut == CH__H2_FINISHING) {
        call->connection->listener->rest_room += call->sending.len;
        free(call->rest);
    }
    call->connection->stranded_count -= call->cut == CH__H2_STRANDED;
    call->cut = CH__H2_WHOLE;
    call->unsent = 0;
}

/* ---- streams that their clients resume ---- */

/* A load balancer may cut the connections a second after the port has closed. A server that only
 * asks a client to reconnect cuts nothing, because not every client resumes. */
static const ch_time STOPPING_GRACE = 700 * CH_MS;

static void dismiss(struct ch_timer *timer)
{
    struct ch_tcall *call =
        (struct ch_tcall *)((char *)timer - offsetof(struct ch_tcall, dismissal));
    if (!call->over)
        ch__h2_call_abort(call, BASE_UNAVAILABLE, "this connection ends: resume on a new one");
}

static void dismiss_later(struct ch_tcall *call)
{
    const struct ch_tlistener *listener = call->connection->listener;
    if (call->resumable && !call->over && listener->draining)
        ch_timer_set(&call->dismissal, ch_in(listener->env, STOPPING_GRACE), dismiss);
}

void ch__h2_cut_resumable(struct ch__h2_connection *connection)
{
    for (struct ch_tcall *call = LIST_FIRST(&connection->calls); call; call = LIST_NEXT(call, link))
        dismiss_later(call);
}

void ch__http2_call_set_resumable(struct ch_tcall *call)
{
    if (call->resumable)
        return;
    call->resumable = true;
    dismiss_later(call);
}
