/* shortcuts.c: the caches and fast paths of Bigtable's reads and writes, down to the disks. A model
 * proves nothing about a path that no seed takes, so sim_tablet_model fails if one of these probes
 * or counters is never hit. Those of materialized views are in materialized/test_model.c. */
#include "swarm.h"
#include "world.h"

static const char *const shortcuts[] = {
    /* ---- finding the tablet ---- */
    "tablet schema cached",   /* the master tells every server of a change before it answers */
    "tablet location cached", /* a server refuses rows that it does not serve */
    "tablet location forgotten",
    "tablet spans passed on together",
    "tablet entries passed on together",
    "strata_tablet_reads_passed_unary_total",
    "tablet row too large for a unary call",
    "tablet large row joined",
    "tablet chunks encoded without descriptors",
    "tablet read outgrew its allowance", /* it takes its row back, and reads it again */
    "tablet scan took a new cursor",     /* it goes on behind the last row that it has sent */
    "tablet rows narrowed by a regex",   /* every match lies in the regex's ranges */

    /* ---- choosing files ---- */
    "tablet file skipped by its rows",
    "tablet file skipped by its Bloom filter",
    "tablet file skipped by a scan's end",
    "tablet file skipped by its times",    /* it has no deletion, and no cell that a rule counts */
    "tablet file skipped by its families", /* deletions of whole rows have a file of their own */
    "tablet file left unopened",           /* a scan has not come to its first row */
    "tablet file joined a sublevel",       /* it overlaps none of the others */

    /* ---- getting blocks ---- */
    "tablet index cached",
    "tablet index prefetched",
    "tablet index evicted", /* its blocks leave the cache with it */
    "tablet block cached as stored",
    "tablet block cached decompressed",
    "tablet block in memory",
    "tablet block was read ahead",
    "tablet read ahead backwards",
    "strata_tablet_blocks_prefetched_total", /* blocks that were read ahead go into the cache */
    "strata_tablet_blocks_scanned_total",    /* a long scan's blocks are cold */
    "tablet fetch shared",
    "tablet hot block handed over", /* a compaction's new block takes the place of an old one */
    "tablet cold block handed over",
    "tablet large value deferred", /* the index has the key of a block's only cell */
    "tablet deferred value loaded",
    "tablet large value left out",

    /* ---- seeking. No seek passes a deletion of a cell behind its target. ---- */
    "tablet seek past the rest of a row",
    "tablet seek past a dropped range", /* it moves only sources that are older than the deletion */
    "tablet seek before a dropped range",
    "tablet empty range noted", /* a scan has seen all entries of these rows, and none was live */
    "tablet empty range met",   /* it hides only entries that are older than that scan */
    "tablet seek backwards",    /* a source without a part in the row is not sought again */
    "tablet seek past deleted cells",
    "tablet seek past garbage", /* a rule that drops a cell drops all older ones */
    "tablet seek past older versions",
    "tablet seek past newer versions", /* the garbage rule has no need to count them */
    "tablet filter left a row",
    "tablet filter sought a family",
    "tablet filter sought a column",
    "tablet filter sought a time",
    "tablet filter sought a regex's range",
    "tablet filter compared a literal", /* an escaped pattern, alone or before \C*, needs no RE2 */
    "tablet filter searched a list of columns", /* Its ranges do not overlap. */
    "tablet filter made passes", /* a condition reads the row again, and holds no cells */

    /* ---- SQL. The stages check again all that is pushed down, except for order and limit. ---- */
    "sql schema cached",
    "sql rows read directly", /* The query sees only whole rows, so a read can drop a part. */
    "sql rows read from another server",
    "sql tablet left during a direct read",
    "sql read paused", /* It goes on behind the last row that the query has taken. */
    "sql row keys pushed down",
    "sql row ranges pushed down",
    "sql key fields pushed down", /* a delimiter may sort after the bytes of a field */
    "sql read left out",          /* no key or time meets the conditions */
    "sql columns pushed down",    /* a row without them still shows, by its first cell */
    "sql columns of UNNEST pushed down",
    "sql many columns pushed down",
    "sql value test pushed down", /* it sees only the newest version */
    "sql times pushed down",
    "sql times of UNPACK pushed down",
    "sql subscript pushed down", /* nothing else looks at older versions */
    "sql limit pushed down",     /* each row that is read gives a result */
    "sql read forwards",
    "sql read backwards",
    "sql read in the order of fields",
    "sql sort keeps only its limit",
    "sql list sorted",
    "sql read resumed", /* no stage kept rows when the token was made */
    "query prepared",
    "query through a logical view",

    /* ---- writing ---- */
    "strata_tablet_rows_batched_total", /* rows share a record while none of them is locked */
    "tablet group commit",
    "tablet log appends overlapped", /* they are applied in order all the same */
    "tablet file appends overlapped",
    "strata_tablet_log_segments_total",  /* the next segment is created ahead of time */
    "strata_tablet_files_expired_total", /* a file is deleted unread */
    "cell reappeared", /* a rewrite keeps the garbage that a file outside it pins */
    "aggregate reappeared",
    "compaction by a compactor",
    "compaction by a server",
    "SplitTablet", /* both halves share the files */
    "MergeTablets",

    /* ---- blockstore ---- */
    "blockstore group commit",
    "blockstore direct append", /* the journal only notes it */
    "blockstore spare block taken",
    "blockstore read from memory",       /* the block's file lacks the journal's newest bytes */
    "blockstore read without checksums", /* the reader checks the bytes itself */
    "blockstore read on the caller's fiber",
    "blockstore open file evicted",
    "blockstore hedged read won",
    "strata_blockstore_reads_batched_total",
};

size_t shortcuts_missed(void)
{
    return swarm_missed(shortcuts, sizeof(shortcuts) / sizeof(shortcuts[0]));
}
