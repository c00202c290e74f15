/* copy.h: what the files of `strata copy` share.
 *
 * Both APIs are seen as *sets* (tables, or the kinds of namespaces) of *items* (rows or entities)
 * in the order of their keys. All work is one merge join of the two sides over a range or a list
 * of keys (compare.c). A copy writes the differences to the target, and --verify prints them.
 * --check reads only the source, and prints the items that the target would refuse.
 * Catching up finds the keys that have changed, and compares those. So any work can be repeated
 * after a kill, and no change is ever replayed. A guard stops a copy whose source has lost most of
 * its data (guard.c), and another stops one that would undo the target's own writes
 * (target_guard.c). */
#ifndef CLI_COPY_H
#define CLI_COPY_H

#include <sys/param.h>
#include <uthash.h>

#include "chassis/sync.h"
#include "digest.h"
#include "side.h"

enum { COPY_PAGE_ITEMS = 500, COPY_SETS_MAX = 10000000 };
/* The guard lets a set lose so many items, even if they are all, because a queue empties. */
enum { COPY_FEW_ITEMS = 20 };

/* The `space` of a set that spans namespaces (datastore_pool.c). No namespace has this name. */
#define COPY_POOL "*"

/* Appends to a repeated field that began empty, and returns the item. */
#define COPY_APPEND(arena, message, field, item)               \
    (BASE_GROW(arena, (message)->field, (message)->n_##field), \
     (message)->field[(message)->n_##field++] = (item))

/* The keys after `after`, up to and including `last`. An empty bound is no bound. */
struct copy_range {
    struct copy_set *set;
    struct base_buf after, last;
    bool keys_only; /* look only for items that one side lacks */
    bool done;
};

/* What the guard knows of a set in the running pass. */
enum copy_guard {
    COPY_GUARD_UNCOUNTED, /* Its keys must be counted before anything is written to it. */
    COPY_GUARD_COUNTED,   /* The source had most of its items. */
    COPY_GUARD_BY_STREAM, /* Only items that the source's change stream names are written. */
};

/* What the dry run of a pass has found out about a set. */
enum copy_finding {
    COPY_SAME,           /* It has met no difference, so the pass writes nothing to the set. */
    COPY_DIFFERS,        /* Either side may have caused the difference. */
    COPY_SOURCE_CHANGED, /* The change stream has a write that is newer than the digests. */
};

/* A part of the source's schema that the target had too, such as a family, an index or a view. */
struct copy_part {
    uint64_t name, definition; /* These are hashes. */
    bool confirmed;            /* This command has found the part on both sides. */
    UT_hash_handle hh;
};

struct copy_counts {
    uint64_t items;  /* that the target has */
    uint64_t lost;   /* those that the source lacks */
    uint64_t shrunk; /* those for which copy_is_loss holds */
};

struct copy_set {
    struct base_bytes space, name; /* a table has no namespace */
    const char *label;             /* for people */
    /* These are as the latest survey found them. */
    bool listed;
    bool target_lacks;  /* it cannot even be read there */
    bool changes_kept;  /* the source can tell later what changes from now on */
    bool expires;       /* only an item's value tells whether it has expired */
    const void *schema; /* the API's own; in the pass's arena */
    /* The state file has these. */
    int64_t since_us; /* the target has all earlier changes, once the ranges are done; 0: unknown */
    struct copy_range *ranges;
    size_t range_count;
    /* The names of the source table's families, each with its length, after an empty name for the
     * table itself. It is empty if the last pass has not met the table. */
    struct base_buf families;
    /* A continuation token, which only the change stream of the last pass accepts. Or empty. */
    struct base_buf stream_token;
    /* What the last complete pass has left in the target. */
    struct copy_digest digest;
    /* Both sides were written to, and a pass that reads only changes does not make them equal. So
     * the source needs a digest of its own, which is source_digest. */
    bool diverged;
    struct copy_digest source_digest;

    /* What the running pass leaves in the target. If the set is read whole, it covers the keys that
     * the ranges have passed. Otherwise it covers all keys, and each write adjusts it. */
    struct copy_digest next_digest;
    bool read_whole;
    enum copy_finding finding;
    struct copy_side *digesting; /* The side that is read into `found`, or NULL. */
    struct copy_digest found;
    enum copy_guard guard;
    struct copy_counts counts; /* of the latest census */
    uint64_t losses_left;      /* until it is counted again */
    struct ch_mutex counting;
    int64_t next_since_us;
    bool warned;
    UT_hash_handle hh;
};

struct copy_item {
    struct base_bytes key; /* never empty */
    void *value;           /* the API's own; NULL in a write deletes the item */
    size_t bytes;
    bool replaces; /* in a write: the target has the key */
};

struct copy_query {
    struct copy_set *set;
    struct base_bytes after, last;
    const struct base_bytes *keys; /* if there are some, they replace the range; sorted */
    size_t key_count;
    bool keys_only;
    size_t limit;
};
struct copy_page {
    struct base_arena arena;
    struct copy_item *items; /* sorted; without those that have expired */
    size_t count, bytes;
    struct base_bytes last; /* the last key that was read, even if its item has expired */
    bool more;
};

/* Keys that are to be compared. A zeroed one with `set` is empty. */
struct copy_keys {
    struct copy_set *set;
    struct base_arena arena;
    struct base_bytes keys[COPY_PAGE_ITEMS];
    size_t count;
};

struct copy;
struct copy_census;
struct copy_api {
    const char *name, *items; /* "datastore", "entities" */
    bool progress_in_bytes;
    bool changes_have_deletions;
    /* Lists the sets, and names what does not carry over. It changes nothing. */
    struct base_status (*survey)(struct copy *copy) CH_WAITS_SLOT;
    /* After a pass: fails if a restore has begun to fill a set of the source. It may be NULL. */
    struct base_status (*source_check)(struct copy *copy) CH_WAITS_SLOT;
    /* Before a pass, also for a set that is no longer listed: compares the source's set with the
     * one that the last pass met. It zeroes since_us if `changes` would miss something, and fails
     * if the guard stops the copy. It may be NULL. */
    struct base_status (*set_identify)(struct copy *copy, struct copy_set *set) CH_WAITS_SLOT;
    /* Calls copy_census_add for each group, other than its set, that the target's item `to` is in.
     * `from` is NULL if the source lacks the key. */
    void (*groups_count)(struct copy_census *census, const struct copy_set *set,
                         const struct copy_item *from, const struct copy_item *to,
                         struct base_arena *scratch);
    /* Whether the value `to` has cells in a family in which `from` has none. It may be NULL. */
    bool (*lacks_family)(const void *from, const void *to);
    /* Offers copy_schema_step each change that the target's schema needs. */
    struct base_status (*schema)(struct copy *copy) CH_WAITS_SLOT;
    /* For --check: asks the target whether it would take writes, and changes nothing. */
    struct base_status (*writes_check)(struct copy *copy) CH_WAITS_SLOT;
    /* Asks the source whether `changes` would work. It may be NULL. */
    struct base_status (*changes_check)(struct copy *copy,
                                        const struct copy_set *set) CH_WAITS_SLOT;
    /* Says why the target would refuse an item. It may change the item's value. */
    struct base_status (*item_check)(struct copy *copy, const struct copy_set *set,
                                     const struct copy_item *item,
                                     struct base_arena *arena) CH_WAITS_SLOT;
    /* Finds keys, in any order, that cut the set into about so many ranges. */
    struct base_status (*split)(struct copy *copy, const struct copy_set *set, size_t ranges,
                                struct base_arena *arena, struct base_bytes **keys,
                                size_t *count) CH_WAITS_SLOT;
    struct base_status (*read)(struct copy *copy, struct copy_side *side,
                               const struct copy_query *query,
                               struct copy_page *page) CH_WAITS_SLOT;
    struct base_status (*write)(struct copy *copy, const struct copy_set *set,
                                const struct copy_item *items, size_t count,
                                struct base_arena *arena) CH_WAITS_SLOT;
    /* Adds to `keys` all that have changed from the set's since_us until the pass began. It leaves
     * *found false if the source cannot tell. */
    struct base_status (*changes)(struct copy *copy, struct copy_keys *keys,
                                  bool *found) CH_WAITS_SLOT;
    bool (*equal)(void *a, void *b);
    /* Adds an item to a digest, or removes it. Items that are `equal` add the same. */
    void (*item_digest)(const struct copy_set *set, const struct copy_item *item, bool removes,
                        struct copy_digest *digest);
    const char *(*key_text)(struct base_arena *arena, const struct copy_set *set,
                            struct base_bytes key);
};
extern const struct copy_api copy_datastore, copy_bigtable;

struct copy {
    struct cli *cli;
    const struct copy_api *api;
    struct copy_side source, target;
    /* The flags. */
    enum { COPY_WRITE, COPY_CHECK, COPY_VERIFY } mode;
    const char *project, *database, *instance;
    const char *name_space; /* NULL: all */
    const char *changed;    /* the property with the time of an entity's last write, or NULL */
    char **names;           /* of the chosen kinds or tables */
    size_t name_count;      /* 0: all */
    int64_t parallel;
    struct copy_pace reads, writes; /* of items */
    bool overwrite, catch_up, follow, quick, mass_delete;
    /* The state file. */
    const char *identity, *state_path;
    struct copy_set *sets;     /* a hash table */
    bool complete;             /* the first pass is over */
    struct base_buf source_id; /* the uid of the database that was copied, or empty */
    uint64_t progress;
    int64_t digested_us;     /* when the last complete pass or --verify began; 0: unknown */
    struct copy_part *parts; /* a hash table */
    /* The running pass. */
    bool dry_run;
    struct base_arena pass;
    struct base_bytes surveyed_id; /* the source's uid now; empty if it has none */
    struct copy_census *census;    /* while the workers count */
    bool resumed;                  /* this command has continued from the state file */
    bool surveyed;                 /* this command has printed its notes */
    bool schema_left; /* `schema` has left something for a second call, after the data */
    const struct ch_method **probed; /* by copy_permission_check */
    size_t n_probed;
    struct qry_names unpooled; /* the namespaces that have sets of their own, sorted */
    struct qry_names reserved; /* what this command has said about reserved kinds in pools */
    int64_t began_us;
    uint64_t total; /* of the progress; 0: not known */
    uint64_t read, written, deleted, differences, obstacles;
};

/* Whether a dry run is over for this set. Its ranges then stay before their differences. */
static inline bool copy_dry_run_is_over(const struct copy *copy, const struct copy_set *set)
{
    return copy->dry_run && set->finding != COPY_SAME;
}

/* ---- passes.c ---- */
struct base_status copy_run(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* These have the workers call `job` for each set, or for each range of the listed sets. */
typedef struct base_status copy_set_job(struct copy *copy, struct copy_set *set);
typedef struct base_status copy_range_job(struct copy *copy, struct copy_range *range);
struct base_status copy_sets_visit(struct copy *copy, copy_set_job *job) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_ranges_visit(struct copy *copy,
                                     copy_range_job *job) CH_WAITS BASE_MUST_CHECK;
/* Cuts the set into ranges by samples of the source, unless it has ranges. */
struct base_status copy_set_split(struct copy *copy, struct copy_set *set) CH_WAITS BASE_MUST_CHECK;

/* ---- guard.c ---- */
/* The first pass of a new copy is not guarded, because there only --overwrite deletes. */
bool copy_is_guarded(const struct copy *copy);
/* The error with which the guard stops a copy. */
struct base_status copy_guard_stop(const char *finding) BASE_MUST_CHECK;
/* Call both before each pass that writes, guarded or not. They change nothing in the target. */
struct base_status copy_guard_prepare(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_guard_pass(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* Call it before each write, with the number of its items for which copy_is_loss holds. */
struct base_status copy_guard_write(struct copy *copy, struct copy_set *set,
                                    size_t losses) CH_WAITS BASE_MUST_CHECK;
/* Counts the target's item `to`. `from` is NULL if the source lacks its key. */
void copy_census_take(struct copy *copy, struct copy_census *census, struct copy_set *set,
                      const struct copy_item *from, const struct copy_item *to,
                      struct base_arena *scratch);
/* Counts an item in the group that this text names for people. The text is copied. */
void copy_census_add(struct copy_census *census, const char *label, bool lost);

/* ---- target_guard.c ---- */
/* Call it after a dry run. It fails if a set differs although its source has not changed. */
struct base_status copy_target_guard(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* Call it before a pass writes. The state file loses the digests of the sets that differ. */
struct base_status copy_digests_suspend(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* Call it when a pass is complete, or --verify has found the sides equal. */
void copy_digests_renew(struct copy *copy);
/* Records that both sides have this part of the schema. `what` names it for people. */
void copy_part_keep(struct copy *copy, const char *what, struct base_bytes definition);
/* Call it before the target gets a part of the source's schema. It fails if the target had it. */
struct base_status copy_part_guard(const struct copy *copy, const char *what,
                                   struct base_bytes definition) BASE_MUST_CHECK;
/* Finds the part, or adds it with this definition. */
struct copy_part *copy_part_get(struct copy *copy, uint64_t name, uint64_t definition);

/* ---- report.c ---- */
/* Prints a note of the check, in the first survey only. */
void copy_note(const struct copy *copy, const char *fmt, ...) BASE_PRINTF(2, 3);
/* Names something that is neither copied nor compared. The note is `what`, followed by `rest`. With
 * a NULL `rest`, only --verify prints it. */
void copy_omit(const struct copy *copy, const char *what, const char *rest);
/* Prints what the target's schema lacks. Returns true if the caller is to add it. */
bool copy_schema_step(struct copy *copy, const char *what);
/* Prints a difference that a copy does not remove. */
void copy_difference(struct copy *copy, const char *how, const char *what);
/* Takes a failure that stops a copy. --check prints it and returns OK, so that one run finds all
 * of them. Otherwise this returns the status. */
struct base_status copy_obstacle(struct copy *copy, struct base_status status) BASE_MUST_CHECK;
/* For --check, and does nothing otherwise: sends the target a request that can have no effect, to
 * learn whether the method is permitted. Servers check permissions before they look at the request
 * (Google's AIP-211). A refusal is an obstacle. An admin method is tried only once. */
struct base_status copy_permission_check(struct copy *copy, const struct ch_method *method,
                                         const void *request) CH_WAITS BASE_MUST_CHECK;

/* ---- compare.c ---- */
/* Advances the range's `after` as it goes. */
struct base_status copy_range_compare(struct copy *copy,
                                      struct copy_range *range) CH_WAITS BASE_MUST_CHECK;
/* Gives the census the target's items in the range, but looks at no more than `most` keys. */
struct base_status copy_keys_count(struct copy *copy, struct copy_census *census,
                                   struct copy_range range, size_t most) CH_WAITS BASE_MUST_CHECK;
/* Adds all of the range, from its first key, to the set's `found`. Items of the target also go into
 * next_digest, unless the pass reads the set whole. */
struct base_status copy_range_digest(struct copy *copy,
                                     const struct copy_range *range) CH_WAITS BASE_MUST_CHECK;
/* Whether the target would lose the item `to`, or a family of it. Either item may be NULL. */
bool copy_is_loss(const struct copy *copy, const struct copy_item *from,
                  const struct copy_item *to);
/* _add compares the keys when there are enough, and _end compares the rest unless `status` is a
 * failure. _end frees them. */
struct base_status copy_keys_add(struct copy *copy, struct copy_keys *keys,
                                 struct base_bytes key) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_keys_end(struct copy *copy, struct copy_keys *keys,
                                 struct base_status status) CH_WAITS BASE_MUST_CHECK;
/* Sorts keys, and returns how many remain without duplicates. */
size_t copy_keys_sort(struct base_bytes *keys, size_t count);
/* Takes an item that was read. Its key is in the page's arena. A NULL value has expired. */
void copy_page_add(struct copy_page *page, struct copy_item item);

/* ---- state.c ---- */
/* Finds or adds a set. */
struct base_status copy_set_get(struct copy *copy, struct base_bytes space, struct base_bytes name,
                                struct copy_set **set) BASE_MUST_CHECK;
/* Replaces the set's ranges with those between these sorted keys. */
void copy_set_cut(struct copy_set *set, const struct base_bytes *keys, size_t count);
void copy_set_clear(struct copy_set *set);
/* The bound `after` that the range had before it advanced. */
struct base_buf copy_range_start(const struct copy_range *range);
/* Sets state_path, which depends on `identity`. */
struct base_status copy_state_load(struct copy *copy, bool *found) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_state_save(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* The same for --verify, which may run beside a copy that saves the file too. */
struct base_status copy_state_replace(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* Tries whether the file could be saved, and leaves it as it is. */
struct base_status copy_state_check(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
/* Forgets all progress, and keeps the sets. */
void copy_state_reset(struct copy *copy);

#endif
