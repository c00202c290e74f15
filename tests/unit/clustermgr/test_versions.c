/* A machine installs a version only when each program is what the administrator sent, and no name
 * leads out of the folder of versions. */
#include "clustermgr/versions.h"

#include <fcntl.h>
#include <openssl/sha.h>
#include <sys/stat.h>
#include <unistd.h>

#include "chassis/version.h"
#include "pb.h"
#include "test.h"

static const char good[] = "code " CH_STAMP_MARK "2 1.0 code",
                  torn[] = "c0de " CH_STAMP_MARK "2 1.0 code";

/* A disk that hangs must not stop the agent's loop, which reports that fault. So the two functions
 * below replace the C library's, and count where they are called. */
static _Thread_local bool is_loop;
static _Atomic int calls_on_loop, calls_beside_loop;

int chmod(const char *file, mode_t mode)
{
    ++*(is_loop ? &calls_on_loop : &calls_beside_loop);
    return fchmodat(AT_FDCWD, file, mode, 0);
}

int rmdir(const char *path)
{
    ++*(is_loop ? &calls_on_loop : &calls_beside_loop);
    return unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}

static CH_WAITS enum base_code put(const struct clu_versions *versions, const char *version,
                                   const char *name, const char *bytes)
{
    CLU_PB(PutProgramRequest)
    piece = { .version = ch_data_str(version),
              .name = ch_data_str(name),
              .data = ch_data_str(bytes) };

    return base_status_drop(clu_versions_put(versions, &piece));
}

static CH_WAITS enum base_code install(const struct clu_versions *versions, const char *version,
                                       const char *name, uint32_t level)
{
    uint8_t sum[SHA256_DIGEST_LENGTH];
    CLU_PB(Program)
    program = { .name = ch_data_str(name), .sha256 = { sizeof(sum), sum } }, *all = &program;
    CLU_PB(InstallVersionRequest)
    manifest = { .version = ch_data_str(version), .n_programs = 1, .programs = &all };

    SHA256((const uint8_t *)good, strlen(good), sum);
    return base_status_drop(clu_versions_install(versions, &manifest, level));
}

static int story(struct ch_env *env, void *dir)
{
    CH_FIBER_ENTRY();
    static const char *const tricks[] = {
        "", ".", "..", "../x", "1/../../x", "/tmp/x", "1 2", "1\n"
    };
    struct base_arena arena = { 0 };
    struct clu_versions versions = clu_versions_of(env, dir, &arena);
    char **names;

    is_loop = true;
    for (size_t i = 0; i < sizeof(tricks) / sizeof(tricks[0]); i++) {
        cr_assert_eq(put(&versions, tricks[i], "strata", good), BASE_INVALID_ARGUMENT);
        cr_assert_eq(put(&versions, "1.0", tricks[i], good), BASE_INVALID_ARGUMENT);
        cr_assert_eq(install(&versions, tricks[i], "strata", 1), BASE_INVALID_ARGUMENT);
        cr_assert_eq(install(&versions, "1.0", tricks[i], 1), BASE_INVALID_ARGUMENT);
    }
    cr_assert_eq(put(&versions, "current", "strata", good), BASE_INVALID_ARGUMENT);
    cr_assert_eq(put(&versions, "1.0", "strata", torn), BASE_OK);
    cr_assert_eq(install(&versions, "1.0", "strata", 1), BASE_DATA_LOSS);
    cr_assert_eq(put(&versions, "1.1", "strata", good), BASE_OK);
    cr_assert_eq(install(&versions, "1.1", "strata", 1), BASE_FAILED_PRECONDITION, "its stamp");
    cr_assert_eq(put(&versions, "1.0", "strata", good), BASE_OK);
    cr_assert_eq(install(&versions, "1.0", "strata", 3), BASE_FAILED_PRECONDITION, "its level");
    cr_assert_eq(clu_versions_list(&versions, &names), 0);

    cr_assert_eq(install(&versions, "1.0", "strata", 2), BASE_OK);
    cr_assert_eq(install(&versions, "1.0", "strata", 2), BASE_OK, "again");
    cr_assert(!base_failed(clu_versions_prune(&versions, (const char *[]){ "1.0", NULL })));
    cr_assert_eq(access(clu_versions_program(&versions, "1.0", "strata"), X_OK), 0);

    /* Other people's files are no versions, and stay. */
    static const char *const others[] = { "1.0/notes.txt", "1.1.tar.gz", "part-1.txt" };
    for (size_t i = 0; i < 3; i++)
        cr_assert(!base_failed(clu_versions_write(&versions, others[i], "mine")));
    cr_assert(!base_failed(clu_versions_prune(&versions, (const char *[]){ NULL })));
    cr_assert_eq(clu_versions_list(&versions, &names), 0);
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(unlink(base_arena_printf(&arena, "%s/%s%s", versions.folder, i ? "" : "part-",
                                              others[i])),
                     0);
    cr_assert(!base_failed(clu_versions_prune(&versions, (const char *[]){ NULL })));
    cr_assert_eq(calls_on_loop, 0);
    cr_assert_gt(calls_beside_loop, 0);
    cr_assert(rmdir(versions.folder) == 0 && rmdir(dir) == 0, "something is left");
    base_arena_free(&arena);
    return 0;
}

Test(versions, only_what_was_sent_is_installed)
{
    char dir[] = "/tmp/strata-versions-XXXXXX";

    cr_assert(mkdtemp(dir));
    cr_assert_eq(ch_env_run(story, dir), 0);
}
