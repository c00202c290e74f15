/* damage.c: the rule about the key ranges that a recovery has recorded as damaged. Clients read
 * them without an error, so the cluster is not healthy until an administrator has accepted them. */
#include "tablet/tablet.h"
#include "verdict.h"

static const char *table_text(const char *table)
{
    if (same(table, TAB_DAMAGE_METADATA))
        return "METADATA, the list of all tables";
    return base_bytes_starts_with(base_bytes_str(table), BASE_BYTES_LIT(TAB_OWN_INSTANCE "/"))
               ? "Datastore's data"
               : table;
}

void console__judge_damage(struct verdict *v)
{
    const struct console__evidence *seen = v->seen;

    if (seen->damage_unread)
        SAY(v, "records_unread", WARNING, seen->cell, "the records of recoveries cannot be read",
            seen->damage_unread, "strata check", "health");
    if (!seen->damage_count)
        return;
    SAY(v, "data_damaged", CRITICAL, seen->cell,
        TEXT(v, "a recovery has left %zu damaged key range%s", seen->damage_count,
             seen->damage_count == 1 ? "" : "s"),
        "rows may be missing or old, and backups are partial; restore or verify the rows, then run "
        "strata check accept",
        "strata check", "health");
    for (size_t i = 0; i < seen->damage_count; i++) {
        const struct tab_damage *damage = &seen->damage[i];

        if (i == 0 || !same(damage->table, seen->damage[i - 1].table))
            SAY(v, .text = TEXT(v, "%s: %s", table_text(damage->table), damage->cause),
                .under = console__said(v, "data_damaged", NULL));
    }
}
