/* env_real.h (private): the parts of the real env. */
#ifndef CHASSIS_ENV_REAL_H
#define CHASSIS_ENV_REAL_H

#include "env/env_int.h"

extern const struct ch_transport ch_transport_grpc;
extern const struct ch_file_ops ch__real_files;
void ch__real_dial(struct ch_env *env, struct ch_dial *dials, size_t count,
                   ch_time timeout) CH_WAITS;

#endif
