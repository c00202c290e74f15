/* list_filter.c: see chassis/list_filter.h. A filter is short, so it is evaluated while it is
 * parsed. Each comparison also follows its path without a message, so that a mistake shows whatever
 * the message holds. */
#include "chassis/list_filter.h"

#include <ctype.h>
#include <stdlib.h>

#include "proto_json.h"

#define SPACES " \t\r\n"

enum { DEPTH_MAX = 20 };

struct parser {
    const struct ch_list_filter *filter;
    const ProtobufCMessage *message; /* NULL while the filter is only checked */
    struct base_arena arena;
    const char *at;
    const char *expected, *where; /* the first mistake */
};

static const struct relation {
    const char *sign;
    bool less, equal, greater, contains;
} relations[] = {
    { .sign = "<=", .less = true, .equal = true },
    { .sign = ">=", .equal = true, .greater = true },
    { .sign = "!=", .less = true, .greater = true },
    { .sign = "<", .less = true },
    { .sign = ">", .greater = true },
    { .sign = "=", .equal = true },
    { .sign = ":", .equal = true, .contains = true },
};

struct comparison {
    struct parser *parser;
    const struct relation *relation;
    const char *value;
    bool asks_presence;
    bool known;           /* The path leads to a field. */
    const char *expected; /* The value does not suit that field. */
};

/* ---- comparing one value ---- */

static bool is_equality(const struct relation *relation)
{
    return !relation->less && !relation->greater;
}

static int order_of(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int time_order(struct comparison *c, const ProtobufCMessage *time)
{
    int64_t seconds;
    int32_t nanos;
    if (!ch_timestamp_from_text(base_bytes_str(c->value), &seconds, &nanos)) {
        c->expected = "a time such as 2026-03-28T14:50:00Z";
        return 0;
    }
    if (!time)
        return 0;
    const ProtobufCFieldDescriptor *fields = time->descriptor->fields;
    int order = order_of(*(const int64_t *)ch__slot_get(time, &fields[0], 0), seconds);
    return order ? order : order_of(*(const int32_t *)ch__slot_get(time, &fields[1], 0), nanos);
}

static int number_order(struct comparison *c, int64_t number)
{
    char *end;
    int64_t wanted = strtoll(c->value, &end, 10);
    if (*end || end == c->value)
        c->expected = "a number";
    return order_of(number, wanted);
}

static int truth_order(struct comparison *c, bool truth)
{
    bool wanted = strcasecmp(c->value, "true") == 0;
    if (!wanted && strcasecmp(c->value, "false") != 0)
        c->expected = "true or false";
    return order_of(truth, wanted);
}

/* For a repeated field, ":" asks for a whole element. */
static int text_order(const struct comparison *c, const ProtobufCFieldDescriptor *field,
                      const char *text)
{
    bool folds = c->parser->filter->ignores_case || field->type == PROTOBUF_C_TYPE_ENUM;
    if (c->relation->contains && field->label != PROTOBUF_C_LABEL_REPEATED)
        return !(folds ? strcasestr(text, c->value) : strstr(text, c->value));
    return folds ? strcasecmp(text, c->value) : strcmp(text, c->value);
}

static const char *enum_name(const ProtobufCFieldDescriptor *field, int number)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(field->descriptor, number);
    return value ? value->name : "";
}

static bool value_holds(struct comparison *c, const ProtobufCFieldDescriptor *field,
                        const void *slot)
{
    int order = 0;
    if (field->reserved_flags & CH_FIELD_STRING) {
        struct base_bytes text = ch_bytes_of(*(const ProtobufCBinaryData *)slot);
        order = text_order(c, field, base_bytes_cstr(&c->parser->arena, text));
    } else if (field->type == PROTOBUF_C_TYPE_ENUM) {
        order = text_order(c, field, enum_name(field, *(const int *)slot));
    } else if (field->type == PROTOBUF_C_TYPE_BOOL) {
        order = truth_order(c, *(const protobuf_c_boolean *)slot);
    } else if (field->type == PROTOBUF_C_TYPE_INT32) {
        order = number_order(c, *(const int32_t *)slot);
    } else if (field->type == PROTOBUF_C_TYPE_INT64) {
        order = number_order(c, *(const int64_t *)slot);
    } else if (field->type == PROTOBUF_C_TYPE_MESSAGE &&
               ch__wkt_of(field->descriptor) == CH__WKT_TIMESTAMP) {
        order = time_order(c, *(ProtobufCMessage *const *)slot);
    } else {
        c->expected = "a field with a string, a number, a boolean or a time";
    }
    if (order == 0)
        return c->relation->equal;
    return order < 0 ? c->relation->less : c->relation->greater;
}

/* ---- following a path ---- */

static size_t count_of(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    return message ? ch__slot_count(message, field) : 0;
}

static const ProtobufCMessage *element_of(const ProtobufCMessage *message,
                                          const ProtobufCFieldDescriptor *field, size_t index)
{
    return *(ProtobufCMessage *const *)ch__slot_get(message, field, index);
}

