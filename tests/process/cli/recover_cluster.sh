#!/usr/bin/env bash
# `strata recover cluster` after a failure under load: it loses only writes from the fault on and warns of them, refuses old machines, and the cluster grows again.
#   recover_cluster.sh STRATA local|two|added|replaced|damage|hosts
set -uo pipefail
here=$(dirname "$(readlink -f "$0")") strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-recover-XXXXXX")
export STRATA_DIR=$dir/h1 XDG_CONFIG_HOME=$dir/config NODE_PATH=$here/../../clients/node_modules METADATA_SERVER_DETECTION=none
export NODE_NO_WARNINGS=1
unset DATASTORE BIGTABLE DATASTORE_EMULATOR_HOST BIGTABLE_EMULATOR_HOST
. "$here/expect.sh"
finish() {
  jobs -p | xargs -r kill -9 2>/dev/null
  "$strata" down --kill >/dev/null 2>&1
  [ -n "${KEEP:-}" ] || rm -rf "$dir"
}
step() { echo "$SECONDS s: $*"; }
# eventually COMMAND…, must COMMAND…: it succeeds within 90 s, or at once. Else the test ends.
eventually() {
  local end=$((SECONDS + 90))
  until "$@" >"$dir/last" 2>&1; do
    ((SECONDS < end)) || { fail "never: $*: $(cat "$dir/last")"; exit 1; }
    sleep 0.3
  done
}
must() { "$@" || { fail "$*"; exit 1; }; }

acked() { grep -c "^$1" "$dir/acked"; }
both_over() { (($(acked datastore) > $1 && $(acked bigtable) > $2)); }
writes_go_on() { eventually both_over $(($(acked datastore) + $1)) $(($(acked bigtable) + $1)); }
load_start() { touch "$dir/acked"; node "$here/recover_load.js" write "$dir/acked" & load=$!; writes_go_on 20; }
load_stop() { kill "$load"; wait "$load" 2>/dev/null; }
verify() { must timeout 60 node "$here/recover_load.js" check "$dir/acked" "$@"; }
up() { must "$strata" up --datastore-port 0 --bigtable-port 0 "$@" >/dev/null; eval "$("$strata" env)"; }
# The writes in flight may be lost too. A replica may be silent for a second before its writer gives it up.
fault=Infinity
fault_begins() { writes_go_on 40; fault=$(($(date +%s%3N) - 1000)); }
recovers() {
  "$strata" recover cluster --yes "$@" | tee "$dir/said"
  must test $? = "${damaged:-0}"
  verify "$dir/said" "$fault"
  shows 'are being deleted' check accept --yes
  [ ! -d "$dir/backups" ] || shows 'every' backup schedule "$dir/backups" --machine m1 # its machine is lost
  eventually "$strata" status
  shows 'nothing to recover' recover
}
# Each group has three voters, and each block three replicas. That one disk may fail shows only two.
whole() {
  "$strata" status >"$dir/status" && grep '1 of the disks without loss of data, 1 of the machines' "$dir/status" &&
    grep -E '^blocks: ([0-9]+) of \1 replicas of sealed blocks are available$' "$dir/status" &&
    [ "$("$strata" masters | grep -cE ' (leader|voter) .* answers')" = 6 ]
}
# killed_at COMMAND…: a recovery from the loss of the machines $lost is killed as soon as the command succeeds.
lost=m1,m2
killed_at() {
  "$strata" recover cluster --yes --lost "$lost" >/dev/null 2>&1 &
  until "$@" || ! kill -0 $! 2>/dev/null; do :; done
  kill -9 $!
  wait $! 2>/dev/null
}

