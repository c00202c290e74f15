/* catalog.h: the composite indexes and the settings of databases, stored as rows (rows.h, 'M') and
 * cached here.
 *
 * A set of definitions is immutable once loaded, and is held by reference. Its version is the
 * timestamp of the version row, which every change of definitions rewrites. A commit reads that row
 * with its entities, so the row is in its read set. If the commit made its index entries from
 * outdated definitions, it fails (commit.c). A query that needs a composite index reads the version
 * at its own timestamp (results.c).
 *
 * An index whose id has ended is loaded as failed, whatever is stored (queryapi/ended_ids.h). */
#ifndef QUERYAPI_CATALOG_H
#define QUERYAPI_CATALOG_H

#include "index/extras.h"
#include "strata/queryapi/v1/indexes.pb-c.h"
#include "txlayer/txlayer.h"

struct qry_request;
struct qry_server;

typedef Strata__Queryapi__V1__Settings qry_settings;

enum { QRY_FOREIGN_KEYS_LEVEL = 8 };

/* What the commits that used a set of definitions have found in its database (qry_is_new). */
enum qry_contents {
    QRY_CONTENTS_NONE,     /* it was empty, or no commit has looked yet */
    QRY_CONTENTS_OCCUPIED, /* it was not known to be empty, and no commit looks again */
};

struct qry_definitions {
    size_t refs;
    uint64_t version; /* 0: the database has no definitions */
    uint64_t read_at;
    bool filling; /* a fill has written this version (state/state.h) */
    struct base_arena arena;
    struct qry_index *indexes;
    size_t count;
    /* The backfills (build/backfill.h). NULL: it has not begun. */
    const struct qry_index *users, *inner_keys, *foreign_keys;
    unsigned complete;            /* the extras whose backfill is ready */
    const qry_settings *settings; /* never NULL */
    enum qry_contents contents;   /* the only field that changes after loading */
};

static inline enum qry_foreign_form qry_foreign_form_of(const struct qry_definitions *definitions)
{
    if (definitions->complete & QRY_FOREIGN_KEYS)
        return QRY_FOREIGN_LONG;
    return definitions->foreign_keys ? QRY_FOREIGN_MIXED : QRY_FOREIGN_SHORT;
}

enum {
    QRY_CATALOG_MAX = 4096,           /* databases cached */
    QRY_CATALOG_BYTES_MAX = 64 << 20, /* their definitions' memory */
    QRY_INDEX_NAMES_MAX = 1 << 20,    /* bytes of kinds and properties in a database's indexes */
};
struct qry_catalog_entry;
struct qry_catalog {
    struct qry_catalog_entry *all;
    size_t bytes;
};
void qry_catalog_free(struct qry_catalog *catalog);
/* Names up to `max` cached databases with an index that is being built or has failed. */
size_t qry_catalog_unfinished(const struct qry_catalog *catalog, struct base_arena *arena,
                              const char **databases, size_t max);

/* Returns the cached set, or loads it. Give it back with qry_definitions_drop. */
struct base_status qry_catalog_get(struct qry_request *request,
                                   struct qry_definitions **definitions) CH_WAITS BASE_MUST_CHECK;
/* Loads the set anew. */
struct base_status qry_catalog_reload(
    struct qry_request *request, struct qry_definitions **definitions) CH_WAITS BASE_MUST_CHECK;
/* Loads the set as it was at `timestamp` (0: now), without the cache. */
struct base_status qry_definitions_read(
    struct txn_client *txn, const char *database, uint64_t timestamp, ch_time deadline,
    struct qry_definitions **definitions) CH_WAITS BASE_MUST_CHECK;
/* Makes the set that these rows would store. Other rows may be among them. */
struct base_status qry_definitions_of_rows(const struct txn_write *rows, size_t count,
                                           struct qry_definitions **definitions) BASE_MUST_CHECK;
void qry_definitions_drop(struct qry_definitions *definitions);

/* Whether a commit with these definitions must ask qry_is_new. Such a commit may change them. */
bool qry_may_be_new(const struct qry_server *server, const struct qry_definitions *definitions);
/* Whether the cache suggests that an index was added or has become ready since `timestamp`. It may
 * not know of one that another server has added, so every 50 ms the answer is yes. */
bool qry_catalog_may_have_changed(const struct qry_request *request, uint64_t timestamp);
/* Whether the definitions at `to` have the settings and every ready index and backfill of those at
 * `from`. False if they cannot be read. */
bool qry_definitions_have_stayed(struct qry_request *request, uint64_t from, uint64_t to) CH_WAITS;

/* Whether the database's state allows a commit that has this version in its read set. */
struct base_status qry_write_check(const struct qry_request *request,
                                   const struct qry_definitions *definitions) CH_WAITS
    BASE_MUST_CHECK;
/* Stores definitions (those that are GONE are removed) and the version row. ABORTED when
 * `definitions` is no longer what is stored. INVALID_ARGUMENT: one could not be loaded again. */
struct base_status qry_definitions_store(struct qry_request *request,
                                         const struct qry_definitions *definitions,
                                         const struct qry_index *indexes,
                                         size_t count) CH_WAITS BASE_MUST_CHECK;

/* The same for the settings. */
struct base_status qry_settings_store(struct qry_request *request,
                                      const struct qry_definitions *definitions,
                                      const qry_settings *settings) CH_WAITS BASE_MUST_CHECK;

/* A commit that reads the version and writes all definitions unchanged, in the request's arena. */
struct base_status qry_definitions_rewrite(struct qry_request *request,
                                           struct txn_commit *commit) CH_WAITS BASE_MUST_CHECK;

/* Whether the row is the definition of an index, and can be loaded. */
bool qry_defines_index(const struct txn_write *row);

/* The version row's key, and the version its value means. */
struct txn_key qry_version_key(void);
uint64_t qry_version_of(const struct txn_value *value);

#endif
