/* old_log.c: see old_log.h.
 *
 * Every leader repeats the work until the shard has a commit of its own. That is harmless, because
 * each cell has its commit's timestamp (A1). Afterwards it would do harm: it could bring back a row
 * that was deleted and pruned, or index entries that a later commit did not know of. */
#include "old_log.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/codec.h"
#include "chassis/log.h"
#include "chassis/trouble.h"
#include "server.h"
#include "tables/request.h"

enum {
    VERSION = 1,
    BARRIER = 1, /* the kind of a leader's first entry */
    MORE = 1,    /* the flag of a batch that goes on in the next entry */
    ENTRY_HEAD = 28,
    CHECKPOINT_BYTES = 33,
    CRC_BYTES = 4,
    PAGE_ROWS = 256,
    PAGE_BYTES = 8 << 20,
    PAUSE_MS = 500,
};

struct replay {
    struct txn__shard *shard;
    uint64_t term;
    uint64_t position, epoch; /* of the last valid entry */
    uint64_t limit;           /* the greatest so far; no commit's timestamp is above it */
    struct base_buf whole;    /* the transactions of complete batches that are not written yet */
    struct base_buf part;     /* the pieces of a batch whose last piece has not come */
    uint64_t commits;
    bool ended;
    struct base_status damage;
};

static Google__Bigtable__V2__ReadRowsRequest *read_request(const struct txn__config *config,
                                                           struct base_arena *arena)
{
    return txn__read_request(arena, base_bytes_str(base_arena_printf(
                                        arena, "%s/tables/" TXN__OLD_LOG_TABLE, config->instance)));
}

static CH_WAITS struct base_status checkpoint_row(struct txn__server *server, uint32_t shard,
                                                  ch_time deadline, struct base_arena *arena,
                                                  struct base_bytes *value)
{
    Google__Bigtable__V2__ReadRowsRequest *request = read_request(server->config, arena);
    ProtobufCBinaryData key = ch_data_str(base_arena_printf(arena, "%04x/c", shard));
    struct tab_row *rows = NULL;
    size_t count = 0;
    request->rows->row_keys = &key;
    request->rows->n_row_keys = 1;
    request->filter = txn__filter_newest(arena, 1);
    BASE_TRY(tab_read_all(server->tables.client, request, deadline, arena, &rows, &count));
    *value = count ? rows[0].cells[0].value : BASE_BYTES_EMPTY;
    return BASE_STATUS_OK;
}

struct base_status txn__old_log_find(struct txn__server *server, ch_time deadline)
{
    struct base_arena arena = { 0 };
    struct base_bytes value;
    struct base_status status = checkpoint_row(server, 0, deadline, &arena, &value);
    base_arena_free(&arena);
    server->has_old_log = !base_failed(status);
    return base_status_unless(status, BASE_NOT_FOUND);
}

static ch_time call_deadline(const struct replay *replay)
{
    return ch_in(replay->shard->env, TXN__TABLE_CALL_MS * CH_MS);
}

/* Checks the version and the checksum, and cuts the checksum off. */
static bool unseal(struct base_bytes *bytes, size_t least)
{
    if (bytes->len < least + CRC_BYTES || bytes->data[0] != VERSION)
        return false;
    bytes->len -= CRC_BYTES;
    return base_crc32c(0, bytes->data, bytes->len) == base_get_le32(bytes->data + bytes->len);
}

static CH_WAITS struct base_status checkpoint_read(struct replay *replay, struct base_arena *arena)
{
    struct base_bytes value;
    BASE_TRY(checkpoint_row(replay->shard->server, replay->shard->index, call_deadline(replay),
                            arena, &value));
    if (!value.len)
        return BASE_STATUS_OK;
    if (!unseal(&value, CHECKPOINT_BYTES))
        return base_status_make(BASE_DATA_LOSS, "its checkpoint is damaged");
    replay->position = base_get_le64(value.data + 1);
    replay->epoch = base_get_le64(value.data + 9);
    replay->limit = MAX(base_get_le64(value.data + 17), base_get_le64(value.data + 25));
    return BASE_STATUS_OK;
}

/* The log ends before a missing position, and before an entry that a deposed leader wrote behind
 * its successor's barrier. Nothing from there on was acknowledged. */
