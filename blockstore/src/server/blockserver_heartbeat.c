/* blockserver_heartbeat.c: tells the master that this server lives and which replicas it holds, and
 * carries out the orders in the answer.
 *
 * Invariants:
 * 1. A change counts as reported once the master has answered. After a heartbeat without an answer
 *    the next one reports everything.
 * 2. The server removes a replica only on the master's order, and only the block and generation
 *    that the order names.
 * 3. When the disk has failed, the master hears it, and the process ends. The next one begins with
 *    what is still there. If that is nothing, it has a new id, and repair makes the copies anew. */
#include <stdlib.h>

#include "blockserver_int.h"
#include "chassis/service.h"
#include "chassis/tick.h"

enum { CALL_MS_MIN = 1000, ORDERS_AT_ONCE = 64 };

static BLK_PB(ReplicaReport) *
    report_of(struct base_arena *arena, const struct blk__replica_info *info)
{
    BLK_PB(ReplicaReport) *report = BLK_NEW(arena, ReplicaReport, replica_report);
    report->block = info->block;
    report->length = info->length;
    report->generation = info->generation;
    report->sealed = info->sealed;
    report->bad = info->bad;
    report->short_of = info->short_of;
    return report;
}

CH_WAITS static BLK_PB(HeartbeatRequest) *
    build(struct blk__blockserver *self, struct base_arena *arena, bool full, bool slow)
{
    BLK_PB(HeartbeatRequest) *request = BLK_NEW(arena, HeartbeatRequest, heartbeat_request);
    struct blk__store_space space;
    blk__store_space(self->store, &space);
    const char *address = ch_server_address(self->server), *colon = strrchr(address, ':');
    request->server = self->id;
    request->address = ch_data_str(address);
    request->machine = ch_data_str(self->options.machine);
    if (!self->options.machine[0])
        request->machine =
            ch_data_of(base_bytes(address, colon ? (size_t)(colon - address) : strlen(address)));
    request->rack = ch_data_str(self->options.rack);
    request->zone = ch_data_str(self->options.zone);
    request->bytes_total = space.total;
    request->bytes_free = space.available;
    request->bytes_reserve = space.reserve;
    request->disk_failed = space.failed || blk__store_stuck(self->store);
    request->streams = self->streams;
    request->full = full;
    struct blk__replica_info *infos;
    uint64_t *gone;
    size_t count, gone_count;
    bool more;
    blk__store_report(self->store, slow ? BLK_REPORT_SLOW : BLK_REPORT_MAX, arena, &infos, &count,
                      &gone, &gone_count, &more);
    request->replicas = BASE_NEW_ARRAY(arena, BLK_PB(ReplicaReport) *, count);
    for (size_t i = 0; i < count; i++)
        request->replicas[request->n_replicas++] = report_of(arena, &infos[i]);
    request->gone = gone;
    request->n_gone = gone_count;
    request->more = more;
    return request;
}

/* ---- orders ---- */

struct order {
    struct blk__blockserver *self;
    bool remove; /* else seal */
    uint64_t block, length, generation;
};
struct orders {
    struct blk__blockserver *self;
    size_t count;
    struct order all[];
};

static void order_main(void *arg)
{
    CH_FIBER_ENTRY();
    const struct order *order = arg;
    struct blk__store *store = order->self->store;
    struct base_status status = order->remove
                                    ? blk__store_remove(store, order->block, order->generation)
                                    : blk__store_seal(store, order->block, order->length);
    if (base_failed(status))
        ch_info(order->self->env, "%s: %s", order->remove ? "remove" : "seal",
                base_status_text(&status));
    base_status_free(&status);
}

/* Carries out many orders at once, so that their records share the journal's syncs. */
static void orders_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct orders *orders = arg;
    for (size_t i = 0; i < orders->count && !ch_cancelled();) {
        struct ch_gather gather;
        ch_gather_init(&gather, "orders");
        for (size_t n = 0; n < ORDERS_AT_ONCE && i < orders->count; n++)
            ch_gather_add(&gather, order_main, &orders->all[i++]);
        ch_gather_wait(&gather);
    }
    orders->self->obeying = false;
    blk__heartbeat_soon(orders->self);
    free(orders);
}

