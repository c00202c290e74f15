/* block.c: see block.h. */
#include "block.h"

#include <stdlib.h>

#include "base/correct.h"
#include "base/search.h"
#include "base/snappy.h"

enum { PLAIN, SNAPPY, CORRECTED_BYTES_MAX = 64 << 10 };
static const uint32_t CRC_MASK = 0xa282ead8;
static const uint64_t FOOTER_MAGIC = 0xdb4775248b80fb57;

/* ---- stored blocks ---- */

static uint32_t crc_of(struct base_bytes stored)
{
    uint32_t rotated = base_get_le32(stored.data + stored.len - 4) - CRC_MASK;
    return rotated << 15 | rotated >> 17;
}

bool tab_block_is_whole(struct base_bytes stored)
{
    return base_crc32c(0, stored.data, stored.len - 4) == crc_of(stored) &&
           (stored.data[stored.len - TAB_BLOCK_TRAILER] == PLAIN ||
            tab_block_unpacked_size(stored));
}

void tab_block_correct(uint8_t *stored, size_t len)
{
    uint32_t crc = crc_of(base_bytes(stored, len));
    if (len <= CORRECTED_BYTES_MAX)
        base_crc32c_correct(0, stored, len - 4, &crc);
}

size_t tab_block_unpacked_size(struct base_bytes stored)
{
    size_t len = stored.len - TAB_BLOCK_TRAILER;
    size_t size = stored.data[len] == SNAPPY ? base_snappy_size(base_bytes(stored.data, len)) : 0;
    return size == SIZE_MAX ? 0 : size;
}

bool tab_block_unpack(struct base_bytes stored, uint8_t *out)
{
    return tab_block_unpacked_size(stored) &&
           base_snappy_expand(base_bytes(stored.data, stored.len - TAB_BLOCK_TRAILER), out);
}

/* ---- entries ---- */

enum { DECODED_MAX = 17 /* a restart interval, and one more */, DECODED_KEY_BYTES = 4096 };

/* Consecutive entries that the last backward search has decoded. A key can be decoded only from its
 * restart on, so without them each step of a backward scan would begin there. */
struct tab_decoded {
    size_t count, key_bytes;
    size_t at; /* where the last search among them ended */
    struct {
        struct base_bytes key, value;
    } entries[DECODED_MAX];
    uint8_t keys[DECODED_KEY_BYTES];
};

void tab_entries_free(struct tab_entries *at)
{
    base_buf_free(&at->key);
    free(at->decoded);
    at->decoded = NULL;
}

void tab_entries_open(struct tab_entries *at, struct base_bytes contents)
{
    size_t restarts = contents.len < 4 ? 0 : base_get_le32(contents.data + contents.len - 4);
    at->malformed = restarts == 0 || restarts >= contents.len / 4 ||
                    base_get_le32(contents.data + contents.len - 4 * (restarts + 1)) != 0;
    at->data = contents.data;
    at->restarts = at->malformed ? 1 : restarts;
    at->end = at->malformed ? 0 : contents.len - 4 * (restarts + 1);
    at->next = at->key.len = 0;
    if (at->decoded)
        at->decoded->count = 0;
}

/* The entry at `offset`: lens[] gets its three numbers. Returns its key bytes; NULL: malformed. */
static inline const uint8_t *decode(struct tab_entries *at, size_t offset, size_t lens[3])
{
    for (int i = 0; i < 3; i++) {
        uint8_t byte = 0x80;
        lens[i] = 0;
        for (int shift = 0; byte & 0x80; shift += 7) {
            if (offset >= at->end || shift > 28)
                return NULL;
            byte = at->data[offset++];
            lens[i] |= (size_t)(byte & 0x7f) << shift;
        }
    }
    return lens[1] + lens[2] <= at->end - offset ? at->data + offset : NULL;
}

bool tab_entries_next(struct tab_entries *at)
{
    size_t lens[3];
    if (tab_entries_next_short(at))
        return true;
    if (at->next == at->end || at->malformed)
        return false;
    const uint8_t *bytes = decode(at, at->next, lens);
    at->malformed = !bytes || lens[0] > at->key.len;
    if (at->malformed)
        return false;
    if (lens[0] + lens[1] + TAB_SHORT_KEY > at->key.cap)
        base_buf_reserve(&at->key, lens[1] + TAB_SHORT_KEY);
    at->shared = lens[0];
    at->key.len = lens[0] + lens[1];
    at->value = base_bytes(bytes + lens[1], lens[2]);
    at->next = (size_t)(at->value.data - at->data) + lens[2];
    memcpy(at->key.data + lens[0], bytes, lens[1]);
    return true;
}

static size_t restart_offset(const struct tab_entries *at, size_t restart)
{
    return restart ? base_get_le32(at->data + at->end + 4 * restart) : 0;
}

static bool restart_is_before(struct tab_entries *at, size_t restart, const struct base_bytes *key)
{
    size_t lens[3];
    const uint8_t *bytes = decode(at, restart_offset(at, restart), lens);
    at->malformed |= !bytes || lens[0];
    return bytes && (!key || base_bytes_cmp(base_bytes(bytes, lens[1]), *key) < 0);
}

/* Goes to just before the last restart that is less than *key, or else the first. */
static void restart_before(struct tab_entries *at, const struct base_bytes *key)
{
    size_t restart = BASE_SEARCH(i, at->restarts - 1, restart_is_before(at, i + 1, key));
    at->next = restart_offset(at, restart);
    at->key.len = 0;
}

