/* chassis/event.h: the few log lines that tell a cell's story: a machine is lost, a leader changes.
 *
 * An event is logged like any line. The process also keeps its last CH_EVENTS_MAX in memory, where
 * `strata events` and the console fetch them. So a process that outlives the event should tell of
 * it: the agent says that a task has died. Scaling decisions (scaling.h) and other events each
 * have a claim to half of the places, so neither kind pushes the other out. No waits. */
#ifndef CHASSIS_EVENT_H
#define CHASSIS_EVENT_H

#include <stddef.h>
#include <stdint.h>

#include "chassis/log.h"

enum { CH_EVENTS_MAX = 128, CH_EVENT_TEXT_MAX = 700 };

void ch_event_at(struct ch_env *env, enum ch_log_level level, const char *file, int line,
                 const char *fmt, ...) BASE_PRINTF(5, 6);
#define ch_event(env, level, ...) ch_event_at((env), (level), __FILE__, __LINE__, __VA_ARGS__)

struct ch_kept_event {
    int64_t wall_us;
    enum ch_log_level level;
    char text[];
};
/* `back`: 0 is the newest. NULL: there are no more. Borrowed until the next event. */
const struct ch_kept_event *ch_event_get(struct ch_env *env, size_t back);

#endif
