/* check.c: see check.h. The limits are those of ds.h. Where clients rely on texts, these are the
 * public service's. */
#include "queryapi/check.h"

#include <math.h>
#include <stdio.h>

static bool is_reserved(struct base_bytes name)
{
    return name.len >= 4 && memcmp(name.data, "__", 2) == 0 &&
           memcmp(name.data + name.len - 2, "__", 2) == 0;
}

/* ---- scope and partitions ---- */

static bool is_dimension(struct base_bytes text, const char *also)
{
    if (text.len > 100)
        return false;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        bool good = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                    c == '.' || c == '-' || c == '_';
        if (!good && (c == 0 || !strchr(also, c)))
            return false;
    }
    return true;
}

static struct base_status check_dimension(struct base_bytes text, const char *what,
                                          const char *also)
{
    char shown[128];
    if (!is_dimension(text, also)) {
        snprintf(shown, sizeof(shown), "%.*s", BASE_FMT(text));
        return BAD("Illegal string \"%s\" in %s.", shown, what);
    }
    if (is_reserved(text))
        return BAD("The %s \"%.*s\" is reserved.", what, BASE_FMT(text));
    return BASE_STATUS_OK;
}

struct base_status qry_check_scope(const struct qry_scope *scope)
{
    if (scope->project.len == 0)
        return BAD("project_id is empty");
    if (base_bytes_eq_str(scope->database, "(default)"))
        return BAD("\"(default)\" is an invalid database id.");
    struct base_status status = check_dimension(scope->project, "project id", ":");
    return base_failed(status) ? status : check_dimension(scope->database, "database id", "");
}

struct base_status qry_check_partition(const struct qry_scope *scope, const qry_partition *in,
                                       struct base_arena *arena, qry_partition **out)
{
    qry_partition *full = DS_NEW(arena, PartitionId, partition_id);
    full->project_id = ch_data_of(scope->project);
    full->database_id = ch_data_of(scope->database);
    *out = full;
    if (!in)
        return BASE_STATUS_OK;
    struct base_bytes project = ch_bytes_of(in->project_id),
                      database = ch_bytes_of(in->database_id);
    if (project.len > 0 && !base_bytes_eq(project, scope->project))
        return BAD("mismatched projects within request: \"%.*s\" and \"%.*s\"",
                   BASE_FMT(scope->project), BASE_FMT(project));
    if (database.len > 0 && !base_bytes_eq(database, scope->database))
        return BAD("mismatched databases within request: \"%.*s\" and \"%.*s\"",
                   BASE_FMT(scope->database), BASE_FMT(database));
    full->namespace_id = in->namespace_id;
    return check_dimension(ch_bytes_of(in->namespace_id), "namespace id", "");
}

/* ---- keys ---- */

const char *qry_key_show(struct base_arena *arena, const qry_key *key)
{
    struct base_buf text = { 0 };
    base_buf_put_str(&text, "[");
    for (size_t i = 0; i < key->n_path && i < QRY_PATH_ELEMENTS_MAX; i++) {
        const qry_path_element *element = key->path[i];
        base_buf_printf(&text, "%s%s: ", i ? ", " : "",
                        base_bytes_show(arena, ch_bytes_of(element->kind), 100));
        if (element->id_type_case == ELEMENT(ID))
            base_buf_printf(&text, "%lld", (long long)element->id);
        else if (element->id_type_case == ELEMENT(NAME))
            base_buf_printf(&text, "\"%s\"",
                            base_bytes_show(arena, ch_bytes_of(element->name), 100));
    }
    base_buf_put_str(&text, "]");
    return base_buf_keep_str(arena, &text);
}

bool qry_key_is_incomplete(const qry_key *key)
{
    return key->n_path > 0 && key->path[key->n_path - 1]->id_type_case == ELEMENT(_NOT_SET);
}

bool qry_is_statistic(const qry_key *key)
{
    struct base_bytes kind = ch_bytes_of(key->path[key->n_path - 1]->kind);
    return is_reserved(kind) && base_bytes_starts_with(kind, BASE_BYTES_LIT("__Stat_"));
}

