/* state.h: the blockmaster's state as a deterministic machine: names -> files -> blocks ->
 * replicas. Pure: only apply changes it, without a clock or random numbers. Pointers into it are
 * valid until the next apply. Those to servers are valid until the next load or BeginSalvage.
 *
 * `confirmed` and `tally` are the leader's notes. Commands and snapshots ignore them. */
#ifndef BLK_STATE_H
#define BLK_STATE_H

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>
#include <uthash.h>

#include "blk_int.h"
#include "ids.h"
#include "strata/blockstore/v1/state.pb-c.h"

struct blk__server {
    uint64_t id;
    uint32_t number; /* 0, 1, 2, ... */
    char *address, *machine, *rack, *zone;
    struct blk__block **blocks; /* that list it. The last one takes the place of one that leaves */
    size_t block_count, block_cap;
    uint64_t bytes; /* of its replicas of sealed blocks */
    UT_hash_handle hh;
};
struct blk__block_replica {
    uint64_t server, generation;
    uint32_t slot;      /* in its server's `blocks` */
    uint32_t confirmed; /* the round in which its server reported it whole (reports.h) */
};
struct blk__tally { /* of a block's last survey (upkeep/survey.c) */
    uint32_t round;
    uint8_t wanted, held;
    uint8_t expected;      /* held, or about to be confirmed */
    uint8_t failures;      /* of copies, in a row */
    uint8_t moved;         /* 1 + the index of a replica that a move has made surplus */
} __attribute__((packed)); /* it saves 16 bytes a block */
struct blk__block {
    uint64_t id, epoch;
    uint64_t start, length; /* in its file; 0 until it is sealed */
    struct blk__file *file;
    struct blk__block_replica *replicas;
    struct blk__stripe *stripe; /* of a coded block, and of each of its parts */
    uint32_t replica_count;
    bool sealed;
    struct blk__tally tally;
};
/* The parts of a coded block. Each is a sealed block that wants one replica. */
struct blk__stripe {
    struct blk__block *whole;
    uint32_t data, count; /* any `data` parts are enough */
    struct blk__block parts[];
};
struct blk__name {
    struct blk__file *file;
    RB_ENTRY(blk__name) by_path;
    TAILQ_ENTRY(blk__name) of_file;
    size_t len;
    char path[];
};
struct blk__file {
    uint64_t id, epoch, fence;
    bool sealed;
    uint32_t replicas, quorum;
    bool own_copies;    /* asked for by its opener: SetCopies leaves them */
    uint32_t allocated; /* blocks given out under the present epoch */
    int64_t created_us, deleted_us;
    uint64_t length;            /* of its sealed blocks */
    struct blk__block **blocks; /* sealed ones first */
    size_t block_count, block_cap, sealed_count;
    TAILQ_HEAD(, blk__name) names;
    size_t name_count;
    char *former_names;           /* as in FileState; NULL: none */
    RB_ENTRY(blk__file) in_trash; /* while it has no name */
};
RB_HEAD(blk__names, blk__name);
RB_HEAD(blk__trash, blk__file);

/* Hears of changes while a command is applied. All zero: nobody listens. */
struct blk__watcher {
    /* The block is new, was sealed, or has other replicas. */
    void (*changed)(void *self, struct blk__block *block);
    /* The replica is about to leave the list. Then the block is freed, or `changed` follows. */
    void (*unlisted)(void *self, struct blk__block *block,
                     const struct blk__block_replica *replica);
    void *self;
};

struct blk__salvage { /* what recoveries of the log have left (state_salvage.c) */
    bool running;
    struct blk__ids lost; /* the set of servers that are refused */
    uint64_t *kept;       /* pairs: ranges of block ids whose replicas are not removed */
    size_t kept_count, kept_cap;
};

