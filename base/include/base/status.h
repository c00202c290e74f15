/* base/status.h: the one error type of Strata.
 *
 * A status is a code (gRPC's own numbers, so nothing is ever translated) and a text. The text grows
 * as it travels up: "commit group 7: append: replica 3: deadline exceeded". Success allocates
 * nothing. A failed status OWNS its text: pass it on (return it, base_status_wrap it) or end it
 * with base_status_free. Every function that returns one is marked BASE_MUST_CHECK. No function
 * here may wait. */
#ifndef BASE_STATUS_H
#define BASE_STATUS_H

#include <stdbool.h>
#include <stdint.h>

#define BASE_MUST_CHECK __attribute__((warn_unused_result))
#define BASE_PRINTF(fmt, args) __attribute__((format(printf, fmt, args)))

/* X-macro list: BASE_CODE(name, number). */
#define BASE_CODES(X)         \
    X(OK, 0)                  \
    X(CANCELLED, 1)           \
    X(UNKNOWN, 2)             \
    X(INVALID_ARGUMENT, 3)    \
    X(DEADLINE_EXCEEDED, 4)   \
    X(NOT_FOUND, 5)           \
    X(ALREADY_EXISTS, 6)      \
    X(PERMISSION_DENIED, 7)   \
    X(RESOURCE_EXHAUSTED, 8)  \
    X(FAILED_PRECONDITION, 9) \
    X(ABORTED, 10)            \
    X(OUT_OF_RANGE, 11)       \
    X(UNIMPLEMENTED, 12)      \
    X(INTERNAL, 13)           \
    X(UNAVAILABLE, 14)        \
    X(DATA_LOSS, 15)          \
    X(UNAUTHENTICATED, 16)

enum base_code {
#define X(name, number) BASE_##name = number,
    BASE_CODES(X)
#undef X
};

/* Why a call failed, where its code does not say enough. Code decides by the code and the reason,
 * never by the text. Other versions and clients read the names, so a released name stays. */
#define BASE_REASONS(X)                                                             \
    X(NO_SPACE)            /* a disk is full */                                     \
    X(NO_LEADER)           /* no leader of a replicated group answered in time */   \
    X(NOT_ON_ROSTER)       /* the cluster does not know the caller, or no longer */ \
    X(INVALID_TRANSACTION) /* the bytes are no transaction of this database */      \
    X(DEGRADED)            /* the caller's machine is degraded, so it gets no lock */

enum base_reason {
    BASE_REASON_NONE,
#define X(name) BASE_REASON_##name,
    BASE_REASONS(X)
#undef X
};

struct base_status {
    enum base_code code;
    char *text; /* owned; NULL exactly when code is BASE_OK or memory ran out while failing */
    uint32_t retry_ms; /* not 0: the same call may succeed after so long; clients are told */
    uint32_t wrap_len; /* the bytes that base_status_wrap has added in this process */
    char *leader;      /* owned; not NULL: refused by a member that does not lead its group. The
                        * leader's address; "" when the member knows none */
    bool inner;        /* the text is about servers behind this one: for logs, not for clients */
    enum base_reason reason;
};

#define BASE_STATUS_OK ((struct base_status){ BASE_OK, 0, 0, 0 })

static inline bool base_failed(struct base_status status)
{
    return status.code != BASE_OK;
}

/* Returns a failed status to the caller and goes on after a success. For places with nothing to
 * clean up. */
#define BASE_TRY(call)                    \
    do {                                  \
        struct base_status try_ = (call); \
        if (base_failed(try_))            \
            return try_;                  \
    } while (0)

/* A failed status with a formatted text. `code` must not be BASE_OK. */
struct base_status base_status_make(enum base_code code, const char *fmt, ...)
    BASE_PRINTF(2, 3) BASE_MUST_CHECK;

/* Puts "<formatted>: " before the text of a failed status. Returns a success untouched. */
struct base_status base_status_wrap(struct base_status status, const char *fmt, ...)
    BASE_PRINTF(2, 3) BASE_MUST_CHECK;

/* Takes back what base_status_wrap has added. A peer's text is then as the peer sent it. */
struct base_status base_status_unwrap(struct base_status status) BASE_MUST_CHECK;

