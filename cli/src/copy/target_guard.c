/* target_guard.c: keeps a copy from undoing what the program has written to the target after the
 * switch-over. See copy.h.
 *
 * Each set has a digest of what the last complete pass has left in the target, which is also what
 * that pass has seen in the source. A pass that catches up begins with a *dry run*, which compares
 * each set up to its first difference. If the source still matches the digest of a set that
 * differs, the difference is the target's own, and the copy stops.
 *
 * The source is billed for its reads, so it is asked last. It must have changed if its change
 * stream has a new record, or if the target still matches the digest.
 *
 * The pass writes nothing to a set in which the dry run has found no difference. So it does not
 * matter at which moment of a pass the program begins to write. */
#include "copy.h"

/* A side hides expired data by its own clock, which may be so far ahead of this host's. */
enum { CLOCK_AHEAD_S = 60 };

static struct base_status target_stop(const char *what)
{
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "since the last pass, %s changed in the target, but not in the source. "
        "The copy has stopped, and the target keeps its changes. If your program has switched "
        "over, do not run this command again. To discard the changes, run it with --overwrite, and "
        "without --catch-up and --follow",
        what);
}

/* ---- the data ---- */

static bool needs_target_digest(const struct copy_set *set)
{
    if (!set->listed || set->finding == COPY_SOURCE_CHANGED)
        return false;
    if (!set->digest.unknown)
        return set->finding == COPY_DIFFERS;
    /* The pass gets a lost digest back from the target, unless it reads the set whole anyway. A
     * table with a change stream may be too large for that, so it waits for --verify. */
    return !set->read_whole && set->guard != COPY_GUARD_BY_STREAM;
}

static CH_WAITS struct base_status set_split(struct copy *copy, struct copy_set *set)
{
    return set->digesting ? copy_set_split(copy, set) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status range_digest(struct copy *copy, struct copy_range *range)
{
    return range->set->digesting ? copy_range_digest(copy, range) : BASE_STATUS_OK;
}

static bool found_matches(const struct copy *copy, const struct copy_set *set,
                          const struct copy_digest *kept)
{
    int64_t now_s = ch_wall_us(copy->cli->env) / 1000000;

    return copy_digest_matches(kept, &set->found, now_s + CLOCK_AHEAD_S);
}

static const struct copy_digest *source_digest_of(const struct copy_set *set)
{
    return set->diverged ? &set->source_digest : &set->digest;
}

static CH_WAITS struct base_status targets_digest(struct copy *copy)
{
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        set->digesting = needs_target_digest(set) ? &copy->target : NULL;
        copy_digest_reset(&set->found, set->digest.base_s);
        if (set->digesting && !set->read_whole)
            copy_digest_reset(&set->next_digest, copy->began_us / 1000000);
    }
    BASE_TRY(copy_sets_visit(copy, set_split));
    return copy_ranges_visit(copy, range_digest);
}

/* Reads the source's sets whose target no longer matches its digest. */
static CH_WAITS struct base_status sources_digest(struct copy *copy)
{
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        if (!set->digesting)
            continue;
        bool written = !set->digest.unknown && !found_matches(copy, set, &set->digest);

        /* A pass that reads all of a set also meets what the target has kept of earlier writes. */
        written |= !set->digest.unknown && set->diverged && set->read_whole;
        set->digesting = written ? &copy->source : NULL;
        copy_digest_reset(&set->found, source_digest_of(set)->base_s);
    }
    return copy_ranges_visit(copy, range_digest);
}

struct base_status copy_target_guard(struct copy *copy)
{
    BASE_ASSERT(copy->complete);
    BASE_TRY(targets_digest(copy));
    BASE_TRY(sources_digest(copy));
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        if (set->digesting && found_matches(copy, set, source_digest_of(set)))
            return target_stop(set->label);
        if (set->finding == COPY_SAME)
            continue;
        set->diverged = set->digesting != NULL;
        copy_digest_assign(&set->source_digest, &set->found);
    }
    return BASE_STATUS_OK;
}

/* Otherwise the writes of an interrupted pass would look like the program's, if the source then
 * returned to its earlier data, as a queue does. */
struct base_status copy_digests_suspend(struct copy *copy)
{
    bool any = false;

    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        set->digest.unknown |= set->finding != COPY_SAME;
        any |= set->finding != COPY_SAME;
    }
    return any ? copy_state_save(copy) : BASE_STATUS_OK;
}

/* ---- the schema ---- */

struct copy_part *copy_part_get(struct copy *copy, uint64_t name, uint64_t definition)
{
    struct copy_part *part;

    HASH_FIND(hh, copy->parts, &name, sizeof(name), part);
    if (part)
        return part;
    part = BASE_NEW(&copy->cli->arena, struct copy_part);
    *part = (struct copy_part){ .name = name, .definition = definition };
    HASH_ADD(hh, copy->parts, name, sizeof(name), part);
    return part;
}

void copy_part_keep(struct copy *copy, const char *what, struct base_bytes definition)
{
    struct copy_part *part = copy_part_get(copy, copy_hash(base_bytes_str(what), 0), 0);

    part->definition = copy_hash(definition, 0);
    part->confirmed = true;
}

struct base_status copy_part_guard(const struct copy *copy, const char *what,
                                   struct base_bytes definition)
{
    uint64_t name = copy_hash(base_bytes_str(what), 0);
    const struct copy_part *part;

    HASH_FIND(hh, copy->parts, &name, sizeof(name), part);
    if (copy->complete && part && part->definition == copy_hash(definition, 0))
        return target_stop(what);
    return BASE_STATUS_OK;
}

/* ---- after a pass ---- */

void copy_digests_renew(struct copy *copy)
{
    struct copy_part *part, *following;

    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        copy_digest_assign(&set->digest, &set->next_digest);
        set->diverged &= set->listed && !set->read_whole;
    }
    /* The source no longer has these parts. If it gets one again, that is its own change. */
    HASH_ITER(hh, copy->parts, part, following)
    {
        if (!part->confirmed)
            HASH_DEL(copy->parts, part);
    }
    copy->digested_us = copy->began_us;
    copy->complete = true;
}
