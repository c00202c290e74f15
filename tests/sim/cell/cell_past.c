/* cell_past.c: indexed entities that are updated, deleted and created again, and read in the past.
 * A transaction takes them from one *state* to the next, and a state follows from its number alone.
 * Whatever happens:
 *  1. a lookup, query or count shows one state, and none before the last acknowledged one;
 *  2. at a commit's time it shows that commit's state, and a microsecond earlier the state before;
 *  3. such a read is refused only if it is older than the retention;
 *  4. within the retention, a base_version from before an entity's deletion is a conflict.
 *
 * The entities have the kind of cell_lists.c, because cell_shards.c cuts that most often. So a
 * world has only one of the two loads. */
#include <sys/param.h>

#include "base/codec.h"
#include "cell.h"
#include "excused.h"

#define KIND "List"

enum { ENTITIES = 20, COLORS = 3, STATES_MAX = 4000, NOTE_BYTES = 200, US_A_SECOND = 1000000 };
enum { THINK_MS = 1500, LAST_READS = 24, PATIENCE_S = 120 };
enum { AHEAD_S = 4 }; /* a new leader's time may be so far ahead (txlayer/README.md, T2) */
enum how { LOOKUP, BY_KEY, BY_REV, BY_COLOR, COUNT, COUNT_COLOR, SUM, HOWS };

static struct past {
    int64_t known, sent;         /* states */
    int64_t time_us[STATES_MAX]; /* of a state's commit; 0: it was not acknowledged */
    int64_t newest_us;
} past;

/* ---- the model ---- */

/* Some entities change in every second state, and some stay for longer than the retention. */
static int64_t changed_in(size_t entity, int64_t state)
{
    int64_t period = 2 + (int64_t)(entity * entity / 8);

    return MAX(state - (state + (int64_t)entity) % period, MIN(state, 1));
}

/* The state that wrote the entity. 0: it is missing. */
static int64_t rev_of(size_t entity, int64_t state)
{
    int64_t rev = changed_in(entity, state);

    return base_hash(&rev, sizeof(rev), cell.seed * ENTITIES + entity) % 5 < 2 ? 0 : rev;
}

static const char *name_of(struct base_arena *arena, size_t entity)
{
    return base_arena_printf(arena, "l%zu-%zu", entity % CELL_LISTS, entity);
}

static bool is_too_old(int64_t time_us)
{
    return time_us < MAX(ch_wall_us(cell_env()), past.newest_us) +
                         (AHEAD_S - cell.options.history_s) * US_A_SECOND;
}

/* ---- writes ---- */

static ds_mutation *change_of(struct base_arena *arena, size_t number, int64_t rev)
{
    ds_entity *entity = ds_entity_new(arena, KIND, name_of(arena, number));

    ds_set_int(arena, entity, "rev", rev);
    ds_set_int(arena, entity, "color", rev % COLORS);
    ds_set_text(arena, entity, "note",
                cell_text(arena, (uint64_t)rev << 20 | number << 10, NOTE_BYTES));
    return rev ? ds_upsert(arena, entity) : ds_delete(arena, entity->key);
}

static CH_WAITS bool advance(struct ds_api *api, struct base_arena *arena)
{
    ds_entity *head = ds_entity_new(arena, "State", "state"), *found;
    ds_mutation *mutations[1 + ENTITIES] = { ds_upsert(arena, head) };
    struct ds_result results[1 + ENTITIES] = { 0 };
    struct base_bytes token;
    int64_t known = past.known;
    size_t count = 1;

    if (!ds_begin(api, arena, DS_READ_WRITE, &token) ||
        !ds_lookup(api, arena, token, &head->key, 1, &found))
        return false;
    int64_t state = 1 + (found ? ds_int(found, "number") : 0);

    MUST(state > known, "state %" PRId64 " is lost", known);
    MUST(state < STATES_MAX, "too many states");
    ds_set_int(arena, head, "number", state);
    for (size_t i = 0; i < ENTITIES; i++)
        if (rev_of(i, state) != rev_of(i, state - 1))
            mutations[count++] = change_of(arena, i, rev_of(i, state));
    past.sent = MAX(past.sent, state);
    if (ds_commit(api, arena, token, mutations, count, results) != DS_DONE)
        return false;
    MUST(!past.time_us[state], "state %" PRId64 " is committed twice", state);
    past.time_us[state] = results[0].version;
    past.newest_us = MAX(past.newest_us, results[0].version);
    past.known = MAX(past.known, state);
    return true;
}

