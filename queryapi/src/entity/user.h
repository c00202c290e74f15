/* user.h: App Engine's users. A user is an entity value of meaning 20 that has the strings "email"
 * and "auth_domain". Unlike other entity values it is indexed as one value (build/backfill.h).
 * Pure. */
#ifndef QUERYAPI_USER_H
#define QUERYAPI_USER_H

#include "base/codec.h"
#include "queryapi/ds.h"

enum { QRY_USER = 20 };

/* False too if its strings together are longer than an indexed string may be. */
bool qry_is_user(const qry_value *value);
/* The ordered form: for each of email, auth_domain, user_id, federated_provider and
 * federated_identity, 00 if it is missing, or 01 and the ordered string. */
enum { QRY_USER_FIELDS = 5 };
void qry_put_user(struct base_buf *out, const qry_value *user);
/* The inverse. False: `in` does not begin with a user. */
bool qry_take_user(struct base_bytes *in, struct base_arena *arena,
                   qry_value *user) BASE_MUST_CHECK;

#endif
