/* heap.c: see heap.h. */
#include "base/heap.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static void *got(void *memory)
{
    BASE_ASSERT(memory != NULL);
    return memory;
}

void *base_malloc(size_t size)
{
    return got(malloc(size));
}

void *base_calloc(size_t count, size_t size)
{
    return got(calloc(count, size));
}

void *base_realloc(void *memory, size_t size)
{
    return got(realloc(memory, size ? size : 1)); /* 0 would free it */
}

char *base_strdup(const char *text)
{
    return got(strdup(text));
}

char *base_printf(const char *fmt, ...)
{
    char *text;
    va_list args;
    va_start(args, fmt);
    int len = vasprintf(&text, fmt, args);
    va_end(args);
    return got(len < 0 ? NULL : text);
}
