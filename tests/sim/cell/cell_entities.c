/* cell_entities.c: keys, entities and mutations of google.datastore.v1, and the values in them. */
#include "cell.h"

#define DS(name) Google__Datastore__V1__##name
#define DS_NEW(arena, Type, prefix) CH_MESSAGE(arena, DS(Type), google__datastore__v1__##prefix)
#define VALUE(type) GOOGLE__DATASTORE__V1__VALUE__VALUE_TYPE_##type

enum { PROPERTIES_MAX = 8 };

ds_key *ds_key_new(struct base_arena *arena, const char *kind, const char *name)
{
    ds_key *key = DS_NEW(arena, Key, key);
    DS(Key__PathElement) *element = DS_NEW(arena, Key__PathElement, key__path_element);

    key->path = BASE_NEW_ARRAY(arena, DS(Key__PathElement) *, 1);
    key->path[0] = element;
    key->n_path = 1;
    element->kind = ch_data_str(kind);
    if (!name)
        return key;
    element->id_type_case = GOOGLE__DATASTORE__V1__KEY__PATH_ELEMENT__ID_TYPE_NAME;
    element->name = ch_data_str(base_arena_strdup(arena, name));
    return key;
}

ds_entity *ds_entity_new(struct base_arena *arena, const char *kind, const char *name)
{
    ds_entity *entity = DS_NEW(arena, Entity, entity);

    entity->key = ds_key_new(arena, kind, name);
    entity->properties = BASE_NEW_ARRAY(arena, DS(Entity__PropertiesEntry) *, PROPERTIES_MAX);
    return entity;
}

static DS(Value) * value_add(struct base_arena *arena, ds_entity *entity, const char *name)
{
    DS(Entity__PropertiesEntry) *entry =
        DS_NEW(arena, Entity__PropertiesEntry, entity__properties_entry);

    BASE_ASSERT(entity->n_properties < PROPERTIES_MAX);
    entry->key = ch_data_str(name);
    entry->value = DS_NEW(arena, Value, value);
    entity->properties[entity->n_properties++] = entry;
    return entry->value;
}

void ds_set_int(struct base_arena *arena, ds_entity *entity, const char *name, int64_t number)
{
    DS(Value) *value = value_add(arena, entity, name);

    value->value_type_case = VALUE(INTEGER_VALUE);
    value->integer_value = number;
}

void ds_set_ints(struct base_arena *arena, ds_entity *entity, const char *name,
                 const int64_t *values, size_t count)
{
    DS(Value) *value = value_add(arena, entity, name);
    DS(ArrayValue) *array = DS_NEW(arena, ArrayValue, array_value);

    value->value_type_case = VALUE(ARRAY_VALUE);
    value->array_value = array;
    array->values = BASE_NEW_ARRAY(arena, DS(Value) *, count);
    for (array->n_values = 0; array->n_values < count; array->n_values++) {
        DS(Value) *one = array->values[array->n_values] = DS_NEW(arena, Value, value);
        one->value_type_case = VALUE(INTEGER_VALUE);
        one->integer_value = values[array->n_values];
    }
}

void ds_set_text(struct base_arena *arena, ds_entity *entity, const char *name, const char *text)
{
    DS(Value) *value = value_add(arena, entity, name);

    value->value_type_case = VALUE(STRING_VALUE);
    value->string_value = ch_data_str(text);
    value->exclude_from_indexes = true;
}

struct base_bytes ds_name(const ds_entity *entity)
{
    MUST(entity->key && entity->key->n_path == 1, "an entity came without its key");
    return ch_bytes_of(entity->key->path[0]->name);
}

bool ds_same_key(const ds_key *a, const ds_key *b)
{
    const DS(Key__PathElement) *x = a->path[0], *y = b->path[0];

    return a->n_path == 1 && b->n_path == 1 && x->id_type_case == y->id_type_case &&
           base_bytes_eq(ch_bytes_of(x->kind), ch_bytes_of(y->kind)) &&
           (x->id_type_case == GOOGLE__DATASTORE__V1__KEY__PATH_ELEMENT__ID_TYPE_ID
                ? x->id == y->id
                : base_bytes_eq(ch_bytes_of(x->name), ch_bytes_of(y->name)));
}

static const DS(Value) * value_of(const ds_entity *entity, const char *name)
{
    for (size_t i = 0; i < entity->n_properties; i++)
        if (base_bytes_eq_str(ch_bytes_of(entity->properties[i]->key), name))
            return entity->properties[i]->value;
    cell_fail(__FILE__, __LINE__, "%.*s has no %s", BASE_FMT(ds_name(entity)), name);
}

