/* children.c: the command lines of a machine's clusteragent and clustermaster. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "init.h"

static const char *fronts_flag(const struct clu_init *init)
{
    const char *flag = "--fronts=";

    for (size_t i = 0; i < CLU_ENDPOINTS && init->cluster.fronts[i].port; i++)
        flag = base_arena_printf(
            init->dir.arena, "%s%s%s=%s", flag, i ? "," : "", init->cluster.fronts[i].name,
            clu_dir_is_multi_host(&init->dir) /* at each machine's own address */
                ? base_arena_printf(init->dir.arena, ":%d", init->cluster.fronts[i].port)
                : base_arena_printf(init->dir.arena, "%s:%d", init->cluster.host,
                                    init->cluster.fronts[i].port));
    return flag;
}

uint64_t clu__init_seat(const struct clu_init *init)
{
    const struct clu_cluster_machine *machine = clu_cluster_machine(&init->cluster, init->machine);

    return !machine || !clu_cluster_has_master(&init->cluster, init->machine) ? 0
           : machine->seat                                                    ? machine->seat
                                                                              : CH_FOUNDER_SEAT;
}

const char **clu__init_master_argv(const struct clu_init *init, uint64_t seat)
{
    const char **argv = BASE_NEW_ARRAY(init->dir.arena, const char *, 20);
    const char *dir = clu_dir_machine(&init->dir, init->machine),
               *address =
                   clu_cluster_master_address(&init->cluster, init->machine, init->dir.arena);
    size_t n = 0;

    argv[n++] = base_arena_printf(init->dir.arena, "%s/clustermaster", init->bin_dir);
    argv[n++] = base_arena_printf(init->dir.arena, "--listen=%s", address);
    argv[n++] = clu_dir_is_multi_host(&init->dir)
                    ? "--admin="
                    : base_arena_printf(init->dir.arena, "--admin=%.*s:0",
                                        (int)strcspn(address, ":"), address);
    argv[n++] = base_arena_printf(init->dir.arena, "--cell=%s", init->cluster.cell);
    argv[n++] = base_arena_printf(init->dir.arena, "--members=%s",
                                  clu_cluster_master_addresses(&init->cluster, init->dir.arena));
    argv[n++] = base_arena_printf(init->dir.arena, "--data-dir=%s/%s", dir,
                                  clu_master_directory(seat, init->dir.arena));
    if (clu_dir_is_multi_host(&init->dir))
        argv[n++] =
            base_arena_printf(init->dir.arena, "--credentials=%s", clu_dir_credentials(&init->dir));
    argv[n++] = base_arena_printf(init->dir.arena, "--port-file=%s/master.ports", dir);
    if (*init->cluster.state_owner)
        argv[n++] =
            base_arena_printf(init->dir.arena, "--state-owner=%s", init->cluster.state_owner);
    if (*init->cluster.state)
        argv[n++] = base_arena_printf(init->dir.arena, "--state=%s", init->cluster.state);
    else if (!init->cluster.founded && strcmp(init->machine, init->cluster.masters[0]) == 0)
        argv[n++] = "--found=true";
    argv[n++] = fronts_flag(init);
    return argv;
}

/* On several hosts the agent's endpoint serves the admin pages of its whole machine. */
static size_t pages_flags(const struct clu_init *init, const char *host, const char **argv)
{
    size_t n = 0;

    if (!clu_dir_is_multi_host(&init->dir)) {
        argv[n++] = base_arena_printf(init->dir.arena, "--admin=%s:0", host);
        return n;
    }
    argv[n++] = "--admin=";
    argv[n++] =
        base_arena_printf(init->dir.arena, "--front=%s:%d", host, init->cluster.master_port - 1);
    argv[n++] = base_arena_printf(init->dir.arena, "--tls-certificate=%s/credentials/own.pem",
                                  init->dir.path);
    argv[n++] =
        base_arena_printf(init->dir.arena, "--tls-key=%s/credentials/own.key", init->dir.path);
    argv[n++] = "--client-keys";
    return n;
}

/* A host may have many local clusters, so theirs is smaller. Tests set STRATA_BALLAST. */
static size_t ballast_flags(const struct clu_init *init, const char **argv)
{
    const char *bytes = getenv("STRATA_BALLAST");
    size_t n = 0;

    if (init->cluster.emulator)
        return n;
    argv[n++] = base_arena_printf(init->dir.arena, "--ballast-dir=%s", init->dir.path);
    if (bytes || !clu_dir_is_multi_host(&init->dir))
        argv[n++] =
            base_arena_printf(init->dir.arena, "--ballast-bytes=%s", bytes ? bytes : "512MiB");
    return n;
}

const char **clu__init_agent_argv(const struct clu_init *init)
{
    const struct clu_cluster_machine *machine = clu_cluster_machine(&init->cluster, init->machine);
    const char **argv = BASE_NEW_ARRAY(init->dir.arena, const char *, 32);
    const char *dir = clu_dir_machine(&init->dir, init->machine);
    const char *settings = clu_dir_machine_settings(&init->dir, init->machine);
    size_t n = 0;

    BASE_ASSERT(machine);
    argv[n++] = base_arena_printf(init->dir.arena, "%s/clusteragent", init->bin_dir);
    argv[n++] = base_arena_printf(init->dir.arena, "--machine=%s", machine->name);
    argv[n++] =
        base_arena_printf(init->dir.arena, "--listen=%s:%d", machine->address,
                          clu_dir_is_multi_host(&init->dir) ? init->cluster.master_port + 1 : 0);
    if (access(settings, F_OK) == 0 || errno != ENOENT)
        argv[n++] = base_arena_printf(init->dir.arena, "--config=%s", settings);
    if (init->cluster.emulator)
        argv[n++] = "--history-bytes=4MiB";
    n += ballast_flags(init, argv + n);
    n += pages_flags(init, machine->address, argv + n);
    argv[n++] = base_arena_printf(init->dir.arena, "--zone=%s", machine->zone);
    argv[n++] = base_arena_printf(init->dir.arena, "--cell=%s", init->cluster.cell);
    argv[n++] = base_arena_printf(init->dir.arena, "--names=%s",
                                  clu_cluster_master_addresses(&init->cluster, init->dir.arena));
    argv[n++] = base_arena_printf(init->dir.arena, "--data-dir=%s/agent", dir);
    argv[n++] = base_arena_printf(init->dir.arena, "--port-file=%s/agent.ports", dir);
    return argv;
}
