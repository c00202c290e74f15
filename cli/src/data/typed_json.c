/* typed_json.c: see typed_json.h. */
#include "typed_json.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "csv.h"

#define ENTITY_KEY "entity key"
/* The type of a key whose text would be read as another key, or as none. */
#define OPAQUE "opaque"

/* What the functions below share. */
struct typing {
    struct base_arena *arena;
    /* The place of the outermost entity. The text of a key names only what differs from it. */
    qry_partition home;
};

static const char *string_of(const struct typing *t, const qry_value *value)
{
    return value && cli_as_of(value) == CLI_AS_TEXT
               ? base_bytes_cstr(t->arena, ch_bytes_of(value->string_value))
               : NULL;
}

/* Removes a member, and returns its value. NULL: there is none. */
static qry_value *member_take(qry_entity *object, const char *name)
{
    qry_value *taken = NULL;
    size_t kept = 0;

    for (size_t i = 0; i < object->n_properties; i++) {
        if (base_bytes_eq_str(ch_bytes_of(object->properties[i]->key), name))
            taken = object->properties[i]->value;
        else
            object->properties[kept++] = object->properties[i];
    }
    object->n_properties = kept;
    return taken;
}

/* ---- keys ---- */

/* Reads "project shop, namespace eu" into `place`. False: the text is something else. */
static bool place_read(char *text, qry_partition *place)
{
    const struct {
        const char *name;
        ProtobufCBinaryData *id;
    } parts[] = { { .name = "project", .id = &place->project_id },
                  { .name = "database", .id = &place->database_id },
                  { .name = "namespace", .id = &place->namespace_id } };
    const char *name = strsep(&text, " ");

    for (size_t i = 0; text && i < sizeof(parts) / sizeof(*parts); i++) {
        if (strcmp(name, parts[i].name) != 0)
            continue;
        const char *id = strsep(&text, ",");

        *parts[i].id = ch_data_str(strcmp(id, "(default)") == 0 ? "" : id);
        if (!text)
            return true;
        text += *text == ' ';
        name = strsep(&text, " ");
    }
    return false;
}

/* Takes the end of "City/5 (in namespace eu)" off the text, and into `place`. */
static void place_take(const struct typing *t, char *text, qry_partition *place)
{
    static const char start[] = " (in ";
    char *last = NULL;

    for (char *at = text; (at = strstr(at, start)); at++)
        last = at;
    if (!last || last[strlen(last) - 1] != ')')
        return;
    char *inside = base_arena_strdup(t->arena, last + strlen(start));
    qry_partition named = *place;

    inside[strlen(inside) - 1] = '\0';
    if (!place_read(inside, &named))
        return;
    *place = named;
    *last = '\0';
}

/* The inverse of what cli_value_show prints. The key of an embedded entity may be incomplete. */
static struct base_status key_read(const struct typing *t, const char *shown, qry_key **key)
{
    qry_partition *place = DS_NEW(t->arena, PartitionId, partition_id);
    char *text = base_arena_strdup(t->arena, shown);

    *place = t->home;
    place_take(t, text, place);
    bool incomplete = *text && text[strlen(text) - 1] == '/';

    BASE_TRY(qry_key_from_text(
        t->arena, incomplete ? base_arena_printf(t->arena, "%s1", text) : text, "", key));
    (*key)->partition_id = place;
    if (incomplete)
        (*key)->path[(*key)->n_path - 1]->id_type_case = ELEMENT(_NOT_SET);
    return BASE_STATUS_OK;
}

static bool key_comes_back(struct typing *t, qry_key *key)
{
    qry_value value = { .value_type_case = VALUE(KEY_VALUE), .key_value = key }, *text;
    const char *json =
        cli_value_show(t->arena, &value, &(qry_key){ .partition_id = &t->home }, false);
    qry_key *read;

    return base_status_drop(cli_value_of_json(t->arena, base_bytes_str(json), &text)) == BASE_OK &&
           base_status_drop(key_read(t, string_of(t, text), &read)) == BASE_OK &&
           ch_proto_equal(&key->base, &read->base);
}

/* ---- showing ---- */

static void types_add(struct typing *t, qry_entity *entity, bool embedded);

/* Whether plain JSON gives the value back. Programs such as jq rewrite 2.0 as 2, so a whole double
 * has an entry too. A long text has one because cli_value_of_json would exclude it. */
static bool is_plain(const qry_value *value)
{
    if (value->exclude_from_indexes || value->meaning != 0)
        return false;
    switch (cli_as_of(value)) {
    case CLI_AS_TEXT:
        return value->string_value.len <= QRY_INDEXED_MAX;
    case CLI_AS_DOUBLE:
        return isfinite(value->double_value) && value->double_value != trunc(value->double_value);
    case CLI_AS_TIMESTAMP:
    case CLI_AS_BLOB:
    case CLI_AS_KEY:
    case CLI_AS_POINT:
        return false;
    default:
        return true;
    }
}

