#!/usr/bin/env bash
# The number of shards is chosen once, for all zones, and no command changes it.   first_shards.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-shards-XXXXXX")
export STRATA_DIR=$dir/system STRATA_SOCKETS=$dir/system/sockets
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
ports=(--datastore-port 0 --bigtable-port 0)

# has_all ZONE: each project's entity is there, and so are seven shards.
has_all() {
  local project
  for project in p1 p2 p3 p4 p5 p6 p7 p8; do shows "$project" get Order/1 --project $project --zone "$1"; done
  shows shard-6 shards --zone "$1"
  "$strata" shards --zone "$1" | grep shard-7 && fail "$1 has more than seven shards"
}

refuses 'from 1 to 128' up --shards 129
refuses 'is for the first zone' cluster init --advertise 127.0.0.1 --shards 8 --zone-of 127.0.0.1:1
shows '2 zones are up' up --zones 2 --machines 1 --shards 7 "${ports[@]}"
for project in p1 p2 p3 p4 p5 p6 p7 p8; do shows '' put Order/1 "{\"of\": \"$project\"}" --project $project; done
has_all zone-a
has_all zone-b

echo '{ name: txserver, command: txserver, tasks: 3, args: [--shards=4] }' >"$dir/txserver.yaml"
refuses 'begin on 7 shards, and that cannot change' job update "$dir/txserver.yaml" --yes
refuses shards setting set shards 4
shows '2 zones are down' down
refuses 'begin on 7 shards, and that cannot change' up --shards 4
shows '2 zones are up' up
has_all zone-b
exit "$failed"
