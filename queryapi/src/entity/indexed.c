/* indexed.c: see indexed.h. */
#include "indexed.h"

#include "user.h"

static void keep_indexed(qry_value *value)
{
    /* The fields of a user are indexed as one value, whether they are excluded or not. */
    if (value->value_type_case == VALUE(ENTITY_VALUE) && value->meaning != QRY_USER)
        qry_entity_keep_indexed(value->entity_value);
    if (value->value_type_case != VALUE(ARRAY_VALUE) || value->array_value->n_values == 0)
        return;
    qry_value **values = value->array_value->values;
    size_t kept = 0;
    for (size_t i = 0; i < value->array_value->n_values; i++) {
        if (values[i]->exclude_from_indexes)
            continue;
        keep_indexed(values[i]);
        values[kept++] = values[i];
    }
    value->array_value->n_values = kept;
    /* An array that is left empty would be indexed as null. */
    if (kept == 0)
        value->exclude_from_indexes = true;
}

void qry_entity_keep_indexed(qry_entity *entity)
{
    size_t kept = 0;
    for (size_t i = 0; i < entity->n_properties; i++) {
        qry_value *value = entity->properties[i]->value;
        if (!value->exclude_from_indexes)
            keep_indexed(value);
        if (!value->exclude_from_indexes)
            entity->properties[kept++] = entity->properties[i];
    }
    entity->n_properties = kept;
}
