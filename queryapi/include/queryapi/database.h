/* queryapi/database.h: the states of a database, and what each allows.
 *
 * The state follows from the database's own rows. So every zone and every release sees the same
 * one, each past timestamp has its own, and a commit can depend on it. src/state/state.c has the
 * table of rules. A staged replacement changes no rule, because nobody sees it. */
#ifndef QUERYAPI_DATABASE_H
#define QUERYAPI_DATABASE_H

#include "txlayer/generations.h"

/* A database for the length of one step. All is borrowed, and results lie in `arena`. */
struct qry_database {
    struct ch_env *env;
    struct txn_client *txn; /* with the option `generations` */
    const char *name;       /* the txlayer's: "PROJECT/ID", and "PROJECT/" for the default one */
    ch_time deadline;
    struct base_arena *arena;
};
/* "projects/P/databases/D" for the txlayer's name. */
const char *qry_database_resource(struct base_arena *arena, const char *name);

enum qry_phase {
    QRY_ABSENT,  /* it has no entities, indexes or settings */
    QRY_FILLING, /* a restore or a clone has begun to write it, and has not finished */
    QRY_UNOWNED, /* the same, by the command of 1.2.0, which lets clients write meanwhile */
    QRY_LIVE,
    QRY_DELETED,
    QRY_PHASES
};
enum qry_action {
    QRY_DO_WRITE,    /* entities, indexes or settings, for a client */
    QRY_DO_DESCRIBE, /* GetDatabase and UpdateDatabase */
    QRY_DO_CREATE,   /* CreateDatabase, and the destination of CloneDatabase */
    QRY_DO_FILL,
    QRY_DO_RESUME,
    QRY_DO_ABANDON,
    QRY_DO_REPLACE,
    QRY_DO_DELETE,
    QRY_DO_COPY,     /* the source of a backup or an export */
    QRY_DO_CLONE,    /* the source of a clone */
    QRY_DO_MAINTAIN, /* check, repair and count statistics */
    QRY_ACTIONS
};
struct qry_state {
    enum qry_phase phase; /* QRY_LIVE includes QRY_ABSENT, if the action treats them alike */
    uint64_t read_at, generation;
    const char *mark; /* which fill is unfinished; "": none is */
    /* Has what was read as its read set. Add writes, and they happen only in this state. */
    struct txn_commit commit;
};
/* Fails unless the database allows the action at `timestamp` (0: now). The text of a refusal says
 * what to do. FAILED_PRECONDITION: it is being filled, is protected, or is in the way of a fill.
 * ALREADY_EXISTS: it cannot be created or resumed. NOT_FOUND: there is nothing to act on. `state`
 * may be NULL, and is also set after a refusal. */
struct base_status qry_database_ask(struct qry_database database, enum qry_action action,
                                    uint64_t timestamp,
                                    struct qry_state *state) CH_WAITS BASE_MUST_CHECK;
/* Whether a database that has this row exists. The few other rows stay when its last entity is
 * deleted. */
bool qry_row_is_content(struct base_bytes key);

/* ---- marks. Tables of Bigtable have them too. ---- */
struct qry_work {
    const char *what;   /* "the restore of backup NAME" */
    const char *source; /* which of its parts, if that has another name; else NULL */
};
/* The mark that makes an operation the owner of a fill. */
const char *qry_mark_of(struct base_arena *arena, struct qry_work work, const char *operation);
/* Whether any run of this work has set the mark. */
bool qry_mark_is_of(struct base_arena *arena, const char *mark, struct qry_work work);
/* FAILED_PRECONDITION, with the ways out. */
struct base_status qry_unfinished(const char *name, const char *mark) BASE_MUST_CHECK;

#endif
