/* record_file.c: see record_file.h. Each record is a batch of its own. */
#include "record_file.h"

#include "outbox.h"

struct base_status tab_record_file_add(struct tab_record_file *file,
                                       const struct tab_record *record)
{
    struct blk_append_options options = { .create = true, .exclusive = true };
    struct base_buf payload = { 0 };
    if (!file->outbox) {
        BASE_TRY(blk_open_append(file->blk, file->path, &options, file->deadline, &file->writer,
                                 &file->length));
        file->outbox = tab_outbox_new(file->env, file->writer);
    }
    tab_record_put(&payload, record);
    file->length += tab_frames_put(tab_outbox_piece(file->outbox), file->length, file->batches++,
                                   base_buf_bytes(&payload));
    base_buf_free(&payload);
    return tab_outbox_send(file->outbox, false, file->deadline);
}

struct base_status tab_record_file_end(struct tab_record_file *file, struct base_status status)
{
    if (!file->outbox)
        return status;
    if (!base_failed(status))
        status = tab_outbox_finish(file->outbox, file->deadline);
    if (!base_failed(status))
        status = blk_writer_seal(file->writer, file->deadline);
    tab_outbox_free(file->outbox);
    blk_writer_close(file->writer);
    return status;
}
