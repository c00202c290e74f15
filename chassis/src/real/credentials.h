/* credentials.h (private to chassis): mutual TLS between hosts, from the files in the folder that
 * STRATA_CREDENTIALS names (ADR 0011):
 *
 *     cell.pem            the authorities whose certificates count
 *     own.pem, own.key    this machine's certificate, or an administrator's
 *     roster              the holders that count (chassis/roster.h); without it, all do
 *     vouched             further servers that count (server_check.h)
 *
 * The files are read again when they change. Without the folder a process cannot leave its host. */
#ifndef CHASSIS_CREDENTIALS_H
#define CHASSIS_CREDENTIALS_H

#include <limits.h>
#include <sys/stat.h>

#include "base/status.h"
#include "chassis/roster.h"

/* All connections of an env share this. A zeroed one is ready. */
struct ch__credentials {
    struct grpc_tls_certificate_provider *provider; /* a thread that watches the files */
    struct grpc_tls_certificate_verifier *verifier;
    char *watched; /* the certificate's path, else the authorities' */
};
void ch__credentials_free(struct ch__credentials *credentials);
/* NULL: there are no certificates. */
struct grpc_channel_credentials *ch__credentials_client(struct ch__credentials *credentials);
/* The path of one of the files. False: there are no certificates. */
bool ch__credentials_path(const char *name, char path[PATH_MAX]);
/* The identity in this machine's certificate; CH_NOBODY: there are no certificates. */
struct base_status ch__credentials_own(struct ch_identity *own) BASE_MUST_CHECK;

/* The roster as it was last read. It stays when its file goes. */
struct ch__roster_file {
    char *path;
    struct stat seen; /* st_ino 0: no file has ever been read */
    bool unreadable;  /* There may be a file, but none has been read. So nobody is trusted. */
    struct base_arena arena, before_arena;
    struct ch_roster roster, before; /* before: until the last change */
};
/* Needs STRATA_CREDENTIALS. */
void ch__roster_file_open(struct ch__roster_file *file, const char *name);
/* Reads the file if it has changed, and then returns true. */
bool ch__roster_file_look(struct ch__roster_file *file);
void ch__roster_file_close(struct ch__roster_file *file);

#endif
