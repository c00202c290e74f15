/* index.c: see index.h. __key__ as the last property only states the key's direction. Without it,
 * that is the direction of the last property. An index is stored without __key__. */
#include "queryapi/index.h"

#include "chassis/proto.h"
#include "entity/mask.h"

typedef Strata__Queryapi__V1__Index__Property index_property_proto;

bool qry_index_same(const struct qry_index *a, const struct qry_index *b)
{
    bool same = base_bytes_eq(a->kind, b->kind) && a->ancestor == b->ancestor &&
                a->property_count == b->property_count && a->key_descending == b->key_descending &&
                qry_vector_property_same(a->vector, b->vector);
    for (size_t i = 0; same && i < a->property_count; i++)
        same = base_bytes_eq(a->properties[i].name, b->properties[i].name) &&
               a->properties[i].descending == b->properties[i].descending;
    return same;
}

struct qry_index qry_index_copy(const struct qry_index *index, struct base_arena *arena)
{
    struct qry_index copy = *index;
    copy.kind = base_bytes_dup(arena, index->kind);
    copy.failure = base_bytes_dup(arena, index->failure);
    copy.vector.name = base_bytes_dup(arena, index->vector.name);
    copy.properties = BASE_NEW_ARRAY(arena, struct qry_index_property, index->property_count + 1);
    for (size_t i = 0; i < index->property_count; i++)
        copy.properties[i] =
            (struct qry_index_property){ .name = base_bytes_dup(arena, index->properties[i].name),
                                         .descending = index->properties[i].descending };
    return copy;
}

static bool implied_direction(const struct qry_index *index)
{
    return index->vector.dimension == 0 && index->property_count > 0 &&
           index->properties[index->property_count - 1].descending;
}

static struct base_status vector_of_proto(const Strata__Queryapi__V1__Index__Vector *in,
                                          struct base_arena *arena, struct qry_index *out)
{
    struct qry_path path;
    if (in->dimension == 0 || in->dimension > QRY_DIMENSIONS_MAX)
        return BAD("a vector index of kind %.*s needs a dimension of 1 to %d", BASE_FMT(out->kind),
                   QRY_DIMENSIONS_MAX);
    out->vector =
        (struct qry_vector_property){ .name = ch_bytes_of(in->name), .dimension = in->dimension };
    out->key_descending = false;
    return qry_path_parse(out->vector.name, arena, &path);
}

struct base_status qry_index_of_proto(const qry_index_proto *in, struct base_arena *arena,
                                      struct qry_index *out)
{
    *out = (struct qry_index){ .id = in->id,
                               .kind = ch_bytes_of(in->kind),
                               .ancestor = in->ancestor,
                               .failure = ch_bytes_of(in->failure) };
    out->state = in->deleting      ? QRY_INDEX_DELETING
                 : in->failure.len ? QRY_INDEX_FAILED
                 : in->ready       ? QRY_INDEX_READY
                                   : QRY_INDEX_BUILDING;
    out->properties = BASE_NEW_ARRAY(arena, struct qry_index_property, in->n_properties);
    if (out->kind.len == 0 || out->kind.len > QRY_NAME_MAX)
        return BAD("an index needs a kind of 1 to %d bytes", QRY_NAME_MAX);
    if (in->n_properties > QRY_INDEX_PROPERTIES_MAX)
        return BAD("an index of kind %.*s has more than %d properties", BASE_FMT(out->kind),
                   QRY_INDEX_PROPERTIES_MAX);
    bool explicit_key = false;
    for (size_t i = 0; i < in->n_properties; i++) {
        struct base_bytes name = ch_bytes_of(in->properties[i]->name);
        if (name.len == 0 || name.len > QRY_NAME_MAX || explicit_key)
            return BAD("an index of kind %.*s: %s", BASE_FMT(out->kind),
                       explicit_key ? "__key__ must be the last property"
                                    : "a property name is empty or too long");
        explicit_key = base_bytes_eq_str(name, "__key__");
        if (explicit_key)
            out->key_descending = in->properties[i]->descending;
        else
            out->properties[out->property_count++] =
                (struct qry_index_property){ name, in->properties[i]->descending };
    }
    if (in->vector)
        return vector_of_proto(in->vector, arena, out);
    if (out->property_count == 0)
        return BAD("an index of kind %.*s has no properties", BASE_FMT(out->kind));
    if (!explicit_key)
        out->key_descending = implied_direction(out);
    return BASE_STATUS_OK;
}

