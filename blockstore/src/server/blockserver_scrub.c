/* blockserver_scrub.c: reads every sealed block now and then, slowly, to find rotten bytes while
 * other replicas are good. A chunk that does not match its checksum marks the replica bad
 * (store_read.c), and the master has it replaced.
 *
 * A round over a large disk takes weeks, and a process may not live so long. So a round goes in the
 * order of ids, and a file says how far it has come. */
#include <inttypes.h>
#include <stdlib.h>

#include "blockserver_int.h"
#include "chassis/tick.h"
#include "chassis/trouble.h"

enum { ROUND_MS = 1000, PAUSE_MS_MIN = 50, NOTE_S = 60 };
static const char NOTE[] = "scrubbed", TROUBLE[] = "scrubbing";

/* The master hears of damage. Any other failure leaves the replica unchecked. */
static void tell(struct blk__blockserver *self, uint64_t block, struct base_status status)
{
    if (base_failed(status) && status.code != BASE_DATA_LOSS && status.code != BASE_NOT_FOUND)
        ch_trouble_because(self->env, TROUBLE, status.reason,
                           "block %" PRIu64 " is not checked: %s", block,
                           base_status_text(&status));
    else
        ch_trouble_over(self->env, TROUBLE);
    base_status_free(&status);
}

/* The pauses after small blocks add up in *owed, so that each does not cost a wake-up. */
static CH_WAITS void scrub_block(struct blk__blockserver *self, uint64_t block, uint8_t *bytes,
                                 ch_time *owed)
{
    struct blk__replica_info info;
    uint64_t at = 0;
    while (!ch_cancelled() && blk__store_info(self->store, block, &info) && info.sealed &&
           !info.bad && at < info.length) {
        size_t len = info.length - at < BLK_MESSAGE_BYTES ? info.length - at : BLK_MESSAGE_BYTES;
        tell(self, block, blk__store_read(self->store, block, at, len, bytes));
        at += len;
        *owed += (ch_time)((double)len / (double)self->options.scrub_bytes_per_s * 1e9);
        if (*owed < PAUSE_MS_MIN * CH_MS)
            continue;
        if (ch_sleep_until(self->env, ch_in(self->env, *owed)) == CH_CANCELLED)
            return;
        *owed = 0;
    }
    if (blk__store_info(self->store, block, &info) && info.bad)
        blk__heartbeat_soon(self);
}

static int by_id(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* A note that is lost costs only time. */
static CH_WAITS void note(struct blk__blockserver *self, uint64_t block)
{
    base_status_drop(blk__number_write(self->env, self->options.store.dir, NOTE, block));
}

/* Checks the blocks behind `noted`, which is what the note says. */
static CH_WAITS void scrub_round(struct blk__blockserver *self, uint64_t noted, uint8_t *bytes)
{
    struct base_arena arena = { 0 };
    ch_time note_at = ch_in(self->env, NOTE_S * CH_S), owed = 0;
    uint64_t *ids;
    size_t count;
    blk__store_ids(self->store, &arena, &ids, &count);
    if (count)
        qsort(ids, count, sizeof *ids, by_id);
    for (size_t i = 0; i < count && !ch_cancelled(); i++) {
        if (ids[i] <= noted)
            continue;
        scrub_block(self, ids[i], bytes, &owed);
        if (ch_now(self->env) < note_at || ch_cancelled())
            continue;
        noted = ids[i];
        note(self, noted);
        note_at = ch_in(self->env, NOTE_S * CH_S);
    }
    if (noted && !ch_cancelled())
        note(self, 0);
    base_arena_free(&arena);
}

void blk__scrub_main(void *arg)
{
    CH_FIBER_ENTRY();
    struct blk__blockserver *self = arg;
    uint8_t *bytes = base_malloc(BLK_MESSAGE_BYTES);
    uint64_t noted;
    base_status_drop(blk__number_read(self->env, self->options.store.dir, NOTE, &noted));
    for (; ch_sleep_until(self->env, ch_next_tick(self->env, ROUND_MS * CH_MS)) != CH_CANCELLED;
         noted = 0)
        scrub_round(self, noted, bytes);
    free(bytes);
}
