/* transport.c: functions that both transports use. */
#include "chassis/transport.h"

void ch__tfinish_trailer(struct ch_tfinish *finish, struct base_bytes key, struct base_bytes value)
{
    if (base_bytes_eq_str(key, CH__SPANS_TRAILER)) {
        base_buf_put_bytes(&finish->spans, value);
        return;
    }
    if (base_bytes_eq_str(key, CH__LOAD_TRAILER) && value.len == 1) {
        finish->client_load = value.data[0];
        return;
    }
    if (base_bytes_eq_str(key, "x-strata-not-run")) {
        finish->never_seen = true;
        return;
    }
    if (base_bytes_eq_str(key, "grpc-status-details-bin")) {
        finish->status = ch__status_detailed(finish->status, value);
        return;
    }
    if (!base_bytes_eq_str(key, "grpc-retry-pushback-ms"))
        return;
    int64_t ms = 0;
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < '0' || value.data[i] > '9' || ms > 1000 * 1000) {
            finish->pushback = -1; /* negative or not a number: no retries (gRFC A6) */
            return;
        }
        ms = ms * 10 + (value.data[i] - '0');
    }
    finish->pushback = value.len ? ms * CH_MS + 1 : -1;
}
