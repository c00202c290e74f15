/* first_start.h: a cluster's first start may be interrupted at any point, and any later `strata up`
 * then completes it. The clustermasters set the feature level by themselves. All else that was
 * asked for stays in cell.json (struct clu_first_start) until the jobs are submitted. */
#ifndef CLI_FIRST_START_H
#define CLI_FIRST_START_H

#include "common/cli.h"

/* Adds to this command's flags those of a first start that is pending. If one is, or the cluster is
 * new, the result goes into cli->cell, which the caller then saves. */
void cli_first_start_plan(struct cli *cli, struct clu_first_start *asked);
/* For a cluster that answers. *is_new: no txserver has ever run in it. Turns scaling on then. */
struct base_status cli_first_start_go_on(struct cli *cli, bool *is_new) CH_WAITS BASE_MUST_CHECK;
/* After the jobs are submitted. */
struct base_status cli_first_start_end(struct cli *cli) CH_WAITS BASE_MUST_CHECK;

#endif
