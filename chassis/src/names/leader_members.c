/* leader_members.c: the members of a group as leader.c knows them.
 *
 * Invariants
 * 1. No try waits long for a member that is dead, paused or cut off. The watchdog asks a member
 *    that owes an answer, or is silent while a stream is open, whether it lives. If it does not say
 *    so, its client is replaced, and all that waited for it goes on.
 * 2. A member that did not answer is asked whether it lives before it is used again. One that just
 *    failed to say so is passed over for a while, even when others name it, because their word is
 *    older than its silence. So is one that the names call unwell, or whose machine is degraded,
 *    while there is another.
 * 3. A member in use keeps its place in the table, even when the names no longer know it.
 * 4. When no leader has answered for longer than an election takes, pings are more patient. The
 *    whole group may be slow, and giving members up then only adds new connections to its load. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "chassis/degraded.h"
#include "chassis/naming.h"
#include "grpc/health/v1/health.strata.h"
#include "leader_int.h"

enum {
    OWING_MAX_MS = 4000,  /* patience doubles to this while the member says it lives */
    SPREAD_MS = 2000,     /* for each step of slack; also the least time between two holds */
    PING_MS = 700,        /* how long it has to say so */
    PASSED_OVER_MS = 500, /* after it did not say so */
    LOST_LONG_MS = 5000,  /* invariant 4 */
    LOST_PATIENCE = 4,    /* times as much */
};

static ch_fiber_fn watchdog_fiber, reaper_fiber;

/* ---- members ---- */

bool ch__leader_listed(const struct ch__member *member)
{
    return member->name && !member->gone;
}

size_t ch_leader_members(const struct ch_leader *leader)
{
    size_t count = 0;

    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++)
        count += ch__leader_listed(&leader->members[i]);
    return count;
}

const char *ch_leader_address(const struct ch_leader *leader)
{
    return ch__leader_listed(&leader->members[leader->at]) ? leader->members[leader->at].address
                                                           : "";
}

static struct ch__member *member_find(struct ch_leader *leader, const char *name)
{
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++)
        if (ch__leader_listed(&leader->members[i]) && strcmp(leader->members[i].name, name) == 0)
            return &leader->members[i];
    return NULL;
}

struct ch__member *ch__leader_member_add(struct ch_leader *leader, const char *name,
                                         const char *address)
{
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++) {
        struct ch__member *member = &leader->members[i];

        if (member->name)
            continue;
        *member = (struct ch__member){ .name = base_strdup(name), .address = base_strdup(address) };
        ch_cond_broadcast(&leader->changed);
        return member;
    }
    return NULL;
}

void ch__leader_member_clear(struct ch__member *member)
{
    free(member->name);
    free(member->address);
    *member = (struct ch__member){ 0 };
}

void ch__leader_member_release(struct ch__member *member)
{
    if (--member->uses == 0 && member->gone && !member->client)
        ch__leader_member_clear(member);
}

/* Closes the member's connections: every caller that waits for it gets CANCELLED or UNAVAILABLE. */
static void member_break(struct ch_leader *leader, struct ch__member *member)
{
    struct ch_client *client = member->client;

    if (!client)
        return;
    member->client = NULL;
    if (base_status_drop(ch_gate_spawn(&leader->reapers, "leader reaper", reaper_fiber, client)) !=
        BASE_OK)
        member->client = client; /* no fiber is free: the watchdog will come again */
}

static void reaper_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    ch_client_free(arg);
}

struct ch_client *ch__leader_client(struct ch_leader *leader, struct ch__member *member)
{
    const struct ch_client_options options = { .no_retry = true, .via = leader->via };

    if (!member->client)
        member->client = ch_client_new(leader->env, member->address, &options);
    return member->client;
}

static void member_drop(struct ch_leader *leader, struct ch__member *member)
{
    member->gone = true;
    member_break(leader, member);
    if (member->uses == 0)
        ch__leader_member_clear(member);
}

void ch_leader_learn(struct ch_leader *leader, const ProtobufCBinaryData *addresses, size_t count)
{
    bool named[CH__LEADER_MEMBERS_MAX] = { false };

    if (*leader->target == '/' || count == 0)
        return;
    for (size_t i = 0; i < count; i++) {
        char name[256];

        snprintf(name, sizeof(name), "%.*s", BASE_FMT(ch_bytes_of(addresses[i])));
        struct ch__member *member = member_find(leader, name);

        if (member || (member = ch__leader_member_add(leader, name, name)))
            member->named = named[member - leader->members] = true;
    }
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++)
        if (ch__leader_listed(&leader->members[i]) && leader->members[i].named && !named[i])
            member_drop(leader, &leader->members[i]);
}

static bool passed_over(const struct ch_leader *leader, const struct ch__member *member)
{
    return member->suspect && ch_now(leader->env) < member->passed_until;
}

