/* verdict.c: applies the rules (verdict.h) to the evidence, and sums up. A cell is healthy when no
 * message is critical. No rule about speed or load is critical, because a busy cell is not ill. */
#include "verdict.h"

enum { OF_A_NAME_MAX = 5, CONSEQUENCES_MAX = 12 };

/* The first of these that has a message of such severity limits the cell. */
static const struct {
    const char *name;
    CONSOLE_PB(Severity) from;
} limits[] = {
    { "stopped" },
    { "no_clustermaster" },
    { "job_missing" },
    { "disk_full" },
    { "machine_degraded", CRITICAL },
    { "file_damaged" },
    { "no_leader", CRITICAL },
    { "replay_due" },
    { "no_progress", CRITICAL },
    { "machine_down", CRITICAL },
    { "disk_slow" },
    { "conflicts" },
    { "process_saturated", WARNING },
    { "machine_saturated" },
    { "memory_low" },
    { "hot_key" },
    { "project_dominates", WARNING },
    { "quota" },
};

static console__finding *finding_of(struct verdict *v, struct message message)
{
    console__finding *finding = CONSOLE_NEW(v->arena, Finding, finding);

    finding->name = ch_data_str(message.name);
    finding->severity = message.severity;
    finding->subject = ch_data_str(message.subject);
    finding->text = ch_data_str(message.text);
    finding->cause = ch_data_str(message.cause);
    finding->command = ch_data_str(message.command);
    finding->page = ch_data_str(message.page);
    finding->advice = ch_data_str(message.advice ? message.advice : "");
    finding->consequences = BASE_NEW_ARRAY(v->arena, ProtobufCBinaryData, CONSEQUENCES_MAX);
    return finding;
}

static console__finding *limit_of(struct verdict *v)
{
    console__finding *outage = console__outage(v),
                     *thread = console__said(v, "process_saturated", NULL);

    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        console__finding *finding = console__said(v, limits[i].name, NULL);

        if (finding && finding->severity >= limits[i].from)
            return finding;
    }
    if (outage && outage->severity > NOTE)
        return outage;
    if (thread)
        return thread;
    return finding_of(v, (struct message){ "workload", NOTE, v->seen->cell, "the workload",
                                           "the cluster has spare capacity", "strata ps",
                                           "performance" });
}

/* Stable, so causes stay in front. */
static void worst_first(console__finding **all, size_t count)
{
    for (size_t i = 1; i < count; i++)
        for (size_t k = i; k > 0 && all[k]->severity > all[k - 1]->severity; k--) {
            console__finding *worse = all[k];

            all[k] = all[k - 1];
            all[k - 1] = worse;
        }
}

static const char *summary_of(struct verdict *v)
{
    const CONSOLE_PB(Status) *status = v->status;
    size_t count = 0;

    while (count < status->n_messages && status->messages[count]->severity > NOTE)
        count++;
    if (count == 0)
        return TEXT(v, "Cluster %s is healthy.", v->seen->cell);
    return TEXT(v, "Cluster %s is %s: %s%s.", v->seen->cell,
                status->healthy ? "healthy, but needs attention" : "not healthy",
                STR(v, status->messages[0]->text),
                count > 1 ? TEXT(v, " (and %zu more)", count - 1) : "");
}

static CONSOLE_PB(Status) * status_new(struct base_arena *arena)
{
    CONSOLE_PB(Status) *status = CONSOLE_NEW(arena, Status, status);

    status->_healthy_case = STRATA__CONSOLE__V1__STATUS___HEALTHY_HEALTHY;
    return status;
}

CONSOLE_PB(Status) * console__judge(const struct console__evidence *seen, struct base_arena *arena)
{
    CONSOLE_PB(Status) *status = status_new(arena);
    struct verdict verdict = { seen, arena, status }, *v = &verdict;

    status->cell = ch_data_str(seen->cell);
    if (seen->stopped) {
        SAY(v, "stopped", CRITICAL, seen->cell, "the cluster is not running",
            "none of its processes runs; strata up starts them", "strata up", "health");
    } else if (seen->unreachable) {
        SAY(v, "no_clustermaster", CRITICAL, seen->cell, "no clustermaster answers as the leader",
            seen->unreachable, "strata masters", "health");
    } else {
        console__judge_partial(v);
        console__judge_parts(v);
        console__judge_next_failure(v);
        console__judge_space(v);
        console__judge_damage(v);
        console__judge_work(v);
        console__judge_views(v);
        console__judge_load(v);
    }
    worst_first(status->messages, status->n_messages);
    status->healthy = status->n_messages == 0 || status->messages[0]->severity < CRITICAL;
    status->limited_by = limit_of(v);
    status->summary = ch_data_str(summary_of(v));
    return status;
}

