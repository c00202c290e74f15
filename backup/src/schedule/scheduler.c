/* scheduler.c: the daemon that makes a cell's scheduled backups (backup/schedule.h).
 *
 * A try makes a backup, reads it back, and only then deletes the expired ones. All state is in the
 * cell's names, so the task may move. Two schedulers at once do no harm: the target's leases keep
 * their backups and deletions apart. A change of the schedule restarts the task. */
#include <stdlib.h>

#include "backup/backup.h"
#include "backup/schedule.h"
#include "chassis/event.h"
#include "chassis/metrics.h"
#include "chassis/service.h"
#include "chassis/trouble.h"

enum {
    NAMES_S = 30,
    LOOK_S = 600, /* the longest sleep, because the wall clock may be set meanwhile */
    FAILED_S = 5,
    REPLACED_S = 5,
    REASON_MAX = 600,
};
static const char SCHEDULING[] = "scheduling backups";

struct scheduler {
    struct ch_env *env;
    const struct ch_service_config *common;
    struct ch_naming *naming;
    struct ch_gate gate;
    struct ch_gauge *good, *failures, *copied, *checked;
    struct base_arena arena; /* of one turn, like the plan */
    struct bak_plan plan;
    uint64_t schedule_id; /* of the last turn */
};

static int64_t now_s(const struct scheduler *s)
{
    return ch_wall_us(s->env) / 1000000;
}

static const char *text_of(struct scheduler *s, ProtobufCBinaryData data)
{
    return base_bytes_cstr(&s->arena, ch_bytes_of(data));
}

/* ---- the cell's names ---- */

static CH_WAITS struct base_status value_of(struct scheduler *s, const char *path,
                                            struct base_bytes *value)
{
    struct ch_name_entry entry;
    struct base_status status =
        ch_name_get(s->naming, path, ch_in(s->env, NAMES_S * CH_S), &s->arena, &entry);
    *value = base_failed(status) ? BASE_BYTES_EMPTY : entry.value;
    return base_status_unless(status, BASE_NOT_FOUND);
}

static CH_WAITS struct base_status load_plan(struct scheduler *s)
{
    struct base_bytes schedule, record;
    const char *cell = s->common->cell;
    BASE_TRY(value_of(s, base_arena_printf(&s->arena, BAK_SCHEDULE_NAME, cell), &schedule));
    BASE_TRY(value_of(s, base_arena_printf(&s->arena, BAK_RECORD_NAME, cell), &record));
    return bak_plan_decode(schedule, record, &s->arena, &s->plan);
}

static CH_WAITS struct base_status save_record(struct scheduler *s)
{
    return ch_name_set(s->naming, base_arena_printf(&s->arena, BAK_RECORD_NAME, s->common->cell),
                       ch_proto_bytes(&s->arena, &s->plan.record->base), CH_NAME_ANY, false,
                       ch_in(s->env, NAMES_S * CH_S), NULL);
}

/* ---- one try ---- */

/* A path may mean another disk than last time: the task has moved, or a mount is missing. Backups
 * that went there in silence would be found by nobody. */
static CH_WAITS struct base_status check_folder(struct scheduler *s, struct bak_store *store)
{
    const bak_record *record = s->plan.record;
    char **names;
    size_t count;
    if (s->plan.schedule->s3 || !record->good.len)
        return BASE_STATUS_OK;
    BASE_TRY(bak_list(store, &s->arena, &names, &count));
    for (size_t i = 0; i < count; i++)
        if (base_bytes_cmp(base_bytes_str(names[i]), ch_bytes_of(record->good)) >= 0)
            return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "%s lacks the last good backup, which %s wrote there. Mount the same "
                            "folder, or set the schedule again, perhaps with --machine",
                            text_of(s, s->plan.schedule->target), text_of(s, record->good_machine));
}

static CH_WAITS struct base_status expire(struct scheduler *s, struct bak_store *store,
                                          const char *good)
{
    const bak_schedule *schedule = s->plan.schedule;
    char **names;
    size_t count, own = 0;
    bool kept;
    BASE_TRY(bak_list(store, &s->arena, &names, &count));
    int64_t *begun_s = BASE_NEW_ARRAY(&s->arena, int64_t, count);
    for (size_t i = 0; i < count && strcmp(names[i], good) <= 0; i++) {
        struct base_arena arena = { 0 };
        bak_manifest *manifest;
        struct base_status status = bak_manifest_read(store, names[i], &arena, &manifest);
        if (!base_failed(status) && manifest->schedule.len &&
            base_bytes_eq(ch_bytes_of(manifest->schedule), ch_bytes_of(schedule->owner))) {
            begun_s[own] = manifest->begun_us / 1000000;
            names[own++] = names[i];
        }
        base_arena_free(&arena);
        BASE_TRY(status);
    }
    for (size_t i = 0, expired = bak_expired(schedule, begun_s, own); i < expired; i++) {
        BASE_TRY(bak_delete(store, names[i], &kept));
        ch_info(s->env, "backup %s has expired", names[i]);
    }
    return BASE_STATUS_OK;
}

static void progress_show(void *gauge, const struct bak_progress *progress)
{
    ((struct ch_gauge *)gauge)->value = (int64_t)progress->bytes;
}