static index_property_proto *property_proto(struct base_arena *arena, struct base_bytes name,
                                            bool descending)
{
    index_property_proto *out =
        CH_MESSAGE(arena, index_property_proto, strata__queryapi__v1__index__property);
    out->name = ch_data_of(name);
    out->descending = descending;
    return out;
}

qry_index_proto *qry_index_to_proto(const struct qry_index *in, struct base_arena *arena)
{
    qry_index_proto *out = CH_MESSAGE(arena, qry_index_proto, strata__queryapi__v1__index);
    out->kind = ch_data_of(in->kind);
    out->ancestor = in->ancestor;
    out->id = in->id;
    out->ready = in->state == QRY_INDEX_READY;
    out->deleting = in->state == QRY_INDEX_DELETING;
    out->failure = ch_data_of(in->failure);
    out->properties = BASE_NEW_ARRAY(arena, index_property_proto *, in->property_count + 1);
    for (size_t i = 0; i < in->property_count; i++)
        out->properties[out->n_properties++] =
            property_proto(arena, in->properties[i].name, in->properties[i].descending);
    if (in->key_descending != implied_direction(in))
        out->properties[out->n_properties++] =
            property_proto(arena, BASE_BYTES_LIT("__key__"), in->key_descending);
    if (in->vector.dimension > 0) {
        out->vector = CH_MESSAGE(arena, Strata__Queryapi__V1__Index__Vector,
                                 strata__queryapi__v1__index__vector);
        out->vector->name = ch_data_of(in->vector.name);
        out->vector->dimension = (uint32_t)in->vector.dimension;
    }
    return out;
}

/* The character at text.data[i], if it is beyond ASCII and needs an escape: for YAML a control
 * character, a line break, a byte order mark or a noncharacter, and for a terminal a control of the
 * text's direction. Else 0. */
static unsigned special_at(struct base_bytes text, size_t i)
{
    const uint8_t *at = text.data + i;
    if (text.len - i >= 2 && at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0)
        return at[1];
    if (text.len - i >= 2 && at[0] == 0xd8 && at[1] == 0x9c)
        return 0x61c;
    if (text.len - i < 3 || (at[0] & 0xf0) != 0xe0)
        return 0;
    unsigned c = (at[0] & 0xfU) << 12 | (at[1] & 0x3fU) << 6 | (at[2] & 0x3fU);
    bool special = c == 0x200e || c == 0x200f || (c >= 0x2028 && c <= 0x202e) ||
                   (c >= 0x2066 && c <= 0x2069) || c == 0xfeff || c >= 0xfffe;
    return special ? c : 0;
}

/* A YAML scalar: plain where that is safe, else in double quotes. */
static void put_scalar(struct base_buf *out, struct base_bytes text)
{
    static const char *const no_strings[] = { "true", "false", "yes",  "no",
                                              "on",   "off",   "null", NULL };
    bool plain = text.len > 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        plain = plain && !special_at(text, i) &&
                ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c >= 0x80 ||
                 (i > 0 && ((c >= '0' && c <= '9') || c == '.' || c == '-')));
    }
    for (const char *const *word = no_strings; plain && *word; word++)
        plain = text.len != strlen(*word) || strncasecmp((const char *)text.data, *word, text.len);
    if (plain) {
        base_buf_put_bytes(out, text);
        return;
    }
    base_buf_put_str(out, "\"");
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        unsigned special = special_at(text, i);
        if (special) {
            base_buf_printf(out, "\\u%04x", special);
            i += special < 0x800 ? 1 : 2;
        } else if (c == '"' || c == '\\')
            base_buf_printf(out, "\\%c", c);
        else if (c < 0x20 || c == 0x7f)
            base_buf_printf(out, "\\x%02x", c);
        else
            base_buf_put_u8(out, c);
    }
    base_buf_put_str(out, "\"");
}

