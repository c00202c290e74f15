#!/usr/bin/env bash
# `strata recover shard` after a shard has lost logs under load: it loses only the writes that it warns of, and refuses an old member.
#   recover_shard.sh STRATA
set -uo pipefail
here=$(dirname "$(readlink -f "$0")") strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-recover-XXXXXX")
export STRATA_DIR=$dir/cell XDG_CONFIG_HOME=$dir/config NODE_PATH=$here/../../clients/node_modules METADATA_SERVER_DETECTION=none
# shellcheck source=tests/process/cli/expect.sh
. "$here/expect.sh"
trap 'jobs -p | xargs -r kill -9; finish' EXIT
must() { "$@" || { fail "$*"; exit 1; }; }

writes_go_on() {
  local wanted=$(($(wc -l <"$dir/acked") + $1)) end=$((SECONDS + 90))
  until (($(wc -l <"$dir/acked") >= wanted)); do
    ((SECONDS < end)) || { fail "writes do not go on"; exit 1; }
    sleep 0.1
  done
}
load_start() { node "$here/recover_shard.js" write "$dir/acked" & load=$!; writes_go_on "$1"; }
load_stop() { kill "$load"; wait "$load" 2>/dev/null; }
verify() { must timeout 60 node "$here/recover_shard.js" check "$dir/acked" "$@"; }
# signal SIGNAL TASK…
signal() {
  local pids
  pids=$("$strata" ps txserver | awk -v tasks="${*:2}" 'NR > 1 && index(tasks, substr($1, 10)) { print $3 }')
  # shellcheck disable=SC2086 # one call for all, so that the leader has no time to write the table
  must kill "-$1" $pids
}
log_of() { echo "$STRATA_DIR"/machines/m*/agent/tasks/txserver/"$1"/shard-1; } # the project shop is on shard 1
recovers() {
  soon 'This was a dry run' recover shard 1 --dry-run
  must "$strata" recover shard 1 --yes | tee "$dir/said" || exit 1
  verify "$dir/said"
  soon 'is healthy' status
}

must "$strata" up --machines 3 --datastore-port 0 --bigtable-port 0 --console-port 0 >/dev/null
eval "$("$strata" env)"
touch "$dir/acked"
load_start 60
refuses 'nothing to recover' recover shard 1 --yes
refuses 'there is no shard 4' recover shard 4 --yes
refuses 'N' recover shard one

echo "an election is no reason for a recovery"
signal KILL "$("$strata" shards | grep -oP -m1 '^shard-\d+ +txserver/\K\d+')"
shows 'nothing to recover' recover
soon 'is healthy' status

echo "txserver/0 lags, and then the other two logs are lost"
signal STOP 0
writes_go_on 30
signal STOP 1 2
load_stop
signal CONT 0
refuses 'does not answer, but its machine is up' recover shard 1 --yes
old=$(log_of 1)
must mv "$old" "$dir/old"
must rm -r "$(log_of 2)"
signal KILL 1 2
soon 'txserver/0 will found it again' recover shard 1 --dry-run
refuses 'add --yes' recover shard 1
compgen -G "$(log_of 0)/replaced-*" && fail "files were replaced without consent"
recovers
compgen -G "$(log_of 0)/replaced-1/segment-*" >/dev/null || fail "the old files are not kept"
shows 'only the check of the data is left' recover shard 1 --yes # as after a kill

echo "an old member returns with its longer log"
load_start 10
signal STOP 1
must rm -r "$old"
must mv "$dir/old" "$old"
signal KILL 1
soon 'recovered without this member' events
soon 'strata recover shard 1 sets it aside' status
writes_go_on 10
shows 'txserver/1 has a log of shard 1 from before its recovery' recover shard 1 --yes
compgen -G "$old/replaced-1/segment-*" >/dev/null || fail "the old member's files are not kept"
soon 'is healthy' status

echo "all logs are lost"
writes_go_on 10
signal STOP 0 1 2
load_stop
for task in 0 1 2; do must rm -r "$(log_of $task)"; done
signal KILL 0 1 2
recovers
load_start 10
load_stop
verify
exit $failed
