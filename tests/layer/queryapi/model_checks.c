/* model_checks.c: see model_checks.h. */
#include "model_checks.h"

#include <math.h>
#include <sys/param.h>

enum {
    INDEXES_MAX = 31, /* A query lacks at most one for each conjunction. */
    RETRIES_MAX = 600,
    RETRY_MS = 100,
};

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name
#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

static int pick(struct model_checker *w, int n)
{
    return model_pick(&w->model, n);
}

static void work_out_answer(struct model_checker *w)
{
    w->count = model_answer(&w->model, &w->query, w->all, &w->sorted_by);
}

/* ---- asking ---- */

void *model_send(struct model_checker *w, int method, const char *json, struct base_status *status)
{
    for (int tries = 0;; tries++) {
        void *reply = bed_send(w->t, method, bed_request(w->t, method, "%s", json), status);
        bool passing = status->code == BASE_UNAVAILABLE || status->code == BASE_DEADLINE_EXCEEDED;
        if (!w->retries || !passing || tries == RETRIES_MAX)
            return reply;
        base_status_free(status);
        (void)ch_sleep_until(w->t->env, ch_in(w->t->env, RETRY_MS * CH_MS));
    }
}

static CH_WAITS void load_recommended(struct model_checker *w, const char *text)
{
    const char *stanza = strstr(text, "recommended index is:\n");
    EXPECT(stanza != NULL, "%s", text);
    stanza += strlen("recommended index is:\n");
    const char *key = strstr(stanza, "\n  - name: __key__"), *other = "";
    int len = (int)strlen(stanza);
    if (pick(w, 2) && key)
        len = (int)(key - stanza);
    else if (pick(w, 2) && !key)
        other = strcmp(stanza + len - strlen("desc"), "desc") == 0
                    ? "  - name: __key__\n"
                    : "  - name: __key__\n    direction: desc\n";
    const char *yaml = TEXT("indexes:\n%.*s\n%s", len, stanza, other);
    struct base_status status;
    const Strata__Queryapi__V1__LoadReply *reply = model_send(
        w, LOAD_INDEXES,
        TEXT("{'projectId':'%s','yaml':'%s'}", w->project, bed_base64(w->t, ch_data_str(yaml))),
        &status);
    EXPECT(reply, "%s: %s", yaml, base_status_text(&status));
    /* After a crash, the first try may have added the index. */
    EXPECT(w->retries || (reply->n_added == 1 && reply->added[0]->ready), "%s", yaml);
    w->missing++;
}

static const char *read_options(struct model_checker *w)
{
    static const char *const options[] = { "", "'newTransaction':{}",
                                           "'newTransaction':{'readOnly':{}}" };
    int which = pick(w, 8);
    return w->reading == MODEL_AT_SNAPSHOT ? w->snapshot : options[which < 3 ? which : 0];
}

static const qry_time *read_time_of(int method, const void *reply)
{
    if (method == LOOKUP)
        return ((const Google__Datastore__V1__LookupResponse *)reply)->read_time;
    return method == RUN_QUERY ? ((const qry_run_query_reply *)reply)->batch->read_time
                               : ((const qry_aggregate_reply *)reply)->batch->read_time;
}

void *model_ask(struct model_checker *w, int method, const char *fields, const char **json)
{
    bool ad_hoc = method != LOOKUP && (w->ad_hoc || w->reading == MODEL_AT_SNAPSHOT);
    struct base_status status;
    void *reply;
    *json = TEXT("{'projectId':'%s','readOptions':{%s},%s}", w->project, read_options(w), fields);
    for (int tries = 0;
         !(reply = model_send(w, ad_hoc ? bed_ad_hoc(method) : method, *json, &status)); tries++) {
        EXPECT(status.code == BASE_FAILED_PRECONDITION && !ad_hoc && tries < INDEXES_MAX, "%s: %s",
               *json, base_status_text(&status));
        load_recommended(w, base_status_text(&status));
        base_status_free(&status);
    }
    if (w->reading == MODEL_BESIDE_WRITERS) {
        w->follow(w, qry_time_us(read_time_of(method, reply)));
        work_out_answer(w);
    }
    return reply;
}

/* The query's text without its last "}", behind the partition and the field's name. */
static const char *open_query(struct model_checker *w, const char *name, bool keys_only)
{
    struct base_buf out = { 0 };
    base_buf_printf(&out, "'partitionId':{'namespaceId':'%s'},%s", w->query.name_space, name);
    model_put_query(&out, &w->query, keys_only);
    return base_buf_keep_str(&w->t->arena, &out);
}

