/* spelling.c: see spelling.h. */
#include "spelling.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <strings.h>

#include "base/calendar.h"
#include "chassis/base64.h"

#define DIGITS "0123456789"

enum { SPELLING_MAX = 400 }; /* bytes of a number or a time; a double has up to 309 digits */

const char *const cli_as_names[CLI_AS_COUNT] = { "null",    "text",      "integer", "double",
                                                 "boolean", "timestamp", "blob",    "key",
                                                 "point",   "json" };

enum cli_as cli_as_named(struct base_bytes name)
{
    for (enum cli_as type = CLI_AS_TEXT; type < CLI_AS_COUNT; type++)
        if (cli_is_word(name, cli_as_names[type]))
            return type;
    return cli_is_word(name, "string") ? CLI_AS_TEXT : CLI_AS_NONE;
}

enum cli_as cli_as_of(const qry_value *value)
{
    static const unsigned cases[CLI_AS_COUNT] = {
        VALUE(NULL_VALUE),   VALUE(STRING_VALUE),  VALUE(INTEGER_VALUE),
        VALUE(DOUBLE_VALUE), VALUE(BOOLEAN_VALUE), VALUE(TIMESTAMP_VALUE),
        VALUE(BLOB_VALUE),   VALUE(KEY_VALUE),     VALUE(GEO_POINT_VALUE),
    };
    enum cli_as type = CLI_AS_NONE;

    while (type < CLI_AS_JSON && cases[type] != value->value_type_case)
        type++;
    return type;
}

size_t cli_numbers_count(const qry_value *value)
{
    size_t count = value->value_type_case == VALUE(INTEGER_VALUE) ||
                   (value->value_type_case == VALUE(DOUBLE_VALUE) && isfinite(value->double_value));

    for (size_t i = 0; cli_is_array(value) && i < value->array_value->n_values; i++)
        count += cli_numbers_count(value->array_value->values[i]);
    for (size_t i = 0; cli_is_object(value) && i < value->entity_value->n_properties; i++)
        count += cli_numbers_count(value->entity_value->properties[i]->value);
    return count;
}

void cli_value_unindex(qry_value *value)
{
    if (value->value_type_case != VALUE(ARRAY_VALUE))
        value->exclude_from_indexes = true;
    else
        for (size_t i = 0; i < value->array_value->n_values; i++)
            value->array_value->values[i]->exclude_from_indexes = true;
}

/* ---- words ---- */

struct base_bytes cli_trimmed(struct base_bytes text)
{
    while (text.len > 0 && text.data[0] == ' ')
        text = base_bytes(text.data + 1, text.len - 1);
    while (text.len > 0 && text.data[text.len - 1] == ' ')
        text.len--;
    return text;
}

bool cli_is_word(struct base_bytes text, const char *word)
{
    return text.len == strlen(word) &&
           (text.len == 0 || strncasecmp((const char *)text.data, word, text.len) == 0);
}

static bool text_copy(struct base_bytes text, char copy[SPELLING_MAX])
{
    if (text.len == 0 || text.len >= SPELLING_MAX || memchr(text.data, 0, text.len))
        return false;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    return true;
}

/* Moves *at behind the word, if it stands there in any letter case. */
static bool take(const char **at, const char *word)
{
    bool found = strncasecmp(*at, word, strlen(word)) == 0;

    *at += found ? strlen(word) : 0;
    return found;
}

/* ---- numbers ---- */

static size_t digits_move(const char **at, char **to)
{
    size_t count = strspn(*at, DIGITS);

    *to = mempcpy(*to, *at, count);
    *at += count;
    return count;
}

/* Moves the groups of three digits that follow the first group. */
static bool thousands_move(const char **at, char **to, bool decimal_comma, char *found)
{
    const char *const marks[] = { decimal_comma ? "." : ",", " ", "'", "\u00a0", "\u202f", "’" };

    for (size_t i = 0; **at && !*found && i < sizeof(marks) / sizeof(*marks); i++)
        while (take(at, marks[i])) {
            *found = *marks[i];
            if (digits_move(at, to) != 3)
                return false;
        }
    return true;
}

