/* ok.h: checks of the status that a call returns. Each one frees the status. */
#ifndef TESTS_OK_H
#define TESTS_OK_H

#include <string.h>

#include "base/status.h"
#include "test.h"

#define OK(call)                                                               \
    do {                                                                       \
        struct base_status ok_ = (call);                                       \
        cr_assert(!base_failed(ok_), "%s: %s", #call, base_status_text(&ok_)); \
    } while (0)

/* The call ends with this code, and its text holds `part`. */
#define FAILS_WITH(expected, part, call)                                                          \
    do {                                                                                          \
        struct base_status not_ok_ = (call);                                                      \
        cr_assert(not_ok_.code == (expected) && strstr(base_status_text(&not_ok_), part),         \
                  "%s: %s: %s", #call, base_code_name(not_ok_.code), base_status_text(&not_ok_)); \
        base_status_free(&not_ok_);                                                               \
    } while (0)
#define FAILS(expected, call) FAILS_WITH(expected, "", call)

#endif
