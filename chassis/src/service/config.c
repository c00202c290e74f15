/* config.c: declared configuration (see config.h).
 *
 * 1. Every key of every table gets a value, checked against its type and range whatever its source:
 *    default, file, flag.
 * 2. A failure names the key, the value and the source ("--lease=soon", "strata.yaml line 7",
 *    "default").
 * 3. In a file a key given twice is an error, because one line was probably forgotten. Among flags
 *    the last one wins. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include <yaml.h>

#include "base/units.h"
#include "config_int.h"

enum { FILE_BYTES_MAX = 1 << 20 };

struct parse {
    const struct ch_config_table *tables;
    size_t table_count;
    void *const *configs;
    struct base_arena *arena;
    uint8_t *from; /* by key_index: enum ch__config_source */
};

/* ---- values ---- */

static bool int_parse(const char *text, int64_t *value)
{
    char *end;
    errno = 0;
    *value = strtoll(text, &end, 10);
    return !errno && end != text && *end == '\0' && *text != ' ';
}

static bool bool_parse(const char *text, bool *value)
{
    *value = strcmp(text, "true") == 0;
    return *value || strcmp(text, "false") == 0;
}

int64_t ch_config_auto_size(const struct ch_config_auto *rule)
{
    const char *text = getenv(CH_MEMORY_SHARE);
    uint64_t share_mib = text ? strtoull(text, NULL, 10) >> 20 : 0, mib = rule->usual_mib;

    if (share_mib > CH_USUAL_SHARE_MIB)
        mib += (share_mib - CH_USUAL_SHARE_MIB) / rule->parts;
    else if (share_mib > 0)
        mib = MAX(1, mib * share_mib / CH_USUAL_SHARE_MIB);
    return (int64_t)(rule->most_mib ? MIN(mib, rule->most_mib) : mib) << 20;
}

static const char *const expected[] = {
    [CH_CONFIG_STRING] = "a text",
    [CH_CONFIG_INT] = "a whole number",
    [CH_CONFIG_BOOL] = "true or false",
    [CH_CONFIG_SIZE] = "a size (4096, 64KiB, 8MiB, 1GiB)",
    [CH_CONFIG_DURATION] = "a duration (250ms, 3s, 5m, 2h)",
};
static const char *const type_names[] = {
    [CH_CONFIG_STRING] = "TEXT",       [CH_CONFIG_INT] = "N",
    [CH_CONFIG_BOOL] = "true|false",   [CH_CONFIG_SIZE] = "SIZE",
    [CH_CONFIG_DURATION] = "DURATION",
};

static void put_number(struct base_buf *out, enum ch_config_type type, int64_t value)
{
    if (type == CH_CONFIG_SIZE)
        base_size_put(out, value);
    else if (type == CH_CONFIG_DURATION)
        base_duration_put(out, value);
    else
        base_buf_printf(out, "%" PRId64, value);
}

/* Whether the key holds -1 for `auto`. */
static bool has_auto(const struct ch_config_key *key)
{
    return (key->type == CH_CONFIG_INT || key->type == CH_CONFIG_SIZE) &&
           !key->automatic.usual_mib && key->fallback && strcmp(key->fallback, "auto") == 0;
}

void ch__config_value(const struct ch_config_key *key, const void *config, struct base_buf *out)
{
    const void *field = (const char *)config + key->offset;
    if (key->type == CH_CONFIG_STRING)
        base_buf_put_str(out, *(char *const *)field ? *(char *const *)field : "");
    else if (key->type == CH_CONFIG_BOOL)
        base_buf_put_str(out, *(const bool *)field ? "true" : "false");
    else if (has_auto(key) && *(const int64_t *)field < 0)
        base_buf_put_str(out, "auto");
    else
        put_number(out, key->type, *(const int64_t *)field);
}

static struct base_status range_check(const struct ch_config_key *key, int64_t number,
                                      const char *text, const char *source)
{
    struct base_buf range = { 0 };
    if (key->max <= key->min || (number >= key->min && number <= key->max))
        return BASE_STATUS_OK;
    put_number(&range, key->type, key->min);
    base_buf_put_str(&range, " to ");
    put_number(&range, key->type, key->max);
    struct base_status status =
        base_status_make(BASE_INVALID_ARGUMENT, "%s: %s is \"%s\", must be %.*s", source, key->name,
                         text, BASE_FMT(base_buf_bytes(&range)));
    base_buf_free(&range);
    return status;
}

