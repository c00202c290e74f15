/* answers_writers.c: see answers.h. Each writer owns every second entity, so the order of an
 * entity's commits is known, while commits of different entities overlap. */
#include <sys/param.h>

#include "answers.h"

#define TEXT(...) base_arena_printf(&writer->bed.arena, __VA_ARGS__)

enum {
    WRITERS = 2,
    THINK_MS = 400,
    POLL_MS = 2,
    HOT_ENTITIES = 8,  /* These get half of the small commits, and so have many versions. */
    LARGE_ONE_IN = 24, /* Such a commit writes a stretch of entities. */
    LARGE_MAX = 40,
};

struct version {
    int64_t time_us;
    struct model_entity entity;
};

struct writer {
    struct bed bed;
    struct model_checker sender;
    int index;
    int density;      /* The writer has brought its entities to this percentage. */
    uint64_t commits; /* So many have ended. */
    bool is_in_flight;
};

static struct {
    struct ds_api *api;
    struct base_arena arena;
    struct ch_gate gate;
    struct writer all[WRITERS];
    struct model latest;
    struct version *versions[MODEL_ENTITIES_MAX]; /* Those of an entity are oldest first. */
    size_t version_counts[MODEL_ENTITIES_MAX];
    int64_t *commits_us, newest_us;
    size_t commit_count;
    int density;
    bool similar, paused, stopped;
} writers;

static int pick(int n)
{
    return model_pick(&writers.latest, n);
}

/* ---- commits ---- */

/* The commit inserts a marker, so that of several tries only one can happen. The marker's version
 * is then the time of that one. No query of the model reads the markers' namespace. */
static CH_WAITS int64_t commit_once(struct writer *writer, const char *mutations)
{
    const char *key = TEXT(
        "{'partitionId':{'namespaceId':'markers'},'path':[{'kind':'M','name':'%d-%" PRIu64 "'}]}",
        writer->index, writer->commits);
    const char *marker = writer->sender.retries ? TEXT(",{'insert':{'key':%s}}", key) : "";
    const char *json = TEXT("{'mode':'NON_TRANSACTIONAL','mutations':[%s%s]}", mutations, marker);
    struct base_status status;
    const qry_commit_reply *reply = model_send(&writer->sender, COMMIT, json, &status);

    if (reply)
        return reply->mutation_results[0]->version;
    MUST(status.code == BASE_ALREADY_EXISTS && *marker, "a commit failed with %s: %s",
         base_code_name(status.code), base_status_text(&status));
    base_status_free(&status);
    const Google__Datastore__V1__LookupResponse *marked =
        model_send(&writer->sender, LOOKUP, TEXT("{'keys':[%s]}", key), &status);

    MUST(marked && marked->n_found == 1, "the marker %s is lost: %s", key,
         base_status_text(&status));
    return marked->found[0]->version;
}

/* Changes up to `count` of the writer's entities, from that place on, in one commit. While the
 * writer changes their density, it leaves alone those that live before and afterwards. */
static CH_WAITS void change(struct writer *writer, int from, int count)
{
    bool only_density = writer->density != writers.density;
    struct base_buf mutations = { 0 };
    int changed[MODEL_ENTITIES_MAX], changed_count = 0;

    for (int i = from / WRITERS * WRITERS + writer->index; i < writers.latest.count && count > 0;
         i += WRITERS, count--) {
        struct model_entity *entity = &writers.latest.entities[i];
        bool lives = pick(100) < writers.density;

        if (lives ? only_density && !entity->deleted : entity->deleted)
            continue;
        base_buf_printf(&mutations, "%s{'%s':", changed_count ? "," : "",
                        lives ? "upsert" : "delete");
        if (lives) {
            model_change_entity(&writers.latest, entity);
            if (writers.similar)
                model_make_similar(&writers.latest, entity);
            model_put_entity(&mutations, entity);
        } else {
            entity->deleted = true;
            model_put_key(&mutations, entity);
        }
        base_buf_put_str(&mutations, "}");
        changed[changed_count++] = i;
    }
    if (changed_count == 0)
        return;
    writer->is_in_flight = true;
    writer->bed.client = writers.api->servers[pick(8) ? writer->index : pick(WRITERS)];
    int64_t time_us = commit_once(writer, base_buf_keep_str(&writer->bed.arena, &mutations));

    for (int k = 0; k < changed_count; k++) {
        int i = changed[k];

        BASE_GROW(&writers.arena, writers.versions[i], writers.version_counts[i]);
        writers.versions[i][writers.version_counts[i]++] =
            (struct version){ time_us, writers.latest.entities[i] };
    }
    BASE_GROW(&writers.arena, writers.commits_us, writers.commit_count);
    writers.commits_us[writers.commit_count++] = time_us;
    writers.newest_us = MAX(writers.newest_us, time_us);
    writer->commits++;
    writer->is_in_flight = false;
    base_arena_reset(&writer->bed.arena);
}

