/* page.h: a scan's rows in a ScanReply, for both sides. */
#ifndef TXLAYER_PAGE_H
#define TXLAYER_PAGE_H

#include "memory/merge.h"
#include "spread/wire.h"
#include "txlayer/txlayer.h"

struct txn_value txn__value_of(const Strata__Txlayer__V1__Value *value);
/* Packs the page's rows, and the values that the first of them map to. A reply that has a run keeps
 * it in place of the rows. */
void txn__page_to_reply(const struct txn__page *page, Strata__Txlayer__V1__Value *const *mapped,
                        size_t mapped_count, Strata__Txlayer__V1__ScanReply *reply);
/* The page borrows the reply's bytes. INTERNAL: they are malformed. */
struct base_status txn__page_of_reply(const Strata__Txlayer__V1__ScanReply *reply, bool count_only,
                                      struct base_arena *arena,
                                      struct txn_page *page) BASE_MUST_CHECK;
/* The same, but INTERNAL also if the page breaks what txlayer.h promises for the request. Joins,
 * counts and cursors rely on that, and would give wrong answers without an error. The page comes
 * from another process, so a flaw fails the call and does not end this one. */
struct base_status txn__page_of_scan(const Strata__Txlayer__V1__ScanRequest *request,
                                     const Strata__Txlayer__V1__ScanReply *reply,
                                     struct base_arena *arena,
                                     struct txn_page *page) BASE_MUST_CHECK;

#endif