/* The member that a refusal names. NULL: it names none, or one that cannot be asked. */
static struct ch__member *hinted(struct ch_leader *leader, const char *name)
{
    struct ch__member *member = *name ? member_find(leader, name) : NULL;

    if (!member && *leader->target != '/' && strchr(name, ':'))
        member = ch__leader_member_add(leader, name, name);
    return member;
}

/* Chooses the member to ask next, after `asked` refused or failed. */
void ch__leader_go_on(struct ch_leader *leader, size_t asked, const char *named)
{
    struct ch__member *hint = named ? hinted(leader, named) : NULL;
    size_t count = ch_leader_members(leader), next = asked;
    bool believed;

    if (leader->at != asked || count == 0)
        return; /* another fiber went on already */
    /* A new connection costs a member about a millisecond. Thousands at once would stall the next
     * leader until it is deposed, too. The next hold comes only after two rounds without a leader,
     * because one silent member can take longer than SPREAD_MS. */
    if (leader->slack > 1 && leader->refusals % (2 * count) == 0 &&
        ch_now(leader->env) > leader->held_until + SPREAD_MS * CH_MS)
        leader->held_until =
            ch_in(leader->env, (ch_time)ch_random_below(leader->env, (uint64_t)(SPREAD_MS * CH_MS) *
                                                                         (leader->slack - 1)));
    /* Hints may be stale and point in a circle, so every second round ignores them. */
    believed = leader->refusals++ / count % 2 == 0;
    if (hint && believed && hint != &leader->members[asked] && !passed_over(leader, hint)) {
        leader->at = (size_t)(hint - leader->members);
        return;
    }
    for (size_t i = 1; i <= 2 * CH__LEADER_MEMBERS_MAX; i++) {
        const struct ch__member *member = &leader->members[(asked + i) % CH__LEADER_MEMBERS_MAX];

        next = (asked + i) % CH__LEADER_MEMBERS_MAX;
        if (ch__leader_listed(member) &&
            ((!passed_over(leader, member) && !member->unwell &&
              !ch_degraded_at(leader->env, base_bytes_str(member->address))) ||
             i > CH__LEADER_MEMBERS_MAX))
            break;
    }
    leader->at = next;
}

/* ---- does a member live? ---- */

static ch_time ping_deadline(const struct ch_leader *leader, int64_t patience_ms, ch_time latest)
{
    ch_time now = ch_now(leader->env), patience = patience_ms * leader->slack * CH_MS;
    if (!leader->lost_since || now - leader->lost_since < LOST_LONG_MS * CH_MS)
        return now + patience;
    return MAX(now + patience, MIN(now + LOST_PATIENCE * patience, latest));
}

bool ch__leader_ping(struct ch_leader *leader, struct ch__member *member, int64_t patience_ms,
                     ch_time latest)
{
    struct ch_call_options options = { .deadline = ping_deadline(leader, patience_ms, latest),
                                       .no_retry = true };
    Grpc__Health__V1__HealthCheckRequest request = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    struct base_arena arena = { 0 };
    void *reply;
    enum base_code code = base_status_drop(
        ch_client_call(ch__leader_client(leader, member),
                       &grpc__health__v1__health__service.methods[GRPC__HEALTH__V1__HEALTH__CHECK],
                       &request, &options, &arena, &reply));
    bool lives =
        code != BASE_UNAVAILABLE && code != BASE_DEADLINE_EXCEEDED && code != BASE_CANCELLED;

    base_arena_free(&arena);
    member->suspect = !lives;
    if (lives)
        member->heard = ch_now(leader->env);
    else
        member->passed_until = ch_in(leader->env, PASSED_OVER_MS * CH_MS);
    if (!lives && !leader->lost_since)
        leader->lost_since = ch_now(leader->env);
    return lives;
}

void ch__leader_owe(struct ch_leader *leader, struct ch__owing *owing, size_t member,
                    int64_t patience_ms)
{
    *owing = (struct ch__owing){ .member = member,
                                 .since = ch_now(leader->env),
                                 .patience = patience_ms * CH_MS,
                                 .next = leader->owed,
                                 .prev = &leader->owed };
    if (owing->next)
        owing->next->prev = &owing->next;
    leader->owed = owing;
    if (!leader->watching) {
        struct base_status status =
            ch_gate_spawn(&leader->gate, "leader watchdog", watchdog_fiber, leader);

        leader->watching = !base_failed(status);
        base_status_free(&status); /* the next call tries again */
    } else if (owing->since + owing->patience * leader->slack < leader->watch_until) {
        ch_cond_signal(&leader->watch);
    }
}

