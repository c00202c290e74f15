/* grpc_setup.cc: see grpc_setup.h. This is C++ because Abseil is. */
#include <absl/synchronization/mutex.h>
#include <grpc/grpc.h>
#include <grpc/support/log.h>
#include <openssl/crypto.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>

extern "C" {
#include "grpc_setup.h"
}

#ifdef HAVE_GPR_SET_LOG_FUNCTION /* newer versions log through Abseil */
/* gRPC logs each handshake that fails or that it gives up, which the failed call says better. It
 * also calls a server's TLS alert corruption, beside the line that names the alert. */
static void log_little(gpr_log_func_args *line)
{
    static const char *const omitted[] = { "cancel_check_peer", "Handshake failed with fatal error",
                                           "Corruption detected", "TSI_DATA_CORRUPTED" };
    for (const char *text : omitted)
        if (strstr(line->message, text))
            return;
    fprintf(stderr, "gRPC: %s:%d: %.400s\n", basename(line->file), line->line, line->message);
}
#endif

/* gRPC's locks are abseil's. Debian's build looks for deadlocks at each locking, and ends the
 * process on suspicion. That is for gRPC's authors, and took 3% of a busy cell's CPU. */
extern "C" void ch__grpc_start(void)
{
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
#ifdef HAVE_GPR_SET_LOG_FUNCTION
    if (!getenv("GRPC_TRACE"))
        gpr_set_log_function(log_little);
#endif
    /* gRPC's default, c-ares, ignores nsswitch.conf and asks DNS for what /etc/hosts lacks of a
     * name. The choice has no other interface. */
    setenv("GRPC_DNS_RESOLVER", "native", 0);
    /* gRPC's detached threads may end while the process exits. Such a thread frees its own part of
     * OpenSSL's state, which OpenSSL's exit handler would free a second time. This works only as
     * the first call of OpenSSL. */
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
    grpc_init();
}

/* A destroyed channel or its connection keeps gRPC initialized for as long as one of gRPC's threads
 * works on it. grpc_shutdown_blocking then returns at once, and exit() would run the library's
 * static destructors beside that thread. */
extern "C" void ch__grpc_shut_down(void)
{
    enum { WAIT_MS_MAX = 1000 };
    grpc_shutdown_blocking();
    for (int ms = 0; ms < WAIT_MS_MAX && grpc_is_initialized(); ms++)
        usleep(1000);
}
