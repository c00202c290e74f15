/* same.c: see same.h. Each value has one form as bytes, equal for values that are the same. */
#include "same.h"

#include <stdlib.h>
#include <uthash.h>

#include "rows.h"

struct qry_value_seen {
    struct base_bytes form;
    UT_hash_handle hh;
};

static void put_form(struct base_buf *out, const qry_value *value, const qry_partition *home);

/* The key of an entity value may be incomplete, so it has no ordered form. */
static void put_inner_key(struct base_buf *out, const qry_key *key, const qry_partition *home,
                          struct base_arena *arena)
{
    if (qry_key_is_foreign(key, home))
        qry_put_foreign_prefix(out, ch_bytes_of(key->partition_id->project_id),
                               ch_bytes_of(key->partition_id->database_id));
    base_buf_put_ordered(out, qry_name_space_of(key));
    for (size_t i = 0; i < key->n_path; i++)
        base_buf_put_lenbytes(out, ch_proto_bytes(arena, &key->path[i]->base));
}

/* Properties have no order. An inner entity's key counts too. */
static void put_entity(struct base_buf *out, const qry_entity *entity, const qry_partition *home)
{
    struct base_arena arena = { 0 };
    struct base_bytes *forms = BASE_NEW_ARRAY(&arena, struct base_bytes, entity->n_properties + 1);
    struct base_buf form = { 0 };
    for (size_t i = 0; i < entity->n_properties; i++) {
        base_buf_clear(&form);
        base_buf_put_lenbytes(&form, ch_bytes_of(entity->properties[i]->key));
        put_form(&form, entity->properties[i]->value, home);
        forms[i] = base_bytes_dup(&arena, base_buf_bytes(&form));
    }
    qsort(forms, entity->n_properties, sizeof(*forms), base_bytes_order);
    for (size_t i = 0; i < entity->n_properties; i++)
        base_buf_put_lenbytes(out, forms[i]);
    if (entity->key && entity->key->n_path > 0)
        put_inner_key(out, entity->key, home, &arena);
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

static void put_form(struct base_buf *out, const qry_value *value, const qry_partition *home)
{
    qry_value plain = value->value_type_case == VALUE(DOUBLE_VALUE) ? as_integer(value) : *value;
    base_buf_put_u8(out, (uint8_t)plain.value_type_case);
    if (plain.value_type_case == VALUE(ENTITY_VALUE)) {
        put_entity(out, plain.entity_value, home);
    } else if (plain.value_type_case == VALUE(ARRAY_VALUE)) {
        for (size_t i = 0; i < plain.array_value->n_values; i++)
            put_form(out, plain.array_value->values[i], home);
        base_buf_put_u8(out, 0); /* no type */
    } else {
        qry_put_value_in(out, &plain, home);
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
    put_form(&form, value, set->home);
    bool has = find(set, base_buf_bytes(&form)) != NULL;
    base_buf_free(&form);
    return has;
}

bool qry_value_set_add(struct qry_value_set *set, const qry_value *value)
{
    struct base_buf form = { 0 };
    put_form(&form, value, set->home);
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
