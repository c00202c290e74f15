/* model_json.c: writes the model's entities and queries as JSON. See model.h. */
#include <math.h>

#include "model.h"

static void put_path(struct base_buf *out, const char *name_space, const struct model_element *path,
                     int depth)
{
    base_buf_printf(out, "{'partitionId':{'namespaceId':'%s'},'path':[", name_space);
    for (int i = 0; i < depth; i++)
        base_buf_printf(out, "%s{'kind':'%s','id':'%d'}", i ? "," : "", path[i].kind, path[i].id);
    base_buf_put_str(out, "]}");
}

void model_put_key(struct base_buf *out, const struct model_entity *entity)
{
    put_path(out, entity->name_space, entity->path, entity->depth);
}

static void put_double(struct base_buf *out, double value, bool other)
{
    if (isnan(value))
        base_buf_put_str(out, "'NaN'");
    else if (isinf(value))
        base_buf_put_str(out, value < 0 ? "'-Infinity'" : "'Infinity'");
    else
        base_buf_printf(out, "%s%.1f", value == 0 && other ? "-" : "", value);
}

static void put_key_value(struct base_buf *out, const struct model_key *key)
{
    base_buf_printf(out,
                    "{'partitionId':{'projectId':'%s','databaseId':'%s'},"
                    "'path':[{'kind':'Z','id':'%d'}]}",
                    key->project, key->database, key->id);
}

static void put_value(struct base_buf *out, struct model_value value)
{
    int n = value.number;
    switch (value.type) {
    case M_NULL:
        base_buf_put_str(out, "{'nullValue':null}");
        break;
    case M_NUMBER:
        if (value.other)
            base_buf_printf(out, "{'timestampValue':'1970-01-01T00:00:00.00000%dZ'}", n);
        else
            base_buf_printf(out, "{'integerValue':'%d'}", n);
        break;
    case M_BOOLEAN:
        base_buf_printf(out, "{'booleanValue':%s}", n ? "true" : "false");
        break;
    case M_TEXT: /* "v0", "v1", "v2" */
        base_buf_printf(out, value.other ? "{'blobValue':'dj%c='}" : "{'stringValue':'v%c'}",
                        (value.other ? "AEI" : "012")[n]);
        break;
    case M_DOUBLE:
        base_buf_put_str(out, "{'doubleValue':");
        put_double(out, model_number(value), value.other);
        base_buf_put_str(out, "}");
        break;
    case M_POINT:
        base_buf_printf(out, "{'geoPointValue':{'latitude':%d,'longitude':%d}}", n, -n);
        break;
    default:
        base_buf_put_str(out, "{'keyValue':");
        put_key_value(out, &model_keys[n]);
        base_buf_put_str(out, "}");
    }
}

static void put_property(struct base_buf *out, const struct model_entity *entity, int property)
{
    int count = entity->counts[property];
    if (count < 0) {
        put_value(out, entity->values[property][0]);
        if (entity->excluded[property]) {
            out->len--;
            base_buf_put_str(out, ",'excludeFromIndexes':true}");
        }
        return;
    }
    base_buf_put_str(out, "{'arrayValue':{'values':[");
    for (int i = 0; i < count; i++) {
        base_buf_put_str(out, i ? "," : "");
        put_value(out, entity->values[property][i]);
    }
    base_buf_put_str(out, "]}}");
}

/* The values that are no keys go to a property that has the dot in its name. */
static void put_inner_keys(struct base_buf *out, const struct model_entity *entity)
{
    const struct model_value *values = entity->values[0];
    struct model_entity others = { 0 };
    base_buf_put_str(out, "'o':{'arrayValue':{'values':[{'entityValue':{}}");
    for (int i = 0; i < (entity->counts[0] < 0 ? 1 : entity->counts[0]); i++)
        if (values[i].type == M_KEY) {
            base_buf_put_str(out, ",{'entityValue':{'key':");
            put_key_value(out, &model_keys[values[i].number]);
            base_buf_put_str(out, "}}");
        } else {
            others.values[0][others.counts[0]++] = values[i];
        }
    base_buf_put_str(out, others.counts[0] ? "]}},'o.__key__':" : "]}}");
    if (others.counts[0])
        put_property(out, &others, 0);
}

void model_put_entity(struct base_buf *out, const struct model_entity *entity)
{
    enum { LARGE_EVERY = 16, LARGE_BYTES = 1500 };
    base_buf_put_str(out, "{'key':");
    model_put_key(out, entity);
    base_buf_printf(out,
                    ",'properties':{'revision':{'integerValue':'%d','excludeFromIndexes':true},"
                    "'padding':{'stringValue':'%*s','excludeFromIndexes':true}",
                    entity->revision, entity->revision % LARGE_EVERY ? 0 : LARGE_BYTES, "");
    for (int p = 0; p < MODEL_PROPERTIES; p++) {
        const char *dot = strchr(model_names[p], '.');
        if (entity->counts[p] < 0 && entity->values[p][0].type == M_NONE)
            continue;
        base_buf_put_str(out, ",");
        if (dot && strcmp(dot, ".__key__") == 0 && !entity->excluded[p] && entity->counts[p]) {
            put_inner_keys(out, entity);
            continue;
        }
        dot = dot && strcmp(dot, ".__key__") != 0 ? dot : NULL;
        if (dot)
            base_buf_printf(out, "'%.*s':{'entityValue':{'properties':{'%s':",
                            (int)(dot - model_names[p]), model_names[p], dot + 1);
        else
            base_buf_printf(out, "'%s':", model_names[p]);
        put_property(out, entity, p);
        base_buf_put_str(out, dot ? "}}}" : "");
    }
    base_buf_put_str(out, "}}");
}

