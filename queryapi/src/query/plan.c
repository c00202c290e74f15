/* plan.c: see plan.h. */
#include "plan.h"

#include <sys/param.h>

#include "cover.h"
#include "cursor.h"
#include "entity/rows.h"
#include "sources.h"

struct planning {
    size_t *steps;
    const struct qry_query *q;
    const struct qry_conjunction *c;
    const struct qry_index *indexes;
    size_t index_count;
    uint64_t timestamp;
    bool any_ties;  /* indexes suffice whatever the direction of their keys is */
    bool in_memory; /* where no index fits */
    bool by_vector; /* only vector indexes count */
    struct base_arena *arena;
    struct qry_plan *plan;
    struct qry_order *orders; /* those that the suffix has */
    size_t order_count;
    qry_filter_set covered; /* the equalities that its scans have so far */
};

/* ---- prefixes of built-in indexes ---- */

static void add_scan(struct planning *p, struct base_buf *prefix, const struct qry_index *index,
                     struct base_bytes property)
{
    BASE_ASSERT(p->plan->scan_count < QRY_SCANS_MAX);
    p->plan->scans[p->plan->scan_count++] =
        (struct qry_scan){ base_buf_keep(p->arena, prefix), index, property };
}

static void scan_entities(struct planning *p)
{
    struct base_buf prefix = { 0 };
    if (p->q->kind.len > 0)
        qry_put_kind_prefix(&prefix, p->q->name_space, p->q->kind);
    else
        qry_put_space(&prefix, QRY_ROWS_ENTITY, p->q->name_space);
    add_scan(p, &prefix, NULL, BASE_BYTES_EMPTY);
}

static void scan_property(struct planning *p, struct base_bytes property, struct base_bytes value)
{
    struct base_buf prefix = { 0 };
    qry_put_property_prefix(&prefix, p->q->name_space, p->q->kind, property);
    base_buf_put_bytes(&prefix, value);
    add_scan(p, &prefix, NULL, property);
}

/* ---- composite indexes ---- */

static void scan_composite(struct planning *p, const struct qry_index *index)
{
    struct base_buf prefix = { 0 };
    size_t lead = index->property_count - p->order_count, equal_of[QRY_INDEX_PROPERTIES_MAX];
    p->covered |= qry_cover_assign(p->c, index, lead, p->covered, equal_of);
    qry_put_composite_prefix(&prefix, index->id, p->q->name_space);
    if (index->ancestor) {
        base_buf_put_bytes(&prefix, p->c->ancestor);
        qry_put_path_end(&prefix);
    }
    for (size_t i = 0; i < lead; i++)
        qry_rank_put(&prefix, p->c->equals[equal_of[i]].value, index->properties[i].descending);
    struct qry_index *copy = BASE_NEW(p->arena, struct qry_index);
    *copy = qry_index_copy(index, p->arena); /* The definitions may be gone before the plan is. */
    add_scan(p, &prefix, copy, BASE_BYTES_EMPTY);
}

static void improve(const struct planning *p, bool reverse, bool any_ties, struct qry_cover *cover)
{
    const struct qry_cover_problem problem = { .query = p->q,
                                               .conjunction = p->c,
                                               .indexes = p->indexes,
                                               .index_count = p->index_count,
                                               .timestamp = p->timestamp,
                                               .orders = p->orders,
                                               .order_count = p->order_count,
                                               .reverse = reverse,
                                               .any_ties = any_ties,
                                               .steps = p->steps };
    if (p->by_vector)
        qry_cover_by_vector(&problem, cover);
    else if (cover->count != 1)
        qry_cover_improve(&problem, cover);
}

static void scan_cover(struct planning *p, const struct qry_cover *cover)
{
    for (size_t i = 0; i < cover->count; i++) {
        if (cover->indexes[i]) {
            scan_composite(p, cover->indexes[i]);
            continue;
        }
        size_t e = qry_filter_first(~p->covered);
        p->covered |= qry_filter_bit(e);
        scan_property(p, p->c->equals[e].property, p->c->equals[e].value);
    }
}

/* The one index that would do: a property once, however often it is compared, since a zig-zag joins
 * these. An ascending key is left out, as in the index.yaml that Google recommends. Returns how
 * many scans of the index the plan would join. */
