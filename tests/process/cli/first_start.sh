#!/usr/bin/env bash
# However a first start is interrupted, a plain `strata up` completes it to the cluster that was asked for: with the newest feature level, its
# shards, its scaling and its flags.   first_start.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") here=$(dirname "$(readlink -f "$0")") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-first-XXXXXX")
export XDG_CONFIG_HOME=$dir/config
# shellcheck source=tests/process/cli/expect.sh
. "$here/expect.sh"
level=$(sed -n 's/^set(STRATA_LEVEL \([0-9]*\)).*/\1/p' "$here/../../../CMakeLists.txt")
flags=(--shards 7 --enforce-indexes --datastore-port 0 --bigtable-port 0)

# interrupted 'PATTERN' COMMAND…: the command and its cluster are killed as soon as cell.json has the pattern.
interrupted() {
  export STRATA_DIR=$dir/$((++clusters))
  "$strata" "${@:2}" "${flags[@]}" >/dev/null 2>&1 &
  local pid=$!
  until [[ -e $STRATA_DIR/cell.json && $(<"$STRATA_DIR/cell.json") =~ $1 ]] || ! kill -0 $pid 2>/dev/null; do :; done
  { kill -9 $pid; wait $pid; } 2>/dev/null
  "$strata" down --kill --yes >/dev/null
  grep -q first_start "$STRATA_DIR/cell.json" || fail "${*:2}: the command was not interrupted"
  shows 'refused, as in production' up
  shows "feature level $level" upgrade status
  shows 'scaling is on' scaling
  [ "$("$strata" shards | grep -c '^shard-')" = 7 ] || fail "${*:2}: the shards are: $("$strata" shards)"
  ! grep -q first_start "$STRATA_DIR/cell.json" || fail "${*:2}: the first start has not ended"
}

clusters=0
interrupted '"founded": false' up --machines 1
"$strata" down --kill >/dev/null
interrupted '"founded": true' up --machines 1
shows 'off' scaling off
shows 'is up' up
shows 'scaling is off' scaling
exit $failed
