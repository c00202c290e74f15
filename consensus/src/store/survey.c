/* survey.c: reads what can be read of a store, damaged or not (consensus/recover.h).
 *
 * A load stops at the first damage. The survey looks for whole batches at every sector, so damage
 * among entries that the snapshot covers costs nothing. Neither does one wrong byte in a sector, or
 * in a block of the snapshot.
 *
 * Invariants
 * 1. The surviving entries are a log that some leader had. A lost batch may have replaced entries,
 *    so after it an entry follows the ones before only if it has the term of the last of them.
 *    A group of one never replaces entries.
 * 2. The journal's batches are put in their places in memory, never on the disk. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "consensus/recover.h"
#include "journal_replay.h"
#include "store_local.h"

struct reading {
    struct con__store_local store; /* only `env`, `dir`, `member` and `corrected` */
    struct con_survey *survey;
    struct con_survey journal; /* that has batches of this store */
    char **names;
    size_t name_count;
    uint64_t sequence; /* of the next batch; 0: none was read yet */
    bool after_gap;    /* a batch is lost, and no entry has survived since */
    bool other_log;    /* the entries being read are not those that the snapshot was made of */
    bool corrected;    /* a byte of the snapshot */
    bool had_others;   /* some configuration has several members */
};

/* Takes `why`. */
static void damage_note(struct con_survey *survey, struct base_status why)
{
    if (base_failed(why) && (!survey->damage || survey->corrected)) {
        survey->damage = base_arena_strdup(&survey->arena, base_status_text(&why));
        survey->corrected = false;
    }
    base_status_free(&why);
}

static void correction_note(struct con_survey *survey, const char *where)
{
    if (survey->damage)
        return;
    survey->damage = base_arena_printf(
        &survey->arena, "%s has a wrong byte; its checksum corrects it, so the log has no gap",
        where);
    survey->corrected = true;
}

/* A file that cannot be read is damage. Only the end of the survey itself is a failure. */
static struct base_status file_outcome(struct con_survey *survey, struct base_status status)
{
    if (status.code == BASE_CANCELLED || status.code == BASE_PERMISSION_DENIED || ch_cancelled())
        return status;
    damage_note(survey, status);
    return BASE_STATUS_OK;
}

/* ---- entries ---- */

/* Invariant 1. */
static bool entry_follows(const struct reading *reading, const struct con_entry *entry)
{
    const struct con_survey *survey = reading->survey;
    uint64_t before = entry->index - survey->snapshot_index - 1;

    if (reading->other_log || before > survey->entry_count)
        return false;
    uint64_t term = before ? survey->entries[before - 1].term : survey->snapshot_term;

    return before && reading->after_gap && reading->had_others ? entry->term == term
                                                               : entry->term >= term;
}

static void entry_take(struct reading *reading, struct con_entry entry)
{
    struct con_survey *survey = reading->survey;
    struct con_config config;

    survey->term = MAX(survey->term, entry.term);
    if (entry.index <= survey->snapshot_index) { /* it replaced all later ones */
        survey->entry_count = survey->stranded_count = 0;
        reading->other_log =
            entry.index == survey->snapshot_index && entry.term != survey->snapshot_term;
        return;
    }
    if (entry.kind == CON_ENTRY_CONFIG)
        reading->had_others |=
            base_status_drop(con_config_decode(entry.data, &config)) != BASE_OK || config.count > 1;
    entry.data = base_bytes_dup(&survey->arena, entry.data);
    if (!entry_follows(reading, &entry)) {
        while (survey->stranded_count && /* a later leader has replaced them */
               survey->stranded[survey->stranded_count - 1].index >= entry.index)
            survey->stranded_count--;
        BASE_GROW(&survey->arena, survey->stranded, survey->stranded_count);
        survey->stranded[survey->stranded_count++] = entry;
        return;
    }
    survey->entry_count = entry.index - survey->snapshot_index - 1;
    survey->stranded_count = 0;
    BASE_GROW(&survey->arena, survey->entries, survey->entry_count);
    survey->entries[survey->entry_count++] = entry;
    reading->after_gap = false;
}

static void batch_take(struct reading *reading, struct con_batch batch)
{
    struct con_survey *survey = reading->survey;
    struct con_record record;

    reading->after_gap |= batch.sequence != reading->sequence;
    reading->sequence = batch.sequence + 1;
    while (con__record_take(&batch.records, &record)) {
        if (record.kind == CON_RECORD_ENTRY) {
            entry_take(reading, record.entry);
            continue;
        }
        survey->term = MAX(survey->term, record.term);
        if (record.kind == CON_RECORD_SNAPSHOT && record.index <= survey->snapshot_index) {
            survey->entry_count = survey->stranded_count = 0;
            reading->other_log = false;
        } else if (record.kind == CON_RECORD_SNAPSHOT) { /* that snapshot is lost */
            reading->other_log = true;
        }
    }
}

