#!/usr/bin/env bash
# A start that cannot succeed fails before its timeout, with the failing process's error and log. One that can succeed goes on.
#   failed_starts.sh STRATA
set -uo pipefail
built=$(dirname "$(readlink -f "$1")") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-starts-XXXXXX")
strata=$dir/bin/strata
export STRATA_DIR=$dir/cluster STRATA_BALLAST=0 TMPDIR=$dir
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"
mkdir "$dir/bin" && ln -s "$built"/* "$dir/bin" || exit 1
restore() { for program; do cp --remove-destination "$built/$program" "$dir/bin"; done; }
restore strata clusterinit clusteragent # these look for the others beside themselves
up=(up --datastore-port 0 --bigtable-port 0)
m1=$STRATA_DIR/machines/m1

# breaks PROGRAM [CONDITION]: the program fails while the shell's condition holds.
breaks() {
  rm "$dir/bin/$1"
  printf '#!/bin/sh\nif %s; then echo "%s is broken" >&2; exit 3; fi\nexec "%s" "$@"\n' "${2:-true}" "$1" "$built/$1" >"$dir/bin/$1"
  chmod +x "$dir/bin/$1"
}
anew() { "$strata" down --kill >/dev/null; rm -rf "$STRATA_DIR"; restore "$@"; }

breaks clusterinit
refuses "strata: the init of machine m1 failed: exit 3: clusterinit is broken (log: $m1/init.log)" "${up[@]}" --machines 1
anew clusterinit

rm "$dir/bin/clustermaster"
refuses "strata: the clustermaster of machine m1 failed: start the binary: $dir/bin/clustermaster" emulator bigtable --host-port 127.0.0.1:0
restore clustermaster

rm "$dir/bin/txserver"
refuses "strata: job txserver cannot run from $dir/bin" "${up[@]}" --machines 1
anew txserver

breaks blockserver
refuses "strata: blockserver/0 on machine m1 failed: exit 3: blockserver is broken (log: $m1/agent/logs/blockserver.0.log)" \
  "${up[@]}" --machines 1
anew blockserver

# Restarts cure three crashes.
breaks clustermaster "echo >>'$dir/crashes' && [ \$(wc -l <'$dir/crashes') -le 3 ]"
shows 'the cluster is up' "${up[@]}" --machines 1
"$strata" down --kill >/dev/null

# The error is known although the log cannot be written. A service exits with it. A repair needs no `down`.
echo 'memory: plenty' >"$m1/agent.yaml"
ln -sf /dev/full "$m1/agent.log"
refuses 'clusterinit: the clusteragent of machine m1 failed: exit 2: clusteragent: ' machine-init m1 --service
refuses 'strata: the clusteragent of machine m1 failed: exit 2: clusteragent: ' "${up[@]}"
rm "$m1/agent.yaml" "$m1/agent.log"
shows 'the cluster is up' "${up[@]}"

# A clustermaster with damaged state does not exit.
"$strata" down --kill >/dev/null
printf %020d 0 >"$m1/master/ID"
refuses 'strata: the clustermaster of machine m1 has lost its state' "${up[@]}"
anew

# One bad machine of three is waited for.
mkdir -p "$STRATA_DIR/machines/m2" && echo 'memory: plenty' >"$STRATA_DIR/machines/m2/agent.yaml"
"$strata" "${up[@]}" >"$dir/said" 2>&1 &
until grep -qs '^[7-9] ' "$STRATA_DIR/m2.agent.failure" && grep -q 'last error: the clusteragent of machine m2 .*plenty' "$dir/said"; do
  kill -0 $! || break
  sleep 0.2
done
rm "$STRATA_DIR/machines/m2/agent.yaml"
wait $! || fail "one bad machine: $(cat "$dir/said")"
exit "$failed"
