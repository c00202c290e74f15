/* upgrade.h: what the files of `strata upgrade` share (ADR 13). */
#ifndef CLI_UPGRADE_H
#define CLI_UPGRADE_H

#include "survey.h"

/* ---- roll.c: replacing one unit after the other ---- */
struct cli_upgrade {
    struct cli *cli;
    struct cli_record record;
    struct cli_survey survey; /* the latest */
    int patience_s;           /* how long the cell may take to be well again */
    ch_time watch;            /* how long it must stay well after each unit */
    bool force;               /* go on when the patience is over */
    bool stays_ill;           /* it was over once, so later steps wait less */
    const char *last;         /* the unit that was replaced last, or NULL */
};
/* Waits until the cell is well. FAILED_PRECONDITION says what is not. */
struct base_status cli_roll_ready(struct cli_upgrade *upgrade) CH_WAITS BASE_MUST_CHECK;
/* Both end when all units run the version. ABORTED, CANCELLED: the command is to do no more. */
struct base_status cli_roll_forward(struct cli_upgrade *upgrade,
                                    const char *version) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_roll_back(struct cli_upgrade *upgrade,
                                 const char *version) CH_WAITS BASE_MUST_CHECK;

/* ---- deliver.c ---- */
/* Installs a Debian package or a folder of programs on each machine of the survey that answers. */
struct base_status cli_deliver(struct cli_upgrade *upgrade, const char *path,
                               const char **version) CH_WAITS BASE_MUST_CHECK;

/* ---- upgrade.c ---- */
/* The line of `strata status` about versions. */
void cli_versions_print(struct cli *cli) CH_WAITS;

#endif
