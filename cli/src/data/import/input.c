/* input.c: see input.h. */
#include "input.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "base/codec.h"
#include "chassis/fiber.h"

#define SPOOL "a temporary file; TMPDIR names their directory"
#define WESTERN "WINDOWS-1252"

enum {
    CHUNK = 16 << 10,
    POLL_MS = 100,
    WESTERN_RUN_MAX = 3 /* Western words have no more letters beyond ASCII in a row */
};

enum filter { COPY, GUNZIP, RECODE };

struct base_status cli_import_pause(void)
{
    ch_yield_if_long();
    return ch_cancelled() ? base_status_make(BASE_CANCELLED, "interrupted") : BASE_STATUS_OK;
}

struct base_status cli_spool_open(FILE **file)
{
    const char *named = getenv("TMPDIR");
    const char *dir = named && *named ? named : access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp";
    char *path = base_printf("%s/strata-import-XXXXXX", dir);
    int fd = mkostemp(path, O_CLOEXEC);

    *file = fd < 0 ? NULL : fdopen(fd, "w+");
    struct base_status status = *file ? BASE_STATUS_OK : base_status_errno(errno, SPOOL);

    if (fd >= 0)
        unlink(path);
    free(path);
    return status;
}

struct base_status cli_spool_rewind(FILE *file)
{
    return fseek(file, 0, SEEK_SET) == 0 && !ferror(file) ? BASE_STATUS_OK
                                                          : base_status_errno(errno, SPOOL);
}

static CH_WAITS struct base_status chunk_write(FILE *to, const char *data, size_t len)
{
    return fwrite(data, 1, len, to) == len ? cli_import_pause() : base_status_errno(errno, SPOOL);
}

/* It polls, so that Ctrl-C also ends the wait for a silent pipe. */
static CH_WAITS struct base_status pipe_copy(FILE *from, FILE *to)
{
    char chunk[CHUNK];

    for (;;) {
        bool ready = poll(&(struct pollfd){ fileno(from), POLLIN }, 1, POLL_MS) > 0;
        ssize_t len = ready ? read(fileno(from), chunk, sizeof(chunk)) : 0;

        if (len < 0)
            return base_status_errno(errno, "read");
        if (ready && len == 0)
            return BASE_STATUS_OK;
        BASE_TRY(chunk_write(to, chunk, (size_t)len));
    }
}

static CH_WAITS struct base_status gunzip(FILE *from, FILE *to)
{
    gzFile packed = lseek(fileno(from), 0, SEEK_SET) == 0 ? gzdopen(dup(fileno(from)), "r") : NULL;
    struct base_status status = BASE_STATUS_OK;
    char chunk[CHUNK];
    int len = 0;

    if (!packed)
        return base_status_errno(errno, "read");
    while (!base_failed(status) && (len = gzread(packed, chunk, sizeof(chunk))) > 0)
        status = chunk_write(to, chunk, (size_t)len);
    if ((gzclose(packed) != Z_OK || len < 0) && !base_failed(status))
        return BAD("its gzip data is damaged or cut off");
    return status;
}

static CH_WAITS struct base_status text_convert(iconv_t codec, FILE *from, FILE *to, uint64_t *line)
{
    char in[CHUNK], out[CHUNK];

    for (size_t left = 0;;) {
        left += fread(in + left, 1, sizeof(in) - left, from);
        char *at = in, *end = out;
        size_t room = sizeof(out);
        bool done = left == 0; /* a codec may still hold a character then */

        iconv(codec, done ? NULL : &at, &left, &end, &room);
        for (const char *c = out; c < end; c++)
            *line += *c == '\n';
        BASE_TRY(chunk_write(to, out, (size_t)(end - out)));
        if (ferror(from))
            return base_status_errno(errno, "read");
        if (done)
            return BASE_STATUS_OK;
        if (at == in)
            return BAD("--encoding names another encoding");
        memmove(in, at, left);
    }
}

