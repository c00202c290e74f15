/* automated.c: a table's automated backup policy (backup.h). It makes an ordinary backup as soon as
 * the table is whole, and then one a day. All clusters share their data, so one of them gets it. */
#include <inttypes.h>

#include "backup.h"
#include "base/calendar.h"
#include "chassis/clock.h"
#include "chassis/event.h"
#include "chassis/version.h"
#include "metadata/times.h"
#include "tablet/damage.h"

enum { DAYS_MIN = 3, DAYS_MAX = 90, HOT_DAYS_MAX = 10, TABLE_ID_SHOWN = 24 };

typedef Strata__Tablet__V1__TableMeta table_meta;
typedef Google__Bigtable__Admin__V2__Table__AutomatedBackupPolicy policy_t;

static bool has_hot_backups(const policy_t *policy)
{
    int64_t hot_us = TAB_US_OF(policy->keep_hot_duration);
    return hot_us >= TAB_DAY_US &&
           hot_us <= MIN(HOT_DAYS_MAX * TAB_DAY_US, TAB_US_OF(policy->retention_period));
}

struct base_status tab_set_backup_policy(struct ch_env *env, table_meta *table, policy_t *policy,
                                         bool was_stored)
{
    int64_t retention_us = policy ? TAB_US_OF(policy->retention_period) : 0,
            frequency_us = policy ? TAB_US_OF(policy->frequency) : 0,
            hot_us = policy ? TAB_US_OF(policy->keep_hot_duration) : 0;
    table->backup_policy = NULL;
    if (policy && policy->disabled) {
        /* An older master does not know that field, and would make backups. */
        table->backup_policy = ch_cell_level(env) >= 8 ? policy : NULL;
        return BASE_STATUS_OK;
    }
    if (!policy || (!retention_us && !frequency_us && !hot_us && !policy->n_locations))
        return BASE_STATUS_OK;
    if (retention_us < DAYS_MIN * TAB_DAY_US || retention_us > DAYS_MAX * TAB_DAY_US)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'automated_backup_policy.retention_period' : must "
                                "be at least %d days and at most %d days",
                                DAYS_MIN, DAYS_MAX);
    if (frequency_us && frequency_us != TAB_DAY_US)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "Error in field 'automated_backup_policy.frequency' : must be 24 hours");
    if (hot_us && !was_stored && !has_hot_backups(policy))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'automated_backup_policy.keep_hot_duration' : must "
                                "be 1 to %d days, and not longer than the retention_period",
                                HOT_DAYS_MAX);
    table->backup_policy = policy;
    return BASE_STATUS_OK;
}

int64_t tab_backup_due_us(const table_meta *table)
{
    bool complete = !table->creating && !(table->restore && table->restore->source);
    bool enabled = table->backup_policy && !table->backup_policy->disabled;
    return enabled && complete ? table->backed_up_us + TAB_DAY_US : INT64_MAX;
}

/* The first cluster in one of the policy's locations, or else the first of all. */
static ProtobufCBinaryData choose_cluster(const policy_t *policy,
                                          Google__Bigtable__Admin__V2__Cluster *const *clusters,
                                          size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < policy->n_locations; j++)
            if (base_bytes_eq(tab_name_id(ch_bytes_of(clusters[i]->location)),
                              tab_name_id(ch_bytes_of(policy->locations[j]))))
                return clusters[i]->name;
    return clusters[0]->name;
}

/* "auto.orders.17.20260131". So an attempt after a crash finds the day's backup. */
static const char *backup_id(const table_meta *table, int64_t now_us, struct base_arena *arena)
{
    struct base_bytes id = tab_name_id(ch_bytes_of(table->name));
    return base_arena_printf(arena, "auto.%.*s.%" PRIu64 ".%s", (int)MIN(id.len, TABLE_ID_SHOWN),
                             (const char *)id.data, table->id,
                             base_time_text(arena, "%Y%m%d", now_us / TAB_SECOND_US));
}

static CH_WAITS struct base_status begin(struct tab_admin *admin, const table_meta *table,
                                         int64_t now_us)
{
    struct base_bytes name = ch_bytes_of(table->name);
    Google__Bigtable__Admin__V2__Cluster **clusters;
    size_t count;
    tab_backup backup;
    void *operation;
    BASE_TRY(tab_clusters_of(admin, tab_name_head(name, TAB_INSTANCE_PARTS), &clusters, &count));
    BASE_TRY(tab_backup_plan(admin, choose_cluster(table->backup_policy, clusters, count),
                             ch_data_str(backup_id(table, now_us, admin->arena)), &backup));
    backup.automated = true;
    backup.shown->expire_time = tab_timestamp(
        backup.created_us + TAB_US_OF(table->backup_policy->retention_period), admin->arena);
    if (has_hot_backups(table->backup_policy)) {
        int64_t hot_us = TAB_US_OF(table->backup_policy->keep_hot_duration);
        backup.shown->backup_type = GOOGLE__BIGTABLE__ADMIN__V2__BACKUP__BACKUP_TYPE__HOT;
        backup.shown->hot_to_standard_time =
            tab_timestamp(backup.created_us + hot_us, admin->arena);
    }
    return base_status_unless(tab_backup_begin(admin, &backup, name, &operation),
                              BASE_ALREADY_EXISTS);
}

static struct base_status set_backed_up(void *self, table_meta *table, struct base_arena *arena,
                                        bool *keep)
{
    table->backed_up_us = *(const int64_t *)self;
    return BASE_STATUS_OK;
}

/* A project at its limit is no fault of the cluster. Its backup is tried again in an hour. */
struct base_status tab_backup_begin_due(struct tab_admin *admin, struct base_bytes name)
{
    int64_t now_us = ch_expiry_us(admin->master->env);
    table_meta *table;
    struct base_status status = tab_admin_table(admin, name, &table);
    if (base_failed(status) || tab_backup_due_us(table) > now_us)
        return base_status_unless(status, BASE_NOT_FOUND);
    struct tab_mark mark;
    BASE_TRY(tab_marks_of(tab_admin_marking(admin), &table, 1, &mark));
    if (*mark.text)
        return BASE_STATUS_OK;
    status = begin(admin, table, now_us);
    if (status.code == BASE_RESOURCE_EXHAUSTED) {
        ch_event(admin->master->env, CH_LOG_WARN, "%.*s gets no automated backup: %s",
                 BASE_FMT(name), base_status_text(&status));
        now_us -= TAB_DAY_US - TAB_HOUR_US;
    }
    BASE_TRY(base_status_unless(status, BASE_RESOURCE_EXHAUSTED));
    return tab_master_change_table(admin->master, name, set_backed_up, &now_us, admin->deadline,
                                   admin->arena, &table);
}

struct base_status tab_backup_is_held(struct tab_admin *admin, const tab_backup *backup, bool *held)
{
    struct tab_damage *damage;
    size_t count;
    *held = false;
    if (!backup->automated || backup->shown->state != TAB_BACKUP_READY)
        return BASE_STATUS_OK;
    BASE_TRY(tab_master_check(admin->master)); /* a recovery may have more to record */
    BASE_TRY(tab_damage_list(admin->master->naming, admin->master->cell, admin->deadline,
                             admin->arena, &damage, &count));
    for (size_t i = 0; i < count; i++)
        *held |= backup->created_us <= damage[i].found_us &&
                 (strcmp(damage[i].table, TAB_DAMAGE_METADATA) == 0 ||
                  base_bytes_eq_str(ch_bytes_of(backup->table->name), damage[i].table));
    return BASE_STATUS_OK;
}
