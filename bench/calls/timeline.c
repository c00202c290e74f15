/* timeline.c: see timeline.h. */
#include "timeline.h"

void timeline_add_error(struct timeline *self, const struct call *call)
{
    int code = (unsigned)call->status <= BASE_UNAUTHENTICATED ? call->status : BASE_UNKNOWN;
    if (self->errors[code].count++ == 0)
        memcpy(self->errors[code].text, call->message, sizeof(call->message));
}

void timeline_add_call(struct timeline *self, const struct call *call, bool is_done, double now_s)
{
    self->done += is_done;
    if (!is_done && call->status == BASE_OK)
        timeline_add_error(self, call);
    if (now_s - call->begun_s > self->slowest_s) {
        self->slowest_s = now_s - call->begun_s;
        self->slowest_begun_s = call->begun_s;
    }
}

void timeline_print(struct timeline *self)
{
    double now_s = bench_now_s();
    for (int code = 0; code <= BASE_UNAUTHENTICATED; code++)
        if (self->errors[code].count)
            printf("error %s %ld %s\n", code == BASE_OK ? "WRONG_REPLY" : base_code_name(code),
                   self->errors[code].count, self->errors[code].text);
    printf("calls %ld %f %f\n", self->done, self->slowest_s, now_s - self->slowest_begun_s);
    *self = (struct timeline){ .printed_s = now_s, .slowest_begun_s = now_s };
}
