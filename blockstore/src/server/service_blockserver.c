/* service_blockserver.c: the blockserver daemon: its flags, and the store and RPC service that they
 * configure. */
#include <stdio.h>
#include <stdlib.h>

#include "blockserver.h"
#include "services.h"
#include "chassis/usage.h"

struct config {
    char *masters, *rack;
    ch_time heartbeat;
    uint64_t journal_segment_bytes, unwritten_bytes, direct_bytes, space_reserve, copy_bytes,
        scrub_bytes;
    int64_t journal_segments, space_reserve_percent;
};

static const struct ch_config_key keys[] = {
    CH_CONFIG(config, masters, "masters", CH_CONFIG_STRING, "",
              "host:port of the blockmaster; empty: found through --names"),
    CH_CONFIG(config, rack, "rack", CH_CONFIG_STRING, "",
              "this machine's rack; empty: $STRATA_RACK, which the agent sets"),
    CH_CONFIG(config, heartbeat, "heartbeat", CH_CONFIG_DURATION, "500ms",
              "interval between heartbeats"),
    CH_CONFIG(config, journal_segment_bytes, "journal-segment-bytes", CH_CONFIG_SIZE, "16MiB",
              "size of one journal segment"),
    { "journal-segments", CH_CONFIG_INT, offsetof(struct config, journal_segments), "8",
      "number of journal segments, which are created at the first start", 3, 1000 },
    CH_CONFIG_AUTO(config, unwritten_bytes, "unwritten-bytes", CH_CONFIG_SIZE, "auto",
                   "memory for journaled bytes that are not yet in block files", 64, 1, 64),
    CH_CONFIG(config, direct_bytes, "direct-append-bytes", CH_CONFIG_SIZE, "256KiB",
              "appends of this size or more bypass the journal; 0: none"),
    CH_CONFIG(config, space_reserve, "space-reserve-bytes", CH_CONFIG_SIZE, "2GiB",
              "disk space reserved for writes that free space"),
    { "space-reserve-percent", CH_CONFIG_INT, offsetof(struct config, space_reserve_percent), "15",
      "upper limit of --space-reserve-bytes, in percent of the disk", 1, 50 },
    CH_CONFIG(config, copy_bytes, "copy-bytes-per-second", CH_CONFIG_SIZE, "64MiB",
              "rate of this server's copies for repair"),
    CH_CONFIG(config, scrub_bytes, "scrub-bytes-per-second", CH_CONFIG_SIZE, "4MiB",
              "rate of background checksum verification; 0: off"),
};

static CH_WAITS BASE_MUST_CHECK struct base_status start(const struct ch_service_start *s,
                                                         void **self)
{
    ch_usage_serves_writers(s->env);
    const struct config *config = s->config;
    char target[300];
    if (!s->common->data_dir[0])
        return base_status_make(BASE_INVALID_ARGUMENT, "--data-dir must be given");
    if (!config->masters[0] && !s->naming)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--masters or --names must say where the blockmaster is");
    if (config->journal_segment_bytes < (2 << 20))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--journal-segment-bytes must be at least 2MiB");
    if (config->copy_bytes == 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "--copy-bytes-per-second must not be 0");
    snprintf(target, sizeof target, "/%s/blockmaster", s->common->cell);
    struct blk__blockserver_options options = {
        .store = { .dir = s->common->data_dir,
                   .segment_bytes = config->journal_segment_bytes,
                   .segments = (uint32_t)config->journal_segments,
                   .unwritten_bytes_max = config->unwritten_bytes,
                   .direct_bytes = config->direct_bytes,
                   .space_reserve_bytes = config->space_reserve,
                   .space_reserve_percent = (uint32_t)config->space_reserve_percent },
        .naming = s->naming,
        .masters = config->masters[0] ? config->masters : target,
        .machine = s->common->machine,
        .rack = config->rack[0] ? config->rack : getenv("STRATA_RACK"),
        .zone = s->common->zone,
        .heartbeat = config->heartbeat,
        .copy_bytes_per_s = config->copy_bytes,
        .scrub_bytes_per_s = config->scrub_bytes,
    };
    return blk__blockserver_open(s->env, &options, s->server, (struct blk__blockserver **)self);
}

static CH_WAITS BASE_MUST_CHECK struct base_status serve(void *self)
{
    return blk__blockserver_serve(self);
}

static CH_WAITS void stop(void *self)
{
    blk__blockserver_close(self);
}

const struct ch_service_def blk__blockserver_service = {
    .name = "blockserver",
    .about = "keeps replicas of blocks on one disk",
    .config = { keys, sizeof keys / sizeof keys[0] },
    .config_size = sizeof(struct config),
    .start = start,
    .serve = serve,
    .stop = stop,
};
