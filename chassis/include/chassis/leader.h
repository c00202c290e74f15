/* chassis/leader.h: calls to a replicated group (clustermaster, blockmaster), at the member that
 * leads it.
 *
 * A target is the members' addresses ("127.0.0.1:7340,127.0.0.2:7340"), or the name below which
 * they are ("/local/blockmaster": "/local/blockmaster/0", …), followed as tasks move.
 *
 * A member that does not lead refuses (base_status_led_by), which proves that it did nothing. It
 * names the leader as the target does; an address that is not in the list is learned.
 *
 * A member that answers nothing for a while is asked whether it lives (grpc.health.v1). If it does
 * not say so, its connections are closed, so that its callers go on elsewhere. */
#ifndef CHASSIS_LEADER_H
#define CHASSIS_LEADER_H

#include "chassis/rpc_client.h"

struct ch_leader;
struct ch_leader_stream;
struct ch_naming;

/* `naming` is needed for names; borrowed, must outlive it. Never fails: the calls do. */
struct ch_leader *ch_leader_new(struct ch_env *env, const char *target, struct ch_naming *naming);
/* Ends open calls and streams with CANCELLED. */
void ch_leader_free(struct ch_leader *leader) CH_WAITS;

struct ch_leader_options {
    ch_time deadline; /* absolute; 0: the context's, or 60 s */
    ch_time attempt;  /* limit of one try, which is then repeated when it may be; 0: none */
    /* The call may be sent again when its outcome is unknown. Methods marked idempotent always
     * may. */
    bool repeatable;
    ch_time sent;         /* result: when the last try was sent */
    bool outcome_unknown; /* set by a failed call when some member may have acted on it */
};
/* Makes one unary call at the leader. Tries until one has answered or the deadline passes.
 * DEADLINE_EXCEEDED: none was found by then. UNAVAILABLE "outcome unknown": the call may have been
 * carried out, and may not be repeated. `options` may be NULL. */
struct base_status ch_leader_call(struct ch_leader *leader, const struct ch_method *method,
                                  const void *request, struct ch_leader_options *options,
                                  struct base_arena *arena, void **reply) CH_WAITS BASE_MUST_CHECK;

/* Opens a stream of answers to one request, from the member thought to lead. Not retried: after its
 * member failed, opening it again asks the next member. The caller pauses between tries. */
struct base_status ch_leader_open(struct ch_leader *leader, const struct ch_method *method,
                                  const void *request, ch_time deadline,
                                  struct ch_leader_stream **stream) CH_WAITS BASE_MUST_CHECK;
/* As ch_stream_recv. */
struct base_status ch_leader_recv(struct ch_leader_stream *stream, struct base_arena *arena,
                                  void **message) CH_WAITS BASE_MUST_CHECK;
void ch_leader_close(struct ch_leader_stream *stream) CH_WAITS;

/* Takes the members that the leader has named. Adds new ones. Drops those that it named before and
 * no longer does, because their address may be a stranger's by now. Only for a target of
 * addresses. */
void ch_leader_learn(struct ch_leader *leader, const ProtobufCBinaryData *addresses, size_t count);
/* How many members are known. */
size_t ch_leader_members(const struct ch_leader *leader);
/* Their addresses, with commas between. */
char *ch_leader_addresses(const struct ch_leader *leader, struct base_arena *arena);
/* The clustermasters as a client of names knows them, which follows their changes. Borrowed. */
struct ch_leader *ch_naming_masters(struct ch_naming *naming);
/* The address of the member that is asked first; "" when none is known. Borrowed until a wait. */
const char *ch_leader_address(const struct ch_leader *leader);
/* The pause after a round in which no member led: full jitter, doubling to a fifth of a second. */
ch_time ch_leader_backoff(const struct ch_leader *leader, unsigned round);
/* Makes pauses, and the patience with a silent member, so many times longer. Thousands of clients
 * would otherwise keep a leader busy with asking whether it lives. When the leader is lost, they
 * turn to the next one at random times, within 2 s for each step above 1. */
void ch_leader_set_slack(struct ch_leader *leader, uint32_t slack);

#endif
