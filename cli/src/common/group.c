/* group.c: looks at a replicated group and calls its leader (see group.h). */
#include "common/group.h"

#include <inttypes.h>
#include <string.h>

enum { ASK_MS = 700, CHANGE_MS = 15000 };

static const struct ch_method *method_of(int method)
{
    return &strata__consensus__v1__consensus__service.methods[method];
}

/* ---- asking ---- */

struct base_status cli_group_add_job(struct cli *cli, const char *job, struct base_arena *arena,
                                     struct cli_group *group)
{
    CLI_PB(ListTasksReply) *reply = NULL;
    struct base_status status = cli_tasks_list(cli, job, &reply);

    for (size_t i = 0; !base_failed(status) && i < reply->n_tasks && group->count < CLI_MEMBERS_MAX;
         i++) {
        if (reply->tasks[i]->for_later)
            continue;
        group->members[group->count++] = (struct cli_member){
            .target = base_arena_printf(arena, "/%s/%s/%" PRIu32, cli->cell.cell, job,
                                        reply->tasks[i]->index),
            .address = base_bytes_cstr(arena, ch_bytes_of(reply->tasks[i]->endpoint)),
            .machine = base_bytes_cstr(arena, ch_bytes_of(reply->tasks[i]->machine)),
        };
    }
    return status;
}

struct asked {
    struct cli *cli;
    const char *group;
    struct cli_member *member;
};

static void member_ask(void *arg)
{
    CH_FIBER_ENTRY();
    const struct asked *asked = arg;
    struct cli *cli = asked->cli;
    struct cli_member *member = asked->member;
    CON_PB(GetGroupRequest) request = STRATA__CONSENSUS__V1__GET_GROUP_REQUEST__INIT;
    struct base_status status;

    request.group = ch_data_str(asked->group);
    status = cli_call(cli, member->address, method_of(STRATA__CONSENSUS__V1__CONSENSUS__GET_GROUP),
                      &request, ASK_MS, &member->reply);
    if (base_failed(status)) {
        member->reply = NULL;
        member->trouble = status.code == BASE_NOT_FOUND ? "not in a group yet" : "does not answer";
    }
    base_status_free(&status);
}

void cli_group_ask(struct cli *cli, struct cli_group *group)
{
    struct asked asked[CLI_MEMBERS_MAX];
    struct ch_gather gather;

    ch_gather_init(&gather, "ask members");
    for (size_t i = 0; i < group->count; i++) {
        asked[i] = (struct asked){ cli, group->name, &group->members[i] };
        group->members[i].trouble = "has no address";
        if (*group->members[i].address)
            ch_gather_add(&gather, member_ask, &asked[i]);
    }
    ch_gather_wait(&gather);

    const struct cli_member *leader = cli_group_leader(group);

    group->told = leader ? leader->reply : NULL;
    for (size_t i = 0; i < group->count && !group->told; i++)
        group->told = group->members[i].reply;
}

/* ---- what they told ---- */

static const CON_PB(GetGroupReply__MemberState) *
    state_of(const CON_PB(GetGroupReply) * told, const char *target)
{
    for (size_t i = 0; told && i < told->n_members; i++)
        if (told->members[i]->member &&
            base_bytes_eq_str(ch_bytes_of(told->members[i]->member->target), target))
            return told->members[i];
    return NULL;
}

const CON_PB(GetGroupReply__MemberState) *
    cli_group_state(const struct cli_group *group, const char *target)
{
    return state_of(group->told, target);
}

static bool leads(const struct cli_member *member)
{
    const CON_PB(GetGroupReply__MemberState) *self = state_of(member->reply, member->target);

    return self && self->leads;
}

const struct cli_member *cli_group_leader(const struct cli_group *group)
{
    const struct cli_member *leader = NULL;

    for (size_t i = 0; i < group->count; i++) /* one of an earlier term may not know it yet */
        if (leads(&group->members[i]) &&
            (!leader || group->members[i].reply->term > leader->reply->term))
            leader = &group->members[i];
    return leader;
}

/* "leader", "voter", "learner", "not a member", … */
static const char *role_of(const struct cli_group *group, const struct cli_member *member)
{
    const CON_PB(GetGroupReply__MemberState) *state = cli_group_state(group, member->target);

    if (leads(member))
        return "leader";
    if (member->reply && member->reply->removed)
        return "removed";
    if (!state)
        return "not a member";
    if (state->member->witness)
        return "witness";
    return state->member->voter ? "voter" : "learner";
}

/* ---- printing ---- */