/* The mutation is a deletion, so that it changes nothing once the tombstone has expired. */
static CH_WAITS bool commit_stale(struct ds_api *api, struct base_arena *arena, size_t entity)
{
    int64_t deleted = past.known;

    while (deleted > 0 && (rev_of(entity, deleted) || !rev_of(entity, deleted - 1)))
        deleted--;
    if (!past.time_us[deleted])
        return advance(api, arena);
    ds_mutation *mutation = change_of(arena, entity, 0);

    mutation->conflict_detection_strategy_case =
        GOOGLE__DATASTORE__V1__MUTATION__CONFLICT_DETECTION_STRATEGY_BASE_VERSION;
    mutation->base_version = past.time_us[deleted] - 1;
    mutation->conflict_resolution_strategy =
        GOOGLE__DATASTORE__V1__MUTATION__CONFLICT_RESOLUTION_STRATEGY__FAIL;
    bool done = ds_commit(api, arena, BASE_BYTES_EMPTY, &mutation, 1, NULL) == DS_DONE;

    MUST(!done || is_too_old(mutation->base_version),
         "%s was deleted in state %" PRId64 ", but takes an earlier base_version",
         name_of(arena, entity), deleted);
    if (api->code == BASE_FAILED_PRECONDITION && !rev_of(entity, past.sent))
        ch_sim_probe(api->env, "stale version of a deleted entity refused");
    return done || api->code == BASE_FAILED_PRECONDITION;
}

/* ---- reads ---- */

struct reading {
    enum how how;
    struct ds_asked asked;
    int64_t revs[ENTITIES];
    struct ds_totals totals;
};

static CH_WAITS bool ask(struct ds_api *api, struct base_arena *arena, struct reading *reading)
{
    ds_key *keys[ENTITIES];
    ds_entity **found = BASE_NEW_ARRAY(arena, ds_entity *, ENTITIES);
    size_t count = ENTITIES;

    if (reading->how >= COUNT)
        return ds_aggregate(api, arena, BASE_BYTES_EMPTY, &reading->asked,
                            reading->how == SUM ? "rev" : NULL, &reading->totals);
    for (size_t i = 0; i < ENTITIES; i++)
        keys[i] = ds_key_new(arena, KIND, name_of(arena, i));
    if (!(reading->how == LOOKUP
              ? ds_lookup(api, arena, BASE_BYTES_EMPTY, keys, count, found)
              : ds_query(api, arena, BASE_BYTES_EMPTY, &reading->asked, &found, &count)))
        return false;
    for (size_t k = 0; k < count; k++) {
        reading->totals.count += found[k] != NULL;
        for (size_t i = 0; found[k] && i < ENTITIES; i++)
            if (ds_same_key(found[k]->key, keys[i]))
                reading->revs[i] = ds_int(found[k], "rev");
    }
    return true;
}

/* NULL: the reading shows that state. */
static const char *difference(const struct reading *reading, int64_t state,
                              struct base_arena *arena)
{
    struct ds_totals totals = { 0 };

    for (size_t i = 0; i < ENTITIES; i++) {
        int64_t rev = rev_of(i, state);

        if (reading->asked.property && rev % COLORS != reading->asked.value)
            rev = 0;
        if (reading->how < COUNT && reading->revs[i] != rev)
            return base_arena_printf(arena, "%s has rev %" PRId64 " instead of %" PRId64,
                                     name_of(arena, i), reading->revs[i], rev);
        totals.count += rev > 0;
        totals.sum += reading->how == SUM ? rev : 0;
    }
    if (totals.count == reading->totals.count && totals.sum == reading->totals.sum)
        return NULL;
    return base_arena_printf(
        arena, "count and sum are %" PRId64 " and %" PRId64 " instead of %" PRId64 " and %" PRId64,
        reading->totals.count, reading->totals.sum, totals.count, totals.sum);
}

