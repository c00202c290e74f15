/* authority.c: strata authority makes the certificates by which the machines of a cell, and its
 * administrators, know each other (docs/adr/0011).
 *
 *     AUTHORITY/  authority.pem, authority.key    signs; belongs on the clustermasters' machines
 *                 cell.pem                        whose certificates count
 *     OUT/        cell.pem, own.pem, own.key      what STRATA_CREDENTIALS names */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "chassis/certificate.h"
#include "cli.h"

enum { DAY_S = 86400, DAYS = 365, DAYS_MAX = 3650, PEM_MAX = 1 << 16 };

static struct base_status folder_make(const char *folder)
{
    umask(077);
    return mkdir(folder, 0700) == 0 || errno == EEXIST ? BASE_STATUS_OK
                                                       : base_status_errno(errno, folder);
}

/* Files are private, and never half written under their names. */
struct base_status cli_credentials_write(const char *folder, const char *name,
                                         struct base_bytes data)
{
    char path[4096], fresh[4100];
    FILE *out;
    bool good;

    BASE_TRY(folder_make(folder));
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    snprintf(fresh, sizeof(fresh), "%s.new", path);
    out = fopen(fresh, "we");
    if (!out)
        return base_status_errno(errno, fresh);
    good = fwrite(data.data, 1, data.len, out) == data.len && fflush(out) == 0 &&
           fsync(fileno(out)) == 0;
    good = fclose(out) == 0 && good && rename(fresh, path) == 0;
    return good ? BASE_STATUS_OK : base_status_errno(errno, path);
}

static struct base_status file_read(const char *folder, const char *name, struct base_buf *data)
{
    char path[4096], bytes[PEM_MAX];
    FILE *in;

    snprintf(path, sizeof(path), "%s/%s", folder, name);
    in = fopen(path, "re");
    if (!in)
        return base_status_errno(errno, path);
    base_buf_put(data, bytes, fread(bytes, 1, sizeof(bytes), in));
    fclose(in);
    return BASE_STATUS_OK;
}

struct base_status cli_authority_make(const char *folder, const char *cell)
{
    struct ch_credential authority;
    struct base_status status;
    char path[4096];

    BASE_TRY(folder_make(folder));
    snprintf(path, sizeof(path), "%s/authority.key", folder);
    if (access(path, F_OK) == 0)
        return base_status_make(BASE_ALREADY_EXISTS, "%s is there already", path);
    BASE_TRY(ch_authority_make(cell, time(NULL), &authority));
    status = cli_credentials_write(folder, "authority.pem", base_buf_bytes(&authority.certificate));
    if (!base_failed(status))
        status = cli_credentials_write(folder, "cell.pem", base_buf_bytes(&authority.certificate));
    if (!base_failed(status))
        status = cli_credentials_write(folder, "authority.key", base_buf_bytes(&authority.key));
    ch_credential_free(&authority);
    return status;
}

struct base_status cli_authority_issue(const char *folder, enum ch_identity_kind kind,
                                       const char *name, const char *hosts, int days,
                                       const char *out)
{
    struct ch_identity identity = { .kind = kind };
    struct ch_credential authority = { 0 };
    struct base_buf cell = { 0 }, key = { 0 }, request = { 0 }, certificate = { 0 };
    struct base_status status = folder_make(out);

    if (!base_failed(status))
        status = file_read(folder, "authority.pem", &authority.certificate);
    if (!base_failed(status))
        status = file_read(folder, "authority.key", &authority.key);
    if (!base_failed(status))
        status = file_read(folder, "cell.pem", &cell);
    if (!base_failed(status))
        status = ch_authority_cell(base_buf_bytes(&authority.certificate), identity.cell);
    snprintf(identity.name, sizeof(identity.name), "%s", name);
    if (!base_failed(status)) {
        ch_request_make(&key, &request);
        status = ch_authority_sign(&authority, base_buf_bytes(&request), &identity, hosts,
                                   time(NULL), (int64_t)(days ? days : DAYS) * DAY_S, &certificate);
        base_buf_put_bytes(&certificate, base_buf_bytes(&authority.certificate));
    }
    if (!base_failed(status))
        status = cli_credentials_write(out, "cell.pem", base_buf_bytes(&cell));
    if (!base_failed(status))
        status = cli_credentials_write(out, "own.key", base_buf_bytes(&key));
    if (!base_failed(status))
        status = cli_credentials_write(out, "own.pem", base_buf_bytes(&certificate));
    ch_credential_free(&authority);
    ch_credential_free(&(struct ch_credential){ certificate, key });
    base_buf_free(&request);
    base_buf_free(&cell);
    return status;
}

int cli_authority(int argc, char **argv)
{
    static const char usage[] = "authority new FOLDER CELL | issue FOLDER machine|admin NAME OUT "
                                "[--hosts A,B] [--days N]";
    const char *hosts = cli_take_flag(&argc, argv, "--hosts"), *verb = argc > 1 ? argv[1] : "";
    struct base_status status;
    int days = 0;

    if (!cli_take_number(&argc, argv, "--days", 1, DAYS_MAX, &days))
        return CLI_USAGE;
    if (strcmp(verb, "new") == 0 && argc == 4)
        status = cli_authority_make(argv[2], argv[3]);
    else if (strcmp(verb, "issue") == 0 && argc == 6 &&
             (strcmp(argv[3], "machine") == 0 || strcmp(argv[3], "admin") == 0))
        status = cli_authority_issue(argv[2], *argv[3] == 'm' ? CH_MACHINE : CH_ADMIN, argv[4],
                                     hosts ? hosts : "", days, argv[5]);
    else
        return cli_usage(usage);
    if (!base_failed(status))
        return CLI_OK;
    fprintf(stderr, "strata: %s\n", base_status_text(&status));
    base_status_free(&status);
    return CLI_FAILED;
}
