/* master.h: a tabletmaster. Of several, the one with the lock leads. It keeps no state that
 * METADATA, naming and the tabletservers cannot tell again. */
#ifndef TAB_MASTER_H
#define TAB_MASTER_H

#include "blockstore/blockstore.h"
#include "chassis/metrics.h"
#include "chassis/service.h"
#include "metadata/metadata.h"
#include "placing/atlas.h"

enum { TAB_PASS_S = 5 }; /* between two passes, when nothing happens */
#define TAB_REDO_PREFIX "/tablet/redo/"

struct tab_master_config {
    bool balance;
    uint64_t balance_bytes, server_bytes;
    int64_t balance_interval, merge_after, keep_initial_splits, sweep_interval; /* ns */
    int64_t keep_deleted_tables;                                                /* ns */
    int64_t project_tables, project_tablets;                                    /* master_quota.h */
};

struct tab_live { /* a tabletserver's lock and its holder */
    bool alive;   /* held; else `epoch` is of the last holder, which is dead */
    char server[TAB_SERVER_BYTES], address[TAB_ADDRESS_BYTES], name[64];
    uint64_t epoch;
    bool reported;          /* its tablets are known in this pass */
    bool retiring;          /* it takes no more tablets */
    struct tab_host *host;  /* in the atlas, during a pass */
    uint64_t settled_files; /* as in ReportReply */
    size_t assigned;        /* its tablets, with those that this pass gives it */
};

struct tab_tables { /* all tables' records */
    struct base_arena arena;
    Strata__Tablet__V1__TableMeta **all; /* by id */
    size_t count;
    ch_time read;
};

struct tab_move { /* under way; a pass gives it a moment before it assigns the tablet itself */
    struct tab_move *next;
    uint64_t tablet;
    ch_time noticed;
};

struct tab_master {
    struct ch_env *env;
    const struct tab_master_config *config;
    char cell[64], zone[64], address[TAB_ADDRESS_BYTES];
    struct ch_naming *naming;
    struct ch_server *rpc;
    struct blk_client *blk;
    struct tab_metadata *metadata;
    struct ch_lock *lock;
    bool leading, stopping, dirty; /* dirty: a pass is wanted */
    struct ch_gate lock_gate;      /* the fiber that takes the lock and follows it */
    struct ch_gate gate;     /* a leader's work, which is stopped while the lock is in doubt */
    struct ch_gate *passing; /* of the running pass, or NULL */
    struct ch_cond wake;
    ch_time failing_since; /* 0: the last pass succeeded */
    uint64_t attempts;     /* to sort a log; makes its directory unique */
    struct tab_dead *dead;
    struct tab_salvage *salvage; /* NULL, except after a recovery (salvage/salvage.h) */
    bool released;               /* no file of a recovery is kept */
    struct tab_backup_worker *backup_worker;
    struct ch_name_watch *servers;
    struct ch_mutex schema; /* for one change of tables or instances at a time */
    uint64_t doubt;         /* see server/doubt.h; 0: the next pass chooses a new one */
    uint64_t deleting;      /* the table that a running request may have closed; 0: none */
    struct tab_admin_entry *admin_entries;
    /* Only a pass adds to these two or frees them. Other fibers keep no pointer over a wait. */
    struct tab_atlas atlas;
    struct tab_tables tables;
    ch_time tables_changed; /* they may change until then */
    struct base_buf locks;  /* the servers' locks as text, when the logs were last listed */
    struct tab_move *moves;
    bool balancing, sweeping, completing_views, has_redo;
    ch_time measured;     /* from then on the servers' figures show the last step by load */
    ch_time events_until; /* each event of a move adds to it, which limits their rate */
    unsigned untold_moves;
    bool knows_wanted; /* the name service has `wanted_servers` */
    unsigned wanted_servers;
    ch_time next_sweep;
    unsigned failed_sweeps;
};

/* Asks for a pass soon. */
void tab_master_poke(struct tab_master *master);
/* Also ends the running pass. It may wait for METADATA, which only the next one assigns. */
void tab_master_begin_anew(struct tab_master *master);
/* UNAVAILABLE: this master does not lead. */
struct base_status tab_master_check(const struct tab_master *master) BASE_MUST_CHECK;
/* The locks of all tabletservers, by name, in `arena`. */
struct base_status tab_master_live(struct tab_master *master, ch_time deadline,
                                   struct base_arena *arena, struct tab_live **live,
                                   size_t *count) CH_WAITS BASE_MUST_CHECK;
