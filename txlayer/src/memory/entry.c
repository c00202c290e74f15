/* entry.c: see entry.h. */
#include "entry.h"

#include "base/codec.h"
#include "base/snappy.h"

enum { WRITE_DELETE = 1 };

/* ---- zones ---- */

struct txn__zone *txn__zone_find(struct txn__zones *zones, const char *name)
{
    for (size_t i = 0; i < zones->count; i++)
        if (strcmp(zones->at[i].name, name) == 0)
            return &zones->at[i];
    return NULL;
}

enum { ZONE_COMPLETE = 1, ZONE_MISSED = 2 };

static void put_zones(const struct txn__zones *zones, struct base_buf *out)
{
    base_buf_put_u8(out, (uint8_t)zones->count);
    for (size_t i = 0; i < zones->count; i++) {
        const struct txn__zone *zone = &zones->at[i];
        base_buf_put_lenbytes(out, base_bytes_str(zone->name));
        base_buf_put_lenbytes(out, base_bytes_str(zone->server));
        base_buf_put_varint(out, zone->written);
        base_buf_put_u8(out,
                        (zone->complete ? ZONE_COMPLETE : 0) | (zone->missed ? ZONE_MISSED : 0));
        base_buf_put_varint(out, zone->since);
        if (zone->missed)
            base_buf_put_varint(out, zone->missed);
    }
}

static bool take_text(struct base_bytes *in, char *text, size_t size)
{
    struct base_bytes bytes;
    if (!base_take_lenbytes(in, &bytes) || bytes.len >= size)
        return false;
    memcpy(text, bytes.data, bytes.len);
    text[bytes.len] = 0;
    return true;
}

static bool take_zones(struct base_bytes *in, struct txn__zones *zones)
{
    struct base_bytes byte;
    *zones = (struct txn__zones){ 0 };
    if (!base_take_bytes(in, 1, &byte) || byte.data[0] > TXN__ZONES_MAX)
        return false;
    for (zones->count = 0; zones->count < byte.data[0]; zones->count++) {
        struct txn__zone *zone = &zones->at[zones->count];
        struct base_bytes flags;
        if (!take_text(in, zone->name, sizeof(zone->name)) ||
            !take_text(in, zone->server, sizeof(zone->server)) ||
            !base_take_varint(in, &zone->written) || !base_take_bytes(in, 1, &flags) ||
            !base_take_varint(in, &zone->since) ||
            (flags.data[0] & ZONE_MISSED && !base_take_varint(in, &zone->missed)))
            return false;
        zone->complete = flags.data[0] & ZONE_COMPLETE;
    }
    return true;
}

/* ---- entries ---- */

void txn__entry_encode(const struct txn__entry *entry, struct base_buf *out)
{
    base_buf_put_u8(out, TXN__ENTRY_VERSION);
    size_t flags_at = out->len;
    base_buf_put_u8(out,
                    (entry->more ? TXN__ENTRY_MORE : 0) | (entry->steps ? TXN__ENTRY_STEPS : 0));
    base_buf_put_le64(out, entry->term);
    base_buf_put_le64(out, entry->limit);
    base_buf_put_le64(out, entry->closed);
    put_zones(entry->zones, out);
    if (entry->compressed && base_snappy_put_if_smaller(out, entry->body))
        out->data[flags_at] |= TXN__ENTRY_SNAPPY;
    else
        base_buf_put_bytes(out, entry->body);
}

static struct base_status malformed(const char *what, struct base_bytes bytes)
{
    if (bytes.len && bytes.data[0] != TXN__ENTRY_VERSION)
        return base_status_make(BASE_DATA_LOSS, "%s of version %u: this program knows %u", what,
                                bytes.data[0], TXN__ENTRY_VERSION);
    return base_status_make(BASE_DATA_LOSS, "%s of %zu bytes does not decode", what, bytes.len);
}

uint32_t txn__entry_level(struct base_bytes bytes)
{
    if (bytes.len < 2 || bytes.data[0] != TXN__ENTRY_VERSION ||
        bytes.data[1] & ~(TXN__ENTRY_MORE | TXN__ENTRY_STEPS | TXN__ENTRY_SNAPPY))
        return 0;
    if (bytes.data[1] & TXN__ENTRY_SNAPPY)
        return TXN__ENTRY_SNAPPY_LEVEL;
    return bytes.data[1] & TXN__ENTRY_STEPS ? 2 : 1;
}

