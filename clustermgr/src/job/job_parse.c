/* job_parse.c: reads job files. libyaml parses the YAML. Keys, types and units are checked here, so
 * that an error names the file and line; job_check.c checks the job as a whole. README.md lists the
 * keys. */
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "base/units.h"
#include "job_int.h"

enum {
    JOB_FILE_MAX = 256 << 10,
    VALUES_BYTES_MAX = 4 * JOB_FILE_MAX, /* an alias repeats a value of any length in two bytes */
    NESTING_MAX = 16,
    VARIANTS_MAX = 32,
};

struct parse {
    yaml_document_t *document;
    const char *file;
    struct base_arena *arena;
    CLU_PB(JobSpec) * spec;
    protobuf_c_boolean autostart;
    size_t values_bytes;
    const yaml_node_t *variants;             /* NULL: the file has no such key */
    const struct clu_job_context *variables; /* NULL outside of a variant */
    unsigned when, unless;                   /* of the variant that is being read */
};
typedef struct base_status key_fn(struct parse *parse, const yaml_node_t *node);
struct key {
    const char *name;
    key_fn *fn;
};

static struct base_status bad(const struct parse *parse, const yaml_node_t *node, const char *what)
{
    return base_status_make(BASE_INVALID_ARGUMENT, "%s:%zu: %s", parse->file,
                            node->start_mark.line + 1, what);
}

static const yaml_node_t *node_at(const struct parse *parse, int index)
{
    return yaml_document_get_node(parse->document, index);
}

/* ---- values ---- */

static struct base_status text_of(struct parse *parse, const yaml_node_t *node, const char **text)
{
    if (node->type != YAML_SCALAR_NODE)
        return bad(parse, node, "a single value is expected");
    if (memchr(node->data.scalar.value, 0, node->data.scalar.length))
        return bad(parse, node, "a value must not have a NUL byte");
    parse->values_bytes += node->data.scalar.length + 1;
    if (parse->values_bytes > VALUES_BYTES_MAX)
        return bad(parse, node, "aliases repeat this value too often");
    *text = base_arena_strdup(parse->arena, (const char *)node->data.scalar.value);
    if (parse->variables && !clu__job_expand(parse->variables, text, parse->arena))
        return bad(parse, node, "the variables are ${dir}, ${zones} and ${masters}");
    return BASE_STATUS_OK;
}

/* Reads a number in the unit of its field. */
typedef bool units_fn(const char *text, uint64_t *number);

static bool plain(const char *text, uint64_t *number)
{
    static const struct base_unit units[] = { { "", 1 }, { NULL, 0 } };

    return base_quantity_parse(text, units, (int64_t *)number);
}

static bool cpus(const char *text, uint64_t *millis)
{
    static const struct base_unit units[] = { { "", 1000 }, { "m", 1 }, { NULL, 0 } };

    return base_quantity_parse(text, units, (int64_t *)millis);
}

static bool times(const char *text, uint64_t *ms)
{
    int64_t ns = 0;
    bool good = base_duration_parse(text, &ns);

    *ms = ((uint64_t)ns + 500000) / 1000000;
    return good;
}

static struct base_status number_of(struct parse *parse, const yaml_node_t *node, units_fn *units,
                                    uint64_t *number)
{
    static const uint64_t most = 1000000000000000000; /* so that sums do not overflow */
    const char *text = NULL;

    BASE_TRY(text_of(parse, node, &text));
    if (units(text, number) && *number <= most)
        return BASE_STATUS_OK;
    return bad(
        parse, node,
        base_arena_printf(parse->arena, "\"%s\" is not a valid number or unit for this key", text));
}

static struct base_status u32_of(struct parse *parse, const yaml_node_t *node, units_fn *units,
                                 uint32_t *out)
{
    uint64_t number = 0;
    struct base_status status = number_of(parse, node, units, &number);

    if (!base_failed(status) && number > UINT32_MAX)
        status = bad(parse, node, "too large");
    *out = (uint32_t)number;
    return status;
}

/* *out: the value is `yes`, not `no`. */
static struct base_status either_of(struct parse *parse, const yaml_node_t *node, const char *yes,
                                    const char *no, const char *expected, protobuf_c_boolean *out)
{
    const char *text = NULL;

    BASE_TRY(text_of(parse, node, &text));
    *out = strcasecmp(text, yes) == 0; /* YAML also has True and FALSE */
    return *out || strcasecmp(text, no) == 0 ? BASE_STATUS_OK : bad(parse, node, expected);
}

