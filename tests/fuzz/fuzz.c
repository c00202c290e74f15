/* fuzz.c: see fuzz.h. */
#include "fuzz.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "base/codec.h"
#include "driver.h"

enum { SLOW_MS = 2000, EMPTY_ONE_IN = 64, TRIES_MAX = 16, JUDGED_ROUNDS_MIN = 100 };

struct fuzz_driver fuzz_driver = { .text_max = 10 << 20 };
static uint64_t rng = 1;

void fuzz_seed(uint64_t seed, uint64_t round)
{
    fuzz_driver.round = round;
    fuzz_driver.inputs = 0;
    rng = (seed + 1) * 0x9e3779b97f4a7c15u ^ (round + 1) * 0xbf58476d1ce4e5b9u;
}

uint64_t fuzz_next(void)
{
    struct base_bytes choice;
    if (base_take_bytes(&fuzz_driver.choices, 2, &choice))
        return base_hash(choice.data, choice.len, 0);
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return rng * 0x2545f4914f6cdd1du;
}

size_t fuzz_below(size_t limit)
{
    return limit ? (size_t)(fuzz_next() >> 11) % limit : 0;
}

/* ---- damage ---- */

static void insert(struct base_buf *buf, size_t at, struct base_bytes what)
{
    struct base_buf tail = { 0 };
    if (at < buf->len)
        base_buf_put(&tail, buf->data + at, buf->len - at);
    buf->len = at;
    base_buf_put_bytes(buf, what);
    base_buf_put_bytes(buf, base_buf_bytes(&tail));
    base_buf_free(&tail);
}

static void damage_once(struct base_buf *buf)
{
    size_t at = fuzz_below(buf->len), len = 1 + fuzz_below(buf->len - at > 8 ? 8 : buf->len - at);
    uint64_t noise = fuzz_next();
    struct base_buf copy = { 0 };
    switch (fuzz_below(6)) {
    case 0: /* a bit */
        buf->data[at] ^= (uint8_t)(1u << fuzz_below(8));
        return;
    case 1: /* a byte, of the kind that lengths and tags are */
        buf->data[at] = (uint8_t)(fuzz_below(2) ? noise : 0xff);
        return;
    case 2: /* cut off */
        buf->len = at;
        return;
    case 3: /* leave out */
        if (len > buf->len - at)
            return;
        memmove(buf->data + at, buf->data + at + len, buf->len - at - len);
        buf->len -= len;
        return;
    case 4: /* twice */
        base_buf_put_bytes(&copy, base_buf_bytes(buf));
        base_buf_put_bytes(buf, base_buf_bytes(&copy));
        base_buf_free(&copy);
        return;
    default: /* put in */
        insert(buf, at, base_bytes(&noise, len < 8 ? len : 8));
    }
}

static void damage(struct base_buf *buf)
{
    if (fuzz_below(EMPTY_ONE_IN) == 0)
        base_buf_free(buf);
    for (size_t n = 1 + fuzz_below(4); n > 0 && buf->len > 0; n--)
        damage_once(buf);
}

static bool driver_replaces(struct base_buf *input)
{
    fuzz_driver.inputs++;
    return fuzz_driver.replaces && fuzz_driver.replaces(input);
}

bool fuzz_damage(struct base_buf *buf)
{
    if (driver_replaces(buf))
        return true;
    damage(buf);
    return false;
}

/* ---- texts ---- */

static size_t count(const char *const *list)
{
    size_t n = 0;
    while (list[n])
        n++;
    return n;
}

static void put_numbered(struct base_buf *out, const char *piece, size_t number)
{
    for (; *piece; piece++)
        if (*piece == '#')
            base_buf_printf(out, "%zu", number);
        else
            base_buf_put_u8(out, (uint8_t)*piece);
}

/* Between two words, or after a bracket. */
static size_t joint(const struct base_buf *buf)
{
    size_t at = fuzz_below(buf->len + 1);
    while (at > 0 && !strchr(" ,([{:\n", buf->data[at - 1]))
        at--;
    return at;
}

static void change_text(struct base_buf *out, const char *const *samples, const char *const *pieces)
{
    struct base_buf part = { 0 };
    const char *sample = samples[fuzz_below(count(samples))],
               *piece = pieces[fuzz_below(count(pieces))];
    size_t at = joint(out), repeat = 1;
    switch (fuzz_below(5)) {
    case 0: /* the rest of another sample */
        out->len = at;
        base_buf_put_str(out, sample + fuzz_below(strlen(sample)));
        break;
    case 1:
        damage(out);
        break;
    case 2: /* the same thing very often */
        repeat = (size_t)1 << fuzz_below(fuzz_below(8) ? 8 : 20);
        /* fallthrough */
    default:
        for (size_t i = 0; i < repeat && out->len + part.len < fuzz_driver.text_max; i++)
            put_numbered(&part, piece, i);
        insert(out, at, base_buf_bytes(&part));
    }
    base_buf_free(&part);
}

