/* enter.c: enters reports into the ledger, and charges for what is stored. See book.h. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "book.h"

/* Storage is free while the ledger is not kept for longer: the cell is off, or a zone is lost. */
#define GAP_US_MAX (10 * QRY_MINUTE_US)
/* Logs also send heartbeats. So long after the last write of any project, they are the system's. */
#define WRITING_US (2 * QRY_MINUTE_US)

/* ---- sizes ---- */

struct qry_size {
    double bytes;
    UT_hash_handle hh;
};

static double *size_of(struct qry_sizes *sizes, struct base_bytes name)
{
    struct qry_size *size;
    HASH_FIND(hh, sizes->projects, name.data, name.len, size);
    if (!size) {
        const char *key = base_bytes_cstr(&sizes->arena, name);
        size = BASE_NEW(&sizes->arena, struct qry_size);
        HASH_ADD_KEYPTR(hh, sizes->projects, key, name.len, size);
    }
    return &size->bytes;
}

double qry_sizes_get(const struct qry_sizes *sizes, struct base_bytes project)
{
    struct qry_size *size;
    HASH_FIND(hh, sizes->projects, project.data, project.len, size);
    return size ? size->bytes : 0;
}

void qry_sizes_free(struct qry_sizes *sizes)
{
    HASH_CLEAR(hh, sizes->projects);
    base_arena_free(&sizes->arena);
}

/* ---- days ---- */

static double amount(const QRY_METER(Account) * account, enum ch_measure measure)
{
    return measure < account->n_amounts ? account->amounts[measure] : 0;
}

static QRY_METER(Account) * account_find(const qry_ledger_entry *day, struct base_bytes database)
{
    for (size_t i = 0; i < day->n_accounts; i++)
        if (base_bytes_eq(ch_bytes_of(day->accounts[i]->database), database))
            return day->accounts[i];
    return NULL;
}

static void *longer(struct base_arena *arena, const void *array, size_t bytes, size_t wanted)
{
    void *copy = base_arena_calloc(arena, 1, wanted);
    return bytes ? memcpy(copy, array, bytes) : copy;
}

/* A tenant's amounts on the day of `at_us`. The names must live as long as the book. */
static CH_WAITS double *amounts_of(struct qry_book *book, int64_t at_us, struct base_bytes project,
                                   struct base_bytes database)
{
    uint32_t number = (uint32_t)(at_us / QRY_DAY_US);
    qry_ledger_entry *day = qry_book_change(book, QRY_LEDGER_DAY "%.*s", number, BASE_FMT(project));
    QRY_METER(Account) *account = account_find(day, database);
    day->day = number;
    if (!account && day->n_accounts >= CH_DATABASES_MAX) {
        database = BASE_BYTES_LIT(CH_OTHER);
        account = account_find(day, database);
    }
    if (!account) {
        size_t bytes = day->n_accounts * sizeof(void *);
        day->accounts = longer(&book->arena, day->accounts, bytes, bytes + sizeof(void *));
        account = day->accounts[day->n_accounts++] = QRY_METER_NEW(&book->arena, Account, account);
        account->project = ch_data_of(project);
        account->database = ch_data_of(database);
    }
    if (account->n_amounts < CH_MEASURES) {
        account->amounts =
            longer(&book->arena, account->amounts, account->n_amounts * sizeof(double),
                   CH_MEASURES * sizeof(double));
        account->n_amounts = CH_MEASURES;
    }
    return account->amounts;
}

static bool has_writes(const QRY_METER(TakeReply) * taken)
{
    for (size_t i = 0; taken && i < taken->n_reports; i++)
        for (size_t k = 0; k < taken->reports[i]->n_accounts; k++) {
            const QRY_METER(Account) *account = taken->reports[i]->accounts[k];
            if (account->project.len > 0 && amount(account, CH_WRITE_WEIGHT) > 0)
                return true;
        }
    return false;
}

static CH_WAITS void report_enter(struct qry_book *book, const QRY_METER(Report) * report,
                                  bool writing)
{
    qry_ledger_entry *mark = qry_book_change(book, "M%016" PRIx64, report->run);
    if (report->number <= mark->number)
        return;
    mark->number = report->number;
    for (size_t i = 0; i < report->n_accounts; i++) {
        const QRY_METER(Account) *account = report->accounts[i];
        struct base_bytes project = ch_bytes_of(account->project),
                          database = ch_bytes_of(account->database);
        if (project.len == 0 && !writing)
            database = BASE_BYTES_EMPTY;
        double *amounts = amounts_of(book, report->made_us, project, database);
        for (enum ch_measure measure = 0; measure < CH_MEASURES; measure++)
            amounts[measure] += amount(account, measure);
        if (project.len == 0 || amount(account, CH_BYTES_GROWN) == 0)
            continue;
        qry_ledger_entry *size =
            qry_book_change(book, "S%.*s/%.*s", BASE_FMT(project), BASE_FMT(database));
        size->at_us = size->at_us ? size->at_us : book->now_us;
        size->bytes += amount(account, CH_BYTES_GROWN);
        size->number++;
    }
}

