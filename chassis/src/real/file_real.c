/* file_real.c: file system calls of the real env. Each is one trip to a helper thread (env_real.c):
 * a struct request says what to do, and comes back with an errno. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "chassis/metrics.h"
#include "env_real.h"

enum { PARTS_A_CALL = 64, ZEROES = 1 << 20 };

struct real_file {
    struct ch_file file;
    int fd;
    char *path;
};

struct request {
    int fd, flags, err;
    const char *path, *to;
    uint64_t offset, len;
    void *data;
    size_t got;
    const struct base_bytes *parts;
    size_t part_count;
    bool durable;
    uint64_t total, available;
    char **names;
    size_t name_count;
};

static struct base_status outcome(const struct request *request, const char *what, const char *path)
{
    if (request->err == 0)
        return BASE_STATUS_OK;
    return base_status_wrap(base_status_errno(request->err, what), "%s", path);
}

static struct real_file *real_of(struct ch_file *file)
{
    return (struct real_file *)file;
}

/* ---- on the helper thread ---- */

/* The errno of a call, or 0. On SMB and FUSE any call can be interrupted, so it is repeated. */
#define ERROR_OF(call) (TEMP_FAILURE_RETRY(call) < 0 ? errno : 0)

static void do_open(void *arg)
{
    struct request *r = arg;
    int flags = O_CLOEXEC;
    flags |=
        (r->flags & CH_FILE_WRITE) ? ((r->flags & CH_FILE_READ) ? O_RDWR : O_WRONLY) : O_RDONLY;
    flags |= (r->flags & CH_FILE_CREATE) ? O_CREAT : 0;
    flags |= (r->flags & CH_FILE_EXCLUSIVE) ? O_EXCL : 0;
    flags |= (r->flags & CH_FILE_TRUNCATE) ? O_TRUNC : 0;
    r->err = ERROR_OF(r->fd = open(r->path, flags, 0644));
}

static void do_read(void *arg)
{
    struct request *r = arg;
    while (r->got < r->len) {
        ssize_t n =
            pread(r->fd, (char *)r->data + r->got, r->len - r->got, (off_t)(r->offset + r->got));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            r->err = errno;
        if (n <= 0)
            return;
        r->got += (size_t)n;
    }
}

/* Writes some of the parts, from `skip` bytes into part i on. Returns bytes written or -1. */
static ssize_t write_some(struct request *r, size_t i, size_t skip, uint64_t offset)
{
    struct iovec iov[PARTS_A_CALL];
    int count = 0;
    for (; i < r->part_count && count < PARTS_A_CALL; i++, skip = 0)
        if (r->parts[i].len > skip)
            iov[count++] =
                (struct iovec){ (void *)(r->parts[i].data + skip), r->parts[i].len - skip };
    return count ? pwritev(r->fd, iov, count, (off_t)offset) : 0;
}

static void do_write(void *arg)
{
    struct request *r = arg;
    size_t part = 0, skip = 0;
    uint64_t offset = r->offset;
    while (part < r->part_count) {
        if (skip >= r->parts[part].len) {
            skip -= r->parts[part++].len;
            continue;
        }
        ssize_t n = write_some(r, part, skip, offset);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0) {
            r->err = n < 0 ? errno : EIO;
            return;
        }
        offset += (uint64_t)n;
        skip += (size_t)n;
    }
    if (r->durable)
        r->err = ERROR_OF(fdatasync(r->fd));
}

static void do_sync(void *arg)
{
    struct request *r = arg;
    r->err = ERROR_OF(fdatasync(r->fd));
}

