/* passes.c: the course of a copy. A pass surveys both sides, cuts each set into ranges, and has
 * workers compare them. The first pass covers everything. Each later one catches up: a dry run
 * finds the sets that differ, the guards judge them, and only then are they written. */
#include <inttypes.h>

#include "copy.h"

enum {
    RANGES_A_WORKER = 4,
    SAVE_MS = 500,
    SETS_A_SAVE = 10000, /* a file with more is saved less often */
    PAUSE_S = 2,         /* between two passes of --follow */
    /* A change may bear a time that is so much before the moment at which it can be read. The
     * writer's clock may be behind, or its commit may be slow. */
    MARGIN_US = 60 * 1000 * 1000
};

/* ---- workers ---- */

struct crew {
    struct copy *copy;
    copy_set_job *set_job;     /* NULL if the jobs are ranges */
    copy_range_job *range_job; /* NULL if the jobs are sets */
    struct copy_set *set;      /* has the next job */
    size_t range;
    size_t running;
    struct ch_cond ended;
    struct base_status failure; /* the first one */
};

/* From when on the pass may miss changes, so that the next one must look for them. */
static int64_t missed_since_us(const struct copy *copy, const struct copy_set *set)
{
    return set->changes_kept ? copy->began_us - MARGIN_US : 0;
}

static void whole_read_begin(const struct copy *copy, struct copy_set *set)
{
    set->read_whole = true;
    copy_digest_reset(&set->next_digest, copy->began_us / 1000000);
}

struct base_status copy_set_split(struct copy *copy, struct copy_set *set)
{
    if (set->range_count) /* The copy resumes, or the guard has cut the set. */
        return BASE_STATUS_OK;
    if (!copy->complete) {
        set->since_us = missed_since_us(copy, set);
        whole_read_begin(copy, set);
    }
    struct base_arena arena = { 0 };
    struct base_bytes *keys = NULL;
    size_t count = 0, ranges = (size_t)copy->parallel * RANGES_A_WORKER, kept = 0;
    struct base_status status = copy->api->split(copy, set, ranges, &arena, &keys, &count);

