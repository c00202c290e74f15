/* growth.c: see growth.h. */
#include "growth.h"

#include <stdio.h>
#include <stdlib.h>

#include "chassis/version.h"
#include "google/protobuf/wrappers.pb-c.h"

enum { FIRST = 100000, ROUNDS = 400, COMMIT_ROUNDS = 200, FLAT_FACTOR = 2, LINEAR_FACTOR = 12 };

enum { REQUESTS, ROWS, COMMITS, MEASURES };
static const struct {
    const char *name;
    uint64_t slack;
} measures[MEASURES] = { { "requests", 2 }, { "rows", 20 }, { "commits", 0 } };

struct cost {
    uint64_t of[MEASURES];
};

/* One shape at one size. */
static struct run {
    const struct shape *shape;
    int rounds, round;
    ProtobufCBinaryData cursor;
    struct cost filling, costs[REQUESTS_MAX];
} * run;

/* ---- requests and answers ---- */

/* `text` follows a "$(". */
static long number_of(const char *text)
{
    static const char letters[] = "iamzn";
    const long values[] = { FIRST + run->round, FIRST, FIRST + run->rounds / 2,
                            FIRST + run->rounds - 1, run->rounds };
    long value = values[strchr(letters, text[0]) - letters];
    if (text[1] != '/' && text[1] != '%')
        return value + strtol(text + 1, NULL, 10);
    ldiv_t divided = ldiv(value, strtol(text + 2, NULL, 10));
    return text[1] == '/' ? divided.quot : divided.rem;
}

/* Fills in the numbers, and drops the comma at the end of each list. */
static const char *expand(struct bed *t, const char *text)
{
    struct base_buf out = { 0 };
    for (; *text; text++) {
        if (*text == '$') {
            base_buf_printf(&out, "%ld", number_of(text + 2));
            text = strchr(text, ')');
        } else if (*text != ',' || !strchr("]}", text[1])) {
            base_buf_put_u8(&out, (uint8_t)*text);
        }
    }
    return base_buf_keep_str(&t->arena, &out);
}

struct answer {
    const char **words;
    size_t count;
};

static void add_word(struct bed *t, struct answer *answer, const char *word)
{
    BASE_GROW(&t->arena, answer->words, answer->count);
    answer->words[answer->count++] = word;
}

static void add_number(struct bed *t, struct answer *answer, int64_t number)
{
    add_word(t, answer, base_arena_printf(&t->arena, "%lld", (long long)number));
}

static void add_results(struct bed *t, struct answer *answer, qry_result **results, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const qry_key *key = results[i]->entity->key;
        const qry_path_element *last = key->path[key->n_path - 1];
        if (last->id_type_case == ELEMENT(ID))
            add_number(t, answer, last->id);
        else
            add_word(t, answer, base_bytes_cstr(&t->arena, ch_bytes_of(last->name)));
    }
}

static const char *text_of(struct bed *t, const struct answer *answer)
{
    const char *text = "";
    if (answer->count > 4)
        return base_arena_printf(&t->arena, "%s .. %s (%zu)", answer->words[0],
                                 answer->words[answer->count - 1], answer->count);
    for (size_t i = 0; i < answer->count; i++)
        text = base_arena_printf(&t->arena, "%s%s%s", text, i ? " " : "", answer->words[i]);
    return text;
}

static void *message_of(struct bed *t, const struct request *request)
{
    const char *text = expand(t, request->text), *binding = "";
    struct base_buf gql = { 0 };
    if (*text == '{')
        return bed_request(t, request->method, "%s", text);
    if (strchr(text, '@'))
        binding =
            base_arena_printf(&t->arena, "'cursor':{'cursor':'%s'}", bed_base64(t, run->cursor));
    for (; *text; text++)
        base_buf_printf(&gql, "%s%c", *text == '\'' ? "\\" : "", *text);
    return bed_request(t, request->method,
                       "{'partitionId':{'namespaceId':'%s'},'gqlQuery':{'allowLiterals':true,"
                       "'queryString':'%s','namedBindings':{%s}}}",
                       expand(t, request->name_space ?: ""), base_buf_keep_str(&t->arena, &gql),
                       binding);
}

/* Continues from batch to batch, as clients do. Returns the end cursor. */
static CH_WAITS ProtobufCBinaryData add_batches(struct bed *t, struct answer *answer,
                                                qry_run_query_request *request,
                                                const qry_run_query_reply *reply)
{
    for (;; reply = bed_send(t, RUN_QUERY, request, NULL)) {
        const qry_batch *batch = reply->batch;
        add_results(t, answer, batch->entity_results, batch->n_entity_results);
        if (batch->more_results != MORE(NOT_FINISHED))
            return batch->end_cursor;
        request->query_type_case = GOOGLE__DATASTORE__V1__RUN_QUERY_REQUEST__QUERY_TYPE_QUERY;
        qry_query_proto *query = request->query = reply->query ?: request->query;
        query->start_cursor = batch->end_cursor;
        query->offset -= batch->skipped_results;
        if (query->limit)
            query->limit->value -= (int32_t)batch->n_entity_results;
    }
}

