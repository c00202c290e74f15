#!/usr/bin/env bash
# What a person types to look at data shows what is stored, in words or as JSON, and a mistake is named.   data.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-data-XXXXXX")
export STRATA_DIR=$dir/cell DATASTORE_PROJECT_ID=p
. "$(dirname "$0")/expect.sh"

"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }
ln -s cell "$dir/a link"
for path in "$dir/cell/" "$dir/cell/../cell" "$dir/a link"; do shows queryserver/0 ps queryserver/0 --dir "$path"; done
[ "$(eval "$("$strata" env --dir "$dir/a link")" && echo "$STRATA_DIR")" = "$dir/a link" ] || fail "env with a space"
shows --project help gql
refuses 'is not a task' why txserver/4294967296
"$strata" put City/Basel '{"people": 178000, "tags": ["Rhine", "old"], "founded": null}' || fail put
"$strata" put City/Bern '{"people": 134000, "tags": ["Aare"], "lat": 46.9}' || fail put
"$strata" put City/Bern/Street/7 '{"name": "Marktgasse"}' || fail "put with an ancestor"
shows 178000 get City/Basel
shows Marktgasse get City/Bern/Street/7
shows 'City/Bern 134000' gql 'SELECT people FROM City ORDER BY people LIMIT 1'
shows '"people": 178000' gql "SELECT * FROM City WHERE tags = 'Rhine'" --json
shows 'shard-0 txserver/0 m1' shards
shows 2 gql 'SELECT COUNT(*) FROM City'
shows City/Basel gql "SELECT * FROM City WHERE tags = 'old' ORDER BY people DESC"
"$strata" index yaml >"$dir/index.yaml"
grep -q 'direction: desc' "$dir/index.yaml" || fail "the index that a query got is not in $(cat "$dir/index.yaml")"
shows existed index load "$dir/index.yaml"
"$strata" delete City/Bern City/Basel || fail delete
refuses City/Bern get City/Bern
shows Marktgasse get City/Bern/Street/7
refuses 'SELECT' gql 'SELEKT * FROM City'
refuses JSON put City/Bern '{"people":'
"$strata" down --kill
refuses 'is not running' events
exit $failed
