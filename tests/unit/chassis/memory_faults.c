/* Makes the memory fault that its argument names, for memory_faults.sh. With any other argument,
 * it uses the same memory correctly. */
#include <stdio.h>

#include "base/arena_mark.h"
#include "chassis/sim.h"

static const char *fault;

static void touch(const char *name, const volatile char *memory)
{
    if (strcmp(fault, name) == 0)
        printf("%d\n", *memory);
}

static char *allocate(struct base_arena *arena, size_t size)
{
    return base_arena_calloc(arena, 1, size);
}

static void use_arena(void)
{
    struct base_arena arena = { 0 };
    char *odd = allocate(&arena, 13), *aligned = allocate(&arena, 16), *empty = allocate(&arena, 0);
    char *last = allocate(&arena, 16), *large = allocate(&arena, 100001);
    touch("padding", odd + 13);
    touch("overflow", aligned + 16);
    touch("underflow", last - 1);
    touch("empty", empty);
    touch("large", large + 100001);
    if (strcmp(fault, "comparison") == 0)
        printf("%d\n", odd < last);

    struct base_arena_mark mark = base_arena_mark(&arena);
    char *later = allocate(&arena, 16);
    base_arena_rewind(&arena, mark);
    touch("rewind", later);
    while (arena.bytes == mark.arena.bytes)
        allocate(&arena, 16);
    base_arena_rewind(&arena, mark);
    touch("rewind_chunks", later);
    memset(last, 1, 16);

    base_arena_reset(&arena);
    touch("reset", last + 15);
    allocate(&arena, 1000);
    base_arena_free(&arena);
}

static void keep_frame(void *frame)
{
    *(char **)frame = __builtin_frame_address(0);
}

static void keep_local(void *pointer)
{
    char local[16] = "local";
    *(uintptr_t *)pointer = (uintptr_t)strchrnul(local, *fault);
}

static void use_fiber(void)
{
    struct ch_sim *sim = ch_sim_new(1);
    char *frame;
    uintptr_t local;
    for (int i = 0; i < 10000; i++) /* Reuse must not exhaust the sanitizer's fake stack. */
        ch_sim_do(sim, keep_local, &local, CH_NEVER);
    touch("fiber_local", (char *)local);
    ch_sim_do(sim, keep_frame, &frame, CH_NEVER);
    touch("fiber_stack", frame);
    ch_sim_free(sim);
}

int main(int argc, char **argv)
{
    fault = argv[argc - 1];
    use_arena();
    use_fiber();
    return 0;
}
