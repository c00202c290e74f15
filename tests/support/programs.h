/* programs.h: for tests and benchmarks that start real programs. */
#ifndef TESTS_PROGRAMS_H
#define TESTS_PROGRAMS_H

#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Starts argv[0], which is an absolute path or the name of a program beside this one. It appends
 * its output to `log`, if that is not NULL. It dies with the thread that started it. */
static inline pid_t program_start(const char *const *argv, const char *log)
{
    char path[PATH_MAX] = "";
    if (argv[0][0] != '/' && readlink("/proc/self/exe", path, sizeof(path) - NAME_MAX - 1) > 0)
        strrchr(path, '/')[1] = '\0';
    strcat(path, argv[0]);
    pid_t pid = fork();
    if (pid < 0)
        abort();
    if (pid > 0)
        return pid;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (log) {
        int fd = open(log, O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0644);
        dup2(fd, 1);
        dup2(fd, 2);
    }
    execv(path, (char *const *)argv);
    perror(path);
    _exit(127);
}

/* Sends the signal, if there is a process. After SIGKILL and SIGTERM it waits for the end, and
 * sets *pid to 0. */
static inline void program_signal(pid_t *pid, int signal)
{
    if (*pid <= 0)
        return;
    kill(*pid, signal);
    if (signal != SIGKILL && signal != SIGTERM)
        return;
    waitpid(*pid, NULL, 0);
    *pid = 0;
}

/* A port at 127.0.0.`host` for a server that starts later, or starts again. A socket stays bound to
 * it until this process ends, so that the kernel gives it to no other test. The socket does not
 * listen, so it is no obstacle to a server that sets SO_REUSEADDR. */
static inline int port_reserve(int host)
{
    struct sockaddr_in at = { .sin_family = AF_INET,
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + (in_addr_t)host) };
    socklen_t len = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (bind(fd, (struct sockaddr *)&at, len) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) != 0 ||
        getsockname(fd, (struct sockaddr *)&at, &len) != 0)
        abort();
    return ntohs(at.sin_port);
}

static inline bool folder_remove(const char *path)
{
    int status = -1;
    waitpid(program_start((const char *[]){ "/bin/rm", "-rf", path, NULL }, NULL), &status, 0);
    return status == 0;
}

#endif
