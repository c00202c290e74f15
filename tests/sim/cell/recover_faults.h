/* recover_faults.h: the faults of test_recover_machines.c, and what each of them may cost. */
#ifndef RECOVER_FAULTS_H
#define RECOVER_FAULTS_H

#include "recover_writes.h"

struct fault {
    const char *name;
    void (*inject)(struct cell_program *program) CH_WAITS_SLOT;
    const char *program; /* of the survivor; NULL: the survivor has everything */
    bool loses_nothing;  /* not even the writes in flight */
    bool has_one_log;    /* and no flush or split */
};

extern struct world {
    size_t machines, survivor;
    const struct fault *faults, *fault;
    size_t fault_count;
    struct writes_loss loss;
    size_t audit_records;
} world;

/* Of a survivor of several machines, and of the only machine. */
enum { LAG_COUNT = 8, DAMAGE_COUNT = 9 };
extern const struct fault LAGS[LAG_COUNT], DAMAGES[DAMAGE_COUNT];

/* Sets world.loss. Afterwards the power is off, and only the survivor has its disks. */
void fault_inject(const struct fault *fault) CH_WAITS;

/* The survivor's program whose name begins so. */
struct cell_program *program_of(const char *name);
const char *flag_of(const struct cell_program *program, const char *flag);
void power(bool on);
/* As `strata down`: each layer stops before the one below. */
void stop_in_order(struct cell_program *unused) CH_WAITS;
/* The tablets are flushed, and their new server begins a new log. */
void restart_the_tabletserver(void) CH_WAITS;
/* Destroys the first 32 KiB of each commit log whose first block is finished. */
void damage_all_commit_logs(void) CH_WAITS;

/* test_recover_machines.c, also for test_recover_table.c. */
void delete_a_database(struct ds_api *api) CH_WAITS;
void check_the_deleted_database(struct ds_api *api) CH_WAITS;
/* Waits until each machine has a replica of each block. */
void wait_replicated(struct ds_api *api) CH_WAITS;
/* As `strata recover cluster` on the survivor, whose power must be off. Sets world.loss.damages. */
void recover_machine(struct ds_api *api) CH_WAITS;

/* recover_history.c: a tablet loses its current file, or else a history file. After the recovery,
 * all reads MUST show the newest surviving version of a live row, and no deleted row. */
void history_lose_a_file(struct ds_api *api, bool current) CH_WAITS;
void history_check(struct ds_api *api, bool current) CH_WAITS;

#endif