/* ---- storage ---- */

/* Each round tells all tables of this cell anew. */
static void tables_forget(struct qry_book *book)
{
    for (struct qry_book_row *row = book->rows; row; row = row->hh.next)
        if (row->key[0] == 'T' && (strcmp(strrchr(row->key, '/') + 1, book->server->cell) == 0 ||
                                   llabs(book->now_us - row->entry->at_us) > GAP_US_MAX)) {
            row->entry->bytes = 0;
            row->state = QRY_ROW_DELETED;
        }
}

static CH_WAITS void table_enter(struct qry_book *book, const QRY_METER(Account) * stored)
{
    qry_ledger_entry *size =
        qry_book_change(book, "T%.*s/%.*s/%s", BASE_FMT(ch_bytes_of(stored->project)),
                        BASE_FMT(ch_bytes_of(stored->database)), book->server->cell);
    size->bytes += amount(stored, CH_BYTES_STORED);
    size->at_us = book->now_us;
}

static CH_WAITS void storage_charge(struct qry_book *book, struct qry_sizes *projects)
{
    qry_ledger_entry *charged = qry_book_change(book, QRY_LEDGER_HEAD);
    int64_t gap_us = book->now_us - charged->at_us;
    double seconds = gap_us > 0 && gap_us <= GAP_US_MAX ? (double)gap_us / 1e6 : 0;
    struct qry_sizes tenants = { 0 };
    if (!charged->number) /* no two ledgers begin in the same microsecond */
        charged->number = (uint64_t)book->now_us;
    if (gap_us > 0 || gap_us < -GAP_US_MAX) /* another server's clock may be a little ahead */
        charged->at_us = book->now_us;
    for (struct qry_book_row *row = book->rows; row; row = row->hh.next) {
        if (row->entry->bytes <= 0) /* all but S and T rows have none */
            continue;
        const char *name = row->key + 1, *slash = strchr(name, '/'),
                   *end = strchrnul(slash + 1, '/');
        struct base_bytes project = base_bytes(name, (size_t)(slash - name));
        double *amounts = amounts_of(book, book->now_us, project,
                                     base_bytes(slash + 1, (size_t)(end - slash - 1)));
        double *tenant = size_of(&tenants, base_bytes(name, (size_t)(end - name)));
        *tenant += row->entry->bytes;
        *size_of(projects, project) += row->entry->bytes;
        amounts[CH_BYTE_SECONDS] += row->entry->bytes * seconds;
        amounts[CH_BYTES_STORED] = fmax(amounts[CH_BYTES_STORED], *tenant);
    }
    qry_sizes_free(&tenants);
}

/* ---- one round ---- */

struct entering {
    QRY_METER(TakeReply) *const *taken;
    size_t count;
    struct qry_sizes sizes;
};

static CH_WAITS void enter_all(struct qry_book *book, void *arg)
{
    struct entering *e = arg;
    qry_book_load(book, "S");
    qry_book_load(book, "T");
    qry_book_load(book, base_arena_printf(&book->arena, QRY_LEDGER_DAY,
                                          (uint32_t)(book->now_us / QRY_DAY_US)));
    tables_forget(book);
    qry_ledger_entry *written = qry_book_change(book, "W");
    for (size_t i = 0; i < e->count; i++)
        if (has_writes(e->taken[i]))
            written->at_us = book->now_us;
    for (size_t i = 0; i < e->count; i++) {
        for (size_t k = 0; e->taken[i] && k < e->taken[i]->n_reports; k++)
            report_enter(book, e->taken[i]->reports[k],
                         llabs(book->now_us - written->at_us) < WRITING_US);
        for (size_t k = 0; e->taken[i] && k < e->taken[i]->n_stored; k++)
            table_enter(book, e->taken[i]->stored[k]);
    }
    qry_sizes_free(&e->sizes); /* of an earlier try */
    storage_charge(book, &e->sizes);
}

struct base_status qry_ledger_enter(struct qry_server *server, QRY_METER(TakeReply) *const *taken,
                                    size_t count, struct qry_sizes *sizes)
{
    struct entering e = { taken, count, { .known = true } };
    struct base_status status = qry_book_run(server, enter_all, &e);
    qry_sizes_free(base_failed(status) ? &e.sizes : sizes);
    if (!base_failed(status))
        *sizes = e.sizes;
    return status;
}