static size_t recommend(const struct qry_plan *plan, struct base_arena *arena,
                        struct qry_index *index)
{
    const struct qry_query *q = plan->query;
    const struct qry_conjunction *c = plan->conjunction;
    size_t scans = 1;
    *index = (struct qry_index){ .kind = q->kind,
                                 .ancestor = c->ancestor.len > 0 && plan->suffix_count > 0 };
    index->properties =
        BASE_NEW_ARRAY(arena, struct qry_index_property, c->equal_count + plan->suffix_count + 1);
    for (size_t i = 0, first = 0; i < c->equal_count; i++) {
        if (i == 0 || !base_bytes_eq(c->equals[i].property, c->equals[first].property)) {
            index->properties[index->property_count++].name = c->equals[i].property;
            first = i;
        }
        scans = MAX(scans, i - first + 1);
    }
    for (size_t i = 0; i < q->order_count; i++) {
        if (plan->components[i].fixed)
            continue;
        index->properties[index->property_count++] =
            (struct qry_index_property){ q->orders[i].property, q->orders[i].descending };
        index->key_descending = q->key_descending || q->orders[i].descending;
    }
    return scans;
}

const struct qry_index *qry_plan_better_index(const struct qry_plan *plan, struct base_arena *arena)
{
    struct qry_index index;
    if (plan->scan_count == 1 || recommend(plan, arena, &index) >= plan->scan_count ||
        index.property_count >= QRY_INDEX_PROPERTIES_MAX)
        return NULL;
    return base_arena_memdup(arena, &index, sizeof(index));
}

struct base_status qry_plans_refuse(const struct qry_index *index)
{
    struct base_buf stanza = { 0 };
    qry_index_put_stanza(&stanza, index);
    struct base_status status = base_status_make(
        BASE_FAILED_PRECONDITION, "no matching index found. recommended index is:\n%.*s",
        BASE_FMT(base_buf_bytes(&stanza)));
    base_buf_free(&stanza);
    return status;
}

static void use_directions(struct planning *p, bool reverse, bool path_flipped)
{
    p->plan->reverse = reverse;
    p->plan->path_flipped = path_flipped;
    for (size_t i = 0; i < p->q->order_count; i++)
        p->plan->components[i].stored_descending = p->q->orders[i].descending != reverse;
    for (struct qry_scan *scan = p->plan->scans; scan < p->plan->scans + p->plan->scan_count;
         scan++)
        scan->reverses_ties = (scan->index && scan->index->key_descending) != path_flipped;
}

/* One scan of the recommended index, with the query's direction of the key. */
static void scan_missing(struct planning *p, const struct qry_index *missing)
{
    struct qry_index index = *missing;
    index.key_descending = p->q->key_descending;
    scan_composite(p, &index);
    use_directions(p, false, index.key_descending);
    p->plan->sources = BASE_NEW(p->arena, struct qry_sources);
    p->plan->sources->missing = *missing;
    qry_sources_make(p->plan, p->indexes, p->index_count, p->timestamp, p->arena);
}

static struct base_status scan_vectors(struct planning *p)
{
    struct qry_cover cover = { 0 };
    improve(p, false, false, &cover);
    if (cover.count == 0)
        return base_status_make(BASE_FAILED_PRECONDITION, "no vector index fits");
    scan_cover(p, &cover);
    use_directions(p, false, false);
    p->plan->by_vector = true;
    return BASE_STATUS_OK;
}

