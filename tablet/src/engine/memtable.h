/* memtable.h: the newest entries of a tablet, sorted, in memory (Bigtable 5.3). It is a skip list
 * in an arena. A linked node is never changed or removed, so a cursor stays valid while others add
 * entries, across waits too. Each view of the tablet holds a reference. */
#ifndef TAB_MEMTABLE_H
#define TAB_MEMTABLE_H

#include "marks.h"
#include "sstable/iter.h"

struct tab_memtable;
struct tab_memtable *tab_memtable_new(void);
struct tab_memtable *tab_memtable_ref(struct tab_memtable *memtable);
void tab_memtable_unref(struct tab_memtable *memtable);

/* Copies the entry. If the key is there already, as after a second replay, nothing changes. */
void tab_memtable_put(struct tab_memtable *memtable, struct base_bytes key,
                      struct base_bytes value);
/* Follows each put in a versioned table, to keep the oldest timestamp of each prefix. */
void tab_memtable_mark(struct tab_memtable *memtable, struct base_bytes key);
const tab_prefix_marks *tab_memtable_marks(const struct tab_memtable *memtable);
/* Notes a record's number and log segment. A range deletion has no entries here, but its number
 * must be remembered. */
void tab_memtable_note(struct tab_memtable *memtable, uint64_t seq, uint64_t segment);
/* The time of its first record; 0: not known. */
void tab_memtable_set_begun_us(struct tab_memtable *memtable, int64_t time_us);
int64_t tab_memtable_begun_us(const struct tab_memtable *memtable);

size_t tab_memtable_bytes(const struct tab_memtable *memtable);
size_t tab_memtable_used(const struct tab_memtable *memtable); /* of those bytes */
/* The same bytes, but 0 if the last call had this round too. */
size_t tab_memtable_bytes_once(struct tab_memtable *memtable, uint64_t round);
uint64_t tab_memtable_entries(const struct tab_memtable *memtable);
bool tab_memtable_empty(const struct tab_memtable *memtable); /* nothing put, nothing noted */
uint64_t tab_memtable_seq_max(const struct tab_memtable *memtable);
/* The oldest segment noted; UINT64_MAX when empty. */
uint64_t tab_memtable_segment(const struct tab_memtable *memtable);

/* The cursor holds a reference. */
struct tab_iter *tab_memtable_iter(struct tab_memtable *memtable);

#endif
