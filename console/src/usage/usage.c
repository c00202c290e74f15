/* usage.c: reads the ledger, the prices and the quotas of a cell. See console/usage.h. */
#include "base/calendar.h"
#include "bill.h"
#include "chassis/quota.h"

enum { DAY_S = 86400, ACCOUNTS_MAX = 100000, PATIENCE_S = 30 };

static const char shipped_prices[] = {
#embed "../../prices.json" suffix(, 0)
};

struct base_status console_prices_text(struct console_cell *cell, struct base_arena *arena,
                                       struct base_bytes *text)
{
    struct ch_name_entry *entries;
    size_t count;
    BASE_TRY(ch_name_list(cell->naming, base_arena_printf(arena, CONSOLE_PRICES_NAME, cell->name),
                          ch_in(cell->env, CONSOLE_MASTER_PATIENCE), arena, &entries, &count));
    *text = count > 0 ? entries[0].value : base_bytes_str(shipped_prices);
    return BASE_STATUS_OK;
}

/* A month stands for its first day, or its `last`. With an empty text, *day stays. */
static struct base_status day_parse(ProtobufCBinaryData given, bool last, struct base_arena *arena,
                                    uint32_t *day)
{
    const char *text = base_bytes_show(arena, ch_bytes_of(given), 20);
    bool month = given.len == strlen("2026-12");
    const char *format = month ? "%Y-%m" : "%Y-%m-%d";
    struct tm date = { .tm_mday = 1 };
    char again[16] = "";
    if (given.len == 0)
        return BASE_STATUS_OK;
    if (strptime(text, format, &date) && date.tm_year >= 70 &&
        base_date_exists(date.tm_year + 1900, date.tm_mon + 1, date.tm_mday))
        strftime(again, sizeof(again), format, &date);
    if (strcmp(again, text) != 0)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "\"%s\" is neither a day such as 2026-12-24 nor a month such as 2026-12", text);
    int64_t midnight =
        base_midnight(date.tm_year + 1900, date.tm_mon + 1 + (month && last), date.tm_mday);
    *day = (uint32_t)(midnight / DAY_S) - (month && last);
    return BASE_STATUS_OK;
}

static struct base_status days_choose(struct ch_env *env,
                                      const CONSOLE_PB(GetUsageRequest) * request,
                                      struct base_arena *arena,
                                      Strata__Queryapi__V1__ReadLedgerRequest *read)
{
    read->last_day = (uint32_t)(ch_wall_us(env) / 1000000 / DAY_S);
    BASE_TRY(day_parse(request->to, true, arena, &read->last_day));
    const struct tm date = base_civil_time((int64_t)read->last_day * DAY_S);
    read->first_day = read->last_day + 1 - (uint32_t)date.tm_mday;
    BASE_TRY(day_parse(request->from, false, arena, &read->first_day));
    return read->first_day <= read->last_day
               ? BASE_STATUS_OK
               : base_status_make(BASE_INVALID_ARGUMENT, "the first day is after the last");
}

/* Puts the entries of all pages into the first. */
static CH_WAITS struct base_status ledger_read(struct console_cell *cell,
                                               Strata__Queryapi__V1__ReadLedgerRequest *request,
                                               struct base_arena *arena,
                                               Strata__Queryapi__V1__ReadLedgerReply **all)
{
    const struct ch_method *method =
        &strata__queryapi__v1__ledger__service.methods[STRATA__QUERYAPI__V1__LEDGER__READ];
    const char *target = base_arena_printf(arena, "/%s/queryserver", cell->name);
    Strata__Queryapi__V1__ReadLedgerReply *page;
    size_t accounts = 0;
    BASE_TRY(console_call(cell, target, method, request, PATIENCE_S * CH_S, arena, &page));
    for (*all = page; page->next.len > 0;) {
        for (size_t i = 0; i < page->n_days; i++)
            accounts += page->days[i]->n_accounts;
        if (accounts > ACCOUNTS_MAX)
            return base_status_make(BASE_RESOURCE_EXHAUSTED,
                                    "these days have over %d rows; ask for fewer days",
                                    ACCOUNTS_MAX);
        request->from = page->next;
        BASE_TRY(console_call(cell, target, method, request, PATIENCE_S * CH_S, arena, &page));
        size_t before = (*all)->n_days;
        console__day **days = BASE_NEW_ARRAY(arena, console__day *, before + page->n_days);
        for (size_t i = 0; i < before + page->n_days; i++)
            days[i] = i < before ? (*all)->days[i] : page->days[i - before];
        (*all)->days = days;
        (*all)->n_days += page->n_days;
    }
    return BASE_STATUS_OK;
}

