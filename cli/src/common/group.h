/* group.h: a replicated group (consensus/) as its members tell of it. Each member is asked about
 * itself. The leader adds each member's role, and when it last heard from it. */
#ifndef CLI_GROUP_H
#define CLI_GROUP_H

#include "common/cli.h"
#include "strata/consensus/v1/consensus.strata.h"

#define CON_PB(Type) Strata__Consensus__V1__##Type

enum { CLI_MEMBERS_MAX = 640 }; /* the txservers of five zones */

struct cli_member {
    const char *target;  /* its name in the group */
    const char *address; /* "": none now */
    const char *machine;
    CON_PB(GetGroupReply) * reply; /* NULL: no answer, see trouble */
    const char *trouble;
};
struct cli_group {
    const char *name;
    struct cli_member members[CLI_MEMBERS_MAX]; /* who may be one */
    size_t count;
    const CON_PB(GetGroupReply) * told; /* from the leader, else from any member, else NULL */
};

/* Adds the tasks of a job of this cell, which are called /CELL/JOB/INDEX in their groups. What is
 * added lives in `arena`. */
struct base_status cli_group_add_job(struct cli *cli, const char *job, struct base_arena *arena,
                                     struct cli_group *group) CH_WAITS BASE_MUST_CHECK;
/* In a fleet: adds the job's tasks in the other zones that answer (zones/trust.c). */
void cli_group_add_zones(struct cli *cli, const char *job, struct cli_group *group) CH_WAITS;
/* Asks all members, side by side. */
void cli_group_ask(struct cli *cli, struct cli_group *group) CH_WAITS;

/* The state of a member, as the group tells it. NULL: the target is not a member. */
const CON_PB(GetGroupReply__MemberState) *
    cli_group_state(const struct cli_group *group, const char *target);
/* The member that leads, by its own word. NULL: none is known. */
const struct cli_member *cli_group_leader(const struct cli_group *group);
/* A row for each member, also for those of whom only the group knows. */
struct cli_table cli_group_table(struct cli *cli, const char *title, const struct cli_group *group);

/* Hands leadership to a member, by its target. NULL: to the one that has most of the log. */
struct base_status cli_group_move_lead(struct cli *cli, const struct cli_group *group,
                                       const char *target) CH_WAITS BASE_MUST_CHECK;
/* OK as well when it is no member. */
struct base_status cli_group_remove(struct cli *cli, const struct cli_group *group,
                                    const char *target) CH_WAITS BASE_MUST_CHECK;

#endif
