/* guard.c: keeps a copy from following a source that was lost or replaced. See copy.h.
 *
 * The target may then be the only copy of the data. Most sources have no identity that would show
 * a replacement. So before a pass writes anything, a *census* compares the keys of both sides, and
 * the copy stops if the source lacks most of some group of the target's items. A table that is
 * followed by its change stream needs no census, because only rows that the stream names change.
 *
 * The source may also be replaced while a pass runs. So a set may lose only about as many items as
 * the census has found missing. Before it loses more, it is counted again. */
#include <inttypes.h>
#include <stdlib.h>

#include "copy.h"

enum {
    HEAD_KEYS = 200,
    /* This bounds the memory. A further group still counts as a part of its set. */
    GROUPS_MAX = 1000000
};

/* The target's items in a family, a namespace or the like, and how many the source lacks. */
struct group {
    uint64_t items, lost;
    UT_hash_handle hh;
    char label[];
};

/* What a census reads. The first pass of a large copy may resume many times, and must not read
 * again all that it has copied. So it counts all keys only if one of two cheap counts looks bad. */
enum scope {
    SCOPE_HEAD,  /* the first keys of each set, as a sample of what has been copied */
    SCOPE_REST,  /* the keys that the ranges have yet to pass, which are all that they can delete */
    SCOPE_WHOLE, /* all keys */
};

struct copy_census {
    enum scope scope;
    struct group *groups; /* a hash table, in the order of their first items */
    uint64_t items, lost; /* of all sets */
    struct base_arena arena;
};

bool copy_is_guarded(const struct copy *copy)
{
    return copy->mode == COPY_WRITE && (copy->complete || copy->resumed) && !copy->mass_delete;
}

struct base_status copy_guard_stop(const char *finding)
{
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "%s. The source may have been lost or replaced, so the copy has "
                            "stopped, and the target keeps that data. If the change is intended, "
                            "repeat the command with --allow-mass-delete",
                            finding);
}

/* ---- counting ---- */

void copy_census_add(struct copy_census *census, const char *label, bool lost)
{
    size_t len = strlen(label);
    struct group *group;

    HASH_FIND(hh, census->groups, label, len, group);
    if (!group && HASH_COUNT(census->groups) == GROUPS_MAX)
        return;
    if (!group) {
        group = base_arena_alloc(&census->arena, sizeof(*group) + len + 1);
        *group = (struct group){ 0 };
        memcpy(group->label, label, len + 1);
        HASH_ADD_KEYPTR(hh, census->groups, group->label, len, group);
    }
    group->items++;
    group->lost += lost;
}

void copy_census_take(struct copy *copy, struct copy_census *census, struct copy_set *set,
                      const struct copy_item *from, const struct copy_item *to,
                      struct base_arena *scratch)
{
    census->items++;
    census->lost += !from;
    set->counts.items++;
    set->counts.lost += !from;
    set->counts.shrunk += copy_is_loss(copy, from, to);
    copy->api->groups_count(census, set, from, to, scratch);
}

static struct base_status group_judge(struct copy *copy, const char *label, uint64_t lost,
                                      uint64_t items)
{
    BASE_ASSERT(lost <= items);
    if (lost <= COPY_FEW_ITEMS || lost <= items / 2)
        return BASE_STATUS_OK;
    return copy_guard_stop(base_arena_printf(
        &copy->pass, "the source lacks %" PRIu64 " of the %" PRIu64 " %s that the target has in %s",
        lost, items, copy->api->items, label));
}

static struct base_status groups_judge(struct copy *copy, const struct copy_census *census)
{
    for (const struct group *group = census->groups; group; group = group->hh.next)
        BASE_TRY(group_judge(copy, group->label, group->lost, group->items));
    return BASE_STATUS_OK;
}

/* The source's own deletions go on while the pass runs, so the set may lose twice as many items as
 * were missing. That must still not be most of them. */
static void set_admit(struct copy_set *set)
{
    set->losses_left = MIN(2 * set->counts.shrunk, MAX(set->counts.items / 2, COPY_FEW_ITEMS));
    set->guard = COPY_GUARD_COUNTED;
}

static void census_free(struct copy_census *census)
{
    HASH_CLEAR(hh, census->groups);
    base_arena_free(&census->arena);
}

/* ---- before a pass ---- */

static bool needs_census(const struct copy_set *set)
{
    return set->listed && set->guard != COPY_GUARD_BY_STREAM;
}

static CH_WAITS struct base_status head_count(struct copy *copy, struct copy_set *set)
{
    if (!needs_census(set))
        return BASE_STATUS_OK;
    return copy_keys_count(copy, copy->census, (struct copy_range){ .set = set }, HEAD_KEYS);
}

static CH_WAITS struct base_status range_count(struct copy *copy, struct copy_range *range)
{
    struct copy_range part = *range;

    if (copy->census->scope == SCOPE_WHOLE)
        part.after = copy_range_start(range);
    else if (range->done)
        return BASE_STATUS_OK;
    return copy_keys_count(copy, copy->census, part, SIZE_MAX);
}

