/* missing.c: see missing.h. */
#include "missing.h"

#include "build/build.h"

bool qry_missing_may_make(const struct qry_request *request, const struct qry_read *read)
{
    return request->server->config->create_indexes && !read->at_given_time;
}

struct base_status qry_missing_make(struct qry_request *request, struct qry_read *read,
                                    const struct qry_index *index)
{
    struct base_buf stanza = { 0 };
    qry_index_put_stanza(&stanza, index);
    ch_info(request->server->env, "%s: a query needs an index, which is made now:\n%.*s",
            request->database, BASE_FMT(base_buf_bytes(&stanza)));
    base_buf_free(&stanza);
    BASE_TRY(qry_index_ensure(request, index));
    if (read->in_transaction)
        return base_status_make(BASE_ABORTED, "An index was made for a query of this transaction; "
                                              "begin it again, and not at an earlier read_time.");
    read->timestamp = 0;
    return BASE_STATUS_OK;
}
