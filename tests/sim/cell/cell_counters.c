/* cell_counters.c: crowds of callers insert, upsert, increment, delete and read one entity outside
 * transactions, and a few replace it in a transaction. Its history must be linearizable, with the
 * value that each increment returned and with each ALREADY_EXISTS. A missing entity counts as 0.
 * With patient clients, no write fails in any other way.
 *
 * The checker searches among all orders, so the callers soon go on to a new entity. */
#include "cell.h"
#include "excused.h"

enum { COUNTER_CALLERS = 14, COUNTERS_MAX = 1000, VALUE_STEP = 100 };
enum verb { READ, INSERT, UPSERT, DELETE, INCREMENT, REPLACE };

static struct counter {
    struct check_cas_op ops[COUNTER_CALLERS + 1];
    size_t count;
} counters[COUNTERS_MAX];
static size_t callers;

static void begin(struct ds_api *api)
{
    memset(counters, 0, sizeof(counters));
    callers = 0;
}

/* cell_shards.c cuts between these names. */
static ds_entity *entity_of(struct base_arena *arena, size_t counter)
{
    return ds_entity_new(arena, "Register",
                         base_arena_printf(arena, "r%zu-%zu", counter % 2, counter));
}

static CH_WAITS bool value_read(struct ds_api *api, struct base_arena *arena,
                                struct base_bytes token, size_t counter, int64_t *value)
{
    ds_entity *found;

    if (!ds_lookup(api, arena, token, &entity_of(arena, counter)->key, 1, &found))
        return false;
    *value = found ? ds_int(found, "v") : 0;
    return true;
}

static CH_WAITS bool counter_read(struct ds_api *api, struct base_arena *arena, size_t counter)
{
    struct check_cas_op op = { .kind = CHECK_CAS_READ, .start_ns = ch_now(api->env) };

    if (!value_read(api, arena, BASE_BYTES_EMPTY, counter, &op.to))
        return false;
    op.end_ns = ch_now(api->env);
    counters[counter].ops[counters[counter].count++] = op;
    return true;
}

static ds_mutation *mutation_of(struct base_arena *arena, ds_entity *entity, enum verb verb,
                                int64_t value)
{
    if (verb == DELETE)
        return ds_delete(arena, entity->key);
    if (verb == INCREMENT)
        return ds_increment(arena, entity, "v");
    ds_set_int(arena, entity, "v", value);
    return verb == INSERT ? ds_insert(arena, entity) : ds_upsert(arena, entity);
}

static CH_WAITS bool counter_write(struct ds_api *api, struct base_arena *arena, size_t counter,
                                   enum verb verb)
{
    struct check_cas_op op = { .kind = verb == UPSERT || verb == DELETE ? CHECK_CAS_WRITE
                                                                        : CHECK_CAS_CAS,
                               .to = verb == DELETE ? 0 : (int64_t)callers * VALUE_STEP,
                               .start_ns = ch_now(api->env) };
    ds_mutation *mutation = mutation_of(arena, entity_of(arena, counter), verb, op.to);
    struct base_bytes token = BASE_BYTES_EMPTY;
    struct ds_result result = { 0 };

    if (verb == REPLACE && (!ds_begin(api, arena, DS_READ_WRITE, &token) ||
                            !value_read(api, arena, token, counter, &op.from)))
        return false;
    enum ds_outcome outcome = ds_commit(api, arena, token, &mutation, 1, &result);

    op.end_ns = outcome == DS_UNKNOWN ? INT64_MAX : ch_now(api->env);
    op.failed = outcome == DS_FAILED && api->code == BASE_ALREADY_EXISTS;
    MUST(!op.failed || verb == INSERT, "a write that is no insert failed: %s", api->said);
    if (verb == INCREMENT) {
        op.kind = outcome == DS_DONE ? CHECK_CAS_CAS : CHECK_CAS_INCREMENT;
        op.from = result.incremented - 1;
        op.to = result.incremented;
    }
    if (outcome != DS_FAILED || op.failed)
        counters[counter].ops[counters[counter].count++] = op;
    return outcome == DS_DONE || op.failed;
}

static CH_WAITS bool caller(struct ds_api *api, struct base_arena *arena)
{
    static const enum verb verbs[] = { READ,      INSERT,    UPSERT,    DELETE,
                                       INCREMENT, INCREMENT, INCREMENT, REPLACE };
    enum verb verb = verbs[ch_random_below(api->env, sizeof(verbs) / sizeof(*verbs))];
    size_t counter = callers++ / COUNTER_CALLERS;

    MUST(counter < COUNTERS_MAX, "too many counters");
    if (verb == READ)
        return counter_read(api, arena, counter);
    bool done = counter_write(api, arena, counter, verb);

    MUST(done || verb == REPLACE || !cell.options.patient,
         "a write outside transactions failed: %s", api->said);
    excused_add("writes of counters", !done, 1);
    return done;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    return cell_crowd(api, caller);
}

static const char *history_text(struct base_arena *arena, const struct counter *counter)
{
    static const char *const kinds[] = { "read", "write", "swap", "increment" };
    const char *text = "";

    for (const struct check_cas_op *op = counter->ops; op < counter->ops + counter->count; op++)
        text = base_arena_printf(arena, "%s\n%.6f to %.6f: %s %" PRId64 " -> %" PRId64 "%s", text,
                                 (double)op->start_ns / 1e9, (double)op->end_ns / 1e9,
                                 kinds[op->kind], op->from, op->to, op->failed ? " failed" : "");
    return text;
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    for (size_t i = 0; i * COUNTER_CALLERS < callers; i++) {
        while (!counter_read(api, arena, i))
            base_arena_reset(arena);
        MUST(check_cas(counters[i].ops, counters[i].count, 0), "counter %zu is not linearizable:%s",
             i, history_text(arena, &counters[i]));
    }
}

const struct cell_load counters_load = { "counters", begin, step, check };
