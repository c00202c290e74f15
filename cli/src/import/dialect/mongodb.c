/* mongodb.c: see dialect.h. MongoDB's Extended JSON wraps a value in an object that names its
 * type, such as {"$oid": "…"}. This reads the relaxed and the canonical form of version 2, and
 * the strict mode of version 1, which mongoexport wrote before MongoDB 4.2. */
#include <ctype.h>

#include "dialect.h"

#define HEX "0123456789abcdefABCDEF"
#define MILLIS_MIN INT64_C(-62135596800000) /* of a timestamp */
#define MILLIS_MAX INT64_C(253402300799999)

enum { OID_DIGITS = 24, UUID_BYTES = 16, UUID_SUBTYPE = 4 };

/* `inner` is the member that names the type, and `second` the other one or NULL. *value is first
 * the wrapper. */
typedef struct base_status unwrap_fn(struct cli_translation *t, qry_value *inner, qry_value *second,
                                     qry_value **value);

/* NULL: `value` is no object, or has no such member. */
static qry_value *member(const qry_value *value, const char *name)
{
    return cli_is_object(value)
               ? (qry_value *)cli_entity_get(value->entity_value, base_bytes_str(name))
               : NULL;
}

static const char *text_of(struct cli_translation *t, const qry_value *value)
{
    return value && cli_as_of(value) == CLI_AS_TEXT
               ? base_bytes_cstr(t->arena, ch_bytes_of(value->string_value))
               : "";
}

static struct base_status members_translate(struct cli_translation *t, const qry_value *object)
{
    for (size_t i = 0; i < object->entity_value->n_properties; i++)
        BASE_TRY(cli_mongodb_translate(t, &object->entity_value->properties[i]->value));
    return BASE_STATUS_OK;
}

/* ---- the wrappers ---- */

static struct base_status oid_unwrap(struct cli_translation *t, qry_value *inner, qry_value *second,
                                     qry_value **value)
{
    const char *text = text_of(t, inner);

    *value = inner;
    return strlen(text) == OID_DIGITS && strspn(text, HEX) == OID_DIGITS
               ? BASE_STATUS_OK
               : BAD("it is not a string of %d hexadecimal digits", OID_DIGITS);
}

static struct base_status text_unwrap(struct cli_translation *t, qry_value *inner,
                                      qry_value *second, qry_value **value)
{
    return cli_translation_read(t, inner, CLI_AS_TEXT, value);
}

static struct base_status integer_unwrap(struct cli_translation *t, qry_value *inner,
                                         qry_value *second, qry_value **value)
{
    if (cli_as_of(inner) != CLI_AS_INTEGER)
        return cli_translation_read(t, inner, CLI_AS_INTEGER, value);
    cli_translation_pass(t, *value = inner, true);
    return BASE_STATUS_OK;
}

static struct base_status double_unwrap(struct cli_translation *t, qry_value *inner,
                                        qry_value *second, qry_value **value)
{
    return cli_translation_read(t, inner, CLI_AS_DOUBLE, value);
}

/* A date is in ISO 8601, or has the milliseconds since 1970, bare or as a $numberLong. */
static struct base_status date_unwrap(struct cli_translation *t, qry_value *inner,
                                      qry_value *second, qry_value **value)
{
    size_t numerals = t->numerals.len;

    if (cli_as_of(inner) == CLI_AS_TEXT)
        return cli_translation_read(t, inner, CLI_AS_TIMESTAMP, value);
    BASE_TRY(cli_mongodb_translate(t, &inner));
    if (cli_as_of(inner) != CLI_AS_INTEGER)
        return BAD("it is neither a time nor an integer of milliseconds");
    int64_t millis = inner->integer_value;

    *value = inner;
    if (millis < MILLIS_MIN || millis > MILLIS_MAX) {
        t->changes |= CLI_FAR_DATE;
        return BASE_STATUS_OK;
    }
    qry_time *time = CH_MESSAGE(t->arena, qry_time, google__protobuf__timestamp);

    t->numerals.len = numerals;
    time->seconds = (millis - MILLIS_MIN) / 1000 + MILLIS_MIN / 1000;
    time->nanos = (int32_t)((millis - MILLIS_MIN) % 1000 * 1000000);
    (*value = qry_value_new(t->arena, VALUE(TIMESTAMP_VALUE)))->timestamp_value = time;
    return BASE_STATUS_OK;
}

