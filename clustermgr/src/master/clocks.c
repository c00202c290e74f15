/* clocks.c: the leader hears the machines' clocks, decides the cluster's time (cluster_time.h), and
 * tells it to all who ask. It stores the trusted time in the name /CELL/clock, as decimal
 * microseconds, so that the next start of the cluster can tell how long the gap was.
 * In a fleet with zones, each other zone counts as one more machine. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/clock.h"
#include "chassis/leader.h"
#include "chassis/tick.h"
#include "chassis/trouble.h"
#include "roster.h"

enum {
    TICK_MS = 500,
    SOON_MS = 100,
    ZONE_CALL_MS = 1000,
    ASK_EVERY_MS = 2000,
    ASK_MS_A_MACHINE = 20, /* in a large cluster, so that the leader gets few calls */
    HEARD_FOR_ASKS = 3,
    STORE_EVERY_S = 300,
    NAMED_MAX = 5,
};

static const int64_t YEAR_9999_US = 253402300799000000;
static const char WRONG[] = "a machine's clock is wrong",
                  WAITING[] = "time-based deletions are paused";

static uint32_t ask_every_ms(const struct clu_master *master)
{
    return (uint32_t)MAX(ASK_EVERY_MS, master->state->machine_count * ASK_MS_A_MACHINE);
}

static bool is_heard(const struct clu_master *master, const struct clu_clock *clock)
{
    ch_time lasts = ask_every_ms(master) * CH_MS * HEARD_FOR_ASKS;

    return clock->heard_at && ch_now(master->env) - clock->heard_at < lasts;
}

static const char *clock_name(const struct clu_master *master, struct base_arena *arena)
{
    return base_arena_printf(arena, "/%s/clock", master->cell);
}

/* 0: none. */
static int64_t stored_us(const struct clu_master *master, struct base_arena *arena)
{
    const struct clu_node *node = clu__node_find(master->state, clock_name(master, arena));
    int64_t us = node ? strtoll(base_bytes_cstr(arena, base_buf_bytes(&node->value)), NULL, 10) : 0;

    return us > 0 && us <= YEAR_9999_US ? us : 0;
}

static void decide(struct clu_master *master)
{
    struct base_arena arena = { 0 };
    struct clu_machine *machine;
    int64_t boot_us = ch_boot_us(master->env), stored = stored_us(master, &arena);
    size_t machines = master->state->machine_count, voters;
    size_t zones = *master->config->credentials ? clu__roster(master)->other_count : 0;
    struct clu_clocks in = { .clocks =
                                 BASE_NEW_ARRAY(&arena, int64_t, machines + 1 + CON_MEMBERS_MAX),
                             .carried = BASE_NEW_ARRAY(&arena, int64_t, machines + 1),
                             .stored = stored ? stored - boot_us : 0 };

    if (master->clocks.term != master->term)
        master->clocks = (struct clu_timekeeper){ .term = master->term, .since_us = boot_us };
    in.leading_us = boot_us - master->clocks.since_us;
    /* In a new cluster, the clustermasters' machines count before their agents have reported. */
    clu__masters(master, &arena, &voters);
    in.machines = MAX(MAX(machines, voters), 1) + zones;
    RB_FOREACH(machine, clu_machines, &master->state->machines)
    {
        if (!is_heard(master, &machine->clock))
            continue;
        in.clocks[in.clock_count++] = machine->clock.own_us;
        if (machine->clock.carried_us)
            in.carried[in.carried_count++] = machine->clock.carried_us;
    }
    master->clocks.median_us = clu_time_median(in.clocks, in.clock_count);
    if (in.clock_count == 0) /* the agents may be of a release that reports no clock */
        in.clocks[in.clock_count++] = ch_host_clock_us(master->env) - boot_us;
    for (size_t i = 0; i < CON_MEMBERS_MAX && in.clock_count < in.machines; i++)
        if (is_heard(master, &master->zone_clocks[i]))
            in.clocks[in.clock_count++] = master->zone_clocks[i].own_us;
    struct clu_time *time = &master->clocks.time;

    clu_time_decide(time, &in);
    if (time->time)
        ch_clock_set(master->env, time->time, time->time - time->trusted);
    if (machines == 0) /* the first agents decide anew */
        time->confirmed = false;
    base_arena_free(&arena);
}

static bool is_decided(const struct clu_master *master)
{
    return master->clocks.term == master->term && master->clocks.time.time;
}

/* False: the machine has not reported yet. */
static bool clock_hear(struct clu_master *master, const CLU_NAMES_PB(GetTimeRequest) * request,
                       struct base_arena *arena)
{
    struct clu_machine *machine =
        clu__machine_find(master->state, clu_str(arena, request->machine));
    int64_t boot_us = ch_boot_us(master->env);

    if (!machine)
        return false;
    machine->clock.heard_at = ch_now(master->env);
    machine->clock.own_us = request->clock_us - boot_us;
    machine->clock.carried_us = request->confirmed_us ? request->confirmed_us - boot_us : 0;
    if (!is_decided(master) && ask_every_ms(master) == ASK_EVERY_MS) /* else at the next tick */
        decide(master);
    return true;
}

