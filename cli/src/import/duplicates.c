/* duplicates.c: see duplicates.h. */
#include "duplicates.h"

#include <errno.h>

#include "base/codec.h"

struct cli_seen_key {
    uint64_t hash[2];
    struct cli_place place; /* record 0: the slot is free */
};

static void pair_add(struct cli_duplicates *all, uint64_t count, struct cli_place first,
                     struct cli_place second)
{
    if (count > 0 && (all->count == 0 || second.record < all->second.record)) {
        all->first = first;
        all->second = second;
    }
    all->count += count;
}

static struct base_status key_add(struct cli_duplicates *all, const struct cli_seen_key *key)
{
    size_t slots = 2 * all->capacity, at = key->hash[0] % slots;

    if (!all->table)
        all->table = base_calloc(slots, sizeof(*key));
    while (all->table[at].place.record &&
           memcmp(all->table[at].hash, key->hash, sizeof(key->hash)) != 0)
        at = (at + 1) % slots;
    if (all->table[at].place.record) {
        pair_add(all, 1, all->table[at].place, key->place);
    } else if (all->used < all->capacity) {
        all->table[at] = *key;
        all->used++;
    } else {
        FILE **file =
            &all->partitions[base_hash(key->hash, sizeof(key->hash), all->depth) % CLI_PARTITIONS];

        if (!*file)
            BASE_TRY(cli_spool_open(file));
        if (fwrite(key, sizeof(*key), 1, *file) != 1)
            return cli_spool_rewind(*file); /* which reports the failure */
    }
    return BASE_STATUS_OK;
}

struct base_status cli_duplicates_add(struct cli_duplicates *all, struct base_bytes key,
                                      struct cli_place place)
{
    struct cli_seen_key seen = {
        { base_hash(key.data, key.len, 1), base_hash(key.data, key.len, 2) }, place
    };

    return key_add(all, &seen);
}

static CH_WAITS struct base_status partition_search(struct cli_duplicates *part, FILE *file)
{
    struct cli_seen_key key;

    BASE_TRY(cli_spool_rewind(file));
    while (fread(&key, sizeof(key), 1, file) == 1) {
        BASE_TRY(key_add(part, &key));
        BASE_TRY(cli_import_pause());
    }
    return ferror(file) ? base_status_errno(errno, "read") : cli_duplicates_finish(part);
}

struct base_status cli_duplicates_finish(struct cli_duplicates *all)
{
    free(all->table);
    all->table = NULL;
    for (size_t i = 0; i < CLI_PARTITIONS; i++) {
        struct cli_duplicates part = { all->capacity, .depth = all->depth + 1 };
        struct base_status status =
            all->partitions[i] ? partition_search(&part, all->partitions[i]) : BASE_STATUS_OK;

        cli_duplicates_free(&part);
        BASE_TRY(status);
        pair_add(all, part.count, part.first, part.second);
    }
    return BASE_STATUS_OK;
}

void cli_duplicates_free(struct cli_duplicates *all)
{
    free(all->table);
    for (size_t i = 0; i < CLI_PARTITIONS; i++)
        if (all->partitions[i])
            fclose(all->partitions[i]);
}
