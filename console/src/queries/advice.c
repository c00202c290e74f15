/* advice.c: see advice.h. */
#include "advice.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/escape.h"
#include "chassis/query_stats.h"
#include "queryapi/ds.h"

#define YAML_HEAD "indexes:\n"

struct index_set {
    struct qry_index *at;
    size_t count;
};

static void set_add(struct index_set *set, const struct qry_index *index, struct base_arena *arena)
{
    BASE_GROW(arena, set->at, set->count);
    set->at[set->count++] = *index;
}

/* An index serves both directions of its final key. */
static bool set_serves(const struct index_set *set, struct qry_index wanted)
{
    for (size_t i = 0; i < set->count; i++) {
        wanted.key_descending = set->at[i].key_descending;
        if (qry_index_same(&set->at[i], &wanted))
            return true;
    }
    return false;
}

/* The indexes that are ready or being built. */
static struct index_set kept_indexes(const struct console__database *database,
                                     struct base_arena *arena)
{
    struct index_set set = { 0 };
    for (size_t i = 0; database->indexes && i < database->indexes->n_indexes; i++) {
        struct qry_index index;
        struct base_status status =
            qry_index_of_proto(database->indexes->indexes[i], arena, &index);
        if (base_status_drop(status) == BASE_OK && qry_index_is_kept(&index))
            set_add(&set, &index, arena);
    }
    return set;
}

/* Empty if the text does not parse. */
static struct index_set entries_parse(ProtobufCBinaryData entries, struct base_arena *arena)
{
    const char *yaml = base_arena_printf(arena, YAML_HEAD "%.*s\n", BASE_FMT(ch_bytes_of(entries)));
    struct index_set set;
    struct base_status status =
        qry_index_parse_yaml(base_bytes_str(yaml), arena, &set.at, &set.count);
    return base_status_drop(status) == BASE_OK ? set : (struct index_set){ 0 };
}

/* The entries, one below the other. Their names are escaped. */
static ProtobufCBinaryData entries_of(const char *head, const struct index_set *set,
                                      const char *end, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    for (size_t i = 0; i < set->count; i++) {
        base_buf_put_str(&out, i ? "\n" : head);
        qry_index_put_stanza(&out, &set->at[i]);
    }
    base_buf_put_str(&out, end);
    return ch_data_of(base_buf_keep(arena, &out));
}

static ProtobufCBinaryData escaped(struct base_bytes text, struct base_arena *arena)
{
    struct base_buf out = { 0 };
    base_escape(text, false, &out);
    return ch_data_of(base_buf_keep(arena, &out));
}

void console__suggestion_add(const struct console__database *database, struct base_arena *arena,
                             CONSOLE_PB(ListQueriesReply) * reply)
{
    CONSOLE_PB(IndexSuggestion) *out = CONSOLE_NEW(arena, IndexSuggestion, index_suggestion);
    struct index_set kept = kept_indexes(database, arena), suggested = { 0 };

    for (size_t i = 0; i < reply->n_shapes; i++) {
        CONSOLE_PB(QueryShape) *shape = reply->shapes[i];
        if (!shape->missing_index.len ||
            !base_bytes_eq(ch_bytes_of(shape->project), database->project) ||
            !base_bytes_eq(ch_bytes_of(shape->database), database->database))
            continue;
        struct index_set lacked = entries_parse(shape->missing_index, arena), missing = { 0 };
        for (size_t k = 0; k < lacked.count; k++) {
            const struct qry_index *index = &lacked.at[k];
            if (set_serves(&kept, *index))
                continue;
            set_add(&missing, index, arena);
            if (kept.count + suggested.count < QRY_INDEXES_MAX && !set_serves(&suggested, *index))
                set_add(&suggested, index, arena);
        }
        shape->missing_index = entries_of("", &missing, "", arena);
        out->calls += missing.count ? shape->calls : 0;
        out->total_ns += missing.count ? shape->total_ns : 0;
    }
    if (!suggested.count)
        return;
    out->project = ch_data_of(database->project);
    out->database = ch_data_of(database->database);
    out->yaml = entries_of(YAML_HEAD, &suggested, "\n", arena);
    out->indexes = (uint32_t)suggested.count;
    BASE_GROW(arena, reply->suggestions, reply->n_suggestions);
    reply->suggestions[reply->n_suggestions++] = out;
}

/* ---- unused indexes ---- */

static int by_key(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

struct console__uses console__uses_merge(console__report *const *reports, size_t count,
                                         struct base_arena *arena)
{
    struct console__uses uses = { 0 };
    size_t room = 0;

    for (size_t i = 0; i < count; i++)
        room += reports[i] ? reports[i]->n_used_indexes : 0;
    uses.keys = BASE_NEW_ARRAY(arena, uint64_t, room);
    for (size_t i = 0; i < count; i++) {
        if (!reports[i])
            continue;
        uses.since_us = MAX(uses.since_us, reports[i]->used_since_us);
        for (size_t k = 0; k < reports[i]->n_used_indexes; k++)
            uses.keys[uses.count++] = reports[i]->used_indexes[k];
    }
    qsort(uses.keys, uses.count, sizeof(*uses.keys), by_key);
    return uses;
}

void console__unused_add(const struct console__database *database, const struct console__uses *uses,
                         struct base_arena *arena, CONSOLE_PB(ListQueriesReply) * reply)
{
    struct base_buf name = { 0 };

    for (size_t i = 0; uses->since_us && database->indexes && i < database->indexes->n_indexes;
         i++) {
        const qry_index_proto *listed = database->indexes->indexes[i];
        struct qry_index index;
        if (base_status_drop(qry_index_of_proto(listed, arena, &index)) != BASE_OK ||
            index.state != QRY_INDEX_READY)
            continue;
        base_buf_clear(&name);
        qry_index_put_name(&name, &index);
        uint64_t key =
            ch_query_index_key(database->project, database->database,
                               &(struct ch_query_index){ base_buf_bytes(&name), index.id });
        if (bsearch(&key, uses->keys, uses->count, sizeof(key), by_key))
            continue;
        CONSOLE_PB(UnusedIndex) *out = CONSOLE_NEW(arena, UnusedIndex, unused_index);
        out->project = escaped(database->project, arena);
        out->database = escaped(database->database, arena);
        out->id = ch_data_str(base_arena_printf(arena, "%" PRIu64, index.id));
        out->name = escaped(base_buf_bytes(&name), arena);
        out->since = (double)MAX(uses->since_us, listed->ready_since_us) / 1e6;
        BASE_GROW(arena, reply->unused, reply->n_unused);
        reply->unused[reply->n_unused++] = out;
    }
    base_buf_free(&name);
}
