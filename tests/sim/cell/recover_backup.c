/* recover_backup.c: see recover_writes.h. Nobody writes to the table, so its backup must equal
 * it. */
#include <time.h>

#include "base/codec.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/longrunning/operations.strata.h"
#include "recover_writes.h"
#include "tablet/tablet.h"

#define INSTANCE "projects/p/instances/i"
#define BACKUP INSTANCE "/clusters/c/backups/b"
#define METHOD(NAME) GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME

static struct {
    struct ch_gate gate;
    int64_t ready_us; /* 0: it was not seen to be ready */
    const Google__Longrunning__Operation *restoring;
} backup;

/* NULL: the call has failed. */
static CH_WAITS void *call(struct ds_api *api, size_t index, const char *json)
{
    const struct ch_method *method =
        &google__bigtable__admin__v2__bigtable_table_admin__service.methods[index];
    ProtobufCMessage *request;
    void *reply;
    bool unknown;

    OK(ch_proto_from_json(method->request, base_bytes_str(json), &cell.arena, &request));
    return bt_call(api, method, request, &cell.arena, &reply, &unknown) ? reply : NULL;
}

static CH_WAITS bool is_ready(struct ds_api *api)
{
    const Google__Bigtable__Admin__V2__Backup *found =
        call(api, METHOD(GET_BACKUP), "{\"name\":\"" BACKUP "\"}");

    return found && found->state == GOOGLE__BIGTABLE__ADMIN__V2__BACKUP__STATE__READY;
}

static void backup_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    time_t tomorrow = ch_wall_us(cell_env()) / 1000000 + 86400;
    struct ds_api api;
    struct tm parts;
    char expiry[32];

    ds_open(&api, cell_env(), 0);
    strftime(expiry, sizeof(expiry), "%FT%TZ", gmtime_r(&tomorrow, &parts));
    cell_rest(0, CH_S);
    call(&api, METHOD(CREATE_BACKUP),
         base_arena_printf(&cell.arena,
                           "{\"parent\":\"" INSTANCE "/clusters/c\",\"backupId\":\"b\",\"backup\":{"
                           "\"sourceTable\":\"" QUIET_TABLE "\",\"expireTime\":\"%s\"}}",
                           expiry));
    for (; !cell.stop && !backup.ready_us; cell_rest(100 * CH_MS, 100 * CH_MS))
        backup.ready_us = is_ready(&api) ? ch_wall_us(cell_env()) : 0;
    ds_close(&api);
}

void backup_start(void)
{
    ch_gate_init(&backup.gate, cell_env(), "backup");
    OK(ch_gate_spawn(&backup.gate, "backup", backup_fiber, NULL));
}

static CH_WAITS void restore(struct ds_api *api)
{
    backup.restoring =
        call(api, METHOD(RESTORE_TABLE),
             "{\"parent\":\"" INSTANCE "\",\"tableId\":\"restored\",\"backup\":\"" BACKUP "\"}");
    MUST(backup.restoring, "%s", api->said);
}

static CH_WAITS bool is_restored(struct ds_api *api)
{
    Google__Longrunning__GetOperationRequest request =
        GOOGLE__LONGRUNNING__GET_OPERATION_REQUEST__INIT;
    Google__Longrunning__Operation *operation;
    bool unknown;

    request.name = backup.restoring->name;
    return bt_call(api,
                   &google__longrunning__operations__service
                        .methods[GOOGLE__LONGRUNNING__OPERATIONS__GET_OPERATION],
                   &request, &cell.arena, (void **)&operation, &unknown) &&
           operation->done;
}

void backup_restore_and_delete(void)
{
    struct ds_api api;

    ch_gate_join_always(&backup.gate);
    ds_open(&api, cell_env(), 0);
    restore(&api);
    MUST(call(&api, METHOD(DELETE_BACKUP), "{\"name\":\"" BACKUP "\"}"), "%s", api.said);
    ds_close(&api);
}

static CH_WAITS uint64_t checksum_of(struct ds_api *api, const char *table)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    struct tab_row *rows;
    uint64_t sum = 0;
    size_t count;

    request.table_name = ch_data_str(table);
    OK(tab_read_all(api->bigtable, &request, recover_deadline(), &cell.arena, &rows, &count));
    for (size_t i = 0; i < count; i++)
        sum = base_hash(rows[i].cells[0].value.data, rows[i].cells[0].value.len, sum);
    return sum;
}

void backup_check(struct ds_api *api, const struct writes_loss *loss)
{
    ch_gate_join_always(&backup.gate);
    bool may_be_lost = !backup.ready_us || backup.ready_us >= loss->possible_from_us;
    bool warned = false;

    for (size_t i = 0; i < loss->damage_count; i++)
        warned |= strcmp(loss->damages[i].table, BACKUP) == 0;
    if (!backup.restoring && !is_ready(api)) {
        MUST(may_be_lost, "%s: the backup is lost: %s", loss->fault, api->said);
        return;
    }
    if (!backup.restoring)
        restore(api);
    for (ch_time deadline = recover_deadline(); !is_restored(api); cell_rest(CH_S, CH_S))
        MUST(ch_now(cell_env()) < deadline, "%s: the restore does not end", loss->fault);
    MUST(checksum_of(api, INSTANCE "/tables/restored") == checksum_of(api, QUIET_TABLE) ||
             (may_be_lost && warned),
         "%s: the backup differs from its table", loss->fault);
}
