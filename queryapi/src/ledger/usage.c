/* usage.c: see queryapi/usage.h. The records are the D rows of book.h.
 *
 * A backup appends to each key the id of the ledger that has counted the usage, unless the key has
 * one from an earlier restore. A restore writes the rows under these keys, beside the ledger's own,
 * and a bill adds up all rows of a day. Nothing counts twice: a ledger takes no rows with its own
 * id, and of two versions of a row it keeps the later one. */
#include "queryapi/usage.h"

#include "base/codec.h"
#include "book.h"
#include "chassis/usage.h"

enum {
    BATCH_ROWS = 100, /* of a commit. A row has at most CH_DATABASES_MAX accounts */
    CALL_S = 60,
    SUFFIX_BYTES = 9, /* a zero byte and the id */
};

struct ledger {
    struct ch_env *env;
    struct txn_client *txn;
    struct base_arena *arena;
};

static ch_time deadline(const struct ledger *ledger)
{
    return ch_in(ledger->env, CALL_S * CH_S);
}

/* *suffix is empty while the ledger has no id: it is new, or only 1.1.0 has kept it. */
static CH_WAITS struct base_status suffix_read(struct ledger *ledger, struct base_buf *suffix)
{
    struct txn_key key = qry_ledger_key(BASE_BYTES_LIT(QRY_LEDGER_HEAD));
    struct txn_value value;
    qry_ledger_entry *entry;
    BASE_TRY(txn_get(ledger->txn, QRY_LEDGER, 0, &key, 1, deadline(ledger), ledger->arena, &value,
                     NULL));
    BASE_TRY(
        qry_ledger_decode(value.found ? value.value : BASE_BYTES_EMPTY, ledger->arena, &entry));
    if (entry->number) {
        base_buf_put_u8(suffix, 0);
        base_buf_put_be64(suffix, entry->number);
    }
    return BASE_STATUS_OK;
}

/* ---- making a backup ---- */

struct base_status qry_usage_read(struct ch_env *env, struct txn_client *txn, size_t bytes_max,
                                  struct base_arena *arena, struct qry_usage_record **records,
                                  size_t *count)
{
    struct ledger *ledger = &(struct ledger){ env, txn, arena };
    struct base_buf own = { 0 };
    *records = NULL;
    *count = 0;
    BASE_TRY(suffix_read(ledger, &own));
    struct base_bytes suffix = base_buf_keep(arena, &own);
    struct txn_scan scan = qry_ledger_days(arena, 0, UINT32_MAX);
    scan.descending = true;
    struct txn_page page = { .more = true };
    for (size_t bytes = 0; page.more && bytes < bytes_max; txn_scan_advance(&scan, &page)) {
        BASE_TRY(
            txn_scan(ledger->txn, QRY_LEDGER, 0, &scan, deadline(ledger), ledger->arena, &page));
        for (size_t i = 0; i < page.count; i++) {
            struct base_buf key = { 0 };
            bool restored = memchr(page.rows[i].key.data, 0, page.rows[i].key.len);
            if (!restored && !suffix.len)
                continue;
            base_buf_put_bytes(&key, page.rows[i].key);
            base_buf_put_bytes(&key, restored ? BASE_BYTES_EMPTY : suffix);
            bytes += key.len + page.rows[i].value.len;
            BASE_GROW(arena, *records, *count);
            (*records)[(*count)++] =
                (struct qry_usage_record){ base_buf_keep(arena, &key), page.rows[i].value };
        }
    }
    return BASE_STATUS_OK;
}

/* ---- restoring ---- */

/* Only grows while a day is being counted. */
static double total_of(const qry_ledger_entry *entry)
{
    double total = 0;
    for (size_t i = 0; i < entry->n_accounts; i++)
        for (size_t k = 0; k < entry->accounts[i]->n_amounts; k++)
            total += k == CH_BYTES_GROWN ? 0 : entry->accounts[i]->amounts[k];
    return total;
}

/* A backup is not trusted: it must not write the ledger's own rows, or rows that do not decode. */
static struct base_status row_check(struct ledger *ledger, const struct qry_usage_record *row,
                                    qry_ledger_entry **entry)
{
    struct base_bytes key = row->name;
    if (base_status_drop(qry_ledger_decode(row->value, ledger->arena, entry)) == BASE_OK) {
        struct base_bytes day =
            base_bytes_str(base_arena_printf(ledger->arena, QRY_LEDGER_DAY, (*entry)->day));
        if ((*entry)->bytes == 0 && key.len >= day.len + SUFFIX_BYTES &&
            key.len <= QRY_LEDGER_KEY_MAX && !key.data[key.len - SUFFIX_BYTES] &&
            base_bytes_starts_with(key, day))
            return BASE_STATUS_OK;
    }
    return base_status_make(BASE_DATA_LOSS, "one of them is damaged");
}

static CH_WAITS struct base_status batch_write(struct ledger *ledger,
                                               const struct qry_usage_record *const *rows,
                                               size_t count, size_t *written)
{
    struct txn_key *keys = BASE_NEW_ARRAY(ledger->arena, struct txn_key, count);
    struct txn_value *values = BASE_NEW_ARRAY(ledger->arena, struct txn_value, count);
    struct txn_write *writes = BASE_NEW_ARRAY(ledger->arena, struct txn_write, count);
    uint64_t id[2] = { ch_random(ledger->env), ch_random(ledger->env) }, at;
    struct txn_commit commit = { .writes = writes, .idempotency_id = base_bytes(id, sizeof(id)) };
    for (size_t i = 0; i < count; i++)
        keys[i] = qry_ledger_key(rows[i]->name);
    BASE_TRY(txn_get(ledger->txn, QRY_LEDGER, 0, keys, count, deadline(ledger), ledger->arena,
                     values, NULL));
    for (size_t i = 0; i < count; i++) {
        qry_ledger_entry *wanted, *present = NULL;
        BASE_TRY(row_check(ledger, rows[i], &wanted));
        if (values[i].found)
            BASE_TRY(qry_ledger_decode(values[i].value, ledger->arena, &present));
        if (!present || total_of(present) < total_of(wanted))
            writes[commit.write_count++] =
                (struct txn_write){ .key = keys[i], .value = rows[i]->value };
    }
    *written += commit.write_count;
    return commit.write_count ? txn_commit(ledger->txn, QRY_LEDGER, &commit, deadline(ledger), &at)
                              : BASE_STATUS_OK;
}

static bool has_suffix(const struct qry_usage_record *row, const struct base_buf *suffix)
{
    return suffix->len && row->name.len >= suffix->len &&
           memcmp(row->name.data + row->name.len - suffix->len, suffix->data, suffix->len) == 0;
}

struct base_status qry_usage_merge(struct ch_env *env, struct txn_client *txn,
                                   const struct qry_usage_record *records, size_t count,
                                   size_t *written)
{
    const struct qry_usage_record *batch[BATCH_ROWS];
    struct base_arena arena = { 0 };
    struct ledger ledger = { env, txn, &arena };
    struct base_buf own = { 0 };
    struct base_status status = count ? suffix_read(&ledger, &own) : BASE_STATUS_OK;
    for (size_t i = 0, taken = 0; i < count && !base_failed(status); i++) {
        if (!has_suffix(&records[i], &own))
            batch[taken++] = &records[i];
        if (taken == BATCH_ROWS || (taken && i + 1 == count)) {
            status = batch_write(&ledger, batch, taken, written);
            base_arena_reset(&arena);
            taken = 0;
        }
    }
    base_buf_free(&own);
    base_arena_free(&arena);
    return status;
}
