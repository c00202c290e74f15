/* advice.h: which indexes a database lacks, and which of its indexes no query reads. Pure. */
#ifndef CONSOLE_ADVICE_H
#define CONSOLE_ADVICE_H

#include "merge.h"
#include "queryapi/index.h"

struct console__database {
    struct base_bytes project, database;            /* the default database has its name */
    const Strata__Queryapi__V1__ListReply *indexes; /* NULL: they are not known */
};

/* Adds the database's suggestion, with the indexes in the order of the reply's shapes. A shape
 * keeps only those of its missing indexes that neither exist by now nor are being built. */
void console__suggestion_add(const struct console__database *database, struct base_arena *arena,
                             CONSOLE_PB(ListQueriesReply) * reply);

/* The composite indexes that some queryserver has read. */
struct console__uses {
    uint64_t *keys; /* sorted */
    size_t count;
    int64_t since_us; /* from then on, no use is missing; 0: no queryserver has answered */
};
/* `reports` are those of the queryservers. One may be NULL. */
struct console__uses console__uses_merge(console__report *const *reports, size_t count,
                                         struct base_arena *arena);
void console__unused_add(const struct console__database *database, const struct console__uses *uses,
                         struct base_arena *arena, CONSOLE_PB(ListQueriesReply) * reply);

#endif
