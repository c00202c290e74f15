/* proto_json_lenient.c: turns the spellings of chassis/proto_lenient.h into strict ones. First the
 * text becomes JSON in which every scalar but null is a string, so a number keeps its digits. Then
 * each string is respelled for the type of its field. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "proto_json_read.h"

/* ---- the text ---- */

static bool is_one_of(uint8_t c, const char *set)
{
    return c != 0 && strchr(set, c);
}

static bool has_at(struct base_bytes text, size_t at, const char *part)
{
    return base_bytes_starts_with(base_bytes(text.data + at, text.len - at), base_bytes_str(part));
}

/* The position of `part`, or the end of the text. */
static size_t find(struct base_bytes text, size_t at, const char *part)
{
    while (at < text.len && !has_at(text, at, part))
        at++;
    return at;
}

static void put_character(struct base_buf *out, uint8_t c)
{
    static const char hex[] = "0123456789abcdef";
    if (c >= ' ' && c != '"') {
        base_buf_put_u8(out, c);
        return;
    }
    base_buf_put_str(out, "\\u00");
    base_buf_put_u8(out, (uint8_t)hex[c >> 4]);
    base_buf_put_u8(out, (uint8_t)hex[c & 15]);
}

/* These return the position after what they copy. A string without an end gets none. */
static size_t put_quoted(struct base_buf *out, struct base_bytes text, size_t at)
{
    uint8_t quote = text.data[at++];
    base_buf_put_u8(out, '"');
    for (; at < text.len && text.data[at] != quote; at++) {
        if (text.data[at] != '\\' || at + 1 == text.len)
            put_character(out, text.data[at]);
        else if (is_one_of(text.data[++at], "'\n"))
            put_character(out, text.data[at]);
        else
            base_buf_put(out, text.data + at - 1, 2);
    }
    if (at < text.len)
        base_buf_put_u8(out, '"');
    return at + 1;
}

static bool is_word(struct base_bytes text, const char *word)
{
    return text.len == strlen(word) && strncasecmp((const char *)text.data, word, text.len) == 0;
}

static size_t put_unquoted(struct base_buf *out, struct base_bytes text, size_t at)
{
    size_t end = at;
    while (end < text.len && text.data[end] > ' ' && !is_one_of(text.data[end], "{}[]:,;=#/\\\""))
        end++;
    struct base_bytes word = base_bytes(text.data + at, end - at);
    size_t next = end;
    while (next < text.len && text.data[next] <= ' ')
        next++;
    bool is_key = next < text.len && is_one_of(text.data[next], ":=");
    if (word.len == 0) { /* punctuation, or a character for the parser to refuse */
        base_buf_put_u8(out, text.data[end++]);
    } else if (!is_key && is_word(word, "null")) {
        base_buf_put_str(out, "null");
    } else if (!is_key && (is_word(word, "true") || is_word(word, "false"))) {
        base_buf_put_str(out, is_word(word, "true") ? "\"true\"" : "\"false\"");
    } else {
        base_buf_put_u8(out, '"');
        base_buf_put_bytes(out, word);
        base_buf_put_u8(out, '"');
    }
    return end;
}

bool ch__lenient_text(struct base_bytes text, struct base_buf *out)
{
    for (size_t at = has_at(text, 0, "\xef\xbb\xbf") ? 3 : 0; at < text.len;) {
        uint8_t c = text.data[at];
        if (is_one_of(c, " \t\r\n")) {
            at++;
        } else if (c == '"' || c == '\'') {
            at = put_quoted(out, text, at);
        } else if (c == '#' || has_at(text, at, "//")) {
            at = find(text, at, "\n");
        } else if (has_at(text, at, "/*")) {
            at = find(text, at + 2, "*/") + 2;
            if (at > text.len)
                return false;
        } else if (c == '=' || c == ';') {
            base_buf_put_u8(out, c == '=' ? ':' : ',');
            at += has_at(text, at, "=>") ? 2 : 1;
        } else {
            if (is_one_of(c, "]}") && out->len > 1 && out->data[out->len - 1] == ',' &&
                !is_one_of(out->data[out->len - 2], "[{"))
                out->len--;
            at = put_unquoted(out, text, at);
        }
    }
    return true;
}

/* ---- scalars ---- */

