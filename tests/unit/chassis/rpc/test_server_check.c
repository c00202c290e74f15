/* A caller refuses a server whose key its roster lacks, even with a certificate of the CA, because
 * a thief may have the CA's key. A key that a listed one has endorsed counts, so that a rotation
 * locks no caller out. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "chassis/credentials.h"
#include "chassis/roster.h"
#include "chassis/rotation.h"
#include "rpc_echo.h"

static char root[] = "/tmp/test-server-check-XXXXXX";
static struct ch_credential authority;

struct holder {
    struct ch_credential credential;
    struct ch_identity identity;
};

static struct holder holder_make(enum ch_identity_kind kind, const char *name)
{
    struct holder made = { .identity = { kind, "prod" } };
    struct base_buf request = { 0 };
    snprintf(made.identity.name, sizeof(made.identity.name), "%s", name);
    ch_request_make(&made.credential.key, &request);
    OK(ch_authority_sign(&authority, base_buf_bytes(&request), &made.identity, "", time(NULL),
                         86400, &made.credential.certificate));
    base_buf_put_bytes(&made.credential.certificate, base_buf_bytes(&authority.certificate));
    cr_assert(ch_key_fingerprint(base_buf_bytes(&made.credential.key), made.identity.key));
    base_buf_free(&request);
    return made;
}

static const char *path_of(struct echo *t, const char *who, const char *name)
{
    return base_arena_printf(&t->arena, "%s/%s/%s", root, who, name);
}

static CH_WAITS void file_write(struct echo *t, const char *who, const char *name,
                                const struct base_buf *data)
{
    OK(ch_dir_make(t->env, path_of(t, who, "")));
    OK(ch_file_write_all(t->env, path_of(t, who, name), base_buf_bytes(data)));
}

static CH_WAITS void folder_write(struct echo *t, const char *who, const struct holder *holder)
{
    file_write(t, who, "cell.pem", &authority.certificate);
    file_write(t, who, "own.key", &holder->credential.key);
    file_write(t, who, "own.pem", &holder->credential.certificate);
}

static CH_WAITS void list(struct echo *t, const char *file, const struct holder *holder,
                          const char *more)
{
    struct base_buf text = { 0 };
    struct ch_holder line = { holder->identity, "127.0.0.1" };
    base_buf_printf(&text, "%s\n%s\n", ch_holder_text(&line, &t->arena), more);
    file_write(t, "caller", file, &text);
    base_buf_free(&text);
}

static struct base_status say(void *self, struct ch_call *call, const void *request, void **reply)
{
    *reply = CH_MESSAGE(ch_call_arena(call), EchoReply, strata__test__v1__echo_reply);
    ++*(int *)self;
    return BASE_STATUS_OK;
}

/* Whether a call reaches a server with the files that are in its directory now. */
static CH_WAITS bool reaches(struct echo *t)
{
    struct ch_call_options options = { .deadline = ch_in(t->env, 30 * CH_S), .no_retry = true };
    uint64_t refused = ch_servers_refused();
    struct base_status status;
    struct ch_server *server;
    int calls = 0;
    setenv("STRATA_CREDENTIALS", path_of(t, "server", ""), 1);
    OK(ch_server_new(t->env, &(struct ch_server_options){ .address = "127.0.0.1:0" }, &server));
    ch_server_handle(server, ECHO_METHOD(SAY), say, &calls);
    OK(ch_server_start(server));
    setenv("STRATA_CREDENTIALS", path_of(t, "caller", ""), 1);
    t->client = ch_client_new(t->env, ch_server_address(server), NULL);
    echo_call(t, ECHO_METHOD(SAY), echo_request(t, "secret"), &options, &status);
    ch_client_free(t->client);
    t->client = NULL;
    ch_server_stop(server, ch_in(t->env, CH_S));
    cr_assert_eq(base_status_drop(status), calls ? BASE_OK : BASE_UNAVAILABLE);
    cr_assert_eq(ch_servers_refused() > refused, calls == 0);
    return calls > 0;
}

static void endorse(const struct holder *by, const struct holder *next, struct holder *shown_by)
{
    OK(ch_endorsement_make(base_buf_bytes(&by->credential.key), next->identity.key, time(NULL),
                           &shown_by->credential.certificate));
}

static CH_WAITS void servers(struct echo *t)
{
    enum { FIRST, SECOND, THIRD, THIEF, ADMIN, HOLDERS };
    struct holder h[HOLDERS];
    for (int i = 0; i < HOLDERS; i++)
        h[i] = i == ADMIN ? holder_make(CH_ADMIN, "anna") : holder_make(CH_MACHINE, "m1");
    folder_write(t, "caller", &h[ADMIN]);
    folder_write(t, "server", &h[THIEF]);
    cr_assert(reaches(t), "a caller that joins has no roster");
    cr_assert_eq(symlink("roster", path_of(t, "caller", "roster")), 0);
    cr_assert(!reaches(t), "a roster that cannot be read is not a missing one");
    list(t, "roster", &h[FIRST], "");
    cr_assert(reaches(t), "a cluster below level 4");
    list(t, "roster", &h[FIRST], CH_ROSTER_CHECKS_SERVERS);
    cr_assert(!reaches(t), "the right name and CA, with another key");
    list(t, "vouched", &h[THIEF], "");
    cr_assert(reaches(t), "a known clustermaster has named the server");
    OK(ch_file_remove(t->env, path_of(t, "caller", "vouched")));
    cr_assert(!reaches(t), "until the next roster comes");

    endorse(&h[FIRST], &h[SECOND], &h[THIEF]);
    endorse(&h[THIEF], &h[THIEF], &h[THIEF]);
    folder_write(t, "server", &h[THIEF]);
    cr_assert(!reaches(t), "the endorsement of another key, and one by itself");
    folder_write(t, "server", &h[FIRST]);
    cr_assert(reaches(t), "the listed key");

    endorse(&h[SECOND], &h[THIRD], &h[THIRD]);
    endorse(&h[FIRST], &h[SECOND], &h[THIRD]);
    file_write(t, "server", "own.key", &h[THIRD].credential.key);
    file_write(t, "server", "next.pem", &h[THIRD].credential.certificate);
    cr_assert(reaches(t), "two rotations later, with a crash between the two files");

    list(t, "roster", &h[THIRD], CH_ROSTER_CHECKS_SERVERS);
    ch_credential_free(&h[THIEF].credential);
    h[THIEF] = holder_make(CH_MACHINE, "m1");
    endorse(&h[FIRST], &h[THIEF], &h[THIEF]);
    folder_write(t, "server", &h[THIEF]);
    cr_assert(!reaches(t), "endorsed by a key that was stolen and revoked");
    for (int i = 0; i < HOLDERS; i++)
        ch_credential_free(&h[i].credential);
}

Test(server_check, a_server_needs_a_key_of_the_roster, .timeout = 120)
{
    char command[100];
    cr_assert(mkdtemp(root));
    OK(ch_authority_make("prod", time(NULL), &authority));
    echo_run_real(servers);
    ch_credential_free(&authority);
    snprintf(command, sizeof(command), "rm -r %s", root);
    cr_expect_eq(system(command), 0); // NOLINT(bugprone-command-processor): the path is ours
}
