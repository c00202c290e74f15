/* consensus/recover.h: makes a new group from one member's store, when the old group has lost its
 * majority for good, or its only log is damaged.
 *
 *     status = con_survey(env, dir, &survey);          what survives; enough for a dry run
 *     status = con_recover(env, dir, &survey, &how);   the store is now that of a group of one
 *     con_survey_free(&survey);
 *
 * This gives up Raft's guarantees. Committed entries that the survivor lacks are lost, and entries
 * that were never committed take effect. The owner must make its state safe against both.
 *
 * A term's upper half is its group's *generation*: 0 until the first recovery. Members of different
 * generations refuse each other. The lower half goes on counting, and jumps at a recovery, so
 * `term << 32` still grows. No file has a new format, so this works at every feature level. */
#ifndef CONSENSUS_RECOVER_H
#define CONSENSUS_RECOVER_H

#include "chassis/env.h"
#include "consensus/entry.h"

static inline uint32_t con_generation(uint64_t term)
{
    return (uint32_t)(term >> 32);
}

/* What can be read of a store. All zeros: nothing. */
struct con_survey {
    struct base_arena arena;  /* holds all that the fields point to */
    const char *source;       /* the directory that was read */
    const char *damage;       /* the first damage, with its file; NULL: the store is sound */
    bool corrected;           /* checksums have corrected all damage, so no entry is lost */
    uint64_t member;          /* 0: there is no store */
    uint64_t term;            /* the greatest that it has seen */
    struct con_config config; /* the newest that survives; count 0: none */

    /* What survives: a snapshot (index 0: none), and the entries that follow it without a gap. */
    uint64_t snapshot_index, snapshot_term;
    struct base_bytes state;
    struct con_entry *entries; /* of all kinds; the owner applies those of CON_ENTRY_COMMAND */
    size_t entry_count;
    uint64_t last, last_term; /* of the last of these; 0: nothing survives */

    /* Entries that can be read behind a gap, by index. There may be further gaps among them and
     * after them. The owner may apply one only if the lost ones cannot have changed its meaning. */
    struct con_entry *stranded;
    size_t stranded_count;
};

/* Reads the store in `dir`, and its newest writes from the shared journal beside `dir`, if they are
 * there. Damage is no failure, and neither is a missing directory. A member sets a damaged store
 * aside when it starts, so if the store is empty, the newest `damaged-N` in `dir` is read instead.
 * A witness's snapshot has no state, so nothing survives of a witness that has one.
 *
 * It takes no lock, and changes nothing, except that it completes a recovery that was killed after
 * its point of no return. Free the survey in any case. */
struct base_status con_survey(struct ch_env *env, const char *dir,
                              struct con_survey *survey) CH_WAITS BASE_MUST_CHECK;
void con_survey_free(struct con_survey *survey);
/* Puts a state of the owner's making in the place of the snapshot and the entries. It is lent. */
void con_survey_replace(struct con_survey *survey, struct base_bytes state);

struct con_recovery {
    const char *self;                  /* as in con_log_options; NULL for a log without a node */
    const struct base_bytes *commands; /* follow the surviving entries; no level is checked */
    size_t command_count;
    uint64_t term_seen; /* the greatest term of the group that is known from elsewhere; may be 0 */
};

/* Replaces the closed store in `dir` by that of a new group, whose only member has a new id. Its
 * log has the survey's snapshot and entries, and then the commands. The owner may first shorten the
 * survey's `entry_count`, or put in a `state` and `snapshot_index` of its own with no entries.
 * *term (unless NULL) gets the new group's first term. Empty members join it as usual.
 *
 * The old files move to `dir`/replaced-N. After a kill or a failure, `dir` opens as the old store
 * or as the new one. A repeat makes yet another generation, and appends the commands again.
 * FAILED_PRECONDITION: a process has the store open. */
struct base_status con_recover(struct ch_env *env, const char *dir, const struct con_survey *survey,
                               const struct con_recovery *how,
                               uint64_t *term) CH_WAITS BASE_MUST_CHECK;

/* Moves the closed store of an old member to `dir`/replaced-N. The next one in `dir` is empty, and
 * can join the new group. */
struct base_status con_recover_wipe(struct ch_env *env, const char *dir) CH_WAITS BASE_MUST_CHECK;

#endif
