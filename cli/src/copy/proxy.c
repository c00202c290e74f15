/* proxy.c: see proxy.h. */
#include "proxy.h"

#include <curl/curl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chassis/net.h"

static const char *variable(const char *small, const char *capital)
{
    const char *value = getenv(small);

    if (!value || !*value)
        value = getenv(capital);
    return value ? value : "";
}

/* "": the URL has no such part. */
static const char *part_of(CURLU *url, CURLUPart part, unsigned flags, struct base_arena *arena)
{
    char *text = NULL;
    const char *kept = curl_url_get(url, part, &text, flags) ? "" : base_arena_strdup(arena, text);

    curl_free(text);
    return kept;
}

static const char *address_of(CURLU *url, struct base_arena *arena)
{
    return base_arena_printf(arena, "%s:%s", part_of(url, CURLUPART_HOST, 0, arena),
                             part_of(url, CURLUPART_PORT, CURLU_DEFAULT_PORT, arena));
}

static bool is_in_domain(const char *name, size_t len, const char *domain)
{
    size_t tail = strlen(domain);

    return tail > 0 && tail <= len && strncasecmp(name + len - tail, domain, tail) == 0 &&
           (tail == len || name[len - tail - 1] == '.');
}

/* An entry of no_proxy is "*", or a host or domain with or without a port. */
static bool is_excluded(const char *address, struct base_arena *arena)
{
    char *rest = base_arena_strdup(arena, variable("no_proxy", "NO_PROXY"));
    size_t host_len = (size_t)(strrchr(address, ':') - address);

    while (rest) {
        const char *entry = strsep(&rest, ", "), *domain = entry + strspn(entry, "*.");

        if (strcmp(entry, "*") == 0 || is_in_domain(address, host_len, domain) ||
            is_in_domain(address, strlen(address), domain))
            return true;
    }
    return false;
}

static const char *authorization_of(CURLU *url, struct base_arena *arena)
{
    const char *pair =
        base_arena_printf(arena, "%s:%s", part_of(url, CURLUPART_USER, CURLU_URLDECODE, arena),
                          part_of(url, CURLUPART_PASSWORD, CURLU_URLDECODE, arena));
    unsigned char *base64 = BASE_NEW_ARRAY(arena, unsigned char, 2 * strlen(pair) + 4);

    EVP_EncodeBlock(base64, (const unsigned char *)pair, (int)strlen(pair));
    return strcmp(pair, ":") == 0 ? NULL : base_arena_printf(arena, "Basic %s", base64);
}

const struct copy_proxy *copy_proxy_for(const char *address, struct base_arena *arena)
{
    const char *text = variable("https_proxy", "HTTPS_PROXY");
    struct copy_proxy *proxy = NULL;

    if (!*text || ch_net_names_loopback(address) || is_excluded(address, arena))
        return NULL;
    CURLU *url = curl_url();

    if (!strstr(text, "://"))
        text = base_arena_printf(arena, "http://%s", text);
    if (!curl_url_set(url, CURLUPART_URL, text, 0) &&
        strcmp(part_of(url, CURLUPART_SCHEME, 0, arena), "http") == 0) {
        proxy = BASE_NEW(arena, struct copy_proxy);
        proxy->url = part_of(url, CURLUPART_URL, CURLU_DEFAULT_PORT, arena);
        proxy->tunnel = (struct ch_proxy){ address_of(url, arena), authorization_of(url, arena) };
    } else {
        fprintf(stderr, "note: https_proxy is not http://HOST:PORT, so %s is dialled directly\n",
                address);
    }
    curl_url_cleanup(url);
    return proxy;
}

const struct copy_proxy *copy_proxy_for_url(const char *url, struct base_arena *arena)
{
    CURLU *parsed = curl_url();
    bool https = !curl_url_set(parsed, CURLUPART_URL, url, 0) &&
                 strcmp(part_of(parsed, CURLUPART_SCHEME, 0, arena), "https") == 0;
    const char *address = address_of(parsed, arena);

    curl_url_cleanup(parsed);
    return https ? copy_proxy_for(address, arena) : NULL;
}
