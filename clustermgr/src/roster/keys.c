/* keys.c: a holder's own key and certificate, and their replacement (clustermgr/credentials.h). */
#include <string.h>

#include "chassis/credentials.h"
#include "chassis/rotation.h"
#include "clustermgr/credentials.h"
#include "roster_int.h"

/* A missing file is empty. Any other failure is an error, or the caller would replace the file. */
static CH_WAITS struct base_status optional_read(struct ch_env *env, const char *folder,
                                                 const char *name, struct base_arena *arena,
                                                 struct base_bytes *data)
{
    return base_status_unless(clu_credentials_read(env, folder, name, arena, data), BASE_NOT_FOUND);
}

struct base_status clu__own_read(struct ch_env *env, const char *folder, struct base_arena *arena,
                                 struct clu__own *own)
{
    struct base_bytes authorities, text = BASE_BYTES_EMPTY, pem;

    ch_credentials_repair(folder);
    BASE_TRY(clu_credentials_read(env, folder, "own.pem", arena, &pem));
    BASE_TRY(ch_certificate_read(pem, &own->facts));
    BASE_TRY(clu_credentials_read(env, folder, "cell.pem", arena, &authorities));
    own->by_signing_ca = ch_certificate_is_signed_by(pem, authorities);
    BASE_TRY(optional_read(env, folder, "roster", arena, &text));
    own->roster = ch_roster_parse(text, arena);
    own->line = ch_roster_find(&own->roster, &own->facts.identity);
    return BASE_STATUS_OK;
}

bool clu__next_key_is_due(struct ch_env *env, const char *folder, const struct clu__own *own,
                          struct base_arena *arena, struct base_bytes *key)
{
    char next[CH_FINGERPRINT_MAX];

    return own->line && own->line->step == CH_KEY_OLD &&
           base_status_drop(clu_credentials_read(env, folder, "next.key", arena, key)) == BASE_OK &&
           ch_key_fingerprint(*key, next) && strcmp(next, own->line->identity.key) == 0;
}

/* ---- a new key ---- */

static CH_WAITS struct base_status key_make(struct ch_env *env, const char *folder,
                                            struct base_arena *arena, struct clu_new_key *out)
{
    struct ch_credential made = { 0 };
    struct clu__own own;
    struct base_bytes key;

    BASE_TRY(clu__own_read(env, folder, arena, &own));
    struct ch_identity next = own.facts.identity;

    memcpy(out->current, next.key, sizeof(out->current));
    memcpy(out->next, next.key, sizeof(out->next));
    if (own.line && own.line->step >= CH_KEY_OLD && strcmp(own.line->identity.key, next.key) == 0)
        return BASE_STATUS_OK;
    BASE_TRY(optional_read(env, folder, "next.key", arena, &key));
    /* A key that the roster lacks may have been on the disk since before a theft. */
    if (ch_key_fingerprint(key, next.key) && ch_roster_find(&own.roster, &next)) {
        memcpy(out->next, next.key, sizeof(out->next));
        return BASE_STATUS_OK;
    }
    ch_request_make(&made.key, &made.certificate);
    BASE_ASSERT(ch_key_fingerprint(base_buf_bytes(&made.key), out->next));
    struct base_status status =
        clu_credentials_write(env, folder, "next.key", base_buf_bytes(&made.key));

    ch_credential_free(&made);
    return status;
}

struct base_status clu_credentials_new_key(struct ch_env *env, const char *folder,
                                           struct clu_new_key *out)
{
    struct base_arena arena = { 0 };
    struct ch_file *lock;

    BASE_TRY(clu__credentials_lock(env, folder, &lock));
    struct base_status status = key_make(env, folder, &arena, out);

    ch_file_close(lock);
    base_arena_free(&arena);
    return status;
}

/* ---- a new certificate ---- */

/* Appends the endorsements of `chain` that lead to `key`, at most `room` of them. */
static void endorsements_copy(struct base_bytes chain, char key[CH_FINGERPRINT_MAX], int room,
                              struct base_buf *out)
{
    for (struct base_bytes block; room > 0 && ch_pem_next(&chain, &block);) {
        if (!ch_endorsement_follow(block, key))
            continue;
        base_buf_put_bytes(out, block);
        room--;
    }
}

static CH_WAITS struct base_status chain_write(struct ch_env *env, const char *folder,
                                               struct base_buf *chain, struct base_arena *arena)
{
    struct ch_certificate_facts facts;
    struct base_bytes before = BASE_BYTES_EMPTY, key, next_key;
    char current[CH_FINGERPRINT_MAX], next[CH_FINGERPRINT_MAX];

    ch_credentials_repair(folder);
    BASE_TRY(ch_certificate_read(base_buf_bytes(chain), &facts));
    BASE_TRY(optional_read(env, folder, "own.pem", arena, &before));
    BASE_TRY(optional_read(env, folder, "own.key", arena, &key));
    if (!ch_key_fingerprint(key, current))
        return base_status_make(BASE_DATA_LOSS, "%s/own.key is missing or damaged", folder);
    if (strcmp(facts.identity.key, current) == 0) {
        endorsements_copy(before, current, CH_ENDORSEMENTS_MAX, chain);
        return clu_credentials_write(env, folder, "own.pem", base_buf_bytes(chain));
    }
    BASE_TRY(optional_read(env, folder, "next.key", arena, &next_key));
    if (!ch_key_fingerprint(next_key, next) || strcmp(facts.identity.key, next) != 0)
        return BASE_STATUS_OK; /* another command has changed the key since the request */
    if (facts.identity.kind == CH_MACHINE)
        BASE_TRY(ch_endorsement_make(key, next, ch_wall_us(env) / 1000000, chain));
    endorsements_copy(before, current, CH_ENDORSEMENTS_MAX - 1, chain);
    BASE_TRY(clu_credentials_write(env, folder, "next.pem", base_buf_bytes(chain)));
    BASE_TRY(ch_credentials_switch(folder));
    return ch_dir_sync(env, folder);
}

struct base_status clu__certificate_store(struct ch_env *env, const char *folder,
                                          struct base_bytes certificate)
{
    struct base_arena arena = { 0 };
    struct base_buf chain = { 0 };

    base_buf_put_bytes(&chain, certificate);
    struct base_status status = chain_write(env, folder, &chain, &arena);

    base_buf_free(&chain);
    base_arena_free(&arena);
    return status;
}