static void row_put(struct cli *cli, struct cli_table *table, const struct cli_group *group,
                    const struct cli_member *member)
{
    const CON_PB(GetGroupReply__MemberState) *state = cli_group_state(group, member->target);
    const CON_PB(GetGroupReply) *own = member->reply;
    struct base_arena *arena = &cli->arena;
    const char *heard = !leads(member) && state && state->heard_ms >= 0
                            ? cli_decimal(arena, (uint64_t)state->heard_ms)
                            : NULL;
    const char *cells[] = {
        member->target,
        *member->machine ? member->machine : NULL,
        role_of(group, member),
        own ? cli_decimal(arena, own->term) : NULL,
        own ? cli_decimal(arena, own->applied) : NULL,
        own && own->last >= own->applied ? cli_decimal(arena, own->last - own->applied) : NULL,
        heard                                       ? base_arena_printf(arena, "%s ms ago", heard)
        : !leads(member) && cli_group_leader(group) ? "never"
                                                    : NULL,
        heard,
        own ? "answers" : member->trouble,
    };

    cli_table_row(table, cells);
}

struct cli_table cli_group_table(struct cli *cli, const char *title, const struct cli_group *group)
{
    static const struct cli_table_column columns[] = { { "", "member" },
                                                       { "MACHINE", "machine" },
                                                       { "ROLE", "role" },
                                                       { "TERM", "term", CLI_JSON_AS_NUMBER },
                                                       { "APPLIED", "applied", CLI_JSON_AS_NUMBER },
                                                       { "BEHIND", "behind", CLI_JSON_AS_NUMBER },
                                                       { "HEARD" },
                                                       { NULL, "heardMsAgo", CLI_JSON_AS_NUMBER },
                                                       { "", "state" },
                                                       { 0 } };
    struct cli_table table = cli_table_of(&cli->arena, columns);

    table.text[0] = title;
    for (size_t i = 0; i < group->count; i++)
        row_put(cli, &table, group, &group->members[i]);
    for (size_t k = 0; group->told && k < group->told->n_members; k++) {
        struct cli_member other = { .target = cli_str(cli, group->told->members[k]->member->target),
                                    .address = "",
                                    .machine = "",
                                    .trouble = "is not in this cluster" };
        bool known = false;

        for (size_t i = 0; i < group->count; i++)
            known = known || strcmp(group->members[i].target, other.target) == 0;
        if (!known)
            row_put(cli, &table, group, &other);
    }
    return table;
}

/* ---- changing ---- */

/* Calls the group's leader. */
static CH_WAITS struct base_status leader_call(struct cli *cli, const struct cli_group *group,
                                               int method, const void *request)
{
    struct ch_leader_options options = { .deadline = ch_in(cli->env, CHANGE_MS * CH_MS) };
    struct ch_leader *leader;
    const char *all = "";
    void *reply;
    struct base_status status;

    for (size_t i = 0; i < group->count; i++)
        if (group->members[i].reply)
            all = base_arena_printf(&cli->arena, "%s%s%s", all, *all ? "," : "",
                                    group->members[i].address);
    if (!*all)
        return base_status_make(BASE_UNAVAILABLE, "no member of %s answers", group->name);
    leader = ch_leader_new(cli->env, all, NULL);
    status = ch_leader_call(leader, method_of(method), request, &options, &cli->arena, &reply);
    ch_leader_free(leader);
    return status;
}

struct base_status cli_group_move_lead(struct cli *cli, const struct cli_group *group,
                                       const char *target)
{
    const CON_PB(GetGroupReply__MemberState) *state =
        target ? cli_group_state(group, target) : NULL;
    CON_PB(TransferLeadershipRequest)
    request = STRATA__CONSENSUS__V1__TRANSFER_LEADERSHIP_REQUEST__INIT;

    if (target && !state)
        return base_status_make(BASE_NOT_FOUND, "%s is not a member of %s", target, group->name);
    request.group = ch_data_str(group->name);
    request.id = state ? state->member->id : 0;
    return leader_call(cli, group, STRATA__CONSENSUS__V1__CONSENSUS__TRANSFER_LEADERSHIP, &request);
}

struct base_status cli_group_remove(struct cli *cli, const struct cli_group *group,
                                    const char *target)
{
    const CON_PB(GetGroupReply__MemberState) *state = cli_group_state(group, target);
    CON_PB(RemoveMemberRequest) request = STRATA__CONSENSUS__V1__REMOVE_MEMBER_REQUEST__INIT;

    if (!state) /* an earlier try removed it, or it never joined */
        return BASE_STATUS_OK;
    request.group = ch_data_str(group->name);
    request.id = state->member->id;
    return leader_call(cli, group, STRATA__CONSENSUS__V1__CONSENSUS__REMOVE_MEMBER, &request);
}
