/* requests.c: the requests about backups (backup.h). A snapshot is a backup under an older name. */
#include "backup.h"
#include "chassis/quota.h"
#include "chassis/rights.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "listing.h"
#include "master/admin/master_quota.h"
#include "metadata/spans.h"
#include "metadata/times.h"

#define NEW(Type, type) TAB_ADMIN_NEW(admin, Type, type)
#define ADMIN(NAME) GOOGLE__BIGTABLE__ADMIN__V2__##NAME
#define INVALID(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)
#define REFUSED(...) base_status_make(BASE_FAILED_PRECONDITION, __VA_ARGS__)

enum {
    ID_MAX = 50,
    HOURS_MIN = 6,
    DAYS_MAX = 90,
    COPY_DAYS_MAX = 30,
    SNAPSHOT_DAYS_MAX = 7,
    SLACK_US = 60000000, /* for the client's clock */
    /* Each link takes memory in the blockmasters. So a project's backups together may have only so
     * many times the setting project-tablets. */
    TABLETS_FACTOR = 20
};

typedef Google__Bigtable__Admin__V2__Backup shown_t;
typedef Google__Bigtable__Admin__V2__Table table_settings;
typedef Strata__Tablet__V1__TableMeta table_meta;

const struct tab_resource_kind tab_backups = { 'b', "Backup",
                                               &strata__tablet__v1__backup_meta__descriptor };

/* ---- checks ---- */

static CH_WAITS struct base_status list_below(struct tab_admin *admin, struct base_bytes name,
                                              struct tab_backup_page *page)
{
    struct tab_resource *records;
    BASE_TRY(tab_resource_list(admin, &tab_backups,
                               base_arena_printf(admin->arena, "%.*s/", BASE_FMT(name)), &records,
                               &page->count));
    page->backups = tab_resource_messages(records, page->count, admin->arena);
    return BASE_STATUS_OK;
}

/* An instance that was never created has any cluster. Unless `all` is NULL, the cluster may be
 * "-". */
static CH_WAITS struct base_status check_cluster(struct tab_admin *admin, struct base_bytes name,
                                                 bool *all)
{
    struct base_bytes instance = tab_name_head(name, TAB_INSTANCE_PARTS);
    struct tab_resource *clusters, cluster;
    size_t count;
    BASE_TRY(tab_check_parent(instance));
    const char *prefix = base_arena_printf(admin->arena, "%.*s/clusters/", BASE_FMT(instance));
    if (!base_bytes_starts_with(name, base_bytes_str(prefix)))
        return INVALID("Invalid parent \"%s\": expected %s<cluster>",
                       base_bytes_show(admin->arena, name, 300), prefix);
    struct base_bytes id = base_bytes(name.data + strlen(prefix), name.len - strlen(prefix));
    if (all && (*all = base_bytes_eq_str(id, "-")))
        return BASE_STATUS_OK;
    BASE_TRY(tab_check_id("cluster", id, ID_MAX));
    BASE_TRY(tab_resource_list(admin, &tab_clusters, prefix, &clusters, &count));
    return count ? tab_resource_get(admin, &tab_clusters, name, &cluster) : BASE_STATUS_OK;
}

static struct base_status check_times(const tab_backup *backup)
{
    const shown_t *shown = backup->shown;
    int64_t life_us = TAB_US_OF(shown->expire_time) - backup->created_us;
    int days = shown->source_backup.len ? COPY_DAYS_MAX : DAYS_MAX;
    if (life_us < HOURS_MIN * TAB_HOUR_US - SLACK_US || life_us > days * TAB_DAY_US + SLACK_US)
        return INVALID(
            "Error in field 'expire_time' : must be at least %d hours and at most %d days "
            "after the backup's creation",
            HOURS_MIN, days);
    if (shown->hot_to_standard_time &&
        (shown->backup_type != ADMIN(BACKUP__BACKUP_TYPE__HOT) ||
         TAB_US_OF(shown->hot_to_standard_time) - backup->created_us < TAB_DAY_US - SLACK_US))
        return INVALID("Error in field 'hot_to_standard_time' : is only for a HOT backup, and must "
                       "be at least 24 hours after its creation");
    return BASE_STATUS_OK;
}

