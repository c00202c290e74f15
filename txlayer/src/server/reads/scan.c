/* scan.c: makes one page of a scan: README.md, invariants R1 to R6 and D1 to D4.
 *
 * A page that is not cached (pages.h) is read in parts. Each part comes from the table and is
 * merged with what memory knows of the same keys (merge.h). Before each part the scan jumps over
 * known gaps. After it, ranges without a live row are remembered as gaps for the next scan
 * (gaps.h). A second part costs another trip. So the first part asks for a few more rows than the
 * page lacks, and for as many deleted ones as the last scans met. The next parts ask for more and
 * more.
 *
 * In a spread database, all owners are first asked for what the table may lack (spread/recent.c),
 * and skips take the place of gaps. */
#include <sys/param.h>

#include "chassis/sim.h"
#include "chassis/trace.h"
#include "message.h"
#include "server/lanes.h"

enum {
    SPARE_ROWS = 64,
    SPARE_SHIFT = 6,
    SPARE_MAX = 8192,
    FEW = 8,
    SKIP_ROWS_MIN = 16, /* deleted rows at the start of a page that are worth a skip */
    DEAD_UNIT = 16,     /* of lead->dead_share */
    DEAD_SHARE_MAX = 8 * DEAD_UNIT,
    DEAD_MEMORY = 8 /* scans */
};

struct scan {
    struct txn__lead *lead;
    struct txn__lane *lane; /* NULL: the database is not spread */
    const Strata__Txlayer__V1__ScanRequest *request;
    ch_time deadline, until; /* at `until` the page ends with what it has */
    uint64_t timestamp;
    struct base_bytes low, high; /* what is left of the range, full keys */
    struct txn__page page;
    size_t spare, looked; /* table rows */
    size_t found_spare;   /* live table rows to ask for, beyond what the page lacks */
    bool after_gap;       /* `low`, or `high` when descending, is a gap's edge */
    size_t dead_first;    /* deleted rows before the page's first one */
    bool busy;            /* an owner had rows of the page that the table lacked */
};

static bool nothing_left(const struct scan *scan)
{
    return base_bytes_cmp(scan->low, scan->high) >= 0;
}

/* The edge of the remaining range that moves. */
static struct base_bytes *edge(struct scan *scan)
{
    return scan->request->descending ? &scan->high : &scan->low;
}

/* Asks the owners about the range up to a place. */
static CH_WAITS struct base_status ask_owners(struct scan *scan, struct base_bytes to,
                                              uint64_t unchanged_since, struct base_arena *arena,
                                              struct txn__recent *recent)
{
    Strata__Txlayer__V1__ScanRequest part = *scan->request;
    struct base_bytes low = part.descending ? to : scan->low,
                      high = part.descending ? scan->high : to;
    size_t prefix = scan->page.prefix;
    bool older = unchanged_since < scan->timestamp;
    part.start = ch_data_of(base_bytes(low.data + prefix, low.len - prefix));
    part.end = ch_data_of(base_bytes(high.data + prefix, high.len - prefix));
    part.limit = (uint32_t)(scan->page.row_max - scan->page.count);
    part.timestamp = older ? scan->timestamp : unchanged_since;
    return txn__recent_ask(
        scan->lane, &part, unchanged_since ? TXN__WANT(UNCHANGED) : TXN__WANT(ROWS),
        older ? unchanged_since : scan->timestamp, scan->deadline, arena, recent);
}

/* The owners know of all writes since their map was made. */
static bool may_skip(const struct scan *scan)
{
    return scan->lane && scan->timestamp >= txn__lane_map(scan->lane)->version;
}

