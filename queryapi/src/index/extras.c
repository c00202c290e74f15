/* extras.c: see extras.h. */
#include "extras.h"

#include "entity/rows.h"
#include "entity/user.h"
#include "queryapi/check.h"

static unsigned extras_of_properties(const qry_entity *entity, const qry_partition *home);

static unsigned extras_of_key(const qry_key *key, const qry_partition *home)
{
    return qry_key_is_foreign(key, home) ? QRY_FOREIGN_KEYS : 0;
}

static unsigned extras_of_value(const qry_value *value, const qry_partition *home)
{
    unsigned extras = 0;
    if (value->exclude_from_indexes)
        return 0;
    if (value->value_type_case == VALUE(KEY_VALUE))
        return extras_of_key(value->key_value, home);
    if (qry_has_inner_key(value))
        extras = QRY_INNER_KEYS | extras_of_key(value->entity_value->key, home);
    if (value->value_type_case == VALUE(ENTITY_VALUE))
        return extras | (qry_is_user(value) ? QRY_USERS : 0) |
               extras_of_properties(value->entity_value, home);
    if (value->value_type_case == VALUE(ARRAY_VALUE))
        for (size_t i = 0; i < value->array_value->n_values; i++)
            extras |= extras_of_value(value->array_value->values[i], home);
    return extras;
}

static unsigned extras_of_properties(const qry_entity *entity, const qry_partition *home)
{
    unsigned extras = 0;
    for (size_t i = 0; i < entity->n_properties; i++)
        extras |= extras_of_value(entity->properties[i]->value, home);
    return extras;
}

unsigned qry_extras_of(const qry_entity *entity)
{
    return extras_of_properties(entity, entity->key->partition_id);
}

bool qry_has_inner_key(const qry_value *value)
{
    return value->value_type_case == VALUE(ENTITY_VALUE) && value->entity_value->key &&
           qry_key_is_valid_value(value->entity_value->key);
}

bool qry_names_inner_key(struct base_bytes property)
{
    struct base_bytes end = BASE_BYTES_LIT(".__key__");
    return property.len > end.len &&
           base_bytes_eq(base_bytes(property.data + property.len - end.len, end.len), end);
}

bool qry_index_has_inner_key(const struct qry_index *index)
{
    for (size_t i = 0; i < index->property_count; i++)
        if (qry_names_inner_key(index->properties[i].name))
            return true;
    return false;
}
