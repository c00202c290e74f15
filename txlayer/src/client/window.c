/* window.c: limits the rows that a client's bulk commits have in flight for a database (bulk.h).
 * The others wait here in order, where no try's timeout runs. */
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/sim.h"
#include "chassis/trace.h"
#include "client_int.h"

/* It exists while commits are in it or wait for it. */
struct txn__window {
    UT_hash_handle hh;
    struct ch_sem rows;
    size_t users;
    char database[];
};

static struct txn__window *window_of(struct txn_client *client, const char *database)
{
    struct txn__window *window;
    size_t len = strlen(database);
    HASH_FIND(hh, client->windows, database, len, window);
    if (window)
        return window;
    window = base_calloc(1, sizeof(*window) + len + 1);
    memcpy(window->database, database, len + 1);
    ch_sem_init(&window->rows, client->bulk.window);
    HASH_ADD_KEYPTR(hh, client->windows, window->database, len, window);
    return window;
}

struct base_status txn__window_enter(struct txn_client *client, const char *database, size_t rows,
                                     ch_time deadline)
{
    struct txn__window *window = window_of(client, database);
    rows = MIN(rows, client->bulk.window);
    window->users++;
    if (ch_sem_try_acquire(&window->rows, rows))
        return BASE_STATUS_OK;
    ch_sim_probe(client->env, "txlayer bulk window full");
    enum ch_outcome outcome =
        CH_TRACE_WAIT("other large commits", ch_sem_acquire(&window->rows, rows, deadline));
    if (outcome != CH_OK)
        txn__window_leave(client, database, 0);
    return ch_outcome_status(outcome, "wait for other large commits: nothing was done");
}

void txn__window_leave(struct txn_client *client, const char *database, size_t rows)
{
    struct txn__window *window = window_of(client, database);
    ch_sem_release(&window->rows, MIN(rows, client->bulk.window));
    if (--window->users)
        return;
    HASH_DEL(client->windows, window);
    free(window);
}