static struct base_status check_not_full(struct tab_admin *admin, struct base_bytes name)
{
    struct base_bytes project = ch_resource_subject(name).project;
    if (!ch_quota_is_full(admin->master->env, project))
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_RESOURCE_EXHAUSTED,
        "Project %.*s stores as much as its quota allows. Delete rows or backups",
        BASE_FMT(project));
}

static CH_WAITS struct base_status check_room(struct tab_admin *admin, const tab_backup *backup)
{
    struct tab_backup_page all;
    uint64_t tablets = backup->tablets;
    BASE_TRY(list_below(admin, tab_name_head(ch_bytes_of(backup->shown->name), TAB_PROJECT_PARTS),
                        &all));
    for (size_t i = 0; i < all.count; i++)
        tablets += all.backups[i]->tablets;
    if ((int64_t)howmany(tablets, TABLETS_FACTOR) <= admin->master->config->project_tablets)
        return check_not_full(admin, ch_bytes_of(backup->shown->name));
    return base_status_make(
        BASE_RESOURCE_EXHAUSTED,
        "Backup limit reached: the project's backups would have %llu tablets. "
        "Delete one, or ask an administrator to raise the setting project-tablets",
        (unsigned long long)tablets);
}

static CH_WAITS struct base_status get_ready(struct tab_admin *admin, struct base_bytes name,
                                             tab_backup **backup)
{
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_backups, name, &record));
    *backup = record.message;
    if ((*backup)->shown->state != TAB_BACKUP_READY)
        return REFUSED("Backup %.*s is still being created", BASE_FMT(name));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status forget(struct tab_admin *admin, struct base_bytes name)
{
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_backups, name, &record));
    BASE_TRY(tab_policy_forget(admin, name));
    tab_backup_worker_wake(admin->master);
    return tab_resource_delete(admin, &record);
}

/* A policy makes its first backup at once. That must not fail a script or a test that creates a
 * table and then removes everything again. */
struct base_status tab_backups_make_way(struct tab_admin *admin, struct base_bytes name)
{
    struct tab_backup_page all;
    size_t recent = 0;
    BASE_TRY(list_below(admin, tab_name_head(name, TAB_INSTANCE_PARTS), &all));
    for (size_t i = 0; i < all.count; i++) {
        const shown_t *shown = all.backups[i]->shown;
        struct base_bytes backup = ch_bytes_of(shown->name);
        bool inside = base_bytes_eq(name, tab_name_head(backup, TAB_INSTANCE_PARTS)) ||
                      base_bytes_eq(name, tab_name_head(backup, TAB_CLUSTER_PARTS));
        if (!inside && (shown->state == TAB_BACKUP_READY || shown->source_backup.len ||
                        !base_bytes_eq(name, ch_bytes_of(shown->source_table))))
            continue;
        if (all.backups[i]->automated &&
            ch_wall_us(admin->master->env) - all.backups[i]->created_us < TAB_HOUR_US)
            all.backups[recent++] = all.backups[i];
        else if (inside)
            return REFUSED("%.*s has backups. Delete them first", BASE_FMT(name));
        else
            return REFUSED("Backup %.*s of this table is being created. Wait for it, or delete it",
                           BASE_FMT(backup));
    }
    for (size_t i = 0; i < recent; i++)
        BASE_TRY(forget(admin, ch_bytes_of(all.backups[i]->shown->name)));
    return BASE_STATUS_OK;
}

/* ---- creating ---- */

struct base_status tab_backup_plan(struct tab_admin *admin, ProtobufCBinaryData cluster,
                                   ProtobufCBinaryData id, tab_backup *backup)
{
    BASE_TRY(tab_check_id("backup_id", ch_bytes_of(id), ID_MAX));
    BASE_TRY(check_cluster(admin, ch_bytes_of(cluster), NULL));
    strata__tablet__v1__backup_meta__init(backup);
    backup->id = ch_random(admin->master->env);
    backup->created_us = ch_wall_us(admin->master->env);
    shown_t *shown = backup->shown = NEW(Backup, backup);
    shown->name =
        ch_data_str(base_arena_printf(admin->arena, "%.*s/backups/%.*s",
                                      BASE_FMT(ch_bytes_of(cluster)), BASE_FMT(ch_bytes_of(id))));
    shown->start_time = tab_timestamp(backup->created_us, admin->arena);
    shown->state = ADMIN(BACKUP__STATE__CREATING);
    shown->backup_type = ADMIN(BACKUP__BACKUP_TYPE__STANDARD);
    return BASE_STATUS_OK;
}

