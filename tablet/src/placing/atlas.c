/* atlas.c: see atlas.h. */
#include "atlas.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/search.h"
#include "base/codec.h"

typedef Strata__Tablet__V1__TabletReport tablet_report;

static const float MOST = 2.0f / 3;

struct tab_host *tab_atlas_host(struct tab_atlas *atlas, const char *server, const char *address)
{
    struct tab_host **link = &atlas->hosts;
    for (; *link; link = &(*link)->next)
        if (strcmp((*link)->server, server) == 0)
            return *link;
    struct tab_host *host = *link = base_calloc(1, sizeof(*host));
    atlas->host_count++;
    snprintf(host->server, sizeof(host->server), "%s", server);
    snprintf(host->address, sizeof(host->address), "%s", address);
    return host;
}

static void disorder(struct tab_atlas *atlas)
{
    atlas->changed = true;
    atlas->count = 0;
}

void tab_atlas_forget(struct tab_atlas *atlas, struct tab_host *host)
{
    struct tab_host **link = &atlas->hosts;
    while (*link != host)
        link = &(*link)->next;
    *link = host->next;
    atlas->host_count--;
    for (size_t i = 0; i < host->count; i++)
        free(host->tablets[i]);
    free(host->tablets);
    free(host);
    disorder(atlas);
}

void tab_atlas_free(struct tab_atlas *atlas)
{
    while (atlas->hosts)
        tab_atlas_forget(atlas, atlas->hosts);
    free(atlas->tablets);
    free(atlas->by_id);
}

/* ---- reports ---- */

static int by_id(const void *a, const void *b)
{
    uint64_t x = (*(struct tab_seen *const *)a)->report.id,
             y = (*(struct tab_seen *const *)b)->report.id;
    return x < y ? -1 : x > y;
}

struct tab_seen *tab_host_find(const struct tab_host *host, uint64_t tablet)
{
    struct tab_seen wanted = { .report.id = tablet }, *key = &wanted, **found = NULL;
    if (host->count)
        found = bsearch(&key, host->tablets, host->count, sizeof(key), by_id);
    return found ? *found : NULL;
}

/* Ascending writes never reach the left half of a split. Until a tablet is warm, it counts as at
 * its door if another one of its table on that server is. */
static struct tab_seen *seen_new(const struct tab_host *host, const tablet_report *report,
                                 ch_time now)
{
    struct tab_seen *seen = base_calloc(1, sizeof(*seen) + report->start.len + report->end.len);
    seen->warm = now;
    for (size_t i = 0; i < host->count && !seen->at_door; i++)
        seen->at_door =
            host->tablets[i]->at_door && host->tablets[i]->report.table == report->table;
    if (report->start.len)
        memcpy(seen->rows, report->start.data, report->start.len);
    if (report->end.len)
        memcpy(seen->rows + report->start.len, report->end.data, report->end.len);
    return seen;
}

static void seen_update(struct tab_seen *seen, const tablet_report *report, ch_time now)
{
    if (seen->report.requests >= TAB_WARM_PER_S || report->requests >= TAB_WARM_PER_S)
        seen->warm = now;
    if (report->requests >= TAB_WARM_PER_S)
        seen->at_door = report->direct > MOST * report->requests;
    seen->report = *report;
    seen->report.start.data = seen->rows;
    seen->report.end.data = seen->rows + report->start.len;
}

static bool is_same(const tablet_report *a, const tablet_report *b)
{
    return a->serving == b->serving &&
           base_bytes_eq(ch_bytes_of(a->start), ch_bytes_of(b->start)) &&
           base_bytes_eq(ch_bytes_of(a->end), ch_bytes_of(b->end));
}

/* Takes in the `added` tablets behind its list, and frees those that have no host any more. */
static void host_tidy(struct tab_atlas *atlas, struct tab_host *host, size_t added)
{
    size_t count = host->count + added;
    host->count = host->bytes = 0;
    for (size_t i = 0; i < count; i++) {
        struct tab_seen *seen = host->tablets[i];
        if (!seen->host) {
            free(seen);
            continue;
        }
        host->tablets[host->count++] = seen;
        host->bytes += seen->report.file_bytes;
    }
    if (added)
        qsort(host->tablets, host->count, sizeof(*host->tablets), by_id);
    if (added || host->count < count)
        disorder(atlas);
}

void tab_atlas_learn(struct tab_atlas *atlas, struct tab_host *host,
                     const Strata__Tablet__V1__ReportReply *report, ch_time now)
{
    struct tab_seen *seen;
    size_t added = 0;
    host->number = report->number;
    host->busy = report->busy;
    host->busy_before = report->busy_before;
    host->starved = report->starved;
    if (report->partial && report->n_tablets + report->n_gone == 0)
        return;
    host->tablets =
        base_realloc(host->tablets, (host->count + report->n_tablets + 1) * sizeof(seen));
    for (size_t i = 0; i < host->count && !report->partial; i++)
        host->tablets[i]->host = NULL;
    for (size_t i = 0; i < report->n_gone; i++)
        if ((seen = tab_host_find(host, report->gone[i])))
            seen->host = NULL;
    for (size_t i = 0; i < report->n_tablets; i++) {
        if ((seen = tab_host_find(host, report->tablets[i]->id)))
            seen->host = NULL;
        if (!seen || !is_same(&seen->report, report->tablets[i]))
            seen = host->tablets[host->count + added++] = seen_new(host, report->tablets[i], now);
        seen->host = host;
        seen_update(seen, report->tablets[i], now);
    }
    host_tidy(atlas, host, added);
}