static struct base_status check_name(struct base_bytes name, const char *what, bool any)
{
    if (name.len == 0)
        return BAD("The %s is the empty string.", what);
    if (name.len > QRY_NAME_MAX)
        return BAD("The %s is longer than %d bytes.", what, QRY_NAME_MAX);
    if (!any && is_reserved(name))
        return BAD("The %s \"%.*s\" is reserved.", what, BASE_FMT(name));
    return BASE_STATUS_OK;
}

static struct base_status check_element(const qry_path_element *element, bool any)
{
    BASE_TRY(check_name(ch_bytes_of(element->kind), "kind", any));
    if (element->id_type_case == ELEMENT(NAME))
        return check_name(ch_bytes_of(element->name), "key path element name", any);
    if (element->id_type_case == ELEMENT(ID) && element->id == 0)
        return BAD("Key path id is invalid. Must not be zero.");
    return BASE_STATUS_OK;
}

static struct base_status check_path(const qry_key *key, enum qry_completeness completeness,
                                     bool own, struct base_arena *arena)
{
    if (key->n_path == 0)
        return BAD("The key path is empty.");
    if (key->n_path > QRY_PATH_ELEMENTS_MAX)
        return BAD("The key path has more than %d elements.", QRY_PATH_ELEMENTS_MAX);
    bool any = completeness == QRY_COMPLETE_ANY;
    for (size_t i = 0; i < key->n_path; i++) {
        BASE_TRY(check_element(key->path[i], any || own));
        bool last = i + 1 == key->n_path,
             incomplete = key->path[i]->id_type_case == ELEMENT(_NOT_SET);
        if (incomplete && (!last || completeness == QRY_COMPLETE || any))
            return BAD("Key path element must not be incomplete: %s", qry_key_show(arena, key));
        if (last && !incomplete && completeness == QRY_INCOMPLETE_ONLY)
            return BAD("Key must be incomplete: %s", qry_key_show(arena, key));
    }
    size_t bytes = 0;
    for (size_t i = 0; i < key->n_path; i++)
        bytes += key->path[i]->kind.len +
                 (key->path[i]->id_type_case == ELEMENT(NAME) ? key->path[i]->name.len : 8);
    if (bytes > QRY_KEY_MAX)
        return BAD("The key is longer than %d bytes.", QRY_KEY_MAX);
    return BASE_STATUS_OK;
}

struct base_status qry_check_key(const struct qry_scope *scope, qry_key *key,
                                 enum qry_completeness completeness, struct base_arena *arena)
{
    qry_partition *partition;
    struct base_status status = qry_check_partition(scope, key->partition_id, arena, &partition);
    struct base_bytes name_space = ch_bytes_of(partition->namespace_id);
    if (completeness == QRY_COMPLETE_ANY && is_reserved(name_space) && is_dimension(name_space, ""))
        base_status_free(&status);
    BASE_TRY(status);
    key->partition_id = partition;
    return check_path(key, completeness, scope->own, arena);
}

bool qry_key_is_valid_value(const qry_key *key)
{
    struct base_arena arena = { 0 };
    bool valid =
        key->n_path > 0 && !qry_key_is_incomplete(key) &&
        (!key->partition_id || is_dimension(ch_bytes_of(key->partition_id->namespace_id), "")) &&
        base_status_drop(check_path(key, QRY_COMPLETE_ANY, false, &arena)) == BASE_OK;
    base_arena_free(&arena);
    return valid;
}

/* ---- values ---- */

struct checking {
    const struct qry_scope *scope;
    struct base_arena *arena;
    int nesting; /* entities around the value at hand */
    int arrays;  /* and arrays */
    bool in_array, excluded;
};

static struct base_status check_properties(struct checking *at, qry_entity *entity);

static struct base_status check_string(const struct checking *at, struct base_bytes name,
                                       size_t len)
{
    size_t most = at->excluded ? QRY_UNINDEXED_MAX : QRY_INDEXED_MAX;
    if (len > most)
        return BAD("The value of property \"%.*s\" is longer than %zu bytes.", BASE_FMT(name),
                   most);
    return BASE_STATUS_OK;
}

enum { SECONDS_MIN = -62135596800LL };
#define SECONDS_MAX 253402300799LL

