/* shared_clock.c: see shared_clock.h.
 *
 * The clock is a file that every process maps. A process may be stopped between any two
 * instructions, so reading and renewing take no lock. A process owns a slot by a POSIX lock on the
 * byte of that number, which the kernel releases when the process ends. */
#include "shared_clock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "fiber/clock.h"

enum { SLOTS = CH__CLOCK_PROCESSES_MAX, JOIN_LOCK = SLOTS };

/* The time is MIN(CLOCK_BOOTTIME - lost, limit). Both only grow while any process has a slot. */
struct page {
    _Atomic ch_time lost;
    _Atomic ch_time limit;
    _Atomic ch_time promises[SLOTS]; /* 0: the slot is free */
};

static struct {
    struct page *_Atomic page; /* NULL: not joined. Never unmapped: a thread may be reading it. */
    int fd, slot;
    _Atomic ch_time lost;   /* after leaving */
    _Atomic ch_time latest; /* reading */
} own;

static ch_time raise_to(_Atomic ch_time *value, ch_time least)
{
    ch_time seen = *value;

    while (seen < least && !atomic_compare_exchange_weak(value, &seen, least))
        ;
    return MAX(seen, least);
}

static bool lock(int command, short type, int byte)
{
    struct flock range = { .l_type = type, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1 };

    return fcntl(own.fd, command, &range) == 0;
}

static bool others_own(int first_slot, int count)
{
    struct flock range = {
        .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = first_slot, .l_len = count
    };

    return fcntl(own.fd, F_GETLK, &range) != 0 || range.l_type != F_UNLCK;
}

static struct base_status slot_take(const char *path)
{
    if (!lock(F_SETLKW, F_WRLCK, JOIN_LOCK))
        return base_status_errno(errno, path);
    /* What the file says is void once nobody uses it: the host may have booted since. Zeros that
     * are written, unlike a hole, cannot fault when the disk is full. */
    static const struct page zeros;
    errno = ENOSPC; /* a short write sets none */
    if (!others_own(0, SLOTS) && pwrite(own.fd, &zeros, sizeof(zeros), 0) != sizeof(zeros))
        return base_status_errno(errno, path);
    for (own.slot = 0; !lock(F_SETLK, F_WRLCK, own.slot);)
        if (++own.slot == SLOTS)
            return base_status_make(BASE_RESOURCE_EXHAUSTED, "%d processes use %s", SLOTS, path);
    struct page *page = mmap(NULL, sizeof(*page), PROT_READ | PROT_WRITE, MAP_SHARED, own.fd, 0);
    if (page == MAP_FAILED)
        return base_status_errno(errno, path);
    if (page->limit == 0)
        page->limit = ch__clock_read(CLOCK_BOOTTIME);
    own.page = page;
    ch__shared_clock_renew(ch__shared_clock_now());
    (void)lock(F_SETLK, F_UNLCK, JOIN_LOCK);
    return BASE_STATUS_OK;
}

struct base_status ch__shared_clock_join(const char *path)
{
    own.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (own.fd < 0)
        return base_status_errno(errno, path);
    struct base_status status = slot_take(path);
    if (base_failed(status))
        close(own.fd);
    return status;
}

bool ch__shared_clock_joined(void)
{
    return own.page != NULL;
}

ch_time ch__shared_clock_now(void)
{
    struct page *page = own.page;

    if (!page)
        return ch__clock_read(CLOCK_BOOTTIME) - own.lost;
    /* In this order: whoever has raised the limit has counted the pause before it. */
    ch_time limit = page->limit;
    ch_time lost = page->lost;
    ch_time running = ch__clock_read(CLOCK_BOOTTIME) - lost;

    /* Two processes that end a pause at once may count it a few microseconds apart. */
    return raise_to(&own.latest, MIN(running, limit));
}

bool ch__shared_clock_stopped(void)
{
    struct page *page = own.page;

    return page && ch__shared_clock_now() >= page->limit;
}

void ch__shared_clock_renew(ch_time from)
{
    struct page *page = own.page;
    ch_time earliest = from + CH__CLOCK_LEAD_MS * CH_MS;
    ch_time late = ch__shared_clock_now() + CH__CLOCK_RENEW_MS * CH_MS;

    page->promises[own.slot] = earliest;
    for (int slot = 0; slot < SLOTS; slot++) {
        ch_time promise = page->promises[slot];

        if (promise == 0 || slot == own.slot)
            continue;
        if (promise > late || others_own(slot, 1))
            earliest = MIN(earliest, promise);
        else /* Its process has ended, but another may be taking the slot. */
            atomic_compare_exchange_strong(&page->promises[slot], &promise, 0);
    }
    /* The host's clock is read first, so that a pause between the two readings counts too little.
     * The next renewal corrects that, whereas too much would take the clock back. */
    ch_time boot = ch__clock_read(CLOCK_BOOTTIME);

    raise_to(&page->lost, boot - page->limit);
    raise_to(&page->limit, earliest);
}

void ch__shared_clock_leave(void)
{
    struct page *page = own.page;

    if (!page)
        return;
    ch_time boot = ch__clock_read(CLOCK_BOOTTIME);

    own.lost = boot - ch__shared_clock_now();
    own.page = NULL;
    page->promises[own.slot] = 0;
    close(own.fd);
}
