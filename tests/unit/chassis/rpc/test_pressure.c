/* test_pressure.c: what a server does near its memory limit (rpc/pressure.c). The tests map memory
 * themselves, so that they do not depend on what malloc keeps. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "chassis/memory.h"
#include "real/proc.h"
#include "rpc/rpc_server_int.h"
#include "rpc_echo.h"

enum { PIECE = 4 << 20, PIECES_MAX = 1000, ROOM = 256 << 20 };

static void *pieces[PIECES_MAX];
static size_t piece_count;
static struct ch_method public_chat; /* a front door does not serve Echo's own names */

static void grow_to(struct echo *t, int percent)
{
    while (ch__resident_bytes() < t->server->pressure.limit / 100 * percent) {
        cr_assert_lt(piece_count, PIECES_MAX);
        void *piece = mmap(NULL, PIECE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        pieces[piece_count++] = memset(piece, 1, PIECE); /* qemu-user ignores MAP_POPULATE */
    }
}

static void shrink(void)
{
    while (piece_count > 0)
        munmap(pieces[--piece_count], PIECE);
}

static CH_WAITS struct base_status listen_for_ever(void *self, struct ch_call *call)
{
    struct echo *t = self;
    void *message;
    t->calls++;
    BASE_TRY(ch_call_recv(call, NULL, &message));
    struct base_status status = ch_call_recv(call, NULL, &message);
    t->cancelled++;
    return status;
}

static CH_WAITS void serve(struct echo *t)
{
    const struct ch_server_options options = { "127.0.0.1:0", "127.0.0.1:0",
                                               .memory_limit = 2 * ch__resident_bytes() + ROOM };
    public_chat = *ECHO_METHOD(CHAT);
    public_chat.path = "/google.test.Echo/Chat";
    OK(ch_server_new(t->env, &options, &t->server));
    echo_register(t);
    ch_server_handle_stream(t->server, &public_chat, listen_for_ever, t);
    OK(ch_server_start(t->server));
}

/* Returns when the call is no longer young. */
static CH_WAITS struct ch_client_stream *open_call(struct echo *t, const struct ch_method *method,
                                                   const EchoRequest *request)
{
    struct ch_client_stream *stream;
    size_t calls = t->calls;
    OK(ch_client_open(t->client, method, NULL, &stream));
    OK(ch_stream_send(stream, request));
    ECHO_AWAIT(t, t->calls > calls);
    (void)ch_sleep_until(t->env, ch_in(t->env, 100 * CH_MS));
    return stream;
}

/* Lets the server look at its memory once more. */
static CH_WAITS void next_look(struct echo *t)
{
    ch_time due = t->server->pressure.timer.deadline;
    ECHO_AWAIT(t, t->server->pressure.timer.deadline != due);
}

static CH_WAITS void is_cut_at(struct echo *t, int spared_at, int cut_at)
{
    size_t cancelled = t->cancelled;
    void *reply;
    struct ch_client_stream *stream = open_call(t, &public_chat, echo_request(t, "x"));
    grow_to(t, spared_at);
    next_look(t);
    next_look(t);
    cr_assert_eq(t->cancelled, cancelled, "cut at %d %%", spared_at);
    grow_to(t, cut_at);
    ECHO_AWAIT(t, t->cancelled > cancelled);
    FAILS(BASE_UNAVAILABLE, ch_stream_recv(stream, &t->arena, &reply));
    ch_stream_free(stream);
}

RPC_TEST_REAL(clients_are_cut_whenever_memory_grows_near_the_limit)
{
    serve(t);
    t->client = ch_client_new(t->env, ch_server_front(t->server), NULL);
    is_cut_at(t, 70, 78);
    is_cut_at(t, 82, 94); /* the cut freed nothing */
    shrink();
    next_look(t);
    is_cut_at(t, 70, 78);
}

/* The file stands in for memory.stat, first of version 2 and then of version 1. */
RPC_TEST_REAL(clients_are_cut_when_other_tasks_fill_the_container)
{
    int file = memfd_create("memory.stat", 0);
    size_t limit = 4 * ch__resident_bytes();
    const char *const keys[] = { "anon", "total_rss" };
    setenv(CH_CONTAINER, base_arena_printf(&t->arena, "%zu:/proc/self/fd/%d", limit, file), 1);
    serve(t);
    t->client = ch_client_new(t->env, ch_server_front(t->server), NULL);
    for (size_t i = 0; i < 2; i++) {
        cr_assert(ftruncate(file, 0) == 0 && lseek(file, 0, SEEK_SET) == 0);
        dprintf(file, "file %zu\ntotal_cache %zu\n", limit, limit);
        struct ch_client_stream *stream = open_call(t, &public_chat, echo_request(t, "x"));
        next_look(t);
        cr_assert_eq(t->cancelled, i, "the page cache counts");
        dprintf(file, "%s %zu\n", keys[i], limit / 10 * 9);
        ECHO_AWAIT(t, t->cancelled > i);
        ch_stream_free(stream);
    }
    close(file);
}

/* One server may read for a client of another. */
RPC_TEST_REAL(a_call_of_the_cell_is_cut_only_if_its_answer_is_not_read)
{
    void *reply;
    serve(t);
    echo_connect(t);
    EchoRequest *large = echo_request(t, "x");
    large->payload = ch_data_of(base_bytes(base_arena_calloc(&t->arena, 1, PIECE), PIECE));
    large->count = 100;
    struct ch_client_stream *idle = open_call(t, ECHO_METHOD(CHAT), echo_request(t, "x")),
                            *unread = open_call(t, ECHO_METHOD(WATCH), large);
    ECHO_AWAIT(t, t->server->calls->sending);
    grow_to(t, 78);
    ECHO_AWAIT(t, t->ended == 1);
    OK(ch_stream_send(idle, echo_request(t, "x")));
    for (int i = 0; i < 2; i++)
        OK(ch_stream_recv(idle, &t->arena, &reply));
    ch_stream_free(idle);
    ch_stream_free(unread);
}
