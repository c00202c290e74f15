/* job_variants.c: the conditions and variables of variants (job.h), and what a running job shows of
 * them. A JobSpec does not record the context that it was resolved in. So the functions here
 * resolve the file with and without a condition, and compare the arguments. */
#include <inttypes.h>
#include <string.h>

#include "job_int.h"

unsigned clu__job_condition(const char *name)
{
    static const struct {
        const char *name;
        enum clu_condition condition;
    } all[] = {
        { "multi-host", CLU_IF_MULTI_HOST },
        { "one-machine", CLU_IF_ONE_MACHINE },
        { "zones", CLU_IF_ZONES },
        { "witness", CLU_IF_WITNESS },
        { "console", CLU_IF_CONSOLE },
        { "upgrading", CLU_IF_UPGRADING },
        { "enforce-indexes", CLU_IF_ENFORCE_INDEXES },
        { "allow-reset", CLU_IF_ALLOW_RESET },
        { "emulator", CLU_IF_EMULATOR },
        { "bigtable-only", CLU_IF_BIGTABLE_ONLY },
        { "public-console", CLU_IF_PUBLIC_CONSOLE },
        { "large-local", CLU_IF_LARGE_LOCAL },
    };

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        if (strcmp(all[i].name, name) == 0)
            return all[i].condition;
    return 0;
}

/* NULL: there is no such variable. */
static const char *variable(const struct clu_job_context *context, struct base_bytes name,
                            struct base_arena *arena)
{
    if (base_bytes_eq_str(name, "masters"))
        return base_arena_printf(arena, "%" PRIu32, context->masters);
    if (base_bytes_eq_str(name, "dir"))
        return context->dir;
    return base_bytes_eq_str(name, "zones") ? context->zones : NULL;
}

bool clu__job_expand(const struct clu_job_context *context, const char **text,
                     struct base_arena *arena)
{
    struct base_buf out = { 0 };
    const char *rest = *text, *open;

    while ((open = strstr(rest, "${"))) {
        const char *close = strchr(open, '}');
        const char *value =
            close ? variable(context, base_bytes(open + 2, (size_t)(close - open - 2)), arena)
                  : NULL;

        if (!value)
            break;
        base_buf_printf(&out, "%.*s%s", (int)(open - rest), rest, value);
        rest = close + 1;
    }
    if (!open && rest != *text) {
        base_buf_printf(&out, "%s", rest);
        *text = base_bytes_cstr(arena, base_buf_bytes(&out));
    }
    base_buf_free(&out);
    return !open;
}

void clu__job_args_add(CLU_PB(JobSpec) * spec, const ProtobufCBinaryData *args, size_t count,
                       struct base_arena *arena)
{
    ProtobufCBinaryData *all = BASE_NEW_ARRAY(arena, ProtobufCBinaryData, spec->n_args + count + 1);

    for (size_t i = 0; i < spec->n_args + count; i++)
        all[i] = i < spec->n_args ? spec->args[i] : args[i - spec->n_args];
    spec->args = all;
    spec->n_args += count;
}

bool clu_job_has_arg(const CLU_PB(JobSpec) * spec, struct base_bytes arg)
{
    for (size_t i = 0; i < spec->n_args; i++)
        if (base_bytes_eq(ch_bytes_of(spec->args[i]), arg))
            return true;
    return false;
}

/* ---- a running job ---- */

/* How many arguments of `a` are also in `b`. */
static size_t args_shared(const CLU_PB(JobSpec) * a, const CLU_PB(JobSpec) * b)
{
    size_t count = 0;

    for (size_t i = 0; i < a->n_args; i++)
        count += clu_job_has_arg(b, ch_bytes_of(a->args[i]));
    return count;
}

struct pair {
    struct clu_resolved_job with, without;
};

