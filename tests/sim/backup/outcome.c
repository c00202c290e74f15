/* outcome.c: a job that reports success has done all its work, and one that fails had a reason. */
#include "backup/backup.h"
#include "simulation.h"

enum { PATIENCE_S = 20 }; /* a job that is delayed for longer may miss a deadline */

/* The states that a database has had while the job ran. */
#define FOR_STATES(s, job, d) \
    for (const struct state *(s) = model[d]; (s) != (job)->first[d]->before; (s) = (s)->before)

/* An update that asks for what is set already writes nothing, so even a fill does not refuse it.
 * Neither does a request for an index that the fill defines while the request is under way. */
static bool changes_nothing(const struct job *job, const struct state *s)
{
    if (job->kind == INDEX) {
        BASE_ASSERT(job->database != ALL);
        return s->contents.index && !job->first[job->database]->contents.index;
    }
    return s->contents.has_settings &&
           ((job->kind == PROTECT && job->on == s->contents.protected) ||
            (job->kind == RETAIN && job->on == (s->retained_since != 0)));
}

static bool was_allowed(const struct job *job, int d)
{
    FOR_STATES(s, job, d)
    {
        if (model_allows(job, d, s) || changes_nothing(job, s))
            return true;
    }
    return false;
}

static bool had_value(const struct job *job, int key, uint32_t value)
{
    FOR_STATES(s, job, job->database)
    {
        if (s->contents.values[key] == value)
            return true;
    }
    return false;
}

/* ---- success ---- */

static void backup_check(const struct job *job, int d)
{
    if (job->parts[d]) {
        DEMAND(!job->parts[d]->fill.unfinished, "a backup has an unfinished database");
        DEMAND(job->parts[d]->at >= job->first[d]->at, "a backup lacks an earlier commit");
        return;
    }
    if (model[d]->fill.unfinished)
        probe("a backup leaves out an unfinished database");
    FOR_STATES(s, job, d)
    {
        if (bak_is_partial(job->name) && (s->fill.unfinished || job->harmed))
            return;
        if (!s->fill.unfinished && !model_is_occupied(s))
            return;
    }
    violated("a backup lacks a database");
}

static void entity_check(const struct job *job, int d, int key)
{
    if (job->kind == IMPORT) {
        uint32_t value = model_source(job->other, d)->contents.values[key];
        DEMAND(!value || had_value(job, key, value), "an export or its import lacks an entity");
    } else if (job->kind == BULK_DELETE) {
        DEMAND(!model[d]->contents.values[key] || model[d]->written_at[key] > job->first[d]->at ||
                   job->first[d]->fill.unfinished,
               "a bulk delete leaves an entity");
    } else if ((job->kind == WRITE || job->kind == OLD_WRITE) && key == job->key) {
        DEMAND(had_value(job, key, job->value), "an acknowledged write was not committed");
    }
}

static void source_check(const struct job *job, int d)
{
    const struct state *source = model_source(job, d);
    DEMAND(!source->fill.unfinished, "an unfinished database is copied");
    DEMAND(job->kind != EXPORT || !model_was_deleted_after(job->first[d], job->work.at),
           "a deleted database is exported");
    if (!job_fills(job))
        return;
    DEMAND(source->used, "an absent or deleted database is cloned");
    if (job->source_readable &&
        !model_is_readable(job->work.from, job->work.at + US_A_SECOND * 2ULL))
        probe("a clone outlives the retention");
}

static void success_check(struct job *job, int d)
{
    if (job->resume && job->database == ALL && !job->began[d]) {
        DEMAND(job->disturbed || !model[d]->fill.unfinished || !model_allows(job, d, model[d]),
               "a resume leaves out a database that waits for it");
        return;
    }
    DEMAND(was_allowed(job, d), "%s succeeds, and had to be refused", kind_names[job->kind]);
    if (job_fills(job) || job->kind == DELETE || job->kind == ABANDON)
        DEMAND(job->finished[d], "%s succeeds without its last commit", kind_names[job->kind]);
    if (job->kind == BACKUP)
        backup_check(job, d);
    if (job->work.at)
        source_check(job, d);
    for (int k = 0; k < KEYS; k++)
        entity_check(job, d, k);
}

/* ---- failure ---- */

static bool may_refuse(const struct job *job, int d)
{
    const struct state *s = job->first[d];
    if (!model_allows(job, d, s) || !job->source_readable)
        return true;
    if (job->work.at && (model_source(job, d)->fill.unfinished ||
                         (job_fills(job) && !model_is_occupied(model_source(job, d)))))
        return true;
    switch (job->kind) {
    case BACKUP:
        return s->fill.unfinished || !model_is_occupied(s);
    case DELETE:
        return !s->fill.unfinished && !model_is_occupied(s);
    case INDEX:
        return s->contents.index;
    case EXPORT:
        return job->work.at && model_was_deleted_after(model[d], job->work.at);
    case CANCEL:
        return job->status.code == BASE_NOT_FOUND;
    default:
        return job->kind == OLD_MARK;
    }
}

/* Whether the source or the target of an operation of the API has been gone or invalid. */
static bool has_lost_a_side(const struct job *job)
{
    FOR_STATES(s, job, job->database)
    {
        if (job->kind != EXPORT && (s->generation != job->first[job->database]->generation ||
                                    !model_allows(job, job->database, s) ||
                                    (job->kind == API_CLONE && s->stager && s->stager != job &&
                                     s->stager != job->first[job->database]->stager)))
            return true;
    }
    FOR_STATES(s, job, job->work.from)
    {
        if (job->work.at && s->before && s->before->retained_since != s->retained_since)
            return true;
    }
    return !job->source_readable;
}

static void failure_check(const struct job *job)
{
    if (job->kind >= API_CLONE && job->name) {
        DEMAND(job->doomed || has_lost_a_side(job), "job %d was not cancelled, and fails: %s",
               job->number, job->status.text);
        DEMAND(model[job->database]->stager != job, "a failed clone leaves its staged rows");
        DEMAND(!job->finished[job->database] ||
                   model[job->database]->generation != job->accepted->generation,
               "a clone fails although its database has appeared");
        return;
    }
    bool late = ch_now(env()) > job->begun + PATIENCE_S * CH_S;
    bool excused = job->harmed || job->disturbed || late;
    bool must_release = !job->faulted;
    for (int d = 0; d < DATABASES; d++) {
        excused = excused || (job_concerns(job, d) && may_refuse(job, d));
        DEMAND(!must_release || model[d]->stager != job, "a failed run leaves its staged rows");
        DEMAND(!must_release || model[d]->fill.owner != job || job->wrote || job->resume ||
                   job->kind == ABANDON || job->database == ALL || late,
               "a run that has written nothing leaves its mark");
    }
    DEMAND(excused, "%s fails without a reason: %s", kind_names[job->kind], job->status.text);
}

void outcome_check(struct job *job)
{
    int filled = 0;
    probe(TEXT("%s %s", kind_names[job->kind], base_failed(job->status) ? "fails" : "succeeds"));
    if (base_failed(job->status)) {
        failure_check(job);
        return;
    }
    if (job->kind == CANCEL || job->kind == API_CANCEL)
        job->other->cancelled = true;
    for (int d = 0; d < DATABASES; d++) {
        if (job_concerns(job, d))
            success_check(job, d);
        filled += job->finished[d];
    }
    if (filled > 1)
        probe("a restore fills several databases");
}
