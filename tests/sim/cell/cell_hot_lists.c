/* cell_hot_lists.c: crowds of callers read and append to four lists. A caller that has not read a
 * list appends by a transform, and increments the list's length. Whatever happens:
 *  1. the history is strictly serializable (tests/checker), and has every acknowledged append;
 *  2. the reads of a transaction fit one place in that order, even if it never commits. No read
 *     time is compared, because a snapshot may advance;
 *  3. the length counts the elements, and an increment returns the place of its own element.
 * With patient clients, no write outside a transaction fails, and no transfer gives up.
 *
 * After a while the callers go on to a new generation of lists. So lists stay short, and reads
 * often meet entities that are about to be created. */
#include "cell.h"
#include "chassis/sync.h"
#include "excused.h"

enum { LISTS = 4, ALL = (1 << LISTS) - 1, GENERATION_CALLERS = 60 };
enum { READS_MAX = 3, ATTEMPTS_MAX = 5, PAUSE_MS_MAX = 20, STALL_S_MAX = 6 };
enum { VANISH_ONE_IN = 50, STALL_ONE_IN = 25, MODE_CHANGE_ONE_IN = 20 };

struct place {
    int64_t generation, element, length;
    size_t list;
};

static struct {
    struct check_history *history;
    int processes;
    int64_t callers, elements;
    struct place *places; /* of the acknowledged increments */
    size_t place_count;
} hot;

struct read {
    struct attempt *attempt;
    unsigned lists; /* a bit for each */
    bool by_query, done;
    struct list {
        int64_t *elements;
        size_t count;
    } found[LISTS];
};

struct attempt {
    struct ds_api *api;
    struct base_arena *arena;
    int64_t generation;
    ch_time invoked;
    struct base_bytes token; /* empty outside a transaction */
    struct read reads[READS_MAX];
    size_t read_count;
    int64_t appended[LISTS];
};

static uint64_t below(const struct attempt *self, uint64_t bound)
{
    return ch_random_below(self->api->env, bound);
}

/* One or two. */
static unsigned some_lists(const struct attempt *self)
{
    unsigned one = 1u << below(self, LISTS);

    return below(self, 3) ? one : one | 1u << below(self, LISTS);
}

/* cell_shards.c cuts between these names. */
static const char *name_of(const struct attempt *self, size_t list)
{
    return base_arena_printf(self->arena, "l%zu-%" PRId64, list, self->generation);
}

static void note(const struct attempt *self, enum check_type type, bool with_appends)
{
    size_t txn = check_begin(hot.history, hot.processes++, self->invoked);

    for (const struct read *read = self->reads; read < self->reads + self->read_count; read++)
        for (size_t i = 0; read->done && i < LISTS; i++)
            if (read->lists >> i & 1)
                check_read(hot.history, txn, name_of(self, i), read->found[i].elements,
                           read->found[i].count);
    for (size_t i = 0; with_appends && i < LISTS; i++)
        if (self->appended[i])
            check_append(hot.history, txn, name_of(self, i), self->appended[i]);
    check_end(hot.history, txn, type, ch_now(self->api->env), 0);
}

/* ---- reads ---- */

static void read_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct read *read = arg;
    struct attempt *self = read->attempt;
    struct ds_asked asked = { .kind = "List", .property = "generation", .value = self->generation };
    ds_entity *looked_up[LISTS], **found = looked_up;
    ds_key *keys[LISTS];
    size_t count = 0;

    for (size_t i = 0; i < LISTS; i++)
        if (read->lists >> i & 1)
            keys[count++] = ds_key_new(self->arena, "List", name_of(self, i));
    read->done = read->by_query
                     ? ds_query(self->api, self->arena, self->token, &asked, &found, &count)
                     : ds_lookup(self->api, self->arena, self->token, keys, count, found);
    for (size_t i = 0; read->done && i < count; i++) {
        if (!found[i])
            continue;
        struct list *list = &read->found[ds_name(found[i]).data[1] - '0'];

        list->count = ds_ints(self->arena, found[i], "elements", &list->elements);
        MUST(ds_int(found[i], "length") == (int64_t)list->count,
             "%.*s has %zu elements, and the length %" PRId64, BASE_FMT(ds_name(found[i])),
             list->count, ds_int(found[i], "length"));
    }
}