CONSOLE_PB(Status) * console_status_of_stopped(const char *name, struct base_arena *arena)
{
    return console__judge(
        &(struct console__evidence){ base_arena_strdup(arena, name), .stopped = true }, arena);
}

bool console_status_names_fault(const CONSOLE_PB(Status) * status)
{
    return !status->healthy && status->n_messages > 0 &&
           is(status->messages[0]->name, "machine_degraded");
}

bool console_status_names_silence(const CONSOLE_PB(Status) * status)
{
    for (size_t i = 0; i < status->n_messages; i++) {
        const CONSOLE_PB(Finding) *message = status->messages[i];

        if (message->severity > NOTE &&
            (is(message->name, "machine_down") || is(message->name, "machine_silent") ||
             is(message->name, "process_silent")))
            return true;
    }
    return false;
}

void console_status_blame_disk(CONSOLE_PB(Status) * status, const char *machine, const char *fault,
                               struct base_arena *arena)
{
    struct console__evidence seen = { base_bytes_cstr(arena, ch_bytes_of(status->cell)) };
    struct verdict verdict = { &seen, arena, status }, *v = &verdict;

    BASE_GROW(arena, status->messages, status->n_messages);
    for (size_t i = status->n_messages++; i > 0; i--)
        status->messages[i] = status->messages[i - 1];
    status->messages[0] =
        finding_of(v, (struct message){ "machine_degraded", CRITICAL, TEXT(v, "%s", machine),
                                        TEXT(v, "machine %s has a fault: %s", machine, fault),
                                        "this command could not write a file there",
                                        "strata machine list", TEXT(v, "machines/%s", machine) });
    status->healthy = false;
    status->limited_by = limit_of(v);
    status->summary = ch_data_str(summary_of(v));
}

CONSOLE_PB(Status) *
    console_status_of_zones(CONSOLE_PB(Status) * *zones, size_t count, struct base_arena *arena)
{
    CONSOLE_PB(Status) *status = status_new(arena);
    size_t healthy = 0;

    for (size_t i = 0; i < count; i++)
        healthy += zones[i]->healthy != 0;
    status->zones = zones;
    status->n_zones = count;
    status->healthy = count > 0 && healthy == count;
    const char *summary = base_arena_printf(arena, "%zu of %zu zones are healthy.", healthy, count);

    for (size_t i = 0; i < count; i++)
        if (console_status_names_fault(zones[i]))
            summary = base_arena_printf(arena, "%s %.*s", summary, BASE_FMT(zones[i]->summary));
    status->summary = ch_data_str(summary);
    return status;
}

/* ---- for the rules ---- */

void console__say(struct verdict *v, struct message message)
{
    CONSOLE_PB(Status) *status = v->status;
    console__finding *under = message.under;

    for (size_t i = 0, count = 0; !under && i < status->n_messages; i++)
        if (is(status->messages[i]->name, message.name) && ++count == OF_A_NAME_MAX)
            under = status->messages[i];
    if (!under) {
        BASE_GROW(v->arena, status->messages, status->n_messages);
        status->messages[status->n_messages++] = finding_of(v, message);
        return;
    }
    under->severity = MAX(under->severity, message.severity);
    if (under->n_consequences == CONSEQUENCES_MAX)
        under->consequences[CONSEQUENCES_MAX - 1] = ch_data_str("and more");
    else
        under->consequences[under->n_consequences++] = ch_data_str(message.text);
}

console__finding *console__said(const struct verdict *v, const char *name, const char *subject)
{
    for (size_t i = 0; i < v->status->n_messages; i++) {
        console__finding *finding = v->status->messages[i];

        if (is(finding->name, name) && (!subject || is(finding->subject, subject)))
            return finding;
    }
    return NULL;
}

const struct console__reading *console__reading(const struct verdict *v,
                                                enum console__figure figure, const char *subject,
                                                const char *detail)
{
    const struct console__readings *all = &v->seen->figures[figure];

    for (size_t i = 0; i < all->count; i++)
        if (same(all->at[i].subject, subject) && same(all->at[i].detail, detail))
            return &all->at[i];
    return NULL;
}

const char *console__page_of(struct verdict *v, const char *process)
{
    const char *colon = strchr(process, ':');

    return colon ? TEXT(v, "machines/%s", colon + 1) : TEXT(v, "tasks/%s", process);
}
