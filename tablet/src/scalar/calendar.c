/* calendar.c: see calendar.h. */
#include "calendar.h"

#include <ctype.h>

#include "base/calendar.h"
#include "time_bridge.h"

enum { FIRST_DAY = -719162, LAST_DAY = 2932896, EFFORT_ELEMENT = 512, EFFORT_ZONE = 512 };
enum { MONDAY = 1 };

struct sql_value sql_moment(struct sql_work *work, enum sql_kind kind, __int128 us)
{
    if (us < FIRST_DAY * SQL_DAY_US || us >= (LAST_DAY + 1) * SQL_DAY_US)
        return SQL_ERROR(work, "A date or timestamp is outside the years 1 to 9999");
    return (struct sql_value){ kind,
                               .i = sql_floor_div((int64_t)us, kind == SQL_DATE ? SQL_DAY_US : 1) };
}

struct sql_value sql_date(struct sql_work *work, int64_t year, int64_t month, int64_t day)
{
    if (year >= 1 && year <= 9999 && base_date_exists(year, month, day))
        return sql_moment(work, SQL_DATE, base_midnight(year, month, day) * SQL_SECOND_US);
    return SQL_ERROR(work, "Invalid date: %lld-%lld-%lld", (long long)year, (long long)month,
                     (long long)day);
}

/* ---- local times ---- */

struct tm sql_civil(int64_t us)
{
    return base_civil_time(sql_floor_div(us, SQL_SECOND_US));
}

int64_t sql_month_start(int64_t year, int64_t month)
{
    return base_midnight(year, month, 1) * SQL_SECOND_US;
}

int64_t sql_week_start(int64_t us, int weekday)
{
    int64_t days_since = sql_floor_mod(sql_civil(us).tm_wday - weekday, 7);
    return (sql_floor_div(us, SQL_DAY_US) - days_since) * SQL_DAY_US;
}

/* A week belongs to the year of its Thursday. */
int64_t sql_iso_year(int64_t us)
{
    return sql_civil(sql_week_start(us, MONDAY) + 3 * SQL_DAY_US).tm_year + 1900;
}

/* So the first week has the 4th of January. */
int64_t sql_iso_year_start(int64_t year)
{
    return sql_week_start(sql_month_start(year, 1) + 3 * SQL_DAY_US, MONDAY);
}

/* ---- time zones ---- */

static int offset_at(struct sql_zone zone, int64_t us)
{
    return zone.rules ? sql_zone_rules_offset(zone.rules, sql_floor_div(us, SQL_SECOND_US))
                      : zone.offset_s;
}

int64_t sql_to_local(struct sql_zone zone, int64_t us)
{
    return us + offset_at(zone, us) * SQL_SECOND_US;
}

int64_t sql_from_local(struct sql_zone zone, int64_t local_us)
{
    int64_t local_s = sql_floor_div(local_us, SQL_SECOND_US);
    int offset_s = zone.rules ? sql_zone_rules_local_offset(zone.rules, local_s) : zone.offset_s;
    return local_us - offset_s * SQL_SECOND_US;
}

/* ---- reading ---- */

static bool take_one_of(struct base_bytes *text, const char *letters)
{
    if (text->len == 0 || !memchr(letters, text->data[0], strlen(letters)))
        return false;
    *text = sql_slice(*text, 1, text->len);
    return true;
}

/* Returns how many digits it took. */
static int take_number(struct base_bytes *text, int digits_max, int *number)
{
    int digits = 0;
    for (*number = 0; digits < digits_max && take_one_of(text, "0123456789"); digits++)
        *number = *number * 10 + text->data[-1] - '0';
    return digits;
}