/* ---- segments ---- */

/* Invariant 2. */
static void journal_apply(const struct reading *reading, uint64_t number, struct base_buf *segment)
{
    const struct con_survey *journal = &reading->journal;
    struct base_buf sectors = { 0 };

    for (size_t i = 0; i < journal->entry_count + journal->stranded_count; i++) {
        const struct con_entry *entry = i < journal->entry_count
                                            ? &journal->entries[i]
                                            : &journal->stranded[i - journal->entry_count];
        struct con__redo redo;

        if (!con__redo_take(entry->data, &redo) || redo.member != reading->store.member ||
            redo.segment != number || redo.batch.records.len > CON_RECORDS_BYTES_MAX)
            continue;
        base_buf_clear(&sectors);
        con__batch_put(&redo.batch, &sectors);
        if (redo.offset <= segment->len && sectors.len <= segment->len - redo.offset)
            memcpy(segment->data + redo.offset, sectors.data, sectors.len);
    }
    base_buf_free(&sectors);
}

/* Takes the whole batches, wherever they are. Returns the first damage. */
static struct base_status sectors_take(struct reading *reading, struct base_bytes segment)
{
    struct base_status damage = BASE_STATUS_OK;
    struct base_buf payload = { 0 };
    size_t len;

    for (size_t at = CON_SECTOR; at + CON_SECTOR <= segment.len; at += len) {
        struct base_bytes rest = base_bytes(segment.data + at, segment.len - at);
        struct con_batch batch;
        const char *why = NULL;
        enum con_scan scan = con__batch_take(rest, reading->sequence, &payload, &batch, &len, &why);

        if (scan == CON_SCAN_WHOLE) {
            batch_take(reading, batch);
            continue;
        }
        if (scan != CON_SCAN_CORRUPT)
            break;
        if (!base_failed(damage))
            damage = base_status_make(BASE_DATA_LOSS, "%s, at byte %zu", why, at + len);
        reading->after_gap = true;
        len = con__batch_find(rest, &reading->sequence);
    }
    base_buf_free(&payload);
    return damage;
}

static CH_WAITS struct base_status segment_read(struct reading *reading, uint64_t number)
{
    struct con_survey *survey = reading->survey;
    struct base_buf bytes = { 0 };
    struct con_segment_head head;
    const char *why = NULL;
    size_t len;
    char *path = con__store_path(&reading->store, CON_SEGMENT_PREFIX, number, "");
    struct base_status status =
        ch_file_read_all(reading->store.env, path, CON_SEGMENT_BYTES_MAX, &bytes);
    size_t wrong = con__sectors_correct(bytes.data, bytes.len);

    if (wrong < bytes.len)
        correction_note(
            survey, base_arena_printf(&survey->arena, "%s: sector %zu", path, wrong / CON_SECTOR));
    if (!base_failed(status) && bytes.len >= CON_SECTOR &&
        con__segment_head_take(bytes.data, &head)) {
        reading->store.member = reading->store.member ? reading->store.member : head.member;
        reading->after_gap |= head.sequence != reading->sequence;
        reading->sequence = head.sequence;
        survey->term = MAX(survey->term, head.term);
        if (head.member != reading->store.member)
            bytes.len = 0;
        if (head.size != bytes.len)
            status = base_status_make(BASE_DATA_LOSS, "it was cut short, or is another member's");
    } else if (!base_failed(status)) { /* a spare, or the head is torn or damaged */
        if (con__segment_scan(base_buf_bytes(&bytes), reading->sequence, &head, &len, &why) ==
            CON_SCAN_CORRUPT)
            status = base_status_make(BASE_DATA_LOSS, "%s, at byte %zu", why, len);
    }
    status = file_outcome(survey, base_status_wrap(status, "%s", path));
    journal_apply(reading, number, &bytes);
    damage_note(survey,
                base_status_wrap(sectors_take(reading, base_buf_bytes(&bytes)), "%s", path));
    base_buf_free(&bytes);
    free(path);
    return status;
}

/* ---- a directory ---- */