/* A part of a query's results. Zero and NULL leave a field out. */
struct window {
    int offset, limit;
    const char *start, *end;
    bool only_skips; /* The limit is 0. */
};

/* Goes on from batch to batch as clients do, and returns all batches as one. */
static CH_WAITS const qry_batch *run(struct model_checker *w, struct window left, const char **json)
{
    const char *query = open_query(w, "'query':", pick(w, 2));
    qry_batch *all = BASE_NEW(&w->t->arena, qry_batch);
    do {
        const char *fields =
            TEXT("%s,'offset':%d,'startCursor':'%s','endCursor':'%s'%s}", query, left.offset,
                 left.start ? left.start : "", left.end ? left.end : "",
                 left.limit || left.only_skips
                     ? TEXT(",'limit':%d", left.limit - (int)all->n_entity_results)
                     : "");
        const qry_batch *batch =
            ((qry_run_query_reply *)model_ask(w, RUN_QUERY, fields, json))->batch;
        const char *end = bed_base64(w->t, batch->end_cursor);
        left.offset -= batch->skipped_results;
        EXPECT(left.offset == 0 || (left.offset > 0 && batch->n_entity_results == 0),
               "%d are left to skip: %s", left.offset, *json);
        EXPECT(batch->more_results != MORE(NOT_FINISHED) || !left.start ||
                   strcmp(end, left.start) != 0,
               "no progress: %s", *json);
        for (size_t i = 0; i < batch->n_entity_results; i++) {
            BASE_GROW(&w->t->arena, all->entity_results, all->n_entity_results);
            all->entity_results[all->n_entity_results++] = batch->entity_results[i];
        }
        w->empty += batch->more_results == MORE(NOT_FINISHED) && batch->n_entity_results == 0 &&
                    batch->skipped_results == 0;
        all->skipped_results += batch->skipped_results;
        all->more_results = batch->more_results;
        all->end_cursor = batch->end_cursor;
        left.start = end;
    } while (all->more_results == MORE(NOT_FINISHED));
    return all;
}

/* ---- results ---- */

static bool is_key_of(const qry_key *key, const struct model_entity *entity)
{
    bool same = (int)key->n_path == entity->depth;
    for (int i = 0; same && i < entity->depth; i++)
        same = key->path[i]->id == entity->path[i].id &&
               base_bytes_eq_str(ch_bytes_of(key->path[i]->kind), entity->path[i].kind);
    return same;
}

static bool is_result(const struct model_checker *w, const qry_result *result,
                      const struct model_result *expected)
{
    bool same = is_key_of(result->entity->key, expected->entity);
    if (same && w->query.projected_count == 0 && result->entity->n_properties > 0)
        return model_revision(result->entity) == expected->entity->revision;
    for (int i = 0; same && i < w->query.projected_count; i++) {
        int p = w->query.projected[i];
        same = false;
        for (size_t k = 0; !same && k < result->entity->n_properties; k++) {
            const qry_property *property = result->entity->properties[k];
            same = base_bytes_eq_str(ch_bytes_of(property->key), model_names[p]) &&
                   property->value->meaning == QRY_PROJECTED &&
                   model_is_value(property->value, expected->at[p]);
        }
    }
    return same;
}

void model_check_whole(struct model_checker *w, const qry_batch *batch, const char *json)
{
    EXPECT((int)batch->n_entity_results == w->count, "%zu results, not %d: %s",
           batch->n_entity_results, w->count, json);
    for (int i = 0; i < w->count; i++) {
        int at = i;
        while (at < w->count && w->sorted_by <= MODEL_PROPERTIES &&
               !is_result(w, batch->entity_results[i], &w->all[at]))
            at++;
        EXPECT(at < w->count && is_result(w, batch->entity_results[i], &w->all[at]),
               "result %d of %s", i, json);
        struct model_result found = w->all[at];
        memmove(&w->all[i + 1], &w->all[i], (size_t)(at - i) * sizeof(found));
        w->all[i] = found;
        EXPECT(i == 0 || model_compare(&w->all[i - 1], &found, &w->query, w->sorted_by) <= 0,
               "result %d stands too late: %s", i, json);
    }
}

void model_check_part(const struct model_checker *w, const qry_batch *batch, int from, int count,
                      const char *json)
{
    for (int i = 0; i < (int)batch->n_entity_results && i < count; i++)
        EXPECT(is_result(w, batch->entity_results[i], &w->all[from + i]), "result %d of %s", i,
               json);
    EXPECT((int)batch->n_entity_results == count, "%zu results, not %d: %s",
           batch->n_entity_results, count, json);
}

