/* change.h: what a commit does to its entities: it applies mutations, in order, to what is stored.
 * The functions read and write no rows. They let other fibers run now and then, since a commit may
 * have a hundred thousand mutations.
 *
 * A change is one entity of a commit with all its mutations. First the mutations are laid out:
 * checked, keys completed, those of one entity joined. Then, for each try of the commit, the old
 * entities are given and the mutations applied. Applying never alters the request, so it can be
 * repeated.
 *
 * New ids are derived from the commit's seed (a transaction's id), so a commit that is sent again
 * names the same entities. */
#ifndef QUERYAPI_CHANGE_H
#define QUERYAPI_CHANGE_H

#include "base/arena_mark.h"
#include "chassis/fiber.h"
#include "queryapi/check.h"
#include "entity/stored.h"
#include "request/server.h"

struct qry_change {
    struct txn_key row;
    qry_key *key;
    struct qry_stored old;
    /* The bytes of unindexed values that `old` and `old_entity` lack (old_rows.c). */
    size_t trimmed;
    qry_entity *old_entity; /* decoded when old.found */
    qry_entity *entity;     /* after the mutations so far; NULL: there is none */
    uint64_t created;       /* 0: by this commit */
    bool written;           /* a mutation took effect */
    bool allocated;         /* the key's id was given here: */
    size_t mutation, draws; /* for which mutation, after how many that were taken */
    int last_op;            /* of the mutations laid out so far */
    /* The outcome, for results: */
    bool changed;            /* the row is rewritten, */
    struct base_bytes value; /* with this */
};
struct qry_changes {
    struct qry_change *items;
    size_t count;
    size_t *of_mutation;      /* index of the change of each mutation */
    bool *conflicts;          /* of each mutation */
    qry_value ***transformed; /* of each mutation: one value a transform */
};

enum { QRY_SEED_LEN = 16 };

/* A small request can take much memory: each mask and transform copies what it changes, and each
 * index row repeats the entity's key. So a commit calls this between its steps. It lets other
 * fibers run. INVALID_ARGUMENT: the request's arena holds more than QRY_COMMIT_MEMORY_MAX.
 * RESOURCE_EXHAUSTED: see qry_memory_count. */
struct base_status qry_commit_pause(struct qry_request *request) CH_WAITS BASE_MUST_CHECK;

/* Lays out mutations. `transactional`: an entity may have several, where the protocol allows it. */
struct base_status qry_changes_lay_out(const struct qry_scope *scope, qry_mutation **mutations,
                                       size_t count, bool transactional,
                                       const uint8_t seed[QRY_SEED_LEN], struct base_arena *arena,
                                       struct qry_changes *changes) CH_WAITS BASE_MUST_CHECK;
/* Gives a change another id, because its last one was taken. */
void qry_change_draw(struct qry_change *change, const uint8_t seed[QRY_SEED_LEN],
                     struct base_arena *arena);
/* Applies all mutations. Each change's old and old_entity must be set. NOT_FOUND, ALREADY_EXISTS
 * and FAILED_PRECONDITION name the key. */
struct base_status qry_changes_apply(struct qry_request *request, struct qry_changes *changes,
                                     qry_mutation **mutations, size_t count,
                                     uint64_t now_us) CH_WAITS BASE_MUST_CHECK;

/* Frees all that the request has allocated since `start`. The mutations of `in` can then be laid
 * out again, and the same seed gives the same ids. */
void qry_changes_undo(struct qry_request *request, struct qry_changes *changes,
                      qry_commit_request *in, struct base_arena_mark start);

#endif
