/* access.c: finds the user's S3 settings where Amazon's tools look for them. See chassis/s3.h.
 *
 * The shared files are INI: sections "[NAME]", or "[profile NAME]" in the config file, lines
 * "KEY = VALUE", and comments that begin with # or ;. The lines that are indented below "SERVICE ="
 * are for that service, in a profile or in the section "[services NAME]" that the profile names. No
 * error repeats a line, because it may hold a secret. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "s3_int.h"

enum { FILE_BYTES_MAX = 4 << 20, STORED_CA_BYTES_MAX = 32 << 10 };

enum setting {
    /* Credentials, which all come from one source. */
    KEY_ID,
    SECRET,
    SESSION_TOKEN,
    TOKEN_FILE,
    ROLE_ARN,
    /* The environment goes before the profile for each of these, and for the role of its token. */
    SESSION_NAME,
    REGION,
    ENDPOINT,
    STS_ENDPOINT,
    CA_FILE,
    STYLE,
    IGNORE_ENDPOINTS,
    SERVICES, /* the only one without a variable */
    SETTINGS
};

static const struct {
    const char *key; /* in a profile */
    const char *variable, *other_variable;
} names[SETTINGS] = {
    [KEY_ID] = { "aws_access_key_id", "AWS_ACCESS_KEY_ID" },
    [SECRET] = { "aws_secret_access_key", "AWS_SECRET_ACCESS_KEY" },
    [SESSION_TOKEN] = { "aws_session_token", "AWS_SESSION_TOKEN" },
    [TOKEN_FILE] = { "web_identity_token_file", "AWS_WEB_IDENTITY_TOKEN_FILE" },
    [ROLE_ARN] = { "role_arn", "AWS_ROLE_ARN" },
    [SESSION_NAME] = { "role_session_name", "AWS_ROLE_SESSION_NAME" },
    [REGION] = { "region", "AWS_REGION", "AWS_DEFAULT_REGION" },
    [ENDPOINT] = { "endpoint_url", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL" },
    [STS_ENDPOINT] = { "endpoint_url", "AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL" },
    [CA_FILE] = { "ca_bundle", "AWS_CA_BUNDLE" },
    [STYLE] = { "addressing_style", "AWS_S3_ADDRESSING_STYLE" },
    [IGNORE_ENDPOINTS] = { "ignore_configured_endpoint_urls",
                           "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS" },
    [SERVICES] = { "services" },
};

struct settings {
    const char *of[SETTINGS]; /* "": not set */
};

char *ch__s3_trimmed(char *text)
{
    text += strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    while (isspace((uint8_t)*text))
        text++;
    for (size_t len = strlen(text); len && isspace((uint8_t)text[len - 1]); len--)
        text[len - 1] = '\0';
    return text;
}

bool ch__s3_has_control(const char *text)
{
    while (*text && !iscntrl((uint8_t)*text))
        text++;
    return *text;
}

/* ---- the environment ---- */

static const char *variable(const char *name, const char *fallback)
{
    const char *value = name ? getenv(name) : NULL;
    return value && *value ? value : fallback;
}

/* A Kubernetes Secret that was made from a file often ends with a newline. */
static struct settings environment_read(struct base_arena *arena)
{
    struct settings settings;
    for (int i = 0; i < SETTINGS; i++)
        settings.of[i] = ch__s3_trimmed(base_arena_strdup(
            arena, variable(names[i].variable, variable(names[i].other_variable, ""))));
    return settings;
}

static bool uses_tls(const char *endpoint)
{
    return !*endpoint || strncasecmp(endpoint, "https:", strlen("https:")) == 0;
}

/* Leaves out what has no effect. */
static struct ch_s3_access access_of(const struct settings *settings, struct base_arena *arena)
{
    const char *const *of = settings->of;
    ch_s3_options *options = CH_MESSAGE(arena, ch_s3_options, strata__s3__v1__options);
    bool web = !*of[KEY_ID] && *of[TOKEN_FILE];
    if (web) {
        options->token_file = ch_data_str(of[TOKEN_FILE]);
        options->role_arn = ch_data_str(of[ROLE_ARN]);
        options->session_name = ch_data_str(of[SESSION_NAME]);
        options->sts_endpoint = ch_data_str(of[STS_ENDPOINT]);
    }
    if (uses_tls(of[ENDPOINT]) || (web && uses_tls(of[STS_ENDPOINT])))
        options->ca_file = ch_data_str(of[CA_FILE]);
    if (strcmp(of[STYLE], "auto") != 0 && (!*of[ENDPOINT] || strcmp(of[STYLE], "path") != 0))
        options->addressing_style = ch_data_str(of[STYLE]);
    return (struct ch_s3_access){
        .endpoint = base_bytes_str(of[ENDPOINT]),
        .region = base_bytes_str(*of[REGION] ? of[REGION] : "us-east-1"),
        .key_id = base_bytes_str(of[KEY_ID]),
        .secret = base_bytes_str(of[SECRET]),
        .session_token = base_bytes_str(web ? "" : of[SESSION_TOKEN]),
        .options = web || options->ca_file.len || options->addressing_style.len ? options : NULL,
    };
}

/* ---- profiles ---- */

struct section {
    const char *type, *name; /* "profile " or "services " */
    bool found;
    struct settings own, nested; /* the latter are below "s3 =" or "sts =" */
};

static struct section section_new(const char *type, const char *name)
{
    struct section section = { type, name };
    for (int i = 0; i < SETTINGS; i++)
        section.own.of[i] = section.nested.of[i] = "";
    return section;
}

static char *unquoted(char *value)
{
    size_t len = strlen(value);
    if (len < 2 || !strchr("\"'", *value) || value[len - 1] != *value)
        return value;
    value[len - 1] = '\0';
    return value + 1;
}

/* Whether a line "[…]" opens the section. Only a profile may leave out its type. */
static bool opens(char *line, const struct section *section)
{
    line[strcspn(line, "]")] = '\0';
    char *name = ch__s3_trimmed(line + 1);
    if (strncmp(name, section->type, strlen(section->type)) == 0)
        name = unquoted(ch__s3_trimmed(name + strlen(section->type)));
    else if (strcmp(section->type, "profile ") != 0)
        return false;
    return strcmp(name, section->name) == 0;
}

/* `service` NULL: the line is not nested. */
static void section_set(struct section *section, const char *service, const char *key,
                        const char *value)
{
    bool s3 = service && (strcasecmp(service, "s3") == 0 || strcasecmp(service, "s3api") == 0),
         sts = service && strcasecmp(service, "sts") == 0;
    for (int i = 0; i < SETTINGS; i++) {
        if (strcasecmp(key, names[i].key) != 0)
            continue;
        if (!service)
            section->own.of[i] = value;
        else if (i == STS_ENDPOINT ? sts : s3)
            section->nested.of[i] = value;
    }
}

static struct base_status section_parse(char *text, const char *path, struct section *section)
{
    const char *newline = strchr(text, '\n') ? "\n" : "\r", *service = NULL;
    size_t outer = SIZE_MAX; /* the indentation of the last key that is not nested */
    bool inside = false;
    for (int number = 1; text; number++) {
        size_t indentation = strspn(text, " \t");
        char *line = ch__s3_trimmed(strsep(&text, newline)), *value = line + strcspn(line, "=:");
        if (*line == '[') {
            inside = opens(line, section);
            section->found |= inside;
            outer = SIZE_MAX;
            continue;
        }
        if (!inside || strchr("#;", *line)) /* or the line is empty */
            continue;
        if (!*value && indentation > outer) /* a value goes on */
            continue;
        if (!*value)
            return base_status_make(BASE_INVALID_ARGUMENT, "%s, line %d: expected KEY = VALUE",
                                    path, number);
        *value++ = '\0';
        value = unquoted(ch__s3_trimmed(value));
        line = ch__s3_trimmed(line);
        bool nested = indentation > outer && service;
        section_set(section, nested ? service : NULL, line, value);
        if (!nested) {
            service = *value ? NULL : line;
            outer = indentation;
        }
    }
    return BASE_STATUS_OK;
}

/* A file may be missing, as it may for Amazon's tools. If it is `optional`, it may be unreadable
 * too, as in a container whose user does not own $HOME. */
static CH_WAITS struct base_status section_read(struct ch_env *env, const char *path, bool optional,
                                                struct base_arena *arena, struct section *section)
{
    struct base_buf file = { 0 };
    struct base_status status = ch_file_read_all(env, path, FILE_BYTES_MAX, &file);
    size_t len = file.len;
    char *text = base_buf_keep_str(arena, &file);
    if (base_failed(status))
        return base_status_unless(
            status, optional && status.code != BASE_CANCELLED ? status.code : BASE_NOT_FOUND);
    if (strlen(text) < len)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s is not text in UTF-8", path);
    return section_parse(text, path, section);
}

static const char *shared_file(struct base_arena *arena, const char *name, const char *usual)
{
    const char *path = variable(name, usual);
    return strncmp(path, "~/", 2) == 0
               ? base_arena_printf(arena, "%s%s", variable("HOME", ""), path + 1)
               : path;
}

/* Gives `settings` those from `first` on that it lacks. */
static void settings_fill(struct settings *settings, const struct settings *from,
                          enum setting first)
{
    for (int i = (int)first; i < SETTINGS; i++)
        if (!*settings->of[i])
            settings->of[i] = from->of[i];
}

static struct base_status credentials_take(const struct section *profile, struct settings *settings)
{
    const char **of = settings->of;
    for (int i = 0; i <= ROLE_ARN; i++)
        of[i] = *profile->nested.of[i] ? profile->nested.of[i] : profile->own.of[i];
    /* With a role, a key is only the means to assume it, and must not be used in its place. */
    if (profile->found && (*of[ROLE_ARN] ? !*of[TOKEN_FILE] : !*of[KEY_ID] || !*of[SECRET]))
        return base_status_make(
            BASE_UNAUTHENTICATED,
            "the profile %s needs aws_access_key_id and aws_secret_access_key, or role_arn and "
            "web_identity_token_file. For other kinds of credentials, set the variables that "
            "`aws configure export-credentials --format env` prints",
            profile->name);
    if (*of[ROLE_ARN])
        of[KEY_ID] = of[SECRET] = "";
    return BASE_STATUS_OK;
}

/* A service's own endpoint goes before the one that the profile has for all services. */
static CH_WAITS struct base_status profile_add(struct ch_env *env, struct base_arena *arena,
                                               struct settings *settings)
{
    const char *config = shared_file(arena, "AWS_CONFIG_FILE", "~/.aws/config"),
               *keys = shared_file(arena, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
    struct section profile = section_new("profile ", variable("AWS_PROFILE", "default"));
    const char **of = settings->of;
    bool has_credentials = *of[KEY_ID] || *of[TOKEN_FILE];
    BASE_TRY(section_read(env, config, has_credentials, arena, &profile));
    BASE_TRY(section_read(env, keys, has_credentials, arena, &profile));
    if (!has_credentials && !profile.found &&
        (variable("AWS_PROFILE", NULL) || variable("AWS_SHARED_CREDENTIALS_FILE", NULL)))
        return base_status_make(BASE_UNAUTHENTICATED, "neither %s nor %s has the profile %s", keys,
                                config, profile.name);
    if (!has_credentials)
        BASE_TRY(credentials_take(&profile, settings));
    struct section services = section_new("services ", profile.own.of[SERVICES]);
    if (*services.name)
        BASE_TRY(section_read(env, config, false, arena, &services));
    bool has_endpoint = *of[ENDPOINT];
    settings_fill(settings, &services.nested, ROLE_ARN);
    settings_fill(settings, &profile.nested, ROLE_ARN);
    settings_fill(settings, &profile.own, ROLE_ARN);
    if (strcasecmp(of[IGNORE_ENDPOINTS], "true") == 0)
        of[ENDPOINT] = of[STS_ENDPOINT] = "";
    else if (*services.name && !services.found && !has_endpoint)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s lacks the section [services ...] that the profile %s names",
                                config, profile.name);
    return BASE_STATUS_OK;
}

struct base_status ch_s3_access_find(struct ch_env *env, struct base_arena *arena,
                                     struct ch_s3_access *access)
{
    struct settings settings = environment_read(arena);
    const char *const *of = settings.of;
    if (!*of[KEY_ID] != !*of[SECRET])
        return base_status_make(BASE_UNAUTHENTICATED,
                                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, not one of them");
    BASE_TRY(profile_add(env, arena, &settings));
    if (!*of[KEY_ID] && *of[TOKEN_FILE] && !*of[ROLE_ARN])
        return base_status_make(BASE_UNAUTHENTICATED,
                                "AWS_WEB_IDENTITY_TOKEN_FILE is set, and needs AWS_ROLE_ARN");
    for (int i = 0; i < SERVICES; i++)
        if (ch__s3_has_control(of[i]))
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "%s, or %s in the profile, has a control character",
                                    names[i].variable, names[i].key);
    *access = access_of(&settings, arena);
    return BASE_STATUS_OK;
}

/* ---- for a cluster ---- */

static struct base_status path_check(ProtobufCBinaryData path, const char *what)
{
    if (!path.len || path.data[0] == '/')
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT,
                            "the cluster's machines will read %s, so %.*s must be an absolute path",
                            what, BASE_FMT(ch_bytes_of(path)));
}

