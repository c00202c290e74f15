/* salvage.c: see salvage.h.
 *
 * A member's last entries may never have been committed, and then say nothing about what another
 * leader acknowledged. So the bound comes from the last entry that the log calls written.
 *
 * A commit has its own timestamp and whole rows, so a gap before it does not change its meaning.
 * But the first entry behind a gap may be a later piece of a batch (L2), and begin inside a user's
 * value. Its commits count only if the log shows that a batch begins there. Its steps always count,
 * because they are found from the batch's end. */
#include "salvage.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/codec.h"
#include "txlayer/recovery.h"

/* A commit of a sharded database gets its timestamp from another shard, and may enter the log this
 * much later than commits with the same timestamp. */
#define STAMP_DELAY_US UINT64_C(10000000)

typedef Strata__Txlayer__V1__Agreed__Database database_t;

/* ---- reading ---- */

struct reading {
    struct txn__salvage *salvage;
    const struct con_entry **entries;
    size_t count;
    uint64_t *ends;   /* for each entry, the index that it calls written; no batch spans one */
    uint64_t written; /* the data table has all rows up to this index */
    struct txn__pieces pieces;
    bool torn;                      /* the batch may have begun in an entry that is lost */
    uint64_t lost_first, lost_last; /* of the unusable entries above `written`; 0: there are none */
};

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

/* Makes a commit of a prepare record. False: it has none. */
static bool share_add(struct txn__salvage *salvage, const Strata__Txlayer__V1__Prepared *own,
                      uint64_t timestamp, bool written)
{
    struct base_arena *arena = &salvage->arena;
    struct txn__logged txn;
    if (!txn__logged_decode(base_bytes_dup(arena, ch_bytes_of(own->op->transaction)), arena, &txn))
        return false;
    txn.timestamp = timestamp;
    commit_add(salvage, &txn, written);
    return true;
}

/* The commits that a torn batch decides are also in their prepare records. */
static struct base_status shares_take(struct txn__salvage *salvage, struct base_bytes steps,
                                      bool written)
{
    for (struct base_bytes bytes; base_take_lenbytes(&steps, &bytes);) {
        ProtobufCMessage *message;
        BASE_TRY(ch_proto_decode(&strata__txlayer__v1__step__descriptor, bytes, &salvage->arena,
                                 &message));
        const txn__step *step = (txn__step *)message;
        if (step->step_case != TXN__STEP(DECIDED) || !step->decided->timestamp)
            continue;
        const struct txn__prepared *own =
            txn__agreed_prepared(&salvage->agreed, ch_bytes_of(step->decided->attempt));
        if (own)
            share_add(salvage, own->step, step->decided->timestamp, written);
    }
    return BASE_STATUS_OK;
}

static struct base_status commits_take(struct txn__salvage *salvage, struct base_bytes body,
                                       bool written)
{
    struct txn__logged *txns;
    size_t count;
    BASE_TRY(
        txn__body_decode(base_bytes_dup(&salvage->arena, body), &salvage->arena, &txns, &count));
    for (size_t i = 0; i < count; i++)
        commit_add(salvage, &txns[i], written);
    return BASE_STATUS_OK;
}

static void loss_note(struct reading *reading, uint64_t first, uint64_t last)
{
    if (last <= reading->written)
        return;
    if (!reading->lost_first)
        reading->lost_first = MAX(first, reading->written + 1);
    reading->lost_last = last;
}

static bool begins_batch(const struct reading *reading, uint64_t index)
{
    for (size_t i = 0; i < reading->count; i++)
        if (reading->ends[i] + 1 == index)
            return true;
    return false;
}