struct base_status txn__entry_decode(struct base_bytes bytes, struct txn__entry *entry,
                                     struct txn__zones *zones)
{
    struct base_bytes in = bytes, head;
    if (!txn__entry_level(bytes) || !base_take_bytes(&in, 2, &head) ||
        !base_take_le64(&in, &entry->term) || !base_take_le64(&in, &entry->limit) ||
        !base_take_le64(&in, &entry->closed) || !take_zones(&in, zones))
        return malformed("log entry", bytes);
    entry->more = head.data[1] & TXN__ENTRY_MORE;
    entry->steps = head.data[1] & TXN__ENTRY_STEPS;
    entry->compressed = head.data[1] & TXN__ENTRY_SNAPPY;
    entry->zones = zones;
    entry->body = in;
    return BASE_STATUS_OK;
}

size_t txn__entry_saved_bytes(struct base_bytes bytes)
{
    struct txn__entry entry = { 0 };
    struct txn__zones zones;
    if (base_status_drop(txn__entry_decode(bytes, &entry, &zones)) != BASE_OK || !entry.compressed)
        return 0;
    size_t size = base_snappy_size(entry.body);
    return size > entry.body.len && size <= TXN__PIECE_MAX ? size - entry.body.len : 0;
}

void txn__pieces_drop(struct txn__pieces *pieces)
{
    base_buf_free(&pieces->body);
    *pieces = (struct txn__pieces){ 0 };
}

struct base_status txn__entry_take(struct txn__pieces *pieces, uint64_t index,
                                   struct base_bytes bytes, struct txn__taken *taken)
{
    struct txn__entry *entry = &taken->entry;
    struct base_bytes steps;
    taken->commits = taken->steps = (struct base_buf){ 0 };
    BASE_TRY(txn__entry_decode(bytes, entry, &taken->zones));
    if (pieces->term != entry->term) /* its leader ended before the last piece */
        txn__pieces_drop(pieces);
    pieces->term = entry->term;
    taken->first = pieces->first = pieces->first ? pieces->first : index;
    if (!entry->compressed) {
        base_buf_put_bytes(&pieces->body, entry->body);
    } else if (!base_snappy_put_expanded(&pieces->body, entry->body, TXN__PIECE_MAX)) {
        txn__pieces_drop(pieces);
        return malformed("compressed log entry", bytes);
    }
    if (entry->more)
        return BASE_STATUS_OK;
    struct base_buf body = pieces->body;
    *pieces = (struct txn__pieces){ 0 };
    if (!entry->steps) {
        taken->commits = body;
        return BASE_STATUS_OK;
    }
    bool has_steps = txn__body_take_steps(&body, &steps);
    if (has_steps) { /* the commits are kept for long, so they get memory of their own size */
        base_buf_put_bytes(&taken->commits, base_buf_bytes(&body));
        base_buf_put_bytes(&taken->steps, steps);
    }
    base_buf_free(&body);
    return has_steps ? BASE_STATUS_OK : base_status_make(BASE_DATA_LOSS, "a batch lacks its steps");
}

void txn__logged_begin(const struct txn__logged *txn, struct base_buf *body)
{
    base_buf_put_le64(body, txn->timestamp);
    base_buf_put_lenbytes(body, txn->id);
    base_buf_put_lenbytes(body, txn->database);
    base_buf_put_varint(body, txn->write_count);
}

void txn__logged_write(const struct txn__logged_write *write, struct base_buf *body)
{
    base_buf_put_u8(body, write->is_delete ? WRITE_DELETE : 0);
    base_buf_put_lenbytes(body, write->group);
    base_buf_put_lenbytes(body, write->key);
    if (!write->is_delete)
        base_buf_put_lenbytes(body, write->value);
}

void txn__logged_encode(const struct txn__logged *txn, struct base_buf *body)
{
    txn__logged_begin(txn, body);
    for (size_t i = 0; i < txn->write_count; i++)
        txn__logged_write(&txn->writes[i], body);
}

void txn__logged_stamp(uint8_t *encoded, uint64_t timestamp)
{
    base_put_le64(encoded, timestamp);
}

static bool take_write(struct base_bytes *in, struct txn__logged_write *write)
{
    struct base_bytes flags;
    if (!base_take_bytes(in, 1, &flags) || flags.data[0] > WRITE_DELETE)
        return false;
    write->is_delete = flags.data[0] & WRITE_DELETE;
    return base_take_lenbytes(in, &write->group) && base_take_lenbytes(in, &write->key) &&
           (write->is_delete || base_take_lenbytes(in, &write->value));
}

