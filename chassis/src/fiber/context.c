/* context.c: see context.h. The fibers that work for one request share its context; the last one
 * frees it. */
#include "chassis/context.h"

#include <stdlib.h>

#include "chassis/usage.h"
#include "loop.h"

/* A context, and its private part. That part is not copied with the context. */
struct whole {
    struct ch_context context; /* first */
    struct ch__reservation *reservation;
};

struct ch_context *ch_context_new(void)
{
    struct ch_context *context = base_calloc(1, sizeof(struct whole));
    context->deadline = CH_NEVER;
    context->criticality = CH_DEFAULT;
    context->refs = 1;
    return context;
}

struct ch_context *ch_context_ref(struct ch_context *context)
{
    context->refs++;
    return context;
}

void ch_context_unref(struct ch_context *context)
{
    if (!context || --context->refs > 0)
        return;
    base_buf_free(&context->trace.spans);
    base_buf_free(&context->trace.shape);
    free(context);
}

struct ch__reservation *ch__context_reservation(const struct ch_context *context)
{
    return context ? ((const struct whole *)context)->reservation : nullptr;
}

void ch__context_set_reservation(struct ch_context *context, struct ch__reservation *reservation)
{
    ((struct whole *)context)->reservation = reservation;
}

struct ch_context *ch_context_current(void)
{
    struct ch_fiber *fiber = ch_fiber_current();
    return fiber ? fiber->context : NULL;
}

void ch_context_set(struct ch_context *context)
{
    struct ch_fiber *fiber = ch_fiber_current();
    BASE_ASSERT(fiber != NULL);
    ch_context_unref(fiber->context);
    fiber->context = context;
}

void ch_context_share(const struct ch_context *like)
{
    struct ch_context *context = NULL;
    if (like) {
        context = ch_context_new();
        *context = *like;
        context->deadline = CH_NEVER;
        context->trace.spans = context->trace.shape = (struct base_buf){ 0 };
        context->refs = 1;
    }
    ch_context_set(context);
}

ch_time ch_context_deadline(ch_time deadline)
{
    struct ch_context *context = ch_context_current();
    return context && context->deadline < deadline ? context->deadline : deadline;
}

const char *ch_tenant(void)
{
    const struct ch_fiber *fiber = ch_fiber_current();
    return fiber && fiber->payer ? fiber->payer->name : "";
}
