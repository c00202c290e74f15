/* answers_vectors.c: searches for vectors agree with their model (tests/layer/queryapi/vectors.h)
 * on the real layers: in the present, in transactions and in the past, at every queryserver. See
 * answers.h. The entities are in the namespace of the markers, which no other check reads. */
#include <sys/param.h>

#include "answers.h"
#include "vectors.h"

#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

enum { SEARCHES = 3, COMMIT_ENTITIES = 50 };

static struct {
    struct vectors model;
    struct vector_entity earlier[VECTORS];
    int checks;
} vectors;

static int pick(int n)
{
    return vectors_pick(&vectors.model, n);
}

/* The result is NULL for a transaction that a crash or a lock has aborted. */
static CH_WAITS void *send_anywhere(struct model_checker *w, struct ds_api *api, int method,
                                    const char *json)
{
    struct base_status status;

    w->t->client = api->servers[pick(3) ? 0 : pick((int)api->server_count)];
    void *reply = model_send(w, method, json, &status);

    MUST(reply || (status.code == BASE_ABORTED && strstr(json, "newTransaction")), "%s: %s", json,
         base_status_text(&status));
    base_status_free(&status);
    return reply;
}

/* A try whose answer was lost could still happen after later commits. So each commit inserts a
 * marker, as those of the writers do. */
static CH_WAITS void change(struct model_checker *w, struct ds_api *api, int first, int count)
{
    struct base_status status;
    const char *all = TEXT("{'insert':{'key':{'partitionId':{'namespaceId':'markers'},"
                           "'path':[{'kind':'W','name':'%d-%d'}]}}}",
                           vectors.checks, first);

    for (int place = first; place < MIN(first + count, VECTORS); place++)
        all = TEXT("%s,%s", all, vectors_change(&vectors.model, place, &w->t->arena));
    w->t->client = api->servers[pick((int)api->server_count)];
    model_send(w, COMMIT, TEXT("{'mode':'NON_TRANSACTIONAL','mutations':[%s]}", all), &status);
    MUST(!base_failed(status) || (w->retries && status.code == BASE_ALREADY_EXISTS), "%s",
         base_status_text(&status));
    base_status_free(&status);
}

/* Returns the time of the answer as read options, or NULL without an answer. */
static CH_WAITS const char *search(struct model_checker *w, struct ds_api *api, const char *options,
                                   const struct vector_entity *entities)
{
    struct vector_search search = vectors_draw_search(&vectors.model);
    const char *json =
        TEXT("{'readOptions':{%s},%s}", options, vectors_query(&search, &w->t->arena));
    const qry_run_query_reply *reply = send_anywhere(w, api, RUN_QUERY, json);
    struct base_status status = BASE_STATUS_OK;

    if (!reply)
        return nullptr;
    vectors_check(entities, &search, reply->batch, json);
    if (reply->transaction.len)
        model_send(w, ROLLBACK, TEXT("{'transaction':'%s'}", bed_base64(w->t, reply->transaction)),
                   &status);
    base_status_free(&status);
    return TEXT("'readTime':%s", bed_json(w->t, reply->batch->read_time));
}

void vectors_start(struct model_checker *w, struct ds_api *api)
{
    vectors_init(&vectors.model, cell.seed);
    vectors.checks = 0;
    for (int first = 0; first < VECTORS; first += COMMIT_ENTITIES)
        change(w, api, first, COMMIT_ENTITIES);
    const char *yaml = vectors_indexes(&vectors.model, &w->t->arena);

    send_anywhere(w, api, LOAD_INDEXES, TEXT("{'yaml':'%s'}", bed_base64(w->t, ch_data_str(yaml))));
}

void vectors_check_some(struct model_checker *w, struct ds_api *api)
{
    const char *past = search(w, api, "", vectors.model.entities);

    memcpy(vectors.earlier, vectors.model.entities, sizeof(vectors.earlier));
    vectors.checks++;
    change(w, api, pick(VECTORS), 1 << pick(5));
    for (int i = 0; i < SEARCHES; i++)
        search(w, api, pick(4) ? "" : "'newTransaction':{}", vectors.model.entities);
    search(w, api, past, vectors.earlier);
}
