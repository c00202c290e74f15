/* locality.c: see tablet/locality.h. */
#include "tablet/locality.h"

#include "metadata.h"

static struct base_status table_note(struct base_bytes value, struct base_arena *arena,
                                     struct tab_localities *found)
{
    Strata__Tablet__V1__TableMeta *table;
    BASE_TRY(ch_proto_decode(&strata__tablet__v1__table_meta__descriptor, value, arena,
                             (ProtobufCMessage **)&table));
    for (size_t i = 0; i < table->n_families; i++) {
        if (table->families[i]->locality == STRATA__TABLET__V1__LOCALITY__SHARED)
            continue;
        BASE_GROW(arena, found->all, found->count);
        Strata__Tablet__V1__SetLocalityRequest *one = &found->all[found->count++];
        strata__tablet__v1__set_locality_request__init(one);
        one->table = table->name;
        one->family = table->families[i]->name;
        one->locality = table->families[i]->locality;
    }
    return BASE_STATUS_OK;
}

struct base_status tab_localities_read(struct ch_env *env, struct ch_naming *naming,
                                       const char *cell, ch_time deadline, struct base_arena *arena,
                                       struct tab_localities *found)
{
    struct tab_metadata *metadata = tab_metadata_new(env, naming, cell);
    struct tab_meta_row *rows;
    size_t count = 0;
    struct base_status status =
        tab_meta_list_named(metadata, 't', "", deadline, arena, &rows, &count);
    tab_metadata_free(metadata);
    *found = (struct tab_localities){ 0 };
    for (size_t i = 0; i < count && !base_failed(status); i++)
        status = table_note(rows[i].value, arena, found);
    return status;
}

struct base_status tab_view_source_read(struct ch_env *env, struct ch_naming *naming,
                                        const char *cell, struct base_bytes view, ch_time deadline,
                                        struct base_arena *arena, struct base_bytes *table)
{
    struct tab_metadata *metadata = tab_metadata_new(env, naming, cell);
    Strata__Tablet__V1__TableMeta *record;
    struct base_status status = tab_meta_get_table(metadata, view, deadline, arena, &record, NULL);
    tab_metadata_free(metadata);
    BASE_TRY(status);
    if (!record->materialized)
        return base_status_make(BASE_NOT_FOUND, "%.*s is no materialized view", BASE_FMT(view));
    *table = ch_bytes_of(record->materialized->source);
    return BASE_STATUS_OK;
}
