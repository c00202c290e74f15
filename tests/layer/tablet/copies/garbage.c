/* garbage.c: the part of copies.h that needs the blockstore double. */
#include "copies.h"

#include "metadata/metadata.h"

static CH_WAITS size_t named_files(struct tab_metadata *metadata)
{
    Strata__Tablet__V1__TabletMeta *tablet;
    struct tab_meta_row *rows;
    uint64_t version;
    size_t count;
    OK(tab_metadata_root(metadata, ch_in(env, 60 * CH_S), &arena, &tablet, &version));
    size_t files = tablet->n_files;
    OK(tab_metadata_scan(metadata, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY, 0, ch_in(env, 60 * CH_S),
                         &arena, &rows, &count));
    for (size_t i = 0; i < count; i++) {
        if (tab_meta_key_table(rows[i].key) == TAB_TABLE_SCHEMA)
            continue;
        OK(tab_meta_decode(rows[i].value, &arena, &tablet));
        files += tablet->n_files;
    }
    return files;
}

void await_no_garbage(void)
{
    struct ch_naming *naming = cell_naming(cell);
    struct tab_metadata *metadata = tab_metadata_new(env, naming, "local");
    for (int tries = 0;; tries++) {
        revive();
        size_t named = named_files(metadata), files = blk_double_names("/tablet/sst/"),
               linked = blk_double_names("/tablet/backup/");
        if (named == files && !linked)
            break;
        cr_assert(tries < 100, "%zu files of backups; %zu SSTables, %zu named", linked, files,
                  named);
        pass_time(5 * CH_S);
    }
    tab_metadata_free(metadata);
    ch_naming_free(naming);
}
