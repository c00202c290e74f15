/* export_bucket.c: strata export-bucket: the place in S3 that gs:// means to the queryservers. */
#include "common/cli.h"
#include "strata/queryapi/v1/exports.pb-c.h"
#include "queryapi/transfer.h"

typedef Strata__Queryapi__V1__ExportBucket export_bucket;

/* Only an administrator's keys and endpoint reach the servers, and only if they work from here. */
static CH_WAITS struct base_status bucket_set(struct cli *cli, const char *name, const char *url)
{
    struct ch_s3_access access;
    export_bucket bucket = STRATA__QUERYAPI__V1__EXPORT_BUCKET__INIT;
    struct ch_s3 *s3;

    BASE_TRY(ch_s3_access_for_cluster(cli->env, &cli->arena, &access));
    BASE_TRY(ch_s3_open(cli->env, url, access, &s3));
    const char *probe = base_arena_printf(&cli->arena, "%s/strata-write-test", url);
    struct base_status status = ch_s3_put(s3, probe, BASE_BYTES_EMPTY);

    if (!base_failed(status))
        status = ch_s3_remove(s3, probe);
    ch_s3_close(s3);
    BASE_TRY(status);
    bucket.url = ch_data_str(url);
    bucket.endpoint = ch_data_of(access.endpoint);
    bucket.region = ch_data_of(access.region);
    bucket.key_id = ch_data_of(access.key_id);
    bucket.secret = ch_data_of(access.secret);
    bucket.options = access.options;
    return cli_name_set(cli, name, ch_proto_bytes(&cli->arena, &bucket.base));
}

static CH_WAITS struct base_status bucket_run(struct cli *cli, const struct cli_args *args)
{
    const char *name = base_arena_printf(&cli->arena, QRY_BUCKET_NAME, cli->cell.cell);
    struct base_bytes value;
    ProtobufCMessage *bucket;

    if (args->count && strcmp(args->words[0], "none") == 0)
        BASE_TRY(base_status_unless(cli_name_delete(cli, name), BASE_NOT_FOUND));
    else if (args->count)
        BASE_TRY(bucket_set(cli, name, ch_objects_trim(&cli->arena, args->words[0])));
    BASE_TRY(cli_name_get(cli, name, &value));
    BASE_TRY(ch_proto_decode(&strata__queryapi__v1__export_bucket__descriptor, value, &cli->arena,
                             &bucket));
    const char *url = value.len ? cli_str(cli, ((export_bucket *)bucket)->url) : NULL;

    if (cli->json)
        cli_json_show(json_pack("{so}", "url", cli_json_text(url)));
    else
        printf("gs:// means %s\n", url ?: "the queryservers' --export-dir");
    return BASE_STATUS_OK;
}

static CH_WAITS int run(struct cli *cli, const struct cli_args *args)
{
    return cli_exit(cli, bucket_run(cli, args));
}

const struct cli_command cli_export_bucket_commands[] = {
    { "export-bucket", "[URL]", "Show or set the S3 bucket for exports through the API",
      "export-bucket s3://vault/exports", run, CLI_CLUSTER | CLI_RUNNING, CLI_FLAGS(CLI_FLAG_JSON),
      .details = "URL is s3://BUCKET/PREFIX, or none. The cluster stores the S3 settings that your "
                 "AWS_* environment variables give." },
    { 0 },
};
