/* agreed.h: what a shard has agreed with other shards: the attempts that it has prepared, those
 * that have happened, and the maps that they brought. Only the steps of its log change this, so it
 * is the same on all members. Pure. A zeroed struct is an empty one. */
#ifndef TXLAYER_AGREED_H
#define TXLAYER_AGREED_H

#include <uthash.h>

#include "map.h"
#include "memory/entry.h"

struct txn__prepared {
    UT_hash_handle hh; /* by the attempt's id */
    struct base_arena arena;
    Strata__Txlayer__V1__Prepared *step;
};
/* It stays until no other shard can ask for it. An attempt that has not happened leaves no
 * trace. */
struct txn__committed {
    UT_hash_handle hh;
    uint8_t attempt[TXN__ID_BYTES];
    uint64_t timestamp;
    uint64_t index;     /* its decision is in the log up to here */
    size_t shard_count; /* 0: a recovery has not found the prepare record */
    uint32_t shards[];
};
/* A former owner keeps the map in which it left, for clients that come late. */
struct txn__mapped {
    UT_hash_handle hh; /* by the name */
    struct base_arena arena;
    Strata__Txlayer__V1__Agreed__Database *database;
};

struct txn__agreed {
    uint64_t index; /* of the last entry with steps */
    uint64_t fence; /* no attempt with a number up to here is prepared any more */
    struct txn__prepared *prepared;
    struct txn__committed *committed; /* oldest first */
    struct txn__mapped *mapped;
    bool has_gap; /* set by a recovery: steps are lost, so a decision may lack its prepare record */
};

void txn__agreed_free(struct txn__agreed *agreed);
/* Each returns NULL when there is none. Results are borrowed until the next step. */
struct txn__prepared *txn__agreed_prepared(const struct txn__agreed *agreed,
                                           struct base_bytes attempt);
struct txn__committed *txn__agreed_committed(const struct txn__agreed *agreed,
                                             struct base_bytes attempt);
struct txn__mapped *txn__agreed_mapped(const struct txn__agreed *agreed,
                                       struct base_bytes database);

/* Appends a step to those of a batch. */
void txn__step_put(const txn__step *step, struct base_buf *steps);
/* Takes the steps of entry `index`, unless the snapshot had them already. Calls `taken` after each,
 * if it is not NULL. */
struct base_status txn__agreed_take(struct txn__agreed *agreed, uint64_t index,
                                    struct base_bytes steps,
                                    void (*taken)(void *self, const txn__step *step),
                                    void *self) BASE_MUST_CHECK;

/* For a recovery: takes a copy of another shard's map as this shard's. */
void txn__agreed_adopt(struct txn__agreed *agreed,
                       const Strata__Txlayer__V1__Agreed__Database *database);

/* For a recovery: names a further shard of a committed attempt, whose record it replaces. */
void txn__agreed_add_shard(struct txn__agreed *agreed, struct txn__committed *committed,
                           uint32_t shard);

/* Appends nothing if there never was a step. */
void txn__agreed_save(const struct txn__agreed *agreed, struct base_buf *out);
struct base_status txn__agreed_load(struct txn__agreed *agreed,
                                    struct base_bytes saved) BASE_MUST_CHECK;

#endif
