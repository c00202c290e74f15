/* bill.c: see bill.h. */
#include "bill.h"

#include <math.h>
#include <uthash.h>

#include "base/calendar.h"
#include "chassis/usage.h"

typedef Strata__Chassis__V1__Account account;

static const struct measure {
    const char *name, *unit;
    enum ch_measure of;
} measures[] = {
    { "reads", "count", CH_READS },
    { "writes", "count", CH_WRITES },
    { "deletes", "count", CH_DELETES },
    { "index_entries", "count", CH_INDEX_ENTRIES },
    { "bytes_received", "bytes", CH_BYTES_RECEIVED },
    { "bytes_sent", "bytes", CH_BYTES_SENT },
    { "cpu", "seconds", CH_CPU_NS },
    { "storage", "byte_months", CH_BYTE_SECONDS },
    { "peak_stored", "bytes", CH_BYTES_STORED }, /* last, because it cannot have a price */
};
enum { MEASURES = sizeof(measures) / sizeof(measures[0]), PRICED = MEASURES - 1, DAY_S = 86400 };

/* ---- prices ---- */

static struct base_status price_place(CONSOLE_PB(Price) * price, CONSOLE_PB(Price) * *all,
                                      struct base_arena *arena)
{
    const char *name = base_bytes_show(arena, ch_bytes_of(price->measure), 40), *known = "";
    size_t i = 0;
    for (; i < PRICED && strcmp(name, measures[i].name) != 0; i++)
        known = base_arena_printf(arena, "%s %s", known, measures[i].name);
    if (i == PRICED)
        return base_status_make(BASE_INVALID_ARGUMENT, "\"%s\" cannot have a price; these can:%s",
                                name, known);
    if (all[i])
        return base_status_make(BASE_INVALID_ARGUMENT, "%s has two prices", name);
    if (!(price->price >= 0 && price->price < 1e18 && price->per >= 1 && price->per < 1e18))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "%s needs a \"price\" of 0 or more, and a \"per\" of 1 or more",
                                name);
    all[i] = price;
    return BASE_STATUS_OK;
}