/* Takes the newest snapshot that is whole. An older one is there only after a crash. */
static CH_WAITS struct base_status snapshot_read(struct reading *reading)
{
    struct con_survey *survey = reading->survey;

    reading->store.corrected = &reading->corrected;
    for (size_t i = reading->name_count; i > 0 && !survey->snapshot_index; i--) {
        struct con__snapshot_meta meta = { 0 };
        struct base_buf state = { 0 };
        uint64_t index;

        if (!con__store_name_parse(reading->names[i - 1], CON_SNAPSHOT_PREFIX, &index))
            continue;
        struct base_status status = con__snapshot_load(&reading->store, index, &meta, &state);

        if (meta.member && !reading->store.member) { /* the file ID is lost */
            reading->store.member = meta.member;
            base_status_free(&status);
            status = con__snapshot_load(&reading->store, index, &meta, &state);
        }
        survey->term = MAX(survey->term, meta.term);
        if (!base_failed(status)) {
            survey->snapshot_index = index;
            survey->snapshot_term = meta.term;
            survey->state = base_bytes_dup(&survey->arena, base_buf_bytes(&state));
            survey->config = meta.config;
        }
        if (reading->corrected)
            correction_note(survey, base_arena_printf(&survey->arena, "%s/%s", survey->source,
                                                      reading->names[i - 1]));
        reading->had_others |= survey->config.count > 1;
        base_buf_free(&state);
        BASE_TRY(file_outcome(survey, status));
    }
    return BASE_STATUS_OK;
}

static void conclude(struct con_survey *survey)
{
    const struct con_member *self = con_config_member(&survey->config, survey->member);
    struct con_config config;

    if (self && self->witness) { /* in the snapshot's configuration */
        survey->snapshot_index = survey->snapshot_term = 0;
        survey->entry_count = 0;
    }
    survey->last = survey->snapshot_index + survey->entry_count;
    survey->last_term = survey->snapshot_term;
    for (size_t i = 0; i < survey->entry_count; i++) {
        const struct con_entry *entry = &survey->entries[i];

        survey->last_term = entry->term;
        if (entry->kind == CON_ENTRY_CONFIG &&
            base_status_drop(con_config_decode(entry->data, &config)) == BASE_OK) {
            survey->config = config;
            survey->config.index = entry->index;
        }
    }
}

static void gaps_note(struct con_survey *survey)
{
    if (survey->stranded_count == 0)
        return;
    uint64_t end = survey->stranded[survey->stranded_count - 1].index;

    survey->damage = base_arena_printf(&survey->arena,
                                       "%s; a gap follows entry %" PRIu64
                                       ", and %zu of the %" PRIu64 " later entries can be read",
                                       survey->damage, survey->last, survey->stranded_count,
                                       MAX(end - MIN(end, survey->last), survey->stranded_count));
}

/* Lists the directory. A missing one is empty. */
static CH_WAITS struct base_status reading_begin(struct ch_env *env, const char *dir,
                                                 struct con_survey *survey, struct reading *reading)
{
    *reading = (struct reading){ .store = { .env = env }, .survey = survey };
    survey->source = reading->store.dir = base_arena_strdup(&survey->arena, dir);
    return base_status_unless(
        ch_dir_list(env, dir, &survey->arena, &reading->names, &reading->name_count),
        BASE_NOT_FOUND);
}

static CH_WAITS struct base_status files_read(struct reading *reading)
{
    struct con_survey *survey = reading->survey;
    struct base_status id = con__store_id_read(&reading->store);
    bool has_id = id.code != BASE_NOT_FOUND, has_segments = false;
    uint64_t number;

    BASE_TRY(file_outcome(survey, base_status_unless(id, BASE_NOT_FOUND)));
    BASE_TRY(snapshot_read(reading));
    for (size_t i = 0; i < reading->name_count; i++) {
        if (!con__store_name_parse(reading->names[i], CON_SEGMENT_PREFIX, &number))
            continue;
        has_segments = true;
        BASE_TRY(segment_read(reading, number));
    }
    if (reading->other_log && (!survey->damage || survey->corrected))
        survey->stranded_count = 0; /* a snapshot from the leader has replaced them */
    survey->member = reading->store.member;
    conclude(survey);
    if (survey->stranded_count || (has_id ? !has_segments : survey->term > 0))
        damage_note(survey,
                    base_status_make(BASE_DATA_LOSS, "%s: a file is missing", survey->source));
    gaps_note(survey);
    return BASE_STATUS_OK;
}