static bool read_offset(struct base_bytes text, int *offset_s)
{
    int hours, minutes;
    if (text.len > 3 && sql_is_word(sql_slice(text, 0, 3), "UTC"))
        text = sql_slice(text, 3, text.len);
    int sign = take_one_of(&text, "+") ? 1 : -take_one_of(&text, "-");
    if (!sign || !take_number(&text, 2, &hours))
        return false;
    take_one_of(&text, ":");
    take_number(&text, 2, &minutes);
    *offset_s = sign * 60 * (hours * 60 + minutes);
    return text.len == 0 && hours <= 14 && minutes < 60;
}

/* A server without tzdata must not give the error that SAFE turns into NULL. */
struct sql_zone sql_zone(struct sql_work *work, struct base_bytes text)
{
    struct sql_zone zone = SQL_UTC;
    if (sql_is_word(text, "UTC") || sql_is_word(text, "Z") || read_offset(text, &zone.offset_s))
        return zone;
    if (!sql_spend(work, EFFORT_ZONE))
        return SQL_UTC;
    zone = (struct sql_zone){ sql_zone_rules_find(text.data, text.len) };
    if (zone.rules || !sql_spend(work, 8 * EFFORT_ZONE))
        return zone;
    if (sql_zone_rules_find("Etc/UTC", strlen("Etc/UTC")))
        sql_fail(work, BASE_OUT_OF_RANGE,
                 "Invalid time zone: \"%s\". Give a name such as Europe/Berlin, or an offset such "
                 "as -08:00%s",
                 sql_show(work, text),
                 sql_zone_rules_find("US/Pacific", strlen("US/Pacific"))
                     ? ""
                     : ". Older names such as US/Pacific need the package tzdata-legacy on the "
                       "server's machine");
    else
        sql_fail(work, BASE_UNIMPLEMENTED,
                 "The time zone \"%s\" is unknown, because the server's machine has no time zone "
                 "data. Install the package tzdata there, or give an offset such as -08:00",
                 sql_show(work, text));
    return zone;
}

static bool take_clock(struct base_bytes *text, int64_t *us)
{
    int hour, minute, second, fraction = 0;
    if (!take_number(text, 2, &hour) || !take_one_of(text, ":") || !take_number(text, 2, &minute) ||
        !take_one_of(text, ":") || !take_number(text, 2, &second))
        return false;
    if (take_one_of(text, "."))
        for (int digits = take_number(text, 6, &fraction); digits < 6; digits++)
            fraction *= 10;
    *us = (hour * 3600 + minute * 60 + second) * SQL_SECOND_US + fraction;
    return hour < 24 && minute < 60 && second <= 60 && !take_one_of(text, "0123456789");
}

struct sql_value sql_moment_parse(struct sql_work *work, enum sql_kind kind, struct base_bytes text,
                                  struct sql_zone zone)
{
    struct base_bytes rest = text;
    int year = 0, month = 0, day = 0;
    int64_t us = 0;
    bool good = take_number(&rest, 4, &year) == 4 && take_one_of(&rest, "-") &&
                take_number(&rest, 2, &month) && take_one_of(&rest, "-") &&
                take_number(&rest, 2, &day) && (kind == SQL_TIMESTAMP || rest.len == 0);
    if (good && take_one_of(&rest, " Tt") && rest.len && isdigit(rest.data[0]))
        good = take_clock(&rest, &us);
    if (!good)
        return SQL_ERROR(work, "Invalid %s: \"%s\"", kind == SQL_DATE ? "date" : "timestamp",
                         sql_show(work, text));
    take_one_of(&rest, " ");
    if (rest.len)
        zone = sql_zone(work, rest);
    us += sql_micros(sql_date(work, year, month, day));
    return sql_moment(work, kind, sql_from_local(zone, us));
}

/* ---- writing ---- */

/* GoogleSQL's name of a zone is UTC, UTC-8 or UTC+0530. */
static void put_zone_name(struct base_buf *out, int offset_minutes)
{
    base_buf_put_str(out, "UTC");
    if (offset_minutes % 60)
        base_buf_printf(out, "%+05d", offset_minutes / 60 * 100 + offset_minutes % 60);
    else if (offset_minutes)
        base_buf_printf(out, "%+d", offset_minutes / 60);
}

