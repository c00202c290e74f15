/* groups.c: updates the totals of groups, and their rows in the view. See maintainer.h.
 *
 * A group becomes stale when its totals cannot be updated, or when its batch is full. The view
 * shows its older result until it is settled. That happens without room too, because the older
 * result may come from deleted rows. */
#include <stdlib.h>

#include "chassis/sim.h"
#include "maintainer.h"

enum { FAILED = 1, STALE = 2 };
enum { MEMBERS_A_READ = 10000, MEMBER_BYTES_A_READ = 16 << 20, SETTLE_MS = 500 };

/* A zeroed one has no record. */
struct group {
    struct base_bytes id, totals;
    bool stored;
    uint8_t flags;
};

static struct group group_of(const struct tab_row *record)
{
    struct group group = { tab_state_key_rest(record), record->cells->value };
    group.stored = base_take_u8(&group.totals, &group.flags);
    return group;
}

static struct base_bytes key_of(struct tab_maintainer *m, enum tab_state_row kind,
                                struct base_bytes id)
{
    return tab_state_key(&m->state.arena, kind, id, BASE_BYTES_EMPTY);
}

/* The record of a long row alone could fill a batch, and would make each of its groups stale. */
static bool is_full(const struct tab_maintainer *m)
{
    return tab_batch_bytes(&m->state) - m->state.last_record_bytes > 2 * m->bytes_max;
}

/* ---- writing the query's present group ---- */

static void show(struct tab_maintainer *m, struct group group)
{
    struct tab_view_state *state = &m->state;
    struct base_bytes key = key_of(m, TAB_STATE_GROUP, group.id);
    struct base_buf record = { 0 }, row = { 0 };
    bool empty = tab_mview_group_is_empty(&m->query);
    base_buf_put_u8(&record, 0);
    tab_mview_group_put(&m->query, &record);
    struct base_status status =
        tab_mview_group_show(&m->query, group.id, group.stored, &state->of_view, &row);
    record.data[0] = base_failed(status) ? FAILED : 0;
    tab_state_note_failure(state, key, group.flags & FAILED, base_buf_bytes(&row),
                           base_failed(status) ? base_bytes_str(base_status_text(&status))
                                               : BASE_BYTES_EMPTY);
    if (empty)
        tab_state_delete(state, key);
    else
        tab_state_put(state, key, base_buf_bytes(&record));
    if (group.flags & STALE)
        tab_state_delete(state, key_of(m, TAB_STATE_STALE, group.id));
    base_status_free(&status);
    base_buf_free(&record);
    base_buf_free(&row);
}

/* Totals that subtract are small, and there are no members to compute them from. */
static void make_stale(struct tab_maintainer *m, struct group group)
{
    struct base_buf record = { 0 };
    base_buf_put_u8(&record, group.flags | STALE);
    if (!m->query.has_members)
        tab_mview_group_put(&m->query, &record);
    tab_state_put(&m->state, key_of(m, TAB_STATE_GROUP, group.id), base_buf_bytes(&record));
    if (!(group.flags & STALE))
        tab_state_put(&m->state, key_of(m, TAB_STATE_STALE, group.id), BASE_BYTES_EMPTY);
    m->has_stale = true;
    base_buf_free(&record);
}

/* ---- changes ---- */

struct changing {
    struct tab_maintainer *m;
    const struct tab_group_change *next, *end;
};

static CH_WAITS void change_group(struct changing *c, struct group group)
{
    struct tab_mview *query = &c->m->query;
    tab_mview_group_begin(query);
    bool known = !group.stored || (group.totals.len &&
                                   tab_mview_group_replace(query, BASE_BYTES_EMPTY, group.totals));
    for (; c->next < c->end && base_bytes_eq(c->next->id, group.id); c->next++) {
        known = known && tab_mview_group_replace(query, c->next->before, c->next->after);
        ch_yield_background();
    }
    if (known && !is_full(c->m)) {
        ch_sim_probe(c->m->state.server->env, "view group updated by its difference");
        show(c->m, group);
    } else {
        if (known)
            ch_sim_probe(c->m->state.server->env, "view group put off by a full batch");
        make_stale(c->m, group);
    }
}

static CH_WAITS void add_groups_before(struct changing *c, struct base_bytes end)
{
    while (c->next < c->end && tab_range_holds(BASE_BYTES_EMPTY, end, c->next->id))
        change_group(c, (struct group){ c->next->id });
}

static CH_WAITS bool on_changed_group(void *self, const struct tab_row *record)
{
    add_groups_before(self, tab_state_key_rest(record));
    change_group(self, group_of(record));
    return true;
}