/* The bytes in the field at this index, of a map's entry or of an Any. */
static struct base_bytes bytes_at(const ProtobufCMessage *message, size_t index)
{
    const ProtobufCFieldDescriptor *field = &message->descriptor->fields[index];
    BASE_ASSERT(field->type == PROTOBUF_C_TYPE_BYTES);
    return ch_bytes_of(*(const ProtobufCBinaryData *)ch__slot_get(message, field, 0));
}

static bool field_holds(struct comparison *c, const ProtobufCMessage *message,
                        const ProtobufCFieldDescriptor *field)
{
    static const ProtobufCBinaryData zeros; /* No slot is larger. */
    size_t count = count_of(message, field);
    c->known = true;
    if (c->asks_presence)
        return count > 0;
    bool has_default = field->label == PROTOBUF_C_LABEL_NONE &&
                       field->type != PROTOBUF_C_TYPE_MESSAGE &&
                       !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF);
    bool holds = value_holds(c, field, &zeros) && message && has_default && count == 0;
    for (size_t i = 0; i < count && !holds; i++)
        holds = value_holds(c, field, ch__slot_get(message, field, i));
    return holds;
}

/* `labels.KEY` is that key's value, and `labels:KEY` asks for the key. */
static bool map_holds(struct comparison *c, const ProtobufCMessage *message,
                      const ProtobufCFieldDescriptor *field, const char *key)
{
    const ProtobufCMessageDescriptor *entry_type = field->descriptor;
    const ProtobufCMessage *found = NULL;
    if (entry_type->fields[0].type != PROTOBUF_C_TYPE_BYTES)
        return false;
    if (!*key && (c->asks_presence || !c->relation->contains))
        return field_holds(c, message, field);
    for (size_t i = 0; i < count_of(message, field); i++)
        if (base_bytes_eq_str(bytes_at(element_of(message, field, i), 0), *key ? key : c->value))
            found = element_of(message, field, i);
    c->known = true;
    if (!*key || c->asks_presence)
        return found != NULL;
    return field_holds(c, found, &entry_type->fields[1]);
}

static bool is_spelled(const char *name, const char *word, size_t len, const char *ending)
{
    return strncasecmp(name, word, len) == 0 && strcmp(name + len, ending) == 0;
}

static const ProtobufCFieldDescriptor *field_named(const ProtobufCMessageDescriptor *type,
                                                   const char *word, size_t len)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        const char *names[] = { field->name, field->reserved2 };
        for (size_t n = 0; n < 2; n++)
            if (is_spelled(names[n], word, len, "") ||
                (field->label == PROTOBUF_C_LABEL_REPEATED && is_spelled(names[n], word, len, "s")))
                return field;
    }
    return NULL;
}

static bool path_holds(struct comparison *c, const ProtobufCMessageDescriptor *type,
                       const ProtobufCMessage *message, const char *path);

static bool any_holds(struct comparison *c, const ProtobufCMessage *any, const char *path)
{
    struct base_arena *arena = &c->parser->arena;
    const char *url = any ? base_bytes_cstr(arena, bytes_at(any, 0)) : "";
    const char *slash = strrchr(url, '/');
    bool holds = false;
    for (auto type = c->parser->filter->any_types; type && *type; type++) {
        ProtobufCMessage *inner;
        if (!any || !slash || strcmp(slash + 1, (*type)->name) != 0 ||
            base_status_drop(ch_proto_decode(*type, bytes_at(any, 1), arena, &inner)) != BASE_OK)
            inner = NULL;
        holds |= path_holds(c, *type, inner, path);
    }
    return holds;
}

/* `message` is NULL where it is not set. */
static bool path_holds(struct comparison *c, const ProtobufCMessageDescriptor *type,
                       const ProtobufCMessage *message, const char *path)
{
    if (ch__wkt_of(type) == CH__WKT_ANY)
        return strcmp(path, "@type") == 0 ? field_holds(c, message, &type->fields[0])
                                          : any_holds(c, message, path);
    const char *dot = strchr(path, '.');
    size_t len = dot ? (size_t)(dot - path) : strlen(path);
    const char *rest = dot ? dot + 1 : "";
    const ProtobufCFieldDescriptor *field = field_named(type, path, len);
    if (!field)
        return false;
    if (field->reserved_flags & CH_FIELD_MAP)
        return map_holds(c, message, field, rest);
    if (!dot)
        return field_holds(c, message, field);
    if (field->type != PROTOBUF_C_TYPE_MESSAGE)
        return false;
    size_t count = count_of(message, field);
    bool holds = count == 0 && path_holds(c, field->descriptor, NULL, rest);
    for (size_t i = 0; i < count && !holds; i++)
        holds = path_holds(c, field->descriptor, element_of(message, field, i), rest);
    return holds;
}

/* ---- parsing ---- */

static bool fail(struct parser *parser, const char *expected)
{
    if (!parser->expected) {
        parser->expected = expected;
        parser->where = parser->at;
    }
    parser->at = "";
    return false;
}

static char peek(struct parser *parser)
{
    while (*parser->at && strchr(SPACES, *parser->at))
        parser->at++;
    return *parser->at;
}

