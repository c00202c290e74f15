/* put_plain.h: tablet/put.h by MutateRows alone. */
#ifndef TAB_PUT_PLAIN_H
#define TAB_PUT_PLAIN_H

#include "tablet/put.h"

struct base_status tab_plain_put(struct tab_client *client, const struct tab_put *put,
                                 ch_time deadline) CH_WAITS BASE_MUST_CHECK;

#endif
