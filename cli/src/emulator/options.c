/* options.c: see options.h. No note may have the word "running", which harnesses take for the ready
 * line. */
#include "options.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/codec.h"
#include "common/web_access.h"

#define WRONG(...) base_status_make(BASE_INVALID_ARGUMENT, __VA_ARGS__)

static const int default_ports[CLI_FRONTS] = { 8081, 8086, 8090 };
static const char *const port_flags[CLI_FRONTS] = { "--datastore-port", "--bigtable-port",
                                                    "--console-port" };

const struct cli_flag cli_emulator_flags[] = {
    { "--host-port", CLI_TEXT, "HOST:PORT",
      "The address of the API that you name. If you name none, it is Datastore's address." },
    { "--host", CLI_TEXT, "HOST", "The address of all ports. The default is localhost.",
      .alias = "-host" },
    { "--port", CLI_NUMBER, "PORT", "The port of the named API.", 0, UINT16_MAX, .alias = "-port" },
    { "--address", CLI_TEXT, "PATH",
      "Serve Bigtable at this Unix socket. Without a slash it is HOST:PORT.", .alias = "-address" },
    { "--datastore-port", CLI_NUMBER, "PORT",
      "The Datastore port. The default is 8081, and 0 takes any free port.", 0, UINT16_MAX },
    { "--bigtable-port", CLI_NUMBER, "PORT", "The Bigtable port. The default is 8086.", 0,
      UINT16_MAX },
    { "--console-port", CLI_NUMBER, "PORT",
      "The console's port. The default is 8090, or no console if you name an API.", 0, UINT16_MAX },
    { "--project", CLI_TEXT, "ID", "The project of the loaded data. Clients may use any project.",
      .alias = "--project_id" },
    { "--data-dir", CLI_PATH, "DIR",
      "Keep the data in DIR/strata, and the indexes that queries need in DIR/WEB-INF/index.yaml." },
    { "--no-store-on-disk", CLI_SWITCH, NULL, "Delete the data at exit, even with --data-dir." },
    { "--init", CLI_PATH, "DIR", "Load the indexes, entities and tables of this directory." },
    { "--index-file", CLI_PATH, "FILE", "Give every database the indexes of this file.",
      .alias = "--index_file" },
    { "--require-indexes", CLI_SWITCH, NULL, "Refuse a query that lacks its composite index.",
      .alias = "--require_indexes" },
    { "--import-data", CLI_PATH, "PATH", "Load this managed export.",
      .alias = "--seed_from_export" },
    { "--export-on-exit", CLI_PATH, "DIR", "Write a managed export to this directory at exit." },
    { "--export-name", CLI_TEXT, "NAME",
      "The name of that export. The default is datastore_export_SECONDS." },
    { "--allow-path", CLI_LIST, "DIR",
      "Let clients export to this directory, and import from it." },
    CLI_WEB_ACCESS_FLAGS,
    { "--env", CLI_SWITCH, NULL,
      "Start nothing, and print the clients' variables for that API's newest emulator, even if it "
      "is still starting." },
    { "--health-check", CLI_SWITCH, NULL, "Only check that the running emulators answer." },
    /* Google's flags without an effect here. */
    { "--store-on-disk", CLI_SWITCH },
    { "--database-mode", CLI_CHOICE, "datastore-mode|firestore-native" },
    { "--use-firestore-in-datastore-mode", CLI_SWITCH },
    { "--consistency", CLI_TEXT, "FRACTION" },
    { "--rules", CLI_PATH, "FILE" },
    { "--websocket_port", CLI_TEXT, "PORT" },
    { "--webchannel_port", CLI_TEXT, "PORT" },
    { "--quiet", CLI_SWITCH, .alias = "-q" },
    { "--verbosity", CLI_TEXT, "LEVEL" },
    { "--user-output-enabled", CLI_SWITCH },
    { 0 },
};

/* ---- addresses ---- */

static const char *host_of(struct base_arena *arena, const char *text, size_t len)
{
    bool brackets = len >= 2 && text[0] == '[' && text[len - 1] == ']';

    if (brackets)
        len -= 2;
    return len ? base_arena_printf(arena, "%.*s", (int)len, text + brackets) : "localhost";
}

