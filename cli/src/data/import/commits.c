/* commits.c: see commits.h. */
#include "commits.h"

enum {
    IN_FLIGHT_MAX = 4,
    ENTITIES_MAX = 2000,
    BYTES_MAX = 1 << 20, /* of the request; this and the next may be passed by one entity */
    MEMORY_MAX = 6 << 20
};

struct cli_commit {
    struct cli_commits *commits;
    struct base_arena arena;
    size_t count, bytes;
    qry_mutation *mutations[ENTITIES_MAX];
};

static CH_WAITS void commit_run(void *arg)
{
    struct cli_commit *commit = arg;
    struct cli_commits *commits = commit->commits;
    struct base_status status = cli_db_commit(commits->db, commit->mutations, commit->count);

    if (!base_failed(status))
        commits->stored += commit->count;
    else if (status.code != BASE_INVALID_ARGUMENT && status.code != BASE_PERMISSION_DENIED)
        commits->unsure += commit->count;
    if (base_failed(commits->failure))
        base_status_free(&status);
    else
        commits->failure = status;
    base_arena_free(&commit->arena);
    free(commit);
    commits->in_flight--;
    ch_cond_signal(&commits->landed);
}

static CH_WAITS struct base_status next_send(struct cli_commits *commits, struct base_arena *arena)
{
    struct cli_commit *commit = commits->next;

    while (commits->in_flight >= (commits->ordered ? 1 : IN_FLIGHT_MAX))
        BASE_TRY(ch_outcome_status(ch_cond_wait(&commits->landed, CH_NEVER), "wait for a commit"));
    BASE_TRY(base_status_copy(&commits->failure));
    if (!commits->gathering)
        ch_gather_init(&commits->gather, "import");
    commits->gathering = true;
    commit->arena = *arena;
    *arena = (struct base_arena){ 0 };
    commits->next = NULL;
    commits->in_flight++;
    ch_gather_add(&commits->gather, commit_run, commit);
    return BASE_STATUS_OK;
}

struct base_status cli_commits_add(struct cli_commits *commits, struct base_arena *arena,
                                   qry_entity *entity)
{
    if (!commits->next && !entity) {
        base_arena_reset(arena);
        return BASE_STATUS_OK;
    }
    if (!commits->next)
        commits->next = base_calloc(1, sizeof(*commits->next));
    struct cli_commit *commit = commits->next;

    commit->commits = commits;
    if (entity) {
        commit->mutations[commit->count++] = cli_upsert(arena, entity);
        commit->bytes += ch_proto_size(&entity->base);
    }
    return commit->count < ENTITIES_MAX && commit->bytes < BYTES_MAX && arena->bytes < MEMORY_MAX
               ? BASE_STATUS_OK
               : next_send(commits, arena);
}

struct base_status cli_commits_finish(struct cli_commits *commits, struct base_arena *arena,
                                      struct base_status status)
{
    if (!base_failed(status) && commits->next)
        status = next_send(commits, arena);
    free(commits->next);
    commits->next = NULL;
    if (commits->gathering)
        ch_gather_wait(&commits->gather);
    commits->gathering = false;
    if (!base_failed(commits->failure))
        return status;
    base_status_free(&status);
    status = commits->failure;
    commits->failure = BASE_STATUS_OK;
    return status;
}
