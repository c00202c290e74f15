/* etcd_world.h: what the tests of logs in etcd share: a cluster of their own for each test, and
 * logs of the testing process on it. */
#ifndef TESTS_ETCD_WORLD_H
#define TESTS_ETCD_WORLD_H

#include "etcd/etcd.h"
#include "etcd_cluster.h"
#include "list_machine.h"
#include "ok.h"
#include "programs.h"

enum { PROCESSES = 2 };

struct etcd_world {
    struct etcd_cluster etcd;
    char dir[128];
    pid_t pids[PROCESSES], proxy;
    char state[64]; /* of process 0 when it is to have another than all */
};
extern struct etcd_world t;

/* Waits for a condition that others bring about. */
#define UNTIL(env, seconds, cond)                                                     \
    do {                                                                              \
        ch_time until_ = ch_in((env), (seconds)*CH_S);                                \
        while (!(cond)) {                                                             \
            cr_assert(ch_now(env) < until_, "not within %d s: %s", (seconds), #cond); \
            (void)ch_sleep_until((env), ch_in((env), 5 * CH_MS));                     \
        }                                                                             \
    } while (0)

/* A log of this process. */
struct member {
    struct ch_env *env;
    struct con_log *log;
    struct list_machine list;
};
void member_open(struct ch_env *env, struct member *member, const char *self, bool learner,
                 uint64_t snapshot_bytes) CH_WAITS;
void member_close(struct member *member) CH_WAITS;
/* Waits until it leads; returns the term. */
uint64_t member_lead(struct member *member) CH_WAITS;

/* For ETCD_TEST. A small etcd is full after 16 MiB. The members of a patient one miss their leader
 * for 3 s before they elect another. */
void etcd_setup(void);
void etcd_setup_small(void);
void etcd_setup_patient(void);
void etcd_teardown(void);
/* A test whose function `name` runs on the first fiber of an env. */
#define ETCD_TEST(name, setup)                                 \
    Test(log_etcd, name, .init = setup, .fini = etcd_teardown) \
    {                                                          \
        cr_assert_eq(ch_env_run(name, 0), 0);                  \
    }

#endif
