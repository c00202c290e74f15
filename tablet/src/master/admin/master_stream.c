/* master_stream.c: a table's change_stream_config (see master_admin.h). */
#include "chassis/clock.h"
#include "chassis/version.h"
#include "master_admin.h"
#include "metadata/schema.h"
#include "metadata/times.h"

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
    BASE_TRY(ch_level_needed(env, 2, "a change stream"));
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

static struct base_status started(void *self, table_meta *table, struct base_arena *arena,
                                  bool *keep)
{
    const Strata__Tablet__V1__StreamMeta *told = self;
    *keep = !table->stream || table->stream->id != told->id;
    if (!*keep) {
        table->stream->starting = false;
        table->version++;
    }
    return BASE_STATUS_OK;
}

struct base_status tab_start_stream(struct tab_admin *admin, table_meta **table)
{
    if (!(*table)->stream || !(*table)->stream->starting)
        return BASE_STATUS_OK;
    return tab_master_change_table(admin->master, ch_bytes_of((*table)->name), started,
                                   (*table)->stream, admin->deadline, admin->arena, table);
}