static qry_value *entry_of(struct typing *t, const qry_value *value)
{
    enum cli_as type = cli_as_of(value);
    bool opaque = type == CLI_AS_KEY && !key_comes_back(t, value->key_value);
    const char *meaning =
        value->meaning ? base_arena_printf(t->arena, " meaning %" PRId32, value->meaning) : "";
    const char *entry = base_arena_printf(t->arena, "%s%s%s", opaque ? OPAQUE : cli_as_names[type],
                                          value->exclude_from_indexes ? " unindexed" : "", meaning);

    return cli_value_of_text(t->arena, base_bytes_str(entry));
}

/* One entry if the elements are alike, so that it still fits after one is added or removed. */
static qry_value *entries_of(struct typing *t, const qry_array *elements)
{
    qry_value *entries = qry_value_new(t->arena, VALUE(ARRAY_VALUE));
    qry_array *list = entries->array_value = DS_NEW(t->arena, ArrayValue, array_value);
    bool alike = elements->n_values > 0;

    list->values = BASE_NEW_ARRAY(t->arena, qry_value *, elements->n_values + 1);
    list->n_values = elements->n_values;
    for (size_t i = 0; i < list->n_values; i++) {
        list->values[i] = entry_of(t, elements->values[i]);
        alike = alike && base_bytes_eq(ch_bytes_of(list->values[i]->string_value),
                                       ch_bytes_of(list->values[0]->string_value));
    }
    return alike ? list->values[0] : entries;
}

/* Adds the types to the entities inside a value, and returns its entry. NULL: it needs none. */
static qry_value *value_describe(struct typing *t, qry_value *value)
{
    if (cli_is_object(value))
        types_add(t, value->entity_value, true);
    if (!cli_is_array(value))
        return is_plain(value) ? NULL : entry_of(t, value);
    bool plain_elements = true;

    for (size_t i = 0; i < value->array_value->n_values; i++)
        plain_elements &= !value_describe(t, value->array_value->values[i]);
    if (is_plain(value))
        return plain_elements ? NULL : entries_of(t, value->array_value);
    qry_value *both = qry_value_new(t->arena, VALUE(ENTITY_VALUE));

    both->entity_value = cli_entity_new(t->arena, 2);
    cli_entity_add(t->arena, both->entity_value, BASE_BYTES_LIT("array"), entry_of(t, value));
    cli_entity_add(t->arena, both->entity_value, BASE_BYTES_LIT("elements"),
                   entries_of(t, value->array_value));
    return both;
}

static void types_add(struct typing *t, qry_entity *entity, bool embedded)
{
    qry_entity *types = cli_entity_new(t->arena, entity->n_properties + 1);

    if (embedded && entity->key) {
        const char *entry = key_comes_back(t, entity->key) ? ENTITY_KEY : OPAQUE;

        cli_entity_add(t->arena, types, base_bytes_str(cli_key_member(entity)),
                       cli_value_of_text(t->arena, base_bytes_str(entry)));
    }
    for (size_t i = 0; i < entity->n_properties; i++) {
        qry_value *entry = value_describe(t, entity->properties[i]->value);

        if (entry)
            cli_entity_add(t->arena, types, ch_bytes_of(entity->properties[i]->key), entry);
    }
    if (types->n_properties == 0)
        return;
    qry_property **longer = BASE_NEW_ARRAY(t->arena, qry_property *, entity->n_properties + 1);
    qry_value *member = qry_value_new(t->arena, VALUE(ENTITY_VALUE));

    for (size_t i = 0; i < entity->n_properties; i++)
        longer[i] = entity->properties[i];
    entity->properties = longer;
    member->entity_value = types;
    cli_entity_add(t->arena, entity, BASE_BYTES_LIT(CLI_TYPES_COLUMN), member);
}

const char *cli_typed_show(struct base_arena *arena, qry_entity *entity)
{
    BASE_ASSERT(entity->key && entity->key->partition_id); /* the server completes every key */
    types_add(&(struct typing){ .arena = arena, .home = *entity->key->partition_id }, entity,
              false);
    return cli_entity_show(arena, entity);
}

/* ---- reading ---- */

struct entry {
    enum cli_as type;
    bool unindexed;
    int32_t meaning;
};

static struct base_status entry_parse(const struct typing *t, const qry_value *json,
                                      struct entry *entry)
{
    char *rest = base_arena_strdup(t->arena, string_of(t, json) ?: "");
    const char *type = strsep(&rest, " "), *word = strsep(&rest, " ");