struct base_status ch__config_value_set(const struct ch_config_key *key, void *config,
                                        const char *text, const char *source,
                                        struct base_arena *arena)
{
    void *field = (char *)config + key->offset;
    int64_t number = 0;
    bool good = true;
    if (has_auto(key) && strcmp(text, "auto") == 0) {
        *(int64_t *)field = -1;
        return BASE_STATUS_OK;
    }
    switch (key->type) {
    case CH_CONFIG_STRING:
        *(char **)field = base_arena_strdup(arena, text);
        return BASE_STATUS_OK;
    case CH_CONFIG_BOOL:
        good = bool_parse(text, field);
        break;
    case CH_CONFIG_INT:
        good = int_parse(text, &number);
        break;
    case CH_CONFIG_SIZE:
        if (key->automatic.usual_mib && strcmp(text, "auto") == 0)
            number = ch_config_auto_size(&key->automatic);
        else
            good = base_size_parse(text, (uint64_t *)&number);
        break;
    case CH_CONFIG_DURATION:
        good = base_duration_parse(text, &number);
        break;
    }
    if (!good)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: %s is \"%s\", must be %s", source,
                                key->name, text, expected[key->type]);
    if (key->type == CH_CONFIG_BOOL)
        return BASE_STATUS_OK;
    *(int64_t *)field = number;
    return range_check(key, number, text, source);
}

/* Finds a key in any table; *table is the table's index. */
static const struct ch_config_key *key_find(const struct parse *parse, const char *name, size_t len,
                                            size_t *table)
{
    for (size_t t = 0; t < parse->table_count; t++)
        for (size_t k = 0; k < parse->tables[t].count; k++) {
            const struct ch_config_key *key = &parse->tables[t].keys[k];
            if (strlen(key->name) == len && memcmp(key->name, name, len) == 0) {
                *table = t;
                return key;
            }
        }
    return NULL;
}

static struct base_status defaults_set(const struct parse *parse)
{
    struct base_status status = BASE_STATUS_OK;
    for (size_t t = 0; t < parse->table_count; t++)
        for (size_t k = 0; k < parse->tables[t].count && !base_failed(status); k++) {
            const struct ch_config_key *key = &parse->tables[t].keys[k];
            if (key->fallback)
                status = ch__config_value_set(key, parse->configs[t], key->fallback, "default",
                                              parse->arena);
        }
    return status;
}

/* Its place among the keys of all tables. */
static size_t key_index(const struct parse *parse, size_t table, const struct ch_config_key *key)
{
    size_t index = (size_t)(key - parse->tables[table].keys);
    for (size_t t = 0; t < table; t++)
        index += parse->tables[t].count;
    return index;
}

/* `source` names the flag or the file's line. */
static struct base_status named_set(const struct parse *parse, const char *name, const char *text,
                                    enum ch__config_source from, const char *source)
{
    size_t table;
    const struct ch_config_key *key = key_find(parse, name, strlen(name), &table);
    if (!key)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: there is no key \"%s\"", source, name);
    uint8_t *known = &parse->from[key_index(parse, table, key)];
    if (from == CH__FROM_FILE && *known == from)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: %s is given twice", source, name);
    *known = from;
    return ch__config_value_set(key, parse->configs[table], text, source, parse->arena);
}

/* ---- the file ---- */

static struct base_status event_next(yaml_parser_t *yaml, yaml_event_t *event, const char *path)
{
    if (yaml_parser_parse(yaml, event))
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT, "%s line %zu: %s", path,
                            yaml->problem_mark.line + 1,
                            yaml->problem ? yaml->problem : "not YAML");
}

static struct base_status mapping_read(const struct parse *parse, yaml_parser_t *yaml,
                                       const char *path)
{
    for (;;) {
        yaml_event_t name, value;
        BASE_TRY(event_next(yaml, &name, path));
        if (name.type == YAML_MAPPING_END_EVENT) {
            yaml_event_delete(&name);
            return BASE_STATUS_OK;
        }
        struct base_status status = event_next(yaml, &value, path);
        if (base_failed(status)) {
            yaml_event_delete(&name);
            return status;
        }
        char *source =
            base_arena_printf(parse->arena, "%s line %zu", path, name.start_mark.line + 1);
        if (name.type == YAML_SCALAR_EVENT && value.type == YAML_SCALAR_EVENT)
            status = named_set(parse, (const char *)name.data.scalar.value,
                               (const char *)value.data.scalar.value, CH__FROM_FILE, source);
        else
            status = base_status_make(BASE_INVALID_ARGUMENT, "%s: expected \"key: value\"", source);
        yaml_event_delete(&name);
        yaml_event_delete(&value);
        if (base_failed(status))
            return status;
    }
}

