/* resources.h: what a backup holds beside rows (`Resource` in backup.proto).
 *
 * Resources lie in the manifest itself. Version 1.1.0 ignores them there, whereas its deletion
 * would remove chunks that no part lists. A restore only adds the ones that the cluster lacks, so
 * it can be repeated. */
#ifndef BACKUP_RESOURCES_H
#define BACKUP_RESOURCES_H

#include "contents.h"

typedef Strata__Backup__V1__Resource bak__resource;
#define BAK__KIND(NAME) STRATA__BACKUP__V1__RESOURCE__KIND__##NAME

/* Adds to the manifest the resources of its tables, and with `whole` those of the cluster. What
 * cannot be read is noted in `contents` as left out. */
struct base_status bak__resources_read(struct ch_env *env, const struct bak_cell *cell, bool whole,
                                       struct bak__contents *contents,
                                       bak_manifest *manifest) CH_WAITS BASE_MUST_CHECK;

/* How far a restore is with its resources. */
struct bak__restored {
    bool *done;    /* for each of the manifest; the caller allocates it */
    bool has_rows; /* the tables have all their rows */
    size_t count, usage;
};
/* Restores those that `restore` asks for. `parts` are the parts that it writes, under their new
 * names; their tables exist. A resource that the cluster has otherwise, or refuses, is reported to
 * options.note, and is no failure. Materialized views, and whatever may need them, are left for a
 * second call with `has_rows`. So no view can be read before it has all rows of its table. */
struct base_status bak__resources_write(struct ch_env *env, const struct bak_cell *cell,
                                        const struct bak_restore *restore,
                                        const bak_manifest *manifest, bak_part *const *parts,
                                        size_t count,
                                        struct bak__restored *restored) CH_WAITS BASE_MUST_CHECK;

/* ---- for the files of each kind ---- */

struct bak__resources {
    struct ch_env *env;
    const struct bak_cell *cell;
    struct base_arena *arena;
    bak_manifest *manifest; /* that is being made; NULL in a restore */
};
enum { BAK__RESOURCE_S = 60 }; /* of one call */
/* The name and the value are in r->arena. */
void bak__resource_add(struct bak__resources *r, Strata__Backup__V1__Resource__Kind kind,
                       struct base_bytes name, struct base_bytes value);

/* bigtable.c */
/* The API's name for a manifest's "TABLE/materializedViews/V". Empty: it is no such name. */
struct base_bytes bak__materialized_name(struct bak__resources *r, struct base_bytes stored);
struct base_status bak__instances_read(struct bak__resources *r) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__logical_views_read(struct bak__resources *r) CH_WAITS BASE_MUST_CHECK;
/* FAILED_PRECONDITION: the table cannot be created, because a view has its ID. */
struct base_status bak__check_no_view(struct bak__resources *r,
                                      ProtobufCBinaryData table) CH_WAITS BASE_MUST_CHECK;
struct base_status bak__table_resources_read(struct bak__resources *r) CH_WAITS BASE_MUST_CHECK;
/* `next` follows in the manifest, or is NULL. ALREADY_EXISTS: the cluster has a different one. */
struct base_status bak__bigtable_resource_write(struct bak__resources *r,
                                                const bak__resource *resource,
                                                const bak__resource *next) CH_WAITS BASE_MUST_CHECK;

/* deleted_projects.c */
struct base_status bak__deleted_projects_read(struct bak__resources *r) CH_WAITS BASE_MUST_CHECK;
/* Looks only at the resources of that kind. */
struct base_status bak__deleted_projects_write(
    struct bak__resources *r, const bak_manifest *manifest) CH_WAITS BASE_MUST_CHECK;

/* usage.c */
struct base_status bak__usage_read(struct bak__resources *r) CH_WAITS BASE_MUST_CHECK;
/* Looks only at the resources that are usage. *written: how many the cluster lacked. */
struct base_status bak__usage_write(struct bak__resources *r, const bak_manifest *manifest,
                                    size_t *written) CH_WAITS BASE_MUST_CHECK;

#endif
