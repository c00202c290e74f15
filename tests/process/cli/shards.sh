#!/usr/bin/env bash
# Five machines share ten shards under load, and then four do: every acknowledged write is there.
# It takes about a minute, so ctest does not run it.   shards.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-shards-XXXXXX")
export STRATA_DIR=$dir/cell
. "$(dirname "$0")/expect.sh"
load() {
  for ((i = 0; ; i++)); do
    DATASTORE_PROJECT_ID=p$((i % 8)) "$strata" put "Written/w$i" '{}' >/dev/null && echo "w$i" >>"$dir/acked"
    sleep 0.1
  done
}
leaders() { "$strata" shards | awk 'NR > 1 { print $2 }' | sort | uniq -c | awk '{ print $1 }' | xargs; }

"$strata" up --machines 5 --datastore-port 0 --bigtable-port 0 --console-port 0 >/dev/null || exit 1
load & loader=$!
trap 'kill $loader 2>/dev/null; finish' EXIT
refuses 'strata shards servers' job scale txserver 5
refuses 'has 5 machines' shards servers 6
shows 'txserver/4' shards servers 5
shows 'shard-9' shards add 6
for ((tries = 0; tries < 60; tries++)); do [ "$(leaders)" = "2 2 2 2 2" ] && break; sleep 1; done
"$strata" shards
[ "$tries" -lt 60 ] || fail "the leaders are not spread: $(leaders)"
refuses 'strata shards servers' job scale txserver 4 --yes
machine=$("$strata" ps txserver | awk '$1 == "txserver/1" { print $2 }')
refuses 'strata shards servers 4' machine drain "$machine"
"$strata" shards servers 4 || fail "servers 4"
shows "$machine is empty" machine drain "$machine"
shows 'shard-9' shards servers 4 # waits for the moved txserver
for ((tries = 0; tries < 60; tries++)); do "$strata" status >/dev/null && break; sleep 1; done
shows 'is healthy' status

kill $loader
wait $loader 2>/dev/null
for p in {0..7}; do DATASTORE_PROJECT_ID=p$p "$strata" gql 'SELECT __key__ FROM Written' --json; done | grep -oE 'w[0-9]+' | sort -u >"$dir/there"
[ -s "$dir/acked" ] || fail "no write was acknowledged"
sort "$dir/acked" | comm -23 - "$dir/there" | grep . && fail "these were acknowledged and lost"
echo "$(wc -l <"$dir/acked") writes were acknowledged"
exit $failed