static struct base_status bool_of(struct parse *parse, const yaml_node_t *node,
                                  protobuf_c_boolean *out)
{
    return either_of(parse, node, "true", "false", "true or false is expected", out);
}

static struct base_status string_of(struct parse *parse, const yaml_node_t *node,
                                    ProtobufCBinaryData *out)
{
    const char *text = NULL;
    struct base_status status = text_of(parse, node, &text);

    if (!base_failed(status))
        *out = ch_data_str(text);
    return status;
}

static struct base_status strings_of(struct parse *parse, const yaml_node_t *node,
                                     ProtobufCBinaryData **out, size_t *count)
{
    size_t n;
    struct base_status status = BASE_STATUS_OK;

    if (node->type != YAML_SEQUENCE_NODE)
        return bad(parse, node, "a list is expected");
    n = (size_t)(node->data.sequence.items.top - node->data.sequence.items.start);
    *out = BASE_NEW_ARRAY(parse->arena, ProtobufCBinaryData, n + 1);
    *count = n;
    for (size_t i = 0; i < n && !base_failed(status); i++)
        status = string_of(parse, node_at(parse, node->data.sequence.items.start[i]), &(*out)[i]);
    return status;
}

/* ---- maps ---- */

/* Hands each key's value to its function; unknown and repeated keys are errors. */
static struct base_status map_read(struct parse *parse, const yaml_node_t *node,
                                   const struct key *keys, size_t key_count)
{
    uint64_t seen = 0;

    if (node->type != YAML_MAPPING_NODE)
        return bad(parse, node, "\"key: value\" lines are expected");
    for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         pair < node->data.mapping.pairs.top; pair++) {
        const yaml_node_t *key_node = node_at(parse, pair->key);
        const char *name = NULL;
        size_t i = 0;

        BASE_TRY(text_of(parse, key_node, &name));
        while (i < key_count && strcmp(keys[i].name, name) != 0)
            i++;
        if (i == key_count)
            return bad(parse, key_node,
                       base_arena_printf(parse->arena, "unknown key \"%s\"", name));
        if (seen & 1ull << i)
            return bad(parse, key_node,
                       base_arena_printf(parse->arena, "\"%s\" is given twice", name));
        seen |= 1ull << i;
        BASE_TRY(base_status_wrap(keys[i].fn(parse, node_at(parse, pair->value)), "%s", name));
    }
    return BASE_STATUS_OK;
}
#define MAP_READ(parse, node, keys) \
    map_read((parse), (node), (keys), sizeof(keys) / sizeof((keys)[0]))

/* A key whose value goes straight into a field. */
#define KEY_FN(fn_name, of, target)                                                 \
    static struct base_status fn_name(struct parse *parse, const yaml_node_t *node) \
    {                                                                               \
        return of(parse, node, target);                                             \
    }
#define KEY_NUMBER_FN(fn_name, of, units, target)                                   \
    static struct base_status fn_name(struct parse *parse, const yaml_node_t *node) \
    {                                                                               \
        return of(parse, node, units, target);                                      \
    }

KEY_NUMBER_FN(key_cpu, number_of, cpus, &parse->spec->resources->cpu_millis)
KEY_NUMBER_FN(key_memory, number_of, base_size_parse, &parse->spec->resources->memory_bytes)
KEY_NUMBER_FN(key_memory_limit, number_of, base_size_parse, &parse->spec->memory_limit)
KEY_NUMBER_FN(key_disk, number_of, base_size_parse, &parse->spec->resources->disk_bytes)
static struct base_status key_resources(struct parse *parse, const yaml_node_t *node)
{
    static const struct key keys[] = { { "cpu", key_cpu },
                                       { "memory", key_memory },
                                       { "memory_limit", key_memory_limit },
                                       { "disk", key_disk } };

    return MAP_READ(parse, node, keys);
}

KEY_NUMBER_FN(key_interval, u32_of, times, &parse->spec->health->interval_ms)
KEY_NUMBER_FN(key_timeout, u32_of, times, &parse->spec->health->timeout_ms)
KEY_NUMBER_FN(key_unhealthy_after, u32_of, plain, &parse->spec->health->unhealthy_after)
KEY_NUMBER_FN(key_restart_after, u32_of, times, &parse->spec->health->restart_after_ms)
static struct base_status key_health(struct parse *parse, const yaml_node_t *node)
{
    static const struct key keys[] = { { "interval", key_interval },
                                       { "timeout", key_timeout },
                                       { "unhealthy_after", key_unhealthy_after },
                                       { "restart_after", key_restart_after } };

