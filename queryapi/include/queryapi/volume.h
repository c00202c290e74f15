/* volume.h: where the files of exports are: in this host's file system, or in a bucket. A path in a
 * bucket is a URL, "s3://BUCKET/PATH". */
#ifndef QUERYAPI_VOLUME_H
#define QUERYAPI_VOLUME_H

#include "chassis/s3.h"

/* The name that holds the cluster's ExportBucket (exports.proto); %s is the cell. Only
 * administrators can write it. */
#define QRY_BUCKET_NAME "/%s/settings/secrets/exports"

struct qry_volume {
    struct ch_env *env;
    struct ch_s3 *bucket; /* borrowed; NULL: the file system */
};

/* NOT_FOUND: there is no such file. */
struct base_status qry_volume_size(struct qry_volume volume, const char *path,
                                   uint64_t *size) CH_WAITS BASE_MUST_CHECK;
/* Reads a whole file of at most `max` bytes. */
struct base_status qry_volume_read(struct qry_volume volume, const char *path, size_t max,
                                   struct base_buf *out) CH_WAITS BASE_MUST_CHECK;
/* OK when it is gone already. */
struct base_status qry_volume_remove(struct qry_volume volume,
                                     const char *path) CH_WAITS BASE_MUST_CHECK;

#endif
