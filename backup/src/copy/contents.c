/* contents.c: see contents.h.
 *
 * All databases are read at one timestamp, the greatest of their present ones. A shard refuses a
 * timestamp that is far ahead of its own, which happens when a wrong clock once led another shard.
 * The databases that refuse it get the greatest timestamp among themselves, and so on. No
 * transaction spans databases, so each is consistent either way. */
#include "contents.h"

#include <stdlib.h>
#include <sys/param.h>

#include "damage.h"
#include "part.h"
#include "txlayer/generations.h"
#include "txlayer/listing.h"

enum { CALL_S = 60, SHARD_S = 30, TIMEOUTS_MAX = 20 };

struct choosing {
    struct ch_env *env;
    const struct bak_cell *cell;
    struct bak__contents *contents;
    struct txn_listing listing;
};

/* ---- what is left out ---- */

bool bak__is_unavailable(const struct base_status *status)
{
    return (status->code == BASE_UNAVAILABLE || status->code == BASE_DEADLINE_EXCEEDED) &&
           !ch_cancelled();
}

void bak__note_left_out(struct bak__contents *contents, struct base_bytes name, const char *reason)
{
    struct base_arena *arena = contents->arena;
    for (size_t i = 0; i < contents->left_out_count; i++)
        if (base_bytes_eq(ch_bytes_of(contents->left_out[i]->name), name) &&
            base_bytes_eq_str(ch_bytes_of(contents->left_out[i]->reason), reason))
            return;
    Strata__Backup__V1__LeftOut *one =
        CH_MESSAGE(arena, Strata__Backup__V1__LeftOut, strata__backup__v1__left_out);
    one->name = ch_data_of(name);
    one->reason = ch_data_str(base_arena_strdup(arena, reason));
    BASE_GROW(arena, contents->left_out, contents->left_out_count);
    contents->left_out[contents->left_out_count++] = one;
}

struct base_status bak__leave_out(struct bak__contents *contents, struct base_bytes name,
                                  const struct base_status *reason)
{
    bak__note_left_out(contents, name, base_status_text(reason));
    if (!bak__is_unavailable(reason) || ++contents->timeouts <= TIMEOUTS_MAX)
        return BASE_STATUS_OK;
    return base_status_wrap(base_status_copy(reason),
                            "more than %d databases and tables are unavailable, such as %.*s",
                            TIMEOUTS_MAX, BASE_FMT(name));
}

/* ---- databases ---- */

static void add_part(struct bak__contents *contents, bak_part *part)
{
    BASE_GROW(contents->arena, contents->parts, contents->count);
    contents->parts[contents->count++] = part;
}

/* The inverse of bak_database. Empty: the database belongs to no client. */
static struct base_bytes name_of(struct base_arena *arena, const char *database)
{
    if (!strchr(database, '/'))
        return BASE_BYTES_EMPTY;
    struct base_bytes name = base_bytes_str(qry_database_resource(arena, database));
    return bak_database(arena, name) ? name : BASE_BYTES_EMPTY;
}

/* Adds a database at the timestamp `at`, or at its present one if that is 0. */
static CH_WAITS struct base_status add_database(struct choosing *c, struct base_bytes name,
                                                uint64_t at)
{
    struct base_arena *arena = c->contents->arena;
    struct base_status status = BASE_STATUS_OK;
    if (!name.len)
        return status;
    if (!at)
        status = txn_read_timestamp(c->cell->txn, bak_database(arena, name),
                                    ch_in(c->env, CALL_S * CH_S), &at);
    if (bak__is_unavailable(&status)) {
        struct base_status noted = bak__leave_out(c->contents, name, &status);
        base_status_free(&status);
        return noted;
    }
    BASE_TRY(status);
    bak_part *part = CH_MESSAGE(arena, bak_part, strata__backup__v1__part);
    part->name = ch_data_of(name);
    part->timestamp = at;
    add_part(c->contents, part);
    return BASE_STATUS_OK;
}

/* Gives a database another timestamp, unless its shard refuses that one. */
static CH_WAITS struct base_status offer(struct choosing *c, bak_part *part, uint64_t timestamp)
{
    struct base_arena arena = { 0 };
    struct base_status status =
        txn_get(c->cell->txn, bak_database(&arena, ch_bytes_of(part->name)), timestamp, NULL, 0,
                ch_in(c->env, CALL_S * CH_S), &arena, NULL, NULL);
    base_arena_free(&arena);
    if (!base_failed(status))
        part->timestamp = timestamp;
    return base_status_unless(status, BASE_INVALID_ARGUMENT);
}

