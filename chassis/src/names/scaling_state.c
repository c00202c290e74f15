/* scaling_state.c: asks whether automatic scaling is active. See chassis/scaling.h. */
#include "chassis/naming.h"
#include "chassis/scaling.h"

bool ch_scaling_ask(struct ch_naming *naming, const char *cell, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct ch_name_entry entry;
    const char *name = base_arena_printf(&arena, CH_SCALING_STATE_NAME, cell);
    bool active =
        base_status_drop(ch_name_get(naming, name, deadline, &arena, &entry)) == BASE_OK &&
        base_bytes_eq_str(entry.value, CH_SCALING_ACTIVE);
    base_arena_free(&arena);
    return active;
}
