/* slabs.c: see slabs.h. Each object follows a pointer to its slab. A large object has a slab of its
 * own, and so has every object under AddressSanitizer. */
#include "slabs.h"

#include <sys/param.h>

#include "base/heap.h"
#include "base/sanitizer.h"

enum { SLAB_WORDS = 512, SMALL_WORDS_MAX = BASE_ASAN ? 0 : SLAB_WORDS / 4 };

struct txn__slab {
    size_t size, words_used, objects;
    void *words[];
};

static struct txn__slab *slab_new(struct txn__slabs *slabs, size_t words)
{
    size_t size = sizeof(struct txn__slab) + words * sizeof(void *);
    struct txn__slab *slab = base_malloc(size);
    *slab = (struct txn__slab){ .size = size };
    slabs->bytes += size;
    return slab;
}

void *txn__slabs_alloc(struct txn__slabs *slabs, size_t size)
{
    size_t words = 1 + howmany(size, sizeof(void *));
    struct txn__slab *slab = slabs->open;
    if (words > SMALL_WORDS_MAX)
        slab = slab_new(slabs, words);
    else if (!slab || slab->words_used + words > SLAB_WORDS)
        slab = slabs->open = slab_new(slabs, SLAB_WORDS);
    void **head = &slab->words[slab->words_used];
    slab->words_used += words;
    slab->objects++;
    *head = slab;
    return head + 1;
}

void txn__slabs_free(struct txn__slabs *slabs, void *object)
{
    struct txn__slab *slab = ((void **)object)[-1];
    if (--slab->objects)
        return;
    if (slab == slabs->open)
        slabs->open = NULL;
    slabs->bytes -= slab->size;
    free(slab);
}
