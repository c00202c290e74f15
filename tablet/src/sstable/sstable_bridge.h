/* sstable_bridge.h: LevelDB's table format and RE2 for C. Nothing else in this layer uses C++.
 * Reads go through a callback that may wait, and no lock is held across it. */
#ifndef TAB_SSTABLE_BRIDGE_H
#define TAB_SSTABLE_BRIDGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- block cache, shared by all tables of a server ---- */
struct tab_bridge_cache;
/* The blocks over `large` that it keeps have at most `bytes` together, also while they are read. */
struct tab_bridge_cache *tab_bridge_cache_new(size_t bytes, size_t large);
void tab_bridge_cache_free(struct tab_bridge_cache *cache);
size_t tab_bridge_cache_used(const struct tab_bridge_cache *cache);

/* ---- writing ---- */
struct tab_bridge_builder;
/* Receives the table's bytes in order. */
typedef void tab_bridge_write_fn(void *self, const void *data, size_t len);
struct tab_bridge_builder *tab_bridge_builder_new(size_t block_bytes, tab_bridge_write_fn *write,
                                                  void *self);
/* Keys must ascend. */
void tab_bridge_builder_add(struct tab_bridge_builder *builder, const void *key, size_t key_len,
                            const void *value, size_t value_len);
/* False: the table could not be finished. *size is the length of the whole table. */
bool tab_bridge_builder_finish(struct tab_bridge_builder *builder, uint64_t *size);
void tab_bridge_builder_free(struct tab_bridge_builder *builder);

/* ---- reading ---- */
/* Fills data[0..len). False: the read failed, and the callback keeps the reason. */
typedef bool tab_bridge_read_fn(void *self, uint64_t offset, size_t len, void *data);
struct tab_bridge_table;
/* NULL: it failed, and `error` says why. */
struct tab_bridge_table *tab_bridge_open(tab_bridge_read_fn *read, void *self, uint64_t size,
                                         struct tab_bridge_cache *cache, char *error,
                                         size_t error_len);
void tab_bridge_close(struct tab_bridge_table *table);
/* The approximate offset of a key in the table. */
uint64_t tab_bridge_offset(struct tab_bridge_table *table, const void *key, size_t len);

struct tab_bridge_iter;
struct tab_bridge_iter *tab_bridge_iter_new(struct tab_bridge_table *table, bool fill_cache);
void tab_bridge_iter_free(struct tab_bridge_iter *iter);
enum tab_bridge_move { TAB_BRIDGE_SEEK, TAB_BRIDGE_LAST, TAB_BRIDGE_NEXT, TAB_BRIDGE_PREV };
struct tab_bridge_entry {
    const void *key, *value; /* key NULL: there is none */
    size_t key_len, value_len;
};
/* Only a seek takes `key`. Returns NULL, or why it failed; that text is the iterator's. */
const char *tab_bridge_iter_move(struct tab_bridge_iter *iter, enum tab_bridge_move how,
                                 const void *key, size_t len, struct tab_bridge_entry *at);

/* ---- regular expressions: RE2, Latin-1, full match, as google.bigtable.v2 says ---- */
struct tab_bridge_regex;
struct tab_bridge_regex *tab_bridge_regex_new(const void *pattern, size_t len, char *error,
                                              size_t error_len);
bool tab_bridge_regex_match(const struct tab_bridge_regex *regex, const void *text, size_t len);
int tab_bridge_regex_size(const struct tab_bridge_regex *regex); /* in instructions */
void tab_bridge_regex_free(struct tab_bridge_regex *regex);

#ifdef __cplusplus
}
#endif

#endif
