/* guesses.c: commits whose keys were guessed instead of read (README.md, C4).
 *
 * A strong read shows whether the guesses hold now. If so, the commit is judged as one that has
 * read at `guessed_at`, so they have held since then. If not, it still goes to the committer, which
 * knows whether an earlier try of it has changed the rows. A commit that cannot be checked keeps
 * the read timestamp 0, which check.c refuses.
 *
 * In a spread database a strong read costs a call to the first shard. So an owner compares the
 * guesses with its newest rows, and makes a strong read only for a refusal (SPREAD.md, S7). */
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/sim.h"
#include "lead.h"
#include "message.h"

enum { VALUES_BYTES_MAX = 1 << 20 };

/* Returns the read of a commit's keys. NULL: it has no guess for each. */
static Strata__Txlayer__V1__GetOp *read_of(const txn__commit_op *request, struct base_arena *arena)
{
    struct base_bytes in = ch_bytes_of(request->keys_read), key;
    if (!request->guessed_at || request->attempt || !request->n_guesses ||
        request->n_guesses > TXN_GUESSES_MAX + 1)
        return NULL;
    Strata__Txlayer__V1__GetOp *op = TXN__MESSAGE(arena, GetOp, get_op);
    op->database = request->database;
    op->to = request->to;
    op->bytes_max = VALUES_BYTES_MAX;
    op->keys = BASE_NEW_ARRAY(arena, Strata__Txlayer__V1__Key *, request->n_guesses);
    for (; op->n_keys < request->n_guesses && base_take_lenbytes(&in, &key); op->n_keys++) {
        op->keys[op->n_keys] = TXN__MESSAGE(arena, Key, key);
        op->keys[op->n_keys]->key = ch_data_of(key);
    }
    return op->n_keys == request->n_guesses && !in.len ? op : NULL;
}

static void compare(struct txn__lead *lead, struct txn__op *op, struct txn__get *get)
{
    txn__commit_op *request = (txn__commit_op *)op->request;
    bool whole = true;
    if (base_status_drop(get->status) != BASE_OK)
        return;
    for (size_t i = 0; i < request->n_guesses; i++) {
        const Strata__Txlayer__V1__Value *value = get->result->values[i];
        whole = whole && !value->unread;
        if (!value->unread && (value->found ? value->timestamp : 0) != request->guesses[i])
            op->current = get->result;
    }
    if (whole || op->current)
        request->read_timestamp = request->guessed_at;
    if (request->to)
        ch_sim_probe(lead->env,
                     op->current ? "txlayer spread guess wrong" : "txlayer spread guess right");
    else
        ch_sim_probe(lead->env, op->current ? "txlayer guess wrong" : "txlayer guess right");
}

/* The commits of one lead share their trips to the table. They wait for no attempt, because
 * that one may wait for a share in the same message. */
static CH_WAITS void check_together(struct txn__lead *lead, struct txn__op *ops, size_t count,
                                    ch_time deadline, struct base_arena *arena)
{
    struct txn__get *gets = BASE_NEW_ARRAY(arena, struct txn__get, count);
    struct txn__op **guessing = BASE_NEW_ARRAY(arena, struct txn__op *, count);
    size_t used = 0;
    size_t refused = 0;
    for (size_t i = 0; i < count; i++) {
        Strata__Txlayer__V1__GetOp *read = read_of(ops[i].request, arena);
        if (!read)
            continue;
        if (read->to) /* C1 would miss a write between an earlier read and `guessed_at` */
            read->timestamp = MAX(lead->oracle.last, ops[i].request->guessed_at);
        guessing[used] = &ops[i];
        gets[used++] = (struct txn__get){ .op = read,
                                          .result = TXN__MESSAGE(arena, GetResult, get_result),
                                          .at_once = true };
    }
    if (used)
        txn__read_get(lead, gets, used, deadline, arena);
    for (size_t i = 0; i < used; i++) {
        struct txn__op *op = guessing[i];
        compare(lead, op, &gets[i]);
        if (op->current && op->request->to)
            gets[refused++] = (struct txn__get){ .op = read_of(op->request, arena),
                                                 .result = op->current,
                                                 .at_once = true };
    }
    if (refused)
        txn__read_get(lead, gets, refused, deadline, arena);
    for (size_t i = 0; i < refused; i++)
        if (base_status_drop(gets[i].status) != BASE_OK)
            gets[i].result->n_values = 0;
}

void txn__guesses_check(struct txn__lead *const *leads, struct txn__op *ops, size_t count,
                        ch_time deadline, struct base_arena *arena)
{
    for (size_t from = 0, to = 0; from < count; from = to) {
        while (to < count && leads[to] == leads[from])
            to++;
        if (leads[from])
            check_together(leads[from], ops + from, to - from, deadline, arena);
    }
}
