/* message.h: limits of one message to a leader. The client keeps to them; the server refuses
 * more. */
#ifndef TXLAYER_MESSAGE_H
#define TXLAYER_MESSAGE_H

enum {
    TXN__MESSAGE_OPS_MAX = 1000,
    TXN__MESSAGE_SCANS_MAX = 16,
    TXN__MESSAGE_KEYS_MAX = 10000,        /* of all gets in it */
    TXN__MESSAGE_KEY_BYTES_MAX = 8 << 20, /* of these keys; a client asks for the others later */
    TXN__BULK_KEYS_MIN = 256, /* a get of so many keys is taken for a part of a long walk */
};

/* Below this name of a zone lie the holds on old versions: locks whose value is a timestamp. */
#define TXN__HOLDS "/%s/locks/txlayer/held"
#define TXN__LASTING "/lasting/" /* behind it: holds that count without a lock */
enum {
    TXN__HOLD_PATH_MAX = 160,
    TXN__HOLD_BEGIN_S = 30, /* a hold's timestamp is at most so old when it appears in the names */
};

/* The row in which a database has its own retention: le32 seconds. */
#define TXN__RETENTION_KEY BASE_BYTES_LIT("\0retention")

/* The row with a database's generation: be64 id, u8 deleted. Without it the generation is 0. The
 * keys of any other begin with the byte 01 and its id, which TXN_KEY_MAX does not count. */
#define TXN__GENERATION_KEY BASE_BYTES_LIT("\0generation")
enum { TXN__PREFIX_BYTES = 9 };
#define TXN__KEY_LEN(key)                                                                \
    ((key).len > TXN__PREFIX_BYTES && (key).data[0] == 1 ? (key).len - TXN__PREFIX_BYTES \
                                                         : (key).len)

#endif