static struct base_status choose_scans(struct planning *p, struct qry_index *missing)
{
    const struct qry_conjunction *c = p->c;
    bool plain = c->equal_count == 0 && c->ancestor.len == 0;
    struct qry_cover cover = { 0 };
    if (p->by_vector)
        return scan_vectors(p);
    /* By key: the kind's rows, or those of the equalities; the ancestor is a range of paths. */
    if (p->order_count == 0) {
        improve(p, false, true, &cover);
        scan_cover(p, &cover);
        if (c->equal_count == 0)
            scan_entities(p);
        use_directions(p, p->q->key_descending, false);
        return BASE_STATUS_OK;
    }
    bool descending = p->orders[0].descending;
    if (plain && p->order_count == 1 && (p->any_ties || descending == p->q->key_descending)) {
        scan_property(p, p->orders[0].property, BASE_BYTES_EMPTY);
        use_directions(p, descending, descending != p->q->key_descending);
        return BASE_STATUS_OK;
    }
    improve(p, false, false, &cover);
    p->plan->has_forward_cover = cover.count > 0;
    improve(p, true, false, &cover);
    if (p->any_ties || cover.count > 0) { /* reversing ties costs less than joining another scan */
        improve(p, false, true, &cover);
        improve(p, true, true, &cover);
    }
    if (cover.count > 0) {
        scan_cover(p, &cover);
        use_directions(p, cover.reverse, p->q->key_descending != cover.reverse);
        return BASE_STATUS_OK;
    }
    if (*p->steps > QRY_PLAN_STEPS_MAX)
        return BAD("It takes too long to choose among the indexes that fit the query: use fewer "
                   "filters, or delete indexes.");
    (void)recommend(p->plan, p->arena, missing);
    if (!p->in_memory || missing->property_count > QRY_INDEX_PROPERTIES_MAX)
        return qry_plans_refuse(missing);
    scan_missing(p, missing);
    return BASE_STATUS_OK;
}

/* ---- the range of suffixes ---- */

static struct base_bytes followed_by(struct base_arena *arena, struct base_bytes bytes,
                                     uint8_t last)
{
    uint8_t *out = base_arena_alloc(arena, bytes.len + 1);
    memcpy(out, bytes.data, bytes.len);
    out[bytes.len] = last;
    return base_bytes(out, bytes.len + 1);
}

static void raise_lower(struct qry_plan *plan, struct base_bytes lower)
{
    if (base_bytes_cmp(lower, plan->lower) > 0)
        plan->lower = lower;
}

static void reduce_upper(struct qry_plan *plan, struct base_bytes upper)
{
    if (plan->unbounded || base_bytes_cmp(upper, plan->upper) < 0)
        plan->upper = upper;
    plan->unbounded = false;
}

void qry_plan_begin_at(struct qry_plan *plan, struct base_bytes rank, struct base_arena *arena)
{
    struct base_buf stored = { 0 };
    qry_rank_put(&stored, rank, plan->reverse);
    if (plan->reverse)
        reduce_upper(plan, qry_prefix_end(arena, base_buf_keep(arena, &stored)));
    else
        raise_lower(plan, base_buf_keep(arena, &stored));
}

/* For a plan whose suffix is only the path, which is never flipped there. */
static void bound_paths(struct planning *p)
{
    const struct qry_range *range = p->plan->key_range;
    if (p->c->ancestor.len > 0) {
        p->plan->within_ancestor = true;
        raise_lower(p->plan, p->c->ancestor);
        reduce_upper(p->plan, qry_prefix_end(p->arena, p->c->ancestor));
    }
    if (range && range->lower.set)
        raise_lower(p->plan, range->lower.inclusive ? range->lower.value
                                                    : followed_by(p->arena, range->lower.value, 0));
    if (range && range->upper.set)
        reduce_upper(p->plan, range->upper.inclusive ? followed_by(p->arena, range->upper.value, 0)
                                                     : range->upper.value);
}

/* The range of the first component, which is in the suffix. */
static void bound_values(struct planning *p, const struct qry_component *first)
{
    const struct qry_bound *lower = &first->range->lower, *upper = &first->range->upper;
    struct base_buf stored = { 0 };
    if (first->stored_descending) {
        lower = &first->range->upper;
        upper = &first->range->lower;
    }
    for (int end = 0; end < 2; end++) {
        const struct qry_bound *bound = end ? upper : lower;
        if (!bound->set)
            continue;
        qry_rank_put(&stored, bound->value, first->stored_descending);
        struct base_bytes value = base_buf_keep(p->arena, &stored);
        if (!end)
            raise_lower(p->plan, bound->inclusive ? value : qry_prefix_end(p->arena, value));
        else
            reduce_upper(p->plan, bound->inclusive ? qry_prefix_end(p->arena, value) : value);
    }
}

