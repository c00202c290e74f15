/* direct.c: see direct.h. */
#include "direct.h"

#include "chassis/fault.h"
#include "chassis/reservation.h"
#include "read.h"

struct base_status tab_direct_read_open(struct tab_server *server, struct ch_call *call,
                                        const Google__Bigtable__V2__ReadRowsRequest *request,
                                        struct tab_row_feed *feed, struct tab_read **read)
{
    BASE_ASSERT(!tab_read_wants_stats(request) && feed->chunks.reversed == (bool)request->reversed);
    *read = BASE_NEW(ch_call_arena(call), struct tab_read);
    **read = (struct tab_read){ .server = server, .call = call, .request = request, .feed = feed };
    return tab_read_begin(*read);
}

struct base_status tab_direct_read_run(struct tab_read *read, bool *ended)
{
    BASE_TRY(tab_row_feed_drop(read->feed));
    read->paused = false;
    read->deadline = tab_call_deadline(read->server, read->call);
    read->is_running = true;
    struct base_status status = tab_read_run(read);
    read->is_running = false;
    ch_reservation_end();
    read->reserved = 0;
    *ended = !read->paused;
    return status;
}

bool tab_direct_read_should_pause(const struct tab_read *read)
{
    const struct tab_cursor *cursor = read->cursor;
    if (!read->is_running)
        return false;
    if (ch_reservation_is_over() || ch_fault_hit(read->server->env, "tablet_direct_read_pause"))
        return true;
    return cursor && (cursor->claim.has_turn || cursor->tablet->state != TAB_SERVING ||
                      tab_cursor_stale(cursor));
}

void tab_direct_read_close(struct tab_read *read)
{
    tab_read_end(read);
}