static CH_WAITS struct base_status back_up(struct scheduler *s, struct bak_store *store)
{
    bak_record *record = s->plan.record;
    struct bak_options options = { .schedule = text_of(s, s->plan.schedule->owner),
                                   .rate = s->plan.schedule->rate,
                                   .tell = progress_show,
                                   .self = s->copied };
    struct bak_cell cell;
    const char *name;
    BASE_TRY(check_folder(s, store));
    bak_cell_open(&cell, s->env, s->naming, s->common->cell);
    struct base_status status = bak_create(store, &cell, &options, &s->arena, &name);
    bak_cell_close(&cell);
    BASE_TRY(status);
    options.self = s->checked;
    BASE_TRY(bak_verify(store, name, &options)); /* also the chunks that earlier backups wrote */
    ch_event(s->env, CH_LOG_INFO, "backup %s is good", name);
    record->good = ch_data_str(name);
    record->good_bytes = (uint64_t)s->copied->value;
    record->good_s = record->tried_s;
    record->good_machine = ch_data_str(s->common->machine);
    BASE_TRY(save_record(s));
    return base_status_wrap(expire(s, store, name), "the backup is good, but old ones stay");
}

/* Takes `outcome`. */
static CH_WAITS struct base_status end_try(struct scheduler *s, struct base_status outcome)
{
    bak_record *record = s->plan.record;
    s->copied->value = s->checked->value = 0;
    record->running = false;
    record->failures = base_failed(outcome) ? record->failures + 1 : 0;
    record->failure = ch_data_str("");
    if (base_failed(outcome)) {
        const char *reason =
            base_bytes_show(&s->arena, base_bytes_str(base_status_text(&outcome)), REASON_MAX);
        ch_event(s->env, CH_LOG_WARN, "a backup failed: %s", reason);
        record->failure = ch_data_str(reason);
        record->tried_s = now_s(s);
    }
    base_status_free(&outcome);
    return save_record(s);
}

static CH_WAITS struct base_status try_once(struct scheduler *s)
{
    const bak_schedule *schedule = s->plan.schedule;
    struct bak_store *store = NULL;
    s->plan.record->tried_s = now_s(s);
    s->plan.record->running = true;
    s->plan.record->extra = schedule->extra;
    BASE_TRY(save_record(s));
    struct base_status outcome =
        bak_store_open(s->env, text_of(s, schedule->target), schedule->s3, &store);
    if (!base_failed(outcome))
        outcome = back_up(s, store);
    bak_store_close(store);
    return end_try(s, base_status_wrap(outcome, "on %s", s->common->machine));
}

/* ---- life ---- */

/* Does what is due. Fails only when the names do. A backup's failure goes into the record. */
static CH_WAITS struct base_status turn(struct scheduler *s, int64_t *rest_s)
{
    BASE_TRY(load_plan(s));
    *rest_s = s->plan.schedule ? 0 : LOOK_S;
    if (!s->plan.schedule)
        return BASE_STATUS_OK;
    bool changed = s->schedule_id && s->schedule_id != s->plan.schedule->id;
    s->schedule_id = s->plan.schedule->id;
    if (changed) { /* a new task is coming, and would find this one's try broken off */
        *rest_s = REPLACED_S;
        return BASE_STATUS_OK;
    }
    s->good->value = s->plan.record->good_s;
    s->failures->value = s->plan.record->failures;
    if (s->plan.record->running)
        return end_try(s,
                       base_status_make(BASE_ABORTED, "it was interrupted; strata ps " BAK_SCHEDULER
                                                      " shows how the task ended"));
    int64_t now = now_s(s), until_due = bak_due(&s->plan, now) - now;
    if (until_due <= 0)
        return try_once(s);
    *rest_s = until_due < LOOK_S ? until_due : LOOK_S;
    return BASE_STATUS_OK;
}

static void run(void *arg)
{
    CH_FIBER_ENTRY();
    struct scheduler *s = arg;
    int64_t rest_s = 0;
    uint64_t seen = 0;
    struct ch_name_watch *schedule =
        ch_name_watch(s->naming, base_arena_printf(&s->arena, BAK_SCHEDULE_NAME, s->common->cell));
    base_arena_free(&s->arena);
    while (ch_name_watch_wait(schedule, &seen, ch_in(s->env, rest_s * CH_S)) != CH_CANCELLED &&
           !ch_cancelled()) {
        s->arena = (struct base_arena){ 0 };
        struct base_status status = turn(s, &rest_s);
        if (base_failed(status)) {
            ch_trouble(s->env, SCHEDULING, "%s", base_status_text(&status));
            rest_s = FAILED_S;
        } else {
            ch_trouble_over(s->env, SCHEDULING);
        }
        base_status_free(&status);
        base_arena_free(&s->arena);
    }
    ch_name_watch_free(schedule);
}

static CH_WAITS struct base_status start(const struct ch_service_start *how, void **self)
{
    if (!how->naming)
        return base_status_make(BASE_INVALID_ARGUMENT, "--names is missing: the schedule is there");
    struct scheduler *s = base_calloc(1, sizeof(*s));
    *s = (struct scheduler){ .env = how->env, .common = how->common, .naming = how->naming };
    s->good = ch_gauge(s->env, "strata_backup_last_good_seconds", "",
                       "when the last good backup began, since 1970");
    s->failures = ch_gauge(s->env, "strata_backup_failures", "", "tries that failed, in a row");
    static const char progress[] = "of the running backup, by step: copied, checked";
    s->copied = ch_gauge(s->env, "strata_backup_progress_bytes", "step=\"copied\"", progress);
    s->checked = ch_gauge(s->env, "strata_backup_progress_bytes", "step=\"checked\"", progress);
    ch_gate_init(&s->gate, s->env, "backup scheduler");
    *self = s;
    return ch_gate_spawn(&s->gate, "backup scheduler", run, s);
}

static CH_WAITS void stop(void *self)
{
    struct scheduler *s = self;
    ch_gate_stop(&s->gate);
    free(s);
}

const struct ch_service_def bak_scheduler_def = {
    .name = BAK_SCHEDULER,
    .about = "makes the backups that `strata backup schedule` asks for, and deletes expired ones",
    .start = start,
    .stop = stop,
};
