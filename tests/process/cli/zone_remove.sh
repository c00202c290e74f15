#!/usr/bin/env bash
# A zone in the middle is removed. The other two still reach each other, and can be cut off.   zone_remove.sh STRATA ZONE_ASK
set -uo pipefail
strata=$(readlink -f "$1") ask=$(readlink -f "$2") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-zone-remove-XXXXXX")
export STRATA_DIR=$dir/system STRATA_SOCKETS=$dir/system/sockets
. "$(dirname "$0")/expect.sh"
name=/zone-c/txserver/0

"$strata" up --zones 3 --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no zones"; exit 1; }
"$ask" "$STRATA_DIR/zones" zone-a $name 10000 || fail "zone-a does not reach zone-c"

refuses 'a shard of several zones cannot be recovered' recover shard 0 --zone zone-a --yes

# An upgrade looks at the members in all zones, wherever the leaders are, before it looks at its package.
upgrade_says() { grep -E "$1" <<<"$("$strata" upgrade /dev/null "${@:2}" 2>&1)" || fail "upgrade ${*:2} does not say: $1"; }
upgrade_says 'has no binaries' --zone zone-b
"$strata" zone partition zone-b && "$strata" put City/Bern '{}' || fail "no write without zone-b"
upgrade_says '/zone-b/txserver/0 has not caught up' --timeout 1
"$strata" zone heal zone-b

# A zone's console finds the databases, wherever their shards are led.
for zone in zone-a zone-c; do
  curl -s --noproxy '*' --retry 3 --json {} "$("$strata" console --where --zone $zone)/api/strata.console.v1.Data/ListDatabases" | grep databases'"' ||
    fail "the console of $zone lists no database"
done

# A project is deleted in all zones, or in none unless the user leaves one out.
for zone in zone-a zone-b zone-c; do shows created table create t --families f --project shop --zone $zone; done
shows '' put City/Bern '{}' --project shop
shows 'is set' quota set shop --reads-per-second 1000
shows 'zone-b' project delete shop --dry-run
shows 'zone zone-a: cut' zone partition zone-a
shows 'project shop is partly deleted WHAT STAYS UNTIL its databases, and its keys, tables and quotas in zone-a' project delete shop --yes --skip-zones zone-a
shows 'zone zone-a: up' zone heal zone-a
shows 'projects/shop/instances/main/tables/t' table list --zone zone-a
"$strata" table list --zone zone-c | grep shop && fail "zone-c still has a table of the project"
soon '^."key": "City/Bern"' get City/Bern --project shop
shows 'databases/(default) closed history of projects/shop deleted table projects/shop/instances/main/tables/t deleted quota reads_per_second project shop is deleted' project delete shop --yes
refuses 'there is no' get City/Bern --project shop --zone zone-b

"$strata" zone remove zone-b </dev/null 2>/dev/null && fail "zone-b is removed without a question"
"$strata" zone remove zone-b --yes || fail "zone-b cannot be removed"
"$ask" "$STRATA_DIR/zones" zone-a $name 10000 || fail "zone-a does not reach zone-c without zone-b"
shows 'zone zone-c: cut' zone partition zone-c
"$ask" "$STRATA_DIR/zones" zone-a $name 1000 2>/dev/null && fail "zone-a reaches zone-c, which is cut off"
shows 'zone zone-c: up' zone heal zone-c
shows '2 zones are down' down
exit $failed
