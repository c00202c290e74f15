/* node_peer.c: the connection to one other process: an outbox, a fiber, a stream.
 *
 * Invariants
 * 1. When the fiber is ready to send, all that waits leaves in one Delivery (up to
 *    CON_DELIVERY_BYTES). There is no timer. So an idle connection has no delay, and a busy one
 *    sends fewer and larger messages.
 * 2. The outbox is bounded. Messages with entries or pieces of snapshots are dropped first,
 *    others only at twice the count. The algorithm sends again what was lost.
 * 3. If a stream has worked and then fails, its last messages are sent again, once, on a new
 *    stream. So a peer that was restarted loses no vote. A duplicate does no harm.
 * 4. No old messages are kept for a peer that cannot be reached. A failed connection empties
 *    the outbox.
 *
 * Failure modes: a peer that does not read (stopped, cut off) blocks the sender by flow
 * control, and the outbox fills. In the end keepalive closes the stream. */
#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "chassis/log.h"
#include "chassis/rpc_client.h"
#include "chassis/usage.h"
#include "group_int.h"
#include "node_int.h"

void con__peer_init(struct con__peer_way *peer, struct con_node *node, const char *target)
{
    struct ch_client_options options = { .resolver = ch_naming_resolver(node->naming),
                                         .no_retry = true };
    char labels[CON_ADDRESS_MAX + 32] = "";

    peer->node = node;
    snprintf(peer->target, sizeof(peer->target), "%s", target);
    peer->name = ch_data_str(peer->target);
    peer->work = (struct ch_cond){ 0 };
    peer->heard = peer->sent = ch_now(node->env);
    peer->client = ch_client_new(node->env, target, &options);
    ch_label(labels, sizeof(labels), "peer", target);
    peer->metrics.messages = ch_counter(node->env, "strata_consensus_messages_sent_total", labels,
                                        "Messages sent, by peer.");
    peer->metrics.deliveries = ch_counter(node->env, "strata_consensus_deliveries_sent_total",
                                          labels, "Batches of Raft messages sent, by peer.");
    peer->metrics.dropped = ch_counter(node->env, "strata_consensus_messages_dropped_total", labels,
                                       "Messages dropped, by peer.");
    peer->metrics.streams =
        ch_counter(node->env, "strata_consensus_streams_total", labels, "Streams opened, by peer.");
}

/* ---- the outbox ---- */

static void outbox_clear(struct con__outbox *box)
{
    base_arena_reset(&box->arena);
    box->count = box->bytes = 0;
    box->beats[0].count = box->beats[1].count = 0;
    box->beats[0].any_quiet = box->beats[1].any_quiet = false;
}

static void outbox_free(struct con__outbox *box)
{
    base_arena_free(&box->arena);
    free(box->messages);
    free(box->sizes);
    for (int i = 0; i < 2; i++)
        free(box->beats[i].to); /* one block of columns */
}

static size_t outbox_count(const struct con__outbox *box)
{
    return box->count + box->beats[0].count + box->beats[1].count;
}

static void beats_grow(struct con__beat_rows *rows)
{
    size_t cap = rows->cap ? 2 * rows->cap : 64;
    uint64_t *block = base_malloc(7 * cap * sizeof(*block)), *old = rows->to;

    for (int column = 0; column < 7 && rows->count > 0; column++)
        memcpy(block + (size_t)column * cap, old + (size_t)column * rows->cap,
               rows->count * sizeof(*block));
    free(old);
    rows->to = block;
    rows->from = block + cap;
    rows->term = block + 2 * cap;
    rows->commit = block + 3 * cap;
    rows->round = block + 4 * cap;
    rows->index = block + 5 * cap;
    rows->quiet = block + 6 * cap;
    rows->cap = cap;
}

