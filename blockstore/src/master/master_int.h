/* master_int.h: shared by the files of the BlockMaster service. */
#ifndef BLK_MASTER_INT_H
#define BLK_MASTER_INT_H

#include "blk_int.h"
#include "chassis/log.h"
#include "chassis/metrics.h"
#include "chassis/rpc_client.h"
#include "consensus/log.h"
#include "master.h"
#include "upkeep/upkeep.h"

struct blk__master {
    struct ch_env *env;
    struct blk__master_options options;
    struct blk__state state;
    struct blk__reports reports;
    struct ch_server *server;       /* borrowed */
    struct ch_name_watch *machines; /* those that are not open; NULL: there is no cell */
    struct con_log *log;
    uint64_t term; /* not 0: this member leads and has applied all that is committed */
    struct ch_gauge *leads;
    struct ch_client_cache *peers;
    struct ch_gate gate;
    struct ch_cond tick_soon;  /* also when it begins to lead, or ceases to */
    bool soon;                 /* the next tick is due early */
    struct blk__upkeep upkeep; /* all zero while another member leads */
    struct ch_cond work;       /* upkeep has some */
    uint64_t generation;       /* of the latest copy (master_lead.c) */
    uint64_t open_from;    /* the least id of an unsealed block, as of some moment: it only grows */
    ch_time at_risk_since; /* 0: no block is */
    ch_time failing_since, failed_at; /* of jobs, since one has succeeded; 0: none has failed */
    uint64_t room_bytes;              /* the last answer of GetSpace, if the disks had room */
    ch_time room_until;
    ch_time lagged_until;           /* the end of the warning that a last replica may have lagged */
    uint64_t next_file, next_block; /* beyond the ids in this member's proposals */
    struct {                        /* master_trash.c */
        uint64_t next_file;         /* when the lag began; 0: nothing lags */
        uint64_t commit;            /* of the log, at the last tick */
        ch_time until;
    } lag;
    ch_time early_from;       /* GetSpace announces an early purge, allowed from then on; 0: none */
    ch_time trash_counted_at; /* by blk__master_count_trash */
    struct ch_counter *commands, *copies, *moves, *surveys;
};

/* A Command with one change, such as BLK_COMMAND(LINK, link, &link_file). */
#define BLK_COMMAND(CASE, field, change)                                               \
    (&(BLK_PB(Command)){                                                               \
        .base = PROTOBUF_C_MESSAGE_INIT(&strata__blockstore__v1__command__descriptor), \
        .change_case = STRATA__BLOCKSTORE__V1__COMMAND__CHANGE_##CASE,                 \
        .field = (change) })

/* Sets the command's now_us and its new ids, and puts it through the log. A failed Result comes
 * back as its status. `result` (may be NULL) gets the numbers of the Result. */
struct base_status blk__master_propose(struct blk__master *master, BLK_PB(Command) * command,
                                       ch_time deadline,
                                       BLK_PB(Result) * result) CH_WAITS BASE_MUST_CHECK;
/* Waits until this member may answer from its state. FAILED_PRECONDITION: "not the leader; it is at
 * X". */
struct base_status blk__master_barrier(struct blk__master *master,
                                       ch_time deadline) CH_WAITS BASE_MUST_CHECK;
ch_time blk__master_deadline(struct blk__master *master, struct ch_call *call);
BLK_PB(Block) * blk__master_block(struct blk__master *master, struct base_arena *arena,
                                  const struct blk__block *block);

/* master_lead.c */
void blk__master_lead(void *self, uint64_t term);
ch_fiber_fn blk__founded_main, blk__joined_main, blk__log_main;
/* master_open.c */
struct base_status blk__serve_open_append(void *self, struct ch_call *call, const void *request,
                                          void **reply) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__serve_extend(void *self, struct ch_call *call, const void *request,
                                     void **reply) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__serve_seal(void *self, struct ch_call *call, const void *request,
                                   void **reply) CH_WAITS BASE_MUST_CHECK;
/* master_recover.c: fences and ends every unsealed block of a file under `epoch`. */
struct base_status blk__master_recover(struct blk__master *master, uint64_t file, uint64_t epoch,
                                       bool seal_file, ch_time deadline,
                                       uint64_t *length) CH_WAITS BASE_MUST_CHECK;
/* Ends the warning that a last replica may have lagged, a day after the last one. */
void blk__master_forget_lagged(struct blk__master *master);
/* master_salvage.c */
ch_fiber_fn blk__salvage_main;
struct base_status blk__master_wait_salvaged(struct blk__master *master,
                                             ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* master_servers.c */
struct base_status blk__serve_heartbeat(void *self, struct ch_call *call, const void *request,
                                        void **reply) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__serve_report_bad(void *self, struct ch_call *call, const void *request,
                                         void **reply) CH_WAITS BASE_MUST_CHECK;
struct base_status blk__serve_status(void *self, struct ch_call *call, const void *request,
                                     void **reply) CH_WAITS BASE_MUST_CHECK;
/* master_space.c */
struct base_status blk__serve_space(void *self, struct ch_call *call, const void *request,
                                    void **reply) CH_WAITS BASE_MUST_CHECK;
/* Why ordinary data is refused, for clients; NULL: there is room. */
const char *blk__master_full(struct blk__master *master, struct base_arena *arena);
/* Tells people of disks that are nearly full, full or failed. Does nothing when others lead. */
void blk__master_tell_disks(struct blk__master *master);
enum blk__machine_mode blk__master_mode(const struct blk__master *master,
                                        const struct blk__server *server);
/* master_copies.c: fits the number of replicas to the cell's machines */
struct base_status blk__master_copies_follow(struct blk__master *master) CH_WAITS BASE_MUST_CHECK;
/* master_repair.c */
ch_fiber_fn blk__repair_main;
/* Call it after anything that upkeep has seen. */
void blk__master_changed(struct blk__master *master);
/* Forgets that jobs have failed. */
void blk__master_failing_over(struct blk__master *master);
/* master_trash.c */
void blk__master_purge(struct blk__master *master) CH_WAITS;
/* Renews each server's `trash` in its reports, unless that is recent. It looks at all the blocks of
 * deleted files, so call it only while disks are short of room. */
void blk__master_count_trash(struct blk__master *master);
/* master_tick.c */
ch_fiber_fn blk__tick_main;
void blk__master_tick_soon(struct blk__master *master);
/* Tells upkeep how all servers are, and sets open_from. */
void blk__master_look(struct blk__master *master);

#endif
