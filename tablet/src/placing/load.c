/* load.c: see load.h. */
#include "load.h"

#include <stdlib.h>

#include "base/codec.h"

enum {
    UNSAMPLED = 64, /* a window's first requests; so a quiet tablet needs no memory */
    SAMPLE = 63,
    ROW_BYTES_MAX = 512, /* a prefix divides rows as well */
    ROWS_A_REQUEST = 16  /* to read so many costs about as much as a request */
};

void tab_load_count(struct tab_load *load, struct base_bytes row, bool direct)
{
    load->direct += direct;
    load->below_middle += base_bytes_cmp(row, base_buf_bytes(&load->middle)) < 0;
    if (++load->requests <= UNSAMPLED)
        return;
    uint64_t seen = load->requests - UNSAMPLED; /* a reservoir sample */
    uint64_t slot = seen <= SAMPLE ? seen - 1 : base_hash(&seen, sizeof(seen), 0) % seen;
    if (slot >= SAMPLE)
        return;
    if (!load->sample)
        load->sample = base_calloc(SAMPLE, sizeof(*load->sample));
    base_buf_clear(&load->sample[slot]);
    base_buf_put_bytes(&load->sample[slot],
                       base_bytes(row.data, row.len < ROW_BYTES_MAX ? row.len : ROW_BYTES_MAX));
}

double tab_load_work(const struct tab_load *load)
{
    return (double)load->requests + (double)load->rows / ROWS_A_REQUEST;
}

static int by_row(const void *a, const void *b)
{
    return base_bytes_cmp(base_buf_bytes(a), base_buf_bytes(b));
}

void tab_load_close(struct tab_load *load, double seconds, double share_per_work)
{
    struct tab_load next = { .requests_per_s = (float)((double)load->requests / seconds),
                             .direct_per_s = (float)((double)load->direct / seconds),
                             .share = (float)(tab_load_work(load) * share_per_work) };
    if (load->requests >= UNSAMPLED + SAMPLE) {
        next.divisible = 4 * load->below_middle >= load->requests &&
                         4 * load->below_middle <= 3 * load->requests;
        qsort(load->sample, SAMPLE, sizeof(*load->sample), by_row);
        base_buf_put_bytes(&next.middle, base_buf_bytes(&load->sample[SAMPLE / 2]));
    }
    tab_load_free(load);
    *load = next;
}

void tab_load_free(struct tab_load *load)
{
    for (size_t i = 0; load->sample && i < SAMPLE; i++)
        base_buf_free(&load->sample[i]);
    free(load->sample);
    base_buf_free(&load->middle);
}

void tab_passed_count(struct tab_passed *passed, uint64_t tablet)
{
    struct tab_passed_slot *slot = &passed->slots[tablet % TAB_PASSED_SLOTS];
    passed->total++;
    if (slot->requests == 0)
        slot->tablet = tablet;
    if (slot->tablet == tablet)
        slot->requests++;
    else
        slot->requests--;
}
