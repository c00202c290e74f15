/* audit.c: strata audit prints the audit log (audit.proto), oldest first. */
#include <inttypes.h>

#include "show.h"
#include "strata/chassis/v1/audit.strata.h"

typedef CLI_NAMES_PB(AuditRecord) audit_record;

struct found {
    audit_record **records; /* newest first */
    size_t count;
    const CLI_NAMES_PB(ListAuditReply) * last;
};

static CH_WAITS struct base_status records_find(struct cli *cli,
                                                CLI_NAMES_PB(ListAuditRequest) * request,
                                                struct found *found)
{
    const struct ch_method *list =
        &strata__chassis__v1__audit__service.methods[STRATA__CHASSIS__V1__AUDIT__LIST];

    do {
        BASE_TRY(cli_master_call(cli, list, request, CLI_CALL_MS, &found->last));
        for (size_t i = 0; i < found->last->n_records; i++) {
            found->records =
                base_arena_grow(&cli->arena, found->records, found->count, sizeof(audit_record *));
            found->records[found->count++] = found->last->records[i];
            request->before = found->last->records[i]->sequence;
        }
    } while (found->last->more);
    return BASE_STATUS_OK;
}

static struct base_status lines_print(const struct found *found)
{
    struct base_buf line = { 0 };
    struct base_status status = BASE_STATUS_OK;

    for (size_t i = found->count; i > 0 && !base_failed(status); i--) {
        base_buf_clear(&line);
        status = ch_proto_to_json(&found->records[i - 1]->base, false, &line);
        if (!base_failed(status))
            printf("%.*s\n", BASE_FMT(base_buf_bytes(&line)));
    }
    base_buf_free(&line);
    if (!base_failed(status) && (fflush(stdout) != 0 || ferror(stdout)))
        return base_status_make(BASE_FAILED_PRECONDITION, "the records could not all be written");
    return status;
}

static const char *text(struct cli *cli, ProtobufCBinaryData data)
{
    return cli_one_line(&cli->arena, ch_bytes_of(data));
}

static const char *subject_text(struct cli *cli, const audit_record *record)
{
    const char *subject = base_arena_printf(&cli->arena, "%s%s%s", text(cli, record->resource),
                                            record->resource.len && record->details.len ? " " : "",
                                            text(cli, record->details));

    return record->suppressed ? base_arena_printf(&cli->arena, "(%" PRIu64 " more) %s",
                                                  record->suppressed, subject)
                              : subject;
}

/* A command announces itself before it begins, so that record says nothing of how it ended. */
static const char *outcome_text(struct cli *cli, const audit_record *record)
{
    bool announced = base_bytes_eq_str(ch_bytes_of(record->action), "Audit.Announce") &&
                     base_bytes_eq_str(ch_bytes_of(record->outcome), "OK");

    return announced ? "announced" : text(cli, record->outcome);
}

static void table_print(struct cli *cli, const struct found *found)
{
    static const char *const heads[] = { "TIME",   "WHO",     "FROM",    "VIA",
                                         "ACTION", "OUTCOME", "RESOURCE" };
    struct cli_table table;

    cli_table_init(&table, &cli->arena, sizeof(heads) / sizeof(heads[0]), heads);
    for (size_t i = found->count; i > 0; i--) {
        const audit_record *record = found->records[i - 1];

        cli_table_row(
            &table, (const char *[]){ cli_time_text(cli, (uint64_t)record->time->seconds * 1000000),
                                      text(cli, record->who), text(cli, record->from),
                                      text(cli, record->via), text(cli, record->action),
                                      outcome_text(cli, record), subject_text(cli, record) });
    }
    if (found->count)
        cli_table_print(&table, stdout);
    else
        puts("no audit record matches");
}

static void full_tell(const CLI_NAMES_PB(ListAuditReply) * reply)
{
    for (size_t i = 0; i < reply->n_full; i++) {
        const ProtobufCEnumValue *kind = protobuf_c_enum_descriptor_get_value(
            &strata__chassis__v1__audit_record__kind__descriptor, (int)reply->full[i]);

        fprintf(stderr, "strata: the log is full of %s records, so new ones replace the oldest\n",
                kind ? kind->name : "other");
    }
}

static CH_WAITS int audit_show(struct cli *cli, const struct cli_args *args)
{
    CLI_NAMES_PB(ListAuditRequest) request = STRATA__CHASSIS__V1__LIST_AUDIT_REQUEST__INIT;
    const char *since = cli_text(args, "--since", NULL);
    struct found found = { 0 };
    uint64_t since_us = 0;
    struct base_status status = since ? cli_time_parse(cli, since, &since_us) : BASE_STATUS_OK;

    if (base_failed(status)) {
        cli_fail(cli, base_status_wrap(status, "--since"));
        return CLI_USAGE;
    }
    request.since_us = (int64_t)since_us;
    request.after = (uint64_t)cli_number(args, "--after", 0);
    /* Records have their texts in this form. */
    request.who = ch_data_str(
        base_bytes_show(&cli->arena, base_bytes_str(cli_text(args, "--who", "")), SIZE_MAX));
    request.resource = ch_data_str(
        base_bytes_show(&cli->arena, base_bytes_str(cli_text(args, "--resource", "")), SIZE_MAX));
    status = records_find(cli, &request, &found);
    if (base_failed(status))
        return cli_fail(cli, status);
    if (cli_has(args, "--json"))
        status = lines_print(&found);
    else
        table_print(cli, &found);
    full_tell(found.last);
    return cli_exit(cli, status);
}

const struct cli_command cli_audit_commands[] = {
    { "audit", NULL, "Show who changed what, and which logins were refused",
      "audit --since 24h --who anna", audit_show, CLI_CLUSTER | CLI_RUNNING | CLI_TIMED,
      CLI_FLAGS({ "--since", CLI_TEXT, "TIME",
                  "Show only records since a time, such as 2026-12-24T18:30:00Z or 90m." },
                { "--who", CLI_TEXT, "TEXT", "Show only callers whose name contains TEXT." },
                { "--resource", CLI_TEXT, "TEXT",
                  "Show only records whose resource or details contain TEXT." },
                { "--after", CLI_NUMBER, "SEQUENCE",
                  "Show only records stored after this one, to continue an export.", 0, INT64_MAX },
                { "--json", CLI_SWITCH, NULL, "Print one JSON object per line." }) },
    { 0 },
};