    if (strcmp(type, OPAQUE) == 0)
        return BAD("this JSON cannot spell its key; edit the entity's line from strata export "
                   "FILE.jsonl instead, and store that with strata import");
    *entry = (struct entry){ .type = cli_as_named(base_bytes_str(type)) };
    entry->unindexed = word && strcmp(word, "unindexed") == 0;
    if (entry->unindexed)
        word = strsep(&rest, " ");
    if (word && rest && strcmp(word, "meaning") == 0) {
        entry->meaning = (int32_t)strtol(rest, NULL, 10);
        if (strcmp(rest, base_arena_printf(t->arena, "%" PRId32, entry->meaning)) == 0)
            word = NULL;
    }
    if (word || (entry->type == CLI_AS_NONE && strcmp(type, cli_as_names[CLI_AS_NONE]) != 0))
        return BAD("its entry in " CLI_TYPES_COLUMN " is not TYPE [unindexed] [meaning N]; the "
                   "types are null, text, integer, double, boolean, timestamp, blob, key, point "
                   "and json");
    return BASE_STATUS_OK;
}

/* An edit may set any value to null, and a null to any value. */
static struct base_status value_convert(const struct typing *t, enum cli_as type, qry_value **value)
{
    enum cli_as given = cli_as_of(*value);
    const char *text = string_of(t, *value);

    if (given == type || given == CLI_AS_NONE || type == CLI_AS_NONE)
        return BASE_STATUS_OK;
    if (text && type == CLI_AS_KEY) {
        *value = qry_value_new(t->arena, VALUE(KEY_VALUE));
        return key_read(t, text, &(*value)->key_value);
    }
    if ((type == CLI_AS_DOUBLE && given == CLI_AS_INTEGER) ||
        (type == CLI_AS_POINT && given == CLI_AS_JSON))
        text = cli_value_show(t->arena, *value, NULL, false);
    else if (type != CLI_AS_TIMESTAMP && type != CLI_AS_BLOB && type != CLI_AS_DOUBLE)
        text = NULL;
    if (text && base_status_drop(cli_cell_read(t->arena, base_bytes_str(text), type,
                                               &(struct cli_spelling){ 0 }, value)) == BASE_OK)
        return BASE_STATUS_OK;
    return BAD("it is not of the type %s, which " CLI_TYPES_COLUMN " gives it; change the value, "
               "or its entry there",
               cli_as_names[type]);
}

static struct base_status entry_apply(const struct typing *t, const qry_value *json,
                                      qry_value **value)
{
    struct entry entry = { 0 };

    BASE_TRY(entry_parse(t, json, &entry));
    BASE_TRY(value_convert(t, entry.type, value));
    (*value)->exclude_from_indexes = entry.unindexed;
    (*value)->meaning = entry.meaning;
    return BASE_STATUS_OK;
}

/* A point is written as an array of numbers. An array of points has arrays inside. */
static bool is_one_point(const struct typing *t, const qry_value *entry, const qry_array *array)
{
    enum cli_as first = array->n_values > 0 ? cli_as_of(array->values[0]) : CLI_AS_NONE;
    char *words = base_arena_strdup(t->arena, string_of(t, entry) ?: "");

    return (first == CLI_AS_INTEGER || first == CLI_AS_DOUBLE) &&
           cli_as_named(base_bytes_str(strsep(&words, " "))) == CLI_AS_POINT;
}

static struct base_status entries_apply(const struct typing *t, const qry_value *entries,
                                        qry_value **value)
{
    if (!cli_is_array(*value) || is_one_point(t, entries, (*value)->array_value))
        return entry_apply(t, entries, value);
    qry_array *array = (*value)->array_value;

    if (cli_is_object(entries)) {
        const qry_entity *both = entries->entity_value;

        BASE_TRY(entry_apply(t, cli_entity_get(both, BASE_BYTES_LIT("array")), value));
        entries = cli_entity_get(both, BASE_BYTES_LIT("elements"));
    }
    const qry_array *list = entries && cli_is_array(entries) ? entries->array_value : NULL;

    if (list && list->n_values != array->n_values)
        return BAD("it has %zu elements, but " CLI_TYPES_COLUMN " has entries for %zu; give each "
                   "element its entry",
                   array->n_values, list->n_values);
    for (size_t i = 0; i < array->n_values; i++)
        BASE_TRY(entry_apply(t, list ? list->values[i] : entries, &array->values[i]));
    return BASE_STATUS_OK;
}

static struct base_status object_apply(const struct typing *t, qry_entity *object);

