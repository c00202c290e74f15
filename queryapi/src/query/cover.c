/* cover.c: see cover.h. */
#include "cover.h"

#include <stdlib.h>

#include "base/search.h"

enum {
    SEARCH_STEPS_MAX = 5000, /* after which the search ends, if it has a cover */
    /* A filter in a prefix outweighs the keys' directions of all scans. */
    FILTER_SCORE = QRY_SCANS_MAX + 1,
};

struct candidate {
    const struct qry_index *index;
    qry_filter_set reach; /* what its scans can cover */
    size_t filters;       /* how many of them one scan covers */
    size_t score;
};

struct search {
    const struct qry_cover_problem *problem;
    struct candidate *candidates; /* the highest score first */
    size_t count;
    qry_filter_set wanted;
    size_t steps;
    struct qry_cover partial, *best;
};

/* ---- filters ---- */

static size_t size_of(qry_filter_set set)
{
    return (size_t)__builtin_popcountll((uint64_t)set) +
           (size_t)__builtin_popcountll((uint64_t)(set >> 64));
}

static qry_filter_set equalities_on(const struct qry_conjunction *c, struct base_bytes property)
{
    qry_filter_set set = 0;
    size_t e = BASE_SEARCH(i, c->equal_count, base_bytes_cmp(c->equals[i].property, property) < 0);
    for (; e < c->equal_count && base_bytes_eq(c->equals[e].property, property); e++)
        set |= qry_filter_bit(e);
    return set;
}

qry_filter_set qry_cover_assign(const struct qry_conjunction *c, const struct qry_index *index,
                                size_t lead, qry_filter_set covered, size_t *equal_of)
{
    qry_filter_set used = 0;
    for (size_t i = 0; i < lead; i++) {
        qry_filter_set all = equalities_on(c, index->properties[i].name);
        qry_filter_set unused = all & ~used, fresh = unused & ~covered;
        if (!all)
            return 0;
        size_t e = qry_filter_first(fresh ? fresh : unused ? unused : all);
        used |= qry_filter_bit(e);
        if (equal_of)
            equal_of[i] = e;
    }
    return used;
}

/* What one more scan of the index covers. */
static qry_filter_set covered_by(const struct search *s, const struct qry_index *index,
                                 qry_filter_set covered)
{
    const struct qry_conjunction *c = s->problem->conjunction;
    size_t lead = index->property_count - s->problem->order_count;
    *s->problem->steps += lead * c->equal_count;
    return qry_cover_assign(c, index, lead, covered, NULL) |
           (index->ancestor ? s->wanted & qry_filter_bit(c->equal_count) : 0);
}

/* ---- candidates ---- */

static bool has_key_direction(const struct qry_cover_problem *p, const struct qry_index *index)
{
    return (index->key_descending != p->reverse) == p->query->key_descending;
}

static bool ends_in_orders(const struct qry_cover_problem *p, const struct qry_index *index)
{
    if (index->property_count < p->order_count || !(p->any_ties || has_key_direction(p, index)))
        return false;
    const struct qry_index_property *tail =
        index->properties + index->property_count - p->order_count;
    for (size_t i = 0; i < p->order_count; i++)
        if (!base_bytes_eq(tail[i].name, p->orders[i].property) ||
            (tail[i].descending != p->reverse) != p->orders[i].descending)
            return false;
    return true;
}

static void consider(struct search *s, const struct qry_index *index)
{
    const struct qry_cover_problem *p = s->problem;
    struct candidate one = { index };
    *p->steps += p->order_count;
    if (!qry_index_serves(index, p->query->kind, p->timestamp) || !ends_in_orders(p, index) ||
        (index->ancestor && p->conjunction->ancestor.len == 0))
        return;
    one.reach = covered_by(s, index, 0);
    one.filters = size_of(one.reach);
    one.score = one.filters * FILTER_SCORE + has_key_direction(p, index);
    if (p->order_count == 0 && one.filters < 2) /* a built-in index is as good */
        return;
    for (size_t i = 0; i < index->property_count - p->order_count; i++) {
        qry_filter_set equalities = equalities_on(p->conjunction, index->properties[i].name);
        if (!equalities)
            return;
        one.reach |= equalities;
    }
    if (!s->candidates)
        s->candidates = base_malloc(p->index_count * sizeof(one));
    s->candidates[s->count++] = one;
}

