/* failure.c: a failed status as an HTTP reply (see chassis/http.h). */
#include "chassis/http.h"
#include "obs/log_int.h"

int ch_http_code(enum base_code code)
{
    switch (code) {
    case BASE_OK:
        return 200;
    case BASE_INVALID_ARGUMENT:
    case BASE_FAILED_PRECONDITION:
    case BASE_OUT_OF_RANGE:
        return 400;
    case BASE_UNAUTHENTICATED:
        return 401;
    case BASE_PERMISSION_DENIED:
        return 403;
    case BASE_NOT_FOUND:
        return 404;
    case BASE_ALREADY_EXISTS:
    case BASE_ABORTED:
        return 409;
    case BASE_RESOURCE_EXHAUSTED:
        return 429;
    case BASE_CANCELLED:
        return 499;
    case BASE_UNIMPLEMENTED:
        return 501;
    case BASE_UNAVAILABLE:
        return 503;
    case BASE_DEADLINE_EXCEEDED:
        return 504;
    default:
        return 500;
    }
}

void ch_http_fail(struct ch_http_reply *reply, int code, const struct base_status *status)
{
    reply->code = code;
    reply->content_type = "application/json; charset=UTF-8";
    base_buf_printf(&reply->body, "{\"error\":{\"code\":%d,\"message\":\"", code);
    ch__json_escape(&reply->body, base_status_text(status));
    base_buf_printf(&reply->body, "\",\"status\":\"%s\"", base_code_name(status->code));
    if (status->retry_ms)
        base_buf_printf(&reply->body,
                        ",\"details\":[{\"@type\":\"type.googleapis.com/google.rpc.RetryInfo\","
                        "\"retryDelay\":\"%u.%03us\"}]",
                        status->retry_ms / 1000, status->retry_ms % 1000);
    base_buf_put_str(&reply->body, "}}\n");
}
