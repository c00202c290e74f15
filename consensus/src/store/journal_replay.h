/* journal_replay.h: the entries of a journal, and how they reach their stores after a crash. */
#ifndef CON_JOURNAL_REPLAY_H
#define CON_JOURNAL_REPLAY_H

#include "consensus/store.h"
#include "segment.h"

/* A batch of a store, and its place. */
struct con__redo {
    struct base_bytes name; /* of the store's folder */
    uint64_t member, segment, offset;
    struct con_batch batch;
};
void con__redo_put(const struct con__redo *redo, struct base_buf *out);
bool con__redo_take(struct base_bytes in, struct con__redo *redo) BASE_MUST_CHECK;
/* The most that an entry of `len` bytes takes, in the journal or in its store's segment. */
size_t con__redo_bytes(size_t len);

/* Loads the journal's `log`, and makes its batches durable in the stores in `dir`. None of them may
 * be open. *last: index of the last entry. *bytes: the sum of con__redo_bytes. */
struct base_status con__journal_replay(struct ch_env *env, const char *dir,
                                       const struct con_store *log, uint64_t *last,
                                       uint64_t *bytes) CH_WAITS BASE_MUST_CHECK;

#endif
