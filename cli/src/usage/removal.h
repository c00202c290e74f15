/* removal.h: `strata project delete`. Private to cli.
 *
 * No list of projects exists, so a project is deleted by deleting all that bears its name. The
 * command keeps no state either. It lists the project's resources (inventory.c), deletes them
 * (removal.c), and lists them again. So a run after an interruption finds exactly what is left. */
#ifndef CLI_REMOVAL_H
#define CLI_REMOVAL_H

#include "common/cli.h"
#include "queryapi/project.h"

/* Resources are deleted in this order. Keys come first, because a client's next write would create
 * a deleted database again, and operations follow for the same reason. The Bigtable resources stand
 * before those whose deletion they would prevent. Quotas limit the project until it is gone. */
enum cli_item_kind {
    CLI_ITEM_KEY,
    CLI_ITEM_KEY_COPY, /* A zone copies the keys of the others for as long as they have them. */
    CLI_ITEM_OPERATION,
    CLI_ITEM_KEPT_COPY, /* It is the copy of a deleted table. */
    CLI_ITEM_DATABASE,
    CLI_ITEM_PITR,    /* A deleted database keeps its retention. */
    CLI_ITEM_HISTORY, /* It is what the name's next owner could still read (queryapi/project.h). */
    CLI_ITEM_VIEW,
    CLI_ITEM_TABLE_BACKUP,
    CLI_ITEM_TABLE,
    CLI_ITEM_INSTANCE,
    CLI_ITEM_QUOTA,
    CLI_ITEM_KINDS
};

struct cli_removal_zone {
    const char *name;
    const char *dir;   /* The command enters this directory to manage the zone. */
    bool has_bigtable; /* A witness has none. */
};

struct cli_item {
    enum cli_item_kind kind;
    const char *name;    /* The user sees this name. */
    const char *id;      /* The call that deletes the resource takes this name. */
    const void *message; /* A resource of Bigtable has its message here, for bigtable/calls.h. */
    const struct cli_removal_zone *zone;
    bool is_protected;
};

/* All of its contents are in the command's arena. */
struct cli_removal {
    struct cli *cli;
    const char *project;
    /* These zones are left out; the list has commas. The databases then stay too. */
    const char *skipped;
    struct cli_removal_zone zones[CLI_ZONES_MAX];
    size_t zone_count;
    struct cli_item *resources;
    size_t count;
    const char *closed_exports; /* The project had this directory of exports, or this is NULL. */
    /* The inventory also finds these things, which the command does not delete. */
    struct cli_remains {
        size_t databases;         /* So many stay because a zone is left out. */
        size_t deleted_databases; /* So many were deleted, and may still be readable. */
        size_t keys_for_all;      /* So many keys are valid in every project. */
        const char *restore; /* This unfinished restore may write to the project, or is NULL. */
        /* The API's gs:// means this directory for the project. NULL: it has none of its own. */
        const char *exports;
    } remains;
};

/* ---- inventory.c ---- */

/* Lists the resources anew, from all zones. It changes nothing, and fails unless the list is whole.
 * FAILED_PRECONDITION: a restore is writing to this project and to another one. */
struct base_status cli_inventory_take(struct cli_removal *removal) CH_WAITS BASE_MUST_CHECK;
/* Adds to a failure how the user can do without the zone. */
struct base_status cli_removal_zone_failed(struct base_status status,
                                           const char *zone) BASE_MUST_CHECK;
/* Makes the command talk to this zone. */
struct base_status cli_removal_enter(struct cli_removal *removal,
                                     const struct cli_removal_zone *zone) CH_WAITS BASE_MUST_CHECK;
/* Returns a new client of the present zone's txservers. */
struct txn_client *cli_removal_txn(struct cli *cli);
/* Returns the project for one call through that client. */
struct qry_project cli_removal_project(const struct cli_removal *removal, struct txn_client *txn);

enum { CLI_REMOVAL_CALL_S = 30 };

/* ---- removal.c ---- */

cli_fn cli_project_delete CH_WAITS;

#endif
