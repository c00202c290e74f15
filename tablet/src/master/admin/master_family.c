/* master_family.c: checks and changes a table's families, and builds what GetTable shows. Pure. */
#include "master_admin.h"
#include "metadata/schema.h"

#include "chassis/proto.h"

enum { GC_DEPTH_MAX = 20 };

struct base_status tab_check_view_unprotected(const Strata__Tablet__V1__TableMeta *table, size_t at)
{
    if (!table->views[at]->deletion_protection)
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "The authorized view %.*s of %.*s is protected against deletion (deletion_protection)",
        BASE_FMT(ch_bytes_of(table->views[at]->name)), BASE_FMT(ch_bytes_of(table->name)));
}

static struct base_status check_own_protection(const Strata__Tablet__V1__TableMeta *table)
{
    if (!table->deletion_protection)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "The table %.*s is protected against deletion (deletion_protection)",
                            BASE_FMT(ch_bytes_of(table->name)));
}

struct base_status tab_check_unprotected(const Strata__Tablet__V1__TableMeta *table)
{
    for (size_t i = 0; i < table->n_views; i++)
        BASE_TRY(tab_check_view_unprotected(table, i));
    return check_own_protection(table);
}

static struct base_status check_gc(const Google__Bigtable__Admin__V2__GcRule *rule, int depth)
{
    if (!rule)
        return BASE_STATUS_OK;
    if (depth > GC_DEPTH_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "gc_rule is nested deeper than %d",
                                GC_DEPTH_MAX);
    Google__Bigtable__Admin__V2__GcRule **rules = NULL;
    size_t count = 0;
    switch (rule->rule_case) {
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_MAX_NUM_VERSIONS:
        if (rule->max_num_versions <= 0)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "gc_rule: max_num_versions must be positive, got %d",
                                    rule->max_num_versions);
        break;
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_MAX_AGE:
        if (!rule->max_age || rule->max_age->seconds < 0 || rule->max_age->nanos < 0 ||
            rule->max_age->seconds > 315576000000LL ||
            (rule->max_age->seconds == 0 && rule->max_age->nanos < 1000000))
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "gc_rule: max_age must be at least 1 millisecond");
        break;
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_INTERSECTION:
        rules = rule->intersection->rules;
        count = rule->intersection->n_rules;
        break;
    case GOOGLE__BIGTABLE__ADMIN__V2__GC_RULE__RULE_UNION:
        rules = rule->union_->rules;
        count = rule->union_->n_rules;
        break;
    default:
        break;
    }
    for (size_t i = 0; i < count; i++)
        BASE_TRY(check_gc(rules[i], depth + 1));
    return BASE_STATUS_OK;
}

static struct base_status check_family(struct base_bytes name,
                                       const Google__Bigtable__Admin__V2__ColumnFamily *family)
{
    bool good = name.len > 0 && name.len <= TAB_FAMILY_ID_MAX;
    for (size_t i = 0; good && i < name.len; i++) {
        uint8_t c = name.data[i];
        good = c == '-' || c == '_' || c == '.' || (c >= 'a' && c <= 'z') ||
               (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    }
    if (!good)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "Invalid family id \"%.*s\": must match [-_.a-zA-Z0-9]+ and be at most %d "
            "characters",
            name.len < 100 ? (int)name.len : 100, name.len ? (const char *)name.data : "",
            TAB_FAMILY_ID_MAX);
    if (!family || !family->gc_rule)
        return BASE_STATUS_OK;
    if (ch_proto_size(&family->gc_rule->base) > TAB_GC_RULE_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "gc_rule of family %.*s is larger than %d bytes", BASE_FMT(name),
                                TAB_GC_RULE_MAX);
    return check_gc(family->gc_rule, 1);
}

static Strata__Tablet__V1__FamilyMeta *find_family(Strata__Tablet__V1__TableMeta *table,
                                                   struct base_bytes name, size_t *at)
{
    for (size_t i = 0; i < table->n_families; i++)
        if (base_bytes_eq(ch_bytes_of(table->families[i]->name), name)) {
            *at = i;
            return table->families[i];
        }
    return NULL;
}

static bool is_aggregate(const Google__Bigtable__Admin__V2__Type *type)
{
    return type && type->kind_case == GOOGLE__BIGTABLE__ADMIN__V2__TYPE__KIND_AGGREGATE_TYPE;
}

/* Checks the type of a new aggregate family, and fills in the type of its cells. */
static struct base_status plan_aggregate(Google__Bigtable__Admin__V2__Type *type,
                                         struct base_arena *arena)
{
    enum tab_aggregate kind = tab_aggregate_of(type);
    const char *state = tab_aggregate_is_sketch(kind)
                            ? "{\"bytesType\":{\"encoding\":{\"raw\":{}}}}"
                            : "{\"int64Type\":{\"encoding\":{\"bigEndianBytes\":{}}}}";
    if (kind == TAB_AGGREGATE_NONE)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "Error in field 'value_type' : an aggregate is a sum, min or max of big-endian Int64, "
            "or a hllpp_unique_count of those, of Bytes or of String");
    return ch_proto_from_json(type->base.descriptor, base_bytes_str(state), arena,
                              (ProtobufCMessage **)&type->aggregate_type->state_type);
}

