/* machine_settings.c: see machine_settings.h. Values are checked here, before a join uses up its
 * token, because an agent with a wrong one would not start. */
#include "machine_settings.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/units.h"
#include "clustermgr/host.h"

enum { RACK_MAX = 64 };
static const char PORTS[] = "7342-7399";

struct settings {
    const char *disks, *ports, *cpu, *memory, *rack;
    int64_t cpu_millis;
};

static struct base_status disks_check(struct cli *cli, const char *text)
{
    const char **disks = NULL;

    BASE_TRY(clu_disks_parse(text, &cli->arena, &disks));
    for (; *disks; disks++)
        if (access(base_arena_printf(&cli->arena, "%s/.", *disks), W_OK) != 0)
            return base_status_make(
                BASE_INVALID_ARGUMENT,
                "--disks: %s must be a directory that this user may write to: %s", *disks,
                strerror(errno));
    return BASE_STATUS_OK;
}

/* Whether single quotes of YAML can hold the text. */
static bool is_one_line(const char *text)
{
    for (const char *at = text; *at; at++)
        if (iscntrl((unsigned char)*at) && *at != '\t')
            return false;
    return base_is_utf8(base_bytes_str(text));
}

static const char *quotes_doubled(struct cli *cli, const char *text)
{
    struct base_buf out = { 0 };

    for (; *text; text++)
        base_buf_printf(&out, *text == '\'' ? "'%c" : "%c", *text);
    return base_bytes_cstr(&cli->arena, base_buf_keep(&cli->arena, &out));
}

static struct base_status settings_check(struct cli *cli, struct settings *settings)
{
    static const struct base_unit cores[] = { { "", 1000 }, { "m", 1 }, { NULL, 0 } };
    uint32_t first, last;
    uint64_t memory = 0;

    if (!base_quantity_parse(settings->cpu, cores, &settings->cpu_millis) ||
        settings->cpu_millis > 1000000000)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--cpu %s: must be a number of cores, such as 4 or 1500m",
                                settings->cpu);
    if (strlen(settings->rack) > RACK_MAX)
        return base_status_make(BASE_INVALID_ARGUMENT, "--rack: at most %d bytes", RACK_MAX);
    if (!is_one_line(settings->rack) || !is_one_line(settings->disks))
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "--rack and --disks must be valid UTF-8 without control characters");
    if (!base_size_parse(settings->memory, &memory) || (memory && memory < 64 << 20) ||
        memory > 1ULL << 50)
        return base_status_make(BASE_INVALID_ARGUMENT,
                                "--memory %s: must be a size of at least 64MiB, such as 8GiB",
                                settings->memory);
    BASE_TRY(clu_ports_parse(settings->ports, &first, &last));
    return disks_check(cli, settings->disks);
}

const struct cli_flag cli_machine_settings_flags[] = {
    { "--disks", CLI_PATH, "DIR,...", "One directory on each data disk." },
    { "--ports", CLI_TEXT, "FIRST-LAST", "The ports for tasks. The default is 7342-7399." },
    { "--cpu", CLI_TEXT, "CORES", "The cores that tasks may use. The default is all." },
    { "--memory", CLI_TEXT, "SIZE", "The memory that tasks may use. The default is detected." },
    { "--rack", CLI_TEXT, "NAME", "The host's rack. Replicas are spread over racks." },
    { "--no-limits", CLI_SWITCH, NULL, "Do not enforce the tasks' limits with cgroups." },
    { 0 },
};

const char *cli_machine_settings_of(struct cli *cli, const struct cli_args *args)
{
    struct settings settings = {
        .disks = cli_text(args, "--disks", ""),
        .ports = cli_text(args, "--ports", PORTS),
        .cpu = cli_text(args, "--cpu", "0"),
        .memory = cli_text(args, "--memory", "0"),
        .rack = cli_text(args, "--rack", ""),
    };
    bool limits = !cli_has(args, "--no-limits");
    struct base_status status = settings_check(cli, &settings);

    if (base_failed(status)) {
        cli_fail(cli, status);
        return NULL;
    }
    return base_arena_printf(
        &cli->arena,
        "# The agent reads this when it starts; clusteragent --help explains it. 0: detected.\n"
        "cpu-millis: %" PRId64
        "\nmemory: %s\ndisk: 0\ndisks: '%s'\nports: %s\nrack: '%s'\nlimits: %s\n",
        settings.cpu_millis, settings.memory, quotes_doubled(cli, settings.disks), settings.ports,
        quotes_doubled(cli, settings.rack), limits ? "true" : "false");
}

const char *cli_machine_size_of(struct cli *cli, const struct cli_args *args)
{
    struct settings settings = { .disks = "",
                                 .ports = PORTS,
                                 .rack = "",
                                 .cpu = cli_text(args, "--cpu", "4"),
                                 .memory = cli_text(args, "--memory", "8GiB") };

    if (cli_exit(cli, settings_check(cli, &settings)) != CLI_OK)
        return NULL;
    return base_arena_printf(&cli->arena, "cpu-millis: %" PRId64 "\nmemory: %s\n",
                             settings.cpu_millis, settings.memory);
}

struct base_status cli_machine_settings_write(struct cli *cli, const char *machine,
                                              const char *settings)
{
    struct clu_dir dir = cli_dir(cli);

    BASE_TRY(ch_dir_make(cli->env, clu_dir_machine(&dir, machine)));
    return ch_file_write_all(cli->env, clu_dir_machine_settings(&dir, machine),
                             base_bytes_str(settings));
}
