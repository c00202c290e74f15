/* grpc_mends.cc: see grpc_mends.h.
 *
 * gRPC calls its own functions through the dynamic linker, which prefers a program's function of
 * the same name. So the functions here stand in for gRPC's. They know its private types, and are
 * compiled only for that one version of the library. test_rpc_frames says whether they hold.
 * This is C++ because those functions are. */
#include <absl/status/status.h>
#include <absl/synchronization/mutex.h>
#include <absl/types/variant.h>
#include <dlfcn.h>
#include <grpc/grpc.h>
#include <grpc/slice.h>
#include <grpc/support/log.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <ctime>
#include <mutex>
#include <unordered_map>

extern "C" {
#include "client_shares.h"
#include "grpc_mends.h"
#include "socket_peer.h"
}

/* gRPC's locks are abseil's. Debian's build looks for deadlocks at each locking, and ends the
 * process on suspicion. That is for gRPC's authors, and took 3% of a busy cell's CPU. */
extern "C" void ch__grpc_mend(void)
{
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
}

/* Heads and bodies of frames that gRPC may still read before the loop gets its turn again. gRPC's
 * own threads hold nobody up. */
static thread_local int64_t pieces_left = INT64_MAX;

extern "C" void ch__grpc_turn_begins(void)
{
    /* Sixteen frames for each call that a connection may have. */
    enum { PIECES_A_TURN = 256 << 10 };
    pieces_left = PIECES_A_TURN;
}

/* A stranger's call has this address as its tracing context. Strata uses that for nothing else. */
static char stranger_mark;

extern "C" void ch__grpc_mark_stranger(grpc_call *call)
{
    grpc_census_call_set_context(call, reinterpret_cast<census_context *>(&stranger_mark));
}

#if CH__GRPC_ABI == 29
#pragma GCC visibility push(default)

template <typename Function> static Function *original(const char *symbol)
{
    void *found = dlsym(RTLD_NEXT, symbol);
    GPR_ASSERT(found != nullptr);
    return reinterpret_cast<Function *>(found);
}

/* A stranger must not fill the log. */
static bool may_complain()
{
    enum { QUIET_S = 10 };
    static std::atomic<time_t> next;
    time_t now = time(nullptr);
    if (now < next)
        return false;
    next = now + QUIET_S;
    return true;
}

/* An error from its parsers makes gRPC close the connection. */
static absl::Status cut(const char *why)
{
    if (may_complain())
        gpr_log(GPR_ERROR, "a connection is cut: %s", why);
    return absl::ResourceExhaustedError(why);
}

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

} // namespace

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
        return cut("the headers of a call do not end");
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

/* ---- messages that do not end ----
 * gRPC compares a message with its limit only when it has all of it. Until then the bytes count for
 * the quota of the whole port. So a stranger could make gRPC end the calls that renew leases. */

struct grpc_chttp2_transport;

/* The first members of gRPC's class. A call has one. */
struct grpc_chttp2_stream {
    struct places {
        void *security, *security_free, *tracing;
    } * context;
    grpc_chttp2_transport *connection;

    ~grpc_chttp2_stream();
};

namespace grpc_core
{
struct Pending {
};
class SliceBuffer;
} // namespace grpc_core

void grpc_chttp2_cancel_stream(grpc_chttp2_transport *connection, grpc_chttp2_stream *call,
                               absl::Status why);

/* The call whose bytes gRPC has just read, if it is to end. gRPC cannot end it while it parses. */
static thread_local grpc_chttp2_stream *too_large;

absl::variant<grpc_core::Pending, absl::Status> grpc_deframe_unprocessed_incoming_frames(
    grpc_chttp2_stream *call, int64_t *missing, grpc_core::SliceBuffer *message, uint32_t *flags)
{
    enum { MISSING_BYTES_MAX = 64 << 10 };
    static auto *take = original<decltype(grpc_deframe_unprocessed_incoming_frames)>(
        "_Z40grpc_deframe_unprocessed_incoming_framesP18grpc_chttp2_streamPlPN9grpc_"
        "core11SliceBufferEPj");
    auto taken = take(call, missing, message, flags);
    if (absl::holds_alternative<grpc_core::Pending>(taken) && missing &&
        *missing > MISSING_BYTES_MAX && call->context && call->context->tracing == &stranger_mark)
        too_large = call;
    return taken;
}

/* ---- floods ----
 * gRPC reads a connection for as long as bytes come, and our loop waits meanwhile. It makes a call
 * of 10 KiB for each header, however many wait for us already. Its limit of calls counts neither
 * those that were cancelled nor those of a client that ignores its settings. */

/* The rest of the frame's head or of its body, whichever is being read. */
uint32_t grpc_chttp2_min_read_progress_size(grpc_chttp2_transport *connection);

namespace
{

std::mutex calls_lock;
auto &calls_of = *new std::unordered_map<const void *, size_t>; /* by connection; none has 0 */
thread_local bool too_many_calls;                               /* for the read that is running */

} // namespace

grpc_chttp2_stream *grpc_chttp2_parsing_accept_stream(grpc_chttp2_transport *connection,
                                                      uint32_t id)
{
    static auto *accept = original<decltype(grpc_chttp2_parsing_accept_stream)>(
        "_Z33grpc_chttp2_parsing_accept_streamP21grpc_chttp2_transportj");
    grpc_chttp2_stream *call = accept(connection, id);
    std::lock_guard<std::mutex> locked(calls_lock);
    too_many_calls = call && ++calls_of[connection] > 2 * CH__STREAMS_MAX;
    return call;
}

grpc_chttp2_stream::~grpc_chttp2_stream()
{
    static auto *destroy = original<void(grpc_chttp2_stream *)>("_ZN18grpc_chttp2_streamD1Ev");
    {
        std::lock_guard<std::mutex> locked(calls_lock);
        auto found = calls_of.find(connection); /* a client's connection is not there */
        if (found != calls_of.end() && --found->second == 0)
            calls_of.erase(found);
    }
    destroy(this); /* last, because it may free the connection */
}

/* Hands the bytes over piece by piece, to count them. */
absl::Status grpc_chttp2_perform_read(grpc_chttp2_transport *connection, const grpc_slice &bytes)
{
    static auto *read = original<decltype(grpc_chttp2_perform_read)>(
        "_Z24grpc_chttp2_perform_readP21grpc_chttp2_transportRK10grpc_slice");
    absl::Status status;
    too_many_calls = false;
    for (size_t at = 0, len = GRPC_SLICE_LENGTH(bytes), end; at < len && status.ok(); at = end) {
        end = at + std::clamp<size_t>(grpc_chttp2_min_read_progress_size(connection), 1, len - at);
        too_large = nullptr;
        status = read(connection, grpc_slice_sub_no_ref(bytes, at, end));
        if (too_large && too_large->connection == connection)
            grpc_chttp2_cancel_stream(connection, too_large,
                                      absl::ResourceExhaustedError("the message is too large"));
        if (too_many_calls)
            return cut("it has far more calls than it may");
        if (--pieces_left < 0) {
            ch__grpc_turn_begins(); /* the next connection is not to blame */
            return cut("its frames leave no time for other work");
        }
    }
    return status;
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
};

std::mutex accept_lock;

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
