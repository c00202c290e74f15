/* degraded.c: see chassis/degraded.h and symptoms.h. */
#include "chassis/degraded.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "env_int.h"
#include "symptoms.h"

struct degraded {
    struct ch_condition own;
    struct base_buf hosts;
    struct ch__symptoms symptoms;
    struct ch__disk_wait *disk_waits;
};

static void degraded_free(void *ext)
{
    base_buf_free(&((struct degraded *)ext)->hosts);
    free(ext);
}

static struct degraded *degraded_of(struct ch_env *env)
{
    return ch__env_ext(env, CH_EXT_DEGRADED, sizeof(struct degraded), degraded_free);
}

struct ch_condition ch_condition(struct ch_env *env)
{
    return degraded_of(env)->own;
}

bool ch_degraded_at(struct ch_env *env, struct base_bytes address)
{
    const struct base_buf *hosts = &degraded_of(env)->hosts;

    for (size_t begin = 0, end = 0; end < hosts->len; end++) {
        size_t len = end - begin;

        if (hosts->data[end] != ' ')
            continue;
        if (len < address.len && address.data[len] == ':' &&
            memcmp(hosts->data + begin, address.data, len) == 0)
            return true;
        begin = end + 1;
    }
    return false;
}

void ch_degraded_set(struct ch_env *env, struct ch_condition own, struct base_bytes hosts)
{
    degraded_of(env)->own = own;
    base_buf_set(&degraded_of(env)->hosts, hosts);
}

void ch_dial(struct ch_env *env, struct ch_dial *dials, size_t count, ch_time timeout)
{
    for (size_t i = 0; i < count; i++)
        dials[i].failed = dials[i].refused = 0;
    env->ops->dial(env, dials, count, timeout);
}

/* ---- symptoms ---- */

void ch__symptom_unreached(struct ch_env *env, const char *address)
{
    struct ch__symptoms *symptoms = &degraded_of(env)->symptoms;

    for (size_t i = 0; i < symptoms->unreached_count; i++)
        if (strcmp(symptoms->unreached[i], address) == 0)
            return;
    if (symptoms->unreached_count < CH__UNREACHED_MAX)
        snprintf(symptoms->unreached[symptoms->unreached_count++], CH__UNREACHED_BYTES, "%s",
                 address);
}

void ch__disk_wait_begin(struct ch_env *env, struct ch__disk_wait *wait)
{
    struct ch__disk_wait **first = &degraded_of(env)->disk_waits;

    *wait = (struct ch__disk_wait){ .next = *first, .link = first, .since = ch_now(env) };
    if (wait->next)
        wait->next->link = &wait->next;
    *first = wait;
}

void ch__disk_wait_end(struct ch_env *env, struct ch__disk_wait *wait, bool synced)
{
    ch_time took = ch_now(env) - wait->since, *fastest = &degraded_of(env)->symptoms.disk;

    *wait->link = wait->next;
    if (wait->next)
        wait->next->link = wait->link;
    if (synced && (*fastest == 0 || took < *fastest))
        *fastest = took;
}

void ch__symptoms_take(struct ch_env *env, struct ch__symptoms *out)
{
    struct degraded *degraded = degraded_of(env);
    ch_time now = ch_now(env);

    *out = degraded->symptoms;
    degraded->symptoms.unreached_count = 0;
    degraded->symptoms.disk = 0;
    for (const struct ch__disk_wait *wait = degraded->disk_waits; wait; wait = wait->next)
        if (now - wait->since > out->disk)
            out->disk = now - wait->since;
}
