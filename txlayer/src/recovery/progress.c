/* progress.c: see progress.h. */
#include "progress.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/recovered.h"
#include "txlayer/plan.h"
#include "txlayer/recovery.h"

#define SHARD_PREFIX "/shard-"
enum { DECIMAL = 10, ASK_S = 5, PAUSE_MS = 50 };

const char *txn__report_name(const char *cell, uint32_t shard, struct base_arena *arena)
{
    return base_arena_printf(arena, CH_RECOVERED_NAME SHARD_PREFIX "%" PRIu32, cell, shard);
}

struct base_bytes txn__report_value(uint64_t recovery, const struct txn__replay_report *report,
                                    struct base_arena *arena)
{
    return base_bytes_str(base_arena_printf(
        arena, "%" PRIu64 " %d %" PRIu32 " %" PRIu64 " %" PRIu64 " %" PRIu64, recovery,
        (int)report->stage, report->shard_count, report->since, report->commits, report->left_out));
}

static uint64_t number_take(char **text)
{
    return strtoull(*text, text, DECIMAL);
}

/* A value that makes no sense counts as outdated, so the shard replays and replaces it. */
static struct txn__replay_report report_of(char *text, uint64_t recovery)
{
    struct txn__replay_report report = { .stage = TXN__REPLAY_SILENT };
    uint64_t answered = number_take(&text);
    uint64_t stage = number_take(&text);
    uint64_t shard_count = number_take(&text);
    if (answered != recovery || stage > TXN__REPLAY_DONE || shard_count > TXN_PLAN_SHARDS_MAX)
        return report;
    report.stage = (enum txn__replay_stage)stage;
    report.shard_count = (uint32_t)shard_count;
    report.since = number_take(&text);
    report.commits = number_take(&text);
    report.left_out = number_take(&text);
    return report;
}

void txn__progress_read(struct txn__replay_progress *progress, const char *cell,
                        const struct ch_name_entry *nodes, size_t count)
{
    struct base_arena arena = { 0 };
    const char *root = base_arena_printf(&arena, CH_RECOVERED_NAME, cell);
    const char *prefix = base_arena_printf(&arena, "%s" SHARD_PREFIX, root);
    txn__progress_free(progress);
    /* The nodes are sorted by their paths, so the recovery's own comes before the reports. */
    for (size_t i = 0; i < count; i++) {
        char *value = base_bytes_cstr(&arena, nodes[i].value);
        if (strcmp(nodes[i].path, root) == 0) {
            progress->recovery = number_take(&value);
            progress->recovered_us = number_take(&value);
            progress->reports = base_calloc(TXN_PLAN_SHARDS_MAX, sizeof(*progress->reports));
            progress->shard_count = 1;
        }
        if (!progress->reports || strncmp(nodes[i].path, prefix, strlen(prefix)) != 0)
            continue;
        uint64_t shard = strtoull(nodes[i].path + strlen(prefix), NULL, DECIMAL);
        if (shard >= TXN_PLAN_SHARDS_MAX)
            continue;
        progress->reports[shard] = report_of(value, progress->recovery);
        progress->reports[shard].version = nodes[i].version;
        progress->shard_count = MAX(progress->shard_count, progress->reports[shard].shard_count);
    }
    base_arena_free(&arena);
}

void txn__progress_free(struct txn__replay_progress *progress)
{
    free(progress->reports);
    *progress = (struct txn__replay_progress){ 0 };
}

uint32_t txn__progress_behind(const struct txn__replay_progress *progress,
                              enum txn__replay_stage stage)
{
    for (uint32_t shard = 0; shard < progress->shard_count; shard++)
        if (progress->reports[shard].stage < stage)
            return shard;
    return TXN__NO_SHARD;
}

uint64_t txn__progress_since(const struct txn__replay_progress *progress)
{
    uint64_t since = 0;
    for (uint32_t shard = 0; shard < progress->shard_count; shard++)
        since = MAX(since, progress->reports[shard].since);
    return since;
}

/* ---- for the administrator's command ---- */

static struct base_status totals_of(const struct txn__replay_progress *progress,
                                    struct txn_replayed *replayed)
{
    /* The others wait for a silent shard, so that one is the cause. */
    uint32_t behind = txn__progress_behind(progress, TXN__REPLAY_ANNOUNCED);
    if (behind == TXN__NO_SHARD)
        behind = txn__progress_behind(progress, TXN__REPLAY_DONE);
    if (behind != TXN__NO_SHARD)
        return base_status_make(BASE_UNAVAILABLE,
                                "shard %" PRIu32 " has not replayed its log into the data table "
                                "yet; strata status says why",
                                behind);
    *replayed = (struct txn_replayed){ 0 };
    for (uint32_t shard = 0; shard < progress->shard_count; shard++) {
        replayed->commits += progress->reports[shard].commits;
        replayed->left_out += progress->reports[shard].left_out;
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status totals_ask(struct ch_env *env, struct ch_naming *naming,
                                              const char *cell, struct txn_replayed *replayed)
{
    struct base_arena arena = { 0 };
    struct txn__replay_progress progress = { 0 };
    struct ch_name_entry *nodes = NULL;
    size_t count = 0;
    struct base_status status =
        ch_name_list(naming, base_arena_printf(&arena, CH_RECOVERED_NAME, cell),
                     ch_in(env, ASK_S * CH_S), &arena, &nodes, &count);
    if (!base_failed(status)) {
        txn__progress_read(&progress, cell, nodes, count);
        status = totals_of(&progress, replayed);
    }
    txn__progress_free(&progress);
    base_arena_free(&arena);
    return status;
}

struct base_status txn_replay_wait(struct ch_env *env, struct ch_naming *naming, const char *cell,
                                   ch_time deadline, struct txn_replayed *replayed)
{
    for (;;) {
        struct base_status status = totals_ask(env, naming, cell, replayed);
        if (!base_failed(status) || ch_now(env) >= deadline ||
            ch_sleep_until(env, ch_in(env, PAUSE_MS * CH_MS)) != CH_TIMEOUT)
            return status;
        base_status_free(&status);
    }
}
