/* foreign.h: names the formats that an import does not read, and says how to convert them. Private
 * to cli. */
#ifndef CLI_FOREIGN_H
#define CLI_FOREIGN_H

#include "data/entity.h"

/* INVALID_ARGUMENT: a file that begins with `head` has such a format. */
struct base_status cli_foreign_check(struct base_bytes head) BASE_MUST_CHECK;
/* The same for a path. It passes anything that is not a readable regular file. */
struct base_status cli_foreign_file_check(const char *path) BASE_MUST_CHECK;

#endif
