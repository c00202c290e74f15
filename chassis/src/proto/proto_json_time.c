/* proto_json_time.c: see proto_json.h. */
#include <stdio.h>

#include "base/calendar.h"
#include "proto_json.h"

enum { NANOS_PER_SECOND = 1000000000 };
static const int64_t TIMESTAMP_MIN = -62135596800; /* 0001-01-01T00:00:00Z */
static const int64_t TIMESTAMP_MAX = 253402300799; /* 9999-12-31T23:59:59Z */
static const int64_t DURATION_MAX = 315576000000;  /* 10,000 years */

/* ".500", ".123456" or nothing: three, six or nine digits, as few as hold it. Returns the
 * length. */
static int put_fraction(char *at, int32_t nanos)
{
    int digits = 9;
    if (nanos == 0)
        return 0;
    for (; nanos % 1000 == 0; nanos /= 1000)
        digits -= 3;
    *at = '.';
    ch__put_digits(at + 1, (uint64_t)nanos, digits);
    return digits + 1;
}

bool ch__timestamp_to_text(int64_t seconds, int32_t nanos, char text[CH__TIME_TEXT_MAX])
{
    if (seconds < TIMESTAMP_MIN || seconds > TIMESTAMP_MAX || nanos < 0 ||
        nanos >= NANOS_PER_SECOND)
        return false;
    const struct tm utc = base_civil_time(seconds);
    const int parts[] = { utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec };
    char *at = ch__put_digits(text, (uint64_t)utc.tm_year + 1900, 4);
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) {
        *at = "--T::"[i];
        at = ch__put_digits(at + 1, (uint64_t)parts[i], 2);
    }
    memcpy(at + put_fraction(at, nanos), "Z", 2);
    return true;
}

/* Exactly `digits` decimal digits, and then `after` unless it is 0. */
static bool take_digits(struct base_bytes *in, int digits, char after, int *value)
{
    size_t need = (size_t)digits + (after != 0);
    if (in->len < need)
        return false;
    *value = 0;
    for (int i = 0; i < digits; i++) {
        if (in->data[i] < '0' || in->data[i] > '9')
            return false;
        *value = *value * 10 + (in->data[i] - '0');
    }
    if (after && in->data[digits] != (uint8_t)after)
        return false;
    *in = base_bytes(in->data + need, in->len - need);
    return true;
}

/* A point and one to nine digits, or nothing. */
static bool take_fraction(struct base_bytes *in, int32_t *nanos)
{
    *nanos = 0;
    if (in->len == 0 || in->data[0] != '.')
        return true;
    size_t at = 1;
    int32_t scale = NANOS_PER_SECOND;
    for (; at < in->len && in->data[at] >= '0' && in->data[at] <= '9'; at++) {
        if (scale == 1)
            return false;
        scale /= 10;
        *nanos += (in->data[at] - '0') * scale;
    }
    *in = base_bytes(in->data + at, in->len - at);
    return at > 1;
}

/* "Z" or "+hh:mm" to the end, as seconds east of UTC. */
static bool take_offset(struct base_bytes *in, int *offset)
{
    *offset = 0;
    if (in->len == 1 && in->data[0] == 'Z')
        return true;
    if (in->len != 6 || (in->data[0] != '+' && in->data[0] != '-'))
        return false;
    int sign = in->data[0] == '-' ? -1 : 1, hours, minutes;
    *in = base_bytes(in->data + 1, in->len - 1);
    if (!take_digits(in, 2, ':', &hours) || !take_digits(in, 2, 0, &minutes) || hours > 23 ||
        minutes > 59)
        return false;
    *offset = sign * (hours * 3600 + minutes * 60);
    return true;
}

bool ch_timestamp_from_text(struct base_bytes text, int64_t *seconds, int32_t *nanos)
{
    int year, month, day, hour, minute, second, offset;
    if (!take_digits(&text, 4, '-', &year) || !take_digits(&text, 2, '-', &month) ||
        !take_digits(&text, 2, 'T', &day) || !take_digits(&text, 2, ':', &hour) ||
        !take_digits(&text, 2, ':', &minute) || !take_digits(&text, 2, 0, &second) ||
        !take_fraction(&text, nanos) || !take_offset(&text, &offset))
        return false;
    if (year < 1 || !base_date_exists(year, month, day) || hour > 23 || minute > 59 || second > 59)
        return false;
    *seconds = base_midnight(year, month, day) + hour * 3600 + minute * 60 + second - offset;
    return *seconds >= TIMESTAMP_MIN && *seconds <= TIMESTAMP_MAX;
}

bool ch__duration_to_text(int64_t seconds, int32_t nanos, char text[CH__TIME_TEXT_MAX])
{
    if (seconds < -DURATION_MAX || seconds > DURATION_MAX || nanos <= -NANOS_PER_SECOND ||
        nanos >= NANOS_PER_SECOND || (seconds < 0 && nanos > 0) || (seconds > 0 && nanos < 0))
        return false;
    bool negative = seconds < 0 || nanos < 0;
    int64_t whole = seconds < 0 ? -seconds : seconds;
    int len = snprintf(text, CH__TIME_TEXT_MAX, "%s%lld", negative ? "-" : "", (long long)whole);
    len += put_fraction(text + len, nanos < 0 ? -nanos : nanos);
    snprintf(text + len, CH__TIME_TEXT_MAX - (size_t)len, "s");
    return true;
}

bool ch__duration_from_text(struct base_bytes text, int64_t *seconds, int32_t *nanos)
{
    bool negative = text.len > 0 && text.data[0] == '-';
    size_t at = negative;
    *seconds = 0;
    for (; at < text.len && text.data[at] >= '0' && text.data[at] <= '9'; at++) {
        *seconds = *seconds * 10 + (text.data[at] - '0');
        if (*seconds > DURATION_MAX)
            return false;
    }
    if (at == (size_t)negative)
        return false;
    text = base_bytes(text.data + at, text.len - at);
    if (!take_fraction(&text, nanos) || !base_bytes_eq_str(text, "s"))
        return false;
    if (negative) {
        *seconds = -*seconds;
        *nanos = -*nanos;
    }
    return true;
}
