/* master_survey.c: keeps the master's atlas and its list of tables up to date, for a pass. */
#include <stdlib.h>

#include "master.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { REPORT_TIMEOUT_MS = 500, REPORTS_AT_ONCE = 128 };

typedef Strata__Tablet__V1__TableMeta table_meta;

/* ---- servers ---- */

typedef Strata__Tablet__V1__ReportReply report_reply;

struct survey {
    struct tab_master *master;
    struct tab_live *live;
    struct base_arena arena;
    report_reply **doors; /* of each report only `passed`, which needs the whole atlas */
};

static void take_answer(struct survey *survey, size_t index, const report_reply *reply)
{
    struct tab_master *master = survey->master;
    struct tab_live *live = &survey->live[index];
    report_reply door = STRATA__TABLET__V1__REPORT_REPLY__INIT;
    tab_atlas_learn(&master->atlas, live->host, reply, ch_now(master->env));
    ch_count(ch_counter(master->env, "strata_tabletmaster_report_bytes_total", "",
                        "Size of tabletservers' reports"),
             protobuf_c_message_get_packed_size(&reply->base));
    live->reported = true;
    live->retiring = reply->retiring;
    live->settled_files = reply->settled_files;
    live->assigned = live->host->count;
    door.passed = reply->passed;
    door.n_passed = reply->n_passed;
    survey->doors[index] = (report_reply *)ch_proto_copy(&door.base, &survey->arena);
}

static CH_WAITS struct base_status ask(void *self, size_t index)
{
    struct survey *survey = self;
    struct tab_master *master = survey->master;
    struct tab_live *live = &survey->live[index];
    Strata__Tablet__V1__ReportRequest request = STRATA__TABLET__V1__REPORT_REQUEST__INIT;
    struct base_arena arena = { 0 };
    report_reply *reply;
    if (!live->alive)
        return BASE_STATUS_OK;
    if (!live->host)
        live->host = tab_atlas_host(&master->atlas, live->server, live->address);
    if (!master->doubt)
        master->doubt = ch_random(master->env);
    request.doubt = master->doubt;
    request.follows = true;
    request.since = live->host->number;
    struct base_status status =
        tab_master_call(master, live->address, STRATA__TABLET__V1__TABLETSERVER__REPORT, &request,
                        ch_in(master->env, REPORT_TIMEOUT_MS * CH_MS), &arena, (void **)&reply);
    if (base_status_drop(status) == BASE_OK &&
        base_bytes_eq_str(ch_bytes_of(reply->server), live->server)) {
        take_answer(survey, index, reply);
        if (reply->closed && !master->deleting) { /* one of the two has missed a late write */
            tab_master_tables_changed(master, false);
            master->doubt = 0;
        }
    }
    base_arena_free(&arena);
    return BASE_STATUS_OK;
}

/* Only a change of the locks can bring a new dead log. */
static CH_WAITS struct base_status look_for_dead(struct tab_master *master, struct tab_live *live,
                                                 size_t count)
{
    struct base_buf locks = { 0 };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < count; i++)
        base_buf_printf(&locks, "%s %d ", live[i].server, live[i].alive);
    if (!base_bytes_eq(base_buf_bytes(&locks), base_buf_bytes(&master->locks)))
        status = tab_master_find_dead(master, live, count);
    if (base_failed(status))
        base_buf_clear(&locks);
    base_buf_free(&master->locks);
    master->locks = locks;
    tab_master_recover_dead(master, live, count);
    return status;
}

/* Nothing can be done for a dead server's tablets before its log is sorted. So they are no gaps
 * until then. Returns how many wait like that. */
static size_t mark_hosts(struct tab_master *master, struct tab_live *live, size_t count)
{
    size_t waiting = 0;
    for (struct tab_host *host = master->atlas.hosts, *next; host; host = next) {
        const struct tab_live *alive = tab_live_find(live, count, base_bytes_str(host->server));
        const struct tab_dead *dead = tab_master_dead(master, base_bytes_str(host->server));
        next = host->next;
        host->covers = !alive || alive->reported;
        if (dead && !dead->sorted)
            waiting += host->count;
        else if (!alive)
            tab_atlas_forget(&master->atlas, host);
    }
    return waiting;
}

struct base_status tab_master_survey(struct tab_master *master, struct tab_live *live, size_t count,
                                     size_t *waiting)
{
    struct survey survey = { master, live };
    survey.doors = BASE_NEW_ARRAY(&survey.arena, report_reply *, count);
    for (struct tab_host *host = master->atlas.hosts; host; host = host->next) {
        struct tab_live *known = tab_live_find(live, count, base_bytes_str(host->server));
        if (known)
            known->host = host;
    }
    base_status_drop(tab_master_each("reports", count, REPORTS_AT_ONCE, ask, &survey));
    struct base_status status = look_for_dead(master, live, count);
    *waiting = mark_hosts(master, live, count);
    tab_atlas_order(&master->atlas);
    for (size_t i = 0; i < count; i++) {
        if (live[i].reported)
            tab_atlas_learn_doors(&master->atlas, live[i].host, survey.doors[i]);
        ch_yield_if_long();
    }
    base_arena_free(&survey.arena);
    return status;
}

/* ---- tables ---- */

static int by_id(const void *a, const void *b)
{
    uint64_t x = (*(table_meta *const *)a)->id, y = (*(table_meta *const *)b)->id;
    return x < y ? -1 : x > y;
}

struct base_status tab_tables_read(struct tab_master *master, ch_time deadline,
                                   struct tab_tables *tables)
{
    struct tab_tables fresh = { .read = ch_now(master->env) };
    struct base_status status =
        tab_master_tables(master, "", deadline, &fresh.arena, &fresh.all, &fresh.count);
    if (base_failed(status)) {
        base_arena_free(&fresh.arena);
        return status;
    }
    qsort(fresh.all, fresh.count, sizeof(*fresh.all), by_id);
    base_arena_free(&tables->arena);
    *tables = fresh;
    return BASE_STATUS_OK;
}

struct base_bytes tab_tables_name(const struct tab_tables *tables, uint64_t id)
{
    table_meta wanted = { .id = id }, *key = &wanted, **found = NULL;
    if (id == TAB_TABLE_METADATA)
        return BASE_BYTES_LIT("METADATA");
    if (tables->count)
        found = bsearch(&key, tables->all, tables->count, sizeof(key), by_id);
    return found ? ch_bytes_of((*found)->name) : BASE_BYTES_EMPTY;
}

void tab_master_tables_changed(struct tab_master *master, bool maybe_later)
{
    ch_time until = ch_in(master->env, maybe_later ? 60 * CH_S : 0);
    if (until > master->tables_changed)
        master->tables_changed = until;
}
