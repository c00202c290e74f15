/* resources.c: see resources.h. Quotas and prices are here; other kinds have their own files. */
#include "resources.h"

#include "chassis/naming.h"

enum { NAME_SHOWN = 300 };

void bak__resource_add(struct bak__resources *r, Strata__Backup__V1__Resource__Kind kind,
                       struct base_bytes name, struct base_bytes value)
{
    bak__resource *resource = CH_MESSAGE(r->arena, bak__resource, strata__backup__v1__resource);
    resource->kind = kind;
    resource->name = ch_data_of(name);
    resource->value = ch_data_of(value);
    BASE_GROW(r->arena, r->manifest->resources, r->manifest->n_resources);
    r->manifest->resources[r->manifest->n_resources++] = resource;
}

/* ---- quotas and prices ---- */

/* Other settings hold keys, or say who may do what. No backup reads or writes them. */
static const char *const settings[] = { "prices", "quotas" };

static const char *settings_path(struct bak__resources *r, struct base_bytes name)
{
    return base_arena_printf(r->arena, "/%s/settings/%.*s", r->cell->name, BASE_FMT(name));
}

static bool is_at_or_below(struct base_bytes name, struct base_bytes parent)
{
    return base_bytes_starts_with(name, parent) &&
           (name.len == parent.len || name.data[parent.len] == '/');
}

static CH_WAITS struct base_status settings_read(struct bak__resources *r)
{
    size_t skip = strlen(settings_path(r, BASE_BYTES_EMPTY));
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        struct ch_name_entry *entries;
        size_t count;
        BASE_TRY(ch_name_list(r->cell->naming, settings_path(r, base_bytes_str(settings[i])),
                              ch_in(r->env, BAK__RESOURCE_S * CH_S), r->arena, &entries, &count));
        for (size_t k = 0; k < count; k++)
            bak__resource_add(r, BAK__KIND(SETTING), base_bytes_str(entries[k].path + skip),
                              entries[k].value);
    }
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status setting_write(struct bak__resources *r,
                                                 const bak__resource *setting)
{
    struct base_bytes name = ch_bytes_of(setting->name), value = ch_bytes_of(setting->value);
    const char *path = settings_path(r, name);
    ch_time deadline = ch_in(r->env, BAK__RESOURCE_S * CH_S);
    struct ch_name_entry present;
    bool known = false;
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++)
        known |= is_at_or_below(name, base_bytes_str(settings[i]));
    if (!known)
        return base_status_make(BASE_INVALID_ARGUMENT, "a backup holds no such setting");
    struct base_status status = ch_name_get(r->cell->naming, path, deadline, r->arena, &present);
    if (status.code == BASE_NOT_FOUND) {
        base_status_free(&status);
        return ch_name_set(r->cell->naming, path, value, 0, false, deadline, NULL);
    }
    BASE_TRY(status);
    return base_bytes_eq(present.value, value)
               ? BASE_STATUS_OK
               : base_status_make(BASE_ALREADY_EXISTS, "it differs");
}

/* ---- making a backup ---- */

struct base_status bak__resources_read(struct ch_env *env, const struct bak_cell *cell, bool whole,
                                       struct bak__contents *contents, bak_manifest *manifest)
{
    static const struct {
        const char *what;
        struct base_status (*read)(struct bak__resources *r) CH_WAITS_SLOT;
        bool of_cluster;
    } groups[] = {
        { "Bigtable's instances", bak__instances_read, true },
        { "Bigtable's logical views", bak__logical_views_read, true },
        { "the views, policies and locality groups of tables", bak__table_resources_read, false },
        { "quotas and prices", settings_read, true },
        { "usage records", bak__usage_read, true },
        { "the records of deleted projects", bak__deleted_projects_read, true },
    };
    struct bak__resources r = { env, cell, contents->arena, manifest };
    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
        if (groups[i].of_cluster && !whole)
            continue;
        struct base_status status = groups[i].read(&r);
        if (base_failed(status) && !ch_cancelled()) { /* the rows are worth keeping */
            struct base_status noted =
                bak__leave_out(contents, base_bytes_str(groups[i].what), &status);
            base_status_free(&status);
            status = noted;
        }
        BASE_TRY(base_status_wrap(status, "read %s", groups[i].what));
    }
    return BASE_STATUS_OK;
}

/* ---- restoring ---- */

struct restoring {
    struct bak__resources resources;
    const struct bak_restore *restore;
    bak_part *const *parts;
    size_t part_count;
    struct bak__restored *restored;
    bool last_pass;
};

static void note(const struct restoring *w, const char *text)
{
    if (w->restore->options.note)
        w->restore->options.note(w->restore->options.self, text);
}

static bool is_of_table(struct base_bytes name)
{
    size_t slashes = 0, at = 0;
    while (at < name.len && slashes < 4) /* of "projects/P/instances/I/" */
        slashes += name.data[at++] == '/';
    return slashes == 4 && base_bytes_starts_with(base_bytes(name.data + at, name.len - at),
                                                  BASE_BYTES_LIT("tables/"));
}

