/* bigtable_changes.c: finds changed rows in a table's change stream. See bigtable.h. */
#include "bigtable.h"

#include "google/bigtable/v2/bigtable.strata.h"

#define PB(Type) Google__Bigtable__V2__##Type
#define NAME(name) GOOGLE__BIGTABLE__V2__##name
#define METHOD(name) &google__bigtable__v2__bigtable__service.methods[NAME(BIGTABLE__##name)]
#define RECORD(name) NAME(READ_CHANGE_STREAM_RESPONSE__STREAM_RECORD_##name)

struct following {
    struct copy *copy;
    const struct copy_set *set;
    struct copy_keys *keys;
    struct base_arena arena;
    PB(StreamPartition) * *partitions; /* grows when one splits or merges */
    size_t n_partitions;
    struct base_buf token; /* of the partition that is being read */
    struct copy_tries tries;
    bool closed;
    bool lost;                  /* the stream does not reach back to the last pass */
    struct base_status failure; /* of a comparison, which has had its own retries */
};

static void partition_add(struct following *following, const PB(StreamPartition) * partition)
{
    if (partition)
        COPY_APPEND(&following->arena, following, partitions,
                    (PB(StreamPartition) *)ch_proto_copy(&partition->base, &following->arena));
}

static struct base_status partition_take(void *self, void *reply, bool *enough)
{
    partition_add(self, ((PB(GenerateInitialChangeStreamPartitionsResponse) *)reply)->partition);
    return BASE_STATUS_OK;
}

/* New partitions are read from the pass's start time. That repeats changes, but needs no tokens
 * of a merged partition's other parts. */
static struct base_status close_take(struct following *following,
                                     const PB(ReadChangeStreamResponse__CloseStream) * close)
{
    following->closed = true;
    for (size_t i = 0; i < close->n_new_partitions; i++)
        partition_add(following, close->new_partitions[i]);
    for (size_t i = 0; !close->n_new_partitions && i < close->n_continuation_tokens; i++)
        partition_add(following, close->continuation_tokens[i]->partition);
    if (!close->status || !close->status->code || close->n_new_partitions ||
        close->n_continuation_tokens)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION, "the change stream was closed: %.*s",
                            BASE_FMT(ch_bytes_of(close->status->message)));
}

/* An older change does not show that the source has changed, because the digest may have it. */
static bool is_newer_than_digest(const struct copy *copy, const Google__Protobuf__Timestamp *time)
{
    return time && (double)time->seconds * 1e6 + time->nanos / 1e3 >= (double)copy->digested_us;
}

static CH_WAITS struct base_status record_take(void *self, void *message, bool *enough)
{
    const PB(ReadChangeStreamResponse) *record = message;
    struct following *following = self;

    following->tries = (struct copy_tries){ 0 };
    if (record->stream_record_case == RECORD(CLOSE_STREAM)) {
        *enough = true;
        return close_take(following, record->close_stream);
    }
    if (record->stream_record_case == RECORD(HEARTBEAT) && record->heartbeat->continuation_token)
        base_buf_set(&following->token, ch_bytes_of(record->heartbeat->continuation_token->token));
    if (record->stream_record_case != RECORD(DATA_CHANGE))
        return BASE_STATUS_OK;
    const PB(ReadChangeStreamResponse__DataChange) *change = record->data_change;
    /* Both sides are read without garbage, so its collection changes no row. */
    bool is_write =
        change->row_key.len &&
        change->type != NAME(READ_CHANGE_STREAM_RESPONSE__DATA_CHANGE__TYPE__GARBAGE_COLLECTION);

    if (is_write && following->copy->dry_run &&
        is_newer_than_digest(following->copy, change->commit_timestamp)) {
        following->keys->set->finding = COPY_SOURCE_CHANGED;
        following->closed = *enough = true;
        return BASE_STATUS_OK;
    }
    if (is_write)
        following->failure =
            copy_keys_add(following->copy, following->keys, ch_bytes_of(change->row_key));
    *enough = base_failed(following->failure);
    if (change->done && change->token.len)
        base_buf_set(&following->token, ch_bytes_of(change->token));
    return BASE_STATUS_OK;
}

