/* hog_service.c: a bad neighbour. While its folder has a file "cpu" it spins on all its threads.
 * When it finds a file "memory" it takes 1 GiB. */
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include "chassis/service.h"

struct hog_config {
    int64_t threads;
};
static const struct ch_config_key keys[] = {
    CH_CONFIG(hog_config, threads, "threads", CH_CONFIG_INT, "1", "threads that spin"),
};

static void *hog_main(void *arg)
{
    for (;;) {
        if (unlink("memory") == 0)
            BASE_ASSERT(mmap(NULL, 1 << 30, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0) != MAP_FAILED);
        if (access("cpu", F_OK) != 0)
            usleep(100000);
    }
    return arg;
}

static CH_WAITS struct base_status hog_start(const struct ch_service_start *start, void **self)
{
    const struct hog_config *config = start->config;
    pthread_t thread;

    for (int64_t i = 0; i < config->threads; i++)
        BASE_ASSERT(pthread_create(&thread, NULL, hog_main, NULL) == 0 &&
                    pthread_detach(thread) == 0);
    return BASE_STATUS_OK;
}

static CH_WAITS void hog_stop(void *self)
{
}

int main(int argc, char **argv)
{
    static const struct ch_service_def def = {
        .name = "clu_hog",
        .about = "a service that wastes CPU and memory, for tests",
        .config = { keys, 1 },
        .config_size = sizeof(struct hog_config),
        .start = hog_start,
        .stop = hog_stop,
    };

    return ch_service_run(&def, argc, argv);
}
