/* blk_int.h: shared by all files of blockstore: short names of its messages, and limits. */
#ifndef BLK_INT_H
#define BLK_INT_H

#include <stdlib.h>

#include "chassis/proto.h"
#include "strata/blockstore/v1/blockstore.pb-c.h"
#include "strata/blockstore/v1/blockstore.strata.h"

#define BLK_PB(Name) Strata__Blockstore__V1__##Name
#define BLK_NEW(arena, Name, name) \
    CH_MESSAGE(arena, Strata__Blockstore__V1__##Name, strata__blockstore__v1__##name)
#define BLK_MASTER(NAME)                            \
    (&strata__blockstore__v1__block_master__service \
          .methods[STRATA__BLOCKSTORE__V1__BLOCK_MASTER__##NAME])
#define BLK_SERVER(NAME)                            \
    (&strata__blockstore__v1__block_server__service \
          .methods[STRATA__BLOCKSTORE__V1__BLOCK_SERVER__##NAME])

enum {
    BLK_CHUNK_BYTES = 64 * 1024,     /* each has its checksum */
    BLK_MESSAGE_BYTES = 1024 * 1024, /* data in one append or read message */
    BLK_REPLICAS_MAX = 8,            /* of one block */
    BLK_PARTS_MAX = 9,               /* of a coded block */
    BLK_TAIL_MAX = 16,               /* unsealed blocks of one file */
    BLK_BATCH_READS_MAX = 32,        /* in one ReadBatch */
    BLK_BATCH_READ_BYTES_MAX = BLK_MESSAGE_BYTES / BLK_BATCH_READS_MAX,
    BLK_REPLICAS_WANTED = 3,
    BLK_QUORUM = 2,
    BLK_PATH_MAX = 1024,
    BLK_LIST_MAX = 1000,
    BLK_REPORT_MAX = 2000, /* replicas in one heartbeat */
    BLK_REPORT_SLOW = 64,  /* the same in a full report, until the master has time for it */
    BLK_FLOOR_BYTES_MAX = 128 << 20,
};

/* The last part of a disk's reserve takes no blocks at all: logs of masters and of txservers may
 * lie on the same disk. It must be less than the space that a running machine's ballast frees. */
static inline uint64_t blk__reserve_floor(uint64_t reserve)
{
    return reserve / 4 < BLK_FLOOR_BYTES_MAX ? reserve / 4 : BLK_FLOOR_BYTES_MAX;
}

/* The length of each part of a coded block. */
static inline uint64_t blk__part_bytes(uint64_t length, uint32_t data_parts)
{
    return length / data_parts + (length % data_parts != 0);
}

static inline int blk__descending(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x < y) - (x > y);
}

/* The greatest value that `n` of the `count` values reach, with n from 1 to count. Sorts them. */
static inline uint64_t blk__reached_by(uint64_t *values, size_t count, size_t n)
{
    qsort(values, count, sizeof *values, blk__descending);
    return values[n - 1];
}

#endif