/* Orders run on a fiber of their own, because a slow disk must not delay the next heartbeat. */
static CH_WAITS void obey(struct blk__blockserver *self, const BLK_PB(HeartbeatReply) * reply)
{
    blk__store_doubt_limit(self->store, reply->next_block);
    blk__store_open_from(self->store, reply->open_from);
    size_t count = reply->n_seal + reply->n_remove;
    if (count == 0 || self->obeying) /* the master repeats orders until it sees them done */
        return;
    struct orders *orders = base_malloc(sizeof *orders + count * sizeof orders->all[0]);
    *orders = (struct orders){ .self = self };
    for (size_t i = 0; i < reply->n_seal; i++)
        orders->all[orders->count++] = (struct order){ .self = self,
                                                       .block = reply->seal[i]->block,
                                                       .length = reply->seal[i]->length };
    for (size_t i = 0; i < reply->n_remove; i++)
        orders->all[orders->count++] = (struct order){ .self = self,
                                                       .remove = true,
                                                       .block = reply->remove[i]->block,
                                                       .generation = reply->remove[i]->generation };
    self->obeying = true;
    struct base_status status = ch_gate_spawn(&self->gate, "orders", orders_main, orders);
    if (base_failed(status)) {
        self->obeying = false;
        free(orders);
        base_status_free(&status);
    }
}

/* Ends the appends to blocks that are to go on elsewhere. */
static void end_appends(struct blk__blockserver *self, const BLK_PB(HeartbeatReply) * reply)
{
    struct blk__appender *appender;
    LIST_FOREACH(appender, &self->appenders, entry)
    {
        for (size_t i = 0; i < reply->n_end; i++)
            appender->leave |= appender->block == reply->end[i];
        if (appender->leave)
            ch_cond_broadcast(&appender->changed);
    }
}

/* ---- reports ---- */

/* Sends one report, in as many calls as it takes. */
static CH_WAITS BASE_MUST_CHECK struct base_status beat(struct blk__blockserver *self)
{
    bool full = self->report_all, slow = full, more = true;
    struct base_status status = BASE_STATUS_OK;
    self->report_all = false;
    if (full)
        blk__store_report_all(self->store);
    for (uint32_t part = 1; more && !base_failed(status); part++) {
        struct base_arena arena = { 0 };
        BLK_PB(HeartbeatRequest) *request = build(self, &arena, full, slow);
        request->part = full ? part : 0;
        ch_time patience = 2 * self->options.heartbeat > CALL_MS_MIN * CH_MS
                               ? 2 * self->options.heartbeat
                               : CALL_MS_MIN * CH_MS;
        struct ch_leader_options options = { .deadline = ch_in(self->env, patience) };
        void *reply;
        more = request->more;
        status =
            ch_leader_call(self->master, BLK_MASTER(HEARTBEAT), request, &options, &arena, &reply);
        if (!base_failed(status)) {
            const BLK_PB(HeartbeatReply) *answer = reply;
            self->report_all = self->report_all || answer->want_full;
            end_appends(self, answer);
            obey(self, answer);
            slow = answer->slow_down;
            if (slow) /* if it is cancelled, the next call says so */
                (void)!ch_sleep_until(self->env, ch_in(self->env, self->options.heartbeat));
        }
        base_arena_free(&arena);
    }
    if (base_failed(status))
        self->report_all = true;
    return status;
}

void blk__heartbeat_soon(struct blk__blockserver *self)
{
    self->soon = true;
    ch_cond_signal(&self->heartbeat_soon);
}

void blk__heartbeat_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__blockserver *self = arg;
    bool serving = false;
    while (!ch_cancelled()) {
        ch_time next = ch_next_tick(self->env, self->options.heartbeat);
        self->soon = false;
        bool good = !blk__store_failed(self->store);
        struct base_status status = beat(self);
        if (base_failed(status) && !ch_cancelled())
            ch_info(self->env, "heartbeat: %s", base_status_text(&status));
        if (good != serving)
            ch_server_set_serving(self->server, good);
        serving = good;
        bool again = !base_failed(status) && self->report_all;
        base_status_free(&status);
        if (!good) {
            ch_service_fail(self->env, blk__store_check(self->store));
            return;
        }
        /* Soon is a twentieth of the interval, so that many changes at once are still one
         * message. */
        while (!again && !ch_cancelled() && ch_now(self->env) < next) {
            if (self->soon && next > ch_in(self->env, self->options.heartbeat / 20))
                next = ch_in(self->env, self->options.heartbeat / 20);
            if (ch_cond_wait(&self->heartbeat_soon, next) == CH_CANCELLED)
                break;
        }
    }
}
