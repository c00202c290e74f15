/* key_text.h: a key as people type and read it: Country/AU/City/5.
 *
 * A part after a kind is an id if it is a number as we print them, so 007 is a name. In quotes it
 * is always a name, and a quote is doubled: City/'5'. A NUL byte stands between two
 * quoted pieces, because no shell passes it on: City/'a'\0'b'. */
#ifndef QUERYAPI_KEY_TEXT_H
#define QUERYAPI_KEY_TEXT_H

#include "queryapi/ds.h"

/* INVALID_ARGUMENT: the text is no key. */
struct base_status qry_key_from_text(struct base_arena *arena, const char *text,
                                     const char *name_space, qry_key **key) BASE_MUST_CHECK;
/* Without the namespace. An incomplete key ends with the slash. */
const char *qry_key_to_text(struct base_arena *arena, const qry_key *key);

#endif