story_local() {
  up --machines 3
  load_start
  shows 'nothing to recover' recover
  refuses 'm1 still answers' recover cluster --lost m1,m2 --yes
  refuses 'no machine m9' recover cluster --lost m9 --yes
  writes_go_on 300 # so that some are older than the bound
  must "$strata" table split rows 8
  step "m3 lags, and then the others are lost"
  fault_begins
  must "$strata" machine stop m3 --kill
  refuses 'strata machine replace' recover cluster --lost m3 --yes
  writes_go_on 20
  must "$strata" down --kill
  load_stop
  cp -a "$STRATA_DIR/machines/m2" "$dir/m2"
  rm -r "$STRATA_DIR/machines/m1"
  must "$strata" machine start m3
  refuses 'strata recover' status
  refuses 'recover cluster --lost m1,m2' recover
  refuses 'm1 is missing too' recover cluster --lost m2 --yes
  shows 'Wipe the lost machines (m1,m2)' recover cluster --lost m1,m2 --dry-run
  refuses 'add --yes' recover cluster --lost m1,m2
  compgen -G "$STRATA_DIR/machines/m3/master/replaced-*" && fail "files were replaced without consent"
  step "recoveries are killed"
  killed_at test -e "$STRATA_DIR/recovery.stopped"
  refuses 'a recovery did not finish' up
  killed_at test -e "$STRATA_DIR/machines/m3/master/replaced-1"
  killed_at test -e "$STRATA_DIR/recovery.started"
  refuses 'did not finish' recover
  recovers
  step "m2 returns, and the cluster grows"
  mv "$dir/m2" "$STRATA_DIR/machines/m2"
  refuses 'no machine m2' machine start m2
  load_start
  shows 'machines/m2 is no longer used' up --machines 3
  eventually whole
  must "$strata" machine stop m3 --kill
  writes_go_on 20
  load_stop
  verify
}