static struct base_status inside_apply(const struct typing *t, qry_value *value)
{
    for (size_t i = 0; cli_is_array(value) && i < value->array_value->n_values; i++)
        BASE_TRY(inside_apply(t, value->array_value->values[i]));
    return cli_is_object(value) ? object_apply(t, value->entity_value) : BASE_STATUS_OK;
}

/* `entry` is NULL if the member has none. The member's value becomes NULL if it is the key. */
static struct base_status member_apply(const struct typing *t, const qry_value *entry,
                                       qry_property *member, qry_entity *object)
{
    if (strcmp(string_of(t, entry) ?: "", ENTITY_KEY) == 0) {
        const char *text = string_of(t, member->value) ?: "";

        member->value = NULL;
        return key_read(t, text, &object->key);
    }
    BASE_TRY(inside_apply(t, member->value));
    return entry ? entries_apply(t, entry, &member->value) : BASE_STATUS_OK;
}

/* An entry without a member is ignored, so that an edit can delete a property in one place. */
static struct base_status object_apply(const struct typing *t, qry_entity *object)
{
    const qry_value *types = member_take(object, CLI_TYPES_COLUMN);
    size_t kept = 0;

    if (types && !cli_is_object(types))
        return BAD(CLI_TYPES_COLUMN " is not an object, such as {\"due\": \"timestamp\"}");
    for (size_t i = 0; i < object->n_properties; i++) {
        qry_property *member = object->properties[i];
        struct base_bytes name = ch_bytes_of(member->key);
        const qry_value *entry = types ? cli_entity_get(types->entity_value, name) : NULL;
        struct base_status status = member_apply(t, entry, member, object);

        if (base_failed(status))
            return base_status_wrap(status, "property %s", cli_one_line(t->arena, name));
        if (member->value)
            object->properties[kept++] = member;
    }
    object->n_properties = kept;
    return BASE_STATUS_OK;
}

struct base_status cli_types_apply(struct base_arena *arena, const struct qry_scope *scope,
                                   const char *name_space, qry_entity *object)
{
    struct typing t = { .arena = arena, .home = GOOGLE__DATASTORE__V1__PARTITION_ID__INIT };

    t.home.project_id = ch_data_of(scope->project);
    t.home.database_id = ch_data_of(scope->database);
    t.home.namespace_id = ch_data_str(name_space);
    return object_apply(&t, object);
}

/* ---- the key of the whole ---- */

static struct base_bytes kind_of(const qry_key *key)
{
    return ch_bytes_of(key->path[key->n_path - 1]->kind);
}

/* Removes the member in which `strata get` prints the key. A member "key" may also be a property,
 * such as "images/a.png". If it has another key, and stands first or has the entity's kind, it may
 * be either of the two. */
static struct base_status key_member_drop(struct base_arena *arena, const char *name_space,
                                          const qry_key *key, qry_entity *object)
{
    bool certain = cli_entity_get(object, BASE_BYTES_LIT("__key__"));
    const char *name = certain ? "__key__" : "key";
    const qry_value *value = cli_entity_get(object, base_bytes_str(name));
    const char *text = string_of(&(struct typing){ .arena = arena }, value);
    qry_key *named;

    if (!text || base_status_drop(qry_key_from_text(arena, text, name_space, &named)) != BASE_OK)
        return BASE_STATUS_OK;
    if (ch_proto_equal(&named->base, &key->base)) {
        member_take(object, name);
        return BASE_STATUS_OK;
    }
    bool is_first = object->properties[0]->value == value;

    if (!certain && !is_first && !base_bytes_eq(kind_of(named), kind_of(key)))
        return BASE_STATUS_OK;
    const char *own = cli_one_line(arena, base_bytes_str(qry_key_to_text(arena, key)));

    return BAD(
        "the member \"%s\" names the entity %s; to store a copy as %s, change that member "
        "too%s",
        name, cli_one_line(arena, base_bytes_str(text)), own,
        certain ? ""
                : base_arena_printf(arena, ". If it is a property, add \"__key__\": \"%s\"", own));
}

struct base_status cli_typed_read(struct base_arena *arena, const struct qry_scope *scope,
                                  const char *name_space, const char *key, struct base_bytes json,
                                  qry_entity **entity)
{
    qry_value *value;
    qry_key *own;

    BASE_TRY(cli_value_of_json(arena, json, &value));
    if (!cli_is_object(value))
        return BAD("properties are a JSON object, such as {\"size\": 3}");
    *entity = value->entity_value;
    BASE_TRY(qry_key_from_text(arena, key, name_space, &own));
    BASE_TRY(key_member_drop(arena, name_space, own, *entity));
    BASE_TRY(cli_types_apply(arena, scope, name_space, *entity));
    (*entity)->key = own;
    return BASE_STATUS_OK;
}
