/* contents.h: chooses the parts of a new backup and the timestamps at which they are read, and
 * notes what the backup must leave out. */
#ifndef BACKUP_CONTENTS_H
#define BACKUP_CONTENTS_H

#include "store/store.h"

struct bak__contents {
    struct base_arena *arena; /* holds all below */
    bak_part **parts;         /* each database has its timestamp */
    size_t count;
    uint64_t timestamp; /* the least of those */
    Strata__Backup__V1__LeftOut **left_out;
    size_t left_out_count;
    size_t timeouts; /* parts that were left out because they were unavailable */
};

/* Without options->at, every write that was acknowledged before this call is at or below its
 * database's timestamp. */
struct base_status bak__contents_choose(struct ch_env *env, const struct bak_cell *cell,
                                        const struct bak_options *options, struct base_arena *arena,
                                        struct bak__contents *contents) CH_WAITS BASE_MUST_CHECK;

/* Whether a read has failed because the servers of its part do not answer. */
bool bak__is_unavailable(const struct base_status *status);
/* Adds an entry to left_out, unless it is there. `name` must live as long as the arena. */
void bak__note_left_out(struct bak__contents *contents, struct base_bytes name, const char *reason);
/* Notes that the backup lacks a part. It fails when so many parts were unavailable that waiting for
 * each of the rest makes no sense. */
struct base_status bak__leave_out(struct bak__contents *contents, struct base_bytes name,
                                  const struct base_status *reason) BASE_MUST_CHECK;

#endif
