/* calls.h: what tests of txlayer.h share: one world, one client, short ways to read and write. */
#ifndef TESTS_TXLAYER_CALLS_H
#define TESTS_TXLAYER_CALLS_H

#include "ok.h"
#include "world.h"

extern struct world *world;
extern struct txn_client *client;
extern uint64_t next_id;

/* Runs fn on a fiber of a new world of `servers` txservers with these flags (may be NULL). */
void run(ch_fiber_fn *fn, size_t servers, const char *const *extra);
void run_zones(ch_fiber_fn *fn, uint64_t seed, size_t zones, size_t servers,
               const char *const *extra);
void run_seed(ch_fiber_fn *fn, uint64_t seed, size_t servers, const char *const *extra);
struct ch_env *env(void); /* the tester's */
void rest(ch_time time) CH_WAITS;
ch_time soon(void);
/* The next leaders know only what is in the tables. */
void restart(void) CH_WAITS;
/* Whether a server has a trouble whose name and reason contain these texts. */
bool is_troubled(size_t server, const char *what, const char *why) CH_WAITS;

struct txn_key key_of(const char *text);
/* One write, after having read `read` (may be NULL) at read_ts. NULL value: a delete. */
struct base_status put_id(uint64_t id, const char *read, uint64_t read_ts, const char *key,
                          const char *value, uint64_t *ts) CH_WAITS;
extern bool was_repeated; /* what the last put_id was told */
struct base_status put(const char *key, const char *value, uint64_t *ts) CH_WAITS;
/* The value at a timestamp as text; "-" when not found. */
char *get_from(struct txn_client *from, const char *key, uint64_t timestamp) CH_WAITS;
char *get_at(const char *key, uint64_t timestamp) CH_WAITS;

#endif
