/* paths.c: see paths.h. */
#include "paths.h"

#include <ftw.h>
#include <stdio.h>

static int one_remove(const char *path, const struct stat *found, int kind, struct FTW *at)
{
    return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

struct base_status cli_tree_remove(const char *path)
{
    return nftw(path, one_remove, 16, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT
               ? BASE_STATUS_OK
               : base_status_errno(errno, path);
}
