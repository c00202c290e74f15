/* findings.h: prints what a check finds as it comes, as lines or as one JSON document. */
#ifndef CLI_FINDINGS_H
#define CLI_FINDINGS_H

#include "check.h"
#include "queryapi/checker.h"

struct cli_findings {
    const struct cli_check_options *options;
    uint64_t tables, table_rows, databases, entities, index_rows;
    uint64_t repaired, left;      /* of the problems */
    uint64_t repairable, damaged; /* of those that are left */
    uint64_t printed;             /* in all */
    uint64_t of_database;         /* findings of the current one */
    const char *database;         /* the current one, by the txlayer's name */
};

/* Rows of a table that cannot be read, or that a recovery has recorded as damaged. */
struct cli_bad_range {
    const char *problem; /* "unreadable" or "damaged" */
    const char *reason;
    struct base_bytes table, start, end;
};
#define CLI_DATA_TABLE TAB_OWN_INSTANCE "/tables/txdata"

/* The API's name of a database that the txlayer calls "PROJECT/DATABASE". */
const char *cli_database_text(struct base_arena *arena, const char *database);
/* `databases`: all that are known, for a range of CLI_DATA_TABLE. */
void cli_found_range(struct cli_findings *all, const struct cli_bad_range *range,
                     const char *const *databases, size_t count);
/* A finding in the current database; self: the struct cli_findings. */
void cli_found_row(void *self, const struct qry_finding *finding);
/* Ends the current database, and adds its figures. */
void cli_found_totals(struct cli_findings *all, const struct qry_check_totals *totals);
/* Something could not be checked. `database` is NULL, or the one that this is about. */
void cli_found_unchecked(struct cli_findings *all, const char *database, const char *reason);
/* Prints the summary, and returns the exit code. */
int cli_findings_end(struct cli_findings *all);

#endif
