/* missing.c: see missing.h. */
#include "missing.h"

#include "console/cell.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "origin.h"
#include "queryapi/check.h"
#include "tablet/tablet.h"
#include "txlayer/listing.h"

#define DEFAULT_ID "(default)"

enum { LOOKUP_MS = 3000, PAUSE_MS = 50, NAMES_MAX = 200 /* of a shard */, TABLES_MAX = 1000 };

/* ---- the nearest names ---- */

static bool is_nearer(const char *typed, const char *a, const char *b)
{
    size_t to_a = cli_edit_distance(typed, a), to_b = cli_edit_distance(typed, b);

    return to_a != to_b ? to_a < to_b : strcmp(a, b) < 0;
}

void cli_nearest_offer(struct cli_nearest *nearest, const char *name)
{
    size_t at = nearest->count;

    for (size_t i = 0; i < nearest->count; i++)
        if (strcmp(nearest->names[i], name) == 0)
            return;
    for (; at > 0 && is_nearer(nearest->typed, name, nearest->names[at - 1]); at--)
        if (at < CLI_NEAREST_MAX)
            nearest->names[at] = nearest->names[at - 1];
    if (at < CLI_NEAREST_MAX)
        nearest->names[at] = name;
    if (nearest->count < CLI_NEAREST_MAX)
        nearest->count++;
    else
        nearest->more = true;
}

const char *cli_nearest_text(const struct cli_nearest *nearest, struct base_arena *arena)
{
    struct base_buf text = { 0 };

    for (size_t i = 0; i < nearest->count; i++)
        base_buf_printf(&text, "%s%s", i ? ", " : "",
                        cli_one_line(arena, base_bytes_str(nearest->names[i])));
    base_buf_put_str(&text, nearest->more ? ", and others" : "");
    return base_buf_keep_str(arena, &text);
}

/* ---- asking the servers ---- */

struct lookup {
    struct cli *cli;
    struct base_arena *arena;
    struct txn_client *txn;
    ch_time deadline;
    bool datastore, bigtable; /* the cluster has servers for it */
    bool reads;  /* it asks about a database, with credentials that may read its state */
    bool unsure; /* a call has failed, so the lists prove no absence */
    bool found;  /* what was asked for exists */
    bool project_found;
    struct cli_nearest projects, databases; /* `databases.typed` is NULL for a project */
};

static CH_WAITS bool call(struct lookup *l, const char *target, const struct ch_method *method,
                          const void *request, void *reply)
{
    enum base_code code;

    do
        code = base_status_drop(console_call(cli_observed(l->cli), target, method, request,
                                             l->deadline - ch_now(l->cli->env), l->arena, reply));
    while (code == BASE_UNAVAILABLE && cli_poll(l->cli, PAUSE_MS, l->deadline));
    l->unsure |= code != BASE_OK;
    return code == BASE_OK;
}

static CH_WAITS bool has_job(struct lookup *l, const char *job)
{
    CLI_PB(ListTasksRequest) request = STRATA__CLUSTERMGR__V1__LIST_TASKS_REQUEST__INIT;
    CLI_PB(ListTasksReply) *reply = NULL;
    int64_t left_ms = (l->deadline - ch_now(l->cli->env)) / CH_MS;

    request.job = ch_data_str(job);
    l->unsure |= base_status_drop(cli_cell_call(l->cli, STRATA__CLUSTERMGR__V1__CELL__LIST_TASKS,
                                                &request, left_ms, &reply)) != BASE_OK;
    return !l->unsure && reply->n_tasks > 0;
}

/* For a read-only administrator, a deleted database counts as present. */
static CH_WAITS bool is_deleted(struct lookup *l, const char *name)
{
    struct txn_generation generation = { 0 };

    if (l->reads)
        base_status_drop(txn_generation_get(l->txn, name, 0, l->deadline, &generation));
    return generation.deleted;
}

/* `name` begins with a project's ID and a slash. Returns whether it is the wanted project. */
static bool project_offer(struct lookup *l, const char *name)
{
    const char *project = base_bytes_cstr(l->arena, base_bytes(name, strcspn(name, "/")));
    bool wanted = strcmp(project, l->projects.typed) == 0;

    cli_nearest_offer(&l->projects, project);
    l->project_found |= wanted;
    l->found |= wanted && !l->databases.typed;
    return wanted;
}

static CH_WAITS void database_offer(struct lookup *l, const char *name)
{
    const char *slash = strchr(name, '/'); /* the cluster's own databases have none */

    if (!slash || !project_offer(l, name) || !l->databases.typed)
        return;
    const char *id = slash[1] ? slash + 1 : DEFAULT_ID;
    struct cli_nearest with = l->databases;

    cli_nearest_offer(&with, id);
    /* Only a name that would be shown is worth a read. */
    if (memcmp(with.names, l->databases.names, sizeof(with.names)) != 0 && is_deleted(l, name))
        return;
    l->databases = with;
    l->found |= strcmp(id, with.typed) == 0;
}

/* Offers the first databases whose names, "PROJECT/ID", begin with `len` bytes of `name`. Returns
 * whether those were surely all. */
static CH_WAITS bool databases_offer(struct lookup *l, const char *name, size_t len)
{
    struct txn_listing listing = { 0 };

    if (l->datastore && !l->found)
        l->unsure |= base_status_drop(txn_databases_named(
                         l->txn, base_bytes_cstr(l->arena, base_bytes(name, len)), NAMES_MAX,
                         l->deadline, l->arena, &listing)) != BASE_OK;
    for (size_t i = 0; i < listing.count; i++)
        database_offer(l, listing.names[i]);
    return listing.count < NAMES_MAX && !l->unsure;
}

