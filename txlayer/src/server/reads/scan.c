/* scan.c: makes one page of a scan: README.md, invariants R1 to R9 and D1 to D4.
 *
 * A page that is not cached (pages.h) is read in parts. Each part comes from the table, and is
 * merged with what the database's owners know of the same keys (owners.h, merge.h). Where earlier
 * scans have left gaps (gaps.h), a part reads only the keys that may be live. Elsewhere it reads a
 * range. A second part costs another trip. So the first asks for a few more rows than the page
 * lacks, and for as many deleted ones as the last scans met. The next ask for more and more. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "chassis/trace.h"
#include "message.h"
#include "owners.h"

enum {
    SPARE_ROWS = 64,
    SPARE_SHIFT = 6,
    SPARE_MAX = 8192,
    FEW = 8,
    GAP_ROWS_MIN = 8,  /* tombstones that are worth a gap of their own */
    MANY_DEAD = 1024,  /* tombstones of a page, from which on scans take turns */
    ABSENT_MAX = 1024, /* keys that a page may ask for in vain, before it prefers ranges */
    DEAD_UNIT = 16,    /* of lead->dead_share */
    DEAD_SHARE_MAX = 8 * DEAD_UNIT,
    DEAD_MEMORY = 8, /* scans */
    RUN_ROWS_MAX = 4 * TXN__PAGE_ROWS,
    RUN_DEAD_MAX =
        2 * TXN__KEY_ROWS, /* tombstones for each live row, from which on gaps are faster */
};

struct scan {
    struct txn__lead *lead;
    struct txn__owners owners;
    bool descending;
    ch_time until;              /* then the page ends with what it has */
    struct base_bytes from, to; /* the places between which the rest of the range lies */
    struct txn__page page;
    size_t spare, looked; /* table rows */
    size_t looks_max;     /* The page ends when it has looked at so many. */
    size_t found_spare;   /* live table rows to ask for, beyond what the page lacks */
    size_t keys_read;     /* in gaps */
    size_t keys_absent;   /* of those: they are newer than the scan, or have left the table */
    bool after_gap;       /* a gap ends at `from` */
    bool busy;            /* the page has rows that the table may lack */
};

static bool nothing_left(const struct scan *scan)
{
    return !txn__comes_before(scan->from, scan->to, scan->descending);
}

static struct base_bytes full_key(const struct scan *scan, const struct txn__page_row *row,
                                  struct base_arena *arena)
{
    return txn__full_key_in(arena, ch_bytes_of(scan->owners.request->database), row->key);
}

/* ---- the size of a part ---- */

static size_t rows_lacking(const struct scan *scan)
{
    return scan->page.row_max - scan->page.count;
}

static size_t few(size_t lacking)
{
    return lacking / 2 + FEW < SPARE_ROWS ? lacking / 2 + FEW : SPARE_ROWS;
}

/* Deleted rows that the first part is likely to meet. */
static size_t likely_dead(const struct scan *scan, size_t lacking)
{
    return (lacking < SPARE_ROWS ? lacking : SPARE_ROWS) * scan->lead->dead_share / DEAD_UNIT;
}

static void learn_dead_share(const struct scan *scan)
{
    struct txn__lead *lead = scan->lead;
    size_t found = scan->page.count;
    if (!found || scan->looked < found)
        return;
    size_t share = (scan->looked - found) * DEAD_UNIT / found;
    share = share < DEAD_SHARE_MAX ? share : DEAD_SHARE_MAX;
    lead->dead_share =
        (uint32_t)((lead->dead_share * (DEAD_MEMORY - 1) + share + DEAD_MEMORY / 2) / DEAD_MEMORY);
}

static size_t more(size_t spare)
{
    return spare ? MIN(spare << SPARE_SHIFT, SPARE_MAX) : SPARE_ROWS;
}

/* ---- one part ---- */

static struct txn__part part_to(const struct scan *scan, struct base_bytes to,
                                struct base_arena *arena)
{
    return (struct txn__part){ .descending = scan->descending,
                               .from = scan->from,
                               .to = to,
                               .timestamp = scan->owners.timestamp,
                               .looks_max = scan->looks_max,
                               .arena = arena };
}

