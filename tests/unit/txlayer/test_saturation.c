/* A database is sharded only for lasting writes, and only where a move relieves its leader. */
#include "chassis/scaling.h"
#include "spread/balance.h"
#include "test.h"

enum { SHARDS = 3, NEVER = 100 };

static struct base_arena arena;
static txn__survey *surveys[SHARDS];

struct scene {
    const char *name;
    struct ch_thread_load leader, others;
    int moves_after, wants_after; /* periods; 0: never */
    size_t groups;                /* further ones in each commit, with ten rows each */
    unsigned spare_servers;
    bool one_host;
    bool shallow; /* few commits are in flight */
};

static struct base_bytes group_at(size_t index)
{
    return base_bytes(&"abcdefghijklmnopqrstuvwxyz"[index * 7 % 26], 1);
}

static void survey(const struct scene *scene)
{
    struct txn__logged txn = { .write_count = 10 + 10 * scene->groups };
    struct txn__sample sample = { 0 };
    struct txn__work work = { 0 };
    txn.writes = BASE_NEW_ARRAY(&arena, struct txn__logged_write, txn.write_count);
    for (size_t commit = 0; commit < 100; commit++) {
        for (size_t i = 0; i < txn.write_count; i++) /* batches all begin with the same group */
            txn.writes[i].group = group_at(scene->groups && i < 10 ? 0 : commit + i / 10);
        work = txn__work_of(&txn);
        txn__sample_add_work(&sample, &txn, work.all);
    }
    for (uint32_t i = 0; i < SHARDS; i++) {
        struct ch_thread_load load = i ? scene->others : scene->leader;
        txn__survey *one = surveys[i] = TXN__MESSAGE(&arena, SurveyReply, survey_reply);
        one->shard = i;
        one->shard_count = SHARDS;
        one->leader = one->address =
            ch_data_str(base_arena_printf(&arena, "%d.0.0.%u:1", scene->one_host ? 127 : 10, i));
        one->measured = true;
        one->busy = load.busy;
        one->starved = load.starved;
        one->writing = load.writing;
        one->scanning = load.scanning;
        one->depth = scene->shallow ? 30 : 300;
        one->movable = (float)work.movable / (float)work.all;
        one->groups = BASE_NEW_ARRAY(&arena, ProtobufCBinaryData, sample.count);
        for (; one->n_groups < sample.count; one->n_groups++)
            one->groups[one->n_groups] =
                ch_data_of(base_bytes_dup(&arena, base_buf_bytes(&sample.groups[one->n_groups])));
    }
    txn__sample_free(&sample);
}

/* Returns the map after the scene's move. */
static txn__map *play(const txn__map *map, const struct scene *scene)
{
    struct txn__trend trend = { 0 };
    struct txn__advice advice = { 0 };
    int periods = 0;
    survey(scene);
    for (; periods < NEVER && !advice.next && !advice.wants_shard; periods++)
        advice =
            txn__balance_time(&arena, map, surveys, SHARDS, SHARDS + scene->spare_servers, &trend);
    cr_assert_eq(advice.next ? periods : 0, scene->moves_after, "%s", scene->name);
    cr_assert_eq(advice.wants_shard ? periods : 0, scene->wants_after, "%s", scene->name);
    return advice.next;
}

Test(saturation, groups_move_only_where_that_helps)
{
    const struct ch_thread_load busy = { 0.9f, 0, 0.8f }, starved = { 0.3f, 0.6f, 0.25f },
                                full = { 0.012f, 0.6f };
    const struct scene scenes[] = {
        { "writes", busy, .moves_after = 6 },
        { "a host with many cores", busy, .moves_after = 6, .one_host = true },
        { "reads", { 0.95f, 0, 0.2f }, .spare_servers = 1 },
        { "time to spare", { 0.5f, 0, 0.5f } },
        { "batches", busy, .moves_after = 6, .groups = 100 },
        { "transfers", busy, .groups = 1, .spare_servers = 1 },
        { "small machines", starved, { 0.02f, 0.3f }, .moves_after = 6 },
        { "half full machines", starved, { 0.22f, 0.35f }, .moves_after = 6 },
        { "equally full machines", starved, full },
        { "a txserver without a shard", starved, full, .wants_after = 30, .spare_servers = 1 },
        { "an overloaded laptop", starved, .spare_servers = 1, .one_host = true },
        { "few commits in flight", busy, .spare_servers = 1, .shallow = true },
        { "a small quota", { 0.12f, 0.8f, 0.1f }, .spare_servers = 1, .shallow = true },
        { "writes beside a few queries", { 0.9f, 0, 0.8f, 0.05f }, .moves_after = 6 },
        { "writes beside many queries", { 0.9f, 0, 0.7f, 0.15f }, .spare_servers = 1 },
        { "queries that wait for a core", { 0.3f, 0.6f, 0.24f, 0.05f }, .spare_servers = 1 },
        { "few writes on a full machine", { 0.01f, 0.8f, 0.01f }, .shallow = true },
    };
    for (size_t i = 0; i < sizeof(scenes) / sizeof(scenes[0]); i++)
        play(txn__map_first(&arena, 0, "z"), &scenes[i]);
}

Test(saturation, the_relief_itself_undoes_no_move)
{
    const struct ch_thread_load half = { 0.15f, 0, 0.13f }, little = { 0.01f, 0, 0.01f };
    txn__map *map = play(txn__map_first(&arena, 0, "z"),
                         &(struct scene){ "starved", { 0.3f, 0.6f, 0.25f }, .moves_after = 6 });
    play(map, &(struct scene){ "relieved", half, half });
    play(map,
         &(struct scene){ "one of two equals waits", { 0.25f, 0.7f, 0.21f }, { 0.25f, 0, 0.21f } });
    map = play(map, &(struct scene){ "quiet", little, little, .moves_after = 30 });
    cr_assert(map->n_ranges == 1 && map->saturated_at == 0);
}

Test(saturation, queries_undo_a_move_for_good)
{
    const struct ch_thread_load writes = { 0.9f, 0, 0.8f }, half = { 0.5f, 0, 0.45f };
    txn__map *map =
        play(txn__map_first(&arena, 0, "z"), &(struct scene){ "writes", writes, .moves_after = 6 });
    play(map, &(struct scene){ "some queries", { 0.69f, 0, 0.45f, 0.2f }, half });
    const struct scene many = { "many queries", { 0.95f, 0, 0.45f, 0.4f }, half, .moves_after = 6 };
    map = play(map, &many);
    cr_assert_eq(map->n_ranges, 1);
    /* One thread now has the work of both, and so serves the same load more slowly. */
    play(map, &(struct scene){ "the same load", { 1, 0, 0.62f, 0.27f }, .spare_servers = 1 });
}

Test(saturation, queries_do_not_undo_an_administrators_move)
{
    const struct ch_thread_load writes = { 0.9f, 0, 0.8f }, half = { 0.5f, 0, 0.45f };
    txn__map *map =
        play(txn__map_first(&arena, 0, "z"), &(struct scene){ "writes", writes, .moves_after = 6 });
    map->saturated_at = 0;
    play(map, &(struct scene){ "many queries", { 0.95f, 0, 0.45f, 0.4f }, half });
}
