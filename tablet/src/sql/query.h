/* query.h: a compiled query, as the files of this folder share it.
 *
 * There are no joins, so a query with its subqueries is one chain of stages. The row on its way
 * through them is an array of slots. Each slot is written by one stage, and read by the expressions
 * of later ones. A column that a stage only hands on keeps its slot. So the planner knows the row
 * key and the families behind any alias. */
#ifndef SQL_QUERY_H
#define SQL_QUERY_H

#include "chassis/proto.h"
#include "keep.h"
#include "sql.h"
#include "syntax.h"

enum { SQL_STAGES_MAX = 100, SQL_COLUMNS_MAX = 2000, SQL_PARAMETERS_MAX = 2000 };

/* ---- expressions ---- */
enum sql_op {
    OP_VALUE,
    OP_PARAMETER, /* index */
    OP_SLOT,      /* index */
    OP_FIELD,     /* index */
    OP_KEY_FIELD, /* index */
    OP_CALL,      /* function */
    OP_AGGREGATE, /* function */
    OP_CAST,
    OP_STRUCT,
    OP_AND,
    OP_OR,
    OP_CASE, /* condition, result, …, else */
    OP_COALESCE,
    OP_IF_ERROR, /* a value, and perhaps what stands in for it; otherwise NULL does */
    OP_IS_ERROR,
    OP_FILTER, /* array, body; the element and its offset are in the slots from index on */
    OP_TRANSFORM,
};
struct sql_exprs {
    struct sql_expr **at;
    size_t count;
};
struct sql_expr {
    enum sql_op op;
    unsigned flags;
    const struct sql_type *type;
    const struct sql_node *node; /* for errors */
    const struct sql_function *function;
    struct sql_exprs args;
    struct sql_value value;
    size_t index;
    bool literal;    /* made of literals and parameters, so a STRING may stand for BYTES */
    bool aggregates; /* it has an aggregate inside */
};

/* ---- stages ---- */
/* The comments say what `exprs` are, and what goes into the slots. */
enum sql_stage_kind {
    STAGE_SCAN,     /* -> the key, each family */
    STAGE_PROJECT,  /* values -> the same */
    STAGE_FILTER,   /* a condition */
    STAGE_UNNEST,   /* an array -> an element, its offset */
    STAGE_UNPACK,   /* histories -> their values at one time, that time */
    STAGE_LIMIT,    /* count, offset */
    STAGE_DISTINCT, /* columns */
    STAGE_GROUP,    /* keys -> the keys, the aggregates of `carried` */
    STAGE_SORT,     /* keys; puts the slots of `carried` back */
    STAGE_OUTPUT,   /* columns */
};
struct sql_stage {
    enum sql_stage_kind kind;
    const struct sql_node *node;
    struct sql_exprs exprs, carried;
    size_t slot;         /* the first that it writes */
    uint64_t skip, stop; /* LIMIT passes the rows [skip, stop). SORT keeps `stop` rows; 0: all */
    bool oldest_first;   /* UNPACK */

    struct base_arena arena; /* of the row that it has taken */
    size_t next, count;      /* of the rows that it makes of that one */
    struct sql_value array;
    struct sql_version *versions;
    uint64_t seen;
    struct sql_keep keep, distinct; /* distinct: the arguments of aggregates with DISTINCT */
    struct sql_entry *given;
};

/* ---- the table ---- */
enum { SQL_KEY_SLOT, SQL_FAMILY_SLOT };
enum sql_table_arg {
    ARG_AS_OF,
    ARG_AFTER,
    ARG_AFTER_OR_EQUAL,
    ARG_BEFORE,
    ARG_BEFORE_OR_EQUAL,
    ARG_LATEST_N,
    ARG_WITH_HISTORY,
    SQL_TABLE_ARGS
};
/* A row key schema, or the key of a materialized view. */
struct sql_key_format {
    enum { KEY_SINGLETON, KEY_DELIMITED, KEY_ORDERED_CODE } layout;
    struct base_bytes delimiter;
    struct sql_key_part {
        struct base_bytes name;
        enum sql_kind kind;
        bool big_endian; /* otherwise a number is in ordered code */
        bool nullable;
    } * fields;
    size_t count; /* 0: the keys have no fields */
};
struct sql_scan {
    struct sql_table table;
    struct sql_key_format key;
    struct sql_expr *args[SQL_TABLE_ARGS];
    bool history;
    bool ordered_by_fields; /* the read does an ORDER BY for which servers before level 6 sort */
    size_t time_slot; /* from here on, each family's map from qualifiers to microseconds; 0: none */
    int64_t from_us, to_us, versions; /* of each column, the newest cells in [from, to) */
    Google__Bigtable__V2__ReadRowsRequest *reads;
    const char *access;        /* as in struct sql_summary */
    const struct tab_row *row; /* fed, and not yet taken */
    struct base_buf last_key;
    bool ended;
};

struct sql_parameter {
    struct base_bytes name;
    const struct sql_type *type;
    struct sql_value value;
};

