/* side.c: see side.h. */
#include "side.h"

#include "base/backoff.h"
#include "base/hex.h"
#include "chassis/levels.h"
#include "chassis/net.h"

enum {
    REPLY_BYTES_MAX = 320 << 20, /* a row of 256 MiB may come in one message */
    CALL_S = 120,
    RETRIES_MAX = 20,           /* about three minutes, which outlasts a quota of one minute */
    RETRIES_BROKEN_MAX = 10,    /* the same codes also report a server's lasting faults */
    RETRIES_UNANSWERED_MAX = 5, /* about two seconds */
    RETRIES_UNAUTHENTICATED_MAX = 3,
    RETRIES_SILENT = 5,
    RETRY_SILENT_MS = 10000, /* a server that asks for a longer pause is quoted at once */
    /* Google gives a whole project 10 reads of tables' schemas a second. The copy takes half of
     * that, and with the burst at most 9 in any second. */
    ADMIN_READS_A_SECOND = 5,
    ADMIN_READS_BURST = 3,
    ADMIN_WRITES_A_SECOND = 1
};

static bool is_google_host(const char *address)
{
    return strcasestr(address, ".googleapis.com:") != NULL;
}

static const char *admin_address(const char *address)
{
    if (strcmp(address, "datastore.googleapis.com:443") == 0)
        return "firestore.googleapis.com:443";
    if (strcmp(address, "bigtable.googleapis.com:443") == 0)
        return "bigtableadmin.googleapis.com:443";
    return address;
}

/* A proxy leads to the internet, and no_proxy seldom lists a new cluster. So a server that is not
 * Google's is dialled directly, unless this host cannot resolve its name. */
static const struct ch_proxy *proxy_of(const struct copy_side *side, const char *address)
{
    struct ch_net_addresses found;
    const struct copy_proxy *proxy =
        side->credentials.ca ? copy_proxy_for(address, &side->cli->arena) : NULL;

    if (!proxy ||
        (!side->is_google && base_status_drop(ch_net_resolve(address, &found)) == BASE_OK))
        return NULL;
    return &proxy->tunnel;
}

struct base_status copy_side_open(struct copy_side *side)
{
    struct ch_client_options options = { .outside = true,
                                         .no_retry = true,
                                         .message_bytes_max = REPLY_BYTES_MAX };
    const char *admin = side->admin_address ? side->admin_address : admin_address(side->address);

    BASE_TRY(copy_credentials_read(side->cli, &side->credentials,
                                   is_google_host(side->address) && is_google_host(admin)));
    options.ca = side->credentials.ca;
    side->is_google = is_google_host(side->address) || strcmp(admin, side->address) != 0 ||
                      side->credentials.refresh_form;
    side->admin_reads = (struct copy_pace){ ADMIN_READS_A_SECOND, ADMIN_READS_BURST };
    side->admin_writes = (struct copy_pace){ ADMIN_WRITES_A_SECOND };
    side->hosts[COPY_DATA_HOST].address = side->address;
    side->hosts[COPY_ADMIN_HOST].address = admin;
    for (int i = 0; i < COPY_HOSTS; i++) {
        options.proxy = side->hosts[i].proxy = proxy_of(side, side->hosts[i].address);
        side->hosts[i].client = ch_client_new(side->cli->env, side->hosts[i].address, &options);
    }
    return BASE_STATUS_OK;
}

void copy_side_close(struct copy_side *side)
{
    for (int i = 0; i < COPY_HOSTS; i++) {
        if (side->hosts[i].client)
            ch_client_free(side->hosts[i].client);
        base_buf_free(&side->hosts[i].token.authorization);
    }
    copy_credentials_free(&side->credentials);
}

struct base_status copy_wait(struct ch_env *env, struct copy_pace *pace, size_t count)
{
    ch_time now = ch_now(env), turn = copy_pace_take(pace, now, count);

    if (turn > now && ch_sleep_until(env, turn) == CH_CANCELLED)
        return base_status_make(BASE_CANCELLED, "interrupted");
    return BASE_STATUS_OK;
}

/* ---- before and after a call ---- */

/* Google routes a call by the fields that name its resource, which a header must repeat. */
static void routing_put(struct base_buf *out, const char *prefix, const ProtobufCMessage *message)
{
    static const char *const names[] = { "project_id",     "database_id", "table_name",
                                         "app_profile_id", "parent",      "name",
                                         "database",       "field",       "logical_view" };

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field_by_name(message->descriptor, names[i]);

        if (!field)
            continue;
        const void *member = (const char *)message + field->offset;

        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            routing_put(out, names[i], *(ProtobufCMessage *const *)member);
            continue;
        }
        const ProtobufCBinaryData *text = member;

        if (text->len)
            base_buf_printf(out, "%s%s%s%s=", out->len ? "&" : "", prefix, *prefix ? "." : "",
                            names[i]);
        base_percent_put(out, ch_bytes_of(*text), "-");
    }
}

