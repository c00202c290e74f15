/* recount.c: corrects the sizes of Datastore's databases. Commits report by how much a database
 * grows, but a killed server loses its report, and a restore makes none. So each database is read
 * now and then, at the timestamp at which its S row was read, and the difference is added. */
#include <math.h>

#include "book.h"
#include "entity/rows.h"
#include "ledger.h"
#include "request/stall.h"
#include "txlayer/ended.h"

enum {
    US_A_BYTE = 100, /* between two counts: about a thousand times as long as a count takes */
    RESTS = 19,      /* as long as a page took */
    REST_MAX_S = 10,
    PAGE_S = 60,
    PASS_S = 600, /* later databases wait for the next pass, which has a newer timestamp */
};

/* A count in the future is from a clock that was ahead. */
static bool is_due(const qry_ledger_entry *size, int64_t now_us)
{
    double least = size->number > 0 ? QRY_MINUTE_US : QRY_DAY_US;
    return size->at_us > now_us + QRY_MINUTE_US ||
           (double)(now_us - size->at_us) >=
               fmin(fmax(size->bytes * US_A_BYTE, least), 30.0 * QRY_DAY_US);
}

/* Definitions and settings are free, as no commit of a client writes them. */
static double bytes_of(const struct txn_page *page)
{
    size_t bytes = 0;
    for (const struct txn_row *row = page->rows; row < page->rows + page->count; row++)
        if (row->key.len > 0 && row->key.data[0] != QRY_ROWS_META && row->key.data[0] != 0)
            bytes += row->key.len + row->value.len;
    return (double)bytes;
}

/* A count that outlasts its snapshot goes on in the present. Its sum is only in memory, so a later
 * page that times out is repeated here. */
static CH_WAITS struct base_status count(struct qry_server *server, const char *database,
                                         uint64_t read_at, struct base_buf *from, double *bytes)
{
    for (struct txn_page page = { .more = true }; page.more;) {
        struct base_arena arena = { 0 };
        struct txn_scan scan = { .start = base_buf_bytes(from), .bulk = true };
        struct base_status status;
        ch_time began;
        int tries = 0;
        do {
            began = ch_now(server->env);
            status = txn_scan_live(server->txn, database, read_at, &scan, began + PAGE_S * CH_S,
                                   &arena, &page);
        } while (from->len > 0 && qry_pause_to_retry(server->env, &status, &tries));
        if (!base_failed(status) && page.count > 0)
            *bytes += bytes_of(&page);
        if (!base_failed(status) && page.more) {
            base_buf_set(from, page.next);
        }
        base_arena_free(&arena);
        if (status.code == BASE_INVALID_ARGUMENT && read_at) {
            base_status_free(&status);
            return count(server, database, 0, from, bytes);
        }
        if (base_failed(status))
            return base_status_wrap(status, "count the bytes of database %s", database);
        ch_time rest = (ch_now(server->env) - began) * RESTS, most = REST_MAX_S * CH_S;
        if (ch_sleep_until(server->env, ch_in(server->env, rest < most ? rest : most)) ==
            CH_CANCELLED)
            return base_status_make(BASE_CANCELLED, "the server stops");
    }
    return BASE_STATUS_OK;
}

struct counted {
    const struct qry_book_row *before;
    double bytes;
};

static CH_WAITS void correct(struct qry_book *book, void *arg)
{
    const struct counted *counted = arg;
    const qry_ledger_entry *before = counted->before->entry;
    qry_ledger_entry *size = qry_book_change(book, "%s", counted->before->key);
    if (size->at_us != before->at_us) /* another zone has corrected it meanwhile */
        return;
    size->bytes += counted->bytes - before->bytes;
    size->number -= before->number;
    size->at_us = book->now_us;
}

static int by_last_count(const struct qry_book_row *a, const struct qry_book_row *b)
{
    return (a->entry->at_us > b->entry->at_us) - (a->entry->at_us < b->entry->at_us);
}

struct base_status qry_ledger_recount(struct qry_server *server)
{
    struct qry_book book;
    ch_time until = ch_in(server->env, PASS_S * CH_S);
    qry_book_open(&book, server);
    qry_book_load(&book, "S");
    if (base_failed(book.status))
        return qry_book_close(&book);
    HASH_SORT(book.rows, by_last_count); /* so those that a pass leaves out are first in the next */
    for (const struct qry_book_row *row = book.rows;
         row && !ch_cancelled() && ch_now(server->env) < until; row = row->hh.next) {
        struct counted counted = { row };
        struct base_buf from = { 0 };
        if (!is_due(row->entry, book.now_us))
            continue;
        struct base_status status =
            count(server, row->key + 1, book.read_at, &from, &counted.bytes);
        base_buf_free(&from);
        if (!base_failed(status))
            status = qry_book_run(server, correct, &counted);
        if (base_failed(book.status))
            base_status_free(&status);
        else
            book.status = status;
    }
    return qry_book_close(&book);
}

static CH_WAITS void make_due(struct qry_book *book, void *database)
{
    qry_ledger_entry *size = qry_book_change(book, "S%s", (const char *)database);
    size->at_us = size->at_us % 1000 + 1; /* long ago, and not what a count under way has read */
    book->frees = true;
}

struct base_status qry_ledger_outdate(struct qry_server *server, const char *database)
{
    return server->ledger ? qry_book_run(server, make_due, (void *)database) : BASE_STATUS_OK;
}

struct names {
    const char **all;
    size_t count;
};

static CH_WAITS void add_new(struct qry_book *book, void *arg)
{
    const struct names *names = arg;
    qry_book_load(book, "S");
    for (size_t i = 0; i < names->count; i++) {
        qry_ledger_entry *size =
            strchr(names->all[i], '/') ? qry_book_change(book, "S%s", names->all[i]) : NULL;
        if (size && !size->at_us)
            size->at_us = 1; /* long ago */
    }
}

struct base_status qry_ledger_discover(struct qry_server *server)
{
    struct base_arena arena = { 0 };
    struct names names;
    struct base_status status = txn_databases(server->txn, ch_in(server->env, PAGE_S * CH_S),
                                              &arena, &names.all, &names.count);
    if (!base_failed(status))
        status = qry_book_run(server, add_new, &names);
    base_arena_free(&arena);
    return status;
}
