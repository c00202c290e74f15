/* calls.c: see calls.h. */
#include "calls.h"

#include <ctype.h>

#include "google/bigtable/admin/v2/bigtable_instance_admin.strata.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/longrunning/operations.strata.h"
#include "queryapi/ds.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { TIMEOUT_MS = 70000, POLL_MS = 200, PAGE_SIZE = 1000 };

static const struct ch_method *method_find(const char *name)
{
    static const struct ch_service *const services[] = {
        &google__bigtable__admin__v2__bigtable_table_admin__service,
        &google__bigtable__admin__v2__bigtable_instance_admin__service,
        &google__longrunning__operations__service,
        &strata__tablet__v1__tabletmaster__service,
    };
    const struct ch_method *found = NULL;

    for (size_t s = 0; s < sizeof(services) / sizeof(services[0]); s++)
        for (size_t m = 0; m < services[s]->method_count && !found; m++)
            if (strcmp(services[s]->methods[m].name, name) == 0)
                found = &services[s]->methods[m];
    BASE_ASSERT(found);
    return found;
}

static const ProtobufCMessageDescriptor *type_of(const void *message)
{
    return ((const ProtobufCMessage *)message)->descriptor;
}

static void *field_of(const void *message, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(type_of(message), name);

    BASE_ASSERT(field);
    return (char *)message + field->offset;
}

struct base_status cli_bigtable_call(struct cli *cli, const char *method, const void *request,
                                     void *reply)
{
    bool reads = strncmp(method, "Get", 3) == 0 || strncmp(method, "List", 4) == 0;
    struct base_bytes master;
    void *unwanted;

    BASE_TRY(cli_name_get(
        cli, base_arena_printf(&cli->arena, "/%s/locks/tabletmaster", cli->cell.cell), &master));
    if (master.len == 0)
        return base_status_make(BASE_UNAVAILABLE, "no tabletmaster is the leader");
    cli->polls = true;
    struct base_status status =
        cli_call(cli, base_bytes_cstr(&cli->arena, master), method_find(method), request,
                 TIMEOUT_MS, reply ?: &unwanted);

    if (status.code == BASE_UNIMPLEMENTED)
        return base_status_wrap(status, "this command needs a newer cluster");
    if (!reads && (status.code == BASE_CANCELLED || status.code == BASE_DEADLINE_EXCEEDED))
        return base_status_wrap(status, "the cluster may still make the change");
    return status;
}

struct base_status cli_bigtable_request(struct cli *cli, const char *method, json_t *json,
                                        void *request)
{
    if (!json)
        return BAD("an argument is not valid UTF-8");
    return ch_proto_from_json(method_find(method)->request,
                              base_bytes_str(cli_json_keep(&cli->arena, json)), &cli->arena,
                              request);
}

struct base_status cli_bigtable_ask(struct cli *cli, const char *method, json_t *json, void *reply)
{
    void *request;

    BASE_TRY(cli_bigtable_request(cli, method, json, &request));
    return cli_bigtable_call(cli, method, request, reply);
}

struct base_status cli_bigtable_list(struct cli *cli, const char *method, json_t *json,
                                     struct cli_resources *list)
{
    const ProtobufCFieldDescriptor *items = &method_find(method)->reply->fields[0];
    void *request;
    char *page;

    BASE_ASSERT(items->label == PROTOBUF_C_LABEL_REPEATED);
    BASE_TRY(cli_bigtable_request(cli, method, json, &request));
    ProtobufCBinaryData *token = field_of(request, "page_token");

    *(int32_t *)field_of(request, "page_size") = PAGE_SIZE;
    do {
        BASE_TRY(cli_bigtable_call(cli, method, request, &page));
        void *const *messages = *(void ***)field_of(page, items->name);
        const size_t *count = (const void *)(page + items->quantifier_offset);

        for (size_t i = 0; i < *count; i++) {
            BASE_GROW(&cli->arena, list->at, list->count);
            list->at[list->count++] = messages[i];
        }
        *token = *(ProtobufCBinaryData *)field_of(page, "next_page_token");
    } while (token->len);
    return BASE_STATUS_OK;
}

struct base_status cli_bigtable_wait(struct cli *cli, ProtobufCBinaryData operation,
                                     const char *work, const char *stop)
{
    Google__Longrunning__GetOperationRequest request =
        GOOGLE__LONGRUNNING__GET_OPERATION_REQUEST__INIT;
    Google__Longrunning__Operation *state;
    struct base_status status;

    request.name = operation;
    do
        status = cli_bigtable_call(cli, "GetOperation", &request, &state);
    while (!base_failed(status) && !state->done && cli_poll(cli, POLL_MS, CH_NEVER));
    if (status.code == BASE_NOT_FOUND)
        return base_status_wrap(status, "%s was stopped", work);
    if (base_failed(status) && !ch_cancelled())
        return base_status_wrap(status, "%s goes on, but waiting for its end failed", work);
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a call that succeeds sets `state`.
    if (base_status_drop(status) != BASE_OK || !state->done)
        return base_status_make(
            BASE_CANCELLED, "interrupted, but %s goes on in the cluster. To stop it, run:\n  %s",
            work, stop);
    if (state->result_case == GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR)
        return base_status_make(BASE_ABORTED, "%s failed: %s", work,
                                cli_str(cli, state->error->message));
    return BASE_STATUS_OK;
}

/* ---- resources ----
 *
 * Google's APIs are regular. A resource's first field is its name, and a LogicalView has the
 * methods DeleteLogicalView and UpdateLogicalView, whose request has the field logicalView. */

const char *cli_resource_name(struct cli *cli, const void *resource)
{
    const ProtobufCFieldDescriptor *first = &type_of(resource)->fields[0];

    BASE_ASSERT(first->reserved_flags & CH_FIELD_STRING);
    return cli_str(cli, *(ProtobufCBinaryData *)field_of(resource, first->name));
}

struct base_status cli_resource_delete(struct cli *cli, const void *resource)
{
    return cli_bigtable_ask(
        cli, base_arena_printf(&cli->arena, "Delete%s", type_of(resource)->short_name),
        json_pack("{ss}", "name", cli_resource_name(cli, resource)), NULL);
}

struct base_status cli_resource_protect(struct cli *cli, const void *resource, bool on)
{
    const char *type = type_of(resource)->short_name, *name = cli_resource_name(cli, resource);
    const char *field = base_arena_printf(&cli->arena, "%c%s", tolower(*type), type + 1);

    BASE_TRY(cli_bigtable_ask(cli, base_arena_printf(&cli->arena, "Update%s", type),
                              json_pack("{s{sssb}ss}", field, "name", name, "deletionProtection",
                                        on, "updateMask", "deletionProtection"),
                              NULL));
    fprintf(cli_remarks(cli), "%s %s be deleted\n", name, on ? "cannot" : "can");
    return BASE_STATUS_OK;
}

bool cli_resource_is_protected(const void *resource)
{
    return *(protobuf_c_boolean *)field_of(resource, "deletion_protection");
}
