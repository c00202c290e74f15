/* change_times.c: see change_times.h. */
#include "change_times.h"

#include <stdlib.h>

#include "base/search.h"

/* All of the table's views wait for the list, and can do without it. */
enum { ASK_MS = 1000 };

struct tab_change_times *tab_change_times_new(uint64_t table)
{
    struct tab_change_times *times = base_malloc(sizeof(*times));
    *times = (struct tab_change_times){ .table = table, .refs = 1 };
    return times;
}

void tab_change_times_unref(struct tab_change_times *times)
{
    if (!times || --times->refs)
        return;
    base_arena_free(&times->arena);
    free(times);
}

const tab_tablet_times *tab_change_times_find(const struct tab_change_times *times,
                                              struct base_bytes row)
{
    size_t after = BASE_SEARCH(i, times->count,
                               base_bytes_cmp(ch_bytes_of(times->tablets[i]->start), row) <= 0);
    const tab_tablet_times *tablet = after ? times->tablets[after - 1] : NULL;
    return tablet && tab_range_holds(ch_bytes_of(tablet->start), ch_bytes_of(tablet->end), row)
               ? tablet
               : NULL;
}

static int by_start(const void *x, const void *y)
{
    const tab_tablet_times *const *a = x, *const *b = y;
    return base_bytes_cmp(ch_bytes_of((*a)->start), ch_bytes_of((*b)->start));
}

/* Adds the tablets of the server that has the request's first row. */
static CH_WAITS void ask(struct tab_change_times *times, struct tab_server *server,
                         const Strata__Tablet__V1__ListChangeTimesRequest *request,
                         ch_time deadline)
{
    struct tab_views_call call = { .method = TAB_VIEWS_METHOD(LIST_CHANGE_TIMES),
                                   .table = request->table,
                                   .row = ch_bytes_of(request->start),
                                   .request = request,
                                   .deadline = deadline };
    Strata__Tablet__V1__ListChangeTimesReply *reply;
    if (base_status_drop(tab_views_call(server, call, &times->arena, (void **)&reply)) != BASE_OK)
        return;
    for (size_t i = 0; i < reply->n_tablets; i++) {
        BASE_GROW(&times->arena, times->tablets, times->count);
        times->tablets[times->count++] = reply->tablets[i];
    }
    if (times->count)
        qsort(times->tablets, times->count, sizeof(*times->tablets), by_start);
}

void tab_change_times_renew(struct tab_change_times *times, struct tab_server *server, ch_time age,
                            int64_t mark_before_us)
{
    Strata__Tablet__V1__ListChangeTimesRequest request =
        STRATA__TABLET__V1__LIST_CHANGE_TIMES_REQUEST__INIT;
    /* Those who have waited for a slow renewal take its result, and do not make one each. */
    ch_time oldest = ch_now(server->env) - age;
    if (ch_mutex_lock(&times->renewing, CH_NEVER) != CH_OK)
        return;
    if (times->ended && (times->asked > oldest || times->ended > oldest + age)) {
        ch_mutex_unlock(&times->renewing);
        return;
    }
    /* Other maintainers go on reading the old list until this one is complete. */
    struct tab_change_times next = { .asked = ch_now(server->env),
                                     .asked_us = ch_wall_us(server->env) };
    request.table = times->table;
    request.mark_before_us = mark_before_us;
    do {
        if (!tab_change_times_find(&next, ch_bytes_of(request.start)))
            ask(&next, server, &request, next.asked + ASK_MS * CH_MS);
        const tab_tablet_times *tablet = tab_change_times_find(&next, ch_bytes_of(request.start));
        request.start = tablet ? tablet->end : ch_data_of(BASE_BYTES_EMPTY);
    } while (request.start.len);
    base_arena_free(&times->arena);
    times->arena = next.arena;
    times->tablets = next.tablets;
    times->count = next.count;
    times->asked = next.asked;
    times->asked_us = next.asked_us;
    times->ended = ch_now(server->env);
    ch_mutex_unlock(&times->renewing);
}