/* Gives a failed status a reason, in place of any that it had. It travels with RPCs, in
 * google.rpc.ErrorInfo, and wrapping and copying keep it. */
struct base_status base_status_because(struct base_status status,
                                       enum base_reason reason) BASE_MUST_CHECK;

/* Adds to a failed status that the same call may succeed after `ms` milliseconds. The RPC server
 * tells its client so, in the form that Google's clients look for (google.rpc.RetryInfo). Wrapping
 * and copying keep it. */
struct base_status base_status_retry_in(struct base_status status, uint32_t ms) BASE_MUST_CHECK;

/* Adds to a failed status that this member of a replicated group did nothing, since it does not
 * lead. `leader` is the address to ask instead; "" when it knows none. It travels with RPCs, and
 * wrapping and copying keep it. */
struct base_status base_status_led_by(struct base_status status,
                                      const char *leader) BASE_MUST_CHECK;

/* Marks a failed status whose text names servers that the service's own clients cannot know. Calls
 * to other servers fail so. Wrapping and copying keep the mark; it does not travel. */
struct base_status base_status_inner(struct base_status status) BASE_MUST_CHECK;

/* The code gRPC would use for an errno, with "<what>: <strerror>". ENOSPC and EDQUOT are
 * RESOURCE_EXHAUSTED with the reason NO_SPACE, ENOENT is NOT_FOUND, EEXIST is ALREADY_EXISTS. An
 * errno without a better code is INTERNAL. */
struct base_status base_status_errno(int err, const char *what) BASE_MUST_CHECK;

/* A copy that owns its own text. */
struct base_status base_status_copy(const struct base_status *status) BASE_MUST_CHECK;

/* Frees a status and leaves OK behind. Safe on a success and on one that was freed before. */
void base_status_free(struct base_status *status);

/* Frees the status and returns its code. For places that ignore an error on purpose. */
enum base_code base_status_drop(struct base_status status);
/* The status, or OK if it has this code. For an error that is none here, such as NOT_FOUND for a
 * removal. */
struct base_status base_status_unless(struct base_status status,
                                      enum base_code code) BASE_MUST_CHECK;

/* Never NULL; valid till the status is freed. */
const char *base_status_text(const struct base_status *status);

/* "INVALID_ARGUMENT"; "UNKNOWN" for numbers outside the list. */
const char *base_code_name(enum base_code code);
/* "NO_SPACE"; "" for BASE_REASON_NONE, and NULL for numbers beyond the list. */
const char *base_reason_name(enum base_reason reason);

/* A broken invariant: prints file, line and text to stderr and aborts, in every build. */
#define BASE_ASSERT(cond)                                            \
    do {                                                             \
        if (__builtin_expect(!(cond), 0))                            \
            base_assert_failed(__FILE__, __LINE__, __func__, #cond); \
    } while (0)
void base_assert_failed(const char *file, int line, const char *func, const char *what)
    __attribute__((noreturn, cold));

/* Tells clang's static analyzer (./dev tidy) what the declarations do not: a made status has
 * failed, and wrapping or copying one keeps its code. */
#ifdef __clang_analyzer__
#define BASE__ANALYZED(call, same_code_as)                   \
    ({                                                       \
        struct base_status made_ = call;                     \
        if (base_failed(made_) != base_failed(same_code_as)) \
            __builtin_unreachable();                         \
        made_;                                               \
    })
#define BASE__A_FAILURE ((struct base_status){ BASE_UNKNOWN, 0, 0, 0 })
#define base_status_make(...) BASE__ANALYZED((base_status_make)(__VA_ARGS__), BASE__A_FAILURE)
#define base_status_errno(...) BASE__ANALYZED((base_status_errno)(__VA_ARGS__), BASE__A_FAILURE)
#define base_status_wrap(status, ...)                                    \
    ({                                                                   \
        struct base_status given_ = (status);                            \
        BASE__ANALYZED((base_status_wrap)(given_, __VA_ARGS__), given_); \
    })
#define base_status_because(status, reason)                          \
    ({                                                               \
        struct base_status bare_ = (status);                         \
        BASE__ANALYZED((base_status_because)(bare_, reason), bare_); \
    })
#define base_status_copy(from) BASE__ANALYZED((base_status_copy)(from), *(from))
#endif

#endif