static CH_WAITS struct base_status use_skip(struct scan *scan)
{
    bool down = scan->request->descending;
    const struct txn__skip *skip =
        may_skip(scan) ? txn__skips_find(&scan->lane->skips, down, *edge(scan)) : NULL;
    struct base_bytes to = down ? scan->low : scan->high;
    struct txn__recent recent;
    if (!skip)
        return BASE_STATUS_OK;
    if (txn__comes_before(base_buf_bytes(&skip->to), to, down))
        to = base_bytes_dup(scan->page.arena, base_buf_bytes(&skip->to));
    BASE_TRY(ask_owners(scan, to, skip->timestamp, scan->page.arena, &recent));
    scan->after_gap = true;
    *edge(scan) = recent.reached;
    ch_count(scan->lead->shard->metrics->gap_skips, 1);
    ch_sim_probe(scan->lead->env, "txlayer skip used");
    return BASE_STATUS_OK;
}

static void add_skip(struct scan *scan, struct base_bytes from)
{
    const struct txn__page *page = &scan->page;
    bool down = scan->request->descending;
    if (!may_skip(scan) || (!scan->after_gap && scan->dead_first < SKIP_ROWS_MIN))
        return;
    struct base_bytes to =
        !page->count
            ? *edge(scan)
            : txn__place(page->arena,
                         txn__full_key_in(page->arena, scan->lane->database, page->rows[0].key),
                         down, false);
    txn__skips_add(&scan->lane->skips, down, from, to, scan->timestamp);
}

static bool skip_gap(struct scan *scan)
{
    struct base_bytes to;
    if (scan->lane || !txn__gaps_skip(scan->lead->gaps, scan->request->descending, *edge(scan),
                                      scan->timestamp, txn__lead_now(scan->lead), &to))
        return false;
    *edge(scan) = base_bytes_dup(scan->page.arena, to);
    scan->after_gap = true;
    ch_count(scan->lead->shard->metrics->gap_skips, 1);
    ch_sim_probe(scan->lead->env, "txlayer gap skipped");
    return true;
}

/* Remembers the empty ranges of a part as gaps. A range does not count if the conflict index knows
 * of a write there after the scan's timestamp, decided or in flight. A gap begins at the last write
 * there, not at this scan, so that slightly older scans can use it too. */
static void claim_gaps(struct scan *scan, const struct txn__part *part)
{
    struct txn__lead *lead = scan->lead;
    uint64_t floor = txn__conflict_floor(lead->conflict);
    if (scan->lane || scan->timestamp < floor)
        return;
    for (size_t i = 0; i < part->run_count; i++) {
        const struct txn__run *run = &part->runs[i];
        bool grows = i == 0 && scan->after_gap, last = i + 1 == part->run_count;
        uint64_t written = txn__conflict_range(lead->conflict, run->low, run->high);
        if ((run->rows < TXN__GAP_ROWS_MIN && !grows) || written > scan->timestamp)
            continue;
        txn__gaps_add(lead->gaps, run->low, run->high, written > floor ? written : floor, run->rows,
                      txn__lead_now(lead));
        scan->after_gap = last; /* the next part goes on there */
    }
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
    return spare << SPARE_SHIFT < SPARE_MAX ? spare << SPARE_SHIFT : SPARE_MAX;
}

/* Whether the part ended because it had enough live table rows, and yet the page lacks some. Then
 * memory knows deletes that are not in the table yet. */
static bool table_is_behind(const struct scan *scan, const struct txn__data_range *range,
                            const struct txn__table_row *rows, size_t count)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        found += rows[i].seen.found;
    return found >= range->found_max && !txn__page_full(&scan->page);
}

/* The place up to which writes change a page of a spread database. */
static struct base_bytes end_of(const struct scan *scan, const struct txn__page *page)
{
    bool down = scan->request->descending;
    if (!txn__page_full(page))
        return down ? scan->low : scan->high;
    struct base_bytes last = page->rows[page->count - 1].key;
    return txn__place(page->arena, txn__full_key_in(page->arena, scan->lane->database, last), down,
                      true);
}

static void note_busy(struct scan *scan, const struct txn__recent *recent)
{
    struct base_bytes end = end_of(scan, &scan->page);
    for (size_t i = 0; i < recent->count && !scan->busy; i++)
        scan->busy = (base_bytes_cmp(recent->rows[i].key, end) >= 0) == scan->request->descending;
}