/* The worker reads the records when this request is over, whatever has become of its write. */
static CH_WAITS struct base_status begin(struct tab_admin *admin, tab_backup *backup, void **reply)
{
    BASE_TRY(check_room(admin, backup));
    backup->shown->source_table = backup->table->name;
    *reply = tab_backup_operation(admin, backup);
    tab_backup_worker_wake(admin->master);
    return tab_resource_create(admin, &tab_backups, ch_bytes_of(backup->shown->name), backup);
}

struct base_status tab_backup_begin(struct tab_admin *admin, tab_backup *backup,
                                    struct base_bytes table, void **reply)
{
    struct tab_span *spans;
    size_t count;
    if (!base_bytes_eq(tab_name_head(table, TAB_INSTANCE_PARTS),
                       tab_name_head(ch_bytes_of(backup->shown->name), TAB_INSTANCE_PARTS)))
        return INVALID("Error in field 'source_table' : must be a table of the backup's instance");
    BASE_TRY(tab_admin_table(admin, table, &backup->table));
    if (backup->table->creating || (backup->table->restore && backup->table->restore->source))
        return REFUSED("Table %.*s is still being created", BASE_FMT(table));
    struct tab_mark mark;
    BASE_TRY(tab_marks_of(tab_admin_marking(admin), &backup->table, 1, &mark));
    if (*mark.text)
        return REFUSED("Table %.*s is still being restored. Wait for that, or ask an administrator "
                       "to resume or abandon the restore",
                       BASE_FMT(table));
    BASE_TRY(tab_metadata_spans(admin->master->metadata, backup->table->id, (struct tab_span){ 0 },
                                admin->deadline, admin->arena, &spans, &count));
    backup->tablets = count;
    backup->table->closed = false; /* a failed deletion may have left it so for a moment */
    return begin(admin, backup, reply);
}

static CH_WAITS struct base_status create_backup(struct tab_admin *admin, const void *message,
                                                 void **reply)
{
    const Google__Bigtable__Admin__V2__CreateBackupRequest *request = message;
    tab_backup backup;
    if (!request->backup)
        return INVALID("Error in field 'backup' : must be set");
    BASE_TRY(tab_backup_plan(admin, request->parent, request->backup_id, &backup));
    backup.shown->expire_time = request->backup->expire_time;
    backup.shown->hot_to_standard_time = request->backup->hot_to_standard_time;
    if (request->backup->backup_type)
        backup.shown->backup_type = request->backup->backup_type;
    BASE_TRY(check_times(&backup));
    return tab_backup_begin(admin, &backup, ch_bytes_of(request->backup->source_table), reply);
}

static CH_WAITS struct base_status snapshot_table(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__SnapshotTableRequest *request = message;
    int64_t ttl_us = TAB_US_OF(request->ttl);
    tab_backup backup;
    if (ttl_us < 0 || ttl_us > SNAPSHOT_DAYS_MAX * TAB_DAY_US)
        return INVALID("Error in field 'ttl' : must be 0 to %d days. CreateBackup allows %d",
                       SNAPSHOT_DAYS_MAX, DAYS_MAX);
    BASE_TRY(tab_backup_plan(admin, request->cluster, request->snapshot_id, &backup));
    backup.snapshot = true;
    backup.description = request->description;
    backup.shown->expire_time =
        tab_timestamp(backup.created_us + (ttl_us ? ttl_us : TAB_DAY_US), admin->arena);
    return tab_backup_begin(admin, &backup, ch_bytes_of(request->name), reply);
}

