/* A damaged Avro file is refused, or its cells lie within what was read. The codec null has no
 * checksum, so damage reaches the records. */
#include <zlib.h>

#include "base/codec.h"
#include "data/avro.h"
#include "fuzz.h"

static struct base_status take(void *self, struct base_bytes key, const struct tab_cell *cell)
{
    struct base_bytes all[] = { key, cell->family, cell->qualifier, cell->value };
    for (size_t i = 0; i < 4; i++)
        *(uint32_t *)self = base_crc32c(*(uint32_t *)self, all[i].data, all[i].len);
    return BASE_STATUS_OK;
}

static CH_WAITS bool accepts(struct base_bytes bytes)
{
    uint32_t sum = 0;
    struct cli_avro_reader reader = { fopen(fuzz_file(bytes), "re"), take, &sum };
    enum base_code code = base_status_drop(cli_avro_read(&reader));
    BASE_ASSERT(code == BASE_OK || code == BASE_INVALID_ARGUMENT || code == BASE_DATA_LOSS);
    BASE_ASSERT(code != BASE_OK || reader.offset == bytes.len);
    fclose(reader.file);
    return code == BASE_OK;
}

/* Ends the writer's file with a block in another codec. The header ends with the codec's name. */
static void end_otherwise(struct cli_avro_writer *writer, const char *codec)
{
    enum { ZLIB_HEAD = 2, ZLIB_TAIL = 4 };
    uint8_t packed[4096];
    uLongf len = sizeof(packed);
    struct base_bytes block = base_buf_bytes(&writer->block);
    BASE_ASSERT(compress(packed, &len, block.data, block.len) == Z_OK);
    if (strcmp(codec, "deflate") == 0)
        block = base_bytes(packed + ZLIB_HEAD, len - ZLIB_HEAD - ZLIB_TAIL);
    writer->out.len -= 1 + strlen("snappy") + 1 + CLI_AVRO_SYNC;
    base_buf_printf(&writer->out, "%c%s%c", (int)(2 * strlen(codec)), codec, 0);
    base_buf_put(&writer->out, writer->sync, CLI_AVRO_SYNC);
    base_buf_put_varint(&writer->out, 2 * (uint64_t)writer->rows);
    base_buf_put_varint(&writer->out, 2 * block.len);
    base_buf_put_bytes(&writer->out, block);
    base_buf_put(&writer->out, writer->sync, CLI_AVRO_SYNC);
    writer->rows = 0;
}

static bool one_round(void)
{
    CH_FIBER_ENTRY();
    struct cli_avro_writer writer = { "0123456789abcde" };
    struct tab_cell cell = { BASE_BYTES_LIT("f"), BASE_BYTES_LIT("q"), BASE_BYTES_LIT("value") },
                    cells[] = { cell, cell, cell };
    cli_avro_begin(&writer);
    for (int i = 0; i < 50; i++) {
        cells[0].timestamp_us = (int64_t)fuzz_next();
        cli_avro_put(&writer, &(struct tab_row){ BASE_BYTES_LIT("key"), cells, fuzz_below(4) });
    }
    if (fuzz_below(4))
        end_otherwise(&writer, fuzz_below(3) ? "null" : "deflate");
    cli_avro_end(&writer);
    BASE_ASSERT(accepts(base_buf_bytes(&writer.out)));
    fuzz_damage(&writer.out);
    bool accepted = accepts(base_buf_bytes(&writer.out));
    base_buf_free(&writer.out);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