story_two() {
  up --machines 2
  load_start
  mkdir "$dir/backups"
  shows 'every' backup schedule "$dir/backups" --machine m2
  soon 'last good [^n]' backup schedule
  fault_begins
  must "$strata" down --kill
  load_stop
  refuses 'restore a backup' recover cluster --lost m1 --yes
  shows "in $dir/backups." recover cluster --lost m2 --dry-run
  recovers --lost m2
  load_start
  up --machines 3
  eventually whole
  load_stop
  verify
  step "all machines survive, but only m3 has the blockmaster's log"
  fault=Infinity
  must "$strata" down
  rm -r "$STRATA_DIR"/machines/m[12]/agent/tasks/blockmaster/*/log
  recovers
  must grep -q "blockmaster's log is on m3" "$dir/said"
  shows m2 masters add m2
}

# Only a database's map of entity groups names the added shard. Both survivors have a blockmaster, and the one beside the clustermaster lags.
story_added() {
  up --machines 4
  for n in 1 2; do must "$strata" put Item/$n "{\"n\": $n}"; done
  must "$strata" shards servers 4
  eventually whole
  local lagging blockmasters=$STRATA_DIR/machines/m3/agent/tasks/blockmaster
  lagging=$("$strata" ps blockmaster | awk '$2 == "m3" { print $1 }')
  must "$strata" kill "$lagging" -STOP
  cp -a "$blockmasters" "$dir/lagging"
  must "$strata" kill "$lagging" -CONT
  must "$strata" masters add blockmaster
  must "$strata" masters move-lead clustermaster m1
  must "$strata" kill master:m3 -STOP
  must "$strata" shards add 1
  must "$strata" entity-groups move Item/2 - 4
  must "$strata" down --kill
  rm -r "$STRATA_DIR"/machines/*/agent/tasks/txserver/*/shard-4
  rm -r "$blockmasters" && mv "$dir/lagging" "$blockmasters"
  shows "blockmaster's log is on m4" recover cluster --lost m1,m2 --dry-run
  must timeout 100 "$strata" recover cluster --lost m1,m2 --yes
  must "$strata" put Item/3 '{"n": 3}'
  shows 'total: 6' gql 'SELECT SUM(n) AS total FROM Item'
  soon ' m4 +(voter|leader)' masters
  refuses 'most blockmasters survive' recover cluster --yes
  "$strata" shards add 1 >"$dir/said" &
  eventually grep 'txservers, but only 2 answer' "$dir/said"
  up --machines 4
  soon '^shard-4 .*\(voter.*\(voter' shards
  must wait $!
}

succeeded() { [ "$("$strata" shards | grep txserver/3 | grep -cvE 'txserver/2|learner')" = 4 ]; }
# The only surviving clustermaster never heard that its machine's txserver was replaced. Only the successor's logs have the last commits.
story_replaced() {
  up --machines 3
  eventually whole
  up --machines 4
  for n in 1 2 3 4 5 6; do must "$strata" put Item/1 '{"n": 1}' --project p$n; done
  must "$strata" setting set replace-after 1s
  local lagging
  lagging=$("$strata" ps txserver/2 | awk 'NR > 1 { print $2 }')
  must "$strata" machine stop "$lagging" --kill
  eventually succeeded
  eventually "$strata" get Item/1 --project p1
  "$strata" ps tabletserver | awk '$4 == "running" { print $3 }' | xargs kill -STOP
  for n in 1 2 3 4 5 6; do must "$strata" put Item/1 '{"n": 2}' --project p$n; done
  must "$strata" down --kill
  timeout 200 "$strata" recover cluster --lost "$(printf 'm%s\n' 1 2 3 | grep -vx "$lagging" | paste -sd,)" --yes | tee "$dir/said"
  must grep -q 'The cluster is recovered' "$dir/said"
  must test "$(grep -c '^txserver/3 will found' "$dir/said")" = 4
  for n in 1 2 3 4 5 6; do shows 'total: 2' gql 'SELECT SUM(n) AS total FROM Item' --project p$n; done
}

# damage DIRECTORY [SECTOR]: changes a byte in the log, by default in the middle of its sectors.
damage() {
  local file sector
  file=$(find "$STRATA_DIR/machines/m1/$1" -maxdepth 1 -name 'segment-*' | sort | head -1)
  sector=${2:-$(($(od -An -v -w512 -tx1 "$file" | grep -c '5a$') / 2))}
  printf 'damage' | must dd of="$file" bs=1 seek=$((sector * 512 + 20)) conv=notrunc status=none
}
story_damage() {
  up --machines 1
  for log in "master 3" master agent/tasks/blockmaster/0/log shard; do
    step "damage in $log"
    [ "$log" != shard ] || fault=$(date +%s%3N)
    load_start
    [ "$log" != shard ] || log=agent/tasks/txserver/0/shard-$("$strata" entity-groups --project shop | grep -oP -m1 'shard.\K\d+')
    must "$strata" down --kill
    load_stop
    # shellcheck disable=SC2086 # it may have two words
    damage $log
    [[ $log = */shard-* ]] || refuses 'log is damaged' recover
    [ "$log" != master ] || refuses 'see strata recover' up --timeout 1s
    recovers
  done
  step "a command below the cluster's feature level"
  must "$here/../../support/other-version" "${strata%/bin/*}" "$dir/old" 0.9.0 --level 7
  must "$strata" down
  install="knows only the levels up to 7. Install"
  strata=$dir/old/bin/strata refuses "$install" recover cluster --yes
  # The command of 1.3.0 does not refuse, and leaves this.
  versions=$STRATA_DIR/machines/m1/agent/versions
  mkdir -p "$versions" && cp -r "$dir/old/bin" "$versions/0.9.0" && echo 0.9.0 >"$versions/current"
  echo "$(date +%s%6N) " >"$STRATA_DIR/recovery.started"
  strata=$dir/old/bin/strata refuses "$install" recover cluster --yes
  recovers
  step "a wrong byte in each SSTable, while the masters' logs are sound"
  fault=Infinity
  must "$strata" down
  while read -r file; do
    printf '\252' | must dd of="$file" bs=1 seek=10 conv=notrunc status=none
  done < <(LC_ALL=C grep -rlaP '\x57\xfb\x80\x8b\x24\x75\x47\xdb' --include='*.blk' "$STRATA_DIR/machines/m1") # LevelDB's magic
  damaged=1 recovers
  must grep -q 'is corrupt' "$dir/said"
  step "damage in the snapshots of both masters"
  must "$strata" down --kill
  for file in "$STRATA_DIR"/machines/m1/{master,agent/tasks/blockmaster/0/log}/snapshot-*; do
    printf 'damage' | must dd of="$file" bs=1 seek=$(($(stat -c %s "$file") / 2)) conv=notrunc status=none
  done
  shows 'a gap follows entry 0' recover cluster --dry-run
  recovers
  step "damage in the blockserver's journal, which cuts the data table's commit log short"
  must "$strata" put Item/1 '{"mark": "Vq7Zx1"}'
  journals=$STRATA_DIR/machines/m1/agent/tasks/blockserver/0/journal
  eventually grep -rlaF Vq7Zx1 "$journals"
  must "$strata" put Item/2 '{"n": 2}' # Its entry records the first one as applied.
  must "$strata" down --kill
  IFS=: read -r file at _ < <(grep -raboF Vq7Zx1 "$journals")
  printf 'damage' | must dd of="$file" bs=1 seek="$at" conv=notrunc status=none
  "$strata" up --timeout 1s >/dev/null 2>&1 # The txserver starts only if METADATA is served.
  soon 'because a file is damaged' status
  "$strata" recover cluster --yes >"$dir/said"
  must grep -q 'commits of their logs to the data table again' "$dir/said"
  shows 'n: 2' gql 'SELECT COUNT(*) AS n FROM Item'
  shows 'are being deleted' check accept --yes
  verify
}

