/* The variants of job files (clustermgr/job.h), and those of the files in jobs/. */
#include "clustermgr/job.h"

#include <stdio.h>
#include <string.h>

#include "ok.h"
#include "pb.h"

static struct clu_job_context context_of(unsigned conditions)
{
    return (struct clu_job_context){ conditions, "/d", conditions & CLU_IF_ZONES ? "/z" : "", 5 };
}

static struct clu_job_file shipped(const char *job, struct base_arena *arena)
{
    const char *path = base_arena_printf(arena, "%s/%s.yaml", JOBS_DIR, job);
    char *text = base_arena_alloc(arena, 1 << 14);
    FILE *file = fopen(path, "r");

    cr_assert(file, "%s", path);
    // NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): fread returns at most its count.
    text[fread(text, 1, (1 << 14) - 1, file)] = '\0';
    fclose(file);
    return (struct clu_job_file){ base_bytes_str(text), path };
}

static struct clu_resolved_job resolve(struct clu_job_file file, struct clu_job_context context,
                                       struct base_arena *arena)
{
    struct clu_resolved_job job;

    OK(clu_job_resolve(&file, &context, arena, &job));
    return job;
}

static const char *args_of(const CLU_PB(JobSpec) * spec, struct base_arena *arena)
{
    const char *all = "";

    for (size_t i = 0; i < spec->n_args; i++)
        all = base_arena_printf(arena, "%s%s%s", all, i ? " " : "", clu_str(arena, spec->args[i]));
    return all;
}

Test(variants, apply_in_order_after_the_job_s_own_keys)
{
    /* Arguments add up, other keys are replaced, and only a variant has variables. */
    struct base_arena arena = { 0 };
    struct clu_job_file file = {
        base_bytes_str(
            "name: a\ncommand: b\ntasks: every-machine\nenvironment: { A: a, B: b }\nvariants:\n"
            "- { when: [zones, witness], args: ['${dir}:${zones}'], autostart: false }\n"
            "- { unless: [zones, console], args: [alone], tasks: '${masters}' }\n"
            "- { args: [last], environment: { C: c }, resources: { cpu: 2 } }\n"
            "args: ['${dir}']\nresources: { cpu: 1, memory: 7 }\n"),
        "x.yaml"
    };
    struct clu_resolved_job job = resolve(file, context_of(0), &arena);

    cr_assert_str_eq(args_of(job.spec, &arena), "${dir} alone last");
    cr_assert(job.autostart && job.spec->tasks == 5 && !job.spec->every);
    cr_assert(job.spec->n_environment == 1 && job.spec->resources->cpu_millis == 2000 &&
              job.spec->resources->memory_bytes == 7);
    job = resolve(file, context_of(CLU_IF_ZONES), &arena);
    cr_assert_str_eq(args_of(job.spec, &arena), "${dir} last");
    cr_assert(job.autostart && job.spec->every);
    job = resolve(file, context_of(CLU_IF_ZONES | CLU_IF_WITNESS), &arena);
    cr_assert_str_eq(args_of(job.spec, &arena), "${dir} /d:/z last");
    cr_assert(!job.autostart);
    OK(clu_job_parse(file.yaml, file.name, &arena, &job.spec));
    cr_assert_str_eq(args_of(job.spec, &arena), "${dir}");
    base_arena_free(&arena);
}

Test(variants, mistakes_are_found_where_they_do_not_apply)
{
    /* A mistake shows on a laptop, with its line, and not first in production. */
    static const char *const cases[][2] = {
        { "variants: [{ when: [moon] }]", "x.yaml:3: unknown condition \"moon\"" },
        { "variants: [{ when: zones }]", "x.yaml:3: a list is expected" },
        { "variants: [{ when: [zones], taks: 1 }]", "unknown key \"taks\"" },
        { "variants: [{ when: [zones], tasks: many }]", "not a valid number" },
        { "variants: [{ when: [zones], args: ['${home}'] }]", "the variables are" },
        { "variants: [{ args: ['${dir'] }]", "the variables are" },
        { "variants: [{ name: c }]", "unknown key \"name\"" },
        { "variants: &v [{ variants: *v }]", "unknown key \"variants\"" },
        { "variants: { when: [zones] }", "a list is expected" },
        { "when: [zones]", "unknown key \"when\"" },
        { "variants: [{ tasks: 9999 }]", "at most" },
    };
    struct base_arena arena = { 0 };
    struct clu_job_context context = context_of(0);

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *yaml = base_arena_printf(&arena, "name: a\ncommand: b\n%s\n", cases[i][0]);
        struct clu_resolved_job job;
        struct base_status status = clu_job_resolve(
            &(struct clu_job_file){ base_bytes_str(yaml), "x.yaml" }, &context, &arena, &job);

        cr_assert(status.code == BASE_INVALID_ARGUMENT &&
                      strstr(base_status_text(&status), cases[i][1]),
                  "%s: %s", cases[i][0], base_status_text(&status));
        base_status_free(&status);
    }
    base_arena_free(&arena);
}

