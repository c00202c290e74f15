/* model.c: what each database must be after each commit, and which commits may happen. */
#include "simulation.h"

struct state *model[DATABASES];

const struct state *model_at(int database, uint64_t timestamp)
{
    const struct state *s = model[database];
    while (s->at > timestamp)
        s = s->before;
    return s;
}

bool model_is_occupied(const struct state *s)
{
    for (int k = 0; k < KEYS; k++)
        if (s->contents.values[k])
            return true;
    return s->contents.has_settings || s->contents.index;
}

bool model_was_deleted_after(const struct state *s, uint64_t timestamp)
{
    for (; s->at > timestamp; s = s->before)
        if (s->deleted && s->generation != s->before->generation)
            return true;
    return false;
}

bool model_is_deleted(const struct state *s)
{
    return s->deleted && !s->fill.unfinished;
}

/* It leaves the reader two seconds. */
bool model_is_readable(int database, uint64_t timestamp)
{
    uint64_t since = model[database]->retained_since;
    return (since && since <= timestamp) ||
           timestamp + (uint64_t)(RETENTION_S - 2) * US_A_SECOND > (uint64_t)ch_wall_us(env());
}

bool model_has_expired(int database, uint64_t timestamp)
{
    return !model[database]->retained_since &&
           timestamp + (uint64_t)(RETENTION_S + 3) * US_A_SECOND < (uint64_t)ch_wall_us(env());
}

static struct work work_of(const struct job *job, int database)
{
    struct work work = job->work;
    work.from = work.from == ALL ? database : work.from;
    return work;
}

const struct state *model_source(const struct job *job, int database)
{
    struct work work = work_of(job, database);
    return work.backup ? work.backup->parts[work.from] : model_at(work.from, work.at);
}

/* ---- the rules ---- */

/* A mark of 1.2.0 does not say which part of a backup is being restored. */
static bool continues(struct work work, const struct fill *fill)
{
    return !fill->only_abandon && work.backup == fill->work.backup && work.at == fill->work.at &&
           (work.from == fill->work.from || (work.backup && fill->old_mark));
}

static bool is_writable(const struct state *s)
{
    return !s->fill.unfinished || s->fill.old_mark;
}

bool model_allows(const struct job *job, int database, const struct state *s)
{
    bool vacant = !s->fill.unfinished && !model_is_occupied(s);
    switch (job->kind) {
    case RESTORE:
    case CLONE:
        if (job->replace)
            return !s->contents.protected;
        return vacant ||
               (job->resume && s->fill.unfinished && continues(work_of(job, database), &s->fill));
    case API_CLONE:
    case CREATE:
        return vacant;
    case OLD_MARK: /* with --resume, that command marks a live database too */
        return s->fill.unfinished ? !s->fill.met_clients && !s->contents.index
                                  : !s->used || job->resume;
    case ABANDON:
        return s->fill.unfinished;
    case REPAIR:
        return !s->fill.unfinished && !s->deleted;
    case DELETE:
        return !s->contents.protected && !model_is_deleted(s);
    case PROTECT:
    case RETAIN:
        return is_writable(s) && !model_is_deleted(s);
    case OLD_WRITE:
        return !s->fill.owner || s->fill.owner->resume;
    case WRITE:
    case INDEX:
    case IMPORT:
    case BULK_DELETE:
        return is_writable(s);
    default:
        return true;
    }
}

/* ---- commits. Each function changes model[d], which begins as a copy of the state before. ---- */

static void entity_set(struct state *s, int key, uint32_t value)
{
    s->contents.values[key] = value;
    s->written_at[key] = s->at;
}

static void owner_demand(const struct job *job, const struct state *s)
{
    DEMAND((job_stages(job) ? s->stager : s->fill.owner) == job, "a fenced run commits");
    DEMAND(!job->cancelled, "a cancelled run commits");
}

static void generation_switch(struct job *job, int d, const struct effect *e)
{
    struct state *s = model[d];
    DEMAND(job->kind == DELETE || job_stages(job), "a database is replaced unasked");
    DEMAND(model_allows(job, d, s), "%s ends a database that must stay", kind_names[job->kind]);
    if (job->kind != DELETE)
        owner_demand(job, s);
    if (s->fill.unfinished)
        probe("an unfinished database is deleted or replaced");
    *s = (struct state){ s->before,
                         s->at,
                         e->generation,
                         .retained_since = s->retained_since,
                         .deleted = job->kind == DELETE,
                         .used = job->kind != DELETE };
    job->finished[d] = true;
    job->accepted = s;
    if (s->deleted)
        return;
    s->contents = model_source(job, d)->contents;
    s->contents.has_settings |= job->kind == API_CLONE; /* its tags */
    for (int k = 0; k < KEYS; k++)
        s->written_at[k] = s->at;
}

