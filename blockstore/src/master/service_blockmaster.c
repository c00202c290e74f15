/* service_blockmaster.c: the blockmaster daemon: its flags, and the master that they configure. The
 * master is alone or a member of a group. It finds the others by name in a cell, and by --members
 * without one. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "consensus/tasks.h"
#include "master.h"
#include "services.h"

struct config {
    uint64_t block_bytes, coded_bytes_min;
    ch_time dead_after, trash_keep, trash_keep_lagging, repair_every, cold_after;
    int64_t copies_max;
    uint64_t balance_bytes, snapshot_bytes;
    char *members;
    bool found, one_machine;
};

struct service {
    struct con_node *node; /* NULL: a master alone, for good */
    struct blk__master *master;
};

static const struct ch_config_key keys[] = {
    CH_CONFIG(config, block_bytes, "block-bytes", CH_CONFIG_SIZE, "64MiB",
              "size at which a writer starts a new block"),
    CH_CONFIG(config, dead_after, "dead-after", CH_CONFIG_DURATION, "10s",
              "silence after which a blockserver counts as dead"),
    CH_CONFIG(config, trash_keep, "trash-keep", CH_CONFIG_DURATION, "60s",
              "how long the blocks of a deleted file are kept; 10 s if a disk is nearly full and "
              "no machine lags"),
    CH_CONFIG(config, trash_keep_lagging, "trash-keep-lagging", CH_CONFIG_DURATION, "168h",
              "longest time that the blocks of a deleted file are kept while a machine is down or "
              "lags, if the disks have room"),
    CH_CONFIG(config, repair_every, "repair-every", CH_CONFIG_DURATION, "1s",
              "interval between checks for dead and unbalanced servers"),
    { "copies-max", CH_CONFIG_INT, offsetof(struct config, copies_max), "2000",
      "most replicas that repair copies at once in the cluster; one blockserver takes two at a "
      "time",
      1, 4000 },
    CH_CONFIG(config, balance_bytes, "balance-bytes-per-second", CH_CONFIG_SIZE, "32MiB",
              "rate of rebalancing to or from one server; 0: off"),
    CH_CONFIG_LIVE(config, cold_after, "cold-after", CH_CONFIG_DURATION, "24h",
                   "age at which a sealed file is Reed-Solomon coded, in a cluster of five or more "
                   "machines; 0s: never"),
    CH_CONFIG(config, coded_bytes_min, "coded-bytes-min", CH_CONFIG_SIZE, "1MiB",
              "size of the smallest block that is Reed-Solomon coded"),
    CH_CONFIG(config, snapshot_bytes, "snapshot-bytes", CH_CONFIG_SIZE, "8MiB",
              "size of the Raft log at which a snapshot is saved"),
    CH_CONFIG(config, members, "members", CH_CONFIG_STRING, "",
              "without --names: all blockmasters as host:port,...; empty: this is the only "
              "blockmaster, and no other can join"),
    CH_CONFIG(config, one_machine, "one-machine", CH_CONFIG_BOOL, "false",
              "keep one replica of each block until a second machine joins, then three"),
    CH_CONFIG(config, found, "found", CH_CONFIG_BOOL, "false",
              "with --members: create the Raft group if no member knows of one"),
};

/* The group as --members gives it: addresses. */
static void group_of_addresses(struct con_tasks *group, const struct ch_service_start *s,
                               const struct config *config)
{
    char *at = base_arena_strdup(&group->arena, config->members), *item;
    group->self = s->common->listen;
    group->found = config->found;
    while ((item = strsep(&at, ",")) && group->peer_count < CON_MEMBERS_MAX)
        if (*item)
            group->peers[group->peer_count++] = item;
}

static CH_WAITS BASE_MUST_CHECK struct base_status start(const struct ch_service_start *s,
                                                         void **self)
{
    const struct config *config = s->config;
    char dir[PATH_MAX];
    if (!s->common->data_dir[0])
        return base_status_make(BASE_INVALID_ARGUMENT, "--data-dir must be given");
    if (config->block_bytes < 64 * 1024)
        return base_status_make(BASE_INVALID_ARGUMENT, "--block-bytes must be at least 64KiB");
    snprintf(dir, sizeof dir, "%s/log", s->common->data_dir);
    struct blk__master_options options = { .dir = dir,
                                           .block_bytes = config->block_bytes,
                                           .dead_after = config->dead_after,
                                           .trash_keep = config->trash_keep,
                                           .trash_keep_lagging = config->trash_keep_lagging,
                                           .repair_every = config->repair_every,
                                           .copies_max = (uint32_t)config->copies_max,
                                           .balance_bytes_per_s = config->balance_bytes,
                                           .cold_after = &config->cold_after,
                                           .coded_bytes_min = config->coded_bytes_min,
                                           .one_machine = config->one_machine,
                                           .snapshot_bytes_min = config->snapshot_bytes };
    struct base_status status = ch_dir_make_durable(s->env, s->common->data_dir);
    if (!base_failed(status))
        status = ch_dir_make_durable(s->env, dir);
    struct service *service = base_calloc(1, sizeof *service);
    struct con_tasks group = { .self = "" };
    if (base_failed(status))
        goto out;
    if (config->members[0])
        group_of_addresses(&group, s, config);
    else if (s->naming && s->common->task[0])
        status = con_tasks_find(s->env, s->naming, s->common->cell, s->common->task, NULL,
                                s->common->data_dir, &group);
    if (!base_failed(status) && group.self[0])
        status = con_node_new(s->env, s->server, s->naming, &service->node);
    if (base_failed(status))
        goto out;
    options.node = service->node;
    options.self = group.self;
    options.peers = group.peers;
    /* On one machine no other member runs, so the founder need not wait for their answers. */
    options.peer_count =
        config->one_machine && group.found && !config->members[0] ? 0 : group.peer_count;
    options.found = group.found;
    options.naming = s->naming;
    options.cell = s->common->cell;
    options.founder_dir = s->naming && !config->members[0] ? s->common->data_dir : NULL;
    status = blk__master_open(s->env, &options, s->server, &service->master);
    if (base_failed(status) && service->node)
        con_node_free(service->node);
out:
    con_tasks_free(&group);
    if (base_failed(status))
        free(service);
    else
        *self = service;
    return status;
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve(void *self)
{
    return blk__master_serve(((struct service *)self)->master);
}

static CH_WAITS void retire(void *self)
{
    blk__master_retire(((struct service *)self)->master);
}

static CH_WAITS void stop(void *self)
{
    struct service *service = self;
    blk__master_close(service->master);
    if (service->node)
        con_node_free(service->node);
    free(service);
}

const struct ch_service_def blk__blockmaster_service = {
    .name = "blockmaster",
    .about = "knows the files of the blockstore, their blocks and where the replicas are",
    .config = { keys, sizeof keys / sizeof keys[0] },
    .config_size = sizeof(struct config),
    .start = start,
    .serve = serve,
    .retire = retire,
    .stop = stop,
};