static void put_property(struct base_buf *out, struct base_bytes name, bool descending)
{
    base_buf_put_str(out, "\n  - name: ");
    put_scalar(out, name);
    if (descending)
        base_buf_put_str(out, "\n    direction: desc");
}

void qry_index_put_stanza(struct base_buf *out, const struct qry_index *index)
{
    base_buf_put_str(out, "- kind: ");
    put_scalar(out, index->kind);
    if (index->ancestor)
        base_buf_put_str(out, "\n  ancestor: yes");
    base_buf_put_str(out, "\n  properties:");
    for (size_t i = 0; i < index->property_count; i++)
        put_property(out, index->properties[i].name, index->properties[i].descending);
    if (index->key_descending != implied_direction(index))
        put_property(out, BASE_BYTES_LIT("__key__"), index->key_descending);
    if (index->vector.dimension > 0) {
        put_property(out, index->vector.name, false);
        base_buf_printf(out, "\n    vectorConfig: {dimension: %zu, flat: {}}",
                        index->vector.dimension);
    }
}

void qry_indexes_put_yaml(struct base_buf *out, const struct qry_index *indexes, size_t count)
{
    base_buf_put_str(out, "indexes:");
    for (size_t i = 0; i < count; i++) {
        base_buf_put_u8(out, '\n');
        qry_index_put_stanza(out, &indexes[i]);
    }
}

static bool is_letter(uint8_t c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_' || c == '$' || c >= 0x80;
}

void qry_put_identifier(struct base_buf *out, struct base_bytes name)
{
    bool plain = name.len > 0 && is_letter(name.data[0]);
    for (size_t i = 1; plain && i < name.len; i++) {
        uint8_t c = name.data[i];
        plain = is_letter(c) || (c >= '0' && c <= '9') ||
                (c == '.' && i + 1 < name.len && is_letter(name.data[i + 1]));
    }
    if (plain) {
        base_buf_put_bytes(out, name);
        return;
    }
    base_buf_put_u8(out, '`');
    for (size_t i = 0; i < name.len; i++) {
        if (name.data[i] == '`' || name.data[i] == '\\')
            base_buf_put_u8(out, name.data[i]);
        base_buf_put_u8(out, name.data[i]);
    }
    base_buf_put_u8(out, '`');
}

void qry_index_put_name(struct base_buf *out, const struct qry_index *index)
{
    if (index->kind.len) {
        qry_put_identifier(out, index->kind);
        base_buf_put_u8(out, ' ');
    }
    base_buf_put_str(out, index->ancestor ? "(ANCESTOR" : "(");
    bool empty = !index->ancestor;
    for (size_t i = 0; i < index->property_count; i++, empty = false) {
        if (!empty)
            base_buf_put_str(out, ", ");
        qry_put_identifier(out, index->properties[i].name);
        if (index->properties[i].descending)
            base_buf_put_str(out, " DESC");
    }
    if (index->vector.dimension > 0) {
        base_buf_put_str(out, empty ? "" : ", ");
        qry_put_identifier(out, index->vector.name);
        base_buf_printf(out, " VECTOR(%zu)", index->vector.dimension);
    } else if (empty || index->key_descending != implied_direction(index)) {
        base_buf_put_str(out, empty ? "__key__" : ", __key__");
        if (index->key_descending)
            base_buf_put_str(out, " DESC");
    }
    base_buf_put_u8(out, ')');
}