static int by_start(const void *a, const void *b)
{
    const tablet_report *x = &(*(struct tab_seen *const *)a)->report,
                        *y = &(*(struct tab_seen *const *)b)->report;
    if (x->table != y->table)
        return x->table < y->table ? -1 : 1;
    return base_bytes_cmp(ch_bytes_of(x->start), ch_bytes_of(y->start));
}

/* The tablet's slot, or the empty one where it belongs. */
static struct tab_seen **slot_of(const struct tab_atlas *atlas, uint64_t id)
{
    size_t slots = 2 * atlas->count + 1, at = base_hash(&id, sizeof(id), 0) % slots;
    while (atlas->by_id[at] && atlas->by_id[at]->report.id != id)
        at = (at + 1) % slots;
    return &atlas->by_id[at];
}

static void index_tablets(struct tab_atlas *atlas)
{
    qsort(atlas->tablets, atlas->count, sizeof(*atlas->tablets), by_start);
    free(atlas->by_id);
    atlas->by_id = base_calloc(2 * atlas->count + 1, sizeof(*atlas->by_id));
    for (size_t i = 0; i < atlas->count; i++)
        *slot_of(atlas, atlas->tablets[i]->report.id) = atlas->tablets[i];
}

void tab_atlas_order(struct tab_atlas *atlas)
{
    for (struct tab_host *host = atlas->hosts; host && atlas->changed; host = host->next) {
        atlas->tablets = base_realloc(atlas->tablets,
                                      (atlas->count + host->count + 1) * sizeof(*atlas->tablets));
        for (size_t i = 0; i < host->count; i++)
            if (host->tablets[i]->report.serving)
                atlas->tablets[atlas->count++] = host->tablets[i];
    }
    if (atlas->changed && atlas->count)
        index_tablets(atlas);
    atlas->changed = false;
    for (size_t i = 0; i < atlas->count; i++)
        atlas->tablets[i]->door = NULL;
}

void tab_atlas_learn_doors(struct tab_atlas *atlas, struct tab_host *host,
                           const Strata__Tablet__V1__ReportReply *report)
{
    for (size_t i = 0; i < report->n_passed && atlas->count; i++) {
        struct tab_seen *seen = *slot_of(atlas, report->passed[i]->tablet);
        if (seen && seen->host != host &&
            report->passed[i]->requests > MOST * seen->report.requests)
            seen->door = host;
    }
}

/* ---- gaps ---- */

static size_t first_of(const struct tab_atlas *atlas, uint64_t table)
{
    return BASE_SEARCH(i, atlas->count, atlas->tablets[i]->report.table < table);
}

static struct tab_gap *gap_new(struct tab_gap gap, struct base_arena *arena)
{
    gap.start = base_bytes_dup(arena, gap.start);
    gap.end = base_bytes_dup(arena, gap.end);
    return base_arena_memdup(arena, &gap, sizeof(gap));
}

/* Tablets may overlap, because the reports are not of one instant. */
void tab_atlas_gaps(const struct tab_atlas *atlas, uint64_t table, struct base_arena *arena,
                    struct tab_gap **gaps)
{
    struct base_bytes covered = BASE_BYTES_EMPTY;
    for (size_t i = first_of(atlas, table);
         i < atlas->count && atlas->tablets[i]->report.table == table; i++) {
        const struct tab_seen *seen = atlas->tablets[i];
        struct base_bytes start = ch_bytes_of(seen->report.start),
                          end = ch_bytes_of(seen->report.end);
        if (!seen->host->covers)
            continue;
        if (base_bytes_cmp(start, covered) > 0)
            *gaps = gap_new((struct tab_gap){ *gaps, table, covered, start }, arena);
        if (end.len == 0)
            return;
        if (base_bytes_cmp(end, covered) > 0)
            covered = end;
    }
    *gaps = gap_new((struct tab_gap){ *gaps, table, covered }, arena);
}

/* ---- rests ---- */

void tab_atlas_rest(struct tab_atlas *atlas, uint64_t tablet, ch_time until)
{
    atlas->rests[atlas->rest_count++ % TAB_RESTS_MAX] = (struct tab_rest){ tablet, until };
}

bool tab_atlas_rests(const struct tab_atlas *atlas, uint64_t tablet, ch_time now)
{
    for (size_t i = 0; i < atlas->rest_count && i < TAB_RESTS_MAX; i++)
        if (atlas->rests[i].tablet == tablet && now < atlas->rests[i].until)
            return true;
    return false;
}
