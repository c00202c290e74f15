/* leveldb_oracle.h: LevelDB's own reader of tables, for C. */
#ifndef TESTS_LEVELDB_ORACLE_H
#define TESTS_LEVELDB_ORACLE_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Stands at the first entry of a table, which is lent. NULL: LevelDB refuses the table. */
struct oracle *oracle_open(const void *table, size_t len);
/* False: LevelDB has met damage. */
bool oracle_close(struct oracle *oracle);
void oracle_next(struct oracle *oracle);
/* Goes to the first entry at or after the key, or with `before` to the last one before it. */
void oracle_seek(struct oracle *oracle, const void *key, size_t len, bool before);
bool oracle_is_at_end(const struct oracle *oracle);
bool oracle_is_at(const struct oracle *oracle, const void *key, size_t key_len, const void *value,
                  size_t value_len);

#ifdef __cplusplus
}
#endif

#endif
