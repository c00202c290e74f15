/* schedule.c: strata backup schedule sets, shows and turns off the backups that a cell makes by
 * itself (backup/schedule.h). */
#include <string.h>

#include "backup/backup.h"
#include "backup/schedule.h"
#include "backups.h"
#include "base/units.h"
#include "clustermgr/job.h"
#include "common/level.h"
#include "console/operations.h"

#define BAD(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S };

/* Not a file of jobs/, because a cell without a schedule does not run it. */
static const char job_file[] = "name: " BAK_SCHEDULER "\n"
                               "owner: backups\n"
                               "command: " BAK_SCHEDULER "\n"
                               "tasks: 1\n"
                               "resources: { cpu: 100m, memory: 512MiB }\n"
                               "after: [txserver, tabletserver]\n";

static int64_t now_s(const struct cli *cli)
{
    return ch_wall_us(cli->env) / 1000000;
}

static const char *schedule_name(struct cli *cli)
{
    return base_arena_printf(&cli->arena, BAK_SCHEDULE_NAME, cli->cell.cell);
}

/* ---- showing ---- */

static const char *when(struct cli *cli, int64_t seconds)
{
    return cli_time_text(cli, (uint64_t)seconds * 1000000);
}

static void warn(struct cli *cli, const struct bak_plan *plan)
{
    struct bak_warning warnings[BAK_WARNINGS_MAX];
    size_t count = bak_warnings(plan, now_s(cli), &cli->arena, warnings);

    for (size_t i = 0; i < count; i++)
        fprintf(cli_remarks(cli), "%s: %s\n", warnings[i].text,
                cli_one_line(&cli->arena, base_bytes_str(warnings[i].cause)));
}

static json_t *text_or_null(struct cli *cli, ProtobufCBinaryData text)
{
    return cli_json_text(text.len ? cli_str(cli, text) : NULL);
}

static json_t *schedule_json(struct cli *cli, const struct bak_plan *plan)
{
    const bak_schedule *schedule = plan->schedule;
    const bak_record *record = plan->record;
    const char *at = base_arena_printf(&cli->arena, "%02d:%02d", (int)(schedule->offset_s / HOUR_S),
                                       (int)(schedule->offset_s / 60 % 60));

    return json_pack(
        "{so so sI ss sI sb so so so ss? ss?}", "target", text_or_null(cli, schedule->target),
        "machine", text_or_null(cli, schedule->machine), "everySeconds",
        (json_int_t)schedule->every_s, "at", at, "keepSeconds", (json_int_t)schedule->keep_s,
        "encrypted", schedule->key != NULL, "keyId",
        schedule->key ? text_or_null(cli, schedule->key->id) : json_null(), "bytesPerSecond",
        schedule->rate ? json_integer((json_int_t)schedule->rate) : json_null(), "lastGood",
        text_or_null(cli, record->good), "runningSince",
        record->running ? when(cli, record->tried_s) : NULL, "next",
        record->running ? NULL : when(cli, bak_due(plan, now_s(cli))));
}

static CH_WAITS struct base_status show(struct cli *cli)
{
    struct bak_plan plan = { 0 };

    BASE_TRY(console_backup_plan(cli_observed(cli), &cli->arena, &plan));
    if (cli->json) {
        cli_json_show(
            json_pack("{so}", "schedule", plan.schedule ? schedule_json(cli, &plan) : json_null()));
        if (plan.schedule)
            warn(cli, &plan);
        return BASE_STATUS_OK;
    }
    if (!plan.schedule) {
        printf("no backups are scheduled\n");
        return BASE_STATUS_OK;
    }
    const bak_schedule *schedule = plan.schedule;
    const bak_record *record = plan.record;
    printf("target     %s\n", cli_one_line(&cli->arena, ch_bytes_of(schedule->target)));
    printf("machine    %s\n", schedule->machine.len ? cli_str(cli, schedule->machine)
                              : schedule->s3        ? "any"
                                             : "any, so all must have the same directory mounted");
    printf("every      %s, from %02d:%02d UTC\n", cli_period_text(cli, schedule->every_s),
           (int)(schedule->offset_s / HOUR_S), (int)(schedule->offset_s / 60 % 60));
    printf("keep       %s\n", cli_period_text(cli, schedule->keep_s));
    if (schedule->key && schedule->key->id.len) /* a read-only administrator gets no id */
        printf("encrypted  with key %s\n",
               cli_one_line(&cli->arena, ch_bytes_of(schedule->key->id)));
    else
        printf("encrypted  %s\n", schedule->key ? "yes" : "no");
    if (schedule->rate)
        printf("rate       %g MiB/s\n", (double)schedule->rate / (1 << 20));
    printf("last good  %s\n",
           record->good.len ? cli_str(cli, record->good) : "none since the schedule was set");
    if (record->running)
        printf("running    since %s\n", when(cli, record->tried_s));
    else
        printf("next       %s\n", when(cli, bak_due(&plan, now_s(cli))));
    warn(cli, &plan);
    return BASE_STATUS_OK;
}