static double used_of(const Strata__Chassis__V1__Demands *used,
                      const struct ch_quota_setting *setting)
{
    for (size_t i = 0; used && i < used->n_demands; i++)
        if (base_bytes_eq(ch_bytes_of(used->demands[i]->project), setting->project) &&
            setting->quota < used->demands[i]->n_used)
            return used->demands[i]->used[setting->quota];
    return 0;
}

static CH_WAITS struct base_status quotas_read(struct console_cell *cell, struct base_bytes project,
                                               const Strata__Chassis__V1__Demands *used,
                                               struct base_arena *arena,
                                               CONSOLE_PB(GetUsageReply) * reply)
{
    struct ch_name_entry *entries;
    struct ch_quota_setting setting;
    size_t count;
    BASE_TRY(ch_name_list(cell->naming, base_arena_printf(arena, CH_QUOTAS_NAME, cell->name),
                          ch_in(cell->env, CONSOLE_MASTER_PATIENCE), arena, &entries, &count));
    reply->quotas = BASE_NEW_ARRAY(arena, CONSOLE_PB(Quota) *, count);
    for (size_t i = 0; i < count; i++) {
        if (!ch_quota_parse(entries[i].path, entries[i].value, &setting) ||
            (project.len > 0 && !base_bytes_eq(project, setting.project)))
            continue;
        CONSOLE_PB(Quota) *quota = reply->quotas[reply->n_quotas++] =
            CONSOLE_NEW(arena, Quota, quota);
        quota->project = ch_data_of(setting.project);
        quota->name = ch_data_str(ch_quota_names[setting.quota]);
        quota->limit = setting.limit;
        quota->used = used_of(used, &setting);
    }
    return BASE_STATUS_OK;
}

struct base_status console_get_usage(struct console_cell *cell,
                                     const CONSOLE_PB(GetUsageRequest) * request,
                                     struct base_arena *arena, CONSOLE_PB(GetUsageReply) * *out)
{
    Strata__Queryapi__V1__ReadLedgerRequest read = STRATA__QUERYAPI__V1__READ_LEDGER_REQUEST__INIT;
    Strata__Queryapi__V1__ReadLedgerReply *ledger = NULL;
    CONSOLE_PB(GetUsageReply) *reply = *out = CONSOLE_NEW(arena, GetUsageReply, get_usage_reply);
    CONSOLE_PB(PriceList) * list;
    struct base_bytes text = BASE_BYTES_EMPTY;
    BASE_TRY(days_choose(cell->env, request, arena, &read));
    BASE_TRY(console_prices_text(cell, arena, &text));
    BASE_TRY(
        base_status_wrap(console_prices_parse(text, arena, &list), "the cluster's price list"));
    BASE_TRY(base_status_wrap(ledger_read(cell, &read, arena, &ledger), "read the usage"));
    reply->currency = list->currency;
    reply->prices = list->prices;
    reply->n_prices = list->n_prices;
    reply->incomplete = ledger->incomplete;
    console__bill(ledger->days, ledger->n_days, request, arena, reply);
    return quotas_read(cell, ch_bytes_of(request->project), ledger->used, arena, reply);
}