static struct base_status check_timestamp(struct base_bytes name, qry_time *time)
{
    if (time->seconds < SECONDS_MIN || time->seconds > SECONDS_MAX || time->nanos < 0 ||
        time->nanos > 999999999)
        return BAD("The timestamp of property \"%.*s\" is out of range.", BASE_FMT(name));
    time->nanos -= time->nanos % 1000;
    return BASE_STATUS_OK;
}

static struct base_status check_point(struct base_bytes name, const Google__Type__LatLng *point)
{
    if (!(fabs(point->latitude) <= 90) || !(fabs(point->longitude) <= 180))
        return BAD("The geo point of property \"%.*s\" is out of range.", BASE_FMT(name));
    return BASE_STATUS_OK;
}

/* The keys a request works on lie in its database. A key inside a value only points at an entity,
 * so it may lie in another project or database, or in a reserved namespace. */
static struct base_status check_value_partition(const struct checking *at, qry_key *key)
{
    qry_partition *full = DS_NEW(at->arena, PartitionId, partition_id);
    if (key->partition_id)
        *full = *key->partition_id;
    key->partition_id = full;
    if (full->project_id.len == 0) {
        full->project_id = ch_data_of(at->scope->project);
        if (full->database_id.len == 0)
            full->database_id = ch_data_of(at->scope->database);
        BASE_TRY(check_dimension(ch_bytes_of(full->database_id), "database id", ""));
    }
    struct base_bytes name_space = ch_bytes_of(full->namespace_id);
    return is_dimension(name_space, "") ? BASE_STATUS_OK
                                        : check_dimension(name_space, "namespace id", "");
}

static struct base_status check_key_value(const struct checking *at, qry_key *key)
{
    BASE_TRY(check_value_partition(at, key));
    return check_path(key, QRY_COMPLETE_ANY, false, at->arena);
}

static struct base_status check_vector(struct base_bytes name, const qry_array *array)
{
    bool numbers = array->n_values > 0;
    for (size_t i = 0; numbers && i < array->n_values; i++)
        numbers = array->values[i]->value_type_case == VALUE(DOUBLE_VALUE) ||
                  array->values[i]->value_type_case == VALUE(INTEGER_VALUE);
    return numbers ? BASE_STATUS_OK
                   : BAD("The vector of property \"%.*s\" must hold one or more numbers, and "
                         "nothing else.",
                         BASE_FMT(name));
}

static struct base_status check_value(struct checking *at, struct base_bytes name,
                                      qry_value *value);

static struct base_status check_array(struct checking *at, struct base_bytes name, qry_value *value)
{
    qry_array *array = value->array_value;
    if (at->in_array)
        return BAD("list_value cannot contain a Value containing another list_value.");
    if (qry_is_vector(value))
        BASE_TRY(check_vector(name, array));
    else if (value->exclude_from_indexes)
        return BAD("The list value of property \"%.*s\" cannot have exclude_from_indexes: set it "
                   "on its elements.",
                   BASE_FMT(name));
    struct checking inside = *at;
    inside.in_array = true;
    inside.arrays++;
    for (size_t i = 0; i < array->n_values; i++)
        BASE_TRY(check_value(&inside, name, array->values[i]));
    return BASE_STATUS_OK;
}

static struct base_status check_nested(struct checking *at, struct base_bytes name,
                                       qry_value *value)
{
    struct checking inside = *at;
    inside.in_array = false;
    inside.excluded = at->excluded || value->exclude_from_indexes;
    if (++inside.nesting > QRY_NESTING_MAX)
        return BAD("The entity value of property \"%.*s\" is nested deeper than %d.",
                   BASE_FMT(name), QRY_NESTING_MAX);
    /* Go's client sends no key with a project, and Python's cannot read one without. */
    qry_key *key = value->entity_value->key;
    if (key && key->n_path > 0 && (!key->partition_id || key->partition_id->project_id.len == 0))
        BASE_TRY(check_value_partition(at, key));
    return check_properties(&inside, value->entity_value);
}

/* How many messages deep a commit's request would be at this value. Four lead to a property's
 * value, an entity around it adds three, and an array two. An entity's key has three more. */
