/* failure.c: see clustermgr/failure.h. */
#include "clustermgr/failure.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

enum { NOTE_BYTES_MAX = 4 * CLU_OUTPUT_TAIL_BYTES };

static const char *note_path(const struct clu_dir *dir, const char *machine, const char *role)
{
    return base_arena_printf(dir->arena, "%s/%s.%s.failure", dir->path, machine, role);
}

void clu_failure_write(const struct clu_dir *dir, const char *machine, const char *role,
                       struct clu_failure failure)
{
    const char *path = note_path(dir, machine, role);

    if (failure.count == 0) {
        base_status_drop(ch_file_remove(dir->env, path));
        return;
    }
    const char *note = base_arena_printf(dir->arena, "%u %s", failure.count, failure.text);

    base_status_drop(ch_file_write_all(dir->env, path, base_bytes_str(note)));
}

struct clu_failure clu_failure_read(const struct clu_dir *dir, const char *machine,
                                    const char *role)
{
    struct base_buf note = { 0 };

    base_status_drop(
        ch_file_read_all(dir->env, note_path(dir, machine, role), NOTE_BYTES_MAX, &note));
    char *text = base_bytes_cstr(dir->arena, base_buf_bytes(&note));
    unsigned count = (unsigned)strtoul(text, &text, 10);

    base_buf_free(&note);
    return *text == ' ' ? (struct clu_failure){ count, text + 1 } : (struct clu_failure){ 0 };
}

const char *clu_logged_error(struct base_bytes output, struct base_arena *arena)
{
    char *rest = base_bytes_cstr(arena, output);
    const char *last = "", *level, *message;

    for (const char *line; (line = strsep(&rest, "\n"));) {
        json_t *record = json_loads(line, 0, NULL);

        if (json_unpack(record, "{ssss}", "level", &level, "message", &message) == 0 &&
            strcmp(level, "error") == 0)
            last = base_arena_printf(arena, ": %s", message);
        json_decref(record);
    }
    return last;
}

/* A daemon logs lines of JSON, and prints the reason for its exit as plain text. So do the dynamic
 * linker and a failed assertion. Indented lines are details, such as the frames of a stack. */
const char *clu_last_error(struct base_bytes output, struct base_arena *arena)
{
    char *rest = base_bytes_cstr(arena, output);
    const char *last = "";

    for (const char *line; (line = strsep(&rest, "\n"));)
        if (*line && *line != ' ' && *line != '\t')
            last = line;
    if (*last != '{')
        return *last ? base_arena_printf(arena, ": %s", last) : "";
    return clu_logged_error(base_bytes_str(last), arena);
}

const char *clu_exit_text(int wait_status, struct base_arena *arena)
{
    if (wait_status == -1)
        return "ended";
    return WIFSIGNALED(wait_status)
               ? base_arena_printf(arena, "killed by signal %d (%s)", WTERMSIG(wait_status),
                                   strsignal(WTERMSIG(wait_status)))
               : base_arena_printf(arena, "exit %d", WEXITSTATUS(wait_status));
}