static void fill_begin(struct job *job, int d)
{
    struct state *s = model[d];
    const struct state *source = model_source(job, d);
    DEMAND(!source->fill.unfinished, "an unfinished database is copied");
    DEMAND(!job->source_expired || job->kind == OLD_MARK,
           "a clone begins from a snapshot that it cannot hold");
    job->began[d] = true;
    if (job->cancelled)
        probe("a run begins after it was cancelled");
    if (job_stages(job)) {
        s->stager = job;
        return;
    }
    DEMAND(model_allows(job, d, s), "a fill begins in a database that is not its own");
    for (int i = 0; i < DATABASES && !job->resume && !job->disturbed; i++)
        DEMAND(!job_concerns(job, i) || model_allows(job, i, job->first[i]),
               "a restore begins although one of its parts is in the way");
    if (job->resume && s->fill.owner && !s->fill.owner->ended)
        probe("a resume takes over from a run that lives");
    if (job->resume && s->fill.old_mark)
        probe("a resume takes over a mark of 1.2.0");
    s->fill.met_clients |= s->fill.unfinished && s->fill.work.from != work_of(job, d).from;
    s->fill.met_clients |= job->kind == OLD_MARK && job->resume;
    if (job->resume && s->fill.owner && s->fill.owner->kind == ABANDON)
        probe("a resume takes over from an abandon");
    s->fill.unfinished = true;
    s->fill.only_abandon = false;
    s->fill.old_mark = job->kind == OLD_MARK;
    s->fill.owner = s->fill.old_mark ? NULL : job;
    s->fill.work = work_of(job, d);
}

static void abandon_begin(struct job *job, int d)
{
    struct fill *fill = &model[d]->fill;
    DEMAND(fill->unfinished, "a finished database is abandoned");
    if (fill->owner && fill->owner->kind == ABANDON)
        probe("an abandon takes over from another");
    job->began[d] = true;
    fill->only_abandon |= fill->old_mark;
    fill->old_mark = false;
    fill->owner = job;
}

static void entities_demand(const struct job *job, int d)
{
    const struct state *s = model[d], *source = model_source(job, d);
    for (int k = 0; k < KEYS; k++)
        DEMAND(s->contents.values[k] || !source->contents.values[k] || s->fill.touched[k],
               "a fill defines indexes or finishes without all entities");
}

static void fill_page(struct job *job, int d, const struct effect *e)
{
    struct state *s = model[d];
    owner_demand(job, s);
    DEMAND(!e->settings, "settings come before the last commit");
    if (e->index) {
        entities_demand(job, d);
        s->contents.index = model_source(job, d)->contents.index;
    }
    job->wrote = true;
    for (int k = 0; k < KEYS; k++) {
        if (!e->writes[k])
            continue;
        DEMAND(!job_stages(job) && !s->contents.values[k], "a fill overwrites an entity");
        entity_set(s, k, model_source(job, d)->contents.values[k]);
    }
}

/* The source's definitions take the place of any that a client has made meanwhile. */
static void fill_finish(struct job *job, int d)
{
    struct state *s = model[d];
    const struct state *source = model_source(job, d);
    owner_demand(job, s);
    entities_demand(job, d);
    if (source->contents.has_settings) {
        s->contents.has_settings = true;
        s->contents.protected = source->contents.protected;
    }
    if (source->contents.index)
        s->contents.index = source->contents.index;
    if (s->retained_since)
        probe("a fill ends in a database with a history");
    else if (source->retained_since)
        s->retained_since = s->at;
    if (s->fill.met_clients)
        probe("a resume finishes beside clients' rows");
    job->finished[d] = true;
}

static void unmark(struct job *job, int d)
{
    struct state *s = model[d];
    if (job->kind == ABANDON) {
        owner_demand(job, s);
        job->finished[d] = true;
    } else if (job->releasing) {
        DEMAND(s->fill.owner == job, "a run removes the mark of another");
        DEMAND(!model_is_occupied(s), "a failed run leaves a half-filled database unmarked");
        DEMAND(job->kind == CLONE || !(job->wrote || job->resume),
               "a part no longer waits for its unfinished restore");
    } else {
        fill_finish(job, d);
    }
    s->fill = (struct fill){ 0 };
}

static void fence(const struct job *job, struct state *s, const struct effect *e)
{
    const struct job **owner = e->mark ? &s->fill.owner : &s->stager;
    DEMAND(*owner == (job->other ? job->other : job), "the wrong run is fenced");
    *owner = NULL;
}