    parse->spec->health = CLU_NEW(parse->arena, HealthCheck, health_check);
    return MAP_READ(parse, node, keys);
}

KEY_NUMBER_FN(key_backoff_min, u32_of, times, &parse->spec->restart->backoff_min_ms)
KEY_NUMBER_FN(key_backoff_max, u32_of, times, &parse->spec->restart->backoff_max_ms)
static struct base_status key_policy(struct parse *parse, const yaml_node_t *node)
{
    return either_of(parse, node, "never", "always", "always or never is expected",
                     &parse->spec->restart->never);
}
static struct base_status key_restart(struct parse *parse, const yaml_node_t *node)
{
    static const struct key keys[] = { { "policy", key_policy },
                                       { "backoff_min", key_backoff_min },
                                       { "backoff_max", key_backoff_max } };

    parse->spec->restart = CLU_NEW(parse->arena, RestartPolicy, restart_policy);
    return MAP_READ(parse, node, keys);
}

KEY_NUMBER_FN(key_min, u32_of, plain, &parse->spec->autoscale->min)
KEY_NUMBER_FN(key_max, u32_of, plain, &parse->spec->autoscale->max)
KEY_NUMBER_FN(key_target, u32_of, cpus, &parse->spec->autoscale->cpu_millis)
KEY_NUMBER_FN(key_period, u32_of, times, &parse->spec->autoscale->period_ms)
static struct base_status key_autoscale(struct parse *parse, const yaml_node_t *node)
{
    static const struct key keys[] = {
        { "min", key_min }, { "max", key_max }, { "cpu", key_target }, { "period", key_period }
    };

    if (node->type == YAML_SCALAR_NODE && strcmp((char *)node->data.scalar.value, "none") == 0) {
        parse->spec->autoscale = NULL;
        return BASE_STATUS_OK;
    }
    parse->spec->autoscale = CLU_NEW(parse->arena, Autoscale, autoscale);
    return MAP_READ(parse, node, keys);
}

/* The constraint being read is the last one. */
#define LAST_CONSTRAINT (parse->spec->constraints[parse->spec->n_constraints - 1])
KEY_FN(key_attribute, string_of, &LAST_CONSTRAINT->attribute)
KEY_FN(key_value, string_of, &LAST_CONSTRAINT->value)
KEY_FN(key_not, bool_of, &LAST_CONSTRAINT->negated)
KEY_FN(key_soft, bool_of, &LAST_CONSTRAINT->soft)
static struct base_status key_constraints(struct parse *parse, const yaml_node_t *node)
{
    static const struct key keys[] = { { "attribute", key_attribute },
                                       { "value", key_value },
                                       { "not", key_not },
                                       { "soft", key_soft } };
    CLU_PB(JobSpec) *spec = parse->spec;
    struct base_status status = BASE_STATUS_OK;
    size_t count;

    if (node->type != YAML_SEQUENCE_NODE)
        return bad(parse, node, "a list is expected");
    count = (size_t)(node->data.sequence.items.top - node->data.sequence.items.start);
    spec->constraints = BASE_NEW_ARRAY(parse->arena, CLU_PB(Constraint) *, count + 1);
    spec->n_constraints = 0;
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        spec->constraints[spec->n_constraints++] = CLU_NEW(parse->arena, Constraint, constraint);
        status = MAP_READ(parse, node_at(parse, node->data.sequence.items.start[i]), keys);
    }
    return status;
}

static struct base_status key_environment(struct parse *parse, const yaml_node_t *node)
{
    CLU_PB(JobSpec) *spec = parse->spec;
    size_t count;

    if (node->type != YAML_MAPPING_NODE)
        return bad(parse, node, "\"NAME: value\" lines are expected");
    count = (size_t)(node->data.mapping.pairs.top - node->data.mapping.pairs.start);
    spec->environment = BASE_NEW_ARRAY(parse->arena, ProtobufCBinaryData, count + 1);
    spec->n_environment = 0;
    for (size_t i = 0; i < count; i++) {
        const yaml_node_pair_t *pair = &node->data.mapping.pairs.start[i];
        const char *name = NULL, *value = NULL;

        BASE_TRY(text_of(parse, node_at(parse, pair->key), &name));
        BASE_TRY(text_of(parse, node_at(parse, pair->value), &value));
        spec->environment[spec->n_environment++] =
            ch_data_str(base_arena_printf(parse->arena, "%s=%s", name, value));
    }
    return BASE_STATUS_OK;
}

static struct base_status key_band(struct parse *parse, const yaml_node_t *node)
{
    static const char *const names[] = { "", "monitoring", "production", "batch", "best-effort" };
    const char *text = NULL;

