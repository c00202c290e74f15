/* logs.c: see logs.h. */
#include "logs.h"

#include "consensus/recover.h"
#include "hosts.h"
#include "plan.h"

/* What the comparison needs of a survey, which has the whole log in memory. */
struct summary {
    uint64_t member, last_term, last;
    size_t stranded;
    bool has_gap;
    bool sound; /* its member can start with it */
    struct con_config config;
};

static CH_WAITS struct base_status summary_read(struct cli *cli, const char *path,
                                                struct summary *summary)
{
    struct con_survey survey = { 0 };
    struct base_status status = con_survey(cli->env, path, &survey);

    *summary = (struct summary){ .member = survey.member,
                                 .last_term = survey.last_term,
                                 .last = survey.last,
                                 .stranded = survey.stranded_count,
                                 .has_gap = survey.damage && !survey.corrected,
                                 .sound = survey.last > 0 && !survey.damage,
                                 .config = survey.config };
    con_survey_free(&survey);
    return status;
}

static bool is_newer(const struct summary *a, const struct summary *b)
{
    if (a->last_term != b->last_term)
        return a->last_term > b->last_term;
    if (a->last != b->last)
        return a->last > b->last;
    if (a->stranded != b->stranded)
        return a->stranded > b->stranded;
    return !a->has_gap && b->has_gap;
}

/* During a change of members, Raft needs a majority of the `old` voters and one of the new. */
static bool has_majority(const struct con_config *config, bool old, const struct summary *all,
                         size_t count)
{
    size_t voters = 0, left = 0;

    for (const struct con_member *at = config->members; at < config->members + config->count;
         at++) {
        if (!(old ? at->voter_old : at->voter))
            continue;
        voters++;
        for (size_t i = 0; i < count; i++)
            left += all[i].sound && all[i].member == at->id;
    }
    return 2 * left > voters;
}

struct base_status cli_master_logs_compare(struct cli *cli, struct cli_master_logs *logs)
{
    struct summary *all = BASE_NEW_ARRAY(&cli->arena, struct summary, logs->count);
    size_t newest = 0;

    BASE_ASSERT(logs->count > 0);
    for (size_t i = 0; i < logs->count; i++) {
        struct cli_master_log *log = &logs->all[i];

        if (cli_machine_is_here(cli, log->machine))
            log->path = base_arena_printf(&cli->arena, "%s/%s", cli_machine_dir(cli, log->machine),
                                          log->directory);
        else
            BASE_TRY(cli_hosts_copy_log(cli, log->machine, log->directory, &log->path));
        BASE_TRY(summary_read(cli, log->path, &all[i]));
        newest = is_newer(&all[i], &all[newest]) ? i : newest;
    }
    const struct con_config *config = &all[newest].config;

    logs->newest = logs->all[newest];
    logs->has_majority = has_majority(config, false, all, logs->count) &&
                         (!config->joint || has_majority(config, true, all, logs->count));
    return BASE_STATUS_OK;
}

void cli_master_logs_print(struct cli *cli, const struct cli_master_logs *logs, const char *master)
{
    printf("The %s's log is on %s, in machines/%s/%s.\n", master, logs->newest.machine,
           logs->newest.machine, logs->newest.directory);
    if (logs->count == 1)
        return;
    printf("  No newer one is on:");
    for (size_t i = 0; i < logs->count; i++)
        if (logs->all[i].path != logs->newest.path)
            printf(" %s", logs->all[i].machine);
    printf("\n");
}