static bool on_entry(void *arg, const struct tab_row *row)
{
    struct replay *replay = arg;
    struct base_bytes entry = row->cells[row->cell_count - 1].value; /* of the greatest epoch */
    if (!unseal(&entry, ENTRY_HEAD)) {
        replay->damage = base_status_make(
            BASE_DATA_LOSS, "the entry after position %" PRIu64 " is damaged", replay->position);
        return false;
    }
    uint64_t epoch = base_get_le64(entry.data + 4);
    if (base_get_le64(entry.data + 12) != replay->position + 1 || epoch < replay->epoch) {
        replay->ended = true;
        return false;
    }
    replay->position++;
    replay->epoch = epoch;
    replay->limit = MAX(replay->limit, base_get_le64(entry.data + 20));
    if (entry.data[1] == BARRIER)
        base_buf_clear(&replay->part); /* that batch was never finished */
    base_buf_put(&replay->part, entry.data + ENTRY_HEAD, entry.len - ENTRY_HEAD);
    if (!(entry.data[2] & MORE)) {
        base_buf_put_bytes(&replay->whole, base_buf_bytes(&replay->part));
        base_buf_clear(&replay->part);
    }
    return replay->whole.len + replay->part.len < PAGE_BYTES;
}

static CH_WAITS struct base_status page_read(struct replay *replay, struct base_arena *arena)
{
    struct txn__shard *shard = replay->shard;
    Google__Bigtable__V2__ReadRowsRequest *request = read_request(shard->config, arena);
    uint64_t before = replay->position;
    txn__read_range(
        arena, request,
        base_bytes_str(base_arena_printf(arena, "%04x/l/%016" PRIx64, shard->index, before + 1)),
        base_bytes_str(base_arena_printf(arena, "%04x/m", shard->index)));
    request->rows_limit = PAGE_ROWS;
    BASE_TRY(
        tab_read_rows(shard->tables->client, request, call_deadline(replay), on_entry, replay));
    replay->ended |= replay->position == before;
    return base_status_copy(&replay->damage);
}

static CH_WAITS struct base_status cells_put(struct replay *replay,
                                             const struct txn__cell_write *cells, size_t count)
{
    struct txn__shard *shard = replay->shard;
    BASE_TRY(con_log_read_barrier(shard->log, call_deadline(replay))); /* A3 */
    if (shard->term != replay->term)
        return base_status_make(BASE_UNAVAILABLE, "this member's term is over");
    return txn__data_put(shard->tables, cells, count, true, call_deadline(replay));
}

static CH_WAITS struct base_status page_write(struct replay *replay, struct base_arena *arena)
{
    struct txn__cell_write *cells =
        BASE_NEW_ARRAY(arena, struct txn__cell_write, TXN__MUTATIONS_MAX);
    struct txn__logged *txns = NULL;
    size_t txn_count = 0, count = 0, bytes = 0;
    BASE_TRY(txn__body_decode(base_buf_bytes(&replay->whole), arena, &txns, &txn_count));
    for (const struct txn__logged *txn = txns; txn < txns + txn_count; txn++) {
        replay->limit = MAX(replay->limit, txn->timestamp);
        for (size_t w = 0; w < txn->write_count; w++) {
            cells[count++] =
                (struct txn__cell_write){ txn->database, txn->timestamp, &txn->writes[w] };
            bytes += txn->database.len + txn->writes[w].key.len + txn->writes[w].value.len;
            if (count < TXN__MUTATIONS_MAX && bytes < TXN__MUTATE_BYTES_MAX)
                continue;
            BASE_TRY(cells_put(replay, cells, count));
            count = bytes = 0;
        }
    }
    if (count)
        BASE_TRY(cells_put(replay, cells, count));
    replay->commits += txn_count;
    base_buf_clear(&replay->whole);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status replay_all(struct replay *replay, struct base_arena *arena)
{
    BASE_TRY(checkpoint_read(replay, arena));
    while (!replay->ended) {
        base_arena_reset(arena);
        BASE_TRY(page_read(replay, arena));
        BASE_TRY(page_write(replay, arena));
    }
    return BASE_STATUS_OK;
}

bool txn__old_log_apply(struct txn__shard *shard)
{
    struct replay replay = { .shard = shard, .term = shard->term };
    struct base_arena arena = { 0 };
    char what[48];
    if (!shard->server->has_old_log || !shard->term || shard->newest || shard->agreed.index)
        return true;
    struct base_status status = replay_all(&replay, &arena);
    base_status_free(&replay.damage);
    base_buf_free(&replay.whole);
    base_buf_free(&replay.part);
    base_arena_free(&arena);
    snprintf(what, sizeof(what), "reading the old log of shard %u", shard->index);
    if (base_failed(status)) {
        ch_trouble_because(shard->env, what, status.reason, "table " TXN__OLD_LOG_TABLE ": %s",
                           base_status_text(&status));
        base_status_free(&status);
        (void)!ch_sleep_until(shard->env, ch_in(shard->env, PAUSE_MS * CH_MS));
        if (shard->term != replay.term)
            ch_trouble_over(shard->env, what);
        return false;
    }
    ch_trouble_over(shard->env, what);
    if (replay.commits)
        ch_info(shard->env, "%s: applied %" PRIu64 " commits of table " TXN__OLD_LOG_TABLE,
                shard->name, replay.commits);
    shard->limit = MAX(shard->limit, replay.limit); /* T2 */
    return shard->term == replay.term;
}
