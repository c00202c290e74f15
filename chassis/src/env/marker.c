/* marker.c: see chassis/marker.h. */
#include "chassis/marker.h"

#include <unistd.h>

#include "env_int.h"

static CH_WAITS struct base_status try_open(struct ch_env *env, const char *path, int flags)
{
    struct ch_file *file;
    BASE_TRY(ch_file_open(env, path, flags, &file));
    ch_file_close(file);
    return BASE_STATUS_OK;
}

struct base_status ch_marker_set(struct ch_env *env, const char *path)
{
    return try_open(env, path, CH_FILE_WRITE | CH_FILE_CREATE);
}

bool ch_marker_is_set(struct ch_env *env, const char *path)
{
    return env->simulated ? base_status_drop(try_open(env, path, CH_FILE_READ)) == BASE_OK
                          : access(path, F_OK) == 0;
}
