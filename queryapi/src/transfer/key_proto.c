/* key_proto.c: see key_proto.h. */
#include "key_proto.h"

#include "entity/rows.h"

enum {
    APP = QRY_TAG(13, BYTES),
    PATH = QRY_TAG(14, BYTES), /* of an entity's key; a value's has its elements in this place */
    NAME_SPACE = QRY_TAG(20, BYTES),
    DATABASE = QRY_TAG(23, BYTES)
};

struct tags {
    uint32_t element, kind, id, name;
};
static const struct tags tags_of[] = {
    [QRY_KEY_OF_ENTITY] = { QRY_TAG(1, GROUP), QRY_TAG(2, BYTES), QRY_TAG(3, VARINT),
                            QRY_TAG(4, BYTES) },
    [QRY_KEY_AS_VALUE] = { QRY_TAG(14, GROUP), QRY_TAG(15, BYTES), QRY_TAG(16, VARINT),
                           QRY_TAG(17, BYTES) },
};

/* ---- writing ---- */

static void put_element(struct base_buf *out, const qry_path_element *element,
                        const struct tags *tags)
{
    qry_wire_open_group(out, tags->element);
    qry_wire_put_bytes(out, tags->kind, ch_bytes_of(element->kind));
    if (element->id_type_case == ELEMENT(ID))
        qry_wire_put_number(out, tags->id, (uint64_t)element->id);
    else if (element->id_type_case == ELEMENT(NAME))
        qry_wire_put_bytes(out, tags->name, ch_bytes_of(element->name));
    qry_wire_close_group(out, tags->element);
}

void qry_key_proto_put(struct base_buf *out, const qry_key *key, enum qry_key_form form)
{
    static const qry_partition nowhere = GOOGLE__DATASTORE__V1__PARTITION_ID__INIT;
    const qry_partition *partition = key->partition_id ? key->partition_id : &nowhere;
    size_t path = 0;
    qry_wire_put_bytes(out, APP, ch_bytes_of(partition->project_id));
    if (form == QRY_KEY_OF_ENTITY)
        path = qry_wire_open(out, PATH);
    for (size_t i = 0; i < key->n_path; i++)
        put_element(out, key->path[i], &tags_of[form]);
    if (form == QRY_KEY_OF_ENTITY)
        qry_wire_close(out, path);
    if (partition->namespace_id.len > 0)
        qry_wire_put_bytes(out, NAME_SPACE, ch_bytes_of(partition->namespace_id));
    if (partition->database_id.len > 0)
        qry_wire_put_bytes(out, DATABASE, ch_bytes_of(partition->database_id));
}

void qry_key_proto_put_root(struct base_buf *out, const qry_key *key)
{
    if (key->n_path > 0)
        put_element(out, key->path[0], &tags_of[QRY_KEY_OF_ENTITY]);
}

/* ---- reading ---- */

static bool take_text(struct base_bytes bytes, ProtobufCBinaryData *text)
{
    *text = ch_data_of(bytes);
    return base_is_utf8(bytes);
}

/* An id of 0 and an empty name are what old writers have for none. */
static bool take_element(struct base_bytes in, const struct tags *tags, qry_path_element *element)
{
    struct qry_wire_field field;
    bool good = true;
    while (good && qry_wire_take(&in, &field)) {
        if (field.tag == tags->kind) {
            good = take_text(field.bytes, &element->kind);
        } else if (field.tag == tags->id && field.value != 0) {
            element->id_type_case = ELEMENT(ID);
            element->id = (int64_t)field.value;
        } else if (field.tag == tags->name && field.bytes.len > 0) {
            element->id_type_case = ELEMENT(NAME);
            good = take_text(field.bytes, &element->name);
        }
    }
    return good && in.len == 0;
}

static bool add_element(struct base_bytes in, const struct tags *tags, struct base_arena *arena,
                        qry_key *key)
{
    return key->n_path < QRY_PATH_ELEMENTS_MAX &&
           take_element(in, tags, qry_element_add(arena, key));
}

static bool take_path(struct base_bytes in, struct base_arena *arena, qry_key *key)
{
    const struct tags *tags = &tags_of[QRY_KEY_OF_ENTITY];
    struct qry_wire_field field;
    while (qry_wire_take(&in, &field))
        if (field.tag == tags->element && !add_element(field.bytes, tags, arena, key))
            return false;
    return in.len == 0;
}

/* An application's id has the project's behind a mark of the place: "s~project". */
static struct base_bytes project_of(struct base_bytes app)
{
    const uint8_t *mark = app.len ? memrchr(app.data, '~', app.len) : NULL;
    return mark ? base_bytes(mark + 1, (size_t)(app.data + app.len - mark - 1)) : app;
}

bool qry_key_proto_take(struct base_bytes in, enum qry_key_form form, struct base_arena *arena,
                        qry_key **key)
{
    const struct tags *tags = &tags_of[form];
    qry_key *out = DS_NEW(arena, Key, key);
    qry_partition *partition = DS_NEW(arena, PartitionId, partition_id);
    struct qry_wire_field field;
    bool good = true;
    while (good && qry_wire_take(&in, &field)) {
        if (field.tag == APP)
            good = take_text(project_of(field.bytes), &partition->project_id);
        else if (field.tag == NAME_SPACE)
            good = take_text(field.bytes, &partition->namespace_id);
        else if (field.tag == DATABASE)
            good = take_text(field.bytes, &partition->database_id);
        else if (form == QRY_KEY_OF_ENTITY && field.tag == PATH)
            good = take_path(field.bytes, arena, out);
        else if (form == QRY_KEY_AS_VALUE && field.tag == tags->element)
            good = add_element(field.bytes, tags, arena, out);
    }
    bool placed =
        partition->project_id.len + partition->namespace_id.len + partition->database_id.len > 0;
    out->partition_id = placed ? partition : NULL;
    *key = placed || out->n_path > 0 ? out : NULL;
    return good && in.len == 0;
}
