/* plan.c: see plan.h. Loads are shares of one loop's time. */
#include "plan.h"

#include <sys/param.h>

#include "chassis/scaling.h"
#include "metadata/metadata_key.h"

static const float BUSY = 0.8f, ROOM = 0.5f, DOOR_FULL = 0.6f, STARVED = 0.1f, RELIEF_MIN = 0.005f;
/* A starving loop is so full, and runs for at least so long. Its helper has at most these shares of
 * the two figures. */
static const float STARVING = 0.5f, STARVING_BUSY = 0.05f, HELPER_FULL = 0.85f, HELPER_BUSY = 0.5f;
/* Seconds of a loop that it takes to pass a request on: a low and a high guess. */
static const float HOP_LOW = 100e-6f, HOP_HIGH = 200e-6f;
enum {
    DOOR_PER_S = 50, /* fewer requests are not worth a move */
    DOOR_SLACKS = 4, /* a door takes tablets up to so many slack_bytes more, and keeps twice that */
    TABLETS_A_SLACK = 64,
    MERGED_PARTS = 4,
    SERVERS_MAX = 100000
};

struct view {
    const struct tab_atlas *atlas;
    const struct tab_plan_rules *rules;
    struct tab_host *lightest, *heaviest;
};

static float busy_at_least(const struct tab_host *host)
{
    return MIN(host->busy, host->busy_before);
}

static float busy_at_most(const struct tab_host *host)
{
    return MAX(host->busy, host->busy_before);
}

static float full_at_least(const struct tab_host *host)
{
    return busy_at_least(host) + host->starved;
}

static float full_at_most(const struct tab_host *host)
{
    return busy_at_most(host) + host->starved;
}

static uint64_t tablet_weight(const struct view *view, const struct tab_seen *tablet)
{
    return tablet->report.file_bytes + view->rules->slack_bytes / TABLETS_A_SLACK;
}

static uint64_t weight(const struct view *view, const struct tab_host *host)
{
    return host->bytes + host->count * (view->rules->slack_bytes / TABLETS_A_SLACK);
}

static bool is_free(const struct view *view, const struct tab_seen *tablet)
{
    bool root = tablet->report.table == TAB_TABLE_METADATA && tablet->report.start.len == 0;
    return tablet->report.serving && !root && !tablet->host->engaged &&
           !tab_atlas_rests(view->atlas, tablet->report.id, view->rules->now);
}

/* ---- relief ---- */

static bool share_cores(const struct tab_host *a, const struct tab_host *b)
{
    return ch_share_cores(a->address, b->address);
}

static struct tab_host *helper_of(const struct view *view, const struct tab_host *busy)
{
    struct tab_host *best = NULL;
    for (struct tab_host *host = view->atlas->hosts; host; host = host->next)
        if (!host->engaged && full_at_most(host) <= (best ? full_at_most(best) : ROOM) &&
            host->starved < STARVED && (busy->starved < STARVED || !share_cores(busy, host)))
            best = host;
    return best;
}

/* What its server saves when the tablet leaves. It still has to pass on the direct requests. */
static float relief_of(const struct tab_seen *tablet)
{
    if (!tablet || tablet->report.requests <= 0)
        return 0;
    const Strata__Tablet__V1__TabletReport *report = &tablet->report;
    float each = report->load / report->requests;
    return report->load - report->direct * MIN(each, HOP_HIGH);
}

/* `gap`: the difference between the two servers' loads. */
static struct tab_plan shed(const struct view *view, const struct tab_host *busy,
                            struct tab_host *to, float gap)
{
    const struct tab_seen *fits = NULL, *hot = NULL;
    float most = gap * 2 / 3;
    for (size_t i = 0; i < busy->count; i++) {
        const struct tab_seen *tablet = busy->tablets[i];
        float relief = relief_of(tablet);
        if (relief < MAX(RELIEF_MIN, tablet->report.load / 3) || !is_free(view, tablet))
            continue;
        if (tablet->report.load <= most && relief > relief_of(fits))
            fits = tablet;
        if (tablet->report.load > most && tablet->report.divisible && relief > relief_of(hot))
            hot = tablet;
    }
    if (hot && relief_of(fits) < most / 4)
        return (struct tab_plan){ TAB_SPLIT, "load", hot, .by_load = true };
    return (struct tab_plan){
        fits ? TAB_MOVE : TAB_STAY, "load", fits, to, .by_load = true, .relieves = true
    };
}

static struct tab_plan relieve(const struct view *view, const struct tab_host *busy)
{
    struct tab_host *to = full_at_least(busy) >= BUSY ? helper_of(view, busy) : NULL;
    return to ? shed(view, busy, to, MIN(full_at_least(busy), 1) - full_at_most(to))
              : (struct tab_plan){ TAB_STAY };
}

static bool starves(const struct tab_host *host)
{
    return host->starved >= STARVED && busy_at_least(host) >= STARVING_BUSY &&
           full_at_least(host) >= (host->starved > host->busy ? STARVING : BUSY);
}

bool tab_plan_starves(const struct tab_atlas *atlas)
{
    for (const struct tab_host *host = atlas->hosts; host; host = host->next)
        if (starves(host))
            return true;
    return false;
}

/* The waits for a core follow a tablet to its next small machine. So they only choose the helper,
 * and each move brings the two servers' CPU times closer, which no later move undoes. */
