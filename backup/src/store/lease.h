/* lease.h: keeps backups and deletions in one target apart.
 *
 * A backup leaves out the chunks that it finds. So nobody may delete chunks meanwhile that no
 * manifest lists yet. Backups do not mind each other, nor do deletions. Each writes an object
 * leases/KIND-ID first, and only then looks for the other kind, so of two at least one sees the
 * other. It renews the object every RENEW_S. A process that finds another's object unchanged for
 * DEAD_S assumes that its owner is dead, and removes the object. No clocks are compared. An owner
 * that could not renew its lease for TRUST_S never trusts it again.
 *
 * On a full disk a deletion's lease is an empty object, which needs no space. That cannot change,
 * so each renewal takes a new ID. A backup waits until it lists no such lease at all. */
#ifndef BACKUP_LEASE_H
#define BACKUP_LEASE_H

#include "store.h"

enum { BAK__RENEW_S = 3, BAK__TRUST_S = 15, BAK__DEAD_S = 30 };

struct bak__lease {
    struct bak_store *store;
    const char *kind;
    char name[BAK__NAME_MAX];
    char former[BAK__NAME_MAX]; /* the name before the last new ID, or empty */
    ch_time renewed;
    struct ch_gate gate;
};
/* `kind`: "backup" or "delete". */
struct base_status bak__lease_take(struct bak__lease *lease, struct bak_store *store,
                                   const char *kind) CH_WAITS BASE_MUST_CHECK;
/* Whether somebody has a lease of this kind. Waits until it knows, or, with `until_gone`, until
 * nobody has. The caller has a lease itself. */
struct base_status bak__lease_others(struct bak_store *store, const char *kind, bool until_gone,
                                     bool *others) CH_WAITS BASE_MUST_CHECK;
/* ABORTED: the lease may be lost. To be asked right before what it protects. */
struct base_status bak__lease_check(const struct bak__lease *lease) BASE_MUST_CHECK;
void bak__lease_free(struct bak__lease *lease) CH_WAITS;

#endif
