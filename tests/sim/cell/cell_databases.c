/* cell_databases.c: a database that is deleted and recreated while transactions write to it. The
 * first transaction after a deletion stores a founder with a new number. Every other stores a
 * member with the number of the founder that it has read. Each snapshot is checked:
 * 1. All members have their founder's number, so no transaction has spanned a deletion.
 * 2. A founder that was known before an acknowledged deletion is not seen after it.
 * 3. An acknowledged write is seen, unless a deletion may have followed it.
 * 4. Each founder that is gone has a deletion of its own. So a deletion whose outcome is unknown
 *    excuses one loss, and not all later ones. */
#include <sys/param.h>

#include "cell.h"
#include "excused.h"

enum { EVENTS_MAX = 4000, MEMBERS = 6, FOUNDER = MEMBERS, DELETES_ONE_IN = 8 };

struct span {
    ch_time start, end; /* an unknown outcome ends at CH_NEVER */
};
static struct {
    struct span deletions[EVENTS_MAX];
    struct written {
        struct span span;
        int64_t number;
        size_t member;
        bool seen; /* by a snapshot that had to show it */
    } writes[EVENTS_MAX];
    ch_time known_at[EVENTS_MAX]; /* by a founder's number: when it was first seen; 0: never */
    struct span ends[EVENTS_MAX]; /* by its number: it went in this time; an end of 0: it has not */
    size_t deletion_count, write_count;
    int64_t numbers;
} model;

/* Their groups lie on both sides of the cuts of cell_shards.c. */
static const char *const member_names[] = { "l0", "l1", "l2", "l3", "l4", "l5" };

static void begin(struct ds_api *api)
{
    memset(&model, 0, sizeof(model));
}

/* At some moment of the span the database had this founder, or none if the number is 0. */
static void know(int64_t number, struct span span)
{
    if (number && !model.known_at[number])
        model.known_at[number] = span.end;
    model.ends[number].start = MAX(model.ends[number].start, span.start);
    for (int64_t old = 1; old <= model.numbers; old++)
        if (old != number && model.known_at[old] && !model.ends[old].end &&
            (old < number || model.known_at[old] < span.start))
            model.ends[old].end = span.end;
}

static CH_WAITS bool founder_read(struct ds_api *api, struct base_arena *arena,
                                  struct base_bytes token, ch_time begun, int64_t *number)
{
    ds_key *key = ds_key_new(arena, "Account", "founder");
    ds_entity *found;

    if (!ds_lookup(api, arena, token, &key, 1, &found))
        return false;
    *number = found ? ds_int(found, "number") : 0;
    know(*number, (struct span){ begun, ch_now(api->env) });
    return true;
}

static CH_WAITS bool write_one(struct ds_api *api, struct base_arena *arena)
{
    struct written w = { .span.start = ch_now(api->env),
                         .member = ch_random_below(api->env, MEMBERS) };
    struct base_bytes token;

    if (!ds_begin(api, arena, DS_READ_WRITE, &token) ||
        !founder_read(api, arena, token, w.span.start, &w.number))
        return false;
    if (!w.number) {
        MUST(model.numbers + 1 < EVENTS_MAX, "too many founders");
        w.number = ++model.numbers;
        w.member = FOUNDER;
    }
    ds_entity *entity = w.member == FOUNDER ? ds_entity_new(arena, "Account", "founder")
                                            : ds_entity_new(arena, "List", member_names[w.member]);
    ds_set_int(arena, entity, "number", w.number);
    ds_mutation *mutation = ds_upsert(arena, entity);

    (void)!ch_sleep_until(api->env, ch_in(api->env, (ch_time)ch_random_below(api->env, CH_S / 2)));
    if (ds_commit(api, arena, token, &mutation, 1, NULL) != DS_DONE)
        return false;
    w.span.end = ch_now(api->env);
    know(w.number, w.span);
    MUST(model.write_count < EVENTS_MAX, "too many writes");
    model.writes[model.write_count++] = w;
    return true;
}

