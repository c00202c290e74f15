/* hidden_keys.h: the row keys that read-only administrators do not see. Pure.
 *
 * That role may see the row keys of users' tables, but no values. The keys of three kinds of tables
 * are made of values: a materialized view's hold what it groups or orders by, Datastore's hold its
 * indexed values, and METADATA's hold keys of both. */
#ifndef TAB_HIDDEN_KEYS_H
#define TAB_HIDDEN_KEYS_H

#include "strata/tablet/v1/tablet.pb-c.h"

#include "chassis/proto.h"

/* `table` is a full name. Any other text, such as the empty one, means METADATA. */
bool tab_keys_have_values(struct base_bytes table);
/* What is shown in place of such a key. The empty key, which is an end of the table, stays. */
ProtobufCBinaryData tab_key_hidden(ProtobufCBinaryData key);
/* A copy in `arena` that has only the tablet's place, and the names and sizes of its files. */
Strata__Tablet__V1__TabletMeta *tab_tablet_meta_hidden(const Strata__Tablet__V1__TabletMeta *meta,
                                                       struct base_arena *arena);

#endif