/* Through all results by pages of `limit`, the cursor of any result among them being as good as the
 * page's end. */
static CH_WAITS void check_pages(struct model_checker *w, int limit)
{
    const char *cursor = NULL, *json;
    for (int at = 0; at <= w->count;) {
        const qry_batch *batch = run(w, (struct window){ .limit = limit, .start = cursor }, &json);
        int left = w->count - at;
        model_check_part(w, batch, at, MIN(left, limit), json);
        if (left <= limit) {
            /* At the limit exactly, "maybe more" is allowed; a short page is surely the last. */
            EXPECT(left == limit || batch->more_results == MORE(NO_MORE_RESULTS), "%s", json);
            return;
        }
        EXPECT(batch->more_results == MORE(MORE_RESULTS_AFTER_LIMIT), "%s", json);
        int used = 1 + pick(w, limit);
        cursor = bed_base64(w->t, used == limit ? batch->end_cursor
                                                : batch->entity_results[used - 1]->cursor);
        at += used;
    }
}

static CH_WAITS void check_offset(struct model_checker *w, struct window window)
{
    const char *json;
    int skipped = MIN(window.offset, w->count), left = w->count - skipped;
    const qry_batch *batch = run(w, window, &json);
    bool has_limit = window.limit || window.only_skips;
    model_check_part(w, batch, skipped, has_limit ? MIN(left, window.limit) : left, json);
    EXPECT(batch->skipped_results == skipped, "%d skipped: %s", batch->skipped_results, json);
}

static CH_WAITS void check_end(struct model_checker *w, int last)
{
    const char *json, *end = bed_base64(w->t, w->whole->entity_results[last]->cursor);
    const qry_batch *batch = run(w, (struct window){ .end = end }, &json);
    model_check_part(w, batch, 0, last + 1, json);
    EXPECT(batch->more_results == MORE(MORE_RESULTS_AFTER_CURSOR), "%s", json);
}

void model_check_results(struct model_checker *w)
{
    const char *json;
    work_out_answer(w);
    w->whole = run(w, (struct window){ 0 }, &json);
    model_check_whole(w, w->whole, json);
    EXPECT(w->whole->more_results == MORE(NO_MORE_RESULTS), "%s", json);
    w->results += w->count;
    check_pages(w, (1 + pick(w, 5)) * (w->model.count / MODEL_ENTITIES));
    bool only_skips = pick(w, 4) == 0;
    check_offset(w, (struct window){ .offset = pick(w, w->count + 2),
                                     .limit = only_skips ? 0 : 3,
                                     .only_skips = only_skips });
    if (w->count > 0)
        check_end(w, pick(w, w->count));
}

void model_check_rest(struct model_checker *w, int offset)
{
    check_offset(w, (struct window){ .offset = offset });
}

/* ---- cursors in other queries ---- */

enum change { OTHER_FILTER, REVERSED, NO_PROJECTION, CHANGES };

/* Compares a result of the query with the result of another query that a cursor follows. */
static int compare_with_place(const struct model_checker *w, const struct model_result *result,
                              const struct model_result *place)
{
    const struct model_query *query = &w->query;
    struct model_result group = *place;
    if (query->distinct_count > 0) { /* the cursor is beside all with its distinct value */
        group = *result;
        group.at[query->distinct[0]] = place->at[query->distinct[0]];
    }
    return model_compare(result, &group, query, MODEL_PROPERTIES + 1);
}

/* The cursor after any result splits the results of a changed query at that result's position. */
static CH_WAITS void check_changed_query(struct model_checker *w, enum change change)
{
    int which = pick(w, w->count), before = 0;
    struct model_result place = w->all[which];
    const char *json, *cursor = bed_base64(w->t, w->whole->entity_results[which]->cursor);
    if (change == NO_PROJECTION)
        w->query.projected_count = 0;
    if ((change == OTHER_FILTER && !model_move_filter(&w->model, &w->query)) ||
        (change == REVERSED && !model_reverse(&w->query)))
        return;
    work_out_answer(w);
    while (before < w->count &&
           compare_with_place(w, &w->all[before], &place) < (change == REVERSED ? 0 : 1))
        before++;
    const qry_batch *batch = run(w, (struct window){ .start = cursor }, &json);
    model_check_part(w, batch, before, w->count - before, json);
    batch = run(w, (struct window){ .end = cursor }, &json);
    model_check_part(w, batch, 0, before, json);
    w->carried += before > 0 && before < w->count;
}