/* As gcloud, it takes "HOST:PORT", "[IPV6]:PORT", and either half alone. */
static struct base_status host_port_read(const char *flag, const char *text,
                                         struct base_arena *arena, const char **host, int *port)
{
    size_t len = *text == '[' && strchr(text, ']') ? strcspn(text, "]") + 1 : strcspn(text, ":");
    const char *number = text + len + (text[len] == ':');
    size_t digits = strspn(number, "0123456789");
    long value = strtol(number, NULL, 10);

    if (number[digits] || digits > 5 || value > UINT16_MAX || (text[len] && text[len] != ':'))
        return WRONG("%s %s: must be HOST:PORT, such as localhost:8081 or [::1]:8081", flag, text);
    *host = host_of(arena, text, len);
    if (digits)
        *port = (int)value;
    return BASE_STATUS_OK;
}

/* `api`: the one that was named, or CLI_FRONTS. */
static struct base_status addresses_read(const struct cli_args *args, size_t api,
                                         struct base_arena *arena,
                                         struct cli_emulator_options *options)
{
    const char *host = cli_text(args, "--host", "");
    size_t first = api == CLI_FRONTS ? CLI_FRONT_DATASTORE : api;
    bool host_port = cli_has(args, "--host-port"), port = cli_has(args, "--port");

    if (host_port + port + cli_has(args, port_flags[first]) > 1)
        return WRONG("give only one of --host-port, --port and %s", port_flags[first]);
    if (host_port && cli_has(args, "--host"))
        return WRONG("give only one of --host-port and --host");
    if (port && api == CLI_FRONTS)
        return WRONG("--port needs the name of an API: strata emulator datastore, or bigtable");
    for (size_t i = 0; i < CLI_FRONTS; i++) {
        bool served = api == CLI_FRONTS || i == api, given = cli_has(args, port_flags[i]);

        if (given && !served && i != CLI_FRONT_CONSOLE)
            return WRONG("%s: strata emulator %s does not serve that API", port_flags[i],
                         args->words[0]);
        options->ports[i] =
            (int)cli_number(args, port_flags[i], served ? default_ports[i] : CLI_PORT_NONE);
    }
    options->console_optional = !cli_has(args, "--console-port");
    options->ports[first] = (int)cli_number(args, "--port", options->ports[first]);
    options->host = host_of(arena, host, strlen(host));
    return host_port ? host_port_read("--host-port", cli_text(args, "--host-port", ""), arena,
                                      &options->host, &options->ports[first])
                     : BASE_STATUS_OK;
}

/* As in Google's Bigtable emulator, it overrides the other flags, and no host means every host. */
static struct base_status address_read(const char *address, size_t api, struct base_arena *arena,
                                       struct cli_emulator_options *options)
{
    if (api != CLI_FRONT_BIGTABLE)
        return WRONG("--address is only for strata emulator bigtable; use --host-port");
    if (strchr(address, '/')) {
        options->socket = address;
        return BASE_STATUS_OK;
    }
    if (!strchr(address, ':'))
        return WRONG("--address %s: must be HOST:PORT, or a path with a slash, such as ./%s",
                     address, address);
    BASE_TRY(host_port_read("--address", address, arena, &options->host, &options->ports[api]));
    if (*address == ':')
        options->host = "0.0.0.0";
    return BASE_STATUS_OK;
}

/* ---- the other flags ---- */

static struct base_status idle_flags_check(const struct cli_args *args)
{
    const char *consistency = cli_text(args, "--consistency", "1");
    char *end;
    double fraction = strtod(consistency, &end);

    if (end == consistency || *end || !(fraction >= 0 && fraction <= 1))
        return WRONG("--consistency %s: must be a number from 0 to 1", consistency);
    if (strcmp(cli_text(args, "--database-mode", ""), "firestore-native") == 0)
        return WRONG("--database-mode firestore-native: Strata serves only datastore-mode");
    if (cli_has(args, "--store-on-disk") && cli_has(args, "--no-store-on-disk"))
        return WRONG("give only one of --store-on-disk and --no-store-on-disk");
    if (cli_has(args, "--dir") || cli_has(args, "--context") || cli_has(args, "--zone"))
        return WRONG("an emulator has a cluster of its own; --data-dir keeps its data");
    return BASE_STATUS_OK;
}

