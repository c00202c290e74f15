/* raft_follow.c: a follower's side of replication (Raft 2014: sections 3.5, 3.6.2, chapter 5). */

#include "raft_int.h"

static void commit_to(struct con_raft *raft, uint64_t index)
{
    if (index > raft->log.last)
        index = raft->log.last;
    if (index > raft->commit)
        raft->commit = index;
}

/* Acknowledges all entries up to `index`, once they are durable. A reply to the same leader
 * that still waits is changed instead of sending a second one. */
static void acknowledge(struct con_raft *raft, uint64_t to, uint64_t index)
{
    struct con__messages *queue = &raft->after_queue;
    struct con_message *reply;

    for (size_t i = 0; i < queue->count; i++) {
        reply = &queue->at[i];
        if (reply->kind == CON_APPEND_REPLY && !reply->reject && reply->to == to &&
            reply->term == raft->term) {
            if (reply->index < index)
                reply->index = index;
            return;
        }
    }
    con__say(raft, CON_APPEND_REPLY, to, true)->index = index;
}

/* Refuses an append. The hint says where our log and the leader's may still agree. The leader
 * goes on from there (section 3.5, "the protocol can be optimized"). */
static void refuse(struct con_raft *raft, const struct con_message *message)
{
    struct con_message *reply = con__say(raft, CON_APPEND_REPLY, message->from, false);

    reply->reject = true;
    reply->index = message->index;
    reply->hint_index = con__log_before_term(&raft->log, message->index, message->log_term);
    reply->hint_term = con__log_term(&raft->log, reply->hint_index);
}

void con__append_receive(struct con_raft *raft, const struct con_message *message)
{
    struct con__log *log = &raft->log;
    uint64_t last = message->index + message->entry_count;
    size_t i = 0;

    if (raft->held < message->held)
        raft->held = message->held; /* committed entries: still true under another leader */
    if (raft->chunk_busy)
        return; /* a snapshot is replacing this log */
    if (message->index < raft->commit) {
        /* The message is late, or from before a restart. Committed entries are the same
         * everywhere. */
        acknowledge(raft, message->from, raft->commit < log->last ? raft->commit : log->last);
        return;
    }
    if (con__log_term(log, message->index) != message->log_term || message->index > log->last) {
        refuse(raft, message);
        return;
    }
    while (i < message->entry_count &&
           con__log_term(log, message->entries[i].index) == message->entries[i].term)
        i++;
    if (i < message->entry_count && message->entries[i].index <= log->last) {
        CON_INVARIANT(2, raft->role == CON_FOLLOWER, "a leader only appends to its log");
        CON_INVARIANT(3, message->entries[i].index > raft->commit,
                      "a committed entry is never replaced by another");
        con__log_truncate(log, message->entries[i].index);
    }
    for (; i < message->entry_count; i++)
        if (!con__log_append(log, &message->entries[i]))
            return; /* not reached: the configurations were checked before */
    commit_to(raft, message->commit < last ? message->commit : last);
    acknowledge(raft, message->from, last);
}

void con__heartbeat_receive(struct con_raft *raft, const struct con_message *message)
{
    struct con_message *reply = con__say(raft, CON_HEARTBEAT_REPLY, message->from, false);

    /* `index` says how far the leader has sent entries. If fewer are here, messages were lost. */
    reply->round = message->round;
    reply->index = message->index;
    reply->reject = raft->log.last < message->index && !raft->chunk_busy;
    reply->hint_index = raft->log.last;
    commit_to(raft, message->commit);
    if (message->quiet)
        con__quiet_offered(raft, message, reply);
}

static void chunk_reply(struct con_raft *raft, uint64_t to, uint64_t index, uint64_t term,
                        uint64_t offset, uint64_t total, bool reject)
{
    /* What the snapshot covers may be here already as entries. They may not be durable yet. */
    bool after = offset == total && !reject && raft->log.durable < index;
    struct con_message *reply = con__say(raft, CON_SNAPSHOT_REPLY, to, after);

    reply->index = index;
    reply->log_term = term;
    reply->offset = offset;
    reply->total = total;
    reply->reject = reject;
}

void con__snapshot_receive(struct con_raft *raft, const struct con_message *message)
{
    if (raft->chunk_busy || raft->chunk_waiting)
        return;
    if (message->index <= raft->commit) { /* all of it is here, and more */
        raft->receiving.active = false;
        chunk_reply(raft, message->from, message->index, message->log_term, message->total,
                    message->total, false);
        return;
    }
    if (message->offset == 0) {
        raft->receiving.active = true;
        raft->receiving.index = message->index;
        raft->receiving.term = message->log_term;
        raft->receiving.total = message->total;
        raft->receiving.next = 0;
        raft->receiving.config = *message->config;
    }
    if (!raft->receiving.active || raft->receiving.index != message->index ||
        raft->receiving.term != message->log_term || raft->receiving.total != message->total) {
        chunk_reply(raft, message->from, message->index, message->log_term, 0, message->total,
                    true);
        return;
    }
    if (raft->receiving.next != message->offset) { /* sent twice, or the one before was lost */
        chunk_reply(raft, message->from, message->index, message->log_term, raft->receiving.next,
                    message->total, false);
        return;
    }
    raft->receiving.from = message->from;
    base_buf_set(&raft->chunk_data, message->data);
    raft->chunk_waiting = true;
}

/* The snapshot is in the store and in the state machine. */
static void installed(struct con_raft *raft)
{
    struct con__log *log = &raft->log;
    uint64_t index = raft->receiving.index, term = raft->receiving.term;

    CON_INVARIANT(9, index > raft->applied,
                  "an installed snapshot is newer than the applied state");
    if (con__log_term(log, index) == term && index <= log->last) {
        if (log->written < index)
            log->written = log->flight = log->durable = index;
        con__log_compact(log, index);
        /* The store has kept later entries only if it had the snapshot's last entry itself. */
        if (log->durable < index)
            log->durable = index;
    } else {
        con__log_reset(log, index, term, &raft->receiving.config);
    }
    raft->applied = index;
    if (raft->commit < index)
        raft->commit = index;
    raft->role_changed = true; /* the configuration may be another */
}

void con_raft_chunk_stored(struct con_raft *raft, bool stored)
{
    bool whole;

    if (!raft->chunk_busy)
        return;
    raft->chunk_busy = false;
    if (!stored) {
        raft->receiving.active = false;
        chunk_reply(raft, raft->receiving.from, raft->receiving.index, raft->receiving.term, 0,
                    raft->receiving.total, true);
        return;
    }
    raft->receiving.next += raft->chunk_data.len;
    whole = raft->receiving.next == raft->receiving.total;
    if (whole) {
        installed(raft);
        raft->receiving.active = false;
    }
    chunk_reply(raft, raft->receiving.from, raft->receiving.index, raft->receiving.term,
                raft->receiving.next, raft->receiving.total, false);
}
