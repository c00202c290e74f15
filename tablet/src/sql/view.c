/* view.c: puts the query of a logical view in the place of its name, as a subquery. */
#include "base/codec.h"
#include "query.h"

/* A query has no joins, so it names one table at most. *depth counts the nodes above it. */
static struct sql_node *find_table(struct sql_node *node, uint32_t *depth)
{
    if (node->kind == NODE_TABLE)
        return node;
    for (size_t i = 0; i < node->count; i++) {
        struct sql_node *table = find_table(node->kids[i], depth);
        if (table) {
            ++*depth;
            return table;
        }
    }
    return NULL;
}

/* Errors give places in the client's text, which has only the view's name. */
static void move_to(struct sql_node *node, uint32_t at)
{
    node->at = at;
    for (size_t i = 0; i < node->count; i++)
        move_to(node->kids[i], at);
}

void sql_expand_view(struct sql_query *query, struct base_bytes text)
{
    struct sql_source *source = &query->source, view = { &query->work, text };
    uint32_t depth = 0;
    BASE_ASSERT(sql_table_id(query).len > 0);
    struct sql_node *table = find_table(source->root, &depth);
    const char *id = sql_show(&query->work, source->table_id);
    if (table->count)
        sql_wrong(source, table->at, "%s is a view, which takes no arguments", id);
    if (sql_failed(&query->work))
        return;
    sql_parse(&view);
    if (sql_failed(&query->work)) {
        query->work.status = base_status_wrap(query->work.status, "Logical view %s", id);
        return;
    }
    if (depth + view.root->depth > SQL_DEPTH_MAX) {
        sql_wrong(source, table->at, "With its logical views, the query is nested deeper than %d",
                  SQL_DEPTH_MAX);
        return;
    }
    source->view = source->view ?: id;
    source->view_at = table->at;
    source->table_id = view.table_id;
    sql_lower_precisions_in(view.root, &query->arena);
    move_to(view.root, table->at);
    *table = *view.root;
    query->views_crc = base_crc32c(query->views_crc, text.data, text.len);
}