/* Empty: the backup's instance was never created. */
static CH_WAITS struct base_status location_of(struct tab_admin *admin, const tab_backup *backup,
                                               struct base_bytes *location)
{
    struct tab_resource record;
    struct base_status status = tab_resource_get(
        admin, &tab_clusters, tab_name_head(ch_bytes_of(backup->shown->name), TAB_CLUSTER_PARTS),
        &record);
    const Google__Bigtable__Admin__V2__Cluster *cluster = record.message;
    *location = cluster ? tab_name_id(ch_bytes_of(cluster->location)) : BASE_BYTES_EMPTY;
    return base_status_unless(status, BASE_NOT_FOUND);
}

/* A copy shares the files of its source, so it would not survive the loss of the source's place. */
static CH_WAITS struct base_status check_same_location(struct tab_admin *admin,
                                                       const tab_backup *source,
                                                       const tab_backup *copy)
{
    struct base_bytes from, to;
    BASE_TRY(location_of(admin, source, &from));
    BASE_TRY(location_of(admin, copy, &to));
    if (!from.len || !to.len || base_bytes_eq(from, to))
        return BASE_STATUS_OK;
    return base_status_make(BASE_UNIMPLEMENTED,
                            "A backup cannot be copied to another location, because the copy would "
                            "stay on the same disks. Use strata backup create");
}

static CH_WAITS struct base_status copy_backup(struct tab_admin *admin, const void *message,
                                               void **reply)
{
    const Google__Bigtable__Admin__V2__CopyBackupRequest *request = message;
    tab_backup backup, *source;
    BASE_TRY(tab_backup_plan(admin, request->parent, request->backup_id, &backup));
    BASE_TRY(get_ready(admin, ch_bytes_of(request->source_backup), &source));
    if (admin->strict)
        BASE_TRY(check_same_location(admin, source, &backup));
    backup.source = source->directory;
    backup.table = source->table;
    backup.tablets = source->tablets;
    backup.shown->source_backup = source->shown->name;
    backup.shown->start_time = source->shown->start_time;
    backup.shown->end_time = source->shown->end_time;
    backup.shown->expire_time = request->expire_time;
    BASE_TRY(check_times(&backup));
    return begin(admin, &backup, reply);
}

/* A rule of age would remove what has expired since the backup, before anybody could read it. */
static Strata__Tablet__V1__FamilyMeta **without_rules(const table_meta *table,
                                                      struct base_arena *arena)
{
    table_meta *copy = (table_meta *)ch_proto_copy(&table->base, arena);
    for (size_t i = 0; i < copy->n_families; i++)
        if (copy->families[i]->family)
            copy->families[i]->family->gc_rule = NULL;
    return copy->families;
}

/* ---- restoring ---- */

struct base_status tab_backup_restore(struct tab_admin *admin, const tab_backup *backup,
                                      table_meta *table, void **reply)
{
    BASE_TRY(check_not_full(admin, ch_bytes_of(table->name)));
    BASE_TRY(tab_quota_splits(admin->master, backup->tablets - 1, admin->deadline, admin->arena));
    table->restore->source = backup->directory;
    table->restore->tablets = backup->tablets;
    table->stream = NULL;
    table->inner_stream = 0;
    table->closed = false;
    BASE_TRY(tab_set_cluster(admin, table));
    tab_backup_worker_wake(admin->master);
    struct base_bytes mark =
        table->restore->undelete ? ch_bytes_of(backup->description) : BASE_BYTES_EMPTY;
    BASE_TRY(tab_master_put_table(admin->master, table, mark, admin->deadline));
    *reply = tab_restore_operation(admin, table);
    return BASE_STATUS_OK;
}