int64_t ds_int(const ds_entity *entity, const char *name)
{
    return value_of(entity, name)->integer_value;
}

size_t ds_ints(struct base_arena *arena, const ds_entity *entity, const char *name,
               int64_t **values)
{
    const DS(ArrayValue) *array = value_of(entity, name)->array_value;

    *values = BASE_NEW_ARRAY(arena, int64_t, array->n_values);
    for (size_t i = 0; i < array->n_values; i++)
        (*values)[i] = array->values[i]->integer_value;
    return array->n_values;
}

bool ds_has_int(const ds_entity *entity, const char *name, int64_t number)
{
    const DS(Value) *value = value_of(entity, name);

    if (value->value_type_case == VALUE(INTEGER_VALUE))
        return value->integer_value == number;
    for (size_t i = 0; i < value->array_value->n_values; i++)
        if (value->array_value->values[i]->integer_value == number)
            return true;
    return false;
}

struct base_bytes ds_text(const ds_entity *entity, const char *name)
{
    return ch_bytes_of(value_of(entity, name)->string_value);
}

ds_mutation *ds_upsert(struct base_arena *arena, ds_entity *entity)
{
    ds_mutation *mutation = DS_NEW(arena, Mutation, mutation);

    mutation->operation_case = GOOGLE__DATASTORE__V1__MUTATION__OPERATION_UPSERT;
    mutation->upsert = entity;
    return mutation;
}

ds_mutation *ds_insert(struct base_arena *arena, ds_entity *entity)
{
    ds_mutation *mutation = DS_NEW(arena, Mutation, mutation);

    mutation->operation_case = GOOGLE__DATASTORE__V1__MUTATION__OPERATION_INSERT;
    mutation->insert = entity;
    return mutation;
}

static void transform_add(struct base_arena *arena, ds_mutation *mutation, const char *name,
                          const char *change)
{
    const char *json = base_arena_printf(arena, "{\"property\":\"%s\",%s}", name, change);
    ProtobufCMessage *transform;

    BASE_ASSERT(
        !base_failed(ch_proto_from_json(&google__datastore__v1__property_transform__descriptor,
                                        base_bytes_str(json), arena, &transform)));
    BASE_GROW(arena, mutation->property_transforms, mutation->n_property_transforms);
    mutation->property_transforms[mutation->n_property_transforms++] = (void *)transform;
}

ds_mutation *ds_increment(struct base_arena *arena, ds_entity *entity, const char *name)
{
    ds_mutation *mutation = ds_upsert(arena, entity);
    DS(PropertyMask) *mask = mutation->property_mask = DS_NEW(arena, PropertyMask, property_mask);

    mask->paths = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, PROPERTIES_MAX);
    for (; mask->n_paths < entity->n_properties; mask->n_paths++)
        mask->paths[mask->n_paths] = entity->properties[mask->n_paths]->key;
    transform_add(arena, mutation, name, "\"increment\":{\"integerValue\":1}");
    return mutation;
}

void ds_also_append(struct base_arena *arena, ds_mutation *increment, const char *name,
                    int64_t element)
{
    transform_add(
        arena, increment, name,
        base_arena_printf(arena,
                          "\"appendMissingElements\":{\"values\":[{\"integerValue\":%" PRId64 "}]}",
                          element));
}

ds_mutation *ds_delete(struct base_arena *arena, ds_key *key)
{
    ds_mutation *mutation = DS_NEW(arena, Mutation, mutation);

    mutation->operation_case = GOOGLE__DATASTORE__V1__MUTATION__OPERATION_DELETE;
    mutation->delete_ = key;
    return mutation;
}

/* ---- values ---- */

const char *cell_text(struct base_arena *arena, uint64_t key, size_t len)
{
    char *text = base_arena_alloc(arena, len + 9);

    for (size_t at = 0; at < len; at += 8) {
        uint64_t word = (key + at) * UINT64_C(0x9e3779b97f4a7c15);

        word = ((word ^ word >> 29) & UINT64_C(0x0f0f0f0f0f0f0f0f)) | UINT64_C(0x6060606060606060);
        memcpy(text + at, &word, 8);
    }
    text[len] = '\0';
    return text;
}

size_t cell_text_len(uint64_t key)
{
    uint64_t mix = key * UINT64_C(0xbf58476d1ce4e5b9);

    return mix >> 61 ? mix >> 32 & 63 : (mix >> 32) % (cell.value_max + 1);
}