static struct base_status command_take(struct reading *reading, const struct con_entry *logged)
{
    struct txn__salvage *salvage = reading->salvage;
    struct txn__taken taken;
    bool written = logged->index <= reading->written;
    struct base_status status =
        txn__entry_take(&reading->pieces, logged->index, logged->data, &taken);
    if (reading->torn && (base_failed(status) || taken.commits.len))
        loss_note(reading, taken.first, logged->index);
    if (reading->torn) /* its head decodes (heads_read), but its steps may begin in a lost piece */
        status = base_status_unless(status, BASE_DATA_LOSS);
    if (base_failed(status) || taken.entry.more)
        return status;
    struct base_bytes steps = base_buf_bytes(&taken.steps);
    status = reading->torn ? shares_take(salvage, steps, written)
                           : commits_take(salvage, base_buf_bytes(&taken.commits), written);
    if (!base_failed(status))
        status = txn__agreed_take(&salvage->agreed, logged->index, steps, NULL, NULL);
    if (written)
        salvage->closed = MAX(salvage->closed, taken.entry.closed);
    reading->torn = false;
    base_buf_free(&taken.commits);
    base_buf_free(&taken.steps);
    return status;
}

/* A term begins with an empty entry. If a stranded term does not, then its first entries are lost,
 * and those before it are ones that they had replaced. */
static struct base_status entry_take(struct reading *reading, const struct con_entry *logged,
                                     bool stranded)
{
    struct txn__salvage *salvage = reading->salvage;
    bool begins_term = logged->kind == CON_ENTRY_NO_OP;
    if (logged->index != salvage->last + 1 ||
        (stranded && logged->term != salvage->last_term && !begins_term)) {
        loss_note(reading, reading->pieces.first ?: MIN(salvage->last + 1, logged->index - 1),
                  logged->index - 1);
        txn__pieces_drop(&reading->pieces);
        reading->torn = salvage->agreed.has_gap = true;
    }
    if (reading->torn && (begins_term || begins_batch(reading, logged->index)))
        reading->torn = false;
    salvage->last = logged->index;
    salvage->last_term = logged->term;
    return logged->kind == CON_ENTRY_COMMAND ? command_take(reading, logged) : BASE_STATUS_OK;
}

static struct base_status image_take(struct reading *reading, struct base_bytes state)
{
    struct txn__salvage *salvage = reading->salvage;
    struct txn__image image;
    struct txn__zones zones;
    BASE_TRY(txn__image_decode(state, &image, &zones));
    salvage->limit = image.limit;
    salvage->closed = salvage->since = image.timestamp;
    salvage->ids = image.ids;
    reading->written = written_of(salvage, &zones);
    return txn__agreed_load(&salvage->agreed, image.agreed);
}

/* Only later entries tell whether the data table has an entry's rows. */
static struct base_status heads_read(struct reading *reading)
{
    struct txn__salvage *salvage = reading->salvage;
    reading->ends = BASE_NEW_ARRAY(&salvage->arena, uint64_t, reading->count);
    for (size_t i = 0; i < reading->count; i++) {
        const struct con_entry *logged = reading->entries[i];
        struct txn__entry entry;
        struct txn__zones zones;
        if (logged->kind != CON_ENTRY_COMMAND)
            continue;
        BASE_TRY(base_status_wrap(txn__entry_decode(logged->data, &entry, &zones), "entry %" PRIu64,
                                  logged->index));
        reading->ends[i] = written_of(salvage, &zones);
        reading->written = MAX(reading->written, reading->ends[i]);
        salvage->limit = MAX(salvage->limit, entry.limit);
    }
    return BASE_STATUS_OK;
}

static const char *damage_text(const struct reading *reading, const char *damage)
{
    struct base_arena *arena = &reading->salvage->arena;
    if (!damage || !reading->salvage->agreed.has_gap)
        return damage;
    if (!reading->lost_first)
        return base_arena_printf(arena, "%s; the commits in the gap had reached the data table",
                                 damage);
    return base_arena_printf(arena, "%s; commits of entries %" PRIu64 " to %" PRIu64 " may be lost",
                             damage, reading->lost_first, reading->lost_last);
}

