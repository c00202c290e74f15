/* segment.h: how a member's log lies on disk, and how a torn end is told from damage. The parts
 * are sectors, batches, records, and the head of a segment. These are pure functions over
 * bytes. store_local*.c do the I/O. segment.c has the invariants.
 *
 * A segment is a run of 512-byte sectors: a head, batches, then zeros. Integers are
 * little-endian, varints are base-128, and checksums are CRC-32C.
 * - Sector: 0-3 checksum of the rest; 4-7 number in its batch (FFFFFFFF in a head); 8-15 the
 *   batch's sequence number; 16-510 data, padded with zeros; 511 the end mark 5A.
 * - Head: "STRATSG1", then as u64: segment number, size, member id, term, vote, last index, and
 *   the index and term of the newest snapshot record. It has the sequence number of the first
 *   batch.
 * - Batch: bytes of records u32, their number u32, the records, each after its type u8.
 * - Record 1, entry: kind u8 (0 command, 1 no-op, 2 configuration); index, term and length as
 *   varints; data.
 * - Record 2, vote: term varint, vote u64.
 * - Record 3, snapshot: index and term as varints (store_local_snapshot.c, invariant 5). */
#ifndef CON_SEGMENT_H
#define CON_SEGMENT_H

#include "consensus/entry.h"

enum {
    CON_SECTOR = 512,                                   /* what a disk writes in one piece */
    CON_SECTOR_HEAD = 16,                               /* crc, number in the batch, sequence */
    CON_SECTOR_DATA = CON_SECTOR - CON_SECTOR_HEAD - 1, /* the last byte is the end mark */
    CON_BATCH_HEAD = 8,                                 /* bytes of the records, their number */
    CON_RECORDS_BYTES_MAX = 3 << 19,                    /* in one batch */
    CON_SEGMENT_BYTES_MIN = 64 << 10,
    CON_SEGMENT_BYTES_MAX = 4 << 20,
};

/* ---- records ---- */
enum con_record_kind {
    CON_RECORD_ENTRY = 1,    /* replaces all entries from its index on */
    CON_RECORD_VOTE = 2,     /* replaces the vote before */
    CON_RECORD_SNAPSHOT = 3, /* this snapshot replaced all entries before this record */
};
struct con_record {
    enum con_record_kind kind;
    struct con_entry entry;     /* ENTRY */
    uint64_t term, vote, index; /* VOTE: term, vote. SNAPSHOT: index, term */
};
enum { CON_RECORD_HEAD_MAX = 2 + 3 * 10 }; /* of an entry, before its data */
void con__record_put(struct base_buf *out, const struct con_record *record);
/* Takes the next record off `in`. The entry's data is borrowed from there. False: no record
 * begins there, and `in` is unchanged. */
bool con__record_take(struct base_bytes *in, struct con_record *record) BASE_MUST_CHECK;

/* ---- batches ---- */
struct con_batch {
    uint64_t sequence; /* of all batches of the log, from 1, without gaps */
    uint32_t record_count;
    struct base_bytes records;
};
/* Bytes on disk, in whole sectors, of a batch with so many bytes of records. */
size_t con__batch_bytes(size_t records_len);
/* Appends the batch's sectors. */
void con__batch_put(const struct con_batch *batch, struct base_buf *out);

enum con_scan {
    CON_SCAN_WHOLE,   /* a whole batch, or head */
    CON_SCAN_END,     /* nothing was ever written from here on */
    CON_SCAN_TORN,    /* pieces of a last batch that was never acknowledged */
    CON_SCAN_CORRUPT, /* damage to something that was, or may have been, acknowledged */
};
/* Reads the batch with this sequence at the beginning of `rest`, which is the rest of a
 * segment.
 * - WHOLE: *batch is filled. Its records lie in `payload`, which is cleared first. *len is its
 *   size on disk.
 * - TORN: *len bytes from here on must be zeroed.
 * - CORRUPT: *len is the offset of the damage, *why describes it. */
enum con_scan con__batch_take(struct base_bytes rest, uint64_t sequence, struct base_buf *payload,
                              struct con_batch *batch, size_t *len, const char **why);
/* After damage at the beginning of `rest`: the offset of the next batch that begins with a whole
 * sector, and its sequence. rest.len: there is none. It is 0 only for another sequence. */
size_t con__batch_find(struct base_bytes rest, uint64_t *sequence);
/* For a recovery: base_crc32c_correct of bytes that begin with the checksum of their rest. */
bool con__byte_correct(uint8_t *bytes, size_t len, uint32_t seed);
/* Corrects the sectors that have one wrong byte. Returns the offset of the first
 * such sector; `len`: there is none. */
size_t con__sectors_correct(uint8_t *segment, size_t len);

/* ---- segments ---- */
/* A segment's first sector. It repeats what a reader must know when the older segments are
 * gone. */
struct con_segment_head {
    uint64_t number, size, member;
    uint64_t sequence;   /* of its first batch */
    uint64_t term, vote; /* as they were when the segment was begun */
    uint64_t last;       /* index of the log's last entry at that time */
    /* Of the newest SNAPSHOT record before this segment. 0: none. */
    uint64_t cleared_index, cleared_term;
};
void con__segment_head_put(const struct con_segment_head *head, uint8_t sector[CON_SECTOR]);
bool con__segment_head_take(const uint8_t sector[CON_SECTOR],
                            struct con_segment_head *head) BASE_MUST_CHECK;
/* Reads the first sector of a whole segment. END: the segment is a spare, not used yet. WHOLE,
 * TORN and CORRUPT as above. `sequence` is the next one of the log. It is 0 for the log's first
 * segment, where it is not known yet. That segment's head is always whole. */
enum con_scan con__segment_scan(struct base_bytes segment, uint64_t sequence,
                                struct con_segment_head *head, size_t *len, const char **why);

#endif
