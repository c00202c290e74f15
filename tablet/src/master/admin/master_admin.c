/* master_admin.c: runs the calls of the admin API, and has the checks that its handlers share. */
#include "master_admin.h"

#include <stdlib.h>

#include "chassis/proto.h"

struct tab_admin_entry { /* a method of this master */
    struct tab_admin_entry *next;
    struct tab_master *master;
    const struct tab_admin_method *method;
};

ch_time tab_admin_deadline(struct tab_master *master, const struct ch_call *call)
{
    ch_time deadline = ch_call_deadline(call),
            most = ch_in(master->env, TAB_ADMIN_TIMEOUT_S * CH_S);
    return deadline < most ? deadline : most;
}

/* A change is kept whole, in its record and in its operation. Only families and splits may be
 * many, and master_quota.h limits those. */
static struct base_status check_size(const ProtobufCMessage *change)
{
    size_t bytes = protobuf_c_message_get_packed_size(change);
    if (bytes <= TAB_CHANGE_BYTES_MAX ||
        change->descriptor == &google__bigtable__admin__v2__create_table_request__descriptor ||
        change->descriptor == &strata__tablet__v1__create_unfinished_table_request__descriptor ||
        change->descriptor ==
            &google__bigtable__admin__v2__modify_column_families_request__descriptor)
        return BASE_STATUS_OK;
    return base_status_make(BASE_INVALID_ARGUMENT, "The request has %zu bytes; the limit is %d",
                            bytes, TAB_CHANGE_BYTES_MAX);
}

static CH_WAITS struct base_status on_call(void *self, struct ch_call *call, const void *request,
                                           void **reply)
{
    const struct tab_admin_entry *entry = self;
    struct tab_master *master = entry->master;
    struct tab_admin admin = { master, tab_admin_deadline(master, call), ch_call_arena(call) };
    admin.for_viewer = ch_call_identity(call).kind == CH_VIEWER;
    admin.strict = ch_call_metadata(call, TAB_STRICT_KEY).len > 0;
    BASE_TRY(tab_master_check(master));
    if (!entry->method->alone)
        return entry->method->fn(&admin, request, reply);
    BASE_TRY(check_size(request));
    BASE_TRY(ch_outcome_status(ch_mutex_lock(&master->schema, admin.deadline),
                               "waiting for another change of tables or instances"));
    struct base_status status = entry->method->fn(&admin, request, reply);
    ch_mutex_unlock(&master->schema);
    return status;
}

void tab_admin_handle(struct tab_master *master, const struct ch_service *service,
                      const struct tab_admin_method *methods, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct tab_admin_entry *entry = base_malloc(sizeof(*entry));
        *entry = (struct tab_admin_entry){ master->admin_entries, master, &methods[i] };
        master->admin_entries = entry;
        ch_server_handle(master->rpc, &service->methods[methods[i].method], on_call, entry);
    }
}

void tab_admin_free(struct tab_master *master)
{
    while (master->admin_entries) {
        struct tab_admin_entry *entry = master->admin_entries;
        master->admin_entries = entry->next;
        free(entry);
    }
}

struct tab_marking tab_admin_marking(const struct tab_admin *admin)
{
    const struct tab_master *master = admin->master;
    return (struct tab_marking){ master->env, master->naming, master->cell, admin->deadline,
                                 admin->arena };
}

/* ---- names ---- */

struct base_status tab_check_id(const char *field, struct base_bytes id, size_t max)
{
    bool good = id.len > 0 && id.len <= max;
    for (size_t i = 0; good && i < id.len; i++) {
        uint8_t c = id.data[i];
        bool word =
            c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        good = word || ((c == '-' || c == '.') && i > 0);
    }
    if (good)
        return BASE_STATUS_OK;
    struct base_arena arena = { 0 };
    struct base_status status =
        base_status_make(BASE_INVALID_ARGUMENT,
                         "Invalid %s \"%s\": must match [_a-zA-Z0-9][-_.a-zA-Z0-9]* "
                         "and be at most %zu characters",
                         field, base_bytes_show(&arena, id, 100), max);
    base_arena_free(&arena);
    return status;
}

struct base_status tab_check_short_id(const char *field, struct base_bytes id, size_t max)
{
    enum { LEAST = 6 };
    bool good = id.len >= LEAST && id.len <= max && id.data[0] >= 'a' && id.data[0] <= 'z' &&
                id.data[id.len - 1] != '-';
    for (size_t i = 0; good && i < id.len; i++)
        good = id.data[i] == '-' || (id.data[i] >= 'a' && id.data[i] <= 'z') ||
               (id.data[i] >= '0' && id.data[i] <= '9');
    if (good)
        return BASE_STATUS_OK;
    struct base_arena arena = { 0 };
    struct base_status status = base_status_make(
        BASE_INVALID_ARGUMENT,
        "Invalid %s \"%s\": must be %d to %zu lower-case letters, digits and hyphens, begin with a "
        "letter and not end with a hyphen",
        field, base_bytes_show(&arena, id, 100), LEAST, max);
    base_arena_free(&arena);
    return status;
}

