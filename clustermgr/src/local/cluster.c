/* cluster.c: reads and writes DIR/cell.json, so that the next `strata up` starts the same cluster.
 * It holds the machines with their addresses and zones, which of them have a clustermaster and at
 * what port, whether the clustermasters have founded their group, and the endpoints' ports. For a
 * zone of a system, `strata up --zones` writes one without machines first.
 *
 * On several hosts the roster says which machines and clustermasters there are, once it exists. */
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/codec.h"
#include "clustermgr/credentials.h"
#include "clustermgr/etcd_access.h"
#include "clustermgr/local.h"

static const struct clu_endpoint front_defaults[CLU_ENDPOINTS] = {
    { "datastore", "DATASTORE_EMULATOR_HOST", 8081 },
    { "bigtable", "BIGTABLE_EMULATOR_HOST", 8086 },
    { "console" }, /* `strata up` gives it a port, but only on one host */
};

enum { MASTER_PORT = 7340 };

static char *text_of(const struct clu_dir *dir, const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return base_arena_strdup(dir->arena, text ? text : "");
}

/* Leaves *found as it is if there is no such file. */
static struct base_status file_find(const struct clu_dir *dir, const char *name, struct stat *found)
{
    const char *path = clu_dir_path(dir, name);

    return stat(path, found) == 0 || errno == ENOENT ? BASE_STATUS_OK
                                                     : base_status_errno(errno, path);
}

/* The newer of the machine's roster and the administrator's. Empty: there is neither. */
static CH_WAITS struct base_status roster_read(const struct clu_dir *dir, struct ch_roster *roster)
{
    struct stat machine = { 0 }, admin = { 0 };
    struct base_bytes text = BASE_BYTES_EMPTY;

    BASE_TRY(file_find(dir, "credentials/roster", &machine));
    if (dir->admin)
        BASE_TRY(file_find(dir, "admin/roster", &admin));
    bool by_admin = admin.st_mode && admin.st_mtime >= machine.st_mtime;

    if (machine.st_mode || admin.st_mode)
        BASE_TRY(clu_credentials_read(dir->env,
                                      clu_dir_path(dir, by_admin ? "admin" : "credentials"),
                                      "roster", dir->arena, &text));
    *roster = ch_roster_parse(text, dir->arena);
    return BASE_STATUS_OK;
}

static void roster_apply(struct clu_cluster *cluster)
{
    cluster->machine_count = cluster->master_count = 0;
    for (size_t i = 0; i < cluster->roster.count; i++) {
        struct ch_holder *holder = &cluster->roster.holders[i];
        char *name = holder->identity.name;

        if (holder->identity.kind != CH_MACHINE ||
            strcmp(holder->identity.cell, cluster->cell) != 0)
            continue;
        if (*cluster->self ? strcmp(name, cluster->self) == 0 : cluster->machine_count == 0)
            cluster->host = holder->host;
        cluster->machines[cluster->machine_count++] =
            (struct clu_cluster_machine){ name, holder->host, cluster->cell, holder->seat };
        if (holder->seat && cluster->master_count < CLU_MASTERS_MAX) {
            cluster->masters[cluster->master_count++] = name;
            cluster->master_port = holder->port;
        }
    }
}

/* A damaged file counts as none, so that the agent starts and gets it again. */
static CH_WAITS struct base_status etcd_apply(const struct clu_dir *dir,
                                              struct clu_cluster *cluster)
{
    clu_etcd_access *access;

    struct base_status status = clu_etcd_access_read(
        dir->env, clu_dir_path(dir, *cluster->self ? "credentials" : "admin"), dir->arena, &access);
    if (!access)
        return base_status_unless(status, BASE_DATA_LOSS);
    cluster->state = base_bytes_cstr(dir->arena, ch_bytes_of(access->state));
    cluster->state_owner = base_bytes_cstr(dir->arena, ch_bytes_of(access->owner));
    cluster->state_generation = access->generation;
    return status;
}

static struct clu_first_start first_start_read(const struct clu_dir *dir, const json_t *object)
{
    const char *jobs_dir = text_of(dir, object, "jobs");

    return (struct clu_first_start){
        .is_pending = object != NULL,
        .shards = (unsigned)json_integer_value(json_object_get(object, "shards")),
        .enforce_indexes = json_is_true(json_object_get(object, "enforce_indexes")),
        .allow_reset = json_is_true(json_object_get(object, "allow_reset")),
        .jobs_dir = *jobs_dir ? jobs_dir : NULL,
    };
}

