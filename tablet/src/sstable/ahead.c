/* ahead.c: see ahead.h. */
#include "ahead.h"

#include <sys/param.h>

const uint8_t *tab_ahead_find(const struct tab_ahead *ahead, uint64_t offset, size_t len)
{
    if (!ahead->data.len || offset < ahead->offset ||
        offset + len > ahead->offset + ahead->data.len)
        return NULL;
    return ahead->data.data + (offset - ahead->offset);
}

bool tab_ahead_get(struct tab_ahead *ahead, uint64_t offset, void *data, size_t len)
{
    const uint8_t *found = tab_ahead_find(ahead, offset, len);
    if (!found)
        return false;
    memcpy(data, found, len);
    ahead->next = offset + len;
    return true;
}

bool tab_ahead_plan(struct tab_ahead *ahead, uint64_t offset, size_t len, uint64_t file_end)
{
    size_t first = ahead->budget->first, most = first * (TAB_AHEAD_MOST / TAB_AHEAD_FIRST);
    /* A scan leaves out the blocks that are in the cache, and those between the rows it seeks. */
    bool onwards = offset >= ahead->next && offset - ahead->next <= MAX(ahead->data.len, first / 2);
    if (ahead->next)
        ahead->size = onwards ? MAX(ahead->size, first) : 0;
    ahead->size = MIN(ahead->size, most);
    size_t want = offset < file_end ? MIN(ahead->size, file_end - offset) : 0;
    tab_ahead_drop(ahead);
    ahead->next = offset + len;
    ahead->size = MIN(4 * ahead->size, most);
    if (want < len + len / 2 || ahead->budget->bytes + want > ahead->budget->bytes_max)
        return false;
    ahead->budget->bytes += want;
    ahead->offset = offset;
    base_buf_extend(&ahead->data, want);
    return true;
}

void tab_ahead_drop(struct tab_ahead *ahead)
{
    ahead->budget->bytes -= ahead->data.len;
    base_buf_free(&ahead->data);
}
