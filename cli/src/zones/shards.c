/* shards.c: strata shards shows the transaction layer's shards. Each is a replicated group
 * (group.h) called shard-N, whose members are txservers, perhaps of several zones. */
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

#include "shards.h"
#include "txlayer/plan.h"

enum { ASK_MS = 1000 };

struct finding {
    struct cli *cli;
    struct cli_group all;
};

static CH_WAITS void txservers_add(struct cli *cell, void *arg)
{
    struct finding *finding = arg;

    base_status_drop(cli_group_add_job(cell, "txserver", &finding->cli->arena, &finding->all));
}

static void txserver_ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct cli_txserver *server = arg;
    Strata__Txlayer__V1__ListShardsRequest request = STRATA__TXLAYER__V1__LIST_SHARDS_REQUEST__INIT;
    const struct ch_method *method = &strata__txlayer__v1__placement__service
                                          .methods[STRATA__TXLAYER__V1__PLACEMENT__LIST_SHARDS];
    enum base_code code = base_status_drop(
        cli_call(server->cli, server->task.address, method, &request, ASK_MS, &server->told));

    server->silent = code == BASE_UNAVAILABLE || code == BASE_DEADLINE_EXCEEDED;
    if (code != BASE_OK)
        server->told = NULL;
}

size_t cli_txservers_ask(struct cli *cli, struct cli_txserver **servers)
{
    struct finding finding = { .cli = cli };
    struct ch_gather gather;
    char *own = cli->dir;

    /* Zones on one computer share a folder. */
    if (!cli_has_zones(cli) && !cli_is_fleet(cli) && *cli->cell.zones)
        cli->dir = dirname(base_arena_strdup(&cli->arena, cli->cell.zones));
    cli_each_cell(cli, txservers_add, &finding);
    cli->dir = own;
    if (cli_is_fleet(cli))
        cli_group_add_zones(cli, "txserver", &finding.all);
    *servers = BASE_NEW_ARRAY(&cli->arena, struct cli_txserver, finding.all.count);
    ch_gather_init(&gather, "ask txservers");
    for (size_t i = 0; i < finding.all.count; i++) {
        (*servers)[i] = (struct cli_txserver){ cli, finding.all.members[i], .silent = true };
        if (*finding.all.members[i].address)
            ch_gather_add(&gather, txserver_ask, &(*servers)[i]);
    }
    ch_gather_wait(&gather);
    return finding.all.count;
}

const char *cli_zone_of(struct cli *cli, const char *target)
{
    return base_arena_printf(&cli->arena, "%.*s", (int)strcspn(target + 1, "/"), target + 1);
}

struct base_status cli_shards_founded(struct cli *cli)
{
    return cli_name_set(cli, base_arena_printf(&cli->arena, "/%s/groups/txserver", cli->cell.cell),
                        BASE_BYTES_LIT("founded in another zone"));
}

/* Adds the server to the shard's group, if it may be a member. */
static void candidate_add(struct cli_group *shard, size_t index, const struct cli_txserver *server)
{
    bool keeps = !server->told;

    for (size_t i = 0; !keeps && i < server->told->n_kept; i++)
        keeps = server->told->kept[i]->shard == index;
    if (!keeps)
        return;
    shard->members[shard->count++] = server->task;
    if (server->silent) /* it would cost a timeout for each shard */
        shard->members[shard->count - 1].address = "";
}

static CH_WAITS size_t groups_ask(struct cli *cli, const struct cli_txserver *servers,
                                  size_t server_count, struct cli_group **shards)
{
    static const CON_PB(GetGroupReply) nothing = STRATA__CONSENSUS__V1__GET_GROUP_REPLY__INIT;
    size_t known = 0;

    for (size_t i = 0; i < server_count; i++)
        if (servers[i].told && servers[i].told->shards > known &&
            servers[i].told->shards <= TXN_PLAN_SHARDS_MAX)
            known = servers[i].told->shards;
    *shards = BASE_NEW_ARRAY(&cli->arena, struct cli_group, known);
    for (size_t index = 0; index < known; index++) {
        struct cli_group *shard = &(*shards)[index];

        shard->name = base_arena_printf(&cli->arena, "shard-%zu", index);
        for (size_t i = 0; i < server_count; i++)
            candidate_add(shard, index, &servers[i]);
        cli_group_ask(cli, shard);
        if (!shard->told)
            shard->told = &nothing;
    }
    return known;
}

