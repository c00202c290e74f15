/* deleted_projects.c: the records of deleted projects in a backup (see resources.h). A restored
 * cluster may have the exports of the old one. Without these records, it would give those of a
 * deleted project to the next owner of the name (queryapi/project.h). */
#include "base/codec.h"
#include "queryapi/project.h"
#include "resources.h"

enum { LIST_S = 10 }; /* A shard that is down delays the backup by so much. */

static struct qry_cluster cluster_of(const struct bak__resources *r)
{
    return (struct qry_cluster){ .env = r->env, .txn = r->cell->txn };
}

struct base_status bak__deleted_projects_read(struct bak__resources *r)
{
    struct qry_deleted_project *projects;
    size_t count;
    BASE_TRY(qry_deleted_projects_list(cluster_of(r), ch_in(r->env, LIST_S * CH_S), r->arena,
                                       &projects, &count));
    for (size_t i = 0; i < count; i++) {
        struct base_buf value = { 0 };
        base_buf_put_be64(&value, projects[i].deleted_at);
        bak__resource_add(r, BAK__KIND(DELETED_PROJECT), projects[i].name,
                          base_buf_keep(r->arena, &value));
    }
    return BASE_STATUS_OK;
}

struct base_status bak__deleted_projects_write(struct bak__resources *r,
                                               const bak_manifest *manifest)
{
    for (size_t i = 0; i < manifest->n_resources; i++) {
        const bak__resource *resource = manifest->resources[i];
        if (resource->kind != BAK__KIND(DELETED_PROJECT))
            continue;
        struct qry_project project = { .cluster = cluster_of(r),
                                       .name = ch_bytes_of(resource->name),
                                       .deadline = ch_in(r->env, BAK__RESOURCE_S * CH_S),
                                       .arena = r->arena };
        struct base_bytes value = ch_bytes_of(resource->value);
        uint64_t deleted_at;
        if (!base_take_be64(&value, &deleted_at))
            return base_status_make(BASE_DATA_LOSS, "one of them is damaged");
        BASE_TRY(qry_project_record_deletion(project, deleted_at));
    }
    return BASE_STATUS_OK;
}
