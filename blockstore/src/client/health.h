/* health.h: what a process has found out about blockservers. All its readers and writers share it,
 * so only the first of them waits for a server that is away. It only orders servers: a bad one is
 * still asked when no other will do. Pure: the caller gives the time. */
#ifndef BLK_HEALTH_H
#define BLK_HEALTH_H

#include "base/bytes.h"
#include "chassis/wait.h"

enum blk__condition {
    BLK_WELL,
    BLK_LATE, /* readers ask others first; writers do not mind */
    BLK_DOWN, /* writers avoid it too */
};
enum { BLK_LATE_MS = 1000, BLK_DOWN_MS = 5000 }; /* then the server gets another chance */

/* Begins as zeros. */
struct blk__healths {
    struct blk__server_health *servers;
};
void blk__healths_free(struct blk__healths *healths);

/* Notes the address that the master has just given. At a new address a server counts as healthy. */
void blk__health_locate(struct blk__healths *healths, uint64_t server, struct base_bytes address);
/* A failure at an address that the server has left says nothing about it. */
bool blk__health_has_left(const struct blk__healths *healths, uint64_t server,
                          struct base_bytes address);

void blk__health_note(struct blk__healths *healths, uint64_t server, enum blk__condition condition,
                      ch_time now);
enum blk__condition blk__health_of(const struct blk__healths *healths, uint64_t server,
                                   ch_time now);
/* The last news of the server was bad, however long ago. */
bool blk__health_in_doubt(const struct blk__healths *healths, uint64_t server);
/* Adds the servers that are down to the `count` in `servers`, up to `max`. Returns how many. */
size_t blk__health_add_down(const struct blk__healths *healths, ch_time now, uint64_t *servers,
                            size_t count, size_t max);

/* Notes the time of a small read. */
void blk__health_took(struct blk__healths *healths, uint64_t server, ch_time took, ch_time now);
/* 0 while small reads take under 2 ms, and 1 more for each doubling. The steps are coarse so that
 * equal servers share the load. 0 again after a minute without a read. */
uint32_t blk__health_distance(const struct blk__healths *healths, uint64_t server, ch_time now);

#endif