static CH_WAITS struct base_status recode(FILE *from, FILE *to, const char *encoding)
{
    iconv_t codec = iconv_open("UTF-8", encoding);
    uint64_t line = 1;

    if ((intptr_t)codec == -1)
        return BAD("the encoding %s is not known; iconv -l lists the names", encoding);
    rewind(from);
    struct base_status status = text_convert(codec, from, to, &line);

    iconv_close(codec);
    return status.code == BASE_INVALID_ARGUMENT
               ? base_status_wrap(status, "line %" PRIu64 " is not in %s", line, encoding)
               : status;
}

/* Replaces *file by a temporary file with what the filter makes of it. */
static CH_WAITS struct base_status spool(FILE **file, enum filter filter, const char *encoding)
{
    FILE *to;

    BASE_TRY(cli_spool_open(&to));
    struct base_status status = filter == COPY     ? pipe_copy(*file, to)
                                : filter == GUNZIP ? gunzip(*file, to)
                                                   : recode(*file, to, encoding);

    fclose(*file);
    *file = to;
    return base_failed(status) ? status : cli_spool_rewind(to);
}

/* Whether the text beyond ASCII looks like Windows-1252, and none of it like UTF-8. Any other file
 * is read as UTF-8, so that its reader names the first line that is not. */
static CH_WAITS struct base_status western_check(FILE *file, bool *western)
{
    uint8_t run[WESTERN_RUN_MAX];
    size_t len = 0;

    rewind(file);
    for (uint64_t at = 0;; at++) {
        int c = getc_unlocked(file);

        if (c >= 0x80 ? len == WESTERN_RUN_MAX : len > 0 && base_is_utf8(base_bytes(run, len))) {
            *western = false;
            return BASE_STATUS_OK;
        }
        if (c == EOF)
            return BASE_STATUS_OK;
        if (c >= 0x80)
            run[len] = (uint8_t)c;
        len = c >= 0x80 ? len + 1 : 0;
        *western |= len > 0;
        if (at % CHUNK == 0)
            BASE_TRY(cli_import_pause());
    }
}

static bool begins_with(FILE *file, struct base_bytes mark)
{
    uint8_t head[4];

    return pread(fileno(file), head, mark.len, 0) == (ssize_t)mark.len &&
           memcmp(head, mark.data, mark.len) == 0;
}

/* By the byte order mark, or else by the zero byte of a first character in ASCII. */
static const char *wide_encoding(FILE *file)
{
    uint8_t head[2];

    if (begins_with(file, BASE_BYTES_LIT("\xff\xfe\0\0")) ||
        begins_with(file, BASE_BYTES_LIT("\0\0\xfe\xff")))
        return "UTF-32";
    if (begins_with(file, BASE_BYTES_LIT("\xff\xfe")) ||
        begins_with(file, BASE_BYTES_LIT("\xfe\xff")))
        return "UTF-16";
    if (pread(fileno(file), head, 2, 0) != 2 || !head[0] == !head[1])
        return NULL;
    return head[0] ? "UTF-16LE" : "UTF-16BE";
}

struct base_status cli_input_open(const char *path, const char *encoding, FILE **file,
                                  bool *guessed)
{
    bool standard = strcmp(path, "-") == 0;
    struct stat about;

    *guessed = false;
    *file = standard ? fdopen(dup(STDIN_FILENO), "r") : fopen(path, "re");
    if (!*file || fstat(fileno(*file), &about) != 0)
        return base_status_errno(errno, "open");
    if (standard || !S_ISREG(about.st_mode))
        BASE_TRY(spool(file, COPY, NULL));
    if (begins_with(*file, BASE_BYTES_LIT("\x1f\x8b")))
        BASE_TRY(spool(file, GUNZIP, NULL));
    if (begins_with(*file, BASE_BYTES_LIT("PK\3\4")) ||
        begins_with(*file, BASE_BYTES_LIT("\xd0\xcf\x11\xe0")))
        return BAD("it is a workbook or a ZIP archive; save or unpack the table as CSV");
    if (!encoding)
        encoding = wide_encoding(*file);
    if (!encoding)
        BASE_TRY(western_check(*file, guessed));
    return encoding || *guessed ? spool(file, RECODE, encoding ? encoding : WESTERN)
                                : BASE_STATUS_OK;
}
