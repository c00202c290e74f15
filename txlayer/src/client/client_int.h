/* client_int.h: internals of the client library: routes to leaders, operations that share
 * messages, tries, and commits in shares. */
#ifndef TXLAYER_CLIENT_INT_H
#define TXLAYER_CLIENT_INT_H

#include <bsd/sys/queue.h>
#include <uthash.h>

#include "bulk.h"
#include "chassis/combine.h"
#include "message.h"
#include "shards.h"
#include "steps.h"
#include "stored.h"

enum {
    TXN__GET_PAGE_BYTES = 16 << 20, /* bytes a get asks for at once */
    TXN__DATABASES_MAX = 4096,      /* databases whose leaders are remembered */
    /* The first two tries; each next one may take twice as long. When a leader falls silent, it
     * takes one to two seconds until there is another one: calls that went to the first should
     * notice it by then. */
    TXN__TRY_MS = 1000,
    TXN__FOLLOWER_TRY_MS = 500, /* for a short read */
    TXN__TRY_MS_MAX = 8000,
    TXN__TRY_MIB_MS = 400, /* added for each MiB that a try carries */
    TXN__CLIENT_RETRY_MS_MIN = 4,
    TXN__CLIENT_RETRY_MS_MAX = 400,
    TXN__MOVED_PAUSE_MS = 20,
};

/* Decisions have messages of their own, because commits may wait for them. */
enum txn__kind { TXN__GETS, TXN__SCANS, TXN__COMMITS, TXN__DECISIONS, TXN__KINDS };

/* The servers of a database. In the leader's zone they are the same one. */
enum txn__way {
    TXN__WAY_WRITE = 'w',    /* the leader */
    TXN__WAY_READ = 'r',     /* answers reads in this client's zone */
    TXN__WAY_READ_OLD = 'o', /* has versions that this zone lacks, because it came later */
};

struct txn__goal {
    const char *database;
    uint32_t shard; /* TXN__ANY_SHARD: the database's first */
    enum txn__way way;
};

/* The route to who answers a database's reads, or to its leader. Calls and messages in flight hold
 * references to it. */
struct txn__route {
    UT_hash_handle hh;
    struct ch_client *leader;
    struct ch_combiner combiners[TXN__KINDS];
    const char *zone, *label;         /* of this client */
    struct txn__followers *followers; /* NULL: its server has never named any */
    size_t refs;
    char key[]; /* its way, shard and database */
};

/* ---- messages.c ---- */
/* Shared messages run in `gate`, and hold a reference to the route. */
void txn__combiners_init(struct txn__route *route, struct ch_env *env, struct ch_gate *gate);

/* ---- leaders.c ---- */
struct txn__leaders;
struct txn__leaders *txn__leaders_new(struct ch_env *env, const struct txn_client_options *options);
void txn__leaders_free(struct txn__leaders *leaders) CH_WAITS;
/* Returns the remembered route to a database, or asks a txserver for it. The caller gets a
 * reference. */
struct base_status txn__route_find(struct txn__leaders *leaders, struct txn__goal goal,
                                   ch_time deadline,
                                   struct txn__route **route) CH_WAITS BASE_MUST_CHECK;
/* A route that is not remembered. The caller has its only reference. */
struct txn__route *txn__route_new(struct txn__leaders *leaders, const char *key,
                                  struct ch_client *server);
void txn__route_drop(struct txn__route *route); /* gives back a reference */
/* Remembers a server that another one has named. Empty: none. */
void txn__route_set(struct txn__leaders *leaders, struct txn__goal goal, struct base_bytes target);
/* The route's server is not the right one, or does not answer. `hint`, unless empty, may be the
 * right one. Without it all routes of the database are found anew. */
void txn__route_wrong(struct txn__leaders *leaders, const struct txn__route *wrong,
                      struct base_bytes hint);

/* The connection to a server that another one has named. Empty: to any txserver. It lives as long
 * as the client. */
struct ch_client *txn__server_at(struct txn__leaders *leaders, struct base_bytes target);
/* The names that the client was given, and the zone of its target. */
struct ch_naming *txn__naming_of(const struct txn__leaders *leaders, const char **zone);

/* ---- followers.c ---- */
/* Takes what the route's server has said in an answer. */
void txn__followers_learn(struct txn_client *client, struct txn__route *route,
                          const Strata__Txlayer__V1__Readers *readers);
/* Counts a short read. Not NULL: that read is to bring this report to the route's own server. */
Strata__Txlayer__V1__Flow *txn__followers_report(struct txn__followers *followers, ch_time now,
                                                 struct base_arena *arena);
/* The follower that gets the next read, or NULL. Borrowed until the next wait. */
struct txn__route *txn__follower_choose(struct txn__followers *followers, bool is_long,
                                        ch_time now);
