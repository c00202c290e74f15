/* page.h: a scan's rows in a ScanReply, for both sides. Versions up to 1.2.0 have a message for
 * each row, and later ones pack the rows if the request allows it. */
#ifndef TXLAYER_PAGE_H
#define TXLAYER_PAGE_H

#include "memory/merge.h"
#include "spread/wire.h"
#include "txlayer/txlayer.h"

struct txn_value txn__value_of(const Strata__Txlayer__V1__Value *value);
/* With `packed`, the reply's `mapped` values are packed too. A reply that has a run keeps it in
 * place of the page's rows. */
void txn__page_to_reply(const struct txn__page *page, bool packed,
                        Strata__Txlayer__V1__ScanReply *reply);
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
