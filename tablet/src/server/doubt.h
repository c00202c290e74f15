/* doubt.h: a master may change a table's record and fail before it has told all servers. So each
 * request for a report carries a number, which is new after such a failure and with each master.
 * When a server sees a new number, it reads the schemas that it keeps again. It serves
 * meanwhile. */
#ifndef TAB_DOUBT_H
#define TAB_DOUBT_H

#include <stdbool.h>
#include <stdint.h>

struct tab_server;
struct tab_doubt {
    uint64_t heard, settled;
    bool reading;
};

/* 0 is ignored: the caller is no master. */
void tab_doubt_hear(struct tab_server *server, uint64_t number);

#endif
