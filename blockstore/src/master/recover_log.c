/* recover_log.c: see blockstore/recover.h. */
#include <sys/param.h>

#include "base/codec.h"
#include "blockstore/blockstore.h"
#include "blockstore/recover.h"
#include "consensus/recover.h"
#include "consensus/tasks.h"
#include "master_int.h"

enum { LAG_S = 10 };

static int64_t time_of(struct base_bytes command)
{
    struct base_arena arena = { 0 };
    BLK_PB(Command) * c;
    int64_t now_us = 0;
    if (base_status_drop(ch_proto_decode(&strata__blockstore__v1__command__descriptor, command,
                                         &arena, (ProtobufCMessage **)&c)) == BASE_OK)
        now_us = c->now_us;
    base_arena_free(&arena);
    return now_us;
}

/* An earlier recovery has not ended. Its bound holds for this one too. */
static bool is_recovering(const struct blk__state *state)
{
    return blk__state_path(state, BASE_BYTES_LIT(BLK_RECOVERED_PATH)) != NULL;
}

/* Builds the state that survives. *last_us: when it was last changed; 0: that is not known. */
static BASE_MUST_CHECK struct base_status replay(const struct con_survey *survey,
                                                 struct blk__state *state, int64_t *last_us)
{
    struct base_buf reply = { 0 };
    const struct blk__file *file;
    *last_us = 0;
    if (survey->snapshot_index)
        BASE_TRY(blk__state_load(state, survey->state));
    for (uint64_t id = 0; !is_recovering(state) && (file = blk__ids_from(&state->files, &id)); id++)
        *last_us = file->created_us;
    for (size_t i = 0; i < survey->entry_count; i++) {
        if (survey->entries[i].kind != CON_ENTRY_COMMAND)
            continue;
        base_buf_clear(&reply);
        blk__state_apply(state, survey->entries[i].data, &reply);
        if (!is_recovering(state))
            *last_us = time_of(survey->entries[i].data);
    }
    base_buf_free(&reply);
    return BASE_STATUS_OK;
}

static bool is_lost(const struct blk__block *block)
{
    size_t parts = 0;
    for (size_t i = 0; block->stripe && i < block->stripe->count; i++)
        parts += block->stripe->parts[i].replica_count > 0;
    return block->replica_count == 0 && (!block->stripe || parts < block->stripe->data);
}

static BASE_MUST_CHECK struct base_status foresee(const struct con_survey *survey,
                                                  const BLK_PB(BeginSalvage) * begin,
                                                  struct blk__state *state,
                                                  struct blk_recover_report *report)
{
    const struct blk__block *block;
    int64_t last_us;
    BASE_TRY(replay(survey, state, &last_us));
    size_t servers = HASH_COUNT(state->servers);
    report->last = survey->last;
    report->files = state->files.count - state->unnamed_files;
    report->blocks = state->blocks.count;
    report->safe_before_us = MAX(last_us - LAG_S * (CH_S / CH_US), 0);
    blk__state_begin_salvage(state, 0, begin);
    report->servers_lost = servers - HASH_COUNT(state->servers);
    for (uint64_t id = 0; (block = blk__ids_from(&state->blocks, &id)); id++)
        report->blocks_lost += block->file->name_count > 0 && is_lost(block);
    return BASE_STATUS_OK;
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
    command->now_us = ch_wall_us(env);
    struct base_bytes bytes = ch_proto_bytes(arena, &command->base);
    struct con_recovery how = { .self = options->self, .commands = &bytes, .command_count = 1 };
    blk__state_init(&state);
    struct base_status status = con_survey(env, dir, &survey);
    if (!base_failed(status)) {
        report->damage = survey.damage ? base_arena_strdup(arena, survey.damage) : NULL;
        status = foresee(&survey, &begin, &state, report);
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
