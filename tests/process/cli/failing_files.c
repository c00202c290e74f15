/* failing_files.c: a library for LD_PRELOAD that fails one file call of a real program, as SQLite's
 * tests of I/O errors do. The simulator replaces the code that makes these calls.
 *
 *   FAIL_PROGRAM  The name of the process. If it is restarted, it waits to be killed.
 *   FAIL_BELOW    Only calls on this directory and below it count.
 *   FAIL_CALL     If it is not empty, only calls of this function count.
 *   FAIL_AT       N fails call number N, and N+ also fails all later calls.
 *   FAIL_ERRNO    The error's number. With 0, readdir ends early and reports nothing.
 *   FAIL_KILLS    If it is not empty, the process is killed before that call instead.
 *   FAIL_NOTE     A file that must not exist. It gets the lines "pid PID", "failed CALL PATH" and,
 *                 unless the process crashes, "exit CODE". */
#undef _FORTIFY_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

static pid_t affected;
static int note, error;
static const char *below, *only;
static long first, last;
static atomic_long calls;

static const char *setting(const char *name)
{
    const char *value = getenv(name);
    return value ? value : "";
}

static void exit_note(int code, void *unused)
{
    if (getpid() == affected)
        dprintf(note, "exit %d\n", code);
}

__attribute__((constructor)) static void begin(void)
{
    char *rest;
    if (strcmp(program_invocation_short_name, setting("FAIL_PROGRAM")) != 0)
        return;
    note = open(setting("FAIL_NOTE"), O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0600);
    while (note < 0)
        pause();
    below = setting("FAIL_BELOW");
    only = setting("FAIL_CALL");
    error = (int)strtol(setting("FAIL_ERRNO"), NULL, 10);
    first = strtol(setting("FAIL_AT"), &rest, 10);
    last = *rest ? LONG_MAX : first;
    affected = getpid();
    dprintf(note, "pid %d\n", affected);
    on_exit(exit_note, NULL);
}

static bool path_fails(const char *call, const char *path)
{
    if (getpid() != affected || strncmp(path, below, strlen(below)) != 0 ||
        (*only && strcmp(call, only) != 0))
        return false;
    long number = ++calls;
    if (number < first || number > last)
        return false;
    if (number == first)
        dprintf(note, "failed %s %s\n", call, path);
    if (*setting("FAIL_KILLS"))
        kill(affected, SIGKILL);
    errno = error;
    return true;
}

static bool fd_fails(const char *call, int fd)
{
    char link[32], path[PATH_MAX] = "";
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return affected && readlink(link, path, sizeof(path) - 1) > 0 && path_fails(call, path);
}

#define ON_PATH(name, failure, ...) \
    return path_fails(#name, path) ? (failure) : REAL(name)(__VA_ARGS__)
#define ON_FD(name, ...) return fd_fails(#name, fd) ? -1 : REAL(name)(__VA_ARGS__)

// clang-format off
FILE *fopen(const char *path, const char *mode) { ON_PATH(fopen, NULL, path, mode); }
DIR *opendir(const char *path) { ON_PATH(opendir, NULL, path); }
int access(const char *path, int mode) { ON_PATH(access, -1, path, mode); }
int stat(const char *path, struct stat *out) { ON_PATH(stat, -1, path, out); }
int lstat(const char *path, struct stat *out) { ON_PATH(lstat, -1, path, out); }
int statvfs(const char *path, struct statvfs *out) { ON_PATH(statvfs, -1, path, out); }
int chmod(const char *path, mode_t mode) { ON_PATH(chmod, -1, path, mode); }
int rename(const char *path, const char *to) { ON_PATH(rename, -1, path, to); }
int unlink(const char *path) { ON_PATH(unlink, -1, path); }
int rmdir(const char *path) { ON_PATH(rmdir, -1, path); }
ssize_t read(int fd, void *to, size_t n) { ON_FD(read, fd, to, n); }
ssize_t pread(int fd, void *to, size_t n, off_t at) { ON_FD(pread, fd, to, n, at); }
ssize_t pwrite(int fd, const void *from, size_t n, off_t at) { ON_FD(pwrite, fd, from, n, at); }
ssize_t pwritev(int fd, const struct iovec *v, int n, off_t at) { ON_FD(pwritev, fd, v, n, at); }
int fstat(int fd, struct stat *out) { ON_FD(fstat, fd, out); }
int fsync(int fd) { ON_FD(fsync, fd); }
int fdatasync(int fd) { ON_FD(fdatasync, fd); }
int ftruncate(int fd, off_t size) { ON_FD(ftruncate, fd, size); }
int fallocate(int fd, int mode, off_t at, off_t n) { ON_FD(fallocate, fd, mode, at, n); }
int flock(int fd, int how) { ON_FD(flock, fd, how); }
// clang-format on

int open(const char *path, int flags, ...)
{
    va_list rest;
    va_start(rest, flags);
    mode_t mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    ON_PATH(open, -1, path, flags, mode);
}

struct dirent *readdir(DIR *dir)
{
    return fd_fails("readdir", dirfd(dir)) ? NULL : REAL(readdir)(dir);
}

/* Most calls are for parents that exist. They count only if FAIL_CALL asks for them. */
int mkdir(const char *path, mode_t mode)
{
    if (affected && !*only && REAL(access)(path, F_OK) == 0)
        return REAL(mkdir)(path, mode);
    ON_PATH(mkdir, -1, path, mode);
}

/* NFS refuses RWF_NOWAIT like this. Each read then reaches pread, whose error counts. */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t at, int flags)
{
    errno = EOPNOTSUPP;
    return -1;
}
