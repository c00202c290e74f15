/* package.c: the programs of one version, with their stamps and checksums (see versions.h). */
#include <ctype.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "chassis/version.h"
#include "clustermgr/versions.h"
#include "pb.h"

enum { PIECE_BYTES = 1 << 20, LIST_BYTES_MAX = 8 << 10 };

static bool made_of(struct base_bytes text, const char *signs)
{
    for (size_t i = 0; i < text.len; i++)
        if (!isalnum(text.data[i]) && !memchr(signs, text.data[i], strlen(signs)))
            return false;
    return text.len > 0 && text.len <= CLU_VERSION_MAX;
}

struct base_status clu_version_check(struct base_bytes version)
{
    if (made_of(version, ".+~-") && isdigit(version.data[0]))
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_INVALID_ARGUMENT,
        "a version begins with a digit, and has up to %d letters, digits and \".+~-\"",
        CLU_VERSION_MAX);
}

struct base_status clu_program_check(struct base_bytes name)
{
    if (made_of(name, "_-"))
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "a program's name has 1 to %d letters, digits and \"_-\"",
                            CLU_VERSION_MAX);
}

/* The mark is also in code that looks for it, so the first one may not be the stamp. */
static const char *stamp_find(struct base_bytes program, struct base_arena *arena, uint32_t *level)
{
    const uint8_t *at = program.data, *end = at + program.len;

    while (at && (at = memmem(at, (size_t)(end - at), CH_STAMP_MARK, strlen(CH_STAMP_MARK)))) {
        char text[2 * CLU_VERSION_MAX], version[sizeof(text)];

        at += strlen(CH_STAMP_MARK);
        snprintf(text, sizeof(text), "%.*s", (int)(end - at), (const char *)at);
        if (sscanf(text, "%6u %127s", level, version) == 2 &&
            base_status_drop(clu_version_check(base_bytes_str(version))) == BASE_OK)
            return base_arena_strdup(arena, version);
    }
    return NULL;
}

static const char *path_of(const struct clu_package *package, struct base_bytes name)
{
    return base_arena_printf(package->arena, "%s/%.*s", package->folder, BASE_FMT(name));
}

static struct base_status program_take(struct clu_package *package, struct base_bytes name,
                                       struct base_bytes bytes)
{
    CLU_PB(Program) *program = CLU_NEW(package->arena, Program, program);
    uint8_t *sum = base_arena_alloc(package->arena, SHA256_DIGEST_LENGTH);
    uint32_t level = 0;
    const char *version = stamp_find(bytes, package->arena, &level);

    if (!version)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s is no program of Strata 0.2.0 or later",
                                path_of(package, name));
    if (package->version && strcmp(version, package->version) != 0)
        return base_status_make(BASE_FAILED_PRECONDITION, "%s is of version %s, not %s",
                                path_of(package, name), version, package->version);
    package->version = version;
    package->level = level;
    program->name = ch_data_of(base_bytes_dup(package->arena, name));
    program->sha256 =
        (ProtobufCBinaryData){ SHA256_DIGEST_LENGTH, SHA256(bytes.data, bytes.len, sum) };
    package->programs[package->count++] = program;
    return BASE_STATUS_OK;
}

struct base_status clu_package_add(struct clu_package *package, struct base_bytes name)
{
    struct base_buf bytes = { 0 };

    BASE_TRY(clu_program_check(name));
    for (size_t i = 0; i < package->count; i++)
        if (base_bytes_eq(ch_bytes_of(package->programs[i]->name), name))
            return BASE_STATUS_OK;
    if (package->count == CLU_PROGRAMS_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "a version has at most %d programs",
                                CLU_PROGRAMS_MAX);
    struct base_status status =
        ch_file_read_all(package->env, path_of(package, name), CLU_PROGRAM_BYTES_MAX, &bytes);
    if (!base_failed(status))
        status = program_take(package, name, base_buf_bytes(&bytes));
    base_buf_free(&bytes);
    return status;
}

struct base_status clu_package_read(struct clu_package *package)
{
    struct base_buf list = { 0 };

    BASE_TRY(clu_package_add(package, BASE_BYTES_LIT("strata")));
    struct base_status status = ch_file_read_all(
        package->env, path_of(package, BASE_BYTES_LIT("programs.txt")), LIST_BYTES_MAX, &list);
    base_buf_put_u8(&list, 0);
    for (char *rest = (char *)list.data; !base_failed(status) && rest && *rest;)
        status = clu_package_add(package, base_bytes_str(strsep(&rest, "\n")));
    base_buf_free(&list);
    return status;
}

static CH_WAITS struct base_status program_send(const struct clu_package *package,
                                                ProtobufCBinaryData name,
                                                struct clu_package_sink sink)
{
    CLU_PB(PutProgramRequest) piece = STRATA__CLUSTERMGR__V1__PUT_PROGRAM_REQUEST__INIT;
    struct base_buf room = { 0 };
    struct ch_file *file;
    struct base_status status;

    BASE_TRY(ch_file_open(package->env, path_of(package, ch_bytes_of(name)), CH_FILE_READ, &file));
    piece.version = ch_data_str(package->version);
    piece.name = name;
    piece.data.data = base_buf_extend(&room, PIECE_BYTES);
    do {
        status = ch_file_read(file, piece.offset, room.data, PIECE_BYTES, &piece.data.len);
        if (!base_failed(status))
            status = sink.put(sink.self, &piece);
        piece.offset += piece.data.len;
    } while (!base_failed(status) && piece.data.len == PIECE_BYTES);
    ch_file_close(file);
    base_buf_free(&room);
    return status;
}

struct base_status clu_package_send(const struct clu_package *package, struct clu_package_sink sink)
{
    for (size_t i = 0; i < package->count; i++)
        BASE_TRY(program_send(package, package->programs[i]->name, sink));
    return BASE_STATUS_OK;
}

CLU_PB(InstallVersionRequest) * clu_package_manifest(struct clu_package *package)
{
    CLU_PB(InstallVersionRequest) *manifest =
        CLU_NEW(package->arena, InstallVersionRequest, install_version_request);

    manifest->version = ch_data_str(package->version);
    manifest->programs = package->programs;
    manifest->n_programs = package->count;
    return manifest;
}
