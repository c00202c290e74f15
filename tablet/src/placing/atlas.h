/* atlas.h: what the tabletservers have told the master that they serve.
 *
 * A server reports only what has changed. A tablet that a live server serves is in order, so the
 * master needs METADATA only for the gaps between those. No function here waits. */
#ifndef TAB_ATLAS_H
#define TAB_ATLAS_H

#include "chassis/proto.h"
#include "chassis/wait.h"
#include "client/places.h"
#include "strata/tablet/v1/tablet.pb-c.h"

enum { TAB_WARM_PER_S = 5, TAB_RESTS_MAX = 1024 };

struct tab_seen { /* a tablet on one server */
    Strata__Tablet__V1__TabletReport report;
    struct tab_host *host;
    ch_time warm;          /* last seen with TAB_WARM_PER_S requests, or first seen */
    bool at_door;          /* when it was last warm, most clients came to this server */
    struct tab_host *door; /* another server, which passes on most of its requests; or NULL */
    uint8_t rows[];        /* the report's start and end */
};

struct tab_host { /* an incarnation of a server */
    struct tab_host *next;
    char server[TAB_SERVER_BYTES], address[TAB_ADDRESS_BYTES];
    uint64_t number;           /* of its last report */
    struct tab_seen **tablets; /* by id */
    size_t count;
    uint64_t bytes;
    float busy, busy_before, starved; /* as in ReportReply */
    bool covers;                      /* its tablets are no gaps; the caller sets it */
    bool engaged;                     /* in a step that is planned already; the caller sets it */
};

struct tab_atlas { /* all zeros: empty */
    struct tab_host *hosts;
    size_t host_count;
    struct tab_seen **tablets; /* those that serve, by table and start */
    size_t count;
    struct tab_seen **by_id; /* the same ones, in a hash table of 2 * count + 1 slots */
    bool changed;            /* `tablets` is empty until tab_atlas_order */
    struct tab_rest {
        uint64_t tablet;
        ch_time until;
    } rests[TAB_RESTS_MAX];
    size_t rest_count;
};
void tab_atlas_free(struct tab_atlas *atlas);

/* ---- a round of reports, in this order ---- */
/* Finds the host, or adds it. */
struct tab_host *tab_atlas_host(struct tab_atlas *atlas, const char *server, const char *address);
void tab_atlas_learn(struct tab_atlas *atlas, struct tab_host *host,
                     const Strata__Tablet__V1__ReportReply *report, ch_time now);
void tab_atlas_forget(struct tab_atlas *atlas, struct tab_host *host);
void tab_atlas_order(struct tab_atlas *atlas);
void tab_atlas_learn_doors(struct tab_atlas *atlas, struct tab_host *host,
                           const Strata__Tablet__V1__ReportReply *report);

/* ---- questions ---- */
/* NULL: the server neither serves nor loads it. */
struct tab_seen *tab_host_find(const struct tab_host *host, uint64_t tablet);
struct tab_gap {
    struct tab_gap *next;
    uint64_t table;
    struct base_bytes start, end;
};
/* Adds the table's rows that no host covers to the list, in `arena`. */
void tab_atlas_gaps(const struct tab_atlas *atlas, uint64_t table, struct base_arena *arena,
                    struct tab_gap **gaps);

/* Plans leave the tablet alone until then, wherever it is. The last TAB_RESTS_MAX are kept. */
void tab_atlas_rest(struct tab_atlas *atlas, uint64_t tablet, ch_time until);
bool tab_atlas_rests(const struct tab_atlas *atlas, uint64_t tablet, ch_time now);

#endif
