/* The S3 client chooses addresses and credentials as Amazon's tools do, and a cluster stores only
 * what its machines can use. Nothing here sends a request. */
#include <stdlib.h>

#include "chassis/sim.h"
#include "ok.h"
#include "s3/s3_int.h"

static struct base_arena arena;
static struct ch_env *env;
static struct ch_s3_access found;

#define IS(bytes, text) cr_assert_str_eq(base_bytes_cstr(&arena, bytes), text)

static const char *address_of(const char *endpoint, const char *region, const char *bucket,
                              const char *style)
{
    const char *address;
    enum base_code code =
        base_status_drop(ch__s3_bucket_address(endpoint, region, bucket, style, &arena, &address));
    return code == BASE_OK ? address : "refused";
}

Test(s3, addresses)
{
    static const char *const cases[][5] = {
        { "", "eu-west-1", "vault", "", "https://vault.s3.eu-west-1.amazonaws.com" },
        { "", "eu-west-1", "vault", "path", "https://s3.eu-west-1.amazonaws.com/vault" },
        { "", "us-east-1", "a.b.c", "", "https://s3.us-east-1.amazonaws.com/a.b.c" },
        { "", "us-east-1", "Old_One", "", "https://s3.us-east-1.amazonaws.com/Old_One" },
        { "", "cn-north-1", "vault", "", "https://vault.s3.cn-north-1.amazonaws.com.cn" },
        { "", "example.com/", "vault", "", "refused" },
        { "http://s3.localhost:9000/", "x", "vault", "", "http://s3.localhost:9000/vault" },
        { "s3.localhost/below", "x", "vault", "", "s3.localhost/below/vault" },
        { "https://s3.localhost/", "x", "a.b", "virtual", "https://a.b.s3.localhost" },
        { "http://127.0.0.1:9000", "x", "vault", "virtual", "refused" },
        { "http://[::1]:9000", "x", "vault", "virtual", "refused" },
        { "http://s3.localhost", "x", "tenant:vault", "virtual", "refused" },
        { "http://s3.localhost", "x", "vault", "host", "refused" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_assert_str_eq(address_of(cases[i][0], cases[i][1], cases[i][2], cases[i][3]),
                         cases[i][4]);
    cr_assert_str_eq(ch__s3_sts_address("eu-west-1", &arena),
                     "https://sts.eu-west-1.amazonaws.com");
    base_arena_free(&arena);
}

/* ---- settings ---- */

static CH_WAITS void file_write(const char *variable, const char *path, const char *text)
{
    OK(ch_file_write_all(env, path, base_bytes_str(text)));
    setenv(variable, path, 1);
}

static CH_WAITS void find_fails(const char *because)
{
    struct base_status status = ch_s3_access_find(env, &arena, &found);
    cr_assert(base_failed(status), "%s", because);
    cr_assert(strstr(base_status_text(&status), because), "%s", base_status_text(&status));
    cr_assert_null(strstr(base_status_text(&status), "hush"));
    base_status_free(&status);
}

static CH_WAITS void profiles(void)
{
    /* As Windows saves it: a BOM, CRLF, and no last newline. */
    file_write("AWS_SHARED_CREDENTIALS_FILE", "/keys",
               "\xef\xbb\xbf[default]\r\n# note\r\naws_access_key_id=a\r\n"
               "aws_secret_access_key = hush/a=\r\n\r\n[broken]\r\nhush\r\n"
               "[chained]\r\naws_access_key_id=c\r\naws_secret_access_key=hush\r\n"
               "[ night ] ; note\r\nAWS_ACCESS_KEY_ID = 'b'\r\naws_secret_access_key = hush-b");
    file_write("AWS_CONFIG_FILE", "/config",
               "[profile night]\nregion = north-1\nendpoint_url = http://s3.localhost\n"
               "s3 =\n  addressing_style = virtual\n[profile sso]\nsso_session = x\n"
               "[profile chained]\nrole_arn = r\nsource_profile = chained\n"
               "[profile pod]\nrole_arn = r\nweb_identity_token_file = /token\n");
    OK(ch_s3_access_find(env, &arena, &found));
    IS(found.secret, "hush/a=");
    IS(found.region, "us-east-1");
    cr_assert_null(found.options);
    setenv("AWS_PROFILE", "night", 1);
    setenv("AWS_REGION", "south-1", 1);
    setenv("AWS_SESSION_TOKEN", "of another key", 1);
    OK(ch_s3_access_find(env, &arena, &found));
    IS(found.key_id, "b");
    IS(found.secret, "hush-b");
    IS(found.session_token, "");
    IS(found.region, "south-1");
    IS(found.endpoint, "http://s3.localhost");
    IS(ch_bytes_of(found.options->addressing_style), "virtual");
    setenv("AWS_PROFILE", "pod", 1);
    OK(ch_s3_access_find(env, &arena, &found));
    IS(ch_bytes_of(found.options->token_file), "/token");
    static const char *const bad[][2] = { { "none", "has the profile none" },
                                          { "broken", "/keys, line 7" },
                                          { "sso", "export-credentials" },
                                          { "chained", "export-credentials" } };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        setenv("AWS_PROFILE", bad[i][0], 1);
        find_fails(bad[i][1]);
    }
}

static CH_WAITS void precedence(void)
{
    setenv("AWS_PROFILE", "none", 1);
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "/token", 1);
    find_fails("needs AWS_ROLE_ARN");
    setenv("AWS_ROLE_ARN", "r", 1);
    setenv("AWS_ENDPOINT_URL", "http://all.localhost", 1);
    setenv("AWS_ENDPOINT_URL_S3", "http://s3.localhost", 1);
    OK(ch_s3_access_find(env, &arena, &found));
    IS(found.endpoint, "http://s3.localhost");
    IS(ch_bytes_of(found.options->sts_endpoint), "http://all.localhost");
    setenv("AWS_ACCESS_KEY_ID", "a", 1);
    find_fails("not one of them");
    setenv("AWS_SECRET_ACCESS_KEY", "hush\n", 1);
    OK(ch_s3_access_find(env, &arena, &found));
    IS(found.secret, "hush");
    cr_assert_null(found.options);
    setenv("AWS_SESSION_TOKEN", "hush\r\nHost: x", 1);
    find_fails("control character");
}