struct base_status tab_add_family(Strata__Tablet__V1__TableMeta *table, struct base_bytes name,
                                  Google__Bigtable__Admin__V2__ColumnFamily *family,
                                  struct base_arena *arena)
{
    size_t at;
    BASE_TRY(check_family(name, family));
    if (find_family(table, name, &at))
        return base_status_make(BASE_ALREADY_EXISTS, "Column family already exists: %.*s",
                                BASE_FMT(name));
    BASE_TRY(tab_check_not_key_field(table, name));
    if (table->n_families == TAB_FAMILIES_MAX)
        return base_status_make(BASE_FAILED_PRECONDITION, "a table has at most %d column families",
                                TAB_FAMILIES_MAX);
    Strata__Tablet__V1__FamilyMeta **list =
        BASE_NEW_ARRAY(arena, Strata__Tablet__V1__FamilyMeta *, table->n_families + 1);
    if (table->n_families)
        memcpy(list, table->families, table->n_families * sizeof(*list));
    Strata__Tablet__V1__FamilyMeta *added =
        CH_MESSAGE(arena, Strata__Tablet__V1__FamilyMeta, strata__tablet__v1__family_meta);
    added->name = ch_data_of(base_bytes_dup(arena, name));
    added->id = table->next_family++;
    added->family = family ? family
                           : CH_MESSAGE(arena, Google__Bigtable__Admin__V2__ColumnFamily,
                                        google__bigtable__admin__v2__column_family);
    added->aggregate = is_aggregate(added->family->value_type);
    if (added->aggregate)
        BASE_TRY(plan_aggregate(added->family->value_type, arena));
    list[table->n_families++] = added;
    table->families = list;
    return BASE_STATUS_OK;
}

/* Cells appear or vanish without a change, so the table's materialized views are filled again. */
static void refill_views(Strata__Tablet__V1__TableMeta *table)
{
    table->inner_stream += table->inner_stream != 0;
}

static struct base_bytes rule_bytes(const Google__Bigtable__Admin__V2__ColumnFamily *family,
                                    struct base_arena *arena)
{
    return family->gc_rule ? ch_proto_bytes(arena, &family->gc_rule->base) : BASE_BYTES_EMPTY;
}

static struct base_status update_family(
    Strata__Tablet__V1__TableMeta *table, Strata__Tablet__V1__FamilyMeta *present,
    const Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest__Modification *change,
    struct base_arena *arena)
{
    BASE_TRY(check_family(ch_bytes_of(change->id), change->update));
    bool gc = !change->update_mask || change->update_mask->n_paths == 0, type = false;
    for (size_t i = 0; change->update_mask && i < change->update_mask->n_paths; i++) {
        struct base_bytes path = ch_bytes_of(change->update_mask->paths[i]);
        if (base_bytes_eq_str(path, "gc_rule") || base_bytes_eq_str(path, "gcRule"))
            gc = true;
        else if (base_bytes_eq_str(path, "value_type") || base_bytes_eq_str(path, "valueType"))
            type = true;
        else
            return base_status_make(
                BASE_INVALID_ARGUMENT,
                "Error in field 'update_mask' : a path must be gc_rule or value_type");
    }
    if (type && (present->aggregate || is_aggregate(change->update->value_type)))
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'value_type' : an aggregate is set when its family "
                                "is created, and cannot be changed");
    if (gc && !base_bytes_eq(rule_bytes(present->family, arena), rule_bytes(change->update, arena)))
        refill_views(table);
    if (gc)
        present->family->gc_rule = change->update->gc_rule;
    if (type)
        present->family->value_type = change->update->value_type;
    return BASE_STATUS_OK;
}

struct base_status tab_modify_family(
    Strata__Tablet__V1__TableMeta *table,
    const Google__Bigtable__Admin__V2__ModifyColumnFamiliesRequest__Modification *change,
    struct base_arena *arena)
{
    struct base_bytes name = ch_bytes_of(change->id);
    size_t at = 0;
    Strata__Tablet__V1__FamilyMeta *present = find_family(table, name, &at);
    switch (change->mod_case) {
    case GOOGLE__BIGTABLE__ADMIN__V2__MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__MOD_CREATE:
        return tab_add_family(table, name, change->create, arena);
    case GOOGLE__BIGTABLE__ADMIN__V2__MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__MOD_UPDATE:
        if (present)
            return update_family(table, present, change, arena);
        break;
    case GOOGLE__BIGTABLE__ADMIN__V2__MODIFY_COLUMN_FAMILIES_REQUEST__MODIFICATION__MOD_DROP:
        if (!change->drop)
            return base_status_make(BASE_INVALID_ARGUMENT, "drop must be true if set");
        if (present) {
            BASE_TRY(check_own_protection(table));
            memmove(&table->families[at], &table->families[at + 1],
                    (table->n_families - at - 1) * sizeof(*table->families));
            table->n_families--;
            refill_views(table);
            return BASE_STATUS_OK;
        }
        break;
    default:
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Modification of family \"%.*s\": nothing is set", BASE_FMT(name));
    }
    return base_status_make(BASE_NOT_FOUND, "Column family not found: %.*s", BASE_FMT(name));
}

