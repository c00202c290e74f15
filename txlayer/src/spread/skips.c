/* skips.c: see skips.h. */
#include "skips.h"

void txn__skips_free(struct txn__skips *skips)
{
    for (size_t i = 0; i < TXN__SKIPS_MAX; i++) {
        base_buf_free(&skips->at[i].from);
        base_buf_free(&skips->at[i].to);
    }
    *skips = (struct txn__skips){ 0 };
}

void txn__skips_add(struct txn__skips *skips, bool descending, struct base_bytes from,
                    struct base_bytes to, uint64_t timestamp)
{
    struct txn__skip *slot = &skips->at[0];
    for (struct txn__skip *skip = slot; skip < skips->at + TXN__SKIPS_MAX; skip++) {
        bool alike = skip->descending == descending;
        if (alike && base_bytes_eq(base_buf_bytes(&skip->to), from)) { /* the scan's next page */
            base_buf_set(&skip->to, to);
            skip->timestamp = timestamp < skip->timestamp ? timestamp : skip->timestamp;
            return;
        }
        if (alike && base_bytes_eq(base_buf_bytes(&skip->from), from)) { /* the same scan again */
            slot = skip;
            break;
        }
        if (skip->timestamp < slot->timestamp)
            slot = skip;
    }
    if (slot->timestamp > timestamp)
        return;
    slot->descending = descending;
    slot->timestamp = timestamp;
    base_buf_set(&slot->from, from);
    base_buf_set(&slot->to, to);
}

const struct txn__skip *txn__skips_find(const struct txn__skips *skips, bool descending,
                                        struct base_bytes from)
{
    const struct txn__skip *best = NULL;
    for (const struct txn__skip *skip = skips->at; skip < skips->at + TXN__SKIPS_MAX; skip++)
        if (skip->descending == descending && skip->timestamp > (best ? best->timestamp : 0) &&
            !txn__comes_before(from, base_buf_bytes(&skip->from), descending) &&
            txn__comes_before(from, base_buf_bytes(&skip->to), descending))
            best = skip;
    return best;
}
