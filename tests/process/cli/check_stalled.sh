#!/usr/bin/env bash
# A shard lists its databases only when the data table has all its commits. While that table takes no writes, `strata check`
# reports what it could not check, and does not blame the shard's leader, which still answers.   check_stalled.sh STRATA
set -uo pipefail
strata=$(readlink -f "$1") dir=$(mktemp -d "${TMPDIR:-/tmp}/strata-stalled-XXXXXX")
export STRATA_DIR=$dir/cell STRATA_JOBS_DIR=$dir/jobs DATASTORE_PROJECT_ID=p
# shellcheck source=tests/process/cli/expect.sh
. "$(dirname "$0")/expect.sh"

# The agent would otherwise end the stall, because it restarts a paused task.
cp -r "$(dirname "$strata")/jobs" "$dir/jobs"
echo 'health: { restart_after: 1h }' >>"$dir/jobs/blockserver.yaml"
shows 'the cluster is up' up --machines 1 --datastore-port 0 --bigtable-port 0
shows '' put City/Bern '{"people": 1}'
shows 'nothing is wrong' check

shows '' kill blockserver/0 -STOP
shows '' put City/Bern '{"people": 134000}'
said=$("$strata" check 2>&1) && fail "the check succeeded: $said"
grep -F '(default): not checked: its shard did not list its databases' <<<"$said" || fail "the database is not named: $said"
grep -E 'not checked: the databases of shard [0-9].*strata status' <<<"$said" || fail "the check does not refer to the status: $said"
soon 'applying of shard [0-9] has made no progress' status

shows '' kill blockserver/0 -CONT
soon 'nothing is wrong' check
shows 134000 get City/Bern
exit $failed
