/* hidden_keys.c: see hidden_keys.h. */
#include "hidden_keys.h"

#include "materialized.h"
#include "tablet/tablet.h"

typedef Strata__Tablet__V1__TabletMeta tablet_meta;
typedef Strata__Tablet__V1__SstableMeta sstable_meta;

bool tab_keys_have_values(struct base_bytes table)
{
    return !base_bytes_starts_with(table, BASE_BYTES_LIT("projects/")) ||
           base_bytes_starts_with(table, BASE_BYTES_LIT(TAB_OWN_INSTANCE "/")) ||
           tab_table_role(table) != TAB_PLAIN_TABLE;
}

ProtobufCBinaryData tab_key_hidden(ProtobufCBinaryData key)
{
    return key.len ? ch_data_str("(hidden)") : key;
}

/* It copies what may be shown, so that a field which is added later is hidden. */
tablet_meta *tab_tablet_meta_hidden(const tablet_meta *meta, struct base_arena *arena)
{
    tablet_meta *shown = CH_MESSAGE(arena, tablet_meta, strata__tablet__v1__tablet_meta);
    shown->id = meta->id;
    shown->table = meta->table;
    shown->start = tab_key_hidden(meta->start);
    shown->end = tab_key_hidden(meta->end);
    shown->server = meta->server;
    shown->address = meta->address;
    shown->n_files = meta->n_files;
    shown->files = BASE_NEW_ARRAY(arena, sstable_meta *, meta->n_files);
    for (size_t i = 0; i < meta->n_files; i++) {
        shown->files[i] = CH_MESSAGE(arena, sstable_meta, strata__tablet__v1__sstable_meta);
        shown->files[i]->path = meta->files[i]->path;
        shown->files[i]->length = meta->files[i]->length;
        shown->files[i]->foreign_bytes = meta->files[i]->foreign_bytes;
    }
    return shown;
}
