/* foreign.c: see foreign.h. */
#include "foreign.h"

#include <sys/stat.h>

#define MAGIC(text)                               \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }
#define SAVE "save the sheet as CSV in UTF-8, or run: soffice --headless --convert-to csv FILE"
#define PIPE(program) "unpack it into the import: " program " -dc FILE | strata import -"

enum { HEAD_BYTES = 16 << 10 };

/* No table or JSON file begins with these bytes. The first row that fits counts. */
static const struct {
    size_t offset;
    struct base_bytes magic;
    const char *inside; /* a text that the head also has, or NULL */
    const char *what, *remedy;
} formats[] = {
    { 0, MAGIC("PK\3\4"), "opendocument.spreadsheet", "an OpenDocument spreadsheet (ods)", SAVE },
    { 0, MAGIC("PK\3\4"), "xl/", "an Excel spreadsheet (xlsx)", SAVE },
    { 0, MAGIC("PK\3\4"), NULL, "a workbook or a ZIP archive",
      "save or unpack the table as CSV, such as with: unzip -p FILE NAME.csv" },
    { 0, MAGIC("\xd0\xcf\x11\xe0"), NULL,
      "an Excel spreadsheet (xls), or another file of Microsoft Office", SAVE },
    { 0, MAGIC("PAR1\x15"), NULL, "a Parquet file",
      "convert it to JSON lines: duckdb -c \"COPY (FROM 'FILE') TO 'rows.jsonl'\"" },
    { 0, MAGIC("ARROW1\0\0"), NULL, "an Arrow or Feather file",
      "convert it to JSON lines, such as with read_feather and to_json of pandas" },
    { 0, MAGIC("Obj\1"), NULL, "an Avro file",
      "strata table import reads the rows of a Bigtable table; convert other records to JSON "
      "lines, such as with: fastavro FILE" },
    { 0, MAGIC("SQLite format 3\0"), NULL, "an SQLite database",
      "export a table as JSON: sqlite3 -json FILE 'SELECT * FROM name'" },
    { 5, MAGIC("_id\0"), NULL, "a BSON file of mongodump",
      "convert it with bsondump FILE, and import that output with --from mongodb" },
    { 0, MAGIC("\x6d\xe2\x99\x81"), NULL, "an archive of mongodump",
      "export each collection with mongoexport instead" },
    { 0, MAGIC("$ion_1_0 "), NULL, "in Amazon Ion", "export the table as DynamoDB JSON instead" },
    { 0, MAGIC("\x28\xb5\x2f\xfd"), NULL, "compressed with zstd", PIPE("zstd") },
    { 0, MAGIC("\3757zXZ\0"), NULL, "compressed with xz", PIPE("xz") },
    { 4, MAGIC("1AY&SY"), "BZh", "compressed with bzip2", PIPE("bzip2") },
};

struct base_status cli_foreign_check(struct base_bytes head)
{
    for (size_t i = 0; i < sizeof(formats) / sizeof(*formats); i++) {
        size_t offset = formats[i].offset;
        const char *inside = formats[i].inside;

        if (head.len > offset &&
            base_bytes_starts_with(base_bytes(head.data + offset, head.len - offset),
                                   formats[i].magic) &&
            (!inside || memmem(head.data, head.len, inside, strlen(inside))))
            return BAD("it is %s, which strata import does not read; %s", formats[i].what,
                       formats[i].remedy);
    }
    return BASE_STATUS_OK;
}

struct base_status cli_foreign_file_check(const char *path)
{
    struct stat about;
    FILE *file = stat(path, &about) == 0 && S_ISREG(about.st_mode) ? fopen(path, "re") : NULL;

    if (!file)
        return BASE_STATUS_OK;
    uint8_t *head = base_calloc(1, HEAD_BYTES);
    struct base_status status =
        cli_foreign_check(base_bytes(head, fread(head, 1, HEAD_BYTES, file)));

    fclose(file);
    free(head);
    return status;
}