static bool beat_put(struct con__outbox *box, const struct con_message *message)
{
    struct con__beat_rows *rows = &box->beats[message->kind == CON_HEARTBEAT_REPLY];
    size_t at = rows->count;

    if (at >= CON_PEER_BEATS_MAX)
        return false;
    if (at == rows->cap)
        beats_grow(rows);
    rows->to[at] = message->to;
    rows->from[at] = message->from;
    rows->term[at] = message->term;
    rows->commit[at] = message->commit;
    rows->round[at] = message->round;
    rows->index[at] = message->index;
    rows->quiet[at] = message->quiet;
    rows->any_quiet |= message->quiet != 0;
    rows->count++;
    return true;
}

static size_t message_size(const struct con_message *message)
{
    size_t size = 128 + message->data.len + (message->config ? sizeof(*message->config) : 0);

    for (size_t i = 0; i < message->entry_count; i++)
        size += 24 + message->entries[i].data.len;
    return size;
}

static bool message_put(struct con__outbox *box, const char *group,
                        const struct con_message *message)
{
    bool heavy = message->entry_count > 0 || message->data.len > 0;
    size_t size = message_size(message);

    if (heavy ? box->count >= CON_PEER_MESSAGES_MAX || box->bytes + size > CON_PEER_BYTES_MAX
              : box->count >= 2 * CON_PEER_MESSAGES_MAX)
        return false;
    if (box->count == box->cap) {
        box->cap = box->cap ? 2 * box->cap : 64;
        box->messages = base_realloc(box->messages, box->cap * sizeof(box->messages[0]));
        box->sizes = base_realloc(box->sizes, box->cap * sizeof(box->sizes[0]));
    }
    box->messages[box->count] = con__message_encode(&box->arena, group, message);
    box->sizes[box->count++] = size;
    box->bytes += size;
    return true;
}

void con__peer_send(struct con__peer_way *peer, const char *group,
                    const struct con_message *message)
{
    bool idle = outbox_count(&peer->open) == 0;

    if (peer->silent)
        peer->used_at = ch_now(peer->node->env);
    if (con__message_is_beat(message) ? !beat_put(&peer->open, message)
                                      : !message_put(&peer->open, group, message)) {
        ch_count(peer->metrics.dropped, 1);
        con__contact_lost(peer);
        return;
    }
    ch_count(peer->metrics.messages, 1);
    if (idle)
        ch_cond_signal(&peer->work);
}

/* ---- the stream ---- */

static CON_PB(Beats) * beats_message(struct con__beat_rows *rows, CON_PB(Beats) * out)
{
    strata__consensus__v1__beats__init(out);
    out->n_to = out->n_from = out->n_term = out->n_commit = out->n_round = out->n_index =
        rows->count;
    out->to = rows->to;
    out->from = rows->from;
    out->term = rows->term;
    out->commit = rows->commit;
    out->round = rows->round;
    out->index = rows->index;
    out->n_quiet = rows->any_quiet ? rows->count : 0;
    out->quiet = rows->quiet;
    return out;
}

/* Sends all of `leaving`, in as many Deliveries as it takes. */
static CH_WAITS struct base_status leaving_send(struct con__peer_way *peer,
                                                struct ch_client_stream *stream)
{
    struct con__outbox *box = &peer->leaving;
    struct base_status status = BASE_STATUS_OK;
    size_t at = 0;

    do {
        CON_PB(Delivery) delivery;
        CON_PB(Beats) beats[2];
        size_t begin = at, bytes = 0;

        strata__consensus__v1__delivery__init(&delivery);
        while (at < box->count && (at == begin || bytes + box->sizes[at] <= CON_DELIVERY_BYTES))
            bytes += box->sizes[at++];
        delivery.messages = box->messages + begin;
        delivery.n_messages = at - begin;
        if (begin == 0 && box->beats[0].count > 0)
            delivery.heartbeats = beats_message(&box->beats[0], &beats[0]);
        if (begin == 0 && box->beats[1].count > 0)
            delivery.heartbeat_replies = beats_message(&box->beats[1], &beats[1]);
        if (peer->node->group_count > 0)
            delivery.from_target = ch_data_str(peer->node->groups[0].group->self);
        con__penalty_tell(peer, &delivery);
        ch_count(peer->metrics.deliveries, 1);
        status = ch_stream_send(stream, &delivery);
    } while (!base_failed(status) && at < box->count);
    return status;
}

