/* gql_token.c: see gql_token.h. */
#include "gql_token.h"

#include "queryapi/ds.h"

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '$' || c >= 0x80;
}

static uint8_t byte_at(struct base_bytes query, size_t at)
{
    return at < query.len ? query.data[at] : 0;
}

/* A backslash makes the next character literal, or is one of the usual escapes. */
static uint8_t unescape(uint8_t c)
{
    static const char from[] = "abfnrtvZ0", to[] = "\a\b\f\n\r\t\v\032";
    const char *found = c ? strchr(from, c) : NULL;
    return found ? (uint8_t)to[found - from] : c;
}

/* Where the text in quotes that begins at `at` ends. A quote inside is doubled, or has a backslash
 * before it. */
static size_t end_of_quoted(struct base_bytes query, size_t at)
{
    uint8_t quote = query.data[at++];
    for (; at < query.len; at++)
        if (query.data[at] == '\\')
            at++;
        else if (query.data[at] == quote && byte_at(query, at + 1) == quote)
            at++;
        else if (query.data[at] == quote)
            return at;
    return query.len;
}

static struct base_status take_quoted(struct base_bytes query, size_t *at, struct base_arena *arena,
                                      struct qry_token *token)
{
    size_t end = end_of_quoted(query, *at), len = 0;
    if (end == query.len)
        return BAD("GQL: the quote at character %zu has no end.", *at + 1);
    uint8_t quote = query.data[*at], *out = base_arena_alloc(arena, end - *at);
    for (size_t i = *at + 1; i < end; i++) {
        uint8_t c = query.data[i], next = query.data[i + 1];
        if (c == '\\' && next && strchr("uUx123456789", next))
            return BAD("GQL: \\%c at character %zu is no escape. Write the character itself, or "
                       "double the backslash.",
                       next, i + 1);
        if (c == '\\' && next != '%' && next != '_') /* these keep their backslash, as in MySQL */
            c = unescape(query.data[++i]);
        else if (c == quote)
            i++;
        out[len++] = c;
    }
    token->type = quote == '`' ? QRY_TOKEN_NAME : QRY_TOKEN_STRING;
    token->text = base_bytes(out, len);
    *at = end + 1;
    return BASE_STATUS_OK;
}

static size_t skip_digits(struct base_bytes query, size_t at)
{
    while (is_digit(byte_at(query, at)))
        at++;
    return at;
}

static size_t skip_word(struct base_bytes query, size_t at)
{
    while (is_letter(byte_at(query, at)) || is_digit(byte_at(query, at)) ||
           (byte_at(query, at) == '.' && is_letter(byte_at(query, at + 1))))
        at++;
    return at;
}

/* 1, -1, 2., .5 or +.5e3 */
static bool at_number(struct base_bytes query, size_t at)
{
    at += byte_at(query, at) == '+' || byte_at(query, at) == '-';
    at += byte_at(query, at) == '.';
    return is_digit(byte_at(query, at));
}

static size_t skip_number(struct base_bytes query, size_t at, enum qry_token_type *type)
{
    size_t end = skip_digits(query, at + (query.data[at] == '+' || query.data[at] == '-'));
    *type = QRY_TOKEN_INTEGER;
    if (byte_at(query, end) == '.') {
        end = skip_digits(query, end + 1);
        *type = QRY_TOKEN_DOUBLE;
    }
    if ((byte_at(query, end) | 0x20) == 'e') {
        size_t power = end + 1;
        power += byte_at(query, power) == '+' || byte_at(query, power) == '-';
        if (is_digit(byte_at(query, power))) {
            end = skip_digits(query, power);
            *type = QRY_TOKEN_DOUBLE;
        }
    }
    return end;
}

static size_t skip_symbol(struct base_bytes query, size_t at)
{
    uint8_t c = query.data[at], next = byte_at(query, at + 1);
    if ((c == '<' || c == '>' || c == '!') && next == '=')
        return at + 2;
    return strchr("().,*+=<>", c) ? at + 1 : at;
}

size_t qry_token_skip_space(struct base_bytes query, size_t at)
{
    while (at < query.len && query.data[at] && strchr(" \t\r\n", query.data[at]))
        at++;
    return at;
}

struct base_status qry_token_next(struct base_bytes query, size_t *at, struct base_arena *arena,
                                  struct qry_token *token)
{
    *at = qry_token_skip_space(query, *at);
    size_t from = *at, end = from;
    uint8_t c = byte_at(query, from), next = byte_at(query, from + 1);
    *token = (struct qry_token){ .at = from };
    if (from == query.len)
        return BASE_STATUS_OK;
    if (c == '\'' || c == '"' || c == '`')
        return take_quoted(query, at, arena, token);
    if (c == '@') {
        token->type = QRY_TOKEN_BINDING;
        end = is_digit(next) ? skip_digits(query, ++from) : skip_word(query, ++from);
    } else if (is_letter(c)) {
        token->type = QRY_TOKEN_WORD;
        end = skip_word(query, from);
    } else if (at_number(query, from)) {
        end = skip_number(query, from, &token->type);
    } else if (c) {
        token->type = QRY_TOKEN_SYMBOL;
        end = skip_symbol(query, from);
    }
    token->text = base_bytes(query.data + from, end - from);
    *at = end;
    if (end == from)
        return BAD("GQL: unexpected character %zu.", token->at + 1);
    return BASE_STATUS_OK;
}
