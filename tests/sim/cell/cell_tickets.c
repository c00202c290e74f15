/* cell_tickets.c: a transaction counts the tickets of a roll, and adds one under a new key that has
 * the count as its number. Only the counted range makes two of them conflict. Whatever happens:
 *  1. no number is given twice, so n tickets add up to n (n - 1) / 2 in every snapshot;
 *  2. a count, in a transaction or not, is no less than one that was known before it began. */
#include "cell.h"
#include "chassis/sync.h"

enum { ROLL = 12, ROLLS_MAX = 2000, BURST = 20 };

static struct {
    int64_t known[ROLLS_MAX];
    size_t roll; /* each is a kind */
} tickets;

static void begin(struct ds_api *api)
{
    (void)api;
    memset(&tickets, 0, sizeof(tickets));
}

static void learn(size_t roll, int64_t count)
{
    if (count > tickets.known[roll])
        tickets.known[roll] = count;
    if (roll == tickets.roll && count >= ROLL && roll + 1 < ROLLS_MAX)
        tickets.roll++;
}

static const char *kind_of(struct base_arena *arena, size_t roll)
{
    return base_arena_printf(arena, "Ticket%zu", roll);
}

/* `token` is empty, or of a transaction that has not read yet. Returns -1 if the call fails. */
static CH_WAITS int64_t count(struct ds_api *api, struct base_arena *arena, struct base_bytes token,
                              size_t roll, bool adds)
{
    struct ds_asked asked = { .kind = kind_of(arena, roll) };
    int64_t known = tickets.known[roll];
    struct ds_totals totals;

    if (!adds && ch_random_below(api->env, 2))
        asked.property = "used";
    if (!ds_aggregate(api, arena, token, &asked, adds ? "number" : NULL, &totals))
        return -1;
    MUST(totals.count >= known, "roll %zu has %" PRId64 " tickets, and had %" PRId64, roll,
         totals.count, known);
    MUST(!adds || totals.sum == totals.count * (totals.count - 1) / 2,
         "the %" PRId64 " tickets of roll %zu add up to %" PRId64, totals.count, roll, totals.sum);
    learn(roll, totals.count);
    return totals.count;
}

static void sum_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct ds_api *api = arg;
    struct base_arena arena = { 0 };
    size_t roll = ch_random_below(api->env, 2 * tickets.roll + 1);

    count(api, &arena, BASE_BYTES_EMPTY, roll < tickets.roll ? roll : tickets.roll, true);
    base_arena_free(&arena);
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    struct base_bytes token = BASE_BYTES_EMPTY;
    size_t roll = tickets.roll;

    if (cell.options.bursts && ch_random_below(api->env, 20) == 0)
        ch_gather_many("sums", BURST, sum_main, api);
    if (ch_random_below(api->env, 3) && !ds_begin(api, arena, DS_READ_WRITE, &token))
        return false;
    int64_t number = count(api, arena, token, roll, ch_random_below(api->env, 3) == 0);

    if (number < 0 || token.len == 0)
        return number >= 0;
    ds_entity *ticket = ds_entity_new(arena, kind_of(arena, roll), NULL);
    ds_mutation *mutation = ds_insert(arena, ticket);

    ds_set_int(arena, ticket, "number", number);
    ds_set_int(arena, ticket, "used", 0);
    if (ds_commit(api, arena, token, &mutation, 1, NULL) != DS_DONE)
        return false;
    learn(roll, number + 1);
    return true;
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    for (size_t roll = 0; roll <= tickets.roll; roll++)
        while (count(api, arena, BASE_BYTES_EMPTY, roll, true) < 0)
            base_arena_reset(arena);
}

const struct cell_load tickets_load = { "tickets", begin, step, check };
