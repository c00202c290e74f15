/* answers_shortcuts.c: the caches and fast paths that Datastore's reads and writes can take, by the
 * names of their probes. A new one gets a ch_sim_probe where it is taken, and a line here. If the
 * model's few hundred entities do not reach it, its limit needs ch_sim_threshold.
 *
 * Labels such as R6 name what a shortcut relies on, in txlayer/README.md and txlayer/SPREAD.md. */
#include "answers.h"
#include "swarm.h"

static const char *const shortcuts[] = {
    /* A query saves round trips. */
    "queryapi cached plan confirmed",
    "queryapi cached plan given up",
    "queryapi entities came with their page",
    "queryapi page prefetched",
    "queryapi page of a join prefetched",
    "queryapi join read a bulk page",
    "queryapi join read by key",
    "queryapi join read by key in a transaction",
    "queryapi batch of a long walk",
    "queryapi first rows decided in a batch",
    "queryapi end found by looking ahead",
    "queryapi page fetched to look ahead",
    "queryapi new database needs no backfill",
    /* It leaves rows unread, or takes them without a look at each. */
    "queryapi counted in bulk",
    "queryapi plain rows taken",
    "queryapi jumped from a row that fails",
    "queryapi checked scan read a bulk page",
    "queryapi rest of a distinct value skipped",
    "queryapi hole of a distinct value passed",
    "queryapi page cut at a hole",
    /* A search for vectors reads codes in place of entities, and caches them (R10). */
    "queryapi entities ruled out by their codes",
    "queryapi cached codes unchanged",
    "queryapi cached codes read again in part",
    "queryapi cached codes newer than the search",
    "txlayer changes listed",
    "txlayer spread changes listed",
    /* A sum reads its index again for arrays, but no further than it must. */
    "queryapi sum took the elements of arrays",
    "queryapi sum found its last element",
    /* A transaction shares the reads of its parent. The last two probes are the checker's own. */
    "queryapi transaction inherited",
    "implicit transaction of several batches committed",
    "implicit transaction of several batches aborted",
    /* It does without an index that fits exactly. */
    "queryapi ties read backwards",
    "queryapi sorted in memory",
    "queryapi sorted incrementally",
    /* An index build seeks from one namespace to the next, and commits pages out of order. */
    "queryapi skip scan sought",
    "queryapi build page overtook",

    /* A commit guesses what it would have read (C4, S7). */
    "queryapi commit from kept entities",
    "queryapi commit from missing entities",
    "txlayer guess wrong",
    "txlayer spread guess right",
    "txlayer spread guess wrong",
    "txlayer guess checked by the client",
    /* It keeps only the indexed values of the entities that it replaces. */
    "queryapi old entity trimmed",
    /* Its rows reach the table compressed, in parts, and in runs (L6, A1, A7). */
    "txlayer compressed entry taken",
    "txlayer bulk commit delayed",
    "txlayer batch applied in part",
    "tablet run written",
    "tablet run cut short",

    /* A read gets its timestamp without waiting for the log (R2, F2, S4). */
    "txlayer leader confirmed by its lease",
    "txlayer read at a follower",
    "txlayer read passed commits of other rows",
    /* It is answered from a txserver's memory (R3, R5, R6, R8, S10, E1). */
    "txlayer values found in memory",
    "txlayer get bypassed the caches",
    "txlayer rows of another shard evicted",
    "txlayer rows freed in steps",
    "txlayer cached page used",
    "txlayer cached page confirmed",
    "txlayer cached page outdated",
    "txlayer cached generation used",
    /* It crosses tombstones without reading them (D1 to D4). */
    "txlayer gap skipped",
    "txlayer spread gap skipped",
    "txlayer keys of a gap found in memory",
    "txlayer scan took its turn among tombstones",
    /* The table alone answers it (R7, R9). */
    "txlayer range counted by the table",
    "txlayer spread range counted by the table",
    "txlayer run passed on",
    "txlayer spread run passed on",
    "txlayer no owner asked",
    /* It shares a message with other reads. */
    "txlayer mapped rows read",
    "txlayer answer too large for a small read", /* it is asked for again, with a grant */
    "txlayer scans shared a message",
    "txlayer question answered in a round",
    "tablet reads shared a call",

    /* A tabletserver answers with packed pages, or leaves the read to ReadRows (ADR 0041). */
    "tablet page served",
    "tablet page counted",
    "tablet page not served",
    "tablet rows taken alike",
    "tablet rest of a prefix passed over",
    "tablet dense keys read",
    "tablet keys sought in parallel",
    /* Only a read of the past looks into history files (ADR 0050). */
    "tablet history skipped",
    "tablet history read",
};

size_t shortcuts_missed(void)
{
    return swarm_missed(shortcuts, sizeof(shortcuts) / sizeof(*shortcuts));
}