/* Searches among the names that share most of `name`, then half of it, then only its first `fixed`
 * bytes. It returns false at the first search that has too many. */
static CH_WAITS bool neighbors_offer(struct lookup *l, const char *name, size_t fixed)
{
    size_t len = strlen(name) - fixed;

    return (len <= 4 || databases_offer(l, name, fixed + len - 2)) &&
           (len <= 1 || databases_offer(l, name, fixed + len / 2)) &&
           databases_offer(l, name, fixed);
}

/* A project may have only tables. The project "-" stands for all. */
static CH_WAITS void tables_offer(struct lookup *l, const char *project)
{
    Google__Bigtable__Admin__V2__ListTablesRequest request =
        GOOGLE__BIGTABLE__ADMIN__V2__LIST_TABLES_REQUEST__INIT;
    Google__Bigtable__Admin__V2__ListTablesResponse *page;

    request.parent = ch_data_str(base_arena_printf(l->arena, "projects/%s/instances/-", project));
    request.page_size = TABLES_MAX;
    if (!l->bigtable ||
        !call(l, base_arena_printf(l->arena, "/%s/tabletserver", l->cli->cell.cell),
              &google__bigtable__admin__v2__bigtable_table_admin__service
                   .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__LIST_TABLES],
              &request, &page))
        return;
    for (size_t i = 0; i < page->n_tables; i++) {
        const char *name = cli_str(l->cli, page->tables[i]->name), *slash = strchr(name, '/');

        if (slash && strncmp(name, TAB_OWN_INSTANCE "/", strlen(TAB_OWN_INSTANCE "/")) != 0)
            project_offer(l, slash + 1);
    }
    l->projects.more |= page->next_page_token.len > 0;
}

/* ---- the notes ---- */

static CH_WAITS void project_note(struct lookup *l, bool only_if_similar)
{
    struct cli_nearest *others = &l->projects;
    const char *project = others->typed;

    if (neighbors_offer(l, project, 0))
        tables_offer(l, "-");
    else
        others->more = true;
    bool similar =
        others->count && cli_edit_distance(project, others->names[0]) <= (strlen(project) + 1) / 3;
    /* These are the first steps in a new cluster. */
    bool first = !others->count && !others->more && strcmp(project, cli_project(NULL)) == 0 &&
                 (!l->databases.typed || strcmp(l->databases.typed, DEFAULT_ID) == 0);

    if (l->project_found || first || (only_if_similar && !similar))
        return;
    fprintf(stderr, "note: project %s does not exist: it has no database and no table%s%s\n",
            project, others->count ? ". Existing projects: " : "",
            others->count ? cli_nearest_text(others, l->arena) : "");
}

/* The API says that every project has a default database, so that one is called empty. */
static void database_note(struct lookup *l)
{
    struct cli_nearest *others = &l->databases;
    bool is_default = strcmp(others->typed, DEFAULT_ID) == 0;

    if (l->found || (is_default && !others->count))
        return;
    fprintf(stderr, "note: database %s %s in project %s%s%s\n", others->typed,
            is_default ? "has no data" : "does not exist", l->projects.typed,
            others->count ? ". Existing databases: " : "",
            others->count ? cli_nearest_text(others, l->arena) : "");
}

static CH_WAITS void look(struct lookup *l, const char *id, bool only_if_similar)
{
    const char *project = l->projects.typed, *emulated = l->cli->emulator.project;
    const char *name = base_arena_printf(l->arena, "%s/%s", project, id);
    struct qry_database database = { l->cli->env, l->txn, name, l->deadline, l->arena };

    l->datastore = has_job(l, "txserver");
    l->reads = l->datastore && l->databases.typed && !cli_is_viewer(l->cli);
    /* Most databases have rows, and then no list is needed. */
    if (l->unsure || (l->reads && base_status_drop(qry_database_ask(database, QRY_DO_CREATE, 0,
                                                                    NULL)) == BASE_ALREADY_EXISTS))
        return;
    l->project_found = emulated && strcmp(emulated, project) == 0;
    databases_offer(l, name, strlen(name));
    if (l->unsure || l->found)
        return;
    if (*id)
        neighbors_offer(l, name, strlen(project) + 1);
    if (!l->project_found) {
        l->bigtable = has_job(l, "tabletserver");
        tables_offer(l, project);
    }
    if (!l->project_found && !l->unsure)
        project_note(l, only_if_similar);
    else if (l->databases.typed)
        database_note(l);
}

static CH_WAITS void note(struct cli *cli, const char *project, const char *database,
                          bool only_if_similar)
{
    const char *id = database && strcmp(database, DEFAULT_ID) != 0 ? database : "";
    struct qry_scope scope = { base_bytes_str(project), base_bytes_str(id) };

    if (base_status_drop(qry_check_scope(&scope)) != BASE_OK)
        return;
    struct lookup l = { .cli = cli,
                        .arena = &cli->arena,
                        .txn = cli_cluster_open(cli).txn,
                        .deadline = ch_in(cli->env, LOOKUP_MS * CH_MS),
                        .projects.typed = project,
                        .databases.typed = database && !*id ? DEFAULT_ID : database };

    look(&l, id, only_if_similar);
    txn_client_free(l.txn);
}

void cli_missing_note(struct cli *cli, const char *project, const char *database)
{
    note(cli, project, database, false);
}

void cli_new_project_note(struct cli *cli, const char *project)
{
    note(cli, project, NULL, true);
}