/* Reads the table's rows of a part. The caller has set the range's order, keys and limits of
 * rows. */
static CH_WAITS struct base_status read_table(const struct scan *scan, struct txn__data_range range,
                                              struct txn__part *part, bool *complete)
{
    struct txn__table_row *rows;
    range.from = scan->descending ? part->to : part->from;
    range.to = scan->descending ? part->from : part->to;
    range.bulk = scan->owners.request->bulk;
    range.timestamp = part->timestamp;
    range.bytes_max = scan->page.byte_max - scan->page.bytes;
    range.small_bytes = scan->page.small_bytes;
    if (range.small_bytes)
        range.bytes_max = MIN(range.bytes_max, range.small_bytes);
    range.until = scan->until;
    /* A tombstone matters only if it hides an older row that an owner has told of. */
    range.deletes_from = part->timestamp + 1;
    for (size_t i = 0; scan->owners.lane && i < part->recent_count; i++)
        if (part->recent[i].seen.found)
            range.deletes_from = MIN(range.deletes_from, part->recent[i].seen.timestamp);
    BASE_TRY(txn__data_scan(scan->lead->shard->tables, &range, scan->owners.deadline, part->arena,
                            &rows, &part->count, complete));
    for (size_t i = 0; range.descending != scan->descending && i < part->count / 2; i++) {
        struct txn__table_row row = rows[i];
        rows[i] = rows[part->count - 1 - i];
        rows[part->count - 1 - i] = row;
    }
    part->table = rows;
    return scan->lead->closed ? txn__lead_gone(scan->lead) : BASE_STATUS_OK;
}

/* Records the gaps of a part whose rows are the page's from `first` on. Among many live rows, only
 * the gap before the first is of use. */
static void record_gaps(struct scan *scan, const struct txn__part *part, size_t first, bool by_keys)
{
    size_t live = scan->page.count - first, dead = part->looks - live;
    bool sparse = by_keys || dead - part->dead_first >= live * TXN__KEY_ROWS;
    struct txn__stretch seen = { .descending = scan->descending,
                                 .from = part->from,
                                 .to = part->reached,
                                 .keys.max = sparse ? live : 0,
                                 .newest = part->timestamp,
                                 .credit = sparse ? dead : part->dead_first };
    if (!by_keys && !scan->after_gap && seen.credit < GAP_ROWS_MIN)
        return;
    for (size_t i = first; i < scan->page.count; i++) {
        struct base_bytes key = full_key(scan, &scan->page.rows[i], part->arena);
        if (!txn__keys_add(&seen.keys, key, part->arena)) {
            seen.to = txn__place(part->arena, key, scan->descending, false);
            break;
        }
    }
    txn__gaps_add(scan->lead->gaps, &seen, txn__conflict_floor(scan->lead->conflict));
    scan->after_gap = sparse;
}

/* This ends a scan with `small_bytes`, as the table's refusal of a large page does. */
static struct base_status page_too_large()
{
    return base_status_make(BASE_RESOURCE_EXHAUSTED, "the page is too large for a small read");
}

