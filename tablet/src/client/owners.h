/* owners.h: a client's guess which tabletserver serves a row. Any tabletserver accepts any request
 * and passes on what is not its own (server.h). A client that asks the owner at once saves that
 * hop; a wrong guess costs one. So a lookup never waits: owners are learnt in the
 * background, and again after a while, because tablets move: twice a second for a busy tablet. */
#ifndef TAB_OWNERS_H
#define TAB_OWNERS_H

#include "chassis/rpc_client.h"
#include "places.h"

struct tab_owners;
/* `rpc` is the client's own, borrowed. */
struct tab_owners *tab_owners_new(struct ch_env *env, struct ch_client *rpc);
void tab_owners_free(struct tab_owners *owners) CH_WAITS;

/* The address of the row's owner, or NULL if it is not known yet. */
const char *tab_owners_find(struct tab_owners *owners, struct base_bytes table,
                            struct base_bytes row, char address[TAB_ADDRESS_BYTES]);
/* The row's owner was not the one that this has named. */
void tab_owners_forget(struct tab_owners *owners, struct base_bytes table, struct base_bytes row);

/* Rows by their owner. Those whose owner is not known yet are one share, with an empty address. */
struct tab_share {
    char address[TAB_ADDRESS_BYTES];
    size_t *indexes; /* of its rows, ascending */
    size_t count;
};
struct tab_shares {
    struct tab_share *all;
    size_t count;
    size_t *of_row; /* each row's share */
};
struct tab_shares tab_owners_split(struct tab_owners *owners, struct base_bytes table,
                                   const struct base_bytes *rows, size_t count,
                                   struct base_arena *arena);

#endif
