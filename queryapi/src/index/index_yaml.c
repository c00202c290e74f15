/* index_yaml.c: reads index.yaml with libyaml: application, indexes: [{kind, ancestor, properties:
 * [{name, direction, mode, vectorConfig}]}]. It takes what gcloud takes, which reads YAML 1.1.
 * Every refusal names the line of the node at fault.
 *
 * Anchors (gcloud refuses them too), many directives and deep nesting are refused before libyaml
 * sees much of them: it compares each with all others, which takes minutes for a megabyte. */
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#include "queryapi/index_list.h"

enum { NESTING_MAX = 20 /* an index needs 7 */, DIRECTIVES_MAX = 20 };

struct walk {
    yaml_document_t document;
    struct qry_index_list *list;
    struct qry_index_entry entry; /* the one that is being read */
};

#define BAD_AT(node, fmt, ...) BAD("line %zu: " fmt, (node)->start_mark.line + 1, ##__VA_ARGS__)
#define WORDS(...) ((const char *const[]){ __VA_ARGS__, NULL })

static struct base_bytes scalar(const yaml_node_t *node)
{
    return base_bytes(node->data.scalar.value, node->data.scalar.length);
}

static yaml_node_t *node_of(struct walk *walk, int index)
{
    return yaml_document_get_node(&walk->document, index);
}

/* In any letter case. */
static bool is_one_of(const yaml_node_t *node, const char *const *words)
{
    for (; node->type == YAML_SCALAR_NODE && *words; words++)
        if (node->data.scalar.length == strlen(*words) &&
            strcasecmp((const char *)node->data.scalar.value, *words) == 0)
            return true;
    return false;
}

static bool is_null(const yaml_node_t *node)
{
    return is_one_of(node, WORDS("", "~", "null"));
}

static struct base_status want_scalar(const yaml_node_t *node, const char *what,
                                      struct base_bytes *out)
{
    *out = BASE_BYTES_EMPTY;
    if (node->type != YAML_SCALAR_NODE || node->data.scalar.length == 0)
        return BAD_AT(node, "%s must be a word", what);
    *out = scalar(node);
    return BASE_STATUS_OK;
}

/* Null counts as one of `no`. */
static struct base_status want_choice(const yaml_node_t *node, const char *what,
                                      const char *const *yes, const char *const *no, bool *out)
{
    struct base_bytes text;
    *out = is_one_of(node, yes);
    if (*out || is_one_of(node, no) || is_null(node))
        return BASE_STATUS_OK;
    BASE_TRY(want_scalar(node, what, &text));
    return BAD_AT(node, "%s must be %s or %s, not %.*s", what, yes[0], no[0], BASE_FMT(text));
}

/* Calls `take` for each item of a list. Null is an empty list. */
static struct base_status take_each(struct walk *walk, yaml_node_t *node, const char *what,
                                    struct base_status (*take)(struct walk *, yaml_node_t *))
{
    if (is_null(node))
        return BASE_STATUS_OK;
    if (node->type != YAML_SEQUENCE_NODE)
        return BAD_AT(node, "%s must be a list", what);
    for (yaml_node_item_t *item = node->data.sequence.items.start;
         item < node->data.sequence.items.top; item++)
        BASE_TRY(take(walk, node_of(walk, *item)));
    return BASE_STATUS_OK;
}

/* Of a vectorConfig, only the dimension matters, because the index is always flat. */
static struct base_status take_dimension(struct walk *walk, yaml_node_t *config, size_t *dimension)
{
    if (is_null(config))
        return BASE_STATUS_OK;
    if (config->type != YAML_MAPPING_NODE)
        return BAD_AT(config, "vectorConfig must be a mapping");
    for (yaml_node_pair_t *pair = config->data.mapping.pairs.start;
         pair < config->data.mapping.pairs.top; pair++) {
        const yaml_node_t *value = node_of(walk, pair->value);
        char *end;
        if (!is_one_of(node_of(walk, pair->key), WORDS("dimension")) ||
            value->type != YAML_SCALAR_NODE)
            continue;
        *dimension = strtoul((const char *)value->data.scalar.value, &end, 10);
        if (*end == 0 && *dimension >= 1 && *dimension <= QRY_DIMENSIONS_MAX)
            return BASE_STATUS_OK;
    }
    return BAD_AT(config, "vectorConfig needs a dimension of 1 to %d", QRY_DIMENSIONS_MAX);
}

