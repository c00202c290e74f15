/* loan.c: see loan.h. */
#include "loan.h"

void tab_loan_begin(struct tab_loan *loan, struct tab_tablet *tablet, struct ch_call *call)
{
    *loan = (struct tab_loan){ .tablet = tablet, .view = tablet->view, .call = call };
    loan->view->refs++;
    LIST_INSERT_HEAD(&tablet->store->loans, loan, link);
}

void tab_loan_end(struct tab_loan *loan)
{
    LIST_REMOVE(loan, link);
    tab__view_unref(loan->view);
}

void tab_loans_limit(struct tab_store *store, uint64_t bytes_max, uint64_t round)
{
    uint64_t bytes = 0;
    for (struct tab_loan *loan = LIST_FIRST(&store->loans); loan; loan = LIST_NEXT(loan, link)) {
        bool full = bytes > bytes_max;
        for (size_t i = 0; i < loan->view->memtable_count; i++) {
            struct tab_memtable *memtable = loan->view->memtables[i];
            bool flushed = tab_memtable_seq_max(memtable) <= loan->tablet->flushed_seq;
            if (tab_memtable_empty(memtable) || (!flushed && loan->tablet->state != TAB_GONE))
                continue;
            if (full)
                ch_call_cut(loan->call);
            else
                bytes += tab_memtable_bytes_once(memtable, round);
        }
    }
}