/* What a list of locks says of an incarnation. If its epoch is greater than its lock's, it is
 * younger than the list, and nothing is known of it. A dead incarnation stays dead. */
enum tab_incarnation { TAB_ALIVE, TAB_DEAD, TAB_YOUNGER };
enum tab_incarnation tab_incarnation_of(const struct tab_live *live, size_t count,
                                        struct base_bytes server);
/* The live server with this incarnation; NULL: none. */
struct tab_live *tab_live_find(struct tab_live *live, size_t count, struct base_bytes server);
struct tab_live *tab_live_least(struct tab_live *live, size_t count);
/* One RPC to a tabletserver. */
struct base_status tab_master_call(struct tab_master *master, const char *address, int method,
                                   const void *request, ch_time deadline, struct base_arena *arena,
                                   void **reply) CH_WAITS BASE_MUST_CHECK;

/* Calls fn for each index below `count`, `width` at a time. Returns the first failure, after which
 * no call begins. */
typedef struct base_status tab_each_fn(void *self, size_t index);
struct base_status tab_master_each(const char *what, size_t count, size_t width, tab_each_fn *fn,
                                   void *self) CH_WAITS BASE_MUST_CHECK;

/* ---- passes: master_pass.c ---- */
void tab_master_pass_fiber(void *master);

/* ---- master_survey.c ---- */
/* Has the live servers report into the atlas, and the logs of dead ones recovered. *waiting: so
 * many tablets wait for that. */
struct base_status tab_master_survey(struct tab_master *master, struct tab_live *live, size_t count,
                                     size_t *waiting) CH_WAITS BASE_MUST_CHECK;
/* After a failure *tables is as it was. */
struct base_status tab_tables_read(struct tab_master *master, ch_time deadline,
                                   struct tab_tables *tables) CH_WAITS BASE_MUST_CHECK;
/* Empty: there is no such table. */
struct base_bytes tab_tables_name(const struct tab_tables *tables, uint64_t id);
/* The next pass reads the tables again. `maybe_later`: a write may still be on its way, so the
 * passes of the next minute do. */
void tab_master_tables_changed(struct tab_master *master, bool maybe_later);

/* ---- after a pass that found every tablet served; each begins its work if that is due ---- */
void tab_master_balance(struct tab_master *master) CH_WAITS;
void tab_master_want_servers(struct tab_master *master) CH_WAITS;
void tab_master_sweep(struct tab_master *master, struct tab_live *live, size_t count) CH_WAITS;
void tab_master_sweep_within(struct tab_master *master, ch_time ns);

