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
#include <sys/random.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <mutex>
#include <unordered_map>

extern "C" {
#include "client_debts.h"
#include "fiber/clock.h"
#include "grpc_mends.h"
#include "socket_peer.h"
}

/* gRPC logs each bad header of a stranger, whole. It also logs each handshake that it gives up,
 * which the failed call says better. */
static void log_little(gpr_log_func_args *line)
{
    enum { LINES_A_SECOND = 10 };
    static std::atomic<time_t> second;
    static std::atomic<int> lines;
    time_t now = time(nullptr);
    if (second.exchange(now) != now)
        lines = 0;
    if (!strstr(line->message, "cancel_check_peer") && ++lines <= LINES_A_SECOND)
        fprintf(stderr, "gRPC: %s:%d: %.400s\n", basename(line->file), line->line, line->message);
}

/* gRPC's locks are abseil's. Debian's build looks for deadlocks at each locking, and ends the
 * process on suspicion. That is for gRPC's authors, and took 3% of a busy cell's CPU. */
extern "C" void ch__grpc_mend(void)
{
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
    if (!getenv("GRPC_TRACE"))
        gpr_set_log_function(log_little);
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

/* ---- strangers' floods ----
 * gRPC polls no socket while calls wait for us, and it reads thousands of calls from a connection
 * at once. So eight connections with calls that we refuse kept a server from renewing its lease.
 * Each connection is a stranger's until a call on it has shown a key or a certificate. Until then
 * its address owes for it (client_debts.h). */

struct grpc_chttp2_transport;
struct grpc_endpoint;
namespace grpc_core
{
class ChannelArgs;
}

int grpc_endpoint_get_fd(grpc_endpoint *socket);

namespace
{

/* About what they cost the loop. A piece of a frame, and each KiB in it, count as 1. */
enum { HANDSHAKE_US = 500, CALL_US = 50 };

struct served {
    uint64_t stranger; /* its address; 0: it is known, or a process of this host */
    uint64_t owed_us;
    size_t calls; /* that are not yet freed */
};
std::mutex served_lock;
auto &served_of = *new std::unordered_map<const void *, served>; /* by connection */
ch__debts debts;

/* Needs served_lock. */
bool may_owe(uint64_t stranger, uint32_t us)
{
    if (debts.seed == 0)
        GPR_ASSERT(getrandom(&debts.seed, sizeof(debts.seed), 0) == sizeof(debts.seed));
    return stranger == 0 ||
           ch__debts_add(&debts, stranger, us, ch__clock_read(CLOCK_MONOTONIC) / CH_MS);
}

/* Needs served_lock. Null: we are the client. */
served *served_find(const grpc_chttp2_transport *connection)
{
    auto found = served_of.find(connection);
    return found == served_of.end() ? nullptr : &found->second;
}

enum standing { KNOWN, OWES, OWES_TOO_MUCH };

standing charge(const grpc_chttp2_transport *connection, uint32_t us)
{
    std::lock_guard<std::mutex> locked(served_lock);
    served *client = served_find(connection);
    if (!client || client->stranger == 0)
        return KNOWN;
    client->owed_us += us;
    return may_owe(client->stranger, us) ? OWES : OWES_TOO_MUCH;
}

void trust(const grpc_chttp2_transport *connection)
{
    std::lock_guard<std::mutex> locked(served_lock);
    served *client = served_find(connection);
    if (!client || client->stranger == 0)
        return;
    ch__debts_forgive(&debts, client->stranger, HANDSHAKE_US + client->owed_us);
    client->stranger = 0;
}

} // namespace

struct grpc_chttp2_transport {
    ~grpc_chttp2_transport();
};

grpc_chttp2_transport *grpc_create_chttp2_transport(const grpc_core::ChannelArgs &args,
                                                    grpc_endpoint *socket, bool is_client)
{
    static auto *create = original<decltype(grpc_create_chttp2_transport)>(
        "_Z28grpc_create_chttp2_transportRKN9grpc_core11ChannelArgsEP13grpc_endpointb");
    grpc_chttp2_transport *connection = create(args, socket, is_client);
    if (is_client)
        return connection;
    uint64_t address = ch__socket_peer_hash(grpc_endpoint_get_fd(socket));
    std::lock_guard<std::mutex> locked(served_lock);
    served_of[connection] = { address, 0, 0 };
    return connection;
}

grpc_chttp2_transport::~grpc_chttp2_transport()
{
    static auto *destroy =
        original<void(grpc_chttp2_transport *)>("_ZN21grpc_chttp2_transportD1Ev");
    destroy(this);
    std::lock_guard<std::mutex> locked(served_lock);
    served_of.erase(this);
}

/* ---- messages that do not end ----
 * gRPC compares a message with its limit only when it has all of it. Until then the bytes count for
 * the quota of the whole port. So a stranger could make gRPC end the calls that renew leases. */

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
    if (!call->context)
        return taken;
    if (call->context->tracing != &stranger_mark)
        trust(call->connection); /* a server asks for no message before it has checked the caller */
    else if (absl::holds_alternative<grpc_core::Pending>(taken) && missing &&
             *missing > MISSING_BYTES_MAX)
        too_large = call;
    return taken;
}