/* Takes what follows a '%', if Abseil prints that element as GoogleSQL does. */
static bool take_abseil_element(struct base_bytes *format)
{
    int digits;
    if (!take_one_of(format, "E"))
        return take_one_of(format, "AaBbCcDdeGgHhIjklMmnPpRSsTtUuVWwXxYyz%");
    if (take_number(format, 2, &digits))
        return take_one_of(format, digits == 4 ? "SY" : "S");
    return take_one_of(format, "z") || (take_one_of(format, "*") && take_one_of(format, "S"));
}

/* Takes what follows a '%'. False: there is no such element. */
static bool put_element(struct base_buf *out, struct base_bytes *format, int64_t us,
                        int offset_minutes)
{
    const uint8_t *percent = format->data - 1;
    int64_t local_us = us + offset_minutes * 60 * SQL_SECOND_US;
    char text[SQL_TIME_TEXT_BYTES], element[8] = "";
    if (take_one_of(format, "Z")) {
        put_zone_name(out, offset_minutes);
    } else if (take_one_of(format, "Q")) {
        base_buf_printf(out, "%d", sql_civil(local_us).tm_mon / 3 + 1);
    } else if (take_one_of(format, "J")) {
        int64_t since = local_us - sql_iso_year_start(sql_iso_year(local_us));
        base_buf_printf(out, "%03d", (int)(since / SQL_DAY_US) + 1);
    } else if (take_one_of(format, "F")) {
        base_buf_put(out, text, sql_time_print(text, "%E4Y-%m-%d", us, offset_minutes));
    } else if (take_abseil_element(format)) {
        memcpy(element, percent, (size_t)(format->data - percent));
        base_buf_put(out, text, sql_time_print(text, element, us, offset_minutes));
    } else {
        return false;
    }
    return true;
}

/* An offset is printed without seconds, which zones had before they took a standard time. The clock
 * follows the printed offset, so that the text means the same time when it is read. */
struct sql_value sql_moment_format(struct sql_work *work, struct base_bytes format, int64_t us,
                                   struct sql_zone zone)
{
    struct base_buf out = { 0 };
    int offset_minutes = offset_at(zone, us) / 60;
    while (format.len && sql_spend(work, format.data[0] == '%' ? EFFORT_ELEMENT : 16)) {
        struct base_bytes here = format;
        format = sql_slice(format, 1, format.len);
        if (here.data[0] != '%')
            base_buf_put_u8(&out, here.data[0]);
        else if (!put_element(&out, &format, us, offset_minutes))
            sql_fail(work, BASE_UNIMPLEMENTED, "The format element at \"%s\" is not supported",
                     sql_show(work, here));
    }
    return sql_text_of(work, SQL_STRING, &out);
}

struct sql_value sql_moment_text(struct sql_work *work, struct sql_value moment,
                                 struct sql_zone zone)
{
    const char *format = moment.kind == SQL_DATE    ? "%E4Y-%m-%d"
                         : moment.i % 1000          ? "%E4Y-%m-%d %H:%M:%E6S%Ez"
                         : moment.i % SQL_SECOND_US ? "%E4Y-%m-%d %H:%M:%E3S%Ez"
                                                    : "%E4Y-%m-%d %H:%M:%S%Ez";
    if (!sql_spend(work, 2 * EFFORT_ELEMENT))
        return SQL_NO_VALUE;
    char text[SQL_TIME_TEXT_BYTES];
    int offset_minutes = offset_at(zone, sql_micros(moment)) / 60;
    size_t len = sql_time_print(text, format, sql_micros(moment), offset_minutes);
    if (moment.kind == SQL_TIMESTAMP && offset_minutes % 60 == 0)
        len -= strlen(":00");
    return sql_text(SQL_STRING, base_bytes_dup(work->arena, base_bytes(text, len)));
}