void model_check_changed_query(struct model_checker *w)
{
    struct model_query query = w->query;
    if (w->count > 0 && w->sorted_by > MODEL_PROPERTIES)
        check_changed_query(w,
                            (enum change)pick(w, query.projected_count ? CHANGES : NO_PROJECTION));
    w->query = query;
}

/* ---- aggregations ---- */

static const qry_value *aggregate_at(const qry_aggregate_reply *reply, size_t i)
{
    return reply->batch->aggregation_results[0]->aggregate_properties[i]->value;
}

static bool is_double(const qry_value *value, double expected)
{
    return value->value_type_case == VALUE(DOUBLE_VALUE) &&
           (isnan(expected) ? isnan(value->double_value) : value->double_value == expected);
}

static bool projects(const struct model_query *query, int property)
{
    for (int i = 0; i < query->projected_count; i++)
        if (query->projected[i] == property)
            return true;
    return false;
}

/* The values that result `at` adds to a sum over the results that begin at `from`. An entity counts
 * once, or once for each element if the property itself is projected. */
static int added_values(const struct model_checker *w, int property, int from, int at,
                        struct model_value values[MODEL_VALUES])
{
    const struct model_result *result = &w->all[at];
    const struct model_value own = result->at[property];
    bool projected = projects(&w->query, property);
    for (const struct model_result *other = &w->all[from]; other < result; other++)
        if (other->entity == result->entity &&
            (!projected ||
             (other->at[property].type == own.type && other->at[property].number == own.number)))
            return 0;
    if (!projected)
        return model_elements(&w->query, result->entity, property, values);
    values[0] = own;
    return 1;
}

/* The model's numbers are small halves, so their sum is exact in any order. */
static void check_sum_and_average(const struct model_checker *w, int property, int from, int to,
                                  const qry_value *sum, const qry_value *average, const char *json)
{
    int numbers = 0;
    double total = 0;
    bool whole = true;
    for (int at = from; at < to; at++) {
        struct model_value values[MODEL_VALUES];
        for (int i = added_values(w, property, from, at, values); i-- > 0;) {
            if (values[i].type != M_NUMBER && values[i].type != M_DOUBLE)
                continue;
            total += model_number(values[i]);
            numbers++;
            whole = whole && values[i].type == M_NUMBER;
        }
    }
    EXPECT(whole
               ? sum->value_type_case == VALUE(INTEGER_VALUE) && (double)sum->integer_value == total
               : is_double(sum, total),
           "the sum is %s, not %g: %s", bed_json(w->t, sum), total, json);
    if (!average)
        return;
    EXPECT(numbers ? is_double(average, total / numbers)
                   : average->value_type_case == VALUE(NULL_VALUE),
           "the average is %s, not %g / %d: %s", bed_json(w->t, average), total, numbers, json);
}

void model_check_count(struct model_checker *w)
{
    work_out_answer(w);
    int offset = pick(w, 4), limit = pick(w, 2) ? pick(w, w->count + 2) : INT32_MAX;
    const char *json,
        *query = open_query(
            w, "'aggregationQuery':{'aggregations':[{'count':{}}],'nestedQuery':", false);
    const qry_aggregate_reply *reply =
        model_ask(w, AGGREGATE, TEXT("%s,'offset':%d,'limit':%d}}", query, offset, limit), &json);
    int got = (int)aggregate_at(reply, 0)->integer_value;
    int expected = MIN(MAX(w->count - offset, 0), limit);
    EXPECT(got == expected, "the count is %d, not %d: %s", got, expected, json);
}

static void sort_by(struct model_checker *w, int property)
{
    struct model_query *query = &w->query;
    for (int i = 0; i < query->order_count; i++)
        if (query->orders[i] == property)
            return;
    query->descending[query->order_count] = pick(w, 2);
    query->orders[query->order_count++] = property;
}

static bool filters_by(const struct model_query *query, int property)
{
    bool filters = query->any_count > 0;
    for (int i = 0; i < query->all_count; i++)
        filters = filters || query->all[i].property == property;
    return filters;
}

/* The server may choose the direction of a summed or projected property. That would decide which
 * entities a window has, and which of two equalities on an array counts. So such a query sorts. */
