/* state.c: the sets of a copy, and the file in the current directory that lets it resume.
 *
 * The file has its magic, the identity, `complete`, source_id, the progress, digested_us, the parts
 * of the schema, the sets, and a CRC-32C of all that. A set has its namespace, its name, since_us,
 * `families`, stream_token, its digest, `diverged` and then perhaps source_digest, and its ranges,
 * each with both bounds and `done`. During the first pass, the digest is next_digest. Hashes have 8
 * bytes, other numbers are varints, and strings and lists have their length in front.
 * The file may lag behind the target, but it never runs ahead.
 *
 * Format 2, of release 1.5.0, lacks digested_us, the parts, `diverged` and the digests. Format 1
 * also lacks source_id, `families` and stream_token. */
#include <stdlib.h>

#include "base/codec.h"
#include "copy.h"

/* The format's number and a newline follow it. */
#define MAGIC "strata copy "

enum { FORMAT = 3, STATE_BYTES_MAX = INT32_MAX };

struct base_status copy_set_get(struct copy *copy, struct base_bytes space, struct base_bytes name,
                                struct copy_set **out)
{
    struct base_arena *arena = &copy->cli->arena;
    struct base_buf id = { 0 };
    struct copy_set *set;

    base_buf_put_lenbytes(&id, space);
    base_buf_put_bytes(&id, name);
    HASH_FIND(hh, copy->sets, id.data, id.len, set);
    if (!set && HASH_COUNT(copy->sets) < COPY_SETS_MAX) {
        const void *kept = base_arena_memdup(arena, id.data, id.len);

        set = BASE_NEW(arena, struct copy_set);
        set->space = base_bytes_dup(arena, space);
        set->name = base_bytes_dup(arena, name);
        set->label = cli_one_line(arena, name);
        if (base_bytes_eq_str(space, COPY_POOL))
            set->label = base_arena_printf(arena, "%s%sthe small namespaces", set->label,
                                           name.len ? " in " : "");
        else if (space.len)
            set->label = base_arena_printf(arena, "%s in the namespace %s", set->label,
                                           cli_one_line(arena, space));
        HASH_ADD_KEYPTR(hh, copy->sets, kept, id.len, set);
    }
    base_buf_free(&id);
    *out = set;
    if (!set)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "there are more than %d kinds or tables; copy them in parts",
                                COPY_SETS_MAX);
    return BASE_STATUS_OK;
}

void copy_set_clear(struct copy_set *set)
{
    for (size_t i = 0; i < set->range_count; i++) {
        base_buf_free(&set->ranges[i].after);
        base_buf_free(&set->ranges[i].last);
    }
    free(set->ranges);
    set->ranges = NULL;
    set->range_count = 0;
}

static struct copy_range *range_add(struct copy_set *set, struct base_bytes after,
                                    struct base_bytes last)
{
    set->ranges = base_realloc(set->ranges, (set->range_count + 1) * sizeof(*set->ranges));
    struct copy_range *range = &set->ranges[set->range_count++];

    *range = (struct copy_range){ set };
    base_buf_set(&range->after, after);
    base_buf_set(&range->last, last);
    return range;
}

void copy_set_cut(struct copy_set *set, const struct base_bytes *keys, size_t count)
{
    copy_set_clear(set);
    for (size_t i = 0; i <= count; i++)
        range_add(set, i ? keys[i - 1] : BASE_BYTES_EMPTY, i < count ? keys[i] : BASE_BYTES_EMPTY);
}

struct base_buf copy_range_start(const struct copy_range *range)
{
    return range == range->set->ranges ? (struct base_buf){ 0 } : range[-1].last;
}

void copy_state_reset(struct copy *copy)
{
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        copy_set_clear(set);
        set->since_us = 0;
        base_buf_free(&set->families);
        base_buf_free(&set->stream_token);
        copy_digest_reset(&set->digest, 0);
        copy_digest_reset(&set->source_digest, 0);
        copy_digest_reset(&set->next_digest, 0);
        copy_digest_reset(&set->found, 0);
        set->diverged = false;
    }
    HASH_CLEAR(hh, copy->parts);
    base_buf_free(&copy->source_id);
    copy->complete = false;
    copy->progress = 0;
}

static const char *path_of(struct copy *copy, struct base_arena *arena, const char *part)
{
    return base_arena_printf(arena, "strata-copy-%s%s-%08x.state", copy->api->name, part,
                             base_crc32c(0, copy->identity, strlen(copy->identity)));
}

static CH_WAITS struct base_status file_write(struct copy *copy, const char *path,
                                              struct base_bytes bytes)
{
    return base_status_wrap(ch_file_write_all(copy->cli->env, path, bytes),
                            "the progress cannot be saved in the current directory");
}

struct base_status copy_state_check(struct copy *copy)
{
    const char *path = path_of(copy, &copy->pass, "-check");

    BASE_TRY(file_write(copy, path, BASE_BYTES_LIT(MAGIC)));
    return base_status_unless(ch_file_remove(copy->cli->env, path), BASE_NOT_FOUND);
}

static void set_put(const struct copy *copy, const struct copy_set *set, struct base_buf *out)
{
    size_t count = copy->complete ? 0 : set->range_count;

    base_buf_put_lenbytes(out, set->space);
    base_buf_put_lenbytes(out, set->name);
    base_buf_put_varint(out, (uint64_t)set->since_us);
    base_buf_put_lenbytes(out, base_buf_bytes(&set->families));
    base_buf_put_lenbytes(out, base_buf_bytes(&set->stream_token));
    copy_digest_put(out, copy->complete ? &set->digest : &set->next_digest);
    base_buf_put_u8(out, set->diverged);
    if (set->diverged)
        copy_digest_put(out, &set->source_digest);
    base_buf_put_varint(out, count);
    for (size_t i = 0; i < count; i++) {
        base_buf_put_lenbytes(out, base_buf_bytes(&set->ranges[i].after));
        base_buf_put_lenbytes(out, base_buf_bytes(&set->ranges[i].last));
        base_buf_put_u8(out, set->ranges[i].done);
    }
}

