/* salvage.c: see salvage.h.
 *
 * A member's last entries may never have been committed, and then say nothing about what another
 * leader acknowledged. So the bound comes from the last entry that the log calls written. */
#include "salvage.h"

#include <sys/param.h>

#include "txlayer/recovery.h"

/* A commit of a sharded database gets its timestamp from another shard, and may enter the log this
 * much later than commits with the same timestamp. */
#define STAMP_DELAY_US UINT64_C(10000000)

typedef Strata__Txlayer__V1__Agreed__Database database_t;

/* ---- reading ---- */

/* All entries that can be read, by index. One that was written later replaces all from its index
 * on. */
static const struct con_entry **entries_of(const struct con_survey *survey,
                                           struct base_arena *arena, size_t *count)
{
    size_t all = survey->entry_count + survey->stranded_count;
    const struct con_entry **entries = BASE_NEW_ARRAY(arena, const struct con_entry *, all);
    *count = 0;
    for (size_t i = 0; i < all; i++) {
        const struct con_entry *entry = i < survey->entry_count
                                            ? &survey->entries[i]
                                            : &survey->stranded[i - survey->entry_count];
        while (*count && entries[*count - 1]->index >= entry->index)
            --*count;
        entries[(*count)++] = entry;
    }
    return entries;
}

static bool decodes(const struct con_entry *logged, struct txn__entry *entry,
                    struct txn__zones *zones)
{
    return logged->kind == CON_ENTRY_COMMAND &&
           base_status_drop(txn__entry_decode(logged->data, entry, zones)) == BASE_OK;
}

static uint64_t written_of(struct txn__salvage *salvage, const struct txn__zones *zones)
{
    salvage->has_zones = zones->count > 1;
    return zones->count == 1 ? zones->at[0].written : 0;
}

static void commit_add(struct txn__salvage *salvage, const struct txn__logged *txn, bool written)
{
    BASE_GROW(&salvage->arena, salvage->commits, salvage->commit_count);
    salvage->commits[salvage->commit_count++] = (struct txn__salvaged){ *txn, written };
    salvage->limit = MAX(salvage->limit, txn->timestamp);
}

static void batch_take(struct txn__salvage *salvage, struct base_buf *body, bool has_steps,
                       uint64_t index, bool written)
{
    struct base_bytes steps = BASE_BYTES_EMPTY;
    struct txn__logged *txns;
    size_t count;
    if ((has_steps && !txn__body_take_steps(body, &steps)) ||
        base_status_drop(txn__body_decode(base_bytes_dup(&salvage->arena, base_buf_bytes(body)),
                                          &salvage->arena, &txns, &count)) != BASE_OK)
        return;
    for (size_t i = 0; i < count; i++)
        commit_add(salvage, &txns[i], written);
    /* It fails for a decision whose prepare record is lost. The partners know that one. */
    base_status_drop(txn__agreed_take(&salvage->agreed, index, steps, NULL, NULL));
}

/* Returns the index up to which the data table has all rows. */
static uint64_t image_take(struct txn__salvage *salvage, const struct con_survey *survey)
{
    struct txn__image image;
    struct txn__zones zones;
    if (!survey->snapshot_index ||
        base_status_drop(txn__image_decode(survey->state, &image, &zones)) != BASE_OK)
        return 0;
    salvage->limit = image.limit;
    salvage->closed = image.timestamp;
    salvage->ids = image.ids;
    base_status_drop(txn__agreed_load(&salvage->agreed, image.agreed));
    return written_of(salvage, &zones);
}