/* Adds the current entry. If it does not fit, the earlier ones are dropped. */
static void keep_decoded(struct tab_entries *at)
{
    struct tab_decoded *d = at->decoded;
    if (d->count == DECODED_MAX || d->key_bytes + at->key.len > DECODED_KEY_BYTES)
        d->count = d->key_bytes = 0;
    if (at->key.len > DECODED_KEY_BYTES)
        return;
    d->at = d->count++;
    memcpy(d->keys + d->key_bytes, at->key.data, at->key.len);
    d->entries[d->at].key = base_bytes(d->keys + d->key_bytes, at->key.len);
    d->entries[d->at].value = at->value;
    d->key_bytes += at->key.len;
}

/* Goes to the first entry >= key, or to the one `before` it. False: not both are decoded. */
static bool seek_decoded(struct tab_entries *at, struct base_bytes key, bool before)
{
    struct tab_decoded *d = at->decoded;
    if (!d || d->count == 0 || at->malformed)
        return false;
    size_t i = d->at;
    while (i > 0 && base_bytes_cmp(d->entries[i - 1].key, key) >= 0)
        i--;
    while (i >= d->at && i < d->count && base_bytes_cmp(d->entries[i].key, key) < 0)
        i++;
    if (i == 0 || i == d->count)
        return false;
    d->at = i;
    base_buf_set(&at->key, d->entries[i - before].key);
    at->value = d->entries[i - before].value;
    at->next = (size_t)(at->value.data - at->data) + at->value.len;
    return true;
}

bool tab_entries_seek(struct tab_entries *at, struct base_bytes key)
{
    if (seek_decoded(at, key, false))
        return true;
    restart_before(at, &key);
    while (tab_entries_next(at))
        if (base_bytes_cmp(base_buf_bytes(&at->key), key) >= 0)
            return true;
    return false;
}

bool tab_entries_seek_before(struct tab_entries *at, const struct base_bytes *key)
{
    if (key && seek_decoded(at, *key, true))
        return true;
    if (!at->decoded)
        at->decoded = base_malloc(sizeof(*at->decoded));
    at->decoded->count = at->decoded->key_bytes = 0;
    restart_before(at, key);
    size_t restart = at->next, steps = 0;
    for (; tab_entries_next(at); steps++) {
        keep_decoded(at);
        if (key && base_bytes_cmp(base_buf_bytes(&at->key), *key) >= 0)
            break;
    }
    if (key && seek_decoded(at, *key, true))
        return true;
    at->next = restart;
    for (size_t i = 0; i < steps; i++)
        tab_entries_next(at);
    return steps > 0 && !at->malformed;
}

/* ---- the index ---- */

static bool take_handle(struct base_bytes *in, uint64_t table_length, struct tab_handle *handle)
{
    uint64_t offset, len;
    if (!base_take_varint(in, &offset) || !base_take_varint(in, &len) || len > INT32_MAX)
        return false;
    *handle = (struct tab_handle){ offset, (uint32_t)len + TAB_BLOCK_TRAILER };
    return offset <= table_length && handle->len <= table_length - offset;
}

bool tab_footer_parse(const uint8_t footer[TAB_FOOTER_BYTES], uint64_t table_length,
                      struct tab_handle *index)
{
    struct base_bytes in = base_bytes(footer, TAB_FOOTER_BYTES - 8);
    uint64_t unused[2];
    return base_get_le64(footer + in.len) == FOOTER_MAGIC && base_take_varint(&in, &unused[0]) &&
           base_take_varint(&in, &unused[1]) && take_handle(&in, table_length, index);
}

struct tab_index *tab_index_parse(struct base_bytes contents, uint64_t table_length)
{
    struct tab_entries at = { 0 };
    size_t count = 0, key_bytes = 0;
    for (tab_entries_open(&at, contents); tab_entries_next(&at); count++)
        key_bytes += at.key.len;
    bool sound = !at.malformed;
    size_t bytes = sizeof(struct tab_index) + count * sizeof(struct tab_handle) + key_bytes;
    struct tab_index *index = base_malloc(bytes);
    struct tab_handle *block = (struct tab_handle *)(index + 1);
    *index = (struct tab_index){ block, count, (uint8_t *)(block + count), bytes };
    key_bytes = 0;
    for (tab_entries_open(&at, contents); sound && tab_entries_next(&at); block++) {
        sound = take_handle(&at.value, table_length, block);
        memcpy(index->keys + key_bytes, at.key.data, at.key.len);
        key_bytes += at.key.len;
        block->key_end = (uint32_t)key_bytes;
    }
    tab_entries_free(&at);
    if (sound && key_bytes <= UINT32_MAX)
        return index;
    free(index);
    return NULL;
}

struct base_bytes tab_index_key(const struct tab_index *index, size_t block)
{
    size_t start = block ? index->blocks[block - 1].key_end : 0;
    return base_bytes(index->keys + start, index->blocks[block].key_end - start);
}

static bool ends_before(const struct tab_index *index, size_t block, struct base_bytes key)
{
    return base_bytes_cmp(tab_index_key(index, block), key) < 0;
}

size_t tab_index_find(const struct tab_index *index, struct base_bytes key, size_t likely)
{
    if (likely < index->count && !ends_before(index, likely, key) &&
        (likely == 0 || ends_before(index, likely - 1, key)))
        return likely;
    return BASE_SEARCH(i, index->count, ends_before(index, i, key));
}

uint64_t tab_index_offset(const struct tab_index *index, size_t block)
{
    if (block < index->count)
        return index->blocks[block].offset;
    return block ? index->blocks[block - 1].offset + index->blocks[block - 1].len : 0;
}
