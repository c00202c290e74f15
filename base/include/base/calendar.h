/* base/calendar.h: the proleptic Gregorian calendar in UTC, without leap seconds.
 *
 * For users' dates, gmtime_r and timegm are no substitute. They count leap seconds if the machine's
 * time zone does, as right/UTC does, so a timestamp would shift by 27 seconds. */
#ifndef BASE_CALENDAR_H
#define BASE_CALENDAR_H

#include <time.h>

#include "base/arena.h"

/* Months and days count from 1. */
bool base_date_exists(int64_t year, int64_t month, int64_t day);
/* The seconds from 1970 to that day's beginning. A month above 12 or below 1 lies in another year,
 * and a day beyond its month in another month. */
int64_t base_midnight(int64_t year, int64_t month, int64_t day);
/* What gmtime gives, but without the name of a zone. */
struct tm base_civil_time(int64_t seconds);
/* `format` is strftime's. Its result is not empty, and has at most 63 bytes. */
const char *base_time_text(struct base_arena *arena, const char *format, int64_t seconds);

#endif