static struct tab_plan relieve_starving(const struct view *view, const struct tab_host *busy)
{
    struct tab_host *to = NULL;
    for (struct tab_host *host = view->atlas->hosts; host; host = host->next)
        if (!host->engaged && !share_cores(busy, host) &&
            busy_at_most(host) <= HELPER_BUSY * busy_at_least(busy) &&
            full_at_most(host) <= (to ? full_at_most(to) : HELPER_FULL * full_at_least(busy)))
            to = host;
    return to ? shed(view, busy, to, busy_at_least(busy) - busy_at_most(to))
              : (struct tab_plan){ TAB_STAY };
}

/* ---- door ---- */

static struct tab_plan to_door(const struct view *view)
{
    struct tab_plan plan = { TAB_STAY };
    uint64_t heavy = weight(view, view->lightest) + DOOR_SLACKS * view->rules->slack_bytes;
    for (size_t i = 0; i < view->atlas->count; i++) {
        const struct tab_seen *tablet = view->atlas->tablets[i];
        const Strata__Tablet__V1__TabletReport *report = &tablet->report;
        if (!tablet->door || tablet->door->engaged ||
            report->requests < (plan.tablet ? plan.tablet->report.requests : DOOR_PER_S))
            continue;
        float more = report->load - report->requests * HOP_LOW;
        bool room = view->rules->measured && full_at_most(tablet->door) + more <= DOOR_FULL;
        bool no_core =
            tablet->door->starved >= 2 * STARVED && share_cores(tablet->door, tablet->host);
        if ((more <= 0 || room || no_core) &&
            weight(view, tablet->door) + tablet_weight(view, tablet) <= heavy &&
            is_free(view, tablet))
            plan = (struct tab_plan){ TAB_MOVE, "door", tablet, tablet->door, .by_load = more > 0 };
    }
    return plan;
}

/* ---- merge ---- */

static bool is_cold(const struct view *view, const struct tab_seen *tablet)
{
    return tablet->report.requests < TAB_WARM_PER_S &&
           view->rules->now - tablet->warm >= view->rules->cold_for;
}

static bool is_kept(const struct tab_plan_rules *rules, uint64_t table)
{
    for (size_t i = 0; i < rules->kept_count; i++)
        if (rules->kept[i] == table)
            return true;
    return false;
}

static struct tab_plan merge(const struct view *view)
{
    for (size_t i = 1; i < view->atlas->count; i++) {
        const struct tab_seen *left = view->atlas->tablets[i - 1], *right = view->atlas->tablets[i];
        const Strata__Tablet__V1__TabletReport *a = &left->report, *b = &right->report;
        uint64_t bytes = a->file_bytes + a->memory_bytes + b->file_bytes + b->memory_bytes;
        if (a->table == b->table && bytes < a->split_bytes / MERGED_PARTS && is_cold(view, left) &&
            is_cold(view, right) && !is_kept(view->rules, a->table) && a->end.len &&
            base_bytes_eq(ch_bytes_of(a->end), ch_bytes_of(b->start)) && is_free(view, left) &&
            is_free(view, right))
            return (struct tab_plan){ TAB_MERGE, "cold", left, .next = right };
    }
    return (struct tab_plan){ TAB_STAY };
}

/* ---- size ---- */

static struct tab_plan even_out(const struct view *view)
{
    struct tab_host *from = view->heaviest, *to = view->lightest;
    uint64_t more = weight(view, from) - weight(view, to), slack = view->rules->slack_bytes,
             best = 0;
    struct tab_plan plan = { TAB_STAY };
    if (more <= MAX(slack, weight(view, to) / 4))
        return plan;
    for (size_t i = 0; i < from->count; i++) {
        const struct tab_seen *tablet = from->tablets[i];
        uint64_t bytes = tablet_weight(view, tablet);
        bool hot = tablet->report.load >= RELIEF_MIN;
        if (bytes <= best || bytes > more / 2 ||
            (tablet->at_door && more <= 2 * DOOR_SLACKS * slack) ||
            (hot && (!view->rules->measured || full_at_most(to) + tablet->report.load > ROOM)) ||
            !is_free(view, tablet))
            continue;
        plan = (struct tab_plan){ TAB_MOVE, "size", tablet, to, .by_load = hot };
        best = bytes;
    }
    return plan;
}

struct tab_plan tab_plan_next(const struct tab_atlas *atlas, const struct tab_plan_rules *rules)
{
    struct view view = { atlas, rules };
    struct tab_plan plan = { TAB_STAY };
    for (struct tab_host *host = atlas->hosts; host; host = host->next) {
        if (host->engaged)
            continue;
        if (!view.lightest || weight(&view, host) < weight(&view, view.lightest))
            view.lightest = host;
        if (!view.heaviest || weight(&view, host) > weight(&view, view.heaviest))
            view.heaviest = host;
        if (!plan.step && rules->measured)
            plan = rules->scaling && starves(host) ? relieve_starving(&view, host)
                                                   : relieve(&view, host);
    }
    if (!view.lightest)
        return plan;
    if (!plan.step)
        plan = to_door(&view);
    if (!plan.step && rules->cold_for)
        plan = merge(&view);
    return plan.step ? plan : even_out(&view);
}

/* Compactions can halve the size of the same data, so the number falls only beyond that. */
unsigned tab_plan_servers(uint64_t bytes, uint64_t server_bytes, unsigned before)
{
    if (!server_bytes)
        return 0;
    uint64_t least = howmany(bytes, server_bytes), most = howmany(2 * bytes, server_bytes);
    uint64_t servers = MAX(least, MIN(before, most));
    return servers > 1 ? (unsigned)MIN(servers, SERVERS_MAX) : 0;
}