/* The resource's name in the cluster. Empty: this restore does not want it. */
static struct base_bytes name_wanted(const struct restoring *w, const bak__resource *resource)
{
    const char *table = w->restore->options.table, *as = w->restore->as;
    struct base_bytes name = ch_bytes_of(resource->name);
    if (resource->kind == BAK__KIND(USAGE) || resource->kind == BAK__KIND(DELETED_PROJECT) ||
        (table && !is_at_or_below(name, base_bytes_str(table))))
        return BASE_BYTES_EMPTY;
    if (table && as)
        name = base_bytes_str(base_arena_printf(w->resources.arena, "%s%.*s", as,
                                                (int)(name.len - strlen(table)),
                                                (const char *)name.data + strlen(table)));
    for (size_t i = 0; i < w->part_count; i++)
        if (is_at_or_below(name, ch_bytes_of(w->parts[i]->name)))
            return name;
    return is_of_table(name) ? BASE_BYTES_EMPTY : name; /* other tables are not ours to change */
}

static bool changes_table_id(const struct bak_restore *restore)
{
    const char *id = restore->options.table ? strrchr(restore->options.table, '/') : NULL;
    return restore->as && id && strcmp(id, strrchr(restore->as, '/')) != 0;
}

/* Trying again would not help, and one resource must not keep the data from being restored. */
static bool is_refusal(const struct base_status *status)
{
    return status->code == BASE_INVALID_ARGUMENT || status->code == BASE_NOT_FOUND ||
           status->code == BASE_FAILED_PRECONDITION || status->code == BASE_RESOURCE_EXHAUSTED ||
           status->code == BASE_UNIMPLEMENTED || status->code == BASE_PERMISSION_DENIED;
}

/* *later: it needs something that is missing, and that a later resource may be. */
static CH_WAITS struct base_status write_one(struct restoring *w, bak__resource resource,
                                             const bak__resource *next, bool *later)
{
    struct base_arena *arena = w->resources.arena;
    struct base_bytes name = name_wanted(w, &resource);
    struct base_bytes view = bak__materialized_name(&w->resources, name);
    *later = view.len && !w->restored->has_rows;
    if (!name.len || *later)
        return BASE_STATUS_OK;
    if (view.len)
        name = view;
    const char *shown =
        base_arena_printf(arena, "%s%s", resource.kind == BAK__KIND(POLICY) ? "the policy of " : "",
                          base_bytes_show(arena, name, NAME_SHOWN));
    if (view.len && changes_table_id(w->restore)) {
        if (resource.kind != BAK__KIND(POLICY))
            note(w, base_arena_printf(
                        arena, "warning: %s was not restored: its query names the table's old ID",
                        shown));
        return BASE_STATUS_OK;
    }
    resource.name = ch_data_of(name);
    struct base_status status = resource.kind == BAK__KIND(SETTING)
                                    ? setting_write(&w->resources, &resource)
                                    : bak__bigtable_resource_write(&w->resources, &resource, next);
    w->restored->count += !base_failed(status);
    if (status.code == BASE_NOT_FOUND && !w->last_pass)
        *later = true;
    else if (status.code == BASE_ALREADY_EXISTS)
        note(w, base_arena_printf(arena, "warning: %s differs from the backup, and stays as it is",
                                  shown));
    else if (is_refusal(&status))
        note(w, base_arena_printf(arena, "warning: %s was not restored: %s", shown,
                                  base_status_text(&status)));
    else
        return base_status_wrap(status, "%s", shown);
    base_status_free(&status);
    return BASE_STATUS_OK;
}

/* A logical view may read one that comes after it. So passes go on while they restore anything. */
static CH_WAITS struct base_status write_all(struct restoring *w, const bak_manifest *manifest)
{
    size_t all = manifest->n_resources;
    bool *done = w->restored->done;
    for (bool again = true; again;) {
        size_t before = w->restored->count;
        again = false;
        for (size_t i = 0; i < all; i++) {
            bool later = false;
            if (!done[i])
                BASE_TRY(write_one(w, *manifest->resources[i],
                                   i + 1 < all ? manifest->resources[i + 1] : NULL, &later));
            done[i] = !later;
            again |= later;
            base_arena_reset(w->resources.arena);
        }
        w->last_pass = w->restored->count == before;
        if (w->last_pass && !w->restored->has_rows)
            break;
    }
    return BASE_STATUS_OK;
}

struct base_status bak__resources_write(struct ch_env *env, const struct bak_cell *cell,
                                        const struct bak_restore *restore,
                                        const bak_manifest *manifest, bak_part *const *parts,
                                        size_t count, struct bak__restored *restored)
{
    struct base_arena arena = { 0 };
    struct restoring w = { { env, cell, &arena }, restore, parts, count, restored };
    if (restore->options.database)
        return BASE_STATUS_OK;
    struct base_status status = write_all(&w, manifest);
    if (!base_failed(status) && !restored->has_rows && !restore->options.table)
        status = base_status_wrap(bak__usage_write(&w.resources, manifest, &restored->usage),
                                  "usage records");
    if (!base_failed(status) && !restored->has_rows && !restore->options.table)
        status = base_status_wrap(bak__deleted_projects_write(&w.resources, manifest),
                                  "the records of deleted projects");
    if (!base_failed(status) && restored->has_rows && restored->count + restored->usage > 0)
        note(&w,
             base_arena_printf(&arena,
                               "restored Bigtable resources, quotas and price lists: %zu; usage "
                               "records: %zu",
                               restored->count, restored->usage));
    base_arena_free(&arena);
    return status;
}