static bool only_reads(const struct ch_method *method)
{
    static const char *const verbs[] = { "Get",  "List",   "Lookup",         "RunQuery",
                                         "Read", "Sample", "GenerateInitial" };

    for (size_t i = 0; method->idempotent && i < sizeof(verbs) / sizeof(verbs[0]); i++)
        if (strncmp(method->name, verbs[i], strlen(verbs[i])) == 0)
            return true;
    return false;
}

/* Tables' schemas are read slowly from any server, because --follow reads them without end, and
 * the project's own programs would suffer if the server were Google's after all. */
static CH_WAITS struct base_status quota_wait(struct copy_side *side,
                                              const struct ch_method *method)
{
    if (!side->is_google && strcmp(method->name, "GetTable") != 0 &&
        strcmp(method->name, "ListTables") != 0)
        return BASE_STATUS_OK;
    return copy_wait(side->cli->env, only_reads(method) ? &side->admin_reads : &side->admin_writes,
                     1);
}

struct call {
    struct copy_host *host;
    struct ch_metadata pairs[4];
    struct ch_call_options options;
    struct base_bytes authorization; /* as it was sent */
};

/* Every call passes here. The metadata lives in `arena`. */
static CH_WAITS struct base_status call_begin(struct copy_side *side,
                                              const struct ch_method *method, const void *request,
                                              struct base_arena *arena, struct call *call)
{
    const struct copy_credentials *credentials = &side->credentials;
    bool admin = strstr(method->path, ".admin.") != NULL;
    struct copy_host *host = &side->hosts[admin ? COPY_ADMIN_HOST : COPY_DATA_HOST];
    struct base_buf routing = { 0 };
    size_t count = 0;

    BASE_ASSERT(!side->is_source || only_reads(method));
    *call = (struct call){ host };
    if (admin)
        BASE_TRY(quota_wait(side, method));
    BASE_TRY(copy_token_renew(side->cli->env, credentials, host->address, &host->token));
    routing_put(&routing, "", request);
    call->pairs[count++] =
        (struct ch_metadata){ "x-goog-request-params", base_buf_keep(arena, &routing) };
    call->authorization = base_bytes_dup(arena, base_buf_bytes(&host->token.authorization));
    if (call->authorization.len)
        call->pairs[count++] = (struct ch_metadata){ "authorization", call->authorization };
    if (credentials->quota_project)
        call->pairs[count++] = (struct ch_metadata){ "x-goog-user-project",
                                                     base_bytes_str(credentials->quota_project) };
    if (side->knows_level)
        call->pairs[count++] = (struct ch_metadata){ CH_CALLER_LEVEL_KEY, ch_level_and_version() };
    call->options = (struct ch_call_options){ .deadline = ch_in(side->cli->env, CALL_S * CH_S),
                                              .metadata = call->pairs,
                                              .metadata_count = count };
    return BASE_STATUS_OK;
}

static struct base_status call_end(struct copy_side *side, const struct call *call,
                                   struct base_status status)
{
    const char *flag = side->is_source ? "--from" : "--to";
    struct copy_token *token = &call->host->token;
    bool dialled = call->options.metadata != NULL; /* otherwise it got no token */
    bool refused = status.code == BASE_UNAUTHENTICATED;

    side->answered |=
        !refused && status.code != BASE_UNAVAILABLE && status.code != BASE_DEADLINE_EXCEEDED;
    if (refused && base_bytes_eq(call->authorization, base_buf_bytes(&token->authorization)))
        token->renewal_s = token->expiry_s = 0;
    if (call->host->proxy && status.code == BASE_UNAVAILABLE && dialled)
        status = base_status_wrap(status, "through the proxy %s", call->host->proxy->address);
    if (!side->answered && !side->credentials.key_path &&
        (status.code == BASE_UNAVAILABLE || refused))
        return base_status_wrap(status, "check %s, and for a server with TLS %s-key and %s-ca",
                                flag, flag, flag);
    return base_status_wrap(status, side->is_source ? "the source" : "the target");
}

/* ---- calls ---- */

