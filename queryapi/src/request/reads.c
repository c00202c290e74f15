/* reads.c: see reads.h; and the methods BeginTransaction, Rollback. */
#include "reads.h"

#include "chassis/sim.h"
#include "locks.h"
#include "txlayer/ended.h"

#define OPTION(type) GOOGLE__DATASTORE__V1__READ_OPTIONS__CONSISTENCY_TYPE_##type
#define MODE(type) GOOGLE__DATASTORE__V1__TRANSACTION_OPTIONS__MODE_##type

enum { AHEAD_US_MAX = 10000000 }; /* a token's timestamp, of the clock */
enum { REFRESHES_MAX = 8 }; /* of a request; each may lead a query to rows it has not locked */

/* Whether this server's clock or the store has come to the timestamp. The store may be ahead, for
 * seconds after an election or because of another machine's clock. */
static CH_WAITS struct base_status is_reached(struct qry_request *request, uint64_t timestamp,
                                              bool *reached)
{
    uint64_t latest = (uint64_t)ch_wall_us(request->server->env);
    if (timestamp > latest)
        BASE_TRY(txn_read_timestamp(request->server->txn, request->database, request->deadline,
                                    &latest));
    *reached = timestamp <= latest;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status check_read_time(struct qry_request *request,
                                                   const qry_time *time, uint64_t *timestamp)
{
    bool reached;
    int64_t at = qry_time_us(time);
    if (time->nanos < 0 || time->nanos > 999999999 || at <= 0)
        return BAD("read_time is out of range");
    if (time->nanos % 1000 != 0)
        return BAD("read_time must be in whole microseconds");
    BASE_TRY(is_reached(request, (uint64_t)at, &reached));
    if (!reached)
        return BAD("read_time cannot be in the future");
    *timestamp = (uint64_t)at;
    return qry_state_check_past(qry_database_of(request), *timestamp);
}

static bool has_read_time(const qry_transaction_options *options)
{
    return options && options->mode_case == MODE(READ_ONLY) && options->read_only->read_time;
}

/* Begins a transaction with options (NULL: read-write). The token is in the request's arena. */
static CH_WAITS struct base_status begin(struct qry_request *request,
                                         const qry_transaction_options *options,
                                         struct base_bytes parent, struct base_bytes *token)
{
    struct qry_server *server = request->server;
    struct qry_beginning beginning = {
        .read_only = options && options->mode_case == MODE(READ_ONLY),
        .parent = has_read_time(options) ? BASE_BYTES_EMPTY : parent,
    };
    if (has_read_time(options))
        BASE_TRY(check_read_time(request, options->read_only->read_time, &beginning.timestamp));
    else if (beginning.read_only)
        BASE_TRY(txn_read_timestamp(server->txn, request->database, request->deadline,
                                    &beginning.timestamp));
    if (options && options->mode_case == MODE(READ_WRITE))
        beginning.previous = ch_bytes_of(options->read_write->previous_transaction);
    return qry_transaction_begin(&server->transactions, request->database, beginning,
                                 request->arena, token);
}

/* A client can forge the timestamp in a token. A read at a time to come would push the shard's
 * later commits ahead of the clock, for all projects. But an honest token can be ahead of this
 * server's clock too. So a read waits until the clock or the store has reached its timestamp. */
static CH_WAITS struct base_status wait_for_time(struct qry_request *request, uint64_t timestamp)
{
    struct ch_env *env = request->server->env;
    bool reached;
    BASE_TRY(is_reached(request, timestamp, &reached));
    uint64_t now = (uint64_t)ch_wall_us(env);
    if (reached || timestamp <= now)
        return BASE_STATUS_OK;
    if (timestamp - now > AHEAD_US_MAX)
        return base_status_because(BAD("Invalid transaction."), BASE_REASON_INVALID_TRANSACTION);
    ch_time then = ch_in(env, (ch_time)(timestamp - now) * CH_US);
    enum ch_outcome outcome =
        ch_sleep_until(env, then < request->deadline ? then : request->deadline);
    if (outcome == CH_CANCELLED || then > request->deadline)
        return ch_outcome_status(outcome, "wait for the transaction's time");
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status open_transaction(struct qry_request *request,
                                                    struct base_bytes token, struct qry_read *read)
{
    struct base_status status =
        qry_transaction_hold(&request->server->transactions, request->database, token, &read->hold);
    read->in_transaction = !base_failed(status);
    read->timestamp = read->hold.timestamp;
    if (status.code == BASE_ABORTED)
        qry_unlock(request, &read->hold);
    if (base_failed(status))
        return status;
    if (read->hold.read_only && read->hold.state)
        return status;
    if (read->hold.read_only) { /* Its timestamp is the token's, which a client can forge. */
        BASE_TRY(wait_for_time(request, read->timestamp));
        return qry_state_check_past(qry_database_of(request), read->timestamp);
    }
    status = qry_is_pessimistic(request, &read->locks);
    if (base_failed(status))
        qry_transaction_release(&request->server->transactions, &read->hold);
    return status;
}

/* A cursor can be forged, and a chain of transactions could keep an old snapshot for as long as it
 * is stored. A failure closes the read. */
static CH_WAITS struct base_status check_inherited_time(struct qry_request *request,
                                                        struct qry_read *read)
{
    struct base_status status = qry_state_check_past(qry_database_of(request), read->timestamp);
    if (base_failed(status))
        BASE_ASSERT(qry_read_finish(request, read, &status));
    return status;
}

struct base_status qry_read_open(struct qry_request *request, const qry_read_options *options,
                                 struct base_bytes parent, struct qry_read *read)
{
    *read = (struct qry_read){ 0 };
    switch (options ? options->consistency_type_case : OPTION(_NOT_SET)) {
    case OPTION(READ_CONSISTENCY): /* eventual reads are strong ones too */
        if (options->read_consistency ==
            GOOGLE__DATASTORE__V1__READ_OPTIONS__READ_CONSISTENCY__READ_CONSISTENCY_UNSPECIFIED)
            return BAD("ReadConsistency must be specified.");
        return BASE_STATUS_OK;
    case OPTION(TRANSACTION):
        return open_transaction(request, ch_bytes_of(options->transaction), read);
    case OPTION(NEW_TRANSACTION):
        BASE_TRY(begin(request, options->new_transaction, parent, &read->begun));
        read->may_have_child = !has_read_time(options->new_transaction);
        BASE_TRY(open_transaction(request, read->begun, read));
        return parent.len && read->timestamp ? check_inherited_time(request, read) : BASE_STATUS_OK;
    case OPTION(READ_TIME):
        read->at_given_time = true;
        return check_read_time(request, options->read_time, &read->timestamp);
    default:
        return BASE_STATUS_OK;
    }
}

/* Returns whether the request can go on at the newer timestamp. */
static CH_WAITS bool refresh(struct qry_request *request, struct qry_read *read,
                             struct base_status *status)
{
    qry_transaction_discard(&read->hold);
    base_status_free(status);
    *status = read->refreshes++ < REFRESHES_MAX
                  ? qry_refresh(request, &read->hold, false, read->newer)
                  : base_status_make(BASE_ABORTED, "what it reads keeps changing");
    read->aborted = status->code == BASE_ABORTED;
    return !base_failed(*status);
}

bool qry_read_finish(struct qry_request *request, struct qry_read *read, struct base_status *status)
{
    bool again = false;
    if (!read->in_transaction)
        return true;
    if (read->newer && !read->aborted)
        again = refresh(request, read, status);
    else if (!base_failed(*status))
        *status = qry_transaction_record(&read->hold, read->timestamp, request->deadline, &again);
    if (again) {
        read->timestamp = read->hold.timestamp;
        read->newer = 0;
        return false;
    }
    if (read->aborted) {
        *status = base_status_wrap(*status, QRY_CONTENTION);
        qry_transaction_abort(&read->hold);
    } else if (base_failed(*status) && read->begun.len) { /* the client never gets its token */
        qry_transaction_over(&read->hold);
    }
    if (read->locks && base_failed(*status) && (read->begun.len || status->code == BASE_ABORTED))
        qry_unlock(request, &read->hold);
    qry_transaction_release(&request->server->transactions, &read->hold);
    return true;
}

/* Gives a first read its timestamp. A later one fails if it needs a newer timestamp. */
static CH_WAITS struct base_status lock(struct qry_request *request, struct qry_read *read,
                                        struct txn_lock what)
{
    uint64_t timestamp = read->timestamp;
    struct base_status status = qry_lock_reads(request, &read->hold, what, &timestamp);
    read->aborted = read->aborted || status.code == BASE_ABORTED;
    BASE_TRY(status);
    if (!read->timestamp)
        read->timestamp = timestamp;
    if (timestamp == read->timestamp)
        return BASE_STATUS_OK;
    read->newer = timestamp > read->newer ? timestamp : read->newer;
    return base_status_make(BASE_ABORTED, "it was written after the transaction's snapshot");
}

/* *first: this read fixes the transaction's. */
static CH_WAITS struct base_status begin_read(struct qry_request *request, struct qry_read *read,
                                              bool *first)
{
    *first = false;
    if (!read->in_transaction)
        return BASE_STATUS_OK;
    struct base_status status = qry_transaction_fix(&read->hold, request->deadline, first);
    if (!read->timestamp) /* it stays, even if another request advances the transaction's */
        read->timestamp = read->hold.timestamp;
    return status;
}

static void end_read(struct qry_read *read, bool first, bool failed, uint64_t read_at)
{
    if (first)
        qry_transaction_fixed(&read->hold, failed ? 0 : read_at);
    if (!failed)
        read->timestamp = read_at;
}

/* Answers the first keys, as far as they are among the mapped rows. False: not even one is. Keys
 * mostly come in the order of those rows, so each search begins where the last one ended. */
static bool take_mapped(const struct qry_read *read, const struct txn_key *keys, size_t count,
                        struct txn_value *values)
{
    const struct txn_page *page = &read->mapped;
    size_t taken = 0;
    if (page->read_at != read->timestamp)
        return false;
    for (size_t i = 0, missed = 0; missed < page->mapped_count && taken < count;
         i = (i + 1) % page->mapped_count) {
        bool found =
            !page->mapped[i].unread && base_bytes_eq(page->mapped_keys[i], keys[taken].key);
        if (found)
            values[taken++] = page->mapped[i];
        missed = found ? 0 : missed + 1;
    }
    for (size_t i = taken; i < count; i++)
        values[i] = (struct txn_value){ .unread = true };
    return taken > 0;
}

struct base_status qry_read_some(struct qry_request *request, struct qry_read *read,
                                 const struct txn_key *keys, size_t count, size_t bytes_max,
                                 struct txn_value *values)
{
    struct base_status status = BASE_STATUS_OK;
    uint64_t read_at = 0;
    bool first;
    for (size_t i = 0; read->in_transaction && i < count; i++)
        BASE_TRY(qry_transaction_read_key(&read->hold, &keys[i]));
    BASE_TRY(begin_read(request, read, &first));
    if (read->locks)
        status = lock(request, read, (struct txn_lock){ .keys = keys, .key_count = count });
    if (!base_failed(status) && take_mapped(read, keys, count, values)) {
        read_at = read->timestamp;
        ch_sim_probe(request->server->env, "queryapi entities came with their page");
    } else if (!base_failed(status)) {
        status = txn_get_some(request->server->txn, request->database, read->timestamp, keys, count,
                              bytes_max, request->deadline, request->arena, values, &read_at);
    }
    end_read(read, first, base_failed(status), read_at);
    return status;
}

struct base_status qry_read_version(struct qry_request *request, struct qry_read *read,
                                    uint64_t *version)
{
    const struct txn_key keys[] = { qry_version_key(), txn_ended_key() };
    struct txn_value values[2];
    uint64_t read_at = 0;
    bool first;
    BASE_TRY(begin_read(request, read, &first));
    struct base_status status =
        txn_get(request->server->txn, request->database, read->timestamp, keys, 2,
                request->deadline, request->arena, values, &read_at);
    end_read(read, first, base_failed(status), read_at);
    *version = base_failed(status) ? 0 : qry_version_of(&values[0]);
    read->ended_at = !base_failed(status) && values[1].found ? values[1].timestamp : 0;
    return status;
}

static CH_WAITS struct base_status record_seen(struct qry_request *request, struct qry_read *read,
                                               const struct txn_scan *scan,
                                               const struct txn_page *page)
{
    struct txn_range seen = { scan->start, scan->end, scan->group };
    if (page->more)
        *(scan->descending ? &seen.start : &seen.end) = page->next;
    struct base_status status = qry_transaction_read_range(&read->hold, &seen);
    if (!base_failed(status) && read->locks)
        status = lock(request, read, (struct txn_lock){ .ranges = &seen, .range_count = 1 });
    return status;
}

struct base_status qry_read_scan(struct qry_request *request, struct qry_read *read,
                                 const struct txn_scan *scan, struct base_arena *arena,
                                 struct txn_page *page)
{
    bool first;
    *page = (struct txn_page){ 0 };
    BASE_TRY(begin_read(request, read, &first));
    struct base_status status = txn_scan(request->server->txn, request->database, read->timestamp,
                                         scan, request->deadline, arena, page);
    end_read(read, first, base_failed(status), page->read_at);
    read->rows_scanned += base_failed(status) ? 0 : page->count;
    if (!base_failed(status) && scan->mapping)
        read->mapped = *page;
    if (!base_failed(status) && read->in_transaction)
        status = record_seen(request, read, scan, page);
    return status;
}

/* ---- methods ---- */

struct base_status qry_begin_transaction(struct qry_request *request, void *message, void **reply)
{
    Google__Datastore__V1__BeginTransactionRequest *in = message;
    Google__Datastore__V1__BeginTransactionResponse *out =
        DS_NEW(request->arena, BeginTransactionResponse, begin_transaction_response);
    struct base_bytes token;
    BASE_TRY(begin(request, in->transaction_options, BASE_BYTES_EMPTY, &token));
    out->transaction = ch_data_of(token);
    *reply = out;
    return BASE_STATUS_OK;
}

/* A transaction that is over already stays as it is. */
struct base_status qry_rollback(struct qry_request *request, void *message, void **reply)
{
    Google__Datastore__V1__RollbackRequest *in = message;
    struct qry_hold hold;
    *reply = DS_NEW(request->arena, RollbackResponse, rollback_response);
    struct base_status status = qry_transaction_hold(
        &request->server->transactions, request->database, ch_bytes_of(in->transaction), &hold);
    if (status.reason == BASE_REASON_INVALID_TRANSACTION)
        return status;
    qry_unlock(request, &hold);
    if (base_status_drop(status) != BASE_OK)
        return BASE_STATUS_OK;
    qry_transaction_over(&hold);
    qry_transaction_release(&request->server->transactions, &hold);
    return BASE_STATUS_OK;
}