static CH_WAITS struct base_status ca_include(struct ch_env *env, struct base_arena *arena,
                                              ch_s3_options *options)
{
    struct base_buf file = { 0 };
    const char *path = base_bytes_cstr(arena, ch_bytes_of(options->ca_file));
    struct base_status status = ch_file_read_all(env, path, FILE_BYTES_MAX, &file);
    const char *pem = base_buf_keep_str(arena, &file);
    BASE_TRY(base_status_wrap(status, "read the CA bundle"));
    if (!strstr(pem, "CERTIFICATE-----") || strstr(pem, "PRIVATE KEY-----"))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s must have certificates in PEM form, and no private key", path);
    if (strlen(pem) > STORED_CA_BYTES_MAX)
        return path_check(options->ca_file, "a CA bundle of this size");
    options->ca_pem = ch_data_str(pem);
    options->ca_file = ch_data_str("");
    return BASE_STATUS_OK;
}

struct base_status ch_s3_access_for_cluster(struct ch_env *env, struct base_arena *arena,
                                            struct ch_s3_access *access)
{
    BASE_TRY(ch_s3_access_find(env, arena, access));
    ch_s3_options *options = access->options;
    if (access->session_token.len)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "AWS_SESSION_TOKEN is set, or the profile has one, and such "
                                "credentials expire. The cluster needs permanent ones, or a web "
                                "identity");
    if (!options)
        return BASE_STATUS_OK;
    BASE_TRY(path_check(options->token_file, "the web identity's token"));
    return options->ca_file.len ? ca_include(env, arena, options) : BASE_STATUS_OK;
}
