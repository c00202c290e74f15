/* chassis/degraded.h: a process's part in handling partial failures (ADR 0044).
 *
 * A machine is degraded when it runs, but its peers cannot rely on it. With each health check a
 * task tells its agent the symptoms that it has seen, and learns which machines the clustermaster
 * has declared degraded. All of this only steers work. No guarantee depends on it. */
#ifndef CHASSIS_DEGRADED_H
#define CHASSIS_DEGRADED_H

#include "chassis/env.h"

/* Of this process's machine. */
struct ch_condition {
    bool degraded; /* it should lead nothing */
    bool lossy;    /* it loses packets, and no other machine steps aside for that */
};
struct ch_condition ch_condition(struct ch_env *env);
/* Whether `address`, "host:port", is on a machine whose network is degraded. */
bool ch_degraded_at(struct ch_env *env, struct base_bytes address);
/* Sets both answers. `hosts` has a space after each host, and is copied. */
void ch_degraded_set(struct ch_env *env, struct ch_condition own, struct base_bytes hosts);

/* A probe of one address, by TCP connections that are closed at once. The peer's kernel accepts
 * them, so a process that is only busy passes. */
struct ch_dial {
    const char *address; /* "host:port" */
    uint32_t attempts;   /* lowered by those that this host could not make */
    uint32_t failed;     /* result: attempts without a connection */
    uint32_t refused;    /* result: those among them that were refused */
    bool like_a_call;    /* a process on this host is probed at its Unix socket, if it has one */
};
/* Makes all attempts at once, and waits at most `timeout` for them. */
void ch_dial(struct ch_env *env, struct ch_dial *dials, size_t count, ch_time timeout) CH_WAITS;

#endif