/* Adds a part's rows to the page, and moves the scan behind them. */
static struct base_status take_part(struct scan *scan, struct txn__part *part, bool by_keys)
{
    size_t first = scan->page.count;
    txn__merge(part, &scan->page);
    if (scan->page.too_large) /* the part lacks a live row, so it must record no gap */
        return page_too_large();
    record_gaps(scan, part, first, by_keys);
    for (size_t i = 0; i < part->recent_count && !scan->busy; i++)
        scan->busy = txn__key_before(part->recent[i].key, part->reached, scan->descending);
    scan->from = base_bytes_dup(scan->page.arena, part->reached);
    scan->looked += part->looks;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_range(struct scan *scan, struct base_arena *scratch)
{
    size_t lacking = rows_lacking(scan), found = 0;
    struct txn__part part = part_to(scan, scan->to, scratch);
    const struct txn__data_range range = {
        .descending = scan->descending,
        .rows_max =
            lacking + (scan->spare ? scan->spare : few(lacking) + likely_dead(scan, lacking)),
        .found_max = lacking + (scan->found_spare ? scan->found_spare : few(lacking)),
    };
    bool complete;
    BASE_TRY(txn__owners_rows(&scan->owners, lacking, NULL, &part));
    BASE_TRY(read_table(scan, range, &part, &complete));
    if (!complete)
        part.to = txn__place(scratch, part.table[part.count - 1].key, scan->descending, true);
    for (size_t i = 0; i < part.count; i++)
        found += part.table[i].seen.found;
    BASE_TRY(take_part(scan, &part, false));
    scan->spare = more(scan->spare);
    if (found >= range.found_max) /* if the page still lacks rows, the table lacks deletes */
        scan->found_spare = more(scan->found_spare);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status read_keys(struct scan *scan, const struct txn__stretch *stretch,
                                             struct base_arena *scratch)
{
    bool down = scan->descending, complete = false;
    struct txn__keys keys = stretch->keys;
    struct txn__part part = part_to(scan, stretch->to, scratch);
    BASE_TRY(txn__owners_rows(&scan->owners, rows_lacking(scan), &keys, &part));
    while (keys.count && !txn__key_before(keys.at[keys.count - 1], part.to, down))
        keys.count--;
    struct base_bytes *sorted = BASE_NEW_ARRAY(scratch, struct base_bytes, keys.count);
    for (size_t count = keys.count; count && !complete;) {
        const struct txn__data_range range = { .keys = { sorted, count },
                                               .rows_max = count,
                                               .found_max = SIZE_MAX };
        for (size_t i = 0; i < count; i++)
            sorted[i] = keys.at[down ? count - 1 - i : i];
        BASE_TRY(read_table(scan, range, &part, &complete));
        scan->keys_absent += complete ? count - part.count : 0;
        if (complete || count == 1)
            break;
        if (!down) {
            part.to = txn__place(scratch, part.table[part.count - 1].key, down, true);
            break;
        }
        /* The table reads keys upwards, so it has left out those that come first. */
        count = MIN(part.count, count / 2);
        part.to = keys.at[count - 1];
    }
    BASE_TRY(take_part(scan, &part, true));
    ch_count(scan->lead->shard->metrics->gap_skips, 1);
    ch_sim_probe(scan->lead->env,
                 scan->owners.lane ? "txlayer spread gap skipped" : "txlayer gap skipped");
    return BASE_STATUS_OK;
}

/* Reads by keys if that call gets as far as one for a range would. Otherwise it skips only to the
 * first key. */
static CH_WAITS struct base_status scan_part(struct scan *scan, struct base_arena *scratch)
{
    size_t lacking = rows_lacking(scan);
    struct txn__stretch stretch = { .descending = scan->descending,
                                    .from = scan->from,
                                    .to = scan->to,
                                    .keys.max = lacking + few(lacking) +
                                                MIN(2 * scan->keys_read, SPARE_MAX) };
    if (!txn__gaps_find(scan->lead->gaps, txn__owners_floor(&scan->owners), scratch, &stretch))
        return read_range(scan, scratch);
    BASE_TRY(txn__owners_update(&scan->owners, scratch, &stretch));
    bool far =
        base_bytes_eq(stretch.to, scan->to) || stretch.credit + stretch.keys.count >= lacking;
    bool only_skips = stretch.keys.count && (!far || scan->keys_absent > ABSENT_MAX);
    if (only_skips) {
        stretch.to = txn__place(scratch, stretch.keys.at[0], scan->descending, false);
        stretch.keys.count = 0;
    }
    if (base_bytes_eq(stretch.from, stretch.to))
        return read_range(scan, scratch);
    scan->keys_read += stretch.keys.count;
    BASE_TRY(read_keys(scan, &stretch, scratch));
    return only_skips ? read_range(scan, scratch) : BASE_STATUS_OK;
}

/* ---- the page ---- */

/* A page takes a part of the time that is left, so that its rows still reach the client. */
static void take_time(struct scan *scan)
{
    ch_time now = ch_now(scan->lead->env);
    scan->until = now + (scan->owners.deadline - now) / TXN__PAGE_TIME_DIVISOR;
}

/* The page has cost enough and ends here. */
static bool is_costly(const struct scan *scan)
{
    return scan->looked >= scan->looks_max || ch_now(scan->lead->env) >= scan->until;
}

static bool is_over(const struct scan *scan)
{
    return nothing_left(scan) || txn__page_full(&scan->page) || is_costly(scan);
}

/* Passes over many deleted rows, up to the end of the page. One scan at a time does so. The scans
 * that wait usually have the same deleted rows ahead. They jump over the gap that the first one
 * found. */
static CH_WAITS struct base_status pass_over(struct scan *scan, struct base_arena *scratch)
{
    struct txn__lead *lead = scan->lead;
    struct base_status status = BASE_STATUS_OK;
    enum ch_outcome outcome =
        CH_TRACE_WAIT("other scans", ch_sem_acquire(&lead->passing, 1, scan->until));
    if (outcome == CH_TIMEOUT)
        return status; /* the page ends where it is */
    if (outcome != CH_OK)
        return ch_outcome_status(outcome, "wait to pass over deleted rows");
    if (lead->closed)
        status = txn__lead_gone(lead);
    /* The wait must not use up the page's time, or the page could end without progress. */
    take_time(scan);
    ch_sim_probe(lead->env, "txlayer scan took its turn among tombstones");
    while (!base_failed(status) && !is_over(scan)) {
        status = scan_part(scan, scratch);
        base_arena_reset(scratch);
    }
    ch_sem_release(&lead->passing, 1);
    return status;
}

static CH_WAITS struct base_status scan_parts(struct scan *scan)
{
    struct base_status status = BASE_STATUS_OK;
    struct base_arena scratch = { 0 };
    struct txn__pin pin;
    txn__rows_pin(scan->lead->rows, &pin);
    do {
        bool many = scan->spare > SPARE_ROWS || scan->keys_read > scan->page.count + MANY_DEAD;
        status = many ? pass_over(scan, &scratch) : scan_part(scan, &scratch);
        base_arena_reset(&scratch);
    } while (!base_failed(status) && !is_over(scan));
    txn__rows_unpin(scan->lead->rows, &pin);
    base_arena_free(&scratch);
    learn_dead_share(scan);
    return status;
}

/* Takes a page that is right at `cached_at`, if its range is the same at the scan's timestamp (R6,
 * S10). */
static CH_WAITS struct base_status take_cached(struct scan *scan, const struct txn__page *page,
                                               uint64_t cached_at, bool *taken)
{
    struct base_bytes end = scan->to;
    if (txn__page_full(page))
        end = txn__place(page->arena, full_key(scan, &page->rows[page->count - 1], page->arena),
                         scan->descending, true);
    struct txn__stretch same = { scan->descending, scan->from, end, .oldest = cached_at,
                                 .newest = cached_at };
    BASE_TRY(txn__owners_update(&scan->owners, page->arena, &same));
    *taken = base_bytes_eq(same.to, end);
    if (scan->owners.lane && cached_at != scan->owners.timestamp)
        ch_sim_probe(scan->lead->env,
                     *taken ? "txlayer cached page confirmed" : "txlayer cached page outdated");
    if (*taken) {
        scan->page = *page;
        scan->from = end;
        ch_count(scan->lead->shard->metrics->cached_scans, 1);
        ch_sim_probe(scan->lead->env, "txlayer cached page used");
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status fill_page(struct scan *scan)
{
    struct txn__lead *lead = scan->lead;
    const struct txn__page_scan asked = { .conflict = lead->conflict,
                                          .owner = lead->id,
                                          .low = scan->descending ? scan->to : scan->from,
                                          .high = scan->descending ? scan->from : scan->to,
                                          .descending = scan->descending,
                                          .timestamp = scan->owners.timestamp,
                                          .partial = scan->owners.lane != NULL };
    struct txn__page cached = scan->page;
    uint64_t cached_at = txn__pages_get(lead->shard->pages, &asked, &cached);
    if (cached_at && cached.small_bytes && cached.bytes > cached.small_bytes)
        return page_too_large();
    if (cached_at) {
        bool taken;
        BASE_TRY(take_cached(scan, &cached, cached_at, &taken));
        if (taken)
            return BASE_STATUS_OK;
        txn__pages_drop(lead->shard->pages, &asked, &scan->page);
    }
    BASE_TRY(scan_parts(scan));
    /* An outdated page costs a question to the other owners, so that of a busy range is not
     * cached. */
    if (!(asked.partial && scan->busy) && !scan->owners.request->bulk &&
        (txn__page_full(&scan->page) || nothing_left(scan)))
        txn__pages_put(lead->shard->pages, &asked, &scan->page);
    return BASE_STATUS_OK;
}

/* ---- a page that the table makes (R9) ---- */

/* Whether the table is known to have all commits of the range, up to the scan's timestamp. */
static CH_WAITS bool table_has_range(const struct scan *scan)
{
    uint64_t timestamp = scan->owners.timestamp;
    struct txn__rows_cursor unapplied = { scan->lead->rows, scan->descending, scan->to, timestamp };
    if (scan->owners.lane)
        return txn__recent_none(scan->owners.lane, timestamp);
    return !txn__rows_first(&unapplied, scan->from) ||
           base_status_drop(
               txn__apply_await(scan->lead, timestamp, false, ch_now(scan->lead->env))) == BASE_OK;
}

static bool begins_in_large_gaps(const struct scan *scan)
{
    struct txn__stretch stretch = {
        .descending = scan->descending, .from = scan->from, .to = scan->to, .keys.max = SPARE_ROWS
    };
    return txn__gaps_find(scan->lead->gaps, txn__owners_floor(&scan->owners), scan->page.arena,
                          &stretch) &&
           stretch.credit >= stretch.keys.count * RUN_DEAD_MAX;
}

/* Puts the table's run into the reply, and moves the scan behind it. False: it has not. A run from
 * among many tombstones is dropped, because only an ordinary page records them as gaps. */
static CH_WAITS bool pass_run(struct scan *scan, Strata__Txlayer__V1__ScanReply *reply)
{
    const Strata__Txlayer__V1__ScanRequest *request = scan->owners.request;
    const struct txn__page *page = &scan->page;
    size_t most = ch_sim_threshold(scan->lead->env, "txlayer rows of a run", 2, RUN_ROWS_MAX);
    size_t rows = request->limit && !request->mapping ? MIN(request->limit, most) : page->row_max;
    const struct base_prefix_rule distinct = { .skip = request->distinct_skip
                                                           ? request->distinct_skip + page->prefix
                                                           : 0,
                                               .marker = ch_bytes_of(request->distinct_marker) };
    const struct txn__data_range range = { .from = scan->descending ? scan->to : scan->from,
                                           .to = scan->descending ? scan->from : scan->to,
                                           .descending = scan->descending,
                                           .bulk = request->bulk,
                                           .distinct = distinct,
                                           .timestamp = scan->owners.timestamp,
                                           .rows_max = MIN(rows * RUN_DEAD_MAX, scan->looks_max),
                                           .found_max = rows,
                                           .bytes_max = page->byte_max,
                                           .small_bytes = page->small_bytes };
    struct tab_run run;
    bool suits = distinct.skip || (request->bulk && !scan->descending);
    if (!suits || request->count_only || scan->lead->closed || begins_in_large_gaps(scan) ||
        !table_has_range(scan) ||
        !txn__data_run(scan->lead->shard->tables, &range, page->prefix, page->keys_only,
                       request->no_timestamps, scan->until, page->arena, &run) ||
        run.skipped >= MAX(run.count, 1) * RUN_DEAD_MAX)
        return false;
    reply->run = ch_data_of(run.rows);
    reply->run_descends = scan->descending;
    reply->count = run.count;
    scan->from = run.next;
    ch_sim_probe(scan->lead->env,
                 scan->owners.lane ? "txlayer spread run passed on" : "txlayer run passed on");
    return true;
}

/* ---- a page of changed keys (R10) ---- */

/* If the owners know nothing of the range's beginning, the scan ends without `has_changes`. */
static CH_WAITS struct base_status list_changes(struct scan *scan,
                                                Strata__Txlayer__V1__ScanReply *reply)
{
    uint64_t since = scan->owners.request->changed_since;
    struct txn__page *page = &scan->page;
    struct txn__stretch stretch = { .from = scan->from,
                                    .to = scan->to,
                                    .keys.max = page->row_max,
                                    .oldest = since,
                                    .newest = since };
    if (scan->descending || since > scan->owners.timestamp)
        stretch.to = stretch.from;
    else
        BASE_TRY(txn__owners_update(&scan->owners, page->arena, &stretch));
    reply->has_changes = !base_bytes_eq(stretch.to, stretch.from);
    scan->from = reply->has_changes ? stretch.to : scan->to;
    page->rows = BASE_NEW_ARRAY(page->arena, struct txn__page_row, stretch.keys.count);
    for (; page->count < stretch.keys.count; page->count++) {
        struct base_bytes key = stretch.keys.at[page->count];
        page->rows[page->count].key = base_bytes(key.data + page->prefix, key.len - page->prefix);
    }
    if (reply->has_changes)
        ch_sim_probe(scan->lead->env, scan->owners.lane ? "txlayer spread changes listed"
                                                        : "txlayer changes listed");
    return scan->lead->closed ? txn__lead_gone(scan->lead) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status make_page(struct scan *scan,
                                             Strata__Txlayer__V1__ScanReply *reply)
{
    if (scan->owners.request->changed_since)
        return list_changes(scan, reply);
    take_time(scan);
    bool passed = pass_run(scan, reply);
    if (scan->lead->closed)
        return txn__lead_gone(scan->lead);
    take_time(scan);
    return passed ? BASE_STATUS_OK : fill_page(scan);
}

struct base_status txn__read_scan(struct txn__lead *lead, size_t small_bytes, bool *too_large,
                                  const Strata__Txlayer__V1__ScanRequest *request, ch_time deadline,
                                  struct base_arena *arena, Strata__Txlayer__V1__ScanReply *reply)
{
    struct base_bytes database = ch_bytes_of(request->database);
    size_t limit = request->limit;
    size_t most = request->count_only
                      ? (size_t)lead->shard->config->count_rows
                      : ch_sim_threshold(lead->env, "txlayer rows of a page", 4, TXN__PAGE_ROWS);
    struct base_bytes low = txn__full_key_in(arena, database, ch_bytes_of(request->start));
    struct base_bytes high = txn__full_end_in(arena, database, ch_bytes_of(request->end));
    struct scan scan = {
        .lead = lead,
        .descending = request->descending,
        .from = request->descending ? high : low,
        .to = request->descending ? low : high,
        .looks_max = ch_sim_threshold(lead->env, "txlayer looks of a page", 32, TXN__PAGE_LOOKS),
        .page = { .arena = arena,
                  .prefix = database.len + 1,
                  .keys_only = request->keys_only,
                  .byte_max =
                      ch_sim_threshold(lead->env, "txlayer bytes of a page", 1024, TXN__PAGE_BYTES),
                  .row_max = limit && limit < most ? limit : most,
                  .small_bytes = small_bytes },
    };
    if (TXN__KEY_LEN(request->start) > TXN_KEY_MAX + 1 ||
        TXN__KEY_LEN(request->end) > TXN_KEY_MAX + 1)
        return base_status_make(BASE_INVALID_ARGUMENT, "an end of the range has more than %d bytes",
                                TXN_KEY_MAX);
    struct txn__reading reading = { .database = database,
                                    .to = request->to,
                                    .alone = request->own,
                                    .timestamp = request->timestamp };
    struct base_status status = txn__read_begin(lead, &reading, deadline);
    scan.owners = (struct txn__owners){ lead, reading.lane, request, reading.timestamp, deadline };
    if (!base_failed(status) && request->timestamp)
        status = txn__history_check(lead, database, reading.timestamp, deadline);
    if (!base_failed(status) && !nothing_left(&scan))
        status = make_page(&scan, reply);
    /* If the table has refused for another reason, the large read will tell it. */
    *too_large = small_bytes && status.code == BASE_RESOURCE_EXHAUSTED;
    if (*too_large)
        base_status_free(&status);
    if (base_failed(status) || *too_large)
        return status;
    reply->read_at = reading.timestamp;
    reply->more = txn__page_full(&scan.page) || !nothing_left(&scan);
    if (reply->more)
        reply->next = ch_data_of(
            base_bytes(scan.from.data + scan.page.prefix, scan.from.len - scan.page.prefix));
    return txn__read_along(lead, request, &scan.page, deadline, reply);
}
