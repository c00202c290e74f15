/* fleet.h: a world in which real clustermasters place real txservers on the machines of each zone.
 * It plays the agents, and commits to a database of each shard. The clustermasters of a zone are on
 * its first three machines, or there is one on no machine. */
#ifndef TESTS_TXLAYER_FLEET_H
#define TESTS_TXLAYER_FLEET_H

#include "chassis/leader.h"
#include "master/master.h"
#include "ok.h"
#include "placed.h"
#include "server/plans.h"

enum { MACHINES_MAX = 9, TASKS_MAX = 14, MASTERS = 3, WAIT_S = 300 };

struct story {
    void (*tell)(void) CH_WAITS_SLOT;
    size_t zones;
    unsigned machines; /* that a zone can have; 0: six. One more never has room for a txserver. */
    unsigned shards;   /* 0: four */
    bool commits, one_host;
    bool masters;     /* There are three in each zone. */
    const char *flag; /* of the txservers, or NULL */
};
/* Each zone has three machines with settled txservers when the story begins. */
void fleet_run(uint64_t seed, const struct story *story);

extern struct zone {
    struct master {
        struct ch_sim_node *node;
        struct ch_service_args args;
    } masters[MASTERS];
    struct ch_leader *leader;
    struct ch_naming *naming;
    bool on[MACHINES_MAX];
    bool forgotten[MACHINES_MAX]; /* until it is on again */
    bool loaded;                  /* The agents say that the txservers' threads are saturated. */
    struct {
        uint64_t incarnation; /* 0: it does not run */
        uint64_t placed;      /* the incarnation that the job has, also on a machine that is off */
        int machine;
        bool broken, unhealthy; /* it does not start; it runs, but fails its health checks */
        bool keeps_data;        /* in its next placement */
    } tasks[TASKS_MAX];
} zones[WORLD_ZONES_MAX];

extern struct world *world;
extern struct ch_env *env;
extern struct base_arena arena;
extern bool is_over;
extern ch_time longest_commit; /* with the read before it */

void rest(ch_time time) CH_WAITS;
void *call(size_t zone, const struct ch_method *method, const void *request) CH_WAITS;
ProtobufCBinaryData machine_name(int machine);
void machine_switch(size_t zone, int machine, bool on);
void machines_on(size_t zone); /* all of them */
/* As `strata machine forget`. The machine is off, and loses its disks. */
void machine_forget(size_t zone, int machine) CH_WAITS;
void mode_set(int machine, CLU_PB(MachineMode) mode) CH_WAITS;
/* Lets the commits in flight end, and holds further ones back, or lets them go on. */
void commits_pause(bool paused) CH_WAITS;

/* These are about the first zone. */
/* As `strata recover cluster`, when all machines are off. The machines of these tasks survive. The
 * first one's agent remembers its task with that incarnation. Returns a bit for each task from
 * whose log a shard was founded again. */
unsigned cluster_recover(const int *tasks, size_t count, uint64_t incarnation) CH_WAITS;
struct txn__choice choice_get(void) CH_WAITS;
/* Whether it has so many txservers, and each shard has its planned members and leader. */
bool has_settled(unsigned servers) CH_WAITS;
void nothing_changes(void) CH_WAITS;

#define NAME(format, zone) base_arena_printf(&arena, format, world->zones[zone].name)
#define SET(zone, format, text)                                                               \
    OK(ch_name_set(zones[zone].naming, NAME(format, zone), base_bytes_str(text), CH_NAME_ANY, \
                   false, ch_in(env, 30 * CH_S), NULL))

#define AWAIT(condition, seconds)                                              \
    for (ch_time until = ch_in(env, (seconds)*CH_S); !(condition); rest(CH_S)) \
    cr_assert(ch_now(env) < until, "in vain: " #condition)

#endif
