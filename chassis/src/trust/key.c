/* key.c: the keys of clients: their roles, their text, and the files that clients get (see
 * chassis/token.h). */
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "chassis/token.h"
#include "proto/proto_json.h"
#include "trust_int.h"

enum { RSA_BITS = 2048 };
static const char *const roles[] = { "none", "reader", "writer", "admin" }; /* by ch_role */

const char *ch_role_name(enum ch_role role)
{
    return roles[role];
}

bool ch_role_parse(const char *text, enum ch_role *role)
{
    for (*role = CH_KEY_ADMIN; *role != CH_NO_ROLE; (*role)--)
        if (strcmp(text, roles[*role]) == 0)
            return true;
    return false;
}

static void json_put(json_t *json, size_t flags, struct base_buf *out)
{
    char *text = json ? json_dumps(json, flags) : NULL;
    BASE_ASSERT(text);
    base_buf_put_str(out, text);
    free(text);
    json_decref(json);
}

void ch_key_encode(const struct ch_key *key, struct base_buf *out)
{
    struct base_buf public_key = { 0 };
    ch__base64_put(&public_key, key->public_key);
    json_put(json_pack("{s:s, s:s, s:s, s:s, s:I, s:I, s:s%}", "id", key->id, "account",
                       key->account, "project", key->project, "role", ch_role_name(key->role),
                       "created", (json_int_t)key->created, "expires", (json_int_t)key->expires,
                       "public_key", (const char *)public_key.data, public_key.len),
             JSON_COMPACT, out);
    base_buf_free(&public_key);
}

/* False: it is empty or does not fit. */
static bool text_take(const char *text, char *out, size_t size)
{
    return *text && snprintf(out, size, "%s", text) < (int)size;
}

struct base_status ch_key_decode(struct base_bytes text, struct base_arena *arena,
                                 struct ch_key *key)
{
    const char *id, *account, *project, *role, *public_key;
    json_int_t created, expires;
    json_t *json = json_loadb((const char *)text.data, text.len, 0, NULL);
    *key = (struct ch_key){ 0 };
    bool good = json &&
                json_unpack(json, "{s:s, s:s, s:s, s:s, s:I, s:I, s:s}", "id", &id, "account",
                            &account, "project", &project, "role", &role, "created", &created,
                            "expires", &expires, "public_key", &public_key) == 0 &&
                text_take(id, key->id, sizeof(key->id)) &&
                text_take(account, key->account, sizeof(key->account)) &&
                text_take(project, key->project, sizeof(key->project)) &&
                ch_role_parse(role, &key->role) &&
                ch_base64_take(base_bytes_str(public_key), arena, &key->public_key);
    if (good) {
        key->created = created;
        key->expires = expires;
    }
    json_decref(json);
    return good ? BASE_STATUS_OK
                : base_status_make(BASE_INVALID_ARGUMENT, "this is not the text of a key");
}

/* ---- making ---- */

/* It begins with a letter or a digit, because "-" means all projects in the names of resources. */
static bool project_valid(const char *project)
{
    for (const char *at = project; *at; at++)
        if (!isalnum((unsigned char)*at) && (at == project || !strchr("-_.:", *at)))
            return strcmp(project, "*") == 0;
    return *project != '\0';
}

static struct base_bytes public_key_of(EVP_PKEY *pair, struct base_arena *arena)
{
    uint8_t *der = NULL;
    int len = i2d_PublicKey(pair, &der);
    BASE_ASSERT(len > 0);
    struct base_bytes copy = base_bytes_dup(arena, base_bytes(der, (size_t)len));
    OPENSSL_free(der);
    return copy;
}

/* Google's library for Java insists on a client_id. Without a project_id the program must name its
 * project. */
static void file_put(const struct ch_key *key, EVP_PKEY *pair, const char *token_uri,
                     struct base_buf *file)
{
    struct base_buf secret = { 0 };
    ch__private_key_put(pair, &secret);
    json_put(json_pack("{s:s, s:s*, s:s, s:s%, s:s, s:s, s:s}", "type", "service_account",
                       "project_id", strcmp(key->project, "*") == 0 ? NULL : key->project,
                       "private_key_id", key->id, "private_key", (const char *)secret.data,
                       secret.len, "client_email", key->account, "client_id", key->id, "token_uri",
                       token_uri),
             JSON_INDENT(2), file);
    base_buf_put_str(file, "\n");
    OPENSSL_cleanse(secret.data, secret.len);
    base_buf_free(&secret);
}

struct base_status ch_key_make(const char *name, const char *token_uri, struct ch_key *key,
                               struct base_arena *arena, struct base_buf *file)
{
    if (!ch__name_valid(name))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "\"%s\" cannot be the name of a key: it may have small letters, "
                                "digits and hyphens",
                                name);
    if (!project_valid(key->project))
        return base_status_make(BASE_INVALID_ARGUMENT, "\"%s\" is no project", key->project);
    EVP_PKEY *pair = EVP_RSA_gen(RSA_BITS);
    BASE_ASSERT(pair);
    ch__random_hex(sizeof(key->id) / 2, key->id);
    snprintf(key->account, sizeof(key->account), "%s@%s.iam.gserviceaccount.com", name,
             strcmp(key->project, "*") == 0 ? "all-projects" : key->project);
    key->public_key = public_key_of(pair, arena);
    file_put(key, pair, token_uri, file);
    EVP_PKEY_free(pair);
    return BASE_STATUS_OK;
}