static struct base_status pair_resolve(const struct clu_job_file *file,
                                       struct clu_job_context context, unsigned conditions,
                                       struct base_arena *arena, struct pair *pair)
{
    context.conditions |= conditions;
    BASE_TRY(clu_job_resolve(file, &context, arena, &pair->with));
    context.conditions &= ~conditions;
    return clu_job_resolve(file, &context, arena, &pair->without);
}

/* Whether the condition keeps more of the running job's arguments, or as many and adds fewer. */
static bool fits_better(const struct pair *pair, const CLU_PB(JobSpec) * running)
{
    size_t with = args_shared(running, pair->with.spec),
           without = args_shared(running, pair->without.spec);

    return with != without ? with > without : pair->with.spec->n_args < pair->without.spec->n_args;
}

/* Resolves the file with a mark for ${dir}, and looks for what a running argument has in its
 * place. */
static struct base_status dir_recall(const struct clu_job_file *file,
                                     const CLU_PB(JobSpec) * running, struct base_arena *arena,
                                     struct clu_job_context *context)
{
    struct clu_job_context marked = *context;
    struct clu_resolved_job job;

    marked.dir = "\1";
    BASE_TRY(clu_job_resolve(file, &marked, arena, &job));
    for (size_t i = 0; i < job.spec->n_args; i++) {
        char *after = base_bytes_cstr(arena, ch_bytes_of(job.spec->args[i]));
        const char *before = strsep(&after, marked.dir);

        for (size_t k = 0; after && *before && k < running->n_args; k++) {
            const char *arg = clu_str(arena, running->args[k]);
            int len = (int)strlen(arg) - (int)strlen(before) - (int)strlen(after);

            if (len > 0 && strncmp(arg, before, strlen(before)) == 0 &&
                strcmp(arg + strlen(before) + len, after) == 0)
                context->dir = base_arena_printf(arena, "%.*s", len, arg + strlen(before));
        }
    }
    return BASE_STATUS_OK;
}

struct base_status clu_job_context_recall(const struct clu_job_file *file,
                                          const CLU_PB(JobSpec) * running, struct base_arena *arena,
                                          struct clu_job_context *context)
{
    bool multi_host = context->conditions & CLU_IF_MULTI_HOST;
    unsigned unknown = CLU_IF_CHOICES | (multi_host ? CLU_IF_WITNESS : 0);

    if (multi_host)
        BASE_TRY(dir_recall(file, running, arena, context));
    for (unsigned condition = 1; condition <= unknown; condition <<= 1) {
        struct pair pair;

        if (!(condition & unknown))
            continue;
        BASE_TRY(pair_resolve(file, *context, condition, arena, &pair));
        if (fits_better(&pair, running))
            context->conditions |= condition;
    }
    return BASE_STATUS_OK;
}

struct base_status clu_job_choices_apply(const struct clu_job_file *file,
                                         const struct clu_job_context *context,
                                         struct base_arena *arena, CLU_PB(JobSpec) * running,
                                         bool *chosen)
{
    struct pair pair;
    size_t kept = 0;

    BASE_TRY(pair_resolve(file, *context, context->conditions & CLU_IF_CHOICES, arena, &pair));
    const CLU_PB(JobSpec) *with = pair.with.spec, *without = pair.without.spec;

    *chosen =
        args_shared(with, without) < with->n_args || args_shared(without, with) < without->n_args;
    for (size_t i = 0; i < running->n_args; i++) {
        struct base_bytes arg = ch_bytes_of(running->args[i]);

        if (clu_job_has_arg(with, arg) || !clu_job_has_arg(without, arg))
            running->args[kept++] = running->args[i];
    }
    running->n_args = kept;
    for (size_t i = 0; i < with->n_args; i++) {
        struct base_bytes arg = ch_bytes_of(with->args[i]);

        if (!clu_job_has_arg(without, arg) && !clu_job_has_arg(running, arg))
            clu__job_args_add(running, &with->args[i], 1, arena);
    }
    return BASE_STATUS_OK;
}