    count = copy->quick ? 0 : copy_keys_sort(keys, count);
    for (size_t step = count / ranges + 1, i = step - 1; i < count; i += step)
        keys[kept++] = keys[i];
    if (!base_failed(status))
        copy_set_cut(set, keys, kept);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status set_plan(struct copy *copy, struct copy_set *set)
{
    struct copy_keys changed = { set };
    bool found = false;

    if (!set->listed)
        return BASE_STATUS_OK;
    /* The ranges of the dry run are done, or go on from their first differences. */
    if (copy->complete && !copy->dry_run && (set->finding == COPY_SAME || set->read_whole))
        return BASE_STATUS_OK;
    if (copy->dry_run)
        copy_digest_assign(&set->next_digest, &set->digest);
    set->next_since_us = missed_since_us(copy, set);
    if (!copy->complete)
        return copy_set_split(copy, set);
    if (set->changes_kept && set->since_us)
        BASE_TRY(copy_keys_end(copy, &changed, copy->api->changes(copy, &changed, &found)));
    if (found && copy->api->changes_have_deletions) {
        set->next_since_us = MAX(copy->began_us, set->since_us); /* A log needs no margin. */
        copy_set_clear(set);
        return BASE_STATUS_OK;
    }
    if (!found && !set->warned && (set->since_us || !set->changes_kept)) {
        printf("note: the source does not tell what has changed in %s, so all of it is compared\n",
               set->label);
        set->warned = true;
    }
    if (set->guard == COPY_GUARD_BY_STREAM) /* The stream does not reach back after all. */
        set->guard = COPY_GUARD_UNCOUNTED;
    if (!found && !copy->dry_run) /* The dry run's ranges have compared only keys. */
        copy_set_clear(set);
    if (!found)
        whole_read_begin(copy, set);
    BASE_TRY(copy_set_split(copy, set));
    for (size_t i = 0; i < set->range_count; i++)
        set->ranges[i].keys_only = found;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status range_finish(struct copy *copy, struct copy_range *range)
{
    return range->done ? BASE_STATUS_OK : copy_range_compare(copy, range);
}

static void work(void *arg)
{
    CH_FIBER_ENTRY();
    struct crew *crew = arg;

    while (crew->set && !base_failed(crew->failure)) {
        struct copy_set *set = crew->set;
        struct base_status status = BASE_STATUS_OK;

        if (set->listed && crew->range_job && crew->range < set->range_count) {
            status = crew->range_job(crew->copy, &set->ranges[crew->range++]);
        } else {
            crew->set = set->hh.next;
            crew->range = 0;
            if (crew->set_job)
                status = crew->set_job(crew->copy, set);
        }
        status = base_status_wrap(status, "%s", set->label);
        if (status.code == BASE_PERMISSION_DENIED) /* Each table has its own policy. */
            status = copy_obstacle(crew->copy, status);
        if (base_failed(status) && !base_failed(crew->failure))
            crew->failure = status;
        else
            base_status_free(&status);
    }
    crew->running--;
    ch_cond_signal(&crew->ended);
}

/* Shows and saves the progress until the workers have ended, or one has failed. */
static CH_WAITS struct base_status crew_watch(struct crew *crew)
{
    static const char *const verbs[] = {
        [COPY_WRITE] = "copying", [COPY_CHECK] = "checking", [COPY_VERIFY] = "verifying"
    };
    struct copy *copy = crew->copy;
    struct ch_env *env = copy->cli->env;
    bool first = !copy->complete && crew->range_job == range_finish;
    struct cli_progress bar = { env, verbs[copy->mode],
                                copy->api->progress_in_bytes ? NULL : copy->api->items };
    size_t turns = 0, turns_a_save = HASH_COUNT(copy->sets) / SETS_A_SAVE + 1;

    while (crew->running && !base_failed(crew->failure)) {
        if (first)
            cli_progress_update(&bar, (double)copy->progress, (double)copy->total, NULL);
        enum ch_outcome outcome = ch_cond_wait(&crew->ended, ch_in(env, SAVE_MS * CH_MS));

        if (outcome == CH_CANCELLED)
            return base_status_make(BASE_CANCELLED, "interrupted");
        if (outcome == CH_TIMEOUT && first && copy->mode == COPY_WRITE &&
            ++turns % turns_a_save == 0)
            BASE_TRY(copy_state_save(copy));
    }
    return base_status_copy(&crew->failure);
}

static CH_WAITS struct base_status crew_run(struct copy *copy, copy_set_job *set_job,
                                            copy_range_job *range_job)
{
    struct crew crew = { copy, set_job, range_job, copy->sets };
    struct base_status status = BASE_STATUS_OK;
    struct ch_gate gate;

    fflush(stdout);
    ch_gate_init(&gate, copy->cli->env, "copy");
    for (; crew.running < (size_t)copy->parallel && !base_failed(status); crew.running++)
        status = ch_gate_spawn(&gate, "copy", work, &crew);
    if (!base_failed(status))
        status = crew_watch(&crew);
    ch_gate_stop(&gate);
    base_status_free(&crew.failure);
    cli_progress_clear();
    return status;
}

struct base_status copy_sets_visit(struct copy *copy, copy_set_job *job)
{
    return crew_run(copy, job, NULL);
}

struct base_status copy_ranges_visit(struct copy *copy, copy_range_job *job)
{
    return crew_run(copy, NULL, job);
}

/* ---- passes ---- */

static CH_WAITS struct base_status survey(struct copy *copy)
{
    base_arena_reset(&copy->pass);
    for (struct copy_set *set = copy->sets; set; set = set->hh.next)
        set->listed = false;
    copy->read = copy->written = copy->deleted = copy->total = 0;
    copy->surveyed_id = BASE_BYTES_EMPTY;
    copy->began_us = ch_wall_us(copy->cli->env);
    return copy->api->survey(copy);
}

/* Finds a set of which the side has an item. NULL: there is none. */
static CH_WAITS struct base_status data_find(struct copy *copy, struct copy_side *side,
                                             struct copy_set **found)
{
    for (*found = copy->sets; *found; *found = (*found)->hh.next) {
        struct copy_query query = { *found, .keys_only = true, .limit = 1 };
        struct copy_page page = { 0 };

        if (!(*found)->listed || (!side->is_source && (*found)->target_lacks))
            continue;
        struct base_status status = copy->api->read(copy, side, &query, &page);

        base_arena_free(&page.arena);
        if (base_failed(status) || page.last.len)
            return status;
    }
    return BASE_STATUS_OK;
}

/* Decides whether the copy resumes, begins, or is refused. */
static CH_WAITS struct base_status target_check(struct copy *copy, bool has_state)
{
    struct copy_set *filled;

    BASE_TRY(data_find(copy, &copy->target, &filled));
    if (filled && has_state && (!copy->complete || copy->catch_up)) {
        printf("resuming from %s\n", copy->state_path);
        copy->resumed = true;
        for (struct copy_set *set = copy->sets; set && !copy->complete; set = set->hh.next)
            copy_digest_assign(&set->next_digest, &set->digest);
        return BASE_STATUS_OK;
    }
    if (filled && !copy->overwrite)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the target has data in %s; %s--overwrite replaces and deletes "
                                "what differs from the source",
                                filled->label,
                                has_state ? "--catch-up continues the completed copy, and " : "");
    copy_state_reset(copy);
    if (!filled)
        return BASE_STATUS_OK;
    BASE_TRY(data_find(copy, &copy->source, &filled));
    if (!filled)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "the source has no %s, so --overwrite would only empty the "
                                "target; check --from and --to",
                                copy->api->items);
    return BASE_STATUS_OK;
}

