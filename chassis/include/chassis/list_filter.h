/* chassis/list_filter.h: the `filter` of a List method in Google's APIs (AIP-160). Pure.
 *
 *   filter = either { [AND] either }
 *   either = term { OR term }
 *   term   = NOT term | -term | ( filter ) | FIELD OPERATOR VALUE
 *
 * A field is a path of names in either spelling, such as metadata.common.labels.run. A repeated
 * field may be named in the singular, and matches if one of its elements does. No comparison holds
 * for a field inside a message that is not set.
 *
 * The operators are < <= = != >= > and ":", which means "contains". The value * asks whether the
 * field is set. "=" and ":" also take alternatives, as in kind=(A,B), which gcloud sends. Case
 * matters only in the values of strings. */
#ifndef CHASSIS_LIST_FILTER_H
#define CHASSIS_LIST_FILTER_H

#include "chassis/proto.h"

enum { CH_LIST_FILTER_MAX = 1000 }; /* bytes */

struct ch_list_filter {
    struct base_bytes text;                 /* An empty one matches everything. */
    const ProtobufCMessageDescriptor *type; /* of the listed messages */
    /* What a google.protobuf.Any in them can hold. The list ends with NULL, or is NULL. */
    const ProtobufCMessageDescriptor *const *any_types;
    bool ignores_case; /* also in the values of strings */
};

/* INVALID_ARGUMENT says where the first mistake is, which includes an unknown field. */
struct base_status ch_list_filter_check(const struct ch_list_filter *filter) BASE_MUST_CHECK;
/* The filter must have passed that check. */
bool ch_list_filter_matches(const struct ch_list_filter *filter, const ProtobufCMessage *message);

#endif
