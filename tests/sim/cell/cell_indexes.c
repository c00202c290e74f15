/* cell_indexes.c: cards, put in and taken out by everybody, while composite indexes over them are
 * loaded and built. Whatever happens: once an index is said to be built, it shows in every snapshot
 * what a scan of the kind shows there, in its order. Counts and sums agree with the scan too. */
#include "cell.h"
#include "chassis/sync.h"

enum { CARDS = 40, VALUES = 6, TAGS_MAX = 4, BUILD_S = 20, INDEXES = 5 };

static const struct {
    const char *yaml;
    struct ds_asked asked; /* with any value of its property */
} indexes[INDEXES] = {
    { "indexes:\n- kind: Card\n  properties:\n  - name: a\n  - name: b\n",
      { .kind = "Card", .property = "a", .order = { { "b" } } } },
    { "indexes:\n- kind: Card\n  properties:\n  - name: a\n  - name: b\n    direction: desc\n",
      { .kind = "Card", .property = "a", .order = { { "b", true } } } },
    { "indexes:\n- kind: Card\n  properties:\n  - name: b\n  - name: a\n",
      { .kind = "Card", .order = { { "b" }, { "a" } } } },
    { "indexes:\n- kind: Card\n  properties:\n  - name: b\n    direction: desc\n  - name: a\n",
      { .kind = "Card", .order = { { "b", true }, { "a" } } } },
    { "indexes:\n- kind: Card\n  properties:\n  - name: tags\n  - name: b\n",
      { .kind = "Card", .property = "tags", .order = { { "b" } } } },
};

static struct {
    bool built[INDEXES];
    size_t writes, queries;
} cards;

static CH_WAITS bool write_some(struct ds_api *api, struct base_arena *arena)
{
    ds_mutation *mutations[3];
    size_t first = ch_random_below(api->env, CARDS), count = 1 + ch_random_below(api->env, 3);

    for (size_t i = 0; i < count; i++) {
        const char *name = base_arena_printf(arena, "c%zu", (first + i) % CARDS);
        ds_entity *card = ds_entity_new(arena, "Card", name);
        int64_t tags[TAGS_MAX];

        for (size_t t = 0; t < TAGS_MAX; t++)
            tags[t] = (int64_t)ch_random_below(api->env, VALUES);
        ds_set_int(arena, card, "a", (int64_t)ch_random_below(api->env, VALUES));
        ds_set_int(arena, card, "b", (int64_t)ch_random_below(api->env, VALUES));
        ds_set_ints(arena, card, "tags", tags, 1 + ch_random_below(api->env, TAGS_MAX));
        mutations[i] =
            ch_random_below(api->env, 3) ? ds_upsert(arena, card) : ds_delete(arena, card->key);
    }
    if (ds_commit(api, arena, BASE_BYTES_EMPTY, mutations, count, NULL) != DS_DONE)
        return false;
    cards.writes++;
    return true;
}

/* So that the first builds have several pages. */
static CH_WAITS void begin(struct ds_api *api)
{
    struct base_arena arena = { 0 };

    memset(&cards, 0, sizeof(cards));
    for (int i = 0; i < CARDS / 3; i++)
        write_some(api, &arena);
    base_arena_free(&arena);
}

static void order_check(const struct ds_asked *asked, const ds_entity *a, const ds_entity *b)
{
    for (size_t i = 0; i < 2 && asked->order[i].property; i++) {
        int64_t x = ds_int(a, asked->order[i].property), y = ds_int(b, asked->order[i].property);

        if (x == y)
            continue;
        MUST(asked->order[i].descending ? x > y : x < y, "%.*s and %.*s are out of order by %s",
             BASE_FMT(ds_name(a)), BASE_FMT(ds_name(b)), asked->order[i].property);
        return;
    }
}

/* A count by a built-in index, or a sum by the composite one. */
static CH_WAITS bool totals_check(struct ds_api *api, struct base_arena *arena,
                                  struct base_bytes token, struct ds_asked asked, ds_entity **found,
                                  size_t count)
{
    const char *added = ch_random_below(api->env, 2) ? "b" : NULL;
    struct ds_totals totals;
    int64_t sum = 0;

    if (!added)
        asked.order[0].property = NULL;
    if (!ds_aggregate(api, arena, token, &asked, added, &totals))
        return false;
    for (size_t i = 0; added && i < count; i++)
        sum += ds_int(found[i], added);
    MUST(totals.count == (int64_t)count && totals.sum == sum,
         "%" PRId64 " cards add up to %" PRId64 "; by a scan %zu to %" PRId64, totals.count,
         totals.sum, count, sum);
    return true;
}