    BASE_TRY(text_of(parse, node, &text));
    for (int i = 1; i < (int)(sizeof(names) / sizeof(names[0])); i++) {
        if (strcmp(names[i], text) != 0)
            continue;
        parse->spec->band = (CLU_PB(Band))i;
        return BASE_STATUS_OK;
    }
    return bad(parse, node, "monitoring, production, batch or best-effort is expected");
}

static struct base_status key_spread(struct parse *parse, const yaml_node_t *node)
{
    return either_of(parse, node, "machine", "wish",
                     "machine (no two tasks on one) or wish (apart where possible) is expected",
                     &parse->spec->distinct_machines);
}

static struct base_status key_tasks(struct parse *parse, const yaml_node_t *node)
{
    const char *text = "";

    BASE_TRY(text_of(parse, node, &text));
    parse->spec->every = 0;
    if (strcmp(text, "every-machine") == 0)
        parse->spec->every = CLU_EVERY(MACHINE);
    else if (strcmp(text, "every-disk") == 0)
        parse->spec->every = CLU_EVERY(DISK);
    else
        return u32_of(parse, node, plain, &parse->spec->tasks);
    return BASE_STATUS_OK;
}

KEY_FN(key_name, string_of, &parse->spec->name)
KEY_FN(key_owner, string_of, &parse->spec->owner)
KEY_FN(key_command, string_of, &parse->spec->command)
KEY_FN(key_front, string_of, &parse->spec->front)
KEY_FN(key_pinned, bool_of, &parse->spec->pinned)
KEY_FN(key_autostart, bool_of, &parse->autostart)
KEY_FN(key_group, bool_of, &parse->spec->group)
static struct base_status key_args(struct parse *parse, const yaml_node_t *node)
{
    ProtobufCBinaryData *args = NULL;
    size_t count = 0;

    BASE_TRY(strings_of(parse, node, &args, &count));
    clu__job_args_add(parse->spec, args, count, parse->arena);
    return BASE_STATUS_OK;
}
static struct base_status key_after(struct parse *parse, const yaml_node_t *node)
{
    return strings_of(parse, node, &parse->spec->after, &parse->spec->n_after);
}

static struct base_status conditions_of(struct parse *parse, const yaml_node_t *node, unsigned *out)
{
    ProtobufCBinaryData *names = NULL;
    size_t count = 0;

    BASE_TRY(strings_of(parse, node, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *name = clu_str(parse->arena, names[i]);
        unsigned condition = clu__job_condition(name);

        if (!condition)
            return bad(parse, node,
                       base_arena_printf(parse->arena, "unknown condition \"%s\"", name));
        *out |= condition;
    }
    return BASE_STATUS_OK;
}
KEY_FN(key_when, conditions_of, &parse->when)
KEY_FN(key_unless, conditions_of, &parse->unless)

/* They are read after all other keys, wherever they stand. */
static struct base_status key_variants(struct parse *parse, const yaml_node_t *node)
{
    if (node->type != YAML_SEQUENCE_NODE)
        return bad(parse, node, "a list is expected");
    if (node->data.sequence.items.top - node->data.sequence.items.start > VARIANTS_MAX)
        return bad(parse, node, base_arena_printf(parse->arena, "at most %d", VARIANTS_MAX));
    parse->variants = node;
    return BASE_STATUS_OK;
}

/* The first OWN_KEYS are only for the job, and the last OWN_KEYS only for a variant. */
static const struct key job_keys[] = {
    { "name", key_name },
    { "variants", key_variants },
    { "owner", key_owner },
    { "command", key_command },
    { "args", key_args },
    { "environment", key_environment },
    { "tasks", key_tasks },
    { "autoscale", key_autoscale },
    { "resources", key_resources },
    { "band", key_band },
    { "constraints", key_constraints },
    { "spread", key_spread },
    { "pinned", key_pinned },
    { "group", key_group },
    { "front", key_front },
    { "health", key_health },
    { "restart", key_restart },
    { "after", key_after },
    { "autostart", key_autostart },
    { "when", key_when },
    { "unless", key_unless },
};
enum { OWN_KEYS = 2, KEYS = sizeof(job_keys) / sizeof(job_keys[0]) - OWN_KEYS };

/* ---- the job ---- */

static CLU_PB(JobSpec) * spec_new(struct base_arena *arena)
{
    CLU_PB(JobSpec) *spec = CLU_NEW(arena, JobSpec, job_spec);

    spec->tasks = 1;
    spec->resources = CLU_NEW(arena, Resources, resources);
    return spec;
}

/* Reads the variant into a job that is thrown away, which checks it and gives its conditions. If
 * they hold, it reads the variant again, into the real job. */
static struct base_status variant_read(struct parse *parse, const yaml_node_t *node,
                                       const struct clu_job_context *context)
{
    struct parse trial = *parse;

    trial.spec = spec_new(parse->arena);
    trial.when = trial.unless = 0;
    BASE_TRY(map_read(&trial, node, job_keys + OWN_KEYS, KEYS));
    parse->values_bytes = trial.values_bytes;
    if (!context || (trial.when & ~context->conditions) || (trial.unless & context->conditions))
        return BASE_STATUS_OK;
    return map_read(parse, node, job_keys + OWN_KEYS, KEYS);
}

/* `context` NULL: no variant applies. */
static struct base_status job_read(struct parse *parse, const yaml_node_t *root,
                                   const struct clu_job_context *context)
{
    static const struct clu_job_context any = { .dir = "/", .zones = "/", .masters = 1 };

    BASE_TRY(map_read(parse, root, job_keys, KEYS));
    if (!parse->variants)
        return BASE_STATUS_OK;
    parse->variables = context ? context : &any;
    for (const yaml_node_item_t *item = parse->variants->data.sequence.items.start;
         item < parse->variants->data.sequence.items.top; item++)
        BASE_TRY(base_status_wrap(variant_read(parse, node_at(parse, *item), context), "variants"));
    return BASE_STATUS_OK;
}

/* ---- the file ---- */

/* libyaml's time grows with the square of the depth. Other errors are left to the real reading. */
static struct base_status nesting_check(struct base_bytes yaml, const char *file)
{
    yaml_parser_t parser;
    yaml_event_t event;
    int depth = 0;
    size_t line = 0;