static CH_WAITS const char *ask(struct bed *t, const struct request *request)
{
    struct answer answer = { 0 };
    struct base_status status;
    void *message = message_of(t, request), *reply = bed_send(t, request->method, message, &status);
    cr_assert(reply, "%s: %s", request->text, base_status_text(&status));
    if (request->method == RUN_QUERY) {
        ProtobufCBinaryData end = add_batches(t, &answer, message, reply);
        run->cursor = strchr(request->text, '@') ? run->cursor : end;
    } else if (request->method == LOOKUP) {
        const qry_lookup_reply *lookup = reply;
        add_results(t, &answer, lookup->found, lookup->n_found);
    } else if (request->method == AGGREGATE) {
        const Google__Datastore__V1__RunAggregationQueryResponse *all = reply;
        const Google__Datastore__V1__AggregationResult *result = all->batch->aggregation_results[0];
        for (size_t i = 0; i < result->n_aggregate_properties; i++)
            add_number(t, &answer, result->aggregate_properties[i]->value->integer_value);
    }
    return text_of(t, &answer);
}

/* ---- one size ---- */

static struct cost cost_since(struct bed *t, struct cost start)
{
    const struct double_store *s = &t->store;
    return (struct cost){ { s->gets + s->scans - start.of[REQUESTS],
                            s->got + s->scanned + s->counted + s->mapped - start.of[ROWS],
                            s->commits_done - start.of[COMMITS] } };
}

static CH_WAITS void pass(struct bed *t, ch_time time)
{
    ch_sleep_until(t->env, ch_in(t->env, time));
}

static CH_WAITS void fill(struct bed *t, const struct shape *shape)
{
    struct base_buf mutations = { 0 };
    for (run->round = 0; run->round < run->rounds; run->round++) {
        base_buf_printf(&mutations, "%s%s", mutations.len ? "," : "", expand(t, shape->round));
        if ((run->round + 1) % COMMIT_ROUNDS == 0)
            bed_call(t, WRITE("%s"), base_buf_keep_str(&t->arena, &mutations));
    }
    if (shape->after)
        bed_call(t, WRITE("%s"), expand(t, shape->after));
    if (shape->statistics) {
        ((struct qry_config *)t->server->config)->statistics_every = 3600 * CH_S;
        pass(t, 70 * CH_S);
    }
}

static CH_WAITS void story(struct bed *t)
{
    const struct shape *shape = run->shape;
    t->store.plain_answers = true;
    t->argv[5] = "--statistics-every=0s";
    bed_restart(t);
    pass(t, CH_S);
    ((struct qry_config *)t->server->config)->unindexed_queries = shape->sorts;
    if (shape->indexes) {
        const char *yaml = base_arena_printf(&t->arena, "indexes: [%s]", expand(t, shape->indexes));
        bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}", bed_base64(t, ch_data_str(yaml)));
        pass(t, 10 * CH_S);
    }
    struct cost start = cost_since(t, (struct cost){ 0 });
    fill(t, shape);
    run->filling = cost_since(t, start);
    for (size_t i = 0; i < REQUESTS_MAX && shape->requests[i].text; i++) {
        const struct request *request = &shape->requests[i];
        start = cost_since(t, (struct cost){ 0 });
        const char *answer = ask(t, request), *wanted = expand(t, request->answer);
        run->costs[i] = cost_since(t, start);
        cr_expect_str_eq(answer, wanted, "\"%s\", not \"%s\": %s", answer, wanted, request->text);
    }
}

/* ---- the two sizes ---- */

static uint64_t factor_of(enum growth growth, int measure)
{
    return growth == FLAT || (growth == PAGED && measure != ROWS) ? FLAT_FACTOR : LINEAR_FACTOR;
}

/* Linear work must also come in pages: it may not make a request for every few rounds. */
static bool is_bounded(const char *name, const char *what, enum growth growth, struct cost small,
                       struct cost large)
{
    enum { PAGE_ROUNDS_MIN = 20 };
    bool bounded = large.of[REQUESTS] + large.of[COMMITS] <= 10 * ROUNDS / PAGE_ROUNDS_MIN;
    for (int i = 0; i < MEASURES; i++)
        bounded &= large.of[i] <= small.of[i] * factor_of(growth, i) + measures[i].slack;
    if (bounded && !getenv("STRATA_GROWTH"))
        return true;
    struct base_buf counts = { 0 };
    for (int i = 0; i < MEASURES; i++)
        base_buf_printf(&counts, " %llu to %llu %s;", (unsigned long long)small.of[i],
                        (unsigned long long)large.of[i], measures[i].name);
    fprintf(stderr, "%s: %s%s:%.*s %s\n", name, bounded ? "" : "NOT ",
            growth == FLAT    ? "flat"
            : growth == PAGED ? "paged"
                              : "linear",
            BASE_FMT(base_buf_bytes(&counts)), what);
    base_buf_free(&counts);
    return bounded;
}

void growth_check(const char *name, const struct shape *shape)
{
    CH_FIBER_ENTRY();
    struct run runs[2] = { { shape, ROUNDS }, { shape, 10 * ROUNDS } };
    for (int i = 0; i < 2; i++) {
        run = &runs[i];
        bed_run(ch_program_level(), story);
    }
    run = NULL;
    bool bounded = is_bounded(name, "filling", LINEAR, runs[0].filling, runs[1].filling);
    for (size_t i = 0; i < REQUESTS_MAX && shape->requests[i].text; i++)
        bounded &= is_bounded(name, shape->requests[i].text, shape->requests[i].growth,
                              runs[0].costs[i], runs[1].costs[i]);
    cr_assert(bounded, "a cost of %s grows too fast", name);
}