/* A source with many small sets may lose all of them, so their sum counts too. But a change stream
 * that goes on shows that the source as a whole is still there. */
static struct base_status census_judge(struct copy *copy, const struct copy_census *census)
{
    bool has_stream = false;

    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        has_stream |= set->guard == COPY_GUARD_BY_STREAM;
        if (!needs_census(set))
            continue;
        BASE_TRY(group_judge(copy, set->label, set->counts.lost, set->counts.items));
        set_admit(set);
    }
    BASE_TRY(groups_judge(copy, census));
    return has_stream ? BASE_STATUS_OK : group_judge(copy, "all", census->lost, census->items);
}

/* Returns a failure to read. *verdict is OK, or the reason to stop, which the caller frees. */
static CH_WAITS struct base_status census_run(struct copy *copy, enum scope scope,
                                              struct base_status *verdict)
{
    struct copy_census census = { .scope = scope };

    for (struct copy_set *set = copy->sets; set; set = set->hh.next)
        set->counts = (struct copy_counts){ 0 };
    copy->census = &census;
    struct base_status status = scope == SCOPE_HEAD ? copy_sets_visit(copy, head_count)
                                                    : copy_ranges_visit(copy, range_count);

    *verdict = base_failed(status) ? BASE_STATUS_OK : census_judge(copy, &census);
    copy->census = NULL;
    census_free(&census);
    return status;
}

static CH_WAITS struct base_status set_prepare(struct copy *copy, struct copy_set *set)
{
    if (copy->complete) {
        copy_set_clear(set);
        copy_digest_reset(&set->next_digest, 0);
        set->read_whole = false;
        set->finding = COPY_SAME;
    }
    if (copy->api->set_identify)
        BASE_TRY(copy->api->set_identify(copy, set));
    bool by_stream = copy->complete && set->listed && set->changes_kept && set->since_us &&
                     copy->api->changes_have_deletions;

    set->guard = by_stream ? COPY_GUARD_BY_STREAM : COPY_GUARD_UNCOUNTED;
    return copy_is_guarded(copy) && needs_census(set) ? copy_set_split(copy, set) : BASE_STATUS_OK;
}

/* The changes of another database say nothing about the target, so all of it is compared. */
static struct base_status source_identify(struct copy *copy)
{
    struct base_bytes known = base_buf_bytes(&copy->source_id);

    if (!copy->surveyed_id.len || base_bytes_eq(known, copy->surveyed_id))
        return BASE_STATUS_OK;
    if (known.len && copy_is_guarded(copy))
        return copy_guard_stop(
            "the source's database has another uid than the one that was copied");
    for (struct copy_set *set = copy->sets; set && known.len; set = set->hh.next) {
        copy_set_clear(set);
        set->since_us = 0;
    }
    base_buf_set(&copy->source_id, copy->surveyed_id);
    return BASE_STATUS_OK;
}

struct base_status copy_guard_prepare(struct copy *copy)
{
    BASE_TRY(source_identify(copy));
    return copy_sets_visit(copy, set_prepare);
}

struct base_status copy_guard_pass(struct copy *copy)
{
    struct base_status verdict = BASE_STATUS_OK;

    if (!copy_is_guarded(copy))
        return BASE_STATUS_OK;
    if (!copy->complete) {
        BASE_TRY(census_run(copy, SCOPE_HEAD, &verdict));
        if (!base_failed(verdict))
            BASE_TRY(census_run(copy, SCOPE_REST, &verdict));
        if (base_status_drop(verdict) == BASE_OK)
            return BASE_STATUS_OK;
    }
    BASE_TRY(census_run(copy, SCOPE_WHOLE, &verdict));
    return verdict;
}

/* ---- during a pass ---- */

static CH_WAITS struct base_status set_count(struct copy *copy, struct copy_set *set)
{
    struct copy_census census = { .scope = SCOPE_WHOLE };

    set->guard = COPY_GUARD_UNCOUNTED; /* It stays so if the count stops the copy. */
    set->counts = (struct copy_counts){ 0 };
    struct base_status status =
        copy_keys_count(copy, &census, (struct copy_range){ .set = set }, SIZE_MAX);

    if (!base_failed(status))
        status = group_judge(copy, set->label, set->counts.lost, set->counts.items);
    if (!base_failed(status))
        status = groups_judge(copy, &census);
    if (!base_failed(status))
        set_admit(set);
    census_free(&census);
    return status;
}

struct base_status copy_guard_write(struct copy *copy, struct copy_set *set, size_t losses)
{
    struct base_status status = BASE_STATUS_OK;

    if (!copy_is_guarded(copy) || set->guard == COPY_GUARD_BY_STREAM)
        return status;
    /* The set's other workers wait here while one counts, and then go by its result. */
    BASE_TRY(ch_outcome_status(ch_mutex_lock(&set->counting, CH_NEVER), "wait for a count"));
    if (set->guard == COPY_GUARD_UNCOUNTED || losses > set->losses_left)
        status = set_count(copy, set);
    set->losses_left -= MIN(losses, set->losses_left);
    ch_mutex_unlock(&set->counting);
    return status;
}
