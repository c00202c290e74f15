/* paths.h: whether a file exists, for code that must not take an error for "no", and the removal
 * of a directory. */
#ifndef CLI_PATHS_H
#define CLI_PATHS_H

#include <errno.h>
#include <unistd.h>

#include "base/status.h"

static inline struct base_status cli_path_exists(const char *path, bool *exists)
{
    *exists = access(path, F_OK) == 0;
    return *exists || errno == ENOENT || errno == ENOTDIR ? BASE_STATUS_OK
                                                          : base_status_errno(errno, path);
}

/* Removes a directory with all that is in it. It follows no link. A missing path is no error. */
struct base_status cli_tree_remove(const char *path) BASE_MUST_CHECK;

#endif
