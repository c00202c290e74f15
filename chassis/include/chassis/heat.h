/* chassis/heat.h: a sample of the keys that a process has read and written in the last hour.
 *
 * A server counts every use of a key, and describes only the few that the sample takes:
 *
 *     if (ch_heat_count(env))
 *         ch_heat_keep(env, table, row, base_bytes_show(arena, row, 100), true);
 *
 * A sample's weight says for how many uses it stands. So the samples of many processes are merged
 * by putting them into one list. Memory is bounded, and an idle process does nothing. Keys are
 * users' data: they leave the process only by Process.GetHeat, to administrators. No waits. */
#ifndef CHASSIS_HEAT_H
#define CHASSIS_HEAT_H

#include "base/bytes.h"
#include "chassis/wait.h"

struct ch_env;

/* The last CH_HEAT_RECENT_S have a sample for every five seconds, the rest one for every minute. */
enum { CH_HEAT_RECENT_S = 120, CH_HEAT_KEPT_S = 3600, CH_HEAT_TEXT_MAX = 160 };

/* True: call ch_heat_keep next, before any wait. */
bool ch_heat_count(struct ch_env *env);
/* `space` is a database or a table. `key` sorts within it, and `shown` is the same for people. All
 * are copied, and cut when they are long. Keys that differ still do so afterwards. */
void ch_heat_keep(struct ch_env *env, const char *space, struct base_bytes key, const char *shown,
                  bool write);
/* The same for a key that is made of users' values. Read-only administrators do not get it. */
void ch_heat_keep_values(struct ch_env *env, const char *space, struct base_bytes key,
                         const char *shown, bool write);

/* Counts a wait for `key`, an abort because of it, or both. Contention has a sample of its own, so
 * that reads and writes do not displace it. Its keys have no text, and must hold no value. */
void ch_heat_contend(struct ch_env *env, struct base_bytes space, struct base_bytes key,
                     ch_time waited, bool aborted);

enum ch_heat_kind { CH_HEAT_USES, CH_HEAT_CONTENTION, CH_HEAT_KINDS };
enum { CH_HEAT_HASH_BYTES = 8 };
struct ch_heat_sample {
    const char *space, *shown;
    struct base_bytes key;
    bool cut; /* `key` is the start of the key, and then CH_HEAT_HASH_BYTES of its hash */
    bool write, aborted;
    ch_time at, waited;
    double weight;
    bool has_values; /* It is from ch_heat_keep_values. */
};
/* At most `limit` samples of the last `period`, in `arena`. Their texts are borrowed until the next
 * ch_heat_keep or ch_heat_contend. */
struct ch_heat_sample *ch_heat_list(struct ch_env *env, enum ch_heat_kind kind, ch_time period,
                                    size_t limit, struct base_arena *arena, size_t *count);

#endif
