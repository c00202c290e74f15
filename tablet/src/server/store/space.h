/* space.h: refuses what adds data while the disks are nearly full. So deletes, compactions, the
 * commit log and METADATA still find room, and an operator can free space through the API itself.
 *
 * The blockstore knows how full the disks are (blk_space). It is asked when somebody writes, at
 * most once a second. No refusal rests on an older answer, so data is taken as soon as there is
 * room. A write also waits for the new answer when room is tight, or when it ends a pause.
 *
 * If only deleted files fill the disks, a write waits until the blockstore has freed them. */
#ifndef TAB_SPACE_H
#define TAB_SPACE_H

#include "blockstore/blockstore.h"
#include "google/bigtable/v2/data.pb-c.h"

struct tab_space {
    struct ch_env *env;
    struct blk_client *blk;
    struct ch_gate *gate;
    bool asking;
    ch_time asked;       /* when the last answer came, or none */
    struct ch_cond told; /* it came */
    char *full;          /* the refusal's text; NULL: there is room, or nobody knows */
    uint64_t bytes_free; /* UINT64_MAX: nobody knows */
    /* These two are as in struct blk_space. */
    char *wait;
    bool frees_early;
};

/* `gate`: of the fibers that ask. */
void tab_space_init(struct tab_space *space, struct ch_env *env, struct blk_client *blk,
                    struct ch_gate *gate);
void tab_space_free(struct tab_space *space);
/* Asks, unless the last answer is new. Does not wait for the answer. */
void tab_space_look(struct tab_space *space);
/* RESOURCE_EXHAUSTED "no space: …": ordinary data is refused now. */
struct base_status tab_space_check(struct tab_space *space) CH_WAITS BASE_MUST_CHECK;
/* The same, but it waits for room that returns by itself. If `deadline` comes first, the refusal
 * has a retry delay. */
struct base_status tab_space_await(struct tab_space *space,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Memtables of so many bytes should be flushed while the disks can still take them. Their part of
 * the commit log is deleted then. */
bool tab_space_is_short(const struct tab_space *space, uint64_t bytes);
/* The disks are nearly full, and a merge that has written so many bytes would take more than half
 * of what was free. It is given up: logs and flushes need room as well. */
bool tab_space_ends_merge(const struct tab_space *space, uint64_t written);
/* How much the flush of a memtable of so many bytes may write. If it is larger than the free space
 * of full disks, it fits only if it shrinks. An attempt must leave room for the log of deletes. */
uint64_t tab_space_flush_limit(const struct tab_space *space, uint64_t bytes);
/* Whether the mutations add data: one of them is no delete. */
bool tab_mutations_add(Google__Bigtable__V2__Mutation *const *mutations, size_t count);

#endif
