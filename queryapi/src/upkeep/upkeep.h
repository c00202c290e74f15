/* upkeep.h: work that comes back in databases: entities expire (expiry.c), statistics are counted
 * (statistics.c), and the rows of earlier generations go (collect.c). A round of it is done in the
 * background, now and then, and slowly unless it has a backlog.
 *
 * Which databases have such work is in "upkeep", a database of the queryservers' own (users'
 * databases have a slash in their names). Its rows:
 *
 *   'T' database        entities of it expire. Written before the settings say so, and again
 *                       within about a minute after a write of an expiry that is not indexed.
 *   'D' database        it has been written to. Each server writes these rows once a minute, for
 *                       the databases that it has written to since. They are never removed.
 *   'G' database        a generation of it ends. Written before that, or before one is staged.
 *   't', 'd', 'g' ...   its last round of each kind: when that began (a timestamp, 8 bytes), and
 *                       what the next one has to know
 *   'u', 'h' database   where a round of expiry or collection was cut short
 *
 * 1. Every server looks at the rows now and then, and does the rounds that are due. A lock admits
 *    one server at a time. If that one dies, the round is still due, and another does it.
 * 2. A round rests between pages four times as long as a page took. So it takes at most a fifth of
 *    what one client could. Each step of its haste halves the rests, and the third ends them.
 * 3. A round that times out stores how far it came, and stays due. So does an unfinished one,
 *    which goes on as soon as the other databases have had their turn.
 * 4. A stored time that lies in the future is from a wrong clock, and makes the round due. */
#ifndef QUERYAPI_UPKEEP_H
#define QUERYAPI_UPKEEP_H

#include "request/server.h"

enum { QRY_LOOK_S = 60 }; /* a server looks for due rounds at least so often */

/* A round in one database. */
struct qry_round {
    struct qry_request request; /* its own; its arena is `page` */
    struct base_arena page;     /* emptied by every rest */
    ch_time every;              /* the setting */
    ch_time until;              /* what is not done by then is left to the next round */
    ch_time since;              /* the end of the last rest */
    struct base_buf state;      /* what the last round left for this one, and this for the next */
    struct base_buf place;      /* the same, in a row of its own that is gone while this is empty */
    uint64_t listed;            /* when the database was last listed for this work */
    uint64_t generation;
    bool over; /* there is no such work in this database any more */
    /* The work may set these: */
    uint64_t began; /* the next round is due a period after this timestamp */
    int haste;
    bool unfinished;
    ch_time behind;          /* not 0: `strata status` reports the round if it is unfinished */
    struct base_buf backlog; /* the sentence for that */
};

/* Rests before the next page. False: the round's time is over, or the server stops. */
bool qry_round_rest(struct qry_round *round) CH_WAITS;
/* Whether `period` has passed since a stored time, or that time is from a clock that was ahead. */
bool qry_has_passed(struct ch_env *env, uint64_t since_us, ch_time period);
/* A mutation that deletes the entity of a row, in `arena`. */
struct base_status qry_deletion(struct base_bytes row, struct base_arena *arena,
                                qry_mutation **mutation) BASE_MUST_CHECK;

/* Records that entities of the request's database expire. To be called before the settings say
 * so. */
struct base_status qry_upkeep_expires(struct qry_request *request) CH_WAITS BASE_MUST_CHECK;
/* Records that a generation of the database ends, or that one is staged, within the next
 * QRY_DEADLINE_S. */
struct base_status qry_upkeep_replaces(struct qry_database database) CH_WAITS BASE_MUST_CHECK;
/* Records that a fill has given the database entities and settings. */
struct base_status qry_upkeep_filled(struct qry_database database) CH_WAITS BASE_MUST_CHECK;
/* Remembers that the request's database has been written to, and whether qry_expires_unindexed held
 * for one of the entities. */
void qry_upkeep_changed(struct qry_request *request, bool expires_unindexed);
/* Starts the fibers. */
struct base_status qry_upkeep_start(struct qry_server *server) BASE_MUST_CHECK;
void qry_upkeep_free(struct qry_server *server);

/* Begins a round without end. `database` is borrowed. */
void qry_round_open(struct qry_round *round, struct qry_server *server, const char *database);
void qry_round_close(struct qry_round *round);

/* ---- expiry.c ---- */
struct base_status qry_expire(struct qry_round *round) CH_WAITS BASE_MUST_CHECK;
/* Whether the entity has an expiry that the built-in index may not show. */
bool qry_expires_unindexed(const qry_settings *settings, const qry_key *key,
                           const qry_entity *entity, struct base_arena *arena);

/* ---- statistics.c ---- */
struct base_status qry_count_statistics(struct qry_round *round) CH_WAITS BASE_MUST_CHECK;

/* ---- collect.c ---- */
struct base_status qry_collect(struct qry_round *round) CH_WAITS BASE_MUST_CHECK;

#endif
