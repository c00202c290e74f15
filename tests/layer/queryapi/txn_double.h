/* txn_double.h: the txlayer in memory, for tests of the layer above: serializable, every past
 * state readable. A client's target "double:ADDRESS" is a store that the test made; several
 * servers may share it.
 *
 * The double draws each answer from all that txlayer.h allows: where a page ends, its `next`, what
 * is left unread, and how late the reply comes. The draws depend only on the store's seed and the
 * request. So one of a test's seeds replays alone, whatever ran before it in the same world. */
#ifndef TXN_DOUBLE_H
#define TXN_DOUBLE_H

#include "txlayer/txlayer.h"

enum { DOUBLE_HOLDS = 64 };

struct double_row;
struct txn__locks;
struct double_store {
    struct {
        struct double_row *rbh_root;
    } rows;                         /* by database and key */
    struct double_commit *commits;  /* outcomes by id */
    struct txn__locks *locks;       /* the txlayer's own */
    uint64_t last;                  /* timestamp given out */
    int64_t (*clock_us)(void *arg); /* NULL: only counts up */
    void *clock_arg;
    uint64_t seed;         /* of the draws; a test with several seeds in one world sets each */
    bool plain_answers;    /* nothing is drawn, for a test that counts requests, rows or time */
    uint64_t delay_us_max; /* every call waits a random time before and after it acts */
    uint64_t sync_us;   /* so long a commit is in flight: it conflicts, but reads stay below it */
    unsigned in_flight; /* such commits now */
    uint64_t synced;    /* the timestamp of a strong read while there are any */
    int lose_commits;   /* so many commits act, and answer UNAVAILABLE */
    const char *down;   /* not NULL: every call fails with this text */
    size_t looks_max;   /* rows that a page looks at, deleted ones too; 0: all */
    uint64_t scan_us;   /* what a page takes */
    uint64_t kept_us;   /* scans further back are refused; 0: none is */
    size_t writes_max;  /* rows that a commit may write; 0: any number */
    unsigned timeout_every; /* every n-th scan of a client's database times out; 0: none */
    unsigned client_scans;  /* for that */
    const char *lost;       /* not NULL: scans of this database fail */
    const char *damaged;    /* not NULL: a scan fails if it finds a key that contains this */
    bool full;              /* the disks are full (invariant A4 of the txlayer) */
    bool only_scans;        /* no further row comes along with a scan */
    struct double_hold {
        char id[40], note[128];
        uint64_t at;       /* 0: the slot is free */
    } holds[DOUBLE_HOLDS]; /* lasting ones, which kept_us respects */
    /* What was asked: */
    uint64_t gets, entity_gets, scans, scanned, mapped, commits_done, aborted;
    uint64_t counted,
        bulk_rows;    /* of scans that only count, which are not `scanned`; of bulk scans */
    size_t limit_max; /* the largest page */
    uint64_t got;     /* keys of gets */
};

void double_init(struct double_store *store);
void double_free(struct double_store *store);
/* "--txlayer=double:0x…" */
const char *double_flag(struct double_store *store, char out[64]);
/* Live rows whose key begins so, now. */
size_t double_count(struct double_store *store, const char *database, struct base_bytes prefix);

#endif
