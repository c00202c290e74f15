/* backupscheduler: see scheduler.c. */
#include "chassis/service.h"

extern const struct ch_service_def bak_scheduler_def;

int main(int argc, char **argv)
{
    return ch_service_run(&bak_scheduler_def, argc, argv);
}
