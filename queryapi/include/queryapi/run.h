/* queryapi/run.h: runs long work on databases, in a queryserver or in a command.
 *
 * A run moves pages from a source to a sink. Between pages it keeps to a rate, tells its progress,
 * and ends if it was cancelled or has lost its snapshot:
 *
 *     struct qry_run run = { cluster, "export", "entities" };
 *     qry_run_add(&run, database);
 *     qry_run_begin(&run);
 *     status = qry_run_snapshot(&run, database, QRY_DO_COPY, &at);
 *     if (!base_failed(status))
 *         status = qry_run_pages(&run, source, sink, 1);
 *     return qry_run_end(&run, status);
 *
 * A command's record is written beside the work, which never fails for lack of it. */
#ifndef QUERYAPI_RUN_H
#define QUERYAPI_RUN_H

#include "chassis/sync.h"
#include "queryapi/database.h"
#include "queryapi/operations.h"

/* What a command says about itself in its record. Each may be NULL, and none may hold a secret. */
struct qry_origin {
    const char *runner, *details, *resume; /* as in qry_record */
};

struct qry_run {
    /* ---- The caller sets these, and zeroes the rest. All are lent. ---- */
    struct qry_cluster cluster; /* without txn there is no record, no hold and no state */
    const char *kind, *unit;    /* as in qry_record; without a kind there is no record */
    struct qry_origin origin;
    const char *marks; /* as in qry_record, or NULL */
    uint64_t rate;     /* bytes a second; 0: as fast as possible */
    /* Each may be NULL. `tell` follows each page, and `note` gets lines for the operator. */
    void (*tell)(const struct qry_run *run);
    void (*note)(const struct qry_run *run, const char *text);
    void *self;
    /* A queryserver stores the record itself, in the form of Google's API and with any checkpoint.
     * It does not call qry_run_begin, and sets these and `id`. A failure of `keep` ends the run. */
    struct base_status (*keep)(struct qry_run *run) CH_WAITS_SLOT;
    const ch_time *deadline; /* of the current step */
    struct base_bytes project;

    /* ---- The work reads these, and sets the totals if it knows them. ---- */
    const char *id;
    uint64_t pages, done, total, bytes, total_bytes;
    uint64_t new_pages;         /* that the sink did not have yet, if it counts them */
    struct base_status failure; /* the first one */
    struct base_arena arena;    /* until the end */

    /* ---- private ---- */
    qry_record record;
    bool has_record; /* The heartbeat stores it, so the run can be cancelled. */
    struct ch_gate heartbeat;
    struct ch_done failed, ended, recorded;
    struct txn_hold *hold;
    const char *held; /* the database of the snapshot; NULL: none, or all */
    uint64_t held_at;
    ch_time next;                    /* when the rate allows more */
    ch_time counted, checked, asked; /* the last page, check, and look for a request to cancel */
    ch_time gives_up;                /* not 0: its steps get no answer */
    const char *obstacle;            /* that it has met since the last page, or NULL */
};

/* Names a database in the record, by the txlayer's name. Call it before qry_run_begin for each
 * database that the run fills. */
void qry_run_add(struct qry_run *run, const char *database);
/* Gives the run its id, which also labels the commits of its client, and starts to record it. The
 * run must not move afterwards. */
void qry_run_begin(struct qry_run *run);
/* Records the outcome, which it returns, and frees the run. Call it also if it has not begun. */
struct base_status qry_run_end(struct qry_run *run,
                               struct base_status status) CH_WAITS BASE_MUST_CHECK;

/* A database for one step of the run. */
struct qry_database qry_run_database(const struct qry_run *run, const char *name,
                                     struct base_arena *arena);
/* Keeps the old versions of all databases until the run ends. */
struct base_status qry_run_hold(struct qry_run *run) CH_WAITS BASE_MUST_CHECK;
/* Makes one database at *at (0: now, which it then sets) the run's snapshot, if its state allows
 * the action. If the hold cannot be taken or is lost, the run may last as long as the retention. */
struct base_status qry_run_snapshot(struct qry_run *run, const char *database,
                                    enum qry_action action, uint64_t *at) CH_WAITS BASE_MUST_CHECK;

/* ---- pages ---- */
struct qry_page {
    struct base_arena arena; /* empty before the source fills the page */
    void *items;             /* whatever the source and the sink agree on */
    size_t count;            /* this and `bytes` become progress when the sink has returned */
    uint64_t bytes;
    bool last;       /* set by the source. Any page may be empty. */
    uint64_t series; /* The source gives the same number to pages that must keep their order. */
    struct qry_turn *turn; /* private */
};
struct qry_stage {
    struct base_status (*call)(void *self, struct qry_page *page) CH_WAITS_SLOT;
    void *self;
};
/* The source fills one page at a time. The sink takes up to `workers` pages at once, and gets them
 * in order only if that is 1. Returns the first failure, once no page is in flight.
 * With QRY_READ_AHEAD the sink takes one page at a time, while the source fills the next.
 * Each page is a step of chassis/background.h. */
#define QRY_READ_AHEAD SIZE_MAX
struct base_status qry_run_pages(struct qry_run *run, struct qry_stage source,
                                 struct qry_stage sink, size_t workers) CH_WAITS BASE_MUST_CHECK;
/* A sink with several workers calls this before the part of its work that must keep the order. It
 * waits until the sink has returned for all earlier pages of the series, and fails if any page has
 * failed. */
struct base_status qry_page_await_turn(const struct qry_page *page) CH_WAITS BASE_MUST_CHECK;
/* Like qry_run_pages with a scan as the source, at `timestamp` or with 0 at each page's present.
 * The items are struct txn_row, and all pages are one series. */
struct base_status qry_run_rows(struct qry_run *run, const char *database, uint64_t timestamp,
                                struct txn_scan scan, struct qry_stage sink,
                                size_t workers) CH_WAITS BASE_MUST_CHECK;

/* ---- the steps of qry_run_pages, for work that has another shape ---- */
/* Whether the run may go on, and what it has read so far is of its snapshot. */
struct base_status qry_run_check(struct qry_run *run) CH_WAITS BASE_MUST_CHECK;
/* Counts a page as done, and waits as the rate demands. */
void qry_run_count(struct qry_run *run, uint64_t count, uint64_t bytes) CH_WAITS;
/* Takes a status. If it is the first failure, all workers end with it. */
void qry_run_fail(struct qry_run *run, struct base_status status);
/* Looks at once for a request to cancel: CANCELLED. */
struct base_status qry_run_wanted(struct qry_run *run) CH_WAITS BASE_MUST_CHECK;
void qry_run_note(struct qry_run *run, const char *format, ...) BASE_PRINTF(2, 3);

/* ---- waiting ---- */
/* What to wait for after a conflict, an outage or overload. NULL: waiting would not help. */
const char *qry_obstacle_of(const struct base_status *status);
/* Whether to repeat a step that has ended with *status. Then it has paused, and has freed the
 * status. A cancellation meanwhile replaces the status. `repeatable`: the step may also be repeated
 * after an unknown outcome, for up to three minutes without any answer. */
bool qry_run_retries(struct qry_run *run, struct base_status *status, bool repeatable) CH_WAITS;
/* As `waits_for` in qry_record. */
const char *qry_run_waits_for(const struct qry_run *run);

#endif