struct base_status console_prices_parse(struct base_bytes text, struct base_arena *arena,
                                        CONSOLE_PB(PriceList) * *out)
{
    CONSOLE_PB(Price) **all = BASE_NEW_ARRAY(arena, CONSOLE_PB(Price) *, MEASURES);
    BASE_TRY(ch_proto_from_json(&strata__console__v1__price_list__descriptor, text, arena,
                                (ProtobufCMessage **)out));
    CONSOLE_PB(PriceList) *list = *out;
    if (list->currency.len != 3 || strspn(base_bytes_cstr(arena, ch_bytes_of(list->currency)),
                                          "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != 3)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "\"currency\" must be three capitals, such as EUR");
    for (size_t i = 0; i < list->n_prices; i++)
        BASE_TRY(price_place(list->prices[i], all, arena));
    for (size_t i = 0; i < MEASURES; i++) {
        if (!all[i]) {
            all[i] = CONSOLE_NEW(arena, Price, price);
            all[i]->measure = ch_data_str(measures[i].name);
            all[i]->per = 1;
        }
        all[i]->unit = ch_data_str(measures[i].unit);
    }
    list->prices = all;
    list->n_prices = MEASURES;
    return BASE_STATUS_OK;
}

/* ---- rows ---- */

struct line {
    const char *key;
    CONSOLE_PB(UsageRow) * row;
    UT_hash_handle hh;
};

struct billing {
    struct base_arena *arena;
    struct line *lines;
    /* Of the day at hand: */
    char period[16];
    double month_s, shared_ns, weight;
};

static double amount(const account *a, enum ch_measure measure)
{
    return measure < a->n_amounts ? a->amounts[measure] : 0;
}

static bool is_shared(const account *a)
{
    return a->project.len == 0 && base_bytes_eq_str(ch_bytes_of(a->database), CH_WRITERS);
}

static CONSOLE_PB(UsageRow) * row_of(struct billing *b, const account *a)
{
    ProtobufCBinaryData database = a->project.len == 0    ? a->project
                                   : a->database.len == 0 ? ch_data_str("(default)")
                                                          : a->database;
    const char *key =
        base_arena_printf(b->arena, "%s %.*s %.*s", b->period, BASE_FMT(ch_bytes_of(a->project)),
                          BASE_FMT(ch_bytes_of(database)));
    struct line *line;
    HASH_FIND_STR(b->lines, key, line);
    if (line)
        return line->row;
    line = BASE_NEW(b->arena, struct line);
    line->key = key;
    HASH_ADD_KEYPTR(hh, b->lines, key, strlen(key), line);
    CONSOLE_PB(UsageRow) *row = line->row = CONSOLE_NEW(b->arena, UsageRow, usage_row);
    row->period = ch_data_of(base_bytes(key, strlen(b->period)));
    row->project = a->project;
    row->database = database;
    row->amounts = BASE_NEW_ARRAY(b->arena, CONSOLE_PB(UsageRow__AmountsEntry) *, MEASURES);
    row->n_amounts = MEASURES;
    for (size_t i = 0; i < MEASURES; i++) {
        row->amounts[i] = CONSOLE_NEW(b->arena, UsageRow__AmountsEntry, usage_row__amounts_entry);
        row->amounts[i]->key = ch_data_str(measures[i].name);
    }
    return row;
}

/* On a day without writes, the shared CPU stays the system's. */
static double cpu_ns(const struct billing *b, const account *a)
{
    if (b->weight == 0)
        return amount(a, CH_CPU_NS);
    return (is_shared(a) ? 0 : amount(a, CH_CPU_NS)) +
           b->shared_ns * amount(a, CH_WRITE_WEIGHT) / b->weight;
}

static void account_add(struct billing *b, const account *a)
{
    CONSOLE_PB(UsageRow) *row = row_of(b, a);
    for (size_t i = 0; i < MEASURES; i++) {
        enum ch_measure of = measures[i].of;
        double *sum = &row->amounts[i]->value;
        if (of == CH_BYTES_STORED)
            *sum = fmax(*sum, amount(a, of));
        else if (of == CH_CPU_NS)
            *sum += cpu_ns(b, a) / 1e9;
        else
            *sum += amount(a, of) / (of == CH_BYTE_SECONDS ? b->month_s : 1);
    }
}

/* Looks at all entries of the first one's day. */
static void day_begin(struct billing *b, console__day *const *days, size_t count, bool by_month)
{
    time_t midnight = (time_t)days[0]->day * DAY_S;
    const struct tm date = base_civil_time(midnight);
    strftime(b->period, sizeof(b->period), by_month ? "%Y-%m" : "%Y-%m-%d", &date);
    /* The same day of the next month is this month's length away. */
    b->month_s =
        (double)(base_midnight(date.tm_year + 1900, date.tm_mon + 2, date.tm_mday) - midnight);
    b->shared_ns = b->weight = 0;
    for (size_t i = 0; i < count && days[i]->day == days[0]->day; i++)
        for (size_t k = 0; k < days[i]->n_accounts; k++) {
            const account *a = days[i]->accounts[k];
            b->shared_ns += is_shared(a) ? amount(a, CH_CPU_NS) : 0;
            b->weight += amount(a, CH_WRITE_WEIGHT);
        }
}

static int by_key(const struct line *a, const struct line *b)
{
    return strcmp(a->key, b->key);
}

void console__bill(console__day *const *days, size_t count,
                   const CONSOLE_PB(GetUsageRequest) * request, struct base_arena *arena,
                   CONSOLE_PB(GetUsageReply) * reply)
{
    struct billing b = { arena };
    struct base_bytes project = ch_bytes_of(request->project);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || days[i]->day != days[i - 1]->day)
            day_begin(&b, days + i, count - i, request->by_month);
        for (size_t k = 0; k < days[i]->n_accounts; k++)
            if (project.len == 0 ||
                base_bytes_eq(project, ch_bytes_of(days[i]->accounts[k]->project)))
                account_add(&b, days[i]->accounts[k]);
    }
    HASH_SORT(b.lines, by_key);
    reply->rows = BASE_NEW_ARRAY(arena, CONSOLE_PB(UsageRow) *, HASH_COUNT(b.lines));
    for (const struct line *line = b.lines; line; line = line->hh.next) {
        CONSOLE_PB(UsageRow) *row = reply->rows[reply->n_rows++] = line->row;
        for (size_t i = 0; i < PRICED && row->project.len > 0; i++) /* the system owes nothing */
            row->cost += row->amounts[i]->value * reply->prices[i]->price / reply->prices[i]->per;
    }
    HASH_CLEAR(hh, b.lines);
}