static void bound(struct planning *p)
{
    struct qry_plan *plan = p->plan;
    const struct qry_component *first = NULL;
    plan->checked = plan->key_range && (plan->key_range->gap_count > 0 || p->order_count > 0);
    for (size_t i = 0; i < p->q->order_count; i++) {
        const struct qry_component *component = &plan->components[i];
        if (component->fixed)
            continue;
        plan->checked =
            plan->checked || (component->range && (first || component->range->gap_count > 0));
        first = first ? first : component;
    }
    if (!first)
        bound_paths(p);
    else if (first->range)
        bound_values(p, first);
}

/* ---- one conjunction ---- */

static void sort_components(struct planning *p)
{
    const struct qry_query *q = p->q;
    p->orders = BASE_NEW_ARRAY(p->arena, struct qry_order, q->order_count + 1);
    p->plan->components = BASE_NEW_ARRAY(p->arena, struct qry_component, q->order_count + 1);
    for (size_t i = 0; i < q->order_count; i++) {
        struct qry_component *component = &p->plan->components[i];
        const struct qry_order *order = &q->orders[i];
        component->range = qry_range_of(p->c, order->property);
        component->fixed =
            qry_fixed_value(p->c, order->property, order->descending, &component->value);
        if (!component->fixed)
            p->orders[p->order_count++] = *order;
    }
    p->plan->suffix_count = p->order_count;
    p->plan->key_range = qry_range_of(p->c, BASE_BYTES_LIT("__key__"));
}

/* ---- all conjunctions ---- */

/* `all` has what is the same for each of them. */
static struct base_status plan_all(const struct planning *all, struct qry_plan *plans,
                                   struct qry_index *missing)
{
    for (size_t i = 0; i < all->q->conjunction_count; i++) {
        struct planning p = *all;
        p.c = &all->q->conjunctions[i];
        p.plan = &plans[i];
        plans[i] = (struct qry_plan){ .query = p.q, .conjunction = p.c, .unbounded = true };
        sort_components(&p);
        BASE_TRY(choose_scans(&p, missing));
        bound(&p);
    }
    return BASE_STATUS_OK;
}

struct sequence { /* of free orders */
    struct qry_order *orders;
    bool key_descending;
};

/* Puts the query's free orders into the sequence in which the index ends. False: it ends in others,
 * or the query's other orders stand differently there. */
static bool take_sequence(const struct qry_query *q, const struct qry_index *index, bool reverse,
                          struct base_arena *arena, struct sequence *out)
{
    if (index->property_count < q->order_count)
        return false;
    const struct qry_index_property *tail =
        index->properties + index->property_count - q->order_count;
    out->orders = BASE_NEW_ARRAY(arena, struct qry_order, q->order_count + 1);
    out->key_descending = index->key_descending != reverse;
    for (size_t i = 0; i < q->order_count; i++) {
        bool descending = tail[i].descending != reverse, found = false;
        for (size_t k = i < q->free_from ? i : q->free_from;
             k < (i < q->free_from ? i + 1 : q->order_count) && !found; k++) {
            found = base_bytes_eq(q->orders[k].property, tail[i].name) &&
                    (k >= q->free_from || q->orders[k].descending == descending);
            if (found)
                out->orders[i] = q->orders[k];
        }
        for (size_t k = 0; k < i; k++) /* the index has a property twice */
            found = found && !base_bytes_eq(out->orders[k].property, tail[i].name);
        if (!found)
            return false;
        out->orders[i].descending = descending;
    }
    return true;
}

/* Whether a sequence was planned before: many indexes can end in the same one. */
static bool is_tried(const struct sequence *sequence, size_t order_count, uint64_t *tried,
                     size_t *count)
{
    uint64_t hash = sequence->key_descending;
    for (size_t i = 0; i < order_count; i++) {
        struct base_bytes name = sequence->orders[i].property;
        hash = base_hash(name.data, name.len, hash * 2 + sequence->orders[i].descending);
    }
    for (size_t i = 0; i < *count; i++)
        if (tried[i] == hash)
            return true;
    tried[(*count)++] = hash;
    return false;
}

/* Whether the orders are those that the query's cursors were made with. */
static bool suits_cursor(struct qry_query *q)
{
    qry_query_shape(q);
    return qry_cursors_fit(q);
}