static struct base_status take_property(struct walk *walk, yaml_node_t *node)
{
    struct qry_index_entry *entry = &walk->entry;
    struct qry_index_property property = { 0 };
    bool geospatial = false;
    size_t dimension = 0;
    if (node->type != YAML_MAPPING_NODE)
        return BAD_AT(node, "a property must be a mapping with a name");
    for (yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         pair < node->data.mapping.pairs.top; pair++) {
        yaml_node_t *key = node_of(walk, pair->key), *value = node_of(walk, pair->value);
        struct base_bytes text;
        BASE_TRY(want_scalar(key, "a key", &text));
        if (base_bytes_eq_str(text, "name")) {
            if (property.name.len > 0)
                return BAD_AT(key, "name is given twice; each property begins with a dash");
            BASE_TRY(want_scalar(value, "name", &property.name));
        } else if (base_bytes_eq_str(text, "direction")) {
            BASE_TRY(want_choice(value, "direction", WORDS("desc", "descending"),
                                 WORDS("asc", "ascending"), &property.descending));
        } else if (base_bytes_eq_str(text, "mode")) {
            BASE_TRY(want_choice(value, "mode", WORDS("geospatial"), WORDS("null"), &geospatial));
        } else if (base_bytes_eq_str(text, "vectorConfig")) {
            BASE_TRY(take_dimension(walk, value, &dimension));
        } else {
            return BAD_AT(key, "unknown key %.*s of a property", BASE_FMT(text));
        }
    }
    if (property.name.len == 0)
        return BAD_AT(node, "a property has no name");
    if (entry->property_count == QRY_INDEX_PROPERTIES_MAX)
        return BAD_AT(node, "more than %d properties", QRY_INDEX_PROPERTIES_MAX);
    if (dimension > 0 && entry->vector.dimension > 0)
        return BAD_AT(node, "an index can have only one vector");
    entry->geospatial |= geospatial;
    if (dimension > 0)
        entry->vector =
            (struct qry_vector_property){ .name = property.name, .dimension = dimension };
    else
        entry->properties[entry->property_count++] = property;
    return BASE_STATUS_OK;
}

static struct base_status take_index(struct walk *walk, yaml_node_t *node)
{
    struct qry_index_entry *entry = &walk->entry;
    *entry = (struct qry_index_entry){ .line = node->start_mark.line + 1 };
    if (node->type != YAML_MAPPING_NODE)
        return BAD_AT(node, "an index must be a mapping with kind and properties");
    for (yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         pair < node->data.mapping.pairs.top; pair++) {
        yaml_node_t *key = node_of(walk, pair->key), *value = node_of(walk, pair->value);
        struct base_bytes text;
        BASE_TRY(want_scalar(key, "a key", &text));
        if (base_bytes_eq_str(text, "kind")) {
            if (entry->kind.len > 0)
                return BAD_AT(key, "kind is given twice; each index begins with a dash");
            BASE_TRY(want_scalar(value, "kind", &entry->kind));
        } else if (base_bytes_eq_str(text, "ancestor")) {
            BASE_TRY(want_choice(value, "ancestor", WORDS("yes", "y", "true", "on"),
                                 WORDS("no", "n", "false", "off"), &entry->ancestor));
        } else if (base_bytes_eq_str(text, "properties")) {
            if (entry->property_count > 0)
                return BAD_AT(key, "properties are given twice");
            BASE_TRY(take_each(walk, value, "properties", take_property));
        } else {
            return BAD_AT(key, "unknown key %.*s of an index", BASE_FMT(text));
        }
    }
    return qry_index_list_add(walk->list, entry);
}

static struct base_status take_document(struct walk *walk, yaml_node_t *root)
{
    if (is_null(root) || (root->type == YAML_SEQUENCE_NODE &&
                          root->data.sequence.items.top == root->data.sequence.items.start))
        return BASE_STATUS_OK;
    if (root->type != YAML_MAPPING_NODE)
        return BAD_AT(root, "the file must begin with \"indexes:\"");
    for (yaml_node_pair_t *pair = root->data.mapping.pairs.start;
         pair < root->data.mapping.pairs.top; pair++) {
        yaml_node_t *key = node_of(walk, pair->key);
        if (is_one_of(key, WORDS("indexes")))
            BASE_TRY(take_each(walk, node_of(walk, pair->value), "indexes", take_index));
        else if (!is_one_of(key, WORDS("application"))) /* the caller chooses the project */
            return BAD_AT(key, "only the keys indexes and application are known here");
    }
    return BASE_STATUS_OK;
}

