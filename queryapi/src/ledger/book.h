/* book.h: one transaction on the ledger. The ledger is "usage", a database of the queryservers'
 * own. Clients cannot name it, because their databases have a slash. Each value is a LedgerEntry.
 *
 * | key | fields |
 * |---|---|
 * | A | at_us: storage is charged up to then; number: the ledger's id, or 0 |
 * | D day(8 hex) project | day, accounts: what its databases have used |
 * | the same, 00, be64 id | restored from another ledger (usage.c); only read |
 * | M run(16 hex) | number: of the last report that was entered; kept for 30 days |
 * | S project/database | bytes; at_us: last counted; number: reports of growth since |
 * | T project/instance/cell | bytes of its tables in that cell; at_us: last heard |
 * | W | at_us: a write of some project was last entered |
 *
 * 1. A report and its M row are entered by one commit. So no report counts twice.
 * 2. Each transaction reads and writes row A. So any servers may keep the ledger at once. */
#ifndef QUERYAPI_BOOK_H
#define QUERYAPI_BOOK_H

#include <uthash.h>

#include "request/server.h"
#include "strata/queryapi/v1/ledger.strata.h"

#define QRY_METER(Type) Strata__Chassis__V1__##Type
#define QRY_METER_NEW(arena, Type, lower) \
    CH_MESSAGE(arena, Strata__Chassis__V1__##Type, strata__chassis__v1__##lower)
typedef Strata__Queryapi__V1__LedgerEntry qry_ledger_entry;

#define QRY_MINUTE_US ((int64_t)60 * 1000000)
#define QRY_DAY_US (24 * 60 * QRY_MINUTE_US)

#define QRY_LEDGER "usage"
#define QRY_LEDGER_HEAD "A"
#define QRY_LEDGER_DAY "D%08x" /* begins the keys of a day */
enum { QRY_LEDGER_KEY_MAX = 512 };

/* These are inline, so that a program with usage.c links nothing of the server. */
static inline struct txn_key qry_ledger_key(struct base_bytes key)
{
    return (struct txn_key){ BASE_BYTES_LIT(QRY_LEDGER), key };
}

static inline struct txn_scan qry_ledger_days(struct base_arena *arena, uint32_t first,
                                              uint32_t last)
{
    return (
        struct txn_scan){ base_bytes_str(base_arena_printf(arena, QRY_LEDGER_DAY, first)),
                          base_bytes_str(base_arena_printf(arena, QRY_LEDGER_DAY "\xff", last)) };
}

static inline struct base_status qry_ledger_decode(struct base_bytes value,
                                                   struct base_arena *arena,
                                                   qry_ledger_entry **entry)
{
    return ch_proto_decode(&strata__queryapi__v1__ledger_entry__descriptor, value, arena,
                           (ProtobufCMessage **)entry);
}

struct qry_book_row {
    const char *key;
    qry_ledger_entry *entry;
    enum { QRY_ROW_READ, QRY_ROW_CHANGED, QRY_ROW_DELETED } state;
    UT_hash_handle hh;
};
struct qry_book {
    struct qry_server *server;
    struct base_arena arena;
    int64_t now_us;
    uint64_t read_at;
    bool frees;                /* it records a deletion, so full disks take it */
    struct qry_book_row *rows; /* that it has read */
    struct base_status status; /* of the first read that failed; then nothing is written */
};

void qry_book_open(struct qry_book *book, struct qry_server *server);
/* Reads all rows that begin so. */
void qry_book_load(struct qry_book *book, const char *prefix) CH_WAITS;
/* A row's entry, to be changed. A new row has an empty one. */
qry_ledger_entry *qry_book_change(struct qry_book *book, const char *fmt, ...) CH_WAITS
    BASE_PRINTF(2, 3);
/* Returns book->status. */
struct base_status qry_book_close(struct qry_book *book) BASE_MUST_CHECK;

/* Runs `fn` on a new book and commits it, again after a conflict. */
typedef void qry_book_fn(struct qry_book *book, void *arg);
struct base_status qry_book_run(struct qry_server *server, qry_book_fn *fn,
                                void *arg) CH_WAITS BASE_MUST_CHECK;
/* Deletes the M rows of processes that have reported nothing for 30 days. */
struct base_status qry_ledger_prune(struct qry_server *server) CH_WAITS BASE_MUST_CHECK;
/* Fills in `days` and `next`. */
struct base_status qry_book_days(
    struct qry_server *server, const Strata__Queryapi__V1__ReadLedgerRequest *request,
    struct base_arena *arena,
    Strata__Queryapi__V1__ReadLedgerReply *reply) CH_WAITS BASE_MUST_CHECK;

/* ---- enter.c ---- */
/* The bytes that each project stores. */
struct qry_sizes {
    bool known;
    struct qry_size *projects;
    struct base_arena arena;
};
double qry_sizes_get(const struct qry_sizes *sizes, struct base_bytes project);
void qry_sizes_free(struct qry_sizes *sizes);
/* Enters the reports that are new, and charges for storage up to now. `taken` has the answers of
 * all tabletservers of the cell, and may have NULLs. Replaces *sizes, unless it fails. */
struct base_status qry_ledger_enter(struct qry_server *server, QRY_METER(TakeReply) *const *taken,
                                    size_t count, struct qry_sizes *sizes) CH_WAITS BASE_MUST_CHECK;

/* ---- recount.c ---- */
/* Gives an S row to the databases that no report has named, such as restored ones. */
struct base_status qry_ledger_discover(struct qry_server *server) CH_WAITS BASE_MUST_CHECK;
/* Corrects the sizes that are due. Call it right after all reports were entered. A database that
 * fails does not stop the others; the first error is returned. */
struct base_status qry_ledger_recount(struct qry_server *server) CH_WAITS BASE_MUST_CHECK;

#endif
