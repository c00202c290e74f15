/* An agent takes a pinned task's directory away only when it is sure that the directory is stale,
 * and then it says so. */
#include <stdlib.h>
#include <unistd.h>

#include "agent/agent.h"
#include "chassis/event.h"
#include "ok.h"

static CH_WAITS bool is_there(struct ch_env *env, const char *path)
{
    struct base_buf bytes = { 0 };
    bool there = base_status_drop(ch_file_read_all(env, path, 64, &bytes)) == BASE_OK;

    base_buf_free(&bytes);
    return there;
}

static int claims(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct base_arena arena = { 0 };

    OK(ch_dir_make(env, "tasks/0"));
    OK(ch_file_write_all(env, "tasks/0/block", BASE_BYTES_LIT("data")));
    for (int start = 0; start < 2; start++) {
        OK(clu__agent_folder_claim(env, "tasks/0", 7, &arena));
        cr_assert(is_there(env, "tasks/0/block"), "it had no number, at start %d", start);
    }
    OK(clu__agent_folder_claim(env, "tasks/0", 5, &arena));
    cr_assert(is_there(env, "tasks/0/block"), "an older pin does not replace a newer one");
    cr_assert_null(ch_event_get(env, 0));

    OK(clu__agent_folder_claim(env, "tasks/0", 9, &arena));
    cr_assert(!is_there(env, "tasks/0/block") && is_there(env, "tasks/0.before-9/block"));
    cr_assert_not_null(strstr(ch_event_get(env, 0)->text, "tasks/0.before-9"));
    OK(ch_file_remove(env, "tasks/0.before-9/block"));
    OK(ch_file_remove(env, "tasks/0.data"));
    base_arena_free(&arena);
    return 0;
}

Test(folders, only_a_stale_one_is_moved_aside_and_that_is_logged)
{
    char dir[] = "/tmp/strata-folders-XXXXXX"; /* the simulated disk renames no directories */

    cr_assert(mkdtemp(dir) && chdir(dir) == 0);
    cr_assert_eq(ch_env_run(claims, NULL), 0);
    cr_assert(!rmdir("tasks/0") && !rmdir("tasks/0.before-9") && !rmdir("tasks") && !rmdir(dir));
}