/* A UUID becomes the same text as {"$uuid": …}, so that both forms give the same key. */
static struct base_status binary_unwrap(struct cli_translation *t, qry_value *inner,
                                        qry_value *second, qry_value **value)
{
    const qry_value *data = second ? inner : member(inner, "base64");
    const char *digits = text_of(t, second ? second : member(inner, "subType"));

    if (!data || !*digits || strlen(digits) > 2 || digits[strspn(digits, HEX)])
        return BAD("it needs its data in base64, and a hexadecimal subtype");
    long subtype = strtol(digits, NULL, 16);

    BASE_TRY(cli_translation_read(t, data, CLI_AS_BLOB, value));
    struct base_bytes bytes = ch_bytes_of((*value)->blob_value);
    struct base_buf uuid = { 0 };

    if (subtype != UUID_SUBTYPE || bytes.len != UUID_BYTES) {
        t->changes |= subtype != 0 ? CLI_SUBTYPE : 0;
        return BASE_STATUS_OK;
    }
    for (size_t i = 0; i < UUID_BYTES; i++)
        base_buf_printf(&uuid, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", bytes.data[i]);
    *value = cli_value_of_text(t->arena, base_buf_keep(t->arena, &uuid));
    return BASE_STATUS_OK;
}

static struct base_status regex_unwrap(struct cli_translation *t, qry_value *inner,
                                       qry_value *second, qry_value **value)
{
    qry_entity *object = cli_entity_new(t->arena, 2);

    cli_entity_add(t->arena, object, BASE_BYTES_LIT("pattern"), inner);
    cli_entity_add(t->arena, object, BASE_BYTES_LIT("options"), second);
    (*value)->entity_value = object;
    return members_translate(t, *value);
}

static struct base_status object_unwrap(struct cli_translation *t, qry_value *inner,
                                        qry_value *second, qry_value **value)
{
    *value = inner;
    return cli_is_object(inner) ? members_translate(t, inner) : BAD("it is not an object");
}

static struct base_status null_unwrap(struct cli_translation *t, qry_value *inner,
                                      qry_value *second, qry_value **value)
{
    cli_translation_pass(t, inner, false);
    *value = qry_value_new(t->arena, VALUE(NULL_VALUE));
    return BASE_STATUS_OK;
}

static const struct wrapper {
    const char *name, *second; /* its members */
    unwrap_fn *unwrap;         /* NULL: it stays an object */
    unsigned change;
} wrappers[] = {
    { "$oid", NULL, oid_unwrap },
    { "$date", NULL, date_unwrap },
    { "$numberInt", NULL, integer_unwrap },
    { "$numberLong", NULL, integer_unwrap },
    { "$numberDouble", NULL, double_unwrap },
    { "$numberDecimal", NULL, double_unwrap, CLI_DECIMAL },
    { "$binary", NULL, binary_unwrap },
    { "$binary", "$type", binary_unwrap },
    { "$uuid", NULL, text_unwrap },
    { "$regularExpression", NULL, object_unwrap, CLI_PATTERN },
    { "$regex", "$options", regex_unwrap, CLI_PATTERN },
    { "$timestamp", NULL, object_unwrap, CLI_CLOCK },
    { "$undefined", NULL, null_unwrap, CLI_UNDEFINED },
    { "$symbol", NULL, text_unwrap, CLI_CODE },
    { "$code", NULL, text_unwrap, CLI_CODE },
    { "$code", "$scope", NULL, CLI_OPAQUE },
    { "$dbPointer", NULL, NULL, CLI_OPAQUE },
    { "$minKey", NULL, NULL, CLI_OPAQUE },
    { "$maxKey", NULL, NULL, CLI_OPAQUE },
    { 0 },
};

/* An object with further members is a document, such as a stored query. */
static const struct wrapper *wrapper_of(const qry_value *object)
{
    size_t count = object->entity_value->n_properties;

    for (const struct wrapper *wrapper = wrappers; count <= 2 && wrapper->name; wrapper++)
        if (count == (wrapper->second ? 2 : 1) && member(object, wrapper->name) &&
            (!wrapper->second || member(object, wrapper->second)))
            return wrapper;
    return NULL;
}

static struct base_status object_translate(struct cli_translation *t, qry_value **value)
{
    const struct wrapper *wrapper = wrapper_of(*value);

    t->changes |= wrapper ? wrapper->change : 0;
    if (!wrapper || !wrapper->unwrap)
        return members_translate(t, *value);
    qry_value *second = wrapper->second ? member(*value, wrapper->second) : NULL;

    return base_status_wrap(wrapper->unwrap(t, member(*value, wrapper->name), second, value), "%s",
                            wrapper->name);
}

struct base_status cli_mongodb_translate(struct cli_translation *t, qry_value **value)
{
    if (++t->depth > CLI_DEPTH_MAX)
        return BAD("it is nested deeper than %d", CLI_DEPTH_MAX);
    if (cli_is_object(*value))
        BASE_TRY(object_translate(t, value));
    else if (cli_is_array(*value))
        for (size_t i = 0; i < (*value)->array_value->n_values; i++)
            BASE_TRY(cli_mongodb_translate(t, &(*value)->array_value->values[i]));
    else
        cli_translation_pass(t, *value, true);
    t->depth--;
    return BASE_STATUS_OK;
}

/* ---- the text ---- */

bool cli_mongodb_shows(struct base_bytes object)
{
    const uint8_t *end = object.data + object.len;

    for (const uint8_t *at = object.data; (at = memmem(at, (size_t)(end - at), "\"$", 2));) {
        const uint8_t *close = memchr(at + 1, '"', (size_t)(end - at - 1));

        if (!close)
            return false;
        struct base_bytes name = base_bytes(at + 1, (size_t)(close - at - 1));

        for (at = close + 1; at < end && isspace(*at);)
            at++;
        for (const struct wrapper *known = wrappers; at < end && *at == ':' && known->name; known++)
            if (base_bytes_eq_str(name, known->name))
                return true;
    }
    return false;
}

struct base_bytes cli_mongodb_nonfinite_wrap(struct base_arena *arena, struct base_bytes text)
{
    static const char *const words[] = { "NaN", "Infinity", "+Infinity", "-Infinity", NULL };
    struct base_buf out = { 0 };

    for (size_t at = 0, end; at < text.len; at = end) {
        const char *const *word = words;

        while (*word && !base_bytes_starts_with(base_bytes(text.data + at, text.len - at),
                                                base_bytes_str(*word)))
            word++;
        end = *word ? at + strlen(*word) : cli_json_token_end(text, at);
        if (*word)
            base_buf_printf(&out, "{\"$numberDouble\":\"%s\"}", *word + (**word == '+'));
        else
            base_buf_put(&out, text.data + at, end - at);
    }
    return base_buf_keep(arena, &out);
}