static json_t *first_start_json(const struct clu_first_start *first)
{
    return json_pack("{si sb sb ss*}", "shards", (int)first->shards, "enforce_indexes",
                     first->enforce_indexes, "allow_reset", first->allow_reset, "jobs",
                     first->jobs_dir);
}

static struct base_status cluster_read(const struct clu_dir *dir, const json_t *root,
                                       struct clu_cluster *cluster)
{
    const json_t *machines = json_object_get(root, "machines"),
                 *masters = json_object_get(root, "masters"),
                 *fronts = json_object_get(root, "fronts"), *machine;
    size_t i;

    cluster->cell = text_of(dir, root, "cell");
    cluster->host = text_of(dir, root, "host");
    cluster->zones = text_of(dir, root, "zones");
    cluster->master_port = (int)json_integer_value(json_object_get(root, "master_port"));
    json_array_foreach(machines, i, machine)
    {
        if (cluster->machine_count == CLU_LOCAL_MACHINES_MAX)
            break;
        cluster->machines[cluster->machine_count++] =
            (struct clu_cluster_machine){ text_of(dir, machine, "name"),
                                          text_of(dir, machine, "address"),
                                          text_of(dir, machine, "zone") };
    }
    for (i = 0; i < CLU_ENDPOINTS; i++) {
        const json_t *port = json_object_get(fronts, cluster->fronts[i].name);

        if (port)
            cluster->fronts[i].port = (int)json_integer_value(port);
    }
    cluster->self = text_of(dir, root, "self");
    cluster->first_zone = text_of(dir, root, "first_zone");
    cluster->state = text_of(dir, root, "state");
    cluster->state_owner = text_of(dir, root, "state_owner");
    cluster->witness = json_is_true(json_object_get(root, "witness"));
    cluster->emulator = json_is_true(json_object_get(root, "emulator"));
    cluster->sockets = text_of(dir, root, "sockets");
    cluster->founded = json_is_true(json_object_get(root, "founded"));
    cluster->first_start = first_start_read(dir, json_object_get(root, "first_start"));
    json_array_foreach(masters, i, machine)
    {
        if (cluster->master_count < CLU_MASTERS_MAX && json_string_value(machine))
            cluster->masters[cluster->master_count++] =
                base_arena_strdup(dir->arena, json_string_value(machine));
    }
    if (cluster->roster.count > 0)
        roster_apply(cluster);
    if (cluster->master_count == 0 && cluster->machine_count > 0) /* a new cluster names none */
        cluster->masters[cluster->master_count++] = cluster->machines[0].name;
    if (!*cluster->cell || !*cluster->host || cluster->master_port <= 0)
        return base_status_make(BASE_DATA_LOSS, "%s is incomplete", clu_dir_path(dir, "cell.json"));
    if (cluster->machine_count == 0) /* a zone that was never started */
        return base_status_make(BASE_NOT_FOUND, "the cluster in %s has no machine yet", dir->path);
    return BASE_STATUS_OK;
}

struct base_status clu_cluster_load(const struct clu_dir *dir, struct clu_cluster *cluster)
{
    struct base_buf text = { 0 };
    json_error_t error;
    json_t *root;
    struct ch_roster roster = { 0 };
    struct base_status status =
        ch_file_read_all(dir->env, clu_dir_path(dir, "cell.json"), 1 << 20, &text);

    if (!base_failed(status))
        status = roster_read(dir, &roster);
    *cluster = (struct clu_cluster){
        .cell = "local",
        .master_port = MASTER_PORT,
        .host = "127.0.0.1",
        .zones = "",
        .state = "",
        .state_owner = "",
        .sockets = "",
        .self = "",
        .first_zone = "",
        .roster = roster,
        .machines = BASE_NEW_ARRAY(dir->arena, struct clu_cluster_machine,
                                   CLU_LOCAL_MACHINES_MAX + roster.count),
    };
    memcpy(cluster->fronts, front_defaults, sizeof(front_defaults));
    if (base_failed(status)) {
        base_buf_free(&text);
        clu_sockets_use(dir, cluster);
        return status;
    }
    root = json_loadb((const char *)text.data, text.len, 0, &error);
    base_buf_free(&text);
    if (!root)
        return base_status_make(BASE_DATA_LOSS, "%s:%d: %s", clu_dir_path(dir, "cell.json"),
                                error.line, error.text);
    status = cluster_read(dir, root, cluster);
    json_decref(root);
    if (!base_failed(status))
        status = etcd_apply(dir, cluster);
    clu_sockets_use(dir, cluster);
    return status;
}

