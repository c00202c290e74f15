/* etcd_world.c: see etcd_world.h. */
#include "etcd_world.h"

struct etcd_world t;

void member_open(struct ch_env *env, struct member *member, const char *self, bool learner,
                 uint64_t snapshot_bytes)
{
    struct con_log_options options = { .group = "list",
                                       .self = self,
                                       .state = t.etcd.state,
                                       .learner = learner,
                                       .snapshot_bytes_min = snapshot_bytes };
    struct con_machine machine;

    memset(member, 0, sizeof *member);
    member->env = env;
    machine = list_machine_of(&member->list);
    OK(con_log_open(env, &options, &machine, &member->log));
}

void member_close(struct member *member)
{
    con_log_close(member->log);
    free(member->list.items);
}

uint64_t member_lead(struct member *member)
{
    uint64_t term = 0;

    cr_assert(con_log_wait_lead(member->log, ch_in(member->env, 15 * CH_S), &term) == CH_OK);
    cr_assert(term != 0 && term == member->list.led && term == con_log_term(member->log));
    return term;
}

static void setup_with(const char *flag)
{
    snprintf(t.dir, sizeof t.dir, "/tmp/process_con_etcd.XXXXXX");
    cr_assert(mkdtemp(t.dir) != 0);
    cr_assert(etcd_installed(), "etcd-server is not installed (tools/packages-test.txt)");
    etcd_cluster_init(&t.etcd, t.dir);
    for (int i = 0; i < ETCD_MEMBERS; i++)
        etcd_start(&t.etcd, i, flag);
}

void etcd_setup(void)
{
    setup_with(NULL);
}

void etcd_setup_small(void)
{
    setup_with("--quota-backend-bytes=16777216");
}

void etcd_setup_patient(void)
{
    setup_with("--election-timeout=3000");
}

void etcd_teardown(void)
{
    for (int i = 0; i < PROCESSES; i++)
        program_signal(&t.pids[i], SIGKILL);
    program_signal(&t.proxy, SIGKILL);
    etcd_cluster_end(&t.etcd);
    cr_assert(folder_remove(t.dir));
}
