/* load_schema.c: reads bigtable.yaml (see load_tables.h). It follows libyaml's events and stops at
 * the first that does not fit, so deep nesting and aliases cost nothing. */
#include <yaml.h>

#include "queryapi/ds.h"
#include "load_tables.h"

enum { TABLES_MAX = 1000, KEY_SHOWN = 50 };

struct parse {
    yaml_parser_t parser;
    struct base_arena *arena;
    yaml_event_type_t type; /* of the current event */
    struct base_bytes text; /* of a scalar; a NUL follows it */
    bool null;              /* it is a scalar that stands for no value */
    size_t line;
    const char *project, *parent;
    cli_table_schema **tables, *table;
    size_t count;
};

/* Takes the value of `key`, whose first event is the current one. It ends on the value's last. */
typedef struct base_status entry_fn(struct parse *p, const char *key);

static struct base_status next(struct parse *p)
{
    yaml_event_t event;

    if (!yaml_parser_parse(&p->parser, &event)) {
        p->line = p->parser.problem_mark.line + 1;
        return BAD("%s", p->parser.problem ? p->parser.problem : "it is not YAML");
    }
    bool scalar = event.type == YAML_SCALAR_EVENT;
    struct base_bytes text =
        scalar ? base_bytes(event.data.scalar.value, event.data.scalar.length) : BASE_BYTES_EMPTY;

    p->type = event.type;
    p->line = event.start_mark.line + 1;
    p->text = base_bytes(base_bytes_cstr(p->arena, text), text.len);
    p->null = scalar && event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
              (text.len == 0 || base_bytes_eq_str(text, "~") || base_bytes_eq_str(text, "null"));
    yaml_event_delete(&event);
    return p->type == YAML_ALIAS_EVENT ? BAD("aliases are not supported") : BASE_STATUS_OK;
}

static struct base_status word_of(const struct parse *p, const char **word)
{
    *word = (const char *)p->text.data;
    return p->type == YAML_SCALAR_EVENT && strlen(*word) == p->text.len
               ? BASE_STATUS_OK
               : BAD("a single value is expected here");
}

static struct base_status mapping_take(struct parse *p, const char *what, entry_fn *entry)
{
    const char *key;

    if (p->null)
        return BASE_STATUS_OK;
    if (p->type != YAML_MAPPING_START_EVENT)
        return BAD("%s must be a mapping, with lines such as \"NAME:\"", what);
    for (;;) {
        BASE_TRY(next(p));
        if (p->type == YAML_MAPPING_END_EVENT)
            return BASE_STATUS_OK;
        size_t line = p->line;

        BASE_TRY(word_of(p, &key));
        BASE_TRY(next(p));
        p->line = line; /* a fault of the key is in this line */
        BASE_TRY(entry(p, key));
    }
}

static struct base_status list_take(struct parse *p, const char *what,
                                    struct base_status (*item)(struct parse *p))
{
    if (p->null)
        return BASE_STATUS_OK;
    if (p->type != YAML_SEQUENCE_START_EVENT)
        return BAD("%s must be a list", what);
    for (;;) {
        BASE_TRY(next(p));
        if (p->type == YAML_SEQUENCE_END_EVENT)
            return BASE_STATUS_OK;
        BASE_TRY(item(p));
    }
}

static struct base_status unknown(const struct parse *p, const char *key, const char *known)
{
    return BAD("unknown key \"%s\"; expected %s",
               base_bytes_show(p->arena, base_bytes_str(key), KEY_SHOWN), known);
}

/* ---- a table ---- */

static struct base_status family_entry(struct parse *p, const char *name)
{
    const char *text;

    BASE_TRY(base_status_wrap(word_of(p, &text), "a family is written as \"cf: maxversions=1\""));
    return cli_schema_add_family(p->table, name, p->null ? "" : text, p->arena);
}

static struct base_status family_item(struct parse *p)
{
    const char *name;

    BASE_TRY(base_status_wrap(word_of(p, &name), "a list of families has only their names"));
    return cli_schema_add_family(p->table, name, "", p->arena);
}

static struct base_status split_item(struct parse *p)
{
    return cli_schema_add_split(p->table, p->text, p->arena);
}

static struct base_status table_entry(struct parse *p, const char *key)
{
    if (strcmp(key, "splits") == 0)
        return list_take(p, key, split_item);
    if (strcmp(key, "families") != 0)
        return unknown(p, key, "families or splits");
    return p->type == YAML_SEQUENCE_START_EVENT ? list_take(p, key, family_item)
                                                : mapping_take(p, key, family_entry);
}

static struct base_status table_take(struct parse *p, const char *id)
{
    BASE_TRY(cli_schema_new(p->parent, id, p->arena, &p->table));
    for (size_t i = 0; i < p->count; i++)
        if (base_bytes_eq_str(ch_bytes_of(p->tables[i]->table_id), id) &&
            base_bytes_eq_str(ch_bytes_of(p->tables[i]->parent), p->parent))
            return BAD("the table %s is given twice", id);
    if (p->count == TABLES_MAX)
        return BAD("there are more than %d tables", TABLES_MAX);
    BASE_GROW(p->arena, p->tables, p->count);
    p->tables[p->count++] = p->table;
    return mapping_take(p, "a table", table_entry);
}

/* ---- the file ---- */

static struct base_status instance_entry(struct parse *p, const char *key)
{
    return strcmp(key, "tables") == 0 ? mapping_take(p, key, table_take)
                                      : unknown(p, key, "tables");
}

static struct base_status instance_take(struct parse *p, const char *id)
{
    BASE_TRY(cli_instance_name(p->project, id, p->arena, &p->parent));
    return mapping_take(p, "an instance", instance_entry);
}

static struct base_status top_entry(struct parse *p, const char *key)
{
    return strcmp(key, "instances") == 0 ? mapping_take(p, key, instance_take)
                                         : unknown(p, key, "instances");
}

static struct base_status documents_take(struct parse *p)
{
    BASE_TRY(next(p)); /* the start of the stream */
    for (;;) {
        BASE_TRY(next(p));
        if (p->type != YAML_DOCUMENT_START_EVENT)
            return BASE_STATUS_OK;
        BASE_TRY(next(p));
        BASE_TRY(mapping_take(p, "the file", top_entry));
        BASE_TRY(next(p)); /* the end of the document */
    }
}

struct base_status cli_schemas_parse(struct base_bytes yaml, const char *project,
                                     struct base_arena *arena, cli_table_schema ***tables,
                                     size_t *count)
{
    struct parse p = { .arena = arena, .project = project, .line = 1 };

    BASE_ASSERT(yaml_parser_initialize(&p.parser));
    yaml_parser_set_input_string(&p.parser, yaml.len ? yaml.data : (const uint8_t *)"", yaml.len);
    struct base_status status = documents_take(&p);

    for (size_t i = 0; p.parser.error == YAML_READER_ERROR && i < p.parser.problem_offset; i++)
        p.line += i < yaml.len && yaml.data[i] == '\n'; /* a bad byte comes with no line */
    yaml_parser_delete(&p.parser);
    *tables = p.tables;
    *count = p.count;
    return base_status_wrap(status, "line %zu", p.line);
}