/* "+1", "1.0" or "10e-1" as "1", exactly. NULL: it is no whole number of up to 20 digits. */
static json_t *respell_integer(const char *text)
{
    enum { DIGITS_MAX = 20, TEXT_MAX = 100 };
    char digits[TEXT_MAX + DIGITS_MAX + 1], *end = digits, *rest;
    if (strlen(text) > TEXT_MAX)
        return NULL;
    bool negative = *text == '-';
    text += negative || *text == '+';
    long power = 0;
    for (bool fraction = false; is_one_of(*text, fraction ? "0123456789" : ".0123456789"); text++) {
        if (*text != '.')
            *end++ = *text;
        power -= fraction;
        fraction = fraction || *text == '.';
    }
    if (is_one_of(text[0], "eE") && is_one_of(text[1], "+-0123456789")) {
        long exponent = strtol(text + 1, &rest, 10);
        if (exponent < -TEXT_MAX || exponent > TEXT_MAX)
            return NULL;
        power += exponent;
        text = rest;
    }
    if (*text || end == digits || power > DIGITS_MAX)
        return NULL;
    for (; power > 0; power--)
        *end++ = '0';
    for (; power < 0 && end > digits; power++)
        if (*--end != '0')
            return NULL;
    return json_sprintf("%s0%.*s", negative ? "-" : "", (int)(end - digits), digits);
}

json_t *ch__lenient_scalar(const ProtobufCFieldDescriptor *field, const json_t *json)
{
    const char *text = json_string_value(json);
    size_t len = json_string_length(json);
    char *end;
    if (!text || strlen(text) != len)
        return NULL;
    switch (field->type) {
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_DOUBLE:
    case PROTOBUF_C_TYPE_STRING:
        return NULL;
    case PROTOBUF_C_TYPE_BOOL:
        return strcmp(text, "true") == 0    ? json_true()
               : strcmp(text, "false") == 0 ? json_false()
                                            : NULL;
    case PROTOBUF_C_TYPE_BYTES:
        if (field->reserved_flags & CH_FIELD_STRING)
            return NULL;
        while (len > 0 && text[len - 1] == '=')
            len--;
        return json_stringn(text, len);
    case PROTOBUF_C_TYPE_ENUM: {
        long long number = strtoll(text, &end, 10);
        return len > 0 && !*end ? json_integer(number) : NULL;
    }
    default:
        return respell_integer(text);
    }
}

/* ---- times ---- */

/* A number up to `max`, and then one of the characters `after` unless there are none. */
static bool take_number(const char **text, int max, const char *after, int *number)
{
    const char *from = *text;
    for (*number = 0; is_one_of(**text, "0123456789") && *number <= max; ++*text)
        *number = *number * 10 + (**text - '0');
    return *text > from && *number <= max && (!*after || is_one_of(*(*text)++, after));
}

json_t *ch__lenient_timestamp(const json_t *json)
{
    const char *text = json_string_value(json);
    int year, month, day, hour, minute, second, hours_east = 0, minutes_east = 0;
    if (!text || strlen(text) != json_string_length(json) || strspn(text, "0123456789") != 4 ||
        !take_number(&text, 9999, "-", &year) || !take_number(&text, 12, "-", &month) ||
        !take_number(&text, 31, "Tt", &day) || !take_number(&text, 24, ":", &hour) ||
        !take_number(&text, 59, ":", &minute) || !take_number(&text, 60, "", &second))
        return NULL;
    int32_t nanos = 0, none, scale = 100000000;
    if (*text == '.')
        for (text++; is_one_of(*text, "0123456789"); text++, scale /= 10)
            nanos += (*text - '0') * scale;
    char zone = *text++, strict[CH__TIME_TEXT_MAX];
    if (!is_one_of(zone, "Zz") &&
        !(is_one_of(zone, "+-") && take_number(&text, 24, ":", &hours_east) &&
          take_number(&text, 59, "", &minutes_east)))
        return NULL;
    int64_t seconds;
    snprintf(strict, sizeof(strict), "%04d-%02d-%02dT00:00:00Z", year, month, day);
    if (*text || !ch_timestamp_from_text(base_bytes_str(strict), &seconds, &none))
        return NULL;
    int east = (hours_east * 60 + minutes_east) * (zone == '-' ? -1 : 1);
    seconds += (hour * 60 + minute - east) * 60 + second;
    return ch__timestamp_to_text(seconds, nanos, strict) ? json_string(strict) : NULL;
}
