/* orders.h: entities of the kind Order with integer properties, and GQL queries of them. */
#ifndef TESTS_QUERYAPI_ORDERS_H
#define TESTS_QUERYAPI_ORDERS_H

#include "bed.h"

#define TEXT(...) base_arena_printf(&t->arena, __VA_ARGS__)
#define GQL(text) "'gqlQuery':{'allowLiterals':true,'queryString':'" text "'}"

/* Order/1 to Order/`count`. `created` is the id divided by `ties`, and `customer` its remainder by
 * `customers`. `state` is 0. */
static inline CH_WAITS void write_orders(struct bed *t, int count, int ties, int customers)
{
    for (int id = 1; id <= count;) {
        struct base_buf out = { 0 };
        for (int end = id + 200; id < end && id <= count; id++)
            base_buf_printf(&out,
                            "%s{'upsert':{'key':{'path':[{'kind':'Order','id':'%d'}]},'properties':"
                            "{'created':{'integerValue':'%d'},'customer':{'integerValue':'%d'},"
                            "'state':{'integerValue':'0'}}}}",
                            out.len ? "," : "", id, id / ties, id % customers);
        bed_call(t, COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[%s]}",
                 base_buf_keep_str(&t->arena, &out));
    }
}

/* `indexes` is a list in YAML's flow style. */
static inline CH_WAITS void load_indexes(struct bed *t, const char *indexes)
{
    bed_call(t, LOAD_INDEXES, "{'yaml':'%s'}",
             bed_base64(t, ch_data_str(TEXT("indexes: [%s]", indexes))));
}

static inline int id_of(const qry_result *result)
{
    return (int)result->entity->key->path[0]->id;
}

#endif
