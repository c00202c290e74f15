/* datastore_schema.c: composite indexes, times to live and the concurrency mode. See datastore.h.
 * Google's emulators lack the service, so UNIMPLEMENTED only leads to a note. */
#include "common/missing.h"
#include "datastore.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"

#define PB(Type) Google__Firestore__Admin__V1__##Type
#define NAME(name) GOOGLE__FIRESTORE__ADMIN__V1__##name
#define METHOD(name) \
    &google__firestore__admin__v1__firestore_admin__service.methods[NAME(FIRESTORE_ADMIN__##name)]
#define INDEX(name) NAME(INDEX__##name)
#define MODE(name) NAME(DATABASE__CONCURRENCY_MODE__##name)

/* A composite index as a side lists it. */
struct index {
    const PB(Index) * message;
    const char *text;        /* for people, and indexes are compared by it */
    const char *keyless;     /* the same without an ascending key at its end */
    const char *why_omitted; /* NULL: Datastore's queries can use it, and it can be created */
    size_t field_count;      /* without a last field that is implied */
};

/* What one side has. All of it is in the pass's arena. */
struct schema {
    bool served;
    PB(Database) * database; /* NULL: it does not exist yet */
    struct index *indexes;
    PB(Field) * *ttls;
    size_t n_indexes, n_ttls;
    size_t index_count; /* of all kinds, not only the chosen ones */
};

static const char *database_name(struct copy *copy)
{
    return base_arena_printf(&copy->pass, "projects/%s/databases/%s", copy->project,
                             *copy->database ? copy->database : "(default)");
}

static ProtobufCBinaryData kind_name(struct copy *copy, struct base_bytes kind)
{
    return ch_data_str(base_arena_printf(&copy->pass, "%s/collectionGroups/%.*s",
                                         database_name(copy), BASE_FMT(kind)));
}

/* Takes apart "…/collectionGroups/KIND/fields/ID", or the same with "/indexes/". */
static struct base_bytes kind_of(ProtobufCBinaryData name, const char *collection,
                                 struct base_bytes *id)
{
    static const char groups[] = "/collectionGroups/";
    const uint8_t *end = name.data + name.len;
    const uint8_t *kind = name.len ? memmem(name.data, name.len, groups, strlen(groups)) : NULL;

    *id = BASE_BYTES_EMPTY;
    if (!kind)
        return BASE_BYTES_EMPTY;
    kind += strlen(groups);
    const uint8_t *rest = memmem(kind, (size_t)(end - kind), collection, strlen(collection));

    if (!rest)
        return BASE_BYTES_EMPTY;
    *id = base_bytes(rest + strlen(collection), (size_t)(end - rest) - strlen(collection));
    return base_bytes(kind, (size_t)(rest - kind));
}

static bool is_chosen(const struct copy *copy, struct base_bytes kind)
{
    for (size_t i = 0; i < copy->name_count; i++)
        if (base_bytes_eq_str(kind, copy->names[i]))
            return true;
    return copy->name_count == 0;
}

/* ---- indexes and times to live as text, by which they are compared ---- */

/* One server may put a name in backquotes, where another does not. */
static struct base_bytes unquoted(struct copy *copy, struct base_bytes name)
{
    struct base_buf plain = { 0 };

    if (name.len < 2 || name.data[0] != '`' || name.data[name.len - 1] != '`')
        return name;
    for (size_t i = 1; i + 1 < name.len; i++) {
        i += name.data[i] == '\\' && i + 2 < name.len;
        base_buf_put_u8(&plain, name.data[i]);
    }
    return base_buf_keep(&copy->pass, &plain);
}

static bool is_key(const PB(Index__IndexField) * field)
{
    return base_bytes_eq_str(ch_bytes_of(field->field_path), "__name__");
}

/* 0: the field is for arrays, vectors or text search. */
static int order_of(const PB(Index__IndexField) * field)
{
    return field->value_mode_case == INDEX(INDEX_FIELD__VALUE_MODE_ORDER) ? (int)field->order : 0;
}

/* 0: the field is not for vectors. */
static int dimension_of(const PB(Index__IndexField) * field)
{
    bool is_vector = field->value_mode_case == INDEX(INDEX_FIELD__VALUE_MODE_VECTOR_CONFIG);

    return is_vector ? field->vector_config->dimension : 0;
}

static bool has_vector(const PB(Index) * index)
{
    for (size_t i = 0; i < index->n_fields; i++)
        if (dimension_of(index->fields[i]))
            return true;
    return false;
}

/* The key of a vector index means nothing, and a server may list it anywhere. */
static const char *index_text(struct copy *copy, const PB(Index) * index, size_t count)
{
    bool ancestors = index->query_scope == INDEX(QUERY_SCOPE__COLLECTION_RECURSIVE);
    struct base_bytes id, kind = kind_of(index->name, "/indexes/", &id);
    struct base_buf text = { 0 };
    const char *comma = "";

    base_buf_printf(&text, "the %sindex %.*s(", ancestors ? "ancestor " : "", BASE_FMT(kind));
    for (size_t i = 0; i < count; i++) {
        struct base_bytes name = unquoted(copy, ch_bytes_of(index->fields[i]->field_path));
        bool descending = order_of(index->fields[i]) == INDEX(INDEX_FIELD__ORDER__DESCENDING);

        if (is_key(index->fields[i]) && has_vector(index))
            continue;
        base_buf_printf(&text, "%s%.*s%s", comma, BASE_FMT(name), descending ? " desc" : "");
        if (dimension_of(index->fields[i]))
            base_buf_printf(&text, " vector(%d)", dimension_of(index->fields[i]));
        comma = ", ";
    }
    base_buf_put_u8(&text, ')');
    return cli_one_line(&copy->pass, base_buf_keep(&copy->pass, &text));
}

static const char *why_omitted(const PB(Index) * index, size_t count)
{
    bool composite =
        index->api_scope == INDEX(API_SCOPE__DATASTORE_MODE_API) && !index->unique && count > 0;

    for (size_t i = 0; i < count; i++) {
        const PB(Index__IndexField) *field = index->fields[i];

        composite &= (order_of(field) || dimension_of(field)) && field->field_path.len > 0 &&
                     field->field_path.len <= QRY_NAME_MAX &&
                     (!is_key(field) || i + 1 == count || has_vector(index));
    }
    if (!composite)
        return "is not a composite index of Datastore, and does not carry over";
    if (count > QRY_INDEX_PROPERTIES_MAX)
        return "has too many properties, and does not carry over";
    return NULL;
}

static struct index index_of(struct copy *copy, const PB(Index) * message)
{
    size_t count = message->n_fields;
    bool has_key = count > 1 && is_key(message->fields[count - 1]);
    int key_order = has_key ? order_of(message->fields[count - 1]) : 0;
    bool ascends = key_order == INDEX(INDEX_FIELD__ORDER__ASCENDING);

    /* A server may or may not list the key that ends every index. */
    count -= has_key && key_order == order_of(message->fields[count - 2]);
    return (struct index){ message, index_text(copy, message, count),
                           index_text(copy, message, ascends ? message->n_fields - 1 : count),
                           why_omitted(message, count), count };
}

static struct base_bytes ttl_of(struct copy *copy, const PB(Field) * field, struct copy_ttl *ttl)
{
    const Google__Protobuf__Duration *offset = field->ttl_config->expiration_offset;
    struct base_bytes kind = kind_of(field->name, "/fields/", &ttl->property);

    ttl->offset_s = offset ? offset->seconds : 0;
    ttl->property = unquoted(copy, ttl->property);
    return kind;
}

static const char *ttl_text(struct copy *copy, const PB(Field) * field)
{
    struct copy_ttl ttl;
    struct base_bytes kind = ttl_of(copy, field, &ttl);

    return base_arena_printf(&copy->pass, "the time to live of %s, %lld s after %s",
                             cli_one_line(&copy->pass, kind), (long long)ttl.offset_s,
                             cli_one_line(&copy->pass, ttl.property));
}

static bool has_ttl(struct copy *copy, const struct schema *schema, const char *text)
{
    for (size_t i = 0; i < schema->n_ttls; i++)
        if (strcmp(ttl_text(copy, schema->ttls[i]), text) == 0)
            return true;
    return false;
}

/* ---- reading ---- */

/* The fields of the chosen kinds that the filter selects. */
static CH_WAITS struct base_status fields_read(struct copy *copy, struct copy_side *side,
                                               const char *filter, PB(Field) * **fields,
                                               size_t *count)
{
    PB(ListFieldsRequest) request = NAME(LIST_FIELDS_REQUEST__INIT);
    PB(ListFieldsResponse) * reply;
    struct base_bytes property;

    request.parent = kind_name(copy, BASE_BYTES_LIT("-"));
    request.filter = ch_data_str(filter);
    do {
        BASE_TRY(copy_call(side, METHOD(LIST_FIELDS), &request, &copy->pass, &reply));
        for (size_t i = 0; i < reply->n_fields; i++) {
            if (!is_chosen(copy, kind_of(reply->fields[i]->name, "/fields/", &property)))
                continue;
            BASE_GROW(&copy->pass, *fields, *count);
            (*fields)[(*count)++] = reply->fields[i];
        }
        request.page_token = reply->next_page_token;
    } while (request.page_token.len);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status indexes_read(struct copy *copy, struct copy_side *side,
                                                struct schema *schema)
{
    PB(ListIndexesRequest) request = NAME(LIST_INDEXES_REQUEST__INIT);
    PB(ListIndexesResponse) * reply;
    struct base_bytes id;

    if (!schema->database)
        return BASE_STATUS_OK;
    request.parent = kind_name(copy, BASE_BYTES_LIT("-"));
    do {
        BASE_TRY(copy_call(side, METHOD(LIST_INDEXES), &request, &copy->pass, &reply));
        schema->index_count += reply->n_indexes;
        for (size_t i = 0; i < reply->n_indexes; i++)
            if (is_chosen(copy, kind_of(reply->indexes[i]->name, "/indexes/", &id)))
                COPY_APPEND(&copy->pass, schema, indexes, index_of(copy, reply->indexes[i]));
        request.page_token = reply->next_page_token;
    } while (request.page_token.len);
    return BASE_STATUS_OK;
}

/* Reads all but the indexes. */
static CH_WAITS struct base_status schema_read(struct copy *copy, struct copy_side *side,
                                               struct schema *schema)
{
    PB(GetDatabaseRequest) request = NAME(GET_DATABASE_REQUEST__INIT);
    PB(Field) **fields = NULL;
    size_t count = 0;

    request.name = ch_data_str(database_name(copy));
    struct base_status status =
        copy_call(side, METHOD(GET_DATABASE), &request, &copy->pass, &schema->database);

    schema->served = status.code != BASE_UNIMPLEMENTED;
    if (base_failed(status))
        return base_status_unless(base_status_unless(status, BASE_UNIMPLEMENTED), BASE_NOT_FOUND);
    BASE_TRY(fields_read(copy, side, "ttlConfig:*", &fields, &count));
    for (size_t i = 0; i < count; i++)
        if (fields[i]->ttl_config)
            COPY_APPEND(&copy->pass, schema, ttls, fields[i]);
    return BASE_STATUS_OK;
}

/* ---- the survey ---- */

/* The source has listed only what its credentials may see. */
static void missing_note(struct copy *copy, const PB(ListDatabasesResponse) * reply)
{
    struct cli_nearest others = { *copy->database ? copy->database : "(default)" };

    for (size_t i = 0; i < reply->n_databases; i++) {
        const char *slash = strrchr(cli_str(copy->cli, reply->databases[i]->name), '/');

        if (slash)
            cli_nearest_offer(&others, slash + 1);
    }
    if (others.count && !reply->n_unreachable && strcmp(others.names[0], others.typed) != 0)
        fprintf(stderr, "note: database %s does not exist in the source. Existing databases: %s\n",
                others.typed, cli_nearest_text(&others, &copy->pass));
}

static CH_WAITS struct base_status other_databases_note(struct copy *copy)
{
    PB(ListDatabasesRequest) request = NAME(LIST_DATABASES_REQUEST__INIT);
    PB(ListDatabasesResponse) * reply;

    request.parent = ch_data_str(base_arena_printf(&copy->pass, "projects/%s", copy->project));
    struct base_status status =
        copy_call(&copy->source, METHOD(LIST_DATABASES), &request, &copy->pass, &reply);

    if (!base_failed(status))
        missing_note(copy, reply);
    for (size_t i = 0; !base_failed(status) && i < reply->n_databases; i++)
        if (!base_bytes_eq_str(ch_bytes_of(reply->databases[i]->name), database_name(copy)))
            copy_omit(copy, cli_one_line(&copy->pass, ch_bytes_of(reply->databases[i]->name)),
                      "needs a copy of its own, with --database");
    if (status.code == BASE_PERMISSION_DENIED)
        copy_omit(copy, "other databases (which these credentials may not list)",
                  "need copies of their own, with --database");
    return base_status_unless(status, BASE_PERMISSION_DENIED);
}

/* Every database lists its default, which is the field `*` of the kind __default__. If the list
 * fails, the general note on exemptions remains. */
static CH_WAITS void overrides_note(struct copy *copy)
{
    PB(Field) **fields = NULL;
    size_t count = 0;

    base_status_drop(
        fields_read(copy, &copy->source, "indexConfig.usesAncestorConfig:false", &fields, &count));
    for (size_t i = 0; i < count; i++) {
        struct base_bytes property, kind = kind_of(fields[i]->name, "/fields/", &property);

        if (fields[i]->index_config && !fields[i]->index_config->uses_ancestor_config &&
            !base_bytes_eq_str(kind, "__default__"))
            copy_omit(copy,
                      base_arena_printf(&copy->pass, "the single-field index settings of %s(%s)",
                                        cli_one_line(&copy->pass, kind),
                                        cli_one_line(&copy->pass, property)),
                      "do not carry over");
    }
}

static void database_note(const struct copy *copy, const PB(Database) * database)
{
    if (database->point_in_time_recovery_enablement ==
        NAME(DATABASE__POINT_IN_TIME_RECOVERY_ENABLEMENT__POINT_IN_TIME_RECOVERY_ENABLED))
        copy_omit(copy, "point-in-time recovery and its history", "do not carry over");
    if (database->delete_protection_state ==
        NAME(DATABASE__DELETE_PROTECTION_STATE__DELETE_PROTECTION_ENABLED))
        copy_omit(copy, "delete protection", "does not carry over");
    if (database->cmek_config)
        copy_omit(copy, "encryption with your own key", "does not carry over");
    if (database->concurrency_mode == MODE(OPTIMISTIC_WITH_ENTITY_GROUPS))
        copy_omit(copy, "the concurrency mode with entity groups", "becomes OPTIMISTIC");
}

struct base_status copy_datastore_settings_survey(struct copy *copy)
{
    struct schema source = { 0 };

    BASE_TRY(schema_read(copy, &copy->source, &source));
    copy_note(copy, "entities get new versions, and new times of creation and update; IAM "
                    "policies, backups and exemptions from built-in indexes do not carry over");
    copy_omit(copy,
              "entities' versions and times of creation and update, statistics, IAM policies, "
              "backups and exemptions from built-in indexes",
              NULL);
    const struct copy_ttl *ttls = NULL;

    for (size_t i = 0; i < source.n_ttls; i++) {
        struct copy_ttl *ttl = BASE_NEW(&copy->pass, struct copy_ttl);
        struct base_bytes kind = ttl_of(copy, source.ttls[i], ttl);

        copy_omit(copy,
                  base_arena_printf(&copy->pass, "expired entities of %s",
                                    cli_one_line(&copy->pass, kind)),
                  "are left out");
        ttl->kind = kind;
        ttl->next = ttls;
        ttls = ttl;
    }
    for (struct copy_set *set = copy->sets; set; set = set->hh.next) {
        set->schema = ttls;
        set->expires = false;
        for (const struct copy_ttl *ttl = ttls; ttl; ttl = ttl->next)
            set->expires |= !set->name.len || base_bytes_eq(ttl->kind, set->name);
    }
    if (source.database)
        copy->surveyed_id = ch_bytes_of(source.database->uid);
    if (!source.database || copy->surveyed)
        return BASE_STATUS_OK;
    database_note(copy, source.database);
    overrides_note(copy);
    return other_databases_note(copy);
}

/* ---- changing the target ---- */

/* A server refuses an update with this mask, so --check can try the method with it. */
#define NO_FIELD "no_such_field"

static Google__Protobuf__FieldMask *mask_of(struct copy *copy, const char *path)
{
    Google__Protobuf__FieldMask *mask =
        CH_MESSAGE(&copy->pass, Google__Protobuf__FieldMask, google__protobuf__field_mask);

    COPY_APPEND(&copy->pass, mask, paths, ch_data_str(path));
    return mask;
}

static bool is_pessimistic(const PB(Database) * database)
{
    return database && database->concurrency_mode == MODE(PESSIMISTIC);
}

static const char *mode_text(const struct schema *schema)
{
    return is_pessimistic(schema->database) ? "the concurrency mode PESSIMISTIC"
                                            : "the concurrency mode OPTIMISTIC";
}

static CH_WAITS struct base_status mode_copy(struct copy *copy, const struct schema *source,
                                             const struct schema *target)
{
    PB(CreateDatabaseRequest) create = NAME(CREATE_DATABASE_REQUEST__INIT);
    PB(UpdateDatabaseRequest) update = NAME(UPDATE_DATABASE_REQUEST__INIT);
    PB(Database) database = NAME(DATABASE__INIT);
    bool pessimistic = is_pessimistic(source->database);
    void *reply;

    if (pessimistic == is_pessimistic(target->database))
        return BASE_STATUS_OK;
    BASE_TRY(copy_part_guard(copy, mode_text(source), BASE_BYTES_EMPTY));
    create.database = update.database = &database;
    database.name = ch_data_str(database_name(copy));
    update.update_mask = mask_of(copy, NO_FIELD);
    if (!copy_schema_step(copy, mode_text(source)))
        return copy_permission_check(copy, METHOD(UPDATE_DATABASE), &update);
    database.concurrency_mode = pessimistic ? MODE(PESSIMISTIC) : MODE(OPTIMISTIC);
    update.update_mask = mask_of(copy, "concurrency_mode");
    if (target->database)
        return copy_call(&copy->target, METHOD(UPDATE_DATABASE), &update, &copy->pass, &reply);
    database.name.len = 0;
    database.type = NAME(DATABASE__DATABASE_TYPE__DATASTORE_MODE);
    create.parent = ch_data_str(base_arena_printf(&copy->pass, "projects/%s", copy->project));
    create.database_id = ch_data_str(*copy->database ? copy->database : "(default)");
    return base_status_unless(/* A retry may find its own work. */
                              copy_call(&copy->target, METHOD(CREATE_DATABASE), &create,
                                        &copy->pass, &reply),
                              BASE_ALREADY_EXISTS);
}

static CH_WAITS struct base_status ttl_copy(struct copy *copy, const PB(Field) * wanted,
                                            const struct schema *target)
{
    PB(UpdateFieldRequest) request = NAME(UPDATE_FIELD_REQUEST__INIT);
    PB(Field__TtlConfig) config = NAME(FIELD__TTL_CONFIG__INIT);
    PB(Field) field = NAME(FIELD__INIT);
    struct copy_ttl ttl, present;
    struct base_bytes kind = ttl_of(copy, wanted, &ttl);
    const char *text = ttl_text(copy, wanted);
    void *reply;

    if (has_ttl(copy, target, text))
        return BASE_STATUS_OK;
    BASE_TRY(copy_part_guard(copy, text, BASE_BYTES_EMPTY));
    for (size_t i = 0; i < target->n_ttls && copy->mode != COPY_VERIFY; i++)
        if (base_bytes_eq(ttl_of(copy, target->ttls[i], &present), kind) &&
            !base_bytes_eq(present.property, ttl.property))
            return base_status_make(BASE_FAILED_PRECONDITION,
                                    "the target has %s, and a kind has only one; remove it there",
                                    ttl_text(copy, target->ttls[i]));
    field.name = wanted->name;
    request.field = &field;
    request.update_mask = mask_of(copy, NO_FIELD);
    if (!copy_schema_step(copy, text))
        return copy_permission_check(copy, METHOD(UPDATE_FIELD), &request);
    config.expiration_offset = wanted->ttl_config->expiration_offset;
    field.ttl_config = &config;
    request.update_mask = mask_of(copy, "ttl_config");
    return copy_call(&copy->target, METHOD(UPDATE_FIELD), &request, &copy->pass, &reply);
}

/* Google may end an index that was created without a key with an ascending one. */
static bool index_serves(const struct copy *copy, const struct index *present,
                         const struct index *wanted)
{
    return !present->why_omitted && !wanted->why_omitted &&
           (strcmp(present->text, wanted->text) == 0 ||
            (copy->target.is_google && strcmp(present->keyless, wanted->text) == 0));
}

/* The data matters more than an index, so a refusal is only a note. --verify misses the index. */
static CH_WAITS struct base_status index_create(struct copy *copy, const struct index *wanted)
{
    PB(CreateIndexRequest) request = NAME(CREATE_INDEX_REQUEST__INIT);
    PB(Index) index = *wanted->message;
    struct base_bytes id;
    void *reply;

    BASE_TRY(copy_part_guard(copy, wanted->text, BASE_BYTES_EMPTY));
    request.parent = kind_name(copy, kind_of(index.name, "/indexes/", &id));
    if (!copy_schema_step(copy, wanted->text))
        return copy_permission_check(copy, METHOD(CREATE_INDEX), &request);
    request.index = &index;
    index.name.len = 0;
    index.state = INDEX(STATE__STATE_UNSPECIFIED);
    if (index.query_scope != INDEX(QUERY_SCOPE__COLLECTION_RECURSIVE))
        index.query_scope = INDEX(QUERY_SCOPE__COLLECTION_GROUP);
    if (index.n_fields > QRY_INDEX_PROPERTIES_MAX)
        index.n_fields = wanted->field_count;
    struct base_status status =
        copy_call(&copy->target, METHOD(CREATE_INDEX), &request, &copy->pass, &reply);

    if (!base_failed(status) || status.code == BASE_ALREADY_EXISTS)
        copy_part_keep(copy, wanted->text, BASE_BYTES_EMPTY);
    if (status.code != BASE_INVALID_ARGUMENT && status.code != BASE_FAILED_PRECONDITION &&
        status.code != BASE_UNIMPLEMENTED && status.code != BASE_RESOURCE_EXHAUSTED)
        return base_status_unless(status, BASE_ALREADY_EXISTS);
    printf("note: %s does not carry over: %s\n", wanted->text, base_status_text(&status));
    base_status_free(&status);
    return BASE_STATUS_OK;
}

/* The source may have entities that an unfinished index cannot hold. The target would refuse those
 * if it had the index. So such an index is created after the data, when only its build can fail. */
static CH_WAITS struct base_status index_copy(struct copy *copy, const struct index *wanted,
                                              struct schema *target)
{
    const char *why = wanted->why_omitted;
    bool unfinished = wanted->message->state == INDEX(STATE__CREATING);

    for (size_t i = 0; i < target->n_indexes; i++) {
        if (!index_serves(copy, &target->indexes[i], wanted))
            continue;
        if (target->indexes[i].message->state != INDEX(STATE__READY) &&
            wanted->message->state != INDEX(STATE__NEEDS_REPAIR))
            copy_difference(copy, "not ready in the target", wanted->text);
        copy_part_keep(copy, wanted->text, BASE_BYTES_EMPTY);
        return BASE_STATUS_OK;
    }
    if (!why && wanted->message->state == INDEX(STATE__NEEDS_REPAIR))
        why = "has failed in the source, and does not carry over";
    if (!why && !copy->target.is_google && target->index_count >= QRY_INDEXES_MAX)
        why = "does not carry over, because the target has no room for more indexes";
    if (why) {
        copy_omit(copy, wanted->text, why);
        return BASE_STATUS_OK;
    }
    target->index_count += copy->mode != COPY_VERIFY;
    if (unfinished && copy->mode == COPY_WRITE && !copy->surveyed) {
        copy->schema_left = true;
        return BASE_STATUS_OK;
    }
    return index_create(copy, wanted);
}

static CH_WAITS struct base_status indexes_copy(struct copy *copy, struct schema *source,
                                                struct schema *target)
{
    BASE_TRY(indexes_read(copy, &copy->source, source));
    BASE_TRY(indexes_read(copy, &copy->target, target));
    for (size_t i = 0; i < source->n_indexes; i++)
        BASE_TRY(index_copy(copy, &source->indexes[i], target));
    for (size_t i = 0; i < target->n_indexes; i++) {
        bool wanted = false;

        for (size_t k = 0; k < source->n_indexes && !wanted; k++)
            wanted = index_serves(copy, &target->indexes[i], &source->indexes[k]);
        if (!wanted)
            copy_omit(copy,
                      base_arena_printf(&copy->pass, "%s of the target", target->indexes[i].text),
                      NULL);
    }
    return BASE_STATUS_OK;
}

/* Catching up leaves the schema alone. --verify names what has changed in it. */
struct base_status copy_datastore_schema(struct copy *copy)
{
    struct schema source = { 0 }, target = { 0 };

    if (copy->surveyed && !copy->schema_left)
        return BASE_STATUS_OK;
    BASE_TRY(schema_read(copy, &copy->source, &source));
    BASE_TRY(schema_read(copy, &copy->target, &target));
    if (!source.served || !target.served) {
        copy_note(copy,
                  "the %s has no admin API, so indexes, times to live and the concurrency mode "
                  "are left out",
                  source.served ? "target" : "source");
        copy_omit(copy,
                  "indexes, times to live and the concurrency mode, since a side has no admin API",
                  NULL);
        return BASE_STATUS_OK;
    }
    if (copy->schema_left)
        return indexes_copy(copy, &source, &target);
    BASE_TRY(mode_copy(copy, &source, &target));
    copy_part_keep(copy, mode_text(&source), BASE_BYTES_EMPTY);
    BASE_TRY(indexes_copy(copy, &source, &target));
    for (size_t i = 0; i < source.n_ttls; i++) {
        BASE_TRY(copy_obstacle(copy, ttl_copy(copy, source.ttls[i], &target)));
        copy_part_keep(copy, ttl_text(copy, source.ttls[i]), BASE_BYTES_EMPTY);
    }
    for (size_t i = 0; i < target.n_ttls; i++) {
        const char *text = ttl_text(copy, target.ttls[i]);

        if (!has_ttl(copy, &source, text))
            copy_difference(copy, "only in the target", text);
    }
    return BASE_STATUS_OK;
}
