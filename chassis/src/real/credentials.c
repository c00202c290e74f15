/* credentials.c: see credentials.h. The files are small and seldom read, so the loop reads them
 * itself. */
#include "credentials.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "chassis/credentials.h"
#include "server_check.h"

enum { WATCH_S = 2 };

bool ch__credentials_path(const char *name, char path[PATH_MAX])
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

void ch__credentials_free(struct ch__credentials *credentials)
{
    if (credentials->provider)
        grpc_tls_certificate_provider_release(credentials->provider);
    if (credentials->verifier)
        grpc_tls_certificate_verifier_release(credentials->verifier);
    free(credentials->watched);
    *credentials = (struct ch__credentials){ 0 };
}

/* ---- a new key ---- */

static int file_rename(const char *folder, const char *from, const char *to)
{
    char from_path[PATH_MAX], to_path[PATH_MAX];
    snprintf(from_path, sizeof(from_path), "%s/%s", folder, from);
    snprintf(to_path, sizeof(to_path), "%s/%s", folder, to);
    return rename(from_path, to_path);
}

/* Nothing waits between the two renames, because a reader would find a mismatched pair. */
struct base_status ch_credentials_switch(const char *folder)
{
    if (file_rename(folder, "next.key", "own.key") != 0 ||
        (file_rename(folder, "next.pem", "own.pem") != 0 && errno != ENOENT)) /* or was repaired */
        return base_status_errno(errno, folder);
    return BASE_STATUS_OK;
}

void ch_credentials_repair(const char *folder)
{
    char certificate[PATH_MAX], key[PATH_MAX];
    snprintf(certificate, sizeof(certificate), "%s/next.pem", folder);
    snprintf(key, sizeof(key), "%s/next.key", folder);
    if (access(certificate, F_OK) == 0 && access(key, F_OK) != 0 && errno == ENOENT)
        (void)file_rename(folder, "next.pem", "own.pem");
}

/* ---- connections ---- */

static grpc_tls_credentials_options *tls_options(struct ch__credentials *credentials)
{
    char authorities[PATH_MAX], certificate[PATH_MAX], key[PATH_MAX];
    if (!ch__credentials_path("cell.pem", authorities) ||
        !ch__credentials_path("own.pem", certificate) || !ch__credentials_path("own.key", key))
        return NULL;
    /* A machine that joins has no certificate of its own. */
    bool joined = access(certificate, F_OK) == 0 || errno != ENOENT;
    const char *watched = joined ? certificate : authorities;
    if (!credentials->watched || strcmp(credentials->watched, watched) != 0) {
        ch__credentials_free(credentials);
        ch_credentials_repair(getenv("STRATA_CREDENTIALS"));
        credentials->watched = base_strdup(watched);
        credentials->verifier = ch__server_check_new();
        credentials->provider = grpc_tls_certificate_provider_file_watcher_create(
            joined ? key : NULL, joined ? certificate : NULL, authorities,
#ifdef HAVE_GRPC_ROOT_PROVIDER
            NULL,
#endif
            WATCH_S);
    }
    grpc_tls_credentials_options *options = grpc_tls_credentials_options_create();
    grpc_tls_credentials_options_set_certificate_verifier(options, credentials->verifier);
#ifdef HAVE_GRPC_ROOT_PROVIDER
    grpc_tls_credentials_options_set_root_certificate_provider(options, credentials->provider);
    if (joined)
        grpc_tls_credentials_options_set_identity_certificate_provider(options,
                                                                       credentials->provider);
#else
    grpc_tls_credentials_options_set_certificate_provider(options, credentials->provider);
    grpc_tls_credentials_options_watch_root_certs(options);
    if (joined)
        grpc_tls_credentials_options_watch_identity_key_cert_pairs(options);
#endif
    return options;
}

grpc_channel_credentials *ch__credentials_client(struct ch__credentials *credentials)
{
    grpc_tls_credentials_options *options = tls_options(credentials);
    return options ? grpc_tls_credentials_create(options) : NULL;
}

/* ---- identities ---- */

struct base_status ch__credentials_own(struct ch_identity *own)
{
    char path[PATH_MAX];
    struct base_buf pem = { 0 };
    struct ch_certificate_facts facts = { 0 };
    *own = (struct ch_identity){ 0 };
    if (!ch__credentials_path("own.pem", path))
        return BASE_STATUS_OK;
    ch_credentials_repair(getenv("STRATA_CREDENTIALS"));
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

void ch__roster_file_open(struct ch__roster_file *file, const char *name)
{
    char path[PATH_MAX];
    BASE_ASSERT(ch__credentials_path(name, path));
    *file = (struct ch__roster_file){ .path = base_strdup(path) };
    ch__roster_file_look(file);
}

bool ch__roster_file_look(struct ch__roster_file *file)
{
    struct base_buf text = { 0 };
    struct stat now;
    bool found = stat(file->path, &now) == 0;
    file->unreadable = !file->seen.st_ino && (found || errno != ENOENT);
    if (!found || (now.st_ino == file->seen.st_ino && now.st_size == file->seen.st_size &&
                   memcmp(&now.st_mtim, &file->seen.st_mtim, sizeof(now.st_mtim)) == 0))
        return false;
    /* A file that cannot be read lets nobody new in, and is tried again. */
    bool good = base_status_drop(file_read(file->path, &text)) == BASE_OK;
    if (good) {
        base_arena_free(&file->before_arena);
        file->before_arena = file->arena;
        file->before = file->roster;
        file->arena = (struct base_arena){ 0 };
        file->roster = ch_roster_parse(base_buf_bytes(&text), &file->arena);
        file->seen = now;
        file->unreadable = false;
    }
    base_buf_free(&text);
    return good;
}

void ch__roster_file_close(struct ch__roster_file *file)
{
    base_arena_free(&file->arena);
    base_arena_free(&file->before_arena);
    free(file->path);
}
