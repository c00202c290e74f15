/* datastore_pool.c: sets that span namespaces. See datastore.h.
 *
 * A set costs several calls, which is too much for a tenant's few entities. So in a database with
 * many sets, all small namespaces form one *pool*, or one for each kind of --kinds. The key of an
 * item is its position (common/walk.h), so pages and commits span namespaces and kinds.
 *
 * A namespace with a large kind keeps sets of its own, because only those can be cut into ranges,
 * and asked for their changes. The pools cover exactly the namespaces that have no set. The state
 * file forgets no set, so a namespace never enters a pool whose ranges have passed it. */
#include "datastore.h"

#include "queryapi/path.h"

enum {
    LARGE_ENTITIES = 1000,
    LARGE_ENTITIES_CHANGED = 100, /* with --changed, since each pass reads all of a pool */
    SPACES_A_RANGE_MIN = 50,
    PAGE_BYTES_MAX = 4 << 20 /* a page may pass this by one reply */
};

/* Narrows the bounds of a walk to --namespace. */
static void bounds_narrow(const struct copy *copy, struct base_bytes *after,
                          struct base_bytes *last, struct base_arena *arena)
{
    if (copy->name_space && !after->len)
        *after = cli_position_before(arena, base_bytes_str(copy->name_space));
    if (copy->name_space && !last->len)
        *last = cli_position_behind(arena, base_bytes_str(copy->name_space));
}

/* ---- the survey ---- */

static void unpooled_add(struct copy *copy, struct base_bytes space)
{
    BASE_GROW(&copy->pass, copy->unpooled.names, copy->unpooled.count);
    copy->unpooled.names[copy->unpooled.count++] = base_bytes_dup(&copy->pass, space);
}

/* A search of the source's keys for long runs that have one namespace and one root kind. */
struct search {
    struct cli_walk walk;
    struct base_bytes last;
    struct base_arena page;
    struct base_buf space, kind;
    size_t run;
};

