#!/usr/bin/env bash
# Clusters that ask for any free port get ports in turn. So none takes a port that another has chosen but does not listen at,
# because its task has not started yet or because it is down.   free_ports.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-turns-XXXXXX")
export STRATA_DIR=$dir/cluster STRATA_BALLAST=0 TMPDIR=$dir
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
record=$dir/strata-ports-$UID.lock
mkdir "$dir/jobs"

# Makes a cluster without jobs, removes it, and adds its four ports to the list in the order of their choice.
ports=()
choose() {
  shows 'the cluster is up' up --machines 1 --jobs "$dir/jobs" --datastore-port 0 --bigtable-port 0
  for name in master_port datastore bigtable console; do
    ports+=("$(sed -n "s/.*\"$name\": \([0-9]*\).*/\1/p" "$STRATA_DIR/cell.json")")
  done
  "$strata" down --kill >/dev/null
  rm -rf "$STRATA_DIR"
}

# Each port is a little behind the one before. Other programs may have the ports between them.
expect_turns() {
  local i step
  for ((i = 1; i < ${#ports[@]}; i++)); do
    step=$(((ports[i] - ports[i - 1] + 7000) % 7000))
    ((ports[i] >= 10000 && ports[i] < 17000 && step >= 3 && step < 200)) || fail "$1: the ports are not in turn: ${ports[*]}"
  done
  ports=()
}

choose
choose
expect_turns "two clusters"

echo 16993 >"$record"
choose
((ports[3] < 10200)) || fail "the ports did not begin again at the end of their range: ${ports[*]}"
expect_turns "at the end of the range"

# Browsers and JavaScript's fetch refuse port 10080, so neither the console nor REST would work there.
echo 10074 >"$record"
choose
[[ ${ports[3]} -gt 10080 && " ${ports[*]} " != *' 10080 '* ]] || fail "port 10080 was not skipped: ${ports[*]}"
expect_turns "around port 10080"

# The directory is shared, so the file may be somebody else's.
echo 'not a port' >"$record"
choose
[ "$(cat "$record")" = 'not a port' ] || fail "a file that holds no port was overwritten: $(cat "$record")"
exit $failed
