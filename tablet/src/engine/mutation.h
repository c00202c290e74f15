/* mutation.h: turns google.bigtable.v2.Mutation, or a run of cells, into entries. Everything is
 * checked before anything is written, so a row operation is done wholly or not at all. No function
 * here waits. */
#ifndef TAB_MUTATION_H
#define TAB_MUTATION_H

#include "client/rowset.h"
#include "google/bigtable/v2/bigtable.pb-c.h"
#include "metadata/schema.h"

enum {
    TAB_QUALIFIER_MAX = 16 << 10,
    TAB_CELL_MAX = (32 << 20) - (64 << 10), /* with its names it fits the request of a restore */
    TAB_NEW_VALUES_MAX = 100 << 20,         /* bytes, of one ReadModifyWriteRow */
    TAB_MUTATIONS_MAX = 100000,
    TAB_KEY_COPIES_MAX = 16 << 20, /* bytes; each entry of an edit has the row's key */
};

/* Entries that are written as one: [varint key length, key, varint value length, value]*. Their
 * keys have no sequence numbers yet. */
struct tab_edit {
    struct base_buf bytes;
    uint32_t count;
    struct base_buf key; /* scratch */
};
void tab_edit_free(struct tab_edit *edit);
void tab_edit_put(struct tab_edit *edit, struct base_bytes key, struct base_bytes value);
/* Numbers the entries from `seq` on. */
void tab_edit_number(struct tab_edit *edit, uint64_t seq);
/* Takes the next entry. False: the end, or malformed bytes. */
bool tab_edit_next(struct base_bytes *rest, struct base_bytes *key, struct base_bytes *value);
/* Takes and returns the next entries that have one row. *row is in them or in `scratch`. */
struct base_bytes tab_edit_next_row(struct base_bytes *rest, struct base_buf *scratch,
                                    struct base_bytes *row);

/* INVALID_ARGUMENT: the key is empty or too long, or there are no or too many `what`: "mutations"
 * or "rules". */
struct base_status tab_row_write_check(struct base_bytes row, size_t count,
                                       const char *what) BASE_MUST_CHECK;
struct base_status tab_qualifier_check(ProtobufCBinaryData qualifier) BASE_MUST_CHECK;
/* Checks one mutation and appends its entries. With `edit` NULL it only checks, and leaves out what
 * tab_mutations_fit does. `now_us` is the server's time. */
struct base_status tab_mutation_encode(const struct tab_schema *schema, struct base_bytes row,
                                       const Google__Bigtable__V2__Mutation *mutation,
                                       int64_t now_us, struct tab_edit *edit) BASE_MUST_CHECK;
/* The same for all mutations of a row, after tab_row_write_check. */
struct base_status tab_mutations_encode(const struct tab_schema *schema, struct base_bytes row,
                                        Google__Bigtable__V2__Mutation *const *mutations,
                                        size_t count, int64_t now_us,
                                        struct tab_edit *edit) BASE_MUST_CHECK;
/* INVALID_ARGUMENT: a mutation does not fit its family's type. The public service finds that only
 * when it applies the mutation. They must have passed the other checks against this schema. */
struct base_status tab_mutations_fit(const struct tab_schema *schema, struct base_bytes row,
                                     Google__Bigtable__V2__Mutation *const *mutations,
                                     size_t count) BASE_MUST_CHECK;
void tab_edit_set_cell(struct tab_edit *edit, struct base_bytes row,
                       const struct tab_family *family, struct base_bytes qualifier,
                       int64_t timestamp_us, struct base_bytes value);
void tab_edit_delete_row(struct tab_edit *edit, struct base_bytes row);
/* Whether one of them is an AddToCell or a MergeToCell. */
bool tab_mutations_aggregate(Google__Bigtable__V2__Mutation *const *mutations, size_t count);
/* INVALID_ARGUMENT: the family is not of the kind that a write needs. */
struct base_status tab_family_check(const struct tab_schema *schema, struct base_bytes row,
                                    const struct tab_family *family,
                                    bool aggregate) BASE_MUST_CHECK;
/* NOT_FOUND with the service's text. */
struct base_status tab_no_family(const struct tab_schema *schema,
                                 struct base_bytes row) BASE_MUST_CHECK;

/* ---- runs (base/run.h) ---- */
/* Counts the rows. INVALID_ARGUMENT: the run is malformed, MutateRows would refuse its cells, one
 * of them asks for the server's time, or its whole keys exceed TAB_KEY_COPIES_MAX. */
struct base_status tab_run_check(const struct tab_schema *schema, struct base_bytes run,
                                 size_t *count) BASE_MUST_CHECK;
struct tab_run_reader {
    struct base_bytes rest; /* of a run that has passed tab_run_check */
    struct base_buf row;    /* the caller frees it */
    struct base_bytes value;
    int64_t timestamp_us;
};
/* Moves to the next row. False: there is none. */
bool tab_run_next(struct tab_run_reader *reader);

#endif
