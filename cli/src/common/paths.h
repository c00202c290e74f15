/* paths.h: whether a file exists, for code that must not take an error for "no". */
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

#endif
