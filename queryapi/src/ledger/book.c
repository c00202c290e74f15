/* book.c: see book.h. */
#include "book.h"

#include <stdarg.h>
#include <stdio.h>

enum { PATIENCE_S = 10, PRUNE_ROWS = 1000, MARK_DAYS = 30 };

static ch_time patience(const struct qry_server *server)
{
    return ch_in(server->env, PATIENCE_S * CH_S);
}

static struct txn_key key_of(const char *key)
{
    return qry_ledger_key(base_bytes_str(key));
}

void qry_book_open(struct qry_book *book, struct qry_server *server)
{
    *book = (struct qry_book){ .server = server, .now_us = ch_wall_us(server->env) };
}

struct base_status qry_book_close(struct qry_book *book)
{
    HASH_CLEAR(hh, book->rows);
    base_arena_free(&book->arena);
    return book->status;
}

static struct qry_book_row *row_keep(struct qry_book *book, struct base_bytes key,
                                     struct base_bytes value)
{
    struct qry_book_row *row;
    HASH_FIND(hh, book->rows, key.data, key.len, row);
    if (row)
        return row;
    row = BASE_NEW(&book->arena, struct qry_book_row);
    row->key = base_bytes_cstr(&book->arena, key);
    if (!base_failed(book->status) && value.len > 0)
        book->status = qry_ledger_decode(value, &book->arena, &row->entry);
    if (!row->entry)
        row->entry = CH_MESSAGE(&book->arena, qry_ledger_entry, strata__queryapi__v1__ledger_entry);
    HASH_ADD_KEYPTR(hh, book->rows, row->key, key.len, row);
    return row;
}

void qry_book_load(struct qry_book *book, const char *prefix)
{
    struct txn_scan scan = { .start = base_bytes_str(prefix),
                             .end = base_bytes_str(
                                 base_arena_printf(&book->arena, "%s\xff", prefix)) };
    struct txn_page page = { .more = true };
    while (page.more && !base_failed(book->status)) {
        book->status = txn_scan(book->server->txn, QRY_LEDGER, book->read_at, &scan,
                                patience(book->server), &book->arena, &page);
        if (base_failed(book->status))
            return;
        book->read_at = page.read_at;
        for (size_t i = 0; i < page.count; i++)
            row_keep(book, page.rows[i].key, page.rows[i].value);
        txn_scan_advance(&scan, &page);
    }
}

qry_ledger_entry *qry_book_change(struct qry_book *book, const char *fmt, ...)
{
    char text[QRY_LEDGER_KEY_MAX];
    struct qry_book_row *row;
    struct txn_value value = { 0 };
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    struct txn_key key = key_of(text);
    ch_yield_if_long();
    HASH_FIND_STR(book->rows, text, row);
    if (!row && !base_failed(book->status))
        book->status = txn_get(book->server->txn, QRY_LEDGER, book->read_at, &key, 1,
                               patience(book->server), &book->arena, &value, &book->read_at);
    if (!row)
        row = row_keep(book, key.key, value.found ? value.value : BASE_BYTES_EMPTY);
    row->state = QRY_ROW_CHANGED;
    return row->entry;
}

static CH_WAITS struct base_status commit(struct qry_book *book)
{
    struct txn_write *writes =
        BASE_NEW_ARRAY(&book->arena, struct txn_write, HASH_COUNT(book->rows));
    struct txn_key guard = key_of(QRY_LEDGER_HEAD);
    struct txn_commit commit = { .read_timestamp = book->read_at,
                                 .read_keys = &guard,
                                 .read_key_count = 1,
                                 .writes = writes,
                                 .frees = book->frees };
    for (struct qry_book_row *row = book->rows; row; row = row->hh.next)
        if (row->state == QRY_ROW_CHANGED)
            writes[commit.write_count++] =
                (struct txn_write){ .key = key_of(row->key),
                                    .value = ch_proto_bytes(&book->arena, &row->entry->base) };
        else if (row->state == QRY_ROW_DELETED)
            writes[commit.write_count++] =
                (struct txn_write){ .key = key_of(row->key), .is_delete = true };
    return qry_write(book->server, QRY_LEDGER, commit, patience(book->server));
}