/* A fault that would show only after hours of copying is looked for first. */
static CH_WAITS struct base_status changes_check(struct copy *copy)
{
    for (const struct copy_set *set = copy->sets; set; set = set->hh.next)
        if (set->listed && set->changes_kept && copy->api->changes_check)
            BASE_TRY(copy_obstacle(copy, copy->api->changes_check(copy, set)));
    return BASE_STATUS_OK;
}

/* Offers the schema, and compares all ranges. */
static CH_WAITS struct base_status sets_compare(struct copy *copy)
{
    bool saves = copy->mode == COPY_WRITE;

    BASE_TRY(copy_obstacle(copy, copy->api->schema(copy)));
    copy->surveyed = true;
    BASE_TRY(copy_sets_visit(copy, set_plan));
    if (saves && !copy->complete)
        BASE_TRY(copy_state_save(copy));
    struct base_status status = copy_ranges_visit(copy, range_finish);

    if (copy->mode != COPY_CHECK && !base_failed(status) && copy->api->source_check)
        status = copy->api->source_check(copy);
    if (saves && base_failed(status))
        base_status_drop(copy_state_save(copy));
    return status;
}

/* Compares each set up to its first difference, and writes nothing. */
static CH_WAITS struct base_status dry_run(struct copy *copy)
{
    copy->dry_run = true;
    BASE_TRY(copy_sets_visit(copy, set_plan));
    BASE_TRY(copy_ranges_visit(copy, range_finish));
    copy->dry_run = false;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status pass_run(struct copy *copy)
{
    bool first = !copy->complete;

    BASE_TRY(copy_guard_prepare(copy));
    /* The target's guard comes first. The census would take the program's new items for a loss. */
    if (!first) {
        BASE_TRY(dry_run(copy));
        BASE_TRY(copy_target_guard(copy));
    }
    BASE_TRY(copy_guard_pass(copy));
    BASE_TRY(copy_digests_suspend(copy));
    BASE_TRY(sets_compare(copy));
    if (copy->schema_left)
        BASE_TRY(copy->api->schema(copy));
    copy->schema_left = false;
    for (struct copy_set *set = copy->sets; set && !first; set = set->hh.next)
        set->since_us = set->listed ? set->next_since_us : 0;
    copy_digests_renew(copy);
    BASE_TRY(copy_state_save(copy));
    double seconds = (double)(ch_wall_us(copy->cli->env) - copy->began_us) / 1e6;

    if (first)
        printf("copied in %.1f s: ", seconds);
    else
        printf("caught up with a lag of %.1f s: ", seconds);
    printf("%s written, %" PRIu64 " deleted\n",
           cli_counted(&copy->cli->arena, copy->written, copy->api->items), copy->deleted);
    fflush(stdout);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status check(struct copy *copy, bool has_state)
{
    BASE_TRY(copy_obstacle(copy, target_check(copy, has_state)));
    BASE_TRY(copy_obstacle(copy, copy_state_check(copy)));
    BASE_TRY(copy->api->writes_check(copy));
    BASE_TRY(changes_check(copy));
    copy_state_reset(copy);
    BASE_TRY(sets_compare(copy));
    if (copy->obstacles)
        return base_status_make(BASE_FAILED_PRECONDITION, "found %" PRIu64 " obstacle%s",
                                copy->obstacles, copy->obstacles == 1 ? "" : "s");
    printf("found no obstacle in %s%s\n", copy->quick ? "the first " : "",
           cli_counted(&copy->cli->arena, copy->read, copy->api->items));
    return BASE_STATUS_OK;
}

/* The switch-over follows a successful --verify, so that gives the copy's state file new digests.
 * The file is read again, because a copy may have run meanwhile. */
static CH_WAITS struct base_status verified_save(struct copy *copy)
{
    bool has_state;

    BASE_TRY(copy_state_load(copy, &has_state));
    if (!has_state)
        return BASE_STATUS_OK;
    copy_digests_renew(copy);
    return copy_state_replace(copy);
}

/* It never resumes, because either side may have changed in what an earlier run found equal. */
static CH_WAITS struct base_status verify(struct copy *copy)
{
    copy_state_reset(copy);
    BASE_TRY(sets_compare(copy));
    if (copy->differences)
        return base_status_make(BASE_FAILED_PRECONDITION, "found %" PRIu64 " difference%s",
                                copy->differences, copy->differences == 1 ? "" : "s");
    struct base_status status = verified_save(copy);

    if (base_failed(status))
        printf("note: %s\n", base_status_text(&status));
    base_status_free(&status);
    printf("equal: %s\n", cli_counted(&copy->cli->arena, copy->read, copy->api->items));
    return BASE_STATUS_OK;
}

struct base_status copy_run(struct copy *copy)
{
    struct ch_env *env = copy->cli->env;
    bool has_state = false, any = false;
    struct base_status loaded = copy_state_load(copy, &has_state);

    /* --verify needs no state file. It reads one only to pool the same namespaces as the copy. */
    if (copy->mode == COPY_VERIFY)
        base_status_free(&loaded);
    BASE_TRY(loaded);
    BASE_TRY(survey(copy));
    for (const struct copy_set *set = copy->sets; set; set = set->hh.next)
        any |= set->listed;
    if (!any)
        return base_status_make(BASE_NOT_FOUND, "the source has no %s in the project %s%s%s",
                                copy->api->items, copy->project,
                                *copy->instance ? " and the instance " : "", copy->instance);
    if (copy->mode == COPY_VERIFY)
        return verify(copy);
    if (copy->mode == COPY_CHECK)
        return check(copy, has_state);
    BASE_TRY(target_check(copy, has_state));
    if (copy->catch_up && !copy->complete)
        BASE_TRY(changes_check(copy));
    for (;;) {
        bool catches_up = copy->complete;

        BASE_TRY(pass_run(copy));
        if (!copy->catch_up || (catches_up && !copy->follow))
            return BASE_STATUS_OK;
        if (catches_up && ch_sleep_until(env, ch_in(env, PAUSE_S * CH_S)) == CH_CANCELLED)
            return base_status_make(BASE_CANCELLED, "interrupted");
        BASE_TRY(survey(copy));
    }
}
