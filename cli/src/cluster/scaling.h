/* scaling.h: the switch of automatic scaling (chassis/scaling.h). */
#ifndef CLI_SCALING_H
#define CLI_SCALING_H

#include "cluster.h"

struct base_status cli_scaling_set(struct cli *cli, bool on) CH_WAITS BASE_MUST_CHECK;

#endif
