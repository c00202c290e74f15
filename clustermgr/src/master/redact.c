/* redact.c: see redact.h. */
#include "redact.h"

#include <string.h>

#include "base/codec.h"

enum { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, FIELDS_MAX = 12 };

/* The messages belong to higher layers, so their fields go by number. */
static const struct secret {
    const char *name;
    uint64_t shown[FIELDS_MAX];
} secrets[] = {
    { "backups", { 1, 3, 4, 5, 6, 7, 8, 9, 10, 100 } }, /* strata.backup.v1.Schedule */
    { "exports", { 1 } },                               /* strata.queryapi.v1.ExportBucket */
};

/* strata.tablet.v1.DamagedRange, without its bounds, which may hold indexed values. */
static const struct secret damaged_range = { .name = "/tablet/damage/", .shown = { 1, 4, 5 } };

static bool is_shown(const struct secret *secret, uint64_t field)
{
    for (size_t i = 0; i < FIELDS_MAX; i++)
        if (secret->shown[i] == field)
            return field != 0;
    return false;
}

/* Takes one field. False: the rest is no protobuf that we write. */
static bool field_take(struct base_bytes *rest, uint64_t *tag)
{
    struct base_bytes bytes;
    uint64_t number;

    if (!base_take_varint(rest, tag))
        return false;
    if (*tag % 8 == WIRE_VARINT)
        return base_take_varint(rest, &number);
    if (*tag % 8 == WIRE_FIXED64)
        return base_take_le64(rest, &number);
    return *tag % 8 == WIRE_BYTES && base_take_lenbytes(rest, &bytes);
}

static struct base_bytes fields_shown(const struct secret *secret, struct base_bytes rest,
                                      struct base_arena *arena)
{
    struct base_buf out = { 0 };
    uint64_t tag;

    for (const uint8_t *begin = rest.data; field_take(&rest, &tag); begin = rest.data) {
        if (is_shown(secret, tag / 8)) {
            base_buf_put(&out, begin, (size_t)(rest.data - begin));
        } else if (tag % 8 == WIRE_BYTES) { /* the reader may know that there is one */
            base_buf_put_varint(&out, tag);
            base_buf_put_varint(&out, 0);
        }
    }
    return base_buf_keep(arena, &out);
}

/* The key may stand before or after the certificate. */
static struct base_bytes first_certificate(const char *pem, struct base_arena *arena)
{
    static const char last[] = "-----END CERTIFICATE-----";
    const char *begin = strstr(pem, "-----BEGIN CERTIFICATE-----");
    const char *end = begin ? strstr(begin, last) : NULL;
    const char *found =
        end ? base_arena_printf(arena, "%.*s%s\n", (int)(end - begin), begin, last) : "";

    return base_bytes_str(strstr(found, "PRIVATE KEY") ? "" : found);
}

static bool has_text(struct base_bytes value, const char *text)
{
    return value.len && memmem(value.data, value.len, text, strlen(text));
}

struct base_bytes clu__name_redact(const char *path, struct base_bytes value,
                                   struct base_arena *arena)
{
    static const char directory[] = "/settings/secrets/";
    const char *in_cell = path + 1 + strcspn(path + 1, "/");

    if (strncmp(in_cell, directory, strlen(directory)) == 0) {
        for (size_t i = 0; i < sizeof(secrets) / sizeof(secrets[0]); i++)
            if (strcmp(in_cell + strlen(directory), secrets[i].name) == 0)
                return fields_shown(&secrets[i], value, arena);
        return BASE_BYTES_EMPTY;
    }
    if (strncmp(in_cell, damaged_range.name, strlen(damaged_range.name)) == 0)
        return fields_shown(&damaged_range, value, arena);
    if (strcmp(in_cell, "/tablet/root") == 0) /* It has the bounds of other tablets. */
        return BASE_BYTES_EMPTY;
    if (strcmp(in_cell, "/settings/doors/certificate") == 0)
        return first_certificate(base_bytes_cstr(arena, value), arena);
    if (strcmp(in_cell, "/settings/prometheus") == 0 && has_text(value, "@"))
        return BASE_BYTES_EMPTY;
    return has_text(value, "PRIVATE KEY") ? BASE_BYTES_EMPTY : value;
}

void clu__job_redact(Strata__Clustermgr__V1__JobSpec *spec, struct base_arena *arena)
{
    for (size_t i = 0; i < spec->n_environment; i++) {
        const char *item = base_bytes_cstr(arena, ch_bytes_of(spec->environment[i]));

        spec->environment[i] =
            ch_data_str(base_arena_printf(arena, "%.*s=(secret)", (int)strcspn(item, "="), item));
    }
}