struct blk__state {
    uint64_t next_file, next_block;
    uint32_t replicas, quorum; /* of files that do not say otherwise */
    struct blk__names names;
    struct blk__ids files, blocks;
    struct blk__ids growing; /* the unsealed blocks */
    struct blk__ids parts;   /* not in `blocks`; blk__state_block finds both */
    size_t stripes;
    struct blk__server *servers;
    struct blk__trash trash; /* by the time of deletion */
    size_t unnamed_files;
    uint64_t bytes; /* of all sealed blocks */
    struct blk__salvage salvage;
    struct blk__watcher watcher;
    struct {
        struct base_buf *out;  /* NULL: no snapshot is under way */
        uint64_t next, end;    /* it still lacks the files with these ids, */
        struct blk__ids early; /* except for this set */
    } saving;
};

void blk__state_init(struct blk__state *state);
void blk__state_free(struct blk__state *state);
/* Applies an encoded Command and appends an encoded Result. */
void blk__state_apply(struct blk__state *state, struct base_bytes command, struct base_buf *reply);
/* The same for a decoded one. A failure is part of the Result. */
struct base_status blk__state_run(struct blk__state *state, const BLK_PB(Command) * c,
                                  BLK_PB(Result) * result) BASE_MUST_CHECK;
/* Begins a snapshot of the state as it is now. `out` is lent until blk__state_save_more returns
 * false. Commands may be applied meanwhile. */
void blk__state_save(struct blk__state *state, struct base_buf *out);
bool blk__state_save_more(struct blk__state *state);
/* Gives up a snapshot that is under way. A load does so too. */
void blk__state_save_end(struct blk__state *state);
/* Replaces the state. DATA_LOSS when the bytes make no sense. */
struct base_status blk__state_load(struct blk__state *state,
                                   struct base_bytes bytes) BASE_MUST_CHECK;

/* ---- looking ---- */
struct blk__file *blk__state_path(const struct blk__state *state, struct base_bytes path);
struct blk__file *blk__state_file(const struct blk__state *state, uint64_t file);
struct blk__block *blk__state_block(const struct blk__state *state, uint64_t block);
struct blk__server *blk__state_server(const struct blk__state *state, uint64_t server);
/* The first name greater than `after` (inclusive: greater or equal); NULL at the end. */
struct blk__name *blk__state_name_from(const struct blk__state *state, struct base_bytes after,
                                       bool inclusive);
struct blk__name *blk__state_name_next(struct blk__name *name);
int blk__replica_of(const struct blk__block *block, uint64_t server); /* its index; -1: none */
/* The block of a part. Any other block is its own. */
static inline struct blk__block *blk__whole(struct blk__block *block)
{
    return block->stripe ? block->stripe->whole : block;
}
/* An unsealed block that began with a quorum of servers, but with fewer than its file wants. */
static inline bool blk__is_narrow(const struct blk__block *block)
{
    return !block->sealed && block->replica_count >= block->file->quorum &&
           block->replica_count < block->file->replicas;
}
/* The number of replicas that survive as many losses as so many parts do. */
static inline size_t blk__parts_worth(const struct blk__stripe *stripe, size_t parts)
{
    return parts < stripe->data ? 0 : parts - stripe->data + 1;
}
static inline size_t blk__replicas_wanted(const struct blk__block *block)
{
    return block->stripe && block->replica_count == 0
               ? blk__parts_worth(block->stripe, block->stripe->count)
               : block->file->replicas;
}
/* Whether a file from the id `from_file` on was deleted at *before_us or earlier. Lowers that time
 * until such files have about `blocks` blocks, so that one purge does not hold the master up. */
bool blk__state_trash_due(struct blk__state *state, size_t blocks, uint64_t from_file,
                          int64_t *before_us);
/* The deleted file after `file`, by the time of deletion. NULL stands before the first, and after
 * the last. */
struct blk__file *blk__state_trash_next(struct blk__state *state, struct blk__file *file);

