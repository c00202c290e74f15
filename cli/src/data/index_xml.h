/* index_xml.h: reads datastore-indexes.xml and datastore-indexes-auto.xml, the index files of App
 * Engine's Java programs. It is a part of the command so that no server links an XML library. */
#ifndef CLI_INDEX_XML_H
#define CLI_INDEX_XML_H

#include "queryapi/index_list.h"

/* Whether the first character that is not blank is "<". No index.yaml begins so. */
bool cli_index_is_xml(struct base_bytes text);
/* Adds the file's entries to the list. INVALID_ARGUMENT names the line. */
struct base_status cli_index_read_xml(struct qry_index_list *list,
                                      struct base_bytes xml) BASE_MUST_CHECK;

#endif
