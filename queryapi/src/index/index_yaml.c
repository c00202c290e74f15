/* index_yaml.c: reads index.yaml with libyaml: indexes: [{kind, ancestor, properties: [{name,
 * direction}]}]. Every refusal names the line of the node at fault.
 *
 * Anchors, directives and deep nesting are refused before libyaml sees much of them: it compares
 * each with all others, which takes minutes for a megabyte of them. */
#include <yaml.h>

#include "chassis/proto.h"
#include "entity/ds.h"
#include "index.h"

enum { YAML_BYTES_MAX = 1 << 20, NESTING_MAX = 20 /* an index needs 5 */ };

struct walk {
    yaml_document_t document;
    struct base_arena *arena;
};

#define BAD_AT(node, fmt, ...) \
    BAD("index.yaml line %zu: " fmt, (node)->start_mark.line + 1, ##__VA_ARGS__)

static struct base_bytes scalar(const yaml_node_t *node)
{
    return base_bytes(node->data.scalar.value, node->data.scalar.length);
}

static yaml_node_t *node_of(struct walk *walk, int index)
{
    return yaml_document_get_node(&walk->document, index);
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

static struct base_status want_choice(const yaml_node_t *node, const char *what,
                                      const char *const yes[3], const char *const no[3], bool *out)
{
    struct base_bytes text;
    BASE_TRY(want_scalar(node, what, &text));
    for (size_t i = 0; i < 3; i++) {
        *out = yes[i] && base_bytes_eq_str(text, yes[i]);
        if (*out || (no[i] && base_bytes_eq_str(text, no[i])))
            return BASE_STATUS_OK;
    }
    return BAD_AT(node, "%s must be %s or %s, not %.*s", what, yes[0], no[0], BASE_FMT(text));
}

static struct base_status take_property(struct walk *walk, yaml_node_t *node,
                                        qry_index_proto *index)
{
    static const char *const desc[3] = { "desc" }, *const asc[3] = { "asc" };
    typedef Strata__Queryapi__V1__Index__Property property_proto;
    property_proto *property =
        CH_MESSAGE(walk->arena, property_proto, strata__queryapi__v1__index__property);
    if (node->type != YAML_MAPPING_NODE)
        return BAD_AT(node, "a property must be a mapping with a name");
    for (yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         pair < node->data.mapping.pairs.top; pair++) {
        yaml_node_t *key = node_of(walk, pair->key), *value = node_of(walk, pair->value);
        struct base_bytes text, name;
        bool descending = false;
        BASE_TRY(want_scalar(key, "a key", &text));
        if (base_bytes_eq_str(text, "name")) {
            BASE_TRY(want_scalar(value, "name", &name));
            property->name = ch_data_of(base_bytes_dup(walk->arena, name));
        } else if (base_bytes_eq_str(text, "direction")) {
            BASE_TRY(want_choice(value, "direction", desc, asc, &descending));
            property->descending = descending;
        } else {
            return BAD_AT(key, "unknown key %.*s of a property", BASE_FMT(text));
        }
    }
    if (property->name.len == 0)
        return BAD_AT(node, "a property has no name");
    index->properties[index->n_properties++] = property;
    return BASE_STATUS_OK;
}

static struct base_status take_properties(struct walk *walk, yaml_node_t *node,
                                          qry_index_proto *index)
{
    if (node->type != YAML_SEQUENCE_NODE)
        return BAD_AT(node, "properties must be a list");
    yaml_node_item_t *start = node->data.sequence.items.start, *top = node->data.sequence.items.top;
    if (index->properties || top - start > QRY_INDEX_PROPERTIES_MAX)
        return BAD_AT(node, "more than %d properties, or given twice", QRY_INDEX_PROPERTIES_MAX);
    index->properties = BASE_NEW_ARRAY(walk->arena, Strata__Queryapi__V1__Index__Property *,
                                       (size_t)(top - start) + 1);
    for (yaml_node_item_t *item = start; item < top; item++)
        BASE_TRY(take_property(walk, node_of(walk, *item), index));
    return BASE_STATUS_OK;
}

static struct base_status take_index(struct walk *walk, yaml_node_t *node, struct qry_index *out)
{
    static const char *const yes[3] = { "yes", "true", "on" }, *const no[3] = { "no", "false",
                                                                                "off" };
    qry_index_proto *index = CH_MESSAGE(walk->arena, qry_index_proto, strata__queryapi__v1__index);
    if (node->type != YAML_MAPPING_NODE)
        return BAD_AT(node, "an index must be a mapping with kind and properties");
    for (yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         pair < node->data.mapping.pairs.top; pair++) {
        yaml_node_t *key = node_of(walk, pair->key), *value = node_of(walk, pair->value);
        struct base_bytes text, kind;
        bool ancestor = false;
        BASE_TRY(want_scalar(key, "a key", &text));
        if (base_bytes_eq_str(text, "kind")) {
            BASE_TRY(want_scalar(value, "kind", &kind));
            index->kind = ch_data_of(base_bytes_dup(walk->arena, kind));
        } else if (base_bytes_eq_str(text, "ancestor")) {
            BASE_TRY(want_choice(value, "ancestor", yes, no, &ancestor));
            index->ancestor = ancestor;
        } else if (base_bytes_eq_str(text, "properties")) {
            BASE_TRY(take_properties(walk, value, index));
        } else {
            return BAD_AT(key, "unknown key %.*s of an index", BASE_FMT(text));
        }
    }
    return base_status_wrap(qry_index_of_proto(index, walk->arena, out), "index.yaml line %zu",
                            node->start_mark.line + 1);
}

static struct base_status take_indexes(struct walk *walk, yaml_node_t *node,
                                       struct qry_index **indexes, size_t *count)
{
    if (node->type == YAML_SCALAR_NODE && node->data.scalar.length == 0)
        return BASE_STATUS_OK; /* "indexes:" and nothing */
    if (node->type != YAML_SEQUENCE_NODE)
        return BAD_AT(node, "indexes must be a list");
    yaml_node_item_t *start = node->data.sequence.items.start, *top = node->data.sequence.items.top;
    if (top - start > QRY_INDEXES_MAX)
        return BAD_AT(node, "more than %d indexes", QRY_INDEXES_MAX);
    *indexes = BASE_NEW_ARRAY(walk->arena, struct qry_index, (size_t)(top - start) + 1);
    for (yaml_node_item_t *item = start; item < top; item++) {
        struct qry_index index;
        bool known = false;
        BASE_TRY(take_index(walk, node_of(walk, *item), &index));
        for (size_t i = 0; i < *count; i++)
            known = known || qry_index_same(&(*indexes)[i], &index);
        if (!known)
            (*indexes)[(*count)++] = index;
    }
    return BASE_STATUS_OK;
}

static struct base_status take_document(struct walk *walk, struct qry_index **indexes,
                                        size_t *count)
{
    yaml_node_t *root = yaml_document_get_root_node(&walk->document);
    struct base_status status = BASE_STATUS_OK;
    if (!root)
        return status; /* an empty file */
    if (root->type != YAML_MAPPING_NODE)
        return BAD_AT(root, "the file must begin with \"indexes:\"");
    for (yaml_node_pair_t *pair = root->data.mapping.pairs.start;
         pair < root->data.mapping.pairs.top && !base_failed(status); pair++) {
        yaml_node_t *key = node_of(walk, pair->key);
        if (key->type != YAML_SCALAR_NODE || !base_bytes_eq_str(scalar(key), "indexes") ||
            *count > 0)
            status = BAD_AT(key, "only one key is known here: indexes");
        else
            status = take_indexes(walk, node_of(walk, pair->value), indexes, count);
    }
    return status;
}

static struct base_status check_directives(struct base_bytes yaml)
{
    size_t line = 1;
    for (size_t i = 0; i < yaml.len; i++) {
        if (yaml.data[i] == '%' && (i == 0 || yaml.data[i - 1] == '\n' || yaml.data[i - 1] == '\r'))
            return BAD("index.yaml line %zu: directives are not supported", line);
        line += yaml.data[i] == '\n';
    }
    return BASE_STATUS_OK;
}

static struct base_status check_event(const yaml_event_t *event, int *nesting)
{
    bool sequence = event->type == YAML_SEQUENCE_START_EVENT,
         mapping = event->type == YAML_MAPPING_START_EVENT;
    bool anchor = event->type == YAML_ALIAS_EVENT ||
                  (event->type == YAML_SCALAR_EVENT && event->data.scalar.anchor) ||
                  (sequence && event->data.sequence_start.anchor) ||
                  (mapping && event->data.mapping_start.anchor);
    *nesting += sequence || mapping;
    *nesting -= event->type == YAML_SEQUENCE_END_EVENT || event->type == YAML_MAPPING_END_EVENT;
    if (*nesting > NESTING_MAX)
        return BAD_AT(event, "nested deeper than %d", NESTING_MAX);
    return anchor ? BAD_AT(event, "anchors are not supported") : BASE_STATUS_OK;
}

/* What is no YAML at all is left to the real reading. */
static struct base_status check_events(struct base_bytes yaml)
{
    struct base_status status = BASE_STATUS_OK;
    yaml_parser_t parser;
    yaml_event_t event;
    bool more = true;
    int nesting = 0;
    BASE_ASSERT(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, yaml.data, yaml.len);
    while (more && !base_failed(status) && yaml_parser_parse(&parser, &event)) {
        more = event.type != YAML_STREAM_END_EVENT;
        status = check_event(&event, &nesting);
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    return status;
}

struct base_status qry_index_parse_yaml(struct base_bytes yaml, struct base_arena *arena,
                                        struct qry_index **indexes, size_t *count)
{
    struct walk walk = { .arena = arena };
    yaml_parser_t parser;
    struct base_status status;
    *count = 0;
    *indexes = NULL;
    if (yaml.len == 0) /* libyaml aborts when its input is NULL */
        return BASE_STATUS_OK;
    if (yaml.len > YAML_BYTES_MAX)
        return BAD("index.yaml is larger than %d bytes", YAML_BYTES_MAX);
    BASE_TRY(check_directives(yaml));
    BASE_TRY(check_events(yaml));
    BASE_ASSERT(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, yaml.data, yaml.len);
    if (!yaml_parser_load(&parser, &walk.document)) {
        status = BAD("index.yaml line %zu: %s", parser.problem_mark.line + 1,
                     parser.problem ? parser.problem : "not YAML");
    } else {
        status = take_document(&walk, indexes, count);
        yaml_document_delete(&walk.document);
    }
    yaml_parser_delete(&parser);
    return status;
}