static CH_WAITS struct base_status state_write(struct copy *copy, const char *path)
{
    struct base_buf out = { 0 };

    base_buf_printf(&out, MAGIC "%d\n", FORMAT);
    base_buf_put_lenbytes(&out, base_bytes_str(copy->identity));
    base_buf_put_u8(&out, copy->complete);
    base_buf_put_lenbytes(&out, base_buf_bytes(&copy->source_id));
    base_buf_put_varint(&out, copy->progress);
    base_buf_put_varint(&out, (uint64_t)copy->digested_us);
    base_buf_put_varint(&out, HASH_COUNT(copy->parts));
    for (const struct copy_part *part = copy->parts; part; part = part->hh.next) {
        base_buf_put_le64(&out, part->name);
        base_buf_put_le64(&out, part->definition);
    }
    for (const struct copy_set *set = copy->sets; set; set = set->hh.next)
        set_put(copy, set, &out);
    base_buf_put_le32(&out, base_crc32c(0, out.data, out.len));
    struct base_status status = file_write(copy, path, base_buf_bytes(&out));

    base_buf_free(&out);
    return status;
}

struct base_status copy_state_save(struct copy *copy)
{
    return state_write(copy, copy->state_path);
}

/* Two commands that write the same path would share its temporary file. */
struct base_status copy_state_replace(struct copy *copy)
{
    const char *path = path_of(copy, &copy->pass, "-verify");

    BASE_TRY(state_write(copy, path));
    return ch_file_rename(copy->cli->env, path, copy->state_path);
}

static bool buf_take(struct base_bytes *in, struct base_buf *out)
{
    struct base_bytes bytes;

    if (!base_take_lenbytes(in, &bytes))
        return false;
    base_buf_set(out, bytes);
    return true;
}

static bool digests_take(struct base_bytes *in, struct copy_set *set)
{
    uint8_t diverged;

    if (!copy_digest_take(in, &set->digest) || !base_take_u8(in, &diverged))
        return false;
    set->diverged = diverged;
    return !diverged || copy_digest_take(in, &set->source_digest);
}

static bool parts_take(struct copy *copy, struct base_bytes *in)
{
    uint64_t count, name, definition;

    if (!base_take_varint(in, &count))
        return false;
    for (; count > 0; count--) {
        if (!base_take_le64(in, &name) || !base_take_le64(in, &definition))
            return false;
        copy_part_get(copy, name, definition);
    }
    return true;
}

static bool set_take(struct copy *copy, int format, struct base_bytes *in)
{
    struct base_bytes space, name, after, last;
    struct copy_set *set;
    uint64_t since_us, count;
    uint8_t done;

    if (!base_take_lenbytes(in, &space) || !base_take_lenbytes(in, &name) ||
        !base_take_varint(in, &since_us) ||
        base_status_drop(copy_set_get(copy, space, name, &set)) != BASE_OK ||
        (format >= 2 && (!buf_take(in, &set->families) || !buf_take(in, &set->stream_token))) ||
        (format >= 3 && !digests_take(in, set)) || !base_take_varint(in, &count))
        return false;
    set->since_us = (int64_t)since_us;
    set->digest.unknown |= format < 3;
    for (; count > 0; count--) {
        if (!base_take_lenbytes(in, &after) || !base_take_lenbytes(in, &last) ||
            !base_take_u8(in, &done))
            return false;
        range_add(set, after, last)->done = done;
    }
    return true;
}

static bool state_take(struct copy *copy, struct base_bytes in)
{
    struct base_bytes magic, identity;
    uint64_t digested_us = 0;
    uint8_t digit, newline, complete;

    if (in.len < 4 || base_crc32c(0, in.data, in.len - 4) != base_get_le32(in.data + in.len - 4))
        return false;
    in.len -= 4;
    if (!base_take_bytes(&in, strlen(MAGIC), &magic) || !base_bytes_eq_str(magic, MAGIC) ||
        !base_take_u8(&in, &digit) || !base_take_u8(&in, &newline) || newline != '\n')
        return false;
    int format = digit - '0';

    if (format < 1 || format > FORMAT || !base_take_lenbytes(&in, &identity) ||
        !base_bytes_eq_str(identity, copy->identity) || !base_take_u8(&in, &complete) ||
        (format >= 2 && !buf_take(&in, &copy->source_id)) ||
        !base_take_varint(&in, &copy->progress) ||
        (format >= 3 && (!base_take_varint(&in, &digested_us) || !parts_take(copy, &in))))
        return false;
    copy->digested_us = (int64_t)digested_us;
    copy->complete = complete;
    while (in.len)
        if (!set_take(copy, format, &in))
            return false;
    return true;
}

struct base_status copy_state_load(struct copy *copy, bool *found)
{
    struct base_buf file = { 0 };

    copy->state_path = path_of(copy, &copy->cli->arena, "");
    struct base_status status =
        ch_file_read_all(copy->cli->env, copy->state_path, STATE_BYTES_MAX, &file);

    *found = !base_failed(status);
    if (*found && !state_take(copy, base_buf_bytes(&file)))
        status = base_status_make(BASE_DATA_LOSS,
                                  "%s is damaged; delete it, and copy again with --overwrite",
                                  copy->state_path);
    base_buf_free(&file);
    return base_status_unless(status, BASE_NOT_FOUND);
}
