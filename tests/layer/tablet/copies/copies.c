/* copies.c: see copies.h. */
#include "copies.h"

#include "google/longrunning/operations.strata.h"
#include "metadata/metadata.h"

static CH_WAITS struct base_status call(const struct ch_method *method, const void *request,
                                        void **reply)
{
    return cell_call(cell, ch_random_below(env, SERVERS), method, request, ch_in(env, 20 * CH_S),
                     &arena, reply);
}

enum base_code code_of(const struct ch_method *method, const char *json)
{
    void *reply;
    return base_status_drop(call(method, request_of(method, json), &reply));
}

void *insist(const struct ch_method *method, const void *request, enum base_code done)
{
    for (int tries = 0;; tries++) {
        void *reply;
        struct base_status status = call(method, request, &reply);
        if (!base_failed(status) || (tries && status.code == done))
            return base_status_drop(status) == BASE_OK ? reply : NULL;
        cr_assert(tries < 100 &&
                      (status.code == BASE_UNAVAILABLE || status.code == BASE_DEADLINE_EXCEEDED),
                  "%s: %s", method->name, base_status_text(&status));
        base_status_free(&status);
        pass_time(500 * CH_MS);
        revive();
    }
}

void revive(void)
{
    for (size_t i = 0; i < SERVERS; i++)
        cell_start(&cell->servers[i]);
    cell_start(&cell->masters[0]);
}

void jump_clocks(int64_t us)
{
    for (size_t i = 0; i < SERVERS; i++)
        ch_sim_clock_jump(cell->servers[i].node, us);
    ch_sim_clock_jump(cell->masters[0].node, us);
    ch_sim_clock_jump(ch_sim_node_of(env), us);
}

void keep_changes(int days)
{
    ASK(ADMIN(UPDATE_TABLE),
        "{'table':{'name':'" CELL_TABLE "'%s},'updateMask':'changeStreamConfig'}",
        days ? TEXT(",'changeStreamConfig':{'retentionPeriod':'%ds'}", days * 86400) : "");
}

void begin_backup(const char *id)
{
    Google__Bigtable__Admin__V2__CreateBackupRequest *request = request_of(
        ADMIN(CREATE_BACKUP),
        TEXT("{'parent':'" CLUSTER "','backupId':'%s','backup':{'sourceTable':'" CELL_TABLE "'}}",
             id));
    request->backup->expire_time = tab_timestamp(ch_wall_us(env) + TAB_DAY_US, &arena);
    insist(ADMIN(CREATE_BACKUP), request, BASE_ALREADY_EXISTS);
}

void await_backup(const char *id)
{
    for (int tries = 0;; tries++) {
        Google__Bigtable__Admin__V2__Backup *backup =
            ASK(ADMIN(GET_BACKUP), "{'name':'" CLUSTER "/backups/%s'}", id);
        if (backup->state == GOOGLE__BIGTABLE__ADMIN__V2__BACKUP__STATE__READY)
            return;
        cr_assert(tries < 1000, "backup %s does not get ready", id);
        pass_time(200 * CH_MS);
        revive();
    }
}

void await_operation(operation *begun)
{
    for (int tries = 0; !begun->done; tries++) {
        cr_assert(tries < 1000, "%.*s does not end", BASE_FMT(begun->name));
        pass_time(200 * CH_MS);
        revive();
        begun = ASK(&google__longrunning__operations__service
                         .methods[GOOGLE__LONGRUNNING__OPERATIONS__GET_OPERATION],
                    "{'name':'%.*s'}", BASE_FMT(begun->name));
    }
}

operation *begin_restore(const char *backup, const char *table)
{
    const char *json =
        TEXT("{'parent':'" CELL_INSTANCE "','tableId':'%s','backup':'" CLUSTER "/backups/%s'}",
             table, backup);
    return insist(ADMIN(RESTORE_TABLE), request_of(ADMIN(RESTORE_TABLE), json),
                  BASE_ALREADY_EXISTS);
}

void delete_backup(const char *id)
{
    const char *json = TEXT("{'name':'" CLUSTER "/backups/%s'}", id);
    insist(ADMIN(DELETE_BACKUP), request_of(ADMIN(DELETE_BACKUP), json), BASE_NOT_FOUND);
}

void delete_table(const char *id)
{
    const char *json = TEXT("{'name':'" CELL_INSTANCE "/tables/%s'}", id);
    insist(ADMIN(DELETE_TABLE), request_of(ADMIN(DELETE_TABLE), json), BASE_NOT_FOUND);
}
