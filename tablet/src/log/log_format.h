/* log_format.h: the format of commit logs and redo files.
 *
 * A segment is a series of frames. A batch of records (one group commit) is one frame, or several
 * if it is large:
 * | magic u32 | crc32c of all that follows u32 | offset of the frame in its file u64 | batch u64 |
 * | payload length u32 | piece u16 | pieces u16 | zero u32 | kind u8 | payload |  (little-endian)
 *   kind 1: a piece of the batch
 *   kind 2: ended the oldest logs. Readers skip it, so it must never get another meaning.
 *   kind 3: a piece of the batch, compressed alone by Snappy
 * A batch's pieces, joined, are records, each with its varint length before it:
 * | tablet u64 | first number u64 | kind u8 | body |
 *   kind 1: entries (mutation.h: tab_edit), numbered from the first number on
 *   kind 2: a deleted range of rows: start, end (length-prefixed)
 *   kind 3: empty: the tablet's records up to this number are in its files. Recovery reads the
 *           newest segment first, and skips the records that such a note covers.
 *   kind 4: the TabletMeta of the root tablet, alone in a file below TAB_ROOT_PREFIX
 *
 * A frame or record of another kind is FAILED_PRECONDITION, also in a recovery. Its checksum is
 * right, so it is no damage, and to skip it would lose writes that a newer binary can read.
 *
 * A frame names its own offset. So after a torn append, which was repeated further on, a reader can
 * search for the next frame, and it never takes copies of log bytes inside a value for one. A
 * record that is there twice is harmless: its number says whether it was applied. No function here
 * waits, except those that read files. */
#ifndef TAB_LOG_FORMAT_H
#define TAB_LOG_FORMAT_H

#include "base/codec.h"
#include "blockstore/blockstore.h"

enum { TAB_FRAME_RECORDS = 1, TAB_FRAME_END = 2, TAB_FRAME_SNAPPY = 3 };
enum { TAB_RECORD_ENTRIES = 1, TAB_RECORD_RANGE = 2, TAB_RECORD_FLUSHED = 3, TAB_RECORD_ROOT = 4 };
#define TAB_ROOT_PREFIX "/tablet/root/"
enum { TAB_FRAME_FIRST_BYTE = 'T' }; /* of the magic */
enum { TAB_FRAME_HEADER = 37, TAB_FRAME_PAYLOAD_MAX = 4 << 20 /* also uncompressed */ };

/* Appends the frames of one batch to `out`, as they will stand at `offset` of the file, and returns
 * their size. Each frame is compressed if that makes it smaller. */
size_t tab_frames_put(struct base_buf *out, uint64_t offset, uint64_t batch,
                      struct base_bytes payload);
/* The size of the frames of a payload without compression. They are never larger. */
size_t tab_frames_size(size_t payload_len);

struct tab_record {
    uint64_t tablet, seq;
    uint8_t kind;
    struct base_bytes body;
};
void tab_record_put(struct base_buf *payload, const struct tab_record *record);
bool tab_record_parse(struct base_bytes bytes, struct tab_record *record);

/* What stands at the start of `bytes`, which are at `offset` of the file. */
enum tab_frame_found {
    TAB_FRAME_GOOD,
    TAB_FRAME_SHORT /* more bytes are needed to tell */,
    TAB_FRAME_NONE
};
struct tab_frame {
    uint64_t batch;
    uint16_t piece, pieces;
    uint8_t kind;
    struct base_bytes payload;
    size_t size;
};
enum tab_frame_found tab_frame_parse(struct base_bytes bytes, uint64_t offset,
                                     struct tab_frame *frame);

/* Reads a sealed segment and calls `record` for each record. The callback may wait. */
typedef struct base_status tab_record_fn(void *self, const struct tab_record *record);
struct base_status tab_log_read(struct ch_env *env, struct blk_client *blk, const char *path,
                                ch_time deadline, tab_record_fn *record,
                                void *self) CH_WAITS BASE_MUST_CHECK;
/* The same for a recovery: it goes on behind bytes that fail the blockstore's checksums. */
struct base_status tab_log_salvage(struct blk_client *blk, const char *path, ch_time deadline,
                                   tab_record_fn *record, void *self) CH_WAITS BASE_MUST_CHECK;

/* A dead server's log is sorted by tablet into one redo file. It consists of frames too, each with
 * records of one tablet. The tablet's METADATA row says where its frames are:
 *     PATH#OFFSET+LENGTH,OFFSET+LENGTH...
 * A path alone names a file that belongs to the tablet. */
struct base_bytes tab_redo_path(struct base_bytes redo);
/* Whether the file belongs to the tablet, which then deletes it. The master deletes shared ones. */
bool tab_redo_own(struct base_bytes redo);
struct base_status tab_redo_read(struct ch_env *env, struct blk_client *blk, struct base_bytes redo,
                                 ch_time deadline, tab_record_fn *record,
                                 void *self) CH_WAITS BASE_MUST_CHECK;

#endif