static struct read *read_add(struct attempt *self, unsigned lists, bool by_query)
{
    struct read *read = &self->reads[self->read_count++];

    *read = (struct read){ .attempt = self, .lists = by_query ? ALL : lists, .by_query = by_query };
    return read;
}

static CH_WAITS bool reads_run(struct attempt *self, bool at_once)
{
    bool done = true;

    if (at_once)
        ch_gather_each("reads", read_main, self->reads, self->read_count, sizeof(*self->reads));
    for (size_t i = 0; done && i < self->read_count; i++) {
        if (!at_once && i > 0 && below(self, 2))
            (void)!ch_sleep_until(
                self->api->env, ch_in(self->api->env, (ch_time)below(self, PAUSE_MS_MAX * CH_MS)));
        if (!at_once && !self->reads[i].done)
            read_main(&self->reads[i]);
        done = self->reads[i].done;
    }
    note(self, CHECK_OK, false);
    if (!done && self->token.len > 0)
        ds_rollback(self->api, self->arena, self->token);
    return done;
}

/* ---- writes ---- */

static ds_mutation *append_new(struct attempt *self, size_t i)
{
    struct base_arena *arena = self->arena;
    ds_entity *entity = ds_entity_new(arena, "List", name_of(self, i));
    const struct list *old = NULL;

    self->appended[i] = ++hot.elements;
    ds_set_int(arena, entity, "generation", self->generation);
    for (size_t r = 0; r < self->read_count; r++)
        if (self->reads[r].lists >> i & 1)
            old = &self->reads[r].found[i];
    if (!old) {
        ds_mutation *mutation = ds_increment(arena, entity, "length");

        ds_also_append(arena, mutation, "elements", self->appended[i]);
        return mutation;
    }
    int64_t *elements = BASE_NEW_ARRAY(arena, int64_t, old->count + 1);

    for (size_t k = 0; k <= old->count; k++)
        elements[k] = k < old->count ? old->elements[k] : self->appended[i];
    ds_set_ints(arena, entity, "elements", elements, old->count + 1);
    ds_set_int(arena, entity, "length", (int64_t)old->count + 1);
    return ds_upsert(arena, entity);
}

static CH_WAITS bool commit(struct attempt *self, unsigned lists)
{
    static const enum check_type types[] = {
        [DS_DONE] = CHECK_OK, [DS_FAILED] = CHECK_FAIL, [DS_UNKNOWN] = CHECK_INFO
    };
    ds_mutation *mutations[LISTS];
    struct ds_result results[LISTS] = { 0 };
    size_t written[LISTS], count = 0;

    for (size_t i = 0; i < LISTS; i++) {
        if (lists >> i & 1) {
            written[count] = i;
            mutations[count++] = append_new(self, i);
        }
    }
    enum ds_outcome outcome =
        ds_commit(self->api, self->arena, self->token, mutations, count, results);

    note(self, types[outcome], true);
    for (size_t i = 0; outcome == DS_DONE && i < count; i++) {
        if (mutations[i]->n_property_transforms == 0)
            continue;
        BASE_GROW(&cell.arena, hot.places, hot.place_count);
        hot.places[hot.place_count++] =
            (struct place){ self->generation, self->appended[written[i]], results[i].incremented,
                            written[i] };
    }
    return outcome == DS_DONE;
}

/* ---- callers ---- */

/* Reads two lists in one lookup, appends to both, and retries as Google's clients do. */
static CH_WAITS bool transfer(const struct attempt *fresh)
{
    unsigned lists = 3u << below(fresh, LISTS - 1);
    struct base_bytes previous = BASE_BYTES_EMPTY;

    for (size_t i = 0; i < ATTEMPTS_MAX; i++) {
        struct attempt self = *fresh;

        self.invoked = ch_now(self.api->env);
        read_add(&self, lists, false);
        if (ds_begin_again(self.api, self.arena, previous, &self.token) &&
            reads_run(&self, false) && commit(&self, lists))
            return true;
        if (self.api->code != BASE_ABORTED && self.api->code != BASE_OK)
            break;
        previous = self.token;
    }
    MUST(!cell.options.patient, "a transfer gave up: %s", fresh->api->said);
    return false;
}

