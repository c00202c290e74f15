/* upgrade.h: what the files of `strata upgrade` share (docs/adr/0013). */
#ifndef CLI_UPGRADE_H
#define CLI_UPGRADE_H

#include "survey.h"

/* ---- record.c: what the cell's names say about versions ---- */
struct cli_record {
    const char *settled; /* the version to go back to; "": there has been no upgrade */
    const char *next;    /* of an upgrade that is not finished; else "" */
    uint32_t level;      /* the cell's feature level */
    uint64_t revision;   /* of the name that holds the two versions */
};
struct base_status cli_record_read(struct cli *cli,
                                   struct cli_record *record) CH_WAITS BASE_MUST_CHECK;
/* Writes the two versions. Each command does so first, and so takes over from any earlier one.
 * ABORTED, from both: another command has taken over. */
struct base_status cli_record_write(struct cli *cli,
                                    struct cli_record *record) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_record_check(struct cli *cli,
                                    const struct cli_record *record) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_level_write(struct cli *cli, uint32_t level) CH_WAITS BASE_MUST_CHECK;
/* Any name; "" and 0 when it is missing. The write fails if the name has changed since the read. */
struct base_status cli_name_read(struct cli *cli, const char *path, char **value,
                                 uint64_t *revision) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_name_write(struct cli *cli, const char *path, const char *value,
                                  uint64_t *revision) CH_WAITS BASE_MUST_CHECK;

/* ---- roll.c: replacing one unit after the other ---- */
struct cli_upgrade {
    struct cli *cli;
    struct cli_record record;
    struct cli_survey survey; /* the latest */
    int patience_s;           /* how long the cell may take to be well again */
    int watch_s;              /* how long it must stay well after each unit */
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
