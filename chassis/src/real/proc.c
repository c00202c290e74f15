/* proc.c: see proc.h, and the end of chassis/process.h. */
#include "proc.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "chassis/process.h"

/* Reads a file of any size, and adds a NUL. NOT_FOUND: the process is gone, or another user's. */
static struct base_status proc_read(int64_t pid, const char *name, struct base_buf *text)
{
    char path[64], part[4096];
    ssize_t got = -1;
    snprintf(path, sizeof(path), "/proc/%" PRId64 "/%s", pid, name);
    base_buf_clear(text);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    while (fd >= 0 && (got = TEMP_FAILURE_RETRY(read(fd, part, sizeof(part)))) > 0)
        base_buf_put(text, part, (size_t)got);
    int error = errno == ESRCH || errno == EACCES || errno == EPERM ? ENOENT : errno;
    if (fd >= 0)
        close(fd);
    base_buf_put_u8(text, 0);
    return got < 0 ? base_status_errno(error, path) : BASE_STATUS_OK;
}

/* The process's name may hold anything, so fields are counted from the bracket after it. */
static const char *stat_field(const struct base_buf *text, int number)
{
    const char *at = strrchr((const char *)text->data, ')');
    for (int field = 2; at && field < number; field++)
        at = strchr(at + 1, ' ');
    return at ? at + 1 : "";
}

struct base_status ch__proc_stat(int64_t pid, struct ch__proc_stat *stat)
{
    enum { STATE = 3, THREADS = 20, START_TIME = 22 };
    struct base_buf text = { 0 };
    struct base_status status = proc_read(pid, "stat", &text);
    char state = *stat_field(&text, STATE); /* of the first thread, which others may outlive */
    long threads = strtol(stat_field(&text, THREADS), NULL, 10);
    stat->ended = (state == 'Z' || state == 'X') && threads <= 1;
    stat->start_time = strtoull(stat_field(&text, START_TIME), NULL, 10);
    base_buf_free(&text);
    return status;
}

bool ch_process_has_ended(int64_t pid)
{
    struct ch__proc_stat stat;
    enum base_code code = base_status_drop(ch__proc_stat(pid, &stat));
    return code == BASE_OK ? stat.ended : code == BASE_NOT_FOUND;
}

struct base_status ch_process_each(ch_process_visit_fn *visit, void *self)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_buf text = { 0 };
    struct dirent **entries;
    int count = scandir("/proc", &entries, NULL, NULL);
    if (count < 0)
        return base_status_errno(errno, "/proc");
    for (int i = 0; i < count; i++) {
        int64_t pid = strtoll(entries[i]->d_name, NULL, 10);
        free(entries[i]);
        if (pid <= 0 || pid == getpid() || base_failed(status))
            continue;
        status = proc_read(pid, "environ", &text);
        if (!base_failed(status))
            visit(self, pid, &text);
        status = base_status_unless(status, BASE_NOT_FOUND);
    }
    free(entries);
    base_buf_free(&text);
    return status;
}

const char *ch_process_variable(const struct base_buf *environment, const char *name)
{
    const char *at = (const char *)environment->data, *end = at + environment->len;
    for (size_t len = strlen(name); at < end; at += strlen(at) + 1)
        if (strncmp(at, name, len) == 0 && at[len] == '=')
            return at + len + 1;
    return "";
}

/* ---- this process ---- */

static uint64_t second_number(const char *path)
{
    uint64_t first, second = 0;
    FILE *file = fopen(path, "re");
    if (file && fscanf(file, "%" SCNu64 " %" SCNu64, &first, &second) != 2)
        second = 0;
    if (file)
        fclose(file);
    return second;
}

uint64_t ch__resident_bytes(void)
{
    return second_number("/proc/self/statm") * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t ch__cgroup_bytes(const char *stat_path)
{
    uint64_t bytes = 0;
    char key[64], value[32];
    FILE *file = fopen(stat_path, "re");
    while (file && !bytes && fscanf(file, "%63s %31s", key, value) == 2)
        if (strcmp(key, "anon") == 0 || strcmp(key, "total_rss") == 0)
            bytes = strtoull(value, NULL, 10);
    if (file)
        fclose(file);
    return bytes;
}

uint64_t ch__starved_ns(void)
{
    return second_number("/proc/thread-self/schedstat");
}
