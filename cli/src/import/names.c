/* names.c: see columns.h. It finds columns by their names, and applies the flags that name them. */
#include "base/codec.h"
#include "columns.h"
#include "common/origin.h"
#include "dialect/dialect.h"

enum { SLOTS = 2 * CLI_COLUMNS_MAX };

/* Takes the next item of a flag's list, in place. A backslash makes a comma part of the item. */
static char *item_take(char **list)
{
    char *item = *list, *from = item, *to = item;

    for (; *from && *from != ','; *to++ = *from++)
        from += from[0] == '\\' && from[1] == ',';
    *list = *from ? from + 1 : NULL;
    *to = '\0';
    return item;
}

static char *list_copy(const struct cli_schema *schema, const char *list)
{
    return list ? base_arena_strdup(schema->arena, list) : NULL;
}

/* ---- finding ---- */

struct base_bytes cli_name_spelled(const struct cli_schema *schema, struct base_bytes name)
{
    return schema->fields ? cli_bigquery_name_spell(schema->fields, schema->arena, name) : name;
}

/* The slot that has the name, or else the empty one for it. */
static struct cli_column **slot_of(struct cli_schema *schema, struct cli_column_set *set,
                                   struct base_bytes name)
{
    size_t at = base_hash(name.data, name.len, 0) % SLOTS;

    if (!set->by_hash)
        set->by_hash = BASE_NEW_ARRAY(schema->arena, struct cli_column *, SLOTS);
    while (set->by_hash[at] && !base_bytes_eq(set->by_hash[at]->name, name))
        at = (at + 1) % SLOTS;
    return &set->by_hash[at];
}

static struct cli_column *column_add(struct cli_schema *schema, struct cli_column_set *set,
                                     struct base_bytes name)
{
    struct cli_column *column = BASE_NEW(schema->arena, struct cli_column);

    column->name = base_bytes_dup(schema->arena, name);
    column->is_inner = set == &schema->inner;
    column->spelling.name_space = schema->name_space;
    /* JSON is read once before the flags are applied, and this column may be one that fails. */
    for (char *list = column->is_inner ? NULL : list_copy(schema, schema->flags->omit); list;) {
        const char *item = item_take(&list);

        column->omitted |= schema->fields ? cli_is_word(name, item) : base_bytes_eq_str(name, item);
    }
    BASE_GROW(schema->arena, set->columns, set->count);
    return set->columns[set->count++] = column;
}

struct base_status cli_schema_column(struct cli_schema *schema, struct base_bytes name,
                                     struct cli_column **column)
{
    struct cli_column **slot = slot_of(schema, &schema->outer, name);

    *column = *slot;
    if (*column)
        return BASE_STATUS_OK;
    if (name.len > QRY_NAME_MAX)
        return BAD("a property's name is longer than %d bytes", QRY_NAME_MAX);
    if (schema->outer.count == CLI_COLUMNS_MAX)
        return BAD("the file has more than %d property names", CLI_COLUMNS_MAX);
    *column = *slot = column_add(schema, &schema->outer, name);
    return BASE_STATUS_OK;
}

struct cli_column *cli_schema_inner(struct cli_schema *schema, struct base_bytes name, bool named)
{
    if (name.len > QRY_NAME_MAX)
        return NULL;
    struct cli_column **slot = slot_of(schema, &schema->inner, name);

    if (!*slot && schema->inner.count < (named ? CLI_COLUMNS_MAX : CLI_INNER_COLUMNS_MAX))
        *slot = column_add(schema, &schema->inner, name);
    return *slot;
}

struct base_status cli_schema_find(struct cli_schema *schema, const char *flag,
                                   struct base_bytes name, struct cli_column **column)
{
    const char *word = base_bytes_cstr(schema->arena, cli_trimmed(name));
    struct cli_column *trimmed = NULL;
    size_t alike = 0;

