/* volume.c: see volume.h. */
#include "queryapi/volume.h"

struct base_status qry_volume_size(struct qry_volume volume, const char *path, uint64_t *size)
{
    struct ch_file *file;
    if (volume.bucket)
        return ch_s3_size(volume.bucket, path, size);
    BASE_TRY(ch_file_open(volume.env, path, CH_FILE_READ, &file));
    struct base_status status = ch_file_size(file, size);
    ch_file_close(file);
    return status;
}

struct base_status qry_volume_read(struct qry_volume volume, const char *path, size_t max,
                                   struct base_buf *out)
{
    return volume.bucket ? ch_s3_get(volume.bucket, path, max, out)
                         : ch_file_read_all(volume.env, path, max, out);
}

struct base_status qry_volume_remove(struct qry_volume volume, const char *path)
{
    return volume.bucket ? ch_s3_remove(volume.bucket, path)
                         : base_status_unless(ch_file_remove(volume.env, path), BASE_NOT_FOUND);
}
