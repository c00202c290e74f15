/* test_encrypted.c: an encrypted target gives back only what was written to it with its key, under
 * the same name. Anything else is a clear error, and no command without the key can harm it. */
#include <openssl/crypto.h>

#include "chassis/sim.h"
#include "ok.h"
#include "store/cipher.h"

#define TARGET "/backups"
#define DIGITS "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define ROWS "rows of a chunk"

static struct base_arena arena;
static struct bak_key key, other_key;
static const char *warning;

static CH_WAITS struct base_status open_with(const struct bak_key *with, struct bak_store **store)
{
    return bak_target_open(ch_fiber_env(), TARGET, NULL, with, &arena, store, &warning);
}

/* The objects as they lie in the target. */
static CH_WAITS struct bak_store *raw_open(const char *below)
{
    struct bak_store *raw;
    OK(bak_store_open(ch_fiber_env(), base_arena_printf(&arena, TARGET "%s", below), NULL, &raw));
    return raw;
}

static CH_WAITS struct base_bytes object_of(struct bak_store *raw, const char *name)
{
    struct base_buf bytes = { 0 };
    OK(bak__get(raw, name, &bytes));
    return base_buf_keep(&arena, &bytes);
}

/* Makes a backup of one chunk, and returns the chunk's name. */
static CH_WAITS const char *back_up(struct bak_store *store, const char *name, const char *rows)
{
    bak_manifest manifest = STRATA__BACKUP__V1__MANIFEST__INIT;
    bak_part part = STRATA__BACKUP__V1__PART__INIT, *parts = &part;
    uint8_t digest[BAK__DIGEST];
    char chunk[BAK__NAME_MAX];
    size_t stored;
    OK(bak__chunk_put(store, base_bytes_str(rows), digest, &stored));
    part.chunks = ch_data_of(base_bytes(digest, BAK__DIGEST));
    manifest.parts = &parts;
    manifest.n_parts = 1;
    OK(bak__manifest_write(store, name, &manifest));
    bak__chunk_name(digest, chunk);
    return base_arena_strdup(&arena, chunk);
}

static CH_WAITS struct base_status read_back(struct bak_store *store, const char *name,
                                             const char *rows)
{
    bak_manifest *manifest;
    struct base_buf found = { 0 };
    BASE_TRY(bak_manifest_read(store, name, &arena, &manifest));
    struct base_status status = bak__chunk_get(store, manifest->parts[0]->chunks.data, &found);
    cr_assert(base_bytes_eq_str(base_buf_bytes(&found), base_failed(status) ? "" : rows));
    base_buf_free(&found);
    return status;
}

static void simulate(ch_fiber_fn *story)
{
    struct ch_sim *sim = ch_sim_new(ch_sim_seed(1));
    OK(bak_key_parse(BASE_BYTES_LIT(BAK_KEY_PREFIX DIGITS), &key));
    bak_key_generate(&other_key);
    ch_sim_do(sim, story, NULL, 3600 * CH_S);
    ch_sim_free(sim);
    base_arena_free(&arena);
}

static void known_object(void *arg)
{
    CH_FIBER_ENTRY();
    static const char name[] =
        "chunks/e5/e54f3426bbeaf9e60fe962363f7ee5717f513308ca09f473e0af5bd51703b1bb";
    struct bak_store *store, *raw = raw_open("/encrypted-v1");
    long len;
    uint8_t *known = OPENSSL_hexstr2buf(
        "a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a501ae408c56ce3ea981790a9a"
        "373e7cf24ce3116d0233584f9cc7f0b2bbd1ddf671803fcdf9f490",
        &len);
    cr_assert_str_eq(key.id, "4888380e1db1000a");
    OK(bak__put(raw, name, base_bytes(known, (size_t)len)));
    OK(open_with(&key, &store));
    cr_assert_str_eq(back_up(store, "a", ROWS), name);
    cr_assert(base_bytes_eq(object_of(raw, name), base_bytes(known, (size_t)len)), "written again");
    OK(read_back(store, "a", ROWS));
    OPENSSL_free(known);
    bak_store_close(store);
    bak_store_close(raw);
}

Test(backup_encrypted, the_format_is_that_of_its_description)
{
    /* Node's crypto module made this object from the text in cipher.h. Every later version must
     * find it by its name, and read it. */
    simulate(known_object);
}

static void salts(void *arg)
{
    CH_FIBER_ENTRY();
    enum { LONG = (1 << 20) + 5 };
    struct base_bytes zeros = base_bytes(BASE_NEW_ARRAY(&arena, uint8_t, LONG), LONG);
    struct base_buf first = { 0 }, second = { 0 }, plain = { 0 };
    bak__encrypt(&key, "name", zeros, &first);
    bak__encrypt(&key, "name", zeros, &second);
    cr_assert(memcmp(first.data + LONG, second.data + LONG, 32) != 0);
    cr_assert(!bak__decrypt(&other_key, "name", base_buf_bytes(&first), &plain));
    cr_assert(bak__decrypt(&key, "name", base_buf_bytes(&first), &plain));
    cr_assert(base_bytes_eq(base_buf_bytes(&plain), zeros));
    base_buf_free(&first);
    base_buf_free(&second);
    base_buf_free(&plain);
}

Test(backup_encrypted, no_two_objects_share_a_key_stream)
{
    simulate(salts);
}

static CH_WAITS void refused_as(struct bak_store *store, struct bak_store *raw, const char *name,
                                struct base_bytes bytes)
{
    OK(bak__put(raw, name, bytes));
    FAILS_WITH(BASE_DATA_LOSS, base_arena_printf(&arena, "%s fails authentication", name),
               read_back(store, "a", ROWS));
}