/* ---- setting ---- */

static CH_WAITS struct base_status take_target(struct cli *cli, const char *target,
                                               bak_schedule *schedule)
{
    struct bak_store *store;

    schedule->target = ch_data_str(target);
    schedule->s3 = NULL;
    if (*target == '/')
        return BASE_STATUS_OK;
    if (strncmp(target, "s3://", 5) != 0 || !target[5 + strspn(target + 5, "/")])
        return BAD(
            "\"%s\" is neither s3://BUCKET/PREFIX nor an absolute path on the cluster's machines",
            target);
    BASE_TRY(bak_s3_for_cluster(cli->env, &cli->arena, &schedule->s3));
    BASE_TRY(bak_store_open(cli->env, target, schedule->s3, &store)); /* checks without a request */
    bak_store_close(store);
    return BASE_STATUS_OK;
}

/* A number needs its unit here. Whoever types --keep 30 means days, and would lose the backups. */
static struct base_status take_period(const struct cli_args *args, const char *flag,
                                      int64_t *seconds)
{
    const char *text = cli_text(args, flag, NULL);
    ch_time period = *seconds * CH_S;

    if ((text && !base_duration_parse(text, &period)) || period < CH_S)
        return BAD("%s must be a duration of at least 1s, such as 12h or 7d", flag);
    *seconds = period / CH_S + (period % CH_S > 0);
    return BASE_STATUS_OK;
}

static struct base_status take_time_of_day(const char *text, int64_t *offset_s)
{
    unsigned hour, minute;
    char more;

