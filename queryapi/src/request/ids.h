/* ids.h: the ids that AllocateIds returns.
 *
 * Programs upsert under such an id, so a repeat would replace an entity. Each id is therefore a
 * number of a stored counter, of which a server leases a block at a time. A fixed permutation
 * scatters the numbers over the ids from 2^52 + 2^51 to 2^53, so that writes spread. Neither
 * Strata's inserts nor Google's scattered ids use that range, and JavaScript holds it exactly.
 *
 * The counters are in "ids", a database of the queryservers' own, which no backup or clone copies.
 * So a restore within the cluster leaves them as they are. Projects share a counter only if their
 * names have the same hash, so that one project's ids tell little about the activity of others.
 *
 * | key | value, 8 bytes little-endian |
 * |---|---|
 * | hash (3 hex digits) | the first number that nobody has leased |
 * | hash "/" cell | the recoveries of that zone, when it last leased from the counter; no row: 0 |
 *
 * A counter begins at a random number, and again after a recovery, which may have lost its last
 * leases. All counters use one permutation. So two sequences of n and m ids meet with a chance of
 * (n + m) / 2^51, where random ids would meet with n * m / 2^51. */
#ifndef QUERYAPI_IDS_H
#define QUERYAPI_IDS_H

#include "chassis/sync.h"

enum { QRY_ID_COUNTERS = 1024, QRY_ID_BITS = 51, QRY_ID_BLOCK = 1 << 16 };

struct qry_ids {
    unsigned bits;  /* There are 2^bits ids. Only tests lower this, and `block`. */
    uint64_t block; /* A lease has so many numbers. */
    struct qry_id_lease {
        uint64_t next, left;
    } leases[QRY_ID_COUNTERS];
    struct ch_mutex leasing; /* Requests wait for one lease, instead of taking one each. */
};

struct qry_request;
/* Returns an id that the request's project has never had. It waits when a block is used up. */
struct base_status qry_id_allocate(struct qry_request *request,
                                   int64_t *id) CH_WAITS BASE_MUST_CHECK;
/* The id of a counter's number, of which the lowest `bits` bits count. Stored counters depend on
 * this function, so it must never change. */
int64_t qry_id_scatter(uint64_t number, unsigned bits);

#endif
