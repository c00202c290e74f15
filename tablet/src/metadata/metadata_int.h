/* metadata_int.h: shared by metadata.c (finding, reading) and metadata_write.c (writing). */
#ifndef TAB_METADATA_INT_H
#define TAB_METADATA_INT_H

#include "chassis/metrics.h"
#include "metadata.h"

/* Timeouts double from the first attempt to the last. So a dead server is left soon, and a slow one
 * gets time. */
enum { TAB__METADATA_RETRY_MS = 30, TAB__METADATA_TIMEOUT_S = 1, TAB__METADATA_TIMEOUT_MAX_S = 20 };

struct tab_metadata {
    struct ch_env *env;
    struct ch_naming *naming;
    char root_path[128], locks_path[128];
    struct ch_client_cache *peers;
    struct tab_places known;
    struct ch_name_watch *servers; /* the tabletservers' locks */
    uint32_t first_pinged;         /* where the probe begins in `servers`; 0: not chosen yet */
    bool root_known;
    char root_address[TAB_ADDRESS_BYTES], root_server[TAB_SERVER_BYTES];
    uint64_t root_tablet;
    struct ch_lock *lock; /* the tabletserver's; NULL: this is a master's client */
    ch_time ends;
    struct ch_gate writes;
    struct ch_counter *unanswered, *bytes_read;
};

/* One call to the server of the METADATA tablet that holds `key`. Sets *unknown if the call failed
 * and the server may have acted on it. */
struct base_status tab__metadata_call(struct tab_metadata *metadata, struct base_bytes key,
                                      const struct ch_method *method, const void *request,
                                      ch_time deadline, struct base_arena *arena, void **reply,
                                      bool *unknown) CH_WAITS BASE_MUST_CHECK;
/* The next attempt's timeout. */
ch_time tab__metadata_patience(ch_time timeout);
/* Whether a later call may succeed. */
bool tab__metadata_again(enum base_code code);

#endif
