/* error_details.h: errors with details by which Google's clients decide how to go on. The details
 * are a trailer that repeats the code and the text, so the call must end with that status
 * unchanged. */
#ifndef TAB_ERROR_DETAILS_H
#define TAB_ERROR_DETAILS_H

#include "chassis/rpc_server.h"

/* `detail` is one of google/rpc/error_details.proto. */
void tab_add_error_detail(struct ch_call *call, const struct base_status *status,
                          const ProtobufCMessage *detail);
/* The FAILED_PRECONDITION of a read that meets a row which no client can receive. Only its key lets
 * a user trim, delete or skip the row. So the text shows the key, and an ErrorInfo has all its
 * bytes, in the form from which Java's client resumes a scan behind the row. */
struct base_status tab_large_row_error(struct ch_call *call, struct base_bytes key) BASE_MUST_CHECK;

#endif
