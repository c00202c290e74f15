/* index_list.h: the indexes that an index file asks for. A reader of one format gives each entry of
 * the file to the list. The list keeps the composite indexes that the entry's queries need here,
 * and a note wherever that is not the entry as it was written. Pure. */
#ifndef QUERYAPI_INDEX_LIST_H
#define QUERYAPI_INDEX_LIST_H

#include "queryapi/ds.h"
#include "queryapi/index.h"

enum { QRY_INDEX_FILE_MAX = 1 << 20 };

struct qry_index_entry {
    size_t line;
    struct base_bytes kind;
    bool ancestor, geospatial;
    struct qry_vector_property vector; /* if it has one, that is not among `properties` */
    struct qry_index_property properties[QRY_INDEX_PROPERTIES_MAX]; /* with __key__ */
    size_t property_count;
};

struct qry_index_note {
    size_t line;
    const char *text; /* static */
};

struct qry_index_list {
    struct base_arena *arena;  /* the caller sets it; it owns all that follows */
    bool keep_single;          /* an index of one property is kept, although no query needs it */
    struct qry_index *indexes; /* in the file's order, each once */
    size_t count;
    struct qry_index_note *notes;
    size_t note_count;
};

/* The entry is borrowed. INVALID_ARGUMENT names its line. */
struct base_status qry_index_list_add(struct qry_index_list *list,
                                      const struct qry_index_entry *entry) BASE_MUST_CHECK;
void qry_index_list_note(struct qry_index_list *list, size_t line, const char *text);
/* Adds the entries of an index.yaml. INVALID_ARGUMENT names the line. */
struct base_status qry_index_list_read_yaml(struct qry_index_list *list,
                                            struct base_bytes yaml) BASE_MUST_CHECK;

#endif
