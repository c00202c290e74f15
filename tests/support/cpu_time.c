/* Runs a test, and prints the CPU time of all its processes. The daemons of a local cluster leave
 * their parent, so time(1) misses them. This program adopts them as a subreaper.
 * It skips the test after the time STRATA_START_BY, in seconds since 1970, because ctest's own
 * --stop-time fails the tests that are running.
 *
 *   cpu_time COMMAND [ARGUMENT...] */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { SKIPPED = 77 };

static double seconds(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fprintf(stderr, "usage: cpu_time COMMAND [ARGUMENT...]\n");
        return 2;
    }
    const char *start_by = getenv("STRATA_START_BY");
    if (start_by && time(NULL) > strtoll(start_by, NULL, 10)) {
        puts("The time for starting tests is over.");
        return SKIPPED;
    }
    pid_t test = prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 ? fork() : -1;
    if (test == 0)
        execvp(argv[1], argv + 1);
    if (test <= 0) {
        perror(argv[1]);
        return 127;
    }

    int status = 0;
    for (pid_t ended = 0; ended != test;) {
        ended = wait(&status);
        if (ended < 0) {
            perror("cpu_time: wait");
            return 2;
        }
    }
    while (waitpid(-1, NULL, WNOHANG) > 0) /* Only a reaped process is counted. */
        continue;

    struct rusage used;
    getrusage(RUSAGE_CHILDREN, &used);
    if (WIFSIGNALED(status))
        printf("\nFAILED: %s\n", strsignal(WTERMSIG(status)));
    printf("\nCPU time = %.2f sec\n", seconds(used.ru_utime) + seconds(used.ru_stime));
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}