static void choose_sums(struct model_checker *w, bool has_window)
{
    struct model_query *query = &w->query;
    bool sorts = has_window || query->distinct_count > 0;
    query->by_key = false;
    query->added_count = 1 + (pick(w, 3) == 0);
    if (pick(w, 2))
        query->projected_count = 0;
    for (int i = 0; i < query->added_count; i++) {
        query->added[i] = pick(w, MODEL_PROPERTIES);
        sorts = sorts || filters_by(query, query->added[i]);
    }
    for (int i = 0; sorts && i < query->distinct_count; i++)
        sort_by(w, query->distinct[i]);
    for (int i = 0; sorts && i < query->projected_count; i++)
        sort_by(w, query->projected[i]);
    for (int i = 0; sorts && i < query->added_count; i++)
        sort_by(w, query->added[i]);
}

static const char *operation(struct model_checker *w, const char *name, int property)
{
    return TEXT("{'%s':{'property':{'name':'%s'}}}", name, model_names[property]);
}

void model_check_sums(struct model_checker *w)
{
    struct model_query *query = &w->query;
    bool has_window = pick(w, 2), counts = !query->kind || pick(w, 2), was_ad_hoc = w->ad_hoc;
    const char *json, *list = "";
    query->added_count = 0;
    if (query->kind) {
        choose_sums(w, has_window);
        list = TEXT("%s,%s,%s", operation(w, "sum", query->added[0]),
                    operation(w, "avg", query->added[0]),
                    operation(w, "sum", query->added[query->added_count - 1]));
    }
    if (counts)
        list =
            TEXT("%s%s{'count':{}},{'alias':'some','count':{'upTo':'2'}}", list, *list ? "," : "");
    work_out_answer(w);
    int offset = has_window ? pick(w, 3) : 0, limit = pick(w, w->count + 2);
    const char *name = TEXT("'aggregationQuery':{'aggregations':[%s],'nestedQuery':", list);
    const char *window = has_window ? TEXT(",'offset':%d,'limit':%d", offset, limit) : "";
    w->ad_hoc = was_ad_hoc || pick(w, 2); /* Most sums would need an index of their own. */
    const qry_aggregate_reply *reply =
        model_ask(w, AGGREGATE, TEXT("%s%s}}", open_query(w, name, false), window), &json);
    w->ad_hoc = was_ad_hoc;

    int from = MIN(offset, w->count), to = has_window ? MIN(from + limit, w->count) : w->count;
    if (query->kind) {
        check_sum_and_average(w, query->added[0], from, to, aggregate_at(reply, 0),
                              aggregate_at(reply, 1), json);
        check_sum_and_average(w, query->added[query->added_count - 1], from, to,
                              aggregate_at(reply, 2), NULL, json);
    }
    if (!counts)
        return;
    size_t at = query->kind ? 3 : 0;
    int got = (int)aggregate_at(reply, at)->integer_value;
    EXPECT(got == to - from, "the count is %d, not %d: %s", got, to - from, json);
    EXPECT(aggregate_at(reply, at + 1)->integer_value == MIN(got, 2), "%s", json);
}

/* ---- lookups ---- */

/* The last element's id is the entity's place in the model, counted from 1. */
static const struct model_entity *entity_of(const struct model_checker *w, const qry_result *result)
{
    const qry_key *key = result->entity->key;
    return &w->model.entities[key->path[key->n_path - 1]->id - 1];
}

void model_check_lookup(struct model_checker *w)
{
    struct base_buf keys = { 0 };
    size_t asked = 0;
    const char *json;
    int step = 1 + pick(w, 1 << pick(w, 8));
    for (int i = pick(w, MIN(step, w->model.count)); i < w->model.count; i += step) {
        base_buf_put_str(&keys, asked++ ? "," : "'keys':[");
        model_put_key(&keys, &w->model.entities[i]);
    }
    const Google__Datastore__V1__LookupResponse *reply =
        model_ask(w, LOOKUP, TEXT("%s]", base_buf_keep_str(&w->t->arena, &keys)), &json);
    EXPECT(reply->n_found + reply->n_missing == asked, "%zu found and %zu missing: %s",
           reply->n_found, reply->n_missing, json);
    for (size_t i = 0; i < reply->n_found; i++) {
        const struct model_entity *entity = entity_of(w, reply->found[i]);
        EXPECT(!entity->deleted && entity->revision == model_revision(reply->found[i]->entity),
               "%s is stale: %s", bed_json(w->t, reply->found[i]), json);
    }
    for (size_t i = 0; i < reply->n_missing; i++)
        EXPECT(entity_of(w, reply->missing[i])->deleted, "%s is missing: %s",
               bed_json(w->t, reply->missing[i]), json);
}