static Google__Protobuf__Timestamp *time_of(int64_t us, struct base_arena *arena)
{
    Google__Protobuf__Timestamp *time =
        CH_MESSAGE(arena, Google__Protobuf__Timestamp, google__protobuf__timestamp);

    time->seconds = us / 1000000;
    time->nanos = (int32_t)(us % 1000000 * 1000);
    return time;
}

static PB(ReadChangeStreamRequest)
    request_of(const struct following *following, PB(StreamPartition) * partition)
{
    PB(ReadChangeStreamRequest) request = NAME(READ_CHANGE_STREAM_REQUEST__INIT);

    request.table_name = ((const struct copy_table *)following->set->schema)->name;
    request.app_profile_id = ch_data_str(following->copy->source.app_profile);
    request.partition = partition;
    return request;
}

static CH_WAITS struct base_status partition_read(struct following *following,
                                                  PB(StreamPartition) * partition)
{
    PB(ReadChangeStreamRequest) request = request_of(following, partition);
    PB(StreamContinuationTokens) tokens = NAME(STREAM_CONTINUATION_TOKENS__INIT);
    PB(StreamContinuationToken) token = NAME(STREAM_CONTINUATION_TOKEN__INIT);
    const struct copy_set *set = following->set;
    struct base_arena *arena = &following->arena;
    struct copy_side *source = &following->copy->source;
    struct base_status status;

    token.partition = partition;
    request.start_from_case = NAME(READ_CHANGE_STREAM_REQUEST__START_FROM_START_TIME);
    request.start_time = time_of(set->since_us, arena);
    request.end_time = time_of(MAX(following->copy->began_us, set->since_us), arena);
    COPY_APPEND(arena, &tokens, tokens, &token);
    base_buf_clear(&following->token);
    following->closed = false;
    do {
        if (following->token.len) {
            token.token = ch_data_of(base_bytes_dup(arena, base_buf_bytes(&following->token)));
            request.start_from_case =
                NAME(READ_CHANGE_STREAM_REQUEST__START_FROM_CONTINUATION_TOKENS);
            request.continuation_tokens = &tokens;
        }
        status = copy_stream(source, METHOD(READ_CHANGE_STREAM), &request, record_take, following);
        if (base_failed(following->failure))
            return following->failure;
        if (!base_failed(status) && !following->closed)
            status = base_status_make(BASE_UNAVAILABLE, "the change stream ended early");
    } while (copy_retry(source, &status, &following->tries));
    following->lost = status.code == BASE_INVALID_ARGUMENT;
    return base_status_unless(status, BASE_INVALID_ARGUMENT);
}

static CH_WAITS struct base_status partitions_list(struct following *following)
{
    PB(GenerateInitialChangeStreamPartitionsRequest)
    request = NAME(GENERATE_INITIAL_CHANGE_STREAM_PARTITIONS_REQUEST__INIT);
    struct copy_side *source = &following->copy->source;
    struct base_status status;

    request.table_name = ((const struct copy_table *)following->set->schema)->name;
    request.app_profile_id = ch_data_str(source->app_profile);
    do {
        following->n_partitions = 0;
        status = copy_stream(source, METHOD(GENERATE_INITIAL_CHANGE_STREAM_PARTITIONS), &request,
                             partition_take, following);
    } while (copy_retry(source, &status, &following->tries));
    return status;
}

/* Google does not document the code with which it refuses an unfit app profile. */
static struct base_status profile_blame(struct base_status status)
{
    if (status.code != BASE_FAILED_PRECONDITION && status.code != BASE_INVALID_ARGUMENT)
        return status;
    return base_status_wrap(status, "a change stream needs an app profile with single-cluster "
                                    "routing, which --from-app-profile names");
}

/* ---- the identity of a stream ----
 * Google documents that it refuses a start time from before a stream's creation. Strata accepts
 * one for a new table, so a table that was replaced would seem to have no changes. But it refuses
 * the continuation token of another stream. */

static struct base_status token_take(void *self, void *message, bool *enough)
{
    const PB(ReadChangeStreamResponse) *record = message;

    *enough = true;
    if (record->stream_record_case == RECORD(HEARTBEAT) && record->heartbeat->continuation_token)
        base_buf_set(self, ch_bytes_of(record->heartbeat->continuation_token->token));
    return BASE_STATUS_OK;
}

/* A read from now on begins with a heartbeat. A failure leaves `token` empty, and stops no copy,
 * because the next pass can compare all rows instead. */
