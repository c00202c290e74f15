/* stored.h: the calls of txlayer.h on keys as they are stored, and how keys of a generation map to
 * these (README.md, Generations). */
#ifndef TXLAYER_CLIENT_STORED_H
#define TXLAYER_CLIENT_STORED_H

#include "message.h"
#include "txlayer/generations.h"

/* ---- reads.c, commits.c, locks.c and client.c, or a test's double ---- */
struct base_status txn__stored_get(struct txn_client *client, const char *database,
                                   uint64_t timestamp, const struct txn_key *keys, size_t count,
                                   size_t bytes_max, ch_time deadline, struct base_arena *arena,
                                   struct txn_value *values,
                                   uint64_t *read_at) CH_WAITS BASE_MUST_CHECK;
/* `generation` is NULL, or gets the row TXN__GENERATION_KEY at the page's timestamp. */
struct base_status txn__stored_scan(struct txn_client *client, const char *database,
                                    uint64_t timestamp, const struct txn_scan *scan,
                                    ch_time deadline, struct base_arena *arena,
                                    struct txn_page *page,
                                    struct txn_value *generation) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__stored_commit(struct txn_client *client, const char *database,
                                      const struct txn_commit *commit, ch_time deadline,
                                      uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__stored_lock(struct txn_client *client, const char *database,
                                    const struct txn_lock *lock, ch_time deadline,
                                    uint64_t *timestamp) CH_WAITS BASE_MUST_CHECK;
struct base_status txn__stored_refresh(struct txn_client *client, const char *database,
                                       const struct txn_lock *reads, uint64_t from, uint64_t to,
                                       ch_time deadline) CH_WAITS BASE_MUST_CHECK;

struct txn__generations {
    struct ch_env *env;
    bool used; /* the client's option */
    struct txn__cached_generation *cache;
};
struct txn__generations *txn__generations_of(struct txn_client *client);

/* ---- generations.c ---- */
void txn__generations_free(struct txn__generations *generations);

/* A generation, which is known to be the current one at all timestamps from `since` to `until`. */
struct txn__known {
    struct txn_generation generation;
    uint64_t since, until;
};
/* Decodes the row TXN__GENERATION_KEY, and caches it. */
struct base_status txn__generation_learn(struct txn_client *client, const char *database,
                                         const struct txn_value *row, uint64_t read_at,
                                         struct txn__known *known) BASE_MUST_CHECK;
struct txn_write txn__generation_write(struct base_arena *arena, struct txn_generation generation);
struct base_bytes txn__stored_key(struct base_arena *arena, uint64_t generation,
                                  struct base_bytes key);
/* The commit with stored keys, and with TXN__GENERATION_KEY among its reads. Its arrays have room
 * for `more` further read keys and writes. */
struct txn__mapped {
    struct txn_commit commit;
    struct txn_key *reads;
    struct txn_write *writes;
};
struct txn__mapped txn__commit_map(struct base_arena *arena, const struct txn_commit *commit,
                                   uint64_t read_from, uint64_t written_to, size_t more) CH_WAITS;

#endif
