/* disks.c: see disks.h. Each probe is a process, because a thread that waits for a disk cannot be
 * killed, and would keep this command from exiting. */
#include "disks.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { HANGS_MS = 5000, POLL_MS = 5, DESCRIPTORS = 1024 };

static bool is_here(struct cli *cli, const char *machine)
{
    return !cli_is_fleet(cli) || strcmp(machine, cli->cell.self) == 0;
}

/* Runs in the child, and returns an errno. The child may outlive the command, so it must not hold
 * the command's output or locks. */
static int probe_run(const char *path)
{
    for (int fd = 0; fd < DESCRIPTORS; fd++)
        close(fd);
    int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd < 0)
        return errno == ENOENT || errno == EACCES ? 0 : errno;
    unlink(path);
    return write(fd, "\n", 1) == 1 && fdatasync(fd) == 0 ? 0 : errno;
}

static CH_WAITS struct cli_disk_fault probe(struct cli *cli, const char *machine)
{
    const char *dir = cli_machine_dir(cli, machine);
    const char *path = base_arena_printf(&cli->arena, "%s/strata-probe", dir);
    ch_time deadline = ch_in(cli->env, HANGS_MS * CH_MS);
    pid_t child = fork(), ended = -1;
    int status = 0;

    if (child == 0)
        _exit(probe_run(path));
    while (child > 0 && (ended = waitpid(child, &status, WNOHANG)) == 0 &&
           cli_poll(cli, POLL_MS, deadline))
        continue;
    int error = WIFEXITED(status) ? WEXITSTATUS(status) : 0;

    if (ch_cancelled() || (ended != 0 && !error))
        return (struct cli_disk_fault){ 0 };
    return (struct cli_disk_fault){
        machine,
        error ? base_arena_printf(&cli->arena, "the disk of %s fails: %s", dir, strerror(error))
              : base_arena_printf(&cli->arena, "the disk of %s hangs", dir),
        error
    };
}

struct cli_disk_fault cli_disks_probe(struct cli *cli)
{
    struct cli_disk_fault fault = { 0 };

    for (size_t i = 0; i < cli->cell.machine_count && !fault.machine && !ch_cancelled(); i++)
        if (is_here(cli, cli->cell.machines[i].name))
            fault = probe(cli, cli->cell.machines[i].name);
    return fault;
}
