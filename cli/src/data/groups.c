/* groups.c: `strata entity-groups`: which shards commit a database's entity groups. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/missing.h"
#include "console/cell.h"
#include "database.h"
#include "queryapi/path.h"
#include "txlayer/txlayer.h"

enum { PATIENCE_S = 20 };

struct order {
    struct cli *cli;
    struct txn_client *txn;
    const struct cli_db *db;
    const char *database, *name_space;
    ch_time deadline;
};

static struct base_status bound_parse(const struct order *order, const char *text,
                                      struct base_bytes *group)
{
    struct base_buf out = { 0 };
    qry_key *key;

    *group = BASE_BYTES_EMPTY;
    if (strcmp(text, "-") == 0)
        return BASE_STATUS_OK;
    BASE_TRY(qry_key_from_text(&order->cli->arena, text, order->name_space, &key));
    if (key->n_path != 1 || !key->path[0]->id_type_case)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s names no entity group: give one kind and its id or name", text);
    qry_put_group(&out, key);
    *group = base_buf_keep(&order->cli->arena, &out);
    return BASE_STATUS_OK;
}

/* The range behind a hot group begins with that group and one more byte. NULL: no bound. */
static const char *bound_text(struct base_arena *arena, struct base_bytes group)
{
    const char *text = group.len ? base_bytes_show(arena, group, 200) : NULL;
    struct base_buf name_space = { 0 };
    size_t root = base_take_ordered(&group, &name_space) ? qry_path_root_len(group) : 0;
    qry_key *key;

    if (root && qry_take_path(base_bytes(group.data, root), NULL, arena, &key))
        text = base_arena_printf(
            arena, "%s%s%s%.*s", root < group.len ? "after " : "", qry_key_to_text(arena, key),
            name_space.len ? " in namespace " : "", BASE_FMT(base_buf_bytes(&name_space)));
    base_buf_free(&name_space);
    return text;
}

static CH_WAITS struct base_status move(const struct order *order, char **words)
{
    struct base_bytes start, end;
    const char *digits = words[2] + (strncmp(words[2], "shard-", 6) == 0 ? 6 : 0);

    if (!*digits || strlen(digits) > 4 || digits[strspn(digits, "0123456789")])
        return base_status_make(BASE_INVALID_ARGUMENT, "there is no shard %s; see `strata shards`",
                                words[2]);
    BASE_TRY(bound_parse(order, words[0], &start));
    BASE_TRY(bound_parse(order, words[1], &end));
    if (end.len && base_bytes_cmp(start, end) >= 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s does not come before %s", words[0],
                                words[1]);
    cli_missing_note(order->cli, order->db->project, order->db->database);
    return txn_move(order->txn, order->database, start, end, (uint32_t)atoi(digits),
                    order->deadline);
}

static CH_WAITS struct base_status show(const struct order *order, bool moved)
{
    static const struct cli_table_column columns[] = { { "SHARD", "shard" },
                                                       { "LEADER", "leader" },
                                                       { "ITS COMMITS/S", "commitsPerSecond",
                                                         CLI_JSON_AS_NUMBER },
                                                       { "GROUPS FROM", "from" },
                                                       { 0 } };
    struct base_arena *arena = &order->cli->arena;
    struct txn_placed *ranges;
    struct cli_table table = cli_table_of(arena, columns);
    size_t count;

    BASE_TRY(txn_placement(order->txn, order->database, order->deadline, arena, &ranges, &count));
    if (!moved && count == 1) /* any name has one range */
        cli_missing_note(order->cli, order->db->project, order->db->database);
    for (size_t i = 0; i < count; i++)
        cli_table_row(&table, (const char *[]){
                                  base_arena_printf(arena, "shard-%u", ranges[i].shard),
                                  *order->cli->cell.zones ? ranges[i].leader + 1
                                                          : strchr(ranges[i].leader + 1, '/') + 1,
                                  base_arena_printf(arena, "%" PRIu64, ranges[i].commits),
                                  bound_text(arena, ranges[i].start) });
    cli_table_show(&table, order->cli->json, "ranges");
    return BASE_STATUS_OK;
}

/* With words, it moves entity groups first. */
static CH_WAITS int groups_run(struct cli *cli, const struct cli_args *args)
{
    struct cli_db db = cli_db_named(cli, args);
    struct txn_client_options options = {
        cli_observed(cli)->naming, base_arena_printf(&cli->arena, "/%s/txserver", cli->cell.cell)
    };
    struct order order = { .cli = cli,
                           .txn = txn_client_new(cli->env, &options),
                           .db = &db,
                           .database =
                               base_arena_printf(&cli->arena, "%s/%s", db.project, db.database),
                           .name_space = db.name_space,
                           .deadline = ch_in(cli->env, PATIENCE_S * CH_S) };
    struct base_status status = args->count ? move(&order, args->words) : BASE_STATUS_OK;
    if (!base_failed(status))
        status = show(&order, args->count > 0);
    txn_client_free(order.txn);
    return cli_exit(cli, status);
}

const struct cli_command cli_entity_group_commands[] = {
    { "entity-groups", NULL, "Show which shards have the entity groups of a database",
      "entity-groups", groups_run, CLI_DB_TRAITS, CLI_FLAGS(CLI_FLAG_JSON), cli_db_flags },
    { "entity-groups move", "FROM TO SHARD", "Move a range of entity groups to another shard",
      "entity-groups move City/5 - shard-1", groups_run,
      CLI_DB_TRAITS | CLI_DASH_WORDS | CLI_ANNOUNCED, .more_flags = cli_db_flags,
      .details = "FROM and TO are root keys, or - for no bound. The range excludes TO." },
    { 0 },
};
