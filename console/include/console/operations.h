/* console/operations.h: the methods of strata.console.v1.Operations. Replies are in `arena`. */
#ifndef CONSOLE_OPERATIONS_H
#define CONSOLE_OPERATIONS_H

#include "backup/schedule.h"
#include "console/cell.h"
#include "queryapi/operations.h"
#include "strata/console/v1/operations.strata.h"

enum { CONSOLE_OPERATIONS_MAX = 10000 };

struct base_status console_list_operations(struct console_cell *cell,
                                           const CONSOLE_PB(ListOperationsRequest) * request,
                                           struct base_arena *arena,
                                           CONSOLE_PB(OperationList) *
                                               *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_cancel_operation(struct console_cell *cell,
                                            const CONSOLE_PB(OperationName) * request,
                                            struct base_arena *arena,
                                            qry_record **reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_get_backups(struct console_cell *cell,
                                       const CONSOLE_PB(GetBackupsRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(Backups) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_start_backup(struct console_cell *cell,
                                        const CONSOLE_PB(StartBackupRequest) * request,
                                        struct base_arena *arena,
                                        CONSOLE_PB(ActionReply) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_get_upgrade(struct console_cell *cell,
                                       const CONSOLE_PB(GetUpgradeRequest) * request,
                                       struct base_arena *arena,
                                       CONSOLE_PB(Upgrade) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_get_log(struct console_cell *cell, const CONSOLE_PB(TaskName) * request,
                                   struct base_arena *arena,
                                   CONSOLE_PB(TaskLog) * *reply) CH_WAITS BASE_MUST_CHECK;
struct base_status console_restart_task(struct console_cell *cell,
                                        const CONSOLE_PB(TaskName) * request,
                                        struct base_arena *arena,
                                        CONSOLE_PB(ActionReply) * *reply) CH_WAITS BASE_MUST_CHECK;

/* As qry_operations_list. */
struct base_status console_records_read(struct console_cell *cell, const char *id, size_t most,
                                        ch_time timeout, struct base_arena *arena,
                                        qry_record ***records,
                                        size_t *count) CH_WAITS BASE_MUST_CHECK;
/* NOT_FOUND: there is no such operation. */
struct base_status console_operation_get(struct console_cell *cell, const char *id,
                                         struct base_arena *arena,
                                         qry_record **record) CH_WAITS BASE_MUST_CHECK;
/* The schedule of backups with its secrets, and its record. */
struct base_status console_backup_plan(struct console_cell *cell, struct base_arena *arena,
                                       struct bak_plan *plan) CH_WAITS BASE_MUST_CHECK;
/* The address of the agent that has a task. Errors: those of GetLog. */
struct base_status console_task_agent(struct console_cell *cell, const char *job, uint32_t index,
                                      struct base_arena *arena,
                                      const char **agent) CH_WAITS BASE_MUST_CHECK;

#endif
