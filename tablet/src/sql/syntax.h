/* syntax.h: the tree that tokens.l and grammar.y make of a query's text. Operators become calls. */
#ifndef SQL_SYNTAX_H
#define SQL_SYNTAX_H

#include "scalar/value.h"

enum { SQL_TEXT_BYTES_MAX = 256 << 10, SQL_NAME_BYTES_MAX = 256, SQL_DEPTH_MAX = 100 };

/* The comments name the children. */
enum sql_node_kind {
    NODE_LIST,
    NODE_QUERY,   /* a list for each sql_clause */
    NODE_NAMED,   /* anything; the text is its alias, or empty */
    NODE_STAR,    /* the names of EXCEPT, the named values of REPLACE, perhaps the x of x.* */
    NODE_ORDER,   /* an expression */
    NODE_TABLE,   /* named arguments */
    NODE_UNPACK,  /* a query */
    NODE_UNNEST,  /* an array; the text names the offset */
    NODE_INTEGER, /* kept as text, because the least INT64 needs its sign */
    NODE_LITERAL,
    NODE_NAME,
    NODE_PARAMETER,
    NODE_FIELD,  /* a struct, or a table's alias */
    NODE_CALL,   /* arguments */
    NODE_LAMBDA, /* a name or a struct of names, an expression */
    NODE_STRUCT, /* named fields */
    NODE_CAST,   /* an expression, a type */
    NODE_TYPE,   /* the named types inside */
};
enum sql_clause {
    SQL_SELECT,
    SQL_FROM,
    SQL_WHERE,
    SQL_GROUP_BY,
    SQL_HAVING,
    SQL_ORDER_BY,
    SQL_LIMIT
};
enum sql_flag {
    SQL_DISTINCT = 1,
    SQL_SAFE = 2,
    SQL_NEGATIVE = 4,
    SQL_DESCENDING = 8,
    SQL_NULLS_LAST = 16,
    SQL_OUTER = 32,
    SQL_IGNORE_NULLS = 64
};

struct sql_node {
    enum sql_node_kind kind;
    unsigned flags;
    struct base_bytes text;
    struct sql_value value;
    struct sql_node **kids;
    size_t count;
    uint32_t at, depth; /* at: where it begins in the query's text */
};

struct sql_source {
    struct sql_work *work;
    struct base_bytes text;
    struct sql_node *root; /* valid unless the work has failed */
    struct base_bytes table_id;
    struct base_bytes shape; /* see sql_shape; in the work's arena */
    const char *view;        /* the logical view that the text names, or NULL */
    uint32_t view_at;        /* its place, which all nodes of the view's query have too */
};
void sql_parse(struct sql_source *source);
/* sql_lower_precisions for one tree. False: each precision is a number that is allowed anyway. */
bool sql_lower_precisions_in(struct sql_node *node, struct base_arena *arena);
/* Adds line and column to the text, and for UNIMPLEMENTED "is not supported". */
void sql_fail_at(struct sql_source *source, uint32_t at, enum base_code code, const char *format,
                 ...) BASE_PRINTF(4, 5);
#define sql_wrong(source, at, ...) sql_fail_at(source, at, BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define sql_refuse(source, at, ...) sql_fail_at(source, at, BASE_UNIMPLEMENTED, __VA_ARGS__)

/* Appends to an array in an arena. */
#define SQL_PUSH(arena, array, count, ...)          \
    do {                                            \
        __typeof__(*(array)) pushed_ = __VA_ARGS__; \
        BASE_GROW(arena, array, count);             \
        (array)[(count)++] = pushed_;               \
    } while (0)

/* ---- for tokens.l and grammar.y ---- */
struct sql_place {
    uint32_t from, to;
};
struct sql_token {
    int kind;
    struct sql_place place;
};
struct sql_parser {
    struct sql_source *source;
    void *scanner;
    struct sql_place place; /* of the last token */
    int token, open_types;  /* open_types: inside ARRAY< and STRUCT<, where ">>" is two tokens */
    uint32_t rule_at;
    struct base_buf tokens; /* of struct sql_token: all so far */
};
/* `kids` ends with NULL. */
struct sql_node *sql_node(struct sql_parser *parser, enum sql_node_kind kind,
                          struct base_bytes text, struct sql_node *const *kids);
/* Returns the parent. */
struct sql_node *sql_adopt(struct sql_parser *parser, struct sql_node *parent,
                           struct sql_node *kid);
/* The value of a string, bytes or name in quotes. */
struct sql_value sql_unquote(struct sql_parser *parser, struct base_bytes token);
/* Fails at the last token. */
void sql_unexpected(struct sql_parser *parser);
/* shape.c: sets the source's shape, when the parser has ended or failed. */
void sql_shape_make(const struct sql_parser *parser);

#endif
