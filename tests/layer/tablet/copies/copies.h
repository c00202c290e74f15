/* copies.h: shared by the tests of backups and change streams. Requests are JSON, with ' for ". */
#ifndef TESTS_TABLET_COPIES_H
#define TESTS_TABLET_COPIES_H

#include "chassis/rpc_client.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "metadata/times.h"
#include "placing/story.h"

#define RECORD(NAME) GOOGLE__BIGTABLE__V2__READ_CHANGE_STREAM_RESPONSE__STREAM_RECORD_##NAME
#define CLUSTER CELL_INSTANCE "/clusters/c"
#define TEXT(...) base_arena_printf(&arena, __VA_ARGS__)

typedef Google__Bigtable__V2__ReadChangeStreamRequest stream_request;
typedef Google__Bigtable__V2__ReadChangeStreamResponse stream_response;
typedef Google__Longrunning__Operation operation;

/* Asks any server, once. */
enum base_code code_of(const struct ch_method *method, const char *json) CH_WAITS;
/* Asks until the call succeeds. NULL: it fails with `done`, because an earlier try came through. */
void *insist(const struct ch_method *method, const void *request, enum base_code done) CH_WAITS;
#define ASK(method, ...) insist(method, request_of(method, TEXT(__VA_ARGS__)), BASE_OK)

/* Starts what has crashed. */
void revive(void);
void jump_clocks(int64_t us);
void keep_changes(int days) CH_WAITS;

void begin_backup(const char *id) CH_WAITS; /* of CELL_TABLE, for a day */
void await_backup(const char *id) CH_WAITS;
void await_operation(operation *begun) CH_WAITS;
operation *begin_restore(const char *backup, const char *table) CH_WAITS;
void delete_backup(const char *id) CH_WAITS;
void delete_table(const char *id) CH_WAITS;
/* Waits until blockstore has no file of a backup, and only those SSTables that METADATA names. */
void await_no_garbage(void) CH_WAITS;

#endif
