/* scheduler.c: the daemon that makes a cell's scheduled backups (backup/schedule.h).
 *
 * A try makes a backup, reads it back, and only then deletes the expired ones. All state is in the
 * cell's names, so the task may move. Two schedulers at once do no harm: the target's leases keep
 * their backups and deletions apart. A change of the schedule restarts the task. */
#include <stdlib.h>

#include "backup/key.h"
#include "backup/schedule.h"
#include "chassis/clock.h"
#include "chassis/event.h"
#include "chassis/metrics.h"
#include "chassis/service.h"
#include "chassis/trouble.h"
#include "copy/rows.h"
#include "copy/work.h"
#include "expiry.h"

enum {
    NAMES_S = 30,
    LOOK_S = 600, /* the longest sleep, because the wall clock may be set meanwhile */
    FAILED_S = 5,
    REPLACED_S = 5,
    REASON_MAX = 600,
    STALL_S = 600, /* a try that takes no step for so long is reported */
    WATCH_S = 30,
};
static const char SCHEDULING[] = "scheduling backups", RUNNING[] = "the scheduled backup";

struct scheduler {
    struct ch_env *env;
    const struct ch_service_config *common;
    struct ch_naming *naming;
    struct ch_gate gate;
    struct ch_gauge *good, *failures, *copied, *checked;
    struct base_arena arena; /* of one turn, like the plan */
    struct bak_plan plan;
    uint64_t schedule_id;    /* of the last turn */
    struct bak_store *store; /* during a try, once it is open */
    const char *doing;       /* during a try: "copying", for example */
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
                            "directory, or set the schedule again, perhaps with --machine",
                            text_of(s, s->plan.schedule->target), text_of(s, record->good_machine));
}

static CH_WAITS struct base_status open_target(struct scheduler *s)
{
    const bak_schedule *schedule = s->plan.schedule;
    struct bak_key key;
    const char *warning;
    if (schedule->key)
        BASE_TRY(base_status_wrap(bak_key_parse(ch_bytes_of(schedule->key->text), &key),
                                  "the schedule's key"));
    BASE_TRY(bak_target_open(s->env, text_of(s, schedule->target), schedule->s3,
                             schedule->key ? &key : NULL, &s->arena, &s->store, &warning));
    if (warning)
        ch_event(s->env, CH_LOG_WARN, "%s", warning);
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
    s->doing = "copying";
    options.origin = (struct qry_origin){ BAK_SCHEDULER, text_of(s, s->plan.schedule->target) };
    bak_cell_open(&cell, s->env, s->naming, s->common->cell);
    struct base_status status = bak_create(store, &cell, &options, &s->arena, &name);
    bak_cell_close(&cell);
    BASE_TRY(status);
    options.self = s->checked;
    s->doing = "verifying";
    status = bak_verify(store, name, &options); /* also the chunks that earlier backups wrote */
    if (!base_failed(status))
        status = bak_check_complete(store, name);
    s->doing = "deleting expired backups";
    if (base_failed(status)) { /* such tries may go on for weeks, and each leaves a backup */
        struct base_status expiry = bak__expire(store, &s->plan, name);
        if (base_failed(expiry))
            ch_warn(s->env, "old backups stay: %s", base_status_text(&expiry));
        base_status_free(&expiry);
        return status;
    }
    ch_event(s->env, CH_LOG_INFO, "backup %s is good", name);
    record->good = ch_data_str(name);
    record->good_bytes = (uint64_t)s->copied->value;
    record->good_s = record->tried_s;
    record->good_machine = ch_data_str(s->common->machine);
    BASE_TRY(save_record(s));
    return base_status_wrap(bak__expire(store, &s->plan, name),
                            "the backup is good, but old ones stay");
}

/* Expiry follows a new backup, so a full target would stay full. Returns whether any expired. */
static CH_WAITS bool make_room(struct scheduler *s)
{
    bool freed;
    s->doing = "deleting expired backups";
    struct base_status status = bak__expire_when_full(s->store, &s->plan, &freed);
    if (base_failed(status))
        ch_warn(s->env, "old backups stay: %s", base_status_text(&status));
    base_status_free(&status);
    return freed;
}

/* Reports a try that hangs, as on a dead mount or behind another process's deletion. The record
 * shows only tries that end, and the warning about an overdue backup comes hours later. */
static void watch_try(void *arg)
{
    CH_FIBER_ENTRY();
    struct scheduler *s = arg;
    uint64_t rate = s->plan.schedule->rate, steps = 0;
    int64_t quiet_s = 0, most_s = STALL_S;
    if (rate) /* workers sleep after their chunks */
        most_s += (int64_t)((uint64_t)BAK__WORKERS * BAK__CHUNK_MAX / rate);
    while (ch_sleep_until(s->env, ch_in(s->env, WATCH_S * CH_S)) != CH_CANCELLED) {
        uint64_t now = s->store ? s->store->steps : 0;
        quiet_s = now == steps ? quiet_s + WATCH_S : 0;
        steps = now;
        if (quiet_s < most_s)
            ch_trouble_over(s->env, RUNNING);
        else
            ch_trouble(s->env, RUNNING, "it is %s, and has handled no chunk of %.*s for %d min",
                       s->doing, BASE_FMT(ch_bytes_of(s->plan.schedule->target)),
                       (int)(quiet_s / 60));
    }
    ch_trouble_over(s->env, RUNNING);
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
    struct ch_gate watching;
    s->plan.record->tried_s = now_s(s);
    s->plan.record->running = true;
    s->plan.record->extra = schedule->extra;
    BASE_TRY(save_record(s));
    s->doing = "opening the target";
    ch_gate_init(&watching, s->env, "backup watchdog");
    struct base_status outcome = ch_gate_spawn(&watching, "backup watchdog", watch_try, s);
    if (!base_failed(outcome))
        outcome = open_target(s);
    if (!base_failed(outcome))
        outcome = back_up(s, s->store);
    if (outcome.reason == BASE_REASON_NO_SPACE && s->store && make_room(s)) {
        base_status_free(&outcome);
        outcome = back_up(s, s->store);
    }
    ch_gate_stop(&watching);
    bak_store_close(s->store);
    s->store = NULL;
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
    if (now - ch_expiry_us(s->env) / 1000000 > LOOK_S) /* a try ends with deletions, which wait */
        until_due = LOOK_S;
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
            ch_trouble_because(s->env, SCHEDULING, status.reason, "%s", base_status_text(&status));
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
                       "Unix time at which the last good backup began");
    s->failures = ch_gauge(s->env, "strata_backup_failures", "", "consecutive failed backups");
    static const char progress[] = "bytes of the running backup, by step: copied, checked";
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
