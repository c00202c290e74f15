/* env_int.h (private to chassis): the inside of an env, for its two implementations and for the
 * parts of chassis that keep state in it. */
#ifndef CHASSIS_ENV_INT_H
#define CHASSIS_ENV_INT_H

#include "chassis/degraded.h"
#include "chassis/env.h"
#include "chassis/offload.h"
#include "chassis/transport.h"
#include "fiber/loop.h"

/* Slots for state that parts of chassis keep in an env: made on first use, freed with the env. */
enum ch_ext {
    CH_EXT_DEGRADED,
    CH_EXT_METRICS,
    CH_EXT_TRACE,
    CH_EXT_LOG,
    CH_EXT_EVENT,
    CH_EXT_HEAT,
    CH_EXT_QUERY_STATS,
    CH_EXT_FAULT,
    CH_EXT_USAGE,
    CH_EXT_RPC,
    CH_EXT_SERVICE,
    CH_EXT_PROCESS,
    CH_EXT_TROUBLE,
    CH_EXT_AUDIT,
    CH_EXT_THREAD_LOAD,
    CH_EXT_COUNT
};

struct ch_post;
struct ch_env_ops {
    ch_time (*now)(struct ch_env *env);
    int64_t (*wall_us)(struct ch_env *env);
    int64_t (*boot_us)(struct ch_env *env);
    uint64_t (*random)(struct ch_env *env);
    const struct ch_transport *transport;
    void (*post)(struct ch_env *env, struct ch_post *post);
    void (*offload)(struct ch_env *env, void (*fn)(void *arg), void *arg) CH_WAITS_SLOT;
    void (*dial)(struct ch_env *env, struct ch_dial *dials, size_t count,
                 ch_time timeout) CH_WAITS_SLOT;
};

/* As in env.h. */
struct ch_file_ops {
    struct base_status (*file_open)(struct ch_env *env, const char *path, int flags,
                                    struct ch_file **file) CH_WAITS_SLOT;
    struct base_status (*file_read)(struct ch_file *file, uint64_t offset, void *data, size_t len,
                                    size_t *got) CH_WAITS_SLOT;
    struct base_status (*file_write)(struct ch_file *file, uint64_t offset,
                                     const struct base_bytes *parts, size_t part_count,
                                     bool durable) CH_WAITS_SLOT;
    struct base_status (*file_sync)(struct ch_file *file) CH_WAITS_SLOT;
    struct base_status (*file_allocate)(struct ch_file *file, uint64_t offset,
                                        uint64_t len) CH_WAITS_SLOT;
    struct base_status (*file_truncate)(struct ch_file *file, uint64_t size) CH_WAITS_SLOT;
    struct base_status (*file_cut_front)(struct ch_file *file,
                                         uint64_t bytes) CH_WAITS_SLOT; /* NULL: it cannot */
    struct base_status (*file_size)(struct ch_file *file, uint64_t *size) CH_WAITS_SLOT;
    struct base_status (*file_lock)(struct ch_file *file) CH_WAITS_SLOT;
    void (*file_close)(struct ch_file *file) CH_WAITS_SLOT;
    struct base_status (*dir_make)(struct ch_env *env, const char *path)
        CH_WAITS_SLOT; /* one level or with parents; exists is OK */
    struct base_status (*dir_list)(struct ch_env *env, const char *path, struct base_arena *arena,
                                   char ***names, size_t *count) CH_WAITS_SLOT;
    struct base_status (*dir_sync)(struct ch_env *env, const char *path) CH_WAITS_SLOT;
    struct base_status (*file_rename)(struct ch_env *env, const char *from,
                                      const char *to) CH_WAITS_SLOT;
    struct base_status (*file_remove)(struct ch_env *env, const char *path) CH_WAITS_SLOT;
    struct base_status (*disk_space)(struct ch_env *env, const char *path, uint64_t *total,
                                     uint64_t *available) CH_WAITS_SLOT;
};

struct ch__client_load {
    int64_t period, last_ms;
    uint32_t busy, before; /* milliseconds with a call, in this period and the one before */
};

struct ch_env {
    const struct ch_env_ops *ops;
    const struct ch_file_ops *files;
    struct ch_loop *loop;
    bool simulated;
    void *ext[CH_EXT_COUNT];
    void (*ext_free[CH_EXT_COUNT])(void *ext);
    struct ch_gate main_gate;           /* the main fiber */
    void (*reload)(struct ch_env *env); /* SIGHUP, on the loop; NULL: SIGHUP acts as SIGTERM */
    /* How long a fault point delays now, for the parts below fault.c. NULL: no point is set. */
    ch_time (*fault_delay)(struct ch_env *env, const char *name);
    int exit_value;
    uint32_t cell_level;   /* version.h; 0: not heard yet */
    uint64_t memory_limit; /* of the task; 0: unknown */
    const char *via;       /* audit.h; NULL: its calls are not made for a person */
    struct {
        _Atomic int64_t offset_us; /* any thread that logs reads it; 0: not known */
        int64_t expiry_lag_us;
        bool awaited;
    } clock; /* clock.h */
    struct ch__client_load client_load;
    const int64_t *background_yield; /* percent of that load which counts; NULL: all */
};

/* Implementations embed these as their first member. */
struct ch_file {
    struct ch_env *env;
};

/* A slot's state. The first use makes it: `size` bytes of zeros. */
void *ch__env_ext(struct ch_env *env, enum ch_ext slot, size_t size, void (*free_fn)(void *ext));
void ch__env_free_ext(struct ch_env *env); /* in reverse order of the slots */

/* Runs post->fn(post) on the loop, soon. Any thread may call it (simulated: the only one). Posts of
 * one thread run in order. A post is lent until it runs. */
struct ch_post {
    struct ch_post *next;
    void (*fn)(struct ch_post *post);
};
void ch_env_post(struct ch_env *env, struct ch_post *post);
/* background.c: counts a client's call, takes the load of a reply, and gives the load that the
 * running fiber's background work has met. */
void ch__client_load_count(struct ch_env *env);
void ch__client_load_heard(uint32_t percent);
uint32_t ch__client_load(struct ch_env *env);
/* inflate.c: inflates gzip or zlib data. RESOURCE_EXHAUSTED beyond bytes_max, INVALID_ARGUMENT for
 * data that does not inflate. */
struct base_status ch__inflate(struct base_bytes in, size_t bytes_max,
                               struct base_buf *out) BASE_MUST_CHECK;
/* ---- real env only ---- */
/* The completion queue (struct grpc_completion_queue *). A tag given to gRPC is a struct ch_tag *:
 * the loop calls run(tag, ok). */
struct ch_tag {
    void (*run)(struct ch_tag *tag, bool ok);
};
struct grpc_completion_queue *ch_env_cq(struct ch_env *env);
/* Keeps the loop turning (as a live fiber does) while gRPC still owes tags. */
void ch_env_hold(struct ch_env *env);
void ch_env_release(struct ch_env *env);

/* The folder of a path, on the heap. */
char *ch__path_parent(const char *path);

/* One thread of a real env takes SIGTERM, SIGINT and SIGHUP; all others block them. A child process
 * must unblock them. */
/* Cancels the main fiber, as SIGTERM does. */
void ch_env_stop_main(struct ch_env *env);

#endif
