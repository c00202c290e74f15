#!/usr/bin/env bash
# Machines come and go under load. A cell that began on one machine gets three masters of each kind when it has three machines.
# One is drained, one is killed and given up, the first one is lost: every acknowledged write is there.   machines.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-machines-XXXXXX")
export STRATA_DIR=$dir/cell DATASTORE_PROJECT_ID=p
. "$(dirname "$0")/expect.sh"
step() { echo "$(date +%T) $*"; }
# Writes entities one after the other. Those that were acknowledged are in $dir/acked.
load() {
  for ((i = 0; ; i++)); do
    "$strata" put "Written/w$1-$i" "{\"n\": $i}" >/dev/null 2>&1 && echo "w$1-$i" >>"$dir/acked"
  done
}
# three_masters: of each kind, all voting, and on the same machines; and none on the machines that are named.
three_masters() {
  local text machine
  for ((tries = 0; tries < 100; tries++)); do # a new member votes when it has caught up
    text=$("$strata" masters) && [ "$(grep -cE ' (leader|voter) ' <<<"$text")" = 6 ] && break
    sleep 0.2
  done
  [ "$tries" -lt 100 ] || fail "not three masters of each kind: $text"
  [ "$(grep -owE 'm[0-9]' <<<"$text" | sort -u | wc -l)" = 3 ] || fail "the masters are apart: $text"
  for machine; do ! grep -qw "$machine" <<<"$text" || fail "$machine has masters: $text"; done
}

"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || { echo "no cell"; exit 1; }
"$strata" put Written/first '{"n": 1}' || fail put
step "caches follow the host"
# clusterinit gives its agent a limit of an eighth of the host, and a tabletserver's share is a quarter.
agent=$(pgrep -f -- "--data-dir=$STRATA_DIR/machines/m1/agent ")
share=$(($(tr '\0' '\n' <"/proc/$agent/environ" | sed -n 's/^STRATA_MEMORY_LIMIT=//p') >> 19))
mib=$((share > 8192 ? 1664 : share > 2048 ? 128 + (share - 2048) / 4 : share / 16))
shows "block-cache-bytes: $([ "$mib" = 1024 ] && echo 1GiB || echo "${mib}MiB")" page tabletserver/0 configz
refuses 'only 0 others take tasks' machine drain m1
step "three machines"
"$strata" up --machines 3 || fail "up --machines 3"
three_masters
refuses 'only 2 others take tasks' machine drain m2
refuses 'strata machine drain' job scale blockserver 1 --yes
refuses 'strata masters remove' job scale blockmaster 1 --yes
refuses 'cannot serve all data' job scale txserver 1 --yes
refuses 'add --yes' job kill blockserver
sed '/^variants:/,$d' "$(dirname "$strata")/jobs/queryserver.yaml" >"$dir/plain.yaml"
refuses 'would restart without --' job update "$dir/plain.yaml"
step "maintenance"
soon 'm3 may be away' machine maintenance m3
soon 'is on and paused, because machine m3 is in maintenance' scaling
refuses 'm3 is in maintenance' machine maintenance m2
shows 'm2 may be away' machine maintenance m2 1m --yes
shows 'tasks again' machine uncordon m2
"$strata" machine stop m3 || fail "stop m3"
soon 'waits for machine m3' ps
"$strata" machine start m3 || fail "start m3"
soon 'it has stayed on its machine' ps
"$strata" ps | grep waits && fail "a task still waits"
shows 'tasks again' machine uncordon m3
step "a fourth, and load"
"$strata" up --machines 4 || fail "up --machines 4"
load 1 & loads=$!
load 2 & loads="$loads $!"
trap 'kill $loads 2>/dev/null; finish' EXIT

refuses 'strata shards servers' job scale txserver 4
# The command waits while the shards have no leader for a moment.
mapfile -t txservers < <(pgrep -f -- "/txserver .*$STRATA_DIR/")
kill -STOP "${txservers[@]}" || fail "there is no txserver"
{ sleep 4; kill -CONT "${txservers[@]}"; } &
shows 'shard-4' shards add 1

step "drain m2"
shows 'm2 is empty' machine drain m2
"$strata" shards | tail -n +2 | grep -vE '^[^(]*\(voter[^(]*\(voter[^(]*$' && fail "a shard lacks a voter after the drain"
"$strata" job update "$(dirname "$strata")/jobs/txserver.yaml" || fail "the job file of txservers with a gap"
shows txserver why txserver
shows shard-0 shards limit 16
shows shard-0 shards servers auto
refuses 'strata shards servers' job scale txserver 4
three_masters m2
"$strata" ps | awk '$2 == "m2"' | grep . && fail "m2 has tasks"
refuses 'switch it off first' machine forget m2 --yes
"$strata" machine stop m2 || fail "stop m2"
refuses 'add --yes' machine forget m2
shows 'm2 is forgotten' machine forget m2 --yes
[ "$("$strata" ps blockserver | awk 'NR > 1 { print $2 }' | sort | xargs)" = "m1 m3 m4" ] || fail "not one blockserver a machine: $("$strata" ps)"

step "kill m3, forget it"
"$strata" machine stop m3 -9 || fail "stop m3"
shows 'm3 is forgotten' machine forget m3 --yes
step "new machines take their names"
"$strata" up --machines 5 || fail "up --machines 5"
three_masters
# A write may have been on m1 and m3 alone, so m1 must stay until the cluster can do without it.
soon '1 of the disks without loss of data, 1 of the machines' status

step "lose m1, where the cell began"
"$strata" machine stop m1 -9 || fail "stop m1"
before=$(wc -l <"$dir/acked")
for ((i = 0; i < 300 && $(wc -l <"$dir/acked") < before + 20; i++)); do sleep 0.2; done
[ "$(wc -l <"$dir/acked")" -ge $((before + 20)) ] || fail "writes do not go on without m1"
shows 'm1 is forgotten' machine forget m1 --yes
three_masters m1

kill $loads
wait $loads 2>/dev/null
"$strata" gql 'SELECT __key__ FROM Written' --json | grep -oE 'w[12]-[0-9]+' | sort -u >"$dir/there"
sort -u "$dir/acked" | comm -23 - "$dir/there" >"$dir/lost"
[ -s "$dir/lost" ] && fail "acknowledged and lost: $(head "$dir/lost")"
step "$(wc -l <"$dir/acked") acknowledged writes are there"
exit $failed
