/* gql_token.h: GQL text as tokens. Pure. */
#ifndef QUERYAPI_GQL_TOKEN_H
#define QUERYAPI_GQL_TOKEN_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/status.h"

enum qry_token_type {
    QRY_TOKEN_END,
    QRY_TOKEN_WORD,    /* a keyword, or names with dots between them */
    QRY_TOKEN_NAME,    /* in backquotes: never a keyword */
    QRY_TOKEN_STRING,  /* text: without quotes and escapes */
    QRY_TOKEN_INTEGER, /* with its sign, if it has one */
    QRY_TOKEN_DOUBLE,
    QRY_TOKEN_BINDING, /* text: without the @ */
    QRY_TOKEN_SYMBOL,  /* ( ) . , * + = < <= > >= != */
};
struct qry_token {
    enum qry_token_type type;
    struct base_bytes text;
    size_t at; /* in the query, for errors */
};
/* Where the next token begins. */
size_t qry_token_skip_space(struct base_bytes query, size_t at);
/* Takes the token at *at and moves behind it. INVALID_ARGUMENT tells the place. */
struct base_status qry_token_next(struct base_bytes query, size_t *at, struct base_arena *arena,
                                  struct qry_token *token) BASE_MUST_CHECK;

#endif
