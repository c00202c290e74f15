/* base/search.h: binary search. */
#ifndef BASE_SEARCH_H
#define BASE_SEARCH_H

#include <stddef.h>

/* How many of `count` items lie before a place. `before` is an expression that says whether item
 * `i` does, so it must hold up to some index, and not from there on.
 *
 *     size_t at = BASE_SEARCH(i, count, strcmp(names[i], name) < 0); */
#define BASE_SEARCH(i, count, before)             \
    __extension__({                               \
        size_t low_ = 0, high_ = (count);         \
        while (low_ < high_) {                    \
            size_t i = low_ + (high_ - low_) / 2; \
            if (before)                           \
                low_ = i + 1;                     \
            else                                  \
                high_ = i;                        \
        }                                         \
        low_;                                     \
    })

#endif
