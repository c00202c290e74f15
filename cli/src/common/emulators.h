/* emulators.h: the emulators that this user runs on this host, as other commands find them.
 *
 *     $TMPDIR/strata-emulators-UID/ID/   one for each emulator, which holds a flock on it
 *         datastore.env, bigtable.env    what gcloud's env-init prints (emulator/variables.h)
 *         data-dir                       a link to its --data-dir
 *         cluster                        its cluster's directory, or a link to it
 *         cluster/endpoints.json         where clients reach it; there while it is ready */
#ifndef CLI_EMULATORS_H
#define CLI_EMULATORS_H

#include "cli.h"

/* The directory of all entries. With `make` it is created. It must be this user's alone. */
struct base_status cli_emulators_home(struct cli *cli, bool make,
                                      const char **path) BASE_MUST_CHECK;
/* The entries whose emulator runs, or with `running` false those that it has left behind. The last
 * one was started last. */
size_t cli_emulators_list(struct cli *cli, bool running, const char ***entries);
/* The cluster's directory of the one emulator that the clients' variables name, or else of the one
 * that was started last. NULL: none runs. */
const char *cli_emulator_find(struct cli *cli) CH_WAITS;

/* Reads endpoints.json into cli->emulator. NOT_FOUND: the emulator is not ready. */
struct base_status cli_emulator_read(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
struct base_status cli_emulator_write(struct cli *cli) CH_WAITS BASE_MUST_CHECK;
#define CLI_EMULATOR_FILE "endpoints.json"

/* The lines for a shell by which clients find a cluster or an emulator. An endpoint is NULL if its
 * API is not served. */
struct base_bytes cli_variables_text(struct base_arena *arena, const char *datastore,
                                     const char *bigtable, const char *project, const char *dir);
/* The same as a new JSON object. */
json_t *cli_variables_json(struct base_arena *arena, const char *datastore, const char *bigtable,
                           const char *project, const char *dir);

#endif