void fuzz_text(struct base_buf *out, const char *const *samples, const char *const *pieces)
{
    if (fuzz_below(EMPTY_ONE_IN) == 0)
        return;
    base_buf_put_str(out, samples[fuzz_below(count(samples))]);
    for (size_t n = fuzz_below(6); n > 0; n--)
        change_text(out, samples, pieces);
    driver_replaces(out);
}

/* ---- checks ---- */

static bool (*seen[TRIES_MAX])(struct base_bytes);
static bool has_accepted[TRIES_MAX];

bool fuzz_exact(struct base_bytes input, bool (*try)(struct base_bytes input))
{
    size_t i = 0;
    while (seen[i] && seen[i] != try)
        BASE_ASSERT(++i < TRIES_MAX);
    if (!seen[i]) {
        seen[i] = try;
        try(base_bytes(NULL, 0));
    }
    uint8_t *exact = input.len ? memcpy(malloc(input.len), input.data, input.len) : NULL;
    bool accepted = try(base_bytes(exact, input.len));
    has_accepted[i] |= accepted && input.len;
    free(exact);
    return accepted;
}

bool fuzz_try_text(const char *const *samples, const char *const *pieces,
                   bool (*try)(struct base_bytes input))
{
    struct base_buf text = { 0 };
    fuzz_text(&text, samples, pieces);
    bool accepted = fuzz_exact(base_buf_bytes(&text), try);
    base_buf_free(&text);
    return accepted;
}

bool fuzz_try_damaged(struct base_buf *buf, bool (*try)(struct base_bytes input))
{
    fuzz_damage(buf);
    bool accepted = fuzz_exact(base_buf_bytes(buf), try);
    base_buf_free(buf);
    return accepted;
}

void fuzz_check_within(struct base_bytes part, struct base_bytes input)
{
    uintptr_t offset = (uintptr_t)part.data - (uintptr_t)input.data;
    BASE_ASSERT(!part.len || (offset <= input.len && part.len <= input.len - offset));
}

const char *fuzz_file(struct base_bytes content)
{
    static char path[40];
    static int fd = -1;
    if (fd < 0)
        fd = memfd_create("fuzz", MFD_CLOEXEC);
    BASE_ASSERT(fd >= 0 && ftruncate(fd, 0) == 0);
    BASE_ASSERT(!content.len || pwrite(fd, content.data, content.len, 0) == (ssize_t)content.len);
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    return path;
}

void fuzz_check_arena(const struct base_arena *arena, size_t input)
{
    if (arena->bytes > (8u << 20) + 100 * input)
        fprintf(stderr, "%zu bytes of input took %zu\n", input, arena->bytes);
    BASE_ASSERT(arena->bytes <= (8u << 20) + 100 * input);
}

/* ---- rounds ---- */

static int64_t cpu_ms(void)
{
    return (int64_t)clock() * 1000 / CLOCKS_PER_SEC;
}

void fuzz_rounds(bool (*round)(void), uint64_t seed, uint64_t first, uint64_t rounds)
{
    uint64_t accepted = 0;
    for (uint64_t i = first; i < first + rounds; i++) {
        int64_t before = cpu_ms();
        fuzz_seed(seed, i);
        if (getenv("FUZZ_TRACE"))
            fprintf(stderr, "round %llu\n", (unsigned long long)i);
        accepted += round();
        if (cpu_ms() - before > SLOW_MS)
            fprintf(stderr, "round %llu took %lld ms\n", (unsigned long long)i,
                    (long long)(cpu_ms() - before));
    }
    printf("seed %llu: %llu rounds, %llu accepted\n", (unsigned long long)seed,
           (unsigned long long)rounds, (unsigned long long)accepted);
    bool vacuous = accepted == 0;
    for (size_t i = 0; i < TRIES_MAX && seen[i]; i++)
        vacuous |= !has_accepted[i];
    if (vacuous && rounds >= JUDGED_ROUNDS_MIN) {
        fprintf(stderr, "FAILED: a parser has accepted no input, so most of it was not tested\n");
        exit(1);
    }
}
