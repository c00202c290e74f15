/* answers_implicit.c: Node's client asks for a new transaction in each batch of a transaction's
 * first query, and commits the last of them. All batches must still read one snapshot, and the
 * commit may succeed only if the whole answer is the same at its time. See answers.h. */
#include "answers.h"

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name
#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

enum { THINK_MS = 40 };

struct reading {
    qry_batch all; /* It has the results of all batches, and their time. */
    int batches;
    ProtobufCBinaryData transaction; /* The last batch has begun it. */
    const char *json;
};

/* The result is NULL if the transaction has failed, as a crash or a conflict allows. */
static CH_WAITS void *send_anywhere(struct model_checker *w, struct ds_api *api, int method,
                                    const char *json)
{
    struct base_status status;

    if (model_pick(&w->model, 4) == 0)
        w->t->client = api->servers[model_pick(&w->model, (int)api->server_count)];
    void *reply = model_send(w, method, json, &status);

    /* The repeat of a commit that was aborted is refused. */
    bool is_over = w->retries && method == COMMIT && status.code == BASE_INVALID_ARGUMENT;

    MUST(reply || status.code == BASE_ABORTED || is_over, "%s: %s", json,
         base_status_text(&status));
    base_status_free(&status);
    return reply;
}

static CH_WAITS bool read_all(struct model_checker *w, struct ds_api *api, bool read_only,
                              struct reading *r)
{
    struct base_buf out = { 0 };
    const qry_batch *batch = NULL;

    model_put_query(&out, &w->query, false);
    const char *query = base_buf_keep_str(&w->t->arena, &out);

    do {
        r->json = TEXT("{'readOptions':{'newTransaction':{%s}},'partitionId':{'namespaceId':'%s'},"
                       "'query':%s,'startCursor':'%s'}}",
                       read_only ? "'readOnly':{}" : "", w->query.name_space, query,
                       batch ? bed_base64(w->t, batch->end_cursor) : "");
        const qry_run_query_reply *reply = send_anywhere(w, api, bed_ad_hoc(RUN_QUERY), r->json);

        if (!reply)
            return false;
        batch = reply->batch;
        MUST(r->batches++ == 0 || batch->snapshot_version == r->all.snapshot_version,
             "batch %d has another snapshot: %s", r->batches, r->json);
        r->all.snapshot_version = batch->snapshot_version;
        r->transaction = reply->transaction;
        for (size_t i = 0; i < batch->n_entity_results; i++) {
            BASE_GROW(&w->t->arena, r->all.entity_results, r->all.n_entity_results);
            r->all.entity_results[r->all.n_entity_results++] = batch->entity_results[i];
        }
        cell_rest(0, THINK_MS * CH_MS);
    } while (batch->more_results == MORE(NOT_FINISHED));
    return true;
}

static CH_WAITS void check_at(struct model_checker *w, const struct reading *r, int64_t time_us)
{
    writers_model_at(&w->model, time_us);
    w->count = model_answer(&w->model, &w->query, w->all, &w->sorted_by);
    model_check_whole(w, &r->all, r->json);
}

/* No query of the model reads the entity that this inserts. */
static CH_WAITS void commit_and_check(struct model_checker *w, struct ds_api *api,
                                      const struct reading *r)
{
    const qry_commit_reply *reply =
        send_anywhere(w, api, COMMIT,
                      TEXT("{'transaction':'%s','mutations':[{'insert':{'key':{'partitionId':{"
                           "'namespaceId':'markers'},'path':[{'kind':'I'}]}}}]}",
                           bed_base64(w->t, r->transaction)));

    if (reply)
        check_at(w, r, qry_time_us(reply->commit_time));
    if (r->batches > 1)
        ch_sim_probe(w->t->env, reply ? "implicit transaction of several batches committed"
                                      : "implicit transaction of several batches aborted");
}

void implicit_transaction_check(const struct model_checker *of, struct ds_api *api)
{
    struct model_checker *w = base_malloc(sizeof(*w));
    struct ch_client *client = of->t->client;
    struct reading reading = { .batches = 0 };

    memcpy(w, of, sizeof(*w));
    /* Indexes come and go, and they decide the order of projected properties. */
    w->query.projected_count = 0;
    if (model_pick(&w->model, 2))
        w->query = (struct model_query){ .name_space = "", .kind = "K" };
    else if (model_pick(&w->model, 2))
        model_make_join(&w->model, &w->query);
    bool read_only = model_pick(&w->model, 4) == 0;

    if (read_all(w, api, read_only, &reading)) {
        check_at(w, &reading, reading.all.snapshot_version);
        if (!read_only)
            commit_and_check(w, api, &reading);
    }
    of->t->client = client;
    free(w);
}
