/* cell_registers.c: registers that are written without a transaction and read, judged for
 * linearizability by tests/checker. */
#include "cell.h"

enum { OPS_MAX = 6000 };

static struct {
    struct check_register_op ops[OPS_MAX];
    size_t count;
} registers[CELL_REGISTERS];
static int64_t next_value;

static const char *const register_names[] = { "r0", "r1", "r2" };

static void begin(struct ds_api *api)
{
    (void)api;
    memset(registers, 0, sizeof(registers));
    next_value = 0;
}

static struct check_register_op *op_new(size_t r)
{
    MUST(registers[r].count < OPS_MAX, "too many operations of a register");
    return &registers[r].ops[registers[r].count++];
}

static CH_WAITS bool register_write(struct ds_api *api, struct base_arena *arena, size_t r)
{
    ds_entity *entity = ds_entity_new(arena, "Register", register_names[r]);
    struct check_register_op op = { .is_write = true,
                                    .value = ++next_value,
                                    .start_ns = ch_now(api->env) };
    ds_mutation *mutation;
    enum ds_outcome outcome;

    ds_set_int(arena, entity, "v", op.value);
    mutation = ds_upsert(arena, entity);
    outcome = ds_commit(api, arena, BASE_BYTES_EMPTY, &mutation, 1, NULL);
    op.end_ns = outcome == DS_DONE ? ch_now(api->env) : INT64_MAX;
    if (outcome != DS_FAILED)
        *op_new(r) = op;
    return outcome == DS_DONE;
}

static CH_WAITS bool register_read(struct ds_api *api, struct base_arena *arena, size_t r)
{
    struct check_register_op op = { .start_ns = ch_now(api->env) };
    ds_key *key = ds_key_new(arena, "Register", register_names[r]);
    ds_entity *found;

    if (!ds_lookup(api, arena, BASE_BYTES_EMPTY, &key, 1, &found))
        return false;
    op.value = found ? ds_int(found, "v") : 0;
    op.end_ns = ch_now(api->env);
    *op_new(r) = op;
    return true;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    size_t r = ch_random_below(api->env, CELL_REGISTERS);

    return ch_random_below(api->env, 2) ? register_write(api, arena, r)
                                        : register_read(api, arena, r);
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    for (size_t r = 0; r < CELL_REGISTERS; r++) {
        const char *wrong;

        while (!register_read(api, arena, r))
            base_arena_reset(arena);
        wrong = check_register(registers[r].ops, registers[r].count);
        MUST(!wrong, "register %zu is not linearizable: %s", r, wrong);
    }
}

const struct cell_load registers_load = { "registers", begin, step, check };
