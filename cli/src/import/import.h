/* import.h: the work of `strata import`, for other callers. Private to cli. */
#ifndef CLI_IMPORT_H
#define CLI_IMPORT_H

#include "data/transfer.h"

/* `kind` is that of a table's rows. The check needs no connection, and also applies the service's
 * rules for entities. */
struct base_status cli_import_check(const struct cli_transfer *t,
                                    const char *kind) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_import_store(struct cli_transfer *t,
                                    const char *kind) CH_WAITS BASE_MUST_CHECK;

#endif
