/* location.c: see location.h. */
#include "location.h"

#include "base/calendar.h"
#include "export_folder.h"

static const char scheme[] = "gs://";

static bool is_name(struct base_bytes name)
{
    bool dots = base_bytes_eq_str(name, ".") || base_bytes_eq_str(name, "..");
    for (size_t i = 0; i < name.len; i++)
        if (name.data[i] < ' ' || name.data[i] == 0x7f)
            return false;
    return name.len > 0 && !dots;
}

static struct base_bytes without_slash(struct base_bytes url)
{
    return url.len > 0 && url.data[url.len - 1] == '/' ? base_bytes(url.data, url.len - 1) : url;
}

struct base_status qry_location_of(const char *dir, struct base_bytes url, struct base_arena *arena,
                                   const char **path)
{
    struct base_bytes rest = without_slash(url);
    bool good = base_bytes_starts_with(rest, base_bytes_str(scheme));
    rest = good ? base_bytes(rest.data + strlen(scheme), rest.len - strlen(scheme)) : rest;
    for (size_t from = 0, i = 0; good && i <= rest.len; i++)
        if (i == rest.len || rest.data[i] == '/') {
            good = is_name(base_bytes(rest.data + from, i - from));
            from = i + 1;
        }
    if (!good)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "\"%s\" is not a URL of the form gs://BUCKET/PATH, which stands "
                                "for a directory below the server's --export-dir",
                                base_bytes_show(arena, url, 200));
    *path = base_arena_printf(arena, "%s/%.*s", dir, BASE_FMT(rest));
    return BASE_STATUS_OK;
}

const char *qry_location_name(int64_t now_us, struct base_arena *arena)
{
    const char *name = base_time_text(arena, "%FT%T", now_us / 1000000);
    return base_arena_printf(arena, "%s_%05d", name, (int)(now_us % 1000000 / 10));
}

struct base_status qry_location_new(const char *dir, struct base_bytes url, int64_t now_us,
                                    struct base_arena *arena, struct qry_location *location)
{
    BASE_TRY(qry_location_of(dir, url, arena, &location->folder));
    const char *base = base_bytes_cstr(arena, without_slash(url));
    if (!strchr(base + strlen(scheme), '/')) {
        base = base_arena_printf(arena, "%s/%s", base, qry_location_name(now_us, arena));
        BASE_TRY(qry_location_of(dir, base_bytes_str(base), arena, &location->folder));
    }
    location->name = strrchr(location->folder, '/') + 1;
    location->url = base_arena_printf(arena, "%s/%s" QRY_OVERALL_METADATA, base, location->name);
    return BASE_STATUS_OK;
}
