/* index_file.h: the work of `strata index load`, for other callers. Private to cli. */
#ifndef CLI_INDEX_FILE_H
#define CLI_INDEX_FILE_H

#include "database.h"
#include "queryapi/index_list.h"
#include "strata/queryapi/v1/indexes.pb-c.h"

enum { CLI_INDEX_BUILD_S = 600 };

/* Reads an index.yaml or a datastore-indexes.xml into cli's arena. Errors name the file. */
struct base_status cli_index_read(struct cli *cli, const char *path,
                                  struct qry_index_list *list) CH_WAITS BASE_MUST_CHECK;
/* Prints the notes on such a file, adds its indexes, and waits until they are built. The reply
 * lives as that of cli_db_call does. */
struct base_status cli_index_load(struct cli_db *db, const char *path,
                                  Strata__Queryapi__V1__LoadReply **reply) CH_WAITS BASE_MUST_CHECK;

/* The vector of an index, as the last of its properties in an index.yaml. */
json_t *cli_index_vector_json(struct base_bytes name, size_t dimension);

#endif