/* Plans with the query's own sequence of free orders, or else with that of some index. */
static struct base_status plan_any_sequence(const struct planning *all, struct qry_query *q,
                                            struct qry_plan *plans, struct qry_index *missing)
{
    struct sequence own = { q->orders, q->key_descending };
    struct base_status status = plan_all(all, plans, missing);
    bool free = q->free_from < q->order_count;
    if (!free || (!base_failed(status) && suits_cursor(q)))
        return status;
    uint64_t *tried = BASE_NEW_ARRAY(all->arena, uint64_t, 2 * all->index_count + 1);
    size_t tried_count = 0;
    (void)is_tried(&own, q->order_count, tried, &tried_count);
    for (size_t i = 0; i < 2 * all->index_count && *all->steps <= QRY_PLAN_STEPS_MAX; i++) {
        struct sequence sequence;
        struct qry_index unused;
        if (!qry_index_is_complete(&all->indexes[i / 2], q->kind, all->timestamp) ||
            !take_sequence(q, &all->indexes[i / 2], i % 2, all->arena, &sequence) ||
            is_tried(&sequence, q->order_count, tried, &tried_count))
            continue;
        q->orders = sequence.orders;
        q->key_descending = sequence.key_descending;
        struct base_status other = plan_all(all, plans, &unused);
        bool good = !base_failed(other) && suits_cursor(q);
        base_status_free(&other);
        if (good) {
            base_status_free(&status);
            return BASE_STATUS_OK;
        }
        q->orders = own.orders;
        q->key_descending = own.key_descending;
    }
    qry_query_shape(q);
    return base_failed(status) ? status : plan_all(all, plans, missing);
}

/* Indexes with the right direction of the key come first, in any sequence. They cost less, and
 * where the query has free orders they decide the order of its ties. */
struct base_status qry_plans_make(struct qry_query *q, const struct qry_index *indexes,
                                  size_t index_count, uint64_t timestamp, struct base_arena *arena,
                                  struct qry_plan **plans, struct qry_index *missing)
{
    size_t steps = 0;
    struct planning all = { .steps = &steps,
                            .q = q,
                            .indexes = indexes,
                            .index_count = index_count,
                            .timestamp = timestamp,
                            .arena = arena };
    *plans = BASE_NEW_ARRAY(arena, struct qry_plan, q->conjunction_count);
    struct base_status status = plan_any_sequence(&all, q, *plans, missing);
    if (base_failed(status) ? status.code != BASE_FAILED_PRECONDITION
                            : q->free_from == q->order_count || qry_cursors_fit(q))
        return status;
    base_status_free(&status);
    all.any_ties = true;
    steps = 0;
    return plan_any_sequence(&all, q, *plans, missing);
}

bool qry_plans_make_by_vector(struct qry_query *q, const struct qry_index *indexes,
                              size_t index_count, uint64_t timestamp, struct base_arena *arena,
                              struct qry_plan **plans)
{
    size_t steps = 0;
    struct qry_index unused;
    const struct planning all = { .steps = &steps,
                                  .q = q,
                                  .indexes = indexes,
                                  .index_count = index_count,
                                  .timestamp = timestamp,
                                  .by_vector = true,
                                  .arena = arena };
    if (q->vector.dimension == 0)
        return false;
    *plans = BASE_NEW_ARRAY(arena, struct qry_plan, q->conjunction_count);
    return base_status_drop(plan_any_sequence(&all, q, *plans, &unused)) == BASE_OK;
}

bool qry_plans_make_in_memory(const struct qry_query *q, const struct qry_index *indexes,
                              size_t index_count, uint64_t timestamp, struct base_arena *arena,
                              struct qry_plan *plans)
{
    size_t steps = 0;
    struct qry_index missing;
    const struct planning all = { .steps = &steps,
                                  .q = q,
                                  .indexes = indexes,
                                  .index_count = index_count,
                                  .timestamp = timestamp,
                                  .any_ties = true,
                                  .in_memory = true,
                                  .arena = arena };
    return base_status_drop(plan_all(&all, plans, &missing)) == BASE_OK;
}

bool qry_plans_are_direct(const struct qry_query *query, const struct qry_plan *plans)
{
    for (size_t i = 0; i < query->conjunction_count; i++)
        if (plans[i].scan_count > 1 || plans[i].scans->reverses_ties)
            return false;
    return true;
}
