/* ballast.c: see ballast.h. */
#include "clustermgr/ballast.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "chassis/offload.h"

/* Each amount is a share of the disk, up to a number of MiB. A disk counts as full a little before
 * blockservers stop writing to it. A start needs more, to recover logs. RESERVE is the
 * blockservers' default. */
enum {
    MIB = 1 << 20,
    BALLAST_PERCENT = 12,
    FULL_PERCENT = 5,
    FULL_MIB = 160,
    START_PERCENT = 10,
    START_MIB = 512,
    RESERVE_PERCENT = 15,
    RESERVE_MIB = 2048,
};

static uint64_t share(uint64_t total, unsigned percent, uint64_t bytes_max)
{
    return MIN(total / MIB * percent / 100 * MIB, bytes_max);
}

uint64_t clu_ballast_plan_start(const struct clu_ballast_disk *disk)
{
    uint64_t wanted = share(disk->total, BALLAST_PERCENT, UINT64_MAX);

    if (disk->available >= share(disk->total, START_PERCENT, (uint64_t)START_MIB * MIB))
        return disk->held;
    return disk->held - MIN(disk->held, wanted - disk->available);
}

struct clu_ballast_plan clu_ballast_plan(const struct clu_ballast_disk *disk, uint64_t bytes_max)
{
    uint64_t whole = share(disk->total, BALLAST_PERCENT, bytes_max);
    uint64_t needed = whole + share(disk->total, RESERVE_PERCENT, (uint64_t)RESERVE_MIB * MIB);
    uint64_t has = disk->available + disk->held;
    bool full = disk->available < share(disk->total, FULL_PERCENT, (uint64_t)FULL_MIB * MIB);
    /* A program that is filling the disk would take the space at once. Most end at their first
     * failed write, so the ballast waits for that. */
    bool filling = disk->available + MIB < disk->available_before;
    uint64_t size = has >= needed      ? whole
                    : full && !filling ? MIN(disk->held, whole / 2)
                                       : MIN(disk->held, whole);

    return (struct clu_ballast_plan){ size, size < whole ? needed - has : 0 };
}

/* ---- the file. All of this runs beside the loop ---- */

struct ballast {
    char *path;
    uint64_t held, size;
    int error;
};

/* A sparse copy of the file holds no space. */
static void measure(void *arg)
{
    struct ballast *ballast = arg;
    struct stat found;

    if (stat(ballast->path, &found) == 0)
        ballast->held = (uint64_t)MIN(found.st_size, found.st_blocks * 512);
    else if (errno != ENOENT)
        ballast->error = errno;
}

/* It writes no bytes, so it is quick, and a file system cannot compress them away. */
static void resize(void *arg)
{
    struct ballast *ballast = arg;
    int fd = open(ballast->path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd < 0) {
        ballast->error = errno;
        return;
    }
    if (ballast->size > ballast->held)
        ballast->error = posix_fallocate(fd, 0, (off_t)ballast->size);
    else if (ftruncate(fd, (off_t)ballast->size) != 0)
        ballast->error = errno;
    if (!ballast->error && fsync(fd) != 0) /* ext4 reuses freed blocks only after this */
        ballast->error = errno;
    close(fd);
}

static CH_WAITS struct base_status look(struct ch_env *env, const char *folder,
                                        struct ballast *ballast, struct clu_ballast_disk *disk)
{
    ballast->path = base_printf("%s/" CLU_BALLAST, folder);
    ch_offload(env, measure, ballast);
    if (ballast->error)
        return base_status_errno(ballast->error, ballast->path);
    disk->held = ballast->held;
    return ch_disk_space(env, folder, &disk->total, &disk->available);
}

struct base_status clu_ballast_adjust(struct ch_env *env, const char *folder, uint64_t bytes_max,
                                      uint64_t *available, uint64_t *lacks)
{
    struct ballast ballast = { 0 };
    struct clu_ballast_disk disk = { .available_before = *available };
    struct base_status status = look(env, folder, &ballast, &disk);

    if (!base_failed(status)) {
        struct clu_ballast_plan plan = clu_ballast_plan(&disk, bytes_max);

        *available = disk.available;
        *lacks = plan.lacks;
        ballast.size = plan.size;
        if (ballast.size != ballast.held)
            ch_offload(env, resize, &ballast);
        if (ballast.error)
            status = base_status_errno(ballast.error, ballast.path);
    }
    free(ballast.path);
    return status;
}

void clu_ballast_spend(struct ch_env *env, const char *folder)
{
    struct ballast ballast = { 0 };
    struct clu_ballast_disk disk = { 0 };

    if (base_status_drop(look(env, folder, &ballast, &disk)) == BASE_OK) {
        ballast.size = clu_ballast_plan_start(&disk);
        if (ballast.size != ballast.held)
            ch_offload(env, resize, &ballast);
    }
    free(ballast.path);
}