static CH_WAITS struct base_status scan_part(struct scan *scan, struct base_arena *scratch)
{
    bool down = scan->request->descending, complete;
    size_t lacking = scan->page.row_max - scan->page.count, count;
    struct txn__recent recent = { .reached = down ? scan->low : scan->high };
    /* First, or a row that is applied in between would be in neither place. */
    if (scan->lane && !txn__recent_none(scan->lane, scan->timestamp))
        BASE_TRY(ask_owners(scan, recent.reached, 0, scratch, &recent));
    struct txn__data_range range = {
        .from = down ? recent.reached : scan->low,
        .to = down ? scan->high : recent.reached,
        .descending = down,
        .bulk = scan->request->bulk,
        .timestamp = scan->timestamp,
        .rows_max =
            lacking + (scan->spare ? scan->spare : few(lacking) + likely_dead(scan, lacking)),
        .found_max = lacking + (scan->found_spare ? scan->found_spare : few(lacking)),
        .bytes_max = scan->page.byte_max - scan->page.bytes,
        .until = scan->until,
        .deletes_from = recent.count ? 0 : scan->timestamp + 1
    };
    struct txn__table_row *rows;
    BASE_TRY(txn__data_scan(scan->lead->shard->tables, &range, scan->deadline, scratch, &rows,
                            &count, &complete));
    if (scan->lead->closed)
        return txn__lead_gone(scan->lead);
    struct txn__part part = { .descending = down,
                              .from = *edge(scan),
                              .to = recent.reached,
                              .timestamp = scan->timestamp,
                              .table = rows,
                              .count = count,
                              .looks_max = TXN__PAGE_LOOKS,
                              .arena = scratch };
    if (!complete)
        part.to = txn__place(scratch, rows[count - 1].key, down, true);
    txn__merge_recent(&part, recent.rows, recent.count);
    for (size_t i = 0; !scan->page.count && i < part.count && !part.table[i].seen.found; i++)
        scan->dead_first++;
    txn__merge(scan->lane ? NULL : scan->lead->rows, &part, &scan->page);
    claim_gaps(scan, &part);
    if (recent.count)
        note_busy(scan, &recent);
    *edge(scan) = base_bytes_dup(scan->page.arena, part.reached);
    scan->looked += part.looks;
    scan->spare = scan->spare ? more(scan->spare) : SPARE_ROWS;
    if (table_is_behind(scan, &range, rows, count))
        scan->found_spare = scan->found_spare ? more(scan->found_spare) : SPARE_ROWS;
    return BASE_STATUS_OK;
}

/* A page takes a part of the time that is left, so that its rows still reach the client. */
static void take_time(struct scan *scan)
{
    ch_time now = ch_now(scan->lead->env);
    scan->until = now + (scan->deadline - now) / TXN__PAGE_TIME_DIVISOR;
}

/* The page has cost enough and ends here. */
static bool is_costly(const struct scan *scan)
{
    return scan->looked >= TXN__PAGE_LOOKS || ch_now(scan->lead->env) >= scan->until;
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
    skip_gap(scan);
    if (!base_failed(status) && !nothing_left(scan))
        status = use_skip(scan);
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
    struct base_bytes from = *edge(scan);
    BASE_TRY(use_skip(scan));
    txn__rows_pin(scan->lead->rows, &pin);
    do {
        skip_gap(scan);
        if (!nothing_left(scan))
            status =
                scan->spare > SPARE_ROWS ? pass_over(scan, &scratch) : scan_part(scan, &scratch);
        base_arena_reset(&scratch);
    } while (!base_failed(status) && !is_over(scan));
    txn__rows_unpin(scan->lead->rows, &pin);
    base_arena_free(&scratch);
    learn_dead_share(scan);
    if (!base_failed(status))
        add_skip(scan, from);
    return status;
}

/* Whether a page that is right at `cached_at` is also right at the scan's timestamp, by the
 * conflict indexes of all owners (S10). Those may lack what was written under an earlier map. */
