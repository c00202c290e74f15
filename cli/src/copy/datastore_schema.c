/* datastore_schema.c: composite indexes, times to live and the concurrency mode. See datastore.h.
 * Google's emulators lack the service, so UNIMPLEMENTED only leads to a note. */
#include "datastore.h"
#include "google/firestore/admin/v1/firestore_admin.strata.h"

#define PB(Type) Google__Firestore__Admin__V1__##Type
#define NAME(name) GOOGLE__FIRESTORE__ADMIN__V1__##name
#define METHOD(name) \
    &google__firestore__admin__v1__firestore_admin__service.methods[NAME(FIRESTORE_ADMIN__##name)]
#define MODE(name) NAME(DATABASE__CONCURRENCY_MODE__##name)

/* What one side has. All of it is in the pass's arena. */
struct schema {
    bool served;
    bool indexes_unknown;    /* Strata 1.1.0 does not list them here */
    PB(Database) * database; /* NULL: it does not exist yet */
    PB(Index) * *indexes;
    PB(Field) * *ttls;
    size_t n_indexes, n_ttls;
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

/* ---- reading ---- */

static CH_WAITS struct base_status ttls_read(struct copy *copy, struct copy_side *side,
                                             struct schema *schema)
{
    PB(ListFieldsRequest) request = NAME(LIST_FIELDS_REQUEST__INIT);
    PB(ListFieldsResponse) * reply;
    struct base_bytes property;

    request.parent = kind_name(copy, BASE_BYTES_LIT("-"));
    request.filter = ch_data_str("ttlConfig:*");
    do {
        BASE_TRY(copy_call(side, METHOD(LIST_FIELDS), &request, &copy->pass, &reply));
        for (size_t i = 0; i < reply->n_fields; i++)
            if (reply->fields[i]->ttl_config &&
                is_chosen(copy, kind_of(reply->fields[i]->name, "/fields/", &property)))
                COPY_APPEND(&copy->pass, schema, ttls, reply->fields[i]);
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

    request.parent = kind_name(copy, BASE_BYTES_LIT("-"));
    do {
        BASE_TRY(copy_call(side, METHOD(LIST_INDEXES), &request, &copy->pass, &reply));
        for (size_t i = 0; i < reply->n_indexes; i++)
            if (is_chosen(copy, kind_of(reply->indexes[i]->name, "/indexes/", &id)))
                COPY_APPEND(&copy->pass, schema, indexes, reply->indexes[i]);
        request.page_token = reply->next_page_token;
    } while (request.page_token.len);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status schema_read(struct copy *copy, struct copy_side *side,
                                               struct schema *schema)
{
    PB(GetDatabaseRequest) request = NAME(GET_DATABASE_REQUEST__INIT);

    request.name = ch_data_str(database_name(copy));
    struct base_status status =
        copy_call(side, METHOD(GET_DATABASE), &request, &copy->pass, &schema->database);

    schema->served = status.code != BASE_UNIMPLEMENTED;
    if (base_failed(status))
        return base_status_unless(base_status_unless(status, BASE_UNIMPLEMENTED), BASE_NOT_FOUND);
    BASE_TRY(ttls_read(copy, side, schema));
    if (!copy->surveyed)
        status = indexes_read(copy, side, schema);
    schema->indexes_unknown = status.code == BASE_UNIMPLEMENTED;
    return base_status_unless(status, BASE_UNIMPLEMENTED);
}

/* ---- indexes and times to live as text, by which they are compared ---- */

/* *composite is false for an index that only Google needs or has, such as a vector index. */
static const char *index_text(struct copy *copy, const PB(Index) * index, bool *composite)
{
    bool ancestors = index->query_scope == NAME(INDEX__QUERY_SCOPE__COLLECTION_RECURSIVE);
    struct base_bytes id, kind = kind_of(index->name, "/indexes/", &id);
    struct base_buf text = { 0 };
    size_t count = index->n_fields;

    /* A server may or may not list the key that ends every index. */
    if (count > 1 && index->fields[count - 1]->order == index->fields[count - 2]->order &&
        base_bytes_eq_str(ch_bytes_of(index->fields[count - 1]->field_path), "__name__"))
        count--;
    *composite = index->api_scope == NAME(INDEX__API_SCOPE__DATASTORE_MODE_API);
    base_buf_printf(&text, "the %sindex %.*s(", ancestors ? "ancestor " : "", BASE_FMT(kind));
    for (size_t i = 0; i < count; i++) {
        const PB(Index__IndexField) *field = index->fields[i];
        bool ordered = field->value_mode_case == NAME(INDEX__INDEX_FIELD__VALUE_MODE_ORDER);
        bool descending = ordered && field->order == NAME(INDEX__INDEX_FIELD__ORDER__DESCENDING);

        *composite &= ordered;
        base_buf_printf(&text, "%s%.*s%s", i ? ", " : "", BASE_FMT(ch_bytes_of(field->field_path)),
                        descending ? " desc" : "");
    }
    base_buf_put_u8(&text, ')');
    return cli_one_line(&copy->pass, base_buf_keep(&copy->pass, &text));
}

static struct base_bytes ttl_of(const PB(Field) * field, struct copy_ttl *ttl)
{
    const Google__Protobuf__Duration *offset = field->ttl_config->expiration_offset;

    ttl->offset_s = offset ? offset->seconds : 0;
    return kind_of(field->name, "/fields/", &ttl->property);
}

static const char *ttl_text(struct copy *copy, const PB(Field) * field)
{
    struct copy_ttl ttl;
    struct base_bytes kind = ttl_of(field, &ttl);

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

/* ---- the survey ---- */

static CH_WAITS struct base_status other_databases_note(struct copy *copy)
{
    PB(ListDatabasesRequest) request = NAME(LIST_DATABASES_REQUEST__INIT);
    PB(ListDatabasesResponse) * reply;

    request.parent = ch_data_str(base_arena_printf(&copy->pass, "projects/%s", copy->project));
    struct base_status status =
        copy_call(&copy->source, METHOD(LIST_DATABASES), &request, &copy->pass, &reply);

    for (size_t i = 0; !base_failed(status) && i < reply->n_databases; i++)
        if (!base_bytes_eq_str(ch_bytes_of(reply->databases[i]->name), database_name(copy)))
            copy_note(copy, "%s needs a copy of its own, with --database",
                      cli_one_line(&copy->pass, ch_bytes_of(reply->databases[i]->name)));
    return base_status_unless(status, BASE_PERMISSION_DENIED);
}

static void database_note(const struct copy *copy, const PB(Database) * database)
{
    if (database->point_in_time_recovery_enablement ==
        NAME(DATABASE__POINT_IN_TIME_RECOVERY_ENABLEMENT__POINT_IN_TIME_RECOVERY_ENABLED))
        copy_note(copy, "point-in-time recovery and its history do not carry over");
    if (database->delete_protection_state ==
        NAME(DATABASE__DELETE_PROTECTION_STATE__DELETE_PROTECTION_ENABLED))
        copy_note(copy, "delete protection does not carry over");
    if (database->cmek_config)
        copy_note(copy, "encryption with your own key does not carry over");
    if (database->concurrency_mode == MODE(OPTIMISTIC_WITH_ENTITY_GROUPS))
        copy_note(copy, "the concurrency mode with entity groups becomes OPTIMISTIC");
}

struct base_status copy_datastore_settings_survey(struct copy *copy)
{
    struct schema source = { 0 };

    BASE_TRY(schema_read(copy, &copy->source, &source));
    copy_note(copy, "entities get new versions, and new times of creation and update; IAM "
                    "policies, backups and exemptions from built-in indexes do not carry over");
    for (size_t i = 0; i < source.n_ttls; i++) {
        struct copy_ttl *ttl = BASE_NEW(&copy->pass, struct copy_ttl);
        struct base_bytes kind = ttl_of(source.ttls[i], ttl);

        copy_note(copy, "expired entities of %s are left out", cli_one_line(&copy->pass, kind));
        for (struct copy_set *set = copy->sets; set; set = set->hh.next)
            if (base_bytes_eq(set->name, kind))
                set->schema = ttl;
    }
    if (!source.database || copy->surveyed)
        return BASE_STATUS_OK;
    database_note(copy, source.database);
    return other_databases_note(copy);
}

/* ---- changing the target ---- */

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

static CH_WAITS struct base_status mode_copy(struct copy *copy, const struct schema *source,
                                             const struct schema *target)
{
    PB(CreateDatabaseRequest) create = NAME(CREATE_DATABASE_REQUEST__INIT);
    PB(UpdateDatabaseRequest) update = NAME(UPDATE_DATABASE_REQUEST__INIT);
    PB(Database) database = NAME(DATABASE__INIT);
    bool pessimistic = is_pessimistic(source->database);
    void *reply;

    if (pessimistic == is_pessimistic(target->database) ||
        !copy_schema_step(copy, pessimistic ? "the concurrency mode PESSIMISTIC"
                                            : "the concurrency mode OPTIMISTIC"))
        return BASE_STATUS_OK;
    database.concurrency_mode = pessimistic ? MODE(PESSIMISTIC) : MODE(OPTIMISTIC);
    create.database = update.database = &database;
    if (!target->database) {
        database.type = NAME(DATABASE__DATABASE_TYPE__DATASTORE_MODE);
        create.parent = ch_data_str(base_arena_printf(&copy->pass, "projects/%s", copy->project));
        create.database_id = ch_data_str(*copy->database ? copy->database : "(default)");
        return copy_call(&copy->target, METHOD(CREATE_DATABASE), &create, &copy->pass, &reply);
    }
    database.name = ch_data_str(database_name(copy));
    update.update_mask = mask_of(copy, "concurrency_mode");
    return copy_call(&copy->target, METHOD(UPDATE_DATABASE), &update, &copy->pass, &reply);
}

static CH_WAITS struct base_status ttl_copy(struct copy *copy, const PB(Field) * wanted)
{
    PB(UpdateFieldRequest) request = NAME(UPDATE_FIELD_REQUEST__INIT);
    PB(Field__TtlConfig) config = NAME(FIELD__TTL_CONFIG__INIT);
    PB(Field) field = NAME(FIELD__INIT);
    void *reply;

    config.expiration_offset = wanted->ttl_config->expiration_offset;
    field.name = wanted->name;
    field.ttl_config = &config;
    request.field = &field;
    request.update_mask = mask_of(copy, "ttl_config");
    return copy_call(&copy->target, METHOD(UPDATE_FIELD), &request, &copy->pass, &reply);
}

static CH_WAITS struct base_status index_copy(struct copy *copy, const PB(Index) * wanted,
                                              const struct schema *target)
{
    PB(CreateIndexRequest) request = NAME(CREATE_INDEX_REQUEST__INIT);
    PB(Index) index = *wanted;
    struct base_bytes id;
    bool composite;
    const char *text = index_text(copy, wanted, &composite);
    void *reply;

    if (!composite) {
        copy_note(copy, "%s is not a composite index of Datastore, and does not carry over", text);
        return BASE_STATUS_OK;
    }
    for (size_t i = 0; i < target->n_indexes; i++) {
        if (strcmp(index_text(copy, target->indexes[i], &composite), text) != 0)
            continue;
        if (target->indexes[i]->state != NAME(INDEX__STATE__READY))
            copy_difference(copy, "not ready in the target", text);
        return BASE_STATUS_OK;
    }
    if (!copy_schema_step(copy, text))
        return BASE_STATUS_OK;
    request.parent = kind_name(copy, kind_of(wanted->name, "/indexes/", &id));
    request.index = &index;
    index.name.len = 0;
    index.state = NAME(INDEX__STATE__STATE_UNSPECIFIED);
    return base_status_unless(
        copy_call(&copy->target, METHOD(CREATE_INDEX), &request, &copy->pass, &reply),
        BASE_ALREADY_EXISTS);
}

/* Catching up leaves the schema alone. --verify names what has changed in it. */
struct base_status copy_datastore_schema(struct copy *copy)
{
    struct schema source = { 0 }, target = { 0 };

    if (copy->surveyed)
        return BASE_STATUS_OK;
    BASE_TRY(schema_read(copy, &copy->source, &source));
    BASE_TRY(schema_read(copy, &copy->target, &target));
    if (!source.served || !target.served) {
        printf("note: the %s has no admin API, so indexes, times to live and the concurrency mode "
               "are left out\n",
               source.served ? "target" : "source");
        return BASE_STATUS_OK;
    }
    if (source.indexes_unknown)
        printf("note: the source does not list its indexes; load them with strata index load\n");
    BASE_TRY(mode_copy(copy, &source, &target));
    for (size_t i = 0; i < source.n_indexes; i++)
        BASE_TRY(index_copy(copy, source.indexes[i], &target));
    for (size_t i = 0; i < source.n_ttls; i++) {
        const char *text = ttl_text(copy, source.ttls[i]);

        if (!has_ttl(copy, &target, text) && copy_schema_step(copy, text))
            BASE_TRY(ttl_copy(copy, source.ttls[i]));
    }
    for (size_t i = 0; i < target.n_ttls; i++) {
        const char *text = ttl_text(copy, target.ttls[i]);

        if (!has_ttl(copy, &source, text))
            copy_difference(copy, "only in the target", text);
    }
    return BASE_STATUS_OK;
}
