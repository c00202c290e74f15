/* credentials.c: see credentials.h. The files are small and seldom read, so the loop reads them
 * itself. */
#include "credentials.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uthash.h>

enum { WATCH_S = 2, KNOWN_MAX = 8192 };

struct ch__known_certificate {
    UT_hash_handle hh;
    struct ch_identity identity;
    char pem[];
};

/* False: there are no certificates. */
static bool path_of(const char *name, char path[PATH_MAX])
{
    const char *folder = getenv("STRATA_CREDENTIALS");
    snprintf(path, PATH_MAX, "%s/%s", folder ? folder : "", name);
    return folder && *folder;
}

static struct base_status file_read(const char *path, struct base_buf *out)
{
    char bytes[4096];
    size_t got;
    FILE *file = fopen(path, "re");
    if (!file)
        return base_status_errno(errno, path);
    while ((got = fread(bytes, 1, sizeof(bytes), file)) > 0)
        base_buf_put(out, bytes, got);
    struct base_status status = ferror(file) ? base_status_errno(errno, path) : BASE_STATUS_OK;
    fclose(file);
    return status;
}

static void known_clear(struct ch__credentials *credentials)
{
    struct ch__known_certificate *known = credentials->known, *next;
    HASH_CLEAR(hh, credentials->known);
    for (; known; known = next) {
        next = known->hh.next;
        free(known);
    }
}

void ch__credentials_free(struct ch__credentials *credentials)
{
    if (credentials->provider)
        grpc_tls_certificate_provider_release(credentials->provider);
    free(credentials->watched);
    known_clear(credentials);
    *credentials = (struct ch__credentials){ 0 };
}

/* ---- connections ---- */

static grpc_tls_credentials_options *tls_options(struct ch__credentials *credentials)
{
    char authorities[PATH_MAX], certificate[PATH_MAX], key[PATH_MAX];
    if (!path_of("cell.pem", authorities) || !path_of("own.pem", certificate) ||
        !path_of("own.key", key))
        return NULL;
    bool joined = access(certificate, F_OK) == 0; /* a machine that joins has none of its own */
    const char *watched = joined ? certificate : authorities;
    if (!credentials->watched || strcmp(credentials->watched, watched) != 0) {
        ch__credentials_free(credentials);
        credentials->watched = base_strdup(watched);
        credentials->provider = grpc_tls_certificate_provider_file_watcher_create(
            joined ? key : NULL, joined ? certificate : NULL, authorities, WATCH_S);
    }
    grpc_tls_credentials_options *options = grpc_tls_credentials_options_create();
    grpc_tls_credentials_options_set_certificate_provider(options, credentials->provider);
    grpc_tls_credentials_options_watch_root_certs(options);
    if (joined)
        grpc_tls_credentials_options_watch_identity_key_cert_pairs(options);
    return options;
}

grpc_server_credentials *ch__credentials_server(struct ch__credentials *credentials)
{
    grpc_tls_credentials_options *options = tls_options(credentials);
    if (!options)
        return NULL;
    /* A machine that joins has no certificate yet. rpc/access.c says what it may call. */
    grpc_tls_credentials_options_set_cert_request_type(
        options, GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY);
    return grpc_tls_server_credentials_create(options);
}

grpc_channel_credentials *ch__credentials_client(struct ch__credentials *credentials)
{
    grpc_tls_credentials_options *options = tls_options(credentials);
    return options ? grpc_tls_credentials_create(options) : NULL;
}

/* ---- identities ---- */

static struct ch_identity identity_of(struct ch__credentials *credentials, struct base_bytes pem)
{
    struct ch__known_certificate *known;
    struct ch_certificate_facts facts;
    HASH_FIND(hh, credentials->known, pem.data, pem.len, known);
    if (known)
        return known->identity;
    if (base_status_drop(ch_certificate_read(pem, &facts)) != BASE_OK)
        return (struct ch_identity){ 0 };
    if (HASH_COUNT(credentials->known) == KNOWN_MAX)
        known_clear(credentials);
    known = base_malloc(sizeof(*known) + pem.len);
    known->identity = facts.identity;
    memcpy(known->pem, pem.data, pem.len);
    HASH_ADD_KEYPTR(hh, credentials->known, known->pem, pem.len, known);
    return facts.identity;
}

static struct base_bytes property_of(const grpc_auth_context *context, const char *name)
{
    grpc_auth_property_iterator found = grpc_auth_context_find_properties_by_name(context, name);
    const grpc_auth_property *property = grpc_auth_property_iterator_next(&found);
    return property ? base_bytes(property->value, property->value_length) : BASE_BYTES_EMPTY;
}

bool ch__credentials_caller(struct ch__credentials *credentials, grpc_call *call,
                            struct ch_identity *identity)
{
    grpc_auth_context *context = grpc_call_auth_context(call);
    *identity = (struct ch_identity){ 0 };
    if (!context)
        return false;
    struct base_bytes type = property_of(context, GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME),
                      pem = property_of(context, GRPC_X509_PEM_CERT_PROPERTY_NAME);
    bool tls = base_bytes_eq_str(type, GRPC_TLS_TRANSPORT_SECURITY_TYPE) ||
               base_bytes_eq_str(type, GRPC_SSL_TRANSPORT_SECURITY_TYPE);
    if (tls && pem.len > 0)
        *identity = identity_of(credentials, pem);
    grpc_auth_context_release(context);
    return tls;
}

struct base_status ch__credentials_own(struct ch_identity *own)
{
    char path[PATH_MAX];
    struct base_buf pem = { 0 };
    struct ch_certificate_facts facts = { 0 };
    *own = (struct ch_identity){ 0 };
    if (!path_of("own.pem", path))
        return BASE_STATUS_OK;
    struct base_status status = file_read(path, &pem);
    if (!base_failed(status))
        status = base_status_wrap(ch_certificate_read(base_buf_bytes(&pem), &facts), "%s", path);
    base_buf_free(&pem);
    BASE_TRY(status);
    if (facts.identity.kind != CH_MACHINE)
        return base_status_make(BASE_FAILED_PRECONDITION, "%s names no machine", path);
    *own = facts.identity;
    return BASE_STATUS_OK;
}

/* ---- the roster ---- */

void ch__roster_file_open(struct ch__roster_file *file)
{
    char path[PATH_MAX];
    BASE_ASSERT(path_of("roster", path));
    *file = (struct ch__roster_file){ .path = base_strdup(path) };
    ch__roster_file_look(file);
}

bool ch__roster_file_look(struct ch__roster_file *file)
{
    struct base_buf text = { 0 };
    struct stat now;
    if (stat(file->path, &now) != 0 ||
        (now.st_ino == file->seen.st_ino && now.st_size == file->seen.st_size &&
         memcmp(&now.st_mtim, &file->seen.st_mtim, sizeof(now.st_mtim)) == 0))
        return false;
    bool good = base_status_drop(file_read(file->path, &text)) == BASE_OK;
    if (good) {
        base_arena_free(&file->before_arena);
        file->before_arena = file->arena;
        file->before = file->roster;
        file->arena = (struct base_arena){ 0 };
        file->roster = ch_roster_parse(base_buf_bytes(&text), &file->arena);
    }
    /* A file that cannot be read lets nobody new in, and is tried again. */
    file->seen = good ? now : (struct stat){ .st_ino = now.st_ino };
    base_buf_free(&text);
    return good;
}

void ch__roster_file_close(struct ch__roster_file *file)
{
    base_arena_free(&file->arena);
    base_arena_free(&file->before_arena);
    free(file->path);
}