struct base_status clu_path_check(const char *path)
{
    return base_is_utf8(base_bytes_str(path))
               ? BASE_STATUS_OK
               : base_status_make(BASE_INVALID_ARGUMENT,
                                  "the path %s is not valid UTF-8; rename it", path);
}

struct base_status clu_cluster_save(const struct clu_dir *dir, const struct clu_cluster *cluster)
{
    json_t *machines, *masters, *fronts, *root;
    struct base_status status;
    char *text;

    if (!cluster->founded)
        BASE_TRY(clu_path_check(dir->path));
    if (cluster->first_start.jobs_dir)
        BASE_TRY(clu_path_check(cluster->first_start.jobs_dir));
    if (cluster->emulator)
        BASE_TRY(clu_path_check(cluster->sockets));
    BASE_TRY(clu_sockets_make(dir, cluster));
    machines = json_array();
    masters = json_array();
    fronts = json_object();
    for (size_t i = 0; i < cluster->machine_count; i++)
        json_array_append_new(machines, json_pack("{ssssss}", "name", cluster->machines[i].name,
                                                  "address", cluster->machines[i].address, "zone",
                                                  cluster->machines[i].zone));
    for (size_t i = 0; i < cluster->master_count; i++)
        json_array_append_new(masters, json_string(cluster->masters[i]));
    for (size_t i = 0; i < CLU_ENDPOINTS; i++)
        json_object_set_new(fronts, cluster->fronts[i].name, json_integer(cluster->fronts[i].port));
    root = json_pack("{sssssssbsisosbsssoso}", "cell", cluster->cell, "host", cluster->host,
                     "zones", cluster->zones, "witness", cluster->witness, "master_port",
                     cluster->master_port, "masters", masters, "founded", cluster->founded, "state",
                     cluster->state, "machines", machines, "fronts", fronts);
    if (cluster->first_start.is_pending)
        json_object_set_new(root, "first_start", first_start_json(&cluster->first_start));
    if (*cluster->state_owner)
        json_object_set_new(root, "state_owner", json_string(cluster->state_owner));
    if (cluster->emulator) {
        json_object_set_new(root, "emulator", json_true());
        json_object_set_new(root, "sockets", json_string(cluster->sockets));
    }
    if (clu_dir_is_multi_host(dir)) {
        json_object_set_new(root, "self", json_string(cluster->self));
        json_object_set_new(root, "first_zone", json_string(cluster->first_zone));
    }
    text = json_dumps(root, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
    status = ch_file_write_all(dir->env, clu_dir_path(dir, "cell.json"), base_bytes_str(text));
    free(text);
    json_decref(root);
    return status;
}

const struct clu_cluster_machine *clu_cluster_machine(const struct clu_cluster *cluster,
                                                      const char *name)
{
    for (size_t i = 0; i < cluster->machine_count; i++)
        if (strcmp(cluster->machines[i].name, name) == 0)
            return &cluster->machines[i];
    return NULL;
}

bool clu_cluster_has_master(const struct clu_cluster *cluster, const char *machine)
{
    for (size_t i = 0; i < cluster->master_count; i++)
        if (strcmp(cluster->masters[i], machine) == 0)
            return true;
    return false;
}

const char *clu_master_directory(uint64_t seat, struct base_arena *arena)
{
    return seat > CH_FOUNDER_SEAT ? base_arena_printf(arena, "master-%" PRIu64, seat) : "master";
}

const char *clu_cluster_master_address(const struct clu_cluster *cluster, const char *machine,
                                       struct base_arena *arena)
{
    const struct clu_cluster_machine *found = clu_cluster_machine(cluster, machine);

    return base_arena_printf(arena, "%s:%d", found ? found->address : cluster->host,
                             cluster->master_port);
}

const char *clu_cluster_master_addresses(const struct clu_cluster *cluster,
                                         struct base_arena *arena)
{
    const char *all = "";

    for (size_t i = 0; i < cluster->master_count; i++)
        all = base_arena_printf(arena, "%s%s%s", all, i ? "," : "",
                                clu_cluster_master_address(cluster, cluster->masters[i], arena));
    return all;
}
