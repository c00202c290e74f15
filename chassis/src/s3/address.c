/* address.c: the URLs of buckets, objects and STS. See s3_int.h. */
#include "base/hex.h"
#include "s3_int.h"

#define DIGITS "0123456789"

enum { LABEL_MIN = 3, LABEL_MAX = 63 };

bool ch__s3_is_region(const char *text)
{
    size_t len = strspn(text, CH__S3_ALNUM "-_");
    return len > 0 && len < CH__S3_NAME_MAX && !text[len];
}

static const char *amazon_address(const char *service, const char *region, struct base_arena *arena)
{
    return base_arena_printf(arena, "https://%s.%s.amazonaws.com%s", service, region,
                             strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
}

const char *ch__s3_sts_address(const char *region, struct base_arena *arena)
{
    return amazon_address("sts", region, arena);
}

/* Old buckets may have capitals and underscores, which a host's name cannot keep. */
static bool fits_host_name(const char *bucket)
{
    size_t len = strspn(bucket, "abcdefghijklmnopqrstuvwxyz" DIGITS "-.");
    return !bucket[len] && len >= LABEL_MIN && len <= LABEL_MAX && !strchr("-.", bucket[0]) &&
           !strchr("-.", bucket[len - 1]);
}

static bool is_ip_address(const char *host)
{
    return *host == '[' || strspn(host, DIGITS ".") == strcspn(host, ":/");
}

struct base_status ch__s3_bucket_address(const char *endpoint, const char *region,
                                         const char *bucket, const char *style,
                                         struct base_arena *arena, const char **address)
{
    /* Amazon's certificate covers only one label before its name, so a dot rules that out. */
    bool in_host = *style ? strcmp(style, "virtual") == 0
                          : !*endpoint && fits_host_name(bucket) && !strchr(bucket, '.');
    if (*style && !in_host && strcmp(style, "path") != 0)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "the addressing style is \"%s\"; it must be path, virtual or auto",
                                style);
    if (!*endpoint && !ch__s3_is_region(region))
        return base_status_make(BASE_INVALID_ARGUMENT, "\"%s\" is not a region; check AWS_REGION",
                                region);
    const char *url = *endpoint ? endpoint : amazon_address("s3", region, arena);
    const char *host = strstr(url, "://") ? strstr(url, "://") + 3 : url;
    int scheme_len = (int)(host - url);
    /* The signature takes the place of a user and password, and errors quote the address. */
    const char *at = memrchr(host, '@', strcspn(host, "/"));
    url = base_arena_printf(arena, "%.*s%s", scheme_len, url, at ? at + 1 : host);
    host = url + scheme_len;
    int len = (int)strlen(url);
    len -= len > scheme_len && url[len - 1] == '/';
    if (in_host && (!fits_host_name(bucket) || is_ip_address(host)))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s.%.*s is not a host name; set AWS_S3_ADDRESSING_STYLE=path",
                                bucket, (int)strcspn(host, "/"), host);
    *address = in_host ? base_arena_printf(arena, "%.*s%s.%.*s", scheme_len, url, bucket,
                                           len - scheme_len, host)
                       : base_arena_printf(arena, "%.*s/%s", len, url, bucket);
    return BASE_STATUS_OK;
}

const char *ch__s3_escaped(struct base_arena *arena, const char *text, const char *also_plain)
{
    struct base_buf out = { 0 };
    base_percent_put(&out, base_bytes_str(text), base_arena_printf(arena, ".-_~%s", also_plain));
    return base_buf_keep_str(arena, &out);
}