Test(variants, an_update_keeps_what_up_chose)
{
    /* The updating command has no flags. On several hosts it may also be far from the cluster. */
    static const char *const jobs[] = { "queryserver", "txserver" };
    struct base_arena arena = { 0 };

    for (size_t i = 0; i < sizeof(jobs) / sizeof(jobs[0]); i++) {
        struct clu_job_file file = shipped(jobs[i], &arena);

        for (unsigned conditions = 0; conditions < 2 * CLU_IF_ALLOW_RESET; conditions++) {
            const CLU_PB(JobSpec) *running = resolve(file, context_of(conditions), &arena).spec;
            struct clu_job_context later = context_of(conditions & ~(unsigned)CLU_IF_CHOICES);

            if (conditions & CLU_IF_MULTI_HOST) {
                later.conditions &= ~(unsigned)CLU_IF_WITNESS;
                later.dir = "/elsewhere";
            }
            OK(clu_job_context_recall(&file, running, &arena, &later));
            cr_assert(ch_proto_equal(&running->base, &resolve(file, later, &arena).spec->base),
                      "%s, %#x", jobs[i], conditions);
        }
    }
    base_arena_free(&arena);
}

Test(variants, a_later_choice_changes_only_its_own_arguments)
{
    /* Earlier choices and an operator's own arguments stay, and a repeated choice adds nothing. */
    struct base_arena arena = { 0 };
    struct clu_job_file file = shipped("queryserver", &arena), other = shipped("txserver", &arena),
                        edited = file;
    struct clu_job_context enforce = context_of(CLU_IF_ENFORCE_INDEXES),
                           reset = context_of(CLU_IF_ALLOW_RESET);
    bool chosen = false;

    edited.yaml =
        base_bytes_str(base_arena_printf(&arena, "%.*sargs: [--own]\n", BASE_FMT(file.yaml)));
    CLU_PB(JobSpec) *running = resolve(edited, context_of(0), &arena).spec;

    OK(clu_job_choices_apply(&file, &enforce, &arena, running, &chosen));
    cr_assert(chosen);
    for (int i = 0; i < 2; i++)
        OK(clu_job_choices_apply(&file, &reset, &arena, running, &chosen));
    cr_assert(chosen);
    cr_assert_str_eq(args_of(running, &arena), "--own --export-dir=/d/exports --allow-reset=true");
    OK(clu_job_choices_apply(&other, &reset, &arena, running, &chosen));
    cr_assert(!chosen);
    base_arena_free(&arena);
}

Test(variants, an_emulator_runs_one_task_of_each_job_that_it_needs)
{
    static const struct {
        const char *name;
        bool for_datastore, for_bigtable;
    } jobs[] = { { "tabletmaster", true, true },
                 { "tabletserver", true, true },
                 { "txserver", true, false },
                 { "queryserver", true, false },
                 { "compactor", false, false } };
    const unsigned emulator = CLU_IF_EMULATOR | CLU_IF_ONE_MACHINE;
    struct base_arena arena = { 0 };

    for (size_t i = 0; i < sizeof(jobs) / sizeof(jobs[0]); i++) {
        struct clu_job_file file = shipped(jobs[i].name, &arena);
        struct clu_resolved_job job = resolve(file, context_of(emulator), &arena);

        cr_assert(job.autostart == jobs[i].for_datastore && job.spec->tasks == 1, "%s", file.name);
        job = resolve(file, context_of(emulator | CLU_IF_BIGTABLE_ONLY), &arena);
        cr_assert_eq(job.autostart, jobs[i].for_bigtable, "%s", file.name);
    }
    base_arena_free(&arena);
}