    BASE_ASSERT(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, yaml.data, yaml.len);
    for (bool more = true; more && depth <= NESTING_MAX && yaml_parser_parse(&parser, &event);) {
        depth += event.type == YAML_SEQUENCE_START_EVENT || event.type == YAML_MAPPING_START_EVENT;
        depth -= event.type == YAML_SEQUENCE_END_EVENT || event.type == YAML_MAPPING_END_EVENT;
        more = event.type != YAML_STREAM_END_EVENT && event.type != YAML_DOCUMENT_END_EVENT;
        line = event.start_mark.line + 1;
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    if (depth <= NESTING_MAX)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT, "%s:%zu: nested deeper than %d", file, line,
                            NESTING_MAX);
}

struct base_status clu_job_resolve(const struct clu_job_file *job_file,
                                   const struct clu_job_context *context, struct base_arena *arena,
                                   struct clu_resolved_job *job)
{
    struct base_bytes yaml = job_file->yaml;
    const char *file = job_file->name;
    yaml_parser_t parser;
    yaml_document_t document;
    struct parse parse = { .document = &document, .file = file, .arena = arena };
    const yaml_node_t *root;
    struct base_status status;

    if (yaml.len > JOB_FILE_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: %zu bytes, at most %d", file, yaml.len,
                                JOB_FILE_MAX);
    if (yaml.len == 0) /* libyaml aborts when its input is NULL */
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: empty", file);
    BASE_TRY(nesting_check(yaml, file));
    BASE_ASSERT(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, yaml.data, yaml.len);
    if (!yaml_parser_load(&parser, &document)) {
        status = base_status_make(BASE_INVALID_ARGUMENT, "%s:%zu: %s", file,
                                  parser.problem_mark.line + 1,
                                  parser.problem ? parser.problem : "not YAML");
        yaml_parser_delete(&parser);
        return status;
    }
    parse.spec = spec_new(arena);
    parse.autostart = true;
    root = yaml_document_get_root_node(&document);
    if (root)
        status = job_read(&parse, root, context);
    else
        status = base_status_make(BASE_INVALID_ARGUMENT, "%s: empty", file);
    yaml_document_delete(&document);
    yaml_parser_delete(&parser);
    BASE_TRY(status);
    *job = (struct clu_resolved_job){ parse.spec, parse.autostart };
    return base_status_wrap(clu_job_check(job->spec), "%s", file);
}

struct base_status clu_job_parse(struct base_bytes yaml, const char *file, struct base_arena *arena,
                                 CLU_PB(JobSpec) * *spec)
{
    struct clu_resolved_job job = { 0 };
    struct base_status status =
        clu_job_resolve(&(struct clu_job_file){ yaml, file }, NULL, arena, &job);

    *spec = job.spec;
    return status;
}
