/* host_int.h: shared by the files of this folder. */
#ifndef CLU_HOST_INT_H
#define CLU_HOST_INT_H

#include "clustermgr/host.h"

/* The text of a small file, with a newline for each NUL. "" when it cannot be read. */
char *clu__host_read(const char *folder, const char *name, struct base_arena *arena);

#endif
