/* The calendar agrees with the C library's, in a time zone that has no leap seconds. */
#include <stdlib.h>

#include "base/calendar.h"
#include "test.h"

enum { DAY_S = 86400 };

static void use_plain_utc(void)
{
    setenv("TZ", "UTC0", 1);
    tzset();
}

static bool agrees(time_t seconds)
{
    const struct tm ours = base_civil_time(seconds);
    struct tm libc;
    gmtime_r(&seconds, &libc);
    int year = libc.tm_year + 1900, of_day = libc.tm_hour * 3600 + libc.tm_min * 60 + libc.tm_sec;
    return ours.tm_year == libc.tm_year && ours.tm_mon == libc.tm_mon &&
           ours.tm_mday == libc.tm_mday && ours.tm_hour == libc.tm_hour &&
           ours.tm_min == libc.tm_min && ours.tm_sec == libc.tm_sec &&
           ours.tm_wday == libc.tm_wday && ours.tm_yday == libc.tm_yday &&
           base_midnight(year, libc.tm_mon + 1, libc.tm_mday) + of_day == seconds;
}

/* The calendar repeats itself after 400 years. SQL's arithmetic reaches the years below 1. */
Test(calendar, every_day_of_several_cycles)
{
    use_plain_utc();
    for (time_t seconds = base_midnight(-401, 1, 1); seconds < base_midnight(2401, 1, 1);
         seconds += DAY_S - 1)
        if (!agrees(seconds))
            cr_assert(false, "at %lld", (long long)seconds);
    cr_assert(agrees(INT64_MIN / 1000000) && agrees(INT64_MAX / 1000000));
}

Test(calendar, months_and_days_out_of_range)
{
    use_plain_utc();
    for (int year = 1899; year <= 2001; year++)
        for (int month = -25; month <= 25; month++)
            for (int day = -1; day <= 33; day++) {
                struct tm libc = { .tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day };
                time_t midnight = timegm(&libc);
                bool exists = libc.tm_mon == month - 1 && libc.tm_mday == day;
                if (base_midnight(year, month, day) != midnight ||
                    base_date_exists(year, month, day) != exists)
                    cr_assert(false, "year %d, month %d, day %d", year, month, day);
            }
}

Test(calendar, a_text_ignores_the_time_zone)
{
    struct base_arena arena = { 0 };
    setenv("TZ", "right/Europe/Berlin", 1);
    tzset();
    cr_assert_str_eq(base_time_text(&arena, "%FT%TZ", 1500000000), "2017-07-14T02:40:00Z");
    base_arena_free(&arena);
}