/* ---- master_tablets.c. ABORTED, OUT_OF_RANGE: a location was stale. ---- */
struct base_status tab_master_move(struct tab_master *master, const struct tab_location *from,
                                   struct base_bytes table_name, const char *server,
                                   ch_time deadline,
                                   struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;
/* Moves the right tablet to the left one's server first. */
struct base_status tab_master_merge(struct tab_master *master, const struct tab_location *left,
                                    const struct tab_location *right, struct base_bytes table_name,
                                    ch_time deadline,
                                    struct base_arena *arena) CH_WAITS BASE_MUST_CHECK;

/* ---- master_assign.c ---- */
/* Assigns a tablet to a server (compare-and-set) and has it loaded. `meta` changes. `version` is
 * its row's, or NULL for the root tablet, which has *root_version instead. */
struct base_status tab_master_assign(struct tab_master *master,
                                     Strata__Tablet__V1__TabletMeta *meta, uint8_t *version,
                                     uint64_t *root_version, const char *table_name,
                                     const struct tab_live *to,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_master_load(struct tab_master *master,
                                   const Strata__Tablet__V1__TabletMeta *meta,
                                   const char *table_name, const char *address,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Has a server give up a tablet of a deleted table, and delete its files. */
struct base_status tab_master_drop(struct tab_master *master, const char *address,
                                   uint64_t tablet) CH_WAITS BASE_MUST_CHECK;
/* Writes the rows of a new table's tablets, if they are not there, and assigns them to live
 * servers. */
struct base_status tab_master_make_tablets(struct tab_master *master,
                                           const Strata__Tablet__V1__TableMeta *table,
                                           ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* The same for these tablets. It gives them their ids. */
struct base_status tab_master_put_tablets(struct tab_master *master,
                                          const Strata__Tablet__V1__TableMeta *table,
                                          Strata__Tablet__V1__TabletMeta *const *tablets,
                                          size_t count, ch_time deadline) CH_WAITS BASE_MUST_CHECK;

/* ---- dead servers: master_dead.c ---- */
struct tab_dead { /* a dead incarnation that left a log */
    struct tab_dead *next;
    struct tab_master *master;
    char server[TAB_SERVER_BYTES];  /* "name@epoch" */
    char sorter[TAB_ADDRESS_BYTES]; /* the live server that sorts its log; "": none now */
    bool sorted;                    /* its tablets may be assigned to others */
    bool damaged;                   /* the last attempt to sort it met lost bytes */
    bool removed;
    struct ch_gate gate;
    struct base_arena arena; /* memory of what follows */
    char **segments;         /* all there are, once the log is ended */
    size_t segment_count;
    Strata__Tablet__V1__SortedLog **redo; /* by tablet */
    size_t redo_count;
};
/* Looks for logs of dead incarnations. */
struct base_status tab_master_find_dead(struct tab_master *master, struct tab_live *live,
                                        size_t live_count) CH_WAITS BASE_MUST_CHECK;
/* Starts to recover each of them, beside the passes. A sorted log asks for a new pass. */
void tab_master_recover_dead(struct tab_master *master, const struct tab_live *live,
                             size_t count) CH_WAITS;
/* NULL: it left no log, or its log was removed. */
struct tab_dead *tab_master_dead(const struct tab_master *master, struct base_bytes server);
/* Where its sorted log holds records of a tablet (log_format.h); empty: it has none. */
struct base_bytes tab_dead_redo(const struct tab_dead *dead, uint64_t tablet);
/* Deletes the logs of dead servers. No tablet may be assigned to them any more. */
void tab_master_remove_logs(struct tab_master *master) CH_WAITS;
void tab_master_forget_dead(struct tab_master *master) CH_WAITS; /* at the end */

/* ---- admin ---- */
void tab_register_table_admin(struct tab_master *master);
void tab_register_instance_admin(struct tab_master *master);
void tab_admin_free(struct tab_master *master);      /* after the server has stopped */
void tab_register_master(struct tab_master *master); /* strata.tablet.v1.Tabletmaster */
/* ---- the tables' records: master_schema.c ---- */
/* The tables whose names start with `prefix`, by name. */
struct base_status tab_master_tables(struct tab_master *master, const char *prefix,
                                     ch_time deadline, struct base_arena *arena,
                                     Strata__Tablet__V1__TableMeta ***tables,
                                     size_t *count) CH_WAITS BASE_MUST_CHECK;
/* A number that no table has had. */
struct base_status tab_master_new_number(struct tab_master *master, ch_time deadline,
                                         uint64_t *number) CH_WAITS BASE_MUST_CHECK;
/* SQL names tables and both kinds of views alike. FAILED_PRECONDITION: one of another kind has the
 * ID of this name. From ALREADY_EXISTS, programs would conclude that they can use theirs. */
struct base_status tab_master_check_id(struct tab_master *master, struct base_bytes name,
                                       ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Gives a new table its number, and creates its record. Unless `mark` is empty, the table is
 * unfinished (tablet/mark.h). ALREADY_EXISTS: its name is taken. */
struct base_status tab_master_put_table(struct tab_master *master,
                                        Strata__Tablet__V1__TableMeta *table,
                                        struct base_bytes mark,
                                        ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Reads a table's record, has `change` alter it, and writes it. If the record was changed in
 * between, as by a pass that completes the table, all of that is repeated. Nothing is written if
 * `change` fails or sets *keep. If it sets table->deleted, the row is deleted. */
typedef struct base_status tab_change_table_fn(void *self, Strata__Tablet__V1__TableMeta *table,
                                               struct base_arena *arena, bool *keep);
struct base_status tab_master_change_table(
    struct tab_master *master, struct base_bytes name, tab_change_table_fn *change, void *self,
    ch_time deadline, struct base_arena *arena,
    Strata__Tablet__V1__TableMeta **table) CH_WAITS BASE_MUST_CHECK;
/* The same, but the table may also be one of a materialized view. */
struct base_status tab_master_change_record(
    struct tab_master *master, struct base_bytes name, tab_change_table_fn *change, void *self,
    ch_time deadline, struct base_arena *arena,
    Strata__Tablet__V1__TableMeta **table) CH_WAITS BASE_MUST_CHECK;
/* When it succeeds, every live tabletserver knows the schema. A server that cannot be told has to
 * be dead first. Its next incarnation reads METADATA. */
struct base_status tab_master_tell_servers(struct tab_master *master,
                                           Strata__Tablet__V1__TableMeta *table,
                                           ch_time deadline) CH_WAITS BASE_MUST_CHECK;

extern const struct ch_service_def tab_tabletmaster_def;

#endif
