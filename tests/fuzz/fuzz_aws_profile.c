/* AWS's shared files from anywhere are refused, or give settings that are safe in an HTTP header.
 * No error repeats a secret. The files are on a simulated disk, and nothing is sent. */
#include <ctype.h>
#include <unistd.h>

#include "chassis/s3.h"
#include "fuzz_sim.h"

static const char *const samples[] = {
    ("\xef\xbb\xbf[default]\r\n# note\r\naws_access_key_id=a\r\naws_secret_access_key = hush\r\n"
     "[ night ] ; note\r\nAWS_ACCESS_KEY_ID = 'b'\r\naws_secret_access_key: hush-b"),
    ("[profile night]\nrole_arn = r\nweb_identity_token_file = /token\nregion = north-1\n"
     "ca_bundle = /ca\ns3 =\n  addressing_style = virtual\n"),
    ("[profile \"night\"]\naws_access_key_id=a\naws_secret_access_key=hush\nservices = own\n"
     "[services own]\nsts =\n  endpoint_url = http://sts.localhost\n"),
    NULL
};
static const char *const pieces[] = {
    "[", "]",  "\n",     "\r",        "\t",       " ",       "=",
    "'", "\"", "hush\n", "[night]\n", "k# = v\n", "s3 =\n ", NULL
};

static bool parse(struct base_bytes text)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };
    struct ch_s3_access access = { 0 };
    BASE_ASSERT(!base_failed(ch_file_write_all(ch_fiber_env(), "/profiles", text)));
    struct base_status status = ch_s3_access_find(ch_fiber_env(), &arena, &access);
    BASE_ASSERT(!strstr(base_status_text(&status), "hush"));
    bool accepted = base_status_drop(status) == BASE_OK;
    BASE_ASSERT(!accepted || (access.key_id.len && access.secret.len) ||
                (access.options && access.options->token_file.len));
    struct base_bytes sent[] = { access.endpoint, access.region, access.key_id,
                                 access.session_token };
    for (size_t i = 0; i < sizeof(sent) / sizeof(sent[0]); i++)
        for (size_t k = 0; k < sent[i].len; k++)
            BASE_ASSERT(!iscntrl(sent[i].data[k]));
    fuzz_check_arena(&arena, text.len);
    base_arena_free(&arena);
    return accepted;
}

static bool one_round(void)
{
    return fuzz_try_text(samples, pieces, parse);
}

int main(int argc, char **argv)
{
    /* The user's own settings would go before those of the files. */
    for (char **variable = environ; *variable; variable++)
        if (strncmp(*variable, "AWS_", 4) == 0)
            **variable = '_';
    setenv("AWS_CONFIG_FILE", "/profiles", 1);
    setenv("AWS_SHARED_CREDENTIALS_FILE", "/profiles", 1);
    setenv("AWS_PROFILE", "night", 1);
    return fuzz_sim_main(argc, argv, one_round);
}
