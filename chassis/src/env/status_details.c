/* status_details.c: a status as google.rpc.Status. gRPC clients look for it in the trailer
 * grpc-status-details-bin, REST clients in an error's body.
 *
 * Its details are google.rpc.RetryInfo (when to come back) and google.rpc.ErrorInfo (the reason, or
 * whom to ask instead). Google's Bigtable clients repeat a refused call (RESOURCE_EXHAUSTED) only
 * when RetryInfo is there. */
#include <string.h>

#include "google/rpc/error_details.pb-c.h"
#include "google/rpc/status.pb-c.h"
#include "base/codec.h"
#include "chassis/rpc_client.h"
#include "chassis/rpc_server.h"
#include "chassis/transport.h"

/* The most text encoded: Java clients take 8 KiB of trailers in all, and grpc-message has the text
 * too. */
enum { TEXT_MAX = 1024 };
static const char RETRY_INFO[] = "type.googleapis.com/google.rpc.RetryInfo";
static const char ERROR_INFO[] = "type.googleapis.com/google.rpc.ErrorInfo";
/* ErrorInfo's reason, its domain, and the key of the leader's address in its metadata. */
static const char NOT_LEADER[] = "NOT_LEADER", DOMAIN[] = "strata", LEADER[] = "leader";

enum base_reason ch_reason_received(struct base_bytes name)
{
    for (enum base_reason reason = 1; base_reason_name(reason); reason++)
        if (base_bytes_eq_str(name, base_reason_name(reason)))
            return reason;
    return BASE_REASON_NONE;
}

struct base_status ch_status_received(struct base_status status, struct base_bytes name)
{
    if (base_failed(status) && !status.reason)
        status.reason = ch_reason_received(name);
    return status;
}

static struct base_bytes text_of(const struct base_status *status)
{
    struct base_bytes text = base_bytes_str(base_status_text(status));
    if (text.len > TEXT_MAX)
        text.len = TEXT_MAX;
    while (text.len > 0 && !base_is_utf8(text)) /* cut inside a character, or not text at all */
        text.len--;
    return text;
}

Google__Protobuf__Any *ch_any_of(struct base_arena *arena, const ProtobufCMessage *message)
{
    Google__Protobuf__Any *any = CH_MESSAGE(arena, Google__Protobuf__Any, google__protobuf__any);
    any->type_url =
        ch_data_str(base_arena_printf(arena, "type.googleapis.com/%s", message->descriptor->name));
    any->value = ch_data_of(ch_proto_bytes(arena, message));
    return any;
}

static Google__Protobuf__Any *retry_info(uint32_t ms, struct base_arena *arena)
{
    Google__Rpc__RetryInfo info = GOOGLE__RPC__RETRY_INFO__INIT;
    Google__Protobuf__Duration delay = GOOGLE__PROTOBUF__DURATION__INIT;
    delay.seconds = ms / 1000;
    delay.nanos = (int32_t)(ms % 1000 * 1000000);
    info.retry_delay = &delay;
    return ch_any_of(arena, &info.base);
}

/* `leader` may be NULL. */
static Google__Protobuf__Any *error_info(const char *reason, const char *leader,
                                         struct base_arena *arena)
{
    Google__Rpc__ErrorInfo info = GOOGLE__RPC__ERROR_INFO__INIT;
    Google__Rpc__ErrorInfo__MetadataEntry entry = GOOGLE__RPC__ERROR_INFO__METADATA_ENTRY__INIT;
    Google__Rpc__ErrorInfo__MetadataEntry *metadata[] = { &entry };
    info.reason = ch_data_str(reason);
    info.domain = ch_data_str(DOMAIN);
    entry.key = ch_data_str(LEADER);
    entry.value = ch_data_str(leader ? leader : "");
    info.metadata = metadata;
    info.n_metadata = leader ? 1 : 0;
    return ch_any_of(arena, &info.base);
}

void ch_status_encode(const struct base_status *status, struct base_buf *out)
{
    Google__Rpc__Status message = GOOGLE__RPC__STATUS__INIT;
    Google__Protobuf__Any *details[3];
    struct base_arena arena = { 0 };
    message.code = status->code;
    message.message = ch_data_of(text_of(status));
    message.details = details;
    if (status->retry_ms)
        details[message.n_details++] = retry_info(status->retry_ms, &arena);
    if (status->leader)
        details[message.n_details++] = error_info(NOT_LEADER, status->leader, &arena);
    if (status->reason)
        details[message.n_details++] = error_info(base_reason_name(status->reason), NULL, &arena);
    ch_proto_encode(&message.base, out);
    base_arena_free(&arena);
}

/* At least 1, because RetryInfo without a delay still says that the call may be repeated. */
static uint32_t delay_ms(const Google__Protobuf__Duration *delay)
{
    int64_t ms = delay && delay->seconds >= 0 && delay->seconds < UINT32_MAX / 1000
                     ? delay->seconds * 1000 + delay->nanos / 1000000
                     : 0;
    return ms > 0 ? (uint32_t)ms : 1;
}

static struct base_status with_info(struct base_status status, const Google__Rpc__ErrorInfo *info,
                                    struct base_arena *arena)
{
    if (!base_bytes_eq_str(ch_bytes_of(info->domain), DOMAIN))
        return status;
    if (!base_bytes_eq_str(ch_bytes_of(info->reason), NOT_LEADER))
        return ch_status_received(status, ch_bytes_of(info->reason));
    for (size_t i = 0; i < info->n_metadata; i++)
        if (base_bytes_eq_str(ch_bytes_of(info->metadata[i]->key), LEADER))
            return base_status_led_by(
                status, base_bytes_cstr(arena, ch_bytes_of(info->metadata[i]->value)));
    return status;
}

/* NULL: it cannot be read. */
static void *decoded(const ProtobufCMessageDescriptor *type, struct base_bytes bytes,
                     struct base_arena *arena)
{
    ProtobufCMessage *message = NULL;
    return base_status_drop(ch_proto_decode(type, bytes, arena, &message)) == BASE_OK ? message
                                                                                      : NULL;
}

struct base_status ch__status_detailed(struct base_status status, struct base_bytes details)
{
    struct base_arena arena = { 0 };
    const Google__Rpc__Status *from = decoded(&google__rpc__status__descriptor, details, &arena);
    for (size_t i = 0; from && i < from->n_details; i++) {
        struct base_bytes type = ch_bytes_of(from->details[i]->type_url);
        struct base_bytes value = ch_bytes_of(from->details[i]->value);
        const Google__Rpc__RetryInfo *retry;
        const Google__Rpc__ErrorInfo *error;
        if (base_bytes_eq_str(type, RETRY_INFO) &&
            (retry = decoded(&google__rpc__retry_info__descriptor, value, &arena)))
            status = base_status_retry_in(status, delay_ms(retry->retry_delay));
        if (base_bytes_eq_str(type, ERROR_INFO) &&
            (error = decoded(&google__rpc__error_info__descriptor, value, &arena)))
            status = with_info(status, error, &arena);
    }
    base_arena_free(&arena);
    return status;
}
