/* A job file from anywhere is refused as invalid, or it is a job that can be sent to the
 * clustermaster. The same holds for a machine's lists of ports and disks. */
#include "chassis/proto.h"
#include "clustermgr/host.h"
#include "clustermgr/job.h"
#include "fuzz.h"

static bool is_accepted(struct base_status status)
{
    BASE_ASSERT(status.code == BASE_OK || status.code == BASE_INVALID_ARGUMENT);
    return base_status_drop(status) == BASE_OK;
}

static bool parse_job(struct base_bytes text)
{
    struct base_arena arena = { 0 };
    struct clu_job_context context = { (unsigned)fuzz_below(256), "/cluster", "", 3 };
    struct clu_resolved_job job = { 0 };
    ProtobufCMessage *again;
    bool accepted = is_accepted(
        clu_job_resolve(&(struct clu_job_file){ text, "job.yaml" }, &context, &arena, &job));
    const Strata__Clustermgr__V1__JobSpec *spec = job.spec;
    if (accepted)
        BASE_ASSERT(is_accepted(ch_proto_decode(
            spec->base.descriptor, ch_proto_bytes(&arena, &spec->base), &arena, &again)));
    fuzz_check_arena(&arena, text.len);
    base_arena_free(&arena);
    return accepted;
}

static bool parse_lists(struct base_bytes bytes)
{
    struct base_arena arena = { 0 };
    const char *text = base_bytes_cstr(&arena, bytes), **disks;
    uint32_t first, last;
    bool ports = is_accepted(clu_ports_parse(text, &first, &last));
    BASE_ASSERT(!ports || (first <= last && last <= UINT16_MAX));
    bool accepted = is_accepted(clu_disks_parse(text, &arena, &disks)) || ports;
    fuzz_check_arena(&arena, bytes.len);
    base_arena_free(&arena);
    return accepted;
}

static bool one_round(void)
{
    static const char *const jobs[] = {
        "name: web\nowner: me\ncommand: /bin/web\nargs: [--port, &a \"1\", *a]\ntasks: 3\n"
        "resources: { cpu: 300m, memory: 256MiB, memory_limit: 1GiB, disk: 0 }\nband: batch\n",
        "{ name: a, command: b, autoscale: { min: 1, max: 9, cpu: 1, period: 60s }, after: [c] }",
        "name: a\ncommand: b\ntasks: every-disk\npinned: true\nenvironment:\n  A: b\n"
        "constraints:\n- { attribute: rack, value: r1, not: true, soft: false }\n"
        "health: { interval: 1s, timeout: 500ms }\nrestart: { policy: never, backoff_min: 1s }\n",
        "name: a\ncommand: b\nargs: [c]\nvariants:\n- &v { when: [zones], args: "
        "[\"${dir}/${zones}\"] }\n"
        "- *v\n- unless: [witness]\n  tasks: ${masters}\n  autoscale: none\n  autostart: false\n",
        NULL
    };
    static const char *const lists[] = { "7342-7399", "/mnt/a,/mnt/b", NULL };
    static const char *const pieces[] = { "[",       "{",   "]",        "&a# ",       "*a, ",
                                          "- ",      "? ",  "---\n",    "!t ",        "|\n",
                                          "x#, ",    "nan", "1e30",     "-1",         "A#: b\n  ",
                                          "\"\\0\"", "\t",  "\xff\xfe", "tasks: #\n", "/d#,",
                                          NULL };
    return fuzz_below(8) ? fuzz_try_text(jobs, pieces, parse_job)
                         : fuzz_try_text(lists, pieces, parse_lists);
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
