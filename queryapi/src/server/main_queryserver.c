/* queryserver: see service.c. */
#include <malloc.h>

#include "request/server.h"

enum { HEAP_KEPT_BYTES = 16 << 20 };

int main(int argc, char **argv)
{
    /* Otherwise malloc returns each large batch's memory, and the next batch faults it in again. */
    mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_BYTES);
    mallopt(M_MMAP_THRESHOLD, HEAP_KEPT_BYTES / 2);
    return ch_service_run(&qry_service, argc, argv);
}