struct base_status tab_set_locality(Strata__Tablet__V1__TableMeta *table,
                                    const Strata__Tablet__V1__SetLocalityRequest *request)
{
    size_t at, own = 0;
    Strata__Tablet__V1__FamilyMeta *family = find_family(table, ch_bytes_of(request->family), &at);
    if (!family)
        return base_status_make(BASE_NOT_FOUND, "Column family not found: %.*s",
                                BASE_FMT(ch_bytes_of(request->family)));
    if ((unsigned)request->locality > TAB_IN_MEMORY)
        return base_status_make(BASE_INVALID_ARGUMENT, "there is no such locality");
    family->locality = request->locality;
    for (size_t i = 0; i < table->n_families; i++)
        own += table->families[i]->locality != STRATA__TABLET__V1__LOCALITY__SHARED;
    return own <= TAB_OWN_GROUPS_MAX
               ? BASE_STATUS_OK
               : base_status_make(BASE_FAILED_PRECONDITION,
                                  "at most %d families of a table can have files of their own",
                                  TAB_OWN_GROUPS_MAX);
}

/* ---- what GetTable shows ---- */

typedef Google__Bigtable__Admin__V2__Table table_reply;

/* No cluster has an encryption_info, because files are not encrypted. */
static void put_cluster_states(table_reply *reply,
                               Google__Bigtable__Admin__V2__Cluster *const *clusters, size_t count,
                               struct base_arena *arena)
{
    reply->n_cluster_states = count;
    reply->cluster_states = BASE_NEW_ARRAY(
        arena, Google__Bigtable__Admin__V2__Table__ClusterStatesEntry *, reply->n_cluster_states);
    for (size_t i = 0; i < reply->n_cluster_states; i++) {
        Google__Bigtable__Admin__V2__Table__ClusterStatesEntry *entry =
            CH_MESSAGE(arena, Google__Bigtable__Admin__V2__Table__ClusterStatesEntry,
                       google__bigtable__admin__v2__table__cluster_states_entry);
        entry->key = ch_data_of(tab_name_id(ch_bytes_of(clusters[i]->name)));
        entry->value = CH_MESSAGE(arena, Google__Bigtable__Admin__V2__Table__ClusterState,
                                  google__bigtable__admin__v2__table__cluster_state);
        entry->value->replication_state =
            GOOGLE__BIGTABLE__ADMIN__V2__TABLE__CLUSTER_STATE__REPLICATION_STATE__READY;
        reply->cluster_states[i] = entry;
    }
}

table_reply *tab_table_reply(const Strata__Tablet__V1__TableMeta *table, int view,
                             Google__Bigtable__Admin__V2__Cluster *const *clusters,
                             size_t cluster_count, struct base_arena *arena)
{
    table_reply *reply =
        CH_MESSAGE(arena, Google__Bigtable__Admin__V2__Table, google__bigtable__admin__v2__table);
    reply->name = table->name;
    if (view == GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__NAME_ONLY)
        return reply;
    put_cluster_states(reply, clusters, cluster_count, arena);
    if (view == GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__REPLICATION_VIEW ||
        view == GOOGLE__BIGTABLE__ADMIN__V2__TABLE__VIEW__ENCRYPTION_VIEW)
        return reply;
    reply->granularity = table->micros
                             ? GOOGLE__BIGTABLE__ADMIN__V2__TABLE__TIMESTAMP_GRANULARITY__MICROS
                             : GOOGLE__BIGTABLE__ADMIN__V2__TABLE__TIMESTAMP_GRANULARITY__MILLIS;
    reply->deletion_protection = table->deletion_protection;
    reply->restore_info = table->restore ? table->restore->info : NULL;
    reply->row_key_schema = table->row_key_schema;
    reply->tiered_storage_config = table->tiered_storage;
    reply->automated_backup_policy = table->backup_policy;
    if (table->backup_policy)
        reply->automated_backup_config_case =
            GOOGLE__BIGTABLE__ADMIN__V2__TABLE__AUTOMATED_BACKUP_CONFIG_AUTOMATED_BACKUP_POLICY;
    if (table->backup_policy && !table->backup_policy->disabled)
        reply->effective_automated_backup_policy = table->backup_policy;
    if (table->stream && !table->stream->starting)
        reply->change_stream_config = table->stream->config;
    reply->n_column_families = table->n_families;
    reply->column_families = BASE_NEW_ARRAY(
        arena, Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry *, table->n_families);
    for (size_t i = 0; i < table->n_families; i++) {
        Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry *entry =
            CH_MESSAGE(arena, Google__Bigtable__Admin__V2__Table__ColumnFamiliesEntry,
                       google__bigtable__admin__v2__table__column_families_entry);
        entry->key = table->families[i]->name;
        entry->value = table->families[i]->family;
        reply->column_families[i] = entry;
    }
    return reply;
}