static CH_WAITS struct base_status run(struct qry_server *server, qry_book_fn *fn, void *arg)
{
    for (int tries = 0;;) {
        struct qry_book book;
        qry_book_open(&book, server);
        qry_book_change(&book, QRY_LEDGER_HEAD);
        fn(&book, arg);
        if (!base_failed(book.status))
            book.status = commit(&book);
        struct base_status status = qry_book_close(&book);
        if (!qry_try_again(server->env, &status, &tries))
            return status;
    }
}

/* Any two of them conflict, so without turns a few callers would use up each other's tries. */
struct base_status qry_book_run(struct qry_server *server, qry_book_fn *fn, void *arg)
{
    BASE_TRY(ch_outcome_status(ch_mutex_lock(&server->ledger_turn, patience(server)),
                               "waiting for another change of the usage ledger"));
    struct base_status status = run(server, fn, arg);
    ch_mutex_unlock(&server->ledger_turn);
    return status;
}

/* Each collection that finds a report writes its M row again. So an old row has no report left that
 * could count twice. Moves `from`, which is empty after the last page. */
static CH_WAITS struct base_status prune_page(struct qry_server *server, struct base_buf *from,
                                              struct base_arena *arena)
{
    struct txn_scan scan = { .start = base_buf_bytes(from),
                             .end = BASE_BYTES_LIT("N"),
                             .keys_only = true,
                             .limit = PRUNE_ROWS };
    struct txn_page page;
    BASE_TRY(txn_scan(server->txn, QRY_LEDGER, 0, &scan, patience(server), arena, &page));
    base_buf_set(from, page.more ? page.next : BASE_BYTES_EMPTY);
    struct txn_key *keys = BASE_NEW_ARRAY(arena, struct txn_key, page.count + 1);
    struct txn_write *writes = BASE_NEW_ARRAY(arena, struct txn_write, page.count + 1);
    size_t count = 0;
    for (size_t i = 0; i < page.count; i++) {
        if (page.rows[i].timestamp + MARK_DAYS * QRY_DAY_US > page.read_at)
            continue;
        keys[count] = qry_ledger_key(page.rows[i].key);
        writes[count] = (struct txn_write){ .key = keys[count], .is_delete = true };
        count++;
    }
    struct txn_commit commit = { .read_timestamp = page.read_at,
                                 .read_keys = keys,
                                 .read_key_count = count,
                                 .writes = writes,
                                 .write_count = count };
    return count > 0 ? qry_write(server, QRY_LEDGER, commit, patience(server)) : BASE_STATUS_OK;
}

struct base_status qry_ledger_prune(struct qry_server *server)
{
    struct base_buf from = { 0 };
    struct base_status status;
    base_buf_put_u8(&from, 'M');
    do {
        struct base_arena arena = { 0 };
        status = prune_page(server, &from, &arena);
        base_arena_free(&arena);
    } while (!base_failed(status) && from.len > 0);
    base_buf_free(&from);
    return status;
}

struct base_status qry_book_days(struct qry_server *server,
                                 const Strata__Queryapi__V1__ReadLedgerRequest *request,
                                 struct base_arena *arena,
                                 Strata__Queryapi__V1__ReadLedgerReply *reply)
{
    struct txn_scan scan = qry_ledger_days(arena, request->first_day, request->last_day);
    struct txn_page page;
    if (request->from.len > 0)
        scan.start = ch_bytes_of(request->from);
    BASE_TRY(txn_scan(server->txn, QRY_LEDGER, 0, &scan, patience(server), arena, &page));
    reply->days = BASE_NEW_ARRAY(arena, qry_ledger_entry *, page.count);
    for (size_t i = 0; i < page.count; i++)
        BASE_TRY(qry_ledger_decode(page.rows[i].value, arena, &reply->days[reply->n_days++]));
    if (page.more)
        reply->next = ch_data_of(page.next);
    return BASE_STATUS_OK;
}
