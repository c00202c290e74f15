/* usage.c: usage records in a backup (see resources.h). */
#include "queryapi/usage.h"
#include "resources.h"
#include "strata/queryapi/v1/ledger.strata.h"

enum {
    USAGE_BYTES_MAX = 32 << 20, /* in a manifest; older days are left out */
    COLLECT_S = 5,
};

/* Has a queryserver enter the newest reports. If none answers, the last minute is missing. */
static CH_WAITS void collect(struct bak__resources *r)
{
    Strata__Queryapi__V1__ReadLedgerRequest request =
        STRATA__QUERYAPI__V1__READ_LEDGER_REQUEST__INIT;
    struct ch_client_options how = { .resolver = ch_naming_resolver(r->cell->naming) };
    struct ch_call_options options = { .deadline = ch_in(r->env, COLLECT_S * CH_S) };
    struct ch_client *client =
        ch_client_new(r->env, base_arena_printf(r->arena, "/%s/queryserver", r->cell->name), &how);
    void *reply;
    base_status_drop(ch_client_call(
        client, &strata__queryapi__v1__ledger__service.methods[STRATA__QUERYAPI__V1__LEDGER__READ],
        &request, &options, r->arena, &reply));
    ch_client_free(client);
}

struct base_status bak__usage_read(struct bak__resources *r)
{
    struct qry_usage_record *records;
    size_t count;
    collect(r);
    struct base_status status =
        qry_usage_read(r->env, r->cell->txn, USAGE_BYTES_MAX, r->arena, &records, &count);
    for (size_t i = 0; i < count; i++)
        bak__resource_add(r, BAK__KIND(USAGE), records[i].name, records[i].value);
    return status;
}

struct base_status bak__usage_write(struct bak__resources *r, const bak_manifest *manifest,
                                    size_t *written)
{
    struct qry_usage_record *records =
        BASE_NEW_ARRAY(r->arena, struct qry_usage_record, manifest->n_resources);
    size_t count = 0;
    for (size_t i = 0; i < manifest->n_resources; i++) {
        const bak__resource *row = manifest->resources[i];
        if (row->kind == BAK__KIND(USAGE))
            records[count++] =
                (struct qry_usage_record){ ch_bytes_of(row->name), ch_bytes_of(row->value) };
    }
    return qry_usage_merge(r->env, r->cell->txn, records, count, written);
}
