/* cell_jobs.c: the jobs of the cell: the repository's own job files, with limits that each seed
 * chooses. */
#include "cell.h"
#include "chassis/leader.h"
#include "chassis/naming.h"
#include "clustermgr/job.h"
#include "strata/clustermgr/v1/cell.strata.h"

#define CELL_METHOD(name) \
    (&strata__clustermgr__v1__cell__service.methods[STRATA__CLUSTERMGR__V1__CELL__##name])

enum { CALL_S = 5, RETRY_MS = 100, ARGS_MAX = 16 };

/* Small limits, so that what takes hours happens in seconds; of "a|b" each seed takes one. */
static const struct {
    const char *job;
    uint32_t tasks;
    const char *args[ARGS_MAX];
    bool knows_zones;
} changes[] = {
    { "blockmaster",
      3,
      { "--block-bytes=64KiB|256KiB", "--dead-after=2s|10s", "--trash-keep=1s",
        "--repair-every=500ms", "--snapshot-bytes=8KiB|64KiB" } },
    { "blockserver",
      3,
      { "--journal-segment-bytes=2MiB", "--journal-segments=3|4", "--unwritten-bytes=1MiB|64MiB",
        "--space-reserve-bytes=64KiB", "--space-reserve-percent=15|50",
        "--scrub-bytes-per-second=256KiB", "--direct-append-bytes=2KiB|256KiB" } },
    { "tabletmaster",
      1,
      { "--balance-interval=1s|2s", "--balance-bytes=16KiB|1GiB", "--merge-after=2s|600s",
        "--sweep-interval=1s|3600s" } },
    { "compactor", 1, { NULL } },
    { "tabletserver",
      3,
      { "--memtable-bytes=8KiB|32KiB|16MiB", "--memory-bytes-max=512KiB|4MiB|256MiB",
        "--log-segment-bytes=32KiB|256KiB|64MiB", "--log-segments-max=3|8",
        "--block-cache-bytes=64KiB|8MiB", "--tablet-split-bytes=32KiB|128KiB|256MiB",
        "--compactor-bytes=1|2MiB", "--index-cache-bytes=1KiB|8MiB",
        "--metadata-split-bytes=512|2KiB|32MiB", "--busy-requests-per-second=0|50|200" } },
    { "txserver",
      3,
      { "--log-bytes=16KiB|256KiB|32MiB", "--cache-bytes=3KiB|64KiB|auto", "--retention=30s|3600s",
        "--sweep-every=3s|600s", "--behind-bytes=64KiB|256MiB", "--conflict-bytes=32KiB|128MiB",
        "--count-rows=1|2|5" },
      true },
    { "queryserver", CELL_QUERYSERVERS, { NULL }, true },
};
enum { JOBS = sizeof(changes) / sizeof(changes[0]) };

static struct base_bytes file_read(const char *path)
{
    FILE *file = fopen(path, "r");
    char *text = base_arena_alloc(&cell.arena, 1 << 16);

    MUST(file, "%s: not there", path);
    size_t len = fread(text, 1, 1 << 16, file);
    fclose(file);
    return base_bytes(text, len);
}

/* What a world with history files takes instead of `arg`, whose key has that length. */
static const char *for_history(const char *arg, size_t key)
{
    const char *const limits[] = {
        "--memtable-bytes=8KiB|16KiB", "--sweep-every=1s|3s", "--cache-bytes=3KiB|64KiB",
        base_arena_printf(&cell.arena, "--retention=%" PRId64 "s", cell.options.history_s)
    };

    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
        if (strncmp(limits[i], arg, key) == 0)
            return limits[i];
    return arg;
}

/* "--key=a|b|c" with one of the values, or as the options say. */
static const char *choose(const char *arg, uint64_t random)
{
    const char *at = strchr(arg, '=') + 1;
    int key = (int)(at - arg);
    for (const char *const *limit = cell.options.limits; limit && *limit; limit++)
        if (strncmp(*limit, arg, (size_t)key) == 0)
            return *limit;
    if (cell.options.history_s)
        at = for_history(arg, (size_t)key) + key;
    size_t count = 1;

    for (const char *c = at; *c; c++)
        count += *c == '|';
    for (random %= count; random > 0; random--)
        at = strchr(at, '|') + 1;
    return base_arena_printf(&cell.arena, "%.*s%.*s", key, arg, (int)strcspn(at, "|"), at);
}

static uint32_t tasks_of(size_t job)
{
    if (cell.options.zones)
        return 1;
    if (cell.options.endpoints && strcmp(changes[job].job, "queryserver") == 0)
        return CELL_MACHINES;
    return changes[job].tasks == CELL_MACHINES ? (uint32_t)cell.options.machines
                                               : changes[job].tasks;
}

/* The repository's job file, with the changes above. No front door: a simulated machine has one
 * address; clients find the queryservers by name. */
static Strata__Clustermgr__V1__JobSpec *job_load(size_t i)
{
    Strata__Clustermgr__V1__JobSpec *spec;
    const char *path = base_arena_printf(&cell.arena, "%s/%s.yaml", CELL_JOBS_DIR, changes[i].job);
    struct base_status status = clu_job_parse(file_read(path), path, &cell.arena, &spec);

    MUST(!base_failed(status), "%s", base_status_text(&status));
    spec->tasks = tasks_of(i);
    if (cell.options.large && spec->front.len > 0) {
        spec->distinct_machines = true;
    } else if (cell.options.endpoints && spec->front.len > 0) {
        spec->autoscale = NULL;
        spec->distinct_machines = true;
    } else {
        spec->autoscale = NULL;
        spec->front = ch_data_of(BASE_BYTES_EMPTY);
    }
    spec->args = BASE_NEW_ARRAY(&cell.arena, ProtobufCBinaryData, ARGS_MAX);
    for (spec->n_args = 0; changes[i].args[spec->n_args]; spec->n_args++)
        spec->args[spec->n_args] =
            ch_data_str(choose(changes[i].args[spec->n_args], cell_below(UINT64_C(1) << 32)));
    if (getenv("STRATA_CELL_FAULTS"))
        for (size_t k = 0; k < spec->n_args; k++)
            fprintf(stderr, "%s %.*s\n", changes[i].job, BASE_FMT(ch_bytes_of(spec->args[k])));
    spec->args[spec->n_args++] = ch_data_str(cell_log_flag());
    if (cell.options.spread && strcmp(changes[i].job, "txserver") == 0) {
        spec->args[spec->n_args++] = ch_data_str(choose("--spread-commits=0|6|60", cell_below(3)));
        spec->args[spec->n_args++] = ch_data_str("--spread-every=2s");
    }
    /* Where versions expire, the margin must outlast a client's call. */
    if (cell.options.history_s && strcmp(changes[i].job, "txserver") == 0)
        spec->args[spec->n_args++] =
            ch_data_str(cell.options.history_s < 3600 ? "--sweep-behind=6s" : "--sweep-behind=1s");
    if (cell.options.aging && strcmp(changes[i].job, "queryserver") == 0)
        spec->args[spec->n_args++] = ch_data_str("--ttl-every=2s");
    if (cell.options.loads & LOAD_DATABASES && strcmp(changes[i].job, "queryserver") == 0)
        spec->args[spec->n_args++] = ch_data_str("--collect-every=2s");
    if (cell.options.no_statistics && strcmp(changes[i].job, "queryserver") == 0)
        spec->args[spec->n_args++] = ch_data_str("--statistics-every=0s");
    if (cell.options.zones && changes[i].knows_zones)
        spec->args[spec->n_args++] = ch_data_str("--zones=/zones");
    if ((cell.options.zones || cell.options.machines == 1) && spec->group)
        spec->args[spec->n_args++] = ch_data_str("--one-machine");
    return spec;
}

size_t cell_tasks_wanted(void)
{
    size_t wanted = cell.options.large ? CELL_MACHINES - CELL_QUERYSERVERS + 2 * CELL_FURTHER : 0;

    for (size_t i = 0; i < JOBS; i++)
        wanted += tasks_of(i);
    return wanted;
}

static CH_WAITS void job_submit(struct ch_leader *leader, size_t i)
{
    Strata__Clustermgr__V1__SubmitJobRequest request;
    void *reply;
    struct base_status status;

    strata__clustermgr__v1__submit_job_request__init(&request);
    request.spec = job_load(i);
    for (int tries = 0; tries < 20; tries++) {
        struct ch_leader_options options = { .deadline = ch_in(cell_env(), CALL_S * CH_S) };
        status = ch_leader_call(leader, CELL_METHOD(SUBMIT_JOB), &request, &options, &cell.arena,
                                &reply);
        if (!base_failed(status))
            return;
        base_status_free(&status);
        cell_rest(RETRY_MS * CH_MS, 2 * RETRY_MS * CH_MS);
    }
    cell_fail(__FILE__, __LINE__, "job %s is not taken", changes[i].job);
}

void cell_jobs_submit(struct ch_leader *leader)
{
    for (size_t i = 0; i < JOBS; i++)
        job_submit(leader, i);
}