/* Reads one document: an empty one, or a mapping of scalars. */
static struct base_status document_read(const struct parse *parse, yaml_parser_t *yaml,
                                        const char *path)
{
    for (;;) {
        yaml_event_t event;
        struct base_status status = event_next(yaml, &event, path);
        if (base_failed(status))
            return status;
        yaml_event_type_t type = event.type;
        bool empty = type == YAML_SCALAR_EVENT && event.data.scalar.length == 0;
        size_t line = event.start_mark.line + 1;
        yaml_event_delete(&event);
        if (type == YAML_STREAM_END_EVENT)
            return BASE_STATUS_OK;
        if (type == YAML_MAPPING_START_EVENT)
            status = mapping_read(parse, yaml, path);
        else if (type == YAML_SEQUENCE_START_EVENT || (type == YAML_SCALAR_EVENT && !empty) ||
                 type == YAML_ALIAS_EVENT)
            status = base_status_make(BASE_INVALID_ARGUMENT,
                                      "%s line %zu: expected \"key: value\" lines", path, line);
        if (base_failed(status))
            return status;
    }
}

static struct base_status file_read(const struct parse *parse, const char *path)
{
    FILE *file = fopen(path, "re");
    if (!file) {
        struct base_status cause = base_status_errno(errno, path);
        struct base_status status =
            base_status_make(BASE_INVALID_ARGUMENT, "--config: %s", base_status_text(&cause));
        base_status_free(&cause);
        return status;
    }
    struct base_buf text = { 0 };
    size_t n = 1;
    while (n > 0 && text.len <= FILE_BYTES_MAX) {
        n = fread(base_buf_extend(&text, 4096), 1, 4096, file);
        text.len -= 4096 - n;
    }
    int err = ferror(file) ? errno : 0;
    fclose(file);
    struct base_status status;
    yaml_parser_t yaml;
    if (err) {
        status = base_status_make(BASE_INVALID_ARGUMENT, "--config: %s: %s", path, strerror(err));
    } else if (text.len > FILE_BYTES_MAX) {
        status = base_status_make(BASE_INVALID_ARGUMENT, "--config: %s is larger than 1 MiB", path);
    } else if (!yaml_parser_initialize(&yaml)) {
        status = base_status_make(BASE_RESOURCE_EXHAUSTED, "--config: no memory");
    } else {
        yaml_parser_set_input_string(&yaml, text.data, text.len);
        status = document_read(parse, &yaml, path);
        yaml_parser_delete(&yaml);
    }
    base_buf_free(&text);
    return status;
}

/* ---- flags ---- */

/* Takes argv[*at], and argv[*at + 1] when the value is there. *name is cut out of the flag. A lone
 * --flag of a boolean means true. */
static struct base_status flag_take(const struct parse *parse, int argc, char **argv, int *at,
                                    char **name, const char **value)
{
    const char *flag = argv[*at];
    if (strncmp(flag, "--", 2) != 0 || !flag[2])
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "\"%s\" is no flag: flags are --key=value or --key value", flag);
    const char *equals = strchr(flag, '=');
    size_t len = equals ? (size_t)(equals - flag - 2) : strlen(flag + 2);
    *name = base_arena_memdup(parse->arena, flag + 2, len + 1);
    (*name)[len] = '\0';
    *value = equals ? equals + 1 : NULL;
    if (*value)
        return BASE_STATUS_OK;
    size_t table;
    const struct ch_config_key *key = key_find(parse, *name, len, &table);
    const char *next = *at + 1 < argc ? argv[*at + 1] : NULL;
    bool flag_alone = key && key->type == CH_CONFIG_BOOL &&
                      !(next && (strcmp(next, "true") == 0 || strcmp(next, "false") == 0));
    if (flag_alone) {
        *value = "true";
        return BASE_STATUS_OK;
    }
    if (!key && strcmp(*name, "config") != 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s: there is no key \"%s\"", flag, *name);
    if (!next)
        return base_status_make(BASE_INVALID_ARGUMENT, "%s has no value", flag);
    *value = next;
    ++*at;
    return BASE_STATUS_OK;
}