static void notes_print(const struct cli_args *args)
{
    if (cli_has(args, "--consistency"))
        fputs("note: --consistency has no effect, because all reads are strongly consistent\n",
              stderr);
    if (cli_has(args, "--rules"))
        fputs("note: --rules has no effect, because Datastore has no security rules\n", stderr);
    if (cli_has(args, "--store-on-disk") && !cli_has(args, "--data-dir"))
        fputs("note: --store-on-disk has no effect without --data-dir\n", stderr);
}

static struct base_status load_read(const struct cli_args *args, struct base_arena *arena,
                                    struct cli_load *load)
{
    static const char *const paths[] = { "--data-dir",    "--init",           "--index-file",
                                         "--import-data", "--export-on-exit", "--export-name",
                                         "--address" };
    const char *data_dir = cli_text(args, "--data-dir", NULL),
               *name = cli_text(args, "--export-name", NULL);

    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        if (!*cli_text(args, paths[i], "."))
            return WRONG("%s is empty", paths[i]);
    load->project = cli_project(cli_text(args, "--project", getenv("CLOUDSDK_CORE_PROJECT")));
    load->init_dir = cli_text(args, "--init", NULL);
    load->index_file = cli_text(args, "--index-file", NULL);
    load->import_data = cli_text(args, "--import-data", NULL);
    load->export_on_exit = cli_text(args, "--export-on-exit", NULL);
    load->export_name = name;
    if (data_dir && load->datastore)
        load->kept_index_file = base_arena_printf(arena, "%s/WEB-INF/index.yaml", data_dir);
    if (name && (strchr(name, '/') || *name == '.'))
        return WRONG("--export-name %s: must have no slash, and not begin with a dot", name);
    if (!base_is_utf8(base_bytes_str(load->project)))
        return WRONG("--project is not UTF-8");
    return BASE_STATUS_OK;
}

struct base_status cli_emulator_options_read(struct cli *cli, const struct cli_args *args,
                                             struct cli_emulator_options *options)
{
    const char *name = args->count ? args->words[0] : NULL;
    size_t api = !name                            ? CLI_FRONTS
                 : strcmp(name, "datastore") == 0 ? CLI_FRONT_DATASTORE
                                                  : CLI_FRONT_BIGTABLE;

    if (api == CLI_FRONT_BIGTABLE && strcmp(name, "bigtable") != 0)
        return WRONG("there is no emulator \"%s\"; name datastore, bigtable or none", name);
    *options = (struct cli_emulator_options){
        .data_dir = cli_has(args, "--no-store-on-disk") ? NULL : cli_text(args, "--data-dir", NULL),
        .named_data_dir = cli_text(args, "--data-dir", NULL),
        .allowed_paths = cli_list(args, "--allow-path", &cli->arena),
        .require_indexes = cli_has(args, "--require-indexes"),
        .as_cbtemulator =
            api == CLI_FRONT_BIGTABLE && (cli_has(args, "--port") || cli_has(args, "--address")),
        .load = { .datastore = api != CLI_FRONT_BIGTABLE, .bigtable = api != CLI_FRONT_DATASTORE },
    };
    BASE_TRY(addresses_read(args, api, &cli->arena, options));
    if (*cli_text(args, "--address", ""))
        BASE_TRY(address_read(cli_text(args, "--address", ""), api, &cli->arena, options));
    BASE_TRY(cli_web_access_check(cli, args));
    BASE_TRY(idle_flags_check(args));
    BASE_TRY(load_read(args, &cli->arena, &options->load));
    notes_print(args);
    return BASE_STATUS_OK;
}

const char *cli_absolute(struct cli *cli, const char *path)
{
    char working[PATH_MAX];

    return *path == '/' || !getcwd(working, sizeof(working))
               ? path
               : base_arena_printf(&cli->arena, "%s/%s", working, path);
}