static CH_WAITS void reach_density(struct writer *writer)
{
    for (int from = 0, count; from < writers.latest.count; from += count * WRITERS) {
        count = 1 + pick(2 * LARGE_MAX);
        change(writer, from, count);
    }
    writer->density = writers.density;
}

static void writer_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct writer *writer = arg;

    while (!writers.stopped) {
        if (writer->density != writers.density)
            reach_density(writer);
        else if (!writers.paused && pick(LARGE_ONE_IN) == 0)
            change(writer, pick(writers.latest.count), 1 + pick(LARGE_MAX));
        else if (!writers.paused)
            change(writer, pick(pick(2) ? HOT_ENTITIES : writers.latest.count), 1 + pick(3));
        cell_rest(0, (THINK_MS >> pick(6)) * CH_MS);
    }
}

/* ---- the tester's side ---- */

static CH_WAITS void await_commits_in_flight(void)
{
    uint64_t awaited[WRITERS];

    for (int i = 0; i < WRITERS; i++)
        awaited[i] = writers.all[i].commits + writers.all[i].is_in_flight;
    for (int i = 0; i < WRITERS; i++)
        while (writers.all[i].commits < awaited[i])
            cell_rest(POLL_MS * CH_MS, POLL_MS * CH_MS);
}

void writers_start(struct ds_api *api, bool crashes)
{
    struct model *model = &writers.latest;

    memset(&writers, 0, sizeof(writers));
    writers.api = api;
    model->random = cell.seed * 89;
    model->count = MODEL_ENTITIES * (2 + pick(MODEL_ENTITIES_MAX / MODEL_ENTITIES - 1));
    writers.similar = pick(2);
    for (int i = 0; i < model->count; i++) {
        model_make_entity(model, &model->entities[i], i + 1);
        model->entities[i].deleted = true;
    }
    ch_gate_init(&writers.gate, cell_env(), "writers");
    for (int i = 0; i < WRITERS; i++) {
        struct writer *writer = &writers.all[i];

        writer->index = i;
        writer->bed.env = cell_env();
        writer->sender.t = &writer->bed;
        writer->sender.retries = crashes;
        OK(ch_gate_spawn(&writers.gate, "writer", writer_main, writer));
    }
    writers_set_density(100);
}

void writers_stop(void)
{
    writers_pause(true);
    writers.stopped = true;
    ch_gate_stop(&writers.gate);
    for (int i = 0; i < WRITERS; i++)
        base_arena_free(&writers.all[i].bed.arena);
    base_arena_free(&writers.arena);
}

void writers_pause(bool paused)
{
    writers.paused = paused;
    if (paused)
        await_commits_in_flight();
}

void writers_set_density(int percent)
{
    writers.density = percent;
    for (int i = 0; i < WRITERS; i++)
        while (writers.all[i].density != percent)
            cell_rest(POLL_MS * CH_MS, POLL_MS * CH_MS);
}

void writers_model_at(struct model *model, int64_t time_us)
{
    await_commits_in_flight();
    model->count = writers.latest.count;
    for (int i = 0; i < model->count; i++) {
        size_t known = writers.version_counts[i];

        while (known > 0 && writers.versions[i][known - 1].time_us > time_us)
            known--;
        model->entities[i] = writers.versions[i][known ? known - 1 : 0].entity;
        model->entities[i].deleted |= known == 0;
    }
}

int64_t writers_commit_us(size_t back)
{
    return writers.commits_us[writers.commit_count - 1 - MIN(back, writers.commit_count - 1)];
}

int64_t writers_newest_us(void)
{
    return writers.newest_us;
}
