/* input.c: see input.h. */
#include "input.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "base/heap.h"
#include "chassis/fiber.h"
#include "data/csv.h"
#include "foreign.h"

#define UTF_8 "UTF-8"
#define SPOOL "a temporary file; TMPDIR names their directory"

enum { CHUNK = 16 << 10, POLL_MS = 100 };

/* One pass over a file, in which each chunk is read, unpacked, recoded, examined and spooled. */
struct pass {
    int from;
    FILE *to; /* NULL: the file serves as it is */
    const struct cli_input *input;
    z_stream zip; /* its input is what is left of `raw`, also if the file is not packed */
    bool packed, member_ended, ended;
    uint8_t raw[CHUNK];
    char bytes[CHUNK], text[CHUNK];
    /* The line under way. */
    uint64_t line;
    size_t length;
    struct cli_json_scan json;
    uint8_t last;
};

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

/* ---- bytes ---- */

static bool is_gzip(const z_stream *zip)
{
    return zip->avail_in >= 2 && zip->next_in[0] == 0x1f && zip->next_in[1] == 0x8b;
}

/* Reads until two bytes are at hand, which tell gzip, or the file ends. It polls, so that Ctrl-C
 * also ends the wait for a silent pipe. */
static CH_WAITS struct base_status raw_fill(struct pass *pass)
{
    z_stream *zip = &pass->zip;

    while (zip->avail_in < 2 && !pass->ended) {
        if (zip->avail_in)
            pass->raw[0] = *zip->next_in;
        zip->next_in = pass->raw;
        bool ready = poll(&(struct pollfd){ pass->from, POLLIN }, 1, POLL_MS) > 0;
        ssize_t len = ready ? read(pass->from, pass->raw + zip->avail_in, CHUNK - 1) : 0;

        if (len < 0)
            return base_status_errno(errno, "read");
        pass->ended = ready && len == 0;
        zip->avail_in += (unsigned)len;
        BASE_TRY(cli_import_pause());
    }
    return BASE_STATUS_OK;
}

/* Reads from the last gzip member to the end of the file. As in gzip, only zeros count as padding.
 * Anything else may be rows: a member with a damaged start, or a file that was joined unpacked. */
static CH_WAITS struct base_status padding_skip(struct pass *pass)
{
    z_stream *zip = &pass->zip;

    while (zip->avail_in > 0) {
        for (; zip->avail_in > 0; zip->avail_in--)
            if (*zip->next_in++ != 0)
                return BAD("its gzip data is followed by bytes that are damaged or not compressed; "
                           "if you have joined files, name them all or their directory instead");
        BASE_TRY(raw_fill(pass));
    }
    return BASE_STATUS_OK;
}

/* Fills `bytes` behind the *len that it has, or else reaches the end. A gzip file may have several
 * members. */
static CH_WAITS struct base_status bytes_fill(struct pass *pass, size_t *len)
{
    z_stream *zip = &pass->zip;

    while (*len < CHUNK) {
        BASE_TRY(raw_fill(pass));
        if (pass->member_ended && !is_gzip(zip))
            return padding_skip(pass);
        if (!pass->packed && zip->avail_in == 0)
            break;
        if (!pass->packed) {
            size_t count = MIN(zip->avail_in, CHUNK - *len);

            memcpy(pass->bytes + *len, zip->next_in, count);
            zip->next_in += count;
            zip->avail_in -= (unsigned)count;
            *len += count;
            continue;
        }
        if (pass->member_ended)
            inflateReset(zip);
        zip->next_out = (uint8_t *)pass->bytes + *len;
        zip->avail_out = (unsigned)(CHUNK - *len);
        int result = inflate(zip, Z_NO_FLUSH);

        if (result != Z_OK && result != Z_STREAM_END)
            return BAD("its gzip data is damaged or cut off");
        pass->member_ended = result == Z_STREAM_END;
        *len = CHUNK - zip->avail_out;
    }
    return BASE_STATUS_OK;
}

/* ---- text ---- */

static void line_follow(struct pass *pass, uint8_t c)
{
    pass->length++;
    if (c == '\n' || c == '\r') {
        pass->line += c == '\r' || pass->last != '\r';
        pass->length = 0;
        pass->json = (struct cli_json_scan){ .depth = pass->json.depth };
    } else if (!pass->input->table && cli_json_scan_step(&pass->json, c)) {
        pass->length = 0;
    }
    pass->last = c;
}

/* The readers have the exact limit. This one is a chunk more, for what is between JSON objects. */
static CH_WAITS struct base_status text_take(struct pass *pass, const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        line_follow(pass, (uint8_t)text[i]);
    if (pass->length > CLI_LINE_BYTES_MAX + CHUNK)
        return BAD("line %" PRIu64 ": %s longer than %d bytes", pass->line,
                   pass->json.depth ? "an object is" : "it is", CLI_LINE_BYTES_MAX);
    if (pass->to && fwrite(text, 1, len, pass->to) != len)
        return base_status_errno(errno, SPOOL);
    return cli_import_pause();
}

