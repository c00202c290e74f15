/* model_checks.h: compares a queryserver's answers with the model (model.h), whatever the server
 * stands on. The results, their order, their pages by cursors, offsets, counts and sums must agree.
 * When an index is said to be missing, loading the very stanza that was recommended must be enough,
 * also with the other direction of the key.
 *
 * A check that fails prints the request and aborts, so that it also works in a swarm's process. */
#ifndef QUERYAPI_MODEL_CHECKS_H
#define QUERYAPI_MODEL_CHECKS_H

#include <stdio.h>
#include <stdlib.h>

#include "bed.h"
#include "model.h"

#define EXPECT(condition, ...)                                   \
    do {                                                         \
        if (!(condition)) {                                      \
            fprintf(stderr, "FAIL %s:%d: ", __FILE__, __LINE__); \
            fprintf(stderr, __VA_ARGS__);                        \
            fputc('\n', stderr);                                 \
            abort();                                             \
        }                                                        \
    } while (0)

enum model_reading {
    /* Nobody writes. Each request reads the present, and some begin a transaction for that. */
    MODEL_AT_REST,
    /* Others write, and the next request reads the present. Its reply goes to `follow`. */
    MODEL_BESIDE_WRITERS,
    /* Each request has the read options `snapshot`. It is ad hoc, because an index that is loaded
     * now cannot serve the past. */
    MODEL_AT_SNAPSHOT,
};

struct model_checker {
    struct bed *t;
    char project[16];
    struct model model;       /* It has the entities that the requests must see. */
    struct model_query query; /* The caller sets it before a check. */

    enum model_reading reading;
    const char *snapshot;
    /* Moves `model` to the time of a reply, and makes that time the snapshot. */
    void (*follow)(struct model_checker *w, int64_t time_us) CH_WAITS_SLOT;
    bool ad_hoc;  /* No request needs an index, so none is loaded. */
    bool retries; /* Servers may crash, so a request is repeated until one answers. */

    /* The query's results, in the order that the server chose where it has a choice. */
    struct model_result all[MODEL_RESULTS];
    int count, sorted_by;
    const qry_batch *whole; /* These are the server's results, with their cursors. */

    /* A test reads these counts to see that its queries have said enough. */
    int missing; /* So many indexes were loaded. */
    int results;
    int empty;   /* So many batches ended before they had found anything. */
    int carried; /* So many cursors have split the results of another query. */
};

/* Checks all results, then their pages, an offset and an end cursor. */
void model_check_results(struct model_checker *w) CH_WAITS;
/* Follows model_check_results, and checks the results behind an offset. */
void model_check_rest(struct model_checker *w, int offset) CH_WAITS;
/* Follows model_check_results. One of its cursors must also hold in a query with other filters,
 * another projection or reversed orders. */
void model_check_changed_query(struct model_checker *w) CH_WAITS;
/* Checks a count alone, with any projection, of all results or a part. */
void model_check_count(struct model_checker *w) CH_WAITS;
/* Checks sums and an average of all results or a part, alone or beside counts. It changes the
 * query's orders and projection. */
void model_check_sums(struct model_checker *w) CH_WAITS;
/* Checks a part of the list of namespaces, kinds or properties, and the rest behind it. */
void model_check_metadata(struct model_checker *w) CH_WAITS;
/* Looks up some of the model's keys. */
void model_check_lookup(struct model_checker *w) CH_WAITS;

/* These compare a batch that the caller has got with `all`. The first takes over the server's order
 * where the server may choose it. */
void model_check_whole(struct model_checker *w, const qry_batch *batch, const char *json);
void model_check_part(const struct model_checker *w, const qry_batch *batch, int from, int count,
                      const char *json);

/* Sends a request with these further fields, which *json gets as a whole. Beside writers, only the
 * reply tells which state it has seen, so the model's answer may be another one afterwards. */
void *model_ask(struct model_checker *w, int method, const char *fields,
                const char **json) CH_WAITS;
/* Sends a request until it is answered, or refused for good. Then *status is the caller's to free,
 * and the result is NULL. */
void *model_send(struct model_checker *w, int method, const char *json,
                 struct base_status *status) CH_WAITS;

#endif
