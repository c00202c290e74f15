/* next_failure.c: says what would stop if one more machine failed. Machines whose failures would
 * have the same effect share a sentence. */
#include "verdict.h"

enum { NAMED_MAX = 8 }; /* machines or shards in a sentence */

int console__blockservers_spare(const console_blocks *blocks)
{
    int machines = 0;

    for (size_t i = 0; i < blocks->n_servers; i++) {
        bool first = blocks->servers[i]->live;

        for (size_t k = 0; first && k < i; k++)
            first = !blocks->servers[k]->live ||
                    !base_bytes_eq(ch_bytes_of(blocks->servers[k]->machine),
                                   ch_bytes_of(blocks->servers[i]->machine));
        machines += first;
    }
    return machines - 2;
}

static bool has_blockserver(const console_blocks *blocks, const char *machine)
{
    for (size_t i = 0; i < blocks->n_servers; i++)
        if (blocks->servers[i]->live && is(blocks->servers[i]->machine, machine))
            return true;
    return false;
}

/* Whether the group has a majority now, and would have none without the machine. */
static bool needs(const struct console__group *group, const char *machine)
{
    int voters = 0;

    for (size_t i = 0; i < group->machine_count; i++)
        voters += same(group->machines[i], machine);
    return spare_of(group) >= 0 && voters > spare_of(group);
}

/* "a, b or c". */
static const char *list_of(struct verdict *v, const ProtobufCBinaryData *names, size_t count,
                           const char *last)
{
    size_t named = count > NAMED_MAX ? NAMED_MAX - 1 : count;
    const char *text = "";

    for (size_t i = 0; i < named; i++)
        text = TEXT(v, "%s%s%s", text,
                    i == 0           ? ""
                    : i + 1 == count ? TEXT(v, " %s ", last)
                                     : ", ",
                    STR(v, names[i]));
    return named < count ? TEXT(v, "%s %s %zu more", text, last, count - named) : text;
}

/* The end of the sentence. NULL: nothing would stop. */
static const char *effect_of(struct verdict *v, const CONSOLE_PB(NextFailure) * failure,
                             const char *machine)
{
    const console_blocks *blocks = v->seen->blocks;
    bool no_writes =
        blocks && console__blockservers_spare(blocks) <= 0 && has_blockserver(blocks, machine);

    for (size_t i = 0; i < failure->n_groups; i++)
        if (!base_bytes_starts_with(ch_bytes_of(failure->groups[i]), BASE_BYTES_LIT("shard-")))
            return TEXT(v, "cluster %s stops, because the %ss lose their majority", v->seen->cell,
                        STR(v, failure->groups[i]));
    if (no_writes)
        return TEXT(v, "cluster %s stops, because too few machines have a blockserver",
                    v->seen->cell);
    if (!failure->n_groups)
        return NULL;
    return TEXT(v, "Datastore stops for the databases on %s",
                list_of(v, failure->groups, failure->n_groups, "and"));
}

static bool have_one_effect(const CONSOLE_PB(NextFailure) * a, const CONSOLE_PB(NextFailure) * b)
{
    bool equal =
        a->n_groups == b->n_groups && base_bytes_eq(ch_bytes_of(a->text), ch_bytes_of(b->text));

    for (size_t i = 0; equal && i < a->n_groups; i++)
        equal = base_bytes_eq(ch_bytes_of(a->groups[i]), ch_bytes_of(b->groups[i]));
    return equal;
}

static void machine_add(struct verdict *v, const char *machine)
{
    CONSOLE_PB(Status) *status = v->status;
    CONSOLE_PB(NextFailure) *failure = CONSOLE_NEW(v->arena, NextFailure, next_failure);

    for (const struct console__group *group = v->seen->groups;
         group < v->seen->groups + v->seen->group_count; group++)
        if (needs(group, machine)) {
            BASE_GROW(v->arena, failure->groups, failure->n_groups);
            failure->groups[failure->n_groups++] = ch_data_str(group->name);
        }
    const char *effect = effect_of(v, failure, machine);
    size_t at = 0;

    if (!effect)
        return;
    failure->text = ch_data_str(effect);
    while (at < status->n_next_failures && !have_one_effect(status->next_failures[at], failure))
        at++;
    if (at == status->n_next_failures) {
        BASE_GROW(v->arena, status->next_failures, status->n_next_failures);
        status->next_failures[status->n_next_failures++] = failure;
    }
    failure = status->next_failures[at];
    BASE_GROW(v->arena, failure->machines, failure->n_machines);
    failure->machines[failure->n_machines++] = ch_data_str(machine);
}

void console__judge_next_failure(struct verdict *v)
{
    const Strata__Clustermgr__V1__ListMachinesReply *all = v->seen->census.machines;

    for (size_t i = 0; i < all->n_machines; i++)
        if (all->machines[i]->up)
            machine_add(v, STR(v, all->machines[i]->name));
    for (size_t i = 0; i < v->status->n_next_failures; i++) {
        CONSOLE_PB(NextFailure) *failure = v->status->next_failures[i];

        failure->text = ch_data_str(TEXT(v, "If %s fails, %s.",
                                         list_of(v, failure->machines, failure->n_machines, "or"),
                                         STR(v, failure->text)));
    }
}