struct base_status copy_call_once(struct copy_side *side, const struct ch_method *method,
                                  const void *request, struct base_arena *arena, void *reply)
{
    struct call call;
    struct base_status status = call_begin(side, method, request, arena, &call);

    if (!base_failed(status))
        status = ch_client_call(call.host->client, method, request, &call.options, arena, reply);
    return call_end(side, &call, status);
}

struct base_status copy_call(struct copy_side *side, const struct ch_method *method,
                             const void *request, struct base_arena *arena, void *reply)
{
    struct copy_tries tries = { 0 };
    struct base_status status;

    do
        status = copy_call_once(side, method, request, arena, reply);
    while (copy_retry(side, &status, &tries));
    return status;
}

static CH_WAITS struct base_status replies_take(struct ch_client_stream *stream,
                                                const void *request, struct base_arena *arena,
                                                copy_take_fn *take, void *self)
{
    BASE_TRY(ch_stream_send(stream, request));
    BASE_TRY(ch_stream_close_send(stream));
    for (bool enough = false; !enough; base_arena_reset(arena)) {
        void *reply;

        BASE_TRY(ch_stream_recv(stream, arena, &reply));
        if (!reply)
            break;
        BASE_TRY(take(self, reply, &enough));
    }
    return BASE_STATUS_OK;
}

struct base_status copy_stream(struct copy_side *side, const struct ch_method *method,
                               const void *request, copy_take_fn *take, void *self)
{
    struct base_arena metadata = { 0 }, replies = { 0 };
    struct ch_client_stream *stream;
    struct call call;
    struct base_status status = call_begin(side, method, request, &metadata, &call);

    if (!base_failed(status))
        status = ch_client_open(call.host->client, method, &call.options, &stream);
    if (!base_failed(status)) {
        status = replies_take(stream, request, &replies, take, self);
        ch_stream_free(stream);
    }
    status = call_end(side, &call, status);
    base_arena_free(&metadata);
    base_arena_free(&replies);
    return status;
}

static struct base_status first_take(void *self, void *reply, bool *enough)
{
    *enough = true;
    return BASE_STATUS_OK;
}

struct base_status copy_probe(struct copy_side *side, const struct ch_method *method,
                              const void *request)
{
    struct copy_tries tries = { 0 };
    struct base_arena arena = { 0 };
    struct base_status status;
    void *reply;

    do
        status = method->server_streaming ? copy_stream(side, method, request, first_take, NULL)
                                          : copy_call_once(side, method, request, &arena, &reply);
    while (copy_retry(side, &status, &tries));
    base_arena_free(&arena);
    return status;
}

/* ---- retries ---- */

/* gRPC reports a stream that broke in transit with these codes: after RST_STREAM or GOAWAY, or when
 * it ended without a status. Google's front ends break streams in normal service. */
static bool is_broken(enum base_code code)
{
    return code == BASE_INTERNAL || code == BASE_UNKNOWN || code == BASE_CANCELLED;
}

bool copy_may_pass(enum base_code code)
{
    return is_broken(code) || code == BASE_UNAVAILABLE || code == BASE_DEADLINE_EXCEEDED ||
           code == BASE_ABORTED || code == BASE_RESOURCE_EXHAUSTED;
}

/* Counts a failure, and says whether another try is left. */
static bool try_take(const struct copy_side *side, enum base_code code, struct copy_tries *tries)
{
    if (++tries->all > (side->answered ? RETRIES_MAX : RETRIES_UNANSWERED_MAX))
        return false;
    if (code == BASE_UNAUTHENTICATED) /* The next try has a new token. */
        return side->credentials.key_path &&
               ++tries->unauthenticated <= RETRIES_UNAUTHENTICATED_MAX;
    return is_broken(code) ? ++tries->broken <= RETRIES_BROKEN_MAX : copy_may_pass(code);
}

bool copy_retry(struct copy_side *side, struct base_status *status, struct copy_tries *tries)
{
    struct ch_env *env = side->cli->env;

    if (!base_failed(*status) || ch_cancelled() || !try_take(side, status->code, tries))
        return false;
    ch_time pause = base_backoff(50 * CH_MS, 10 * CH_S, tries->all - 1);

    pause += (ch_time)ch_random_below(env, (uint64_t)pause) + status->retry_ms * CH_MS;
    if (tries->all == RETRIES_SILENT + 1 || status->retry_ms >= RETRY_SILENT_MS)
        fprintf(stderr, "retrying: %s\n", base_status_text(status));
    if (ch_sleep_until(env, ch_in(env, pause)) == CH_CANCELLED)
        return false;
    base_status_free(status);
    return true;
}
