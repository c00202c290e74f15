/* model_metadata.c: compares queries of __namespace__, __kind__ and __property__ with the model.
 * See model_checks.h. */
#include <sys/param.h>

#include "model_checks.h"

#define MORE(name) GOOGLE__DATASTORE__V1__QUERY_RESULT_BATCH__MORE_RESULTS_TYPE__##name
#define TEXT(...) base_arena_printf(&w->t->arena, __VA_ARGS__)

enum about { NAMESPACES, KINDS, PROPERTIES, ABOUTS };
enum { NAMES_MAX = 2 * MODEL_PROPERTIES };

/* Each name is the names in a result's key, and each of those is followed by a slash. */
struct names {
    const char *items[NAMES_MAX];
    int count;
};

/* NULL stands for any kind, and -1 for any property. */
static bool exists(const struct model *m, const char *name_space, const char *kind, int property)
{
    for (const struct model_entity *e = m->entities; e < m->entities + m->count; e++)
        if (!e->deleted && strcmp(e->name_space, name_space) == 0 &&
            (!kind || strcmp(e->path[e->depth - 1].kind, kind) == 0) &&
            (property < 0 || model_several(e, property) > 0))
            return true;
    return false;
}

static struct names names_expected(struct model_checker *w, enum about about)
{
    static const char *const name_spaces[] = { "", "n" }, *const kinds[] = { "K", "L" };
    const char *own = w->query.name_space;
    struct names names = { .count = 0 };
    for (int i = 0; i < 2; i++) {
        if (about == NAMESPACES && exists(&w->model, name_spaces[i], NULL, -1))
            names.items[names.count++] = TEXT("%s/", name_spaces[i]);
        if (about == KINDS && exists(&w->model, own, kinds[i], -1))
            names.items[names.count++] = TEXT("%s/", kinds[i]);
        for (int p = 0; about == PROPERTIES && p < MODEL_PROPERTIES; p++)
            if (exists(&w->model, own, kinds[i], p))
                names.items[names.count++] = TEXT("%s/%s/", kinds[i], model_names[p]);
    }
    return names;
}

static const char *name_of(struct model_checker *w, const qry_key *key)
{
    const char *name = "";
    for (size_t i = 0; i < key->n_path; i++) {
        bool is_named = key->path[i]->id_type_case == ELEMENT(NAME);
        struct base_bytes part = is_named ? ch_bytes_of(key->path[i]->name) : BASE_BYTES_LIT("");
        name = TEXT("%s%.*s/", name, BASE_FMT(part));
    }
    return name;
}

/* The tests keep entities of their own in the namespace "markers", which a filter leaves out. */
static CH_WAITS const qry_batch *list(struct model_checker *w, enum about about, const char *window,
                                      const char **json)
{
    static const char *const kinds[] = { "__namespace__", "__kind__", "__property__" };
    const char *partition = TEXT("'partitionId':{'namespaceId':'%s'}", w->query.name_space);
    const char *fields =
        TEXT("%s,'query':{'kind':[{'name':'%s'}],%s,'filter':{'propertyFilter':{'property':{'name':"
             "'__key__'},'op':'NOT_EQUAL','value':{'keyValue':{%s,'path':[{'kind':'__namespace__',"
             "'name':'markers'}]}}}}}",
             partition, kinds[about], window, partition);
    return ((const qry_run_query_reply *)model_ask(w, RUN_QUERY, fields, json))->batch;
}

static void check_names(struct model_checker *w, const qry_batch *batch, const struct names *names,
                        int from, int to, const char *json)
{
    EXPECT((int)batch->n_entity_results == to - from, "%zu names, not %d: %s",
           batch->n_entity_results, to - from, json);
    for (int i = from; i < to; i++) {
        const char *name = name_of(w, batch->entity_results[i - from]->entity->key);
        EXPECT(strcmp(name, names->items[i]) == 0, "%s, not %s: %s", name, names->items[i], json);
    }
    EXPECT(to == names->count ? batch->more_results != MORE(NOT_FINISHED)
                              : batch->more_results == MORE(MORE_RESULTS_AFTER_LIMIT),
           "more_results is %d: %s", batch->more_results, json);
}

void model_check_metadata(struct model_checker *w)
{
    enum about about = (enum about)model_pick(&w->model, ABOUTS);
    int most = about == PROPERTIES ? NAMES_MAX : 3;
    int offset = model_pick(&w->model, 6) ? model_pick(&w->model, most) : INT32_MAX;
    int limit = model_pick(&w->model, most);
    const char *json;

    const qry_batch *batch = list(w, about, TEXT("'offset':%d,'limit':%d", offset, limit), &json);
    struct names names = names_expected(w, about);
    int from = MIN(offset, names.count), to = MIN(from + limit, names.count);
    EXPECT(batch->skipped_results == from, "%d skipped, not %d: %s", batch->skipped_results, from,
           json);
    check_names(w, batch, &names, from, to, json);

    bool after_skipped = from > 0 && model_pick(&w->model, 2);
    const char *cursor =
        bed_base64(w->t, after_skipped ? batch->skipped_cursor : batch->end_cursor);
    batch = list(w, about, TEXT("'startCursor':'%s'", cursor), &json);
    check_names(w, batch, &names, after_skipped ? from : to, names.count, json);
}
