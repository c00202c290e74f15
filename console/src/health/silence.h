/* silence.h: why a process has not answered. The kernel accepts connections for a process that is
 * busy or paused, and refuses them for one that has exited. So one connection tells them apart. */
#ifndef CONSOLE_SILENCE_H
#define CONSOLE_SILENCE_H

#include "console/cell.h"

enum console__silence {
    SILENCE_UNEXPLAINED, /* also for a process that has answered */
    SILENCE_SLOW,        /* its port accepts a connection, but it answers late or never */
    SILENCE_DEAD,        /* its port refuses a connection */
    SILENCE_UNREACHABLE, /* its host neither accepts nor refuses a connection */
};

/* Probes each process of the census whose reply is NULL. The result has one value for each. */
enum console__silence *console__silences_find(struct console_cell *cell,
                                              const struct console_census *census,
                                              void *const *replies,
                                              struct base_arena *arena) CH_WAITS;
/* Both complete a sentence whose subject is a process or a machine. The first says what is seen,
 * and the second, which follows "it", says what that means. */
const char *console__silence_text(enum console__silence silence);
const char *console__silence_cause(enum console__silence silence);
/* Asks each clustermaster, and returns a clause for each silent one. Each begins with "; ". */
const char *console__silent_masters(struct console_cell *cell, struct base_arena *arena) CH_WAITS;

#endif
