/* bed.h: runs SQL on rows in memory. The engine's own row sets and filters answer its reads. */
#ifndef TESTS_SQL_BED_H
#define TESTS_SQL_BED_H

#include "chassis/proto.h"
#include "sql/sql.h"

/* Every table has the families f and g of bytes, and n of sums. */
struct bed {
    struct base_arena arena;
    struct tab_row *rows;
    size_t row_count;
    struct sql_table table;
    const char *view; /* the query of the logical view v */
    struct sql_options options;
    Google__Bigtable__V2__ExecuteQueryRequest *request;

    /* Of the last run. */
    enum base_code code;
    size_t rows_seen, bytes_sent; /* by the filter; of values, behind it */
    size_t rows_fed;              /* the query may be over before the read is */
    uint64_t rows_returned;
    const char *access;
    struct bed_token {
        ProtobufCBinaryData token;
        size_t at; /* in the text of the results */
    } tokens[64];
    size_t token_count;
};
/* With the rows and the parameters that cases.txt describes. */
void bed_init(struct bed *bed);
void bed_destroy(struct bed *bed);
/* Cells must come in order. */
void bed_put(struct bed *bed, struct base_bytes key, const char *family, const char *qualifier,
             int64_t timestamp_us, struct base_bytes value);

/* Prepares and executes. Returns the rows as "1, 'a'; 2, NULL; ", or "CODE: text". */
const char *bed_query(struct bed *bed, struct base_bytes text);
/* Executes bed->request again. */
const char *bed_execute(struct bed *bed);
/* A file of the repository. */
char *bed_read(struct base_arena *arena, const char *path);

#endif