/* The n-th newest store that was set aside in the directory, from 0. NULL: there are fewer. */
static const char *aside_at(const struct reading *reading, struct base_arena *arena, size_t n)
{
    unsigned long newest =
        con__aside_newest(reading->names, reading->name_count, CON_DAMAGED_PREFIX);

    return n < newest ? base_arena_printf(arena, "%s/" CON_DAMAGED_PREFIX "%lu", reading->store.dir,
                                          newest - n)
                      : NULL;
}

/* Reads the journal that the store's mark names. It may have been set aside. */
static CH_WAITS struct base_status journal_read(struct reading *reading, const char *home)
{
    struct base_arena *arena = &reading->survey->arena;
    const char *slash = strrchr(home, '/');
    const char *dir =
        base_arena_printf(arena, "%.*sjournal", slash ? (int)(slash - home) + 1 : 0, home);
    struct con_survey names = { 0 };
    struct reading live, journal;
    uint64_t mark = 0, number;

    for (size_t i = 0; i < reading->name_count; i++)
        if (con__store_name_parse(reading->names[i], CON_MARK_PREFIX, &number))
            mark = number;
    if (!mark)
        return BASE_STATUS_OK;
    struct base_status status = reading_begin(reading->store.env, dir, &names, &live);

    for (size_t n = 0; dir && !base_failed(status) && reading->journal.member != mark; n++) {
        con_survey_free(&reading->journal);
        status = reading_begin(reading->store.env, dir, &reading->journal, &journal);
        if (!base_failed(status))
            status = files_read(&journal);
        dir = aside_at(&live, arena, n);
    }
    con_survey_free(&names);
    if (reading->journal.member == mark && reading->journal.corrected)
        correction_note(reading->survey, reading->journal.source);
    else if (reading->journal.member != mark || reading->journal.damage)
        damage_note(reading->survey,
                    base_status_make(BASE_DATA_LOSS,
                                     "%s: its newest writes are in a journal that is damaged or "
                                     "missing",
                                     reading->store.dir));
    return status;
}

/* `home` is the store's own directory. `dir` is the same, or one that was set aside in it. */
static CH_WAITS struct base_status store_read(struct ch_env *env, const char *home, const char *dir,
                                              struct con_survey *survey, struct reading *reading)
{
    struct base_status status = reading_begin(env, dir, survey, reading);

    for (size_t i = 0; i < reading->name_count; i++)
        if (strcmp(reading->names[i], CON_REMOVED_NAME) == 0)
            return status;
    if (!base_failed(status))
        status = journal_read(reading, home);
    if (!base_failed(status))
        status = files_read(reading);
    con_survey_free(&reading->journal);
    return status;
}

static bool is_empty(const struct con_survey *survey)
{
    return !survey->last && !survey->stranded_count && !survey->damage && !survey->config.count;
}

static CH_WAITS struct base_status survey_take(struct ch_env *env, const char *dir,
                                               struct con_survey *survey)
{
    struct con_survey aside = { 0 };
    struct reading reading, unused;

    *survey = (struct con_survey){ 0 };
    BASE_TRY(con__replacement_finish_closed(env, dir));
    struct base_status status = store_read(env, dir, dir, survey, &reading);
    const char *newest = aside_at(&reading, &survey->arena, 0);

    if (!base_failed(status) && is_empty(survey) && newest)
        status = store_read(env, dir, newest, &aside, &unused);
    if (!is_empty(&aside)) {
        con_survey_free(survey);
        *survey = aside;
    } else {
        con_survey_free(&aside);
    }
    return base_status_wrap(status, "survey %s", dir);
}

/* A read error may pass, and a recovery gives up what is damaged. So damage must show twice. */
struct base_status con_survey(struct ch_env *env, const char *dir, struct con_survey *survey)
{
    struct con_survey again;

    BASE_TRY(survey_take(env, dir, survey));
    if (!survey->damage || survey->corrected)
        return BASE_STATUS_OK;
    struct base_status status = survey_take(env, dir, &again);
    bool better = !base_failed(status) && (!again.damage || again.last > survey->last);

    con_survey_free(better ? survey : &again);
    if (better)
        *survey = again;
    return status;
}

void con_survey_replace(struct con_survey *survey, struct base_bytes state)
{
    survey->state = state;
    survey->snapshot_index = survey->last + 1;
    survey->snapshot_term = MAX(survey->last_term, 1);
    survey->entry_count = 0;
}

void con_survey_free(struct con_survey *survey)
{
    base_arena_free(&survey->arena);
    *survey = (struct con_survey){ 0 };
}
