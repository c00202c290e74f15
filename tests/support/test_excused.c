/* test_excused.c: a checker that has excused nearly everything must fail, or it proves nothing. */
#include <sys/wait.h>
#include <unistd.h>

#include "excused.h"
#include "test.h"

Test(excused, nearly_all_is_too_many)
{
    excused_add("writes", 901, 1000);
    excused_add("reads", 0, 100000); /* they do not make up for the writes */
    cr_assert_not(excused_judge());
    excused_add("writes", 900, 1000);
    cr_assert(excused_judge());
}

Test(excused, a_checker_without_operations_fails)
{
    excused_add("writes", 0, 0);
    cr_assert_not(excused_judge());
}

Test(excused, one_unlucky_seed_is_no_failure)
{
    excused_add("writes", 100, 100);
    excused_add("writes", 10, 100);
    excused_add("deletions", 3, 3);
    cr_assert(excused_judge());
}

Test(excused, child_processes_count)
{
    excused_add("writes", 0, 10);
    pid_t pid = fork();

    if (pid == 0) {
        excused_add("writes", 1000, 1000);
        _exit(0);
    }
    cr_assert_eq(waitpid(pid, NULL, 0), pid);
    cr_assert_not(excused_judge());
}
