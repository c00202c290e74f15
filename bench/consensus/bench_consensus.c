/* bench_consensus: a replicated log of three member processes on this machine, each with its own
 * folder of one disk, talking over loopback; beside it, in the same run, a bare write+fdatasync
 * loop, and three members of Debian's etcd on the same disk.
 *
 *   bench_consensus [--dir DIR] [--seconds S] [--only OUTSTANDING] [--no-etcd]
 *   bench_consensus --idle-groups N [--seconds S]     CPU of three processes with N idle groups
 *   bench_consensus --journal [--seconds S]           1 to 64 groups that share syncs, or do not
 *
 * Prints, a line each: 128-byte commits a second, p50/p99/p99.9 of a commit, durable writes and
 * CPU of all three processes a commit. */
#include "bench_consensus.h"

#include <sys/mman.h>
#include <sys/stat.h>

#include "programs.h"

void bench_line(const char *what, int outstanding, double per_s, const struct ch_histogram *h)
{
    printf("%-22s %4d outstanding %9.0f/s  p50 %6.0f  p99 %7.0f  p99.9 %7.0f us", what, outstanding,
           per_s, bench_us(h, 0.5), bench_us(h, 0.99), bench_us(h, 0.999));
}

/* One sector at a time in a preallocated file: what one log on this disk could do without group
 * commit and without fellows. */
static void floor_run(const struct bench_options *options)
{
    struct ch_histogram *h = ch_histogram_new();
    double took = bench_disk_floor(options->dir, 4 << 20, 512, options->seconds / 2, h);
    bench_line("bare write+fdatasync", 1, (double)ch_histogram_count(h) / took, h);
    printf("\n");
    fflush(stdout);
    ch_histogram_free(h);
}

/* ---- processes ---- */

static struct bench_shared *shared_map(const struct bench_options *options)
{
    char path[300];
    snprintf(path, sizeof path, "%s/shared", options->dir);
    int fd = open(path, O_CREAT | O_RDWR, 0644);
    if (fd < 0 || ftruncate(fd, sizeof(struct bench_shared)) < 0) {
        perror(path);
        exit(1);
    }
    struct bench_shared *shared =
        mmap(0, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    return shared;
}

static pid_t member_start(const struct bench_options *options, int member)
{
    char number[8], seconds[32], groups[24], only[24];
    snprintf(number, sizeof number, "%d", member);
    snprintf(seconds, sizeof seconds, "%f", options->seconds);
    snprintf(groups, sizeof groups, "%ld", options->idle_groups);
    snprintf(only, sizeof only, "%ld", options->only);
    return program_start((const char *[]){ "bench_consensus", "--dir", options->dir, "--seconds",
                                           seconds, "--idle-groups", groups, "--only", only,
                                           "--member", number, NULL },
                         NULL);
}

static int members_run(const struct bench_options *options, struct bench_shared *shared)
{
    int status = 0, code;
    /* Below the range the kernel hands out for outgoing connections. */
    for (int i = 0; i < BENCH_MEMBERS; i++)
        shared->ports[i] = 21000 + (int)(getpid() % 3000) * 3 + i;
    for (int i = 0; i < BENCH_MEMBERS; i++)
        shared->pids[i] = member_start(options, i);
    waitpid(shared->pids[0], &status, 0);
    code = WIFEXITED(status) ? WEXITSTATUS(status) : 1;
    for (int i = 1; i < BENCH_MEMBERS; i++)
        program_signal(&shared->pids[i], SIGTERM);
    return code;
}

static int start(struct bench_options *options)
{
    double etcd;
    int code;
    if (mkdir(options->dir, 0755) < 0) {
        perror(options->dir);
        return 1;
    }
    struct bench_shared *shared = shared_map(options);
    if (!options->idle_groups)
        floor_run(options);
    code = options->journal ? ch_env_run(bench_journal, options) : members_run(options, shared);
    if (code == 0 && !options->idle_groups && !options->no_etcd && !options->journal) {
        etcd = bench_etcd(options);
        if (etcd > 0 && shared->commits_64 > 0)
            printf("at 64 outstanding: %.1f times etcd's writes a second\n",
                   shared->commits_64 / etcd);
    }
    return !folder_remove(options->dir) || code;
}

int main(int argc, char **argv)
{
    char dir[64];
    struct bench_options options = { .dir = dir, .seconds = 5, .member = -1 };
    const struct bench_flag flags[] = {
        { "--dir", .text = &options.dir },
        { "--seconds", .real = &options.seconds },
        { "--only", &options.only },
        { "--no-etcd", .on = &options.no_etcd },
        { "--idle-groups", &options.idle_groups },
        { "--journal", .on = &options.journal },
        { "--member", &options.member },
        { NULL },
    };
    snprintf(dir, sizeof dir, "/tmp/bench_consensus.%d", (int)getpid());
    if (!bench_flags(argc, argv, flags, NULL))
        return bench_usage("bench_consensus [--dir NEW_DIR] [--seconds S] [--only OUTSTANDING] "
                           "[--no-etcd] [--idle-groups N | --journal]");
    if (options.member >= 0)
        return bench_member(&options, shared_map(&options));
    return start(&options);
}
