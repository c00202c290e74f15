/* server_check.c: see server_check.h. gRPC calls the verifier on any of its threads. */
#include "server_check.h"

#include <grpc/support/string_util.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "chassis/credentials.h"
#include "chassis/rotation.h"
#include "credentials.h"

struct check {
    grpc_tls_certificate_verifier_external external;
    pthread_mutex_t mutex; /* for the two files */
    struct ch__roster_file roster, vouched;
};

static _Atomic uint64_t refused;

uint64_t ch_servers_refused(void)
{
    return refused;
}

static bool is_listed(const struct ch_roster *roster, struct ch_identity server,
                      struct base_bytes chain)
{
    struct base_bytes block;
    /* The chain begins with the server's certificate and its CA's. */
    for (int i = 0; !ch_roster_find(roster, &server); i++) {
        if (i == CH_ENDORSEMENTS_MAX + 2 || !ch_pem_next(&chain, &block))
            return false;
        ch_endorsement_follow(block, server.key);
    }
    return true;
}

static bool is_accepted(struct check *check, const struct ch_identity *server, const char *chain)
{
    struct base_bytes rest = base_bytes_str(chain ? chain : "");
    pthread_mutex_lock(&check->mutex);
    ch__roster_file_look(&check->roster);
    ch__roster_file_look(&check->vouched);
    bool accepted = (!check->roster.roster.checks_servers && !check->roster.unreadable) ||
                    is_listed(&check->roster.roster, *server, rest) ||
                    (access(check->vouched.path, F_OK) == 0 &&
                     is_listed(&check->vouched.roster, *server, rest));
    pthread_mutex_unlock(&check->mutex);
    return accepted;
}

static int verify(void *self, grpc_tls_custom_verification_check_request *request,
                  grpc_tls_on_custom_verification_check_done_cb callback, void *callback_arg,
                  grpc_status_code *code, char **why)
{
    struct check *check = self;
    struct ch_certificate_facts facts;
    const char *pem = request->peer_info.peer_cert;
    *code = GRPC_STATUS_UNAUTHENTICATED;
    if (base_status_drop(ch_certificate_read(base_bytes_str(pem ? pem : ""), &facts)) != BASE_OK ||
        facts.identity.kind != CH_MACHINE) {
        *why = gpr_strdup("the server's certificate names no machine");
    } else if (!is_accepted(check, &facts.identity, request->peer_info.peer_cert_full_chain)) {
        refused++;
        gpr_asprintf(why, "the key of server %s is not in %s", facts.identity.name,
                     check->roster.path);
    } else {
        *code = GRPC_STATUS_OK;
    }
    return true; /* the answer is there */
}

static void cancel(void *self, grpc_tls_custom_verification_check_request *request)
{
}

static void destruct(void *self)
{
    struct check *check = self;
    ch__roster_file_close(&check->roster);
    ch__roster_file_close(&check->vouched);
    pthread_mutex_destroy(&check->mutex);
    free(check);
}

grpc_tls_certificate_verifier *ch__server_check_new(void)
{
    struct check *check = base_calloc(1, sizeof(*check));
    check->external = (grpc_tls_certificate_verifier_external){ check, verify, cancel, destruct };
    pthread_mutex_init(&check->mutex, NULL);
    ch__roster_file_open(&check->roster, "roster");
    ch__roster_file_open(&check->vouched, "vouched");
    return grpc_tls_certificate_verifier_external_create(&check->external);
}
