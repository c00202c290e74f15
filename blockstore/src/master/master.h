/* master.h: the RPC service BlockMaster over a replicated log. */
#ifndef BLK_MASTER_H
#define BLK_MASTER_H

#include "chassis/naming.h"
#include "chassis/rpc_server.h"
#include "consensus/node.h"

struct blk__master;
struct blk__master_options {
    const char *dir; /* of the log */
    uint64_t block_bytes;
    ch_time dead_after;           /* a blockserver not heard of for so long is dead */
    ch_time trash_keep;           /* a deleted file's blocks are kept so long */
    ch_time trash_keep_lagging;   /* or so long, while a machine lags */
    ch_time repair_every;         /* between looks for dead servers and old trash */
    uint32_t copies_max;          /* running at once */
    uint64_t balance_bytes_per_s; /* moved to or from one server; 0: none */
    bool one_machine;             /* one replica of each block until there is a second machine */
    const ch_time *cold_after;    /* sealed files of this age are coded. A live setting; borrowed */
    uint64_t coded_bytes_min;     /* but not their shorter blocks */
    uint64_t snapshot_bytes_min;
    /* The group; node NULL: this master alone, for good. As in consensus/log.h. */
    struct con_node *node; /* outlives the master */
    const char *self;
    const char *const *peers;
    size_t peer_count;
    bool found;
    struct ch_naming *naming; /* tells which machines are drained; NULL: there is no cell */
    const char *cell;
    const char *founder_dir; /* not NULL: note there that the group exists (consensus/tasks.h) */
};
struct base_status blk__master_open(struct ch_env *env, const struct blk__master_options *options,
                                    struct ch_server *server,
                                    struct blk__master **out) CH_WAITS BASE_MUST_CHECK;
/* Says SERVING once this member votes. Before that another member must not stop. */
struct base_status blk__master_serve(struct blk__master *master) CH_WAITS BASE_MUST_CHECK;
/* Hands leadership over while the other members still hear this one. */
void blk__master_retire(struct blk__master *master) CH_WAITS;
void blk__master_close(struct blk__master *master) CH_WAITS;

#endif
