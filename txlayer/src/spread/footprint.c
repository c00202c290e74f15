/* footprint.c: see footprint.h. */
#include "footprint.h"

#include <stdlib.h>

#include "base/search.h"
#include "base/codec.h"

static void add(struct txn__key_set *set, struct base_bytes key)
{
    uint64_t hash = base_hash(key.data, key.len, 0);
    set->bits[hash / 64 % TXN__FOOTPRINT_WORDS] |= (uint64_t)1 << hash % 64;
    set->keys[set->count++] = key;
}

void txn__footprint_init(struct txn__footprint *print, const txn__commit_op *op,
                         const struct txn__logged *txn, struct base_arena *arena)
{
    struct base_bytes in = ch_bytes_of(op->keys_read), key;
    size_t reads = 0;
    while (base_take_lenbytes(&in, &key))
        reads++;
    *print = (struct txn__footprint){ .id = txn->id, .op = op };
    print->everything =
        op->map || reads + txn->write_count + op->n_read_ranges > TXN__FOOTPRINT_KEYS_MAX;
    if (print->everything)
        return;
    print->reads.keys = BASE_NEW_ARRAY(arena, struct base_bytes, reads);
    print->writes.keys = BASE_NEW_ARRAY(arena, struct base_bytes, txn->write_count);
    for (in = ch_bytes_of(op->keys_read); base_take_lenbytes(&in, &key);)
        add(&print->reads, key);
    for (size_t i = 0; i < txn->write_count; i++)
        add(&print->writes, txn->writes[i].key);
    qsort(print->reads.keys, reads, sizeof(key), base_bytes_order);
    qsort(print->writes.keys, txn->write_count, sizeof(key), base_bytes_order);
}

/* The first key at or above `from`. NULL: there is none. */
static const struct base_bytes *first_from(const struct txn__key_set *set, struct base_bytes from)
{
    size_t low = BASE_SEARCH(i, set->count, base_bytes_cmp(set->keys[i], from) < 0);
    return low < set->count ? &set->keys[low] : NULL;
}

static bool has(const struct txn__key_set *set, struct base_bytes key)
{
    const struct base_bytes *first = first_from(set, key);
    return first && base_bytes_eq(*first, key);
}

static bool meet(const struct txn__key_set *a, const struct txn__key_set *b)
{
    const struct txn__key_set *few = a->count < b->count ? a : b, *many = few == a ? b : a;
    uint64_t shared = 0;
    for (size_t i = 0; i < TXN__FOOTPRINT_WORDS; i++)
        shared |= a->bits[i] & b->bits[i];
    for (size_t i = 0; shared && i < few->count; i++)
        if (has(many, few->keys[i]))
            return true;
    return false;
}

static bool disturbs(const struct txn__footprint *writer, const struct txn__footprint *reader)
{
    for (size_t i = 0; i < reader->op->n_read_ranges; i++)
        if (txn__footprint_writes_in(writer, ch_bytes_of(reader->op->read_ranges[i]->start),
                                     ch_bytes_of(reader->op->read_ranges[i]->end)))
            return true;
    return meet(&writer->writes, &reader->reads);
}

bool txn__footprints_clash(const struct txn__footprint *a, const struct txn__footprint *b)
{
    return a->everything || b->everything || base_bytes_eq(a->id, b->id) ||
           meet(&a->writes, &b->writes) || disturbs(a, b) || disturbs(b, a);
}

bool txn__footprint_writes_key(const struct txn__footprint *print, struct base_bytes key)
{
    return print->everything || has(&print->writes, key);
}

bool txn__footprint_writes_in(const struct txn__footprint *print, struct base_bytes start,
                              struct base_bytes end)
{
    const struct base_bytes *first = first_from(&print->writes, start);
    return print->everything || (first && (!end.len || base_bytes_cmp(*first, end) < 0));
}
