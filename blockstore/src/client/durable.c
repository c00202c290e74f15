/* durable.c: how many bytes of a growing block a reader may show.
 *
 * 1. A byte that `quorum` replicas have survives, because recovery asks enough replicas to find one
 *    of them and keeps the longest. So low is the quorum-th greatest length when missing replicas
 *    count as empty.
 * 2. A byte acknowledged before the reader asked was on `quorum` replicas by then. So high is the
 *    quorum-th greatest length when missing replicas count as full.
 * 3. Bytes that the writer calls acknowledged were on a quorum. */
#include "durable.h"

#include "blk_int.h"

struct blk__durable blk__durable_length(uint64_t *lengths, size_t answered, size_t replicas,
                                        size_t quorum, uint64_t committed)
{
    size_t missing = replicas - answered;
    struct blk__durable d = { 0, UINT64_MAX };
    if (answered >= quorum)
        d.low = blk__reached_by(lengths, answered, quorum);
    if (quorum > missing && answered >= quorum - missing)
        d.high = blk__reached_by(lengths, answered, quorum - missing);
    if (committed > d.low)
        d.low = committed;
    return d;
}
