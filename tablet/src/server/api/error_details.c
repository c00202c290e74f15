/* error_details.c: see error_details.h. */
#include "error_details.h"

#include "base/codec.h"
#include "chassis/base64.h"
#include "chassis/proto.h"
#include "google/rpc/error_details.pb-c.h"
#include "google/rpc/status.pb-c.h"
#include "rowsend.h"

/* gRPC's clients accept 8 KiB of trailers. A key of 4 KiB takes 7,300 bytes of them, because it is
 * encoded in base64 twice, and the text is sent twice. So a long key is not repeated. */
enum { SHORT_KEY_BYTES = 256, LONG_KEY_SHOWN_BYTES = 16 };

typedef Google__Rpc__ErrorInfo__MetadataEntry metadata_entry;

void tab_add_error_detail(struct ch_call *call, const struct base_status *status,
                          const ProtobufCMessage *detail)
{
    struct base_arena *arena = ch_call_arena(call);
    Google__Rpc__Status whole = GOOGLE__RPC__STATUS__INIT;
    Google__Protobuf__Any *details = ch_any_of(arena, detail);

    whole.code = status->code;
    whole.message = ch_data_str(base_status_text(status));
    whole.details = &details;
    whole.n_details = 1;
    ch_call_add_trailer(call, "grpc-status-details-bin", ch_proto_bytes(arena, &whole.base));
}

static metadata_entry *entry_of(struct base_arena *arena, const char *name, struct base_bytes value)
{
    metadata_entry *entry =
        CH_MESSAGE(arena, metadata_entry, google__rpc__error_info__metadata_entry);

    entry->key = ch_data_str(name);
    entry->value = ch_data_of(value);
    return entry;
}

struct base_status tab_large_row_error(struct ch_call *call, struct base_bytes key)
{
    struct base_arena *arena = ch_call_arena(call);
    bool is_short = key.len <= SHORT_KEY_BYTES;
    Google__Rpc__ErrorInfo info = GOOGLE__RPC__ERROR_INFO__INIT;
    metadata_entry *metadata[2];

    BASE_ASSERT(key.len > 0);
    info.reason = ch_data_str("LargeRowReadError");
    info.domain = ch_data_str("bigtable.googleapis.com");
    info.metadata = metadata;
    metadata[info.n_metadata++] = entry_of(arena, "rowKeyBase64Encoded", ch_base64_of(arena, key));
    /* Earlier versions of Java's client read this entry. Like any string, it must be UTF-8. */
    if (is_short && base_is_utf8(key))
        metadata[info.n_metadata++] = entry_of(arena, "rowKey", key);

    struct base_status status = base_status_make(
        BASE_FAILED_PRECONDITION,
        "row '%s' exceeds the limit of %d MiB: read fewer of its columns or versions",
        base_bytes_show(arena, key, is_short ? key.len : LONG_KEY_SHOWN_BYTES),
        TAB_ROW_BYTES_MAX >> 20);

    tab_add_error_detail(call, &status, &info.base);
    return status;
}
