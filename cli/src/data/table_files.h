/* table_files.h: the work of `strata table export` and `strata table import`. Private to cli. */
#ifndef CLI_TABLE_FILES_H
#define CLI_TABLE_FILES_H

#include "common/cli.h"
#include "tablet/writer.h"

/* Both print what they have done. `table` has its full name and its families. */
struct base_status cli_table_export(struct cli *cli, const tab_table_schema *table,
                                    const char *path) CH_WAITS BASE_MUST_CHECK;
/* A path is a file, or a directory that stands for its *.avro files. */
struct base_status cli_table_import(struct cli *cli, const tab_table_schema *table, char **paths,
                                    size_t count) CH_WAITS BASE_MUST_CHECK;

#endif
