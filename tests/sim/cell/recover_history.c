/* recover_history.c: a tablet with two history files loses a file for good (ADR 0050). Two rows are
 * written twice, and then one is deleted. The older history file has their first versions. The
 * newer one has the tombstone, and the current file has the other row's second version. */
#include "blockstore/blockstore.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "recover_faults.h"
#include "strata/tablet/v1/tablet.strata.h"
#include "tablet/snapshot.h"
#include "tablet/versions.h"

#define TABLE TAB_OWN_INSTANCE "/tables/versions"
#define DELETED_ROW BASE_BYTES_LIT("p\0deleted")
#define LIVE_ROW BASE_BYTES_LIT("p\0live")

enum { FIRST_US = 10000, SECOND_US = 20000, DELETION_US = 30000, NOW_US = 40000 };

static CH_WAITS void put(struct ds_api *api, struct base_bytes row, int64_t time_us)
{
    Google__Bigtable__V2__MutateRowRequest request = GOOGLE__BIGTABLE__V2__MUTATE_ROW_REQUEST__INIT;
    Google__Bigtable__V2__Mutation mutation = GOOGLE__BIGTABLE__V2__MUTATION__INIT,
                                   *all = &mutation;
    Google__Bigtable__V2__Mutation__SetCell set = GOOGLE__BIGTABLE__V2__MUTATION__SET_CELL__INIT;

    set.family_name = ch_data_str("f");
    set.timestamp_micros = time_us;
    set.value = ch_data_of(base_bytes(time_us == DELETION_US ? "\0" : "\1", 1));
    mutation.mutation_case = GOOGLE__BIGTABLE__V2__MUTATION__MUTATION_SET_CELL;
    mutation.set_cell = &set;
    request.table_name = ch_data_str(TABLE);
    request.row_key = ch_data_of(row);
    request.mutations = &all;
    request.n_mutations = 1;
    OK(tab_mutate_row(api->bigtable, &request, recover_deadline()));
}

/* The path of the history file that ends at that time, or for 0 of a current file. NULL: none. */
static CH_WAITS const char *file_of(struct ds_api *api, int64_t death_us)
{
    const struct ch_method *methods = strata__tablet__v1__tabletmaster__service.methods;
    Strata__Tablet__V1__ListTabletsRequest request = STRATA__TABLET__V1__LIST_TABLETS_REQUEST__INIT;
    Strata__Tablet__V1__ListTabletsReply *reply;
    bool unknown;

    request.table = ch_data_str(TABLE);
    MUST(bt_call(api, &methods[STRATA__TABLET__V1__TABLETMASTER__LIST_TABLETS], &request,
                 &cell.arena, (void **)&reply, &unknown),
         "%s", api->said);
    for (size_t i = 0; i < reply->tablets[0]->n_files; i++) {
        const Strata__Tablet__V1__SstableMeta *file = reply->tablets[0]->files[i];

        if (file->marks &&
            death_us == (file->marks->history ? file->marks->named[0]->last_death_us : 0))
            return base_bytes_cstr(&cell.arena, ch_bytes_of(file->path));
    }
    return NULL;
}

static CH_WAITS void move_to_history(struct ds_api *api, int64_t death_us)
{
    struct tab_horizon horizon = { BASE_BYTES_LIT(TABLE), BASE_BYTES_LIT("p\0"), death_us + 1 };
    ch_time deadline = recover_deadline();

    restart_the_tabletserver();
    OK(tab_set_horizon(api->bigtable, &horizon, 30 * CH_S, &(struct tab_collected){ 0 }));
    while (!file_of(api, death_us)) {
        MUST(ch_now(cell_env()) < deadline, "no history file is written");
        cell_rest(CH_S, CH_S);
    }
}

void history_lose_a_file(struct ds_api *api, bool current)
{
    struct blk_client *blk =
        blk_client_new(cell_env(), &(struct blk_client_options){ api->naming[0], cell_name(0) });

    OK(tab_ensure_table(api->bigtable, TAB_OWN_INSTANCE, strrchr(TABLE, '/') + 1,
                        &(struct tab_family_def){ "f" }, 1, recover_deadline()));
    put(api, DELETED_ROW, FIRST_US);
    put(api, DELETED_ROW, SECOND_US);
    put(api, LIVE_ROW, FIRST_US);
    put(api, LIVE_ROW, SECOND_US);
    move_to_history(api, SECOND_US);
    put(api, DELETED_ROW, DELETION_US);
    move_to_history(api, DELETION_US);
    OK(blk_delete(blk, file_of(api, current ? 0 : DELETION_US), recover_deadline()));
    blk_client_free(blk);
    cell_rest(10 * CH_S, 10 * CH_S); /* until the trash has neither it nor its sources */
}

static bool on_row(void *live_us, const struct tab_row *row)
{
    if (base_bytes_eq(row->key, LIVE_ROW))
        *(int64_t *)live_us = row->cells[0].timestamp_us;
    else
        MUST(row->cells[0].timestamp_us == DELETION_US, "the deleted row is back");
    return true;
}

void history_check(struct ds_api *api, bool current)
{
    MUST(world.loss.damage_count > 0, "the recovery reports no damage");
    for (int64_t from_us = 0; from_us <= NOW_US; from_us += NOW_US) {
        struct tab_snapshot_read read = { BASE_BYTES_LIT(TABLE), NOW_US, .start = DELETED_ROW,
                                          .end = BASE_BYTES_LIT("p\1"),
                                          .tombstones_from_us = from_us };
        int64_t live_us = 0;

        OK(tab_snapshot_rows(api->bigtable, &read, recover_deadline(), on_row, &live_us));
        MUST(live_us == (current ? FIRST_US : SECOND_US),
             "a read that %s skip history finds version %" PRId64 " of the live row",
             from_us ? "may" : "must not", live_us);
    }
}