static int depth_of(const struct checking *at, const qry_value *value)
{
    bool has_key =
        value->value_type_case == VALUE(KEY_VALUE) || value->value_type_case == VALUE(ENTITY_VALUE);
    return 4 + 3 * at->nesting + 2 * at->arrays + (has_key ? 3 : 1);
}

static struct base_status check_value(struct checking *at, struct base_bytes name, qry_value *value)
{
    if (depth_of(at, value) > CH_PROTO_DEPTH_MAX) /* it could not be decoded again */
        return BAD("The value of property \"%.*s\" is nested in too many entities and arrays.",
                   BASE_FMT(name));
    if (value->meaning == QRY_PROJECTED)
        return BAD("The value of property \"%.*s\" is from a projection (meaning %d), and cannot "
                   "be stored. Look up the whole entity, and change that.",
                   BASE_FMT(name), QRY_PROJECTED);
    struct checking here = *at;
    here.excluded = at->excluded || value->exclude_from_indexes;
    switch (value->value_type_case) {
    case VALUE(STRING_VALUE):
        return check_string(&here, name, value->string_value.len);
    case VALUE(BLOB_VALUE):
        return check_string(&here, name, value->blob_value.len);
    case VALUE(TIMESTAMP_VALUE):
        return check_timestamp(name, value->timestamp_value);
    case VALUE(GEO_POINT_VALUE):
        return check_point(name, value->geo_point_value);
    case VALUE(KEY_VALUE):
        return check_key_value(at, value->key_value);
    case VALUE(ARRAY_VALUE):
        return check_array(at, name, value);
    case VALUE(ENTITY_VALUE):
        return check_nested(at, name, value);
    case VALUE(_NOT_SET):
        return BAD("The value \"%.*s\" does not contain a value.", BASE_FMT(name));
    default:
        return BASE_STATUS_OK;
    }
}

static struct base_status check_properties(struct checking *at, qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++) {
        qry_property *property = entity->properties[i];
        struct base_bytes name = ch_bytes_of(property->key);
        BASE_TRY(check_name(name, "property.name", false));
        BASE_TRY(check_value(at, name, property->value));
    }
    return BASE_STATUS_OK;
}

struct base_status qry_check_value(const struct qry_scope *scope, struct base_bytes name,
                                   qry_value *value, struct base_arena *arena)
{
    struct checking at = { .scope = scope, .arena = arena };
    return check_value(&at, name, value);
}

struct base_status qry_check_entity(const struct qry_scope *scope, qry_entity *entity,
                                    struct base_arena *arena)
{
    struct checking at = { .scope = scope, .arena = arena };
    if (!entity->key)
        return BAD("The entity has no key.");
    BASE_TRY(qry_check_key(scope, entity->key, QRY_INCOMPLETE_OK, arena));
    BASE_TRY(check_properties(&at, entity));
    size_t size = ch_proto_size(&entity->base);
    if (size > QRY_ENTITY_MAX)
        return BAD("entity is too big (%zu bytes): maximum entity size is 1048576 bytes", size);
    return BASE_STATUS_OK;
}

static void unproject(qry_value *value)
{
    if (value->meaning == QRY_PROJECTED)
        value->meaning = 0;
    if (value->value_type_case == VALUE(ENTITY_VALUE))
        qry_entity_unproject(value->entity_value);
    else if (value->value_type_case == VALUE(ARRAY_VALUE))
        for (size_t i = 0; i < value->array_value->n_values; i++)
            unproject(value->array_value->values[i]);
}

void qry_entity_unproject(qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        unproject(entity->properties[i]->value);
}

int64_t qry_time_us(const qry_time *time)
{
    int64_t seconds = time->seconds < SECONDS_MIN ? SECONDS_MIN : time->seconds;
    return (seconds > SECONDS_MAX ? SECONDS_MAX : seconds) * 1000000 + time->nanos / 1000;
}

qry_time *qry_time_of(struct base_arena *arena, uint64_t us)
{
    qry_time *time = CH_MESSAGE(arena, qry_time, google__protobuf__timestamp);
    time->seconds = (int64_t)(us / 1000000);
    time->nanos = (int32_t)(us % 1000000) * 1000;
    return time;
}