struct base_status tab_check_parent(struct base_bytes parent)
{
    static const char *const words[] = { "projects/", "/instances/" };
    struct base_bytes rest = parent;
    bool good = base_bytes_starts_with(rest, base_bytes_str(words[0])) &&
                rest.len <= TAB_PARENT_MAX && !memchr(rest.data, 0, rest.len);
    if (good) {
        rest = base_bytes(rest.data + 9, rest.len - 9);
        const uint8_t *slash = memchr(rest.data, '/', rest.len);
        good = slash && slash > rest.data;
        if (good) {
            rest = base_bytes(slash, rest.len - (size_t)(slash - rest.data));
            good = base_bytes_starts_with(rest, base_bytes_str(words[1])) && rest.len > 11 &&
                   !memchr(rest.data + 11, '/', rest.len - 11);
        }
    }
    if (good)
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_INVALID_ARGUMENT,
        "Invalid parent \"%.*s\": expected projects/<project>/instances/<instance>",
        parent.len < 200 ? (int)parent.len : 200, parent.len ? (const char *)parent.data : "");
}

struct base_bytes tab_name_head(struct base_bytes name, int parts)
{
    size_t len = 0;
    while (len < name.len && (name.data[len] != '/' || --parts > 0))
        len++;
    return base_bytes(name.data, len);
}

struct base_bytes tab_name_id(struct base_bytes name)
{
    size_t at = name.len;
    while (at > 0 && name.data[at - 1] != '/')
        at--;
    return at ? base_bytes(name.data + at, name.len - at) : name;
}

bool tab_name_has(struct base_bytes name, int parts, const char *kind)
{
    size_t at = tab_name_head(name, parts).len;
    return at < name.len &&
           base_bytes_starts_with(base_bytes(name.data + at, name.len - at), base_bytes_str(kind));
}

const char *tab_list_prefix(struct base_bytes parent, const char *kind, struct base_arena *arena)
{
    bool every = parent.len > 2 && memcmp(parent.data + parent.len - 2, "/-", 2) == 0;
    if (base_bytes_eq_str(parent, "projects/-/instances/-"))
        return "projects/";
    return every ? base_arena_printf(arena, "%.*s", (int)parent.len - 1, (const char *)parent.data)
                 : base_arena_printf(arena, "%.*s/%s/", BASE_FMT(parent), kind);
}

const char *tab_digest(const ProtobufCMessage *message, struct base_arena *arena)
{
    struct base_bytes bytes = ch_proto_bytes(arena, message);
    uint64_t hash = base_hash(bytes.data, bytes.len, 0);
    return base_arena_printf(arena, "%016llx", (unsigned long long)hash);
}

/* ---- masks ---- */

static bool at_or_below(struct base_bytes path, const char *top)
{
    size_t len = strlen(top);
    return base_bytes_starts_with(path, base_bytes_str(top)) &&
           (path.len == len || path.data[len] == '.');
}

bool tab_mask_has(const Google__Protobuf__FieldMask *mask, const char *path)
{
    for (size_t i = 0; mask && i < mask->n_paths; i++)
        if (at_or_below(ch_bytes_of(mask->paths[i]), path))
            return true;
    return false;
}

struct base_status tab_apply_mask(ProtobufCMessage *to, const ProtobufCMessage *from,
                                  const Google__Protobuf__FieldMask *mask,
                                  const char *const *changeable, struct base_arena *arena)
{
    if (!from || !mask || mask->n_paths == 0)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "Error in field 'update_mask' : must name what is to be changed");
    for (size_t i = 0; i < mask->n_paths; i++) {
        struct base_bytes path = ch_bytes_of(mask->paths[i]);
        bool may = false;
        for (size_t c = 0; changeable[c] && !may; c++)
            may = at_or_below(path, changeable[c]);
        if (!may)
            return base_status_make(BASE_INVALID_ARGUMENT,
                                    "Error in field 'update_mask' : '%.*s' cannot be changed",
                                    BASE_FMT(path));
        struct base_status status = ch_proto_set_path(to, from, path, arena);
        if (base_failed(status))
            return base_status_wrap(status, "Error in field 'update_mask' ");
    }
    return BASE_STATUS_OK;
}
