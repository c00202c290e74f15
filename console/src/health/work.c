/* work.c: the rules about work that does not get done: the processes' troubles
 * (chassis/trouble.h), index builds, backups, restores, an upgrade. */
#include <inttypes.h>

#include "verdict.h"

typedef Strata__Queryapi__V1__Build build_proto;

enum { BLOCKED_MS = 15000, STUCK_MS = 10000 };

/* Whether clients wait for this work. The names are those that the servers give to ch_trouble.
 * Servers of released versions send them too, so these names cannot be reworded. */
static bool blocks_clients(const char *what)
{
    return same(what, "commit log") || same(what, "tablets") || same(what, "METADATA") ||
           strstr(what, "log of shard") || strstr(what, "applying of shard") ||
           (strstr(what, "shard-") && !strstr(what, "votes"));
}

static console__finding *full_disk_behind(struct verdict *v, ProtobufCBinaryData reason)
{
    return ch_reason_received(ch_bytes_of(reason)) == BASE_REASON_NO_SPACE
               ? console__said(v, "disk_full", NULL)
               : NULL;
}

static void trouble_judge(struct verdict *v, const char *process,
                          const PROCESS_PB(Trouble) * trouble)
{
    const char *what = STR(v, trouble->what), *why = STR(v, trouble->why);
    const char *command = TEXT(v, "strata logs %s", process), *page = console__page_of(v, process);
    console__finding *full = full_disk_behind(v, trouble->reason);

    if (console__is_cut_link(trouble))
        return;
    if (strstr(what, "disks over "))
        SAY(v, "disk_low", WARNING, v->seen->cell, TEXT(v, "%s: %s", what, why),
            "stored data or other files fill the disks; free some space, or add machines",
            "strata usage", "machines", .under = console__said(v, "disk_full", NULL));
    else if (same(what, "a last replica may have lagged"))
        SAY(v, "replica_lagged", WARNING, process, what, why, "strata check", page);
    else if (same(what, "tablets with a damaged file"))
        SAY(v, "file_damaged", CRITICAL, v->seen->cell,
            "some rows are not served, because a file is damaged", why, command, page,
            .advice = "start any machine that is down; if this is the only machine, run strata "
                      "recover cluster --dry-run");
    else if (strstr(what,
                    "replay of shard")) /* no shard serves meanwhile, so one message will do */
        SAY(v, "replay_due", CRITICAL, v->seen->cell,
            console__said(v, "replay_due", NULL) ? TEXT(v, "%s: %s", process, what)
                                                 : "Datastore waits for the end of a recovery",
            why, command, page, .under = console__said(v, "replay_due", NULL));
    else if (trouble->ahead)
        SAY(v, "trouble_ahead", WARNING, process, TEXT(v, "%s: %s", process, what), why, command,
            page);
    else
        SAY(v, "no_progress",
            blocks_clients(what) && trouble->for_ms >= BLOCKED_MS ? CRITICAL : WARNING, process,
            TEXT(v, "%s: %s has made no progress for %" PRIu64 " s", process, what,
                 trouble->for_ms / 1000),
            why, command, page,
            .under = full                   ? full
                     : blocks_clients(what) ? console__outage(v)
                                            : NULL);
}

/* Several queryservers may tell of one build. The one with the latest progress knows best. */
static bool knows_best(const struct console__evidence *seen, const build_proto *build)
{
    const build_proto *best = NULL;

    for (size_t i = 0; i < seen->census.count; i++)
        for (size_t k = 0; seen->builds[i] && k < seen->builds[i]->n_builds; k++) {
            const build_proto *other = seen->builds[i]->builds[k];

            if (other->index && other->index->id == build->index->id &&
                base_bytes_eq(ch_bytes_of(other->project_id), ch_bytes_of(build->project_id)) &&
                base_bytes_eq(ch_bytes_of(other->database_id), ch_bytes_of(build->database_id)) &&
                (!best || (other->here && (!best->here || other->stalled_ms < best->stalled_ms))))
                best = other;
        }
    return best == build;
}

