/* views.h: shared by the tests of materialized views. Requests are written as for ask.h. */
#ifndef TESTS_TABLET_VIEWS_H
#define TESTS_TABLET_VIEWS_H

#include "copies/copies.h"
#include "model/ask.h"
#include "strata/tablet/v1/views.pb-c.h"

#define VIEWS CELL_INSTANCE "/materializedViews/"

void run_with_views(void (*story)(void), uint64_t seed, const char *const *server_flags);
/* Asks any server, once. */
struct answer try_call(const char *method, const char *json) CH_WAITS;
/* Asks until a server is available. `pattern` is for the reply or error, with * for anything. */
struct answer expect(const char *method, const char *json, enum base_code code,
                     const char *pattern) CH_WAITS;
#define CALL(method, ...) expect(method, TEXT(__VA_ARGS__), BASE_OK, "*")

const char *view_request(const char *id, const char *query);
/* For a view that keeps NULLs, as those from below level 7 do. A restore asks so. */
const char *old_view_request(const char *id, const char *query);
const char *query_request(const char *query);
/* Also waits for the fill. */
void create_view(const char *id, const char *query) CH_WAITS;
/* `change` is a Modification without its id. */
const char *family_request(const char *family, const char *change);
/* A mutation. `column` is a family's letter and a qualifier, as in "f:q". */
const char *set_cell(const char *column, int64_t time_us, const char *value);
void mutate(const char *row, const char *mutations) CH_WAITS;

/* All values of a query's result, as in "a 1 NULL [q v] ". */
const char *result_of(const char *query) CH_WAITS;
/* Waits until the view says that it has all changes up to now. */
Strata__Tablet__V1__ViewState *await_view(const char *id) CH_WAITS;
/* After that, its rows must be these. */
void shows(const char *id, const char *values) CH_WAITS;
const char *state_table_of(const char *id) CH_WAITS;

#endif
