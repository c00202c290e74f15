/* datastore.h: the schema of a Datastore database, which the service FirestoreAdmin has. */
#ifndef CLI_COPY_DATASTORE_H
#define CLI_COPY_DATASTORE_H

#include "copy.h"

/* The `schema` of a set whose kind has a time to live. */
struct copy_ttl {
    struct base_bytes property;
    int64_t offset_s;
};

/* Names what does not carry over, and gives the listed sets their time to live. */
struct base_status copy_datastore_settings_survey(struct copy *copy) CH_WAITS BASE_MUST_CHECK;
struct base_status copy_datastore_schema(struct copy *copy) CH_WAITS BASE_MUST_CHECK;

#endif