/* When the member's silence is too long. */
static ch_time due(const struct ch_leader *leader, const struct ch__owing *owing)
{
    ch_time heard = leader->members[owing->member].heard;

    return (owing->stream && heard > owing->since ? heard : owing->since) +
           owing->patience * leader->slack;
}

void ch__leader_owe_no_more(struct ch_leader *leader, struct ch__owing *owing)
{
    *owing->prev = owing->next;
    if (owing->next)
        owing->next->prev = owing->prev;
    if (due(leader, owing) == leader->watch_until) /* else it would wake the process for nothing */
        ch_cond_signal(&leader->watch);
}

/* An answer that is overdue, or NULL and when to look again. */
static struct ch__owing *overdue(struct ch_leader *leader, ch_time *look)
{
    ch_time now = ch_now(leader->env);

    *look = CH_NEVER;
    for (struct ch__owing *owing = leader->owed; owing; owing = owing->next) {
        if (due(leader, owing) <= now)
            return owing;
        if (due(leader, owing) < *look)
            *look = due(leader, owing);
    }
    return NULL;
}

static void more_patience(struct ch_leader *leader, size_t member)
{
    ch_time now = ch_now(leader->env);

    for (struct ch__owing *owing = leader->owed; owing; owing = owing->next) {
        if (owing->member != member || due(leader, owing) > now)
            continue;
        owing->since = now;
        if (owing->patience < OWING_MAX_MS * CH_MS)
            owing->patience *= 2;
    }
}

static void watchdog_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_leader *leader = arg;

    while (!ch_cancelled()) {
        struct ch__owing *owing = overdue(leader, &leader->watch_until);
        size_t at;

        if (!owing) {
            (void)!ch_cond_wait(&leader->watch, leader->watch_until);
            continue;
        }
        at = owing->member;
        leader->members[at].uses++;
        if (!ch__leader_ping(leader, &leader->members[at], PING_MS, CH_NEVER) && !ch_cancelled())
            member_break(leader, &leader->members[at]);
        more_patience(leader, at); /* also for calls that are just ending */
        ch__leader_member_release(&leader->members[at]);
    }
}

/* ---- names ---- */

/* "/local/blockmaster/2" below "/local/blockmaster". */
static bool is_task(const char *path, const char *target)
{
    size_t len = strlen(target);

    return strncmp(path, target, len) == 0 && path[len] == '/' && path[len + 1] &&
           strspn(path + len + 1, "0123456789") == strlen(path + len + 1);
}

static void take_entry(struct ch_leader *leader, const char *path, const char *address,
                       bool healthy)
{
    struct ch__member *member = member_find(leader, path);

    if (!member) {
        member = ch__leader_member_add(leader, path, address);
        if (!member)
            return;
    } else if (strcmp(member->address, address) != 0) {
        free(member->address);
        member->address = base_strdup(address);
        member_break(leader, member);
        member->suspect = false;
    }
    member->unwell = !healthy;
}

static bool anyone_well(const struct ch_leader *leader)
{
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++)
        if (ch__leader_listed(&leader->members[i]) && !leader->members[i].unwell)
            return true;
    return false;
}

static void take_names(struct ch_leader *leader, const struct ch_name_entry *entries, size_t count)
{
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++) {
        struct ch__member *member = &leader->members[i];
        bool there = false;

        for (size_t k = 0; ch__leader_listed(member) && k < count; k++)
            there = there || strcmp(entries[k].path, member->name) == 0;
        if (ch__leader_listed(member) && !there)
            member_drop(leader, member);
    }
    for (size_t i = 0; i < count; i++) {
        char address[256];

        snprintf(address, sizeof(address), "%.*s", BASE_FMT(entries[i].value));
        address[strcspn(address, " ,\n")] = '\0';
        if (*address && is_task(entries[i].path, leader->target))
            take_entry(leader, entries[i].path, address, entries[i].healthy);
    }
    if (leader->members[leader->at].unwell && anyone_well(leader))
        ch__leader_go_on(leader, leader->at, NULL);
}

void ch__leader_follow_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct ch_leader *leader = arg;
    struct ch_name_watch *watch = ch_name_watch(leader->naming, leader->target);
    uint64_t generation = 0;

    while (ch_name_watch_wait(watch, &generation, CH_NEVER) == CH_OK) {
        size_t count = 0;
        const struct ch_name_entry *entries = ch_name_watch_entries(watch, &count);

        take_names(leader, entries, count);
    }
    ch_name_watch_free(watch);
}

char *ch_leader_addresses(const struct ch_leader *leader, struct base_arena *arena)
{
    char *all = base_arena_strdup(arena, "");
    for (size_t i = 0; i < CH__LEADER_MEMBERS_MAX; i++)
        if (ch__leader_listed(&leader->members[i]))
            all = base_arena_printf(arena, "%s%s%s", all, *all ? "," : "",
                                    leader->members[i].address);
    return all;
}