static CH_WAITS struct base_status get_time(void *self, struct ch_call *call, const void *message,
                                            void **out)
{
    struct clu_master *master = self;
    const CLU_NAMES_PB(GetTimeRequest) *request = message;
    CLU_NAMES_PB(GetTimeReply) *reply = *out = CH_MESSAGE(
        ch_call_arena(call), CLU_NAMES_PB(GetTimeReply), strata__chassis__v1__get_time_reply);
    const struct clu_time *time = &master->clocks.time;

    if (request->machine.len > 0 && !ch_call_speaks_for(call, ch_bytes_of(request->machine)))
        return base_status_make(BASE_PERMISSION_DENIED, "a machine reports only its own clock");
    if (request->clock_us < 0 || request->clock_us > YEAR_9999_US || request->confirmed_us < 0 ||
        request->confirmed_us > YEAR_9999_US)
        return base_status_make(BASE_INVALID_ARGUMENT, "the clock is outside 1970 to 9999");
    BASE_TRY(clu__confirm(master, call));
    bool counted = request->machine.len == 0 || clock_hear(master, request, ch_call_arena(call));

    reply->again_ms = counted && is_decided(master) ? ask_every_ms(master)
                                                    : SOON_MS * ask_every_ms(master) / ASK_EVERY_MS;
    if (master->clocks.term == master->term && master->clocks.median_us)
        reply->clocks_us = ch_boot_us(master->env) + master->clocks.median_us;
    if (!is_decided(master))
        return BASE_STATUS_OK;
    reply->time_us = ch_boot_us(master->env) + time->time;
    reply->expiry_lag_us = time->time - time->trusted;
    reply->confirmed = time->confirmed;
    return BASE_STATUS_OK;
}

void clu__zone_clock_ask(struct clu_master *master, struct ch_naming *zone, struct clu_clock *clock)
{
    CLU_NAMES_PB(GetTimeRequest) request = STRATA__CHASSIS__V1__GET_TIME_REQUEST__INIT;
    struct ch_leader_options options = { .deadline = ch_in(master->env, ZONE_CALL_MS * CH_MS) };
    struct base_arena arena = { 0 };
    CLU_NAMES_PB(GetTimeReply) * reply;

    if (base_status_drop(ch_leader_call(ch_naming_masters(zone), CLU_NAMES_METHOD(GET_TIME),
                                        &request, &options, &arena, (void **)&reply)) == BASE_OK &&
        reply->clocks_us > 0 && reply->clocks_us <= YEAR_9999_US)
        *clock = (struct clu_clock){ .heard_at = ch_now(master->env),
                                     .own_us = reply->clocks_us - ch_boot_us(master->env) };
    base_arena_free(&arena);
}

void clu__clocks_serve(struct clu_master *master, struct ch_server *server)
{
    ch_clock_await(master->env);
    ch_server_handle(server, CLU_NAMES_METHOD(GET_TIME), get_time, master);
}

/* ---- what people are told ---- */

static const char *span_text(int64_t us, struct base_arena *arena)
{
    double minutes = (double)llabs(us) / 60e6;

    return minutes < 90     ? base_arena_printf(arena, "%.1f minutes", minutes)
           : minutes < 2880 ? base_arena_printf(arena, "%.1f hours", minutes / 60)
                            : base_arena_printf(arena, "%.1f days", minutes / 1440);
}

static void troubles_tell(struct clu_master *master, struct base_arena *arena)
{
    const struct clu_time *time = &master->clocks.time;
    struct clu_machine *machine;
    const char *named = "";
    size_t wrong = 0;

    RB_FOREACH(machine, clu_machines, &master->state->machines)
    {
        int64_t off = machine->clock.own_us - time->time;

        if (is_heard(master, &machine->clock) && llabs(off) > CLU_SKEW_US && wrong++ < NAMED_MAX)
            named = base_arena_printf(arena, "%s%s%s is %s %s", named, *named ? ", " : "",
                                      machine->name, span_text(off, arena),
                                      off > 0 ? "ahead" : "behind");
    }
    if (wrong)
        ch_trouble_ahead(master->env, WRONG,
                         "%s%s. Strata uses the other machines' time there; check NTP", named,
                         wrong > NAMED_MAX ? ", and more" : "");
    else
        ch_trouble_over(master->env, WRONG);
    if (time->doubted)
        ch_trouble_ahead(
            master->env, WAITING,
            "the clock is %s past the last known time, and no majority of machines confirms "
            "that. Deletions resume in %s, so that NTP can correct the clock first",
            span_text(time->time - time->trusted, arena),
            span_text(master->clocks.since_us + time->doubted_until_us - ch_boot_us(master->env),
                      arena));
    else
        ch_trouble_over(master->env, WAITING);
}

/* A failed write is repeated at the next tick. */
static CH_WAITS void trusted_store(struct clu_master *master, struct base_arena *arena)
{
    int64_t trusted = ch_boot_us(master->env) + master->clocks.time.trusted;

    if (master->state->machine_count > 0 &&
        llabs(trusted - stored_us(master, arena)) >= STORE_EVERY_S * CLU_SECOND_US)
        base_status_drop(
            clu__name_set(master, clock_name(master, arena),
                          base_bytes_str(base_arena_printf(arena, "%" PRId64, trusted)), -1));
}

void clu__clocks_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct clu_master *master = arg;

    while (ch_sleep_until(master->env, ch_next_tick(master->env, TICK_MS * CH_MS)) == CH_TIMEOUT) {
        struct base_arena arena = { 0 };

        if (master->term > 0 && *master->state->cell_id)
            decide(master);
        if (master->term > 0 && is_decided(master)) {
            troubles_tell(master, &arena);
            trusted_store(master, &arena);
        } else {
            ch_clock_await(master->env);
            ch_trouble_over(master->env, WRONG);
            ch_trouble_over(master->env, WAITING);
        }
        base_arena_free(&arena);
    }
}