/* `settings` has the new table's deletion protection and backup policy. */
static CH_WAITS struct base_status restore(struct tab_admin *admin, struct base_bytes parent,
                                           struct base_bytes id, struct base_bytes source,
                                           const table_settings *settings, bool snapshot,
                                           void **reply)
{
    Strata__Tablet__V1__RestoreMeta from = STRATA__TABLET__V1__RESTORE_META__INIT;
    tab_backup *backup;
    BASE_TRY(tab_check_parent(parent));
    BASE_TRY(tab_check_id("table_id", id, TAB_TABLE_ID_MAX));
    BASE_TRY(get_ready(admin, source, &backup));
    from.snapshot = snapshot;
    from.info = NEW(RestoreInfo, restore_info);
    from.info->source_type = ADMIN(RESTORE_SOURCE_TYPE__BACKUP);
    from.info->source_info_case = ADMIN(RESTORE_INFO__SOURCE_INFO_BACKUP_INFO);
    from.info->backup_info = tab_backup_info(admin, backup);
    table_meta table = *backup->table;
    table.name = ch_data_str(
        base_arena_printf(admin->arena, "%.*s/tables/%.*s", BASE_FMT(parent), BASE_FMT(id)));
    table.restore = &from;
    table.n_views = 0;
    table.backed_up_us = 0;
    table.deletion_protection = settings->deletion_protection;
    BASE_TRY(tab_set_backup_policy(
        admin->master->env, &table,
        settings->automated_backup_config_case ? settings->automated_backup_policy : NULL, false));
    table.families = without_rules(backup->table, admin->arena);
    return tab_backup_restore(admin, backup, &table, reply);
}

static CH_WAITS struct base_status restore_table(struct tab_admin *admin, const void *message,
                                                 void **reply)
{
    /* A mask may name the last three, which only a server sets. They are not read. */
    static const char *const changeable[] = {
        "deletion_protection", "automated_backup_policy",           "cluster_states",
        "restore_info",        "effective_automated_backup_policy", NULL
    };
    const Google__Bigtable__Admin__V2__RestoreTableRequest *request = message;
    const table_settings *wanted = request->table ? request->table : NEW(Table, table);
    table_settings *settings = NEW(Table, table);
    if (!request->source_case)
        return INVALID("Error in field 'backup' : must be set");
    if (ch_proto_size(&wanted->base) || (request->update_mask && request->update_mask->n_paths))
        BASE_TRY(tab_apply_mask(&settings->base, &wanted->base, request->update_mask, changeable,
                                admin->arena));
    return restore(admin, ch_bytes_of(request->parent), ch_bytes_of(request->table_id),
                   ch_bytes_of(request->backup), settings, false, reply);
}

static CH_WAITS struct base_status restore_snapshot(struct tab_admin *admin, const void *message,
                                                    void **reply)
{
    const Google__Bigtable__Admin__V2__CreateTableFromSnapshotRequest *request = message;
    return restore(admin, ch_bytes_of(request->parent), ch_bytes_of(request->table_id),
                   tab_backup_of_snapshot(ch_bytes_of(request->source_snapshot), admin->arena),
                   NEW(Table, table), true, reply);
}

/* ---- reading ---- */

