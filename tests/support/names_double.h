/* names_double.h: a cell's names and locks in memory, served as strata.chassis.v1.Names: sessions
 * with leases, locks with growing epochs that can be broken, watches. Up to three members serve one
 * state, which outlives their crashes. One of them leads, at first the first. */
#ifndef TESTS_NAMES_DOUBLE_H
#define TESTS_NAMES_DOUBLE_H

#include "chassis/rpc_server.h"
#include "chassis/sim.h"

enum { NAMES_DOUBLE_MEMBERS = 3, NAMES_DOUBLE_NOBODY = -1 };

struct names_double;
struct names_double *names_double_new(void);
void names_double_free(struct names_double *names);
/* Starts the next member on a node of its own. Addresses are "host:port". */
struct ch_sim_node *names_double_node(struct names_double *names, struct ch_sim *sim,
                                      const char *address);
/* Or the first member serves in the caller's env, which may be a real one. */
struct base_status names_double_start(struct names_double *names, struct ch_env *env,
                                      const char *address) CH_WAITS BASE_MUST_CHECK;
const char *names_double_address(const struct names_double *names); /* with the port that it got */
void names_double_stop(struct names_double *names) CH_WAITS;

/* The other members refuse every call from now on. With `hint` they say where the leader is. */
void names_double_lead(struct names_double *names, int member, bool hint);
/* Publishes a task's endpoint. A `value` of NULL takes it back. */
void names_double_publish(struct names_double *names, const char *path, const char *value,
                          bool healthy);
/* Sets a cell's feature level. No service starts before its cell has one (chassis/floor.h). */
void names_double_level(struct names_double *names, const char *cell, uint32_t level);
void names_double_end_sessions(struct names_double *names);

/* The epoch of a lock, 0 when nobody ever had it. *value gets its holder's value, or NULL. */
uint64_t names_double_lock(struct names_double *names, const char *path, const char **value);
struct names_double_seen {
    uint64_t changes, acquires;
    ch_time lease_end; /* of the last session that was not kept alive */
};
struct names_double_seen names_double_seen(const struct names_double *names);

#endif