static const char *op_name(char op)
{
    switch (op) {
    case '=':
        return "EQUAL";
    case '<':
        return "LESS_THAN";
    case 'l':
        return "LESS_THAN_OR_EQUAL";
    case '>':
        return "GREATER_THAN";
    case 'g':
        return "GREATER_THAN_OR_EQUAL";
    case '!':
        return "NOT_EQUAL";
    default:
        return op == 'i' ? "IN" : "NOT_IN";
    }
}

static void put_filter(struct base_buf *out, const struct model_filter *filter)
{
    bool list = filter->op == 'i' || filter->op == 'n';
    base_buf_printf(out, "{'propertyFilter':{'property':{'name':'%s'},'op':'%s','value':",
                    filter->property < 0 ? "__key__" : model_names[filter->property],
                    op_name(filter->op));
    base_buf_put_str(out, list ? "{'arrayValue':{'values':[" : "");
    for (int i = 0; i < filter->count; i++) {
        base_buf_put_str(out, i ? "," : "");
        if (filter->property < 0) {
            base_buf_put_str(out, "{'keyValue':");
            model_put_key(out, filter->keys[i]);
            base_buf_put_str(out, "}");
        } else {
            put_value(out, filter->values[i]);
        }
    }
    base_buf_put_str(out, list ? "]}}}}" : "}}");
}

static void put_filters(struct base_buf *out, const char *op, const struct model_filter *filters,
                        int count)
{
    base_buf_printf(out, "{'compositeFilter':{'op':'%s','filters':[", op);
    for (int i = 0; i < count; i++) {
        base_buf_put_str(out, i ? "," : "");
        put_filter(out, &filters[i]);
    }
}

static void put_all_filters(struct base_buf *out, const struct model_query *query)
{
    const char *comma = query->all_count ? "," : "";
    base_buf_put_str(out, ",'filter':");
    put_filters(out, "AND", query->all, query->all_count);
    if (query->ancestor_depth) {
        base_buf_printf(out,
                        "%s{'propertyFilter':{'property':{'name':'__key__'},'op':'HAS_ANCESTOR','"
                        "value':{'keyValue':",
                        comma);
        put_path(out, query->name_space, query->ancestor, query->ancestor_depth);
        base_buf_put_str(out, "}}}");
        comma = ",";
    }
    if (query->any_count) {
        base_buf_printf(out, "%s{'compositeFilter':{'op':'OR','filters':[", comma);
        for (int a = 0; a < query->any_count; a++) {
            base_buf_put_str(out, a ? "," : "");
            put_filters(out, "AND", query->any[a], query->any_counts[a]);
            base_buf_put_str(out, "]}}");
        }
        base_buf_put_str(out, "]}}");
    }
    base_buf_put_str(out, "]}}");
}

void model_put_query(struct base_buf *out, const struct model_query *query, bool keys_only)
{
    base_buf_put_str(out, "{'order':[");
    for (int o = 0; o < query->order_count; o++)
        base_buf_printf(out, "%s{'property':{'name':'%s'},'direction':'%s'}", o ? "," : "",
                        model_names[query->orders[o]],
                        query->descending[o] ? "DESCENDING" : "ASCENDING");
    if (query->by_key)
        base_buf_printf(out, "%s{'property':{'name':'__key__'},'direction':'%s'}",
                        query->order_count ? "," : "",
                        query->key_descending ? "DESCENDING" : "ASCENDING");
    base_buf_put_str(out, "]");
    if (query->kind)
        base_buf_printf(out, ",'kind':[{'name':'%s'}]", query->kind);
    if (query->all_count || query->any_count || query->ancestor_depth)
        put_all_filters(out, query);
    base_buf_put_str(out, ",'distinctOn':[");
    for (int i = 0; i < query->distinct_count; i++)
        base_buf_printf(out, "%s{'name':'%s'}", i ? "," : "", model_names[query->distinct[i]]);
    base_buf_put_str(out, "],'projection':[");
    for (int i = 0; i < query->projected_count; i++)
        base_buf_printf(out, "%s{'property':{'name':'%s'}}", i ? "," : "",
                        model_names[query->projected[i]]);
    if (keys_only && query->projected_count == 0)
        base_buf_put_str(out, "{'property':{'name':'__key__'}}");
    base_buf_put_str(out, "]");
}