static uint32_t value_wanted(const struct job *job, int d, int key)
{
    if (job->kind == IMPORT)
        return model_source(job->other, d)->contents.values[key];
    if (job->kind == BULK_DELETE)
        DEMAND(!job->accepted || model[d]->written_at[key] <= job->accepted->at,
               "a bulk delete removes a later write");
    else
        DEMAND((job->kind == WRITE || job->kind == OLD_WRITE) && key == job->key,
               "an entity is written unasked");
    return job->value;
}

static void client_write(struct job *job, int d, const struct effect *e)
{
    struct state *s = model[d];
    DEMAND(is_writable(s) || job->kind == OLD_WRITE, "a client writes during a fill");
    DEMAND(!job->accepted || job->accepted->generation >= s->generation,
           "an operation writes to the successor of its database");
    DEMAND(job->kind != API_CLONE, "a clone writes after its database has appeared");
    DEMAND(job->kind < API_CLONE || !(job->cancelled || job->ended),
           "an operation commits after it was cancelled or has ended");
    s->fill.met_clients = s->fill.unfinished;
    for (int k = 0; k < KEYS && job->kind == IMPORT && job->harmed; k++)
        if (job->imported[k] && s->contents.values[k] != value_wanted(job, d, k))
            probe("an import continues behind a client's write");
    for (int k = 0; k < KEYS; k++) {
        if (!e->writes[k])
            continue;
        DEMAND(e->values[k] == value_wanted(job, d, k), "an entity gets a wrong value");
        DEMAND(job->kind != IMPORT || !job->imported[k], "an import repeats a page");
        job->imported[k] = true;
        entity_set(s, k, e->values[k]);
        s->fill.touched[k] = s->fill.unfinished;
    }
    s->contents.has_settings |= e->settings;
    if (job->kind == PROTECT)
        s->contents.protected = job->on;
    if (job->kind == INDEX)
        s->contents.index = BUILDING;
}

static void background_write(struct state *s, const struct effect *e)
{
    DEMAND(!e->entities && !e->settings && !e->switches && !e->mark && !e->undeletes &&
               !e->staged_rows && (!e->index || (s->contents.index && is_writable(s))),
           "background work changes a database");
    if (e->index)
        s->contents.index = e->index;
}

static void job_commit(struct job *job, int d, const struct effect *e)
{
    struct state *s = model[d];
    if (e->switches) {
        generation_switch(job, d, e);
    } else if (e->fence && !e->entities) {
        DEMAND(!e->index_rows && !e->settings, "a fence comes with rows of no entity");
    } else if (job->kind == CANCEL || e->staging == REMOVED) {
        fence(job, s, e);
    } else if (e->mark == SET && job->kind == ABANDON) {
        abandon_begin(job, d);
    } else if (e->mark == SET || e->staging == SET) {
        fill_begin(job, d);
    } else if (e->mark == REMOVED) {
        unmark(job, d);
    } else if (job_fills(job) && !job->finished[d]) {
        fill_page(job, d, e);
    } else if (job->kind < WRITE) {
        DEMAND(job->kind == ABANDON, "a database went live before its indexes were repaired");
        DEMAND(!e->entities && !e->undeletes, "a repair changes more than indexes");
        owner_demand(job, s);
        probe("a repair writes");
    } else if (job->kind == RETAIN && e->retention) {
        s->retained_since = job->on ? s->at : 0;
    } else {
        client_write(job, d, e);
    }
}

void model_commit(struct job *job, int d, const struct effect *e, uint64_t at)
{
    struct state *s = BASE_NEW(&arena, struct state);
    bool rows = e->entities || e->index_rows || e->settings || e->index;
    *s = *model[d];
    s->before = model[d];
    s->at = at;
    s->used |= rows;
    model[d] = s;
    say("  job %d commits to d%d:%s", job ? job->number : 0, d, effect_text(e));
    if (!job) {
        background_write(s, e);
        return;
    }
    DEMAND(job_concerns(job, d), "a job writes to another database");
    job_commit(job, d, e);
    DEMAND(!job_fills(job) || !job->finished[d] || job->listed[d],
           "a database goes live before it is listed for background work");
    DEMAND((e->retention != KEPT) == (s->retained_since != s->before->retained_since),
           "the retention is written unasked, or is not restored");
    DEMAND(!e->undeletes || rows || e->retention || job->finished[d] || job->kind == OLD_MARK,
           "a mark brings a deleted database back");
    DEMAND(e->version != REMOVED || !(s->contents.index || s->contents.has_settings),
           "definitions have no version, so queryservers that have cached none miss them");
    s->deleted &= !e->undeletes;
    for (int i = 0; i < HOSTS; i++) {
        struct job *other = hosts[i].job;
        if (other && other != job &&
            (job_concerns(other, d) || (e->retention == REMOVED && other->work.from == d)))
            other->disturbed = true;
    }
}
