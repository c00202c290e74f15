/* effect.c: decodes the rows of a commit, as the txserver gets them. */
#include "entity/rows.h"
#include "entity/stored.h"
#include "simulation.h"
#include "state/state.h"
#include "strata/queryapi/v1/indexes.pb-c.h"

enum { PREFIX_BYTES = 9 }; /* 01 and the generation */

static void note_add(struct effect *e, const struct txn_write *write, uint64_t generation)
{
    struct base_bytes name = base_bytes(write->key.key.data + 1, write->key.key.len - 1);
    enum change change = write->is_delete ? REMOVED : SET;
    if (base_bytes_eq_str(name, "restoring")) {
        e->mark = change;
    } else if (base_bytes_starts_with(name, BASE_BYTES_LIT("work "))) {
        e->fence = change;
    } else if (base_bytes_eq_str(name, "retention")) {
        e->retention = change;
    } else if (base_bytes_eq_str(name, "generation staged")) {
        e->staging = change;
    } else if (base_bytes_eq_str(name, "generation")) {
        e->generation = base_get_be64(write->value.data);
        e->switches = e->generation != generation;
        e->undeletes = !e->switches;
    }
}

static uint32_t value_of(struct base_bytes row)
{
    struct qry_stored stored;
    qry_entity *entity;
    OK(qry_stored_decode(&(struct txn_value){ true, row }, &stored));
    OK(qry_stored_entity(&stored, &arena, &entity));
    return (uint32_t)entity->properties[0]->value->integer_value;
}

static void row_add(struct effect *e, struct base_bytes key, const struct txn_write *write)
{
    if (key.data[0] == QRY_ROWS_ENTITY) {
        int k = key.data[key.len - 1] - 1;
        e->entities = e->writes[k] = true;
        e->values[k] = write->is_delete ? 0 : value_of(write->value);
    } else if (key.data[0] != QRY_ROWS_META) {
        e->index_rows = true;
    } else if (key.data[1] == 'V') {
        e->version = write->is_delete ? REMOVED : SET;
    } else if (key.data[1] == 'W') {
        e->settings = true;
    } else if (base_bytes_eq(key, QRY_USERS_ROW) || base_bytes_eq(key, QRY_FOREIGN_KEYS_ROW)) {
        e->index_rows |= !write->is_delete; /* It defines no index that a client could see. */
    } else if (key.data[1] == 'X') {
        ProtobufCMessage *index;
        OK(ch_proto_decode(&strata__queryapi__v1__index__descriptor, write->value, &arena, &index));
        e->index = ((Strata__Queryapi__V1__Index *)index)->ready ? READY : BUILDING;
    }
}

struct effect effect_of(const struct txn_commit *commit, uint64_t generation)
{
    struct effect e = { 0 };
    for (size_t i = 0; i < commit->write_count; i++) {
        const struct txn_write *write = &commit->writes[i];
        struct base_bytes key = write->key.key;
        size_t prefix = key.data[0] == 1 ? PREFIX_BYTES : 0;
        if (key.data[0] == 0)
            note_add(&e, write, generation);
        else if ((prefix ? base_get_be64(key.data + 1) : 0) == generation)
            row_add(&e, base_bytes(key.data + prefix, key.len - prefix), write);
        else if (!write->is_delete)
            e.staged_rows = true;
    }
    return e;
}

const char *effect_text(const struct effect *e)
{
    const struct {
        enum change change;
        const char *name;
    } parts[] = {
        { e->mark, "mark" },
        { e->fence, "fence" },
        { e->staging, "staging" },
        { e->retention, "retention" },
        { e->switches, "generation" },
        { e->staged_rows, "staged rows" },
        { e->index_rows, "index rows" },
        { e->settings, "settings" },
        { e->index == BUILDING, "index" },
        { e->index == READY, "ready index" },
    };
    const char *text = "";
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++)
        if (parts[i].change)
            text = TEXT("%s %c%s", text, parts[i].change == SET ? '+' : '-', parts[i].name);
    for (int k = 0; k < KEYS; k++)
        if (e->writes[k])
            text = TEXT("%s %d=%u", text, k, e->values[k]);
    return text;
}