bool cli_numeral_read(struct base_bytes text, bool decimal_comma, struct cli_numeral *numeral)
{
    char copy[SPELLING_MAX], plain[SPELLING_MAX], *to = plain;
    const char *at = copy;

    if (!text_copy(text, copy))
        return false;
    *numeral = (struct cli_numeral){ .is_code = take(&at, "+") };
    if (!numeral->is_code && (take(&at, "-") || take(&at, "\u2212")))
        *to++ = '-';
    bool zero = *at == '0';
    size_t digits = digits_move(&at, &to);

    numeral->is_code |= zero && digits > 1;
    if (digits >= 1 && digits <= 3 && !zero &&
        !thousands_move(&at, &to, decimal_comma, &numeral->mark))
        return false;
    *to = '\0';
    errno = 0;
    numeral->integer = strtoll(plain, NULL, 10);
    numeral->whole = errno == 0;
    if (take(&at, decimal_comma ? "," : ".")) {
        *to++ = '.';
        numeral->is_double = true;
        numeral->whole &= strspn(at, "0") == strspn(at, DIGITS);
        digits = digits_move(&at, &to);
    }
    if (digits > 0 && take(&at, "e")) {
        *to++ = 'e';
        if (*at == '-' || *at == '+')
            *to++ = *at++;
        numeral->is_double = true;
        numeral->whole = false;
        digits = digits_move(&at, &to);
    }
    if (digits == 0 || *at)
        return false;
    *to = '\0';
    numeral->is_code |= !numeral->is_double && !numeral->whole;
    numeral->real =
        numeral->whole && !numeral->is_double ? (double)numeral->integer : strtod(plain, NULL);
    return isfinite(numeral->real);
}

bool cli_nonfinite_read(struct base_bytes text, double *real)
{
    bool minus = text.len > 0 && text.data[0] == '-';
    struct base_bytes rest = minus ? base_bytes(text.data + 1, text.len - 1) : text;

    *real = cli_is_word(text, "nan") ? NAN : minus ? -INFINITY : INFINITY;
    return isnan(*real) || cli_is_word(rest, "inf") || cli_is_word(rest, "infinity");
}

/* ---- times ---- */

/* Takes `least` to `most` digits. */
static bool digits_take(const char **at, size_t least, size_t most, int *number)
{
    size_t count = 0;

    for (*number = 0; count < most && isdigit((uint8_t)(*at)[count]); count++)
        *number = *number * 10 + (*at)[count] - '0';
    *at += count >= least ? count : 0;
    return count >= least;
}

/* Takes one of the English names or its first three letters. *number counts from 1. */
static bool name_take(const char **at, const char *const *names, int *number)
{
    for (*number = 1; *names; names++, ++*number)
        if (take(at, *names) || take(at, (char[4]){ (*names)[0], (*names)[1], (*names)[2] }))
            return true;
    return false;
}

static bool marks_take(const char **at, const char *marks)
{
    size_t count = strspn(*at, marks);

    *at += count;
    return count > 0;
}

/* *swappable: the day and the month are numbers in an order that differs between countries. */
static bool date_take(const char **at, struct tm *date, bool *swappable)
{
    static const char *const days[] = { "monday", "tuesday",  "wednesday", "thursday",
                                        "friday", "saturday", "sunday",    NULL };
    static const char *const months[] = { "january",  "february", "march",  "april",     "may",
                                          "june",     "july",     "august", "september", "october",
                                          "november", "december", NULL };
    int weekday;

    if (name_take(at, days, &weekday) && !marks_take(at, ", "))
        return false;
    if (digits_take(at, 4, 4, &date->tm_year))
        return marks_take(at, "-/.") && digits_take(at, 1, 2, &date->tm_mon) &&
               marks_take(at, "-/.") && digits_take(at, 1, 2, &date->tm_mday);
    if (name_take(at, months, &date->tm_mon)) {
        if (!marks_take(at, ". ") || !digits_take(at, 1, 2, &date->tm_mday))
            return false;
    } else {
        if (!digits_take(at, 1, 2, &date->tm_mday))
            return false;
        bool dotted = **at == '.'; /* where dates have points, the day is first */

        if (!marks_take(at, "-/. "))
            return false;
        *swappable = !dotted && isdigit((uint8_t) * *at);
        if (!digits_take(at, 1, 2, &date->tm_mon) && !name_take(at, months, &date->tm_mon))
            return false;
    }
    return marks_take(at, "-/., ") && digits_take(at, 4, 4, &date->tm_year);
}

