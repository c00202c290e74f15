/* master_wants.c: tells the autoscaler how many tabletservers the stored data needs. */
#include <stdlib.h>

#include "chassis/scaling.h"
#include "master.h"
#include "placing/plan.h"

enum { NAMES_MS = 500 };

static CH_WAITS struct base_status update(struct tab_master *master, uint64_t bytes,
                                          struct base_arena *arena)
{
    const char *name =
        base_arena_printf(arena, CH_SCALING_WANTS_NAME, master->cell, "tabletserver");
    ch_time deadline = ch_in(master->env, NAMES_MS * CH_MS);
    if (!master->knows_wanted) {
        struct ch_name_entry entry = { 0 };
        BASE_TRY(base_status_unless(ch_name_get(master->naming, name, deadline, arena, &entry),
                                    BASE_NOT_FOUND));
        master->wanted_servers = (unsigned)strtoul(base_bytes_cstr(arena, entry.value), NULL, 10);
    }
    uint64_t each = master->config->server_bytes;
    unsigned servers = tab_plan_servers(bytes, each, master->wanted_servers);
    if (servers == master->wanted_servers)
        return BASE_STATUS_OK;
    master->wanted_servers = servers;
    if (!servers)
        return ch_name_delete(master->naming, name, CH_NAME_ANY, deadline);
    const char *text =
        base_arena_printf(arena, "%u %.1f GiB of stored data, at up to %.1f GiB each", servers,
                          (double)bytes / (1 << 30), (double)each / (1 << 30));
    return ch_name_set(master->naming, name, base_bytes_str(text), CH_NAME_ANY, false, deadline,
                       NULL);
}

/* After a failure, the next pass reads the name again. */
void tab_master_want_servers(struct tab_master *master)
{
    struct base_arena arena = { 0 };
    uint64_t bytes = 0;
    for (const struct tab_host *host = master->atlas.hosts; host; host = host->next)
        bytes += host->bytes;
    master->knows_wanted = base_status_drop(update(master, bytes, &arena)) == BASE_OK;
    base_arena_free(&arena);
}