/* Once for --config, once for all others, so that flags win over the file whatever their order. */
static struct base_status flags_read(const struct parse *parse, int argc, char **argv,
                                     const char **file)
{
    for (int at = 1; at < argc; at++) {
        char *name = NULL;
        const char *value = NULL;
        BASE_TRY(flag_take(parse, argc, argv, &at, &name, &value));
        if (strcmp(name, "config") == 0) {
            if (file)
                *file = value;
            continue;
        }
        if (file)
            continue;
        char source[256];
        snprintf(source, sizeof(source), "--%s", name);
        BASE_TRY(named_set(parse, name, value, CH__FROM_FLAG, source));
    }
    return BASE_STATUS_OK;
}

static struct base_status missing_check(const struct parse *parse)
{
    for (size_t t = 0; t < parse->table_count; t++)
        for (size_t k = 0; k < parse->tables[t].count; k++) {
            const struct ch_config_key *key = &parse->tables[t].keys[k];
            if (!key->fallback && parse->from[key_index(parse, t, key)] == CH__FROM_DEFAULT)
                return base_status_make(BASE_INVALID_ARGUMENT, "--%s must be given: %s", key->name,
                                        key->doc);
        }
    return BASE_STATUS_OK;
}

struct base_status ch_config_parse(const struct ch_config_table *tables, size_t table_count,
                                   void *const *configs, int argc, char **argv,
                                   struct base_arena *arena)
{
    struct ch__config_origin origin;
    return ch__config_parse(tables, table_count, configs, argc, argv, arena, &origin);
}

struct base_status ch__config_parse(const struct ch_config_table *tables, size_t table_count,
                                    void *const *configs, int argc, char **argv,
                                    struct base_arena *arena, struct ch__config_origin *origin)
{
    size_t keys = 0;
    for (size_t t = 0; t < table_count; t++)
        keys += tables[t].count;
    struct parse parse = { tables, table_count, configs, arena, base_arena_calloc(arena, keys, 1) };
    const char *file = NULL;
    struct base_status status = defaults_set(&parse);
    if (!base_failed(status))
        status = flags_read(&parse, argc, argv, &file);
    if (!base_failed(status) && file)
        status = file_read(&parse, file);
    if (!base_failed(status))
        status = flags_read(&parse, argc, argv, NULL);
    if (!base_failed(status))
        status = missing_check(&parse);
    *origin = (struct ch__config_origin){ parse.from, file };
    return status;
}

/* ---- out ---- */

static void help_key(const struct ch_config_key *key, struct base_buf *out)
{
    base_buf_printf(out, "  --%s=%s\n      %s", key->name, type_names[key->type], key->doc);
    if (key->max > key->min) {
        base_buf_put_str(out, " (");
        put_number(out, key->type, key->min);
        base_buf_put_str(out, " to ");
        put_number(out, key->type, key->max);
        base_buf_put_u8(out, ')');
    }
    if (!key->fallback)
        base_buf_put_str(out, " [must be given]");
    else if (key->fallback[0])
        base_buf_printf(out, " [%s]", key->fallback);
    base_buf_put_u8(out, '\n');
}

void ch_config_help(const struct ch_config_table *tables, size_t table_count, const char *program,
                    const char *about, struct base_buf *out)
{
    base_buf_printf(out, "%s: %s\n\nUsage: %s [--config=FILE] [--key=value ...]\n\n", program,
                    about, program);
    base_buf_put_str(
        out,
        "  --config=FILE\n      YAML lines \"key: value\" of the keys below; flags win over it\n"
        "  --help, --version\n");
    for (size_t t = 0; t < table_count; t++)
        for (size_t k = 0; k < tables[t].count; k++)
            help_key(&tables[t].keys[k], out);
}

void ch__config_show(const struct ch_config_table *tables, size_t table_count, void *const *configs,
                     const struct ch__config_origin *origin, struct base_buf *out)
{
    static const char *const sources[] = { "default", "file", "flag", "set here",
                                           "set for the cluster" };
    size_t index = 0;
    for (size_t t = 0; t < table_count; t++)
        for (size_t k = 0; k < tables[t].count; k++, index++) {
            const struct ch_config_key *key = &tables[t].keys[k];
            base_buf_printf(out, "%s: ", key->name);
            ch__config_value(key, configs[t], out);
            base_buf_printf(out, "   # %s%s: %s\n", sources[origin->from[index]],
                            key->live ? ", live" : "", key->doc);
        }
}