/* In one snapshot: by the index and by a scan. */
static CH_WAITS bool compare(struct ds_api *api, struct base_arena *arena, size_t index,
                             int64_t value)
{
    static const struct ds_asked by_kind = { .kind = "Card", .first = 2 };
    struct ds_asked asked = indexes[index].asked;
    struct base_bytes token;
    ds_entity **all, **found;
    size_t all_count, count, wanted = 0;

    asked.value = value;
    if (!ds_begin(api, arena, DS_READ_ONLY, &token) ||
        !ds_query(api, arena, token, &by_kind, &all, &all_count) ||
        !ds_query(api, arena, token, &asked, &found, &count))
        return false;
    for (size_t i = 0; i < all_count; i++) {
        size_t times = 0;

        for (size_t k = 0; k < count; k++)
            times += ds_same_key(all[i]->key, found[k]->key);
        MUST(times == (!asked.property || ds_has_int(all[i], asked.property, value)),
             "%.*s: by index %zu, value %" PRId64 ", it is there %zu times; a scan says otherwise",
             BASE_FMT(ds_name(all[i])), index, value, times);
        wanted += times;
    }
    MUST(wanted == count, "index %zu shows %zu cards, %zu of them by a scan", index, count, wanted);
    for (size_t k = 1; k < count; k++)
        order_check(&asked, found[k - 1], found[k]);
    cards.queries++;
    return totals_check(api, arena, token, asked, found, count);
}

static void write_main(void *api)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };

    for (int i = 0; i < CARDS / 2 && write_some(api, &arena); i++)
        base_arena_reset(&arena);
    base_arena_free(&arena);
}

/* The other clients write too seldom to meet a page of the build. */
static CH_WAITS bool load_beside_writes(struct ds_api *api, struct base_arena *arena, size_t index)
{
    struct ch_gather writer;

    ch_gather_init(&writer, "writer");
    ch_gather_add(&writer, write_main, api);
    bool ok = ds_load_indexes(api, arena, indexes[index].yaml, BUILD_S * CH_S);

    ch_gather_wait(&writer);
    return ok;
}

static CH_WAITS bool step(struct ds_api *api, struct base_arena *arena, struct cell_client *client)
{
    size_t index = ch_random_below(api->env, INDEXES);
    bool ok;

    if (ch_random_below(api->env, 2)) {
        ok = write_some(api, arena);
    } else if (cards.built[index]) {
        ok = compare(api, arena, index, (int64_t)ch_random_below(api->env, VALUES));
    } else {
        ok = load_beside_writes(api, arena, index);
        cards.built[index] |= ok;
    }
    return ok;
}

static CH_WAITS void check_all(struct ds_api *api, struct base_arena *arena, int64_t values)
{
    for (size_t i = 0; i < INDEXES; i++) {
        int tries = 0;

        while (!cards.built[i] && !ds_load_indexes(api, arena, indexes[i].yaml, BUILD_S * CH_S))
            MUST(++tries < 5, "index %zu is not built after %d s of peace", i, tries * BUILD_S);
        for (int64_t value = 0; value < values; value++)
            while (!compare(api, arena, i, value))
                base_arena_reset(arena);
    }
}

/* An index that is made again gets the same id, so it would show what a removal has left. */
static CH_WAITS void check(struct ds_api *api, struct base_arena *arena)
{
    check_all(api, arena, VALUES);
    for (int tries = 0; !ds_index_is_removed(api, arena, INDEXES); tries++) {
        MUST(tries < 100, "an index is not removed after 30 s of peace");
        cell_rest(300 * CH_MS, 300 * CH_MS);
    }
    for (int i = 0; i < 5; i++)
        write_some(api, arena);
    memset(cards.built, 0, sizeof(cards.built));
    check_all(api, arena, 1);
    if (getenv("STRATA_VERBOSE"))
        fprintf(stderr, "seed %" PRIu64 ": cards: %zu writes, %zu queries by index\n", cell.seed,
                cards.writes, cards.queries);
}

const struct cell_load indexes_load = { "indexes", begin, step, check };