size_t cli_shards_ask(struct cli *cli, struct cli_group **shards)
{
    struct cli_txserver *servers;
    size_t count = cli_txservers_ask(cli, &servers);

    return groups_ask(cli, servers, count, shards);
}

const char *cli_shards_led(struct cli *cli, const struct cli_group *shards, size_t count,
                           const char *zone)
{
    const char *prefix = base_arena_printf(&cli->arena, "/%s/", zone);
    size_t leads = 0;

    for (size_t i = 0; i < count; i++) {
        const struct cli_member *leader = cli_group_leader(&shards[i]);

        leads += leader && strncmp(leader->target, prefix, strlen(prefix)) == 0;
    }
    return base_arena_printf(&cli->arena, "%zu", leads);
}

/* A removed member joins again when its zone's others stay for long (txlayer/README.md, N4). */
static CH_WAITS struct base_status left_check(struct cli *cli, const char *prefix)
{
    struct cli_group *shards;

    for (size_t i = 0, count = cli_shards_ask(cli, &shards); i < count; i++)
        for (size_t k = 0; cli_group_leader(&shards[i]) && k < shards[i].told->n_members; k++) {
            const char *target = cli_str(cli, shards[i].told->members[k]->member->target);

            if (strncmp(target, prefix, strlen(prefix)) == 0)
                return base_status_make(BASE_ABORTED,
                                        "%s has joined %s meanwhile; run the command again",
                                        target + 1, shards[i].name);
        }
    return BASE_STATUS_OK;
}

struct base_status cli_shards_leave(struct cli *cli, const char *zone)
{
    const char *prefix = base_arena_printf(&cli->arena, "/%s/", zone);
    struct cli_group *shards;
    size_t count = cli_shards_ask(cli, &shards);

    if (count == 0)
        return base_status_make(BASE_UNAVAILABLE, "no txserver of the other zones answers");
    for (size_t i = 0; i < count; i++)
        if (shards[i].told->n_members == 0)
            return base_status_make(BASE_UNAVAILABLE, "no member of %s answers", shards[i].name);
    BASE_TRY(cli_copies_check(cli, zone));
    for (size_t i = 0; i < count; i++) {
        const struct cli_member *leader = cli_group_leader(&shards[i]);

        /* A leader's own zone stays complete, but any other may have fallen behind meanwhile. */
        if (i > 0 && leader && strncmp(leader->target, prefix, strlen(prefix)) == 0)
            BASE_TRY(cli_copies_check(cli, zone));
        for (size_t k = 0; k < shards[i].told->n_members; k++) {
            const char *target = cli_str(cli, shards[i].told->members[k]->member->target);

            if (strncmp(target, prefix, strlen(prefix)) == 0)
                BASE_TRY(cli_group_remove(cli, &shards[i], target));
        }
    }
    return left_check(cli, prefix);
}

/* A task as people name it: "txserver/1", and "zone-b/txserver/1" where there are several zones. */
static const char *task_name(struct cli *cli, const char *target)
{
    const char *slash = strchr(target + 1, '/');

    return cli_has_zones(cli) || cli_is_fleet(cli) || *cli->cell.zones || !slash ? target + 1
                                                                                 : slash + 1;
}

/* The members but the leader, as text. Each is appended to the array `list` too. */
static const char *others_text(struct cli *cli, const struct cli_group *shard,
                               const struct cli_member *leader, json_t *list)
{
    const char *all = "";

    for (size_t i = 0; i < shard->told->n_members; i++) {
        const CON_PB(GetGroupReply__MemberState) *state = shard->told->members[i];
        const char *target = cli_str(cli, state->member->target), *text;
        const char *role = state->member->witness ? "witness"
                           : state->member->voter ? "voter"
                                                  : "learner";
        uint64_t behind = shard->told->last > state->match ? shard->told->last - state->match : 0;

        if (leader && strcmp(target, leader->target) == 0)
            continue;
        text = base_arena_printf(&cli->arena, "%s (%s", task_name(cli, target), role);
        if (leader)
            text = base_arena_printf(&cli->arena, "%s, %" PRIu64 " behind", text, behind);
        all = base_arena_printf(&cli->arena, "%s%s%s)", all, *all ? ", " : "", text);
        json_array_append_new(
            list, json_pack("{ss ss so}", "task", task_name(cli, target), "role", role, "behind",
                            leader ? json_integer((json_int_t)behind) : json_null()));
    }
    return *all ? all : "-";
}