static CH_WAITS bool any_transaction(struct attempt *self)
{
    unsigned read = 0;

    for (size_t i = 0, last = below(self, READS_MAX); i < READS_MAX && i <= last; i++) {
        unsigned lists = some_lists(self);

        read |= read_add(self, lists, below(self, 6) == 0)->lists;
    }
    if (!ds_begin(self->api, self->arena, DS_READ_WRITE, &self->token) ||
        !reads_run(self, below(self, 4) == 0))
        return false;
    if (below(self, VANISH_ONE_IN) == 0)
        return true;
    switch (below(self, 8)) {
    case 0:
        ds_rollback(self->api, self->arena, self->token);
        return true;
    case 1:
        return commit(self, 0);
    case 2:
    case 3:
        return commit(self, read);
    default:
        return commit(self, some_lists(self));
    }
}

/* While a transaction has its locks, what it has read cannot change. So this one stalls until it
 * has lost them to a writer, and then reads on. It holds up only an old generation. */
static CH_WAITS bool stalled_transaction(struct attempt *self)
{
    self->generation = (int64_t)below(self, (uint64_t)self->generation);
    struct attempt writer = *self;
    unsigned lists = some_lists(self);

    read_add(self, lists, below(self, 3) == 0);
    if (!ds_begin(self->api, self->arena, DS_READ_WRITE, &self->token) || !reads_run(self, false))
        return false;
    for (ch_time end = ch_in(self->api->env, STALL_S_MAX * CH_S); writer.invoked < end;) {
        if (commit(&writer, ALL) || self->api->code != BASE_ABORTED)
            break;
        writer.invoked = ch_now(self->api->env);
    }
    if (below(self, 3))
        read_add(self, some_lists(self), false);
    return reads_run(self, false) && commit(self, some_lists(self));
}

static CH_WAITS bool lone_write(struct attempt *self)
{
    bool done = commit(self, some_lists(self));

    MUST(done || !cell.options.patient, "a write outside transactions failed: %s", self->api->said);
    return done;
}

static CH_WAITS bool lone_read(struct attempt *self)
{
    self->read_count = 0;
    read_add(self, ALL, below(self, 2));
    return reads_run(self, false);
}

static CH_WAITS bool caller(struct ds_api *api, struct base_arena *arena)
{
    struct attempt self = { .api = api,
                            .arena = arena,
                            .generation = hot.callers++ / GENERATION_CALLERS,
                            .invoked = ch_now(api->env) };
    uint64_t choice = below(&self, 10);

    if (choice == 0)
        return lone_read(&self);
    if (choice <= 2 || (cell.options.patient && cell.options.mode != CELL_PESSIMISTIC))
        return lone_write(&self);
    if (!cell.options.patient && self.generation > 0 && below(&self, STALL_ONE_IN) == 0)
        return stalled_transaction(&self);
    bool done = choice == 3 || cell.options.patient ? transfer(&self) : any_transaction(&self);

    excused_add("transactions on hot lists", !done, 1);
    return done;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    if (cell.options.mode == CELL_CHANGING && ch_random_below(api->env, MODE_CHANGE_ONE_IN) == 0)
        ds_set_pessimistic(api, arena, ch_random_below(api->env, 2));
    return cell_crowd(api, caller);
}

/* ---- the load ---- */

static void begin(struct ds_api *api)
{
    hot.history = check_new();
}

static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    for (int64_t generation = 0; generation * GENERATION_CALLERS < hot.callers; generation++) {
        struct attempt self = {
            .api = api, .arena = arena, .generation = generation, .invoked = ch_now(api->env)
        };

        while (!lone_read(&self))
            base_arena_reset(arena);
        for (size_t i = 0; i < hot.place_count; i++) {
            const struct place *place = &hot.places[i];
            const struct list *list = &self.reads[0].found[place->list];
            size_t at = (size_t)place->length - 1;

            MUST(place->generation != generation ||
                     (at < list->count && list->elements[at] == place->element),
                 "the append of %" PRId64 " to %s returned the length %" PRId64
                 ", but is not there",
                 place->element, name_of(&self, place->list), place->length);
        }
    }
    cell_history_check(hot.history);
}

static void end(void)
{
    if (hot.history)
        check_free(hot.history);
    memset(&hot, 0, sizeof(hot));
}

const struct cell_load hot_lists_load = { "hot lists", begin, step, check, end };