/* Takes a time of day and its zone. *seconds are those since the date's midnight in UTC. */
static bool clock_take(const char **at, int *seconds, int32_t *nanos)
{
    int hour, minute, second = 0, hours = 0, minutes = 0;

    if (!digits_take(at, 1, 2, &hour) || !take(at, ":") || !digits_take(at, 2, 2, &minute) ||
        (take(at, ":") && !digits_take(at, 2, 2, &second)))
        return false;
    if (take(at, ".") || take(at, ","))
        for (int32_t unit = 100000000; isdigit((uint8_t) * *at); unit /= 10)
            *nanos += unit * (*(*at)++ - '0');
    (void)(marks_take(at, " ") || take(at, "\u202f"));
    bool pm = take(at, "pm");

    if (pm || take(at, "am"))
        hour = hour < 1 || hour > 12 ? 24 : hour % 12 + (pm ? 12 : 0);
    marks_take(at, " ");
    (void)(take(at, "z") || take(at, "utc") || take(at, "gmt"));
    int sign = take(at, "+") ? 1 : take(at, "-") ? -1 : 0;

    if (sign && (!digits_take(at, 1, 2, &hours) ||
                 ((take(at, ":") || **at) && !digits_take(at, 2, 2, &minutes))))
        return false;
    *seconds = (hour - sign * hours) * 3600 + (minute - sign * minutes) * 60 + second;
    return hour < 24 && minute < 60 && second < 60 && hours < 24 && minutes < 60;
}

static bool midnight_of(int year, int month, int day, int64_t *seconds)
{
    bool exists = base_date_exists(year, month, day);

    if (exists)
        *seconds = base_midnight(year, month, day);
    return exists;
}

unsigned cli_time_read(struct base_bytes text, unsigned orders, qry_time *time, bool *ambiguous)
{
    char copy[SPELLING_MAX];
    const char *at = copy;
    struct tm date = { 0 }; /* with the numbers as they are written */
    bool swappable = false;
    int seconds = 0;

    time->nanos = 0;
    if (!text_copy(text, copy) || !date_take(&at, &date, &swappable) ||
        (marks_take(&at, "Tt, ") && !clock_take(&at, &seconds, &time->nanos)) || *at)
        return 0;
    if (orders & CLI_DAY_FIRST &&
        !midnight_of(date.tm_year, date.tm_mon, date.tm_mday, &time->seconds))
        orders &= ~(unsigned)CLI_DAY_FIRST;
    if (orders & CLI_MONTH_FIRST &&
        !midnight_of(date.tm_year, swappable ? date.tm_mday : date.tm_mon,
                     swappable ? date.tm_mon : date.tm_mday, &time->seconds))
        orders &= ~(unsigned)CLI_MONTH_FIRST;
    time->seconds += seconds;
    *ambiguous = orders == CLI_ANY_ORDER && swappable && date.tm_mon != date.tm_mday;
    return orders;
}

/* ---- cells ---- */

static struct base_status timestamp_read(struct base_arena *arena, struct base_bytes text,
                                         unsigned order, qry_value **value)
{
    qry_time *time = CH_MESSAGE(arena, qry_time, google__protobuf__timestamp);
    bool ambiguous;

    if (!cli_time_read(text, order ? order : CLI_ANY_ORDER, time, &ambiguous))
        return BAD("it is not a timestamp, such as 2026-04-03 or 2026-04-03 18:30:00+02:00");
    if (ambiguous)
        return BAD("its day or its month may be first; say which with --date-order dmy or mdy");
    *value = qry_value_new(arena, VALUE(TIMESTAMP_VALUE));
    (*value)->timestamp_value = time;
    return BASE_STATUS_OK;
}

