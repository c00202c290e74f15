/* emulators.c: see emulators.h. */
#include "emulators.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const endpoint_names[CLI_FRONTS] = { "datastore", "bigtable", "console" };

struct base_status cli_emulators_home(struct cli *cli, bool make, const char **path)
{
    const char *temporary = getenv("TMPDIR");
    struct stat found;

    *path = base_arena_printf(&cli->arena, "%s/strata-emulators-%d",
                              temporary && *temporary == '/' ? temporary : "/tmp", (int)geteuid());
    if ((make && mkdir(*path, 0700) != 0 && errno != EEXIST) || lstat(*path, &found) != 0)
        return base_status_errno(errno, *path);
    if (!S_ISDIR(found.st_mode) || found.st_uid != geteuid() || found.st_mode & 077)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s must be a directory that only you can enter (mode 700)", *path);
    return BASE_STATUS_OK;
}

/* After an error an entry is neither running nor ended, because ended ones get deleted. */
static bool is_in_state(const char *entry, bool running)
{
    int fd = open(entry, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0)
        return false;
    bool is = flock(fd, LOCK_SH | LOCK_NB) == 0 ? !running : running && errno == EWOULDBLOCK;

    close(fd);
    return is;
}

/* An entry's name is the time in hexadecimal, and what mkdtemp adds. */
static bool is_entry(const char *name)
{
    return strlen(name) == 17 && strspn(name, "0123456789abcdef") >= 11;
}

size_t cli_emulators_list(struct cli *cli, bool running, const char ***entries)
{
    struct dirent **names = NULL;
    const char *home, **all = NULL;
    size_t count = 0;
    int found = base_status_drop(cli_emulators_home(cli, false, &home)) == BASE_OK
                    ? scandir(home, &names, NULL, alphasort)
                    : 0;

    for (int i = 0; i < found; i++) {
        const char *entry = base_arena_printf(&cli->arena, "%s/%s", home, names[i]->d_name);

        if (is_entry(names[i]->d_name) && is_in_state(entry, running)) {
            BASE_GROW(&cli->arena, all, count);
            all[count++] = entry;
        }
        free(names[i]);
    }
    free(names);
    *entries = all;
    return count;
}

static const char *text_of(struct cli *cli, const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text ? base_arena_strdup(&cli->arena, text) : NULL;
}

struct base_status cli_emulator_read(struct cli *cli)
{
    struct base_buf text = { 0 };
    struct base_status status =
        ch_file_read_all(cli->env, cli_path(cli, CLI_EMULATOR_FILE), 1 << 16, &text);
    json_t *root = json_loadb((const char *)text.data, text.len, 0, NULL);

    cli->emulator.project = text_of(cli, root, "project");
    for (size_t i = 0; i < CLI_FRONTS; i++)
        cli->emulator.endpoints[i] = text_of(cli, root, endpoint_names[i]);
    json_decref(root);
    base_buf_free(&text);
    return status;
}

/* The port tells one host's emulators apart, under whichever name a client reaches that host. */
static bool has_port_of(const char *endpoint, const char *variable)
{
    const char *port = strrchr(endpoint ?: "", ':'), *named = strrchr(getenv(variable) ?: "", ':');

    return port && named && strcmp(port, named) == 0;
}

static CH_WAITS bool is_named(struct cli *cli, char *dir)
{
    struct cli other = { .env = cli->env, .dir = dir };
    const char *const *endpoints = other.emulator.endpoints;

    base_status_drop(cli_emulator_read(&other));
    bool named = has_port_of(endpoints[CLI_FRONT_DATASTORE], "DATASTORE_EMULATOR_HOST") ||
                 has_port_of(endpoints[CLI_FRONT_BIGTABLE], "BIGTABLE_EMULATOR_HOST");

    base_arena_free(&other.arena);
    return named;
}

const char *cli_emulator_find(struct cli *cli)
{
    const char **entries;
    size_t count = cli_emulators_list(cli, true, &entries), named = 0;
    const char *newest = NULL, *chosen = NULL;

    for (size_t i = 0; i < count; i++) {
        char *dir = base_arena_printf(&cli->arena, "%s/cluster", entries[i]);

        newest = dir;
        if (is_named(cli, dir)) {
            chosen = dir;
            named++;
        }
    }
    if (named == 1)
        return chosen;
    if (count > 1)
        fprintf(stderr, "note: this is the newest of %zu emulators; --dir chooses another\n",
                count);
    return newest;
}

struct base_status cli_emulator_write(struct cli *cli)
{
    json_t *root = json_pack("{ss}", "project", cli->emulator.project);

    for (size_t i = 0; i < CLI_FRONTS; i++)
        if (cli->emulator.endpoints[i])
            json_object_set_new(root, endpoint_names[i], json_string(cli->emulator.endpoints[i]));
    char *text = json_dumps(root, JSON_INDENT(2));
    struct base_status status =
        ch_file_write_all(cli->env, cli_path(cli, CLI_EMULATOR_FILE), base_bytes_str(text));

    free(text);
    json_decref(root);
    return status;
}

static void variable_put(struct base_buf *out, const char *name, const char *value)
{
    base_buf_printf(out, "export %s=", name);
    for (const char *at = value; *at; at++)
        base_buf_printf(out,
                        *at == '\n'                             ? "'%c'"
                        : strchr(" \t\"'\\$`&|;<>()*?[{~", *at) ? "\\%c"
                                                                : "%c",
                        *at);
    base_buf_put_u8(out, '\n');
}

/* Appends the variables to `lines`, and sets them in `object`. Either may be NULL. */
static void variables_put(struct base_arena *arena, const char *datastore, const char *bigtable,
                          const char *project, const char *dir, struct base_buf *lines,
                          json_t *object)
{
    const char *const variables[][2] = {
        { "DATASTORE_EMULATOR_HOST", datastore },
        { "BIGTABLE_EMULATOR_HOST", bigtable },
        { "DATASTORE_HOST", datastore ? base_arena_printf(arena, "http://%s", datastore) : NULL },
        { "DATASTORE_EMULATOR_HOST_PATH",
          datastore ? base_arena_printf(arena, "%s/datastore", datastore) : NULL },
        { "BIGTABLE_INSTANCE_ADMIN_EMULATOR_HOST", bigtable },
        { "DATASTORE_PROJECT_ID", project },
        { "DATASTORE_DATASET", project },
        { "GOOGLE_CLOUD_PROJECT", project },
        { "STRATA_DIR", dir },
    };

    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        if (variables[i][1] && lines)
            variable_put(lines, variables[i][0], variables[i][1]);
        if (variables[i][1] && object)
            json_object_set_new(object, variables[i][0], cli_json_text(variables[i][1]));
    }
}

struct base_bytes cli_variables_text(struct base_arena *arena, const char *datastore,
                                     const char *bigtable, const char *project, const char *dir)
{
    struct base_buf out = { 0 };

    variables_put(arena, datastore, bigtable, project, dir, &out, NULL);
    return base_buf_keep(arena, &out);
}

json_t *cli_variables_json(struct base_arena *arena, const char *datastore, const char *bigtable,
                           const char *project, const char *dir)
{
    json_t *object = json_object();

    variables_put(arena, datastore, bigtable, project, dir, NULL, object);
    return object;
}