static bool take_logged(struct base_bytes *in, struct base_arena *arena, struct txn__logged *txn)
{
    size_t before = in->len;
    uint64_t writes;
    if (!base_take_le64(in, &txn->timestamp) || !base_take_lenbytes(in, &txn->id) ||
        !base_take_lenbytes(in, &txn->database) || !base_take_varint(in, &writes) ||
        writes > in->len / 3 + 1) /* a write is 3 bytes or more */
        return false;
    txn->write_count = (size_t)writes;
    txn->writes = BASE_NEW_ARRAY(arena, struct txn__logged_write, txn->write_count);
    for (size_t i = 0; i < txn->write_count; i++)
        if (!take_write(in, &txn->writes[i]))
            return false;
    txn->bytes = before - in->len;
    return true;
}

bool txn__logged_decode(struct base_bytes bytes, struct base_arena *arena, struct txn__logged *txn)
{
    return take_logged(&bytes, arena, txn) && bytes.len == 0;
}

size_t txn__logged_ascending(const struct txn__logged *txn)
{
    for (size_t i = 1; i < txn->write_count; i++)
        if (base_bytes_cmp(txn->writes[i - 1].key, txn->writes[i].key) >= 0)
            return i;
    return txn->write_count;
}

struct base_status txn__body_decode(struct base_bytes body, struct base_arena *arena,
                                    struct txn__logged **txns, size_t *count)
{
    size_t n = 0, whole = body.len;
    struct txn__logged *all = NULL;
    while (body.len) {
        BASE_GROW(arena, all, n);
        if (!take_logged(&body, arena, &all[n]))
            return base_status_make(
                BASE_DATA_LOSS, "batch of %zu bytes: transaction %zu, at byte %zu, does not decode",
                whole, n, whole - body.len);
        n++;
    }
    *txns = all;
    *count = n;
    return BASE_STATUS_OK;
}

void txn__body_add_steps(struct base_buf *body, struct base_bytes steps)
{
    base_buf_put_bytes(body, steps);
    base_buf_put_le32(body, (uint32_t)steps.len);
}

bool txn__body_take_steps(struct base_buf *body, struct base_bytes *steps)
{
    size_t len = body->len < 4 ? 0 : base_get_le32(body->data + body->len - 4);
    if (len + 4 > body->len)
        return false;
    body->len -= len + 4;
    *steps = base_bytes(body->data + body->len, len);
    return true;
}

bool txn__body_skip(struct base_bytes *body, uint64_t *timestamp, struct base_bytes *id)
{
    struct base_bytes database;
    uint64_t writes;
    if (!base_take_le64(body, timestamp) || !base_take_lenbytes(body, id) ||
        !base_take_lenbytes(body, &database) || !base_take_varint(body, &writes))
        return false;
    for (; writes > 0; writes--) {
        struct txn__logged_write write;
        if (!take_write(body, &write))
            return false;
    }
    return true;
}

void txn__image_encode(const struct txn__image *image, struct base_buf *out)
{
    base_buf_put_u8(out, image->agreed.len ? TXN__IMAGE_VERSION_AGREED : TXN__ENTRY_VERSION);
    base_buf_put_le64(out, image->index);
    base_buf_put_le64(out, image->timestamp);
    base_buf_put_le64(out, image->limit);
    put_zones(image->zones, out);
    if (image->agreed.len)
        base_buf_put_lenbytes(out, image->agreed);
}

struct base_status txn__image_decode(struct base_bytes bytes, struct txn__image *image,
                                     struct txn__zones *zones)
{
    struct base_bytes in = bytes, head;
    bool agreed = in.len && in.data[0] == TXN__IMAGE_VERSION_AGREED;
    image->agreed = BASE_BYTES_EMPTY;
    if (!base_take_bytes(&in, 1, &head) || (head.data[0] != TXN__ENTRY_VERSION && !agreed) ||
        !base_take_le64(&in, &image->index) || !base_take_le64(&in, &image->timestamp) ||
        !base_take_le64(&in, &image->limit) || !take_zones(&in, zones) ||
        (agreed && !base_take_lenbytes(&in, &image->agreed)) || in.len % TXN__ID_RECORD)
        return malformed("a shard's snapshot", bytes);
    image->zones = zones;
    image->ids = in;
    return BASE_STATUS_OK;
}
