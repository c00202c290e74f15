/* sql.c: the accounts as rows in PostgreSQL, at its default isolation. suite.js has the schema. */
#include <inttypes.h>

#include "accounts.h"

/* The first parameter is an array of ids, and the second is one of balances. A read locks its rows
 * in order, so only separate reads can deadlock. */
#define SELECT "SELECT id, balance FROM account WHERE id = ANY ($1) ORDER BY id"
static const struct {
    const char *text;
    int parameters;
} STATEMENTS[] = {
    [ACCOUNT_BEGIN] = { "BEGIN", 0 },
    [ACCOUNT_READ] = { SELECT " FOR UPDATE", 1 },
    [ACCOUNT_UPDATE] = { "UPDATE account SET balance = ($2::bigint[])[array_position($1, id)] "
                         "WHERE id = ANY ($1::bigint[])",
                         2 },
    [ACCOUNT_COMMIT] = { "COMMIT", 0 },
    [ACCOUNT_ROLLBACK] = { "ROLLBACK", 0 },
    [ACCOUNT_GET] = { SELECT, 1 },
    [ACCOUNT_PUT] = { "INSERT INTO account SELECT * FROM unnest($1::bigint[], $2::bigint[]) "
                      "ON CONFLICT (id) DO UPDATE SET balance = excluded.balance",
                      2 },
    [ACCOUNT_INCREMENT] = { "UPDATE account SET balance = balance + 1 WHERE id = ANY ($1)", 1 },
};

static void encode(const struct workload_options *options, struct account_step *step,
                   struct call *call, struct base_arena *scratch)
{
    call->method = STATEMENTS[step->verb].text;
    base_buf_clear(&call->request);
    for (int parameter = 0; parameter < STATEMENTS[step->verb].parameters; parameter++) {
        for (size_t i = 0; i < step->count; i++)
            base_buf_printf(&call->request, "%c%" PRId64, i ? ',' : '{',
                            parameter ? step->accounts[i].balance : step->accounts[i].id);
        base_buf_put(&call->request, "}", sizeof("}"));
    }
}

static bool decode(const struct call *call, struct account_step *step, struct base_arena *scratch)
{
    char *rest = (char *)call->reply.data;
    if (step->verb != ACCOUNT_READ && step->verb != ACCOUNT_GET)
        return !STATEMENTS[step->verb].parameters || strtoul(rest, NULL, 10) == step->count;
    for (size_t i = 0; i < step->count; i++) {
        int64_t id = strtoll(rest, &rest, 10), balance = strtoll(rest, &rest, 10);
        if (!account_found(step, id, balance))
            return false;
    }
    return strcmp(rest, "\n") == 0;
}

const struct account_dialect ACCOUNTS_SQL = { ACCOUNT_UPDATE, encode, decode };
