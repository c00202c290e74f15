/* unfinished.c: gives up an unfinished restore or clone. */
#include "part.h"
#include "queryapi/fill.h"
#include "work.h"

/* *found: an attempt has seen the mark, so the next one succeeds if the mark is gone. */
static CH_WAITS struct base_status table_abandon(struct tab_marking m, struct base_bytes name,
                                                 bool *found)
{
    struct tab_mark mark;
    BASE_TRY(tab_mark_read(m, name, &mark));
    if (!mark.version && !*found)
        return base_status_make(BASE_NOT_FOUND, "no restore or clone into %.*s is unfinished",
                                BASE_FMT(name));
    *found = true;
    return mark.version ? tab_mark_write(m, name, NULL, mark.version) : BASE_STATUS_OK;
}

struct base_status bak_abandon(struct ch_env *env, const struct bak_cell *cell,
                               const struct bak_options *options)
{
    struct base_bytes name = base_bytes_str(options->table ? options->table : options->database);
    struct bak__work work;
    BASE_TRY(bak_part_check(name, options->table != NULL));
    bak__work_init(&work, env, cell, options, "repair");
    if (!options->table)
        return qry_run_end(&work.run,
                           qry_fill_abandon(&work.run, bak_database(&work.run.arena, name)));
    struct base_status status;
    bool found = false;
    do
        status = table_abandon(bak__marking(env, cell, &work.run.arena), name, &found);
    while (found && qry_run_retries(&work.run, &status, true));
    return qry_run_end(&work.run, status);
}