struct base_status txn__salvage_read(const struct con_survey *survey, struct txn__salvage *salvage)
{
    struct reading reading = { .salvage = salvage };
    *salvage =
        (struct txn__salvage){ .last = survey->snapshot_index, .last_term = survey->snapshot_term };
    reading.entries = entries_of(survey, &salvage->arena, &reading.count);
    struct base_status status =
        survey->snapshot_index ? image_take(&reading, survey->state) : BASE_STATUS_OK;
    if (!base_failed(status))
        status = heads_read(&reading);
    for (size_t i = 0; i < reading.count && !base_failed(status); i++) {
        const struct con_entry *logged = reading.entries[i];
        bool stranded = survey->stranded_count && logged->index >= survey->stranded[0].index;
        status = base_status_wrap(entry_take(&reading, logged, stranded), "entry %" PRIu64,
                                  logged->index);
    }
    txn__pieces_drop(&reading.pieces);
    salvage->damage = damage_text(&reading, survey->damage);
    return base_status_wrap(status, "this version of Strata cannot use the log in %s",
                            survey->source);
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

static bool is_only_voter(const struct con_survey *survey)
{
    bool votes = false;
    for (uint32_t i = 0; i < survey->config.count; i++) {
        const struct con_member *member = &survey->config.members[i];
        if (member->id == survey->member)
            votes = member->voter;
        else if (member->voter || member->voter_old)
            return false;
    }
    return votes;
}

bool txn__salvage_is_complete(const struct txn__salvage *salvage, const struct con_survey *survey,
                              uint64_t term_seen, uint64_t timestamp)
{
    if (salvage->agreed.has_gap)
        return false;
    if (salvage->closed >= timestamp)
        return true;
    /* Nothing is committed without a group's only voter. But damage may have cut the end off its
     * log, and a later term shows that a recovery has replaced the group. */
    return is_only_voter(survey) && (!survey->damage || survey->corrected) &&
           survey->term >= term_seen;
}

struct base_status txn_recovery_survey(struct ch_env *env, const char *dir,
                                       struct base_arena *arena, struct txn_log_survey *survey)
{
    struct con_survey log;
    struct txn__salvage salvage = { 0 };
    struct base_status status = con_survey(env, dir, &log);
    if (!base_failed(status))
        status = txn__salvage_read(&log, &salvage);
    *survey =
        (struct txn_log_survey){ salvage.damage ? base_arena_strdup(arena, salvage.damage) : NULL,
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
        if (!at->shard_count || is_among(at->shards, at->shard_count, to))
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

static void drop_note(struct txn__salvage *salvage, uint64_t timestamp)
{
    if (!salvage->least_dropped || timestamp < salvage->least_dropped)
        salvage->least_dropped = timestamp;
}

/* The prepare records of a partner's attempts may have been in a gap. If the decision has survived,
 * it must stay until the partner has it (P6). If not, this shard's part may be lost. */
static void attempts_match(struct txn__salvage *salvage, uint32_t partner,
                           txn__decided *const *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct base_bytes id = ch_bytes_of(list[i]->attempt);
        struct txn__committed *committed = txn__agreed_committed(&salvage->agreed, id);
        if (!committed && !txn__agreed_prepared(&salvage->agreed, id))
            drop_note(salvage, list[i]->timestamp);
        else if (committed && !is_among(committed->shards, committed->shard_count, partner))
            txn__agreed_add_shard(&salvage->agreed, committed, partner);
    }
}

static void attempt_decide(struct txn__salvage *salvage, const Strata__Txlayer__V1__Prepared *own,
                           uint64_t timestamp)
{
    struct base_arena *arena = &salvage->arena;
    struct base_buf steps = { 0 };
    txn__step step = STRATA__TXLAYER__V1__STEP__INIT;
    /* It may have happened, and the partners have forgotten it since (P6). */
    if (!timestamp || !share_add(salvage, own, timestamp, false))
        drop_note(salvage, own->timestamp);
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
    for (size_t i = 0; i < count && salvage->agreed.has_gap; i++) {
        const txn__partner *partner = partners[i];
        attempts_match(salvage, partner->shard, partner->prepared, partner->n_prepared);
        attempts_match(salvage, partner->shard, partner->committed, partner->n_committed);
    }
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
