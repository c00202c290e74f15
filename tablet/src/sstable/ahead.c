/* ahead.c: see ahead.h. */
#include "ahead.h"

#include <sys/param.h>

void tab_ahead_visit(struct tab_ahead *ahead, uint64_t offset, size_t len)
{
    struct tab_extent *lowest = ahead->lowest;
    /* A reversed scan goes back and forth at the edge of two blocks, which is no progress. */
    if (offset + len == lowest[0].end || offset + len == lowest[1].end)
        return;
    ahead->visited += len;
    if (!lowest[0].end || offset < lowest[0].offset) {
        lowest[1] = lowest[0];
        lowest[0] = (struct tab_extent){ .offset = offset, .end = offset + len };
    }
}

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

static bool reserve(struct tab_ahead *ahead, uint64_t offset, size_t want)
{
    BASE_ASSERT(ahead->data.len == 0);
    if (ahead->budget->bytes + want > ahead->budget->bytes_max)
        return false;
    ahead->budget->bytes += want;
    ahead->offset = offset;
    base_buf_extend(&ahead->data, want);
    return true;
}

/* Returns where a backward window of `want` bytes ends, or 0 if it is not worth a fetch. The scan
 * comes back to the lowest blocks to find the end of its row, so the window includes them. At least
 * half of it must be left for what lies before `offset`. */
static uint64_t backward_end(const struct tab_ahead *ahead, uint64_t offset, size_t want)
{
    if (offset >= ahead->lowest[0].offset)
        return 0;
    for (int i = 1; i >= 0; i--)
        if (ahead->lowest[i].end && ahead->lowest[i].end - offset <= want / 2)
            return ahead->lowest[i].end;
    return 0;
}

static bool plan_backwards(struct tab_ahead *ahead, struct tab_extent block, size_t most)
{
    size_t want = MIN(4 * ahead->visited, most);
    uint64_t end = backward_end(ahead, block.offset, want);
    if (!end)
        return false;
    want = MIN(want, end);
    BASE_ASSERT(end - want <= block.offset && block.end <= end);
    tab_ahead_drop(ahead);
    ahead->visited = 0;
    return reserve(ahead, end - want, want);
}

bool tab_ahead_plan(struct tab_ahead *ahead, uint64_t offset, size_t len, uint64_t file_end)
{
    size_t first = ahead->budget->first, most = first * (TAB_AHEAD_MOST / TAB_AHEAD_FIRST);
    if (plan_backwards(ahead, (struct tab_extent){ .offset = offset, .end = offset + len }, most)) {
        ahead->size = 0;
        return true;
    }
    /* A scan leaves out the blocks that are in the cache, and those between the rows it seeks. */
    bool onwards = offset >= ahead->next && offset - ahead->next <= MAX(ahead->data.len, first / 2);
    if (ahead->next)
        ahead->size = onwards ? MAX(ahead->size, first) : 0;
    ahead->size = MIN(ahead->size, most);
    size_t want = offset < file_end ? MIN(ahead->size, file_end - offset) : 0;
    tab_ahead_drop(ahead);
    ahead->next = offset + len;
    ahead->size = MIN(4 * ahead->size, most);
    return want >= len + len / 2 && reserve(ahead, offset, want);
}

void tab_ahead_drop(struct tab_ahead *ahead)
{
    ahead->budget->bytes -= ahead->data.len;
    base_buf_free(&ahead->data);
}