static CH_WAITS void endpoints_are(const char *profile, const char *s3, const char *sts)
{
    setenv("AWS_PROFILE", profile, 1);
    OK(ch_s3_access_find(env, &arena, &found));
    IS(found.endpoint, s3);
    IS(ch_bytes_of(found.options->sts_endpoint), sts);
}

static CH_WAITS void one_by_one(void)
{
    file_write("AWS_CONFIG_FILE", "/config",
               "[services own]\ns3 =\n  endpoint_url = https://s3\nsqs =\n  endpoint_url = x\n"
               "[services both]\nsts =\n\tendpoint_url = https://sts\n"
               "[default]\nsso_session = x\nnote = two\n  lines\nregion = north-1\n"
               "s3 =\n  addressing_style = virtual\nca_bundle = /ca\nendpoint_url = https://all\n"
               "dynamodb =\n  endpoint_url = x\naws_session_token = of another key\n"
               "[profile own]\nservices = own\nendpoint_url = https://all\nrole_arn = r\n"
               "[profile \"a b\"]\n services = both\n endpoint_url = https://all\n role_arn = r\n"
               "[profile off]\nservices = own\nignore_configured_endpoint_urls = True\n"
               "role_arn = r\n[profile lost]\nservices = default\n");
    setenv("AWS_ACCESS_KEY_ID", "a", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "hush", 1);
    OK(ch_s3_access_find(env, &arena, &found));
    IS(found.key_id, "a");
    IS(found.session_token, "");
    IS(found.region, "north-1");
    IS(found.endpoint, "https://all");
    IS(ch_bytes_of(found.options->ca_file), "/ca");
    IS(ch_bytes_of(found.options->addressing_style), "virtual");
    setenv("AWS_CA_BUNDLE", "/other", 1);
    OK(ch_s3_access_find(env, &arena, &found));
    IS(ch_bytes_of(found.options->ca_file), "/other");
    setenv("AWS_PROFILE", "lost", 1);
    find_fails("lacks the section [services");
    unsetenv("AWS_ACCESS_KEY_ID");
    unsetenv("AWS_SECRET_ACCESS_KEY");
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "/token", 1);
    endpoints_are("own", "https://s3", "https://all");
    endpoints_are("a b", "https://all", "https://sts");
    setenv("AWS_ENDPOINT_URL", "https://variable", 1);
    endpoints_are("own", "https://variable", "https://variable");
    endpoints_are("off", "", "");
    setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "false", 1);
    endpoints_are("off", "https://variable", "https://variable");
    setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true", 1);
    endpoints_are("own", "", "");
}

static CH_WAITS void storing(void)
{
    static const char pem[] = "-----BEGIN CERTIFICATE-----\n";
    setenv("AWS_ACCESS_KEY_ID", "a", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "b", 1);
    file_write("AWS_CA_BUNDLE", "/ca", pem);
    OK(ch_s3_access_for_cluster(env, &arena, &found));
    IS(ch_bytes_of(found.options->ca_pem), pem);
    IS(ch_bytes_of(found.options->ca_file), "");
    file_write("AWS_CA_BUNDLE", "/ca", base_arena_printf(&arena, "%s%100000s", pem, ""));
    OK(ch_s3_access_for_cluster(env, &arena, &found));
    IS(ch_bytes_of(found.options->ca_file), "/ca");
    file_write("AWS_CA_BUNDLE", "/ca", base_arena_printf(&arena, "%s PRIVATE KEY-----", pem));
    FAILS(BASE_INVALID_ARGUMENT, ch_s3_access_for_cluster(env, &arena, &found));
    clearenv();
    setenv("AWS_ROLE_ARN", "r", 1);
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "token", 1);
    FAILS(BASE_INVALID_ARGUMENT, ch_s3_access_for_cluster(env, &arena, &found));
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "/token", 1);
    OK(ch_s3_access_for_cluster(env, &arena, &found));
}

static void on_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    void (*body)(void) CH_WAITS_SLOT = arg;
    env = ch_fiber_env();
    body();
}

static void run(void (*body)(void))
{
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
    clearenv();
    ch_sim_do(sim, on_fiber, body, ch_sim_now(sim) + 600 * CH_S);
    ch_sim_free(sim);
    base_arena_free(&arena);
}

Test(s3, a_profile_gives_what_the_environment_lacks)
{
    run(profiles);
}

Test(s3, a_key_goes_before_a_web_identity_and_that_before_a_profile)
{
    run(precedence);
}

Test(s3, each_setting_comes_from_the_environment_or_else_from_the_profile)
{
    run(one_by_one);
}

Test(s3, a_cluster_stores_what_its_machines_can_use)
{
    run(storing);
}
