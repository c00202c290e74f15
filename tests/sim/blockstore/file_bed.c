/* file_bed.c: see file_bed.h. */
#include "file_bed.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/client_int.h"
#include "ok.h"

struct file_bed bed;

static ch_time soon(void)
{
    return ch_in(ch_fiber_env(), 10 * CH_S);
}

void bed_pass(ch_time ns)
{
    ch_sim_run(bed.sim, 0, 0, ch_sim_now(bed.sim) + ns);
}

void bed_do(ch_fiber_fn *fn, void *arg)
{
    ch_sim_do(bed.sim, fn, arg, ch_sim_now(bed.sim) + 60 * CH_S);
}

static void begin_main(void *arg)
{
    struct blk_client_options options = { .masters = bed.cluster.targets,
                                          .near = bed.cluster.servers[0].listen };
    bed.client = blk_client_new(ch_fiber_env(), &options);
}

void bed_begin(uint64_t seed, size_t masters, size_t servers)
{
    bed = (struct file_bed){ .sim = ch_sim_new(seed) };
    blk_cluster_start(&bed.cluster, bed.sim, masters, servers, "256KiB");
}

void bed_connect(void)
{
    bed_pass(4 * CH_S);
    bed_do(begin_main, NULL);
}

static void close_main(void *reader)
{
    CH_FIBER_ENTRY();
    blk_reader_close(reader);
}

char *bed_forget_last(void)
{
    bed_do(close_main, bed.files[--bed.file_count].reader);
    return bed.files[bed.file_count].path;
}

static void end_main(void *arg)
{
    CH_FIBER_ENTRY();
    blk_client_free(bed.client);
}

void bed_end(void)
{
    while (bed.file_count > 0)
        bed_forget_last();
    bed_do(end_main, NULL);
    ch_sim_free(bed.sim);
    blk_cluster_free(&bed.cluster);
    base_arena_free(&bed.arena);
}

static uint8_t *bytes_of(const struct bed_file *file, size_t offset, size_t len)
{
    uint8_t *bytes = malloc(len);
    for (size_t i = 0; i < len; i++)
        bytes[i] = (uint8_t)((offset + i + file->length) * 0x9e3779b97f4a7c15ULL >> 40);
    return bytes;
}

static void write_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct bed_file *file = arg;
    uint8_t *bytes = bytes_of(file, 0, file->length);
    struct base_bytes part = base_bytes(bytes, file->length);
    struct blk_append_options options = { .create = true };
    struct blk_writer *writer;
    uint64_t at;
    OK(blk_open_append(bed.client, file->path, &options, soon(), &writer, &at));
    OK(blk_append(writer, &part, 1, soon(), &at));
    OK(blk_writer_seal(writer, soon()));
    blk_writer_close(writer);
    OK(blk_open_read(bed.client, file->path, soon(), &file->reader));
    free(bytes);
}

struct bed_file *bed_write(size_t length)
{
    struct bed_file *file = &bed.files[bed.file_count];
    snprintf(file->path, sizeof file->path, "/f%d", (int)bed.file_count++);
    file->length = length;
    bed_do(write_main, file);
    return file;
}

struct reading {
    struct bed_file *file;
    size_t offset, len;
};

static void read_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct reading *r = arg;
    uint8_t *wanted = bytes_of(r->file, r->offset, r->len), *bytes = calloc(1, r->len);
    size_t got;
    bed.read_code =
        base_status_drop(blk_read(r->file->reader, r->offset, bytes, r->len, soon(), &got));
    BASE_ASSERT(bed.read_code != BASE_OK || (got == r->len && memcmp(bytes, wanted, got) == 0));
    free(bytes);
    free(wanted);
}

ch_time bed_read(struct bed_file *file, size_t offset, size_t len)
{
    struct reading reading = { file, offset, len };
    ch_time begin = ch_sim_now(bed.sim);
    bed_do(read_main, &reading);
    return bed.read_code != BASE_OK ? CH_NEVER : ch_sim_now(bed.sim) - begin;
}

uint64_t bed_counter(const char *name)
{
    return ch_counter(bed.client->env, name, "", "")->value;
}

struct call {
    const struct ch_method *method;
    void *request, *reply;
};

static void call_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct call *call = arg;
    OK(blk__call_master(bed.client, call->method, call->request, soon(), &bed.arena, &call->reply));
}

const BLK_PB(GetStatusReply) * bed_status(void)
{
    struct call call = { BLK_MASTER(GET_STATUS),
                         BLK_NEW(&bed.arena, GetStatusRequest, get_status_request) };
    bed_do(call_main, &call);
    return call.reply;
}

const BLK_PB(GetLayoutReply) * bed_layout(const struct bed_file *file)
{
    BLK_PB(GetLayoutRequest) *request = BLK_NEW(&bed.arena, GetLayoutRequest, get_layout_request);
    struct call call = { BLK_MASTER(GET_LAYOUT), request };
    request->path = ch_data_str(file->path);
    bed_do(call_main, &call);
    return call.reply;
}
