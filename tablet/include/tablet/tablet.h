/* tablet/tablet.h: a client of google.bigtable.v2, for any service that speaks it. Thin on purpose:
 * it finds a server, repeats what is safe to repeat, and collects rows. Requests are the protocol's
 * own messages. Each call waits; deadlines are absolute. Sources: the Bigtable paper (OSDI'06) and
 * the documentation of the public API. */
#ifndef TABLET_TABLET_H
#define TABLET_TABLET_H

#include "base/bytes.h"
#include "chassis/naming.h"
#include "chassis/proto.h"
#include "google/bigtable/v2/bigtable.pb-c.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.pb-c.h"

struct tab_client;
struct tab_client_options {
    struct ch_naming *naming; /* borrowed; NULL when target is an address */
    const char *target;       /* "/local/tabletserver" or "127.0.0.1:8086" */
    bool outside;             /* another service of google.bigtable.v2, not of this cell */
};
struct tab_client *tab_client_new(struct ch_env *env, const struct tab_client_options *options);
void tab_client_free(struct tab_client *client) CH_WAITS;

/* The application profile of writes that are taken even while the disks are nearly full, from what
 * the disks keep in reserve. It is for what was promised to somebody before. At the front door it
 * means nothing. */
#define TAB_PROFILE_RESERVE "reserve"

/* The instance in which the transaction layer keeps its rows. Clients of the front door cannot
 * reach it. */
#define TAB_OWN_INSTANCE "projects/strata/instances/strata"
/* The server refuses the call for now, and does not know when it will take it: the disks are full.
 * Nothing was done. No function here repeats such a call. */
static inline bool tab_is_refused(const struct base_status *status)
{
    return status->code == BASE_RESOURCE_EXHAUSTED && !status->retry_ms;
}

/* One cell of a row that was read. Everything lives in the arena given to the read. */
struct tab_cell {
    struct base_bytes family, qualifier, value;
    int64_t timestamp_us;
};
struct tab_row {
    struct base_bytes key;
    struct tab_cell *cells; /* by family and qualifier, then newest first */
    size_t cell_count;
};
/* Called for each row, in key order. The row is valid until the callback returns. Returning false
 * ends the read. May wait. */
typedef bool tab_row_fn(void *self, const struct tab_row *row);

/* Sends a request of the public protocol (table_name, rows, filter, limit, reversed). When a server
 * goes away, the read resumes after the last row seen. */
struct base_status tab_read_rows(struct tab_client *client,
                                 const Google__Bigtable__V2__ReadRowsRequest *request,
                                 ch_time deadline, tab_row_fn *fn,
                                 void *self) CH_WAITS BASE_MUST_CHECK;
/* The same, but collects the rows in `arena`. */
struct base_status tab_read_all(struct tab_client *client,
                                const Google__Bigtable__V2__ReadRowsRequest *request,
                                ch_time deadline, struct base_arena *arena, struct tab_row **rows,
                                size_t *count) CH_WAITS BASE_MUST_CHECK;
struct base_status tab_mutate_row(struct tab_client *client,
                                  const Google__Bigtable__V2__MutateRowRequest *request,
                                  ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Writes all entries, with one call to each server that has some. An entry whose mutations carry
 * explicit timestamps is retried until the deadline, because repeating it changes nothing. The
 * status is that of an entry that failed for good. Others may have been written, even after a
 * refusal. */
struct base_status tab_mutate_rows(struct tab_client *client,
                                   const Google__Bigtable__V2__MutateRowsRequest *request,
                                   ch_time deadline) CH_WAITS BASE_MUST_CHECK;
/* Any unary method about one row, such as CheckAndMutateRow. It is not retried once a server may
 * have acted: after UNAVAILABLE or DEADLINE_EXCEEDED the outcome is unknown. */
struct base_status tab_call_once(struct tab_client *client, const struct ch_method *method,
                                 struct base_bytes table, struct base_bytes row,
                                 const void *request, ch_time deadline, struct base_arena *arena,
                                 void **reply) CH_WAITS BASE_MUST_CHECK;
/* Creates the table with these families, unless it exists. max_versions > 0 sets a garbage rule
 * that keeps so many versions. */
struct tab_family_def {
    const char *name;
    int32_t max_versions; /* 0: all */
};
struct base_status tab_ensure_table(struct tab_client *client, const char *instance,
                                    const char *table, const struct tab_family_def *families,
                                    size_t family_count, ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
