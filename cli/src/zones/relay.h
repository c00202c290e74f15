/* relay.h: the line between the zones of one computer. Connections from zone to zone go through one
 * process, which passes their bytes on with a delay, or does not while a zone is cut off. It does
 * what its file says (DIR/relay), and reads it again at SIGHUP. */
#ifndef CLI_RELAY_H
#define CLI_RELAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { RELAY_ZONES_MAX = 9, RELAY_NAME_MAX = 64 };

struct relay_zone {
    char name[RELAY_NAME_MAX];
    char address[RELAY_NAME_MAX]; /* host:port, at which the other zones reach it */
    bool cut_in, cut_out;         /* no byte comes into the zone; none leaves it */
};
struct relay_plan {
    int64_t delay_us; /* each way */
    struct relay_zone zones[RELAY_ZONES_MAX];
    size_t count;
};

/* False when the file is not there or malformed. */
bool relay_plan_read(const char *file, struct relay_plan *plan);
/* False, with errno, when it could not be written. */
bool relay_plan_write(const char *file, const struct relay_plan *plan);
/* "up", "cut", "cut-in", "cut-out" */
const char *relay_zone_state(const struct relay_zone *zone);

#endif