static void changes(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak_store *store, *raw = raw_open("/encrypted-v1"), *plain = raw_open("/../plain");
    OK(open_with(&key, &store));
    const char *names[] = { back_up(store, "a", ROWS), "backups/a" };
    const char *others[] = { back_up(store, "b", "other rows"), "backups/b" };
    const char *plains[] = { back_up(plain, "a", ROWS), "backups/a" };
    cr_assert_str_neq(names[0], plains[0]);
    for (size_t k = 0; k < 2; k++) {
        struct base_bytes intact = object_of(raw, names[k]);
        uint8_t *copy = BASE_NEW_ARRAY(&arena, uint8_t, intact.len + 1);
        memcpy(copy, intact.data, intact.len);
        for (size_t i = 0; i < intact.len; i++) {
            copy[i] ^= 1;
            refused_as(store, raw, names[k], base_bytes(copy, intact.len));
            copy[i] ^= 1;
            refused_as(store, raw, names[k], base_bytes(copy, i));
        }
        refused_as(store, raw, names[k], base_bytes(copy, intact.len + 1));
        refused_as(store, raw, names[k], object_of(raw, others[k]));
        refused_as(store, raw, names[k], object_of(plain, plains[k]));
        OK(bak__put(raw, names[k], intact));
        OK(read_back(store, "a", ROWS));
    }
    bak_store_close(store);
    bak_store_close(raw);
    bak_store_close(plain);
}

Test(backup_encrypted, a_changed_cut_swapped_or_unencrypted_object_is_refused)
{
    simulate(changes);
}

static void wrong_keys(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak_store *store, *raw = raw_open("/encrypted-v1");
    const char *mark = base_arena_printf(&arena, "keys/%s", key.id);
    OK(open_with(&other_key, &store)); /* reading binds no key to the target */
    bak_store_close(store);
    OK(open_with(&key, &store));
    back_up(store, "a", ROWS);
    bak_store_close(store);
    FAILS_WITH(BASE_FAILED_PRECONDITION, key.id, open_with(NULL, &store));
    FAILS_WITH(BASE_FAILED_PRECONDITION, key.id, open_with(&other_key, &store));

    OK(bak__remove(raw, mark));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "is encrypted", open_with(NULL, &store));
    FAILS_WITH(BASE_FAILED_PRECONDITION, "wrong key", open_with(&other_key, &store));
    OK(open_with(&key, &store));
    OK(read_back(store, "a", ROWS));
    back_up(store, "b", ROWS);
    cr_assert_eq(object_of(raw, mark).len, 0);
    bak_store_close(store);
    bak_store_close(raw);
}

Test(backup_encrypted, a_target_takes_only_its_own_key)
{
    /* That holds also when the object that names the key is lost. */
    simulate(wrong_keys);
}

static void beside_plain(void *arg)
{
    CH_FIBER_ENTRY();
    struct bak_store *store, *old = raw_open("");
    char **names;
    size_t count;
    bool kept, there;
    back_up(old, "plain", ROWS);
    FAILS_WITH(BASE_FAILED_PRECONDITION, "only unencrypted", open_with(&key, &store));
    OK(bak_delete(old, "plain", &kept));

    OK(open_with(&key, &store));
    cr_assert_null(warning);
    const char *chunk = back_up(store, "a", "other rows");
    back_up(store, "b", ROWS);
    bak_store_close(store);
    back_up(old, "planted", ROWS);
    OK(open_with(&key, &store));
    cr_assert(warning && strstr(warning, "unencrypted"));
    OK(bak_list(store, &arena, &names, &count));
    cr_assert_eq(count, 2);
    FAILS(BASE_NOT_FOUND, read_back(store, "planted", ROWS));

    FAILS(BASE_NOT_FOUND, bak_delete(old, "a", &kept));
    OK(bak_delete(old, "planted", &kept));
    OK(read_back(store, "a", "other rows"));
    OK(bak_delete(store, "a", &kept));
    OK(bak__has(store, chunk, &there));
    cr_assert(!there);
    OK(read_back(store, "b", ROWS));
    bak_store_close(store);
    bak_store_close(old);
}

Test(backup_encrypted, unencrypted_backups_are_neither_accepted_nor_harmful)
{
    /* `old` does what a release without encryption does: it writes and collects chunks as if the
     * target were its own. */
    simulate(beside_plain);
}

Test(backup_encrypted, a_key_survives_editors_but_not_damage)
{
    static const char *const good[] = { BAK_KEY_PREFIX DIGITS, BAK_KEY_PREFIX DIGITS "\n",
                                        "\xef\xbb\xbf" BAK_KEY_PREFIX DIGITS "\r\n",
                                        "\n " BAK_KEY_PREFIX DIGITS " \n\n" };
    static const char *const bad[] = { "", DIGITS, BAK_KEY_PREFIX, BAK_KEY_PREFIX DIGITS "0",
                                       BAK_KEY_PREFIX DIGITS "\n" BAK_KEY_PREFIX DIGITS };
    for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++) {
        OK(bak_key_parse(base_bytes_str(good[i]), &key));
        cr_assert_str_eq(bak_key_text(&arena, &key), good[0]);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        FAILS(BASE_INVALID_ARGUMENT, bak_key_parse(base_bytes_str(bad[i]), &key));
    for (size_t i = 0, len = strlen(good[0]); i < len; i++) {
        char *text = base_arena_strdup(&arena, good[0]);
        FAILS(BASE_INVALID_ARGUMENT, bak_key_parse(base_bytes(text, i), &key));
        text[i] = i % 2 ? 'x' : '\0';
        FAILS(BASE_INVALID_ARGUMENT, bak_key_parse(base_bytes(text, len), &key));
    }
    base_arena_free(&arena);
}
