/* evidence.h: all that the verdict about a cell rests on. evidence.c asks for it, and decides
 * nothing. verdict.c decides, and asks nobody. Evidence that could not be had is NULL or empty. */
#ifndef CONSOLE_EVIDENCE_H
#define CONSOLE_EVIDENCE_H

#include <sys/param.h>

#include "backup/schedule.h"
#include "console/health.h"
#include "console/operations.h"
#include "console/zones.h"
#include "silence.h"
#include "strata/chassis/v1/process.strata.h"
#include "strata/queryapi/v1/indexes.strata.h"
#include "tablet/damage.h"

#define PROCESS_PB(Type) Strata__Chassis__V1__##Type
#define PROCESS_METHOD(NAME) \
    (&strata__chassis__v1__process__service.methods[STRATA__CHASSIS__V1__PROCESS__##NAME])
#define NOTE CONSOLE_SEVERITY(NOTE)
#define WARNING CONSOLE_SEVERITY(WARNING)
#define CRITICAL CONSOLE_SEVERITY(CRITICAL)

/* Rates are those of the last LATELY_S. Forecasts continue the last TREND_S. */
enum { LATELY_S = 15, TREND_S = 3600, TREND_POINTS = 60 };

enum console__figure {
    DISK_USED, /* of a machine; detail: the disk */
    DISK_LIMIT,
    MEMORY_USED, /* of a machine */
    MEMORY_LIMIT,
    RESIDENT, /* of a machine; detail: the process */
    RESIDENT_LIMIT,
    MACHINE_CPU, /* ns a second */
    MACHINE_MILLIS,
    LOOP_CPU, /* of a process; ns a second */
    LOOP_STARVED,
    SYNCS,       /* of a machine; detail: the process */
    PROJECT_CPU, /* ns a second */
    REFUSALS,    /* of a project; detail: the quota */
    COMMITS,
    CONFLICTS,
    APPLIED_ROWS, /* of a process */
    VIEWS,
    FIGURES
};
struct console__reading {
    const char *subject, *detail;
    double value, median;  /* the newest that is known */
    const double *history; /* up to now; NaN: not known */
    size_t points;
    double step_s;
};
struct console__readings {
    struct console__reading *at;
    size_t count;
};

struct console__group {
    const char *name;
    int voters, alive; /* voters in other zones count as alive */
    bool led;
    const char **machines; /* of this zone's voters that are alive */
    size_t machine_count;
};

/* How many more voters the group may lose. Below 0: it has no majority. */
static inline int spare_of(const struct console__group *group)
{
    return group->alive - (group->voters / 2 + 1);
}

struct console__evidence {
    const char *cell;
    int64_t now_s;
    bool stopped;            /* no process runs */
    const char *unreachable; /* why no clustermaster answers; then there is nothing more */
    struct console_census census;
    /* For each process of the census. One without `troubles` is silent. */
    PROCESS_PB(ListTroublesReply) * *troubles;
    const enum console__silence *silences;
    PROCESS_PB(GetVersionReply) * *versions;
    Strata__Queryapi__V1__ListBuildsReply **builds;
    const console_blocks *blocks;
    struct console__group *groups;
    size_t group_count;
    struct console_zones zones; /* as this cell's txservers see them */
    struct bak_plan backups;
    const char *backups_unread; /* why */
    qry_record **operations;
    size_t operation_count;
    struct tab_damage *damage;
    size_t damage_count;
    const char *damage_unread; /* why */
    const CONSOLE_PB(GetHeatReply) * heat;
    struct console__readings figures[FIGURES];
    const CONSOLE_PB(Scaling) * shards; /* see shards.h for both */
    const char *scaling;
    bool txservers_fixed; /* an operator has set their number */
    CONSOLE_PB(ListViewsReply) * views;
    const char *views_unread; /* why */
};

/* Pure. The verdict borrows texts from the evidence. */
CONSOLE_PB(Status) *
    console__judge(const struct console__evidence *evidence, struct base_arena *arena);

static inline bool same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static inline bool is(ProtobufCBinaryData data, const char *text)
{
    return base_bytes_eq_str(ch_bytes_of(data), text);
}

#endif
