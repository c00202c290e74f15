/* bench_blockserver_start [BLOCKS]: how long a store with many blocks takes to open, without its
 * index and with it. It works in a folder below the present one. The blocks' files are dropped from
 * the page cache first, as after a reboot; their names and inodes are not. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "server/store_int.h"

static char dir[] = "bench-start.XXXXXX";
static uint64_t blocks = 100000;

static int block_open(uint64_t block)
{
    char path[100];
    snprintf(path, sizeof path, "%s/blocks/%016" PRIx64 ".blk", dir, block);
    int fd = open(path, O_RDWR | O_CREAT, 0644);
    BASE_ASSERT(fd >= 0);
    return fd;
}

static void block_make(uint64_t block)
{
    struct base_buf bytes = { 0 };
    struct blk__sums sums = { 0 };
    base_buf_put(&bytes, &block, sizeof block);
    blk__sums_extend(&sums, bytes.data, bytes.len);
    blk__footer_put(&(struct blk__trailer){ block, 1, 0, bytes.len }, &sums, &bytes);
    int fd = block_open(block);
    BASE_ASSERT(write(fd, bytes.data, bytes.len) == (ssize_t)bytes.len);
    if (block == blocks)
        syncfs(fd);
    close(fd);
    blk__sums_free(&sums);
    base_buf_free(&bytes);
}

static void cache_drop(void)
{
    for (uint64_t block = 1; block <= blocks; block++) {
        int fd = block_open(block);
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        close(fd);
    }
}

/* Leaves an index behind. */
static int start_main(struct ch_env *env, void *what)
{
    CH_FIBER_ENTRY();
    struct blk__store_options options = { dir, 16 << 20, 8, 64 << 20 };
    struct blk__store *store;
    ch_time begin = ch_now(env);
    clock_t cpu = clock();
    BASE_ASSERT(!base_failed(blk__store_open(env, &options, &store)));
    printf("%-14s %7u blocks, %7zu trailers read, %6.2f s, %6.2f s of CPU\n", (char *)what,
           HASH_COUNT(store->table), store->index.lacking, (double)(ch_now(env) - begin) / CH_S,
           (double)(clock() - cpu) / CLOCKS_PER_SEC);
    blk__index_write(store);
    blk__store_close(store);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc > 2 || (argc == 2 && (blocks = strtoull(argv[1], NULL, 10)) == 0)) {
        fprintf(stderr, "usage: bench_blockserver_start [BLOCKS]\n");
        return 2;
    }
    BASE_ASSERT(mkdtemp(dir));
    ch_env_run(start_main, "a new disk");
    for (uint64_t block = 1; block <= blocks; block++)
        block_make(block);
    cache_drop();
    ch_env_run(start_main, "without index");
    cache_drop();
    ch_env_run(start_main, "with index");
    fflush(stdout);
    return execlp("rm", "rm", "-r", dir, NULL);
}
