/* recover_log.c: see blockstore/recover.h. The state that survives becomes the snapshot of the new
 * group. */
#include <sys/param.h>

#include "base/codec.h"
#include "blockstore/blockstore.h"
#include "blockstore/recover.h"
#include "consensus/recover.h"
#include "consensus/tasks.h"
#include "master_int.h"
#include "state/replay.h"

enum { LAG_S = 10 };

/* An earlier recovery has not ended. Its bound holds for this one too. */
static bool is_recovering(const struct blk__state *state)
{
    return blk__state_path(state, BASE_BYTES_LIT(BLK_RECOVERED_PATH)) != NULL;
}

static BASE_MUST_CHECK struct base_status replay_entries(const struct con_survey *survey,
                                                         struct blk__replay *replay,
                                                         int64_t *last_us)
{
    int64_t now_us;
    for (size_t i = 0; i < survey->entry_count; i++) {
        if (survey->entries[i].kind != CON_ENTRY_COMMAND)
            continue;
        BASE_TRY(blk__replay_command(replay, survey->entries[i].data, &now_us));
        if (!is_recovering(replay->state))
            *last_us = now_us;
    }
    for (size_t i = 0; i < survey->stranded_count; i++) {
        if (i == 0 || survey->stranded[i].index != survey->stranded[i - 1].index + 1)
            blk__replay_gap(replay);
        if (survey->stranded[i].kind == CON_ENTRY_COMMAND)
            BASE_TRY(blk__replay_command(replay, survey->stranded[i].data, &now_us));
    }
    return BASE_STATUS_OK;
}

static BASE_MUST_CHECK struct base_status build_state(const struct con_survey *survey,
                                                      struct blk__state *state,
                                                      struct blk_recover_report *report)
{
    struct blk__replay replay = { state };
    const struct blk__file *file;
    int64_t last_us = 0; /* of the last change before any gap */
    if (survey->snapshot_index)
        BASE_TRY(blk__state_load(state, survey->state));
    for (uint64_t id = 0; !is_recovering(state) && (file = blk__ids_from(&state->files, &id)); id++)
        last_us = file->created_us;
    struct base_status status = replay_entries(survey, &replay, &last_us);
    blk__replay_end(&replay);
    report->has_gap = survey->damage && !survey->corrected;
    report->skipped = replay.skipped;
    report->safe_before_us = MAX(last_us - LAG_S * (CH_S / CH_US), 0);
    report->last = survey->last;
    /* Entries behind a gap are enough only if they tell which block ids are in use. */
    if (survey->stranded_count > 0 && state->next_block > 1)
        report->last = MAX(report->last, survey->stranded[survey->stranded_count - 1].index);
    return status;
}

static void make_snapshot(struct con_survey *survey, struct blk__state *state)
{
    struct base_buf snapshot = { 0 };
    blk__state_save(state, &snapshot);
    while (blk__state_save_more(state))
        continue;
    con_survey_replace(survey, base_buf_keep(&survey->arena, &snapshot));
}

static bool is_lost(const struct blk__block *block)
{
    size_t parts = 0;
    for (size_t i = 0; block->stripe && i < block->stripe->count; i++)
        parts += block->stripe->parts[i].replica_count > 0;
    return block->replica_count == 0 && (!block->stripe || parts < block->stripe->data);
}

/* NULL: the file is deleted. */
static const char *path_in_use(const struct blk__file *file)
{
    const struct blk__name *name;
    TAILQ_FOREACH(name, &file->names, of_file)
    if (!blk__path_is_kept(base_bytes(name->path, name->len)))
        return name->path;
    return NULL;
}

static void foresee(const BLK_PB(BeginSalvage) * begin, struct blk__state *state,
                    struct base_arena *arena, struct blk_recover_report *report)
{
    const struct blk__file *file;
    size_t servers = HASH_COUNT(state->servers);
    report->files = state->files.count - state->unnamed_files;
    report->blocks = state->blocks.count;
    blk__state_begin_salvage(state, 0, begin);
    report->servers_lost = servers - HASH_COUNT(state->servers);
    for (uint64_t id = 0; (file = blk__ids_from(&state->files, &id)); id++) {
        const char *path = path_in_use(file);
        size_t lost = 0;
        for (size_t i = 0; path && report->servers_lost && i < file->block_count; i++)
            lost += is_lost(file->blocks[i]);
        if (lost == 0)
            continue;
        report->blocks_lost += lost;
        BASE_GROW(arena, report->incomplete, report->incomplete_count);
        report->incomplete[report->incomplete_count++] =
            (struct blk_incomplete_file){ base_arena_strdup(arena, path), file->created_us,
                                          file->block_count, lost };
    }
}

struct base_status blk_master_recover(struct ch_env *env, const struct blk_recover_options *options,
                                      struct base_arena *arena, struct blk_recover_report *report)
{
    const char *dir = base_arena_printf(arena, "%s/log", options->dir);
    BLK_PB(BeginSalvage) begin = STRATA__BLOCKSTORE__V1__BEGIN_SALVAGE__INIT;
    BLK_PB(Command) *command = BLK_COMMAND(BEGIN_SALVAGE, begin_salvage, &begin);
    struct con_survey survey;
    struct blk__state state;
    *report = (struct blk_recover_report){ 0 };
    begin.survivors = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, options->survivor_count);
    for (size_t i = 0; i < options->survivor_count; i++)
        begin.survivors[begin.n_survivors++] = ch_data_str(options->survivors[i]);
    begin.keep_files = true;
    command->now_us = ch_wall_us(env);
    struct base_bytes bytes = ch_proto_bytes(arena, &command->base);
    struct con_recovery how = { .self = options->self, .commands = &bytes, .command_count = 1 };
    blk__state_init(&state);
    struct base_status status = con_survey(env, options->source ? options->source : dir, &survey);
    if (!base_failed(status)) {
        report->damage = survey.damage ? base_arena_strdup(arena, survey.damage) : NULL;
        status = build_state(&survey, &state, report);
    }
    if (!base_failed(status)) {
        make_snapshot(&survey, &state);
        foresee(&begin, &state, arena, report);
    }
    blk__state_free(&state);
    if (!base_failed(status) && !options->dry_run)
        status = con_recover(env, dir, &survey, &how, NULL);
    /* The task must not wait for a founder, or found a second group. */
    if (!base_failed(status) && !options->dry_run && options->self)
        status = con_tasks_founded(env, options->dir);
    con_survey_free(&survey);
    return base_status_wrap(status, "recover the blockmaster in %s", options->dir);
}
