/* master_stream.c: a table's change_stream_config (see master_admin.h). */
#include "chassis/clock.h"
#include "master/backup/backup.h"
#include "master_admin.h"
#include "metadata/schema.h"
#include "metadata/times.h"
#include "strata/tablet/v1/tablet.strata.h"

static const ch_time ASKING_MAX = 10 * CH_S, ASK_AGAIN = 200 * CH_MS;
static const int64_t CLOCK_MARGIN_US = 60 * TAB_SECOND_US;

typedef Strata__Tablet__V1__TableMeta table_meta;

struct base_status tab_set_stream(struct tab_admin *admin, table_meta *table,
                                  Google__Bigtable__Admin__V2__ChangeStreamConfig *config)
{
    struct ch_env *env = admin->master->env;
    if (!config || !config->retention_period) {
        table->stream = NULL;
        return BASE_STATUS_OK;
    }
    int64_t retention_us = TAB_US_OF(config->retention_period), now_us = ch_wall_us(env);
    if (retention_us < TAB_DAY_US || retention_us > 7 * TAB_DAY_US)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'change_stream_config.retention_period' : must be "
                                "at least 1 day and at most 7 days");
    if (table->stream) {
        table->stream->kept_from_us = tab_stream_horizon_us(table->stream, ch_expiry_us(env));
    } else {
        table->stream = CH_MESSAGE(admin->arena, Strata__Tablet__V1__StreamMeta,
                                   strata__tablet__v1__stream_meta);
        table->stream->id = ch_random(env);
        table->stream->since_us = table->stream->kept_from_us = now_us;
        table->stream->starting = table->id != 0; /* no server knows a new table yet */
    }
    table->stream->config = config;
    return BASE_STATUS_OK;
}

struct base_status tab_backdate_stream(struct tab_admin *admin, table_meta *table)
{
    struct base_bytes name = ch_bytes_of(table->name);
    struct tab_resource *copies;
    size_t count;
    int64_t deleted_us = 0;
    BASE_TRY(tab_resource_list(admin, &tab_deleted_tables, base_bytes_cstr(admin->arena, name),
                               &copies, &count));
    for (size_t i = 0; i < count; i++) {
        const tab_backup *copy = copies[i].message;
        if (base_bytes_eq(ch_bytes_of(copy->table->name), name))
            deleted_us = MAX(deleted_us, copy->created_us);
    }
    /* The margin is for servers up to 1.5.0, which may give a change any time from kept_from_us. */
    table->stream->since_us = MAX(table->stream->since_us - CLOCK_MARGIN_US, deleted_us);
    table->stream->kept_from_us = deleted_us;
    return BASE_STATUS_OK;
}

/* ---- the start of a stream on a table that exists ---- */

static CH_WAITS struct base_status describe_tablet(struct tab_admin *admin, uint64_t table,
                                                   struct base_bytes row, ch_time deadline,
                                                   Strata__Tablet__V1__TabletMeta **tablet)
{
    Strata__Tablet__V1__CheckpointRequest request = STRATA__TABLET__V1__CHECKPOINT_REQUEST__INIT;
    struct tab_location location;
    request.table = table;
    request.row = ch_data_of(row);
    request.unflushed = true;
    tab_metadata_forget(admin->master->metadata, table, row);
    BASE_TRY(tab_metadata_locate(admin->master->metadata, table, row, deadline, admin->arena,
                                 &location));
    return tab_master_call(admin->master, location.address,
                           STRATA__TABLET__V1__TABLETSERVER__CHECKPOINT, &request, deadline,
                           admin->arena, (void **)tablet);
}

/* A tablet's sequence number counts its writes, and outlasts their deletion, a split and a move. A
 * tablet that does not answer in time may have had writes. */
static CH_WAITS bool may_have_been_written(struct tab_admin *admin, const table_meta *table)
{
    struct ch_env *env = admin->master->env;
    ch_time deadline = ch_in(env, MIN((admin->deadline - ch_now(env)) / 2, ASKING_MAX));
    struct base_bytes row = BASE_BYTES_EMPTY;
    while (!table->restore && ch_now(env) < deadline) {
        Strata__Tablet__V1__TabletMeta *tablet;
        if (base_status_drop(describe_tablet(admin, table->id, row, deadline, &tablet))) {
            if (ch_sleep_until(env, ch_in(env, ASK_AGAIN)) != CH_TIMEOUT)
                break;
        } else if (tablet->flushed_seq || !tablet->end.len) {
            return tablet->flushed_seq > 0;
        } else {
            row = ch_bytes_of(tablet->end);
        }
    }
    return true;
}

static struct base_status started(void *self, table_meta *table, struct base_arena *arena,
                                  bool *keep)
{
    const Strata__Tablet__V1__StreamMeta *told = self;
    *keep = !table->stream || table->stream->id != told->id || !table->stream->starting;
    if (!*keep) {
        table->stream->starting = false;
        table->stream->since_us = told->since_us;
        table->stream->kept_from_us = told->kept_from_us;
        table->version++;
    }
    return BASE_STATUS_OK;
}

struct base_status tab_start_stream(struct tab_admin *admin, table_meta **table)
{
    Strata__Tablet__V1__StreamMeta *stream = (*table)->stream;
    if (!stream || !stream->starting)
        return BASE_STATUS_OK;
    /* Servers took writes without recording them until they were told, which may have been long. */
    if (may_have_been_written(admin, *table))
        stream->since_us = stream->kept_from_us =
            MAX(stream->kept_from_us, ch_wall_us(admin->master->env));
    else
        BASE_TRY(tab_backdate_stream(admin, *table));
    BASE_TRY(tab_master_change_table(admin->master, ch_bytes_of((*table)->name), started, stream,
                                     admin->deadline, admin->arena, table));
    /* A server whose clock is behind must not give later changes a time before the beginning. */
    return tab_master_tell_servers(admin->master, *table, admin->deadline);
}