static CH_WAITS struct base_status unify_timestamps(struct choosing *c)
{
    struct bak__contents *contents = c->contents;
    for (uint64_t above = UINT64_MAX;; above = contents->timestamp) {
        uint64_t greatest = 0;
        for (size_t i = 0; i < contents->count; i++)
            if (contents->parts[i]->timestamp < above)
                greatest = MAX(greatest, contents->parts[i]->timestamp);
        if (!greatest)
            return BASE_STATUS_OK;
        contents->timestamp = greatest;
        for (size_t i = 0; i < contents->count; i++)
            if (contents->parts[i]->timestamp < greatest)
                BASE_TRY(offer(c, contents->parts[i], greatest));
    }
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* A database that was created after the first listing may have rows at the chosen timestamp. */
static CH_WAITS struct base_status add_late_databases(struct choosing *c)
{
    struct bak__contents *contents = c->contents;
    struct txn_listing first = c->listing;
    size_t known = contents->count;
    qsort(first.names, first.count, sizeof(*first.names), by_text);
    BASE_TRY(txn_databases_available(c->cell->txn, SHARD_S * CH_S, contents->arena, &c->listing));
    for (size_t i = 0; i < c->listing.count; i++)
        if (!bsearch(&c->listing.names[i], first.names, first.count, sizeof(*first.names), by_text))
            BASE_TRY(add_database(c, name_of(contents->arena, c->listing.names[i]), 0));
    for (size_t i = known; i < contents->count; i++)
        BASE_TRY(offer(c, contents->parts[i], contents->timestamp));
    return BASE_STATUS_OK;
}

/* A database that does not answer stays, and fails when it is read. */
static CH_WAITS void drop_deleted(struct choosing *c)
{
    struct bak__contents *contents = c->contents;
    size_t kept = 0;
    for (size_t i = 0; i < contents->count; i++) {
        bak_part *part = contents->parts[i];
        struct qry_database database = { c->env, c->cell->txn,
                                         bak_database(contents->arena, ch_bytes_of(part->name)),
                                         ch_in(c->env, CALL_S * CH_S), contents->arena };
        struct qry_state state;
        base_status_drop(qry_database_ask(database, QRY_DO_COPY, part->timestamp, &state));
        if (state.phase != QRY_DELETED)
            contents->parts[kept++] = part;
    }
    contents->count = kept;
}

static CH_WAITS struct base_status add_all_databases(struct choosing *c)
{
    struct bak__contents *contents = c->contents;
    struct base_arena *arena = contents->arena;
    bool corrupt = false;
    BASE_TRY(txn_databases_available(c->cell->txn, SHARD_S * CH_S, arena, &c->listing));
    for (size_t i = 0; i < c->listing.skipped_count; i++) {
        const struct txn_skipped *skipped = &c->listing.skipped[i];
        const char *name = base_arena_printf(arena, "the databases of shard %u", skipped->shard);
        corrupt |= skipped->corrupt;
        if (!skipped->corrupt)
            bak__note_left_out(contents, base_bytes_str(name), skipped->reason);
    }
    if (corrupt)
        BASE_TRY(
            bak__databases_find(c->env, c->cell, contents, &c->listing.names, &c->listing.count));
    for (size_t i = 0; i < c->listing.count; i++)
        BASE_TRY(add_database(c, name_of(arena, c->listing.names[i]), 0));
    BASE_TRY(unify_timestamps(c));
    if (contents->count)
        BASE_TRY(add_late_databases(c));
    drop_deleted(c);
    return BASE_STATUS_OK;
}

/* ---- the whole ---- */

/* `one`: the only table that is wanted, or NULL. */
static CH_WAITS struct base_status add_tables(struct choosing *c, const char *one)
{
    bak_part **tables;
    size_t count;
    BASE_TRY(bak__tables_find(c->env, c->cell, c->contents->arena, &tables, &count));
    for (size_t i = 0; i < count; i++)
        if (!one || base_bytes_eq_str(ch_bytes_of(tables[i]->name), one))
            add_part(c->contents, tables[i]);
    return BASE_STATUS_OK;
}

struct base_status bak__contents_choose(struct ch_env *env, const struct bak_cell *cell,
                                        const struct bak_options *options, struct base_arena *arena,
                                        struct bak__contents *contents)
{
    struct choosing c = { .env = env, .cell = cell, .contents = contents };
    *contents = (struct bak__contents){ .arena = arena };
    if (options->table)
        return add_tables(&c, options->table);
    if (options->database) {
        BASE_TRY(bak_part_check(base_bytes_str(options->database), false));
        BASE_TRY(add_database(&c, base_bytes_str(options->database), options->at));
        return unify_timestamps(&c);
    }
    BASE_TRY(add_all_databases(&c));
    return add_tables(&c, NULL);
}
