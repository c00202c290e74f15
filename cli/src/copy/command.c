/* command.c: the flags of `strata copy`. See copy.h. */
#include <ctype.h>
#include <stdlib.h>

#include "copy.h"

enum { PARALLEL_DEFAULT = 8, PARALLEL_MAX = 64, HOST_BYTES_MAX = 100, GOOGLE_RAMP = 500 };

static bool is_address(const char *text)
{
    const char *colon = strrchr(text, ':');
    char *end;

    if (!colon || colon == text || colon - text > HOST_BYTES_MAX || !isdigit((uint8_t)colon[1]))
        return false;
    for (const char *at = text; at < colon; at++)
        if (!isalnum((uint8_t)*at) && !strchr(*text == '[' ? "[]:." : "._-", *at))
            return false;
    long port = strtol(colon + 1, &end, 10);

    return !*end && port > 0 && port <= UINT16_MAX;
}

static const char *text_of(const struct cli_args *args, const char *flag, const char *fallback)
{
    return cli_takes(args, flag) ? cli_text(args, flag, fallback) : fallback;
}

/* Returns NULL, or what is wrong with the flags of a side. */
static const char *side_fault(const struct copy_side *side)
{
    if (!is_address(side->address))
        return "--from and --to take HOST:PORT, such as localhost:8081";
    if (side->admin_address && !is_address(side->admin_address))
        return "--from-admin and --to-admin take HOST:PORT, such as firestore.googleapis.com:443";
    for (const char *at = side->app_profile; *at; at++)
        if (!isalnum((uint8_t)*at) && !strchr("-_.", *at))
            return "--from-app-profile and --to-app-profile take the id of an app profile, which "
                   "has letters, digits, hyphens, underscores and dots";
    return NULL;
}

/* Returns the exit code. */
static int flags_read(struct copy *copy, const struct cli_args *args)
{
    struct base_arena *arena = &copy->cli->arena;
    const char *list = copy->api == &copy_datastore ? "--kinds" : "--tables";
    const char *names = cli_text(args, list, NULL);
    const char *fault = side_fault(&copy->source) ?: side_fault(&copy->target);
    struct cli_database_name name = cli_database_named(args, arena);
    bool check = cli_has(args, "--check"), verify = cli_has(args, "--verify");

    copy->mode = verify ? COPY_VERIFY : check ? COPY_CHECK : COPY_WRITE;
    copy->project = name.project;
    copy->instance = text_of(args, "--instance", "");
    copy->database = name.id && strcmp(name.id, CLI_DEFAULT_DATABASE) != 0 ? name.id : "";
    copy->name_space = text_of(args, "--namespace", NULL);
    copy->changed = text_of(args, "--changed", NULL);
    copy->reads.rate = cli_number(args, "--rate", 0);
    copy->parallel = cli_number(args, "--parallel", PARALLEL_DEFAULT);
    copy->overwrite = cli_has(args, "--overwrite");
    copy->mass_delete = cli_has(args, "--allow-mass-delete");
    copy->quick = cli_has(args, "--quick");
    copy->follow = cli_has(args, "--follow");
    copy->catch_up = copy->follow || cli_has(args, "--catch-up");
    for (char *rest = names ? base_arena_strdup(arena, names) : NULL; rest;) {
        BASE_GROW(arena, copy->names, copy->name_count);
        if (!*(copy->names[copy->name_count++] = strsep(&rest, ",")))
            return cli_usage(args, "%s has an empty name", list);
    }
    copy->identity =
        base_arena_printf(arena, "%s\n%s\n%s\n%s%s\n%s\n%s", copy->source.address,
                          copy->target.address, copy->project, copy->database, copy->instance,
                          copy->name_space ? copy->name_space : "*", names ? names : "");
    if (fault)
        return cli_usage(args, "%s", fault);
    if (strcmp(copy->source.address, copy->target.address) == 0)
        return cli_usage(args, "--from and --to are the same");
    if (verify && (check || copy->overwrite || copy->catch_up))
        return cli_usage(args, "--verify excludes --check, --overwrite, --catch-up and --follow");
    if (verify && copy->mass_delete)
        return cli_usage(args, "--verify deletes nothing, so it excludes --allow-mass-delete");
    if (copy->name_space && strcmp(copy->name_space, COPY_POOL) == 0)
        return cli_usage(args, "--namespace takes one name; leave it out to copy all namespaces");
    if (copy->quick && !check)
        return cli_usage(args, "--quick needs --check");
    if (copy->changed && !*copy->changed)
        return cli_usage(args, "--changed needs the name of a property");
    return CLI_OK;
}

