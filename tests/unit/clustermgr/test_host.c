/* A machine in a container must offer the container's limits, not its host's hardware, with either
 * version of cgroups. Plain folders stand in for the kernel's, since a machine has only one
 * version. tests/process/clustermgr/host.sh uses the real ones. */
#include <stdlib.h>

#include "clustermgr/host.h"
#include "test.h"

static char dir[] = "/tmp/strata-host-XXXXXX";
static struct base_arena arena;

static void shell(const char *command)
{
    cr_assert_eq(system(base_arena_printf(&arena, "set -e; cd %s; %s", dir, command)), 0, "%s",
                 command);
}

static void setup(void)
{
    cr_assert(mkdtemp(dir));
}

static void teardown(void)
{
    shell("rm -r $PWD");
    base_arena_free(&arena);
}

TestSuite(host, .init = setup, .fini = teardown);

Test(host, version_2_below_a_service)
{
    struct clu_cgroups cgroups;
    struct clu_host host;

    shell("mkdir -p fs/slice/unit/supervisor; echo 0::/slice/unit/supervisor >cgroup;"
          "echo 1 2 0:3 / $PWD/fs rw shared:9 - cgroup2 cgroup2 rw >mountinfo; cd fs/slice;"
          "echo 50000 100000 >cpu.max; echo max 100000 >unit/cpu.max;"
          "echo max >memory.max; echo 1000000 >unit/memory.max");
    host = clu_host_detect(dir, &arena);
    cr_assert(host.cpu_millis == 500 && host.memory_bytes == 1000000);
    cr_assert(!base_failed(clu_cgroups_open(&host, dir, &arena, &cgroups)));
    cr_assert(!base_failed(clu_cgroup_set(&cgroups, "web.0", &(struct clu_limits){ 300, 7, 9 })));
    shell("cd fs/slice/unit; grep -qx '+cpu +memory' cgroup.subtree_control; cd strata-*-web.0;"
          "grep -qx 30 cpu.weight; grep -qx 7 memory.low; grep -qx 9 memory.max;"
          "printf 'oom 1\\noom_kill 0\\n' >memory.events");
    cr_assert(!clu_cgroup_out_of_memory(&cgroups, "web.0"));
    shell("sed -i s/0/1/ fs/slice/unit/strata-*/memory.events");
    cr_assert(clu_cgroup_out_of_memory(&cgroups, "web.0"));
}

Test(host, version_1_in_a_container)
{
    struct clu_host host;

    shell("mkdir c m; printf '3:cpuset:/\\n2:cpu,cpuacct:/box\\n1:memory:/box\\n0::/\\n' >cgroup;"
          "echo 1 2 0:3 /box $PWD/c ro - cgroup cgroup rw,cpu,cpuacct >mountinfo;"
          "echo 1 2 0:4 /box $PWD/m ro - cgroup cgroup rw,memory >>mountinfo;"
          "echo 1 2 0:5 / $PWD/s ro - cgroup cgroup rw,cpuset >>mountinfo;"
          "echo 25000 >c/cpu.cfs_quota_us; echo 100000 >c/cpu.cfs_period_us;"
          "echo 2000000 >m/memory.limit_in_bytes");
    host = clu_host_detect(dir, &arena);
    cr_assert(host.cpu_millis == 250 && host.memory_bytes == 2000000);
}

Test(host, version_1_with_a_limit_above_a_mount_whose_path_is_escaped)
{
    shell("mkdir 'a b'; printf '%s\\n' '1:memory:/pod\\x2d1' >cgroup;"
          "printf '1 2 0:4 %s %s ro - cgroup cgroup memory' '/pod\\134x2d1' $PWD/'a\\040b' "
          ">mountinfo;"
          "printf 'hierarchical_memory_limit 3000000\\ntotal_rss 7\\n' >'a b/memory.stat'");
    struct clu_host host = clu_host_detect(dir, &arena);

    cr_assert_eq(host.memory_bytes, 3000000);
    cr_assert_eq(clu_host_memory_used(&host, &arena), 7);
}

Test(host, without_cgroups_the_hardware_counts)
{
    struct clu_host host = clu_host_detect(dir, &arena);
    struct clu_cgroups cgroups;

    cr_assert(host.cpu_millis >= 1000 && host.memory_bytes > 100 << 20);
    cr_assert_eq(base_status_drop(clu_cgroups_open(&host, dir, &arena, &cgroups)), BASE_NOT_FOUND);
}
