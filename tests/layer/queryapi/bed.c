/* bed.c: see bed.h. */
#include "bed.h"

#include <stdlib.h>

#include "base/codec.h"
#include "names_double.h"
#include "txlayer/ended.h"

#define NAMES "10.0.0.9:7000"

static struct bed *starting; /* the start function has no other way to hand the server out */

static CH_WAITS struct base_status start(const struct ch_service_start *start, void **self)
{
    struct base_status status = qry_service.start(start, self);
    starting->server = *self;
    return status;
}

static int64_t clock_us(void *arg)
{
    return ch_wall_us(((struct bed *)arg)->env);
}

struct body {
    struct bed *t;
    void (*run)(struct bed *t) CH_WAITS_SLOT;
};

/* A server listens after a round trip to the names, in which it asks for the time. */
static CH_WAITS void await_listening(struct bed *t)
{
    (void)ch_sleep_until(t->env, ch_in(t->env, 20 * CH_MS));
}

static void connect_and_run(void *arg)
{
    CH_FIBER_ENTRY();
    struct body *body = arg;
    struct ch_client_options options = { 0 };
    body->t->client = body->t->first = ch_client_new(body->t->env, "10.0.0.1:8086", &options);
    await_listening(body->t);
    body->run(body->t);
    ch_client_free(body->t->first);
    if (body->t->second)
        ch_client_free(body->t->second);
}

void bed_run(uint32_t level, void (*run)(struct bed *t))
{
    CH_FIBER_ENTRY();
    struct bed *t = calloc(1, sizeof(*t));
    struct body body = { t };
    body.run = run;
    starting = t;
    t->sim = ch_sim_new(ch_sim_seed(1));
    t->node = ch_sim_node(t->sim, "query", "10.0.0.1");
    t->names = names_double_new();
    names_double_publish(t->names, "/local/queryserver/0", "10.0.0.1:8086", true);
    names_double_level(t->names, "local", level);
    names_double_node(t->names, t->sim, NAMES);
    t->env = ch_sim_tester_env(t->sim);
    ch_cell_level_learn(t->env, base_bytes_str(base_arena_printf(&t->arena, "%u", level)));
    double_init(&t->store);
    t->store.seed = ch_sim_seed(1);
    t->store.clock_us = clock_us;
    t->store.clock_arg = t;
    t->def = qry_service;
    t->def.start = start;
    char *argv[] = { "queryserver",
                     "--listen=10.0.0.1:8086",
                     "--admin=",
                     "--names=" NAMES,
                     "--log-level=warn",
                     "--task=queryserver/0",
                     (char *)double_flag(&t->store, t->flag) };
    memcpy(t->argv, argv, sizeof(argv));
    t->args = (struct ch_service_args){ &t->def, BED_ARGS, t->argv };
    ch_sim_start(t->node, ch_service_main, &t->args);
    ch_sim_do(t->sim, connect_and_run, &body, 10000000 * CH_S);
    ch_sim_free(t->sim);
    names_double_free(t->names);
    double_free(&t->store);
    base_arena_free(&t->arena);
    free(t);
}

void bed_restart(struct bed *t)
{
    ch_sim_kill(t->node);
    ch_sim_start(t->node, ch_service_main, &t->args);
    await_listening(t);
}

void bed_second(struct bed *t)
{
    struct ch_client_options options = { 0 };
    memcpy(t->argv2, t->argv, sizeof(t->argv2));
    t->argv2[1] = "--listen=10.0.0.2:8086";
    t->argv2[5] = "--task=queryserver/1";
    t->args2 = (struct ch_service_args){ &qry_service, BED_ARGS, t->argv2 };
    names_double_publish(t->names, "/local/queryserver/1", "10.0.0.2:8086", true);
    t->node2 = ch_sim_node(t->sim, "query 2", "10.0.0.2");
    ch_sim_start(t->node2, ch_service_main, &t->args2);
    t->second = ch_client_new(t->env, "10.0.0.2:8086", &options);
    await_listening(t);
}

struct txn_page bed_rows(struct bed *t, struct txn_client *txn, const char *database,
                         const char *from, const char *to)
{
    struct txn_scan scan = { .start = base_bytes_str(from), .end = base_bytes_str(to) };
    struct txn_page all = { 0 };
    for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
        OK(txn_scan(txn, database, all.read_at, &scan, CH_NEVER, &t->arena, &page));
        all.read_at = page.read_at;
        for (size_t i = 0; i < page.count; i++) {
            BASE_GROW(&t->arena, all.rows, all.count);
            all.rows[all.count++] = page.rows[i];
        }
    }
    return all;
}

void bed_drop_ended(struct bed *t, const char *database)
{
    /* A client without generations sees the keys as they are stored. */
    const struct txn_client_options options = { .target = strchr(t->flag, '=') + 1 };
    struct txn_client *txn = txn_client_new(t->env, &options);
    const struct txn_key key = txn_ended_key();
    struct txn_value ended;
    struct txn_scan scan = { .keys_only = true };
    OK(txn_get(txn, database, 0, &key, 1, CH_NEVER, &t->arena, &ended, NULL));
    while (ended.found && base_take_lenbytes(&ended.value, &scan.start) &&
           base_take_lenbytes(&ended.value, &scan.end))
        for (struct txn_page page = { .more = true }; page.more; txn_scan_advance(&scan, &page)) {
            OK(txn_scan(txn, database, 0, &scan, CH_NEVER, &t->arena, &page));
            struct txn_write *deletes = BASE_NEW_ARRAY(&t->arena, struct txn_write, page.count);
            for (size_t i = 0; i < page.count; i++)
                deletes[i] = (struct txn_write){ .key.key = page.rows[i].key, .is_delete = true };
            const struct qry_database d = { .env = t->env,
                                            .txn = txn,
                                            .name = database,
                                            .deadline = CH_NEVER,
                                            .arena = &t->arena };
            if (page.count)
                OK(qry_database_write(d, (struct txn_commit){ 0 }, deletes, page.count));
        }
    txn_client_free(txn);
}
