/* file_bed.h: a simulated blockstore, one client, and sealed files of known bytes. The functions
 * are called outside fibers, and run the world until they are done. */
#ifndef FILE_BED_H
#define FILE_BED_H

#include "blk_cluster.h"
#include "blk_int.h"
#include "test.h"

struct bed_file {
    char path[16];
    size_t length;
    struct blk_reader *reader; /* open since the file was written */
};
extern struct file_bed {
    struct ch_sim *sim;
    struct blk_cluster cluster;
    struct blk_client *client; /* takes server 0 for the one on its host */
    struct bed_file files[32];
    size_t file_count;
    enum base_code read_code; /* of the last read */
    struct base_arena arena;
} bed;

void bed_begin(uint64_t seed, size_t masters, size_t servers);
void bed_connect(void); /* lets the cluster start, and makes the client */
void bed_end(void);
void bed_pass(ch_time ns);
void bed_do(ch_fiber_fn *fn, void *arg);
struct bed_file *bed_write(size_t length);
char *bed_forget_last(void); /* closes the last file, and returns its path */
/* How long the read took; CH_NEVER: it failed. Wrong bytes end the test. */
ch_time bed_read(struct bed_file *file, size_t offset, size_t len);
uint64_t bed_counter(const char *name); /* of the client */
const BLK_PB(GetStatusReply) * bed_status(void);
const BLK_PB(GetLayoutReply) * bed_layout(const struct bed_file *file);

#endif
