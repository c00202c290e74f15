#!/usr/bin/env bash
# A cluster of one machine can be upgraded although its tasks' leases lapse while the only clustermaster restarts.
# They wait for it, and keep their locks.   upgrade_alone.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-upgrade-XXXXXX")
export STRATA_DIR=$dir/cell
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"

"$(dirname "$0")/../../support/other-version" "$(dirname "$strata")/.." "$dir/new" 9.1.0 --slow clustermaster || exit 1
"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || exit 1
shows 'strata upgrade finish keeps it' upgrade "$dir/new/bin" --watch 50ms
logs=("$STRATA_DIR"/machines/m1/agent/logs/tablet*.log)
grep -q 'is in doubt' "${logs[@]}" || fail 'no lease has lapsed'
! grep 'lost its lock' "${logs[@]}" || fail 'a task has lost its lock'
exit "$failed"
