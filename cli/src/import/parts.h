/* parts.h: the files that are imported together, as if they were one. Other databases export a
 * table in many files: DynamoDB lists them in a manifest, and BigQuery numbers them. Private to
 * cli. */
#ifndef CLI_PARTS_H
#define CLI_PARTS_H

#include "data/transfer.h"

enum cli_format {
    CLI_FORMAT_ANY, /* the content tells */
    CLI_FORMAT_TABLE,
    CLI_FORMAT_JSON,
    CLI_FORMAT_REST /* JSON whose objects are Entity messages of the REST API */
};

struct cli_part {
    const char *path;
    uint64_t bytes, bytes_before; /* Its size on disk, and that of all earlier parts. */
    uint64_t items;               /* What DynamoDB's manifest lists for it. */
    uint64_t lines_before; /* A reading sets this, so that one number names a line of any part. */
};

/* Zero it at first. */
struct cli_parts {
    struct cli_part *files;
    size_t count;
    uint64_t bytes;
    enum cli_format format; /* That of all parts whose names show one. */
    bool has_manifest;      /* The parts are an export of DynamoDB. */
};

/* Finds the parts of t->path, or of `paths`, which ends with NULL, if the command has several. A
 * managed export has none. A directory or a file of an unknown name is taken for one, unless a flag
 * says that it `has_rows`. The file `schema` is no part, and may be NULL. It fails if a part is
 * missing, or if a directory has a file that would be left out. */
struct base_status cli_parts_find(struct cli_parts *parts, const struct cli_transfer *t,
                                  char **paths, bool has_rows,
                                  const char *schema) CH_WAITS BASE_MUST_CHECK;
/* "line 3", or with several parts "line 3 of FILE". A reading must have passed all parts. */
const char *cli_line_shown(const struct cli_parts *parts, struct base_arena *arena, uint64_t line);

#endif