# run_on HOST: from now on "$strata" runs $program on that host.
run_on() {
  strata=$dir/strata
  printf '#!/bin/sh\nSTRATA_DIR=%s exec ip netns exec %s %s "$@"\n' "$dir/h$1" "$space$1" "$program" >"$strata"
  chmod +x "$strata"
}
join() {
  local invitation
  invitation=$("$strata" machine token)
  strata=$program must host_join "$1" "$invitation" --no-limits
}
has_voters() { [ "$("$strata" masters | grep -cE ' (leader|voter) .* answers')" = "$1" ]; }
has_forgotten() { ! grep -q "machine/$2 " "$dir/h$1/credentials/roster"; }

# m2, m4 and m5 have both masters. The recovery runs on m1, which has no blockmaster, and whose clustermaster lags.
hosts_parted() {
  for host in 1 3; do
    host_kill $host
    rm -r "$dir/h$host"
    join $host
  done
  must "$strata" masters count 5
  eventually has_voters 8
  step "m4 and m5 are lost, and with them most blockmasters"
  must "$strata" masters move-lead clustermaster m2
  must on 1 "$program" kill master:m1 -STOP
  (cd "$dir" && must "$strata" credentials create --project shop --role admin late) || exit 1
  load_start
  fault_begins
  host_kill 4
  host_kill 5
  load_stop
  run_on 1
  lost=m4,m5
  shows "blockmaster's log is on m2" recover cluster --lost $lost --dry-run
  has_forgotten 2 m4 || [ -e "$dir/h1/recovery.logs" ] && fail "the dry run has changed something"
  killed_at has_forgotten 2 m4
  killed_at compgen -G "$dir/h1/machines/m1/agent/tasks/blockmaster/*/log/ID"
  killed_at compgen -G "$dir/h1/machines/m1/master-*/replaced-*/ID"
  export GOOGLE_APPLICATION_CREDENTIALS=$dir/late.json # only the other clustermasters' logs have them
  recovers
  eventually whole
}

# The hosts are network namespaces. From the failure on, "$strata" runs on a survivor.
story_hosts() {
  local program=$strata
  . "$here/../../fleet/hosts.sh"
  trap 'hosts_remove; finish' EXIT
  hosts_make 5 || { echo "network namespaces are not permitted here"; exit 77; }
  run_on 2
  must on 1 "$program" cluster init --advertise "$net.1" --no-limits
  for host in 2 3; do strata=$program must host_join $host "$(on 1 "$program" machine token)" --no-limits; done
  eventually whole
  step "the CA and all keys are replaced"
  must on 1 "$program" ca rotate
  must on 1 "$program" ca switch --yes
  must on 1 "$program" ca finish
  must on 1 "$program" machine rotate-key --all
  (cd "$dir" && on 1 "$program" credentials create --project shop --role admin web) || exit 1
  eventually whole
  export DATASTORE=$net.2:8081 BIGTABLE=$net.2:8086
  export GOOGLE_APPLICATION_CREDENTIALS=$dir/web.json GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=$dir/h2/credentials/cell.pem
  load_start
  step "m1, which has the only administrator, and m3 are lost"
  fault_begins
  host_kill 1
  refuses 'm3 still answers' recover cluster --lost m1,m3 --yes
  host_kill 3
  load_stop
  refuses 'recover cluster --lost m1,m3' recover
  recovers --lost m1,m3
  shows admin:admin audit
  step "they return, and form their old majority"
  on 3 "$program" status >"$dir/old" 2>&1
  grep 'm3 is not on the roster' "$dir/old" || fail "m3 is not refused: $(cat "$dir/old")"
  for host in 1 3; do on $host "$program" machine-init >"$dir/h$host.log" 2>&1 & done
  eventually on 3 "$program" names /main/settings
  load_start
  [ "$("$strata" machine list | awk 'NR > 1 { print $1 }')" = m2 ] || fail "old machines are back: $("$strata" machine list)"
  step "the cluster grows"
  for host in 4 5; do join $host; done
  eventually whole
  load_stop
  verify
  hosts_parted
}

case $2 in
  local) story_local ;;
  two) story_two ;;
  added) story_added ;;
  replaced) story_replaced ;;
  damage) story_damage ;;
  hosts) story_hosts ;;
  *) fail "there is no story $2" ;;
esac
[ "$failed" = 0 ]