static int by_score(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->score != y->score)
        return x->score > y->score ? -1 : 1;
    return (x->index > y->index) - (x->index < y->index);
}

/* ---- the search ---- */

/* Whether the partial cover could become better than the best, with `left` filters to go. */
static bool is_promising(const struct search *s, size_t left, size_t score)
{
    static const struct candidate built_in = { .filters = 1, .score = FILTER_SCORE };
    const struct candidate *top = s->count > 0 ? s->candidates : &built_in;
    size_t more = left > 0 ? (left + top->filters - 1) / top->filters : 0;
    size_t count = s->partial.count + more;
    return s->best->count == 0 || count < s->best->count ||
           (count == s->best->count && score + more * top->score > s->best->score);
}

static bool is_over(const struct search *s)
{
    return s->best->count > 0 && s->steps > SEARCH_STEPS_MAX;
}

/* Some scan must cover the first filter that is left. This tries each index that can. */
static void extend(struct search *s, qry_filter_set covered, size_t score)
{
    qry_filter_set left = s->wanted & ~covered, first = left & -left;
    if (!is_promising(s, size_of(left), score))
        return;
    if (!left) {
        *s->best = s->partial;
        s->best->score = score;
        return;
    }
    BASE_ASSERT(s->partial.count < QRY_SCANS_MAX);
    const struct qry_index **next = &s->partial.indexes[s->partial.count++];
    *next = NULL;
    for (size_t i = 0; i < s->count && !is_over(s); i++, s->steps++) {
        if (!(s->candidates[i].reach & first))
            continue;
        *next = s->candidates[i].index;
        s->steps += (*next)->property_count;
        extend(s, covered | covered_by(s, *next, covered), score + s->candidates[i].score);
    }
    if (!*next && !is_over(s)) /* no composite index has it */
        extend(s, covered | first, score + FILTER_SCORE);
    s->partial.count--;
}

void qry_cover_improve(const struct qry_cover_problem *p, struct qry_cover *best)
{
    const struct qry_conjunction *c = p->conjunction;
    bool ancestor = c->ancestor.len > 0 && p->order_count > 0;
    struct search s = { .problem = p,
                        .wanted = qry_filter_bit(c->equal_count + ancestor) - 1,
                        .partial.reverse = p->reverse,
                        .best = best };
    qry_filter_set reach = 0;
    for (size_t i = 0; i < p->index_count && *p->steps <= QRY_PLAN_STEPS_MAX; i++)
        consider(&s, &p->indexes[i]);
    for (size_t i = 0; i < s.count; i++)
        reach |= s.candidates[i].reach;
    if (s.count > 1)
        qsort(s.candidates, s.count, sizeof(*s.candidates), by_score);
    if (!s.wanted && s.count > 0) { /* the orders alone need a scan too */
        s.partial.indexes[s.partial.count++] = s.candidates->index;
        extend(&s, 0, s.candidates->score);
    } else if (s.wanted && (reach == s.wanted || p->order_count == 0)) {
        extend(&s, 0, 0);
    }
    free(s.candidates);
}

void qry_cover_by_vector(const struct qry_cover_problem *p, struct qry_cover *cover)
{
    const struct qry_conjunction *c = p->conjunction;
    bool ancestor = c->ancestor.len > 0 && p->order_count > 0;
    const struct search s = { .problem = p,
                              .wanted = qry_filter_bit(c->equal_count + ancestor) - 1 };
    for (const struct qry_index *index = p->indexes;
         index < p->indexes + p->index_count && *p->steps <= QRY_PLAN_STEPS_MAX; index++) {
        *p->steps += p->order_count;
        if (!qry_vector_property_same(index->vector, p->query->vector) ||
            !qry_index_is_complete(index, p->query->kind, p->timestamp) ||
            !ends_in_orders(p, index) || (index->ancestor && c->ancestor.len == 0))
            continue;
        bool has_lead = index->property_count > p->order_count;
        if (has_lead == (c->equal_count > 0) && covered_by(&s, index, 0) == s.wanted) {
            cover->indexes[0] = index;
            cover->count = 1;
            return;
        }
    }
}
