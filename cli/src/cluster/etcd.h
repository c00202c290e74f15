/* etcd.h: clusters whose clustermasters keep their state in etcd. */
#ifndef CLI_ETCD_H
#define CLI_ETCD_H

#include "common/cli.h"

// clang-format off
#define CLI_ETCD_FLAGS \
    { "--etcd", CLI_LIST, "HOST:PORT,...", "The etcd that keeps the clustermasters' state." }, \
    { "--etcd-ca", CLI_PATH, "FILE", "The CA that has signed etcd's certificates." }, \
    { "--etcd-cert", CLI_PATH, "FILE", "The client certificate for etcd." }, \
    { "--etcd-key", CLI_PATH, "FILE", "The private key of the client certificate for etcd." }
// clang-format on

/* For `strata up --state`: gives a new local cluster its keys in etcd. Unless cli->cell.state names
 * a prefix, a random one is added to it. */
struct base_status cli_etcd_claim_local(struct cli *cli, ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Whether an existing local cluster was created with this --state. */
bool cli_etcd_is_state(struct cli *cli, const char *state);

/* For `strata cluster init`. NULL: its flags for etcd fit together. Else what is wrong. */
const char *cli_etcd_flags_fault(const struct cli_args *args);
/* As cli_cluster_make, with the state in etcd. After a failure there is no cluster. */
struct base_status cli_etcd_cluster_make(struct cli *cli, const struct cli_args *args,
                                         const char *settings) CH_WAITS BASE_MUST_CHECK;

/* strata masters etcd */
int cli_etcd_command(struct cli *cli, const struct cli_args *args) CH_WAITS;

#endif