struct base_status tab_groups_change(struct tab_maintainer *m, struct tab_group_change *changes,
                                     size_t count)
{
    if (count == 0)
        return BASE_STATUS_OK;
    struct changing changing = { m, changes, changes + count };
    struct tab_span *spans = BASE_NEW_ARRAY(&m->state.arena, struct tab_span, count);
    size_t groups = 0;
    qsort(changes, count, sizeof(*changes), base_bytes_order);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || !base_bytes_eq(changes[i - 1].id, changes[i].id))
            spans[groups++] =
                (struct tab_span){ key_of(m, TAB_STATE_GROUP, changes[i].id), .point = true };
    BASE_TRY(tab_state_scan(
        &m->state, (struct tab_scan){ NULL, spans, groups, 0, on_changed_group, &changing }));
    add_groups_before(&changing, BASE_BYTES_EMPTY);
    return BASE_STATUS_OK;
}

/* ---- stale groups ---- */

struct settling {
    struct tab_maintainer *m;
    struct tab_span *records;
    struct group *groups;
    size_t record_count, group_count;
    struct base_bytes rest; /* of the present group's members; empty: none */
    size_t members, member_bytes;
    size_t members_max; /* of one read */
};

static bool on_stale(void *self, const struct tab_row *row)
{
    struct settling *s = self;
    BASE_GROW(&s->m->state.arena, s->records, s->record_count);
    s->records[s->record_count++] =
        (struct tab_span){ key_of(s->m, TAB_STATE_GROUP, tab_state_key_rest(row)), .point = true };
    return true;
}

static bool on_stale_group(void *self, const struct tab_row *record)
{
    struct settling *s = self;
    struct base_arena *arena = &s->m->state.arena;
    struct group group = group_of(record);
    group.id = base_bytes_dup(arena, group.id);
    group.totals = base_bytes_dup(arena, group.totals);
    BASE_GROW(arena, s->groups, s->group_count);
    s->groups[s->group_count++] = group;
    return true;
}

static bool on_member(void *self, const struct tab_row *row)
{
    struct settling *s = self;
    if (!tab_mview_group_replace(&s->m->query, BASE_BYTES_EMPTY, row->cells->value))
        return false; /* the group has failed */
    s->member_bytes += row->cells->value.len;
    if (++s->members == s->members_max || s->member_bytes > MEMBER_BYTES_A_READ)
        s->rest = tab_key_after(&s->m->state.arena, row->key);
    return s->rest.len == 0;
}

static CH_WAITS struct base_status merge_members(struct settling *s, struct base_bytes id)
{
    struct tab_view_state *state = &s->m->state;
    ch_sim_probe(state->server->env, "view group computed from its members");
    for (struct tab_span span = tab_state_span(&state->arena, TAB_STATE_MEMBER, id); span.start.len;
         span.start = s->rest) {
        s->rest = BASE_BYTES_EMPTY;
        s->members = s->member_bytes = 0;
        BASE_TRY(tab_state_scan(
            state, (struct tab_scan){ NULL, &span, 1, (int64_t)s->members_max, on_member, s }));
        ch_count(tab_view_rows_read(state->server->env), s->members);
    }
    return BASE_STATUS_OK;
}

struct base_status tab_groups_settle(struct tab_maintainer *m, struct base_buf *from)
{
    enum { GROUPS_MAX = 200 };
    struct tab_view_state *state = &m->state;
    struct tab_span stale = tab_state_span(&state->arena, TAB_STATE_STALE, BASE_BYTES_EMPTY);
    struct ch_env *env = state->server->env;
    struct settling s = { m, .members_max =
                                 ch_sim_threshold(env, "view members a read", 1, MEMBERS_A_READ) };
    size_t most = ch_sim_threshold(env, "view stale groups a batch", 1, GROUPS_MAX);
    size_t done = 0;
    if (from->len)
        stale.start = base_buf_bytes(from);
    BASE_TRY(
        tab_state_scan(state, (struct tab_scan){ NULL, &stale, 1, (int64_t)most, on_stale, &s }));
    BASE_TRY(tab_state_scan(
        state, (struct tab_scan){ NULL, s.records, s.record_count, 0, on_stale_group, &s }));
    for (ch_time ends = ch_in(state->server->env, SETTLE_MS * CH_MS); done < s.group_count;) {
        struct group group = s.groups[done++];
        tab_mview_group_begin(&m->query);
        if (m->query.has_members)
            BASE_TRY(merge_members(&s, group.id));
        else
            tab_mview_group_replace(&m->query, BASE_BYTES_EMPTY, group.totals);
        show(m, group);
        base_buf_set(from, key_of(m, TAB_STATE_STALE, group.id));
        if (is_full(m) || ch_now(state->server->env) > ends)
            break;
        ch_yield_background();
    }
    if (done == s.group_count && done < most)
        base_buf_clear(from);
    return BASE_STATUS_OK;
}