static CH_WAITS void token_get(struct copy *copy, const struct copy_set *set,
                               struct base_buf *token)
{
    PB(ReadChangeStreamRequest) request = request_of(&(struct following){ copy, set }, NULL);

    base_status_drop(
        copy_stream(&copy->source, METHOD(READ_CHANGE_STREAM), &request, token_take, token));
}

/* The read ends at once, because its end time is long past. */
static CH_WAITS struct base_status token_check(struct copy *copy, const struct copy_set *set,
                                               bool *accepted)
{
    PB(ReadChangeStreamRequest) request = request_of(&(struct following){ copy, set }, NULL);
    PB(StreamContinuationTokens) tokens = NAME(STREAM_CONTINUATION_TOKENS__INIT);
    PB(StreamContinuationToken) token = NAME(STREAM_CONTINUATION_TOKEN__INIT), *list = &token;
    Google__Protobuf__Timestamp end = GOOGLE__PROTOBUF__TIMESTAMP__INIT;

    *accepted = false;
    if (!set->stream_token.len)
        return BASE_STATUS_OK;
    token.token = ch_data_of(base_buf_bytes(&set->stream_token));
    tokens.tokens = &list;
    tokens.n_tokens = 1;
    request.start_from_case = NAME(READ_CHANGE_STREAM_REQUEST__START_FROM_CONTINUATION_TOKENS);
    request.continuation_tokens = &tokens;
    request.end_time = &end;
    struct base_status status = copy_probe(&copy->source, METHOD(READ_CHANGE_STREAM), &request);

    *accepted = !base_failed(status);
    /* The second code says that the stream has just been turned off, or is still starting. */
    return base_status_unless(base_status_unless(status, BASE_INVALID_ARGUMENT),
                              BASE_FAILED_PRECONDITION);
}

/* The new token is taken before the old one is checked. If that passes, they have one stream. */
struct base_status copy_bigtable_stream_identify(struct copy *copy, struct copy_set *set)
{
    struct base_buf token = { 0 };
    bool same = false;

    if (copy->source.is_google)
        return BASE_STATUS_OK;
    token_get(copy, set, &token);
    struct base_status status = set->since_us ? token_check(copy, set, &same) : BASE_STATUS_OK;

    if (!base_failed(status) && set->since_us && !same) {
        printf("note: the change stream of %s may not reach back to the last pass, so all of it is "
               "compared\n",
               set->label);
        set->since_us = 0;
    }
    if (!base_failed(status) && (token.len || !same))
        base_buf_set(&set->stream_token, base_buf_bytes(&token));
    base_buf_free(&token);
    return status;
}

/* ---- the changes of a pass ---- */

/* The partitions are read one by one, so that no row is compared twice at a time. */
struct base_status copy_bigtable_changes(struct copy *copy, struct copy_keys *keys, bool *found)
{
    struct following following = { copy, keys->set, keys };
    struct base_status status = profile_blame(partitions_list(&following));

    for (size_t i = 0; i < following.n_partitions && !base_failed(status) && !following.lost; i++) {
        /* A dry run goes on after a difference, since a later record may explain it. */
        if (copy->dry_run && keys->set->finding == COPY_SOURCE_CHANGED)
            break;
        status = partition_read(&following, following.partitions[i]);
    }
    *found = following.n_partitions > 0 && !following.lost;
    /* The table may have been replaced since the pass began. */
    if (*found && !base_failed(status) && !copy->source.is_google)
        status = token_check(copy, keys->set, found);
    base_arena_free(&following.arena);
    base_buf_free(&following.token);
    return status;
}

/* Reads one partition from now on, up to its first heartbeat. */
struct base_status copy_bigtable_changes_check(struct copy *copy, const struct copy_set *set)
{
    Google__Protobuf__Duration heartbeat = GOOGLE__PROTOBUF__DURATION__INIT;
    struct following following = { copy, set };
    struct base_status status = partitions_list(&following);

    if (!base_failed(status) && following.n_partitions) {
        PB(ReadChangeStreamRequest) request = request_of(&following, following.partitions[0]);

        heartbeat.nanos = 100 * CH_MS;
        request.heartbeat_duration = &heartbeat;
        status = copy_probe(&copy->source, METHOD(READ_CHANGE_STREAM), &request);
    }
    base_arena_free(&following.arena);
    return base_status_wrap(profile_blame(status), "catching up with %s", set->label);
}
