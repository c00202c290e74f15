/* snapshot.c: see snapshot.h. */
#include "snapshot.h"

#include "console/cell.h"
#include "txlayer/txlayer.h"

enum { HOLD_S = 20, PATIENCE_S = 180, PAUSE_MS = 500 };

void cli_snapshot_hold(struct cli_snapshot *snapshot, struct cli *cli)
{
    struct txn_client_options options = {
        cli_observed(cli)->naming, base_arena_printf(&cli->arena, "/%s/txserver", cli->cell.cell)
    };

    *snapshot = (struct cli_snapshot){ cli->env, txn_client_new(cli->env, &options),
                                       .begun = ch_now(cli->env) };
    if (base_status_drop(txn_hold_new(snapshot->txn, ch_in(cli->env, HOLD_S * CH_S),
                                      &snapshot->hold)) != BASE_OK)
        fputs("note: the cluster cannot hold the snapshot, so this must end within an hour\n",
              stderr);
}

/* Another queryserver may serve by now. The old client stays if none does. */
static CH_WAITS void reconnect(struct cli_db *db)
{
    struct ch_client *old = db->client;

    if (base_status_drop(cli_db_connect(db)) == BASE_OK)
        ch_client_free(old);
}

struct base_status cli_snapshot_next(struct cli_snapshot *snapshot, struct cli_db *db,
                                     DS_PB(RunQueryRequest) * request, const qry_batch **batch,
                                     bool *more)
{
    if (!snapshot->hold)
        return cli_db_next(db, request, batch, more);
    ch_time until = ch_in(snapshot->env, PATIENCE_S * CH_S);

    /* The cursor lies in the last reply, which a failed call frees too. */
    base_buf_set(&snapshot->cursor, ch_bytes_of(request->query->start_cursor));
    request->query->start_cursor = ch_data_of(base_buf_bytes(&snapshot->cursor));
    for (;;) {
        struct base_status status = cli_db_next(db, request, batch, more);

        if ((status.code != BASE_UNAVAILABLE && status.code != BASE_DEADLINE_EXCEEDED) ||
            !cli_poll(db->cli, PAUSE_MS, until))
            return status;
        base_status_free(&status);
        reconnect(db);
    }
}

struct base_status cli_snapshot_check(const struct cli_snapshot *snapshot)
{
    if (!snapshot->hold || txn_hold_lives(snapshot->hold) ||
        ch_now(snapshot->env) < snapshot->begun + TXN_RETENTION_S * CH_S)
        return BASE_STATUS_OK;
    return base_status_make(BASE_ABORTED, "the clustermasters were unreachable for seconds, so the "
                                          "snapshot may be gone. Run this again");
}

void cli_snapshot_release(struct cli_snapshot *snapshot)
{
    txn_hold_free(snapshot->hold);
    txn_client_free(snapshot->txn);
    base_buf_free(&snapshot->cursor);
}