void txn__salvage_read(const struct con_survey *survey, struct txn__salvage *salvage)
{
    struct txn__entry entry;
    struct txn__zones zones;
    struct base_buf body = { 0 };
    size_t count;
    uint64_t term = 0;
    bool torn = false; /* the batch may have begun in an entry that is lost */
    *salvage =
        (struct txn__salvage){ .last = survey->snapshot_index, .last_term = survey->snapshot_term };
    const struct con_entry **entries = entries_of(survey, &salvage->arena, &count);
    uint64_t written = image_take(salvage, survey);
    for (size_t i = 0; i < count; i++)
        if (decodes(entries[i], &entry, &zones))
            written = MAX(written, written_of(salvage, &zones));
    for (size_t i = 0; i < count; i++) {
        uint64_t index = entries[i]->index;
        torn |= index != salvage->last + 1;
        salvage->last = index;
        salvage->last_term = entries[i]->term;
        if (!decodes(entries[i], &entry, &zones))
            continue;
        if (entry.term != term) /* L2 */
            base_buf_clear(&body);
        term = entry.term;
        salvage->limit = MAX(salvage->limit, entry.limit);
        base_buf_put_bytes(&body, entry.body);
        if (entry.more)
            continue;
        if (!torn)
            batch_take(salvage, &body, entry.steps, index, index <= written);
        if (index <= written)
            salvage->closed = MAX(salvage->closed, entry.closed);
        base_buf_clear(&body);
        torn = false;
    }
    base_buf_free(&body);
}

void txn__salvage_free(struct txn__salvage *salvage)
{
    txn__agreed_free(&salvage->agreed);
    base_arena_free(&salvage->arena);
}

uint64_t txn__salvage_safe_until(const struct txn__salvage *salvage)
{
    uint64_t until = salvage->closed;
    if (salvage->agreed.mapped)
        until -= MIN(until, STAMP_DELAY_US);
    if (salvage->least_dropped)
        until = MIN(until, salvage->least_dropped - 1);
    for (const struct txn__prepared *at = salvage->agreed.prepared; at; at = at->hh.next)
        until = MIN(until, at->step->timestamp - 1);
    return until;
}

struct base_status txn_recovery_survey(struct ch_env *env, const char *dir,
                                       struct base_arena *arena, struct txn_log_survey *survey)
{
    struct con_survey log;
    struct txn__salvage salvage;
    struct base_status status = con_survey(env, dir, &log);
    txn__salvage_read(&log, &salvage);
    *survey = (struct txn_log_survey){ log.damage ? base_arena_strdup(arena, log.damage) : NULL,
                                       salvage.last, txn__salvage_safe_until(&salvage) };
    txn__salvage_free(&salvage);
    con_survey_free(&log);
    return status;
}

/* ---- partners ---- */

static bool is_among(const uint32_t *shards, size_t count, uint32_t shard)
{
    for (size_t i = 0; i < count; i++)
        if (shards[i] == shard)
            return true;
    return false;
}

static txn__decided *decided_new(struct base_arena *arena, const void *attempt, uint64_t timestamp)
{
    txn__decided *decided = TXN__MESSAGE(arena, Decided, decided);
    decided->attempt = ch_data_of(base_bytes_dup(arena, base_bytes(attempt, TXN__ID_BYTES)));
    decided->timestamp = timestamp;
    return decided;
}

txn__partner *txn__partner_of(const struct txn__agreed *agreed, uint32_t from, uint32_t to,
                              struct base_arena *arena)
{
    txn__partner *partner = TXN__MESSAGE(arena, Partner, partner);
    partner->shard = from;
    partner->prepared = BASE_NEW_ARRAY(arena, txn__decided *, HASH_COUNT(agreed->prepared));
    partner->committed = BASE_NEW_ARRAY(arena, txn__decided *, HASH_COUNT(agreed->committed));
    partner->databases = BASE_NEW_ARRAY(arena, database_t *, HASH_COUNT(agreed->mapped));
    for (const struct txn__prepared *at = agreed->prepared; at; at = at->hh.next) {
        const txn__attempt *attempt = at->step->op->attempt;
        if (is_among(attempt->shards, attempt->n_shards, to))
            partner->prepared[partner->n_prepared++] =
                decided_new(arena, attempt->id.data, at->step->timestamp);
    }
    for (const struct txn__committed *at = agreed->committed; at; at = at->hh.next)
        if (is_among(at->shards, at->shard_count, to))
            partner->committed[partner->n_committed++] =
                decided_new(arena, at->attempt, at->timestamp);
    /* All maps: one that no longer names the shard tells it that it has left. */
    for (const struct txn__mapped *at = agreed->mapped; at; at = at->hh.next)
        partner->databases[partner->n_databases++] =
            (database_t *)ch_proto_copy(&at->database->base, arena);
    return partner;
}

