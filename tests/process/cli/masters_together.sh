#!/usr/bin/env bash
# In a local cluster with machines to spare, each blockmaster is placed beside a clustermaster.   masters_together.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-together-XXXXXX")
export STRATA_DIR=$dir/cell
. "$(dirname "$0")/expect.sh"
together() { # WHEN
  local text
  text=$("$strata" masters) || fail "$1: $text"
  [ "$(grep -owE 'm[0-9]' <<<"$text" | sort | uniq -c | awk '{ print $1 }' | xargs)" = "2 2 2" ] || fail "$1, the masters are apart: $text"
}
lose() {
  "$strata" machine stop "$1" -9 || fail "stop $1"
  shows "$1 is forgotten" machine forget "$1" --yes
}

"$strata" up --machines 3 --datastore-port 0 --bigtable-port 0 || { echo "no cluster"; exit 1; }
lose m3 # Its blockmaster now waits for a machine.
"$strata" up --machines 6 || fail "up --machines 6"
together "after three machines joined at once"
shows 'm2 is empty' machine drain m2
together "after a drain"
lose m3
together "after a loss"
exit $failed