    if (sscanf(text, "%2u:%2u%c", &hour, &minute, &more) != 2 || hour > 23 || minute > 59)
        return BAD("--at %s: must be a time of day in UTC, such as 02:00", text);
    *offset_s = hour * HOUR_S + minute * 60;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status take_wanted(struct cli *cli, const struct cli_args *args,
                                               bak_schedule *schedule)
{
    const char *at = cli_text(args, "--at", NULL), *machine = cli_text(args, "--machine", NULL),
               *agent;

    if (args->words[0])
        BASE_TRY(take_target(cli, args->words[0], schedule));
    if (at)
        BASE_TRY(take_time_of_day(at, &schedule->offset_s));
    if (machine)
        schedule->machine = ch_data_str(strcmp(machine, "any") == 0 ? "" : machine);
    if (schedule->machine.len) /* the cell must have it */
        BASE_TRY(cli_agent_address(cli, ch_bytes_of(schedule->machine), &agent));
    BASE_TRY(take_period(args, "--every", &schedule->every_s));
    BASE_TRY(take_period(args, "--keep", &schedule->keep_s));
    schedule->rate = (uint64_t)cli_number(args, "--rate", (int64_t)schedule->rate);
    return BASE_STATUS_OK;
}

/* Without --key-file the schedule keeps its key, also for a new target. `has_backups`: it keeps a
 * target that has a good backup, so the scheduler would refuse any other key. */
static CH_WAITS struct base_status take_key(struct cli *cli, const struct cli_args *args,
                                            bool has_backups, bak_schedule *schedule)
{
    const struct bak_key *key;

    BASE_TRY(cli_key_take(cli, args, &key));
    if (!key)
        return BASE_STATUS_OK;
    if (has_backups &&
        !(schedule->key && base_bytes_eq_str(ch_bytes_of(schedule->key->id), key->id)))
        return BAD("%s has backups that were made without this key. A new key needs a new target",
                   cli_str(cli, schedule->target));
    schedule->key = CH_MESSAGE(&cli->arena, Strata__Backup__V1__Key, strata__backup__v1__key);
    schedule->key->id = ch_data_str(key->id);
    schedule->key->text = ch_data_str(bak_key_text(&cli->arena, key));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status save(struct cli *cli, const bak_schedule *schedule)
{
    struct base_buf value = { 0 };

    ch_proto_encode(&schedule->base, &value);
    struct base_status status = cli_name_set(cli, schedule_name(cli), base_buf_bytes(&value));
    base_buf_free(&value);
    return status;
}

static CH_WAITS struct base_status start_job(struct cli *cli, const bak_schedule *schedule)
{
    CLI_PB(Constraint) *constraint = CLI_NEW(&cli->arena, Constraint, constraint);
    CLI_PB(JobSpec) *spec = NULL;

    BASE_TRY(clu_job_parse(base_bytes_str(job_file), BAK_SCHEDULER, &cli->arena, &spec));
    constraint->attribute = ch_data_str("machine");
    constraint->value = schedule->machine;
    spec->constraints = &constraint;
    spec->n_constraints = schedule->machine.len > 0;
    return cli_job_submit(cli, spec);
}

/* The job begins anew. That ends a backup of the old schedule, and places the task again. */
static CH_WAITS struct base_status set(struct cli *cli, const struct cli_args *args)
{
    CLI_PB(ListMachinesReply) *cell = NULL;
    bak_schedule usual = STRATA__BACKUP__V1__SCHEDULE__INIT, *schedule;
    struct bak_plan plan = { 0 };

    BASE_TRY(cli_level_check(cli));
    usual.every_s = DAY_S;
    usual.offset_s = 2 * HOUR_S;
    usual.keep_s = 7 * DAY_S;
    BASE_TRY(console_backup_plan(cli_observed(cli), &cli->arena, &plan));
    if (!plan.schedule && !args->words[0])
        return BAD("no backups are scheduled: name a directory or s3://BUCKET/PREFIX");
    schedule = plan.schedule ? plan.schedule : &usual;
    struct base_bytes old_target = ch_bytes_of(schedule->target);

    BASE_TRY(take_wanted(cli, args, schedule));
    BASE_TRY(take_key(cli, args,
                      plan.schedule && plan.record->good.len &&
                          base_bytes_eq(old_target, ch_bytes_of(schedule->target)),
                      schedule));
    BASE_TRY(cli_machines_list(cli, CLI_CALL_MS, &cell));
    schedule->owner = cell->cell_id;
    schedule->set_s = now_s(cli);
    schedule->id = ch_random(cli->env);
    BASE_TRY(base_status_unless(cli_job_kill(cli, BAK_SCHEDULER), BASE_NOT_FOUND));
    BASE_TRY(save(cli, schedule));
    return start_job(cli, schedule);
}

/* The backups stay, and no longer expire. */
static CH_WAITS struct base_status turn_off(struct cli *cli)
{
    BASE_TRY(base_status_unless(cli_job_kill(cli, BAK_SCHEDULER), BASE_NOT_FOUND));
    return base_status_unless(cli_name_delete(cli, schedule_name(cli)), BASE_NOT_FOUND);
}

static const struct cli_flag flags[] = {
    { "--at", CLI_TEXT, "HH:MM", "The time of day in UTC. The default is 02:00." },
    { "--every", CLI_TEXT, "DURATION", "The interval, with its unit. The default is 1d." },
    { "--keep", CLI_TEXT, "DURATION",
      "How long backups are kept, with the unit. The default is 7d." },
    { "--machine", CLI_TEXT, "NAME", "The machine that makes the backups, or any." },
    { "--key-file", CLI_PATH, "FILE", "Encrypt with this key, which the cluster then stores." },
    CLI_FLAG_RATE,
    { 0 },
};

static CH_WAITS int schedule_run(struct cli *cli, const struct cli_args *args)
{
    struct base_status status = BASE_STATUS_OK;
    bool has_flags = false;

    for (const struct cli_flag *flag = flags; flag->name; flag++)
        has_flags |= cli_has(args, flag->name);
    if (args->count && !has_flags && strcmp(args->words[0], "off") == 0)
        status = turn_off(cli);
    else if (args->count || has_flags)
        status = set(cli, args);
    return cli_exit(cli, base_failed(status) ? status : show(cli));
}

const struct cli_command cli_schedule_commands[] = {
    { "backup schedule", "[TARGET|off]", "Show, change or turn off scheduled backups",
      "backup schedule s3://vault/strata --keep 30d", schedule_run, CLI_CLUSTER | CLI_TIMED, flags,
      CLI_FLAGS(CLI_FLAG_JSON),
      .details = "A directory must be an absolute path on the cluster's machines." },
    { 0 },
};
