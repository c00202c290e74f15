/* test_cli_proxy.c: which hosts a copy reaches through the proxy that the environment names. */
#include <stdlib.h>

#include "copy/proxy.h"
#include "test.h"

static const char GOOGLE[] = "datastore.googleapis.com:443";
static struct base_arena arena;

static const struct copy_proxy *proxy_with(const char *url, const char *excluded)
{
    unsetenv("https_proxy");
    unsetenv("no_proxy");
    setenv("HTTPS_PROXY", url, 1);
    setenv("NO_PROXY", excluded, 1);
    return copy_proxy_for(GOOGLE, &arena);
}

Test(proxy, its_url_may_have_a_password_and_lack_a_scheme_or_port)
{
    cr_assert_str_eq(proxy_with("proxy:3128", "")->tunnel.address, "proxy:3128");
    cr_assert_str_eq(proxy_with("http://[fd00::1]/", "")->tunnel.address, "[fd00::1]:80");
    cr_assert_str_eq(proxy_with("proxy", "")->url, "http://proxy:80/");
    cr_assert_null(proxy_with("proxy", "")->tunnel.authorization);
    cr_assert_str_eq(proxy_with("a:b%40c@proxy", "")->tunnel.authorization, "Basic YTpiQGM=");
    cr_assert_null(proxy_with("socks5://proxy:1080", ""));
    cr_assert_null(proxy_with("", ""));
    proxy_with("capital:1", "");
    setenv("https_proxy", "small:1", 1);
    cr_assert_str_eq(copy_proxy_for(GOOGLE, &arena)->tunnel.address, "small:1");
}

Test(proxy, no_proxy_excludes_whole_domains)
{
    static const char *const excluding[] = { "*", "a, GoogleApis.com", ".com", "*.com:443",
                                             GOOGLE };
    static const char *const others[] = { ",", "apis.com", "googleapis.com:80", "datastore", "." };

    for (size_t i = 0; i < sizeof(excluding) / sizeof(excluding[0]); i++)
        cr_assert_null(proxy_with("proxy", excluding[i]), "%s", excluding[i]);
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        cr_assert_not_null(proxy_with("proxy", others[i]), "%s", others[i]);
}

Test(proxy, loopback_and_plain_text_never_pass_it)
{
    proxy_with("proxy", "");
    cr_assert_not_null(copy_proxy_for_url("https://tokens.test/token", &arena));
    cr_assert_null(copy_proxy_for_url("http://tokens.test/token", &arena));
    cr_assert_null(copy_proxy_for_url("https://[::1]/token", &arena));
    cr_assert_null(copy_proxy_for("localhost:8081", &arena));
}
