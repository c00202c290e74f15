/* base/arena_mark.h: frees what an arena has allocated since an earlier moment. */
#ifndef BASE_ARENA_MARK_H
#define BASE_ARENA_MARK_H

#include "base/arena.h"

struct base_arena_mark {
    struct base_arena arena; /* both are private */
    struct base_arena_chunk *second;
};

/* A mark holds until the arena is reset, freed, or rewound to an earlier mark. */
struct base_arena_mark base_arena_mark(const struct base_arena *arena);
void base_arena_rewind(struct base_arena *arena, struct base_arena_mark mark);

#endif