static struct base_status encoding_refuse(const struct pass *pass, const char *encoding)
{
    return BAD("line %" PRIu64 " is not in %s; %s", pass->line, encoding,
               pass->input->has_flag ? "name the file's encoding with --encoding, such as "
                                       "WINDOWS-1252 or UTF-16LE, or save the file as UTF-8"
                                     : "save the file as UTF-8");
}

/* `left`: the bytes that have been read already. */
static CH_WAITS struct base_status text_convert(struct pass *pass, size_t left, iconv_t codec,
                                                const char *encoding)
{
    for (;;) {
        char *at = pass->bytes, *end = pass->text;
        size_t room = CHUNK;
        bool done = left == 0; /* a codec may still hold a character then */

        iconv(codec, done ? NULL : &at, &left, &end, &room);
        BASE_TRY(text_take(pass, pass->text, CHUNK - room));
        if (done)
            return BASE_STATUS_OK;
        if (at == pass->bytes)
            return encoding_refuse(pass, encoding);
        memmove(pass->bytes, at, left);
        BASE_TRY(bytes_fill(pass, &left));
    }
}

static CH_WAITS struct base_status recode(struct pass *pass, size_t left, const char *encoding)
{
    iconv_t codec = iconv_open("UTF-8", encoding);

    if ((intptr_t)codec == -1)
        return BAD("the encoding %s is not known; iconv -l lists the names", encoding);
    struct base_status status = text_convert(pass, left, codec, encoding);

    iconv_close(codec);
    return status;
}

/* The encoding that a byte order mark names. NULL: the file has none. */
static const char *marked_encoding(struct base_bytes head)
{
    if (base_bytes_starts_with(head, BASE_BYTES_LIT("\xff\xfe\0\0")) ||
        base_bytes_starts_with(head, BASE_BYTES_LIT("\0\0\xfe\xff")))
        return "UTF-32";
    if (base_bytes_starts_with(head, BASE_BYTES_LIT("\xff\xfe")) ||
        base_bytes_starts_with(head, BASE_BYTES_LIT("\xfe\xff")))
        return "UTF-16";
    return base_bytes_starts_with(head, BASE_BYTES_LIT("\xef\xbb\xbf")) ? UTF_8 : NULL;
}

/* UTF-16 and UTF-32 without a mark may be valid as UTF-8, and would be stored with NUL bytes
 * between their letters. They have one beside their first line break, at the latest. Later lines
 * may have NUL bytes as UTF-8, because a CSV export writes those of a value. */
static bool first_line_has_nul(struct base_bytes head)
{
    size_t end = 0;

    while (end < head.len && head.data[end] != '\n' && head.data[end] != '\r')
        end++;
    return memchr(head.data, 0, MIN(end + 2, head.len));
}

/* ---- the pass ---- */

static CH_WAITS struct base_status pass_run(struct pass *pass, bool seekable)
{
    size_t len = 0;

    if (seekable && lseek(pass->from, 0, SEEK_SET) != 0)
        return base_status_errno(errno, "read");
    BASE_TRY(raw_fill(pass));
    pass->packed = is_gzip(&pass->zip);
    if (pass->packed && inflateInit2(&pass->zip, 16 + MAX_WBITS) != Z_OK) /* 16: gzip's framing */
        return base_status_make(BASE_RESOURCE_EXHAUSTED, "there is no memory to unpack it");
    BASE_TRY(bytes_fill(pass, &len));
    struct base_bytes head = base_bytes(pass->bytes, len);

    BASE_TRY(cli_foreign_check(head));
    const char *named = marked_encoding(head) ?: pass->input->encoding, *encoding = named ?: UTF_8;

    if (!named && first_line_has_nul(head))
        return encoding_refuse(pass, UTF_8 ", as it has a NUL byte");
    if (!seekable || pass->packed || strcmp(encoding, UTF_8) != 0)
        BASE_TRY(cli_spool_open(&pass->to));
    BASE_TRY(recode(pass, len, encoding));
    return pass->to ? cli_spool_rewind(pass->to) : BASE_STATUS_OK;
}

struct base_status cli_input_open(const struct cli_input *input, FILE **file)
{
    bool standard = strcmp(input->path, "-") == 0;
    struct stat about;

    // NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): fdopen refuses -1 with EBADF.
    *file = standard ? fdopen(dup(STDIN_FILENO), "r") : fopen(input->path, "re");
    if (!*file || fstat(fileno(*file), &about) != 0)
        return base_status_errno(errno, "open");
    struct pass *pass = base_calloc(1, sizeof(*pass));

    pass->from = fileno(*file);
    pass->input = input;
    pass->line = 1;
    struct base_status status = pass_run(pass, !standard && S_ISREG(about.st_mode));

    if (pass->packed)
        inflateEnd(&pass->zip);
    if (pass->to) { /* the temporary file takes the place of one that cannot be read as it is */
        fclose(*file);
        *file = pass->to;
    }
    free(pass);
    return status;
}