/* Reads at or just before the commit of that state. If its time is unknown, reads the present. */
static CH_WAITS bool read_near(struct ds_api *api, struct base_arena *arena, enum how how,
                               int64_t commit)
{
    int64_t before = (int64_t)ch_random_below(api->env, 2);
    int64_t time_us = past.time_us[commit] ? past.time_us[commit] - before : 0;
    int64_t state = time_us ? commit - before : past.known;
    struct reading reading = { how,
                               { KIND, how == BY_COLOR || how == COUNT_COLOR ? "color" : NULL,
                                 (int64_t)ch_random_below(api->env, COLORS),
                                 .in_pieces = time_us > 0 || cell.options.thresholds } };

    if (how == BY_REV || how == COUNT) {
        reading.asked.order[0].property = "rev";
        reading.asked.order[0].descending = ch_random_below(api->env, 2);
    }
    api->read_time_us = time_us;
    bool done = ask(api, arena, &reading);

    api->read_time_us = 0;
    if (time_us)
        excused_add("reads in the past", !done, 1);
    if (!done && api->code == BASE_INVALID_ARGUMENT) {
        MUST(time_us && is_too_old(time_us), "a read %" PRId64 " ms in the past is refused: %s",
             (ch_wall_us(cell_env()) - time_us) / 1000, api->said);
        return true;
    }
    for (const char *wrong; done && (wrong = difference(&reading, state, arena)); state++)
        MUST(!time_us && state < past.sent,
             "a read of type %d at %" PRId64 " does not show state %" PRId64 " of %" PRId64 ": %s",
             (int)how, time_us, state, past.sent, wrong);
    return done;
}

/* Mostly within the retention. */
static int64_t some_commit(struct ch_env *env)
{
    int64_t state = 0;

    for (int tries = 0; tries < 6 && is_too_old(past.time_us[state]); tries++)
        state = (int64_t)ch_random_below(env, (uint64_t)past.known + 1);
    return state;
}

/* ---- the load ---- */

static void begin(struct ds_api *api)
{
    past = (struct past){ 0 };
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    uint64_t what = ch_random_below(api->env, 10);
    enum how how = (enum how)ch_random_below(api->env, HOWS);

    (void)!ch_sleep_until(api->env,
                          ch_in(api->env, (ch_time)ch_random_below(api->env, THINK_MS) * CH_MS));
    if (what < 4)
        return advance(api, arena);
    if (what == 4)
        return commit_stale(api, arena, ch_random_below(api->env, ENTITIES));
    return read_near(api, arena, how, what < 7 ? 0 : some_commit(api->env));
}

/* With zones, each server reads another table. */
static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    ch_time deadline = ch_in(api->env, PATIENCE_S * CH_S);

    for (size_t i = 0; i < LAST_READS; cell_rest(CH_MS, 10 * CH_MS)) {
        MUST(ch_now(api->env) < deadline, "the states cannot be read: %s", api->said);
        api->server = i % api->server_count;
        i += read_near(api, arena, (enum how)(i % HOWS), i % 2 ? some_commit(api->env) : 0);
    }
}

const struct cell_load past_load = { "past", begin, step, check };

void cell_past_write(struct ds_api *api)
{
    ch_time deadline = ch_in(api->env, PATIENCE_S * CH_S);

    begin(api);
    while (past.known < past.sent ||
           ch_sim_probe_count(cell.sim, "tablet history file written") < 2) {
        MUST(ch_now(api->env) < deadline, "no history file is written");
        advance(api, &cell.arena);
        cell_rest(0, 300 * CH_MS);
    }
}
