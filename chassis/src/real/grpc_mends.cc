/* grpc_mends.cc: what we change in Debian 12's gRPC (1.51) from outside (docs/adr/0033).
 *
 * gRPC calls its own functions through the dynamic linker, which prefers a program's function of
 * the same name. So the functions here stand in for gRPC's. They know its private types, and are
 * compiled only for that one version of the library. test_rpc_frames says whether they hold.
 * This is C++ because those functions are. */
#include <absl/status/status.h>
#include <absl/synchronization/mutex.h>
#include <dlfcn.h>
#include <grpc/slice.h>
#include <grpc/support/log.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <mutex>
#include <unordered_map>

extern "C" {
#include "client_shares.h"
#include "socket_peer.h"
}

/* gRPC's locks are abseil's. Debian's build looks for deadlocks at each locking, and ends the
 * process on suspicion. That is for gRPC's authors, and took 3% of a busy cell's CPU. */
extern "C" void ch__grpc_mend(void)
{
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
}

#if CH__GRPC_ABI == 29
#pragma GCC visibility push(default)

/* ---- headers that do not end ----
 * gRPC limits only a header that is complete, and only within one frame. It copies an unfinished
 * one again for each further frame. So a stranger's few megabytes stop the loop for minutes. */

namespace grpc_core
{

/* The first members of gRPC's class. A connection has one. */
struct HPackParser {
    void *metadata; /* of the call; null: gRPC skips these headers */
    const char *unparsed, *unparsed_end, *unparsed_capacity;
    uint8_t ends_headers, priority, table_updates; /* of this frame */
    uint32_t decoded;                              /* bytes of this frame's complete headers */

    absl::Status Parse(const grpc_slice &piece, bool ends_frame);
    ~HPackParser();
};

} // namespace grpc_core

namespace
{

enum {
    HEADERS_BYTES_MAX = 256 << 10, /* above gRPC's own limit, which says what is wrong */
    HEADERS_FRAMES_MAX = 32,       /* twice as many as those bytes need */
};

/* The frames so far of headers that are not finished, by connection. */
struct unfinished {
    size_t frames, decoded;
};
std::mutex unfinished_lock;
auto &unfinished_of = *new std::unordered_map<const void *, unfinished>; /* outlives exit() */

template <typename Function> Function *original(const char *symbol)
{
    void *found = dlsym(RTLD_NEXT, symbol);
    GPR_ASSERT(found != nullptr);
    return reinterpret_cast<Function *>(found);
}

} // namespace

/* An error makes gRPC close the connection. */
absl::Status grpc_core::HPackParser::Parse(const grpc_slice &piece, bool ends_frame)
{
    static auto *parse = original<absl::Status(HPackParser *, const grpc_slice &, bool)>(
        "_ZN9grpc_core11HPackParser5ParseERK10grpc_sliceb");
    absl::Status status = parse(this, piece, ends_frame);
    size_t held = static_cast<size_t>(unparsed_end - unparsed);
    std::lock_guard<std::mutex> locked(unfinished_lock);
    /* For headers that it skips, gRPC has `ends_headers` the wrong way round. It keeps nothing of
     * them but the unparsed bytes. */
    if (!status.ok() || (held == 0 && (!metadata || (ends_frame && ends_headers)))) {
        unfinished_of.erase(this);
        return status;
    }
    unfinished &so_far = unfinished_of[this];
    if (so_far.frames >= HEADERS_FRAMES_MAX || so_far.decoded + decoded + held > HEADERS_BYTES_MAX)
        return absl::ResourceExhaustedError("the headers of a call do not end");
    if (ends_frame)
        so_far = { so_far.frames + 1, so_far.decoded + decoded };
    return status;
}

grpc_core::HPackParser::~HPackParser()
{
    static auto *destroy = original<void(HPackParser *)>("_ZN9grpc_core11HPackParserD1Ev");
    destroy(this);
    std::lock_guard<std::mutex> locked(unfinished_lock);
    unfinished_of.erase(this);
}

/* ---- connections without end ----
 * gRPC accepts any number of connections at its own ports. When the process has no descriptor left
 * for one, gRPC never accepts at that port again. */

struct grpc_resolved_address {
    char bytes[sizeof(sockaddr_storage)];
    socklen_t len;
};

namespace
{

enum {
    INNER_CONNECTIONS_MAX = 65536, /* a clustermaster has several of each machine */
    FILES_PER_CONNECTION = 2,      /* half of the descriptors stay for the process's own work */
    COMPLAINT_S = 10,              /* a log line comes so often at most */
};

std::mutex accept_lock;

bool may_complain()
{
    static time_t next;
    time_t now = time(nullptr);
    if (now < next)
        return false;
    next = now + COMPLAINT_S;
    return true;
}

bool has_room(int fd, const sockaddr_storage &client)
{
    static ch__shares shares;
    char text[CH__PEER_TEXT_MAX] = "?";
    if (client.ss_family == AF_UNIX)
        return true;
    if (shares.max == 0)
        ch__shares_init(&shares, INNER_CONNECTIONS_MAX, FILES_PER_CONNECTION);
    ch__room room = ch__shares_take(&shares, fd, &client);
    if (room != CH__ROOM && may_complain()) {
        ch__socket_peer(fd, text, sizeof(text));
        gpr_log(GPR_ERROR, "a connection from %s is refused: %s has %zu already", text,
                room == CH__FULL ? "this process" : "that address",
                room == CH__FULL ? shares.max : shares.share);
    }
    return room == CH__ROOM;
}

} // namespace

/* After EINTR gRPC calls again at once, and after EAGAIN when the next client comes. Any other
 * error would be its last call. */
int grpc_accept4(int port, grpc_resolved_address *from, int nonblocking, int cloexec)
{
    sockaddr_storage client = {};
    from->len = sizeof(client);
    int fd = accept4(port, reinterpret_cast<sockaddr *>(&client), &from->len,
                     (nonblocking ? SOCK_NONBLOCK : 0) | (cloexec ? SOCK_CLOEXEC : 0));
    int error = errno;
    memcpy(from->bytes, &client, sizeof(client));
    std::lock_guard<std::mutex> locked(accept_lock);
    if (fd >= 0 && has_room(fd, client))
        return fd;
    if (fd >= 0)
        close(fd);
    else if ((error == EMFILE || error == ENFILE) && may_complain())
        gpr_log(GPR_ERROR, "a client waits: no descriptor is left for its connection");
    errno = fd >= 0 || error == EINTR || error == ECONNABORTED ? EINTR : EAGAIN;
    return -1;
}

#pragma GCC visibility pop
#endif