static CH_WAITS bool delete_all(struct ds_api *api, struct base_arena *arena)
{
    MUST(model.deletion_count < EVENTS_MAX, "too many deletions");
    struct span *span = &model.deletions[model.deletion_count++];

    *span = (struct span){ ch_now(api->env), CH_NEVER };
    enum ds_outcome outcome = ds_delete_database(api, arena);

    if (outcome == DS_FAILED)
        span->start = CH_NEVER;
    if (outcome != DS_DONE)
        return false;
    span->end = ch_now(api->env);
    ch_sim_probe(api->env, "database deleted");
    return true;
}

static void judge(struct span read, int64_t number, const bool *has)
{
    for (size_t i = 0; number && i < model.deletion_count; i++)
        MUST(model.deletions[i].start <= model.known_at[number] ||
                 model.deletions[i].end >= read.start,
             "founder %" PRId64 " has outlived a deletion", number);
    for (struct written *w = model.writes; w < model.writes + model.write_count; w++) {
        bool may_be_gone = w->span.end >= read.start;

        for (size_t i = 0; i < model.deletion_count && w->number != number; i++)
            may_be_gone |=
                model.deletions[i].end >= w->span.start && model.deletions[i].start <= read.end;
        MUST(may_be_gone || (w->number == number && has[w->member]),
             "write %zu of founder %" PRId64 " is lost; the founder is %" PRId64, w->member,
             w->number, number);
        w->seen |= !may_be_gone;
    }
}

/* Founders go in the order of their numbers. Each takes the deletion that ends first. */
static void ends_judge(void)
{
    bool used[EVENTS_MAX] = { 0 };

    for (int64_t number = 1; number <= model.numbers; number++) {
        const struct span *gone = &model.ends[number], *best = NULL;

        if (!gone->end)
            continue;
        for (size_t i = 0; i < model.deletion_count; i++) {
            const struct span *at = &model.deletions[i];

            if (!used[i] && at->start <= gone->end && at->end >= gone->start &&
                (!best || at->end < best->end))
                best = at;
        }
        MUST(best, "founder %" PRId64 " is gone without a deletion", number);
        used[best - model.deletions] = true;
    }
}

static CH_WAITS bool read_all(struct ds_api *api, struct base_arena *arena)
{
    struct span read = { .start = ch_now(api->env) };
    bool has[MEMBERS + 1] = { [FOUNDER] = true };
    struct base_bytes token;
    ds_entity **members;
    int64_t number;
    size_t count;

    if (!ds_begin(api, arena, DS_READ_ONLY, &token) ||
        !ds_query(api, arena, token, &(struct ds_asked){ .kind = "List" }, &members, &count) ||
        !founder_read(api, arena, token, read.start, &number))
        return false;
    read.end = ch_now(api->env);
    for (size_t i = 0; i < count; i++) {
        MUST(ds_int(members[i], "number") == number,
             "a member of founder %" PRId64 " is with founder %" PRId64,
             ds_int(members[i], "number"), number);
        has[ds_name(members[i]).data[1] - '0'] = true;
    }
    judge(read, number, has);
    ds_rollback(api, arena, token);
    return true;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    uint64_t choice = ch_random_below(api->env, DELETES_ONE_IN);

    api->database = CELL_DELETED_DATABASE;
    bool done = choice == 0  ? delete_all(api, arena)
                : choice % 2 ? write_one(api, arena)
                             : read_all(api, arena);

    api->database = "";
    return done;
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    api->database = CELL_DELETED_DATABASE;
    while (!read_all(api, arena))
        base_arena_reset(arena);
    api->database = "";
    ends_judge();
    for (size_t i = 0; i < model.write_count; i++)
        excused_add("writes between deletions", !model.writes[i].seen, 1);
}

const struct cell_load databases_load = { "databases", begin, step, check };
