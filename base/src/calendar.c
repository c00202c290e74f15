/* calendar.c: see base/calendar.h. */
#include "base/calendar.h"

#include "base/status.h"

enum { DAY_S = 86400, DAYS_IN_400_YEARS = 146097, DAYS_FROM_YEAR_1_TO_1970 = 719162, THURSDAY = 4 };

static int64_t floor_div(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

/* `month` counts from 0, and 12 gives the length of the year. */
static int days_before_month(int64_t year, int64_t month)
{
    static const int days[] = { 0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365 };
    bool is_leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    return days[month] + (month >= 2 && is_leap);
}

/* Counts from 1970. */
static int64_t days_before_year(int64_t year)
{
    int64_t past = year - 1;
    int64_t leap_days = floor_div(past, 4) - floor_div(past, 100) + floor_div(past, 400);
    return past * 365 + leap_days - DAYS_FROM_YEAR_1_TO_1970;
}

bool base_date_exists(int64_t year, int64_t month, int64_t day)
{
    return month >= 1 && month <= 12 && day >= 1 &&
           day <= days_before_month(year, month) - days_before_month(year, month - 1);
}

int64_t base_midnight(int64_t year, int64_t month, int64_t day)
{
    int64_t more_years = floor_div(month - 1, 12);
    year += more_years;
    month -= more_years * 12;
    return (days_before_year(year) + days_before_month(year, month - 1) + day - 1) * DAY_S;
}

struct tm base_civil_time(int64_t seconds)
{
    int64_t days = floor_div(seconds, DAY_S);
    int of_day = (int)((seconds % DAY_S + DAY_S) % DAY_S);
    /* An estimate by the mean length of a year can be one too high, so this begins below it. */
    int64_t year = 1969 + floor_div(days * 400, DAYS_IN_400_YEARS);
    while (days_before_year(year + 1) <= days)
        year++;
    int of_year = (int)(days - days_before_year(year)), month = of_year / 31;
    if (days_before_month(year, month + 1) <= of_year)
        month++;
    return (struct tm){
        .tm_year = (int)(year - 1900),
        .tm_mon = month,
        .tm_mday = of_year - days_before_month(year, month) + 1,
        .tm_hour = of_day / 3600,
        .tm_min = of_day / 60 % 60,
        .tm_sec = of_day % 60,
        .tm_wday = (int)((days % 7 + 7 + THURSDAY) % 7),
        .tm_yday = of_year,
    };
}

const char *base_time_text(struct base_arena *arena, const char *format, int64_t seconds)
{
    const struct tm utc = base_civil_time(seconds);
    char text[64];
    BASE_ASSERT(strftime(text, sizeof(text), format, &utc) > 0);
    return base_arena_strdup(arena, text);
}