void txn__follower_failed(struct txn__followers *followers, const struct txn__route *route,
                          ch_time now);
void txn__followers_free(struct txn__followers *followers);

/* ---- client.c ---- */
struct txn_client {
    struct ch_env *env;
    struct txn__leaders *leaders;
    struct ch_client *probed; /* any txserver, for probe.c; NULL before the first probe */
    struct txn__known_map *maps;
    struct txn__bulk bulk;
    struct txn__window *windows;
    struct txn__generations generations;
    uint64_t fence;         /* the greatest that a shard has told */
    struct ch_gate telling; /* decisions and unlocks on their way */
};
/* NULL: as far as the client knows, the database is not spread. Borrowed until the next wait. */
const txn__map *txn__maps_find(const struct txn_client *client, const char *database);
/* NULL forgets the map. */
void txn__maps_learn(struct txn_client *client, const char *database, const txn__map *map);
/* The place of a group's owner in a map, and the target there. Without a map: 0, and NULL. */
size_t txn__place_of(const txn__map *map, struct base_bytes group);
txn__target *txn__target_at(struct base_arena *arena, const txn__map *map, size_t place);

/* ---- window.c ---- */
/* Waits until a bulk commit may be sent. After OK, leave with the same number of rows. */
struct base_status txn__window_enter(struct txn_client *client, const char *database, size_t rows,
                                     ch_time deadline) CH_WAITS BASE_MUST_CHECK;
void txn__window_leave(struct txn_client *client, const char *database, size_t rows);

/* ---- tries.c ---- */
struct txn__tries {
    struct txn_client *client;
    struct txn__goal goal;
    ch_time deadline; /* of the whole */
    ch_time until;    /* of this try */
    size_t bytes;     /* carried by a try */
    int64_t pause_ms, patience_ms;
    int redirects, timeouts;
    bool unknown;              /* a try may have taken effect */
    bool once;                 /* no try follows such a one */
    bool is_long;              /* a read that leaves a busy leader before the others */
    bool moved;                /* the caller must choose the shards again */
    struct txn__route *route;  /* during a try */
    struct base_status status; /* of the last try */
};
void txn__tries_init(struct txn__tries *tries, struct txn_client *client, const char *database,
                     const txn__target *to, enum txn__way way, ch_time deadline);
/* Both return the reply, or the operation's result. NULL: tries->status has failed. */
void *txn__tries_call(struct txn__tries *tries, const struct ch_method *method, const void *request,
                      struct base_arena *arena) CH_WAITS;
void *txn__tries_combine(struct txn__tries *tries, enum txn__kind kind,
                         struct ch_combined call) CH_WAITS;
/* The same for a get or a scan, whose fields these are. If the answer is more than the running call
 * has reserved (chassis/reservation.h), it waits for the call's grant, and asks again. */
void *txn__tries_read(struct txn__tries *tries, enum txn__kind kind, struct ch_combined call,
                      uint64_t *small_bytes, protobuf_c_boolean *large) CH_WAITS;
void txn__tries_pause(struct txn__tries *tries) CH_WAITS;
/* If so, the status is freed. */
bool txn__tries_moved(struct txn__tries *tries);
/* The status, for the user of txlayer.h. */
struct base_status txn__tries_result(const struct txn__tries *tries,
                                     const char *what) BASE_MUST_CHECK;

/* ---- attempts.c ---- */
struct txn__committing {
    const struct txn_commit *commit; /* NULL: the shares are given */
    struct txn__progress at;
    struct txn__tries whole; /* its status is the caller's answer if no step follows */
    uint64_t timestamp;
    bool repeated;
    bool bulk; /* a leader may delay it, so it shares no message */
    struct base_arena arena;
    struct txn__share *shares;
    size_t count;
};
/* The part of a commit that goes to one shard. */
struct txn__share {
    struct txn__committing *of;
    size_t place; /* in the map */
    bool former;  /* its shard has no groups, and is not the first */
    txn__commit_op op;
    struct base_buf packed; /* the operation's bytes */
    struct txn__tries tries;
    const txn__commit_result *result; /* NULL: tries.status has failed */
};
/* `shares` must have room. */
struct txn__share *txn__share_add(struct txn__committing *c, txn__target *to);
/* One try to commit all shares or none. */
enum txn__tried txn__shares_send(struct txn__committing *c) CH_WAITS;
void txn__shares_free(struct txn__committing *c); /* with the arena */

/* ---- commits.c ---- */
/* Runs steps (steps.h) until the outcome is final. */
void txn__commit_run(struct txn__committing *c) CH_WAITS;
/* The message borrows the range's bytes. */
Strata__Txlayer__V1__Range *txn__range_of(const struct txn_range *range, struct base_arena *arena);

#endif
