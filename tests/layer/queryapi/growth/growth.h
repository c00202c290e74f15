/* growth.h: the cost of a request of Datastore must not grow faster than its answer.
 *
 * A shape says how a database is filled, and lists requests with their answers. The test fills the
 * database in N rounds and in 10 N. It counts the txlayer's requests, the rows that they read, and
 * the commits. Filling may cost in proportion to the rounds. STRATA_GROWTH=1 prints all counts.
 *
 * Rounds are numbered from 100000, so their numbers sort as text. These stand for numbers in
 * requests and answers, and take one operation as in $(m+1), $(z-1), $(n/2) or $(i%3):
 *   $(i)              the current round
 *   $(a), $(m), $(z)  the first, the middle and the last round
 *   $(n)              the count of rounds */
#ifndef TESTS_QUERYAPI_GROWTH_H
#define TESTS_QUERYAPI_GROWTH_H

#include "bed.h"

enum growth {
    FLAT,
    LINEAR, /* at most; a comment says why, unless the answer grows too */
    PAGED,  /* The rows are linear, but the requests are flat, because pages may grow. */
};

struct request {
    int method;       /* of bed.h */
    const char *text; /* GQL, or the whole request as the JSON of bed.h */
    /* The ids or names of all batches: "a b c", or "a .. z (26)" for more than 4. An aggregation
     * answers with its values, and a commit with nothing. */
    const char *answer;
    enum growth growth;
    const char *name_space; /* for GQL */
};

enum { REQUESTS_MAX = 48 };
struct shape {
    const char *round; /* mutations */
    const char *after; /* more of them, once */
    const char *indexes;
    bool sorts;      /* a query without its index is answered in memory */
    bool statistics; /* they are counted before the first request, as a part of filling */
    struct request requests[REQUESTS_MAX];
};

void growth_check(const char *name, const struct shape *shape);
#define SHAPE(name, ...)                                   \
    Test(queryapi_growth, name)                            \
    {                                                      \
        static const struct shape shape = { __VA_ARGS__ }; \
        growth_check(#name, &shape);                       \
    }

/* Every piece below ends with a comma, so pieces side by side make a list. */

/* ---- indexes ---- */
#define INDEX(kind, properties) "{kind: " kind ", properties: [" properties "]},"
#define ANCESTOR_INDEX(kind, properties) INDEX(kind ", ancestor: yes", properties)
#define UP(name) "{name: " name "},"
#define FLAT_VECTOR(name) "{name: " name ", vectorConfig: {dimension: 1}},"
#define DOWN(name) "{name: " name ", direction: desc},"

/* ---- keys, values and mutations ---- */
#define ID(kind, id) "{'kind':'" kind "','id':'" id "'},"
#define KEY_IN(name_space, path) \
    "{'partitionId':{'namespaceId':'" name_space "'},'path':[" path "]},"
#define KEY(path) KEY_IN("", path)
#define INTEGER(number) "{'integerValue':'" number "'},"
#define ARRAY(values) "{'arrayValue':{'values':[" values "]}},"
#define VECTOR(x) \
    "{'meaning':31,'excludeFromIndexes':true,'arrayValue':{'values':[{'doubleValue':" x "}]}},"
#define INNER(key, properties) "{'entityValue':{'key':" key "'properties':{" properties "}}},"
#define HAS(name, value) "'" name "':" value
#define NUMBER(name, number) HAS(name, INTEGER(number))
#define PUT(key, properties) "{'upsert':{'key':" key "'properties':{" properties "}}},"
#define DELETE(key) "{'delete':" key "},"

/* ---- a method and its request ---- */
/* In GQL, @cursor is the end cursor of the latest query without one. */
#define SELECT(gql) RUN_QUERY, "SELECT " gql
#define TOTAL(gql) AGGREGATE, "SELECT " gql
#define GET(keys) LOOKUP, "{'keys':[" keys "]}"
#define WRITE(mutations) COMMIT, "{'mode':'NON_TRANSACTIONAL','mutations':[" mutations "]}"
/* The three entities whose property `vector` is nearest to x, among those with an equality. */
#define NEAREST(kind, name, number, x)                                                            \
    RUN_QUERY, "{'query':{'kind':[{'name':'" kind "'}],'filter':{'propertyFilter':{'property':{"  \
               "'name':'" name "'},'op':'EQUAL','value':{'integerValue':'" number "'}}},"         \
               "'findNearest':{'vectorProperty':{'name':'vector'},'distanceMeasure':'EUCLIDEAN'," \
               "'limit':3,'queryVector':" VECTOR(x) "}}}"

#endif