    for (size_t i = 0; i < schema->outer.count; i++) {
        struct cli_column *one = schema->outer.columns[i];

        if (base_bytes_eq(one->name, name)) {
            *column = one;
            return BASE_STATUS_OK;
        }
        trimmed = base_bytes_eq_str(one->name, word) ? one : trimmed;
        if (cli_is_word(one->name, word)) {
            *column = one;
            alike++;
        }
    }
    if (trimmed)
        *column = trimmed;
    /* With a schema, columns are alike only if it lacks them, and then all must be omitted. */
    return trimmed || alike == 1 || (alike > 1 && schema->fields)
               ? BASE_STATUS_OK
               : BAD("%s: there is no column \"%s\"", flag, cli_cell_shown(schema->arena, name));
}

/* ---- the flags ---- */

/* A name with a point is that of an inner column, unless a column of the file has it. */
static struct base_status declared_find(struct cli_schema *schema, const char *flag,
                                        struct base_bytes name, struct cli_column **column)
{
    struct base_status status = cli_schema_find(schema, flag, name, column);

    if (!base_failed(status) || !memchr(name.data, '.', name.len))
        return status;
    *column = cli_schema_inner(schema, cli_name_spelled(schema, cli_trimmed(name)), true);
    if (!*column)
        return status;
    base_status_free(&status);
    return BASE_STATUS_OK;
}

static struct base_status type_declare(struct cli_schema *schema, const char *item)
{
    const char *colon = strrchr(item, ':');
    enum cli_as type = colon ? cli_as_named(cli_trimmed(base_bytes_str(colon + 1))) : CLI_AS_NONE;
    struct cli_column *column;

    if (!colon || type == CLI_AS_NONE)
        return BAD("--types: \"%s\" is not NAME:TYPE; the types are text, integer, double, "
                   "boolean, timestamp, blob, key, point and json",
                   cli_cell_shown(schema->arena, base_bytes_str(item)));
    BASE_TRY(declared_find(schema, "--types", base_bytes(item, (size_t)(colon - item)), &column));
    *column = (struct cli_column){ column->name,
                                   type,
                                   true,
                                   .is_inner = column->is_inner,
                                   .is_label = column->is_label,
                                   .spelling.name_space = schema->name_space };
    return BASE_STATUS_OK;
}

/* The length of the names of the objects that an inner column lies in, with their points. */
static size_t path_length(const struct cli_column *column)
{
    const uint8_t *point =
        column->is_inner ? memrchr(column->name.data, '.', column->name.len) : NULL;

    return point ? (size_t)(point + 1 - column->name.data) : 0;
}

/* A member stays in its object, so offer.cost:price and offer.cost:offer.price are the same. */
static struct base_status rename_declare(struct cli_schema *schema, const char *item)
{
    const char *colon = strrchr(item, ':');
    struct cli_column *column;

    if (!colon || !colon[1])
        return BAD("--rename: \"%s\" is not OLD:NEW",
                   cli_cell_shown(schema->arena, base_bytes_str(item)));
    BASE_TRY(declared_find(schema, "--rename", base_bytes(item, (size_t)(colon - item)), &column));
    struct base_bytes path = base_bytes(column->name.data, path_length(column));

    column->new_name = colon + 1;
    if (base_bytes_starts_with(cli_name_spelled(schema, base_bytes_str(colon + 1)), path))
        column->new_name += path.len;
    if (cli_name_is_reserved(base_bytes_str(column->new_name)))
        return BAD("--rename: Datastore reserves the name %s; --key names a column of keys",
                   column->new_name);
    qry_names_add(schema->arena, &schema->new_names, base_bytes_str(column->new_name));
    return BASE_STATUS_OK;
}

struct base_status cli_schema_declare(struct cli_schema *schema)
{
    const struct cli_import_flags *flags = schema->flags;
    struct cli_column *column;

    for (char *list = list_copy(schema, flags->types); list;)
        BASE_TRY(type_declare(schema, item_take(&list)));
    for (char *list = list_copy(schema, flags->rename); list;)
        BASE_TRY(rename_declare(schema, item_take(&list)));
    for (char *list = list_copy(schema, flags->unindexed); list; column->unindexed = true)
        BASE_TRY(declared_find(schema, "--unindexed", base_bytes_str(item_take(&list)), &column));
    for (char *list = list_copy(schema, flags->omit); list; column->omitted = true)
        BASE_TRY(declared_find(schema, "--omit", base_bytes_str(item_take(&list)), &column));
    return BASE_STATUS_OK;
}