/* 0: the attempt is not among them. */
static uint64_t timestamp_in(txn__decided *const *list, size_t count, const txn__attempt *attempt)
{
    for (size_t i = 0; i < count; i++)
        if (base_bytes_eq(ch_bytes_of(list[i]->attempt), ch_bytes_of(attempt->id)))
            return list[i]->timestamp;
    return 0;
}

/* SPREAD.md, P1. Returns the attempt's timestamp, or 0 if it has not happened. */
static uint64_t decision_of(const Strata__Txlayer__V1__Prepared *own, uint32_t shard,
                            txn__partner *const *partners, size_t count)
{
    const txn__attempt *attempt = own->op->attempt;
    uint64_t greatest = own->timestamp;
    bool all_prepared = true;
    for (size_t s = 0; s < attempt->n_shards; s++) {
        uint64_t prepared = attempt->shards[s] == shard ? own->timestamp : 0;
        for (txn__partner *const *at = partners; at < partners + count; at++) {
            if ((*at)->shard != attempt->shards[s])
                continue;
            uint64_t committed = timestamp_in((*at)->committed, (*at)->n_committed, attempt);
            if (committed)
                return committed;
            prepared = MAX(prepared, timestamp_in((*at)->prepared, (*at)->n_prepared, attempt));
        }
        all_prepared &= prepared > 0;
        greatest = MAX(greatest, prepared);
    }
    return all_prepared ? greatest : 0;
}

static void attempt_decide(struct txn__salvage *salvage, const Strata__Txlayer__V1__Prepared *own,
                           uint64_t timestamp)
{
    struct base_arena *arena = &salvage->arena;
    struct base_buf steps = { 0 };
    struct txn__logged txn;
    txn__step step = STRATA__TXLAYER__V1__STEP__INIT;
    if (timestamp &&
        txn__logged_decode(base_bytes_dup(arena, ch_bytes_of(own->op->transaction)), arena, &txn)) {
        txn.timestamp = timestamp;
        commit_add(salvage, &txn, false);
    } else if (!salvage->least_dropped || own->timestamp < salvage->least_dropped) {
        /* It may have happened, and the partners have forgotten it since (P6). */
        salvage->least_dropped = own->timestamp;
    }
    step.step_case = TXN__STEP(DECIDED);
    step.decided = decided_new(arena, own->op->attempt->id.data, timestamp);
    txn__step_put(&step, &steps);
    BASE_ASSERT(!base_failed(txn__agreed_take(&salvage->agreed, salvage->agreed.index + 1,
                                              base_buf_bytes(&steps), NULL, NULL)));
    base_buf_free(&steps);
}

void txn__salvage_settle(struct txn__salvage *salvage, uint32_t shard,
                         txn__partner *const *partners, size_t count)
{
    while (salvage->agreed.prepared) {
        const Strata__Txlayer__V1__Prepared *own = salvage->agreed.prepared->step;
        attempt_decide(salvage, own, decision_of(own, shard, partners, count));
    }
    /* The second pass finds a map that has let the shard go, after one that still names it. */
    for (int pass = 0; pass < 2; pass++)
        for (txn__partner *const *at = partners; at < partners + count; at++)
            for (size_t i = 0; i < (*at)->n_databases; i++) {
                const database_t *database = (*at)->databases[i];
                const struct txn__mapped *known =
                    txn__agreed_mapped(&salvage->agreed, ch_bytes_of(database->name));
                if (!database->map || base_status_drop(txn__map_check(database->map)) != BASE_OK ||
                    (known ? known->database->map->version >= database->map->version
                           : !txn__map_has(database->map, shard)))
                    continue;
                txn__agreed_adopt(&salvage->agreed, database);
                salvage->limit = MAX(salvage->limit, database->map->version);
            }
    for (size_t i = 0; i < count && salvage->agreed.mapped; i++) /* S3 */
        salvage->limit = MAX(salvage->limit, partners[i]->limit);
}