static CH_WAITS struct base_status confirm_page(struct scan *scan, const struct txn__page *page,
                                                uint64_t cached_at, bool *right)
{
    bool down = scan->request->descending;
    struct base_bytes to = end_of(scan, page);
    struct txn__recent recent;
    *right = cached_at == scan->timestamp;
    if (*right || MIN(cached_at, scan->timestamp) < txn__lane_map(scan->lane)->version)
        return BASE_STATUS_OK;
    BASE_TRY(ask_owners(scan, to, cached_at, page->arena, &recent));
    *right = !txn__comes_before(recent.reached, to, down);
    ch_sim_probe(scan->lead->env,
                 *right ? "txlayer cached page confirmed" : "txlayer cached page outdated");
    return BASE_STATUS_OK;
}

/* An outdated page of a spread database costs a question, so that of a busy range is not cached. */
static CH_WAITS struct base_status fill_page(struct scan *scan)
{
    struct txn__lead *lead = scan->lead;
    const struct txn__page_scan asked = { .conflict = lead->conflict,
                                          .owner = lead->id,
                                          .low = scan->low,
                                          .high = scan->high,
                                          .descending = scan->request->descending,
                                          .timestamp = scan->timestamp,
                                          .partial = scan->lane != NULL };
    struct txn__page cached = scan->page;
    uint64_t cached_at = txn__pages_get(lead->shard->pages, &asked, &cached);
    bool right = cached_at != 0;
    if (right && scan->lane)
        BASE_TRY(confirm_page(scan, &cached, cached_at, &right));
    if (right) {
        scan->page = cached;
        scan->low = scan->high; /* a full page says by itself where the rest begins */
        ch_count(lead->shard->metrics->cached_scans, 1);
        ch_sim_probe(lead->env, "txlayer cached page used");
        return BASE_STATUS_OK;
    }
    if (cached_at)
        txn__pages_drop(lead->shard->pages, &asked, &scan->page);
    BASE_TRY(scan_parts(scan));
    if (!scan->busy && !scan->request->bulk && (txn__page_full(&scan->page) || nothing_left(scan)))
        txn__pages_put(lead->shard->pages, &asked, &scan->page);
    return BASE_STATUS_OK;
}

/* ---- the reply ---- */

/* Where the rest of the range begins; descending: where it ends. */
static struct base_bytes next_of(struct scan *scan)
{
    const struct txn__page *page = &scan->page;
    struct base_bytes full = *edge(scan);
    if (txn__page_full(page))
        return txn__place(page->arena, page->rows[page->count - 1].key, scan->request->descending,
                          true);
    return base_bytes(full.data + page->prefix, full.len - page->prefix);
}

struct base_status txn__read_scan(struct txn__lead *lead,
                                  const Strata__Txlayer__V1__ScanRequest *request, ch_time deadline,
                                  struct base_arena *arena, Strata__Txlayer__V1__ScanReply *reply)
{
    struct base_bytes database = ch_bytes_of(request->database);
    size_t limit = request->limit;
    size_t most = request->count_only ? (size_t)lead->shard->config->count_rows : TXN__PAGE_ROWS;
    struct scan scan = {
        .lead = lead,
        .request = request,
        .deadline = deadline,
        .low = txn__full_key_in(arena, database, ch_bytes_of(request->start)),
        .high = txn__full_end_in(arena, database, ch_bytes_of(request->end)),
        .page = { .arena = arena,
                  .prefix = database.len + 1,
                  .keys_only = request->keys_only,
                  .byte_max = TXN__PAGE_BYTES,
                  .row_max = limit && limit < most ? limit : most },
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
    scan.lane = reading.lane;
    scan.timestamp = reading.timestamp;
    if (!base_failed(status) && request->timestamp)
        status = txn__history_check(lead, database, scan.timestamp, deadline);
    take_time(&scan);
    if (!base_failed(status) && !nothing_left(&scan))
        status = fill_page(&scan);
    if (base_failed(status))
        return status;
    reply->read_at = scan.timestamp;
    reply->more = txn__page_full(&scan.page) || !nothing_left(&scan);
    if (reply->more)
        reply->next = ch_data_of(next_of(&scan));
    return txn__read_along(lead, request, &scan.page, deadline, reply);
}