static CH_WAITS struct base_status get_backup(struct tab_admin *admin, const void *message,
                                              void **reply)
{
    const Google__Bigtable__Admin__V2__GetBackupRequest *request = message;
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_backups, ch_bytes_of(request->name), &record));
    *reply = ((tab_backup *)record.message)->shown;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status get_snapshot(struct tab_admin *admin, const void *message,
                                                void **reply)
{
    const Google__Bigtable__Admin__V2__GetSnapshotRequest *request = message;
    struct tab_resource record;
    BASE_TRY(tab_resource_get(admin, &tab_backups,
                              tab_backup_of_snapshot(ch_bytes_of(request->name), admin->arena),
                              &record));
    *reply = tab_snapshot_reply(admin, record.message);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list(
    struct tab_admin *admin, const Google__Bigtable__Admin__V2__ListBackupsRequest *request,
    struct tab_backup_page *page)
{
    struct base_bytes parent = ch_bytes_of(request->parent);
    bool all = false;
    BASE_TRY(check_cluster(admin, parent, &all));
    if (all)
        parent = tab_name_head(parent, TAB_INSTANCE_PARTS);
    if (all && base_bytes_eq_str(tab_name_id(parent), "-"))
        parent = tab_name_head(parent, TAB_PROJECT_PARTS);
    BASE_TRY(list_below(admin, parent, page));
    return tab_backup_page_cut(page, request, admin->arena);
}

static CH_WAITS struct base_status list_backups(struct tab_admin *admin, const void *message,
                                                void **reply)
{
    struct tab_backup_page page;
    BASE_TRY(list(admin, message, &page));
    Google__Bigtable__Admin__V2__ListBackupsResponse *response = *reply =
        NEW(ListBackupsResponse, list_backups_response);
    response->next_page_token = page.next_token;
    response->backups = BASE_NEW_ARRAY(admin->arena, shown_t *, page.count);
    for (size_t i = 0; i < page.count; i++)
        response->backups[response->n_backups++] = page.backups[i]->shown;
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status list_snapshots(struct tab_admin *admin, const void *message,
                                                  void **reply)
{
    const Google__Bigtable__Admin__V2__ListSnapshotsRequest *request = message;
    Google__Bigtable__Admin__V2__ListBackupsRequest same = ADMIN(LIST_BACKUPS_REQUEST__INIT);
    struct tab_backup_page page;
    same.parent = request->parent;
    same.page_size = request->page_size;
    same.page_token = request->page_token;
    BASE_TRY(list(admin, &same, &page));
    Google__Bigtable__Admin__V2__ListSnapshotsResponse *response = *reply =
        NEW(ListSnapshotsResponse, list_snapshots_response);
    response->next_page_token = page.next_token;
    response->snapshots =
        BASE_NEW_ARRAY(admin->arena, Google__Bigtable__Admin__V2__Snapshot *, page.count);
    for (size_t i = 0; i < page.count; i++)
        response->snapshots[response->n_snapshots++] = tab_snapshot_reply(admin, page.backups[i]);
    return BASE_STATUS_OK;
}

/* ---- changing ---- */

static CH_WAITS struct base_status update_backup(struct tab_admin *admin, const void *message,
                                                 void **reply)
{
    static const char *const changeable[] = { "expire_time", "hot_to_standard_time", NULL };
    const Google__Bigtable__Admin__V2__UpdateBackupRequest *request = message;
    struct tab_resource record;
    if (!request->backup)
        return INVALID("Error in field 'backup' : must be set");
    BASE_TRY(tab_resource_get(admin, &tab_backups, ch_bytes_of(request->backup->name), &record));
    tab_backup *backup = record.message;
    BASE_TRY(tab_apply_mask(&backup->shown->base, &request->backup->base, request->update_mask,
                            changeable, admin->arena));
    BASE_TRY(check_times(backup));
    *reply = backup->shown;
    tab_backup_worker_wake(admin->master);
    return tab_resource_put(admin, &record);
}

static CH_WAITS struct base_status delete_backup(struct tab_admin *admin, const void *message,
                                                 void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteBackupRequest *request = message;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    return forget(admin, ch_bytes_of(request->name));
}

static CH_WAITS struct base_status delete_snapshot(struct tab_admin *admin, const void *message,
                                                   void **reply)
{
    const Google__Bigtable__Admin__V2__DeleteSnapshotRequest *request = message;
    *reply = CH_MESSAGE(admin->arena, Google__Protobuf__Empty, google__protobuf__empty);
    return forget(admin, tab_backup_of_snapshot(ch_bytes_of(request->name), admin->arena));
}

void tab_register_backups(struct tab_master *master)
{
#define METHOD(NAME) ADMIN(BIGTABLE_TABLE_ADMIN__##NAME)
    static const struct tab_admin_method methods[] = {
        { METHOD(CREATE_BACKUP), create_backup, true },
        { METHOD(COPY_BACKUP), copy_backup, true },
        { METHOD(GET_BACKUP), get_backup, false },
        { METHOD(LIST_BACKUPS), list_backups, false },
        { METHOD(UPDATE_BACKUP), update_backup, true },
        { METHOD(DELETE_BACKUP), delete_backup, true },
        { METHOD(RESTORE_TABLE), restore_table, true },
        { METHOD(UNDELETE_TABLE), tab_undelete_table, true },
        { METHOD(SNAPSHOT_TABLE), snapshot_table, true },
        { METHOD(GET_SNAPSHOT), get_snapshot, false },
        { METHOD(LIST_SNAPSHOTS), list_snapshots, false },
        { METHOD(DELETE_SNAPSHOT), delete_snapshot, true },
        { METHOD(CREATE_TABLE_FROM_SNAPSHOT), restore_snapshot, true },
    };
#undef METHOD
    tab_admin_handle(master, &google__bigtable__admin__v2__bigtable_table_admin__service, methods,
                     sizeof(methods) / sizeof(methods[0]));
}