struct sql_query {
    struct sql_work work;
    struct base_arena arena;
    struct sql_source source;
    const Google__Bigtable__V2__PrepareQueryRequest *prepare;
    const Google__Bigtable__V2__ExecuteQueryRequest *execute;
    struct base_bytes prepared_families;
    uint32_t views_crc; /* of the queries of the logical views that it reads; 0: it reads none */
    struct sql_parameter *parameters;
    size_t parameter_count;

    struct sql_scan scan;
    struct sql_stage **stages;
    size_t stage_count, slot_count;
    const struct sql_type *row_type;

    struct sql_options options;
    uint32_t fingerprint; /* of the text, the parameters' values, and columns if unprepared */
    struct sql_value *slots;
    size_t first, at; /* stages before `first` are finished; `at` is asked next */
    bool over, sent;
    uint64_t rows_returned;
    size_t progress; /* bytes since the last resume token; bytes that were only read count less */
    struct base_buf batch, token, key;
    Google__Bigtable__V2__PartialResultSet results;
    Google__Bigtable__V2__ProtoRowsBatch rows;
    const char **shortcuts; /* as in struct sql_summary */
    size_t shortcut_count;
};

/* Notes that the plan leaves out work, so that a simulation can tell whether it has tested that. */
static inline void sql_shortcut(struct sql_query *query, const char *name)
{
    BASE_GROW(&query->arena, query->shortcuts, query->shortcut_count);
    query->shortcuts[query->shortcut_count++] = name;
}

static inline void sql_add(struct sql_query *query, struct sql_exprs *list, struct sql_expr *expr)
{
    SQL_PUSH(&query->arena, list->at, list->count, expr);
}

/* ---- analyze.c: from the syntax tree to stages ---- */
void sql_analyze(struct sql_query *query);

/* ---- plan.c, pushdown.c: once the parameters are known ---- */
void sql_plan(struct sql_query *query);
/* Narrows scan.reads, or sets it to NULL. Returns whether each row that is then read meets all
 * `conditions`. */
bool sql_push_down(struct sql_query *query, struct sql_exprs conditions);
/* After sql_plan: a filter for a materialized view, which passes the columns that the query names.
 * It drops no row, ignores conditions, and stays valid when families are dropped. A cell passes
 * only together with the newer ones of its column, except for the first cell within the query's
 * time range, which has no value. It may be NULL. */
const Google__Bigtable__V2__RowFilter *sql_lasting_filter(struct sql_query *query);

/* ---- eval.c ---- */
struct sql_value sql_eval(struct sql_query *query, const struct sql_expr *expr);
/* A struct of the values. */
struct sql_value sql_eval_all(struct sql_query *query, struct sql_exprs exprs);

/* ---- stage.c ---- */
/* Takes the row that is in the slots. */
void sql_stage_take(struct sql_query *query, struct sql_stage *stage);
/* Puts its next row into the slots, if it has one. `last`: it will take no more. */
bool sql_stage_give(struct sql_query *query, struct sql_stage *stage, bool last);

/* ---- cells.c: the stages that know of versions ---- */
bool sql_scan_give(struct sql_query *query);
void sql_unpack_take(struct sql_query *query, struct sql_stage *stage);
void sql_unpack_give(struct sql_query *query, struct sql_stage *stage);

/* ---- row_key.c: the fields of row keys ---- */
struct sql_scope;
/* Adds them behind _key, which must be the scope's first column. */
void sql_key_columns(struct sql_query *query, struct sql_scope *scope);
struct sql_value sql_key_field(struct sql_query *query, struct base_bytes key, size_t index);
/* Appends the key of a materialized view's row, which is never empty. The fields are scalars. Keys
 * sort as ORDER BY does, and are equal if GROUP BY takes their fields for equal. */
void sql_view_key_put(struct base_buf *key, const struct sql_value *fields, size_t count);
/* Whether it is a field of the row's key, under any alias. */
bool sql_is_key_field(const struct sql_query *query, const struct sql_expr *expr, size_t *index);
/* The bytes of a field, before ordered code escapes them. The value is not NULL. */
struct base_bytes sql_key_encode(struct base_arena *arena, const struct sql_key_part *type,
                                 struct sql_value value);
void sql_key_put_escaped(struct base_buf *key, struct base_bytes field);
/* The length of the number that `in` begins with. */
size_t sql_key_number_length(const struct sql_key_part *type, struct base_bytes in);

/* ---- wire.c: types and values as google.bigtable.v2 has them ---- */
void sql_declare_parameters(struct sql_query *query);
void sql_bind_parameters(struct sql_query *query);
/* NULL: there is none. */
struct sql_parameter *sql_parameter_find(struct sql_query *query, struct base_bytes name);
void sql_put_row(struct sql_query *query, struct sql_value row);

/* ---- prepared.c: what clients keep for the server ---- */
/* Sets `prepare` from `execute`. */
void sql_prepared_take(struct sql_query *query);
/* Checks that the table still has the families that the query was prepared with. */
void sql_prepared_check(struct sql_query *query);
void sql_token_put(struct sql_query *query);
void sql_token_take(struct sql_query *query);

#endif