struct reading {
    struct con__peer_way *peer;
    struct ch_client_stream *stream;
};

/* Waits for the end of the stream. The other side sends nothing before that. */
static void reader_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct reading *reading = arg;
    struct base_arena arena = { 0 };
    struct base_status status;
    void *message = NULL;

    do {
        base_arena_reset(&arena);
        status = ch_stream_recv(reading->stream, &arena, &message);
    } while (!base_failed(status) && message);
    base_status_free(&status);
    base_arena_free(&arena);
    reading->peer->broken = true;
    ch_cond_broadcast(&reading->peer->work);
}

/* Opens one stream and uses it until it ends. *worked: it took something, and lasted for a
 * while. */
static CH_WAITS struct base_status stream_run(struct con__peer_way *peer, bool *worked)
{
    ch_time begin = ch_now(peer->node->env);
    struct reading reading = { .peer = peer };
    struct ch_gate gate;

    BASE_TRY(ch_client_open(peer->client,
                            &strata__consensus__v1__consensus__service
                                 .methods[STRATA__CONSENSUS__V1__CONSENSUS__DELIVER],
                            NULL, &reading.stream));
    ch_count(peer->metrics.streams, 1);
    peer->broken = false;
    peer->up = true;
    ch_gate_init(&gate, peer->node->env, "consensus peer reader");
    struct base_status status =
        ch_gate_spawn(&gate, "consensus peer reader", reader_fiber, &reading);
    while (!base_failed(status) && !peer->broken) {
        if (!peer->unsent && !peer->knock && outbox_count(&peer->open) == 0) {
            if (ch_cond_wait(&peer->work, CH_NEVER) != CH_OK)
                status = base_status_make(BASE_CANCELLED, "the node is closed");
            continue;
        }
        if (!peer->unsent) {
            struct con__outbox taken = peer->open;

            peer->open = peer->leaving;
            peer->leaving = taken;
        }
        peer->unsent = true;
        con__contact_sent(peer);
        status = leaving_send(peer, reading.stream);
        if (base_failed(status))
            break;
        peer->unsent = false;
        *worked = true;
        outbox_clear(&peer->leaving);
    }
    peer->up = peer->knock = false;
    con__contact_lost(peer);
    *worked &= ch_now(peer->node->env) - begin >= CON_PEER_BACKOFF_MS * CH_MS;
    ch_gate_stop(&gate);
    ch_stream_free(reading.stream);
    return status;
}

static void drop_all(struct con__peer_way *peer)
{
    ch_count(peer->metrics.dropped, outbox_count(&peer->open) + outbox_count(&peer->leaving));
    outbox_clear(&peer->open);
    outbox_clear(&peer->leaving);
    peer->unsent = peer->knock = false;
    con__contact_lost(peer);
}

void con__peer_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    ch_work_for_writers();
    struct con__peer_way *peer = arg;
    struct ch_env *env = peer->node->env;
    unsigned retries = 0;

    while (!ch_cancelled()) {
        bool worked = false;
        struct base_status status;

        if (!peer->unsent && !peer->knock && outbox_count(&peer->open) == 0) {
            if (ch_cond_wait(&peer->work, CH_NEVER) != CH_OK)
                return;
            continue;
        }
        status = stream_run(peer, &worked);
        if (base_failed(status) && status.code != BASE_CANCELLED)
            ch_debug(env, "to %s: %s", peer->target, base_status_text(&status));
        base_status_free(&status);
        if (worked) {
            retries = 0;
            continue;
        }
        drop_all(peer);
        uint64_t backoff =
            (uint64_t)base_backoff(CON_PEER_BACKOFF_MS, CON_PEER_BACKOFF_MS_MAX, retries++);
        (void)ch_sleep_until(
            env, ch_in(env, (ch_time)(backoff / 2 + ch_random_below(env, backoff)) * CH_MS));
        drop_all(peer); /* what came during the pause is old, too */
    }
}

void con__peer_free(struct con__peer_way *peer)
{
    ch_client_free(peer->client);
    outbox_free(&peer->open);
    outbox_free(&peer->leaving);
}