struct load {
    uint64_t commits, reads; /* a second, of all members */
    bool known;              /* the leader has answered */
};

static void load_add(struct load *loads, size_t count, const struct cli_txserver *server)
{
    for (size_t i = 0; server->told && i < server->told->n_kept; i++) {
        const Strata__Txlayer__V1__KeptShard *kept = server->told->kept[i];

        if (kept->shard >= count)
            continue;
        loads[kept->shard].commits += kept->commits;
        loads[kept->shard].reads += kept->reads;
        loads[kept->shard].known |=
            base_bytes_eq_str(ch_bytes_of(kept->leader), server->task.target);
    }
}

static const char *rate_text(struct cli *cli, uint64_t rate, bool known)
{
    return rate || known ? cli_decimal(&cli->arena, rate) : NULL;
}

/* Scripts count the columns, so a new one goes last. */
static CH_WAITS int show(struct cli *cli)
{
    static const struct cli_table_column columns[] = {
        { "SHARD", "shard" },
        { "LEADER" },
        { NULL, "leader" },
        { "MACHINE", "machine" },
        { "TERM", "term", CLI_JSON_AS_NUMBER },
        { "LOG", "lastIndex", CLI_JSON_AS_NUMBER },
        { "OTHER MEMBERS" },
        { NULL, "otherMembers", CLI_JSON_AS_JSON },
        { "COMMITS/S", "commitsPerSecond", CLI_JSON_AS_NUMBER },
        { "READS/S", "readsPerSecond", CLI_JSON_AS_NUMBER },
        { 0 }
    };
    struct cli_group *shards;
    struct cli_table table = cli_table_of(&cli->arena, columns);
    struct cli_txserver *servers;
    size_t server_count = cli_txservers_ask(cli, &servers);
    size_t count = groups_ask(cli, servers, server_count, &shards);
    struct load *loads = BASE_NEW_ARRAY(&cli->arena, struct load, count);

    if (count == 0) {
        fprintf(stderr, "strata: no txserver answers; strata status shows what runs\n");
        return CLI_FAILED;
    }
    for (size_t i = 0; i < server_count; i++)
        load_add(loads, count, &servers[i]);
    for (size_t i = 0; i < count; i++) {
        const struct cli_member *leader = cli_group_leader(&shards[i]);
        const char *task = leader ? task_name(cli, leader->target) : NULL;
        json_t *members = json_array();
        const char *others = others_text(cli, &shards[i], leader, members);
        const char *cells[] = {
            shards[i].name,
            task ?: "none",
            task,
            leader ? leader->machine : NULL,
            base_arena_printf(&cli->arena, "%" PRIu64, shards[i].told->term),
            base_arena_printf(&cli->arena, "%" PRIu64, shards[i].told->last),
            others,
            cli_json_keep(&cli->arena, members),
            rate_text(cli, loads[i].commits, loads[i].known),
            rate_text(cli, loads[i].reads, loads[i].known),
        };

        cli_table_row(&table, cells);
    }
    cli_table_show(&table, cli->json, "shards");
    if (cli_has_zones(cli) || cli_is_fleet(cli) || *cli->cell.zones)
        cli_copies_print(cli);
    return CLI_OK;
}

/* The member that people call `task`; NULL: the shard has none of that name. */
static const char *target_of(struct cli *cli, const struct cli_group *shard, const char *task)
{
    const char *own = base_arena_printf(&cli->arena, "/%s/%s", cli->cell.cell, task);

    for (size_t i = 0; i < shard->told->n_members; i++) {
        const char *target = cli_str(cli, shard->told->members[i]->member->target);

        if (strcmp(target, task) == 0 || strcmp(target, own) == 0 ||
            strcmp(task_name(cli, target), task) == 0)
            return target;
    }
    return NULL;
}

