/* collect.c: deletes the rows of a database's earlier generations, after it was deleted, reset or
 * replaced. Reads of the past see the rows for the database's retention. The round's state is
 * empty, or says that the current pass may be the last. */
#include "build/build.h"
#include "upkeep.h"

/* A database is listed before its generation ends, so an early pass may find nothing. */
static const ch_time LISTED_EARLY = QRY_DEADLINE_S * CH_S * 3;

/* A staged fill may have died right after its switch, before it listed its new definitions. */
static CH_WAITS struct base_status others_list(struct qry_request *request)
{
    BASE_TRY(qry_builds_note(qry_database_of(request)));
    return qry_upkeep_expires(request);
}

struct base_status qry_collect(struct qry_round *round)
{
    struct qry_request *request = &round->request;
    struct base_buf listed = { 0 }, *last_for = &round->state;
    struct base_status status;
    base_buf_put_be64(&listed, round->listed);
    if (round->place.len == 0) {
        base_buf_clear(last_for);
        if (qry_has_passed(request->server->env, round->listed, LISTED_EARLY))
            base_buf_put_bytes(last_for, base_buf_bytes(&listed));
    }
    do {
        bool staging;
        status = txn_generations_collect(request->server->txn, request->database, &round->place,
                                         request->deadline, &staging);
        if (staging)
            base_buf_clear(last_for);
    } while (!base_failed(status) && round->place.len > 0 && qry_round_rest(round));
    round->over = !base_failed(status) && round->place.len == 0 &&
                  base_bytes_eq(base_buf_bytes(last_for), base_buf_bytes(&listed));
    if (round->over) {
        status = others_list(request);
        round->over = !base_failed(status);
    }
    base_buf_free(&listed);
    return status;
}
