/* silence.c: see silence.h. */
#include "silence.h"

#include <string.h>

#include "chassis/degraded.h"
#include "chassis/sync.h"
#include "evidence.h"

enum {
    DIAL_MS = 500,
    /* Shorter than a client waits for a handshake, whose failure would look like a refusal. */
    CALL_MS = 1000,
    PROBES_MAX = 128, /* each takes a descriptor; further silences stay unexplained */
};

struct probe {
    struct ch_env *env;
    struct ch_dial dial;
    size_t process; /* its index in the census */
    enum console__silence silence;
    bool answers; /* now, to the probe's own call */
};

/* A process may also accept connections and then refuse the caller, as TLS does with an unknown
 * key. So it is called once more. That takes a new client, because one whose handshake has timed
 * out fails further calls at once. */
static void call_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct probe *probe = arg;

    if (probe->dial.failed)
        probe->silence = probe->dial.refused ? SILENCE_DEAD : SILENCE_UNREACHABLE;
    if (probe->dial.failed || !probe->dial.attempts)
        return;
    PROCESS_PB(GetVersionRequest) request = STRATA__CHASSIS__V1__GET_VERSION_REQUEST__INIT;
    struct ch_call_options options = { .deadline = ch_in(probe->env, CALL_MS * CH_MS),
                                       .no_retry = true };
    struct ch_client *client = ch_client_new(probe->env, probe->dial.address, NULL);
    struct base_arena arena = { 0 };
    void *reply;
    enum base_code code = base_status_drop(
        ch_client_call(client, PROCESS_METHOD(GET_VERSION), &request, &options, &arena, &reply));

    ch_client_free(client);
    base_arena_free(&arena);
    probe->answers = code == BASE_OK;
    if (probe->answers || code == BASE_DEADLINE_EXCEEDED)
        probe->silence = SILENCE_SLOW;
}

static CH_WAITS void probes_run(struct ch_env *env, struct probe *probes, size_t count,
                                struct base_arena *arena)
{
    struct ch_dial *dials = BASE_NEW_ARRAY(arena, struct ch_dial, count);

    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++)
        dials[i] = probes[i].dial;
    ch_dial(env, dials, count, DIAL_MS * CH_MS);
    for (size_t i = 0; i < count; i++)
        probes[i].dial = dials[i];
    ch_gather_each("probe silent processes", call_run, probes, count, sizeof(*probes));
}

static struct probe probe_of(struct ch_env *env, const char *address, size_t process)
{
    return (struct probe){ .env = env,
                           .dial = { .address = address, .attempts = 1, .like_a_call = true },
                           .process = process };
}

enum console__silence *console__silences_find(struct console_cell *cell,
                                              const struct console_census *census,
                                              void *const *replies, struct base_arena *arena)
{
    enum console__silence *silences = BASE_NEW_ARRAY(arena, enum console__silence, census->count);
    struct probe *probes = NULL;
    size_t count = 0;

    for (size_t i = 0; i < census->count && count < PROBES_MAX; i++) {
        if (replies[i])
            continue;
        BASE_GROW(arena, probes, count);
        probes[count++] = probe_of(cell->env, census->processes[i].address, i);
    }
    probes_run(cell->env, probes, count, arena);
    for (size_t i = 0; i < count; i++)
        silences[probes[i].process] = probes[i].silence;
    return silences;
}

const char *console__silence_text(enum console__silence silence)
{
    return silence == SILENCE_SLOW   ? "is slow to answer"
           : silence == SILENCE_DEAD ? "refuses connections"
                                     : "does not answer";
}

const char *console__silence_cause(enum console__silence silence)
{
    static const char *const causes[] = {
        [SILENCE_UNEXPLAINED] = "has just failed, hangs, or is overloaded",
        [SILENCE_SLOW] = "runs and accepts connections, but is overloaded, paused or hangs",
        [SILENCE_DEAD] = "has stopped, unless a firewall rejects the connections",
        [SILENCE_UNREACHABLE] = "cannot be reached from here, so its host is off or cut off",
    };

    return causes[silence];
}

const char *console__silent_masters(struct console_cell *cell, struct base_arena *arena)
{
    char *rest = base_arena_strdup(arena, cell->masters);
    struct probe *probes = NULL;
    size_t count = 0;
    const char *text = "";

    for (const char *address; (address = strsep(&rest, ",")) && *address; count++) {
        BASE_GROW(arena, probes, count);
        probes[count] = probe_of(cell->env, address, count);
    }
    probes_run(cell->env, probes, count, arena);
    for (size_t i = 0; i < count; i++)
        if (!probes[i].answers && probes[i].silence != SILENCE_UNEXPLAINED)
            text = base_arena_printf(arena, "%s; the clustermaster at %s %s", text,
                                     probes[i].dial.address,
                                     console__silence_cause(probes[i].silence));
    return text;
}
