/* walk.h: reads the entities of a kind, or all, across the namespaces of any Datastore server.
 *
 * Strata sends pages that span namespaces (walk.proto). A server whose reply shows that it cannot
 * do so gets a query for each namespace. That may begin in the middle of a walk, because servers
 * of two versions share an address during an upgrade.
 *
 * Entities come in the order of their *positions*: the ordered namespace, and then the path. */
#ifndef CLI_WALK_H
#define CLI_WALK_H

#include "queryapi/transfer.h"

/* A database on one server. Several walks may use it at once, if its namespaces are listed. */
struct cli_source {
    /* Makes a call that only reads, and retries it. The reply is in `arena`. */
    struct base_status (*call)(void *self, const struct ch_method *method, const void *request,
                               struct base_arena *arena, void *reply) CH_WAITS_SLOT;
    void *self;
    const char *project, *database;
    struct base_arena *arena;   /* for lists of names */
    qry_read_options *snapshot; /* NULL: each page is read at its own time */
    bool by_queries;            /* the server lacks the extension */
    bool listed;                /* otherwise a walk lists the namespaces when it needs them */
    struct qry_names spaces;    /* sorted */
    /* RunQuery with other types of messages. A client knows a method by its address. */
    struct ch_method run_walk, run_encoded;
};

/* The caller sets the fields up to `keys_only`, and zeroes the rest. */
struct cli_walk {
    struct cli_source *source;
    struct base_bytes kind; /* empty: all */
    bool keys_only;
    bool ended;
    struct base_buf after, last;
    struct base_buf page_cursor, query_cursor;
};

/* Encoded Entity messages. */
struct cli_walk_page {
    ProtobufCBinaryData *entities;
    size_t count;
};

/* Goes on behind `after`, up to and including `last`. An empty bound is no bound. */
void cli_walk_seek(struct cli_walk *walk, struct base_bytes after, struct base_bytes last);
/* Reads a page into `arena`. It may be empty before the walk has ended. `limit` 0: any size. */
struct base_status cli_walk_next(struct cli_walk *walk, size_t limit, struct base_arena *arena,
                                 struct cli_walk_page *page) CH_WAITS BASE_MUST_CHECK;
void cli_walk_free(struct cli_walk *walk);
/* Decodes an entity of a page, and checks that it has a whole key. */
struct base_status cli_walk_entity(ProtobufCBinaryData encoded, struct base_arena *arena,
                                   qry_entity **entity) BASE_MUST_CHECK;
bool cli_has_whole_key(const qry_entity *entity);

/* Lists the names in __namespace__ or __kind__, sorted. It stops when it has more than `most`. */
struct base_status cli_source_names(struct cli_source *source, struct base_bytes space,
                                    const char *kind, size_t most,
                                    struct qry_names *names) CH_WAITS BASE_MUST_CHECK;
/* The index of the first of the sorted names that is not before `name`. */
size_t cli_names_seek(struct qry_names names, struct base_bytes name);

struct base_bytes cli_position_of(struct base_arena *arena, const qry_key *key);
/* The position before all entities of a namespace, and the one behind them. */
struct base_bytes cli_position_before(struct base_arena *arena, struct base_bytes space);
struct base_bytes cli_position_behind(struct base_arena *arena, struct base_bytes space);
/* Takes the namespace off the front of a position, which may be empty. */
struct base_bytes cli_position_take_space(struct base_arena *arena, struct base_bytes *position);

/* A query of a kind, or without one if `kind` is empty. `order` may be NULL, and `limit` 0. */
Google__Datastore__V1__RunQueryRequest cli_query_new(const struct cli_source *source,
                                                     struct base_bytes space,
                                                     struct base_bytes kind, const char *order,
                                                     bool keys_only, size_t limit,
                                                     struct base_arena *arena);
/* Adds a filter, and returns its value, which is to be filled in. */
qry_value *cli_query_filter(qry_query_proto *query, const char *name, int op, int type,
                            struct base_arena *arena);

#endif
