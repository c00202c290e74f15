/* sstable_bridge.h: LevelDB's table builder and RE2 for C. Nothing else in this layer uses C++. */
#ifndef TAB_SSTABLE_BRIDGE_H
#define TAB_SSTABLE_BRIDGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- writing ---- */
struct tab_bridge_builder;
/* Receives the table's bytes in order. */
typedef void tab_bridge_write_fn(void *self, const void *data, size_t len);
struct tab_bridge_builder *tab_bridge_builder_new(size_t block_bytes, tab_bridge_write_fn *write,
                                                  void *self);
enum { TAB_LARGE_VALUE = 32 << 10 };
/* Values of so many bytes count as large, in place of TAB_LARGE_VALUE. */
void tab_bridge_builder_set_large(struct tab_bridge_builder *builder, size_t bytes);
/* Keys must ascend, and none may begin with the key of a large value. */
void tab_bridge_builder_add(struct tab_bridge_builder *builder, const void *key, size_t key_len,
                            const void *value, size_t value_len);
/* False: the table could not be finished. *size is the length of the whole table. */
bool tab_bridge_builder_finish(struct tab_bridge_builder *builder, uint64_t *size);
void tab_bridge_builder_free(struct tab_bridge_builder *builder);

/* ---- regular expressions: RE2, Latin-1, full match, as google.bigtable.v2 says ---- */
struct tab_bridge_regex;
struct tab_bridge_regex *tab_bridge_regex_new(const void *pattern, size_t len, char *error,
                                              size_t error_len);
bool tab_bridge_regex_match(const struct tab_bridge_regex *regex, const void *text, size_t len);
int tab_bridge_regex_size(const struct tab_bridge_regex *regex); /* in instructions */
enum { TAB_BRIDGE_RANGE_BYTES = 128 };
struct tab_bridge_range {
    char least[TAB_BRIDGE_RANGE_BYTES], greatest[TAB_BRIDGE_RANGE_BYTES];
    size_t least_len, greatest_len; /* an empty `greatest` is no bound */
};
/* Bounds of all matches. False: none are known. */
bool tab_bridge_regex_range(const struct tab_bridge_regex *regex, struct tab_bridge_range *range);
void tab_bridge_regex_free(struct tab_bridge_regex *regex);

#ifdef __cplusplus
}
#endif

#endif
