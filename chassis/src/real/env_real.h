/* env_real.h (private): the parts of the real env. */
#ifndef CHASSIS_ENV_REAL_H
#define CHASSIS_ENV_REAL_H

#include "env/env_int.h"

extern const struct ch_transport ch_transport_grpc;
extern const struct ch_file_ops ch__real_files;

#endif