static void build_judge(struct verdict *v, const build_proto *build)
{
    if (!build->index || !knows_best(v->seen, build))
        return;
    const char *project = STR(v, build->project_id), *obstacle = STR(v, build->obstacle);
    const char *index =
        TEXT(v, "index %" PRIu64 " on %s in project %s", build->index->id,
             base_bytes_show(v->arena, ch_bytes_of(build->index->kind), 100), project);
    const char *command =
        TEXT(v, "strata index list --project %s%s%s", project,
             build->database_id.len ? " --database " : "", STR(v, build->database_id));

    if (build->index->failure.len)
        SAY(v, "index_failed", WARNING, project, TEXT(v, "%s cannot be built", index),
            STR(v, build->index->failure), command, "data/indexes");
    else if (build->stalled_ms >= STUCK_MS)
        SAY(v, "index_stuck", WARNING, project,
            TEXT(v, "the build of %s has been stuck for %" PRIu64 " s", index,
                 build->stalled_ms / 1000),
            obstacle, command, "data/indexes", .under = full_disk_behind(v, build->reason));
    else
        SAY(v, "index_building", NOTE, project, TEXT(v, "%s is being built", index),
            TEXT(v, "%" PRIu64 " %s done", build->entities,
                 build->entities == 1 ? "entity is" : "entities are"),
            command, "data/indexes");
}

static void backups_judge(struct verdict *v)
{
    struct bak_warning warnings[BAK_WARNINGS_MAX] = { { "backups: the schedule cannot be read",
                                                        v->seen->backups_unread } };
    size_t count = v->seen->backups_unread
                       ? 1
                       : bak_warnings(&v->seen->backups, v->seen->now_s, v->arena, warnings);

    for (size_t i = 0; i < count; i++)
        SAY(v, "backups", WARNING, v->seen->cell, warnings[i].text, warnings[i].cause,
            "strata backup schedule", "operations");
}

static void operation_judge(struct verdict *v, const qry_record *record)
{
    enum { WAITING_S = 180 };
    const char *id = STR(v, record->id);

    if (record->marks.len && record->resume.len)
        SAY(v, "restore_unfinished", WARNING, id, TEXT(v, "%s has stopped before its end", id),
            "its unfinished databases refuse clients' writes until you resume or abandon it",
            TEXT(v, "strata operations show %s", id), "operations");
    if (record->active_us && (double)record->active_us / 1e6 + WAITING_S < (double)v->seen->now_s)
        SAY(v, "operation_waiting", WARNING, id, TEXT(v, "%s has made no progress for minutes", id),
            TEXT(v, "it is waiting for %s", STR(v, record->waits_for)),
            TEXT(v, "strata operations show %s", id), "operations");
}

static void versions_judge(struct verdict *v)
{
    const char *first = NULL;

    for (size_t i = 0; i < v->seen->census.count; i++) {
        const PROCESS_PB(GetVersionReply) *says = v->seen->versions[i];

        if (says && !first)
            first = STR(v, says->version);
        if (says && !is(says->version, first)) {
            SAY(v, "versions_mixed", NOTE, v->seen->cell,
                TEXT(v, "processes run versions %s and %s", first, STR(v, says->version)),
                "an upgrade is in progress, or has skipped some processes", "strata upgrade status",
                "operations");
            return;
        }
    }
}

void console__judge_work(struct verdict *v)
{
    const struct console__evidence *seen = v->seen;

    for (size_t i = 0; i < seen->census.count; i++) {
        for (size_t k = 0; seen->troubles[i] && k < seen->troubles[i]->n_troubles; k++)
            trouble_judge(v, seen->census.processes[i].name, seen->troubles[i]->troubles[k]);
        for (size_t k = 0; seen->builds[i] && k < seen->builds[i]->n_builds; k++)
            build_judge(v, seen->builds[i]->builds[k]);
    }
    for (size_t i = 0; i < seen->operation_count; i++)
        operation_judge(v, seen->operations[i]);
    backups_judge(v);
    versions_judge(v);
}