static qry_value *number_read(struct base_arena *arena, struct base_bytes text, bool integer,
                              bool decimal_comma)
{
    qry_value *value = qry_value_new(arena, integer ? VALUE(INTEGER_VALUE) : VALUE(DOUBLE_VALUE));
    struct cli_numeral numeral;

    if (!cli_numeral_read(text, decimal_comma, &numeral))
        return !integer && cli_nonfinite_read(text, &value->double_value) ? value : NULL;
    if (integer)
        value->integer_value = numeral.integer;
    else
        value->double_value = numeral.real;
    return !integer || numeral.whole ? value : NULL;
}

static qry_value *boolean_read(struct base_arena *arena, struct base_bytes text)
{
    static const char *const pairs[][2] = {
        { "false", "true" }, { "f", "t" }, { "no", "yes" }, { "n", "y" }, { "0", "1" }
    };
    qry_value *value = qry_value_new(arena, VALUE(BOOLEAN_VALUE));

    for (size_t i = 0; i < sizeof(pairs) / sizeof(*pairs); i++) {
        value->boolean_value = cli_is_word(text, pairs[i][1]);
        if (value->boolean_value || cli_is_word(text, pairs[i][0]))
            return value;
    }
    return NULL;
}

/* Reads a Value of the REST API. NULL: it is none. */
static qry_value *rest_read(struct base_arena *arena, const char *json)
{
    ProtobufCMessage *value;
    struct base_status status = ch_proto_from_json(&google__datastore__v1__value__descriptor,
                                                   base_bytes_str(json), arena, &value);

    return base_status_drop(status) == BASE_OK ? (qry_value *)value : NULL;
}

static qry_value *blob_read(struct base_arena *arena, struct base_bytes text)
{
    qry_value *value = qry_value_new(arena, VALUE(BLOB_VALUE));
    struct base_bytes bytes;

    if (!ch_base64_take(text, arena, &bytes))
        return NULL;
    value->blob_value = ch_data_of(bytes);
    value->exclude_from_indexes = bytes.len > QRY_INDEXED_MAX;
    return value;
}

static qry_value *json_read(struct base_arena *arena, struct base_bytes text)
{
    qry_value *value = NULL;

    base_status_drop(cli_value_of_json(arena, text, &value));
    return value;
}

/* [LATITUDE, LONGITUDE] */
static qry_value *point_read(struct base_arena *arena, struct base_bytes text)
{
    const qry_value *pair = json_read(arena, text);

    if (!pair || pair->value_type_case != VALUE(ARRAY_VALUE) || pair->array_value->n_values != 2)
        return NULL;
    return rest_read(arena, base_arena_printf(
                                arena, "{\"geoPointValue\": {\"latitude\": %s, \"longitude\": %s}}",
                                cli_value_show(arena, pair->array_value->values[0], NULL, false),
                                cli_value_show(arena, pair->array_value->values[1], NULL, false)));
}

struct base_status cli_cell_read(struct base_arena *arena, struct base_bytes text, enum cli_as type,
                                 const struct cli_spelling *spelling, qry_value **value)
{
    struct base_bytes word = cli_trimmed(text);

    *value = NULL;
    switch (type) {
    case CLI_AS_INTEGER:
    case CLI_AS_DOUBLE:
        *value = number_read(arena, word, type == CLI_AS_INTEGER, spelling->decimal_comma);
        break;
    case CLI_AS_BOOLEAN:
        *value = boolean_read(arena, word);
        break;
    case CLI_AS_TIMESTAMP:
        return timestamp_read(arena, word, spelling->date_order, value);
    case CLI_AS_BLOB:
        *value = blob_read(arena, word);
        break;
    case CLI_AS_KEY:
        *value = qry_value_new(arena, VALUE(KEY_VALUE));
        return qry_key_from_text(arena, base_bytes_cstr(arena, text), spelling->name_space,
                                 &(*value)->key_value);
    case CLI_AS_POINT:
        *value = point_read(arena, word);
        break;
    case CLI_AS_JSON:
        return cli_value_of_json(arena, word, value);
    default:
        *value = cli_value_of_text(arena, text);
    }
    return *value ? BASE_STATUS_OK : BAD("it is not of the type %s", cli_as_names[type]);
}
