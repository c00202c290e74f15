#!/usr/bin/env bash
# A cluster of one machine can be upgraded although its tasks lose their leases while the only clustermaster restarts.
# They then restart by design, which says nothing against the new version.   upgrade_alone.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-upgrade-XXXXXX")
export STRATA_DIR=$dir/cell
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"

"$(dirname "$0")/../../support/other-version" "$(dirname "$strata")/.." "$dir/new" 9.1.0 --slow clustermaster || exit 1
"$strata" up --machines 1 --datastore-port 0 --bigtable-port 0 || exit 1
shows 'strata upgrade finish keeps it' upgrade "$dir/new/bin" --watch 50ms
grep -q 'lost its lock' "$STRATA_DIR"/machines/m1/agent/logs/tablet*.log || fail 'no task has lost its lease'
exit "$failed"