/* ---- floods ----
 * gRPC reads a connection for as long as bytes come, and our loop waits meanwhile. It makes a call
 * of 10 KiB for each header, however many wait for us already. Its limit of calls counts neither
 * those that were cancelled nor those of a client that ignores its settings. */

/* The rest of the frame's head or of its body, whichever is being read. */
uint32_t grpc_chttp2_min_read_progress_size(grpc_chttp2_transport *connection);

/* If the piece that gRPC has just read began a call: how many its connection has now. Else 0. */
static thread_local size_t calls_now;

grpc_chttp2_stream *grpc_chttp2_parsing_accept_stream(grpc_chttp2_transport *connection,
                                                      uint32_t id)
{
    static auto *accept = original<decltype(grpc_chttp2_parsing_accept_stream)>(
        "_Z33grpc_chttp2_parsing_accept_streamP21grpc_chttp2_transportj");
    grpc_chttp2_stream *call = accept(connection, id);
    std::lock_guard<std::mutex> locked(served_lock);
    if (served *client = call ? served_find(connection) : nullptr)
        calls_now = ++client->calls;
    return call;
}

grpc_chttp2_stream::~grpc_chttp2_stream()
{
    static auto *destroy = original<void(grpc_chttp2_stream *)>("_ZN18grpc_chttp2_streamD1Ev");
    {
        std::lock_guard<std::mutex> locked(served_lock);
        served *client = served_find(connection);
        if (client && client->calls > 0)
            client->calls--;
    }
    destroy(this); /* last, because it may free the connection */
}

/* Hands the bytes over piece by piece, to count them. */
absl::Status grpc_chttp2_perform_read(grpc_chttp2_transport *connection, const grpc_slice &bytes)
{
    static auto *read = original<decltype(grpc_chttp2_perform_read)>(
        "_Z24grpc_chttp2_perform_readP21grpc_chttp2_transportRK10grpc_slice");
    absl::Status status;
    standing client = OWES;
    for (size_t at = 0, len = GRPC_SLICE_LENGTH(bytes), end; at < len && status.ok(); at = end) {
        end = at + std::clamp<size_t>(grpc_chttp2_min_read_progress_size(connection), 1, len - at);
        too_large = nullptr;
        calls_now = 0;
        status = read(connection, grpc_slice_sub_no_ref(bytes, at, end));
        if (too_large && too_large->connection == connection)
            grpc_chttp2_cancel_stream(connection, too_large,
                                      absl::ResourceExhaustedError("the message is too large"));
        if (calls_now > 2 * CH__STREAMS_MAX)
            return cut("it has far more calls than it may");
        if (client != KNOWN)
            client = charge(connection,
                            (calls_now ? CALL_US : 1) + static_cast<uint32_t>(end - at) / 1024);
        if (client == OWES_TOO_MUCH)
            return cut("its address sends too much without a key or a certificate");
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
    if (room != CH__ROOM)
        return false;
    uint64_t address = ch__socket_peer_hash(fd);
    std::lock_guard<std::mutex> locked(served_lock);
    if (may_owe(address, HANDSHAKE_US))
        return true;
    if (may_complain() && ch__socket_peer(fd, text, sizeof(text)))
        gpr_log(GPR_ERROR,
                "a connection from %s is refused: it sends too much without a certificate", text);
    ch__shares_give_back(&shares, fd);
    return false;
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
