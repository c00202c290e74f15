/* rows.h: the row keys of entities and index entries in the txlayer. All encodings preserve order.
 *
 * A database's row keys, which the txlayer orders by memcmp, are these. `ns` and strings are in the
 * ordered form of base/codec.h, which ends with 00 01:
 *
 *   'E' ns path                            the entity itself (value: stored.h)
 *   'K' ns kind path                       built-in: entities of a kind in key order
 *   'P' ns kind property value path        built-in: one row a distinct indexed value
 *   'C' index-id ns component… path        an entry of a composite index; index-id is 8 bytes,
 *                                          big-endian
 *   'C' index-id ns ancestor component… path
 *                                          the same in an ancestor index; the ancestor is ended
 *   'M' 'V', 'M' 'X' index-id              the index definitions' version, and each definition
 *   'M' 'U'                                the state of the backfill of foreign keys
 *   'M' 'W'                                the database's settings
 *   'M' 'T'                                rewritten to settle a commit's outcome (outcome.c)
 *
 * In a composite index that is descending in keys (by default: as its last component) the path is
 * ended and complemented.
 *
 * The value of a 'P' or 'C' row is empty unless the entity has several values of a component's
 * property. Then it holds the neighbours (entries.h), so that a scan can return the entity once
 * without remembering what it has seen. A vector index has 'C' rows with ascending paths, perhaps
 * without components, whose value is the code of the entity's vector (index/vector_code.h).
 *
 * path: for each element the kind (ordered), then 01 and an 8-byte ordered integer id, or 02 and
 * the ordered name. An element is self-delimiting. It begins with a byte > 00 or with 00 FF, since
 * a kind is never empty. A path has no end mark, so an ancestor's path is a prefix of exactly its
 * own and its descendants'. Where something follows, or where the path is complemented for
 * descending order, it is ended by 00 00, which sorts before every further element.
 *
 * value: one tag byte and the ordered form. Tags follow the public type order: null < integer,
 * timestamp < boolean < string, blob < double < geo point < user < key. A user (user.h) has the geo
 * point's tag and then FF, with which no latitude begins. Values are self-delimiting, so a
 * descending component is simply its bitwise complement.
 *
 * key value: the *short form* is the tag, the namespace and the ended path. It does not name the
 * database, so a clone or a restore under another name can copy the rows. A *foreign* key names
 * another project or database than the key of its entity does. Its *long form* has FF, the project
 * and the database behind the tag. No namespace begins with FF, so long forms sort behind all short
 * ones. index/extras.h says which form a foreign key has. */
#ifndef QUERYAPI_ROWS_H
#define QUERYAPI_ROWS_H

#include "queryapi/path.h"

enum qry_row_space {
    QRY_ROWS_ENTITY = 'E',
    QRY_ROWS_KIND = 'K',
    QRY_ROWS_PROPERTY = 'P',
    QRY_ROWS_COMPOSITE = 'C',
    QRY_ROWS_META = 'M'
};

/* ---- values ---- */
/* Appends the ordered form of an indexable value. Arrays and entities other than users have none:
 * asserts. Timestamps are in microseconds. Strings and blobs are ordered together, by bytes. A key
 * value gets the short form. */
void qry_put_value(struct base_buf *out, const qry_value *value);
/* Whether the key names another project or database than `home`. A key without a project does not,
 * and none does if `home` is NULL. */
bool qry_key_is_foreign(const qry_key *key, const qry_partition *home);
/* Like qry_put_value, but a key that is foreign to `home` gets the long form. */
void qry_put_value_in(struct base_buf *out, const qry_value *value, const qry_partition *home);
/* Appends what the long forms of all keys of this database begin with. */
void qry_put_foreign_prefix(struct base_buf *out, struct base_bytes project,
                            struct base_bytes database);
/* Appends the least bytes behind all values of the type of `plain`, an ascending form. */
void qry_put_type_end(struct base_buf *out, struct base_bytes plain);
/* Appends `plain` complemented, so that it sorts the other way round. */
void qry_put_flipped(struct base_buf *out, struct base_bytes plain);
/* Takes one encoded value off the front of `in` and appends its ascending form to `plain`. The
 * index says which direction it has. This finds where a row's components end. */
bool qry_take_value(struct base_bytes *in, bool descending, struct base_buf *plain) BASE_MUST_CHECK;
/* The same without the copy. After a failure, `in` may begin anywhere. */
bool qry_skip_value(struct base_bytes *in, bool descending) BASE_MUST_CHECK;
/* The bytes that end an encoded string or blob, and occur nowhere else in it. Empty: the value has
 * another type. */
struct base_bytes qry_string_end(struct base_bytes value, bool descending);
struct qry_number {
    enum { QRY_NO_NUMBER, QRY_INTEGER, QRY_DOUBLE } type;
    int64_t integer;
    double real;
};
/* Reads the value at the front of `in`, if it is a number. False: it is malformed. */
bool qry_peek_number(struct base_bytes in, bool descending,
                     struct qry_number *number) BASE_MUST_CHECK;
/* A value from its ascending form, as projections return it: timestamps as integers, strings and
 * blobs told apart by UTF-8. A key in the short form gets no project and no database. */
bool qry_value_decode(struct base_bytes plain, struct base_arena *arena,
                      qry_value **value) BASE_MUST_CHECK;

/* ---- row keys ---- */
/* The length of the ordered string that `in` begins with, including its end mark; or 0. */
size_t qry_ordered_len(struct base_bytes in);
/* Whether `in` begins with the ordered form of a kind of statistics. */
bool qry_begins_with_statistic(struct base_bytes in);
/* If `row` is a 'P' row of a key in the long form, this returns it from that value on. Otherwise
 * the result is empty. */
struct base_bytes qry_foreign_key_of_row(struct base_bytes row);
void qry_put_entity_row(struct base_buf *out, const qry_key *key);
/* Prefix of all rows of a space and namespace: 'E' ns, 'K' ns kind, 'P' ns kind property. */
void qry_put_space(struct base_buf *out, enum qry_row_space space, struct base_bytes name_space);
void qry_put_kind_prefix(struct base_buf *out, struct base_bytes name_space,
                         struct base_bytes kind);
void qry_put_property_prefix(struct base_buf *out, struct base_bytes name_space,
                             struct base_bytes kind, struct base_bytes property);
void qry_put_composite_prefix(struct base_buf *out, uint64_t index_id,
                              struct base_bytes name_space);
/* The least key behind all that begin so, in `arena`. No row, value or path is all FF. */
struct base_bytes qry_prefix_end(struct base_arena *arena, struct base_bytes prefix);

#endif
