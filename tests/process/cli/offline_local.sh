#!/usr/bin/env bash
# No daemon touches a local cluster below the floor, until an offline upgrade has raised it. A cluster at the floor stays there unless the
# operator asks, but an emulator's data does not. tests/clients/formats/ upgrades the data of real releases.   offline_local.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") here=$(dirname "$(readlink -f "$0")") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-offline-XXXXXX")
export STRATA_DIR=$dir/below DATASTORE_PROJECT_ID=p
# shellcheck source=tests/process/cli/expect.sh
. "$here/expect.sh"
level=$(sed -n 's/^set(STRATA_LEVEL \([0-9]*\)).*/\1/p' "$here/../../../CMakeLists.txt")
floor=$(awk '!/^#/ {print $3; exit}' "$here/../../clients/released/commits.txt")
ports=(--datastore-port 0 --bigtable-port 0)
at_level() { "$here/../../support/other-version" "${strata%/bin/*}" "$dir/$1" "0.$1.0" --level "$1" && echo "$dir/$1/bin/strata"; }
master_files() { find "$STRATA_DIR/machines/m1/master" -type f -exec cksum {} + | sort; }
old=$(at_level "$floor") older=$(at_level $((floor - 1)))

echo "a cluster below the floor"
# These binaries found it, and then refuse it themselves.
strata=$older refuses "the cluster has feature level $((floor - 1))" up --machines 1 "${ports[@]}"
refuses 'Stop all its machines' job list
refuses 'Stop all its machines' upgrade "${strata%/*}"
refuses 'Stop all its machines' up
refuses 'first run strata down' upgrade offline --yes
shows 'is down' down --kill
before=$(master_files)
refuses 'Stop all its machines' machine start m1
STRATA_CELL_DIR=$STRATA_DIR STRATA_MACHINE=m1 STRATA_ROLE=init "$strata" machine-init m1 >/dev/null 2>&1 &
until grep -qs 'run strata upgrade offline' "$STRATA_DIR/machines/m1/master.log" || ((SECONDS > 120)); do sleep 0.1; done
{ kill $!; wait $!; } 2>/dev/null
shows 'its data' down --kill
grep -q 'run strata upgrade offline' "$STRATA_DIR/machines/m1/master.log" || fail "the clustermaster has not refused"
[ "$before" = "$(master_files)" ] || fail "the clustermaster has written to its log"
refuses 'There is no rollback' upgrade offline
[ "$before" = "$(master_files)" ] || fail "an upgrade without consent has changed something"
# Its first start was interrupted before the jobs, and the older releases kept no record of that.
sed -i '/"first_start": {/,/}/c "recorded": false' "$STRATA_DIR/cell.json"
sed -i 's/"founded": false/"founded": true/' "$STRATA_DIR/cell.json"
shows 'There is no rollback' up --shards 2
shows "feature level $level" upgrade status
shows 'scaling is on' scaling
[ "$("$strata" shards | grep -c '^shard-')" = 2 ] || fail "the shards are: $("$strata" shards)"
shows 'is down' down --kill

echo "a cluster at the floor, in the middle of a rolling upgrade"
export STRATA_DIR=$dir/floor STRATA_JOBS_DIR=$dir/no-jobs
mkdir "$STRATA_JOBS_DIR"
strata=$old shows 'is up' up --machines 1 "${ports[@]}"
# An offline upgrade that the operator did not follow through must not finish the rolling one.
shows 'is down' down
shows 'is upgraded' upgrade offline --yes
strata=$old shows 'is up' up
shows "feature level $floor; strata upgrade finish keeps it" upgrade "${strata%/*}" --watch 0
shows 'is down' down
unset STRATA_JOBS_DIR
shows 'is up' up
shows "feature level $floor; strata upgrade finish keeps it" upgrade status
shows '' put Order/1 '{"state": "kept"}'
shows 'is down' down --kill
# An agent retires a task's directory under the name that the repair of the oldest clusters looks for.
retired=$STRATA_DIR/machines/m1/agent/tasks/blockserver/9
mkdir -p "$retired" "$retired.before-7/blocks" && touch "$retired.before-7/blocks/1.blk"
shows "upgraded to version" upgrade offline --yes
[ -e "$retired.before-7/blocks/1.blk" ] || fail "a retired directory is in use again"
shows "feature level $level already" upgrade offline
shows 'is up' up
[[ $("$strata" upgrade status | tail -1) == *", feature level $level" ]] || fail "the upgrade has not ended: $("$strata" upgrade status)"
refuses 'no unfinished upgrade' upgrade rollback
shows kept get Order/1
shows 'is down' down --kill
strata=$old refuses 'knows only the levels up to' upgrade offline --yes

echo "an emulator's data"
export STRATA_DIR=$dir/data/strata
emulate() { # STRATA COMMAND…
  : >"$dir/log"
  env -u STRATA_DIR TMPDIR="$dir" "$1" emulator --data-dir "$dir/data" "${ports[@]}" >"$dir/log" 2>&1 &
  until grep -q 'now running' "$dir/log" || ! kill -0 $! 2>/dev/null; do sleep 0.1; done
  "${@:2}"
  kill $! && wait $!
}
emulate "$old" shows '' put Order/1 '{"state": "kept"}'
emulate "$strata" shows "feature level $level" upgrade status
grep -q "from feature level $floor to $level" "$dir/log" || fail "the emulator says nothing: $(cat "$dir/log")"
emulate "$strata" shows kept get Order/1
! grep 'feature level' "$dir/log" || fail "the emulator upgrades twice"
exit $failed