static CH_WAITS struct base_status search_step(struct copy *copy, struct search *s)
{
    size_t large = copy->changed ? LARGE_ENTITIES_CHANGED : LARGE_ENTITIES;
    size_t limit = copy_pace_batch(&copy->reads, COPY_PAGE_ITEMS);
    struct cli_walk_page page;

    base_arena_reset(&s->page);
    BASE_TRY(cli_walk_next(&s->walk, limit, &s->page, &page));
    BASE_TRY(copy_wait(copy->cli->env, &copy->reads, page.count));
    for (size_t i = 0; i < page.count; i++) {
        qry_entity *entity;

        BASE_TRY(cli_walk_entity(page.entities[i], &s->page, &entity));
        struct base_bytes space = qry_name_space_of(entity->key);
        struct base_bytes kind = ch_bytes_of(entity->key->path[0]->kind);

        if (!base_bytes_eq(space, base_buf_bytes(&s->space)) ||
            !base_bytes_eq(kind, base_buf_bytes(&s->kind)))
            s->run = 0;
        base_buf_set(&s->space, space);
        base_buf_set(&s->kind, kind);
        if (++s->run == large)
            unpooled_add(copy, space);
    }
    if (s->run >= large && page.count)
        cli_walk_seek(&s->walk, cli_position_behind(&s->page, base_buf_bytes(&s->space)), s->last);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status large_find(struct copy *copy, struct base_bytes kind)
{
    struct search s = { { &copy->source.entities, kind, .keys_only = true } };
    struct base_bytes after = BASE_BYTES_EMPTY;
    struct base_status status = BASE_STATUS_OK;

    bounds_narrow(copy, &after, &s.last, &copy->pass);
    cli_walk_seek(&s.walk, after, s.last);
    while (!s.walk.ended && !base_failed(status))
        status = search_step(copy, &s);
    cli_walk_free(&s.walk);
    base_arena_free(&s.page);
    base_buf_free(&s.space);
    base_buf_free(&s.kind);
    return status;
}

bool copy_has_pools(const struct copy *copy)
{
    for (const struct copy_set *set = copy->sets; set; set = set->hh.next)
        if (copy_is_pool(set))
            return true;
    return false;
}

struct base_status copy_pools_survey(struct copy *copy)
{
    bool searched = copy_has_pools(copy);

    copy->unpooled = (struct qry_names){ 0 };
    for (const struct copy_set *set = copy->sets; set; set = set->hh.next)
        if (!copy_is_pool(set))
            unpooled_add(copy, set->space);
    for (size_t i = 0; i < MAX(copy->name_count, 1); i++) {
        struct base_bytes kind = base_bytes_str(copy->name_count ? copy->names[i] : "");
        struct copy_set *set;

        if (copy_is_reserved(kind))
            continue;
        if (!searched)
            BASE_TRY(large_find(copy, kind));
        BASE_TRY(copy_set_get(copy, BASE_BYTES_LIT(COPY_POOL), kind, &set));
        set->listed = copy->source.entities.spaces.count || copy->target.entities.spaces.count;
        set->changes_kept = true;
        set->schema = NULL;
    }
    copy->unpooled.count = copy_keys_sort(copy->unpooled.names, copy->unpooled.count);
    return BASE_STATUS_OK;
}

void copy_pool_split(const struct copy *copy, size_t ranges, struct base_arena *arena,
                     struct base_bytes **keys, size_t *count)
{
    struct qry_names spaces = copy->source.entities.spaces;
    size_t step = MAX(spaces.count / ranges + 1, SPACES_A_RANGE_MIN);

    *keys = BASE_NEW_ARRAY(arena, struct base_bytes, ranges);
    *count = 0;
    for (size_t i = step; i < spaces.count; i += step)
        (*keys)[(*count)++] = cli_position_before(arena, spaces.names[i]);
}

/* ---- reading ---- */

/* The survey does not list the kinds of a pool, so a reserved one is named when it is first met. */
static void reserved_omit(struct copy *copy, const struct copy_side *side, struct base_bytes kind,
                          struct base_arena *arena)
{
    if (copy_is_reserved(kind) && base_bytes_starts_with(kind, BASE_BYTES_LIT("__Stat_")))
        return;
    const char *what = base_arena_printf(arena, "the reserved kind %s%s", cli_one_line(arena, kind),
                                         side->is_source ? "" : " of the target");

    for (size_t i = 0; i < copy->reserved.count; i++)
        if (base_bytes_eq_str(copy->reserved.names[i], what))
            return;
    qry_names_add(&copy->cli->arena, &copy->reserved,
                  base_bytes_dup(&copy->cli->arena, base_bytes_str(what)));
    if (copy->mode == COPY_VERIFY)
        copy_omit(copy, what, NULL);
    else if (side->is_source)
        printf("note: %s does not carry over\n", what);
}

struct reading {
    struct copy *copy;
    struct copy_side *side;
    const struct copy_query *query;
    struct copy_page *page;
    size_t count; /* of the page's entities, with those that have expired */
    struct cli_walk walk;
    struct base_arena reply;
};

/* Reads until the walk ends, or the page is full. */
static CH_WAITS struct base_status page_fill(struct reading *r)
{
    while (!r->walk.ended && !r->page->more) {
        struct cli_walk_page found;

        base_arena_reset(&r->reply);
        BASE_TRY(cli_walk_next(&r->walk, r->query->limit - r->count, &r->reply, &found));
        for (size_t i = 0; i < found.count; i++) {
            qry_entity *entity;

            BASE_TRY(cli_walk_entity(found.entities[i], &r->page->arena, &entity));
            struct base_bytes kind = ch_bytes_of(entity->key->path[entity->key->n_path - 1]->kind);
            struct base_bytes root = ch_bytes_of(entity->key->path[0]->kind);
            /* A side that is read by queries without a kind hides these, so the other must too. */
            bool hidden =
                !r->walk.kind.len && base_bytes_starts_with(root, BASE_BYTES_LIT("__Stat_"));

            if (hidden || copy_is_reserved(kind)) {
                reserved_omit(r->copy, r->side, hidden ? root : kind, &r->reply);
                continue;
            }
            copy_entity_add(r->copy, r->query->set, entity, r->page);
            r->count++;
        }
        /* The rest of a page that is half full is not worth ever smaller requests. */
        r->page->more = r->count > r->query->limit / 2 || r->page->bytes >= PAGE_BYTES_MAX;
    }
    return BASE_STATUS_OK;
}

/* Reads the gaps between the namespaces that have sets of their own. */
static CH_WAITS struct base_status gaps_read(struct reading *r)
{
    struct qry_names own = r->copy->unpooled;
    struct base_arena *arena = &r->page->arena;
    struct base_bytes after = r->query->after, last = r->query->last;

    bounds_narrow(r->copy, &after, &last, arena);
    struct base_bytes path = after, space = cli_position_take_space(arena, &path);

    for (size_t i = cli_names_seek(own, space); i < own.count && !r->page->more; i++) {
        struct base_bytes end = cli_position_before(arena, own.names[i]);

        if (last.len && base_bytes_cmp(end, last) >= 0)
            break;
        cli_walk_seek(&r->walk, after, end);
        BASE_TRY(page_fill(r));
        after = cli_position_behind(arena, own.names[i]);
    }
    cli_walk_seek(&r->walk, after, last);
    return page_fill(r);
}

struct base_status copy_pool_read(struct copy *copy, struct copy_side *side,
                                  const struct copy_query *query, struct copy_page *page)
{
    struct reading r = { copy, side, query, page,
                         .walk = { &side->entities, query->set->name, query->keys_only } };
    struct base_status status = gaps_read(&r);

    cli_walk_free(&r.walk);
    base_arena_free(&r.reply);
    return status;
}