static struct base_status check_token(const yaml_token_t *token, int *nesting, int *directives)
{
    switch (token->type) {
    case YAML_ANCHOR_TOKEN:
    case YAML_ALIAS_TOKEN:
        return BAD_AT(token, "anchors are not supported");
    case YAML_TAG_DIRECTIVE_TOKEN:
        return ++*directives > DIRECTIVES_MAX
                   ? BAD_AT(token, "more than %d directives", DIRECTIVES_MAX)
                   : BASE_STATUS_OK;
    case YAML_BLOCK_SEQUENCE_START_TOKEN:
    case YAML_BLOCK_MAPPING_START_TOKEN:
    case YAML_FLOW_SEQUENCE_START_TOKEN:
    case YAML_FLOW_MAPPING_START_TOKEN:
        return ++*nesting > NESTING_MAX ? BAD_AT(token, "nested deeper than %d", NESTING_MAX)
                                        : BASE_STATUS_OK;
    case YAML_BLOCK_END_TOKEN:
    case YAML_FLOW_SEQUENCE_END_TOKEN:
    case YAML_FLOW_MAPPING_END_TOKEN:
        *nesting -= *nesting > 0;
        return BASE_STATUS_OK;
    default:
        return BASE_STATUS_OK;
    }
}

/* What is no YAML at all is left to the real reading. */
static struct base_status check_tokens(struct base_bytes yaml)
{
    struct base_status status = BASE_STATUS_OK;
    yaml_parser_t parser;
    yaml_token_t token;
    bool more = true;
    int nesting = 0, directives = 0;
    BASE_ASSERT(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, yaml.data, yaml.len);
    while (more && !base_failed(status) && yaml_parser_scan(&parser, &token)) {
        more = token.type != YAML_STREAM_END_TOKEN;
        status = check_token(&token, &nesting, &directives);
        yaml_token_delete(&token);
    }
    yaml_parser_delete(&parser);
    return status;
}

/* For a byte that is not text, libyaml gives an offset and no line. */
static struct base_status not_yaml(const yaml_parser_t *parser, struct base_bytes yaml)
{
    size_t line = parser->problem_mark.line + 1;
    if (parser->error == YAML_READER_ERROR)
        for (size_t i = 0; i < parser->problem_offset && i < yaml.len; i++)
            line += yaml.data[i] == '\n';
    return BAD("line %zu: %s", line, parser->problem ? parser->problem : "not YAML");
}

struct base_status qry_index_list_read_yaml(struct qry_index_list *list, struct base_bytes yaml)
{
    struct walk walk = { .list = list };
    struct base_status status = BASE_STATUS_OK;
    yaml_parser_t parser;
    if (yaml.len == 0) /* libyaml aborts when its input is NULL */
        return BASE_STATUS_OK;
    if (yaml.len > QRY_INDEX_FILE_MAX)
        return BAD("it is larger than %d bytes", QRY_INDEX_FILE_MAX);
    BASE_TRY(check_tokens(yaml));
    BASE_ASSERT(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, yaml.data, yaml.len);
    for (bool more = true; more && !base_failed(status);) {
        if (!yaml_parser_load(&parser, &walk.document)) {
            status = not_yaml(&parser, yaml);
            break;
        }
        yaml_node_t *root = yaml_document_get_root_node(&walk.document);
        more = root != NULL;
        if (more)
            status = take_document(&walk, root);
        yaml_document_delete(&walk.document);
    }
    yaml_parser_delete(&parser);
    return status;
}

struct base_status qry_index_parse_yaml(struct base_bytes yaml, struct base_arena *arena,
                                        struct qry_index **indexes, size_t *count)
{
    struct qry_index_list list = { arena, .keep_single = true };
    struct base_status status = qry_index_list_read_yaml(&list, yaml);
    *indexes = list.indexes;
    *count = list.count;
    return base_status_wrap(status, "index.yaml");
}
