/* same.c: see same.h. Each value has one form as bytes, equal for values that are the same. */
#include "same.h"

#include <stdlib.h>
#include <uthash.h>

#include "rows.h"

struct qry_value_seen {
    struct base_bytes form;
    UT_hash_handle hh;
};

static void put_form(struct base_buf *out, const qry_value *value);

/* Properties have no order. The path of an inner entity's key counts too; it may be incomplete. */
static void put_entity(struct base_buf *out, const qry_entity *entity)
{
    struct base_arena arena = { 0 };
    struct base_bytes *forms = BASE_NEW_ARRAY(&arena, struct base_bytes, entity->n_properties + 1);
    struct base_buf form = { 0 };
    for (size_t i = 0; i < entity->n_properties; i++) {
        base_buf_clear(&form);
        base_buf_put_lenbytes(&form, ch_bytes_of(entity->properties[i]->key));
        put_form(&form, entity->properties[i]->value);
        forms[i] = base_bytes_dup(&arena, base_buf_bytes(&form));
    }
    qsort(forms, entity->n_properties, sizeof(*forms), base_bytes_order);
    for (size_t i = 0; i < entity->n_properties; i++)
        base_buf_put_lenbytes(out, forms[i]);
    for (size_t i = 0; entity->key && i < entity->key->n_path; i++)
        base_buf_put_lenbytes(out, ch_proto_bytes(&arena, &entity->key->path[i]->base));
    base_buf_free(&form);
    base_arena_free(&arena);
}

/* A double that is an integer, as one. */
static qry_value as_integer(const qry_value *value)
{
    qry_value out = *value;
    double number = value->double_value;
    if (number >= -0x1p63 && number < 0x1p63 && (double)(int64_t)number == number) {
        out.value_type_case = VALUE(INTEGER_VALUE);
        out.integer_value = (int64_t)number;
    }
    return out;
}

static void put_form(struct base_buf *out, const qry_value *value)
{
    qry_value plain = value->value_type_case == VALUE(DOUBLE_VALUE) ? as_integer(value) : *value;
    base_buf_put_u8(out, (uint8_t)plain.value_type_case);
    if (plain.value_type_case == VALUE(ENTITY_VALUE)) {
        put_entity(out, plain.entity_value);
    } else if (plain.value_type_case == VALUE(ARRAY_VALUE)) {
        for (size_t i = 0; i < plain.array_value->n_values; i++)
            put_form(out, plain.array_value->values[i]);
        base_buf_put_u8(out, 0); /* no type */
    } else {
        qry_put_value(out, &plain);
    }
}

static struct qry_value_seen *find(const struct qry_value_set *set, struct base_bytes form)
{
    struct qry_value_seen *seen;
    HASH_FIND(hh, set->seen, form.data, form.len, seen);
    return seen;
}

bool qry_value_set_has(const struct qry_value_set *set, const qry_value *value)
{
    struct base_buf form = { 0 };
    put_form(&form, value);
    bool has = find(set, base_buf_bytes(&form)) != NULL;
    base_buf_free(&form);
    return has;
}

bool qry_value_set_add(struct qry_value_set *set, const qry_value *value)
{
    struct base_buf form = { 0 };
    put_form(&form, value);
    bool new = !find(set, base_buf_bytes(&form));
    if (new) {
        struct qry_value_seen *seen = BASE_NEW(&set->arena, struct qry_value_seen);
        seen->form = base_bytes_dup(&set->arena, base_buf_bytes(&form));
        HASH_ADD_KEYPTR(hh, set->seen, seen->form.data, seen->form.len, seen);
    }
    base_buf_free(&form);
    return new;
}

void qry_value_set_clear(struct qry_value_set *set)
{
    HASH_CLEAR(hh, set->seen);
    base_arena_free(&set->arena);
}