static void do_allocate(void *arg)
{
    struct request *r = arg;
    static uint8_t zeroes[ZEROES]; /* not const: then it takes no room in the binary or in memory */
    for (uint64_t done = 0; done < r->len && !r->err;) {
        size_t part = r->len - done < ZEROES ? (size_t)(r->len - done) : ZEROES;
        ssize_t n = pwrite(r->fd, zeroes, part, (off_t)(r->offset + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            r->err = n < 0 ? errno : EIO;
        else
            done += (uint64_t)n;
    }
    if (!r->err)
        r->err = ERROR_OF(fsync(r->fd));
}

static void do_truncate(void *arg)
{
    struct request *r = arg;
    r->err = ERROR_OF(ftruncate(r->fd, (off_t)r->len));
}

static void do_cut_front(void *arg)
{
    struct request *r = arg;
    r->err = ERROR_OF(fallocate(r->fd, FALLOC_FL_COLLAPSE_RANGE, 0, (off_t)r->len));
}

static void do_size(void *arg)
{
    struct request *r = arg;
    struct stat info;
    r->err = ERROR_OF(fstat(r->fd, &info));
    if (!r->err)
        r->len = (uint64_t)info.st_size;
}

static void do_lock(void *arg)
{
    struct request *r = arg;
    r->err = ERROR_OF(flock(r->fd, LOCK_EX | LOCK_NB));
}

/* NFS reports a failed write at the next sync or close. Whoever relies on a write has synced it. */
static void do_close(void *arg)
{
    struct request *r = arg;
    close(r->fd);
}

/* A read-only or network mount may refuse the call before it sees that the directory exists. */
static void do_mkdir(void *arg)
{
    struct request *r = arg;
    struct stat info;
    r->err = ERROR_OF(mkdir(r->path, 0755));
    if (r->err == EEXIST || (r->err && stat(r->path, &info) == 0 && S_ISDIR(info.st_mode)))
        r->err = 0;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The names are from malloc, because the arena belongs to the loop thread. */
static void do_list(void *arg)
{
    struct request *r = arg;
    DIR *dir;
    do
        dir = opendir(r->path);
    while (!dir && errno == EINTR);
    if (!dir) {
        r->err = errno;
        return;
    }
    size_t cap = 0;
    for (;;) {
        errno = 0; /* only errno tells an error from the end */
        const struct dirent *entry = readdir(dir);
        if (!entry && errno != EINTR)
            break;
        if (!entry || strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        BASE_RESERVE(r->names, cap, r->name_count + 1);
        r->names[r->name_count++] = base_strdup(entry->d_name);
    }
    r->err = errno;
    closedir(dir);
    while (r->err && r->name_count)
        free(r->names[--r->name_count]);
    if (r->name_count)
        qsort(r->names, r->name_count, sizeof(char *), by_name);
}

static void do_dir_sync(void *arg)
{
    struct request *r = arg;
    r->err = ERROR_OF(r->fd = open(r->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (r->err)
        return;
    r->err = ERROR_OF(fsync(r->fd));
    /* Some SMB and FUSE mounts cannot sync a directory. Their server decides when names last. */
    if (r->err == EINVAL || r->err == EOPNOTSUPP || r->err == ENOSYS)
        r->err = 0;
    close(r->fd);
}

static void do_rename(void *arg)
{
    struct request *r = arg;
    r->err = ERROR_OF(rename(r->path, r->to));
}

static void do_remove(void *arg)
{
    struct request *r = arg;
    r->err = ERROR_OF(unlink(r->path));
    if (r->err == EISDIR)
        r->err = ERROR_OF(rmdir(r->path));
}

static void do_space(void *arg)
{
    struct request *r = arg;
    struct statvfs info;
    r->err = ERROR_OF(statvfs(r->path, &info));
    if (r->err)
        return;
    r->total = (uint64_t)info.f_blocks * info.f_frsize;
    r->available = (uint64_t)info.f_bavail * info.f_frsize;
}

/* ---- on the fiber ---- */

static CH_WAITS struct base_status file_open(struct ch_env *env, const char *path, int flags,
                                             struct ch_file **file)
{
    struct request r = { .path = path, .flags = flags };
    ch_offload(env, do_open, &r);
    if (r.err)
        return outcome(&r, "open", path);
    struct real_file *opened = base_calloc(1, sizeof(*opened));
    opened->file.env = env;
    opened->fd = r.fd;
    opened->path = base_strdup(path);
    *file = &opened->file;
    return BASE_STATUS_OK;
}

/* The fault point disk.sync=delay:MS. Like a slow disk, it ignores cancellation. */
static CH_WAITS void slow_down(struct ch_env *env)
{
    ch_time delay = env->fault_delay ? env->fault_delay(env, "disk.sync") : 0;
    struct ch_wait_node node = { 0 };
    if (delay)
        ch_wait_on(NULL, &node, ch_in(env, delay), true, "slow disk");
}

static CH_WAITS struct base_status on_file(struct ch_file *file, struct request *r,
                                           void (*fn)(void *arg), const char *what)
{
    struct real_file *self = real_of(file);
    ch_time begun = r->durable ? ch_now(file->env) : 0;
    r->fd = self->fd;
    if (r->durable)
        slow_down(file->env);
    ch_offload(file->env, fn, r);
    if (r->durable)
        ch_observe(ch_histogram(file->env, "strata_chassis_disk_sync_ns", "",
                                "Time of a durable write or a sync."),
                   (uint64_t)(ch_now(file->env) - begun));
    return outcome(r, what, self->path);
}

static CH_WAITS struct base_status file_read(struct ch_file *file, uint64_t offset, void *data,
                                             size_t len, size_t *got)
{
    enum { AT_ONCE_MAX = 256 << 10 }; /* copying more would hold the loop for too long */
    struct request r = { .offset = offset, .data = data, .len = len };
    struct iovec all = { data, len };
    /* A read from the page cache costs less than the trip to a helper thread. */
    if (len <= AT_ONCE_MAX &&
        preadv2(real_of(file)->fd, &all, 1, (off_t)offset, RWF_NOWAIT) == (ssize_t)len) {
        *got = len;
        ch_yield_if_long();
        return BASE_STATUS_OK;
    }
    struct base_status status = on_file(file, &r, do_read, "read");
    *got = r.got;
    return status;
}

static CH_WAITS struct base_status file_write(struct ch_file *file, uint64_t offset,
                                              const struct base_bytes *parts, size_t part_count,
                                              bool durable)
{
    struct request r = {
        .offset = offset, .parts = parts, .part_count = part_count, .durable = durable
    };
    return on_file(file, &r, do_write, "write");
}

static CH_WAITS struct base_status file_sync(struct ch_file *file)
{
    struct request r = { .durable = true };
    return on_file(file, &r, do_sync, "fdatasync");
}

static CH_WAITS struct base_status file_allocate(struct ch_file *file, uint64_t offset,
                                                 uint64_t len)
{
    struct request r = { .offset = offset, .len = len };
    return on_file(file, &r, do_allocate, "allocate");
}

static CH_WAITS struct base_status file_truncate(struct ch_file *file, uint64_t size)
{
    struct request r = { .len = size };
    return on_file(file, &r, do_truncate, "truncate");
}

static CH_WAITS struct base_status file_cut_front(struct ch_file *file, uint64_t bytes)
{
    struct request r = { .len = bytes };
    struct base_status status = on_file(file, &r, do_cut_front, "cut front");
    if (base_failed(status) && (r.err == EOPNOTSUPP || r.err == EINVAL || r.err == ENOSYS))
        status.code = BASE_UNIMPLEMENTED;
    return status;
}

static CH_WAITS struct base_status file_size(struct ch_file *file, uint64_t *size)
{
    struct request r = { 0 };
    struct base_status status = on_file(file, &r, do_size, "stat");
    *size = r.len;
    return status;
}

static CH_WAITS struct base_status file_lock(struct ch_file *file)
{
    struct request r = { 0 };
    struct base_status status = on_file(file, &r, do_lock, "lock");
    if (r.err != EWOULDBLOCK)
        return status;
    base_status_free(&status);
    return base_status_make(BASE_FAILED_PRECONDITION, "%s: locked by another process",
                            real_of(file)->path);
}

static CH_WAITS void file_close(struct ch_file *file)
{
    struct request r = { 0 };
    base_status_drop(on_file(file, &r, do_close, "close"));
    free(real_of(file)->path);
    free(file);
}

static CH_WAITS struct base_status on_path(struct ch_env *env, struct request *r,
                                           void (*fn)(void *arg), const char *what)
{
    ch_offload(env, fn, r);
    return outcome(r, what, r->path);
}

static CH_WAITS struct base_status dir_make(struct ch_env *env, const char *path)
{
    struct request r = { .path = path };
    return on_path(env, &r, do_mkdir, "mkdir");
}

static CH_WAITS struct base_status dir_list(struct ch_env *env, const char *path,
                                            struct base_arena *arena, char ***names, size_t *count)
{
    struct request r = { .path = path };
    struct base_status status = on_path(env, &r, do_list, "list");
    if (base_failed(status) && r.err == ENOTDIR) /* callers tell a file from a failure by this */
        status.code = BASE_FAILED_PRECONDITION;
    *count = r.name_count;
    *names = BASE_NEW_ARRAY(arena, char *, r.name_count);
    for (size_t i = 0; i < r.name_count; i++) {
        (*names)[i] = base_arena_strdup(arena, r.names[i]);
        free(r.names[i]);
    }
    free(r.names);
    return status;
}

static CH_WAITS struct base_status dir_sync(struct ch_env *env, const char *path)
{
    struct request r = { .path = path };
    return on_path(env, &r, do_dir_sync, "sync");
}

static CH_WAITS struct base_status file_rename(struct ch_env *env, const char *from, const char *to)
{
    struct request r = { .path = from, .to = to };
    return on_path(env, &r, do_rename, "rename");
}

static CH_WAITS struct base_status file_remove(struct ch_env *env, const char *path)
{
    struct request r = { .path = path };
    return on_path(env, &r, do_remove, "remove");
}

static CH_WAITS struct base_status disk_space(struct ch_env *env, const char *path, uint64_t *total,
                                              uint64_t *available)
{
    struct request r = { .path = path };
    struct base_status status = on_path(env, &r, do_space, "statvfs");
    *total = r.total;
    *available = r.available;
    return status;
}

const struct ch_file_ops ch__real_files = {
    .file_open = file_open,
    .file_read = file_read,
    .file_write = file_write,
    .file_sync = file_sync,
    .file_allocate = file_allocate,
    .file_truncate = file_truncate,
    .file_cut_front = file_cut_front,
    .file_size = file_size,
    .file_lock = file_lock,
    .file_close = file_close,
    .dir_make = dir_make,
    .dir_list = dir_list,
    .dir_sync = dir_sync,
    .file_rename = file_rename,
    .file_remove = file_remove,
    .disk_space = disk_space,
};