/* INVALID_ARGUMENT names what is wrong with a path. */
struct base_status blk__path_check(struct base_bytes path) BASE_MUST_CHECK;

/* ---- for state_*.c ---- */
/* Call it before any change of a file, its names or its blocks. A snapshot may need it as it is. */
void blk__state_touch(struct blk__state *state, const struct blk__file *file);
/* Call it after a change of a block. */
void blk__state_changed(struct blk__state *state, struct blk__block *block);
void blk__state_list(struct blk__state *state, struct blk__block *block, uint64_t server,
                     uint64_t generation);
void blk__state_unlist(struct blk__state *state, struct blk__block *block, size_t index);
/* `block` is the first unsealed one of its file. */
void blk__state_seal(struct blk__state *state, struct blk__block *block, uint64_t length);
/* For a file without a name, once its deleted_us is set. */
void blk__state_trash(struct blk__state *state, struct blk__file *file);
void blk__state_untrash(struct blk__state *state, struct blk__file *file);
/* Returns how many files went. */
uint32_t blk__state_purge(struct blk__state *state, uint64_t from_file, int64_t before_us);
/* With its last name, the file goes to the trash. */
void blk__state_unname(struct blk__state *state, struct blk__name *name, int64_t now_us);
void blk__state_drop_name(struct blk__state *state, struct blk__name *name);
void blk__state_drop_block(struct blk__state *state,
                           struct blk__block *block); /* an unsealed one */
struct blk__name *blk__state_find_name(const struct blk__state *state, struct base_bytes path);
struct blk__file *blk__state_add_file(struct blk__state *state, uint64_t id);
struct blk__block *blk__state_add_block(struct blk__state *state, struct blk__file *file,
                                        uint64_t id);
void blk__state_add_name(struct blk__state *state, struct blk__file *file, struct base_bytes path);
void blk__state_set_server(struct blk__state *state, uint64_t id, struct base_bytes address,
                           struct base_bytes machine, struct base_bytes rack,
                           struct base_bytes zone);

void blk__state_free_block(struct blk__state *state, struct blk__block *block);    /* of no file */
void blk__state_drop_server(struct blk__state *state, struct blk__server *server); /* unlisted */

/* state_salvage.c */
void blk__state_begin_salvage(struct blk__state *state, int64_t now_us,
                              const BLK_PB(BeginSalvage) * begin);
struct base_status blk__state_salvage_file(struct blk__state *state, int64_t now_us,
                                           const BLK_PB(SalvageFile) * in) BASE_MUST_CHECK;
struct base_status blk__state_adopt_block(struct blk__state *state, int64_t now_us,
                                          const BLK_PB(SalvagedBlock) * in) BASE_MUST_CHECK;
void blk__state_end_salvage(struct blk__state *state);
void blk__state_keep_blocks(struct blk__state *state, uint64_t first, uint64_t end);
/* Whether replicas of this id may be all that is left of data that no file has. */
bool blk__state_keeps(const struct blk__state *state, uint64_t block);

/* state_kept.c */
bool blk__path_is_kept(struct base_bytes path);
/* Notes a name that the file is about to lose. */
void blk__state_remember(struct blk__state *state, struct blk__file *file, struct base_bytes path);
void blk__state_keep_files(struct blk__state *state);
void blk__state_release_kept(struct blk__state *state);

/* state_stripe.c */
struct base_status blk__state_set_parts(struct blk__state *state,
                                        const BLK_PB(SetParts) * set) BASE_MUST_CHECK;
/* False: the block cannot have such parts. */
bool blk__state_add_stripe(struct blk__state *state, struct blk__block *block, uint32_t data,
                           size_t count, uint64_t first_id);
void blk__state_drop_stripe(struct blk__state *state, struct blk__block *block); /* if it has one */
void blk__stripe_free(struct blk__stripe *stripe);       /* only its memory */
bool blk__has_all_parts(const struct blk__block *block); /* each with a listed replica */

#endif
