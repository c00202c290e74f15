/* watch.c: see watch.h. */
#include "watch.h"

#include <stdio.h>

#include "chassis/rpc_park.h"
#include "master.h"

static int topic_cmp(const struct clu_watch *a, const struct clu_watch *b)
{
    return a->topic != b->topic ? (int)a->topic - (int)b->topic : strcmp(a->name, b->name);
}

static int watch_cmp(const struct clu_watch *a, const struct clu_watch *b)
{
    int order = topic_cmp(a, b);

    return order ? order : (a->id > b->id) - (a->id < b->id);
}
RB_PROTOTYPE(clu_watches, clu_watch, entry, watch_cmp)
RB_GENERATE(clu_watches, clu_watch, entry, watch_cmp)

static CH_WAITS struct base_status resume(void *self, struct ch_call *call, void **reply)
{
    struct clu_watch *watch = self;
    struct clu_master *master = watch->master;
    struct base_status status;

    if (master->term != watch->term)
        status = con_log_not_leader(master->log);
    else if (clu__stopping(master))
        status = base_status_make(BASE_UNAVAILABLE, "the clustermaster is stopping");
    else
        status = watch->tell(watch, reply);
    watch->begun = true;
    bool answered = reply && *reply;

    if (!base_failed(status) && !answered)
        status = ch_call_park(call, watch->until, resume, watch);
    if (base_failed(status) || answered) {
        RB_REMOVE(clu_watches, &master->watches, watch);
        master->metrics.watches->value--;
    }
    return status;
}

struct base_status clu__watch(struct clu_master *master, struct ch_call *call,
                              struct clu_watch watch, void **reply)
{
    struct clu_watch *kept = BASE_NEW_ARRAY(ch_call_arena(call), struct clu_watch, 1);

    *kept = watch;
    kept->master = master;
    kept->call = call;
    kept->term = master->term;
    kept->id = ++master->watch_ids;
    RB_INSERT(clu_watches, &master->watches, kept);
    master->metrics.watches->value++;
    return resume(kept, call, reply);
}

static void wake(struct clu_master *master, enum clu_topic topic, const char *name)
{
    struct clu_watch key = { .topic = topic, .name = name };

    for (struct clu_watch *watch = RB_NFIND(clu_watches, &master->watches, &key);
         watch && topic_cmp(watch, &key) == 0; watch = RB_NEXT(clu_watches, NULL, watch)) {
        if (watch->news)
            continue;
        watch->news = master->state->version;
        ch_count(master->metrics.wakes, 1);
        ch_call_wake(watch->call);
    }
}

void clu__watches_wake(void *master, enum clu_topic topic, const char *name)
{
    char folder[CLU_PATH_MAX + 1];

    wake(master, topic, name);
    if (topic != CLU_TOPIC_PATH)
        return;
    snprintf(folder, sizeof(folder), "%s", name);
    for (char *slash; (slash = strrchr(folder, '/'));) {
        *slash = '\0';
        wake(master, topic, folder);
    }
}

void clu__watches_wake_all(struct clu_master *master)
{
    struct clu_watch *watch;

    RB_FOREACH(watch, clu_watches, &master->watches)
    ch_call_wake(watch->call);
}
