/* extras.h: the values that are indexed only from some feature level on, so that a stored entity
 * may lack their rows (build/backfill.h). Pure.
 *
 * An *inner key* is the key of an entity value. It is indexed as the property `outer.__key__`, if
 * it would be valid as a key value. Release 1.3.0 accepts any number of them, so their rows count
 * towards no limit of ds.h. But one commit must be able to delete an entity, so they have budgets:
 * 1. If the built-in rows exceed theirs, or one is too long, no inner key of the entity is indexed.
 *    It has one *overflow row* instead: a null of the property __key__. Queries on inner keys look
 *    for such rows in their kind, and fail rather than leave the entity out.
 * 2. If the composite rows exceed theirs, or one is too long, the write, the build or the backfill
 *    fails. An overflow row cannot say this, because it would change with the definitions.
 *
 * A *foreign key* (entity/rows.h) always has rows, but in the short form they pass for those of a
 * key of the entity's own database. As an extra, QRY_FOREIGN_KEYS means the long form. */
#ifndef QUERYAPI_EXTRAS_H
#define QUERYAPI_EXTRAS_H

#include "queryapi/ds.h"
#include "queryapi/index.h"

/* `extras` is a set of these. */
enum qry_extra { QRY_USERS = 1, QRY_INNER_KEYS = 2, QRY_FOREIGN_KEYS = 4 };

/* The form of the foreign keys in a database's rows. It follows from the stored state of their
 * backfill, and never from the feature level. */
enum qry_foreign_form {
    QRY_FOREIGN_SHORT, /* The backfill has not begun. */
    QRY_FOREIGN_MIXED, /* It has begun. All rows of one entity have the same form. */
    QRY_FOREIGN_LONG,  /* It is ready. */
};

/* The ids of the other backfills, like QRY_USERS_INDEX. Those with greater ids run first. */
#define QRY_INNER_KEYS_INDEX (QRY_USERS_INDEX - 1)
#define QRY_FOREIGN_KEYS_INDEX (QRY_USERS_INDEX - 2)
#define QRY_OVERFLOW_PROPERTY BASE_BYTES_LIT("__key__")

/* Bytes of an entity's rows in a commit. The stored rows depend on these numbers. */
enum { QRY_INNER_BUILT_IN_BYTES = 6 << 20, QRY_INNER_COMPOSITE_BYTES = 4 << 20 };

/* The extras that the entity has and does not exclude from indexes. */
unsigned qry_extras_of(const qry_entity *entity);
bool qry_has_inner_key(const qry_value *value);
bool qry_names_inner_key(struct base_bytes property);
bool qry_index_has_inner_key(const struct qry_index *index);

#endif