static CH_WAITS int copy_command(struct cli *cli, const struct cli_args *args)
{
    struct copy copy = {
        .cli = cli,
        .api = cli_takes(args, "--instance") ? &copy_bigtable : &copy_datastore,
        .source = { cli,
                    true,
                    cli_text(args, "--from", ""),
                    cli_text(args, "--from-admin", NULL),
                    text_of(args, "--from-app-profile", ""),
                    { cli_text(args, "--from-ca", NULL), cli_text(args, "--from-key", NULL),
                      cli_text(args, "--from-token-url", NULL) } },
        .target = { cli,
                    false,
                    cli_text(args, "--to", ""),
                    cli_text(args, "--to-admin", NULL),
                    text_of(args, "--to-app-profile", ""),
                    { cli_text(args, "--to-ca", NULL), cli_text(args, "--to-key", NULL),
                      cli_text(args, "--to-token-url", NULL) } },
    };
    int failed = flags_read(&copy, args);

    if (failed)
        return failed;
    copy.source.knows_level = copy.target.knows_level = copy.mode == COPY_WRITE;
    struct base_status status = copy_side_open(&copy.source);

    if (!base_failed(status))
        status = copy_side_open(&copy.target);
    if (cli_takes(args, "--ramp"))
        copy.writes =
            (struct copy_pace){ cli_number(args, "--ramp", copy.target.is_google ? GOOGLE_RAMP : 0),
                                .ramps = true };
    if (!base_failed(status))
        status = copy_run(&copy);
    if (base_failed(status) && ch_cancelled()) {
        base_status_free(&status);
        status = base_status_make(BASE_CANCELLED, "interrupted%s",
                                  copy.mode == COPY_WRITE ? "; the same command resumes" : "");
    }
    copy_side_close(&copy.source);
    copy_side_close(&copy.target);
    copy_state_reset(&copy);
    HASH_CLEAR(hh, copy.sets);
    base_arena_free(&copy.pass);
    fflush(stdout);
    return cli_exit(cli, status);
}

static const struct cli_flag common_flags[] = {
    { "--from", CLI_TEXT, "HOST:PORT", "The source, which is only read.", .required = true },
    { "--to", CLI_TEXT, "HOST:PORT", "The target.", .required = true },
    { "--project", CLI_TEXT, "ID", "The project, on both sides.", .required = true },
    { "--from-key", CLI_PATH, "FILE",
      "Connect to the source with TLS and these credentials: a service-account key, or the file "
      "that "
      "gcloud auth application-default login writes." },
    { "--from-ca", CLI_PATH, "FILE",
      "Connect to the source with TLS, and trust this CA instead of the system's CAs." },
    { "--from-admin", CLI_TEXT, "HOST:PORT",
      "The source's admin API, if Google has another address than its usual one. Google's quotas "
      "then apply." },
    { "--from-token-url", CLI_TEXT, "URL",
      "The token endpoint for a user's credentials in --from-key. The default is Google's." },
    { "--to-key", CLI_PATH, "FILE", "Connect to the target with TLS and these credentials." },
    { "--to-ca", CLI_PATH, "FILE",
      "Connect to the target with TLS, and trust this CA instead of the system's CAs." },
    { "--to-admin", CLI_TEXT, "HOST:PORT", "The same as --from-admin, for the target." },
    { "--to-token-url", CLI_TEXT, "URL", "The same as --from-token-url, for the target." },
    { "--check", CLI_SWITCH, NULL,
      "Copy nothing. Read the source, list what a copy would not carry over, and fail if anything "
      "would stop it." },
    { "--quick", CLI_SWITCH, NULL,
      "With --check, read only the first entities of each kind or rows of each table." },
    { "--verify", CLI_SWITCH, NULL,
      "Only compare source and target, and fail if anything differs." },
    { "--overwrite", CLI_SWITCH, NULL,
      "Accept a target that has data, and replace or delete what differs from the source." },
    { "--catch-up", CLI_SWITCH, NULL,
      "After the copy, make one more pass for what has changed in the source." },
    { "--follow", CLI_SWITCH, NULL,
      "After the copy, keep copying the source's changes until interrupted." },
    { "--allow-mass-delete", CLI_SWITCH, NULL,
      "Go on catching up or resuming even if the source has lost most of a table or kind, and "
      "delete that in the target too." },
    { "--rate", CLI_NUMBER, "N", "Read at most N entities or rows a second.", 1, INT32_MAX },
    { "--parallel", CLI_NUMBER, "N", "Copy N key ranges at a time. The default is 8.", 1,
      PARALLEL_MAX },
    { 0 },
};

const struct cli_command cli_copy_commands[] = {
    { "copy", NULL, "Copy data between clusters, emulators and Google's services",
      .details = "An interrupted copy resumes when you repeat the command. It keeps its progress "
                 "in a file strata-copy-*.state in the current directory." },
    { "copy datastore", NULL, "Copy a database's entities, indexes and settings",
      "copy datastore --from old:8081 --to new:8081 --project shop", copy_command, CLI_ALL_ZONES,
      CLI_FLAGS({ CLI_FLAG_DATABASE("The database, if not the default one") },
                { "--namespace", CLI_TEXT, "NAME", "Only this namespace." },
                { "--kinds", CLI_TEXT, "A,B", "Only these kinds." },
                { "--changed", CLI_TEXT, "PROPERTY",
                  "Find changed entities by this property. It must be an indexed timestamp that "
                  "your program sets to the current time in every write." },
                { "--ramp", CLI_NUMBER, "N",
                  "Write N entities a second at first, and 50% more every 5 minutes. 0 is no "
                  "limit. The default is 500 if the target is Google, and otherwise 0.",
                  0, INT32_MAX }),
      common_flags },
    { "copy bigtable", NULL, "Copy an instance's tables",
      "copy bigtable --from old:8086 --to new:8086 --project shop --instance main", copy_command,
      CLI_ALL_ZONES,
      CLI_FLAGS({ "--instance", CLI_TEXT, "ID", "The instance, on both sides.", .required = true },
                { "--tables", CLI_TEXT, "A,B", "Only these tables." },
                { "--from-app-profile", CLI_TEXT, "ID",
                  "Read the source with this app profile. Change streams need one with "
                  "single-cluster routing." },
                { "--to-app-profile", CLI_TEXT, "ID", "Use the target with this app profile." }),
      common_flags },
    { 0 },
};
