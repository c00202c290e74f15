/* entry.h: the byte formats of a shard's log: its entries, the transactions in them, and the image
 * of a member's state. Pure.
 *
 * A batch of transactions is encoded once. If it is larger than TXN__PIECE_MAX, it is cut over
 * consecutive entries, and all but the last piece carry the flag `more`.
 *
 * Strings are a varint length and bytes.
 * - Entry: u8 version 2, u8 flags (1 more follows, 2 steps, 4 Snappy), le64 term, le64 limit, le64
 *   closed (no later commit is at or below it), zones, then transactions or a piece of them. With
 *   flag 4 that piece is compressed, and needs no other entry to be decompressed (Y7).
 * - Zones: u8 number; for each: name, delegate's address, varint written, u8 flags (1 complete,
 *   2 has missed), varint since, with flag 2 varint missed.
 * - Transaction: le64 timestamp, id, database, varint writes; for each: u8 flags (1 delete),
 *   entity group, key, value unless deleted.
 * - Steps, with flag 2, at the end of the batch: strings, each a `Step` of txlayer.proto; le32
 *   their bytes.
 * - Snapshot: u8 version 2, le64 index, le64 timestamp, le64 limit, zones, then le64 timestamp
 *   and 16 bytes for each id. Version 3 has a string with `Agreed` before the ids. */
#ifndef TXLAYER_ENTRY_H
#define TXLAYER_ENTRY_H

#include "base/bytes.h"

enum {
    TXN__ENTRY_VERSION = 2,
    TXN__IMAGE_VERSION_AGREED = 3,
    TXN__ENTRY_MORE = 1,
    TXN__ENTRY_STEPS = 2,
    TXN__ENTRY_SNAPPY = 4,
    TXN__ENTRY_SNAPPY_LEVEL = 6,
    TXN__ZONES_MAX = 5,
    TXN__ZONE_NAME_MAX = 32,     /* with a NUL */
    TXN__TARGET_MAX = 96,        /* the same */
    TXN__PIECE_MAX = 1000 << 10, /* uncompressed body bytes of one entry; the log takes 1 MiB */
    TXN__ID_BYTES = 16,
};

/* How far a zone is with its part of the work. README.md, zones. */
struct txn__zone {
    char name[TXN__ZONE_NAME_MAX];
    char server[TXN__TARGET_MAX]; /* the member that writes the zone's data table and reads it */
    uint64_t written;             /* the data table has all rows of the entries up to this index */
    /* It has all rows, also those from before it came. Else it neither leads nor reads. */
    bool complete;
    uint64_t since; /* it has the versions at and after this timestamp */
    /* Entries up to this index may have passed it by, because it was too far behind. 0: never. */
    uint64_t missed;
};
struct txn__zones {
    size_t count;
    struct txn__zone at[TXN__ZONES_MAX];
};
/* NULL: there is none of that name. */
struct txn__zone *txn__zone_find(struct txn__zones *zones, const char *name);

struct txn__entry {
    bool more;
    uint64_t term;  /* of the leader that made it */
    uint64_t limit; /* timestamps up to here may have been promised to reads */
    /* No later commit has a timestamp up to here, but for those of spread databases. */
    uint64_t closed;
    const struct txn__zones *zones; /* decoding fills what it points to */
    struct base_bytes body;         /* transactions; an empty one only tells the things above */
    bool steps;                     /* the batch ends with steps */
    /* Encoding compresses `body` if that makes it smaller. Decoding leaves it compressed. */
    bool compressed;
};
void txn__entry_encode(const struct txn__entry *entry, struct base_buf *out);
/* The feature level of an entry. 0: this program does not know its version, or a flag. */
uint32_t txn__entry_level(struct base_bytes bytes);
/* How much larger the entry would be without compression. 0 if it is malformed. */
size_t txn__entry_saved_bytes(struct base_bytes bytes);
/* `body` borrows from `bytes`. DATA_LOSS says what is wrong. */
struct base_status txn__entry_decode(struct base_bytes bytes, struct txn__entry *entry,
                                     struct txn__zones *zones) BASE_MUST_CHECK;

/* The pieces of a batch whose last has not come. All zeros: there are none. */
struct txn__pieces {
    uint64_t term, first;
    struct base_buf body;
};
/* An entry, and the batch that it ends unless `entry.more`. */
struct txn__taken {
    struct txn__entry entry;
    struct txn__zones zones;
    uint64_t first;                 /* the index of the batch's first entry */
    struct base_buf commits, steps; /* given; they have no memory if there is no batch */
};
/* Takes the log's next entry (L2). Members and recovery both read the log by this function. */
struct base_status txn__entry_take(struct txn__pieces *pieces, uint64_t index,
                                   struct base_bytes bytes,
                                   struct txn__taken *taken) BASE_MUST_CHECK;
void txn__pieces_drop(struct txn__pieces *pieces);

/* A transaction as the log keeps it: its writes, not its reads. */
struct txn__logged_write {
    bool is_delete;
    struct base_bytes group, key, value;
};
struct txn__logged {
    struct base_bytes id, database;
    uint64_t timestamp;
    struct txn__logged_write *writes;
    size_t write_count;
    size_t bytes; /* of its encoding; set by decoding */
};
/* Append one transaction to a batch's body: all of it, or its head and then each write. */
void txn__logged_encode(const struct txn__logged *txn, struct base_buf *body);
void txn__logged_begin(const struct txn__logged *txn, struct base_buf *body);
void txn__logged_write(const struct txn__logged_write *write, struct base_buf *body);
/* Sets the timestamp of an encoded transaction. */
void txn__logged_stamp(uint8_t *encoded, uint64_t timestamp);
/* Decodes exactly one transaction, like txn__body_decode. */
bool txn__logged_decode(struct base_bytes bytes, struct base_arena *arena,
                        struct txn__logged *txn) BASE_MUST_CHECK;
/* So many of its first writes have strictly ascending keys. */
size_t txn__logged_ascending(const struct txn__logged *txn);
/* Decodes all transactions of a body. Arrays are in `arena`, bytes are borrowed from `body`. */
struct base_status txn__body_decode(struct base_bytes body, struct base_arena *arena,
                                    struct txn__logged **txns, size_t *count) BASE_MUST_CHECK;

/* Appends the steps of attempts (spread/agreed.h) to a batch's body, and takes them off again. They
 * stay in the body's memory. */
void txn__body_add_steps(struct base_buf *body, struct base_bytes steps);
bool txn__body_take_steps(struct base_buf *body, struct base_bytes *steps) BASE_MUST_CHECK;

/* Passes over the first transaction of a body. False: it does not decode. */
bool txn__body_skip(struct base_bytes *body, uint64_t *timestamp,
                    struct base_bytes *id) BASE_MUST_CHECK;

/* What a member must know of the entries up to `index`, whose rows are all in the data table. */
struct txn__image {
    uint64_t index;
    uint64_t timestamp; /* of the last commit up to index */
    uint64_t limit;     /* the greatest one up to index, or a greater one */
    const struct txn__zones *zones;
    struct base_bytes agreed; /* spread/agreed.h; empty: the log never had a step */
    struct base_bytes ids;    /* of past commits: le64 timestamp and id, oldest first */
};
enum { TXN__ID_RECORD = 8 + TXN__ID_BYTES };
/* Appends the head; the caller appends the ids. */
void txn__image_encode(const struct txn__image *image, struct base_buf *out);
struct base_status txn__image_decode(struct base_bytes bytes, struct txn__image *image,
                                     struct txn__zones *zones) BASE_MUST_CHECK;

#endif