/* ---- advice ---- */

/* Appends a name so that item_take and cli_schema_find give its column. */
static void name_put(struct base_buf *list, struct base_bytes name)
{
    for (size_t i = 0; i < name.len; i++)
        base_buf_printf(list, name.data[i] == ',' ? "\\%c" : "%c", name.data[i]);
}

static const char *list_keep(const struct cli_schema *schema, struct base_buf *list)
{
    return cli_shell_word(schema->arena, base_buf_keep_str(schema->arena, list));
}

const char *cli_types_flag(const struct cli_schema *schema, struct base_bytes name,
                           enum cli_as type)
{
    struct base_buf list = { 0 };

    name_put(&list, name);
    base_buf_printf(&list, ":%s", cli_as_names[type]);
    return base_arena_printf(schema->arena, "--types %s", list_keep(schema, &list));
}

/* A name for a reserved column that no other has: __type__ becomes type, or else type_. */
static struct base_bytes name_propose(struct cli_schema *schema, const struct cli_column *column)
{
    struct cli_column_set *set = column->is_inner ? &schema->inner : &schema->outer;
    size_t path = path_length(column), from = path, end = column->name.len;
    struct base_buf name = { 0 };

    while (from < end && column->name.data[from] == '_')
        from++;
    while (from < end && column->name.data[end - 1] == '_')
        end--;
    base_buf_put(&name, column->name.data, path);
    base_buf_put(&name, column->name.data + from, end - from);
    while (name.len == path || *slot_of(schema, set, base_buf_bytes(&name)))
        base_buf_put_u8(&name, '_');
    struct base_bytes whole = base_buf_keep(schema->arena, &name);

    return base_bytes(whole.data + path, whole.len - path);
}

/* The flags name all reserved columns of the file, so that one more try is enough. */
static struct base_status reserved_refuse(struct cli_schema *schema, struct base_bytes name)
{
    struct base_buf omit = { 0 }, rename = { 0 };

    for (size_t i = 0; i < schema->outer.count + schema->inner.count; i++) {
        const struct cli_column *column = i < schema->outer.count
                                              ? schema->outer.columns[i]
                                              : schema->inner.columns[i - schema->outer.count];

        if (!column->is_reserved)
            continue;
        base_buf_put_str(&rename, omit.len > 0 ? "," : "");
        base_buf_put_str(&omit, omit.len > 0 ? "," : "");
        name_put(&omit, column->name);
        name_put(&rename, column->name);
        base_buf_put_u8(&rename, ':');
        name_put(&rename, name_propose(schema, column));
    }
    return BAD("Datastore reserves the name %s, as it begins and ends with two underscores; leave "
               "out such columns with --omit %s or keep them with --rename %s",
               cli_cell_shown(schema->arena, name), list_keep(schema, &omit),
               list_keep(schema, &rename));
}

/* ---- stored names ---- */

bool cli_name_is_reserved(struct base_bytes name)
{
    return name.len >= 4 && memcmp(name.data, "__", 2) == 0 &&
           memcmp(name.data + name.len - 2, "__", 2) == 0;
}

struct base_status cli_property_add(struct cli_schema *schema, struct base_arena *arena,
                                    const struct cli_column *column, struct base_bytes name,
                                    qry_value *value, qry_entity *entity)
{
    if (column && column->is_reserved)
        return reserved_refuse(schema, name);
    if (column && column->new_name)
        name = base_bytes_str(column->new_name);
    /* The readers refuse a name that comes twice, so only a new name can be taken. A search for
     * every name would cost the square of the number of columns in each row. */
    bool is_new = false;

    for (size_t i = 0; i < schema->new_names.count && !is_new; i++)
        is_new = base_bytes_eq(schema->new_names.names[i], name);
    if (is_new && cli_entity_get(entity, name))
        return BAD("--rename gives two values the name %s; choose another, or give --omit for one",
                   cli_cell_shown(arena, name));
    cli_entity_add(arena, entity, name, value);
    return BASE_STATUS_OK;
}