static bool take(struct parser *parser, const char *word)
{
    size_t len = strlen(word);
    if (!peek(parser) || strncasecmp(parser->at, word, len) != 0 ||
        (isalpha((uint8_t)*word) && isalnum((uint8_t)parser->at[len])))
        return false;
    parser->at += len;
    return true;
}

static const char *take_until(struct parser *parser, const char *ends)
{
    size_t len = strcspn(parser->at, ends);
    parser->at += len;
    return base_bytes_cstr(&parser->arena, base_bytes(parser->at - len, len));
}

static const char *take_value(struct parser *parser)
{
    char quote = peek(parser);
    if (quote != '"' && quote != '\'') {
        const char *word = take_until(parser, SPACES "(),\"");
        if (!*word)
            fail(parser, "a value");
        return word;
    }
    char *text = base_arena_strdup(&parser->arena, ++parser->at);
    size_t len = 0;
    for (; *parser->at && *parser->at != quote; parser->at++) {
        bool escaped = *parser->at == '\\';
        if (escaped && !(parser->at[1] && strchr("\\\"'", parser->at[1]))) {
            fail(parser, "a quote or a backslash after the backslash");
            break;
        }
        parser->at += escaped;
        text[len++] = *parser->at;
    }
    text[len] = 0;
    if (*parser->at)
        parser->at++;
    else
        fail(parser, "a closing quote");
    return text;
}

/* Takes one value, and compares the field with it. `start` is where the comparison begins. */
static bool compare(struct parser *parser, const char *start, const char *path,
                    const struct relation *relation)
{
    struct comparison c = { .parser = parser, .relation = relation, .value = take_value(parser) };
    c.asks_presence = strcmp(c.value, "*") == 0 && is_equality(relation);
    /* Some of Google's services take these for wildcards, and an empty list would mislead. */
    if (!c.asks_presence && *c.value && (*c.value == '*' || c.value[strlen(c.value) - 1] == '*'))
        c.expected = "no wildcard (\":\" finds a part of a string)";
    bool holds = path_holds(&c, parser->filter->type, parser->message, path);
    if (c.known && !c.expected)
        return holds;
    parser->at = start;
    return fail(parser, c.known ? c.expected : "a known field");
}

static bool comparison(struct parser *parser)
{
    const struct relation *relation = NULL;
    const char *start = parser->at;
    const char *path = take_until(parser, SPACES "()<>=!:\"");
    for (size_t i = 0; i < sizeof(relations) / sizeof(relations[0]) && !relation; i++)
        if (take(parser, relations[i].sign))
            relation = &relations[i];
    if (!relation)
        return fail(parser, *path ? "one of < <= = != >= > :" : "a field");
    if (!is_equality(relation) || !take(parser, "("))
        return compare(parser, start, path, relation);
    bool any = false;
    do
        any |= compare(parser, start, path, relation);
    while (take(parser, ",") || take(parser, "OR"));
    return take(parser, ")") ? any : fail(parser, "a closing parenthesis");
}

static bool conjunction(struct parser *parser, int depth);

static bool term(struct parser *parser, int depth)
{
    if (depth > DEPTH_MAX)
        return fail(parser, "less nesting");
    if (take(parser, "NOT") || take(parser, "-"))
        return !term(parser, depth + 1);
    if (!take(parser, "("))
        return comparison(parser);
    bool holds = conjunction(parser, depth + 1);
    return take(parser, ")") ? holds : fail(parser, "a closing parenthesis");
}

static bool conjunction(struct parser *parser, int depth)
{
    bool all = true;
    do {
        bool any = term(parser, depth);
        while (take(parser, "OR"))
            any |= term(parser, depth);
        all &= any;
    } while (take(parser, "AND") || (peek(parser) && peek(parser) != ')'));
    return all;
}

static bool evaluate(struct parser *parser)
{
    parser->at = base_bytes_cstr(&parser->arena, parser->filter->text);
    bool holds = !peek(parser) || conjunction(parser, 0);
    return peek(parser) ? fail(parser, "the end") : holds;
}

struct base_status ch_list_filter_check(const struct ch_list_filter *filter)
{
    struct parser parser = { .filter = filter };
    struct base_status status = BASE_STATUS_OK;
    struct base_bytes text = filter->text;
    if (text.len > CH_LIST_FILTER_MAX || (text.len && memchr(text.data, 0, text.len)))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'filter' : may have at most %d bytes, and no NUL",
                                CH_LIST_FILTER_MAX);
    evaluate(&parser);
    if (parser.expected)
        status = base_status_make(
            BASE_INVALID_ARGUMENT, "Error in field 'filter' : expected %s before \"%s\"",
            parser.expected, base_bytes_show(&parser.arena, base_bytes_str(parser.where), 40));
    base_arena_free(&parser.arena);
    return status;
}

bool ch_list_filter_matches(const struct ch_list_filter *filter, const ProtobufCMessage *message)
{
    struct parser parser = { .filter = filter, .message = message };
    BASE_ASSERT(message->descriptor == filter->type);
    bool holds = evaluate(&parser);
    BASE_ASSERT(!parser.expected);
    base_arena_free(&parser.arena);
    return holds;
}
