/* client_int.h: the client, as client.c, snapshot.c and put.c share it. */
#ifndef TAB_CLIENT_INT_H
#define TAB_CLIENT_INT_H

#include "chassis/sync.h"
#include "owners.h"

struct tab_client {
    struct ch_env *env;
    struct ch_client *rpc;
    struct tab_owners *owners;
    struct tab_page_server *page_servers; /* by address */
    struct ch_gate gate;                  /* calls that reads share */
};

void tab_page_servers_free(struct tab_client *client) CH_WAITS;

#endif