static CH_WAITS struct base_status move(struct cli *cli, const char *name, const char *task)
{
    struct cli_group *shards;
    size_t count = cli_shards_ask(cli, &shards);

    for (size_t i = 0; i < count; i++) {
        const char *target = target_of(cli, &shards[i], task);

        if (strcmp(shards[i].name, name) != 0 &&
            strcmp(shards[i].name + strlen("shard-"), name) != 0)
            continue;
        if (!target)
            return base_status_make(BASE_NOT_FOUND, "%s is not a member of %s", task,
                                    shards[i].name);
        return cli_group_move_lead(cli, &shards[i], target);
    }
    return base_status_make(BASE_NOT_FOUND, "there is no shard %s; strata shards lists them", name);
}

/* ---- the subcommands ---- */

static CH_WAITS bool shards_need(struct cli *cli)
{
    return cli_has_zones(cli) || cli_cell_need(cli);
}

static CH_WAITS int shards_list(struct cli *cli, const struct cli_args *args)
{
    return shards_need(cli) ? show(cli) : CLI_USAGE;
}

static CH_WAITS int shards_move(struct cli *cli, const struct cli_args *args)
{
    if (!shards_need(cli))
        return CLI_USAGE;
    struct base_status status = move(cli, args->words[0], args->words[1]);

    return base_failed(status) ? cli_fail(cli, status) : show(cli);
}

static CH_WAITS int plan(struct cli *cli, const struct cli_args *args, bool adds)
{
    const struct cli_flag word = { args->command->name, CLI_NUMBER, .min = 1, .max = UINT16_MAX };
    int64_t number;

    if (!cli_value_parse(&word, args->words[0], &number))
        return CLI_USAGE;
    struct base_status status =
        adds ? cli_shards_add(cli, (unsigned)number) : cli_shards_spread(cli, (unsigned)number);

    return base_failed(status) ? cli_fail(cli, status) : show(cli);
}

static CH_WAITS int shards_add(struct cli *cli, const struct cli_args *args)
{
    return plan(cli, args, true);
}

static CH_WAITS int show_after(struct cli *cli, struct base_status status)
{
    return base_failed(status) ? cli_fail(cli, status) : show(cli);
}

static CH_WAITS int shards_servers(struct cli *cli, const struct cli_args *args)
{
    if (strcmp(args->words[0], "auto") == 0)
        return show_after(cli, cli_shards_follow_machines(cli));
    return plan(cli, args, false);
}

static CH_WAITS int shards_limit(struct cli *cli, const struct cli_args *args)
{
    const struct cli_flag word = { "shards limit", CLI_NUMBER, .min = 1,
                                   .max = TXN_PLAN_SHARDS_MAX };
    int64_t number = 0;

    if (strcmp(args->words[0], "auto") != 0 && !cli_value_parse(&word, args->words[0], &number))
        return CLI_USAGE;
    return show_after(cli, cli_shards_limit(cli, (unsigned)number));
}

const struct cli_command cli_shard_commands[] = {
    { "shards", NULL, "Show the shards of the transaction layer and their leaders", "shards",
      shards_list, CLI_ALL_ZONES, CLI_FLAGS(CLI_FLAG_JSON) },
    { "shards move", "SHARD TASK", "Make another txserver the leader of a shard",
      "shards move shard-0 txserver/1", shards_move, CLI_ALL_ZONES },
    { "shards add", "N", "Add N shards", "shards add 4", shards_add, CLI_CLUSTER,
      .details = "In a cluster with several zones, only one zone can add shards. In the other "
                 "zones the command fails, and names that zone." },
    { "shards servers", "N", "Run N txservers and distribute the shards over them",
      "shards servers 5", shards_servers, CLI_CLUSTER,
      .details = "Each txserver needs a machine of its own. The number then stays fixed. Give auto "
                 "for N to let it grow with the load again." },
    { "shards limit", "N", "Let automatic scaling add shards only up to N in all", "shards limit 4",
      shards_limit, CLI_CLUSTER,
      .details = "No shard is removed. With auto for N, the only limit is two shards for each "
                 "txserver. With several zones, the first zone's limit counts." },
    { 0 },
};
